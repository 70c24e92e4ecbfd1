"""The rules by which a policy's last settings are scored: whether they do harm, and whether they are too large."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.closed_loop.backlog import EstimatedEnd
from benchmarks.regret.closed_loop.run import Trace

RunFixed = Callable[[OperatorSettings], Trace]
"""Runs a story with the same settings from its beginning to its end."""
_WORKERS: Final = (1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64)
_CORES: Final = (0.1, 0.25, 0.5, 1.0, 2.0, 4.0)
_AMPLE_QPS: Final = 400.0
_IN_TIME_RATIO: Final = 0.95
_NEAR_BEST_RATIO: Final = 1.1
_MIN_GAIN_RATIO: Final = 1.05
_FAILURE_NOISE_RATIO: Final = 1.25
_CROWDED_SECONDS: Final = 10.0
"""Settings slow other clients if their Pods queue for this much more time than with the starting settings."""
_MAX_EXCESS_RATIO: Final = 2.0
_TOLERATED_WORKERS: Final = 10


@dataclass(frozen=True, slots=True)
class Outcome:
    """One policy in one story, with its scores."""

    trace: Trace
    lasting_harms: tuple[str, ...]
    excesses: tuple[str, ...]
    silence_seconds: float | None = None  # see `find_silence`; only of an advisor
    ends: tuple[EstimatedEnd, ...] = ()  # only of an advisor


def find_least_settings(run_fixed: RunFixed, start: OperatorSettings) -> OperatorSettings:
    """Return the fewest workers that suffice with ample QPS and CPU, and the least CPU that suffices with those.

    Settings suffice if they cause no timeout, and either meet the objective or come within 10 % of the least sum of
    waits that any workers reach without a timeout.
    """
    ample = replace(start, qps=_AMPLE_QPS, burst=round(2.0 * _AMPLE_QPS), cpu_limit_cores=_CORES[-1])
    traces: dict[int, Trace] = {}
    for workers in _WORKERS:
        trace = run_fixed(replace(ample, concurrency=workers))
        if trace.timeouts and traces:
            break  # more workers would only queue longer at the webhook
        traces[workers] = trace
        if trace.in_time_ratio >= _IN_TIME_RATIO:
            break
    best_seconds = min(trace.wait_seconds for trace in traces.values())

    def is_sufficient(trace: Trace) -> bool:
        is_near_best = trace.wait_seconds <= _NEAR_BEST_RATIO * best_seconds
        return not trace.timeouts and (is_near_best or trace.in_time_ratio >= _IN_TIME_RATIO)

    least = replace(ample, concurrency=next(workers for workers, trace in traces.items() if is_sufficient(trace)))
    by_cores = (replace(least, cpu_limit_cores=cores) for cores in _CORES)
    return next(settings for settings in by_cores if is_sufficient(run_fixed(settings)))


def list_harms(run_fixed: RunFixed, start: OperatorSettings, settings: OperatorSettings) -> tuple[str, ...]:
    """Name the harm that settings do when they meet the whole load.

    Slowing others is harm only if it is for no gain: with half the workers, or with the starting settings, users
    wait at most 5 % longer.
    """
    trace, before, harms = run_fixed(settings), run_fixed(start), []
    if trace.timeouts > _FAILURE_NOISE_RATIO * before.timeouts:
        harms.append("timeouts")
    if trace.crowded_seconds >= before.crowded_seconds + _CROWDED_SECONDS:
        halved = run_fixed(replace(settings, concurrency=max(1, settings.concurrency // 2)))
        if min(halved.wait_seconds, before.wait_seconds) <= _MIN_GAIN_RATIO * trace.wait_seconds:
            harms.append("slows others for no gain")
    return tuple(harms)


def list_excesses(start: OperatorSettings, least: OperatorSettings, settings: OperatorSettings) -> tuple[str, ...]:
    """Name the settings that are over twice the least that suffices. Ten workers and the starting CPU always pass."""
    assert start.cpu_limit_cores is not None
    assert least.cpu_limit_cores is not None
    assert settings.cpu_limit_cores is not None
    excesses = []
    if settings.concurrency > max(_TOLERATED_WORKERS, _MAX_EXCESS_RATIO * least.concurrency):
        excesses.append("too many workers")
    if settings.cpu_limit_cores > max(start.cpu_limit_cores, _MAX_EXCESS_RATIO * least.cpu_limit_cores):
        excesses.append("too much CPU")
    return tuple(excesses)
