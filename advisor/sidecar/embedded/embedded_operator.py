"""The sidecar's own read-only operator: informers, and a controller for each of KubeRay's."""

import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from types import MappingProxyType

from advisor.model.start import PodStart
from advisor.sidecar.embedded.freshness import CHECK_SECONDS, ListWaits, WatchChecker
from advisor.sidecar.embedded.informer_group import InformerGroup, list_scopes
from advisor.sidecar.keys.key_state import KeyState, ObjectCache
from advisor.sidecar.runtime.driver import Driver
from advisor.sidecar.runtime.metrics import ControllerSnapshot
from advisor.simulator.queueing.handlers import (
    KUBERAY_PREDICATES,
    LOW_PRIORITY,
    EventHandler,
    ObjectHandler,
    OwnerHandler,
    Watch,
)
from advisor.simulator.queueing.informer import Change
from advisor.simulator.queueing.types import AddOptions
from advisor.sources.kubernetes.api.client import KubeClient, RequestCounts
from advisor.sources.kubernetes.informer import Listener, Reflector
from advisor.sources.kubernetes.kinds import KINDS, PULL_EVENTS, ObservedObject, Selection
from advisor.sources.kubernetes.objects.image_pulls import ImagePulls


@dataclass(frozen=True, slots=True)
class ControllerRules:
    """Watches of one controller; the watch of its own kind comes first, as in KubeRay."""

    kind: str
    watches: tuple[tuple[str, Watch], ...]


def _rules(kind: str, *owned: str) -> ControllerRules:
    own = (kind, Watch(ObjectHandler(), KUBERAY_PREDICATES[kind]))
    return ControllerRules(kind, (own, *((owned_kind, Watch(OwnerHandler(kind))) for owned_kind in owned)))


RULES: Mapping[str, ControllerRules] = MappingProxyType(
    {
        "raycluster": _rules("RayCluster", "Pod", "Service"),
        "rayjob": _rules("RayJob", "RayCluster", "Service", "Job"),
        "rayservice": _rules("RayService", "RayCluster", "Service"),
    }
)
"""Rules by the label of the KubeRay controller."""

STOP_SECONDS = 2.0
EVENT_PAUSE_FACTOR = 20.0
"""KubeRay's own service account may not read Events, so a refusal is usual and is retried rarely."""
_CHECK_CORES = 0.005
"""A check looks at every wait, so checks are rarer in a backlog of thousands."""
_READ_KINDS = frozenset({"RayCluster", "RayJob", "RayService", "Pod"})
"""Kinds that a reconcile reads; the others are watched for the shadow queues only."""

KeyReconciler = Callable[[float, str, str, ObjectCache], float | None]
"""Reconciles a key in a worker, as `KeyState.reconcile`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EmbeddedSettings:
    """Settings of the embedded operator.

    Attributes:
        namespaces: namespaces that the KubeRay operator watches, empty for all.
    """

    workers: int = 1
    namespaces: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class _KeySource:
    """Adds the keys of one watched kind to a controller's queue."""

    driver: Driver
    handler: EventHandler
    has_priorities: bool = True

    def handle(self, _time: float, change: Change[ObservedObject]) -> None:
        self.handler.handle(0, change, self)

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        self.driver.add(*keys, options=options)


