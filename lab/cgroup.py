"""A cgroup with a CPU quota in place of the operator's container.

Its figures are served under the metric names of cAdvisor and kube-state-metrics, so that ``record`` can scrape them.
"""

import http.server
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Final, Protocol

_PERIOD_MICROSECONDS: Final = 100_000
_LABELS: Final = 'container="kuberay-operator",namespace="kuberay",pod="kuberay-operator-0"'


class Container(Protocol):
    """Limits the operator's CPU and measures its resource use."""

    def entrances(self) -> tuple[Path, ...]:
        """Return the ``cgroup.procs`` files that add a process to the cgroup."""
        ...

    def limit_cpu(self, cores: float | None) -> None:
        """Set the quota; None is no limit."""
        ...

    def samples(self) -> Iterator[tuple[str, str, float]]:
        """Yield the name, labels and value of each metric."""
        ...

    def remove(self) -> None:
        """Remove the cgroup; all its processes must have exited."""
        ...


class NoContainer:
    """Fallback without limits or metrics, for when cgroups are not writable."""

    def entrances(self) -> tuple[Path, ...]:
        return ()

    def limit_cpu(self, cores: float | None) -> None:
        """Refuse a limit.

        Raises:
            OSError: ``cores`` is not None.
        """
        if cores is not None:
            raise OSError("a CPU limit needs a writable cgroup: run the lab as root, with cgroups mounted")

    def samples(self) -> Iterator[tuple[str, str, float]]:
        return iter(())

    def remove(self) -> None:
        pass


def _read_stats(path: Path) -> dict[str, int]:
    return {key: int(value) for key, value in (line.split() for line in path.read_text().splitlines())}


def _figures(
    *,
    periods: int,
    throttled: int,
    throttled_seconds: float,
    cpu_seconds: float,
    memory_bytes: int,
    cores: float | None,
) -> Iterator[tuple[str, str, float]]:
    yield "container_cpu_cfs_periods_total", _LABELS, periods
    yield "container_cpu_cfs_throttled_periods_total", _LABELS, throttled
    yield "container_cpu_cfs_throttled_seconds_total", _LABELS, throttled_seconds
    yield "container_cpu_usage_seconds_total", _LABELS, cpu_seconds
    yield "container_memory_working_set_bytes", _LABELS, memory_bytes
    if cores is not None:
        yield "kube_pod_container_resource_limits", f'{_LABELS},resource="cpu",unit="core"', cores


class _Version1:
    """cgroup v1: one folder per hierarchy; hierarchies mounted together share it."""

    def __init__(self, root: Path, name: str) -> None:
        folders = [(root / kind).resolve() / name for kind in ("cpu", "cpuacct", "memory")]
        self._cpu, self._account, self._memory = folders
        self._folders = tuple(dict.fromkeys(folders))
        for folder in self._folders:
            folder.mkdir()

    def entrances(self) -> tuple[Path, ...]:
        return tuple(folder / "cgroup.procs" for folder in self._folders)

    def limit_cpu(self, cores: float | None) -> None:
        quota = -1 if cores is None else round(cores * _PERIOD_MICROSECONDS)
        (self._cpu / "cpu.cfs_quota_us").write_text(str(quota))

    def samples(self) -> Iterator[tuple[str, str, float]]:
        cpu, memory = _read_stats(self._cpu / "cpu.stat"), _read_stats(self._memory / "memory.stat")
        quota = int((self._cpu / "cpu.cfs_quota_us").read_text())
        return _figures(
            periods=cpu["nr_periods"],
            throttled=cpu["nr_throttled"],
            throttled_seconds=cpu["throttled_time"] / 1e9,
            cpu_seconds=int((self._account / "cpuacct.usage").read_text()) / 1e9,
            memory_bytes=int((self._memory / "memory.usage_in_bytes").read_text())
            - memory.get("total_inactive_file", 0),
            cores=quota / _PERIOD_MICROSECONDS if quota > 0 else None,
        )

    def remove(self) -> None:
        for folder in self._folders:
            folder.rmdir()


class _Version2:
    """cgroup v2: one folder; the parent must delegate cpu and memory."""

    def __init__(self, root: Path, name: str) -> None:
        self._folder = root / name
        self._folder.mkdir()
        if not (self._folder / "cpu.max").exists():
            self._folder.rmdir()
            raise OSError("the cpu controller is not passed on to child cgroups")

    def entrances(self) -> tuple[Path, ...]:
        return (self._folder / "cgroup.procs",)

    def limit_cpu(self, cores: float | None) -> None:
        quota = "max" if cores is None else str(round(cores * _PERIOD_MICROSECONDS))
        (self._folder / "cpu.max").write_text(f"{quota} {_PERIOD_MICROSECONDS}")

    def samples(self) -> Iterator[tuple[str, str, float]]:
        cpu, memory = _read_stats(self._folder / "cpu.stat"), _read_stats(self._folder / "memory.stat")
        quota, period = (self._folder / "cpu.max").read_text().split()
        return _figures(
            periods=cpu.get("nr_periods", 0),
            throttled=cpu.get("nr_throttled", 0),
            throttled_seconds=cpu.get("throttled_usec", 0) / 1e6,
            cpu_seconds=cpu["usage_usec"] / 1e6,
            memory_bytes=int((self._folder / "memory.current").read_text()) - memory.get("inactive_file", 0),
            cores=None if quota == "max" else int(quota) / int(period),
        )

    def remove(self) -> None:
        self._folder.rmdir()


def make_container(name: str, root: Path = Path("/sys/fs/cgroup")) -> Container:
    """Create a v1 or v2 cgroup; return ``NoContainer`` if that fails."""
    try:
        if (root / "cgroup.controllers").exists():
            return _Version2(root, name)
        return _Version1(root, name)
    except OSError:
        return NoContainer()


def _exposition(container: Container) -> str:
    lines = []
    for name, labels, value in container.samples():
        lines.append(f"# TYPE {name} {'counter' if name.endswith('_total') else 'gauge'}")
        lines.append(f"{name}{{{labels}}} {value}")
    return "\n".join(lines) + "\n"


def serve_container(container: Container) -> http.server.ThreadingHTTPServer:
    """Serve the metrics on a free loopback port until ``shutdown``."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = _exposition(container).encode()
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, name="container", daemon=True).start()
    return server
