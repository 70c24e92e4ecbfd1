"""Values files, HelmReleases and Applications."""

import json
import math
from pathlib import Path

import pytest
import yaml
from msgspec.structs import replace

from advisor.errors import AdvisorError
from advisor.model.advice import Direction
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT
from fakes.paths import ROOT
from tests.chart.helm import Helm, find_helm
from tests.manifests.settings.patching import advise, diff, open_files, patch

SHARED = "x: &c {qps: 20, burst: 30}\n"
EDITS = [
    ("# é\nkubeClient:\n     qps:   20.0   # why\n\n# end\n", "# é\nkubeClient:\n     qps:   300.0   # why\n\n# end\n"),
    ("\ufeffkubeClient:\r\n   burst: 30", "\ufeffkubeClient:\r\n   burst: 30\r\n   qps: 300"),
    ("image:\n    tag: x\n", "image:\n    tag: x\nkubeClient:\n    qps: 300\n"),
    ("kubeClient: {qps: '20'}\n", "kubeClient: {qps: '300'}\n"),
    ('{"kubeClient": {"burst": 30}}', '{"kubeClient": {"burst": 30, "qps": 300}}'),
    ("kubeClient:\n  qps: # later\n", "kubeClient:\n  qps: 300 # later\n"),
    ("kubeClient:\n  # qps: 5\nreplicas: 1\n", 'kubeClient: {"qps": 300}\n  # qps: 5\nreplicas: 1\n'),
    ("", "kubeClient:\n  qps: 300\n"),
    ("# a\n---\n# b\n", "# a\n---\n# b\nkubeClient:\n  qps: 300\n"),
    ("kubeClient: &c\n  qps: &q 20\n", "kubeClient: &c\n  qps: &q 300\n"),
    ("kubeClient:\n  burst: &b 20\n  qps: *b\n", "kubeClient:\n  burst: &b 20\n  qps: 300\n"),
    (SHARED + "kubeClient: *c # same\n", SHARED + "kubeClient: {<<: *c, qps: 300} # same\n"),
    (SHARED + "kubeClient:\n  <<: *c\n", SHARED + "kubeClient:\n  <<: *c\n  qps: 300\n"),
]
ARGO = "kind: Application\nspec:\n  source:\n    chart: kuberay-operator\n    helm:\n"


@pytest.mark.parametrize(("before", "after"), EDITS)
@pytest.mark.long
def test_only_the_setting_changes_and_helm_reads_it(before: str, after: str, tmp_path: Path) -> None:
    assert patch(before, qps=300) == after == patch(after, qps=300)
    chart, values = tmp_path / "chart", tmp_path / "values.yaml"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "echo", "version": "1.0.0"}))
    (chart / "templates" / "echo.yaml").write_text("qps: {{ .Values.kubeClient.qps }}\n")
    values.write_bytes(after.encode())
    rendered = Helm(find_helm(), tmp_path).run("template", str(chart), "--values", str(values)).stdout
    assert yaml.safe_load(rendered) == {"qps": 300}


@pytest.mark.parametrize(
    ("text", "lines"),
    [
        ("replicas: 1\nkuberay-operator:\n  replicas: 2\n", ["+  reconcileConcurrency: 4"]),
        ((ROOT / "helm/gitops/flux/helmrelease.yaml").read_text(), ["+    reconcileConcurrency: 4"]),
        (ARGO + "      releaseName: x\n", ["+      valuesObject:", "+        reconcileConcurrency: 4"]),
        (ARGO + "      values: |\n         # two\n\n         replicas: 2\n", ["+         reconcileConcurrency: 4"]),
        (
            ARGO + '      parameters:\n      - name: reconcileConcurrency\n        value: "2"\n',
            ['-        value: "2"', '+        value: "4"'],
        ),
    ],
)
def test_values_nested_in_another_document_are_patched(text: str, lines: list[str]) -> None:
    assert diff(text, patch(text, concurrency=4)) == lines


