"""Follows a log file through rotation, or a stream such as a Pod's log.

A file is identified by its inode, not by its name: after a rotation the renamed file is read to its end, then its
successor. A call to `poll` never waits, and reads a bounded amount.
"""

import os
import select
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from advisor.sidecar.log.log_files import (
    Backup,
    Identity,
    LineCutter,
    OpenFile,
    PlainFile,
    get_identity,
    list_backups,
    open_backup,
)

LONGEST_LINE_BYTES = 1 << 20
"""Far longer than any line of a log file; longer ones are dropped to bound the memory."""
_PIECE_BYTES = 1 << 18
_MAX_KNOWN = 1000
"""Number of known file names above which deleted files are forgotten; a log keeps about ten."""
_MAX_TRIES = 8
"""Attempts in one call to open a file that is being rotated."""


class FileFollower:
    """Reads whole lines of a log that is rotated, truncated or recreated.

    At most two files are open. An unfinished last line is returned once it is complete, or when its file has ended.

    Args:
        from_start: whether to read an existing file from its start instead of its end. A file that is created later is
            always read whole; files rotated before are never read.
        most_bytes: approximate limit of one call.

    Attributes:
        behind_bytes: unread bytes after the last call; compressed files count with their compressed size.
        problem: why the log cannot be read now, and what to do; None without a problem.
    """

    ended = False

    def __init__(
        self,
        path: Path,
        *,
        from_start: bool,
        most_bytes: int = 1 << 20,
        longest_line_bytes: int = LONGEST_LINE_BYTES,
    ) -> None:
        self._path = path
        self._deleted_message = f"{path} was deleted; a new file will be read"
        self._from_start = from_start
        self._most_bytes = most_bytes
        self._cutter = LineCutter(longest_line_bytes)
        self._file: OpenFile | None = None
        self._has_recorded_existing = False
        # The file that existed at the start, and its size then.
        self._first: tuple[Identity, int] | None = None
        # Rotated files that have been read, or existed at the start.
        self._known: set[str] = set()
        # Whether the open file was opened as one of them, and whether it is complete.
        self._is_renamed = False
        self._is_complete = False
        self.bytes = 0
        self.rotations = 0
        self.truncations = 0
        self.behind_bytes = 0
        self.problem: str | None = None

    @property
    def dropped_long_lines(self) -> int:
        """Number of lines that were too long."""
        return self._cutter.dropped

    @property
    def is_behind(self) -> bool:
        """Whether the last call has left lines unread."""
        return self.behind_bytes > 0

    def poll(self) -> list[bytes]:
        """Return the next whole lines without line ends."""
        lines: list[bytes] = []
        left = self._most_bytes
        self.problem = None
        try:
            while left > 0 and (self._file is not None or self._begin()):
                # Checked before the end is read: a renamed file is complete.
                self._is_complete = self._has_successor()
                data = self._read(left)
                if data:
                    left -= len(data)
                    lines += self._cutter.feed(data)
                elif not self._is_complete or not self._switch_file(lines):
                    break
            self.behind_bytes = self._behind()
        except OSError as error:
            self.problem = self._explain(error)
        return lines

    def close(self) -> None:
        """Close the file; the follower cannot be used afterwards."""
        if self._file is not None:
            self._file.close()
            self._file = None

    def _read(self, most_bytes: int) -> bytes:
        file = self._file
        if file is None:
            return b""
        if file.has_shrunk():
            self.truncations += 1
            self._cutter.forget()
            file.rewind()
        data = file.read(min(most_bytes, _PIECE_BYTES))
        self.bytes += len(data)
        return data

    def _has_successor(self) -> bool:
        """Return whether the open file was replaced, so that it is complete."""
        if self._is_renamed or self._file is None:
            return self._is_renamed
        try:
            return get_identity(self._path.stat()) != self._file.identity
        except FileNotFoundError:
            # Renamed without a successor, or deleted; complete if a later file has been rotated.
            self.problem = self._deleted_message
            return bool(self._unread_backups())

    def _begin(self) -> bool:
        """Open the first file; return whether there is one."""
        if not self._has_recorded_existing:
            self._record_existing()
        if not self._path.exists() and not self._unread_backups():
            self.problem = f"{self._path} does not exist yet; it will be read from its start"
            return False
        opened = self._open_next()
        if opened is not None:
            self._use(opened)
        return opened is not None

    def _record_existing(self) -> None:
        """Record the existing files, which are skipped unless `from_start` is set."""
        present: Identity | None = None
        with suppress(FileNotFoundError):
            status = self._path.stat()
            present = get_identity(status)
            if not self._from_start:
                self._first = (present, status.st_size)
        self._known = {backup.base for backup in list_backups(self._path) if _identity(backup) != present}
        self._has_recorded_existing = True

    def _switch_file(self, lines: list[bytes]) -> bool:
        """Replace a complete file by the next one; return whether there is one."""
        opened = self._open_next()
        if opened is None:
            self.problem = self._deleted_message
            return False
        self.problem = None
        lines += self._cutter.finish()
        self.close()
        self._use(opened)
        self.rotations += 1
        return True

    def _use(self, opened: "_OpenedFile") -> None:
        self._file = opened.file
        self._is_renamed = opened.base is not None
        if opened.base is not None:
            self._known.add(opened.base)
        first, self._first = self._first, None
        file = opened.file
        if first is None or file.identity != first[0] or not isinstance(file, PlainFile):
            return
        if not file.begin_at(first[1]):
            self._cutter.skip_line()

    def _open_next(self) -> "_OpenedFile | None":
        """Open the oldest unread rotated file, or else the current one."""
        for _ in range(_MAX_TRIES):
            # A listed file may be compressed, deleted or renamed before it is opened.
            with suppress(FileNotFoundError):
                unread = self._unread_backups()
                if unread:
                    return _OpenedFile(open_backup(unread[0]), unread[0].base)
                file = PlainFile(self._path)
                if all(_identity(backup) == file.identity for backup in self._new_backups()):
                    return _OpenedFile(file, None)
                file.close()
        return None

    def _new_backups(self) -> list[Backup]:
        """Return rotated files that are not known, oldest first."""
        backups = list_backups(self._path)
        if len(self._known) > _MAX_KNOWN:
            self._known.intersection_update({backup.base for backup in backups})
        return [backup for backup in backups if backup.base not in self._known]

    def _unread_backups(self) -> list[Backup]:
        """Return unread rotated files, and mark the open file as known."""
        new = self._new_backups()
        own = {backup.base for backup in new if self._is_own(backup)}
        self._known |= own
        return [backup for backup in new if backup.base not in own]

    def _is_own(self, backup: Backup) -> bool:
        """Return whether a rotated file, possibly compressed, is the open one."""
        if self._file is None or self._is_renamed:
            return False
        if not backup.is_compressed:
            return _identity(backup) == self._file.identity
        try:
            packed = open_backup(backup)
        except OSError:
            return False
        head = packed.head()
        packed.close()
        return bool(head) and head == self._file.head()

    def _behind(self) -> int:
        if self._file is None:
            return 0
        behind = self._file.unread_bytes()
        if self._is_complete:
            paths = [self._path, *(backup.path for backup in self._unread_backups())]
            behind += sum(map(_size, paths))
        return behind

    def _explain(self, error: OSError) -> str:
        if not isinstance(error, PermissionError):
            return f"{self._path} cannot be read: {error.strerror or error}"
        with suppress(OSError):
            status = self._path.stat()
            owner, mode, own = status.st_uid, status.st_mode & 0o777, os.geteuid()
            return f"{self._path} belongs to UID {owner} (mode {mode:o}); run this process as {owner}, not as UID {own}"
        return f"UID {os.geteuid()} may not access {self._path}: run as the operator's UID"


