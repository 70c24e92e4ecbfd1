"""Measures the operator delay: the time for which users wait for the KubeRay operator itself.

The modules of this package share these terms:

- A *request* is something that a user needs from the operator: the start of a Ray object, the replacement of lost Pods
  (a *repair*), or a clean-up. It is not an HTTP request. Those are called *API requests*.
- An *operator step* is one thing that the operator has to do for a request, such as creating the Pods. The package
  `steps` derives from the present objects which operator steps are *owed*, that is, still to be taken.
- A *wait* is the time that a request spends on one operator step. The `ledger` times each wait.
- The *attribution* of a wait says who is responsible for it: the operator, the team that owns the object, or nobody
  that is known (see `blame`). A wait is *charged* if it counts as operator delay. The operator's waits are charged, and
  so are the waits for an admission policy that stops the whole platform (see `policies`).
- A *turn* is an unbroken time in which the waits of a request are charged. The operator delay of a request is the sum
  of its turns. Of the turns that are over, only the longest few count (`open_request._MAX_TURNS`).
- A request is *late* if its operator delay exceeds the objective, which allows more time for a clean-up than for a
  start or a repair, and a little more for each Pod (`Objective.get_allowed_seconds`). `measure` groups the late
  requests into *incidents*.

For example, a RayJob waits 8 s for its RayCluster and its Pods. The Pods take a minute to start. Then the RayJob waits
5 s more until the operator has submitted it. This is one request with two turns, and its operator delay is 13 s.
"""
