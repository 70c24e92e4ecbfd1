"""Starts the watcher as a process beside a fake operator, and reads the watcher's metrics."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from urllib.request import urlopen

from prometheus_client.parser import text_string_to_metric_families

from fakes.http.servers import Handler, answer, serving
from fakes.ports import free_port
from fakes.waiting import HANG_SECONDS

PROGRAM = (sys.executable, "-c", "from advisor.cli import main; main()", "sidecar")
METRICS = """\
controller_runtime_active_workers{controller="raycluster"} 0
controller_runtime_max_concurrent_reconciles{controller="raycluster"} 1
controller_runtime_reconcile_total{controller="raycluster",result="success"} 3
controller_runtime_reconcile_time_seconds_sum{controller="raycluster"} 1.5
controller_runtime_reconcile_time_seconds_count{controller="raycluster"} 3
workqueue_depth{controller="raycluster",name="raycluster",priority="0"} 1
workqueue_adds_total{controller="raycluster",name="raycluster"} 3
process_start_time_seconds 1700000000
"""


def line(message: str, identity: str, **fields: object) -> str:
    """A line of the operator's log, written now."""
    stamp = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    front = {"level": "info", "ts": stamp, "logger": "controllers.RayCluster", "msg": message}
    own = {"RayCluster": {"name": "one", "namespace": "team-a"}, "reconcileID": identity}
    return json.dumps(front | own | fields, separators=(",", ":")) + "\n"


@contextmanager
def operator(is_busy: Callable[[], bool] = lambda: False) -> Iterator[str]:
    """Serve a fake operator's metrics; yield their URL."""
    busy = METRICS.replace('active_workers{controller="raycluster"} 0', 'active_workers{controller="raycluster"} 1')

    def behave(handler: Handler) -> None:
        answer((busy if is_busy() else METRICS).encode())(handler)

    with serving(behave) as server:
        yield server.url


@contextmanager
def sidecar(*options: str, stdin: int | None = None) -> Iterator[tuple[str, "subprocess.Popen[bytes]"]]:
    """Start the sidecar; yield its URL and its process."""
    port = free_port()
    command = [*PROGRAM, "--listen", f"127.0.0.1:{port}", "--cpu-budget", "2", "--scrape-interval", "1s", *options]
    with subprocess.Popen(command, stdin=stdin, stderr=sys.stderr) as process:
        try:
            yield f"http://127.0.0.1:{port}", process
        finally:
            process.kill()


def samples(address: str) -> dict[str, list[tuple[dict[str, str], float]]]:
    """Return the sidecar's samples by name; empty if it is unreachable."""
    try:
        with urlopen(f"{address}/metrics", timeout=HANG_SECONDS) as answered:
            text = answered.read().decode()
    except OSError:
        return {}
    found: dict[str, list[tuple[dict[str, str], float]]] = {}
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            found.setdefault(sample.name, []).append((dict(sample.labels), sample.value))
    return found


def value(address: str, name: str, **labels: str) -> float | None:
    """Return the value of the first sample with this name and labels."""
    rows = samples(address).get(name, [])
    return next((number for own, number in rows if labels.items() <= own.items()), None)
