"""Whether one object, and not the load as a whole, keeps the operator busy."""

from advisor.diagnosis.case import Case
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity
from advisor.model.signals import ControllerSignals, KeyLoad

MIN_LOOP_SECONDS = 60.0
"""Shortest time in which reconciles count as a loop. Assumed: those that follow one change end within seconds."""
_EVENTS_PER_POD = 20
"""Changes of one Pod from its creation to its deletion, each of which can cause a reconcile. Assumed, generously."""


def one_key_decides(case: Case) -> bool:
    """Whether a key is hot, or without a log, keys wait for themselves while workers are idle."""
    if not case.signals.keys:
        return any(_waits_for_one_key(controller, case.thresholds) for controller in case.signals.controllers)
    # A key holds only one worker. If others wait, workers are short, whatever that key does.
    return find_hot_key(case) is not None and not others_wait(case)


def find_hot_key(case: Case) -> KeyLoad | None:
    """Return the hot key that was reconciled most. Without samples, the means of the busiest key may show it too."""
    busiest, limits = case.hottest, case.thresholds
    hot = [key for key in case.signals.keys if key.hot_share is not None and key.hot_share >= limits.hot_key_share]
    if hot:
        return max(hot, key=lambda key: key.hot_reconciles or 0)
    if busiest is None or (busiest.name and case.scrapes is not None):
        return None
    is_looping = get_key_rate(case, busiest) >= limits.hot_key_loop_per_second
    return busiest if is_looping or _get_load_share(case, busiest) >= limits.hot_key_share else None


def _get_load_share(case: Case, key: KeyLoad) -> float:
    """Return a key's share of the time, or of the reconciles if the log has one line for each, and so no durations."""
    if key.name and not key.busy_seconds and case.reconciles:
        return key.reconciles / case.reconciles
    return key.busy_share


def _waits_for_one_key(controller: ControllerSignals, thresholds: Thresholds) -> bool:
    """Whether metrics, which name no key, show a single long reconcile with its own key waiting behind it."""
    keys_wait_for_themselves = controller.blocked_ratio.at_least(thresholds.hot_key_share)
    is_one_worker_busy = controller.busy_workers_mean.or_else(0.0) <= 1.0 + thresholds.idle_workers
    is_reconcile_long = controller.longest_running_seconds.at_least(thresholds.wait_target_seconds)
    return keys_wait_for_themselves and is_one_worker_busy and is_reconcile_long


def others_wait(case: Case) -> bool:
    """Whether other keys wait noticeably for a worker.

    Keys that wait while workers are idle do not count: they wait for their own running reconcile.
    """
    worst = case.longest_waiting
    waits_for_itself = worst is not None and worst.blocked_ratio.at_least(case.thresholds.hot_key_share)
    return case.backlogged and case.harm is not Severity.INFO and not waits_for_itself


def get_key_rate(case: Case, key: KeyLoad) -> float:
    """Return a key's reconciles per second while its load lasted, so that a long episode does not dilute them."""
    window = case.signals.window
    # The events of new Pods come densely too, but are no lasting load.
    is_due_to_new_pods = key.reconciles <= _EVENTS_PER_POD * key.pods_created
    if key.since is None or key.last is None or is_due_to_new_pods:
        return key.reconciles / window.seconds

    # A few reconciles in quick succession must not look like a loop.
    min_seconds = min(window.seconds, MIN_LOOP_SECONDS)
    active_seconds = window.overlap(key.since, key.last)
    return (key.hot_reconciles or 0) / max(active_seconds, min_seconds)
