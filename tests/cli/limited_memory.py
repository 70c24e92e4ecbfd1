"""Analyses a file in a process that has little memory."""

import json
import resource
import subprocess
from pathlib import Path

from tests.cli.program import COMMAND
from tests.support import UNSIMULATED_FLAG, skip_unless_linux

MEMORY_BYTES = 512 << 20
"""Less than half the unpacked size of the largest input."""


def report_in_limited_memory(path: Path) -> dict[str, object]:
    """Return the JSON report on a large file, from a process with a memory limit."""
    skip_unless_linux()
    done = subprocess.run(
        [*COMMAND, "analyze", "--recording", path, "--output", "json", UNSIMULATED_FLAG],
        capture_output=True,
        text=True,
        check=False,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES)),
    )
    assert (done.returncode, done.stderr) == (0, "")
    return json.loads(done.stdout)
