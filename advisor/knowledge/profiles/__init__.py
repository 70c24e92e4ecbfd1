"""Built-in profiles: KubeRay first, the generic one last."""

from typing import Final

from advisor.knowledge.defaults import CONTAINER_NAME, DEFAULT_CONCURRENCY, LEASE_NAME
from advisor.knowledge.profile import KUBERAY_NAME, ControllerProfile, Default, Knob, Profile, Recognition
from advisor.knowledge.profiles.other_operators import (
    ARGO_CD,
    ARGO_WORKFLOWS,
    CERT_MANAGER,
    FLUX,
    GENERIC,
    KUEUE,
    SPARK_OPERATOR,
)
from advisor.knowledge.reconcile_programs import FIXED_WORKERS, PROGRAMS
from advisor.knowledge.versions import VERSIONS
from advisor.model.setting_table import SETTINGS, SettingName

__all__ = ["GENERIC", "KUBERAY", "PROFILES", "get_profile"]

_MAIN: Final = "ray-project/kuberay, ray-operator/main.go"
_LIMITS: Final = "ray-project/kuberay, ray-operator/apis/config/v1alpha1/defaults.go and ray-operator/go.mod"


def _limit_defaults(name: SettingName) -> tuple[Default, ...]:
    """Return the default QPS or Burst of each release that changed it."""
    defaults: list[Default] = []
    for release in VERSIONS:
        value = release.default_qps if name == SettingName.QPS else float(release.default_burst)
        if not defaults or defaults[-1].value != value:
            defaults.append(Default(value=value, since=release.series, source=_LIMITS))
    return tuple(defaults)


def _knob(name: SettingName, *defaults: Default) -> Knob:
    row = SETTINGS[name]
    return Knob(flag=row.flag, field=row.configuration_field, helm_value=row.chart_value, defaults=defaults)


_LABELS: Final = {label: None for release in VERSIONS for _, label in release.controller_labels}

KUBERAY: Final = Profile(
    name=KUBERAY_NAME,
    title="KubeRay",
    summary="KubeRay's operator: defaults, flags, chart values and requests are known for each release.",
    recognised_by=Recognition(
        operators=("kuberay", "kuberay-operator"),
        controllers=tuple(_LABELS),
        series=("kuberay_*", "ray_operator_clusters_*"),
        labels={"container": (CONTAINER_NAME,)},
    ),
    concurrency=_knob(SettingName.CONCURRENCY, Default(value=float(DEFAULT_CONCURRENCY), source=_MAIN)),
    qps=_knob(SettingName.QPS, *_limit_defaults(SettingName.QPS)),
    burst=_knob(SettingName.BURST, *_limit_defaults(SettingName.BURST)),
    controllers=tuple(
        ControllerProfile(
            name=program.controller,
            workers=FIXED_WORKERS.get(program.controller),
            external_calls=program.makes_external_calls,
            source="ray-project/kuberay, ray-operator/controllers/ray",
        )
        for program in PROGRAMS
    ),
    lease=LEASE_NAME,
    deployment=CONTAINER_NAME,
    container=CONTAINER_NAME,
    docs=("kuberay-advisor metrics and explain; the troubleshooting guide of Ray on Kubernetes",),
    notes=("The defaults of each known release take precedence over this profile.",),
)

PROFILES: Final = (KUBERAY, FLUX, KUEUE, CERT_MANAGER, ARGO_CD, ARGO_WORKFLOWS, SPARK_OPERATOR, GENERIC)


def get_profile(name: str) -> Profile | None:
    """Return the built-in profile with this name, or None."""
    return next((profile for profile in PROFILES if profile.name == name), None)
