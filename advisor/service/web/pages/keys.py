"""Page of an operator's top keys: load over time, writers and namespaces."""

from collections.abc import Iterator, Sequence
from typing import Final

from flask import Blueprint, request, url_for

from advisor.model.finding import FindingCode
from advisor.model.formatting import UNKNOWN
from advisor.model.load_history import KeyHistory, KeyPast, NamespacePast, OtherPast
from advisor.model.signal import Unit
from advisor.model.start import START_PHASES
from advisor.report.charts import Chart
from advisor.report.rendering.html_document import Section, wide_table
from advisor.report.rendering.markup import Child, Markup, blocks, bullets, element, wrap_name
from advisor.report.report_wording import KEY_HEADS, START_HEADS, key_cells, phase_cells
from advisor.service.state.service_state import Service
from advisor.service.store.records import ReportRow
from advisor.service.web.json_values import MAX_KEYS, make_key_values
from advisor.service.web.page_layout import View, make_time_element, render_view
from advisor.service.web.pages.components import (
    Span,
    abort_if_unknown,
    explain_silent_sidecar,
    format_count,
    format_seconds,
    format_share,
    get_span,
    layout_charts,
    link_finding,
    link_report,
    make_history_header,
    select_lines,
)
from advisor.service.web.pages.parts.chains import render_chain_list, render_chains

_MAX_REPORTS: Final = 1000
"""More than a week of reports, as the store thins out older ones."""
_MAX_SHOWN: Final = 20
_SIDECAR: Final = """\
kuberay-advisor sidecar --log-file /var/log/kuberay/operator.log    # in the operator's Pod

[[operators]]
name = "this operator"
sidecar = { url = "http://POD:8090" }
"""


def _explain_missing_keys(service: Service, name: str, span: Span) -> Section:
    """Explain why there is no history of keys, and how to get one."""
    if service.kind(name) == "sidecar":
        text = explain_silent_sidecar(service, name, span, "keys", "nothing has been reconciled")
        return Section("heaviest", "Top keys", element("p", text, class_="empty"))
    text = (
        "The operator has no metrics by key. Its log shows which keys keep the workers busy; a sidecar reads it. "
        "Keys from reports are below."
    )
    how = "To get this history, run a sidecar in the operator's Pod and configure it here as the source:"
    content = [element("p", text, class_="empty"), element("p", how), element("pre", element("code", _SIDECAR))]
    return Section("heaviest", "Top keys", blocks(content))


def _report_keys(service: Service, name: str, span: Span) -> Iterator[Section]:
    """Yield the last report's keys, and reports with a hot key."""
    last = service.latest_report(name)
    if last is not None and (cells := key_cells(last[1])):
        about = element("p", "Time range of the report from ", make_time_element(last[0].time), ".", class_="about")
        table = wide_table("Keys of the last report", KEY_HEADS, cells, numbers=range(1, len(KEY_HEADS)))
        yield Section("report", "In the last report", blocks([about, table]))
    rows, hot_rows = finding_rows(service, name, span, FindingCode.HOT_KEY)
    if rows:
        link = element("strong", link_finding(FindingCode.HOT_KEY))
        note = f" was the main finding in {len(hot_rows)} of {len(rows)} reports of the {span.words}."
        reports = [bullets(map(link_report, hot_rows[:_MAX_SHOWN]))] if hot_rows else []
        yield Section("reports", "In reports over time", blocks([element("p", link, note), *reports]))


def finding_rows(service: Service, name: str, span: Span, code: FindingCode) -> tuple[list[ReportRow], list[ReportRow]]:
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


def register(routes: Blueprint, service: Service) -> None:
    """``/keys/NAME``."""
    routes.add_url_rule("/keys/<path:name>", "keys", lambda name: render_view(_keys(service, name)))


def _keys(service: Service, name: str) -> View:
    abort_if_unknown(service, name)
    span = get_span()
    history = service.loads.keys(name, span.seconds)
    data = make_key_values(service, name, span.name, MAX_KEYS)
    wanted, controller = request.args.get("key", ""), request.args.get("controller", "")
    if wanted:
        title, heading = f"Key {wanted} of {name}", f"Key {wanted}"
        selected = {"key": wanted, "controller": controller or None}
        key_loads = [] if history is None else _find_key(history.keys, wanted, controller)
        chains = render_chains(service, name, wanted)
        sections = [
            *chains,
            *_render_start(service, name, wanted),
            *_render_one_key(history, key_loads, name, span, wanted),
        ]
        data |= {"key": wanted, "keys": key_loads}
    else:
        title, heading, selected = f"Keys of {name}", "Keys", {}
        first = [_explain_missing_keys(service, name, span)] if history is None else _render_keys(history, name, span)
        sections = [
            *first,
            *render_chain_list(service, name, span),
            *_render_starts(service, name, span),
            *_report_keys(service, name, span),
        ]
    header = make_history_header(
        element("h1", wrap_name(heading)), service, name, span, history, _render_warnings(history), **selected
    )
    return View(title=title, header=header, sections=sections, data=data, operator=name)


