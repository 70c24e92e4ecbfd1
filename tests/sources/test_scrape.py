import signal
import threading
from collections.abc import Callable
from contextlib import ExitStack

import pytest

from advisor.analysis import load_source, make_report
from advisor.errors import InputNotFoundError
from advisor.model.inputs.source_data import SeriesStore
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics import scraping as scraping_module
from advisor.sources.metrics.scraping import (
    Clock,
    Fetch,
    ScrapePlan,
    ScrapeSource,
    Scraping,
    SilentReporter,
    distinguish_endpoints,
)
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess
from advisor.sources.recordings.recording import RecordingSource
from fakes.http.servers import EXAMPLE, FastClock, Handler, Server, answer, hang, send, sequence, serving, snapshots
from fakes.reports import UNSIMULATED
from fakes.waiting import HANG_SECONDS
from tests.messages import Mentions

UP = b"workqueue_depth 1\n"
QUICK = ScrapePlan(0.2, 0.05)
TIMEOUT_SHARE = scraping_module._TIMEOUT_SHARE


@pytest.fixture(autouse=True)
def _long_timeouts(monkeypatch):
    """Timeouts run in real time, even if the schedule does not."""
    monkeypatch.setattr(scraping_module, "_TIMEOUT_SHARE", 1000.0)


@pytest.fixture
def real_timeouts(_long_timeouts, monkeypatch):
    monkeypatch.setattr(scraping_module, "_TIMEOUT_SHARE", TIMEOUT_SHARE)


def interrupt_at(scrapes: int, number: signal.Signals = signal.SIGINT) -> Callable[["RecordedProgress"], None]:
    """Send this process a signal once, after a number of successful scrapes."""

    def act(reporter: "RecordedProgress") -> None:
        *earlier, is_reached = (f"succeeded: {scrapes}," in text for text in reporter.updates)
        if is_reached and not any(earlier):
            signal.raise_signal(number)

    return act


class RecordedProgress:
    """Records progress and calls ``on_update`` after each update."""

    def __init__(self, on_update: Callable[["RecordedProgress"], object] = lambda _: None) -> None:
        self.said: list[str] = []
        self.updates: list[str] = []
        self._on_update = on_update

    def say(self, text: str) -> None:
        self.said.append(text)

    def update(self, text: str) -> None:
        self.updates.append(text)
        self._on_update(self)


def make_source(
    *servers: Server, plan: ScrapePlan = QUICK, clock: Clock | None = None, reporter: RecordedProgress | None = None
) -> ScrapeSource:
    endpoints = distinguish_endpoints([server.endpoint for server in servers])
    return ScrapeSource(endpoints, ScrapeAccess(), plan, reporter=reporter, clock=clock)


def get_sample_times(store: SeriesStore) -> dict[str, list[float]]:
    """Return the sample times of ``workqueue_depth`` by instance."""
    return {series.labels["instance"]: list(series.times) for series in store.get("workqueue_depth")}


def get_notes(source: ScrapeSource) -> list[str]:
    return [note.message for note in source.notes]


