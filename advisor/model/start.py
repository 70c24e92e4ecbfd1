"""Phases of a RayCluster's start, and the times of a Pod that they follow from."""

import enum
import math
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

import msgspec


class StartPhase(enum.StrEnum):
    """What a RayCluster waits for until it is ready, in order.

    ``POD_PENDING`` is time before a Pod's containers run that cannot be divided further. ``IMAGE_PULL`` needs the
    kubelet's Event; without one the same time is ``CONTAINER_CREATION``.
    """

    ADMISSION = "admission"
    OPERATOR_QUEUE = "operator_queue"
    POD_CREATION = "pod_creation"
    POD_PENDING = "pod_pending"
    SCHEDULING = "scheduling"
    SANDBOX = "sandbox"
    IMAGE_PULL = "image_pull"
    IMAGE_PULL_FAILURE = "image_pull_failure"
    CONTAINER_CREATION = "container_creation"
    INIT_CONTAINERS = "init_containers"
    CONTAINER_START = "container_start"
    CONTAINER_RESTARTS = "container_restarts"
    STATUS_WRITE = "status_write"


START_PHASES: Final[Mapping[StartPhase, str]] = MappingProxyType(
    {
        StartPhase.ADMISSION: "queued (quota, Kueue or gates)",
        StartPhase.OPERATOR_QUEUE: "operator's queue",
        StartPhase.POD_CREATION: "Pod creation",
        StartPhase.POD_PENDING: "Pods pending",
        StartPhase.SCHEDULING: "scheduling",
        StartPhase.SANDBOX: "volumes and network",
        StartPhase.IMAGE_PULL: "image pull",
        StartPhase.IMAGE_PULL_FAILURE: "failed image pulls",
        StartPhase.CONTAINER_CREATION: "container creation",
        StartPhase.INIT_CONTAINERS: "init containers",
        StartPhase.CONTAINER_START: "containers until ready",
        StartPhase.CONTAINER_RESTARTS: "container restarts",
        StartPhase.STATUS_WRITE: "operator's last status write",
    }
)
"""Titles of the phases."""
OPERATOR_PHASES: Final = frozenset({StartPhase.OPERATOR_QUEUE, StartPhase.POD_CREATION, StartPhase.STATUS_WRITE})
"""The operator's own part of a start."""
MIN_USUAL_START_SECONDS: Final = 60.0
"""No shorter wait counts as stuck: with the image on the node, Ray needs over half of this to pass its probes."""
USUAL_NODE_SECONDS: Final = 600.0
"""How long a node may be on its way. New nodes for 200 workers took 11 minutes, with their image pulls
(ray-project/ray#21683)."""
_USUAL_PULL_SECONDS: Final = 600.0
"""Pulling one of Ray's large images can take over five minutes (ray-project/kuberay#1231)."""
USUAL_PHASE_SECONDS: Final[Mapping[StartPhase, float]] = MappingProxyType(
    {
        **dict.fromkeys(StartPhase, MIN_USUAL_START_SECONDS),
        # Waiting for quota or for a node is how a busy platform queues its work.
        StartPhase.ADMISSION: math.inf,
        StartPhase.SCHEDULING: math.inf,
        # A Pod's status does not show a pull, so any of these can contain one.
        StartPhase.POD_PENDING: _USUAL_PULL_SECONDS,
        StartPhase.SANDBOX: _USUAL_PULL_SECONDS,
        StartPhase.IMAGE_PULL: _USUAL_PULL_SECONDS,
        StartPhase.CONTAINER_CREATION: _USUAL_PULL_SECONDS,
        StartPhase.INIT_CONTAINERS: _USUAL_PULL_SECONDS,
        StartPhase.CONTAINER_START: 2 * MIN_USUAL_START_SECONDS,
    }
)
"""How long each phase can take in a start in which nothing is wrong."""
_WAITS: Final = {
    StartPhase.ADMISSION: "not admitted (suspended, gated, or refused by a quota)",
    StartPhase.OPERATOR_QUEUE: "the operator's next reconcile is due",
    StartPhase.POD_CREATION: "Pods are missing",
    StartPhase.POD_PENDING: "{pod} is not ready",
    StartPhase.SCHEDULING: "{pod} is not scheduled",
    StartPhase.SANDBOX: "{pod} has a node, but no container yet",
    StartPhase.IMAGE_PULL: "{pod}'s image is being pulled",
    StartPhase.IMAGE_PULL_FAILURE: "{pod}'s image cannot be pulled",
    StartPhase.CONTAINER_CREATION: "{pod}'s container does not start",
    StartPhase.INIT_CONTAINERS: "{pod}'s init containers have not finished",
    StartPhase.CONTAINER_START: "{pod} has started but is not ready",
    StartPhase.CONTAINER_RESTARTS: "{pod}'s container does not stay up",
    StartPhase.STATUS_WRITE: "the status is being written",
}
"""The visible state of a RayCluster in each phase."""


