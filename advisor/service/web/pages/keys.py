"""Page of an operator's top keys: load over time, writers and namespaces."""

from collections.abc import Iterator, Sequence
from typing import Final

from flask import request, url_for

from advisor.model.finding import FindingCode
from advisor.model.formatting import UNKNOWN
from advisor.model.report import Report
from advisor.model.results.load_history import KeyHistory, KeyPast, NamespacePast, OtherPast
from advisor.model.signal import Unit
from advisor.model.start import START_PHASES, ClusterStart
from advisor.report.charts import Chart
from advisor.report.document_model import (
    Block,
    Bullets,
    Code,
    Line,
    Paragraph,
    Row,
    Section,
    Span,
    Table,
)
from advisor.report.report_wording import KEY_HEADS, START_HEADS, key_cells, phase_cells
from advisor.service.state.service_state import Service
from advisor.service.store.records import ReportRow
from advisor.service.web.json_values import MAX_KEYS, make_key_values
from advisor.service.web.objects.listing import list_matches
from advisor.service.web.objects.object_page import list_key_sections
from advisor.service.web.page_layout import View, make_time_span
from advisor.service.web.pages.components import (
    explain_silent_sidecar,
    format_count,
    format_seconds,
    format_share,
    layout_charts,
    make_finding_link,
    make_history_headline,
    make_report_link,
    select_lines,
)
from advisor.service.web.request_args import TimeRange, abort_if_unknown, get_time_range

_MAX_REPORTS: Final = 1000
"""More than a week of reports, as the store thins out older ones."""
_MAX_SHOWN: Final = 20
_SIDECAR: Final = """\
kuberay-advisor sidecar --log-file /var/log/kuberay/operator.log    # in the operator's Pod

[[operators]]
name = "this operator"
sidecar = { url = "http://POD:8090" }
"""


def _explain_missing_keys(service: Service, name: str, span: TimeRange) -> Section:
    """Explain why there is no history of keys, and how to get one."""
    if service.kind(name) == "sidecar":
        text = explain_silent_sidecar(service, name, span, "keys", "nothing has been reconciled")
        return Section("Top keys", [Paragraph(text, style="empty")], "heaviest")
    text = (
        "The operator has no metrics by key. Its log shows which keys keep the workers busy; a sidecar reads it. "
        "Keys from reports are below."
    )
    how = "To get this history, run a sidecar in the operator's Pod and configure it here as the source:"
    content = [Paragraph(text, style="empty"), Paragraph(how), Code(_SIDECAR)]
    return Section("Top keys", content, "heaviest")


def _report_keys(
    service: Service, name: str, span: TimeRange, last: tuple[ReportRow, Report] | None
) -> Iterator[Section]:
    """Yield the last report's keys, and reports with a hot key."""
    if last is not None and (cells := key_cells(last[1])):
        about = Paragraph(("Time range of the report from ", make_time_span(last[0].time), "."), is_note=True)
        table = Table("Keys of the last report", KEY_HEADS, cells, numbers=range(1, len(KEY_HEADS)))
        yield Section("In the last report", [about, table], "report")
    rows, hot_rows = finding_rows(service, name, span, FindingCode.HOT_KEY)
    if rows:
        link = make_finding_link(FindingCode.HOT_KEY)
        note = f" was the main finding in {len(hot_rows)} of {len(rows)} reports of the {span.words}."
        reports = [Bullets([make_report_link(row) for row in hot_rows[:_MAX_SHOWN]])] if hot_rows else []
        yield Section("In reports over time", [Paragraph((link, note)), *reports], "reports")


def finding_rows(
    service: Service, name: str, span: TimeRange, code: FindingCode
) -> tuple[list[ReportRow], list[ReportRow]]:
    """Return the reports of a time range, and those with this main finding."""
    since = service.clock() - span.seconds
    rows = service.store.reports(name, since=since, limit=_MAX_REPORTS)
    return rows, [row for row in rows if row.verdict.finding is code]


_HEADS: Final = ("key", "controller", "busy", "busy time", "reconciles", "errors", "conflicts", "written by", "hot")
_MIN_KEYS: Final = 5
_NOTABLE_SHARE: Final = 0.001
_LONGEST_NAME: Final = 40
_LONG_LOG_LAG_SECONDS: Final = 60.0
_QUALITY: Final = (
    (
        "Busy time is a lower bound: in a log at info level a reconcile lasts from its first line to its last, and "
        "reconciles without log lines are missing. Errors include conflicts."
    ),
    (
        "A sidecar has separate series for the top keys only (20 by default). The load of a key before it became one "
        "of them is part of all other keys."
    ),
    (
        "Written by: the field manager that wrote to the object most while it was hot. Only a sidecar that watches "
        "objects knows it."
    ),
)


