"""Streaming reader of lines from plain, gzip or damaged files."""

import errno
import zlib
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE, getincrementaldecoder
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import accumulate, chain
from os import fstat
from pathlib import Path
from typing import IO, BinaryIO, NamedTuple

from advisor.errors import InputFormatError, InputNotFoundError

_CHUNK_BYTES = 1 << 18
_LONGEST_LINE_BYTES = 1 << 25
"""Over ten times an operator's longest line, the list of its queue's items."""
MAX_OVERLONG_BYTES = 1 << 30
"""Text in overlong lines that is skipped before a file is refused."""
MAX_BLANK_LINES = 1_000_000
"""A file with more lines is refused if they average less than `_MIN_LINE_BYTES`; no format has such short lines."""
_MIN_LINE_BYTES = 8
_NEAR_LIMIT = 0.8
"""If the first lines predict more than this share of the limit, all lines are counted before parsing continues."""
MAX_PIPE_BYTES = 1 << 30
"""A pipe is copied to the temporary folder, which may be in memory."""
MAX_WHOLE_BYTES = 64 << 20
"""As much as is accepted from a watcher or another server."""
_CHECK_FILE = "check that it is the right file: zcat -f FILE | head -c 1000"
_OVERLONG = b"\0"
_GZIP_MAGIC = b"\x1f\x8b"
_GZIP_HEADER = zlib.MAX_WBITS | 16


class LineLimit(NamedTuple):
    """Maximum number of lines of a file, and a hint on how to cut a longer one."""

    lines: int
    way_to_cut: str


TEXT_LIMIT = LineLimit(200_000_000, "keep the time that users complain about")
"""For files without a lower limit of their own."""


class LineReader:
    """Iterates once over a file's lines, without line ends.

    gzip is recognised by its first bytes and may have several members. Of an overlong line only the end remains, after
    a NUL byte that makes it malformed in every format.

    While iterating, a missing file is an InputNotFoundError, and one beyond a limit an InputFormatError.
    """

    def __init__(self, path: Path, *, chunk_bytes: int = _CHUNK_BYTES, limit: LineLimit = TEXT_LIMIT) -> None:
        self.path = path
        self._limit = limit
        self._file_bytes = self._read_bytes = 0
        self._packed_bytes = 0  # read, and not yet unpacked
        self._text_bytes = self._overlong_bytes = 0
        self._is_counted = False
        self._chunk_bytes = chunk_bytes  # at least two, the length of gzip's magic number
        self.problem: str | None = None  # why the file ended early
        self.lines = 0  # whole lines read so far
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
        """Yield ``lines``, which derive from `whole_lines`, then the file's last line if it has no line end."""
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
                    self._skip_overlong(length)
                    begun, length = [_OVERLONG], 0
                continue
            text = b"".join((*begun, chunk))
            # Searching for one byte is several times faster than for two.
            if b"\r" in text:
                text = text.replace(b"\r\n", b"\n")
            *lines, rest = text.split(b"\n")
            self._add_lines(len(lines), len(text))
            yield from lines
            begun, length = [rest], len(rest)
        self.rest = b"".join(begun)
        if not self.lines and b"\r" in self.rest:
            # Line ends of the old Mac OS, which some spreadsheets still write.
            self._add_lines(self.rest.count(b"\r"), len(self.rest))
            *lines, self.rest = self.rest.split(b"\r")
            yield from lines

    def _skip_overlong(self, length: int) -> None:
        self._overlong_bytes += length
        if self._overlong_bytes > MAX_OVERLONG_BYTES:
            raise self._refuse(f"has more than {MAX_OVERLONG_BYTES >> 20:,} MiB in overlong lines", _CHECK_FILE)

    def _add_lines(self, count: int, length: int) -> None:
        """Count lines; refuse a file with too many before they are parsed, which takes far longer than counting."""
        self.lines += count
        self._text_bytes += length
        if self.lines > MAX_BLANK_LINES and self._text_bytes < _MIN_LINE_BYTES * self.lines:
            raise self._refuse(f"has more than {MAX_BLANK_LINES:,} lines that are blank or nearly so", _CHECK_FILE)
        counts: Iterable[int] = (self.lines,)
        expected = self.lines * self._file_bytes / max(1, self._read_bytes - self._packed_bytes)
        if not self._is_counted and expected > _NEAR_LIMIT * self._limit.lines and self.path.is_file():
            self._is_counted = True
            chunks = _convert_to_utf8(LineReader(self.path)._chunks())  # noqa: SLF001 - of this class
            counts = accumulate(chunk.count(b"\n") for chunk in chunks)
        if any(lines > self._limit.lines for lines in counts):
            raise self._refuse(f"has more than {self._limit.lines:,} lines", self._limit.way_to_cut)

    def _refuse(self, message: str, hint: str) -> InputFormatError:
        return InputFormatError(message, where=str(self.path), hint=hint)

    def _chunks(self) -> Iterator[bytes]:
        try:
            file = self.path.open("rb")
        except OSError as error:
            raise make_read_error(self.path, error) from error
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
            whole = decoder.eof
            data = decoder.unused_data if whole else decoder.unconsumed_tail
            self._packed_bytes = len(data)
            yield chunk
            data = data or self._read(file)
            if whole:
                decoder = zlib.decompressobj(_GZIP_HEADER)
                # Some tools pad a file with zeros.
                data = data.lstrip(b"\0")
        yield decoder.flush()
        if not whole and self.problem is None:
            self.problem = f"cut off after line {self.lines}: the compressed data has no end"


def make_read_error(path: Path, error: OSError) -> InputNotFoundError:
    """Return the error for a file that cannot be opened or read."""
    hint = "check the path and its permissions"
    return InputNotFoundError(f"cannot be read: {error.strerror}", where=str(path), hint=hint)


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


def read_whole_text(path: Path) -> bytes:
    """Return the `plain_text` of a file that is decoded as a whole; an OSError also if it is too large for that."""
    with path.open("rb") as file:
        data = file.read(MAX_WHOLE_BYTES + 1)
    if len(data) > MAX_WHOLE_BYTES:
        raise OSError(errno.EFBIG, f"larger than {MAX_WHOLE_BYTES >> 20} MiB")
    return plain_text(data)


def _salvage(decoder: "zlib._Decompress", data: bytes) -> bytes:
    """Unpack the data up to the damage."""
    pieces: list[bytes] = []
    with suppress(zlib.error):
        pieces.extend(map(decoder.decompress, (data[position : position + 1] for position in range(len(data)))))
    return b"".join(pieces)
