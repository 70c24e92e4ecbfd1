"""The operator's Pods: what each runs with, and which of them the sidecar follows."""

import threading
from collections.abc import Callable
from typing import Final, NamedTuple

from advisor.model.inputs.source_data import Setup
from advisor.signals.settings import get_pod_values
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.kinds import ObservedObject, OperatorProcess

_ENDED_PHASES: Final = ("Succeeded", "Failed")
"""An evicted Pod stays until somebody deletes it."""
_MAX_PODS: Final = 6
"""Three replicas in a rollout. A selector that matches more must not multiply scrapes and series."""


class Replica(NamedTuple):
    """One Pod of the operator."""

    pod: ObservedObject
    process: OperatorProcess


class PodSettingsView(NamedTuple):
    """Release and settings of one Pod; ``version`` is its image's tag, or ""."""

    namespace: str
    name: str
    version: str
    values: dict[str, float]


class OperatorPods:
    """Thread-safe state of the operator's Pods.

    Attributes:
        followed: ``namespace/name`` of the Pod whose metrics and log are read; "" unless the Pods are scraped.
        has_seen_pod: whether any Pod was ever found.
        on_follow: called when another Pod is followed, with the Unix time of the last scrape before, if there was one.
    """

    def __init__(self) -> None:
        self._replicas: dict[str, Replica] = {}
        self._lock = threading.Lock()
        self._last_setup = Setup()
        self.followed = ""
        self.has_seen_pod = False
        self.on_follow: list[Callable[[float | None], None]] = []

    def add_change(self, change: Change[ObservedObject]) -> None:
        """Add a change of one of the Pods."""
        pod = change.new or change.old
        if pod is None or pod.process is None:
            return
        with self._lock:
            self.has_seen_pod = True
            if change.new is None or pod.phase in _ENDED_PHASES:
                self._replicas.pop(pod.key, None)
            else:
                self._replicas[pod.key] = Replica(pod, pod.process)
                self._last_setup = pod.process.setup

    def follow(self, key: str, last_scrape: float | None) -> None:
        """Follow another Pod."""
        self.followed = key
        for listener in self.on_follow:
            listener(last_scrape)

    def list_replicas(self) -> list[Replica]:
        """Return the followed Pod first, then the others from the newest on."""
        with self._lock:
            replicas = list(self._replicas.values())
        replicas.sort(key=lambda replica: (replica.pod.key != self.followed, -(replica.pod.created or 0.0)))
        return replicas[:_MAX_PODS]

    @property
    def has_none_ready(self) -> bool:
        """Whether the operator's Pods are known, and none of them is ready."""
        return self.has_seen_pod and not any(replica.pod.ready for replica in self.list_replicas())

    def get_process(self) -> OperatorProcess | None:
        """Return what the followed Pod runs, or else what all run; None if they differ."""
        replicas = self.list_replicas()
        if not replicas:
            return None
        (pod, first), others = replicas[0], (replica.process for replica in replicas[1:])
        are_alike = all((other.setup, other.limits) == (first.setup, first.limits) for other in others)
        return first if pod.key == self.followed or are_alike else None

    def get_setup(self) -> Setup:
        """Return release, arguments and container of `get_process`; without any Pod, those of the last one."""
        if not self._replicas:
            return self._last_setup
        process = self.get_process()
        return Setup() if process is None else process.setup

    def view(self) -> list[PodSettingsView]:
        """Return the settings of each Pod; those of a new one are known before it leads."""
        return [
            PodSettingsView(
                pod.namespace, pod.name, process.setup.version or "", get_pod_values(process.setup, process.limits)
            )
            for pod, process in self.list_replicas()
        ]
