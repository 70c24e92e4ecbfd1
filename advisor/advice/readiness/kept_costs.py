"""Keeps the measured costs from one analysis to the next, so that neither chance nor a quiet night moves the answer."""

from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR
from advisor.model.readiness import ASSUMABLE, Costs

MIN_MEASURED_PODS: Final = 10
"""The costs count as measured with this many Pods, which are a few starts."""
_OF_STARTS: Final = ("pod_count", "pod_seconds", "pod_start_seconds")


def follow_costs(earlier: Costs | None, new: Costs) -> Costs:
    """Return the earlier costs, with each new one that is better founded or clearly different."""
    if earlier is None:
        return new
    taken = {name: getattr(new, name) for name in ASSUMABLE if _replaces(name, new, earlier)}
    assumed = tuple(name for name in earlier.assumed if name in new.assumed)
    costs = replace(earlier, running_count=new.running_count, assumed=assumed, **taken)
    if "pod_count" in taken:
        costs = replace(costs, kind=new.kind)
    if "pod_seconds" in taken:
        costs = replace(costs, measured_pods=new.measured_pods)
    if new.running_count and new.polled_kind != earlier.polled_kind:
        costs = replace(costs, polled_kind=new.polled_kind, poll_seconds=new.poll_seconds)
    return costs


def _replaces(name: str, new: Costs, earlier: Costs) -> bool:
    if name in earlier.assumed:
        return True
    if name in new.assumed:
        return False
    if earlier.measured_pods < MIN_MEASURED_PODS:
        if new.measured_pods > earlier.measured_pods:
            return True
    elif new.measured_pods >= FAR_FACTOR * earlier.measured_pods:
        return True
    if name in _OF_STARTS and new.measured_pods < min(MIN_MEASURED_PODS, earlier.measured_pods):
        return False
    lower, higher = sorted((getattr(new, name), getattr(earlier, name)))
    return bool(higher >= CLEAR_FACTOR * lower)
