"""Rotated log files and their lines.

``operator.log`` is renamed to ``operator-2026-08-21T09-14-01.002.log``, which may be compressed to
``operator-2026-08-21T09-14-01.002.log.gz``.
"""

import os
import re
import stat
import zlib
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

_STAMP = r"-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d+"
_GZIP = ".gz"
_GZIP_HEADER = zlib.MAX_WBITS | 16
_HEAD_BYTES = 256
"""Enough to identify a file, as a log's first line has the time in milliseconds."""
_PACKED_BYTES = 1 << 16


class Identity(NamedTuple):
    """Identity of a file, which renaming does not change."""

    device: int
    inode: int


@dataclass(frozen=True, slots=True)
class Backup:
    """A rotated log file; ``base`` is its name without ``.gz``."""

    base: str
    path: Path
    is_compressed: bool


def get_identity(status: os.stat_result) -> Identity:
    """Return the identity from a file's status."""
    return Identity(status.st_dev, status.st_ino)


def list_backups(path: Path) -> list[Backup]:
    """Return the rotated files of a log, oldest first; none if the folder is not readable.

    While a file is being compressed, the plain file is returned.

    Raises:
        OSError: listing the folder fails for another reason.
    """
    stem, dot, extension = path.name.rpartition(".")
    stem, extension = (stem, dot + extension) if dot else (path.name, "")
    pattern = re.compile(rf"(?P<base>{re.escape(stem)}{_STAMP}{re.escape(extension)})(?P<gzip>{re.escape(_GZIP)})?")
    by_base: dict[str, Backup] = {}
    try:
        names = [entry.name for entry in path.parent.iterdir()]
    except (FileNotFoundError, NotADirectoryError, PermissionError):
        return []
    for match in filter(None, map(pattern.fullmatch, names)):
        base = match["base"]
        if base not in by_base or match["gzip"] is None:
            by_base[base] = Backup(base, path.with_name(match[0]), match["gzip"] is not None)
    return [by_base[base] for base in sorted(by_base)]


def open_backup(backup: Backup) -> "OpenFile":
    """Open a rotated file."""
    return GzipFile(backup.path) if backup.is_compressed else PlainFile(backup.path)


def _open(path: Path) -> tuple[int, os.stat_result]:
    # Without blocking, in case the path is a pipe.
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
    status = os.fstat(descriptor)
    if not stat.S_ISREG(status.st_mode):
        os.close(descriptor)
        raise OSError(f"{path} is not a regular file")
    return descriptor, status


class PlainFile:
    """An uncompressed file that may still grow."""

    def __init__(self, path: Path) -> None:
        self._descriptor, status = _open(path)
        self.identity = get_identity(status)
        self._offset = 0
        self._head = b""
        self._read_head()

    def begin_at(self, offset: int) -> bool:
        """Continue at an offset, at most the end; return whether a line starts there."""
        self._offset = min(offset, self._size())
        return self._offset == 0 or os.pread(self._descriptor, 1, self._offset - 1) == b"\n"

    def read(self, most_bytes: int) -> bytes:
        """Return the next bytes, without leading zeros.

        A process that continues to write to a truncated file leaves a hole at its start.
        """
        while True:
            data = os.pread(self._descriptor, most_bytes, self._offset)
            self._offset += len(data)
            if not data.startswith(b"\0"):
                break
            if data := data.lstrip(b"\0"):
                break
            self._skip_hole()
        if len(self._head) < _HEAD_BYTES:
            self._read_head()
        return data

    def unread_bytes(self) -> int:
        """Return the number of unread bytes."""
        return max(0, self._size() - self._offset)

    def has_shrunk(self) -> bool:
        """Return whether the file is shorter than the read part, or has another start.

        Its start differs if it was truncated and has grown again.
        """
        return self._size() < self._offset or os.pread(self._descriptor, len(self._head), 0) != self._head

    def rewind(self) -> None:
        """Continue at the start of the file."""
        self._offset = 0
        self._read_head()

    def head(self) -> bytes:
        """Return the first bytes."""
        return self._head

    def close(self) -> None:
        """Close the file."""
        os.close(self._descriptor)

    def _size(self) -> int:
        return os.fstat(self._descriptor).st_size

    def _read_head(self) -> None:
        self._head = os.pread(self._descriptor, _HEAD_BYTES, 0)

    def _skip_hole(self) -> None:
        try:
            self._offset = os.lseek(self._descriptor, self._offset, os.SEEK_DATA)
        except OSError:
            # Only zeros follow.
            self._offset = max(self._offset, self._size())


