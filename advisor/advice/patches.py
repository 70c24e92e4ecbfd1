"""Patches and values that apply the advice; this program never applies them.

Arguments are inserted in front, never appended: KubeRay's chart can end the arguments with an empty one, and Go's flag
parser stops there. A present argument is replaced in its place, since the last one wins. Resources use a strategic
merge, which works with and without present limits. A JSON patch first tests that the Deployment is unchanged.
"""

import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from advisor.knowledge.charts import FIRST_CHART_WITH_VALUES, has_feature_gates_first
from advisor.knowledge.command_line import (
    effective_flags,
    find_flag,
    flag_values,
    is_started_indirectly,
    without_program,
)
from advisor.knowledge.defaults import CONFIGURATION_FIELDS, CONTAINER_NAME, FLAGS
from advisor.knowledge.profile import Profile
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, latest, lookup_or_oldest
from advisor.model.advice import Advice, Patch
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Installer, Placement
from advisor.model.inputs.settings import Settings

_MEBIBYTE = 1024.0**2
_WORDS = {"concurrency": "reconcile workers", "qps": "QPS", "burst": "Burst"}
_PLAIN_NAME = re.compile(r"(?!(?:y|n|yes|no|on|off|true|false|null)$)[a-z][a-z0-9.-]*")
_KEEP_SIDECAR = (
    "# helm upgrade removes the injected sidecar, also with --reuse-values. To keep it, pass again:\n"
    "# --post-renderer kuberay-advisor-inject --post-renderer-args=--image=IMAGE (docs/install.md#inject-the-sidecar)\n"
)
"""Helm stores a release's values, but not its post-renderer. As a comment, this stays with the values in every form."""


@dataclass(frozen=True, slots=True)
class Target:
    """The operator that advice is for, as it runs now; ``args`` is its command line, empty if unknown."""

    settings: Settings
    profile: Profile
    args: tuple[str, ...] = ()
    placement: Placement = UNKNOWN_PLACEMENT


@dataclass(frozen=True, slots=True)
class _Deployment:
    """The Deployment to patch: its command line, if known, and the place of each present flag in it.

    A place is the index of the flag among the words after the program, and whether the value is in the same word.
    """

    placement: Placement
    name: str
    container: str
    command_line: tuple[str, ...]
    places: Mapping[str, tuple[int, bool]]

    def can_patch(self, flags: Sequence[tuple[str, str]]) -> bool:
        """Whether it is known where the flags go; a shell would take a new first argument for its script."""
        if is_started_indirectly(self.command_line):
            return all(flag in self.places for flag, _ in flags)
        return bool(without_program(self.command_line) or self.placement.command_length)


def add_patches(advice: Advice, target: Target, subject: str = "") -> Advice:
    """Return the advice with the patches that apply it; ``subject`` is as in `profile_patches`."""
    if advice.upgrade is not None:
        return replace(advice, patches=render_upgrade_patches(advice, target.placement))
    if target.profile.is_kuberay:
        return replace(advice, patches=render_patches(advice, target.settings.version, target.args, target.placement))
    return replace(advice, patches=profile_patches(advice, target.profile, target.args, subject, target.placement))


def render_patches(
    advice: Advice, version_text: str | None, args: tuple[str, ...], placement: Placement = UNKNOWN_PLACEMENT
) -> tuple[Patch, ...]:
    """Return KubeRay patches for every advised value; ``args`` is empty if unknown."""
    changes = _advised_changes(advice)
    if not changes:
        return ()
    version = lookup_or_oldest(version_text)
    if version is None:
        chart = _name_charts(changes, args)
    else:
        chart = f"{version.series} or newer" if version_text == f"{version.series}+" else version.series
    patches = _kuberay_patches(changes, version or latest(), chart, args, placement)
    return _mark_preferred([_with_caveat(patch, changes, version) for patch in patches], placement.installer)


def _mark_preferred(patches: Sequence[Patch], installer: Installer | None) -> tuple[Patch, ...]:
    """Mark the patches that together set every value; the chart's values are marked already if they do that alone.

    An unknown installer is taken for Helm, the usual one.
    """
    if installer in (None, "helm") and any(patch.is_preferred for patch in patches):
        return tuple(patches)
    others = ("deployment-args", "deployment-resources") if installer == "kustomize" else ("kustomize",)
    return tuple(replace(patch, is_preferred=patch.kind not in ("helm-values", *others)) for patch in patches)


