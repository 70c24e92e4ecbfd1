"""An engine with a time limit."""

import pickle
import traceback

import pytest

from advisor.analysis.engines.base import BoundedEngine, pack_outcome, run_task
from advisor.analysis.engines.local import LocalEngine
from advisor.analysis.fleet import describe_failure


def test_all_results_and_progress_arrive_within_the_limit() -> None:
    progress: list[tuple[int, int]] = []
    engine = BoundedEngine(LocalEngine(1), lambda: False)
    assert list(engine.run(abs, [-1, -2], lambda done, of: progress.append((done, of)))) == [(0, 1), (1, 2)]
    assert progress == [(1, 2), (2, 2)]


@pytest.mark.parametrize("finished", [0, 1])
def test_no_task_starts_after_the_limit(finished: int) -> None:
    begun: list[int] = []

    def note(task: int) -> int:
        begun.append(task)
        return task

    engine = BoundedEngine(LocalEngine(1), lambda: len(begun) == finished)
    assert [value for _, value in engine.run(note, [7, 8])] == [7, 8][:finished]
    assert begun == [7, 8][:finished]


def test_error_from_another_process_says_where_it_was_raised() -> None:
    def divide_by(number: int) -> float:
        return 1.0 / number

    outcome = pickle.loads(pack_outcome(run_task(divide_by, 0)))
    with pytest.raises(ZeroDivisionError) as raised:
        outcome.get()
    assert describe_failure(raised.value).where.startswith("test_base.py:")
    assert "in divide_by" in "".join(traceback.format_exception(raised.value))
