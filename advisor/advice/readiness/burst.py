"""Predicts a burst of a platform's usual objects from their costs, by the operational laws.

A RayCluster needs the operator twice: for its Pods, and for its status once they run. The queue is first in, first out,
so no cluster of a burst gets its second turn before all have had their first. Each round goes at the pace of the
tightest limit: the workers, the CPU quota, the client limiter or the API server.

Suppose that one worker needs 1.2 s for a cluster, and that Pods start within 50 s. The first round of 100 clusters then
takes 120 s. The last cluster waits that long for its Pods. The first gets its Pods immediately, but waits 70 s for its
status.

Every analysis asks for dozens of such forecasts, so they are not simulated. Tests compare them with the simulator.
"""

import math
from bisect import bisect_left
from statistics import fmean
from typing import Final, NamedTuple

from advisor.advice.search import Outcome
from advisor.knowledge.defaults import CALLS_PER_POLL, RAYJOB_POLL_SECONDS, RAYSERVICE_POLL_SECONDS
from advisor.model.incident import Objective
from advisor.model.inputs.policy import MAX_PLANNED_BURST, Policy
from advisor.model.readiness import Capability, Costs
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

_PLACES: Final = tuple((index + 0.5) / 10.0 for index in range(10))
"""The places in a burst, from 0 for its first object to 1 for its last, over which the mean delay is taken."""
_MIN_FREE_SHARE: Final = 0.25
"""Polls that have to wait come less often, so they leave other work a part of the workers and of the CPU."""


class _Work(NamedTuple):
    """The API requests for one object in one round (`advisor.knowledge.reconcile_programs`)."""

    pods: int = 0
    cluster_writes: int = 0  # the other requests of the RayCluster controller's workers
    owner_writes: int = 0  # those of the controller of a RayJob or RayService
    events: int = 0  # they need CPU, but hold no worker


class _Rounds(NamedTuple):
    """The work of one start."""

    accepting: _Work  # an owner gets its finalizer and its first status
    creating: _Work  # the RayCluster gets its Service, its Pods and its first status
    reporting: _Work  # the status says that the Pods run, and an owner submits its work


def forecast_burst(costs: Costs, count: int, settings: SettingValues, objective: Objective) -> Outcome:
    """Return the mean operator delay and the strain of ``count`` usual objects that arrive at the same time."""
    rounds = _list_rounds(costs)
    accepting, creating, reporting = (max(_time_limits(work, costs, count, settings).values()) for work in rounds)
    alone_seconds = sum(max(_time_limits(work, costs, 1, settings).values()) for work in rounds)
    # The workers serve their objects side by side, so these finish together.
    batch_share = min(1.0, settings[SettingName.CONCURRENCY] / count)

    def predict_delay(place: float) -> float:
        served_share = min(1.0, place + batch_share / 2.0)
        until_pods = served_share * creating
        until_status = creating + served_share * reporting - costs.pod_start_seconds
        behind_polls = _wait_behind_polls(costs, place * count, settings[SettingName.CONCURRENCY])
        return max(alone_seconds, accepting + max(until_pods, until_status)) + behind_polls

    strain = predict_delay(objective.ratio) / objective.get_allowed_seconds(costs.pod_count)
    return Outcome(fmean(map(predict_delay, _PLACES)), strain)


def estimate_capability(
    costs: Costs, count: int, settings: SettingValues, objective: Objective, policy: Policy
) -> Capability:
    """Return what an operator with these settings can take, and how a burst of ``count`` objects goes."""

    def is_late(size: int) -> bool:
        return forecast_burst(costs, size, settings, objective).strain > 1.0

    timely_count = bisect_left(range(1, MAX_PLANNED_BURST + 1), True, key=is_late)
    limits = _time_limits(_list_rounds(costs).creating, costs, max(count, timely_count), settings)
    outcome = forecast_burst(costs, count, settings, objective)
    rounded_count = round_count(timely_count)
    return Capability(
        settings=dict(settings),
        burst_count=max(rounded_count, count) if count <= timely_count else rounded_count,
        per_minute=round_count(60.0 * policy.target_utilisation / _time_steady_start(costs, settings)),
        running_count=round_count(policy.target_utilisation * _count_pollable(costs, settings)),
        limit=max(limits, key=lambda name: limits[name]),
        delay_seconds=float(f"{outcome.seconds:.3g}"),
        meets_objective=outcome.strain <= 1.0,
    )


