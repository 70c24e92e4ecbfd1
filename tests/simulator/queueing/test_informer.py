import dataclasses
from typing import Final

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, consumes, invariant, rule

from advisor._legacy.object_store import Answer, ApiOutcome, KubeObject, ObjectStore
from advisor.simulator.queueing.informer import RESYNC_PERIOD_NS, Change, ChangeType, InformerCache, jittered_resync_ns
from advisor.simulator.queueing.object_store import EventType, WatchEvent

SECOND: Final = 1_000_000_000


def pod(name: str, version: int = 1, *, namespace: str = "ns", uid: str = "uid-1") -> KubeObject:
    return KubeObject("Pod", namespace, name, uid=uid, resource_version=version)


def added_event(one: KubeObject) -> WatchEvent[KubeObject]:
    return WatchEvent(EventType.ADDED, None, one)


def modified_event(old: KubeObject, new: KubeObject) -> WatchEvent[KubeObject]:
    return WatchEvent(EventType.MODIFIED, old, new)


def deleted_event(one: KubeObject) -> WatchEvent[KubeObject]:
    return WatchEvent(EventType.DELETED, one, None)


def make_synced_cache(*objects: KubeObject, resync_period_ns: int | None = None) -> InformerCache[KubeObject]:
    """Build a cache that lists these objects at time 0."""
    cache: InformerCache[KubeObject] = InformerCache(resync_period_ns=resync_period_ns)
    cache.receive_list(0, objects)
    return cache


class TestLists:
    def test_creates_of_the_first_list_are_marked(self) -> None:
        cache: InformerCache[KubeObject] = InformerCache()
        assert not cache.has_synced
        assert cache.receive_list(0, [pod("a"), pod("b")]) == [
            Change(ChangeType.CREATE, None, pod("a"), is_initial_list=True),
            Change(ChangeType.CREATE, None, pod("b"), is_initial_list=True),
        ]
        assert cache.receive(0, added_event(pod("c", 2))) == [Change(ChangeType.CREATE, None, pod("c", 2))]
        assert cache.objects() == (pod("a"), pod("b"), pod("c", 2))

    def test_empty_list_syncs_the_cache(self) -> None:
        cache = make_synced_cache()
        assert (cache.has_synced, len(cache)) == (True, 0)

    def test_relist_emits_missed_changes(self) -> None:
        cache = make_synced_cache(pod("gone"), pod("same"), pod("changed"), pod("recreated"))
        listed = [pod("same"), pod("changed", 2), pod("recreated", 3, uid="uid-2"), pod("new", 4)]
        assert cache.receive_list(SECOND, listed) == [
            Change(ChangeType.UPDATE, pod("same"), pod("same")),
            Change(ChangeType.UPDATE, pod("changed"), pod("changed", 2)),
            Change(ChangeType.UPDATE, pod("recreated"), pod("recreated", 3, uid="uid-2")),
            Change(ChangeType.CREATE, None, pod("new", 4)),
            Change(ChangeType.DELETE, pod("gone"), None),
        ]


def test_change_type_follows_from_cache_content() -> None:
    cache = make_synced_cache(pod("a"))
    assert cache.receive(0, added_event(pod("a", 2))) == [Change(ChangeType.UPDATE, pod("a"), pod("a", 2))]
    assert cache.receive(0, modified_event(pod("b", 2), pod("b", 3))) == [Change(ChangeType.CREATE, None, pod("b", 3))]
    assert cache.receive(0, deleted_event(pod("c", 4))) == []
    assert cache.receive(0, deleted_event(pod("a", 5))) == [Change(ChangeType.DELETE, pod("a", 5), None)]
    assert "ns/a" not in cache


class TestNamespaces:
    def test_unwatched_namespaces_are_ignored(self) -> None:
        cache: InformerCache[KubeObject] = InformerCache(namespaces=["x", "y"])
        assert len(cache.receive_list(0, [pod("a", namespace="x"), pod("a", namespace="z")])) == 1
        cache.receive(0, added_event(pod("b", 2, namespace="y")))
        assert cache.receive(0, added_event(pod("b", 3, namespace="z"))) == []
        assert [obj.key for obj in cache.objects()] == ["x/a", "y/b"]
        assert [obj.key for obj in cache.objects("y")] == ["y/b"]

    def test_default_watches_all_namespaces_and_empty_list_none(self) -> None:
        everything = [pod("a", namespace="x"), pod("a", namespace="z")]
        assert len(make_synced_cache(*everything)) == 2
        nothing: InformerCache[KubeObject] = InformerCache(namespaces=[])
        assert nothing.receive_list(0, everything) == []


