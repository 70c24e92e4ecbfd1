import json
from io import StringIO
from pathlib import Path

import jsonschema
import msgspec
import pytest
from rich.console import Console

from advisor.diagnosis.findings import RULES
from advisor.diagnosis.rule import Rule
from advisor.model.advice import Direction, KnobAdvice
from advisor.model.inputs.source_data import ReadNote
from advisor.model.report import Report
from advisor.report.documents.reference_text import render_finding_page
from advisor.report.documents.report import make_report_document
from advisor.report.rendering.json_report import render_json
from advisor.report.rendering.text_renderer import print_document
from fakes.paths import ROOT
from tests.messages import Mentions
from tests.recorded_reports import report_on
from tests.report.forms import plain_report
from tests.support import Golden

WIDTH = 120
SHIPPED = ("throttled-one-worker", "standby-replica", "hot-key-big-scale-up")


@pytest.fixture(scope="module")
def example() -> Report:
    """The report on the example that the package ships."""
    return report_on(ROOT / "advisor" / "examples" / "saturated-one-worker")


def test_text_matches_golden(example: Report, golden: Golden) -> None:
    golden.check("report/saturated-one-worker.txt", plain_report(example, width=WIDTH))


def test_verbose_text_matches_golden(example: Report, golden: Golden) -> None:
    golden.check("report/saturated-one-worker-verbose.txt", plain_report(example, width=WIDTH, verbose=True))


@pytest.mark.parametrize("name", SHIPPED)
@pytest.mark.long
def test_text_of_other_recordings_matches_golden(name: str, data: Path, golden: Golden) -> None:
    report = report_on(data / "recordings" / name)
    golden.check(f"report/{name}.txt", plain_report(report, width=WIDTH))


def test_text_fits_60_columns_except_for_patches(example: Report) -> None:
    text = plain_report(example, width=60, verbose=True)
    patches = "".join(patch.title + patch.text for patch in example.advice.patches)
    assert all(line.removeprefix("Patch:").strip() in patches for line in text.splitlines() if len(line) > 60)
    assert all(line in text for patch in example.advice.patches for line in (patch.title, *patch.text.splitlines()))


def test_a_terminal_gets_colour_and_a_pipe_none(example: Report) -> None:
    coloured = StringIO()
    print_document(
        make_report_document(example), Console(file=coloured, width=WIDTH, force_terminal=True, color_system="standard")
    )
    assert "\x1b[" in coloured.getvalue()
    assert "\x1b[" not in plain_report(example, width=WIDTH)


def test_notes_on_the_input_are_shown(example: Report) -> None:
    source = msgspec.structs.replace(example.source, notes=(ReadNote(where="a.om", message="3 lines skipped"),))
    text = plain_report(msgspec.structs.replace(example, source=source), width=WIDTH)
    assert "a.om: 3 lines skipped\n" in text


@pytest.mark.parametrize("name", SHIPPED)
@pytest.mark.long
def test_json_fits_its_schema(name: str, data: Path) -> None:
    report = report_on(data / "recordings" / name)
    schema = json.loads((ROOT / "advisor" / "schemas" / "report-v1.schema.json").read_text(encoding="utf-8"))
    jsonschema.validate(json.loads(render_json(report)), schema)


def test_json_round_trips(example: Report) -> None:
    assert msgspec.json.decode(render_json(example), type=Report) == example


def test_json_has_the_promised_keys(example: Report) -> None:
    document = json.loads(render_json(example))
    assert set(document) >= {"findings", "advice", "predictions", "figures", "missing", "episodes"}
    assert set(document["findings"][0]) >= {"code", "severity", "confidence", "evidence"}
    for name in ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes"):
        assert set(document["advice"][name]) == {"direction", "current", "value", "reason"}
    assert set(document["missing"][0]) == {"name", "reason"}


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.code.value)
def test_finding_pages_name_their_thresholds(rule: Rule) -> None:
    page = render_finding_page(rule)
    for part in ("When it is found", "What would refute it", "What to do", "What not to do", "Sources"):
        assert f"\n## {part}\n" in page
    for name in rule.page.thresholds:
        assert f"- `thresholds.{name}` = " in page


def test_an_inferred_version_is_marked(example: Report) -> None:
    settings = msgspec.structs.replace(example.settings, version="1.7", version_inferred=True)
    text = plain_report(msgspec.structs.replace(example, settings=settings), width=WIDTH)
    assert text == Mentions("operator 1.7 ( ... exposes)")


@pytest.mark.parametrize(
    ("name", "current", "value", "line"),
    [
        ("qps", -1.0, 50.0, "--qps from off to 50"),
        ("memory_bytes", 2.0**29, 2.0**30, "memory limit from 512 MiB to 1 GiB"),
        ("cpu_cores", 0.1, 0.4, "CPU limit from 0.1 cores to 0.4 cores"),
    ],
)
def test_advice_line_names_settings_with_units(
    name: str, current: float, value: float, line: str, example: Report
) -> None:
    unchanged = msgspec.structs.replace(
        example.advice.concurrency, direction=Direction.KEEP, value=example.advice.concurrency.current
    )
    knob = KnobAdvice(direction=Direction.RAISE, current=current, value=value, reason="because")
    advice = msgspec.structs.replace(example.advice, concurrency=unchanged, min_cpu_cores=None, **{name: knob})
    assert line in plain_report(msgspec.structs.replace(example, advice=advice), width=1000)


def test_the_timeline_is_compact_in_json(example: Report) -> None:
    assert example.timeline is not None
    lines = [line for line in render_json(example).splitlines() if '"values":[' in line]
    assert len(lines) == len(example.timeline.series) + len(example.delay_timeline.series)
