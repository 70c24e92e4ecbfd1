"""Shifts with a lasting load behind a slow webhook, in which an engineer rolls out what the service recommends."""

import random
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from fakes.processes import LabError
from lab.binaries import KubeRayRelease
from lab.ray_objects import is_ready
from lab.scenario import OperatorSettings, PriorityLevel, Webhook
from lab.shift.plan import Happening, Plan, Platform, Stock
from lab.shift.recurring.rounds import get_values, read_recommendation

_FIRST_ARRIVAL_SECONDS: Final = 10.0
_LOOK_SECONDS: Final = 15.0
"""How often a user looks whether the cluster is ready."""
_WORKER_PODS: Final = 4


class Backlog(NamedTuple):
    """A stream of RayClusters, and what it meets."""

    minutes: float
    concurrency: int
    webhook: Webhook
    get_clusters_per_minute: Callable[[float], float]  # takes the seconds since the begin
    obeying_minutes: tuple[int, ...]
    causes: tuple[str, ...]
    level: PriorityLevel | None = None


BACKLOGS: Final = {
    "stream": Backlog(
        minutes=26.0,
        concurrency=1,
        webhook=Webhook(seconds_per_pod=1.2, at_a_time=64),
        get_clusters_per_minute=lambda seconds: min(32.0, 4.0 + seconds / 17.0),
        obeying_minutes=(6, 10, 14, 18, 22),
        causes=("api-server-slow", "workers-saturated"),
    ),
    "few-seats": Backlog(
        minutes=18.0,
        concurrency=10,
        webhook=Webhook(seconds_per_pod=1.2, at_a_time=2, timeout_seconds=3),
        get_clusters_per_minute=lambda _seconds: 15.0,
        obeying_minutes=(4, 6, 8, 10, 12, 14),
        causes=("api-server-slow", "workers-saturated", "error-retries"),
    ),
    "fail-open": Backlog(
        minutes=12.0,
        concurrency=1,
        webhook=Webhook(seconds_per_pod=0.9, at_a_time=2, timeout_seconds=3, failure_policy="Ignore"),
        # The later rate is more than the webhook can judge, so the backlog keeps calling for more workers.
        get_clusters_per_minute=lambda seconds: 20.0 if seconds < 240.0 else 34.0,
        obeying_minutes=(2, 4, 6, 8, 10),
        causes=("api-server-slow", "workers-saturated"),
    ),
    "level": Backlog(
        minutes=12.0,
        concurrency=1,
        webhook=Webhook(seconds_per_pod=0.8, at_a_time=64),
        level=PriorityLevel(seats=3, queue_length=2),
        get_clusters_per_minute=lambda _seconds: 26.0,
        obeying_minutes=(3, 5, 7, 9, 11),
        causes=("api-server-slow", "workers-saturated"),
    ),
}


def draw_backlog(name: str, seed: int, release: KubeRayRelease, minutes: float | None = None) -> Plan:
    """Plan one of `BACKLOGS`. The seed decides the arrivals, and a shorter shift has the first of the same ones."""
    backlog = BACKLOGS[name]
    settings = OperatorSettings(
        release=release, concurrency=backlog.concurrency, cpu_limit_cores=1.0, args=("--use-kubernetes-proxy=true",)
    )
    plan = Plan(random.Random(seed), 60.0 * (minutes or backlog.minutes), settings, Stock(finished_jobs=20))
    plan.at(1.0, lambda platform: platform.infrastructure.limit_admission(backlog.webhook, backlog.level))
    plan.happenings.append(Happening(name, _FIRST_ARRIVAL_SECONDS, plan.seconds, backlog.causes))
    seconds, number = _FIRST_ARRIVAL_SECONDS, 0
    while seconds < plan.seconds:
        plan.at(seconds, partial(_start_visit, plan.stock.get_team(number), f"notebook-{number}"))
        seconds += plan.dice.expovariate(backlog.get_clusters_per_minute(seconds) / 60.0)
        number += 1
    engineer = _Engineer(settings)
    for minute in backlog.obeying_minutes:
        plan.at(60.0 * minute, engineer.obey)
    plan.steps.sort(key=lambda step: step.seconds)
    return plan


def _start_visit(team: str, name: str, platform: Platform) -> None:
    platform.users.create("RayCluster", team, name, _WORKER_PODS)
    threading.Thread(target=_delete_when_ready, args=(team, name, platform), daemon=True).start()


def _delete_when_ready(team: str, name: str, platform: Platform) -> None:
    """A user waits for a cluster however long that takes, uses it for a moment and deletes it."""
    cluster = platform.users.get_workload("RayCluster", team, name)
    with suppress(LabError, RuntimeError):  # the shift has ended, and its client is closed
        time.sleep(_LOOK_SECONDS)
        while not is_ready(cluster.api.get(cluster.path)):
            time.sleep(_LOOK_SECONDS)
        platform.users.delete("RayCluster", team, name)


class _Engineer:
    """Remembers the settings from one rollout to the next."""

    def __init__(self, settings: OperatorSettings) -> None:
        self._settings = settings

    def obey(self, platform: Platform) -> None:
        advised = apply_recommendation(self._settings, read_recommendation(platform.service_url))
        if advised != self._settings:
            self._settings = advised
            platform.infrastructure.roll_out(advised)


def apply_recommendation(settings: OperatorSettings, recommendation: Mapping[str, Any]) -> OperatorSettings:
    """Return the settings with the values that the API's recommendation raises or lowers; an offer changes nothing."""
    if recommendation.get("state") == "offered":
        return settings
    return apply_knobs(settings, recommendation["advice"])


def apply_knobs(settings: OperatorSettings, advice: Mapping[str, Any]) -> OperatorSettings:
    """Return the settings with the values that the API's advice or preparation raises or lowers."""
    values = get_values(settings)
    for name in values:
        knob = advice[name]
        if knob["direction"] in ("raise", "lower") and knob["value"] is not None:
            values[name] = knob["value"]
    return replace(
        settings,
        concurrency=round(values["concurrency"]),
        qps=values["qps"],
        burst=round(values["burst"]),
        cpu_limit_cores=values["cpu_cores"],
    )
