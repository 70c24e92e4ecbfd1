"""Answers for an agent: the conclusion first, then figures with their origin."""

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Final

from advisor.advice.load_model import DELAY
from advisor.analysis.whatif import wording as whatif_wording
from advisor.analysis.whatif.answer import read_answer
from advisor.diagnosis.leading import get_leading_incident
from advisor.diagnosis.time_wording import describe_room
from advisor.model.advice import Patch, Recommendation
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.formatting import describe_quantity, format_instant, format_value
from advisor.model.instructions import is_command, list_instructions
from advisor.model.reason import Reason
from advisor.model.report import Report
from advisor.model.results.comparison import PredictionResult
from advisor.model.results.fleet import FleetVerdict
from advisor.model.results.whatif import WhatIf
from advisor.model.signal import Unit
from advisor.model.start import OPERATOR_PHASES, START_PHASES, ClusterStart, StartPhase
from advisor.report import reason_wording, report_wording
from advisor.report.documents import comparison_wording
from advisor.report.summary import make_summary, readiness_wording
from advisor.report.summary.entries import drop_distracting_preparation
from advisor.report.summary.phase_wording import describe_outlook, list_past_phases
from advisor.report.summary.recommendation_wording import describe_forecast as describe_gain
from advisor.report.summary.recommendation_wording import describe_headroom, describe_last_change, describe_status
from advisor.report.summary.server_failures import describe_own_failures
from advisor.service.mcp.answer_text import (
    MESSAGE_BYTES,
    Marker,
    Paragraph,
    format_command,
    list_controllers,
    make_list,
    quote,
)
from advisor.service.mcp.operators import MAX_LISTED, LastChange, LatestReport, OperatorState

_MAX_ITEMS: Final = 5
_MAX_NOTES: Final = 3
_NOTEWORTHY_AGE_SECONDS: Final = 60.0


def describe_operators(states: Sequence[OperatorState], total: int) -> Iterator[Paragraph]:
    """List operators, the worst first."""
    shown = sorted(states, key=_rank_state)[:MAX_LISTED]
    yield [f"{len(shown)} of {total} operator(s), the worst first."]
    if len(shown) < total:
        unseen = f"{total - len(states)} were not analysed and may be worse; " if len(states) < total else ""
        yield [f"{unseen}name_contains selects others."]
    for state in shown:
        parts = ["no report"] if state.verdict is None else list(_describe_verdict(state.verdict))
        if state.is_collecting:
            parts = ["collecting its first data", "diagnose has a first answer"]
        elif state.problem and state.verdict is None:
            parts.append(f"reason: {quote(state.problem)}")
        elif state.problem:
            parts = [f"UNKNOWN, OUT OF DATE: {quote(state.problem)}", f"last known: {parts[0]}"]
        is_shown = not state.problem and state.verdict is not None and state.verdict.severity_now is Severity.CRITICAL
        if state.incident is not None and not is_shown:
            parts[0] = f"critical, an incident since {format_instant(state.incident.since)}; last report: {parts[0]}"
        yield [f"{quote(state.name)}: {'; '.join(parts)}"]


def _describe_verdict(verdict: FleetVerdict) -> Iterator[str]:
    now, state = "OK" if verdict.severity_now is Severity.INFO else verdict.severity_now, verdict.state
    if state is not None and state.until is not None:
        yield f"{now} now, {verdict.severity} {verdict.finding} was over by {state.until}"
    elif state is not None and verdict.severity_now is not Severity.INFO:
        yield f"{now} {verdict.finding}, ongoing since {state.since}"
        if verdict.platform_severity_now is Severity.INFO:
            yield "the platform is OK, and the workload's team must fix it"
    else:
        yield f"{now} {verdict.finding}"
    if verdict.queue_wait_seconds_now is not None:
        yield f"mean queue wait {format_value(verdict.queue_wait_seconds_now, Unit.SECONDS)}"
    moved = report_wording.format_setting_changes(verdict)
    purpose = " for the next such load" if moved and verdict.is_over else ""
    if verdict.readiness is not None and verdict.readiness.preparation:
        yield f"optional, to prepare for a burst: {report_wording.format_preparation(verdict.readiness)}"
    else:
        yield f"advised{purpose}: {moved or 'no change of settings'}"


def _rank_state(state: OperatorState) -> tuple[int, float, str]:
    """Rank by severity; an unknown state counts as a warning."""
    if state.incident is not None:
        return Severity.CRITICAL.rank, -state.verdict.lost_seconds if state.verdict else 0.0, state.name
    if state.verdict is None or state.problem:
        return Severity.WARNING.rank, 0.0, state.name
    return state.verdict.severity_now.rank, -state.verdict.lost_seconds, state.name


