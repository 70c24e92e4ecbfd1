"""Log records and object changes for tests of the watcher's observer."""

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject

NOW = 1_000_000.0


def record(
    time: float, subject: Subject = Subject.LINE, name: str = "one", identity: str = "a", **more: object
) -> LogRecord:
    """Build a record of a RayCluster's reconcile, ``time`` seconds after NOW."""
    fields = {"controller": "raycluster", "namespace": "ns", "name": name, "reconcile_id": identity} | more
    return LogRecord(time=NOW + time, subject=subject, **fields)


def cluster(name: str = "one", version: int = 1, generation: int = 1) -> ObservedObject:
    return ObservedObject(kind="RayCluster", namespace="ns", name=name, resource_version=version, generation=generation)


def created(name: str = "one") -> Change[ObservedObject]:
    return Change(ChangeType.CREATE, None, cluster(name))
