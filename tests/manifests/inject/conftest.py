import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from fakes.waiting import HANG_SECONDS

Command = Callable[..., "subprocess.CompletedProcess[bytes]"]
"""Runs the command with these arguments; ``given`` is its standard input."""


@pytest.fixture
def executable(tmp_path: Path) -> Path:
    """Write the command as an executable script; it gets this ``sys.path`` to find the sources."""
    path = tmp_path / "kuberay-advisor"
    program = f"import sys; sys.path[:] = {sys.path!r}; from advisor.cli import main; main()"
    path.write_text(f"#!{sys.executable}\n{program}\n", encoding="utf-8")
    path.chmod(0o755)
    return path


@pytest.fixture
def command(executable: Path) -> Command:
    """Return a function that runs the command in a subprocess."""

    def call(*args: str, given: bytes) -> "subprocess.CompletedProcess[bytes]":
        return subprocess.run([executable, *args], input=given, capture_output=True, check=False, timeout=HANG_SECONDS)

    return call
