"""What Ray states about a cluster, and the groups of nodes that its spec offers."""

import enum
from typing import Final

import msgspec

HEAD_GROUP: Final = "headgroup"
AUTOSCALER_CONTAINER: Final = "autoscaler"
AUTOSCALER_ENVIRONMENT: Final = "the RayCluster's autoscalerOptions.env"
INIT_CONTAINER: Final = "wait-gcs-ready"
USAGE_MARK: Final = "\nUsage: "
"""In the message of a pasted demand, it is followed by the usage that `ray status` shows."""


class RayReason(enum.StrEnum):
    """The ``reason`` of a statement by Ray; its message has Ray's own lines."""

    EXITED = "Exited"  # the error is from the log of a container that has exited
    WAITS_FOR_HEAD = "WaitsForHead"  # or from that of the init container, which retries until the head answers
    EMPTY_LOG = "EmptyLog"  # this and the next two describe a log that has no error
    REPEATED_LINE = "RepeatedLine"
    LAST_LINE = "LastLine"
    STATUS = "Status"  # a status with its demands was read, so what it lacks does not exist
    USAGE = "Usage"
    DEMAND = "Demand"
    UNFULFILLED = "Unfulfilled"  # no group fits; version 2 also says so if those that fit are full
    AT_MAXIMUM = "AtMaximum"
    REQUEST = "Request"
    NO_POD = "NoPod"
    UNJOINED = "Unjoined"
    JOIN_TIMED_OUT = "JoinTimedOut"
    STUCK = "Stuck"
    PENDING_NODE = "PendingNode"
    REMOVAL = "Removal"
    ROUND_FAILED = "RoundFailed"
    REMOVED_AFTER_FAILURE = "RemovedAfterFailure"  # workers, as idle, just after a round has failed
    IDLE = "Idle"
    IDLE_TIME = "IdleTime"
    JOB_ENDED = "JobEnded"  # by the submitter
    JOB_RESULT = "JobResult"  # this and the next three are about a RayJob that has failed at a deadline; never stored
    SUBMITTER_RUNS = "SubmitterRuns"
    SUBMITTER_ENDED = "SubmitterEnded"
    SUBMITTER_FAILED = "SubmitterFailed"
    REPLACED = "Replaced"  # KubeRay's Events about the RayClusters that it has created for a RayService


class NodeGroup(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The head or a worker group; ``resources`` are Ray's, of one Pod, as far as the spec states them."""

    name: str
    resources: tuple[tuple[str, float], ...] = ()
    pods: int = 1
    max_pods: int | None = 1  # None without a limit
    to_delete: tuple[str, ...] = ()  # Pods that the autoscaler has asked the operator to remove
    is_suspended: bool = False


class Scaling(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The groups of a RayCluster, the head first."""

    groups: tuple[NodeGroup, ...] = ()
    has_autoscaler: bool = False
    dashboard_port: int = 8265
