"""The scheduler's threads: isolation, time limits and shutdown."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

import pytest

from advisor.errors import InputNotFoundError
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFailure
from advisor.service.configuration.settings import ScheduleSettings
from advisor.service.scheduling.scheduler import Scheduler, Target
from fakes.reports import example
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions

QUICK = ScheduleSettings(interval_seconds=0.05, jitter_ratio=0.0, at_a_time=2, longest_pause_seconds=0.05)


@dataclass
class FakeTarget:
    """A target that calls ``act`` and counts its analyses."""

    name: str
    act: Callable[[threading.Event], Report]
    limit_seconds: float = 30.0
    retry_seconds: float | None = None
    begins: int = 0

    def analyse(self, stop: threading.Event) -> Report:
        self.begins += 1
        return self.act(stop)


@dataclass
class FakeDiscovery:
    """A discovery target that returns ``targets`` or raises ``error``."""

    name: str
    targets: list[Target]
    limit_seconds: float = 30.0
    retry_seconds: float | None = None
    error: Exception | None = None
    looks: int = 0

    def analyse(self, stop: threading.Event) -> tuple[Target, ...]:
        self.looks += 1
        if self.error is not None:
            raise self.error
        return tuple(self.targets)


@dataclass
class RecordingSink:
    reports: list[tuple[str, float, Report]] = field(default_factory=list)
    failures: list[tuple[str, float, FleetFailure]] = field(default_factory=list)
    error: Exception | None = None

    def report(self, operator: str, time: float, report: Report) -> None:
        self.reports.append((operator, time, report))
        if self.error is not None:
            raise self.error

    def failure(self, operator: str, time: float, failure: FleetFailure) -> None:
        self.failures.append((operator, time, failure))


def succeed(_stop: threading.Event) -> Report:
    return example()


def fail(_stop: threading.Event) -> Report:
    raise InputNotFoundError("nobody answers", where="http://x", hint="look")


@contextmanager
def run_scheduler(
    *targets: Target, rules: ScheduleSettings = QUICK, sink: RecordingSink | None = None
) -> Iterator[tuple[Scheduler, RecordingSink]]:
    sink = sink or RecordingSink()
    scheduler = Scheduler(rules, sink, lambda: 0.0)
    scheduler.replace(targets)
    scheduler.start()
    try:
        yield scheduler, sink
    finally:
        scheduler.stop(HANG_SECONDS)


def test_reports_reach_the_sink_with_their_start_time() -> None:
    began = time.time()
    target = FakeTarget("eu", succeed)
    with run_scheduler(target) as (scheduler, sink):
        until(lambda: len(sink.reports) >= 3)
        (state,) = scheduler.states()
    names, times, reports = zip(*sink.reports, strict=True)
    assert set(names) == {"eu"}
    assert reports[0] is example()
    assert list(times) == sorted(times)
    assert began - 1.0 <= times[0] <= time.time()
    assert (state.failures, state.failures_total, state.last_failure) == (0, 0, None)
    assert state.last_success is not None
    assert abs(state.next_due - time.time()) < HANG_SECONDS
    assert state.last_duration_seconds is not None


def test_failure_is_logged_once_with_its_hint_and_so_is_its_end(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    target = FakeTarget("eu", fail)
    with run_scheduler(target) as (_, sink):
        until(lambda: len(sink.failures) >= 3)
        target.act = succeed
        until(lambda: len(sink.reports) >= 2)
    assert caplog.messages == [
        "eu: its analysis failed: http://x: nobody answers (look)",
        "eu: its analysis works again",
    ]


def test_failures_are_reported_and_counted(caplog: pytest.LogCaptureFixture) -> None:
    def faulty(_stop: threading.Event) -> Report:
        raise ZeroDivisionError("a fault")

    with run_scheduler(FakeTarget("eu", fail), FakeTarget("us", faulty)) as (scheduler, sink):
        until(lambda: len({name for name, _, _ in sink.failures}) == 2 and len(sink.failures) > 3)
        eu, us = scheduler.states()
    failures = {name: failure for name, _, failure in sink.failures}
    assert (failures["eu"].error, failures["eu"].where, failures["eu"].hint, failures["eu"].exit_code) == (
        "nobody answers",
        "http://x",
        "look",
        3,
    )
    assert failures["us"].error == Mentions("fault ... ZeroDivisionError")
    assert eu.failures == eu.failures_total >= 1
    assert us.last_failure is not None
    assert "ZeroDivisionError" in caplog.text
    assert not sink.reports


def test_hanging_analysis_does_not_block_others() -> None:
    released = threading.Event()

    def hang(_stop: threading.Event) -> Report:
        released.wait(HANG_SECONDS)
        return example()

    one_place = ScheduleSettings(interval_seconds=0.05, jitter_ratio=0.0, at_a_time=1, longest_pause_seconds=0.05)
    stuck, well = FakeTarget("a-stuck", hang, limit_seconds=0.1), FakeTarget("well", succeed)
    with run_scheduler(stuck, well, rules=one_place) as (scheduler, sink):
        until(lambda: len(sink.reports) >= 3 and sink.failures)
        held, _ = scheduler.states()
        assert (held.hangs, held.running_since, held.failures) == (True, None, 1)
        assert [(name, failure.error) for name, _, failure in sink.failures] == [
            ("a-stuck", "not finished within 0.1 s")
        ]
        assert stuck.begins == 1
        released.set()
        until(lambda: stuck.begins >= 2)
    assert "a-stuck" not in {name for name, _, _ in sink.reports[:3]}


def test_timeout_signals_the_analysis_to_stop() -> None:
    def patient(stop: threading.Event) -> Report:
        stop.wait()
        raise InputNotFoundError("stopped")

    slow = FakeTarget("slow", patient, limit_seconds=0.05)
    with run_scheduler(slow) as (_, sink):
        until(lambda: slow.begins >= 3)
    assert {failure.error for _, _, failure in sink.failures} == {"not finished within 0.05 s"}


def test_concurrent_analyses_are_limited() -> None:
    lock, running, most = threading.Lock(), [0], [0]

    def counted(_stop: threading.Event) -> Report:
        with lock:
            running[0] += 1
            most[0] = max(most[0], running[0])
        time.sleep(0.005)
        with lock:
            running[0] -= 1
        return example()

    with run_scheduler(*(FakeTarget(f"t{number}", counted) for number in range(20))) as (_, sink):
        until(lambda: len({name for name, _, _ in sink.reports}) == 20)
    assert most[0] == 2


def test_stop_ends_analyses_without_reporting_them() -> None:
    def patient(stop: threading.Event) -> Report:
        stop.wait()
        raise InputNotFoundError("stopped")

    with run_scheduler(FakeTarget("eu", patient)) as (scheduler, sink):
        until(lambda: scheduler.states()[0].running_since)
        assert scheduler.stop(HANG_SECONDS)
    assert (sink.reports, sink.failures) == ([], [])


def test_stop_returns_false_while_an_analysis_hangs() -> None:
    released = threading.Event()

    def hang(_stop: threading.Event) -> Report:
        released.wait(HANG_SECONDS)
        return example()

    with run_scheduler(FakeTarget("eu", hang)) as (scheduler, sink):
        until(lambda: scheduler.states()[0].running_since)
        assert not scheduler.stop(0.2)
        released.set()
        assert scheduler.stop(HANG_SECONDS)
    assert sink.reports == []


def test_stop_before_start_succeeds() -> None:
    assert Scheduler(QUICK, RecordingSink(), lambda: 0.0).stop()


def test_sink_errors_are_counted_and_analyses_continue() -> None:
    with run_scheduler(FakeTarget("eu", succeed), sink=RecordingSink(error=OSError("no space"))) as (scheduler, sink):
        until(lambda: len(sink.reports) >= 3)
        until(lambda: scheduler.sink_errors >= 3)


def test_reload_keeps_state_of_remaining_targets() -> None:
    first, second, third = FakeTarget("a", succeed), FakeTarget("b", fail), FakeTarget("c", succeed)
    with run_scheduler(first, second) as (scheduler, sink):
        until(lambda: first.begins and len(sink.failures) >= 2)
        scheduler.replace([second, third], rules=QUICK)
        until(lambda: third.begins >= 2)
        b, c = scheduler.states()
        before = first.begins
        assert (b.name, c.name) == ("b", "c")
        assert b.failures_total >= 2
        until(lambda: third.begins >= 4)
        assert first.begins <= before + 1
    assert sink.reports


def test_result_of_removed_target_is_dropped() -> None:
    stopped = threading.Event()

    def patient(stop: threading.Event) -> Report:
        stop.wait()
        stopped.set()
        return example()

    with run_scheduler(FakeTarget("a", patient)) as (scheduler, sink):
        until(lambda: scheduler.states()[0].running_since)
        scheduler.replace([])
        assert stopped.wait(HANG_SECONDS)
        assert scheduler.states() == ()
    assert sink.reports == []


def test_discovery_adds_and_removes_targets() -> None:
    named, a, b = FakeTarget("named", succeed), FakeTarget("store/a", succeed), FakeTarget("store/b", succeed)
    imposter = FakeTarget("named", fail)
    store = FakeDiscovery("store", [a, imposter])
    with run_scheduler(named, store) as (scheduler, sink):
        until(lambda: a.begins >= 2)
        store.targets = [b]
        until(lambda: b.begins >= 2)
        assert [state.name for state in scheduler.states()] == ["named", "store", "store/b"]
        store.error = InputNotFoundError("nobody answers")
        until(lambda: sink.failures)
        before = b.begins
        until(lambda: b.begins >= before + 2)
        scheduler.replace([named, store])
        assert "store/b" in [state.name for state in scheduler.states()]
        scheduler.replace([named])
        assert [state.name for state in scheduler.states()] == ["named"]
    assert {name for name, _, _ in sink.failures} == {"store"}
    assert imposter.begins == 0


def test_operator_counts_as_watched_until_a_search_succeeds_without_it() -> None:
    store = FakeDiscovery(
        "eu/store", [FakeTarget("eu/store/kept", succeed)], error=InputNotFoundError("nobody answers")
    )
    names = ("eu/store/kept", "eu/store/removed", "eu/other")
    assert Scheduler(QUICK, RecordingSink(), lambda: 0.0).is_watched("eu/other")
    with run_scheduler(store) as (scheduler, sink):
        until(lambda: sink.failures)
        assert [scheduler.is_watched(name) for name in names] == [True, True, False]
        store.error = None
        until(lambda: sink.reports)
        assert [scheduler.is_watched(name) for name in names] == [True, False, False]


def test_operator_with_an_incident_stays_when_a_search_no_longer_finds_it() -> None:
    down, other = FakeTarget("store/down", succeed), FakeTarget("store/other", succeed)
    store = FakeDiscovery("store", [down])
    with run_scheduler(store) as (scheduler, _):
        scheduler.has_incident = lambda name: name == down.name
        until(lambda: down.begins)
        store.targets = [other]
        until(lambda: other.begins)
        assert down in scheduler.list_targets()


def test_thread_start_failure_is_retried(monkeypatch: pytest.MonkeyPatch) -> None:
    start = threading.Thread.start
    refused = [0]

    def poor(self: threading.Thread) -> None:
        if self.name.startswith("analysis") and refused[0] < 2:
            refused[0] += 1
            raise RuntimeError("can't start new thread")
        start(self)

    monkeypatch.setattr(threading.Thread, "start", poor)
    with run_scheduler(FakeTarget("eu", succeed)) as (scheduler, sink):
        until(lambda: sink.reports)
        assert scheduler.states()[0].failures_total == 2
