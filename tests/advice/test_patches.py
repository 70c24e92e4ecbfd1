import json
import shlex
from pathlib import Path
from typing import Any, Final, TypeAlias

import msgspec
import pytest
import yaml

from advisor.advice.patches import Target, add_patches, render_patches
from advisor.advice.planning import CHART_DEFAULTS
from advisor.advice.values import keep_settings
from advisor.knowledge.command_line import effective_flags, flag_values
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Advice, Direction, KnobAdvice, Patch, raise_setting
from advisor.model.inputs.placement import Placement
from tests.support import Golden

Json: TypeAlias = Any
"""A document of lists, mappings and scalars."""

MEBIBYTE: Final = 1024.0**2
KEPT: Final = KnobAdvice(direction=Direction.KEEP, current=1.0, value=1.0, reason="")
COMMAND: Final = (
    "manager",
    "--enable-leader-election=true",
    "--reconcile-concurrency=1",
    "--qps",
    "20",
    "--feature-gates=",
)
NAMES: Final = ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes")


def advice(**values: float) -> Advice:
    """Advice that raises the given settings to these values."""
    knobs: dict[str, Json] = {
        name: KnobAdvice(direction=Direction.RAISE, current=1.0, value=values[name], reason="")
        if name in values
        else KEPT
        for name in NAMES
    }
    return Advice(**knobs)


ALL: Final = advice(concurrency=4.0, qps=100.0, burst=200.0, cpu_cores=0.4, memory_bytes=768 * MEBIBYTE)
SETTINGS: Final = advice(concurrency=4.0, qps=100.0, burst=200.0)


def patches(given: Advice, version: str | None, args: tuple[str, ...] = COMMAND) -> dict[str, Patch]:
    """Render the patches and return them by kind."""
    rendered = render_patches(given, version, args)
    assert len({patch.kind for patch in rendered}) == len(rendered)
    assert all(patch.title and patch.text.endswith("\n") for patch in rendered)
    return {patch.kind: patch for patch in rendered}


@pytest.mark.parametrize(
    ("name", "given", "version", "args"),
    [
        ("1.7", ALL, "1.7.0", COMMAND),
        ("1.8", ALL, "1.8.0", COMMAND),
        ("1.7-or-newer", SETTINGS, "1.7+", COMMAND),
        ("1.5", SETTINGS, "1.5.1", COMMAND),
        ("1.4", advice(concurrency=4.0), "1.4.0", COMMAND),
        ("unknown-version", SETTINGS, None, COMMAND),
        ("unlisted-version", SETTINGS, "9.9.0", COMMAND),
        ("absent-arguments", SETTINGS, "1.7.0", ("--enable-metrics=true", "")),
        ("unknown-arguments", ALL, "1.7.0", ()),
        ("configuration", ALL, "1.7.0", ("--config", "/etc/kuberay/config.yaml")),
        ("configuration-1.5", ALL, "1.5.1", ("--config=/etc/kuberay/config.yaml",)),
        ("resources", advice(cpu_cores=0.25, memory_bytes=1024 * MEBIBYTE), "1.7.0", COMMAND),
        ("odd-values", advice(qps=12.5), "1.7.0", COMMAND),
    ],
)
def test_patches_match_golden(
    golden: Golden, name: str, given: Advice, version: str | None, args: tuple[str, ...]
) -> None:
    rendered = render_patches(given, version, args)
    text = "".join(f"# {patch.kind}: {patch.title}\n{patch.text}" for patch in rendered)
    golden.check(f"patches/{name}.txt", text)


def test_nothing_to_change_gives_no_patch() -> None:
    assert render_patches(advice(), "1.7.0", COMMAND) == ()
    unknown = KnobAdvice(direction=Direction.RAISE, current=None, value=None, reason="")
    open_ended = Advice(concurrency=unknown, qps=unknown, burst=KEPT, cpu_cores=KEPT, memory_bytes=KEPT)
    assert render_patches(open_ended, "1.7.0", COMMAND) == ()


def test_lowered_value_is_patched() -> None:
    down = KnobAdvice(direction=Direction.LOWER, current=64.0, value=8.0, reason="")
    given = Advice(concurrency=down, qps=KEPT, burst=KEPT, cpu_cores=KEPT, memory_bytes=KEPT)
    assert patches(given, "1.7.0")["helm-values"].text == "reconcileConcurrency: 8\n"


def test_charts_before_1_5_get_values_only_for_resources() -> None:
    assert set(patches(advice(concurrency=4.0), "1.4.0")) == {"deployment-args", "kustomize"}
    assert patches(advice(cpu_cores=0.4), "1.4.0")["helm-values"].text == "resources:\n  limits:\n    cpu: 400m\n"


