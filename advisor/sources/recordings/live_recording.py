"""Observes an operator through the API server: its metrics, its log and its objects."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from queue import SimpleQueue
from typing import Final

from advisor.errors import InputNotFoundError, NothingToAnalyseError
from advisor.model.inputs.source_data import ReadNote, Selection
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.operators import InstalledOperator
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.scraping import Reporter, ScrapePlan, ScrapeSummary
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.net.interruption import first_signal
from advisor.sources.recordings.live.container_log import merge_logs
from advisor.sources.recordings.live.object_changes import ObjectChanges
from advisor.sources.recordings.live.pod_metrics import make_target_samples
from advisor.sources.recordings.live.pod_observer import PodObserver, Scrape, ScrapeSchedule
from advisor.sources.recordings.live.server_metrics import follow_server_metrics
from advisor.sources.recordings.live.tasks import Tasks
from advisor.sources.recordings.live.webhooks import follow_webhooks
from advisor.sources.recordings.recorder import RecordingDetails

_PATIENCE_SECONDS: Final = 3.0
"""How long the first answer waits for Events, the log and two scrapes."""
_MAX_LIST_SECONDS: Final = 30.0
"""How long it waits for the lists of objects, without which it would say little."""
_POLL_SECONDS: Final = 0.05
_LAST_SCRAPE_SECONDS: Final = 2.0
_STOP_SECONDS: Final = 0.5
_ENDED_PHASES: Final = ("Succeeded", "Failed")
_QUEUE, _BUSY = "workqueue_depth", "controller_runtime_active_workers"

_Take = Callable[[float, Exposition], None]


@dataclass(frozen=True, slots=True)
class PartialRecording:
    """The observation so far, for a `Recorder`; it is complete if no first request is still open."""

    details: RecordingDetails
    outcome: ScrapeSummary
    scrapes: tuple[tuple[float, Exposition], ...]
    is_complete: bool

    def run(self, take: _Take) -> ScrapeSummary:
        """Pass on the scrapes."""
        for scrape in self.scrapes:
            take(*scrape)
        return self.outcome


class _Scrapes:
    """Passes scrapes on, but the operator's own samples only once there are two: a single one gives no time range."""

    def __init__(self, take: _Take) -> None:
        self._take = take
        self._held: list[Scrape] | None = []
        self.kept: list[tuple[float, Exposition]] | None = []  # for snapshots
        self.succeeded = 0
        self.failed = 0
        self.state = ""

    @property
    def has_metrics(self) -> bool:
        return self._held is None

    def add(self, scrape: Scrape) -> None:
        self.succeeded += scrape.is_up
        self.failed += not scrape.is_up
        self._remember_state(scrape.exposition)
        if scrape.durations:
            self.pass_on(scrape.time, Exposition(list(scrape.durations), {}, 0, ended=True))
        ready = [scrape]
        if self._held is not None and (scrape.is_up or self._held):
            self._held.append(scrape)
            if len({held.time for held in self._held if held.is_up}) < 2:
                return
            ready, self._held = self._held, None
        for released in ready:
            self.pass_on(released.time, released.exposition)

    def pass_on(self, at: float, exposition: Exposition) -> None:
        self._take(at, exposition)
        if self.kept is not None:
            self.kept.append((at, exposition))

    def _remember_state(self, exposition: Exposition) -> None:
        sums: dict[str, float] = {}
        for sample in exposition.samples:
            if sample.name in (_QUEUE, _BUSY):
                sums[sample.name] = sums.get(sample.name, 0.0) + sample.value
        if sums:
            self.state = f"; {sums.get(_QUEUE, 0):.0f} keys wait, {sums.get(_BUSY, 0):.0f} workers are busy"


