"""When Pods began to pull an image, from the kubelet's Events.

A Pod's status does not say so: the condition ``PodReadyToStartContainers`` is missing before Kubernetes 1.29, and is
set only after the pull by kubelets without https://github.com/kubernetes/kubernetes/pull/134660.
"""

import math
import threading
from collections.abc import Callable
from typing import Final

import msgspec

from advisor.model.start import PodStart
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.kubernetes.objects.event_receiver import EventReceiver

_MAX_PODS: Final = 10_000


class ImagePulls(EventReceiver):
    """The first pull of each of the latest Pods; a thread-safe `Receiver` of Events.

    Args:
        on_pull: called with the Unix time and the key of a Pod whose pull has become known.
    """

    def __init__(self, on_pull: Callable[[float, str], None] = lambda _time, _key: None) -> None:
        super().__init__("image pulls count as container creation")
        self._on_pull = on_pull
        self._lock = threading.Lock()
        self._began_by_uid: dict[str, float] = {}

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

    def _get_time(self, event: ObservedObject) -> float:
        return event.created or 0.0

    def _add(self, time: float, event: ObservedObject) -> None:
        if event.created is None:
            return
        (pod,) = event.owners
        with self._lock:
            self._began_by_uid.setdefault(pod.uid, event.created)
            if len(self._began_by_uid) > _MAX_PODS:
                del self._began_by_uid[next(iter(self._began_by_uid))]
        self._on_pull(time, f"{event.namespace}/{pod.name}")
