import dataclasses
from collections.abc import Callable
from typing import Final

import pytest

from advisor._legacy.object_store import Answer, ApiOutcome, KubeObject, ObjectStore
from advisor.simulator.queueing.object_store import EventType, OwnerReference, WatchEvent

SECOND: Final = 1_000_000_000


def expect_ok(answer: Answer) -> KubeObject:
    """Assert that a write succeeded and return its object."""
    assert answer.outcome is ApiOutcome.OK
    assert answer.object is not None
    return answer.object


def create_cluster(store: ObjectStore, name: str = "a", *, finalizers: tuple[str, ...] = ()) -> KubeObject:
    return expect_ok(store.create(0, KubeObject("RayCluster", "ns", name, spec=1, finalizers=finalizers)))


def create_owned_pod(store: ObjectStore, name: str, *owners: KubeObject) -> Answer:
    references = tuple(OwnerReference(owner.kind, owner.name, owner.uid) for owner in owners)
    return store.create(0, KubeObject("Pod", "ns", name, owners=references))


class TestCreate:
    def test_server_owned_fields_are_overwritten(self) -> None:
        store = ObjectStore()
        draft = KubeObject(
            "RayCluster",
            "ns",
            "a",
            spec=1,
            uid="mine",
            resource_version=7,
            generation=9,
            deleted_ns=3,
        )
        answer = store.create(5 * SECOND, draft)
        created = expect_ok(answer)
        assert created == KubeObject(
            "RayCluster", "ns", "a", spec=1, uid="uid-1", resource_version=1, generation=1, created_ns=5 * SECOND
        )
        assert answer.event == WatchEvent(EventType.ADDED, None, created)
        assert store.get("RayCluster", "ns/a") is created

    def test_duplicate_name_is_rejected(self) -> None:
        store = ObjectStore()
        first = create_cluster(store)
        answer = store.create(0, KubeObject("RayCluster", "ns", "a", spec=2))
        assert answer == Answer(ApiOutcome.ALREADY_EXISTS)
        assert not answer.ok
        assert (store.get("RayCluster", "ns/a"), store.version) == (first, 1)

    def test_kinds_and_namespaces_do_not_share_names(self) -> None:
        store = ObjectStore()
        found = [
            expect_ok(store.create(0, KubeObject(kind, namespace, "a")))
            for kind, namespace in [("RayCluster", "x"), ("RayCluster", "y"), ("RayJob", "x")]
        ]
        assert [obj.resource_version for obj in found] == [1, 2, 3]
        assert len({obj.uid for obj in found}) == 3
        assert store.objects("RayCluster") == tuple(found[:2])
        assert store.objects("RayCluster", {"y"}) == (found[1],)
        assert store.objects("Pod") == ()

    def test_recreated_object_has_new_uid(self) -> None:
        store = ObjectStore()
        first = create_cluster(store)
        store.delete(0, "RayCluster", "ns/a")
        assert create_cluster(store).uid != first.uid

    def test_labels_are_copied(self) -> None:
        store = ObjectStore()
        labels = {"a": "1"}
        created = expect_ok(store.create(0, KubeObject("Pod", "ns", "p", labels=labels)))
        labels["a"] = "2"
        assert created.labels == {"a": "1"}


class TestGeneration:
    def test_spec_change_increments_generation(self) -> None:
        store = ObjectStore()
        changed = expect_ok(store.update(dataclasses.replace(create_cluster(store), spec=2)))
        assert (changed.spec, changed.generation, changed.resource_version) == (2, 2, 2)

    @pytest.mark.parametrize("field", ["labels", "annotations"])
    def test_metadata_change_keeps_generation(self, field: str) -> None:
        store = ObjectStore()
        changed = expect_ok(store.patch("RayCluster", create_cluster(store).key, lambda obj: relabelled(obj, field)))
        assert getattr(changed, field) == {"a": "b"}
        assert (changed.generation, changed.resource_version) == (1, 2)

    def test_deletion_timestamp_increments_generation(self) -> None:
        store = ObjectStore()
        one = create_cluster(store, finalizers=("f",))
        assert expect_ok(store.delete(0, "RayCluster", one.key)).generation == 2


