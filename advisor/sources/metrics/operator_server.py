"""HTTP server of a simulated or recorded operator.

========================  ==============================================================
``/metrics``              the operator's own series
``/metrics/cadvisor``     what kubelet and kube-state-metrics expose about its container
``/log``                  log lines, like ``pods/log`` of Kubernetes
``/objects``              changes of objects, a JSON object a line
``/healthz``              ``ok``
========================  ==============================================================

``/log`` and ``/objects`` take ``follow=true`` and ``tailLines=N``.
"""

import sys
import threading
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from http import HTTPStatus
from itertools import islice
from typing import Protocol
from urllib.parse import parse_qs, urlsplit

from advisor.sources.metrics.openmetrics_writer import (
    OPENMETRICS_TYPE,
    TEXT_TYPE,
    FamilyLike,
    exposition_text,
    wants_openmetrics,
)
from advisor.sources.net.http_server import PLAIN_TYPE, Answer, BoundedServer, Request


class Feed:
    """Bounded buffer of the newest lines; a slow reader misses the oldest."""

    def __init__(self, most: int = 100_000) -> None:
        self._lines: deque[str] = deque(maxlen=most)
        self._total = 0
        self._changed = threading.Condition()

    def add(self, lines: Iterable[str]) -> None:
        """Append lines, given without line ends."""
        with self._changed:
            before = self._total
            for line in lines:
                self._lines.append(line)
                self._total += 1
            if self._total > before:
                self._changed.notify_all()

    def tail(self, count: int | None) -> int:
        """Return the position of the last ``count`` lines, or of all."""
        with self._changed:
            available = len(self._lines)
            return self._total - (available if count is None else min(count, available))

    def read(self, position: int, wait_seconds: float = 0.0) -> tuple[list[str], int]:
        """Return the lines from a position, and the next position; wait for a new one if there is none."""
        with self._changed:
            if position >= self._total and wait_seconds > 0.0:
                self._changed.wait(wait_seconds)
            first = self._total - len(self._lines)
            return list(islice(self._lines, max(0, position - first), None)), self._total


_JSON_LINES = "application/x-ndjson"
_FOLLOW_WAIT_SECONDS = 0.5
_LINES_AT_ONCE = 1000


class OperatorView(Protocol):
    """Data behind the endpoints; several threads read it at the same time."""

    @property
    def log(self) -> Feed:
        """Lines of the log."""

    @property
    def objects(self) -> Feed:
        """Lines of object changes."""

    def metrics(self) -> Sequence[FamilyLike]:
        """Return the operator's current series; none while it is down."""

    def container_metrics(self) -> Sequence[FamilyLike]:
        """Return the container's current series; none without a container."""


def _send_metrics(request: Request, families: Sequence[FamilyLike]) -> None:
    if not families:
        request.send_error(HTTPStatus.SERVICE_UNAVAILABLE)
        return
    openmetrics = wants_openmetrics(request.headers.get("Accept", ""))
    text = exposition_text(families, openmetrics=openmetrics)
    request.send(text.encode(), OPENMETRICS_TYPE if openmetrics else TEXT_TYPE)


class OperatorServer(BoundedServer):
    """Starts serving when constructed, in daemon threads; port 0 chooses a free one."""

    def __init__(self, host: str, port: int, shown: OperatorView) -> None:
        answers: dict[str, Answer] = {
            "/metrics": lambda request: _send_metrics(request, shown.metrics()),
            "/metrics/cadvisor": lambda request: _send_metrics(request, shown.container_metrics()),
            "/log": lambda request: self._send_lines(request, shown.log, PLAIN_TYPE),
            "/objects": lambda request: self._send_lines(request, shown.objects, _JSON_LINES),
            **dict.fromkeys(("/healthz", "/readyz"), lambda request: request.send(b"ok", PLAIN_TYPE)),
        }
        # Followers keep their connections, so with any limit they could block scrapes.
        super().__init__(host, port, answers, max_connections=sys.maxsize)
        self.shown = shown
        self.is_ending = threading.Event()
        self._thread = threading.Thread(target=self.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True)
        self._thread.start()

    @property
    def url(self) -> str:
        """Base URL."""
        host = str(self.server_address[0])
        return f"http://[{host}]:{self.port}" if ":" in host else f"http://{host}:{self.port}"

    def end(self) -> None:
        """Stop serving."""
        self.is_ending.set()
        self.shutdown()
        self._thread.join()
        self.server_close()

    def _send_lines(self, request: Request, feed: Feed, kind: str) -> None:
        arguments = parse_qs(urlsplit(request.path).query)
        follow = arguments.get("follow", ["false"])[-1] == "true"
        tail = arguments.get("tailLines", [""])[-1]
        if tail and not (tail.isascii() and tail.isdigit() and len(tail) < 10):  # fits any feed
            request.send(b"tailLines is no whole number\n", PLAIN_TYPE, HTTPStatus.BAD_REQUEST)
            return
        # The position is taken before the response begins, so that a following client misses no line.
        request.stream(self._read_lines(feed, feed.tail(int(tail) if tail else None), follow=follow), kind)

    def _read_lines(self, feed: Feed, position: int, *, follow: bool) -> Iterator[bytes]:
        while True:
            lines, position = feed.read(position, _FOLLOW_WAIT_SECONDS if follow else 0.0)
            for begin in range(0, len(lines), _LINES_AT_ONCE):
                yield "".join(f"{line}\n" for line in lines[begin : begin + _LINES_AT_ONCE]).encode()
            if not follow or self.is_ending.is_set():
                return
