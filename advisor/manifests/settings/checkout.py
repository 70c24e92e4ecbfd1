"""Applies advice to the files of a checkout, either completely or not at all."""

import math
import posixpath
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Final

from advisor.advice.patches import format_advised_values
from advisor.errors import AdvisorError, InputFormatError, InputNotFoundError, NothingToAnalyseError, SettingsError
from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.manifests.settings.files import Files
from advisor.manifests.settings.helm.gitops import YAML_SUFFIXES, list_releases
from advisor.manifests.settings.helm.mention import find_mention, make_unedited_release
from advisor.manifests.settings.helm.pin_variables import resolve_pin
from advisor.manifests.settings.helm.refusal import refuse_kubectl_install
from advisor.manifests.settings.helm.release import Release
from advisor.manifests.settings.helm.terraform import list_terraform_releases
from advisor.manifests.settings.helm.terraform_variables import TERRAFORM_SUFFIXES
from advisor.manifests.settings.helm.values import find_values_release, is_template
from advisor.manifests.settings.installers import add_installer
from advisor.manifests.settings.kustomization import find_kustomization_slot, find_release_slot
from advisor.manifests.settings.kustomize_build import KUSTOMIZATION_NAMES, is_kustomization
from advisor.manifests.settings.manifests import (
    find_configuration_slot,
    find_configurations,
    find_container,
    find_deployment_slot,
    list_objects,
)
from advisor.manifests.settings.request import PatchRequest
from advisor.manifests.settings.slots import Slot
from advisor.model.advice import Advice, Direction, KnobAdvice
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.setting_table import SettingName

_FindSlot = Callable[[str], Slot]
"""Returns the slot of a setting in the files as they are now."""
_REMOTE_BASE: Final = re.compile(r"/kuberay(?:\.git)?/+(?:ray-operator/config/default|manifests/base)")
"""What a script gives to ``kubectl create -k``."""
_FOLDER_ENTRIES: Final = (*KUSTOMIZATION_NAMES, "Chart.yaml", "helmfile.yaml", "helmfile.yaml.gotmpl")


@dataclass(frozen=True, slots=True)
class SettingEdit:
    """One advised setting in the files."""

    setting: str
    where: str
    before: str | None  # None if the files did not set it
    after: str | None  # None if the files already go as far as the advice
    note: str = ""


class Checkout:
    """The file that installs an operator, and those that it refers to.

    The other arguments are those of `Files`.

    Raises:
        AdvisorError: the file is missing or malformed, or does not have exactly one operator.
    """

    def __init__(
        self,
        path: str,
        read_text: Callable[[str], str | None],
        list_folder: Callable[[str], Iterable[str]] = lambda _: (),
        working_folder: str = "",
    ) -> None:
        self._files = Files(read_text, list_folder, working_folder)
        request = PatchRequest({}, None, (), UNKNOWN_PLACEMENT)
        self._name = _choose_file(self._files, self._files.normalise(path), request)
        _recognise(self._files, self._name, request)

    @property
    def changed_texts(self) -> dict[str, str]:
        """The new text of each changed file."""
        return self._files.changed_texts

    def read_cpu_limit(self, version_text: str | None, args: tuple[str, ...], placement: Placement) -> float | None:
        """Return the cores that the files limit the operator to; None if they do not show that.

        A whole Deployment without a limit has an infinite one, and a whole release has that of the chart.
        """
        try:
            slot = _recognise(self._files, self._name, PatchRequest({}, version_text, args, placement))(SettingName.CPU)
        except AdvisorError:
            return None  # `apply` reports it, if the limit has to change
        limit = slot.present or slot.default
        return parse_kubernetes_quantity(limit) if limit or slot.has_default else math.inf

    def apply(
        self, advice: Advice, version_text: str | None, args: tuple[str, ...], placement: Placement = UNKNOWN_PLACEMENT
    ) -> list[SettingEdit]:
        """Change the texts; ``args`` is the running operator's command line, empty if unknown."""
        values, edits = format_advised_values(advice), []
        if advice.cpu_cores.current is None and self.read_cpu_limit(version_text, args, placement) in (None, math.inf):
            values.pop(SettingName.CPU, None)  # the limit in effect may be higher
        request = PatchRequest(values, version_text, args, placement)
        for setting, text in request.values.items():
            slot = _recognise(self._files, self._name, request)(setting)
            if _is_reached(slot, text, getattr(advice, setting)):
                edits.append(SettingEdit(setting, str(slot.place), slot.present, None, slot.note))
                continue
            slot.write(text)
            written = _recognise(self._files, self._name, request)(setting)
            if parse_kubernetes_quantity(written.present) != parse_kubernetes_quantity(text):
                raise SettingsError(
                    f"a new value of {setting} would have no effect here", where=str(slot.place), hint="set it by hand"
                )
            edits.append(SettingEdit(setting, str(slot.place), slot.present, written.present, slot.note))
        return edits


