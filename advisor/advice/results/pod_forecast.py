"""Forecasts how many Pods a minute higher settings will create during the present backlog.

A backlog that still lasts has no final delay, so a step for it is judged by its rate of Pods (`RolloutTrial`). Suppose
that one worker creates 50 Pods a minute. Ten workers then create 500 if writes get no slower. Real writes often do get
slower, so the published range is from 150 to 500.
"""

from advisor.advice.loads.backlog import Backlog
from advisor.advice.server.rows import SAME_FACTOR
from advisor.delay.work import MINUTE_SECONDS, POD_CONTROLLER
from advisor.model.advice import Capacity, PodForecast
from advisor.model.forecast_range import find_rate_range
from advisor.model.setting_values import Sizing


def forecast_pods(
    backlog: Backlog | None, present: Sizing, chosen: Sizing, capacity: Capacity | None
) -> PodForecast | None:
    """Return the rate with the chosen settings; None unless they clearly speed up late requests that wait for Pods."""
    if backlog is None or not backlog.is_late or backlog.writes is None:
        return None
    demand = next((demand for demand in backlog.demands if demand.work.controller == POD_CONTROLLER), None)
    is_step_up = chosen != present and chosen.concurrency >= present.concurrency
    if demand is None or not is_step_up:
        return None

    now_per_second = backlog.writes.per_second
    # Two workers never serve the same object.
    usable_workers = max(demand.busy_workers + demand.work.waiting_count, demand.work.arriving_workers)
    speedups = [min(chosen.concurrency, usable_workers) / demand.working_workers, chosen.qps / now_per_second]
    if backlog.used_cores:
        spare_cores = chosen.cpu_cores - backlog.used_cores
        speedups.append(1.0 + spare_cores / (demand.cpu_share * backlog.used_cores))
    if capacity is not None and capacity.reached_per_second is not None:
        speedups.append(capacity.reached_per_second / now_per_second)
    speedup = min(speedups)
    if speedup < SAME_FACTOR:
        return None

    now = MINUTE_SECONDS * now_per_second
    low, high = find_rate_range(now, speedup * now)
    return PodForecast(now_per_minute=now, per_minute=speedup * now, low_per_minute=low, high_per_minute=high)
