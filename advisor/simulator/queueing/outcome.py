"""Outcomes of reconciles, and how exceptions map to them."""

from dataclasses import dataclass
from enum import Enum


class Result(Enum):
    """Values of the `result` label of `controller_runtime_reconcile_total`."""

    SUCCESS = "success"
    ERROR = "error"
    REQUEUE = "requeue"
    REQUEUE_AFTER = "requeue_after"


class Failure(Enum):
    """How a reconcile failed."""

    RETRIABLE = "retriable"
    TERMINAL = "terminal"
    # Also counted as a panic; if recovered, it is retried like any other error.
    PANIC = "panic"


@dataclass(frozen=True, slots=True)
class ReconcileOutcome:
    """The outcome of one reconcile; a failure overrides the other fields.

    Attributes:
        requeue_after_ns: delay until the next reconcile; zero or less for none.
        requeue: whether to reconcile again with back-off; `requeue_after_ns` overrides it.
        priority: priority of the next reconcile; None keeps the current one.
    """

    failure: Failure | None = None
    requeue_after_ns: int = 0
    requeue: bool = False
    priority: int | None = None
    timed_out: bool = False

    @property
    def result(self) -> Result:
        """The result that the controller counts."""
        if self.failure is not None:
            return Result.ERROR
        if self.requeue_after_ns > 0:
            return Result.REQUEUE_AFTER
        return Result.REQUEUE if self.requeue else Result.SUCCESS


SUCCESS = ReconcileOutcome()


class ReconcileError(Exception):
    """A failed reconcile; any other exception counts as a panic."""


class TerminalError(ReconcileError):
    """A failed reconcile that must not be retried."""


def is_terminal(error: BaseException) -> bool:
    """Whether an exception, its causes or its group include a terminal error.

    One terminal error in a group prevents the retry.
    """
    seen: set[int] = set()
    todo: list[BaseException] = [error]
    while todo:
        cause = todo.pop()
        if id(cause) in seen:
            continue
        seen.add(id(cause))
        if isinstance(cause, TerminalError):
            return True
        if isinstance(cause, BaseExceptionGroup):
            todo.extend(cause.exceptions)
        if cause.__cause__ is not None:
            todo.append(cause.__cause__)
    return False


def make_error_outcome(error: BaseException) -> ReconcileOutcome:
    """Return the outcome of a reconcile that raised an exception."""
    if is_terminal(error):
        return ReconcileOutcome(failure=Failure.TERMINAL)
    return ReconcileOutcome(failure=Failure.RETRIABLE if _is_reported(error) else Failure.PANIC)


def _is_reported(error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return all(_is_reported(exception) for exception in error.exceptions)
    return isinstance(error, ReconcileError)
