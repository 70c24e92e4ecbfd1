import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from itertools import pairwise

import pytest

from advisor.model.inputs.source_data import Selection
from advisor.sidecar.scraper import RestartWatch, Scraper
from advisor.sidecar.settings import PacingRules
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.endpoint import Endpoint
from fakes.http.servers import Behaviour, FastClock, Handler, Server, answer, hang, send, sequence, serving, snapshots
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.sidecar.scrape_listener import Listener


def process(start: float, cpu: float, depth: float = 1.0) -> bytes:
    """Build a metrics response with the series that reveal a restart."""
    text = f"process_start_time_seconds {start}\nprocess_cpu_seconds_total {cpu}\nworkqueue_depth {depth}\n"
    return text.encode()


class SharedClock(Clock):
    """A clock that only the server's thread advances."""

    now = 1000.0

    def monotonic(self) -> float:
        return self.now


def run_scraper(
    behave: Behaviour, count: int, clock: Clock | None = None, selection: Selection = SELECTION
) -> tuple[Listener, Scraper]:
    """Run ``count`` successful scrapes; return the listener and the scraper."""
    listener = Listener(count)
    with serving(behave) as server:
        scraper = Scraper(
            server.endpoint,
            selection,
            on_scrape=listener.take,
            on_restart=listener.add_restart,
            clock=clock or FastClock(),
        )
        scraper.run(listener.stop)
    return listener, scraper


class TestRestartWatch:
    @pytest.mark.parametrize(
        ("start", "cpu", "is_new"),
        [
            pytest.param(1000.0, 60.0, False, id="the same process"),
            pytest.param(1000.6, 60.0, False, id="within what the clock's grain makes"),
            pytest.param(2030.0, 0.4, True, id="a new one"),
            pytest.param(2030.0, 90.0, True, id="a new one that worked more than the old one since"),
            pytest.param(4600.0 - 3000.0, 60.0, False, id="the same, after the clock was set on"),
            pytest.param(400.0, 60.0, False, id="the same, after the clock was set back"),
            pytest.param(400.0, 0.4, True, id="a new one, after the clock was set back"),
        ],
    )
    def test_restart_is_detected_from_start_time_and_cpu(self, start: float, cpu: float, is_new: bool) -> None:
        watch = RestartWatch()
        assert not watch.look(2000.0, 1000.0, 50.0)
        assert watch.look(2060.0, start, cpu) is is_new


class TestScraper:
    def test_each_scrape_is_delivered_with_its_start_time(self) -> None:
        listener, scraper = run_scraper(sequence(snapshots()), 4)
        times = [time for time, _ in listener.scrapes]
        assert [round(time - times[0], 3) for time in times] == [0.0, 5.0, 10.0, 15.0]
        assert times[0] == 1_795_980_685.564
        assert all("process_start_time_seconds" in names for names in listener.names())
        assert (scraper.ok, scraper.failed, scraper.error) == (4, 0, "")

    def test_interval_counts_from_start_to_start(self) -> None:
        class Slow(FastClock):
            def monotonic(self) -> float:
                """Advance by 4 ms on each call."""
                self.move(0.004)
                return self.now

        listener, scraper = run_scraper(answer(process(1.0, 1.0)), 5, Slow())
        times = [time for time, _ in listener.scrapes]
        gaps = {round(later - before, 1) for before, later in pairwise(times)}
        assert gaps <= {5.0, 6.0}
        assert scraper.seconds > 0.0

    def test_costly_scrapes_lengthen_the_interval(self) -> None:
        clock = SharedClock()

        def slow(handler: Handler) -> None:
            clock.now += 0.25
            send(handler, process(1.0, 1.0))

        listener = Listener(2)
        with serving(slow) as server:
            scraper = Scraper(
                server.endpoint, SELECTION, rules=PacingRules(cpu_share=0.02), on_scrape=listener.take, clock=clock
            )
            scraper.once()
            assert scraper.interval_seconds == 5.0
            clock.now += 4.75
            scraper.once()
        assert scraper.interval_seconds == pytest.approx(20.0)

    def test_restart_is_reported_before_its_scrape(self) -> None:
        now = FastClock().wall()
        bodies = [process(now - 100.0, 9.0), process(now - 100.0, 9.5), process(now + 7.0, 0.1)]
        listener, _ = run_scraper(sequence(bodies), 4)
        assert listener.events == ["scrape", "scrape", f"restarted {now + 7.0:g}", "scrape", "scrape"]

    def test_no_start_time_gives_no_restart_events(self) -> None:
        listener, _ = run_scraper(answer(b"workqueue_depth 1\n"), 3)
        assert listener.events == ["scrape"] * 3

    @pytest.mark.long
    def test_many_object_series_are_read_less_often(self) -> None:
        objects = b"".join(
            b'kuberay_cluster_info{name="rc-%d",owner_kind="None"} 1\n' % number for number in range(15_000)
        )
        listener, clock, wide = Listener(), FastClock(), list[bool]()
        with serving(answer(process(1.0, 1.0) + objects)) as server:
            scraper = Scraper(server.endpoint, SELECTION, on_scrape=listener.take, clock=clock)
            while sum(wide) < 3:
                assert len(wide) < 200
                scraper.once()
                clock.move(scraper.interval_seconds)
                wide.append("kuberay_cluster_info" in listener.names()[-1])
        assert wide[:3] == [False, False, True]
        assert (True, True) not in pairwise(wide)
        assert all("workqueue_depth" in names for names in listener.names())
        counts = {
            s.value for _, received in listener.scrapes for s in received.samples if s.name == "kuberay_cluster_info"
        }
        assert counts == {15_000.0}

    def test_slow_response_after_fast_one_keeps_interval(self):
        clock = SharedClock()

        def slow_later(handler):
            clock.now += 0.3 if len(handler.server.requests) > 3 else 0.002
            send(handler, process(1.0, 1.0))

        with serving(slow_later) as server:
            rules = PacingRules(cpu_limit_cores=1.0, default_seconds=1.0)
            scraper = Scraper(server.endpoint, SELECTION, rules=rules, clock=clock)
            for _ in range(5):
                scraper.once()
        assert scraper.interval_seconds == 1.0

    def test_few_object_series_are_read_every_time(self) -> None:
        body = b'workqueue_depth 1\nkuberay_cluster_info{name="rc"} 1\n'
        listener, _ = run_scraper(answer(body), 10)
        narrow, wide = {"workqueue_depth"}, {"workqueue_depth", "kuberay_cluster_info"}
        assert listener.names() == [narrow] * 2 + [wide] * 8


