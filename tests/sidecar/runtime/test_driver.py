"""A controller on real threads; ids in names are those of tests/simulator/queueing/conformance.toml."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue

import pytest

from advisor.sidecar.runtime.driver import Driver
from advisor.simulator.queueing.outcome import ReconcileError, Result, TerminalError
from advisor.simulator.queueing.types import AddOptions
from fakes.waiting import until
from tests.sidecar.runtime.running_driver import LONG, running


class Script:
    """A reconciler that follows scripted steps, then succeeds.

    It returns a number, raises an exception and waits for an event.
    """

    def __init__(self, *steps: float | Exception | threading.Event) -> None:
        self.steps = list(steps)
        self.calls: SimpleQueue[str] = SimpleQueue()

    def __call__(self, key: str) -> float | None:
        step = self.steps.pop(0) if self.steps else None
        self.calls.put(key)
        if isinstance(step, Exception):
            raise step
        if isinstance(step, threading.Event):
            step.wait(LONG)
            return None
        return step

    def take(self, count: int = 1) -> list[str]:
        return [self.calls.get(timeout=LONG) for _ in range(count)]


@pytest.fixture(autouse=True)
def _no_thread_is_left() -> Iterator[None]:
    yield
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("x-")]


def test_ct_19_21_26_keys_of_any_thread_are_reconciled() -> None:
    script, keys = Script(), [f"k{number:02}" for number in range(20)]
    with running(Driver("x", script)) as driver, ThreadPoolExecutor(4) as pool:
        list(pool.map(driver.add, keys))
        assert sorted(script.take(20)) == keys
    assert driver.snapshot().reconciles[Result.SUCCESS] == 20


def test_ct_18_49_workers_wait_for_every_initial_list() -> None:
    script = Script()
    with running(Driver("x", script, sources=("RayCluster", "Pod"))) as driver:
        driver.add("old", "old", options=AddOptions(priority=-100))
        driver.mark_synced("RayCluster")
        driver.add("new")
        assert sum(level.depth for level in driver.snapshot().by_priority.values()) == 2
        driver.mark_synced("Pod")
        assert script.take(2) == ["new", "old"]


def test_ct_03_04_errors_are_logged_and_retried_unless_terminal(caplog: pytest.LogCaptureFixture) -> None:
    script = Script(ReconcileError("no"), KeyError("x"), TerminalError("never"))
    with running(Driver("x", script)) as driver:
        driver.add("k")
        assert script.take(3) == ["k"] * 3
        until(lambda: driver.snapshot().errors == 3)
    snapshot = driver.snapshot()
    assert (snapshot.panics, snapshot.terminal_errors, snapshot.retries) == (1, 1, 2)
    assert [(record.levelname, record.args) for record in caplog.records] == [("ERROR", ("x", "k"))] * 3


@pytest.mark.parametrize("seconds", [0.0, 0.01])
def test_ct_01_requeue_after_runs_before_a_later_timer(seconds: float) -> None:
    script = Script(3600.0, seconds)
    with running(Driver("x", script)) as driver:
        driver.add("late", "soon")
        assert script.take(3) == ["late", "soon", "soon"]
    assert driver.snapshot().reconciles[Result.REQUEUE_AFTER] == 2


def test_workers_run_in_parallel_but_not_on_one_key() -> None:
    released = threading.Event()
    script = Script(released)
    with running(Driver("x", script, workers=2)) as driver:
        driver.add("a")
        assert script.take() == ["a"]
        driver.add("a", "b")
        assert script.take() == ["b"]
        until(lambda: driver.snapshot().longest_running_ns > 0)
        released.set()
        assert script.take() == ["a"]


def test_stop_finishes_running_reconcile_and_starts_no_more() -> None:
    released = threading.Event()
    script = Script(released)
    with running(Driver("x", script)) as driver:
        driver.add("a", "b")
        assert script.take() == ["a"]
        assert not driver.stop(0.01)
        driver.add("c")
        released.set()
    assert script.calls.empty()
    assert driver.snapshot().reconciles[Result.SUCCESS] == 1


def test_ct_15_a_stop_during_the_sync_is_no_error() -> None:
    script = Script()
    with running(Driver("x", script, sources=("Pod",))) as driver:
        driver.add("k")
    assert script.calls.empty()


def test_cf_09_never_starting_creates_no_thread() -> None:
    assert Driver("x", Script()).stop(0.0)
