"""The values that each setting may have, and the search within them.

The search knows only what a setting gains, and a model never shows harm that was not measured. So all that protects the
cluster narrows the list of values before the search begins: what the findings forbid, what did worse before, a learnt
capacity, and the size of one step. No result has to be corrected afterwards.
"""

import math
from collections.abc import Mapping, Sequence

from advisor.advice.changes import (
    Ceiling,
)
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.patches import Target
from advisor.advice.results.upgrade import find_qps_release
from advisor.advice.search import SETTINGS, Sizing, get_highest, list_values, round_up, search_settings
from advisor.advice.step import find_capacity_ceiling, find_try_ceiling, get_step_qps, get_step_workers, take_try
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.inputs.policy import Policy


def list_forbidden(inputs: AdviceInputs) -> dict[str, Ceiling]:
    """Return the highest value of each setting of which the findings or a load forbid more."""
    loads = [known.model for known in inputs.loads]
    if inputs.backlog is not None:  # its findings are newer than those of the episode
        loads.append(inputs.backlog.load)
    elif not any(_supersedes(known, inputs.findings.episode) for known in inputs.loads):
        loads.append(inputs.findings.episode)
    of_try = find_try_ceiling(inputs)
    # During a backlog, the rollout's trial shows within minutes whether slow writes queue.
    may_try = of_try is not None or inputs.backlog is not None
    workers = of_try or find_capacity_ceiling(inputs)
    ceilings = {} if workers is None else {"concurrency": workers}
    for load in loads:
        has_more_memory = inputs.present.get("memory_bytes", 0.0) > (load.settings.memory_limit_bytes.value or math.inf)
        for name in SETTINGS:
            ruling = load.rulings.get(name)
            is_lifted = (ruling.is_for_memory and has_more_memory) or (ruling.is_untried and may_try)
            if ruling.effect is Effect.HARMFUL and not is_lifted:
                ceiling = Ceiling(Sizing.from_settings(load.settings).get(name), ruling.reason)
                ceilings[name] = min(ceilings.get(name, ceiling), ceiling)
    return ceilings


def select_allowed(values: Mapping[str, float], ceilings: Mapping[str, Ceiling]) -> dict[str, float]:
    """Return the values that no ceiling forbids."""
    return {name: value for name, value in values.items() if name not in ceilings or value <= ceilings[name].value}


def _supersedes(known: KeptLoad, episode: Load) -> bool:
    """Whether a load shows better than the findings' episode what does harm: it came later, or is its simulation."""
    is_later = any(seen.is_late and seen.since >= episode.window.end for seen in known.load.trials)
    is_same_time = any(episode.window.overlap(seen.since, seen.until) for seen in known.load.trials)
    is_its_simulation = is_same_time and episode.queued_seconds > 0.0 and bool(known.model.reproduction)
    return is_later or is_its_simulation


def search_within(
    models: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], standing: Sizing, inputs: AdviceInputs
) -> Sizing:
    """Return the settings for some loads: the present or the standing ones, unless others would gain noticeably."""
    current, values = inputs.current, list_allowed(models, ceilings, inputs)
    # A limit that is proven to bind rises in any case, unless a run shows that this would gain nothing.
    binding = [
        name
        for name in ("qps", "cpu_cores")
        if any(model.simulated is None and model.is_short_of(name, current) for model in models)
    ]
    kept = [
        sizing
        for sizing in (current, standing)
        if all(sizing.get(name) >= values[name][0] for name in binding)
        and all(sizing.get(name) <= max(values[name][-1], current.get(name)) for name in SETTINGS)
    ]
    outcomes = [model.get_outcome for model in models] + ([] if inputs.planned is None else [inputs.planned])
    if _is_short("concurrency", models, current):
        # With fewer workers than polls keep busy their queue never empties, even if its waits are short so far.
        polling = inputs.policy.target_utilisation * max(model.polling_workers for model in models)
        workers = values["concurrency"]
        values["concurrency"] = [value for value in workers[1:] if value >= polling] or workers[-1:]
    chosen = search_settings(outcomes, values, inputs.policy, kept)
    return chosen if chosen in kept or inputs.candidates else _drop_needless_limit(chosen, values, inputs)


def step_within(model: LoadModel, ceilings: Mapping[str, Ceiling], inputs: AdviceInputs) -> Sizing:
    """Return the try for a load that no model can size."""
    values = list_allowed([model], ceilings, inputs)
    return _drop_needless_limit(take_try(model, values, inputs), values, inputs)


