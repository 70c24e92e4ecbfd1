"""Whether objects wait because of a wave of reconciles that change nothing: a periodic resync, or the initial list.

KubeRay reconciles each RayCluster again every 300 s even if nothing has changed, which is the resync. A new operator
process reconciles all existing objects once, which is the initial list. In both cases, many objects can be queued at
the same time. Such a wave drains by itself, and so is no reason for more workers.

Suppose that 1,000 RayClusters are resynced every 300 s, a reconcile takes 0.06 s, and there is one worker. The wave
takes 60 s, so the average object waits 30 s, which looks alarming. But the worker is busy for only 20% of the period.
With 5,000 RayClusters, the worker would be busy all the time. The queue would never drain, and that is a real shortage.
The limit is `_MAX_DRAINING_UTILISATION` of the workers' time.

Sampled metrics show a wave as many reconciles with hardly a write. Facts, which are single figures without a course
over time, show it as a rate of reconciles close to objects / period, with workers that are not always busy.
"""

import math

from advisor.diagnosis.case import Case
from advisor.knowledge.defaults import DEFAULT_RESYNC_SECONDS, LEASE_WRITES_PER_SECOND
from advisor.model.finding import Severity
from advisor.model.formatting import format_value
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.signals import ControllerSignals

_MIN_RESYNC_SHARE = 0.6
"""The periodic resync counts as the operator's load if it explains at least this share of a controller's reconciles.
Where two rates are compared, the measured rate must in turn be at least this share of the resync's rate. Writes may
take at most the remaining share of the workers' busy time. The value is assumed, as one that is clearly above a
half."""
_MAX_DRAINING_UTILISATION = 0.9
"""If the workers are busy for less than this share of the time, the backlog of one resync is gone before the next
resync comes. From this share, the resync counts as filling the workers of its controller. The value is assumed, as one
that is just below 100%."""
_MAX_WRITES_PER_RECONCILE = 0.2
"""With at most this many writes for each reconcile, the reconciles are taken to change nothing, unless these writes
take more of the workers' busy time than `_MIN_RESYNC_SHARE` leaves. Renewals of the leader lease are not counted. A
real change makes about one write for each reconcile, or more, and a resync makes none. The value is assumed, as one
between the two."""
_MIN_WAVE_SHARE = 0.5
"""A resync counts as a wave if at least this share of a controller's objects is queued together at the peak. In sampled
metrics, two other signs are enough too: reconciles of this share of the objects that are `_MIN_WAVE_RATE_FACTOR` times
as frequent as an even resync's, or a mean wait of half the time that the workers need for this share of the objects.
The value is assumed. It is well below 1, because a wave spreads out from one period to the next."""
_MIN_WAVE_RATE_FACTOR = 1.3
"""Reconciles count as a wave if they are at least this many times as frequent as those of a resync that is spread
evenly over its period. The keys that were reconciled or are still queued must also number at least `_MIN_WAVE_SHARE` of
the controller's objects. The value is assumed."""


