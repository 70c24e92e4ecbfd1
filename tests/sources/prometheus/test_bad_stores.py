"""Errors and retries for stores that answer wrongly, late or not at all."""

import gzip
import itertools
import json
import os
import socket
import struct
import threading
import tracemalloc
import zlib
from collections.abc import Iterator

import pytest

from advisor.errors import (
    AdvisorError,
    StoreAnswerError,
    StoreBudgetError,
    StoreError,
    StoreQueryError,
    StoreUnreachableError,
)
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.prometheus.client import PrometheusClient, Query
from advisor.sources.prometheus.http.failures import Failure, classify_exception
from advisor.sources.prometheus.http.limits import Limits
from fakes.http.servers import FastClock
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.sources.prometheus.stores import (
    AT,
    HTML,
    JSON,
    OK,
    UP,
    Behaviour,
    Handler,
    ask,
    break_off,
    failure,
    hang,
    message,
    raw,
    refuse,
    reply,
    send,
    serving,
    succeed,
    vector,
)
from tests.support import skip_unless_linux

ONE = Limits(attempts=1)
BODY = json.dumps({"status": "success", "data": {"resultType": "vector", "result": []}}).encode()
LOGIN = "<!doctype html><html><head><title>\n Sign in &middot; SSO </title></head></html>"
HINT_API = "/api/v1 ... /prometheus"
HINT_LESS = "shorter time"
HINT_ADDRESS = "address"
HEAD = b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n"
QUERY = "STORE/api/v1/query: "


def page(named: str) -> str:
    """The parts of the error for an HTML page."""
    return f"HTML page{named} ... login ... URL"


def other(why: str) -> str:
    """The parts of the error for JSON of another API."""
    return f"Prometheus API ... {why} ... address"


def refused(why: str) -> str:
    """The parts of the error for a refused query."""
    return f"refuses ... whether it is up ... {why}"


def chunked(body: bytes) -> Behaviour:
    """Send the body unchanged, declared as chunked, then close the connection."""
    return reply(body, Transfer_Encoding="chunked", Connection="close")


def reply_with_result(kind: str, result: object) -> Behaviour:
    return succeed({"resultType": kind, "result": result})


def packed(body: bytes) -> Behaviour:
    """Send the body unchanged, declared as gzip."""
    return reply(body, Content_Encoding="gzip")


class TestWrongAnswers:
    @pytest.mark.parametrize(
        ("behave", "text"),
        [
            (reply(LOGIN, kind=HTML), page(' titled "Sign in · SSO"')),
            (reply("<html>", kind=""), page("")),
            (reply("ok", kind="text/plain"), f"text/plain ... JSON ... {HINT_API}"),
            (reply(b"", kind=JSON), "empty"),
            (reply("{", kind=JSON), "cut off ... JSON"),
            (reply("[1]"), other("Expected `object`, got `array`")),
            (reply('{"status": "success", "data": []}'), other("Expected `object`, got `array`")),
            (reply_with_result("string", [1, "a"]), other("'string'")),
            (reply_with_result("scalar", [1, "a"]), other("float ... 'a'")),
            (
                reply_with_result("vector", [{"metric": {"a": 1}}]),
                other("Expected `str`, got `int` - at `$.metric[...]`"),
            ),
            (reply('{"status": "half"}'), other("'half'")),
            (reply("[" * 100_000), other("Expected `object`, got `array`")),
            (reply('{"message": "no page"}', 404), f"404 ... {HINT_API}"),
            (reply("nothing", 404, "text/plain"), f"404 ... {HINT_API}"),
            (reply("No plain HTTP here.\n", 400, "text/plain"), "400 ... No plain HTTP here."),
            (reply(LOGIN, 502, HTML), "status 502 Bad Gateway"),
            (reply("overloaded", 503, "text/plain"), "503 ... overloaded"),
            (refuse("bad_data", "1:4: parse error", 400), refused("bad_data: 1:4: parse error")),
            (refuse("execution", "many-to-many matching", 422), refused("execution: many-to-many matching")),
            (refuse("", "", 200), refused("error: no reason given")),
            (reply(BODY, Content_Encoding="br"), "br ... gzip"),
            (raw(b"\x00\xff garbage\r\n\r\n"), f"no HTTP answer ... {HINT_ADDRESS}"),
            (raw(b"HTTP/1.1 200 OK\r\nA" + b"a" * 70_000), f"no HTTP answer ... {HINT_ADDRESS}"),
            (break_off, "connection ... closed"),
        ],
    )
    def test_each_bad_response_has_its_own_message(self, behave: Behaviour, text: str) -> None:
        with serving(behave) as store:
            assert message(store, limits=ONE) == Mentions(f"{QUERY} ... {text}")

    def test_api_error_carries_error_type_and_exit_code(self) -> None:
        with serving(refuse("bad_data", "x", 400)) as store:
            error = failure(store)
        assert isinstance(error, StoreQueryError)
        assert (error.error_type, error.too_much, error.exit_code) == ("bad_data", False, 3)

    def test_error_text_from_store_is_printable_and_short(self) -> None:
        with serving(refuse("bad\x1b[2Jdata", "\x1b[2J" + "x" * 10_000, 400)) as store:
            text = message(store)
        assert text.isprintable()
        assert len(text) < 500

    def test_login_page_behind_redirect_is_recognised(self) -> None:
        with serving(reply("", 302, "", Location="/login?next=x"), reply(LOGIN, kind=HTML)) as store:
            assert 'an HTML page titled "Sign in · SSO"' in message(store)
            assert [request.path for request in store.requests] == ["/api/v1/query", "/login"]


