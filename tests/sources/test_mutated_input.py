"""Fuzzing of all file readers."""

import os
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import skip_unless_linux

MEMORY_BYTES = 512 << 20
ROUNDS = int(os.environ.get("MUTATED_ROUNDS", "150"))
"""``make fuzz`` sets more."""


@pytest.mark.timeout(0)
@pytest.mark.process_coverage
@pytest.mark.long
def test_damaged_files_raise_only_input_errors(shared: Path) -> None:
    """A failure prints its seed; set MUTATED_SEED to repeat it."""
    skip_unless_linux()
    seed = int(os.environ.get("MUTATED_SEED", "1"))
    done = subprocess.run(
        [
            sys.executable,
            str(Path(__file__).with_name("mutated_input.py")),
            str(shared / "files"),
            str(seed),
            str(ROUNDS),
        ],
        capture_output=True,
        text=True,
        check=False,
        timeout=60 + 2 * ROUNDS,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES)),
    )
    assert done.returncode == 0, done.stdout + done.stderr[-3000:]
