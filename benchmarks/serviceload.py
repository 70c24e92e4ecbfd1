"""Fifty readers of a service with two hundred operators and 10,000 blocked objects: time of each page, and memory.

``python -m benchmarks.serviceload [SECONDS]``. The service runs in its own process, as users start it, and scrapes and
analyses two operators meanwhile. Each reader has its own connection and requests a random page every two seconds. Times
are from the request to the last byte. The alternative is ``/healthz``, which does nothing.
"""

import asyncio
import os
import random
import statistics
import subprocess
import sys
import tempfile
import threading
import time as clock
from collections import defaultdict
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

import msgspec

from advisor.model.chain import Cause, Chain, ChainState, Link, LinkKind, LinkState
from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.reason import ReasonKind
from advisor.service.state.service_state import decode_report
from advisor.service.store.store import Store
from benchmarks.store import analyses

OPERATORS = 200
REPORTS = 24
READERS = 50
OBJECTS = 10_000
NAMESPACES = 300
PAUSE_SECONDS = 2.0
SECONDS = 60.0
BAR_SECONDS = 0.06
_SETTLED = 0.25
"""Share of the run after which memory must not grow any more."""
_METRICS = b"""\
controller_runtime_active_workers{controller="raycluster"} 1
controller_runtime_max_concurrent_reconciles{controller="raycluster"} 1
workqueue_depth{controller="raycluster",name="raycluster",priority="0"} 9
workqueue_adds_total{controller="raycluster",name="raycluster"} 3
process_start_time_seconds 1700000000
"""
PROGRAM = (sys.executable, "-c", "from advisor.cli import main; main()", "serve")


class Operator(BaseHTTPRequestHandler):
    """Metrics endpoint of an operator that the service scrapes."""

    def do_GET(self) -> None:
        """Return the same metrics each time."""
        self.send_response(200)
        self.send_header("Content-Length", str(len(_METRICS)))
        self.end_headers()
        self.wfile.write(_METRICS)

    def log_message(self, *_: object) -> None:
        """Write no log."""


def names() -> list[str]:
    """Return the names of all operators."""
    return [f"team-{number % 7}/operator-{number:03d}" for number in range(OPERATORS)]


def make_chain(number: int) -> Chain:
    """Return a blocked RayJob with names and a message of usual length."""
    name = f"training-run-{number}"
    message = f'Failed to pull image "registry.example.com/team/ray:{number}": ' + "manifest unknown; " * 10
    reason = list(ReasonKind)[number % 12]
    links = (
        Link(kind=LinkKind.CLUSTER, state=LinkState.DONE, object=f"RayCluster/{name}-k2x9q", detail="created"),
        Link(kind=LinkKind.HEAD, state=LinkState.BLOCKED, object=f"Pod/{name}-k2x9q-head-7hd2w", detail="pending"),
        Link(kind=LinkKind.SUBMITTER, state=LinkState.NOT_REACHED),
        Link(kind=LinkKind.JOB, state=LinkState.NOT_REACHED),
    )
    return Chain(
        kind="RayJob",
        namespace=f"team-{number % NAMESPACES}",
        name=name,
        state=ChainState.BLOCKED,
        links=links,
        cause=Cause(link=LinkKind.HEAD, summary="an image cannot be pulled", reason=reason, message=message),
        created=format_instant(1_700_000_000.0 + number),
    )


def fill(path: Path) -> None:
    """Write the history of all operators; the newest report is a minute old."""
    made, lot, now = analyses(), random.Random(1), clock.time()
    with Store.open(path, now=now) as store:
        for name in names():
            for number in range(REPORTS):
                verdict, document = lot.choice(made)
                verdict = msgspec.structs.replace(
                    verdict, severity=lot.choice(list(Severity)), finding=lot.choice(list(FindingCode))
                )
                store.add_report(name, now - 60.0 - 300.0 * (REPORTS - number), verdict, document)
        # No sidecar runs here, so the service takes the objects from this report, as it does after a restart.
        verdict, document = made[0]
        crowded = msgspec.structs.replace(decode_report(document), chains=tuple(map(make_chain, range(OBJECTS))))
        store.add_report("crowded", now - 60.0, verdict, msgspec.json.encode(crowded))


def pages(lot: random.Random) -> tuple[str, str]:
    """Draw the next page of a reader; return its name in the result and its path."""
    name, number = quote(lot.choice(names())), lot.randrange(OBJECTS)
    namespace = f"team-{number % NAMESPACES}"
    return lot.choice(
        [
            ("/", "/"),
            ("/", "/?sort=wait&page=2"),
            ("/", "/?q=team-3"),
            ("/operators/NAME", f"/operators/{name}"),
            ("/operators/NAME", f"/operators/{name}"),
            ("/objects", f"/objects?page={1 + number // 50}"),
            ("/objects", f"/objects?q=run-{number}"),
            ("/objects", f"/objects?namespace={namespace}&kind=rayjob"),
            ("/objects/KEY", f"/objects/{namespace}/rayjob/training-run-{number}"),
            ("/api/v1/objects", "/api/v1/objects?q=manifest"),
            ("/metrics", "/metrics"),
            ("/data", "/data"),
            ("/findings", "/findings"),
            ("/api/v1/operators", "/api/v1/operators"),
            ("/healthz", "/healthz"),
        ]
    )


