"""Finds a load of objects that have not changed: the initial list after a start, and periodic resyncs.

When the operator starts, it reconciles every existing object once; these objects are the initial list. It also
reconciles each object again after a fixed period, which is 300 s for RayClusters; that is the resync. Either can fill
the work queue, so that the operator looks as if it had too few workers. But such a queue drains by itself.

Suppose that an operator with one worker and 1,000 RayClusters restarts, and that a reconcile takes 0.1 s. All 1,000
objects are queued immediately, and the last of them waits 100 s. A queue with `thresholds.initial_list_ratio` of all
objects after a restart is enough for the finding, if these are at least `thresholds.initial_list_keys` objects. The
objects that were reconciled together also come back together. So every 300 s, the worker is busy for 100 s and then
idle for 200 s, which gives the finding "A backlog returns with each periodic resync".

An episode gets only one form of the finding, and the initial list comes first. A third form is for resyncs that come
late although workers are free (`_find_late_resyncs`).
"""

import msgspec

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, Candidate, Support, get_main_controller, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.findings.operator_fails import READ_PREVIOUS_LOG
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.finding import Check, Confidence, Finding, FindingCode
from advisor.model.formatting import format_age, format_value
from advisor.model.signals import ControllerSignals, EpisodeKind, PriorityDepth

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
        "After a start, the queue holds nearly every object, or many objects wait at priority -100. Or the periodic "
        "resync causes most of the reconciles, and makes objects wait although the workers are idle in between. Or the "
        "resync needs more reconciles than the controller runs."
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
    """Return the finding for the initial list after a start or, failing that, for a periodic resync; otherwise None.

    If the operator started because its settings were changed, and did not restart otherwise, nothing went wrong. The
    finding for the initial list then has the title "New settings were rolled out" and no instructions, but keeps its
    severity. A finding for a resync is never changed in this way.

    Of the two findings for a resync, a returning backlog comes before resyncs that are late.
    """
    initial_list = _find_initial_list_by_priority(case) or _find_initial_list_by_size(case)
    if initial_list is None:
        return _find_periodic_backlog(case) or _find_late_resyncs(case)

    has_restarted = case.signals.process.restarts.at_least(1.0)
    if has_restarted or not case.episode.is_rollout:
        return initial_list
    return msgspec.structs.replace(
        initial_list,
        title="New settings were rolled out",
        summary="The operator started with changed settings and reconciles every object once, as after every start.",
        next_steps=(),
    )


def _find_initial_list_by_priority(case: Case) -> Finding | None:
    """Return the finding if many objects waited at priority -100 during the operator's start-up; else None.

    At least `thresholds.initial_list_keys` objects must have waited at the same time in the queue of one controller;
    controllers are not added up. Only objects that are queued without a change get that priority. The queue of KubeRay
    before 1.7 has no priorities, so it always gives None. If several controllers qualify, the finding is about the one
    with the most such objects.
    """
    if case.episode.kind is not EpisodeKind.STARTUP:
        return None
    initial_lists: list[tuple[ControllerSignals, PriorityDepth]] = []
    for controller in case.signals.controllers:
        depth = controller.depth_at(PRIORITY_INITIAL_LIST)
        if depth is not None and depth.peak.at_least(case.thresholds.initial_list_keys):
            initial_lists.append((controller, depth))
    if not initial_lists:
        return None

    deepest, depth = max(initial_lists, key=lambda pair: pair[1].peak.or_else(0.0))
    return finding(
        case,
        _PAGE,
        severity=case.harm,
        summary="The operator had just started: every object entered the queue immediately and was processed.",
        shown=(
            evidence(f"objects of {deepest.controller} waiting at priority -100, peak", depth.peak),
            evidence("queue wait, mean", deepest.queue_wait_seconds_mean),
            evidence("time since the process start", case.signals.process.uptime_seconds),
            evidence("time of one reconcile, mean", deepest.work_seconds_mean),
        ),
        checks=(
            check(
                "Is it a load of real changes?",
                "the objects waited at priority -100, which only the initial list and resyncs get",
            ),
        ),
        next_steps=("find out why the operator restarted: kubectl describe pod, and kubectl logs --previous",),
        subject=deepest.controller,
        lost_seconds=case.backlog_key_seconds,
    )


