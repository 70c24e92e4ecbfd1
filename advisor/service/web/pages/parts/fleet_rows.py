"""Rows of the list of operators."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from flask import request, url_for
from msgspec.structs import replace

from advisor.model.advice import DAY_SECONDS
from advisor.model.finding import Severity
from advisor.model.formatting import UNKNOWN, format_age
from advisor.model.harm import FAILED_JOB
from advisor.model.incident import Delay, DelayOrigin
from advisor.model.signal import Window
from advisor.report.document_model import Chart, Line, Row, Span
from advisor.report.rendering.html_renderer import render_line
from advisor.report.rendering.markup import Markup, element
from advisor.report.report_wording import format_preparation, format_setting_changes
from advisor.report.summary.harm_wording import describe_harms
from advisor.report.summary.incident_wording import describe_late_ends, format_share
from advisor.service.record.values import RecordedIncident
from advisor.service.state.collecting import COLLECTING, find_collecting
from advisor.service.state.freshness import Health, Outdated, get_data_age_seconds
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus, RecentVerdict, ReportRow
from advisor.service.web.page_layout import is_export
from advisor.service.web.pages.components import (
    COLLECTING_BADGE,
    format_seconds,
    make_finding_link,
    make_health_badge,
    use_arrows,
)
from advisor.service.web.pages.parts.blocked import link_blocked
from advisor.service.web.pages.parts.incident_bars import draw_last_day
from advisor.service.web.pages.parts.present_state import PresentState, describe_present

_TREND_REPORTS: Final = 24
_MAX_INCIDENTS: Final = 20
_MIN_POINTS: Final = 2
_MAX_OPERATORS: Final = 10_000
_INVISIBLE_SHARE: Final = 0.01
"""About one pixel of a row's timeline."""
_WIDTH: Final = 100.0
_HEIGHT: Final = 20.0
_NO_FIGURES: Final = (UNKNOWN, "", UNKNOWN, "", UNKNOWN)


def draw_sparkline(values: Sequence[float | None]) -> Markup:
    """Draw mean queue waits as a line from 0 to the maximum, with gaps for None."""
    known = [value for value in values if value is not None]
    if len(known) < _MIN_POINTS:
        return Markup("")
    largest = max(known) or 1.0
    step = _WIDTH / (len(values) - 1)
    commands, is_open = [], False
    for index, value in enumerate(values):
        if value is None:
            is_open = False
            continue
        y = _HEIGHT - (_HEIGHT - 1.0) * value / largest - 0.5
        commands.append(f"{'L' if is_open else 'M'}{index * step:.1f} {y:.1f}")
        is_open = True
    return element(
        "svg",
        element("path", d="".join(commands)),
        viewBox=f"0 0 {_WIDTH:.0f} {_HEIGHT:.0f}",
        class_="spark",
        preserveAspectRatio="none",
        role="img",
        aria_label=f"mean queue wait of the last {len(values)} reports",
    )


class Trend(NamedTuple):
    """An operator's last reports with the sparkline of their queue waits, and the begin of its last incident."""

    report_id: int
    reports: Sequence[RecentVerdict]
    line: Markup
    since: float | None
    delay: Delay | None = None  # of the last day
    with_failed_jobs: RecordedIncident | None = None  # the latest such incident of that day

    @property
    def waits(self) -> list[float | None]:
        """The mean queue waits."""
        return [report.queue_wait_seconds for report in self.reports]


class _RenderedCells(NamedTuple):
    """An operator's cells as HTML, with what they depend on and the Unix time of their rendering."""

    key: object
    time: float
    cells: Row


