"""CPU time that an ongoing incident costs the service.

``python -m benchmarks.incidentcpu``. Two services watch the same simulated operator, with their defaults and in real
time: one through a watcher, and one by scraping. The incident has a backlog, slow writes, an operator that is down, a
rollout and a drain. It takes a quarter of an hour.
"""

import os
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

import httpx

from advisor.analysis.inputs.simulated_operator import make_operator
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.workload import Arrival, Restart, Slowdown, Workload
from advisor.sources.files.workload_file import WorkloadFile
from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import Process
from fakes.service.watching import NAME, ONE_WORKER, WORLD
from lab.runner import PROGRAM

_SCRAPE_SECONDS: Final = 5.0
_BEGIN_SECONDS: Final = 60
_END_SECONDS: Final = 900
_INCIDENT: Final = Workload(
    arrivals=tuple(Arrival(time, f"team-{time % 3}/class-{time}", 12) for time in range(_BEGIN_SECONDS, 840, 2)),
    slowdowns=(Slowdown(8.0, 240.0, 410.0),),
    restarts=(Restart(420.0, 180.0), Restart(690.0, 15.0, replace(ONE_WORKER, concurrency=3))),
    limit_seconds=1e9,
)


class _Service(NamedTuple):
    url: str
    pid: int

    def read_cpu_seconds(self) -> float:
        """Return its own time, and that of the analyses' processes that have ended."""
        ticks = Path(f"/proc/{self.pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()[11:15]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    def describe_work(self) -> str:
        def count(what: str) -> int:
            return len(
                httpx.get(f"{self.url}/api/v1/operators/{NAME}/{what}", trust_env=False, timeout=60).json()[what]
            )

        return f"incidents: {count('incidents')}, reports: {count('reports')}"


@contextmanager
def _serve(watched: str, folder: Path) -> Iterator[_Service]:
    """Run the service for one operator."""
    (port,) = free_ports(1)
    (config := folder / f"{port}.toml").write_text(f'[[operators]]\nname = "{NAME}"\n{watched}\n', encoding="utf-8")
    python, *main = PROGRAM
    options = (f"--config={config}", f"--listen-port={port}", f"--store-path={folder / f'{port}.db'}")
    environ = {"PYTHONPATH": str(ROOT)}
    environ["PYTHONDONTWRITEBYTECODE"] = ""  # the image has bytecode; without it, each analysis compiles the package
    process = Process("the service", (python, *main, "serve", *options), folder / f"{port}.log", environ)
    process.start()
    try:
        yield _Service(f"http://127.0.0.1:{port}", process.pid or 0)
        process.check()
    finally:
        process.stop()


def _play(operator: DemoOperator, sidecar: DemoSidecar, until: float) -> None:
    while time.time() < until:
        operator.catch_up()
        sidecar.read(time.time(), operator.answer(SELECTION))
        time.sleep(_SCRAPE_SECONDS)


def main() -> None:
    """Print the millicores of the service for each source."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        start = time.time()
        simulated = make_operator(
            WorkloadFile(_INCIDENT, WORLD, ONE_WORKER, 1), start, keeps_lines=True, has_details=True
        )
        operator = DemoOperator(NAME, simulated)
        operator.sidecar = sidecar = DemoSidecar(operator, WatchIntervals(scrape_seconds=_SCRAPE_SECONDS))
        stack.callback(operator.end)
        operator.serve()
        operator.go_live()
        sources = {"sidecar": f'sidecar.url = "{sidecar.url}"', "scrapes": f'scrape.urls = ["{operator.url}"]'}
        services = {name: stack.enter_context(_serve(watched, folder)) for name, watched in sources.items()}
        _play(operator, sidecar, start + _BEGIN_SECONDS)
        before = {service: service.read_cpu_seconds() for service in services.values()}
        _play(operator, sidecar, start + _END_SECONDS)
        seconds = _END_SECONDS - _BEGIN_SECONDS
        used = {service: 1000.0 * (service.read_cpu_seconds() - began) / seconds for service, began in before.items()}
        for name, service in services.items():
            print(f"{name}: {used[service]:.1f} millicores ({service.describe_work()})")


if __name__ == "__main__":
    main()
