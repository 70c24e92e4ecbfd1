"""Runs the `console` blocks of the manual; CONTRIBUTING.md says how to mark them."""

import difflib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from advisor.service.store.store import Store
from fakes.paths import ROOT
from fakes.ports import free_port
from fakes.waiting import HANG_SECONDS
from scripts.manual_pages import BLOCK, PAGES
from tests.support import PATIENT_MAIN

PACKAGE: Final = Path(sys.modules["advisor"].__path__[0])
"""The package that the tests import, be it the wheel or the source tree."""
PROGRAMS: Final = f"""
kuberay-advisor() {{ "{sys.executable}" -Pc "{PATIENT_MAIN}" "$@"; }}
.venv-test/bin/python() {{ "{sys.executable}" "$@"; }}
"""
STEP: Final = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
"""A command, which may have several lines, and the output shown below it."""
SIDECAR_PORT: Final = 8090
PORTS: Final = (8080, SIDECAR_PORT, 8095, 9090)
TIMEOUT_SECONDS: Final = 2 * HANG_SECONDS
RETRIES: Final = 20
"""Retries for a command that reads a sidecar, which needs longer to collect its data on a slow machine."""


class Section(NamedTuple):
    """The part of a page whose commands share a folder: a `##` section, or a whole walkthrough."""

    page: Path
    text: str


def list_sections() -> dict[str, Section]:
    """Return the sections that have commands, by a name for their test."""
    sections = {}
    for page in PAGES:
        whole = page.read_text(encoding="utf-8")
        is_walkthrough = page.parent.name == "walkthroughs"
        name = f"walkthrough-{page.stem}" if is_walkthrough else page.stem
        for text in [whole] if is_walkthrough else whole.split("\n## "):
            if "```console" in text:
                sections[f"{name}: {text.splitlines()[0]}"] = Section(page, text)
    return sections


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


def run_command(command: str, shown: str, mark: str, log: Path, background: ExitStack) -> str:
    """Run a command in its log's folder and return its output.

    Wait until it exits or, if it ends with ``&``, until it has printed the lines shown.
    """
    has_own_package = (log.parent / "advisor" / "__init__.py").exists()
    paths = (log.parent, ROOT) if has_own_package else (PACKAGE.parent,)
    environ = {**os.environ, "COLUMNS": "120", "PYTHONPATH": os.pathsep.join(map(str, paths))}
    shell = ["bash", "-c", PROGRAMS + command.removesuffix("&")]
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
    return log.read_text()


def check_command(command: str, shown: str, mark: str, log: Path, background: ExitStack) -> None:
    """Run a command, and fail unless it prints the lines shown."""
    printed = run_command(command, shown, mark, log, background)
    is_open_ended = command.endswith("&") or not shown
    assert matches(f"{shown}..." if is_open_ended else shown, printed, mark), f"$ {command}\n{printed}"


def update_output(shown: str, printed: str, mark: str) -> str:
    """Return the lines to show for an output: all of them or, between ``...``, the most similar ones."""
    if matches(shown, printed, mark):
        return shown
    lines = [line.rstrip() for line in printed.rstrip().splitlines()]
    if "..." not in shown.splitlines():
        return "".join(f"{line}\n" for line in lines)
    updated = ""
    for line in shown.splitlines():
        similar = [] if line == "..." else difflib.get_close_matches(line, lines, n=1, cutoff=0.4)
        updated += f"{similar[0] if similar else line}\n"
    assert matches(updated, printed, mark), f"choose the lines to show by hand:\n{printed}"
    return updated


def reads_sidecar(command: str, port: int) -> bool:
    return f"http://127.0.0.1:{port}" in command and not command.endswith("&")


def retry(attempt: Callable[[], None], retries: int) -> None:
    for _ in range(retries):
        try:
            return attempt()
        except AssertionError:
            time.sleep(3.0)
    return attempt()


def prepare_folder(folder: Path, *, is_edited: bool) -> None:
    """Make a folder look like a checkout; a section that edits the package gets a copy of it."""
    if is_edited:
        shutil.copytree(PACKAGE, folder / "advisor", ignore=shutil.ignore_patterns("examples"))
    for name in ("advisor/examples", "tests/data/recordings", "tests/shared"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).symlink_to(ROOT / name)
    shutil.copy(ROOT / "tests/data/inject/kustomize-install.yaml", folder / "operator.yaml")
    Store.open(folder / "history.db", now=time.time()).close()


def apply_diff(path: Path, diff: str) -> None:
    """Change a file as the lines of a `diff` block say; their old form must be in it once."""
    lines = diff.splitlines(keepends=True)
    old = "".join(line[1:] for line in lines if not line.startswith("+"))
    new = "".join(line[1:] for line in lines if not line.startswith("-"))
    text = path.read_text(encoding="utf-8")
    assert text.count(old) == 1, f"{path.name} does not have these lines once:\n{old}"
    path.write_text(text.replace(old, new), encoding="utf-8")


def run_section(text: str, folder: Path, *, update: bool = False) -> str:
    """Run the commands in order, as in a checkout but on free ports, and return the text.

    With `update`, a command that prints something else does not fail; the text then has its new output.
    """
    prepare_folder(folder, is_edited="<!-- edit: advisor/" in text)
    ports = {port: free_port() for port in PORTS}

    def move_ports(part: str) -> str:
        return re.sub(rf"\b({'|'.join(map(str, PORTS))})\b", lambda port: str(ports[int(port[0])]), part)

    with ExitStack() as background:
        for number, (mark, language, block) in enumerate(BLOCK.findall(text)):
            if mark.startswith("file: "):
                path = folder / mark.removeprefix("file: ")
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(move_ports(block), encoding="utf-8")
            if mark.startswith("edit: "):
                apply_diff(folder / mark.removeprefix("edit: "), block)
            if language != "console":
                continue
            assert block.startswith("$ "), block
            for step, (written, shown) in enumerate(STEP.findall(block)):
                command = move_ports(written.replace("\\\n", ""))
                arguments = (command, move_ports(shown), mark, folder / f".output-{number}-{step}", background)
                # What a server prints depends on its port and on the time, so it is never updated.
                if update and shown and command == written.replace("\\\n", "") and not command.endswith("&"):
                    output = update_output(shown, run_command(*arguments), mark)
                    text = text.replace(f"$ {written}\n{shown}", f"$ {written}\n{output}", 1)
                else:
                    is_early = bool(shown) and reads_sidecar(command, ports[SIDECAR_PORT])
                    retry(partial(check_command, *arguments), RETRIES if is_early else 0)
    return text
