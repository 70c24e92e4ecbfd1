"""Writes the recommended values as patches that a user can apply. This program never applies them itself.

Operators are installed in different ways, so the same values come in several forms. For 8 workers and a CPU limit of
2 cores on KubeRay 1.7, whose command line is known, the forms are:

    helm-values            reconcileConcurrency: 8, and resources.limits.cpu: 2000m
    deployment-args        a JSON patch for kubectl that sets --reconcile-concurrency=8
    deployment-resources   a strategic merge patch for kubectl that sets the CPU limit
    kustomize              a kustomization with both of these patches

The forms that fit the way in which this operator was installed are marked as *preferred*. Together they set every
value. A form that would have no effect is left out: flags, for example, if the operator reads a configuration file. If
the recommendation includes an upgrade of KubeRay, the only form is the Helm values for the newer chart, and it is not
marked as preferred.

An operator other than KubeRay has a *profile*, which says by which flag, chart value, configuration field or
environment variable each setting is changed. `deployment_patches.py` writes the last three forms above for both.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.deployment_patches import Deployment, list_flag_operations, make_deployment_patches
from advisor.knowledge.charts import FIRST_CHART_WITH_VALUES, has_feature_gates_first
from advisor.knowledge.command_line import effective_flags, find_flag, flag_values, without_program
from advisor.knowledge.defaults import CONTAINER_NAME
from advisor.knowledge.managers import describe_precondition
from advisor.knowledge.profile import Knob, Profile
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, latest, lookup_or_oldest
from advisor.model.advice import Advice, Patch
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Installer, Placement
from advisor.model.inputs.settings import Settings
from advisor.model.setting_table import FLAG_SETTINGS, LIMITER_SETTINGS, RESOURCE_LIMITS, SETTINGS, SettingName
from advisor.model.setting_values import SettingValues

_MEBIBYTE: Final = 1024.0**2
_KEEP_SIDECAR_COMMENT: Final = (
    "# helm upgrade removes the injected sidecar, also with --reuse-values. To keep it, pass again:\n"
    "# --post-renderer kuberay-advisor-inject --post-renderer-args=--image=IMAGE (docs/install.md#inject-the-sidecar)\n"
)
"""A warning that is appended to the values for KubeRay's chart if the watcher was injected into the operator's Pod.
Helm stores a release's values, but not its post-renderer, so a plain `helm upgrade` would remove the watcher. The
warning is a YAML comment, so that it stays with the values wherever they are shown or copied."""
_RESTART_COMMENT: Final = (
    "# Then restart the operator (kubectl rollout restart): it reads its configuration only once.\n"
)
"""Appended to a patch that changes only KubeRay's configuration file. The chart's Pod template has no checksum of that
ConfigMap, so `helm upgrade` starts no new Pod."""
_MINIMUM_CAUTION: Final = "The CPU limit is a minimum: do not lower a higher one."


@dataclass(frozen=True, slots=True)
class Target:
    """The operator that a recommendation is for, as it runs now."""

    settings: Settings
    profile: Profile  # which kind of operator it is, and how its settings are changed
    args: tuple[str, ...] = ()  # its command line; empty if unknown
    placement: Placement = UNKNOWN_PLACEMENT  # its namespace, Deployment and installer, as far as they are known


class _ProfileSetting(NamedTuple):
    """The new concurrency, QPS or Burst of an operator, with the ways to set it that the operator's profile knows."""

    name: str
    ways: Knob
    value: str


