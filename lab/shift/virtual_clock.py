"""A clock that lets the real service's threads live through hours in seconds."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from advisor.sources.metrics.scraping import Clock
from fakes.waiting import HANG_SECONDS

_POLL_SECONDS: Final = 0.002


@dataclass(frozen=True, slots=True)
class _Sleeper:
    due: float
    stop: threading.Event
    wake: threading.Event = field(default_factory=threading.Event)


class VirtualClock(Clock):
    """Time passes only in `advance`, and only while all timed threads pause on this clock.

    Args:
        is_timed: whether a thread works by this clock; others, such as a server's, are not waited for.
    """

    def __init__(self, now: float, is_timed: Callable[[threading.Thread], bool]) -> None:
        self._now = now
        self._is_timed = is_timed
        self._changed = threading.Condition()
        self._sleepers: dict[threading.Thread, _Sleeper] = {}
        self._is_released = False

    def monotonic(self) -> float:
        return self._now

    def wall(self) -> float:
        return self._now

    def pause(self, stop: threading.Event, seconds: float) -> bool:
        sleeper = _Sleeper(self._now + seconds, stop)
        with self._changed:
            if not self._is_released:
                self._sleepers[threading.current_thread()] = sleeper
                self._changed.notify()
            else:
                sleeper.wake.set()
        sleeper.wake.wait()
        return stop.wait(seconds) if self._is_released else stop.is_set()

    def advance(self, until: float) -> None:
        """Run all threads, one at a time and in the order in which they are due, up to a time."""
        with self._changed:
            while True:
                self._wait_for_pauses()
                dues = {thread: self._get_due(sleeper) for thread, sleeper in self._sleepers.items()}
                first = min(dues, key=lambda thread: (dues[thread], thread.name), default=None)
                if first is None or dues[first] > until:
                    self._now = until
                    return
                self._now = dues[first]
                self._sleepers.pop(first).wake.set()

    def release(self) -> None:
        """Let all pauses take real time from now on, so that the threads can be stopped."""
        with self._changed:
            self._is_released = True
            for sleeper in self._sleepers.values():
                sleeper.wake.set()

    def _get_due(self, sleeper: _Sleeper) -> float:
        return self._now if sleeper.stop.is_set() else sleeper.due

    def _wait_for_pauses(self) -> None:
        deadline = time.monotonic() + HANG_SECONDS
        while busy := [one.name for one in threading.enumerate() if one not in self._sleepers and self._is_timed(one)]:
            if time.monotonic() > deadline:
                raise TimeoutError(f"these threads neither end nor pause on the service's clock: {', '.join(busy)}")
            # Nothing signals the end of a thread.
            self._changed.wait(_POLL_SECONDS)


class VirtualEvent(threading.Event):
    """An event whose timed waits take virtual time."""

    def __init__(self, clock: VirtualClock) -> None:
        super().__init__()
        self._clock = clock
        self._plain = threading.Event()

    def set(self) -> None:
        super().set()
        self._plain.set()

    def wait(self, timeout: float | None = None) -> bool:
        return super().wait() if timeout is None else self._clock.pause(self._plain, timeout)