class FleetRows:
    """Renders rows, and caches what changes only with a new report. Thread-safe."""

    def __init__(self, service: Service) -> None:
        self._service = service
        self._trends: Mapping[str, Trend] = {}
        self._states: dict[str, tuple[object, PresentState]] = {}
        self._html: dict[str, _RenderedCells] = {}

    def get_trends(self, statuses: Iterable[OperatorStatus]) -> Mapping[str, Trend]:
        """Return the trends by operator; operators without a report have none."""
        known = self._trends
        newest = {status.operator: status.report.id for status in statuses if status.report is not None}
        missing = [name for name, report in newest.items() if name not in known or known[name].report_id != report]
        if missing:
            verdicts = self._service.store.recent_verdicts(missing, limit=_TREND_REPORTS)
            drawn = {name: self._make_trend(name, newest[name], reports) for name, reports in verdicts.items()}
            # A concurrent call may overwrite this; then some trends are only drawn again.
            known = {**known, **drawn}
            self._trends = known if len(known) <= _MAX_OPERATORS else drawn
        return {name: known[name] for name in newest}

    def render(self, statuses: Sequence[OperatorStatus], outdated: Mapping[str, Outdated]) -> list[Row]:
        """Return the cells of each operator."""
        trends, now, rows = self.get_trends(statuses), self._service.clock(), list[Row]()
        collecting = find_collecting(self._service, statuses)
        for status in statuses:
            if status.operator in collecting:
                rows.append(_render_collecting(status))
                continue
            if status.report is None:
                rows.append(_render_without_report(status))
                continue
            why, trend = outdated.get(status.operator), trends[status.operator]
            cells = (self._make_cells if is_export() else self._get_html)(status, status.report, trend, now, why)
            age = format_age(get_data_age_seconds(status, now) or 0.0)
            has_failed = status.failure is not None and why is None
            rows.append([*cells, Span(f"{age}; the last analysis failed", "stale") if has_failed else age])
        return rows

    def _get_html(
        self, status: OperatorStatus, row: ReportRow, trend: Trend, now: float, outdated: Outdated | None
    ) -> Row:
        """Return `_make_cells` as HTML, which is kept until its timeline would visibly move."""
        key, known = (row.id, status.incident, outdated, request.root_path), self._html.get(row.operator)
        max_age_seconds = _INVISIBLE_SHARE * (now - trend.reports[0].time)
        if known is None or known.key != key or not 0.0 <= now - known.time <= max_age_seconds:
            lines = map(render_line, self._make_cells(status, row, trend, now, outdated))
            known = _RenderedCells(key, now, [Chart(partial(Markup, line)) for line in lines])
            if len(self._html) >= _MAX_OPERATORS:
                self._html.clear()
                self._states.clear()
            self._html[row.operator] = known
        return known.cells

    def _make_trend(self, operator: str, report_id: int, reports: Sequence[RecentVerdict]) -> Trend:
        record, now = self._service.store.record, self._service.clock()
        day = Window(now - DAY_SECONDS, now)
        last = record.list_incidents(operator, limit=1)
        line = draw_sparkline([report.queue_wait_seconds for report in reports])
        delay = record.read_share(operator, day, self._service.options().objective)
        with_failed_jobs = filter(_has_failed_jobs, record.list_incidents(operator, day, limit=_MAX_INCIDENTS))
        since = last[0].incident.since if last else None
        return Trend(report_id, reports, line, since, delay, next(with_failed_jobs, None))

    def _describe(self, status: OperatorStatus, *, is_outdated: bool) -> PresentState:
        """Return the present state; cached, since that of a problem needs the whole report."""
        key, known = (status, is_outdated), self._states.get(status.operator)
        if known is None or known[0] != key:
            read_report = partial(self._service.readable_report, status.report)
            known = self._states[status.operator] = key, describe_present(status, read_report, is_outdated=is_outdated)
        return known[1]

    def _make_cells(
        self, status: OperatorStatus, row: ReportRow, trend: Trend, now: float, outdated: Outdated | None
    ) -> Row:
        """Return all cells but the age of the data."""
        verdict = row.verdict
        code = make_finding_link(verdict.finding)
        state = self._describe(status, is_outdated=outdated is not None)
        finding: tuple[str | Span, ...] = (state.headline, *_note(code))
        step: Line = state.step.text or _link_advice(row)
        if outdated is not None and status.incident is None:
            was_ok = verdict.severity_now is Severity.INFO
            before = _note(Span("was OK")) if was_ok else _note(code, f"was {verdict.severity_now}: ")
            finding = (Span(outdated.reason, "stale"), *before)
            step = _link_source(status.operator)
        elif state.health is Health.OK and verdict.severity is not Severity.INFO:
            finding = (state.headline, *_note(code, f"was {verdict.severity}: " if verdict.is_over else "for a team: "))
        elif status.incident is not None:
            address = url_for("pages.incident", number=status.incident.id)
            finding = (state.headline, *_note(Span(f"incident {status.incident.id}", href=address)))
        if status.incident is None and trend.with_failed_jobs is not None:
            finding += _note(_link_failed_jobs(trend.with_failed_jobs))
        if outdated is None and verdict.blocked:
            finding += _note(link_blocked(status.operator, verdict))
        return [
            _link_operator(status.operator),
            make_health_badge(state.health),
            finding,
            step,
            _format_share(trend.delay),
            Chart(partial(draw_last_day, self._service.store.record, status.operator, now)),
            UNKNOWN if outdated else format_seconds(verdict.queue_wait_seconds_now),
            Chart(lambda: trend.line),
        ]


