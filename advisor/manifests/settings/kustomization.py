"""Settings in a kustomization or a Helm release.

A setting is changed where the file's own patches or chart values have it. Otherwise it gets a value that the chart
reads, or else a new patch. Bases are never changed, since other overlays may use them.
"""

from dataclasses import replace
from typing import Final

from advisor.errors import NothingToAnalyseError, SettingsError
from advisor.knowledge.charts import has_kustomize_arguments
from advisor.knowledge.command_line import flag_values
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES, CONTAINER_NAME
from advisor.manifests.settings.files import Files
from advisor.manifests.settings.helm.chart import Chart, check_image, identify_chart
from advisor.manifests.settings.helm.refusal import (
    describe_pinned_image,
    make_unread_value_error,
    make_unseen_base_error,
)
from advisor.manifests.settings.helm.release import Release
from advisor.manifests.settings.helm.values import reject_unseen_wrapper
from advisor.manifests.settings.kustomize_build import BuiltOperator
from advisor.manifests.settings.manifests import make_ignored_flags_error
from advisor.manifests.settings.request import PatchRequest, check_operator, reject_indirect_start
from advisor.manifests.settings.slots import RESTART, Slot, find_flag_slot, make_field_slot, read_words
from advisor.manifests.settings.yaml_file import Place, YamlFile
from advisor.manifests.text_editor import block_lines
from advisor.manifests.yaml_tree import Value
from advisor.model.inputs.placement import Placement
from advisor.model.setting_table import FLAG_SETTINGS, RESOURCE_LIMITS, SETTINGS, SettingName

_UNSEEN: Final = "The operator's Deployment is not in the checkout: check the result with kustomize build."


def find_kustomization_slot(file: YamlFile, files: Files, setting: str, request: PatchRequest) -> Slot:
    """Return a setting's slot; the running operator's arguments and names are assumed for a remote base."""
    operator, target_name = _build_operator(file, files, request.placement)
    patches = file.root.at("patches")
    if not (operator.deployment or operator.release or operator.remote_base):
        hint = f"name {operator.release_file or 'the file that installs it'}"
        raise NothingToAnalyseError("the kustomization has no KubeRay operator", where=file.name, hint=hint)
    chart = None if operator.release is None else identify_chart(operator.release, request)
    note = _check_installation(operator, chart, setting, request)
    slot = _find_existing_slot(operator, chart, setting, request)
    if slot is not None and isinstance(slot.place, Place) and slot.place.file in operator.own_files:
        return slot.with_notes(note)
    if _ignores_flags(operator, setting, request):
        raise make_ignored_flags_error(patches)

    def add_patch(text: str) -> None:
        if not (operator.deployment or operator.release or operator.base_version or _is_observed(request)):
            raise make_unseen_base_error(str(operator.remote_base), request)
        if setting in RESOURCE_LIMITS:
            patch = _set_limit(operator, setting, text)
        else:
            patch = _add_flag(operator, chart, f"{SETTINGS[setting].flag}={text}", request)
        target: Value = {"kind": "Deployment", "name": target_name}
        patches.add({"target": target, "patch": "\n".join(block_lines(patch, 2, 2))})

    unseen = "" if operator.deployment else _UNSEEN
    present, default = (None, None) if slot is None else (slot.present, slot.default)
    return Slot(patches, present, add_patch, default=default).with_notes(_explain_patch(chart, setting), unseen, note)


