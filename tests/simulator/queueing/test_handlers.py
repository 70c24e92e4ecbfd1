import dataclasses
from collections.abc import Iterator
from typing import Final

import pytest

from advisor._legacy.event_sources import FunctionHandler, MapHandler, all_of, with_low_priority_when_unchanged
from advisor._legacy.object_store import KubeObject
from advisor.simulator.queueing.handlers import (
    KUBERAY_PREDICATES,
    LOW_PRIORITY,
    AnyChange,
    EventHandler,
    HandlerQueue,
    ObjectHandler,
    OwnerHandler,
    Predicate,
    Watch,
    any_of,
    has_annotations_changed,
    has_generation_changed,
    has_labels_changed,
)
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import ObjectMeta, OwnerReference
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions

SECOND: Final = 1_000_000_000
NOW: Final = 7 * SECOND
LOW: Final = AddOptions(priority=LOW_PRIORITY)


class Recorder:
    """A queue that only records adds."""

    def __init__(self, *, has_priorities: bool = True) -> None:
        self.has_priorities = has_priorities
        self.added: list[tuple[int, AddOptions, tuple[str, ...]]] = []

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        self.added.append((now_ns, options, keys))

    @property
    def keys(self) -> list[str]:
        return [key for _, _, keys in self.added for key in keys]


