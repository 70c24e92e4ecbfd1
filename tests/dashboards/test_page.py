"""docs/dashboards.md and its pictures."""

import re
from pathlib import Path
from types import ModuleType
from xml.etree import ElementTree as ET

import pytest

from advisor.analysis.fleet import summarise_report
from advisor.model.advice import Direction
from advisor.model.formatting import format_instant
from fakes.paths import ROOT
from scripts.dashboards.advisor_series import OPERATOR
from scripts.dashboards.panels import DASHBOARDS, panels, queries
from tests.dashboards.scripted import script

PAGE = (ROOT / "docs" / "dashboards.md").read_text(encoding="utf-8")
SVG = "{http://www.w3.org/2000/svg}"


@pytest.fixture(scope="module")
def drawing() -> ModuleType:
    return script("drawing")


def test_the_page_has_every_panel_and_no_query() -> None:
    for panel in panels():
        if panel.type != "text":
            assert f"#### {panel.title}\n" in PAGE
    for query in queries():
        assert f"\n{query.expr}\n" not in PAGE


def test_page_names_every_variable() -> None:
    for dashboard in DASHBOARDS.values():
        for variable in dashboard["templating"]["list"]:
            assert f"| {variable['label']} |" in PAGE


def test_the_data_page_has_every_query() -> None:
    text = (ROOT / "benchmarks" / "results" / "dashboards-data.md").read_text(encoding="utf-8")
    for query in queries():
        assert f"| {query.panel.dashboard} | {query.panel.title} ({chr(ord('A') + query.index)}) |" in text


@pytest.mark.parametrize("name", sorted(DASHBOARDS))
def test_each_picture_shows_every_panel(name: str) -> None:
    text = (ROOT / "docs" / "pictures" / f"dashboard-{name}.svg").read_text(encoding="utf-8")
    assert f"pictures/dashboard-{name}.svg" in PAGE
    assert "prefers-color-scheme: dark" in text
    assert "<script" not in text
    titles = {element.text for element in ET.fromstring(text).iter(f"{SVG}text") if element.get("class") == "title"}
    for panel in panels():
        if panel.dashboard == name:
            assert any(str(title).startswith(panel.title) for title in titles), panel.title


@pytest.mark.long
def test_picture_has_the_recommendation_and_the_incident_of_the_program(shared: Path) -> None:
    """If this fails after a change of the advice, run `make dashboards-pictures`."""
    report = script("pictures").analyse_recording("operator-overview", shared / "recordings")
    picture = ET.parse(ROOT / "docs" / "pictures" / "dashboard-operator-overview.svg")
    cards = [[text.text for text in card.findall(f"{SVG}text")] for card in picture.iter(f"{SVG}g")]
    texts_by_title = {title: texts for title, *texts in filter(None, cards)}

    expected = []
    for setting, knob in summarise_report(report).knobs():
        if knob.direction in (Direction.RAISE, Direction.LOWER):
            expected += [f"{knob.value:g}", f"{OPERATOR} {setting}"]
    assert texts_by_title["Recommendation"] == expected

    (incident,) = report.incidents
    assert texts_by_title["Latest incidents"][-3:] == [OPERATOR, incident.cause, format_instant(incident.since)]


class TestDrawing:
    @staticmethod
    def drawn(drawing: ModuleType, **what: object) -> str:
        """Draw a dashboard with one panel."""
        cells = [
            drawing.Cell(kind="row", title="row"),
            drawing.Cell(**{"title": "panel", "bounds": (0.0, 2.0, 4.0), **what}),
        ]
        text: str = drawing.draw_dashboard("name", "caption", cells)
        ET.fromstring(text)
        return text

    def test_stacked_curves_add_up_and_skip_unknown_values(self, drawing: ModuleType) -> None:
        curves = [drawing.Curve("a", (1.0, None)), drawing.Curve("b", (1.0, 2.0))]
        text = self.drawn(drawing, kind="timeseries", curves=curves, stacked=True)
        assert re.findall(r'line (?:first|second)" d="([^"]*)"', text) == ["M56 30H450", "M56 101H253"]

    def test_heat_map_draws_non_empty_buckets_of_cumulative_counts(self, drawing: ModuleType) -> None:
        curves = [drawing.Curve("+Inf", (3.0, 0.0)), drawing.Curve("1", (2.0, 0.0))]
        text = self.drawn(drawing, kind="heatmap", curves=curves)
        assert text.count('class="heat"') == 2
        assert "fill-opacity:1.00" in text
        assert "fill-opacity:0.71" in text

    def test_states_have_their_colour(self, drawing: ModuleType) -> None:
        text = self.drawn(
            drawing,
            kind="state-timeline",
            curves=[drawing.Curve("a", (1.0, None))],
            states={0.0: ("down", "second"), 1.0: ("up", "fourth")},
        )
        assert text.count('class="state fill fourth"') == 2
        assert text.count('class="state fill second"') == 1

    def test_values_have_units(self, drawing: ModuleType) -> None:
        assert "1.5 s" in self.drawn(drawing, kind="stat", unit="s", curves=[drawing.Curve("a", (None, 1.5))])
        for size, name in ((3.0 * 2**20, "MiB"), (3000.0, "KiB")):
            curves = [drawing.Curve("a", (size, size))]
            assert f"panel ({name})" in self.drawn(drawing, kind="timeseries", unit="bytes", curves=curves)

    def test_panel_without_data_shows_its_text(self, drawing: ModuleType) -> None:
        for kind in ("timeseries", "heatmap", "stat", "table", "state-timeline"):
            assert "needs more" in self.drawn(drawing, kind=kind, text="needs more")

    def test_names_are_escaped(self, drawing: ModuleType) -> None:
        table = (("head",), (("<script>alert(1)</script>",),))
        assert "<script" not in self.drawn(drawing, kind="table", table=table)
        assert "<b>" not in self.drawn(drawing, kind="stat", curves=[drawing.Curve("<b>", (1.0, 1.0))])
