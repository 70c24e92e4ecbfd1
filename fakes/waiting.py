"""Waiting for a server or a process."""

import time
from collections.abc import Callable
from typing import Final

HANG_SECONDS: Final = 240.0
"""Limit of every wait that should succeed. It only ends a hang, so it allows for a very busy machine."""


def until(holds: Callable[[], object], seconds: float = HANG_SECONDS) -> None:
    """Poll until a condition holds, backing off to leave others the CPU."""
    began = time.monotonic()
    while not holds():
        elapsed = time.monotonic() - began
        assert elapsed < seconds, f"the condition is still false after {seconds:g} s"
        time.sleep(min(max(0.01, elapsed / 5), 0.25))