def _find_key(keys: Sequence[KeyPast], wanted: str, controller: str) -> list[KeyPast]:
    """Return the keys with this name, of one or all controllers."""
    namespace, _, name = wanted.partition("/")
    return [
        key_load
        for key_load in keys
        if (key_load.namespace, key_load.name) == (namespace, name) and controller in ("", key_load.controller)
    ]


def _render_warnings(history: KeyHistory | None) -> Iterator[Markup]:
    """Yield warnings about incomplete data."""
    if history is None:
        return
    if (history.log_lag_seconds or 0.0) >= _LONG_LOG_LAG_SECONDS:
        text = f"The sidecar reads the log {format_seconds(history.log_lag_seconds)} late, so these figures are old."
        yield element("p", text, class_="stale")
    if history.series_dropped:
        text = f"The sidecar dropped {format_count(history.series_dropped)} series at its limit, lightest keys first."
        yield element("p", text, class_="stale")


def _render_keys(history: KeyHistory, name: str, span: Span) -> Iterator[Section]:
    if not history.keys and not any(rest.busy_seconds for rest in history.others):
        text = f"The log shows no finished reconcile in the {span.words}."
        yield Section("heaviest", "Top keys", element("p", text, class_="empty"))
        return
    shown = [
        key_load for rank, key_load in enumerate(history.keys[:MAX_KEYS]) if rank < _MIN_KEYS or _is_notable(key_load)
    ]
    rows = [*(_row(key_load, name, span) for key_load in shown), *_others(history)]
    left = history.keys_left_out + len(history.keys) - len(shown)
    more = element("p", f"Keys with less load that are not listed: {left}.", class_="about") if left else None
    whole = element("p", f"Busy worker time of all keys: {format_seconds(history.busy_seconds)}.", class_="about")
    table = wide_table("Top keys", _HEADS, rows, numbers=(2, 3, 4, 5, 6))
    yield Section("heaviest", "Top keys", blocks([*_describe_hot_keys(shown), table, whole, more, *_bounds(history)]))
    if lines := select_lines((_short(f"{key_load.namespace}/{key_load.name}"), key_load.shares) for key_load in shown):
        chart = Chart("Share of busy worker time", Unit.RATIO, history.bounds, lines, ())
        yield Section("over-time", "Over time", layout_charts([chart], "keys"))
    if history.namespaces:
        yield Section("namespaces", "By namespace", _namespaces(history))
    yield Section("quality", "Accuracy of these figures", bullets(_QUALITY))


def _short(key: str) -> str:
    """Shorten a key for the chart's legend."""
    return key if len(key) <= _LONGEST_NAME else f"{key[: _LONGEST_NAME - 1]}\N{HORIZONTAL ELLIPSIS}"


def _row(past: KeyPast, name: str, span: Span) -> list[Child]:
    key = f"{past.namespace}/{past.name}"
    link = url_for("pages.keys", name=name, window=span.name, key=key, controller=past.controller)
    return [
        element("a", wrap_name(key), href=link, class_="long"),
        past.controller,
        *_figures(past),
        element("span", wrap_name(", ".join(past.writers) or UNKNOWN), class_="long"),
        _hot(past),
    ]


def _figures(past: KeyPast | OtherPast | NamespacePast) -> tuple[str, ...]:
    """Format busy share, busy time, reconciles, errors and conflicts."""
    counts = (past.reconciles, past.errors, past.conflicts)
    return format_share(past.busy_share), format_seconds(past.busy_seconds), *map(format_count, counts)


def _describe_hot_keys(keys: Sequence[KeyPast]) -> Iterator[Markup]:
    """Yield a sentence for each key that is or was hot, with its writers."""
    for key_load in keys:
        key = element("strong", wrap_name(f"{key_load.namespace}/{key_load.name}"), class_="long")
        writers = element("strong", wrap_name(", ".join(key_load.writers)), class_="long")
        end: tuple[Child, ...] = (", written by ", writers, ".") if key_load.writers else (".",)
        if key_load.hot_since is not None:
            since = " has been hot since before " if key_load.hot_throughout else " has been hot since "
            yield element("p", key, since, make_time_element(key_load.hot_since), *end)
        elif key_load.hot_seconds:
            yield element("p", key, f" was hot for {format_seconds(key_load.hot_seconds)}", *end)