def is_periodic_backlog(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether a controller's objects wait only for a wave of reconciles that change nothing, and that drains by itself.

    True if sampled metrics show such a wave (`is_wave_without_writes`). Otherwise the result is False if no objects
    wait for a worker, if their wait is not worth a warning, or if the workers are at least `_MAX_DRAINING_UTILISATION`
    busy.

    If the user has stated the period of the resync, the result is True if that resync explains most reconciles, and the
    workers are shown to be less than `_MAX_DRAINING_UTILISATION` busy. Without a stated period, only a facts file can
    give True, and it must also show that the queue fills in waves (`_has_waves`).

    None if the input is a facts file that fits a resync, but lacks a figure to prove it. If that file describes a batch
    of new objects or a growing queue, the result is False instead, as it is for any other input that lacks a figure.
    """
    if is_wave_without_writes(case, controller):
        return True
    if not case.has_backlog(controller) or case.harm_of(controller) is Severity.INFO:
        return False

    is_period_stated = case.signals.demand.resync_seconds.known
    is_facts_file = case.scrapes is None and not case.is_excerpt
    if not is_period_stated and not is_facts_file:
        return False
    utilisation = controller.utilisation.value or _estimate_resync_utilisation(case, controller)
    is_too_busy_to_drain = utilisation is not None and utilisation >= _MAX_DRAINING_UTILISATION
    if is_too_busy_to_drain:
        return False

    is_resync = _is_resync_most_of_load(case, controller) if is_period_stated else _has_waves(case, controller)
    if is_resync is False:
        return False
    if is_resync and utilisation is not None:
        return True

    # A figure is missing. The result None makes the report ask for it, which is useful only for a facts file. Even
    # then, the resync is excluded if a batch of new objects explains the backlog, or if the queue grows.
    is_batch = case.signals.demand.items_in_burst.known
    is_growing = controller.depth_trend_per_second.or_else(0.0) > 0.0
    if is_facts_file and not is_batch and not is_growing:
        return None
    return False


def get_period_seconds(case: Case, controller: ControllerSignals) -> float | None:
    """Return after how many seconds a controller reconciles an unchanged object again.

    No metric shows this period. A period that the user has stated applies to every controller. If the user has stated
    none, or 0, the result is KubeRay's default (`DEFAULT_RESYNC_SECONDS`) for the RayCluster controller, and None for
    any other controller.
    """
    stated_seconds = case.signals.demand.resync_seconds.value
    if stated_seconds:
        return stated_seconds
    has_default = case.signals.profile.is_kuberay and controller.controller == "raycluster"
    return DEFAULT_RESYNC_SECONDS if has_default else None


def _estimate_resync_utilisation(case: Case, controller: ControllerSignals) -> float | None:
    """Return the share of the workers' time that the periodic resync needs; None if a figure is missing.

    For example, 1,000 objects of 0.06 s each, every 300 s, need 0.2 of the time of one worker.
    """
    period_seconds = get_period_seconds(case, controller)
    object_count = case.count_objects(controller)
    work_seconds = controller.work_seconds_mean.value
    workers = controller.max_concurrent_reconciles.value
    if not period_seconds or not object_count or not work_seconds or not workers:
        return None
    return object_count / period_seconds * work_seconds / workers


def describe_timer_demand(case: Case) -> str:
    """Return sentences that say how many workers the periodic resync needs, if it alone fills a controller's workers.

    For example, 4,000 objects that take 0.6 s each, every 120 s, need 20 workers. That holds whatever makes a reconcile
    slow. The sentences are about the first controller whose resync needs at least `_MAX_DRAINING_UTILISATION` of its
    workers; an unknown number of workers counts as one. A controller is passed over if the number of its own objects or
    the duration of its reconciles is unknown. Without such a controller, the sentences only say whether the resync is
    most of the load. The result is "" if it is not. Without a stated period, they can only suspect the timers.
    """
    period_seconds = case.signals.demand.resync_seconds.value
    if not period_seconds:
        return _suspect_timers(case)
    for controller in case.signals.controllers:
        objects = case.signals.demand.objects.get(controller.controller)
        work_seconds = controller.work_seconds_mean.value
        workers = controller.max_concurrent_reconciles.value
        if objects is None or not work_seconds:
            continue
        object_count = objects.or_else(0.0)
        needed_workers = object_count * work_seconds / period_seconds
        if needed_workers < _MAX_DRAINING_UTILISATION * (workers or 1.0):
            continue
        decimals = 0 if needed_workers >= 10.0 else 1
        present_workers = "" if workers is None else f", and it has {workers:.0f}"
        return (
            f"The periodic resync of {controller.controller} alone needs {needed_workers:,.{decimals}f} "
            f"reconcile workers ({object_count:,.0f} objects x {format_value(work_seconds, 'seconds')} every "
            f"{period_seconds:g} s){present_workers}. A longer period needs fewer."
        )
    return _describe_timer_share(case, period_seconds)


def _suspect_timers(case: Case) -> str:
    """Say that timers may fill a queue, and ask for their period; "" if the figures do not suggest that.

    They do if most reconciles of a controller with a backlog set a timer, unless a batch explains the backlog or most
    objects are not in it. KubeRay sets a timer in nearly every reconcile, so its share says nothing.
    """
    if case.signals.profile.is_kuberay or case.signals.demand.items_in_burst.known:
        return ""
    for controller in case.signals.controllers:
        has_waits = case.has_backlog(controller) or case.harm_of(controller) is not Severity.INFO
        timer_share = controller.requeue_after_ratio.or_else(0.0)
        are_few_queued = controller.depth_mean.below(_MIN_WAVE_SHARE * (case.count_objects(controller) or 0.0))
        if has_waits and timer_share >= _MIN_RESYNC_SHARE and not are_few_queued:
            return (
                f"{timer_share:.0%} of the reconciles of {controller.controller} set a timer, so timers may be most of "
                "its load, and a longer period would lower that. To see how many reconcile workers they need, state "
                "their period in a facts file (kuberay-advisor docs formats)."
            )
    return ""


def _describe_timer_share(case: Case, period_seconds: float) -> str:
    """Say that the periodic resync causes most reconciles of a controller with a backlog; "" if that is not shown."""
    for controller in case.signals.controllers:
        if case.has_backlog(controller) and _is_resync_most_of_load(case, controller):
            return (
                f"The periodic resync, every {period_seconds:g} s, causes most reconciles of {controller.controller}. "
                "A longer period lowers that load."
            )
    return ""


def _is_resync_most_of_load(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether the periodic resync explains most reconciles of a controller; None if the figures do not say.

    A resync of 3,000 objects every 300 s makes 10 reconciles a second. That explains a measured rate of a similar size:
    the smaller of the two rates must be at least `_MIN_RESYNC_SHARE` of the larger.

    If one of the two rates is missing, the peak of the queue can still give True, but never False. Without the measured
    rate, the peak must be at least `thresholds.initial_list_ratio` of the objects. Without the number of objects, it
    must be at least `_MIN_RESYNC_SHARE` of the reconciles of one period, and the user must have stated that period.
    Without any period, the result is None.
    """
    period_seconds = get_period_seconds(case, controller)
    if not period_seconds:
        return None
    object_count = case.count_objects(controller)
    measured_rate = controller.reconciles_per_second.value
    if object_count and measured_rate is not None:
        resync_rate = object_count / period_seconds
        return _MIN_RESYNC_SHARE * measured_rate <= resync_rate <= measured_rate / _MIN_RESYNC_SHARE

    # One of the two figures is missing, and the peak of the queue can stand in for it. A resync is proven if 80% of all
    # objects were queued together, or 60% of the reconciles of one period. A lower peak does not exclude a resync.
    if object_count:
        is_proven = controller.depth_peak.at_least(case.thresholds.initial_list_ratio * object_count)
    elif measured_rate and case.signals.demand.resync_seconds.known:
        is_proven = controller.depth_peak.at_least(_MIN_RESYNC_SHARE * measured_rate * period_seconds)
    else:
        is_proven = False
    return True if is_proven else None


def _has_waves(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether a controller's queue fills in waves, as from a resync, according to a facts file that states no period.

    True if KubeRay's default period explains most reconciles, and at least `_MIN_WAVE_SHARE` of all objects were queued
    together. So only the RayCluster controller, which has such a default, can give True.

    False if a figure contradicts a resync: a queue of fewer than `thresholds.initial_list_keys` keys, a peak below that
    share of the objects, or a rate of reconciles that does not fit the period. Writes contradict it only for the
    RayCluster controller. If the peak cannot be compared with a number of objects, the result is False unless the queue
    is often empty (its mean is below half of `thresholds.target_utilisation` times its peak) or the workers are less
    than `_MAX_DRAINING_UTILISATION` busy. None if the figures fit a resync without proving it.
    """
    period_seconds = get_period_seconds(case, controller)
    reconciles_per_second = controller.reconciles_per_second.value
    peak_depth = controller.depth_peak.or_else(0.0)
    mean_depth = controller.depth_mean.or_else(0.0)

    # No period is stated, so a known period is KubeRay's default. KubeRay's resync writes nothing.
    has_writes = _has_few_writes(case) is False or controller.api_calls_per_reconcile.at_least(1.0)
    if period_seconds and has_writes:
        return False
    is_most_of_load = _is_resync_most_of_load(case, controller)
    is_queue_shallow = (peak_depth or mean_depth) < case.thresholds.initial_list_keys
    if is_most_of_load is False or is_queue_shallow:
        return False

    object_count = case.count_objects(controller)
    if not object_count and period_seconds and reconciles_per_second:
        # Assume the fewest objects whose resync would still be most of the load.
        object_count = _MIN_RESYNC_SHARE * period_seconds * reconciles_per_second
    if object_count and peak_depth:
        if peak_depth < _MIN_WAVE_SHARE * object_count:
            return False
        is_proven = reconciles_per_second is not None and is_most_of_load is True
        return True if is_proven else None

    # A queue that fills in an instant and then drains evenly is, on average, half as deep as its peak. If the mean is
    # below 70% of that, the queue must be empty for a part of the time, as it is between two waves.
    is_often_empty = 0.0 < mean_depth < case.thresholds.target_utilisation * peak_depth / 2.0
    has_idle_time = controller.utilisation.below(_MAX_DRAINING_UTILISATION)
    return None if is_often_empty or has_idle_time else False


def _has_few_writes(case: Case) -> bool | None:
    """Whether the operator's reconciles hardly write; None if the writes are unknown, or no reconciles are known.

    There may be at most `_MAX_WRITES_PER_RECONCILE` writes for each reconcile, and the writes must leave at least
    `_MIN_RESYNC_SHARE` of the workers' busy time to other work. The renewals of the leader lease are not counted.
    """
    writes_per_second = case.signals.client.write_requests_per_second.value
    if writes_per_second is None or not case.reconciles:
        return None
    write_count = max(0.0, writes_per_second - LEASE_WRITES_PER_SECOND) * case.signals.window.seconds
    # The count alone is not enough. A few slow writes, such as the Pods of one large RayCluster, can take more time
    # than many quick reconciles, and are then what the objects wait for.
    writing_seconds = write_count * case.signals.client.request_seconds_mean.or_else(0.0)
    is_writing_time_short = writing_seconds <= (1.0 - _MIN_RESYNC_SHARE) * case.busy_seconds
    return is_writing_time_short and write_count <= _MAX_WRITES_PER_RECONCILE * case.reconciles


def has_just_started(case: Case) -> bool:
    """Whether the episode has a part of a handover. Facts state only an uptime, so a usual handover is assumed."""
    if case.signals.handovers:
        return True
    return case.signals.process.uptime_seconds.below(case.signals.window.seconds + USUAL_HANDOVER_SECONDS)


def is_wave_without_writes(case: Case, controller: ControllerSignals) -> bool:
    """Whether sampled metrics show that objects waited in a wave of reconciles that hardly wrote, as in a resync.

    There may be at most `_MAX_WRITES_PER_RECONCILE` writes for each reconcile (`_has_few_writes`). The waits must be
    worth a warning, and the wave must have at least `thresholds.initial_list_keys` keys. If the number of objects and
    the period of the resync are known, the resync must explain at least `_MIN_RESYNC_SHARE` of those keys, must need
    less than `_MAX_DRAINING_UTILISATION` of the workers' time, and must have come as a wave. Each of three signs shows
    that. The keys are at least `_MIN_WAVE_SHARE` of the objects, and `_MIN_WAVE_RATE_FACTOR` times as many as an even
    resync would give. Or that share of the objects were queued together. Or the mean wait is at least half of the time
    that the workers need for that share of the objects. If the number of objects or the period is unknown, the episode
    must be shorter than the period, or than `DEFAULT_RESYNC_SECONDS` without one, and come at the time of a start or a
    resync.

    False for single figures such as those of a facts file, for a controller that polls other services, and if the
    operator's writes are unknown.
    """
    if case.scrapes is None or case.harm_of(controller) is Severity.INFO or not _has_few_writes(case):
        return False
    if controller.controller in case.signals.profile.external_callers:
        return False  # its polls of running jobs write nothing either, but they are real load

    # A short wave can fall between two scrapes, so that the depth of the queue never shows it. So the keys of the wave
    # are counted as those that were reconciled, plus those that are still queued.
    key_count = controller.reconciles.or_else(0.0) + controller.depth_end.or_else(0.0)
    if key_count < case.thresholds.initial_list_keys:
        return False
    period_seconds = get_period_seconds(case, controller)
    object_count = case.count_objects(controller)
    if not period_seconds or not object_count:
        return _is_time_for_a_wave(case, period_seconds)

    episode_seconds = case.signals.window.seconds
    utilisation = _estimate_resync_utilisation(case, controller) or 0.0
    max_resync_keys = object_count * math.ceil(episode_seconds / period_seconds)
    is_too_busy_to_drain = utilisation >= _MAX_DRAINING_UTILISATION
    has_much_other_load = max_resync_keys < _MIN_RESYNC_SHARE * key_count
    if is_too_busy_to_drain or has_much_other_load:
        return False

    # The resync is the load. Any of three signs shows that it came as a wave, and was not spread over its period.
    min_share_of_objects = max(_MIN_WAVE_SHARE, _MIN_WAVE_RATE_FACTOR * episode_seconds / period_seconds)
    are_reconciles_dense = key_count >= object_count * min_share_of_objects
    is_queue_deep = controller.depth_peak.at_least(_MIN_WAVE_SHARE * object_count)
    # In the smallest wave, half of the objects are queued together. The average object waits for half of that wave.
    smallest_wave_seconds = _MIN_WAVE_SHARE * utilisation * period_seconds
    is_wait_long = controller.queue_wait_seconds_mean.at_least(smallest_wave_seconds / 2.0)
    return are_reconciles_dense or is_queue_deep or is_wait_long


def _is_time_for_a_wave(case: Case, period_seconds: float | None) -> bool:
    """Whether an episode is shorter than the period of the resync, and lies where a wave of reconciles is expected.

    The first wave follows the start of the process, and the others come whole periods later. The episode fits if such a
    time lies in it, or less than a usual handover before it. Suppose that this is 60 s, and the period is 300 s.
    Then an episode of 40 s fits if it ends 650 s after the start, but not if it ends 800 s after the start. If the
    period is unknown, the episode must be shorter than `DEFAULT_RESYNC_SECONDS`, and only the first wave counts. False
    if it is unknown when the process started.
    """
    episode_seconds = case.signals.window.seconds
    if episode_seconds >= (period_seconds or DEFAULT_RESYNC_SECONDS):
        return False
    if has_just_started(case):
        return True
    uptime_seconds = case.signals.process.uptime_seconds.value
    if not period_seconds or not uptime_seconds:
        return False
    seconds_into_period = uptime_seconds % period_seconds
    return seconds_into_period < episode_seconds + USUAL_HANDOVER_SECONDS
