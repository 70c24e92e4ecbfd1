"""Learns the API server's capacity during a backlog, from the Pods that the operator gets through.

A rollout in the middle of a backlog is its own trial, since the workers are busy with the same kind of work before and
after it. Suppose that one worker created 0.8 Pods a second, and ten workers create 3.2. The rate rose by a factor of
four, so four Pods are served at a time, and the other six only queue. Six workers are then enough: the two extra keep a
short queue, whose end will show that the capacity has risen. If ten workers create 7 Pods a second instead, the rate
has risen with the workers, and the trial shows no capacity. The limit between the two cases is two thirds of the
tenfold rate, which is 5.3 Pods a second. `_measure_saturation` has the details.

Timeouts need no trial. If ten workers send Pods and half of them time out, then five get an answer in time, and half of
that number is safe. If Pods time out only at the peaks of a load, the most workers that were busy without a timeout are
safe too. Without a trial, the result is never below two workers (`_follow_overload`). If a trial does show how many
Pods are served at a time, `_measure_overload` uses that instead.

A webhook that is full only at the peaks of a load needs no trial either. Its Pods at a peak are compared with its Pods
between the peaks (`_follow_crowding`).
"""

import math
from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.backlog import Crowding, Overload
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.server_capacity import (
    CLEAR_FACTOR,
    FULL_SLOWDOWN,
    MIN_POD_SHARE,
    SAME_FACTOR,
    has_new_failures,
)
from advisor.advice.step import count_lasting_workers
from advisor.model.advice import KEPT_SECONDS, Capacity, Recommendation, RolloutTrial, Writes

_SAFE_SHARE: Final = 0.75
"""If Pods time out after a rollout, the capacity is at most this share of the parallel writes that still got an answer.
The rest is left for other clients, which send Pods too. The capacity is lower if the rollout's trial shows that few
writes are served at a time, but never below the parallel writes before the rollout (`_measure_overload`)."""
_UNCOMPARED_SHARE: Final = 0.5
"""If Pods time out and no trial shows how many are served at a time, the capacity is this share of the parallel writes
that still got an answer. It is at least two workers, and at least the most workers that were busy without a timeout in
the last ten minutes, if the timeouts came only at peaks. No capacity is learnt if the result is not below the present
workers (`_follow_overload`)."""
_MIN_WORKERS: Final = 2.0
_NOTICED_SECONDS: Final = 1.0
"""Other clients notice a queue at the API server once their Pods take this long. So a capacity from a trial counts as
harmful even if no Pod fails, on two conditions. The operator's Pods take at least this long. And at least half of its
writes only queue, or the rollout raised the rate of Pods by less than a quarter. The time is Kubernetes' own objective
for writes (kubernetes/community, sig-scalability/slos/api_call_latency.md)."""
_MAX_ASSUMED_SLOWDOWN: Final = 3.0
"""An earlier rollout may show that the Pods queued even before the last one. But the webhook may also have become
slower since. So at most two thirds of a Pod's time count as queueing, and a step back at most halves the workers from
before the last rollout (`_choose_reference`)."""


def follow_trials(inputs: AdviceInputs, last: Recommendation | None) -> tuple[RolloutTrial | None, Capacity | None]:
    """Return the last trial of a rollout, and the capacity that backlogs have shown and not refuted since.

    Both are carried over from the ``last`` recommendation, and are forgotten after 14 days. Either is None if unknown.

    The 14 days count from the trial's and from the capacity's own time. A newer trial in ``inputs`` replaces the old
    trial, and may replace or refute the capacity (`_follow_rollout`). After that, recent timeouts may give a new
    capacity (`_follow_overload`). Only without such timeouts can a crowded peak give a capacity (`_follow_crowding`),
    and can a higher rate of Pods refute one (`_follow_rate`).
    """
    now = inputs.findings.window.end
    trial = None if last is None else last.trial
    capacity = None if last is None else last.capacity
    if trial is not None and now - trial.time > KEPT_SECONDS:
        trial = None
    if capacity is not None and now - capacity.time > KEPT_SECONDS:
        capacity = None

    # Later analyses see the same rollout again, and must not bring back a capacity that has been refuted since.
    if inputs.trial is not None and (trial is None or inputs.trial.time > trial.time):
        trial = replace(inputs.trial, unqueued=find_unqueued(inputs.trial.before, trial))
        capacity = _follow_rollout(trial, capacity, inputs)
    if inputs.overload is not None:
        return trial, _follow_overload(inputs.overload, trial, inputs) or capacity
    if inputs.crowding is not None:
        capacity = _follow_crowding(inputs.crowding, capacity, inputs)
    return trial, _follow_rate(capacity, inputs)


