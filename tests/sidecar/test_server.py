import errno
import json
import logging
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

import msgspec
import pytest
from prometheus_client import CollectorRegistry, Counter, Gauge
from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector

from advisor.errors import OutputError
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Series, Setup, Subject
from advisor.sidecar.export.server import HeldData, ServedData, Server
from advisor.sources.net.http_server import BoundedServer, Request
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.served import get
from tests.sidecar.server_requests import CHANGE, running, send_request

BOUNDED = "advisor.sources.net.http_server"
RECORD = LogRecord(time=1.5, subject=Subject.START, controller="raycluster", namespace="a", name="b", exact=True)


def send_raw(port: int, data: bytes, seconds: float = HANG_SECONDS) -> bytes:
    """Send raw bytes; return everything received until the connection closes."""
    with socket.create_connection(("127.0.0.1", port), timeout=seconds) as connection:
        connection.sendall(data)
        found = b""
        while piece := connection.recv(1 << 16):
            found += piece
        return found


@dataclass
class State:
    """The process state and data that the server exposes."""

    alive: bool = True
    ready: bool = False
    problem: str = ""
    registry: Collector = field(default_factory=CollectorRegistry)
    held: HeldData = field(default_factory=HeldData)


@contextmanager
def serving(state: State) -> Iterator[Server]:
    """Run the sidecar's server on a free port."""
    served_data = ServedData(
        registry=state.registry,
        held=state.held,
        is_alive=lambda: state.alive,
        is_ready=lambda: state.ready,
        problem=lambda: state.problem,
    )
    server = Server("127.0.0.1", 0, served_data)
    with running(server.run):
        yield server


@contextmanager
def answering(answer: Callable[[Request], None]) -> Iterator[BoundedServer]:
    """Run a server whose only route is /a."""
    server = BoundedServer("127.0.0.1", 0, {"/a": answer})
    with running(server.serve):
        yield server


def make_registry() -> CollectorRegistry:
    """Build a registry with a counter and a gauge."""
    registry = CollectorRegistry()
    Counter("things", "Things.", registry=registry).inc(3)
    Gauge("depth", "Depth.", ["controller"], registry=registry).labels("raycluster").set(7)
    return registry


class TestHealth:
    def test_probes_report_liveness_and_readiness(self) -> None:
        state = State()
        with serving(state) as server:
            found = []
            for state.alive, state.ready in ((True, False), (True, True), (False, True)):
                found.append(
                    (send_request(server.port, "/healthz").status, send_request(server.port, "/readyz").status)
                )
            state.ready, state.problem = False, "the log is missing"
            reasons = {send_request(server.port, path).text for path in ("/healthz", "/readyz")}
        assert found == [(200, 503), (200, 200), (503, 200)]
        assert reasons == {"the log is missing\n"}

    def test_index_lists_working_paths(self) -> None:
        with serving(State()) as server:
            answer = send_request(server.port, "/")
            paths = answer.text.split()[2:]
            assert [send_request(server.port, path).status for path in paths] == [
                200,
                200,
                200,
                503,
                200,
                200,
                200,
                404,
                200,
                200,
                200,
                200,
            ]
        assert answer.headers["Content-Type"] == "text/plain; charset=utf-8"


