"""Writes the changes of an operator's objects, with what Events add to them."""

import shutil
import threading
import time
from collections.abc import Callable, Collection, Iterable
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from advisor.delay.kinds import FAMILY_KINDS, SUBMITTER_KIND
from advisor.model.inputs.source_data import ReadNote
from advisor.model.reason import RAY_KINDS, Statement
from advisor.simulator.queueing.informer import Change, ChangeType, InformerCache
from advisor.simulator.queueing.object_store import WatchEvent
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.kinds import (
    KINDS,
    KUBERAY_CONTROLLER,
    OPERATOR_PODS,
    PODS,
    PULL_EVENTS,
    WARNING_EVENTS,
    WORKLOADS,
    ObservedObject,
    as_object_change,
)
from advisor.sources.kubernetes.objects.image_pulls import ImagePulls
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.kubernetes.operators import InstalledOperator
from advisor.sources.kubernetes.ray_log_watch import RayLogWatch
from advisor.sources.recordings.live.kind_watch import KindWatch, WatchTarget
from advisor.sources.recordings.live.tasks import Tasks

_LOSSES: Final = {SUBMITTER_KIND: "Without them, the jobs that a late operator fails may go uncounted."}
_POLL_SECONDS: Final = 0.05
_Changes = list[Change[ObservedObject]]


class _Cache:
    """A `Receiver` that keeps the objects of one watch, and passes on their changes under a lock."""

    def __init__(
        self, lock: threading.RLock, namespaces: Collection[str], on_changes: Callable[[_Changes], None]
    ) -> None:
        self._lock = lock
        self._on_changes = on_changes
        self.objects: InformerCache[ObservedObject] = InformerCache(namespaces=namespaces or None)

    def listed(self, _time: float, objects: list[ObservedObject]) -> None:
        with self._lock:
            self._on_changes(self.objects.receive_list(time.monotonic_ns(), objects))

    def event(self, _time: float, event: WatchEvent[ObservedObject]) -> None:
        with self._lock:
            self._on_changes(self.objects.receive(time.monotonic_ns(), event))

    def failed(self, text: str) -> None:
        """Do nothing: `KindWatch` notes failures."""


