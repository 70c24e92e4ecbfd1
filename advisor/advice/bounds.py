"""The values that each setting may have, and the search within those values.

The search knows only what a setting gains, and a model never shows harm that was not measured. So everything that
protects the cluster narrows the list of values before the search begins: the ceilings (`ceilings.py`), the policy's
limits, and the size of one step (`step.py`). No result of the search has to be corrected afterwards.

Suppose that a sweep is late with 1 worker, which sent 1 write at a time. The policy allows 32 workers, but one step
goes only to 10. So the search may choose among 1, 4, 8 and 10 workers. If 8 workers did worse than 4 last week, the
ceiling is 4, and only 1 and 4 are left.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.patches import Target
from advisor.advice.results.upgrade import find_qps_release
from advisor.advice.search import SETTINGS, Model, Sizing, get_highest, list_values, round_up, search_settings
from advisor.advice.slow_writes import size_try
from advisor.advice.step import get_step_qps, get_step_workers
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.inputs.policy import Policy

_MIN_RAISE_FACTOR: Final = 2.0
"""A limit that binds is at least doubled. A smaller change would not be worth its restart."""


def search_within(
    models: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], standing: Sizing, inputs: AdviceInputs
) -> Sizing:
    """Return the settings for some loads.

    The present settings are preferred, and then the ``standing`` ones, which were recommended before. Other settings
    are returned only if a load would gain noticeably from them.
    """
    current = inputs.current
    allowed = list_allowed(models, ceilings, inputs)
    preferred = [sizing for sizing in (current, standing) if _can_stay(sizing, allowed, models, current)]
    outcomes: list[Model] = [model.get_outcome for model in models]
    if inputs.planned is not None:
        outcomes.append(inputs.planned)
    if _is_short_of("concurrency", models, current):
        allowed["concurrency"] = _select_enough_for_polls(allowed["concurrency"], models, inputs.policy)
    chosen = search_settings(outcomes, allowed, inputs.policy, preferred)
    if chosen in preferred or inputs.candidates:
        return chosen
    return _drop_needless_limit(chosen, allowed, inputs)


def _can_stay(
    sizing: Sizing, allowed: Mapping[str, Sequence[float]], models: Sequence[LoadModel], current: Sizing
) -> bool:
    """Whether the search may return some present or standing settings unchanged.

    It may not if they keep a QPS or CPU limit that a finding has proven to bind. Only the simulator can show that
    raising such a limit would gain nothing. Nor may it if they raise a setting above what is allowed now.
    """
    for name in ("qps", "cpu_cores"):
        is_binding = any(model.simulated is None and model.is_short_of(name, current) for model in models)
        if is_binding and sizing.get(name) < allowed[name][0]:
            return False
    return all(sizing.get(name) <= max(allowed[name][-1], current.get(name)) for name in SETTINGS)


def _select_enough_for_polls(workers: Sequence[float], models: Sequence[LoadModel], policy: Policy) -> Sequence[float]:
    """Return the numbers of workers above the present one that can keep up with the polls; at least the highest.

    KubeRay polls each running RayJob and RayService again and again. With fewer workers than those polls keep busy,
    their queue never empties, even if its waits have been short so far.
    """
    busy_workers = policy.target_utilisation * max(model.polling_workers for model in models)
    return [value for value in workers[1:] if value >= busy_workers] or workers[-1:]


def step_within(model: LoadModel, ceilings: Mapping[str, Ceiling], inputs: AdviceInputs) -> Sizing:
    """Return the settings of one whole step below the ceilings, for a load that no model can size."""
    allowed = list_allowed([model], ceilings, inputs)
    return _drop_needless_limit(size_try(model, allowed, inputs), allowed, inputs)


def list_allowed(
    models: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs
) -> dict[str, Sequence[float]]:
    """Return the values that each setting may have, in rising order.

    A ceiling ends a list. If the present value is above the ceiling already, the present value ends the list instead.
    """
    allowed = {
        name: inputs.candidates.get(name) or _list_values(name, models, inputs.target, inputs.policy)
        for name in SETTINGS
    }
    for name in allowed.keys() & ceilings.keys():
        highest = max(inputs.current.get(name), min(allowed[name][-1], ceilings[name].value))
        lower_values = [value for value in allowed[name] if value < highest]
        allowed[name] = [*lower_values, highest]
    return allowed


def _drop_needless_limit(chosen: Sizing, allowed: Mapping[str, Sequence[float]], inputs: AdviceInputs) -> Sizing:
    """Return the chosen settings without their CPU limit, if the present limit is unknown and may well be enough.

    The operator's own metrics do not show its CPU limit, so nothing proves that the limit binds now. A limit is
    recommended only if other settings rise too, and would then need more CPU than the operator is known to get. That
    limit is never below one that was recommended before, because the operator may have the earlier one by now.
    """
    if inputs.target.settings.cpu_limit_cores.known:
        return chosen
    without_limit = chosen.with_value("cpu_cores", math.inf)
    changes_only_cpu = without_limit == inputs.current
    needs_more_cpu = chosen.cpu_cores > allowed["cpu_cores"][0]
    if changes_only_cpu or not needs_more_cpu:
        return without_limit
    return chosen.with_value("cpu_cores", max(chosen.cpu_cores, inputs.applied.get("cpu_cores", 0.0)))


def raise_to(sizing: Sizing, values: Mapping[str, float]) -> Sizing:
    """Return some settings, raised to those of the values that are higher. Lower values change nothing.

    A CPU limit that is unknown counts as infinite in a `Sizing`. It is replaced by any value that is given for it.
    """
    for name in SETTINGS:
        if name not in values:
            continue
        is_unknown_limit = name == "cpu_cores" and sizing.cpu_cores == math.inf
        if is_unknown_limit or values[name] > sizing.get(name):
            sizing = sizing.with_value(name, values[name])
    return sizing


def _list_values(name: str, models: Sequence[LoadModel], target: Target, policy: Policy) -> Sequence[float]:
    """Return the values of a setting that the loads may need, in rising order, before any ceiling."""
    current = Sizing.from_settings(target.settings)
    # A cautious policy raises a setting that nothing lacks only together with the workers.
    lacks_it_or_workers = _is_short_of(name, models, current) or _is_short_of("concurrency", models, current)
    may_rise = lacks_it_or_workers or not policy.cautious
    if name == "concurrency":
        return _list_workers(models, current, policy) if may_rise else (current.concurrency,)
    if name == "qps":
        release = find_qps_release(target.settings)
        if release is not None:
            # The running release has no flag for the QPS. The only other value is the default after an upgrade.
            return (release.default_qps if _is_short_of("qps", models, current) else current.qps,)
        return _list_qps(models, current, policy) if may_rise else (current.qps,)
    cores = current.cpu_cores
    if not target.settings.cpu_limit_cores.known:
        cores = _get_least_cpu_limit(models, target, policy)
    return _list_cores(cores, models, current, policy) if may_rise else (cores,)


def _list_workers(models: Sequence[LoadModel], current: Sizing, policy: Policy) -> Sequence[float]:
    """Return the numbers of workers from the present one up to one step, but no more than there are objects to serve.

    If the loads wait in a client limiter whose QPS is unknown, no higher QPS can be recommended. More workers would
    then only wait there too, so the present number is the only one.
    """
    is_behind_unknown_limiter = current.qps == math.inf and _is_short_of("qps", models, current)
    if current.concurrency == math.inf or is_behind_unknown_limiter:
        return (current.concurrency,)
    queues = [queue for model in models for queue in model.queues]
    steady_workers = max((queue.steady_workers for queue in queues), default=0.0)
    is_late = _is_late(models, current)
    highest = get_highest("concurrency", current.concurrency, policy, is_late=is_late, needed=steady_workers)
    highest = min(highest, _count_most_objects(models), get_step_workers(models, policy))
    return list_values("concurrency", current.concurrency, highest)


def _count_most_objects(models: Sequence[LoadModel]) -> float:
    """Return the most objects that a full queue had; infinite if that is unknown, or if a burst may still grow.

    Two workers never reconcile the same object. So five RayServices can keep at most five workers busy.
    """
    if any(model.load.has_just_begun for model in models):
        return math.inf
    full_queues = [queue for model in models for queue in model.queues if queue.is_bottleneck]
    return max((queue.keys or math.inf for queue in full_queues), default=math.inf)


def _list_qps(models: Sequence[LoadModel], current: Sizing, policy: Policy) -> Sequence[float]:
    """Return the values of the QPS up to one step.

    A high QPS takes protection from the API server. So for a simulated load the list begins with the present value,
    even if the limiter binds, and a simulation has to show that more is needed.
    """
    if current.qps == math.inf:
        return (current.qps,)
    lacking = [model for model in models if model.is_short_of("qps", current)]
    doubled = round_up("qps", _MIN_RAISE_FACTOR * current.qps)
    highest = get_highest("qps", current.qps, policy, is_late=bool(lacking) or _is_late(models, current))
    highest = min(highest, max(doubled, get_step_qps(models, current.concurrency, policy)))
    lowest = current.qps
    if any(model.simulated is None for model in lacking):
        lowest = min(highest, _raise_binding_limit("qps", current.qps, lacking, policy))
    elif any(model.may_wait_in_limiter for model in models):
        lowest = min(highest, doubled)
    return list_values("qps", lowest, highest)


def _list_cores(cores: float, models: Sequence[LoadModel], current: Sizing, policy: Policy) -> Sequence[float]:
    """Return the CPU limits from ``cores`` on. If a load was throttled, the list begins with twice that or more."""
    if cores == math.inf:
        return (cores,)
    lacking = [model for model in models if model.is_short_of("cpu_cores", current)]
    highest = get_highest("cpu_cores", cores, policy, is_late=bool(lacking) or _is_late(models, current))
    lowest = cores
    if lacking:
        lowest = min(highest, _raise_binding_limit("cpu_cores", cores, lacking, policy))
    return list_values("cpu_cores", lowest, highest)


def _raise_binding_limit(name: str, value: float, lacking: Sequence[LoadModel], policy: Policy) -> float:
    """Return the least value for a limit that some loads have hit.

    If a model can tell how much is missing, that is twice the present value, and the search may go higher. Without a
    simulation or a queue no model can tell, so the limit rises by the policy's largest step.
    """
    can_be_sized = any(model.simulated is not None or model.main_queue is not None for model in lacking)
    factor = _MIN_RAISE_FACTOR if can_be_sized else policy.largest_step
    return round_up(name, value * factor)


def _is_short_of(name: str, models: Sequence[LoadModel], current: Sizing) -> bool:
    return any(model.is_short_of(name, current) for model in models)


def _is_late(models: Sequence[LoadModel], current: Sizing) -> bool:
    """Whether a load that lacks some setting is late with the present settings, or its figures cannot rule that out.

    Such a load may take a setting beyond the policy's usual limit. A load that was measured with other settings may
    not.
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
    use of CPU was measured, and if the operator already uses half of the most that the policy would recommend.
    """
    used_cores = [model.load.rates.cpu_cores or 0.0 for model in models if model.load.rulings.cpu_cores.may_help]
    if not target.profile.is_kuberay or not any(used_cores):
        return math.inf
    cores = max((CHART_CPU_LIMIT_CORES, *used_cores))
    return cores if cores < policy.max_cpu_cores / _MIN_RAISE_FACTOR else math.inf
