"""Finds objects that get no reconcile worker, because objects of a higher priority keep all workers busy.

From KubeRay 1.7 on, the work queue has priorities. An object that has changed gets priority 0. An object that is queued
without a change, at a start of the operator or at a periodic resync, gets priority -100. The queue always hands out
priority 0 first, however long the other objects have waited. The metric of the queue wait does not show this, because
it counts a wait only when the wait ends.

Suppose that for 300 s, on average 5 objects wait at priority 0 and 40 objects at -100, and that the workers are 95%
busy. The finding needs on average at least `thresholds.starved_keys` waiting objects at each priority of one
controller, and workers that are not below `thresholds.target_utilisation` busy. Here it explains 40 x 300 = 12,000 s of
waiting. During the operator's start-up, the finding is never made.
"""

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.knowledge.defaults import PRIORITY_EVENT, PRIORITY_INITIAL_LIST
from advisor.model.finding import Finding, FindingCode
from advisor.model.setting_table import SettingName
from advisor.model.signals import EpisodeKind

_PAGE = Page(
    code=FindingCode.PRIORITY_STARVATION,
    title="Low-priority objects get no reconcile worker",
    decisions=(Decision("Only priority -100 waits", "add workers if the waits last"),),
    meaning=(
        "The priority queue (KubeRay 1.7) hands out priority 0 before -100 without ageing. While changes keep the "
        "workers busy, keys of the initial list and of resyncs wait for ever, and no histogram shows their wait until "
        "they run."
    ),
    condition="Keys wait at priority 0 and at -100 at the same time, outside a start-up.",
    refuted_by="No key waits at priority 0, so those at -100 are being processed; workers that are mostly idle.",
    what_to_do=(
        "Give the controller enough workers for its changes, so that keys at -100 are processed too. A change of an "
        "object raises its key to priority 0."
    ),
    what_not_to_do="Do not rely on the mean queue wait: it contains only keys that a worker has taken.",
    rests_on=(
        "Unchanged objects of the initial list and of resyncs get priority -100 "
        "(kubernetes-sigs/controller-runtime, `pkg/handler/eventhandler.go`), and the queue orders by priority "
        "first (kubernetes-sigs/controller-runtime, `pkg/controller/priorityqueue/priorityqueue.go`)."
    ),
    thresholds=("starved_keys", "target_utilisation"),
)


def _examine(case: Case) -> Finding | None:
    """Return the finding for the first controller that has objects waiting at both priority 0 and -100; else None.

    On average, at least `thresholds.starved_keys` objects must wait at each priority. A controller whose workers are
    known to be less than `thresholds.target_utilisation` busy is passed over. During the operator's start-up the result
    is always None, because all objects are then queued at -100 as a matter of course. The finding is at least a
    warning, even if the measured queue wait is short.
    """
    if case.episode.kind is EpisodeKind.STARTUP:
        return None
    min_keys = case.thresholds.starved_keys
    for controller in case.signals.controllers:
        low_priority = controller.depth_at(PRIORITY_INITIAL_LIST)
        high_priority = controller.depth_at(PRIORITY_EVENT)
        if low_priority is None or high_priority is None:
            continue
        do_both_priorities_wait = low_priority.mean.at_least(min_keys) and high_priority.mean.at_least(min_keys)
        are_workers_often_idle = controller.utilisation.below(case.thresholds.target_utilisation)
        if not do_both_priorities_wait or are_workers_often_idle:
            continue
        return finding(
            case,
            _PAGE,
            severity=warning_at_least(case.harm_of(controller)),
            summary=f"Objects of {controller.controller} at priority -100 wait while priority 0 occupies all workers.",
            shown=(
                evidence("objects waiting at priority -100, mean", low_priority.mean),
                evidence("objects waiting at priority 0, mean", high_priority.mean),
                evidence("reconcile workers busy", controller.utilisation),
            ),
            checks=(check("Is the queue of real changes empty?", evidence("objects in it, mean", high_priority.mean)),),
            next_steps=(
                "find who changes objects so often; low-priority objects get their turn once the changes slow down",
            ),
            subject=controller.controller,
            lost_seconds=low_priority.mean.or_else(0.0) * case.signals.window.seconds,
        )
    return None


RULE = Rule(
    _PAGE,
    _examine,
    past_title="objects at low priority were not reconciled",
    fixed_by=SettingName.CONCURRENCY,
    keep_workers="no metric has the wait of low-priority objects, so no number follows from it",
)
