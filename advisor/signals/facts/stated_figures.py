"""Figures that are stated instead of measured: their origins, and how they fill the gaps of measured ones."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, TypeVar, cast

import msgspec

from advisor.knowledge.profile import Profile
from advisor.knowledge.versions import find_controller
from advisor.model.inputs.settings import Setting
from advisor.model.signal import Signal, Unit, Window
from advisor.model.signals import ControllerSignals, KeyLoad, TimeBudget
from advisor.signals.operator_signals import OperatorSignals

_Value = TypeVar("_Value")
_MATERIAL_FACTOR: Final = 1.5
"""Two figures that differ by more than this factor are reported."""
_AMOUNT_UNITS: Final = (Unit.WORKER_SECONDS, Unit.KEY_SECONDS)
_AMOUNTS: Final = frozenset({"cpu_seconds", "limiter_wait_seconds", "api_seconds", "reconciles", "counted_reconciles"})
"""Signals that grow with the window; the stated ones have another window than the samples."""
_UNFILLED_TYPES: Final = (Window, Profile, TimeBudget)


@dataclass(frozen=True, slots=True)
class Origins:
    """Where facts come from; by default from one facts file."""

    sources: Mapping[str, str] = field(default_factory=dict)  # by the dotted key of each fact
    not_given: str = "not in the facts file"

    def name_sources(self, key: str) -> str:
        """Return the source of a fact, or of an item of one; for a derived figure, all sources of its part."""
        own = [source for fact, source in self.sources.items() if f"{key}.".startswith(f"{fact}.")]
        part = [source for fact, source in self.sources.items() if key.startswith(fact.rpartition(".")[0])]
        return "; ".join(dict.fromkeys(own or part)) or "facts file"


FACTS_FILE: Final = Origins()


def differ(used: Any, other: Any) -> bool:
    """Return whether two numbers differ by enough to be reported."""
    if not all(isinstance(part, int | float) and not isinstance(part, bool) for part in (used, other)):
        return False
    low, high = sorted((abs(used), abs(other)))
    return bool(high > _MATERIAL_FACTOR * low)


def fill_gaps(measured: _Value, stated: _Value, name: str, differences: list[str]) -> _Value:
    """Fill the gaps of a measured value; material differences are added to ``differences``."""
    result: Any = measured
    match measured, stated:
        case Signal(), Signal():
            result = _fill_signal(measured, stated, name, differences)
        case Setting(), Setting():
            result = measured if measured.known else stated
        case msgspec.Struct(), msgspec.Struct() if not isinstance(measured, _UNFILLED_TYPES):
            parts = {
                field: fill_gaps(getattr(measured, field), getattr(stated, field), f"{name}.{field}", differences)
                for field in measured.__struct_fields__
            }
            result = msgspec.structs.replace(measured, **parts)
        case dict(), dict():
            result = {**stated, **measured}
        case tuple(), tuple() if measured and isinstance(measured[0], ControllerSignals):
            by_name = {find_controller(figures.controller): figures for figures in stated}
            result = tuple(
                fill_gaps(
                    figures,
                    by_name.get(find_controller(figures.controller), figures),
                    f"{name}.{figures.controller}",
                    differences,
                )
                for figures in measured
            )
        case ((None | "unknown" | ()), _):
            result = stated
    return cast("_Value", result)


def fill_signals(measured: OperatorSignals, stated: OperatorSignals) -> OperatorSignals:
    """Fill the gaps of the signals of one window with stated ones, which are about another window."""
    keys = (_move_key(key, stated.window, measured.window) for key in stated.keys)
    return fill_gaps(measured, msgspec.structs.replace(stated, keys=tuple(filter(None, keys))), "", [])


def _move_key(key: KeyLoad, source: Window, target: Window) -> KeyLoad | None:
    """Return a key's load for another window, at the same rate; None for a hot key whose time is outside of it."""
    reconciles = round(key.reconciles * target.seconds / source.seconds)
    if key.since is None or key.last is None:
        return msgspec.structs.replace(key, reconciles=reconciles)
    shared_seconds = target.overlap(key.since, key.last)
    if not shared_seconds:
        return None
    reconciles = round((key.hot_reconciles or 0) * shared_seconds / (key.last - key.since))
    return msgspec.structs.replace(key, reconciles=reconciles, hot_reconciles=reconciles)


def _fill_signal(measured: Signal, stated: Signal, name: str, differences: list[str]) -> Signal:
    if stated.value is None or stated.unit in _AMOUNT_UNITS or name.rpartition(".")[2] in _AMOUNTS:
        return measured
    if measured.value is None:
        return stated
    if differ(measured.value, stated.value):
        differences.append(f"{name.removeprefix('.')} {measured.value:.4g}, not {stated.value:.4g}")
    return measured
