"""The ordinary life of a platform, in which nothing is wrong with the operator.

Jobs come, end and fail, clusters scale, Pods take 10 to 70 s to start, and some wait for a node. The prefix of a job's
name says what its Pods wait for. Sizes and run times follow the Philly and Helios traces of GPU clusters
(InternLM/AcmeTrace, data/cluster_summary.csv): most jobs are small and run for a few minutes, and one in six fails.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from random import Random
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Statement, StatementSource
from advisor.model.start import PodStart
from advisor.simulator.metrics import SimulatedOperator
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.workload import Arrival, Deletion, Existing, Scaling, Workload

TEAMS: Final = ("team-a", "team-b", "team-c", "team-d")
_DEV_CLUSTERS: Final = tuple(f"{TEAMS[number % len(TEAMS)]}/dev-{number}" for number in range(8))
EXISTING: Final = (
    *(Existing(key, 2) for key in _DEV_CLUSTERS),
    *(Existing(f"{team}/long", 4, kind="RayJob") for team in TEAMS[:2]),
    Existing(f"{TEAMS[0]}/model", 2, kind="RayService"),
)
"""What runs from the beginning."""
HOUR_SECONDS: Final = 3600.0
_START_SECONDS: Final = (10.0, 70.0)
_WORKERS: Final = (1, 1, 1, 2, 2, 4, 4, 8, 16)
_DEV_WORKERS: Final = (0, 1, 2, 3, 4, 8)
_FAILED_SHARE: Final = 0.16
_MAX_RUN_SECONDS: Final = 1800.0
_KEPT_SECONDS: Final = 7200.0
"""A job is deleted that long after its submission."""
_MISTAKE_SECONDS: Final = (300.0, 2400.0)
"""Time until a user deletes a job that cannot start."""
_BATCH_JOBS: Final = (5, 20)
_WORKING_DAYS: Final = 5
_WORKING_HOURS: Final = 10


class _Obstacle(NamedTuple):
    """What the Pods of a job wait for before they start, and the range of seconds for which they do."""

    statement: Statement
    seconds: tuple[float, float]


_NO_NODE: Final = Statement(
    source=StatementSource.CONDITION,
    about="PodScheduled",
    reason="Unschedulable",
    message="0/12 nodes are available: 12 Insufficient nvidia.com/gpu.",
)
_NO_IMAGE: Final = Statement(
    source=StatementSource.CONTAINER,
    about="ray-head",
    reason="ImagePullBackOff",
    message='Back-off pulling image "rayproject/ray:2.5O.0"',
)
_OBSTACLES: Final = {
    "gpu": _Obstacle(_NO_NODE, (120.0, 330.0)),
    "queued": _Obstacle(_NO_NODE, (900.0, 1800.0)),
    "typo": _Obstacle(_NO_IMAGE, (_KEPT_SECONDS, _KEPT_SECONDS)),
}
_PREFIXES: Final = frozenset({"train", "sweep", "dev", *_OBSTACLES})


@dataclass(frozen=True, slots=True, kw_only=True)
class Rates:
    """How often each thing happens in an hour, on average."""

    jobs: float = 120.0
    jobs_on_new_nodes: float = 24.0
    scalings: float = 90.0
    sweeps: float = 0.0  # batches of jobs of one team
    full_pools: float = 0.0  # batches of jobs of all teams that queue for a pool
    wrong_images: float = 0.0
    off_hours_share: float = 1.0  # of all these rates, at night and at the weekend


class OrdinaryLife:
    """Plans each hour of a run when it begins; the run needs the objects of `EXISTING`, and `has_details`."""

    def __init__(self, operator: SimulatedOperator, rates: Rates, seed: int) -> None:
        self._simulation = simulation = operator.simulation
        self._draws = LifeDraws(rates, seed)
        simulation.clusters.pods.get_delay_ns = self._draws.draw_pod_delay_ns
        simulation.engine.at(0, self._plan_hour, 0.0)

    def _plan_hour(self, begin: float) -> None:
        self._simulation.plan(self._draws.draw_hour(begin))
        end = begin + HOUR_SECONDS
        self._simulation.engine.at(to_ns(end), self._plan_hour, end)


class LifeDraws:
    """Draws what users do, and how long their Pods take to start."""

    def __init__(self, rates: Rates, seed: int) -> None:
        self._rates = rates
        self._random = Random(seed)
        self._numbers = count()

    def draw_hour(self, begin: float) -> Workload:
        """Return the jobs and scalings of the hour from a time on, and the later deletion of those jobs."""
        rates, choose = self._rates, self._random.choice
        jobs = [self._make_job("train", time) for time in self._draw_times(rates.jobs, begin)]
        jobs += [self._make_job("gpu", time) for time in self._draw_times(rates.jobs_on_new_nodes, begin)]
        for time in self._draw_times(rates.sweeps, begin):
            jobs += self._make_batch("sweep", time, choose(TEAMS))
        for time in self._draw_times(rates.full_pools, begin):
            jobs += self._make_batch("queued", time)
        mistakes = [self._make_job("typo", time) for time in self._draw_times(rates.wrong_images, begin)]
        deletions = [Deletion(job.at_seconds + _KEPT_SECONDS, job.key, job.kind) for job in jobs]
        for job in mistakes:
            deletions.append(Deletion(job.at_seconds + self._random.uniform(*_MISTAKE_SECONDS), job.key, job.kind))
        times = self._draw_times(rates.scalings, begin)
        scalings = [Scaling(time, choose(_DEV_CLUSTERS), choose(_DEV_WORKERS)) for time in times]
        return Workload(arrivals=(*jobs, *mistakes), scalings=tuple(scalings), deletions=tuple(deletions))

    def _draw_times(self, per_hour: float, begin: float) -> Iterator[float]:
        """Yield the times of a Poisson process within one hour."""
        if not _is_office_hour(begin):
            per_hour *= self._rates.off_hours_share
        hours = 0.0
        while per_hour and (hours := hours + self._random.expovariate(per_hour)) < 1.0:
            yield begin + hours * HOUR_SECONDS

    def _make_batch(self, prefix: str, time: float, team: str = "") -> list[Arrival]:
        """Return the jobs of a script that submits two each second."""
        size = self._random.randint(*_BATCH_JOBS)
        return [self._make_job(prefix, time + index / 2.0, team, workers=2) for index in range(size)]

    def _make_job(self, prefix: str, time: float, team: str = "", workers: int = 0) -> Arrival:
        random = self._random
        return Arrival(
            time,
            f"{team or random.choice(TEAMS)}/{prefix}-{next(self._numbers)}",
            workers or random.choice(_WORKERS),
            kind="RayJob",
            run_seconds=min(_MAX_RUN_SECONDS, random.lognormvariate(5.0, 1.0)),
            is_shut_down=True,
            fails=random.random() < _FAILED_SHARE,
        )

    def draw_pod_delay_ns(self, key: str) -> int:
        """Return how much longer a Pod of a cluster takes to start; all its Pods wait equally long for a node."""
        prefix = _get_prefix(key.partition("/")[2])
        if prefix not in _PREFIXES:
            return 0
        held_seconds = Random(key).uniform(*_OBSTACLES[prefix].seconds) if prefix in _OBSTACLES else 0.0
        return to_ns(held_seconds + self._random.uniform(*_START_SECONDS))


def _is_office_hour(seconds: float) -> bool:
    """Whether people are at work; a run begins with the first hour of a working week."""
    day, hour = divmod(seconds // HOUR_SECONDS, 24)
    return day % 7 < _WORKING_DAYS and hour < _WORKING_HOURS


def _get_prefix(name: str) -> str:
    return name.partition("-")[0]


class PodStatuses:
    """Adds what the scheduler and the kubelet state about Pods with an obstacle, which the simulator does not model."""

    def __init__(self) -> None:
        self._created: dict[tuple[str, str], float] = {}

    def add_status(self, change: ObjectChange) -> ObjectChange:
        """Return a change with the Pod's status; changes must be in order of time."""
        obstacle = _OBSTACLES.get(_get_prefix(change.name))
        if change.kind != "Pod" or obstacle is None:
            return change
        pod = (change.namespace, change.name)
        created = (
            self._created.pop(pod, change.t) if change.event == "DELETED" else self._created.setdefault(pod, change.t)
        )
        start = PodStart(created=created, is_head=change.node_type == "head")
        if change.event == "ADDED":
            return replace(change, pod_start=start)
        if change.ready:
            placed = change.t - _START_SECONDS[0]
            return replace(
                change, pod_start=replace(start, scheduled=placed, sandbox=placed, started=change.t, ready=change.t)
            )
        if obstacle.statement is not _NO_NODE:
            start = replace(start, scheduled=created, sandbox=created)
        return replace(change, pod_start=start, statements=(replace(obstacle.statement, since=created),))
