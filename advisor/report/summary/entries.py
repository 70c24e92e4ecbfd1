"""The labelled lines below a report's headline: all that a terminal shows without ``--verbose``."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from advisor.advice.action import get_question, is_step_back
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason, get_measured_period, has_own_figures
from advisor.diagnosis.time_wording import describe_room
from advisor.model.advice import Patch, Prediction
from advisor.model.finding import FindingCode, Question, Severity
from advisor.model.formatting import capitalise, describe_quantity, format_instant, format_value
from advisor.model.reason import Reason, ReasonKind
from advisor.model.report import EpisodeReport, Report
from advisor.model.signal import Unit
from advisor.model.steps import is_command, list_steps
from advisor.report import report_wording as wording
from advisor.report.document_model import Block, Bullets, Code, Entry, Line, Paragraph, Span, View
from advisor.report.reason_wording import describe_time, name_objects
from advisor.report.summary import action_wording as steps
from advisor.report.summary import headline
from advisor.report.summary.incident_wording import describe_delay, describe_incident
from advisor.report.summary.load_wording import describe_assumed, describe_headroom, describe_status
from advisor.report.summary.phase_wording import describe_outlook, list_past_phases

_LANGUAGES: Final = {"helm-values": "yaml", "kustomize": "yaml", "configuration": "yaml", "deployment-args": "json"}
_MAX_MESSAGE_LINES: Final = 2
"""A longer message is run together, so that the report stays short."""
_MAX_MESSAGE_CHARACTERS: Final = 1200
"""A longer message would push the next step off the screen; ``--verbose`` shows all of it."""
_FLAG: Final = re.compile(r"(--[a-z-]{1,30})")
_MAX_EVIDENCE: Final = 3
_MAX_BUGS: Final = 2
_MAX_LISTED: Final = 3
_MAX_PHASES: Final = 4
_USER_QUANTITIES: Final = ("ready_seconds_mean", "queue_wait_seconds_mean", "limiter_wait_seconds_mean")
"""Predicted quantities, the most noticeable first."""
_ASSUMED_OPERATOR: Final = (
    "The input does not name its operator, and these flags and values are KubeRay's. For another operator, add "
    "--profile generic."
)
# Ranks of the entries that a terminal may leave out; it begins with the highest.
_IMPORTANT, _USEFUL, _EXTRA = 1, 2, 3


def make_entries(report: Report) -> Iterator[Block]:
    """Yield impact, cause, next step, and what else is going on."""
    step, reason = steps.describe_action(report), get_leading_reason(report)
    yield Entry(
        "Affected", [Paragraph(line) for line in headline.describe_affected(report) if not _is_named(line, reason)]
    )
    incident = get_leading_incident(report)
    yield Entry("Outlook", [Paragraph("" if incident is None else describe_outlook(incident.outlook))])
    yield Entry("Cause", _quote_reason(reason)) if reason else _make_cause(report)
    yield Entry("Evidence", [Paragraph("" if reason else _describe_evidence(report))])
    if error := _get_unexplained_error(report):
        yield Entry("Error", _quote_reason(error)[1:])
    yield Entry("Known bug", [Paragraph(bug.text) for bug in report.known_bugs[:_MAX_BUGS]])
    yield Entry("Do", make_step_blocks(step), views=~View.HTML)
    if step.changes_settings:
        yield from _make_change(report)
    elif question := get_question(report):
        yield Entry("Then", [_describe_next_analysis(question)])
    changes = steps.describe_changes(report)
    if not (step.changes_settings or changes):  # changes stand beside the load that they are for
        yield Entry("Settings", [Paragraph(_describe_recommendation(report))], views=View.BRIEF, rank=_USEFUL)
    yield Entry("Room", [Paragraph("" if report.ongoing_incident else describe_room(report.poll_loads))], rank=_USEFUL)
    if incident is not None:
        phases: list[Line] = [*list_past_phases(incident, report.data_until)]
        label = "Before" if incident.until is None else "Phases"
        yield Entry(label, _list_lines(phases[-_MAX_PHASES:], len(phases), "phases"), rank=_IMPORTANT)
    yield from _make_others(report)
    yield from _make_past(report, "" if step.changes_settings else changes)
    yield Entry("Requests", [Paragraph("" if report.delay is None else describe_delay(report.delay))], rank=_EXTRA)
    notes = report.source.notes
    lines: list[Line] = [f"{note.where}: {note.message}" for note in notes[:_MAX_LISTED]]
    yield Entry("Input", _list_lines(lines, len(notes), "notes"), rank=_IMPORTANT)
    about = (wording.source_line(report, has_counts=False), wording.profile_line(report))
    yield Entry("Data", [Paragraph(line, is_note=True) for line in about], views=View.BRIEF)
    about = (wording.source_line(report), wording.profile_line(report, verbose=True))
    yield Entry("Data", [Paragraph(line, is_note=True) for line in about], views=View.VERBOSE | View.MARKDOWN)


def _describe_next_analysis(question: Question) -> Paragraph:
    if question.is_scrape:
        return Paragraph("Analyse metrics.txt in the place of the scrapes that you gave.")
    return Paragraph(("Add it to a facts file as ", Span(question.figure, "code"), ", and analyse again with --facts."))


def make_step_blocks(step: steps.ActionText) -> list[Block]:
    """Build the next step and its command."""
    # A page would break a flag's line after its dashes.
    parts = tuple(Span(part, "word") if _FLAG.fullmatch(part) else part for part in _FLAG.split(step.text))
    return [Paragraph(parts), Code(step.command, "sh")]


def choose_patches(patches: Sequence[Patch]) -> Sequence[Patch]:
    """Return the preferred patches, or else the first."""
    return [patch for patch in patches if patch.is_preferred] or patches[:1]


def make_patch_code(patch: Patch) -> Code:
    """Build the text of a patch."""
    return Code(patch.text, _LANGUAGES.get(patch.kind, ""))


def _describe_recommendation(report: Report) -> str:
    """Give the advisory report in a line, for a terminal."""
    standing = report.recommendation
    # Beside a problem that is no load, "the settings suffice" would read as a denial of it.
    is_calm = report.findings[0].severity is Severity.INFO and not report.findings[0].refuses
    if standing is None or not any(is_calm or load.worst.is_late for load in standing.loads):
        return ""
    parts = (describe_status(standing), describe_headroom(standing), standing.why if standing.revision else "")
    return " ".join(filter(None, parts))


def _is_named(objects: str, reason: Reason | None) -> bool:
    """Whether the headline names these objects already."""
    return reason is not None and objects.lower() in reason.summary.lower()


def _get_unexplained_error(report: Report) -> Reason | None:
    """Return the message behind failing reconciles, where it is of no known kind and so does not lead."""
    first = report.findings[0]
    is_failing = first.code is FindingCode.ERROR_RETRIES and first.until is None and not first.is_stated
    errors = (
        reason for reason in report.reasons if reason.is_ongoing and reason.kind is ReasonKind.OTHER and reason.is_vague
    )
    return next(errors, None) if is_failing else None


def _list_lines(lines: list[Line], total: int, noun: str) -> list[Block]:
    omitted = total - len(lines)
    return [*map(Paragraph, lines), Paragraph(f"Further {noun}: {omitted}." if omitted else "", is_note=True)]


def _quote_reason(reason: Reason, time: str | None = None) -> list[Block]:
    """Build a reason's kind and message; with a time, also its summary and objects."""
    lines = [" ".join(line.split()) for line in reason.message.splitlines() if line.strip()]
    message = ("\n" if len(lines) <= _MAX_MESSAGE_LINES else " ").join(lines)
    if len(message) > _MAX_MESSAGE_CHARACTERS:
        message = f"{message[:_MAX_MESSAGE_CHARACTERS]} [...]"
    kind = Span(reason.kind.value, "code")
    names = f". {name_objects(reason)}" if reason.object_count > 1 else ""
    title = (kind, ", with this message:") if time is None else (f"{reason.summary} (", kind, f"; {time}){names}:")
    return [Paragraph(title), Code(message, "text")]