def find_release_slot(release: Release, files: Files, setting: str, request: PatchRequest) -> Slot:
    """Return a setting's slot in a release's values, or in its post-renderer if the chart reads no such value."""
    operator, chart, renderer = BuiltOperator(files), identify_chart(release, request), release.post_renderer
    operator.use_release(release)
    for patches in () if renderer is None else renderer.patches:
        operator.apply_patches(patches)
    note = _check_installation(operator, chart, setting, request)
    if slot := _find_existing_slot(operator, chart, setting, request):
        return slot.with_notes(note)
    if setting in operator.limits:
        message = f"a patch of the release removes the {SETTINGS[setting].resource} limit"
        raise SettingsError(message, where=release.where, hint="set the limit in that patch instead")
    if _ignores_flags(operator, setting, request):
        raise SettingsError(
            f"with configuration.enabled, {chart.title} leaves {SETTINGS[setting].chart_value} without effect",
            where=chart.where,
            hint="name the operator's configuration file, or upgrade the chart to 1.6 or later."
            + describe_pinned_image(release),
        )
    if renderer is None and chart.starts_with_empty_argument and setting in chart.value_names:
        raise SettingsError(
            f"without featureGates, {chart.title} starts with an empty argument, and the operator ignores all flags",
            where=release.where,
            hint="remove featureGates from the values, or upgrade the chart to 1.6 or later."
            + describe_pinned_image(release),
        )
    if renderer is None or setting in RESOURCE_LIMITS:
        raise make_unread_value_error(release, chart, setting, request, note)

    def add_patch(text: str) -> None:
        renderer.add(operator.names[0], _add_flag(operator, chart, f"{SETTINGS[setting].flag}={text}", request))

    return Slot(renderer.place, None, add_patch).with_notes(_explain_patch(chart, setting), renderer.note, note)


def _check_installation(operator: BuiltOperator, chart: Chart | None, setting: str, request: PatchRequest) -> str:
    """Return notes on what the files install; raise a SettingsError if it would not run with the setting."""
    if operator.release is None or chart is None:
        return check_operator(operator.pin, setting, request)
    reject_unseen_wrapper(operator.release)
    image = operator.pin or chart.operator
    has_charts_arguments = operator.args_list is None
    image_note = check_image(operator.release, chart, image) if has_charts_arguments else ""
    return "\n".join(filter(None, (image_note, check_operator(image, setting, request))))


def _find_existing_slot(
    operator: BuiltOperator, chart: Chart | None, setting: str, request: PatchRequest
) -> Slot | None:
    """Return the slot that decides a setting without a new patch: a flag or limit, or else a value of the chart."""
    ignores_flags = _ignores_flags(operator, setting, request)
    if setting in operator.limits:
        limit = operator.limits[setting]
        return None if limit is None else make_field_slot(limit)
    arguments = [*operator.command, *operator.args]
    if setting in FLAG_SETTINGS and not ignores_flags and (slot := find_flag_slot(arguments, SETTINGS[setting].flag)):
        return slot
    if operator.release is None or chart is None or setting not in chart.value_names:
        return None
    if setting in RESOURCE_LIMITS:
        slot = operator.release.find_slot(chart.value_names[setting])
        is_default = setting == SettingName.CPU and operator.release.has_default_cpu_limit
        return replace(slot, default=str(CHART_CPU_LIMIT_CORES)) if is_default else slot
    if chart.configures_settings if ignores_flags else not (operator.args_list or chart.starts_with_empty_argument):
        slot = operator.release.find_slot(chart.value_names[setting])
        return slot.with_notes(RESTART if ignores_flags else "", chart.note)
    return None


def _explain_patch(chart: Chart | None, setting: str) -> str:
    if chart is None or setting in chart.value_names:
        return ""
    return f"A patch sets {SETTINGS[setting].flag or 'the limit'}, because {chart.title} has no value for it."


def _ignores_flags(operator: BuiltOperator, setting: str, request: PatchRequest) -> bool:
    is_configured = operator.release is not None and operator.release.is_configured
    return setting in FLAG_SETTINGS and (is_configured or "config" in flag_values(_list_words(operator, request)))


def _list_words(operator: BuiltOperator, request: PatchRequest) -> tuple[str, ...]:
    """Return the operator's arguments; the observed ones replace those that are not in the checkout."""
    words = read_words([*operator.command, *operator.args])
    if operator.deployment or operator.args_list:
        return words
    return (*(word for word in words if word not in request.running_args), *request.running_args)


