"""One run: the real watcher and service, with the chart's values, beside the scripted operator."""

import os
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import httpx
import msgspec

from advisor.delay.measure import CALM_SECONDS
from benchmarks.scale.scripted_operator import NAMESPACE, Load, ScriptedOperator
from benchmarks.scale.stand_in import StandIn
from fakes.http.servers import Handler, answer, serving
from fakes.kubernetes.api_server import served, write_kubeconfig
from fakes.kubernetes.operator_cluster import POD
from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import Process, run_command, wait_until
from fakes.sidecar.processes import samples, value
from lab.cgroup import make_container
from lab.runner import PROGRAM
from lab.sidecar_run import read_footprint

LEAD_SECONDS: Final = 6.0
SETTLE_SECONDS: Final = 6.0
_STEADY_SECONDS: Final = 12.0
_TIMEOUT_SECONDS: Final = 120.0
_REPEATED_ANALYSIS_COUNT: Final = 4


class Setup(NamedTuple):
    """What a run varies besides its loads."""

    values: Mapping[str, str]
    served_per_second: float
    cpu_limit_cores: float | None
    is_analysis_repeated: bool


class Analysis(msgspec.Struct):
    """One analysis; it counts all requests, and the late ones."""

    cpu_seconds: float
    peak_mib: float
    counts: tuple[int, int]
    headline: str


class Result(NamedTuple):
    """What a run has measured; counts are those of all requests, and of the late ones."""

    watcher_counts: tuple[int, int]
    recorded_late: int
    watcher_cpu_seconds: float  # until the last object is ready
    steady_cores: float  # after that
    watcher_mib: float
    service_mib: float  # without its analyses
    behind_seconds: float
    log_lag_seconds: float
    failed_checks: list[str]
    analyses: list[Analysis]


class Program(NamedTuple):
    """A running watcher or service."""

    url: str
    pid: int

    def read(self, path: str) -> httpx.Response:
        """Return its answer for a path."""
        return httpx.get(self.url + path, trust_env=False, timeout=_TIMEOUT_SECONDS).raise_for_status()

    def read_cpu_seconds(self) -> float:
        """Return the CPU time that it has used so far."""
        return read_footprint(self.pid)["cpu_seconds"]


def measure(loads: Sequence[Load], setup: Setup) -> Result:
    """Run the loads one after the other."""
    api = StandIn()
    operator = ScriptedOperator(api, setup.served_per_second)
    with TemporaryDirectory() as folder, _install(api, operator, setup, Path(folder)) as (watcher, service):
        began = watcher.read_cpu_seconds()
        for load in loads:
            time.sleep(operator.plan(load) + SETTLE_SECONDS - time.time())
        loaded = watcher.read_cpu_seconds()
        time.sleep(_STEADY_SECONDS)
        steady_cores = (watcher.read_cpu_seconds() - loaded) / _STEADY_SECONDS
        metrics = samples(watcher.url)

        def total(name: str) -> int:
            return round(sum(number for _, number in metrics.get(f"kuberay_advisor_{name}", ())))

        if setup.is_analysis_repeated:  # a load is sized when its incident is over
            time.sleep(CALM_SECONDS - _STEADY_SECONDS)
        analyses = _analyse(watcher.url, _REPEATED_ANALYSIS_COUNT if setup.is_analysis_repeated else 1)
        incidents = service.read("/api/v1/operators/kuberay/incidents").json()["incidents"]
        checks = watcher.read("/v1/checks").json()
        return Result(
            watcher_counts=(total("request_delay_seconds_count"), total("overdue_requests_total")),
            recorded_late=sum(incident["request_count"] or 0 for incident in incidents),
            watcher_cpu_seconds=loaded - began,
            steady_cores=steady_cores,
            watcher_mib=read_footprint(watcher.pid)["peak_mib"],
            service_mib=read_footprint(service.pid)["peak_mib"],
            behind_seconds=total("sidecar_behind_seconds_total"),
            log_lag_seconds=total("sidecar_log_lag_seconds"),
            failed_checks=[f"{check['text']} {check['fix']}" for check in checks if check["outcome"] == "failed"],
            analyses=analyses,
        )


def _analyse(url: str, count: int) -> list[Analysis]:
    command = (sys.executable, "-P", str(Path(__file__).with_name("analyses.py")), url, str(count))
    return msgspec.json.Decoder(Analysis).decode_lines(run_command(command, environ={"PYTHONPATH": str(ROOT)}))


def _start(stack: ExitStack, process: Process, port: int) -> Program:
    process.start()
    stack.callback(process.stop)
    stack.callback(process.check)
    return Program(f"http://127.0.0.1:{port}", process.pid or 0)


def start_watcher(
    stack: ExitStack,
    api: StandIn,
    operator: ScriptedOperator,
    values: Mapping[str, str],
    folder: Path,
    *,
    checkout: Path = ROOT,
    enter: Sequence[Path] = (),
) -> Program:
    """Serve the stand-in and the operator's metrics, and start a checkout's watcher on them; all end with the stack."""

    def send_metrics(handler: Handler) -> None:
        answer(operator.format_metrics())(handler)

    metrics = stack.enter_context(serving(send_metrics))
    kubeconfig = write_kubeconfig(folder / "kubeconfig", stack.enter_context(served(api)))
    (port,) = free_ports(1)
    command = (
        *(*PROGRAM, "sidecar", f"--listen=127.0.0.1:{port}", f"--kubeconfig={kubeconfig}"),
        *(f"--operator-metrics={metrics.url}", f"--log-pod={NAMESPACE}/{POD}"),
        *(f"--cpu-budget={values['watcher.cpuBudget']}", f"--memory-limit={values['watcher.memoryLimit']}"),
    )
    # Without PYTHONSAFEPATH, the package of the working directory would come first.
    environ = {"PYTHONPATH": str(checkout), "PYTHONSAFEPATH": "1"}
    watcher = _start(stack, Process("sidecar", command, folder / "sidecar.log", environ, enter), port)
    wait_until("the watcher", lambda: value(watcher.url, "kuberay_advisor_waiting_requests") == 0, _TIMEOUT_SECONDS)
    return watcher


@contextmanager
def _install(api: StandIn, operator: ScriptedOperator, setup: Setup, folder: Path) -> Iterator[tuple[Program, Program]]:
    """Yield the watcher and the service, once the operator has been scraped twice."""
    with ExitStack() as stack:
        container = make_container(f"kuberay-scale-{os.getpid()}")
        stack.callback(container.remove)
        watcher = start_watcher(stack, api, operator, setup.values, folder, enter=container.entrances())
        container.limit_cpu(setup.cpu_limit_cores)
        (config := folder / "advisor.toml").write_text(
            f'[[operators]]\nname = "kuberay"\nsidecar.url = "{watcher.url}"\n'
        )
        (service_port,) = free_ports(1)
        options = (f"--config={config}", f"--listen-port={service_port}", f"--store-path={folder / 'history.db'}")
        service = _start(stack, Process("serve", (*PROGRAM, "serve", *options), folder / "serve.log"), service_port)
        stop = threading.Event()
        stack.callback(stop.set)
        threading.Thread(target=operator.run, args=(stop,), daemon=True).start()
        time.sleep(LEAD_SECONDS)
        yield watcher, service