def _choose_file(files: Files, path: str, request: PatchRequest) -> str:
    """Return the file that a path stands for: itself, the main file of a folder, or the values of a Chart.yaml."""
    candidates = (posixpath.normpath(posixpath.join(path, name)) for name in ("", *_FOLDER_ENTRIES))
    name = next((candidate for candidate in candidates if files.read(candidate) is not None), None)
    if name is not None:
        folder, base = posixpath.split(name)
        return posixpath.join(folder, "values.yaml") if base == "Chart.yaml" else name
    names = [
        name for name in files.search(path, TERRAFORM_SUFFIXES, "ray") if list_terraform_releases(files, name, request)
    ]
    if len(names) > 1:
        raise SettingsError(f"has {len(names)} operators", where=path, hint=f"name one of {', '.join(names)}")
    if not names:
        raise InputNotFoundError(
            "is neither a file nor a folder with a kustomization, a chart, a helmfile or Terraform's release",
            where=path,
        )
    return names[0]


def _recognise(files: Files, name: str, request: PatchRequest) -> _FindSlot:
    """Return the function that finds slots in this kind of file."""
    operators = _list_operators(files, name, request)
    if not operators and (mention := find_mention(name, files.read(name) or "", is_strict=False)):
        operators = [_find_in_release(files, name, request, make_unedited_release(name, mention, request))]
    if not operators and _REMOTE_BASE.search(files.read(name) or ""):
        return partial(refuse_kubectl_install, name, request)
    if not operators:
        raise NothingToAnalyseError(
            "has no settings of a KubeRay operator",
            where=name,
            hint="name the file with its chart's values, kustomization, Deployment, HelmRelease, Application, "
            "helmfile release or helm_release",
        )
    if len(operators) > 1:
        raise SettingsError(f"has {len(operators)} operators", where=name, hint="give each a file of its own")
    return operators[0]


def _find_in_release(files: Files, name: str, request: PatchRequest, release: Release) -> _FindSlot:
    return partial(find_release_slot, resolve_pin(files, name, release), files, request=request)


def _list_operators(files: Files, name: str, request: PatchRequest) -> list[_FindSlot]:
    in_release = partial(_find_in_release, files, name, request)
    if name.endswith(TERRAFORM_SUFFIXES):
        return list(map(in_release, list_terraform_releases(files, name, request)))
    text = files.read(name) or ""
    try:
        file = files.open_or_create_yaml(name)
    except InputFormatError:
        # Broken YAML keeps its error, unless it is a template.
        mention = find_mention(name, text, is_strict=False)
        if mention is None and not name.endswith(YAML_SUFFIXES) and _REMOTE_BASE.search(text):
            return []
        if not is_template(name, text) and (mention is None or name.endswith(YAML_SUFFIXES)):
            raise
        return [in_release(make_unedited_release(name, mention, request))]
    if is_kustomization(file):
        return [partial(find_kustomization_slot, file, files, request=request)]
    objects = list_objects(file)
    operators: list[_FindSlot] = []
    for item in objects:
        if find_container(item):
            operators.append(partial(find_deployment_slot, item, objects, request=request))
        elif releases := list_releases(files, item):
            operators += map(in_release, releases)
        elif release := find_values_release(files, item):
            operators.append(in_release(add_installer(files, file, release, request)))
    return operators or [partial(find_configuration_slot, place) for place in find_configurations(objects)]


def _is_reached(slot: Slot, text: str, knob: KnobAdvice) -> bool:
    """Whether the file goes as far as the advice: a change that is not rolled out yet must not be undone."""
    if slot.present is None:
        return False
    present, advised = (
        math.inf if argument.startswith("-") else parse_kubernetes_quantity(argument)
        for argument in (slot.present, text)
    )
    if present is None or advised is None:
        raise SettingsError(
            f"{slot.present!r} is not a number", where=str(slot.place), hint=f"set {text} where this value comes from"
        )
    return present >= advised if knob.direction is Direction.RAISE else present <= advised
