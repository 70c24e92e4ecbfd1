"""An engine with a time limit."""

import pytest

from advisor.analysis.engines.base import BoundedEngine
from advisor.analysis.engines.local import LocalEngine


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
