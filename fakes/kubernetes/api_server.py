"""A fake API server on loopback: paged lists, watches, compaction, dropped connections."""

import contextlib
import gzip
import itertools
import json
import threading
import time
from bisect import bisect_right
from collections.abc import Callable, Iterator
from datetime import datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from operator import attrgetter
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qs, urlsplit

from wsproto.events import BytesMessage

from advisor.sources.kubernetes.api.client import ClientSettings, KubeClient, connect
from advisor.sources.kubernetes.installation import monitors, prometheus
from advisor.sources.kubernetes.installation.objects import CLAIMS, LEASES, NAMESPACES, STORAGE_CLASSES
from advisor.sources.kubernetes.kinds import CONFIG_MAPS, DEPLOYMENTS, KINDS, PULL_EVENTS, WORKLOADS
from fakes.kubernetes.port_forward_server import DATA, ERROR, accept_port_forward, relay_port_forward

TOKEN: Final = "a-made-up-token"
_CHECKED_KINDS: Final = (
    *(CLAIMS, LEASES, NAMESPACES, STORAGE_CLASSES),
    *(monitors.SERVICE_MONITORS, monitors.POD_MONITORS, monitors.POD_MONITORINGS),
    *(prometheus.PROMETHEUSES, prometheus.THANOS_RULERS, prometheus.PROMETHEUS_RULES, prometheus.CLUSTER_RULES),
)
_KINDS: Final = {
    kind.name: kind for kind in (*KINDS.values(), DEPLOYMENTS, CONFIG_MAPS, PULL_EVENTS, *WORKLOADS, *_CHECKED_KINDS)
}
_PLURALS: Final = {kind.plural: kind for kind in _KINDS.values()}
GONE: Final = (
    b'{"type": "ERROR", "object": {"kind": "Status", "code": 410, "message": "too old resource version",'
    b' "reason": "Expired"}}\n'
)
Refuse = Callable[["ReceivedRequest"], int | None]


class ReceivedRequest(NamedTuple):
    """A received request; ``cuts`` counts the stream cuts before it."""

    method: str
    path: str
    query: dict[str, str]
    accept: str
    cuts: int


class Event(NamedTuple):
    """A watch event."""

    version: int
    plural: str
    type: str
    body: dict[str, Any]


def raw(kind: str, name: str, *, namespace: str = "team-a", **metadata: object) -> dict[str, Any]:
    """Build an object with a spec that the product must not store."""
    labels = {"ray.io/cluster": "one"} if kind == "Pod" else {}
    if kind == "Job":
        labels["app.kubernetes.io/created-by"] = "kuberay-operator"
    own = {"name": name, "namespace": namespace, "uid": f"uid-{name}", "labels": labels} | metadata
    return {"apiVersion": "v1", "kind": kind, "metadata": own, "spec": {"secret": "SPEC"}, "status": {}}


def owned_by(kind: str, name: str) -> list[dict[str, Any]]:
    """Return the owner references of an object controlled by a Ray object."""
    return [{"apiVersion": "ray.io/v1", "kind": kind, "name": name, "uid": f"uid-{name}", "controller": True}]