def find_unqueued(pods: Writes, trial: RolloutTrial | None) -> Writes | None:
    """Return the quickest Pods from before an earlier rollout, if they suggest that later ``pods`` queued.

    They do if the later Pods took at least twice as long, with at least 1.5 times as many in parallel. The result is
    None if either time includes waits for the operator's own CPU quota or client limiter.
    """
    if trial is None or pods.is_distorted:
        return None
    earlier = trial.unqueued or trial.before
    had_fewer = CLEAR_FACTOR * earlier.parallel <= pods.parallel
    were_quicker = FULL_SLOWDOWN * earlier.seconds <= pods.seconds
    return earlier if had_fewer and were_quicker and not earlier.is_distorted else None


def drop_refuted_capacity(kept: KeptLoad, trial: RolloutTrial | None) -> KeptLoad:
    """Return a load without its capacity, if the Pods of a rollout's trial show that the capacity is none.

    Unless both have the time of a Pod, two bursts are compared by the mean time of all their creations. That mean also
    rises with the share of Pods. Suppose that creations took 0.12 s with one worker and 0.39 s with ten, when a third
    of them were Pods. That looks like a full server. But each Pod then took at most 3 x 0.39 = 1.2 s, and a trial has
    measured 0.85 s for the Pods of one worker. So the Pods have hardly become slower. A capacity that timeouts or 429
    responses have shown always stays.

    The capacity is dropped if the measured or longest possible time of a Pod is less than 1.5 times the time before the
    rollout. That time must include no waits for the CPU quota or the client limiter, and must have been measured with
    at most a quarter more parallel writes than the earlier burst had. In any other case the load is returned unchanged.
    """
    capacity = kept.load.capacity
    if capacity is None or trial is None or has_new_failures(capacity.before, capacity.after):
        return kept
    is_comparable = not trial.before.is_distorted and trial.before.parallel <= SAME_FACTOR * capacity.before.parallel
    after = capacity.after
    most_pod_seconds = after.pod_seconds or after.seconds / max(MIN_POD_SHARE, after.pod_share)
    if not is_comparable or most_pod_seconds >= CLEAR_FACTOR * trial.before.seconds:
        return kept
    return replace(kept, load=replace(kept.load, capacity=None))


def _follow_rollout(trial: RolloutTrial, known: Capacity | None, inputs: AdviceInputs) -> Capacity | None:
    """Return the capacity after a new trial; the ``known`` one if the trial shows nothing new.

    `_follow_step_back` decides after a step back to fewer workers.

    For other rollouts, `_measure_overload` decides if clearly more Pods fail than before, and otherwise
    `_measure_saturation` decides. Clearly more means more than three times the earlier rate of failures, plus a small
    allowance (`has_new_failures`). If the deciding function finds no capacity, the known capacity stays.
    """
    if trial.workers < trial.workers_before:
        return _follow_step_back(trial, known, inputs)
    if has_new_failures(trial.before, trial.after):
        return _measure_overload(trial, trial.after, trial.time) or known
    return _measure_saturation(trial, inputs) or known


def _follow_step_back(trial: RolloutTrial, known: Capacity | None, inputs: AdviceInputs) -> Capacity | None:
    """Return what a step back to fewer workers leaves of the ``known`` capacity. It never finds a first capacity.

    The capacity is forgotten if failures have not become rarer, since the workers were then not their cause. It stays
    if about as many Pods get through as before.

    If the earlier workers got at least a quarter more Pods through, the step back has gone below the capacity. No Pod
    queues now, so the capacity is measured again, as if the rollout had gone from the fewer workers to the more.
    """
    if known is None or _has_kept_failures(trial):
        return None
    has_lost_rate = trial.before.per_second >= SAME_FACTOR * trial.after.per_second
    if not has_lost_rate or trial.after.is_distorted or trial.after.failed_count:
        return known
    step_up = RolloutTrial(
        time=trial.time,
        workers_before=trial.workers,
        workers=trial.workers_before,
        before=trial.after,
        after=trial.before,
    )
    if has_new_failures(step_up.before, step_up.after):
        return _measure_overload(step_up, step_up.after, step_up.time) or known
    return _measure_saturation(step_up, inputs)


