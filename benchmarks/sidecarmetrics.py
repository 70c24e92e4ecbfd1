"""The sidecar's response to a scrape, compared with prometheus_client's metric objects with the same series.

``python -m benchmarks.sidecarmetrics [RUNS]``. The input is the largest within the limit of series: three KubeRay
controllers with two priorities, twenty keys, three controllers of the sidecar. The second line has twice the
controllers, so that series are dropped. One thread; times are CPU time.
"""

import gc
import statistics
import sys
import time
from collections.abc import Callable

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, disable_created_metrics, generate_latest
from prometheus_client.metrics_core import Metric

from advisor.sidecar.export.metric_families import ALL
from advisor.sidecar.export.metrics_collector import SidecarCollector, SidecarView, make_families
from fakes.sidecar.views import KUBERAY, worst_case

RUNS = 50
_MANY = (*KUBERAY, "raycronjob", "networkpolicy", "raycluster-mtls")


def library_registry(view: SidecarView) -> CollectorRegistry:
    """Return a registry with the same series as objects of prometheus_client."""
    disable_created_metrics()  # type: ignore[no-untyped-call] # the library has no types for it
    registry = CollectorRegistry()
    labels = {family.empty().name: family.labels for family in ALL}
    for metric in make_families(view):
        names = labels[metric.name]
        if metric.type == "histogram":
            _histogram(metric, names, registry)
            continue
        made = (Counter if metric.type == "counter" else Gauge)(
            metric.name, metric.documentation, names, registry=registry
        )
        for sample in metric.samples:
            child = made.labels(**sample.labels) if names else made
            child.inc(sample.value)
    return registry


def _histogram(metric: Metric, names: tuple[str, ...], registry: CollectorRegistry) -> None:
    bounds = sorted({float(sample.labels["le"]) for sample in metric.samples if "le" in sample.labels})
    # prometheus_client rejects a histogram with one bucket.
    buckets = bounds if len(bounds) > 1 else (1.0, *bounds)
    made = Histogram(metric.name, metric.documentation, names, registry=registry, buckets=buckets)
    for sample in metric.samples:
        if sample.name.endswith("_count"):
            child = made.labels(**sample.labels)
            for _ in range(int(sample.value)):
                child.observe(bounds[0])


def seconds_of(action: Callable[[], object], runs: int) -> float:
    """Return the median CPU time of an action."""
    times = []
    for _ in range(runs):
        gc.collect()
        began = time.process_time()
        action()
        times.append(time.process_time() - began)
    return statistics.median(times)


def print_answers(runs: int) -> None:
    """Print the time of a response, and that of prometheus_client."""
    view, large = worst_case(), worst_case(_MANY)
    library = library_registry(view)
    registry, dropping = CollectorRegistry(), CollectorRegistry()
    registry.register(SidecarCollector(lambda: view))
    dropping.register(SidecarCollector(lambda: large))
    rows = {
        "the sidecar's answer": seconds_of(lambda: generate_latest(registry), runs),
        "with series to be dropped": seconds_of(lambda: generate_latest(dropping), runs),
        "prometheus_client's objects": seconds_of(lambda: generate_latest(library), runs),
    }
    print(
        f"{runs} runs, medians; {make_families(view).series} series, at most "
        f"{make_families(large).series} of the larger view"
    )
    theirs = rows["prometheus_client's objects"]
    for name, seconds in rows.items():
        print(f"{name:30} {seconds * 1e3:7.2f} ms  ratio {seconds / theirs:5.2f}")


def main() -> None:
    """Measure and print all."""
    print_answers(int(sys.argv[1]) if len(sys.argv) > 1 else RUNS)


if __name__ == "__main__":
    main()
