"""Settings in a kustomization.

A setting is changed where the kustomization's own patches or chart values have it; otherwise it gets a new patch.
Bases are never changed, since other overlays may use them.
"""

from typing import Final

from advisor.errors import NothingToAnalyseError, SettingsError
from advisor.file_patch.helm_values import find_values_slot, get_last, is_configured
from advisor.file_patch.kustomize_build import BuiltOperator, OpenFile
from advisor.file_patch.manifests import (
    make_ignored_flags_error,
)
from advisor.file_patch.slots import LIMITS, Slot, find_flag_slot, make_field_slot, read_words
from advisor.file_patch.yaml_file import YamlFile
from advisor.inject.text_editor import block_lines
from advisor.inject.yaml_tree import Value
from advisor.knowledge.command_line import flag_values
from advisor.knowledge.defaults import CONTAINER_NAME, FLAGS
from advisor.knowledge.versions import KubeRayVersion
from advisor.model.placement import UNKNOWN_PLACEMENT, Placement

_UNSEEN: Final = "The operator's Deployment is not in the checkout: check the result with kustomize build."


def find_kustomization_slot(
    file: YamlFile,
    open_file: OpenFile,
    setting: str,
    version: KubeRayVersion,
    observed_args: tuple[str, ...],
    placement: Placement = UNKNOWN_PLACEMENT,
) -> Slot:
    """Return a setting's slot; the running operator's arguments and names stand for those of a remote base."""
    operator, target_name = _build_operator(file, open_file, placement)
    patches = file.list_documents()[0].at("patches")
    if not (operator.deployment or operator.values or operator.has_remote_base):
        raise NothingToAnalyseError(
            "the kustomization has no KubeRay operator", where=file.name, hint="name the one that installs it"
        )
    arguments = [*operator.command, *operator.args]
    words = read_words(arguments)
    if not (operator.deployment or operator.args_list):
        words = (*(word for word in words if word not in observed_args), *observed_args)
    if setting in LIMITS:
        slot = make_field_slot(operator.limits[setting]) if setting in operator.limits else None
    else:
        slot = find_flag_slot(arguments, FLAGS[setting])
    is_ignored = setting in FLAGS and ("config" in flag_values(words) or is_configured(operator.values))
    has_chart_value = setting in LIMITS or (version.helm_value_paths and operator.args_list is None)
    if operator.values and (is_ignored or (slot is None and has_chart_value)):
        slot = find_values_slot(operator.values, setting, version)
        if slot.place.file in operator.own_files:
            return slot
    if is_ignored:
        raise make_ignored_flags_error(patches)
    if slot is not None and slot.place.file in operator.own_files:
        return slot

    def add_patch(text: str) -> None:
        patch = _set_limit(operator, setting, text) if setting in LIMITS else _add_flag(operator, words, setting, text)
        target: Value = {"kind": "Deployment", "name": target_name}
        patches.add({"target": target, "patch": "\n".join(block_lines(patch, 2, 2))})

    return Slot(patches, None if slot is None else slot.present, add_patch, "" if operator.deployment else _UNSEEN)


def _build_operator(file: YamlFile, open_file: OpenFile, placement: Placement) -> tuple[BuiltOperator, str]:
    """Return the operator as the kustomization builds it, and the name pattern by which a patch selects it."""
    operator = BuiltOperator(open_file)
    operator.read(file)
    if operator.deployment or operator.values:
        return operator, operator.names[0]
    # A remote base. Patches see its name without the prefixes and suffixes that the checkout adds.
    prefix, _, suffix = operator.names[-1].partition(CONTAINER_NAME)
    found = (placement.deployment or CONTAINER_NAME).removeprefix(prefix).removesuffix(suffix)
    # What remains around the usual name is either the base's own, or comes from an overlay that was not read.
    names = [CONTAINER_NAME, found] if CONTAINER_NAME in found and found != CONTAINER_NAME else [found]
    container = placement.container or CONTAINER_NAME
    operator = BuiltOperator(open_file, names=[*names], container=container, containers=[container])
    operator.read(file)
    return operator, "|".join(names)


def _add_flag(operator: BuiltOperator, words: tuple[str, ...], setting: str, text: str) -> Value:
    """Return a JSON patch that makes a flag the last one, which wins. Go reads no flag after an empty argument."""
    args, argument = f"{operator.pointer}/args", f"{FLAGS[setting]}={text}"
    checks: list[Value] = [{"op": "test", "path": f"{operator.pointer}/name", "value": operator.container}]
    if operator.deployment and not operator.args:
        return [*checks, {"op": "add", "path": args, "value": [argument]}]
    if words[-1:] != ("",):
        if get_last(operator.values, "featureGates") == [] and operator.args_list is None:
            raise SettingsError(
                "without feature gates the chart's last argument is empty, and a flag after it would be ignored",
                where=str(operator.values[-1]),
                hint="name this file, or state the operator's arguments with --args",
            )
        return [*checks, {"op": "add", "path": f"{args}/-", "value": argument}]
    last = f"{args}/{len(words) - len(operator.command) - 1}"
    return [*checks, {"op": "test", "path": last, "value": ""}, {"op": "add", "path": last, "value": argument}]


def _set_limit(operator: BuiltOperator, setting: str, text: str) -> Value:
    """Return a strategic merge patch. It names the containers before the operator's, so that they stay there."""
    before = operator.containers[: operator.containers.index(operator.container)]
    containers: list[Value] = [{"name": name} for name in before]
    containers.append({"name": operator.container, "resources": {"limits": {LIMITS[setting]: text}}})
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": operator.names[0]},
        "spec": {"template": {"spec": {"containers": containers}}},
    }
