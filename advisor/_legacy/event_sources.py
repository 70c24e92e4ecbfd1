"""Set-up of a controller: its options, its handlers, and the event sources that sync before workers start."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import TypeAlias, TypeVar

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import StartupError
from advisor.simulator.queueing.handlers import (
    LOW_PRIORITY,
    AnyChange,
    EventHandler,
    HandlerQueue,
    Predicate,
    _distinct,
    _options,
    is_unchanged,
)
from advisor.simulator.queueing.informer import ChangeType
from advisor.simulator.queueing.object_store import ObjectMeta
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND, AddOptions, RetryLimiter

CACHE_SYNC_TIMEOUT_NS = 120 * NANOSECONDS_PER_SECOND


class SourceState(Enum):
    """State of one source."""

    STARTING = "starting"
    SYNCING = "syncing"
    SYNCED = "synced"


class Sources:
    """The sources of one controller, each bounded by the cache sync timeout.

    Each source is started once. One added after the start begins immediately, and the workers do not wait for it. The
    driver reports the progress of each source, and calls `tick` to enforce the timeout.
    """

    def __init__(self, controller: str, timeout_ns: int = CACHE_SYNC_TIMEOUT_NS) -> None:
        self._controller = controller
        self._timeout_ns = timeout_ns
        self._starters: dict[str, Callable[[], None]] = {}
        self._states: dict[str, SourceState] = {}
        self._late: set[str] = set()
        self._started_ns: int | None = None
        self._has_controller_started = False
        self._is_over = False

    @property
    def is_synced(self) -> bool:
        """Whether the sources were started and all have synced."""
        return self._started_ns is not None and all(state is SourceState.SYNCED for state in self._states.values())

    @property
    def held(self) -> int:
        """Number of sources not started yet."""
        return len(self._starters)

    def watch(self, name: str, start: Callable[[], None]) -> None:
        """Add a source; start it immediately if the others have been started.

        Raises:
            StartupError: the name is taken.
        """
        if name in self._states or name in self._starters or name in self._late:
            raise StartupError(f"{self._controller}: a source named {name} exists already")
        if self._started_ns is None:
            self._starters[name] = start
        else:
            self._late.add(name)
            start()

    def warm_up(self, now_ns: int) -> None:
        """Start all sources, unless they have been started.

        With warmup the driver calls it before the election, otherwise `start` does.
        """
        if self._started_ns is not None:
            return
        self._started_ns = now_ns
        starters, self._starters = self._starters, {}
        self._states = dict.fromkeys(starters, SourceState.STARTING)
        try:
            for start in starters.values():
                start()
        except BaseException:
            self._is_over = True
            raise

    def start(self, now_ns: int) -> None:
        """Start the controller and all sources that are not started yet."""
        if self._has_controller_started:
            raise StartupError(f"{self._controller}: started more than once")
        self._has_controller_started = True
        self.warm_up(now_ns)

    def started(self, name: str) -> None:
        """Report that a source has started."""
        if self._states.get(name) is SourceState.STARTING:
            self._states[name] = SourceState.SYNCING

    def synced(self, name: str) -> None:
        """Report that every handler has processed a source's initial list."""
        if name not in self._late:
            self._states[name] = SourceState.SYNCED

    def failed(self, name: str, reason: str) -> None:
        """Report that a source could not start or sync, which ends the manager.

        Raises:
            StartupError: always, with the reason.
        """
        self._is_over = True
        raise StartupError(f"{self._controller}: source {name}: {reason}")

    def next_deadline_ns(self) -> int | None:
        """Return when the timeout ends, None if no source is waited for."""
        if self._started_ns is None or self.is_synced or self._is_over:
            return None
        return self._started_ns + self._timeout_ns

    def tick(self, now_ns: int) -> None:
        """Check the timeout.

        Raises:
            StartupError: a source has not started or synced in time.
        """
        deadline_ns = self.next_deadline_ns()
        if deadline_ns is None or now_ns < deadline_ns:
            return
        for name, state in self._states.items():
            if state is SourceState.STARTING:
                self.failed(name, "timed out: its start must not block")
            if state is SourceState.SYNCING:
                self.failed(name, "timed out waiting for its cache to sync")

    def cancel(self) -> None:
        """Stop waiting without an error, as the process ends."""
        self._is_over = True


# From advisor.simulator.queueing.controller_loop.
_T = TypeVar("_T")


