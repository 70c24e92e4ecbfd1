"""How one load goes with any settings. What was measured outranks what a model says.

There are two models. The simulator is the more exact one, but is used only for a load that it has reproduced with the
recorded settings. The operational laws need only a few means, and give a range. `LoadModel` hides which one answers, so
that the search, the forecast and the chart cannot disagree about a load.
"""

import math
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.capacity import CalculatedLoad, Queue
from advisor.advice.loads.kept import KeptLoad, get_last_with, is_doubtful_with, is_late_with, is_served_with
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.loads.server_capacity import CLEAR_FACTOR, SAME_FACTOR
from advisor.advice.search import SETTINGS, Outcome, Sizing, size_burst
from advisor.diagnosis import causes
from advisor.model.advice import (
    DelayForecast,
    Prediction,
    Writes,
)
from advisor.model.formatting import format_value
from advisor.model.incident import Category
from advisor.model.signal import Unit

if TYPE_CHECKING:
    from advisor.advice.loads.simulated_predictions import SimulatedLoad

DELAY: Final = "delay_seconds_mean"
QUEUE_WAIT: Final = "queue_wait_seconds_mean"
_LATE_STRAIN: Final = 1.05
"""The least strain of a load that was measured to be late."""
_MIN_LATE_STRAIN: Final = 0.5
"""A run of a late load with less strain lacks what held its requests up."""
_MIN_ESTIMATE_SHARE: Final = 0.125
"""The same for the delay from metrics. That is of the worst times and of a RayJob, so a mean may be far below it."""


class Effects(NamedTuple):
    """What some settings do to a load, and what the reader has to know about these predictions."""

    predictions: tuple[Prediction, ...]
    notes: tuple[str, ...]
    forecast: DelayForecast | None


