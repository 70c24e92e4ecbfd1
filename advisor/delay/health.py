"""Reads from the operator's metrics whether the operator is down, fails to write, or is behind with its work queue.

No metric says how long one *key* (one object in the work queue) has waited. But a queue hands its keys to the workers
in order, so two running totals show it: the keys that the queue has handed out, and the keys that have arrived. The
second total is the first plus the depth of the queue. A key has reached a worker once the first total is as high as the
second total was when the key arrived.

For example, at 100 s a queue has handed out 1,000 keys and holds 50, so a key that arrives then is number 1,050. At
105 s, the queue has handed out 1,050 keys. That key has waited 5 s, and since this is at least `SETTLE_SECONDS`, the
operator is behind:

>>> progress = QueueProgress(100.0, Queue(handed_out=1000, depth=50))
>>> progress.add(105.0, Queue(handed_out=1050, depth=50))
>>> progress.behind_at
105.0

Unlike waiting for an empty queue, this method also works beside hundreds of running jobs, which KubeRay reconciles
every few seconds, so that the queue is never empty.

The operator also counts as behind if the keys that were handed out between two scrapes waited `SETTLE_SECONDS` or more
on average, or if a reconcile has been running for that long. Each controller's queue is judged by itself.

All times are Unix seconds.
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
"""The time after which a watch is assumed to show what a reconcile has written."""
_REQUEUE_SECONDS: Final = 3.0
"""The longest pause that KubeRay itself makes between two operator steps of one object."""
SETTLE_SECONDS: Final = _WATCH_SECONDS + _REQUEUE_SECONDS
"""The watcher sees a healthy operator take an owed step within this time, which allows for KubeRay's own pause and for
the watch. So a shorter wait is no sign of trouble."""
_MAX_SILENT_INTERVALS: Final = 3.0
"""The operator counts as down once its last scrape is older than this many scrape intervals. The interval is the time
between the last two scrapes. `Health._is_down` has the other cases in which the operator counts as down."""
_ASSUMED_INTERVAL_SECONDS: Final = 30.0
"""The scrape interval that is assumed until two scrapes show the real interval."""
_READ_RETRY_SECONDS: Final = 60.0
"""The longest pause before an informer repeats a list that was refused. An operator that lacks a permission therefore
has a refused read at least this often. So an update or deletion that gets 401 or 403 counts as a failed write only if
the same scrape, or a scrape at most this long before, shows a newly refused read."""
_MAX_TOTALS: Final = 1000
"""The running totals of a queue are kept for this many of the latest scrapes."""
_DEPTH_SERIES: Final = "workqueue_depth"
_API_REQUEST_SERIES: Final = "rest_client_requests_total"
_LEASE_SERIES: Final = "leader_election_master_status"
_QUEUE_FIELD_BY_SERIES: Final = {
    _DEPTH_SERIES: "depth",
    "workqueue_longest_running_processor_seconds": "longest_running_seconds",
    "workqueue_queue_duration_seconds_count": "handed_out",
    "workqueue_queue_duration_seconds_sum": "waited_seconds",
    "controller_runtime_active_workers": "active_workers",
}
SCRAPED_SERIES: Final = (*_QUEUE_FIELD_BY_SERIES, _API_REQUEST_SERIES, _LEASE_SERIES)
"""The names of all metrics that `Scrape.from_samples` reads."""

Sample = tuple[str, Mapping[str, str], float]
"""One sample of a scrape: the name of the metric, its labels and its value."""


class Queue(NamedTuple):
    """The work queue of one controller, as one scrape shows it.

    Attributes:
        depth: the number of keys that wait, of any priority.
        longest_running_seconds: for how long the oldest unfinished reconcile has been running.
        low_priority_depth: the number of waiting keys with the priority -100, which all other keys overtake. The keys
            of the initial list, which a new operator process makes of all existing objects, have that priority.
        handed_out: the number of keys that workers have taken since the operator started.
        waited_seconds: the time that all those keys have spent in the queue, added up.
        active_workers: the number of reconciles that are running.
    """

    depth: float = 0.0
    longest_running_seconds: float = 0.0
    low_priority_depth: float = 0.0
    handed_out: float = 0.0
    waited_seconds: float = 0.0
    active_workers: float = 0.0

    @property
    def high_priority_depth(self) -> float:
        """The number of waiting keys that overtake those of low priority."""
        return self.depth - self.low_priority_depth


class Scrape(NamedTuple):
    """The operator's metrics at one time. The counts of API requests are totals since the operator started.

    Attributes:
        time: the Unix time of the scrape.
        queues: the work queue of each controller. It is empty until the operator has begun to reconcile, which it does
            only once it is the leader and has filled its caches.
        failed_writes: the writes that got the status 5xx or 429, or no answer.
        forbidden_reads: the reads that got the status 401 or 403.
        forbidden_changes: the updates and deletions that got the status 401 or 403. Creations are left out, because a
            quota refuses them with the same status.
        is_standby: the operator takes part in leader election, and does not lead.
        is_answered: False if the scrape has failed. It then shows nothing but its time.
    """

    time: float
    queues: Mapping[str, Queue]
    failed_writes: float
    forbidden_reads: float
    forbidden_changes: float
    is_standby: bool = False
    is_answered: bool = True

    @classmethod
    def from_failure(cls, time: float) -> "Scrape":
        """Build a scrape that got no answer."""
        return cls(time, {}, 0.0, 0.0, 0.0, is_answered=False)

    @classmethod
    def from_samples(cls, time: float, samples: Iterable[Sample]) -> "Scrape":
        """Build a scrape from samples, all of which have to be of `SCRAPED_SERIES`.

        A queue's sample that is negative, infinite or NaN is ignored. If no queue has handed out a key yet, as in a
        standby replica, the result has no queues at all.
        """
        queue_fields: dict[str, dict[str, float]] = defaultdict(lambda: defaultdict(float))  # by controller
        api_request_counts: dict[tuple[str, str], float] = defaultdict(float)  # by HTTP method and status
        leases = []
        for name, labels, value in samples:
            if name == _API_REQUEST_SERIES:
                api_request_counts[labels.get("method", ""), labels.get("code", "")] += value
            elif name == _LEASE_SERIES:
                leases.append(value)
            elif 0.0 <= value < math.inf:
                controller = find_controller(labels.get("controller") or labels.get("name", ""))
                fields = queue_fields[controller]
                fields[_QUEUE_FIELD_BY_SERIES[name]] += value
                if name == _DEPTH_SERIES and labels.get("priority") == str(PRIORITY_INITIAL_LIST):
                    fields["low_priority_depth"] += value

        queues = {controller: Queue(**fields) for controller, fields in queue_fields.items()}
        has_reconciled = any(queue.handed_out for queue in queues.values())
        writes = [(code, count) for (method, code), count in api_request_counts.items() if method != "GET"]
        forbidden = [(method, count) for (method, code), count in api_request_counts.items() if code in ("401", "403")]
        return cls(
            time,
            queues if has_reconciled else {},
            failed_writes=sum(count for code, count in writes if _is_server_failure(code)),
            forbidden_reads=sum(count for method, count in forbidden if method == "GET"),
            forbidden_changes=sum(count for method, count in forbidden if method not in ("GET", "POST")),
            is_standby=bool(leases) and not any(leases),
        )


def _is_server_failure(code: str) -> bool:
    """Whether an HTTP status is 429 or 5xx, or is no number, which means that the API request got no answer."""
    return code == "429" or code.startswith("5") or not code.isdigit()


class _Totals(NamedTuple):
    """How many keys a queue had handed out, and how many had arrived, at the time of one scrape.

    The count of keys that were handed out begins at 0 with the first scrape. The keys that were waiting at the first
    scrape count as arrived.
    """

    time: float
    handed_out: float
    arrived: float


class QueueProgress:
    """Follows how far the work queue of one controller has got, over consecutive scrapes of one operator process.

    Attributes:
        latest: the queue in the latest scrape.
        drained_at: any key that was queued by this time has had time for two reconciles, and a watch would have shown
            their results. It is minus infinity until the scrapes show such a time.
        behind_at: the latest scrape at which keys took at least `SETTLE_SECONDS` to be served; minus infinity if there
            was none. A reconcile that has been running for that long counts too, even beside an empty queue, provided
            that the scrapes have covered that much time.
    """

    def __init__(self, time: float, queue: Queue) -> None:
        self.latest = queue
        self._totals = [_Totals(time, 0.0, queue.depth)]
        self.drained_at = -math.inf
        self.behind_at = -math.inf

    def add(self, time: float, queue: Queue) -> None:
        """Add the queue as the next scrape shows it, and update `behind_at` and `drained_at`."""
        previous = self.latest
        self.latest = queue
        handed_out_count = queue.handed_out - previous.handed_out
        waited_seconds = queue.waited_seconds - previous.waited_seconds
        mean_wait_seconds = waited_seconds / handed_out_count if handed_out_count else 0.0
        # Keys that only overtake the waiting keys of low priority bring those no closer to a worker.
        self._append_totals(time, 0.0 if _may_starve(previous, queue) else handed_out_count, queue.depth)

        # Every reconcile that began before this time has finished.
        finished_until = time - queue.longest_running_seconds
        served_until = max(self._totals[0].time, self.find_last_arrival(finished_until))
        # The totals miss a queue that formed and drained between two scrapes, but the mean wait shows such a queue.
        if max(mean_wait_seconds, time - served_until) >= SETTLE_SECONDS:
            self.behind_at = time

        # An operator step may take two reconciles. So go back from the last results that a watch can show: to when the
        # key of the second reconcile arrived, then over KubeRay's pause, and then to when the first key arrived.
        requeued_at = self.find_last_arrival(finished_until - _WATCH_SECONDS)
        queued_at = self.find_last_arrival(requeued_at - _REQUEUE_SECONDS)
        queued_at_by_mean = finished_until - SETTLE_SECONDS - 2.0 * mean_wait_seconds
        self.drained_at = max(self.drained_at, min(queued_at, queued_at_by_mean))
        del self._totals[:-_MAX_TOTALS]

    def _append_totals(self, time: float, handed_out_count: float, depth: float) -> None:
        """Append the totals of a scrape. ``handed_out_count`` is the number of keys since the previous scrape."""
        previous = self._totals[-1]
        # Whatever the count says, a key that had arrived and is no longer in the queue has been handed out.
        handed_out = max(previous.handed_out + handed_out_count, previous.arrived - depth)
        arrived = max(previous.arrived, handed_out + depth)
        self._totals.append(_Totals(time, handed_out, arrived))

    def find_last_arrival(self, time: float) -> float:
        """Return the time up to which all keys that arrived had been handed to a worker by ``time``.

        If keys wait 5 s, the result is 5 s before ``time``. If the queue is empty, the result is ``time`` itself. It is
        minus infinity if ``time`` is before the first scrape, or if keys from before the first scrape still wait then.
        """
        handed_out = self._interpolate("time", time, "handed_out")
        return min(time, self._interpolate("arrived", handed_out, "time"))

    def _interpolate(self, given_field: str, given_value: float, wanted_field: str) -> float:
        """Return the value that one field of the totals had when another field had ``given_value``.

        The result is interpolated linearly between two scrapes. Before the first scrape it is minus infinity, and from
        the latest scrape on it is the latest value.
        """
        get_given = attrgetter(given_field)
        get_wanted = attrgetter(wanted_field)
        index = bisect_right(self._totals, given_value, key=get_given)
        if index == 0:
            return -math.inf
        if index == len(self._totals):
            return float(get_wanted(self._totals[-1]))
        earlier = self._totals[index - 1]
        later = self._totals[index]
        share = (given_value - get_given(earlier)) / (get_given(later) - get_given(earlier))
        return float(get_wanted(earlier) + share * (get_wanted(later) - get_wanted(earlier)))


def _may_starve(before: Queue, after: Queue) -> bool:
    """Whether it is possible that no key of low priority was served between two scrapes, because others overtook them.

    Both scrapes must show waiting keys of low priority. Then the answer is True if both scrapes also show other waiting
    keys, or if the number of low-priority keys has not changed.
    """
    if not (before.low_priority_depth and after.low_priority_depth):
        return False
    have_others_waited = all(queue.depth > queue.low_priority_depth for queue in (before, after))
    return have_others_waited or before.low_priority_depth == after.low_priority_depth


class Health:
    """Follows the scrapes of the operator, and answers whether the operator is down, fails to write, or is behind.

    Attributes:
        failed_at: the time of the latest scrape that showed new failed writes, of any controller; minus infinity if
            there was none. `_note_failures` says which writes count as failed.
    """

    def __init__(self) -> None:
        self._latest: Scrape | None = None
        self._interval_seconds = _ASSUMED_INTERVAL_SECONDS  # between the last two scrapes
        self._progress: dict[str, QueueProgress] = {}  # by controller
        self._covered_since = -math.inf  # since then the scrapes are of one process, and have no gap
        self._started_at = -math.inf  # the first scrape that showed the present process at work
        self._read_forbidden_at = -math.inf
        self.failed_at = -math.inf

    def add(self, scrape: Scrape) -> None:
        """Add the next scrape. A scrape that is not later than the previous scrape is ignored.

        After a restart of the operator, or after a gap of more than `_MAX_SILENT_INTERVALS` scrape intervals, the
        progress of the queues is measured afresh.
        """
        previous = self._latest
        if previous is not None and scrape.time <= previous.time:
            return
        is_new_process = self._is_of_new_process(scrape)
        if is_new_process:
            self._started_at = scrape.time
        if is_new_process or self._is_down(scrape.time):
            self._progress = {}
            self._covered_since = scrape.time
        if previous is not None:
            self._interval_seconds = scrape.time - previous.time
            self._note_failures(previous, scrape)
        self._latest = scrape
        for controller, queue in scrape.queues.items():
            if controller in self._progress:
                self._progress[controller].add(scrape.time, queue)
            else:
                self._progress[controller] = QueueProgress(scrape.time, queue)

    def get_working_since(self, now: float) -> float | None:
        """Return the time of the first scrape that showed the present operator process at work; None if it is down."""
        return None if self._is_down(now) else self._started_at

    def get_drained_at(self, kind: str) -> float:
        """Return the time up to which the operator has dealt with all queued objects of a kind, such as "RayCluster".

        An object that was queued by then has had time for two reconciles. The result is minus infinity if the scrapes
        do not show such a time, for example if there are no scrapes.
        """
        progress = self._progress.get(kind.lower())
        return -math.inf if progress is None else progress.drained_at

    def shows_trouble(self, kind: str, now: float) -> bool:
        """Whether the operator is down, or its latest scrape shows new failed writes or a slow queue for this kind.

        A queue is slow if its keys take at least `SETTLE_SECONDS` to be served. Only the queue of this kind counts, but
        the failed writes of every controller do. Without any scrape the answer is True, since the operator cannot be
        told from one that is down.
        """
        return self._latest is None or self._is_down(now) or self._get_troubled_at(kind) == self._latest.time

    def has_kept_up(self, kind: str, since: float, now: float) -> bool:
        """Whether the metrics show an operator without any trouble for a kind of object, from ``since`` until ``now``.

        The answer is False if a scrape in that time shows failed writes or a slow queue for this kind. It is also False
        if the scrapes of this kind's queue do not begin before ``since`` or have a gap, if the operator has restarted
        in that time, or if the operator is down now.
        """
        is_covered = kind.lower() in self._progress and self._covered_since < since
        return is_covered and self._get_troubled_at(kind) < since and not self.shows_trouble(kind, now)

    def _is_of_new_process(self, scrape: Scrape) -> bool:
        """Whether no operator was at work in the previous scrape, or a queue's counter was reset by a restart."""
        if self._latest is None or not self._latest.queues:
            return True
        for controller, queue in scrape.queues.items():
            progress = self._progress.get(controller)
            if progress is not None and queue.handed_out < progress.latest.handed_out:
                return True
        return False

    def _note_failures(self, previous: Scrape, scrape: Scrape) -> None:
        """Set `failed_at` if writes have failed between two scrapes for a reason that is no team's fault.

        That is so for 5xx, 429 and unanswered writes. An update or deletion that gets 401 or 403 counts only if a read
        was also refused within the last `_READ_RETRY_SECONDS`. An admission policy answers 403 too, but never to a
        read, so a refused read shows that the operator itself lacks permissions.
        """
        if scrape.forbidden_reads > previous.forbidden_reads:
            self._read_forbidden_at = scrape.time
        lacks_permissions = scrape.time - self._read_forbidden_at <= _READ_RETRY_SECONDS
        is_refused = lacks_permissions and scrape.forbidden_changes > previous.forbidden_changes
        if is_refused or scrape.failed_writes > previous.failed_writes:
            self.failed_at = scrape.time

    def _get_troubled_at(self, kind: str) -> float:
        """Return the latest scrape with new failed writes or a slow queue for this kind; minus infinity if none."""
        progress = self._progress.get(kind.lower())
        behind_at = -math.inf if progress is None else progress.behind_at
        return max(self.failed_at, behind_at)

    def _is_down(self, now: float) -> bool:
        """Whether there is no scrape, or the latest one has no work queues or is too old (`_MAX_SILENT_INTERVALS`)."""
        if self._latest is None or not self._latest.queues:
            return True
        return now - self._latest.time > _MAX_SILENT_INTERVALS * self._interval_seconds
