"""Memory and CPU of a running sidecar beside a real operator with 1,000 RayClusters of ten Pods."""

import time
from typing import Final

import httpx
from prometheus_client.parser import text_string_to_metric_families

from advisor.sidecar.export.metric_families import CPU
from fakes.processes import wait_until
from lab.laboratory import Laboratory
from lab.ray_objects import is_ready, ray_object
from lab.scenario import OperatorSettings
from lab.sidecar_run import read_footprint, sidecar

_CLUSTERS: Final = 1000
_WORKERS: Final = 9
_BATCH: Final = 20
_STEADY_SECONDS: Final = 300
"""One period of KubeRay's resync, and of the service's analyses."""
_REPLACE_SECONDS: Final = 5
_NAMESPACE: Final = "team-a"


def measure_size(lab: Laboratory) -> float:
    """Create RayClusters, then replace some; return the sidecar's peak memory in MiB."""
    operator = lab.start_operator(OperatorSettings(concurrency=2))
    with sidecar(lab, operator) as address:
        before = _scrape(address)
        for first in range(0, _CLUSTERS, _BATCH):
            _start_clusters(lab, range(first, first + _BATCH))
        _report(lab, "while they are created", before, before := _scrape(address))
        for number in range(_STEADY_SECONDS // _REPLACE_SECONDS):
            ends = time.monotonic() + _REPLACE_SECONDS
            lab.cluster.delete(lab.cluster.ray_path(f"{_NAMESPACE}/rc-{number}"))
            _start_clusters(lab, range(_CLUSTERS + number, _CLUSTERS + number + 1))
            _scrape(address)
            time.sleep(max(0.0, ends - time.monotonic()))
        for part in ("metrics.om", "log.jsonl", "objects.jsonl"):
            _get(address.replace("/metrics", f"/v1/recording/{part}"))
        peak_mib = _report(lab, "while they are replaced", before, _scrape(address))
    with sidecar(lab, operator) as address:
        before = _scrape(address)
        wait_until("the first lists", lambda: "generation_lag_seconds{" in _get(address), 120.0, pause=5.0)
        time.sleep(_REPLACE_SECONDS)
        return max(peak_mib, _report(lab, "after a restart", before, _scrape(address)))


def _start_clusters(lab: Laboratory, numbers: range) -> None:
    """Create RayClusters and one Event per Pod; wait for the last cluster."""
    for number in numbers:
        lab.cluster.create_ray(ray_object("RayCluster", _NAMESPACE, f"rc-{number}", _WORKERS))
        for name in (f"rc-{number}-{index}" for index in range(_WORKERS + 1)):
            pod = {"kind": "Pod", "namespace": _NAMESPACE, "name": name, "uid": name.ljust(36, "x")}
            event = {"metadata": {"name": name}, "reason": "Pulling", "involvedObject": pod}
            lab.cluster.post(f"/api/v1/namespaces/{_NAMESPACE}/events", event)
    last = lab.cluster.ray_path(f"{_NAMESPACE}/rc-{numbers[-1]}")
    wait_until(last, lambda: is_ready(lab.cluster.get(last)), 300.0)


def _get(url: str) -> str:
    return httpx.get(url, trust_env=False, timeout=60.0).raise_for_status().text


def _scrape(address: str) -> tuple[float, float]:
    """Return the time and the sidecar's CPU seconds."""
    samples = (sample for family in text_string_to_metric_families(_get(address)) for sample in family.samples)
    return time.monotonic(), next(sample.value for sample in samples if sample.name == CPU.name)


def _report(lab: Laboratory, when: str, before: tuple[float, float], after: tuple[float, float]) -> float:
    """Print the figures between two scrapes; return the peak memory in MiB."""
    peak_mib = read_footprint(lab.plane.processes.pids()["sidecar"])["peak_mib"]
    seconds = after[0] - before[0]
    lab.say(f"{when}: {1000 * (after[1] - before[1]) / seconds:.0f} mCPU for {seconds:.0f} s, peak {peak_mib:.0f} MiB")
    return peak_mib
