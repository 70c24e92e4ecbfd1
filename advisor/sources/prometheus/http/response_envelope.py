"""Decoder of the API's JSON responses."""

import math
from array import array
from typing import Any, Final, Generic, TypeVar

import msgspec

from advisor.model.inputs.source_data import Series
from advisor.sources.prometheus.http.query_result import Bucket, Histogram, HistogramSeries, Result

QUERY_PATHS: Final = frozenset({"/api/v1/query", "/api/v1/query_range"})
_NAME: Final = "__name__"
_WITH_LOW: Final = (1, 3)
_WITH_HIGH: Final = (0, 3)
"""Codes for the bounds of a bucket: 0 open left, 1 open right, 2 open both, 3 closed both."""


class Envelope(msgspec.Struct):
    """Response with undecoded data."""

    status: str
    data: msgspec.Raw = msgspec.Raw(b"null")
    errorType: str = ""
    error: str = ""
    warnings: list[str] | None = None
    infos: list[str] | None = None
    isPartial: bool = False

    def remarks(self) -> tuple[str, ...]:
        """Return warnings for the user."""
        partial = ("the store's answer is partial: some of its nodes did not answer",) if self.isPartial else ()
        return (*partial, *(self.warnings or ()), *(self.infos or ()))


class _Data(msgspec.Struct):
    resultType: str
    result: msgspec.Raw


_Number = TypeVar("_Number", float, str)
"""The API writes values as strings. msgspec converts them fastest, but not all of them, such as "+Inf"."""


class _Buckets(msgspec.Struct, Generic[_Number]):
    count: _Number
    sum: _Number
    buckets: list[tuple[int, _Number, _Number, _Number]] = []


class _EncodedSeries(msgspec.Struct, Generic[_Number]):
    metric: dict[str, str]
    value: tuple[float, _Number] | None = None
    values: list[tuple[float, _Number]] = []
    histogram: tuple[float, _Buckets[_Number]] | None = None
    histograms: list[tuple[float, _Buckets[_Number]]] = []


_ENVELOPE: Final = msgspec.json.Decoder(Envelope)
_DATA: Final = msgspec.json.Decoder(_Data)
_MANY: Final = msgspec.json.Decoder(list[msgspec.Raw] | None)
_ENCODED: Final = msgspec.json.Decoder(_EncodedSeries[float], strict=False)
_TEXT_ENCODED: Final = msgspec.json.Decoder(_EncodedSeries[str])
_SCALAR: Final = msgspec.json.Decoder(tuple[float, str])
_SERIES: Final = msgspec.json.Decoder(list[dict[str, str]] | None)


def decode_envelope(body: bytearray) -> Envelope:
    """Decode a response, except its data.

    Raises:
        DecodeError or RecursionError: the response is invalid.
    """
    return _ENVELOPE.decode(body)


def decode_data(path: str, envelope: Envelope) -> Any:
    """Decode the data of a response.

    Returns:
        For a query, ``resultType`` and a :class:`Result` as ``result``; for the index the labels of each series.

    Raises:
        DecodeError, ValueError or RecursionError: the data does not fit the path.
    """
    if path in QUERY_PATHS:
        data = _DATA.decode(envelope.data)
        return {"resultType": data.resultType, "result": _result(data)}
    return _SERIES.decode(envelope.data) or []


def _result(data: _Data) -> Result:
    collector = _SeriesCollector()
    if data.resultType in ("vector", "matrix"):
        # One at a time, so that only one series is in memory in decoded form.
        for raw in _MANY.decode(data.result) or ():
            try:
                collector.add(_ENCODED.decode(raw))
            except msgspec.ValidationError:
                collector.add(_TEXT_ENCODED.decode(raw))
    elif data.resultType == "scalar":
        collector.add(_EncodedSeries({}, value=_SCALAR.decode(data.result)))
    else:
        raise ValueError(f"a result of type {data.resultType!r} holds no series")
    return collector.result()


class _SeriesCollector:
    """Collects series without NaN and infinite samples."""

    def __init__(self) -> None:
        self._series: list[Series] = []
        self._histograms: list[HistogramSeries] = []
        self._nan = 0
        self._infinite = 0

    def add(self, encoded: _EncodedSeries[_Number]) -> None:
        labels = encoded.metric
        name = labels.pop(_NAME, "")
        pairs = encoded.values if encoded.value is None else [encoded.value]
        histograms = encoded.histograms if encoded.histogram is None else [encoded.histogram]
        if pairs:
            self._add_values(name, labels, pairs)
        if histograms:
            times = array("d", [time for time, _ in histograms])
            self._histograms.append(
                HistogramSeries(name, labels, times, [_histogram(histogram) for _, histogram in histograms])
            )

    def _add_values(self, name: str, labels: dict[str, str], pairs: list[tuple[float, _Number]]) -> None:
        values = array("d", [float(value) for _, value in pairs])
        # A finite sum proves that all values are finite, and is much faster than a check of each.
        if not math.isfinite(sum(values)):
            self._nan += sum(map(math.isnan, values))
            self._infinite += sum(map(math.isinf, values))
            pairs = [pair for pair in pairs if math.isfinite(float(pair[1]))]
            values = array("d", [float(value) for _, value in pairs])
        if pairs:
            self._series.append(Series(name, labels, array("d", [time for time, _ in pairs]), values))

    def result(self) -> Result:
        return Result(tuple(self._series), tuple(self._histograms), self._nan, self._infinite)


def _histogram(encoded: _Buckets[_Number]) -> Histogram:
    buckets = tuple(
        Bucket(float(low), float(high), float(count), has_low=rule in _WITH_LOW, has_high=rule in _WITH_HIGH)
        for rule, low, high, count in encoded.buckets
    )
    return Histogram(float(encoded.count), float(encoded.sum), buckets)
