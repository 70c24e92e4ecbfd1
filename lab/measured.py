"""Reference figures of a run, from the load's start to the recording's end, computed without the product."""

import gzip
import itertools
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

_SAMPLE: Final = re.compile(r"^([a-zA-Z_:][a-zA-Z0-9_:]*)(?:\{(.*)\})? (\S+) (\S+)$")
_LABEL: Final = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
_CONTROLLERS: Final = ("raycluster", "rayjob", "rayservice")
_LIMITER: Final = "rest_client_rate_limiter_duration_seconds"
_REQUESTS: Final = "rest_client_request_duration_seconds"

_Series = dict[tuple[str, str], list[tuple[float, float]]]


def measure(folder: Path, load_start: float, end: float) -> dict[str, Any]:
    """Return the measured part of ``expected.json``; times are Unix seconds."""
    found: dict[str, Any] = {
        "load_start": round(load_start, 3),
        **_ready_times(read_object_changes(folder), load_start),
    }
    found |= _scale_times(read_object_changes(folder), load_start)
    counters = _Counters(_samples(folder), load_start, end)
    for controller in _CONTROLLERS:
        reconciles = counters.delta("workqueue_work_duration_seconds_count", name=controller)
        if reconciles:
            found[controller] = {
                "reconciles": reconciles,
                "queue_wait_seconds_mean": counters.mean("workqueue_queue_duration_seconds", name=controller),
                "work_seconds_mean": counters.mean("workqueue_work_duration_seconds", name=controller),
                "errors": counters.delta("controller_runtime_reconcile_errors_total", controller=controller),
            }
    requests = counters.delta(f"{_LIMITER}_count")
    if requests:
        found["client"] = {
            "requests": requests,
            "limiter_wait_seconds_mean": counters.mean(_LIMITER),
            "request_seconds_mean": counters.mean(_REQUESTS),
        }
    found["cpu_seconds"] = round(counters.delta("process_cpu_seconds_total"), 2)
    return found


class _Counters:
    """Increases of counters over the load."""

    def __init__(self, series: _Series, start: float, end: float) -> None:
        self._series, self._start, self._end = series, start, end

    def delta(self, name: str, /, **labels: str) -> float:
        """Sum the increases of matching series since their last pre-load sample."""
        return sum(
            self._increase(points)
            for (found, text), points in self._series.items()
            if found == name and labels.items() <= dict(_LABEL.findall(text)).items()
        )

    def mean(self, name: str, /, **labels: str) -> float | None:
        """A histogram's or summary's mean."""
        count = self.delta(f"{name}_count", **labels)
        return round(self.delta(f"{name}_sum", **labels) / count, 6) if count else None

    def _increase(self, points: list[tuple[float, float]]) -> float:
        inside = [value for time, value in points if self._start <= time <= self._end]
        before = [value for time, value in points if time < self._start]
        if not inside:
            return 0.0
        # A series that appears during the load starts at zero; a decrease is a counter reset.
        values = [before[-1] if before else 0.0, *inside]
        restarts = (earlier for earlier, later in itertools.pairwise(values) if later < earlier)
        return values[-1] - values[0] + sum(restarts)


def _ready_times(changes: Iterable[Mapping[str, Any]], load_start: float) -> dict[str, Any]:
    """Measure creation-to-ready times of the RayClusters created during the load.

    Ready includes all workers.
    """
    created: dict[str, float] = {}
    ready: dict[str, float] = {}
    for change in changes:
        if change["kind"] != "RayCluster" or change["t"] < load_start - 0.5:
            continue
        name = f"{change['namespace']}/{change['name']}"
        if change["event"] == "ADDED":
            created.setdefault(name, change["t"])
        if (
            name in created
            and change["state"] == "ready"
            and (change["ready_workers"] or 0) >= (change["desired"] or 0) > 0
        ):
            ready.setdefault(name, change["t"])
    times = sorted(ready[name] - created[name] for name in ready)
    found: dict[str, Any] = {"clusters_created": len(created), "clusters_ready": len(ready)}
    if times:
        found["ready_seconds_mean"] = round(sum(times) / len(times), 3)
        for percent in (50, 90, 95, 100):
            found[f"ready_seconds_p{percent}"] = round(times[min(len(times) - 1, percent * len(times) // 100)], 3)
    if created and len(ready) == len(created):
        found["makespan_seconds"] = round(max(ready.values()) - min(created.values()), 3)
    return found


def _scale_times(changes: Iterable[Mapping[str, Any]], load_start: float) -> dict[str, Any]:
    """Measure the time from a change of a RayCluster's spec until all its workers are ready; empty without any."""
    generations: dict[str, int] = {}
    changed: dict[str, float] = {}
    times = []
    for change in changes:
        if change["kind"] != "RayCluster" or not (generation := change.get("generation")):
            continue
        name = f"{change['namespace']}/{change['name']}"
        if generations.get(name, generation) < generation and change["t"] >= load_start:
            changed.setdefault(name, change["t"])
        generations[name] = generation
        is_whole = change.get("observed") == generation and (change["ready_workers"] or 0) >= (change["desired"] or 0)
        if is_whole and name in changed:
            times.append(change["t"] - changed.pop(name))
    return {"clusters_scaled": len(times), "scaled_seconds_mean": round(sum(times) / len(times), 3)} if times else {}


def _lines(path: Path) -> Iterator[str]:
    if path.is_file():
        with gzip.open(path, "rt", encoding="utf-8") as lines:
            yield from lines


def read_object_changes(folder: Path) -> Iterator[Mapping[str, Any]]:
    """Return the lines of a recording's object log."""
    return map(json.loads, _lines(folder / "objects.jsonl.gz"))


def _samples(folder: Path) -> _Series:
    series: _Series = {}
    for line in _lines(folder / "metrics.om.gz"):
        match = _SAMPLE.match(line.rstrip())
        if match:
            name, labels, value, time = match.groups()
            series.setdefault((name, labels or ""), []).append((float(time), float(value)))
    return series
