"""What the figures show about the workers: how many are busy or stuck, and what more of them gained."""

from typing import Protocol

from advisor.diagnosis.case import STUCK_SECONDS, Case
from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.profile import Profile
from advisor.knowledge.versions import find_controller, lookup
from advisor.model.inputs.facts import ScalingPoint
from advisor.model.inputs.settings import Settings
from advisor.model.signals import ControllerSignals
from advisor.signals.laws import STUCK_RUNS

_MATERIALLY_MORE = 1.5
"""Factor in workers between two measured points from which a gain would show above the noise. Assumed."""
_ROUNDING_SHARE = 0.25
"""Share of busy time that completed work may leave unexplained because people round their figures. Assumed."""


def more_workers_are_slower(case: Case) -> bool:
    """Whether fewer workers had a higher measured throughput."""
    return any(best_workers(controller, case.thresholds) is not None for controller in case.signals.controllers)


def best_workers(controller: ControllerSignals, thresholds: Thresholds) -> float | None:
    """Return the workers with the highest measured throughput; None if the present number is about as good."""
    points = _list_measured_points(controller)
    if not points:
        return None
    present = points[0]
    best = max(points, key=lambda point: (point.items_per_second, -point.workers))
    is_slower = present.items_per_second < (1.0 - thresholds.slower_with_more_ratio) * best.items_per_second
    return best.workers if best.workers < present.workers and is_slower else None


def levelled_off(controller: ControllerSignals, thresholds: Thresholds) -> bool:
    """Whether more workers gained nothing, by measured points or an earlier change."""
    change = controller.concurrency_change
    if change is not None and not change.helped and change.to_workers >= _MATERIALLY_MORE * change.from_workers:
        return True

    points = _list_measured_points(controller)
    if not points:
        return False
    present = points[0]
    about_as_fast = (1.0 - thresholds.slower_with_more_ratio) * present.items_per_second
    with_fewer_workers = (point for point in points if point.workers * _MATERIALLY_MORE <= present.workers)
    return any(point.items_per_second >= about_as_fast for point in with_fewer_workers)


def _list_measured_points(controller: ControllerSignals) -> list[ScalingPoint]:
    """Return the measured throughputs up to the present number of workers, that of most workers first."""
    present_workers = controller.max_concurrent_reconciles.or_else(0.0)
    reached = (point for point in controller.scaling if point.workers <= present_workers)
    return sorted(reached, key=lambda point: point.workers, reverse=True)


class Release(Protocol):
    """What says which operator runs, and in which release."""

    @property
    def profile(self) -> Profile:
        """What is known about the operator."""

    @property
    def settings(self) -> Settings:
        """Its settings, with its version."""


def flag_reaches(signals: Release, controller: str) -> bool:
    """Whether the setting changes the workers of a controller in this release."""
    if controller in signals.profile.fixed_workers:
        return False
    release = lookup(signals.settings.version)
    name = find_controller(controller)
    # Only what is known about a release can show that it ignores the setting.
    if release is None or signals.profile.program(name) is None:
        return True
    return name in release.concurrency_reaches


def peak_workers(controller: ControllerSignals, thresholds: Thresholds) -> float | None:
    """Return the peak of busy workers, measured or estimated from the mean; None if unknown."""
    peak, mean = controller.active_workers_peak.value, controller.busy_workers_mean.value
    if peak is not None:
        return max(peak, mean or 0.0)  # scrapes can miss every busy moment
    if mean is not None:
        return thresholds.peak_of_mean * mean
    return None


def count_unfinished_workers(controller: ControllerSignals) -> float:
    """Return the workers in unusually long reconciles: busy time that completed work cannot explain."""
    busy = controller.busy_workers_mean.or_else(0.0)
    rate = controller.reconciles_per_second.value
    longest = controller.longest_running_seconds
    shown_by_longest = 1.0 if longest.at_least(STUCK_SECONDS) else 0.0
    if rate is None:
        return shown_by_longest
    if rate == 0.0:
        return max(busy, shown_by_longest)  # no reconcile ends, so every busy worker is stuck
    if not busy:
        return 0.0

    # By Little's law, the reconciles that end keep rate x duration workers busy.
    work_seconds = controller.work_seconds_mean.value
    if not work_seconds:
        longest_possible_mean = busy / rate
        return 1.0 if longest.at_least(STUCK_RUNS * longest_possible_mean) else 0.0
    unexplained = max(0.0, busy - rate * work_seconds)
    if longest.known:
        is_stuck = longest.at_least(STUCK_RUNS * work_seconds)
    else:
        is_stuck = unexplained >= _ROUNDING_SHARE * busy
    return unexplained if is_stuck else 0.0
