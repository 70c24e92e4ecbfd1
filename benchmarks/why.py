"""Time of ``why`` for a RayCluster whose workers all crash, and the number of logs that it reads.

``python -m benchmarks.why [PODS]``. The command runs in its own process against an API server on loopback, and is timed
from its start.
"""

import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fakes.kubernetes.api_server import ApiServer, owned_by, raw, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import format_time

PODS = 1000
_LOG_LINES = 5000


def _make_pod(name: str, stamp: str) -> dict[str, Any]:
    labels = {"ray.io/cluster": "demo", "ray.io/node-type": "worker", "ray.io/group": f"group-{name[-1]}"}
    container = {
        "name": "ray-worker",
        "restartCount": 5,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"exitCode": 1, "reason": "Error", "finishedAt": stamp}},
    }
    pod = raw("Pod", name, labels=labels, ownerReferences=owned_by("RayCluster", "demo"))
    return pod | {"status": {"phase": "Running", "containerStatuses": [container]}}


def main(arguments: Sequence[str]) -> None:
    """Print the best of three times, and the logs of one run."""
    api, stamp = ApiServer(), format_time(time.time())
    log = [*[(stamp, "a line of the program " * 5)] * _LOG_LINES, (stamp, "KeyError: 'name'")]
    api.put(raw("RayCluster", "demo"))
    for number in range(int(arguments[0]) if arguments else PODS):
        api.put(_make_pod(f"demo-worker-{number}", stamp))
        api.previous_logs[f"team-a/demo-worker-{number}"] = log
    with served(api) as address, tempfile.TemporaryDirectory() as folder:
        kubeconfig = write_kubeconfig(Path(folder) / "kubeconfig", address, namespace="team-a")
        command = [
            sys.executable,
            "-c",
            "from advisor.cli import main; main()",
            "why",
            "demo",
            f"--kubeconfig={kubeconfig}",
        ]
        times, answer = [], ""
        for _ in range(3):
            api.requests.clear()
            began = time.perf_counter()
            answer = subprocess.run(command, capture_output=True, text=True, check=True).stdout
            times.append(time.perf_counter() - began)
    assert "KeyError" in answer, answer
    logs = sum(request.path.endswith("/log") for request in api.requests)
    print(f"{min(times):.2f} s, {logs} logs, {len(answer.splitlines())} lines")


if __name__ == "__main__":
    main(sys.argv[1:])
