"""The values that each setting may have, and the search within those values.

The search knows only what a setting gains, and a model never shows harm that was not measured. So everything that
protects the cluster narrows the list of values before the search begins: the ceilings (`limits.py`), the policy's
limits, and the size of one step (`step.py`). So the search cannot raise a setting beyond these bounds. `list_allowed`
makes the lists.

Suppose that a sweep is late with 1 worker, which sent 1 write at a time. Suppose also that the policy allows 32
workers, but that one step goes only to 10. The search may then choose among 1, 4, 8 and 10 workers. If 8 workers did
worse than 4 last week, the ceiling is 4, and only 1 and 4 are left. That kind of ceiling is added only once a search
has wanted to repeat the change, and `choosing.py` then searches again.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose
from advisor.advice.load_model import LoadModel
from advisor.advice.patches import Target
from advisor.advice.results.upgrade import find_qps_release
from advisor.advice.search import Model, complete_first_step, get_highest, list_values, round_up, search_settings
from advisor.advice.slow_writes import size_try
from advisor.advice.step import get_step_qps, get_step_workers
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues, Sizing

_MIN_RAISE_FACTOR: Final = 2.0
"""A QPS or CPU limit *binds* if a finding shows that it was too low for a load, and it has not been raised since. Such
a limit is multiplied by at least this factor and then rounded up, because a smaller change would not be worth its
restart. It rises by less only if the policy's limit or a ceiling allows no more. For a simulated load, the simulation
may show that the limit can stay, or that a smaller rise of QPS is enough. An unknown CPU limit gets no value at all if
this multiple of the operator's use of CPU would reach the policy's limit."""


def search_within(models: Sequence[LoadModel], limits: Limits, standing: Sizing, inputs: AdviceInputs) -> Sizing:
    """Return the settings for some loads.

    The present settings are preferred, and then the ``standing`` ones, which were recommended before. Other settings
    are returned only if a load would gain noticeably from them.

    There are two exceptions. Settings are not preferred if they keep a limit that is proven to bind, or if they raise a
    setting above what is allowed now (`_can_stay`). And if the present CPU limit is unknown, the result may have no CPU
    limit (an infinite one), although the search found one (`_drop_needless_limit`).
    """
    current = inputs.present.sizing
    allowed = list_allowed(models, limits, inputs)
    preferred = [sizing for sizing in (current, standing) if _can_stay(sizing, allowed, models, current)]
    outcomes: list[Model] = [model.get_outcome for model in models]
    if inputs.planned is not None:
        outcomes.append(inputs.planned)
    if _is_short_of(SettingName.CONCURRENCY, models, current):
        allowed[SettingName.CONCURRENCY] = _select_enough_for_polls(
            allowed[SettingName.CONCURRENCY], models, inputs.policy
        )
    # A CPU limit that may not exist must not hold the workers back. So it is sized last, for the chosen workers.
    is_cpu_sized_last = _may_lack_cpu_limit(models, inputs)
    searched = {**allowed, SettingName.CPU: (math.inf,)} if is_cpu_sized_last else allowed
    chosen = search_settings(outcomes, searched, inputs.policy, preferred)
    if chosen in preferred or inputs.candidates:
        return chosen
    if chosen.concurrency > current.concurrency:
        chosen = complete_first_step(chosen, allowed[SettingName.CONCURRENCY], inputs.policy)
    if is_cpu_sized_last:
        chosen = _size_cpu(chosen, allowed[SettingName.CPU], outcomes, inputs.policy)
    return _drop_needless_limit(chosen, allowed, limits, inputs)


def _may_lack_cpu_limit(models: Sequence[LoadModel], inputs: AdviceInputs) -> bool:
    """Whether no CPU limit is known or stated, and all loads were measured to run without any throttling."""
    if inputs.present.is_known(SettingName.CPU) or inputs.candidates or not models:
        return False
    return all(model.load.rulings.cpu_cores.is_untried for model in models)


def _size_cpu(chosen: Sizing, cores: Sequence[float], outcomes: Sequence[Model], policy: Policy) -> Sizing:
    """Return the chosen settings with one of some CPU limits: the lowest, unless a load gains noticeably from more."""
    values = {SettingName.CONCURRENCY: (chosen.concurrency,), SettingName.QPS: (chosen.qps,), SettingName.CPU: cores}
    return search_settings(outcomes, values, policy, kept=[chosen.with_value(SettingName.CPU, cores[0])])


def _can_stay(
    sizing: Sizing, allowed: Mapping[SettingName, Sequence[float]], models: Sequence[LoadModel], current: Sizing
) -> bool:
    """Whether the search may return some present or standing settings unchanged.

    Suppose that a finding has proven the present QPS or CPU limit to bind a load. Only the simulator can show that
    raising such a limit would gain nothing. So if that load is not simulated, the result is False for settings in which
    this limit is below its lowest ``allowed`` value.

    The result is also False if a setting is above both its highest ``allowed`` value and its ``current`` value. A
    current value that is above all allowed values may stay.
    """
    for name in (SettingName.QPS, SettingName.CPU):
        is_binding = any(model.simulated is None and model.is_short_of(name, current) for model in models)
        if is_binding and sizing.get(name) < allowed[name][0]:
            return False
    return all(sizing.get(name) <= max(allowed[name][-1], current.get(name)) for name in SIZING_SETTINGS)


def _select_enough_for_polls(workers: Sequence[float], models: Sequence[LoadModel], policy: Policy) -> Sequence[float]:
    """Return the numbers of workers above the present one that can keep up with the polls; at least the highest.

    KubeRay polls each running RayJob and RayService again and again. With fewer workers than those polls keep busy,
    their queue never empties, even if its waits have been short so far.

    ``workers`` is in rising order, and begins with the present number. That number is left out even if the loads have
    no polls. The polls of the load that needs most decide, without room to spare: if they keep 6 workers busy, 1, 4, 8
    and 10 become 8 and 10. If no number is left, the result has only the last of ``workers``, which may be the present
    one.
    """
    busy_workers = policy.target_utilisation * max(model.polling_workers for model in models)
    return [value for value in workers[1:] if value >= busy_workers] or workers[-1:]


def step_within(model: LoadModel, limits: Limits, inputs: AdviceInputs) -> Sizing:
    """Return the settings of one whole step below the ceilings, for a load that no model can size.

    `size_try` gives the values. If the present CPU limit is unknown, `_drop_needless_limit` may leave the new limit
    out.
    """
    allowed = list_allowed([model], limits, inputs)
    return _drop_needless_limit(size_try(model, allowed, inputs), allowed, limits, inputs)


def list_allowed(
    models: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs
) -> dict[SettingName, Sequence[float]]:
    """Return the values that the concurrency, QPS and CPU limit may each have, in rising order.

    These are the candidates of the inputs if a setting has any, and otherwise the values of `_list_values`.

    A ceiling ends a list, and becomes its last value: a ceiling of 6 turns 1, 4, 8 and 10 into 1, 4 and 6. A ceiling
    above the last value adds nothing. If the present value is above the ceiling already, the present value ends the
    list instead. The first value of the list stands for an unknown present value.
    """
    allowed = {
        name: inputs.candidates.get(name) or _list_values(name, models, inputs.target, inputs.policy)
        for name in SIZING_SETTINGS
    }
    ceilings = limits.list_ceilings(Purpose.STEP)
    for name in allowed.keys() & ceilings.keys():
        present_value = inputs.present.get_limit(name) if inputs.present.is_known(name) else allowed[name][0]
        highest = min(allowed[name][-1], max(present_value, ceilings[name].value))
        lower_values = [value for value in allowed[name] if value < highest]
        allowed[name] = [*lower_values, highest]
    return allowed


def _drop_needless_limit(
    chosen: Sizing, allowed: Mapping[SettingName, Sequence[float]], limits: Limits, inputs: AdviceInputs
) -> Sizing:
    """Return the chosen settings without their CPU limit, if the present limit is unknown and may well be enough.

    The operator's own metrics do not show its CPU limit, so nothing proves that the limit binds now. A limit is
    recommended only if other settings rise too, and would then need more CPU than the operator is known to get. That
    limit is never below one that was recommended before and counts as applied, because the operator may have the
    earlier one by now.

    Settings without a CPU limit have an infinite one. What the operator is known to get is the lowest ``allowed``
    limit. If the present limit is known, ``chosen`` is returned unchanged.
    """
    if inputs.present.is_known(SettingName.CPU):
        return chosen
    without_limit = chosen.with_value(SettingName.CPU, math.inf)
    changes_only_cpu = without_limit == inputs.present.sizing
    needs_more_cpu = chosen.cpu_cores > allowed[SettingName.CPU][0]
    if changes_only_cpu or not needs_more_cpu:
        return without_limit
    applied_cores = limits.cap(inputs.applied, Purpose.STEP).get(SettingName.CPU, 0.0)
    return chosen.with_value(SettingName.CPU, max(chosen.cpu_cores, applied_cores))


def raise_to(sizing: Sizing, values: SettingValues) -> Sizing:
    """Return some settings, raised to those of the values that are higher. Lower values change nothing.

    A CPU limit that is unknown counts as infinite in a `Sizing`. It is replaced by any value that is given for it. An
    unknown concurrency or QPS stays infinite. Values of other settings, such as Burst, are ignored. A negative QPS
    among the values turns the client limiter off, and so raises the QPS to infinity.
    """
    for name in SIZING_SETTINGS:
        if name not in values:
            continue
        is_unknown_limit = name == SettingName.CPU and sizing.cpu_cores == math.inf
        value = values.get_limit(name)
        if is_unknown_limit or value > sizing.get(name):
            sizing = sizing.with_value(name, value)
    return sizing


def _list_values(name: SettingName, models: Sequence[LoadModel], target: Target, policy: Policy) -> Sequence[float]:
    """Return the values of a setting that the loads may need, in rising order, before any ceiling.

    The list has only one value if the setting cannot rise, for example because it has no limit. Two rules for that are
    applied here. Under a cautious policy, a setting keeps its present value unless a
    finding shows that a load lacks this setting or lacks workers. And in a release that cannot set QPS, the only QPS is
    the default after an upgrade if a load lacks QPS, and otherwise the present QPS.

    For an unknown CPU limit, the value of `_get_least_cpu_limit` takes the place of the present value. `_list_workers`,
    `_list_qps` and `_list_cores` have the rules for each setting.
    """
    present = target.settings.values
    current = present.sizing
    # A cautious policy raises a setting only if a load lacks this setting, or lacks workers.
    lacks_it_or_workers = _is_short_of(name, models, current) or _is_short_of(SettingName.CONCURRENCY, models, current)
    may_rise = lacks_it_or_workers or not policy.cautious
    if name == SettingName.CONCURRENCY:
        return _list_workers(models, present, policy) if may_rise else (current.concurrency,)
    if name == SettingName.QPS:
        release = find_qps_release(target.settings)
        if release is not None:
            # The running release has no flag for the QPS. The only other value is the default after an upgrade.
            return (release.default_qps if _is_short_of(SettingName.QPS, models, current) else current.qps,)
        return _list_qps(models, current, policy) if may_rise else (current.qps,)
    cores = current.cpu_cores
    if not present.is_known(SettingName.CPU):
        cores = _get_least_cpu_limit(models, target, policy)
    return _list_cores(cores, models, current, policy) if may_rise else (cores,)


def _list_workers(models: Sequence[LoadModel], present: SettingValues, policy: Policy) -> Sequence[float]:
    """Return the numbers of workers from the present one up to one step, but no more than there are objects to serve.

    If the loads wait in a client limiter whose QPS is unknown, no higher QPS can be recommended. More workers would
    then only wait there too, so the present number is the only one.

    The policy's limit bounds the list too (`get_highest`). If the present number is unknown, or already at or above one
    of the bounds, it is the only number.
    """
    current = present.sizing
    lacks_qps = _is_short_of(SettingName.QPS, models, current)
    is_behind_unknown_limiter = lacks_qps and not present.has_limit(SettingName.QPS)
    if not present.has_limit(SettingName.CONCURRENCY) or is_behind_unknown_limiter:
        return (current.concurrency,)
    queues = [queue for model in models for queue in model.queues]
    steady_workers = max((queue.steady_workers for queue in queues), default=0.0)
    is_late = _is_late(models, current)
    highest = get_highest(SettingName.CONCURRENCY, current.concurrency, policy, is_late=is_late, needed=steady_workers)
    highest = min(highest, _count_most_objects(models), get_step_workers(models, policy))
    return list_values(SettingName.CONCURRENCY, current.concurrency, highest)


def _count_most_objects(models: Sequence[LoadModel]) -> float:
    """Return the most objects that a full queue had; infinite if that is unknown, or if a burst may still grow.

    Two workers never reconcile the same object. So five RayServices can keep at most five workers busy.

    A queue was full if its objects waited noticeably for a worker, or if its steady work needs more workers. The result
    is also infinite if no queue was full, or if the number of objects is unknown for even one full queue.
    """
    if any(model.load.has_just_begun for model in models):
        return math.inf
    full_queues = [queue for model in models for queue in model.queues if queue.is_bottleneck]
    return max((queue.keys or math.inf for queue in full_queues), default=math.inf)


def _list_qps(models: Sequence[LoadModel], current: Sizing, policy: Policy) -> Sequence[float]:
    """Return the values of the QPS up to one step. If QPS is unknown or the limiter is off, infinity is the only value.

    The list ends at the policy's limit (`get_highest`) or at the QPS of one step (`get_step_qps`), whichever is lower.
    One step always allows `_MIN_RAISE_FACTOR` times the present QPS, rounded up. The first of these rules that applies
    gives the list's first value, which is never above that end:

    1. The limiter binds a load that is not simulated: at least `_MIN_RAISE_FACTOR` times the present QPS
       (`_raise_binding_limit`).
    2. A load may wait in a limiter whose wait no metric shows: `_MIN_RAISE_FACTOR` times the present QPS, rounded up.
    3. Otherwise: the present QPS.

    A high QPS takes protection from the API server. So if the limiter binds only simulated loads, the list begins with
    the present value, and a simulation has to show that more is needed.
    """
    if current.qps == math.inf:
        return (current.qps,)
    lacking = [model for model in models if model.is_short_of(SettingName.QPS, current)]
    doubled = round_up(SettingName.QPS, _MIN_RAISE_FACTOR * current.qps)
    highest = get_highest(SettingName.QPS, current.qps, policy, is_late=bool(lacking) or _is_late(models, current))
    highest = min(highest, max(doubled, get_step_qps(models, current.concurrency, policy)))
    lowest = current.qps
    if any(model.simulated is None for model in lacking):
        lowest = min(highest, _raise_binding_limit(SettingName.QPS, current.qps, lacking, policy))
    elif any(model.may_wait_in_limiter for model in models):
        lowest = min(highest, doubled)
    return list_values(SettingName.QPS, lowest, highest)


def _list_cores(cores: float, models: Sequence[LoadModel], current: Sizing, policy: Policy) -> Sequence[float]:
    """Return the CPU limits from ``cores`` up to the policy's limit. If ``cores`` is infinite, it is the only value.

    If a load was throttled and the limit has not been raised since, the list begins with `_MIN_RAISE_FACTOR` times
    ``cores`` or more (`_raise_binding_limit`). If that is above the highest limit that the policy allows
    (`get_highest`), the list has only this highest limit.
    """
    if cores == math.inf:
        return (cores,)
    lacking = [model for model in models if model.is_short_of(SettingName.CPU, current)]
    highest = get_highest(SettingName.CPU, cores, policy, is_late=bool(lacking) or _is_late(models, current))
    lowest = cores
    if lacking:
        lowest = min(highest, _raise_binding_limit(SettingName.CPU, cores, lacking, policy))
    return list_values(SettingName.CPU, lowest, highest)


def _raise_binding_limit(name: SettingName, value: float, lacking: Sequence[LoadModel], policy: Policy) -> float:
    """Return the least value for a limit that the ``lacking`` loads have hit, rounded up to a round value.

    If a model can tell how much is missing, that is `_MIN_RAISE_FACTOR` times ``value``, and the search may go higher.
    It is enough that one of the loads has a simulation, or a queue that lacked workers. Otherwise no model can tell, so
    the limit rises by the factor `policy.largest_step`.
    """
    can_be_sized = any(model.simulated is not None or model.main_queue is not None for model in lacking)
    factor = _MIN_RAISE_FACTOR if can_be_sized else policy.largest_step
    return round_up(name, value * factor)


def _is_short_of(name: SettingName, models: Sequence[LoadModel], current: Sizing) -> bool:
    return any(model.is_short_of(name, current) for model in models)


def _is_late(models: Sequence[LoadModel], current: Sizing) -> bool:
    """Whether a load that lacks some setting is late with the present settings, or its figures cannot rule that out.

    Such a load may take a setting beyond the policy's usual limit. A load that was measured with other settings may
    not.

    The figures cannot rule it out if no queue of the load lacked workers, or if the formulas predict that the load
    misses the objective. Either counts even if the load was measured to be in time.
    """
    for model in models:
        if not model.load.can_size or model.measured != current:
            continue
        if model.is_late_now or model.main_queue is None:
            return True
        if model.calculated.get_outcome(current).strain > 1.0:
            return True
    return False


def _get_least_cpu_limit(models: Sequence[LoadModel], target: Target, policy: Policy) -> float:
    """Return what an unknown CPU limit is at least: the default of KubeRay's chart, or more if more has been used.

    The result is infinite, so that no limit is recommended, in three cases: for another operator than KubeRay, if no
    use of CPU was measured, and if `_MIN_RAISE_FACTOR` times the operator's use would reach `policy.max_cpu_cores`. The
    highest use of any load counts, but only among the loads whose findings say that more CPU may help. If there is no
    such load, no use counts as measured.
    """
    used_cores = [model.load.rates.cpu_cores or 0.0 for model in models if model.load.rulings.cpu_cores.may_help]
    if not target.profile.is_kuberay or not any(used_cores):
        return math.inf
    cores = round(max((CHART_CPU_LIMIT_CORES, *used_cores)), 2)  # a multiple of it can be recommended
    return cores if cores < policy.max_cpu_cores / _MIN_RAISE_FACTOR else math.inf
