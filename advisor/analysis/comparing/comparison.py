"""Compares two reports: whether a change of settings helped, and its costs.

`make_verdict` has the one order of the evidence. The end of a kill loop and failures that follow the workers come
first, since no delay makes up for them.
 During a backlog the rate of Pods is next, and otherwise the operator delay of similar
loads (`delays`). Only where a report has none do its figures decide (`figures`). A verdict never says what to do.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.capacity import describe_capacity, describe_failures
from advisor.advice.server.rows import SAME_FACTOR, has_more_failures
from advisor.analysis.comparing.delays import DelayVerdict, choose_origin, find_busiest, is_similar, judge_delays
from advisor.analysis.comparing.figures import EVERYTHING, Obstacle, judge_figures, list_obstacles, list_refusals
from advisor.analysis.comparing.kills import describe_ended_kills
from advisor.analysis.comparing.notes import list_costs, list_notes
from advisor.analysis.comparing.predictions import check_predictions
from advisor.analysis.comparing.quantities import compare_quantities
from advisor.analysis.comparing.report_pair import LoadComparison, ReportFigures, ReportPair, compare_load
from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.leading import get_measured_period
from advisor.diagnosis.probes import DELETE_FINISHED_JOBS, is_about_probe
from advisor.model.advice import Capacity, RolloutTrial
from advisor.model.incident import LoadDelay, RequestKind
from advisor.model.report import Report
from advisor.model.results.comparison import Comparison, DelayChange, Outcome, Quantity, SettingChange, Side, Trend
from advisor.model.setting_table import SETTINGS
from advisor.model.signal import Unit, divide
from advisor.report.documents.comparison_wording import describe_delay_change, format_figure
from advisor.report.summary.load_wording import name_load

SUMMARIES: Final = {
    Outcome.BETTER: "It got better",
    Outcome.WORSE: "It got worse",
    Outcome.NO_CLEAR_CHANGE: "No clear change",
    Outcome.NOT_COMPARABLE: "The two cannot be compared",
}
DELAY: Final = "operator_delay_seconds"
"""The name of the deciding delay among a comparison's quantities."""
_OUTCOMES: Final = {Trend.BETTER: Outcome.BETTER, Trend.WORSE: Outcome.WORSE, Trend.SAME: Outcome.NO_CLEAR_CHANGE}


def compare_reports(before: Report, after: Report, rules: ComparisonRules) -> Comparison:
    """Return whether similar requests wait less for the operator in the second report than in the first."""
    pair = ReportPair(ReportFigures(before), ReportFigures(after))
    earlier, later = list_own_loads(before), list_own_loads(after)
    have_delays = bool(earlier and later) and choose_origin(earlier) is choose_origin(later)
    if not have_delays or any(list_refusals(pair)):
        return make_verdict(before, after, None, rules)
    verdict = judge_delays(earlier, later, rules)
    if _overlooks_incident(verdict.deciding, after):
        return make_verdict(before, after, None, rules)
    return make_verdict(before, after, verdict, rules)


def make_verdict(
    before: Report, after: Report, evidence: RolloutTrial | DelayVerdict | None, rules: ComparisonRules
) -> Comparison:
    """Return the comparison of two reports by the best `evidence` on their change, or by their figures without any."""
    pair = ReportPair(ReportFigures(before), ReportFigures(after))
    if isinstance(evidence, DelayVerdict):
        comparison = _compare_delays(pair, evidence, rules)
    elif isinstance(evidence, RolloutTrial):
        by_rate = _judge_rate(evidence, _get_capacity(after))
        comparison = replace(with_outcome(_compare_figures(pair, rules, evidence), *by_rate), trial=evidence)
    else:
        comparison = _compare_figures(pair, rules)

    if ended_kills := describe_ended_kills(before, after):
        return _conclude_from_kills(before, comparison, ended_kills)
    by_failures = _judge_failures(before, after, comparison)
    if by_failures is None:
        return comparison
    outcome, reason = by_failures
    if comparison.outcome is Outcome.NOT_COMPARABLE:
        return with_outcome(comparison, outcome, reason)
    return with_outcome(comparison, outcome, f"{reason}; {comparison.reasons[0]}", *comparison.reasons[1:])


def _conclude_from_kills(before: Report, comparison: Comparison, reason: str) -> Comparison:
    """Return the verdict on a change that has ended a kill loop. More CPU leaves the finished jobs, which grow on."""
    has_many_jobs = before.settings.is_kuberay and is_about_probe(before.findings[0])
    notes = (DELETE_FINISHED_JOBS, *comparison.notes) if has_many_jobs else comparison.notes
    return replace(with_outcome(comparison, Outcome.BETTER, reason), notes=notes)


def _overlooks_incident(deciding: DelayChange | None, after: Report) -> bool:
    """Whether an unchanged delay is only that of the calm time before the second report's ongoing incident."""
    incident = after.ongoing_incident
    if deciding is None or incident is None:
        return False
    is_calm = deciding.after.since < incident.since and deciding.after.delay_seconds < incident.delay_seconds / 2.0
    return is_calm and deciding.trend is Trend.SAME


