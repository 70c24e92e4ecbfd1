"""Effective settings: from metrics, else the operator's Pod, else arguments, else the version's defaults.

None of the operator's metrics shows QPS and Burst. A concurrency argument may not have taken effect, so the
metric has precedence.
"""

import math
from collections.abc import Mapping

import msgspec

from advisor.knowledge.command_line import find_flag, flag_values, is_started_indirectly, without_program
from advisor.knowledge.defaults import DEFAULT_CONCURRENCY, ZERO_BURST_MEANS, ZERO_QPS_MEANS
from advisor.knowledge.profile import Knob, Profile
from advisor.knowledge.profiles import KUBERAY
from advisor.knowledge.versions import (
    KubeRayVersion,
    common_version,
    is_other_release,
    is_plausible_tag,
    lookup,
    parse_release,
    treated_as,
)
from advisor.model.formatting import format_setting, get_setting_name
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.inputs.source_data import ReadNote, Setup
from advisor.model.setting_table import FLAG_SETTINGS, LIMITER_SETTINGS, SETTINGS, SettingName
from advisor.signals.metrics.pod_settings import PodValues

_CLIENT_GO_DEFAULTS = {SettingName.QPS: ZERO_QPS_MEANS, SettingName.BURST: float(ZERO_BURST_MEANS)}
"""Values that client-go uses for zero."""
_POD = "the operator's Pod"
_VARIABLE = "$"
"""Begins a value that the kubelet or a shell replaces."""


def get_argument(args: tuple[str, ...], name: str) -> str | None:
    """Return the value of ``--name=value``, ``--name value`` or ``-name=value``; the last one counts, as in Go."""
    if (place := find_flag(args, name)) is None:
        return None
    index, has_value = place
    return args[index].partition("=")[2] if has_value else args[index + 1]


def _number(text: str | None) -> float | None:
    try:
        value = math.nan if text is None else float(text)
    except ValueError:
        return None
    return value if math.isfinite(value) else None


def _get_effective_argument(args: tuple[str, ...], name: str) -> str | None:
    """Return the value that KubeRay reads: Go ignores all flags after an argument that is empty or no flag."""
    return get_argument(args, name) if is_started_indirectly(args) else flag_values(without_program(args)).get(name)


def _may_hide_flag(args: tuple[str, ...], name: str) -> bool:
    """Whether a flag may be set where it cannot be read: by a variable, or inside a shell's script."""
    values = flag_values(without_program(args)).values()
    has_variable_flag = any(word.startswith(_VARIABLE) and word not in values for word in args)
    has_script = any(" " in word and (f"-{name}" in word or _VARIABLE in word) for word in args)
    return has_variable_flag or has_script or _VARIABLE in (get_argument(args, name) or "")


def _flag_setting(name: SettingName, flag: str, value: float) -> Setting:
    if value == 0:
        return Setting(_CLIENT_GO_DEFAULTS[name], SettingSource.ARGUMENT, f"{flag}=0, which is client-go's default")
    return Setting(value, SettingSource.ARGUMENT, flag)


def _client_setting(name: SettingName, setup: Setup, version: KubeRayVersion | None) -> Setting:
    """Return KubeRay's QPS or Burst."""
    has_flags = version is None or version.has_qps_flags
    given = _number(_get_effective_argument(setup.args, name))
    if has_flags and _get_effective_argument(setup.args, "config") is not None:
        # KubeRay ignores all other flags then (ray-operator/main.go).
        if setup.configuration is None:
            missing = "the operator reads a configuration file that is not in the input"
            return Setting(None, SettingSource.UNKNOWN, missing)
        field = SETTINGS[name].configuration_field
        given = setup.configuration.get(field)
        if given:
            return Setting(given, SettingSource.ARGUMENT, f"{field} in the configuration file")
    if has_flags and given is not None:
        return _flag_setting(name, f"--{name}", given)
    if has_flags and _may_hide_flag(setup.args, name):
        return Setting(None, SettingSource.UNKNOWN, f"--{name} may be set by a variable or a script")
    if version is not None and (setup.args or not has_flags):
        default = version.default_qps if name == SettingName.QPS else float(version.default_burst)
        is_ignored = get_argument(setup.args, name) != _get_effective_argument(setup.args, name)
        ignored = f"; --{name} is ignored after an argument that is empty or no flag" if is_ignored else ""
        return Setting(default, SettingSource.VERSION_DEFAULT, f"default of KubeRay {version.series}{ignored}")
    lack = "the version, which decides its default, is" if setup.args else "the arguments are"
    return Setting(None, SettingSource.UNKNOWN, f"--{name} is in no metric and {lack} not known")