class TestOverload:
    @pytest.mark.parametrize("status", [429, 502, 503, 504])
    def test_retry_after_in_seconds_is_honoured(self, status: int) -> None:
        clock = FastClock()
        with serving(reply("busy", status, "text/plain", Retry_After="7"), OK) as store:
            assert ask(store, clock=clock).samples == 1
        assert clock.pauses == [7.0]
        assert [request.method for request in store.requests] == ["POST", "POST"]
        assert store.requests[0].body == store.requests[1].body

    def test_retry_after_as_date_is_honoured(self) -> None:
        clock = FastClock(wall=784_111_777.0 - 5.0)
        with serving(reply("", 503, "", Retry_After="Sun, 06 Nov 1994 08:49:37 GMT"), OK) as store:
            ask(store, clock=clock)
        assert clock.pauses == [5.0]

    def test_long_retry_after_is_capped(self) -> None:
        clock = FastClock()
        with serving(reply("", 429, "", Retry_After="86400"), OK) as store:
            ask(store, clock=clock)
        assert clock.pauses == [30.0]

    @pytest.mark.parametrize("header", ["soon", "-1", "Sun, 99 Nov 1994"])
    def test_invalid_retry_after_falls_back_to_backoff(self, header: str) -> None:
        clock = FastClock()
        with serving(reply("", 503, "", Retry_After=header), OK) as store:
            ask(store, clock=clock)
        assert 0.25 <= clock.pauses[0] <= 0.5

    def test_retries_back_off_and_stop_after_four_attempts(self) -> None:
        clock = FastClock()
        with serving(reply("busy", 503, "text/plain")) as store:
            assert message(store, clock=clock) == Mentions(f"{QUERY} ... 503 ... busy ... 4 attempts")
        assert len(store.requests) == 4
        for pause, most in zip(clock.pauses, (0.5, 1.0, 2.0), strict=True):
            assert most / 2 <= pause <= most

    def test_retries_stop_at_the_total_time_limit(self) -> None:
        clock = FastClock()
        with serving(reply("", 503, "", Retry_After="20")) as store:
            message(store, limits=Limits(attempts=100, total_seconds=50.0), clock=clock)
        assert clock.pauses == [20.0, 20.0]

    def test_500_is_retried_once(self) -> None:
        with serving(refuse("internal", "expanding series: boom", 500)) as store:
            assert message(store) == Mentions(
                f"{QUERY} ... {refused('internal: expanding series: boom')} ... 2 attempts"
            )
        assert len(store.requests) == 2

    @pytest.mark.parametrize("status", [400, 404, 422])
    def test_refused_query_is_not_retried(self, status: int) -> None:
        with serving(refuse("bad_data", "x", status)) as store:
            failure(store)
        assert len(store.requests) == 1

    def test_query_timeout_is_not_retried_despite_503(self) -> None:
        with serving(refuse("timeout", "query timed out in expression evaluation", 503)) as store:
            error = failure(store)
        assert isinstance(error, StoreQueryError)
        assert error.too_much
        assert len(store.requests) == 1

    @pytest.mark.parametrize("behave", [break_off, reply(BODY, Content_Length="9999", Connection="close"), reply(b"")])
    def test_broken_connection_is_retried(self, behave: Behaviour) -> None:
        with serving(behave, behave, OK) as store:
            assert ask(store).samples == 1
        assert len(store.requests) == 3

    def test_closing_the_client_ends_the_retry_pause(self) -> None:
        clock = FastClock()
        with serving(reply("", 503, "")) as store:
            client = PrometheusClient(store.url, clock=clock)
            client.close()
            with pytest.raises(StoreUnreachableError, match="the client was closed"):
                client.instant(UP, AT)
        assert clock.pauses == []


