"""Draws what happens on a platform whose operator has no fault."""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from lab.shift.mistakes import draw_mistakes
from lab.shift.plan import SHARED_CLUSTER, Happening, Key, Plan, Stock
from lab.shift.users import Job, Users
from lab.workload import Workload

SHARED_WORKERS: Final = 60
_SERVING_TEAMS: Final = 3
_DAY_SECONDS: Final = 86_400
_AUTOSCALER_SECONDS: Final = 15.0
"""Until the cluster autoscaler has seen a new Pod; it scans every 10 s."""
_SWEEP_JOBS_PER_WORKER: Final = 5


def _list_development_clusters(stock: Stock) -> list[tuple[str, str]]:
    return [(stock.get_team(number), f"dev-{number}") for number in range(12)]


def _get_autoscaled_cluster(stock: Stock) -> Key:
    return Key("RayCluster", stock.teams[-1], "autoscaled")


def add_finished_jobs(users: Users, stock: Stock) -> None:
    """Create the RayJobs that earlier days have left."""
    for number in range(stock.finished_jobs):
        users.add_finished(Job(stock.get_team(number), f"old-{number}", 2, 1))


def add_standing_objects(users: Users, stock: Stock) -> None:
    """Create the clusters, services and jobs that outlast the shift."""
    for team, name in _list_development_clusters(stock):
        users.create("RayCluster", team, name, 2)
    users.create("RayCluster", *SHARED_CLUSTER, SHARED_WORKERS)
    users.get_workload(*_get_autoscaled_cluster(stock)).create(enableInTreeAutoscaling=True)
    for team in stock.teams[:_SERVING_TEAMS]:
        users.create("RayService", team, "model", 2)
    for number in range(stock.long_jobs):
        users.submit(Job(stock.get_team(number), f"long-{number}", stock.workers_per_long_job, _DAY_SECONDS))


def draw_ordinary_life(plan: Plan) -> None:
    """Add the usual requests, teams' mistakes and one full pool."""
    for per_minute, draw in _RATES:
        for seconds in plan.draw_arrivals(per_minute * plan.stock.activity):
            draw(plan, seconds)
    draw_mistakes(plan)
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
    team, name = plan.dice.choice(_list_development_clusters(plan.stock))
    workers = plan.dice.choice((0, 1, 2, 3, 4, 8))
    plan.at(seconds, lambda platform: platform.users.scale(team, name, workers))


def _autoscale(plan: Plan, seconds: float) -> None:
    plan.act(seconds, _get_autoscaled_cluster(plan.stock), Workload.autoscale, plan.dice.randint(0, 8))


def _preempt(plan: Plan, seconds: float) -> None:
    plan.act(seconds, Key("RayCluster", *SHARED_CLUSTER), Workload.lose_pods, "worker", plan.dice.choice((1, 1, 4, 8)))


def _lose_head(plan: Plan, seconds: float) -> None:
    plan.act(
        seconds,
        Key("RayCluster", *plan.dice.choice(_list_development_clusters(plan.stock))),
        Workload.lose_pods,
        "head",
    )


def _evict_worker(plan: Plan, seconds: float) -> None:
    plan.act(
        seconds,
        Key("RayCluster", *plan.dice.choice(_list_development_clusters(plan.stock))),
        Workload.evict_pod,
        "worker",
    )


def _admit_twice(plan: Plan, seconds: float) -> None:
    """Admit a job, preempt it and admit it again, as Kueue does."""
    job = replace(plan.draw_job("batch"), run_seconds=300)
    key = Key("RayJob", job.team, job.name)
    plan.act(seconds, key, Workload.create, job.workers, jobId=job.id, suspend=True)
    for is_suspended in (False, True, False):
        seconds += plan.dice.uniform(30.0, 120.0)
        plan.act(seconds, key, Workload.edit, suspend=is_suspended)


def _retry_job(plan: Plan, seconds: float) -> None:
    job = replace(plan.draw_job("flaky"), run_seconds=30, does_fail=True)
    key = Key("RayJob", job.team, job.name)
    plan.act(seconds, key, Workload.create, job.workers, jobId=job.id, backoffLimit=plan.dice.randint(1, 3))


def _miss_deadline(plan: Plan, seconds: float) -> None:
    key = plan.draw_key("RayJob", "overrun")
    plan.act(seconds, key, Workload.create, activeDeadlineSeconds=plan.dice.randint(120, 300))


def _update_service(plan: Plan, seconds: float) -> None:
    key = Key("RayService", plan.dice.choice(plan.stock.teams[:_SERVING_TEAMS]), "model")
    plan.act(seconds, key, Workload.edit_cluster, rayVersion=f"2.51.{seconds:.0f}")


def _use_for_a_while(plan: Plan, seconds: float) -> None:
    (kind,) = plan.dice.choices(("RayCluster", "RayService"), (3, 1))
    team, name, workers = plan.draw_team(), plan.make_name("notebook"), plan.dice.randint(1, 4)
    plan.at(seconds, lambda platform: platform.users.create(kind, team, name, workers))
    plan.at(seconds + plan.dice.uniform(240.0, 900.0), lambda platform: platform.users.delete(kind, team, name))


def _sweep(plan: Plan, seconds: float) -> None:
    plan.sweep(seconds, plan.dice.randint(3, _SWEEP_JOBS_PER_WORKER * plan.settings.concurrency), 2)
    plan.happenings.append(Happening("small-sweep", seconds, seconds))


def _fill_pool(plan: Plan, seconds: float) -> None:
    """Let jobs of all teams queue for a pool that cannot grow."""
    end = seconds + plan.dice.uniform(600.0, 1200.0)
    for number in range(9):
        arrival = seconds + 20.0 * number
        plan.submit(arrival, Job(plan.stock.get_team(number), plan.make_name("queued"), 2, 120, pool="reserved"))
        plan.at(arrival + _AUTOSCALER_SECONDS, lambda platform: platform.users.announce("reserved", has_room=False))
    plan.at(end, lambda platform: platform.users.add_node("reserved"))
    plan.happenings.append(Happening("full-pool", seconds, end))


_RATES: Final[tuple[tuple[float, Callable[[Plan, float], None]], ...]] = (
    (2.0, _submit_job),
    (0.3, _cancel_job),
    (0.4, _wait_for_node),
    (1.5, _scale),
    (0.7, _autoscale),
    (0.3, _preempt),
    (0.1, _lose_head),
    (0.1, _evict_worker),
    (0.2, _admit_twice),
    (0.1, _retry_job),
    (0.1, _miss_deadline),
    (0.1, _update_service),
    (0.2, _use_for_a_while),
    (0.08, _sweep),
)
"""Arrivals a minute. No trace of a KubeRay platform is public, so these are assumed."""
