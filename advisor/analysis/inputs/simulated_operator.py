"""Simulated operators, as a recording or live."""

import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

import msgspec

from advisor.analysis.inputs.loading import Progress, ignore_progress
from advisor.errors import OutputError
from advisor.knowledge.reconcile_programs import FIXED_WORKERS, find_program
from advisor.model.inputs.source_data import Selection
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.metrics import (
    CONTROLLERS,
    Family,
    Labels,
    SimulatedOperator,
    container_families,
    operator_families,
)
from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import Simulation
from advisor.simulator.world.api_client import Admit
from advisor.simulator.world.run_recorder import RunRecorder
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.metrics.openmetrics_writer import GzipLines, SampleSpool
from advisor.sources.metrics.operator_server import Feed

DEFAULT_START = 1_767_225_600.0
"""2026-01-01 00:00 UTC: fixed, so that equal runs give equal bytes."""
_TARGET = (
    ("instance", "kuberay-operator-0:8080"),
    ("job", "kuberay-operator"),
    ("namespace", "kuberay"),
    ("pod", "kuberay-operator-0"),
)
"""Labels that Prometheus adds to each series of the operator, unless it has them."""
_ALL = ("instance",)
_METRICS, _LOG, _OBJECTS, _SETUP = "metrics.om.gz", "operator.log.gz", "objects.jsonl.gz", "setup.json"


@dataclass(frozen=True, slots=True)
class RecordingPlan:
    """How to record a run."""

    interval_seconds: float = 2.0
    start: float = DEFAULT_START  # Unix time at which the run begins
    selection: Selection | None = SELECTION  # the samples to keep; None for all
    has_details: bool = False  # whether object changes have owners and specs, from which all requests can be followed
    # Takes a cluster's key, and returns how much longer than usual one of its Pods takes to start.
    get_pod_delay_ns: Callable[[str], int] | None = None
    admit: Admit | None = None  # delays or refuses requests
    keeps_lines: bool = True  # whether the log and object changes are recorded


def make_operator(
    file: WorkloadFile, start: float, *, keeps_lines: bool = True, has_details: bool = False
) -> SimulatedOperator:
    """Make the operator of a workload file, ready to run from a Unix time on; `RecordingPlan` explains the details."""
    generator = random.Random(file.seed)
    watcher = RunRecorder(start_ms=round(start * 1000), keeps_lines=keeps_lines)
    watcher.objects.has_details = has_details
    operator = SimulatedOperator(Simulation(file.workload, file.settings, file.world, generator), watcher)
    names = (*CONTROLLERS, *sorted(file.settings.gates))
    watcher.leads(0, {name: FIXED_WORKERS.get(name, file.settings.concurrency) for name in names})
    return operator


def get_version(settings: OperatorSettings) -> str:
    """Return the simulated release of KubeRay: the newest with the workload's queue."""
    return "1.8.0" if settings.queue is QueueKind.PRIORITY else "1.6.1"


def make_arguments(settings: OperatorSettings) -> list[str]:
    """Return the operator's command line."""
    programs = (find_program(name) for name in sorted(settings.gates))
    gates = ",".join(f"{program.feature_gate}=true" for program in programs if program is not None)
    return [
        "kuberay-operator",
        f"--reconcile-concurrency={settings.concurrency}",
        f"--qps={settings.qps:g}",
        f"--burst={settings.burst}",
        "--enable-metrics=true",
        "--enable-leader-election=true",
        *([f"--feature-gates={gates}"] if gates else []),
    ]


def record_simulation(
    file: WorkloadFile, folder: Path, plan: RecordingPlan, progress: Progress = ignore_progress
) -> RunResult:
    """Run a workload to its end and write a recording of it to a new or empty folder.

    Raises:
        OutputError: the folder is not empty or cannot be written to; partial files are removed.
    """
    try:
        is_new = not folder.exists()
        folder.mkdir(parents=True, exist_ok=True)
        if any(folder.iterdir()):
            raise OutputError("the folder is not empty", where=str(folder), hint="name a new folder with --out")
        try:
            return _write_recording(file, folder, plan, progress)
        except BaseException:
            with suppress(OSError):
                for name in (_METRICS, _LOG, _OBJECTS, _SETUP):
                    (folder / name).unlink(missing_ok=True)
                if is_new:
                    folder.rmdir()
            raise
    except OSError as error:
        raise OutputError(
            f"cannot be written: {error.strerror}", where=str(folder), hint="check the place and its permissions"
        ) from error


def _write_recording(file: WorkloadFile, folder: Path, plan: RecordingPlan, progress: Progress) -> RunResult:
    operator = make_operator(file, plan.start, keeps_lines=plan.keeps_lines, has_details=plan.has_details)
    simulation, watcher = operator.simulation, operator.watcher
    simulation.clusters.pods.get_delay_ns = plan.get_pod_delay_ns
    if plan.admit is not None:
        simulation.client.limit_admission(plan.admit)
    with (
        closing(SampleSpool(folder / _METRICS)) as spool,
        closing(GzipLines(folder / _LOG)) as log,
        closing(GzipLines(folder / _OBJECTS)) as objects,
    ):
        for _ in operator.looks(to_ns(plan.interval_seconds)):
            now_ns = simulation.engine.now_ns
            progress(f"simulating: {now_ns / 1e9:.0f} s")
            spool.take(watcher.stamps.unix_seconds(now_ns), make_exposition(operator, plan.selection))
            for lines, target in ((watcher.log.lines, log), (watcher.objects.lines, objects)):
                target.write(lines)
                lines.clear()
        progress("sorting samples")
        spool.sort()
    setup = {
        "operator": "kuberay",
        "version": get_version(file.settings),
        "args": make_arguments(file.settings),
        "simulated": True,
        "start": watcher.stamps.unix_seconds(0),
        "end": watcher.stamps.unix_seconds(simulation.engine.now_ns),
        "scrape_interval_seconds": plan.interval_seconds,
    }
    (folder / _SETUP).write_bytes(msgspec.json.format(msgspec.json.encode(setup), indent=1) + b"\n")
    return simulation.result()


