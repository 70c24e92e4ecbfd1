"""One story in the simulator, in which somebody may roll out other settings. All truth comes from here.

The advisor of an earlier commit runs this module too, so it may only use what both versions of `advisor` have.
"""

from dataclasses import replace
from random import Random
from statistics import fmean
from typing import Final

import msgspec

from advisor.analysis.inputs.simulated_operator import DEFAULT_START, make_operator
from advisor.model.incident import Objective, Request, RequestKind
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.simulation import Simulation
from advisor.simulator.workload import Deletion, Restart, Workload
from advisor.simulator.world import api_client
from advisor.simulator.world.ray_clusters import Cluster
from advisor.simulator.world.virtual_time import CpuQuota
from advisor.sources.files.workload_file import WorkloadFile
from benchmarks.regret.admission import AdmissionQueue
from benchmarks.regret.closed_loop.stories import END_SECONDS, VISITS, Story

SAMPLE_SECONDS: Final = 5
REACTION_SECONDS: Final = 120
"""From a notice or a recommendation until the engineer has rolled out other settings."""
LIMIT_SECONDS: Final = END_SECONDS + 480
"""Requests that still wait eight minutes after the load count with what they have waited."""
_DOWN_SECONDS: Final = 5.0
_VISIT_SECONDS: Final = 30.0
_CROWDED_SECONDS: Final = 1.0
_OBJECTIVE: Final = Objective()


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """The truth at one time."""

    seconds: float
    late_count: int  # requests that wait and are late
    # The backlog: the turns that the waiting requests still need. A new object needs one turn for its Pods and one
    # for its status, so the number of waiting requests would stay the same while the operator creates their Pods.
    owed_turns: int
    timeouts: int = 0  # since the beginning
    started_pods: int = 0  # since the beginning


class Rollout(msgspec.Struct, frozen=True):
    """A restart with other settings."""

    seconds: float
    settings: OperatorSettings


class Reading(msgspec.Struct, frozen=True, kw_only=True):
    """What the service said at one time."""

    seconds: float
    state: str = ""  # of the recommendation
    values: dict[str, float] = {}  # those that the engineer is asked to change
    reason: str = ""
    trend: str = ""  # of the ongoing incident's backlog
    clears_seconds: float | None = None  # when that backlog is expected to be gone


class Trace(msgspec.Struct, frozen=True, kw_only=True):
    """What came of one policy in one story. Times are seconds of the run."""

    wait_seconds: float  # the operator delay of all requests, added up
    in_time_ratio: float
    crowded_seconds: float  # time in which another client's Pod would have queued for over a second
    last_settings: OperatorSettings
    rollouts: tuple[Rollout, ...]
    samples: tuple[Sample, ...]
    readings: tuple[Reading, ...] = ()  # only with the service
    notice_seconds: float | None = None  # of the service's first notice

    @property
    def timeouts(self) -> int:
        """The creations of Pods that ran into the webhook's timeout."""
        return self.samples[-1].timeouts

    @property
    def late_seconds(self) -> float | None:
        """When a request was first late."""
        return next((sample.seconds for sample in self.samples if sample.late_count), None)


class Run:
    """A story in progress. Only an observed run has metrics, and only one with a watcher a log and object changes."""

    def __init__(self, story: Story, settings: OperatorSettings, *, is_observed: bool = False) -> None:
        workload = replace(story.workload, duration_seconds=LIMIT_SECONDS, limit_seconds=LIMIT_SECONDS)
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
        self._crowded_seconds = 0.0
        self._webhooks = [(0.0, AdmissionQueue(story.webhook))]  # each with the time from which it answers
        if story.later_webhook is not None:
            self._webhooks.append((story.later_webhook[0], AdmissionQueue(story.later_webhook[1])))
        self._simulation.client.limit_admission(self._admit)
        self._count_ready = self._simulation.clusters.on_ready
        self._simulation.clusters.on_ready = self._end_visit

    @property
    def is_over(self) -> bool:
        """Whether the load has ended and is served, or the time is up."""
        is_served = self._simulation.is_complete and not self.samples[-1].owed_turns
        return self.now >= LIMIT_SECONDS or (self.now >= END_SECONDS and is_served)

    @property
    def are_workers_busy(self) -> bool:
        """Whether all workers of some controller are at work."""
        controllers = self._simulation.controllers.values()
        return any(len(controller.loop.in_work) >= self.settings.concurrency for controller in controllers)

    def advance(self, seconds: int) -> None:
        """Let time pass, and note the truth every `SAMPLE_SECONDS`."""
        for _ in range(seconds):
            self.now += 1
            if self.operator is None:
                self._simulation.advance(self.now)
            else:
                self.operator.live(to_ns(self.now))
            if self._get_webhook().shared_free_ns > to_ns(self.now + _CROWDED_SECONDS):
                self._crowded_seconds += 1.0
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
            in_time_ratio=fmean(not _OBJECTIVE.is_late(request, self.now) for request in requests),
            crowded_seconds=self._crowded_seconds,
            last_settings=self.settings,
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
            timeouts=sum(webhook.failures for _, webhook in self._webhooks),
            started_pods=clusters.pods.started,
        )

    def _get_webhook(self) -> AdmissionQueue:
        return next(webhook for since, webhook in reversed(self._webhooks) if since <= self.now)

    def _admit(self, now_ns: int, request: api_client.Request) -> tuple[int, int]:
        return self._get_webhook().admit(now_ns, request)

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
