"""The values that an operator runs with, and the limits that a forecast takes from them."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from advisor.model.setting_table import SIZING_SETTINGS, SettingName

UNLIMITED: Final = -1.0
"""The value that turns a limit off, as in ``--qps=-1``."""
LOAD_SETTINGS: Final = (*SIZING_SETTINGS, SettingName.BURST)
"""The settings whose values are chosen for the loads. The memory limit is not among them: it follows from the number of
objects in the cluster, which each analysis sees anew."""


class SettingValues(dict[str, float]):
    """The value of each known setting, in the form in which it is stored.

    A setting is unknown, unlimited, or has a limit. Advice must tell the first two apart: an unknown CPU limit may be
    what holds the operator back, whereas a client limiter that is off cannot be. Only a forecast treats them alike.

    msgspec decodes only plain dictionaries, so the fields of stored types are such. The methods accept those too.

    >>> values = SettingValues(concurrency=4.0, qps=UNLIMITED)
    >>> values.is_unlimited(SettingName.QPS), values.is_unlimited(SettingName.CPU)
    (True, False)
    >>> values.sizing
    Sizing(concurrency=4.0, qps=inf, cpu_cores=inf)
    """

    def is_known(self, name: str) -> bool:
        """Whether the data shows the setting, be it a limit or none."""
        return name in self

    def is_unlimited(self, name: str) -> bool:
        """Whether the setting is known to be no limit: a negative QPS, or a resource limit of zero."""
        return self.is_known(name) and self[name] <= 0

    def has_limit(self, name: str) -> bool:
        """Whether the setting is known to be a limit."""
        return self.is_known(name) and not self.is_unlimited(name)

    def get_limit(self, name: str) -> float:
        """Return the most that the setting may allow. Without a known limit, that is infinite."""
        return float(self[name]) if self.has_limit(name) else math.inf

    def with_values(self, others: Mapping[str, float]) -> "SettingValues":
        """Return a copy in which ``others`` are set."""
        return SettingValues({**self, **others})

    def select_above(self, others: Mapping[str, float]) -> "SettingValues":
        """Return the values that allow more than the same setting in ``others``. An unknown setting is left out.

        >>> SettingValues(concurrency=4.0, qps=UNLIMITED, burst=200.0).select_above({"concurrency": 8.0, "qps": 100.0})
        {'qps': -1.0}
        """
        limits = SettingValues(others)
        return SettingValues({name: self[name] for name in self if self.get_limit(name) > limits.get_limit(name)})

    def is_at_least(self, others: Mapping[str, float]) -> bool:
        """Whether none of the `LOAD_SETTINGS` is known to be higher in ``others``."""
        return SettingValues(others).select_above(self).keys().isdisjoint(LOAD_SETTINGS)

    def is_same(self, others: Mapping[str, float]) -> bool:
        """Whether none of the `LOAD_SETTINGS` is known to differ in ``others``."""
        return self.is_at_least(others) and SettingValues(others).is_at_least(self)

    @property
    def workers(self) -> float:
        """The most reconcile workers that the operator may have, as in `get_limit`."""
        return self.get_limit(SettingName.CONCURRENCY)

    @property
    def sizing(self) -> "Sizing":
        """The limits that a forecast assumes for these values."""
        return Sizing(*map(self.get_limit, SIZING_SETTINGS))


@dataclass(frozen=True, slots=True)
class Sizing:
    """The limits on throughput for which a forecast is made; an infinite one never binds.

    It does not say what is known of the operator. Ask `SettingValues` for that.
    """

    concurrency: float
    qps: float
    cpu_cores: float

    def get(self, name: str) -> float:
        """Return the value of one of the `SIZING_SETTINGS`."""
        return float(getattr(self, name))

    def is_at_least(self, other: "Sizing") -> bool:
        """Whether each of the three values is at least as high as the same setting in ``other``."""
        return all(self.get(name) >= other.get(name) for name in SIZING_SETTINGS)

    def select_changed(self, before: "Sizing") -> SettingValues:
        """Return the values that differ from those ``before``, by setting."""
        return SettingValues({name: self.get(name) for name in SIZING_SETTINGS if self.get(name) != before.get(name)})

    def with_value(self, name: str, value: float) -> "Sizing":
        """Return a copy in which the named setting has this value."""
        return replace(self, **{name: value})
