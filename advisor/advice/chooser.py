"""Chooses one set of settings for several loads, and predicts how each goes with it.

1. The rulings of the loads give the values that each setting may have (`_list_values`).
2. `search_settings` finds the cheapest with which all loads go about as well as they can. It runs a load in the
   simulator if that has reproduced it, and otherwise calculates it with the operational laws.
3. The values get their reasons, patches and predictions (`_make_choice`).
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from advisor.advice.explanation import describe_next_limit, describe_risk, list_contributions, make_knob
from advisor.advice.loads.capacity import CalculatedLoad, Queue
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.patches import Target, add_patches
from advisor.advice.resources import advise_burst, advise_memory, size_burst
from advisor.advice.search import (
    SETTINGS,
    Outcome,
    Sizing,
    get_highest,
    list_values,
    round_up,
    search_settings,
)
from advisor.advice.upgrade import (
    find_qps_release,
    find_workers_release,
    upgrade_for_qps,
    upgrade_for_workers,
)
from advisor.diagnosis import causes
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.advice import Advice, DelayForecast, Direction, KnobAdvice, Prediction, keep_setting
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy

if TYPE_CHECKING:
    from advisor.advice.loads.simulated_predictions import SimulatedLoad
    from advisor.simulator.fitting.calibration import RandomSource

_DELAY = "delay_seconds_mean"
_QUEUE_WAIT = "queue_wait_seconds_mean"


@dataclass(frozen=True, slots=True)
class Choice:
    """Advice for several loads.

    ``predictions`` are for the load that leads the reasons, and empty if nothing changes. ``forecasts`` has an entry
    for each load in the given order: None where nothing shows its delay.
    """

    advice: Advice
    predictions: tuple[Prediction, ...]
    forecasts: tuple[DelayForecast | None, ...]

    @property
    def headroom(self) -> float | None:
        """The factor by which the loads can grow until one misses the objective; None if unknown."""
        return min((forecast.headroom for forecast in self.forecasts if forecast and forecast.headroom), default=None)


def choose(
    loads: Sequence[Load],
    target: Target,
    objective: Objective,
    policy: Policy,
    random: "RandomSource",
    *,
    previous: Advice | None = None,
) -> Choice:
    """Choose the settings with which all loads meet the objective, or come nearest.

    Args:
        loads: at least one, the hardest first. They may have been measured with other settings than the target's.
        target: the operator as it runs now.
        objective: how long requests may wait.
        policy: the bounds of the advice.
        random: the source of the simulator's random numbers.
        previous: earlier advice, whose values stay unless a load would gain noticeably from others.
    """
    models = [_LoadModel(load, target, objective, policy, random) for load in loads]
    sizing_models = _select_sizing_models(models)
    chosen = _search(sizing_models, models, target, policy, previous)
    choice = _make_choice(models, sizing_models, chosen, target, policy)
    if choice.advice.changes_settings and not _is_worth_restart(choice, loads, policy):
        choice = _make_choice(models, sizing_models, Sizing.from_settings(target.settings), target, policy)
    if choice.advice.changes_settings or choice.advice.upgrade is not None:
        return choice
    if (upgraded := find_workers_release(models[0].load, target)) is None:
        return choice
    later = choose(loads, upgraded, objective, policy, random, previous=previous)
    if not later.advice.concurrency.moves:
        return choice
    advice = upgrade_for_workers(choice.advice, later.advice, models[0].load, target, upgraded)
    return Choice(advice, later.predictions, later.forecasts)


def assess(
    loads: Sequence[Load],
    target: Target,
    values: Mapping[str, float],
    objective: Objective,
    policy: Policy,
    random: "RandomSource",
) -> Choice:
    """Return what `choose` would if it had found these values, by setting; where none is higher, the present stays."""
    models = [_LoadModel(load, target, objective, policy, random) for load in loads]
    sizing = _raise_to(Sizing.from_settings(target.settings), values)
    return _make_choice(models, _select_sizing_models(models), sizing, target, policy)


def _is_worth_restart(choice: Choice, loads: Sequence[Load], policy: Policy) -> bool:
    """Whether a finding calls for a change, or else its forecast shows a gain that users would notice.

    The search compares single runs. The forecast also allows for what the data leaves open, and may expect less.
    """
    gains = (forecast.now_seconds - forecast.seconds for forecast in choice.forecasts if forecast is not None)
    return any(load.can_size for load in loads) or max(gains, default=0.0) >= policy.noticed_gain_seconds


class _Effects(NamedTuple):
    """What some settings do to a load, and what the reader has to know about these predictions."""

    predictions: tuple[Prediction, ...]
    notes: tuple[str, ...]
    forecast: DelayForecast | None


class _LoadModel:
    """How one load goes with any settings: in the simulator where that has reproduced it, else by the laws."""

    def __init__(
        self, load: Load, target: Target, objective: Objective, policy: Policy, random: "RandomSource"
    ) -> None:
        self.load = load
        self.measured = Sizing.from_settings(load.settings)
        self._target, self._objective, self._policy, self._random = target, objective, policy, random
        self.queues = [queue for queue in load.queues if causes.flag_reaches(target, queue.controller)]
        self.calculated = CalculatedLoad(self.queues, self.measured, load.delay_seconds, objective, policy)

    @cached_property
    def simulated(self) -> "SimulatedLoad | None":
        """The load in the simulator; None if that has not reproduced it."""
        if not (
            self.load.reproduction and self._policy.most_simulated_pods and self._target.settings.concurrency.known
        ):
            return None
        # Imported here: most reports simulate nothing, and are faster without.
        from advisor.advice.loads.simulated_predictions import Reproduction, SimulatedLoad

        if (reproduction := Reproduction.decode(self.load.reproduction)) is None:
            return None
        return SimulatedLoad(reproduction, self._random, self._objective, self._get_burst)

    @property
    def main_queue(self) -> Queue | None:
        """The queue that lacked workers most, of those whose workers the setting changes."""
        return next((queue for queue in self.queues if queue.is_short or queue.steady_speedup), None)

    def is_short_of(self, name: str, current: Sizing) -> bool:
        """Whether a finding shows that a setting is short, and it has not been raised since."""
        return self.load.rulings.get(name).effect is Effect.NEEDED and current.get(name) <= self.measured.get(name)

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return how the load goes with some settings."""
        sizing = self._drop_useless(sizing)
        if self.simulated is None:
            return self.calculated.get_outcome(sizing)
        others = [queue for queue in self.queues if not self.simulated.has_controller(queue.controller)]
        rest = CalculatedLoad(others, self.measured, None, self._objective, self._policy).get_outcome(sizing)
        seconds, strain = self.simulated.get_outcome(sizing)
        return Outcome(seconds + rest.seconds, max(strain, rest.strain))

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the mean operator delay with some settings."""
        return (self.simulated or self.calculated).get_delay_seconds(self._drop_useless(sizing))

    def predict(self, current: Sizing, chosen: Sizing) -> _Effects:
        """Return how the load goes with the chosen settings."""
        sizing = self._drop_useless(chosen)
        if self.simulated is not None:
            return self._simulate_effects(self.simulated, current, sizing)
        predictions, notes = tuple(self.calculated.list_predictions(sizing, self.load.rates)), tuple[str, ...]()
        if self.load.hides_request_time:
            from advisor.simulator.fitting.calibration_result import UNKNOWN_REQUEST_SECONDS

            predictions, notes = (), (UNKNOWN_REQUEST_SECONDS,)
        if self.load.delay_seconds is None and not self.queues:
            return _Effects(predictions, notes, None)
        seconds = self.get_delay_seconds(chosen)
        # Formulas do not show the API server's limit, so their range reaches to no gain.
        low, high = sorted((seconds, self.get_delay_seconds(self.measured)))
        forecast = DelayForecast(
            now_seconds=self._get_present_delay(current),
            seconds=seconds,
            low_seconds=low,
            high_seconds=high,
            meets_objective=self.get_outcome(chosen).strain <= 1.0,
            is_simulated=False,
            headroom=self.calculated.estimate_headroom(sizing),
        )
        return _Effects(predictions, notes, forecast)

    def _simulate_effects(self, simulated: "SimulatedLoad", current: Sizing, sizing: Sizing) -> _Effects:
        from advisor.simulator.fitting.calibration_result import describe_assumed_capacity

        made = simulated.forecast(sizing)
        predictions = tuple(map(self._start_from_figures, simulated.list_predictions(made, self.load.delay_seconds)))
        notes = (describe_assumed_capacity(simulated.calibration.world),) if made.assumes_capacity else ()
        # A load without requests has only the waits of its polls.
        if (delay := made.estimate(_DELAY) or made.estimate(_QUEUE_WAIT)) is None:
            return _Effects(predictions, notes, None)
        forecast = DelayForecast(
            now_seconds=self._get_present_delay(current),
            seconds=delay.value,
            low_seconds=delay.low,
            high_seconds=delay.high,
            meets_objective=simulated.get_strain(made) <= 1.0,
            is_simulated=True,
            headroom=simulated.estimate_headroom(made),
        )
        return _Effects(predictions, notes, forecast)

    def _get_present_delay(self, current: Sizing) -> float:
        """Return the mean operator delay with the present settings: as measured, if it was measured with them."""
        if current != self.measured:
            return self.get_delay_seconds(current)
        reproduced = None if self.simulated is None else self.simulated.present_delay_seconds
        return self.load.delay_seconds or reproduced or self.get_delay_seconds(current)

    def _drop_useless(self, sizing: Sizing) -> Sizing:
        """Return the settings without the increases from which the findings expect no gain."""
        for name in SETTINGS:
            if not self.load.rulings.get(name).may_help:
                sizing = sizing.with_value(name, min(sizing.get(name), self.measured.get(name)))
        return sizing

    def _get_burst(self, qps: float) -> int:
        present = self._target.settings.burst.value or 0.0
        if qps == self._target.settings.qps.value and present:
            return int(present)
        return max(int(present), size_burst(qps, self.load.largest_fanout_pods, self._policy))

    def _start_from_figures(self, prediction: Prediction) -> Prediction:
        """Use the report's measured wait as a prediction's present value.

        The simulated load includes quiet time, so its own mean is lower than the one that the report shows.
        """
        waits = {"limiter_wait_seconds_mean": self.load.rates.limiter_wait_seconds_mean}
        for queue in self.load.queues:
            if queue.controller == prediction.controller:
                waits[_QUEUE_WAIT] = queue.wait_seconds_mean
        return replace(prediction, now=waits.get(prediction.quantity) or prediction.now)


def _select_sizing_models(models: Sequence[_LoadModel]) -> list[_LoadModel]:
    """Return the loads that the settings are sized for.

    A part of a burst says little about the whole, so it does not count beside a harder load that is whole. If it has
    just begun, the formulas would take its first backlog for a lasting load; a run replays only what has arrived.
    """
    selected: list[_LoadModel] = []
    for model in models:
        follows_whole = any(other.load.can_size and not other.load.is_cut for other in selected)
        is_calculable = model.load.can_size and not model.load.has_just_begun
        if (model.simulated is not None or is_calculable) and not (model.load.is_cut and follows_whole):
            selected.append(model)
    return selected


def _search(
    sizing_models: Sequence[_LoadModel],
    models: Sequence[_LoadModel],
    target: Target,
    policy: Policy,
    previous: Advice | None,
) -> Sizing:
    """Return the settings to advise; those of the target if nothing is worth a change."""
    current = Sizing.from_settings(target.settings)
    if not sizing_models:
        return current
    values = {name: _list_values(name, sizing_models, target, policy) for name in SETTINGS}
    for name in SETTINGS:
        highest = min(_list_harmless_values(name, models, target), default=math.inf)
        values[name] = [value for value in values[name] if value <= highest] or [current.get(name)]
    # A limit that is proven to bind rises in any case, unless a run shows that this would gain nothing.
    binding = [
        name
        for name in ("qps", "cpu_cores")
        if any(model.simulated is None and model.is_short_of(name, current) for model in sizing_models)
    ]
    candidates = [current]
    if previous is not None:
        advised = {name: knob.value for name, knob in previous.knobs() if knob.moves and knob.value is not None}
        candidates.append(_raise_to(current, advised))
    kept = [
        sizing
        for sizing in candidates
        if all(sizing.get(name) >= values[name][0] for name in binding)
        and all(sizing.get(name) <= max(values[name][-1], current.get(name)) for name in SETTINGS)
    ]
    outcomes = [model.get_outcome for model in sizing_models]
    lacks_workers = _is_short("concurrency", sizing_models, current)
    chosen = search_settings(outcomes, values, policy, kept, lacks_workers=lacks_workers)
    if chosen in kept or target.settings.cpu_limit_cores.known:
        return chosen
    # Nothing shows that an unknown CPU limit binds now, so it is set only for what other settings add to its use.
    unlimited = chosen.with_value("cpu_cores", math.inf)
    return chosen if unlimited != current and chosen.cpu_cores > values["cpu_cores"][0] else unlimited


def _raise_to(current: Sizing, values: Mapping[str, float]) -> Sizing:
    """Return the settings with those of the values that are higher, and with one for an unknown CPU limit."""
    for name in SETTINGS:
        is_unknown = name == "cpu_cores" and current.cpu_cores == math.inf
        if name in values and (is_unknown or values[name] > current.get(name)):
            current = current.with_value(name, values[name])
    return current


def _list_values(name: str, models: Sequence[_LoadModel], target: Target, policy: Policy) -> Sequence[float]:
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
        return list_values(name, value, min(highest, max(keys, default=math.inf)))
    # A limit that binds rises with any change, but QPS only as far as a run shows that this is needed.
    if short and (name == "cpu_cores" or any(model.simulated is None for model in short)):
        # Without a wait that could be shortened, nothing shows how much is missing.
        is_sized = any(model.simulated is not None or model.main_queue is not None for model in short)
        value = min(highest, round_up(name, value * (2.0 if is_sized else policy.largest_step)))
    return list_values(name, value, highest)


def _is_short(name: str, models: Sequence[_LoadModel], current: Sizing) -> bool:
    return any(model.is_short_of(name, current) for model in models)


def _is_late(models: Sequence[_LoadModel], current: Sizing) -> bool:
    """Whether a load that lacks something misses the objective by its figures, or these do not show its delay."""
    short = (model for model in models if model.load.can_size)
    return any(model.main_queue is None or model.calculated.get_outcome(current).strain > 1.0 for model in short)


def _get_least_cpu_limit(models: Sequence[_LoadModel], target: Target, policy: Policy) -> float:
    """Return what an unknown CPU limit is at least: the default of KubeRay's chart, or what the operator has used."""
    used = [model.load.rates.cpu_cores or 0.0 for model in models if model.load.rulings.cpu_cores.may_help]
    cores = max((CHART_CPU_LIMIT_CORES, *used))
    return cores if target.profile.is_kuberay and any(used) and cores < policy.max_cpu_cores / 2.0 else math.inf


