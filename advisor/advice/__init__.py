"""Decides which settings the operator should run with. `decision.advise` is the only entry point for that decision.

The modules of this package share these words:

- The *backlog* is the work that fills the operator's reconcile workers right now. Usually requests are late because of
  it. But lasting work that has nearly filled the workers for several minutes is a backlog too.
- A *load* is a period of hard work that may come again, such as a nightly burst of 60 RayJobs. The advisor keeps the
  few hardest loads of the last `KEPT_DAYS` days. Settings are chosen for the backlog and for these loads.
- A *request* is what a user waits for, such as a new job, a scale-up or a deletion (see `advisor.delay`). The HTTP
  requests that the operator sends to the API server are always called *API requests*.
- The *objective* says how long requests may wait for the operator. The share `Objective.ratio` of them must be served
  within `Objective.delay_seconds`, plus an allowance for each of their Pods. A clean-up gets `CLEANUP_SECONDS` instead
  of that delay. A load that misses the objective is *late*.
- A *step* is one bounded change of the settings, such as from 1 to 10 workers. It takes one rollout of the operator.
"""
