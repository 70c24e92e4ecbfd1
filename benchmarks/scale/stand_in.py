"""An API server that sends copies of what KubeRay 1.8.0 wrote and logged for a RayCluster, a RayJob and a submitter.

The files beside this one were recorded in the lab. Their texts have ``%`` fields for the copy's number, its namespace,
and the time of each phase. A text is made only when it is sent, since those of 10,000 clusters take two gigabytes.
"""

import lzma
import time
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterator, Mapping
from functools import cache
from operator import attrgetter
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from advisor.sources.kubernetes.kinds import CLUSTER_LABEL, KINDS
from fakes.kubernetes.api_server import ApiServer, ReceivedRequest

_BOOKMARK_SECONDS: Final = 60.0
_POLL_SECONDS: Final = 0.02


class Template(msgspec.Struct, frozen=True):
    """A watch event, or without a name the log lines of one reconcile."""

    phase: str
    kind: str
    text: str
    name: str = ""
    cluster: str = ""


@cache
def list_templates(kind: str, phase: str) -> list[Template]:
    """Return what happens in one phase of a Ray object's life."""
    lines = lzma.decompress(Path(__file__).with_name(f"{kind.lower()}.jsonl.xz").read_bytes())
    return [template for template in msgspec.json.Decoder(Template).decode_lines(lines) if template.phase == phase]


@cache
def list_submitter_templates(phase: str) -> list[Template]:
    """Return the same for a RayJob with a submitter's Job. The RayJob was recorded in HTTPMode."""
    templates = (*list_templates("Job", phase), *list_templates("RayJob", phase))
    return [msgspec.structs.replace(one, text=one.text.replace("HTTPMode", "K8sJobMode")) for one in templates]


@cache
def _keep_metadata(text: str) -> str:
    event = msgspec.json.decode(text)
    event["object"] = {part: value for part, value in event["object"].items() if part not in ("spec", "status")}
    return msgspec.json.encode(event).decode() + "\n"


class _Copy(NamedTuple):
    serial: int
    template: Template
    fields: Mapping[str, Any]

    def format(self, *, is_metadata_only: bool = False) -> bytes:
        text = _keep_metadata(self.template.text) if is_metadata_only else self.template.text
        return (text % {**self.fields, "serial": self.serial}).encode()


class StandIn(ApiServer):
    """Serves the copies to watches of all namespaces, and to one reader of the log. Lists have only their metadata."""

    def __init__(self) -> None:
        super().__init__()
        self._copies: dict[str, list[_Copy]] = defaultdict(list)
        self._unread_log: deque[_Copy] = deque()

    def add_copy(self, template: Template, fields: Mapping[str, Any]) -> None:
        """Send a watch event, or log a reconcile."""
        with self.changed:
            self._version += 1
            copy = _Copy(self._version, template, fields)
            if not template.name:
                self._unread_log.append(copy)
                return
            plural, namespace, name = KINDS[template.kind].plural, fields["namespace"], template.name % fields
            labels = {CLUSTER_LABEL: template.cluster % fields, "app.kubernetes.io/created-by": "kuberay-operator"}
            metadata = {"name": name, "namespace": namespace, "resourceVersion": str(copy.serial), "labels": labels}
            self._objects[plural][f"{namespace}/{name}"] = {"metadata": metadata}
            self._copies[plural].append(copy)

    def events(self, request: ReceivedRequest, plural: str, namespace: str, seconds: float) -> Iterator[bytes]:
        """Yield each event by itself, as the real server does."""
        copies, version = [] if namespace else self._copies[plural], int(request.query["resourceVersion"])
        position, bookmarked_at = bisect_right(copies, version, key=attrgetter("serial")), time.monotonic()
        ends_at = bookmarked_at + seconds
        while request.cuts == self.cuts and time.monotonic() < ends_at:
            if position < len(copies):
                yield copies[position].format(is_metadata_only="PartialObjectMetadata" in request.accept)
                version, position = copies[position].serial, position + 1
            elif time.monotonic() - bookmarked_at >= _BOOKMARK_SECONDS:
                bookmarked_at = time.monotonic()
                yield b'{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"%d"}}}\n' % version
            else:
                time.sleep(_POLL_SECONDS)

    def log_lines(self, request: ReceivedRequest, pod: str) -> Iterator[bytes]:
        """Yield the lines of each reconcile together."""
        while request.cuts == self.cuts:
            if self._unread_log:
                yield self._unread_log.popleft().format()
            else:
                time.sleep(_POLL_SECONDS)