def relabelled(one: KubeObject, field: str) -> KubeObject:
    """Return the object with one label or annotation."""
    if field == "labels":
        return dataclasses.replace(one, labels={"a": "b"})
    return dataclasses.replace(one, annotations={"a": "b"})


class TestWrites:
    def test_stale_version_is_a_conflict(self) -> None:
        store = ObjectStore()
        old = create_cluster(store)
        store.update(dataclasses.replace(old, spec=2))
        current = store.get("RayCluster", old.key)
        assert current is not None
        assert store.update(old) == Answer(ApiOutcome.CONFLICT)
        assert store.update(dataclasses.replace(current, resource_version=1)) == Answer(ApiOutcome.CONFLICT)
        assert (store.get("RayCluster", old.key), store.version) == (current, 2)

    def test_an_update_of_a_recreated_object_is_a_conflict(self) -> None:
        store = ObjectStore()
        old = create_cluster(store)
        store.delete(0, "RayCluster", old.key)
        create_cluster(store)
        assert store.update(dataclasses.replace(old, spec=2)).outcome is ApiOutcome.CONFLICT

    @pytest.mark.parametrize(
        "write",
        [
            lambda store, gone: store.update(gone),
            lambda store, gone: store.patch(gone.kind, gone.key, lambda obj: obj),
            lambda store, gone: store.delete(0, gone.kind, gone.key),
        ],
        ids=["update", "patch", "delete"],
    )
    def test_write_to_deleted_object_is_not_found(self, write: Callable[[ObjectStore, KubeObject], Answer]) -> None:
        store = ObjectStore()
        gone = create_cluster(store)
        store.delete(0, "RayCluster", gone.key)
        assert write(store, gone) == Answer(ApiOutcome.NOT_FOUND)
        assert store.version == 2

    @pytest.mark.parametrize(
        "write",
        [
            lambda store, obj: store.update(obj),
            lambda store, obj: store.patch(obj.kind, obj.key, lambda newest: newest),
        ],
        ids=["update", "patch"],
    )
    def test_a_write_without_a_change_keeps_the_version(
        self, write: Callable[[ObjectStore, KubeObject], Answer]
    ) -> None:
        store = ObjectStore()
        one = create_cluster(store)
        assert write(store, one) == Answer(ApiOutcome.OK, one)
        assert store.version == 1

    def test_patch_applies_to_latest_version(self) -> None:
        store = ObjectStore()
        store.update(dataclasses.replace(create_cluster(store), spec=2))
        old = store.get("RayCluster", "ns/a")
        answer = store.patch("RayCluster", "ns/a", lambda obj: dataclasses.replace(obj, labels={"a": "b"}))
        assert (expect_ok(answer).spec, expect_ok(answer).labels) == (2, {"a": "b"})
        assert answer.event == WatchEvent(EventType.MODIFIED, old, answer.object)

    def test_patch_cannot_change_server_owned_fields(self) -> None:
        store = ObjectStore()
        one = create_cluster(store)
        wanted = dataclasses.replace(
            one, name="b", uid="mine", generation=5, created_ns=6, deleted_ns=7, resource_version=9
        )
        assert expect_ok(store.patch("RayCluster", one.key, lambda _: wanted)) == one

    def test_objects_are_immutable_and_hashable(self) -> None:
        store = ObjectStore()
        before = create_cluster(store)
        after = expect_ok(store.update(dataclasses.replace(before, spec=["not", "hashable"])))
        assert before.spec == 1
        assert len({before, after}) == 2


