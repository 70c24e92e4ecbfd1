"""Finds a change of settings between two reports, and measures its effect.

No input or output here; times are Unix seconds.
"""

from collections.abc import Iterator, Sequence

import msgspec
from msgspec.structs import replace

from advisor.analysis.comparing.blame import stops_operator
from advisor.analysis.comparing.comparison import (
    compare_reports,
    list_own_loads,
    make_verdict,
    with_outcome,
)
from advisor.analysis.comparing.delays import DelayVerdict, find_busiest, judge_delays, select_latest
from advisor.analysis.comparing.kills import describe_ended_kills
from advisor.analysis.comparing.predictions import list_deviations
from advisor.analysis.comparing.report_pair import ReportFigures
from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.leading import get_measured_period
from advisor.knowledge.versions import is_other_release
from advisor.model.incident import LoadDelay
from advisor.model.inputs.change import RELEASE, ChangedSetting
from advisor.model.inputs.settings import Settings
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeBasis, ChangeState, Comparison, Outcome
from advisor.model.results.fleet import FleetVerdict
from advisor.model.signals import EpisodeKind
from advisor.report.summary.headline import describe_cause


class ChangeRules(msgspec.Struct, frozen=True, kw_only=True):
    """When what follows a change counts as its effect."""

    settle_seconds: float = 120.0
    """Least time after a change whose figures are not its effect; a measured handover can last longer. Loads need no
    such time, since they leave out the handover."""
    onset_seconds: float = 900.0
    """A problem that begins within this time may be blamed on the change: a few analyses at the default interval."""
    watch_seconds: float = 7 * 86_400.0
    """How long a load is remembered, and a similar one awaited; many loads repeat daily or weekly."""
    memory_seconds: float = 30 * 86_400.0
    """How long a measured change corrects advice and forecasts: several weekly loads, while clusters keep changing."""
    comparison: ComparisonRules = ComparisonRules()

    @property
    def patience_seconds(self) -> float:
        """How long an operator has to run well after a change to be cleared of it."""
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


def remember_loads(
    known: Sequence[LoadDelay], new: Sequence[LoadDelay], now: float, rules: ChangeRules
) -> tuple[LoadDelay, ...]:
    """Return the loads of a report together with those of earlier reports, so that last night's sweep is not lost.

    Steady work from metrics is not remembered: its reconciles may have been the retries of an old fault.
    """
    remembered = (load for load in known if load.kind is not None and now - load.until <= rules.watch_seconds)
    return tuple(select_latest((*remembered, *new), rules.comparison))


def make_change_baseline(before: Report, report: int, time: float, settings: Settings) -> ChangeBasis:
    """Return the state before a change, to compare later reports with; `report` is the ID of `before`.

    The values of a preparation are for a burst that has not come. So a forecast that an observed load has got for them
    is not checked, and corrects no later forecast.
    """
    recommendation = before.recommendation
    if recommendation is not None and recommendation.joined_offer:
        before = replace(before, predictions=(), calibration={})
    pod_forecast = None if recommendation is None else recommendation.pod_forecast
    restored_load = None if recommendation is None else recommendation.restored_load
    deviations = "; ".join(list_deviations(before.advice, settings, is_exact=True))
    if before.predictions:
        is_exact = any(prediction.simulated for prediction in before.predictions)
        reason = "; ".join(list_deviations(before.advice, settings, is_exact=is_exact))
    elif pod_forecast is not None or restored_load is not None:
        reason = deviations
    elif before.preparation is not None:
        reason = "the preparation is for a burst that has not come yet"
    else:
        reason = "the advice came without one" if before.advice.changes_settings else "no change was advised"
    return ChangeBasis(
        report=report,
        time=time,
        predictions=before.predictions,
        reason=reason,
        had_recommendation=(before.preparation or before.advice).after_upgrade().changes_settings,
        pod_forecast=None if deviations else pod_forecast,
        restored_load=None if deviations else restored_load,
        goal=before.advice.goal,
        calibration=before.calibration,
        awaited=find_busiest(before.load_delays),
        before=replace(before, timeline=None, keys=(), namespaces=()),
    )


def judge_change(before: Report, after: Report, seen: float, rules: ChangeRules) -> DelayVerdict:
    """Judge the loads before a change against those that have begun since `seen`, when it took effect."""
    later = [load for load in list_own_loads(after) if load.since >= seen]
    return judge_delays(before.load_delays, later, rules.comparison)


def measure_change(before: Report, after: Report, seen: float, rules: ChangeRules) -> Comparison | None:
    """Compare the report before a change with a later one; None while no similar load has been served."""
    first = after.findings[0]
    if after.change is not None and stops_operator(first):
        # No load has to be awaited: whatever comes waits until the operator runs again.
        reason = f"the operator ran before, and now {describe_cause(first)}"
        return with_outcome(compare_reports(before, after, rules.comparison), Outcome.WORSE, reason)
    if describe_ended_kills(before, after):
        return make_verdict(before, after, None, rules.comparison)
    trial = None if after.recommendation is None else after.recommendation.trial
    if trial is not None and abs(trial.time - seen) <= rules.settle_seconds:
        return make_verdict(before, after, trial, rules.comparison)
    if not before.load_delays:
        return _measure_by_figures(before, after, seen, rules)
    comparison = make_verdict(before, after, judge_change(before, after, seen, rules), rules.comparison)
    return comparison if is_settled(comparison) else None


def _measure_by_figures(before: Report, after: Report, seen: float, rules: ChangeRules) -> Comparison | None:
    """Measure a change whose report before has no loads, as those of earlier releases."""
    period = get_measured_period(after)
    window = after.source.window if period is None else period.episode.window
    # The kind of the episode shows only the priority queue's initial list, but earlier releases stored nothing else.
    is_startup = ReportFigures(after).kind is EpisodeKind.STARTUP
    has_initial_list = is_startup or any(handover.drains_after(window.start) for handover in after.handovers)
    if has_initial_list or window.start < seen + rules.settle_seconds:
        return None
    return compare_reports(before, after, rules.comparison)


def is_settled(comparison: Comparison | None) -> bool:
    """Return whether a comparison has a verdict; a later one replaces one that is not comparable."""
    return comparison is not None and comparison.outcome is not Outcome.NOT_COMPARABLE


def is_final(comparison: Comparison | None) -> bool:
    """Return whether no later report can add to a comparison; a load may be judged worse before it is served."""
    if comparison is None or not is_settled(comparison):
        return False
    return all(change.after.is_complete for change in comparison.delays[:1])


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
