"""Memory of the watcher and the service on a platform where 10,000 objects come and go each day.

``python -m benchmarks.churn {log,no-log,service} [DAYS]``. Time is virtual. The watcher's core runs for 30 days, with
or without the operator's log. The service runs for three days with a retention of six hours, and reads a watcher in
another process. The baseline is the same process after a third of the time, when its bounded histories are full.
"""

import argparse
import gc
import multiprocessing
import sys
import tempfile
import threading
from collections.abc import Iterable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Final

import httpx

from advisor.service.configuration.settings import load_config
from advisor.sidecar.export.metrics_collector import SidecarCollector
from advisor.sidecar.export.server import ServedData, Server
from advisor.sidecar.process import resident_bytes
from fakes.kubernetes.objects import NOW
from fakes.sidecar.churning import ChurningSidecar
from lab.shift.replay import serve_virtually

_HOUR_SECONDS: Final = 3600
_DAY_SECONDS: Final = 24 * _HOUR_SECONDS
_STEP_SECONDS: Final = 120
_MAX_GROWTH: Final = 1.05
_CONFIG: Final = """
[schedule]
interval = "2h"
check = "2m"

[store]
keep_each_report = "2h"
keep_reports = "6h"
keep_failures = "6h"
keep_samples = "6h"

[policy]
most_simulated_pods = 0

[[operators]]
name = "churn"
sidecar.url = "http://127.0.0.1:{port}"
sidecar.interval = "10m"
"""


def _run_watcher(days: int, *, has_log: bool) -> Iterator[tuple[float, str]]:
    """Yield after each day."""
    sidecar = ChurningSidecar(has_log=has_log)
    for hour in range(1, 24 * days + 1):
        sidecar.run_until(NOW + hour * _HOUR_SECONDS)
        sidecar.data.view(sidecar.now)
        if hour % 24 == 0:
            yield hour / 24, f"{sidecar.job_count:,} jobs"


def _serve_watcher(parent: Connection) -> None:
    """Send the port of a watcher, then bring it to each time that the parent sends."""
    sidecar, now = ChurningSidecar(has_log=True), NOW
    served = ServedData(
        registry=SidecarCollector(lambda: sidecar.data.view(now)),
        held=sidecar.data.held(lambda: None),
        is_alive=lambda: True,
        is_ready=lambda: True,
        list_requests=lambda since: sidecar.data.list_recent(now, since),
    )
    server = Server("127.0.0.1", 0, served)
    threading.Thread(target=server.run, args=(threading.Event(),), daemon=True).start()
    parent.send(server.port)
    while True:
        now = parent.recv()
        sidecar.run_until(now)
        parent.send(None)


def _run_service(days: int) -> Iterator[tuple[float, str]]:
    """Yield after each quarter of a day."""
    watcher, own_end = multiprocessing.Pipe()
    multiprocessing.get_context("spawn").Process(target=_serve_watcher, args=(own_end,), daemon=True).start()
    with tempfile.TemporaryDirectory() as folder:
        path, history = Path(folder, "advisor.toml"), Path(folder, "history.db")
        path.write_text(_CONFIG.format(port=watcher.recv()), encoding="utf-8")
        config = load_config(path, {}, {"listen.port": 0, "store.path": str(history), "whatif.at_a_time": 0})
        with (
            serve_virtually(config, NOW, []) as (advisor, clock),
            httpx.Client(base_url=advisor.address, trust_env=False, timeout=None) as client,  # noqa: S113
        ):
            for seconds in range(_STEP_SECONDS, days * _DAY_SECONDS + 1, _STEP_SECONDS):
                watcher.send(NOW + seconds)
                watcher.recv()
                clock.advance(NOW + seconds)
                if seconds % (_DAY_SECONDS // 4) == 0:
                    for page in ("/", "/metrics", "/objects"):
                        client.get(page, follow_redirects=True).raise_for_status()
                    counted = sum(
                        day.request_count or 0 for day in advisor.store.record.list_days("churn", NOW + seconds)
                    )
                    yield seconds / _DAY_SECONDS, f"{counted:,} requests in a history of {history.stat().st_size:,} B"


def _report(steps: Iterable[tuple[float, str]]) -> bool:
    """Print the memory at each step, and return whether it has stayed level."""
    sizes = []
    for day, remark in steps:
        gc.collect()
        sizes.append((resident := resident_bytes(), blocks := sys.getallocatedblocks()))
        print(f"day {day:5.2f} {resident / 2**20:6.1f} MiB {blocks:9,} allocated blocks; {remark}", flush=True)
    ratios = [last / first for first, last in zip(sizes[max(0, len(sizes) // 3 - 1)], sizes[-1], strict=True)]
    print(f"{ratios[0]:.3f} times the memory and {ratios[1]:.3f} times the blocks after a third of the time")
    return max(ratios) <= _MAX_GROWTH


def main() -> None:
    """Run one part, and fail if its memory grows."""
    parser = argparse.ArgumentParser(description="Measure memory while objects come and go.")
    parser.add_argument("part", choices=("log", "no-log", "service"))
    parser.add_argument("days", nargs="?", type=int)
    options = parser.parse_args()
    if options.part == "service":
        steps = _run_service(options.days or 3)
    else:
        steps = _run_watcher(options.days or 30, has_log=options.part == "log")
    if not _report(steps):
        sys.exit("the memory does not stay level")


if __name__ == "__main__":
    main()
