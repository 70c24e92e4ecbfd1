"""Load without changes: the initial list after a start, and periodic resyncs."""

import msgspec

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, Candidate, Support, get_main_controller, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.findings.operator_fails import READ_PREVIOUS_LOG
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.finding import Check, Confidence, Finding, FindingCode
from advisor.model.formatting import format_age, format_value
from advisor.model.signals import ControllerSignals, EpisodeKind

_PAGE = Page(
    code=FindingCode.RESYNC_LOAD,
    title="A restart or resync has queued every object",
    decisions=(Decision("All keys queued after a start", "find out why it restarted"),),
    meaning=(
        "After a start or a change of leader every object enters the queue immediately (at priority -100 from KubeRay "
        "1.7), and the queue's depth equals the number of objects. It drains by itself. Objects that change meanwhile "
        "go first on the priority queue and last on the classic one. A start with changed settings is a rollout, and "
        "no warning unless its initial list takes more than two minutes. Objects that were reconciled together come "
        "back together after each period, which is 300 s for RayClusters."
    ),
    condition=(
        "A start-up episode in which many keys wait at priority -100; restarts together with a queue that contains "
        "nearly every object; waits with hardly a write, after a start or while all RayClusters are reconciled "
        "together; a backlog although workers are partly idle, where the periodic load (objects / period) is most of "
        "the reconciles; or a periodic load above the rate of reconciles although no key waits for a worker."
    ),
    refuted_by="Writes or reconciles that only real changes explain; workers that are never idle between two resyncs.",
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
    started = _at_start(case) or _after_restart(case)
    if started is None:
        return _with_each_period(case) or _late_period(case)
    if not case.episode.is_rollout or case.signals.process.restarts.at_least(1.0):
        return started
    return msgspec.structs.replace(
        started,
        title="New settings were rolled out",
        summary="The operator started with changed settings and reconciles every object once, as after every start.",
        next_steps=(),
    )


def describe_idle_start(case: Case, seconds: float) -> Finding:
    """Return the finding for requests that were late only because a new process had not begun to reconcile."""
    return finding(
        case,
        _PAGE,
        summary=(
            f"After its restart, the operator reconciled nothing for at least {format_age(seconds)}: "
            "a new process first waits for the leader lease, and lists all objects."
        ),
        shown=(),
        next_steps=(
            "unless it was a planned rollout, find out why the operator restarted",
            READ_PREVIOUS_LOG,
        ),
    )


def _after_restart(case: Case) -> Finding | None:
    """Find restarts together with a queue that contains nearly every object."""
    deep = [controller for controller in case.signals.controllers if _works_off_initial_list(case, controller)]
    if not deep:
        return None
    controller = max(deep, key=lambda controller: controller.depth_peak.or_else(0.0))
    return finding(
        case,
        _PAGE,
        severity=case.harm,
        confidence=Confidence.MEDIUM,
        summary="The operator restarted and every object entered its queue, as after every start.",
        shown=(
            evidence("restarts", case.signals.process.restarts),
            evidence(f"objects of {controller.controller} waiting, peak", controller.depth_peak),
            evidence("queue wait, mean", controller.queue_wait_seconds_mean),
        ),
        checks=(_check_changes(case, controller, f"{case.count_objects(controller) or 0.0:.0f} objects exist"),),
        next_steps=(READ_PREVIOUS_LOG,),
        subject=controller.controller,
        lost_seconds=max(case.backlog_key_seconds, controller.waiting_key_seconds.or_else(0.0)),
    )


def _works_off_initial_list(case: Case, controller: ControllerSignals) -> bool:
    """Whether nearly every object is queued after a restart, or samples show such a wave just after a start."""
    if causes.has_just_started(case) and causes.is_wave_without_writes(case, controller):
        return True
    has_restarted = case.episode.is_rollout or case.signals.process.restarts.at_least(1.0)
    objects = case.count_objects(controller)
    if not has_restarted or not objects:
        return False
    min_keys = max(case.thresholds.initial_list_keys, case.thresholds.initial_list_ratio * objects)
    return controller.depth_peak.at_least(min_keys)


def _check_changes(case: Case, controller: ControllerSignals, otherwise: str) -> Check:
    count = controller.reconciles.or_else(0.0)
    is_shown = causes.is_wave_without_writes(case, controller)
    answer = f"{count:.0f} reconciles made hardly a write" if is_shown else otherwise
    return check("Is it a load of real changes?", answer)


def _with_each_period(case: Case) -> Finding | None:
    """Find a backlog that returns with each resync."""
    found = [controller for controller in case.signals.controllers if causes.is_periodic_backlog(case, controller)]
    if not found:
        return None
    worst = max(found, key=lambda controller: controller.waiting_key_seconds.or_else(0.0))
    period = format_value(causes.get_period_seconds(case, worst) or 0.0, "seconds")
    default = "" if case.signals.demand.resync_seconds.known else " (KubeRay's default)"
    count = f"{objects:.0f} " if (objects := case.count_objects(worst)) else ""
    return finding(
        case,
        _PAGE,
        title="A backlog returns with each periodic resync",
        severity=case.harm_of(worst),
        confidence=Confidence.MEDIUM,
        summary=(
            f"Every {period}{default} all {count}objects of {worst.controller} enter the queue without "
            "a change, and real changes wait behind them. In between the reconcile workers are idle."
        ),
        shown=(
            evidence(f"objects of {worst.controller} waiting, peak", worst.depth_peak),
            evidence(f"queue wait of {worst.controller}, mean", worst.queue_wait_seconds_mean),
            evidence(f"reconcile workers of {worst.controller} busy", worst.utilisation),
            evidence(f"reconciles of {worst.controller}", worst.reconciles_per_second),
        ),
        checks=(_check_changes(case, worst, "objects / period explains the load"),),
        next_steps=(
            "set a longer resync period, or, if your release has no priority queue, upgrade to one that has",
            "if the period has to stay, more reconcile workers shorten each backlog",
        ),
        subject=worst.controller,
        lost_seconds=worst.waiting_key_seconds.or_else(0.0),
    )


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
        next_steps=("find out why the operator restarted: kubectl describe pod, and kubectl logs --previous",),
        subject=controller.controller,
        lost_seconds=case.backlog_key_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    demand, main = case.signals.demand, get_main_controller(case)
    period = demand.resync_seconds.value
    for controller in case.served:
        if causes.is_periodic_backlog(case, controller) is None:
            return _suspect_backlog(case, controller)
    rate_is_known = main is not None and main.reconciles_per_second.known
    if period and demand.objects and not (rate_is_known and case.waiting_is_known):
        count = case.all_objects
        reason = (
            f"{count:.0f} objects every {period:g} s are {count / period:.3g} reconciles a second without any change"
        )
        figures = name_figures(case, "reconciles_per_second", "utilisation")
        return Candidate(_PAGE.code, EVEN, reason, figures, Support.SETTING)
    if case.signals.process.restarts.at_least(1.0) and not case.waiting_is_short and case.may_be_loaded:
        reason = "after a restart every object enters the queue"
        return Candidate(_PAGE.code, LIKELY, reason, name_figures(case, "depth_max"))
    return None


def _suspect_backlog(case: Case, controller: ControllerSignals) -> Candidate:
    """Return the candidate for a backlog that may be a resync, with the figures that decide."""
    name, period = controller.controller, causes.get_period_seconds(case, controller)
    figures = []
    if period:
        reason = (
            f"objects of {name} are reconciled every {period:g} s without a change, and may all come at the same time"
        )
    else:
        reason = f"the queue of {name} comes in waves, as when all objects are reconciled periodically without a change"
        figures.append("demand.resync_seconds")
    if not case.count_objects(controller):
        figures.append(f"demand.objects.{name}")
    figures += [f"controllers.{name}.{figure}" for figure in ("utilisation", "reconciles_per_second", "depth_max")]
    return Candidate(_PAGE.code, LIKELY, reason, tuple(figures))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="a restart or resync had queued every object",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=110,
    has_own_setting=True,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the load of a start or a resync drains by itself; judge the setting under a load of changes",
    is_about_waits=True,
)
