"""Draws the sweep. All its jobs succeed in Ray, so each failed RayJob is KubeRay's doing."""

import random
from functools import partial
from typing import Final

from fakes.processes import LabError
from lab.binaries import KubeRayRelease
from lab.scenario import OperatorSettings
from lab.shift.backlogs import apply_knobs
from lab.shift.plan import ROLLOUT, Happening, Plan, Platform, Stock
from lab.shift.recurring.rounds import read_recommendation
from lab.shift.users import Job

SWEEP_MINUTES: Final = {"defaults": 10.0, "prepared": 7.0}
"""By the operator's settings."""
SWEEP_HAPPENING: Final = "sweep"
_JOB_COUNT: Final = 300
_RUN_SECONDS: Final = (60, 180)
_USUAL_ARRIVAL_SECONDS: Final = range(0, 200, 10)
_PREPARATION_SECONDS: Final = 45.0
_SWEEP_SECONDS: Final = 90.0


def draw_sweep(name: str, seed: int, release: KubeRayRelease, minutes: float | None = None) -> Plan:
    """Plan one of `SWEEP_MINUTES`. With the same seed, both have the same jobs at the same times."""
    args = ("--use-kubernetes-proxy=true",)
    settings = OperatorSettings(release=release, concurrency=1, cpu_limit_cores=0.1, args=args)
    seconds = 60.0 * (minutes or SWEEP_MINUTES[name])
    stock = Stock(finished_jobs=20, has_cached_images=True)
    plan = Plan(random.Random(seed), seconds, settings, stock, reads_active_workers=True)

    def draw_job(team: str, prefix: str) -> Job:
        return Job(team, plan.make_name(prefix), workers=1, run_seconds=plan.dice.randint(*_RUN_SECONDS))

    for arrival_seconds in _USUAL_ARRIVAL_SECONDS:
        plan.submit(arrival_seconds, draw_job(plan.draw_team(), "train"))
    plan.submit(_SWEEP_SECONDS, *(draw_job(stock.teams[-1], "sweep") for _ in range(_JOB_COUNT)))
    plan.happenings.append(Happening(SWEEP_HAPPENING, _SWEEP_SECONDS, seconds, ("cpu-limited", "workers-saturated")))
    if name == "prepared":
        plan.at(_PREPARATION_SECONDS, partial(_prepare, settings))
        plan.happenings.append(Happening(ROLLOUT, _PREPARATION_SECONDS, _PREPARATION_SECONDS))
    plan.steps.sort(key=lambda step: step.seconds)
    return plan


def _prepare(settings: OperatorSettings, platform: Platform) -> None:
    recommendation = read_recommendation(platform.service_url)
    if not recommendation.get("preparation"):
        raise LabError(f"there is no preparation; the state is {recommendation['state']}")
    platform.infrastructure.roll_out(apply_knobs(settings, recommendation["preparation"]))
