"""The operator delay over time, and the labels of changes."""

import re

from advisor.model.incident import Request, RequestKind
from advisor.model.signal import Unit, Window
from advisor.report.charts import Chart, Line, Mark, draw_chart
from advisor.signals.delay_timeline import chart_ranges, chart_requests


def test_delay_grows_only_in_the_operators_turns() -> None:
    request = Request(kind=RequestKind.RAYJOB, subject="", turns=((-5.0, 2.0),), waiting_since=58.0)
    values = chart_requests([request], Window(0.0, 60.0)).find("delay_seconds_peak").values
    assert values == (6.0, 7.0, *[None] * 56, 8.0, 9.0)


def test_interval_has_the_worst_range_of_its_scrapes() -> None:
    ranges = [(Window(0.0, 5.0), (1.0, 9.0)), (Window(5.0, 10.0), (2.0, 3.0))]
    assert [series.values[:2] for series in chart_ranges(ranges, Window(0.0, 600.0)).series] == [(2, None), (9, None)]


def test_changes_label_touches_its_own_line_and_crosses_no_other() -> None:
    changes = [Mark(time, time, "change", f"QPS {time}") for time in (48, 50, 52)]
    marks = [Mark(40, 48, "incident", "incident 1"), *changes]
    svg = draw_chart(Chart("Delay", Unit.SECONDS, (0, 100), [Line("median", "first", [1.0])], marks=marks), "chart")
    assert re.findall(r'change-label (\w+)"[^>]*>([^<]+)', svg) == [("before", "QPS 48"), ("after", "QPS 52")]