def _choose_reference(trial: RolloutTrial, after: Writes) -> Writes:
    """Return the Pods that show how long a Pod takes without a queue. Usually those are the Pods before the rollout.

    Suppose that a Pod took 1.5 s with one worker, and also with ten. The webhook then loses replicas, and a Pod takes
    4.5 s. If 15 workers get no more Pods through than the ten, the ten were too many already. So the 1.5 s count, and
    give a capacity of five workers. If the 15 get a quarter more through, the webhook has only become slower.
    """
    has_gained = after.per_second >= SAME_FACTOR * trial.before.per_second
    if trial.unqueued is None or has_gained:
        return trial.before
    min_seconds = round(trial.before.seconds / _MAX_ASSUMED_SLOWDOWN, 3)
    return replace(trial.unqueued, seconds=max(trial.unqueued.seconds, min_seconds))


def _has_kept_failures(trial: RolloutTrial) -> bool:
    """Whether fewer workers have not made failures rarer, so that the workers were not their cause.

    That is so if the share of failed Pods is still at least 80% of the share before the rollout. The result is False if
    the rollout did not lower the workers, or if no Pod failed before it.
    """
    were_failing = trial.workers < trial.workers_before and trial.before.failed_count > 0
    return were_failing and SAME_FACTOR * trial.after.failed_share >= trial.before.failed_share


def _measure_saturation(trial: RolloutTrial, inputs: AdviceInputs) -> Capacity | None:
    """Return the capacity that a trial shows if the rate of Pods has not kept up with the parallel writes.

    The rate has not kept up if it rose by less than a quarter, or by at most two thirds of the factor by which the
    parallel writes rose. In the first case, the capacity is the workers before the rollout. Otherwise it is 1.5 times
    the Pods that are served at a time, rounded. It is always at least two workers. The capacity is marked as harmful if
    a Pod now takes 1 s or more, and either the rate rose by less than a quarter or at least half of the writes only
    queue. If the Pods queued even before the rollout, those of an earlier rollout are compared (`_choose_reference`).

    The result is None if the rate has kept up. It is also None if the trial proves nothing: the parallel writes rose by
    less than half, the operator's own QPS or CPU limit may have held the rate down, or the rate fell to less than half.
    """
    after = trial.after
    if after.parallel < CLEAR_FACTOR * trial.before.parallel or after.is_distorted or _may_lack_cpu(trial, inputs):
        return None
    # More parallel writes never lower the rate by much. If it has halved, the load is not the reason.
    if FULL_SLOWDOWN * after.per_second * trial.before.seconds < trial.before.parallel:
        return None
    before = _choose_reference(trial, after)
    served_count = after.per_second * before.seconds
    has_gained = served_count >= SAME_FACTOR * before.parallel
    if has_gained and CLEAR_FACTOR * served_count > after.parallel:
        return None
    workers = round(CLEAR_FACTOR * served_count) if has_gained else trial.workers_before
    has_needless_workers = not has_gained or FULL_SLOWDOWN * served_count <= after.parallel
    return Capacity(
        time=trial.time,
        tried_workers=trial.workers,
        before=before,
        after=after,
        workers=float(max(_MIN_WORKERS, workers)),
        is_harmful=has_needless_workers and after.seconds >= _NOTICED_SECONDS,
        reached_per_second=after.per_second,
    )


def _may_lack_cpu(trial: RolloutTrial, inputs: AdviceInputs) -> bool:
    """Whether a CPU limit that the data does not show may have held the rate of Pods down after a rollout.

    Such a limit delays every API request alike. So it is not the reason if the Pods alone take twice as long as before,
    while updates stay quick. The time of a Pod is known only in that case (`signals/metrics/pod_creations.py`).
    """
    old_seconds = trial.before.pod_seconds
    new_seconds = trial.after.pod_seconds
    if old_seconds and new_seconds and new_seconds >= FULL_SLOWDOWN * old_seconds:
        return False
    return trial.cpu_cores is not None and inputs.may_be_at_unknown_limit(trial.cpu_cores)


def _measure_overload(trial: RolloutTrial, after: Writes, time: float) -> Capacity | None:
    """Return the capacity that timeouts or 429 responses ``after`` a step show; None if the step did not cause them.

    The step did not cause them if it has raised the parallel writes by less than a quarter, or if Pods failed too
    quickly for a queue.

    The capacity is 1.5 times the Pods that are served at a time, or three quarters of the parallel writes that got an
    answer, whichever is less. It is rounded, and is at least 1 and at least the parallel writes before the step, unless
    those queued already (`_choose_reference`). It is always marked as harmful.
    """
    if after.has_outage or after.parallel < SAME_FACTOR * trial.before.parallel:
        return None
    before = _choose_reference(trial, after)
    served_count = after.per_second * before.seconds
    safe_count = min(CLEAR_FACTOR * served_count, _SAFE_SHARE * after.answered_parallel)
    return Capacity(
        time=time,
        tried_workers=trial.workers,
        before=before,
        after=after,
        workers=float(max(round(before.parallel), round(safe_count), 1)),
        is_harmful=True,
    )


