"""A change of an operator's settings, limits or release."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final

import msgspec

from advisor.model.finding import Severity
from advisor.model.formatting import format_setting, format_setting_change, mention_setting
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

RELEASE: Final = "version"
"""The name under which a change of the release is listed among the settings."""


class ChangedSetting(msgspec.Struct, frozen=True):
    """One setting before and after a change; only the values of `RELEASE` are text."""

    setting: str
    before: float | str
    after: float | str

    def __str__(self) -> str:
        if isinstance(self.before, str) or isinstance(self.after, str):
            return f"release {self.before} -> {self.after}"
        return format_setting_change(self.setting, self.before, self.after)

    def describe(self) -> str:
        """Describe it for a sentence, as in ``concurrency changed from 8 to 1``."""
        if isinstance(self.before, str) or isinstance(self.after, str):
            return f"the release changed from {self.before} to {self.after}"
        before, after = (format_setting(self.setting, value) for value in (self.before, self.after))
        return f"{mention_setting(self.setting)} changed from {before} to {after}"


def list_changed_values(before: Mapping[str, float], after: Mapping[str, float]) -> tuple[ChangedSetting, ...]:
    """Return the settings that are known on both sides, and differ."""
    return tuple(ChangedSetting(name, old, after[name]) for name, old in before.items() if after.get(name, old) != old)


def get_old_values(settings: Iterable[ChangedSetting]) -> SettingValues:
    """Return the value of each changed setting before the change. A changed release is left out."""
    return SettingValues({each.setting: each.before for each in settings if not isinstance(each.before, str)})


def get_new_values(settings: Iterable[ChangedSetting]) -> SettingValues:
    """Return the value of each changed setting after the change. A changed release is left out."""
    return SettingValues({each.setting: each.after for each in settings if not isinstance(each.after, str)})


def has_added_workers(settings: Sequence[ChangedSetting]) -> bool:
    """Whether a change has raised the concurrency."""
    return SettingName.CONCURRENCY in get_new_values(settings).select_above(get_old_values(settings))


def format_changed(settings: Iterable[ChangedSetting]) -> str:
    """List changed settings, as in ``qps 5 -> 100, burst 10 -> 200``."""
    return ", ".join(map(str, settings))


class Rollout(msgspec.Struct, frozen=True):
    """A start of the operator with other settings, or a resize of its running Pod, at a Unix time."""

    time: float
    settings: tuple[ChangedSetting, ...]


def list_value_changes(setting: str, times: Iterable[float], values: Iterable[float]) -> Iterator[Rollout]:
    """Yield the changes between the samples of one setting, each with the time of the first sample that shows it."""
    for (_, before), (time, after) in pairwise(zip(times, values, strict=True)):
        if after != before:
            yield Rollout(time, (ChangedSetting(setting, before, after),))


class CausingChange(msgspec.Struct, frozen=True, kw_only=True):
    """The change that a report's first finding began with; ``time`` is the Unix time at which it took effect."""

    time: float
    settings: tuple[ChangedSetting, ...]
    severity_before: Severity  # of the operator's own problems; info if it had none
