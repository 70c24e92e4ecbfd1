"""Runs one controller in real time: a thread for each worker, and one for due keys.

All threads are daemons, as nothing can interrupt a reconcile.
"""

import logging
import threading
import time
from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import contextmanager
from queue import SimpleQueue

from advisor.sidecar.runtime.metrics import ControllerSnapshot
from advisor.simulator.queueing.controller_loop import ControllerLoop
from advisor.simulator.queueing.outcome import SUCCESS, ReconcileOutcome, make_error_outcome
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import IMMEDIATE, NANOSECONDS_PER_SECOND, AddOptions, Handoff, to_ns

_LOGGER = logging.getLogger("advisor.runtime")

Reconciler = Callable[[str], float | None]
"""Reconciles a key; returns the seconds until its next reconcile, None to wait until it is added again.

Several workers call it at the same time, but not for the same key. After an exception it is retried with back-off.
"""


class Driver:
    """One controller with a priority queue; any thread may use it.

    Args:
        sources: names of its sources of keys; no key is reconciled until all have synced.
    """

    def __init__(self, name: str, reconciler: Reconciler, *, workers: int = 1, sources: Iterable[str] = ()) -> None:
        self.name = name
        self._reconciler = reconciler
        self._unsynced = set(sources)
        self._queue = PriorityQueue()
        self._loop = ControllerLoop(name, self._queue, workers)
        self._lock = threading.Condition()
        self._inboxes: dict[Hashable, SimpleQueue[Handoff]] = {worker: SimpleQueue() for worker in range(workers)}
        self._timer = threading.Thread(target=self._run, name=f"{name}-timer", daemon=True)
        self._wakes_at_ns: int | None = None
        self._is_stopping = False

    def add(self, *keys: str, options: AddOptions = IMMEDIATE) -> None:
        """Add keys; ignored after a stop."""
        with self._use_queue() as now_ns:
            self._queue.add(now_ns, options, *keys)

    def mark_synced(self, source: str) -> None:
        """Record that a source has added the keys of its initial list."""
        with self._lock:
            self._unsynced.discard(source)
            self._lock.notify()

    def start(self) -> None:
        """Start without waiting for the sources."""
        self._timer.start()

    def stop(self, timeout_seconds: float) -> bool:
        """Hand out no more keys; return whether all reconciles ended within the timeout."""
        with self._use_queue() as now_ns:
            self._is_stopping = True
            self._loop.stop(now_ns)
            self._lock.notify()
        if self._timer.is_alive():
            self._timer.join(max(0.0, timeout_seconds))
        return not self._timer.is_alive()

    def snapshot(self) -> ControllerSnapshot:
        """Return a consistent snapshot of all metrics."""
        with self._use_queue() as now_ns:
            self._queue.refresh_unfinished(now_ns)
            return ControllerSnapshot.take(self._loop)

    @contextmanager
    def _use_queue(self) -> Iterator[int]:
        """Hold the lock and yield the time; then wake workers and timer as needed."""
        with self._lock:
            yield time.monotonic_ns()
            while self._queue.handoffs:
                handoff = self._queue.handoffs.popleft()
                self._inboxes[handoff.waiter].put(handoff)
            due_ns = self._queue.next_deadline_ns()
            if due_ns is not None and (self._wakes_at_ns is None or due_ns < self._wakes_at_ns):
                self._lock.notify()

    def _run(self) -> None:
        """Start the workers once the sources have synced, and end after them."""
        workers = [
            threading.Thread(target=self._work, args=(inbox,), name=f"{self.name}-{number}", daemon=True)
            for number, inbox in self._inboxes.items()
        ]
        with self._lock:
            self._lock.wait_for(lambda: self._is_stopping or not self._unsynced)
            if self._is_stopping:
                return
            for worker in workers:
                worker.start()
            self._loop.start_workers(time.monotonic_ns())
            _LOGGER.info("%s: workers started: %d", self.name, len(workers))
            self._hand_out_due_keys()
        for worker in workers:
            worker.join()

    def _hand_out_due_keys(self) -> None:
        """Sleep from one due time to the next until the stop; needs the lock."""
        while not self._is_stopping:
            with self._use_queue() as now_ns:
                self._queue.tick(now_ns)
            self._wakes_at_ns = due_ns = self._queue.next_deadline_ns()
            self._lock.wait(None if due_ns is None else (due_ns - now_ns) / NANOSECONDS_PER_SECOND)

    def _work(self, inbox: SimpleQueue[Handoff]) -> None:
        while True:
            handoff = inbox.get()
            with self._lock:
                work = self._loop.begin(time.monotonic_ns(), handoff)
            if work is None:
                return
            outcome = self._reconcile(work.key)
            with self._use_queue() as now_ns:
                self._loop.finish(now_ns, work, outcome)

    def _reconcile(self, key: str) -> ReconcileOutcome:
        try:
            seconds = self._reconciler(key)
        except Exception as error:
            _LOGGER.exception("%s: reconcile of %s failed", self.name, key)
            return make_error_outcome(error)
        return SUCCESS if seconds is None else ReconcileOutcome(requeue_after_ns=max(1, to_ns(seconds)))