def test_flags_that_the_release_lacks_or_ignores_are_not_printed() -> None:
    assert "--qps" not in patches(SETTINGS, "0.6.0", ())["arguments"].text
    assert "helm-values" not in patches(SETTINGS, "1.5.1", ("/manager", "", "--qps=100"))


def test_unknown_release_gets_the_charts_that_read_the_values() -> None:
    assert "1.5 or newer" in patches(SETTINGS, None)["helm-values"].title
    assert "1.6 or newer" in patches(SETTINGS, None, ("--config=a",))["helm-values"].title
    assert "any release" in patches(advice(cpu_cores=0.4), None)["helm-values"].title


def test_configuration_file_is_patched_instead_of_flags() -> None:
    """With a configuration file, the operator ignores its flags."""
    args = ("--config", "/etc/kuberay/config.yaml", "--qps=20")
    by_kind = patches(SETTINGS, "1.7.0", args)
    assert set(by_kind) == {"helm-values", "configuration"}
    assert yaml.safe_load(by_kind["configuration"].text) == {"reconcileConcurrency": 4, "qps": 100, "burst": 200}
    assert set(patches(SETTINGS, "1.5.1", args)) == {"configuration"}
    assert set(patches(advice(cpu_cores=0.4), "1.7.0", args)) == {"helm-values", "deployment-resources", "kustomize"}


def test_unknown_arguments_get_a_list_instead_of_a_patch() -> None:
    """An unseen later flag would override one that is put in front."""
    by_kind = patches(SETTINGS, "1.7.0", ())
    assert set(by_kind) == {"helm-values", "arguments"}
    assert by_kind["arguments"].text.splitlines() == ["--reconcile-concurrency=4", "--qps=100", "--burst=200"]


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (("--a=1", "--b", "2", "--c=3"), [(0, "a", True), (1, "b", False), (3, "c", True)]),
        (("-a=1", "--qps"), [(0, "a", True)]),
        (("--log-file-path", "--qps=1", "--burst=2"), [(0, "log-file-path", False), (2, "burst", True)]),
        (("--enable-metrics", "--qps=1"), [(0, "enable-metrics", False), (1, "qps", True)]),
        (("--enable-metrics", "true", "--qps=1"), [(0, "enable-metrics", False)]),
        (("--a=1", "--", "--qps=1"), [(0, "a", True)]),
        (("-", "--qps=1"), []),
        (("", "--qps=1"), []),
        ((), []),
    ],
)
def test_flags_are_read_as_go_reads_them(args: tuple[str, ...], expected: list[tuple[int, str, bool]]) -> None:
    assert list(effective_flags(args)) == expected


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (("--enable-node-event-forwarder", "--qps=50"), {"enable-node-event-forwarder": "true", "qps": "50"}),
        (("--some-new-switch", "--qps=50"), {"some-new-switch": "true", "qps": "50"}),
        (("--some-new-switch", "-qps", "50"), {"some-new-switch": "true", "qps": "50"}),
        (("--qps=50", "--some-new-switch"), {"some-new-switch": "true", "qps": "50"}),
        (("--some-new-limit", "-1", "--qps=50"), {"some-new-limit": "-1", "qps": "50"}),
        (("--some-new-name", "x", "--qps=50"), {"some-new-name": "x", "qps": "50"}),
    ],
)
def test_unknown_switch_does_not_consume_the_next_flag(args: tuple[str, ...], expected: dict[str, str]) -> None:
    assert flag_values(args) == expected


def apply(document: Json, operations: list[dict[str, str]]) -> None:
    """Apply the operations of RFC 6902 that the patches use: test, replace, add."""
    for operation in operations:
        *parents, last = (
            part.replace("~1", "/").replace("~0", "~") for part in operation["path"].removeprefix("/").split("/")
        )
        target = document
        for part in parents:
            target = target[int(part)] if isinstance(target, list) else target[part]
        key: Json = int(last) if isinstance(target, list) else last
        match operation["op"]:
            case "test":
                assert target[key] == operation["value"]
            case "replace":
                assert key in target or isinstance(key, int)
                target[key] = operation["value"]
            case "add" if isinstance(target, list):
                target.insert(key, operation["value"])
            case "add":
                target[key] = operation["value"]
            case other:
                pytest.fail(f"unexpected operation {other}")


def parse_go_flags(args: list[str]) -> dict[str, str]:
    """Parse flags like Go's flag package, independently of the product.

    The last value wins, and parsing stops at the first non-flag word.
    """
    switches = ("enable-leader-election", "enable-metrics", "use-kubernetes-proxy", "enable-batch-scheduler")
    found: dict[str, str] = {}
    words = list(args)
    while words:
        word = words.pop(0)
        if len(word) < 2 or word[0] != "-" or word == "--":
            break
        name, equals, value = word.lstrip("-").partition("=")
        if not equals:
            value = "true" if name in switches else words.pop(0)
        found[name] = value
    return found


