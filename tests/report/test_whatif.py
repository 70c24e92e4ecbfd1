"""Rendering of what-if results in every format."""

import json
import re
from io import StringIO
from xml.etree import ElementTree as ET

import jsonschema
import msgspec
import pytest
from rich.console import Console

from advisor.analysis.whatif.charts import draw_heat_maps
from advisor.analysis.whatif.rendering import make_whatif_document
from advisor.analysis.whatif.wording import describe_load, format_interval, make_rows, summarise_result
from advisor.model.results.whatif import BestSettings, Interval, LoadSummary, WhatIf
from advisor.report.rendering.json_report import format_json
from advisor.report.rendering.text_renderer import print_document
from fakes.paths import ROOT
from tests.messages import Mentions
from tests.report.forms import plain_whatif, render_whatif_html, render_whatif_markdown
from tests.report.whatif_examples import cell, example
from tests.support import Golden


def changed(**parts: object) -> WhatIf:
    return msgspec.structs.replace(example(), **parts)


def test_text_matches_golden(golden: Golden) -> None:
    text = plain_whatif(example(), width=120, verbose=True)
    golden.check("whatif/example-verbose.txt", text)


def test_brief_text_leaves_out_only_increases_without_gain() -> None:
    useless = [msgspec.structs.replace(cell(workers, 20.0, 9.0), no_gain=("qps",)) for workers in (2, 4, 8)]
    present = msgspec.structs.replace(useless[0], is_now=True)
    result = changed(cells=(cell(1, 20.0, 9.0), present, *useless[1:]), smallest=2, best=())
    for verbose, workers in ((False, ["1", "2", "4"]), (True, ["1", "2", "4", "8"])):
        assert re.findall(r"(?m)^ +(\d+) +20 ", plain_whatif(result, width=200, verbose=verbose)) == workers


def test_markdown_matches_golden(golden: Golden) -> None:
    golden.check("whatif/example.md", render_whatif_markdown(example()))


def test_html_matches_golden_and_loads_nothing(golden: Golden) -> None:
    page = render_whatif_html(example())
    golden.check_page("whatif/example.html", page)
    assert "<script" not in page
    assert not re.search(r"(?:src|href)=\"(?!#)", page)


def test_json_matches_golden_and_schema(golden: Golden) -> None:
    text = format_json(example())
    golden.check("whatif/example.json", text)
    published = json.loads((ROOT / "advisor" / "schemas" / "whatif-v1.schema.json").read_text(encoding="utf-8"))
    jsonschema.validate(json.loads(text), published)
    assert msgspec.json.decode(text, type=WhatIf) == example()


def test_a_terminal_gets_colour() -> None:
    console = Console(file=StringIO(), force_terminal=True, color_system="standard", width=140)
    with console.capture() as capture:
        print_document(make_whatif_document(example()), console)
    assert "\x1b[1;32m" in capture.get()


def test_summary_names_the_chosen_settings() -> None:
    assert summarise_result(example()) == Mentions(
        "Choose ... 4 workers ... QPS 100 ... burst 200 ... 2 s (1.6-2.6) ... now 8.7 s"
    )
    assert summarise_result(changed(smallest=1)) == Mentions("in force ... 8.7 s ... gain little")
    assert summarise_result(changed(measured=())) == Mentions("now 9 s (7.2-12) in the model")
    assert summarise_result(changed(smallest=7)) == Mentions("guess ... calibrated range")
    assert summarise_result(changed(smallest=None)) == Mentions(
        "None ... 5 s ... now 8.7 s ... 300 ms (240-390) ... 4 workers ... no limiter"
    )
    assert summarise_result(changed(smallest=None, best=(), cells=(), measured=())) == Mentions("None ... 5 s.")


def test_interrupted_run_shows_its_progress() -> None:
    part = changed(cells=example().cells[:3], smallest=None, best=(), cells_wanted=9)
    line = "Interrupted: 3 of 9"
    for text in (plain_whatif(part, width=120), render_whatif_markdown(part), render_whatif_html(part)):
        assert line in text
    assert line not in plain_whatif(example(), width=120)


