"""Reads a source's log and object changes, and measures them unless a watcher has done so.

Files and watchers of earlier releases have only raw lines. These go through the `Ledger` and the `Judge` that a watcher
runs, so the analysis gets `Measurements` from every source.
"""

from collections.abc import Iterable
from functools import partial

from advisor.delay.blame import OperatorActivity
from advisor.delay.kinds import SUBMITTER_KIND
from advisor.delay.reconcile_log import ReconcileLog
from advisor.delay.recorded import RecordedRequests
from advisor.model.inputs.source_data import LogRecord, ObjectChange, SeriesStore, Setup
from advisor.model.measurements import Measurements
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, WORKLOAD_KIND
from advisor.model.signal import Window
from advisor.reasons.chains.marking import ChainCollector
from advisor.reasons.judge import Judge
from advisor.reasons.matching import find_fault
from advisor.signals.demand import TraceBuilder
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.requests.combining import cut_unwatched
from advisor.signals.work.backlog import may_have_backlog
from advisor.signals.work.meter import WorkMeter


class Replay:
    """Takes the log, and then the changes. ``measured`` is what the source's watcher has measured, if anything."""

    def __init__(self, store: SeriesStore, setup: Setup, measured: Measurements | None) -> None:
        self._measured = measured
        self._unwatched = setup.unwatched
        self._listed_kinds = setup.listed_kinds
        self._reconciles = ReconcileLog()
        self._requests = RecordedRequests(OperatorActivity(find_fault, self._reconciles), store, setup)
        self._meter = WorkMeter(partial(may_have_backlog, store))
        self._work = None if measured is None else measured.work
        self.digest = LogDigest(self._work or self._meter)
        self.judge = Judge(setup.container)
        if setup.listed_kinds and setup.start is not None:
            self.judge.add_complete_lists(setup.listed_kinds, setup.start)
        self.chains = ChainCollector(setup)
        self.timeline = ObjectTimeline(0.0 if measured is None else measured.objects_since)
        self.traces = TraceBuilder()

    def add_records(self, records: Iterable[LogRecord]) -> None:
        """Add the records of the operator's log, in order."""
        for record in records:
            self.digest.add(record)
            self.judge.add_record(record)
            if self._measured is None:
                self._reconciles.add(record)

    def add_changes(self, changes: Iterable[ObjectChange]) -> None:
        """Add the changes of objects, in order."""
        for change in changes:
            if self._measured is None:
                self._requests.add(change)
            if change.kind == SUBMITTER_KIND:
                continue  # the reasons would miss its Pods, which are not recorded
            if self._work is None:
                self._meter.purposes.add_change(change)
            self.judge.add_change(change)
            if self._listed_kinds is None and change.event == "EXISTING" and change.kind in RAY_KINDS:
                # Recordings of earlier releases do not say what was listed, and list all Ray kinds together.
                self.judge.add_complete_lists(RAY_KINDS, change.t)
            self.chains.add(change)
            if change.kind not in (OPERATOR_KIND, WORKLOAD_KIND):  # no load of the operator
                self.timeline.add(change)
                self.traces.add(change)

    def finish(self, window: Window) -> Measurements:
        """Return the measurements of the observed time."""
        if self._measured is not None:
            return self._measured
        finished, unfinished = self._requests.finish(window.end)
        if blind := [Window(start, end) for start, end in sorted(self._unwatched) if start < end]:
            finished, unfinished = (cut_unwatched(requests, blind, window.end) for requests in (finished, unfinished))
        return Measurements(
            finished=tuple(finished),
            unfinished=tuple(unfinished),
            reasons=self.judge.list_reasons(window.start, window.end),
            unwatched=self._unwatched,
            downtimes=self._requests.list_downtimes(now=window.end),
            harms=(*self._requests.take_harms(), *self.judge.kills.list_harms(window.start, window.end)),
            risk_times=self._requests.list_risk_times(),
        )
