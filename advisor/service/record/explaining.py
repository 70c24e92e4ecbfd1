"""Joins an analysis and the record: incidents get their cause from a report, and the report their figures."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS
from advisor.model.finding import FindingCode
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import State
from advisor.model.report import Report, Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.report.summary import make_summary
from advisor.report.summary.headline import get_leading_incident, make_headline
from advisor.report.summary.incident_wording import describe_incident
from advisor.report.summary.next_step import is_command, list_steps, make_sentence
from advisor.service.record.intervals import MAX_INTERVALS
from advisor.service.record.values import Explanation, RecordedIncident

_CHART_MARGIN_SECONDS: Final = 120.0
_CHARTED: Final = ("depth_peak", "busy_workers_mean", "max_concurrent_reconciles")

_Column = tuple[Window, Mapping[tuple[str, str, str], float]]
"""One interval of a timeline, with its values by controller, quantity and unit."""


def copy_cause(explained: Incident, measured: Incident) -> Incident:
    """Return the figures of one incident with the cause of another."""
    return replace(
        measured, cause=explained.cause, reason=explained.reason, findings=explained.findings, holders=explained.holders
    )


def get_chart_window(incident: Incident) -> Window:
    """Return the time that an incident's charts show."""
    return Window(incident.since - _CHART_MARGIN_SECONDS, incident.last_late + _CHART_MARGIN_SECONDS)


def _find_overlapping(incident: Incident, others: Iterable[Incident]) -> Incident | None:
    window = Window(incident.since, incident.last_late)
    shared = {other: window.overlap(other.since, other.last_late) for other in others}
    return max((other for other, seconds in shared.items() if seconds > 0.0), key=shared.__getitem__, default=None)


def explain_incident(recorded: RecordedIncident, report: Report, *, mixes_settings: bool) -> RecordedIncident:
    """Take the report's cause, unless the known one rests on better evidence: a statement, or the whole time.

    A report that ``mixes_settings`` judges the time before a rollout by the new ones.
    """
    known, found = recorded.incident, _find_overlapping(recorded.incident, report.incidents)
    if found is not None:
        sees_all = report.source.window.start <= known.since + CALM_SECONDS and not mixes_settings
        is_better = not known.reason and (bool(found.reason) or (found.cause is not None and sees_all))
        is_same = (found.cause, found.reason) == (known.cause, known.reason)
        # A reason that only awaits its retry says that the cause is gone, and no longer what it was.
        is_named = any(reason.meaning == found.reason and not reason.retry_by for reason in report.reasons)
        is_renewed = known.until is None and (is_same or (sees_all and is_named))
        if known.cause is None or is_better or is_renewed:
            recorded = replace(recorded, incident=copy_cause(found, known), explanation=_describe(found, report))
    return recorded.fix_if_explained()


def _describe(incident: Incident, report: Report) -> Explanation:
    reason = next((reason for reason in report.reasons if reason.meaning == incident.reason), None)
    quote = "" if reason is None else reason.message
    if get_leading_incident(report) is incident:
        summary = make_summary(report)
        return Explanation(
            finding=report.findings[0], quote=quote, next_step=summary.next_step, command=summary.command
        )
    episodes = (part for part in report.episodes if part.episode.window.overlap(incident.since, incident.last_late))
    finding = next((found for part in episodes for found in part.findings if found.code is incident.cause), None)
    steps = list(filter(None, list_steps(() if finding is None else finding.next_steps)))
    next_step = next((make_sentence(step) for step in steps if not is_command(step)), "")
    return Explanation(finding=finding, quote=quote, next_step=next_step, command=next(filter(is_command, steps), ""))


def show_recorded(report: Report, recorded: Sequence[Incident]) -> Report:
    """Return a report in which an incident has the times, figures and cause that it has everywhere else."""
    if not recorded:
        return report
    same = {own: _find_overlapping(own, recorded) for own in report.incidents}
    # A finding belongs to the incident with whose end it ends.
    ends = {
        (code, own.until): known.until
        for own, known in same.items()
        if known is not None
        for code in (own.cause or FindingCode.INSUFFICIENT_DATA, *own.findings)
    }
    findings = tuple(
        replace(found, until=ends.get((found.code, found.until), found.until)) for found in report.findings
    )
    unrecorded = (own for own, known in same.items() if known is None)
    incidents = tuple(sorted((*recorded, *unrecorded), key=lambda incident: incident.since))
    report = replace(report, findings=findings, incidents=incidents)
    leading, ongoing = get_leading_incident(report), report.ongoing_incident
    if leading is not None:
        until = None if leading.until is None else format_instant(leading.until)
        report = replace(
            report, state=State(is_ongoing=until is None, since=format_instant(leading.since), until=until)
        )
    if ongoing is not None and ongoing is not leading:
        return replace(report, verdict=describe_incident(ongoing, report.data_until))
    return replace(report, verdict=make_headline(report))


def join_timelines(earlier: Timeline | None, later: Timeline | None, incident: Incident) -> Timeline | None:
    """Return the timeline of an incident: a report's, and before that what earlier reports had."""
    window = get_chart_window(incident)
    new = [column for column in _list_columns(later) if window.overlap(column[0].start, column[0].end)]
    if not new:
        return earlier
    columns = [column for column in _list_columns(earlier) if column[0].start < new[0][0].start]
    if columns and columns[-1][0].end < new[0][0].start:
        columns.append((Window(columns[-1][0].end, new[0][0].start), {}))
    columns += new
    if len(columns) > MAX_INTERVALS:
        columns = _coarsen(columns, 2.0 * window.seconds / MAX_INTERVALS)
    series = (
        TimelineSeries(
            controller=key[0], quantity=key[1], unit=key[2], values=tuple(row.get(key) for _, row in columns)
        )
        for key in sorted({key for _, row in columns for key in row})
    )
    return Timeline(bounds=(*(part.start for part, _ in columns), columns[-1][0].end), series=tuple(series))


def _list_columns(timeline: Timeline | None) -> list[_Column]:
    if timeline is None:
        return []
    lines = {(line.controller, line.quantity, line.unit): line for line in timeline.series if line.quantity in _CHARTED}
    return [
        (Window(*bounds), {key: value for key, line in lines.items() if (value := line.values[index]) is not None})
        for index, bounds in enumerate(pairwise(timeline.bounds))
    ]


def _coarsen(columns: Iterable[_Column], seconds: float) -> list[_Column]:
    """Join intervals until they have a length, with their largest values."""
    joined: list[_Column] = []
    for window, row in columns:
        if joined and joined[-1][0].seconds < seconds:
            first, known = joined.pop()
            largest = {key: max(value, known.get(key, value)) for key, value in row.items()}
            joined.append((Window(first.start, window.end), {**known, **largest}))
        else:
            joined.append((window, row))
    return joined
