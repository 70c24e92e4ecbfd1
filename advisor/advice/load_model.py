"""Says how one load goes with any settings. A *load* is a period of hard work, such as a burst of 60 RayJobs.

`LoadModel` has three sources for an answer, and trusts them in this order:

1. The load's *trials*: the times at which it really came and nothing disturbed it. They answer for the settings that
   were tried: whether the load is late with them, and its present delay. The search compares many settings, so it
   always asks one of the two models below.
2. The simulator (`loads/simulated_predictions.py`), if it has reproduced the load with the recorded settings.
3. Formulas (`loads/calculated_predictions.py`). They need only a few means, and give a range that reaches from their
   result to the unchanged delay.

The search, the forecast and the chart all ask `LoadModel`, so they use the same source for a load.

Suppose that a burst was late with one worker. Its requests waited 4 s on average, so the formulas give its slowest
request 8 s of the 10 s that the objective allows. That is a *strain* of 0.8, which would mean that the burst was in
time. The measurement wins: all strains of this load are multiplied by `_LATE_STRAIN` / 0.8. The burst is then just late
with one worker, and has half of that strain with two. The factor is bounded, so a model with a strain below
`_MIN_LATE_STRAIN` may still say that a late load is in time (`LoadModel._strain_factor`).
"""

import math
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.calculated_predictions import CalculatedLoad
from advisor.advice.loads.kept import KeptLoad, get_last_with, is_doubtful_with, is_late_with, is_served_with
from advisor.advice.loads.load import Load
from advisor.advice.loads.queues import Queue
from advisor.advice.loads.rulings import Effect
from advisor.advice.search import Outcome, size_burst
from advisor.advice.server.rows import SAME_FACTOR
from advisor.diagnosis import causes
from advisor.model.advice import DelayForecast, Occurrence, Prediction, Writes
from advisor.model.formatting import format_value
from advisor.model.incident import Category
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues, Sizing
from advisor.model.signal import Unit

if TYPE_CHECKING:
    from advisor.advice.loads.simulated_predictions import SimulatedLoad
    from advisor.simulator.forecast import Forecast

DELAY: Final = "delay_seconds_mean"
QUEUE_WAIT: Final = "queue_wait_seconds_mean"
_LATE_STRAIN: Final = 1.05
"""If a load was measured to be late but its model says that it was in time, the model is scaled up until the slow
requests take this many times their allowed time. The model then just misses the objective, as the real load did. A
model with a strain between 1 and this one is scaled up too. The factor is bounded, so a model with a strain below
`_MIN_LATE_STRAIN` does not reach this one. (`search.Outcome` says which requests are the slow ones.)"""
_MIN_LATE_STRAIN: Final = 0.5
"""A model of a late load should give the slow requests at least this share of their allowed time. A model with less
lacks whatever held the real requests up. Such a simulation is replaced by formulas if these can size the load, and if
the load's single requests were measured. (If only metrics were seen, `_MIN_ESTIMATE_SHARE` applies instead.) If such a
model is used anyway, its strains are multiplied by at most `_LATE_STRAIN` divided by this share."""
_MIN_ESTIMATE_SHARE: Final = 0.125
"""If only metrics showed that a load was late, its simulation must have at least this share of the delay that was
estimated from them. Otherwise formulas replace the simulation, provided that they can size the load. The share is this
low because that estimate is for a RayJob at the worst time, and the mean of all requests may be far below it."""


class Effects(NamedTuple):
    """What certain settings are predicted to do to one load."""

    predictions: tuple[Prediction, ...]  # single figures, such as the queue wait and the use of CPU
    notes: tuple[str, ...]  # sentences for the reader, such as why there are no predictions
    forecast: DelayForecast | None  # the mean operator delay before and after; None if it cannot be predicted


