"""The plan of a shift: what is done when, and which faults that injects."""

import itertools
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Concatenate, Final, NamedTuple, ParamSpec

import msgspec

from lab.cluster import NAMESPACES
from lab.scenario import OperatorSettings
from lab.shift.infrastructure import Infrastructure
from lab.shift.users import Job, Users
from lab.workload import Workload

_WORKERS: Final = {1: 69, 2: 3, 4: 13, 8: 12, 16: 2}
"""Per cent of jobs by their GPUs in the Philly trace (stanford-futuredata/gavel, scheduler/traces/msr)."""
_FAILED_SHARE: Final = 0.16
"""As in the Helios trace (InternLM/AcmeTrace, data/cluster_summary.csv), whose median job runs for 206 s."""
_RUN_LOG_MEAN: Final = 5.3
_MAX_RUN_SECONDS: Final = 1800
SHARED_CLUSTER: Final = ("team-b", "shared")
ROLLOUT: Final = "rollout"
RESTART: Final = "restart"
"""The operator had exited by itself, and was started again."""
WAKE: Final = "wake"
"""An annotation has ended the back-off of all objects."""
_Arguments = ParamSpec("_Arguments")


class Platform(NamedTuple):
    """Everything that a step can act on."""

    users: Users
    infrastructure: Infrastructure
    service_url: str = ""  # empty without monitoring


Action = Callable[[Platform], None]


class Step(NamedTuple):
    """An action, in seconds after the begin of the shift."""

    seconds: float
    action: Action


class Happening(msgspec.Struct, frozen=True):
    """An injected fault, or a notable part of ordinary life."""

    name: str
    since: float
    until: float
    causes: tuple[str, ...] = ()
    """The finding codes that are right if it delays requests; none for ordinary life."""
    mistaken: tuple[str, ...] = ()
    """The objects, as ``namespace/name``, whose waits are their team's own doing."""


class Key(NamedTuple):
    """Names an object."""

    kind: str
    namespace: str
    name: str

    @property
    def path(self) -> str:
        return f"{self.namespace}/{self.name}"


class Stock(NamedTuple):
    """The jobs and namespaces that a platform has when the shift begins, and how busy its teams are."""

    finished_jobs: int = 200
    long_jobs: int = 3
    workers_per_long_job: int = 4
    teams: tuple[str, ...] = NAMESPACES
    activity: float = 1.0  # the factor of all rates of ordinary life
    has_cached_images: bool = False  # whether Ray's Pods start without a pull
    operator_start_seconds: float = 10.0  # in a rollout, from the creation of the new Pod until its process starts

    def get_team(self, number: int) -> str:
        return self.teams[number % len(self.teams)]

    def describe(self) -> str:
        return f"namespaces: {len(self.teams)}, activity: {self.activity:g}, running jobs: {self.long_jobs}"


def name_teams(count: int) -> tuple[str, ...]:
    """Return so many namespaces, among them always that of the shared cluster."""
    return (SHARED_CLUSTER[0], *(f"project-{number}" for number in range(1, count)))


def draw_stock(dice: random.Random) -> Stock:
    """Draw a platform: one or many namespaces, quiet or busy, few or hundreds of running jobs."""
    stock = Stock(teams=name_teams(dice.choice((1, 3, 30))), activity=dice.choice((0.3, 1.0, 2.0)))
    return dice.choice((stock, stock, stock._replace(long_jobs=dice.randint(200, 300), workers_per_long_job=1)))


LARGE_STOCK: Final = Stock(finished_jobs=1500, long_jobs=82, workers_per_long_job=16)
"""With the standing clusters and services, these are 1,500 Pods."""


@dataclass(slots=True)
class Plan:
    """Steps and happenings while they are drawn; all times are seconds after the begin."""

    dice: random.Random
    seconds: float
    settings: OperatorSettings
    stock: Stock = field(default_factory=Stock)
    steps: list[Step] = field(default_factory=list)
    happenings: list[Happening] = field(default_factory=list)
    story: str = ""
    fault_seconds: tuple[float, float] = (150.0, 210.0)
    """The range from which the length of a fault is drawn."""
    reads_active_workers: bool = False
    """Whether the watcher is scraped often enough for the mean of that gauge, which costs it CPU time."""
    _numbers: Iterator[int] = field(default_factory=itertools.count)

    def at(self, seconds: float, action: Action) -> None:
        self.steps.append(Step(seconds, action))

    def act(
        self,
        seconds: float,
        key: Key,
        action: Callable[Concatenate[Workload, _Arguments], None],
        /,
        *args: _Arguments.args,
        **kwargs: _Arguments.kwargs,
    ) -> None:
        """Plan an action on one Ray object."""
        self.at(seconds, lambda platform: action(platform.users.get_workload(*key), *args, **kwargs))

    def draw_key(self, kind: str, prefix: str) -> Key:
        return Key(kind, self.draw_team(), self.make_name(prefix))

    def draw_arrivals(self, per_minute: float) -> Iterator[float]:
        """Yield the times of a Poisson process."""
        seconds = 0.0
        while (seconds := seconds + self.dice.expovariate(per_minute / 60.0)) < self.seconds:
            yield seconds

    def make_name(self, prefix: str) -> str:
        return f"{prefix}-{next(self._numbers)}"

    def draw_team(self) -> str:
        return self.dice.choice(self.stock.teams)

    def draw_job(self, prefix: str) -> Job:
        """Draw a job of usual size, duration and outcome."""
        (workers,) = self.dice.choices(list(_WORKERS), list(_WORKERS.values()))
        run_seconds = min(_MAX_RUN_SECONDS, round(self.dice.lognormvariate(_RUN_LOG_MEAN, 1.0)))
        does_fail = self.dice.random() < _FAILED_SHARE
        return Job(self.draw_team(), self.make_name(prefix), workers, run_seconds, does_fail)

    def submit(self, seconds: float, *jobs: Job) -> None:
        self.at(seconds, lambda platform: platform.users.submit(*jobs))

    def sweep(self, seconds: float, count: int, workers: int) -> None:
        """Let one team submit short jobs at the same time."""
        team = self.draw_team()
        jobs = [Job(team, self.make_name("sweep"), workers, self.dice.randint(40, 120)) for _ in range(count)]
        self.submit(seconds, *jobs)

    def roll_out(self, seconds: float, settings: OperatorSettings) -> None:
        self.at(seconds, lambda platform: platform.infrastructure.roll_out(settings))
        self.happenings.append(Happening(ROLLOUT, seconds, seconds))

    def wake_all(self, seconds: float) -> None:
        self.at(seconds, lambda platform: platform.users.wake_all())
        self.happenings.append(Happening(WAKE, seconds, seconds))
