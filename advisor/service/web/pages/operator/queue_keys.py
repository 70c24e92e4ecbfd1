"""Who causes an operator's load: the keys and teams on the page of its queues, and the sections of one key."""

import math
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from flask import url_for

from advisor.model.formatting import format_age, format_kind
from advisor.model.report import Report
from advisor.model.results.load_history import KeyHistory, KeyPast
from advisor.model.signal import Unit
from advisor.model.start import START_PHASES, ClusterStart
from advisor.report import document_model as model
from advisor.report.charts import Chart, draw_bar
from advisor.report.document_model import Block, Line, Paragraph, Row, Section, Span, Table
from advisor.report.report_wording import MIN_HOT_SHARE, START_HEADS, phase_cells
from advisor.service.web.json_values import MAX_KEYS
from advisor.service.web.page_layout import make_minute_span
from advisor.service.web.pages.components import (
    format_count,
    format_seconds,
    format_share,
    layout_charts,
    link_team,
    select_lines,
)
from advisor.service.web.request_args import TimeRange

_SHOWN_ROWS: Final = 4
_SHOWN_TEAMS: Final = 5
_LONG_LOG_LAG_SECONDS: Final = 60.0
_SHARE_HEADS: Final = ("reconcile time", "share")


def link_key(key: KeyPast, operator: str, span: TimeRange, text: str = "") -> Span:
    """Link the page of one key."""
    whole = f"{key.namespace}/{key.name}"
    address = url_for("pages.queues", name=operator, window=span.name, key=whole, controller=key.controller)
    return Span(text or whole, "name", href=address)


def describe_driver(key: KeyPast) -> Line:
    """Say when a key was hot and what drove it; "" if it never was."""
    if not key.was_hot:
        return ""
    driver = f", written by {', '.join(key.writers)}" if key.writers else ""
    driver = f", in a loop: {key.loop}" if key.loop else driver
    # Its share of the whole period can be tiny, which would not explain why it is called hot.
    peak = max(filter(None, key.shares), default=0.0)
    at_peak = f"; its share reached {peak:.0%}" if peak > (key.busy_share or 0.0) else ""
    if key.hot_since is None:
        return f"Was a hot key for {format_age(key.hot_seconds)}{driver}{at_peak}"
    since = " since before " if key.hot_throughout else " since "
    return Span("Hot key", "stale"), since, make_minute_span(key.hot_since), driver + at_peak


def round_shares(shares: Sequence[float]) -> list[int]:
    """Return whole percents that add up to 100, by the largest remainders."""
    exact = [100.0 * share / sum(shares) for share in shares]
    percents = list(map(math.floor, exact))
    by_remainder = sorted(range(len(exact)), key=lambda index: percents[index] - exact[index])
    for index in by_remainder[: 100 - sum(percents)]:
        percents[index] += 1
    return percents


def _draw_share(share: float, style: str) -> model.Chart:
    return model.Chart(partial(draw_bar, share, style))


def make_key_table(history: KeyHistory, operator: str, span: TimeRange) -> Table:
    """List the hot keys, then those with a large share, then all others together."""
    major = (key for key in history.keys if key.was_hot or (key.busy_share or 0.0) >= MIN_HOT_SHARE)
    shown = sorted(major, key=lambda key: (key.hot_since is None, not key.was_hot))[:_SHOWN_ROWS]
    rows: list[Row] = [
        (
            link_key(key, operator, span),
            _draw_share(key.busy_share or 0.0, "second" if key.was_hot else "first"),
            format_share(key.busy_share),
            describe_driver(key) or f"{format_kind(key.controller)}, {format_count(key.reconciles)} reconciles",
        )
        for key in shown
    ]
    if (rest := round(1.0 - sum(key.busy_share or 0.0 for key in shown), 4)) > 0.0:
        name, why = ("all other keys", "") if shown else ("all keys", "None stands out")
        rows.append((name, _draw_share(rest, "rest"), format_share(rest), why))
    heads = ("key", f"reconcile time in {format_age(history.window.seconds)}", "share", "why")
    return Table("Keys", heads, rows, (2,), style="bars")


def make_team_table(history: KeyHistory, operator: str) -> Table:
    """List the namespaces' shares of the reconcile time, which add up to 100 %."""
    shares = [(team.namespace, team.busy_share or 0.0, "first") for team in history.namespaces[:_SHOWN_TEAMS]]
    if (rest := round(1.0 - sum(share for _, share, _ in shares), 4)) > 0.0:
        shares.append(("others, or not attributed", rest, "rest"))
    percents = round_shares([share for _, share, _ in shares])
    rows: list[Row] = [
        (Span(name, "name") if style == "rest" else link_team(operator, name), _draw_share(share, style), f"{percent}%")
        for (name, share, style), percent in zip(shares, percents, strict=True)
        if percent
    ]
    return Table("Teams", ("namespace", *_SHARE_HEADS), rows, (2,), style="bars")


