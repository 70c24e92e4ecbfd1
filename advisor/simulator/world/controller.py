"""A controller in virtual time: work queue, workers and reconciles."""

from collections.abc import Callable, Generator, Iterable
from dataclasses import dataclass
from typing import Any

from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import ControllerLoop, Work
from advisor.simulator.queueing.handlers import LOW_PRIORITY
from advisor.simulator.queueing.outcome import Failure, ReconcileOutcome
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions
from advisor.simulator.world.api_client import Call, Client, Request, Status
from advisor.simulator.world.virtual_time import CpuQuota, EventLoop

FAILED = ReconcileOutcome(failure=Failure.RETRIABLE)
GONE = ReconcileOutcome()
_LOW = AddOptions(priority=LOW_PRIORITY)

# Yields requests, or the duration of a call to a dashboard in nanoseconds. Receives the status, returns the outcome.
Reconcile = Generator[Request | int, int, ReconcileOutcome]
# Starts the reconcile of a key.
Program = Callable[[str], Reconcile]


@dataclass(frozen=True, slots=True)
class ControllerResources:
    """Resources that all controllers of a process share."""

    engine: EventLoop
    client: Client
    cpu: CpuQuota
    settings: OperatorSettings
    reconcile_ns: int  # CPU time of a reconcile without its requests
    # Time from the start of a reconcile until it reads the cache; None: it reads after its CPU time.
    read_ns: int | None = None


def _never(_now_ns: int, _key: str) -> bool:
    return False


class _Run(Call):
    """A reconcile in progress; the `Call` of its requests."""

    __slots__ = ("controller", "done_ns", "go_on", "held", "work")

    # Set when the reconcile starts.
    go_on: Callable[[Any], Request | int]
    # With `read_ns`: the first request or the outcome, held until the CPU time has passed.
    held: Request | int | ReconcileOutcome
    done_ns: int

    def __init__(self, controller: "SimulatedController", work: Work) -> None:
        Call.__init__(self)
        self.controller = controller
        self.work = work
        # Under a quota the client sets it for each request.
        self.cpu_ns = controller.client.cpu_ns

    def on_answer(self, status: int) -> None:
        """Add up the request's time and continue the reconcile."""
        controller = self.controller
        engine = controller.engine
        api_ns = engine.now_ns - self.sent_ns
        if self.limited_ns:
            controller.limiter_ns += self.limited_ns
            api_ns -= self.limited_ns
            self.limited_ns = 0
        if self.cpu_ns:
            controller.cpu_ns += self.cpu_ns
            api_ns -= self.cpu_ns
        controller.api_ns += api_ns
        if engine.observer is not None:
            request = (self.request.verb, self.request.kind)
            engine.observer.on_request_answered(engine.now_ns, controller.name, self.work, request, status)
        controller.step(self, status)


