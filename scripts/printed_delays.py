"""Compares the operator delay that a report prints with that of real runs of the same load with other settings."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import permutations
from pathlib import Path
from random import Random
from statistics import fmean, median
from typing import Final, NamedTuple

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.findings import Findings
from advisor.advice.patches import Target
from advisor.analysis import Options, load_source
from advisor.analysis.options import with_setting
from advisor.analysis.pipeline import follow_operator
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import DelayForecast
from advisor.model.incident import Category
from advisor.model.setting_values import Sizing
from advisor.report.rendering.markdown_text import markdown_table
from advisor.signals.observations import Observations
from advisor.sources.recordings.recording import RecordingSource

_SETTINGS_IN_NAME: Final = re.compile(r"-c\d+-q\w+?(?:-cpu\d+m)?(?=-run\d$|$)")
_HEADS: Final = ("settings", "arrivals", "pairs", "median error", "within 20 % or 1 s", "the laws: median error")


class _Run(NamedTuple):
    """A recording: what it measured, and its load in the simulator and by the laws, if its report simulates one."""

    sizing: Sizing
    delay_seconds: float
    arrival_seconds: float
    models: tuple[LoadModel, LoadModel] | None


class Pair(NamedTuple):
    """The forecasts from one run for the settings of another, and the delay of that."""

    printed: DelayForecast
    calculated_seconds: float
    measured_seconds: float
    has_same_arrivals: bool

    @property
    def is_unproven(self) -> bool:
        """Whether the second run lies beyond the measured range of the first."""
        return bool(self.printed.condition)


def is_close(seconds: float, measured_seconds: float) -> bool:
    """Whether a time is within 20 % or 1 s of the measured one."""
    return abs(seconds - measured_seconds) <= max(1.0, 0.2 * measured_seconds)


def list_pairs(paths: Mapping[str, Path]) -> Iterator[Pair]:
    """Yield a pair for any two recordings whose names differ only in their settings."""
    by_load: dict[str, list[Path]] = {}
    for name, path in paths.items():
        by_load.setdefault(_SETTINGS_IN_NAME.sub("", name), []).append(path)
    for same in (same for same in by_load.values() if same[1:]):
        for first, second in permutations(filter(None, map(_read_run, same)), 2):
            yield from _make_pair(first, second)


def list_first_steps(paths: Sequence[Path]) -> Iterator[list[Pair]]:
    """Yield for each load the pairs that begin with its recording whose name has no settings."""
    for path in paths:
        others = [other for other in paths if other != path and _SETTINGS_IN_NAME.sub("", other.name) == path.name]
        if others and (first := _read_run(path)):
            runs = (_read_run(other, needs_models=False) for other in others)
            yield [pair for second in filter(None, runs) for pair in _make_pair(first, second)]


def _make_pair(first: _Run, second: _Run) -> Iterator[Pair]:
    forecasts = [model.predict(first.sizing, second.sizing).forecast for model in first.models or ()]
    if forecasts and (printed := forecasts[0]) and (calculated := forecasts[1]):
        is_same = is_close(second.arrival_seconds, first.arrival_seconds)
        yield Pair(printed, calculated.seconds, second.delay_seconds, is_same)


def _read_run(path: Path, *, needs_models: bool = True) -> _Run | None:
    loaded, options = load_source(RecordingSource(path)), Options()
    assert isinstance(loaded.observed, Observations)
    end = loaded.info.window.end
    starts = [item for item in loaded.observed.requests if item.category is Category.START and item.list_turns(end)]
    if not starts:
        return None
    if not needs_models:
        options = with_setting(options, "policy", "most_simulated_pods", 0)
    report, standing = follow_operator(loaded, options, None)
    models = None
    if kept := next((known for known in (standing.loads if standing else ()) if known.model.reproduction), None):
        inputs = AdviceInputs(
            target=Target(kept.model.settings, KUBERAY),
            findings=Findings(window=kept.model.window, episode=kept.model),
            objective=options.objective,
            policy=options.policy,
            loads=(kept,),
        )
        models = LoadModel(kept.model, replace(inputs, random=Random), kept), LoadModel(kept.model, inputs, kept)
    arrivals = [start.list_turns(end)[0][0] for start in starts]
    delay_seconds = fmean(start.get_delay_seconds(end) for start in starts)
    return _Run(report.settings.values.sizing, delay_seconds, max(arrivals) - min(arrivals), models)


def format_pairs(pairs: Sequence[Pair]) -> str:
    """Return the table of the errors, inside the measured range and beyond it."""
    rows = []
    for is_unproven, settings in ((False, "inside the measured range"), (True, "beyond it, with a condition")):
        for is_same, arrivals in ((True, "the same"), (False, "at another pace")):
            own = [pair for pair in pairs if (pair.is_unproven, pair.has_same_arrivals) == (is_unproven, is_same)]
            if own:
                shares = (
                    median(abs(pair.printed.seconds / pair.measured_seconds - 1.0) for pair in own),
                    fmean(is_close(pair.printed.seconds, pair.measured_seconds) for pair in own),
                    median(abs(pair.calculated_seconds / pair.measured_seconds - 1.0) for pair in own),
                )
                rows.append((settings, arrivals, str(len(own)), *(f"{share:.0%}" for share in shares)))
    return markdown_table(_HEADS, rows)
