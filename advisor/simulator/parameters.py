"""Parameters of a run: operator settings, response times of the cluster, and faults."""

from dataclasses import dataclass, field
from enum import Enum

GATES = ("raycronjob", "networkpolicy", "raycluster-mtls")
"""Controllers that exist only with a feature gate."""


class QueueKind(Enum):
    """Type of the work queue."""

    PRIORITY = "priority"
    CLASSIC = "classic"


@dataclass(frozen=True, slots=True)
class OperatorSettings:
    """Settings of the operator: its flags, the CPU limit, and the properties of its release."""

    concurrency: int = 1
    qps: float = 100.0  # refill rate of each client bucket; negative for no limiter
    burst: int = 200
    cpu_limit_cores: float | None = None  # CFS quota; None for none
    queue: QueueKind = QueueKind.PRIORITY
    # Whether repeated events update one object (controller-runtime 0.23) instead of creating more.
    events_as_series: bool = True
    resync_seconds: float = 300.0  # requeue interval of an idle RayCluster (RAYCLUSTER_DEFAULT_REQUEUE_SECONDS_ENV)
    replicas: int = 1  # replicas of the operator; all but one only watch the lease
    gates: frozenset[str] = frozenset()  # controllers that feature gates turn on, from `GATES`

    @property
    def worker_failure_ends_pass(self) -> bool:
        """Whether a worker Pod that cannot be created ends the reconcile for all groups, as up to KubeRay 1.7.

        For each type of queue the newest release is simulated: 1.6 and 1.8.
        """
        return self.queue is QueueKind.CLASSIC


@dataclass(frozen=True, slots=True)
class Faults:
    """Random failures of requests, Pods and dashboards."""

    throttled_ratio: float = 0.0  # share of the operator's writes that get status 429
    retry_after_seconds: float = 1.0  # pause before the client retries those, up to ten times
    pod_refused_ratio: float = 0.0
    throttled_kinds: tuple[str, ...] = ()  # kinds whose writes get status 429; empty for all
    pod_refused_status: int = 403  # status of refused Pods: 403 for a quota, 500 for a broken webhook
    pod_refused_namespace: str = ""  # the only namespace whose Pods are refused; empty for all
    pod_pending_ratio: float = 0.0
    pod_stuck_ratio: float = 0.0  # share of deleted Pods that stay Terminating until `to_seconds`, or for ever
    dashboard_timeout_ratio: float = 0.0
    from_seconds: float = 0.0
    to_seconds: float | None = None  # end of all faults; None for never

    def are_active(self, now_ns: int) -> bool:
        """Return whether faults occur at a time."""
        return now_ns / 1e9 >= self.from_seconds and (self.to_seconds is None or now_ns / 1e9 < self.to_seconds)


@dataclass(frozen=True, slots=True)
class WorldParameters:
    """Response times of the cluster around the operator. All values are at least zero.

    The API server is one queue: each request takes `server_work_seconds` in it. The rest of its time,
    `request_seconds`, does not depend on load. The server handles at most 1 / `server_work_seconds` requests a second.
    """

    # Time of one write outside the queue, by verb and kind (`POST Pod`) or else by verb; the default is that of POST.
    request_seconds: dict[str, float] = field(default_factory=lambda: {"POST": 0.02, "PUT": 0.02, "PATCH": 0.02})
    request_spread: tuple[float, ...] = (1.0,)  # quantiles of that time as factors with mean 1; each request draws one
    server_work_seconds: float = 0.001  # time of one write in the queue
    pod_work_seconds: float = 0.001  # time in the queue of each write of scheduler and kubelets (bind, status, removal)
    pod_start_seconds: float = 0.0  # time from a Pod's creation to running, outside the queue
    pod_start_spread: tuple[float, ...] = (1.0,)  # quantiles of that time as factors with mean 1
    pod_starters: int = 1000  # Pods that can start at the same time, over all nodes
    pod_stop_seconds: float = 0.0  # time from the request to delete a Pod to its removal, outside the queue
    watch_lag_seconds: float = 0.002  # time from a write until the operator's cache has it, outside the queue
    watch_lag_spread: tuple[float, ...] = (1.0,)  # quantiles of that time as factors with mean 1
    watch_share: float = 1.0  # share of the queue's backlog that delays a watch event; calibrated up to 1.5
    reconcile_seconds: float = 0.002  # CPU time of a reconcile without its requests
    # Time from the start of a reconcile until it reads the cache; None: it reads after its CPU time.
    read_seconds: float | None = None
    request_cpu_seconds: float = 0.0
    event_cpu_seconds: float = 0.0  # CPU time of each watch event; it occupies no worker
    # Share of its CPU time that a job needs after a wait for the quota: batched work needs fewer thread wake-ups.
    throttled_cpu_share: float = 1.0
    dashboard_seconds: float = 0.0
    dashboard_timeout_seconds: float = 2.0  # timeout of a call to a dashboard; KubeRay's direct connections have 2 s
    certificate_seconds: float = 1.0  # time from the request for a certificate until cert-manager writes its Secret
    faults: Faults = field(default_factory=Faults)
    counts_arrivals: bool = False  # whether the write that creates an object for a user occupies the queue
    poll_timer_share: float = 1.0  # of the pause between two polls of a RayJob; less in a reduced run
