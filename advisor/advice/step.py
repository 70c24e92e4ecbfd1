"""How far one step may go. A step is one change of the settings, whose result decides the next change.

A recording with one worker says nothing about 32 parallel writes: a webhook may judge only three Pods at a time. So a
step goes a bounded way beyond the parallel writes that were measured, as in TCP's slow start. That is
`policy.largest_step` times as many, and at least `policy.first_step_workers`. Suppose that these are 4 and 10. A load
that sent 1 write at a time may get 10 workers. If it then sends 9 writes at a time and they stay quick, the next step
may go to 32. A step is smaller if writes are slow, and loads that are known to be in time do not get the minimum.

Polls of running RayJobs and RayServices write nothing. So the polls of the usual work get the workers that they need in
one step. A burst also creates Pods, so the workers for its polls are bounded by the time that its writes may take.
"""

import math
from collections.abc import Sequence
from typing import Final

from advisor.advice.load_model import LoadModel
from advisor.advice.search import round_down, round_up
from advisor.advice.server.rows import CLEAR_FACTOR, MIN_SERVED_WRITES
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import LoadKind
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName

_SLOW_WRITES_FACTOR: Final = 2.0
"""The factor of a step for a kept load whose writes could take longer after a whole step than the shortest timeout that
a webhook can have (`MIN_WEBHOOK_TIMEOUT_SECONDS`). It takes the place of `policy.largest_step`. The factor is not used
if the policy limits the time of a write. The minimum of `policy.first_step_workers` still holds."""
_NOISE_FACTOR: Final = 1.15
"""The parallel writes of a step are multiplied by this factor before they are rounded down. Four workers are measured
as about 3.9 parallel writes. Without this allowance, 4 x 3.9 would be rounded down to 8 workers instead of 16."""
_POD_SHARE: Final = 0.5
"""About this share of the objects that the operator creates for a small RayCluster are Pods. This share is assumed for
every load except a kept load of scale-ups whose Pods were counted. For such a load it is the minimum."""


