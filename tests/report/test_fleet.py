"""Rendering of fleet results in every format."""

import json
from io import StringIO

import jsonschema
import msgspec
import pytest
from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_age
from advisor.model.results.fleet import Fleet
from advisor.report.documents.fleet import HEADS, make_cells, make_fleet_document, summarise_fleet
from advisor.report.rendering.json_report import render_fleet_json
from advisor.report.rendering.text_renderer import print_document
from fakes.paths import ROOT
from tests.messages import Mentions
from tests.report.fleet_examples import BEGAN, DOWN, analysed, example, failed, verdict
from tests.report.forms import plain_fleet, render_fleet_markdown
from tests.support import Golden


def test_text_matches_golden_within_120_columns(golden: Golden) -> None:
    text = plain_fleet(example(), width=120)
    golden.check("fleet/example.txt", text)
    assert max(map(len, text.splitlines())) <= 120


def test_markdown_matches_golden(golden: Golden) -> None:
    golden.check("fleet/example.md", render_fleet_markdown(example()))


def test_json_matches_golden_and_schema(golden: Golden) -> None:
    text = render_fleet_json(example())
    golden.check("fleet/example.json", text)
    published = json.loads((ROOT / "advisor" / "schemas" / "fleet-v1.schema.json").read_text(encoding="utf-8"))
    jsonschema.validate(json.loads(text), published)
    assert msgspec.json.decode(text, type=Fleet) == example()
    assert sum('"name":' in line for line in text.splitlines()) == 13


def test_interrupted_run_shows_its_progress() -> None:
    part = msgspec.structs.replace(example(), operators=example().operators[:2], left=("a", "b", "c"))
    line = "Interrupted: 2 of 5"
    for text in (plain_fleet(part, width=120), render_fleet_markdown(part)):
        assert line in text.split("prod/eu")[0]
        assert "5 operators at 2026-11-29 20:05:00 UTC: 2 critical, 3 left" in text
    assert line not in plain_fleet(example(), width=120)


@pytest.mark.parametrize("fleet", [Fleet(began=BEGAN, made=BEGAN, operators=(), left=()), None])
def test_fleet_without_verdicts_has_no_table(fleet: Fleet | None) -> None:
    shown = fleet or Fleet(began=BEGAN, made=BEGAN, operators=(failed("a"),), left=())
    for text in (plain_fleet(shown, width=120), render_fleet_markdown(shown)):
        assert "queue wait" not in text
        assert ("Connection refused" in text) == (fleet is None)
    assert render_fleet_json(shown).endswith("}\n")


def on_a_terminal(fleet: Fleet, width: int) -> str:
    """Return the output for a colour terminal of this width."""
    console = Console(file=StringIO(), force_terminal=True, color_system="standard", width=width)
    with console.capture() as capture:
        print_document(make_fleet_document(fleet), console)
    return capture.get()


def test_a_terminal_gets_colour() -> None:
    shown = on_a_terminal(example(), 140)
    assert "\x1b[1;31mcritical" in shown
    lines = [line.rstrip() for line in Text.from_ansi(shown).plain.splitlines()]
    assert lines == plain_fleet(example(), width=140).splitlines()


@pytest.mark.parametrize(
    ("width", "missing"),
    [(120, []), (110, ["age of data"]), (90, ["age of data", "burst"]), (80, ["age of data", "burst", "lost"])],
)
def test_narrow_terminal_drops_columns_and_names_them(width: int, missing: list[str]) -> None:
    lines = Text.from_ansi(on_a_terminal(example(), width)).plain.splitlines()
    assert max(map(cell_len, lines)) <= width
    (head,) = (line for line in lines if line.startswith("operator "))
    assert [name for name in HEADS if name not in head] == sorted(missing, key=HEADS.index)
    assert any(line.startswith("prod/eu        critical  workers-saturated") for line in lines)
    hints = [line.rstrip() for line in lines if line.startswith("A wider terminal shows")]
    assert hints == ([Mentions(f"wider ... {', '.join(missing)}")] if missing else [])


def test_long_names_are_not_truncated() -> None:
    healthy = verdict(FindingCode.HEALTHY, Severity.INFO)
    name = "cluster-0001/" + "long" * 30
    fleet = Fleet(
        began=BEGAN, made=BEGAN, operators=(analysed(name, healthy), analysed("\u6771\u4eac", healthy)), left=()
    )
    first, second = plain_fleet(fleet, width=120).splitlines()[3:5]
    assert first.startswith(f"{name}  info      healthy")
    assert cell_len(second[: second.index("info")]) == len(name) + 2
    folded = Text.from_ansi(on_a_terminal(fleet, 100)).plain
    assert name in "".join(line.split("  ")[0].strip() for line in folded.splitlines())
    assert "concurrency" in folded


def test_summary_counts_severities_and_failures() -> None:
    single_operator = Fleet(
        began=BEGAN, made=BEGAN, operators=(analysed("a", verdict(FindingCode.HEALTHY, Severity.INFO)),), left=()
    )
    assert summarise_fleet(single_operator) == "1 operator at 2026-11-29 20:05:00 UTC: 1 info"
    assert summarise_fleet(example()) == Mentions("2 critical ... 1 warning ... 2 info ... 8 could not")
    assert (
        summarise_fleet(Fleet(began=BEGAN, made=BEGAN, operators=(), left=()))
        == "0 operators at 2026-11-29 20:05:00 UTC: none"
    )


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(-5.0, "0 s"), (0.0, "0 s"), (119.0, "119 s"), (121.0, "2 min"), (7300.0, "2 h"), (200000.0, "2 d")],
)
def test_age_has_a_fitting_unit_and_is_never_negative(seconds: float, text: str) -> None:
    assert format_age(seconds) == text


def test_hostile_names_are_escaped() -> None:
    name = "[bold]<script>|*x*\x1b[31m"
    healthy = verdict(FindingCode.HEALTHY, Severity.INFO)
    answer = msgspec.structs.replace(DOWN, error="<b>\x1b[2J</b>")
    fleet = Fleet(began=BEGAN, made=BEGAN, operators=(analysed(name, healthy), failed(f"{name}2", answer)), left=())
    text = plain_fleet(fleet, width=120)
    assert "[bold]<script>|*x*\ufffd[31m" in text
    assert "\x1b" not in text
    markdown = render_fleet_markdown(fleet)
    assert "\\[bold\\]\\<script>\\|\\*x\\*" in markdown
    assert "\x1b" not in markdown
    assert make_cells(fleet.operators[0], healthy, BEGAN)[3] == "-"