class ApiServer:
    """The fake server's state; tests may change any attribute at any time.

    Attributes:
        requests: all requests so far.
        page_objects: page size of paged lists, regardless of the client's limit.
        gone_as_event: whether an expired version is reported as a watch event instead of an HTTP status.
        refuse: returns the error status for a request, or None to serve it.
        refusal_message, refusal_headers: sent with each refusal.
        logs: lines with their times, by ``namespace/name`` of the Pod.
        log_begins_late: whether a log's response headers wait for its first line, as the kubelet's do.
        cuts: how often all streams have been cut.
        proxied: responses of Pods and nodes behind the proxy, by path.
        forwarded: responses of Pods through a port-forward, by ``namespace/name``.
        relayed: likewise, the port of a server on loopback that answers for a Pod.
        previous_logs: like ``logs``, for the container before the last restart.
        hangs: blocks a request for as long as it returns True.
        stalled: plurals whose watches stay open, but deliver nothing.
        unserved: path prefixes that return 404, as without a CRD.
        clock_offset_seconds: how far the server's clock is ahead.
        has_log_ages: whether ``sinceSeconds`` is applied; most tests have logs of a fixed date.
    """

    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.requests: list[ReceivedRequest] = []
        self.metrics_bytes = 0  # sent of the server's own metrics
        self.proxied: dict[str, Callable[[], bytes]] = {}
        self.forwarded: dict[str, Callable[[], bytes]] = {}
        self.relayed: dict[str, int] = {}
        self.previous_logs: dict[str, list[tuple[str, str]]] = {}
        self.hangs: Callable[[ReceivedRequest], bool] = lambda _: False
        self.stalled: set[str] = set()
        self.unserved: tuple[str, ...] = ()
        self.clock_offset_seconds = 0.0
        self.has_log_ages = False
        self.page_objects = 500
        self.gone_as_event = False
        self.refuse: Refuse = lambda _: None
        self.refusal_message = "refused by the test"
        self.refusal_headers: dict[str, str] = {}
        self.logs: dict[str, list[tuple[str, str]]] = {}
        self.log_begins_late = False
        self.cuts = 0
        self.cut_abruptly = False
        self._objects: dict[str, dict[str, dict[str, Any]]] = {plural: {} for plural in _PLURALS}
        self._events: dict[str, list[Event]] = {plural: [] for plural in _PLURALS}
        self._version = 100
        self._oldest = 0
        self._bookmark = 0
        self._left: dict[str, tuple[list[dict[str, Any]], int]] = {}
        self._tokens = itertools.count(1)

    @property
    def verbs(self) -> set[str]:
        return {request.method for request in self.requests}

    def now(self) -> float:
        """Unix time by the server's clock."""
        return time.time() + self.clock_offset_seconds

    def put(self, body: dict[str, Any]) -> int:
        """Create or update an object; return its resource version."""
        plural = _KINDS[body["kind"]].plural
        with self.changed:
            key = _key(body)
            is_new = key not in self._objects[plural]
            self._version += 1
            body = body | {"metadata": body["metadata"] | {"resourceVersion": str(self._version)}}
            self._objects[plural][key] = body
            self._events[plural].append(Event(self._version, plural, "ADDED" if is_new else "MODIFIED", body))
            self.changed.notify_all()
            return self._version

    def delete(self, kind: str, key: str) -> None:
        plural = _KINDS[kind].plural
        with self.changed:
            body = self._objects[plural].pop(key, None)
            if body is None:
                return
            self._version += 1
            body = body | {"metadata": body["metadata"] | {"resourceVersion": str(self._version)}}
            self._events[plural].append(Event(self._version, plural, "DELETED", body))
            self.changed.notify_all()

    def versions(self, kind: str) -> dict[str, int]:
        with self.changed:
            objects = self._objects[_KINDS[kind].plural]
            return {key: int(obj["metadata"]["resourceVersion"]) for key, obj in objects.items()}

    def compact(self) -> None:
        """Expire all older resource versions and continue tokens."""
        with self.changed:
            self._version += 1
            self._oldest = self._version
            self._events = {plural: [] for plural in _PLURALS}
            self._left.clear()

    def bookmark(self) -> None:
        """Send a bookmark to every watch."""
        with self.changed:
            self._version += 1
            self._bookmark = self._version
            self.changed.notify_all()

    def cut(self, *, abruptly: bool = False) -> None:
        """End all watch and log streams; ``abruptly`` omits the final chunk."""
        with self.changed:
            self.cut_abruptly = abruptly
            self.cuts += 1
            self.changed.notify_all()

    def say(self, pod: str, stamp: str, text: str) -> None:
        with self.changed:
            self.logs.setdefault(pod, []).append((stamp, text))
            self.changed.notify_all()

    def replace_log(self, pod: str, *lines: tuple[str, str]) -> None:
        """End a Pod's log, as with a restart; the next request gets these lines."""
        with self.changed:
            self.logs[pod] = list(lines)
            self.changed.notify_all()

    def page(self, request: ReceivedRequest, plural: str, namespace: str) -> dict[str, Any] | None:
        """Return one page of a list, or None if its token expired."""
        with self.changed:
            token = request.query.get("continue", "")
            if token and token not in self._left:
                return None
            left, version = (
                self._left.pop(token) if token else (self._selected(request, plural, namespace), self._version)
            )
            size = self.page_objects if "limit" in request.query else len(left)
            items, left = left[:size], left[size:]
            following = str(next(self._tokens)) if left else ""
            if left:
                self._left[following] = (left, version)
            metadata = {"resourceVersion": str(version), "continue": following}
            return {"kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items}

    def is_gone(self, version: int) -> bool:
        """Whether the version is too old to start a watch from."""
        with self.changed:
            return version < self._oldest

    def events(self, request: ReceivedRequest, plural: str, namespace: str, seconds: float) -> Iterator[bytes]:
        """Yield watch events until the stream is cut or times out."""
        version = int(request.query["resourceVersion"])
        ends_at = time.monotonic() + seconds
        while True:
            with self.changed:
                if version < self._oldest:
                    yield GONE
                    return
                events = self._events[plural]
                pending = events[bisect_right(events, version, key=attrgetter("version")) :]
                is_over = request.cuts != self.cuts or time.monotonic() > ends_at
                if self._bookmark > version and not pending:
                    metadata = {"resourceVersion": str(self._bookmark)}
                    pending = [Event(self._bookmark, plural, "BOOKMARK", {"metadata": metadata})]
                if plural in self.stalled:
                    pending = []
                if not pending and not is_over:
                    self.changed.wait(0.05)
                    continue
            for change in pending:
                version = change.version
                if change.type == "BOOKMARK" or _matches(change.body, request, namespace):
                    yield (
                        json.dumps({"type": change.type, "object": _apply_accept_header(change.body, request)}).encode()
                        + b"\n"
                    )
            if is_over:
                return

    def log_lines(self, request: ReceivedRequest, pod: str) -> Iterator[bytes]:
        """Yield a Pod's log; with ``follow``, until it is cut or replaced."""
        since = request.query.get("sinceTime", "")
        with self.changed:
            lines = self.logs.setdefault(pod, [])
        oldest = (
            self.now() - int(request.query["sinceSeconds"])
            if self.has_log_ages and "sinceSeconds" in request.query
            else 0
        )
        position = 0
        while True:
            with self.changed:
                pending = lines[position:]
                position = len(lines)
                is_over = (
                    request.cuts != self.cuts or self.logs[pod] is not lines or request.query.get("follow") != "true"
                )
                if not pending and not is_over:
                    self.changed.wait(0.05)
                    continue
            if oldest:
                pending = [line for line in pending if datetime.fromisoformat(line[0]).timestamp() >= oldest]
            yield _format_log([line for line in pending if line[0][:19] >= since[:19]], request)
            if is_over:
                return

    def _selected(self, request: ReceivedRequest, plural: str, namespace: str) -> list[dict[str, Any]]:
        found = []
        for body in self._objects[plural].values():
            if _matches(body, request, namespace):
                # As in a real list, items have no kind.
                found.append(
                    {part: value for part, value in _apply_accept_header(body, request).items() if part != "kind"}
                )
        return found


def _key(body: dict[str, Any]) -> str:
    return f"{body['metadata']['namespace']}/{body['metadata']['name']}"


def _matches(body: dict[str, Any], request: ReceivedRequest, namespace: str) -> bool:
    fields = body | {
        "involvedObject.name": body.get("involvedObject", {}).get("name"),
        "metadata.name": body["metadata"]["name"],
    }
    return (
        namespace in ("", body["metadata"]["namespace"])
        and _has_all(body["metadata"].get("labels") or {}, request.query.get("labelSelector", ""))
        and _has_all(fields, request.query.get("fieldSelector", ""))
    )


def _has_all(values: dict[str, Any], selector: str) -> bool:
    terms = [term.partition("=") for term in selector.split(",") if term]
    return all(
        (values.get(name.removesuffix("!")) == value) != name.endswith("!") if is_equal else name in values
        for name, is_equal, value in terms
    )


def _format_log(lines: list[tuple[str, str]], request: ReceivedRequest) -> bytes:
    tail = lines[-int(request.query.get("tailLines", 0)) :]
    text = "".join(f"{stamp} {line}\n" for stamp, line in tail).encode()
    return text[: int(request.query.get("limitBytes", len(text)))]


def _apply_accept_header(body: dict[str, Any], request: ReceivedRequest) -> dict[str, Any]:
    if "PartialObjectMetadata" not in request.accept:
        return body
    return {part: value for part, value in body.items() if part not in {"spec", "status"}}


class _Handler(BaseHTTPRequestHandler):
    server: "_Server"  # type: ignore[mutable-override]
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True  # or each body waits 40 ms for the acknowledgement of its headers

    def do_GET(self) -> None:
        """Serve a read, unless the test makes it hang or fail."""
        request = self._note()
        api = self.server.api
        with api.changed:
            while api.hangs(request) and request.cuts == api.cuts:
                api.changed.wait(0.05)
        if self.headers.get("Authorization") != f"Bearer {TOKEN}":
            self._status(401, "Unauthorized")
        elif status := api.refuse(request):
            self._status(status, api.refusal_message, api.refusal_headers)
        elif request.path.startswith(api.unserved):
            self._status(404, "the server could not find the requested resource")
        else:
            self._route(request)

    def date_time_string(self, timestamp: float | None = None) -> str:
        return super().date_time_string(self.server.api.now())

    def _route(self, request: ReceivedRequest) -> None:
        api = self.server.api
        *_, last = parts = request.path.strip("/").split("/")
        namespace = parts[parts.index("namespaces") + 1] if "namespaces" in parts[:-1] else ""
        if request.path == "/metrics":
            self._own_metrics()
        elif request.path in api.proxied:
            self._whole(200, api.proxied[request.path](), {})
        elif "proxy" in parts:
            self._status(503, "error trying to reach service: dial tcp 10.0.0.7:8080: connect: connection refused")
        elif last == "portforward":
            self._forward(request, f"{namespace}/{parts[-2]}")
        elif last == "log":
            self._log(request, f"{namespace}/{parts[-2]}")
        elif last in _PLURALS and request.query.get("watch") == "true":
            self._watch(request, last, namespace)
        elif last in _PLURALS:
            self._json(api.page(request, last, namespace))
        elif parts[-2] in _PLURALS:
            self._one(request, parts[-2], f"{namespace}/{last}")
        else:
            self._json({"kind": "APIResourceList"})

    def _own_metrics(self) -> None:
        if (read := self.server.api.proxied.get("/metrics")) is None:
            self._status(403, 'forbidden: User "test" cannot get path "/metrics"')
        else:
            text = read()
            if "gzip" in self.headers.get("Accept-Encoding", ""):
                packed = gzip.compress(text, 1)
                self.server.api.metrics_bytes += len(packed)
                self._whole(200, packed, {"Content-Encoding": "gzip"})
                return
            self.server.api.metrics_bytes += len(text)
            self._stream((text[at : at + 4096] for at in range(0, len(text), 4096)), "text/plain")

    def _forward(self, request: ReceivedRequest, pod: str) -> None:
        if pod in self.server.api.relayed:
            relay_port_forward(self, int(request.query["ports"]), self.server.api.relayed[pod])
            return
        send, _ = accept_port_forward(self, int(request.query["ports"]))
        if (read := self.server.api.forwarded.get(pod)) is None:
            send(BytesMessage(ERROR + b"error forwarding port: connection refused"))
        else:
            body = read()
            send(BytesMessage(DATA + b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)))

    def _log(self, request: ReceivedRequest, pod: str) -> None:
        api = self.server.api
        if "previous" not in request.query:
            parts = api.log_lines(request, pod)
            self._stream(itertools.chain([next(parts)], parts) if api.log_begins_late else parts, "text/plain")
        elif pod in api.previous_logs:
            self._whole(200, _format_log(api.previous_logs[pod], request), {})
        else:
            self._status(400, "previous terminated container not found")

    def _refuse_write(self) -> None:
        """Refuse a write and record it, so that checks of ``verbs`` fail."""
        self._note()
        self._status(405, "only reads are expected")

    do_POST = do_PUT = do_PATCH = do_DELETE = _refuse_write

    def _note(self) -> ReceivedRequest:
        parts = urlsplit(self.path)
        query = {name: values[0] for name, values in parse_qs(parts.query).items()}
        api = self.server.api
        with api.changed:
            request = ReceivedRequest(self.command, parts.path, query, self.headers.get("Accept", ""), api.cuts)
            api.requests.append(request)
            api.changed.notify_all()
        return request

    def _watch(self, request: ReceivedRequest, plural: str, namespace: str) -> None:
        api = self.server.api
        if not api.is_gone(int(request.query["resourceVersion"])):
            self._stream(
                api.events(request, plural, namespace, float(request.query["timeoutSeconds"])), "application/json"
            )
        elif api.gone_as_event:
            self._stream(iter([GONE]), "application/json")
        else:
            self._status(410, "too old resource version")

    def _one(self, request: ReceivedRequest, plural: str, key: str) -> None:
        with self.server.api.changed:
            body = self.server.api._objects[plural].get(key)
        if body is None:
            self._status(404, "not found")
        else:
            self._json(_apply_accept_header(body, request))

    def _json(self, body: dict[str, Any] | None) -> None:
        if body is None:
            self._status(410, "the continue parameter is too old")
        else:
            self._whole(200, json.dumps(body).encode(), {})

    def _status(self, status: int, message: str, headers: dict[str, str] | None = None) -> None:
        self._whole(status, json.dumps({"kind": "Status", "code": status, "message": message}).encode(), headers or {})

    def _whole(self, status: int, body: bytes, headers: dict[str, str]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def _stream(self, parts: Iterator[bytes], content_type: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for part in parts:
            if part:
                self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))
        if self.server.api.cut_abruptly:
            self.close_connection = True
        else:
            self.wfile.write(b"0\r\n\r\n")

    def log_message(self, format: str, *args: object) -> None:
        """Suppress the request log."""


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False
    request_queue_size = 128

    def __init__(self, api: ApiServer, port: int) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.api = api

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore handler errors, because clients disconnect in mid-response."""


@contextlib.contextmanager
def served(api: ApiServer, port: int = 0) -> Iterator[str]:
    """Serve the API in a thread; yield its URL."""
    server = _Server(api, port)
    thread = threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True)
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        api.cut()
        server.shutdown()
        thread.join()
        server.server_close()


def write_kubeconfig(path: Path, address: str, token: str = TOKEN, namespace: str = "default") -> Path:
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": address, "insecure-skip-tls-verify": True}}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}],
    }
    path.write_text(json.dumps(config), encoding="utf-8")
    return path


@contextlib.contextmanager
def connected(
    address: str, folder: Path, *, qps: float = -1.0, burst: int = 0, token: str = TOKEN
) -> Iterator[tuple[KubeClient, threading.Event]]:
    """Yield a real client and the event that cancels its waits."""
    cancellation = threading.Event()
    kubeconfig = write_kubeconfig(folder / "kubeconfig", address, token)
    client = connect(ClientSettings(kubeconfig=kubeconfig, qps=qps, burst=burst), cancellation)
    try:
        yield client, cancellation
    finally:
        cancellation.set()
        client.close()
