"""Loads: periods of hard work for the operator, such as a nightly burst of 60 RayJobs.

What is measured and stored:

- `load.py` reduces one period to the figures that are needed to choose settings.
- `kept.py` joins these figures with the times at which the load came, and says which settings have served it.
- `backlog.py` holds the figures of the work that fills the reconcile workers right now.

What limits the settings:

- `rulings.py` says for one period whether a higher value of each setting is needed, useless or harmful.
- `findings.py` chooses the period whose findings apply to the whole observation.

How a load would go with other settings:

- `simulated_predictions.py` runs the load in the simulator, if `simulator_check.py` finds the simulator accurate.
- `calculated_predictions.py` does the same with formulas, from the figures of `queues.py` and `usage.py`.

`naming.py` puts loads into words.
"""
