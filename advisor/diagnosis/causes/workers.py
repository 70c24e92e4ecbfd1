"""What the figures show about a controller's workers: how many are busy or stuck, and what more of them have gained.

The gain is known only if a facts file states the throughput for several numbers of workers, or the result of an earlier
change. Suppose that `thresholds.slower_with_more_ratio` is 10%, and that 4 workers got 10 objects a second done, 8
workers 12, and the present 16 workers 9. Then more workers are slower, because 9 is more than 10% below the best
result, and `best_workers` is 8. If the 16 workers got 12.5 done, or anything from 10.8 on, `best_workers` would be
None. But the throughput would have `levelled_off`, since 8 workers reached at least 90% of those 12.5.
"""

from typing import Protocol

from advisor.diagnosis.case import STUCK_SECONDS, Case
from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.profile import Profile
from advisor.knowledge.versions import find_controller, lookup
from advisor.model.inputs.facts import ScalingPoint
from advisor.model.inputs.settings import Settings
from advisor.model.signals import ControllerSignals
from advisor.signals.laws import STUCK_RUNS

_MIN_WORKER_FACTOR = 1.5
"""Two measurements can show that more workers gain nothing only if one had at least this many times the workers of the
other. With a smaller difference, a gain could be lost in the noise. The value is assumed."""
_MAX_ROUNDING_SHARE = 0.25
"""People round the figures that they state. So the reconciles that ended may leave less than this share of the busy
workers unexplained, without any worker being taken for stuck. This applies only if the time of the longest running
reconcile is unknown; otherwise that time decides. The value is assumed."""


def more_workers_are_slower(case: Case) -> bool:
    """Whether any controller was measured to get clearly more done with fewer workers than it has now.

    The present throughput must be more than `thresholds.slower_with_more_ratio` below the best. False without
    measurements at several numbers of workers.
    """
    return any(best_workers(controller, case.thresholds) is not None for controller in case.signals.controllers)


def best_workers(controller: ControllerSignals, thresholds: Thresholds) -> float | None:
    """Return the number of workers with the highest measured throughput, if that is fewer workers than there are now.

    Return None if the present throughput is within `thresholds.slower_with_more_ratio` of the highest, or if there are
    no measurements. Measurements with more workers than there are now are ignored. Of two equally good numbers, the
    smaller is returned.

    The present throughput is that of the remaining measurement with the most workers, even if those are fewer than
    there are now. The result is None if the present number of workers is unknown.
    """
    points = _list_measured_points(controller)
    if not points:
        return None
    present = points[0]
    best = max(points, key=lambda point: (point.items_per_second, -point.workers))
    is_slower = present.items_per_second < (1.0 - thresholds.slower_with_more_ratio) * best.items_per_second
    return best.workers if best.workers < present.workers and is_slower else None


def levelled_off(controller: ControllerSignals, thresholds: Thresholds) -> bool:
    """Whether a rise in a controller's workers, by a factor of `_MIN_WORKER_FACTOR` or more, has gained nothing.

    Either the user has stated that such a change did not help, or a measurement with fewer workers by that factor came
    within `thresholds.slower_with_more_ratio` of the present throughput. False if there is neither a statement nor a
    measurement.

    The measurement with the most workers, up to the present number, stands for the present throughput and workers.
    """
    change = controller.concurrency_change
    if change is not None:
        was_large_rise = change.to_workers >= _MIN_WORKER_FACTOR * change.from_workers
        if was_large_rise and not change.helped:
            return True

    points = _list_measured_points(controller)
    if not points:
        return False
    present = points[0]
    min_items_per_second = (1.0 - thresholds.slower_with_more_ratio) * present.items_per_second
    with_fewer_workers = (point for point in points if point.workers * _MIN_WORKER_FACTOR <= present.workers)
    return any(point.items_per_second >= min_items_per_second for point in with_fewer_workers)