def test_limits_are_written_as_quantities() -> None:
    text = "resources:\n  limits: {cpu: 1, memory: 1Gi}\n"
    assert patch(text, cpu_cores=2, memory_bytes=2**31) == "resources:\n  limits: {cpu: 2000m, memory: 2048Mi}\n"


def test_value_beyond_the_advice_is_kept() -> None:
    text = "reconcileConcurrency: 8\nkubeClient: {qps: -1}\nresources: {limits: {cpu: 1}}\n"
    assert patch(text, concurrency=4, qps=300, cpu_cores=0.4) == text
    assert patch(text, direction=Direction.LOWER, concurrency=10) == text
    assert patch(text, direction=Direction.LOWER, concurrency=4) == text.replace("8", "4")


@pytest.mark.parametrize(
    ("text", "version", "message"),
    [
        ("kubeClient:\n  qps: &q 20\n  burst: *q\n", "1.7", "anchor &q"),
        ("kubeClient: &c\n  burst: 1\nother: *c\n", "1.7", "anchor &c"),
        (SHARED + "kubeClient:\n  qps: 5\n  <<: *c\n", "1.7", "comes before <<"),
        ("kubeClient:\n  qps: ${QPS}\n", "1.7", "is not a number"),
        ("kubeClient: [1]\n", "1.7", "needs a mapping"),
        ("replicas: 1\n", "1.4", r"chart 1\.4 .*qps"),
        ("configuration: {enabled: true}\n", "1.5", "with configuration.enabled"),
        ("image: {repository: rayproject/ray}\n", "1.7", "no settings"),
        ("apiVersion: v2\nname: chart\nannotations: {}\n", "1.7", "no settings"),
        ("replicas: 1\n---\nreplicas: 2\n", "1.7", "2 operators"),
        ("{{- if .Values.x }}\na: 1\n", "1.7", "is not YAML"),
        ("replicas: !secret x\n", "1.7", "is not plain YAML"),
        ("env: &a [*a, *a, *a, *a, *a, *a, *a, *a]\n", "1.7", "alias .*itself"),
    ],
)
def test_unsafe_or_ineffective_change_is_refused(text: str, version: str, message: str) -> None:
    with pytest.raises(AdvisorError, match=message) as raised:
        patch(text, version, qps=300)
    assert raised.value.where.startswith("file.yaml")


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("operator:\n  watchAllNamespaces: true\n", "operator.args"),
        ("fullnameOverride: ml\nhead:\n  resources: {}\n", "Chart.yaml"),
        ("nameOverride: ml\nray:\n  reconcileConcurrency: 2\n", "Chart.yaml"),
        ("image:\n  repository: kuberay/apiserver\n", "its chart's values"),
    ],
    ids=["Bitnami", "ray-cluster", "alias in an umbrella chart", "KubeRay's API server"],
)
def test_values_of_another_chart_are_refused(text: str, hint: str) -> None:
    with pytest.raises(AdvisorError) as raised:
        patch(text, concurrency=4)
    assert hint in raised.value.hint


DEPLOYMENT = """apiVersion: apps/v1
kind: Deployment
metadata: {name: kuberay-operator}
spec:
  selector: {matchLabels: {app: kuberay}}
  template: {spec: {containers: [{name: kuberay-operator, image: "kuberay/operator:v1.7.0"}]}}
"""


@pytest.mark.parametrize(
    ("text", "cores", "is_written"),
    [
        ("reconcileConcurrency: 1\n", None, False),
        (DEPLOYMENT, math.inf, False),
        ("resources: {limits: {cpu: 200m}}\n", 0.2, True),
    ],
    ids=["the chart's default or another file's", "no limit", "a lower limit"],
)
def test_cpu_limit_that_might_be_a_cut_is_not_written(text, cores, is_written):
    advice = advise(cpu_cores=0.5)
    checkout = open_files({"file.yaml": text}, "file.yaml")
    assert checkout.read_cpu_limit("1.7.0", (), UNKNOWN_PLACEMENT) == cores
    checkout.apply(replace(advice, cpu_cores=replace(advice.cpu_cores, current=None)), "1.7.0", ())
    assert bool(checkout.changed_texts) is is_written
