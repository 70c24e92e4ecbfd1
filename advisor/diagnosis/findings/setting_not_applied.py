"""Finds a controller whose number of reconcile workers differs from the configured concurrency.

The configured number comes from the operator's flags or Helm values. The real number comes from the metric
`controller_runtime_max_concurrent_reconciles`. While the two differ, a recommendation to change the flag is useless.
There is no finding if either number is unknown, or for a controller whose number of workers is fixed by design.

Suppose that KubeRay 1.1 runs with `--reconcile-concurrency=8`, and the metric shows one worker for RayJobs. In that
release the flag reaches only the RayCluster controller, so the finding tells the user to upgrade. With KubeRay 1.2 or
later, it would tell the user to check the Deployment's arguments and its last rollout.
"""

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.model.finding import Finding, FindingCode
from advisor.model.signals import ControllerSignals

_PAGE = Page(
    code=FindingCode.SETTING_NOT_APPLIED,
    title="A setting did not take effect",
    decisions=(Decision("Flag and actual workers differ", "fix the configuration"),),
    meaning=(
        "The flag or values file sets a number of workers that the controller does not have. Up to KubeRay 1.1 the "
        "flag reached RayClusters only; with a configuration file flags are ignored; an argument after an empty one is "
        "never read; a Pod that was not restarted has the old value."
    ),
    condition="The configured concurrency differs from `controller_runtime_max_concurrent_reconciles` of a controller.",
    refuted_by="The metric agrees with the flag; a controller whose workers are fixed by design.",
    what_to_do=(
        "Find why it did not take effect: the release, `--config`, the place in the argument list, a rollout that did "
        "not happen. Judge the setting only after that."
    ),
    what_not_to_do="Do not raise the flag further: it has no effect as it is.",
    rests_on=(
        "At v1.1.0 only the RayCluster controller gets the flag's value, and with `--config` flags are ignored "
        "(ray-project/kuberay, `ray-operator/main.go`)."
    ),
)


def _examine(case: Case) -> Finding | None:
    """Return the finding if a controller has more or fewer workers than configured; otherwise None.

    A controller is passed over if either number is unknown, or if its number of workers is fixed by design. The finding
    is at least a warning. If several controllers differ, it is about the controller whose objects waited longest in
    total.
    """
    differing = [controller for controller in case.signals.controllers if _differs_from_flag(case, controller)]
    if not differing:
        return None
    worst = max(differing, key=lambda controller: controller.waiting_key_seconds.or_else(0.0))

    difference = f"{worst.controller} has another number of reconcile workers than the flag sets"
    if causes.does_flag_reach(case.signals, worst.controller):
        summary = f"{difference}."
        instruction = "look at the Deployment's arguments, --config and the time of the last rollout"
    else:
        summary = f"{difference}; in this release the flag does not reach it."
        instruction = "upgrade: from KubeRay 1.2 on the flag reaches RayJobs and RayServices"
    return finding(
        case,
        _PAGE,
        severity=warning_at_least(case.harm_of(worst)),
        summary=summary,
        shown=(
            evidence("reconcile workers configured", worst.configured_concurrency),
            evidence(f"reconcile workers of {worst.controller}", worst.max_concurrent_reconciles),
            evidence("queue wait, mean", worst.queue_wait_seconds_mean),
        ),
        checks=(check("Does the metric agree with the flag?", "it does not"),),
        next_steps=(instruction,),
        subject=worst.controller,
        lost_seconds=worst.waiting_key_seconds.or_else(0.0),
    )


def _differs_from_flag(case: Case, controller: ControllerSignals) -> bool:
    """Whether a controller's real number of workers differs from the configured concurrency.

    The answer is False if either number is unknown, and for a controller whose number of workers is fixed by design.
    """
    configured_workers = controller.configured_concurrency.value
    real_workers = controller.max_concurrent_reconciles.value
    is_fixed_by_design = controller.controller in case.signals.profile.fixed_workers
    if configured_workers is None or real_workers is None or is_fixed_by_design:
        return False
    return configured_workers != real_workers


RULE = Rule(
    _PAGE,
    _examine,
    past_title="a setting had no effect",
    keep_workers="the setting does not take effect; find out why before it is changed",
)