class Readers:
    """All readers and their measured times."""

    def __init__(self, port: int, draw: Callable[[random.Random], tuple[str, str]] = pages) -> None:
        self._draw = draw
        self._port = port
        self.taken: dict[str, list[float]] = defaultdict(list)
        self.errors = 0

    async def read(self, number: int, until: float) -> None:
        """Request pages as one reader until a time."""
        lot = random.Random(number)
        await asyncio.sleep(lot.random() * PAUSE_SECONDS)
        stream, sink = await asyncio.open_connection("127.0.0.1", self._port)
        due = clock.monotonic()
        while due < until:
            title, address = self._draw(lot)
            begin = clock.monotonic()
            sink.write(f"GET {address} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
            head = await stream.readuntil(b"\r\n\r\n")
            length = next(int(line[15:]) for line in head.split(b"\r\n") if line.lower().startswith(b"content-length:"))
            await stream.readexactly(length)
            self.taken[title].append(clock.monotonic() - begin)
            self.errors += not head.startswith(b"HTTP/1.1 200")
            due += PAUSE_SECONDS
            await asyncio.sleep(max(0.0, due - clock.monotonic()))
        sink.close()

    async def all(self, seconds: float) -> None:
        """Run all readers in parallel."""
        until = clock.monotonic() + seconds
        await asyncio.gather(*(self.read(number, until) for number in range(READERS)))


def resident_bytes(pid: int) -> int:
    """Return the resident memory of a process."""
    pages_used = int(Path(f"/proc/{pid}/statm").read_text(encoding="ascii").split()[1])
    return pages_used * os.sysconf("SC_PAGE_SIZE")


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of a process and its ended children."""
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def started(process: "subprocess.Popen[str]") -> int:
    """Wait until a service listens, and return its port."""
    assert process.stderr is not None
    line = next(text for text in process.stderr if text.startswith("serving "))
    threading.Thread(target=process.stderr.read, daemon=True).start()
    return int(line.partition(";")[0].rstrip("/").rpartition(":")[2])


def main() -> None:
    """Write the history, run the readers, and print the results."""
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else SECONDS
    with tempfile.TemporaryDirectory() as folder, ThreadingHTTPServer(("127.0.0.1", 0), Operator) as operator:
        threading.Thread(target=operator.serve_forever, daemon=True).start()
        path = Path(folder) / "history.db"
        fill(path)
        config = Path(folder) / "service.toml"
        url = f"http://127.0.0.1:{operator.server_address[1]}/metrics"
        config.write_text(
            "[schedule]\ninterval = '5s'\n"
            + "".join(
                f"[[operators]]\nname = '{name}'\nscrape = {{urls = ['{url}'], interval = '1s'}}\n" for name in "ab"
            ),
            encoding="utf-8",
        )
        command = (*PROGRAM, "--listen-port", "0", "--store-path", str(path), "--config", str(config))
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
            readers = Readers(started(process))
            memory: list[int] = []
            over = threading.Event()

            def watch() -> None:
                while not over.wait(seconds / 60):
                    memory.append(resident_bytes(process.pid))

            threading.Thread(target=watch, daemon=True).start()
            asyncio.run(readers.all(seconds))
            over.set()
            cpu = cpu_seconds(process.pid)
            process.terminate()
        operator.shutdown()
    report(readers, memory, cpu / seconds)


def report(readers: Readers, memory: list[int], cores: float) -> None:
    """Print the results."""
    alone = statistics.median(readers.taken["/healthz"])
    for title, taken in sorted(readers.taken.items()):
        cuts = statistics.quantiles(taken, n=20)
        print(
            f"{title:20s} {len(taken):5d} times, median {cuts[9] * 1e3:6.1f} ms, {cuts[9] / alone:5.1f} x /healthz, "
            f"p95 {cuts[18] * 1e3:6.1f} ms, longest {max(taken) * 1e3:6.1f} ms"
        )
    every = [seconds for taken in readers.taken.values() for seconds in taken]
    p95 = statistics.quantiles(every, n=20)[18]
    print(f"all: {len(every)} pages, {readers.errors} errors, p95 {p95 * 1e3:.1f} ms of {BAR_SECONDS * 1e3:.0f} ms")
    settled = memory[int(len(memory) * _SETTLED)]
    print(f"memory {settled / 1e6:.0f} MB after a quarter, {memory[-1] / 1e6:.0f} MB at the end; {cores:.2f} cores")
    print(f"load of the machine {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")


if __name__ == "__main__":
    main()