def list_warnings(history: KeyHistory) -> Iterator[Block]:
    """Yield warnings about incomplete data."""
    if (history.log_lag_seconds or 0.0) >= _LONG_LOG_LAG_SECONDS:
        text = f"The watcher reads the log {format_seconds(history.log_lag_seconds)} late, so these figures are old."
        yield Paragraph(text, style="stale")
    if history.series_dropped:
        text = f"The watcher dropped {format_count(history.series_dropped)} series at its limit, lightest keys first."
        yield Paragraph(text, style="stale")


def list_key_details(history: KeyHistory, operator: str, span: TimeRange) -> Iterator[Block]:
    """Yield the figures of all top keys, and bounds for the load of the others."""
    shown = history.keys[:MAX_KEYS]
    yield _make_figures(shown, operator, span)
    notes = [f"Reconcile time of all keys: {format_seconds(history.busy_seconds)}."]
    if left_out := history.keys_left_out + len(history.keys) - len(shown):
        notes.append(f"Keys with less load that are not listed: {left_out}.")
    for rest in history.others:
        if rest.largest_busy_seconds:
            largest = format_seconds(rest.largest_busy_seconds)
            notes.append(f"No other key of {rest.controller} has had more than {largest} since the watcher started.")
        if rest.unattributed_seconds:
            notes.append(f"The log has no lines for {format_seconds(rest.unattributed_seconds)} of {rest.controller}.")
    yield Paragraph(" ".join(notes), is_note=True)


def _make_figures(keys: Sequence[KeyPast], operator: str, span: TimeRange) -> Table:
    rows: list[Row] = [
        (
            link_key(key, operator, span),
            key.controller,
            format_share(key.busy_share),
            format_seconds(key.busy_seconds),
            *map(format_count, (key.reconciles, key.errors, key.conflicts)),
            describe_driver(key),
        )
        for key in keys
    ]
    heads = ("key", "controller", "share", "reconcile time", "reconciles", "errors", "conflicts", "why")
    return Table("Figures of keys", heads, rows, range(2, 7))


def list_one_key(
    history: KeyHistory | None, keys: Sequence[KeyPast], operator: str, span: TimeRange
) -> Iterator[Section]:
    """Yield the load of one key, which several controllers may have."""
    back = Paragraph(Span("All keys", href=url_for("pages.queues", name=operator, window=span.name)))
    if history is None or not keys:
        text = f"No load of it is known in the {span.words}: it was not one of the top keys."
        yield Section("This key", [Paragraph(text, style="empty"), back], "key")
        return
    yield Section("This key", [_make_figures(keys, operator, span), back], "key")
    shares = select_lines((key.controller, key.shares) for key in keys)
    rates = select_lines((key.controller, key.rates) for key in keys)
    charts = [
        Chart("Share of the reconcile time", Unit.RATIO, history.bounds, shares),
        Chart("Reconciles per second", Unit.PER_SECOND, history.bounds, rates),
    ]
    yield Section("Over time", [layout_charts((chart for chart in charts if chart.lines), "key")], "over-time", "plots")


def list_start(starts: Sequence[ClusterStart], wanted: str) -> Iterator[Section]:
    """Yield what one RayCluster waited for, if the last report has its start."""
    start = next((start for start in starts if f"{start.namespace}/{start.name}" == wanted), None)
    if start is not None:
        title = "Start" if start.is_ready else "Start, not ready yet"
        yield Section(title, [Table(title, START_HEADS, phase_cells(start.phases), numbers=(1, 2))], "start")


def make_start_table(report: Report, operator: str, span: TimeRange) -> Table:
    """List the slowest starts of a report, with the phase that took longest."""
    rows = []
    for start in report.starts:
        key = f"{start.namespace}/{start.name}"
        phase, seconds = max(start.phases.items(), key=lambda item: item[1])
        link = Span(key, "name", href=url_for("pages.queues", name=operator, window=span.name, key=key))
        until = format_seconds(start.seconds) + ("" if start.is_ready else ", not ready yet")
        rows.append((link, until, START_PHASES[phase], format_seconds(seconds)))
    return Table("Slowest starts", ("RayCluster", "until ready", "longest phase", "took"), rows, numbers=(1, 3))
