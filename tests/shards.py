"""The shards of the tests, which `make unit` runs at the same time. Run as a module, it lists their numbers.

Each collects only its own tests. With pytest-xdist every process would collect all, and one more would relay the
results. There are more shards than a small machine has cores, because tests often wait for servers.
"""

import os
import sys
from pathlib import Path
from typing import Final

SHARD: Final = int(os.environ.get("ADVISOR_TEST_SHARD", "0"))
"""The shard of this process, from 1 on; 0 if it runs all tests."""
ENTRIES: Final = (
    ("advice", "analysis", "delay", "diagnosis", "signals", "simulator"),
    ("browser", "dashboards", "image", "service", "test_released.py"),
    ("cli", "docs", "release", "sidecar", "test_field_cases.py", "test_installs.py", "test_reproducible.py"),
)
"""Folders and files of tests/ by shard. Move one if the two slowest shards end more than half a minute apart."""
LAST_SHARD: Final = len(ENTRIES) + 1
"""It runs all other entries."""


def get_shard(entry: Path) -> int:
    """Return the shard that runs a folder or file of tests/."""
    return next((shard for shard, names in enumerate(ENTRIES, 1) if entry.name in names), LAST_SHARD)


if __name__ == "__main__":
    sys.stdout.writelines(f"{shard}\n" for shard in range(1, LAST_SHARD + 1))
