import json
import re
from io import StringIO

import jsonschema
import msgspec
import pytest
from rich.console import Console

from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.options import ComparisonRules
from advisor.model.finding import FindingCode
from advisor.model.results.comparison import Comparison
from advisor.report.documents.comparison import make_comparison_document
from advisor.report.rendering.json_report import format_json
from advisor.report.rendering.text_renderer import print_document
from fakes.paths import ROOT
from fakes.reports import EXAMPLE, example
from tests.analysis.report_examples import CONTROLLER, DEMAND, after_ten, make_example
from tests.messages import Mentions
from tests.recorded_reports import report_on
from tests.report.forms import comparison_markdown, plain_comparison, render_comparison_html
from tests.report.hostile import TEXT, hostile_value
from tests.report.markup import ALLOWED, Document
from tests.support import Golden

WIDTH = 120
SCHEMA = ROOT / "advisor" / "schemas" / "comparison-v1.schema.json"


@pytest.fixture(scope="module")
def worked() -> Comparison:
    """Ten workers instead of one: the worked example."""
    return compare_reports(report_on(EXAMPLE), after_ten(), ComparisonRules())


@pytest.fixture(scope="module")
def refused() -> Comparison:
    """Compares a refused analysis that has fewer figures with a normal one."""
    before = make_example(dict.fromkeys(DEMAND), code=FindingCode.NOT_LEADER, refuses=True, version=None)
    return compare_reports(before, make_example(known={"qps": -1.0}), ComparisonRules())


def test_text_matches_golden(worked: Comparison, golden: Golden) -> None:
    golden.check("comparison/worked-example.txt", plain_comparison(worked, width=WIDTH))


def test_verbose_text_matches_golden(worked: Comparison, golden: Golden) -> None:
    golden.check("comparison/worked-example-verbose.txt", plain_comparison(worked, width=WIDTH, verbose=True))


def test_markdown_matches_golden(worked: Comparison, golden: Golden) -> None:
    golden.check("comparison/worked-example.md", comparison_markdown(worked))


def test_refusal_text_matches_golden(refused: Comparison, golden: Golden) -> None:
    golden.check("comparison/refused.txt", plain_comparison(refused, width=WIDTH, verbose=True))


def test_refusal_markdown_matches_golden(refused: Comparison, golden: Golden) -> None:
    golden.check("comparison/refused.md", comparison_markdown(refused))


def test_checked_predictions_are_a_table(golden: Golden) -> None:
    settings = {"concurrency": 4.0, "qps": 100.0, "burst": 200.0}
    after = msgspec.structs.replace(
        make_example({f"{CONTROLLER}queue_wait_seconds_mean": 2.0, "process.cpu_cores": None}, known=settings),
        episodes=example().episodes,
    )
    proven = tuple(msgspec.structs.replace(made, condition="") for made in example().predictions)
    result = compare_reports(msgspec.structs.replace(example(), predictions=proven), after, ComparisonRules())
    golden.check("comparison/predictions.txt", plain_comparison(result, width=WIDTH))
    golden.check("comparison/predictions.md", comparison_markdown(result))
    html = render_comparison_html(result)
    assert re.search(r">[\d.]+ s</td><td[^>]*>[\d.]+ s</td><td[^>]*>2 s</td>", html)
    assert '<span class="word">inside</span>' in html


def test_html_matches_golden(worked: Comparison, golden: Golden) -> None:
    golden.check_page("comparison/worked-example.html", render_comparison_html(worked))


def test_refusal_html_gives_reasons_and_verbose_details(refused: Comparison) -> None:
    plain, verbose = (render_comparison_html(refused, verbose=verbose) for verbose in (False, True))
    assert plain == Mentions("before ... no diagnosis (not-leader)")
    assert 'id="unknown"' in plain
    assert "chance up to" in verbose
    assert "cpu_limit_cores" in verbose
    assert "cpu_limit_cores" not in plain


def test_html_escapes_hostile_text(worked: Comparison) -> None:
    document = Document(render_comparison_html(hostile_value(worked), verbose=True))
    assert {tag for tag, _ in document.elements} <= ALLOWED
    assert "".join(document.text).count(TEXT) > 20


def test_unchanged_settings_markdown_matches_golden(golden: Golden) -> None:
    same = make_example(known={"concurrency": 4.0, "cpu_limit_cores": 0.5})
    predictions = (msgspec.structs.replace(example().predictions[0], low=1.0, high=5.0),)
    before = msgspec.structs.replace(same, predictions=predictions)
    result = compare_reports(before, same, ComparisonRules())
    golden.check("comparison/nothing-set.md", comparison_markdown(result))
    golden.check("comparison/nothing-set-verbose.txt", plain_comparison(result, width=WIDTH, verbose=True))


def test_different_loads_add_an_equal_load_column() -> None:
    larger = make_example({"demand.clusters_created": 120.0, "demand.pods_created": 720.0})
    text = plain_comparison(compare_reports(make_example(), larger, ComparisonRules()), width=WIDTH)
    lines = [re.split(r"  +", line.strip()) for line in text.splitlines()]
    assert ["quantity", "before", "after", "change", "at equal load"] in lines
    assert ["* cluster ready time, mean", "24 s", "24 s", "0%", "-17%", "better"] in lines


def test_text_fits_60_columns(worked: Comparison) -> None:
    text = plain_comparison(worked, width=60)
    assert max(len(line) for line in text.splitlines()) <= 60


def test_a_terminal_gets_colour(worked: Comparison) -> None:
    printed = StringIO()
    print_document(
        make_comparison_document(worked),
        Console(file=printed, width=WIDTH, force_terminal=True, color_system="standard"),
    )
    assert "\x1b[1;32mIt got better" in printed.getvalue()


def test_markdown_escapes_input_text(worked: Comparison) -> None:
    before = msgspec.structs.replace(worked.before, version="1.7|<b>\n# no")
    text = comparison_markdown(msgspec.structs.replace(worked, before=before))
    assert "operator 1.7\\|\\<b> # no, load period" in text


@pytest.mark.long
def test_json_matches_schema_and_round_trips(worked: Comparison, refused: Comparison) -> None:
    schema = json.loads(SCHEMA.read_text(encoding="utf-8"))
    for comparison in (worked, refused):
        jsonschema.validate(json.loads(format_json(comparison)), schema)
        assert msgspec.json.decode(format_json(comparison), type=Comparison) == comparison


@pytest.mark.long
def test_json_has_the_promised_keys(worked: Comparison) -> None:
    document = json.loads(format_json(worked))
    assert document["schema"] == "kuberay-advisor/comparison/v1"
    assert document["outcome"] == "better"
    assert set(document["quantities"][0]) >= {
        "name",
        "unit",
        "before",
        "after",
        "change",
        "normalised_ratio",
        "lower_is_better",
        "beyond_noise",
        "trend",
    }


def test_the_documentation_names_each_default() -> None:
    page = (ROOT / "docs" / "settings.md").read_text(encoding="utf-8")
    rules = ComparisonRules()
    tolerances = ("delay_tolerance", "least_delay_seconds", "tolerance", "tolerance_per_pass")
    for name in (*tolerances, "load_factor", "reconciles_factor"):
        assert f"| `{name}` | {getattr(rules, name):g} |" in page
