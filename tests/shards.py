"""The shards of the tests, which `make unit` runs at the same time. Run as a module, it lists their numbers.

Each collects only its own tests. With pytest-xdist every process would collect all, and one more would relay the
results. There are more shards than a small machine has cores, because tests often wait for servers.

`make test` and `make test-long` use the same shards, so each shard needs about a quarter of the time of both. pytest
prints the time of each shard, and `build/times` shows which tests take it.
"""

import os
import sys
from pathlib import Path
from typing import Final

TESTS: Final = Path(__file__).resolve().parent
SHARD: Final = int(os.environ.get("ADVISOR_TEST_SHARD", "0"))
"""The shard of this process, from 1 on; 0 if it runs all tests."""
ENTRIES: Final = (
    ("advice", "analysis", "simulator", "sources"),
    ("cli", "docs", "service/record", "service/standing"),
    ("browser", "chart", "manifests", "service", "test_released.py", "test_typing.py"),
)
"""Folders and files of tests/ by shard. Move one if the two slowest shards end more than half a minute apart."""
LAST_SHARD: Final = len(ENTRIES) + 1
"""It runs all other entries."""
_SHARD_BY_PATH: Final = {TESTS / name: shard for shard, names in enumerate(ENTRIES, 1) for name in names}


def get_shard(path: Path) -> int:
    """Return the shard that runs a file. The nearest entry decides: `service/record` wins over `service`."""
    for entry in (path, *path.parents):
        if entry in _SHARD_BY_PATH:
            return _SHARD_BY_PATH[entry]
    return LAST_SHARD


def has_tests_of_shard(path: Path, shard: int) -> bool:
    """Whether a shard must collect a file or folder, because the shard runs it or something inside it."""
    if get_shard(path) == shard:
        return True
    return any(entry.is_relative_to(path) for entry, owner in _SHARD_BY_PATH.items() if owner == shard)


if __name__ == "__main__":
    sys.stdout.writelines(f"{shard}\n" for shard in range(1, LAST_SHARD + 1))
