"""The operator delay: what the operator owes, who is to blame for a wait, and when waits are an incident.

A *request* is what a user asks of the operator: a start, a repair or a clean-up. The operator serves it in *steps*,
such as creating Pods (`steps`). The `ledger` times the wait for each step, and `blame` makes its *attribution*: to the
operator, to a team, or to nobody. `measure` adds up the operator's waits, and finds the incidents in them.
"""
