"""The manual's index and pictures."""

import re
import struct
from pathlib import Path
from typing import Final
from xml.etree import ElementTree as ET

import pytest

from advisor.cli.manual import CONTRIBUTOR_PAGES
from fakes.paths import ROOT
from scripts.manual_pages import read_section
from tests.browser.pictures import LARGEST_BYTES, PICTURES, SHOWN

DOCS: Final = ROOT / "docs"
INDEX: Final = DOCS / "README.md"
LINE: Final = re.compile(r"^- \[[^\]]+\]\(([^)]+\.md)\): .+$", re.MULTILINE)
SVG: Final = "{http://www.w3.org/2000/svg}"
DRAWN: Final = sorted((DOCS / "diagrams").glob("*.svg"))
MAX_BYTES: Final = 16_000


def linked(page: Path) -> list[Path]:
    """Return the pages that a page links to."""
    found = re.findall(r"\]\(([^)#:]+\.md)", page.read_text(encoding="utf-8"))
    return [(page.parent / link).resolve() for link in found]


def test_every_page_is_listed_once_for_users_or_for_contributors() -> None:
    listed = [DOCS / target for target in LINE.findall(INDEX.read_text(encoding="utf-8"))]
    pages = {page for page in DOCS.rglob("*.md") if page.parent.name != "findings"}
    contributing = [ROOT / target for target in LINE.findall((ROOT / "CONTRIBUTING.md").read_text(encoding="utf-8"))]
    assert {page.stem for page in contributing} == {Path(name).name for name in CONTRIBUTOR_PAGES}
    assert sorted(listed + contributing) == sorted(pages - {INDEX} | {DOCS / "findings" / "README.md"})


def test_manual_quotes_the_measured_noise_of_equal_runs() -> None:
    table = read_section("validation/fidelity", "noise-of-equal-runs")
    (median,) = set(re.findall(r"^\| \w+_seconds_mean \| \d+ \| (\d+%)", table, re.MULTILINE))
    assert re.findall(r"\d+%", read_section("forecast", "noise"))[0] == median


def test_index_goes_from_start_to_reference() -> None:
    parts = re.findall(r"^## (.+)", INDEX.read_text(encoding="utf-8"), re.MULTILINE)
    assert parts == ["Start", "Tasks", "Explanation", "Reference"]


def test_readme_and_index_link_to_each_other() -> None:
    assert INDEX in linked(ROOT / "README.md")
    assert ROOT / "README.md" in linked(INDEX)


def test_screenshots_have_expected_dimensions_and_are_small() -> None:
    for name, picture in SHOWN.items():
        data = (PICTURES / name).read_bytes()
        assert len(data) < LARGEST_BYTES, name
        assert data[:8] == b"\x89PNG\r\n\x1a\n"
        assert struct.unpack(">II", data[16:24]) == (picture.width, picture.height), name
    assert {path.name for path in PICTURES.glob("*.png")} == set(SHOWN)


def test_every_picture_is_used_with_alt_text() -> None:
    pages = [ROOT / "README.md", *DOCS.rglob("*.md")]
    shown = {
        (page.parent / target).resolve(): words
        for page in pages
        for words, target in re.findall(r"!\[([^\]]*)\]\(([^)]+)\)", page.read_text(encoding="utf-8"))
    }
    there = {path for folder in ("pictures", "diagrams") for path in (DOCS / folder).iterdir()}
    assert there == set(shown)
    assert all(shown.values())


@pytest.mark.parametrize("path", DRAWN, ids=lambda path: path.stem)
def test_diagram_is_accessible_static_and_small(path: Path) -> None:
    root = ET.fromstring(path.read_text(encoding="utf-8"))
    assert len(path.read_bytes()) < MAX_BYTES
    named = {
        element.get("id"): element.text
        for element in (root.find(f"{SVG}title"), root.find(f"{SVG}desc"))
        if element is not None
    }
    assert root.get("role") == "img"
    assert set((root.get("aria-labelledby") or "").split()) == set(named)
    assert all(named.values())
    width, height = root.get("width"), root.get("height")
    background = root.find(f"{SVG}rect")
    assert background is not None
    assert (background.get("width"), background.get("height")) == (width, height)
    assert {element.tag.removeprefix(SVG) for element in root.iter()}.isdisjoint(
        {"script", "style", "image", "foreignObject"}
    )
