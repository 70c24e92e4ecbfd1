"""One story in the simulator, in which somebody may roll out other settings. All truth comes from here.

The advisor of an earlier commit runs this module too, so it may only use what both versions of `advisor` have.
"""

from dataclasses import replace
from random import Random
from typing import Final

import msgspec

from advisor.analysis.inputs.simulated_operator import DEFAULT_START, make_operator
from advisor.model.incident import Objective, Request, RequestKind
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.simulation import Simulation
from advisor.simulator.workload import Deletion, Restart, Workload
from advisor.simulator.world.ray_clusters import Cluster
from advisor.simulator.world.virtual_time import CpuQuota
from advisor.sources.files.workload_file import WorkloadFile
from benchmarks.regret.closed_loop.api_server import ApiServer
from benchmarks.regret.closed_loop.stories import END_SECONDS, VISITS, Story

SAMPLE_SECONDS: Final = 5
LIMIT_SECONDS: Final = END_SECONDS + 480
"""Requests that still wait eight minutes after the load count with what they have waited."""
_DOWN_SECONDS: Final = 5.0
_VISIT_SECONDS: Final = 30.0
_OBJECTIVE: Final = Objective()


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """The truth at one time."""

    seconds: float
    late_count: int  # requests that wait and are late
    # The backlog: the turns that the waiting requests still need. A new object needs one turn for its Pods and one
    # for its status, so the number of waiting requests would stay the same while the operator creates their Pods.
    owed_turns: int
    # These three count since the beginning.
    timeouts: int = 0
    unchecked_pods: int = 0
    rejections: int = 0


class Rollout(msgspec.Struct, frozen=True):
    """A restart with other settings."""

    seconds: float
    settings: OperatorSettings


class Message(msgspec.Struct, frozen=True):
    """What the engineer reads of a notice."""

    kind: str
    summary: str
    instruction: str


class Reading(msgspec.Struct, frozen=True, kw_only=True):
    """What the service said at one time."""

    seconds: float
    state: str = ""  # of the recommendation
    values: dict[str, float] = {}  # those that the engineer is asked to change
    preparation: dict[str, float] = {}  # those that are shown for the next upgrade
    reason: str = ""
    trend: str = ""  # of the ongoing incident's backlog
    clears_seconds: float | None = None  # when that backlog is expected to be gone
    notices: tuple[Message, ...] = ()  # since the reading before


class Trace(msgspec.Struct, frozen=True, kw_only=True):
    """What came of one policy in one story. Times are seconds of the run."""

    wait_seconds: float  # the operator delay of all requests, added up
    rollouts: tuple[Rollout, ...]
    samples: tuple[Sample, ...]
    readings: tuple[Reading, ...] = ()  # only with the service
    notice_seconds: float | None = None  # of the service's first notice

    @property
    def timeouts(self) -> int:
        """The writes that queued at the webhook until its timeout. Events and random hangs do not count."""
        return self.samples[-1].timeouts

    @property
    def unchecked_pods(self) -> int:
        """The Pods that were admitted without the webhook's answer."""
        return self.samples[-1].unchecked_pods

    @property
    def rejections(self) -> int:
        """The API requests that the priority level answered with status 429."""
        return self.samples[-1].rejections

    @property
    def late_seconds(self) -> float | None:
        """When a request was first late."""
        return next((sample.seconds for sample in self.samples if sample.late_count), None)


