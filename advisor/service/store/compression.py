"""Compression of samples and reports in the history.

Values are stored series by series as differences: of whole numbers directly, of all others between their bit patterns,
so that nothing is rounded. The bytes are then ordered by significance, which groups the zeros, and deflated. A single
scrape has no differences: deflating it unchanged is faster.

A block starts with a format byte and three four-byte counts: scrapes, series, and series with peaks. The rest is zlib.
Format 1 holds one scrape's time and values as doubles. Format 2 holds a flag per column (times, series, peaks),
four-byte indexes of the series with peaks, and each column as eight-byte differences: of integers if its flag is 1,
otherwise of the doubles' bits. All lowest bytes come first, then all second bytes, and so on.

A delta-compressed document is split into pieces of 12,000 bytes. Each is stored as a four-byte length and a zlib
stream, whose dictionary is 32,000 bytes of the base's JSON, starting 10,000 bytes before the same offset. Integers are
little-endian.
"""

import struct
import sys
import zlib
from array import array
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate, chain, pairwise
from math import copysign

_LEVEL = 6
_HEAD = struct.Struct("<BIII")
_SINGLE_SCRAPE, _COLUMNS = 1, 2
"""Format of a block: one scrape as plain numbers, or columns."""
_MAX_EXACT_INTEGER = 2.0**53
_MASK = (1 << 64) - 1
_WHOLE, _BITS = 1, 0


@dataclass(frozen=True, slots=True)
class Block:
    """Scrapes of the same series in order of time, with a column for each series.

    `peaks` are the largest values since the previous scrape, by the index of their column.
    """

    times: Sequence[float]
    columns: Sequence[Sequence[float]]
    peaks: Mapping[int, Sequence[float]]


def encode(block: Block) -> bytes:
    """Encode a block losslessly."""
    rows = len(block.times)
    if rows == 1 and not block.peaks:
        values = (block.times[0], *(column[0] for column in block.columns))
        plain = struct.pack(f"<{len(values)}d", *values)
        return _HEAD.pack(_SINGLE_SCRAPE, 1, len(block.columns), 0) + zlib.compress(plain, _LEVEL)
    coded = [_encode_column(values) for values in (block.times, *block.columns, *block.peaks.values())]
    flags = bytes(flag for flag, _ in coded)
    words = struct.pack(f"<{len(coded) * rows}Q", *chain.from_iterable(column for _, column in coded))
    places = struct.pack(f"<{len(block.peaks)}I", *block.peaks)
    planes = b"".join(words[weight::8] for weight in range(8))
    head = _HEAD.pack(_COLUMNS, rows, len(block.columns), len(block.peaks))
    return head + zlib.compress(flags + places + planes, _LEVEL)


def decode_scrape(data: bytes) -> "array[float] | None":
    """Return the time and then the values of a single scrape; None for any other block, and for a damaged one."""
    try:
        form, _, columns, _ = _HEAD.unpack_from(data)
        if form != _SINGLE_SCRAPE:
            return None
        scrape = array("d", zlib.decompress(data[_HEAD.size :]))
    except (ValueError, struct.error, zlib.error):
        return None
    if sys.byteorder == "big":
        scrape.byteswap()
    return scrape if len(scrape) == 1 + columns else None


def decode(data: bytes, places: Container[int] | None = None) -> Block:
    """Decode a block, with `places` only those columns; a ValueError if it is damaged."""
    if (scrape := decode_scrape(data)) is not None:
        wanted = [(value,) if places is None or index in places else () for index, value in enumerate(scrape[1:])]
        return Block((scrape[0],), wanted, {})
    try:
        form, rows, columns, peaks = _HEAD.unpack_from(data)
        if form == _COLUMNS:
            return _decode_columns(zlib.decompress(data[_HEAD.size :]), (rows, columns, peaks), places)
    except (struct.error, zlib.error) as error:
        raise ValueError("a block of samples is damaged") from error
    raise ValueError("a block of samples is damaged, or of a newer program")


