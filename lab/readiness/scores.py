"""Compares the product's answer on the quiet minutes with the bursts that followed."""

from collections.abc import Iterator
from pathlib import Path
from statistics import fmean, median
from typing import Final, NamedTuple

import msgspec

from advisor.advice.readiness.burst import forecast_burst
from advisor.analysis import Options, analyse
from advisor.model.advice import Recommendation
from advisor.model.incident import Objective
from advisor.model.readiness import Readiness
from advisor.model.setting_values import SettingValues
from advisor.sources.recordings.recording import RecordingSource
from lab.readiness.platforms import Platform
from lab.scenario import OperatorSettings

WATCHER: Final = "quiet-watcher"
METRICS_ALONE: Final = "quiet-metrics"
"""These two are recordings in a trial's folder."""
TRUTH: Final = "truth.json"
_MAX_FACTOR: Final = 1.5
_MAX_LATE_RATIO: Final = 0.05
_MAX_PREPARED_RATIO: Final = 0.25


class Starts(msgspec.Struct, frozen=True):
    """The true operator delay of each object of a group."""

    delay_seconds: tuple[float, ...]
    late_count: int

    @property
    def count(self) -> int:
        return len(self.delay_seconds)

    @property
    def is_late(self) -> bool:
        return self.late_count > _MAX_LATE_RATIO * self.count

    def describe(self) -> str:
        delays = self.delay_seconds
        figures = f"mean {fmean(delays):.1f} s, median {median(delays):.1f} s, longest {max(delays):.1f} s"
        return f"{self.late_count} of {self.count} late; {figures}"


class Truth(msgspec.Struct):
    """What has happened in a trial so far."""

    platform: Platform
    groups: dict[str, Starts] = {}  # quiet, half, triple, reference and prepared
    said_count: int | None = None  # the burst that the product said it can take, which sized half and triple
    prepared: OperatorSettings | None = None
    problems: list[str] = []  # gaps in the raw inputs


class Bar(NamedTuple):
    """What the product must reach, and whether it has."""

    text: str
    is_met: bool


def recommend(recording: Path) -> Recommendation:
    """Return what `analyze` says about a recording."""
    recommendation = analyse(RecordingSource(recording), Options()).recommendation
    assert recommendation is not None
    return recommendation


def judge_bars(truth: Truth, forecast_seconds: float) -> Iterator[Bar]:
    """Return the bars of the bursts that were run."""
    groups = truth.groups
    reference = groups["reference"].delay_seconds
    is_close = 1.0 / _MAX_FACTOR <= forecast_seconds / fmean(reference) <= _MAX_FACTOR
    yield Bar(f"the forecast is within a factor of {_MAX_FACTOR:g}", is_close)
    if "half" in groups:
        yield Bar(f"half of the {truth.said_count} that it said it can take is in time", not groups["half"].is_late)
        yield Bar(f"three times {truth.said_count} is late", groups["triple"].is_late)
    if "prepared" in groups:
        ratio = median(groups["prepared"].delay_seconds) / median(reference)
        text = f"the preparation leaves at most {_MAX_PREPARED_RATIO:g} of the median delay: {ratio:.2f}"
        yield Bar(text, ratio <= _MAX_PREPARED_RATIO)


def score_trial(folder: Path) -> Iterator[str]:
    """Return the truth, the forecasts of the present sources and of the baseline, and the bars."""
    truth = msgspec.json.decode((folder / TRUTH).read_bytes(), type=Truth)
    yield str(truth.platform)
    yield from truth.problems
    yield from (f"{name}: {starts.describe()}" for name, starts in truth.groups.items())
    if truth.prepared is not None:
        yield f"prepared with {truth.prepared}"
    reference = truth.groups.get("reference")
    if reference is None:
        yield "the trial ended before the reference burst"
        return
    # The baseline: one worker serves one object after the other, each as quickly as in the quiet minutes.
    forecasts = {"baseline": median(truth.groups["quiet"].delay_seconds) * (reference.count + 1) / 2.0}
    for source in (WATCHER, METRICS_ALONE):
        readiness = recommend(folder / source).readiness
        assert readiness is not None, f"the product has no answer from {source}"
        yield f"{source}: {readiness.present}, from {readiness.costs}"
        forecasts[source] = _forecast_seconds(readiness, reference.count)
    for source, seconds in forecasts.items():
        ratio = seconds / fmean(reference.delay_seconds)
        yield f"forecast of {source}: {seconds:.1f} s, {ratio:.2f} times the true mean"
    yield from (f"{'met' if bar.is_met else 'MISSED'}: {bar.text}" for bar in judge_bars(truth, forecasts[WATCHER]))


def _forecast_seconds(readiness: Readiness, count: int) -> float:
    if count == readiness.burst_count:
        return readiness.present.delay_seconds
    return forecast_burst(readiness.costs, count, SettingValues(readiness.present.settings), Objective()).seconds
