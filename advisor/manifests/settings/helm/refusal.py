"""Errors for advice that cannot be written, with the shortest ways to apply it."""

import json
import shlex
from collections.abc import Iterator
from dataclasses import replace
from textwrap import indent
from typing import NoReturn

from advisor.advice.patches import format_helm_values, list_argument_operations
from advisor.errors import SettingsError
from advisor.knowledge.charts import FIRST_CHART_WITH_VALUES
from advisor.knowledge.command_line import is_started_indirectly
from advisor.manifests.settings.helm.chart import Chart
from advisor.manifests.settings.helm.release import Release, ValuePath
from advisor.manifests.settings.request import PatchRequest
from advisor.model.setting_table import FLAG_SETTINGS, SETTINGS

_NOT_EDITED = "this form is not edited, so nothing was written"
_ARGUMENT_LIST = "$argList := list"


def list_advised_values(request: PatchRequest, key: ValuePath = ()) -> dict[str, str]:
    """Return all advised values by their dotted names in the chart."""
    return {".".join((*key, SETTINGS[setting].chart_value)): text for setting, text in request.values.items()}


def make_unread_value_error(
    release: Release, chart: Chart, setting: str, request: PatchRequest, note: str
) -> SettingsError:
    """Return the error for a value that the chart does not read."""
    ways = [f"{number}. {way}" for number, way in enumerate(_list_ways(release, chart, request), 1)]
    return SettingsError(
        f"{chart.title} does not read {SETTINGS[setting].chart_value}, so nothing was written",
        where=chart.where,
        hint="\n".join(filter(None, ["any one of these takes effect:", *ways, note])),
    )


def _list_ways(release: Release, chart: Chart, request: PatchRequest) -> Iterator[str]:
    flags = [(SETTINGS[setting].flag, text) for setting, text in request.values.items() if setting in FLAG_SETTINGS]
    limits = {name: text for name, text in list_advised_values(request, release.chart.key).items() if "limits" in name}
    rest = f"\n   Also set these values:{_format_block(format_helm_values(limits))}" if limits else ""
    if release.installer:
        yield f"Give --write-patch {release.installer}, which can patch the rendered chart."
    if flags and _ARGUMENT_LIST in release.chart.templates.get(chart.where, ""):
        lines = "\n".join(f'{{{{- $argList = append $argList "{flag}={text}" -}}}}' for flag, text in flags)
        yield f"In {chart.where}, add below the line with {_ARGUMENT_LIST}:{_format_block(lines)}{rest}"
    values = format_helm_values(list_advised_values(request, release.chart.key))
    upgrade = _describe_upgrade(chart) + describe_pinned_image(release)
    yield f"{upgrade} Then run this command again, or set:{_format_block(values)}"
    if flags and not is_started_indirectly(request.running_command_line):
        command = _format_block(_format_kubectl_patch(release, chart, flags, request))
        yield (
            f"Patch the Deployment. The next helm upgrade or sync undoes that, unless a post-renderer or a "
            f"kustomization has the same patch:{command}{rest}"
        )


def describe_pinned_image(release: Release) -> str:
    """Return the sentence to append to the advice to upgrade the chart; "" if the image follows the chart."""
    if not release.get("image", "tag"):
        return ""
    name = ".".join((*release.chart.key, "image", "tag"))
    return f" Set {name} to the same release: an older image may not start with the new chart's arguments."


def _describe_upgrade(chart: Chart) -> str:
    target, present = FIRST_CHART_WITH_VALUES, chart.version
    text = f"Upgrade the chart and its CRDs to {target.series} or later"
    if present is None or present.has_qps_flags:
        return f"{text}."
    now = f"it is fixed at {present.default_qps:g} now" if present.default_qps > 0 else "there is no limit now"
    return f"{text}, where QPS is {target.default_qps:g} and can be set; {now}."


def _format_kubectl_patch(release: Release, chart: Chart, flags: list[tuple[str, str]], request: PatchRequest) -> str:
    placement = replace(request.placement, container=request.placement.container or release.chart.name)
    command_line = request.running_command_line
    if not (request.running_args or chart.has_arguments):
        # Values that the checkout does not show decide whether there are args; every chart has this command.
        command_line, placement = ("/manager",), replace(placement, command_length=1)
    operations = list_argument_operations(flags, command_line, placement)
    name = placement.deployment or release.deployment_name
    words = ("--namespace", placement.namespace or "NAMESPACE", "patch", "deployment", name, "--type=json", "--patch")
    return f"{placement.kubectl} {shlex.join(words)} \\\n  {shlex.quote(json.dumps(operations))}"


def make_unseen_base_error(where: str, request: PatchRequest) -> SettingsError:
    """Return the error for a remote base of which no patch can be shown to apply."""
    return SettingsError(
        "the container's name and arguments in this base are not known, so nothing was written",
        where=where,
        hint="analyse the running operator with --kubernetes, or pin a release of KubeRay 0.3 or later. Or patch the "
        f"container that kustomize build shows with:{_format_container_values(request)}",
    )


def refuse_kubectl_install(where: str, request: PatchRequest, _setting: str) -> NoReturn:
    """Raise the error for a script that applies KubeRay's own kustomization."""
    hint = "name a kustomization with that address among its resources, or add to the operator's container:"
    raise SettingsError(_NOT_EDITED, where=where, hint=hint + _format_container_values(request))


def _format_container_values(request: PatchRequest) -> str:
    items = request.values.items()
    lines = (
        f"{SETTINGS[name].flag}={text}" if name in FLAG_SETTINGS else f"{SETTINGS[name].chart_value}: {text}"
        for name, text in items
    )
    return _format_block("\n".join(lines))


def make_template_error(where: str, text: str, condition: str = "") -> SettingsError:
    """Return the error for a file that only its own tool can evaluate, with the text to add."""
    hint = f"add there{condition}:{_format_block(text)}"
    return SettingsError(_NOT_EDITED, where=where, hint=hint)


def _format_block(text: str) -> str:
    return "\n" + indent(text.rstrip("\n"), " " * 5)
