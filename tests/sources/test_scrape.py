import signal
import threading
from collections.abc import Callable
from contextlib import ExitStack

import pytest

from advisor.analysis import Options, load_source, make_report
from advisor.errors import InputNotFoundError
from advisor.model.source_data import SeriesStore
from advisor.signals.series_names import SELECTION
from advisor.sources import scraping as scraping_module
from advisor.sources.endpoint import Access, Endpoint
from advisor.sources.recording import RecordingSource
from advisor.sources.scraping import (
    Clock,
    Fetch,
    ScrapePlan,
    ScrapeSource,
    Scraping,
    SilentReporter,
    distinguish_endpoints,
)
from tests.sources.servers import (
    EXAMPLE,
    FastClock,
    Handler,
    Server,
    answer,
    hang,
    send,
    sequence,
    serving,
    snapshots,
)

UP = b"workqueue_depth 1\n"
QUICK = ScrapePlan(0.2, 0.05)


def interrupt_at(update: int, number: signal.Signals = signal.SIGINT) -> Callable[["RecordedProgress"], None]:
    """Send this process a signal after a number of updates."""

    def act(reporter: "RecordedProgress") -> None:
        if len(reporter.updates) == update:
            signal.raise_signal(number)

    return act


class RecordedProgress:
    """Records the progress, and calls a function each time."""

    def __init__(self, on_update: Callable[["RecordedProgress"], object] = lambda _: None) -> None:
        self.said: list[str] = []
        self.updates: list[str] = []
        self._on_update = on_update

    def say(self, text: str) -> None:
        """Remember a line."""
        self.said.append(text)

    def update(self, text: str) -> None:
        """Remember a state."""
        self.updates.append(text)
        self._on_update(self)


def source_of(
    *servers: Server, plan: ScrapePlan = QUICK, clock: Clock | None = None, reporter: RecordedProgress | None = None
) -> ScrapeSource:
    """A source on some servers."""
    endpoints = distinguish_endpoints([server.endpoint for server in servers])
    return ScrapeSource(endpoints, Access(), plan, reporter=reporter, clock=clock)


def times_of(store: SeriesStore) -> dict[str, list[float]]:
    """Times of the queue's depth, by instance."""
    return {series.labels["instance"]: list(series.times) for series in store.get("workqueue_depth")}


def notes_of(source: ScrapeSource) -> list[str]:
    """What the report will say of the scraping."""
    return [note.message for note in source.notes]


class TestSchedule:
    def test_ticks(self) -> None:
        """One scrape at the start and one each interval, whatever floats make of it."""
        assert ScrapePlan(0.3, 0.1).ticks == 4
        assert ScrapePlan(300.0, 2.0).ticks == 151

    def test_a_time_out_is_shorter_than_the_interval(self) -> None:
        """And never longer than ten seconds."""
        assert ScrapePlan(10.0, 2.0).timeout == pytest.approx(1.8)
        assert ScrapePlan(600.0, 60.0).timeout == 10.0

    @pytest.mark.parametrize(("seconds", "interval", "error"), [(1.0, 2.0, "two scrapes"), (1e6, 1.0, "at most 50000")])
    def test_impossible_plans(self, seconds: float, interval: float, error: str) -> None:
        """Too few and too many scrapes are refused."""
        with pytest.raises(ValueError, match=error):
            ScrapePlan(seconds, interval)

    def test_it_does_not_drift(self) -> None:
        """What a scrape takes is taken off the pause that follows."""

        class Slow(FastClock):
            def monotonic(self) -> float:
                """Each look takes its time."""
                self.move(0.01)
                return self.now

        clock = Slow()
        with serving(answer(UP)) as server:
            store = source_of(server, plan=ScrapePlan(20.0, 2.0), clock=clock).series(SELECTION)
        (times,) = times_of(store).values()
        assert [round(time - times[0], 3) for time in times] == [2.0 * tick for tick in range(11)]
        assert 19.0 < sum(clock.pauses) < 20.0

    def test_a_jump_of_the_wall_clock_changes_no_order(self) -> None:
        """Times follow the first wall time by the monotonic clock."""
        with serving(answer(UP)) as server:
            clock = FastClock(jumps={2: -3600.0, 4: 7200.0})
            store = source_of(server, plan=ScrapePlan(10.0, 2.0), clock=clock).series(SELECTION)
        (times,) = times_of(store).values()
        assert [round(time - times[0], 3) for time in times] == [0.0, 2.0, 4.0, 6.0, 8.0, 10.0]

    def test_what_comes_too_late_is_left_out(self) -> None:
        """After something that took longer than its time-out, missed scrapes are gaps, not shifted."""

        class Stalled(FastClock):
            def pause(self, stop: threading.Event, seconds: float) -> bool:
                """The third pause takes much longer."""
                stopped = super().pause(stop, seconds)
                if len(self.pauses) == 3:
                    self.move(5.0)
                return stopped

        with serving(answer(UP)) as server:
            source = source_of(server, plan=ScrapePlan(12.0, 2.0), clock=Stalled())
            (times,) = times_of(source.series(SELECTION)).values()
        assert [round(time - times[0]) for time in times] == [0, 2, 10, 12]
        assert notes_of(source) == ["3 of 7 scrapes failed, the last one: it could not begin in time"]


