"""Reads each operator's delay into the record, and starts an analysis when the last report may no longer be true."""

import logging
import math
import threading
from collections import deque
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from advisor.analysis.inputs.recent_delay import Estimate
from advisor.delay.measure import CALM_SECONDS
from advisor.delay.outlook import is_calm
from advisor.errors import AdvisorError
from advisor.model.incident import Incident, Objective
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.report.rendering.markup import printable
from advisor.service.background import run_in_background
from advisor.service.record.follower import CONTEXT_SECONDS, Entry, Follower
from advisor.service.record.phase_watch import PhaseWatch
from advisor.service.record.report_watch import ReportWatch
from advisor.service.scheduling.catching_up import PART_SECONDS, fill_gaps
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.state.history import StoreSink
from advisor.service.state.service_state import Reading
from advisor.service.store.store import Store

_LOG: Final = logging.getLogger(__name__)
_RETRY_SECONDS: Final = 300.0
"""Pause after a source has failed in catching up."""


@dataclass(slots=True)
class _Watch:
    """What the recorder knows of one operator beside its record; times are Unix seconds."""

    lock: threading.Lock = field(default_factory=threading.Lock)
    follower: Follower | None = None  # None if it has to be loaded
    losses: int = 0  # those of the store when it was loaded
    began: float = -math.inf  # the last reading, by the monotonic clock
    reports: deque[tuple[float, Report]] = field(default_factory=lambda: deque(maxlen=1))  # for the next reading
    analysed_at: float = -math.inf  # for a begin, a phase or an end
    phases: PhaseWatch = field(default_factory=PhaseWatch)  # of the ongoing incident
    last_report: ReportWatch = field(default_factory=ReportWatch)
    estimated_at: float = -math.inf
    heard_at: float = 0.0  # when the source last had anything new
    patience_seconds: float = CALM_SECONDS
    is_silent: bool = False  # the last reading had nothing new
    read_error: str = ""  # the failure that was logged last; "" once the source has had data again
    catch_up_at: float | None = 0.0  # None while no gap is known
    reading: Reading | None = None


