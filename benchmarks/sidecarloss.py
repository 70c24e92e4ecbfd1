"""Memory and CPU of a running sidecar in ordinary life, and when many Pods are lost together.

The API server is the tests' own, on loopback. A scripted operator logs its reconciles and replaces the lost Pods, while
the sidecar's metrics and requests are read as Prometheus and the service do.
"""

import argparse
import os
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple
from urllib.request import urlopen

from fakes.kubernetes.api_server import ApiServer, owned_by, raw, served, write_kubeconfig
from fakes.sidecar.processes import line, operator, sidecar, value
from fakes.waiting import HANG_SECONDS, until

_LOST_SHARE: Final = 2 / 15
_PHASE_SECONDS: Final = 45
_STALL_SECONDS: Final = 15
_REPAIR_SECONDS: Final = 20
_READ_PAUSE_SECONDS: Final = 15
_RESYNC_SECONDS: Final = 300


class Cost(NamedTuple):
    """What one run took; the first three are CPU time."""

    start_seconds: float
    ordinary_millicores: float
    loss_millicores: float
    peak_mib: float
    repairs: float


class Platform:
    """Ready RayClusters of equal size. Slot ``n`` is a worker of cluster ``n`` modulo their number."""

    def __init__(self, pods: int, size: int, log: Path) -> None:
        self.api, self._log, self._size, self._clusters = ApiServer(), log, size, pods // size
        self._numbers, self._resyncs = count(), count()
        self._workers: dict[int, str] = {}
        self._since = _format_time(time.time() - 3600.0)
        for cluster in range(self._clusters):
            self._put_cluster(cluster)
            self._put_pod(cluster, f"run-{cluster}-head", self._since, is_ready=True)
        for slot in range(self._clusters * (size - 1)):
            self._workers[slot] = f"worker-{next(self._numbers)}"
            self._put_pod(slot, self._workers[slot], self._since, is_ready=True)
        self.api.compact()

    def lose(self, slots: range) -> None:
        """Delete workers."""
        with self.api.changed:
            for slot in slots:
                self.api.delete("Pod", f"team-a/{self._workers.pop(slot)}")

    def repair(self, slots: range) -> None:
        """Replace lost workers; each is created, scheduled and started, and its RayCluster gets a new status."""
        with self.api.changed:
            for slot in slots:
                self._workers[slot] = f"worker-{next(self._numbers)}"
                for is_ready in (False, False, True):
                    self._put_pod(slot, self._workers[slot], _format_time(time.time()), is_ready=is_ready)
                self._put_cluster(slot % self._clusters)

    def live(self, second: int) -> None:
        """Do one second of ordinary work: the periodic reconciles, and the replacement of one worker."""
        self.lose(range(second, second + 1))
        self.repair(range(second, second + 1))
        with self._log.open("a") as file:
            for _ in range(1 + self._clusters // _RESYNC_SECONDS):
                number = next(self._resyncs)
                key = {"name": f"run-{number % self._clusters}", "namespace": "team-a"}
                file.write(7 * line("Reconciling Ingress", str(number), RayCluster=key))
                file.write(line("Unconditional requeue after", str(number), RayCluster=key, seconds=_RESYNC_SECONDS))

    def _put_cluster(self, number: int) -> None:
        workers = self._size - 1
        group = {"groupName": "gpu", "replicas": workers, "minReplicas": 0, "maxReplicas": workers}
        status: dict[str, Any] = {"state": "ready", "stateTransitionTimes": {"ready": self._since}}
        status |= {"desiredWorkerReplicas": workers, "readyWorkerReplicas": workers, "observedGeneration": 1}
        cluster = raw("RayCluster", f"run-{number}", generation=1, creationTimestamp=self._since)
        self.api.put(cluster | {"spec": {"headGroupSpec": {}, "workerGroupSpecs": [group]}, "status": status})

    def _put_pod(self, slot: int, name: str, since: str, *, is_ready: bool) -> None:
        cluster = f"run-{slot % self._clusters}"
        role, group = ("head", "headgroup") if name.endswith("head") else ("worker", "gpu")
        labels = {"ray.io/cluster": cluster, "ray.io/node-type": role, "ray.io/group": group}
        reached = ("PodScheduled", "Initialized", "ContainersReady", "Ready")[: 4 if is_ready else 1]
        conditions = [{"type": kind, "status": "True", "lastTransitionTime": since} for kind in reached]
        pod = raw("Pod", name, labels=labels, ownerReferences=owned_by("RayCluster", cluster), creationTimestamp=since)
        self.api.put(pod | {"status": {"phase": "Running" if is_ready else "Pending", "conditions": conditions}})


def measure(pods: int, size: int) -> Cost:
    """Run a sidecar beside that many Pods, in RayClusters of a size."""
    lost = range(round(pods * _LOST_SHARE))
    with TemporaryDirectory() as folder:
        (log := Path(folder, "operator.log")).touch()
        platform = Platform(pods, size, log)

        def lose_and_repair(second: int) -> None:
            if not second:
                platform.lose(lost)
            elif 0 <= second - _STALL_SECONDS < _REPAIR_SECONDS:
                platform.repair(lost[second - _STALL_SECONDS :: _REPAIR_SECONDS])

        with operator() as metrics, served(platform.api) as server:
            kubeconfig = write_kubeconfig(Path(folder, "kubeconfig"), server)
            options = ("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig), "--log-file", str(log))
            with sidecar(*options, "--scrape-interval", "5s", "--memory-limit", "1024") as (address, process):
                time.sleep(5.0)  # or the polls would add to the cost of the start
                until(lambda: value(address, "kuberay_advisor_waiting_requests") is not None)
                time.sleep(5.0)
                start_seconds = _read_cpu_seconds(process.pid)
                ordinary, loss = (_run_phase(address, process.pid, act) for act in (platform.live, lose_and_repair))
                for name in ("metrics.om", "log.jsonl", "objects.jsonl"):
                    _read(f"{address}/v1/recording/{name}")
                repairs = value(address, "kuberay_advisor_request_delay_seconds_count", category="repair") or 0.0
                status = Path(f"/proc/{process.pid}/status").read_text()
    return Cost(start_seconds, ordinary, loss, int(status.partition("VmHWM:")[2].split()[0]) / 1024, repairs)


def _run_phase(address: str, pid: int, act: Callable[[int], None]) -> float:
    """Act once a second, and return the sidecar's millicores."""
    began, used = time.time(), _read_cpu_seconds(pid)
    for second in range(_PHASE_SECONDS):
        act(second)
        if (second + 1) % _READ_PAUSE_SECONDS == 0:
            _read(f"{address}/metrics")
            _read(f"{address}/requests?all=true&since={time.time() - _READ_PAUSE_SECONDS}")
        time.sleep(max(0.0, began + second + 1.0 - time.time()))
    return 1000.0 * (_read_cpu_seconds(pid) - used) / _PHASE_SECONDS


def _read(url: str) -> None:
    with urlopen(url, timeout=HANG_SECONDS) as response:  # noqa: S310
        response.read()


def _read_cpu_seconds(pid: int) -> float:
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def _format_time(seconds: float) -> str:
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%SZ}"


def main() -> None:
    """Print the cost of each run, and its ratio to the first."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="*", default=["1500x10", "15000x10", "15000x1000"], metavar="PODSxCLUSTER_SIZE")
    first = None
    for run in parser.parse_args().runs:
        cost = measure(*map(int, run.split("x")))
        first = first or cost
        figures = zip(Cost._fields, cost, first, strict=True)
        shown = ", ".join(f"{name} {own:.1f} ({own / (base or 1.0):.1f}x)" for name, own, base in figures)
        sys.stdout.write(f"{run}: {shown}\n")


if __name__ == "__main__":
    main()
