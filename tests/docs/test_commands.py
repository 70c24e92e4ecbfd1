"""The manual's commands do what it shows; CONTRIBUTING.md says how to mark them."""

import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Final

import click
import pytest

from advisor.cli.commands import cli
from fakes.paths import ROOT
from scripts.manual_pages import BLOCK, PAGES, read_section
from tests.docs.examples import list_sections, run_section
from tests.support import find_tool, golden_from, run

pytestmark = pytest.mark.untraced

SECTIONS: Final = list_sections()


@pytest.fixture(scope="module")
def runs(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Future[str]]]:
    """The selected sections run in parallel, since the long ones mostly wait."""
    for program in ("curl", "prometheus", "promtool", "sqlite3"):
        find_tool(program)
    update = golden_from(os.environ, ROOT).update
    selected = [item for item in request.session.items if item.name.startswith("test_commands_print_what_is_shown[")]
    names = [item.callspec.params["name"] for item in selected]
    with ThreadPoolExecutor(3) as pool:
        yield {
            name: pool.submit(run_section, SECTIONS[name].text, tmp_path_factory.mktemp("docs"), update=update)
            for name in names
        }


@pytest.mark.parametrize("name", SECTIONS)
@pytest.mark.long_except("README: Who waits for the operator, and why?")
def test_commands_print_what_is_shown(runs: dict[str, Future[str]], name: str) -> None:
    page, text = SECTIONS[name]
    updated = runs[name].result()
    if updated != text:  # only with UPDATE_GOLDEN=1
        page.write_text(page.read_text(encoding="utf-8").replace(text, updated), encoding="utf-8")


@pytest.mark.parametrize(
    ("shown", "updated"),
    [("old\n", "first line\nsecond line\n"), ("...\nsecond lime\n", "...\nsecond line\n"), ("", "")],
)
def test_update_shows_the_new_output_and_keeps_omissions(tmp_path: Path, shown: str, updated: str) -> None:
    block = "```console\n$ echo first line; \\\n  echo second line\n{}```\n"
    assert run_section(block.format(shown), tmp_path, update=True) == block.format(updated)


@pytest.mark.parametrize("block", ["$ echo 1\n2", "$ seq 2\n1", "$ seq 2\n...\n2\n...\n1", "$ false", "$ true &\nup"])
@pytest.mark.long
def test_failing_command_or_wrong_output_fails_the_section(tmp_path: Path, block: str) -> None:
    with pytest.raises(AssertionError):
        run_section(f"```console\n{block}\n```\n", tmp_path)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_unexecuted_commands_have_valid_syntax_options_and_targets(page: Path) -> None:
    text = page.read_text(encoding="utf-8").replace("\\\n", "")
    script = "".join(block for _, language, block in BLOCK.findall(text) if language == "sh")
    subprocess.run(["bash", "-n"], input=script, text=True, check=True)
    assert not re.findall(r"^(?:kuberay-advisor|curl|sqlite3) .*", script, re.MULTILINE), "run it in a console block"
    lines = "\n".join([script, *re.findall(r"`([^`\n]+)`", BLOCK.sub("", text))])
    makefiles = "".join((ROOT / name).read_text(encoding="utf-8") for name in ("Makefile", "lab/Makefile"))
    targets = re.findall(r"^([a-z-]+):", makefiles, re.MULTILINE)
    assert set(" ".join(re.findall(r"^make((?: [a-z-]+)+)", lines, re.MULTILINE)).split()) <= set(targets)
    for name, rest in re.findall(r"(?:^|\| |kubectl )kuberay-advisor ([a-z]+)([^|#\n]*)", lines, re.MULTILINE):
        command = cli.get_command(click.Context(cli), name)
        assert command is not None, name
        known = {flag for param in command.params for flag in (*param.opts, *param.secondary_opts)} | {"--help"}
        assert set(re.findall(r" (--[a-z][\w-]*)", re.sub("'.*?'", "", rest))) <= known, rest


@pytest.mark.parametrize(("anchor", "url"), [("stores", ""), ("authentication", "https://prometheus.example.com")])
def test_options_of_stores_are_accepted(anchor: str, url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each row runs with --explain-queries, so nothing is sent."""
    monkeypatch.chdir(tmp_path)
    for name in ("token", "password", "client.pem", "client.key", "ca.pem"):
        Path(name).write_text("x", encoding="utf-8")
    rows = re.findall(r"^\| [^|]+ \| `(.+?)` \|", read_section("analyze", anchor).partition("| --- |")[2], re.MULTILINE)
    assert rows
    for row in rows:
        assert run("analyze", "--prometheus", *shlex.split(f"{url} {row}"), "--explain-queries") == 0, row
