"""The faults that a shift can inject, with the findings that are right for each."""

import itertools
import random
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from lab.binaries import KubeRayRelease
from lab.scenario import OperatorSettings, PriorityLevel, Rule, Webhook
from lab.shift.infrastructure import WRITES
from lab.shift.ordinary_life import SHARED_WORKERS, draw_ordinary_life
from lab.shift.plan import LARGE_STOCK, SHARED_CLUSTER, Action, Happening, Plan, Stock, draw_stock
from lab.shift.users import Job
from lab.workload import Workload

FIRST_FAULT_SECONDS: Final = 200.0
RECOVERY_SECONDS: Final = 270.0
"""Between two faults: longer than the four minutes in which the end of an incident has to be noticed."""
_LONGEST_FAULT_SECONDS: Final = 210.0
_OVERLAP_SHARE: Final = 0.3
_ROLLOUT_EVERY_SECONDS: Final = 1800.0
_SCALE_DOWN_SECONDS: Final = 225.0
"""From the end of the largest scale-up to the last step of its scale-down."""
_OUTAGE_SECONDS: Final = 330.0
_FAILING_DELETIONS_SECONDS: Final = 480.0
"""Longer than other outages, since a clean-up is late only after two minutes."""
_WAKE_SECONDS: Final = 60.0
"""After a long outage, objects are woken: their back-off of up to 1,000 s would reach into the next fault."""
_SPOT_WAVE_SECONDS: Final = 90.0
_SCARCE_SEATS_SECONDS: Final = 270.0
_THROTTLED_SECONDS: Final = 450.0
_POLLED_JOBS_PER_WORKER: Final = 60
"""Their polls keep a worker about half busy."""
_FILLING_SECONDS: Final = 180.0
"""From the restart before a starvation until all the newer jobs run."""
_OPERATOR_START_SECONDS: Final = (5.0, 25.0)
"""With the wait for the lease, some rollouts stay within KubeRay's 30 s after a submitter's end, and others do not."""
HOT_KEY: Final = "hot-key"


class Fault(NamedTuple):
    """A kind of fault; `inject` plans it from a time on, and returns when it ends."""

    inject: Callable[[Plan, float], float]
    causes: tuple[str, ...]
    aftermath_seconds: float = 0.0
    """How long after its end the operator may still wait for a retry, or be rolled out again."""
    undoing_seconds: float = 0.0
    """How long after its end the driver keeps one cluster busy, which the product may rightly warn of."""
    longest_seconds: float = _LONGEST_FAULT_SECONDS


def _draw_end(plan: Plan, since: float) -> float:
    return since + plan.dice.uniform(*plan.fault_seconds)


def _hang_dashboards(plan: Plan, since: float) -> float:
    until, prefix = _draw_end(plan, since), plan.make_name("heavy")
    jobs = [Job(plan.draw_team(), f"{prefix}-{number}", 2, 420) for number in range(plan.dice.randint(3, 5))]
    # Early enough for their Pods to start.
    plan.submit(since - 100.0, *jobs)
    rule = Rule(path=f"/services/{prefix}-", delay_ms=30_000.0)
    plan.at(since, lambda platform: platform.infrastructure.hang_dashboards(rule))
    plan.at(until, lambda platform: platform.infrastructure.hang_dashboards(None))
    return until


def _kill_webhook(plan: Plan, since: float) -> float:
    until = _draw_end(plan, since)
    plan.at(since, lambda platform: platform.infrastructure.add_dead_webhook())
    plan.at(until, lambda platform: platform.infrastructure.remove_dead_webhook())
    return until


def _submit_large_sweep(plan: Plan, since: float) -> float:
    plan.sweep(since, plan.dice.randint(60, 80), 6)
    return since + 60.0


def _scale_up_far(plan: Plan, since: float) -> float:
    """One reconcile creates all Pods of a scale-up, while a small sweep waits behind it (kuberay#3909)."""
    workers = SHARED_WORKERS + plan.dice.randint(500, 700)
    plan.at(since, lambda platform: platform.users.scale(*SHARED_CLUSTER, workers))
    plan.sweep(since + 3.0, 5, 1)
    # In small steps, since deleting all those Pods in one reconcile would be a second incident.
    for number, fewer in enumerate((*range(workers - 60, SHARED_WORKERS, -60), SHARED_WORKERS)):
        _scale_shared_cluster(plan, since + 120.0 + 15.0 * number, fewer)
    return since + 60.0


def _scale_shared_cluster(plan: Plan, seconds: float, workers: int) -> None:
    plan.at(seconds, lambda platform: platform.users.scale(*SHARED_CLUSTER, workers))


