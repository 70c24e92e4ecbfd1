"""Facts from an operator's log, whole or as pasted lines."""

import math
import re
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from copy import copy
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.knowledge.logs import (
    DISCOVERY_QUERY,
    LEADER_LOST_TEXT,
    LEASE_RENEW_FAILED_TEXT,
    LIMITER_REFUSAL_PATTERN,
    ORDERLY_STOP_PATTERN,
    THROTTLE_LINE_INTERVAL_SECONDS,
)
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, Facts, ProcessFacts
from advisor.model.inputs.source_data import LogRecord, ReadNote, Subject
from advisor.model.signal import Window
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.operator_signals import LoggedThrottling
from advisor.sources.logs.logged_load import LoggedLoad, measure_load
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.text.log_time import STAMP, LogClock, parse_delay

_HOUR_SECONDS: Final = 3600.0
_MIN_RATE_LINES: Final = 3
"""One burst can cause two throttling lines, so fewer than this show no rate."""
_EDGE_LINES: Final = 20
_THROTTLED: Final = re.compile(
    r"(?:Throttling request took|Waited for(?= \S+ due to client-side throttling)) (?P<text>[\d.hmsuµμn]+)"
    r"|Waited before sending request\b.*?\bdelay\\?\"?\s*[=:]\s*\\?\"?(?P<field>[\d.hmsuµμn]+)",
)
"""client-go's message on a wait in its limiter, in any log format."""
_REFUSED: Final = re.compile(LIMITER_REFUSAL_PATTERN)
_LEASE: Final = re.compile(f"{LEADER_LOST_TEXT}|{LEASE_RENEW_FAILED_TEXT}", re.IGNORECASE)
_GROUP: Final = re.compile(r"/apis/([\w-]+(?:\.[\w-]+)+)/")
_STAMP: Final = re.compile(STAMP)
_KLOG_TIME: Final = re.compile(r"\b[IWEF](\d{4}) (\d\d:\d\d:\d\d\.\d+)")
_LEAP_YEAR: Final = 2000
_ORDERLY: Final = re.compile(ORDERLY_STOP_PATTERN)
"""Messages of an orderly shutdown, which also releases the lease."""


class LogExcerpt(NamedTuple):
    """Content of a log."""

    facts: Facts
    groups: frozenset[str]  # API groups of controllers and throttled requests; they identify the operator
    lines: int
    notes: tuple[ReadNote, ...]  # what was skipped
    load: LoggedLoad | None = None
    throttling: LoggedThrottling | None = None
    other_controllers: frozenset[str] = frozenset()  # that are not KubeRay's; they too identify the operator
    commonest_error: str = ""  # of its reconciles

    def with_load(self, load: LoggedLoad) -> "LogExcerpt":
        """Return the excerpt with a load, whose figures are added to the facts."""
        controllers = dict(self.facts.controllers)
        for name, figures in load.controllers.items():
            workers = controllers.get(name, ControllerFacts()).max_concurrent_reconciles
            controllers[name] = replace(figures, max_concurrent_reconciles=workers)
        return self._replace(facts=replace(self.facts, controllers=controllers), load=load)


class _TimeRange:
    """The time from the first to the last of some lines."""

    def __init__(self) -> None:
        self._first, self._last = math.inf, -math.inf

    def take(self, time: float) -> None:
        if time < self._first:  # faster than min(), and called for each line
            self._first = time
        if time > self._last:
            self._last = time

    @property
    def window(self) -> Window:
        """The range; empty without lines."""
        return Window(self._first, self._last) if self._first <= self._last else Window(0.0, 0.0)


