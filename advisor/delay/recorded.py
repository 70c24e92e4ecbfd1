"""Finds the requests in a recording, by replaying the recording through a `Ledger`.

A live watcher gets object changes and scrapes in order of time. From a recording, the whole log and all metrics are
read first, and the object changes follow. This module restores the order. If there are scrapes at 0 s, 15 s and 30 s,
and the first change is at 20 s, the ledger gets the first two scrapes, then the change, and later the third scrape.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from advisor.delay.blame import OperatorActivity
from advisor.delay.health import SCRAPED_SERIES, Sample, Scrape
from advisor.delay.ledger import Ledger
from advisor.delay.steps import Behaviour
from advisor.model.harm import Harm
from advisor.model.incident import Request
from advisor.model.inputs.source_data import ObjectChange, SeriesStore, Setup
from advisor.model.reason import FINISHED_STATES, RAY_KINDS

_MISSED_PAUSES: Final = 1.5
"""The leader has missed a scrape once this many of its pauses between scrapes have passed."""


class RecordedRequests:
    """Measures the requests of a recording. Call `add` for each object change in order of time, and then `finish`.

    Args:
        activity: holds the operator's log, which the caller has already read.
        store: all metrics of the recording.
        setup: the operator's release, arguments and environment.
    """

    def __init__(self, activity: OperatorActivity, store: SeriesStore, setup: Setup) -> None:
        self._ledger = Ledger(activity, Behaviour.from_setup(setup))
        self._store = store
        # The scrapes that the ledger has not got yet, the latest first. The list is built at the first change.
        self._pending_scrapes: list[Scrape] | None = None
        self._has_pods = False
        self._should_have_pods = False
        self._has_owner_details = True  # whether all RayJobs and RayServices say which RayCluster they use

    def add(self, change: ObjectChange) -> None:
        """Add the next object change, after giving the ledger all scrapes up to the time of that change."""
        if change.kind == "Pod":
            self._has_pods = True
        if not self._should_have_pods:
            self._should_have_pods = _may_have_pods(change)
        if change.kind in ("RayJob", "RayService") and not change.details:
            self._has_owner_details = False
        self._add_scrapes(change.t)
        self._ledger.add_change(change)

    def finish(self, end: float) -> tuple[list[Request], list[Request]]:
        """Return two lists: the requests that have finished, and the requests that are still open at the time ``end``.

        Both lists are empty if the recording cannot be measured. That is so if it has no objects, and its scrapes are
        then not replayed. It is so if it has Ray objects that should have Pods (`_may_have_pods`), but not a single
        Pod, because every start would then seem to wait for ever. It is also so for early recordings, which do not say
        which RayCluster belongs to a RayJob or RayService. One RayJob or RayService without that information is enough.
        """
        has_objects = self._pending_scrapes is not None
        are_pods_left_out = self._should_have_pods and not self._has_pods
        if not has_objects or are_pods_left_out or not self._has_owner_details:
            return [], []
        self._add_scrapes(end)
        self._ledger.review(end)
        return self._ledger.take_finished(), self._ledger.list_open(end)

    def take_harms(self) -> tuple[Harm, ...]:
        """Return the objects that the operator's delay has harmed. Call `finish` first."""
        return (*self._ledger.take_harms(), *self._ledger.list_starving())

    def list_downtimes(self, *, now: float = -math.inf) -> tuple[tuple[float, float], ...]:
        """Return the start and end of each time in which the operator was down. Call `finish` first.

        A downtime that goes on reaches to ``now``, since the pacer may have made its last scrape a minute earlier.

        A silence as short as an ordinary restart does not count, and neither does the rest of a silence in which the
        operator was seen to work. `Downtimes` has the limits, and keeps only the latest times.
        """
        return self._ledger.list_downtimes(0.0, now=now)

    def list_risk_times(self) -> tuple[tuple[float, float], ...]:
        """Return start and end of each time in which the queue would have failed a job. Call `finish` first."""
        return self._ledger.list_risk_times(0.0)

    def _add_scrapes(self, until: float) -> None:
        """Give the ledger the scrapes up to ``until`` that it has not got yet."""
        if self._pending_scrapes is None:
            self._pending_scrapes = list(_follow_leader(_list_scrapes(self._store)))[::-1]
        while self._pending_scrapes and self._pending_scrapes[-1].time <= until:
            self._ledger.add_scrape(self._pending_scrapes.pop())


def _find_failed_scrape_times(store: SeriesStore) -> set[float]:
    """Return the times at which the metric ``up`` is 0 for any replica of the operator."""
    failed_times = set()
    for series in store.get("up"):
        for time, is_up in zip(series.times, series.values, strict=True):
            if not is_up:
                failed_times.add(time)
    return failed_times


def _may_have_pods(change: ObjectChange) -> bool:
    """Whether the object is a Ray object that has not finished, and that the operator may have begun to serve.

    A new Ray object without any status has no Pods yet, so the answer is False. An object of an early recording lacks
    the details that would show this, so the answer for it is True unless it has finished.
    """
    if change.kind not in RAY_KINDS or change.state in FINISHED_STATES:
        return False
    if not change.details:
        return True
    return bool(change.state or change.observed or change.desired is not None or change.details.cluster)


def _list_scrapes(store: SeriesStore) -> Iterator[Scrape]:
    """Yield one `Scrape` for each time that has samples or a failed scrape, in order.

    A scrape has work queues only if the leading replica answered at that time. The failed scrape of another replica
    then does not count.
    """
    failed_times = _find_failed_scrape_times(store)
    samples_by_time: dict[float, list[Sample]] = {}
    for name in SCRAPED_SERIES:
        for series in store.get(name):
            for time, value in zip(series.times, series.values, strict=True):
                samples_by_time.setdefault(time, []).append((series.name, series.labels, value))
    for time in sorted({*samples_by_time, *failed_times}):
        scrape = Scrape.from_samples(time, samples_by_time.get(time, ()))
        yield Scrape.from_failure(time) if time in failed_times and not scrape.queues else scrape


def _follow_leader(scrapes: Iterator[Scrape]) -> Iterator[Scrape]:
    """Yield the scrapes that a watcher would have made, which reads only the leader as long as there is one.

    A recording has all replicas, and each may be scraped at its own times. So the answers of standbys are left out if
    the leader went on working meanwhile.
    """
    working: list[Scrape] = []  # the last two scrapes with work queues
    since_then: list[Scrape] = []
    for scrape in scrapes:
        if not scrape.queues:
            # Until a leader has answered, the recording may be of a standby alone, so it shows no lack of a leader.
            since_then.append(scrape if working else scrape._replace(is_standby=False))
            continue
        has_gone_on = bool(working) and _count_handed_out(scrape) >= _count_handed_out(working[-1])
        yield from _select_failures(since_then) if has_gone_on else since_then
        yield scrape
        working = [*working[-1:], scrape]
        since_then = []
    if working and since_then and not _has_missed_scrape(working, since_then[-1].time):
        since_then = _select_failures(since_then)
    yield from since_then


def _count_handed_out(scrape: Scrape) -> float:
    return sum(queue.handed_out for queue in scrape.queues.values())


def _select_failures(scrapes: Sequence[Scrape]) -> list[Scrape]:
    return [scrape for scrape in scrapes if not scrape.is_answered]


def _has_missed_scrape(working: Sequence[Scrape], now: float) -> bool:
    pause_seconds = working[-1].time - working[0].time
    return now - working[-1].time > _MISSED_PAUSES * pause_seconds
