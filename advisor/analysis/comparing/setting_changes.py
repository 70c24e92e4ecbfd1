"""Compares predictions for a change of settings with what was measured after it.

No input or output here; times are Unix seconds.
"""

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.analysis.comparing.comparison import SUMMARIES, compare_reports, list_deviations
from advisor.analysis.comparing.report_pair import ReportFigures
from advisor.analysis.comparing.rollback import get_own_severity
from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.knowledge.versions import is_other_release
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.inputs.change import RELEASE, ChangedSetting
from advisor.model.inputs.settings import Settings
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeBasis, ChangeState, Comparison, Outcome, PredictionResult
from advisor.model.results.fleet import FleetVerdict
from advisor.model.signal import divide
from advisor.model.signals import EpisodeKind
from advisor.report.summary.headline import describe_cause, get_measured_period, has_own_figures

_SAME_RATE: Final = 0.8
"""Arrivals of the same load differ by that much between short periods."""


class ChangeRules(msgspec.Struct, frozen=True, kw_only=True):
    """When figures after a change count as its effect."""

    settle_seconds: float = 120.0
    """Time after a change that is not measured: the restarted operator waits for the lease (15 s by default), and then
    reconciles all objects."""
    onset_seconds: float = 900.0
    """A problem that begins within this time may be blamed on the change."""
    watch_seconds: float = 7 * 86_400.0
    """How long to wait for a comparable load; many loads repeat daily or weekly."""
    memory_seconds: float = 30 * 86_400.0
    """How long a measured change corrects advice and forecasts; clusters and their loads change."""
    comparison: ComparisonRules = ComparisonRules()

    @property
    def patience_seconds(self) -> float:
        """How long after a change its first verdict is due, even if that is "not comparable"."""
        return 5.0 * self.settle_seconds


def find_changes(before: FleetVerdict, after: FleetVerdict) -> Iterator[tuple[str, float, float]]:
    """Yield the settings whose known value changed."""
    known = dict(before.knobs())
    for setting, knob in after.knobs():
        old = known[setting].current if setting in known else None
        if old is not None and knob.current is not None and old != knob.current:
            yield setting, old, knob.current


def list_changed(before: FleetVerdict, after: FleetVerdict) -> tuple[ChangedSetting, ...]:
    """Return the release, if it changed, and the settings that did."""
    settings = tuple(ChangedSetting(*changed) for changed in find_changes(before, after))
    if before.version and after.version and is_other_release(before.version, after.version):
        return (ChangedSetting(RELEASE, before.version, after.version), *settings)
    return settings


def make_change_baseline(before: Report, report: int, time: float, settings: Settings) -> ChangeBasis:
    """Return the state before a change, to compare later reports with; `report` is the ID of `before`."""
    is_exact = any(prediction.simulated for prediction in before.predictions)
    deviations = list_deviations(before.advice, settings, is_exact=is_exact)
    unpredicted = "the advice had no forecast" if before.advice.changes_settings else "no change was advised"
    return ChangeBasis(
        report=report,
        time=time,
        predictions=before.predictions,
        reason="; ".join(deviations) if before.predictions else unpredicted,
        goal=before.advice.goal,
        calibration=before.calibration,
        before=replace(before, timeline=None, keys=(), namespaces=()),
    )


def measure_change(before: Report, after: Report, seen: float, rules: ChangeRules) -> Comparison | None:
    """Compare the report before a change with a later one; None while it is too early to say anything."""
    end, change = after.source.window.end, after.change
    if change is not None and end >= change.time + rules.settle_seconds:
        was = "was OK" if change.severity_before is Severity.INFO else "had only a warning"
        reason = f"the operator {was} before, and now {describe_cause(after.findings[0])}"
        return _overrule(compare_reports(before, after, rules.comparison), Outcome.WORSE, reason)
    period = get_measured_period(after)
    begin = (after.source if period is None else period.episode).window.start
    settled, is_due = seen + rules.settle_seconds, end >= seen + rules.patience_seconds
    is_early = begin < settled and not (_follows_rollout(after, begin, is_long=is_due) and end >= settled)
    if not is_early and ReportFigures(after).kind is not EpisodeKind.STARTUP:
        comparison = compare_reports(before, after, rules.comparison)
        if comparison.outcome is Outcome.NOT_COMPARABLE and _is_relieved(before, after):
            reason = "the operator fell behind before, and keeps up now with at least as much load"
            return _overrule(comparison, Outcome.BETTER, reason)
        return comparison
    if not is_due:
        return None
    reason = "the largest load since then overlapped the operator's restart"
    comparison = compare_reports(before, after, rules.comparison)
    return _overrule(comparison, Outcome.NOT_COMPARABLE, reason)


def _is_relieved(before: Report, after: Report) -> bool:
    """Whether an operator that lacked capacity keeps up now, although work arrives at least as fast.

    Stated problems outside the operator may remain, such as a team's broken image, and lesser ones without an incident.
    """
    first = before.findings[0]
    was_overloaded = is_cause(first) and rule_for(first.code).is_bottleneck and has_own_figures(before)
    if not was_overloaded or get_own_severity(after) is None:
        return False
    problems = [found for found in after.findings if is_cause(found) and not _is_about_others(found)]
    if any(rule_for(found.code).is_bottleneck or found.severity.rank <= first.severity.rank for found in problems):
        return False
    if after.ongoing_incident is not None:
        return False
    views = ReportFigures(before), ReportFigures(after)
    # An overloaded operator reconciles less than arrives, so its rate is a lower bound of the earlier load.
    for amounts, ratio in (([view.clusters for view in views], _SAME_RATE), ([view.reconciles for view in views], 1.0)):
        old, new = (divide(amount, view.seconds) for amount, view in zip(amounts, views, strict=True))
        if old and new is not None:
            return new >= ratio * old
    return False


def _is_about_others(finding: Finding) -> bool:
    return finding.is_stated and finding.code is FindingCode.BOTTLENECK_ELSEWHERE


def _overrule(comparison: Comparison, outcome: Outcome, reason: str) -> Comparison:
    """Replace a comparison's outcome, summary and reasons."""
    checks = comparison.predictions
    if outcome is Outcome.NOT_COMPARABLE:
        checks = tuple(replace(check, result=PredictionResult.NOT_CHECKED, reason=reason) for check in checks)
    reasons = (reason, *(comparison.reasons if comparison.outcome is outcome else ()))
    summary = f"{SUMMARIES[outcome]}: {reason}."
    return replace(comparison, outcome=outcome, summary=summary, reasons=reasons, predictions=checks)


def _follows_rollout(report: Report, begin: float, *, is_long: bool) -> bool:
    """Whether the episode that starts at `begin` shows the new settings rather than the restart's resync."""
    rollouts = [part.episode.window for part in report.episodes if part.episode.is_rollout]
    if not rollouts:
        return False
    # With priorities, a long initial list would be an episode of its own.
    has_priorities = any(".depth_by_priority.-100." in name for name in report.figures)
    is_first = rollouts[-1].start == begin == report.source.window.start
    return rollouts[-1].end <= begin or (is_first and (has_priorities or is_long))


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
