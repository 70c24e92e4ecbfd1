"""The search for settings, which `analyze`, the service, `whatif` and `size` share.

The costs decide its order. QPS takes protection from the API server, so it is the first to come down from the highest
settings. CPU costs money, so it is next. Idle workers cost almost nothing: they make up for the other two as far as
they can, and come down last.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple, TypeAlias

from advisor.model.advice import Advice
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Settings

SETTINGS: Final = ("concurrency", "qps", "cpu_cores")
"""The settings that limit throughput; burst and memory follow from them."""
_SEARCH_ORDER: Final = ("qps", "cpu_cores", "concurrency")
_POWERS_OF_TWO: Final = tuple(2.0**power for power in range(-1, 21))
_COARSE_VALUES: Final = {
    "concurrency": tuple(value for value in _POWERS_OF_TWO if value >= 4.0),
    "qps": tuple(digit * 10.0**power for power in range(1, 7) for digit in (1, 2, 3, 5)),
    "cpu_cores": _POWERS_OF_TWO,
}
"""The values to advise. They are far apart, so that runs which differ by chance get the same advice."""
_QPS_RATIO_FACTOR: Final = 2.0
_QPS_SECONDS_FACTOR: Final = 3.0
"""QPS rises only for this many times the gain that more CPU has to bring."""
_AMPLE_STRAIN: Final = 0.5
"""Beyond a first step, workers suffice once a load twice as large would meet the objective."""


@dataclass(frozen=True, slots=True)
class Sizing:
    """Values of the settings that limit throughput; infinite where there is no limit, or none is known."""

    concurrency: float
    qps: float
    cpu_cores: float

    @classmethod
    def from_values(cls, *values: float | None) -> "Sizing":
        """Return the sizing of values as users state them: no value, zero and less are no limit."""
        return cls(*(value if value is not None and value > 0 else math.inf for value in values))

    @classmethod
    def from_settings(cls, settings: Settings) -> "Sizing":
        """Return the values of an operator's settings."""
        return cls.from_values(settings.concurrency.value, settings.qps.value, settings.cpu_limit_cores.value)

    @classmethod
    def after(cls, advice: Advice) -> "Sizing":
        """Return the values once an advice is applied."""
        knobs = (getattr(advice, name) for name in SETTINGS)
        return cls.from_values(*(knob.value if knob.moves else knob.current for knob in knobs))

    def get(self, name: str) -> float:
        """Return a value by the name of its setting."""
        return float(getattr(self, name))

    def is_at_least(self, other: "Sizing") -> bool:
        """Whether none of its values is lower than the other's."""
        return all(self.get(name) >= other.get(name) for name in SETTINGS)

    def with_value(self, name: str, value: float) -> "Sizing":
        """Return the sizing with another value of one setting."""
        return replace(self, **{name: value})


class Outcome(NamedTuple):
    """How a load goes with some settings.

    ``seconds`` is the mean operator delay of its requests, plus the queue wait of a poll. ``strain`` is how much of the
    objective's time its slow requests use, so that up to 1 it meets the objective.
    """

    seconds: float
    strain: float


Model: TypeAlias = Callable[[Sizing], Outcome]
"""A load in the simulator or in formulas. The search asks for the same settings several times."""


def round_up(name: str, value: float) -> float:
    """Return the smallest coarse value of a setting that is at least this value."""
    return next((coarse for coarse in _COARSE_VALUES[name] if coarse >= value * (1.0 - 1e-9)), value)


