"""A patch is right only if the operator then runs with its values. Helm renders what the command has written."""

import json
import shlex
import shutil
from pathlib import Path

import pytest
import yaml

from advisor.knowledge.command_line import flag_values
from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT
from fakes.paths import ROOT
from lab.manifests import named
from tests.chart.helm import Helm, Manifest, find_helm, parsed
from tests.manifests.settings.patching import open_files, patch_files, refuse_files
from tests.shell_blocks import copy_commands
from tests.support import SHARED, UNSIMULATED_FLAG, run

DEFAULTS = """
image: {tag: vVERSION}
configuration: {enabled: false}
reconcileConcurrency: 1
kubeClient: {qps: 100, burst: 200}
resources: {limits: {cpu: 100m, memory: 512Mi}}
"""
TEMPLATE = """
kind: Deployment
metadata: {name: kuberay-operator}
spec:
  template:
    spec:
      containers:
        - image: kuberay/operator:{{ .Values.image.tag }}
          resources: {{ toJson .Values.resources }}
          args:
{{- if .Values.configuration.enabled }}
            - --config=/etc/kuberay/config.yaml
---
kind: ConfigMap
metadata: {name: kuberay-operator}
data: {config.yaml: "reconcileConcurrency: {{ .Values.reconcileConcurrency }}"}
{{- else }}
            - --reconcile-concurrency={{ .Values.reconcileConcurrency }}
            - --qps={{ .Values.kubeClient.qps }}
            - --burst={{ .Values.kubeClient.burst }}
{{- end }}
"""
SUBCHART = "charts/kuberay-operator"


def write_chart(folder: str, version: str) -> None:
    """Write a small chart that treats the settings as KubeRay's charts 1.6 and 1.7 do."""
    Path(folder, "templates").mkdir(parents=True)
    Path(folder, "Chart.yaml").write_text(f"{{apiVersion: v2, name: kuberay-operator, version: {version}}}")
    Path(folder, "values.yaml").write_text(DEFAULTS.replace("VERSION", version))
    Path(folder, "templates/operator.yaml").write_text(TEMPLATE)


@pytest.fixture
def enter_case(tmp_path, monkeypatch):
    """A function that makes a copy of a field case the working folder."""
    return lambda name: monkeypatch.chdir(shutil.copytree(SHARED / "field/effects" / name, tmp_path / "case"))


def render(chart: str, values: object = None) -> tuple[Manifest, ...]:
    scratch = Path.cwd().parent
    (scratch / "given.json").write_text(json.dumps(values or {}))
    helm = Helm(find_helm(), scratch)
    return parsed(helm.run("template", str(Path(chart).resolve()), f"--values={scratch}/given.json").stdout)


def write_patch(path: str) -> int:
    return run("analyze", "facts.yaml", "--write-patch", path, "--output=json", "--out=report.json")


def read_report() -> Manifest:
    return dict(json.loads(Path("report.json").read_text()))


def replace_text(path: str, old: str, new: str) -> None:
    Path(path).write_text(Path(path).read_text().replace(old, new))


def check_advised_flags(manifests: tuple[Manifest, ...]) -> Manifest:
    """Assert that the operator gets more workers and each flag that the report raises; return its container."""
    (container,) = named(manifests, "Deployment")["spec"]["template"]["spec"]["containers"]
    flags, advice = flag_values(tuple(container["args"])), read_report()["advice"]
    assert float(flags["reconcile-concurrency"]) == advice["concurrency"]["value"] > 1
    for name in ("qps", "burst"):
        if advice[name]["direction"] == "raise" and advice[name]["value"]:
            assert float(flags[name]) == advice[name]["value"]
    return dict(container)


@pytest.mark.parametrize("used_cores", ["0.05", "0.3"], ids=["within the default", "more than the default allows"])
def test_whole_release_gets_a_cpu_limit_with_its_workers(enter_case, used_cores):
    enter_case("patch-leaves-charts-100m")
    replace_text("facts.yaml", "cpu_cores: 0.05", f"cpu_cores: {used_cores}")
    assert write_patch("release.yaml") == 0
    write_chart("chart", "1.6.2")
    values = yaml.safe_load(Path("release.yaml").read_text())["spec"]["source"]["helm"]["valuesObject"]
    limits = check_advised_flags(render("chart", values))["resources"]["limits"]
    report = read_report()
    assert parse_kubernetes_quantity(limits["cpu"]) == report["advice"]["cpu_cores"]["value"] > 0.3
    assert limits["memory"] == "1Gi"
    assert report["findings"][0]["code"] == "workers-saturated"
    assert "room" in report["advice"]["risk"]["summary"]


