"""`analyze --kubernetes` beside a real KubeRay operator; skipped if the lab is not built."""

import json
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import fmean
from typing import Any, Final

import pytest
import yaml

from fakes.kubernetes.api_server import write_kubeconfig
from fakes.processes import wait_until
from lab.binaries import KUBERAY_RELEASES, toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.kubelet import kubelet
from lab.laboratory import Laboratory, laboratory
from lab.load import take_step
from lab.operator import create_operator_objects
from lab.pod_proxy import pod_proxy
from lab.pod_starts import PULL_SECONDS, READY_SECONDS, SANDBOX_SECONDS, pod_starts
from lab.scenario import Create, Faults, OperatorSettings, Rule, Step, Write
from scripts.manual_pages import read_example

_RELEASE: Final = KUBERAY_RELEASES[-1]
_NEEDED: Final = (
    *("etcd", "kube-apiserver", "kube-scheduler", "kube-controller-manager", "kwok", "faultproxy", "stages"),
    *(f"crds-{_RELEASE}", f"operator-{_RELEASE}"),
)
_MISSING: Final = toolbox().missing(_NEEDED)
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(600),
]
_RBAC: Final = "/apis/rbac.authorization.k8s.io/v1"


class User:
    """A kubeconfig user bound to a ClusterRole, cluster-wide or in some namespaces.

    Every request of an analysis has to be a read.
    """

    def __init__(self, lab: Laboratory, metrics: str, folder: Path) -> None:
        self.lab, self._metrics, self._folder = lab, metrics, folder

    def analyze_twice(self, namespace: str, seconds: int) -> list[dict[str, Any]]:
        """Return two simultaneous reports, with cluster-wide and with namespaced permissions.

        The namespaced permissions cover ``namespace`` and the operator's namespace.
        """
        with ThreadPoolExecutor() as pool:
            everywhere = pool.submit(self._analyze, f"all-{namespace}", seconds=seconds)
            somewhere = self._analyze(f"only-{namespace}", namespace, OPERATOR_NAMESPACE, seconds=seconds)
        assert any("rayclusters" in note["message"] for note in somewhere["source"]["notes"])
        assert [note for note in everywhere.result()["source"]["notes"] if "may not" in note["message"]] == []
        return [everywhere.result(), somewhere]

    def _analyze(self, name: str, *namespaces: str, seconds: int) -> dict[str, Any]:
        """Analyse the cluster with the documented role, and return the report."""
        cluster = self.lab.cluster
        account = {"metadata": {"name": name, "namespace": OPERATOR_NAMESPACE}}
        cluster.post(f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/serviceaccounts", account)
        subject = {"kind": "ServiceAccount", "name": name, "namespace": OPERATOR_NAMESPACE}
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "kuberay-advisor-reader"}
        binding = {"metadata": {"name": name}, "roleRef": role, "subjects": [subject]}
        if not namespaces:
            cluster.post(f"{_RBAC}/clusterrolebindings", binding)
        for namespace in namespaces:
            cluster.post(f"{_RBAC}/namespaces/{namespace}/rolebindings", binding)
        with pod_proxy(self.lab.plane.api_address, self._metrics) as (address, requests):
            token = cluster.token(OPERATOR_NAMESPACE, name)
            config = write_kubeconfig(self._folder / name, address, token, next(iter(namespaces), "default"))
            program = [sys.executable, "-c", "from advisor.cli import main; main()", "analyze", "--kubernetes"]
            options = ["--kubeconfig", str(config), "--for", f"{seconds}s", "--output", "json"]
            done = subprocess.run([*program, *options], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        assert {method for method, _ in requests} == {"GET"}
        report: dict[str, Any] = json.loads(done.stdout)
        return report


@pytest.fixture(scope="module")
def user(tmp_path_factory: pytest.TempPathFactory) -> Iterator[User]:
    """Start an operator with a Pod object, and create the documented ClusterRole."""
    with laboratory(toolbox(), print) as lab, kubelet(lab.cluster) as logs:
        operator = lab.start_operator(OperatorSettings(release=_RELEASE, concurrency=4))
        logs.logs["kuberay-operator"] = operator.log
        lab.cluster.post(f"{_RBAC}/clusterroles", yaml.safe_load(read_example("analyze", "with-only-kubectl")))
        create_operator_objects(lab.cluster, operator, _RELEASE, OPERATOR_NAMESPACE)
        lab.plane.set_faults(Faults(rules=(Rule(methods=("GET",), delay_ms=4.0), Rule(delay_ms=10.0))))
        take_step(lab, Step(create=Create(count=1, workers=40, namespaces=("team-b",))))
        wait_until("the large cluster", lab.cluster.all_ready, 120.0, pause=1.0)
        yield User(lab, operator.metrics, tmp_path_factory.mktemp("user"))


def test_an_image_pull_of_a_minute_is_measured_and_is_no_finding(user: User) -> None:
    with pod_starts(user.lab):
        # The start is under way when the analysis begins.
        take_step(user.lab, Step(create=Create(count=8, workers=1, namespaces=("team-a",))))
        reports = user.analyze_twice("team-a", seconds=PULL_SECONDS + 15)
    injected = {"sandbox": SANDBOX_SECONDS, "image_pull": PULL_SECONDS, "container_start": READY_SECONDS}
    for report in reports:
        assert len(report["starts"]) == 8
        means = {phase: fmean(start["phases"][phase] for start in report["starts"]) for phase in injected}
        user.lab.say(f"seconds by phase: {means}")
        assert means == pytest.approx(injected, abs=1.0)
        assert report["findings"][0]["code"] == "healthy"


def test_a_hot_key_is_named(user: User) -> None:
    write = Step(write=Write(field="annotations", clusters=("team-b/rc-000",), per_second=40.0, seconds=35.0))
    writer = threading.Thread(target=take_step, args=(user.lab, write))
    writer.start()
    reports = user.analyze_twice("team-b", seconds=25)
    writer.join()
    for report in reports:
        assert report["findings"][0]["code"] == "hot-key"
        assert (report["keys"][0]["namespace"], report["keys"][0]["name"]) == ("team-b", "rc-000")
