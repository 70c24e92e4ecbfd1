"""Finds out from an operator's figures why it is slow.

The observed time is divided into episodes: stretches in which the operator starts up, works under load, or is quiet.
The modules are easiest to read in this order:

1. `case` holds the figures of one episode, and derives others from them, such as the time that objects waited.
2. `causes` tests a case for one cause at a time, such as the CPU limit. `findings` has a `rule.Rule` for each finding.
3. `engine` applies all rules to a case, and ranks their findings. If no cause is proven, it lists the `candidates`,
   and `questions` asks for the figures that would decide between them.
4. `incidents`, `waits` and `phases` choose the cause of an incident: a time in which too many jobs waited too long.
5. `rating` gives each finding its final severity and its owner, and `present` decides which finding leads the report.
"""
