"""The manual matches the program."""

import importlib
import re
import sys
from functools import cache
from pathlib import Path
from types import ModuleType

import click
import pytest

from advisor import errors
from advisor.cli import entry
from advisor.cli.commands import cli
from advisor.cli.entry import FOUND
from advisor.cli.manual import split_sections
from advisor.diagnosis.findings import RULES
from advisor.errors import AdvisorError
from advisor.knowledge import METRICS
from advisor.model.finding import FindingCode
from fakes.paths import ROOT
from scripts.manual_pages import PAGES, read_section

LINK = re.compile(r"\]\((?!https?://)([^)#\s]*)(?:#([^)]*))?\)")
CODE = re.compile(r"^```.*?^```$|`[^`\n]+`", re.MULTILINE | re.DOTALL)


def without_code(text: str) -> str:
    """Remove code blocks and inline code, whose brackets are not links."""
    return CODE.sub("", text)


@cache
def anchors(page: Path) -> set[str]:
    """Return the anchors that a Git host generates for a page's headings."""
    return set(split_sections(page.read_text(encoding="utf-8")))


@pytest.fixture(scope="module")
def generator() -> ModuleType:
    """The script that writes the generated pages."""
    with pytest.MonkeyPatch.context() as patch:
        # Last on the path, so that the installed product is still the one imported.
        patch.setattr(sys, "path", [*sys.path, str(ROOT)])
        return importlib.import_module("scripts.generate_docs")


@pytest.mark.long
def test_generated_pages_are_not_stale(generator: ModuleType, capsys: pytest.CaptureFixture[str]) -> None:
    assert generator.main(["--check"]) == 0, capsys.readouterr().err


@pytest.mark.long
def test_check_fails_on_missing_or_stale_pages_without_writing(
    generator: ModuleType, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(generator, "ROOT", tmp_path)
    assert generator.main(["--check"]) == 1
    assert list(tmp_path.iterdir()) == []
    assert generator.main([]) == 0
    assert generator.main(["--check"]) == 0
    (tmp_path / "docs" / "cli.md").write_text("old", encoding="utf-8")
    capsys.readouterr()
    assert generator.main(["--check"]) == 1
    assert re.fullmatch(r"docs/cli\.md: .*scripts\.generate_docs\n", capsys.readouterr().err)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_relative_links_and_anchors_exist(page: Path) -> None:
    for target, anchor in LINK.findall(without_code(page.read_text(encoding="utf-8"))):
        found = (page.parent / target).resolve() if target else page
        assert found.exists(), target
        if anchor and found.suffix == ".md":
            assert anchor in anchors(found), f"{target}#{anchor}"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_no_merge_conflict_is_left(page: Path) -> None:
    assert not re.findall(r"^(?:<{7}|>{7}) .*", page.read_text(encoding="utf-8"), re.MULTILINE)


def test_decision_table_lists_every_finding_except_metrics_missing() -> None:
    page = read_section("report", "decision-table")
    for rule in RULES:
        if rule.code != "metrics-missing":
            assert f"[{rule.code.value}](findings/{rule.code.value}.md)" in page


def test_each_exit_code_is_documented() -> None:
    page = read_section("analyze", "exit-codes")
    rows = {int(code) for code in re.findall(r"^\| (\d+) \|", page, re.MULTILINE)}
    tree = {var.exit_code for var in vars(errors).values() if isinstance(var, type) and issubclass(var, AdvisorError)}
    assert rows == {0, FOUND, entry.INTERRUPTED, entry.READER_LEFT, entry.TERMINATED, *tree}


def test_the_readme_has_the_measured_numbers_of_failed_jobs() -> None:
    quoted = re.findall(r"\*\*(\d+ of \d+)\*\*", (ROOT / "README.md").read_text(encoding="utf-8"))
    measured = re.findall(r"\| (\d+ of \d+) \|", read_section("accuracy", "failures-by-a-late-operator"))
    assert quoted[:2] == measured != []


def test_the_readme_shows_demo_and_test() -> None:
    found = re.findall(r"^make ([a-z-]+)", (ROOT / "README.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert {"demo", "test"} <= set(found)


@pytest.mark.parametrize("folder", ["advisor", "dashboards", "helm", "rules", "scripts"])
@pytest.mark.long_except("scripts")
def test_pages_named_in_other_files_exist(folder: str) -> None:
    for path in (ROOT / folder).rglob("*"):
        if path.suffix in {".py", ".yaml", ".json", ".txt", ".tpl"}:
            for name, anchor in re.findall(r"(?<![\w/`])(docs/[a-z/-]+\.md)#?([a-z-]*)", path.read_text("utf-8")):
                assert (ROOT / name).is_file(), f"{path}: {name}"
                assert not anchor or anchor in anchors(ROOT / name), f"{path}: {name}#{anchor}"


def test_error_text_has_place_message_and_hint() -> None:
    assert str(AdvisorError("is broken", where="a.om", hint="fix it")) == "a.om: is broken (fix it)"
    assert str(AdvisorError("is broken")) == "is broken"


def test_each_flag_is_documented() -> None:
    page = (ROOT / "docs" / "cli.md").read_text(encoding="utf-8")
    context = click.Context(cli)
    flags = [
        flag
        for name in cli.list_commands(context)
        if (command := cli.get_command(context, name)) is not None
        for parameter in command.params
        if isinstance(parameter, click.Option)
        for flag in parameter.opts
    ]
    assert "--scrape" in flags
    assert [flag for flag in flags if flag not in page] == []


def test_each_finding_has_a_page_and_an_index_entry() -> None:
    folder = ROOT / "docs" / "findings"
    listed = (folder / "README.md").read_text(encoding="utf-8")
    for code in FindingCode:
        assert (folder / f"{code.value}.md").is_file()
        assert f"({code.value}.md)" in listed


def test_each_metric_is_documented() -> None:
    page = (ROOT / "docs" / "metrics.md").read_text(encoding="utf-8")
    assert [metric.name for metric in METRICS if f"`{metric.name}`" not in page] == []