def _follow_overload(overload: Overload, trial: RolloutTrial | None, inputs: AdviceInputs) -> Capacity | None:
    """Return the capacity that recent timeouts show; None if the workers are not their cause.

    The first of these rules that applies decides. Rules 1 and 2 need a trial of a rollout to the present workers.

    1. That rollout lowered the workers, and did not make the failures rarer: None.
    2. Clearly more Pods fail than before that rollout, and `_measure_overload` finds a capacity: that capacity.
    3. A kept load has met a capacity with the present workers already: None, because that capacity is more exact.
       But if that load has only just begun, its capacity is returned. A restart can end such a load before it is kept
       for good, and its capacity must not be forgotten with it.
    4. Otherwise the capacity is half of the parallel writes that got an answer, but at least two workers, and at least
       the most workers that were recently busy without a timeout. If that is not below the present workers: None.
    """
    writes = overload.writes
    workers = inputs.current.concurrency
    now = inputs.findings.window.end
    if trial is not None and trial.workers == workers:
        if _has_kept_failures(trial):
            return None
        if has_new_failures(trial.before, writes):
            capacity = _measure_overload(trial, writes, now)
            if capacity is not None:
                return capacity
    # A burst that is compared with an earlier one shows the capacity more exactly than its timeouts alone.
    for kept in inputs.loads:
        if kept.load.capacity is not None and kept.load.capacity.tried_workers == workers:
            return kept.load.capacity if kept.model.has_just_begun else None
    answered_workers = round(_UNCOMPARED_SHARE * writes.answered_parallel)
    safe_workers = float(max(_MIN_WORKERS, answered_workers, round(overload.harmless_workers)))
    if safe_workers >= workers:
        return None
    return Capacity(
        time=now,
        tried_workers=workers,
        before=replace(writes, failed_count=0),
        after=writes,
        workers=safe_workers,
        is_harmful=True,
    )


def _follow_crowding(crowding: Crowding, known: Capacity | None, inputs: AdviceInputs) -> Capacity | None:
    """Return the capacity that a crowded peak shows, or else the ``known`` one.

    The capacity is 1.5 times the Pods that are served at a time, rounded, and at least two workers. It is marked as
    harmful if a Pod took 1 s or more at the peak, and half of the present workers would do. Half of them must be enough
    for the Pods that are served at a time, and for the polls of running objects.

    A known capacity stays unless the peak is both newer and harmful. Peaks are to be expected after a step back, which
    leaves a short queue, and they must not raise a capacity that timeouts have set lower.
    """
    slow = crowding.slow
    workers = inputs.current.concurrency
    served_count = slow.per_second * crowding.quick.seconds
    polling_workers = count_lasting_workers([LoadModel(kept.model, inputs, kept) for kept in inputs.loads])
    has_needless_workers = FULL_SLOWDOWN * max(served_count, polling_workers) <= workers
    is_harmful = has_needless_workers and slow.seconds >= _NOTICED_SECONDS
    is_news = known is None or (is_harmful and crowding.time > known.time)
    if not is_news or workers == math.inf:
        return known
    return Capacity(
        time=crowding.time,
        tried_workers=workers,
        before=crowding.quick,
        after=slow,
        workers=float(max(_MIN_WORKERS, round(CLEAR_FACTOR * served_count))),
        is_harmful=is_harmful,
        reached_per_second=slow.per_second,
    )


def _follow_rate(capacity: Capacity | None, inputs: AdviceInputs) -> Capacity | None:
    """Forget a capacity once clearly more Pods get through, as after a webhook was given more replicas.

    Timeouts waste some of the capacity, so a rate that was measured beside timeouts is too low to compare with. For a
    capacity that was learnt from timeouts, the first rate without any is stored, and later rates are compared with it.

    The result is None if the present backlog gets at least a quarter more Pods a second through than the stored rate.
    The capacity is returned unchanged if there is no backlog, if the backlog has not been measured for two minutes, if
    it has too few creations of Pods to measure, or if any of them failed.
    """
    backlog = inputs.backlog
    if capacity is None or backlog is None or not backlog.is_measured:
        return capacity
    if backlog.writes is None or backlog.writes.failed_count:
        return capacity
    per_second = backlog.writes.per_second
    if capacity.reached_per_second is None:
        return replace(capacity, reached_per_second=per_second)
    return None if per_second >= SAME_FACTOR * capacity.reached_per_second else capacity
