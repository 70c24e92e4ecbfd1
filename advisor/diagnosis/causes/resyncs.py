"""Whether keys wait for a wave of reconciles without any change: a periodic resync, or the initial list.

Such a wave drains by itself, and so calls for no more workers. Samples show it as many reconciles with hardly a write.
Facts show it as a rate of reconciles that objects / period explains, while the workers are idle in between.
"""

import math

from advisor.diagnosis.case import Case
from advisor.knowledge.defaults import DEFAULT_RESYNC_SECONDS, LEASE_WRITES_PER_SECOND
from advisor.model.finding import Severity
from advisor.model.formatting import format_value
from advisor.model.signals import ControllerSignals

_MIN_RESYNC_SHARE = 0.6
"""Share of the reconciles from which the resync, and not the changes, is the load. Assumed: clearly above half."""
_MAX_DRAINING_UTILISATION = 0.9
"""Busy share of the workers up to which a backlog is gone before the next resync. Assumed: just below all."""
_MAX_WRITES_PER_RECONCILE = 0.2
"""A change makes about one write for each reconcile, or more; a resync makes none. Assumed, between the two."""
_MIN_WAVE_SHARE = 0.5
"""Share of all objects from which they come together. Assumed: waves spread out over the periods."""
_MIN_WAVE_RATE = 1.3
"""Factor by which the reconciles of a wave are more frequent than those of an evenly spread resync. Assumed."""
_START_SECONDS = 60.0
"""Longest usual time from a process start to its initial list. Assumed: a lease of 15 s, then filling the caches."""


