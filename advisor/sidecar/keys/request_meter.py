"""Measures the operator delay of requests, and keeps the recent ones."""

import math
import threading
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from advisor.delay.blame import OperatorActivity
from advisor.delay.health import SCRAPED_SERIES, Scrape
from advisor.delay.kinds import REQUIRED_KINDS
from advisor.delay.ledger import Ledger
from advisor.delay.steps import Behaviour, OperatorStep
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.harm import FAILED_JOB, HARM_KINDS, MAX_HARMS, Harm
from advisor.model.incident import Blame, Category, Objective, Request, RequestKind
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Setup
from advisor.reasons.matching import find_fault
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.types import to_ns
from advisor.sources.metrics.exposition_parser import Sample
from advisor.sources.recordings.sidecar import RecentRequests

DELAY_BOUNDS_NS: Final = tuple(map(to_ns, (0.25, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 900.0, 3600.0)))
"""Buckets from an idle operator's delay to an outage's, with the default objective among them."""
_HISTORY_SECONDS: Final = 6 * 3600.0
_MAX_FINISHED: Final = 50_000
"""Limits of the history, which bridges a restart of the service; when full, it takes about 25 MiB."""
_TRIM_SECONDS: Final = 60.0

Group = RequestKind | Category
"""The requests that one series is about."""
_GROUPS: Final[tuple[Group, ...]] = (*RequestKind, *Category)


@dataclass(frozen=True, slots=True, kw_only=True)
class DelayView:
    """The requests of one kind or category; the first two count since the sidecar's start.

    Attributes:
        oldest_seconds: the largest operator delay so far of a request that waits; 0 without one.
        by_blame: the requests that wait, also those that are not charged to the operator.
    """

    finished: HistogramSnapshot
    late: int
    waiting: int
    late_waiting: int
    oldest_seconds: float
    by_blame: Mapping[Blame, int] = field(default_factory=dict)