class TestMetrics:
    def test_metrics_default_to_the_text_format(self) -> None:
        with serving(State(registry=make_registry())) as server:
            answer = send_request(server.port, "/metrics")
        assert answer.headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8"
        assert "things_total 3.0\n" in answer.text
        assert 'depth{controller="raycluster"} 7.0\n' in answer.text

    def test_accept_header_selects_openmetrics(self) -> None:
        with serving(State(registry=make_registry())) as server:
            answer = send_request(
                server.port, "/metrics", Accept="application/openmetrics-text;version=1.0.0,text/plain;q=0.5"
            )
        assert answer.headers["Content-Type"].startswith("application/openmetrics-text; version=1.0.0")
        assert answer.text.endswith("# EOF\n")

    def test_metrics_are_gzipped_on_request(self) -> None:
        with serving(State(registry=make_registry())) as server:
            packed = send_request(server.port, "/metrics", Accept_Encoding="gzip, deflate")
            plain = send_request(server.port, "/metrics")
        assert packed.headers["Content-Encoding"] == "gzip"
        lines = [line for line in plain.text.splitlines() if "_created" not in line]
        assert [line for line in packed.text.splitlines() if "_created" not in line] == lines

    def test_query_string_is_ignored(self) -> None:
        with serving(State(registry=make_registry())) as server:
            assert "depth" in send_request(server.port, "/metrics?name[]=things_total").text

    def test_failing_collector_is_logged_and_server_continues(self, caplog: pytest.LogCaptureFixture) -> None:
        class Failing(Collector):
            def collect(self) -> Iterator[Metric]:
                raise RuntimeError("no")

        with serving(State(registry=Failing())) as server, caplog.at_level(logging.ERROR):
            assert send_raw(server.port, b"GET /metrics HTTP/1.0\r\n\r\n") == b""
            assert send_request(server.port, "/healthz").status == 200
            assert server._server.failed == 1
        assert "a request failed" in caplog.text


