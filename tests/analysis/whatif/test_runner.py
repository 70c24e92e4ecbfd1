import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from advisor.analysis.whatif.candidate_settings import CandidateSettings, parse_candidate
from advisor.analysis.whatif.job_queue import JobQueueRules, Phase
from advisor.analysis.whatif.process import (
    FailureMessage,
    ProgressMessage,
    ResultMessage,
    WhatIfTask,
    WorkerMessage,
    WorkerProcess,
    run,
)
from advisor.analysis.whatif.runner import BusyError, WhatIfRunner
from advisor.simulator.forecast import GridAxes
from fakes.waiting import HANG_SECONDS, until
from tests.service.web.whatif_requests import (
    TINY,
    FakeWorker,
    ManualClock,
    children,
    command,
    make_fake_runner,
    make_snapshot,
    results,
)

RULES = JobQueueRules(at_a_time=1, most_waiting=1, lease_seconds=15.0, limit_seconds=35.0)
NOBODY = (None, None)


def workers(count: int) -> CandidateSettings:
    """Build candidate settings that change only the concurrency."""
    return parse_candidate({"concurrency": str(count)}, make_snapshot().settings)


def task(**changed: object) -> WhatIfTask:
    """Build a real what-if task that finishes quickly."""
    around = GridAxes((1, 4), (100.0,), (), (None,))
    usual = WhatIfTask(
        snapshot=make_snapshot(), candidate=workers(4), around=around, draws=0, draws_around=0, seconds=60.0
    )
    return msgspec.structs.replace(usual, **changed)


@pytest.fixture
def clock() -> ManualClock:
    """A clock that does not advance by itself."""
    return ManualClock()


@pytest.fixture
def stage(clock: ManualClock) -> Iterator[tuple[WhatIfRunner, list[FakeWorker]]]:
    """A started runner and its fake processes, which the test controls."""
    whatifs, processes = make_fake_runner(RULES, clock)
    whatifs.start()
    yield whatifs, processes
    assert whatifs.stop(HANG_SECONDS)
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("what-if")]


Stage = tuple[WhatIfRunner, list[FakeWorker]]


def submit(whatifs: WhatIfRunner, count: int, reader: str = "me") -> str:
    """Submit a what-if run with `count` workers."""
    return whatifs.submit(reader, make_snapshot(), 1.0, workers(count), NOBODY)


def phase(whatifs: WhatIfRunner, name: str) -> Phase | None:
    """Return a run's phase; reading it also renews its lease."""
    found = whatifs.get_run(name)
    return None if found is None else found.phase