class TestFailures:
    @pytest.mark.parametrize(
        ("behave", "error"),
        [
            (answer(b"no", status=503), "status 503 Service Unavailable"),
            (answer(b"<html>", kind="text/html"), "HTML page"),
            (answer(b"a 1", Content_Length="99"), "cut off ... 96 bytes"),
            (answer(b"\n"), "no sample"),
            (
                answer(b"a 1\n", kind="application/openmetrics-text"),
                "cut off ... # EOF",
            ),
        ],
    )
    def test_bad_response_is_counted_and_not_delivered(self, behave: Behaviour, error: str) -> None:
        listener = Listener()
        with serving(behave) as server:
            scraper = Scraper(server.endpoint, SELECTION, on_scrape=listener.take)
            scraper.once()
        assert listener.scrapes == []
        assert (scraper.error, scraper.failed) == (Mentions(error), 1)

    def test_refused_connection_is_logged_once_at_default_interval(self, caplog: pytest.LogCaptureFixture) -> None:
        with serving(answer(process(1.0, 1.0))) as server:
            url = server.url
        clock = FastClock()
        scraper = Scraper(Endpoint.parse(url), SELECTION, clock=clock)
        with caplog.at_level(logging.WARNING):
            for _ in range(3):
                scraper.once()
        assert scraper.failed == 3
        assert scraper.interval_seconds == 5.0
        assert [record.message for record in caplog.records] == [f"scraping {url}: Connection refused"]

    def test_recovery_is_logged_and_clears_the_error(self, caplog: pytest.LogCaptureFixture) -> None:
        def second(handler: Handler) -> None:
            send(handler, process(1.0, 1.0), status=200 if len(handler.server.requests) > 1 else 500)

        with caplog.at_level(logging.WARNING):
            listener, scraper = run_scraper(second, 1)
        assert len(listener.scrapes) == 1
        assert scraper.error == ""
        assert caplog.records[-1].message.endswith(": succeeds again")

    def test_hanging_operator_is_scraped_less_often(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("advisor.sidecar.scraper.TIMEOUT_SECONDS", 0.5)
        with serving(hang) as server:
            scraper = Scraper(server.endpoint, SELECTION, rules=PacingRules(cpu_share=0.02))
            scraper.once()
        assert scraper.error == Mentions("within 0.5 s")
        assert scraper.interval_seconds > 20.0

    def test_failing_listener_does_not_shorten_the_interval(self) -> None:
        listener = Listener(3)

        def fail(time: float, exposition: Exposition) -> None:
            listener.take(time, exposition)
            raise RuntimeError("no")

        with serving(answer(process(1.0, 1.0))) as server:
            scraper = Scraper(server.endpoint, SELECTION, on_scrape=fail, clock=FastClock())
            _repeat_until(listener.stop, lambda: scraper.run(listener.stop))
        times = [time for time, _ in listener.scrapes]
        assert [round(time - times[0], 3) for time in times] == [0.0, 5.0, 10.0]


def _repeat_until(stop: threading.Event, act: Callable[[], object]) -> None:
    """Call ``act`` until stopped, ignoring RuntimeError as a supervisor would."""
    while not stop.is_set():
        with suppress(RuntimeError):
            act()


def test_stop_ends_the_wait_between_scrapes() -> None:
    stop = threading.Event()
    with serving(answer(process(1.0, 1.0))) as server:
        thread = threading.Thread(target=_follow, args=(server, stop))
        thread.start()
        until(lambda: server.requests)
        stop.set()
        thread.join(HANG_SECONDS)
        assert not thread.is_alive()


def _follow(server: Server, stop: threading.Event) -> None:
    Scraper(server.endpoint, SELECTION, rules=PacingRules(default_seconds=3600.0, longest_seconds=3600.0)).run(stop)
