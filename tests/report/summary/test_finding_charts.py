"""The tables with bars that show the first finding."""

import re

from msgspec.structs import replace

from advisor.model.finding import FindingCode
from advisor.model.report import Timeline
from advisor.report.document_model import Paragraph, Table
from advisor.report.summary.finding_charts import make_chart_blocks
from tests.advice.built_loads import list_figures
from tests.analysis.rule_tables import table
from tests.diagnosis.builders import key
from tests.report.summary.built_reports import (
    ELSEWHERE,
    HEALTHY,
    make_finding,
    make_reason,
    make_report,
    make_unready,
)

HOT = make_finding(FindingCode.HOT_KEY)


def list_bars(report):
    """Return the width of each bar in percent, with the cells to its right."""
    tables = [block for block in make_chart_blocks(report) if isinstance(block, Table)]
    assert all(list(one.numbers) == list(range(2, len(one.heads))) for one in tables)
    rows = (row for one in tables for row in one.rows)
    return [(float(re.search(r' width="([\d.]+)"', bar.draw())[1]), *cells) for _, bar, *cells in rows]


def make_keys(*shares, **fields):
    return tuple(
        replace(key(f"k{n}", share, round(100 * share)), **{"hot_share": None} | fields)
        for n, share in enumerate(shares)
    )


REASONS = (make_reason(object_count=10), make_reason(is_ongoing=False), make_reason(is_operator=True))


@table(
    "report, bars",
    {
        "reasons": (make_report(reasons=REASONS), [(100, "10")]),
        "beside ready ones": (
            make_report(ELSEWHERE, reasons=REASONS, unready=make_unready(30)),
            [(50, "10"), (100, "20")],
        ),
        "stuck clusters": (make_report(ELSEWHERE, unready=make_unready(40)), [(100, "40"), (25, "10")]),
        "five bars": (make_report(reasons=(make_reason(),) * 6), [(100, "1")] * 5),
        "no object": (make_report(reasons=(make_reason(object_count=0),)), [(0, "0")]),
        "nothing held up": (make_report(unready=make_unready(40)), []),
        "busy objects": (
            make_report(HOT, HEALTHY, keys=make_keys(0.5, 0.1, 0.09, 0.02)),
            [(100, "50%", "50"), (20, "10%", "10"), (18, "9%", "9")],
        ),
        "only a hot object": (make_report(HOT, keys=make_keys(0.05, hot_share=0.9)), [(100, "5%", "5")]),
        "no busy object": (make_report(HOT, keys=make_keys(0.05, 0.02)), []),
        "unnamed": (make_report(HOT, keys=make_keys(0.5, name="")), []),
        "other finding": (make_report(keys=make_keys(0.5)), []),
        "figures of another time": (make_report(HOT, keys=make_keys(0.5), episodes=()), []),
    },
)
def test_bars_are_drawn_relative_to_the_largest(report, bars):
    assert list_bars(report) == bars


def test_held_objects_have_a_note_on_the_usual_start():
    blocks = make_chart_blocks(make_report(reasons=REASONS, figures={"demand.ready_seconds_mean": 25.0}))
    assert [(list_figures(block.text), block.is_note) for block in blocks if isinstance(block, Paragraph)] == [
        ([25], True)
    ]


@table(
    "timeline, count",
    {
        "no samples": (None, 1),
        "no series": (Timeline(bounds=(), series=()), 1),
        "series": (Timeline(bounds=(), series=(None,)), 2),
    },
)
def test_all_curves_follow_if_the_report_has_series(timeline, count):
    assert len(list(make_chart_blocks(make_report(timeline=timeline)))) == count
