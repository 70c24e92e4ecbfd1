"""Conversion of native histograms to classic series."""

from array import array

import pytest

from advisor.model.inputs.source_data import Series
from advisor.sources.prometheus.http.query_result import (
    Bucket,
    Histogram,
    HistogramSeries,
    make_classic_series,
    merge_native_histograms,
)

INFINITE = float("inf")


def bucket(low: float, high: float, count: float) -> Bucket:
    """A bucket that includes its upper bound."""
    return Bucket(low, high, count, has_low=False, has_high=True)


def test_native_histogram_becomes_classic_sum_count_and_buckets() -> None:
    samples = [
        Histogram(3.0, 0.9, (bucket(0.1, 0.2, 1.0), bucket(0.4, 0.8, 2.0))),
        Histogram(6.0, 2.0, (bucket(0.1, 0.2, 2.0), bucket(0.2, 0.4, 1.0), bucket(0.4, 0.8, 3.0))),
    ]
    histogram = HistogramSeries("wait_seconds", {"name": "raycluster"}, array("d", [10.0, 20.0]), samples)
    found = {(series.name, series.labels.get("le")): list(series.values) for series in make_classic_series([histogram])}
    assert found == {
        ("wait_seconds_count", None): [3.0, 6.0],
        ("wait_seconds_sum", None): [0.9, 2.0],
        ("wait_seconds_bucket", "0.2"): [1.0, 2.0],
        ("wait_seconds_bucket", "0.4"): [1.0, 3.0],
        ("wait_seconds_bucket", "0.8"): [3.0, 6.0],
        ("wait_seconds_bucket", "+Inf"): [3.0, 6.0],
    }


def test_lower_bucket_resolution_is_not_a_counter_reset() -> None:
    samples = [
        Histogram(3.0, 0.9, (bucket(0.2, 0.4, 2.0), bucket(0.4, 0.8, 1.0))),
        Histogram(4.0, 1.2, (bucket(0.2, 0.8, 4.0),)),
        Histogram(1.0, 0.3, (bucket(0.2, 0.8, 1.0),)),
    ]
    histogram = HistogramSeries("wait_seconds", {}, array("d", [10.0, 20.0, 30.0]), samples)
    at = {
        series.labels["le"]: list(series.values) for series in make_classic_series([histogram]) if "le" in series.labels
    }
    assert at["0.4"] == [2.0, 2.0, pytest.approx(1 / 3)]
    assert at["0.8"] == [3.0, 4.0, 1.0]


def test_overflow_bucket_adds_no_second_inf_bound() -> None:
    sample = Histogram(2.0, 9.0, (bucket(0.5, 1.0, 1.0), Bucket(1.0, INFINITE, 1.0, has_low=False, has_high=True)))
    histogram = HistogramSeries("wait_seconds", {}, array("d", [10.0]), [sample])
    assert [series.labels.get("le") for series in make_classic_series([histogram])] == [None, None, "1.0", "+Inf"]


def test_classic_histogram_wins_over_its_native_copy() -> None:
    sample = Histogram(2.0, 9.0, (bucket(0.5, 1.0, 2.0),))
    native = [HistogramSeries("wait_seconds", {"name": name}, array("d", [10.0]), [sample]) for name in ("a", "b")]
    classic = Series("wait_seconds_count", {"name": "a"}, array("d", [10.0]), array("d", [2.0]))
    found = merge_native_histograms([classic], native)
    assert [series.labels["name"] for series in found if series.name == "wait_seconds_count"] == ["a", "b"]
    assert {series.labels["name"] for series in found if series.name == "wait_seconds_bucket"} == {"b"}