class TestCutAndDamaged:
    @pytest.mark.parametrize(
        ("behave", "text"),
        [
            (
                reply(BODY, Content_Length="999", Connection="close"),
                f"cut off ... {999 - len(BODY)} bytes",
            ),
            (packed(gzip.compress(BODY)[:-9]), "cut off ... compressed"),
            (packed(b"no gzip"), "compressed ... damaged"),
            (chunked(b'5\r\n{"sta\r\n'), "cut off"),
            (chunked(b'5\r\n{"st'), "cut off ... 1 bytes"),
            (chunked(b"zz\r\n"), "cut off"),
            (raw(HEAD + BODY[:-5]), "cut off ... JSON"),
        ],
    )
    def test_broken_response_fails_after_all_attempts(self, behave: Behaviour, text: str) -> None:
        with serving(behave) as store:
            assert message(store) == Mentions(f"{QUERY} ... {text} ... 4 attempts")
        assert len(store.requests) == 4

    def test_gzip_response_is_decompressed(self) -> None:
        packed = gzip.compress(b'{"status":"success","data":{"resultType":"scalar","result":[1,"2"]}}')
        with serving(reply(packed, Content_Encoding="x-gzip")) as store:
            assert ask(store).series[0].values[0] == 2.0
        assert store.requests[0].headers["accept-encoding"] == "gzip"


class TestSlow:
    def test_silent_store_times_out_without_retry(self) -> None:
        with serving(hang) as store:
            error = failure(store, limits=Limits(attempts=1, silence_seconds=0.1), clock=Clock())
            until(lambda: store.requests)
            assert str(error) == Mentions(f"{store.url}/api/v1/query ... 0.1 s ... {HINT_LESS}")
        assert isinstance(error, StoreUnreachableError)
        assert error.too_much
        assert len(store.requests) == 1

    @pytest.mark.parametrize("start", [b"", HEAD])
    def test_dripping_response_is_cut_off_at_the_deadline(self, start: bytes) -> None:
        def drip(handler: Handler) -> None:
            handler.wfile.write(start)
            while not handler.server.released.wait(0.02):
                handler.wfile.write(b" " if start else b"H")

        with serving(drip) as store:
            assert message(store, limits=Limits(attempts=1, attempt_seconds=0.3), clock=Clock()) == Mentions(
                f"{QUERY} ... 0.3 s ... {HINT_LESS}"
            )

    def test_closing_the_client_aborts_running_requests(self) -> None:
        errors: list[AdvisorError] = []
        request_received = threading.Event()

        def wait(handler: Handler) -> None:
            request_received.set()
            hang(handler)

        with serving(wait) as store:
            client = PrometheusClient(store.url)

            def query() -> None:
                with pytest.raises(StoreError) as caught:
                    client.instant(UP, AT)
                errors.append(caught.value)

            thread = threading.Thread(target=query)
            thread.start()
            request_received.wait(HANG_SECONDS)
            client.close()
            thread.join(HANG_SECONDS)
        assert [error.message for error in errors] == ["the client was closed"]