def _throttle_client(plan: Plan, since: float) -> float:
    """A rollout adds workers but lowers the rate limit; a later one takes it back."""
    qps = plan.dice.choice((2, 3))
    # A rollout delays a request or two itself. Both are far enough from the sweep not to be part of its incident.
    plan.roll_out(since, replace(plan.settings, concurrency=8, qps=qps, burst=2 * qps))
    plan.sweep(since + 150.0, 20 * qps, 4)
    plan.roll_out(since + _THROTTLED_SECONDS, plan.settings)
    return since + _THROTTLED_SECONDS


def _limit_cpu(plan: Plan, since: float) -> float:
    until, cores = since + 150.0, plan.dice.uniform(0.03, 0.05)
    plan.at(since, lambda platform: platform.infrastructure.limit_cpu(cores))
    plan.sweep(since + 5.0, plan.dice.randint(25, 35), 3)
    plan.at(until, lambda platform: platform.infrastructure.limit_cpu(plan.settings.cpu_limit_cores))
    return until


def _apply_rule(plan: Plan, since: float, rule: Rule) -> float:
    until = _draw_end(plan, since)
    plan.at(since, lambda platform: platform.infrastructure.add_rule(rule))
    plan.at(until, lambda platform: platform.infrastructure.remove_rule(rule))
    return until


def _slow_down_writes(plan: Plan, since: float) -> float:
    delay_ms = plan.dice.uniform(1500.0, 2500.0)
    return _apply_rule(plan, since, Rule(methods=WRITES, delay_ms=delay_ms, jitter_ms=500.0))


def limit_admission(
    plan: Plan, since: float, until: float, seconds_per_pod: float, level: PriorityLevel | None = None
) -> float:
    webhook = Webhook(seconds_per_pod=seconds_per_pod, at_a_time=64)
    plan.at(since, lambda platform: platform.infrastructure.limit_admission(webhook, level))
    plan.at(until, lambda platform: platform.infrastructure.free_admission())
    return until


def _slow_down_webhook(plan: Plan, since: float) -> float:
    plan.sweep(since + 10.0, plan.dice.randint(20, 30), 4 * plan.settings.concurrency)
    return limit_admission(plan, since, _draw_end(plan, since), plan.dice.uniform(0.3, 1.0))


def _slow_down_writes_beside_webhook(plan: Plan, since: float) -> float:
    """The webhook is slow enough to be noticed, but is not where the time goes."""
    return limit_admission(plan, since, _slow_down_writes(plan, since), plan.dice.uniform(0.1, 0.4))


def _take_seats_away(plan: Plan, since: float) -> float:
    """Sixteen workers share two or three seats, which a request keeps while a webhook reviews its Pod."""
    level = PriorityLevel(seats=plan.dice.randint(2, 3), queue_length=100)
    # As for a throttled client, both rollouts are far from the sweep.
    plan.roll_out(since, replace(plan.settings, concurrency=16))
    plan.sweep(since + 150.0, 25 * level.seats, 7)
    plan.roll_out(since + 480.0, plan.settings)
    return limit_admission(plan, since + 90.0, since + _SCARCE_SEATS_SECONDS, plan.dice.uniform(0.2, 0.3), level)


def _shed_writes(plan: Plan, since: float) -> float:
    share = plan.dice.uniform(0.5, 0.65)
    rule = Rule(methods=WRITES, delay_ms=30.0, status=429, probability=share, retry_after_seconds=2)
    return _apply_rule(plan, since, rule)


def _fail_creations(plan: Plan, since: float) -> float:
    return _apply_rule(plan, since, Rule(methods=("POST",), path="/pods$", delay_ms=30.0, status=500))


def _kill_operator(plan: Plan, since: float) -> float:
    until = _draw_end(plan, since)
    plan.at(since, lambda platform: platform.infrastructure.kill_operator())
    plan.at(until, lambda platform: platform.infrastructure.revive_operator())
    return until


def _fail_leases(plan: Plan, since: float) -> float:
    """The operator exits after 10 s without a renewal. Its next process runs, but cannot become the leader."""
    until = _draw_end(plan, since)
    plan.at(since, lambda platform: platform.infrastructure.fail_leases(is_failing=True))
    plan.at(until, lambda platform: platform.infrastructure.fail_leases(is_failing=False))
    return until


def _reclaim_spot_nodes(plan: Plan, since: float) -> float:
    """Twenty clusters lose all workers together, while a webhook makes each creation take a third of a second."""
    until, keys = since + _SPOT_WAVE_SECONDS, [plan.draw_key("RayCluster", "spot") for _ in range(20)]
    for number, key in enumerate(keys):
        plan.act(since - 180.0 + 5.0 * number, key, Workload.create, plan.dice.randint(8, 12))
        plan.act(until + 120.0 + 3.0 * number, key, Workload.delete)
    rule = Rule(methods=("POST",), path="/pods$", delay_ms=300.0, jitter_ms=60.0)
    plan.at(since, lambda platform: platform.infrastructure.add_rule(rule))
    plan.at(since, lambda platform: platform.users.reclaim_workers([key.name for key in keys]))
    plan.at(until, lambda platform: platform.infrastructure.remove_rule(rule))
    return until


