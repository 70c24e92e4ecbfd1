"""How far one step may go. What was never exercised is unknown.

A recording with one worker says nothing about 32 parallel writes: a webhook may judge three Pods at a time. So a step
goes a bounded way beyond the parallel writes that were measured, as in TCP's slow start, and the next one follows only
if writes stayed quick. Where they did not, `loads/server_capacity.py` has found the limit, and the step leads back to
it. Polls write nothing, and get the workers that they need.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import get_last_with
from advisor.advice.loads.rulings import Effect
from advisor.advice.loads.server_capacity import (
    CLEAR_FACTOR,
    MIN_SERVED_WRITES,
    SAME_FACTOR,
    describe_capacity,
    has_new_failures,
)
from advisor.advice.search import Sizing, choose_at_least, round_down, round_up
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import LoadKind
from advisor.model.inputs.policy import Policy

_SLOW_WRITES_FACTOR: Final = 2.0
_CAUTIOUS_WRITE_SECONDS: Final = 1.0
_NOISE_FACTOR: Final = 1.15
"""Keeps a figure just below a coarse value from halving the step."""
_POD_SHARE: Final = 0.5
"""Of the writes that start a small cluster, those for Pods, which share one bucket of the client limiter."""


def get_step_workers(models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the most workers that one step may give some loads; infinite if they only poll."""
    if all(model.only_polls for model in models):
        return math.inf
    return _get_whole_step(models, policy)


