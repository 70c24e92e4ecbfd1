"""Decoding and joining of query responses."""

import json
import math
from array import array

import msgspec
import pytest

from advisor.sources.prometheus.http.query_result import Bucket, Histogram, Result, join_results
from advisor.sources.prometheus.http.response_envelope import decode_data, decode_envelope

RANGE, INSTANT = "/api/v1/query_range", "/api/v1/query"


def decode_result(kind: str, result: object, path: str = RANGE) -> Result:
    body = {"status": "success", "data": {"resultType": kind, "result": result, "stats": {"ignored": 1}}}
    found: Result = decode_data(path, decode_envelope(bytearray(json.dumps(body).encode())))["result"]
    return found


def matrix(*values: tuple[float, str], **labels: str) -> dict[str, object]:
    """One series of a matrix."""
    return {"metric": labels, "values": [list(value) for value in values]}


class TestValues:
    def test_matrix_is_decoded_to_series(self) -> None:
        result = decode_result(
            "matrix", [matrix((1.5, "2"), (2.5, "1e3"), __name__="a", le="+Inf"), matrix((3.0, "4"))]
        )
        (one, other) = result.series
        assert (one.name, one.labels) == ("a", {"le": "+Inf"})
        assert (one.times, one.values) == (array("d", [1.5, 2.5]), array("d", [2.0, 1000.0]))
        assert (other.name, other.labels) == ("", {})
        assert (result.samples, result.histograms) == (3, ())

    def test_vector_and_scalar_have_one_sample_each(self) -> None:
        (one,) = decode_result("vector", [{"metric": {"__name__": "a"}, "value": [1, "2"]}], INSTANT).series
        (scalar,) = decode_result("scalar", [1, "2"], INSTANT).series
        assert list(one.values) == list(scalar.values) == [2.0]
        assert list(one.times) == list(scalar.times) == [1.0]
        assert (one.name, scalar.name) == ("a", "")

    @pytest.mark.parametrize("result", [[], None])
    @pytest.mark.parametrize("kind", ["matrix", "vector"])
    def test_empty_result_is_no_error(self, kind: str, result: object) -> None:
        assert decode_result(kind, result) == Result()

    def test_non_finite_values_are_dropped_and_counted(self) -> None:
        result = decode_result(
            "matrix",
            [
                matrix((1, "1"), (2, "NaN"), (3, "+Inf"), (4, "2"), x="mixed"),
                matrix((1, "NaN"), (2, "NaN"), x="never a number"),
                matrix((1, "-Inf"), x="never finite"),
                matrix((1, "1.7e308"), (2, "1.7e308"), x="only its sum is too large"),
            ],
        )
        assert [(series.labels["x"], list(series.times)) for series in result.series] == [
            ("mixed", [1.0, 4.0]),
            ("only its sum is too large", [1.0, 2.0]),
        ]
        assert (result.nan_samples, result.infinite_samples) == (3, 2)

    def test_gaps_are_not_filled(self) -> None:
        (one,) = decode_result("matrix", [matrix((0, "1"), (15, "1"), (90, "1"))]).series
        assert list(one.times) == [0.0, 15.0, 90.0]

    @pytest.mark.parametrize(
        ("kind", "result"),
        [
            ("matrix", [{"metric": {}, "values": [[1, "x"]]}]),
            ("matrix", [{"metric": {}, "values": [[1, [2]]]}]),
            ("matrix", [{"values": []}]),
            ("matrix", [{"metric": {"a": None}}]),
            ("matrix", {"metric": {}}),
            ("vector", [{"metric": {}, "value": ["1"]}]),
            ("streams", []),
            ("scalar", [1]),
        ],
    )
    def test_unexpected_result_shape_is_an_error(self, kind: str, result: object) -> None:
        with pytest.raises((msgspec.DecodeError, ValueError)):
            decode_result(kind, result)

    @pytest.mark.long
    def test_large_matrix_is_decoded_completely(self) -> None:
        values = [[1.7e9 + 60 * number, str(number / 7)] for number in range(10_000)]
        result = decode_result("matrix", [{"metric": {"x": str(number)}, "values": values} for number in range(60)])
        assert result.samples == 600_000
        assert result.series[59].values[9_999] == 9_999 / 7


BUCKETS = {
    "count": "6", "sum": "3.5",
    "buckets": [[3, "-0.001", "0.001", "1"], [0, "0.5", "1", "2"], [1, "1", "2", "1.5"], [2, "2", "+Inf", "1.5"]],
}  # fmt: skip


class TestHistograms:
    def test_native_histogram_is_decoded_from_vector_and_matrix(self) -> None:
        expected = Histogram(
            6.0,
            3.5,
            (
                Bucket(-0.001, 0.001, 1.0, has_low=True, has_high=True),
                Bucket(0.5, 1.0, 2.0, has_low=False, has_high=True),
                Bucket(1.0, 2.0, 1.5, has_low=True, has_high=False),
                Bucket(2.0, math.inf, 1.5, has_low=False, has_high=False),
            ),
        )
        metric = {"__name__": "a", "x": "y"}
        (vector,) = decode_result("vector", [{"metric": metric, "histogram": [1, BUCKETS]}], INSTANT).histograms
        (matrix,) = decode_result("matrix", [{"metric": metric, "histograms": [[1, BUCKETS], [2, BUCKETS]]}]).histograms
        assert (vector.name, vector.labels, list(vector.times)) == ("a", {"x": "y"}, [1.0])
        assert vector.samples == [expected]
        assert (list(matrix.times), matrix.samples) == ([1.0, 2.0], [expected, expected])

    def test_native_histogram_without_buckets_is_decoded(self) -> None:
        (one,) = decode_result("matrix", [{"metric": {}, "histograms": [[1, {"count": "0", "sum": "0"}]]}]).histograms
        assert one.samples == [Histogram(0.0, 0.0, ())]

    def test_series_may_have_both_values_and_histograms(self) -> None:
        result = decode_result("matrix", [{"metric": {}, "values": [[1, "1"]], "histograms": [[2, BUCKETS]]}])
        assert (len(result.series), len(result.histograms), result.samples) == (1, 1, 2)


class TestJoined:
    def test_chunks_are_joined_by_name_and_labels(self) -> None:
        first = decode_result("matrix", [matrix((1, "1"), __name__="a", x="1"), matrix((1, "NaN"), __name__="b")])
        second = decode_result("matrix", [matrix((2, "5"), __name__="c"), matrix((2, "2"), x="1", __name__="a")])
        result = join_results([first, second])
        assert [(series.name, list(series.times), list(series.values)) for series in result.series] == [
            ("a", [1.0, 2.0], [1.0, 2.0]),
            ("c", [2.0], [5.0]),
        ]
        assert result.nan_samples == 1

    def test_histogram_chunks_are_joined(self) -> None:
        parts = [decode_result("matrix", [{"metric": {"x": "1"}, "histograms": [[time, BUCKETS]]}]) for time in (1, 2)]
        (one,) = join_results(parts).histograms
        assert (list(one.times), len(one.samples)) == ([1.0, 2.0], 2)

    def test_joining_no_chunks_gives_empty_result(self) -> None:
        assert join_results([]) == Result()
