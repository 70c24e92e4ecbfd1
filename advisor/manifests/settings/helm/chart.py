"""Which values a release's chart reads.

If the checkout has a copy of the chart, its templates decide; otherwise the pinned version does. Without either, the
chart is assumed to have the version of its image, or else of the operator that was analysed.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from advisor.errors import SettingsError
from advisor.knowledge.charts import (
    FIRST_CHART_WITH_VALUES,
    has_feature_gates,
    has_feature_gates_first,
    list_chart_versions,
)
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, latest, lookup_or_oldest
from advisor.manifests.settings.helm.release import Release
from advisor.manifests.settings.request import PatchRequest, Pin, make_image_pin
from advisor.model.setting_table import FLAG_SETTINGS, RESOURCE_LIMITS, SETTINGS, SettingName

_GATES_BEFORE_FLAGS: Final = re.compile(r"(?s)featureGates.*--enable-leader-election")


@dataclass(frozen=True, slots=True)
class Chart:
    """What is known of a release's chart."""

    title: str
    where: str  # the file or field that identifies the chart
    version: KubeRayVersion | None
    value_names: Mapping[str, str]  # the value that the chart reads for each setting
    configures_settings: bool  # whether its configuration file has these values too
    operator: Pin | None = None  # the release of the operator that it installs
    starts_with_empty_argument: bool = False  # Go reads no flag after it
    has_arguments: bool = True  # the container has args with any values
    note: str = ""


def identify_chart(release: Release, request: PatchRequest) -> Chart:
    """Return what the files and the analysed operator show of a release's chart."""
    tag, pin = release.get("image", "tag"), release.chart.pin
    image = make_image_pin(tag, f"image.tag for {release.where}")
    if release.chart.templates:
        # Between releases, KubeRay's repository has kept old versions in Chart.yaml.
        chart = replace(_read_templates(release.chart.templates), operator=image)
        is_first = bool(_GATES_BEFORE_FLAGS.search(release.chart.templates[chart.where]))
        has_gates = "featureGates" in release.chart.templates[chart.where]
    else:
        chart = replace(_choose_version(release, image, request), operator=image if tag else pin)
        is_first = chart.version is not None and has_feature_gates_first(chart.version)
        has_gates = chart.version is None or has_feature_gates(chart.version)
    is_empty = release.lacks_feature_gates or request.running_args[:1] == ("",)
    return replace(chart, starts_with_empty_argument=is_first and is_empty, has_arguments=has_gates)


def check_image(release: Release, chart: Chart, image: Pin | None) -> str:
    """Return a note if the image is older than the chart, which may then pass it feature gates that it lacks.

    Raises:
        SettingsError: the chart passes a flag that the image is known to lack.
    """
    if image is None or image.version is None or image is release.chart.pin:
        return ""
    if not image.version.has_qps_flags and _passes_qps(release, chart):
        raise SettingsError(
            f"KubeRay {image.text} has no {SETTINGS[SettingName.QPS].flag}, but {chart.title} passes it. "
            "The operator would not start, so nothing was written",
            where=image.where,
            hint="set the image's tag to the chart's release, and run this command again",
        )
    if chart.version is None or image.version.first_release[:2] >= chart.version.first_release[:2]:
        return ""
    return f"The image {image.text} ({image.where}) is older than {chart.title}, and may not start with its arguments."


def _passes_qps(release: Release, chart: Chart) -> bool:
    """Whether the chart passes the flag for QPS. KubeRay's own chart has a default for it, but a copy may not."""
    if SettingName.QPS not in chart.value_names or release.is_configured or chart.starts_with_empty_argument:
        return False
    path = chart.value_names[SettingName.QPS].split(".")
    has_value = chart.version is not None or release.get(*path) is not None
    return has_value and not release.may_remove(*path)


def _choose_version(release: Release, image: Pin | None, request: PatchRequest) -> Chart:
    pin, running = release.chart.pin, lookup_or_oldest(request.running_version)
    if pin is not None and pin.version is not None and not (pin.is_default and running is not None):
        return _make_chart(pin.version, f"chart {pin.text}", pin.where)
    allowed = (list_chart_versions(pin.text) if pin is not None and not pin.is_default else ()) or VERSIONS
    if image is not None and image.version is not None and image.version in allowed:
        return _make_chart(image.version, f"chart {image.version.series} (judged by image.tag)", release.where)
    if running is not None and running in allowed:
        return _make_chart(running, f"chart {running.series} (judged by the analysed operator)", release.where)
    if pin is not None and len({bool(version.helm_value_paths) for version in allowed}) == 1:
        return _make_chart(allowed[-1], f"chart {pin.text}", pin.where)
    stated = "The files pin no version of the chart" if pin is None else f"{pin.text} is no single version of the chart"
    note = (
        f"{stated}. Only charts {FIRST_CHART_WITH_VALUES.series} and later read "
        f"{SETTINGS[SettingName.CONCURRENCY].chart_value} and kubeClient; helm list --all-namespaces shows yours."
    )
    return replace(_make_chart(latest(), "the chart", release.where), version=None, note=note)


def _make_chart(version: KubeRayVersion, title: str, where: str) -> Chart:
    names = {setting: SETTINGS[setting].chart_value for setting in RESOURCE_LIMITS} | dict(version.helm_value_paths)
    return Chart(title, where, version, names, version.configuration_file_carries_settings)


def _read_templates(templates: Mapping[str, str]) -> Chart:
    """Find the value that each flag gets, even in a modified copy of the chart."""
    text = "".join(templates.values())
    names: dict[str, str] = {
        setting: SETTINGS[setting].chart_value for setting in RESOURCE_LIMITS if ".Values.resources" in text
    }
    for setting in FLAG_SETTINGS:
        flag, usual_name = SETTINGS[setting].flag, SETTINGS[setting].chart_value
        if match := re.search(rf"{flag}(?:=|\"? *(?:-?}}}})?\r?\n)[^\n]*?\.Values\.([\w.]+)", text):
            names[setting] = match[1]
        elif f".Values.{usual_name}" in text:
            names[setting] = usual_name
    configures = any(
        "config.ray.io" in part and SETTINGS[SettingName.CONCURRENCY].chart_value in part for part in templates.values()
    )
    where = next((path for path, part in templates.items() if "kind: Deployment" in part), next(iter(templates)))
    return Chart("this copy of the chart", where, None, names, configures)
