"""Client of the API server; it sends GET requests only.

Callers decode the responses, since decoding unused fields would cost most of the sidecar's CPU budget.
"""

import contextlib
import logging
import math
import os
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Final, TypeVar

from advisor.errors import make_install_hint
from advisor.simulator.queueing.rate_limiters import DEFAULT_CLIENT_BURST, DEFAULT_CLIENT_QPS, ClientBuckets
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND
from advisor.sources.kubernetes.api.credentials import Credential
from advisor.sources.kubernetes.api.kubeconfig import load_access
from advisor.sources.kubernetes.api.reader import (
    AnswerStream,
    Decode,
    KubeError,
    Page,
    decode_page,
    get_retry_pause_seconds,
    make_error,
    make_failure,
    read_bounded,
)
from advisor.sources.kubernetes.api.server_clock import ServerClock
from advisor.sources.kubernetes.api.transport import Transport
from advisor.sources.kubernetes.kinds import PODS, Selection
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.net.failures import FAILURES
from advisor.sources.net.http_client import read_body
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.net.transport.response import Response

_LOG: Final = logging.getLogger(__name__)
_T = TypeVar("_T")
PAGE_OBJECTS: Final = 500
PORT_FORWARD_VERBS: Final = ("get", "create")
"""RBAC verbs on pods/portforward. A WebSocket starts as a GET; since Kubernetes 1.35 it needs `create` as well.

Nothing is created. Source: Kubernetes, feature gate AuthorizePodWebsocketUpgradeCreatePermission.
"""
MAX_RETRIES: Final = 10
"""As in client-go, rest/request.go."""
_MAX_RETRY_PAUSE_SECONDS: Final = 60.0
_CLIENT: Final = "sidecar"
_CONNECT_SECONDS: Final = 10.0
_READ_SECONDS: Final = 30.0
_RELAYED_SUBRESOURCES: Final = ("/proxy", "/portforward")
"""Their responses carry the Date of a Pod or a node."""
_SILENCE_SECONDS: Final = 180.0
"""A stream without a byte for this time is reopened, since a lost server is not noticed otherwise.

A watch gets a bookmark about every minute, so its silence is an error. A log may be silent for hours.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientSettings:
    """Address, credentials and rate limit of a client."""

    kubeconfig: Path | None = None  # None: $KUBECONFIG, else ~/.kube/config, else the Pod's service account
    context: str = ""
    qps: float = DEFAULT_CLIENT_QPS  # for each kind; negative for no limit
    burst: int = DEFAULT_CLIENT_BURST


@dataclass(frozen=True, slots=True)
class RequestCounts:
    """Requests by kind and Kubernetes verb (list, watch, get), failed ones included."""

    requests: dict[tuple[str, str], int]
    # Time after the limiter, to the end of the response, or to its start if it is a stream.
    seconds: dict[tuple[str, str], float]
    limiter_seconds: dict[tuple[str, str], float]


@dataclass(frozen=True, slots=True)
class _Request:
    kind: str
    verb: str
    path: str
    parameters: dict[str, str]
    headers: dict[str, str]
    silence_seconds: float
    timeout_seconds: float | None = None

    @property
    def where(self) -> str:
        return f"GET {self.path}"


class ClientLimiter:
    """A token bucket for each kind, for requests of any thread; watches do not use it."""

    def __init__(self, buckets: ClientBuckets, clock: Callable[[], int] = time.monotonic_ns) -> None:
        self._buckets = buckets
        self._clock = clock
        self._lock = threading.Lock()
        self._wait_ns: dict[tuple[str, str], int] = {}

    def reserve(self, kind: str, verb: str) -> float:
        """Take a token, and return the seconds to wait for it."""
        with self._lock:
            bucket = self._buckets.bucket(_CLIENT, kind)
            if bucket is None:
                return 0.0
            now_ns = self._clock()
            wait_ns = max(0, bucket.reserve(now_ns) - now_ns)
            identity = (kind.partition("/")[0], verb)
            self._wait_ns[identity] = self._wait_ns.get(identity, 0) + wait_ns
        return wait_ns / NANOSECONDS_PER_SECOND

    def wait_seconds(self) -> dict[tuple[str, str], float]:
        """Return the total wait by kind and verb."""
        with self._lock:
            return {identity: wait_ns / NANOSECONDS_PER_SECOND for identity, wait_ns in self._wait_ns.items()}


class KubeClient:
    """Reads from one API server, from any threads; created by `connect`.

    Every request raises `KubeError` if the server does not respond, or refuses. ``namespace`` is that of the context.
    A request is repeated if the server asks for it with Retry-After. ``timeout_seconds`` limits the wait for a
    response, repetitions included; one that takes longer is a `SilenceError`.
    """

    def __init__(
        self,
        http: Transport,
        limiter: ClientLimiter,
        cancellation: threading.Event,
        namespace: str = "",
    ) -> None:
        self.namespace = namespace
        self._limiter = limiter
        self._http = http
        self._cancellation = cancellation
        self._lock = threading.Lock()
        self._requests: dict[tuple[str, str], int] = {}
        self._seconds: dict[tuple[str, str], float] = {}
        self._is_closed = False
        self._clock = ServerClock()
        self._round_trip_seconds: float | None = None

    @property
    def round_trip_seconds(self) -> float:
        """The time of the server's quickest response, which is mostly that of the network; 0 before the first."""
        return self._round_trip_seconds or 0.0

    def now(self) -> float:
        """Return Unix time by the API server's clock; the local time until a response shows that they differ."""
        return self._clock.now()

    def list_page(
        self, selection: Selection, continue_token: str = "", *, timeout_seconds: float | None = None
    ) -> bytes:
        """Return one page of a list; the token is that of the page before."""
        parameters = {
            "limit": str(PAGE_OBJECTS),
            "continue": continue_token,
            "labelSelector": selection.kind.selector,
            "fieldSelector": selection.kind.field_selector,
        }
        kind = selection.kind
        path = kind.path(selection.namespace)
        return self._get_body((kind.name, "list"), path, parameters, kind.accept(is_list=True), timeout_seconds)

    def list_pages(
        self, selection: Selection, decode: Decode[_T], *, timeout_seconds: float | None = None
    ) -> Iterator[Page[_T]]:
        """Yield a list page by page, since the text of a page is about ten times as large as what is kept of it."""
        token = ""
        while True:
            page = decode_page(
                self.list_page(selection, token, timeout_seconds=timeout_seconds), selection.kind.plural, decode
            )
            yield page
            if not (token := page.continue_token):
                return

    def list_objects(
        self, selection: Selection, decode: Decode[_T], *, timeout_seconds: float | None = None
    ) -> Iterator[_T]:
        """Yield the objects of all pages."""
        for page in self.list_pages(selection, decode, timeout_seconds=timeout_seconds):
            yield from page.objects

    def watch(self, selection: Selection, version: str, seconds: int) -> AnswerStream:
        """Stream the events after a version, one per line, with bookmarks; the server stops after ``seconds``."""
        kind = selection.kind
        parameters = {
            "watch": "true",
            "allowWatchBookmarks": "true",
            "resourceVersion": version,
            "timeoutSeconds": str(seconds),
            "labelSelector": selection.kind.selector,
            "fieldSelector": selection.kind.field_selector,
        }
        accept = kind.accept(is_list=False)
        return self._stream((kind.name, "watch"), kind.path(selection.namespace), parameters, {"Accept": accept})

    def pod_log(
        self, namespace: str, name: str, *, container: str = "", since_time: str = "", since_seconds: int | None = None
    ) -> AnswerStream:
        """Stream a Pod's log; each line begins with its timestamp and a space.

        The start is a second in RFC 3339, or a number of seconds ago. A Pod with one container needs no container.
        """
        parameters = {
            "follow": "true",
            "timestamps": "true",
            "container": container,
            "sinceTime": since_time,
            "sinceSeconds": "" if since_seconds is None else str(since_seconds),
        }
        return self._stream(("Pod/log", "get"), f"{PODS.path(namespace, name)}/log", parameters, {"Accept": "*/*"})

    def get_log(
        self, namespace: str, name: str, container: str, *, timeout_seconds: float | None = None, **parameters: str
    ) -> bytes:
        """Return the part of a Pod's log that the parameters select; lines and container as in `pod_log`."""
        parameters |= {"container": container, "timestamps": "true"}
        path = f"{PODS.path(namespace, name)}/log"
        return self.get_text(path, "Pod/log", timeout_seconds=timeout_seconds, **parameters)

    def get(self, selection: Selection, name: str, decode: Decode[_T], *, timeout_seconds: float | None = None) -> _T:
        """Return one object; the error's status is 404 if there is none."""
        kind = selection.kind
        path = kind.path(selection.namespace, name)
        obj = decode(self._get_body((kind.name, "get"), path, {}, kind.accept(is_list=False), timeout_seconds))
        if obj is None:
            raise KubeError(f"the response is no {kind.name}", where=f"GET {path}")
        return obj

    def get_text(self, path: str, kind: str, *, timeout_seconds: float | None = None, **parameters: str) -> bytes:
        """Return a plain text, such as metrics behind the server's proxy; the kind is for limiter and counts."""
        return self._get_body((kind, "get"), path, parameters, "*/*", timeout_seconds)

    def stream_text(self, path: str, kind: str, *, timeout_seconds: float) -> AnswerStream:
        """Stream what `get_text` would return, for a text that is too large to keep or to send uncompressed."""
        return self._stream((kind, "get"), path, {}, {"Accept": "*/*", "Accept-Encoding": "gzip"}, timeout_seconds)

    def get_forwarded(
        self,
        namespace: str,
        pod: str,
        port: int,
        path: str,
        *,
        timeout_seconds: float,
        access: ScrapeAccess | None = None,
        on_open: Callable[[], None] = lambda: None,
    ) -> bytes:
        """Return the body of a GET request to a Pod's port, through a port-forward; see `PORT_FORWARD_VERBS`.

        With ``access``, the request is one of HTTPS. ``on_open`` is called once the port-forward is set up.
        """
        try:
            from advisor.sources.kubernetes.api.port_forward import fetch_forwarded, make_upgrade_headers
        except ImportError as error:
            message = f"a port-forward needs the extra `kubernetes`: {error}"
            raise KubeError(message, hint=make_install_hint("kubernetes")) from error

        target = f"{PODS.path(namespace, pod)}/portforward"
        parameters, headers = {"ports": str(port)}, make_upgrade_headers()
        request = _Request("Pod/portforward", "get", target, parameters, headers, _READ_SECONDS, timeout_seconds)
        with self._open(request) as response, response:
            if response.status != HTTPStatus.SWITCHING_PROTOCOLS:
                raise KubeError(f"{response.status}: the response is not a WebSocket", where=request.where)
            on_open()
            return fetch_forwarded(response, port, path, request.where, access)

    def counts(self) -> RequestCounts:
        """Return the requests so far."""
        with self._lock:
            return RequestCounts(dict(self._requests), dict(self._seconds), self._limiter.wait_seconds())

    def close(self) -> None:
        """End all streams and waits, from any thread; later requests fail."""
        self._is_closed = True
        self._cancellation.set()
        self._http.close()

    def _get_body(
        self,
        identity: tuple[str, str],
        path: str,
        parameters: dict[str, str],
        accept: str,
        timeout_seconds: float | None = None,
    ) -> bytes:
        # Without compression, which costs more than it saves in a cluster.
        request = _Request(*identity, path, parameters, {"Accept": accept}, _READ_SECONDS, timeout_seconds)
        with self._open(request) as response, response:
            try:
                return read_bounded(read_body(response), request.where)
            except FAILURES as error:
                raise make_failure("cut off", error, response.deadline, request.where) from error

    def _stream(
        self,
        identity: tuple[str, str],
        path: str,
        parameters: dict[str, str],
        accepted: dict[str, str],
        timeout_seconds: float | None = None,
    ) -> AnswerStream:
        # The next stream gets a new connection, perhaps to another replica of the server.
        headers = {**accepted, "Connection": "close"}
        request = _Request(*identity, path, parameters, headers, _SILENCE_SECONDS, timeout_seconds)
        with self._open(request) as response:
            return AnswerStream(response, request.where)

    @contextlib.contextmanager
    def _open(self, request: _Request) -> Iterator[Response]:
        """Yield the accepted response; the request counts until the block ends."""
        self._wait_for_limiter(request)
        # A login does not count towards the timeout.
        credential = self._http.authenticate()
        began, seconds = time.monotonic(), math.inf if request.timeout_seconds is None else request.timeout_seconds
        silence = request.timeout_seconds or request.silence_seconds
        try:
            yield self._send(request, credential, Deadline(time.monotonic, seconds, silence, _CONNECT_SECONDS))
        finally:
            identity = (request.kind, request.verb)
            with self._lock:
                self._requests[identity] = self._requests.get(identity, 0) + 1
                self._seconds[identity] = self._seconds.get(identity, 0.0) + time.monotonic() - began

    def _wait_for_limiter(self, request: _Request) -> None:
        seconds = 0.0 if request.verb == "watch" else self._limiter.reserve(request.kind, request.verb)
        if seconds and self._cancellation.wait(seconds):
            raise KubeError("not sent: the client is being stopped", where=request.where)
        if self._is_closed:
            raise KubeError("not sent: the client is closed", where=request.where)

    def _send(self, request: _Request, credential: Credential, deadline: Deadline) -> Response:
        """Send a GET request until it is accepted."""
        retries = 0
        while True:
            sent_at = time.monotonic()
            response = self._http.send(credential, request.path, request.parameters, request.headers, deadline)
            if not request.kind.endswith(_RELAYED_SUBRESOURCES):
                self._clock.observe(response.headers.get("Date"), sent_at)
                self._round_trip_seconds = min(self._round_trip_seconds or math.inf, time.monotonic() - sent_at)
            is_upgrade = response.status == HTTPStatus.SWITCHING_PROTOCOLS and "Upgrade" in request.headers
            if is_upgrade or HTTPStatus.OK <= response.status < HTTPStatus.MULTIPLE_CHOICES:
                return response
            with response:
                error = make_error(response, request.where)
            pause = get_retry_pause_seconds(response)
            max_pause = min(_MAX_RETRY_PAUSE_SECONDS, deadline.left_seconds)
            if pause is None or pause > max_pause or retries == MAX_RETRIES or self._cancellation.wait(pause):
                raise error
            retries += 1
            self._wait_for_limiter(request)


def check_client(settings: ClientSettings) -> None:
    """Read a client's configuration, so that its errors show at the start."""
    load_access(settings.kubeconfig, settings.context, os.environ)


def connect(settings: ClientSettings, cancellation: threading.Event) -> KubeClient:
    """Return a client of the API server, without a request yet; errors as for `check_client`."""
    access = load_access(settings.kubeconfig, settings.context, os.environ)
    if access.unknown_keys:
        _LOG.warning("%s: unknown keys have no effect: %s", access.where, ascii(", ".join(access.unknown_keys)))
    limiter = ClientLimiter(ClientBuckets(settings.qps, settings.burst))
    return KubeClient(Transport(access, os.environ, cancellation), limiter, cancellation, access.namespace)
