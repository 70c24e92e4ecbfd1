"""Streaming reader of lines from plain, gzip or damaged files."""

import zlib
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE, getincrementaldecoder
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain
from os import fstat
from pathlib import Path
from typing import IO, BinaryIO, NamedTuple

from advisor.errors import InputFormatError, InputNotFoundError

_CHUNK_BYTES = 1 << 18
_LONGEST_LINE_BYTES = 1 << 25
"""Over ten times an operator's longest line, the list of its queue's items."""
_SURE = 1.5
"""How much the number of lines, expected from the first ones, must exceed the limit."""
MAX_PIPE_BYTES = 1 << 30
"""A pipe is copied to the temporary folder, which may be in memory."""
_OVERLONG = b"\0"
_GZIP_MAGIC = b"\x1f\x8b"
_GZIP_HEADER = zlib.MAX_WBITS | 16


class LineLimit(NamedTuple):
    """Most lines of a file, and a hint on how to cut a longer one."""

    lines: int
    way_to_cut: str


class LineReader:
    """Iterates once over a file's lines, without line ends.

    gzip is recognised by its first bytes and may have several members. Of an overlong line only the end remains, after
    a NUL byte that makes it malformed in every format.

    While iterating, a missing file is an InputNotFoundError, and one above the limit an InputFormatError.
    """

    def __init__(self, path: Path, *, chunk_bytes: int = _CHUNK_BYTES, limit: LineLimit | None = None) -> None:
        self.path = path
        self._limit = limit
        self._file_bytes = self._read_bytes = 0
        self._chunk_bytes = chunk_bytes  # at least two, the length of gzip's magic number
        self.problem: str | None = None  # why the file ended early
        self.lines = 0  # whole ones so far
        self.rest = b""  # after the last line end

    def __iter__(self) -> Iterator[bytes]:
        """Yield every line, including a last one without line end."""
        return self.with_rest(self.whole_lines())

    def read_head(self) -> bytes:
        """Return the beginning of the text, about one chunk."""
        head = b""
        for chunk in _convert_to_utf8(self._chunks()):
            head += chunk
            if len(head) >= self._chunk_bytes // 2:
                break
        return head

    def with_rest(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield lines made of this file's whole ones, then a last one without line end."""
        yield from lines
        if self.rest:
            yield self.rest

    def whole_lines(self) -> Iterator[bytes]:
        """Yield every line that has a line end."""
        begun: list[bytes] = []
        length = 0
        for chunk in _convert_to_utf8(self._chunks()):
            if b"\n" not in chunk:
                begun.append(chunk)
                length += len(chunk)
                if length > _LONGEST_LINE_BYTES:
                    begun, length = [_OVERLONG], 0
                continue
            text = b"".join((*begun, chunk))
            # Searching for one byte is several times faster than for two.
            if b"\r" in text:
                text = text.replace(b"\r\n", b"\n")
            *lines, rest = text.split(b"\n")
            self.lines += len(lines)
            if self._limit is not None:
                self._check_length(self._limit)
            yield from lines
            begun, length = [rest], len(rest)
        self.rest = b"".join(begun)
        if not self.lines and b"\r" in self.rest:
            # Line ends of the old Mac OS, which some spreadsheets still write.
            *lines, self.rest = self.rest.split(b"\r")
            self.lines = len(lines)
            yield from lines

    def _check_length(self, limit: LineLimit) -> None:
        expected = self.lines * max(1.0, self._file_bytes / max(1, self._read_bytes))
        if self.lines > limit.lines or expected > _SURE * limit.lines:
            message = f"has some {max(expected, self.lines):,.0f} lines, more than {limit.lines:,}"
            raise InputFormatError(message, where=str(self.path), hint=limit.way_to_cut)

    def _chunks(self) -> Iterator[bytes]:
        try:
            file = self.path.open("rb")
        except OSError as error:
            raise InputNotFoundError(
                f"cannot be opened: {error.strerror}", where=str(self.path), hint="check the path and its permissions"
            ) from error
        with file:
            self._file_bytes = fstat(file.fileno()).st_size
            first = self._read(file)
            if first.startswith(_GZIP_MAGIC):
                yield from self._inflate(first, file)
                return
            while first:
                yield first
                first = self._read(file)

    def _read(self, file: BinaryIO) -> bytes:
        """Read the next bytes; none at the end or on errors."""
        try:
            data = file.read(self._chunk_bytes)
            self._read_bytes += len(data)
            return data
        except OSError as error:
            self.problem = f"cannot be read beyond line {self.lines}: {error.strerror}"
            return b""

    def _inflate(self, data: bytes, file: BinaryIO) -> Iterator[bytes]:
        decoder = zlib.decompressobj(_GZIP_HEADER)
        whole = False
        while data:
            # An error ends inflating and loses the output of that call, so a copy is kept.
            before = decoder.copy()
            try:
                chunk = decoder.decompress(data, self._chunk_bytes)
            except zlib.error as error:
                yield _salvage(before, data)
                self.problem = f"damaged after line {self.lines}: {error}"
                return
            yield chunk
            whole = decoder.eof
            data = decoder.unused_data if whole else decoder.unconsumed_tail
            data = data or self._read(file)
            if whole:
                decoder = zlib.decompressobj(_GZIP_HEADER)
                # Some tools pad a file with zeros.
                data = data.lstrip(b"\0")
        yield decoder.flush()
        if not whole and self.problem is None:
            self.problem = f"cut off after line {self.lines}: the compressed data has no end"


def _convert_to_utf8(chunks: Iterator[bytes]) -> Iterator[bytes]:
    """Remove a byte order mark, and convert UTF-16 to UTF-8."""
    begun = b""
    for chunk in chunks:
        begun += chunk
        if len(begun) >= len(BOM_UTF8):
            break
    if not begun.startswith((BOM_UTF16_LE, BOM_UTF16_BE)):
        yield begun.removeprefix(BOM_UTF8)
        yield from chunks
        return
    decoder = getincrementaldecoder("utf-16")("replace")
    for chunk in chain((begun,), chunks):
        yield decoder.decode(chunk).encode()
    yield decoder.decode(b"", final=True).encode()


def copy_stream(stream: IO[bytes], target: Path) -> None:
    """Copy a pipe into a file; an InputFormatError if it does not end within the limit."""
    with target.open("wb") as file:
        while chunk := stream.read(_CHUNK_BYTES):
            file.write(chunk)
            if file.tell() > MAX_PIPE_BYTES:
                message = f"is longer than {MAX_PIPE_BYTES >> 20:,} MiB"
                raise InputFormatError(message, where=target.name, hint="save it as a file, or compress it with gzip")


def plain_text(data: bytes) -> bytes:
    """Return a text as UTF-8 without a byte order mark."""
    return b"".join(_convert_to_utf8(iter((data,))))


def _salvage(decoder: "zlib._Decompress", data: bytes) -> bytes:
    """Unpack the data up to the damage."""
    found: list[bytes] = []
    with suppress(zlib.error):
        found.extend(map(decoder.decompress, (data[position : position + 1] for position in range(len(data)))))
    return b"".join(found)
