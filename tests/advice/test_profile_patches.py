"""Patches for other operators, from their profiles."""

import json

import pytest
import yaml
from msgspec.structs import replace

from advisor.advice.patches import Target, add_patches, format_advised_values, profile_patches
from advisor.knowledge.profile import Knob, Profile
from advisor.knowledge.profiles import GENERIC, KUBERAY, get_profile
from advisor.model.advice import Advice, Direction, KnobAdvice, Patch, Upgrade
from advisor.model.inputs.placement import Placement
from tests.diagnosis.builders import settings
from tests.support import Golden

KEPT = KnobAdvice(direction=Direction.KEEP, current=1.0, value=1.0, reason="")
NAMES = ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes")
OWN = Profile(
    name="database-operator",
    title="database operator",
    summary="Ours.",
    concurrency=Knob(flag="--workers", flags={"backup": "--backup-workers"}),
    qps=Knob(field="client.qps", helm_value="operator.client.qps"),
    burst=Knob(variable="CLIENT_BURST"),
    deployment="database-operator",
    container="manager",
)


def advice(**values: float) -> Advice:
    """Advice that raises the given settings to these values."""
    knobs = {
        name: KnobAdvice(direction=Direction.RAISE, current=1.0, value=values[name], reason="")
        if name in values
        else KEPT
        for name in NAMES
    }
    return Advice(**knobs)


ALL = advice(concurrency=4.0, qps=100.0, burst=200.0, cpu_cores=0.4, memory_bytes=768.0 * 1024**2)


def require_profile(name: str) -> Profile:
    found = get_profile(name)
    assert found is not None
    return found


def join_patches(rendered: tuple[Patch, ...]) -> str:
    return "".join(f"# {patch.kind}: {patch.title}\n{patch.text}" for patch in rendered)


@pytest.mark.parametrize("name", ["flux", "argo-workflows", "generic"])
def test_builtin_profile_patches_match_golden(golden: Golden, name: str) -> None:
    golden.check(
        f"patches/profile-{name}.txt", join_patches(profile_patches(ALL, require_profile(name), (), "database"))
    )


def test_custom_profile_patches_match_golden(golden: Golden) -> None:
    args = ("--leader-elect", "--workers=1")
    golden.check("patches/profile-own.txt", join_patches(profile_patches(ALL, OWN, args, "database")))


def test_nothing_to_change_gives_no_patch() -> None:
    assert profile_patches(advice(), GENERIC, (), "") == ()


@pytest.mark.parametrize(
    ("args", "operations"),
    [
        (("manager", "--workers", "2"), [("test", "1", "2"), ("replace", "1", "4")]),
        (("-workers=2",), [("test", "0", "-workers=2"), ("replace", "0", "-workers=4")]),
        (("--other", "--workers"), [("add", "0", "--workers=4")]),
    ],
)
def test_arguments_are_replaced_in_place_or_prepended(
    args: tuple[str, ...], operations: list[tuple[str, str, str]]
) -> None:
    rendered = {patch.kind: patch for patch in profile_patches(advice(concurrency=4.0), OWN, args, "")}
    first, *rest = json.loads(rendered["deployment-args"].text)
    assert first == {"op": "test", "path": "/spec/template/spec/containers/0/name", "value": "manager"}
    assert [
        (operation["op"], operation["path"].rpartition("/")[2], operation["value"]) for operation in rest
    ] == operations


def test_controller_specific_flag_is_used() -> None:
    (rendered,) = profile_patches(advice(concurrency=4.0), OWN, (), "backup")
    assert (rendered.kind, rendered.text) == ("arguments", "--backup-workers=4\n")


def test_values_are_nested_as_deep_as_their_path() -> None:
    rendered = {patch.kind: patch for patch in profile_patches(advice(qps=50.0), OWN, (), "")}
    assert yaml.safe_load(rendered["helm-values"].text) == {"operator": {"client": {"qps": 50}}}


def test_instructions_name_the_controller() -> None:
    (rendered,) = profile_patches(advice(concurrency=4.0), require_profile("kueue"), (), "workload")
    assert rendered.kind == "words"
    assert rendered.text.startswith(f"reconcile workers of workload: 4 ({require_profile('kueue').concurrency.words}")
    (rendered,) = profile_patches(advice(concurrency=4.0), require_profile("kueue"), (), "")
    assert rendered.text.startswith("reconcile workers: 4 (")


def test_found_names_give_a_patch_where_the_profile_has_none():
    (patch, _) = profile_patches(advice(cpu_cores=2.0), GENERIC, (), "", Placement("db", "operator", "manager"))
    assert patch.title.startswith("kubectl --namespace db patch deployment operator ")
    assert "- name: manager" in patch.text


def test_patches_are_those_of_the_target_or_of_its_upgrade() -> None:
    workers = advice(concurrency=4.0)
    upgraded = replace(advice(), upgrade=Upgrade(release="1.5", reason="", concurrency=4.0))
    assert add_patches(workers, Target(settings(), OWN)).patches == profile_patches(workers, OWN, (), "")
    (values,) = add_patches(upgraded, Target(settings(version="1.1.0"), KUBERAY)).patches
    assert (yaml.safe_load(values.text), values.is_preferred) == ({"reconcileConcurrency": 4}, False)


@pytest.mark.parametrize(("given", "is_preferred"), [(advice(qps=50.0), True), (advice(qps=50.0, burst=100.0), False)])
def test_chart_values_are_preferred_only_if_they_set_everything(given: Advice, is_preferred: bool) -> None:
    (values,) = (patch for patch in profile_patches(given, OWN, (), "") if patch.kind == "helm-values")
    assert values.is_preferred is is_preferred


@pytest.mark.parametrize("knob", [Knob(field="client.qps"), Knob(helm_value="client.qps")])
def test_one_way_to_set_a_value_needs_no_words(knob: Knob) -> None:
    (patch,) = profile_patches(advice(qps=50.0), Profile(name="own", title="own", summary="", qps=knob), (), "")
    assert patch.kind != "words"


def test_deployment_without_a_known_container_is_not_patched() -> None:
    rendered = profile_patches(advice(cpu_cores=1.0), GENERIC, (), "", Placement(deployment="operator"))
    assert [patch.kind for patch in rendered] == ["words"]


def test_values_are_written_as_in_a_manifest() -> None:
    given = advice(concurrency=4.0, qps=2.5, burst=2e6, cpu_cores=2.0, memory_bytes=1024.0**3)
    assert list(format_advised_values(given).values()) == ["4", "2.5", "2000000", "2000m", "1024Mi"]
