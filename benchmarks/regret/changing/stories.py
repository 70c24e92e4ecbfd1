"""Seeded stories: a late load that comes again and again, and one change of its platform."""

import enum
from dataclasses import dataclass, replace
from random import Random
from typing import Final

from advisor.service.demo.ordinary_life import Rates
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Existing, Scaling, Workload
from benchmarks.regret.admission import Webhook
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.loads import DrawnLoad, draw_load, draw_log, make_arrivals

_AMPLE_SEATS: Final = 16
_MAX_PODS: Final = 300


class Change(enum.StrEnum):
    """What happens to the platform. Consecutive seeds take these in turn."""

    CAPACITY_RISES = "capacity rises"
    CAPACITY_FALLS = "capacity falls"
    OUTAGE = "outage"
    LOWERED = "a setting is lowered"
    PARTLY_APPLIED = "a part is applied"


@dataclass(frozen=True, slots=True)
class Story:
    """A load before and after a change."""

    change: Change
    level: str
    before: DrawnLoad
    after: DrawnLoad  # harm is measured against its settings
    outage: DrawnLoad | None  # the one round that meets it
    earlier_rounds: int  # before the change, at most
    setting: str  # the one that is lowered, or the only one that is applied

    def change_settings(self, present: OperatorSettings, advised: OperatorSettings) -> OperatorSettings:
        """Return the settings that run after the change."""
        if self.change is Change.LOWERED:
            lowered = {
                "concurrency": replace(advised, concurrency=1),
                "qps": replace(advised, qps=5.0, burst=10),
                "cpu": replace(advised, cpu_limit_cores=0.1),
            }
            return lowered[self.setting]
        if self.change is not Change.PARTLY_APPLIED:
            return advised
        if self.setting == "concurrency":
            return replace(present, concurrency=advised.concurrency)
        return replace(advised, concurrency=(present.concurrency + advised.concurrency) // 2)


def draw_story(seed: int) -> Story:
    """Draw a story. In 15 consecutive seeds, each change has each level of evidence once.

    The load is sized by the webhook's seats after the change, so that settings can fix most loads.
    """
    random, change = Random(f"changing-{seed}"), list(Change)[seed % len(Change)]
    few = random.choice((2, 3))
    seats = {Change.CAPACITY_RISES: (few, 4 * few), Change.CAPACITY_FALLS: (_AMPLE_SEATS, few)}
    old_seats, new_seats = seats.get(change, (_AMPLE_SEATS, _AMPLE_SEATS))
    webhook = Webhook(old_seats, draw_log(random, 0.1, 0.35), random.choice((2.0, 3.0, 5.0)))
    work_seconds = min(new_seats, 8) * random.uniform(5.0, 8.0)
    arrival_seconds = random.choice((2.0, 5.0))
    if change is Change.CAPACITY_FALLS:  # so that the workers which fixed the load then meet timeouts
        webhook = Webhook(old_seats, random.uniform(0.25, 0.35), timeout_seconds=1.0)
        arrival_seconds, work_seconds = 10.0, work_seconds + 8.0 * few
    shape, workload = _draw_workload(random, min(_MAX_PODS, round(work_seconds / webhook.seconds)), arrival_seconds)
    drawn = draw_load(seed)
    server = replace(drawn.server, write_seconds=draw_log(random, 0.008, 0.03), refused_ratio=0.0)
    server = replace(server, writes_per_second=max(server.writes_per_second, 300.0), dashboard_seconds=0.02)
    settings = replace(drawn.settings, concurrency=min(2, drawn.settings.concurrency))
    before = DrawnLoad(seed, shape, workload, settings, server, 1.0, Rates(), webhook)
    # An outage meets the first round, which takes long, or the one after the first rollout.
    earlier_rounds = {Change.OUTAGE: 1 - seed % 2, Change.PARTLY_APPLIED: 1}
    since = random.uniform(2.0, 20.0 if seed % 2 else 5.0)
    after = replace(before, admission=replace(webhook, seats=new_seats))
    if change is Change.CAPACITY_FALLS and seed % 2:  # a step seldom has so many workers
        before = replace(before, settings=replace(settings, concurrency=16, cpu_limit_cores=1.0))
    return Story(
        change=change,
        level=LEVELS[seed % len(LEVELS)],
        before=before,
        after=after,
        outage=replace(before, outage_seconds=(since, since + 90.0)) if change is Change.OUTAGE else None,
        earlier_rounds=earlier_rounds.get(change, 4),
        setting=random.choice(("concurrency", "concurrency", "qps", "cpu")),
    )


def _draw_workload(random: Random, pod_count: int, seconds: float) -> tuple[str, Workload]:
    shape, workers = random.choice(("burst", "burst", "sweep", "scale-ups")), random.choice((2, 3, 5))
    times = sorted(random.uniform(0.0, seconds) for _ in range(pod_count // (workers + 1)))
    if shape == "scale-ups":
        existing = tuple(Existing(f"team/scaled-{index}", 1) for index in range(len(times)))
        scalings = (Scaling(time, cluster.key, workers + 2) for time, cluster in zip(times, existing, strict=True))
        return shape, Workload(existing=existing, scalings=tuple(scalings))
    arrivals = make_arrivals("burst", times, workers)
    if shape == "sweep":
        arrivals = tuple(replace(job, kind="RayJob", run_seconds=30.0) for job in arrivals)
    return shape, Workload(arrivals=arrivals)
