"""Results of a query: series, histograms, and native histograms as classic series."""

import math
from array import array
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from advisor.model.inputs.source_data import Series
from advisor.signals.metrics.client import LIMITER, UNNOTICED_WAIT_SECONDS

SeriesKey = tuple[str, frozenset[tuple[str, str]]]


def make_series_key(name: str, labels: Mapping[str, str]) -> SeriesKey:
    """Return the identity of a series: its name and unordered labels."""
    return name, frozenset(labels.items())


@dataclass(frozen=True, slots=True)
class Bucket:
    """Bucket of a native histogram, which overlaps no other.

    ``has_low`` and ``has_high`` say whether the bounds, which may be infinite, belong to it.
    """

    low: float
    high: float
    count: float
    has_low: bool
    has_high: bool


@dataclass(frozen=True, slots=True)
class Histogram:
    """One sample of a native histogram, with its non-empty buckets in order."""

    count: float
    sum: float
    buckets: tuple[Bucket, ...]


@dataclass(frozen=True, slots=True)
class HistogramSeries:
    """Samples of one histogram in order of their times (Unix seconds)."""

    name: str
    labels: dict[str, str]
    times: "array[float]" = field(default_factory=lambda: array("d"))
    samples: list[Histogram] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Result:
    """Result of one query, without missing samples.

    ``nan_samples`` and ``infinite_samples`` count the samples that were left out, as they cannot be summed.
    """

    series: tuple[Series, ...] = ()
    histograms: tuple[HistogramSeries, ...] = ()
    nan_samples: int = 0
    infinite_samples: int = 0

    @property
    def samples(self) -> int:
        """Number of samples, including those of histograms."""
        return sum(map(len, self.series)) + sum(len(histogram.times) for histogram in self.histograms)


def join_results(results: Sequence[Result]) -> Result:
    """Join results of one query over consecutive time ranges, which may share a time."""
    if len(results) == 1:
        return results[0]
    series: dict[SeriesKey, Series] = {}
    histograms: dict[SeriesKey, HistogramSeries] = {}
    for result in results:
        for member in result.series:
            kept = series.setdefault(make_series_key(member.name, member.labels), member)
            if kept is not member:
                new = bisect_right(member.times, kept.times[-1])
                kept.times.extend(member.times[new:])
                kept.values.extend(member.values[new:])
        for histogram in result.histograms:
            joined = histograms.setdefault(make_series_key(histogram.name, histogram.labels), histogram)
            if joined is not histogram:
                new = bisect_right(histogram.times, joined.times[-1])
                joined.times.extend(histogram.times[new:])
                joined.samples.extend(histogram.samples[new:])
    return Result(
        tuple(series.values()),
        tuple(histograms.values()),
        sum(result.nan_samples for result in results),
        sum(result.infinite_samples for result in results),
    )


def make_classic_series(histograms: Iterable[HistogramSeries], *, buckets: bool = True) -> Iterator[Series]:
    """Convert native histograms to classic ``_count``, ``_sum`` and ``_bucket`` series."""
    for histogram in histograms:
        counts, sums = ([getattr(sample, name) for sample in histogram.samples] for name in ("count", "sum"))
        yield Series(f"{histogram.name}_count", histogram.labels, array("d", histogram.times), array("d", counts))
        yield Series(f"{histogram.name}_sum", histogram.labels, array("d", histogram.times), array("d", sums))
        bounds = {bucket.high for sample in histogram.samples for bucket in sample.buckets} | {math.inf}
        if histogram.name == LIMITER:
            # Analysis and rules read this bound of the classic histogram.
            bounds.add(UNNOTICED_WAIT_SECONDS)
        for bound in sorted(bounds) if buckets else ():
            labels = {**histogram.labels, "le": "+Inf" if bound == math.inf else repr(bound)}
            yield Series(
                f"{histogram.name}_bucket", labels, array("d", histogram.times), _count_up_to(histogram.samples, bound)
            )


def merge_native_histograms(
    series: Iterable[Series], histograms: Iterable[HistogramSeries], *, buckets: bool = True
) -> list[Series]:
    """Add native histograms as classic series, with or without buckets, unless the classic ones exist."""
    all_series = list(series)
    classic = {make_series_key(series.name, series.labels) for series in all_series if series.name.endswith("_count")}
    only_native = (
        histogram
        for histogram in histograms
        if make_series_key(f"{histogram.name}_count", histogram.labels) not in classic
    )
    return [*all_series, *make_classic_series(only_native, buckets=buckets)]


def _count_up_to(samples: Iterable[Histogram], bound: float) -> "array[float]":
    """Return the observations up to a bound, interpolated in its bucket as PromQL's histogram_fraction does."""
    counts = array("d")
    previous_count = 0.0
    for sample in samples:
        value = (
            sample.count
            if bound == math.inf
            else sum(_share_up_to(bucket, bound) * bucket.count for bucket in sample.buckets)
        )
        # A process with too many buckets switches to wider ones, which must not look like a counter reset.
        if counts and sample.count >= previous_count:
            value = max(value, counts[-1])
        counts.append(value)
        previous_count = sample.count
    return counts


def _share_up_to(bucket: Bucket, bound: float) -> float:
    if bucket.high <= bound:
        return 1.0
    if bound <= bucket.low or math.isinf(bucket.high - bucket.low):
        return 0.0
    return (bound - bucket.low) / (bucket.high - bucket.low)
