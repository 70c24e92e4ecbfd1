import gzip
import re
import threading
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector

from advisor.sidecar.export.metric_families import ALL
from advisor.sidecar.runtime.driver import Driver
from advisor.sidecar.runtime.metrics import (
    ADDS,
    QUEUE_DURATION,
    ControllerSnapshot,
    Families,
    HistogramSnapshot,
    add_controller,
)
from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import ControllerLoop, Work
from advisor.simulator.queueing.outcome import SUCCESS, Failure, ReconcileOutcome
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import AddOptions
from tests.sidecar.runtime.running_driver import running
from tests.support import Golden

MILLISECOND = 1_000_000
SECOND = 1_000_000_000


@dataclass
class Controller:
    """A controller in virtual time."""

    name: str
    queue: PriorityQueue | ClassicQueue
    workers: int = 2
    now_ns: int = 0

    def __post_init__(self) -> None:
        self.loop = ControllerLoop(self.name, self.queue, self.workers)
        self.loop.start_workers(0)

    def add(self, *keys: str, **options: int) -> None:
        self.queue.add(self.now_ns, AddOptions(**options), *keys)

    def begin(self) -> Work:
        work = self.loop.begin(self.now_ns, self.queue.handoffs.popleft())
        assert work is not None
        return work

    def end(self, work: Work, outcome: ReconcileOutcome = SUCCESS) -> None:
        self.loop.finish(self.now_ns, work, outcome)

    def run(self, *, took_ns: int, outcome: ReconcileOutcome = SUCCESS) -> None:
        work = self.begin()
        self.now_ns += took_ns
        self.end(work, outcome)

    def snapshot(self) -> ControllerSnapshot:
        return ControllerSnapshot.take(self.loop)


def make_busy_controller() -> Controller:
    """Build a priority-queue controller with varied outcomes and keys in every state."""
    controller = Controller("advisor-raycluster", PriorityQueue())
    controller.add("ns/a", "ns/b", priority=-100)
    controller.run(took_ns=30 * MILLISECOND)
    controller.run(took_ns=700 * MILLISECOND, outcome=ReconcileOutcome(failure=Failure.RETRIABLE))
    controller.add("ns/c")
    controller.run(took_ns=2 * SECOND, outcome=ReconcileOutcome(requeue_after_ns=300 * SECOND, timed_out=True))
    # The retry of ns/b was due meanwhile.
    controller.run(took_ns=MILLISECOND, outcome=ReconcileOutcome(failure=Failure.TERMINAL))
    controller.add("ns/d", "ns/e", "ns/f", "ns/g")
    controller.run(took_ns=5 * MILLISECOND, outcome=ReconcileOutcome(failure=Failure.PANIC))
    controller.begin()
    controller.begin()
    controller.now_ns += 50 * MILLISECOND
    controller.add("ns/e", "ns/h")
    controller.add("ns/g", after_ns=SECOND)
    controller.add("ns/i", after_ns=20 * SECOND)
    controller.queue.refresh_unfinished(controller.now_ns)
    controller.now_ns += 250 * MILLISECOND
    controller.queue.tick(controller.now_ns)
    return controller


def make_classic_controller() -> Controller:
    controller = Controller("advisor-rayjob", ClassicQueue(), workers=1)
    controller.add("ns/a", "ns/b", "cluster-scoped")
    controller.run(took_ns=123_456_789)
    controller.begin()
    controller.add("ns/b")
    controller.add("ns/x", after_ns=7 * SECOND)
    controller.now_ns += SECOND
    return controller


class Exposition(Collector):
    """Collects metrics from one snapshot of each controller."""

    def __init__(self, *controllers: Controller | Driver) -> None:
        self.controllers = controllers

    def collect(self) -> Iterator[Metric]:
        families = Families(ALL)
        for controller in self.controllers:
            add_controller(families, controller.snapshot())
        return iter(families)


def scrape_metrics(*controllers: Controller | Driver) -> str:
    registry = CollectorRegistry()
    registry.register(Exposition(*controllers))
    return generate_latest(registry).decode()


def values(text: str) -> dict[str, float]:
    """Parse a scrape into values keyed by sample name and labels."""
    lines = (line.rpartition(" ") for line in text.splitlines() if not line.startswith("#"))
    return {key: float(value) for key, _, value in lines}


