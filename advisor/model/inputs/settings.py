"""The operator's effective settings, each with its source."""

import enum
from collections.abc import Mapping
from typing import Any

import msgspec

from advisor.model.setting_table import SETTINGS, SettingName
from advisor.model.setting_values import SettingValues


class SettingSource(enum.StrEnum):
    """Source of a setting, the most reliable first."""

    METRIC = "metric"
    ARGUMENT = "argument"
    CONFIGURATION = "configuration"
    STATED = "stated"
    VERSION_DEFAULT = "version_default"
    UNKNOWN = "unknown"


class Setting(msgspec.Struct, frozen=True):
    """One setting; ``value`` is None if unknown, ``detail`` names the argument, series or default."""

    value: float | None
    source: SettingSource
    detail: str = ""

    @property
    def known(self) -> bool:
        """Whether the value is known."""
        return self.value is not None


class Settings(msgspec.Struct, frozen=True, kw_only=True):
    """Concurrency, client limits and resources; ``qps`` below zero is no client limiter.

    ``version_inferred`` means that the version was derived from the exposed series; "1.7+" is 1.7 or newer.
    ``version_treated_as`` is the newest known release, which is used for a newer version.
    """

    version: str | None
    version_inferred: bool = False
    version_treated_as: str | None = None
    # Whether versions, defaults and the chart of KubeRay apply; stated figures may be from another operator.
    is_kuberay: bool = True
    concurrency: Setting
    qps: Setting
    burst: Setting
    cpu_limit_cores: Setting
    memory_limit_bytes: Setting

    @classmethod
    def from_values(cls, values: Mapping[str, float], source: SettingSource) -> "Settings":
        """Return the settings of an unknown release of KubeRay. Those without a value are unknown too."""
        fields: dict[str, Any] = {
            row.settings_field: Setting(values.get(name), source if name in values else SettingSource.UNKNOWN)
            for name, row in SETTINGS.items()
        }
        return cls(version=None, **fields)

    def get(self, name: str) -> Setting:
        """Return the setting that has this `SettingName`."""
        setting: Setting = getattr(self, SETTINGS[name].settings_field)
        return setting

    @property
    def values(self) -> SettingValues:
        """The values without their sources."""
        return SettingValues({name: value for name in SettingName if (value := self.get(name).value) is not None})

    @property
    def limiter_off(self) -> bool:
        """Whether the client limiter is known to be off."""
        return self.qps.value is not None and self.qps.value < 0