class EmbeddedOperator:
    """All controllers and their `ObjectCache`; a stop closes the client."""

    def __init__(self, client: KubeClient, reconcile: KeyReconciler, settings: EmbeddedSettings | None = None) -> None:
        self._client = client
        self._settings = settings or EmbeddedSettings()
        self._stop = threading.Event()
        self.informers: Mapping[str, InformerGroup] = {
            name: InformerGroup(client, kind, self._settings.namespaces, self._stop.wait)
            for name, kind in KINDS.items()
        }
        self.drivers: Mapping[str, Driver] = {label: self._make_driver(label, reconcile) for label in RULES}
        self._pulls = ImagePulls()

    @property
    def has_synced(self) -> bool:
        """Whether the first list of every kind has been processed."""
        return all(informer.has_synced for informer in self.informers.values())

    @property
    def stale_since(self) -> float | None:
        """The Unix time from which on a listed kind may lack changes; None if all their watches are fresh."""
        listed = (member for group in self.informers.values() for member in group.members.values() if member.has_synced)
        return min(filter(None, (member.reflector.stale_since for member in listed)), default=None)

    def measure_lag_seconds(self) -> float:
        """Return how far the slowest watch is behind."""
        members = (member for group in self.informers.values() for member in group.members.values())
        return max(member.reflector.measure_lag_seconds() for member in members)

    def listen(self, listener: Listener) -> None:
        """Add a listener for all changes; call it before the start."""
        for informer in self.informers.values():
            informer.listen(listener)

    def start(self) -> None:
        """Start all threads; they wait for an unavailable server."""
        for driver in self.drivers.values():
            driver.start()
        for informer in self.informers.values():
            informer.start()
        for scope in list_scopes(self._settings.namespaces):
            pulls = Reflector(
                self._client, Selection(PULL_EVENTS, scope), self._pulls, self._pause_events, by_page=True
            )
            threading.Thread(target=pulls.run, name="watch-Event", daemon=True).start()

    def stop(self, timeout_seconds: float = STOP_SECONDS) -> bool:
        """Stop, and return whether controllers and informers ended within the timeout.

        Remaining threads, such as one that waits for the server, end with the process.
        """
        ends_at = time.monotonic() + timeout_seconds
        self._stop.set()
        self._client.close()
        ended = [driver.stop(ends_at - time.monotonic()) for driver in self.drivers.values()]
        ended += [informer.join(ends_at - time.monotonic()) for informer in self.informers.values()]
        return all(ended)

    def enqueue(self, controller: str, key: str) -> None:
        """Queue a key that the log named, at a lower priority than changes of objects."""
        self.drivers[controller].add(key, options=AddOptions(priority=LOW_PRIORITY))

    def get(self, controller: str, key: str) -> ObservedObject | None:
        """Return the object of a controller's key."""
        return self.informers[RULES[controller].kind].get(key)

    def list_pods(self, key: str) -> Sequence[ObservedObject]:
        """Return the Pods of a RayCluster."""
        return self.informers["Pod"].list_children(key)

    def list_clusters(self, key: str) -> Sequence[ObservedObject]:
        """Return the RayClusters of the RayJob or RayService with a key."""
        return self.informers["RayCluster"].list_children(key)

    def get_start(self, pod: ObservedObject) -> PodStart | None:
        """Return the times of a Pod's start, by its status and its Events."""
        return self._pulls.get_start(pod)

    def _pause_events(self, seconds: float) -> bool:
        return self._stop.wait(seconds if self._pulls.is_readable else EVENT_PAUSE_FACTOR * seconds)

    def _make_driver(self, label: str, reconcile: KeyReconciler) -> Driver:
        # Without KubeRay's predicates, which leave out status writes: those show when a key is ready.
        handlers = {kind: watch.handler for kind, watch in RULES[label].watches if kind in _READ_KINDS}
        driver = Driver(
            f"advisor-{label}",
            lambda key: reconcile(time.time(), label, key, self),
            workers=self._settings.workers,
            sources=handlers,
        )
        for kind, handler in handlers.items():
            self.informers[kind].listen(_KeySource(driver, handler).handle, partial(driver.mark_synced, kind))
        return driver


class ObjectWatcher:
    """A component that watches the objects of KubeRay's controllers.

    Args:
        connect: creates the client; called again after a failure.
    """

    name = "watch"

    def __init__(
        self,
        connect: Callable[[], KubeClient],
        settings: EmbeddedSettings,
        on_change: Listener,
        state: KeyState,
        list_waits: ListWaits = tuple,
    ) -> None:
        self._connect = connect
        self._settings = settings
        self._on_change = on_change
        self._client: KubeClient | None = None
        self._operator: EmbeddedOperator | None = None
        self._state = state
        self._list_waits = list_waits

    def run(self, stop: threading.Event) -> None:
        """Watch until ``stop`` is set."""
        self._client = client = self._connect()
        self._operator = operator = EmbeddedOperator(client, self._state.reconcile, self._settings)
        self._state.enqueue = operator.enqueue
        operator.listen(self._on_change)
        operator.start()
        checker = WatchChecker(client, operator.informers, stop.wait)
        try:
            cpu_seconds = 0.0
            while not stop.wait(max(CHECK_SECONDS, cpu_seconds / _CHECK_CORES)):
                began = time.thread_time()
                checker.check(time.time(), self._list_waits())
                cpu_seconds = time.thread_time() - began
        finally:
            operator.stop()

    @property
    def stale_since(self) -> float | None:
        """The Unix time from which on changes may be missing; None while the watches are fresh."""
        return None if self._operator is None else self._operator.stale_since

    def measure_lag_seconds(self) -> float:
        """Return how far the slowest watch is behind."""
        return 0.0 if self._operator is None else self._operator.measure_lag_seconds()

    def get_start(self, pod: ObservedObject) -> PodStart | None:
        """Return the times of a Pod's start, by its status and its Events."""
        return pod.pod_start if self._operator is None else self._operator.get_start(pod)

    def synced_kinds(self) -> Collection[str]:
        """Return the kinds whose first list has been processed."""
        operator = self._operator
        return (
            () if operator is None else [name for name, informer in operator.informers.items() if informer.has_synced]
        )

    def controllers(self) -> Sequence[ControllerSnapshot]:
        """Return snapshots of the embedded operator's controllers."""
        operator = self._operator
        return () if operator is None else [driver.snapshot() for driver in operator.drivers.values()]

    def requests(self) -> RequestCounts | None:
        """Return the client's request counts, None before the first connection."""
        return None if self._client is None else self._client.counts()