class TestRuns:
    def test_run_reports_progress_then_results_and_is_reused(self, stage: Stage) -> None:
        whatifs, processes = stage
        name = submit(whatifs, 4)
        until(lambda: processes)
        assert processes[0].task.candidate == workers(4)
        assert {1, 4} <= set(processes[0].task.around.concurrency)
        processes[0].words.put(ProgressMessage(text="calibrating"))
        until(lambda: (found := whatifs.get_run(name)) is not None and found.step == "calibrating")
        answer, around = results()
        processes[0].words.put(ResultMessage(result=answer))
        until(lambda: (found := whatifs.get_run(name)) is not None and found.answer == answer)
        assert phase(whatifs, name) is Phase.RUNNING
        processes[0].words.put(ResultMessage(result=around, is_around=True))
        processes[0].words.put(None)
        until(lambda: phase(whatifs, name) is Phase.DONE)
        found = whatifs.get_run(name)
        assert found is not None
        assert (found.around, found.error, found.operator) == (around, "", "one")
        assert submit(whatifs, 4) == name
        assert len(processes) == 1

    def test_abandoned_run_is_ended_and_next_one_starts(self, stage: Stage, clock: ManualClock) -> None:
        whatifs, processes = stage
        left = submit(whatifs, 4)
        until(lambda: processes)
        clock.now += 14.0
        stays = submit(whatifs, 8)
        clock.now += 2.0
        until(lambda: processes[0].is_ended)
        until(lambda: len(processes) == 2)
        assert phase(whatifs, left) is Phase.ABANDONED
        assert phase(whatifs, stays) is Phase.RUNNING

    def test_polled_run_times_out_and_keeps_its_partial_result(self, stage: Stage, clock: ManualClock) -> None:
        whatifs, processes = stage
        name = submit(whatifs, 4)
        until(lambda: processes)
        processes[0].words.put(ResultMessage(result=results()[0]))
        until(lambda: whatifs.get_run(name).answer)
        for _ in range(3):
            clock.now += 10.0
            assert phase(whatifs, name) is Phase.RUNNING
        clock.now += 10.0
        until(lambda: processes[0].is_ended)
        found = whatifs.get_run(name)
        assert found is not None
        assert (found.phase, found.answer) == (Phase.TIMED_OUT, results()[0])

    def test_cancelled_runs_stop_and_can_be_resubmitted(self, stage: Stage) -> None:
        whatifs, processes = stage
        name = submit(whatifs, 4)
        until(lambda: processes)
        waiting = submit(whatifs, 8)
        whatifs.cancel(waiting)
        whatifs.cancel(name)
        until(lambda: processes[0].is_ended)
        assert (phase(whatifs, name), phase(whatifs, waiting)) == (Phase.CANCELLED, Phase.CANCELLED)
        assert submit(whatifs, 8) == waiting
        until(lambda: len(processes) == 2)
        assert processes[1].task.candidate.concurrency == 8
        processes[1].finish()
        until(lambda: phase(whatifs, waiting) is Phase.DONE)

    def test_full_queue_is_not_blamed_on_the_client(self, stage: Stage) -> None:
        whatifs, processes = stage
        submit(whatifs, 2)
        until(lambda: processes)
        submit(whatifs, 3)
        with pytest.raises(BusyError, match="too many what-if runs") as caught:
            submit(whatifs, 4)
        assert not caught.value.is_readers

    def test_failed_process_is_reported_and_next_run_starts(self, stage: Stage) -> None:
        whatifs, processes = stage
        name = submit(whatifs, 4)
        until(lambda: processes)
        processes[0].words.put(None)
        until(lambda: phase(whatifs, name) is Phase.FAILED)
        found = whatifs.get_run(name)
        assert found is not None
        assert "its process ended early" in found.error
        other = submit(whatifs, 8)
        until(lambda: len(processes) == 2)
        processes[1].words.put(FailureMessage(error="no load"))
        processes[1].words.put(None)
        until(lambda: phase(whatifs, other) is Phase.FAILED)
        found = whatifs.get_run(other)
        assert found is not None
        assert found.error == "no load"


def test_rate_limit_applies_per_client_to_new_runs(clock: ManualClock) -> None:
    whatifs, _ = make_fake_runner(JobQueueRules(), clock, per_minute=2)
    first = submit(whatifs, 2)
    submit(whatifs, 3)
    with pytest.raises(BusyError, match="too many what-if runs") as caught:
        submit(whatifs, 4)
    assert caught.value.is_readers
    assert caught.value.retry_seconds == pytest.approx(30.0)
    assert submit(whatifs, 2) == first
    submit(whatifs, 4, "somebody else")
    clock.now += 30.0
    submit(whatifs, 5)


def test_oldest_result_is_forgotten(clock: ManualClock) -> None:
    whatifs, processes = make_fake_runner(JobQueueRules(most_waiting=1, most_kept=2), clock)
    whatifs.start()
    names = []
    for count in (2, 3, 4):
        names.append(submit(whatifs, count))
        until(lambda: len(processes) == len(names))
        processes[-1].finish()
        until(lambda: phase(whatifs, names[-1]) is Phase.DONE)
        clock.now += 1.0
    assert [phase(whatifs, name) for name in names] == [None, Phase.DONE, Phase.DONE]
    assert whatifs.stop(HANG_SECONDS)


def test_failure_to_start_process_fails_the_run(clock: ManualClock) -> None:
    def none(_: WhatIfTask) -> FakeWorker:
        raise OSError("no more processes")

    whatifs = WhatIfRunner(RULES, TINY, clock=clock, begin=none)
    whatifs.start()
    name = submit(whatifs, 4)
    until(lambda: phase(whatifs, name) is Phase.FAILED)
    found = whatifs.get_run(name)
    assert found is not None
    assert found.error.endswith(": no more processes")
    assert whatifs.stop(HANG_SECONDS)


def test_failure_to_start_thread_frees_the_slot(clock: ManualClock, monkeypatch: pytest.MonkeyPatch) -> None:
    whatifs, processes = make_fake_runner(RULES, clock)
    whatifs.start()
    start = threading.Thread.start

    def refuse(thread: threading.Thread) -> None:
        if thread.name.startswith("what-if "):
            raise RuntimeError("can't start new thread")
        start(thread)

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        name = submit(whatifs, 4)
        until(lambda: phase(whatifs, name) is Phase.FAILED)
    submit(whatifs, 8)
    until(lambda: processes)
    assert whatifs.stop(HANG_SECONDS)


