"""A sidecar that reads a simulated operator's log and objects in simulated time."""

import threading
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Final

import msgspec
from prometheus_client.exposition import generate_latest

from advisor.model.inputs.source_data import (
    LogRecord,
    ObjectChange,
    ReadNote,
    Selection,
    SeriesStore,
    Setup,
)
from advisor.model.measurements import Measurements
from advisor.model.reason import Statement, StatementSource
from advisor.model.signal import Window
from advisor.model.start import PodStart
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals
from advisor.service.demo.ordinary_life import PodStatuses
from advisor.service.demo.story import FULL_NAMESPACE
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.metrics_collector import SidecarCollector
from advisor.sidecar.export.server import HeldData, ServedData, Server
from advisor.sidecar.history_rings import condense_records
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.signals.samples.series_names import SIDECAR_SELECTION
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject, Writer
from advisor.sources.kubernetes.objects.recorded_objects import RecordedObjects
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser

_HOST: Final = "127.0.0.1"
_OPERATOR: Final = "manager"
"""Field manager of KubeRay's operator: the name of its program."""
_OTHER_CLIENT: Final = "cost-exporter"
_POD_STEPS: Final = {"scheduled": 0.1, "sandbox": 0.2, "started": 0.8, "ready": 1.0}
"""Share of its start after which a simulated Pod has reached each step."""
_WORK_STATES: Final = {"Running": "RUNNING", "Complete": "SUCCEEDED"}
"""Ray's status of a job, by that of its RayJob."""
_REFUSAL: Final = Statement(
    source=StatementSource.CONDITION,
    about="ReplicaFailure",
    reason="FailedCreateHeadPod",
    message="pods is forbidden: exceeded quota: compute, requested: pods=1, used: pods=100, limited: pods=100",
)
_CHANGES_SHARE = 0.25
"""Enough for one chapter. Each analysis reads all kept changes, which is most of its time."""


class DemoSidecar:
    """A sidecar that reads only when called; it listens on a free loopback port.

    It is the source of analyses before the operator is live.
    """

    def __init__(self, operator: DemoOperator, intervals: WatchIntervals) -> None:
        self._operator = operator
        self._data = CollectedData(ObserverSettings(), lambda: KINDS)
        self._data.limit_changes(_CHANGES_SHARE)
        self._log, self._objects = LogParser(repeats=False), RecordedObjects(_make_ready)
        self._lines = msgspec.json.Decoder(ObjectChange)
        self._embedded = ReplayOperator(self._data.key_state)
        self._writers, self._statuses = _Writers(), PodStatuses()
        self._time = 0.0
        self._stop = threading.Event()
        self._held = self._data.held(lambda: intervals.scrape_seconds)
        self._registry = SidecarCollector(lambda: self._data.view(self._time))
        data = ServedData(
            registry=self._registry,
            held=self._held,
            is_alive=lambda: True,
            is_ready=lambda: True,
            list_requests=lambda since: self._data.list_recent(self._time, since),
        )
        self._server = Server(_HOST, 0, data)
        threading.Thread(target=self._server.run, args=(self._stop,), name="sidecar", daemon=True).start()

    @property
    def url(self) -> str:
        """Its URL."""
        return f"http://{_HOST}:{self._server.port}"

    def read(self, time: float, exposition: Exposition | None = None) -> None:
        """Read everything up to a Unix time, and a scrape if there is one."""
        log, objects = self._operator.take_lines()
        if log:
            self._data.add_log_batch(LogBatch(condense_records(self._log.records(map(str.encode, log)))))
        for line in map(self._lines.decode, objects):
            with_status = _add_work_state(self._statuses.add_status(line))
            change = self._objects.add(_add_refusal(with_status))
            if change is not None:
                self._data.add_change(line.t, self._writers.add_writer(line.t, change))
                self._embedded.add_change(line.t, change)
        if exposition is not None:
            self._data.add_scrape(time, exposition)
        elif not self._operator.is_up:
            self._data.add_failed_scrape(time)
        self._data.observer.advance(time)
        self._embedded.advance(time)
        self._time = time

    def scrape(self) -> Exposition:
        """Return what a service stores of a scrape of the sidecar."""
        parser = ExpositionParser(SIDECAR_SELECTION, f"{_HOST}:{self._server.port}")
        parser.feed(generate_latest(self._registry))
        return parser.finish()

    def source(self, _operator: str, _span: Window) -> "HeldSource":
        """Return the last minutes as a source, without HTTP."""
        return HeldSource(self._held)

    def end(self) -> None:
        """Stop serving."""
        self._stop.set()


def _add_refusal(change: ObjectChange) -> ObjectChange:
    """Add KubeRay's condition to a RayCluster whose Pods the quota refuses; the simulator only logs that."""
    if change.kind != "RayCluster" or change.namespace != FULL_NAMESPACE:
        return change
    return msgspec.structs.replace(change, statements=(_REFUSAL,))


def _add_work_state(change: ObjectChange) -> ObjectChange:
    """Add Ray's status of a job or an application, which the simulator lacks; without it, they would seem blocked."""
    state = "RUNNING" if change.kind == "RayService" else _WORK_STATES.get(change.state or "")
    if state is None or not change.details:
        return change
    details = msgspec.structs.replace(change.details, work_state=state)
    return msgspec.structs.replace(change, details=details, ready=True)


def _make_ready(start: PodStart, time: float) -> PodStart:
    """Divide a Pod's start into the kubelet's steps, which the simulator does not model."""
    steps = {step: start.created + share * (time - start.created) for step, share in _POD_STEPS.items()}
    return msgspec.structs.replace(PodStart(created=start.created, is_head=start.is_head, has_pull=True), **steps)


class _Writers:
    """Adds the writer to updates of RayClusters, since recordings do not have it.

    The operator writes the status. An update that leaves it as it was is an annotation of the other client.
    """

    def __init__(self) -> None:
        self._annotations: dict[str, dict[str, str]] = {}

    def add_writer(self, time: float, change: Change[ObservedObject]) -> Change[ObservedObject]:
        """Return the change with the writer and its annotation."""
        old, new = change.old, change.new
        if old is None or new is None or new.kind != "RayCluster":
            return change
        before = after = self._annotations.get(new.key, {})
        manager = _OPERATOR
        if replace(old, resource_version=new.resource_version) == new:
            manager = _OTHER_CLIENT
            after = self._annotations[new.key] = {"cost": str(new.resource_version)}
        writers = (Writer(manager, float(int(time))),)
        return change._replace(
            old=replace(old, annotations=before), new=replace(new, annotations=after, writers=writers)
        )


@dataclass(frozen=True, slots=True)
class HeldSource:
    """A sidecar's history as a source."""

    held: HeldData
    kind: str = "sidecar"
    notes: tuple[ReadNote, ...] = ()
    log_lines: int = 0

    def series(self, selection: Selection) -> SeriesStore:
        """Return the operator's samples, which were already filtered when scraped."""
        return SeriesStore(self.held.series(), origin="sidecar")

    def log(self) -> Iterable[LogRecord]:
        """Return the log records."""
        return self.held.log()

    def changes(self) -> Iterable[ObjectChange]:
        """Return the object changes."""
        return self.held.changes()

    def setup(self) -> Setup:
        """Return the time range."""
        return self.held.setup()

    def measurements(self) -> Measurements | None:
        """Return what the sidecar has measured."""
        return None if self.held.measurements is None else self.held.measurements()
