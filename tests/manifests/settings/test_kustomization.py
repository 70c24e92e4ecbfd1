"""Kustomizations, built by the real kustomize before and after the change."""

import json
import re
from pathlib import Path

import pytest
import yaml

from advisor.errors import AdvisorError
from advisor.manifests.settings.checkout import Checkout
from advisor.model.inputs.placement import Placement
from tests.manifests.inject.manifests import deployment
from tests.manifests.settings.kustomize import build, write_operator
from tests.manifests.settings.patching import ALL, FLAGS, advise, diff, split_settings

TOP, BASE, OPERATOR = "top/kustomization.yaml", "base/kustomization.yaml", "base/operator.yaml"
OVERLAY = "# production\nresources:\n- ../base # upstream\n"
PLAIN = "resources: [operator.yaml]\n"
CHART = "helmCharts:\n  - name: kuberay-operator\n    releaseName: ray\n"
PROXY = {"name": "proxy", "image": "proxy"}


def write_operation(verb: str, path: str, value: object, key: str = "patches", **target: str) -> str:
    operation = {"op": verb, "path": f"/spec/template/spec/containers/{path}", "value": value}
    target = {"group": "apps", "version": "v1", "kind": "Deployment", "name": "kuberay-.*"} | target
    return f"{key}:\n- target: {json.dumps(target)}\n  patch: |\n    - {json.dumps(operation)} # why\n"


def write_operations(*operations: tuple[str, str, object]) -> str:
    return "patches:\n" + "".join(write_operation(*operation).removeprefix("patches:\n") for operation in operations)


def write_merge(container: dict[str, object]) -> str:
    patch = deployment() | {"spec": {"template": {"spec": {"containers": [container]}}}}
    return f"patches: [{json.dumps({'patch': json.dumps(patch)})}]\n"


def list_chart_files(folder: str) -> dict[str, str]:
    """A chart with the values that KubeRay's has for these settings."""
    values = {"reconcile-concurrency": "reconcileConcurrency", "qps": "kubeClient.qps", "burst": "kubeClient.burst"}
    args = [f"--{flag}={{{{.Values.{path}}}}}" for flag, path in values.items()]
    container = {"args": args, "resources": {"limits": {"cpu": "{{.Values.resources.limits.cpu}}"}}}
    files = {
        "Chart.yaml": "{apiVersion: v2, name: kuberay-operator, version: 1.7.0}",
        "values.yaml": "{reconcileConcurrency: 1, kubeClient: {qps: 5, burst: 9}, resources: {limits: {cpu: 100m}}}",
        "templates/operator.yaml": yaml.dump(deployment(container=container)),
    }
    return {f"{folder}/charts/kuberay-operator/{name}": text for name, text in files.items()}