class TestResync:
    def test_resync_updates_every_object_once_per_period(self) -> None:
        cache = make_synced_cache(pod("a"), pod("b"), resync_period_ns=10 * SECOND)
        update = Change(ChangeType.UPDATE, pod("a"), pod("a", 2))
        assert cache.receive(10 * SECOND - 1, modified_event(pod("a"), pod("a", 2))) == [update]
        assert cache.receive(10 * SECOND, deleted_event(pod("b", 3))) == [
            Change(ChangeType.UPDATE, pod("a", 2), pod("a", 2)),
            Change(ChangeType.UPDATE, pod("b"), pod("b")),
            Change(ChangeType.DELETE, pod("b", 3), None),
        ]
        assert cache.receive(20 * SECOND - 1, deleted_event(pod("b", 3))) == []
        assert len(cache.receive(20 * SECOND, deleted_event(pod("b", 3)))) == 1

    def test_resync_period_restarts_at_each_list(self) -> None:
        cache = make_synced_cache(pod("a"), resync_period_ns=10 * SECOND)
        cache.receive_list(8 * SECOND, [pod("a")])
        assert cache.receive(17 * SECOND, deleted_event(pod("b"))) == []
        assert len(cache.receive(18 * SECOND, deleted_event(pod("b")))) == 1

    @pytest.mark.parametrize(("fraction", "hours"), [(0.0, 9), (0.5, 10), (1.0, 11)])
    def test_resync_period_is_ten_hours_with_ten_percent_jitter(self, fraction: float, hours: int) -> None:
        assert jittered_resync_ns(fraction) == hours * 3600 * SECOND
        assert jittered_resync_ns(fraction, 10) == hours
        assert RESYNC_PERIOD_NS == 10 * 3600 * SECOND


NAMES: Final = st.sampled_from(["a", "b", "c"])
NAMESPACES: Final = st.sampled_from(["x", "y"])


class StoreAndCaches(RuleBasedStateMachine):
    """Clients writing from possibly stale versions, and two informer caches.

    The first cache can lose events.
    """

    def __init__(self) -> None:
        super().__init__()
        self.store = ObjectStore()
        self.caches: list[InformerCache[KubeObject]] = [InformerCache(), InformerCache(namespaces={"x"})]
        self.received: list[dict[str, KubeObject]] = [{}, {}]
        self.last_version = 0
        for cache in self.caches:
            cache.receive_list(0, ())
        self.is_watching = True

    read = Bundle("read")

    def publish(self, answer: Answer) -> KubeObject | None:
        """Check resource versions and send the event to watching caches."""
        if answer.event is None:
            assert self.store.version == self.last_version
        else:
            assert answer.object is not None
            assert answer.object.resource_version == self.store.version == self.last_version + 1
            for number, cache in enumerate(self.caches):
                if number or self.is_watching:
                    self.apply_changes(number, cache.receive(0, answer.event))
        self.last_version = self.store.version
        return answer.object

    @rule(target=read, name=NAMES, namespace=NAMESPACES, finalizers=st.sampled_from([(), ("f",)]))
    def create(self, name: str, namespace: str, finalizers: tuple[str, ...]) -> KubeObject:
        """Create an object, or return the existing one with that name."""
        draft = KubeObject("Pod", namespace, name, spec=0, finalizers=finalizers)
        existing = self.store.get("Pod", draft.key)
        answer = self.store.create(0, draft)
        assert answer.outcome is (ApiOutcome.ALREADY_EXISTS if existing else ApiOutcome.OK)
        found = self.publish(answer) or existing
        assert found is not None
        return found

    @rule(target=read, old=read, value=st.integers(0, 2))
    def write(self, old: KubeObject, value: int) -> KubeObject:
        """Update from any version; only stale versions conflict."""
        newest = self.store.get("Pod", old.key)
        answer = self.store.update(dataclasses.replace(old, spec=value))
        after = self.publish(answer)
        if newest is None:
            assert answer.outcome is ApiOutcome.NOT_FOUND
            return old
        is_newest = newest.resource_version == old.resource_version
        assert answer.outcome is (ApiOutcome.OK if is_newest else ApiOutcome.CONFLICT)
        if after is None:
            return newest
        assert (answer.event is None) == (value == newest.spec)
        assert after.generation - newest.generation == (value != newest.spec)
        return after

    @rule(old=consumes(read))
    def finish(self, old: KubeObject) -> None:
        """Delete an object and remove its finalizers."""
        self.publish(self.store.delete(0, "Pod", old.key))
        self.publish(self.store.patch("Pod", old.key, lambda obj: dataclasses.replace(obj, finalizers=())))
        assert self.store.get("Pod", old.key) is None

    @rule()
    def lose_watch(self) -> None:
        """Disconnect the first cache."""
        self.is_watching = False

    @rule()
    def list_again(self) -> None:
        """Reconnect the first cache with a full list."""
        self.is_watching = True
        self.apply_changes(0, self.caches[0].receive_list(0, self.store.objects("Pod")))

    def apply_changes(self, number: int, changes: list[Change[KubeObject]]) -> None:
        """Apply the changes that handlers receive to a copy of the cache."""
        received = self.received[number]
        for change in changes:
            one = change.new if change.new is not None else change.old
            assert one is not None
            before = received.pop(one.key, None)
            if change.type is ChangeType.DELETE:
                assert before is not None
            else:
                assert change.old is before
                assert before is None or one.resource_version >= before.resource_version
                received[one.key] = one

    @invariant()
    def caches_match_changes_and_store(self) -> None:
        """Handler changes reproduce each cache, and watching caches match the store."""
        for number, (cache, received) in enumerate(zip(self.caches, self.received, strict=True)):
            assert {obj.key: obj for obj in cache.objects()} == received
            if number or self.is_watching:
                assert set(cache.objects()) == set(self.store.objects("Pod", {"x"} if number else None))


TestStoreAndCaches = StoreAndCaches.TestCase