@dataclasses.dataclass(frozen=True)
class AddHandler:
    """A custom handler that adds the object's key with fixed options."""

    options: AddOptions = IMMEDIATE

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Add the key, omitting the priority if the queue has none."""
        one = change.new if change.new is not None else change.old
        assert one is not None
        options = self.options if queue.has_priorities else dataclasses.replace(self.options, priority=None)
        queue.add(now_ns, options, one.key)


AFTER: Final = AddOptions(after_ns=SECOND)
RATE_LIMITED: Final = AddOptions(rate_limited=True)
EXPLICIT: Final = AddOptions(priority=100)
KINDS: Final[list[tuple[str, EventHandler, AddOptions]]] = [
    ("wrapper around a custom handler", with_low_priority_when_unchanged(AddHandler()), IMMEDIATE),
    ("object", ObjectHandler(), IMMEDIATE),
    # Typed and untyped differ in Go's types only, so these cases vary which owners count.
    ("owner", OwnerHandler("Pod", controller_only=False), IMMEDIATE),
    ("controlling owner", OwnerHandler("Pod"), IMMEDIATE),
    ("function set", FunctionHandler(create=AddHandler().handle, update=AddHandler().handle), IMMEDIATE),
    ("map function", MapHandler(lambda obj: [obj.key]), IMMEDIATE),
    (
        "wrapper around a function set",
        with_low_priority_when_unchanged(FunctionHandler(create=AddHandler().handle, update=AddHandler().handle)),
        IMMEDIATE,
    ),
    ("wrapper, add after a delay", with_low_priority_when_unchanged(AddHandler(AFTER)), AFTER),
    ("wrapper, rate-limited add", with_low_priority_when_unchanged(AddHandler(RATE_LIMITED)), RATE_LIMITED),
    ("wrapper, explicit priority", with_low_priority_when_unchanged(AddHandler(EXPLICIT)), EXPLICIT),
]
each_handler = pytest.mark.parametrize(
    ("handler", "given"), [(handler, given) for _, handler, given in KINDS], ids=[name for name, _, _ in KINDS]
)

KEY: Final = "ns/p"
POD: Final = KubeObject(
    "Pod", "ns", "p", owners=(OwnerReference("Pod", "p", "uid-1"),), uid="uid-2", resource_version=3
)
NEWER: Final = dataclasses.replace(POD, resource_version=4)


def create(one: KubeObject = POD, *, is_initial_list: bool = False) -> AnyChange:
    return Change(ChangeType.CREATE, None, one, is_initial_list)


def update(new: KubeObject, old: KubeObject = POD) -> AnyChange:
    return Change(ChangeType.UPDATE, old, new)


def delete(one: KubeObject = POD) -> AnyChange:
    return Change(ChangeType.DELETE, one, None)


def generic(one: KubeObject = POD) -> AnyChange:
    return Change(ChangeType.GENERIC, None, one)


def added(handler: EventHandler, change: AnyChange, *, has_priorities: bool = True) -> AddOptions:
    """Assert that the handler adds only KEY, and return its options."""
    queue = Recorder(has_priorities=has_priorities)
    handler.handle(NOW, change, queue)
    ((now_ns, options, keys),) = queue.added
    assert (now_ns, keys) == (NOW, (KEY,))
    return options


def default_to_low_priority(given: AddOptions) -> AddOptions:
    """Return the options with low priority, unless they already have one."""
    return given if given.priority is not None else dataclasses.replace(given, priority=LOW_PRIORITY)


class TestPriorities:
    @each_handler
    def test_hd_01_create_of_the_initial_list_is_lowered(self, handler: EventHandler, given: AddOptions) -> None:
        assert added(handler, create(is_initial_list=True)) == default_to_low_priority(given)

    @each_handler
    def test_hd_02_other_creates_have_no_priority(self, handler: EventHandler, given: AddOptions) -> None:
        assert added(handler, create()) == given

    @each_handler
    def test_hd_03_update_with_equal_versions_is_lowered(self, handler: EventHandler, given: AddOptions) -> None:
        assert added(handler, update(POD)) == default_to_low_priority(given)

    @each_handler
    def test_hd_04_update_with_different_versions_has_no_priority(
        self, handler: EventHandler, given: AddOptions
    ) -> None:
        assert added(handler, update(NEWER)) == given

    @each_handler
    def test_hd_05_create_sets_no_priority_on_classic_queue(self, handler: EventHandler, given: AddOptions) -> None:
        plain = dataclasses.replace(given, priority=None)
        for is_initial_list in (False, True):
            assert added(handler, create(is_initial_list=is_initial_list), has_priorities=False) == plain

    @each_handler
    def test_hd_06_update_sets_no_priority_on_classic_queue(self, handler: EventHandler, given: AddOptions) -> None:
        plain = dataclasses.replace(given, priority=None)
        for new in (POD, NEWER):
            assert added(handler, update(new), has_priorities=False) == plain

    @pytest.mark.parametrize("change", [delete(), generic()], ids=["delete", "generic"])
    @pytest.mark.parametrize(
        "handler",
        [
            ObjectHandler(),
            OwnerHandler("Pod"),
            MapHandler(lambda obj: [obj.key]),
            with_low_priority_when_unchanged(AddHandler()),
        ],
        ids=["object", "owner", "map function", "wrapper"],
    )
    def test_deletes_and_generic_events_are_never_lowered(self, handler: EventHandler, change: AnyChange) -> None:
        assert added(handler, change) == IMMEDIATE

    def test_a_custom_handler_without_the_wrapper_is_never_lowered(self) -> None:
        assert added(AddHandler(), create(is_initial_list=True)) == IMMEDIATE

    def test_explicit_priority_zero_is_kept(self) -> None:
        zero = AddOptions(priority=0)
        assert added(with_low_priority_when_unchanged(AddHandler(zero)), create(is_initial_list=True)) == zero

    def test_nested_wrappers_keep_explicit_priority(self) -> None:
        inner = with_low_priority_when_unchanged(AddHandler(EXPLICIT))
        assert added(with_low_priority_when_unchanged(inner), update(POD)) == EXPLICIT


class TestObjects:
    @pytest.mark.parametrize("change", [create(), update(NEWER), delete(), generic()], ids=lambda change: change.type)
    def test_each_change_adds_the_object_once(self, change: AnyChange) -> None:
        assert added(ObjectHandler(), change) == IMMEDIATE

    @pytest.mark.parametrize("kind", ChangeType)
    @pytest.mark.parametrize(
        "handler",
        [ObjectHandler(), OwnerHandler("Pod"), MapHandler(lambda obj: [obj.key])],
        ids=["object", "owner", "map function"],
    )
    def test_an_event_without_an_object_adds_nothing(self, handler: EventHandler, kind: ChangeType) -> None:
        queue = Recorder()
        handler.handle(NOW, Change(kind, None, None), queue)
        assert queue.added == []

    def test_update_with_one_object_is_not_lowered(self) -> None:
        assert added(ObjectHandler(), Change(ChangeType.UPDATE, POD, None)) == IMMEDIATE
        assert added(ObjectHandler(), Change(ChangeType.UPDATE, None, POD)) == IMMEDIATE


def with_owners(*owners: tuple[str, str, bool]) -> KubeObject:
    """Build a Pod with owners given as (kind, name, is controller)."""
    references = tuple(OwnerReference(kind, name, f"uid-{name}", controller) for kind, name, controller in owners)
    return dataclasses.replace(NEWER, owners=references)


def collect_keys(handler: EventHandler, change: AnyChange) -> list[str]:
    queue = Recorder()
    handler.handle(NOW, change, queue)
    return queue.keys


class TestOwners:
    MANY: Final = with_owners(("RayJob", "j", False), ("RayCluster", "a", False), ("RayCluster", "b", True))

    def test_only_controlling_owner_of_the_kind_is_added(self) -> None:
        assert collect_keys(OwnerHandler("RayCluster"), create(self.MANY)) == ["ns/b"]
        assert collect_keys(OwnerHandler("RayJob"), create(self.MANY)) == []

    def test_first_of_two_controlling_owners_is_added(self) -> None:
        one = with_owners(("RayCluster", "a", True), ("RayCluster", "b", True))
        assert collect_keys(OwnerHandler("RayCluster"), create(one)) == ["ns/a"]

    def test_all_owners_of_the_kind_are_added_without_controller_only(self) -> None:
        assert collect_keys(OwnerHandler("RayCluster", controller_only=False), create(self.MANY)) == ["ns/a", "ns/b"]

    @pytest.mark.parametrize("controller_only", [True, False])
    def test_object_without_owners_adds_nothing(self, *, controller_only: bool) -> None:
        assert collect_keys(OwnerHandler("RayCluster", controller_only=controller_only), create(with_owners())) == []

    def test_an_update_adds_old_and_new_owners_once(self) -> None:
        old, new = with_owners(("RayCluster", "a", True)), with_owners(("RayCluster", "b", True))
        assert collect_keys(OwnerHandler("RayCluster"), update(new, old)) == ["ns/a", "ns/b"]
        assert collect_keys(OwnerHandler("RayCluster"), update(new, new)) == ["ns/b"]

    def test_deletes_and_generic_events_add_the_owner(self) -> None:
        assert collect_keys(OwnerHandler("RayCluster"), delete(self.MANY)) == ["ns/b"]
        assert collect_keys(OwnerHandler("RayCluster"), generic(self.MANY)) == ["ns/b"]


class TestMapFunctions:
    @staticmethod
    def keys(one: ObjectMeta) -> Iterator[str]:
        """Yield a fixed key twice, then one with the resource version."""
        yield from ("ns/fixed", "ns/fixed", f"ns/{one.resource_version}")

    def test_each_key_is_added_once(self) -> None:
        assert collect_keys(MapHandler(self.keys), create()) == ["ns/fixed", "ns/3"]
        assert collect_keys(MapHandler(self.keys), update(NEWER)) == ["ns/fixed", "ns/3", "ns/4"]

    def test_deletes_and_generic_events_are_mapped(self) -> None:
        assert collect_keys(MapHandler(self.keys), delete()) == ["ns/fixed", "ns/3"]
        assert collect_keys(MapHandler(self.keys), generic(NEWER)) == ["ns/fixed", "ns/4"]


class TestFunctionSets:
    @pytest.mark.parametrize("change", [create(), update(NEWER), delete(), generic()], ids=lambda change: change.type)
    def test_only_function_for_the_change_type_is_called(self, change: AnyChange) -> None:
        mine = FunctionHandler(**{change.type.value: AddHandler().handle})
        others = FunctionHandler(**{kind.value: AddHandler().handle for kind in ChangeType if kind is not change.type})
        assert collect_keys(mine, change) == [KEY]
        assert collect_keys(others, change) == []


RESPECCED: Final = dataclasses.replace(NEWER, generation=1)
RELABELLED: Final = dataclasses.replace(NEWER, labels={"a": "b"})
ANNOTATED: Final = dataclasses.replace(NEWER, annotations={"a": "b"})
# Of the fields that predicates read, a status write changes only the version.
CHANGED: Final = {"generation": RESPECCED, "labels": RELABELLED, "annotations": ANNOTATED, "status": NEWER}


class TestPredicates:
    @pytest.mark.parametrize(
        ("predicate", "passed"),
        [
            (has_generation_changed, "generation"),
            (has_labels_changed, "labels"),
            (has_annotations_changed, "annotations"),
        ],
        ids=["generation", "labels", "annotations"],
    )
    def test_predicate_filters_only_updates_by_its_field(self, predicate: Predicate, passed: str) -> None:
        assert [name for name, new in CHANGED.items() if predicate(update(new))] == [passed]
        assert all(predicate(change) for change in (create(), create(is_initial_list=True), delete(), generic()))

    def test_update_with_one_object_is_filtered_out(self) -> None:
        assert not has_generation_changed(Change(ChangeType.UPDATE, POD, None))
        assert not has_generation_changed(Change(ChangeType.UPDATE, None, POD))

    def test_any_of_and_all_of_combine_predicates(self) -> None:
        both = dataclasses.replace(RELABELLED, generation=1)
        some, every = (
            any_of(has_generation_changed, has_labels_changed),
            all_of(has_generation_changed, has_labels_changed),
        )
        assert [some(update(new)) for new in (both, RELABELLED, ANNOTATED)] == [True, True, False]
        assert [every(update(new)) for new in (both, RELABELLED, ANNOTATED)] == [True, False, False]

    @pytest.mark.parametrize("kind", ["RayCluster", "RayService"])
    def test_rayclusters_and_rayservices_ignore_status_and_resync(self, kind: str) -> None:
        watch = Watch(ObjectHandler(), KUBERAY_PREDICATES[kind])
        woken = [name for name, new in CHANGED.items() if collect_keys(watch, update(new)) == [KEY]]
        assert woken == ["generation", "labels", "annotations"]
        assert collect_keys(watch, update(POD)) == []
        assert collect_keys(watch, create(is_initial_list=True)) == collect_keys(watch, delete()) == [KEY]

    def test_rayjobs_are_queued_on_status_change_and_resync(self) -> None:
        watch = Watch(ObjectHandler(), KUBERAY_PREDICATES["RayJob"])
        assert added(watch, update(NEWER)) == IMMEDIATE
        assert added(watch, update(POD)) == LOW