def _get_whole_step(models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the workers for one step's writes, or for lasting polls if these need more."""
    return max(_get_step_writes(models, policy), _count_lasting_workers(models))


def get_step_qps(models: Sequence[LoadModel], workers: float, policy: Policy) -> float:
    """Return the highest QPS of one step. Many workers behind a limiter send QPS x seconds writes at the same time."""
    seconds = max((model.write_seconds or 0.0 for model in models), default=0.0)
    if not seconds or workers <= get_step_workers(models, policy):
        return math.inf
    return round_up("qps", _get_step_writes(models, policy) / seconds)


def _get_step_writes(models: Sequence[LoadModel], policy: Policy) -> float:
    """Return the most parallel writes of one step."""
    widest = max(models, key=lambda model: (model.parallel_writes, model.write_seconds or 0.0))
    smallest = float(math.ceil(CLEAR_FACTOR * widest.parallel_writes))  # whose effect can be measured
    if widest.has_slowed_down:
        return smallest
    write_seconds = policy.max_write_seconds or (_CAUTIOUS_WRITE_SECONDS if policy.cautious else None)
    # A step that turns out too large for a present backlog is undone within minutes. For a kept load it does harm for
    # that whole load, so the step is smaller if its writes could run into the shortest timeout of a webhook.
    safe_workers = _count_bearable_writes(widest, MIN_WEBHOOK_TIMEOUT_SECONDS)
    factor = policy.largest_step
    if write_seconds is None and widest.kept is not None and factor * widest.parallel_writes > safe_workers:
        factor = min(factor, _SLOW_WRITES_FACTOR)
    most = factor * _NOISE_FACTOR * widest.parallel_writes
    most = most // 1.0 if policy.cautious else round_down("concurrency", most)
    # Loads that are known to be in time are no reason for a leap.
    if not all(model.is_known_in_time for model in models):
        most = max(most, policy.first_step_workers)
    polling_workers = _count_polling_workers(models)
    if write_seconds is None:
        # The polls of a burst come with its writes, so the same timeout bounds their workers.
        return max(most, smallest, round_down("concurrency", min(polling_workers, safe_workers)))
    most = max(most, polling_workers)
    bearable = _count_bearable_writes(widest, write_seconds)
    if most <= bearable:
        return most
    # Only a step can show whether slow writes queue. A late load is worth that.
    is_in_time = all(model.is_served_now and model.kept and model.kept.modelled.writes for model in models)
    least = 0.0 if is_in_time else smallest
    even = min(2.0 * (bearable // 2.0), policy.first_step_workers)
    return max(least, even, round_down("concurrency", bearable))


def _count_bearable_writes(model: LoadModel, seconds: float) -> float:
    """Return the parallel writes with which a Pod takes some seconds, if the server turns out to be full already.

    At such a server, the time of a write grows with their number.
    """
    pod_seconds = _estimate_pod_seconds(model)
    return max(model.parallel_writes, MIN_SERVED_WRITES) * seconds / pod_seconds if pod_seconds else math.inf


def _estimate_pod_seconds(model: LoadModel) -> float:
    """Return the time to create a Pod; 0 if unknown. What creations take longer than updates is spent on Pods alone."""
    seconds = model.write_seconds or 0.0
    # Without API request times, the figure is the workers' time for each creation, and no worker waits for an Event.
    update_seconds = min(seconds, model.load.rates.update_seconds_mean or model.load.rates.write_seconds_mean or 0.0)
    share, load = _POD_SHARE, None if model.kept is None else model.kept.load
    if load is not None and load.kind is LoadKind.PODS and load.object_count:  # it creates little else
        share = min(1.0, max(share, load.object_count / load.size))
    return update_seconds + (seconds - update_seconds) / share


def _count_polling_workers(models: Sequence[LoadModel]) -> float:
    needed = max((model.polling_workers for model in models), default=0.0)
    return round_up("concurrency", needed) if needed > 1.0 else 0.0


def _count_lasting_workers(models: Sequence[LoadModel]) -> float:
    """Return the workers for the polls of the usual work. Those of a burst come with writes, whose bounds hold."""
    return _count_polling_workers([model for model in models if not model.is_burst])


def find_capacity_ceiling(inputs: AdviceInputs) -> Ceiling | None:
    """Return the workers that reach a learnt capacity, or that lasting polls need if these are more and did no harm."""
    if (capacity := inputs.capacity) is None:
        return None
    models = [LoadModel(known.model, inputs, known) for known in inputs.loads]
    polling = _count_lasting_workers(models)
    harmless = capacity.tried_workers // 2.0 if capacity.is_harmful else math.inf
    return Ceiling(max(capacity.workers, min(polling, harmless)), describe_capacity(capacity))


def find_try_ceiling(inputs: AdviceInputs) -> Ceiling | None:
    """Return the workers of a try behind slow writes that already seem to queue; None without such a try."""
    models = (LoadModel(known.model, inputs, known) for known in inputs.loads)
    rulings = [model.load.rulings.concurrency for model in models if model.deserves_try]
    if inputs.backlog is not None and inputs.capacity is None:  # its findings are newer than those of the loads
        rulings = [inputs.backlog.load.rulings.concurrency]
    ruling = next((ruling for ruling in rulings if ruling.is_untried and ruling.effect is Effect.HARMFUL), None)
    if ruling is None:
        return None
    return Ceiling(float(math.ceil(CLEAR_FACTOR * inputs.current.concurrency)), ruling.reason)


def find_step_to_capacity(models: Sequence[LoadModel], inputs: AdviceInputs) -> Sizing | None:
    """Return the settings that reach a learnt capacity, unless the present ones are near enough.

    Workers come down if they do harm, or if a late load was quicker with half of them. They go up if the user has gone
    back too far: a load that was modelled at the capacity cannot show what fewer workers lack.
    """
    capacity, ceiling, workers = inputs.capacity, find_capacity_ceiling(inputs), inputs.current.concurrency
    if capacity is None or ceiling is None or workers in (math.inf, ceiling.value):
        return None
    reaching = inputs.current.with_value("concurrency", ceiling.value)
    if workers < ceiling.value:
        full = (model for model in models if model.was_late and model.measured.concurrency > capacity.workers)
        is_too_low = CLEAR_FACTOR * workers <= capacity.served_writes and not all(model.is_served_now for model in full)
        return reaching if is_too_low else None
    later = (seen for known in inputs.loads if known.load.capacity for seen in known.load.trials if seen.writes)
    if any(seen.since > capacity.time and seen.settings.get("concurrency") == workers for seen in later):
        return None  # these workers have since served such a load without meeting the limit
    may_lack_cpu = any(model.load.rulings.cpu_cores.effect is Effect.UNKNOWN for model in models if model.is_late_now)
    if may_lack_cpu and not has_new_failures(capacity.before, capacity.after):
        return None  # a CPU limit makes writes look as slow, and fewer workers would then be slower still
    is_draining = inputs.backlog is not None and inputs.backlog.clearing_seconds is not None
    if is_draining and not has_new_failures(capacity.before, capacity.after):
        return None  # a restart would prolong the backlog, and nothing fails in the meantime
    is_double = workers >= 2.0 * ceiling.value
    does_harm = capacity.is_harmful and (is_double or workers >= capacity.tried_workers)
    if not (does_harm or (is_double and any(_was_quicker(model, inputs) for model in models))):
        return None
    # Each look at a burst measures a little differently, which is no reason for another value.
    advised = inputs.unapplied.get("concurrency", workers)
    is_near = advised < workers and max(advised, ceiling.value) < 2.0 * min(advised, ceiling.value)
    return reaching.with_value("concurrency", advised) if is_near else reaching


def _was_quicker(model: LoadModel, inputs: AdviceInputs) -> bool:
    """Whether a load is late, and has waited clearly less with fewer workers."""
    last = None if model.kept is None else get_last_with(model.kept.load, inputs.present)
    if model.kept is None or last is None or not last.is_late:
        return False
    workers = inputs.current.concurrency
    fewer = (seen for seen in model.kept.load.trials if seen.settings.get("concurrency", workers) < workers)
    return any(SAME_FACTOR * (seen.delay_seconds or math.inf) <= (last.delay_seconds or 0.0) for seen in fewer)


def take_try(model: LoadModel, values: Mapping[str, Sequence[float]], inputs: AdviceInputs) -> Sizing:
    """Return a whole step for a load behind slow writes, which no model can size, with the QPS and CPU that it needs.

    ``values`` are those that each setting may have, in rising order.
    """
    policy, queue = inputs.policy, model.main_queue
    chosen = Sizing(**{name: allowed[0] for name, allowed in values.items()})
    if queue is None:
        return chosen
    workers = min(_get_whole_step([model], policy), values["concurrency"][-1])
    chosen = chosen.with_value("concurrency", max(chosen.concurrency, workers))
    speedup = chosen.concurrency / queue.working_workers
    needs = {
        "qps": speedup * (queue.usage["qps"] or 0.0) * policy.qps_headroom,
        "cpu_cores": speedup * (queue.usage["cpu_cores"] or 0.0) / policy.cpu_headroom,
    }
    for name, least in needs.items():
        if model.load.rulings.get(name).may_help:
            chosen = chosen.with_value(name, choose_at_least(values[name], least))
    return chosen
