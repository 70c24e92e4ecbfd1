"""Secrets from settings, files and commands."""

import re
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, Protocol

from advisor.errors import StoreAccessError
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.exec_credential import decode_status, run_program
from advisor.sources.text.user_text import decode_text

TOKEN: Final = re.compile(r"[!-~]+")
HEADER_VALUE: Final = re.compile(r"[!-~]+(?: +[!-~]+)*")
PASSWORD: Final = re.compile(r"[^\x00-\x1f\x7f]+")
_LARGEST_BYTES: Final = 1 << 16
_COMMAND_SECONDS: Final = 10.0
_OLDEST_SECONDS: Final = 300.0
"""Time after which a token without a known expiry is renewed; tokens of all clouds live longer."""
_MARGIN_SECONDS: Final = 30.0
"""Time before the expiry at which a token is renewed, as a request may take that long to arrive."""


class Secret:
    """A text that only :meth:`reveal` returns, not ``repr``, ``str`` or formatting."""

    __slots__ = ("_text",)

    def __init__(self, text: str) -> None:
        self._text = text

    def reveal(self) -> str:
        """Return the text."""
        return self._text

    def __repr__(self) -> str:
        return "Secret(***)"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and self._text == other._text

    def __hash__(self) -> int:
        return hash(self._text)


class Source(Protocol):
    """Provides a secret."""

    @property
    def origin(self) -> str:
        """Origin for messages, such as "from the file /x"."""
        ...

    def current(self) -> Secret:
        """Return the current secret, or raise StoreAccessError."""
        ...

    def renew(self, refused: Secret) -> Secret:
        """Return a new secret after a rejection, or the same if there is none."""
        ...


class FixedSource:
    """A secret from the settings."""

    def __init__(self, secret: Secret, origin: str) -> None:
        self._secret = secret
        self.origin = origin

    def current(self) -> Secret:
        """Return the secret."""
        return self._secret

    def renew(self, refused: Secret) -> Secret:
        """Return the same secret."""
        return self._secret


class FileSource:
    """A secret in a file, which is read again after each change."""

    def __init__(self, path: Path, what: str, form: re.Pattern[str]) -> None:
        self._path = path
        self._what = what
        self._form = form
        self._lock = threading.Lock()
        self._stamp: tuple[int, ...] = ()
        self._secret = Secret("")
        self.origin = f"from the file {path}"

    def current(self) -> Secret:
        """Return the secret in the file."""
        with self._lock:
            now = stamp(self._path)
            if now != self._stamp:
                self._secret = self._read()
                self._stamp = now
            return self._secret

    def renew(self, refused: Secret) -> Secret:
        """Read the file again, even if it seems unchanged."""
        with self._lock:
            self._stamp = ()
        return self.current()

    def _read(self) -> Secret:
        try:
            with self._path.open("rb") as file:
                data = file.read(_LARGEST_BYTES)
        except OSError as error:
            raise _unreadable(self._path, error) from error
        text = decode_text(data).strip("\r\n" if self._form is PASSWORD else None)
        if not self._form.fullmatch(text):
            raise StoreAccessError(
                f"holds no {self._what} of one line", where=str(self._path), hint="the file has to hold nothing else"
            )
        return Secret(text)


def stamp(path: Path) -> tuple[int, ...]:
    """Return a value that differs after the file was changed or replaced."""
    try:
        state = path.stat()
    except OSError as error:
        raise _unreadable(path, error) from error
    return state.st_mtime_ns, state.st_ino, state.st_size


def _unreadable(path: Path, error: OSError) -> StoreAccessError:
    hint = "check the path and its permissions"
    return StoreAccessError(f"cannot be read: {error.strerror}", where=str(path), hint=hint)


class CommandSource:
    """A token that a command prints, plain or as an ExecCredential.

    The command runs again before the token expires (after five minutes without an expiry) and after a rejection.
    """

    def __init__(
        self, command: Sequence[str], clock: Clock, run: Callable[[Sequence[str]], bytes] | None = None
    ) -> None:
        self._command = tuple(command)
        self._clock = clock
        self._run = run or run_command
        self._lock = threading.Lock()
        self._secret: Secret | None = None
        self._until = 0.0
        # Arguments may be secrets themselves.
        self.origin = f"from the command {command[0]}"

    def current(self) -> Secret:
        """Return the last token, or a new one when it expires."""
        with self._lock:
            if self._secret is None or self._clock.monotonic() >= self._until:
                self._secret = self._token()
            return self._secret

    def renew(self, refused: Secret) -> Secret:
        """Return a new token, unless another thread already renewed it."""
        with self._lock:
            if self._secret is None or self._secret == refused:
                self._secret = self._token()
            return self._secret

    def _token(self) -> Secret:
        output = self._run(self._command).strip()
        text, seconds = output.decode("utf-8", "replace"), _OLDEST_SECONDS
        if text.startswith("{"):
            status = decode_status(output)
            if status.token is None:
                raise StoreAccessError(
                    "the token command printed JSON without status.token",
                    where=self._command[0],
                    hint="as JSON it has to be an ExecCredential of Kubernetes",
                )
            text, end = status.token, status.expires_at
            seconds = seconds if end is None else end - self._clock.wall() - _MARGIN_SECONDS
        if not TOKEN.fullmatch(text):
            raise StoreAccessError(
                "the token command printed no token of one line",
                where=self._command[0],
                hint="it has to print a token alone, or an ExecCredential as JSON",
            )
        self._until = self._clock.monotonic() + seconds
        return Secret(text)


def run_command(command: Sequence[str], seconds: float = _COMMAND_SECONDS) -> bytes:
    """Run a command with a time limit, and return its output.

    At the limit its whole process group is killed.

    Raises:
        StoreAccessError: it cannot be started, takes too long, or fails. The message never includes the output, which
            may contain a secret.
    """
    end, nothing = time.monotonic() + seconds, subprocess.DEVNULL
    try:
        result = run_program(
            command, lambda: time.monotonic() >= end, stdin=nothing, stderr=nothing, start_new_session=True
        )
    except OSError as error:
        raise StoreAccessError(
            f"the token command cannot be started: {error.strerror}", where=command[0], hint="check the path"
        ) from error
    if result is None or result[0]:
        problem = f"did not end within {seconds:g} s" if result is None else f"failed with exit code {result[0]}"
        raise StoreAccessError(
            f"the token command {problem}", where=command[0], hint=f"run {command[0]} by hand to see why"
        )
    return result[1]
