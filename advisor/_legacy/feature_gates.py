"""The earlier way to make the simulator's controllers behind feature gates."""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

from advisor.simulator.api_client import Client, Dashboard, Watch
from advisor.simulator.background_requests import EventRecorder
from advisor.simulator.cluster_owners import OwnersWorld, RayJobs
from advisor.simulator.feature_gates import GatedController, make_gated_controllers
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.ray_clusters import WatchedRayClusters
from advisor.simulator.virtual_time import EventLoop, ServerQueue
from advisor.simulator.workload import CronJob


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
