"""The short report: the labelled entries below the headline. A terminal shows no more than these without ``--verbose``.

An entry is a label with a few lines, for example:

    Affected   RayCluster team-a/rc-099, RayCluster team-c/rc-098, RayCluster team-b/rc-097 and 94 more
    Cause      workers-saturated, high confidence.
    Evidence   reconcile workers busy: 96%; time of one reconcile, mean: 98.6 ms; longest wait in the queue: 22 s
    Do         For the next such load, set --reconcile-concurrency from 1 to 10.

The renderers drop empty paragraphs, and entries that have nothing else. So many entries are yielded here even if their
text is "". The entries "Also" and "Earlier" are made in `advisor.report.summary.other_problems`.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from advisor.advice.action import decide_action, get_question, is_step_back
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.failed_jobs import list_main_failures
from advisor.diagnosis.findings.error_retries import ERROR_LABEL
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason, get_measured_period, has_own_figures
from advisor.diagnosis.time_wording import describe_room
from advisor.model.action import Holding, Situation
from advisor.model.advice import Patch, Prediction, Recommendation
from advisor.model.finding import Question, Severity
from advisor.model.formatting import capitalise, describe_quantity, format_value
from advisor.model.incident import Incident
from advisor.model.instructions import is_command, list_instructions
from advisor.model.reason import Reason
from advisor.model.report import Report
from advisor.model.signal import Unit
from advisor.report import report_wording as wording
from advisor.report.document_model import Block, Bullets, Code, Entry, Line, Paragraph, Span, View
from advisor.report.forecast_wording import format_range, format_roughly
from advisor.report.summary import readiness_wording
from advisor.report.summary.action_wording import (
    ActionText,
    describe_action,
    describe_changes,
    describe_values,
    make_sentence,
    name_setting,
)
from advisor.report.summary.entry_parts import (
    CAVEAT_RANK,
    ESSENTIAL_RANK,
    EXTRA_RANK,
    IMPORTANT_RANK,
    MAX_LISTED,
    USEFUL_RANK,
    describe_period,
    find_unexplained_error,
    make_shortened_list,
    quote_message,
    quote_reason,
)
from advisor.report.summary.failed_job_wording import describe_preparation_for_failures
from advisor.report.summary.harm_wording import describe_harms
from advisor.report.summary.headline import describe_affected, get_stuck_clusters
from advisor.report.summary.incident_wording import describe_delay
from advisor.report.summary.job_risk_wording import LIST_FAILED_JOBS, describe_incident_risk, describe_restart_risk
from advisor.report.summary.other_problems import (
    make_failed_job_entries,
    make_past_problems,
    make_simultaneous_problems,
)
from advisor.report.summary.phase_wording import describe_outlook, list_past_phases
from advisor.report.summary.recommendation_wording import (
    describe_assumed,
    describe_forecast,
    describe_headroom,
    describe_status,
)
from advisor.report.summary.server_failures import make_failure_entries
from advisor.signals.objects.log_signals import generalise_error

_LANGUAGE_BY_PATCH_KIND: Final = {
    "helm-values": "yaml",
    "kustomize": "yaml",
    "configuration": "yaml",
    "deployment-resources": "yaml",
    "deployment-args": "json",
}
_FLAG: Final = re.compile(r"(--[a-z-]{1,30})")
_MAX_EVIDENCE: Final = 3
"""The entry "Evidence" shows at most this many figures, and at most this many pieces of evidence without a number."""
_MAX_BUGS: Final = 2
_MAX_PHASES: Final = 4
_NOTICEABLE_QUANTITIES: Final = ("ready_seconds_mean", "queue_wait_seconds_mean", "limiter_wait_seconds_mean")
"""The predicted quantities that the entry "Expect" can fall back on, beginning with the one that users notice most."""
_ASSUMED_OPERATOR: Final = (
    "The input does not name its operator, and these flags and values are KubeRay's. For another operator, add "
    "--profile generic."
)


def make_entries(report: Report) -> Iterator[Block]:
    """Yield the entries of the short report in order: the problem, the action, other problems, and the input data."""
    action = describe_action(report)
    # The report may recommend settings although its action is something else, for example to raise a quota.
    unmentioned_changes = "" if action.changes_settings or report.preparation else describe_changes(report)

    yield from _make_problem(report, action)
    yield from make_failure_entries(report)
    yield from _make_action(report, action)
    # If changes are recommended, they are shown under "Do". If the action is something else, they are shown under
    # "Earlier" or "Also" (`make_past_problems`). In both cases, there is no entry "Settings".
    # Nor is there one if "Do" says that a webhook or a hard limit holds the settings back.
    has_limit = bool(report.advice.limiting_webhook or report.advice.limiting_maximum)
    is_held_back = has_limit and decide_action(report).situation is Situation.SERVER_IS_FULL
    if not action.changes_settings and not unmentioned_changes and not is_held_back:
        yield Entry("Settings", [Paragraph(_describe_recommendation(report))], views=View.BRIEF, rank=USEFUL_RANK)
    yield from _make_readiness(report)
    room = describe_room(report.poll_loads) if report.ongoing_incident is None else ""
    yield Entry("Room", [Paragraph(room)], rank=USEFUL_RANK)
    incident = get_leading_incident(report)
    if incident is not None:
        yield _make_past_phases(incident, report.data_until)
    if not _is_about_failed_jobs(report):
        yield from make_failed_job_entries(report, action.command)
    yield from make_simultaneous_problems(report)
    yield from make_past_problems(report, unmentioned_changes)
    yield Entry("Requests", [Paragraph("" if report.delay is None else describe_delay(report.delay))], rank=EXTRA_RANK)
    yield from _make_input(report)


def _is_about_failed_jobs(report: Report) -> bool:
    """Whether the headline speaks of failed jobs. Otherwise they must not seem to belong to its problem."""
    incident = get_leading_incident(report)
    return bool(list_main_failures(report)) or (incident is not None and incident.has_failed_jobs)


def _make_problem(report: Report, action: ActionText) -> Iterator[Block]:
    """Yield the entries on the headline's problem: who is affected, when it will be over, its cause, and known bugs.

    If Kubernetes or the operator has stated the failure, "Cause" quotes that message, and no other evidence is shown. A
    line of "Affected" is then left out if the headline already contains it. At most two known bugs are shown. An error
    that the advisor does not recognise may get an entry "Error" (`find_unexplained_error`).
    """
    reason = get_leading_reason(report)
    lines = describe_affected(report, is_beside_harms=True)
    affected = [line for line in lines if not _is_named_in_headline(line, reason)]
    incident = get_leading_incident(report)
    if incident is not None:
        yield from make_harm_entries(incident)
    if _is_about_failed_jobs(report):
        yield from make_failed_job_entries(report, action.command)
    yield Entry("Affected", [Paragraph(line) for line in affected], rank=IMPORTANT_RANK)
    outlook = "" if incident is None else describe_outlook(incident.outlook)
    yield Entry("Outlook", [Paragraph(outlook)], rank=IMPORTANT_RANK)
    if reason is None:
        yield _make_cause(report)
    else:
        yield Entry("Cause", quote_reason(reason))
    yield Entry("Evidence", [Paragraph(_describe_evidence(report) if reason is None else "")], rank=IMPORTANT_RANK)
    error = find_unexplained_error(report)
    if error is not None:
        yield Entry("Error", [quote_message(error)])
    yield Entry("Known bug", [Paragraph(bug.text) for bug in report.known_bugs[:_MAX_BUGS]])


def make_harm_entries(incident: Incident) -> Iterator[Entry]:
    """Yield an entry for each kind of harm that an incident has done, or may have done."""
    for harm in describe_harms(incident):
        yield Entry(harm.label, [Paragraph(harm.detail), Code(harm.command, "sh")])
    yield from make_risk_entries(incident)


def make_risk_entries(incident: Incident) -> Iterator[Entry]:
    """Yield the entry "Jobs" if KubeRay may have failed jobs in an incident, and nothing has counted them."""
    if risk := describe_incident_risk(incident):
        yield Entry("Jobs", [Paragraph(risk), Code(LIST_FAILED_JOBS, "sh")], rank=ESSENTIAL_RANK)


def _is_named_in_headline(objects: str, reason: Reason | None) -> bool:
    """Whether the summary of a stated failure, which is the headline, already contains the text ``objects``.

    Upper and lower case count as the same. The result is False without a stated failure.

    This has to read the summary, because a report stores only its text, and not whether it names an object. The number
    of objects does not tell: "RayJob a/b is held up: ..." and "The operator is held up because ..." both have one.
    """
    return reason is not None and objects.lower() in reason.summary.lower()


def _make_cause(report: Report) -> Entry:
    """Return the entry with the code and confidence of the first finding, such as "hot-key, high confidence".

    A finding that refuses advice on settings is shown without a confidence, and so is a limit that does no harm. The
    finding's summary follows if `_is_summary_shown` says so. If the report has possible causes, which the data does not
    prove, the first three follow, unless the first finding is mere information.

    The label is "Cause" if the first finding names a problem, or if the report has possible causes, shown or not.
    Otherwise it is "Finding", as for mere information or missing data.
    """
    finding = report.findings[0]
    if finding.refuses:
        rating = ""
    elif finding.severity is Severity.INFO and rule_for(finding.code).is_about_capacity:
        rating = ", which needs no action at this load"
    else:
        rating = f", {finding.confidence.value} confidence"
    summary = finding.summary if _is_summary_shown(report) else ""
    title = (Span(finding.code.value, "code"), f"{rating}. {summary}".rstrip())
    possible_causes = () if finding.severity is Severity.INFO else report.candidates[:MAX_LISTED]
    lines: list[Line] = [(Span(cause.code.value, "code"), f": {cause.reason}") for cause in possible_causes]
    label = "Cause" if is_cause(finding) or report.candidates else "Finding"
    # The headline already names a proven cause, but nothing else names the possible ones.
    return Entry(label, [Paragraph(title), Bullets(lines)], rank=CAVEAT_RANK if lines else IMPORTANT_RANK)


def _is_summary_shown(report: Report) -> bool:
    """Whether the entry "Cause" includes the summary of the report's first finding.

    Summaries are written in the present tense, so a finding that is over goes without its summary. The exception is the
    finding about RayClusters that are not ready. Its summary is shown at any time, unless "Affected" already lists
    these RayClusters.
    """
    finding = report.findings[0]
    if rule_for(finding.code).lists_unready_clusters:
        return not get_stuck_clusters(report).groups
    return finding.until is None


def _describe_evidence(report: Report) -> str:
    """Return the evidence for the first finding in one line: "reconcile workers busy: 96%; longest wait ...: 22 s".

    A report's figures describe one period of its data. If the evidence comes from that period, but the headline is
    about another time, the line begins with that period: "At 10:15:00 UTC, for 4 min, when it was worst: ...". Other
    evidence has no time.

    Return "" without evidence. Also return "" if the finding is about RayClusters that are not ready, and "Affected"
    already lists their state.
    """
    finding = report.findings[0]
    if rule_for(finding.code).lists_unready_clusters and get_stuck_clusters(report).groups:
        return ""
    text = "; ".join(_select_evidence_texts(report))
    period = get_measured_period(report)
    if not text or period is None or has_own_figures(report):
        return text
    is_from_that_period = any(other.evidence == finding.evidence for other in period.findings)
    if is_from_that_period:
        return f"{describe_period(report, period)}, when it was worst: {text}"
    return text


def _select_evidence_texts(report: Report) -> list[str]:
    """Return the first three figures of the first finding that are not zero, and its first three other pieces of text.

    A text that only repeats one of the possible causes under "Cause" is left out. So is a time that is summed over many
    objects: it may be longer than the whole observation, which confuses readers. What is left out does not count
    towards the three, and neither does a figure that is unknown.

    Both sorts have to be recognised by their text, because a report stores nothing else that tells them apart. A summed
    time has the unit "seconds" like any other time, and the line of a possible cause has no field for the cause's code.
    """
    all_evidence = wording.select_evidence(report.findings[0])
    usable_evidence = [evidence for evidence in all_evidence if ", summed" not in evidence.text]
    figures = [evidence.text for evidence in usable_evidence if evidence.value]
    without_number = [evidence.text for evidence in usable_evidence if evidence.value is None]
    possible_causes = {f"{cause.code.value}: {cause.reason}" for cause in report.candidates}
    quotes = [text for text in without_number if text not in possible_causes]
    if (error := find_unexplained_error(report)) is not None:  # it has the entry "Error"
        quotes = [text for text in quotes if text != ERROR_LABEL + generalise_error(error.message)]
    return [*figures[:_MAX_EVIDENCE], *quotes[:_MAX_EVIDENCE]]


def _make_action(report: Report, action: ActionText) -> Iterator[Block]:
    """Yield the entry "Do", and the entries that the reader needs to carry it out.

    For a change of settings these are its gain, its risk and the patch. If the action changes no settings and the
    report asks for a missing figure, an entry "Then" says how to analyse that figure. A web page shows "Do" in its
    headline, and not here.
    """
    yield Entry("Do", make_action_blocks(action), views=~View.HTML)
    if action.changes_settings:
        if report.preparation is None:  # otherwise `_make_readiness` yields the reason and the patch
            yield from _make_change(report)
    elif question := get_question(report):
        yield Entry("Then", [_describe_next_analysis(question)])


def make_action_blocks(step: ActionText) -> list[Block]:
    """Return an action's text as a paragraph, and its shell command as a block of code.

    Each flag in the text, such as "--qps", is marked as one word. A browser could otherwise break the line after the
    flag's dashes. The flags have to be found in the text, because an incident stores only the text of its action.
    """
    parts = tuple(Span(part, "word") if _FLAG.fullmatch(part) else part for part in _FLAG.split(step.text))
    return [Paragraph(parts), Code(step.command, "sh")]


def _describe_next_analysis(question: Question) -> Paragraph:
    """Say how to give the advisor the figure that it has asked for: as new scrapes, or in a facts file."""
    if question.is_scrape:
        return Paragraph("Analyse metrics.txt in the place of the scrapes that you gave.")
    return Paragraph(("Add it to a facts file as ", Span(question.figure, "code"), ", and analyse again with --facts."))


def _make_change(report: Report) -> Iterator[Block]:
    """Yield the entries on the recommended settings: why these values, what they gain and risk, and the patch."""
    advice = report.advice
    yield Entry("Why", [Paragraph(advice.arithmetic)], rank=USEFUL_RANK)
    yield Entry("Expect", [Paragraph(describe_gain(report))], rank=IMPORTANT_RANK)
    yield Entry("Needed", [Paragraph(_describe_contributions(report))], rank=EXTRA_RANK)
    # When the workers are lowered because the API server is at its capacity, the limit is the reason for the change.
    limit_rank = IMPORTANT_RANK if is_step_back(report) or advice.limiting_webhook else EXTRA_RANK
    limit = make_sentence(advice.next_limit) if advice.next_limit else ""
    yield Entry("Limit", [Paragraph(limit)], rank=limit_rank)
    if risk := describe_risk(report):
        yield Entry("Risk", [Paragraph(risk)])  # never left out, since "Do" asks for the change
    if report.profile is not None and report.profile.is_assumed:
        yield Entry("Assumed", [Paragraph(_ASSUMED_OPERATOR)])
    yield Entry("Patch", _make_patch_blocks(advice.patches), rank=ESSENTIAL_RANK)
    if advice.upgrade is not None:
        # When an upgrade of KubeRay is recommended, the last of `advice.actions` says what that upgrade requires.
        yield Entry("Note", [Paragraph(make_sentence(text)) for text in advice.actions[-1:]], rank=IMPORTANT_RANK)
    yield Entry("Then", _make_further_instruction(report), rank=USEFUL_RANK)
    yield Entry("Check", [Paragraph(describe_follow_up(report))], rank=USEFUL_RANK)


def _can_show_readiness(report: Report) -> bool:
    """Whether a diagnosis may also say what the operator can take, and how to prepare it.

    Beside a problem or other values, that would distract from the action. Only a stated burst is shown then.
    """
    is_calm = report.findings[0].severity is Severity.INFO and not describe_changes(report)
    return is_calm or report.preparation == report.advice


def drop_distracting_preparation(report: Report) -> Report:
    """Return a report without its preparation if a diagnosis must not show that. What the operator can take stays."""
    recommendation = report.recommendation
    if recommendation is None or recommendation.readiness is None or _can_show_readiness(report):
        return report
    readiness = replace(recommendation.readiness, prepared=None, bound="")
    return replace(report, recommendation=replace(recommendation, readiness=readiness, preparation=None))


def _make_readiness(report: Report) -> Iterator[Block]:
    """Yield what the operator can take, and its preparation."""
    recommendation = report.recommendation
    if recommendation is None or recommendation.readiness is None or not _can_show_readiness(report):
        return
    if recommendation.joined_offer and decide_action(report).changes_settings:
        yield from _explain_by_load(report, recommendation)
    else:
        yield from _explain_by_burst(report, recommendation)
    if (preparation := recommendation.preparation) is not None:
        yield Entry("Risk", readiness_wording.list_check_blocks(recommendation), rank=ESSENTIAL_RANK)
        yield Entry("Patch", _make_patch_blocks(preparation.patches), rank=ESSENTIAL_RANK)


def _explain_by_load(report: Report, recommendation: Recommendation) -> Iterator[Block]:
    """Yield the reason and the forecast of the observed load whose offer has joined the preparation."""
    reasons = (report.advice.arithmetic, readiness_wording.explain_higher_values(recommendation))
    yield Entry("Why", [Paragraph(" ".join(filter(None, reasons)))])
    effects = (describe_gain(report), readiness_wording.describe_cost(recommendation))
    yield Entry("Expect", [Paragraph(" ".join(filter(None, effects)))], rank=IMPORTANT_RANK)
    if recommendation.readiness is not None and recommendation.readiness.is_stated:
        yield Entry("Prepare", [Paragraph(readiness_wording.describe_prepared(recommendation))], rank=IMPORTANT_RANK)


def _explain_by_burst(report: Report, recommendation: Recommendation) -> Iterator[Block]:
    """Yield what the operator can take, and how the reference burst goes without and with the preparation."""
    yield Entry("Ready", [Paragraph(readiness_wording.describe_capability(recommendation))], rank=IMPORTANT_RANK)
    if decide_action(report).changes_settings:
        yield Entry("Why", [Paragraph(readiness_wording.describe_burst(recommendation))])
    else:
        reasons = (readiness_wording.describe_preparation(recommendation), describe_preparation_for_failures(report))
        yield Entry("Prepare", [Paragraph(" ".join(filter(None, reasons)))])
    effects = (readiness_wording.describe_prepared(recommendation), readiness_wording.describe_cost(recommendation))
    yield Entry("Expect", [Paragraph(" ".join(filter(None, effects)))], rank=IMPORTANT_RANK)
    yield Entry("Assumed", [Paragraph(readiness_wording.describe_assumptions(recommendation))], rank=IMPORTANT_RANK)


def describe_gain(report: Report) -> str:
    """Say what the recommended settings will gain; "" if nothing is predicted.

    That is the forecast of the recommendation. Facts and the reports of earlier releases have only single predictions.
    """
    if _would_forecast_mislead(report):
        return ""
    prediction, recommendation = _choose_prediction(report), report.recommendation
    if recommendation is not None:
        expects_gain = any((prediction, recommendation.pod_forecast, recommendation.restored_load))
        if expects_gain and (forecast := describe_forecast(recommendation)):
            return forecast
    if prediction is None:
        return ""
    spread = format_range(prediction.low, prediction.high)
    if prediction.is_best_case:
        result = f"{format_roughly(prediction.then)} at best, {prediction.condition}"
    elif prediction.simulated:
        result = spread
    else:
        result = f"{spread} (a range from formulas)"
    change = f"from {format_roughly(prediction.now)} to {result}"
    return capitalise(f"{describe_quantity(prediction.quantity)}: {change}{describe_assumed(report.recommendation)}.")


def _would_forecast_mislead(report: Report) -> bool:
    """Whether the report leads with jobs that fail or starve, or with calls that time out.

    A forecast is about the waits of requests. It says nothing about these problems, but would read as if it did.
    """
    incident = get_leading_incident(report)
    return report.findings[0].has_timeouts or (incident is not None and bool(incident.harms))


def _choose_prediction(report: Report) -> Prediction | None:
    """Return the prediction of the quantity for which the settings were chosen.

    If that quantity has no prediction, fall back on the time until ready, then the queue wait, then the limiter wait.
    Return None if none of these is predicted.
    """
    for quantity in (report.advice.goal, *_NOTICEABLE_QUANTITIES):
        for prediction in report.predictions:
            if prediction.quantity == quantity:
                return prediction
    return None


def _describe_contributions(report: Report) -> str:
    """Show that each of several changes is needed, by the predicted time if that one change is left out.

    An example is "Expect 24 s if you leave out --reconcile-concurrency." A change is not named if
    leaving it out makes the time at most 5% longer, or if the setting's present value is unknown or unlimited. Return
    "" if no change is named, or if fewer than two settings with known, finite values change (see `list_contributions`).
    """
    parts = [
        f"{format_value(contribution.without_seconds, Unit.SECONDS)} if you leave out "
        f"{name_setting(report, contribution.setting)}"
        for contribution in report.advice.contributions
    ]
    if not parts or _would_forecast_mislead(report):
        return ""
    return f"Expect {', and '.join(parts)}."


def describe_risk(report: Report) -> str:
    """Say what the recommended settings and their restart may harm; "" without a risk, as when nothing is to change."""
    risk = report.advice.risk
    restart_risk = describe_restart_risk(report.recommendation) if report.advice.changes_settings else ""
    if risk is None:
        return restart_risk
    return f"{make_sentence(risk.summary)} {restart_risk}".strip()


def describe_follow_up(report: Report) -> str:
    """Say which figures would show that harm, and how to go back if the earlier values are known; "" without a risk."""
    risk = report.advice.risk
    if risk is None:
        return ""
    earlier_values = describe_values(report, risk.rollback)
    going_back = f"; to go back, set {earlier_values}" if earlier_values else ""
    return f"Watch {risk.watch}{going_back}."


def _make_patch_blocks(patches: Sequence[Patch]) -> list[Block]:
    """Show each chosen patch as the command that applies it, or with its title and text if there is no such command."""
    blocks: list[Block] = []
    for patch in choose_patches(patches):
        if patch.command:
            blocks += [Paragraph(patch.caution), Code(patch.command, "sh")]
        else:
            blocks += [Paragraph(patch.title, is_note=True), make_patch_code(patch)]
    return blocks


def choose_patches(patches: Sequence[Patch]) -> Sequence[Patch]:
    """Return the patches that fit how the operator is installed, such as Helm values for a Helm release.

    These patches are marked as preferred. If no patch is preferred, return only the first; without patches, none.
    """
    preferred = [patch for patch in patches if patch.is_preferred]
    return preferred or patches[:1]


def make_patch_code(patch: Patch) -> Code:
    """Return the text of a patch as a block of code, marked with the language of the patch's kind.

    Helm values, Kustomize, configuration files and "deployment-resources" are marked as YAML, and "deployment-args" as
    JSON. Any other kind is not marked.
    """
    return Code(patch.text, _LANGUAGE_BY_PATCH_KIND.get(patch.kind, ""))


def _make_further_instruction(report: Report) -> list[Block]:
    """Return a paragraph with the first thing that the first finding says to do besides changing the settings.

    A command that follows that instruction comes with it. The list is empty if no instruction remains, if the
    finding follows from a failure that Kubernetes or the operator has stated, or if "Do" begins with the instruction.
    """
    finding = report.findings[0]
    if finding.is_stated or decide_action(report).holding is Holding.FAULT:
        return []
    for instruction, following in pairwise([*list_instructions(finding.next_steps), ""]):
        if not is_command(instruction):
            commands = [Code(following, "sh")] if is_command(following) else []
            return [Paragraph(make_sentence(instruction)), *commands]
    return []


def _describe_recommendation(report: Report) -> str:
    """Summarise a recommendation without changes for a terminal: "Change nothing: the present settings suffice ...".

    Suppose that the report is about an exceeded quota, and no load was late. "The settings suffice" would then read as
    if the report denied the problem. So return "" unless the report found no problem at all, or some load (such as a
    burst of jobs) was late. Also return "" if the report has no recommendation, or that has no loads. A report that
    refuses advice, as for too little data, does not count as having found no problem.

    The text goes on with how far the loads may grow, if that is known, and with the reason for the recommendation's
    last change, if it has ever changed.
    """
    recommendation = report.recommendation
    if recommendation is None or not recommendation.loads or recommendation.preparation is not None:
        return ""
    first_finding = report.findings[0]
    is_all_well = first_finding.severity is Severity.INFO and not first_finding.refuses
    has_late_load = any(load.worst.is_late for load in recommendation.loads)
    if not (is_all_well or has_late_load):
        return ""
    reason_for_last_change = recommendation.why if recommendation.revision else ""
    headroom = describe_headroom(recommendation) if recommendation.readiness is None else ""  # else under "Ready"
    sentences = (describe_status(recommendation), headroom, reason_for_last_change)
    return " ".join(filter(None, sentences))


def _make_past_phases(incident: Incident, now: float) -> Entry:
    """Return the entry that lists the last four past phases of an incident, and counts the earlier ones.

    A phase is a part of an incident with one cause. The label is "Before" while the incident lasts, and then "Phases".
    The present phase of an ongoing incident is not listed. An incident with a single phase gives an entry without
    lines, even when it is over.
    """
    phases = list_past_phases(incident, now)
    label = "Before" if incident.until is None else "Phases"
    return Entry(label, make_shortened_list(phases[-_MAX_PHASES:], len(phases), "phases"), rank=IMPORTANT_RANK)


def _make_input(report: Report) -> Iterator[Block]:
    """Yield "Input", with the first three notes on problems in reading the data, and "Data", which says what was read.

    The second and third note yield to failed jobs and the patch. Further notes are only counted.

    "Data" is yielded twice: in a short form for a terminal, and in full for ``--verbose`` and Markdown.
    """
    notes = report.source.notes
    note_lines = [f"{note.where}: {note.message}" for note in notes[:MAX_LISTED]]
    first_note, *further_notes = make_shortened_list(note_lines, len(notes), "notes")
    yield Entry("Input", [first_note], rank=CAVEAT_RANK)
    yield Entry("Input", further_notes, rank=ESSENTIAL_RANK)
    short_lines = (wording.source_line(report, has_counts=False), wording.profile_line(report))
    yield Entry("Data", [Paragraph(line, is_note=True) for line in short_lines], views=View.BRIEF)
    full_lines = (wording.source_line(report), wording.profile_line(report, verbose=True))
    yield Entry("Data", [Paragraph(line, is_note=True) for line in full_lines], views=View.VERBOSE | View.MARKDOWN)
