"""Compare the sidecar's shadow queue with a real operator's metrics, over a burst and a restart."""

import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import httpx
from prometheus_client.parser import text_string_to_metric_families

from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from lab.laboratory import Laboratory
from lab.load import take_step
from lab.operator import Operator
from lab.scenario import Create, Faults, OperatorSettings, Part, Rule, Step

_START_SECONDS: Final = 60.0
_HOLD_SECONDS: Final = 4.0
"""The sidecar's metrics lag, because it waits for late log lines and events."""
_CONTROLLER: Final = "raycluster"
_PROGRAM: Final = "from advisor.cli import main; main()"


@dataclass(frozen=True, slots=True)
class Phase:
    """Measurements of one phase.

    Attributes:
        name: the phase.
        depth_peak: the operator's own largest depth, by priority.
        depth_error_mean: mean of the absolute difference of both depths, by priority.
        reconciles: reconciles by the operator's own count, and by the sidecar's.
        wait_mean_seconds: mean queue wait, likewise.
    """

    name: str
    depth_peak: dict[str, float] = field(default_factory=dict)
    depth_error_mean: dict[str, float] = field(default_factory=dict)
    reconciles: tuple[float, float] = (0.0, 0.0)
    wait_mean_seconds: tuple[float, float] = (0.0, 0.0)


class _Reader:
    """Scrapes the operator and the sidecar during a phase."""

    def __init__(self, operator: Operator, address: str) -> None:
        self._operator = operator.metrics
        self._address = address
        self.depths: dict[str, list[float]] = {}
        self.errors: dict[str, list[float]] = {}

    def read_until(self, stop: threading.Event) -> None:
        """Scrape about once per second until ``stop`` is set."""
        while not stop.wait(1.0):
            self.scrape()

    def take_samples(self) -> tuple[dict[str, list[float]], dict[str, list[float]]]:
        """Return and reset the collected depths and errors."""
        depths, errors, self.depths, self.errors = self.depths, self.errors, {}, {}
        return depths, errors

    def scrape(self) -> None:
        """Scrape the operator's queue depth and the sidecar's depth error."""
        own = samples(self._operator)
        for labels, value in own.get("workqueue_depth", ()):
            if labels["controller"] == _CONTROLLER:
                self.depths.setdefault(labels["priority"], []).append(value)
        for labels, value in samples(self._address).get("kuberay_advisor_shadow_depth_error", ()):
            if labels["controller"] == _CONTROLLER:
                self.errors.setdefault(labels["priority"], []).append(abs(value))

    def totals(self) -> tuple[dict[str, float], dict[str, float]]:
        """Return the operator's and the sidecar's reconciles, dequeues and queue wait."""
        own, mine = samples(self._operator), samples(self._address)
        return (
            {
                "reconciles": _sum(own, "controller_runtime_reconcile_total"),
                "gets": _sum(own, "workqueue_queue_duration_seconds_count"),
                "wait": _sum(own, "workqueue_queue_duration_seconds_sum"),
            },
            {
                "reconciles": _sum(mine, "kuberay_advisor_reconcile_total"),
                "gets": _sum(mine, "kuberay_advisor_workqueue_queue_duration_seconds_count"),
                "wait": _sum(mine, "kuberay_advisor_workqueue_queue_duration_seconds_sum"),
            },
        )


def run_sidecar(lab: Laboratory, say: Callable[[str], None]) -> list[Phase]:
    """Run the burst and restart phases, and return their measurements.

    Raises:
        LabError: a part does not start, or a cluster does not become ready.
    """
    lab.plane.set_faults(Faults(rules=(Rule(methods=("POST", "PUT", "PATCH"), delay_ms=25.0),)))
    operator = lab.start_operator(OperatorSettings(concurrency=1))
    with sidecar(lab, operator, "--scrape-interval", "1s", "--operator-cpu-limit", "2", "--cpu-budget", "1") as address:
        reader = _Reader(operator, address)
        say("a burst of 60 RayClusters")
        burst = _phase("burst", reader, lambda: _burst(lab))
        say("a restart of the operator")
        restart = _phase("restart", reader, lambda: _restart(lab, operator), restarted=True)
    return [burst, restart]


