"""When alerts fire over given series, by Prometheus' own rule engine in promtool."""

import json
import re
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

from fakes.prometheus.tools import Tool

_RESULT: Final = re.compile(r"time: (\w+),\s+exp: nil\s+got: (.*)")
_LABEL: Final = re.compile(r'(\w+)="([^"]*)"')
_PART: Final = re.compile(r"(\d+)([hms])")
_UNIT_SECONDS: Final = {"h": 3600, "m": 60, "s": 1}


class Episode(NamedTuple):
    """An alert from its first evaluation as firing to the first at which it is not; the end is None if none was."""

    labels: Mapping[str, str]
    since_minute: int
    until_minute: int | None


def list_episodes(
    tool: Tool, groups: Sequence[Mapping[str, Any]], series: Mapping[str, str], step: str, minutes: int
) -> list[Episode]:
    """Evaluate rule groups every minute, over series in promtool's notation with a value each ``step``."""
    # promtool prints only results that it does not expect, so it is told to expect none.
    checks = [
        {"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{minute}m", "exp_samples": []}
        for minute in range(minutes + 1)
    ]
    inputs = [{"series": name, "values": values} for name, values in series.items()]
    tests = {
        "rule_files": ["rules.json"],
        "group_eval_order": [group["name"] for group in groups],
        "tests": [{"interval": step, "input_series": inputs, "promql_expr_test": checks}],
    }
    with tempfile.TemporaryDirectory(prefix="firings-") as folder:
        Path(folder, "rules.json").write_text(json.dumps({"groups": groups}), encoding="utf-8")
        Path(folder, "tests.json").write_text(json.dumps(tests), encoding="utf-8")
        command = [str(tool.promtool), "test", "rules", f"{folder}/tests.json"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    results = _RESULT.findall(done.stdout + done.stderr)
    assert results or done.returncode == 0, done.stdout + done.stderr
    firing: dict[str, set[int]] = defaultdict(set)
    for time, samples in results:
        minute = sum(int(count) * _UNIT_SECONDS[unit] for count, unit in _PART.findall(time)) // 60
        for labels in re.findall(r"\{.*?\}", samples):
            firing[labels].add(minute)
    return [
        Episode(dict(_LABEL.findall(labels)), since, next((m for m in range(since, minutes + 1) if m not in own), None))
        for labels, own in firing.items()
        for since in sorted(own)
        if since - 1 not in own
    ]
