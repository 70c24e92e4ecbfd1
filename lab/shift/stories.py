"""Fixed shifts on large platforms: a load overwhelms one worker, and the service's recommendation is rolled out."""

import random
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from lab.binaries import KubeRayRelease
from lab.scenario import OperatorSettings
from lab.shift.faults import FAULTS
from lab.shift.plan import Action, Happening, Plan, Platform, Stock, name_teams
from lab.shift.recurring.rounds import follow_recommendation
from lab.shift.users import Job

_DAY_SECONDS: Final = 86_400
_QUEUE_CAUSES: Final = ("workers-saturated",)


def draw_story(name: str, seed: int, release: KubeRayRelease) -> Plan:
    """Plan a story; the seed decides only the two ordinary jobs a minute beside it."""
    minutes, stock, tell = STORIES[name]
    settings = OperatorSettings(
        release=release, concurrency=1, cpu_limit_cores=1.0, args=("--use-kubernetes-proxy=true",)
    )
    plan = Plan(random.Random(seed), 60.0 * minutes, settings, stock, story=name)
    for seconds in plan.draw_arrivals(2.0):
        plan.submit(seconds, plan.draw_job("train"))
    tell(plan)
    plan.steps.sort(key=lambda step: step.seconds)
    return plan


def _plan_polling(plan: Plan) -> None:
    """Forty long jobs a minute, until 600 run and are each polled every 3 s; later a webhook is down."""
    for number in range(600):
        plan.submit(30.0 + 1.5 * number, Job(plan.stock.get_team(number), f"batch-{number}", 1, _DAY_SECONDS))
    plan.happenings.append(Happening("running-jobs", 30.0, 1380.0, _QUEUE_CAUSES))
    follow_recommendation(plan, 1380.0)
    plan.at(1920.0, lambda platform: platform.infrastructure.add_dead_webhook())
    plan.at(2220.0, lambda platform: platform.infrastructure.remove_dead_webhook())
    plan.happenings.append(Happening("dead-webhook", 1920.0, 2220.0, FAULTS["dead-webhook"].causes))


def _plan_thousand(plan: Plan) -> None:
    """KubeRay's benchmark/perf-tests/1000-raycluster, twice: ten clusters of four Pods in each of 100 namespaces."""
    first = _create_clusters(plan, 120.0, _QUEUE_CAUSES)

    def delete(platform: Platform) -> None:
        for team, name in first:
            platform.users.delete("RayCluster", team, name)

    plan.at(1200.0, _run_aside(delete))
    follow_recommendation(plan, 1410.0)
    # What limits the second burst depends on the recommendation, and on the machine.
    _create_clusters(plan, 1500.0, (*_QUEUE_CAUSES, "api-server-slow", "client-throttled", "cpu-limited"))


def _create_clusters(plan: Plan, seconds: float, causes: tuple[str, ...]) -> list[tuple[str, str]]:
    keys = [(plan.stock.get_team(number), plan.make_name("cluster")) for number in range(1000)]

    def create(platform: Platform) -> None:
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda key: platform.users.create("RayCluster", key[0], key[1], 3), keys))

    plan.at(seconds, _run_aside(create))
    plan.happenings.append(Happening("thousand-clusters", seconds, seconds + 60.0, causes))
    return keys


def _run_aside(action: Action) -> Action:
    """Keep a long step from delaying the ordinary jobs."""
    return lambda platform: threading.Thread(target=action, args=(platform,), daemon=True).start()


STORIES: Final = {
    "polling": (40, Stock(finished_jobs=1500, teams=name_teams(30)), _plan_polling),
    "thousand": (36, Stock(finished_jobs=20, teams=name_teams(100)), _plan_thousand),
}
"""The minutes, the platform and the steps of each."""
