"""Applies advice to the texts of a checkout: all of it, or none."""

import math
import posixpath
from collections.abc import Callable
from dataclasses import dataclass

from advisor.errors import InputNotFoundError, NothingToAnalyseError, SettingsError
from advisor.file_patch.helm_values import find_values, find_values_slot
from advisor.file_patch.kustomization import find_kustomization_slot
from advisor.file_patch.kustomize_build import is_kustomization, open_file_or_kustomization
from advisor.file_patch.manifests import (
    find_configuration_slot,
    find_configurations,
    find_container,
    find_deployment_slot,
    list_objects,
)
from advisor.file_patch.slots import Slot
from advisor.file_patch.yaml_file import YamlFile
from advisor.inject.options import parse_cores
from advisor.knowledge.versions import KubeRayVersion, latest, lookup
from advisor.model.advice import Advice, Direction, KnobAdvice
from advisor.model.placement import UNKNOWN_PLACEMENT, Placement
from advisor.recommend.patches import format_advised_values, without_program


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

    ``read_text`` returns the text of a path, None if it is not a file.

    Raises:
        AdvisorError: the file is missing, is not YAML, or does not have exactly one operator.
    """

    def __init__(self, path: str, read_text: Callable[[str], str | None]) -> None:
        self._read_text = read_text
        self._files: dict[str, tuple[YamlFile, str]] = {}
        file = open_file_or_kustomization(path, self._open)
        if file is None:
            raise InputNotFoundError("is neither a file nor a folder with a kustomization", where=path)
        self._file = file
        self._find_slot = None if is_kustomization(file) else _recognise(file)

    @property
    def changed_texts(self) -> dict[str, str]:
        """The new text of each changed file."""
        return {name: file.text for name, (file, before) in self._files.items() if file.text != before}

    def apply(
        self, advice: Advice, version_text: str | None, args: tuple[str, ...], placement: Placement = UNKNOWN_PLACEMENT
    ) -> list[SettingEdit]:
        """Change the texts; ``args`` is the running operator's command line, empty if unknown."""
        version, edits = lookup(version_text) or latest(), []
        for setting, text in format_advised_values(advice).items():
            slot = self._locate(setting, version, args, placement)
            if _is_reached(slot, text, getattr(advice, setting)):
                edits.append(SettingEdit(setting, str(slot.place), slot.present, None))
                continue
            slot.write(text)
            written = self._locate(setting, version, args, placement)
            if parse_cores(written.present or "") != parse_cores(text):
                raise SettingsError(
                    f"a new value of {setting} would have no effect here", where=str(slot.place), hint="set it by hand"
                )
            edits.append(SettingEdit(setting, str(slot.place), slot.present, written.present, slot.note))
        return edits

    def _locate(self, setting: str, version: KubeRayVersion, args: tuple[str, ...], placement: Placement) -> Slot:
        if self._find_slot is None:
            return find_kustomization_slot(self._file, self._open, setting, version, without_program(args), placement)
        return self._find_slot(setting, version)

    def _open(self, path: str) -> YamlFile | None:
        name = posixpath.normpath(path)
        if name not in self._files:
            if (text := self._read_text(name)) is None:
                return None
            self._files[name] = YamlFile(name, text), text
        return self._files[name][0]


def _recognise(file: YamlFile) -> Callable[[str, KubeRayVersion], Slot]:
    """Return the function that finds slots in this kind of file."""
    objects = list_objects(file)
    deployments = [one for one in objects if find_container(one)]
    values = [place for one in objects for place in find_values(one)]
    found = deployments + values or find_configurations(objects)
    if not found:
        raise NothingToAnalyseError(
            "has no settings of a KubeRay operator",
            where=file.name,
            hint="name the values of its chart, its kustomization, Deployment, HelmRelease or Application",
        )
    if len(found) > 1:
        raise SettingsError(f"has {len(found)} operators", where=file.name, hint="give each a file of its own")
    if deployments:
        return lambda setting, _: find_deployment_slot(found[0], objects, setting)
    if values:
        return lambda setting, version: find_values_slot(values, setting, version)
    return lambda setting, _: find_configuration_slot(found[0], setting)


def _is_reached(slot: Slot, text: str, knob: KnobAdvice) -> bool:
    """Whether the file goes as far as the advice: a change that is not rolled out yet must not be undone."""
    if slot.present is None:
        return False
    present, advised = (math.inf if one.startswith("-") else parse_cores(one) for one in (slot.present, text))
    if present is None or advised is None:
        raise SettingsError(
            f"{slot.present!r} is not a number", where=str(slot.place), hint=f"set {text} where this value comes from"
        )
    return present >= advised if knob.direction is Direction.RAISE else present <= advised