def _is_notable(past: KeyPast) -> bool:
    return (past.busy_share or 0.0) >= _NOTABLE_SHARE or bool(past.errors or past.hot_seconds or past.hot_since)


def _hot(past: KeyPast) -> Child:
    if past.hot_since is not None:
        return element("span", "now", class_="stale")
    return f"for {format_seconds(past.hot_seconds)}, not now" if past.hot_seconds else UNKNOWN


def _others(history: KeyHistory) -> Iterator[list[Child]]:
    """Yield a row per controller for all keys without own series."""
    for rest in history.others:
        if rest.busy_seconds or rest.reconciles:
            yield [element("em", "all other keys"), rest.controller, *_figures(rest), UNKNOWN, UNKNOWN]


def _bounds(history: KeyHistory) -> Iterator[Markup]:
    """Yield upper bounds for the load of keys that are not listed."""
    for rest in history.others:
        if rest.largest_busy_seconds:
            text = (
                f"No other key of {rest.controller} has had more than {format_seconds(rest.largest_busy_seconds)} of "
                "busy worker time since the sidecar started."
            )
            yield element("p", text, class_="about")
        if rest.unattributed_seconds:
            text = (
                f"Another {format_seconds(rest.unattributed_seconds)} of busy worker time of {rest.controller} "
                "cannot be attributed to keys, because the log has no lines for it."
            )
            yield element("p", text, class_="about")


def _namespaces(history: KeyHistory) -> Markup:
    rows = (
        (element("span", namespace.namespace, class_="long"), *_figures(namespace), format_count(namespace.keys))
        for namespace in history.namespaces
    )
    heads = ("namespace", "busy", "busy time", "reconciles", "errors", "conflicts", "keys")
    table = wide_table("By namespace", heads, rows, numbers=(1, 2, 3, 4, 5, 6))
    return blocks([table, element("p", "Includes only the top keys.", class_="about")])


def _render_one_key(
    history: KeyHistory | None, key_loads: Sequence[KeyPast], name: str, span: Span, wanted: str
) -> Iterator[Section]:
    """Yield the sections of one key, with a row for each controller."""
    back = element("p", element("a", "All keys", href=url_for("pages.keys", name=name, window=span.name)))
    if history is None or not key_loads:
        text = f"No load of {wanted} is known in the {span.words}: it was not one of the top keys."
        yield Section("key", "This key", blocks([element("p", text, class_="empty"), back]))
        return
    rows = [_row(key_load, name, span) for key_load in key_loads]
    table = wide_table("This key", _HEADS, rows, numbers=(2, 3, 4, 5, 6))
    yield Section("key", "This key", blocks([*_describe_hot_keys(key_loads), table, back]))
    charts = []
    for title, unit, attribute in (
        ("Share of busy worker time", Unit.RATIO, "shares"),
        ("Reconciles per second", Unit.PER_SECOND, "rates"),
    ):
        if lines := select_lines((key_load.controller, getattr(key_load, attribute)) for key_load in key_loads):
            charts.append(Chart(title, unit, history.bounds, lines, ()))
    if charts:
        yield Section("over-time", "Over time", layout_charts(charts, "key"))


def _render_start(service: Service, name: str, wanted: str) -> Iterator[Section]:
    """Yield what one RayCluster waited for, if the last report has its start."""
    last = service.latest_report(name)
    start = (
        next((start for start in last[1].starts if f"{start.namespace}/{start.name}" == wanted), None) if last else None
    )
    if start is not None:
        title = "Start" if start.is_ready else "Start, not ready yet"
        yield Section("start", title, wide_table(title, START_HEADS, phase_cells(start.phases), numbers=(1, 2)))


def _render_starts(service: Service, name: str, span: Span) -> Iterator[Section]:
    """Yield the slowest starts of the last report, with the phase that took longest."""
    last = service.latest_report(name)
    if last is None or not last[1].starts:
        return
    rows = []
    for start in last[1].starts:
        key = f"{start.namespace}/{start.name}"
        phase, seconds = max(start.phases.items(), key=lambda item: item[1])
        link = element(
            "a", wrap_name(key), href=url_for("pages.keys", name=name, window=span.name, key=key), class_="long"
        )
        until = format_seconds(start.seconds) + ("" if start.is_ready else ", not ready yet")
        rows.append((link, until, START_PHASES[phase], format_seconds(seconds)))
    heads = ("RayCluster", "until ready", "longest phase", "took")
    yield Section("starts", "Slowest starts", wide_table("Slowest starts", heads, rows, numbers=(1, 3)))