def describe_phase(phase: StartPhase, *, is_head: bool) -> str:
    """Describe a RayCluster that waits in a phase, for its head or for a worker."""
    return _WAITS[phase].format(pod="the head" if is_head else "a worker")


class PodStart(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Unix times of a Pod's start; None if not reached or unknown.

    ``sandbox`` is when volumes and network were ready, ``init_started`` when its first init container started,
    ``started`` when its last container did. ``has_status`` is false if only some times are known from outside.
    ``has_pull`` says that an Event shows an image pull. The rest is found by following it over time: ``obstacle`` is
    the phase in which it is held from ``obstacle_since`` on, ``admitted`` when its scheduling gates were removed.
    """

    created: float
    scheduled: float | None = None
    sandbox: float | None = None
    init_started: float | None = None
    initialized: float | None = None
    started: float | None = None
    ready: float | None = None
    is_head: bool = False
    has_status: bool = True
    has_pull: bool = False
    obstacle: StartPhase | None = None
    obstacle_since: float | None = None
    admitted: float | None = None


class ClusterStart(msgspec.Struct, frozen=True, kw_only=True):
    """A new RayCluster until it was ready, or until the observation ended.

    ``phases`` has the seconds of each phase on the path to its last Pod; they add up to ``seconds``.
    """

    namespace: str
    name: str
    seconds: float
    is_ready: bool
    phases: dict[StartPhase, float]

    @property
    def slow_phase(self) -> StartPhase | None:
        """The longest phase outside of the operator that took longer than usual; None if none did."""
        outside = (phase for phase in self.phases if phase not in OPERATOR_PHASES)
        slow = (phase for phase in outside if self.phases[phase] > USUAL_PHASE_SECONDS[phase])
        return max(slow, key=self.phases.__getitem__, default=None)


class UnreadyGroup(msgspec.Struct, frozen=True, kw_only=True):
    """RayClusters that are not ready and are seen to wait for the same thing."""

    phase: StartPhase
    is_head: bool = False  # whether the Pod that they wait for is the head
    has_pods: bool = True
    is_suspended: bool = False
    is_stuck: bool = False  # whether each has been in this phase for longer than a usual start is
    is_refused: bool = False  # whether their status says that the operator failed to create a Pod
    count: int
    names: tuple[str, ...]  # ``namespace/name`` of the few that have waited longest
    seconds: float  # the longest time for which one is known not to be ready
    pod_seconds: float = 0.0  # the longest time that one has waited for its Pod; 0 if they wait for none

    def sum_seconds_within(self, last_seconds: float) -> float:
        """Return the upper bound of their total wait within the last ``last_seconds``."""
        return self.count * min(self.seconds, last_seconds)

    def describe_wait(self) -> str:
        """Describe what the RayClusters wait for."""
        if self.is_suspended:
            return "queued or suspended"
        if not self.has_pods and self.phase is not StartPhase.ADMISSION:
            return "no Pod is seen" if self.phase in OPERATOR_PHASES else "the data lacks the Pod that it waits for"
        return describe_phase(self.phase, is_head=self.is_head)

    def describe_names(self) -> str:
        """Name the first ones, and count the rest."""
        rest = self.count - len(self.names)
        return ", ".join(self.names) + (f" and {rest:,} more" if rest else "")


class UnreadyClusters(msgspec.Struct, frozen=True, kw_only=True):
    """The RayClusters that are not ready at a time and are not seen to get ready later, the stuck ones first."""

    total: int = 0  # all RayClusters at that time
    groups: tuple[UnreadyGroup, ...] = ()

    @property
    def count(self) -> int:
        """Number of RayClusters in all groups."""
        return sum(group.count for group in self.groups)

    def describe_count(self) -> str:
        """Return a text such as ``3 of 20 RayClusters``."""
        return f"{self.count:,} of {self.total:,} RayCluster{'' if self.total == 1 else 's'}"