FILES = {TOP: OVERLAY, BASE: PLAIN, OPERATOR: write_operator(["--qps=5", "--zap-devel"])}
MERGE = {"top/p.yaml": write_operator(["--burst", "7", "--watch-namespace=a"])}
VALUES = list_chart_files("top") | {"top/v.yaml": "kubeClient: {qps: 6}\n"}
INLINE = "    valuesInline:\n      kubeClient: {qps: 7}\n"
LIMIT = ("add", "0/resources", {"limits": {"cpu": 1}})
BEHIND_PROXY = {OPERATOR: write_operator(["--qps=5"], before=[PROXY])}
CASES = {
    "flag in the base": {},
    "no arguments": {OPERATOR: write_operator(None)},
    "empty last argument": {OPERATOR: write_operator(["--qps=5", ""])},
    "second container": {OPERATOR: write_operator(["--qps=5"], before=[PROXY])},
    "container added in front": {TOP: OVERLAY + write_operation("add", "0", PROXY)},
    "renamed": {BASE: PLAIN + "namePrefix: a-\n", TOP: OVERLAY + "nameSuffix: -b\nnamespace: ray\n"},
    "arguments from a patch of the base": {
        OPERATOR: write_operator(None),
        BASE: PLAIN + write_operation("add", "0/args", ["--zap-devel"]),
    },
    "component": {
        TOP: OVERLAY + "components: [../part]\n",
        "part/kustomization.yaml": "kind: Component\n" + write_operation("add", "0/args/-", ""),
    },
    "own patch": {TOP: OVERLAY + write_operation("replace", "0/args/0", "--qps=7")},
    "own patch that the base overrides": {TOP: OVERLAY + write_operation("add", "0/args/0", "--qps=7")},
    "own limit": {TOP: OVERLAY + write_operation("add", "0/resources", {"limits": {"cpu": 1}})},
    "own limit removed": {TOP: OVERLAY + write_operations(LIMIT, ("remove", "0/resources/limits/cpu", 1))},
    "own limit replaced": {TOP: OVERLAY + write_operations(LIMIT, ("replace", "0/resources", {}))},
    "container in front removed": BEHIND_PROXY | {TOP: OVERLAY + write_operation("remove", "0", None)},
    "container in front deleted": BEHIND_PROXY | {TOP: OVERLAY + write_merge({"name": "proxy", "$patch": "delete"})},
    "patch of another name": {TOP: OVERLAY + write_operation("add", "0/args/-", "--qps=7", name="other")},
    "patch of other labels": {TOP: OVERLAY + write_operation("add", "0/args/-", "--qps=7", labelSelector="a=kuberay")},
    "patch by label": {
        BASE: PLAIN + "labels: [{pairs: {team: ml}}]\n",
        OPERATOR: write_operator(None),
        TOP: OVERLAY + write_operation("add", "0/args", ["--zap-devel"], labelSelector="team in (ml, ai),!old"),
    },
    "patch file": MERGE | {TOP: OVERLAY + "patches: [{path: p.yaml}]\n"},
    "patchesStrategicMerge": MERGE | {TOP: OVERLAY + "patchesStrategicMerge: [p.yaml]\n"},
    "patchesJson6902": {TOP: OVERLAY + write_operation("add", "0/args/-", "--qps=7", "patchesJson6902")},
    "chart": VALUES | {TOP: CHART},
    "values file": VALUES | {TOP: CHART + "    valuesFile: v.yaml\n"},
    "inline values win": VALUES | {TOP: CHART + INLINE + "    valuesFile: v.yaml\n"},
    "merged values lose": VALUES | {TOP: CHART + INLINE + "    valuesFile: v.yaml\n    valuesMerge: merge\n"},
    "additional values win": VALUES | {TOP: CHART + INLINE + "    additionalValuesFiles: [v.yaml]\n"},
    "patch wins over values": VALUES | {TOP: CHART + INLINE + write_operation("add", "0/args/-", "--qps=8")},
    "chart's arguments removed": VALUES | {TOP: CHART + write_operation("remove", "0/args", None)},
    "chart's limit null": VALUES | {TOP: CHART + write_merge({"name": "kuberay-operator", "resources": None})},
    "chart in the base": list_chart_files("base") | {BASE: CHART + INLINE},
}


def patch(files: dict[str, str], args: tuple[str, ...] = (), **values: float) -> dict[str, str]:
    checkout = Checkout("top", files.get)
    checkout.apply(advise(**values), "1.7.0", args)
    return checkout.changed_texts


def build_all(folder: Path, cases: dict[str, dict[str, str]]) -> dict[str, str]:
    """Return each case's manifests from one run of kustomize, which needs most of its time to start."""
    prefixes = {case: re.sub(r"\W", "-", case) + "--" for case in cases}
    files = {TOP: f"resources: {[f'../{prefix}' for prefix in prefixes.values()]}"}
    for case, prefix in prefixes.items():
        files[f"{prefix}/kustomization.yaml"] = f"{{resources: [top], namePrefix: {prefix}}}"
        files |= {f"{prefix}/{name}": text for name, text in cases[case].items()}
    documents = build(folder, files).split("\n---\n")
    return {
        case: "\n---\n".join(document for document in documents if f"name: {prefix}" in document)
        for case, prefix in prefixes.items()
    }