class ObjectChanges:
    """Watches the operator's Pods and, for KubeRay, its objects, their Events and logs, and Kueue's Workloads.

    Changes are held back until `release`, so that the first line of an object already has its Events.
    """

    def __init__(self, client: KubeClient, tasks: Tasks, operator: InstalledOperator, path: Path) -> None:
        self.path = path
        self._client = client
        self._tasks = tasks
        self._lock = threading.RLock()
        self._start_time = client.now()
        self._held: list[tuple[float, Change[ObservedObject]]] | None = []
        self._caches: list[_Cache] = []
        self._operator_caches: list[_Cache] = []
        self._pulls = ImagePulls(lambda at, key: self._write_again(at, PODS.name, key))
        self._pulls.is_readable = False
        self._warnings = WarningEvents(self._write_again)
        self._logs = RayLogWatch(self._list_objects, self._write_again)
        own, watched = (operator.namespace,), operator.watched_namespaces
        watch = partial(KindWatch, client, tasks)
        target = partial(WatchTarget, namespaces=watched, fallback_namespaces=(*own, client.namespace))
        self.operator_watch = watch(
            WatchTarget(
                title="the operator's Pods", versions=(OPERATOR_PODS.select(operator.pod_selector),), namespaces=own
            ),
            partial(self._add_cache, self._operator_caches, own),
        )
        self._object_watches = [self.operator_watch]
        namespaces = (watched and (*watched, *own)) if operator.profile.is_kuberay else own
        warnings = target(title="Warning Events", versions=(WARNING_EVENTS,), namespaces=namespaces)
        self._event_watches = [watch(warnings, lambda: self._warnings)]
        if operator.profile.is_kuberay:
            targets = [
                target(title=f"objects of kind {name}", versions=(KINDS[name],), loss=_LOSSES.get(name, ""))
                for name in FAMILY_KINDS
            ]
            targets.append(target(title="Kueue's Workloads", versions=WORKLOADS, is_optional=True))
            self._object_watches += [watch(kind, partial(self._add_cache, self._caches, watched)) for kind in targets]
            pulls = target(title="Events of image pulls", versions=(PULL_EVENTS,))
            self._event_watches.append(watch(pulls, lambda: self._pulls))

    def start(self) -> None:
        """Request all lists at the same time."""
        self.path.touch()
        for watch in (*self._object_watches, *self._event_watches):
            watch.start()
        self._tasks.start(self._read_logs)

    @property
    def has_objects(self) -> bool:
        """Whether each first list of objects has arrived or failed."""
        return all(watch.is_settled for watch in self._object_watches)

    @property
    def has_events(self) -> bool:
        """Whether each first list of Events, and the first logs of Ray, have arrived or failed."""
        return self._logs.has_read and all(watch.is_settled for watch in self._event_watches)

    def get_operator_pods(self) -> list[ObservedObject]:
        """Return the operator's Pods as they are now."""
        with self._lock:
            return [pod for cache in self._operator_caches for pod in cache.objects.objects()]

    def list_ray_namespaces(self) -> set[str]:
        """Return the namespaces that have a RayCluster now."""
        return {obj.namespace for obj in self._list_objects() if obj.kind == "RayCluster"}

    def list_complete_kinds(self) -> tuple[str, ...]:
        """Return the Ray kinds of which no object is missing."""
        complete = {watch.kind.name for watch in self._object_watches if watch.has_listed and not watch.make_note()}
        return tuple(sorted(complete & RAY_KINDS))

    def list_notes(self) -> list[ReadNote]:
        """Return what is missing so far."""
        notes = [watch.make_note() for watch in (*self._object_watches, *self._event_watches)]
        return list(filter(None, (*notes, self._logs.note)))

    def release(self) -> None:
        """Write the changes that were held back, and from now on each one immediately."""
        with self._lock:
            held, self._held = self._held or [], None
            self._write(sorted(held, key=lambda item: (item[0], _rank(item[1]))))

    def copy_to(self, path: Path) -> None:
        """Copy the whole lines so far."""
        with self._lock:
            shutil.copyfile(self.path, path)

    def _read_logs(self) -> None:
        while not self.has_objects:
            if self._tasks.wait(_POLL_SECONDS):
                return
        self._logs.run(self._client, self._tasks.wait)

    def _list_objects(self) -> list[ObservedObject]:
        with self._lock:
            return [obj for cache in self._caches for obj in cache.objects.objects()]

    def _get_statements(self, observed: ObservedObject) -> tuple[Statement, ...]:
        return self._warnings.get_statements(observed) + self._logs.get_statements(observed)

    def _add_cache(self, caches: list[_Cache], namespaces: Collection[str]) -> _Cache:
        with self._lock:
            caches.append(_Cache(self._lock, namespaces, self._add_changes))
            return caches[-1]

    def _add_changes(self, changes: _Changes) -> None:
        now = self._client.now()
        changes = [change for change in changes if _is_own(change.new or change.old)]
        if self._held is None:
            self._write((now, change) for change in changes)
        else:
            # All pages of a list show the objects as they were when the first one was requested.
            self._held += [(self._start_time if change.is_initial_list else now, change) for change in changes]

    def _write(self, changes: Iterable[tuple[float, Change[ObservedObject]]]) -> None:
        with self.path.open("ab") as file:
            for at, change in changes:
                line = as_object_change(at, change, self._pulls.get_start, get_events=self._get_statements)
                file.write(msgspec.json.encode(line) + b"\n")

    def _write_again(self, _time: float, kind: str, key: str) -> None:
        """Write an object that has a new Event, since its status may not change."""
        with self._lock:
            if self._held is None:
                for cache in (*self._operator_caches, *self._caches):
                    if (obj := cache.objects.get(key)) is not None and obj.kind == kind:
                        self._add_changes([Change(ChangeType.UPDATE, obj, obj)])


def _is_own(observed: ObservedObject | None) -> bool:
    return observed is not None and observed.managed_by in (None, KUBERAY_CONTROLLER)


def _rank(change: Change[ObservedObject]) -> int:
    """Put owners before their objects."""
    kind = "" if change.new is None else change.new.kind
    return FAMILY_KINDS.index(kind) if kind in FAMILY_KINDS else len(FAMILY_KINDS)
