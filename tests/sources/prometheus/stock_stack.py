"""Recordings with the labels, intervals and drops of kube-prometheus-stack, in a real Prometheus.

The series of kube-state-metrics and of the API server are made up. `throttled-burst` is simulated from its workload.
"""

from bisect import bisect
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from advisor.analysis import make_report
from advisor.analysis.inputs.loading import ignore_progress
from advisor.analysis.inputs.prometheus_source import load_prometheus
from advisor.model.inputs.source_data import Setup
from advisor.signals.samples.series_names import FAILED_OPEN, LAST_EXIT, RESTARTS
from advisor.sources.specs import PrometheusSpec
from fakes.prometheus.server import create_tsdb, running
from fakes.reports import UNSIMULATED
from tests.prometheusserver.tools import find_or_leave_out
from tests.sources.prometheus.histories import read_written

FIELD = Path(__file__).parents[2] / "shared/field"
QUIET = FIELD / "ready/quiet-at-the-defaults"
BURST = Path(__file__).parent / "throttled-burst"
END = 1_798_870_800
MIB = 2**20
STARTED = "process_start_time_seconds"
CONTAINER = {"namespace": "ray-system", "pod": "operator-0", "container": "kuberay-operator"}


@cache
def _load(recording):
    """Return the labels and samples of each series, moved so that the recording ends just before `END`."""
    found = list(read_written(recording, native=False))
    shift = END - 5 - max(series.samples[-1][0] for series in found)
    moved = []
    for series in found:
        value_shift = shift if series.labels["__name__"] == STARTED else 0
        moved.append((series.labels, {time + shift: value + value_shift for time, value in series.samples}))
    return moved


class Cluster:
    """Collects what the exporters of one cluster write; all of it has the given labels."""

    def __init__(self, recording, **labels):
        self._recorded = _load(recording)
        self._labels = labels
        self.times = self._pick_times((STARTED, "up"), interval_seconds=30)
        self.lines = []

    def _pick_times(self, prefixes, interval_seconds):
        chosen = (samples for labels, samples in self._recorded if labels["__name__"].startswith(prefixes))
        picked = []
        for time in sorted(set().union(*chosen)):
            if not picked or time - picked[-1] > interval_seconds - 1.5:
                picked.append(time)
        return picked

    def add(self, name, labels, samples):
        pairs = ",".join(f'{key}="{value}"' for key, value in (labels | self._labels).items() if key != "__name__")
        self.lines += [f"{name}{{{pairs}}} {value!r} {time:.3f}\n" for time, value in samples.items()]
        return self

    def add_operator(self, until=END, **own_labels):
        target = CONTAINER | {"job": "kuberay-operator", "service": "kuberay-operator", "instance": "operator:8080"}
        for labels, samples in self._recorded:
            if not labels["__name__"].startswith(("container_", "kube_", "kuberay_advisor")):
                scraped = {time: samples[time] for time in self.times if time in samples and time <= until}
                self.add(labels["__name__"], labels | target | own_labels, scraped)
        return self

    def add_kubelet(self, service="kubelet", *, has_cpu_limit=True):
        target = CONTAINER | {"job": "kubelet", "service": service, "instance": "node:10250", "id": "/kubepods/p/c"}
        times = self._pick_times("container_", interval_seconds=10)
        dropped = "throttled_seconds" if has_cpu_limit else "_cfs_"
        for labels, samples in self._recorded:
            if labels["__name__"].startswith("container_cpu") and dropped not in labels["__name__"]:
                self.add(labels["__name__"], target, {time: samples[time] for time in times if time in samples})
        return self.add("container_memory_working_set_bytes", target, dict.fromkeys(times or self.times, 300 * MIB))

    def add_state(self, name, value, instance="state:8080", **labels):
        """Add a constant series of kube-state-metrics about the container."""
        target = CONTAINER | {"job": "kube-state-metrics", "instance": instance}
        return self.add(f"kube_pod_container_{name}", target | labels, dict.fromkeys(self.times, value))

    def add_limits(self, instance="state:8080"):
        self.add_state("resource_limits", 0.1, instance, resource="cpu")
        return self.add_state("resource_limits", 512 * MIB, instance, resource="memory")

    def add_restarts(self, reason):
        """Add the recorded restarts, each after an exit for this reason."""
        started = (samples.values() for labels, samples in self._recorded if labels["__name__"] == STARTED)
        restarts = sorted(set().union(*started))[1:]
        counts = {time: bisect(restarts, time) for time in self.times}
        exits = {time: 1 for time, count in counts.items() if count}
        return self.add(RESTARTS, CONTAINER, counts).add(LAST_EXIT, CONTAINER | {"reason": reason}, exits)

    def add_api_server(self, skipped_count=0, until=END):
        """Add a server whose webhook fails open that often, in the middle of the recording."""
        target = {"job": "apiserver", "service": "kubernetes", "namespace": "default", "instance": "server:443"}
        times = [time for time in self.times if time <= until]
        leases = {time: round(time - times[0]) for time in times}
        self.add("apiserver_request_duration_seconds_count", target | {"verb": "PUT", "resource": "leases"}, leases)
        if skipped_count:
            skipped = {time: skipped_count if time > times[len(times) // 2] else 0 for time in times}
            self.add(FAILED_OPEN, target | {"name": "policy", "type": "validating"}, skipped)
        return self.add("up", target, dict.fromkeys(times, 1))


@contextmanager
def serve(*clusters):
    """Yield the address of a Prometheus that holds these clusters."""
    tool = find_or_leave_out("system")
    lines = [line for cluster in clusters for line in cluster.lines]
    with TemporaryDirectory() as folder:
        create_tsdb(tool, [[*lines, "# EOF\n"]], Path(folder))
        with running(tool, Path(folder)) as address:
            yield address


def analyze(address, options=UNSIMULATED, **selection):
    spec = PrometheusSpec(url=address, **selection)
    return make_report(load_prometheus(spec, END, Setup(), ignore_progress), options)
