"""The command that shows the manual."""

import re
from pathlib import Path

import pytest

import advisor
from advisor.cli import manual
from advisor.cli.manual import find_pages
from advisor.cli.manual_search import split_sections
from fakes.paths import ROOT
from tests.support import run

Capture = pytest.CaptureFixture[str]
VALIDATION_PAGES = manual._NOT_INSTALLED


@pytest.mark.long
def test_every_page_is_there_outside_a_checkout(
    capsys: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for page in (ROOT / "docs").rglob("*.md"):
        if page.stem in VALIDATION_PAGES:
            continue
        assert run("docs", page.relative_to(ROOT).as_posix()) == 0
        assert capsys.readouterr().out == page.read_text(encoding="utf-8")


@pytest.mark.long
def test_every_page_is_found_by_the_name_of_its_file(capsys: Capture) -> None:
    for page in find_pages().values():
        if page.stem == "README":
            continue
        for name in (page.stem, page.name):
            assert run("docs", name) == 0
            assert capsys.readouterr().out == page.read_text(encoding="utf-8"), name


@pytest.mark.parametrize("command", ["docs", "explain"])
@pytest.mark.long
def test_pages_for_contributors_are_not_searched(command: str) -> None:
    assert run("docs", "architecture", "packages-and-layers") == 0
    assert run(command, "packages-and-layers") == 2


@pytest.mark.parametrize("name", VALIDATION_PAGES)
@pytest.mark.parametrize("address", ["{}", "docs/{}.md", "docs/validation/{}.md"])
def test_validation_page_is_shown_in_a_checkout(name, address, capsys, monkeypatch):
    monkeypatch.setattr(manual, "_PACKAGE", ROOT / "advisor")
    assert run("docs", address.format(name)) == 0
    assert capsys.readouterr().out == (ROOT / VALIDATION_PAGES[name]).read_text(encoding="utf-8")


@pytest.mark.parametrize("name", VALIDATION_PAGES)
@pytest.mark.parametrize("address", ["{}", "docs/{}.md#a-section", "docs/validation/{}.md"])
def test_installed_package_points_to_validation_page(name, address, capsys, monkeypatch, tmp_path):
    (tmp_path / "docs").mkdir()
    monkeypatch.setattr(manual, "_PACKAGE", tmp_path)
    assert run("docs", address.format(name)) == 0
    assert VALIDATION_PAGES[name] in capsys.readouterr().out


@pytest.mark.parametrize("name", [*manual._OLD_NAMES, "docs/chart.md#an-old-section", "access/bearer-token"])
def test_old_page_name_shows_its_new_place(name, capsys):
    assert run("docs", name) == 0
    assert capsys.readouterr().out.startswith("#")


@pytest.mark.parametrize(("old", "new"), manual._OLD_SECTIONS.items())
@pytest.mark.long
def test_old_section_shows_its_new_place(old, new, capsys):
    assert run("docs", new) == 0
    expected = capsys.readouterr().out
    assert run("docs", *old.split("#")) == 0
    assert capsys.readouterr().out == expected


def test_the_index_lists_pages_by_the_names_that_the_command_takes(capsys: Capture) -> None:
    assert run("docs") == 0
    names = set(re.findall(r"^- \[(.+?)\]", capsys.readouterr().out, re.MULTILINE))
    assert {"install", "findings"} <= names <= {*find_pages(), *VALIDATION_PAGES}


@pytest.mark.parametrize("words", [("install", "helm-chart"), ("install", "Helm chart"), ("install.md#helm-chart",)])
def test_a_section_comes_with_its_subsections(words: tuple[str, ...], capsys: Capture) -> None:
    assert run("docs", *words) == 0
    text = capsys.readouterr().out
    assert text.startswith("## Helm chart\n")
    assert "\n### Chart values\n" in text
    assert "\n## " not in text


def test_a_comment_in_code_is_no_heading() -> None:
    text = "## A\n```sh\n# comment\n```\n"
    assert split_sections(text) == {"a": text}


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        (("instal",), "did you mean install?"),
        (("install", "uninstal"), "did you mean uninstall?"),
        (("install", "xyz"), "sections are install, python-package, "),
        (("../CHANGELOG.md",), "pages are "),
    ],
)
def test_an_unknown_name_gets_a_hint(words: tuple[str, ...], hint: str, capsys: Capture) -> None:
    assert run("docs", *words) == 2
    assert f"hint: {hint}" in capsys.readouterr().err


@pytest.mark.long
def test_sections_that_help_and_errors_name_exist() -> None:
    source = "".join(path.read_text(encoding="utf-8") for path in Path(advisor.__file__).parent.rglob("*.py"))
    named = set(re.findall(r"`kuberay-advisor (docs [a-z -]+)`", source))
    assert "docs formats facts-file" in named
    for command in named:
        assert run(*command.split()) == 0, command


def test_a_terminal_gets_rendered_text_with_nothing_cut_off(capsys: Capture, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"TTY_COMPATIBLE": "1", "TERM": "xterm", "COLUMNS": "80"}.items():
        monkeypatch.setenv(name, value)
    assert run("docs", "analyze", "stores") == 0
    text = capsys.readouterr().out
    assert "Mimir" in text
    assert [mark for mark in ("## ", "**", "`", "| ---", "…") if mark in text] == []
