"""The raw inputs of a shift, recorded without the product's code, so that any version of it can be replayed.

``watches.jsonl`` has each object as the API server sent it, ``scrapes.jsonl`` each response of the metrics endpoints,
``apiserver.jsonl`` the API server's series about requests, and ``operator.log`` the operator's log.
They are compressed when the shift ends. A shift whose webhooks never change may also have ``webhooks.json``.
"""

import lzma
import re
import shutil
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import IO, Any, Final, NamedTuple

import httpx
import msgspec

from fakes.processes import LabError
from lab.cluster import Cluster

WATCHES: Final = "watches.jsonl"
SCRAPES: Final = "scrapes.jsonl"
SERVER_SCRAPES: Final = "apiserver.jsonl"
LOG: Final = "operator.log"
WEBHOOKS: Final = "webhooks.json"
SCRAPE_SECONDS: Final = 5.0
EXISTING: Final = "EXISTING"
_PATHS: Final = {
    "RayService": "/apis/ray.io/v1/rayservices",
    "RayJob": "/apis/ray.io/v1/rayjobs",
    "RayCluster": "/apis/ray.io/v1/rayclusters",
    "Pod": "/api/v1/pods",
    "Service": "/api/v1/services",
    "Job": "/apis/batch/v1/jobs",
    "Event": "/api/v1/events",
}
_WEBHOOK_PATHS: Final = {
    "MutatingWebhookConfiguration": "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations",
    "ValidatingWebhookConfiguration": "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
    "Namespace": "/api/v1/namespaces",
}
_SILENCE_SECONDS: Final = 60.0
_SERVER_SERIES: Final = re.compile(
    r"^(?!\w+_bucket)(?:process_start_time|apiserver_(?:request_(?:duration|total)|current_inflight|admission_webhook"
    r"|flowcontrol_(?:request_wait|rejected))).*\n",
    re.MULTILINE,
)
_LOG_TIME: Final = re.compile(rb'"ts":"([^"]+)"')


class Watched(msgspec.Struct, frozen=True):
    """One event of a watch, or with the type `EXISTING` one object of the first list."""

    time: float
    kind: str
    type: str
    object: msgspec.Raw


class Scrape(msgspec.Struct, frozen=True):
    """One scrape of the operator or its container; the text is None if it failed."""

    time: float
    target: str
    text: str | None


class LogLine(NamedTuple):
    """One line of the operator's log."""

    time: float
    text: bytes


class _Event(msgspec.Struct):
    type: str
    object: msgspec.Raw


class _Metadata(msgspec.Struct, rename="camel"):
    resource_version: str
    uid: str


class _Versioned(msgspec.Struct):
    metadata: _Metadata