def _build_operator(file: YamlFile, files: Files, placement: Placement) -> tuple[BuiltOperator, str]:
    """Return the operator as the kustomization builds it, and the name pattern by which a patch selects it."""
    operator = BuiltOperator(files)
    operator.read(file)
    if operator.deployment or operator.release:
        return operator, operator.names[0]
    # A remote base. Patches see its name without the prefixes and suffixes that the checkout adds.
    prefix, _, suffix = operator.names[-1].partition(CONTAINER_NAME)
    base_name = (placement.deployment or CONTAINER_NAME).removeprefix(prefix).removesuffix(suffix)
    # What remains around the usual name is either the base's own, or comes from an overlay that was not read.
    names = [CONTAINER_NAME, base_name] if CONTAINER_NAME in base_name and base_name != CONTAINER_NAME else [base_name]
    container = placement.container or CONTAINER_NAME
    operator = BuiltOperator(files, names=[*names], container=container, containers=[container])
    operator.read(file)
    return operator, "|".join(names)


def _add_flag(operator: BuiltOperator, chart: Chart | None, argument: str, request: PatchRequest) -> Value:
    """Return a JSON patch that adds a flag as the last one that Go reads; Go stops at an empty argument."""
    if not operator.deployment:
        reject_indirect_start(request.running_command_line, "the analysed operator")
    args, words = f"{operator.pointer}/args", _list_words(operator, request)
    checks: list[Value] = [{"op": "test", "path": f"{operator.pointer}/name", "value": operator.container}]
    if _lacks_arguments(operator, request):
        return [*checks, {"op": "add", "path": args, "value": [argument]}]
    if chart is not None and chart.starts_with_empty_argument and operator.args_list is None:
        return [*checks, {"op": "add", "path": f"{args}/0", "value": argument}]
    if "" in words:
        is_in_checkout = operator.deployment or operator.args_list or operator.command
        in_command = len(operator.command) if is_in_checkout else (request.placement.command_length or 1) - 1
        empty = f"{args}/{words.index('') - in_command}"
        return [*checks, {"op": "test", "path": empty, "value": ""}, {"op": "add", "path": empty, "value": argument}]
    has_gates_last = chart is not None and SettingName.CONCURRENCY in chart.value_names and operator.args_list is None
    if has_gates_last and operator.release is not None and operator.release.lacks_feature_gates:
        raise SettingsError(
            "without feature gates the chart's last argument is empty, and a flag after it would be ignored",
            where=operator.release.where,
            hint="name this file, or state the operator's arguments with --args",
        )
    return [*checks, {"op": "add", "path": f"{args}/-", "value": argument}]


def _lacks_arguments(operator: BuiltOperator, request: PatchRequest) -> bool:
    """Whether the container has no ``args`` to add to; a chart renders them, but a patch can remove them."""
    if operator.deployment or operator.args_list:
        return not operator.args
    if operator.args or operator.release:
        return False
    if request.placement.command_length is not None:
        return len(request.running_command_line) == request.placement.command_length
    version = operator.base_version
    return not request.running_args and not (version is not None and has_kustomize_arguments(version))


def _is_observed(request: PatchRequest) -> bool:
    """Whether the running operator shows what a remote base contains."""
    return bool(request.running_args or request.placement.container)


def _set_limit(operator: BuiltOperator, setting: str, text: str) -> Value:
    """Return a strategic merge patch. It lists the containers before the operator's, to keep the order."""
    before = operator.containers[: operator.containers.index(operator.container)]
    containers: list[Value] = [{"name": name} for name in before]
    containers.append({"name": operator.container, "resources": {"limits": {SETTINGS[setting].resource: text}}})
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": operator.names[0]},
        "spec": {"template": {"spec": {"containers": containers}}},
    }
