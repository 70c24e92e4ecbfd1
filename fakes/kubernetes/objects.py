"""Builds API objects and feeds them through real decoders into a tracker."""

import json
from collections.abc import Sequence
from itertools import count
from typing import Any, Self

from msgspec.structs import replace

from advisor.model.formatting import format_instant
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.reason import Reason, ReasonKind, Statement, StatementSource
from advisor.reasons.judge import Judge
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import (
    KINDS,
    OPERATOR_PODS,
    WARNING_EVENTS,
    WORKLOADS,
    ObservedObject,
    as_object_change,
)
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.logs.operator_log import LogParser

Body = dict[str, Any]
"""An object, or a part of one, as the API server sends it."""
QUOTA = 'pods "a-head" is forbidden: exceeded quota: cpu, requested: cpu=1'
NOW = 1_767_268_800.0
_KINDS = {**KINDS, "Operator": OPERATOR_PODS, "Workload": WORKLOADS[0], "Event": WARNING_EVENTS}


def ago(seconds: float) -> str:
    return format_instant(NOW - seconds)


def make(
    kind: str,
    name: str,
    *,
    age: float = 300,
    owner: str | None = None,
    status: Body | None = None,
    spec: Body | None = None,
    **metadata: object,
) -> Body:
    owners = [dict(zip(("kind", "name"), owner.split("/"), strict=True))] if owner else []
    common = {"name": name, "namespace": "team-a", "resourceVersion": "1", "generation": 1, "ownerReferences": owners}
    metadata = {**common, "creationTimestamp": ago(age), **metadata}
    return {"kind": kind, "metadata": metadata, "status": status, "spec": spec}


def condition(name: str, status: str, age: float, reason: str = "", message: str = "") -> Body:
    return {"type": name, "status": status, "lastTransitionTime": ago(age), "reason": reason, "message": message}


def waiting(reason: str, message: str = "") -> Body:
    return {"waiting": {"reason": reason, "message": message}}


def running(age: float) -> Body:
    return {"running": {"startedAt": ago(age)}}


def ended(age: float, code: int = 1, reason: str = "Error") -> Body:
    return {"terminated": {"exitCode": code, "reason": reason, "startedAt": ago(age + 1), "finishedAt": ago(age)}}


def container(state: Body, last: Body | None = None, restarts: int = 0, name: str = "ray-head") -> Body:
    return {"name": name, "state": state, "lastState": last or {}, "restartCount": restarts}


def pod(
    *containers: Body,
    name: str = "demo-head-x7k2p",
    cluster: str = "demo",
    ready: bool = False,
    age: float = 300,
    status: Body | None = None,
    **more: Any,
) -> Body:
    """Return a scheduled Pod of a RayCluster; a head if its name says so."""
    conditions = [condition(step, "True", age) for step in ("PodScheduled", "Initialized")]
    conditions.append(condition("Ready", str(ready), age))
    labels = {"ray.io/cluster": cluster, "ray.io/node-type": "head" if "head" in name else "worker"}
    status = {"phase": "Running", "conditions": conditions, "containerStatuses": containers, **(status or {})}
    return make("Pod", name, age=age, labels=labels, status=status, **more)


def unscheduled_pod(reason: str, message: str, age: float = 300, **more: Any) -> Body:
    return pod(age=age, status={"conditions": [condition("PodScheduled", "False", age, reason, message)]}, **more)


def operator_pod(
    state: Body, last: Body | None = None, restarts: int = 0, *, container_name: str = "kuberay-operator", **more: Any
) -> Body:
    found = pod(container(state, last, restarts, container_name), name="kuberay-operator-5d9-abcde", **more)
    return found | {"kind": "Operator"}


def event(about: str, reason: str, message: str, *, first: float = 200, last: float = 5, times: int = 7) -> Body:
    kind, name = about.split("/")
    involved = {"involvedObject": {"kind": kind, "name": name}, "reason": reason, "message": message, "count": times}
    return make("Event", f"{name}.1", age=first) | involved | {"firstTimestamp": ago(first), "lastTimestamp": ago(last)}


def decode(body: Body) -> ObservedObject:
    decoded = ObjectDecoder(_KINDS[body["kind"]]).object(json.dumps(body).encode())
    assert decoded is not None
    return decoded


class Cluster:
    """Collects object changes and log records, as a recording does."""

    def __init__(self, *objects: Body, age: float = 10) -> None:
        self.changes: list[ObjectChange] = []
        self.records: list[LogRecord] = []
        self.operator_container = "kuberay-operator"
        self.bodies = objects
        self._known: dict[tuple[str, str], ObservedObject] = {}
        self._events, self._ids = WarningEvents(), count()
        self._events.listed(NOW - age, [decode(body) for body in objects if body["kind"] == "Event"])
        for body in objects:
            if body["kind"] != "Event":
                self._add(age, Change(ChangeType.CREATE, None, decode(body), is_initial_list=True))

    def _add(self, age: float, change: Change[ObservedObject]) -> Self:
        found = change.new or change.old
        line = as_object_change(NOW - age, change, get_events=self._events.get_statements)
        assert found is not None
        assert line is not None
        self._known[found.kind, found.name] = found
        self.changes.append(line)
        return self

    def put(self, body: Body, age: float = 5) -> Self:
        old = self._known.get((body["kind"], body["metadata"]["name"]))
        return self._add(age, Change(ChangeType.UPDATE if old else ChangeType.CREATE, old, decode(body)))

    def add_statement(self, source: str, reason: str, message: str, age: float = 200) -> Self:
        """Add what Ray has stated for a while to the last object; the objects' bodies then do not show all."""
        self.bodies = ()
        stated = Statement(source=StatementSource(source), reason=reason, message=message, since=NOW - age)
        self.changes[-1] = replace(self.changes[-1], statements=(*self.changes[-1].statements, stated))
        return self

    def delete(self, kind: str, name: str, age: float = 5) -> Self:
        return self._add(age, Change(ChangeType.DELETE, self._known[kind, name], None))

    def reconcile(
        self, age: float, *, error: str | None = None, last: Subject = Subject.LINE, key: str = "raycluster/demo"
    ) -> Self:
        controller, name = key.split("/")
        owner: dict[str, Any] = {
            "controller": controller,
            "namespace": "team-a",
            "name": name,
            "reconcile_id": str(next(self._ids)),
        }
        self.records.append(LogRecord(time=NOW - age, subject=Subject.LINE, **owner))
        subject = last if error is None else Subject.ERROR
        self.records.append(LogRecord(time=NOW - age, subject=subject, detail=error or "", **owner))
        return self

    def log_error(self, age: float, message: str, error: str) -> Self:
        line = json.dumps({"level": "error", "ts": ago(age), "logger": "setup", "msg": message, "error": error})
        self.records += LogParser().records([line.encode()])
        return self

    def track(self) -> Judge:
        tracker = Judge(self.operator_container)
        for record in self.records:
            tracker.add_record(record)
        for change in self.changes:
            tracker.add_change(change)
        return tracker

    @property
    def reasons(self) -> Sequence[Reason]:
        return self.track().list_reasons(NOW - 10, NOW)

    @property
    def ongoing(self) -> list[ReasonKind]:
        return [reason.kind for reason in self.reasons if reason.is_ongoing]

    @property
    def over(self) -> list[ReasonKind]:
        return [reason.kind for reason in self.reasons if not reason.is_ongoing]
