"""Recommends an upgrade of KubeRay if the setting that would help does not exist in the running release.

The values are chosen and predicted as if the release had the setting. The values that the release cannot set are then
left out of the settings, and `Advice.upgrade` says what the newer release will run with. Otherwise a patch would
contain a flag with which the operator does not start. There are two cases:

- KubeRay before 1.5 has no `--qps` and no `--burst`. If 1.3 waits in its client limiter, which is fixed at QPS 20, the
  recommendation is to upgrade to 1.5, whose defaults are QPS 100 and Burst 200. The upgrade always names these
  defaults, even if the load could use a higher QPS.
- In some releases `--reconcile-concurrency` does not reach every controller. If RayJobs wait for their only worker in
  1.1, the recommendation is to upgrade to 1.2, with the number of workers to set there. This upgrade is considered only
  if no other change is recommended for the loads.
"""

import dataclasses
from typing import Final

from msgspec.structs import replace

from advisor.advice.loads.load import Load
from advisor.advice.patches import Target
from advisor.diagnosis.causes import does_flag_reach
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, find_controller, find_qps_upgrade
from advisor.model.advice import Advice, Direction, KnobAdvice, Upgrade
from advisor.model.inputs.settings import Settings

_PREPARE_UPGRADE: Final = (
    "apply the CRDs of the new release first, and raise a pinned image.tag; helm upgrade does neither"
)


def find_qps_release(settings: Settings) -> KubeRayVersion | None:
    """Return the first KubeRay release in which QPS can be set, if the running release is too old for that.

    The result is None if the running release can set QPS, if the release is unknown, if the client limiter is off, or
    if the operator is not KubeRay.
    """
    if not settings.is_kuberay or settings.limiter_off:
        return None
    return find_qps_upgrade(settings.version)


def upgrade_for_qps(advice: Advice, target: Target) -> Advice:
    """Replace a higher QPS and Burst by an upgrade of KubeRay, if the running release cannot set them.

    In the result, QPS and Burst are still to be raised, but have no value. `upgrade` has the defaults of the newer
    release instead. The advice is returned unchanged if it does not raise QPS, or if `find_qps_release` finds no
    release: the running one can set QPS or is unknown, the client limiter is off, or the operator is not KubeRay.
    """
    settings = target.settings
    release = find_qps_release(settings)
    if release is None or advice.qps.direction is not Direction.RAISE:
        return advice
    fixed = "fixed" if settings.qps.value is None else f"fixed at {settings.qps.value:g}"
    upgrade = Upgrade(
        release=release.series,
        reason=f"QPS is {fixed} in {settings.version}, and {release.default_qps:g} by default from {release.series} on",
        qps=float(release.default_qps),
        burst=float(release.default_burst),
    )

    def leave_to_upgrade(knob: KnobAdvice, value_after_upgrade: float) -> KnobAdvice:
        reason = f"cannot be set in KubeRay {settings.version}; {value_after_upgrade:g} after the upgrade"
        return replace(knob, direction=Direction.RAISE, value=None, reason=reason)

    qps = leave_to_upgrade(advice.qps, release.default_qps)
    burst = leave_to_upgrade(advice.burst, release.default_burst)
    return _add_upgrade(replace(advice, qps=qps, burst=burst), upgrade)


def find_upgraded_target(load: Load, target: Target) -> Target | None:
    """Return the operator as it would be after an upgrade that lets the load's waiting controller have more workers.

    The result is `target` with the first release in which `--reconcile-concurrency` reaches that controller: 1.2 if
    RayJobs wait in 1.1. The waiting controller is that of the load's first queue. The result is None if the flag
    reaches the controller already or in no known release, if the running release is unknown, if the load has no queue
    or its findings call for no higher setting, or if the operator is not KubeRay.
    """
    if not (load.can_size and load.queues and target.settings.is_kuberay):
        return None
    controller_label = load.queues[0].controller
    controller = find_controller(controller_label)
    release = next((version for version in VERSIONS if controller in version.concurrency_reaches), None)
    if release is None or does_flag_reach(target, controller_label):
        return None
    return dataclasses.replace(target, settings=replace(target.settings, version=release.series))


def upgrade_for_workers(advice: Advice, later: Advice, load: Load, target: Target, upgraded: Target) -> Advice:
    """Add an upgrade of KubeRay to the advice, because the load's waiting controller has only one worker in `target`.

    `upgraded` is the operator with the newer release, and `later` is the advice for that operator. The upgrade carries
    the concurrency of `later`. The settings of `advice` itself stay as they are.
    """
    controller = find_controller(load.queues[0].controller)
    upgrade = Upgrade(
        release=upgraded.settings.version or "",
        reason=f"{controller} always has one reconcile worker in {target.settings.version}",
        concurrency=later.concurrency.value,
    )
    return _add_upgrade(advice, upgrade)


def _add_upgrade(advice: Advice, upgrade: Upgrade) -> Advice:
    """Return the advice with the upgrade, and with a last instruction on what a newer chart leaves as it is."""
    return replace(advice, upgrade=upgrade, actions=(*advice.actions, _PREPARE_UPGRADE))