def make_view(service: Service, name: str) -> View:
    """Return the page of an operator's top keys, or of the requested key."""
    abort_if_unknown(service, name)
    span = get_time_range()
    history = service.loads.keys(name, span.seconds)
    data = make_key_values(service, name, span, MAX_KEYS)
    last = service.latest_report(name)
    starts = () if last is None else last[1].starts
    wanted, controller = request.args.get("key", ""), request.args.get("controller", "")
    if wanted:
        title, heading = f"Key {wanted} of {name}", f"Key {wanted}"
        selected = {"key": wanted, "controller": controller or None}
        key_loads = [] if history is None else _find_key(history.keys, wanted, controller)
        chains = list_key_sections(service, name, wanted)
        sections = [
            *chains,
            *_render_start(starts, wanted),
            *_render_one_key(history, key_loads, name, span, wanted),
        ]
        data |= {"key": wanted, "keys": key_loads}
    else:
        title, heading, selected = f"Keys of {name}", "Keys", {}
        first = [_explain_missing_keys(service, name, span)] if history is None else _render_keys(history, name, span)
        sections = [
            *first,
            Section("Not ready", list(list_matches(service, "", name)), "not-ready"),
            *_render_starts(starts, name, span),
            *_report_keys(service, name, span, last),
        ]
    headline = make_history_headline(heading, service, name, span, history, _render_warnings(history), **selected)
    return View(title=title, headline=headline, sections=sections, data=data, operator=name)


def _find_key(keys: Sequence[KeyPast], wanted: str, controller: str) -> list[KeyPast]:
    """Return the keys with this name, of one or all controllers."""
    namespace, _, name = wanted.partition("/")
    return [
        key_load
        for key_load in keys
        if (key_load.namespace, key_load.name) == (namespace, name) and controller in ("", key_load.controller)
    ]


def _render_warnings(history: KeyHistory | None) -> Iterator[Block]:
    """Yield warnings about incomplete data."""
    if history is None:
        return
    if (history.log_lag_seconds or 0.0) >= _LONG_LOG_LAG_SECONDS:
        text = f"The sidecar reads the log {format_seconds(history.log_lag_seconds)} late, so these figures are old."
        yield Paragraph(text, style="stale")
    if history.series_dropped:
        text = f"The sidecar dropped {format_count(history.series_dropped)} series at its limit, lightest keys first."
        yield Paragraph(text, style="stale")


def _render_keys(history: KeyHistory, name: str, span: TimeRange) -> Iterator[Section]:
    if not history.keys and not any(rest.busy_seconds for rest in history.others):
        text = f"The log shows no finished reconcile in the {span.words}."
        yield Section("Top keys", [Paragraph(text, style="empty")], "heaviest")
        return
    shown = [
        key_load for rank, key_load in enumerate(history.keys[:MAX_KEYS]) if rank < _MIN_KEYS or _is_notable(key_load)
    ]
    rows = [*(_row(key_load, name, span) for key_load in shown), *_others(history)]
    left = history.keys_left_out + len(history.keys) - len(shown)
    more = Paragraph(f"Keys with less load that are not listed: {left}." if left else "", is_note=True)
    whole = Paragraph(f"Busy worker time of all keys: {format_seconds(history.busy_seconds)}.", is_note=True)
    table = Table("Top keys", _HEADS, rows, numbers=(2, 3, 4, 5, 6))
    yield Section("Top keys", [*_describe_hot_keys(shown), table, whole, more, *_bounds(history)], "heaviest")
    if lines := select_lines((_short(f"{key_load.namespace}/{key_load.name}"), key_load.shares) for key_load in shown):
        chart = Chart("Share of busy worker time", Unit.RATIO, history.bounds, lines, ())
        yield Section("Over time", [layout_charts([chart], "keys")], "over-time")
    if history.namespaces:
        yield Section("By namespace", _namespaces(history), "namespaces")
    yield Section("Accuracy of these figures", [Bullets(_QUALITY)], "quality")


def _short(key: str) -> str:
    """Shorten a key for the chart's legend."""
    return key if len(key) <= _LONGEST_NAME else f"{key[: _LONGEST_NAME - 1]}\N{HORIZONTAL ELLIPSIS}"


def _row(past: KeyPast, name: str, span: TimeRange) -> list[Line]:
    key = f"{past.namespace}/{past.name}"
    link = url_for("pages.keys", name=name, window=span.name, key=key, controller=past.controller)
    return [
        Span(key, "name", href=link),
        past.controller,
        *_figures(past),
        Span(", ".join(past.writers) or UNKNOWN, "name"),
        _hot(past),
    ]


def _figures(past: KeyPast | OtherPast | NamespacePast) -> tuple[str, ...]:
    """Format busy share, busy time, reconciles, errors and conflicts."""
    counts = (past.reconciles, past.errors, past.conflicts)
    return format_share(past.busy_share), format_seconds(past.busy_seconds), *map(format_count, counts)