class _ThrottleScanner:
    """Finds throttling and lease errors in lines of any log format."""

    def __init__(self) -> None:
        self.lines = 0
        self.waits: list[float] = []
        self.refusals = 0  # requests that would have waited in the limiter beyond their deadline
        self.groups: set[str] = set()
        self.lease_lines = Counter[str]()  # by message: one loss is logged with both
        self.dated = _TimeRange()
        self._undated = _TimeRange()  # klog's times have no year, so they cannot be compared with the others
        self._clock = LogClock()
        self._first_lines: list[bytes] = []
        self._last_lines = deque[bytes](maxlen=_EDGE_LINES)

    def scan(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Count throttling and lease errors, and yield the other lines."""
        for line in lines:
            self.lines += bool(line.strip())
            (self._first_lines if len(self._first_lines) < _EDGE_LINES else self._last_lines).append(line)
            if b"hrottling" not in line and b"lease" not in line and b"leader" not in line and b"Wait(" not in line:
                yield line
                continue
            text = line.decode("utf-8", "replace").replace("\u00a0", " ")
            throttled = None if DISCOVERY_QUERY in text else _THROTTLED.search(text)
            seconds = None if throttled is None else parse_delay(throttled["text"] or throttled["field"])
            if seconds is not None:
                self.waits.append(seconds)
                self.groups.update(group for group in _GROUP.findall(text) if not group.endswith(".k8s.io"))
            elif _REFUSED.search(text):
                self.refusals += 1
                self.lease_lines.update(lease.lower() for lease in _LEASE.findall(text)[:1])
                yield line  # it may also end a reconcile
            elif (lease := _LEASE.search(text)) and not _ORDERLY.search(text):
                self.lease_lines[lease[0].lower()] += 1
            else:
                yield line
                continue
            self._note_time(text, self.dated, self._undated)

    def _note_time(self, text: str, dated: _TimeRange, undated: _TimeRange) -> None:
        stamp, klog = _STAMP.search(text), _KLOG_TIME.search(text)
        with suppress(ValueError):
            if stamp is not None:
                dated.take(self._clock.seconds(stamp[0]))
            elif klog is not None:
                undated.take(self._clock.seconds(f"{_LEAP_YEAR}{klog[1]}T{klog[2]}"))

    def count_throttling(self) -> LoggedThrottling | None:
        """Return the throttling lines and the log's own length; None without such a line."""
        count, dated, undated = len(self.waits) + self.refusals, copy(self.dated), copy(self._undated)
        for line in (*self._first_lines, *self._last_lines):  # the parser skips most lines of other operators
            self._note_time(line.decode("utf-8", "replace"), dated, undated)
        seconds = max(dated.window.seconds, undated.window.seconds)
        return LoggedThrottling(line_count=count, log_seconds=seconds) if count else None

    def estimate_per_hour(self, throttling: LoggedThrottling | None) -> float | None:
        """Return the rate of throttling lines over the log's own length, if they are enough to show one."""
        if throttling is None:
            return None
        count, seconds = throttling.line_count, throttling.log_seconds + THROTTLE_LINE_INTERVAL_SECONDS
        has_rate = min(count, seconds / THROTTLE_LINE_INTERVAL_SECONDS) >= _MIN_RATE_LINES
        return count * _HOUR_SECONDS / seconds if has_rate else self.per_hour(count)

    def per_hour(self, count: int) -> float | None:
        """Return the rate of single events, None without any; a log shorter than an hour is not extrapolated."""
        if not count:
            return None
        seconds = max(self.dated.window.seconds, self._undated.window.seconds)
        return count * _HOUR_SECONDS / max(seconds, _HOUR_SECONDS)


def summarise_log(lines: Iterable[bytes], on_record: Callable[[LogRecord], None] = lambda _: None) -> LogExcerpt:
    """Return the figures of a log's lines, the oldest first; ``on_record`` is called for each record."""
    scanner, digest = _ThrottleScanner(), LogDigest()
    workers: dict[str, ControllerFacts] = {}
    for record in LogParser().records(scanner.scan(lines)):
        digest.add(record)
        on_record(record)
        scanner.dated.take(record.time)
        if record.subject is Subject.WORKERS_STARTED and record.controller:
            if record.detail.isdigit() and int(record.detail):
                workers[record.controller] = ControllerFacts(max_concurrent_reconciles=float(record.detail))
    throttling = scanner.count_throttling()
    facts = Facts(
        controllers=workers,
        client=ClientFacts(
            limiter_wait_seconds_max=max(scanner.waits, default=None),
            throttle_lines_per_hour=scanner.estimate_per_hour(throttling),
        ),
        process=ProcessFacts(lease_errors_per_hour=scanner.per_hour(max(scanner.lease_lines.values(), default=0))),
    )
    error = digest.commonest_error(Window(-math.inf, math.inf))
    excerpt = LogExcerpt(
        facts, frozenset(scanner.groups), scanner.lines, (), throttling=throttling, commonest_error=error
    )
    return excerpt.with_load(measure_load(digest, scanner.dated.window, has_every_reconcile=True))
