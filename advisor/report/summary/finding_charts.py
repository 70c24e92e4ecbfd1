"""The pictures of a report's first finding, each beside what is usual for this operator."""

from collections.abc import Iterator, Sequence
from functools import partial
from statistics import median
from typing import Final

from advisor.diagnosis.leading import has_own_figures
from advisor.model.finding import FindingCode
from advisor.model.formatting import format_value
from advisor.model.report import Report
from advisor.model.signal import Unit
from advisor.report.charts import draw_bar
from advisor.report.document_model import Block, Chart, Heading, Line, Paragraph, Row, Span, Table
from advisor.report.report_wording import MIN_HOT_SHARE
from advisor.report.summary.headline import get_stuck_clusters
from advisor.report.timeline_charts import draw_charts, make_charts, make_delay_charts, make_finding_charts

_MAX_BARS: Final = 5


def make_chart_blocks(report: Report) -> Iterator[Block]:
    """Yield the bars and curves that show the first finding, then all curves in a fold."""
    yield from _make_held_objects(report)
    if report.findings[0].code is FindingCode.HOT_KEY and has_own_figures(report):
        yield from _make_busy_objects(report)
    yield Chart(lambda: draw_charts([*make_delay_charts(report), *make_finding_charts(report)], "finding"))
    if report.timeline is not None and report.timeline.series:
        yield Chart(
            lambda: draw_charts(make_charts(report), "chart"), detail="Queue, reconcile workers and API requests"
        )


def _make_held_objects(report: Report) -> Iterator[Block]:
    """Yield the objects by the reason that holds them up, or by what they are seen to wait for."""
    counts: list[tuple[Line, int]] = [
        (Span(reason.kind.value, "code"), reason.object_count)
        for reason in report.reasons
        if reason.is_ongoing and not reason.is_operator
    ]
    counts = counts or [(group.describe_wait(), group.count) for group in get_stuck_clusters(report).groups]
    if not counts:
        return
    bars: list[tuple[Line, float, Sequence[str]]] = [(name, count, (f"{count:,}",)) for name, count in counts]
    ready = report.unready.total - report.unready.count
    usual = ("RayClusters that are ready", ready, (f"{ready:,}",)) if report.unready.total else None
    yield from _make_bars("Objects that are held up", ("reason", "", "objects"), bars, usual)
    if start := report.figures.get("demand.ready_seconds_mean"):
        seconds = format_value(start.value, Unit.SECONDS)
        yield Paragraph(f"New RayClusters that got ready took {seconds} on average.", is_note=True)


def _make_busy_objects(report: Report) -> Iterator[Block]:
    keys = [key for key in report.keys if key.name]
    bars: list[tuple[Line, float, Sequence[str]]] = [
        (Span(f"{key.namespace}/{key.name}", "code"), key.busy_share, (f"{key.busy_share:.0%}", f"{key.reconciles:,}"))
        for key in keys
        if key.hot_share or key.busy_share >= MIN_HOT_SHARE
    ]
    usual = None
    if others := keys[1:]:
        share, count = median(key.busy_share for key in others), median(key.reconciles for key in others)
        usual = (f"usual: median of the next {len(others)}", share, (f"{share:.0%}", f"{count:,.0f}"))
    if bars:
        yield from _make_bars("Reconciles by object", ("object", "", "share of time", "reconciles"), bars, usual)


def _make_bars(
    title: str,
    heads: Sequence[str],
    bars: Sequence[tuple[Line, float, Sequence[str]]],
    usual: tuple[Line, float, Sequence[str]] | None,
) -> Iterator[Block]:
    """Yield a table with a bar in each row; a bar is its name, its size and its further cells."""
    shown = [(*bar, "first") for bar in bars[:_MAX_BARS]] + ([(*usual, "usual")] if usual else [])
    largest = max(size for _, size, _, _ in shown) or 1.0
    rows: list[Row] = [
        (name, Chart(partial(draw_bar, size / largest, style)), *cells) for name, size, cells, style in shown
    ]
    yield Heading(title)
    yield Table(title, heads, rows, range(2, len(heads)))
