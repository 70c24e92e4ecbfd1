"""Model of the API server's object store: versions, conflicts, deletion, owners.

A rejected write returns an answer, not an exception. The caller adds latency and throttling, and passes each answer's
event to the watches.

The version check comes first, a write that changes nothing keeps the version and sends no event, and the generation
grows with a change of the spec or a request to delete, never with labels.
"""

import enum
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType

from advisor.simulator.queueing.object_store import EventType, OwnerReference, WatchEvent

_NOTHING: Mapping[str, str] = MappingProxyType({})


class ApiOutcome(enum.StrEnum):
    """Result of a write.

    Attributes:
        CONFLICT: the version or uid is not that of the stored object; read again and retry.
        INVALID: a finalizer was added to an object that is being deleted.
    """

    OK = "ok"
    CONFLICT = "conflict"
    NOT_FOUND = "not found"
    ALREADY_EXISTS = "already exists"
    INVALID = "invalid"


@dataclass(frozen=True, slots=True)
class KubeObject:
    """One version of an object, or a draft of a new one.

    Attributes:
        spec: any immutable value; the generation grows when it changes.
        finalizers: must be removed before the object is deleted. A Pod's grace period is modelled as a finalizer that
            the caller removes when the Pod has ended.
        uid: set by the store, like all fields below.
        resource_version: the store's version at its last write; a write with an older one is a conflict.
    """

    kind: str
    namespace: str
    name: str
    spec: object = field(default=None, hash=False)
    labels: Mapping[str, str] = field(default_factory=lambda: _NOTHING, hash=False)
    annotations: Mapping[str, str] = field(default_factory=lambda: _NOTHING, hash=False)
    owners: tuple[OwnerReference, ...] = ()
    finalizers: tuple[str, ...] = ()
    uid: str = ""
    resource_version: int = 0
    generation: int = 0
    created_ns: int = 0
    deleted_ns: int | None = None

    @property
    def key(self) -> str:
        """``namespace/name``."""
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class Answer:
    """The API server's answer to a write.

    Attributes:
        object: the object after the write, its last state if it was deleted, or None if the write was rejected.
        orphans: objects whose owners have all been deleted; the garbage collector deletes them.
    """

    outcome: ApiOutcome
    object: KubeObject | None = None
    event: WatchEvent[KubeObject] | None = None
    orphans: tuple[KubeObject, ...] = ()

    @property
    def ok(self) -> bool:
        """Whether the write was accepted."""
        return self.outcome is ApiOutcome.OK


