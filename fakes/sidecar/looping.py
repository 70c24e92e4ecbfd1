"""Feeds a sidecar's core with a loop of rejected workers beside a stuck RayCluster, in virtual time."""

from dataclasses import replace
from typing import Any

from msgspec import structs

from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import EventType, OwnerReference, WatchEvent
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject
from fakes.kubernetes.objects import NOW, decode, event, make, pod

PODS_PER_SECOND = 10
_REJECTION = {"reason": "UnexpectedAdmissionError", "message": "Allocate failed due to no healthy devices present"}
_NEW = decode(pod(name="demo-g-worker", owner="RayCluster/demo", status={"phase": "Pending"}))
_FAILED = decode(pod(name="demo-g-worker", owner="RayCluster/demo", status={"phase": "Failed", **_REJECTION}))
_EVENT = decode(event("Pod/demo-g-worker", *_REJECTION.values(), times=1))


class LoopingSidecar:
    """The RayCluster demo loops; before that, the head of the RayCluster quiet got one Event and one log line."""

    def __init__(self) -> None:
        self.now, self._pod_count = NOW, 0
        self.data = CollectedData(ObserverSettings(), KINDS.keys, NOW)
        spec = {"headGroupSpec": {}, "workerGroupSpecs": [{"groupName": "g", "replicas": PODS_PER_SECOND}]}
        quiet = make("RayCluster", "quiet", age=0), pod(name="quiet-head-x7k2p", cluster="quiet", age=0)
        for body in (make("RayCluster", "demo", age=0, spec=spec), pod(ready=True, age=0), *quiet):
            self.data.add_change(NOW, Change(ChangeType.CREATE, None, decode(body)))
        self.data.events.listed(NOW, [decode(event("Pod/quiet-head-x7k2p", "FailedMount", "no disk", first=0, last=0))])
        self._log("quiet", NOW, [Subject.END])

    def run(self, seconds: int) -> None:
        for _ in range(seconds):
            self.now += 1.0
            self._log("demo", self.now, [Subject.LINE, *[Subject.POD_CREATED] * PODS_PER_SECOND, Subject.END])
            failed = [self._create_and_reject() for _ in range(PODS_PER_SECOND)]
            self._log("demo", self.now + 0.5, [Subject.LINE, Subject.ERROR])
            for worker in failed:
                self.data.add_change(self.now + 0.5, Change(ChangeType.DELETE, worker, None))
            self.data.observer.advance(self.now + 0.9)
            self.data.mark_loops(self.now + 0.9)

    def _create_and_reject(self) -> ObservedObject:
        self._pod_count += 1
        now, name = self.now, f"demo-g-worker-{self._pod_count:05x}"
        new, failed = (replace(worker, name=name, uid=name, created=now) for worker in (_NEW, _FAILED))
        stated = structs.replace(_EVENT.statements[0], since=now, at=now)
        warning = replace(_EVENT, owners=(OwnerReference("Pod", name, name),), statements=(stated,))
        self.data.add_change(now, Change(ChangeType.CREATE, None, new))
        self.data.add_change(now, Change(ChangeType.UPDATE, new, failed))
        self.data.events.event(now, WatchEvent(EventType.ADDED, None, warning))
        return failed

    def _log(self, name: str, time: float, subjects: list[Subject]) -> None:
        owner: dict[str, Any] = {
            "controller": "raycluster",
            "namespace": "team-a",
            "name": name,
            "reconcile_id": str(time),
        }
        details = {Subject.ERROR: f"delete {PODS_PER_SECOND} unhealthy worker Pods"}
        records = [
            LogRecord(time=time, subject=subject, detail=details.get(subject, ""), **owner) for subject in subjects
        ]
        self.data.add_log_batch(LogBatch(records=records))

    def list_quiet_evidence(self) -> list[object]:
        """Return what the sidecar's recording has about the RayCluster that does not loop."""
        held = self.data.held(lambda: None)
        lines: list[ObjectChange | LogRecord] = [*held.changes(), *held.log()]
        return [line for line in lines if line.name.startswith("quiet")]
