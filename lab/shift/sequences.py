"""A shift that begins with one long incident: a backlog, faults in a row, a rollout, and the drain."""

import random
from dataclasses import replace as replace_fields
from typing import Final, NamedTuple

from msgspec.structs import replace

from lab.binaries import KubeRayRelease
from lab.scenario import OperatorSettings
from lab.shift.faults import FAULTS, FIRST_FAULT_SECONDS, RECOVERY_SECONDS, draw_faults, inject, limit_admission
from lab.shift.ordinary_life import draw_ordinary_life
from lab.shift.plan import Happening, Plan, Stock
from lab.shift.users import Job
from lab.workload import Workload

_FAILING: Final = ("dead-webhook", "failing-api-server")
_STOPPING: Final = ("operator-down", "lost-lease", "operator-without-pod")
_SLOWING: Final = ("slow-api-server", "shedding-api-server")
_SINGLE: Final = (
    *_FAILING,
    *_SLOWING,
    "operator-down",
    "lost-lease",
    "hanging-dashboards",
    "slow-webhook",
    "cpu-limit",
)
"""The faults of the later incidents, which have one cause each."""
_POD_SECONDS: Final = 0.085
"""A worker's time for each Pod without a webhook, with its share of the other writes."""
_MAX_PODS_PER_SECOND: Final = 12.0
"""More would make the lab's API server slow on two cores."""
_WORKERS: Final = (4, 10)
_MEAN_PODS: Final = 1.0 + sum(_WORKERS) / 2.0
_JOB_SHARE: Final = 0.25
_Range = tuple[float, float]


class _Size(NamedTuple):
    """The ranges from which an incident's parts are drawn."""

    begin_seconds: float
    backlog_seconds: _Range
    fault_counts: tuple[int, ...]
    fault_seconds: _Range
    drain_seconds: _Range
    webhook_seconds: tuple[_Range, ...]  # for each Pod during the drain


_LONG: Final = _Size(
    FIRST_FAULT_SECONDS, (200.0, 300.0), (2, 3, 3), (240.0, 360.0), (240.0, 330.0), ((0.0, 0.0), (0.0, 0.0), (0.2, 0.4))
)
"""Its faults outlast the four minutes after a change in which Prometheus is not judged."""
_SHORT: Final = _Size(110.0, (150.0, 180.0), (2,), (165.0, 195.0), (150.0, 180.0), ((0.5, 0.8),))
"""It drains behind a webhook, which needs few Pods and so little CPU."""
_LONG_SHIFT_SECONDS: Final = 1500.0


def draw_sequence(seed: int, seconds: float, release: KubeRayRelease) -> Plan:
    """Draw the kinds, order and lengths of the faults; the incident is planned to end by minute 29.

    In a shift of less than 25 minutes, it is smaller and ends by minute 15.
    ."""
    args = ("--use-kubernetes-proxy=true",)
    settings = OperatorSettings(release=release, concurrency=1, cpu_limit_cores=1.0, args=args)
    plan = Plan(random.Random(seed), seconds, settings, Stock(finished_jobs=50))
    draw_ordinary_life(plan)
    # The copy adds to the same steps and happenings.
    size = _LONG if seconds >= _LONG_SHIFT_SECONDS else _SHORT
    incident = replace_fields(plan, fault_seconds=size.fault_seconds)
    until = _draw_incident(incident, size)
    later = replace_fields(plan, settings=incident.settings)
    draw_faults(later, plan.dice.sample(_SINGLE, len(_SINGLE)), until + RECOVERY_SECONDS, overlap_share=0.0)
    plan.steps.sort(key=lambda step: step.seconds)
    return plan


def _draw_incident(plan: Plan, size: _Size) -> float:
    """Return when the backlog is expected to have drained. Afterwards the plan has the settings of the rollout."""
    dice = plan.dice
    names = [dice.choice(kinds) for kinds in (_FAILING, _STOPPING, _SLOWING)[: dice.choice(size.fault_counts)]]
    dice.shuffle(names)
    rollout_during = dice.choice(["backlog", *(name for name in names if name not in _STOPPING)])

    faults_since = until = _draw_backlog(plan, size, has_rollout=rollout_during == "backlog")
    for name in names:
        # A fault may begin before the last one has ended.
        begin = until + dice.uniform(-45.0, 15.0)
        until = inject(plan, name, begin)
        if name == rollout_during:
            _roll_out(plan, begin, until)
        if name in _FAILING:
            plan.wake_all(until + dice.uniform(10.0, 45.0))
    return _draw_drain(plan, size, faults_since, until)


def _draw_backlog(plan: Plan, size: _Size, *, has_rollout: bool) -> float:
    """Let more arrive than gets past a slow webhook before the first fault."""
    since = size.begin_seconds
    until, webhook_seconds = since + plan.dice.uniform(*size.backlog_seconds), plan.dice.uniform(0.5, 1.0)
    _slow_down_webhook(plan, since, until, webhook_seconds)
    if has_rollout:
        _roll_out(plan, since, until)
    pod_count = 1.2 * plan.settings.concurrency * (until - since) / webhook_seconds
    _draw_arrivals(plan, since + 5.0, until, pod_count / (until - since) + 0.5)
    return until


def _draw_drain(plan: Plan, size: _Size, faults_since: float, since: float) -> float:
    """Let so much arrive during the faults that it takes minutes to serve, with or without a slow webhook."""
    seconds = plan.dice.uniform(*size.drain_seconds)
    webhook_seconds = plan.dice.choice([low and plan.dice.uniform(low, high) for low, high in size.webhook_seconds])
    until = since + seconds
    if webhook_seconds:
        _slow_down_webhook(plan, since, until + RECOVERY_SECONDS / 2.0, webhook_seconds)
    served_per_second = min(_MAX_PODS_PER_SECOND, plan.settings.concurrency / (_POD_SECONDS + webhook_seconds))
    _draw_arrivals(plan, faults_since, until, served_per_second * seconds / (until - faults_since))
    return until


def _slow_down_webhook(plan: Plan, since: float, until: float, seconds_per_pod: float) -> None:
    limit_admission(plan, since, until, seconds_per_pod)
    plan.happenings.append(Happening("slow-webhook", since, until, FAULTS["slow-webhook"].causes))


def _roll_out(plan: Plan, since: float, until: float) -> None:
    """Add a reconcile worker, or raise a rate limit that holds nothing up."""
    more_workers, higher_limit = replace(plan.settings, concurrency=2), replace(plan.settings, qps=200.0, burst=400)
    plan.settings = plan.dice.choice((more_workers, more_workers, higher_limit))
    plan.roll_out(since + plan.dice.uniform(0.3, 0.7) * (until - since), plan.settings)


def _draw_arrivals(plan: Plan, since: float, until: float, pods_per_second: float) -> None:
    """Most are RayClusters, since waiting RayJobs are polled and would fill the log."""
    while (since := since + plan.dice.expovariate(pods_per_second / _MEAN_PODS)) < until:
        workers = plan.dice.randint(*_WORKERS)
        if plan.dice.random() < _JOB_SHARE:
            plan.submit(since, Job(plan.draw_team(), plan.make_name("task"), workers, plan.dice.randint(40, 120)))
        else:
            plan.act(since, plan.draw_key("RayCluster", "session"), Workload.create, workers)
