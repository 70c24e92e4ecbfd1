"""Holds the mean of the live watcher's active workers against the operator's own busy time."""

import re
from collections.abc import Iterable, Iterator
from statistics import fmean
from typing import Final, NamedTuple

from lab.shift.channels import Said
from lab.shift.inputs import Scrape

_MAX_ERROR_SHARE: Final = 0.25
_MAX_ERROR_WORKERS: Final = 0.1


class MeanWorkers(NamedTuple):
    """The mean active workers of one controller."""

    controller: str
    true: float  # the operator's seconds in reconciles, for each second
    watcher: float  # over all priorities
    baseline: float  # the operator's own gauge, which has no priorities

    @property
    def is_met(self) -> bool:
        return abs(self.watcher - self.true) <= max(_MAX_ERROR_WORKERS, _MAX_ERROR_SHARE * self.true)


def _read_by_controller(scrape: Scrape, metric: str) -> dict[str, float]:
    found = re.findall(rf'^controller_runtime_{metric}{{controller="(\w+)"}} (\S+)$', scrape.text or "", re.MULTILINE)
    return {controller: float(value) for controller, value in found}


def compare_active_workers(scrapes: Iterable[Scrape], said: Iterable[Said], since: float) -> Iterator[MeanWorkers]:
    """Yield the means from a time on, after which the operator must not have restarted; none without readings."""
    answered = [scrape for scrape in scrapes if scrape.target == "operator" and scrape.text and scrape.time >= since]
    if len(answered) < 2:
        return
    first, last = answered[0], answered[-1]
    readings = [one.body for one in said if one.channel == "workers" and first.time <= one.time <= last.time]
    if not readings:
        return
    gauges = [_read_by_controller(scrape, "active_workers") for scrape in answered]
    seconds_before = _read_by_controller(first, "reconcile_time_seconds_sum")
    for controller, busy_seconds in _read_by_controller(last, "reconcile_time_seconds_sum").items():
        yield MeanWorkers(
            controller,
            true=(busy_seconds - seconds_before.get(controller, 0.0)) / (last.time - first.time),
            watcher=fmean(reading.get(controller, 0.0) for reading in readings),
            baseline=fmean(gauge.get(controller, 0.0) for gauge in gauges),
        )


def format_active_workers(means: Iterable[MeanWorkers]) -> Iterator[str]:
    yield "| Mean active workers | True | Watcher | The operator's gauge |"
    yield "| --- | --- | --- | --- |"
    for mean in means:
        verdict = "" if mean.is_met else ", a miss"
        yield f"| {mean.controller} | {mean.true:.2f} | {mean.watcher:.2f}{verdict} | {mean.baseline:.2f} |"