def _find_initial_list_by_size(case: Case) -> Finding | None:
    """Return the finding if a controller reconciles about all its objects just after a start; otherwise None.

    `_has_initial_list` has the condition. It needs no priorities in the work queue. But real changes could give a
    similar queue, so the confidence is only medium. If several controllers qualify, the finding is about the one with
    the deepest queue.
    """
    controllers = [controller for controller in case.signals.controllers if _has_initial_list(case, controller)]
    if not controllers:
        return None
    deepest = max(controllers, key=lambda controller: controller.depth_peak.or_else(0.0))
    object_count = case.count_objects(deepest) or 0.0
    return finding(
        case,
        _PAGE,
        severity=case.harm,
        confidence=Confidence.MEDIUM,
        summary="The operator restarted and every object entered its queue, as after every start.",
        shown=(
            evidence("restarts", case.signals.process.restarts),
            evidence(f"objects of {deepest.controller} waiting, peak", deepest.depth_peak),
            evidence("queue wait, mean", deepest.queue_wait_seconds_mean),
        ),
        checks=(_check_real_changes(case, deepest, default_answer=f"{object_count:.0f} objects exist"),),
        next_steps=(READ_PREVIOUS_LOG,),
        subject=deepest.controller,
        lost_seconds=max(case.backlog_key_seconds, deepest.waiting_key_seconds.or_else(0.0)),
    )


def _has_initial_list(case: Case, controller: ControllerSignals) -> bool:
    """Whether a controller is reconciling all its existing objects because the operator has started.

    Either of two signs is enough. The first is that the process started during the episode or just before it
    (`causes.has_just_started`), and samples of the metrics show that objects wait while many reconciles make hardly a
    write (`causes.is_wave_without_writes`). The second is that the operator was restarted or rolled out, and the
    controller's queue at its peak held at least `thresholds.initial_list_ratio` of the objects, and at least
    `thresholds.initial_list_keys`. The second sign needs the number of objects to be known.
    """
    if causes.has_just_started(case) and causes.is_wave_without_writes(case, controller):
        return True
    has_new_process = case.episode.is_rollout or case.signals.process.restarts.at_least(1.0)
    object_count = case.count_objects(controller)
    if not has_new_process or not object_count:
        return False
    min_keys = max(case.thresholds.initial_list_keys, case.thresholds.initial_list_ratio * object_count)
    return controller.depth_peak.at_least(min_keys)


def _check_real_changes(case: Case, controller: ControllerSignals, *, default_answer: str) -> Check:
    """Return the check that a controller's load does not come from real changes of its objects. It always passes.

    If samples show that the reconciles made hardly a write, the answer says so. Otherwise it is `default_answer`.
    """
    question = "Is it a load of real changes?"
    if causes.is_wave_without_writes(case, controller):
        return check(question, f"{controller.reconciles.or_else(0.0):.0f} reconciles made hardly a write")
    return check(question, default_answer)


def _find_periodic_backlog(case: Case) -> Finding | None:
    """Return the finding if each periodic resync causes a backlog that is gone before the next resync; else None.

    The result is also None if the figures leave this open, or if the waits in that backlog are too short for a warning
    (`causes.is_periodic_backlog`). If several controllers have such a backlog, the finding is about the controller
    whose objects waited longest in total.
    """
    controllers = [
        controller for controller in case.signals.controllers if causes.is_periodic_backlog(case, controller)
    ]
    if not controllers:
        return None
    worst = max(controllers, key=lambda controller: controller.waiting_key_seconds.or_else(0.0))

    period = format_value(causes.get_period_seconds(case, worst) or 0.0, "seconds")
    if not case.signals.demand.resync_seconds.known:
        period += " (KubeRay's default)"
    object_count = case.count_objects(worst)
    all_objects = f"all {object_count:.0f} objects" if object_count else "all objects"
    return finding(
        case,
        _PAGE,
        title="A backlog returns with each periodic resync",
        severity=case.harm_of(worst),
        confidence=Confidence.MEDIUM,
        summary=(
            f"Every {period} {all_objects} of {worst.controller} enter the queue without "
            "a change, and real changes wait behind them. In between the reconcile workers are idle."
        ),
        shown=(
            evidence(f"objects of {worst.controller} waiting, peak", worst.depth_peak),
            evidence(f"queue wait of {worst.controller}, mean", worst.queue_wait_seconds_mean),
            evidence(f"reconcile workers of {worst.controller} busy", worst.utilisation),
            evidence(f"reconciles of {worst.controller}", worst.reconciles_per_second),
        ),
        checks=(_check_real_changes(case, worst, default_answer="objects / period explains the load"),),
        next_steps=(
            "set a longer resync period, or, if your release has no priority queue, upgrade to one that has",
            "if the period has to stay, more reconcile workers shorten each backlog",
        ),
        subject=worst.controller,
        lost_seconds=worst.waiting_key_seconds.or_else(0.0),
    )


