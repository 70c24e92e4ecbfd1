"""Object changes from what kubectl prints: lists of objects and watch events, as JSON or YAML.

The times come from the objects themselves: creation, status and deletion.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import datetime
from functools import partial
from itertools import chain
from typing import Any, Final, cast

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Statement
from advisor.sources.kubernetes.objects.statuses import PodStatus, RayStatus
from advisor.sources.text.json_text import JsonLineParser, decode_json, list_json_documents
from advisor.sources.text.log_time import SECONDS_BELOW, to_seconds, to_unix_seconds
from advisor.sources.text.masking import mask_secrets
from advisor.sources.text.text_stream import LineReader

SNAPSHOT_NOTE: Final = "lists objects at one time, so deleted ones and earlier states are missing"
_FRONT: Final = re.compile(rb'\{"t":\s*\d')
_MAX_DOCUMENT_BYTES: Final = 64 << 20
_YAML: Final = re.compile(rb"(?:---|apiVersion:|kind:|items:|- apiVersion:)")
_EVENTS: Final = {"ADDED": "ADDED", "MODIFIED": "MODIFIED", "DELETED": "DELETED"}


class _Metadata(msgspec.Struct, rename="camel"):
    name: str
    creation_timestamp: datetime
    namespace: str = ""
    generation: int | None = None
    labels: dict[str, str] | None = None
    deletion_timestamp: datetime | None = None


class _Object(msgspec.Struct):
    kind: str
    metadata: _Metadata
    status: dict[str, Any] | None = None


class ChangeParser(JsonLineParser[ObjectChange]):
    """Parses lines with object changes."""

    def __init__(self) -> None:
        super().__init__(ObjectChange)
        self.unit = "seconds"

    def _check(self, record: ObjectChange) -> ObjectChange:
        record = _mask_change(record)
        if record.t < SECONDS_BELOW:
            return record
        time, self.unit = to_seconds(record.t)
        return msgspec.structs.replace(record, t=time)


def _mask_change(change: ObjectChange) -> ObjectChange:
    """Mask the messages, which earlier releases recorded as they were."""
    if change.statements:
        change = msgspec.structs.replace(change, statements=tuple(map(_mask_statement, change.statements)))
    if change.details and change.details.work_message:
        details = msgspec.structs.replace(change.details, work_message=mask_secrets(change.details.work_message))
        change = msgspec.structs.replace(change, details=details)
    return change


def _mask_statement(statement: Statement) -> Statement:
    # Before KubeRay 1.2, a RayCluster's reason is a whole error.
    reason, message = mask_secrets(statement.reason), mask_secrets(statement.message)
    return msgspec.structs.replace(statement, reason=reason, message=message)


class ChangeLines:
    """Converts a file to lines with one object change each; unknown lines pass unchanged."""

    def __init__(self, reader: LineReader) -> None:
        self._reader = reader
        self.is_snapshot = False  # whether the file is a list of objects, which lacks deleted ones; known at its end

    def __iter__(self) -> Iterator[bytes]:
        """Yield the lines; a document over several lines is read as a whole."""
        lines = self._reader.whole_lines()
        for line in lines:
            if _FRONT.match(line) or not line:
                yield line
                continue
            document = decode_json(line, object)
            if document is None and (_YAML.match(line) or line[:1] in (b"{", b"[")):
                yield from self._read_whole(chain((line,), lines))
            else:
                yield from self._convert(document, line)
        if self._reader.rest and not _FRONT.match(self._reader.rest):
            rest, self._reader.rest = self._reader.rest, b""
            yield from self._convert(decode_json(rest, object), rest)

    def _read_whole(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Parse all lines as one text and yield its changes; yield the lines unchanged if that fails."""
        kept: list[bytes] = []
        size = 0
        for line in lines:
            kept.append(line)
            size += len(line)
            if size > _MAX_DOCUMENT_BYTES:
                yield from kept
                yield from lines
                return
        if self._reader.rest:
            kept.append(self._reader.rest)
            self._reader.rest = b""
        documents = list(_decode_all(b"\n".join(kept)))
        if not documents:
            yield from kept
        for document in documents:
            yield from self._convert(document, b"?")

    def _convert(self, document: Any, line: bytes) -> Iterable[bytes]:
        """Return a document's changes as JSON lines; ``line`` itself if it has none."""
        match document:
            case {"t": str(time)}:
                parsed = [_stated_change(document, time)]
            case {"type": str(event), "object": dict(obj)}:
                parsed = [_change(obj, _EVENTS.get(event))]
            case {"items": list(items)} | list(items):
                self.is_snapshot = True
                parsed = [change for item in items for change in _history(item)]
            case {"metadata": dict()}:
                self.is_snapshot = True
                parsed = _history(document)
            case _:
                return (line,)
        changes = sorted((change for change in parsed if change is not None), key=lambda change: change.t)
        return map(msgspec.json.encode, changes) if changes else (line,)


def _decode_all(data: bytes) -> Iterator[Any]:
    """Yield the JSON or YAML documents of a text, up to the first error."""
    text = data.decode("utf-8", "replace")
    if text.lstrip().startswith(("{", "[")):
        with suppress(ValueError, RecursionError):
            yield from list_json_documents(text)
        return
    import yaml  # slow to import

    try:
        yield from yaml.load_all(text, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    except (yaml.YAMLError, ArithmeticError, AttributeError, LookupError, RecursionError, TypeError, ValueError):
        return


def _stated_change(document: dict[str, Any], time: str) -> ObjectChange | None:
    """Return a change whose time is a text."""
    try:
        return msgspec.convert({**document, "t": to_unix_seconds(datetime.fromisoformat(time))}, ObjectChange)
    except (msgspec.ValidationError, ValueError, OverflowError):
        return None


def _history(document: Any) -> list[ObjectChange | None]:
    """Return two changes: an object's creation, and its current state."""
    return [_change(document, "ADDED"), _change(document, "MODIFIED")]


def _change(document: Any, event: str | None) -> ObjectChange | None:
    """Return an object's change; None where it cannot be understood."""
    if event is None:
        return None
    try:
        obj = msgspec.convert(document, _Object, strict=False)
        status_type = PodStatus if obj.kind == "Pod" else RayStatus
        status = cast("PodStatus | RayStatus", msgspec.convert(obj.status or {}, status_type, strict=False))
    except msgspec.ValidationError:
        return None
    metadata, is_new = obj.metadata, event == "ADDED"
    created, labels = metadata.creation_timestamp, metadata.labels or {}
    deleted = metadata.deletion_timestamp if event == "DELETED" else None
    change = partial(
        ObjectChange,
        t=(created if is_new else deleted or status.get_state_since(created) or created).timestamp(),
        event=event,
        kind=obj.kind,
        namespace=metadata.namespace,
        name=metadata.name,
        generation=metadata.generation,
    )
    if isinstance(status, PodStatus):
        return change(
            phase=None if is_new else status.phase,
            ready=status.is_ready and not is_new,
            cluster=labels.get("ray.io/cluster"),
            node_type=labels.get("ray.io/node-type"),
        )
    return change(
        state=None if is_new else status.any_state,
        desired=status.desired_worker_replicas,
        ready_workers=None if is_new else status.ready_worker_replicas,
        observed=None if is_new else status.observed_generation,
    )
