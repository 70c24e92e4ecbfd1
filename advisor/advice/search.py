"""Searches for the cheapest settings that serve some loads well. `analyze`, the service, `whatif` and `size` share it.

The search starts with the highest allowed value of every setting. It then lowers one setting after the other, as far as
no load gets noticeably slower. The costliest setting comes down first, while the others can still make up for it:

1. QPS, because a higher QPS takes protection away from the API server.
2. The CPU limit, because CPU costs money.
3. The concurrency, because idle workers cost almost nothing.

Suppose that the requests of a burst wait 4 s with the highest values: 10 workers, QPS 300 and 2 cores. QPS 100 adds
only 1 s, so QPS comes down to 100. One core adds 0.2 s, but half a core 2 s, so the limit becomes 1 core. Eight workers
add 0.3 s, but four add 3.8 s, so the result has eight:

>>> added_seconds = {
...     SettingName.QPS: {100: 1.0, 300: 0.0},
...     SettingName.CPU: {0.5: 2.0, 1: 0.2, 2: 0.0},
...     SettingName.CONCURRENCY: {4: 3.8, 8: 0.3, 10: 0.0},
... }
>>> def predict(sizing):
...     seconds = 4.0 + sum(added[sizing.get(name)] for name, added in added_seconds.items())
...     return Outcome(seconds, strain=seconds / 10.0)
>>> search_settings([predict], {name: list(added) for name, added in added_seconds.items()}, Policy())
Sizing(concurrency=8, qps=100, cpu_cores=1)

Each setting may add a number of seconds or a fraction of the delay, whichever is more (`_get_tolerance`). A lower value
is never taken if it makes a load miss the objective. Beyond `policy.first_step_workers`, a load whose slow requests use
at most `_MAX_AMPLE_STRAIN` of their allowed time asks for no more workers, even if it would gain (`_lower_setting`).
And the present settings stay if no load would gain noticeably from the result (`search_settings`).
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing

_SEARCH_ORDER: Final = (SettingName.QPS, SettingName.CPU, SettingName.CONCURRENCY)
_POWERS_OF_TWO: Final = tuple(2.0**power for power in range(-1, 21))
_COARSE_VALUES: Final = {
    SettingName.CONCURRENCY: tuple(value for value in _POWERS_OF_TWO if value >= 4.0),
    SettingName.QPS: tuple(digit * 10.0**power for power in range(1, 7) for digit in (1, 2, 3, 5)),
    SettingName.CPU: _POWERS_OF_TWO,
}
"""The round values that the search prefers. The search also tries the lowest and the highest allowed value, which need
not be round. The round values are far apart, so that two measurements which differ only by chance lead to the same
recommendation."""
_ROUNDING_ERROR: Final = 1e-9
"""A calculated value that exceeds a round value by less than this fraction is not rounded up."""
_QPS_RATIO_FACTOR: Final = 2.0
"""A lower QPS may lengthen the delay by this many times the fraction that a lower CPU limit may. If the allowance in
seconds is more, that counts instead. The search accepts more here, because a higher QPS takes protection away from the
API server."""
_QPS_SECONDS_FACTOR: Final = 3.0
"""However short the delay is, a lower QPS may add this many times the seconds that a lower CPU limit may. If the
allowed fraction of the delay is more, that counts instead."""
_MAX_AMPLE_STRAIN: Final = 0.5
"""A load whose slow requests use at most this share of their allowed time has ample room to grow. (`Outcome` says which
requests are the slow ones.) Once a load is served this well by more workers than a first step has
(`policy.first_step_workers`), it asks for no further workers."""
_FIRST_STEP_CORES: Final = 1.0
"""A load that has ample room with this CPU limit asks for no more. The simulator's gain beyond it is smaller than its
error, and KubeRay's chart requests the whole limit."""
_NEAR_FIRST_STEP_SHARE: Final = 0.8
"""From this share of a first step's workers on, the whole step is taken (`complete_first_step`)."""


class Outcome(NamedTuple):
    """How a load goes with certain settings. For both figures, lower is better.

    ``seconds`` is the mean operator delay of the load's requests. If the operator also polls running RayJobs or
    RayServices, the queue wait of one poll is added. For a kept load of clean-ups, `LoadModel.get_outcome` gives 0
    seconds.

    ``strain`` is the delay of the load's slow requests, divided by the delay that the objective allows. Requests that
    wait 15 s and may wait 10 s have a strain of 1.5. A load meets the objective if its strain is at most 1. Formulas
    also give a strain above 1 if the settings cannot keep up with steady work.

    In a simulation, the slow requests are those at the objective's percentile. Formulas take the slowest request, and
    assume that it waits `LONGEST_WAIT_FACTOR` times the mean.
    """

    seconds: float
    strain: float