class GzipFile:
    """A rotated and compressed file."""

    def __init__(self, path: Path) -> None:
        self._descriptor, status = _open(path)
        self.identity = get_identity(status)
        self._size = status.st_size
        self._decoder: zlib._Decompress = zlib.decompressobj(_GZIP_HEADER)
        self._packed = b""
        self._taken = 0
        self._is_over = False

    def read(self, most_bytes: int) -> bytes:
        """Return the next decompressed bytes, none after a damaged part."""
        while not self._is_over:
            if not self._packed:
                self._packed = os.read(self._descriptor, _PACKED_BYTES)
                self._taken += len(self._packed)
                self._is_over = not self._packed
            try:
                data = self._decoder.decompress(self._packed, most_bytes)
            except zlib.error:
                self._is_over = True
                break
            self._packed = self._decoder.unconsumed_tail
            if self._decoder.eof:
                self._packed = self._decoder.unused_data
                self._decoder = zlib.decompressobj(_GZIP_HEADER)
            if data:
                return data
        return b""

    def unread_bytes(self) -> int:
        """Return the number of unread compressed bytes."""
        return 0 if self._is_over else max(0, self._size - self._taken + len(self._packed))

    def has_shrunk(self) -> bool:
        """Return False: the file is complete."""
        return False

    def rewind(self) -> None:
        """Continue at the start of the file."""
        os.lseek(self._descriptor, 0, os.SEEK_SET)
        self._decoder = zlib.decompressobj(_GZIP_HEADER)
        self._packed = b""
        self._taken = 0
        self._is_over = False

    def head(self) -> bytes:
        """Return the first decompressed bytes, and continue at the start."""
        self.rewind()
        head = b""
        while len(head) < _HEAD_BYTES and (data := self.read(_HEAD_BYTES - len(head))):
            head += data
        self.rewind()
        return head

    def close(self) -> None:
        """Close the file."""
        os.close(self._descriptor)


OpenFile = PlainFile | GzipFile


class LineCutter:
    """Splits a stream of bytes into lines, and drops those that are too long."""

    def __init__(self, longest_bytes: int) -> None:
        self._longest = longest_bytes
        self._begun: list[bytes] = []
        self._begun_bytes = 0
        self._skipping = False
        self.dropped = 0

    def feed(self, data: bytes) -> list[bytes]:
        """Add bytes and return the lines that they complete."""
        if self._skipping:
            _, end, data = data.partition(b"\n")
            self._skipping = not end
        if b"\n" not in data:
            self._begin(data)
            return []
        if self._begun:
            data = b"".join((*self._begun, data))
            self._begun.clear()
        self._begun_bytes = 0
        lines = data.split(b"\n")
        self._begin(lines.pop())
        if len(data) > self._longest:
            whole = len(lines)
            lines = [line for line in lines if len(line) <= self._longest]
            self.dropped += whole - len(lines)
        return lines

    def finish(self) -> list[bytes]:
        """Return an unfinished line at the end of a file."""
        rest = b"".join(self._begun)
        self.forget()
        return [rest] if rest else []

    def forget(self) -> None:
        """Drop an unfinished line; the next byte starts a new one."""
        self._begun.clear()
        self._begun_bytes = 0
        self._skipping = False

    def skip_line(self) -> None:
        """Ignore the bytes up to the next line end."""
        self.forget()
        self._skipping = True

    def _begin(self, data: bytes) -> None:
        if not data:
            return
        self._begun.append(data)
        self._begun_bytes += len(data)
        if self._begun_bytes > self._longest:
            self.dropped += 1
            self.skip_line()
