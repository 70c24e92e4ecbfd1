"""Search for the smallest settings with which a simulated load goes about as well as with the highest.

An observation seldom shows what the API server can handle. So a smaller value must lose little with the likely server,
and not much with a fast one, which makes the highest demands on the operator.
"""

from bisect import bisect_left
from functools import partial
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

    def is_enough(name: str, value: float) -> bool:
        # Beyond the server's capacity more workers do worse, so the best may be any of those accepted so far.
        sizing = chosen.with_value(name, value)
        is_close = all(
            _get_regret(load, sizing, accepted, server, policy) <= factor * _SETTING_FACTORS[name]
            for server, factor in _SERVER_FACTORS.items()
        )
        accepted.extend([sizing] * is_close)
        return is_close

    for name in SETTINGS:
        low, high = lowest.get(name), highest.get(name)
        values = [low, *list_round_values(name, low, high), high]
        index = bisect_left(values, True, hi=len(values) - 1, key=partial(is_enough, name)) if low < high else 0
        if name == "concurrency" and 0 < index < len(values) - 1:
            # Workers that are nearly always busy leave no room for a load that grows.
            index += load.needs_headroom(chosen.with_value(name, values[index]), policy.target_utilisation)
        chosen = chosen.with_value(name, values[index])
    if lowest != load.current:
        return chosen
    before, *others = (sum(load.list_waits(sizing, Server.FAST)) for sizing in (lowest, *accepted))
    return lowest if is_small_gain(before, min(others), policy) else chosen


def _get_regret(load: "SimulatedLoad", sizing: Sizing, others: list[Sizing], server: Server, policy: Policy) -> float:
    """Return the largest loss of a wait against the best of other settings, as a multiple of the policy's."""
    best = min((load.list_waits(other, server) for other in others), key=sum)
    # A cluster waits once, a polled object again and again.
    floors = (policy.close_seconds, policy.good_wait_seconds / 2.0)
    return max(
        (seconds - least) / max(floor, min(policy.close_ratio * least, policy.wait_target_seconds / 2.0), 1e-9)
        for seconds, least, floor in zip(load.list_waits(sizing, server), best, floors, strict=True)
    )
