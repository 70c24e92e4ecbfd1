"""Compares predictions for a change of settings with what was measured after it.

No input or output here; times are Unix seconds.
"""

from collections.abc import Iterator

import msgspec

from advisor.analysis.comparing.comparison import compare_reports, list_deviations
from advisor.analysis.options import ComparisonRules
from advisor.model.inputs.settings import Settings
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeBasis, ChangeState, Comparison, Outcome
from advisor.model.results.fleet import FleetVerdict
from advisor.model.signals import EpisodeKind

_NOTHING_PREDICTED = "the report before predicted nothing, as it advised nothing else than what was set"


class ChangeRules(msgspec.Struct, frozen=True, kw_only=True):
    """When figures after a change count as its effect."""

    settle_seconds: float = 120.0
    """An operator restarts to read its arguments: it lists all objects, and waits for the lease, which another may hold
    for 15 s by default. After two minutes most of the queue from that time is done."""
    watch_seconds: float = 7 * 86_400.0
    """How long to wait for a comparable load, which comes back by the day and by the week."""
    comparison: ComparisonRules = ComparisonRules()


def find_changes(before: FleetVerdict, after: FleetVerdict) -> Iterator[tuple[str, float, float]]:
    """Yield the settings whose known value changed."""
    known = dict(before.knobs())
    for setting, knob in after.knobs():
        old = known[setting].current if setting in known else None
        if old is not None and knob.current is not None and old != knob.current:
            yield setting, old, knob.current


def make_change_baseline(before: Report, report: int, time: float, settings: Settings) -> ChangeBasis:
    """Return the state before a change, to compare later reports with; `report` is the ID of `before`."""
    is_exact = any(prediction.simulated for prediction in before.predictions)
    deviations = list_deviations(before.advice, settings, is_exact=is_exact)
    reason = "; ".join(deviations) if before.predictions else _NOTHING_PREDICTED
    lean = msgspec.structs.replace(before, timeline=None, keys=(), namespaces=())
    return ChangeBasis(report=report, time=time, predictions=before.predictions, reason=reason, before=lean)


def measure_change(before: Report, after: Report, seen: float, rules: ChangeRules) -> Comparison | None:
    """Compare the report before a change with a later one; None if its episode began too early."""
    begin, kind = _measured_from(after)
    settled = seen + rules.settle_seconds
    is_early = begin < settled and not (_follows_rollout(after, begin) and after.source.window.end >= settled)
    if is_early or kind is EpisodeKind.STARTUP:
        return None
    return compare_reports(before, after, rules.comparison)


def _follows_rollout(report: Report, begin: float) -> bool:
    """Whether the episode from `begin` on ran with the new settings only, and is not mostly the initial list."""
    rollouts = [part.episode.window for part in report.episodes if part.episode.is_rollout]
    if not rollouts:
        return False
    # With priorities, a long initial list would be an episode of its own.
    has_priorities = any(".depth_by_priority.-100." in name for name in report.figures)
    return rollouts[-1].end <= begin or (has_priorities and rollouts[-1].start == begin == report.source.window.start)


def _measured_from(report: Report) -> tuple[float, EpisodeKind]:
    """Return the start time and the kind of the episode that a report's figures are about."""
    episode = next((part.episode for part in report.episodes if part.is_verdict), None)
    return (report.source.window.start, EpisodeKind.QUIET) if episode is None else (episode.window.start, episode.kind)


def is_settled(comparison: Comparison | None) -> bool:
    """Return whether a comparison is final; a later one replaces one that is not comparable."""
    return comparison is not None and comparison.outcome is not Outcome.NOT_COMPARABLE


def get_change_state(
    comparison: Comparison | None, seen: float, following: float | None, now: float, rules: ChangeRules
) -> ChangeState:
    """Return the state of a change; `following` is when the next one was seen, None without one."""
    if is_settled(comparison):
        return ChangeState.MEASURED
    if following is not None:
        return ChangeState.OVERTAKEN
    if comparison is not None:
        return ChangeState.NOT_COMPARABLE
    return ChangeState.SETTLING if now < seen + rules.watch_seconds else ChangeState.NOT_MEASURED


def error_ratio(then: float, measured: float) -> float | None:
    """Return the relative error of a prediction, positive if more was measured; None if it predicted zero."""
    return measured / then - 1.0 if then else None
