"""The cache of an informer, and the changes that its events make.

Changes compare the cache before and after an event, as in client-go's ``tools/cache``: an added object that the cache
already has is an update, and a deleted one that it does not have is no change.
"""

import enum
from collections.abc import Callable, Collection, Iterable
from typing import Generic, NamedTuple, TypeVar

from advisor.simulator.queueing.object_store import ObjectMeta, WatchEvent
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND

RESYNC_PERIOD_NS = 10 * 3600 * NANOSECONDS_PER_SECOND
_JITTER = 0.1

_T = TypeVar("_T", bound=ObjectMeta)
_T_co = TypeVar("_T_co", bound=ObjectMeta, covariant=True)


class ChangeType(enum.StrEnum):
    """Types of changes; generic ones do not come from an informer."""

    CREATE = "create"
    UPDATE = "update"
    DELETE = "delete"
    GENERIC = "generic"


class Change(NamedTuple, Generic[_T_co]):
    """One change of a cache, or a generic event.

    Attributes:
        old: the object that the cache had; None for create and generic. With delete, the last state known.
        new: the object that it has now; None for delete. Equal versions of both are a resync or a relist.
    """

    type: ChangeType
    old: _T_co | None
    new: _T_co | None
    is_initial_list: bool = False


def jittered_resync_ns(fraction: float, period_ns: int = RESYNC_PERIOD_NS) -> int:
    """Return the resync period of one informer: by default 10 h, plus or minus 10 %.

    The fraction is a random number between 0 and 1.
    """
    return round(period_ns * (1.0 - _JITTER + 2.0 * _JITTER * fraction))


class InformerCache(Generic[_T]):
    """The cache of one kind; call `receive_list` first, then `receive` for each event.

    Without namespaces it watches all, and without a period there are no resyncs. ``index`` groups the objects.
    """

    def __init__(
        self,
        *,
        namespaces: Collection[str] | None = None,
        resync_period_ns: int | None = None,
        index: Callable[[_T], str | None] = lambda _: None,
    ) -> None:
        self.has_synced = False
        self._namespaces = None if namespaces is None else frozenset(namespaces)
        self._resync_period_ns = resync_period_ns
        self._resync_at_ns: int | None = None
        self._objects: dict[str, _T] = {}
        self._index = index
        self._groups: dict[str, dict[str, _T]] = {}

    def __len__(self) -> int:
        """Return the number of cached objects."""
        return len(self._objects)

    def __contains__(self, key: object) -> bool:
        """Return whether the cache has this ``namespace/name``."""
        return key in self._objects

    def get(self, key: str) -> _T | None:
        """Return the cached object, or None."""
        return self._objects.get(key)

    def objects(self, namespace: str | None = None) -> tuple[_T, ...]:
        """Return all cached objects, or those of one namespace."""
        return tuple(obj for obj in self._objects.values() if namespace is None or obj.namespace == namespace)

    def group(self, name: str) -> tuple[_T, ...]:
        """Return the cached objects for which the index returns this name."""
        return tuple(self._groups.get(name, {}).values())

    def receive_list(self, now_ns: int, objects: Iterable[_T]) -> list[Change[_T]]:
        """Apply a full list, at the start or after a lost watch.

        The first list leads to creates marked as initial list. A later one leads to creates without the mark, an update
        for each cached object, also at equal versions, and then deletes. An object that was deleted and recreated
        without an event is an update to another uid.
        """
        listed = {obj.key: obj for obj in objects if self._is_in_scope(obj)}
        is_initial_list, self.has_synced = not self.has_synced, True
        self._restart_resync(now_ns)
        changes = [self._put(obj, is_initial_list=is_initial_list) for obj in listed.values()]
        return changes + [self._take_out(obj) for key, obj in list(self._objects.items()) if key not in listed]

    def receive(self, now_ns: int, event: WatchEvent[_T]) -> list[Change[_T]]:
        """Apply an event; if a resync is due, first report all objects as unchanged updates."""
        changes: list[Change[_T]] = []
        if self._resync_at_ns is not None and now_ns >= self._resync_at_ns:
            changes += [Change(ChangeType.UPDATE, obj, obj) for obj in self._objects.values()]
            self._restart_resync(now_ns)
        changed = event.new if event.new is not None else event.old
        if changed is None or not self._is_in_scope(changed):
            return changes
        if event.new is not None:
            changes.append(self._put(changed))
        elif changed.key in self._objects:
            changes.append(self._take_out(changed))
        return changes

    def _is_in_scope(self, obj: _T) -> bool:
        return self._namespaces is None or obj.namespace in self._namespaces

    def _restart_resync(self, now_ns: int) -> None:
        if self._resync_period_ns is not None:
            self._resync_at_ns = now_ns + self._resync_period_ns

    def _put(self, obj: _T, *, is_initial_list: bool = False) -> Change[_T]:
        key = obj.key
        old = self._objects.get(key)
        self._objects[key] = obj
        if old is not None:
            self._ungroup(old)
        if (group := self._index(obj)) is not None:
            self._groups.setdefault(group, {})[key] = obj
        if old is None:
            return Change(ChangeType.CREATE, None, obj, is_initial_list)
        return Change(ChangeType.UPDATE, old, obj)

    def _take_out(self, last: _T) -> Change[_T]:
        del self._objects[last.key]
        self._ungroup(last)
        return Change(ChangeType.DELETE, last, None)

    def _ungroup(self, obj: _T) -> None:
        group = self._index(obj)
        if group is not None and self._groups[group].pop(obj.key, None) is not None and not self._groups[group]:
            del self._groups[group]
