"""The Ray engine: without Ray, with a fake, and with the real one if installed."""

import importlib.util
import sys
from collections.abc import Callable, Generator, Sequence
from typing import NamedTuple

import pytest

from advisor._legacy.functions import run_forecast
from advisor.analysis.engines.base import ENGINES, EngineUnavailableError, TaskTimeoutError, get_engine
from advisor.analysis.engines.local import LocalEngine
from advisor.errors import UnknownNameError
from tests.engines.material import HANGS, RAISES, SUM, tasks

needs_ray = pytest.mark.skipif(importlib.util.find_spec("ray") is None, reason="Ray is not installed")


class Ref(NamedTuple):
    """A requested task with its index."""

    place: int
    value: object


class FakeRay:
    """Runs at once what it is given, and says that the last task is done first."""

    def __init__(self, *, is_up: bool) -> None:
        self.is_up = is_up
        self.cancelled: list[Ref] = []
        self.started: dict[str, object] | None = None
        self.stopped = False
        self.lost: set[int] = set()
        self.most_waiting = 0

    def is_initialized(self) -> bool:
        """Whether somebody has started it."""
        return self.is_up

    def init(self, **options: object) -> None:
        """Start."""
        self.started = options

    def shutdown(self) -> None:
        """Stop."""
        self.stopped = True

    def put(self, value: object) -> object:
        """Keep a value."""
        return value

    def remote(self, **_: object) -> Callable[[Callable[..., object]], "Remote"]:
        """Make a function one that runs elsewhere."""
        return Remote

    def wait(self, waiting: Sequence[Ref], *, num_returns: int) -> tuple[list[Ref], list[Ref]]:
        """What is done, and what is not."""
        self.most_waiting = max(self.most_waiting, len(waiting))
        return list(waiting[-num_returns:]), []

    def get(self, one: Ref) -> object:
        """What a task came to."""
        if one.place in self.lost:
            raise RuntimeError("the node is gone")
        assert isinstance(one.value, Held)
        return one.value.value

    def cancel(self, one: Ref, *, force: bool) -> None:
        """End a task."""
        assert force
        self.cancelled.append(one)


class Remote:
    """A function that runs elsewhere."""

    def __init__(self, function: Callable[..., object]) -> None:
        self.function = function

    def remote(self, shared: object, place: int, seconds: float | None) -> Ref:
        """Ask for it."""
        return Ref(place, Held(self.function(shared, place, seconds)))


class Held:
    """Any value as one that can be a key."""

    def __init__(self, value: object) -> None:
        self.value = value


def test_missing_ray_is_usage_error_with_install_hint(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "ray", None)
    with pytest.raises(EngineUnavailableError) as error:
        get_engine("ray")
    assert "pip install '.[ray]'" in error.value.hint
    assert error.value.exit_code == 2


@pytest.mark.parametrize("is_up", [False, True])
def test_tasks_return_as_they_finish_and_only_own_ray_is_stopped(
    *, is_up: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake = FakeRay(is_up=is_up)
    monkeypatch.setitem(sys.modules, "ray", fake)
    made, progress = tasks(3), []
    found = list(get_engine("ray", workers=2).run(run_forecast, made, lambda done, of: progress.append((done, of))))
    assert [place for place, _ in found] == [1, 2, 0]
    assert dict(found) == {place: run_forecast(task) for place, task in enumerate(made)}
    assert progress == [(1, 3), (2, 3), (3, 3)]
    assert (fake.started is None, fake.stopped) == (is_up, not is_up)
    assert fake.started is None or fake.started["num_cpus"] == 2


def test_closing_cancels_running_tasks(monkeypatch: pytest.MonkeyPatch) -> None:
    fake = FakeRay(is_up=True)
    monkeypatch.setitem(sys.modules, "ray", fake)
    running = get_engine("ray").run(run_forecast, tasks(3))
    assert isinstance(running, Generator)
    next(running)
    running.close()
    assert len(fake.cancelled) == 2


def test_failing_task_does_not_stop_others(monkeypatch: pytest.MonkeyPatch) -> None:
    fake = FakeRay(is_up=True)
    fake.lost = {4}
    monkeypatch.setitem(sys.modules, "ray", fake)
    made = [SUM, RAISES, HANGS, SUM, SUM]
    found = dict(get_engine("ray", workers=2).attempt(eval, made, [20.0, 20.0, 0.2, 20.0, 20.0]))
    assert [found[place].value for place in (0, 3)] == [45, 45]
    assert isinstance(found[1].error, ValueError)
    assert isinstance(found[2].error, TaskTimeoutError)
    assert str(found[4].error) == "the node is gone"
    assert fake.most_waiting == 2


def test_unknown_engine_error_lists_known_names() -> None:
    assert ENGINES == ("local", "ray")
    assert isinstance(get_engine("local"), LocalEngine)
    with pytest.raises(UnknownNameError, match="local, ray"):
        get_engine("fortran")


@needs_ray
@pytest.mark.filterwarnings("default")
def test_real_ray_reports_failures_like_local_engine() -> None:
    made, seconds = [SUM, RAISES, HANGS, SUM], [60.0, 60.0, 1.0, 60.0]
    for engine in (get_engine("ray", workers=2), LocalEngine(2)):
        found = dict(engine.attempt(eval, made, seconds))
        assert [found[place].value for place in (0, 3)] == [45, 45]
        assert isinstance(found[1].error, ValueError)
        assert isinstance(found[2].error, TaskTimeoutError)


@needs_ray
@pytest.mark.filterwarnings("default")
def test_real_ray_matches_local_results() -> None:
    made = tasks(4)
    assert dict(get_engine("ray", workers=2).run(run_forecast, made)) == dict(LocalEngine(1).run(run_forecast, made))
