import json
import shlex

import msgspec
import pytest
import yaml

from advisor.advice.patches import render_patches
from advisor.model.advice import Advice, Direction, KnobAdvice, keep_setting
from advisor.model.inputs.placement import Placement
from advisor.sources.kubernetes.deployment import Deployment

KEPT = keep_setting(1.0, "")
RAISED = KnobAdvice(direction=Direction.RAISE, current=1.0, value=4.0, reason="")
ADVICE = Advice(concurrency=RAISED, qps=KEPT, burst=KEPT, cpu_cores=RAISED, memory_bytes=KEPT)
ARGS = ("/manager", "--reconcile-concurrency", "it's")


@pytest.mark.parametrize(
    ("installer", "version", "kinds"),
    [
        (None, "1.7.0", ["helm-values"]),
        ("helm", "1.7.0", ["helm-values"]),
        ("helm", "1.2.0", ["deployment-args", "deployment-resources"]),
        ("manifests", "1.7.0", ["deployment-args", "deployment-resources"]),
        ("kustomize", "1.7.0", ["kustomize"]),
    ],
)
def test_preferred_patches_fit_the_installer_and_set_every_value(installer, version, kinds):
    patches = render_patches(ADVICE, version, ARGS, Placement(installer=installer))
    assert [patch.kind for patch in patches if patch.is_preferred] == kinds


def test_command_carries_the_patch_of_its_file():
    patches = {patch.kind: patch for patch in render_patches(ADVICE, "1.7.0", ARGS)}
    args, limits = (
        json.loads(shlex.split(patches[f"deployment-{kind}"].command)[-1]) for kind in ("args", "resources")
    )
    assert args == json.loads(patches["deployment-args"].text)
    assert limits["spec"] == yaml.safe_load(patches["deployment-resources"].text)["spec"]


@pytest.mark.parametrize(
    ("labels", "installer"),
    [
        ({"app.kubernetes.io/managed-by": "Helm"}, "helm"),
        ({"helm.sh/chart": "kuberay-operator-1.7.0", "kustomize.toolkit.fluxcd.io/name": "ray"}, "helm"),
        ({"kustomize.toolkit.fluxcd.io/name": "ray"}, "kustomize"),
        ({"app.kubernetes.io/managed-by": "kustomize-v5.4.1"}, "kustomize"),
        (None, "manifests"),
    ],
)
def test_installer_follows_from_the_labels(labels, installer):
    assert msgspec.convert({"metadata": {"labels": labels}}, Deployment).installer == installer