def add_patches(advice: Advice, target: Target, subject: str = "") -> Advice:
    """Return the advice with the patches that set its new values in `target`; with no patches if no value changes.

    If the advice includes an upgrade of KubeRay, the only patch has the Helm values for the newer chart. `subject`
    matters only for other operators that have a flag for each controller: it is the controller that gets the new
    concurrency, and "" means all controllers. If a controller may undo the patches, a patch in words says so first.
    """
    if advice.upgrade is not None:
        patches = _render_upgrade_patches(advice, target.placement)
    elif target.profile.is_kuberay:
        patches = render_patches(advice, target.settings.version, target.args, target.placement)
    else:
        patches = profile_patches(advice, target.profile, target.args, subject, target.placement)
    if advice.min_cpu_cores:
        patches = tuple(_mark_minimum(patch, target.profile) for patch in patches)
    changes_flags = any(name in FLAG_SETTINGS for name in advice.new_values)
    precondition = describe_precondition(target.placement.manager, changes_flags=changes_flags)
    if precondition and any(patch.is_preferred for patch in patches):
        warning = Patch(kind="words", title="before you apply it", text=f"{precondition}\n", is_preferred=True)
        patches = (warning, *patches)
    return replace(advice, patches=patches)


def _mark_minimum(patch: Patch, profile: Profile) -> Patch:
    """Say in a patch that its CPU limit is a minimum, so that the warning is copied with the value."""
    has_chart_limits = patch.kind == "helm-values" and profile.is_kuberay
    if not has_chart_limits and patch.kind not in ("deployment-resources", "kustomize"):
        return patch
    return replace(patch, text=f"{patch.text}# {_MINIMUM_CAUTION}\n", caution=_MINIMUM_CAUTION)


def render_patches(
    advice: Advice, version_text: str | None, args: tuple[str, ...], placement: Placement = UNKNOWN_PLACEMENT
) -> tuple[Patch, ...]:
    """Return the patches that set the advice's new values in a KubeRay operator; empty if no setting gets a new value.

    `version_text` is the operator's release, such as "1.6.1" or "1.7+". If it is unknown, the patches are written for
    the newest release, and their titles say what older releases lack. A release before all known ones is treated as the
    oldest known one. `args` is the operator's command line, or empty if that is unknown. `_make_kuberay_patches` says
    which forms are returned.
    """
    new_values = advice.new_values
    if not new_values:
        return ()
    version = lookup_or_oldest(version_text)
    if version is None:
        chart = _name_charts_for_unknown_release(new_values, args)
    elif version_text == f"{version.series}+":
        chart = f"{version.series} or newer"
    else:
        chart = version.series
    patches = _make_kuberay_patches(new_values, version or latest(), chart, args, placement)
    return _mark_preferred([_add_caveat(patch, new_values, version) for patch in patches], placement.installer)


def _mark_preferred(patches: Sequence[Patch], installer: Installer | None) -> tuple[Patch, ...]:
    """Mark the patches that the user should apply: those that fit the installer, and together set every value.

    With Helm, these are the Helm values alone if they can set every value; they are marked already then. An unknown
    installer is taken for Helm, the usual one. With kustomize, the kustomization is marked. In all other cases the
    kubectl patches are marked. Any further form, such as fields of a configuration file, is marked along with the
    kustomization or the kubectl patches.
    """
    do_helm_values_suffice = any(patch.is_preferred for patch in patches)
    if installer in (None, "helm") and do_helm_values_suffice:
        return tuple(patches)
    if installer == "kustomize":
        unfitting_kinds = {"helm-values", "deployment-args", "deployment-resources"}
    else:
        unfitting_kinds = {"helm-values", "kustomize"}
    return tuple(replace(patch, is_preferred=patch.kind not in unfitting_kinds) for patch in patches)


def _add_caveat(patch: Patch, new_values: SettingValues, version: KubeRayVersion | None) -> Patch:
    """Add a warning to the title of a plain list of arguments or of a kustomization, if its flags may cause trouble.

    If the release is unknown (`version` is None) and QPS or Burst changes, the warning says that old releases do not
    start with these flags. If the concurrency changes and the release's chart has no value for it, the warning says
    that Helm needs a post-renderer. Any other patch is returned unchanged.
    """
    if patch.kind not in ("arguments", "kustomize"):
        return patch
    title = patch.title
    if version is None:
        if any(name in LIMITER_SETTINGS for name in new_values):
            title += f"; KubeRay before {FIRST_CHART_WITH_VALUES.series} does not start with --qps or --burst"
    elif not version.helm_value_paths and SettingName.CONCURRENCY in new_values:
        title += f"; chart {version.series} has no value for the flag, so a Helm release needs a post-renderer"
    return replace(patch, title=title)


