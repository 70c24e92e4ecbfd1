"""The values to write, and the KubeRay release that the files install."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from advisor.errors import SettingsError
from advisor.knowledge.charts import list_chart_versions
from advisor.knowledge.command_line import is_started_indirectly, without_program
from advisor.knowledge.versions import KubeRayVersion, find_qps_upgrade, is_plausible_tag, lookup_or_oldest
from advisor.model.inputs.placement import Placement
from advisor.model.setting_table import LIMITER_SETTINGS, SETTINGS


@dataclass(frozen=True, slots=True)
class PatchRequest:
    """The advised values by setting, and what is known of the operator that was analysed."""

    values: Mapping[str, str]
    running_version: str | None
    running_command_line: tuple[str, ...]  # empty if unknown
    placement: Placement

    @property
    def running_args(self) -> tuple[str, ...]:
        """The command line without the program."""
        return without_program(self.running_command_line)


@dataclass(frozen=True, slots=True)
class Pin:
    """A version or range of versions in a file; ``is_default`` if whoever uses the file may override it."""

    text: str
    where: str
    is_default: bool = False

    @property
    def version(self) -> KubeRayVersion | None:
        """The release, if the text allows only one series."""
        allowed = list_chart_versions(self.text)
        return allowed[-1] if len({version.series for version in allowed}) == 1 else None


def make_pin(value: object, where: object) -> Pin | None:
    """Return the pin of a field's value; None if the field is missing."""
    return None if value in (None, "") else Pin(str(value).strip(), str(where))


def choose_oldest(pins: Sequence[Pin | None]) -> Pin | None:
    """Return the pin of the oldest release, which reads the fewest values; the first one if none is a release."""
    return min(pins, key=lambda pin: pin.version.first_release if pin and pin.version else (math.inf,), default=None)


def make_image_pin(image: object, where: object) -> Pin | None:
    """Return the pin of an image's tag; None unless that is a release."""
    pin = Pin(str(image).partition("@")[0].rpartition(":")[2], str(where))
    return pin if pin.version and is_plausible_tag(pin.text) else None


def reject_indirect_start(command_line: tuple[str, ...], where: str) -> None:
    """Raise a SettingsError if a shell or another program would get a new flag."""
    if is_started_indirectly(command_line):
        raise SettingsError(
            f"the operator is started through {command_line[0]}, which may not pass arguments on",
            where=where,
            hint="start it directly, or set the flag by hand",
        )


def check_operator(pin: Pin | None, setting: str, request: PatchRequest) -> str:
    """Return a note if the files install another release than the one that was analysed.

    Raises:
        SettingsError: the release in the files lacks the setting.
    """
    running = lookup_or_oldest(request.running_version)
    if pin is None or pin.version is None:
        return ""
    is_overridden = pin.is_default and running is not None
    if setting in LIMITER_SETTINGS and not is_overridden and (target := find_qps_upgrade(pin.version.series)):
        raise SettingsError(
            f"KubeRay {pin.text} has no {SETTINGS[setting].flag}, and would not start with it",
            where=pin.where,
            hint=f"upgrade to {target.series} or later, or name the files of the operator that was analysed",
        )
    if running is None or running.series == pin.version.series:
        return ""
    if str(request.running_version).endswith("+") and pin.version.first_release > running.first_release:
        return ""
    if is_overridden:
        return (
            f"By default the files install KubeRay {pin.text} ({pin.where}). This change is for the analysed "
            f"operator, {request.running_version}, and may have no effect with another release."
        )
    return (
        f"The files install KubeRay {pin.text} ({pin.where}), but the analysed operator is {request.running_version}: "
        f"check that they are its files, and rolled out."
    )
