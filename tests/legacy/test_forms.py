"""Render functions of earlier releases still work under their old names."""

from io import StringIO

import pytest
from rich.console import Console

import advisor
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.whatif.sizing import Range, SizedSettings, Sizing
from advisor.model.results.gate import CheckedFigure
from tests.legacy.old_names import EXAMPLE, old
from tests.report import fleet_examples, whatif_examples

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


@pytest.fixture(scope="module")
def results():
    report = advisor.analyse(advisor.RecordingSource(EXAMPLE), advisor.Options())
    return {
        "report": report,
        "comparison": compare_reports(report, report, advisor.Options().comparison),
        "fleet": fleet_examples.example(),
        "whatif": whatif_examples.example(),
    }


@pytest.mark.parametrize(
    ("kind", "module"),
    [
        ("report", "report.text_report"),
        ("comparison", "report.comparison_text"),
        ("fleet", "report.fleet_text"),
        ("whatif", "whatif.rendering"),
    ],
)
@pytest.mark.long
def test_printed_and_plain_text_have_the_same_words(results, kind, module):
    console = Console(file=StringIO(), width=200)
    old(f"{module}.print_{kind}")(results[kind], console)
    assert console.file.getvalue().split() == old(f"{module}.plain_{kind}")(results[kind], width=200).split() != []


@pytest.mark.parametrize(
    ("kind", "name", "start"),
    [
        ("report", "report.markdown_report.render_markdown_report", "## "),
        ("report", "report.html_report.render_html", "<!"),
        ("report", "report.html_report.report_header", "<header"),
        ("comparison", "report.comparison_text.comparison_markdown", "## "),
        ("comparison", "report.comparison_html.render_comparison_html", "<!"),
        ("comparison", "report.comparison_html.comparison_header", "<header"),
        ("comparison", "report.comparison_html.load_table", "<div"),
        ("fleet", "report.fleet_text.render_fleet_markdown", "## "),
        ("whatif", "whatif.rendering.render_whatif_markdown", "## "),
        ("whatif", "whatif.rendering.render_whatif_html", "<!"),
        ("whatif", "whatif.rendering.render_whatif_json", "{"),
    ],
)
@pytest.mark.long
def test_old_render_function_returns_its_format(results, kind, name, start):
    assert old(name)(results[kind]).startswith(start)


@pytest.mark.long
def test_parts_of_pages_are_those_of_the_whole_page(results):
    report, comparison = results["report"], results["comparison"]
    assert next(old("report.html_report.report_sections")(report)).content in advisor.render(report, "html")
    page = old("report.comparison_html.render_comparison_html")(comparison)
    assert next(old("report.comparison_html.comparison_sections")(comparison)).content in page
    assert old("report.comparison_html.outcome_badge")(comparison.outcome) in page
    assert "&lt;" in old("report.comparison_html.word")("<")


SETTINGS = SizedSettings(concurrency=7, qps=100.0, burst=200, makespan_seconds=5.0, requests_per_second=1.0)
FIGURE = CheckedFigure(name="depth", least=None, most=2.0, value=1.0, unit="", is_allowed=True)
NEEDED = Range(low=1.0, high=2.0, origin="a test")
SIZING = Sizing(
    clusters=1234,
    workers=1,
    per_second=1.0,
    defaults=SETTINGS,
    advised=SETTINGS,
    cpu_cores=NEEDED,
    memory_bytes=NEEDED,
    notes=(),
)


@pytest.mark.parametrize(
    ("prefix", "value", "text"),
    [
        ("report.comparison_text.backtest", [], "noise"),
        ("report.gate_text.gate", [FIGURE], "depth"),
        ("whatif.sizing_text.sizing", SIZING, "1,234"),
    ],
)
def test_parts_and_markdown_show_the_value(prefix, value, text):
    assert text in old("report.text_layout.render_plain")(old(f"{prefix}_parts")(value), width=80)
    assert text in old(f"{prefix}_markdown")(value)


def test_text_is_laid_out_from_parts():
    title, bullet, table = (old(f"report.layout.{name}") for name in ("title", "bullet", "table"))
    text = old("report.layout.plain")([title("A"), bullet("b"), table(["c"], [["[d]"]])], width=20)
    assert text == "\nA\n  - b\nc\n[d]\n"
