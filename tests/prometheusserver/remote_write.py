"""Write samples and native histograms into a running Prometheus; promtool 2.42 cannot import the latter.

Remote write 1.0 is a snappy-compressed protobuf ``prometheus.WriteRequest`` (prompb/remote.proto, prompb/types.proto).
"""

import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import httpx

from fakes.prometheus.server import CLIENT

FLAGS: Final = ("--web.enable-remote-write-receiver", "--enable-feature=native-histograms")
"""Server flags that enable remote write and native histograms."""
_ZERO_THRESHOLD: Final = 0.001
_LITERAL_BYTES: Final = 1 << 16


@dataclass(frozen=True, slots=True)
class Histogram:
    """A native histogram with two buckets: up to 1 ms, and (1, 2]."""

    count: int
    sum: float
    up_to_1_ms: int = 0


@dataclass(frozen=True, slots=True)
class WrittenSeries:
    """A series: labels including ``__name__``, and samples with times in seconds."""

    labels: Mapping[str, str]
    samples: Sequence[tuple[float, float | Histogram]]


def write(address: str, series: Iterable[WrittenSeries]) -> None:
    """Write all series in one request, so none is rejected as too old."""
    body = b"".join(_field(1, _encode_series(member)) for member in series)
    headers = {
        "Content-Encoding": "snappy",
        "Content-Type": "application/x-protobuf",
        "X-Prometheus-Remote-Write-Version": "0.1.0",
    }
    answer = httpx.post(f"{address}/api/v1/write", content=_snappy(body), headers=headers, **CLIENT)
    assert answer.is_success, answer.text


def _encode_series(series: WrittenSeries) -> bytes:
    parts = [
        _field(1, _field(1, name.encode()) + _field(2, value.encode())) for name, value in sorted(series.labels.items())
    ]
    for seconds, value in series.samples:
        time = round(1000 * seconds)
        if isinstance(value, Histogram):
            parts.append(_field(4, _encode_histogram(value) + _integer(15, time)))
        else:
            parts.append(_field(2, _double(1, value) + _integer(2, time)))
    return b"".join(parts)


def _encode_histogram(value: Histogram) -> bytes:
    """Encode an integer histogram of schema 0, where bucket 1 is (1, 2]."""
    return b"".join(
        (
            _integer(1, value.count),
            _double(3, value.sum),
            _double(5, _ZERO_THRESHOLD),
            _integer(6, value.up_to_1_ms),
            _field(11, _integer(1, _zigzag(1)) + _integer(2, 1)),
            _field(12, _varint(_zigzag(value.count - value.up_to_1_ms))),
        )
    )


def _zigzag(value: int) -> int:
    return 2 * value if value >= 0 else -2 * value - 1


def _varint(value: int) -> bytes:
    found = bytearray()
    while value > 0x7F:
        found.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*found, value])


def _integer(number: int, value: int) -> bytes:
    return _varint(number << 3) + _varint(value)


def _double(number: int, value: float) -> bytes:
    return _varint(number << 3 | 1) + struct.pack("<d", value)


def _field(number: int, value: bytes) -> bytes:
    return _varint(number << 3 | 2) + _varint(len(value)) + value


def _snappy(data: bytes) -> bytes:
    """Encode in snappy's block format, using only literals (no compression)."""
    return _varint(len(data)) + b"".join(_literals(data))


def _literals(data: bytes) -> Iterator[bytes]:
    for start in range(0, len(data), _LITERAL_BYTES):
        piece = data[start : start + _LITERAL_BYTES]
        yield bytes([61 << 2]) + struct.pack("<H", len(piece) - 1) + piece
