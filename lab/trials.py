"""Runs of one load with other settings, such as the advised ones."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from advisor.model.advice import Advice
from advisor.model.setting_table import SettingName
from lab.binaries import KUBERAY_RELEASES
from lab.scenario import OperatorSettings, Scenario

Record = Callable[[Scenario, Path], object]
"""Runs a scenario and leaves its recording in a folder."""

_SETTINGS: Final[dict[SettingName, tuple[str, Callable[[Any], float]]]] = {
    SettingName.CONCURRENCY: ("concurrency", round),
    SettingName.QPS: ("qps", float),
    SettingName.BURST: ("burst", round),
    SettingName.CPU: ("cpu_limit_cores", float),
}
"""The lab's name and type of each advised setting that it can set."""


def measure_once(scenario: Scenario, folder: Path, record: Record) -> dict[str, Any]:
    """Return a scenario's figures, running it only if the folder has none."""
    path = folder / "expected.json"
    if not path.is_file():
        record(scenario, folder)
    return dict(json.loads(path.read_text(encoding="utf-8"))["measured"])


def apply_advice(settings: OperatorSettings, advice: Advice) -> OperatorSettings:
    """Apply the advice; an upgrade selects the lab's release of that series."""
    if advice.upgrade is not None:
        series = f"{advice.upgrade.release}."
        settings = replace(settings, release=next(name for name in KUBERAY_RELEASES if name.startswith(series)))
    knobs = dict(advice.after_upgrade().knobs())
    for name, (setting, convert) in _SETTINGS.items():
        if knobs[name].moves and knobs[name].value is not None:
            settings = replace(settings, **{setting: convert(knobs[name].value)})
    if advice.min_cpu_cores and settings.cpu_limit_cores:
        settings = replace(settings, cpu_limit_cores=max(advice.min_cpu_cores, settings.cpu_limit_cores))
    return settings