def _list_harmless_values(name: str, models: Sequence[_LoadModel], target: Target) -> Iterator[float]:
    """Yield the highest value of a setting for each load that forbids more of it."""
    current, memory_limit = Sizing.from_settings(target.settings), target.settings.memory_limit_bytes
    for model in models:
        ruling = model.load.rulings.get(name)
        has_more_memory = (memory_limit.value or 0.0) > (model.load.settings.memory_limit_bytes.value or math.inf)
        if ruling.effect is Effect.HARMFUL and not (ruling.is_for_memory and has_more_memory):
            yield max(current.get(name), model.measured.get(name))


def _make_choice(
    models: Sequence[_LoadModel], sizing_models: Sequence[_LoadModel], chosen: Sizing, target: Target, policy: Policy
) -> Choice:
    """Give the chosen settings their reasons, patches and predictions."""
    current = Sizing.from_settings(target.settings)
    leading = next((model for model in (*sizing_models, *models) if model.load.can_size), models[0])
    advice = _make_advice(models, leading, chosen, target, policy, is_sized=leading in sizing_models)
    chosen = Sizing.after(advice)
    effects = [model.predict(current, chosen) for model in models]
    forecasts = tuple(effect.forecast for effect in effects)
    predictions, notes, _ = effects[models.index(leading)] if chosen != current else _Effects((), (), None)
    advice = replace(_explain(advice, predictions, leading, target), actions=notes)
    advice = add_patches(advice, target, leading.load.subject)
    advice = upgrade_for_qps(advice, target)
    return Choice(replace(advice, risk=describe_risk(advice, leading.load, predictions)), predictions, forecasts)


