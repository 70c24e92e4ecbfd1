"""What a report that stands alone adds about the time before its data."""

from typing import Final

import msgspec

LONG_WAIT_SECONDS: Final = 10.0
"""The last bound of the operator's histogram of queue waits that lies below KubeRay's 30 s after a submitter's end."""


class LongWaits(msgspec.Struct, frozen=True, kw_only=True):
    """How often a RayJob has waited over `LONG_WAIT_SECONDS` for a worker, in the life of the operator's process."""

    count: int
    since: float  # the Unix time at which that process started


class FirstLook(msgspec.Struct, frozen=True, kw_only=True):
    """Says that no service has followed the operator, so that recent failures of jobs are news to the reader."""

    long_waits: LongWaits | None = None  # null if the data lacks the buckets of that histogram