def _end_outage(plan: Plan, until: float, repair: Action) -> float:
    plan.at(until, repair)
    plan.wake_all(until + _WAKE_SECONDS)
    return until


def _lose_workers_and_webhook(plan: Plan, since: float) -> float:
    plan.at(since, lambda platform: platform.infrastructure.add_dead_webhook())
    plan.at(since + 3.0, lambda platform: platform.users.reclaim_workers())
    return _end_outage(plan, since + _OUTAGE_SECONDS, lambda platform: platform.infrastructure.remove_dead_webhook())


def _refuse_all_pods(plan: Plan, since: float) -> float:
    plan.at(since, lambda platform: platform.infrastructure.add_refusing_policy())
    return _end_outage(plan, since + _OUTAGE_SECONDS, lambda platform: platform.infrastructure.remove_refusing_policy())


def _fail_deletions(plan: Plan, since: float) -> float:
    until, rule = since + _FAILING_DELETIONS_SECONDS, Rule(methods=("DELETE",), delay_ms=30.0, status=500)
    plan.at(since, lambda platform: platform.infrastructure.add_rule(rule))
    return _end_outage(plan, until, lambda platform: platform.infrastructure.remove_rule(rule))


def _evict_operator(plan: Plan, since: float) -> float:
    plan.at(since, lambda platform: platform.infrastructure.evict_operator())
    plan.roll_out(since + _OUTAGE_SECONDS, plan.settings)
    return since + _OUTAGE_SECONDS


def _starve_running_jobs(plan: Plan, since: float) -> float:
    """A restart puts the running jobs at a low priority, and the polls of newer jobs then fill the only worker.

    Fifty polls of 90 ms take 4.5 s, and each is due again after 3 s. So a newer job is always ready, but none waits
    long. The older jobs have no submitter whose end would wake them. Before KubeRay 1.7, nothing starves.
    """
    until, prefix = _draw_end(plan, since + _FILLING_SECONDS), plan.make_name("newer")
    for number in range(10):
        older = Job(plan.draw_team(), plan.make_name("older"), workers=1, run_seconds=300, has_submitter=False)
        plan.submit(since - 120.0 + 3.0 * number, older)
    plan.roll_out(since, replace(plan.settings, concurrency=1))
    for number in range(50):
        newer = Job(plan.draw_team(), f"{prefix}-{number}", workers=1, run_seconds=round(until - since))
        plan.submit(since + 50.0 + number, newer)
    rule = Rule(path=f"/services/{prefix}-", delay_ms=80.0)
    plan.at(since, lambda platform: platform.infrastructure.hang_dashboards(rule))
    plan.at(until, lambda platform: platform.infrastructure.hang_dashboards(None))
    if plan.settings.concurrency > 1:
        plan.roll_out(until, plan.settings)
    return until


def _write_often(plan: Plan, since: float) -> float:
    until, per_second = _draw_end(plan, since), 5
    for number in range(round((until - since) * per_second)):
        plan.at(since + number / per_second, lambda platform: platform.users.annotate(*SHARED_CLUSTER))
    return until


