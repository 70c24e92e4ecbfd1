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
    more: list[str] = field(default_factory=list)  # the lines below it that are not fields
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
    names = {entry.name for entry in fields}
    kind = next((other for name, other in _KIND_BY_FIELD.items() if name in names), kind)
    has_run = any(entry.name == "State" and entry.value[:1].isupper() for entry in fields)
    has_run |= bool(_list_pod_conditions(fields))
    is_pod = not names & _RESOURCE_FIELDS and (kind == "Pod" or bool(names & _POD_FIELDS) or has_run)
    manifest = _read_pod(fields) if is_pod and kind in ("", "Pod") else _read_resource(fields)
    if kind in _KIND_BY_FIELD.values():
        manifest["kind"] = kind
    metadata = manifest.setdefault("metadata", {})
    for entry in fields[:12] if names & _HEAD_FIELDS and fields[0].name == "Name" else ():
        if entry.name in ("Name", "Namespace"):
            metadata.setdefault(entry.name.lower(), entry.value)
        elif entry.name == "Labels":
            metadata["labels"] = dict(label.split("=", 1) for label in entry.text.split() if "=" in label)
    return manifest


def _list_fields(lines: Sequence[str]) -> Iterator[_Field]:
    last: _Field | None = None
    for line in lines:
        match = _FIELD.fullmatch(line.expandtabs())
        if last is not None and last.name == "Message" and match is not None:
            is_beside = len(match[1]) <= last.indent and _OWN_FIELD.fullmatch(line) is not None
            match = match if is_beside or len(match[1]) == last.indent > 0 else None
        if match is not None:
            last = _Field(len(match[1]), match[2], match[3] or "")
            yield last
        elif last is not None and line.strip(" .…"):
            last.more.append(line.strip())


def _read_resource(fields: Sequence[_Field]) -> dict[str, Any]:
    parents = [_Field(-1, "", "")]
    for entry in fields:
        while parents[-1].indent >= entry.indent or len(parents) > _MAX_DEPTH:
            parents.pop()
        parents[-1].children.append(entry)
        if not entry.value:
            parents.append(entry)
    top = parents[0].children
    manifest = _convert_fields(top)
    if any(entry.name == "Last Transition Time" for entry in top):  # conditions without their heading
        manifest = {"conditions": _convert_items(top)}
    if not isinstance(manifest.get("metadata", {}), dict):
        del manifest["metadata"]
    return manifest


def _convert_fields(fields: Sequence[_Field]) -> dict[str, Any]:
    converted: dict[str, Any] = {}
    for entry in fields:
        first, *others = entry.name.split()
        value: Any = entry.text
        if entry.name in _LISTS:
            value = _convert_items(entry.children)
        elif entry.name == "Finalizers":
            value = entry.text.split()
        elif entry.children:
            value = _convert_fields(entry.children)
        if value and value != "<nil>":
            converted.setdefault("".join((first.lower(), *(word.capitalize() for word in others))), value)
    return converted


def _convert_items(fields: Sequence[_Field]) -> list[dict[str, Any]]:
    """Return the items of a list; a new item begins where the alphabetical order of fields restarts."""
    items: list[list[_Field]] = []
    for entry in fields:
        if not items or entry.name.lower() <= items[-1][-1].name.lower():
            items.append([])
        items[-1].append(entry)
    return [_convert_fields(item) for item in items]


def _read_pod(fields: Sequence[_Field]) -> dict[str, Any]:
    """Read a Pod by the order of its fields, since a paste often loses their indentation."""
    status: dict[str, Any] = {}
    manifest: dict[str, Any] = {"kind": "Pod", "metadata": {}, "status": status, "spec": {}}
    for entry in fields:
        if entry.name in (*_SECTIONS, "State", "Last State"):
            break
        if entry.name == "Status" and entry.value.startswith("Terminating"):
            status["phase"] = "Terminating"
        elif entry.name in ("Status", "Reason", "Message"):
            status["phase" if entry.name == "Status" else entry.name.lower()] = entry.text
        elif entry.name == "Start Time":
            manifest["metadata"]["creationTimestamp"] = _convert_time(entry.value)
    for section, container in _list_containers(fields):
        status.setdefault(section, []).append(container)
        if section == "containerStatuses":
            manifest["spec"].setdefault("containers", []).append(container)
    status["conditions"] = _list_pod_conditions(fields)
    gates = [name for entry in fields if entry.name == "SchedulingGates" for name in entry.text.split()]
    manifest["spec"]["schedulingGates"] = [{"name": name} for name in gates]
    return manifest


def _list_pod_conditions(fields: Sequence[_Field]) -> list[dict[str, str]]:
    rows = (_POD_CONDITION.fullmatch(line) for entry in fields if entry.name == "Conditions" for line in entry.more)
    return [{"type": row[1], "status": row[2], "message": f"{row[1]} is {row[2]}"} for row in rows if row]


def _list_containers(fields: Sequence[_Field]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each container's section and its status, which the later fields complete."""
    section, before = "containerStatuses", ""
    container: dict[str, Any] | None = None
    run: dict[str, Any] = {}
    for entry, following in zip(fields, (*fields[1:], None), strict=True):
        section = _SECTIONS.get(entry.name, section)
        is_named = not entry.value and following is not None and following.name in ("Container ID", "Image", "State")
        if is_named and entry.name[0].islower():
            container = {"name": entry.name}
            yield section, container
        elif entry.name in ("State", "Last State"):
            key = "state" if entry.name == "State" else "lastState"
            if container is None or key in container:
                container = {}
                yield section, container
            run = container.setdefault(key, {}).setdefault(entry.value.lower(), {})
        elif entry.name in _RUN_FIELDS:
            is_time = entry.name in ("Started", "Finished")
            run.setdefault(_RUN_FIELDS[entry.name], _convert_time(entry.value) if is_time else entry.text)
        elif container is not None and entry.name == "Restart Count":
            container["restartCount"], run = entry.value, {}
        elif container is not None and entry.name == "Ready":
            container["ready"] = entry.value
        elif container is not None and entry.name == "memory" and before == "Limits":
            container["resources"] = {"limits": {"memory": entry.value}}
        before = entry.name if entry.name[0].isupper() else before


def _convert_time(text: str) -> str | None:
    with suppress(ValueError, OverflowError):
        return parsedate_to_datetime(text).isoformat()
    return None
