"""The one decision on settings: `decision.advise`.

Settings are chosen for the present *backlog*, and for the hardest *loads* that were seen. A *step* here is one rollout
of other settings. A *request* is a user's, as in `advisor.delay`; the operator's own are *API requests*.
"""