def _list_rounds(costs: Costs) -> _Rounds:
    creating = _Work(pods=costs.pod_count, cluster_writes=2, events=costs.pod_count + 1)
    if costs.kind == "RayCluster":
        return _Rounds(_Work(), creating, _Work(cluster_writes=1))
    return _Rounds(_Work(owner_writes=2), creating._replace(owner_writes=2), _Work(cluster_writes=1, owner_writes=3))


def _time_limits(work: _Work, costs: Costs, count: int, settings: SettingValues) -> dict[str, float]:
    """Return for each limit the seconds that it alone would need for the work of ``count`` objects."""
    sizing = settings.sizing
    polls_per_second = costs.running_count / (_get_pause_seconds(costs) + costs.poll_seconds)
    polling_workers = polls_per_second * costs.poll_seconds if costs.polled_kind == costs.kind else 0.0
    owner_workers = _subtract_polls(sizing.concurrency, polling_workers)
    cores = _subtract_polls(sizing.cpu_cores, polls_per_second * _get_poll_cpu_seconds(costs))

    cluster_seconds = work.pods * costs.pod_seconds + work.cluster_writes * costs.write_seconds
    owner_seconds = work.owner_writes * costs.write_seconds
    seconds_each = max(cluster_seconds / min(count, sizing.concurrency), owner_seconds / min(count, owner_workers))
    # Each kind has its own bucket in the client limiter.
    bucket_requests = count * max(work.pods, work.cluster_writes, work.owner_writes)
    return {
        SettingName.CONCURRENCY: count * seconds_each,
        SettingName.CPU: count * sum(work) * costs.cpu_seconds / cores,
        SettingName.QPS: max(0.0, bucket_requests - settings.get(SettingName.BURST, 0.0)) / sizing.qps,
        "api_server": count * work.pods / (costs.max_pods_per_second or math.inf),
    }


def _subtract_polls(available: float, for_polls: float) -> float:
    return max(available - for_polls, _MIN_FREE_SHARE * available)


def _get_pause_seconds(costs: Costs) -> float:
    return RAYSERVICE_POLL_SECONDS if costs.polled_kind == "RayService" else RAYJOB_POLL_SECONDS


def _get_poll_cpu_seconds(costs: Costs) -> float:
    return CALLS_PER_POLL.get(costs.polled_kind, 1) * costs.cpu_seconds


def _wait_behind_polls(costs: Costs, started_count: float, workers: float) -> float:
    """Return an owner's wait for its last step, if the objects that started before it fill the workers with polls."""
    if costs.kind != costs.polled_kind:
        return 0.0
    round_seconds = (costs.running_count + started_count) * costs.poll_seconds / workers
    return max(0.0, round_seconds - _get_pause_seconds(costs))


def _time_steady_start(costs: Costs, settings: SettingValues) -> float:
    """Return the seconds between two starts at which the tightest limit is full.

    Without a queue, the changes of a cluster's Pods do not merge, so each Pod costs a further update of the status.
    """
    whole = _Work(*map(sum, zip(*_list_rounds(costs), _Work(cluster_writes=costs.pod_count), strict=True)))
    return max(_time_limits(whole, costs, MAX_PLANNED_BURST, settings).values()) / MAX_PLANNED_BURST


def _count_pollable(costs: Costs, settings: SettingValues) -> float:
    """Return the running objects whose polls fill the workers or the CPU quota."""
    sizing = settings.sizing
    per_second = min(sizing.concurrency / costs.poll_seconds, sizing.cpu_cores / _get_poll_cpu_seconds(costs))
    return per_second * (_get_pause_seconds(costs) + costs.poll_seconds)


def round_count(count: float) -> int:
    """Round down to a figure that claims no precision.

    >>> [round_count(count) for count in (7.9, 17, 29, 34, 180)]
    [7, 15, 20, 30, 150]
    """
    unit: int = 10 ** (len(str(int(count))) - 1)
    if unit > 1 and count < 2 * unit:
        unit //= 2
    return int(count) // unit * unit
