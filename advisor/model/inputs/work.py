"""The workers' time by key, purpose and interval, as the operator's log shows it; times are Unix seconds.

Recordings store these types, so new fields need a default.
"""

import enum
from typing import Annotated, NamedTuple

import msgspec

_Seconds = Annotated[float, msgspec.Meta(ge=0.0, lt=1e11)]
_Count = Annotated[int, msgspec.Meta(ge=0, lt=2**53)]


class Key(NamedTuple):
    """A key of one controller's queue."""

    controller: str
    namespace: str
    name: str


class Purpose(enum.StrEnum):
    """What a reconcile was for."""

    CHANGES = "changes"  # starts, repairs and clean-ups
    POLLS = "polls"  # of a RayJob or RayService that runs
    RESYNCS = "resyncs"  # of an object that needs nothing
    HOT_KEY = "hot-key"
    RETRIES = "retries"  # the key's previous reconcile failed
    UNKNOWN = "unknown"


class WorkRow(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The reconciles of one key for one purpose. A sum of light keys has no name, and may have no namespace."""

    key: Key
    purpose: Purpose
    busy_since: _Seconds  # before its first line, if a reconcile was already running
    first_line: _Seconds
    last_line: _Seconds
    busy_seconds: _Seconds = 0.0
    reconciles: _Count = 0  # that began
    errors: _Count = 0  # with the next two
    conflicts: _Count = 0
    control_flow_errors: _Count = 0
    pods_created: _Count = 0


class WorkInterval(msgspec.Struct, frozen=True, kw_only=True):
    """All work of some seconds; the counts are by controller."""

    start: _Seconds
    end: _Seconds
    rows: tuple[WorkRow, ...]
    key_counts: dict[str, _Count]  # with the keys that have no row of their own
    polled_counts: dict[str, _Count]  # running objects at its end


class HotKeyLimits(NamedTuple):
    """The thresholds that decide whether a key is hot, under their names; a watcher applies these defaults."""

    hot_key_share: float = 0.5
    hot_key_per_second: float = 1.0
    hot_key_loop_per_second: float = 5.0
    fewest_reconciles: float = 20.0
    idle_workers: float = 0.5


class HotPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which one key took most of its controller's worker time."""

    key: Key
    since: _Seconds  # when that load began
    last: _Seconds
    found_at: _Seconds  # when it first met the conditions
    confirmed_at: _Seconds  # when it last did
    writer: str = ""  # the field manager that wrote to it most


class Work(msgspec.Struct, frozen=True, kw_only=True):
    """Intervals and hot keys, each in order of time."""

    since: _Seconds  # the log's first line
    intervals: tuple[WorkInterval, ...] = ()
    hot_periods: tuple[HotPeriod, ...] = ()
