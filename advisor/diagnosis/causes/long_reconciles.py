"""Tells long reconciles that hang from long reconciles that are at work.

KubeRay creates or deletes all Pods of a worker group in one reconcile, one after the other (ray-project/kuberay,
`reconcilePods` in ray-operator/controllers/ray/raycluster_controller.go). In the queue's metrics, a large scale-up
therefore looks like a call that is never answered: a worker is busy for minutes, and no reconcile ends. The difference
is that the API requests of a scale-up end, and are counted.

Suppose that both workers of the RayCluster controller have been in one reconcile each for 100 s. The operator creates 6
Pods a second, and each takes 0.3 s. By Little's law, 6 x 0.3 = 1.8 creations are in flight. That is more than half of
the two workers, so they are at work. With at most one creation in flight, as at 3 Pods a second, both workers would
count as stuck.
"""

from typing import Final

from advisor.diagnosis.case import STUCK_SECONDS, Case
from advisor.diagnosis.causes.workers import count_unfinished_workers
from advisor.model.signals import ControllerSignals, KeyLoad
from advisor.signals.laws import STUCK_RUNS

MANY_WRITES: Final = 30
"""A reconcile counts as a large one from this many writes. A reconcile with fewer writes is long only if each write is
slow, and then all other reconciles are long too. The writes of a reconcile are not counted directly: it must have run
for as long as this many API requests take, or its RayCluster must scale up by this many Pods. The value is assumed."""
_MOST: Final = 0.5
"""The share from which a part counts as most of a time. Exactly half is enough for a reconcile's part of the longest
queue wait, but writes must keep more than half of the workers busy."""


def count_stuck_workers(case: Case, controller: ControllerSignals) -> float:
    """Return how many workers of a controller are in reconciles that neither end nor make progress.

    The result is 0 if the workers in unusually long reconciles spend most of their time creating or deleting objects,
    as in a large scale-up.
    """
    unfinished_workers = count_unfinished_workers(controller)
    if _has_endless_reconcile(case, controller):
        unfinished_workers = max(1.0, unfinished_workers)  # a mean over a longer time hides it
    if _is_mostly_writing(case, controller, unfinished_workers):
        return 0.0
    return unfinished_workers


def has_hung_reconcile(case: Case, controller: ControllerSignals) -> bool:
    """Whether a reconcile has run for `STUCK_SECONDS`, far longer than usual, and shows no progress.

    That can happen in any controller: by default, neither a reconcile nor a wait for a lock or a cache has a timeout.
    """
    return _has_endless_reconcile(case, controller) and count_stuck_workers(case, controller) >= 1.0


def do_most_workers_hang(case: Case, controller: ControllerSignals) -> bool:
    """Whether hung reconciles hold so many of a controller's workers that they explain its backlog."""
    workers = controller.max_concurrent_reconciles.or_else(1.0)
    return has_hung_reconcile(case, controller) and count_stuck_workers(case, controller) >= _MOST * workers


def _has_endless_reconcile(case: Case, controller: ControllerSignals) -> bool:
    """Whether a reconcile has run for `STUCK_SECONDS` and far longer than usual, and is not known to have ended."""
    longest_seconds = controller.longest_running_seconds.or_else(0.0)
    if longest_seconds < max(STUCK_SECONDS, STUCK_RUNS * controller.work_seconds_mean.or_else(0.0)):
        return False
    if case.scrapes is None:
        return True
    # Samples give the peak of an episode. If that reconcile has ended, the finished work includes its time.
    episode_seconds = case.signals.window.seconds
    unfinished_seconds = count_unfinished_workers(controller) * episode_seconds
    return unfinished_seconds >= _MOST * min(longest_seconds, episode_seconds)


def are_workers_held(case: Case, controller: ControllerSignals) -> bool:
    """Whether objects wait because a few large reconciles, such as scale-ups, occupy all workers of a controller.

    Another worker would then let the waiting objects pass. All of these must hold:

    - A reconcile has run for at least `thresholds.wait_target_seconds`, and for at least as long as `MANY_WRITES` API
      requests take.
    - That is at least half of the longest queue wait, so objects wait for single reconciles and not for many in a row.
    - The queued objects wait for a free worker, and not for their own running reconcile.
    - The busy workers spend most of their time creating or deleting objects, so they do not hang.
    """
    longest_seconds = controller.longest_running_seconds.or_else(0.0)
    min_seconds = max(case.thresholds.wait_target_seconds, MANY_WRITES * _get_request_seconds(case))
    is_long = longest_seconds >= min_seconds
    is_most_of_wait = longest_seconds >= _MOST * controller.oldest_wait_seconds_peak.or_else(0.0)
    if not is_long or not is_most_of_wait:
        return False
    busy_workers = controller.busy_workers_mean.or_else(0.0)
    return do_others_queue(case, controller) and _is_mostly_writing(case, controller, busy_workers)


def do_others_queue(case: Case, controller: ControllerSignals) -> bool:
    """Whether objects of a controller wait for a free worker.

    False if, at `thresholds.hot_key_share` of the scrapes or more, keys were queued although a worker was idle. Such
    keys wait for their own running reconcile, which another worker would not shorten.
    """
    is_mostly_blocked = controller.blocked_ratio.at_least(case.thresholds.hot_key_share)
    return case.has_backlog(controller) and not is_mostly_blocked


def is_scaling_up(key: KeyLoad) -> bool:
    """Whether the operator created more Pods for an object than it ran reconciles of that object.

    The object's time then goes into a few large reconciles, and not into many small ones.
    """
    return key.pods_created > key.reconciles


def _is_mostly_writing(case: Case, controller: ControllerSignals, workers: float) -> bool:
    """Whether creations and deletions keep more than half of the given number of a controller's workers busy.

    Either of two sources can show that: the time that the log gives for objects which scale up, or the number of
    creations and deletions in flight according to the metrics. The two are not added up. The metrics count only for a
    controller that is known to call nothing but the API server.
    """
    signals = case.signals
    controller_keys = (key for key in signals.keys if key.controller == controller.controller)
    scaling_seconds = sum(key.busy_seconds for key in controller_keys if is_scaling_up(key))
    writing_workers_by_log = scaling_seconds / signals.window.seconds

    # The metrics of API requests do not say which controller sent them. A controller that calls other services may hang
    # in such a call while another controller writes. So they count only for a controller that makes no such calls.
    writing_workers_by_metrics = 0.0
    if signals.profile.stays_inside(controller.controller):
        writing_workers_by_metrics = _count_writes_in_flight(case)
    return max(writing_workers_by_log, writing_workers_by_metrics) > _MOST * workers


def _count_writes_in_flight(case: Case) -> float:
    """Return how many creations and deletions are under way on average: their rate times their duration (Little's law).

    If the operator's metrics have no durations by HTTP verb, only creations are counted, with the mean request time.
    """
    client = case.signals.client
    mean_request_seconds = _get_request_seconds(case)
    if not client.verbs:
        return client.post_requests_per_second.or_else(0.0) * mean_request_seconds
    return sum(
        verb.requests_per_second.or_else(0.0) * verb.request_seconds_mean.or_else(mean_request_seconds)
        for verb in client.verbs
        if verb.verb in ("POST", "DELETE")
    )


def _get_request_seconds(case: Case) -> float:
    """Return the mean time for which an API request occupies its worker, including the rate limiter; 0 if unknown.

    If the operator does not time its requests, it is the time of a write that the workers' busy time implies.
    """
    client = case.signals.client
    return client.request_seconds_mean.or_else(client.inferred_write_seconds_mean.or_else(0.0))
