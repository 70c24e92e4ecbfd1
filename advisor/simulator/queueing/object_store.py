"""Object metadata and watch events, as informers and event handlers use them."""

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Generic, NamedTuple, Protocol, TypeVar


class EventType(enum.StrEnum):
    """Types of watch events."""

    ADDED = "added"
    MODIFIED = "modified"
    DELETED = "deleted"


@dataclass(frozen=True, slots=True)
class OwnerReference:
    """Reference to an owner in the same namespace."""

    kind: str
    name: str
    uid: str
    controller: bool = True


class ObjectMeta(Protocol):
    """Metadata of an object that informers and event handlers use."""

    @property
    def namespace(self) -> str:
        """Namespace of the object."""
        ...

    @property
    def key(self) -> str:
        """``namespace/name``."""
        ...

    @property
    def resource_version(self) -> int:
        """Grows with each write of the object."""
        ...

    @property
    def generation(self) -> int:
        """Grows with each change of the spec, and with a request to delete."""
        ...

    @property
    def labels(self) -> Mapping[str, str]:
        """Its labels."""
        ...

    @property
    def annotations(self) -> Mapping[str, str]:
        """Its annotations."""
        ...

    @property
    def owners(self) -> tuple[OwnerReference, ...]:
        """Its owner references."""
        ...


_T_co = TypeVar("_T_co", bound=ObjectMeta, covariant=True)


class WatchEvent(NamedTuple, Generic[_T_co]):
    """One event of a watch.

    Attributes:
        old: the object before; None when added. When deleted, its last state at the version of the delete.
    """

    type: EventType
    old: _T_co | None
    new: _T_co | None
