"""Load without changes: the initial list after a start, and periodic resyncs."""

from advisor.diagnosis.candidates import (
    EVEN,
    LIKELY,
    Candidate,
    get_main_controller,
    name_figures,
)
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.finding import Confidence, Finding, FindingCode
from advisor.model.signals import ControllerSignals, EpisodeKind

_PAGE = Page(
    code=FindingCode.RESYNC_LOAD,
    title="The initial list is being processed",
    decisions=(Decision("All keys queued after a start", "find out why it restarted"),),
    meaning=(
        "After a start or a change of leader every object enters the queue immediately (at priority -100 from KubeRay "
        "1.7), and the queue's depth equals the number of objects. It drains by itself. Objects that change meanwhile "
        "go first on the priority queue and last on the classic one."
    ),
    condition=(
        "A start-up episode in which many keys wait at priority -100; restarts together with a queue that contains "
        "nearly every object; or a periodic load (objects / period) above the rate of reconciles although no key "
        "waits for a worker."
    ),
    refuted_by="Depth at priority 0, which comes from real changes.",
    what_to_do=(
        "Wait for the queue to drain; if the operator restarts often, find out why. Judge settings by an episode under "
        "load, not by this one. `RAYCLUSTER_DEFAULT_REQUEUE_SECONDS_ENV` sets a longer period of the resync."
    ),
    what_not_to_do="Do not size workers for the start-up alone.",
    rests_on=(
        "The initial list gets priority -100 (kubernetes-sigs/controller-runtime, `pkg/handler/eventhandler.go`). "
        "Each RayCluster is reconciled every 300 s without a change (ray-project/kuberay, "
        "`ray-operator/controllers/ray/utils/constant.go`)."
    ),
    thresholds=(
        "initial_list_keys",
        "initial_list_ratio",
        "target_utilisation",
        "late_periods_ratio",
        "wait_warning_seconds",
        "wait_target_seconds",
    ),
)


def _examine(case: Case) -> Finding | None:
    return _at_start(case) or _after_restart(case) or _late_period(case)


def _after_restart(case: Case) -> Finding | None:
    """Find restarts together with a queue that contains nearly every object."""
    limits = case.thresholds
    listed = [(controller, _objects_of(case, controller)) for controller in case.signals.controllers]
    deep = [
        controller
        for controller, objects in listed
        if objects
        and controller.depth_peak.at_least(max(limits.initial_list_keys, limits.initial_list_ratio * objects))
    ]
    if not deep or not case.signals.process.restarts.at_least(1.0):
        return None
    controller = max(deep, key=lambda controller: controller.depth_peak.or_else(0.0))
    return finding(
        case,
        _PAGE,
        severity=case.harm,
        confidence=Confidence.MEDIUM,
        summary="The operator restarted and its queue contains nearly every object, as after every start.",
        shown=(
            evidence("restarts", case.signals.process.restarts),
            evidence(f"objects of {controller.controller} waiting, peak", controller.depth_peak),
            evidence("queue wait, mean", controller.queue_wait_seconds_mean),
        ),
        checks=(check("Is it a load of real changes?", f"{_objects_of(case, controller):.0f} objects exist"),),
        next_steps=("find out why the operator restarts (kubectl describe pod: last state, exit code)",),
        subject=controller.controller,
        lost_seconds=case.backlog_key_seconds,
    )


def _objects_of(case: Case, controller: ControllerSignals) -> float:
    """Objects that a controller lists: its own kind where that is known, else all."""
    objects = case.signals.demand.objects
    own = objects.get(controller.controller)
    return sum(count.or_else(0.0) for count in objects.values()) if own is None else own.or_else(0.0)


def _late_period(case: Case) -> Finding | None:
    """Find objects that are reconciled later than their period while no key waits for a worker."""
    period, limits = case.signals.demand.resync_seconds.value, case.thresholds
    if not period or case.backlogged:
        return None
    for controller in case.signals.controllers:
        objects = case.signals.demand.objects.get(controller.controller)
        done = controller.reconciles_per_second.value
        if objects is None or not done or controller.utilisation.at_least(limits.target_utilisation):
            continue
        expected = objects.or_else(0.0) / period
        if expected <= (1.0 + limits.late_periods_ratio) * done:
            continue
        return finding(
            case,
            _PAGE,
            title="Periodic reconciles come late",
            confidence=Confidence.MEDIUM,
            summary=(
                f"Each object of {controller.controller} should be reconciled every {period:g} s, which is "
                f"{expected:.3g} a second; only {done:.3g} a second are, and the queue does not show the rest."
            ),
            shown=(
                evidence("objects", objects),
                evidence("reconciles", controller.reconciles_per_second),
                evidence("reconcile workers busy", controller.utilisation),
                evidence("results that ask for a timer", controller.requeue_after_ratio),
            ),
            checks=(check("Do objects wait for a reconcile worker?", "no true backlog was seen"),),
            next_steps=("set a longer period, or look for a rate limit in the operator's own queue",),
            subject=controller.controller,
            lost_seconds=case.lost_seconds,
        )
    return None


def _at_start(case: Case) -> Finding | None:
    if case.episode.kind is not EpisodeKind.STARTUP:
        return None
    fewest = case.thresholds.initial_list_keys
    found = [
        (controller, depth)
        for controller in case.signals.controllers
        if (depth := controller.depth_at(PRIORITY_INITIAL_LIST)) is not None and depth.peak.at_least(fewest)
    ]
    if not found:
        return None
    controller, depth = max(found, key=lambda pair: pair[1].peak.or_else(0.0))
    return finding(
        case,
        _PAGE,
        severity=case.harm,
        summary="The operator had just started: every object entered the queue immediately and was processed.",
        shown=(
            evidence(f"objects of {controller.controller} waiting at priority -100, peak", depth.peak),
            evidence("queue wait, mean", controller.queue_wait_seconds_mean),
            evidence("time since the process start", case.signals.process.uptime_seconds),
            evidence("time of one reconcile, mean", controller.work_seconds_mean),
        ),
        checks=(
            check(
                "Is it a load of real changes?",
                "the objects waited at priority -100, which only the initial list and resyncs get",
            ),
        ),
        next_steps=("find out why the operator restarted (kubectl describe pod: last state, exit code)",),
        subject=controller.controller,
        lost_seconds=case.backlog_key_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    demand, main = case.signals.demand, get_main_controller(case)
    period = demand.resync_seconds.value
    rate_is_known = main is not None and main.reconciles_per_second.known
    if period and demand.objects and not (rate_is_known and case.waiting_is_known):
        count = sum(objects.or_else(0.0) for objects in demand.objects.values())
        reason = (
            f"{count:.0f} objects every {period:g} s are {count / period:.3g} reconciles a second without any change"
        )
        return Candidate(_PAGE.code, EVEN, reason, name_figures(case, "reconciles_per_second", "utilisation"))
    if case.signals.process.restarts.at_least(1.0) and not case.waiting_is_short:
        reason = "after a restart every object enters the queue"
        return Candidate(_PAGE.code, LIKELY, reason, name_figures(case, "depth_max"))
    return None


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator had just started and reconciled every object",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=110,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the initial list drains by itself; judge the setting under load",
)
