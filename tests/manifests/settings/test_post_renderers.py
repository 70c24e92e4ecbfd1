"""Patches for charts without the value, applied by the real kustomize; and the order of each tool's values."""

import pytest
import yaml

from advisor.errors import SettingsError
from advisor.manifests.settings.checkout import Checkout
from tests.manifests.settings.kustomize import build, write_operator
from tests.manifests.settings.patching import advise, diff, patch_files, refuse_files, split_settings

RELEASE = "kind: HelmRelease\nmetadata: {name: ray}\nspec:\n"
FLUX = RELEASE + "  chart: {spec: {chart: kuberay-operator, version: 1.4.2}}\n"
HELMFILE = "releases:\n- name: ray\n  chart: kuberay/kuberay-operator\n  version: 1.4.2\n"
FLAG = "{op: add, path: /spec/template/spec/containers/0/args/-, value: --reconcile-concurrency=2}"
RENDERER = (
    f"  postRenderers:\n  - kustomize:\n      KEY:\n      - target: {{kind: Deployment}}\n        patch: [{FLAG}]\n"
)
FOUR = {"reconcile-concurrency": "4"}


def render(folder, patches, args):
    kustomization = yaml.dump({"resources": ["operator.yaml"], "patches": patches})
    return split_settings(build(folder, {"top/kustomization.yaml": kustomization, "top/operator.yaml": args}))[0]


@pytest.mark.parametrize(
    ("more", "args"),
    [
        ("", ["--feature-gates=A=true"]),
        ("  values: {featureGates: []}\n", ["", "--enable-leader-election=true"]),
        ("  postRenderers:\n  - kustomize: {patches: []}\n", ["--zap-devel"]),
        ("  postRenderers:\n  - kustomize: {images: []}\n", ["--zap-devel"]),
    ],
)
def test_flux_post_renderer_sets_the_flag(more, args, tmp_path):
    changed, notes = patch_files({"release.yaml": FLUX + more})
    spec = yaml.safe_load(changed["release.yaml"])["spec"]
    assert "reconcileConcurrency" not in changed["release.yaml"]
    assert "chart 1.4.2" in notes
    assert render(tmp_path, spec["postRenderers"][-1]["kustomize"]["patches"], write_operator(args)) == FOUR


def test_helmfile_patch_sets_the_flag(tmp_path):
    changed, _ = patch_files({"helmfile.yaml": HELMFILE})
    (entry,) = yaml.safe_load(changed["helmfile.yaml"])["releases"][0]["jsonPatches"]
    patches = [entry | {"patch": yaml.dump(entry["patch"])}]
    assert render(tmp_path, patches, write_operator(["--zap-devel"])) == FOUR


@pytest.mark.parametrize("version", ["1.4.2", "1.7.0"])
def test_flag_of_a_post_renderer_is_changed_also_after_an_upgrade(version):
    text = FLUX.replace("1.4.2", version) + RENDERER.replace("KEY", "patchesJson6902")
    assert patch_files({"release.yaml": text})[0] == {"release.yaml": text.replace("concurrency=2", "concurrency=4")}


@pytest.mark.parametrize(
    ("reference", "source"),
    [
        (
            "chartRef: {kind: OCIRepository, name: a}",
            "OCIRepository\nspec: {url: oci://x/kuberay-operator, ref: {tag: @}}",
        ),
        ("chartRef: {kind: HelmChart, name: a}", "HelmChart\nspec: {chart: kuberay-operator, version: @}"),
        (
            "chart: {spec: {chart: ./helm-chart/kuberay-operator, sourceRef: {kind: GitRepository, name: a}}}",
            "GitRepository\nspec: {url: 'https://example.com/kuberay', ref: {semver: '~@'}}",
        ),
    ],
)
@pytest.mark.parametrize(("version", "key"), [("1.4.2", "postRenderers"), ("1.5.1", "values")])
def test_version_of_a_flux_source_decides(reference, source, version, key):
    source = f"metadata: {{name: a}}\nkind: {source}\n".replace("@", version)
    changed, _ = patch_files({"release.yaml": f"{RELEASE}  {reference}\n", "source.yaml": source})
    assert list(yaml.safe_load(changed["release.yaml"])["spec"])[1:] == [key]


def test_flux_source_that_is_elsewhere_is_known_by_name():
    text = RELEASE + "  chartRef: {kind: OCIRepository, name: NAME}\n"
    assert "1.5 and later" in patch_files({"a.yaml": text.replace("NAME", "kuberay-operator")})[1]
    assert "no settings" in refuse_files({"a.yaml": text}).message


def test_value_from_a_config_map_is_refused():
    more = "  valuesFrom: [{kind: ConfigMap, name: tuning, targetPath: reconcileConcurrency}]\n"
    assert "ConfigMap tuning" in refuse_files({"a.yaml": FLUX.replace("1.4.2", "1.7.0") + more}).message


