"""Finds objects that get no reconcile worker, because objects of a higher priority keep all workers busy.

From KubeRay 1.7 on, the work queue has priorities. An object that has changed gets priority 0. An object that is queued
without a change, at a start of the operator or at a periodic resync, gets priority -100. The queue always hands out
priority 0 first, however long the other objects have waited. The metric of the queue wait does not show this, because
it counts a wait only when the wait ends.

A poll keeps its priority, so the RayJobs and RayServices that ran at a restart stay at -100. If such running objects
are known to starve (`advisor.delay.starvation`), the finding is about them. They also make an incident.

Otherwise only the depths are known, and the finding is a warning. Suppose that for 300 s, on average 5 objects wait at
priority 0 and 40 objects at -100, and that the workers are 95% busy. The finding then explains 40 x 300 = 12,000 s of
waiting.
"""

from msgspec.structs import replace

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.knowledge.defaults import PRIORITY_EVENT, PRIORITY_INITIAL_LIST
from advisor.model.finding import Finding, FindingCode
from advisor.model.formatting import format_kind
from advisor.model.setting_table import SettingName
from advisor.model.signals import ControllerSignals, EpisodeKind, PriorityDepth

_PAGE = Page(
    code=FindingCode.PRIORITY_STARVATION,
    title="Objects at low priority get no reconcile worker",
    decisions=(Decision("Priority 0 fills the workers, and -100 gets none", concurrency="raise"),),
    meaning=(
        "From KubeRay 1.7 on, a restart queues all objects at priority -100, and the polls of running RayJobs and "
        "RayServices stay there. Newer objects have priority 0, and always go first. If their polls or changes fill "
        "the workers, the older objects must wait. The operator then does not notice that a job without a submitter "
        "has ended, so its RayCluster stays, or that a service has become unhealthy."
    ),
    condition=(
        "Running objects [starve](../incidents.md#running-objects-that-starve), which is an incident. Or objects wait "
        "at priority 0 and at -100 at the same time, outside a start-up. That alone is no incident: idle RayClusters "
        "and finished jobs lose nothing by waiting."
    ),
    refuted_by="No key waits at priority 0, so those at -100 are being processed; workers that are mostly idle.",
    what_to_do=(
        "Set the recommended number of workers, which includes the polls of the starved objects. If the report names a "
        "client that keeps writing to one object, make it write less often. To have one RayJob polled immediately, "
        "change any of its annotations: that raises it to priority 0."
    ),
    what_not_to_do=(
        "Do not rely on the mean queue wait: it contains only objects that a worker has taken. Do not just restart the "
        "operator: that helps only until newer objects fill the workers again."
    ),
    rests_on=(
        "Unchanged objects of the initial list and of resyncs get priority -100 "
        "(kubernetes-sigs/controller-runtime, `pkg/handler/eventhandler.go`), and the queue orders by priority "
        "first (kubernetes-sigs/controller-runtime, `pkg/controller/priorityqueue/priorityqueue.go`)."
    ),
    thresholds=("starved_keys", "target_utilisation"),
)
_LIFT_OBJECT = "if one of the waiting objects is urgent, change any of its annotations: that gives it priority 0"


def _examine(case: Case) -> Finding | None:
    """Return the finding for a controller whose running objects starve, or else for one where both priorities wait."""
    starved_names = {harm.object_kind.lower() for harm in case.signals.starved}
    for controller in sorted(case.signals.controllers, key=lambda other: other.controller not in starved_names):
        low = controller.depth_at(PRIORITY_INITIAL_LIST)
        high = controller.depth_at(PRIORITY_EVENT)
        if low is None or high is None:
            continue
        if controller.controller in starved_names or _do_both_wait(case, controller, low, high):
            return _describe(case, controller, low, high)
    return None


def _do_both_wait(case: Case, controller: ControllerSignals, low: PriorityDepth, high: PriorityDepth) -> bool:
    """Whether objects wait at both priorities for busy workers. A start-up does not count: it queues all at -100."""
    are_workers_often_idle = controller.utilisation.below(case.thresholds.target_utilisation)
    if case.episode.kind is EpisodeKind.STARTUP or are_workers_often_idle:
        return False
    return low.mean.at_least(case.thresholds.starved_keys) and high.mean.at_least(case.thresholds.starved_keys)


def _describe(case: Case, controller: ControllerSignals, low: PriorityDepth, high: PriorityDepth) -> Finding:
    """Return the finding. It is at least a warning, since the measured queue wait lacks the starved objects."""
    objects = f"{format_kind(controller.controller)}s"
    found = finding(
        case,
        _PAGE,
        severity=warning_at_least(case.harm_of(controller)),
        summary=(
            f"A restart or resync has left {objects} at priority -100, and those at priority 0 keep all reconcile "
            "workers busy."
        ),
        shown=(
            evidence("objects waiting at priority -100, mean", low.mean),
            evidence("objects waiting at priority 0, mean", high.mean),
            evidence("reconcile workers busy", controller.utilisation),
        ),
        checks=(check("Is the queue of real changes empty?", evidence("objects in it, mean", high.mean)),),
        next_steps=_blame_writers(case, controller) or (_LIFT_OBJECT,),
        subject=controller.controller,
        lost_seconds=low.mean.or_else(0.0) * case.signals.window.seconds,
    )
    waiting_count = low.peak.or_else(low.mean.or_else(0.0))
    return replace(found, measured=f"Up to {waiting_count:,.0f} of the {objects} waited at priority -100.")


def _blame_writers(case: Case, controller: ControllerSignals) -> tuple[str, ...]:
    """Return an instruction for each client that keeps an object of this controller hot. Polls have no writer."""
    hot_keys = (key for key in case.signals.keys if key.controller == controller.controller and key.hot_share)
    return tuple(f"make {key.writer} write to {key.full_name} less often" for key in hot_keys if key.writer)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="objects at low priority got no reconcile worker",
    fixed_by=SettingName.CONCURRENCY,
    is_bottleneck=True,
)
