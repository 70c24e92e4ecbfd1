"""A manifest that cannot work gets a reason, and one that may work does not."""

import copy

import pytest
import yaml

from tests.sources.pastes.pasting import read


def make_group(limits=None, ports=(), **fields):
    container = {"name": "ray", "resources": {"limits": limits or {}}, "ports": [{"name": name} for name in ports]}
    return {"template": {"spec": {"containers": [container]}}, **fields}


def make_manifest(kind, head=None, workers=None, cluster=(), status=None, **spec):
    groups = {"headGroupSpec": head or make_group({"cpu": "1"}), "workerGroupSpecs": [workers] if workers else []}
    groups |= dict(cluster)
    nested = {"RayJob": {"rayClusterSpec": groups}, "RayService": {"rayClusterConfig": groups}}.get(kind, groups)
    tree = {"kind": kind, "metadata": {"name": "demo"}, "spec": nested | spec} | ({"status": status} if status else {})
    return yaml.safe_dump(copy.deepcopy(tree))


AUTOSCALING = {"enableInTreeAutoscaling": True}
GPUS = make_group({"cpu": "8", "nvidia.com/gpu": 1}, groupName="gpu", replicas=0, maxReplicas=2)
STORE = make_group({"memory": "2Gi"}, rayStartParams={"object-store-memory": "4000000000"})
NO_CPU = make_manifest("RayCluster", make_group({"memory": "1Gi"}), cluster=AUTOSCALING)


@pytest.mark.parametrize(
    ("manifest", "named"),
    [
        (make_manifest("RayJob", entrypointNumCpus=4), "the head, with 1 CPU"),
        (make_manifest("RayJob", workers=GPUS, entrypointNumGpus=1), "entrypointNumGpus is 1"),
        (make_manifest("RayJob", workers=GPUS, cluster=AUTOSCALING, entrypointNumGpus=2), "gpu, with 1 GPU"),
        (make_manifest("RayJob", entrypointResources='{"fpga": 1}'), "1 fpga"),
        (make_manifest("RayJob", entrypointNumCpus=4, status={"jobStatus": "PENDING"}), "entrypointNumCpus"),
        (make_manifest("RayCluster", STORE), "2Gi"),
        (NO_CPU, "no amount of CPU"),
        (make_manifest("RayService", make_group(ports=["gcs", "dashboard"])), "named serve"),
        (make_manifest("RayJob", suspend=True), "suspend without"),
        (make_manifest("RayJob", clusterSelector={"ray.io/cluster": "a"}, backoffLimit=1), "backoffLimit"),
        (make_manifest("RayCluster", workers=GPUS | {"minReplicas": 3}), "minReplicas"),
        (make_manifest("RayJob").replace("demo", "d" * 48), "47 characters"),
    ],
)
def test_contradiction_is_a_reason(manifest, named):
    (reason,) = read(manifest).reasons
    assert reason.kind == "invalid-spec"
    assert named in reason.message


@pytest.mark.parametrize(
    "manifest",
    [
        make_manifest("RayJob", workers=GPUS, cluster=AUTOSCALING, entrypointNumGpus=1, entrypointNumCpus=4),
        make_manifest("RayJob", make_group(), entrypointNumCpus=4),
        make_manifest("RayJob", entrypointResources='{"node:__internal_head__": 0.1}'),
        make_manifest("RayJob", entrypointNumGpus=1, status={"jobStatus": "RUNNING"}),
        make_manifest("RayJob", ttlSecondsAfterFinished=9, status={"jobStatus": "RUNNING"}),
        make_manifest("RayCluster", STORE, status={"state": "ready"}),
        make_manifest("RayCluster", make_group(rayStartParams={"num-cpus": "0"}), cluster=AUTOSCALING),
        make_manifest("RayService", make_group()),
        make_manifest("RayService", make_group(ports=["serve-grpc"])),
        make_manifest("RayService", make_group(ports=["gcs"]), serveService={"metadata": {"name": "own"}}),
        *(NO_CPU.replace("memory: 1Gi", gap) for gap in ("...", "cpu: {{ .Values.cpu }}", "cpu: ${CPU}", "<<: *a")),
    ],
)
def test_spec_that_may_work_has_no_reason(manifest):
    assert read(manifest).reasons == ()


def test_manifest_without_a_reason_is_not_called_right():
    pasted = read(make_manifest("RayCluster", workers=GPUS | {"replicas": 3}))
    notes = " ".join(note.message for note in pasted.notes)
    assert "not checked" in pasted.all_clear
    assert "--dry-run=server" in notes
    assert "replicas 3 above maxReplicas 2" in notes