def list_allowed(
    models: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs
) -> dict[str, Sequence[float]]:
    """Return the values that each setting may have, in rising order."""
    target, policy = inputs.target, inputs.policy
    values = {name: inputs.candidates.get(name) or _list_values(name, models, target, policy) for name in SETTINGS}
    for name in values.keys() & ceilings.keys():
        highest = max(inputs.current.get(name), min(values[name][-1], ceilings[name].value))
        values[name] = [*(value for value in values[name] if value < highest), highest]
    return values


def _drop_needless_limit(chosen: Sizing, values: Mapping[str, Sequence[float]], inputs: AdviceInputs) -> Sizing:
    """Set an unknown CPU limit only for what other settings add to its use: nothing shows that it binds now.

    It is never below one that was advised before, which the operator may have by now.
    """
    if inputs.target.settings.cpu_limit_cores.known:
        return chosen
    unlimited = chosen.with_value("cpu_cores", math.inf)
    if unlimited == inputs.current or chosen.cpu_cores <= values["cpu_cores"][0]:
        return unlimited
    return chosen.with_value("cpu_cores", max(chosen.cpu_cores, inputs.applied.get("cpu_cores", 0.0)))


def raise_to(current: Sizing, values: Mapping[str, float]) -> Sizing:
    """Return the settings with those of the values that are higher, and with one for an unknown CPU limit."""
    for name in SETTINGS:
        is_unknown = name == "cpu_cores" and current.cpu_cores == math.inf
        if name in values and (is_unknown or values[name] > current.get(name)):
            current = current.with_value(name, values[name])
    return current


def _list_values(name: str, models: Sequence[LoadModel], target: Target, policy: Policy) -> Sequence[float]:
    """Return the values of a setting that the loads may need, in rising order."""
    current = Sizing.from_settings(target.settings)
    value, short = current.get(name), [model for model in models if model.is_short_of(name, current)]
    if name == "qps" and (release := find_qps_release(target.settings)) is not None:
        return (release.default_qps if short else value,)
    if name == "cpu_cores" and not target.settings.cpu_limit_cores.known:
        value = _get_least_cpu_limit(models, target, policy)
    is_behind_unknown_limit = name == "concurrency" and current.qps == math.inf and _is_short("qps", models, current)
    is_other_step = policy.cautious and not short and not _is_short("concurrency", models, current)
    if value == math.inf or is_behind_unknown_limit or is_other_step:
        return (value,)
    queues = [queue for model in models for queue in model.queues]
    needed = max((queue.steady_workers for queue in queues), default=0.0) if name == "concurrency" else 0.0
    is_binding = bool(short) and name != "concurrency"
    highest = get_highest(name, value, policy, is_late=is_binding or _is_late(models, current), needed=needed)
    if name == "concurrency":
        keys = (queue.keys or math.inf for queue in queues if queue.is_short or queue.steady_speedup)
        most_keys = math.inf if any(model.load.has_just_begun for model in models) else max(keys, default=math.inf)
        return list_values(name, value, min(highest, most_keys, get_step_workers(models, policy)))
    if name == "qps":
        highest = min(highest, max(round_up(name, 2.0 * value), get_step_qps(models, current.concurrency, policy)))
    # A limit that binds rises with any change, but QPS only as far as a run shows that this is needed.
    if short and (name == "cpu_cores" or any(model.simulated is None for model in short)):
        # Without a wait that could be shortened, nothing shows how much is missing.
        is_sized = any(model.simulated is not None or model.main_queue is not None for model in short)
        value = min(highest, round_up(name, value * (2.0 if is_sized else policy.largest_step)))
    elif name == "qps" and any(model.may_wait_in_limiter for model in models):
        value = min(highest, round_up(name, 2.0 * value))
    return list_values(name, value, highest)


def _is_short(name: str, models: Sequence[LoadModel], current: Sizing) -> bool:
    return any(model.is_short_of(name, current) for model in models)


def _is_late(models: Sequence[LoadModel], current: Sizing) -> bool:
    """Whether a load that lacks something misses the objective by its figures, or these do not show its delay."""
    # Only a measurement with the present settings takes the advice beyond its usual limits.
    short = (model for model in models if model.load.can_size and model.measured == current)
    return any(
        model.is_late_now or model.main_queue is None or model.calculated.get_outcome(current).strain > 1.0
        for model in short
    )


def _get_least_cpu_limit(models: Sequence[LoadModel], target: Target, policy: Policy) -> float:
    """Return what an unknown CPU limit is at least: the default of KubeRay's chart, or what the operator has used."""
    used = [model.load.rates.cpu_cores or 0.0 for model in models if model.load.rulings.cpu_cores.may_help]
    cores = max((CHART_CPU_LIMIT_CORES, *used))
    return cores if target.profile.is_kuberay and any(used) and cores < policy.max_cpu_cores / 2.0 else math.inf
