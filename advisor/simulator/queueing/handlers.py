"""Event handlers: which keys a change adds to a queue, and at which priority.

Creates of the initial list and updates with equal versions get priority -100, unless the handler sets one itself; all
other changes get none. Deletes and generic events are never lowered, nor is anything for a queue without priorities
(controller-runtime ``pkg/handler/eventhandler.go``). Predicates run before the handler.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Protocol, TypeAlias

from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import ObjectMeta
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions

LOW_PRIORITY = -100
_LOW = AddOptions(priority=LOW_PRIORITY)

AnyChange: TypeAlias = Change[ObjectMeta]
Predicate: TypeAlias = Callable[[AnyChange], bool]
"""Returns whether a change goes to the handler."""


class HandlerQueue(Protocol):
    """The part of a queue that a handler uses."""

    @property
    def has_priorities(self) -> bool:
        """Whether it is a priority queue."""
        ...

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        """Add keys."""
        ...


class EventHandler(Protocol):
    """Turns changes into keys."""

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Add the keys that the change affects."""
        ...


def is_unchanged(change: AnyChange) -> bool:
    """Whether a change comes from the initial list, or an update with equal versions."""
    if change.type is ChangeType.UPDATE:
        old, new = change.old, change.new
        return old is not None and new is not None and old.resource_version == new.resource_version
    return change.type is ChangeType.CREATE and change.is_initial_list and change.new is not None


def _options(change: AnyChange, queue: HandlerQueue) -> AddOptions:
    return _LOW if queue.has_priorities and is_unchanged(change) else IMMEDIATE


class ObjectHandler:
    """Adds the key of the object itself; for a controller's own kind."""

    __slots__ = ()

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Add the object's key once."""
        obj = change.new if change.new is not None else change.old
        if obj is not None:
            queue.add(now_ns, _options(change, queue), obj.key)


@dataclass(frozen=True, slots=True)
class OwnerHandler:
    """Adds the keys of an object's owners; for the kinds that a controller owns.

    Attributes:
        controller_only: whether only the controlling owner counts, as for all objects that KubeRay owns.
    """

    kind: str
    controller_only: bool = True

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Add each owner of the old and the new object once."""
        options = _options(change, queue)
        for key in _distinct(change, self._owner_keys):
            queue.add(now_ns, options, key)

    def _owner_keys(self, obj: ObjectMeta) -> list[str]:
        keys: list[str] = []
        for owner in obj.owners:
            if self.controller_only and not owner.controller:
                continue
            if owner.kind == self.kind:
                keys.append(f"{obj.namespace}/{owner.name}")
            if self.controller_only:
                break
        return keys


def _distinct(change: AnyChange, keys: Callable[[ObjectMeta], Iterable[str]]) -> dict[str, None]:
    """Return the distinct keys of the old and the new object."""
    return {key: None for obj in (change.old, change.new) if obj is not None for key in keys(obj)}


def has_generation_changed(change: AnyChange) -> bool:
    """Whether the change is no update, or changes the spec or requests deletion."""
    return _has_changed(change, lambda obj: obj.generation)


def has_labels_changed(change: AnyChange) -> bool:
    """Whether the change is no update, or changes the labels."""
    return _has_changed(change, lambda obj: obj.labels)


def has_annotations_changed(change: AnyChange) -> bool:
    """Whether the change is no update, or changes the annotations."""
    return _has_changed(change, lambda obj: obj.annotations)


def _has_changed(change: AnyChange, part: Callable[[ObjectMeta], object]) -> bool:
    if change.type is not ChangeType.UPDATE:
        return True
    return change.old is not None and change.new is not None and part(change.old) != part(change.new)


def any_of(*predicates: Predicate) -> Predicate:
    """Return a predicate that accepts a change if any of these does."""
    return lambda change: any(predicate(change) for predicate in predicates)


_WRITTEN_BY_USERS = (any_of(has_generation_changed, has_labels_changed, has_annotations_changed),)

KUBERAY_PREDICATES: Mapping[str, tuple[Predicate, ...]] = MappingProxyType(
    {"RayCluster": _WRITTEN_BY_USERS, "RayJob": (), "RayService": _WRITTEN_BY_USERS}
)
"""Predicates of each KubeRay controller for its own kind; owned kinds have none.

RayJob has none either, so it also gets its own status writes and resyncs (KubeRay ``ray-operator/controllers/ray``).
"""


@dataclass(frozen=True, slots=True)
class Watch:
    """One kind that a controller watches: predicates and a handler."""

    handler: EventHandler
    predicates: tuple[Predicate, ...] = ()

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Pass the change to the handler if all predicates accept it."""
        if all(predicate(change) for predicate in self.predicates):
            self.handler.handle(now_ns, change, queue)