class SimulatedController:
    """One controller of one operator process."""

    def __init__(self, name: str, resources: ControllerResources, program: Program) -> None:
        self.name = name
        self._prioritised = PriorityQueue() if resources.settings.queue is QueueKind.PRIORITY else None
        self.queue: PriorityQueue | ClassicQueue = ClassicQueue() if self._prioritised is None else self._prioritised
        # Takes a time and a key. Returns True if the key is ready already, and then counts the add; most adds are of
        # this kind and need no `wake`.
        self.merges: Callable[[int, str], bool] = _never if self._prioritised is None else self._prioritised.merges
        self.loop = ControllerLoop(name, self.queue, resources.settings.concurrency)
        self.engine = resources.engine
        self.client = resources.client
        self.api_ns = 0  # worker time in requests, without rate limiter and CPU
        self.limiter_ns = 0
        self.external_ns = 0
        self.cpu_ns = 0  # worker time on the CPU or waiting for it
        self.lost_ns = 0  # worker time of reconciles that the end of the process interrupted
        self._program = program
        self._cpu = resources.cpu
        self._reconcile_ns = resources.reconcile_ns
        self._read_ns = resources.read_ns
        self._armed_ns: int | None = None
        # A bound method costs an allocation per use.
        self._on_begun = self._start

    def start(self) -> None:
        """Start the workers."""
        self.loop.start_workers(self.engine.now_ns)
        self._settle()

    def stop(self) -> None:
        """Stop with the process. Reconciles in progress and the queue are lost; later adds are ignored."""
        now_ns = self.engine.now_ns
        self.lost_ns += sum(now_ns - work.began_ns for work in self.loop.in_work.values())
        self.loop.in_work.clear()
        self.loop.metrics.active_workers = 0
        self.queue.shut_down(now_ns)
        self.queue.handoffs.clear()

    def wake(self, key: str) -> None:
        """Add a key to the queue."""
        queue = self.queue
        queue.add(self.engine.now_ns, IMMEDIATE, key)
        if queue.handoffs:
            self._settle()

    def add_listed(self, keys: Iterable[str]) -> None:
        """Add the keys of a process's first list, at low priority as controller-runtime does (pkg/handler)."""
        options = IMMEDIATE if self._prioritised is None else _LOW
        self.queue.add(self.engine.now_ns, options, *keys)
        self._settle()

    def add_after(self, delay_ns: int, key: str) -> None:
        """Add a key after a delay."""
        self.queue.add(self.engine.now_ns, AddOptions(after_ns=delay_ns), key)
        self._settle()

    def step(self, run: _Run, status: int | None) -> None:
        """Continue a reconcile with a response status; None starts it."""
        try:
            # A local name is quicker to call than an attribute.
            go_on = run.go_on
            wanted = go_on(status)
        except StopIteration as stop:
            self._end(run, stop.value)
            return
        self._want(run, wanted)

    def _want(self, run: _Run, wanted: Request | int) -> None:
        """Send the request or wait for the call that a reconcile yielded."""
        engine = self.engine
        if isinstance(wanted, int):
            self.external_ns += wanted
            engine.at(engine.now_ns + wanted, self._after_external, run)
            return
        run.request = wanted
        run.sent_ns = engine.now_ns
        if engine.observer is not None:
            engine.observer.on_request_sent(engine.now_ns, self.name, run.work, (wanted.verb, wanted.kind))
        self.client.send(run)

    def _end(self, run: _Run, outcome: ReconcileOutcome) -> None:
        engine = self.engine
        if engine.observer is not None:
            engine.observer.on_reconcile_ended(engine.now_ns, self.name, run.work, outcome)
        self.loop.finish(engine.now_ns, run.work, outcome)
        self._settle()

    def _read(self, run: _Run) -> None:
        """Run a reconcile up to its first request, and hold that until its CPU time has passed."""
        program = self._program
        go_on = run.go_on = program(run.work.key).send
        try:
            run.held = go_on(None)  # type: ignore[arg-type] # None starts a generator
        except StopIteration as stop:
            run.held = stop.value
        self.engine.at(run.done_ns, self._act, run)

    def _act(self, run: _Run) -> None:
        self.cpu_ns += self.engine.now_ns - run.work.began_ns
        held = run.held
        if isinstance(held, ReconcileOutcome):
            self._end(run, held)
        else:
            self._want(run, held)

    def _start(self, run: _Run) -> None:
        # Unpacking a named tuple is quicker than reading its fields.
        _, key, _, began_ns = run.work
        self.cpu_ns += self.engine.now_ns - began_ns
        program = self._program
        run.go_on = program(key).send
        self.step(run, None)

    def _after_external(self, run: _Run) -> None:
        self.step(run, Status.OK)

    def _settle(self) -> None:
        """Start reconciles for all keys with a worker, and set the timer for the next delayed key."""
        engine, queue = self.engine, self.queue
        handoffs = queue.handoffs
        while handoffs:
            work = self.loop.begin(engine.now_ns, handoffs.popleft())
            if work is not None:
                if engine.observer is not None:
                    engine.observer.on_reconcile_started(engine.now_ns, self.name, work)
                done_ns = self._cpu.finish_ns(engine.now_ns, self._reconcile_ns)
                run = _Run(self, work)
                if self._read_ns is None:
                    engine.at(done_ns, self._on_begun, run)
                else:
                    run.done_ns = done_ns
                    engine.at(min(engine.now_ns + self._read_ns, done_ns), self._read, run)
        armed_ns, prioritised = self._armed_ns, self._prioritised
        if armed_ns is not None and prioritised is not None and not prioritised.may_be_due_before(armed_ns):
            return
        due_ns = queue.next_deadline_ns()
        if due_ns is not None and (armed_ns is None or due_ns < armed_ns):
            self._armed_ns = due_ns
            engine.at(due_ns, self._tick)

    def _tick(self, _: object) -> None:
        now_ns = self.engine.now_ns
        # An outdated timer stays in the heap and must not set another one.
        if self._armed_ns == now_ns:
            self._armed_ns = None
            self.queue.tick(now_ns)
            self._settle()
