"""Retention periods, and the clock that pruning uses."""

import math
import sqlite3
from dataclasses import dataclass
from typing import Final

HOUR: Final = 3600.0
DAY: Final = 86_400.0

REPORTS_AN_HOUR: Final = 12
"""Maximum number of reports in a thinned hour; otherwise a flapping verdict would keep all of them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Retention:
    """Maximum age of stored data.

    Reports older than `each_report_seconds` are thinned to the last of each hour and those with new advice.
    """

    each_report_seconds: float = 2 * DAY
    reports_seconds: float = 30 * DAY
    failures_seconds: float = 30 * DAY
    changes_seconds: float = 365 * DAY
    samples_seconds: float = 30 * DAY


@dataclass(frozen=True, slots=True)
class Tier:
    """Samples of one resolution.

    Each bucket keeps one scrape, or all if its length is 0. Samples move to the next tier in steps of
    `block_seconds`, when they are older than `keep_seconds`; in the last tier `Retention` decides.
    """

    bucket_seconds: float
    keep_seconds: float
    block_seconds: float


TIERS: Final = (
    Tier(bucket_seconds=0.0, keep_seconds=2 * HOUR, block_seconds=0.0),
    Tier(bucket_seconds=60.0, keep_seconds=2 * DAY, block_seconds=HOUR),
    Tier(bucket_seconds=600.0, keep_seconds=math.inf, block_seconds=DAY),
)

_LEAP_SECONDS: Final = DAY
_TRUSTED_AFTER_SECONDS: Final = HOUR


def get_trusted_time(connection: sqlite3.Connection, now: float) -> float:
    """Return the time to prune by, in the caller's transaction.

    It is ``now``, unless that lies more than a day after the time of the last pruning. Then either the program was
    stopped for long or the clock is wrong, so the new time counts only after an hour. In a history that was never
    pruned, the latest report stands for the last pruning.
    """
    row = connection.execute("SELECT believed, leapt FROM clock").fetchone()
    if row is None:
        row = connection.execute("SELECT coalesce(max(time), ?), NULL FROM reports", (now,)).fetchone()
    believed, leapt = row
    if now <= believed + _LEAP_SECONDS:
        believed, leapt = now, None
    elif leapt is None or not 0.0 <= now - leapt <= _LEAP_SECONDS:
        leapt = now
    elif now - leapt >= _TRUSTED_AFTER_SECONDS:
        believed, leapt = now, None
    connection.execute(
        "INSERT INTO clock (id, believed, leapt) VALUES (1, ?1, ?2) "
        "ON CONFLICT (id) DO UPDATE SET believed = ?1, leapt = ?2",
        (believed, leapt),
    )
    return float(believed)