@pytest.mark.parametrize(
    ("value", "low", "high", "unit", "text"),
    [
        (9.871, 8.12, 11.83, "seconds", "9.87 s (8.1-12)"),
        (0.869, 0.684, 1.284, "seconds", "869 ms (680-1300)"),
        (150.0, 119.0, 181.0, "seconds", "2.5 min (2-3)"),
        (0.00012, 0.000096, 0.00016, "seconds", "120 us (96-160)"),
        (0.0, 0.0, 0.0, "seconds", "0 s"),
        (0.0, 0.0, 0.0011, "seconds", "0 s (up to 1.1 ms)"),
        (1.0, None, None, "seconds", "1 s"),
        (0.5, 0.25, 0.75, "ratio", "50% (25%-75%)"),
    ],
)
def test_interval_is_formatted_in_the_unit_of_its_value(
    value: float, low: float | None, high: float | None, unit: str, text: str
) -> None:
    assert format_interval(Interval(quantity="some", unit=unit, value=value, low=low, high=high)) == text


def test_load_description_omits_zero_counts() -> None:
    empty = dict.fromkeys(("existing", "created", "pods", "scalings", "deletions", "restarts"), 0)
    nothing = LoadSummary(name="a", arrival_seconds=0.0, duration_seconds=None, **empty)
    assert describe_load(changed(load=nothing)) == "load of a: nothing"
    some = msgspec.structs.replace(nothing, created=3, pods=6, deletions=2, duration_seconds=60.0)
    assert describe_load(changed(load=some)) == Mentions("a: 3 created ... same time ... 6 Pods, 2 deleted, 60 s")


def test_cpu_limit_column_appears_only_when_used() -> None:
    limited = changed(
        cells=(cell(1, 20.0, 9.0, is_now=True, limit=None), cell(1, 20.0, 4.0, limit=0.5)), smallest=1, best=()
    )
    assert [row.cells[3] for row in make_rows(limited)][::2] == ["-", "0.5"]
    assert "and 0.5 cores" in summarise_result(limited)
    assert "limit" not in plain_whatif(example(), width=120).split("Forecast")[1].splitlines()[1].split("limiter")[0]


def pictures(result: WhatIf) -> list[ET.Element]:
    """Return a result's heat maps, parsed as XML."""
    return [ET.fromstring(str(heat_map)) for heat_map in draw_heat_maps(result)]


def test_heat_map_describes_every_cell() -> None:
    (figure,) = pictures(example())
    svg = figure.find("svg")
    assert svg is not None
    described = svg.findtext("desc") or ""
    assert "1 worker, QPS 100: 9 s (now)." in described
    assert "4 workers, QPS 100: 2 s (enough)." in described
    assert "64 workers, QPS 20: 5.9 s (guess, unfinished)." in described
    assert described.count("worker") == 9
    assert (svg.get("aria-labelledby") or "").split() == ["heat-0-title", "heat-0-desc"]
    levels = [(rect.get("class") or "").split()[1] for rect in svg.findall("rect")]
    assert (levels[0], levels[-1]) == ("level-5", "level-0")


def test_each_burst_and_limit_has_its_own_heat_map() -> None:
    cells = tuple(
        cell(1, qps, wait, burst=burst, limit=1.0)
        for qps, wait in ((20.0, 4.0), (50.0, 3.0), (-1.0, 1.0))
        for burst in ((50, 200) if qps > 0 else (200,))
    )
    figures = pictures(changed(cells=cells, smallest=None, best=()))
    captions = ["".join(figure.find("figcaption").itertext()) for figure in figures]
    assert captions == [
        Mentions("burst 50, 1 core"),
        Mentions("burst 200, 1 core"),
    ]
    assert [len(figure.findall("svg/rect")) for figure in figures] == [3, 3]


def test_result_without_waits_has_no_heat_map() -> None:
    bare = tuple(msgspec.structs.replace(grid_cell, estimates=()) for grid_cell in example().cells)
    result = changed(cells=bare, best=(BestSettings(quantity="makespan_seconds", cell=0),))
    assert list(draw_heat_maps(result)) == []
    assert 'id="wait"' not in render_whatif_html(result)
    one_wait = changed(cells=(cell(1, 20.0, 2.0), cell(2, 20.0, 2.0)), smallest=None, best=())
    assert len(pictures(one_wait)) == 1


def test_hostile_names_are_escaped() -> None:
    name = "<script>|*x*"
    load = msgspec.structs.replace(example().load, name=name)
    result = changed(load=load, notes=(name,))
    assert "<script>" not in render_whatif_html(result)
    assert "\\<script>\\|\\*x\\*" in render_whatif_markdown(result)
    assert f"load of {name}" in plain_whatif(result, width=120)