def test_process_that_starts_after_cancel_is_ended(clock: ManualClock) -> None:
    begins, processes = threading.Event(), list[FakeWorker]()

    def begin(one: WhatIfTask) -> FakeWorker:
        begins.wait(HANG_SECONDS)
        processes.append(FakeWorker(one))
        return processes[-1]

    whatifs = WhatIfRunner(RULES, TINY, clock=clock, begin=begin)
    whatifs.start()
    name = submit(whatifs, 4)
    until(lambda: phase(whatifs, name) is Phase.RUNNING)
    whatifs.cancel(name)
    begins.set()
    until(lambda: processes and processes[0].is_ended)
    assert phase(whatifs, name) is Phase.CANCELLED
    assert whatifs.stop(HANG_SECONDS)


class TestTask:
    def test_task_sends_progress_then_candidate_then_grid(self) -> None:
        messages: list[WorkerMessage] = []
        run(task(), messages.append)
        answer, around = (message for message in messages if isinstance(message, ResultMessage))
        assert [cell.concurrency for cell in answer.result.cells] == [1, 4]
        wait = [cell.estimate("queue_wait_seconds_mean") for cell in answer.result.cells]
        assert wait[0] is not None
        assert wait[1] is not None
        assert wait[1].value < 0.5 * wait[0].value
        assert (answer.is_around, around.is_around, around.result.is_complete) == (False, True, True)
        assert isinstance(messages[0], ProgressMessage)

    @pytest.mark.long
    def test_grid_is_partial_when_time_runs_out(self) -> None:
        messages: list[WorkerMessage] = []
        moments = iter([0.0, 0.0, 100.0])
        run(task(), messages.append, lambda: next(moments))
        around = messages[-1]
        assert isinstance(around, ResultMessage)
        assert (len(around.result.cells), around.result.cells_wanted) == (1, 2)

    @pytest.mark.long
    def test_empty_grid_is_reported_as_failure(self) -> None:
        messages: list[WorkerMessage] = []
        run(task(around=GridAxes((), ())), messages.append)
        assert isinstance(messages[-1], FailureMessage)
        assert "concurrency and qps" in messages[-1].error


class TestProcess:
    @pytest.mark.long
    def test_process_sends_same_messages_as_inline_run(self) -> None:
        here: list[WorkerMessage] = []
        run(task(), here.append)
        assert list(WorkerProcess(task()).read_messages()) == here

    @pytest.mark.long
    def test_ending_a_process_stops_messages_and_leaves_no_child(self) -> None:
        process = WorkerProcess(task(draws=1000))
        messages = process.read_messages()
        assert isinstance(next(messages), ProgressMessage)
        (child,) = children("whatif.process")
        process.end()
        assert all(isinstance(message, ProgressMessage) for message in messages)
        assert child not in children()

    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_process_ends_when_its_parent_is_killed(self, tmp_path: Path) -> None:
        program = (
            "import sys; sys.path[:] = sys.argv[2:]\n"
            "from advisor.analysis.whatif.process import WorkerProcess, WhatIfTask; import msgspec\n"
            "process = WorkerProcess(msgspec.json.decode(open(sys.argv[1], 'rb').read(), type=WhatIfTask))\n"
            "for _ in process.read_messages(): print(process._process.pid, flush=True)\n"
        )
        path = tmp_path / "task.json"
        path.write_bytes(msgspec.json.encode(task(draws=1000)))
        with subprocess.Popen([sys.executable, "-c", program, str(path), *sys.path], stdout=subprocess.PIPE) as parent:
            assert parent.stdout is not None
            child = int(parent.stdout.readline())
            parent.kill()
        until(lambda: "whatif.process" not in command(child))


@pytest.mark.long
def test_stopping_ends_real_processes() -> None:
    whatifs = WhatIfRunner(RULES, replace(TINY, draws=1000))
    whatifs.start()
    name = submit(whatifs, 4)
    until(lambda: (found := whatifs.get_run(name)) is not None and found.step)
    assert whatifs.stop(HANG_SECONDS)
    assert not children("whatif.process")
    assert phase(whatifs, name) is Phase.FAILED
