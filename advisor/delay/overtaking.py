"""Reads from a work queue's metrics whether newer objects keep running objects from their polls.

A restart queues all objects at priority -100, and a poll keeps the priority of the reconcile that asked for it. Newer
objects have priority 0. If they fill the workers, they *overtake* the older ones for ever.

The depth at -100 does not say who waits there, and a finished job loses nothing by waiting. But each object that gets
its polls is pausing, queued or being reconciled, so Little's law counts those objects. Suppose that one worker polls 11
RayJobs a second, that each job then pauses for 3 s, and that 26 jobs queue at priority 0. That accounts for
33 + 26 + 1 = 60 jobs. If 73 are running, 13 get no polls:

>>> overtaking = Overtaking("RayJob")
>>> for time in range(0, 300, 30):
...     queue = Queue(depth=26 + 40, low_priority_depth=40, handed_out=11 * time, active_workers=1)
...     overtaking.add(time, queue, running_count=73)
>>> overtaking.starved.count, overtaking.starved.seconds
(13, 270)

All times are Unix seconds.
"""

from collections import deque
from collections.abc import Sequence
from statistics import fmean
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.delay.health import Queue
from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS, RAYSERVICE_POLL_SECONDS
from advisor.model.harm import STARVED, Harm

POLL_SECONDS: Final = {"RayJob": RAYJOB_POLL_SECONDS, "RayService": RAYSERVICE_POLL_SECONDS}
"""The kinds whose running objects are owed a poll, with the pause between two polls."""
_LASTING_SECONDS: Final = 240.0
"""Metrics show no single wait. So objects must be overtaken for this long, which a burst of new jobs seldom does."""
_COUNTING_SECONDS: Final = 120.0
"""The objects that get their polls are counted over this much time."""
_MIN_UNPOLLED_SHARE: Final = 0.05
"""A smaller share of the running objects may only seem to be missing, since timers fire late under a CPU limit."""
_MAX_GAP_SECONDS: Final = 150.0
"""Scrapes that are further apart do not show that objects have waited throughout."""


class QueueScrape(NamedTuple):
    """One scrape of a queue, with the number of its objects that were running."""

    time: float
    queue: Queue
    running_count: float


class Overtaking:
    """Follows the queue of one of the kinds in `POLL_SECONDS`, scrape by scrape.

    Attributes:
        starved: the running objects that starve at the latest scrape, with their largest number and without names.
    """

    def __init__(self, kind: str) -> None:
        self._kind = kind
        self._scrapes = deque[QueueScrape]()  # the latest of those at which objects have waited at -100 without a break
        self.starved: Harm | None = None

    def add(self, time: float, queue: Queue, running_count: float) -> None:
        """Add the next scrape."""
        scrapes = self._scrapes
        if not self._is_continued_by(time, queue):
            scrapes.clear()
        if scrapes or (queue.low_priority_depth and queue.high_priority_depth):
            scrapes.append(QueueScrape(time, queue, running_count))
        while len(scrapes) > 1 and scrapes[1].time <= time - _LASTING_SECONDS:
            scrapes.popleft()
        self.starved = self._find_starved()

    def _is_continued_by(self, time: float, queue: Queue) -> bool:
        """Whether objects have waited at -100 up to the latest scrape, and still do in a new scrape of that process."""
        if not self._scrapes or not queue.low_priority_depth:
            return False
        latest = self._scrapes[-1]
        return 0.0 < time - latest.time <= _MAX_GAP_SECONDS and queue.handed_out >= latest.queue.handed_out

    def list_recent(self, seconds: float) -> list[QueueScrape]:
        """Return the scrapes of the last ``seconds`` if objects have waited at -100 all that time; otherwise none."""
        scrapes = list(self._scrapes)
        earlier_count = sum(scrape.time <= scrapes[-1].time - seconds for scrape in scrapes)
        return scrapes[earlier_count - 1 :] if earlier_count else []

    def list_overtaken(self, seconds: float) -> list[QueueScrape]:
        """Return the scrapes of the last ``seconds`` if objects were overtaken for all that time; otherwise none.

        Objects of priority 0 must have waited at most of these scrapes, so the workers were full. And reconciles must
        have begun: an operator that serves nobody has another problem.
        """
        recent = self.list_recent(seconds)
        full_count = sum(scrape.queue.high_priority_depth > 0.0 for scrape in recent)
        return recent if 2 * full_count > len(recent) and count_handed_out(recent) else []

    def _find_starved(self) -> Harm | None:
        lasting = self.list_overtaken(_LASTING_SECONDS)
        recent = self.list_overtaken(_COUNTING_SECONDS)
        if not lasting or not recent:
            return None
        latest = recent[-1]
        count = self._count_unpolled(recent)
        if count < 1:
            return None
        if self.starved is not None:
            return replace(self.starved, until=latest.time, count=max(count, self.starved.count))
        first_half = lasting[: len(lasting) // 2 + 1]
        if count < _MIN_UNPOLLED_SHARE * latest.running_count or self._count_unpolled(first_half) < 1:
            return None
        return Harm(kind=STARVED, subject=self._kind, since=lasting[0].time, until=latest.time, count=count)

    def _count_unpolled(self, scrapes: Sequence[QueueScrape]) -> int:
        """Return how many running objects got no polls. Each reconcile is taken for a poll, so there may be more."""
        first, last = scrapes[0], scrapes[-1]
        seconds = last.time - first.time
        pausing_count = POLL_SECONDS[self._kind] * count_handed_out(scrapes) / seconds
        queued_count = fmean(scrape.queue.high_priority_depth for scrape in scrapes)
        if any(scrape.queue.high_priority_depth <= scrape.queue.active_workers for scrape in scrapes):
            # A worker may have been left for priority -100. The waits that have ended include those objects.
            queued_count = max(queued_count, (last.queue.waited_seconds - first.queue.waited_seconds) / seconds)
        idle_count = fmean(scrape.running_count - scrape.queue.active_workers for scrape in scrapes)
        overtaken_count = min(scrape.queue.low_priority_depth for scrape in scrapes)
        return int(min(overtaken_count, idle_count - pausing_count - queued_count))


def count_handed_out(scrapes: Sequence[QueueScrape]) -> float:
    """Return how many reconciles began between the first and the last of some scrapes."""
    return scrapes[-1].queue.handed_out - scrapes[0].queue.handed_out
