"""The earlier way to make the simulator's controllers behind feature gates, and to check its workloads."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random

from advisor.model.reason import RAY_KINDS
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.workload import OWNED_SUFFIX, Arrival, CronJob, Existing, Workload, Writer
from advisor.simulator.world.api_client import Client, Dashboard, Watch
from advisor.simulator.world.background_requests import EventRecorder
from advisor.simulator.world.cluster_owners import OwnersWorld, RayJobs
from advisor.simulator.world.feature_gates import GatedController, make_gated_controllers
from advisor.simulator.world.ray_clusters import WatchedRayClusters
from advisor.simulator.world.virtual_time import EventLoop, ServerQueue


@dataclass(frozen=True, slots=True)
class Surroundings:
    """Parts of the simulation that these controllers use."""

    engine: EventLoop
    line: ServerQueue
    client: Client
    watch: Watch
    clusters: WatchedRayClusters
    jobs: RayJobs
    events: EventRecorder
    world: WorldParameters


def gated_controllers(
    gates: frozenset[str], around: Surroundings, cron_jobs: Sequence[CronJob]
) -> dict[str, GatedController]:
    """Return the controllers whose gates are on, by label."""
    # None of these controllers calls a dashboard.
    dashboard = Dashboard(around.engine, around.world, Random(0))
    world = OwnersWorld(
        around.engine, around.line, around.client, around.watch, around.clusters, around.events, dashboard, around.world
    )
    return make_gated_controllers(gates, world, around.clusters, around.jobs, cron_jobs)


# From advisor.simulator.workload.
KINDS = tuple(sorted(RAY_KINDS))
_KEY_PARTS = 2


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
    for place, group in enumerate(workload.existing):
        _check_object(f"existing[{place}]", group, since)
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