def _list_measured_points(controller: ControllerSignals) -> list[ScalingPoint]:
    """Return the measurements of throughput with at most the present number of workers, the most workers first.

    Callers take the first of them for the present throughput. The list is empty if the present number is unknown.
    """
    present_workers = controller.max_concurrent_reconciles.or_else(0.0)
    points = (point for point in controller.scaling if point.workers <= present_workers)
    return sorted(points, key=lambda point: point.workers, reverse=True)


class Release(Protocol):
    """Any object that says which operator runs, and in which release, such as the figures of an episode."""

    @property
    def profile(self) -> Profile:
        """What the advisor knows about this kind of operator, such as its controllers and their defaults."""

    @property
    def settings(self) -> Settings:
        """The operator's settings, which include its version."""


def does_flag_reach(signals: Release, controller: str) -> bool:
    """Whether the operator's concurrency setting, such as ``--reconcile-concurrency``, sets this controller's workers.

    False if the controller has a fixed number of workers, or if the running KubeRay release is known not to pass the
    setting to it. If the number is not fixed, and the release or the controller is unknown, the setting is assumed to
    work.
    """
    if controller in signals.profile.fixed_workers:
        return False
    release = lookup(signals.settings.version)
    name = find_controller(controller)
    if release is None or signals.profile.program(name) is None:
        return True
    return name in release.concurrency_reaches


def peak_workers(controller: ControllerSignals, thresholds: Thresholds) -> float | None:
    """Return the most workers of a controller that were busy at the same time; None if that is unknown.

    A measured peak is raised to the mean if it is lower, because scrapes can miss every busy moment. Without a measured
    peak, the result is `thresholds.peak_of_mean` times the mean.
    """
    peak = controller.active_workers_peak.value
    mean = controller.busy_workers_mean.value
    if peak is not None:
        return max(peak, mean or 0.0)
    if mean is not None:
        return thresholds.peak_of_mean * mean
    return None


def count_unfinished_workers(controller: ControllerSignals) -> float:
    """Return how many workers of a controller are, on average, in unusually long reconciles that have not ended.

    Suppose that 5 workers are busy, and 10 reconciles of 0.2 s end each second. By Little's law, those reconciles keep
    2 workers busy, so 3 are in reconciles that do not end. The result is 3 if the longest running reconcile has taken
    at least `STUCK_RUNS` times the mean, and 0 if it has not. If that time is unknown, the unexplained workers count if
    they are at least `_MAX_ROUNDING_SHARE` of the busy workers.

    If no reconcile ends at all, all busy workers count, and at least 1 if a reconcile has run for `STUCK_SECONDS`. If
    the rate of reconciles is unknown, the result is 1 if a reconcile has run for `STUCK_SECONDS`, and 0 otherwise.

    If reconciles end, but the busy workers are unknown or 0, the result is 0. If only the mean duration is unknown, it
    is at most the busy workers divided by the rate. The result is then 1 if a reconcile has run for `STUCK_RUNS` times
    that long, and 0 otherwise.
    """
    busy_workers = controller.busy_workers_mean.or_else(0.0)
    reconciles_per_second = controller.reconciles_per_second.value
    longest_running = controller.longest_running_seconds
    # Where no reconciles are known to end, a reconcile that has run for ten minutes shows at least one such worker.
    min_unfinished_workers = 1.0 if longest_running.at_least(STUCK_SECONDS) else 0.0
    if reconciles_per_second is None:
        return min_unfinished_workers
    if reconciles_per_second == 0.0:
        return max(busy_workers, min_unfinished_workers)
    if not busy_workers:
        return 0.0

    work_seconds = controller.work_seconds_mean.value
    if not work_seconds:
        # The mean duration is unknown. It is longest if the reconciles that end explain all busy workers.
        max_work_seconds = busy_workers / reconciles_per_second
        return 1.0 if longest_running.at_least(STUCK_RUNS * max_work_seconds) else 0.0
    unexplained_workers = max(0.0, busy_workers - reconciles_per_second * work_seconds)
    if longest_running.known:
        is_stuck = longest_running.at_least(STUCK_RUNS * work_seconds)
    else:
        is_stuck = unexplained_workers >= _MAX_ROUNDING_SHARE * busy_workers
    return unexplained_workers if is_stuck else 0.0
