"""The advice to upgrade, where the setting that would help does not exist in the running release.

The values are chosen and predicted as if the release had the setting. What it cannot set then moves into
``Advice.upgrade``, so that no patch has a flag with which the operator would not start.
"""

import dataclasses

from msgspec.structs import replace

from advisor.advice.loads.load import Load
from advisor.advice.patches import Target
from advisor.diagnosis.causes import flag_reaches
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, find_controller, find_qps_upgrade
from advisor.model.advice import Advice, Direction, KnobAdvice, Upgrade
from advisor.model.inputs.settings import Settings

_CRDS = "apply the CRDs of the new release first; helm upgrade does not update them"


def find_qps_release(settings: Settings) -> KubeRayVersion | None:
    """Return the first release in which QPS can be set; None if it can in the running one."""
    return find_qps_upgrade(settings.version) if settings.is_kuberay and not settings.limiter_off else None


def upgrade_for_qps(advice: Advice, target: Target) -> Advice:
    """Return the advice with an upgrade in place of a higher QPS and Burst that the release cannot set."""
    settings, release = target.settings, find_qps_release(target.settings)
    if release is None or advice.qps.direction is not Direction.RAISE:
        return advice
    fixed = "fixed" if settings.qps.value is None else f"fixed at {settings.qps.value:g}"
    upgrade = Upgrade(
        release=release.series,
        reason=f"QPS is {fixed} in {settings.version}, and {release.default_qps:g} by default from {release.series} on",
        qps=float(release.default_qps),
        burst=float(release.default_burst),
    )

    def leave_to_upgrade(knob: KnobAdvice, value: float) -> KnobAdvice:
        reason = f"cannot be set in KubeRay {settings.version}; {value:g} after the upgrade"
        return replace(knob, direction=Direction.RAISE, value=None, reason=reason)

    qps, burst = (
        leave_to_upgrade(advice.qps, release.default_qps),
        leave_to_upgrade(advice.burst, release.default_burst),
    )
    return _add_upgrade(replace(advice, qps=qps, burst=burst), upgrade)


def find_workers_release(load: Load, target: Target) -> Target | None:
    """Return the target with the first release whose flag reaches the controller that waits; None if its own does."""
    if not (load.can_size and load.queues and target.settings.is_kuberay):
        return None
    name = find_controller(load.queues[0].controller)
    release = next((version for version in VERSIONS if name in version.concurrency_reaches), None)
    if release is None or flag_reaches(target, load.queues[0].controller):
        return None
    return dataclasses.replace(target, settings=replace(target.settings, version=release.series))


def upgrade_for_workers(advice: Advice, later: Advice, load: Load, target: Target, upgraded: Target) -> Advice:
    """Return the advice with an upgrade, and with the workers of the ``later`` advice for the upgraded operator."""
    controller = find_controller(load.queues[0].controller)
    upgrade = Upgrade(
        release=upgraded.settings.version or "",
        reason=f"{controller} always has one reconcile worker in {target.settings.version}",
        concurrency=later.concurrency.value,
    )
    return _add_upgrade(advice, upgrade)


def _add_upgrade(advice: Advice, upgrade: Upgrade) -> Advice:
    return replace(advice, upgrade=upgrade, actions=(*advice.actions, _CRDS))