def _has_failed_jobs(recorded: RecordedIncident) -> bool:
    return any(harms.kind == FAILED_JOB for harms in recorded.incident.harms)


def _link_failed_jobs(recorded: RecordedIncident) -> Span:
    """Link to an incident that is over. Its jobs stay failed, so somebody still has to look at them."""
    worst = describe_harms(recorded.incident)[0]
    return Span(f"incident {recorded.id}: {worst.impact}", href=url_for("pages.incident", number=recorded.id))


def _link_advice(row: ReportRow) -> Line:
    advisory, readiness = url_for("pages.advisory", name=row.operator), row.verdict.readiness
    if readiness is not None and readiness.preparation:
        return Span(f"prepare for a burst: {format_preparation(readiness)}", href=advisory)
    changes = format_setting_changes(row.verdict)
    return Span(use_arrows(f"set {changes}"), href=advisory) if changes else "nothing"


def _render_without_report(status: OperatorStatus) -> Row:
    name = _link_operator(status.operator)
    why = "not analysed yet" if status.failure is None else status.failure.failure.error
    state = describe_present(status, lambda: None, is_outdated=False)
    why = why if status.incident is None else state.headline
    return [name, make_health_badge(state.health), why, _link_source(status.operator), *_NO_FIGURES]


def _render_collecting(status: OperatorStatus) -> Row:
    """Return the row of a new operator. It keeps the source's error, since a wrong address looks like a slow start."""
    name = status.operator
    text = COLLECTING if status.failure is None else f"{COLLECTING}. So far: {status.failure.failure.error}"
    answer = Span("see a first answer", href=url_for("pages.advisory", name=name))
    return [_link_operator(name), COLLECTING_BADGE, text, answer, *_NO_FIGURES]


def _format_share(delay: Delay | None) -> Line:
    if delay is None:
        return UNKNOWN
    shown = delay.without_job_ends()
    figure = UNKNOWN if shown.request_count == 0 else format_share(shown.worst_met_ratio)
    share = Span(figure, "" if shown.is_met else "stale")
    if delay.late_end_count:
        return (share, *_note(Span(describe_late_ends(delay.late_end_count))))
    return (share, *_note(Span("from metrics"))) if delay.origin is DelayOrigin.METRICS else share


def _note(span: Span, prefix: str = "") -> tuple[str, Span]:
    return " ", replace(span, text=prefix + span.text, style="note")


def _link_operator(name: str) -> Span:
    return Span(name, "name", href=url_for("pages.operator", name=name))


def _link_source(name: str) -> Span:
    return Span("check the source", href=url_for("pages.operator_data", name=name))