def _describe_source(latest: LatestReport, mark: Marker) -> Paragraph:
    if latest.problem:
        yield f"OUT OF DATE, the present state is unknown: {quote(latest.problem, MESSAGE_BYTES)}"
    yield f"Source: {mark(report_wording.source_line(latest.report))}."
    if latest.age_seconds >= _NOTEWORTHY_AGE_SECONDS:
        yield f"Analysed {format_value(latest.age_seconds, Unit.SECONDS)} ago."


def describe_diagnosis(latest: LatestReport, patch_kind: str) -> Iterator[Paragraph]:
    """Say what holds the operator back, what to set, and what that will do."""
    report, mark = latest.report, Marker(latest.report)
    if not latest.is_collecting:
        report = drop_distracting_preparation(report)
    standing, advice = report.recommendation, report.preparation or report.advice
    if latest.is_collecting:
        yield ["State: collecting its first data. Repeat this call in a minute for a diagnosis."]
        yield () if standing is None else map(mark, _describe_standing(standing))
        yield _describe_patch(advice.patches, patch_kind, mark)
        yield _describe_capability(standing)
        return
    first, *others = report.findings
    summary, incident = make_summary(report), get_leading_incident(report)
    answer = {
        "OUT OF DATE, last known state" if latest.problem else "State": f"{summary.label}. {mark(summary.headline)}",
        "Affected": mark(summary.affected),
        "Outlook": "" if incident is None else describe_outlook(incident.outlook),
        "Do": mark(summary.next_step),
        "Command": summary.command and format_command(summary.command),
        "Finding": f"{_name_finding(first)}. {'' if first.is_stated else mark(first.summary)}".rstrip(),
        "Past phases": "" if incident is None else mark("; ".join(list_past_phases(incident, report.data_until))),
    }
    yield [f"{title}: {text}" for title, text in answer.items() if text]
    yield map(mark, describe_own_failures(report))
    yield from map(partial(_describe_reason, report), report.reasons[:_MAX_NOTES])
    yield _describe_source(latest, mark)
    settings = (
        f"{row.setting}: {row.direction}, {row.now}{row.to_set and ' -> '}{row.to_set} ({mark(row.reason)})"
        for row in report_wording.knob_rows(advice)
        if row.to_set or report.preparation is None
    )
    yield make_list("Settings", settings)
    if standing is not None:
        yield map(mark, _describe_standing(standing))
    if report.ongoing_incident is None and (room := describe_room(report.poll_loads)):
        yield [f"Room: {mark(room)}"]
    yield from _describe_open_questions(report, mark)
    # An inconclusive finding repeats its candidates as evidence, and its questions as actions.
    reasons = {f"{candidate.code}: {candidate.reason}" for candidate in report.candidates}
    evidence = (evidence for evidence in report_wording.select_evidence(first) if evidence.text not in reasons)
    yield make_list("Evidence", (mark(f"{item.text}{item.origin and '; from '}{item.origin}") for item in evidence))
    shown = (summary.next_step + summary.command).casefold()
    steps = (
        _format_step(step, mark)
        for step in list_instructions(reason_wording.list_other_actions(report, report.reasons[:_MAX_NOTES]))
        if step.casefold() not in shown and not any(question.how in step for question in report.ask)
    )
    yield make_list("Further steps for the user", steps)
    effects = map(report_wording.prediction_cells, report.predictions)
    yield make_list(
        f"Expected effect ({report_wording.prediction_origin(report.predictions)})",
        (f"{name}: {now} -> {then} (low {low}, high {high})" for name, now, then, low, high in effects),
    )
    yield _describe_patch(advice.patches, patch_kind, mark)
    yield _describe_capability(standing)
    also = (f"{_name_finding(other, report.findings)}: {mark(other.summary)}" for other in others[:_MAX_ITEMS])
    yield make_list("Also found", also)
    notes = report.source.notes
    yield make_list(
        f"Notes on the input ({len(notes)} in all)",
        (quote(f"{note.where}: {note.message}", MESSAGE_BYTES) for note in notes[:_MAX_NOTES]),
    )
    yield make_list("Checks", (mark(report_wording.check_line(check)) for check in first.checks))


def _describe_standing(standing: Recommendation) -> Paragraph:
    yield f"Standing recommendation: {describe_status(standing)}"
    sentences = (
        describe_gain(standing),
        describe_last_change(standing) if standing.preparation is None else "",
        readiness_wording.describe_prepared(standing),
        readiness_wording.describe_cost(standing),
        readiness_wording.describe_check(standing),
    )
    yield from filter(None, sentences)


