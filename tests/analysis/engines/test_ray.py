"""The Ray engine: without Ray, and with a fake; real_ray.py has the real one."""

import sys
from collections.abc import Generator

import pytest

from advisor._legacy.functions import run_forecast
from advisor.analysis.engines.base import ENGINES, EngineUnavailableError, TaskTimeoutError, get_engine
from advisor.analysis.engines.local import LocalEngine
from advisor.errors import UnknownNameError
from tests.analysis.engines.fake_ray import FakeRay
from tests.analysis.engines.material import HANGS, RAISES, SUM, tasks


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
    batch, progress = tasks(3), []
    found = list(get_engine("ray", workers=2).run(run_forecast, batch, lambda done, of: progress.append((done, of))))
    assert [place for place, _ in found] == [1, 2, 0]
    assert dict(found) == {place: run_forecast(task) for place, task in enumerate(batch)}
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
    batch = [SUM, RAISES, HANGS, SUM, SUM]
    found = dict(get_engine("ray", workers=2).attempt(eval, batch, [20.0, 20.0, 0.2, 20.0, 20.0]))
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
