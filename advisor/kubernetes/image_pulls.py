"""When Pods began to pull an image, from the kubelet's Events.

A Pod's status does not say so: the condition ``PodReadyToStartContainers`` is missing before Kubernetes 1.29, and is
set only after the pull by kubelets without https://github.com/kubernetes/kubernetes/pull/134660.
"""

import logging
import math
import threading
from collections.abc import Callable
from typing import Final

import msgspec

from advisor.kubernetes.kinds import ObservedObject
from advisor.model.start import PodStart
from advisor.queueing.object_store import WatchEvent

_LOGGER = logging.getLogger("advisor.sidecar")
_MOST_PODS: Final = 10_000


class ImagePulls:
    """The first pull of each of the latest Pods; a thread-safe `Receiver` of Events.

    Args:
        on_pull: called with the Unix time and the key of a Pod whose pull has become known.
    """

    def __init__(self, on_pull: Callable[[float, str], None] = lambda _time, _key: None) -> None:
        self._on_pull = on_pull
        self._lock = threading.Lock()
        self._began_by_uid: dict[str, float] = {}
        self._has_listed = False
        self.is_readable = True

    def get_start(self, pod: ObservedObject) -> PodStart | None:
        """Return the times of a Pod's start; its sandbox was ready when the pull began."""
        start, began = pod.pod_start, self._began_by_uid.get(pod.uid)
        if start is None:
            return None
        running = start.init_started or start.started or math.inf
        if began is not None:
            is_first_step = began <= min(running, start.sandbox or math.inf)
            return msgspec.structs.replace(start, sandbox=began if is_first_step else start.sandbox, has_pull=True)
        if not self.is_readable and (start.sandbox or 0.0) >= running:
            # Either there was no pull, or the condition came late.
            return msgspec.structs.replace(start, sandbox=None)
        return start

    def listed(self, time: float, objects: list[ObservedObject]) -> None:
        """Process a full list."""
        self.is_readable = self._has_listed = True
        for one in sorted(objects, key=lambda one: one.created or 0.0):
            self._add(time, one)

    def event(self, time: float, event: WatchEvent[ObservedObject]) -> None:
        """Process one event."""
        if event.new is not None:
            self._add(time, event.new)

    def failed(self, text: str) -> None:
        """Log the first failed list; a watch that ends is usual, as Events may be rare."""
        if self.is_readable and not self._has_listed:
            self.is_readable = False
            _LOGGER.warning("Event: %s; meanwhile image pulls count as container creation", text)

    def _add(self, time: float, event: ObservedObject) -> None:
        if event.created is None:
            return
        (pod,) = event.owners
        with self._lock:
            self._began_by_uid.setdefault(pod.uid, event.created)
            if len(self._began_by_uid) > _MOST_PODS:
                del self._began_by_uid[next(iter(self._began_by_uid))]
        self._on_pull(time, f"{event.namespace}/{pod.name}")