def _describe_hot_keys(keys: Sequence[KeyPast]) -> Iterator[Block]:
    """Yield a sentence for each key that is or was hot, with its writers."""
    for key_load in keys:
        key = Span(f"{key_load.namespace}/{key_load.name}", "strong")
        writers = Span(", ".join(key_load.writers), "strong")
        end: tuple[str | Span, ...] = (", written by ", writers, ".") if key_load.writers else (".",)
        if key_load.hot_since is not None:
            since = " has been hot since before " if key_load.hot_throughout else " has been hot since "
            yield Paragraph((key, since, make_time_span(key_load.hot_since), *end))
        elif key_load.hot_seconds:
            yield Paragraph((key, f" was hot for {format_seconds(key_load.hot_seconds)}", *end))


def _is_notable(past: KeyPast) -> bool:
    return (past.busy_share or 0.0) >= _NOTABLE_SHARE or bool(past.errors or past.hot_seconds or past.hot_since)


def _hot(past: KeyPast) -> Line:
    if past.hot_since is not None:
        return Span("now", "stale")
    return f"for {format_seconds(past.hot_seconds)}, not now" if past.hot_seconds else UNKNOWN


def _others(history: KeyHistory) -> Iterator[list[Line]]:
    """Yield a row per controller for all keys without own series."""
    for rest in history.others:
        if rest.busy_seconds or rest.reconciles:
            yield ["all other keys", rest.controller, *_figures(rest), UNKNOWN, UNKNOWN]


def _bounds(history: KeyHistory) -> Iterator[Block]:
    """Yield upper bounds for the load of keys that are not listed."""
    for rest in history.others:
        if rest.largest_busy_seconds:
            text = (
                f"No other key of {rest.controller} has had more than {format_seconds(rest.largest_busy_seconds)} of "
                "busy worker time since the sidecar started."
            )
            yield Paragraph(text, is_note=True)
        if rest.unattributed_seconds:
            text = (
                f"Another {format_seconds(rest.unattributed_seconds)} of busy worker time of {rest.controller} "
                "cannot be attributed to keys, because the log has no lines for it."
            )
            yield Paragraph(text, is_note=True)


def _namespaces(history: KeyHistory) -> list[Block]:
    rows: list[Row] = [
        (Span(namespace.namespace, "name"), *_figures(namespace), format_count(namespace.keys))
        for namespace in history.namespaces
    ]
    heads = ("namespace", "busy", "busy time", "reconciles", "errors", "conflicts", "keys")
    table = Table("By namespace", heads, rows, numbers=(1, 2, 3, 4, 5, 6))
    return [table, Paragraph("Includes only the top keys.", is_note=True)]


def _render_one_key(
    history: KeyHistory | None, key_loads: Sequence[KeyPast], name: str, span: TimeRange, wanted: str
) -> Iterator[Section]:
    """Yield the sections of one key, with a row for each controller."""
    back = Paragraph(Span("All keys", href=url_for("pages.keys", name=name, window=span.name)))
    if history is None or not key_loads:
        text = f"No load of {wanted} is known in the {span.words}: it was not one of the top keys."
        yield Section("This key", [Paragraph(text, style="empty"), back], "key")
        return
    rows = [_row(key_load, name, span) for key_load in key_loads]
    table = Table("This key", _HEADS, rows, numbers=(2, 3, 4, 5, 6))
    yield Section("This key", [*_describe_hot_keys(key_loads), table, back], "key")
    charts = []
    for title, unit, attribute in (
        ("Share of busy worker time", Unit.RATIO, "shares"),
        ("Reconciles per second", Unit.PER_SECOND, "rates"),
    ):
        if lines := select_lines((key_load.controller, getattr(key_load, attribute)) for key_load in key_loads):
            charts.append(Chart(title, unit, history.bounds, lines, ()))
    if charts:
        yield Section("Over time", [layout_charts(charts, "key")], "over-time")


def _render_start(starts: Sequence[ClusterStart], wanted: str) -> Iterator[Section]:
    """Yield what one RayCluster waited for, if the last report has its start."""
    start = next((start for start in starts if f"{start.namespace}/{start.name}" == wanted), None)
    if start is not None:
        title = "Start" if start.is_ready else "Start, not ready yet"
        yield Section(title, [Table(title, START_HEADS, phase_cells(start.phases), numbers=(1, 2))], "start")


def _render_starts(starts: Sequence[ClusterStart], name: str, span: TimeRange) -> Iterator[Section]:
    """Yield the slowest starts of the last report, with the phase that took longest."""
    rows = []
    for start in starts:
        key = f"{start.namespace}/{start.name}"
        phase, seconds = max(start.phases.items(), key=lambda item: item[1])
        link = Span(key, "name", href=url_for("pages.keys", name=name, window=span.name, key=key))
        until = format_seconds(start.seconds) + ("" if start.is_ready else ", not ready yet")
        rows.append((link, until, START_PHASES[phase], format_seconds(seconds)))
    heads = ("RayCluster", "until ready", "longest phase", "took")
    yield Section("Slowest starts", [Table("Slowest starts", heads, rows, numbers=(1, 3))], "starts")
