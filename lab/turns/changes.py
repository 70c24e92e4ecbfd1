"""What changed in the cluster. While only the operator acts, each change proves that it owed a step."""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import msgspec

from lab.shift.inputs import EXISTING, Watched
from lab.turns.case import get_case_name


class Change(NamedTuple):
    """A change of an object of a case."""

    time: float
    case: str
    text: str


class _Object(msgspec.Struct):
    metadata: dict[str, Any]
    status: dict[str, Any] = {}


class ChangeFinder:
    """Finds creations, deletions, removed finalizers and new states of RayJobs in watch events."""

    def __init__(self) -> None:
        self._objects: dict[str, _Object] = {}

    def find(self, events: Iterable[Watched]) -> Iterator[Change]:
        for event in events:
            if event.kind == "Event":
                continue
            new = msgspec.json.decode(event.object, type=_Object)
            metadata = new.metadata
            old, self._objects[metadata["uid"]] = self._objects.get(metadata["uid"]), new
            if event.type != EXISTING and (text := _describe(event, old, new)):
                # A Service may have any name.
                owner = metadata.get("ownerReferences", [metadata])[0]["name"]
                case = get_case_name(metadata["namespace"], owner)
                yield Change(event.time, case, f"{event.kind} {metadata['name']} {text}")


def _describe(event: Watched, old: _Object | None, new: _Object) -> str | None:
    if old is None:
        return "created"
    is_gone = event.type == "DELETED"
    if "deletionTimestamp" in old.metadata:
        # It is the kubelet that ends a terminating Pod.
        is_released = is_gone or old.metadata.get("finalizers") != new.metadata.get("finalizers")
        return "finalized" if is_released and event.kind != "Pod" else None
    if is_gone or "deletionTimestamp" in new.metadata:
        return "deleted"
    state = new.status.get("jobDeploymentStatus", "New")
    return None if state == old.status.get("jobDeploymentStatus", "New") else f"became {state}"