def _name_charts_for_unknown_release(new_values: SettingValues, args: tuple[str, ...]) -> str:
    """Say which releases of KubeRay's chart read the Helm values, as the end of the patch's title.

    Every chart reads resource limits, so with only these the result is "of any release". The concurrency, QPS and Burst
    need chart 1.5 or newer, or 1.6 or newer if the operator is started with a configuration file.

    For these settings, the result reads "1.5 or newer; older charts ignore all but resources".
    """
    changes_a_flag = any(name in FLAG_SETTINGS for name in new_values)
    if not changes_a_flag:
        return "of any release"
    first_chart = FIRST_CHART_WITH_VALUES
    if _has_configuration_file(args):
        first_chart = next(version for version in VERSIONS if version.configuration_file_carries_settings)
    return f"{first_chart.series} or newer; older charts ignore all but resources"


def _has_configuration_file(command_line: tuple[str, ...]) -> bool:
    """Whether KubeRay is started with `--config`. It then reads its settings from that file, and not from flags."""
    return "config" in flag_values(without_program(command_line))


def _render_upgrade_patches(advice: Advice, placement: Placement) -> tuple[Patch, ...]:
    """Return the Helm values to use together with a recommended upgrade of KubeRay, as the only patch.

    There are no patches of the Deployment, because its present arguments say nothing about those after the upgrade. The
    Helm values are not marked as preferred. The result is empty if there is no value to set.
    """
    chart = f"{FIRST_CHART_WITH_VALUES.series} or newer, with the upgrade"
    new_values = advice.after_upgrade().new_values
    helm_patch = _make_kuberay_helm_patch(new_values, FIRST_CHART_WITH_VALUES, chart, (), placement)
    if helm_patch is None:
        return ()
    return (replace(helm_patch, is_preferred=False),)


def format_helm_values(values: Mapping[str, str]) -> str:
    """Return nested YAML for values that are given by their path in a chart, such as {"kubeClient.qps": "20.0"}."""
    return "".join(f"{line}\n" for line in _list_yaml_lines(values))


def format_advised_values(advice: Advice) -> dict[str, str]:
    """Return the new values of an advice as a manifest spells them, such as {"concurrency": "8", "cpu_cores": "500m"}.

    Settings that keep their value, or for which no value can be given, are left out. So are values that can be set only
    after an upgrade. The CPU limit is always in millicores ("2000m"), and the memory limit in MiB ("1024Mi").
    """
    return {name: _format_for_manifest(name, value) for name, value in advice.new_values.items()}


def _make_kuberay_patches(
    new_values: SettingValues,
    version: KubeRayVersion,
    chart: str,
    command_line: tuple[str, ...],
    placement: Placement,
) -> Iterator[Patch]:
    """Yield every form in which the new values can be set in a KubeRay operator of this release.

    The Helm values come first, unless the chart can set none of the values; `chart` names the chart's releases in their
    title. The concurrency, QPS and Burst then come as fields of the configuration file if the operator has such a file,
    and otherwise as flags. QPS and Burst are left out of the flags if the release has no flags for them. The flags are
    a patch of the Deployment if it is known where they go, and otherwise a plain list for the user to insert. Resource
    limits always get a patch of the Deployment.
    """
    helm_patch = _make_kuberay_helm_patch(new_values, version, chart, command_line, placement)
    if helm_patch is not None:
        yield helm_patch

    settings = {name: _format_number(value) for name, value in new_values.items() if name in FLAG_SETTINGS}
    flags = []
    if settings and _has_configuration_file(command_line):
        fields = "".join(f"{SETTINGS[name].configuration_field}: {value}\n" for name, value in settings.items())
        yield Patch(
            kind="configuration",
            title="fields of the operator's Configuration file; flags are ignored while it is used",
            text=fields + _RESTART_COMMENT,
        )
    else:
        for name, value in settings.items():
            # An operator does not start with a flag that it lacks, and old releases lack --qps and --burst.
            if name not in LIMITER_SETTINGS or version.has_qps_flags:
                flags.append((SETTINGS[name].flag, value))

    deployment = _describe_kuberay_deployment(command_line, placement)
    if flags and not deployment.can_patch(flags):
        if without_program(command_line):
            obstacle = f"it is started through {command_line[0]}"
        else:
            obstacle = "the present ones are not known"
        title = f"arguments of the operator; {obstacle}: replace them, or insert these in front"
        yield _make_argument_list(flags, title)
        flags = []
    yield from make_deployment_patches(deployment, flags, _list_limits(new_values))


