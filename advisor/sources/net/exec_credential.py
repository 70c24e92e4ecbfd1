"""Runs programs that print credentials, and reads the ExecCredential of kubectl's plugins."""

import os
import signal
import subprocess
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

import msgspec

from advisor.sources.text.json_text import decode_json

_POLL_SECONDS: Final = 0.1


class ExecStatus(msgspec.Struct, frozen=True, rename="camel"):
    """What a plugin returns; certificate and key are PEM."""

    token: str | None = None
    client_certificate_data: str | None = None
    client_key_data: str | None = None
    expiration_timestamp: str | None = None

    @property
    def expires_at(self) -> float | None:
        """The Unix time of the expiry; None without a valid time with its zone."""
        with suppress(ValueError):
            moment = datetime.fromisoformat(self.expiration_timestamp or "")
            return None if moment.tzinfo is None else moment.timestamp()
        return None


class _ExecCredential(msgspec.Struct):
    status: ExecStatus


def decode_status(output: bytes) -> ExecStatus:
    """Return the status in a plugin's output; an empty one for other text, since an error could quote a secret."""
    credential = decode_json(output, _ExecCredential)
    return ExecStatus() if credential is None else credential.status


def run_program(command: Sequence[str], is_over: Callable[[], bool], **options: Any) -> tuple[int, bytes] | None:
    """Return exit code and output; None if the program was killed because ``is_over``.

    ``options`` are those of Popen. In a session of its own, the program's children are killed too.
    """
    with subprocess.Popen(command, stdout=subprocess.PIPE, **options) as process:
        try:
            while not is_over():
                with suppress(subprocess.TimeoutExpired):
                    output = process.communicate(timeout=_POLL_SECONDS)[0]
                    return process.returncode, output
        finally:
            if process.returncode is None and options.get("start_new_session"):
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
            process.kill()
    return None
