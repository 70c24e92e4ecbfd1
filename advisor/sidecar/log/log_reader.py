"""Reads and parses the operator's log within the CPU budget.

At verbosity 5 controller-runtime's priority queue logs all its items every ten seconds
(``pkg/controller/priorityqueue/priorityqueue.go``). Only these queue dumps have both keys and priorities. With ten
thousand keys a line has about a megabyte, so only the needed fields are decoded.
"""

import logging
import math
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from time import process_time

import msgspec

from advisor.knowledge.logs import VERBOSE_LEVEL, VERBOSE_QUEUE_MESSAGE
from advisor.model.inputs.source_data import LogRecord
from advisor.sidecar.history_rings import condense_records
from advisor.sidecar.log.file_follower import FileFollower, StreamFollower
from advisor.sidecar.process import CpuBudget
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.metrics.scraping import Clock
from advisor.sources.text.log_time import LogClock

_LOG = logging.getLogger(__name__)
_POLL_SECONDS = 0.25
"""Interval at which a log without new lines is checked."""


_VERBOSE_FRONT = f'{{"level":"Level({-VERBOSE_LEVEL})"'.encode()
"""Start of a verbose line."""
_VERBOSE_BYTES = len(_VERBOSE_FRONT)
_MARK = f'"msg":"{VERBOSE_QUEUE_MESSAGE}"'.encode()
_FRONT_BYTES = 200
"""Level, time and message are at the start of a line."""


@dataclass(frozen=True, slots=True)
class QueueItem:
    """One pending key; `ready_at` is the Unix time of its delay's end, None if ready."""

    key: str
    priority: int
    ready_at: float | None


@dataclass(frozen=True, slots=True)
class QueueContent:
    """All pending keys of one controller at a Unix time."""

    time: float
    controller: str
    items: tuple[QueueItem, ...]


class _Key(msgspec.Struct):
    Namespace: str = ""
    Name: str = ""


class _Item(msgspec.Struct):
    key: _Key
    priority: int = 0
    readyAt: datetime | None = None


class _Line(msgspec.Struct):
    ts: str
    controller: str
    items: list[_Item]


_DECODER = msgspec.json.Decoder(_Line)


def is_queue_content(line: bytes) -> bool:
    """Return whether a line is a queue dump."""
    return _MARK in line[:_FRONT_BYTES]


def queue_content(line: bytes) -> QueueContent | None:
    """Parse a queue dump, None if it is malformed."""
    try:
        dump = _DECODER.decode(line)
        time = LogClock().seconds(dump.ts)
    except (msgspec.DecodeError, ValueError):
        return None
    items = (
        QueueItem(
            f"{item.key.Namespace}/{item.key.Name}",
            item.priority,
            None if item.readyAt is None else item.readyAt.timestamp(),
        )
        for item in dump.items
    )
    return QueueContent(time, dump.controller, tuple(items))


@dataclass(frozen=True, slots=True)
class LogBatch:
    """Parsed log lines in order."""

    records: Sequence[LogRecord]
    contents: Sequence[QueueContent] = ()
    is_behind: bool = False


class LogReader:
    """A component that reads one log.

    Args:
        open_follower: opens the log; called again after a failure.
    """

    name = "log"

    def __init__(
        self,
        open_follower: Callable[[], FileFollower | StreamFollower],
        on_log: Callable[[LogBatch], None],
        budget: CpuBudget,
        clock: Clock | None = None,
    ) -> None:
        self._open = open_follower
        self._on_log = on_log
        self._budget = budget
        self._clock = clock or Clock()
        self._parser = LogParser(repeats=False)
        self._dropped = 0
        self._contents = 0
        self.problem = ""
        self.missing_since: float | None = None
        """Monotonic time since which the log cannot be read; None while it can."""
        self.last_time: float | None = None
        self.is_behind = False

    @property
    def lines(self) -> dict[str, int]:
        """Number of lines by outcome."""
        parser = self._parser
        parsed = parser.lines - parser.unreadable + self._contents
        return {"parsed": parsed, "unreadable": parser.unreadable, "dropped": self._dropped}

    def run(self, stop: threading.Event) -> None:
        """Read until ``stop`` is set or a stream has ended."""
        follower = self._open()
        dropped_before = self._dropped
        try:
            while not stop.is_set():
                lines = follower.poll()
                self._dropped = dropped_before + follower.dropped_long_lines
                self.is_behind = bool(lines) and follower.is_behind
                if lines:
                    self.read(lines)
                self._report(follower.problem or self._parser.problem)
                if isinstance(follower, FileFollower):
                    self._note_missing(is_missing=follower.problem is not None)
                if not lines and follower.ended:
                    ended = "the log has ended; start the watcher again with a log that goes on"
                    self._report("; ".join(filter(None, (self._parser.problem, ended))))
                    self.missing_since = -math.inf  # a stream does not come back, so there is no grace period
                    return
                pause = self._budget.pause_seconds(self._clock.monotonic(), process_time())
                if self._clock.pause(stop, pause if lines else max(pause, _POLL_SECONDS)):
                    return
        finally:
            follower.close()

    def _note_missing(self, *, is_missing: bool) -> None:
        if not is_missing:
            self.missing_since = None
        elif self.missing_since is None:
            self.missing_since = self._clock.monotonic()

    def _report(self, problem: str) -> None:
        """Log a problem when it begins."""
        if problem and problem != self.problem:
            _LOG.warning("log: %s", problem)
        self.problem = problem

    def read(self, lines: Sequence[bytes]) -> None:
        """Parse lines and pass the batch to the listener."""
        # Few lines are verbose; a slice is the fastest check for the others.
        dumps = [line for line in lines if line[:_VERBOSE_BYTES] == _VERBOSE_FRONT and is_queue_content(line)]
        contents = [content for line in dumps if (content := queue_content(line)) is not None]
        self._contents += len(dumps)
        taken = set(dumps)
        others = [line for line in lines if line not in taken] if taken else lines
        records = condense_records(self._parser.records(others))
        if records:
            self.last_time = records[-1].time
        self._on_log(LogBatch(records, contents, self.is_behind))
