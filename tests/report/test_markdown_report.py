import re
from itertools import pairwise
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.advice import Patch
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.report.rendering.markdown_text import escape_markdown
from advisor.report.rendering.markup import printable
from fakes.paths import ROOT
from tests.recorded_reports import report_on
from tests.report.forms import render_markdown_report
from tests.report.hostile import TEXT, hostile
from tests.report.markup import OWN_HTML, PARSER, tokens
from tests.support import Golden


@pytest.fixture(scope="module")
def example() -> Report:
    """The report on the example that the package ships."""
    return report_on(ROOT / "advisor" / "examples" / "saturated-one-worker")


def test_example_matches_golden(example: Report, golden: Golden) -> None:
    golden.check("report/saturated-one-worker.md", render_markdown_report(example))


@pytest.mark.parametrize("name", ["throttled-one-worker", "standby-replica", "hot-key-big-scale-up"])
def test_other_recordings_match_golden(name: str, data: Path, golden: Golden) -> None:
    report = report_on(data / "recordings" / name)
    golden.check(f"report/{name}.md", render_markdown_report(report))


def test_hostile_text_creates_no_markup(example: Report) -> None:
    text = render_markdown_report(hostile(example))
    found = tokens(text)
    assert {token.type for token in found} & {"link_open", "image", "s_open", "em_open", "blockquote_open"} == set()
    for token in found:
        if token.type in ("html_inline", "html_block"):
            assert OWN_HTML.fullmatch(token.content), token.content
        if token.type == "text":
            assert not re.search(r"@\w|#\d|://|www\.", token.content)
    headings = [after.content for token, after in pairwise(found) if token.type == "heading_open"]
    own = {token.content for token in tokens(render_markdown_report(example)) if token.type == "inline"}
    assert set(headings[1:]) - own <= {"About the input"}


def test_hostile_text_keeps_table_columns(example: Report) -> None:
    widths: list[int] = []
    for token in tokens(render_markdown_report(hostile(example))):
        if token.type == "tr_open":
            widths.append(0)
        elif token.type in ("th_open", "td_open"):
            widths[-1] += 1
    lines = [line for line in render_markdown_report(hostile(example)).splitlines() if line.startswith("| ")]
    assert len(widths) == len([line for line in lines if not line.startswith("| ---")])
    for line in lines:
        assert len(re.findall(r"(?<!\\)\|", line)) - 1 in widths


@given(st.text())
def test_any_escaped_text_renders_as_itself(text: str) -> None:
    (*_, item) = [token for token in PARSER.parse(f"- x {escape_markdown(text)}.") if token.type == "inline"]
    shown = "".join(child.content for child in item.children or () if child.type == "text")
    assert {child.type for child in item.children or ()} <= {"text", "html_inline"}
    assert shown == f"x {' '.join(printable(text).split())}."


@pytest.mark.parametrize(
    "text", ["# a", "- a", "+ a", "> a", "1. a", "12) a", "===", "---", "* a", "    a", "```", "~~~"]
)
def test_escaped_line_start_creates_no_block(text: str) -> None:
    found = PARSER.parse(escape_markdown(text))
    assert [token.type for token in found] == ["paragraph_open", "inline", "paragraph_close"]
    assert "".join(token.content for token in found[1].children or () if token.type == "text") == text.strip()


def test_backticks_in_patch_do_not_end_the_fence(example: Report) -> None:
    patch = Patch(kind="other", title="a & b", text="x: 1\n````\n# no heading\n")
    advice = msgspec.structs.replace(example.advice, patches=(patch,))
    text = render_markdown_report(msgspec.structs.replace(example, advice=advice))
    assert "<summary>Patch: a &amp; b</summary>\n\n`````\nx: 1\n````\n# no heading\n`````\n" in text


def test_code_with_backticks_stays_code(example: Report) -> None:
    keys = tuple(msgspec.structs.replace(key, name=name) for key, name in zip(example.keys, ("a``b", ""), strict=False))
    text = render_markdown_report(msgspec.structs.replace(example, keys=keys, namespaces=()))
    codes = [token.content for token in tokens(text) if token.type == "code_inline"]
    assert f"raycluster {keys[0].namespace}/a``b" in codes


def test_only_twenty_costliest_episodes_are_listed(example: Report) -> None:
    verdict = next(episode for episode in example.episodes if episode.is_verdict)
    other = msgspec.structs.replace(verdict, is_verdict=False)
    many = tuple(
        msgspec.structs.replace(
            verdict if index == 7 else other,
            episode=Episode(EpisodeKind.LOAD, Window(1e9 + index, 1e9 + index + 1), ""),
            lost_seconds=0.0 if index == 7 else float(index),
        )
        for index in range(50)
    )
    source = msgspec.structs.replace(example.source, window=Window(1e9, 1e9 + 50))
    text = render_markdown_report(msgspec.structs.replace(example, episodes=many, source=source))
    section = text.partition("### Periods\n\n")[2].partition("\n\n###")[0]
    rows = [line for line in section.splitlines() if "workers-saturated" in line]
    assert len(rows) == 20
    assert rows[0].startswith("| **load** (measured) | 01:46:47 UTC |")
    assert rows[-1].startswith("| load | 01:47:29 UTC |")
    assert "\n\n30 more periods had less waiting.\n" in text


@pytest.mark.parametrize("name", ["slow-dashboard", "verbose-log", "retry-bucket-classic-queue"])
@pytest.mark.long
def test_report_fits_a_github_comment(name: str, shared: Path) -> None:
    """GitHub allows 65,536 characters."""
    report = report_on(shared / "recordings" / name)
    assert len(render_markdown_report(report)) < 30_000


def test_escaping_loses_no_text(example: Report) -> None:
    shown = "".join(token.content for token in tokens(render_markdown_report(hostile(example))) if token.type == "text")
    assert " ".join(TEXT.split()) in shown