class LoadModel:
    """How one load goes with any settings: in the simulator where that has reproduced it, else by the laws."""

    def __init__(self, load: Load, inputs: AdviceInputs, kept: KeptLoad | None = None) -> None:
        self.load, self.kept = load, kept
        self.measured = Sizing.from_settings(load.settings)
        target, policy = inputs.target, inputs.policy
        category = Category.CLEANUP if load.is_cleanup else Category.START
        objective = replace(inputs.objective, delay_seconds=inputs.objective.get_allowed_seconds(0, category))
        self.allowed_seconds = objective.get_allowed_seconds(load.pod_count)
        self._inputs, self._target, self._objective, self._policy = inputs, target, objective, policy
        self.was_late = kept is not None and kept.load.worst.is_late
        self.is_late_now = kept is not None and is_late_with(kept.load, inputs.present)
        self.is_served_now = kept is not None and is_served_with(kept.load, inputs.present)
        self.is_doubtful_now = kept is not None and is_doubtful_with(kept.load, inputs.present)
        self._is_of_late_run = self.was_late and kept is not None and kept.modelled.is_late
        self.queues = [queue for queue in load.queues if causes.flag_reaches(target, queue.controller)]
        self.calculated = CalculatedLoad(self.queues, self.measured, load.delay_seconds, objective, policy)

    @cached_property
    def simulated(self) -> "SimulatedLoad | None":
        """The load in the simulator; None if that has not reproduced it."""
        may_simulate = self._policy.most_simulated_pods and not self._inputs.is_quick
        has_model = self.load.reproduction and self._target.settings.concurrency.known
        if not (may_simulate and has_model and self._inputs.random):
            return None
        # Imported here: most reports simulate nothing, and are faster without.
        from advisor.advice.loads.simulated_predictions import Reproduction, SimulatedLoad

        if (reproduction := Reproduction.decode(self.load.reproduction)) is None:
            return None
        simulated = SimulatedLoad(reproduction, self._inputs.random, self._objective, self._get_burst)
        return None if self.load.is_calculable and self._is_refuted(simulated) else simulated

    def _is_refuted(self, simulated: "SimulatedLoad") -> bool:
        """Whether the run of a late load lacks what held its requests up."""
        if self.kept is None or not self._is_of_late_run:
            return False
        if self.load.request_count is not None:
            return self._run(simulated, self.measured).strain < _MIN_LATE_STRAIN
        seconds = simulated.present_delay_seconds
        return seconds is not None and seconds < _MIN_ESTIMATE_SHARE * (self.kept.modelled.delay_seconds or 0.0)

    @cached_property
    def misses_objective(self) -> bool:
        """Whether it is late with the present settings: as measured, and else as predicted.

        A doubtful trial is no measurement that a late load has been mended.
        """
        if self.is_late_now or (self.is_served_now and not (self.was_late and self.is_doubtful_now)):
            return self.is_late_now
        return self.get_outcome(self._inputs.current).strain > 1.0

    @cached_property
    def _strain_factor(self) -> float:
        """The factor that makes the model late where the load was."""
        strain = self._get_raw_outcome(self.measured).strain if self._is_of_late_run else _LATE_STRAIN
        return max(1.0, _LATE_STRAIN / max(strain, _MIN_LATE_STRAIN))

    @property
    def main_queue(self) -> Queue | None:
        """The queue that lacked workers most, of those whose workers the setting changes."""
        return next((queue for queue in self.queues if queue.is_short or queue.steady_speedup), None)

    @property
    def is_known_in_time(self) -> bool:
        """Whether its requests were measured, and never late."""
        return self.load.request_count is not None and self.is_served_now and not self.was_late

    @property
    def is_unfinished(self) -> bool:
        """Whether it is a backlog of which too little was seen for any model. `backlog.py` sizes it instead."""
        return self.load.has_just_begun and self.load.can_size and self.simulated is None

    @property
    def deserves_try(self) -> bool:
        """Whether it is a burst that is late behind slow writes, and no trial has had more workers."""
        current = self._inputs.current
        if self.kept is None or not (self.load.rulings.concurrency.is_untried and self.is_burst and self.is_late_now):
            return False
        was_tried = any(seen.settings.get("concurrency", 0.0) > current.concurrency for seen in self.kept.load.trials)
        is_whole = not self.load.has_just_begun
        return is_whole and self.measured == current and not was_tried and self._inputs.capacity is None

    @property
    def is_burst(self) -> bool:
        """Whether it is work beyond the usual arrivals."""
        return self.kept is not None and self.kept.load.is_burst

    @property
    def only_polls(self) -> bool:
        """Whether more workers would send hardly more writes at the same time."""
        short = [queue for queue in self.queues if queue.is_short or queue.steady_speedup]
        return bool(short) and not self.is_burst and all(queue.mostly_reads for queue in short)

    @property
    def polling_workers(self) -> float:
        """The workers that its polls need. In a burst their controllers mostly write, unless calls are slow."""
        queues = [queue for queue in self.queues if queue.waits_for_calls or (queue.mostly_reads and not self.is_burst)]
        busy = (
            (queue.utilisation or 0.0) * queue.working_workers / self._policy.target_utilisation for queue in queues
        )
        return max((0.0, *busy, *(queue.steady_workers for queue in queues)))

    @cached_property
    def _widest_writes(self) -> Writes | None:
        """Of all its trials, the writes of which most were under way at the same time."""
        trials = () if self.kept is None else self.kept.load.trials
        return max(filter(None, (seen.writes for seen in trials)), key=lambda made: made.parallel, default=None)

    @property
    def parallel_writes(self) -> float:
        """The most writes that it was measured to send at the same time."""
        if self._widest_writes is not None:
            return self._widest_writes.parallel
        busy = (queue for queue in self.queues if (queue.is_short or queue.steady_speedup) and not queue.mostly_reads)
        return max((1.0, *(queue.working_workers for queue in busy)))

    @property
    def write_seconds(self) -> float | None:
        """The time that each of these took at the API server; None if that is not known."""
        if (writes := self._widest_writes) is not None:
            # A CPU quota stops a single worker for at most one period in each write.
            is_nearly_true = self.measured.concurrency == 1.0 and self.load.rates.write_seconds_mean is not None
            return None if writes.is_distorted and not is_nearly_true else writes.seconds
        return None if self.load.rulings.cpu_cores.effect is Effect.NEEDED else self.load.rates.write_seconds_mean

    @property
    def has_slowed_down(self) -> bool:
        """Whether these took longer than those of a trial with fewer."""
        trials, seconds = () if self.kept is None else self.kept.load.trials, self.write_seconds or 0.0
        fewer = (
            seen.writes
            for seen in trials
            if seen.writes and CLEAR_FACTOR * seen.writes.parallel <= self.parallel_writes
        )
        return any(seconds >= SAME_FACTOR * writes.seconds for writes in fewer)

    @property
    def may_wait_in_limiter(self) -> bool:
        """Whether it is late with creations that may have used up QPS, in a release that hides the limiter's wait."""
        writes = None if self.kept is None else self.kept.modelled.writes
        is_hidden = self.is_late_now and self.load.rates.write_seconds_mean is None and self.load.rulings.qps.may_help
        return is_hidden and writes is not None and writes.per_second >= self.measured.qps

    def is_unproven(self, sizing: Sizing) -> bool:
        """Whether some settings allow clearly more parallel writes than were measured."""
        trials = () if self.kept is None else self.kept.load.trials
        tried = (self.measured, *(Sizing.from_values(*map(seen.settings.get, SETTINGS)) for seen in trials))
        if self.only_polls or any(other.is_at_least(sizing) for other in tried):
            return False
        return sizing.concurrency >= SAME_FACTOR * self.parallel_writes

    def is_short_of(self, name: str, current: Sizing) -> bool:
        """Whether a finding shows that a setting is short, and it has not been raised since."""
        return self.load.rulings.get(name).effect is Effect.NEEDED and current.get(name) <= self.measured.get(name)

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return how the load goes with some settings."""
        seconds, strain = self._get_raw_outcome(self._drop_useless(sizing))
        # A clean-up only has to keep itself, and the few other requests of its time, within the objective.
        is_cleanup = self.kept is not None and self.kept.load.category is Category.CLEANUP
        return Outcome(0.0 if is_cleanup else seconds, self._strain_factor * strain)

    def _get_raw_outcome(self, sizing: Sizing) -> Outcome:
        return self.calculated.get_outcome(sizing) if self.simulated is None else self._run(self.simulated, sizing)

    def _run(self, simulated: "SimulatedLoad", sizing: Sizing) -> Outcome:
        others = [queue for queue in self.queues if not simulated.has_controller(queue.controller)]
        rest = CalculatedLoad(others, self.measured, None, self._objective, self._policy).get_outcome(sizing)
        seconds, strain = simulated.get_outcome(sizing)
        return Outcome(seconds + rest.seconds, max(strain, rest.strain))

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the mean operator delay with some settings."""
        return (self.simulated or self.calculated).get_delay_seconds(self._drop_useless(sizing))

    def predict(self, current: Sizing, chosen: Sizing) -> Effects:
        """Return how the load goes with the chosen settings."""
        sizing = self._drop_useless(chosen)
        is_try = self.load.rulings.concurrency.is_untried and chosen.concurrency > self.measured.concurrency
        if self.is_unfinished or is_try:  # no model knows what slow writes do in parallel
            return Effects((), (), None)
        if self.is_late_now and sizing == self._drop_useless(current):
            return Effects((), (), self._repeat_measurement(current))
        if self.simulated is not None:
            return self._simulate_effects(self.simulated, current, sizing)
        return self._add_condition(self._calculate_effects(current, sizing), sizing, None)

    def _repeat_measurement(self, current: Sizing) -> DelayForecast:
        """Return the measured delay in the place of a forecast, for settings that change nothing for a late load."""
        seen = None if self.kept is None else get_last_with(self.kept.load, self._inputs.present)
        seconds = self._get_present_delay(current)
        if seen is not None and seen.delay_seconds is not None and self.load.delay_seconds is None:
            seconds = max(seconds, seen.delay_seconds)  # from metrics, that is a lower bound
        return DelayForecast(
            now_seconds=seconds,
            seconds=seconds,
            low_seconds=seconds,
            high_seconds=seconds,
            meets_objective=False,
            is_simulated=self.simulated is not None,
        )

    def _add_condition(self, effects: Effects, sizing: Sizing, writes_per_second: float | None) -> Effects:
        """Name what the predictions assume beyond the measured range; the writes are those of a fully used server."""
        if not self.is_unproven(sizing):
            return effects
        if writes_per_second is not None:
            condition = f"if the API server handles {writes_per_second:,.0f} writes a second"
        elif self.write_seconds:
            condition = f"if writes stay at {format_value(self.write_seconds, Unit.SECONDS)}"
        else:
            condition = "if writes get no slower"
        return effects._replace(
            predictions=tuple(replace(made, condition=condition) for made in effects.predictions),
            forecast=effects.forecast and replace(effects.forecast, condition=condition, headroom=None),
        )

    def _calculate_effects(self, current: Sizing, sizing: Sizing) -> Effects:
        predictions, notes = tuple(self.calculated.list_predictions(sizing, self.load.rates)), tuple[str, ...]()
        if self.load.hides_request_time:
            from advisor.simulator.fitting.calibration_result import UNKNOWN_REQUEST_SECONDS

            predictions, notes = (), (UNKNOWN_REQUEST_SECONDS,)
        if self.load.delay_seconds is None and not self.queues:
            return Effects(predictions, notes, None)
        seconds = self.get_delay_seconds(sizing)
        # Formulas do not show the API server's limit, so their range reaches to no gain.
        low, high = sorted((seconds, self.get_delay_seconds(self.measured)))
        forecast = DelayForecast(
            now_seconds=self._get_present_delay(current),
            seconds=seconds,
            low_seconds=low,
            high_seconds=high,
            meets_objective=self.get_outcome(sizing).strain <= 1.0,
            is_simulated=False,
            headroom=self.calculated.estimate_headroom(sizing),
        )
        return Effects(predictions, notes, forecast)

    def _simulate_effects(self, simulated: "SimulatedLoad", current: Sizing, sizing: Sizing) -> Effects:
        made = simulated.forecast(sizing)
        predictions = tuple(map(self._start_from_figures, simulated.list_predictions(made, self.load.delay_seconds)))
        # A load without requests has only the waits of its polls.
        if (delay := made.estimate(DELAY) or made.estimate(QUEUE_WAIT)) is None:
            return Effects(predictions, (), None)
        forecast = DelayForecast(
            now_seconds=self._get_present_delay(current),
            seconds=delay.value,
            low_seconds=delay.low,
            high_seconds=delay.high,
            meets_objective=self._strain_factor * simulated.get_strain(made) <= 1.0,
            is_simulated=True,
            headroom=simulated.estimate_headroom(made) / self._strain_factor,
        )
        return self._add_condition(
            Effects(predictions, (), forecast), sizing, simulated.get_capacity_if_reached(sizing)
        )

    def _get_present_delay(self, current: Sizing) -> float:
        """Return the mean operator delay with the present settings: as measured, if it was measured with them."""
        if current != self.measured:
            seen = None if self.kept is None else get_last_with(self.kept.load, self._inputs.present)
            return (None if seen is None else seen.delay_seconds) or self.get_delay_seconds(current)
        reproduced = None if self.simulated is None else self.simulated.present_delay_seconds
        return self.load.delay_seconds or reproduced or self.get_delay_seconds(current)

    def _drop_useless(self, sizing: Sizing) -> Sizing:
        """Return the settings without the increases from which the findings or a learnt capacity expect no gain."""
        capacity, is_full = self._inputs.capacity, False
        if capacity is not None and self.is_burst and not self.polling_workers:
            served = min(capacity.workers, float(math.ceil(capacity.served_writes)))
            is_full = self.measured.concurrency >= served
            if sizing.concurrency >= served:
                sizing = sizing.with_value("concurrency", max(served, self.measured.concurrency))
        for name in SETTINGS:
            ruling = self.load.rulings.get(name)
            if not ruling.may_help or (is_full and ruling.effect is not Effect.NEEDED):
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
                waits[QUEUE_WAIT] = queue.wait_seconds_mean
        return replace(prediction, now=waits.get(prediction.quantity) or prediction.now)