def _make_advice(
    models: Sequence[_LoadModel], leading: _LoadModel, chosen: Sizing, target: Target, policy: Policy, *, is_sized: bool
) -> Advice:
    """Return the advice on each setting, with its reason."""
    loads, settings = [model.load for model in models], target.settings
    knobs = {}
    for name in SETTINGS:
        harmful = (load.rulings.get(name) for load in (leading.load, *loads))
        ruling = next((ruling for ruling in harmful if ruling.effect is Effect.HARMFUL), leading.load.rulings.get(name))
        knobs[name] = make_knob(name, ruling, leading.load, chosen, target, is_sized=is_sized)
    knobs["concurrency"] = _lower_workers(knobs["concurrency"], loads, policy)
    memory_limit, memory = settings.memory_limit_bytes.value, leading.load.rulings.memory_bytes
    if memory.may_help:
        has_more_workers = knobs["concurrency"].moves and knobs["concurrency"].direction is Direction.RAISE
        memory_advice = advise_memory(memory_limit, loads, policy, has_more_workers=has_more_workers)
    else:
        memory_advice = make_knob("memory_bytes", memory, leading.load, chosen, target, is_sized=False)
    fanout_pods = max(load.largest_fanout_pods for load in loads)
    cpu = knobs["cpu_cores"]
    return Advice(
        concurrency=knobs["concurrency"],
        qps=knobs["qps"],
        burst=advise_burst(settings.burst.value, knobs["qps"], fanout_pods, policy),
        cpu_cores=cpu,
        memory_bytes=memory_advice,
        min_cpu_cores=cpu.value if cpu.moves and cpu.current is None else None,
    )


