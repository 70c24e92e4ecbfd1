"""Virtual time: an event loop, and the first-come first-served queues of API server and CPU."""

from collections.abc import Callable, Iterable
from heapq import heapify, heappop, heappush
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from advisor.simulator.world.run_recorder import RunRecorder

# Time, sequence number, callback, argument.
Entry = tuple[int, int, Callable[[Any], None], Any]

# Sequence numbers before and after all others.
_FIRST, _LAST = 0, 2**63


class EventLoop:
    """Runs callbacks in order of time, and then in the order in which they were scheduled.

    The order depends on nothing else, so a run gives the same result on every machine.
    """

    __slots__ = ("_dropped", "_heap", "_marks", "now_ns", "observer", "scheduled")

    def __init__(self) -> None:
        self.now_ns = 0
        self.observer: RunRecorder | None = None
        self.scheduled = 0  # callbacks scheduled so far; the next sequence number is one more
        self._heap: list[Entry] = []
        # End-of-run entries in the heap.
        self._marks = 0
        self._dropped = 0

    @property
    def events(self) -> int:
        """Number of callbacks that have run."""
        return self.scheduled - self._dropped - len(self._heap) + self._marks

    def heap(self) -> list[Entry]:
        """Return the heap itself, for hot paths that push entries without calling `at`."""
        return self._heap

    def at(self, time_ns: int, callback: Callable[[Any], None], argument: object = None) -> None:
        """Schedule `callback(argument)` for a time that is not in the past."""
        self.scheduled = number = self.scheduled + 1
        heappush(self._heap, (time_ns, number, callback, argument))

    def drop(self, owners: Iterable[object]) -> None:
        """Cancel all callbacks that are methods of the given objects. O(n)."""
        lost = {id(owner) for owner in owners}
        before = len(self._heap)
        self._heap[:] = [entry for entry in self._heap if id(getattr(entry[2], "__self__", None)) not in lost]
        heapify(self._heap)
        self._dropped += before - len(self._heap)

    def stop(self) -> None:
        """Make `run` return after the current callback."""
        if self._marks:
            self._mark(self.now_ns, _FIRST)

    def run(self, until_ns: int) -> None:
        """Run all callbacks up to a time. Afterwards it is that time, or the time at which `stop` was called.

        The end is a callback in the heap, which saves a comparison per callback.
        """
        if until_ns < self.now_ns:
            return
        take, heap = heappop, self._heap
        self._mark(until_ns, _LAST)
        try:
            while True:
                self.now_ns, _, callback, argument = take(heap)
                callback(argument)
        except _EndOfRun:
            self._marks -= 1
        finally:
            self._unmark()

    def _mark(self, time_ns: int, number: int) -> None:
        self._marks += 1
        heappush(self._heap, (time_ns, number, _end, None))

    def _unmark(self) -> None:
        """Remove end-of-run entries that were not reached."""
        if self._marks:
            self._marks = 0
            self._heap[:] = [entry for entry in self._heap if entry[2] is not _end]
            heapify(self._heap)


class _EndOfRun(Exception):
    pass


def _end(_: object) -> None:
    raise _EndOfRun


# Linux grants a quota anew every 100 ms (CFS bandwidth control).
CFS_PERIOD_NS = 100_000_000


class ServerQueue:
    """A server that handles one job after the other, first come, first served.

    With a fixed order each request costs one addition; with processor sharing it would change all others in progress.
    For work of equal size the mean times are the same.
    """

    __slots__ = ("busy_ns", "free_ns", "served")

    def __init__(self) -> None:
        self.free_ns = 0  # time at which the last accepted job is done
        self.served = 0
        self.busy_ns = 0

    def finish_ns(self, now_ns: int, work_ns: int) -> int:
        """Accept a job and return the time at which it is done."""
        free_ns = self.free_ns
        self.free_ns = free_ns = (now_ns if free_ns < now_ns else free_ns) + work_ns  # max() is slower
        self.served += 1
        self.busy_ns += work_ns
        return free_ns


class CpuQuota:
    """CPU time under a CFS quota.

    Each period of 100 ms grants its share of CPU time. When it is used up, the process stops until the next period.
    Jobs get CPU time in order of their start; those within one period's share run in parallel, as on a machine with
    idle cores.
    """

    def __init__(self, cores: float | None, throttled_share: float = 1.0) -> None:
        self._cores = cores
        self._throttled_share = throttled_share
        self._share_ns = 0 if cores is None else max(1, round(cores * CFS_PERIOD_NS))
        # The period that serves the next job, and what is used of its share.
        self._period = 0
        self._used_ns = 0
        self._counted_period = -1
        self._throttled_period = -1
        self.used_ns = 0  # CPU time granted, also to jobs that still wait for it
        self.throttled_ns = 0  # time that jobs waited for CPU time, summed over all jobs
        self.stopped_ns = 0  # time during which the process was stopped
        self.periods = 0  # periods with any work
        self.throttled_periods = 0

    @property
    def limit_cores(self) -> float | None:
        """The quota in cores; None for no limit."""
        return self._cores

    def spent_ns(self, now_ns: int) -> int:
        """Return the CPU time used by now, without what jobs still wait for."""
        ahead = self._period - now_ns // CFS_PERIOD_NS
        return self.used_ns if ahead <= 0 else self.used_ns - self._used_ns - (ahead - 1) * self._share_ns

    def finish_ns(self, now_ns: int, work_ns: int) -> int:
        """Use CPU time and return the time at which the job is done."""
        if not self._share_ns:
            self.used_ns += work_ns
            return now_ns + work_ns
        period = now_ns // CFS_PERIOD_NS
        start_ns = now_ns
        if period < self._period:
            work_ns = int(work_ns * self._throttled_share)
            start_ns = self._period * CFS_PERIOD_NS
        elif period > self._period:
            self._period = period
            self._used_ns = 0
        self.used_ns += work_ns
        left_ns = self._share_ns - self._used_ns
        if work_ns <= left_ns:
            self._used_ns += work_ns
            finish_ns = start_ns + work_ns
        else:
            # The rest of this period's share, then whole shares, then the remainder in the last period.
            periods, rest_ns = divmod(work_ns - left_ns - 1, self._share_ns)
            self._count_throttled(start_ns + left_ns, periods)
            self._period += periods + 1
            self._used_ns = rest_ns + 1
            # A job runs on one core, so it takes at least its CPU time.
            finish_ns = max(self._period * CFS_PERIOD_NS + rest_ns + 1, now_ns + work_ns)
        self.throttled_ns += finish_ns - now_ns - work_ns
        if self._period > self._counted_period:
            # The periods from the start of the job to its end count, each once.
            self.periods += self._period - max(period - 1, self._counted_period)
            self._counted_period = self._period
        return finish_ns

    def _count_throttled(self, stopped_ns: int, whole_periods: int) -> None:
        """Count the throttled rest of this period, and whole periods after it."""
        if self._period > self._throttled_period:
            self.throttled_periods += 1
            self.stopped_ns += max(0, (self._period + 1) * CFS_PERIOD_NS - stopped_ns)
        self.throttled_periods += whole_periods
        self.stopped_ns += whole_periods * (CFS_PERIOD_NS - self._share_ns)
        self._throttled_period = self._period + whole_periods
