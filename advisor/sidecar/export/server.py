"""Serves the sidecar's metrics, health and recording.

===================================  ======================================================================
``/metrics``                         metrics as Prometheus text or OpenMetrics
``/healthz``                         200 unless the process hangs or its log file has long been missing
``/readyz``                          200 unless its log file is missing
``/v1/check``                        200 if it can read the operator's metrics, log and objects
``/v1/checks``                       the same checks with their fixes, as JSON
``/v1/leader``                       when it last saw its operator lead, as JSON
``/requests?since=UNIX``             requests to the operator that are open or have finished since, as JSON
``/v1/recording/metrics.om``         history of scrapes as OpenMetrics with timestamps
``/v1/recording/log.jsonl``          records of the operator's log as JSON lines
``/v1/recording/objects.jsonl``      changes of objects as JSON lines
``/v1/recording/measurements.json``  requests and reasons, as they were measured
``/v1/recording/setup.json``         version, arguments and time range
===================================  ======================================================================
"""

import math
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Final
from urllib.parse import parse_qs

import msgspec
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from advisor.errors import OutputError
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Series, Setup
from advisor.model.measurements import Measurements
from advisor.model.results.checks import Check, Outcome
from advisor.sidecar.export.login import require_login
from advisor.sidecar.keys.request_meter import is_known_to_earlier_releases
from advisor.sources.metrics.openmetrics_writer import OPENMETRICS_TYPE, series_lines
from advisor.sources.net.http_server import PLAIN_TYPE, Answer, BoundedServer, Request
from advisor.sources.recordings.sidecar import (
    ALL_CATEGORIES,
    CHECKS,
    JSON_LINES,
    JSON_OBJECT,
    LEADER,
    LOG,
    MEASUREMENTS,
    METRICS,
    OBJECTS,
    RECORDING,
    REQUESTS,
    SETUP,
    Leadership,
    RecentRequests,
)