class TestSchedule:
    def test_plan_has_one_tick_at_start_and_one_per_interval(self) -> None:
        assert ScrapePlan(0.3, 0.1).ticks == 4
        assert ScrapePlan(300.0, 2.0).ticks == 151

    @pytest.mark.usefixtures("real_timeouts")
    def test_timeout_is_below_interval_and_at_most_ten_seconds(self) -> None:
        assert ScrapePlan(10.0, 2.0).timeout == pytest.approx(1.8)
        assert ScrapePlan(600.0, 60.0).timeout == 10.0

    @pytest.mark.parametrize(("seconds", "interval", "error"), [(1.0, 2.0, "two scrapes"), (1e6, 1.0, "at most 50000")])
    def test_too_few_or_too_many_scrapes_are_refused(self, seconds: float, interval: float, error: str) -> None:
        with pytest.raises(ValueError, match=error):
            ScrapePlan(seconds, interval)

    def test_schedule_does_not_drift(self) -> None:
        class Slow(FastClock):
            def monotonic(self) -> float:
                """Each clock read takes 10 ms."""
                self.move(0.01)
                return self.now

        clock = Slow()
        with serving(answer(UP)) as server:
            store = make_source(server, plan=ScrapePlan(20.0, 2.0), clock=clock).series(SELECTION)
        (times,) = get_sample_times(store).values()
        assert [round(time - times[0], 3) for time in times] == [2.0 * tick for tick in range(11)]
        assert 19.0 < sum(clock.pauses) < 20.0

    def test_wall_clock_jump_does_not_affect_sample_times(self) -> None:
        with serving(answer(UP)) as server:
            clock = FastClock(jumps={2: -3600.0, 4: 7200.0})
            store = make_source(server, plan=ScrapePlan(10.0, 2.0), clock=clock).series(SELECTION)
        (times,) = get_sample_times(store).values()
        assert [round(time - times[0], 3) for time in times] == [0.0, 2.0, 4.0, 6.0, 8.0, 10.0]

    def test_missed_scrapes_become_gaps(self) -> None:
        class Stalled(FastClock):
            def pause(self, stop: threading.Event, seconds: float) -> bool:
                """The third pause takes much longer."""
                stopped = super().pause(stop, seconds)
                if len(self.pauses) == 3:
                    self.move(5.0)
                return stopped

        with serving(answer(UP)) as server:
            source = make_source(server, plan=ScrapePlan(12.0, 2.0), clock=Stalled())
            (times,) = get_sample_times(source.series(SELECTION)).values()
        assert [round(time - times[0]) for time in times] == [0, 2, 10, 12]
        assert get_notes(source) == [Mentions("3 of 7 ... in time")]


