"""Shows from metrics that a RayJob cannot have been reconciled: the operator was down, or its queue too long.

A line that a sampled log lacks proves nothing, but the metrics count every key. Suppose that a RayJob is queued at
100 s behind 50 others, and the queue hands out one key a second. The job is then still waiting at 130 s:

>>> queue = JobQueue()
>>> for time in (90.0, 100.0, 130.0, 160.0):
...     queue.add(time, Queue(handed_out=time, depth=50))
>>> queue.was_stalled(100.0, 130.0), queue.was_stalled(100.0, 160.0)
(True, False)

A wait goes on across a restart: in the old process's queue, while no process runs, and in the new process's queue.
All times are Unix seconds.
"""

import math
from collections import deque
from typing import Final

from advisor.delay.health import Queue, QueueProgress
from advisor.knowledge.deadlines import SUBMITTER_TIMEOUT_SECONDS
from advisor.model.signal import Window

_MARGIN_SECONDS: Final = 6.0
"""An operator that a scrape finds down is taken to be down for this long on either side: a little more than the
watcher's usual scrape interval. Where scrapes are further apart, nothing is known of the remaining time."""
_MAX_PROCESSES: Final = 5
MAX_RISK_TIMES: Final = 1000
"""Only this many of the latest times at risk are kept, which bounds the watcher's memory."""


class _Process:
    """The queue of one operator process, and the downtime before it, if any was seen."""

    def __init__(self, time: float, queue: Queue, downtime: Window | None) -> None:
        self.first_at = time
        self.last_at = time
        self.downtime = downtime
        self._all_keys = QueueProgress(time, queue)
        self._changed_keys = QueueProgress(time, _drop_low_priority(queue))

    def add(self, time: float, queue: Queue) -> None:
        self.last_at = time
        self._all_keys.add(time, queue)
        self._changed_keys.add(time, _drop_low_priority(queue))

    def was_waiting(self, queued_at: float, time: float) -> bool:
        """Whether a key that a change had queued at ``queued_at`` was still in this process's queue at ``time``."""
        if queued_at < self.first_at:
            # The process has not seen the change, so the key has the low priority of the initial list.
            return self._all_keys.find_last_arrival(time) < self.first_at
        return self._changed_keys.find_last_arrival(time) <= queued_at


class JobQueue:
    """Follows the queue of the RayJob controller over the operator's last few processes."""

    def __init__(self) -> None:
        self._processes: deque[_Process] = deque(maxlen=_MAX_PROCESSES)
        self._silence: Window | None = None  # since the last scrape of a working operator
        self._handed_out = math.inf  # a lower count than this is that of a new process
        self._risk_times: deque[tuple[float, float]] = deque(maxlen=MAX_RISK_TIMES)

    @property
    def scraped_at(self) -> float:
        """The time of the last scrape of a working operator; minus infinity if there was none."""
        return self._processes[-1].last_at if self._processes else -math.inf

    def list_risk_times(self, since: float) -> tuple[tuple[float, float], ...]:
        """Return the first and last scrape of each time at risk that ends at or after ``since``, the oldest first.

        In such a time, RayJobs wait longer than KubeRay allows itself after a submitter's end.
        """
        return tuple((start, end) for start, end in self._risk_times if end >= since)

    def add(self, time: float, queue: Queue) -> None:
        """Add the next scrape of a working operator.

        If its counter goes on, the same process has been running, and a silence before was only one of its metrics.
        """
        if time <= self.scraped_at:
            return
        previous_at = self.scraped_at
        if queue.handed_out >= self._handed_out:
            self._processes[-1].add(time, queue)
        else:
            self._processes.append(_Process(time, queue, self._silence))
        self._handed_out = queue.handed_out
        self._silence = None
        if self.was_stalled(time - SUBMITTER_TIMEOUT_SECONDS, time):
            goes_on = bool(self._risk_times) and self._risk_times[-1][1] == previous_at
            since = self._risk_times.pop()[0] if goes_on else time
            self._risk_times.append((since, time))

    def add_idle(self, time: float, worked_at: float) -> None:
        """Add a scrape of a new process that does not reconcile yet. See `add_silence`."""
        self._handed_out = math.inf
        self.add_silence(time, worked_at)

    def add_silence(self, time: float, worked_at: float) -> None:
        """Add a scrape that no working operator has answered.

        ``worked_at`` is the operator's last trace in the objects. It dates a downtime that began before the watcher
        did, as in each rollout of an operator whose Pod has the watcher as a sidecar.
        """
        if self._silence is not None:
            start = self._silence.start
        elif self._processes:
            start = time - _MARGIN_SECONDS
        else:
            start = 0.0
        self._silence = Window(min(time, max(start, worked_at)), time + _MARGIN_SECONDS)

    def is_silent(self, since: float, until: float) -> bool:
        """Whether no working operator has answered any scrape from ``since`` until now, which is after ``until``."""
        return self._silence is not None and since in self._silence and until in self._silence

    def was_stalled(self, queued_at: float, until: float) -> bool:
        """Whether the scrapes show that a key which was queued at ``queued_at`` had not been served by ``until``."""
        if until > self.scraped_at:
            return False
        # Go back from `until`. Each part of the time must be a wait in a queue, or a downtime.
        for process in reversed(self._processes):
            if until >= process.first_at:
                if until > process.last_at or not process.was_waiting(queued_at, until):
                    return False
                if queued_at >= process.first_at:
                    return True
                until = process.first_at
            if process.downtime is not None and until in process.downtime:
                if queued_at in process.downtime:
                    return True
                until = process.downtime.start
        return False


def _drop_low_priority(queue: Queue) -> Queue:
    """Return a queue as a changed key meets it: such a key overtakes those of the initial list."""
    return queue._replace(depth=queue.depth - queue.low_priority_depth, low_priority_depth=0.0)
