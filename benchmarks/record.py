"""Disk, memory, CPU and API times of a record with 100,000 requests a day.

``python -m benchmarks.record [DAYS [FILE]]``: the history is that of ``benchmarks.pages``, and FILE may be the same.
Fifty readers ask the API of a service in its own process; the baseline is ``/healthz``. The cost of readings is
measured in this process, in a calm hour and in one in which every request waits.
"""

import asyncio
import random
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.signal import Window
from advisor.service.store.retention import DAY, HOUR
from advisor.service.store.store import Store
from advisor.sources.recordings.sidecar import RecentRequests
from benchmarks.pages import fill_history
from benchmarks.serviceload import PROGRAM, Readers, cpu_seconds, report, resident_bytes, started
from fakes.ports import free_port
from fakes.service.running_service import NOW, World

_NAME = "prod"
_PAUSE_SECONDS = DAY / 100_000
_READING_SECONDS = 15
_LOAD_SECONDS = 20.0
_PATHS = (
    *("/healthz", "/metrics", "/api/v1/operators"),
    *(f"/api/v1/operators/{_NAME}{part}" for part in ("", "/incidents", "/recommendation")),
)


def _list_answers(start: float, *, is_outage: bool) -> Iterator[RecentRequests]:
    for seconds in range(_READING_SECONDS, int(HOUR) + 1, _READING_SECONDS):
        first = 0 if is_outage else int((seconds - _READING_SECONDS) / _PAUSE_SECONDS)
        begins = (start + number * _PAUSE_SECONDS for number in range(first, int(seconds / _PAUSE_SECONDS)))
        requests = tuple(
            Request(
                kind=RequestKind.RAYJOB,
                subject=f"RayJob team-{int(since) % 20}/training-{since:.1f}",
                turns=() if is_outage else ((since, since + 0.4),),
                waiting_since=since if is_outage else None,
            )
            for since in begins
        )
        yield RecentRequests(time=start + seconds, observed_since=0.0, requests=requests)


def _measure_millicores(store: Store, start: float, *, is_outage: bool) -> float:
    follower, seconds = store.record.load_follower(_NAME, Objective()), 0.0
    for answer in _list_answers(start, is_outage=is_outage):
        began = time.process_time()
        store.record.save(follower.add_requests(answer))
        store.record.read_share(_NAME, Window(answer.time - HOUR, answer.time), Objective())
        seconds += time.process_time() - began
    return 1000.0 * seconds / HOUR


def _draw_path(lot: random.Random) -> tuple[str, str]:
    path = lot.choice(_PATHS)
    return path.removeprefix("/api/v1"), path


def main(days: float, file: Path, copy: Path) -> None:
    """Print the results."""
    with Store.open(file, now=NOW) as store:
        if not store.operators():
            fill_history(World(store=store, kind="sidecar"), days)
    with Store.open(shutil.copyfile(file, copy), now=NOW) as store:
        calm = _measure_millicores(store, NOW, is_outage=False)
        outage = _measure_millicores(store, NOW + HOUR, is_outage=True)
        peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
        print(f"readings: {calm:.1f} millicores when calm, {outage:.1f} in an outage; peak memory {peak_mib:.0f} MiB")
        print(f"history: {store.size_bytes() / 2**20:.0f} MiB; the chart's smaller volume has 1,024")
    source = ("--sidecar", f"http://127.0.0.1:{free_port()}")  # the service needs one
    command = (*PROGRAM, "--listen-port", "0", "--store-path", str(copy), *source)
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            readers = Readers(started(process), _draw_path)
            asyncio.run(readers.all(_LOAD_SECONDS / 4.0))
            settled_bytes = resident_bytes(process.pid)
            asyncio.run(readers.all(_LOAD_SECONDS * 0.75))
            report(readers, [settled_bytes, resident_bytes(process.pid)], cpu_seconds(process.pid) / _LOAD_SECONDS)
        finally:
            process.terminate()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        history = Path(sys.argv[2] if sys.argv[2:] else f"{folder}/history.db")
        main(float(sys.argv[1]) if sys.argv[1:] else 14.0, history, Path(folder) / "copy.db")
