"""Provokes known bugs, all at the same time, and saves what a user would give the product."""

import gzip
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Semaphore
from typing import Final

from fakes.kubernetes.api_server import write_kubeconfig
from fakes.processes import run_command
from lab.binaries import Toolbox
from lab.bugs.cases import CASES, Stage
from lab.bugs.dashboards import serve_dashboards
from lab.kubelet import kubelet
from lab.laboratory import Laboratory
from lab.operator import Operator, create_operator_objects, start_operator
from lab.pod_proxy import pod_proxy
from lab.runner import PROGRAM
from lab.scenario import OperatorSettings

_COMMANDS: Final = (
    "get rayjobs,rayclusters,pods",
    "describe rayjobs,rayclusters",
    "logs kuberay-operator-0 --tail=200",
)
_RECORDING: Final = Semaphore(2)
"""More commands at the same time would slow the operators down."""


def provoke_bugs(lab: Laboratory, tools: Toolbox, names: Sequence[str], out: Path) -> None:
    """Give each release of each case an operator that watches one namespace; all share the newest CRDs."""
    runs = sorted((release, name) for name in names for release in CASES[name].releases)
    with serve_dashboards() as dashboards, kubelet(lab.cluster) as logs, ThreadPoolExecutor(len(runs)) as pool:
        started = []
        for release, name in runs:
            namespace = f"{name}-{release.replace('.', '')}"
            lab.cluster.post("/api/v1/namespaces", {"metadata": {"name": namespace}})
            args = (f"--watch-namespace={namespace}", "--enable-leader-election=false", *CASES[name].args)
            settings = OperatorSettings(release=release, args=args)
            operator = start_operator(
                lab.plane, tools, lab.container, lab.folder, settings, namespace, dashboards.environ
            )
            create_operator_objects(lab.cluster, operator, release, namespace)
            logs.logs[namespace] = operator.process.log
            started.append((lab, Stage(lab.plane, dashboards, namespace), operator, name, out / f"{name}-{release}"))
        for future in [pool.submit(_run, *arguments) for arguments in started]:
            future.result()


def _run(lab: Laboratory, stage: Stage, operator: Operator, name: str, folder: Path) -> None:
    case, namespace = CASES[name], stage.namespace
    folder.mkdir(parents=True)
    case.provoke(stage)
    time.sleep(case.wait_seconds)
    with _RECORDING, pod_proxy(lab.plane.api_address, operator.metrics) as (address, _):
        config = write_kubeconfig(
            lab.folder / f"{namespace}.config", address, (lab.folder / "token").read_text(encoding="utf-8"), namespace
        )
        options = (f"--kubeconfig={config}", f"--namespace={namespace}")
        run_command((*PROGRAM, "record", "--kubernetes", *options, "--for=20s", f"--out={folder}/recording"))
        (folder / "why.json").write_text(run_command((*PROGRAM, "why", *options, "--output=json")), encoding="utf-8")
        kubectl = ("kubectl", f"--kubeconfig={lab.plane.kubeconfig}", f"--cache-dir={lab.folder}", options[1])
        outputs = (f"$ kubectl {command}\n{run_command((*kubectl, *command.split()))}" for command in _COMMANDS)
        (folder / "paste.txt.gz").write_bytes(gzip.compress("\n".join(outputs).encode(), mtime=0))
    operator.process.stop()
    lab.say(f"{folder.name}: saved")
