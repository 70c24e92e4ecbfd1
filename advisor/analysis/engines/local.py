"""Runs tasks on the cores of this machine.

Workers are new interpreters that communicate through pipes. Unlike `multiprocessing` they do not import ``__main__`` or
copy threads and locks of this process. They exit when the pipe closes, also when this process dies.
"""

import os
import pickle
import sys
import threading
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from queue import SimpleQueue
from typing import Any, Final

from advisor.analysis.engines.base import Engine, Result, Task, TaskOutcome, TaskTimeoutError
from advisor.analysis.engines.worker import READY, ChildProcess
from advisor.errors import AdvisorError

WORTH_SECONDS: Final = 0.6
"""Minimum remaining work for which workers pay off; with less, this process is done before they have started."""
_WORKER: Final = "advisor.analysis.engines.worker"


def cores() -> int:
    """Return the number of cores that this process can use."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


class LocalEngine(Engine):
    """Runs tasks in worker processes, or in this process if there is little work."""

    def __init__(self, workers: int | None = None) -> None:
        self._workers = cores() if workers is None else max(1, workers)

    def _run_all(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], weigh: Callable[[Task], float]
    ) -> Generator[tuple[int, Result]]:
        """Run the first tasks in this process; their time decides whether workers start."""
        places, weights = range(len(tasks)), [weigh(task) for task in tasks]
        started, weight_done = time.monotonic(), 0.0
        for place in places:
            rest = places[place:]
            seconds_left = sum(weights[place:]) * (time.monotonic() - started) / weight_done if weight_done else 0.0
            if seconds_left > WORTH_SECONDS and self._workers > 1 and len(rest) > 1 and sys.executable:
                with closing(_run_in_workers(_pack(function, tasks), rest, self._workers)) as outcomes:
                    for finished, outcome in outcomes:
                        yield finished, outcome.get()
                return
            yield place, function(tasks[place])
            weight_done += weights[place]

    def attempt(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], seconds: Sequence[float]
    ) -> Generator[tuple[int, TaskOutcome[Result]]]:
        """See `Engine.attempt`. All tasks run in workers, since only a process can be stopped within a task."""
        return _run_in_workers(_pack(function, tasks), range(len(tasks)), self._workers, tuple(seconds))


def _pack(function: Callable[[Any], object], tasks: Sequence[object]) -> bytes:
    # One pickle for all tasks stores shared objects once; forecasts share load and calibration.
    return pickle.dumps((function, list(tasks)), pickle.HIGHEST_PROTOCOL)


def _run_in_workers(
    work: bytes, rest: Sequence[int], workers: int, seconds: Sequence[float] = ()
) -> Generator[tuple[int, TaskOutcome[Any]]]:
    answers: SimpleQueue[tuple[int, TaskOutcome[Any]]] = SimpleQueue()
    places = iter(rest)
    pool: list[_Worker] = []
    try:
        # One by one, so that after an interrupt the list has every started worker.
        pool.extend(_Worker(work, seconds) for _ in range(min(workers, len(rest))))
        for worker in pool:
            worker.begin(places, answers)
        for _ in rest:
            yield answers.get()
    finally:
        for worker in pool:
            worker.end()


class _Worker:
    """A worker process, replaced when it dies or takes too long, and the thread that feeds it."""

    def __init__(self, work: bytes, seconds: Sequence[float]) -> None:
        self._work = work
        self._seconds = seconds  # the time limit of each task; empty for none
        self._lock = threading.Lock()
        self._is_ended = False
        self._is_ready = False
        self._process = ChildProcess(_WORKER)
        self._thread: threading.Thread | None = None

    def begin(self, places: Iterator[int], answers: "SimpleQueue[tuple[int, TaskOutcome[Any]]]") -> None:
        """Start to run tasks until none is left."""
        self._thread = threading.Thread(target=self._feed, args=(places, answers), daemon=True)
        self._thread.start()

    def end(self) -> None:
        """Kill the process."""
        with self._lock:
            self._is_ended = True
            self._process.end()
        if self._thread is not None:
            self._thread.join()
        self._process.close()

    def _feed(self, places: Iterator[int], answers: "SimpleQueue[tuple[int, TaskOutcome[Any]]]") -> None:
        # The next element of a range iterator is taken atomically, so threads can share it.
        for place in places:
            answers.put((place, self._outcome(place)))
            if self._is_ended:
                return

    def _outcome(self, place: int) -> TaskOutcome[Any]:
        """Run a task in the process and return its outcome. Close the process if it dies or takes too long."""
        if self._process.answers.closed:
            self._renew()
        process = self._process
        seconds = self._seconds[place] if self._seconds else None
        try:
            if not self._is_ready:
                process.send(self._work)
                self._is_ready = process.answers.read(len(READY)) == READY
            process.send(pickle.dumps(place))
            if seconds is not None and not process.has_answer_within(seconds):
                process.close()
                return TaskOutcome(error=TaskTimeoutError.after(seconds))
            outcome: TaskOutcome[Any] = pickle.load(process.answers)  # noqa: S301 - written by our own worker
        except (OSError, EOFError, ValueError, pickle.UnpicklingError):
            code = process.wait()
            process.close()
            return TaskOutcome(error=_make_exit_error(code))
        return outcome

    def _renew(self) -> None:
        """Replace the closed process, unless the worker has ended."""
        with self._lock:
            if self._is_ended:
                return
            self._process = ChildProcess(_WORKER)
            self._is_ready = False


def _make_exit_error(code: int) -> AdvisorError:
    end = f"signal {-code}" if code < 0 else f"exit code {code}"
    return AdvisorError(
        f"a worker process ended with {end}",
        where="engine local",
        hint="was it killed, or is there too little memory? give it less to do, or run fewer at a time",
    )
