"""Turns the values that `advisor.advice.choosing` has chosen into a recommendation that a user can check and apply.

`choice.py` adds the reasons, the predictions and the patches to the values. `recommendation.py` then adds the status,
the loads, and when and why the recommendation last changed. The other modules each make one part of that result.
"""