def list_own_loads(report: Report) -> list[LoadDelay]:
    """Return the loads that ran with a report's settings; its data may reach back before a rollout."""
    settings = report.settings.values
    return [load for load in report.load_delays if load.ran_with(settings)]


def _compare_delays(pair: ReportPair, verdict: DelayVerdict, rules: ComparisonRules) -> Comparison:
    """Return the comparison that a verdict on the delay decides; the figures of the reports add its costs."""
    deciding = verdict.deciding
    comparison = _compare_figures(pair, rules, verdict)
    others = tuple(change for change in verdict.pairs if change is not deciding)
    reasons = tuple(describe_delay_change(change) for change in others)
    if deciding is None:
        reason = _explain_missing_partner(verdict.awaited, find_busiest(list_own_loads(pair.after.report)))
        return replace(with_outcome(comparison, Outcome.NOT_COMPARABLE, reason, *reasons), delays=others, costs=())
    outcome, reason = _OUTCOMES[deciding.trend], describe_delay_change(deciding)
    if objection := _object_to_gain(deciding, comparison.quantities):
        outcome, reason = Outcome.NO_CLEAR_CHANGE, f"{objection}, although {reason}"
    return replace(
        with_outcome(comparison, outcome, reason, *reasons),
        quantities=(_make_delay_quantity(deciding, rules), *comparison.quantities),
        delays=(deciding, *others),
    )


def _get_capacity(report: Report) -> Capacity | None:
    return None if report.recommendation is None else report.recommendation.capacity


def _judge_rate(trial: RolloutTrial, capacity: Capacity | None) -> tuple[Outcome, str]:
    """Judge a change during a backlog by its Pods. The delay cannot, since requests have waited before it too."""
    old, new = trial.before.per_second, trial.after.per_second
    rates = f"{60.0 * old:,.0f} Pods a minute before the change, and {60.0 * new:,.0f} after it"
    reason = f"the operator created {rates}"
    if trial.before.unchecked_count or trial.after.unchecked_count:
        reason += ", not counting the unchecked ones"
    if new >= SAME_FACTOR * old:
        return Outcome.BETTER, reason
    if old < SAME_FACTOR * new:
        return Outcome.NO_CLEAR_CHANGE, reason
    if capacity is not None and capacity.may_skip_unseen and trial.workers < trial.workers_before:
        doubt = "but the earlier Pods were so slow that they may have skipped a webhook"
        return Outcome.NO_CLEAR_CHANGE, f"{reason}; {doubt}"
    return Outcome.WORSE, reason


def _judge_failures(before: Report, after: Report, comparison: Comparison) -> tuple[Outcome, str] | None:
    """Judge a change by the failures that came with more workers or went with fewer; None if there are none.

    The API server's table has ruled out chance and failures at any load. Fewer workers have ended the failures only if
    they have met a backlog or a similar load since, which a comparison with an outcome shows.
    """
    trial = comparison.trial
    if trial is not None and trial.workers < trial.workers_before and has_more_failures(trial.before, trial.after):
        return Outcome.BETTER, f"{describe_failures(trial.before)} before, and {trial.after.failed_count:,} afterwards"
    capacity = _get_capacity(after)
    old_workers, new_workers = (report.settings.concurrency.value for report in (before, after))
    if capacity is None or not capacity.has_failures or not old_workers or not new_workers:
        return None
    # A higher QPS or CPU limit can send more Pods at a time too.
    sends_more = trial is not None and trial.after.parallel >= SAME_FACTOR * trial.before.parallel
    has_overloaded = capacity.tried_workers == new_workers and capacity.time > before.data_until
    if has_overloaded and (sends_more or old_workers < new_workers):
        return Outcome.WORSE, describe_capacity(capacity)
    if new_workers < capacity.tried_workers == old_workers and comparison.outcome is not Outcome.NOT_COMPARABLE:
        return Outcome.BETTER, f"the overload has ended, in which {describe_failures(capacity.after)}"
    return None


def _object_to_gain(deciding: DelayChange, quantities: Sequence[Quantity]) -> str:
    """Return an objection if a shorter delay only moved the wait, for example to a node that starts Pods one by one.

    The ready time shows that for new RayClusters only: most of a RayJob's delay lies before and after it.
    """
    ready = next(quantity for quantity in quantities if quantity.name == "ready_seconds_mean")
    is_gain_of_clusters = deciding.trend is Trend.BETTER and deciding.before.kind is RequestKind.RAYCLUSTER
    were_ready_no_sooner = ready.trend in (Trend.SAME, Trend.WORSE) and (ready.change or 0.0) >= 0.0
    if not (is_gain_of_clusters and were_ready_no_sooner):
        return ""
    times = " -> ".join(format_figure(seconds, ready.unit) for seconds in (ready.before, ready.after))
    return f"clusters were not ready sooner ({times})"