class TestHuge:
    @pytest.mark.parametrize("packed", [False, True])
    def test_oversized_response_is_refused_in_bounded_memory(self, *, packed: bool) -> None:
        sent = 0

        def stream(handler: Handler) -> None:
            nonlocal sent
            handler.send_response(200)
            handler.send_header("Content-Type", JSON)
            handler.send_header("Transfer-Encoding", "chunked")
            if packed:
                handler.send_header("Content-Encoding", "gzip")
            handler.end_headers()
            for piece in _blanks() if packed else itertools.repeat(b" " * (1 << 20), 100):
                handler.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
                sent += len(piece)
            handler.wfile.write(b"0\r\n\r\n")

        tracemalloc.start()
        try:
            with serving(stream) as store:
                error = failure(store, limits=Limits(body_bytes=4 << 20))
            peak = tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()
        assert error.message == Mentions("4 MiB")
        assert isinstance(error, StoreAnswerError)
        assert error.too_much
        assert len(store.requests) == 1
        assert peak < 32 << 20

    def test_long_error_body_is_truncated(self) -> None:
        body = json.dumps({"error": "x" * (1 << 20)})
        with serving(reply(body, 400)) as store:
            assert message(store).startswith(QUERY + 'status 400 Bad Request: {"error": "xxx')


def _blanks() -> Iterator[bytes]:
    """Yield 100 MiB of spaces as one gzip stream, in chunks."""
    packer = zlib.compressobj(wbits=zlib.MAX_WBITS | 16)
    for _ in range(100):
        piece = packer.compress(b" " * (1 << 20)) + packer.flush(zlib.Z_SYNC_FLUSH)
        yield piece
    yield packer.flush()


class TestNobodyThere:
    def test_refused_connection_fails_after_all_attempts(self) -> None:
        with serving(OK) as store:
            pass
        assert message(store) == Mentions(f"{QUERY} ... refused ... 4 attempts ... port")

    def test_connect_timeout_suggests_a_firewall(self) -> None:
        skip_unless_linux()  # which ignores connections beyond the backlog
        with socket.socket() as busy, socket.socket() as first, socket.socket() as second:
            busy.bind(("127.0.0.1", 0))
            busy.listen(0)
            for server in (first, second):
                server.settimeout(0.0)
                server.connect_ex(busy.getsockname())
            url = f"http://127.0.0.1:{busy.getsockname()[1]}"
            client = PrometheusClient(url, limits=Limits(attempts=1, connect_seconds=0.2))
            with client, pytest.raises(StoreUnreachableError) as caught:
                client.instant(UP, AT)
        assert str(caught.value) == Mentions(f"{url}/api/v1/query ... 0.2 s ... firewall")

    def test_connection_reset_is_reported(self) -> None:
        def reset(handler: Handler) -> None:
            handler.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            handler.close_connection = True
            os.close(handler.connection.detach())

        with serving(reset) as store:
            assert message(store, limits=ONE) == Mentions(f"{QUERY} ... Connection reset by peer")

    def test_unknown_exception_shows_only_its_type(self) -> None:
        """Its text may contain a password."""
        deadline = Deadline(FastClock().monotonic, 1.0, 1.0)
        assert classify_exception(ValueError("http://u:hidden@a"), deadline, 1.0) == Failure(
            "the request failed: ValueError"
        )

    def test_unknown_host_is_reported(self) -> None:
        with (
            PrometheusClient("http://kuberay.invalid:9090", limits=ONE, clock=FastClock()) as client,
            pytest.raises(StoreUnreachableError) as caught,
        ):
            client.instant(UP, AT)
        assert isinstance(caught.value, StoreUnreachableError)
        assert caught.value.where == "http://kuberay.invalid:9090/api/v1/query"
        assert caught.value.message == Mentions("host ... not known")

    def test_request_budget_counts_retries(self) -> None:
        with (
            serving(OK, reply("", 503, ""), OK) as store,
            PrometheusClient(store.url, limits=Limits(requests=2), clock=FastClock()) as client,
        ):
            client.instant(UP, AT)
            with pytest.raises(StoreBudgetError) as caught:
                client.instant(UP, AT)
            assert client.budget == 2
        assert (caught.value.where, caught.value.message) == (f"{store.url}/api/v1/query", Mentions("2 requests"))
        assert len(store.requests) == 2


