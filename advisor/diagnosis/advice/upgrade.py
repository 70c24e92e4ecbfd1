"""The advice to upgrade, where the setting that would help does not exist in the running release.

The advice is first made and predicted as if the release had the setting (`assume_upgrade`). What it cannot set then
moves into ``Advice.upgrade`` (`advise_upgrade`), so that no patch has a flag with which the operator would not start.
"""

import dataclasses

from msgspec.structs import replace

from advisor.diagnosis.advice.advise import predict
from advisor.diagnosis.advice.concurrency import concurrency_advice
from advisor.diagnosis.advice.patches import render_upgrade_patches
from advisor.diagnosis.causes import flag_reaches
from advisor.diagnosis.engine import Diagnosis
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, find_controller, find_qps_upgrade
from advisor.model.advice import Advice, Direction, KnobAdvice, Prediction, Upgrade
from advisor.model.inputs.placement import Placement
from advisor.model.inputs.policy import Policy

_CRDS = "apply the CRDs of the new release first; helm upgrade does not update them"


def assume_upgrade(advice: Advice, basis: Diagnosis) -> Advice:
    """Return the advice with the default QPS and Burst of the release that can set them, if they are to rise."""
    target = _find_qps_target(advice, basis)
    if target is None:
        return advice
    qps, burst = (
        replace(knob, direction=Direction.RAISE, value=float(default))
        for knob, default in ((advice.qps, target.default_qps), (advice.burst, target.default_burst))
    )
    return replace(advice, qps=qps, burst=burst)


def advise_upgrade(
    advice: Advice, predictions: tuple[Prediction, ...], basis: Diagnosis, policy: Policy, placement: Placement
) -> tuple[Advice, tuple[Prediction, ...]]:
    """Return advice and predictions, with an upgrade in place of the values that the release cannot set."""
    if (target := _find_qps_target(advice, basis)) is not None:
        advice = _upgrade_for_qps(advice, basis, target)
    elif not advice.changes_settings and (upgrade := _find_upgrade_for_workers(basis, policy)) is not None:
        advice = replace(advice, upgrade=upgrade)
        predictions = predict(basis, advice.after_upgrade())
    else:
        return advice, predictions
    patches = render_upgrade_patches(advice, placement)
    return replace(advice, actions=(*advice.actions, _CRDS), patches=patches), predictions


def _find_qps_target(advice: Advice, basis: Diagnosis) -> KubeRayVersion | None:
    """Return the release to upgrade to if QPS is to rise and cannot be set."""
    settings = basis.case.signals.settings
    is_limiting = advice.qps.direction is Direction.RAISE and settings.is_kuberay and not settings.limiter_off
    return find_qps_upgrade(settings.version) if is_limiting else None


def _upgrade_for_qps(advice: Advice, basis: Diagnosis, target: KubeRayVersion) -> Advice:
    settings = basis.case.signals.settings
    fixed = "fixed" if settings.qps.value is None else f"fixed at {settings.qps.value:g}"
    upgrade = Upgrade(
        release=target.series,
        reason=f"QPS is {fixed} in {settings.version}, and {target.default_qps:g} by default from {target.series} on",
        qps=advice.qps.value,
        burst=advice.burst.value,
    )

    def leave_to_upgrade(knob: KnobAdvice) -> KnobAdvice:
        reason = f"cannot be set in KubeRay {settings.version}; {knob.value or 0.0:g} after the upgrade"
        return replace(knob, value=None, reason=reason)

    return replace(advice, qps=leave_to_upgrade(advice.qps), burst=leave_to_upgrade(advice.burst), upgrade=upgrade)


def _find_upgrade_for_workers(basis: Diagnosis, policy: Policy) -> Upgrade | None:
    """Return the upgrade with which the flag reaches the controller that needs more workers; None if it does now."""
    signals, waiting = basis.case.signals, basis.case.longest_waiting
    if waiting is None or not signals.settings.is_kuberay or flag_reaches(signals, waiting.controller):
        return None
    name = find_controller(waiting.controller)
    target = next((version for version in VERSIONS if name in version.concurrency_reaches), None)
    if target is None or basis.refuses:
        return None
    upgraded = replace(signals, settings=replace(signals.settings, version=target.series))
    workers = concurrency_advice(
        dataclasses.replace(basis, case=dataclasses.replace(basis.case, signals=upgraded)), policy
    )
    if workers.direction is not Direction.RAISE or workers.value is None:
        return None
    return Upgrade(
        release=target.series,
        reason=f"{name} always has one reconcile worker in {signals.settings.version}",
        concurrency=max(workers.value, waiting.configured_concurrency.or_else(0.0)),
    )