def with_outcome(comparison: Comparison, outcome: Outcome, *reasons: str) -> Comparison:
    """Return a comparison with another outcome; the first reason is that of its summary."""
    return replace(comparison, outcome=outcome, summary=f"{SUMMARIES[outcome]}: {reasons[0]}.", reasons=reasons)


def _explain_missing_partner(awaited: LoadDelay | None, busiest_after: LoadDelay | None) -> str:
    before, after = ("unknown" if load is None else name_load(load) for load in (awaited, busiest_after))
    return f"no similar load was served on both sides: the busiest was {before} before, and {after} after"


def _find_other_times(pair: ReportPair, deciding: DelayChange, counted: LoadComparison) -> Iterator[Obstacle]:
    """Yield an obstacle for each report whose figures are not about the load that decides."""
    for (name, view), load in zip(pair.sides, (deciding.before, deciding.after), strict=True):
        period = get_measured_period(view.report)
        served = load.until + load.typical_seconds
        if period is None or period.episode.window.end < load.since or period.episode.window.start > served:
            yield Obstacle(f"the figures {name} the change do not cover the compared load", EVERYTHING)
    if counted.known and not counted.alike:
        # `list_obstacles` says which figures that affects, but its counts would seem to contradict the verdict's.
        yield Obstacle(
            "they are means of each report's busiest period, and those periods had unequal work", frozenset()
        )


def _make_delay_quantity(change: DelayChange, rules: ComparisonRules) -> Quantity:
    before, after = change.before.typical_seconds, change.after.typical_seconds
    is_range = change.before.high_seconds is not None
    return Quantity(
        name=DELAY,
        title="operator delay, middle of its range" if is_range else "operator delay, median",
        unit=Unit.SECONDS.value,
        before=before,
        after=after,
        change=after - before,
        ratio=divide(after, before),
        normalised_ratio=divide(after, before),
        normalised_by="",
        lower_is_better=True,
        tolerance=rules.delay_tolerance,
        beyond_noise=change.trend is not Trend.SAME,
        trend=change.trend,
        decides=True,
    )


def _compare_figures(
    pair: ReportPair, rules: ComparisonRules, evidence: RolloutTrial | DelayVerdict | None = None
) -> Comparison:
    """Compare the figures of both reports. Beside a verdict on the delay, each one that got worse is only a cost."""
    verdict = evidence if isinstance(evidence, DelayVerdict) else None
    load, deciding = compare_load(pair, rules), None if verdict is None else verdict.deciding
    obstacles = list(list_obstacles(pair, load, rules))
    if deciding is not None:
        obstacles = [*_find_other_times(pair, deciding, load), *obstacles]
    unjudged = frozenset(scaling for obstacle in obstacles for scaling in obstacle.unjudged)
    quantities = compare_quantities(pair, load, rules, unjudged)
    if obstacles:
        outcome, reasons = Outcome.NOT_COMPARABLE, tuple(obstacle.text for obstacle in obstacles)
    else:
        outcome, reasons = judge_figures(quantities, pair)
    is_comparable = outcome is not Outcome.NOT_COMPARABLE
    settings = tuple(_list_settings(pair.before.report, pair.after.report))
    notes = tuple(
        list_notes(
            pair, load, settings, quantities, rules, comparable=is_comparable, do_figures_decide=evidence is None
        )
    )
    if verdict is not None:
        quantities = tuple(replace(quantity, decides=False) for quantity in quantities)
        notes += tuple(f"some figures cannot be compared: {obstacle.text}" for obstacle in obstacles[:1])
    unchecked_reason = "" if is_comparable else "the figures of the two cannot be compared"
    is_same_load = deciding is not None and is_similar(deciding.before, deciding.after, rules)
    checks = check_predictions(pair, unchecked_reason, is_paced=load.paced, loads=deciding if is_same_load else None)
    return Comparison(
        outcome=outcome,
        summary=f"{SUMMARIES[outcome]}: {reasons[0]}.",
        reasons=reasons,
        costs=list_costs(quantities) if is_comparable else (),
        notes=notes,
        before=_make_side(pair.before),
        after=_make_side(pair.after),
        settings=settings,
        load=load.measures,
        quantities=quantities,
        predictions=checks,
    )


def _make_side(view: ReportFigures) -> Side:
    report, primary = view.report, view.report.findings[0]
    return Side(
        operator=report.operator,
        version=report.settings.version,
        verdict=report.verdict,
        primary=primary.code,
        severity=primary.severity,
        episode=view.kind,
        episode_seconds=view.seconds,
        is_kuberay=report.settings.is_kuberay,
    )


def _list_settings(before: Report, after: Report) -> Iterator[SettingChange]:
    first, second = before.settings, after.settings
    values = ((row.settings_field, first.get(name).value, second.get(name).value) for name, row in SETTINGS.items())
    for name, old, new in (("version", first.version, second.version), *values):
        changed = None if old is None or new is None else old != new
        yield SettingChange(name=name, before=old, after=new, changed=changed)