def test_default_limit_that_cannot_be_sized_gets_a_warning(enter_case, capsys):
    enter_case("patch-leaves-charts-100m")
    replace_text("facts.yaml", "process: {cpu_cores: 0.05}", "")
    assert write_patch("release.yaml") == 0
    assert "100m" in capsys.readouterr().out


@pytest.mark.parametrize("outer_key", ["kuberay-operator", "ray"])
def test_values_reach_the_chart_inside_a_wrapper(enter_case, outer_key):
    enter_case("wrapper-taken-for-the-chart")
    replace_text("Chart.yaml", "{name:", f"{{alias: {outer_key}, name:")
    replace_text("values.yaml", "kuberay-operator:\n  k", f"{outer_key}:\n  k")
    Path(SUBCHART, "values.yaml").write_text("kuberay-operator: {resources: {limits: {cpu: 150m}}}\n")
    assert write_patch("values.yaml") == 0
    write_chart(f"{SUBCHART}/{SUBCHART}", "1.6.2")
    limits, cpu = check_advised_flags(render("."))["resources"]["limits"], read_report()["advice"]["cpu_cores"]
    assert parse_kubernetes_quantity(limits["cpu"]) == cpu["value"] > cpu["current"] == 0.15


def test_wrapper_that_is_not_in_the_checkout_is_refused(enter_case, capsys):
    enter_case("wrapper-taken-for-the-chart")
    shutil.rmtree("charts")
    assert write_patch("values.yaml") == 2
    assert "kuberay-operator.kuberay-operator" in capsys.readouterr().err


def test_chart_that_depends_on_itself_is_refused():
    chart = "dependencies: [{name: kuberay-operator, repository: 'file://.'}]\n"
    assert refuse_files({"values.yaml": "", "Chart.yaml": chart}).where == "Chart.yaml"


def test_upgrade_is_refused_until_the_image_follows_the_chart(enter_case, capsys):
    enter_case("upgrade-keeps-old-image")
    for folder in ("before", "after"):
        assert write_patch(f"{folder}/values.yaml") == 2
        assert "image.tag" in capsys.readouterr().err
    replace_text("after/values.yaml", "v1.3.2", "v1.7.0")
    assert write_patch("after/values.yaml") == 0
    write_chart(f"after/{SUBCHART}", "1.7.0")
    assert check_advised_flags(render("after"))["image"].endswith(":v1.7.0")


def test_values_that_start_no_new_pod_come_with_a_restart(enter_case):
    enter_case("configuration-needs-a-restart")
    operator = ("--version=1.7.0", "--args=/manager --config /etc/kuberay/config.yaml")
    assert run("analyze", "facts.yaml", *operator, "--output=json", "--out=report.json") == 0
    advice = read_report()["advice"]
    write_chart("chart", "1.7.0")
    values = {"configuration": {"enabled": True}}
    after = render("chart", values | yaml.safe_load(advice["patches"][0]["text"]))
    configuration = yaml.safe_load(named(after, "ConfigMap")["data"]["config.yaml"])
    assert configuration["reconcileConcurrency"] == advice["concurrency"]["value"]
    assert named(after, "Deployment") == named(render("chart", values), "Deployment")
    assert all("rollout restart" in patch["text"] for patch in advice["patches"])


@pytest.mark.parametrize("form", ["text", "markdown", "html"])
def test_printed_kubectl_patch_carries_the_flag(enter_case, capsys, form):
    enter_case("configuration-needs-a-restart")
    assert run("analyze", "facts.yaml", "--version=1.3.2", "--args=/manager --zap-devel", f"--output={form}") == 0
    command = copy_commands(capsys.readouterr().out, form)[0]
    assert json.loads(shlex.split(command)[-1])[-1]["value"].startswith("--reconcile-concurrency=")


def test_openshift_ai_keeps_a_limit_but_a_flag_only_with_its_annotation():
    owned = (SHARED / "field/effects/owned-by-openshift-ai/deployment.yaml").read_text()
    assert "opendatahub.io/managed" in refuse_files({"d.yaml": owned}, concurrency=4, cpu_cores=1).hint
    assert "cpu: 1000m" in patch_files({"d.yaml": owned}, cpu_cores=1)[0]["d.yaml"]
    released = owned.replace("  ownerRef", "  annotations: {opendatahub.io/managed: 'false'}\n  ownerRef")
    assert "--reconcile-concurrency=4" in patch_files({"d.yaml": released})[0]["d.yaml"]
    changed, notes = patch_files({"d.yaml": owned.replace("components.platform.opendatahub.io", "example.com")})
    assert changed
    assert "ownerReferences" in notes