@pytest.fixture(scope="module")
def before(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return build_all(tmp_path_factory.mktemp("before"), {case: FILES | files for case, files in CASES.items()})


@pytest.fixture(scope="module")
def after(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    cases = {case: FILES | files | patch(FILES | files, **ALL) for case, files in CASES.items()}
    return build_all(tmp_path_factory.mktemp("after"), cases)


@pytest.mark.parametrize("case", CASES)
@pytest.mark.long
def test_kustomize_output_differs_only_in_the_settings(
    case: str, before: dict[str, str], after: dict[str, str]
) -> None:
    *_, rest = split_settings(before[case])
    assert split_settings(after[case]) == (FLAGS, "2500m", rest)
    files = FILES | CASES[case]
    changed = patch(files, **ALL)
    assert all(name.startswith("top/") for name in changed)
    files |= changed
    assert patch(files, **ALL) == {}
    ((name, text),) = patch(files, qps=900).items()
    assert text == files[name].replace("300", "900")


def test_new_patch_tests_container_name_and_appends_flag() -> None:
    assert diff(OVERLAY, patch(FILES, qps=300)[TOP]) == [
        "+patches:",
        "+- target:",
        "+    kind: Deployment",
        "+    name: kuberay-operator",
        "+  patch: |-",
        "+    - op: test",
        "+      path: /spec/template/spec/containers/0/name",
        "+      value: kuberay-operator",
        "+    - op: add",
        '+      path: "/spec/template/spec/containers/0/args/-"',
        "+      value: --qps=300",
    ]


@pytest.mark.parametrize("args", [("--qps=5",), ("--qps=5", "")])
@pytest.mark.long
def test_observed_arguments_replace_those_of_a_remote_base(args: tuple[str, ...], tmp_path: Path) -> None:
    remote = "git.example.invalid/kuberay/config"
    text = patch({TOP: f"resources: [{remote}]\n"}, ("/manager", *args), **ALL)[TOP]
    files = FILES | {TOP: text.replace(remote, "../base"), OPERATOR: write_operator(list(args))}
    assert split_settings(build(tmp_path, files))[:2] == (FLAGS, "2500m")


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({OPERATOR: write_operator(["--config=c.yaml"])}, "ignores its flags"),
        ({BASE: CHART + "    valuesInline: {configuration: {enabled: true}}\n"}, "ignores its flags"),
        ({BASE: CHART + "    valuesInline: {featureGates: []}\n"}, "last argument is empty"),
        ({OPERATOR: "kind: Service\n"}, "has no KubeRay operator"),
        ({BASE: "resources: [../top]\n"}, "includes itself"),
        ({BASE: "resources: [operator.yaml, operator.yaml]\n"}, "a second operator"),
        ({TOP: OVERLAY + "patches: [{path: gone.yaml}]\n"}, r"gone\.yaml"),
        ({TOP: OVERLAY + write_operation("add", "0/args", ["--zap-devel"], "patchesJson6902")}, "would have no effect"),
        ({TOP: OVERLAY + write_operation("add", "0/args", [], name="(")}, "not a regular expression"),
        ({TOP: OVERLAY + write_operation("remove", "0", None)}, "removes the operator's container"),
        ({TOP: CHART + "    valuesMerge: merge\n"}, "defaults win"),
    ],
)
def test_unsafe_or_ineffective_change_is_refused(files: dict[str, str], message: str) -> None:
    with pytest.raises(AdvisorError, match=message):
        patch(FILES | files, qps=300)


@pytest.mark.parametrize(
    ("name", "renaming", "running_name"),
    [
        ("ray-controller", "", "ray-controller"),
        ("ray-controller", "namePrefix: a-\nnameSuffix: -b\n", "a-ray-controller-b"),
        ("ml-kuberay-operator", "", "ml-kuberay-operator"),
        ("kuberay-operator", "", "outer-kuberay-operator"),
    ],
)
@pytest.mark.long
def test_patch_of_unseen_base_uses_found_names(name, renaming, running_name, tmp_path):
    files = {TOP: f"resources: [../kuberay]\n{renaming}"}
    operator = deployment(container={"name": "manager", "args": ["--qps=5"]})
    operator["metadata"]["name"] = name
    base = {"kuberay/kustomization.yaml": PLAIN, "kuberay/operator.yaml": yaml.dump(operator)}
    checkout = Checkout("top", files.get)
    checkout.apply(advise(**ALL), "1.7.0", ("--qps=5",), Placement("ray", running_name, "manager"))
    assert split_settings(build(tmp_path, base | checkout.changed_texts))[:2] == (FLAGS, "2500m")


@pytest.mark.parametrize("args", [[], ["--burst=6", ""]])
@pytest.mark.long
def test_patch_of_unseen_base_builds_if_flags_are_in_the_command(args, tmp_path):
    command = ["/manager", "--qps=5"]
    operator = deployment(container={"name": "manager", "command": command} | ({"args": args} if args else {}))
    base = {"kuberay/kustomization.yaml": PLAIN, "kuberay/operator.yaml": yaml.dump(operator)}
    checkout = Checkout("top", {TOP: "resources: [../kuberay]\n"}.get)
    checkout.apply(advise(**ALL), "1.7.0", (*command, *args), Placement(container="manager", command_length=2))
    assert split_settings(build(tmp_path, base | checkout.changed_texts))[0] == FLAGS
