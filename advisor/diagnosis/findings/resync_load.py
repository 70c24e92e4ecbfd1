"""Load without changes: the initial list after a start, and periodic resyncs."""

import math

import msgspec

from advisor.diagnosis.candidates import EVEN, LIKELY, Candidate, Support, get_main_controller, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.findings.operator_fails import READ_PREVIOUS_LOG
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import DEFAULT_RESYNC_SECONDS, LEASE_WRITES_PER_SECOND, PRIORITY_INITIAL_LIST
from advisor.model.finding import Check, Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.signals import ControllerSignals, EpisodeKind

_PAGE = Page(
    code=FindingCode.RESYNC_LOAD,
    title="The initial list is being processed",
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
_MIN_RESYNC_SHARE = 0.6
"""Share of the reconciles from which the resync, and not the changes, is the load."""
_MAX_DRAINING_UTILISATION = 0.9
"""Busy share of the workers up to which a backlog is gone before the next resync."""
_MAX_WRITES_PER_RECONCILE = 0.2
"""A change makes about one write for each reconcile, or more; a resync makes none."""
_MIN_WAVE_SHARE = 0.5
"""Share of all objects from which they come together; waves spread out over the periods."""
_MIN_WAVE_RATE = 1.3
"""Factor by which the reconciles of a wave are more frequent than those of an evenly spread resync."""
_START_SECONDS = 60.0
"""Longest usual time from a process start to its initial list: the election, and filling the caches."""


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


def _after_restart(case: Case) -> Finding | None:
    """Find restarts together with a queue that contains nearly every object."""
    limits = case.thresholds
    has_restarted = case.episode.is_rollout or case.signals.process.restarts.at_least(1.0)

    def is_listed(controller: ControllerSignals) -> bool:
        objects = case.count_objects(controller)
        fewest = max(limits.initial_list_keys, limits.initial_list_ratio * objects) if objects else math.inf
        is_deep = has_restarted and controller.depth_peak.at_least(fewest)
        return is_deep or (_has_just_started(case) and _is_wave_without_writes(case, controller))

    deep = list(filter(is_listed, case.signals.controllers))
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


def is_periodic_backlog(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether keys wait for a resync that is over before the next one; None if the facts leave that open."""
    if _is_wave_without_writes(case, controller):
        return True
    if not case.has_backlog(controller) or case.harm_of(controller) is Severity.INFO:
        return False
    is_stated, is_facts = case.signals.demand.resync_seconds.known, case.scrapes is None and not case.is_excerpt
    busy = controller.utilisation.value or _estimate_resync_utilisation(case, controller)
    if not (is_stated or is_facts) or (busy or 0.0) >= _MAX_DRAINING_UTILISATION:
        return False
    is_resync = _is_most_of_the_load(case, controller) if is_stated else _may_be_resync(case, controller)
    if is_resync is False or (is_resync and busy is not None):
        return is_resync
    is_excluded = case.signals.demand.items_in_burst.known or controller.depth_trend_per_second.or_else(0.0) > 0.0
    return None if is_facts and not is_excluded else False


def _get_period_seconds(case: Case, controller: ControllerSignals) -> float | None:
    """Return the stated period, or else KubeRay's default, which no series shows."""
    has_default = case.signals.profile.is_kuberay and controller.controller == "raycluster"
    return case.signals.demand.resync_seconds.value or (DEFAULT_RESYNC_SECONDS if has_default else None)


def _estimate_resync_utilisation(case: Case, controller: ControllerSignals) -> float | None:
    """Return the share of the workers' time that one reconcile of each object in each period takes."""
    period, objects = _get_period_seconds(case, controller), case.count_objects(controller)
    work, workers = controller.work_seconds_mean.value, controller.max_concurrent_reconciles.value
    return objects / period * work / workers if period and objects and work and workers else None


def _is_most_of_the_load(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether objects / period explains the reconciles; None if a figure is missing."""
    period, objects = _get_period_seconds(case, controller), case.count_objects(controller)
    rate = controller.reconciles_per_second.value
    if not period:
        return None
    if not objects:  # there are at least as many as were queued together
        is_stated = case.signals.demand.resync_seconds.known
        return (
            True if is_stated and rate and controller.depth_peak.at_least(_MIN_RESYNC_SHARE * rate * period) else None
        )
    if rate is None:
        return controller.depth_peak.at_least(case.thresholds.initial_list_ratio * objects) or None
    return _MIN_RESYNC_SHARE * rate <= objects / period <= rate / _MIN_RESYNC_SHARE


def _may_be_resync(case: Case, controller: ControllerSignals) -> bool | None:
    """Judge facts that state no period: only a queue that comes in waves points to a resync."""
    period, rate = _get_period_seconds(case, controller), controller.reconciles_per_second.value
    objects = case.count_objects(controller) or (_MIN_RESYNC_SHARE * period * rate if period and rate else None)
    peak, mean = controller.depth_peak.value, controller.depth_mean.or_else(0.0)
    has_few_writes = _has_few_writes(case)
    if period and (has_few_writes is False or controller.api_calls_per_reconcile.at_least(1.0)):
        return False
    if _is_most_of_the_load(case, controller) is False or (peak or mean) < case.thresholds.initial_list_keys:
        return False
    if objects and peak:
        is_proven = rate is not None and _is_most_of_the_load(case, controller)
        return peak >= _MIN_WAVE_SHARE * objects and (is_proven or None)
    # A queue that fills at once and drains evenly is half as deep as its peak, on average.
    is_often_empty = 0.0 < mean < 0.5 * case.thresholds.target_utilisation * (peak or 0.0)
    return None if is_often_empty or controller.utilisation.below(_MAX_DRAINING_UTILISATION) else False


def _has_few_writes(case: Case) -> bool | None:
    """Whether hardly any reconcile wrote; None if the writes or the reconciles are unknown."""
    rate = case.signals.client.write_requests_per_second.value
    if rate is None or not case.reconciles:
        return None
    seconds = case.signals.window.seconds
    writes = max(0.0, rate - LEASE_WRITES_PER_SECOND) * seconds
    # A few slow writes, such as the Pods of one large cluster, can take more time than many quick reconciles.
    write_seconds = writes * case.signals.client.request_seconds_mean.or_else(0.0)
    is_quick = write_seconds <= (1.0 - _MIN_RESYNC_SHARE) * case.busy_seconds
    return is_quick and writes <= _MAX_WRITES_PER_RECONCILE * case.reconciles


def _has_just_started(case: Case) -> bool:
    """Whether the process started in the episode or shortly before."""
    return case.signals.process.uptime_seconds.below(case.signals.window.seconds + _START_SECONDS)


def _is_wave_without_writes(case: Case, controller: ControllerSignals) -> bool:
    """Whether samples show that keys waited while each object was reconciled once, with hardly a write."""
    if case.scrapes is None or case.harm_of(controller) is Severity.INFO or not _has_few_writes(case):
        return False
    if controller.controller in case.signals.profile.external_callers:
        return False  # polls do not write either
    period, seconds = _get_period_seconds(case, controller), case.signals.window.seconds
    # A short wave can fall between two scrapes, so the depth need not show it.
    keys = controller.reconciles.or_else(0.0) + controller.depth_end.or_else(0.0)
    objects = case.count_objects(controller)
    if keys < case.thresholds.initial_list_keys:
        return False
    if not period or not objects:  # only the time points to a resync
        uptime = case.signals.process.uptime_seconds.value
        is_due = bool(period and uptime and uptime % period < seconds + _START_SECONDS)
        return seconds < (period or DEFAULT_RESYNC_SECONDS) and (is_due or _has_just_started(case))
    busy = _estimate_resync_utilisation(case, controller) or 0.0
    if busy >= _MAX_DRAINING_UTILISATION or _MIN_RESYNC_SHARE * keys > objects * math.ceil(seconds / period):
        return False
    return (
        keys >= objects * max(_MIN_WAVE_SHARE, _MIN_WAVE_RATE * seconds / period)
        or controller.depth_peak.at_least(_MIN_WAVE_SHARE * objects)
        # The keys of a wave wait for half of its time on average.
        or controller.queue_wait_seconds_mean.at_least(_MIN_WAVE_SHARE * busy * period / 2.0)
    )


def _check_changes(case: Case, controller: ControllerSignals, otherwise: str) -> Check:
    count = controller.reconciles.or_else(0.0)
    is_shown = _is_wave_without_writes(case, controller)
    answer = f"{count:.0f} reconciles made hardly a write" if is_shown else otherwise
    return check("Is it a load of real changes?", answer)


def _with_each_period(case: Case) -> Finding | None:
    """Find a backlog that returns with each resync."""
    found = [controller for controller in case.signals.controllers if is_periodic_backlog(case, controller)]
    if not found:
        return None
    worst = max(found, key=lambda controller: controller.waiting_key_seconds.or_else(0.0))
    period = format_value(_get_period_seconds(case, worst) or 0.0, "seconds")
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
            "set a longer resync period, or use a release with the priority queue, which takes real changes first",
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
        if is_periodic_backlog(case, controller) is None:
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
    name, period = controller.controller, _get_period_seconds(case, controller)
    figures = (
        *(() if period else ("demand.resync_seconds",)),
        *(() if case.count_objects(controller) else (f"demand.objects.{name}",)),
        *(f"controllers.{name}.{figure}" for figure in ("utilisation", "reconciles_per_second", "depth_max")),
    )
    reason = (
        f"objects of {name} are reconciled every {period:g} s without a change, and may all come at the same time"
        if period
        else f"the queue of {name} comes in waves, as when all objects are reconciled periodically without a change"
    )
    return Candidate(_PAGE.code, LIKELY, reason, figures)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator had just started and reconciled every object",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=110,
    has_own_setting=True,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the load of a start or a resync drains by itself; judge the setting under a load of changes",
    is_about_waits=True,
)
