"""What the operator's metrics show of its work: whether it is down, fails to write, or is behind.

No series says how long one key has queued. But a queue hands its keys out in order, so two totals do: the keys that it
has handed out, and those that have arrived, which are these plus its depth. A key has had its turn once the first total
reaches what the second was at its arrival. This also works beside hundreds of running jobs, whose polls never leave the
queue empty. Times are Unix seconds.
"""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping
from operator import attrgetter
from typing import Final, NamedTuple

from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.knowledge.versions import find_controller

_WATCH_SECONDS: Final = 1.0
"""By then a watch shows what a reconcile has done."""
_REQUEUE_SECONDS: Final = 3.0
"""KubeRay's longest pause between two steps."""
SETTLE_SECONDS: Final = _WATCH_SECONDS + _REQUEUE_SECONDS
"""An operator that keeps up is seen to take a step within this time."""
_MISSED_SCRAPES: Final = 3.0
_FIRST_PAUSE_SECONDS: Final = 30.0
"""Assumed until two scrapes show their interval."""
_READ_RETRY_SECONDS: Final = 60.0
"""The longest pause before an informer repeats a list that was refused."""
_MAX_TOTALS: Final = 1000
_DEPTH: Final = "workqueue_depth"
_REQUESTS: Final = "rest_client_requests_total"
_FIELDS: Final = {
    _DEPTH: "depth",
    "workqueue_longest_running_processor_seconds": "longest_running_seconds",
    "workqueue_queue_duration_seconds_count": "handed_out",
    "workqueue_queue_duration_seconds_sum": "waited_seconds",
}
SCRAPED_SERIES: Final = (*_FIELDS, _REQUESTS)

Sample = tuple[str, Mapping[str, str], float]
"""Name, labels and value."""


class Queue(NamedTuple):
    """One controller's queue in one scrape; the last two count since the operator's start."""

    depth: float = 0.0
    longest_running_seconds: float = 0.0
    low_priority_depth: float = 0.0
    handed_out: float = 0.0
    waited_seconds: float = 0.0


class Scrape(NamedTuple):
    """The operator's metrics at one time; it has no queues before it leads and has filled its caches."""

    time: float
    queues: Mapping[str, Queue]  # by controller
    failed_writes: float  # since its start, with 5xx, 429 or no answer
    forbidden_reads: float  # with 401 or 403
    forbidden_changes: float  # likewise; without creations, which a quota refuses with the same status

    @classmethod
    def from_samples(cls, time: float, samples: Iterable[Sample]) -> "Scrape":
        """Read the samples of `SCRAPED_SERIES`."""
        fields: dict[str, dict[str, float]] = defaultdict(lambda: defaultdict(float))
        answers: dict[tuple[str, str], float] = defaultdict(float)
        for name, labels, value in samples:
            if name == _REQUESTS:
                answers[labels.get("method", ""), labels.get("code", "")] += value
            elif 0.0 <= value < math.inf:
                own = fields[find_controller(labels.get("controller") or labels.get("name", ""))]
                own[_FIELDS[name]] += value
                if name == _DEPTH and labels.get("priority") == str(PRIORITY_INITIAL_LIST):
                    own["low_priority_depth"] += value
        queues = {controller: Queue(**own) for controller, own in fields.items()}
        forbidden = [(method, count) for (method, code), count in answers.items() if code in ("401", "403")]
        return cls(
            time,
            queues if any(queue.handed_out for queue in queues.values()) else {},
            failed_writes=sum(
                count for (method, code), count in answers.items() if method != "GET" and _is_failure(code)
            ),
            forbidden_reads=sum(count for method, count in forbidden if method == "GET"),
            forbidden_changes=sum(count for method, count in forbidden if method not in ("GET", "POST")),
        )


def _is_failure(code: str) -> bool:
    return code == "429" or code.startswith("5") or not code.isdigit()


class _Totals(NamedTuple):
    time: float
    handed_out: float
    arrived: float


