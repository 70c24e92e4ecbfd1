"""Turns the output of `kubectl describe` back into the object that it describes.

kubernetes/kubectl, pkg/describe/describe.go, has a layout of its own for Pods. It prints custom resources field by
field in alphabetical order, with names split into words, and without a mark between the items of a list.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from typing import Any, Final

_FIELD: Final = re.compile(r"(\s*)([A-Za-z][\w./-]*(?: [\w.-]+){0,7}):(?:\s+(.*))?")
_OWN_FIELD: Final = re.compile(
    r"\s*(?:[A-Z][A-Za-z]*(?: [A-Za-z]+)*:(?:\s\s+\S.*)?|(?:Exit Code|Reason|Status|Type): .*)"
)
_POD_FIELDS: Final = frozenset(
    {"Node", "Controlled By", "Last State", "Restart Count", "Exit Code", "QoS Class", "Container ID", "Host Port"}
)
_RESOURCE_FIELDS: Final = frozenset({"API Version", "Job Deployment Status", "Service Status", "Last Transition Time"})
_KIND_BY_FIELD: Final = {
    "Completion Mode": "Job",
    "StrategyType": "Deployment",
    "StorageClass": "PersistentVolumeClaim",
}
"""Kinds of which only the Events are read."""
_HEAD_FIELDS: Final = frozenset({"Namespace", "API Version", "Kind", "Node"})
_START: Final = re.compile(
    r"\s*(?:Name:\s+[a-z0-9]\S*|Status:(?:\s+[A-Z].*)?|(?:Init )?Containers:|(?:Last )?State:\s+\w+|Conditions:"
    r"|(?:Job Deployment|Service) Status:\s+\w+|Last Transition Time:\s+\S+)"
)
_POD_CONDITION: Final = re.compile(r"\s*([A-Z]\w+)\s+(True|False)\s*")
_LISTS: Final = frozenset({"Conditions", "Admission Checks", "Owner References"})
_RUN_FIELDS: Final = {
    "Reason": "reason",
    "Message": "message",
    "Exit Code": "exitCode",
    "Started": "startedAt",
    "Finished": "finishedAt",
}
_SECTIONS: Final = {"Init Containers": "initContainerStatuses", "Containers": "containerStatuses"}
_MAX_DEPTH: Final = 40


@dataclass(slots=True)
class _Field:
    indent: int
    name: str
    value: str
    more: list[str] = field(default_factory=list)  # the lines below it that are no fields
    children: "list[_Field]" = field(default_factory=list)

    @property
    def text(self) -> str:
        return "\n".join((self.value, *self.more)).strip()


def is_start(line: str) -> bool:
    """Whether a description, or a part of one that matters, begins at a line."""
    return _START.fullmatch(line) is not None


def is_next_object(line: str, following: str) -> bool:
    """Whether two lines are the first ones of a description."""
    return line.lstrip().startswith("Name:") and following.lstrip().startswith("Namespace:") and line[:3] != "   "


def read_description(lines: Sequence[str], kind: str) -> dict[str, Any]:
    """Return the manifest of a description without its Events; ``kind`` is "" if it is not known."""
    fields = list(_list_fields(lines))
    names = {found.name for found in fields}
    kind = next((other for name, other in _KIND_BY_FIELD.items() if name in names), kind)
    has_run = any(found.name == "State" and found.value[:1].isupper() for found in fields)
    has_run |= any(
        _POD_CONDITION.fullmatch(line) for found in fields if found.name == "Conditions" for line in found.more
    )
    is_pod = not names & _RESOURCE_FIELDS and (kind == "Pod" or bool(names & _POD_FIELDS) or has_run)
    manifest = _read_pod(fields) if is_pod and kind in ("", "Pod") else _read_resource(fields)
    if kind in _KIND_BY_FIELD.values():
        manifest["kind"] = kind
    metadata = manifest.setdefault("metadata", {})
    for found in fields[:12] if fields[0].name == "Name" and names & _HEAD_FIELDS else ():
        if found.name in ("Name", "Namespace"):
            metadata.setdefault(found.name.lower(), found.value)
        elif found.name == "Labels":
            metadata["labels"] = dict(label.split("=", 1) for label in found.text.split() if "=" in label)
    return manifest


def _list_fields(lines: Sequence[str]) -> Iterator[_Field]:
    last: _Field | None = None
    for line in lines:
        found = _FIELD.fullmatch(line.expandtabs())
        if last is not None and last.name == "Message" and found is not None:
            is_beside = len(found[1]) <= last.indent and _OWN_FIELD.fullmatch(line) is not None
            found = found if is_beside or len(found[1]) == last.indent > 0 else None
        if found is not None:
            last = _Field(len(found[1]), found[2], found[3] or "")
            yield last
        elif last is not None and line.strip(" .…"):
            last.more.append(line.strip())


def _read_resource(fields: Sequence[_Field]) -> dict[str, Any]:
    parents = [_Field(-1, "", "")]
    for found in fields:
        while parents[-1].indent >= found.indent or len(parents) > _MAX_DEPTH:
            parents.pop()
        parents[-1].children.append(found)
        if not found.value:
            parents.append(found)
    top = parents[0].children
    manifest = _convert_fields(top)
    if any(found.name == "Last Transition Time" for found in top):  # conditions without their heading
        manifest = {"conditions": _convert_items(top)}
    if not isinstance(manifest.get("metadata", {}), dict):
        del manifest["metadata"]
    return manifest


def _convert_fields(fields: Sequence[_Field]) -> dict[str, Any]:
    converted: dict[str, Any] = {}
    for found in fields:
        first, *others = found.name.split()
        value: Any = found.text
        if found.name in _LISTS:
            value = _convert_items(found.children)
        elif found.name == "Finalizers":
            value = found.text.split()
        elif found.children:
            value = _convert_fields(found.children)
        if value and value != "<nil>":
            converted.setdefault("".join((first.lower(), *(word.capitalize() for word in others))), value)
    return converted


def _convert_items(fields: Sequence[_Field]) -> list[dict[str, Any]]:
    """Return the items of a list; a new one begins where the alphabet does."""
    items: list[list[_Field]] = []
    for found in fields:
        if not items or found.name.lower() <= items[-1][-1].name.lower():
            items.append([])
        items[-1].append(found)
    return [_convert_fields(item) for item in items]


def _read_pod(fields: Sequence[_Field]) -> dict[str, Any]:
    """Read a Pod by the order of its fields, since a paste often loses their indentation."""
    status: dict[str, Any] = {}
    manifest: dict[str, Any] = {"kind": "Pod", "metadata": {}, "status": status, "spec": {}}
    for found in fields:
        if found.name in (*_SECTIONS, "State", "Last State"):
            break
        if found.name == "Status" and found.value.startswith("Terminating"):
            status["phase"] = "Terminating"
        elif found.name in ("Status", "Reason", "Message"):
            status["phase" if found.name == "Status" else found.name.lower()] = found.text
        elif found.name == "Start Time":
            manifest["metadata"]["creationTimestamp"] = _convert_time(found.value)
    for section, container in _list_containers(fields):
        status.setdefault(section, []).append(container)
        if section == "containerStatuses":
            manifest["spec"].setdefault("containers", []).append(container)
    conditions = (
        _POD_CONDITION.fullmatch(line) for found in fields if found.name == "Conditions" for line in found.more
    )
    status["conditions"] = [
        {"type": row[1], "status": row[2], "message": f"{row[1]} is {row[2]}"} for row in conditions if row
    ]
    gates = [name for found in fields if found.name == "SchedulingGates" for name in found.text.split()]
    manifest["spec"]["schedulingGates"] = [{"name": name} for name in gates]
    return manifest


def _list_containers(fields: Sequence[_Field]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each container's section and its status, which the later fields complete."""
    section, before = "containerStatuses", ""
    container: dict[str, Any] | None = None
    run: dict[str, Any] = {}
    for found, following in zip(fields, (*fields[1:], None), strict=True):
        section = _SECTIONS.get(found.name, section)
        is_named = not found.value and following is not None and following.name in ("Container ID", "Image", "State")
        if is_named and found.name[0].islower():
            container = {"name": found.name}
            yield section, container
        elif found.name in ("State", "Last State"):
            key = "state" if found.name == "State" else "lastState"
            if container is None or key in container:
                container = {}
                yield section, container
            run = container.setdefault(key, {}).setdefault(found.value.lower(), {})
        elif found.name in _RUN_FIELDS:
            is_time = found.name in ("Started", "Finished")
            run.setdefault(_RUN_FIELDS[found.name], _convert_time(found.value) if is_time else found.text)
        elif container is not None and found.name == "Restart Count":
            container["restartCount"], run = found.value, {}
        elif container is not None and found.name == "Ready":
            container["ready"] = found.value
        elif container is not None and found.name == "memory" and before == "Limits":
            container["resources"] = {"limits": {"memory": found.value}}
        before = found.name if found.name[0].isupper() else before


def _convert_time(text: str) -> str | None:
    with suppress(ValueError, OverflowError):
        return parsedate_to_datetime(text).isoformat()
    return None