def _make_kuberay_helm_patch(
    new_values: SettingValues,
    version: KubeRayVersion,
    chart: str,
    command_line: tuple[str, ...],
    placement: Placement,
) -> Patch | None:
    """Return the values for KubeRay's chart; None if the chart of this release can set none of the new values.

    The patch is marked as preferred if it sets all new values. It is not if, for example, it has the CPU limit but the
    chart has no value for the concurrency.
    """
    settings = {name: value for name, value in new_values.items() if name in FLAG_SETTINGS}
    paths = _find_helm_paths(version, command_line)
    values_by_path = {}
    for name, value in settings.items():
        if name in paths:
            values_by_path[paths[name]] = f"{value:.1f}" if name == SettingName.QPS else _format_number(value)
    lines = _list_yaml_lines(values_by_path)
    if limits := _list_limits(new_values):
        lines += ["resources:", "  limits:", *(f"    {resource}: {quantity}" for resource, quantity in limits)]
    if not lines:
        return None

    text = "".join(f"{line}\n" for line in lines)
    if _has_configuration_file(command_line) and not limits:  # a new limit starts a new Pod anyway
        text += _RESTART_COMMENT
    if placement.has_sidecar:
        text += _KEEP_SIDECAR_COMMENT
    return Patch(
        kind="helm-values",
        title=f"values for the kuberay-operator chart {chart}",
        text=text,
        is_preferred=all(name in paths for name in settings),
    )


def _find_helm_paths(version: KubeRayVersion, command_line: tuple[str, ...]) -> dict[str, str]:
    """Return the path of each setting in the values of KubeRay's chart, such as {"qps": "kubeClient.qps", ...}.

    The result is empty if these values would have no effect on this operator, which happens in three cases:

    - The chart is too old to have them.
    - The chart passes the feature gates first, and they are empty. Go's flag parser stops at that empty argument.
    - The operator reads a configuration file, and the chart of this release does not write the settings into that file.
    """
    begins_with_empty_argument = without_program(command_line)[:1] == ("",)
    if begins_with_empty_argument and has_feature_gates_first(version):
        return {}
    if _has_configuration_file(command_line) and not version.configuration_file_carries_settings:
        return {}
    return dict(version.helm_value_paths)


def _describe_kuberay_deployment(command_line: tuple[str, ...], placement: Placement) -> Deployment:
    """Return KubeRay's Deployment. If its name or its container's name is unknown, "kuberay-operator" is assumed."""
    flag_places = {
        f"--{name}": (index, has_value_in_same_word)
        for index, name, has_value_in_same_word in effective_flags(without_program(command_line))
    }
    return Deployment(
        placement=placement,
        name=placement.deployment or CONTAINER_NAME,
        container=placement.container or CONTAINER_NAME,
        command_line=command_line,
        flag_places=flag_places,
    )


def list_argument_operations(
    flags: list[tuple[str, str]], command_line: tuple[str, ...], placement: Placement
) -> list[dict[str, str]]:
    """Return the operations of a JSON patch that sets flags, such as ("--qps", "20"), in KubeRay's Deployment.

    A flag that `command_line` has already is replaced, and any other flag is inserted in front of the arguments. With
    an empty `command_line`, all flags are inserted at the front of the container's `args`.
    """
    return list(list_flag_operations(_describe_kuberay_deployment(command_line, placement), flags))