def deployment(path: Path) -> Json:
    """The operator's Deployment in a rendered chart."""
    return next(
        document
        for document in yaml.safe_load_all(path.read_text(encoding="utf-8"))
        if document["kind"] == "Deployment"
    )


def container(document: Json) -> Json:
    return document["spec"]["template"]["spec"]["containers"][0]


FLAG_MANIFESTS: Final = (
    "default.yaml",
    "feature-gates.yaml",
    "logging-limited.yaml",
    "logging.yaml",
    "namespaced.yaml",
    "openshift-like.yaml",
)


@pytest.mark.parametrize("name", FLAG_MANIFESTS)
def test_patched_deployment_has_each_advised_flag_once(shared: Path, name: str) -> None:
    document = deployment(shared / "manifests" / name)
    before = parse_go_flags(container(document)["args"])
    by_kind = patches(SETTINGS, "1.7.0", tuple(container(document)["args"]))
    apply(document, json.loads(by_kind["deployment-args"].text))
    args = container(document)["args"]
    for flag in ("--reconcile-concurrency", "--qps", "--burst"):
        assert sum(arg == flag or arg.startswith(f"{flag}=") for arg in args) == 1
    wanted = {"reconcile-concurrency": "4", "qps": "100", "burst": "200"}
    assert parse_go_flags(args) == before | wanted


@pytest.mark.parametrize(
    "args",
    [
        ["--enable-metrics=true", ""],
        ["--enable-metrics=true", "--feature-gates=A=true"],
        ["--reconcile-concurrency", "1", "-qps=5", "--burst=7", ""],
        ["--qps=5", "--qps=6", ""],
        ["--enable-metrics", "true", "--qps=5"],
    ],
)
def test_patched_flags_take_effect_in_any_argument_list(args: list[str]) -> None:
    document = {"spec": {"template": {"spec": {"containers": [{"name": "kuberay-operator", "args": list(args)}]}}}}
    by_kind = patches(SETTINGS, "1.7.0", tuple(args))
    apply(document, json.loads(by_kind["deployment-args"].text))
    force = parse_go_flags(container(document)["args"])
    assert (force["reconcile-concurrency"], force["qps"], force["burst"]) == ("4", "100", "200")


@pytest.mark.parametrize(
    ("command", "args"),
    [
        (["/manager"], []),
        (["/manager", "--qps", "5"], []),
        (["/manager", "--qps=5"], ["--reconcile-concurrency=1", ""]),
        (["/manager", "--qps"], ["5"]),
        (["/manager"], [""]),
        ([], ["/manager", "--qps=5"]),
        ([], ["--qps=5"]),
    ],
)
def test_patch_applies_wherever_the_container_has_its_flags(command: list[str], args: list[str]) -> None:
    operator: Json = {"name": "kuberay-operator"} | {
        key: list(words) for key, words in (("command", command), ("args", args)) if words
    }
    document = {"spec": {"template": {"spec": {"containers": [{"name": "proxy"}, operator]}}}}
    placement = Placement(container_index=1, command_length=len(command))
    made = {patch.kind: patch for patch in render_patches(SETTINGS, "1.7.0", (*command, *args), placement)}
    apply(document, json.loads(made["deployment-args"].text))
    words = [*operator.get("command", ()), *operator.get("args", ())]
    if "/manager" in words:
        assert words.pop(0) == "/manager"
    assert parse_go_flags(words) == {"reconcile-concurrency": "4", "qps": "100", "burst": "200"}


@pytest.mark.parametrize("args", [("/bin/sh", "-c", "exec /manager --qps=5"), ("/tini", "--", "/manager")])
def test_operator_behind_another_program_gets_a_list_instead_of_a_patch(args: tuple[str, ...]) -> None:
    assert set(patches(SETTINGS, "1.7.0", args)) == {"helm-values", "arguments"}


def test_patch_fails_on_a_different_deployment(shared: Path) -> None:
    document = deployment(shared / "manifests" / "default.yaml")
    by_kind = patches(SETTINGS, "1.7.0", tuple(container(document)["args"]))
    operations = json.loads(by_kind["deployment-args"].text)
    changed = deployment(shared / "manifests" / "logging-limited.yaml")
    with pytest.raises(AssertionError):
        apply(changed, operations)
    container(document)["name"] = "sidecar"
    with pytest.raises(AssertionError):
        apply(document, operations)


