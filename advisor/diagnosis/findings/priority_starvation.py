"""Keys at low priority wait for ever behind others."""

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.knowledge.defaults import PRIORITY_EVENT, PRIORITY_INITIAL_LIST
from advisor.model.finding import Finding, FindingCode
from advisor.model.signals import EpisodeKind

_PAGE = Page(
    code=FindingCode.PRIORITY_STARVATION,
    title="Low-priority objects get no reconcile worker",
    decisions=(Decision("Only priority -100 waits", "size workers for the changes"),),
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
    if case.episode.kind is EpisodeKind.STARTUP:
        return None
    fewest = case.thresholds.starved_keys
    for controller in case.signals.controllers:
        low, high = controller.depth_at(PRIORITY_INITIAL_LIST), controller.depth_at(PRIORITY_EVENT)
        if low is None or high is None or not low.mean.at_least(fewest) or not high.mean.at_least(fewest):
            continue
        if controller.utilisation.below(case.thresholds.target_utilisation):
            continue
        return finding(
            case,
            _PAGE,
            severity=warning_at_least(case.harm_of(controller)),
            summary=f"Objects of {controller.controller} at priority -100 wait while priority 0 occupies all workers.",
            shown=(
                evidence("objects waiting at priority -100, mean", low.mean),
                evidence("objects waiting at priority 0, mean", high.mean),
                evidence("reconcile workers busy", controller.utilisation),
            ),
            checks=(check("Is the queue of real changes empty?", evidence("objects in it, mean", high.mean)),),
            next_steps=(
                "find who changes objects so often; low-priority objects get their turn once the changes slow down",
            ),
            subject=controller.controller,
            lost_seconds=low.mean.or_else(0.0) * case.signals.window.seconds,
        )
    return None


RULE = Rule(
    _PAGE,
    _examine,
    past_title="objects at low priority were not reconciled",
    fixed_by="concurrency",
    keep_workers="no metric has the wait of low-priority objects, so no number follows from it",
)
