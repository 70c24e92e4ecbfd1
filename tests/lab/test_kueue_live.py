"""`why`, and a paste of the same objects, beside real Kueue and KubeRay; skipped if the lab is not built."""

import json

import pytest

from advisor.sources.kubernetes.api.client import ClientSettings
from advisor.sources.kubernetes.chain_reader import ChainQuery, read_chains
from fakes.processes import LabError, wait_until
from lab.binaries import KUBERAY_RELEASES, toolbox
from lab.kueue import API, API_VERSION, start_kueue
from lab.laboratory import laboratory
from lab.ray_objects import PLURALS, ray_object
from lab.scenario import OperatorSettings
from tests.sources.pastes.pasting import read

_RELEASE = KUBERAY_RELEASES[-1]
_MISSING = toolbox().missing(
    (
        *("etcd", "kube-apiserver", "kube-scheduler", "kube-controller-manager", "kwok", "faultproxy", "stages"),
        *(f"crds-{_RELEASE}", f"operator-{_RELEASE}", "kueue", "kueue-crds"),
    )
)
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
]


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with laboratory(toolbox(), lambda _: None, keep=tmp_path_factory.mktemp("kueue")) as running:
        running.start_operator(OperatorSettings(release=_RELEASE))
        start_kueue(running.plane, toolbox(), running.folder)
        create(running, "resourceflavors", "ResourceFlavor", "default")
        yield running


def create(lab, path, kind, name, **fields):
    lab.cluster.post(f"{API}/{path}", {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, **fields})


class Team:
    """A namespace with a ClusterQueue of the same name, which has room for one head."""

    def __init__(self, lab, name):
        self.lab, self.name = lab, name
        lab.cluster.post("/api/v1/namespaces", {"metadata": {"name": name}})

    def add_queue(self, **more):
        quotas = [{"name": "cpu", "nominalQuota": "15m"}, {"name": "memory", "nominalQuota": "1Gi"}]
        groups = [{"coveredResources": ["cpu", "memory"], "flavors": [{"name": "default", "resources": quotas}]}]
        spec = {"namespaceSelector": {}, "resourceGroups": groups, **more}
        create(self.lab, "clusterqueues", "ClusterQueue", self.name, spec=spec)
        create(self.lab, f"namespaces/{self.name}/localqueues", "LocalQueue", "gpus", spec={"clusterQueue": self.name})
        return self

    def submit(self, name, *, kind="RayJob", workers=0, priority=""):
        body = ray_object(kind, self.name, name, workers)
        labels = {"kueue.x-k8s.io/queue-name": "gpus", "kueue.x-k8s.io/priority-class": priority}
        body["metadata"]["labels"] = {label: value for label, value in labels.items() if value}
        body["spec"].get("rayClusterConfig", body["spec"])["suspend"] = True
        body["spec"] |= {"shutdownAfterJobFinishes": True} if kind == "RayJob" else {}
        self.lab.cluster.create_ray(body)
        return self

    def list_workloads(self):
        return self.lab.cluster.items(f"{API}/namespaces/{self.name}/workloads")

    def wait_until_admitted(self):
        def is_admitted():
            return any(workload.get("status", {}).get("admission") for workload in self.list_workloads())

        wait_until("an admission", is_admitted, 60.0)
        return self

    def explain(self, name):
        settings = ClientSettings(kubeconfig=self.lab.plane.kubeconfig)
        return read_chains(settings, ChainQuery.parse(name, self.name)).chains[0].cause

    def expect(self, name, message, fix):
        """Wait until `why` quotes the message; then it and a paste of the objects must have the fix."""
        causes = []

        def is_quoted():
            causes.append(self.explain(name))
            return causes[-1] is not None and message in causes[-1].message

        try:
            wait_until(message, is_quoted, 60.0, pause=1.0)
        except LabError as error:
            pytest.fail(f"{error}: {causes[-1]}")
        assert (causes[-1].link, causes[-1].reason) == ("queue", "queued")
        assert fix in causes[-1].fix
        reasons = read(json.dumps({"kind": "List", "items": self._list_objects()})).reasons
        assert [reason for reason in reasons if f"{self.name}/{name}" in reason.objects[0] and fix in reason.fix]

    def _list_objects(self):
        paths = {kind: f"/apis/ray.io/v1/namespaces/{self.name}/{plural}" for kind, plural in PLURALS.items()}
        paths |= {"Event": f"/api/v1/namespaces/{self.name}/events", "Pod": f"/api/v1/namespaces/{self.name}/pods"}
        listed = [item | {"kind": kind} for kind, path in paths.items() for item in self.lab.cluster.items(path)]
        return [*listed, *self.list_workloads()]


@pytest.mark.parametrize("kind", PLURALS)
def test_object_waits_for_quota(lab, kind):
    team = Team(lab, f"quota-{kind.lower()}").add_queue().submit("first").wait_until_admitted()
    team.submit("second", kind=kind).expect("second", "insufficient unused quota for cpu", "Wait for the queue")


def test_job_asks_for_more_than_the_queue_has(lab):
    Team(lab, "large").add_queue().submit("train", workers=3).expect("train", "maximum capacity", "does not help")


def test_local_queue_is_missing(lab):
    Team(lab, "no-queue").submit("train").expect("train", "LocalQueue gpus doesn't exist", "Create the LocalQueue")


def test_missing_priority_class_is_only_logged_so_the_answer_points_to_the_log(lab):
    team = Team(lab, "no-class").add_queue().submit("train", priority="hihg")
    wait_until("Kueue's error", lambda: "hihg" in (lab.folder / "kueue.log").read_text(encoding="utf-8"), 60.0)
    cause = team.explain("train")
    assert (cause.link, cause.reason) == ("queue", None)
    assert "WorkloadPriorityClass" in cause.fix


def test_workload_is_deactivated(lab):
    team = Team(lab, "inactive").add_queue().submit("train").wait_until_admitted()
    path = f"{API}/namespaces/{team.name}/workloads/{team.list_workloads()[0]['metadata']['name']}"
    lab.cluster.patch(path, {"spec": {"active": False}})
    team.expect("train", "deactivated", "spec.active")


def test_job_is_preempted(lab):
    create(lab, "workloadpriorityclasses", "WorkloadPriorityClass", "high", value=100)
    team = Team(lab, "preempted").add_queue(preemption={"withinClusterQueue": "LowerPriority"})
    team.submit("low").wait_until_admitted().submit("high", priority="high")
    team.expect("low", "Preempted to accommodate", "higher priority")


def test_admission_check_is_pending(lab):
    create(lab, "admissionchecks", "AdmissionCheck", "nodes", spec={"controllerName": "example.com/nodes"})
    active = {"type": "Active", "status": "True", "reason": "Active", "message": ""}
    conditions = [active | {"lastTransitionTime": "2026-01-01T00:00:00Z"}]
    lab.cluster.patch(f"{API}/admissionchecks/nodes/status", {"status": {"conditions": conditions}})
    team = Team(lab, "checked").add_queue(admissionChecksStrategy={"admissionChecks": [{"name": "nodes"}]})
    team.submit("train").expect("train", "admission check nodes", "check's controller")
