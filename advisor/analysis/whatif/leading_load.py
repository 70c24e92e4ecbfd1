"""Forecasts any values for the load that the recommendation is about, by the recommendation's own method.

Suppose that last night's sweep was late, and that the last hour was quiet. The page Advisory then gives its forecast
for the sweep. A what-if run on the last hour would answer another question, so it takes the sweep too. On a quiet day,
both take the burst of the preparation.
"""

import dataclasses
from random import Random

import msgspec

from advisor.advice.load_model import DELAY, LoadModel
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.naming import name_load
from advisor.advice.loads.simulated_predictions import Reproduction
from advisor.advice.planning import make_planned_inputs
from advisor.advice.readiness.burst import estimate_capability
from advisor.analysis.options import Options
from advisor.analysis.standing.collecting import Standing
from advisor.model.advice import Capacity, DelayForecast
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy, with_finite_values
from advisor.model.inputs.settings import Settings
from advisor.model.readiness import Capability, Readiness
from advisor.model.report import Report
from advisor.model.setting_table import FLAG_SETTINGS, SettingName
from advisor.model.setting_values import UNLIMITED, SettingValues
from advisor.model.signal import Window
from advisor.report.forecast_wording import make_burst_forecast, name_burst
from advisor.simulator.parameters import OperatorSettings


class LeadingLoad(msgspec.Struct, frozen=True, kw_only=True):
    """What a forecast needs of one analysis. It is stored as JSON, so a new field needs a default."""

    name: str
    settings: Settings  # with the values that the operator has now
    recommended: dict[str, float]  # the values to set
    published: DelayForecast | None  # the recommendation's forecast for those values
    objective: Objective
    policy: Policy
    kept: KeptLoad | None = None  # None on a quiet day, and for a backlog that still lasts
    readiness: Readiness | None = None  # only on a quiet day
    capacity: Capacity | None = None
    correction: float = 1.0  # the factor by which earlier changes have corrected the forecast

    @property
    def reproduction(self) -> Reproduction | None:
        """The load in the simulator, if that has reproduced it."""
        return None if self.kept is None else Reproduction.decode(self.kept.model.reproduction)

    @property
    def present(self) -> OperatorSettings:
        """The present values in the simulator's terms."""
        reproduction = self.reproduction
        base = OperatorSettings() if reproduction is None else reproduction.point.settings
        return apply_values(base, self.settings.values)

    def is_within(self, window: Window) -> bool:
        """Whether the load came in a window of the input. A preparation's burst has never come."""
        if self.kept is None:
            return self.readiness is None
        return self.kept.model.window.overlap(window.start, window.end) > 0.0

    def estimate_capability(self, settings: OperatorSettings) -> Capability | None:
        """Return what the operator can take with these settings; None unless the day is quiet."""
        if self.readiness is None:
            return None
        costs, count = self.readiness.costs, self.readiness.burst_count
        values = _get_values(settings).with_values({SettingName.BURST: settings.burst})
        return estimate_capability(costs, count, values, self.objective, self.policy)

    def forecast(self, settings: OperatorSettings, *, has_interval: bool = True) -> DelayForecast | None:
        """Return the mean operator delay with these settings; None if the recommendation's method cannot tell."""
        values = _get_values(settings)
        recommended = _get_values(apply_values(self.present, self.recommended))
        if self.published is not None and values == recommended:
            return self.published
        capability = self.estimate_capability(settings)
        if self.readiness is not None and capability is not None:
            return make_burst_forecast(self.readiness, capability)
        if self.kept is None:
            return None

        inputs = make_planned_inputs(self.settings, self.objective, self.policy)
        inputs = dataclasses.replace(inputs, random=Random, capacity=self.capacity)
        model = LoadModel(self.kept.model, inputs, self.kept)
        forecast = model.forecast_stated(values, recommended.sizing.cpu_cores, has_interval=has_interval)
        if forecast is None or forecast.seconds == forecast.now_seconds:
            return forecast
        return forecast.scale(self.correction).with_range()


def find_leading_load(report: Report, standing: Standing | None, options: Options) -> LeadingLoad | None:
    """Return the load that the recommendation names; None if it names none, or the operator's flags are unknown."""
    recommendation, present = report.recommendation, report.advice.present_values
    if recommendation is None or standing is None or not report.settings.is_kuberay:
        return None
    if not all(map(present.is_known, FLAG_SETTINGS)):
        return None
    settings = Settings.from_values(present, report.settings.concurrency.source)
    leading = LeadingLoad(
        name="",
        settings=msgspec.structs.replace(settings, version=report.settings.version),
        recommended=(report.preparation or report.advice).after_upgrade().new_values,
        published=None,
        objective=with_finite_values(options.objective),
        policy=with_finite_values(options.policy),
        capacity=recommendation.capacity,
        correction=report.calibration.get(DELAY, 1.0),
    )
    if (readiness := recommendation.quiet_readiness) is not None:
        published = None if readiness.prepared is None else make_burst_forecast(readiness, readiness.prepared)
        return msgspec.structs.replace(leading, name=name_burst(readiness), readiness=readiness, published=published)
    load = recommendation.leading_load
    if load is None:
        return None
    kept = next((kept for kept in standing.loads if kept.modelled in load.occurrences), None)
    return msgspec.structs.replace(leading, name=name_load(load), kept=kept, published=load.forecast)


def apply_values(settings: OperatorSettings, values: dict[str, float]) -> OperatorSettings:
    """Return a simulated operator's settings with some other values."""
    return dataclasses.replace(
        settings,
        concurrency=int(values.get(SettingName.CONCURRENCY, settings.concurrency)),
        qps=values.get(SettingName.QPS, settings.qps),
        burst=int(values.get(SettingName.BURST, settings.burst)),
        cpu_limit_cores=values.get(SettingName.CPU, settings.cpu_limit_cores) or None,
    )


def _get_values(settings: OperatorSettings) -> SettingValues:
    """Return the values that have an effect."""
    values = SettingValues(concurrency=settings.concurrency, qps=max(UNLIMITED, settings.qps))
    if settings.qps > 0:
        values[SettingName.BURST] = settings.burst
    if settings.cpu_limit_cores is not None:
        values[SettingName.CPU] = settings.cpu_limit_cores
    return values
