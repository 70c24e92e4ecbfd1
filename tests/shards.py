"""The shards of the tests, which `make unit` runs at the same time.

Each collects only its own tests. With pytest-xdist every process would collect all, and one more would relay the
results.
"""

import os
from pathlib import Path
from typing import Final

SHARD: Final = int(os.environ.get("ADVISOR_TEST_SHARD", "0"))
"""The shard of this process, from 1 on; 0 if it runs all tests."""

# Move an entry of tests/ when the two slowest shards end more than half a minute apart.
_ENTRIES: Final = {
    1: ("analysis", "diagnosis", "signals", "simulator"),
    2: ("browser", "dashboards", "service", "test_released.py"),
    3: ("cli", "docs", "sidecar", "test_field_cases.py"),
}
LAST_SHARD: Final = len(_ENTRIES) + 1
"""It runs all that the others do not name."""


def get_shard(entry: Path) -> int:
    """Return the shard that runs a folder or file of tests/."""
    return next((shard for shard, names in _ENTRIES.items() if entry.name in names), LAST_SHARD)