def _profile_setting(name: SettingName, setup: Setup, profile: Profile) -> Setting:
    """Return another operator's QPS or Burst: the default only if known arguments do not set the flag."""
    knob: Knob = profile.knob(name)
    flag, default = knob.flag, knob.default
    if flag is None:
        return Setting(None, SettingSource.UNKNOWN, f"{name} is in no metric, and no flag of {profile.title} is known")
    given = _number(get_argument(setup.args, flag.removeprefix("--")))
    if given is not None:
        return _flag_setting(name, flag, given)
    if setup.args and default is not None:
        return Setting(default.value, SettingSource.VERSION_DEFAULT, f"default of {profile.title}: {default.source}")
    lack = "its default is" if setup.args else "the arguments are"
    return Setting(None, SettingSource.UNKNOWN, f"{flag} is in no metric and {lack} not known")


def get_flag_concurrency(setup: Setup, profile: Profile = KUBERAY, controller: str = "") -> float | None:
    """Return the workers that the flag sets, or the configuration file if there is one; None if unset."""
    flag = profile.concurrency.flag_for(controller)
    if flag is None:
        return None
    if get_argument(setup.args, "config") is not None:
        return (setup.configuration or {}).get(SETTINGS[SettingName.CONCURRENCY].configuration_field)
    return _number(get_argument(setup.args, flag.removeprefix("--")))


def resolve_settings(
    setup: Setup,
    *,
    profile: Profile = KUBERAY,
    exposed: tuple[KubeRayVersion, ...] = (),
    limiter_silent: bool = False,
    workers: float | None,
    cpu_limit: float | None,
    memory_limit: float | None,
) -> Settings:
    """Return the settings with their sources.

    ``exposed`` are the releases that are compatible with the exposed series. They count if the version is not stated or
    is no release, such as the tag of a custom build. ``limiter_silent``: request durations are exposed, but the
    limiter's histogram has no samples. client-go registers both at the same time, so there is no limiter. ``workers``
    is the smallest number over the controllers that the flag sets.
    """
    given_version = setup.version if profile.is_kuberay else None
    version = lookup(given_version)
    exposed_version = common_version(exposed) if version is None else None
    stated = exposed_version or given_version
    version = lookup(exposed_version) if exposed_version else version
    flag = get_flag_concurrency(setup, profile)
    if workers is not None:
        concurrency = Setting(workers, SettingSource.METRIC, "controller_runtime_max_concurrent_reconciles")
    elif flag is not None:
        concurrency = Setting(flag, SettingSource.ARGUMENT, profile.concurrency.flag or "")
    else:
        concurrency = Setting(None, SettingSource.UNKNOWN, "neither a series nor an argument shows it")
    qps, burst = (
        _client_setting(name, setup, version) if profile.is_kuberay else _profile_setting(name, setup, profile)
        for name in LIMITER_SETTINGS
    )
    if not qps.known and limiter_silent and version is not None and version.has_client_histograms:
        qps = Setting(-1.0, SettingSource.METRIC, "request durations without any limiter sample: the limiter is off")
    return Settings(
        version=stated,
        version_inferred=exposed_version is not None,
        version_treated_as=treated_as(stated),
        is_kuberay=profile.is_kuberay,
        concurrency=concurrency,
        qps=qps,
        burst=burst,
        cpu_limit_cores=_limit(cpu_limit),
        memory_limit_bytes=_limit(memory_limit),
    )


def resolve_arguments(setup: Setup, version: str | None, profile: Profile) -> Settings:
    """Resolve settings from arguments and version alone."""
    stated = msgspec.structs.replace(setup, version=setup.version or version)
    return resolve_settings(stated, profile=profile, workers=None, cpu_limit=None, memory_limit=None)


