"""Draws shifts in which the same sweep recurs, beside ordinary life, while the operator's settings change."""

import math
import random
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final, Literal

import httpx
from msgspec.structs import replace

from fakes.processes import LabError
from lab.binaries import KubeRayRelease
from lab.scenario import OperatorSettings
from lab.shift.ordinary_life import draw_ordinary_life
from lab.shift.plan import ROLLOUT, Happening, Plan, Platform
from lab.shift.users import Job

Story = Literal["standing", "changes"]
SWEEP: Final = "recurring-sweep"
"""The name of each round's happening, and the prefix of its jobs."""
RECOMMENDED: Final = "recommendation-applied"
ROUND_SECONDS: Final = 390.0
"""With the slowest settings, the last job of a sweep is Running after three minutes, and has ended after five."""
_FIRST_SWEEP_SECONDS: Final = 120.0
_ROLLOUT_LEAD_SECONDS: Final = 90.0
"""Settings change this long before a sweep: enough for the lease, and to list all objects with 0.1 cores."""
_SWEEP_JOBS: Final = (54, 66)
_JOB_WORKERS: Final = 2
_SUBMITTERS: Final = 8
"""One after the other, the jobs would arrive more slowly whenever the operator keeps the API server busy."""
UNCHANGED_ROUNDS: Final[dict[Story, int]] = {"standing": 4, "changes": 1}

_Values = tuple[int, float, float]
"""Reconcile workers, CPU limit in cores, and QPS; the burst is twice the QPS, as in KubeRay's defaults."""
_CHART_DEFAULTS: Final[_Values] = (1, 0.1, 100.0)
_GENEROUS: Final[_Values] = (32, 2.0, 300.0)
_SCARCE: Final[tuple[_Values, ...]] = (
    _CHART_DEFAULTS,
    (1, 1.0, 100.0),
    (2, 0.1, 100.0),
    (32, 0.1, 100.0),
    (16, 1.0, 5.0),
)
"""Each lacks workers, CPU or QPS for the sweep."""
_AMPLE: Final[tuple[_Values, ...]] = ((4, 0.5, 100.0), (8, 0.5, 100.0), (16, 1.0, 100.0), _GENEROUS)


def draw_rounds(seed: int, story: Story, release: KubeRayRelease, unchanged_rounds: int | None = None) -> Plan:
    """Draw a shift that begins with the defaults of KubeRay's chart, and keeps them for some rounds."""
    dice = random.Random(seed)
    unchanged_rounds = unchanged_rounds or UNCHANGED_ROUNDS[story]
    # The proxy is how the lab's dashboards are reached.
    settings = _apply(OperatorSettings(release=release, args=("--use-kubernetes-proxy=true",)), _CHART_DEFAULTS)
    changes = _draw_changes(dice) if story == "changes" else [None, _GENEROUS]
    round_count = unchanged_rounds + len(changes)
    plan = Plan(dice, _FIRST_SWEEP_SECONDS + round_count * ROUND_SECONDS, settings)
    draw_ordinary_life(plan)
    sweeps = [_FIRST_SWEEP_SECONDS + number * ROUND_SECONDS for number in range(round_count)]
    for seconds in sweeps:
        _submit_sweep(plan, seconds)
    for seconds, values in zip(sweeps[unchanged_rounds:], changes, strict=True):
        if values is None:
            follow_recommendation(plan, seconds - _ROLLOUT_LEAD_SECONDS)
        else:
            plan.roll_out(seconds - _ROLLOUT_LEAD_SECONDS, _apply(settings, values))
    plan.steps.sort(key=lambda step: step.seconds)
    return plan


def _draw_changes(dice: random.Random) -> list[_Values]:
    """Draw six settings. The first are ample and three later ones scarce, so some changes help and some harm."""
    first, *ample = dice.sample(_AMPLE, 3)
    later = [*ample, *dice.sample(_SCARCE, 3)]
    dice.shuffle(later)
    return [first, *later]


def _apply(settings: OperatorSettings, values: _Values) -> OperatorSettings:
    concurrency, cores, qps = values
    return replace(settings, concurrency=concurrency, cpu_limit_cores=cores, qps=qps, burst=round(2 * qps))


def _submit_sweep(plan: Plan, seconds: float) -> None:
    team, count = plan.draw_team(), plan.dice.randint(*_SWEEP_JOBS)
    jobs = [Job(team, plan.make_name(SWEEP), _JOB_WORKERS, plan.dice.randint(40, 120)) for _ in range(count)]

    def submit(platform: Platform) -> None:
        with ThreadPoolExecutor(_SUBMITTERS) as pool:
            list(pool.map(platform.users.submit, jobs))

    plan.at(seconds, submit)
    plan.happenings.append(Happening(SWEEP, seconds, seconds))


def follow_recommendation(plan: Plan, seconds: float) -> None:
    def roll_out(platform: Platform) -> None:
        values = get_values(plan.settings)
        for name, knob in read_recommendation(platform.service_url)["advice"].items():
            if name in values and knob["value"] is not None:
                values[name] = knob["value"]
        flags = {"concurrency": round(values["concurrency"]), "qps": values["qps"], "burst": round(values["burst"])}
        platform.infrastructure.roll_out(replace(plan.settings, cpu_limit_cores=values["cpu_cores"], **flags))

    plan.at(seconds, roll_out)
    plan.happenings += [Happening(ROLLOUT, seconds, seconds), Happening(RECOMMENDED, seconds, seconds)]


def read_recommendation(service_url: str, source: str = "sidecar") -> dict[str, Any]:
    """Return what the service recommends from a source; by default the watcher, which is how the chart installs it."""
    try:
        answer = httpx.get(f"{service_url}/api/v1/operators/{source}/recommendation", trust_env=False, timeout=30)
        return dict(answer.raise_for_status().json())
    except httpx.HTTPError as error:
        raise LabError(f"the service gave no recommendation: {error}") from error


def get_values(settings: OperatorSettings) -> dict[str, float]:
    """Return the settings that rounds change, by the names that the service has for them."""
    cores = settings.cpu_limit_cores or math.inf
    return {"concurrency": settings.concurrency, "qps": settings.qps, "burst": settings.burst, "cpu_cores": cores}