def _lower_workers(advice: KnobAdvice, loads: Sequence[Load], policy: Policy) -> KnobAdvice:
    """Return the advice of fewer workers where they did harm, or where no load uses a very large number."""
    current = advice.current or math.inf
    for ruling in (load.rulings.concurrency for load in loads):
        if advice.moves or ruling.lower_value is None or ruling.lower_value >= current:
            continue
        if ruling.effect is not Effect.HARMFUL:
            if any(load.rulings.concurrency.lower_value is None for load in loads):
                continue
            if current <= policy.max_workers and not policy.cautious:
                return keep_setting(advice.current, "idle reconcile workers cost nothing, and a burst needs them")
        value = ruling.lower_value
        return KnobAdvice(direction=Direction.LOWER, current=advice.current, value=value, reason=ruling.reason)
    return advice


def _explain(advice: Advice, predictions: Sequence[Prediction], leading: _LoadModel, target: Target) -> Advice:
    """Return the advice with its goal, what each setting contributes to that, and what limits the operator next."""
    current, chosen, queue = Sizing.from_settings(target.settings), Sizing.after(advice), leading.main_queue
    by_quantity = {prediction.quantity: prediction for prediction in predictions}
    if (goal := by_quantity.get(_DELAY) or by_quantity.get(_QUEUE_WAIT)) is not None:

        def get_seconds(sizing: Sizing) -> float:
            if leading.simulated is not None or goal.quantity == _DELAY:
                return goal.then + leading.get_delay_seconds(sizing) - leading.get_delay_seconds(chosen)
            speedups = (leading.calculated.get_speedup(leading.queues[0], values) for values in (chosen, sizing))
            return goal.then * next(speedups) / next(speedups)

        advice = replace(advice, goal=goal.quantity, contributions=list_contributions(current, chosen, get_seconds))
    is_open = any(knob.should_change and knob.value is None for _, knob in advice.knobs())
    if queue is None or not queue.is_short or is_open or chosen.concurrency == math.inf:
        return advice
    if not (advice.changes_settings or leading.load.rulings.concurrency.may_help):
        return advice
    writes_per_second = None if leading.simulated is None else leading.simulated.get_capacity_if_reached(chosen)
    return replace(
        advice,
        next_limit=describe_next_limit(queue, leading.load, chosen, target, writes_per_second),
        is_settled=not advice.changes_settings,
    )
