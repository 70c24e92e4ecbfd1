"""The interface of engines, and how a task runs.

A task is the argument of a pure function, so all engines give the same results, bit for bit, in any order. Function,
tasks and results are pickled; the function has to be importable.
"""

import pickle
import signal
import traceback
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from importlib import import_module
from types import FrameType
from typing import ClassVar, Final, Generic, TypeVar, cast

from advisor.errors import AdvisorError, UnknownNameError

_MODULES: Final = {
    "local": ("advisor.analysis.engines.local", "LocalEngine"),
    "ray": ("advisor.analysis.engines.ray", "RayEngine"),
}
ENGINES: Final = tuple(_MODULES)
"""Names for `get_engine`."""

Task = TypeVar("Task")
Result = TypeVar("Result")
OnFinished = Callable[[int, int], None]
"""Called with the number of finished tasks and of all tasks."""
_ALARM_INTERVAL_SECONDS = 1.0
"""Interval of further alarms, for a task that catches the first one."""
_KEPT_FRAMES = "advisor_frames"


class EngineUnavailableError(AdvisorError):
    """The engine needs a package that is not installed."""

    exit_code: ClassVar[int] = 2


class TaskTimeoutError(AdvisorError):
    """A task exceeded its time limit."""

    exit_code: ClassVar[int] = 3

    @classmethod
    def after(cls, seconds: float) -> "TaskTimeoutError":
        """Return the error of a task with a time limit in seconds."""
        return cls(f"not finished within {seconds:g} s")


@dataclass(frozen=True, slots=True)
class TaskOutcome(Generic[Result]):
    """The outcome of a task: a value or an exception."""

    value: Result | None = None
    error: BaseException | None = None

    def get(self) -> Result:
        """Return the value or raise the exception."""
        if self.error is not None:
            raise self.error
        return cast("Result", self.value)


def equal_weight(_: object) -> float:
    """Give all tasks the same weight."""
    return 1.0


def ignore_finished(_: int, __: int) -> None:
    """Ignore progress."""


class Engine:
    """Runs tasks; closing an iterator, or an exception such as Ctrl-C, stops them."""

    def run(
        self,
        function: Callable[[Task], Result],
        tasks: Sequence[Task],
        on_finished: OnFinished = ignore_finished,
        *,
        weigh: Callable[[Task], float] = equal_weight,
    ) -> Iterator[tuple[int, Result]]:
        """Yield index and result of each task as it finishes. The first error ends the run.

        `weigh` returns the relative duration of a task. Exceptions of the function are raised unchanged.
        """
        with closing(self._run_all(function, tasks, weigh)) as results:
            for finished, pair in enumerate(results, start=1):
                on_finished(finished, len(tasks))
                yield pair

    def _run_all(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], weigh: Callable[[Task], float]
    ) -> Generator[tuple[int, Result]]:
        raise NotImplementedError

    def attempt(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], seconds: Sequence[float]
    ) -> Generator[tuple[int, TaskOutcome[Result]]]:
        """Yield index and outcome of each task; an error, timeout or dead worker ends only its own task."""
        raise NotImplementedError


def get_engine(name: str, *, workers: int | None = None) -> Engine:
    """Return one of the `ENGINES`, on all cores by default; EngineUnavailableError without its package."""
    if name not in _MODULES:
        raise UnknownNameError(f"{name!r} is no engine", where="engine", hint=f"one of {', '.join(ENGINES)}")
    module, kind = _MODULES[name]
    # Imported here, since most runs need only one of them.
    engine: Engine = getattr(import_module(module), kind)(workers)
    return engine


class BoundedEngine(Engine):
    """Runs tasks on another engine until a time limit. Later tasks are skipped; started ones finish."""

    def __init__(self, engine: Engine, is_over: Callable[[], bool]) -> None:
        self._engine = engine
        self._is_over = is_over

    def _run_all(
        self, function: Callable[[Task], Result], tasks: Sequence[Task], weigh: Callable[[Task], float]
    ) -> Generator[tuple[int, Result]]:
        """Yield results until the time is over, including that of the task that is running then."""
        results = self._engine.run(function, tasks, weigh=weigh)
        while not self._is_over():
            pair = next(results, None)
            if pair is None:
                return
            yield pair


class _TooLongError(BaseException):
    """Raised in a task at its timeout. Not an `Exception`, so that the task's own handlers do not catch it."""


def run_task(function: Callable[[Task], Result], task: Task) -> TaskOutcome[Result]:
    """Run a task and return its outcome."""
    try:
        return TaskOutcome(value=function(task))
    except Exception as error:  # noqa: BLE001 - the caller gets it with the outcome
        return TaskOutcome(error=error)


def run_task_within(seconds: float | None, function: Callable[[Task], Result], task: Task) -> TaskOutcome[Result]:
    """Run a task with a time limit in seconds. It uses signals, so it works only in the main thread."""
    if seconds is None:
        return run_task(function, task)
    try:
        with _alarm(seconds):
            return run_task(function, task)
    except _TooLongError:
        return TaskOutcome(error=TaskTimeoutError.after(seconds))


@contextmanager
def _alarm(seconds: float) -> Iterator[None]:
    def ring(_number: int, _frame: FrameType | None) -> None:
        raise _TooLongError

    previous_handler = signal.signal(signal.SIGALRM, ring)
    signal.setitimer(signal.ITIMER_REAL, seconds, _ALARM_INTERVAL_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0.0)
        signal.signal(signal.SIGALRM, previous_handler)


def list_frames(error: BaseException) -> list[traceback.FrameSummary]:
    """Return the calls that led to an error, the innermost last; of an error from another process, those in there."""
    kept = getattr(error, _KEPT_FRAMES, None)
    return list(traceback.extract_tb(error.__traceback__) if kept is None else traceback.StackSummary.from_list(kept))


def _keep_frames(error: BaseException) -> None:
    """Copy the traceback of a bug into its error, since pickling drops a traceback. A log shows the copy as a note."""
    if isinstance(error, AdvisorError) or not (frames := list_frames(error)):
        return
    setattr(error, _KEPT_FRAMES, [tuple(frame) for frame in frames])
    error.add_note(f"It was raised in another process:\n{''.join(traceback.format_list(frames)).rstrip()}")


def pack_outcome(outcome: TaskOutcome[object]) -> bytes:
    """Pickle an outcome. An exception that cannot be pickled is replaced by its text."""
    if outcome.error is not None:
        _keep_frames(outcome.error)
    try:
        data = pickle.dumps(outcome, pickle.HIGHEST_PROTOCOL)
        if outcome.error is not None:
            pickle.loads(data)  # noqa: S301 - our own data; some exceptions fail only when they are unpickled
    except Exception as error:  # noqa: BLE001 - pickling can raise anything
        text = repr(outcome.error if outcome.error is not None else error)
        return pickle.dumps(TaskOutcome(error=RuntimeError(text)), pickle.HIGHEST_PROTOCOL)
    return data