def test_busy_controller_matches_golden_exposition(golden: Golden) -> None:
    golden.check("runtime/metrics.txt", scrape_metrics(make_busy_controller(), make_classic_controller()))


def test_idle_controller_matches_golden_exposition(golden: Golden) -> None:
    idle = [Controller("advisor-raycluster", PriorityQueue()), Controller("advisor-rayjob", ClassicQueue())]
    golden.check("runtime/idle.txt", scrape_metrics(*idle))


def series_shapes(lines: Iterable[str]) -> dict[str, set[tuple[str, ...]]]:
    """Return label names and `le` values per series, omitting scrape target labels."""
    scrape = {"instance", "job", "namespace", "pod"}
    shapes: dict[str, set[tuple[str, ...]]] = {}
    for line in lines:
        if line.startswith(("workqueue_", "controller_runtime_")):
            labels = dict(re.findall(r'(\w+)="([^"]*)"', line))
            shape = (*sorted(labels.keys() - scrape), labels.get("le", ""))
            shapes.setdefault(line.partition("{")[0], set()).add(shape)
    return shapes


def test_series_match_recorded_kuberay_1_7(shared: Path) -> None:
    with gzip.open(shared / "recordings" / "throttled-client" / "metrics.om.gz", "rt", encoding="utf-8") as file:
        recorded = series_shapes(file)
    for name in [name for name in recorded if "webhook" in name]:
        del recorded[name]
    assert series_shapes(scrape_metrics(make_busy_controller()).splitlines()) == recorded


def test_depth_and_error_counters_are_consistent() -> None:
    found = values(scrape_metrics(make_busy_controller()))
    queue, own = 'controller="advisor-raycluster",name="advisor-raycluster"', 'controller="advisor-raycluster"'
    depth = sum(value for key, value in found.items() if key.startswith("workqueue_depth"))
    handed_out = found[f"workqueue_queue_duration_seconds_count{{{queue}}}"]
    assert found[f"workqueue_adds_total{{{queue}}}"] - handed_out == depth
    errors = found[f"controller_runtime_reconcile_errors_total{{{own}}}"]
    assert found[f'controller_runtime_reconcile_total{{{own},result="error"}}'] == errors == 3


def test_bucket_bounds_are_formatted_as_in_go() -> None:
    text = scrape_metrics(make_busy_controller())
    bounds = re.findall(r'workqueue_work_duration_seconds_bucket\{.*le="([^"]*)"', text)
    assert bounds == [
        *("1e-08", "1e-07", "1e-06", "9.999999999999999e-06", "9.999999999999999e-05", "0.001", "0.01", "0.1"),
        *("1", "10", "100", "1000", "+Inf"),
    ]
    bounds = re.findall(r'controller_runtime_reconcile_time_seconds_bucket\{.*le="([^"]*)"', text)
    assert (len(bounds), bounds[:3], bounds[17:19], bounds[-2:]) == (
        41,
        ["0.005", "0.01", "0.025"],
        ["1", "1.25"],
        ["60", "+Inf"],
    )


def test_scrape_during_reconciles_is_consistent() -> None:
    with running(Driver("x", lambda _: 1e-6, workers=2)) as driver:
        driver.add(*(f"k{number}" for number in range(10)))
        for _ in range(20):
            found = values(scrape_metrics(driver))
            adds = found['workqueue_adds_total{controller="x",name="x"}']
            gets = found['workqueue_queue_duration_seconds_count{controller="x",name="x"}']
            depth = sum(value for key, value in found.items() if key.startswith("workqueue_depth"))
            assert adds - gets == depth
            done = sum(value for key, value in found.items() if key.startswith("controller_runtime_reconcile_total"))
            assert done == found['workqueue_work_duration_seconds_count{controller="x",name="x"}']
            threading.Event().wait(0.002)


def test_sample_of_wrong_type_is_rejected() -> None:
    families = Families(ALL)
    with pytest.raises(TypeError, match="workqueue_queue_duration_seconds is a histogram"):
        families.add(QUEUE_DURATION, ("x", "x"), 1.0)
    with pytest.raises(TypeError, match=r"^workqueue_adds_total "):
        families.observe(ADDS, ("x", "x"), HistogramSnapshot((), (0,), 0))
