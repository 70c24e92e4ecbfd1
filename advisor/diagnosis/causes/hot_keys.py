"""Whether one object, and not the load as a whole, keeps the operator busy. Such an object is a hot key.

A key is an object's entry in the work queue. A controller never reconciles the same key in two workers at the same
time, so more workers do not make a hot key any faster.

Suppose that the log shows one RayCluster with 90% of the busy time, and that this is above `thresholds.hot_key_share`.
If the controller has four workers, three are free for the other objects, and `one_key_decides` is True: the hot key is
the whole problem. If it has one worker and other objects queue for long enough to be worth a warning, `one_key_decides`
is False, because a second worker would let those objects pass.
"""

from advisor.diagnosis.case import Case
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity
from advisor.model.signals import ControllerSignals, KeyLoad

MIN_LOOP_SECONDS = 60.0
"""The time for which the load of one object has to go on to count as lasting. The reconciles of a shorter load are
spread over this time, or over the episode if that is shorter, before their rate is judged. So 30 reconciles in 3 s do
not count as a loop of 10 a second. The value is assumed: the reconciles that follow a single change end within
seconds."""
_MAX_RECONCILES_PER_POD = 20
"""A new Pod explains up to this many reconciles of its RayCluster, because each change of the Pod, from its creation to
its deletion, can trigger a reconcile. If new Pods explain all reconciles of an object, its rate of reconciles is the
mean over the whole episode, and not over the time in which it was hot. The value is assumed, and generous."""


def one_key_decides(case: Case) -> bool:
    """Whether a single object is the operator's problem, so that more workers would not help.

    If there are figures by object, from the operator's log or a facts file, an object must be hot (`find_hot_key`),
    usually by taking at least `thresholds.hot_key_share` of the time. And other objects must not wait for a worker for
    long enough to be worth a warning. Without such figures, the metrics must show one reconcile of at least
    `thresholds.wait_target_seconds` whose own key waits while workers are idle.
    """
    if not case.signals.keys:
        return any(_is_blocked_by_one_key(controller, case.thresholds) for controller in case.signals.controllers)
    # A key occupies only one worker. So if other keys wait long enough for a warning, there are too few workers,
    # whatever the hot key does.
    return find_hot_key(case) is not None and not others_wait(case)


def find_hot_key(case: Case) -> KeyLoad | None:
    """Return the object that keeps the operator busy on its own, or None if there is no such object.

    An object is hot if, for some time, it took at least `thresholds.hot_key_share` of its controller's load. Of several
    such objects, the one with the most reconciles in that time is returned.

    Some input has only totals, such as a facts file or a piece of a log. There the busiest object is hot if it has that
    share of the total load, or is reconciled at least `thresholds.hot_key_loop_per_second` times a second. This second
    rule does not apply to a log beside sampled metrics, because its objects were followed over time.
    """
    thresholds = case.thresholds
    hot_keys = [key for key in case.signals.keys if _was_hot(key, thresholds)]
    if hot_keys:
        return max(hot_keys, key=lambda key: key.hot_reconciles or 0)

    busiest_key = case.hottest
    if busiest_key is None:
        return None
    # A key from a facts file has no name. A named key beside sampled metrics was followed over time, and was not hot.
    was_followed_over_time = bool(busiest_key.name) and case.scrapes is not None
    if was_followed_over_time:
        return None
    is_looping = get_key_rate(case, busiest_key) >= thresholds.hot_key_loop_per_second
    has_most_load = _get_load_share(case, busiest_key) >= thresholds.hot_key_share
    return busiest_key if is_looping or has_most_load else None


def _was_hot(key: KeyLoad, thresholds: Thresholds) -> bool:
    return key.hot_share is not None and key.hot_share >= thresholds.hot_key_share


def _get_load_share(case: Case, key: KeyLoad) -> float:
    """Return an object's share of the workers' busy time.

    If the log has only one line for each reconcile, it shows no durations. The result is then the object's share of the
    number of reconciles.
    """
    is_logged_without_durations = bool(key.name) and not key.busy_seconds
    if is_logged_without_durations and case.reconciles:
        return key.reconciles / case.reconciles
    return key.busy_share


def _is_blocked_by_one_key(controller: ControllerSignals, thresholds: Thresholds) -> bool:
    """Whether a controller's metrics, which name no object, show one long reconcile with its own key queued behind it.

    At `thresholds.hot_key_share` of the scrapes or more, a key must have been queued although a worker was idle. At
    most 1 + `thresholds.idle_workers` workers may be busy on average, and a reconcile must have run for at least
    `thresholds.wait_target_seconds`. If the busy workers are unknown, the other two conditions decide.
    """
    is_mostly_blocked = controller.blocked_ratio.at_least(thresholds.hot_key_share)
    is_one_worker_busy = controller.busy_workers_mean.or_else(0.0) <= 1.0 + thresholds.idle_workers
    is_reconcile_long = controller.longest_running_seconds.at_least(thresholds.wait_target_seconds)
    return is_mostly_blocked and is_one_worker_busy and is_reconcile_long


def others_wait(case: Case) -> bool:
    """Whether objects wait for a free worker for long enough to be worth a warning.

    Some controller must have a backlog, and some controller's queue wait must be worth a warning (`Case.harm_of`).
    False if, at `thresholds.hot_key_share` of the scrapes or more, the controller with the most waiting had keys queued
    while a worker was idle. Such keys wait for their own running reconcile, and not for a worker.
    """
    controller = case.longest_waiting
    is_mostly_blocked = controller is not None and controller.blocked_ratio.at_least(case.thresholds.hot_key_share)
    return case.backlogged and case.harm is not Severity.INFO and not is_mostly_blocked


def get_key_rate(case: Case, key: KeyLoad) -> float:
    """Return how often an object was reconciled per second while it was hot.

    For example, 1,200 reconciles in two minutes give 10 a second, even if the episode lasted an hour. The reconciles
    are spread over at least `MIN_LOOP_SECONDS`, or over the whole episode if that is shorter, so that a few reconciles
    in quick succession do not look like a loop.

    The result is the mean over the whole episode if it is unknown when the object was hot, or if its new Pods explain
    its reconciles, at up to `_MAX_RECONCILES_PER_POD` reconciles for each Pod. New Pods trigger many reconciles in a
    short time too, but they are no lasting load.
    """
    window = case.signals.window
    is_due_to_new_pods = key.reconciles <= _MAX_RECONCILES_PER_POD * key.pods_created
    if key.since is None or key.last is None or is_due_to_new_pods:
        return key.reconciles / window.seconds

    min_seconds = min(window.seconds, MIN_LOOP_SECONDS)
    hot_seconds = window.overlap(key.since, key.last)
    return (key.hot_reconciles or 0) / max(hot_seconds, min_seconds)