def _make_cause(report: Report) -> Entry:
    """Build the first finding, or the causes that are possible."""
    first = report.findings[0]
    rule = rule_for(first.code)
    # Summaries are in the present tense, except that of unready clusters, which may repeat "Affected".
    is_shown = not headline.get_stuck_clusters(report).groups if rule.lists_unready_clusters else first.until is None
    about = "" if first.refuses else f", {first.confidence.value} confidence"
    title = (Span(first.code.value, "code"), f"{about}. {first.summary if is_shown else ''}".rstrip())
    label = "Cause" if is_cause(first) or report.candidates else "Finding"
    causes = () if first.severity is Severity.INFO else report.candidates
    lines: list[Line] = [(Span(cause.code.value, "code"), f": {cause.reason}") for cause in causes[:_MAX_LISTED]]
    return Entry(label, [Paragraph(title), Bullets(lines)])


def _describe_evidence(report: Report) -> str:
    """Join the first figures that are not zero and all quoted text, with their time if that is not the headline's."""
    finding = report.findings[0]
    if rule_for(finding.code).lists_unready_clusters and headline.get_stuck_clusters(report).groups:
        return ""  # their state is listed under "Affected"
    # Time that is summed over objects exceeds the data's length, which confuses readers.
    known = [evidence for evidence in wording.select_evidence(finding) if ", summed" not in evidence.text]
    figures = [evidence for evidence in known if evidence.value][:_MAX_EVIDENCE]
    listed = {f"{cause.code.value}: {cause.reason}" for cause in report.candidates}
    quoted = [evidence for evidence in known if evidence.value is None and evidence.text not in listed][:_MAX_EVIDENCE]
    text = "; ".join(evidence.text for evidence in (*figures, *quoted))
    period = get_measured_period(report)
    is_measured = period is not None and any(other.evidence == finding.evidence for other in period.findings)
    if text and period and is_measured and not has_own_figures(report):
        return f"{_describe_period(report, period)}, when it was worst: {text}"
    return text