class TestDelete:
    def test_object_without_finalizers_is_deleted_immediately(self) -> None:
        store = ObjectStore()
        one = create_cluster(store)
        answer = store.delete(0, "RayCluster", one.key)
        gone = dataclasses.replace(one, resource_version=2)
        assert answer == Answer(ApiOutcome.OK, gone, WatchEvent(EventType.DELETED, gone, None))
        assert store.get("RayCluster", one.key) is None

    def test_finalizers_delay_deletion_until_all_are_removed(self) -> None:
        store = ObjectStore()
        one = create_cluster(store, finalizers=("f", "g"))
        marked = expect_ok(answer := store.delete(3 * SECOND, "RayCluster", one.key))
        assert marked.deleted_ns == 3 * SECOND
        assert answer.event == WatchEvent(EventType.MODIFIED, one, marked)
        assert store.delete(4 * SECOND, "RayCluster", one.key) == Answer(ApiOutcome.OK, marked)
        half = expect_ok(store.update(dataclasses.replace(marked, finalizers=("g",))))
        answer = store.update(dataclasses.replace(half, finalizers=(), spec=2))
        gone = expect_ok(answer)
        assert answer.event == WatchEvent(EventType.DELETED, gone, None)
        assert (gone.finalizers, gone.spec, gone.resource_version) == ((), 2, 4)
        assert store.get("RayCluster", one.key) is None

    def test_finalizer_cannot_be_added_during_deletion(self) -> None:
        store = ObjectStore()
        one = expect_ok(store.delete(0, "RayCluster", create_cluster(store, finalizers=("f",)).key))
        assert store.update(dataclasses.replace(one, finalizers=("f", "g"))) == Answer(ApiOutcome.INVALID)

    def test_removing_finalizers_does_not_delete(self) -> None:
        store = ObjectStore()
        one = create_cluster(store, finalizers=("f",))
        assert expect_ok(store.update(dataclasses.replace(one, finalizers=()))).deleted_ns is None
        assert store.get("RayCluster", one.key) is not None

    @pytest.mark.parametrize(
        ("uid", "resource_version", "outcome"),
        [
            ("uid-1", 1, ApiOutcome.OK),
            (None, None, ApiOutcome.OK),
            ("uid-2", None, ApiOutcome.CONFLICT),
            (None, 2, ApiOutcome.CONFLICT),
        ],
    )
    def test_failed_precondition_is_a_conflict(
        self, uid: str | None, resource_version: int | None, outcome: ApiOutcome
    ) -> None:
        store = ObjectStore()
        one = create_cluster(store)
        assert store.delete(0, "RayCluster", one.key, uid=uid, resource_version=resource_version).outcome is outcome


class TestOwners:
    def test_deleting_owner_reports_its_orphans(self) -> None:
        store = ObjectStore()
        owner = create_cluster(store)
        pods = [expect_ok(create_owned_pod(store, name, owner)) for name in ("p", "q")]
        create_owned_pod(store, "other", create_cluster(store, "b"))
        assert store.owned_by(owner.uid) == tuple(pods)
        answer = store.delete(0, "RayCluster", owner.key)
        assert answer.orphans == tuple(pods)
        assert store.owned_by(owner.uid) == tuple(pods)
        for pod in pods:
            store.delete(0, "Pod", pod.key)
        assert store.owned_by(owner.uid) == ()

    def test_an_owner_with_finalizers_orphans_nothing_yet(self) -> None:
        store = ObjectStore()
        owner = create_cluster(store, finalizers=("f",))
        pod = expect_ok(create_owned_pod(store, "p", owner))
        marked = expect_ok(answer := store.delete(0, "RayCluster", owner.key))
        assert answer.orphans == ()
        assert store.update(dataclasses.replace(marked, finalizers=())).orphans == (pod,)

    def test_object_is_orphaned_only_when_all_owners_are_gone(self) -> None:
        store = ObjectStore()
        first, second = create_cluster(store), create_cluster(store, "b")
        pod = expect_ok(create_owned_pod(store, "p", first, second))
        assert store.delete(0, "RayCluster", first.key).orphans == ()
        assert store.delete(0, "RayCluster", second.key).orphans == (pod,)

    def test_object_created_for_deleted_owner_is_an_orphan(self) -> None:
        store = ObjectStore()
        owner = create_cluster(store)
        store.delete(0, "RayCluster", owner.key)
        create_cluster(store)
        answer = create_owned_pod(store, "p", owner)
        assert answer.orphans == (expect_ok(answer),)

    def test_adopted_object_belongs_only_to_new_owner(self) -> None:
        store = ObjectStore()
        first, second = create_cluster(store), create_cluster(store, "b")
        pod = expect_ok(create_owned_pod(store, "p", first))
        reference = OwnerReference("RayCluster", "b", second.uid)
        pod = expect_ok(store.update(dataclasses.replace(pod, owners=(reference,))))
        assert (store.owned_by(first.uid), store.owned_by(second.uid)) == ((), (pod,))
        assert store.delete(0, "RayCluster", first.key).orphans == ()