class LiveRecording:
    """One observation of an operator, for a `Recorder`; all its times are by the API server's clock.

    It closes the client at its end, and fills the empty ``folder`` with log and objects. Missing parts become notes.

    Attributes:
        on_snapshot: called after the first seconds, and again once a snapshot is complete; True ends the observation.
    """

    def __init__(
        self,
        client: KubeClient,
        operator: InstalledOperator,
        folder: Path,
        plan: ScrapePlan,
        selection: Selection | None,
        reporter: Reporter,
        *,
        access: ScrapeAccess | None = None,
    ) -> None:
        self._access = access
        self._client = client
        self._operator = operator
        self._folder = folder
        self._plan = plan
        self._selection = selection
        self._reporter = reporter
        self._tasks = Tasks()
        self._objects = ObjectChanges(client, self._tasks, operator, folder / "watched.jsonl")
        self._observers: dict[str, PodObserver] = {}
        self._delivered: SimpleQueue[Scrape] = SimpleQueue()
        self._server_scrapes: SimpleQueue[tuple[float, Exposition]] = SimpleQueue()
        self._interrupted = threading.Event()
        self._has_told_pace = False
        self.on_snapshot: Callable[[PartialRecording], bool] | None = None

    @property
    def details(self) -> RecordingDetails:
        """The files, and the settings of the operator's latest Pod."""
        setup = self._get_latest_operator().setup
        has_log = any(not observer.log.is_empty for observer in self._observers.values())
        return RecordingDetails(
            self._folder / "operator.log" if has_log else None,
            self._folder / "objects.jsonl",
            setup.version,
            setup.args,
            setup.profile,
            setup.configuration,
            setup.namespace,
            setup.deployment,
            setup.container,
            has_live_log=True,
            installer=setup.installer,
            manager=setup.manager,
            container_index=setup.container_index,
            command_length=setup.command_length,
            has_sidecar=setup.has_sidecar,
            switches=setup.switches,
            metrics_probe_seconds=setup.metrics_probe_seconds,
            listed_kinds=self._objects.list_complete_kinds(),
        )

    def run(self, take: _Take) -> ScrapeSummary:
        """Observe until the planned end or the first signal.

        Raises:
            NothingToAnalyseError: the operator has no Pod at all.
            InputNotFoundError: nothing could be read.
        """
        scrapes = _Scrapes(take)
        try:
            with first_signal(self._interrupted.set):
                self._objects.start()
                self._wait_for_operator_pods()
                schedule = ScrapeSchedule(
                    plan=self._plan,
                    selection=self._selection,
                    start_monotonic=time.monotonic(),
                    start_time=round(self._client.now(), 3),
                    deliver=self._delivered.put,
                    access=self._access,
                )
                self._tasks.start(
                    lambda: follow_server_metrics(self._client, self._tasks, self._plan, self._server_scrapes.put)
                )
                if self._operator.profile.is_kuberay:
                    self._tasks.start(
                        lambda: follow_webhooks(self._client, self._tasks, self._objects, self._server_scrapes.put)
                    )
                self._reporter.say(f"observing for {self._plan.seconds:g} s; Ctrl-C ends it early")
                self._observe(schedule, scrapes)
            # Before the stop, which makes open requests fail.
            outcome = self._save(schedule, scrapes)
        finally:
            self._tasks.stop()
            self._client.close()
            self._tasks.join(_STOP_SECONDS)
        if not scrapes.has_metrics:
            take(outcome.end, self._make_limits())
        return outcome

    @property
    def _title(self) -> str:
        return f"{self._operator.namespace}/{self._operator.name}"

    def _get_latest_operator(self) -> InstalledOperator:
        return next((observer.operator for observer in reversed(self._observers.values())), self._operator)

    def _wait_for_operator_pods(self) -> None:
        watch, deadline = self._objects.operator_watch, time.monotonic() + _MAX_LIST_SECONDS
        while not watch.is_settled and time.monotonic() < deadline and not self._interrupted.wait(_POLL_SECONDS / 5):
            self._tasks.check()
        if watch.has_listed and not self._objects.get_operator_pods():
            operator = self._operator
            cause = f": {operator.replica_failure}" if operator.replica_failure else ""
            raise NothingToAnalyseError(
                f"the operator has no Pod, so nothing is reconciled{cause}",
                where=self._title,
                hint=f"kubectl -n {operator.namespace} describe replicasets -l '{operator.pod_selector}'",
            )

    def _observe(self, schedule: ScrapeSchedule, scrapes: _Scrapes) -> None:
        is_first, has_answered = True, False
        while True:
            self._follow_pods(schedule, is_replacement=not is_first)
            is_first = False
            if self._interrupted.wait(_POLL_SECONDS):
                return
            self._tasks.check()
            # Read before the scrapes are collected, so that every scrape counted in these flags is collected.
            is_complete = self._is_complete()
            is_scraping = any(observer.is_scraping for observer in self._observers.values())
            self._collect(scrapes)
            elapsed, seconds = time.monotonic() - schedule.start_monotonic, self._plan.seconds
            self._reporter.update(f"observing: {min(elapsed, seconds):.0f} of {seconds:.0f} s{scrapes.state}")
            patience_seconds = _PATIENCE_SECONDS if self._objects.has_objects else _MAX_LIST_SECONDS
            if not is_complete and elapsed < patience_seconds:
                continue
            self._objects.release()
            if not self._observers and not self._objects.path.stat().st_size:
                missing = "; ".join(f"{note.where}: {note.message}" for note in self._objects.list_notes())
                raise InputNotFoundError(f"nothing could be read. {missing}", where=self._title)
            if elapsed >= seconds + (self._get_last_scrape_seconds() if is_scraping else 0.0):
                return
            if self.on_snapshot is None or scrapes.kept is None or elapsed > _MAX_LIST_SECONDS * 2:
                scrapes.kept = None
            elif is_complete or not has_answered:
                has_answered = True
                if self.on_snapshot(self._take_snapshot(schedule, scrapes, is_complete=is_complete)):
                    return
                scrapes.kept = None if is_complete else scrapes.kept

    def _get_last_scrape_seconds(self) -> float:
        """Return how long to wait for the last scrape; it takes twice as long as usual if it meets a probe."""
        return _LAST_SCRAPE_SECONDS + 2.0 * max(observer.answer_seconds for observer in self._observers.values())

    def _collect(self, scrapes: _Scrapes) -> None:
        while not self._delivered.empty():
            scrape = self._delivered.get()
            scrapes.add(scrape)
            if scrape.pace and not self._has_told_pace:
                self._has_told_pace = True
                self._reporter.say(scrape.pace)
        while not self._server_scrapes.empty():
            scrapes.pass_on(*self._server_scrapes.get())

    def _follow_pods(self, schedule: ScrapeSchedule, *, is_replacement: bool) -> None:
        """Start to observe new Pods, and stop for those that have ended."""
        pods = {pod.uid: pod for pod in self._objects.get_operator_pods() if pod.phase not in _ENDED_PHASES}
        for uid, observer in self._observers.items():
            observer.pod, observer.is_gone = pods.get(uid, observer.pod), uid not in pods
        for uid, pod in pods.items():
            if uid not in self._observers:
                path = self._folder / f"pod-{len(self._observers)}.log"
                self._observers[uid] = PodObserver(self._client, self._tasks, self._operator, pod, path)
                self._observers[uid].start(schedule, is_replacement=is_replacement)

    def _is_complete(self) -> bool:
        observers = [observer for observer in self._observers.values() if not observer.is_gone]
        has_pods = all(observer.log.has_past and observer.has_first_scrapes for observer in observers)
        return has_pods and self._objects.has_objects and self._objects.has_events

    def _take_snapshot(self, schedule: ScrapeSchedule, scrapes: _Scrapes, *, is_complete: bool) -> PartialRecording:
        outcome = self._save(schedule, scrapes)
        limits = () if scrapes.has_metrics else ((outcome.end, self._make_limits()),)
        return PartialRecording(self.details, outcome, (*(scrapes.kept or ()), *limits), is_complete)

    def _make_limits(self) -> Exposition:
        """Return the limits for an observation without metrics, in which not even one scrape may have ended."""
        samples = make_target_samples(self._get_latest_operator(), self._operator.name, is_up=False)
        return Exposition(samples, {}, 0, ended=True)

    def _save(self, schedule: ScrapeSchedule, scrapes: _Scrapes) -> ScrapeSummary:
        """Write the files of `details` with the data so far."""
        self._objects.release()
        self._objects.copy_to(self._folder / "objects.jsonl")
        merge_logs([observer.log for observer in self._observers.values()], self._folder / "operator.log")
        end = round(self._client.now(), 3)
        notes = [*self._get_latest_operator().notes, *self._objects.list_notes()]
        notes += [note for observer in self._observers.values() for note in observer.list_notes()]
        if scrapes.succeeded and not scrapes.has_metrics:
            notes.append(ReadNote(where="the operator's metrics", message="not used: a rate takes two scrapes"))
        if self._interrupted.is_set():
            passed = f"ended early after {end - schedule.start_time:.0f} s of {self._plan.seconds:g} s"
            notes.insert(0, ReadNote(where="observation", message=passed))
        return ScrapeSummary(schedule.start_time, end, scrapes.succeeded, scrapes.failed, tuple(dict.fromkeys(notes)))