def merge(target: Json, patch: Json) -> Json:
    """Apply the needed subset of strategic merge: mappings, and containers by name."""
    if isinstance(patch, dict):
        merged = dict(target or {})
        for name, value in patch.items():
            merged[name] = merge(merged.get(name), value)
        return merged
    if isinstance(patch, list):
        by_name = {item["name"]: item for item in target}
        return [*(by_name | {item["name"]: merge(by_name.get(item["name"]), item) for item in patch}).values()]
    return patch


@pytest.mark.parametrize("resources", [None, {}, {"requests": {"cpu": "50m"}}, {"limits": {"cpu": "100m"}}])
def test_limits_are_merged_with_existing_resources(shared: Path, resources: dict[str, Json] | None) -> None:
    document = deployment(shared / "manifests" / "default.yaml")
    operator_container = container(document)
    del operator_container["resources"]
    if resources is not None:
        operator_container["resources"] = resources
    by_kind = patches(ALL, "1.7.0", tuple(operator_container["args"]))
    merged = merge(document, yaml.safe_load(by_kind["deployment-resources"].text))
    assert container(merged)["resources"] == (resources or {}) | {"limits": {"cpu": "400m", "memory": "768Mi"}}
    assert container(merged)["args"] == operator_container["args"]


def test_the_kustomization_holds_both_patches(shared: Path) -> None:
    args = tuple(container(deployment(shared / "manifests" / "default.yaml"))["args"])
    by_kind = patches(ALL, "1.7.0", args)
    listed = yaml.safe_load(by_kind["kustomize"].text)["patches"]
    assert [entry["target"]["name"] for entry in listed] == ["kuberay-operator", "kuberay-operator"]
    assert json.loads(listed[0]["patch"]) == json.loads(by_kind["deployment-args"].text)
    assert yaml.safe_load(listed[1]["patch"]) == yaml.safe_load(by_kind["deployment-resources"].text)


def test_the_configuration_mode_deployment_gets_no_arguments(shared: Path) -> None:
    document = deployment(shared / "manifests" / "configuration-mode.yaml")
    by_kind = patches(SETTINGS, "1.7.0", tuple(container(document)["args"]))
    assert set(by_kind) == {"helm-values", "configuration"}


def test_helm_values_have_the_charts_structure_and_types() -> None:
    values = yaml.safe_load(patches(ALL, "1.7.0")["helm-values"].text)
    assert values == {
        "reconcileConcurrency": 4,
        "kubeClient": {"qps": 100.0, "burst": 200},
        "resources": {"limits": {"cpu": "400m", "memory": "768Mi"}},
    }
    assert isinstance(values["kubeClient"]["qps"], float)


@pytest.mark.parametrize("name", ["ml-ray-operator", "123", "no", "a b; $(c) {0}: 'd'"])
def test_patches_use_found_names(name):
    made = {patch.kind: patch for patch in render_patches(ALL, "1.7.0", COMMAND, Placement(name, name, name))}
    for kind in ("deployment-args", "deployment-resources"):
        assert shlex.split(made[kind].title)[:6] == ["kubectl", "--namespace", name, "patch", "deployment", name]
    assert json.loads(made["deployment-args"].text)[0]["value"] == name
    resources = yaml.safe_load(made["deployment-resources"].text)
    assert resources["metadata"]["name"] == resources["spec"]["template"]["spec"]["containers"][0]["name"] == name
    assert [patch["target"]["name"] for patch in yaml.safe_load(made["kustomize"].text)["patches"]] == [name, name]


def test_helm_values_say_how_to_keep_an_injected_sidecar() -> None:
    plain = render_patches(ALL, "1.7.0", COMMAND)
    injected = render_patches(ALL, "1.7.0", COMMAND, Placement(has_sidecar=True))
    assert ["--post-renderer" in patches[0].text for patches in (plain, injected)] == [False, True]
    assert yaml.safe_load(injected[0].text) == yaml.safe_load(plain[0].text)
    assert injected[1:] == plain[1:]


def test_arguments_behind_a_shell_name_the_shell() -> None:
    assert "/bin/sh" in patches(SETTINGS, "1.7.0", ("/bin/sh", "-c", "exec /manager"))["arguments"].title


@pytest.mark.parametrize("minimum", [None, 0.5])
def test_patches_say_if_their_cpu_limit_is_a_minimum(minimum: float | None) -> None:
    raised = msgspec.structs.replace(
        keep_settings({}, ""), cpu_cores=raise_setting(None, 0.5, ""), min_cpu_cores=minimum
    )
    patches = add_patches(raised, Target(CHART_DEFAULTS, KUBERAY)).patches
    assert {"minimum" in patch.text for patch in patches} == {bool(minimum)}