class LoadModel:
    """How one load goes with any settings: as measured if possible, else in the simulator, else by formulas.

    ``load`` has the figures of one period. ``kept`` adds the other times at which the same load came. It is None for a
    load without such a history, such as the present backlog. For such a load, `was_late`, `is_late_now` and
    `is_served_now` are all false, and only its model decides `misses_objective`.
    """

    def __init__(self, load: Load, inputs: AdviceInputs, kept: KeptLoad | None = None) -> None:
        self.load = load
        self.kept = kept
        self.measured = load.settings.values.sizing  # the settings with which `load` was measured
        self._inputs = inputs
        self._target = inputs.target
        self._policy = inputs.policy

        self._objective = load.fit_objective(inputs.objective)  # the models treat every request as a start
        self.allowed_seconds = self._objective.get_allowed_seconds(load.pod_count)  # for the load's median request

        # Whether the load has been late with any settings.
        self.was_late = kept is not None and kept.load.worst.is_late
        # What the load's past runs say about the present settings. All three are false if the runs say nothing.
        # The load is late if any undisturbed run with exactly these settings was late. It is served if none was, and a
        # run with these or lower settings proves them sufficient (`is_served_with`). It is doubtful if its last run
        # with these settings leaves open whether they suffice; it can then be late or served as well. A setting that is
        # unknown, now or in the run, is not compared.
        self.is_late_now = kept is not None and is_late_with(kept.load, inputs.present)
        self.is_served_now = kept is not None and is_served_with(kept.load, inputs.present)
        self.is_doubtful_now = kept is not None and is_doubtful_with(kept.load, inputs.present)
        # Whether the very run from which `load` was measured was late.
        self._is_of_late_run = self.was_late and kept is not None and kept.modelled.is_late

        # Only the controllers whose workers the concurrency flag sets in this release.
        self.queues = [queue for queue in load.queues if causes.does_flag_reach(inputs.target, queue.controller)]
        self.calculated = CalculatedLoad(self.queues, self.measured, load.delay_seconds, self._objective, self._policy)

    @cached_property
    def simulated(self) -> "SimulatedLoad | None":
        """The load in the simulator, or None if formulas have to predict it.

        It is None if the simulator has not reproduced the load or the stored reproduction can no longer be read, if the
        present concurrency is unknown, and if simulations are turned off or the analysis has to be quick. It is also
        None if the load was late but its simulation is far from late, provided that formulas can size the load instead.
        """
        random = self._inputs.random
        if random is None or self._inputs.is_quick or not self._policy.most_simulated_pods:
            return None
        if not self.load.reproduction or not self._target.settings.concurrency.known:
            return None
        # Imported here, because most reports simulate nothing and should not wait for the import of the simulator.
        from advisor.advice.loads.simulated_predictions import Reproduction, SimulatedLoad

        reproduction = Reproduction.decode(self.load.reproduction)
        if reproduction is None:
            return None
        simulated = SimulatedLoad(reproduction, random, self._objective, self._get_burst)
        if self.load.is_calculable and self._is_refuted(simulated):
            return None
        return simulated

    def _is_refuted(self, simulated: "SimulatedLoad") -> bool:
        """Whether the load was late, but its simulation is so quick that it must lack what held the requests up.

        If single requests were measured, the simulation is refuted when its slow requests use less than
        `_MIN_LATE_STRAIN` of their allowed time. If only metrics were seen, it is refuted when its mean delay is less
        than `_MIN_ESTIMATE_SHARE` of the delay that was estimated from the metrics. The simulation of a run that was in
        time is never refuted.
        """
        if self.kept is None or not self._is_of_late_run:
            return False
        if self.load.request_count is not None:
            return self._simulate_outcome(simulated, self.measured).strain < _MIN_LATE_STRAIN
        simulated_seconds = simulated.present_delay_seconds
        estimated_seconds = self.kept.modelled.delay_seconds or 0.0
        return simulated_seconds is not None and simulated_seconds < _MIN_ESTIMATE_SHARE * estimated_seconds

    @cached_property
    def misses_objective(self) -> bool:
        """Whether the load is late with the present settings.

        A past run decides if there is one that shows the load to be late or in time with these settings. Otherwise the
        model's prediction decides. It also decides if the load has been late before, and its last run with the present
        settings was doubtful: such a run is no proof that the load has been fixed. But one late run with exactly the
        present settings always gives True, whatever later runs showed.
        """
        if self.is_late_now:
            return True
        is_fix_unproven = self.was_late and self.is_doubtful_now
        if self.is_served_now and not is_fix_unproven:
            return False
        return self.get_outcome(self._inputs.present.sizing).strain > 1.0

    @cached_property
    def _strain_factor(self) -> float:
        """The factor for all strains of the model, which makes the model late if the measured run was late.

        The factor raises the strain of that run to `_LATE_STRAIN`, but is at most `_LATE_STRAIN` / `_MIN_LATE_STRAIN`.
        It is 1 if the run was in time, or if the model's strain is already `_LATE_STRAIN` or more.
        """
        if not self._is_of_late_run:
            return 1.0
        model_strain = self._get_raw_outcome(self.measured).strain
        return max(1.0, _LATE_STRAIN / max(model_strain, _MIN_LATE_STRAIN))

    @property
    def _trials(self) -> tuple[Occurrence, ...]:
        """The times at which the load came and nothing disturbed it; empty if the load is not a kept one."""
        return () if self.kept is None else self.kept.load.trials

    @property
    def _last_present_trial(self) -> Occurrence | None:
        """The last undisturbed run of the load with the operator's present settings; None if there is no such run."""
        return None if self.kept is None else get_last_with(self.kept.load, self._inputs.present)

    @property
    def _bottlenecks(self) -> list[Queue]:
        """The queues of the controllers that need more workers, the longest total wait first.

        A controller needs more workers if its objects waited noticeably for a worker, or if its steady work needs more.
        Only controllers whose workers the concurrency flag sets are included.
        """
        return [queue for queue in self.queues if queue.is_bottleneck]

    @property
    def main_queue(self) -> Queue | None:
        """The queue of the controller that lacked workers most; None if no controller lacked workers.

        A controller lacked workers if its objects waited noticeably for a worker, or if its steady work needs more. Of
        several, the one with the longest total wait counts. Only controllers whose workers the concurrency flag sets
        are considered.
        """
        return next(iter(self._bottlenecks), None)

    @property
    def is_known_in_time(self) -> bool:
        """Whether the load's single requests were measured, it was never late, and the present settings serve it.

        A load that only metrics have shown is never known to be in time.
        """
        return self.load.request_count is not None and self.is_served_now and not self.was_late

    @property
    def is_unfinished(self) -> bool:
        """Whether the load is a young backlog that needs higher settings, but that no model can predict yet.

        A backlog is young if it was less than `load._MAX_BURST_SECONDS` old and still there when its data ended. The
        present backlog counts as young at any age. Formulas cannot predict a backlog that may still grow, and the
        simulator has not reproduced it. The settings for such a load come from `advisor.advice.backlog` instead.
        """
        return self.load.has_just_begun and self.load.can_size and self.simulated is None

    @property
    def deserves_try(self) -> bool:
        """Whether to try more workers for a burst that is late because its writes are slow.

        No model knows whether slow writes would run side by side or only queue, so a real step has to show it. The
        burst must have been measured to its end, with the present settings. There is no try if the burst has already
        run with more workers, or if the API server's capacity is known.
        """
        is_late_burst = self.is_burst and self.is_late_now
        if not is_late_burst or not self.load.rulings.concurrency.is_untried:
            return False
        current = self._inputs.present.sizing
        if self.load.has_just_begun or self.measured != current:
            return False
        has_tried_more = any(
            trial.settings.get(SettingName.CONCURRENCY, 0.0) > current.concurrency for trial in self._trials
        )
        return not has_tried_more and self._inputs.capacity is None

    @property
    def is_burst(self) -> bool:
        """Whether the load is a kept burst of new objects or Pods, rather than the usual work."""
        return self.kept is not None and self.kept.load.is_burst

    @property
    def only_polls(self) -> bool:
        """Whether all controllers that lack workers only poll their objects or wait for other services.

        More workers would then add hardly any parallel writes at the API server. The result is false if no controller
        lacks workers. It is also false for a burst, in which these controllers create objects too.
        """
        bottlenecks = self._bottlenecks
        if not bottlenecks or self.is_burst:
            return False
        return all(queue.mostly_reads for queue in bottlenecks)

    @property
    def polling_workers(self) -> float:
        """The workers that the polls of running objects need at the target utilisation; 0 if the load has no polls.

        A controller needs its busy workers divided by the target utilisation, or the workers for its steady work if
        those are more. The controller that needs most decides. During a burst, a controller that usually polls is
        mostly busy with writes. So it counts in a burst only if it spends its time on slow calls to other services.
        Only the time of a poll itself counts, not that of the writes between the polls (`Queue.poll_share`).
        """
        needed_workers = 0.0
        for queue in self.queues:
            is_polling = queue.waits_for_calls or (queue.max_rate_factor is not None and not self.is_burst)
            if is_polling:
                busy_workers = (queue.utilisation or 0.0) * queue.working_workers
                workers_at_target = busy_workers / self._policy.target_utilisation
                needed_workers = max(needed_workers, queue.poll_share * max(workers_at_target, queue.steady_workers))
        return needed_workers

    @cached_property
    def _most_parallel_writes(self) -> Writes | None:
        """The writes of the load's run that had most writes under way at the same time; None if no run has writes."""
        measured_writes = [trial.writes for trial in self._trials if trial.writes is not None]
        return max(measured_writes, key=lambda writes: writes.parallel, default=None)

    @property
    def parallel_writes(self) -> float:
        """The most writes that the load has been seen to send at the same time, in any of its undisturbed runs.

        If no writes were measured, the working workers of a controller that writes and lacked workers stand in for
        them. Of several such controllers, the one with the most working workers counts. This stand-in is at least 1,
        and is 1 without such a controller.
        """
        if self._most_parallel_writes is not None:
            return self._most_parallel_writes.parallel
        writing_workers = [queue.working_workers for queue in self._bottlenecks if not queue.mostly_reads]
        return max([1.0, *writing_workers])

    @property
    def write_seconds(self) -> float | None:
        """The time that a write took at the API server, in the load's run with the most parallel writes.

        If no run has measured writes, it is the mean time of all writes of the load. The result is None if the time is
        unknown, or if it includes waits for the operator's own CPU quota or client limiter. There is one exception: if
        the load was measured with a single worker and the mean time of all its writes is known, the time of the run is
        returned despite such waits.
        """
        writes = self._most_parallel_writes
        mean_seconds = self.load.rates.write_seconds_mean
        if writes is None:
            is_cpu_too_low = self.load.rulings.cpu_cores.effect is Effect.NEEDED
            return None if is_cpu_too_low else mean_seconds
        if not writes.is_distorted:
            return writes.seconds
        # A CPU quota stops a single worker for at most one period in each write, so that time is still nearly true. If
        # the mean time is known, the wait in the client limiter is measured separately and is not part of it either.
        is_nearly_true = self.measured.concurrency == 1.0 and mean_seconds is not None
        return writes.seconds if is_nearly_true else None

    @property
    def pod_seconds(self) -> float | None:
        """The time that a Pod took in the run of `write_seconds`; None if the metrics do not tell Pods apart."""
        if self._most_parallel_writes is None or self.write_seconds is None:
            return None
        return self._most_parallel_writes.pod_seconds

    @property
    def may_wait_in_limiter(self) -> bool:
        """Whether the client limiter may be why the load is late, although no metric shows a wait there.

        KubeRay before 1.7 does not measure that wait. The limiter is suspected if the load is late with the present
        settings, it created at least as many objects a second as QPS allows, and its findings say that a higher QPS is
        needed or may help. The result is always false if the time of a write without the limiter's wait is known, since
        that wait is then measured.
        """
        if self.kept is None or not self.is_late_now:
            return False
        is_limiter_hidden = self.load.rates.write_seconds_mean is None
        if not is_limiter_hidden or not self.load.rulings.qps.may_help:
            return False
        writes = self.kept.modelled.writes
        return writes is not None and writes.per_second >= self.measured.qps

    def is_unproven(self, sizing: Sizing) -> bool:
        """Whether settings go beyond what was measured, so that a prediction has to assume that writes stay quick.

        They do if they have at least `SAME_FACTOR` times as many workers as the load ever had parallel writes. They do
        not if the load has already run with settings that were at least as high, or if it only polls.
        """
        if self.only_polls:
            return False
        tried_sizings = [self.measured, *(trial.values.sizing for trial in self._trials)]
        if any(tried.is_at_least(sizing) for tried in tried_sizings):
            return False
        return sizing.concurrency >= SAME_FACTOR * self.parallel_writes

    def is_short_of(self, name: SettingName, current: Sizing) -> bool:
        """Whether a finding shows that the named setting was too low for the load, and it has not been raised since."""
        is_needed = self.load.rulings.get(name).effect is Effect.NEEDED
        return is_needed and current.get(name) <= self.measured.get(name)

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return the load's predicted mean delay with these settings, and its strain, which is above 1 if it is late.

        A raised setting gains nothing if the findings or the API server's known capacity say that it cannot help.

        Nobody waits for a clean-up. So its delay is returned as 0, and the search raises settings for it only as far as
        it takes to meet the objective.

        The outcome always comes from the simulator or from formulas, even for settings with which the load has run. If
        the measured run was late but the model says otherwise, the strain is scaled up by `_strain_factor`. The delay
        is not scaled.
        """
        outcome = self._get_raw_outcome(self._drop_useless_increases(sizing))
        is_cleanup = self.kept is not None and self.kept.load.category is Category.CLEANUP
        seconds = 0.0 if is_cleanup else outcome.seconds
        return Outcome(seconds, self._strain_factor * outcome.strain)

    def _get_raw_outcome(self, sizing: Sizing) -> Outcome:
        """Return what the simulator says about these settings, or else the formulas, without any correction."""
        if self.simulated is None:
            return self.calculated.get_outcome(sizing)
        return self._simulate_outcome(self.simulated, sizing)

    def _simulate_outcome(self, simulated: "SimulatedLoad", sizing: Sizing) -> Outcome:
        """Return the simulated outcome, joined with what formulas say about the controllers that the simulation lacks.

        The two delays are added, and the larger of the two strains counts.
        """
        other_queues = [queue for queue in self.queues if not simulated.has_controller(queue.controller)]
        other_load = CalculatedLoad(other_queues, self.measured, None, self._objective, self._policy)
        other_outcome = other_load.get_outcome(sizing)
        outcome = simulated.get_outcome(sizing)
        return Outcome(outcome.seconds + other_outcome.seconds, max(outcome.strain, other_outcome.strain))

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the predicted mean operator delay with these settings, from the simulator or else from formulas.

        As in `get_outcome`, a raised setting gains nothing if it cannot help. Unlike there, a clean-up gets its real
        delay.
        """
        model = self.calculated if self.simulated is None else self.simulated
        return model.get_delay_seconds(self._drop_useless_increases(sizing))

    def predict(self, current: Sizing, chosen: Sizing) -> Effects:
        """Return what a change from the ``current`` to the ``chosen`` settings is predicted to do to the load.

        The result is empty where no model can know the effect: for a young backlog that lacks some setting and was
        not simulated, and for a try of more workers behind slow writes. If the load was late with the present settings,
        and nothing changes except increases that cannot help it (`_drop_useless_increases`), there are no single
        predictions, and the forecast only repeats the present delay.
        """
        sizing = self._drop_useless_increases(chosen)
        is_try = self.load.rulings.concurrency.is_untried and chosen.concurrency > self.measured.concurrency
        if self.is_unfinished or is_try:
            return Effects((), (), None)
        if self.is_late_now and sizing == self._drop_useless_increases(current):
            return Effects((), (), self._repeat_measurement(current))
        if self.simulated is not None:
            return self._read_effects(self.simulated, self.simulated.forecast(sizing), current, sizing)
        return self._add_condition(self._calculate_effects(current, sizing), sizing, None)

    def forecast_stated(self, values: SettingValues, ample_cores: float, *, has_interval: bool) -> DelayForecast | None:
        """Return the delay with values that a user has stated, as `predict` does for those that were chosen.

        A user may also state a burst, a CPU limit below the ``ample_cores`` of the recommendation, or lower values than
        the load had. Formulas know nothing about those, so the result is then None unless the load is simulated.
        """
        present = self._inputs.present
        current = present.sizing
        burst = int(values.get(SettingName.BURST, 0.0))
        present_burst = present.get(SettingName.BURST, 0.0)
        sizing = self._drop_useless_increases(values.sizing)
        if sizing.cpu_cores >= ample_cores and not present.has_limit(SettingName.CPU):
            sizing = sizing.with_value(SettingName.CPU, math.inf)
        if sizing == self._drop_useless_increases(current) and burst in (0, present_burst):
            return replace(self._repeat_measurement(current), meets_objective=not self.misses_objective)
        if self.simulated is None:
            is_lowered = not sizing.is_at_least(self.measured) or 0 < burst < present_burst
            return None if is_lowered else self.predict(current, sizing).forecast

        # Beyond the measured range, the published range does not come from further runs.
        has_intervals = has_interval and not self.is_unproven(sizing)
        simulation = self.simulated.forecast(sizing, burst, has_intervals=has_intervals)
        forecast = self._read_effects(self.simulated, simulation, current, sizing).forecast
        return None if forecast is None else forecast.scale(self.simulated.estimate_throttling(sizing, ample_cores))

    def _repeat_measurement(self, current: Sizing) -> DelayForecast:
        """Return the forecast that a late load stays as late as it was measured: the same delay before and after."""
        seconds = self._get_present_delay(current)
        trial = self._last_present_trial
        trial_seconds = None if trial is None else trial.delay_seconds
        is_from_metrics = self.load.delay_seconds is None
        if is_from_metrics and trial_seconds is not None:
            # Metrics give only a lower bound of a run's delay. A model may show more than that, but must not show less.
            seconds = max(seconds, trial_seconds)
        return DelayForecast(
            now_seconds=seconds,
            seconds=seconds,
            low_seconds=seconds,
            high_seconds=seconds,
            meets_objective=False,
            is_simulated=self.simulated is not None,
        )

    def _add_condition(self, effects: Effects, sizing: Sizing, server_writes_per_second: float | None) -> Effects:
        """Add to the predictions what they assume, such as "if writes stay at 30 ms", if the settings are unproven.

        Settings are unproven if they have at least `SAME_FACTOR` times as many workers as the load ever had parallel
        writes, unless the load only polls or has already run with such settings (`is_unproven`). Their forecast also
        loses its headroom. For other settings, the effects are returned unchanged.

        ``server_writes_per_second`` is the capacity of the simulated API server if these settings use it fully, and
        otherwise None. If it is given, the condition names that capacity instead of the time of a write. If neither is
        known, the condition is "if writes get no slower".
        """
        if not self.is_unproven(sizing):
            return effects
        if server_writes_per_second is not None:
            condition = f"if the API server handles {server_writes_per_second:,.0f} writes a second"
        elif self.write_seconds:
            condition = f"if writes stay at {format_value(self.write_seconds, Unit.SECONDS)}"
        else:
            condition = "if writes get no slower"
        predictions = tuple(replace(prediction, condition=condition) for prediction in effects.predictions)
        forecast = effects.forecast
        if forecast is not None:
            forecast = replace(forecast, condition=condition, headroom=None)
        return Effects(predictions, effects.notes, forecast)

    def _calculate_effects(self, current: Sizing, sizing: Sizing) -> Effects:
        """Return the effects of other settings according to the formulas.

        If the client limiter hid how long an API request takes, a note replaces the single predictions. There is no
        forecast of the delay if the load has neither a measured delay nor a queue.
        """
        predictions = tuple(self.calculated.list_predictions(sizing, self.load.rates))
        notes: tuple[str, ...] = ()
        if self.load.hides_request_time:
            from advisor.simulator.fitting.calibration_result import UNKNOWN_REQUEST_SECONDS

            predictions = ()
            notes = (UNKNOWN_REQUEST_SECONDS,)
        if self.load.delay_seconds is None and not self.queues:
            return Effects(predictions, notes, None)

        seconds = self.get_delay_seconds(sizing)
        # The API server may have a limit that the formulas do not know. So the range reaches to the delay that they
        # give for the settings with which the load was measured.
        low_seconds, high_seconds = sorted((seconds, self.get_delay_seconds(self.measured)))
        forecast = DelayForecast(
            now_seconds=self._get_present_delay(current),
            seconds=seconds,
            low_seconds=low_seconds,
            high_seconds=high_seconds,
            meets_objective=self.get_outcome(sizing).strain <= 1.0,
            is_simulated=False,
            headroom=self.calculated.estimate_headroom(sizing),
        )
        return Effects(predictions, notes, forecast)

    def _read_effects(
        self, simulated: "SimulatedLoad", simulation: "Forecast", current: Sizing, sizing: Sizing
    ) -> Effects:
        """Return the effects of other settings according to the simulator.

        If the load has no requests and only polls, the queue wait of a poll takes the place of the operator delay. If
        the simulation has neither figure, there is no forecast of the delay. For unproven settings, the predictions say
        what they assume (`_add_condition`).
        """
        raw_predictions = simulated.list_predictions(simulation, self.load.delay_seconds)
        predictions = tuple(self._start_from_measured_wait(prediction) for prediction in raw_predictions)
        delay = simulation.estimate(DELAY) or simulation.estimate(QUEUE_WAIT)
        if delay is None:
            return Effects(predictions, (), None)
        forecast = DelayForecast(
            now_seconds=self._get_present_delay(current),
            seconds=delay.value,
            low_seconds=delay.low,
            high_seconds=delay.high,
            meets_objective=self._strain_factor * simulated.get_strain(simulation) <= 1.0,
            is_simulated=True,
            headroom=simulated.estimate_headroom(simulation) / self._strain_factor,
        )
        effects = Effects(predictions, (), forecast)
        return self._add_condition(effects, sizing, simulated.get_capacity_if_reached(sizing))

    def _get_present_delay(self, current: Sizing) -> float:
        """Return the load's mean operator delay with the present settings.

        That is the measured delay if the load has run with these settings and its delay is known. Otherwise the model
        predicts it. A measured delay of 0 counts as unknown. If the modelled run had the present settings, only its
        delay counts, and otherwise only that of the last undisturbed run with them.
        """
        if current != self.measured:
            trial = self._last_present_trial
            if trial is not None and trial.delay_seconds:
                return trial.delay_seconds
            return self.get_delay_seconds(current)
        if self.load.delay_seconds:
            return self.load.delay_seconds
        if self.simulated is not None and self.simulated.present_delay_seconds:
            return self.simulated.present_delay_seconds
        return self.get_delay_seconds(current)

    def _drop_useless_increases(self, sizing: Sizing) -> Sizing:
        """Return the settings to ask the model about: ``sizing`` without the increases that cannot help this load.

        The models do not know every limit, and would predict a gain for these increases. So a setting is put back to
        its measured value if the findings say that more of it is useless or harmful, or if they allow no advice on it.
        A lowered setting stays lowered.

        For a burst without polls, the API server's known capacity counts too. If the server works on 4 writes at a
        time, 16 workers are treated as 4. If the burst was measured with 8 workers, the server was already full. Any
        number from 4 on is then treated as those 8, and more QPS or CPU counts only if a finding shows that it is
        needed.
        """
        is_server_full = False
        served_workers = self._count_served_workers()
        if served_workers is not None:
            is_server_full = self.measured.concurrency >= served_workers
            if sizing.concurrency >= served_workers:
                sizing = sizing.with_value(SettingName.CONCURRENCY, max(served_workers, self.measured.concurrency))
        for name in SIZING_SETTINGS:
            ruling = self.load.rulings.get(name)
            can_gain = ruling.effect is Effect.NEEDED if is_server_full else ruling.may_help
            if not can_gain:
                sizing = sizing.with_value(name, min(sizing.get(name), self.measured.get(name)))
        return sizing

    def _count_served_workers(self) -> float | None:
        """Return the number of workers beyond which this load's writes would only queue at the API server.

        That is the number of writes that the server serves at a time, rounded up, or the capacity's workers if those
        are fewer. The result is None if the server's capacity is unknown. It is also None for a load that is no burst
        or has polls, because the capacity limits only writes.
        """
        capacity = self._inputs.capacity
        if capacity is None or not self.is_burst or self.polling_workers:
            return None
        return min(capacity.workers, float(math.ceil(capacity.served_writes)))

    def _get_burst(self, qps: float) -> int:
        """Return the value of `--burst` to simulate with a QPS.

        For the operator's present QPS, that is its present burst if known. Otherwise it is the burst that would be
        recommended with this QPS, but never less than the present burst.
        """
        present_burst = self._target.settings.burst.value or 0.0
        if qps == self._target.settings.qps.value and present_burst:
            return int(present_burst)
        return max(int(present_burst), size_burst(qps, self.load.largest_fanout_pods, self._policy))

    def _start_from_measured_wait(self, prediction: Prediction) -> Prediction:
        """Return a prediction of the queue wait or the limiter wait with the report's figure as its present value.

        The simulated load includes quiet time, so its mean waits are lower than those that the report shows. Without
        this, a report would give two values for the same wait. Other predictions are returned unchanged, and so is a
        prediction whose measured wait is unknown or 0.
        """
        measured_waits = {"limiter_wait_seconds_mean": self.load.rates.limiter_wait_seconds_mean}
        for queue in self.load.queues:
            if queue.controller == prediction.controller:
                measured_waits[QUEUE_WAIT] = queue.wait_seconds_mean
        return replace(prediction, now=measured_waits.get(prediction.quantity) or prediction.now)