@dataclass(frozen=True, slots=True)
class ManagerDefaults:
    """Options of a manager for controllers that do not set their own.

    None and numbers that are not above zero mean controller-runtime's default.

    Attributes:
        concurrency_by_kind: MaxConcurrentReconciles by group and kind ("RayCluster.ray.io"); beats
            `max_concurrent_reconciles`.
    """

    max_concurrent_reconciles: int | None = None
    cache_sync_timeout_ns: int | None = None
    recover_panic: bool | None = None
    needs_leader_election: bool | None = None
    use_priority_queue: bool | None = None
    reconciliation_timeout_ns: int | None = None
    enable_warmup: bool | None = None
    skip_name_validation: bool = False
    concurrency_by_kind: Mapping[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ControllerOptions:
    """Options of one controller.

    None and numbers that are not above zero mean the manager's value.

    Attributes:
        kind: group and kind that it reconciles ("RayCluster.ray.io"), looked up in `concurrency_by_kind`.
    """

    name: str
    max_concurrent_reconciles: int | None = None
    cache_sync_timeout_ns: int | None = None
    recover_panic: bool | None = None
    needs_leader_election: bool | None = None
    use_priority_queue: bool | None = None
    reconciliation_timeout_ns: int | None = None
    enable_warmup: bool | None = None
    skip_name_validation: bool | None = None
    kind: str = ""


@dataclass(frozen=True, slots=True)
class ResolvedOptions:
    """The options in effect.

    Attributes:
        recover_panic: whether a reconcile that panics is retried; otherwise the process ends.
        reconciliation_timeout_ns: deadline of each reconcile; 0 is none.
    """

    name: str
    max_concurrent_reconciles: int
    cache_sync_timeout_ns: int
    recover_panic: bool
    needs_leader_election: bool
    use_priority_queue: bool
    reconciliation_timeout_ns: int
    enable_warmup: bool = False


def resolve(options: ControllerOptions, manager: ManagerDefaults, taken_names: Iterable[str] = ()) -> ResolvedOptions:
    """Return a controller's options, with defaults of the manager and controller-runtime 0.24.

    Raises:
        StartupError: there is no name, or it is taken and names are validated.
    """
    if not options.name:
        raise StartupError("a controller needs a name")
    skip = manager.skip_name_validation if options.skip_name_validation is None else options.skip_name_validation
    if not skip and options.name in set(taken_names):
        raise StartupError(f"a controller named {options.name} exists already: names label metrics and must differ")
    return ResolvedOptions(
        name=options.name,
        max_concurrent_reconciles=_first_above_zero(
            options.max_concurrent_reconciles,
            manager.concurrency_by_kind.get(options.kind),
            manager.max_concurrent_reconciles,
            default=1,
        ),
        cache_sync_timeout_ns=_first_above_zero(
            options.cache_sync_timeout_ns, manager.cache_sync_timeout_ns, default=CACHE_SYNC_TIMEOUT_NS
        ),
        recover_panic=_first(options.recover_panic, manager.recover_panic, default=True),
        needs_leader_election=_first(options.needs_leader_election, manager.needs_leader_election, default=True),
        use_priority_queue=_first(options.use_priority_queue, manager.use_priority_queue, default=True),
        reconciliation_timeout_ns=_first_above_zero(
            options.reconciliation_timeout_ns, manager.reconciliation_timeout_ns, default=0
        ),
        enable_warmup=_first(options.enable_warmup, manager.enable_warmup, default=False),
    )


def make_queue(options: ResolvedOptions, limiter: RetryLimiter | None = None) -> PriorityQueue | ClassicQueue:
    """Create the queue that a controller's options select."""
    return PriorityQueue(limiter) if options.use_priority_queue else ClassicQueue(limiter)


def _first(own: _T | None, managers: _T | None, *, default: _T) -> _T:
    if own is not None:
        return own
    return default if managers is None else managers


def _first_above_zero(*candidates: int | None, default: int) -> int:
    """Return the first number above zero; in Go, zero means unset."""
    return next((each for each in candidates if each is not None and each > 0), default)


# From advisor.simulator.queueing.handlers.
@dataclass(frozen=True, slots=True)
class MapHandler:
    """Adds the ``namespace/name`` keys that a function returns for the old and the new object."""

    keys: Callable[[ObjectMeta], Iterable[str]]

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Add each key once."""
        options = _options(change, queue)
        for key in _distinct(change, self.keys):
            queue.add(now_ns, options, key)


class _LoweredQueue:
    """Gives adds without a priority the low priority."""

    __slots__ = ("_queue",)

    def __init__(self, queue: HandlerQueue) -> None:
        self._queue = queue

    @property
    def has_priorities(self) -> bool:
        return self._queue.has_priorities

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        if options.priority is None:
            options = replace(options, priority=LOW_PRIORITY)
        self._queue.add(now_ns, options, *keys)


_Function: TypeAlias = Callable[[int, AnyChange, HandlerQueue], None]


@dataclass(frozen=True, slots=True)
class FunctionHandler:
    """A function for each type of change; types without one are ignored.

    Creates of the initial list and updates with equal versions get the low priority, however the function adds them.
    """

    create: _Function | None = None
    update: _Function | None = None
    delete: _Function | None = None
    generic: _Function | None = None

    def handle(self, now_ns: int, change: AnyChange, queue: HandlerQueue) -> None:
        """Call the function for this type of change."""
        function = self._function(change.type)
        if function is None:
            return
        if queue.has_priorities and is_unchanged(change):
            queue = _LoweredQueue(queue)
        function(now_ns, change, queue)

    def _function(self, kind: ChangeType) -> _Function | None:
        match kind:
            case ChangeType.CREATE:
                return self.create
            case ChangeType.UPDATE:
                return self.update
            case ChangeType.DELETE:
                return self.delete
            case _:
                return self.generic


def with_low_priority_when_unchanged(handler: EventHandler) -> FunctionHandler:
    """Wrap a custom handler so that unchanged objects get the low priority."""
    return FunctionHandler(handler.handle, handler.handle, handler.handle, handler.handle)


def all_of(*predicates: Predicate) -> Predicate:
    """Return a predicate that accepts a change if all of these do."""
    return lambda change: all(predicate(change) for predicate in predicates)


# From advisor.simulator.queueing.metrics.
# The real queue refreshes its two gauges of unfinished work on a timer of its own.
UNFINISHED_WORK_PERIOD_NS = 500_000_000
