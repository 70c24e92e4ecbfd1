"""The simulated operator's HTTP endpoints and their feeds."""

import http.client
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

import pytest

from advisor.simulator.metrics import Family, Sample
from advisor.sources.metrics.exposition_parser import ExpositionParser
from advisor.sources.metrics.openmetrics_writer import exposition_text, wants_openmetrics
from advisor.sources.metrics.operator_server import Feed, OperatorServer
from fakes.waiting import HANG_SECONDS

OPENMETRICS = "application/openmetrics-text; version=1.0.0; charset=utf-8"
FAMILIES = [
    Family("a_total", "counter", (Sample("a_total", (("x", 'q"\n'),), 2.0),)),
    Family("b", "gauge", (Sample("b", (), 0.5),)),
    Family("empty", "gauge", ()),
]


class FakeOperator:
    """Fake operator that supplies the server's metrics, log and objects."""

    def __init__(self) -> None:
        self.log = Feed()
        self.objects = Feed()
        self.families: Sequence[Family] = FAMILIES

    def metrics(self) -> Sequence[Family]:
        return self.families

    def container_metrics(self) -> Sequence[Family]:
        return self.families[1:2]


@contextmanager
def serving(operator: FakeOperator) -> Iterator[OperatorServer]:
    server = OperatorServer("127.0.0.1", 0, operator)
    try:
        yield server
    finally:
        server.end()


def ask(server: OperatorServer, path: str, **headers: str) -> tuple[int, str, str]:
    """Send a GET request; return status, content type and body."""
    connection = http.client.HTTPConnection("127.0.0.1", server.server_address[1], timeout=HANG_SECONDS)
    try:
        connection.request("GET", path, headers=headers)
        answer = connection.getresponse()
        return answer.status, answer.headers["Content-Type"], answer.read().decode()
    finally:
        connection.close()


class TestServer:
    def test_metrics_are_served_in_the_requested_format(self) -> None:
        with serving(FakeOperator()) as server:
            text = ask(server, "/metrics")
            openmetrics = ask(server, "/metrics", Accept=OPENMETRICS)
            container = ask(server, "/metrics/cadvisor")
        assert text == (
            200,
            "text/plain; version=0.0.4; charset=utf-8",
            '# TYPE a_total counter\na_total{x="q\\"\\n"} 2\n# TYPE b gauge\nb 0.5\n',
        )
        assert openmetrics[:2] == (200, OPENMETRICS)
        assert openmetrics[2] == '# TYPE a counter\na_total{x="q\\"\\n"} 2\n# TYPE b gauge\nb 0.5\n# EOF\n'
        assert container[2] == "# TYPE b gauge\nb 0.5\n"

    def test_operator_that_is_down_answers_503(self) -> None:
        operator = FakeOperator()
        operator.families = []
        with serving(operator) as server:
            assert ask(server, "/metrics")[0] == 503

    def test_log_is_served_whole_or_by_tail_lines(self) -> None:
        operator = FakeOperator()
        operator.log.add(["one", "two", "three"])
        operator.objects.add(['{"t":1}'])
        with serving(operator) as server:
            assert ask(server, "/log") == (200, "text/plain; charset=utf-8", "one\ntwo\nthree\n")
            assert ask(server, "/log?tailLines=1")[2] == "three\n"
            assert ask(server, "/log?tailLines=0")[2] == ""
            assert ask(server, "/log?tailLines=9")[2] == "one\ntwo\nthree\n"
            assert ask(server, "/objects") == (200, "application/x-ndjson", '{"t":1}\n')

    def test_follow_streams_new_lines(self) -> None:
        operator = FakeOperator()
        operator.log.add(["before"])
        with serving(operator) as server:
            connection = http.client.HTTPConnection("127.0.0.1", server.server_address[1], timeout=HANG_SECONDS)
            connection.request("GET", "/log?follow=true&tailLines=0")
            answer = connection.getresponse()
            operator.log.add(["after"])
            assert answer.readline() == b"after\n"
        assert answer.read() == b""
        connection.close()

    def test_followers_do_not_block_scrapes(self):
        with serving(FakeOperator()) as server, ExitStack() as followers:
            for _ in range(20):
                connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=HANG_SECONDS)
                connection.request("GET", "/log?follow=true")
                assert followers.enter_context(connection.getresponse()).status == 200
            assert ask(server, "/metrics")[0] == 200

    def test_disconnected_follower_does_not_harm_the_server(self) -> None:
        operator = FakeOperator()
        with serving(operator) as server:
            connection = http.client.HTTPConnection("127.0.0.1", server.server_address[1], timeout=HANG_SECONDS)
            connection.request("GET", "/log?follow=true")
            connection.getresponse()
            connection.close()
            for _ in range(20):
                operator.log.add(["x" * 100_000])
                time.sleep(0.01)
            assert ask(server, "/healthz")[2] == "ok"

    @pytest.mark.parametrize(
        ("path", "status"),
        [
            ("/healthz", 200),
            ("/readyz", 200),
            ("/", 404),
            ("/metrics/", 404),
            ("/log?tailLines=x", 400),
            ("/log?tailLines=-1", 400),
            ("/log?tailLines=99999999999999", 400),
        ],
    )
    def test_each_path_has_its_status_code(self, path: str, status: int) -> None:
        with serving(FakeOperator()) as server:
            assert ask(server, path)[0] == status

    def test_address_in_use_is_refused(self) -> None:
        with serving(FakeOperator()) as server, pytest.raises(OSError, match="in use"):
            OperatorServer("127.0.0.1", server.server_address[1], FakeOperator())


class TestExpositionText:
    @pytest.mark.parametrize("openmetrics", [True, False])
    def test_served_metrics_round_trip_through_the_parser(self, openmetrics: bool) -> None:
        parser = ExpositionParser(None, "here")
        parser.feed(exposition_text(FAMILIES, openmetrics=openmetrics).encode())
        exposition = parser.finish()
        assert exposition.malformed == 0
        assert exposition.ended == openmetrics
        assert [(sample.name, sample.value) for sample in exposition.samples] == [("a_total", 2.0), ("b", 0.5)]
        assert dict(exposition.samples[0].labels)["x"] == 'q"\n'

    @pytest.mark.parametrize(
        ("accept", "wanted"),
        [
            ("", False),
            ("*/*", False),
            ("text/plain", False),
            ("application/openmetrics-text", True),
            ("application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75", True),
            ("text/plain;q=0.5, application/openmetrics-text; q=0.7", True),
            ("application/openmetrics-text; q = 0, text/plain", False),
        ],
    )
    def test_accept_header_selects_openmetrics(self, accept: str, wanted: bool) -> None:
        assert wants_openmetrics(accept) == wanted


class TestFeed:
    def test_slow_reader_loses_the_oldest_lines(self) -> None:
        feed = Feed(most=3)
        position = feed.tail(None)
        feed.add(str(number) for number in range(10))
        assert feed.read(position) == (["7", "8", "9"], 10)
        assert feed.read(9) == (["9"], 10)
        assert feed.read(10) == ([], 10)

    def test_feed_read_waits_for_a_line_or_times_out(self) -> None:
        feed = Feed()
        assert feed.read(0, 0.01) == ([], 0)
        timer = threading.Timer(0.02, feed.add, [["line"]])
        timer.start()
        assert feed.read(0, 10.0) == (["line"], 1)
        timer.join()
