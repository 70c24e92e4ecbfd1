"""The sidecar's process: runs components in threads, and measures and limits itself.

A failed component does not end the others, and no error of the operator or the API server ends the process. After a
stop signal it ends within two seconds, even if threads still wait.
"""

import logging
import resource
import sys
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from queue import Empty, SimpleQueue
from random import random
from typing import Protocol

from advisor.errors import AdvisorError
from advisor.sidecar.settings import Settings
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.backoff import Backoff

_LOG = logging.getLogger(__name__)
_FIRST_PAUSE_SECONDS = 1.0
_LONGEST_PAUSE_SECONDS = 60.0
"""The longest pause between restarts; after a run of this length the first pause applies again."""


class Component(Protocol):
    """A part of the sidecar with a thread of its own."""

    @property
    def name(self) -> str:
        """Name in logs and metrics."""
        ...

    def run(self, stop: threading.Event) -> None:
        """Run until ``stop`` is set, then end within a second; restarted after an exception.

        An earlier return means that nothing is left to do, as at the end of standard input.
        """
        ...


class Supervisor:
    """Runs one component in a daemon thread and restarts it after errors."""

    def __init__(
        self, component: Component, stop: threading.Event, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.component = component
        self._stop = stop
        self._clock = clock
        self.failures = 0
        self._thread = threading.Thread(target=self._supervise, name=component.name, daemon=True)

    def start(self) -> None:
        """Start the thread."""
        self._thread.start()

    def join(self, seconds: float) -> bool:
        """Wait for the end of the thread; return whether it has ended."""
        self._thread.join(max(0.0, seconds))
        return not self._thread.is_alive()

    def _supervise(self) -> None:
        backoff = Backoff(_FIRST_PAUSE_SECONDS, _LONGEST_PAUSE_SECONDS, (1.0, 1.0), random)
        while not self._stop.is_set():
            began = self._clock()
            try:
                self.component.run(self._stop)
            except Exception as error:  # noqa: BLE001 - no error may end the other components
                self.failures += 1
                if self._clock() - began >= _LONGEST_PAUSE_SECONDS:
                    backoff.reset()
                pause = backoff.next_seconds()
                # Errors of this program are explained by their message; others need a traceback.
                trace = None if isinstance(error, AdvisorError) else error
                _LOG.error("%s failed and restarts in %g s: %s", self.component.name, pause, error, exc_info=trace)
                self._stop.wait(pause)
            else:
                return


_STATM = Path("/proc/self/statm")
_PAGE_BYTES = resource.getpagesize()


@dataclass(frozen=True, slots=True, kw_only=True)
class SelfView:
    """The sidecar's own metrics; counts are since its start.

    Attributes:
        log_lag_seconds: time since the last line read; None without a log or a line.
        is_log_behind: whether that is because of unread lines, and not of a log that is missing.
        throttled_seconds: pauses of the log reader that keep the CPU budget.
        memory_share: share of the usual log lines and object changes that are kept; below 1 at the memory limit.
        behind_seconds: time in which the watches were too far behind to measure requests; None without watches.
    """

    cpu_seconds: float
    resident_bytes: int
    log_lag_seconds: float | None = None
    is_log_behind: bool = False
    log_lines: dict[str, int] = field(default_factory=dict)
    scrape_interval_seconds: float | None = None
    scrape_seconds: float = 0.0
    scrapes: dict[str, int] = field(default_factory=dict)
    component_failures: dict[str, int] = field(default_factory=dict)
    throttled_seconds: float = 0.0
    clock_jumps: int = 0
    memory_share: float = 1.0
    behind_seconds: float | None = None


def resident_bytes() -> int:
    """Return the resident memory of this process, or its maximum without /proc."""
    try:
        return int(_STATM.read_bytes().split()[1]) * _PAGE_BYTES
    except (OSError, ValueError, IndexError):
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss << 10


_SHORTEST_PAUSE_SECONDS = 0.005


class CpuBudget:
    """Keeps the process within a CPU budget by pausing the log reader.

    Unused CPU time is saved up to a burst, so that the first list of objects and bursts of the log are processed
    without delay. After that the log is read later: its lag grows, but no line is dropped. The CPU time of all threads
    counts. If the others alone exceed the budget, the log reader still continues after each longest pause.
    """

    def __init__(self, cores: float = 0.05, *, burst_seconds: float = 2.0, longest_pause_seconds: float = 1.0) -> None:
        self._cores = cores
        self._burst = burst_seconds
        self._longest = longest_pause_seconds
        self._saved = burst_seconds
        self._before: tuple[float, float] | None = None
        self.throttled_seconds = 0.0

    def pause_seconds(self, now: float, cpu_seconds: float) -> float:
        """Return the pause before the next part of the log is read."""
        if self._before is not None:
            passed, used = now - self._before[0], cpu_seconds - self._before[1]
            saved = self._saved + max(0.0, passed) * self._cores - max(0.0, used)
            # The debt is limited too, so that long work does not lead to an equally long pause.
            self._saved = min(self._burst, max(-self._burst, saved))
        self._before = (now, cpu_seconds)
        if self._saved >= 0.0:
            return 0.0
        # Long enough for the clock to advance.
        pause = min(self._longest, max(_SHORTEST_PAUSE_SECONDS, -self._saved / self._cores))
        self.throttled_seconds += pause
        return pause


class MemoryUse:
    """Estimates how much of the resident memory is in use.

    Python reuses the memory of freed objects, but rarely returns it to the system. By resident memory alone, a process
    that has reached its limit once would stay there. So the number of allocated blocks shows what is free again.
    """

    def __init__(self) -> None:
        self._peak_blocks = 1
        self._bytes_at_peak = 0

    def estimate_bytes(self, resident_bytes: int, blocks: int) -> int:
        """Return the memory in use; ``blocks`` is 0 if the allocator does not count them."""
        if blocks >= self._peak_blocks:
            self._peak_blocks, self._bytes_at_peak = blocks, resident_bytes
        freed_bytes = round(self._bytes_at_peak * (1.0 - blocks / self._peak_blocks))
        returned_bytes = max(0, self._bytes_at_peak - resident_bytes)
        return resident_bytes - max(0, freed_bytes - returned_bytes)


class MemoryGuard:
    """Shrinks the histories of log lines and object changes when the process reaches its memory limit.

    At the limit their share is halved repeatedly; well below the limit it is doubled.
    """

    SMALLEST = 1.0 / 16.0
    _SHRINK_SECONDS = 30.0
    _GROW_SECONDS = 300.0
    _WELL_BELOW = 0.85

    def __init__(self, limit_bytes: int) -> None:
        self._limit = limit_bytes
        self._changed = float("-inf")
        self.share = 1.0

    def look(self, now: float, used_bytes: int) -> bool:
        """Update the share; return whether it changed."""
        before, passed = self.share, now - self._changed
        if used_bytes >= self._limit:
            if passed >= self._SHRINK_SECONDS:
                self.share = max(self.SMALLEST, self.share / 2.0)
        elif used_bytes < self._WELL_BELOW * self._limit and passed >= self._GROW_SECONDS:
            self.share = min(1.0, self.share * 2.0)
        if self.share == before:
            return False
        self._changed = now
        return True


_TICK_SECONDS = 1.0
_ALIVE_SECONDS = 30.0
"""The main loop counts as hung after this time without a tick; CPU throttling causes shorter pauses."""
_END_SECONDS = 1.2
"""Time for all components to end; then the process ends without them."""


class ClockWatch:
    """Detects changes of the wall clock by the monotonic clock."""

    _TOLERANCE_SECONDS = 1.0
    """Between two checks; gradual corrections of the clock are far smaller."""

    def __init__(self) -> None:
        self._offset: float | None = None

    def look(self, wall: float, monotonic: float) -> float:
        """Return the wall clock's jump in seconds since the last check."""
        offset, before = wall - monotonic, self._offset
        self._offset = offset
        if before is None or abs(offset - before) < self._TOLERANCE_SECONDS:
            return 0.0
        return offset - before


class Lifecycle:
    """State of the process that all components share: stop, clock, memory.

    Attributes:
        supervisors: those whose failures are reported.
        on_share: called with the share of their usual size that histories may use, when it changes.
        on_jump: called with the wall clock's jump in seconds, negative if it was set back.
        on_tick: called about every second with the Unix time.
    """

    def __init__(self, memory_limit_bytes: int, clock: Clock | None = None) -> None:
        self.stop = threading.Event()
        self.on_share: list[Callable[[float], None]] = []
        self.on_jump: list[Callable[[float], None]] = []
        self.on_tick: list[Callable[[float], None]] = []
        self.clock = clock or Clock()
        self._memory = MemoryGuard(memory_limit_bytes)
        self._memory_use = MemoryUse()
        self._clock_watch = ClockWatch()
        self._ticked = self.clock.monotonic()
        self.supervisors: Sequence[Supervisor] = ()
        self._jumps = 0
        self._tick_failures = 0

    @property
    def is_alive(self) -> bool:
        """Whether the main loop has run within the last half minute."""
        return self.clock.monotonic() - self._ticked <= _ALIVE_SECONDS

    def tick(self) -> None:
        """Check clock and memory, and call the listeners; their errors are logged."""
        self._ticked = now = self.clock.monotonic()
        wall = self.clock.wall()
        jump = self._clock_watch.look(wall, now)
        if jump:
            self._jumps += 1
            _LOG.warning("the clock was set by %+.1f s", jump)
            self._notify(self.on_jump, jump)
        if self._memory.look(now, self._memory_use.estimate_bytes(resident_bytes(), sys.getallocatedblocks())):
            _LOG.warning("memory: histories are limited to %g of their usual size", self._memory.share)
            self._notify(self.on_share, self._memory.share)
        self._notify(self.on_tick, wall)

    def _notify(self, listeners: Sequence[Callable[[float], None]], value: float) -> None:
        for listener in listeners:
            try:
                listener(value)
            except Exception:  # noqa: BLE001 - no error may end the process
                self._tick_failures += 1
                # Log only at powers of two, so that a listener that always fails does not flood the log.
                if self._tick_failures & (self._tick_failures - 1) == 0:
                    _LOG.exception("a periodic task failed, %d times so far", self._tick_failures)

    def self_view(self) -> SelfView:
        """Return the process's own metrics; the caller adds those of components."""
        failures = {supervisor.component.name: supervisor.failures for supervisor in self.supervisors}
        return SelfView(
            cpu_seconds=time.process_time(),
            resident_bytes=resident_bytes(),
            component_failures=failures | {"main": self._tick_failures},
            clock_jumps=self._jumps,
            memory_share=self._memory.share,
        )


def run(
    settings: Settings,
    stop_requested: "SimpleQueue[None]",
    assemble: Callable[[Settings, Lifecycle], Sequence[Component]],
) -> int:
    """Run all components until a stop is requested; return the exit code.

    A stop is an item in the queue: unlike an event, a queue is safe in a signal handler.
    """
    life = Lifecycle(settings.memory_limit_bytes)
    supervisors = [Supervisor(component, life.stop) for component in assemble(settings, life)]
    life.supervisors = supervisors
    for supervisor in supervisors:
        supervisor.start()
    while True:
        life.tick()
        try:
            stop_requested.get(timeout=_TICK_SECONDS)
        except Empty:
            continue
        break
    _end(life, supervisors)
    return 0


def _end(life: Lifecycle, supervisors: Sequence[Supervisor]) -> None:
    began = time.monotonic()
    life.stop.set()
    for supervisor in supervisors:
        if not supervisor.join(began + _END_SECONDS - time.monotonic()):
            _LOG.warning("%s did not end in time; the process ends without it", supervisor.component.name)
