"""Simple rules to compare the product with: the mean queue wait of the last five minutes is above a limit.

They read what Prometheus has, blame the workers, and give the highest mean as the delay.
"""

import re
from collections import deque
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

from lab.shift.channels import Said
from lab.shift.exports import thin_scrapes
from lab.shift.monitoring import PROMETHEUS_SECONDS

BASELINES: Final = {"mean wait > 10 s": 10.0, "mean wait > 1 s": 1.0}
"""The objective itself, and a limit that allows for the many reconciles of one request and for quick polls."""
_WINDOW_SCRAPES: Final = 300 // PROMETHEUS_SECONDS
_WAITS: Final = re.compile(
    r'^workqueue_queue_duration_seconds_(sum|count)\{controller="(\w+)".*\} (\S+)$', re.MULTILINE
)
_Counters = dict[tuple[str, str], float]


def _read_mean_waits(inputs: Path) -> Iterator[tuple[float, float]]:
    """Yield the time of each scrape, and the mean wait of the controller where it is longest."""
    increases: deque[_Counters] = deque(maxlen=_WINDOW_SCRAPES)
    before: _Counters = {}
    for scrape in thin_scrapes(inputs):
        if scrape.target != "operator":
            continue
        now = {(controller, part): float(value) for part, controller, value in _WAITS.findall(scrape.text or "")}
        # A counter that has fallen began again at zero.
        increases.append({key: now[key] - before[key] * (now[key] >= before[key]) for key in now.keys() & before})
        before |= now
        means = [
            _add_up(increases, (controller, "sum")) / max(1.0, _add_up(increases, (controller, "count")))
            for controller, _ in before
        ]
        yield scrape.time, max(means, default=0.0)


def _add_up(increases: deque[_Counters], key: tuple[str, str]) -> float:
    return sum(increase.get(key, 0.0) for increase in increases)


def run_baselines(inputs: Path) -> Iterator[Said]:
    """Yield what the rules say, in the form of the service."""
    means = list(_read_mean_waits(inputs))
    for name, limit_seconds in BASELINES.items():
        yield from _run_rule(name, limit_seconds, means)


def _run_rule(name: str, limit_seconds: float, means: Iterable[tuple[float, float]]) -> Iterator[Said]:
    incidents: list[dict[str, Any]] = []
    was_firing = False
    for time, mean in means:
        is_firing = mean > limit_seconds
        if is_firing and not was_firing:
            incidents.append({"since": time, "until": None, "cause": "workers-saturated", "delay_seconds": mean})
        if is_firing:
            incidents[-1]["delay_seconds"] = max(mean, incidents[-1]["delay_seconds"])
        elif was_firing:
            incidents[-1]["until"] = time
        if is_firing != was_firing:
            yield Said(time, name, "notice", {"kind": "new" if is_firing else "resolved", "owner": "platform"})
        yield Said(time, name, "state", {"platform_state": "critical" if is_firing else "ok"})
        yield Said(time, name, "incidents", {"incidents": [dict(incident) for incident in incidents]})
        was_firing = is_firing
