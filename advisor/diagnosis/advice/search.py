"""Search for the smallest settings that are close to the best, whatever the API server's capacity.

The laws propose settings that suffice if the API server keeps up. The simulator tries smaller ones with a fast, a
likely and a slow server.
"""

import math

from advisor.diagnosis.advice.capacity import Sizing, is_small_gain, list_round_values
from advisor.diagnosis.advice.simulated_predictions import Server, SimulatedLoad
from advisor.model.inputs.policy import Policy

_USUAL_QPS = 100.0
"""KubeRay's default. A lower QPS can suffice for one burst thanks to its Burst, but not for a longer one."""
_MAX_CPU_USE = 0.6
"""Share of its limit that the operator may use on average, since use within a CFS period is bursty."""


def search_settings(load: SimulatedLoad, lowest: Sizing, proposed: Sizing, policy: Policy) -> Sizing:
    """Return settings between the lowest and the proposed ones; where runs are too costly, the proposal stands."""
    chosen = proposed.with_value("concurrency", _choose_workers(load, lowest, proposed, policy))
    best_seconds = load.get_seconds(chosen, Server.FAST)
    likely = load.run(chosen, Server.LIKELY)
    needed_cores = likely.cpu_seconds / load.get_busy_seconds(likely) / _MAX_CPU_USE
    # A fast server makes the highest demands on both.
    for name, needed in (("qps", _USUAL_QPS), ("cpu_cores", needed_cores)):
        for value in _list_smaller(name, lowest, chosen):
            smaller = chosen.with_value(name, value)
            if (
                value < needed
                or load.is_spent
                or _regret(load.get_seconds(smaller, Server.FAST), best_seconds, policy) > 1
            ):
                break
            chosen = smaller
    if lowest == load.current and is_small_gain(load.get_seconds(lowest, Server.FAST), best_seconds, policy):
        return lowest
    return chosen


def _choose_workers(load: SimulatedLoad, lowest: Sizing, proposed: Sizing, policy: Policy) -> float:
    """Return the fewest workers that are close to the best with every server, or else those that lose least."""
    outcomes: dict[float, list[float]] = {}
    regrets = {proposed.concurrency: 0.0}
    for workers in (proposed.concurrency, *_list_smaller("concurrency", lowest, proposed)):
        if load.is_spent:
            break
        sizing = proposed.with_value("concurrency", workers)
        # Polls count apart as well: their wait lasts for as long as the objects do.
        poll_seconds = load.get_poll_seconds(sizing, Server.LIKELY)
        outcomes[workers] = [*(load.get_seconds(sizing, server) for server in Server), poll_seconds]
        best = [min(column) for column in zip(*outcomes.values(), strict=True)]
        regrets = {
            count: max(1.0, *(_regret(*pair, policy) for pair in zip(seconds, best, strict=True)))
            for count, seconds in outcomes.items()
        }
        if _regret(outcomes[workers][0], best[0], policy) > min(regrets.values()):
            break  # with a fast server, still fewer workers lose still more
    return min(regrets, key=lambda count: (regrets[count], count))


def _list_smaller(name: str, lowest: Sizing, sizing: Sizing) -> list[float]:
    """Return the values to try below that of a sizing, in falling order."""
    low, high = lowest.get(name), sizing.get(name)
    return [*reversed(list_round_values(name, low, high)), low] if low < high else []


def _regret(seconds: float, best_seconds: float, policy: Policy) -> float:
    """Return the loss against the best outcome; up to 1 it is close to that."""
    if seconds == best_seconds:
        return 0.0
    close_seconds = min(policy.close_ratio * best_seconds, policy.wait_target_seconds / 2.0)
    allowed_seconds = max(close_seconds, policy.good_wait_seconds / 2.0)
    return (seconds - best_seconds) / allowed_seconds if allowed_seconds else math.inf
