"""The one model of what the API server, with its webhooks and priority levels, can take.

- `rows.py` has the observations, and says when two of them differ. `advisor.analysis.server_rows` measures them.
- `failures.py` and `queues.py` find the workers that were too many, and `capacity.py` reads the capacity from those.
- `table.py` keeps the rows from one analysis to the next, and drops those that newer rows contradict.
"""
