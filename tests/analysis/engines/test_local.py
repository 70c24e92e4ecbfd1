import io
import os
import pickle
import signal
import subprocess
import sys
from collections.abc import Generator
from pathlib import Path

import pytest

from advisor._legacy.functions import run_forecast
from advisor.analysis.engines import local
from advisor.analysis.engines.base import TaskOutcome, TaskTimeoutError, pack_outcome
from advisor.analysis.engines.local import LocalEngine, cores
from advisor.analysis.engines.worker import READY, serve
from advisor.analysis.whatif.forecast import forecast_weight
from advisor.errors import AdvisorError
from fakes.waiting import until
from tests.analysis.engines.material import DIES, HANGS, RAISES, SUM, broken, tasks
from tests.support import skip_unless_linux


@pytest.fixture
def _at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start workers after the first task, however short it was."""
    monkeypatch.setattr(local, "WORTH_SECONDS", 0.0)


def children() -> set[int]:
    """Return the ids of child processes that are not yet reaped."""
    skip_unless_linux()
    return {int(pid) for pid in Path(f"/proc/{os.getpid()}/task/{os.getpid()}/children").read_text().split()}


@pytest.mark.usefixtures("_at_once")
@pytest.mark.long
def test_worker_processes_match_inline_results() -> None:
    batch = tasks()
    progress: list[tuple[int, int]] = []
    pairs = list(LocalEngine(2).run(run_forecast, batch, lambda done, of: progress.append((done, of))))
    assert sorted(place for place, _ in pairs) == list(range(len(batch)))
    assert dict(pairs) == {place: run_forecast(task) for place, task in enumerate(batch)}
    assert progress == [(done, len(batch)) for done in range(1, len(batch) + 1)]


@pytest.mark.parametrize(("engine", "worth"), [(LocalEngine(1), 0.0), (LocalEngine(4), 1e9)])
def test_one_worker_or_little_work_runs_inline(
    engine: LocalEngine, worth: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise AssertionError("a process was started")

    monkeypatch.setattr(local, "WORTH_SECONDS", worth)
    monkeypatch.setattr(subprocess, "Popen", refuse)
    assert [place for place, _ in engine.run(run_forecast, tasks(3))] == [0, 1, 2]
    assert list(engine.run(run_forecast, [])) == []


@pytest.mark.usefixtures("_at_once")
@pytest.mark.long
def test_task_error_propagates_and_ends_workers() -> None:
    before = children()
    found: list[tuple[int, object]] = []
    running = LocalEngine(2).run(eval, [SUM, SUM, RAISES, SUM, SUM])
    with pytest.raises(ValueError, match="seven"):
        found.extend(running)
    assert (0, 45) in found
    assert children() == before


@pytest.mark.usefixtures("_at_once")
@pytest.mark.long
def test_closing_ends_the_workers() -> None:
    before = children()
    running = LocalEngine(2).run(eval, [SUM] * 20)
    assert isinstance(running, Generator)
    next(running)
    next(running)
    assert len(children() - before) == 2
    running.close()
    assert children() == before


@pytest.mark.usefixtures("_at_once")
@pytest.mark.long
def test_killed_worker_is_an_error_with_its_signal() -> None:
    before = children()
    running = LocalEngine(2).run(eval, [SUM, SUM, HANGS, HANGS])
    next(running)
    next(running)
    for pid in children() - before:
        os.kill(pid, signal.SIGKILL)
    with pytest.raises(AdvisorError, match=r"worker .*signal 9"):
        list(running)
    assert children() == before


_PROGRAM = """
from advisor.analysis.engines import local
local.WORTH_SECONDS = 0.0
done = 0
try:
    for _ in local.LocalEngine(2).run(eval, ["__import__('time').sleep(0.05)"] * 4000):
        done += 1
        if done == 2:
            print("running", flush=True)
except KeyboardInterrupt:
    print("interrupted", done, flush=True)
"""


@pytest.mark.parametrize("sent", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
@pytest.mark.long
def test_workers_end_when_the_parent_is_signalled(sent: signal.Signals) -> None:
    skip_unless_linux()
    with subprocess.Popen([sys.executable, "-c", _PROGRAM], stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "running\n"
        listed = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text(encoding="utf-8")
        workers = [int(pid) for pid in listed.split()]
        assert len(workers) == 2
        process.send_signal(sent)
        rest = process.stdout.read()
    assert rest.startswith("interrupted") == (sent is signal.SIGINT)
    until(lambda: not any(Path(f"/proc/{pid}").exists() for pid in workers))


def test_worker_returns_results_and_errors_until_input_ends() -> None:
    batch = [tasks(1)[0], broken()]
    questions = io.BytesIO(pickle.dumps((run_forecast, batch)) + pickle.dumps(0) + pickle.dumps(1))
    answers = io.BytesIO()
    serve(questions, answers)
    answers.seek(0)
    assert answers.read(1) == READY
    assert pickle.load(answers) == TaskOutcome(value=run_forecast(batch[0]))
    outcome: TaskOutcome[object] = pickle.load(answers)
    with pytest.raises(AttributeError):
        outcome.get()


class OddError(Exception):
    """An exception that cannot be unpickled."""

    def __init__(self, one: str, two: str) -> None:
        super().__init__(one + two)


@pytest.mark.parametrize("outcome", [TaskOutcome(error=OddError("so", "odd")), TaskOutcome(value=lambda: "so odd")])
def test_unpicklable_outcome_becomes_a_runtime_error(outcome: TaskOutcome[object]) -> None:
    found: TaskOutcome[object] = pickle.loads(pack_outcome(outcome))
    with pytest.raises(RuntimeError, match=r"soodd|pickle"):
        found.get()


def test_forecast_weight_grows_with_draws() -> None:
    assert [forecast_weight(task) for task in (*tasks(1), *tasks(1, draws=3))] == [2.0, 4.0]


@pytest.mark.parametrize("workers", [1, 2])
@pytest.mark.long
def test_failing_task_does_not_stop_others(workers: int) -> None:
    before = children()
    batch = [SUM, RAISES, DIES, SUM, HANGS, SUM]
    found = dict(LocalEngine(workers).attempt(eval, batch, [20.0, 20.0, 20.0, 20.0, 0.2, 20.0]))
    assert sorted(found) == [0, 1, 2, 3, 4, 5]
    assert [found[place].value for place in (0, 3, 5)] == [45, 45, 45]
    assert isinstance(found[1].error, ValueError)
    assert "ended with signal 9" in str(found[2].error)
    assert isinstance(found[4].error, TaskTimeoutError)
    assert "0.2 s" in str(found[4].error)
    assert children() == before


@pytest.mark.long
def test_closing_attempts_ends_hanging_workers() -> None:
    before = children()
    running = LocalEngine(2).attempt(eval, [SUM, HANGS, HANGS], [60.0] * 3)
    next(running)
    running.close()
    assert children() == before


def test_attempting_no_tasks_returns_nothing() -> None:
    assert list(LocalEngine(2).attempt(eval, [], [])) == []


def test_core_count_falls_back_to_cpu_count(monkeypatch: pytest.MonkeyPatch) -> None:
    assert cores() >= 1
    monkeypatch.delattr(os, "sched_getaffinity", raising=False)
    monkeypatch.setattr(os, "cpu_count", lambda: 3)
    assert cores() == 3
