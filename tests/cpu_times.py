"""Records what each test costs, which decides whether it belongs to `make test` or to `make test-long`.

A shared fixture is charged to the first test that uses it, and a server to the test during which the server ends.
"""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def recording_times(test_id: str, path: Path) -> Iterator[None]:
    """Append a line to a file, with tabs between the block's CPU seconds, its wall seconds and the test's id."""
    cpu_start, wall_start = _read_cpu_seconds(), time.monotonic()
    yield
    cpu_seconds = _read_cpu_seconds() - cpu_start
    wall_seconds = time.monotonic() - wall_start
    with path.open("a", encoding="utf-8") as file:
        file.write(f"{cpu_seconds:.3f}\t{wall_seconds:.3f}\t{test_id}\n")


def _read_cpu_seconds() -> float:
    times = os.times()
    return time.process_time() + times.children_user + times.children_system