@pytest.mark.parametrize(
    ("values", "name"),
    [
        ("{}", "kuberay-operator"),
        ("{fullnameOverride: tuner}", "tuner"),
        ("{fullnameOverride: ''}", "ray-kuberay-operator"),
        ("{fullnameOverride: '', nameOverride: ra}", "ray"),
    ],
)
def test_kustomization_of_an_old_chart_patches_its_deployment(values, name):
    chart = f"{{name: kuberay-operator, repo: r, version: 1.2.2, releaseName: ray, valuesInline: {values}}}"
    changed, _ = patch_files({"kustomization.yaml": f"helmCharts:\n- {chart}\n"}, "1.7.0")
    (patch,) = yaml.safe_load(changed["kustomization.yaml"])["patches"]
    assert patch["target"]["name"] == name
    assert "--reconcile-concurrency=4" in patch["patch"]


@pytest.mark.parametrize(("revision", "args"), [("v1.2.2", None), ("v1.3.0", ["--feature-gates=A=true"])])
def test_patch_fits_the_arguments_of_the_remote_base(revision, args, tmp_path):
    changed, _ = patch_files({"kustomization.yaml": f"resources: ['example.com/kuberay/config?ref={revision}']\n"})
    assert render(tmp_path, yaml.safe_load(changed["kustomization.yaml"])["patches"], write_operator(args)) == FOUR


@pytest.mark.parametrize("revision", ["?ref=69ecfceef5c966193ab87f22a9f49250b17e35fb", "?ref=dev", "?ref=v0.2.0", ""])
@pytest.mark.parametrize("values", [{"concurrency": 4}, {"cpu_cores": 1}])
def test_remote_base_that_is_no_release_is_patched_only_if_it_was_observed(revision, values):
    files = {"kustomization.yaml": f"resources: ['example.com/kuberay/config{revision}']\n"}
    assert "not known" in refuse_files(files, "1.7.0", **values).message
    assert patch_files(files, "1.7.0", ("--qps=5",), **values)[0]


def test_arguments_follow_the_remote_base_and_not_its_image(tmp_path):
    text = "resources: ['example.com/kuberay/config?ref=v1.2.2']\nimages: [{name: kuberay/operator, newTag: v1.5.1}]\n"
    changed, _ = patch_files({"kustomization.yaml": text})
    assert render(tmp_path, yaml.safe_load(changed["kustomization.yaml"])["patches"], write_operator(None)) == FOUR


def test_remote_base_of_the_crds_has_no_operator():
    files = {"kustomization.yaml": "resources: ['example.com/kuberay/ray-operator/config/crd?ref=v1.5.1']\n"}
    assert "no KubeRay operator" in refuse_files(files).message


def test_kustomization_points_to_its_helm_release():
    assert "name ray.yaml" in refuse_files({"kustomization.yaml": "resources: [ray.yaml]\n", "ray.yaml": FLUX}).hint


SET = ["+  set:", "+  - name: reconcileConcurrency", '+    value: "4"']


@pytest.mark.parametrize(
    ("more", "name", "lines"),
    [
        ("", "helmfile.yaml", SET),
        ("  values:\n  - replicas: 1\n", "helmfile.yaml", ["+    reconcileConcurrency: 4"]),
        ("  values: [v.yaml]\n", "v.yaml", ["-reconcileConcurrency: 2", "+reconcileConcurrency: 4"]),
        ("  values: [v.yaml, later.yaml.gotmpl]\n", "helmfile.yaml", SET),
    ],
)
def test_helmfile_value_goes_where_it_wins(more, name, lines):
    files = {"helmfile.yaml": HELMFILE.replace("1.4.2", "1.7.0") + more, "v.yaml": "reconcileConcurrency: 2\n"}
    changed, _ = patch_files(files)
    assert list(changed) == [name]
    assert diff(files[name], changed[name]) == lines


def test_application_set_with_templated_values_gets_a_parameter():
    source = {"chart": "kuberay-operator", "helm": {"values": "replicas: {{ .count }}"}}
    text = yaml.dump({"kind": "ApplicationSet", "spec": {"template": {"spec": {"source": source}}}})
    helm = yaml.safe_load(patch_files({"a.yaml": text})[0]["a.yaml"])["spec"]["template"]["spec"]["source"]["helm"]
    assert helm["parameters"] == [{"name": "reconcileConcurrency", "value": "4"}]


def test_limit_that_a_post_renderer_removes_is_refused():
    removal = "{op: remove, path: /spec/template/spec/containers/0/resources}"
    text = FLUX + RENDERER.replace("KEY", "patchesJson6902").replace(FLAG, removal)
    with pytest.raises(SettingsError, match="removes the cpu limit"):
        Checkout("release.yaml", {"release.yaml": text}.get).apply(advise(cpu_cores=2), "1.4.2", ())