def make_exposition(operator: SimulatedOperator, selection: Selection | None) -> Exposition:
    """Scrape the operator and its container's metrics, with the labels that Prometheus adds."""
    own, container = list(operator_families(operator)), list(container_families(operator))
    samples = [
        *(Sample(name, _with_target(labels), value) for name, labels, value in _select(own, selection)),
        Sample("up", _TARGET, float(operator.is_up)),
        *(Sample(*sample) for family in container for sample in family.samples),
    ]
    types = {family.name: family.kind for family in (*own, *container)} | {"up": "gauge"}
    return Exposition(samples, types, 0, ended=True)


def scrape_operator(operator: SimulatedOperator, selection: Selection, instance: str) -> Exposition:
    """Scrape the running operator's own endpoint without writing and parsing its text."""
    families, summed = list(operator_families(operator)), selection.aggregated
    samples = [
        Sample(name, _with_instance(labels, instance) if "instance" in summed.get(name, _ALL) else labels, value)
        for name, labels, value in _select(families, selection)
    ]
    return Exposition(samples, {family.name: family.kind for family in families if family.samples}, 0, ended=True)


@lru_cache(maxsize=4096)
def _with_instance(labels: Labels, instance: str) -> Labels:
    return tuple(sorted((*labels, ("instance", instance))))


@lru_cache(maxsize=4096)
def _with_target(labels: Labels) -> Labels:
    own = {label for label, _ in labels}
    return tuple(sorted((*labels, *((label, value) for label, value in _TARGET if label not in own))))


def _select(families: Iterable[Family], selection: Selection | None) -> Iterator[tuple[str, Labels, float]]:
    """Return the selected samples; those of single objects are summed."""
    for family in families:
        kept = None if selection is None else selection.aggregated.get(family.name)
        if kept is None:
            yield from [sample for sample in family.samples if selection is None or sample.name in selection.names]
            continue
        sums: dict[Labels, float] = {}
        for sample in family.samples:
            shown = tuple([label for label in sample.labels if label[0] in kept])
            sums[shown] = sums.get(shown, 0.0) + sample.value
        for labels, value in sums.items():
            # The labels of single objects, and so their namespaces, are gone.
            yield family.name, labels, value


_SLICE_NS = 100_000_000
_MAX_CATCH_UP_SECONDS = 0.2


class LiveOperator:
    """Runs an operator at a multiple of a clock's pace; after its workload it idles. Thread-safe."""

    def __init__(
        self, operator: SimulatedOperator, pace: float = 1.0, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.log = Feed()
        self.objects = Feed()
        self._operator = operator
        self._pace = pace
        self._clock = clock
        self._begin = clock() - operator.simulation.engine.now_ns / 1e9 / pace
        self._lock = threading.Lock()
        with self._lock:
            self._publish()

    @property
    def seconds(self) -> float:
        """Virtual seconds since the start."""
        return self._operator.simulation.engine.now_ns / 1e9

    @property
    def is_over(self) -> bool:
        """Whether the workload has ended."""
        with self._lock:
            return self._operator.is_over

    def catch_up(self) -> float:
        """Advance towards the clock for a moment; return the virtual seconds still missing."""
        with self._lock:
            return self._catch_up()

    def metrics(self) -> list[Family]:
        """Return the current metrics of the operator's endpoint; nothing while it is down."""
        with self._lock:
            self._catch_up()
            return list(operator_families(self._operator))

    def scrape(self, selection: Selection, instance: str) -> Exposition | None:
        """Scrape its endpoint without text, see `scrape_operator`; None while it is down."""
        with self._lock:
            self._catch_up()
            return scrape_operator(self._operator, selection, instance) if self._operator.is_up else None

    def container_metrics(self) -> list[Family]:
        """Return the current metrics about its container; nothing while there is none."""
        with self._lock:
            self._catch_up()
            return list(container_families(self._operator))

    def _catch_up(self) -> float:
        engine = self._operator.simulation.engine
        began = self._clock()
        target_ns = to_ns((began - self._begin) * self._pace)
        # In steps, so that other threads do not wait long if it cannot keep up.
        while engine.now_ns < target_ns:
            self._operator.live(min(target_ns, engine.now_ns + _SLICE_NS))
            if self._clock() - began > _MAX_CATCH_UP_SECONDS:
                break
        self._publish()
        return max(0.0, (target_ns - engine.now_ns) / 1e9)

    def _publish(self) -> None:
        watcher = self._operator.watcher
        for lines, feed in ((watcher.log.lines, self.log), (watcher.objects.lines, self.objects)):
            feed.add(lines)
            lines.clear()