class Recorder:
    """Keeps the record of all operators; ``hurry`` starts an operator's next regular analysis."""

    def __init__(self, store: Store, sink: StoreSink, hurry: Callable[[str], None] = lambda _operator: None) -> None:
        self._store = store
        self._sink = sink
        self._hurry = hurry
        self._watches: dict[str, _Watch] = {}
        self._slots_by_limit: dict[int, threading.Semaphore] = {}  # a new configuration may bring another limit

    def get_reading(self, operator: str) -> Reading:
        """Return the outcome of an operator's last reading."""
        watch = self._watches.get(operator)
        return Reading() if watch is None or watch.reading is None else watch.reading

    def start_due(self, targets: Iterable[OperatorTarget], at_a_time: int, stop: threading.Event) -> None:
        """Start the readings that are due, the longest overdue first; wait while ``at_a_time`` are running."""
        slots = self._slots_by_limit.setdefault(at_a_time, threading.Semaphore(at_a_time))
        for target in sorted(targets, key=lambda target: self._get_watch(target.name).began):
            watch, clock = self._get_watch(target.name), target.context.clock
            is_due = watch.reports or clock.monotonic() - watch.began >= target.check_seconds
            if is_due and not watch.lock.locked() and not stop.is_set():
                slots.acquire()
                watch.began = clock.monotonic()
                run_in_background(partial(self._run, target, slots, stop), f"check {target.name}")

    def add_report(self, target: OperatorTarget, time: float, report: Report, stop: threading.Event) -> None:
        """Store a report together with the next reading, so that it knows no incident before the record does."""
        self._get_watch(target.name).reports.append((time, report))
        self.read(target, stop)

    def read(self, target: OperatorTarget, stop: threading.Event) -> None:
        """Read one operator now, unless that is being done."""
        watch = self._get_watch(target.name)
        if watch.lock.acquire(blocking=False):
            try:
                self._read(target, watch, stop)
            finally:
                watch.lock.release()

    def catch_up(self, targets: Iterable[OperatorTarget], stop: threading.Event) -> None:
        """Fill the gaps of the operators whose present state is known, one after the other."""
        for target in targets:
            watch, now = self._get_watch(target.name), target.context.clock.wall()
            is_due = watch.reading is not None and watch.catch_up_at is not None and watch.catch_up_at <= now
            if not is_due or stop.is_set() or self._store.status(target.name) is None:
                continue
            watch.catch_up_at = None
            try:
                if fill_gaps(target, self._store, self._sink, stop):
                    self._hurry(target.name)
                if not stop.is_set():
                    self._sink.summarise_missed(target.name, target.context.clock.wall())
            except AdvisorError as error:
                _LOG.debug("%s: not caught up: %s", target.name, error)
                watch.catch_up_at = now + _RETRY_SECONDS

    def close_abandoned(self, watched: Collection[str], searches: Collection[str], now: float) -> None:
        """Close the incidents of operators that are not watched; one that a search may find again gets its time."""
        for name in {*self._watches, *self._store.record.get_ongoing()}.difference(watched):
            if self._get_watch(name).lock.locked():
                continue
            del self._watches[name]
            follower = self._store.record.load_follower(name, Objective())
            may_return = any(name.startswith(f"{search}/") for search in searches) and not follower.has_lost_trace(now)
            if follower.ongoing is not None and not may_return:
                self._sink.add_entry(follower.give_up(), now)

    def _get_watch(self, operator: str) -> _Watch:
        return self._watches.get(operator) or self._watches.setdefault(operator, _Watch())

    def _run(self, target: OperatorTarget, slots: threading.Semaphore, stop: threading.Event) -> None:
        try:
            self.read(target, stop)
        except Exception:  # noqa: BLE001 - one operator's error must not affect the others
            if not stop.is_set():
                _LOG.exception("check of %s", target.name)
        finally:
            slots.release()

    def _read(self, target: OperatorTarget, watch: _Watch, stop: threading.Event) -> None:
        name, now, follower = target.name, target.context.clock.wall(), self._take_follower(target, watch)
        known, analysed = follower.ongoing, self._take_report(name, watch, now)
        watch.heard_at = watch.heard_at or follower.observed_until
        entry = self._ask(target, watch, follower)
        analysed = None if follower.is_repeating_time else analysed  # its data ends before the incident's present
        was_silent, watch.is_silent = watch.is_silent, entry is None
        if was_silent and entry is not None and watch.catch_up_at is not None:
            watch.catch_up_at = now  # the source is back, so the pause after its failure is over
        has_turned = entry is not None and _has_turned(known, entry)
        if entry is None and follower.has_lost_trace(now):
            entry = follower.give_up()
        needs_report = has_turned and (analysed is None or not _is_current(analysed[1], follower))
        if has_turned:
            watch.phases = PhaseWatch()
        if analysed is not None:
            watch.phases.add_analysis(analysed[0])
        is_phase_due = entry is not None and self._follow_phase(name, entry, watch, now)
        if entry is not None and (needs_report or (analysed is None and is_phase_due)):
            analysed = self._analyse(target, entry, watch, stop)
        if self._store_reading(name, now, entry, analysed):
            watch.follower, watch.heard_at = follower, watch.heard_at if watch.is_silent else now
        # Otherwise the summary waits for the incidents in the gaps.
        if has_turned and (watch.catch_up_at is None or target.spec.prometheus is None):
            self._sink.summarise_missed(name, now)
        _follow_report(watch.last_report, entry, analysed, now)
        if follower.ongoing is None and (watch.last_report.take_due(now) or needs_report):
            self._hurry(name)  # only a regular analysis sizes a load that is over, and renews the recommendation
        elif was_silent and not watch.is_silent and self._sink.has_failed(name):
            self._hurry(name)  # the pauses between failed analyses have grown
        stays_blind = self.get_reading(name).is_blind and follower.is_undecided
        watch.reading = Reading(
            is_blind=stays_blind or 0.0 < watch.heard_at < now - watch.patience_seconds,
            has_incident=follower.ongoing is not None,
            delay=self._store.record.read_share(
                name, Window(now - target.context.last_seconds, now), follower.objective
            ),
        )

    def _follow_phase(self, name: str, entry: Entry, watch: _Watch, now: float) -> bool:
        """Note a reading of an incident that lasts, and return whether its present phase has to be judged."""
        ongoing = next((found.incident for found in entry.incidents if found.incident.until is None), None)
        if ongoing is None or entry.measure is None:
            return False
        recorded = self._store.record.get_ongoing(name).get(name)
        incident = ongoing if recorded is None else recorded.incident
        present = incident.leading_phase
        watch.phases.add_reading(entry.measure, present, now)
        watch.phases.follow_outlook(incident.outlook, now)
        watch.phases.follow_harms(ongoing.harms, now)
        watch.phases.follow_recovery(now, is_calm=is_calm(entry.measure, ongoing), is_recovering=incident.is_recovering)
        return watch.phases.is_due(present, now)

    def _take_follower(self, target: OperatorTarget, watch: _Watch) -> Follower:
        """Take the follower away until its next entry is stored, since it is ahead of the record meanwhile."""
        follower, watch.follower, objective = watch.follower, None, target.context.options.objective
        if follower is None or watch.losses != self._store.losses:
            follower, watch.losses = self._store.record.load_follower(target.name, objective), self._store.losses
        follower.objective = objective
        return follower

    def _take_report(self, name: str, watch: _Watch, now: float) -> tuple[float, Report] | None:
        """Return the report that waits, unless an incident has begun, changed or ended since its data was read."""
        analysed = watch.reports.pop() if watch.reports else None
        if analysed is not None and analysed[0] < watch.analysed_at <= now:
            self._hurry(name)
            return None
        return analysed

    def _store_reading(self, name: str, now: float, entry: Entry | None, analysed: tuple[float, Report] | None) -> bool:
        if analysed is not None:
            return self._sink.report(name, *analysed, entry)
        return entry is None or self._sink.add_entry(entry, now)

    def _ask(self, target: OperatorTarget, watch: _Watch, follower: Follower) -> Entry | None:
        """Return what is new at an operator's source; None if there is nothing, or if the source cannot be read.

        The next analysis may be minutes away, so a failure such as a refused token is logged here, once while it lasts.
        """
        try:
            entry = self._read_source(target, watch, follower)
        except AdvisorError as error:
            if error.message != watch.read_error:
                _LOG.warning("%s: its operator delay cannot be read: %s", target.name, printable(str(error)))
            watch.read_error = error.message
            return None
        if entry is not None and watch.read_error:
            _LOG.info("%s: its operator delay is read again", target.name)
            watch.read_error = ""
        return entry

    def _read_source(self, target: OperatorTarget, watch: _Watch, follower: Follower) -> Entry | None:
        """Return the source's new requests if it has requests, or else the estimate from metrics."""
        now = target.context.clock.wall()
        if (recent := target.read_requests(follower.answered_at)) is not None:
            if recent.has_hot_writer:
                watch.last_report.add_hot_object(now)
            return follower.add_requests(recent)
        # A watcher sends all its samples in one answer, which is too much for each scrape.
        if target.spec.sidecar is not None and 0.0 <= now - watch.estimated_at < target.context.check_seconds:
            return None
        watch.estimated_at = now
        return self._estimate(target, watch, follower)

    def _estimate(self, target: OperatorTarget, watch: _Watch, follower: Follower) -> Entry | None:
        """Go on where the record ends. After a pause without an incident, the present comes first."""
        now, observed_until = target.data_until, follower.observed_until
        start, recent = follower.needs_metrics_from, Window(now - CONTEXT_SECONDS, now)
        if follower.ongoing is not None or observed_until >= recent.start:
            estimate = target.estimate(Window(min(start, recent.start), min(now, observed_until + PART_SECONDS)))
            if estimate is not None and (estimate.measure.now > observed_until or observed_until >= recent.start):
                return self._follow(estimate, watch, follower)
        estimate = target.estimate(recent)
        if estimate is not None and estimate.measure.find_incidents():  # it may have begun long before
            estimate = target.estimate(Window(max(start, now - PART_SECONDS), now))
        entry = None if estimate is None else self._follow(estimate, watch, follower)
        if entry is not None:
            watch.catch_up_at = 0.0
        return entry

    def _follow(self, estimate: Estimate, watch: _Watch, follower: Follower) -> Entry | None:
        watch.patience_seconds = estimate.measure.calm_seconds
        return follower.add_estimate(*estimate)

    def _analyse(
        self, target: OperatorTarget, entry: Entry, watch: _Watch, stop: threading.Event
    ) -> tuple[float, Report] | None:
        """Look for the cause. A notice without one is better than none, so nothing that fails here stops it."""
        started_at = target.context.clock.wall()
        context = replace(target.context, get_incidents=partial(self._store.record.recall, unsaved=entry.incidents))
        try:
            return started_at, replace(target, context=context).without_forecast().analyse(stop)
        except AdvisorError as error:  # the regular analysis reads the same source, and reports it
            _LOG.debug("%s: its incident was not analysed: %s", target.name, error)
            return None
        except Exception:  # noqa: BLE001 - a bug, which the regular analysis may never meet
            if not stop.is_set():
                _LOG.exception("analysis of the incident of %s", target.name)
            return None
        finally:  # an analysis that has started meanwhile does not know of this one's advice
            watch.analysed_at = target.context.clock.wall()
            watch.phases.add_analysis(started_at)


def _follow_report(watch: ReportWatch, entry: Entry | None, analysed: tuple[float, Report] | None, now: float) -> None:
    if entry is not None and entry.measure is not None:
        watch.add_reading(entry.measure.started_at, entry.measure.now, now)
    if analysed is not None:
        time, report = analysed
        watch.add_report(time, report.findings)


def _is_current(report: Report, follower: Follower) -> bool:
    """Whether a report has the record's ongoing incident, or like the record none."""
    reported, recorded = report.ongoing_incident, follower.ongoing
    return (reported and reported.since) == (recorded and recorded.since)


def _has_turned(ongoing: Incident | None, entry: Entry) -> bool:
    """Whether an entry does anything else than continue the incident that lasted."""
    return any(ongoing is None or found.incident.until is not None for found in entry.incidents)