class TestRecording:
    def test_held_data_are_served_as_recording_files(self) -> None:
        series = Series("workqueue_depth", {"name": "a"})
        series.times.extend((1.0, 2.5))
        series.values.extend((3.0, 0.5))
        held = HeldData(
            series=lambda: [series],
            log=lambda: iter([RECORD, RECORD]),
            changes=lambda: [CHANGE],
            setup=lambda: Setup(version="1.7.0", args=("--qps=5",), start=1.0, end=2.5),
            interval_seconds=lambda: 5.0,
        )
        with serving(State(held=held)) as server:
            metrics, log, objects, setup = (
                send_request(server.port, f"/v1/recording/{name}")
                for name in ("metrics.om", "log.jsonl", "objects.jsonl", "setup.json")
            )
        assert metrics.text.splitlines() == [
            "# TYPE workqueue_depth gauge",
            'workqueue_depth{name="a"} 3 1.000',
            'workqueue_depth{name="a"} 0.5 2.500',
            "# EOF",
        ]
        assert metrics.headers["Content-Type"] == "application/openmetrics-text; version=1.0.0; charset=utf-8"
        assert [msgspec.json.decode(line, type=LogRecord) for line in log.text.splitlines()] == [RECORD, RECORD]
        assert log.headers["Content-Type"] == "application/x-ndjson"
        assert [msgspec.json.decode(line, type=ObjectChange) for line in objects.text.splitlines()] == [CHANGE]
        assert json.loads(setup.text) == {
            "manager": None,
            "unwatched": [],
            "version": "1.7.0",
            "args": ["--qps=5"],
            "start": 1.0,
            "end": 2.5,
            "profile": None,
            "configuration": None,
            "namespace": None,
            "deployment": None,
            "container": None,
            "installer": None,
            "container_index": None,
            "command_length": None,
            "has_sidecar": None,
            "switches": None,
            "listed_kinds": None,
            "metrics_probe_seconds": None,
            "has_live_log": False,
            "scrape_interval_seconds": 5.0,
        }

    def test_empty_sidecar_serves_empty_files(self) -> None:
        with serving(State()) as server:
            assert send_request(server.port, "/v1/recording/metrics.om").text == "# EOF\n"
            assert send_request(server.port, "/v1/recording/log.jsonl").text == ""
            assert json.loads(send_request(server.port, "/v1/recording/setup.json").text)["start"] is None

    def test_long_file_is_streamed_with_gzip(self) -> None:
        with serving(State(held=HeldData(log=lambda: [RECORD] * 20_000))) as server:
            answer = send_request(server.port, "/v1/recording/log.jsonl", Accept_Encoding="gzip")
        assert answer.text.count("\n") == 20_000
        assert len(answer.body) < 100_000
        assert "Content-Length" not in answer.headers

    def test_failure_while_streaming_leaves_gzip_incomplete(self) -> None:
        def log() -> Iterator[LogRecord]:
            yield from [RECORD] * 1000
            raise RuntimeError("no")

        with serving(State(held=HeldData(log=log))) as server:
            answer = send_request(server.port, "/v1/recording/log.jsonl", Accept_Encoding="gzip")
            with pytest.raises(EOFError):
                assert answer.text
            assert server._server.failed == 1

    def test_third_concurrent_download_is_503(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("advisor.sidecar.export.server._PATIENCE_SECONDS", 0.1)
        began, go_on = threading.Semaphore(0), threading.Event()

        def log() -> Iterator[LogRecord]:
            began.release()
            go_on.wait(HANG_SECONDS)
            yield RECORD

        with serving(State(held=HeldData(log=log))) as server:
            path = "/v1/recording/log.jsonl"
            first = [threading.Thread(target=send_request, args=(server.port, path)) for _ in range(2)]
            for connection in first:
                connection.start()
                began.acquire()
            assert send_request(server.port, path).status == 503
            assert send_request(server.port, "/healthz").status == 200
            go_on.set()
            for connection in first:
                connection.join()
            assert send_request(server.port, path).status == 200


class TestRequests:
    @pytest.mark.parametrize("method", ["POST", "PUT", "DELETE", "OPTIONS", "PATCH", "NONSENSE"])
    def test_other_methods_are_refused(self, method: str) -> None:
        with serving(State()) as server:
            answer = send_request(server.port, "/healthz", method)
        assert (answer.status, answer.headers["Allow"]) == (405, "GET, HEAD")

    @pytest.mark.parametrize("path", ["/", "/metrics", "/v1/recording/metrics.om"])
    def test_head_has_the_headers_of_get_and_no_body(self, path: str) -> None:
        with serving(State(registry=make_registry())) as server:
            headed, got = send_request(server.port, path, "HEAD"), send_request(server.port, path)
        assert headed.body == b""
        assert {**headed.headers, "Date": ""} == {**got.headers, "Date": ""}

    @pytest.mark.parametrize(
        "path", ["/metrics/", "/v1/recording/", "/v1/recording/../../etc/passwd", "/%6detrics", "*"]
    )
    def test_unknown_path_is_404(self, path: str) -> None:
        with serving(State()) as server:
            assert send_request(server.port, path).status == 404

    @pytest.mark.parametrize(
        ("request_bytes", "status"),
        [
            (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", b"400 Bad Request"),
            (b"GET /healthz HTTP/9.9\r\n\r\n", b"505 HTTP Version Not Supported"),
            (b"GET /healthz HTTP/1.0\r\n" + b"a: b\r\n" * 200 + b"\r\n", b"431 Request Header Fields Too Large"),
            (b"GET /healthz HTTP/1.0\r\na: " + b"b" * 20_000 + b"\r\n\r\n", b"431 Request Header Fields Too Large"),
        ],
    )
    def test_malformed_request_is_refused_without_echo(self, request_bytes: bytes, status: bytes) -> None:
        with serving(State()) as server:
            try:
                answer = send_raw(server.port, request_bytes)
            except ConnectionResetError:
                # Closing with unread input resets the connection, which may discard the response.
                return
        head, _, body = answer.partition(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.0 " + status)
        assert body == status[4:] + b"\n"

    def test_request_without_http_version_is_answered(self) -> None:
        with serving(State()) as server:
            answer = send_raw(server.port, b"GET /healthz\r\n\r\n")
        assert answer.startswith(b"HTTP/1.0 200 OK\r\n")
        assert answer.endswith(b"\r\n\r\nok\n")

    def test_connection_is_closed_after_one_request(self) -> None:
        with serving(State()) as server:
            answer = send_raw(server.port, b"GET /healthz HTTP/1.1\r\nConnection: keep-alive\r\n\r\n")
        assert answer.startswith(b"HTTP/1.0 200 OK\r\n")
        assert b"keep-alive" not in answer


class TestBounds:
    def test_slow_request_is_cut_off(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(f"{BOUNDED}._HEAD_SECONDS", 0.5)
        began = time.monotonic()
        with (
            serving(State()) as server,
            socket.create_connection(("127.0.0.1", server.port), timeout=HANG_SECONDS) as slow,
        ):
            sent = 0
            with suppress(ConnectionError):
                while sent < 1000:
                    sent += slow.send(b"G")
                    time.sleep(0.05)
            assert time.monotonic() - began > 0.4
            assert sent < 1000
            assert server._server.failed == 0

    def test_slow_reader_is_cut_off(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(f"{BOUNDED}._ANSWER_SECONDS", 0.3)
        ended = threading.Event()

        def answer(request: Request) -> None:
            try:
                request.send((b"x" * (1 << 20) for _ in range(100)), "text/plain")
            finally:
                ended.set()

        with answering(answer) as server, socket.create_connection(("127.0.0.1", server.port)) as slow:
            slow.sendall(b"GET /a HTTP/1.0\r\n\r\n")
            assert ended.wait(HANG_SECONDS)
        assert server.failed == 0

    def test_too_many_connections_get_503(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(f"{BOUNDED}._MAX_AT_ONCE", 2)
        monkeypatch.setattr(f"{BOUNDED}._HEAD_SECONDS", HANG_SECONDS)
        with serving(State()) as server:
            address = ("127.0.0.1", server.port)
            with socket.create_connection(address), socket.create_connection(address):
                until(lambda: server._server._slots._value == 0)
                assert send_raw(server.port, b"").startswith(b"HTTP/1.0 503 Service Unavailable\r\nRetry-After: 1\r\n")
            until(lambda: get(server.port, "/healthz")[0] == 200)

    def test_client_disconnect_is_not_a_failure(self) -> None:
        def answer(request: Request) -> None:
            for _ in range(100):
                request.send((b"x" * (1 << 20) for _ in range(10)), "text/plain")

        with answering(answer) as server:
            before = set(threading.enumerate())
            with socket.create_connection(("127.0.0.1", server.port)) as hasty:
                hasty.sendall(b"GET /a HTTP/1.0\r\n\r\n")
                hasty.recv(10)
            until(lambda: set(threading.enumerate()) <= before)
            assert server.failed == 0

    def test_accept_pauses_when_out_of_file_descriptors(self) -> None:
        class Exhausted:
            """A listening socket of a process that is out of file descriptors."""

            def accept(self) -> None:
                raise OSError(errno.EMFILE, "Too many open files")

        server = BoundedServer("127.0.0.1", 0, {})
        server.server_close()
        server.socket = Exhausted()
        began = time.monotonic()
        with pytest.raises(OSError, match="Too many open files"):
            server.get_request()
        assert time.monotonic() - began >= 0.2

    def test_thread_start_failure_frees_the_slot(self, monkeypatch: pytest.MonkeyPatch) -> None:
        def refuse(*_: object) -> None:
            raise RuntimeError("can't start new thread")

        monkeypatch.setattr(f"{BOUNDED}._MAX_AT_ONCE", 1)
        with serving(State()) as server:
            with monkeypatch.context() as patch:
                patch.setattr("socketserver.ThreadingMixIn.process_request", refuse)
                assert send_raw(server.port, b"") == b""
            assert send_request(server.port, "/healthz").status == 200


class TestAddress:
    def test_address_in_use_names_the_listen_option(self) -> None:
        with serving(State()) as server:
            served_data = ServedData(registry=CollectorRegistry(), held=HeldData(), is_alive=bool, is_ready=bool)
            with pytest.raises(OutputError) as caught:
                Server("127.0.0.1", server.port, served_data)
        assert str(caught.value) == Mentions(f"127.0.0.1:{server.port} ... Address already in use ... --listen ADDRESS")

    def test_server_listens_on_ipv6(self) -> None:
        if not socket.has_ipv6:
            pytest.skip("no IPv6 here")
        try:
            server = BoundedServer("::1", 0, {"/a": lambda request: request.send(b"six\n", "text/plain")})
        except OSError:
            pytest.skip("no IPv6 here")
        with running(server.serve), socket.create_connection(("::1", server.port), timeout=HANG_SECONDS) as connection:
            connection.sendall(b"GET /a HTTP/1.0\r\n\r\n")
            assert connection.makefile("rb").read().endswith(b"six\n")