def profile_patches(
    advice: Advice, profile: Profile, args: tuple[str, ...], subject: str, placement: Placement = UNKNOWN_PLACEMENT
) -> tuple[Patch, ...]:
    """Return the patches that set the advice's new values in any operator, in the ways that its profile knows.

    `args` is the operator's command line, or empty if that is unknown. Some operators have a concurrency flag for each
    controller: `subject` is the controller that gets the new concurrency, and "" means all controllers. The result is
    empty if no setting gets a new value.
    """
    patches = _make_profile_patches(advice.new_values, profile, args, subject, placement)
    return _mark_preferred(list(patches), placement.installer)


def _make_profile_patches(
    new_values: SettingValues, profile: Profile, args: tuple[str, ...], subject: str, placement: Placement
) -> Iterator[Patch]:
    """Yield a patch for each way in which the profile can set the new values, and last one in words for the rest.

    The order is: Helm values, flags and resource limits, fields of the configuration file, environment variables.

    The Helm values never include the resource limits. The flags are a patch of the Deployment if it is known where they
    go, and otherwise a plain list. If the name of the Deployment or of its container is unknown, the resource limits
    are given in words. The patch in words is left out if nothing remains for it.
    """
    settings = [
        _ProfileSetting(name, profile.knob(name), _format_number(new_values[name]))
        for name in FLAG_SETTINGS
        if name in new_values
    ]
    limits = _list_limits(new_values)

    helm_values = {setting.ways.helm_value: setting.value for setting in settings if setting.ways.helm_value}
    if helm_values:
        yield Patch(
            kind="helm-values",
            title=f"values for the chart of {profile.title}",
            text=format_helm_values(helm_values),
            is_preferred=len(helm_values) == len(new_values),
        )

    flags = _list_profile_flags(settings, subject)
    deployment = _describe_profile_deployment(profile, args, flags, placement)
    if flags and (deployment is None or not deployment.can_patch(flags)):
        hint = "replace the present ones" if without_program(args) else "the present ones are not known: replace them"
        yield _make_argument_list(flags, f"arguments of {profile.title}; {hint}")
        flags = []
    if deployment is not None:
        yield from make_deployment_patches(deployment, flags, limits)

    yield from _make_field_and_variable_patches(settings, profile, subject)

    lines = [_describe_in_words(setting, subject) for setting in settings if not _has_known_way(setting, subject)]
    if deployment is None:
        lines += [f"{resource} limit of its container: {quantity}\n" for resource, quantity in limits]
    if lines:
        yield Patch(kind="words", title="settings without a known flag or chart value", text="".join(lines))


def _list_profile_flags(settings: Sequence[_ProfileSetting], subject: str) -> list[tuple[str, str]]:
    """Return the flag and the value of each setting that has a flag, for the controller `subject` or for all.

    A controller that has no flag of its own for a setting gets the setting's general flag, if there is one.
    """
    flags = []
    for setting in settings:
        flag = setting.ways.flag_for(subject)
        if flag is not None:
            flags.append((flag, setting.value))
    return flags


def _describe_profile_deployment(
    profile: Profile, args: tuple[str, ...], flags: Sequence[tuple[str, str]], placement: Placement
) -> Deployment | None:
    """Return an operator's Deployment, with the place of each of the `flags` that its command line has already.

    The names of the Deployment and its container come from the cluster if they were seen there, and otherwise from the
    profile. The result is None if one of the two names is in neither.
    """
    name = placement.deployment or profile.deployment
    container = placement.container or profile.container
    if not name or not container:
        return None
    flag_places = {}
    for flag, _ in flags:
        place = find_flag(without_program(args), flag.lstrip("-"))
        if place is not None:
            flag_places[flag] = place
    return Deployment(placement=placement, name=name, container=container, command_line=args, flag_places=flag_places)