def get_step_workers(models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the most workers that one step may give some loads; infinite if all of the loads only poll."""
    if all(model.only_polls for model in models):
        return math.inf
    return count_whole_step_workers(models, policy)


def count_whole_step_workers(models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the workers for the parallel writes of one step, or the workers for lasting polls if those are more.

    Lasting polls are those of the usual work, not those of a burst (`count_lasting_workers`).
    """
    return max(_count_step_writes(models, policy), count_lasting_workers(models))


def get_step_qps(models: Sequence[LoadModel], workers: float, policy: Policy) -> float:
    """Return the highest QPS of one step; infinite if the workers alone keep the parallel writes within one step.

    Suppose that 64 workers wait behind a client limiter, and that a write takes 0.1 s. Then the QPS decides how many
    writes are under way: a QPS of 100 makes 10. So raising the QPS is a step too, and has the same bound.

    The result is the parallel writes of one step, divided by the longest time of a write among the loads, and rounded
    up (`round_up`). It is infinite if the present ``workers`` are no more than one step may give, or if no load has a
    known time of a write.
    """
    write_seconds = max((model.write_seconds or 0.0 for model in models), default=0.0)
    if not write_seconds or workers <= get_step_workers(models, policy):
        return math.inf
    return round_up(SettingName.QPS, _count_step_writes(models, policy) / write_seconds)


def _count_step_writes(models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the most parallel writes of one step. It starts from the load that has sent most writes at a time."""
    widest = max(models, key=lambda model: (model.parallel_writes, model.write_seconds or 0.0))
    if math.isfinite(policy.write_limit_seconds):
        return _count_writes_within(policy.write_limit_seconds, widest, models, policy)
    return _count_writes_before_timeouts(widest, models, policy)


def _count_smallest_step(model: LoadModel) -> float:
    """Return the fewest parallel writes whose effect on a load can be told from chance.

    That is `CLEAR_FACTOR` times the measured ones, rounded up to a whole number.
    """
    return float(math.ceil(CLEAR_FACTOR * model.parallel_writes))


def _count_writes_before_timeouts(widest: LoadModel, models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the parallel writes of one step under a policy that does not limit the time of a write.

    A step that turns out too large for the present backlog is undone within minutes. But a step for a kept load shows
    its harm only when that load comes again, and then does harm for the whole load. So for a kept load the step
    multiplies the writes only by `_SLOW_WRITES_FACTOR`, if a whole step could run into the shortest timeout that a
    webhook can have (`MIN_WEBHOOK_TIMEOUT_SECONDS`).

    A whole step is `policy.largest_step` times the measured parallel writes. With either factor, the result is rounded
    down, and is at least `policy.first_step_workers` unless all loads are known to be in time (`_multiply_writes`). So
    a late load with one slow write at a time still gets a whole first step. The result is also at least `CLEAR_FACTOR`
    times the measured writes, and at least the workers that the loads' polls need, as far as that many writes stay
    within the timeout.
    """
    safe_writes = _count_bearable_writes(widest, MIN_WEBHOOK_TIMEOUT_SECONDS)
    factor = policy.largest_step
    could_time_out = factor * widest.parallel_writes > safe_writes
    if widest.kept is not None and could_time_out:
        factor = min(factor, _SLOW_WRITES_FACTOR)
    # The workers that a burst gets for its polls also send its writes, so the same timeout bounds them.
    polling_workers = round_down(SettingName.CONCURRENCY, min(_count_polling_workers(models), safe_writes))
    return max(_multiply_writes(widest, factor, models, policy), _count_smallest_step(widest), polling_workers)


def _count_writes_within(seconds: float, widest: LoadModel, models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the parallel writes of one step under a policy that no Pod may take longer than some seconds.

    The result is a whole step (`_multiply_writes`), or the workers for the loads' polls if those are more, provided
    that a Pod would stay within the limit even at a full API server. That is assumed if the time of a Pod is unknown.
    Otherwise the result is the most writes that stay within the limit, rounded down: to an even number up to
    `policy.first_step_workers`, and above that to this number or a round value (`round_down`).

    Suppose that the limit is 1 s, that `MIN_SERVED_WRITES` is 2, and that a late load sent one write at a time. Pods
    that take 0.3 s then get six workers. Pods that take 2 s are beyond the limit already. They still get the smallest
    step, which is `CLEAR_FACTOR` times the measured writes, because only a step can show whether the writes queue. That
    minimum does not hold if all loads are in time with the present settings and have measured writes.
    """
    wanted_writes = max(_multiply_writes(widest, policy.largest_step, models, policy), _count_polling_workers(models))
    bearable_writes = _count_bearable_writes(widest, seconds)
    if wanted_writes <= bearable_writes:
        return wanted_writes
    # Below a first step, any even number is recommended: the usual values 4 and 8 would be too far apart.
    even_writes = min(2.0 * (bearable_writes // 2.0), policy.first_step_workers)
    writes = max(even_writes, round_down(SettingName.CONCURRENCY, bearable_writes))
    if all(map(_has_writes_in_time, models)):
        return writes
    return max(_count_smallest_step(widest), writes)


def _has_writes_in_time(model: LoadModel) -> bool:
    """Whether a load is in time with the present settings, and the time of its writes was measured."""
    return model.is_served_now and model.kept is not None and model.kept.modelled.writes is not None


def _multiply_writes(widest: LoadModel, factor: float, models: Sequence[LoadModel], policy: Policy) -> float:
    """Return a multiple of the measured parallel writes, rounded down to a value that is recommended.

    The multiple is first raised by `_NOISE_FACTOR`. It is then rounded down to a round value (`round_down`), or to a
    whole number if the policy is cautious. The result is at least `policy.first_step_workers`, unless all loads are
    known to be in time.
    """
    writes = factor * _NOISE_FACTOR * widest.parallel_writes
    writes = writes // 1.0 if policy.cautious else round_down(SettingName.CONCURRENCY, writes)
    if all(model.is_known_in_time for model in models):
        return writes
    return max(writes, policy.first_step_workers)


def _count_bearable_writes(model: LoadModel, seconds: float) -> float:
    """Return the parallel writes at which a Pod would take some seconds, if the API server is already full.

    At a full server, the time of a write grows with the number of parallel writes. If a Pod takes 0.5 s with 4 parallel
    writes, it takes 1 s with 8. A server is assumed to serve at least `MIN_SERVED_WRITES` writes at a time, so a load
    with fewer parallel writes counts as having had that many. The result is infinite if the time of a Pod is unknown.
    """
    pod_seconds = _estimate_pod_seconds(model)
    if not pod_seconds:
        return math.inf
    return max(model.parallel_writes, MIN_SERVED_WRITES) * seconds / pod_seconds


def _estimate_pod_seconds(model: LoadModel) -> float:
    """Return the time to create a Pod; 0 if it is unknown.

    If that time was not measured, it is estimated from the mean time of all creations. A slow webhook usually sees Pods
    alone, so all the time that creations take beyond an update is charged to the Pods. If creations take 0.3 s, updates
    take 0.1 s, and half of the creations are Pods, then a Pod takes 0.1 + 0.2 / 0.5 = 0.5 s.

    If the time of an update is unknown, the mean time of all writes stands in for it, or else 0. An update counts as no
    slower than a creation, so a Pod never takes less time than the mean creation. `_estimate_pod_share` gives the share
    of Pods.
    """
    if model.pod_seconds is not None:
        return model.pod_seconds
    creation_seconds = model.write_seconds or 0.0
    rates = model.load.rates
    update_seconds = min(creation_seconds, rates.update_seconds_mean or rates.write_seconds_mean or 0.0)
    return update_seconds + (creation_seconds - update_seconds) / _estimate_pod_share(model)


def _estimate_pod_share(model: LoadModel) -> float:
    """Return the share of Pods among a load's creations. A load of scale-ups creates little else.

    For a kept load of scale-ups whose Pods were counted, the share is these Pods divided by the load's creations, kept
    between `_POD_SHARE` and 1. For every other load it is `_POD_SHARE`.
    """
    if model.kept is None:
        return _POD_SHARE
    load = model.kept.load
    if load.kind is not LoadKind.PODS or not load.object_count:
        return _POD_SHARE
    return min(1.0, max(_POD_SHARE, load.object_count / load.size))


def _count_polling_workers(models: Sequence[LoadModel]) -> float:
    """Return the workers that the polls of some loads need, rounded up; 0 if one worker is enough.

    The load that needs most decides; the loads are not added up. Its need is rounded up to a round value (`round_up`).
    """
    workers = max((model.polling_workers for model in models), default=0.0)
    return round_up(SettingName.CONCURRENCY, workers) if workers > 1.0 else 0.0


def count_lasting_workers(models: Sequence[LoadModel]) -> float:
    """Return the workers that the polls of the usual work need; 0 if one worker is enough.

    The polls of a burst do not count. A burst also creates Pods, so the bounds on parallel writes hold for it. Of the
    other loads, the one that needs most decides, and its need is rounded up to a round value (`round_up`).
    """
    return _count_polling_workers([model for model in models if not model.is_burst])