def _with_caveat(patch: Patch, changes: Mapping[str, float], version: KubeRayVersion | None) -> Patch:
    """Say in the title of a patch with flags what the release or its chart lacks."""
    title = patch.title
    if patch.kind not in ("arguments", "kustomize"):
        return patch
    if version is None and changes.keys() & {"qps", "burst"}:
        title += f"; KubeRay before {FIRST_CHART_WITH_VALUES.series} does not start with --qps or --burst"
    elif version is not None and not version.helm_value_paths and "concurrency" in changes:
        title += f"; chart {version.series} has no value for the flag, so a Helm release needs a post-renderer"
    return replace(patch, title=title)


def _name_charts(changes: Mapping[str, float], args: tuple[str, ...]) -> str:
    """Name the charts that read the values, for an operator of an unknown release."""
    if not changes.keys() & FLAGS.keys():
        return "of any release"
    first = FIRST_CHART_WITH_VALUES
    if "config" in flag_values(without_program(args)):
        first = next(version for version in VERSIONS if version.configuration_file_carries_settings)
    return f"{first.series} or newer; older charts ignore all but resources"


def render_upgrade_patches(advice: Advice, placement: Placement = UNKNOWN_PLACEMENT) -> tuple[Patch, ...]:
    """Return the chart's values for after the upgrade; the present arguments say nothing about those of then."""
    chart = f"{FIRST_CHART_WITH_VALUES.series} or newer, with the upgrade"
    changes = _advised_changes(advice.after_upgrade())
    patches = _kuberay_patches(changes, FIRST_CHART_WITH_VALUES, chart, (), placement)
    return tuple(replace(patch, is_preferred=False) for patch in patches if patch.kind == "helm-values")


def format_helm_values(values: Mapping[str, str]) -> str:
    """Return YAML for values by chart path, such as ``a.b``."""
    return "".join(f"{line}\n" for line in _nested_values(values))


def _advised_changes(advice: Advice) -> dict[str, float]:
    """Return the values to set, by setting."""
    return {name: knob.value for name, knob in advice.knobs() if knob.moves and knob.value is not None}


def format_advised_values(advice: Advice) -> dict[str, str]:
    """Return the values to set as a manifest has them, by setting."""
    changes = _advised_changes(advice).items()
    return {name: _plain(value) if name in FLAGS else _limits({name: value})[0][1] for name, value in changes}


def _kuberay_patches(
    changes: dict[str, float], version: KubeRayVersion, chart: str, command_line: tuple[str, ...], placement: Placement
) -> Iterator[Patch]:
    args = without_program(command_line)
    settings = [(name, value) for name, value in changes.items() if name in FLAGS]
    limits = _limits(changes)
    configured = "config" in flag_values(args)
    paths = dict(version.helm_value_paths)
    is_hidden = args[:1] == ("",) and has_feature_gates_first(version)
    if is_hidden or (configured and not version.configuration_file_carries_settings):
        paths = {}
    lines = _nested_values(
        {paths[name]: f"{value:.1f}" if name == "qps" else _plain(value) for name, value in settings if name in paths}
    )
    if limits:
        lines += ["resources:", "  limits:", *(f"    {name}: {text}" for name, text in limits)]
    if lines:
        text = "".join(f"{line}\n" for line in lines) + (_KEEP_SIDECAR if placement.has_sidecar else "")
        title, is_whole = f"values for the kuberay-operator chart {chart}", all(name in paths for name, _ in settings)
        yield Patch(kind="helm-values", title=title, text=text, is_preferred=is_whole)
    if settings and configured:
        yield Patch(
            kind="configuration",
            title="fields of the operator's Configuration file; flags are ignored while it is used",
            text="".join(f"{CONFIGURATION_FIELDS[name]}: {_plain(value)}\n" for name, value in settings),
        )
        settings = []
    # An operator does not start with a flag that it lacks.
    flags = [(FLAGS[name], _plain(value)) for name, value in settings if name == "concurrency" or version.has_qps_flags]
    deployment = _describe_kuberay_deployment(command_line, placement)
    if flags and not deployment.can_patch(flags):
        known = f"it is started through {command_line[0]}" if args else "the present ones are not known"
        yield _arguments(flags, f"arguments of the operator; {known}: replace them, or insert these in front")
        flags = []
    yield from _deployment_patches(deployment, flags, limits)