class _OpenedFile(NamedTuple):
    """The next file; ``base`` is its name if it is a rotated one."""

    file: OpenFile
    base: str | None


def _identity(backup: Backup) -> Identity | None:
    try:
        return get_identity(backup.path.stat())
    except OSError:
        return None


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except OSError:
        return 0


Stop = threading.Event
"""Set when a stream must end."""

LONGEST_STREAM_LINE_BYTES = 4 << 20
"""The verbose log lists all items of a queue in one line, a megabyte for ten thousand keys."""
_WAITING_BYTES = 1 << 20
_STREAM_PIECE_BYTES = 1 << 16
_STOP_CHECK_SECONDS = 0.5
"""Interval at which a silent stream checks for a stop."""


def stdin_chunks(stop: Stop, descriptor: int = 0) -> Iterator[bytes]:
    """Yield standard input in pieces."""
    while not stop.is_set():
        readable, _, _ = select.select([descriptor], [], [], _STOP_CHECK_SECONDS)
        if not readable:
            continue
        data = os.read(descriptor, _STREAM_PIECE_BYTES)
        if not data:
            return
        yield data


class StreamFollower:
    """Reads whole lines of a stream, such as standard input or a Pod's log.

    A thread reads ahead into a bounded buffer, since a stream may be silent for hours. While the buffer is full nothing
    is read, so the writer has to wait. Only one thread may call `poll`.

    Args:
        chunks: yields the stream in pieces of any size, and ends soon after the event is set. It reconnects itself;
            None as a piece means that it has reconnected, and that an unfinished line will not be completed.
    """

    def __init__(
        self,
        chunks: Callable[[Stop], Iterator[bytes | None]],
        *,
        most_bytes: int = 1 << 20,
        waiting_bytes: int = _WAITING_BYTES,
        longest_line_bytes: int = LONGEST_STREAM_LINE_BYTES,
    ) -> None:
        self._chunks = chunks
        self._most_bytes = most_bytes
        self._bound_bytes = waiting_bytes
        self._cutter = LineCutter(longest_line_bytes)
        self._stop = Stop()
        self._changed = threading.Condition()
        self._waiting: deque[bytes | None] = deque()
        self._is_read = False
        self.ended = False  # whether the stream has ended and all lines were returned
        self.is_behind = False  # whether the last call has left lines unread, here or at the writer
        self.behind_bytes = 0
        self.problem: str | None = None
        self._thread = threading.Thread(target=self._keep_reading, name="log stream", daemon=True)
        self._thread.start()

    @property
    def dropped_long_lines(self) -> int:
        """Number of lines that were too long."""
        return self._cutter.dropped

    def poll(self) -> list[bytes]:
        """Return the next whole lines without line ends."""
        pieces, is_over = self._take()
        lines: list[bytes] = []
        for data in pieces:
            if data is None:
                self._cutter.forget()
            else:
                lines += self._cutter.feed(data)
        if is_over and not self.ended:
            lines += self._cutter.finish()
            self.ended = True
        return lines

    def close(self) -> None:
        """Request the end of the stream without waiting for it."""
        self._stop.set()
        with self._changed:
            self._changed.notify_all()

    def _take(self) -> tuple[list[bytes | None], bool]:
        """Return the next pieces, and whether they are the last."""
        pieces: list[bytes | None] = []
        left = self._most_bytes
        with self._changed:
            was_full = self.behind_bytes >= self._bound_bytes
            while left > 0 and self._waiting:
                data = self._waiting.popleft()
                pieces.append(data)
                left -= len(data or b"")
            self.behind_bytes -= self._most_bytes - left
            self.is_behind = was_full or bool(self._waiting)
            self._changed.notify_all()
            return pieces, self._is_read and not self._waiting

    def _keep_reading(self) -> None:
        problem: str | None = None
        try:
            for data in self._chunks(self._stop):
                if not self._put(data):
                    break
        except Exception as error:  # noqa: BLE001 - any error ends the stream and is reported
            problem = f"{type(error).__name__}: {error}"
        with self._changed:
            self.problem = problem
            self._is_read = True

    def _put(self, data: bytes | None) -> bool:
        """Buffer a piece; return whether to read more."""
        with self._changed:
            self._changed.wait_for(lambda: self.behind_bytes < self._bound_bytes or self._stop.is_set())
            if self._stop.is_set():
                return False
            self._waiting.append(data)
            self.behind_bytes += len(data or b"")
            return True