class RequestMeter:
    """A thread-safe `Ledger` with totals and a bounded history; times are Unix seconds.

    Args:
        synced_kinds: returns the kinds that are listed, and whose watches are fresh.
        get_blind_since: returns when watches that are no longer fresh last were, if that is known.
    """

    def __init__(
        self,
        objective: Objective,
        synced_kinds: Callable[[], Collection[str]],
        get_blind_since: Callable[[], float | None] = lambda: None,
    ) -> None:
        self._get_blind_since = get_blind_since
        self._objective = objective
        self._synced_kinds = synced_kinds
        self._behaviour = Behaviour()
        self._delays = {group: DurationHistogram(DELAY_BOUNDS_NS) for group in _GROUPS}
        self._late: Counter[Group] = Counter()
        self.failed_job_count = 0
        """The attempts of RayJobs that KubeRay has failed because the operator was late, since the watcher's start."""
        self.last_job_failed_at = 0.0
        self._lock = threading.Lock()
        self._clear()

    def _clear(self) -> None:
        self._activity = OperatorActivity(find_fault)
        self._ledger = Ledger(self._activity, self._behaviour)
        self._ledger.pause()
        self._counted: set[str] = set()  # identities of the open requests that are in `_late`
        self._finished: deque[tuple[float, Request]] = deque()
        self._harms = {kind: deque[tuple[float, Harm]](maxlen=MAX_HARMS) for kind in HARM_KINDS}
        self._observed_since: float | None = None
        self._answered_at = self._trimmed_at = self._collected_at = -math.inf
        self.dropped_until = 0.0
        """When the last request that the history has dropped had finished."""

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object."""
        with self._lock:
            self._follow_watches(change.t)
            self._ledger.add_change(change)
            self._collect(change.t)

    def add_records(self, records: Sequence[LogRecord]) -> None:
        """Add records of the operator's log."""
        with self._lock:
            log = self._activity.log
            for record in records:
                log.add(record)
            if log.until >= self._trimmed_at + _TRIM_SECONDS and records:
                self._trimmed_at = log.until
                log.forget_before(log.until - MAX_BACKOFF_SECONDS - _TRIM_SECONDS)

    def add_scrape(self, time: float, samples: Iterable[Sample]) -> None:
        """Add a scrape of the operator."""
        needed = ((name, dict(labels), value) for name, labels, value in samples if name in SCRAPED_SERIES)
        scrape = Scrape.from_samples(time, needed)
        with self._lock:
            self._follow_watches(time)
            self._ledger.add_scrape(scrape)
            self._collect(time)

    def add_failed_scrape(self, time: float) -> None:
        """Add a scrape that got no answer."""
        with self._lock:
            self._ledger.add_scrape(Scrape.from_failure(time))

    def list_downtimes(self, since: float, *, now: float = -math.inf) -> tuple[tuple[float, float], ...]:
        """Return start and end of the operator's downtimes that reach beyond a time; one may last to ``now``."""
        with self._lock:
            return self._ledger.list_downtimes(since, now=now)

    def list_risk_times(self, since: float) -> tuple[tuple[float, float], ...]:
        """Return start and end of the times at risk that reach beyond a time."""
        with self._lock:
            return self._ledger.list_risk_times(since)

    def set_setup(self, time: float, setup: Setup) -> None:
        """Set what the operator runs with."""
        with self._lock:
            self._behaviour = Behaviour.from_setup(setup)
            self._ledger.set_behaviour(self._behaviour, time)

    def restart(self, now: float, existing: Iterable[ObjectChange]) -> None:
        """Begin again with the existing objects, after a change of the wall clock; the totals go on."""
        with self._lock:
            self._clear()
            for change in existing:
                self._ledger.add_change(change)
            self._follow_watches(now)

    def view(self, now: float) -> Mapping[Group, DelayView]:
        """Return the figures of every kind and category; none without fresh watches."""
        with self._lock:
            requests = self._list_open(now)
            if self._observed_since is None:
                return {}
            self._counted &= {request.identity for request in requests}
            by_group: dict[Group, list[Request]] = {group: [] for group in _GROUPS}
            for request in requests:
                self._count_if_late(request, now)
                for group in _list_groups(request):
                    by_group[group].append(request)
            return {group: self._make_view(group, own, now) for group, own in by_group.items()}

    def list_recent(self, now: float, since: float) -> RecentRequests | None:
        """Return the open requests, and those that have finished since a time; None without fresh watches."""
        with self._lock:
            unfinished = self._list_open(now)
            if self._observed_since is None:
                return None
            self._answered_at = max(self._answered_at, now)
            requests = (*(request for time, request in self._finished if time >= since), *unfinished)
            downtimes = self._ledger.list_downtimes(since - MAX_BACKOFF_SECONDS, now=now)
            return RecentRequests(
                time=now,
                observed_since=self._observed_since,
                requests=requests,
                downtimes=downtimes,
                working_since=self._activity.health.get_working_since(now),
                harms=self._list_harms(since),
                risk_times=self._ledger.list_risk_times(since),
                jobs_at_risk_at=self._ledger.find_jobs_at_risk_time(),
            )

    def list_measured(self, since: float, end: float) -> tuple[tuple[Request, ...], tuple[Request, ...]]:
        """Return the requests that have finished since a time, and the open ones, judged at least up to ``end``."""
        with self._lock:
            unfinished = self._list_open(max(end, self._collected_at))
            return tuple(request for time, request in self._finished if time >= since), tuple(unfinished)

    def list_harms(self, since: float) -> tuple[Harm, ...]:
        """Return the harms that were found since a time, and those that go on."""
        with self._lock:
            return self._list_harms(since)

    def _list_harms(self, since: float) -> tuple[Harm, ...]:
        final = (harm for harms in self._harms.values() for time, harm in harms if time >= since)
        return (*final, *self._ledger.list_starving()[:MAX_HARMS])

    def list_waiting(self) -> list[tuple[float, str]]:
        """Return begin and subject of each wait for a step of the operator, without judging them again."""
        with self._lock:
            return self._ledger.list_waiting()

    def _follow_watches(self, now: float) -> None:
        is_watching = REQUIRED_KINDS.issubset(self._synced_kinds())
        if is_watching and self._observed_since is None:
            self._observed_since = now
            self._ledger.resume(now)
        elif not is_watching and self._observed_since is not None:
            self._observed_since = None
            self._ledger.pause(self._get_blind_since() or now)

    def _list_open(self, now: float) -> list[Request]:
        self._follow_watches(now)
        self._ledger.review(now)
        self._collect(now)
        return self._ledger.list_open(now)

    def _collect(self, time: float) -> None:
        self._collected_at = time
        for request in self._ledger.take_finished():
            for group in _list_groups(request) if self._objective.can_judge(request, time) else ():
                self._delays[group].observe(to_ns(request.get_delay_seconds(time)))
            self._count_if_late(request, time)
            self._counted.discard(request.identity)
            # A change may be stamped before an answer and arrive after it. Its reader asks from that answer's time on.
            self._finished.append((max(time, self._answered_at), request))
        for harm in self._ledger.take_harms():
            if harm.kind == FAILED_JOB:
                self.failed_job_count += 1
                self.last_job_failed_at = max(self.last_job_failed_at, harm.until)
            self._harms[harm.kind].append((max(time, self._answered_at), harm))
        self._shrink(time)

    def _count_if_late(self, request: Request, now: float) -> None:
        if self._objective.is_late(request, now) and request.identity not in self._counted:
            self._counted.add(request.identity)
            self._late.update(_list_groups(request))

    def _make_view(self, group: Group, requests: Sequence[Request], now: float) -> DelayView:
        waiting = [request for request in requests if request.waiting_since is not None]
        held = [request for request in requests if request.held_since is not None]
        return DelayView(
            finished=HistogramSnapshot.from_histogram(self._delays[group]),
            late=self._late[group],
            waiting=len(waiting),
            late_waiting=sum(self._objective.is_late(request, now) for request in waiting),
            oldest_seconds=max((request.get_delay_seconds(now) for request in waiting), default=0.0),
            by_blame=Counter(request.blame for request in (*waiting, *held)),
        )

    def _shrink(self, now: float) -> None:
        for harms in self._harms.values():
            while harms and harms[0][0] < now - _HISTORY_SECONDS:
                harms.popleft()
        finished = self._finished
        while finished and (len(finished) > _MAX_FINISHED or finished[0][0] < now - _HISTORY_SECONDS):
            self.dropped_until, _ = finished.popleft()
            if self._observed_since is not None:
                self._observed_since = max(self._observed_since, self.dropped_until)


def is_known_to_earlier_releases(request: Request) -> bool:
    """Whether it is a start, or a deletion by a user. Their services and rules judge all requests together."""
    return request.category is Category.START or request.step == OperatorStep.REMOVE_FINALIZER


def _list_groups(request: Request) -> tuple[Group, ...]:
    return (request.category, request.kind) if is_known_to_earlier_releases(request) else (request.category,)
