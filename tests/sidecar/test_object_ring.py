from advisor.model.inputs.source_data import ObjectChange
from advisor.sidecar.export.object_ring import ObjectRing
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject, as_object_change

CLUSTER = ObservedObject(
    kind="RayCluster", namespace="ns", name="one", generation=2, state="ready", desired_workers=3, ready_workers=1,
    observed_generation=1,
)  # fmt: skip
POD = ObservedObject(
    kind="Pod",
    namespace="ns",
    name="one-head",
    labels={"ray.io/cluster": "one", "ray.io/node-type": "head"},
    phase="Running",
    ready=True,
)


def test_changes_convert_to_recording_format() -> None:
    assert as_object_change(1.23456, Change(ChangeType.CREATE, None, POD, is_initial_list=True)) == ObjectChange(
        t=1.235,
        event="EXISTING",
        kind="Pod",
        namespace="ns",
        name="one-head",
        phase="Running",
        ready=True,
        cluster="one",
        node_type="head",
    )
    assert as_object_change(2.0, Change(ChangeType.UPDATE, CLUSTER, CLUSTER)) == ObjectChange(
        t=2.0,
        event="MODIFIED",
        kind="RayCluster",
        namespace="ns",
        name="one",
        state="ready",
        desired=3,
        ready_workers=1,
        generation=2,
        observed=1,
    )


def test_change_type_maps_to_event() -> None:
    found = [
        as_object_change(0.0, change)
        for change in (
            Change(ChangeType.CREATE, None, POD),
            Change(ChangeType.DELETE, POD, None),
            Change(ChangeType.UPDATE, None, None),
        )
    ]
    assert [None if change is None else change.event for change in found] == ["ADDED", "DELETED", None]


def test_ring_keeps_the_newest_relevant_changes() -> None:
    ring = ObjectRing(most=3)
    service = ObservedObject(kind="Service", namespace="ns", name="head-svc")
    for number in range(5):
        ring.add(float(number), Change(ChangeType.CREATE, None, POD))
        ring.add(float(number), Change(ChangeType.CREATE, None, service))
    before, *changes = ring.changes()
    assert (before.t, before.event) == (1.0, "EXISTING")
    assert [(change.t, change.kind) for change in changes] == [(2.0, "Pod"), (3.0, "Pod"), (4.0, "Pod")]
    ring.add(9.0, Change(ChangeType.UPDATE, None, None))
    ring.resize(0.4)
    assert [change.t for change in ring.changes()] == [3.0, 4.0]
    ring.add(10.0, Change(ChangeType.CREATE, None, POD))
    assert [change.t for change in ring.changes()] == [4.0, 10.0]
