"""Runs work in a thread that does not delay the exit, or in a process that can be killed."""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import closing

from advisor.analysis.engines.base import Result, Task
from advisor.analysis.engines.local import LocalEngine


def run_in_background(work: Callable[[], Result], name: str | None = None) -> Future[Result]:
    """Run in a daemon thread; at exit, Python would wait for an executor's threads."""
    future: Future[Result] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:  # noqa: BLE001 - raised where the result is read
            future.set_exception(error)

    threading.Thread(target=run, name=name, daemon=True).start()
    return future


def run_in_worker(function: Callable[[Task], Result], task: Task, seconds: float) -> Result:
    """Run in a new process, which is killed at the time limit; raise the function's error, or why it has no result."""
    with closing(LocalEngine(1).attempt(function, [task], [seconds])) as outcomes:
        _, outcome = next(outcomes)
    return outcome.get()