def _describe_kuberay_deployment(command_line: tuple[str, ...], placement: Placement) -> _Deployment:
    places = {f"--{name}": (index, joined) for index, name, joined in effective_flags(without_program(command_line))}
    names = (placement.deployment or CONTAINER_NAME, placement.container or CONTAINER_NAME)
    return _Deployment(placement, *names, command_line, places)


def profile_patches(
    advice: Advice, profile: Profile, args: tuple[str, ...], subject: str, placement: Placement = UNKNOWN_PLACEMENT
) -> tuple[Patch, ...]:
    """Return patches of any operator; ``subject`` is the controller that gets other workers, "" for all."""
    patches = _profile_patches(_advised_changes(advice), profile, args, subject, placement)
    return _mark_preferred(list(patches), placement.installer)


def _profile_patches(
    changes: dict[str, float], profile: Profile, args: tuple[str, ...], subject: str, placement: Placement
) -> Iterator[Patch]:
    """Yield patches for every known way to set a value, then text for the rest."""
    settings = [(name, profile.knob(name), _plain(changes[name])) for name in _WORDS if name in changes]
    limits, title = _limits(changes), profile.title
    values = {knob.helm_value: value for _, knob, value in settings if knob.helm_value}
    if values:
        text, is_whole = format_helm_values(values), len(values) == len(changes)
        yield Patch(kind="helm-values", title=f"values for the chart of {title}", text=text, is_preferred=is_whole)
    flags = [(flag, value) for _, knob, value in settings if (flag := knob.flag_for(subject)) is not None]
    deployment = None
    deployment_name, container = placement.deployment or profile.deployment, placement.container or profile.container
    if deployment_name and container:
        places = {flag: place for flag, _ in flags if (place := find_flag(without_program(args), flag.lstrip("-")))}
        deployment = _Deployment(placement, deployment_name, container, args, places)
    if flags and not (deployment and deployment.can_patch(flags)):
        known = "replace the present ones" if without_program(args) else "the present ones are not known: replace them"
        yield _arguments(flags, f"arguments of {title}; {known}")
        flags = []
    if deployment is not None:
        yield from _deployment_patches(deployment, flags, limits)
    fields = [f"{knob.field}: {value}\n" for _, knob, value in settings if knob.field and not knob.flag_for(subject)]
    if fields:
        yield Patch(kind="configuration", title=f"fields of {title}'s configuration file", text="".join(fields))
    variables = [f"{knob.variable}={value}\n" for _, knob, value in settings if knob.variable]
    if variables:
        yield Patch(kind="environment", title=f"environment variables of {title}", text="".join(variables))
    words = [
        f"{_WORDS[name]}{f' of {subject}' if name == 'concurrency' and subject else ''}: {value}"
        f"{f' ({knob.words})' if knob.words else ''}\n"
        for name, knob, value in settings
        if not (knob.flag_for(subject) or knob.helm_value or knob.field or knob.variable)
    ]
    if deployment is None:
        words += [f"{name} limit of its container: {text}\n" for name, text in limits]
    if words:
        yield Patch(kind="words", title="settings without a known flag or chart value", text="".join(words))


def _plain(value: float) -> str:
    """Format a figure for flags and files."""
    return f"{value:.0f}" if value == int(value) else f"{value:g}"


def _nested_values(values: Mapping[str, str]) -> list[str]:
    """Return YAML lines for values by chart path, such as ``a.b``."""
    lines, below = [], dict[str, dict[str, str]]()
    for path, text in values.items():
        head, dot, rest = path.partition(".")
        if dot:
            below.setdefault(head, {})[rest] = text
        else:
            lines.append(f"{head}: {text}")
    for head, inner in below.items():
        lines += [f"{head}:", *(f"  {line}" for line in _nested_values(inner))]
    return lines


def _limits(changes: dict[str, float]) -> list[tuple[str, str]]:
    """Return the changed container limits as Kubernetes quantities."""
    limits = []
    if "cpu_cores" in changes:
        limits.append(("cpu", f"{changes['cpu_cores'] * 1000:.0f}m"))
    if "memory_bytes" in changes:
        limits.append(("memory", f"{changes['memory_bytes'] / _MEBIBYTE:.0f}Mi"))
    return limits


