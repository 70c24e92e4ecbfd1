"""Evaluate alerts over recorded data with a real Prometheus.

Prometheus cannot evaluate rules in the past, and promtool's backfill ignores alerts. So recorded series are replaced by
their expressions, each alert is queried at every evaluation time, and ``for`` is applied here.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

import httpx
import yaml

from fakes.prometheus.server import CLIENT
from scripts.rules import symptoms

RECORDED: Final = re.compile(
    r"\b(?:instance|controller|operator|container|namespace|sidecar|category|method):[a-z0-9_]+:[a-z0-9_]+\b"
)
_MS: Final = re.compile(r"(\d+)(ms|s|m|h|d)")
_UNITS: Final = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}


@dataclass(frozen=True, slots=True)
class Firing:
    """An alert with one label set, and when it first fired."""

    alert: str
    labels: Mapping[str, str]
    since: float


@dataclass(frozen=True, slots=True)
class Rules:
    """Each alert's expression, with recorded series inlined, and ``for`` in seconds."""

    alerts: Mapping[str, tuple[str, float]]
    interval_seconds: float

    @classmethod
    def of(cls, recording: str, alerts: str) -> "Rules":
        """Parse the two rule files. The symptoms read the history of their records, so `firings` evaluates those."""
        records = {rule["record"]: rule["expr"] for group in parse_groups(recording) for rule in group["rules"]}
        return cls(
            {
                rule["alert"]: (inlined(rule["expr"], records), duration(rule["for"]))
                for group in parse_groups(alerts)
                if group["name"] != symptoms.GROUP.name
                for rule in group["rules"]
            },
            duration(parse_groups(alerts)[0]["interval"]),
        )


def parse_groups(text: str) -> list[dict[str, Any]]:
    """Return the groups of a rule file."""
    found: list[dict[str, Any]] = yaml.load(text, yaml.CSafeLoader)["groups"]
    return found


def duration(text: str) -> float:
    """Convert a Prometheus duration to seconds."""
    found = _MS.fullmatch(text)
    assert found is not None, text
    return float(found[1]) * _UNITS[found[2]]


def inlined(expr: str, records: Mapping[str, str]) -> str:
    """Replace recorded series by their expressions until only scraped series remain."""
    while RECORDED.search(expr):
        expr = RECORDED.sub(lambda match: f"({records[match[0]]})", expr)
    return expr


def fired(address: str, rules: Rules, start: float, end: float) -> list[Firing]:
    """Return the alerts that fire between two times, earliest first."""
    found: list[Firing] = []
    with httpx.Client(base_url=address, **CLIENT) as client:
        for name, (expr, hold) in rules.alerts.items():
            params = {"query": expr, "start": f"{start}", "end": f"{end}", "step": f"{rules.interval_seconds}"}
            answer = client.post("/api/v1/query_range", data=params)
            assert answer.status_code == httpx.codes.OK, (name, answer.text)
            for series in answer.json()["data"]["result"]:
                since = _find_firing_time([float(time) for time, _ in series["values"]], hold, rules.interval_seconds)
                if since is not None:
                    labels = {key: value for key, value in series["metric"].items() if key != "__name__"}
                    found.append(Firing(name, labels, since))
    return sorted(found, key=lambda firing: firing.since)


def _find_firing_time(times: list[float], hold: float, step: float) -> float | None:
    """Return when the condition has first held for ``hold`` seconds, or None."""
    active = None
    for before, now in zip([None, *times], times, strict=False):
        if before is None or active is None or now - before > 1.5 * step:
            active = now
        if now - active >= hold - step / 1000:
            return now
    return None
