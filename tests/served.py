"""Find the port of a service that a test has started, and send requests to it."""

from collections.abc import Mapping
from http.client import HTTPConnection
from pathlib import Path
from typing import Final

from fakes.waiting import HANG_SECONDS

OPERATOR_METRICS: Final = b"""\
controller_runtime_active_workers{controller="raycluster"} 1
controller_runtime_max_concurrent_reconciles{controller="raycluster"} 1
controller_runtime_reconcile_total{controller="raycluster",result="success"} 3
workqueue_depth{controller="raycluster",name="raycluster",priority="0"} 9
workqueue_adds_total{controller="raycluster",name="raycluster"} 3
process_start_time_seconds 1700000000
"""
"""What a small operator exposes; enough for a report."""


def get(port: int, path: str, headers: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Return a page's status and text; status 0 if the connection fails."""
    connection = HTTPConnection("127.0.0.1", port, timeout=HANG_SECONDS)
    try:
        connection.request("GET", path, headers=dict(headers or {}))
        response = connection.getresponse()
        return response.status, response.read().decode()
    except OSError:
        return 0, ""
    finally:
        connection.close()


def read_port(log: Path) -> int | None:
    """Return the port from the log's "serving" line, or None before it."""
    line = next((line for line in log.read_text().splitlines() if line.startswith("serving ")), None)
    return None if line is None else int(line.partition(";")[0].rstrip("/").rpartition(":")[2])