class ObjectStore:
    """All objects of one API server."""

    def __init__(self) -> None:
        self.version = 0
        self._created = 0
        self._by_kind: dict[str, dict[str, KubeObject]] = {}
        self._by_owner: dict[str, dict[tuple[str, str], None]] = {}
        self._uids: set[str] = set()

    def get(self, kind: str, key: str) -> KubeObject | None:
        """Return the object of a kind and ``namespace/name``, or None."""
        return self._by_kind.get(kind, {}).get(key)

    def objects(self, kind: str, namespaces: Collection[str] | None = None) -> tuple[KubeObject, ...]:
        """Return the objects of a kind in order of creation."""
        found = self._by_kind.get(kind, {}).values()
        return tuple(obj for obj in found if namespaces is None or obj.namespace in namespaces)

    def owned_by(self, uid: str) -> tuple[KubeObject, ...]:
        """Return the objects with this owner, which may have been deleted."""
        return tuple(self._by_kind[kind][key] for kind, key in self._by_owner.get(uid, ()))

    def create(self, now_ns: int, draft: KubeObject) -> Answer:
        """Create an object; the fields set by the store are ignored."""
        if self.get(draft.kind, draft.key) is not None:
            return Answer(ApiOutcome.ALREADY_EXISTS)
        self._created += 1
        created = replace(
            draft,
            labels=MappingProxyType(dict(draft.labels)),
            annotations=MappingProxyType(dict(draft.annotations)),
            uid=f"uid-{self._created}",
            resource_version=self._next_version(),
            generation=1,
            created_ns=now_ns,
            deleted_ns=None,
        )
        self._uids.add(created.uid)
        self._keep(created)
        return self._done(EventType.ADDED, None, created)

    def update(self, wanted: KubeObject) -> Answer:
        """Update an object; a conflict if the version is old."""
        stored = self.get(wanted.kind, wanted.key)
        if stored is None:
            return Answer(ApiOutcome.NOT_FOUND)
        if wanted.resource_version != stored.resource_version:
            return Answer(ApiOutcome.CONFLICT)
        return self._apply(stored, wanted)

    def patch(self, kind: str, key: str, change: Callable[[KubeObject], KubeObject]) -> Answer:
        """Update the newest version of an object, without a version check."""
        stored = self.get(kind, key)
        return Answer(ApiOutcome.NOT_FOUND) if stored is None else self._apply(stored, change(stored))

    def delete(
        self, now_ns: int, kind: str, key: str, *, uid: str | None = None, resource_version: int | None = None
    ) -> Answer:
        """Delete an object, or mark it as being deleted while it has finalizers.

        Another uid or version than the required one is a conflict; None accepts any.
        """
        stored = self.get(kind, key)
        if stored is None:
            return Answer(ApiOutcome.NOT_FOUND)
        if uid not in {None, stored.uid} or resource_version not in {None, stored.resource_version}:
            return Answer(ApiOutcome.CONFLICT)
        if not stored.finalizers:
            return self._remove(stored)
        if stored.deleted_ns is not None:
            return Answer(ApiOutcome.OK, stored)
        return self._store(stored, replace(stored, deleted_ns=now_ns, generation=stored.generation + 1))

    def _apply(self, stored: KubeObject, wanted: KubeObject) -> Answer:
        is_deleting = stored.deleted_ns is not None
        if is_deleting and not set(wanted.finalizers) <= set(stored.finalizers):
            return Answer(ApiOutcome.INVALID)
        changed = replace(
            stored,
            spec=wanted.spec,
            labels=_frozen(stored.labels, wanted.labels),
            annotations=_frozen(stored.annotations, wanted.annotations),
            owners=wanted.owners,
            finalizers=wanted.finalizers,
            generation=stored.generation + (wanted.spec != stored.spec),
        )
        if is_deleting and not changed.finalizers:
            return self._remove(changed)
        return self._store(stored, changed)

    def _store(self, stored: KubeObject, changed: KubeObject) -> Answer:
        if changed == stored:
            return Answer(ApiOutcome.OK, stored)
        changed = replace(changed, resource_version=self._next_version())
        if changed.owners != stored.owners:
            self._drop_owners(stored)
        self._keep(changed)
        return self._done(EventType.MODIFIED, stored, changed)

    def _remove(self, stored: KubeObject) -> Answer:
        gone = replace(stored, resource_version=self._next_version())
        self._drop_owners(self._by_kind[gone.kind].pop(gone.key))
        self._uids.discard(gone.uid)
        event = WatchEvent(EventType.DELETED, gone, None)
        orphans = tuple(obj for obj in self.owned_by(gone.uid) if self._is_orphan(obj))
        return Answer(ApiOutcome.OK, gone, event, orphans)

    def _done(self, event: EventType, old: KubeObject | None, new: KubeObject) -> Answer:
        orphans = (new,) if self._is_orphan(new) else ()
        return Answer(ApiOutcome.OK, new, WatchEvent(event, old, new), orphans)

    def _keep(self, one: KubeObject) -> None:
        self._by_kind.setdefault(one.kind, {})[one.key] = one
        for owner in one.owners:
            self._by_owner.setdefault(owner.uid, {})[one.kind, one.key] = None

    def _drop_owners(self, one: KubeObject) -> None:
        for uid in {owner.uid for owner in one.owners}:
            owned = self._by_owner[uid]
            del owned[one.kind, one.key]
            if not owned:
                del self._by_owner[uid]

    def _is_orphan(self, one: KubeObject) -> bool:
        return bool(one.owners) and all(owner.uid not in self._uids for owner in one.owners)

    def _next_version(self) -> int:
        self.version += 1
        return self.version


def _frozen(stored: Mapping[str, str], wanted: Mapping[str, str]) -> Mapping[str, str]:
    """Return a read-only copy of the wanted mapping, or the equal stored one."""
    return stored if wanted == stored else MappingProxyType(dict(wanted))
