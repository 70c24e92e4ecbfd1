"""How well the advisor counts Pods from the operator's metrics, by the API server's own count."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.samples.curves import select_scrapes
from lab.reporting import row, table
from lab.shift.inputs import read_server_scrapes
from lab.side_effects import sum_series

_PART_SECONDS: Final = 60.0
_MIN_PODS: Final = 15
_SLOW_SECONDS: Final = 0.5
_FACTORS: Final = (1.1, 1.25)
_POD_LABELS: Final = {"resource": "pods", "subresource": "", "verb": "POST", "dry_run": ""}


class ServerTotal(NamedTuple):
    """The API server's counters of the creations of Pods, at one Unix time."""

    time: float
    pod_count: int
    pod_seconds: int


class Minute(NamedTuple):
    """The attempts to create a Pod in about one minute."""

    true_count: int
    true_seconds: float  # the mean time of one
    counted: float | None  # by the durations of the creations; None if those do not tell Pods apart
    half_of_creations: float


def read_server_totals(inputs: Path) -> Iterator[ServerTotal]:
    """Yield the API server's counters about once a minute."""
    name = "apiserver_request_duration_seconds"
    due_time = 0.0
    for scrape in read_server_scrapes(inputs):
        if scrape.text and scrape.time >= due_time:
            due_time = scrape.time + _PART_SECONDS
            count = sum_series(scrape.text, f"{name}_count", **_POD_LABELS)
            yield ServerTotal(scrape.time, count, sum_series(scrape.text, f"{name}_sum", **_POD_LABELS))


def list_minutes(totals: Sequence[ServerTotal], observed: Observations) -> Iterator[Minute]:
    """Yield the minutes in which at least 15 Pods were sent, and the operator's metrics show creations."""
    for first, last in pairwise(totals):
        true_count = last.pod_count - first.pod_count
        scrapes = select_scrapes(observed.scrapes, Window(first.time, last.time))
        writes = observed.activity.measure_writes(scrapes)
        if true_count < _MIN_PODS or writes is None:
            continue
        # The operator is scraped at other times than the API server, so its scrapes cover a little less.
        scale = (last.time - first.time) / (scrapes[-1] - scrapes[0])
        counted = scale * (writes.pod_share * writes.count + writes.failed_count)
        yield Minute(
            true_count=true_count,
            true_seconds=(last.pod_seconds - first.pod_seconds) / true_count,
            counted=None if writes.pod_seconds is None else counted,
            half_of_creations=scale * (writes.count / 2.0 + writes.failed_count),
        )


def format_pod_counts(minutes: Sequence[Minute]) -> Iterator[str]:
    """Yield in how many minutes the Pods were counted, and how often that count and the baseline were right."""
    slow = [minute for minute in minutes if minute.true_seconds >= _SLOW_SECONDS]
    counted = [minute for minute in minutes if minute.counted is not None]
    slow_count = sum(minute.counted is not None for minute in slow)
    yield f"Minutes with a count: {len(counted)} of {len(minutes)}"
    yield f"The same, where a Pod took {_SLOW_SECONDS:g} s or more: {slow_count} of {len(slow)}"
    yield ""
    yield from table("within a factor of", "by their durations", "half of the creations")
    for factor in _FACTORS:
        by_durations = sum(_is_within(factor, minute.counted, minute.true_count) for minute in counted)
        by_half = sum(_is_within(factor, minute.half_of_creations, minute.true_count) for minute in counted)
        yield row(factor, by_durations, by_half)


def _is_within(factor: float, count: float | None, true_count: float) -> bool:
    return count is not None and true_count / factor <= count <= true_count * factor
