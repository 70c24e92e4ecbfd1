"""Whether long reconciles hang, or are at work.

KubeRay creates or deletes all Pods of a worker group in one reconcile, one after the other (ray-project/kuberay,
`reconcilePods` in ray-operator/controllers/ray/raycluster_controller.go). In the queue's metrics, a large scale-up
therefore looks like a call that is never answered. But its API requests end, and are counted.
"""

from typing import Final

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.workers import count_unfinished_workers
from advisor.model.signals import ControllerSignals, KeyLoad

MANY_WRITES: Final = 30
"""A reconcile with fewer is long only if each write is slow, and then any other reconcile is long too. Assumed."""
_MOST: Final = 0.5


def count_stuck_workers(case: Case, controller: ControllerSignals) -> float:
    """Return the workers whose reconciles neither end nor make progress."""
    unfinished = count_unfinished_workers(controller)
    return 0.0 if _are_writing(case, controller, unfinished) else unfinished


def are_workers_held(case: Case, controller: ControllerSignals) -> bool:
    """Whether keys wait for the end of single reconciles with many writes, so that another worker lets them pass."""
    longest_seconds = controller.longest_running_seconds.or_else(0.0)
    is_long = longest_seconds >= max(case.thresholds.wait_target_seconds, MANY_WRITES * _get_request_seconds(case))
    is_one_turn = longest_seconds >= _MOST * controller.oldest_wait_seconds_peak.or_else(0.0)
    busy_workers = controller.busy_workers_mean.or_else(0.0)
    return (
        is_long and is_one_turn and do_others_queue(case, controller) and _are_writing(case, controller, busy_workers)
    )


def do_others_queue(case: Case, controller: ControllerSignals) -> bool:
    """Whether a controller's keys wait for a worker, and not mostly for their own running reconcile."""
    return case.has_backlog(controller) and not controller.blocked_ratio.at_least(case.thresholds.hot_key_share)


def is_scaling_up(key: KeyLoad) -> bool:
    """Whether a key's time goes into creating many Pods, and not into many reconciles."""
    return key.pods_created > key.reconciles


def _are_writing(case: Case, controller: ControllerSignals, workers: float) -> bool:
    """Whether creations and deletions take most of the time of some of a controller's workers."""
    signals = case.signals
    scaling = (key for key in signals.keys if key.controller == controller.controller and is_scaling_up(key))
    logged = sum(key.busy_seconds for key in scaling) / signals.window.seconds
    # The client's series name no controller. One that calls other services may hang while another one writes.
    counted = _count_writes_in_flight(case) if signals.profile.stays_inside(controller.controller) else 0.0
    return max(logged, counted) > _MOST * workers


def _count_writes_in_flight(case: Case) -> float:
    """Return the mean number of creations and deletions under way, by Little's law."""
    client, usual_seconds = case.signals.client, _get_request_seconds(case)
    if not client.verbs:
        return client.post_requests_per_second.or_else(0.0) * usual_seconds
    return sum(
        verb.requests_per_second.or_else(0.0) * verb.request_seconds_mean.or_else(usual_seconds)
        for verb in client.verbs
        if verb.verb in ("POST", "DELETE")
    )


def _get_request_seconds(case: Case) -> float:
    """Return the time for which a request holds its worker, with the wait in the client limiter; 0 if unknown."""
    client = case.signals.client
    return client.request_seconds_mean.or_else(client.inferred_write_seconds_mean.or_else(0.0))
