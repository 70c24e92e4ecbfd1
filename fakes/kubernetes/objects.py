"""Builds API objects and feeds them through real decoders into a tracker."""

import json
from itertools import count

from msgspec.structs import replace

from advisor.model.formatting import format_instant
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.judge import Judge
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import KINDS, OPERATOR_PODS, WARNING_EVENTS, WORKLOADS, as_object_change
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.logs.operator_log import LogParser

QUOTA = 'pods "a-head" is forbidden: exceeded quota: cpu, requested: cpu=1'
NOW = 1_767_268_800.0
_KINDS = {**KINDS, "Operator": OPERATOR_PODS, "Workload": WORKLOADS[0], "Event": WARNING_EVENTS}


def ago(seconds):
    return format_instant(NOW - seconds)


def make(kind, name, *, age=300, owner=None, status=None, spec=None, **metadata):
    owners = [dict(zip(("kind", "name"), owner.split("/"), strict=True))] if owner else []
    common = {"name": name, "namespace": "team-a", "resourceVersion": "1", "generation": 1, "ownerReferences": owners}
    metadata = {**common, "creationTimestamp": ago(age), **metadata}
    return {"kind": kind, "metadata": metadata, "status": status, "spec": spec}


def condition(name, status, age, reason="", message=""):
    return {"type": name, "status": status, "lastTransitionTime": ago(age), "reason": reason, "message": message}


def waiting(reason, message=""):
    return {"waiting": {"reason": reason, "message": message}}


def running(age):
    return {"running": {"startedAt": ago(age)}}


def ended(age, code=1, reason="Error"):
    return {"terminated": {"exitCode": code, "reason": reason, "startedAt": ago(age + 1), "finishedAt": ago(age)}}


def container(state, last=None, restarts=0, name="ray-head"):
    return {"name": name, "state": state, "lastState": last or {}, "restartCount": restarts}


def pod(*containers, name="demo-head-x7k2p", cluster="demo", ready=False, age=300, status=None, **more):
    """Return a scheduled Pod of a RayCluster; a head if its name says so."""
    conditions = [condition(step, "True", age) for step in ("PodScheduled", "Initialized")]
    conditions.append(condition("Ready", str(ready), age))
    labels = {"ray.io/cluster": cluster, "ray.io/node-type": "head" if "head" in name else "worker"}
    status = {"phase": "Running", "conditions": conditions, "containerStatuses": containers, **(status or {})}
    return make("Pod", name, age=age, labels=labels, status=status, **more)


def unscheduled_pod(reason, message, age=300, **more):
    return pod(age=age, status={"conditions": [condition("PodScheduled", "False", age, reason, message)]}, **more)


def operator_pod(state, last=None, restarts=0, *, container_name="kuberay-operator", **more):
    found = pod(container(state, last, restarts, container_name), name="kuberay-operator-5d9-abcde", **more)
    return found | {"kind": "Operator"}


def event(about, reason, message, *, first=200, last=5, times=7):
    kind, name = about.split("/")
    involved = {"involvedObject": {"kind": kind, "name": name}, "reason": reason, "message": message, "count": times}
    return make("Event", f"{name}.1", age=first) | involved | {"firstTimestamp": ago(first), "lastTimestamp": ago(last)}


def decode(body):
    return ObjectDecoder(_KINDS[body["kind"]]).object(json.dumps(body).encode())


class Cluster:
    """Collects object changes and log records, as a recording does."""

    def __init__(self, *objects, age=10):
        self.changes, self.records, self.operator_container = [], [], "kuberay-operator"
        self.bodies = objects
        self._events, self._known, self._ids = WarningEvents(), {}, count()
        self._events.listed(NOW - age, [decode(body) for body in objects if body["kind"] == "Event"])
        for body in objects:
            if body["kind"] != "Event":
                self._add(age, Change(ChangeType.CREATE, None, decode(body), is_initial_list=True))

    def _add(self, age, change):
        found = change.new or change.old
        self._known[found.kind, found.name] = found
        self.changes.append(as_object_change(NOW - age, change, get_events=self._events.get_statements))
        return self

    def put(self, body, age=5):
        old = self._known.get((body["kind"], body["metadata"]["name"]))
        return self._add(age, Change(ChangeType.UPDATE if old else ChangeType.CREATE, old, decode(body)))

    def add_statement(self, source, reason, message, age=200):
        """Add what Ray has stated for a while to the last object; the objects' bodies then do not show all."""
        self.bodies = ()
        stated = Statement(source=StatementSource(source), reason=reason, message=message, since=NOW - age)
        self.changes[-1] = replace(self.changes[-1], statements=(*self.changes[-1].statements, stated))
        return self

    def delete(self, kind, name, age=5):
        return self._add(age, Change(ChangeType.DELETE, self._known[kind, name], None))

    def reconcile(self, age, *, error=None, last=Subject.LINE, key="raycluster/demo"):
        controller, name = key.split("/")
        owner = {"controller": controller, "namespace": "team-a", "name": name, "reconcile_id": str(next(self._ids))}
        self.records.append(LogRecord(time=NOW - age, subject=Subject.LINE, **owner))
        subject = last if error is None else Subject.ERROR
        self.records.append(LogRecord(time=NOW - age, subject=subject, detail=error or "", **owner))
        return self

    def log_error(self, age, message, error):
        line = json.dumps({"level": "error", "ts": ago(age), "logger": "setup", "msg": message, "error": error})
        self.records += LogParser().records([line.encode()])
        return self

    def track(self):
        tracker = Judge(self.operator_container)
        for record in self.records:
            tracker.add_record(record)
        for change in self.changes:
            tracker.add_change(change)
        return tracker

    @property
    def reasons(self):
        return self.track().list_reasons(NOW - 10, NOW)

    @property
    def ongoing(self):
        return [reason.kind for reason in self.reasons if reason.is_ongoing]

    @property
    def over(self):
        return [reason.kind for reason in self.reasons if not reason.is_ongoing]
