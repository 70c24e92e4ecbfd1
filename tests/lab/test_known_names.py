"""Every field, condition and Event reason of the lab's KubeRay and Kueue releases has a meaning, or is listed."""

import re
import shutil

import pytest
import yaml

from advisor.model.reason import Statement, StatementSource
from advisor.reasons.components import kueue, raycluster, rayjob, rayservice
from advisor.reasons.matching import explain_harmless, match_statement
from lab.binaries import KUBERAY_RELEASES, find_operator_source, find_source

pytestmark = [pytest.mark.release, pytest.mark.skipif(shutil.which("go") is None, reason="needs Go for the sources")]

COMPONENTS = {"rayclusters": raycluster, "rayjobs": rayjob, "rayservices": rayservice}


def list_schemas(path):
    """Return spec and status of each version of a CRD that the product reads."""
    versions = yaml.load(path.read_bytes(), yaml.CSafeLoader)["spec"]["versions"]
    schemas = [
        version["schema"]["openAPIV3Schema"]["properties"] for version in versions if version["name"] != "v1alpha1"
    ]
    return [(schema["spec"]["properties"], schema["status"]["properties"]) for schema in schemas]


def list_constants(path, pattern):
    names = set(re.findall(rf'{pattern} += "(\w+)"', path.read_text(encoding="utf-8")))
    assert names, (path, pattern)
    return names


def list_fields(component):
    return set(" ".join(component.STATUS_FIELDS.values()).split())


def is_known(source, reason, about=""):
    statement = Statement(source=source, reason=reason, about=about)
    match = match_statement(statement)
    return match.is_known if match else bool(explain_harmless(statement))


@pytest.mark.parametrize("release", KUBERAY_RELEASES)
def test_fields_of_kuberay_are_known(release):
    for plural, component in COMPONENTS.items():
        for spec, status in list_schemas(find_operator_source(release) / f"config/crd/bases/ray.io_{plural}.yaml"):
            assert spec.keys() - component.SPEC_FIELDS == set()
            nested = status.get("activeServiceStatus", {}).get("properties", {})
            assert {*status, *nested} - list_fields(component) == set()
            group = spec.get("workerGroupSpecs", {}).get("items", {}).get("properties", {})
            assert group.keys() - raycluster.GROUP_FIELDS == set()


@pytest.mark.parametrize("release", KUBERAY_RELEASES)
def test_conditions_states_and_events_of_kuberay_are_known(release):
    source = find_operator_source(release)
    types = source / "apis/ray/v1"
    assert list_constants(types / "raycluster_types.go", "RayClusterConditionType") <= raycluster.CONDITIONS.keys()
    if release != "1.2.2":  # a RayService has conditions from 1.3 on
        assert list_constants(types / "rayservice_types.go", "RayServiceConditionType") <= rayservice.CONDITIONS.keys()
    assert list_constants(types / "rayjob_types.go", " JobDeploymentStatus") <= rayjob.STATES
    failures = list_constants(types / "rayjob_types.go", "JobFailedReason")
    assert [reason for reason in failures if not is_known(StatementSource.STATUS, reason)] == []
    events = list_constants(source / "controllers/ray/utils/constant.go", "K8sEventType")
    assert [reason for reason in events if not is_known(StatementSource.EVENT, reason)] == []


def test_fields_conditions_and_events_of_kueue_are_known():
    source = find_source("kueue", "sigs.k8s.io/kueue")
    for _, status in list_schemas(source / "config/components/crd/bases/kueue.x-k8s.io_workloads.yaml"):
        assert status.keys() - list_fields(kueue) == set()
    types = (source / "apis/kueue/v1beta2/workload_types.go").read_text(encoding="utf-8")
    # Conditions have no type of their own: they are the constants of the block that begins with Admitted.
    block = next(block for block in types.split("\nconst (") if 'WorkloadAdmitted = "Admitted"' in block)
    names = re.findall(r'\tWorkload(\w+) = "\1"', block.partition("\n)")[0])
    assert len(names) > 5
    assert set(names) - kueue.CONDITIONS.keys() == set()
    events = list_constants(source / "pkg/controller/jobframework/events.go", r"Reason\w+")
    assert [reason for reason in events if not is_known(StatementSource.EVENT, reason)] == []