def is_periodic_backlog(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether keys wait for a resync that is over before the next one; None if the facts leave that open."""
    if is_wave_without_writes(case, controller):
        return True
    if not case.has_backlog(controller) or case.harm_of(controller) is Severity.INFO:
        return False

    is_period_stated = case.signals.demand.resync_seconds.known
    is_facts_file = case.scrapes is None and not case.is_excerpt
    if not is_period_stated and not is_facts_file:
        return False
    utilisation = controller.utilisation.value or _estimate_resync_utilisation(case, controller)
    never_drains = utilisation is not None and utilisation >= _MAX_DRAINING_UTILISATION
    if never_drains:
        return False

    is_resync = _is_most_of_the_load(case, controller) if is_period_stated else _comes_in_waves(case, controller)
    if is_resync is False:
        return False
    if is_resync and utilisation is not None:
        return True

    # A figure is missing. Only facts are asked for it, and only if nothing else explains their backlog.
    is_batch = case.signals.demand.items_in_burst.known
    is_growing = controller.depth_trend_per_second.or_else(0.0) > 0.0
    return None if is_facts_file and not is_batch and not is_growing else False


def get_period_seconds(case: Case, controller: ControllerSignals) -> float | None:
    """Return the stated period, or else KubeRay's default, which no series shows."""
    if stated_seconds := case.signals.demand.resync_seconds.value:
        return stated_seconds
    has_default = case.signals.profile.is_kuberay and controller.controller == "raycluster"
    return DEFAULT_RESYNC_SECONDS if has_default else None


def _estimate_resync_utilisation(case: Case, controller: ControllerSignals) -> float | None:
    """Return the share of the workers' time that one reconcile of each object in each period takes."""
    period, objects = get_period_seconds(case, controller), case.count_objects(controller)
    work_seconds, workers = controller.work_seconds_mean.value, controller.max_concurrent_reconciles.value
    if not period or not objects or not work_seconds or not workers:
        return None
    return objects / period * work_seconds / workers


def describe_timer_demand(case: Case) -> str:
    """Say how many workers a stated period needs, if it alone keeps them all busy; "" otherwise.

    4,000 objects that take 0.6 s each, every 120 s, need 20 workers. That holds whatever makes a reconcile slow.
    """
    period = case.signals.demand.resync_seconds.value
    for controller in case.signals.controllers:
        objects = case.signals.demand.objects.get(controller.controller)
        work_seconds, workers = controller.work_seconds_mean.value, controller.max_concurrent_reconciles.value
        if not period or objects is None or not work_seconds:
            continue
        needed = objects.or_else(0.0) * work_seconds / period
        if needed < _MAX_DRAINING_UTILISATION * (workers or 1.0):
            continue
        present = "" if workers is None else f", and it has {workers:.0f}"
        return (
            f"The periodic resync of {controller.controller} alone needs {needed:,.{0 if needed >= 10.0 else 1}f} "
            f"reconcile workers ({objects.or_else(0.0):,.0f} objects x {format_value(work_seconds, 'seconds')} every "
            f"{period:g} s){present}. A longer period needs fewer."
        )
    return ""


def _is_most_of_the_load(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether objects / period explains the reconciles; None if a figure is missing."""
    period, objects = get_period_seconds(case, controller), case.count_objects(controller)
    rate = controller.reconciles_per_second.value
    if not period:
        return None
    if objects and rate is not None:
        return _MIN_RESYNC_SHARE * rate <= objects / period <= rate / _MIN_RESYNC_SHARE

    # The peak of the queue can stand in for either figure. It can prove a resync, but not exclude one.
    if objects:
        is_proven = controller.depth_peak.at_least(case.thresholds.initial_list_ratio * objects)
    elif rate and case.signals.demand.resync_seconds.known:
        is_proven = controller.depth_peak.at_least(_MIN_RESYNC_SHARE * rate * period)
    else:
        is_proven = False
    return True if is_proven else None


def _comes_in_waves(case: Case, controller: ControllerSignals) -> bool | None:
    """Judge facts that state no period: only a queue that comes in waves points to a resync."""
    period, rate = get_period_seconds(case, controller), controller.reconciles_per_second.value
    peak, mean = controller.depth_peak.or_else(0.0), controller.depth_mean.or_else(0.0)

    # Only KubeRay has a period here, and its resync writes nothing.
    has_writes = _has_few_writes(case) is False or controller.api_calls_per_reconcile.at_least(1.0)
    if period and has_writes:
        return False
    is_most_of_the_load = _is_most_of_the_load(case, controller)
    is_shallow = (peak or mean) < case.thresholds.initial_list_keys
    if is_most_of_the_load is False or is_shallow:
        return False

    objects = case.count_objects(controller)
    if not objects and period and rate:
        objects = _MIN_RESYNC_SHARE * period * rate  # the fewest whose resync would be most of the load
    if objects and peak:
        if peak < _MIN_WAVE_SHARE * objects:
            return False
        return True if rate is not None and is_most_of_the_load else None

    # A queue that fills all at the same time and drains evenly is half as deep as its peak, on average.
    is_often_empty = 0.0 < mean < case.thresholds.target_utilisation * peak / 2.0
    return None if is_often_empty or controller.utilisation.below(_MAX_DRAINING_UTILISATION) else False


def _has_few_writes(case: Case) -> bool | None:
    """Whether hardly any reconcile wrote; None if the writes or the reconciles are unknown."""
    writes_per_second = case.signals.client.write_requests_per_second.value
    if writes_per_second is None or not case.reconciles:
        return None
    writes = max(0.0, writes_per_second - LEASE_WRITES_PER_SECOND) * case.signals.window.seconds
    # A few slow writes, such as the Pods of one large cluster, can take more time than many quick reconciles.
    write_seconds = writes * case.signals.client.request_seconds_mean.or_else(0.0)
    take_little_time = write_seconds <= (1.0 - _MIN_RESYNC_SHARE) * case.busy_seconds
    return take_little_time and writes <= _MAX_WRITES_PER_RECONCILE * case.reconciles


def has_just_started(case: Case) -> bool:
    """Whether the process started in the episode or shortly before."""
    return case.signals.process.uptime_seconds.below(case.signals.window.seconds + _START_SECONDS)


def is_wave_without_writes(case: Case, controller: ControllerSignals) -> bool:
    """Whether samples show that keys waited while each object was reconciled once, with hardly a write."""
    if case.scrapes is None or case.harm_of(controller) is Severity.INFO or not _has_few_writes(case):
        return False
    if controller.controller in case.signals.profile.external_callers:
        return False  # polls do not write either

    # A short wave can fall between two scrapes, so its keys are counted by their reconciles and not by the depth.
    keys = controller.reconciles.or_else(0.0) + controller.depth_end.or_else(0.0)
    if keys < case.thresholds.initial_list_keys:
        return False
    period, objects = get_period_seconds(case, controller), case.count_objects(controller)
    if not period or not objects:
        return _is_time_for_a_wave(case, period)

    seconds = case.signals.window.seconds
    utilisation = _estimate_resync_utilisation(case, controller) or 0.0
    max_resync_keys = objects * math.ceil(seconds / period)
    if utilisation >= _MAX_DRAINING_UTILISATION or max_resync_keys < _MIN_RESYNC_SHARE * keys:
        return False

    # The resync is the load. Any of three signs shows that it came as a wave, and not evenly spread.
    are_reconciles_dense = keys >= objects * max(_MIN_WAVE_SHARE, _MIN_WAVE_RATE * seconds / period)
    is_queue_deep = controller.depth_peak.at_least(_MIN_WAVE_SHARE * objects)
    wave_seconds = _MIN_WAVE_SHARE * utilisation * period
    is_wait_long = controller.queue_wait_seconds_mean.at_least(wave_seconds / 2.0)  # on average, half of the wave
    return are_reconciles_dense or is_queue_deep or is_wait_long


def _is_time_for_a_wave(case: Case, period_seconds: float | None) -> bool:
    """Whether a short episode follows the start of the process, or a whole number of periods after it."""
    seconds = case.signals.window.seconds
    if seconds >= (period_seconds or DEFAULT_RESYNC_SECONDS):
        return False
    if has_just_started(case):
        return True
    uptime_seconds = case.signals.process.uptime_seconds.value
    if not period_seconds or not uptime_seconds:
        return False
    return uptime_seconds % period_seconds < seconds + _START_SECONDS