def _describe_capability(standing: Recommendation | None) -> Paragraph:
    if standing is not None:
        yield from filter(None, (describe_headroom(standing), readiness_wording.describe_assumptions(standing)))


def _describe_reason(report: Report, reason: Reason) -> Paragraph:
    objects = quote(reason_wording.name_objects(reason), MESSAGE_BYTES)
    yield f"Stated reason: {reason.kind}, for {objects} ({reason_wording.describe_time(reason, report)})."
    yield f"Message: {quote(reason.message, 2 * MESSAGE_BYTES)}"
    if reason.is_ongoing:
        yield f"Fix: {reason.fix}"
        yield f"Command that shows more: {format_command(reason.next_step)}"


def _format_step(step: str, mark: Marker) -> str:
    return format_command(step) if is_command(step) else mark(step)


def _name_finding(finding: Finding, findings: Sequence[Finding] = ()) -> str:
    severity = finding.severity if finding.until is None else f"was {finding.severity}"
    return f"{finding.code} ({severity}, {report_wording.describe_finding(finding, findings)})"


def _describe_open_questions(report: Report, mark: Marker) -> Iterator[Paragraph]:
    yield make_list(
        "candidates (not proven, the likeliest first)",
        (f"{candidate.code}: {mark(candidate.reason)}" for candidate in report.candidates),
    )
    yield make_list(
        "ask (figures that would decide, by their key in a facts file)",
        (
            mark(f"{question.figure} tests {', '.join(question.tells_apart)}; how: {question.how}")
            for question in report.ask[:_MAX_NOTES]
        ),
    )


def _describe_patch(patches: Sequence[Patch], kind: str, mark: Marker) -> Paragraph:
    if not patches:
        return
    patch = next((offered for offered in patches if offered.kind == kind), patches[0])
    yield f"Patch {patch.kind}, for the user to apply ({mark(patch.title)}):"
    # Quotation marks would break a patch. Only the kind "words" names a controller; the others hold only settings.
    yield from ("```", *(mark(patch.text) if patch.kind == "words" else patch.text).splitlines(), "```")
    if others := [offered.kind for offered in patches if offered is not patch]:
        yield f"Other values of the argument patch: {', '.join(others)}."


def describe_load(latest: LatestReport) -> Iterator[Paragraph]:
    """Say which controllers, objects and namespaces keep the workers busy."""
    report, mark = latest.report, Marker(latest.report)
    hot = next((finding for finding in report.findings if finding.code is FindingCode.HOT_KEY), None)
    keys = [key for key in report.keys if key.name][:_MAX_ITEMS]
    if hot is not None:
        steps = (f"Next step for the user: {_format_step(step, mark)}" for step in hot.next_steps)
        yield [f"{_name_finding(hot, report.findings)}: {mark(hot.summary)}", *steps]
    elif keys:
        yield [
            f"No single object holds the operator back; the largest takes {keys[0].busy_share:.0%} of the busy time."
        ]
    if not keys:
        yield ["Objects and namespaces are unknown: they need the operator's log (--kubernetes, --log or the watcher)."]
    yield _describe_source(latest, mark)
    yield make_list(
        "Top objects (share of the busy worker time, from the operator's log)",
        (
            f"{mark(key.controller)} {quote(f'{key.namespace}/{key.name}')}: {key.busy_share:.0%}, {key.reconciles} "
            f"reconciles, {key.errors} errors, {key.conflicts} conflicts, {key.pods_created} Pods created"
            for key in keys
        ),
    )
    yield make_list(
        "Top namespaces",
        (
            f"{quote(namespace.namespace)}: {namespace.busy_share:.0%}, {namespace.reconciles} reconciles, "
            f"{namespace.errors} errors"
            for namespace in report.namespaces[:_MAX_ITEMS]
        ),
    )
    yield make_list("Reconciles by controller", map(mark, islice(_describe_controllers(report), _MAX_ITEMS)))


def _describe_controllers(report: Report) -> Iterator[str]:
    rates = {name: report.figures.get(f"controllers.{name}.reconciles_per_second") for name in list_controllers(report)}
    known = [(name, rate) for name, rate in rates.items() if rate is not None and rate.value]
    for name, rate in sorted(known, key=lambda pair: -pair[1].value):
        yield f"{name}: {format_value(rate.value, rate.unit)}; from {rate.origin}"


