"""What a recorded incident keeps of the reports of its time: cause, advice and charts.

The record finds incidents, and an analysis their causes. Many analyses see the same incident, and the later ones advise
on an operator that has recovered or has other settings. So they may correct the cause, but the advice stays as it was
given during the incident.
"""

from collections.abc import Iterable, Mapping
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from advisor.diagnosis.known_incidents import copy_cause
from advisor.model.incident import Incident
from advisor.model.report import Report, Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.report.summary import make_summary
from advisor.report.summary.headline import get_leading_incident
from advisor.report.summary.next_step import is_command, list_steps, make_sentence
from advisor.service.record.intervals import MAX_INTERVALS
from advisor.service.record.values import Explanation, RecordedIncident

_CHART_MARGIN_SECONDS: Final = 120.0
_CHARTED: Final = ("depth_peak", "busy_workers_mean", "max_concurrent_reconciles")

_Column = tuple[Window, Mapping[tuple[str, str, str], float]]
"""One interval of a timeline, with its values by controller, quantity and unit."""


def get_chart_window(incident: Incident) -> Window:
    """Return the time that an incident's charts show."""
    return Window(incident.since - _CHART_MARGIN_SECONDS, incident.last_late + _CHART_MARGIN_SECONDS)


def explain_incident(recorded: RecordedIncident, report: Report, rolled_out_at: float | None) -> RecordedIncident:
    """Take the cause that a report gives for an incident, and the advice if it was given in time.

    Advice after the incident's end, or after a rollout in it, is about other circumstances.
    """
    known, explanation = recorded.incident, recorded.explanation
    found = next((incident for incident in report.incidents if incident.since == known.since), None)
    if found is None or (found.cause is None and known.cause is not None):
        return recorded.fix_if_explained()
    has_same_settings = rolled_out_at is None or rolled_out_at <= known.since
    new = _describe(found, report, has_same_settings=has_same_settings)
    lacks_quote = bool(found.reason) and not new.quote
    shows_cause = new.finding is not None and new.finding.code is found.cause and not lacks_quote
    is_in_time = known.until is None and has_same_settings
    if known.cause is None or (is_in_time and shows_cause):
        explanation = new
    elif (found.cause, found.reason) != (known.cause, known.reason):
        explanation = new if known.until is None else replace(explanation, finding=new.finding, quote=new.quote)
    return replace(recorded, incident=copy_cause(found, known), explanation=explanation).fix_if_explained()


def _describe(incident: Incident, report: Report, *, has_same_settings: bool) -> Explanation:
    reason = next((reason for reason in report.reasons if reason.meaning == incident.reason), None)
    quote = "" if reason is None else reason.message
    does_advice_apply = has_same_settings or incident.reason or report.change
    if get_leading_incident(report) is incident and does_advice_apply:
        summary = make_summary(report)
        return Explanation(
            finding=report.findings[0], quote=quote, next_step=summary.next_step, command=summary.command
        )
    own = (found for part in report.episodes for found in part.findings if found.incident_since == incident.since)
    finding = next((found for found in own if found.code is incident.cause), None)
    steps = list(filter(None, list_steps(() if finding is None else finding.next_steps)))
    next_step = next((make_sentence(step) for step in steps if not is_command(step)), "")
    return Explanation(finding=finding, quote=quote, next_step=next_step, command=next(filter(is_command, steps), ""))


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
