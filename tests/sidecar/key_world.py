"""A RayCluster and its Pods, and an operator that reconciles them, for tests of the watcher's state of each key."""

from collections import Counter

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.keys.key_state import BlockReason, KeyState, KeyStateView
from advisor.sidecar.views import Reconcile
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject

KEY = "team-a/one"


def cluster(name: str = "one", **fields: object) -> ObservedObject:
    """A RayCluster that is ready at generation 1 with two workers."""
    known: dict[str, object] = {
        "generation": 1,
        "observed_generation": 1,
        "state": "ready",
        "desired_workers": 2,
        "ready_workers": 2,
    }
    return ObservedObject(kind="RayCluster", namespace="team-a", name=name, **(known | fields))


def pod(name: str, group: str = "g0", **fields: object) -> ObservedObject:
    """Build a Pod of the RayCluster `one`."""
    labels = {"ray.io/cluster": "one", "ray.io/group": group, "ray.io/node-type": group.removesuffix("group")}
    return ObservedObject(kind="Pod", namespace="team-a", name=name, labels=labels, **fields)


class World:
    """Drives a KeyState; keys are reconciled only after a change or requeue."""

    def __init__(self, state: KeyState | None = None) -> None:
        self.state = state or KeyState()
        self.operator = ReplayOperator(self.state)

    def has(self, now: float, *objects: ObservedObject) -> "World":
        """Create or update objects, and run the reconciles that are due."""
        for obj in objects:
            self.operator.add_change(now, Change(ChangeType.UPDATE, None, obj))
        self.operator.advance(now)
        return self

    def lacks(self, now: float, *objects: ObservedObject) -> "World":
        """Delete objects, and run the reconciles that are due."""
        for obj in objects:
            self.operator.add_change(now, Change(ChangeType.DELETE, obj, None))
        return self.has(now)

    def logs(self, time: float, subject: Subject, detail: str = "", name: str = "one") -> None:
        """Add a log line about a RayCluster."""
        self.state.add_record(
            LogRecord(time=time, subject=subject, controller="raycluster", namespace="team-a", name=name, detail=detail)
        )

    def add_reconcile(
        self, began: float, key: str = KEY, controller: str = "raycluster", *, failed: bool = False
    ) -> None:
        """Add a finished reconcile that took one second."""
        self.state.add_reconcile(Reconcile(controller=controller, key=key, began=began, ended=began + 1, failed=failed))

    def view(self, now: float) -> KeyStateView:
        """The state after all due reconciles."""
        return self.has(now).state.view(now)

    def blocked(self, now: float) -> list[BlockReason]:
        """The reason of each blocked key."""
        return list(Counter(self.view(now).blocked_keys).elements())

    def lag(self, now: float, controller: str = "raycluster") -> float:
        """Return a controller's lag in seconds."""
        return self.view(now).lag_seconds[controller]