def _describe_period(report: Report, period: EpisodeReport) -> str:
    window = period.episode.window
    return headline.describe_past(window.start, window.end, report.source.window.end)


def _make_change(report: Report) -> Iterator[Block]:
    """Yield gain, risk and patch of the advised settings."""
    advice = report.advice
    parts = "; of ".join(
        f"{steps.name_setting(report, part.setting)}: {format_value(part.without_seconds, Unit.SECONDS)}"
        for part in advice.contributions
    )
    yield Entry("Why", [Paragraph(advice.arithmetic)], rank=_IMPORTANT)
    yield Entry("Expect", [Paragraph(_describe_gain(report))])
    yield Entry("Needed", [Paragraph(parts and f"Without the change of {parts}.")], rank=_EXTRA)
    limit = Paragraph(advice.next_limit and steps.make_sentence(advice.next_limit))
    yield Entry("Limit", [limit], rank=_IMPORTANT if is_step_back(report) else _EXTRA)
    if risk := describe_risk(report):
        yield Entry("Risk", [Paragraph(risk)], rank=_USEFUL)
    if report.profile is not None and report.profile.is_assumed:
        yield Entry("Assumed", [Paragraph(_ASSUMED_OPERATOR)])
    blocks: list[Block] = []
    for patch in choose_patches(advice.patches):
        title = Paragraph(patch.title, is_note=True)
        blocks += [Code(patch.command, "sh")] if patch.command else [title, make_patch_code(patch)]
    yield Entry("Patch", blocks, rank=_IMPORTANT)
    if advice.upgrade is not None:  # its last action is what the upgrade needs
        yield Entry("Note", [Paragraph(steps.make_sentence(action)) for action in advice.actions[-1:]], rank=_IMPORTANT)
    first = report.findings[0]
    further = [step for step in list_steps(first.next_steps) if not (first.is_stated or is_command(step))]
    yield Entry("Then", [Paragraph(steps.make_sentence(step)) for step in further[:1]], rank=_USEFUL)


def describe_risk(report: Report) -> str:
    """Say what the advised settings may harm, what shows that, and how to go back; "" without such settings."""
    if (risk := report.advice.risk) is None:
        return ""
    back = steps.describe_values(report, risk.rollback)
    return f"{steps.make_sentence(risk.summary)} Watch {risk.watch}{back and '; to go back, set '}{back}."


def _describe_gain(report: Report) -> str:
    """Describe the prediction that the settings were chosen for, or else the one that users notice most."""
    by_quantity: dict[str, Prediction] = {}
    for prediction in report.predictions:
        by_quantity.setdefault(prediction.quantity, prediction)
    gain = next((by_quantity[name] for name in (report.advice.goal, *_USER_QUANTITIES) if name in by_quantity), None)
    if gain is None:
        return ""
    now, then, low, high = (format_value(value, gain.unit) for value in (gain.now, gain.then, gain.low, gain.high))
    effect = f"{then} (simulated, 80 % interval {low} to {high})"
    effect = effect if gain.simulated else f"between {low} and {high} (a range from formulas)"
    if gain.condition:  # simulated runs say nothing about a server that was never tried
        effect = f"{then} at best, {gain.condition}"
    return capitalise(f"{describe_quantity(gain.quantity)} {now} -> {effect}{describe_assumed(report.recommendation)}.")