@pytest.mark.long
def test_report_on_openshift_ai_names_the_annotation_before_the_patch(tmp_path, capsys):
    recording = shutil.copytree(ROOT / "advisor/examples/saturated-one-worker", tmp_path / "recording")
    setup = json.loads((recording / "setup.json").read_text())
    (recording / "setup.json").write_text(json.dumps(setup | {"installer": "manifests", "manager": "openshift-ai"}))
    assert run("analyze", str(recording), UNSIMULATED_FLAG) == 0
    output = capsys.readouterr().out
    assert output.index("opendatahub.io/managed") < output.index("patch deployment")


ARGO = ("a.yaml", "kind: Application\nspec: {source: {chart: kuberay-operator, targetRevision: 1.7.0, helm: {@}}}\n")
ARGO_SET = ("a.yaml", "kind: ApplicationSet\nspec: {template: {spec: {source: {chart: kuberay-operator}}}, @}\n")
FLUX = ("a.yaml", "kind: HelmRelease\nspec: {chart: {spec: {chart: kuberay-operator}}, @}\n")
HELMFILE = ("helmfile.yaml", "releases: [{chart: ray/kuberay-operator, @}]\n")
KUSTOMIZE = ("kustomization.yaml", "helmCharts: [{name: kuberay-operator, repo: r, version: 1.7.0, @}]\n")
TERRAFORM = ("main.tf", 'resource "helm_release" "ray" {\n  chart = "kuberay-operator"\n  @\n}\n')


@pytest.mark.parametrize(
    ("form", "more", "cores"),
    [
        (ARGO, "valuesObject: {resources: {}}", 0.1),
        (ARGO, "valueFiles: [$own/v.yaml]", 0.1),
        (ARGO, "valueFiles: [$own/elsewhere.yaml]", None),
        (ARGO, "valuesObject: {resources: {limits: null}}", None),
        (ARGO, "valuesObject: {resources: {requests: {cpu: 1}}}", None),
        (ARGO, "parameters: [{name: resources, value: 'null'}]", None),
        (ARGO_SET, "generators: [{clusters: {}}]", 0.1),
        (ARGO_SET, "generators: [{clusters: {template: {}}}]", None),
        (ARGO_SET, "templatePatch: x", None),
        (FLUX, "values: {replicas: 1}", 0.1),
        (FLUX, "valuesFrom: [{kind: ConfigMap, name: v}]", None),
        (HELMFILE, "values: [v.yaml]", 0.1),
        (HELMFILE, "values: [v.yaml.gotmpl]", None),
        (HELMFILE, "secrets: [s.yaml]", None),
        (KUSTOMIZE, "valuesFile: v.yaml", 0.1),
        (TERRAFORM, 'set = [{ name = "replicas", value = var.replicas }]', 0.1),
        (TERRAFORM, 'values = [file("v.yaml")]', 0.1),
        (TERRAFORM, "set = var.settings", None),
        (TERRAFORM, "values = var.values", None),
        (TERRAFORM, "values = [yamlencode({ resources = var.resources })]", None),
        (TERRAFORM, 'dynamic "set" {}', None),
    ],
)
def test_default_cpu_limit_counts_only_if_all_values_were_read(form, more, cores):
    name, text = form
    checkout = open_files({name: text.replace("@", more), "v.yaml": "replicas: 1\n"}, name)
    assert checkout.read_cpu_limit("1.7.0", (), UNKNOWN_PLACEMENT) == cores


@pytest.mark.parametrize(("more", "cores"), [("", 0.1), ("valuesObject: {resources: {limits: {cpu: 4}}}", None)])
def test_values_file_has_the_default_cpu_limit_only_if_its_application_has(more, cores):
    files = {"v.yaml": "replicas: 1\n", "ray.yaml": ARGO[1].replace("@", f"valueFiles: [$own/v.yaml], {more}")}
    assert open_files(files, "v.yaml").read_cpu_limit("1.7.0", (), UNKNOWN_PLACEMENT) == cores


@pytest.mark.parametrize("values", ["image: {tag: v1.5.1}", "image: {tag: v1.4.2}, kubeClient: null"])
def test_older_image_that_gets_no_flag_it_lacks_has_only_a_note(values):
    changed, notes = patch_files({"a.yaml": ARGO[1].replace("@", f"valuesObject: {{{values}}}")})
    assert changed
    assert "image.tag" in notes