class TestReplicas:
    def test_each_address_is_an_instance_with_shared_times(self) -> None:
        with serving(answer(UP)) as one, serving(answer(UP)) as other:
            source = make_source(one, other, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            found = get_sample_times(source.series(SELECTION))
        assert found.keys() == {one.endpoint.instance, other.endpoint.instance}
        assert len({tuple(times) for times in found.values()}) == 1

    def test_hanging_endpoint_does_not_delay_others(self) -> None:
        with serving(answer(UP)) as good, serving(hang) as bad:
            reporter = RecordedProgress(
                lambda seen: "succeeded: 5, failed: 0" in seen.updates[-1] and bad.released.set()
            )
            source = make_source(good, bad, plan=ScrapePlan(8.0, 2.0), clock=FastClock(), reporter=reporter)
            (times,) = get_sample_times(source.series(SELECTION)).values()
            assert bad.released.is_set()
        assert len(times) == 5
        assert get_notes(source) == [Mentions("5 of 5")]

    @pytest.mark.usefixtures("real_timeouts")
    def test_hanging_endpoint_times_out_within_the_interval(self) -> None:
        with serving(hang) as server, pytest.raises(InputNotFoundError, match=r"0\.09 s"):
            make_source(server, plan=ScrapePlan(0.1, 0.1), clock=FastClock()).series(SELECTION)

    def test_path_distinguishes_endpoints_of_one_address(self) -> None:
        urls = ("http://a/x", "http://a/y", "http://b")
        assert [endpoint.instance for endpoint in distinguish_endpoints([Endpoint.parse(url) for url in urls])] == [
            "a:80/x",
            "a:80/y",
            "b:80",
        ]
        with pytest.raises(ValueError, match="given twice"):
            distinguish_endpoints([Endpoint.parse("http://a"), Endpoint.parse("http://a:80/metrics")])

    def test_several_processes_behind_one_address_are_noted(self) -> None:
        bodies = [UP + b"process_start_time_seconds %d\n" % start for start in (5, 7, 5, 7)]
        with serving(sequence(bodies)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            source.series(SELECTION)
        assert get_notes(source) == [Mentions("several processes")]

    def test_restart_is_not_noted_as_a_second_process(self) -> None:
        bodies = [UP + b"process_start_time_seconds %d\n" % start for start in (5, 5, 7, 7)]
        with serving(sequence(bodies)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            source.series(SELECTION)
        assert get_notes(source) == []


def make_scraping(fetch: Fetch, clock: Clock) -> Scraping:
    """Build a scraping run with a custom fetch function."""
    endpoints = [Endpoint.parse("http://a")]
    return Scraping(endpoints, ScrapeAccess(), QUICK, None, reporter=SilentReporter(), clock=clock, fetch=fetch)


class TestFailures:
    def test_failed_scrapes_are_gaps(self) -> None:
        def behave(handler: Handler) -> None:
            failing = len(handler.server.requests) in (2, 3)
            send(handler, UP, 503 if failing else 200)

        with serving(behave) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(8.0, 2.0))
            (times,) = get_sample_times(source.series(SELECTION)).values()
        assert [round(time - times[0]) for time in times] == [0, 6, 8]
        assert get_notes(source) == [Mentions("2 of 5 ... 503")]

    def test_openmetrics_without_eof_is_discarded(self) -> None:
        whole = answer(UP + b"# EOF\n", kind="application/openmetrics-text")
        cut = answer(UP, kind="application/openmetrics-text")
        with serving(lambda handler: (cut if len(handler.server.requests) == 2 else whole)(handler)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            (times,) = get_sample_times(source.series(SELECTION)).values()
        assert len(times) == 3
        assert "# EOF" in get_notes(source)[0]

    def test_malformed_lines_are_counted(self) -> None:
        with serving(answer(UP + b"workqueue_depth x\n")) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(4.0, 2.0))
            source.series(SELECTION)
        assert get_notes(source) == ["malformed lines skipped: 3"]

    def test_constant_failure_ends_early_with_last_reason(self) -> None:
        with serving(answer(b"", 404)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(3000.0, 2.0))
            with pytest.raises(InputNotFoundError, match="status 404 Not Found") as failed:
                source.series(SELECTION)
        assert failed.value.where == server.url
        assert "the last one" in failed.value.message

    def test_short_run_with_only_failures_is_an_error(self) -> None:
        with serving(answer(b"<html>", kind="")) as server, pytest.raises(InputNotFoundError, match="of 2, the last"):
            make_source(server, clock=FastClock(), plan=ScrapePlan(2.0, 2.0)).series(SELECTION)

    def test_unexpected_exception_in_thread_is_raised(self) -> None:
        def broken(*_: object) -> None:
            raise RuntimeError("bug")

        with pytest.raises(RuntimeError, match="bug"):
            make_scraping(broken, FastClock()).run(lambda *_: None)

    @pytest.mark.usefixtures("real_timeouts")
    def test_stuck_thread_does_not_block_the_end(self, monkeypatch: pytest.MonkeyPatch) -> None:
        released = threading.Event()

        def stuck(*_: object) -> str:
            released.wait()
            return ""

        monkeypatch.setattr(scraping_module, "_GRACE_SECONDS", 0.05)
        monkeypatch.setattr(scraping_module, "_LATE_SECONDS", HANG_SECONDS)
        try:
            with pytest.raises(InputNotFoundError, match="no answer"):
                make_scraping(stuck, Clock()).run(lambda *_: None)
        finally:
            released.set()

    def test_series_beyond_the_limit_are_skipped_and_counted(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(scraping_module, "_MAX_SERIES", 4)  # one is the duration of the scrapes
        bodies = [b'workqueue_depth{x="%d"} 1\nworkqueue_depth 1\n' % number for number in range(5)]
        with serving(sequence(bodies)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(8.0, 2.0))
            store = source.series(SELECTION)
        assert len(store.get("workqueue_depth")) == 3
        assert get_notes(source) == [Mentions("4 series ... skipped: 3")]


class TestEndingEarly:
    @pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
    def test_signal_ends_scraping_and_keeps_the_samples(self, number: signal.Signals) -> None:
        before = signal.getsignal(number)
        reporter = RecordedProgress(interrupt_at(3, number))
        with serving(answer(UP)) as server:
            source = make_source(server, plan=ScrapePlan(600.0, 0.02), reporter=reporter, clock=FastClock())
            (times,) = get_sample_times(source.series(SELECTION)).values()
        assert len(times) >= 3
        assert get_notes(source)[0] == Mentions("early ... 0 s ... 600 s")
        assert reporter.said[-1] == Mentions("early ... 0 s ... 600 s ... succeeded")
        assert signal.getsignal(number) is before

    def test_second_ctrl_c_interrupts(self) -> None:
        reporter = RecordedProgress(lambda _: signal.raise_signal(signal.SIGINT))
        with serving(answer(UP)) as server, pytest.raises(KeyboardInterrupt):
            make_source(server, plan=ScrapePlan(60.0, 0.02), reporter=reporter).series(SELECTION)

    def test_interrupt_before_first_answer_is_an_error(self) -> None:
        reporter = RecordedProgress(interrupt_at(0))
        with serving(hang) as server, pytest.raises(InputNotFoundError, match="no scrape succeeded of 0"):
            load_source(make_source(server, plan=ScrapePlan(600.0, 60.0), reporter=reporter))

    def test_scraping_works_outside_the_main_thread(self) -> None:
        found: list[SeriesStore] = []
        with serving(answer(UP)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(4.0, 2.0))
            thread = threading.Thread(target=lambda: found.append(source.series(SELECTION)))
            thread.start()
            thread.join()
        assert len(found[0].get("workqueue_depth")[0]) == 3


class TestWhole:
    def test_progress_is_reported_while_scraping(self) -> None:
        reporter = RecordedProgress()
        with serving(answer(UP)) as server:
            make_source(server, clock=FastClock(), plan=ScrapePlan(8.0, 2.0), reporter=reporter).series(SELECTION)
        assert reporter.said == [
            Mentions(f"{server.url} ... 2 s ... 8 s ... Ctrl-C"),
            Mentions("succeeded: 5 ... failed: 0"),
        ]
        assert any("succeeded: 3, failed: 0" in text for text in reporter.updates)

    @pytest.mark.long
    def test_scrape_gives_the_same_figures_as_its_recording(self) -> None:
        with serving(sequence(snapshots())) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(36.0, 2.0))
            live = make_report(load_source(source), UNSIMULATED)
        recording = make_report(load_source(MetricsOnly()), UNSIMULATED)
        assert live.source.kind == "scrape"
        assert live.findings[0].code == recording.findings[0].code == "workers-saturated"
        assert live.figures.keys() <= recording.figures.keys()
        name = "controllers.raycluster.reconcile_seconds_mean"
        assert live.figures[name].value == pytest.approx(recording.figures[name].value, rel=0.05)

    @pytest.mark.long
    def test_standby_does_not_change_the_finding_of_the_leader(self) -> None:
        standby = b'leader_election_master_status 0\nprocess_start_time_seconds 1\nworkqueue_depth{controller="x"} 0\n'
        with ExitStack() as stack:
            leader, other = (
                stack.enter_context(serving(handler)) for handler in (sequence(snapshots()), answer(standby))
            )
            source = make_source(leader, other, clock=FastClock(), plan=ScrapePlan(36.0, 2.0))
            assert make_report(load_source(source), UNSIMULATED).findings[0].code == "workers-saturated"

    def test_standby_alone_gives_not_leader_finding(self) -> None:
        body = b"leader_election_master_status 0\nprocess_start_time_seconds 1\nprocess_cpu_seconds_total 1\n"
        with serving(answer(body)) as server:
            source = make_source(server, clock=FastClock(), plan=ScrapePlan(60.0, 2.0))
            report = make_report(load_source(source), UNSIMULATED)
        assert report.findings[0].code == "not-leader"
        assert (source.log(), source.changes(), source.log_lines) == ((), (), 0)


class MetricsOnly(RecordingSource):
    """The example without its log and objects."""

    def __init__(self) -> None:
        super().__init__(EXAMPLE / "metrics.om.gz")