def _make_others(report: Report) -> Iterator[Block]:
    """Yield the further reasons and findings of the headline's time."""
    first, leading = report.findings[0], get_leading_reason(report) or _get_unexplained_error(report)
    reasons = [reason for reason in report.reasons if reason.is_ongoing and reason is not leading]
    for place, reason in enumerate(reasons[:_MAX_LISTED]):
        blocks = _quote_reason(reason, describe_time(reason, report))
        yield Entry("Also", blocks, rank=_USEFUL if place else _IMPORTANT)
    lines: list[Line] = [
        (f"{capitalise(headline.describe_cause(finding))} (", Span(finding.code.value, "code"), ").")
        for finding in report.findings[1:]
        if finding.severity is not Severity.INFO and not finding.is_stated and finding.until in (None, first.until)
    ]
    yield Entry("Also", _list_lines(lines, len(lines) + len(reasons[_MAX_LISTED:]), "reasons"), rank=_IMPORTANT)


def _make_past(report: Report, changes: str) -> Iterator[Block]:
    """Yield the worst other incident or period, the settings advised for it, and the first reason that is over."""
    advised = Paragraph(changes and f"For the next such load, {changes}.")
    incidents = [incident for incident in report.incidents if incident is not get_leading_incident(report)]
    periods = sorted(_list_other_periods(report), key=lambda period: (not period.is_verdict, -period.lost_seconds))
    if incidents:
        worst = max(incidents, key=lambda incident: incident.total_seconds or incident.longest_seconds)
        more = f" Further incidents: {len(incidents) - 1}." if incidents[1:] else ""
        described = Paragraph(describe_incident(worst, report.data_until) + more)
        yield Entry(_label_past(report, worst.since), [described, advised], rank=_IMPORTANT)
    elif periods:
        label = _label_past(report, periods[0].episode.window.start)
        yield Entry(label, [_describe_periods(report, periods), advised], rank=_IMPORTANT)
    elif changes:
        yield Entry("Also", [Paragraph(f"For the operator itself, {changes}.")], rank=_IMPORTANT)
    leading = get_leading_reason(report)  # of a paste, it may be over
    past = [reason for reason in report.reasons if not reason.is_ongoing and reason is not leading]
    for reason in past[:1]:
        quoted = _quote_reason(reason, describe_time(reason, report))
        yield Entry("Earlier", [*quoted, *_list_lines([], len(past) - 1, "reasons that are over")], rank=_USEFUL)


def _label_past(report: Report, start: float) -> str:
    return "Earlier" if report.state is None or format_instant(start) < report.state.since else "Also"


def _describe_periods(report: Report, periods: Sequence[EpisodeReport]) -> Paragraph:
    """Describe the first of some periods with a finding, and count the others."""
    period, finding = periods[0], periods[0].findings[0]
    wait = headline.describe_wait(report, is_over=True) if period.is_verdict else ""
    cause = rule_for(finding.code).past_title or finding.title
    text = f"{_describe_period(report, period)}, {wait}{wait and ': '}{cause} ("
    more = f" Further periods with a finding: {len(periods) - 1}." if periods[1:] else ""
    return Paragraph((text, Span(finding.code.value, "code"), f").{more}"))


def _list_other_periods(report: Report) -> Iterator[EpisodeReport]:
    """Yield the periods with a cause that are over, apart from the headline's and from what is still stuck."""
    stuck = {
        finding.code
        for finding in report.findings
        if finding.until is None and (finding.is_stated or rule_for(finding.code).is_about_stuck_objects)
    }
    for period in report.episodes:
        finding = period.findings[0]
        is_headline = period.is_verdict and has_own_figures(report)
        is_headline |= any(period.episode.window.overlap(own.since, own.last_late) for own in report.incidents)
        is_headline |= finding.since is not None and finding.summary == report.findings[0].summary
        is_over = period.episode.window.end < report.source.window.end
        if is_cause(finding) and is_over and not is_headline and finding.code not in stuck:
            yield period