def _make_field_and_variable_patches(
    settings: Sequence[_ProfileSetting], profile: Profile, subject: str
) -> Iterator[Patch]:
    """Yield a patch with fields of the configuration file, and one with environment variables; neither if it is empty.

    A setting that also has a flag is left out of the fields, but not out of the variables.
    """
    without_flag = [setting for setting in settings if not setting.ways.flag_for(subject)]
    fields = [f"{setting.ways.field}: {setting.value}\n" for setting in without_flag if setting.ways.field]
    if fields:
        yield Patch(kind="configuration", title=f"fields of {profile.title}'s configuration file", text="".join(fields))
    variables = [f"{setting.ways.variable}={setting.value}\n" for setting in settings if setting.ways.variable]
    if variables:
        yield Patch(kind="environment", title=f"environment variables of {profile.title}", text="".join(variables))


def _has_known_way(setting: _ProfileSetting, subject: str) -> bool:
    """Whether the profile has a flag, a chart value, a configuration field or an environment variable for a setting."""
    ways = setting.ways
    return bool(ways.flag_for(subject) or ways.helm_value or ways.field or ways.variable)


def _describe_in_words(setting: _ProfileSetting, subject: str) -> str:
    """Return a line such as "reconcile workers of mycontroller: 8", followed by the profile's remark if it has one.

    Only the concurrency names the controller, and only if `subject` is not "". The remark follows in parentheses, after
    a space. The line ends with a newline.
    """
    line = "Burst" if setting.name == SettingName.BURST else SETTINGS[setting.name].phrase
    if setting.name == SettingName.CONCURRENCY and subject:
        line += f" of {subject}"
    line += f": {setting.value}"
    if setting.ways.words:
        line += f" ({setting.ways.words})"
    return f"{line}\n"


def _format_number(value: float) -> str:
    """Format a value for a flag or a file. A whole number has neither a point nor an exponent: "8", but "0.5"."""
    return f"{value:.0f}" if value == int(value) else f"{value:g}"


def _list_yaml_lines(values: Mapping[str, str]) -> list[str]:
    """Return the lines of nested YAML for values that are given by their path in a chart.

    On each level, the plain values come before the nested ones:

    >>> _list_yaml_lines({"a.b": "1", "c": "2"})
    ['c: 2', 'a:', '  b: 1']
    """
    lines = []
    nested_values: dict[str, dict[str, str]] = {}
    for path, text in values.items():
        key, dot, rest_of_path = path.partition(".")
        if dot:
            nested_values.setdefault(key, {})[rest_of_path] = text
        else:
            lines.append(f"{key}: {text}")
    for key, inner_values in nested_values.items():
        lines.append(f"{key}:")
        lines += [f"  {line}" for line in _list_yaml_lines(inner_values)]
    return lines


def _list_limits(new_values: SettingValues) -> list[tuple[str, str]]:
    """Return the CPU and memory limits among the new values as Kubernetes spells them: ("cpu", "500m"), for example.

    The CPU limit comes first. It is always in whole millicores, and the memory limit in whole MiB:

    >>> _list_limits({SettingName.MEMORY: 1024.0**3, SettingName.CPU: 2.0})
    [('cpu', '2000m'), ('memory', '1024Mi')]
    """
    names = [name for name in RESOURCE_LIMITS if name in new_values]
    return [(SETTINGS[name].resource, _format_for_manifest(name, new_values[name])) for name in names]


def _format_for_manifest(name: str, value: float) -> str:
    if name == SettingName.CPU:
        return f"{value * 1000:.0f}m"
    if name == SettingName.MEMORY:
        return f"{value / _MEBIBYTE:.0f}Mi"
    return _format_number(value)


def _make_argument_list(flags: Sequence[tuple[str, str]], title: str) -> Patch:
    """Return the flags as plain lines such as `--qps=20`, for the user to put in where no patch can do that."""
    return Patch(kind="arguments", title=title, text="".join(f"{flag}={value}\n" for flag, value in flags))
