"""Runs of a load, kept on disk and measured without the product."""

import json
import statistics
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from fakes.processes import LabError
from lab.laboratory import Laboratory
from lab.measured import read_object_changes
from lab.one_step.evidence import PROMETHEUS_FOLDER, record_through_prometheus
from lab.one_step.loads import Load
from lab.runner import run_scenario
from lab.scenario import OperatorSettings
from lab.shift.waits import Request, Turn
from lab.side_effects import SideEffects

_MIN_TIMELY_RATIO: Final = 0.95
_Change = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Run:
    """How the operator served a load with one set of settings."""

    settings: OperatorSettings
    delay_seconds: float  # the mean operator delay
    timely_ratio: float
    effects: SideEffects
    folder: Path = Path()

    @property
    def is_late(self) -> bool:
        return self.timely_ratio < _MIN_TIMELY_RATIO


def run_once(
    load: Load, out: Path, get_lab: Callable[[], Laboratory], settings: OperatorSettings, *, is_advised: bool
) -> Run:
    """Run a load, unless ``out`` has that run; ``is_advised`` means that the advisor will read it."""
    folder = out / f"c{settings.concurrency}-q{settings.qps:g}-b{settings.burst}-cpu{settings.cpu_limit_cores}"
    scenario, stamp = replace(load.scenario, operator=settings), folder / "scenario.json"
    is_recorded = stamp.is_file() and stamp.read_bytes() == msgspec.json.encode(scenario)
    if is_advised and load.evidence == "Prometheus" and not (is_recorded and (folder / PROMETHEUS_FOLDER).is_dir()):
        watch = partial(record_through_prometheus, get_lab(), settings.release, folder)
        run_scenario(get_lab(), scenario, folder, watch)
    elif not is_recorded:
        run_scenario(get_lab(), scenario, folder)
    end = json.loads((folder / "setup.json").read_bytes())["end"]
    requests = list_requests(read_object_changes(folder), load.pod_count, end)
    if not requests:
        raise LabError(f"the object log in {folder} has no request")
    stamp.write_bytes(msgspec.json.encode(scenario))
    effects = json.loads((folder / "expected.json").read_bytes())["measured"]["side_effects"]
    return Run(
        settings,
        statistics.fmean(request.delay_seconds for request in requests),
        statistics.fmean(not request.is_late for request in requests),
        msgspec.convert(effects, SideEffects),
        folder,
    )


def list_requests(changes: Iterable[_Change], pod_count: int, end: float) -> list[Request]:
    """Return the request of each new or scaled RayCluster; an unfinished one has waited until the end."""
    clusters, pods = defaultdict(list), defaultdict(list)
    for change in changes:
        if change["kind"] == "RayCluster":
            clusters[f"{change['namespace']}/{change['name']}"].append(change)
        elif change["kind"] == "Pod":
            pods[f"{change['namespace']}/{change['cluster']}"].append(change)
    turns = {name: _list_turns(cluster, pods[name], pod_count, end) for name, cluster in clusters.items()}
    return [Request("start", name, pod_count, own) for name, own in turns.items() if own]


def _list_turns(cluster: Sequence[_Change], pods: Sequence[_Change], pod_count: int, end: float) -> list[Turn]:
    """The operator owes the Pods, and for a new cluster its status once they are ready."""
    is_new = cluster[0]["event"] == "ADDED"
    since = next((change["t"] for change in cluster if is_new or change["generation"] > cluster[0]["generation"]), None)
    if since is None:
        return []
    created = [change["t"] for change in pods if change["event"] == "ADDED"]
    turns = [Turn(since, max(since, created[pod_count - 1] if len(created) >= pod_count else end))]
    first_ready = {change["name"]: change["t"] for change in reversed(pods) if change["ready"]}
    if is_new and len(first_ready) >= pod_count:
        until = next((change["t"] for change in cluster if change["state"] == "ready"), end)
        turns.append(Turn(min(until, max(first_ready.values())), until))
    return turns