Model: TypeAlias = Callable[[Sizing], Outcome]
"""Predicts how one load goes with any settings, by the simulator or by formulas. The search asks for the same settings
several times, so a slow model should remember its results."""


class _Tolerance(NamedTuple):
    """How much longer a load's delay may get when a setting is lowered. The larger of the two allowances counts."""

    ratio: float  # a fraction of the delay, such as 0.1
    seconds: float


def round_up(name: SettingName, value: float) -> float:
    """Return the smallest round value of a setting that is at least ``value``.

    The round values are `_COARSE_VALUES`. A value above all of them, such as infinity, is returned unchanged.

    >>> round_up(SettingName.CONCURRENCY, 9), round_up(SettingName.QPS, 40), round_up(SettingName.CPU, 0.1)
    (16.0, 50.0, 0.5)
    """
    min_value = value * (1.0 - _ROUNDING_ERROR)
    return next((coarse for coarse in _COARSE_VALUES[name] if coarse >= min_value), value)


def round_down(name: SettingName, value: float) -> float:
    """Return the largest round value of a setting that is at most ``value``.

    The round values are `_COARSE_VALUES`. A value below all of them is rounded down to a whole number.

    >>> round_down(SettingName.CONCURRENCY, 15), round_down(SettingName.CONCURRENCY, 3.7)
    (8.0, 3.0)
    """
    return max((coarse for coarse in _COARSE_VALUES[name] if coarse <= value), default=value // 1.0)


def get_highest(name: SettingName, current: float, policy: Policy, *, is_late: bool, needed: float = 0.0) -> float:
    """Return the highest value that may be recommended for a setting. The result is never below ``current``.

    Usually this is the policy's limit: `max_workers`, `max_qps` or `max_cpu_cores`. There are two exceptions:

    - The load ``is_late`` although the setting is already above half of the limit. Then the limit rises to the largest
      round value within one step, which is `policy.largest_step` times the present value.
    - A steady load has ``needed`` more than the limit. Then that value is allowed, rounded up.

    A cautious policy ignores all of this, and allows exactly one step, even if that is above the policy's limit.

    >>> policy = Policy(max_workers=32.0, largest_step=4.0)
    >>> get_highest(SettingName.CONCURRENCY, 20.0, policy, is_late=False)
    32.0
    >>> get_highest(SettingName.CONCURRENCY, 20.0, policy, is_late=True)
    64.0
    >>> get_highest(SettingName.CONCURRENCY, 20.0, policy, is_late=False, needed=40.0)
    64.0
    """
    value_after_step = policy.largest_step * current
    if policy.cautious:
        if name == SettingName.CONCURRENCY and value_after_step < math.inf:
            value_after_step = float(math.floor(value_after_step))
        return max(current, value_after_step)

    limits = {
        SettingName.CONCURRENCY: policy.max_workers,
        SettingName.QPS: policy.max_qps,
        SettingName.CPU: policy.max_cpu_cores,
    }
    limit = limits[name]
    is_near_limit = 2.0 * current > limit
    if is_late and is_near_limit:
        values_within_step = [value for value in _COARSE_VALUES[name] if value <= value_after_step]
        limit = max([limit, *values_within_step])
    steady_value = round_up(name, needed) if needed > limit else 0.0
    return max(current, limit, steady_value)


def list_values(name: SettingName, lowest: float, highest: float) -> tuple[float, ...]:
    """Return the values to try for a setting, in rising order: both bounds, and the round values between them.

    If ``highest`` is not above ``lowest``, only ``lowest`` is returned.

    >>> list_values(SettingName.CONCURRENCY, 1.0, 10.0)
    (1.0, 4.0, 8.0, 10.0)
    """
    if highest <= lowest:
        return (lowest,)
    values_between = [value for value in _COARSE_VALUES[name] if lowest < value < highest]
    return (lowest, *values_between, highest)


def choose_at_least(values: Sequence[float], least: float) -> float:
    """Return the first of the rising ``values`` that is at least ``least``, or the last value if all are too low."""
    return next((value for value in values if value >= least), values[-1])


def search_settings(
    models: Sequence[Model],
    values: Mapping[SettingName, Sequence[float]],
    policy: Policy,
    kept: Sequence[Sizing] = (),
) -> Sizing:
    """Return the cheapest settings with which every load goes about as well as with the highest allowed settings.

    QPS is lowered first, then the CPU limit, then the concurrency. Each of them may add its own allowance to the delay
    (`_get_tolerance`), so the three allowances add up. `is_noticed_gain` says which gain is noticeable.

    Args:
        models: for each load, a function that predicts how the load goes with any settings.
        values: the values that each setting may have, in rising order.
        policy: says how much longer a delay may get for a cheaper value, and which gain is worth a restart.
        kept: settings that should stay if possible, such as the present ones, in order of preference. The first of
            them over which no load would gain noticeably is returned instead of the result of the search.
    """
    highest_values = [values[name][-1] for name in SIZING_SETTINGS]
    chosen = Sizing(*highest_values)
    for name in _SEARCH_ORDER:
        chosen = _lower_setting(models, chosen, name, values[name], policy)

    for kept_sizing in kept:
        if kept_sizing == chosen:
            return kept_sizing
        is_worth_change = any(is_noticed_gain(model(kept_sizing), model(chosen), policy) for model in models)
        if not is_worth_change:
            return kept_sizing
    return chosen


def complete_first_step(chosen: Sizing, workers: Sequence[float], policy: Policy) -> Sizing:
    """Round the chosen workers up to a first step, if they are nearly as many and the allowed ``workers`` have it.

    A model cannot tell eight workers from ten: which of them wins depends on details, such as whether the CPU limit is
    known. Idle workers cost almost nothing, so both get ten.
    """
    first_step = policy.first_step_workers
    is_near = _NEAR_FIRST_STEP_SHARE * first_step <= chosen.concurrency < first_step
    if is_near and first_step in workers:
        return chosen.with_value(SettingName.CONCURRENCY, first_step)
    return chosen


def is_noticed_gain(before: Outcome, after: Outcome, policy: Policy) -> bool:
    """Whether a load gains enough from new settings to be worth a restart of the operator.

    Each of these is enough:

    - The load missed the objective before. Now it meets the objective, or its slow requests wait less by the share
      `policy.noticed_gain_ratio`.
    - The mean delay falls by that share, and by at least `policy.noticed_gain_seconds`.
    - The mean delay falls by `policy.wait_target_seconds` (and by at least `policy.noticed_gain_seconds`), however long
      it was.

    >>> before = Outcome(seconds=10.0, strain=0.5)
    >>> is_noticed_gain(before, Outcome(seconds=8.0, strain=0.4), Policy())
    True
    >>> is_noticed_gain(before, Outcome(seconds=9.0, strain=0.45), Policy())
    False
    """
    was_late = before.strain > 1.0
    clearly_lower_strain = (1.0 - policy.noticed_gain_ratio) * before.strain
    if was_late and after.strain <= max(1.0, clearly_lower_strain):
        return True

    saved_seconds = before.seconds - after.seconds
    noticed_seconds = min(policy.noticed_gain_ratio * before.seconds, policy.wait_target_seconds)
    return saved_seconds >= max(policy.noticed_gain_seconds, noticed_seconds)


def _lower_setting(
    models: Sequence[Model], start: Sizing, name: SettingName, values: Sequence[float], policy: Policy
) -> Sizing:
    """Return ``start`` with the lowest of the ``values`` of one setting at which no load gets noticeably slower.

    ``values`` are in rising order, and ``start`` has the last of them. If every lower value is too slow, that stays.

    A value is too slow if a load's outcome with it is not close to its outcome with ``start`` (`_is_close`). There is
    one exception, for more workers than a first step has (`policy.first_step_workers`). At such a number, a load whose
    slow requests use at most `_MAX_AMPLE_STRAIN` of their allowed time does not count, however much quicker it would be
    with ``start``. The same holds for a CPU limit from `_FIRST_STEP_CORES` on.
    """
    tolerance = _get_tolerance(name, policy)

    def is_enough(value: float) -> bool:
        sizing = start.with_value(name, value)
        demanding_models = models
        has_many_workers = name == SettingName.CONCURRENCY and value > policy.first_step_workers
        has_whole_core = name == SettingName.CPU and value >= _FIRST_STEP_CORES
        if has_many_workers or has_whole_core:
            demanding_models = [model for model in models if not _is_amply_served(model(sizing))]
        return all(_is_close(model(sizing), model(start), tolerance) for model in demanding_models)

    if len(values) == 1:
        return start.with_value(name, values[0])
    # Each try may cost a simulation. Most loads need neither more QPS nor more CPU, so for these two settings the
    # lowest value is tried first, which usually saves the binary search.
    if name != SettingName.CONCURRENCY and is_enough(values[0]):
        return start.with_value(name, values[0])
    lowest_index = bisect_left(values, True, hi=len(values) - 1, key=is_enough)
    return start.with_value(name, values[lowest_index])


def _is_amply_served(outcome: Outcome) -> bool:
    """Whether a load would still meet the objective if it were much larger.

    That is taken to be so if its slow requests use at most `_MAX_AMPLE_STRAIN` of their allowed time.
    """
    return outcome.strain <= _MAX_AMPLE_STRAIN


def _get_tolerance(name: SettingName, policy: Policy) -> _Tolerance:
    """Return how much delay a lower value of a setting may add.

    Of the fraction and the seconds, the larger allowance counts. The costlier a setting is, the more it may add:

    >>> for name in _SEARCH_ORDER:
    ...     print(name, _get_tolerance(name, Policy()))
    qps _Tolerance(ratio=0.2, seconds=1.5)
    cpu_cores _Tolerance(ratio=0.1, seconds=0.5)
    concurrency _Tolerance(ratio=0.1, seconds=0.25)
    """
    if name == SettingName.CONCURRENCY:
        return _Tolerance(policy.close_ratio, policy.smallest_gain_ratio * policy.wait_target_seconds)
    if name == SettingName.QPS:
        return _Tolerance(_QPS_RATIO_FACTOR * policy.close_ratio, _QPS_SECONDS_FACTOR * policy.close_seconds)
    return _Tolerance(policy.close_ratio, policy.close_seconds)


def _is_close(outcome: Outcome, best: Outcome, tolerance: _Tolerance) -> bool:
    """Whether a load's ``outcome`` with a lower setting is about as good as its ``best`` outcome with the higher one.

    The mean delay may grow by at most the tolerance's seconds, or by its ratio of the best delay if that is more. If
    the best outcome meets the objective, ``outcome`` has to meet it too. Otherwise the slow requests may miss the
    objective by a little more, within the tolerance's ratio.
    """
    max_strain = 1.0 if best.strain <= 1.0 else (1.0 + tolerance.ratio) * best.strain
    if outcome.strain > max_strain:
        return False
    max_added_seconds = max(tolerance.seconds, tolerance.ratio * best.seconds)
    is_too_slow = outcome.seconds - best.seconds > max_added_seconds
    return not is_too_slow


def size_burst(qps: float, fanout_pods: float, policy: Policy) -> int:
    """Return the value of `--burst` that goes with a QPS.

    That is `policy.burst_of_qps` times the QPS. If a single RayCluster gets more Pods than that (``fanout_pods``), the
    burst holds all of them, up to `policy.largest_burst_of_qps` times the QPS.

    >>> [size_burst(qps=100.0, fanout_pods=pods, policy=Policy()) for pods in (4, 500, 5000)]
    [200, 500, 1000]
    """
    wanted_burst = max(policy.burst_of_qps * qps, fanout_pods)
    max_burst = policy.largest_burst_of_qps * qps
    return math.ceil(min(wanted_burst, max_burst))


def estimate_needs(
    speedup: float, used_qps: float, used_cores: float, policy: Policy, *, cpu_share: float = 1.0
) -> dict[SettingName, float]:
    """Return the QPS and the CPU limit, by name, that an operator needs to get ``speedup`` times as much work done.

    Both have room to spare, by `policy.qps_headroom` and `policy.cpu_headroom`. ``cpu_share`` is the part of the used
    cores that grows with this work. Here the work itself will take 40 API requests a second and 0.5 cores:

    >>> needs = estimate_needs(speedup=4.0, used_qps=10.0, used_cores=0.2, policy=Policy(), cpu_share=0.5)
    >>> needs[SettingName.QPS], needs[SettingName.CPU]
    (52.0, 0.625)
    """
    cpu_factor = 1.0 + cpu_share * (speedup - 1.0)
    return {
        SettingName.QPS: speedup * used_qps * policy.qps_headroom,
        SettingName.CPU: cpu_factor * used_cores / policy.cpu_headroom,
    }
