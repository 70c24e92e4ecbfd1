"""Shared helpers: shared data, golden files and skipping."""

import contextlib
import dataclasses
import difflib
import importlib.util
import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from types import ModuleType
from typing import Final, NoReturn

import pytest

from advisor.cli import main
from fakes.paths import ROOT
from fakes.programs import MissingToolError, find_program

SHARED: Final = ROOT / "tests" / "shared"
EXTERNAL: Final = [Path(folder)] if (folder := os.environ.get("ADVISOR_SHARED")) else []
"""The folder with further data that the caller names, if any; see tests/shared/README.md."""
MISSING_PROGRAM: Final = "missing program"
FAST_GO: Final = {"GOGC": "800", "GOMAXPROCS": "1"}
"""Environment in which short-lived Go programs, such as promtool and helm, need a third less CPU time."""
UNSIMULATED_FLAG: Final = "--set=policy.most_simulated_pods=0"
PATIENT_SCRAPES: Final = {"_LATE_SECONDS": 60.0, "_TIMEOUT_SHARE": 1000.0}
"""Limits of advisor.sources.metrics.scraping under which a busy machine loses no scrape, even at short intervals."""
PATIENT_MAIN: Final = (
    f"from advisor.sources.metrics import scraping; vars(scraping).update({PATIENT_SCRAPES}); "
    "from advisor.cli import main; main()"
)
"""The command with those limits, for `python -c`."""


def run(*args: str) -> int:
    """Run the command in this process and return its exit code."""
    with pytest.raises(SystemExit) as exit_request:
        main(list(args))
    code = exit_request.value.code
    assert isinstance(code, int)
    return code


def import_file(path: Path) -> ModuleType:
    """Return a script as a new module, whose functions a test may replace."""
    spec = importlib.util.spec_from_file_location(path.stem, path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@dataclasses.dataclass(frozen=True)
class Golden:
    """Compares whole texts with files in one folder, or rewrites those files."""

    folder: Path
    update: bool = False

    def check(self, name: str, text: str) -> None:
        """Fail, with a diff, unless the file ``name`` holds exactly ``text``."""
        path = self.folder / name
        if self.update:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(text.encode())
            return
        if not path.is_file():
            pytest.fail(f"golden file {name} does not exist; UPDATE_GOLDEN=1 writes it", pytrace=False)
        # Read bytes, so that line endings are not translated.
        wanted = path.read_bytes().decode()
        if text != wanted:
            lines = difflib.unified_diff(
                wanted.splitlines(keepends=True), text.splitlines(keepends=True), f"golden/{name}", "this run"
            )
            diff = "".join(line if line.endswith("\n") else f"{line}\n\\ no line end\n" for line in lines)
            pytest.fail(f"{name} differs; UPDATE_GOLDEN=1 accepts the new text\n{diff}", pytrace=False)

    def check_page(self, name: str, html: str) -> None:
        """Compare a page without its stylesheet, which no golden file repeats."""
        html = re.sub(r"<style>.*?</style>", "<style></style>", html, flags=re.DOTALL)
        self.check(name, re.sub(r"sha256-[\w+/=]+", "sha256-", html))


def golden_from(environ: Mapping[str, str], folder: Path) -> Golden:
    """Return the golden files; UPDATE_GOLDEN=1 rewrites them, and fails in CI."""
    update = environ.get("UPDATE_GOLDEN") == "1"
    if update and environ.get("CI") == "true":
        pytest.fail("UPDATE_GOLDEN=1 would accept anything; CI only compares", pytrace=False)
    return Golden(folder, update=update)


def leave_out(environ: Mapping[str, str], reason: str) -> NoReturn:
    """Skip a test that needs a missing program.

    In CI (CI=true), fail instead, so that no check is skipped unnoticed.
    """
    if environ.get("CI") == "true":
        pytest.fail(reason, pytrace=False)
    pytest.skip(f"{MISSING_PROGRAM}: {reason}")


def skip_unless_linux() -> None:
    """Skip a test that needs /proc or another feature of Linux."""
    if sys.platform != "linux":
        pytest.skip("needs Linux")


@contextlib.contextmanager
def leaving_out_missing_programs() -> Iterator[None]:
    """Leave the test out if the block misses a program."""
    try:
        yield
    except MissingToolError as missing:
        leave_out(os.environ, str(missing))


def find_tool(name: str) -> str:
    """Find a program from `make tools` or PATH, or skip the test."""
    with leaving_out_missing_programs():
        return find_program(name)


def link_entries(folders: Iterable[Path], target: Path) -> Path:
    """Link the data sets of several folders into ``target``; later folders win."""
    entries = {entry.relative_to(folder): entry for folder in folders for entry in folder.glob("*/*")}
    for name, entry in entries.items():
        (target / name.parent).mkdir(exist_ok=True)
        (target / name).symlink_to(entry.resolve())
    return target