class JsonLines:
    """A file to which several threads append JSON lines."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        path.touch()

    def append(self, row: Any) -> None:
        with self._lock, self._path.open("ab") as file:
            file.write(msgspec.json.encode(row) + b"\n")


class InputRecorder:
    """Records watches and scrapes until `stop`; `problems` names the gaps."""

    def __init__(self, cluster: Cluster, targets: Mapping[str, str], folder: Path) -> None:
        folder.mkdir()
        self._cluster = cluster
        self._watches, self._scrapes = JsonLines(folder / WATCHES), JsonLines(folder / SCRAPES)
        self._server_scrapes = JsonLines(folder / SERVER_SCRAPES)
        self._stop = threading.Event()
        self.problems: list[str] = []
        versions = {kind: self._list(kind) for kind in _PATHS}
        for kind, version in versions.items():
            threading.Thread(target=self._watch, args=(kind, version), daemon=True).start()
        threading.Thread(target=self._scrape_server, daemon=True).start()
        threading.Thread(target=self._scrape, args=(targets,), daemon=True).start()

    def stop(self) -> None:
        self._stop.set()

    def _list(self, kind: str) -> str:
        listed, now = self._cluster.get(_PATHS[kind]), time.time()
        for item in listed["items"]:
            self._watches.append(Watched(now, kind, EXISTING, msgspec.Raw(msgspec.json.encode(item))))
        return str(listed["metadata"]["resourceVersion"])

    def _watch(self, kind: str, version: str) -> None:
        while not self._stop.is_set():
            try:
                with self._cluster.watch(_PATHS[kind], version, _SILENCE_SECONDS) as lines:
                    for line in lines:
                        event = msgspec.json.decode(line, type=_Event)
                        if self._stop.is_set():
                            return
                        if event.type == "ERROR":
                            # After minutes without a change, etcd has dropped the version that the watch names.
                            self.problems.append(f"the watch of {kind} began anew: {line}")
                            version = self._cluster.get(_PATHS[kind], limit="1")["metadata"]["resourceVersion"]
                            break
                        self._watches.append(Watched(time.time(), kind, event.type, event.object))
                        version = msgspec.json.decode(event.object, type=_Versioned).metadata.resource_version
            except (LabError, httpx.HTTPError):
                self._stop.wait(0.1)

    def _scrape(self, targets: Mapping[str, str]) -> None:
        # Compressing would cost the operator CPU time, of which it may have little.
        with httpx.Client(trust_env=False, timeout=SCRAPE_SECONDS, headers={"Accept-Encoding": "identity"}) as client:
            while not self._stop.is_set():
                began = time.time()
                for target, url in targets.items():
                    try:
                        text = client.get(url).raise_for_status().text
                    except httpx.HTTPError:
                        text = None
                    self._scrapes.append(Scrape(time.time(), target, text))
                self._stop.wait(began + SCRAPE_SECONDS - time.time())

    def _scrape_server(self) -> None:
        while not self._stop.wait(2 * SCRAPE_SECONDS):
            with suppress(LabError):
                began, lines = time.time(), _SERVER_SERIES.findall(self._cluster.read_metrics())
                self._server_scrapes.append(Scrape(began, "apiserver", "".join(lines)))


def record_webhooks(cluster: Cluster, folder: Path) -> None:
    """Save the webhook configurations, and the namespaces that their selectors refer to."""
    lists = {kind: cluster.items(path) for kind, path in _WEBHOOK_PATHS.items()}
    (folder / WEBHOOKS).write_bytes(msgspec.json.encode(lists))


def _list_rotated(log: Path) -> list[Path]:
    """Return all parts of the operator's log in order. At 500 MiB, KubeRay adds the time to the file's name."""
    return [*sorted(log.parent.glob(f"{log.stem}-*{log.suffix}")), log]


def compress(folder: Path, log: Path) -> None:
    """Replace the files by compressed ones; xz also finds what repeats from one scrape to the next."""
    for name in (WATCHES, SCRAPES, SERVER_SCRAPES, LOG):
        with lzma.open(folder / f"{name}.xz", "wb", preset=2) as target:
            for part in _list_rotated(log) if name == LOG else [folder / name]:
                with part.open("rb") as source:
                    shutil.copyfileobj(source, target)
        (folder / name).unlink()


def _open(path: Path) -> IO[bytes]:
    return path.open("rb") if path.exists() else lzma.open(f"{path}.xz")


def read_lines(path: Path) -> Iterator[bytes]:
    """Yield the whole lines of a file that is compressed, or still being written."""
    with _open(path) as file:
        yield from (line for line in file if line.endswith(b"\n"))


def read_watches(folder: Path) -> Iterator[Watched]:
    return map(msgspec.json.Decoder(Watched).decode, read_lines(folder / WATCHES))


def read_watches_since(folder: Path, since: float) -> Iterator[Watched]:
    """Yield what a watch that starts at that time would get: a list, and the later events."""
    existing: dict[str, Watched] = {}
    events = list(read_watches(folder))
    for event in events:
        if event.time <= since:
            existing[msgspec.json.decode(event.object, type=_Versioned).metadata.uid] = event
    yield from (
        Watched(since, last.kind, EXISTING, last.object) for last in existing.values() if last.type != "DELETED"
    )
    yield from (event for event in events if event.time > since)


def read_scrapes(folder: Path) -> Iterator[Scrape]:
    return map(msgspec.json.Decoder(Scrape).decode, read_lines(folder / SCRAPES))


def read_server_scrapes(folder: Path) -> Iterator[Scrape]:
    """Yield the scrapes of the API server, which earlier shifts lack."""
    if any(folder.glob(f"{SERVER_SCRAPES}*")):
        yield from map(msgspec.json.Decoder(Scrape).decode, read_lines(folder / SERVER_SCRAPES))


def read_log(folder: Path) -> Iterator[LogLine]:
    """Yield the lines with times that never go back; one without a time gets that of the line before."""
    latest = 0.0
    for line in read_lines(folder / LOG):
        if stamp := _LOG_TIME.search(line):
            latest = max(latest, datetime.fromisoformat(stamp[1].decode()).timestamp())
        yield LogLine(latest, line.rstrip(b"\n"))
