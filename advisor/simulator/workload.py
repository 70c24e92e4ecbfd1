"""The load of a run: existing objects, arrivals, changes, other writers and faults."""

import math
from collections.abc import Mapping
from dataclasses import dataclass

from advisor.model.reason import RAY_KINDS
from advisor.simulator.parameters import OperatorSettings

KINDS = tuple(sorted(RAY_KINDS))
OWNED_SUFFIX = "-raycluster"
"""Suffix of the names of RayClusters that a RayJob or RayService owns."""
_KEY_PARTS = 2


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
    # Users who create one object after another are slowed by a busy API server: an arrival follows the previous one
    # no sooner than this share of the server's backlog. With 0 each is on time.
    arrival_wait_share: float = 0.0


class WorkloadError(ValueError):
    """An invalid workload; the message has the path of the field."""


def check_workload(workload: Workload) -> None:
    """Validate a workload.

    Raises:
        WorkloadError: a time, number or kind is out of range, a key is malformed or not unique, a change refers to an
            object that does not exist, or the run has no end.
    """
    # Time of creation by kind and key.
    since: dict[tuple[str, str], float] = {}
    for place, one in enumerate(workload.existing):
        _check_object(f"existing[{place}]", one, since)
    for place, arrival in enumerate(workload.arrivals):
        _check_object(f"arrivals[{place}]", arrival, since)
    _check_owned(since)
    for place, scaling in enumerate(workload.scalings):
        _check_not_negative(f"scalings[{place}].workers", scaling.workers)
        _check_change(f"scalings[{place}]", ("RayCluster", scaling.key), scaling.at_seconds, since)
    for place, deletion in enumerate(workload.deletions):
        _check_choice(f"deletions[{place}].kind", deletion.kind, KINDS)
        _check_change(f"deletions[{place}]", (deletion.kind, deletion.key), deletion.at_seconds, since)
    for place, writer in enumerate(workload.writers):
        _check_writer(f"writers[{place}]", writer, since)
    _check_restarts(workload)
    _check_cron_jobs(workload)
    _check_end(workload)


def _check_object(path: str, one: Existing | Arrival, since: dict[tuple[str, str], float]) -> None:
    """Check an object, and note its time of creation."""
    _check_key(f"{path}.key", one.key)
    _check_choice(f"{path}.kind", one.kind, KINDS)
    _check_not_negative(f"{path}.workers", one.workers)
    if one.groups < 1:
        raise WorkloadError(f"{path}.groups must be at least 1, not {one.groups}")
    if one.run_seconds is not None:
        _check_not_negative(f"{path}.run_seconds", one.run_seconds)
    if (one.kind, one.key) in since:
        raise WorkloadError(f"{path}.key: there is another {one.kind} {one.key}")
    since[one.kind, one.key] = -math.inf
    if isinstance(one, Arrival):
        _check_not_negative(f"{path}.at_seconds", one.at_seconds)
        since[one.kind, one.key] = one.at_seconds


def _check_owned(since: Mapping[tuple[str, str], float]) -> None:
    """Check that the names of clusters owned by RayJobs and RayServices are unique."""
    owned: dict[str, str] = {}
    for kind, key in since:
        if kind == "RayCluster":
            continue
        cluster = f"{key}{OWNED_SUFFIX}"
        if key in owned:
            raise WorkloadError(f"the {kind} and the {owned[key]} {key} would both have the RayCluster {cluster}")
        if ("RayCluster", cluster) in since:
            raise WorkloadError(f"the RayCluster {cluster} has the name of the one that the {kind} {key} has")
        owned[key] = kind


def _check_change(
    path: str, identity: tuple[str, str], at_seconds: float, since: Mapping[tuple[str, str], float]
) -> None:
    """Check that the changed object exists at that time."""
    _check_not_negative(f"{path}.at_seconds", at_seconds)
    name = " ".join(identity)
    if identity not in since:
        raise WorkloadError(f"{path}.key: there is no {name}")
    if at_seconds < since[identity]:
        created = f"before the {name} is created at {since[identity]:g} seconds"
        raise WorkloadError(f"{path}.at_seconds is {at_seconds:g}, {created}")


def _check_writer(path: str, writer: Writer, since: Mapping[tuple[str, str], float]) -> None:
    if not writer.keys:
        raise WorkloadError(f"{path}.keys must not be empty")
    _check_positive(f"{path}.writes_per_second", writer.writes_per_second)
    _check_not_negative(f"{path}.from_seconds", writer.from_seconds)
    if not writer.from_seconds < writer.to_seconds < math.inf:
        raise WorkloadError(f"{path}.to_seconds must be after from_seconds, not {writer.to_seconds:g}")
    for number, key in enumerate(writer.keys):
        if ("RayCluster", key) not in since:
            raise WorkloadError(f"{path}.keys[{number}]: there is no RayCluster {key}")


def _check_restarts(workload: Workload) -> None:
    up_seconds = 0.0
    for place, restart in sorted(enumerate(workload.restarts), key=lambda entry: entry[1].at_seconds):
        path = f"restarts[{place}]"
        _check_not_negative(f"{path}.at_seconds", restart.at_seconds)
        _check_not_negative(f"{path}.down_seconds", restart.down_seconds)
        if restart.at_seconds < up_seconds:
            raise WorkloadError(f"{path}.at_seconds is {restart.at_seconds:g}, when the operator is still down")
        up_seconds = restart.at_seconds + restart.down_seconds


def _check_cron_jobs(workload: Workload) -> None:
    keys: set[str] = set()
    for place, job in enumerate(workload.cron_jobs):
        path = f"cron_jobs[{place}]"
        _check_key(f"{path}.key", job.key)
        if job.key in keys:
            raise WorkloadError(f"{path}.key: there is a RayCronJob {job.key} already")
        keys.add(job.key)
        _check_positive(f"{path}.period_seconds", job.period_seconds)
        _check_not_negative(f"{path}.from_seconds", job.from_seconds)
        _check_not_negative(f"{path}.workers", job.workers)


def _check_end(workload: Workload) -> None:
    _check_not_negative("tail_seconds", workload.tail_seconds)
    _check_positive("limit_seconds", workload.limit_seconds)
    if workload.duration_seconds is not None:
        _check_positive("duration_seconds", workload.duration_seconds)
        if workload.duration_seconds > workload.limit_seconds:
            raise WorkloadError(
                f"duration_seconds is {workload.duration_seconds:g}, above limit_seconds, {workload.limit_seconds:g}"
            )
    elif not workload.arrivals and not workload.scalings:
        raise WorkloadError("duration_seconds must be given where nothing arrives and nothing is scaled")


def _check_key(path: str, key: str) -> None:
    parts = key.split("/")
    if len(parts) != _KEY_PARTS or not all(parts):
        raise WorkloadError(f'{path} must be "namespace/name", not "{key}"')


def _check_choice(path: str, value: str, values: tuple[str, ...]) -> None:
    if value not in values:
        raise WorkloadError(f'{path} must be one of {", ".join(values)}, not "{value}"')


def _check_not_negative(path: str, value: float) -> None:
    if not 0.0 <= value < math.inf:
        raise WorkloadError(f"{path} must be at least 0, not {value:g}")


def _check_positive(path: str, value: float) -> None:
    if not 0.0 < value < math.inf:
        raise WorkloadError(f"{path} must be above 0, not {value:g}")