def describe_starts(latest: LatestReport) -> Iterator[Paragraph]:
    """Say what new RayClusters wait for, and how much of it is the operator's."""
    report, mark = latest.report, Marker(latest.report)
    phases = {phase: figure for phase in StartPhase if (figure := report.figures.get(f"demand.start_seconds.{phase}"))}
    total_seconds = sum(seconds.value for seconds in phases.values())
    if unready := report_wording.unready_cells(report):
        yield [report_wording.describe_unready(report)]
        yield make_list("Not ready", (f"{mark(names)}: {wait}; longest {time}" for names, wait, time in unready))
    if total_seconds:
        operator_seconds = sum(seconds.value for phase, seconds in phases.items() if phase in OPERATOR_PHASES)
        mean = format_value(total_seconds, Unit.SECONDS)
        yield [
            f"A new RayCluster waits {mean} on average, {operator_seconds / total_seconds:.0%} of it for the operator."
        ]
        if not all(start.is_ready for start in report.starts):
            yield ["Those that were not ready when the observation ended are not in this average."]
        yield [f"The diagnosis is {_name_finding(report.findings[0])}."]
        yield make_list(
            f"Phases, from {mark(next(iter(phases.values())).origin)}",
            (f"{name}: {time} ({share})" for name, time, share in report_wording.start_cells(report)),
        )
    elif report.source.object_changes:
        yield ["No RayCluster finished a start in the diagnosed episode."]
    else:
        yield [
            "Start phases are unknown: they need object changes (--kubernetes, the watcher, or a recording with them)."
        ]
    yield _describe_source(latest, mark)
    yield make_list("Slowest starts", map(_describe_start, report.starts[:_MAX_ITEMS]))


def _describe_start(start: ClusterStart) -> str:
    state = "ready" if start.is_ready else "still not ready"
    text = f"{quote(f'{start.namespace}/{start.name}')}: {state} after {format_value(start.seconds, Unit.SECONDS)}"
    longest = max(start.phases, key=start.phases.__getitem__, default=None)
    return text if longest is None else f"{text}; longest phase: {START_PHASES[longest]}"


def describe_forecast(result: WhatIf, latest: LatestReport) -> Iterator[Paragraph]:
    """Compare the forecast for candidate settings with that for the settings in force."""
    now, mark = result.now, Marker(latest.report)
    assert now is not None
    then = next((cell for cell in result.cells if not cell.is_now), now)
    answer = read_answer(result)
    yield [answer.summary, *map(mark, answer.list_remarks())]
    yield [
        f"Simulated: {whatif_wording.describe_settings(now)} (in force) -> {whatif_wording.describe_settings(then)}.",
        whatif_wording.INTERVAL_NOTE,
    ]
    measured = {
        figure.quantity: f"; measured now: {format_value(figure.value, figure.unit)}" for figure in result.measured
    }
    yield (
        f"- {describe_quantity(after.quantity)}: {whatif_wording.format_interval(before)} -> "
        f"{whatif_wording.format_interval(after)}{measured.get(after.quantity, '')}"
        for after in then.estimates
        if after.quantity != DELAY and (before := now.estimate(after.quantity)) is not None
    )
    doubts = (("?", then.is_beyond), ("!", not then.is_complete), ("=", then.no_gain))
    yield make_list("About these settings", (whatif_wording.MARKS[sign] for sign, holds in doubts if holds))
    advice = report_wording.summarise_advice(latest.report)
    yield [f"The diagnosis is {latest.report.findings[0].code}, and its advice: {mark(advice)}"]
    yield [*_describe_source(latest, mark), f"Simulated {quote(whatif_wording.describe_load(result), MESSAGE_BYTES)}"]
    yield make_list("Limits of the simulation", (quote(note, MESSAGE_BYTES) for note in result.notes[:_MAX_ITEMS]))


def describe_change(change: LastChange) -> Iterator[Paragraph]:
    """Say whether a change helped, what it cost, and whether the prediction held."""
    comparison, mark = change.comparison, Marker(*change.reports)
    if comparison is None:
        yield [change.description]
        return
    yield [
        mark(comparison.summary),
        change.description,
        f"Finding before: {comparison.before.primary}; after: {comparison.after.primary}.",
    ]
    settings = comparison_wording.setting_rows(comparison.settings, verbose=False)
    yield make_list("Changed", (mark(f"{name}: {before} -> {after}") for name, before, after in settings))
    for title, lines in comparison_wording.make_lists(comparison):
        yield make_list(title, map(mark, lines[:_MAX_ITEMS]))
    checks = (
        prediction for prediction in comparison.predictions if prediction.result is not PredictionResult.NOT_CHECKED
    )
    yield make_list("Predictions", map(comparison_wording.describe_check, checks))
    loads = (comparison_wording.load_cells(term) for term in comparison.load if term.alike is not None)
    yield make_list("Load", (mark(f"{name}: {before} -> {after} ({alike})") for name, before, after, alike in loads))