def _find_late_resyncs(case: Case) -> Finding | None:
    """Return a warning if objects are reconciled less often than their resync period demands, despite free workers.

    For example, 6,000 objects with a period of 60 s need 100 reconciles a second. The finding is made if the needed
    rate is more than `thresholds.late_periods_ratio` above the real rate. Otherwise the result is None.

    The result is also None if the period is not stated, or if objects of any controller wait for a worker. A controller
    is passed over if its workers are at least `thresholds.target_utilisation` busy, if it reconciles nothing, or if its
    objects or reconciles are not counted. If several controllers are late, the finding is about the first of them.
    """
    period_seconds = case.signals.demand.resync_seconds.value
    if not period_seconds or case.backlogged:
        return None
    for controller in case.signals.controllers:
        object_count = case.signals.demand.objects.get(controller.controller)
        real_rate = controller.reconciles_per_second.value
        are_workers_mostly_busy = controller.utilisation.at_least(case.thresholds.target_utilisation)
        if object_count is None or not real_rate or are_workers_mostly_busy:
            continue
        needed_rate = object_count.or_else(0.0) / period_seconds
        is_keeping_up = needed_rate <= (1.0 + case.thresholds.late_periods_ratio) * real_rate
        if is_keeping_up:
            continue
        return finding(
            case,
            _PAGE,
            title="Periodic reconciles come late",
            confidence=Confidence.MEDIUM,
            summary=(
                f"Each object of {controller.controller} should be reconciled every {period_seconds:g} s, which is "
                f"{needed_rate:.3g} a second; only {real_rate:.3g} a second are, and the queue does not show the rest."
            ),
            shown=(
                evidence("objects", object_count),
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


def describe_idle_start(case: Case, seconds: float) -> Finding:
    """Return the warning for jobs or clusters that were late because a restarted operator had not begun to reconcile.

    `seconds` is the time for which the new process reconciled nothing. The caller has already decided that this is the
    cause, so nothing is checked here.
    """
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


def describe_handover(case: Case, seconds: float) -> Finding:
    """Return the finding for requests that were late only because a rollout paused the operator for ``seconds``."""
    return finding(
        case,
        _PAGE,
        summary=(
            f"During the rollout, nothing was reconciled for up to {format_age(seconds)}: "
            "a new process first waits for the leader lease, and lists all objects."
        ),
        shown=(),
        next_steps=("roll out changes that can wait at a time when few jobs arrive",),
    )


def _suspect(case: Case) -> Candidate | None:
    """Return a resync or a restart as a possible cause. The first of these rules that applies decides.

    1. A controller has a backlog, and the figures leave open whether a resync causes it: weight LIKELY. Only a facts
       file can leave that open.
    2. A resync period and the number of objects are stated, but the rate of reconciles or the queue wait is unknown:
       EVEN.
    3. The operator has restarted, and the queue wait is not known to be short: LIKELY. This rule does not apply if the
       operator seems idle, or is known to have few objects (`Case.may_be_loaded`).
    4. Otherwise: None.
    """
    for controller in case.served:
        is_left_open = causes.is_periodic_backlog(case, controller) is None
        if is_left_open:
            return _suspect_periodic_backlog(case, controller)

    demand = case.signals.demand
    period_seconds = demand.resync_seconds.value
    main_controller = get_main_controller(case)
    is_rate_known = main_controller is not None and main_controller.reconciles_per_second.known
    can_figures_decide = is_rate_known and case.waiting_is_known
    if period_seconds and demand.objects and not can_figures_decide:
        resync_rate = case.all_objects / period_seconds
        reason = (
            f"{case.all_objects:.0f} objects every {period_seconds:g} s "
            f"are {resync_rate:.3g} reconciles a second without any change"
        )
        deciding_figures = name_figures(case, "reconciles_per_second", "utilisation")
        return Candidate(_PAGE.code, EVEN, reason, deciding_figures, Support.SETTING)

    has_restarted = case.signals.process.restarts.at_least(1.0)
    if has_restarted and not case.waiting_is_short and case.may_be_loaded:
        reason = "after a restart every object enters the queue"
        return Candidate(_PAGE.code, LIKELY, reason, name_figures(case, "depth_max"))
    return None


def _suspect_periodic_backlog(case: Case, controller: ControllerSignals) -> Candidate:
    """Return a periodic resync as the likely cause of a controller's backlog, with the figures that would decide.

    The resync period and the number of objects are the first of these figures, but each only if it is unknown. For
    KubeRay's RayCluster controller, the default period counts as known.
    """
    name = controller.controller
    period_seconds = causes.get_period_seconds(case, controller)
    deciding_figures = []
    if period_seconds:
        reason = (
            f"objects of {name} are reconciled every {period_seconds:g} s without a change, "
            "and may all come at the same time"
        )
    else:
        reason = f"the queue of {name} comes in waves, as when all objects are reconciled periodically without a change"
        deciding_figures.append("demand.resync_seconds")
    if not case.count_objects(controller):
        deciding_figures.append(f"demand.objects.{name}")
    for figure in ("utilisation", "reconciles_per_second", "depth_max"):
        deciding_figures.append(f"controllers.{name}.{figure}")
    return Candidate(_PAGE.code, LIKELY, reason, tuple(deciding_figures))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="a restart or resync had queued every object",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=110,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the load of a start or a resync drains by itself; judge the setting under a load of changes",
    is_about_waits=True,
)
