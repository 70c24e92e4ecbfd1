"""Divides the series of an API server's target among the processes that have answered its scrapes.

A managed control plane has one address for several servers. Each scrape states when its process started, so the scrapes
with the same start time are one server's. Its counters are then sound, although it is read only now and then.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import pairwise
from typing import Final

from advisor.model.inputs.source_data import Series
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.server_targets import SERVER_COUNTERS, SERVER_SERIES, name_process

_SAME_START_SECONDS: Final = 1.5
"""A start time is calculated from the machine's boot time, which a correction of the clock can move by a second."""
_ARRIVAL_SECONDS: Final = 30.0
"""The time for a scrape to arrive in the store. Until then, one query may see it and another may not."""
_Starts = Mapping[float, float]
"""The start time of the process that has answered, by the time of each read, in order."""


def split_by_process(samples: Iterable[Series], start_times: Iterable[Series]) -> Iterator[Series]:
    """Yield all series, and those of a target with several processes once for each. Both have the same steps."""
    targets = {get_instance(series.labels): _identify_processes(series) for series in start_times}
    changing = {target: _drop_unsettled(starts) for target, starts in targets.items() if len(set(starts.values())) > 1}
    for series in samples:
        starts = changing.get(get_instance(series.labels))
        if starts is None or series.name not in SERVER_SERIES:
            yield series
        else:
            yield from _split(series, starts)


def is_shared(start_times: Series) -> bool:
    """Whether a target has changed to an older process, or to one that ran from the first read on. No restart does."""
    changes = pairwise(_identify_processes(start_times).values())
    return any(after != before and after < max(before, start_times.times[0]) for before, after in changes)


def _identify_processes(start_times: Series) -> _Starts:
    values = sorted(set(start_times.values))
    earliest = {value: value for value in values}
    for before, after in pairwise(values):
        if after - before < _SAME_START_SECONDS:
            earliest[after] = earliest[before]
    return {time: earliest[value] for time, value in zip(start_times.times, start_times.values, strict=True)}


def _drop_unsettled(starts: _Starts) -> _Starts:
    """Leave out the reads from a very recent change of process on, whose counters may still be the previous one's."""
    settled_until = max(starts) - _ARRIVAL_SECONDS
    for before, after in pairwise(starts):
        if after > settled_until and starts[after] != starts[before]:
            return {time: start for time, start in starts.items() if time < after}
    return starts


def _split(series: Series, starts: _Starts) -> Iterator[Series]:
    first_reads = {start: time for time, start in reversed(list(starts.items()))}
    observed_since = min(first_reads.values())
    for start, samples in _group_samples(series, starts).items():
        labels = {**series.labels, "instance": name_process(get_instance(series.labels), start)}
        part = Series(series.name, labels)
        first_time = min(samples)
        is_new_process = observed_since < start < first_time
        if series.name in SERVER_COUNTERS and is_new_process and first_time == first_reads[start]:
            part.times.append(start)
            part.values.append(0.0)
        part.times.extend(samples.keys())
        part.values.extend(samples.values())
        yield part


def _group_samples(series: Series, starts: _Starts) -> dict[float, dict[float, float]]:
    """Return a series' values by time for each process.

    If a server lacks a series, a store without staleness markers repeats the previous server's value for some minutes.
    So a count belongs only to the process that has stated it first. The next one may have the same count by chance,
    so its own first value is dated back to that read, instead of being taken for a rise from zero.
    """
    groups: dict[float, dict[float, float]] = {}
    appeared_at: dict[float, float] = {}
    owner, previous_value = None, None
    for time, value in zip(series.times, series.values, strict=True):
        if (start := starts.get(time)) is None:
            continue
        appeared_at.setdefault(start, time)
        is_repeated_count = series.name in SERVER_COUNTERS and value > 0.0 and value == previous_value
        if is_repeated_count and start != owner:
            continue
        owner, previous_value = start, value
        samples = groups.setdefault(start, {appeared_at[start]: value})
        samples[time] = value
    return groups
