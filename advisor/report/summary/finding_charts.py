"""Builds the pictures that show a report's first finding: tables with bars, and curves over time.

A number alone does not tell the reader whether it is high, so a picture also shows what is usual for this operator, if
the report has anything to compare with. For example, the table of an object that is reconciled far too often has these
rows:

    team-a/loop                    ##############   70%   4,200
    usual: median of the next 9    #                 2%      31
"""

from collections.abc import Iterator, Sequence
from functools import partial
from statistics import median
from typing import Final, NamedTuple

from advisor.diagnosis.leading import has_own_figures
from advisor.model.finding import FindingCode
from advisor.model.formatting import format_value
from advisor.model.report import Report
from advisor.model.signal import Unit
from advisor.report.charts import draw_bar
from advisor.report.document_model import Block, Chart, Heading, Line, Paragraph, Row, Span, Table
from advisor.report.reason_wording import name_kind
from advisor.report.report_wording import MIN_HOT_SHARE
from advisor.report.summary.headline import get_stuck_clusters
from advisor.report.timeline_charts import draw_charts, make_charts, make_delay_charts, make_finding_charts

_MAX_BARS: Final = 5
"""A table shows only its first five bars. The bar for what is usual comes in addition to them."""


class _Bar(NamedTuple):
    """One row of a table with bars."""

    name: Line
    size: float  # in any unit, since the bars of a table are drawn relative to the largest
    figures: Sequence[str]  # the cells to the right of the bar


def make_chart_blocks(report: Report) -> Iterator[Block]:
    """Yield the tables and curves that show the first finding.

    The table of the objects that are held up comes first, if there are any, even if the first finding is about
    something else. The table of busy objects needs a first finding about a hot object, and figures from the time of
    that finding.

    If the report has samples over time, the last block has all its curves. A page shows that block folded.
    """
    yield from _make_held_objects(report)
    if report.findings[0].code is FindingCode.HOT_KEY and has_own_figures(report):
        yield from _make_busy_objects(report)
    yield Chart(lambda: draw_charts([*make_delay_charts(report), *make_finding_charts(report)], "finding"))
    if report.timeline is not None and report.timeline.series:
        yield Chart(
            lambda: draw_charts(make_charts(report), "chart"), detail="Queue, reconcile workers and API requests"
        )


def _make_held_objects(report: Report) -> Iterator[Block]:
    """Yield a table that counts the objects that cannot start, and for comparison the RayClusters that are ready.

    The row of the ready RayClusters is left out if the report knows of no RayCluster at all. A note below the table
    says how long new RayClusters took to get ready, if that is known. Yield nothing if no object is held up.
    """
    bars = _count_held_objects(report)
    if not bars:
        return
    usual = None
    if report.unready.total:
        ready_count = report.unready.total - report.unready.count
        usual = _make_count_bar("RayClusters that are ready", ready_count)
    yield from _make_bar_table("Objects that are held up", ("reason", "", "objects"), bars, usual)

    time_until_ready = report.figures.get("demand.ready_seconds_mean")
    if time_until_ready is not None:
        duration = format_value(time_until_ready.value, Unit.SECONDS)
        yield Paragraph(f"New RayClusters that got ready took {duration} on average.", is_note=True)


def _count_held_objects(report: Report) -> list[_Bar]:
    """Return a bar for each ongoing reason that Kubernetes states, such as a quota, with the number of its objects.

    A failure of the operator itself gets no bar, because it holds up every object. If no reason gets a bar, the bars
    count the stuck RayClusters by what they are seen to wait for. That needs an ongoing first finding about stuck
    objects (`get_stuck_clusters`). The list is empty if there are none of these either.
    """
    reasons = [reason for reason in report.reasons if reason.is_ongoing and not reason.is_operator]
    if reasons:
        return [_make_count_bar(name_kind(reason), reason.object_count) for reason in reasons]
    return [_make_count_bar(group.describe_wait(), group.count) for group in get_stuck_clusters(report).groups]


def _make_count_bar(name: Line, count: int) -> _Bar:
    return _Bar(name, count, (f"{count:,}",))


def _make_busy_objects(report: Report) -> Iterator[Block]:
    """Yield a table of the objects that take much of the reconcile workers' time; nothing if no object does.

    An object is listed if it takes at least 10% of that time, or was found to be hot (reconciled far too often) for a
    while. At most five are listed, the busiest first. The last row shows what is usual: the median of all the report's
    objects except the busiest, whether they are listed or not. That row is left out if the report has only one object.
    """
    named_keys = [key for key in report.keys if key.name]
    bars = []
    for key in named_keys:
        if key.hot_share or key.busy_share >= MIN_HOT_SHARE:
            name = Span(f"{key.namespace}/{key.name}", "code")
            bars.append(_Bar(name, key.busy_share, (f"{key.busy_share:.0%}", f"{key.reconciles:,}")))
    if not bars:
        return

    usual = None
    other_keys = named_keys[1:]
    if other_keys:
        usual_share = median(key.busy_share for key in other_keys)
        usual_reconciles = median(key.reconciles for key in other_keys)
        figures = (f"{usual_share:.0%}", f"{usual_reconciles:,.0f}")
        usual = _Bar(f"usual: median of the next {len(other_keys)}", usual_share, figures)
    yield from _make_bar_table("Reconciles by object", ("object", "", "share of time", "reconciles"), bars, usual)


def _make_bar_table(title: str, heads: Sequence[str], bars: Sequence[_Bar], usual: _Bar | None) -> Iterator[Block]:
    """Yield a heading and a table with a row for each of the first five bars, and a last row for ``usual`` if given.

    The largest bar in the table has the full width.
    """
    styled_bars = [(bar, "first") for bar in bars[:_MAX_BARS]]
    if usual is not None:
        styled_bars.append((usual, "usual"))
    largest_size = max(bar.size for bar, _ in styled_bars) or 1.0
    rows: list[Row] = [
        (bar.name, Chart(partial(draw_bar, bar.size / largest_size, style)), *bar.figures) for bar, style in styled_bars
    ]
    figure_columns = range(2, len(heads))
    yield Heading(title)
    yield Table(title, heads, rows, figure_columns)