def _arguments(flags: list[tuple[str, str]], title: str) -> Patch:
    return Patch(kind="arguments", title=title, text="".join(f"{flag}={value}\n" for flag, value in flags))


def _deployment_patches(
    deployment: _Deployment, flags: list[tuple[str, str]], limits: list[tuple[str, str]]
) -> Iterator[Patch]:
    """Yield patches of arguments and limits, and a kustomization with both."""
    words = ("--namespace", deployment.placement.namespace or "NAMESPACE", "patch", "deployment", deployment.name)
    command = f"{deployment.placement.kubectl} {shlex.join(words)}"
    yaml_name, yaml_container = _quote_for_yaml(deployment.name), _quote_for_yaml(deployment.container)
    patches = []
    if flags:
        operations = list(_argument_operations(deployment, flags))
        lines = ",\n".join(f"  {json.dumps(operation)}" for operation in operations)
        inline = f"{command} --type=json --patch {shlex.quote(json.dumps(operations, separators=(',', ':')))}"
        title = f"{command} --type=json --patch-file FILE"
        patches.append(Patch(kind="deployment-args", title=title, text=f"[\n{lines}\n]\n", command=inline))
    if limits:
        text = (
            f"apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: {yaml_name}\n"
            f"spec:\n  template:\n    spec:\n      containers:\n"
            f"        - name: {yaml_container}\n          resources:\n            limits:\n"
        ) + "".join(f"              {name}: {quantity}\n" for name, quantity in limits)
        title = f"{command} --type=strategic --patch-file FILE"
        container = {"name": deployment.container, "resources": {"limits": dict(limits)}}
        merged = json.dumps({"spec": {"template": {"spec": {"containers": [container]}}}}, separators=(",", ":"))
        inline = f"{command} --type=strategic --patch {shlex.quote(merged)}"
        patches.append(Patch(kind="deployment-resources", title=title, text=text, command=inline))
    yield from patches
    if patches:
        text = "patches:\n"
        for patch in patches:
            body = "".join(f"      {line}\n" for line in patch.text.splitlines())
            text += f"  - target:\n      kind: Deployment\n      name: {yaml_name}\n    patch: |-\n{body}"
        yield Patch(kind="kustomize", title="kustomization.yaml", text=text)


def _quote_for_yaml(name: str) -> str:
    """Return a name that YAML reads as this text, not as a number or a truth value."""
    return name if _PLAIN_NAME.fullmatch(name) else json.dumps(name)


def list_argument_operations(
    flags: list[tuple[str, str]], command_line: tuple[str, ...], placement: Placement
) -> list[dict[str, str]]:
    """Return the JSON patch that sets KubeRay's flags; without a command line, it inserts them into ``args``."""
    return list(_argument_operations(_describe_kuberay_deployment(command_line, placement), flags))


def _argument_operations(deployment: _Deployment, flags: list[tuple[str, str]]) -> Iterator[dict[str, str]]:
    """Yield tests, replacements, then insertions, which change the later indexes."""
    words, placement = deployment.command_line, deployment.placement
    container = f"/spec/template/spec/containers/{placement.container_index}"
    first = len(words) - len(without_program(words))
    in_command = first if placement.command_length is None else placement.command_length

    def locate(index: int) -> str:
        return f"{container}/command/{index}" if index < in_command else f"{container}/args/{index - in_command}"

    yield {"op": "test", "path": f"{container}/name", "value": deployment.container}
    insertions = []
    for flag, value in flags:
        if flag not in deployment.places:
            insertions.append(f"{flag}={value}")
            continue
        index, joined = deployment.places[flag]
        where = first + (index if joined else index + 1)
        written = words[first + index].partition("=")[0]
        yield {"op": "test", "path": locate(where), "value": words[where]}
        yield {"op": "replace", "path": locate(where), "value": f"{written}={value}" if joined else value}
    # The API server stores no empty list, and nothing can be added to a missing one.
    front = f"{container}/command/{first}" if len(words) == in_command > 0 else locate(first)
    for argument in reversed(insertions):
        yield {"op": "add", "path": front, "value": argument}
