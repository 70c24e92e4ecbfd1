"""The work loop of one controller with its workers and metrics.

A state machine over any work queue: the driver passes each hand-off to `begin`, runs the reconcile, and passes the
outcome to `finish` (controller-runtime ``pkg/internal/controller/controller.go``).
"""

from bisect import bisect_left
from functools import lru_cache
from typing import NamedTuple

from advisor.knowledge.metrics.controller import RECONCILE_BUCKETS_SECONDS
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.outcome import Failure, ReconcileOutcome, Result
from advisor.simulator.queueing.types import AddOptions, Handoff, WorkQueue, to_ns


class StartupError(ValueError):
    """A controller cannot be set up or started."""


RECONCILE_BOUNDS_NS = tuple(map(to_ns, RECONCILE_BUCKETS_SECONDS))


class ControllerMetrics:
    """Metrics of one controller; all start at zero.

    Errors include terminal errors and panics.
    """

    __slots__ = (
        "active_workers",
        "errors",
        "max_concurrent_reconciles",
        "panics",
        "reconcile_time",
        "requeued",
        "requeued_after",
        "succeeded",
        "terminal_errors",
        "timeouts",
    )

    def __init__(self, max_concurrent_reconciles: int) -> None:
        self.max_concurrent_reconciles = max_concurrent_reconciles
        self.active_workers = 0
        # No dictionary by result: hashing an enum member runs Python code.
        self.succeeded = 0
        self.requeued = 0
        self.requeued_after = 0
        self.errors = 0
        self.terminal_errors = 0
        self.panics = 0
        self.timeouts = 0
        self.reconcile_time = DurationHistogram(RECONCILE_BOUNDS_NS)

    @property
    def reconciles(self) -> dict[Result, int]:
        """Ended reconciles by result."""
        return {
            Result.SUCCESS: self.succeeded,
            Result.ERROR: self.errors,
            Result.REQUEUE: self.requeued,
            Result.REQUEUE_AFTER: self.requeued_after,
        }


class Work(NamedTuple):
    """One reconcile in progress."""

    worker: int
    key: str
    priority: int
    began_ns: int


@lru_cache(maxsize=256)
def _options(after_ns: int, priority: int) -> AddOptions:
    """Return the options of a requeue, rate limited if it has no delay."""
    return AddOptions(after_ns=after_ns, rate_limited=after_ns == 0, priority=priority)


class ControllerLoop:
    """The workers of one controller on its queue."""

    def __init__(self, name: str, queue: WorkQueue, max_concurrent_reconciles: int = 1) -> None:
        if max_concurrent_reconciles < 1:
            raise ValueError(f"{name}: max_concurrent_reconciles is {max_concurrent_reconciles}, must be at least 1")
        self.name = name
        self.queue = queue
        self.metrics = ControllerMetrics(max_concurrent_reconciles)
        self.in_work: dict[int, Work] = {}
        self._has_started = False

    def start_workers(self, now_ns: int) -> None:
        """Start all workers, once; sources must have synced and this replica must lead."""
        if self._has_started:
            raise StartupError(f"{self.name}: workers started more than once")
        self._has_started = True
        for worker in range(self.metrics.max_concurrent_reconciles):
            self.queue.get(now_ns, worker)

    def begin(self, now_ns: int, handoff: Handoff) -> Work | None:
        """Start the reconcile of a hand-off; None if the worker must stop."""
        worker, key, priority = handoff
        if key is None:
            return None
        self.metrics.active_workers += 1
        # A third of the cost of Work(...), whose constructor is written in Python. This loop's waiters are numbers.
        work = tuple.__new__(Work, (worker, key, priority, now_ns))
        self.in_work[worker] = work  # type: ignore[index] # the waiter is an int
        return work

    def finish(self, now_ns: int, work: Work, outcome: ReconcileOutcome) -> None:
        """End a reconcile, requeue its key if needed, and wait for the next one.

        The key is requeued before it is given back, so it is never lost between the two.
        """
        # Unpacking is faster than reading fields of a named tuple.
        worker, _, _, began_ns = work
        self._requeue(now_ns, work, outcome)
        duration, time_ns = self.metrics.reconcile_time, now_ns - began_ns
        duration.buckets[bisect_left(duration.bounds_ns, time_ns)] += 1
        duration.sum_ns += time_ns
        self._leave(now_ns, work)
        # Also after a shutdown: a classic queue still hands out its keys, and only then stops the workers.
        self.queue.get(now_ns, worker)

    def abandon(self, now_ns: int, work: Work) -> None:
        """End a reconcile whose panic is not recovered; its worker stops.

        It counts as a panic only: controller-runtime's process ends before it decides on a requeue.
        """
        self.metrics.panics += 1
        self._leave(now_ns, work)

    def stop(self, now_ns: int) -> None:
        """Shut the queue down; workers in a reconcile finish it.

        With the priority queue they take no further key; the classic queue is emptied first, as in controller-runtime.
        """
        self.queue.shut_down(now_ns)

    def _leave(self, now_ns: int, work: Work) -> None:
        self.metrics.active_workers -= 1
        worker, key, _, _ = work
        del self.in_work[worker]
        self.queue.done(now_ns, key)

    def _requeue(self, now_ns: int, work: Work, outcome: ReconcileOutcome) -> None:
        """Requeue and count by the outcome, as controller-runtime's ``reconcileHandler``."""
        metrics, queue = self.metrics, self.queue
        _, key, priority, _ = work
        if outcome.timed_out:
            metrics.timeouts += 1
        if outcome.priority is not None:
            priority = outcome.priority
        # In the order of `ReconcileOutcome.result`.
        failure = outcome.failure
        if failure is not None:
            metrics.errors += 1
            metrics.panics += failure is Failure.PANIC
            metrics.terminal_errors += failure is Failure.TERMINAL
            if failure is not Failure.TERMINAL:
                queue.add(now_ns, _options(0, priority), key)
        elif outcome.requeue_after_ns > 0:
            metrics.requeued_after += 1
            queue.forget(key)
            queue.add(now_ns, _options(outcome.requeue_after_ns, priority), key)
        elif outcome.requeue:
            metrics.requeued += 1
            queue.add(now_ns, _options(0, priority), key)
        else:
            metrics.succeeded += 1
            queue.forget(key)