_MAX_RECORDINGS: Final = 2
"""Limit of simultaneous recordings, as each copies the history."""
_PATIENCE_SECONDS: Final = 2.0
_OPEN_PATHS: Final = frozenset({"/", "/metrics", "/healthz", "/readyz", "/v1/check", CHECKS, LEADER})
"""They need no login: the kubelet, Prometheus and ``check`` have no token."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HeldData:
    """Functions that return the parts of a recording; called in request threads."""

    series: Callable[[], Iterable[Series]] = tuple
    log: Callable[[], Iterable[LogRecord]] = tuple
    changes: Callable[[], Iterable[ObjectChange]] = tuple
    setup: Callable[[], Setup] = Setup
    measurements: Callable[[], Measurements] | None = None
    interval_seconds: Callable[[], float | None] = lambda: None


@dataclass(frozen=True, slots=True, kw_only=True)
class ServedData:
    """Data sources of the server."""

    registry: Collector
    held: HeldData
    is_alive: Callable[[], bool]
    is_ready: Callable[[], bool]
    problem: Callable[[], str] = str
    """Why it is not alive or not ready; "" where that is not known."""
    list_checks: Callable[[], Sequence[Check]] = tuple
    """Whether each input can be read."""
    list_requests: Callable[[float], RecentRequests | None] = lambda _since: None
    """The requests to the operator since a Unix time; None while they are not measured."""
    led_at: Callable[[], float | None] = lambda: None
    """The Unix time at which the operator was last seen to lead."""


class Server:
    """The HTTP server as a component; it listens immediately.

    With a ``token_file``, all paths but metrics, probes and checks need its token.

    Raises:
        OutputError: the address is in use or does not belong to this machine.
    """

    name = "server"

    def __init__(self, host: str, port: int, data: ServedData, token_file: Path | None = None) -> None:
        self._data = data
        self._collecting = threading.Lock()
        self._recordings = threading.BoundedSemaphore(_MAX_RECORDINGS)
        held = data.held
        answers: dict[str, Answer] = {
            "/": self._index,
            "/metrics": self._metrics,
            "/healthz": _make_health_answer(data.is_alive, data.problem),
            "/readyz": _make_health_answer(data.is_ready, data.problem),
            "/v1/check": _make_health_answer(lambda: not self._describe_failures(), self._describe_failures),
            CHECKS: lambda request: request.send(msgspec.json.encode(data.list_checks()) + b"\n", JSON_OBJECT),
            LEADER: lambda request: request.send(msgspec.json.encode(Leadership(data.led_at())) + b"\n", JSON_OBJECT),
            REQUESTS: self._requests,
            RECORDING + METRICS: self._make_recording_answer(
                lambda: _text(series_lines(held.series())), OPENMETRICS_TYPE
            ),
            RECORDING + LOG: self._make_recording_answer(lambda: _json_lines(held.log()), JSON_LINES),
            RECORDING + OBJECTS: self._make_recording_answer(lambda: _json_lines(held.changes()), JSON_LINES),
            RECORDING + SETUP: lambda request: request.send(_setup(held), JSON_OBJECT),
        }
        if (measure := held.measurements) is not None:
            answers[RECORDING + MEASUREMENTS] = self._make_recording_answer(
                lambda: _json_lines([measure()]), JSON_OBJECT
            )
        if token_file is not None:
            answers |= {path: require_login(answers[path], token_file) for path in answers.keys() - _OPEN_PATHS}
        try:
            self._server = BoundedServer(host, port, answers)
        except OSError as error:
            hint = "choose another address with --listen ADDRESS"
            raise OutputError(f"cannot listen: {error.strerror}", where=f"{host}:{port}", hint=hint) from error

    @property
    def port(self) -> int:
        """Port on which it listens."""
        return self._server.port

    def run(self, stop: threading.Event) -> None:
        """Serve until ``stop`` is set."""
        self._server.serve(stop)

    def _describe_failures(self) -> str:
        failed = (check for check in self._data.list_checks() if check.outcome is Outcome.FAILED)
        return "\n".join(f"{check.link}: {check.text} {check.fix}" for check in failed)

    def _index(self, request: Request) -> None:
        paths = "".join(f"{path}\n" for path in self._server.answers)
        request.send(f"kuberay-advisor sidecar\n\n{paths}".encode(), PLAIN_TYPE)

    def _metrics(self, request: Request) -> None:
        encode, kind = choose_encoder(request.headers.get("Accept", ""))
        # One at a time, so that frequent requests wait instead of using CPU time.
        with self._collecting:
            body = encode(self._data.registry)
        request.send(body, kind)

    def _requests(self, request: Request) -> None:
        since = _parse_since(request.path)
        if since is None:
            request.send(b"since must be a Unix time in seconds\n", PLAIN_TYPE, HTTPStatus.BAD_REQUEST)
        elif (recent := self._data.list_requests(since)) is None:
            text = b"requests are not measured: the watcher has no watches, or has not listed the objects yet\n"
            request.send(text, PLAIN_TYPE, HTTPStatus.NOT_FOUND)
        else:
            request.send(msgspec.json.encode(_select_requests(recent, request.path)) + b"\n", JSON_OBJECT)

    def _make_recording_answer(self, pieces: Callable[[], Iterator[bytes]], kind: str) -> Answer:
        def answer(request: Request) -> None:
            if not self._recordings.acquire(timeout=_PATIENCE_SECONDS):
                request.send(b"busy\n", PLAIN_TYPE, HTTPStatus.SERVICE_UNAVAILABLE)
                return
            try:
                request.send(pieces(), kind)
            finally:
                self._recordings.release()

        return answer


def _select_requests(recent: RecentRequests, path: str) -> RecentRequests:
    if ALL_CATEGORIES in parse_qs(path.partition("?")[2]):
        return recent
    charged = (request for request in recent.requests if request.list_turns(recent.time))
    return msgspec.structs.replace(recent, requests=tuple(filter(is_known_to_earlier_releases, charged)))


def _parse_since(path: str) -> float | None:
    """Return the parameter ``since`` of a path, 0 without one, None if it is invalid."""
    texts = parse_qs(path.partition("?")[2]).get("since", ["0"])
    try:
        since = float(texts[-1])
    except ValueError:
        return None
    return since if math.isfinite(since) else None


def _make_health_answer(is_ok: Callable[[], bool], problem: Callable[[], str]) -> Answer:
    def answer(request: Request) -> None:
        if is_ok():
            request.send(b"ok\n", PLAIN_TYPE)
        else:
            text = problem() or "not yet"
            request.send(f"{text}\n".encode(), PLAIN_TYPE, HTTPStatus.SERVICE_UNAVAILABLE)

    return answer


def _text(lines: Iterable[str]) -> Iterator[bytes]:
    return (f"{line}\n".encode() for line in lines)


def _json_lines(records: Iterable[msgspec.Struct]) -> Iterator[bytes]:
    encoder = msgspec.json.Encoder()
    for record in records:
        yield encoder.encode(record) + b"\n"


def _setup(held: HeldData) -> bytes:
    known = msgspec.to_builtins(held.setup())
    return msgspec.json.encode({**known, "scrape_interval_seconds": held.interval_seconds()}) + b"\n"