def _decode_columns(body: bytes, sizes: tuple[int, int, int], wanted: Container[int] | None) -> Block:
    rows, columns, peaks = sizes
    coded = 1 + columns + peaks
    size = coded * rows
    if len(body) != coded + 4 * peaks + 8 * size:
        raise ValueError("a block of samples is damaged")
    places = struct.unpack_from(f"<{peaks}I", body, coded)
    planes = body[coded + 4 * peaks :]
    words = bytearray(8 * size)
    for weight in range(8):
        words[weight::8] = planes[weight * size : (weight + 1) * size]
    whole = struct.unpack(f"<{size}q", words)
    ids = (-1, *range(columns), *places)
    values = [
        _decode_column(flag, whole[index * rows : (index + 1) * rows])
        if wanted is None or not index or ids[index] in wanted
        else ()
        for index, flag in enumerate(body[:coded])
    ]
    return Block(values[0], values[1 : columns + 1], dict(zip(places, values[columns + 1 :], strict=True)))


def _is_whole(value: float) -> bool:
    """Return whether an integer represents the value exactly; minus zero has none."""
    return (
        -_MAX_EXACT_INTEGER < value < _MAX_EXACT_INTEGER
        and value.is_integer()
        and (value != 0.0 or copysign(1.0, value) > 0.0)
    )


def _encode_column(values: Sequence[float]) -> tuple[int, list[int]]:
    """Return the encoding of a column and its words."""
    if all(map(_is_whole, values)):
        whole, flag = [int(value) for value in values], _WHOLE
    else:
        whole, flag = list(struct.unpack(f"<{len(values)}Q", struct.pack(f"<{len(values)}d", *values))), _BITS
    return flag, [word & _MASK for word in (*whole[:1], *(after - before for before, after in pairwise(whole)))]


def _decode_column(flag: int, differences: Sequence[int]) -> Sequence[float]:
    words = list(accumulate(differences))
    if flag == _WHOLE:
        return [float(word) for word in words]
    return struct.unpack(f"<{len(words)}d", struct.pack(f"<{len(words)}Q", *(word & _MASK for word in words)))


_PIECE_BYTES = 12_000
_BEFORE_BYTES = 10_000
_AROUND_BYTES = 32_000
_REPORT_LEVEL = 9
_LENGTH = struct.Struct("<I")
"""Precedes each piece. Changing this or the sizes above would make existing files unreadable."""


def pack(document: bytes) -> bytes:
    """Compress a document."""
    return zlib.compress(document, _REPORT_LEVEL)


def unpack(data: bytes) -> bytes:
    """Decompress the result of :func:`pack`; damaged data raises a zlib.error."""
    return zlib.decompress(data)


def pack_against(base: bytes, document: bytes) -> bytes:
    """Compress a document as a delta to a base."""
    pieces = []
    for start in range(0, len(document), _PIECE_BYTES):
        packer = zlib.compressobj(_REPORT_LEVEL, zdict=_get_context(base, start))
        piece = packer.compress(document[start : start + _PIECE_BYTES]) + packer.flush()
        pieces += [_LENGTH.pack(len(piece)), piece]
    return b"".join(pieces)


def unpack_against(base: bytes, data: bytes) -> bytes:
    """Decompress the result of :func:`pack_against` with the same base."""
    pieces: list[bytes] = []
    offset = 0
    while offset < len(data):
        if len(data) - offset < _LENGTH.size:
            raise zlib.error("a piece has no length")
        (length,) = _LENGTH.unpack_from(data, offset)
        offset += _LENGTH.size
        unpacker = zlib.decompressobj(zdict=_get_context(base, len(pieces) * _PIECE_BYTES))
        pieces.append(unpacker.decompress(data[offset : offset + length]) + unpacker.flush())
        offset += length
    return b"".join(pieces)


def _get_context(base: bytes, start: int) -> bytes:
    first = max(0, start - _BEFORE_BYTES)
    return base[first : first + _AROUND_BYTES]
