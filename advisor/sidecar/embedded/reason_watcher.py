"""Watches further sources of reasons: Warning Events, Kueue's Workloads and the operator's Pods."""

import logging
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from random import random
from typing import Final

from advisor.sidecar.embedded.embedded_operator import EVENT_PAUSE_FACTOR
from advisor.sidecar.embedded.informer_group import list_scopes
from advisor.sidecar.settings import LogPod
from advisor.simulator.queueing.informer import Change, InformerCache
from advisor.simulator.queueing.object_store import WatchEvent
from advisor.sources.kubernetes.api.client import KubeClient, RequestCounts
from advisor.sources.kubernetes.api.reader import Wait
from advisor.sources.kubernetes.informer import Listener, Reflector, SharedInformer
from advisor.sources.kubernetes.kinds import OPERATOR_PODS, WARNING_EVENTS, WORKLOADS, ObservedObject, Selection
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.kubernetes.pod_log import OPERATOR_SELECTORS
from advisor.sources.kubernetes.ray_log_watch import RayLogWatch
from advisor.sources.net.backoff import Backoff

_LOGGER = logging.getLogger("advisor.sidecar")
_FIRST_PAUSE_SECONDS: Final = 2.0
_LONGEST_PAUSE_SECONDS: Final = 600.0
"""Most clusters have no Kueue, so it is looked for rarely."""


class WorkloadWatch:
    """Watches Kueue's Workloads of one scope in the first API version that is served.

    A missing CRD or RBAC rule is not logged. After any failure all versions are tried again, as Kueue may be upgraded.
    """

    def __init__(self, client: KubeClient, namespace: str, on_change: Listener, wait: Wait) -> None:
        self._client = client
        self._namespace = namespace
        self._on_change = on_change
        self._wait = wait
        self._cache = InformerCache[ObservedObject]()
        self._has_failed = self._has_listed = False

    def run(self) -> None:
        """Watch until `wait` returns True."""
        backoff = Backoff(_FIRST_PAUSE_SECONDS, _LONGEST_PAUSE_SECONDS, (1.0, 1.2), random)
        while True:
            began, self._has_listed = time.monotonic(), False
            for kind in WORKLOADS:
                self._has_failed = False
                Reflector(self._client, Selection(kind, self._namespace), self, self._pause).run()
                if self._has_listed:
                    break
            if time.monotonic() - began > _LONGEST_PAUSE_SECONDS:
                backoff.reset()
            if self._wait(backoff.next_seconds()):
                return

    def listed(self, time: float, objects: list[ObservedObject]) -> None:
        """Process a full list."""
        self._has_listed = True
        for change in self._cache.receive_list(0, objects):
            self._on_change(time, change)

    def event(self, time: float, event: WatchEvent[ObservedObject]) -> None:
        """Process one event."""
        for change in self._cache.receive(0, event):
            self._on_change(time, change)

    def failed(self, text: str) -> None:
        """End the attempt with this version."""
        self._has_failed = True

    def _pause(self, seconds: float) -> bool:
        return self._has_failed or self._wait(seconds)


class ReasonWatcher:
    """A component that watches Warning Events, Workloads and the operator's Pods.

    Args:
        connect: creates the client; called again after a failure.
        namespaces: those of the Ray objects, empty for all; None if Ray objects are not watched.
        operator: the operator's Pods, with their namespace; None if they are unknown.
        ray_logs: None if the logs of Ray's containers must not be read.
    """

    name = "reasons"

    def __init__(
        self,
        connect: Callable[[], KubeClient],
        events: WarningEvents,
        listeners: Sequence[Listener],
        *,
        namespaces: Sequence[str] | None,
        operator: LogPod | None,
        ray_logs: RayLogWatch | None = None,
    ) -> None:
        self._connect = connect
        self._events = events
        self._listeners = listeners
        self._scopes = [] if namespaces is None else list_scopes(namespaces)
        self._operator = operator
        self._ray_logs = ray_logs
        self._client: KubeClient | None = None

    def run(self, stop: threading.Event) -> None:
        """Watch until ``stop`` is set."""
        self._client = client = self._connect()
        runs = [WorkloadWatch(client, scope, self._notify, stop.wait).run for scope in self._scopes]
        pause = partial(self._pause_events, stop)
        for scope in self._list_event_scopes():
            runs.append(Reflector(client, Selection(WARNING_EVENTS, scope), self._events, pause, by_page=True).run)
        if self._ray_logs is not None:
            runs.append(partial(self._read_ray_logs, self._ray_logs, client, stop))
        for run in runs:
            threading.Thread(target=run, name="watch-reasons", daemon=True).start()
        for selection in [] if self._operator is None else _select_pods(self._operator):
            informer = SharedInformer(client, selection, stop.wait)
            informer.listen(self._notify)
            informer.start()
        stop.wait()
        client.close()

    def requests(self) -> RequestCounts | None:
        """Return the client's request counts, None before the first connection."""
        return None if self._client is None else self._client.counts()

    @staticmethod
    def _read_ray_logs(logs: RayLogWatch, client: KubeClient, stop: threading.Event) -> None:
        # The first lists of objects usually arrive meanwhile.
        if not stop.wait(_FIRST_PAUSE_SECONDS):
            logs.run(client, stop.wait, lambda note: _LOGGER.warning("%s: %s", note.where, note.message))

    def _list_event_scopes(self) -> list[str]:
        if self._operator is None or "" in self._scopes:
            return self._scopes
        return list_scopes([*self._scopes, self._operator.namespace])

    def _pause_events(self, stop: threading.Event, seconds: float) -> bool:
        return stop.wait(seconds if self._events.is_readable else EVENT_PAUSE_FACTOR * seconds)

    def _notify(self, time: float, change: Change[ObservedObject]) -> None:
        for listener in self._listeners:
            listener(time, change)


def _select_pods(pod: LogPod) -> list[Selection]:
    """Return selections of the operator's Pods; no Pod is in two of them."""
    if pod.name:
        return [Selection(replace(OPERATOR_PODS, field_selector=f"metadata.name={pod.name}"), pod.namespace)]
    if pod.selector:
        return [Selection(OPERATOR_PODS.select(pod.selector), pod.namespace)]
    exclusions = [selector.replace("=", "!=") for selector in OPERATOR_SELECTORS]
    return [
        Selection(OPERATOR_PODS.select(",".join((selector, *exclusions[:index]))), pod.namespace)
        for index, selector in enumerate(OPERATOR_SELECTORS)
    ]
