"""The manual's commands do what it shows; CONTRIBUTING.md says how to mark them."""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

import click
import pytest

from advisor.cli.commands import cli
from advisor.service.store.store import Store
from tests.docs.pages import BLOCK, PAGES, read_section
from tests.ports import free_port
from tests.support import HANG_SECONDS, PATIENT_MAIN, ROOT, find_tool, run

pytestmark = pytest.mark.slow

SECTIONS: Final = {
    f"{page.stem}: {text.splitlines()[0]}": text
    for page in PAGES
    for text in page.read_text(encoding="utf-8").split("\n## ")
    if "```console" in text
}
PROGRAM: Final = f'kuberay-advisor() {{ "{sys.executable}" -Pc "{PATIENT_MAIN}" "$@"; }}\n'
SIDECAR_PORT: Final = 8090
PORTS: Final = (8080, SIDECAR_PORT, 8095, 9090)
TIMEOUT_SECONDS: Final = 2 * HANG_SECONDS
RETRIES: Final = 20
"""Retries for a command that reads a sidecar, which needs longer to collect its data on a slow machine."""


def matches(shown: str, printed: str, mark: str) -> bool:
    """Whether the output equals the lines shown; ``...`` matches any lines."""
    if mark == "numbers vary":
        shown, printed = (re.sub(r"\d[\d,.]*", "0", text) for text in (shown, printed))
    pattern = "".join(r"(?:.*\n)*" if line == "..." else rf"{re.escape(line)} *\n" for line in shown.splitlines())
    return re.fullmatch(pattern, printed.rstrip() + "\n") is not None


def interrupt(process: subprocess.Popen[bytes]) -> None:
    """Press Ctrl-C in a command that must still be running."""
    assert process.poll() is None, f"{process.args} ended by itself"
    os.killpg(process.pid, signal.SIGINT)
    try:
        process.wait(TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        raise


def run_command(command: str, shown: str, mark: str, log: Path, background: ExitStack) -> None:
    """Run a command in its log's folder and check its output.

    Wait until it exits or, if it ends with ``&``, until it has printed the lines shown.
    """
    # The package that these tests import, be it the wheel or the source tree.
    environ = {**os.environ, "COLUMNS": "120", "PYTHONPATH": str(Path(sys.modules["advisor"].__path__[0]).parent)}
    shell = ["bash", "-c", PROGRAM + command.removesuffix("&")]
    with log.open("wb") as file:
        options = {"cwd": log.parent, "env": environ, "stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
        if command.endswith("&"):
            process = subprocess.Popen(shell, start_new_session=True, **options)
            background.callback(interrupt, process)
            shown, deadline = f"{shown}...", time.monotonic() + TIMEOUT_SECONDS
            while not matches(shown, log.read_text(), mark) and process.poll() is None and time.monotonic() < deadline:
                time.sleep(0.05)
        else:
            done = subprocess.run(shell, timeout=TIMEOUT_SECONDS, check=False, **options)
            assert done.returncode == 0, f"$ {command}\n{log.read_text()}"
    assert matches(shown or "...", log.read_text(), mark), f"$ {command}\n{log.read_text()}"


def reads_sidecar(command: str, port: int) -> bool:
    return f"http://127.0.0.1:{port}" in command and not command.endswith("&")


def retry(attempt: Callable[[], None], retries: int) -> None:
    for _ in range(retries):
        try:
            return attempt()
        except AssertionError:
            time.sleep(3.0)
    return attempt()


def run_section(text: str, folder: Path) -> None:
    """Run the commands in order, as in a checkout but on free ports."""
    for name in ("advisor/examples", "tests/data/recordings"):
        (folder / name).parent.mkdir(parents=True)
        (folder / name).symlink_to(ROOT / name)
    shutil.copy(ROOT / "tests/data/inject/kustomize-install.yaml", folder / "operator.yaml")
    Store.open(folder / "history.db", now=time.time()).close()
    ports = {port: free_port() for port in PORTS}
    for port, free in ports.items():
        text = re.sub(rf"\b{port}\b", str(free), text)
    with ExitStack() as background:
        for number, (mark, language, block) in enumerate(BLOCK.findall(text.replace("\\\n", ""))):
            if mark.startswith("file: "):
                (folder / mark.removeprefix("file: ")).write_text(block, encoding="utf-8")
            if language == "console":
                assert block.startswith("$ "), block
                for step, (command, shown) in enumerate(re.findall(r"\$ (.*)\n((?:(?!\$ ).*\n)*)", block)):
                    attempt = partial(
                        run_command, command, shown, mark, folder / f".output-{number}-{step}", background
                    )
                    retry(attempt, RETRIES if shown and reads_sidecar(command, ports[SIDECAR_PORT]) else 0)


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Future[None]]]:
    """Sections run in parallel, since the long ones mostly wait."""
    for program in ("curl", "prometheus", "promtool", "sqlite3"):
        find_tool(program)
    with ThreadPoolExecutor(3) as pool:
        yield {name: pool.submit(run_section, text, tmp_path_factory.mktemp("docs")) for name, text in SECTIONS.items()}


@pytest.mark.parametrize("name", SECTIONS)
def test_commands_print_what_is_shown(runs: dict[str, Future[None]], name: str) -> None:
    runs[name].result()


@pytest.mark.parametrize("block", ["$ echo 1\n2", "$ seq 2\n1", "$ seq 2\n...\n2\n...\n1", "$ false", "$ true &\nup"])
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
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(encoding="utf-8"), re.MULTILINE)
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
