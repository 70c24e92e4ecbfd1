"""CPU time that an ongoing incident costs the service, beside the service of an earlier commit.

``python -m benchmarks.incidentcpu``. Both watch the same simulated operator at the same time, with their defaults and
in real time, once through a sidecar and once by scraping. The incident has a backlog, slow writes, an operator that is
down, a rollout and a drain. It takes a quarter of an hour.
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
from benchmarks.regret.earlier_advisor import extract_earlier
from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import Process
from fakes.service.watching import NAME, ONE_WORKER, WORLD
from lab.runner import PROGRAM

_EARLIER: Final = "01e563f"
"""The last commit at which an incident had one cause."""
_TARGET_RATIO: Final = 1.5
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
def _serve(source: Path, watched: str, folder: Path) -> Iterator[_Service]:
    """Run the service of a source tree for one operator."""
    (port,) = free_ports(1)
    (config := folder / f"{port}.toml").write_text(f'[[operators]]\nname = "{NAME}"\n{watched}\n', encoding="utf-8")
    python, *main = PROGRAM
    options = (f"--config={config}", f"--listen-port={port}", f"--store-path={folder / f'{port}.db'}")
    # Also the analyses' processes must not find the package in the working directory.
    environ = {"PYTHONPATH": str(source), "PYTHONSAFEPATH": "1"}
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
    """Print the millicores of both services for each source, and their ratio."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        trees = (ROOT, extract_earlier(folder, _EARLIER))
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
        pairs = {
            name: [stack.enter_context(_serve(tree, watched, folder)) for tree in trees]
            for name, watched in sources.items()
        }
        _play(operator, sidecar, start + _BEGIN_SECONDS)
        before = {service: service.read_cpu_seconds() for pair in pairs.values() for service in pair}
        _play(operator, sidecar, start + _END_SECONDS)
        seconds = _END_SECONDS - _BEGIN_SECONDS
        used = {service: 1000.0 * (service.read_cpu_seconds() - began) / seconds for service, began in before.items()}
        for name, (ours, theirs) in pairs.items():
            print(f"{name}: {used[ours]:.1f} millicores ({ours.describe_work()})")
            print(f"  {_EARLIER}: {used[theirs]:.1f} millicores ({theirs.describe_work()})")
            print(f"  ratio {used[ours] / used[theirs]:.2f}; the target is {_TARGET_RATIO}")


if __name__ == "__main__":
    main()
