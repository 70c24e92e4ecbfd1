"""Comparison of two analyses, and of predictions with measurements."""

import enum
from typing import Literal

import msgspec

from advisor.model.advice import Patch, PodForecast, Prediction, RolloutTrial
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import LoadDelay
from advisor.model.report import Report
from advisor.model.signals import EpisodeKind


class Outcome(enum.StrEnum):
    """Whether the change helped."""

    BETTER = "better"
    WORSE = "worse"
    NOT_COMPARABLE = "not comparable"
    NO_CLEAR_CHANGE = "no clear change"


class Trend(enum.StrEnum):
    """How one quantity changed, corrected for load and noise.

    ``different`` is a change beyond noise of a quantity that is neither better nor worse.
    """

    BETTER = "better"
    WORSE = "worse"
    SAME = "same"
    DIFFERENT = "different"
    UNKNOWN = "unknown"


class Side(msgspec.Struct, frozen=True, kw_only=True):
    """One of the two analyses: its verdict, and the episode of its figures."""

    operator: str
    version: str | None
    verdict: str
    primary: FindingCode
    severity: Severity
    episode: EpisodeKind
    episode_seconds: float
    is_kuberay: bool = True


class SettingChange(msgspec.Struct, frozen=True, kw_only=True):
    """One setting on both sides; ``changed`` is None if unknown. QPS below zero is no limiter."""

    name: str
    before: float | str | None
    after: float | str | None
    changed: bool | None


class LoadMeasure(msgspec.Struct, frozen=True, kw_only=True):
    """One measure of the operator's load.

    ``alike`` is None if it was not judged: it is unknown on one side, the counts are too small, or a better measure is
    used instead.
    """

    name: str
    title: str
    unit: str
    before: float | None
    after: float | None
    ratio: float | None
    alike: bool | None


class Quantity(msgspec.Struct, frozen=True, kw_only=True):
    """One quantity on both sides.

    ``change`` is after less before, ``ratio`` after by before, ``normalised_ratio`` the same at equal load; each is
    None if one side is unknown. ``lower_is_better`` is None if neither is better. ``tolerance`` is the usual difference
    between equal runs. ``decides`` means that the outcome depends on this quantity.
    """

    name: str
    title: str
    unit: str
    before: float | None
    after: float | None
    change: float | None
    ratio: float | None
    normalised_ratio: float | None
    normalised_by: str
    lower_is_better: bool | None
    tolerance: float
    beyond_noise: bool | None
    trend: Trend
    decides: bool
    missing: str = ""  # the side on which it is unknown, and the reason


class DelayChange(msgspec.Struct, frozen=True, kw_only=True):
    """A load before a change and a similar one after it; the trend is unknown while one of them is incomplete."""

    before: LoadDelay
    after: LoadDelay
    trend: Trend


class PredictionResult(enum.StrEnum):
    """Whether the measured value is inside the predicted interval."""

    INSIDE = "inside"
    BELOW = "below"
    ABOVE = "above"
    NOT_CHECKED = "not checked"


class PredictionCheck(msgspec.Struct, frozen=True, kw_only=True):
    """A prediction of the earlier analysis, and the value measured later."""

    quantity: str
    unit: str
    low: float
    high: float
    then: float
    measured: float | None
    result: PredictionResult
    reason: str = ""  # why it was not checked
    is_best_case: bool = False  # whether ``then`` was one, so that the interval promised nothing


class Comparison(msgspec.Struct, frozen=True, kw_only=True):
    """Whether a change helped: reasons, costs, and a check of the predictions.

    ``delays`` are the pairs of similar loads; if the outcome is not "not comparable", the first one gives it. Without
    any, the quantities decide. Every other figure is from the episodes of the two verdicts.
    """

    schema: Literal["kuberay-advisor/comparison/v1"] = "kuberay-advisor/comparison/v1"
    outcome: Outcome
    summary: str
    reasons: tuple[str, ...]
    costs: tuple[str, ...]
    notes: tuple[str, ...]
    before: Side
    after: Side
    settings: tuple[SettingChange, ...]
    load: tuple[LoadMeasure, ...]
    quantities: tuple[Quantity, ...]
    predictions: tuple[PredictionCheck, ...]
    delays: tuple[DelayChange, ...] = ()
    trial: RolloutTrial | None = None  # gives the outcome of a change that was made during a backlog


class ChangeState(enum.StrEnum):
    """How far a change has been measured."""

    SETTLING = "settling"  # no load like those before it has been served yet
    MEASURED = "measured"
    NOT_COMPARABLE = "not comparable"  # an analysis after it exists, but cannot be compared with the one before
    OVERTAKEN = "overtaken"  # another change came before this one could be measured
    NOT_MEASURED = "not measured"  # no similar load came within the longest waiting time


class ChangePrediction(msgspec.Struct, frozen=True, kw_only=True):
    """Predictions of the last report before a change.

    ``report`` and ``time`` (Unix seconds) are that report's. ``reason`` is why its predictions do not apply to the new
    settings; "" if they do. ``goal`` and ``calibration`` are as in that report. ``rollout`` is the Unix time of the
    operator's restart, None if none was seen. ``awaited`` is the busiest load before the change.
    """

    schema: Literal["kuberay-advisor/change-prediction/v1"] = "kuberay-advisor/change-prediction/v1"
    report: int
    time: float
    predictions: tuple[Prediction, ...]
    reason: str
    goal: str = ""
    calibration: dict[str, float] = {}
    rollout: float | None = None
    awaited: LoadDelay | None = None
    had_recommendation: bool = True  # whether that report recommended any change
    pod_forecast: PodForecast | None = None  # of that report, if exactly its values were set
    restored_load: LoadDelay | None = None  # what the new values had served before a cut, if going back was advised


class ChangeBasis(ChangePrediction, frozen=True, kw_only=True):
    """The same with a copy of the report, since reports are deleted earlier than changes."""

    before: Report  # only the parts that a comparison needs


class ChangeMeasurement(msgspec.Struct, frozen=True, kw_only=True):
    """The measured effect of a change, with the id and Unix time of its report."""

    schema: Literal["kuberay-advisor/change-measurement/v1"] = "kuberay-advisor/change-measurement/v1"
    report: int
    time: float
    comparison: Comparison
    patches_back: tuple[Patch, ...] = ()  # only if it got worse


class BacktestRow(msgspec.Struct, frozen=True, kw_only=True):
    """One prediction and the measured value, in seconds, for one recording.

    ``low`` and ``high`` are the 80 % interval. ``relative_error`` is predicted over measured, less one; None if the
    measured value is zero.
    """

    recording: str
    quantity: str
    predicted: float
    low: float
    high: float
    measured: float
    relative_error: float | None

    @property
    def holds(self) -> bool:
        """Whether the interval contains the measured value."""
        return self.low <= self.measured <= self.high
