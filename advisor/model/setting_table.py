"""The settings that the advisor recommends: their names, how each is shown, and where KubeRay takes it.

Flags and fields are those of ray-project/kuberay: ray-operator/main.go,
ray-operator/apis/config/v1alpha1/configuration_types.go and helm-chart/kuberay-operator/values.yaml. The package
`knowledge` says which releases have them, and what other operators have instead.
"""

import enum
from collections.abc import Mapping
from typing import Final, NamedTuple

from advisor.model.signal import Unit


class SettingName(enum.StrEnum):
    """The settings in display order. Each value is a field of `Advice`, and a key in stored data.

    Stored names are typed as `str`, so that data with a setting of a later release still opens. Compare a name with
    ``==`` for that reason, never with ``is``.
    """

    CONCURRENCY = "concurrency"
    QPS = "qps"
    BURST = "burst"
    CPU = "cpu_cores"
    MEMORY = "memory_bytes"


class SettingRow(NamedTuple):
    """What is known of a setting. It has either a flag and a configuration field, or a resource."""

    label: str  # in tables, and before a value
    phrase: str  # in an instruction that cannot name a flag
    unit: Unit
    settings_field: str  # its field in `Settings`
    chart_value: str  # its path in the values of the newest chart
    flag: str = ""
    configuration_field: str = ""  # in the operator's configuration file
    resource: str = ""  # its key in the limits of a container


SETTINGS: Final[Mapping[str, SettingRow]] = {
    SettingName.CONCURRENCY: SettingRow(
        label="concurrency",
        phrase="reconcile workers",
        unit=Unit.COUNT,
        settings_field="concurrency",
        chart_value="reconcileConcurrency",
        flag="--reconcile-concurrency",
        configuration_field="reconcileConcurrency",
    ),
    SettingName.QPS: SettingRow(
        label="QPS",
        phrase="QPS",
        unit=Unit.PER_SECOND,
        settings_field="qps",
        chart_value="kubeClient.qps",
        flag="--qps",
        configuration_field="qps",
    ),
    SettingName.BURST: SettingRow(
        label="burst",
        phrase="burst",
        unit=Unit.COUNT,
        settings_field="burst",
        chart_value="kubeClient.burst",
        flag="--burst",
        configuration_field="burst",
    ),
    SettingName.CPU: SettingRow(
        label="CPU limit",
        phrase="the operator's CPU limit",
        unit=Unit.CORES,
        settings_field="cpu_limit_cores",
        chart_value="resources.limits.cpu",
        resource="cpu",
    ),
    SettingName.MEMORY: SettingRow(
        label="memory limit",
        phrase="the operator's memory limit",
        unit=Unit.BYTES,
        settings_field="memory_limit_bytes",
        chart_value="resources.limits.memory",
        resource="memory",
    ),
}

FLAG_SETTINGS: Final = tuple(name for name in SettingName if SETTINGS[name].flag)
RESOURCE_LIMITS: Final = tuple(name for name in SettingName if SETTINGS[name].resource)
LIMITER_SETTINGS: Final = (SettingName.QPS, SettingName.BURST)
"""The two settings of the client limiter, which usually change together."""
SIZING_SETTINGS: Final = (SettingName.CONCURRENCY, SettingName.QPS, SettingName.CPU)
"""The settings that limit the operator's throughput. The burst and the memory limit are derived from them."""
