"""The series of a shift that alerts read, at Prometheus' interval and in the notation of promtool's tests."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

from lab.control_plane import OPERATOR_NAMESPACE
from lab.shift.driver import Shift
from lab.shift.exports import format_prometheus_samples
from lab.shift.monitoring import PROMETHEUS_SECONDS
from lab.shift.replayed_sidecar import ReplayedSidecar

_SIDECAR_LABELS: Final = {"job": "kuberay-advisor-watcher", "namespace": OPERATOR_NAMESPACE, "instance": "watcher"}
_NAME: Final = re.compile(r"\w+")
_Sample = tuple[str, str, float]  # series, value and time


def read_operator_series(shift: Shift, inputs: Path, rules: str) -> dict[str, str]:
    """Return the values of the operator's and its container's series whose names occur in the rules."""
    lines = (line.rsplit(maxsplit=2) for line in format_prometheus_samples(inputs) if not line.startswith("#"))
    return _tabulate(shift, ((series, value, float(time)) for series, value, time in lines), rules)


def replay_sidecar_series(shift: Shift, inputs: Path, rules: str) -> dict[str, str]:
    """Return the same for a sidecar that is fed with the inputs."""
    return _tabulate(shift, _scrape_sidecar(shift, inputs), rules)


def _scrape_sidecar(shift: Shift, inputs: Path) -> Iterator[_Sample]:
    with closing(ReplayedSidecar(inputs)) as sidecar:
        for second in range(round(shift.end - shift.start)):
            now = shift.start + second
            sidecar.advance(now)
            for sample in sidecar.list_samples() if second % PROMETHEUS_SECONDS == 0 else ():
                labels = ",".join(f'{name}="{value}"' for name, value in (sample.labels | _SIDECAR_LABELS).items())
                yield f"{sample.name}{{{labels}}}", f"{sample.value:f}", now


def _tabulate(shift: Shift, samples: Iterable[_Sample], rules: str) -> dict[str, str]:
    """Move each sample to the next step, so that no rule sees the future; a series without one is stale."""
    names = set(_NAME.findall(rules))
    values: dict[str, dict[int, str]] = defaultdict(dict)
    for series, value, time in samples:
        if series.partition("{")[0] in names:
            values[series][-round((shift.start - time) // PROMETHEUS_SECONDS)] = value
    steps = range(int((shift.end - shift.start) // PROMETHEUS_SECONDS))
    return {series: " ".join(own.get(step, "stale") for step in steps) for series, own in values.items()}
