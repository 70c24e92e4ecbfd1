"""Runs a script on a pseudo-terminal, and reads what it printed there."""

import contextlib
import os
import pty
import subprocess
import sys
from collections.abc import Iterator


@contextlib.contextmanager
def on_a_terminal(script: str) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Run a script with stderr on a terminal; yield process and descriptor."""
    parent, child = pty.openpty()
    environment = {**os.environ, "TERM": "xterm"}
    with subprocess.Popen([sys.executable, "-c", script], stderr=child, env=environment) as process:
        os.close(child)
        try:
            yield process, parent
        finally:
            process.kill()
    os.close(parent)


def read_terminal(terminal: int) -> str:
    """Read from the terminal until its last writer closes it."""
    printed = b""
    with contextlib.suppress(OSError):
        while chunk := os.read(terminal, 65536):
            printed += chunk
    return printed.decode()
