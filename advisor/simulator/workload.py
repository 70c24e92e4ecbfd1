"""The load of a run: existing objects, arrivals, changes, other writers and faults."""

from dataclasses import dataclass

from advisor.simulator.parameters import OperatorSettings

OWNED_SUFFIX = "-raycluster"
"""Suffix of the names of RayClusters that a RayJob or RayService owns."""


@dataclass(frozen=True, slots=True)
class Existing:
    """An object that exists before the run, with a ready cluster."""

    key: str
    workers: int
    groups: int = 1
    kind: str = "RayCluster"
    run_seconds: float | None = None  # remaining time of a RayJob; None for longer than the run


@dataclass(frozen=True, slots=True)
class Arrival:
    """The creation of a RayCluster, RayJob or RayService."""

    at_seconds: float
    key: str
    workers: int
    groups: int = 1
    kind: str = "RayCluster"
    run_seconds: float = 60.0  # duration of a RayJob once its cluster is ready
    makes_job: bool = False  # whether a Kubernetes Job submits the RayJob (K8sJobMode), which is one more write
    is_shut_down: bool = False  # whether the end of the RayJob deletes its cluster (shutdownAfterJobFinishes)
    fails: bool = False  # whether the RayJob's program fails at its end, which is the same work for the operator
    has_submitter_deadline: bool = False  # whether KubeRay fails the RayJob if it looks too long after the job's end


@dataclass(frozen=True, slots=True)
class CronJob:
    """A RayCronJob that exists from the start; its RayJobs have the keys KEY-0, KEY-1 and so on."""

    key: str
    period_seconds: float
    from_seconds: float = 0.0
    workers: int = 1
    groups: int = 1
    run_seconds: float = 60.0
    makes_job: bool = False
    is_shut_down: bool = False


@dataclass(frozen=True, slots=True)
class Scaling:
    """A change of the number of workers of a RayCluster, over all its groups."""

    at_seconds: float
    key: str
    workers: int


@dataclass(frozen=True, slots=True)
class Deletion:
    """The deletion of an object."""

    at_seconds: float
    key: str
    kind: str = "RayCluster"


@dataclass(frozen=True, slots=True)
class Writer:
    """Another client that continuously writes labels or annotations of RayClusters."""

    keys: tuple[str, ...]  # the clusters, written in turn
    writes_per_second: float  # rate over all of them
    from_seconds: float
    to_seconds: float


@dataclass(frozen=True, slots=True)
class Restart:
    """A restart of the operator, or a change of its leader."""

    at_seconds: float  # end of the old process; 0 lets the run begin with a start
    down_seconds: float = 5.0  # time until the new process has its caches and the lease
    # Workers, QPS and burst of the new process; other settings stay. None for no change.
    settings: OperatorSettings | None = None


@dataclass(frozen=True, slots=True)
class Slowdown:
    """A time range in which the operator's requests take `factor` times as long."""

    factor: float
    from_seconds: float
    to_seconds: float


@dataclass(frozen=True, slots=True)
class Workload:
    """The load of a run."""

    existing: tuple[Existing, ...] = ()
    arrivals: tuple[Arrival, ...] = ()
    scalings: tuple[Scaling, ...] = ()
    deletions: tuple[Deletion, ...] = ()
    writers: tuple[Writer, ...] = ()
    restarts: tuple[Restart, ...] = ()
    cron_jobs: tuple[CronJob, ...] = ()  # RayCronJobs; they need their feature gate
    slowdowns: tuple[Slowdown, ...] = ()  # slowdowns of the API server; at most one at a time
    # Length of the run; None: it ends `tail_seconds` after all arrivals are ready and all scalings complete.
    duration_seconds: float | None = None
    tail_seconds: float = 2.0
    limit_seconds: float = 7200.0  # maximum length of a run without `duration_seconds`
    arrival_wait_share: float = 0.0  # a key of stored snapshots, without effect