def round_down(name: str, value: float) -> float:
    """Return the largest coarse value of a setting that is at most this value; below all of them, a whole number."""
    return max((coarse for coarse in _COARSE_VALUES[name] if coarse <= value), default=value // 1.0)


def get_highest(name: str, current: float, policy: Policy, *, is_late: bool, needed: float = 0.0) -> float:
    """Return the highest value to advise for a setting.

    That is the policy's limit. It gives way to what a steady load has ``needed``, and to a load that ``is_late``
    although the setting is close to the limit already.
    """
    step = policy.largest_step * current
    if policy.cautious:
        return max(current, float(math.floor(step)) if name == "concurrency" and step < math.inf else step)
    limit = {"concurrency": policy.max_workers, "qps": policy.max_qps, "cpu_cores": policy.max_cpu_cores}[name]
    if is_late and 2.0 * current > limit:
        limit = max((limit, *(value for value in _COARSE_VALUES[name] if value <= step)))
    return max(current, limit, round_up(name, needed) if needed > limit else 0.0)


def list_values(name: str, lowest: float, highest: float) -> tuple[float, ...]:
    """Return the values to try for a setting in rising order: two bounds, and the coarse values between them."""
    if highest <= lowest:
        return (lowest,)
    return (lowest, *(value for value in _COARSE_VALUES[name] if lowest < value < highest), highest)


def choose_at_least(values: Sequence[float], least: float) -> float:
    """Return the lowest of some rising values that is enough; the highest if none is."""
    return next((value for value in values if value >= least), values[-1])


def search_settings(
    models: Sequence[Model],
    values: Mapping[str, Sequence[float]],
    policy: Policy,
    kept: Sequence[Sizing] = (),
) -> Sizing:
    """Return the cheapest settings with which all loads go about as well as with the highest.

    Args:
        models: the loads.
        values: the values that each setting may have, in rising order.
        policy: says which loss is small.
        kept: settings that are returned instead unless a load would gain noticeably, the preferred first.
    """
    chosen = Sizing(*(values[name][-1] for name in SETTINGS))
    for name in _SEARCH_ORDER:
        chosen = _lower(models, chosen, name, values[name], policy)
    for sizing in kept:
        if sizing == chosen or not any(is_noticed_gain(model(sizing), model(chosen), policy) for model in models):
            return sizing
    return chosen


def is_noticed_gain(before: Outcome, after: Outcome, policy: Policy) -> bool:
    """Whether a better outcome is worth a restart of the operator."""
    if before.strain > 1.0 and after.strain <= max(1.0, (1.0 - policy.noticed_gain_ratio) * before.strain):
        return True
    noticed_seconds = min(policy.noticed_gain_ratio * before.seconds, policy.wait_target_seconds)
    return before.seconds - after.seconds >= max(policy.noticed_gain_seconds, noticed_seconds)


def _lower(models: Sequence[Model], start: Sizing, name: str, values: Sequence[float], policy: Policy) -> Sizing:
    """Lower one setting as far as all loads stay close to how they go at the start."""

    def is_close(value: float) -> bool:
        sizing = start.with_value(name, value)
        is_far = name == "concurrency" and value > policy.first_step_workers
        short = [model for model in models if not (is_far and model(sizing).strain <= _AMPLE_STRAIN)]
        return _is_close(short, sizing, start, _get_tolerance(name, policy))

    # Most loads need neither more QPS nor more CPU, which a single run shows.
    if len(values) == 1 or (name != "concurrency" and is_close(values[0])):
        return start.with_value(name, values[0])
    return start.with_value(name, values[bisect_left(values, True, hi=len(values) - 1, key=is_close)])


def _get_tolerance(name: str, policy: Policy) -> tuple[float, float]:
    """Return the loss that a lower value of a setting may cause: a ratio, and seconds that are allowed in any case."""
    if name == "concurrency":
        return policy.close_ratio, policy.smallest_gain_ratio * policy.wait_target_seconds
    if name == "qps":
        return _QPS_RATIO_FACTOR * policy.close_ratio, _QPS_SECONDS_FACTOR * policy.close_seconds
    return policy.close_ratio, policy.close_seconds


def _is_close(models: Sequence[Model], sizing: Sizing, reference: Sizing, tolerance: tuple[float, float]) -> bool:
    """Whether each load is little slower than with the reference, and meets the objective or comes about as near."""
    ratio, seconds = tolerance
    for model in models:
        outcome, best = model(sizing), model(reference)
        allowed_strain = 1.0 if best.strain <= 1.0 else (1.0 + ratio) * best.strain
        if outcome.strain > allowed_strain or outcome.seconds - best.seconds > max(seconds, ratio * best.seconds):
            return False
    return True


def size_burst(qps: float, fanout_pods: float, policy: Policy) -> int:
    """Return the burst for a QPS: a multiple of it, or the Pods of the largest reconcile if they are more."""
    return math.ceil(min(max(policy.burst_of_qps * qps, fanout_pods), policy.largest_burst_of_qps * qps))