_AFTERMATH_SECONDS: Final = 120.0
FAULTS: Final = {
    "hanging-dashboards": Fault(_hang_dashboards, ("external-call-slow",)),
    "dead-webhook": Fault(_kill_webhook, ("error-retries",), _AFTERMATH_SECONDS),
    "large-sweep": Fault(_submit_large_sweep, ("workers-saturated",)),
    "large-scale-up": Fault(_scale_up_far, ("hot-key", "workers-saturated"), undoing_seconds=_SCALE_DOWN_SECONDS),
    "throttled-client": Fault(_throttle_client, ("client-throttled",), longest_seconds=_THROTTLED_SECONDS),
    "cpu-limit": Fault(_limit_cpu, ("cpu-limited",)),
    "slow-api-server": Fault(_slow_down_writes, ("api-server-slow",)),
    "slow-webhook": Fault(_slow_down_webhook, ("api-server-slow", "workers-saturated")),
    "innocent-webhook": Fault(_slow_down_writes_beside_webhook, ("api-server-slow",)),
    "scarce-seats": Fault(
        _take_seats_away, ("api-server-slow",), _AFTERMATH_SECONDS, longest_seconds=_SCARCE_SEATS_SECONDS
    ),
    "shedding-api-server": Fault(_shed_writes, ("api-server-slow",)),
    "failing-api-server": Fault(_fail_creations, ("error-retries", "api-server-slow"), _AFTERMATH_SECONDS),
    "operator-down": Fault(_kill_operator, ("operator-fails", "memory-limited")),
    "spot-wave": Fault(
        _reclaim_spot_nodes, ("workers-saturated", "api-server-slow"), longest_seconds=_SPOT_WAVE_SECONDS
    ),
    "lost-workers": Fault(
        _lose_workers_and_webhook,
        ("error-retries",),
        _AFTERMATH_SECONDS,
        longest_seconds=_OUTAGE_SECONDS + _WAKE_SECONDS,
    ),
    "refusing-policy": Fault(
        _refuse_all_pods, ("error-retries",), _AFTERMATH_SECONDS, longest_seconds=_OUTAGE_SECONDS + _WAKE_SECONDS
    ),
    "failing-deletions": Fault(
        _fail_deletions,
        ("error-retries", "api-server-slow"),
        _AFTERMATH_SECONDS,
        longest_seconds=_FAILING_DELETIONS_SECONDS + _WAKE_SECONDS,
    ),
    "operator-without-pod": Fault(_evict_operator, ("operator-fails",), 60.0, longest_seconds=_OUTAGE_SECONDS),
    "lost-lease": Fault(_fail_leases, ("not-leader", "operator-fails")),
    "starvation": Fault(
        _starve_running_jobs, ("priority-starvation",), longest_seconds=_FILLING_SECONDS + _LONGEST_FAULT_SECONDS
    ),
    HOT_KEY: Fault(_write_often, ("hot-key",)),
}
_OVERLAPPING: Final = (HOT_KEY, HOT_KEY, "slow-api-server", "hanging-dashboards")
"""Faults that may begin during another one; the hot key alone usually delays nobody."""
_OF_DASHBOARDS: Final = frozenset({"hanging-dashboards", "starvation"})
"""These cannot overlap, since the proxy has one rule for dashboards."""


def draw_plan(
    seed: int,
    seconds: float,
    release: KubeRayRelease,
    *,
    has_incidents: bool,
    faults: Sequence[str] = (),
    stock: Stock | None = None,
) -> Plan:
    """Draw a shift; the faults in their order and the platform are drawn too, unless they are given."""
    dice = random.Random(seed)
    # One worker is KubeRay's default. The proxy is how the lab's dashboards are reached.
    concurrency = 1 if has_incidents else dice.choice((1, 2, 4))
    args = ("--use-kubernetes-proxy=true",)
    settings = OperatorSettings(release=release, concurrency=concurrency, cpu_limit_cores=0.5, args=args)
    stock = stock or draw_stock(dice)
    if stock == LARGE_STOCK:
        settings = replace(settings, concurrency=10, cpu_limit_cores=1.0)
    elif polling_workers := stock.long_jobs // _POLLED_JOBS_PER_WORKER:
        settings = replace(settings, concurrency=concurrency + polling_workers, cpu_limit_cores=1.0)
    plan = Plan(dice, seconds, settings, stock)
    draw_ordinary_life(plan)
    if has_incidents:
        names = [name for name in FAULTS if name != HOT_KEY]
        draw_faults(plan, faults or dice.sample(names, len(names)), FIRST_FAULT_SECONDS)
    else:
        for _ in range(max(1, round(seconds / _ROLLOUT_EVERY_SECONDS))):
            plan.roll_out(dice.uniform(0.2, 0.9) * seconds, settings)
    plan.stock = stock._replace(operator_start_seconds=dice.uniform(*_OPERATOR_START_SECONDS))
    plan.steps.sort(key=lambda step: step.seconds)
    return plan


def draw_faults(plan: Plan, names: Sequence[str], since: float, overlap_share: float = _OVERLAP_SHARE) -> None:
    """Fill the rest of a shift with these faults, each with time to recover."""
    for name in itertools.cycle(names):
        if since + FAULTS[name].longest_seconds + RECOVERY_SECONDS > plan.seconds:
            return
        over = inject(plan, name, since) + FAULTS[name].aftermath_seconds
        second = plan.dice.choice(_OVERLAPPING)
        can_overlap = second != name and {name, second} != _OF_DASHBOARDS
        if plan.dice.random() < overlap_share and can_overlap:
            over = max(over, inject(plan, second, since + plan.dice.uniform(20.0, 50.0)))
        since = over + RECOVERY_SECONDS + plan.dice.uniform(0.0, 30.0)


def inject(plan: Plan, name: str, since: float) -> float:
    """Plan a fault, and return when it ends."""
    fault = FAULTS[name]
    until = fault.inject(plan, since)
    plan.happenings.append(Happening(name, since, until, fault.causes))
    return until