class Run:
    """A story in progress. Only an observed run has metrics, and only one with a watcher a log and object changes."""

    def __init__(self, story: Story, settings: OperatorSettings, *, is_observed: bool = False) -> None:
        self.limit_seconds = story.quiet_seconds + LIMIT_SECONDS
        self._end_seconds = story.quiet_seconds + END_SECONDS
        workload = replace(story.workload, duration_seconds=self.limit_seconds, limit_seconds=self.limit_seconds)
        file = WorkloadFile(workload, _make_world(story), settings, story.seed)
        self.operator = None
        if is_observed:
            self.operator = make_operator(file, DEFAULT_START, keeps_lines=story.has_watcher, has_details=True)
            self._simulation = self.operator.simulation
        else:
            self._simulation = Simulation(workload, settings, file.world, Random(story.seed))
        self.now = 0
        self.settings = settings
        self.samples = [Sample(seconds=0, late_count=0, owed_turns=0)]
        self._rollouts: list[Rollout] = []
        self.server = ApiServer(story, is_scraped=is_observed and story.has_watcher)
        self._simulation.client.limit_admission(self.server.admit)
        self._count_ready = self._simulation.clusters.on_ready
        self._simulation.clusters.on_ready = self._end_visit

    @property
    def is_over(self) -> bool:
        """Whether the load has ended and is served, or the time is up."""
        is_served = self._simulation.is_complete and not self.samples[-1].owed_turns
        return self.now >= self.limit_seconds or (self.now >= self._end_seconds and is_served)

    def advance(self, seconds: int) -> None:
        """Let time pass, and note the truth every `SAMPLE_SECONDS`."""
        for _ in range(seconds):
            self.now += 1
            if self.operator is None:
                self._simulation.advance(self.now)
            else:
                self.operator.live(to_ns(self.now))
            if self.now % SAMPLE_SECONDS == 0:
                self.samples.append(self._take_sample())

    def roll_out(self, settings: OperatorSettings) -> None:
        """Restart the operator now, with other settings."""
        simulation = self._simulation
        simulation.plan(Workload(restarts=(Restart(self.now, _DOWN_SECONDS, settings),)))
        # A `Restart` keeps the CPU limit. The new container gets a new quota, with counters at zero. All parts of the
        # simulation hold the same quota object, so it is initialised again instead of being replaced.
        simulation.settings = replace(simulation.settings, cpu_limit_cores=settings.cpu_limit_cores)
        CpuQuota.__init__(simulation.cpu, settings.cpu_limit_cores, simulation.world.throttled_cpu_share)
        self.settings = settings
        self._rollouts.append(Rollout(self.now, settings))

    def make_trace(self) -> Trace:
        """Return what has happened so far."""
        requests = self._simulation.clusters.requests.list_requests()
        return Trace(
            wait_seconds=sum(request.get_delay_seconds(self.now) for request in requests),
            rollouts=tuple(self._rollouts),
            samples=tuple(self.samples),
        )

    def _take_sample(self) -> Sample:
        clusters = self._simulation.clusters
        waiting = [request for request in clusters.requests.list_requests() if request.waiting_since is not None]
        return Sample(
            seconds=self.now,
            late_count=sum(_OBJECTIVE.is_late(request, self.now) for request in waiting),
            owed_turns=sum(map(_count_owed_turns, waiting)),
            timeouts=self.server.timeouts,
            unchecked_pods=self.server.unchecked_pods,
            rejections=self.server.rejections,
        )

    def _end_visit(self, cluster: Cluster) -> None:
        self._count_ready(cluster)
        if cluster.key.startswith(f"{VISITS}/"):
            seconds = self._simulation.engine.now_ns / 1e9 + _VISIT_SECONDS
            self._simulation.plan(Workload(deletions=(Deletion(seconds, cluster.key),)))


def _count_owed_turns(request: Request) -> int:
    is_before_pods = request.kind is not RequestKind.SCALE_UP and not request.turns
    return 2 if is_before_pods else 1


def _make_world(story: Story) -> WorldParameters:
    world = WorldParameters(
        request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), story.write_seconds),
        request_spread=(0.6, 0.8, 0.9, 1.0, 1.1, 1.6),
        pod_start_seconds=story.pod_start_seconds,
        pod_start_spread=(0.7, 0.9, 1.0, 1.1, 1.3),
        watch_lag_seconds=0.001,
        dashboard_seconds=story.dashboard_seconds,
    )
    return scale_cpu(spread_cpu(world), story.cpu_factor)
