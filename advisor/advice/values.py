"""Converts between advice and the values of the operator's settings.

*Moves* are a dictionary of the settings that should change, each with a `Knob` that has the direction, the present
value and the new value.

Suppose that the recommendation raises the concurrency from 1 to 10 and QPS from 100 to 200. `list_moves` returns these
two moves. If the user then sets only the concurrency, QPS is still to be applied:

>>> moves = {
...     "concurrency": Knob(direction=Direction.RAISE, current=1.0, value=10.0),
...     "qps": Knob(direction=Direction.RAISE, current=100.0, value=200.0),
... }
>>> select_unapplied(moves, SettingValues(concurrency=10.0, qps=100.0))
{'qps': 200.0}
"""

from collections.abc import Mapping
from typing import Any

from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.advice import Advice, Direction, Knob, Recommendation, keep_setting
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import LOAD_SETTINGS, SettingValues


def list_likely_cpu_limits(recommended: SettingValues) -> list[float]:
    """Return the cores that an unknown CPU limit probably has: the chart's, or those that were recommended."""
    recommended_cores = recommended.get(SettingName.CPU)
    return [CHART_CPU_LIMIT_CORES, recommended_cores] if recommended_cores else [CHART_CPU_LIMIT_CORES]


def list_moves(advice: Advice) -> dict[str, Knob]:
    """Return the settings that the advice gives a new value, by name; empty if it changes none of them.

    The result includes values that can be set only after an upgrade of KubeRay. It never includes the memory limit.
    """
    return {
        name: Knob(direction=knob.direction, current=knob.current, value=knob.value)
        for name, knob in advice.after_upgrade().knobs()
        if name in LOAD_SETTINGS and knob.moves
    }


def list_needed(recommendation: Recommendation) -> dict[str, Knob]:
    """Return the values that the loads were found to need, each with the direction in which it has to be reached.

    A needed value is usually a minimum, and has the direction `RAISE`: 16 workers satisfy a need for 10. But if the
    recommendation is to come down from 32 to 10 workers, the direction is `LOWER`, and 16 workers are still too many.
    An offer of 16 workers does not raise a need for 10.
    """
    needed = recommendation.needed
    minimums = {name: Knob(direction=Direction.RAISE, current=None, value=value) for name, value in needed.items()}
    return minimums | list_needed_moves(recommendation)


def list_needed_moves(recommendation: Recommendation) -> dict[str, Knob]:
    """Return the changes of settings that lead to needed values. Changes that are only offered are left out."""
    needed = recommendation.needed
    moves = list_moves(recommendation.advice)
    return {name: knob for name, knob in moves.items() if name in needed and knob.value == needed[name]}


def lowers_workers(advice: Advice) -> bool:
    """Whether the advice is to run fewer reconcile workers."""
    return advice.concurrency.direction is Direction.LOWER


def leaves_setting_open(advice: Advice) -> bool:
    """Whether there is a setting for which the data allows no advice at all. That setting may still be too low."""
    return any(knob.direction is Direction.NO_NUMBER for _, knob in advice.knobs())


def get_values(moves: Mapping[str, Knob]) -> SettingValues:
    """Return the new value of each setting by name. A move that has only a direction and no value is left out."""
    return SettingValues({name: knob.value for name, knob in moves.items() if knob.value is not None})


def select_unapplied(moves: Mapping[str, Knob], values: SettingValues) -> SettingValues:
    """Return the new values of the ``moves`` that an operator with the present ``values`` has not reached yet.

    A value is also reached if the user went further in the same direction, such as to 16 workers instead of 10.

    The present value of a setting may be unknown, as the CPU limit often is. Such a setting is assumed to be applied
    together with the others. So it stays open until all moves of known settings are reached, and then the result is
    empty. If none of the moved settings is known, all of them stay open.
    """
    new_values = get_values(moves)

    def is_reached(name: str) -> bool:
        new_value = new_values.get_limit(name)
        present_value = values.get_limit(name)
        if moves[name].direction is Direction.LOWER:
            return present_value <= new_value
        return present_value >= new_value

    known_names = {name for name in new_values if name in values}
    reached_names = {name for name in known_names if is_reached(name)}
    if known_names and reached_names == known_names:
        return SettingValues()
    return SettingValues({name: value for name, value in new_values.items() if name not in reached_names})


def keep_settings(values: SettingValues, reason: str) -> Advice:
    """Return the advice to leave every setting at its present value, with the same reason for each setting."""
    knobs: dict[str, Any] = {name: keep_setting(values.get(name), reason) for name in SettingName}
    return Advice(**knobs)