def apply_arguments(stated: Settings, setup: Setup, profile: Profile) -> Settings:
    """Return stated settings with those of the arguments, which win."""
    resolved = resolve_arguments(setup, stated.version, profile)

    def choose(by_arguments: Setting, other: Setting) -> Setting:
        return by_arguments if by_arguments.source is SettingSource.ARGUMENT or not other.known else other

    return msgspec.structs.replace(
        stated,
        qps=choose(resolved.qps, stated.qps),
        burst=choose(resolved.burst, stated.burst),
        concurrency=stated.concurrency if stated.concurrency.known else resolved.concurrency,
    )


def get_pod_values(setup: Setup, limits: Mapping[str, float]) -> dict[str, float]:
    """Return the settings that a Pod of KubeRay shows, by the names that advice has for them."""
    if not is_plausible_tag(setup.version):
        setup = msgspec.structs.replace(setup, version=None)
    settings = resolve_settings(setup, workers=None, cpu_limit=limits.get("cpu"), memory_limit=limits.get("memory"))
    values, flag = settings.values, SETTINGS[SettingName.CONCURRENCY].flag.removeprefix("--")
    is_set_elsewhere = get_argument(setup.args, "config") is not None or _may_hide_flag(setup.args, flag)
    if setup.args and not is_set_elsewhere:
        values.setdefault(SettingName.CONCURRENCY, float(DEFAULT_CONCURRENCY))
    return values


def apply_pod_values(settings: Settings, values: Mapping[str, float]) -> Settings:
    """Return settings with those of the operator's Pod, which win over all but its own count of workers."""
    shown = {}
    for name, row in SETTINGS.items():
        setting = settings.get(name)
        is_counted = name == SettingName.CONCURRENCY and setting.source is SettingSource.METRIC
        if name in values and values[name] != setting.value and not is_counted:
            shown[row.settings_field] = Setting(values[name], SettingSource.METRIC, _POD)
    return msgspec.structs.replace(settings, **shown)


def fill_cpu_limit(settings: Settings, limit: Setting | None) -> Settings:
    """Return settings with a stated CPU limit, unless they have one."""
    if limit is None or settings.cpu_limit_cores.known:
        return settings
    return msgspec.structs.replace(settings, cpu_limit_cores=limit)


def select_gap_fillers(seen: Setup, stated: Setup) -> Setup:
    """Return those of the stated version and arguments that fill a gap in the setup of the operator's Pod."""
    version = stated.version if parse_release(seen.version or "") is None else None
    shown = resolve_arguments(msgspec.structs.replace(seen, version=version or seen.version), None, KUBERAY)
    is_complete = bool(seen.args) and shown.qps.known and shown.burst.known
    return msgspec.structs.replace(stated, version=version, args=() if is_complete else stated.args)


def list_conflicts(stated: Setup, pod: PodValues) -> list[ReadNote]:
    """Return a note on what the user has stated otherwise than the operator's Pod shows it."""
    conflicts = []
    if stated.version and pod.version and is_other_release(stated.version, pod.version):
        conflicts.append(f"release {pod.version}, not {stated.version}")
    for name in FLAG_SETTINGS:
        given = _number(get_argument(stated.args, SETTINGS[name].flag.removeprefix("--")))
        seen = pod.values.get(name)
        # Zero stands for client-go's default.
        if given is not None and seen is not None and (given or _CLIENT_GO_DEFAULTS.get(name)) != seen:
            conflicts.append(
                f"{get_setting_name(name)} {format_setting(name, seen)}, not {format_setting(name, given)}"
            )
    if not conflicts:
        return []
    message = f"{_POD} has {'; '.join(conflicts)}. The Pod's values are used: remove the stated version and arguments"
    return [ReadNote(where="stated settings", message=message)]


def get_measured_values(settings: Settings) -> dict[str, float]:
    """Return those known settings that are measured; stated arguments do not say since when they hold."""
    return {name: value for name, value in settings.values.items() if settings.get(name).source is SettingSource.METRIC}


def _limit(value: float | None) -> Setting:
    if value is None:
        return Setting(None, SettingSource.UNKNOWN, "no kube_pod_container_resource_limits")
    return Setting(value, SettingSource.METRIC, "kube_pod_container_resource_limits")