class TestReplicas:
    def test_instances_are_told_apart(self) -> None:
        """Each address is an instance, and all share the times."""
        with serving(answer(UP)) as one, serving(answer(UP)) as other:
            source = source_of(one, other, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            found = times_of(source.series(SELECTION))
        assert found.keys() == {one.endpoint.instance, other.endpoint.instance}
        assert len({tuple(times) for times in found.values()}) == 1

    def test_one_that_hangs_delays_no_other(self) -> None:
        """The schedule of one endpoint holds whatever another does."""
        with serving(answer(UP)) as good, serving(hang) as bad:
            source = source_of(good, bad, plan=ScrapePlan(0.8, 0.2))
            (times,) = times_of(source.series(SELECTION)).values()
        assert len(times) >= 4
        assert notes_of(source)[-1] == "5 of 5 scrapes failed, the last one: no whole answer within 0.18 s"

    def test_two_paths_of_one_address(self) -> None:
        """The path tells apart what the address does not; the same twice is refused."""
        urls = ("http://a/x", "http://a/y", "http://b")
        assert [one.instance for one in distinguish_endpoints([Endpoint.parse(url) for url in urls])] == [
            "a:80/x",
            "a:80/y",
            "b:80",
        ]
        with pytest.raises(ValueError, match="given twice"):
            distinguish_endpoints([Endpoint.parse("http://a"), Endpoint.parse("http://a:80/metrics")])

    def test_several_processes_behind_one_address(self) -> None:
        """A Service that answers for all replicas by turns is noticed."""
        bodies = [UP + b"process_start_time_seconds %d\n" % start for start in (5, 7, 5, 7)]
        with serving(sequence(bodies)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            source.series(SELECTION)
        assert notes_of(source) == ["several processes answered by turns; give each Pod's own address instead"]

    def test_a_restart_is_no_second_process(self) -> None:
        """A start that changes once is a restart."""
        bodies = [UP + b"process_start_time_seconds %d\n" % start for start in (5, 5, 7, 7)]
        with serving(sequence(bodies)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            source.series(SELECTION)
        assert notes_of(source) == []


def scraping_with(fetch: Fetch) -> Scraping:
    """A run whose endpoint is read by a function."""
    endpoints = [Endpoint.parse("http://a")]
    return Scraping(endpoints, Access(), QUICK, None, reporter=SilentReporter(), clock=Clock(), fetch=fetch)


class TestFailures:
    def test_failed_scrapes_are_gaps(self) -> None:
        """A failure leaves a gap and a note with its number and the last reason."""

        def behave(handler: Handler) -> None:
            failing = len(handler.server.requests) in (2, 3)
            send(handler, UP, 503 if failing else 200)

        with serving(behave) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(8.0, 2.0))
            (times,) = times_of(source.series(SELECTION)).values()
        assert [round(time - times[0]) for time in times] == [0, 6, 8]
        assert notes_of(source) == ["2 of 5 scrapes failed, the last one: status 503 Service Unavailable"]

    def test_no_partial_answer_is_used(self) -> None:
        """OpenMetrics without its end marker is cut off, and nothing of it counts."""
        whole = answer(UP + b"# EOF\n", kind="application/openmetrics-text")
        cut = answer(UP, kind="application/openmetrics-text")
        with serving(lambda handler: (cut if len(handler.server.requests) == 2 else whole)(handler)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(6.0, 2.0))
            (times,) = times_of(source.series(SELECTION)).values()
        assert len(times) == 3
        assert "does not end with # EOF" in notes_of(source)[0]

    def test_malformed_lines_are_counted(self) -> None:
        """Lines that cannot be read are said once, with their number."""
        with serving(answer(UP + b"workqueue_depth x\n")) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(4.0, 2.0))
            source.series(SELECTION)
        assert notes_of(source) == ["malformed lines skipped: 3"]

    def test_when_all_fail_it_is_an_error(self) -> None:
        """It ends after a few attempts, without waiting for the whole time, with address and last reason."""
        with serving(answer(b"", 404)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(3000.0, 2.0))
            with pytest.raises(InputNotFoundError, match="status 404 Not Found") as failed:
                source.series(SELECTION)
        assert failed.value.where == server.url
        assert "the last one" in failed.value.message

    def test_a_few_failures_are_an_error_too(self) -> None:
        """Also where the time was over before."""
        with serving(answer(b"<html>", kind="")) as server, pytest.raises(InputNotFoundError, match="of 2, the last"):
            source_of(server, clock=FastClock(), plan=ScrapePlan(2.0, 2.0)).series(SELECTION)

    def test_a_fault_of_this_program_is_not_hidden(self) -> None:
        """What nobody expected in a thread comes up where it is seen."""

        def broken(*_: object) -> None:
            raise RuntimeError("bug")

        with pytest.raises(RuntimeError, match="bug"):
            scraping_with(broken).run(lambda *_: None)

    def test_a_thread_that_never_ends_is_left_behind(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Where even the time-out fails, as for a name server that hangs, the whole still ends."""
        released = threading.Event()

        def stuck(*_: object) -> str:
            released.wait()
            return ""

        monkeypatch.setattr(scraping_module, "_GRACE_SECONDS", 0.05)
        try:
            with pytest.raises(InputNotFoundError, match="no answer came at all"):
                scraping_with(stuck).run(lambda *_: None)
        finally:
            released.set()

    def test_invented_series_do_not_fill_the_memory(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Beyond a number of series, new ones are skipped and counted."""
        monkeypatch.setattr(scraping_module, "_MOST_SERIES", 3)
        bodies = [b'workqueue_depth{x="%d"} 1\nworkqueue_depth 1\n' % number for number in range(5)]
        with serving(sequence(bodies)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(8.0, 2.0))
            store = source.series(SELECTION)
        assert len(store.get("workqueue_depth")) == 3
        assert notes_of(source) == ["samples of more than 3 series skipped: 3"]


class TestEndingEarly:
    @pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
    def test_a_signal_ends_it_and_keeps_what_is_there(self, number: signal.Signals) -> None:
        """What was collected until the signal is delivered, with a note; afterwards signals do what they did."""
        before = signal.getsignal(number)
        reporter = RecordedProgress(interrupt_at(3, number))
        with serving(answer(UP)) as server:
            source = source_of(server, plan=ScrapePlan(600.0, 0.02), reporter=reporter)
            (times,) = times_of(source.series(SELECTION)).values()
        assert len(times) >= 3
        assert notes_of(source)[0] == "ended early after 0 s of 600 s"
        assert reporter.said[-1].startswith("ended early after 0 s of 600 s; scrapes that succeeded: ")
        assert signal.getsignal(number) is before

    def test_the_second_signal_is_as_usual(self) -> None:
        """A second Ctrl-C, while answers are awaited, interrupts."""
        reporter = RecordedProgress(lambda _: signal.raise_signal(signal.SIGINT))
        with serving(answer(UP)) as server, pytest.raises(KeyboardInterrupt):
            source_of(server, plan=ScrapePlan(60.0, 0.02), reporter=reporter).series(SELECTION)

    def test_before_the_first_answer(self) -> None:
        """Nothing came, and that is said."""
        reporter = RecordedProgress(interrupt_at(1))
        with serving(hang) as server, pytest.raises(InputNotFoundError, match="no scrape succeeded of 0"):
            load_source(source_of(server, plan=ScrapePlan(600.0, 60.0), reporter=reporter))

    def test_outside_the_main_thread_signals_are_left_alone(self) -> None:
        """Another thread can scrape too; it cannot be ended by a signal."""
        found: list[SeriesStore] = []
        with serving(answer(UP)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(4.0, 2.0))
            thread = threading.Thread(target=lambda: found.append(source.series(SELECTION)))
            thread.start()
            thread.join()
        assert len(found[0].get("workqueue_depth")[0]) == 3


class TestWhole:
    def test_it_tells_how_it_goes(self) -> None:
        """A line at the start and one at the end; in between what holds now."""
        reporter = RecordedProgress()
        with serving(answer(UP)) as server:
            source_of(server, clock=FastClock(), plan=ScrapePlan(8.0, 2.0), reporter=reporter).series(SELECTION)
        assert reporter.said == [
            f"scraping {server.url} every 2 s for 8 s; Ctrl-C ends it early",
            "scrapes that succeeded: 5, that failed: 0",
        ]
        assert any("succeeded: 3, failed: 0" in text for text in reporter.updates)

    def test_the_same_operator_gives_the_same_figures_as_its_recording(self) -> None:
        """What a recorded operator served, scraped again, gives the recording's own figures."""
        with serving(sequence(snapshots())) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(36.0, 2.0))
            live = make_report(load_source(source), Options())
        recording = make_report(load_source(MetricsOnly()), Options())
        assert live.source.kind == "scrape"
        assert live.findings[0].code == recording.findings[0].code == "workers-saturated"
        assert live.figures.keys() <= recording.figures.keys()
        name = "controllers.raycluster.reconcile_seconds_mean"
        assert live.figures[name].value == pytest.approx(recording.figures[name].value, rel=0.05)

    def test_a_standby_is_told_from_the_leader(self) -> None:
        """A replica that does not lead takes nothing from what the leader shows."""
        standby = b'leader_election_master_status 0\nprocess_start_time_seconds 1\nworkqueue_depth{controller="x"} 0\n'
        with ExitStack() as stack:
            leader, other = (stack.enter_context(serving(each)) for each in (sequence(snapshots()), answer(standby)))
            source = source_of(leader, other, clock=FastClock(), plan=ScrapePlan(36.0, 2.0))
            assert make_report(load_source(source), Options()).findings[0].code == "workers-saturated"

    def test_a_standby_alone_is_found(self) -> None:
        """Scraping only the replica that waits is said to be that."""
        body = b"leader_election_master_status 0\nprocess_start_time_seconds 1\nprocess_cpu_seconds_total 1\n"
        with serving(answer(body)) as server:
            source = source_of(server, clock=FastClock(), plan=ScrapePlan(60.0, 2.0))
            report = make_report(load_source(source), Options())
        assert report.findings[0].code == "not-leader"
        assert (source.log(), source.changes(), source.log_lines) == ((), (), 0)


class MetricsOnly(RecordingSource):
    """The example without its log and objects."""

    def __init__(self) -> None:
        super().__init__(EXAMPLE / "metrics.om.gz")