@contextmanager
def sidecar(lab: Laboratory, operator: Operator, *options: str) -> Iterator[str]:
    """Run the sidecar beside an operator, and yield its metrics URL.

    Raises:
        LabError: it does not start.
    """
    (port,) = free_ports(1)
    address = f"http://127.0.0.1:{port}/metrics"
    command = (
        *(sys.executable, "-c", _PROGRAM, "sidecar", "--operator-metrics", operator.metrics),
        *("--log-file", str(operator.log), "--kubeconfig", str(lab.plane.kubeconfig), "--listen", f"127.0.0.1:{port}"),
        *options,
    )
    process = lab.plane.processes.start(Process("sidecar", command, lab.folder / "sidecar.log"))

    def is_up() -> bool:
        process.check()
        return 'kuberay_advisor_sidecar_scrapes_total{outcome="ok"}' in _text(address)

    try:
        wait_until("the sidecar", is_up, _START_SECONDS)
        yield address
    finally:
        lab.plane.processes.stop("sidecar")


def _burst(lab: Laboratory) -> None:
    take_step(lab, Step(create=Create(count=60, workers=3, namespaces=("team-a", "team-b"))))
    wait_until("the clusters", lab.cluster.all_ready, 180.0, pause=1.0)
    time.sleep(4.0)


def _restart(lab: Laboratory, operator: Operator) -> None:
    # Slow the operator down, so that scrapes see the backlog of the initial list.
    lab.container.limit_cpu(0.15)
    take_step(lab, Step(part=Part(name="operator", do="restart")))
    # Its controllers start once the previous process's lease has expired.
    wait_until("the operator to lead", lambda: operator.exposes("controller_runtime_max_concurrent"), 90.0)
    time.sleep(8.0)


def _phase(name: str, reader: _Reader, what: Callable[[], None], *, restarted: bool = False) -> Phase:
    own_before, mine_before = reader.totals()
    if restarted:
        own_before = dict.fromkeys(own_before, 0.0)
    stop = threading.Event()
    thread = threading.Thread(target=reader.read_until, args=(stop,), daemon=True)
    thread.start()
    try:
        what()
        time.sleep(_HOLD_SECONDS)
    finally:
        stop.set()
        thread.join()
    own, mine = (
        {key: after[key] - before[key] for key in after}
        for after, before in zip(reader.totals(), (own_before, mine_before), strict=True)
    )
    depths, errors = reader.take_samples()
    return Phase(
        name=name,
        depth_peak={label: max(values) for label, values in depths.items()},
        depth_error_mean={label: sum(values) / len(values) for label, values in errors.items()},
        reconciles=(own["reconciles"], mine["reconciles"]),
        wait_mean_seconds=(own["wait"] / max(1.0, own["gets"]), mine["wait"] / max(1.0, mine["gets"])),
    )


def _text(address: str) -> str:
    try:
        return httpx.get(address, trust_env=False, timeout=5.0).text
    except httpx.HTTPError:
        return ""


def samples(address: str) -> dict[str, list[tuple[dict[str, str], float]]]:
    """Return labels and values by metric name; empty if the scrape fails."""
    found: dict[str, list[tuple[dict[str, str], float]]] = {}
    for family in text_string_to_metric_families(_text(address)):
        for sample in family.samples:
            found.setdefault(sample.name, []).append((sample.labels, sample.value))
    return found


def _sum(found: dict[str, list[tuple[dict[str, str], float]]], name: str) -> float:
    return sum(value for labels, value in found.get(name, ()) if labels.get("controller") == _CONTROLLER)


def read_footprint(pid: int) -> dict[str, float]:
    """Return the peak memory of a process in MiB, and the CPU time that it has used in seconds."""
    peak_kib = int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0])
    user_ticks, system_ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    cpu_seconds = (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")
    return {"peak_mib": peak_kib / 1024, "cpu_seconds": cpu_seconds}
