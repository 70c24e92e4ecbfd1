"""What the product said during a shift, live or in a replay, as one JSON line for each statement."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import httpx
import msgspec

from lab.shift.inputs import read_lines

SOURCES: Final = ("sidecar", "prometheus")
"""The service watches the operator twice, under these names."""
STATE_SECONDS: Final = 15.0
INSTALL_SECONDS: Final = 90.0
"""In a replay the service starts this long after the shift, when Prometheus has some samples."""
LOOP_GAUGE: Final = "kuberay_advisor_loop_steps_per_second"
_CHANGE_KEYS: Final = ("id", "time", "settings", "outcome", "explanation")
_RECOMMENDATION_KEYS: Final = ("state", "status", "needed", "why")


class Said(msgspec.Struct, frozen=True):
    """One statement of a source.

    The channel is ``state``, ``notice``, ``incidents``, ``changes``, ``recommendation``, ``reconciles`` and
    ``workers`` (both by controller), ``loops`` (the labels of their gauge), ``orders`` and ``texts`` (both by page),
    ``harms`` (the watcher's, at the end), ``footprint`` or ``page``.
    """

    time: float
    source: str
    channel: str
    body: Any


def read_channels(client: httpx.Client, source: str) -> Iterator[tuple[str, Any]]:
    """Yield the channels of the service's API, as far as it has them."""
    path = f"/api/v1/operators/{source}"
    if (answer := client.get(path)).is_success:
        yield "state", _summarise_status(answer.json())
    if (answer := client.get(f"{path}/incidents")).is_success:
        yield "incidents", answer.json()
    if (answer := client.get(f"{path}/changes")).is_success:
        yield "changes", [{key: change[key] for key in _CHANGE_KEYS} for change in answer.json()["changes"]]
    if (answer := client.get(f"{path}/recommendation")).is_success:
        yield "recommendation", _summarise_recommendation(answer.json())


def read_harms(watcher_url: str) -> list[Any]:
    """Return the objects that a watcher takes to be harmed by the operator's delay."""
    answer = httpx.get(f"{watcher_url}/requests?all=1", trust_env=False, timeout=30)
    return list(answer.raise_for_status().json().get("harms", ()))


def _summarise_recommendation(recommendation: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parts that are scored; ``workers`` has the concurrency of the advice and of the preparation."""
    parts = (part for part in ("advice", "preparation") if recommendation.get(part))
    workers = {part: recommendation[part]["concurrency"] for part in parts}
    return {key: recommendation[key] for key in _RECOMMENDATION_KEYS} | {"workers": workers}


def _summarise_status(status: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parts of an operator's status in the API that are scored, or explain a score."""
    report = status.get("report") or {}
    verdict = report.get("verdict") or {}
    return {
        "platform_state": status["platform_state"],
        "state": status["state"],
        "report": report.get("id"),
        "finding": verdict.get("finding"),
        "headline": verdict.get("verdict"),
        "failure": (status.get("failure") or {}).get("error"),
    }


def read_said(path: Path) -> Iterator[Said]:
    return map(msgspec.json.Decoder(Said).decode, read_lines(path))
