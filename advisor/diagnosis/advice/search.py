"""Search for the smallest settings with which a simulated load goes about as well as with the highest.

An observation seldom shows what the API server can handle. So a smaller value must lose little with the likely server,
and not much with a fast one, which makes the highest demands on the operator.
"""

from typing import TYPE_CHECKING, Final

from advisor.diagnosis.advice.capacity import SETTINGS, Server, Sizing, is_small_gain, list_round_values
from advisor.model.inputs.policy import Policy

if TYPE_CHECKING:
    from advisor.diagnosis.advice.simulated_predictions import SimulatedLoad


_SERVER_FACTORS: Final = {Server.LIKELY: 1.0, Server.FAST: 1.5}
"""The loss that is allowed with each server, as a multiple of the policy's."""
_SETTING_FACTORS: Final = {"concurrency": 1.0, "qps": 1.5, "cpu_cores": 1.5}
"""The same for all settings up to each. Idle workers are free; QPS protects the API server, and CPU is paid for."""


def search_settings(load: "SimulatedLoad", lowest: Sizing, highest: Sizing, policy: Policy) -> Sizing:
    """Return the smallest settings within bounds; one is above its lowest value only if that would cost something."""
    chosen, accepted = highest, [highest]

    for name in SETTINGS:
        low, high = lowest.get(name), highest.get(name)
        values = [low, *list_round_values(name, low, high), high]
        index = 0
        if low < high:
            candidates = [chosen.with_value(name, value) for value in values]
            index, close = _find_smallest(load, candidates, accepted, _SETTING_FACTORS[name], policy)
            accepted += close
        if name == "concurrency" and 0 < index < len(values) - 1:
            # Workers that are nearly always busy leave no room for a load that grows.
            index += load.needs_headroom(chosen.with_value(name, values[index]), policy.target_utilisation)
        chosen = chosen.with_value(name, values[index])
    if lowest != load.current:
        return chosen
    before, *others = (sum(load.list_waits(sizing, Server.FAST)) for sizing in (lowest, *accepted))
    return lowest if is_small_gain(before, min(others), policy) else chosen


def _find_smallest(
    load: "SimulatedLoad", candidates: list[Sizing], accepted: list[Sizing], allowance: float, policy: Policy
) -> tuple[int, list[Sizing]]:
    """Bisect rising candidates for the first that is close to the best; the last one is taken to be.

    Beyond the server's capacity more workers do worse, so each close candidate joins those that may be the best.
    Returns the index, and the candidates that were found to be close.
    """
    low, high, close = 0, len(candidates) - 1, list[Sizing]()
    while low < high:
        middle = (low + high) // 2
        is_close = all(
            _get_regret(load, candidates[middle], [*accepted, *close], server, policy) <= factor * allowance
            for server, factor in _SERVER_FACTORS.items()
        )
        if is_close:
            close.append(candidates[middle])
            high = middle
        else:
            low = middle + 1
    return low, close


def _get_regret(load: "SimulatedLoad", sizing: Sizing, others: list[Sizing], server: Server, policy: Policy) -> float:
    """Return the largest loss of a wait against the best of other settings, as a multiple of the policy's."""
    best = min((load.list_waits(other, server) for other in others), key=sum)
    # A cluster waits once, a polled object again and again.
    floors = (policy.close_seconds, policy.good_wait_seconds / 2.0)
    return max(
        (seconds - least) / max(floor, min(policy.close_ratio * least, policy.wait_target_seconds / 2.0), 1e-9)
        for seconds, least, floor in zip(load.list_waits(sizing, server), best, floors, strict=True)
    )