class _QueueProgress:
    """How far the queue of one controller has got, over consecutive scrapes of one process.

    Attributes:
        drained_at: a key that was queued by then has had time for two reconciles, and a watch shows their results.
        behind_at: the last scrape at which a key took longer than `SETTLE_SECONDS`.
    """

    def __init__(self, time: float, queue: Queue) -> None:
        self.last = queue
        self._totals = [_Totals(time, 0.0, queue.depth)]
        self.drained_at = self.behind_at = -math.inf

    def add(self, time: float, queue: Queue) -> None:
        before, self.last, totals = self.last, queue, self._totals
        count = queue.handed_out - before.handed_out
        mean_seconds = (queue.waited_seconds - before.waited_seconds) / count if count else 0.0
        handed_out = totals[-1].handed_out + (0.0 if _may_starve(before, queue) else count)
        handed_out = max(handed_out, totals[-1].arrived - queue.depth)
        totals.append(_Totals(time, handed_out, max(totals[-1].arrived, handed_out + queue.depth)))
        # The totals do not show what happened between two scrapes, but the mean wait does.
        ended_at = time - queue.longest_running_seconds
        if max(mean_seconds, time - max(totals[0].time, self._find_arrival(ended_at))) >= SETTLE_SECONDS:
            self.behind_at = time
        requeued_at = self._find_arrival(ended_at - _WATCH_SECONDS)
        queued_at = self._find_arrival(requeued_at - _REQUEUE_SECONDS)
        self.drained_at = max(self.drained_at, min(queued_at, ended_at - SETTLE_SECONDS - 2.0 * mean_seconds))
        del totals[:-_MAX_TOTALS]

    def _find_arrival(self, time: float) -> float:
        """Return when the last key arrived that had been handed out at a time; -inf if before the first scrape."""
        handed_out = self._interpolate("time", time, "handed_out")
        return min(time, self._interpolate("arrived", handed_out, "time"))

    def _interpolate(self, known: str, value: float, wanted: str) -> float:
        get_known, get_wanted, totals = attrgetter(known), attrgetter(wanted), self._totals
        place = bisect_right(totals, value, key=get_known)
        if place in (0, len(totals)):
            return float(get_wanted(totals[-1])) if place else -math.inf
        low, high = totals[place - 1], totals[place]
        share = (value - get_known(low)) / (get_known(high) - get_known(low))
        return float(get_wanted(low) + share * (get_wanted(high) - get_wanted(low)))


def _may_starve(before: Queue, after: Queue) -> bool:
    """Whether all keys that were handed out between two scrapes may have overtaken those of low priority."""
    if not (before.low_priority_depth and after.low_priority_depth):
        return False
    have_others_waited = all(queue.depth > queue.low_priority_depth for queue in (before, after))
    return have_others_waited or before.low_priority_depth == after.low_priority_depth


class Health:
    """Follows the scrapes of the operator.

    Attributes:
        failed_at: the last scrape that had more failed writes than the one before.
    """

    def __init__(self) -> None:
        self._last: Scrape | None = None
        self._pause_seconds = _FIRST_PAUSE_SECONDS
        self._queues: dict[str, _QueueProgress] = {}
        self._returned_at = self._started_at = self._read_forbidden_at = self.failed_at = -math.inf

    def add(self, scrape: Scrape) -> None:
        """Add the next scrape."""
        before = self._last
        if before is not None and scrape.time <= before.time:
            return
        known = ((queue, self._queues[name].last) for name, queue in scrape.queues.items() if name in self._queues)
        is_new = before is None or not before.queues or any(queue.handed_out < last.handed_out for queue, last in known)
        if is_new:
            self._started_at = scrape.time
        if is_new or self._is_down(scrape.time):
            self._queues, self._returned_at = {}, scrape.time
        if before is not None:
            self._pause_seconds = scrape.time - before.time
            self._note_failures(before, scrape)
        self._last = scrape
        for name, queue in scrape.queues.items():
            if name in self._queues:
                self._queues[name].add(scrape.time, queue)
            else:
                self._queues[name] = _QueueProgress(scrape.time, queue)

    def _note_failures(self, before: Scrape, scrape: Scrape) -> None:
        if scrape.forbidden_reads > before.forbidden_reads:
            self._read_forbidden_at = scrape.time
        # A policy also answers 403, but never to a read.
        lacks_rights = scrape.time - self._read_forbidden_at <= _READ_RETRY_SECONDS
        is_refused = lacks_rights and scrape.forbidden_changes > before.forbidden_changes
        if is_refused or scrape.failed_writes > before.failed_writes:
            self.failed_at = scrape.time

    def get_working_since(self, now: float) -> float | None:
        """Return the first scrape that showed the present process at work; None while none does."""
        return None if self._is_down(now) else self._started_at

    def get_drained_at(self, kind: str) -> float:
        """Return the time up to which the operator has dealt with all that was queued of a kind."""
        progress = self._queues.get(kind.lower())
        return -math.inf if progress is None else progress.drained_at

    def shows_trouble(self, kind: str, now: float) -> bool:
        """Whether the operator is down now, fails to write, or is behind with a kind of object."""
        return self._last is None or self._is_down(now) or self._get_troubled_at(kind) == self._last.time

    def has_kept_up(self, kind: str, since: float, now: float) -> bool:
        """Whether the scrapes cover a time, and none of them shows trouble."""
        is_covered = kind.lower() in self._queues and self._returned_at < since
        return is_covered and self._get_troubled_at(kind) < since and not self.shows_trouble(kind, now)

    def _get_troubled_at(self, kind: str) -> float:
        progress = self._queues.get(kind.lower())
        return max(self.failed_at, -math.inf if progress is None else progress.behind_at)

    def _is_down(self, now: float) -> bool:
        last = self._last
        return last is None or not last.queues or now - last.time > _MISSED_SCRAPES * self._pause_seconds