class TestRedirects:
    @pytest.mark.parametrize("status", [301, 302, 307, 308])
    def test_redirect_on_same_host_keeps_method_and_body(self, status: int) -> None:
        with serving(reply("", status, "", Location="/prom/api/v1/query"), OK) as store:
            assert ask(store).samples == 1
        assert [(request.method, request.path, request.params["query"]) for request in store.requests] == [
            ("POST", "/api/v1/query", ["up"]),
            ("POST", "/prom/api/v1/query", ["up"]),
        ]

    def test_303_redirect_is_followed_with_get(self) -> None:
        with serving(reply("", 303, "", Location="/there?query=up"), OK) as store:
            ask(store)
        assert (store.requests[1].method, store.requests[1].body) == ("GET", b"")

    def test_redirect_loop_ends(self) -> None:
        with serving(reply("", 307, "", Location="/again")) as store:
            assert message(store) == QUERY + "too many redirects"
        assert len(store.requests) == 4

    @pytest.mark.parametrize(
        ("location", "where"),
        [
            ("http://127.0.0.2:9/api", "http://127.0.0.2:9"),
            ("https://sso.example/login?next=%2F", "https://sso.example"),
            ("//sso.example/login", "http://sso.example"),
            ("http://u:secret@sso.example/", "http://sso.example"),
            ("ftp://127.0.0.1/", "http or https"),
            ("http://[::1", "http or https"),
            ("http://a:port/", "http or https"),
        ],
    )
    def test_redirect_to_other_host_is_not_followed(self, location: str, where: str) -> None:
        with serving(reply("", 302, "", Location=location)) as store:
            text = message(store)
            assert text == Mentions(f"{QUERY} ... {where} ... not followed")
            assert "secret" not in text
            assert "/login" not in text

    def test_redirect_without_location_is_a_status_error(self) -> None:
        with serving(reply("moved", 302, "text/plain")) as store:
            assert message(store) == QUERY + "status 302 Found: moved"


class TestDegraded:
    def test_store_warnings_are_deduplicated(self) -> None:
        partial = "No StoreAPIs matched\nfor this query"
        info = "PromQL info: metric might not be a counter"
        first = vector(("up", "1"), warnings=[partial, partial], infos=[info])
        with serving(first, vector(("up", "1"), warnings=[partial])) as store, PrometheusClient(store.url) as client:
            for _ in range(2):
                assert client.instant(UP, AT).samples == 1
            assert client.warnings == ("No StoreAPIs matched for this query", info)

    def test_store_warnings_are_capped_at_fifty(self) -> None:
        many = vector(warnings=[f"warning {number}" for number in range(60)])
        with serving(many) as store, PrometheusClient(store.url) as client:
            client.instant(UP, AT)
            assert len(client.warnings) == 51
            assert client.warnings[-1] == "and 10 more warnings"

    def test_405_switches_from_post_to_get(self) -> None:
        with serving(reply("no", 405, "text/plain"), OK) as store, PrometheusClient(store.url) as client:
            for _ in range(2):
                client.instant(UP, AT)
        assert [request.method for request in store.requests] == ["POST", "GET", "GET"]
        assert store.requests[1].params["query"] == ["up"]

    def test_405_to_post_and_get_is_an_error(self) -> None:
        with serving(reply("no", 405, "text/plain")) as store:
            assert message(store) == Mentions(f"{QUERY} ... 405")
        assert len(store.requests) == 2


def test_large_query_is_sent_in_the_body() -> None:
    text = f'up{{pod=~"{"|".join(f"pod-{number}" for number in range(5000))}"}}'
    with serving(OK) as store:
        ask(store, query=Query(text, "size"))
    (request,) = store.requests
    assert (request.method, request.url) == ("POST", "/api/v1/query")
    assert request.params["query"] == [text]
    assert request.headers["content-type"] == "application/x-www-form-urlencoded"


def test_requests_reuse_one_connection() -> None:
    ports: set[int] = set()

    def note(handler: Handler) -> None:
        ports.add(handler.client_address[1])
        send(handler, BODY)

    with serving(note) as store, PrometheusClient(store.url) as client:
        for _ in range(3):
            client.instant(UP, AT)
    assert len(ports) == 1


def test_connection_that_the_store_closed_is_not_used_again() -> None:
    closed = threading.Event()

    def answer_and_close(handler: Handler) -> None:
        send(handler, BODY)
        handler.close_connection = True
        handler.connection.shutdown(socket.SHUT_WR)
        closed.set()

    with serving(answer_and_close, OK) as store, PrometheusClient(store.url, limits=ONE) as client:
        client.instant(UP, AT)
        closed.wait(HANG_SECONDS)
        assert client.instant(UP, AT).samples == 1
