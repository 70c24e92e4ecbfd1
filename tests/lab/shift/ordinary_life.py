"""Draws what happens on a platform whose operator has no fault."""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from tests.lab.cluster import NAMESPACES
from tests.lab.shift.plan import Happening, Plan, Stock
from tests.lab.shift.users import Job, Users

SHARED_CLUSTER: Final = ("team-b", "shared")
SHARED_WORKERS: Final = 60
_DEVELOPMENT_CLUSTERS: Final = [(NAMESPACES[number % 3], f"dev-{number}") for number in range(12)]
_DAY_SECONDS: Final = 86_400
_AUTOSCALER_SECONDS: Final = 15.0
"""Until the cluster autoscaler has seen a new Pod; it scans every 10 s."""
_SWEEP_JOBS_PER_WORKER: Final = 5


def add_finished_jobs(users: Users, stock: Stock) -> None:
    """Create the RayJobs that earlier days have left."""
    for number in range(stock.finished_jobs):
        users.add_finished(Job(NAMESPACES[number % 3], f"old-{number}", 2, 1))


def add_standing_objects(users: Users, stock: Stock) -> None:
    """Create the clusters, services and jobs that outlast the shift."""
    for team, name in _DEVELOPMENT_CLUSTERS:
        users.create("RayCluster", team, name, 2)
    users.create("RayCluster", *SHARED_CLUSTER, SHARED_WORKERS)
    for team in NAMESPACES:
        users.create("RayService", team, "model", 2)
    for number in range(stock.long_jobs):
        users.submit(Job(NAMESPACES[number % 3], f"long-{number}", stock.workers_per_long_job, _DAY_SECONDS))


def draw_ordinary_life(plan: Plan) -> None:
    """Add the usual requests, one user's mistake and one full pool."""
    for per_minute, draw in _RATES:
        for seconds in plan.draw_arrivals(per_minute):
            draw(plan, seconds)
    _misspell_image(plan, plan.dice.uniform(0.1, 0.6) * plan.seconds)
    _fill_pool(plan, plan.dice.uniform(0.1, 0.6) * plan.seconds)


def _submit_job(plan: Plan, seconds: float) -> None:
    plan.submit(seconds, plan.draw_job("train"))


def _cancel_job(plan: Plan, seconds: float) -> None:
    job = replace(plan.draw_job("trial"), run_seconds=_DAY_SECONDS)
    plan.submit(seconds, job)
    end = seconds + plan.dice.uniform(60.0, 300.0)
    plan.at(end, lambda platform: platform.users.delete("RayJob", job.team, job.name))


def _wait_for_node(plan: Plan, seconds: float) -> None:
    pool = plan.make_name("gpu-pool")
    plan.submit(seconds, replace(plan.draw_job("gpu"), pool=pool))
    plan.at(seconds + _AUTOSCALER_SECONDS, lambda platform: platform.users.announce(pool, has_room=True))
    plan.at(seconds + plan.dice.uniform(120.0, 300.0), lambda platform: platform.users.add_node(pool))


def _scale(plan: Plan, seconds: float) -> None:
    team, name = plan.dice.choice(_DEVELOPMENT_CLUSTERS)
    workers = plan.dice.choice((0, 1, 2, 3, 4, 8))
    plan.at(seconds, lambda platform: platform.users.scale(team, name, workers))


def _preempt(plan: Plan, seconds: float) -> None:
    plan.at(seconds, lambda platform: platform.users.preempt(*SHARED_CLUSTER))


def _use_for_a_while(plan: Plan, seconds: float) -> None:
    (kind,) = plan.dice.choices(("RayCluster", "RayService"), (3, 1))
    team, name, workers = plan.draw_team(), plan.make_name("notebook"), plan.dice.randint(1, 4)
    plan.at(seconds, lambda platform: platform.users.create(kind, team, name, workers))
    plan.at(seconds + plan.dice.uniform(240.0, 900.0), lambda platform: platform.users.delete(kind, team, name))


def _sweep(plan: Plan, seconds: float) -> None:
    plan.sweep(seconds, plan.dice.randint(3, _SWEEP_JOBS_PER_WORKER * plan.settings.concurrency), 2)
    plan.happenings.append(Happening("small-sweep", seconds, seconds))


def _misspell_image(plan: Plan, seconds: float) -> None:
    job = replace(plan.draw_job("typo"), has_broken_image=True)
    end = seconds + plan.dice.uniform(600.0, 1200.0)
    plan.submit(seconds, job)
    plan.at(end, lambda platform: platform.users.delete("RayJob", job.team, job.name))
    plan.happenings.append(Happening("misspelt-image", seconds, end))


def _fill_pool(plan: Plan, seconds: float) -> None:
    """Let jobs of all teams queue for a pool that cannot grow."""
    end = seconds + plan.dice.uniform(600.0, 1200.0)
    for number in range(9):
        arrival = seconds + 20.0 * number
        plan.submit(arrival, Job(NAMESPACES[number % 3], plan.make_name("queued"), 2, 120, pool="reserved"))
        plan.at(arrival + _AUTOSCALER_SECONDS, lambda platform: platform.users.announce("reserved", has_room=False))
    plan.at(end, lambda platform: platform.users.add_node("reserved"))
    plan.happenings.append(Happening("full-pool", seconds, end))


_RATES: Final[tuple[tuple[float, Callable[[Plan, float], None]], ...]] = (
    (2.0, _submit_job),
    (0.3, _cancel_job),
    (0.4, _wait_for_node),
    (1.5, _scale),
    (0.3, _preempt),
    (0.2, _use_for_a_while),
    (0.08, _sweep),
)
"""Arrivals a minute. No trace of a KubeRay platform is public, so these are assumed."""
