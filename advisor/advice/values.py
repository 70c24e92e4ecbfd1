"""Values of settings by the names that advice has for them."""

import math
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from advisor.model.advice import Advice, Direction, Knob, Recommendation, keep_setting
from advisor.model.inputs.change import ChangedSetting

SIZED: Final = ("concurrency", "qps", "burst", "cpu_cores")
"""The settings that loads decide. Memory follows from the number of objects, which each analysis sees anew."""


def rank_value(value: float) -> float:
    """Return a setting's value for comparing: a negative QPS turns the limiter off, and counts as infinite."""
    return value if value >= 0 else math.inf


def list_numbers(settings: Iterable[ChangedSetting]) -> Iterator[tuple[str, float, float]]:
    """Yield name, old and new value of each changed setting, without the release."""
    for changed in settings:
        if not isinstance(changed.before, str) and not isinstance(changed.after, str):
            yield changed.setting, changed.before, changed.after


def is_at_least(values: Mapping[str, float], others: Mapping[str, float]) -> bool:
    """Whether no setting that both have is lower than the other's."""
    return all(
        rank_value(values[name]) >= rank_value(others[name]) for name in SIZED if name in values and name in others
    )


def is_same(values: Mapping[str, float], others: Mapping[str, float]) -> bool:
    """Whether the settings that both have are equal."""
    return is_at_least(values, others) and is_at_least(others, values)


def list_moves(advice: Advice) -> dict[str, Knob]:
    """Return the sized settings that get another value, also those that need an upgrade first."""
    return {
        name: Knob(direction=knob.direction, current=knob.current, value=knob.value)
        for name, knob in advice.after_upgrade().knobs()
        if name in SIZED and knob.moves
    }


def list_needed(recommendation: Recommendation) -> dict[str, Knob]:
    """Return the needed values. Each is a minimum, unless the advice is to come down to it."""
    needed = recommendation.needed
    minimums = {name: Knob(direction=Direction.RAISE, current=None, value=value) for name, value in needed.items()}
    return minimums | {name: knob for name, knob in list_moves(recommendation.advice).items() if name in needed}


def lowers_workers(advice: Advice) -> bool:
    """Whether an advice is for fewer reconcile workers."""
    return advice.concurrency.direction is Direction.LOWER


def leaves_setting_open(advice: Advice) -> bool:
    """Whether the data allows no advice on a setting, which may thus be too low."""
    return any(knob.direction is Direction.NO_NUMBER for _, knob in advice.knobs())


def get_values(moves: Mapping[str, Knob]) -> dict[str, float]:
    """Return the values to set."""
    return {name: knob.value for name, knob in moves.items() if knob.value is not None}


def select_open(moves: Mapping[str, Knob], values: Mapping[str, float]) -> dict[str, float]:
    """Return the values to set that ``values`` have not reached.

    A setting that nothing shows, such as the CPU limit, is taken to be applied together with the others.
    """
    wanted = get_values(moves)

    def is_reached(name: str) -> bool:
        needed, present = rank_value(wanted[name]), rank_value(values[name])
        return present <= needed if moves[name].direction is Direction.LOWER else present >= needed

    reached = {name: is_reached(name) for name in wanted if name in values}
    if reached and all(reached.values()):
        return {}
    return {name: value for name, value in wanted.items() if not reached.get(name)}


def get_present_values(advice: Advice) -> dict[str, float]:
    """Return the known values that an advice starts from."""
    return {name: knob.current for name, knob in advice.knobs() if knob.current is not None}


def keep_settings(values: Mapping[str, float], reason: str) -> Advice:
    """Return the advice to leave all settings at these values."""
    return Advice(
        concurrency=keep_setting(values.get("concurrency"), reason),
        qps=keep_setting(values.get("qps"), reason),
        burst=keep_setting(values.get("burst"), reason),
        cpu_cores=keep_setting(values.get("cpu_cores"), reason),
        memory_bytes=keep_setting(values.get("memory_bytes"), reason),
    )
