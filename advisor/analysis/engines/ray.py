"""Runs tasks on Ray, for more cores than one machine has; needs the extra ``ray``.

``RAY_ADDRESS`` selects the cluster; without it, Ray is started on this machine and stopped afterwards. The nodes need
this package and the same Python version.
"""

import pickle
from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from importlib import import_module
from itertools import islice
from typing import Any

from advisor.analysis.engines.base import (
    Engine,
    EngineUnavailableError,
    Result,
    Task,
    TaskOutcome,
    pack_outcome,
    run_task_within,
)
from advisor.errors import make_install_hint

_RETRIES = 3
"""Retries of a task whose node is lost."""


class RayEngine(Engine):
    """Runs each task as a Ray task; `workers` also limits a Ray that is started here."""

    def __init__(self, workers: int | None = None) -> None:
        try:
            self._ray: Any = import_module("ray")
        except ImportError as error:
            raise EngineUnavailableError(
                f"Ray cannot be imported: {error}",
                where="engine ray",
                hint=f"{make_install_hint('ray')}; or use the engine local",
            ) from error
        self._workers = workers

    def _run_all(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], _weigh: Callable[[Task], float]
    ) -> Generator[tuple[int, Result]]:
        with closing(self._outcomes(function, tasks, ())) as outcomes:
            for place, outcome in outcomes:
                yield place, outcome.get()

    def attempt(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], seconds: Sequence[float]
    ) -> Generator[tuple[int, TaskOutcome[Result]]]:
        """See `Engine.attempt`. The time limit does not include the wait for a CPU."""
        return self._outcomes(function, tasks, seconds)

    def _outcomes(
        self, function: Callable[[Any], object], tasks: Sequence[object], seconds: Sequence[float]
    ) -> Generator[tuple[int, TaskOutcome[Any]]]:
        """Yield index and outcome of each task. A Ray that is already running is used and left running."""
        ray = self._ray
        starts_ray = not ray.is_initialized()
        if starts_ray:
            ray.init(num_cpus=self._workers, include_dashboard=False, log_to_driver=False, logging_level="error")
        waiting: dict[Any, int] = {}
        try:
            # One object for all tasks, since they share much of their data.
            shared = ray.put((function, list(tasks)))
            remote = ray.remote(num_cpus=1, max_retries=_RETRIES)(_run_remotely)
            places = iter(range(len(tasks)))

            def submit(count: int | None) -> None:
                for place in islice(places, count):
                    waiting[remote.remote(shared, place, seconds[place] if seconds else None)] = place

            submit(self._workers)
            while waiting:
                (done, *_), _ = ray.wait(list(waiting), num_returns=1)
                outcome = self._outcome(done)
                finished = waiting.pop(done)
                submit(1)
                yield finished, outcome
        finally:
            for reference in waiting:
                ray.cancel(reference, force=True)
            if starts_ray:
                ray.shutdown()

    def _outcome(self, done: object) -> TaskOutcome[Any]:
        try:
            outcome: TaskOutcome[Any] = pickle.loads(self._ray.get(done))  # noqa: S301 - written by our own task
        except Exception as error:  # noqa: BLE001 - the error of a task that died can be of any type
            return TaskOutcome(error=error)
        return outcome


def _run_remotely(work: tuple[Callable[[Any], object], list[Any]], place: int, seconds: float | None) -> bytes:
    function, tasks = work
    return pack_outcome(run_task_within(seconds, function, tasks[place]))
