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
"""

from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.backlog import Overload
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.server_capacity import (
    CLEAR_FACTOR,
    FULL_SLOWDOWN,
    MIN_POD_SHARE,
    SAME_FACTOR,
    has_new_failures,
)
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


def follow_trials(inputs: AdviceInputs, last: Recommendation | None) -> tuple[RolloutTrial | None, Capacity | None]:
    """Return the last trial of a rollout, and the capacity that backlogs have shown and not refuted since.

    Both are carried over from the ``last`` recommendation, and are forgotten after 14 days. Either is None if unknown.

    The 14 days count from the trial's and from the capacity's own time. A newer trial in ``inputs`` replaces the old
    trial, and may replace or refute the capacity (`_follow_rollout`). After that, recent timeouts may give a new
    capacity (`_follow_overload`). Only without such timeouts can a higher rate of Pods refute the capacity
    (`_follow_rate`).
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
        trial = inputs.trial
        capacity = _follow_rollout(trial, capacity, inputs)
    if inputs.overload is not None:
        return trial, _follow_overload(inputs.overload, trial, inputs) or capacity
    return trial, _follow_rate(capacity, inputs)


def drop_refuted_capacity(kept: KeptLoad, trial: RolloutTrial | None) -> KeptLoad:
    """Return a load without its capacity, if the Pods of a rollout's trial show that the capacity is none.

    Two bursts are compared by the mean time of all their creations, which also rises with the share of Pods among them.
    Suppose that creations took 0.12 s with one worker and 0.39 s with ten, when a third of them were Pods. That looks
    like a full server. But each Pod then took at most 3 x 0.39 = 1.2 s, and a trial has measured 0.85 s for the Pods of
    one worker. So the Pods have hardly become slower. A capacity that timeouts or 429 responses have shown always
    stays.

    The capacity is dropped if the longest possible time of a Pod is less than 1.5 times the time before the trial's
    rollout. That time must include no waits for the CPU quota or the client limiter, and must have been measured with
    at most a quarter more parallel writes than the earlier burst had. In any other case the load is returned unchanged.
    """
    capacity = kept.load.capacity
    if capacity is None or trial is None or has_new_failures(capacity.before, capacity.after):
        return kept
    is_comparable = not trial.before.is_distorted and trial.before.parallel <= SAME_FACTOR * capacity.before.parallel
    most_pod_seconds = capacity.after.seconds / max(MIN_POD_SHARE, capacity.after.pod_share)
    if not is_comparable or most_pod_seconds >= CLEAR_FACTOR * trial.before.seconds:
        return kept
    return replace(kept, load=replace(kept.load, capacity=None))


def _follow_rollout(trial: RolloutTrial, known: Capacity | None, inputs: AdviceInputs) -> Capacity | None:
    """Return the capacity after a new trial; the ``known`` one if the trial shows nothing new.

    A step back to fewer workers never gives a new capacity. If Pods failed before it, and at least 80% of that share of
    Pods still fails, the workers were not the cause. The known capacity is then forgotten, and the result is None.
    After any other step back, the known capacity stays.

    For other rollouts, `_measure_overload` decides if clearly more Pods fail than before, and otherwise
    `_measure_saturation` decides. Clearly more means more than three times the earlier rate of failures, plus a small
    allowance (`has_new_failures`). If the deciding function finds no capacity, the known capacity stays.
    """
    if trial.workers < trial.workers_before:
        return None if _has_kept_failures(trial) else known
    if has_new_failures(trial.before, trial.after):
        return _measure_overload(trial.before, trial.after, trial.workers, trial.time) or known
    return _measure_saturation(trial, inputs) or known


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
    queue.

    The result is None if the rate has kept up. It is also None if the trial proves nothing: the parallel writes rose by
    less than half, the operator's own QPS or CPU limit may have held the rate down, or the rate fell to less than half.
    """
    before = trial.before
    after = trial.after
    may_lack_cpu = trial.cpu_cores is not None and inputs.may_be_at_unknown_limit(trial.cpu_cores)
    if after.parallel < CLEAR_FACTOR * before.parallel or after.is_distorted or may_lack_cpu:
        return None
    served_count = after.per_second * before.seconds
    has_gained = served_count >= SAME_FACTOR * before.parallel
    if has_gained and CLEAR_FACTOR * served_count > after.parallel:
        return None
    # More parallel writes never lower the rate by much. If it has halved, the load is not the reason.
    if FULL_SLOWDOWN * served_count < before.parallel:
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


def _measure_overload(before: Writes, after: Writes, workers: float, time: float) -> Capacity | None:
    """Return the capacity that new timeouts or 429 responses show; None if the step did not cause them.

    The step did not cause them if it has raised the parallel writes by less than a quarter, or if Pods failed too
    quickly for a queue.

    The capacity is 1.5 times the Pods that are served at a time, or three quarters of the parallel writes that got an
    answer, whichever is less. It is rounded, and is at least 1 and at least the parallel writes ``before`` the step. It
    is always marked as harmful.
    """
    if after.has_outage or after.parallel < SAME_FACTOR * before.parallel:
        return None
    served_count = after.per_second * before.seconds
    safe_count = min(CLEAR_FACTOR * served_count, _SAFE_SHARE * after.answered_parallel)
    return Capacity(
        time=time,
        tried_workers=workers,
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
            capacity = _measure_overload(trial.before, writes, workers, now)
            if capacity is not None:
                return capacity
    # A burst that is compared with an earlier one shows the capacity more exactly than its timeouts alone.
    if any(kept.load.capacity and kept.load.capacity.tried_workers == workers for kept in inputs.loads):
        return None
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
