"""Measures what decides whether the operator answers a liveness probe on /metrics in time (`knowledge.probes`).

There are figures for each kill loop, and for the present if the operator has been scraped while it was quiet. A scrape
reads the same page as the probe, so its duration stands for the probe's.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import islice
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.knowledge.probes import MAX_QUIET_CPU_SHARE
from advisor.model.harm import KILLED, Harm
from advisor.model.inputs.settings import SettingSource
from advisor.model.inputs.source_data import Series
from advisor.model.setting_table import SettingName
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.operator_signals import OperatorSignals, ProbeFigures
from advisor.signals.samples.curves import Gauge, select_scrapes

_MIN_QUIET_SCRAPES: Final = 2
_MAX_QUIET_SCRAPES: Final = 20
_MAX_AGE_SECONDS: Final = 3600.0


def measure_probes(observed: Observations, whole: OperatorSignals) -> tuple[ProbeFigures, ...]:
    """Return the figures of each kill loop, and then those of the quiet operator now, if there are any."""
    loops = (harm for harm in observed.list_harms() if harm.kind == KILLED)
    figures = [_measure_loop(observed, kills) for kills in loops if kills.until >= observed.all_scrapes[0]]
    present = measure_present_probe(observed, whole)
    if present.answer_seconds is not None:
        figures.append(present)
    return tuple(figures)


def measure_present_probe(observed: Observations, whole: OperatorSignals) -> ProbeFigures:
    """Return the present figures. They have the time of an answer only after enough scrapes of a quiet operator."""
    return _make_figures(observed, whole, _measure_quiet_answer(observed, whole))


def _measure_loop(observed: Observations, kills: Harm) -> ProbeFigures:
    window = Window(kills.since, kills.until)
    answered = set(select_scrapes(observed.answered_scrapes, window))
    durations = [
        seconds
        for series in observed.scrape_durations
        for time, seconds in zip(*Gauge(series.times, series.values).slice(window), strict=True)
        if time in answered
    ]
    signals = observed.signals(window)
    figures = _make_figures(observed, signals, median_low(durations) if durations else None)
    return replace(figures, kills=kills, limit_cores=_find_limit_of_kills(observed, signals, kills))


def _find_limit_of_kills(observed: Observations, signals: OperatorSignals, kills: Harm) -> float | None:
    """Return the CPU limit at the last kill of a loop, which is not the present one if the user has raised it."""
    last_start = max((start for start in observed.with_earlier_time().starts if start < kills.until), default=0.0)
    for resize in observed.resizes:
        changed = resize.settings[0]
        if changed.setting == SettingName.CPU and max(kills.since, last_start) < resize.time <= kills.until:
            return float(changed.before)
    # The settings in the time of the loop are unknown without an answered scrape, and may be those of a successor.
    pod_limit_cores = observed.find_pod_limit(SettingName.CPU, kills.name, kills.until) if kills.name else None
    if pod_limit_cores is not None:
        return pod_limit_cores
    limit = signals.settings.cpu_limit_cores
    return None if limit.source is SettingSource.STATED and not kills.is_ongoing else limit.value


def _make_figures(observed: Observations, signals: OperatorSignals, answer_seconds: float | None) -> ProbeFigures:
    counts = _count_objects(observed, signals)
    return ProbeFigures(
        time=signals.window.end,
        timeout_seconds=observed.metrics_probe_seconds,
        answer_seconds=answer_seconds,
        limit_cores=signals.settings.cpu_limit_cores.value,
        throttled_ratio=signals.process.cpu_throttled_ratio.value,
        job_count=round(counts.get("rayjob", 0.0)),
        object_count=round(sum(counts.values())),
        is_kuberay=signals.profile.is_kuberay,
    )


def _count_objects(observed: Observations, signals: OperatorSignals) -> dict[str, float]:
    """Return the Ray objects of each kind in a window. If it has no answered scrape, the one before it counts."""
    window = signals.window
    answered = select_scrapes(observed.answered_scrapes, Window(0.0, window.end))
    objects = signals.demand.objects
    if answered and answered[-1] < window.start:
        objects = observed.signals(Window(answered[-1], window.end)).demand.objects | objects
    return {kind: count.or_else(0.0) for kind, count in objects.items()}


def _measure_quiet_answer(observed: Observations, whole: OperatorSignals) -> float | None:
    """Return the usual duration of the latest quiet scrapes with the present limit; of replicas, the longest."""
    changes = (*observed.starts[-1:], *(resize.time for resize in observed.resizes[-1:]))
    recent = Window(min(whole.window.end, max((whole.window.end - _MAX_AGE_SECONDS, *changes))), whole.window.end)
    settings = whole.settings.values
    is_known = settings.is_known(SettingName.CPU)
    limit_cores = settings.get_limit(SettingName.CPU) if is_known else CHART_CPU_LIMIT_CORES
    medians = []
    for series in observed.scrape_durations:
        durations = list(islice(_list_quiet_durations(observed, series, recent, limit_cores), _MAX_QUIET_SCRAPES))
        if len(durations) >= _MIN_QUIET_SCRAPES:
            medians.append(median_low(durations))
    return max(medians, default=None)


def _list_quiet_durations(
    observed: Observations, durations: Series, window: Window, limit_cores: float
) -> Iterator[float]:
    """Yield the durations of the answered scrapes at which the operator had little else to do, the latest first."""
    scrapes = select_scrapes(observed.answered_scrapes, window)
    for time, seconds in zip(reversed(durations.times), reversed(durations.values), strict=True):
        if time < window.start:
            return
        around = _find_neighbours(scrapes, time)
        if around is None:
            continue
        used_cores = observed.measure_cpu_cores(around)
        has_spare_cpu = used_cores is not None and used_cores < MAX_QUIET_CPU_SHARE * limit_cores
        if has_spare_cpu and not any(controller.backlog.get(time) for controller in observed.controllers):
            yield seconds


def _find_neighbours(scrapes: Sequence[float], time: float) -> Window | None:
    """Return the time from the scrape before to the scrape after; None if no scrape was answered at ``time``."""
    index = bisect_left(scrapes, time)
    if index == len(scrapes) or scrapes[index] != time:
        return None
    return Window(scrapes[max(0, index - 1)], scrapes[min(index + 1, len(scrapes) - 1)])
