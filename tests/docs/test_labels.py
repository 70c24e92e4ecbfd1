"""`explain` knows the words that reports, pages and notices print as labels."""

import inspect
import re
from typing import Final

import pytest

from advisor.cli import manual_search
from advisor.cli.manual import find_pages
from advisor.cli.manual_search import search_manual
from advisor.model.advice import RecommendationState, Status
from advisor.model.incident import Category
from advisor.model.reason import ReasonKind
from advisor.report.summary import entries
from advisor.service.state.notices import NoticeKind
from scripts.manual_pages import read_section
from tests.support import run

_WRITTEN_LINES: Final = re.findall(r'Entry\(\s*"([^"]+)"', inspect.getsource(entries))
_COMPUTED_LINES: Final = ("Before", "Phases", "Finding", "Earlier", "Failed", "Starved")
_LABELS: Final = {
    "report the-state": ("CRITICAL", "WARNING", "WAS CRITICAL", "WAS WARNING", "OK"),
    "report the-lines": (*_WRITTEN_LINES, *_COMPUTED_LINES),
    "reasons reasons": tuple(ReasonKind),
    "incidents the-operator-delay": tuple(Category),
    "recommendation states": tuple(RecommendationState),
    "recommendation status": tuple(Status),
    "service states": ("critical", "warning", "ok", "unknown"),
    "service changes-of-settings": ("waiting", "better", "the same", "worse", "not comparable"),
    "service notifications": tuple(NoticeKind),
}
"""The labels, by the page and section that explain them."""


def test_explain_outlook_shows_its_row_and_no_other(capsys: pytest.CaptureFixture[str]) -> None:
    assert "Outlook" in _WRITTEN_LINES
    assert run("explain", "outlook") == 0
    text = capsys.readouterr().out
    assert text.startswith("From `kuberay-advisor docs report the-lines`:\n\n**Outlook**: For an incident")
    assert text.count("**") == 2


def test_explain_shows_owner_and_fix_of_a_reason(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("explain", "container-config") == 0
    assert re.search(r"^- owner: workload\n- fix: Check what the message names", capsys.readouterr().out, re.MULTILINE)


@pytest.mark.parametrize("section", _LABELS)
@pytest.mark.long
def test_each_label_is_found_in_its_section(section: str) -> None:
    name = section.split()[0]
    pages = {name: find_pages()[name]}
    source = f"From `kuberay-advisor docs {section}`:\n\n**"
    assert [label for label in _LABELS[section] if source not in search_manual(label, pages)] == []


@pytest.mark.parametrize(("page", "anchor"), manual_search._LABEL_TABLES)
def test_each_searched_section_has_a_table(page: str, anchor: str) -> None:
    assert "\n| --- |" in read_section(page, anchor)


@pytest.mark.parametrize("term", ["at best", "confidence", "For the teams", "given up", "in time", "worker-seconds"])
def test_glossary_has_the_words_of_pages(term: str) -> None:
    assert search_manual(term, {"concepts": find_pages()["concepts"]}).startswith("**")
