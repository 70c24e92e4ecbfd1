"""Follows a RayCluster through the phases of its first start."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from advisor.model.start import PodStart, StartPhase
from advisor.signals.objects.pod_history import follow_start
from advisor.signals.objects.start_phases import ClusterTimes, attribute_start, find_present_wait
from advisor.sources.kubernetes.kinds import ObservedObject

_LOG_DELAY_SECONDS: Final = 10.0
"""How long a finished start waits for the log to show the reconcile that ended it."""


def count_ready_workers(cluster: ObservedObject, pods: Sequence[ObservedObject]) -> ObservedObject:
    """Return a RayCluster with its ready workers, by its Pods where the status has no number.

    ``readyWorkerReplicas`` exists from KubeRay 1.2 on, and is omitted when it is 0.
    """
    if cluster.ready_workers is not None:
        return cluster
    workers = (pod for pod in pods if pod.node_type != "head")
    return replace(cluster, ready_workers=sum(bool(pod.ready) for pod in workers))


class StartProgress:
    """A start under way; ``phase`` is the present one, None while unknown and once the RayCluster is ready.

    ``refused`` comes from the log; see `ClusterTimes`.
    """

    __slots__ = (
        "_admitted",
        "_is_suspended",
        "_last_reconciled",
        "_pods",
        "_reconciled",
        "phase",
        "ready_at",
        "refused",
    )

    def __init__(self) -> None:
        self.phase: StartPhase | None = None
        self.ready_at: float | None = None
        self.refused: tuple[float, float] | None = None
        self._reconciled: float | None = None
        self._last_reconciled: float | None = None
        self._admitted: float | None = None
        self._is_suspended = False
        self._pods: dict[str, PodStart] = {}

    @property
    def is_untouched(self) -> bool:
        """Whether KubeRay has done nothing for it yet, so that its phase cannot change with time alone."""
        return not self._pods and self._reconciled is None and self.refused is None

    def add_reconcile(self, began: float) -> None:
        """Record the start time of a finished KubeRay reconcile."""
        self._reconciled = began if self._reconciled is None else self._reconciled
        if self.ready_at is None or began <= self.ready_at:
            self._last_reconciled = began

    def reconcile(
        self, now: float, found: ObservedObject, pods: Sequence[tuple[ObservedObject, PodStart]]
    ) -> dict[StartPhase, float] | None:
        """Update the present phase; once the start has ended, return the seconds of each phase."""
        if found.created is None:
            return {}
        if self.ready_at is None:
            self._follow(now, found, pods)
        starts = list(self._pods.values())
        times = ClusterTimes(
            created=found.created,
            end=now if self.ready_at is None else self.ready_at,
            admitted=self._admitted,
            reconciled=self._reconciled,
            last_reconciled=self._last_reconciled,
            refused=self.refused,
            lacks_pods=self.ready_at is None and len(starts) <= (found.desired_workers or 0),
            is_ready=self.ready_at is not None,
        )
        if self.ready_at is None:
            self.phase = StartPhase.ADMISSION if self._is_suspended else find_present_wait(times, starts)[0]
            return None
        self.phase = None
        pods_ready = max((start.ready or 0.0 for start in starts), default=0.0)
        awaits_log = self._last_reconciled is not None and self._last_reconciled < pods_ready
        return None if awaits_log and now < self.ready_at + _LOG_DELAY_SECONDS else attribute_start(times, starts)

    def _follow(self, now: float, cluster: ObservedObject, pods: Sequence[tuple[ObservedObject, PodStart]]) -> None:
        was_suspended, self._is_suspended = self._is_suspended, cluster.state == "suspended" and not pods
        if self._is_suspended or was_suspended or (cluster.state == "suspended" and self._admitted is None):
            self._admitted = now
        # The observed generation does not matter: KubeRay writes no status for a new one alone.
        if cluster.state == "ready" and (cluster.ready_workers or 0) >= (cluster.desired_workers or 0):
            self.ready_at = now
        # Changes may be merged, so a Pod that is first seen ready together with its RayCluster was ready earlier.
        seen = now if self.ready_at is None else 0.0
        self._pods = {pod.name: follow_start(self._pods.get(pod.name), start, pod, seen) for pod, start in pods}
