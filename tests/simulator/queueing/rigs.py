"""A controller loop in virtual time, on a queue that records its calls."""

from collections import deque
from collections.abc import Hashable
from dataclasses import dataclass, field

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import ControllerLoop, Work
from advisor.simulator.queueing.metrics import QueueMetrics
from advisor.simulator.queueing.outcome import (
    Failure,
    ReconcileOutcome,
)
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import AddOptions, Handoff

MILLISECOND = 1_000_000
SECOND = 1_000_000_000
ERROR = ReconcileOutcome(failure=Failure.RETRIABLE)
TERMINAL = ReconcileOutcome(failure=Failure.TERMINAL)
REQUEUE = ReconcileOutcome(requeue=True)

Queue = PriorityQueue | ClassicQueue


class Recorder:
    """A queue wrapper that records the loop's calls."""

    def __init__(self, queue: Queue) -> None:
        self.inner = queue
        self.calls: list[str | AddOptions] = []

    @property
    def handoffs(self) -> deque[Handoff]:
        return self.inner.handoffs

    @handoffs.setter
    def handoffs(self, value: deque[Handoff]) -> None:
        self.inner.handoffs = value

    @property
    def metrics(self) -> QueueMetrics:
        return self.inner.metrics

    @metrics.setter
    def metrics(self, value: QueueMetrics) -> None:
        self.inner.metrics = value

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        self.calls.append(options)
        self.inner.add(now_ns, options, *keys)

    def get(self, now_ns: int, waiter: Hashable) -> None:
        self.calls.append("get")
        self.inner.get(now_ns, waiter)

    def done(self, now_ns: int, key: str) -> None:
        self.calls.append("done")
        self.inner.done(now_ns, key)

    def forget(self, key: str) -> None:
        self.calls.append("forget")
        self.inner.forget(key)

    def num_requeues(self, key: str) -> int:
        return self.inner.num_requeues(key)

    def tick(self, now_ns: int) -> None:
        self.inner.tick(now_ns)

    def next_deadline_ns(self) -> int | None:
        return self.inner.next_deadline_ns()

    def shut_down(self, now_ns: int) -> None:
        self.inner.shut_down(now_ns)

    def __len__(self) -> int:
        return len(self.inner)


@dataclass
class Rig:
    """A controller loop in virtual time."""

    queue: Recorder
    workers: int = 1
    now_ns: int = 0
    stopped_workers: list[Hashable] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.loop = ControllerLoop("raycluster", self.queue, self.workers)

    def start(self) -> None:
        self.loop.start_workers(self.now_ns)

    def add(self, *keys: str, priority: int | None = None) -> None:
        """Add keys without recording the call."""
        self.queue.inner.add(self.now_ns, AddOptions(priority=priority), *keys)

    def begin_all(self) -> list[Work]:
        begun = []
        while self.queue.handoffs:
            handoff = self.queue.handoffs.popleft()
            work = self.loop.begin(self.now_ns, handoff)
            if work is None:
                self.stopped_workers.append(handoff.waiter)
            else:
                begun.append(work)
        return begun

    def begin(self) -> Work:
        """Begin a reconcile; exactly one hand-off must be pending."""
        (work,) = self.begin_all()
        return work

    def end(self, work: Work, outcome: ReconcileOutcome, *, took_ns: int = 0) -> list[str | AddOptions]:
        """End a reconcile and return the queue calls that this caused."""
        self.now_ns += took_ns
        self.queue.calls.clear()
        self.loop.finish(self.now_ns, work, outcome)
        return list(self.queue.calls)

    def run(self, outcome: ReconcileOutcome) -> list[str | AddOptions]:
        """Reconcile the only pending hand-off."""
        return self.end(self.begin(), outcome)

    def wait(self) -> int:
        """Advance to the next deadline and return the nanoseconds waited."""
        deadline_ns = self.queue.next_deadline_ns()
        assert deadline_ns is not None
        waited_ns, self.now_ns = deadline_ns - self.now_ns, deadline_ns
        self.queue.tick(self.now_ns)
        return waited_ns

    @property
    def counted(self) -> dict[str, int]:
        """Finished reconciles by result, omitting zero counts."""
        return {result.value: count for result, count in self.loop.metrics.reconciles.items() if count}


def rate_limited(priority: int = 0) -> AddOptions:
    """Return the add options expected after an error or a requeue."""
    return AddOptions(rate_limited=True, priority=priority)


def after(nanoseconds: int, priority: int = 0) -> AddOptions:
    """Return the add options expected after a delayed requeue."""
    return AddOptions(after_ns=nanoseconds, priority=priority)
