"""Analyses pasted text in a process of its own, as ``analyze -`` does, and keeps nothing of it."""

import os
import tempfile
import threading
import time
from pathlib import Path
from typing import Final

from advisor.analysis import Options, make_report
from advisor.analysis.inputs.source_opening import open_source
from advisor.analysis.whatif.runner import BusyError, RateLimiter
from advisor.errors import AdvisorError, InputFormatError, OutputError
from advisor.model.inputs.source_data import Setup
from advisor.model.report import Report
from advisor.service.background import run_in_worker
from advisor.sources.forms import FileSpec
from advisor.sources.specs import SourceSpec
from advisor.sources.text.unnamed_file import create_unnamed_file

MAX_PASTE_BYTES: Final = 500_000
"""Below the size from which the HTTP server buffers a request in a file."""
_NAME: Final = "pasted text"
_NICE: Final = 10
_PER_MINUTE: Final = 20
_MAX_ACCEPTED: Final = 3
"""One runs and the others wait; each occupies one of the server's threads."""
_RETRY_SECONDS: Final = 5.0


def _analyse_text(task: tuple[str, Options]) -> Report:
    """Analyse a text as a file; runs in the worker process."""
    text, options = task
    os.nice(_NICE)
    with tempfile.TemporaryDirectory() as folder, create_unnamed_file(Path(folder, _NAME)) as path:
        path.write_text(text, encoding="utf-8", errors="replace")
        try:
            return make_report(open_source(SourceSpec(None, (FileSpec(path),), Setup())), options)
        except AdvisorError as error:
            error.where = error.where.replace(f"{folder}{os.sep}", "")
            raise


class PasteRunner:
    """Runs one analysis at a time, within a time limit. Thread-safe."""

    def __init__(self, seconds: float = 20.0, per_minute: int = _PER_MINUTE) -> None:
        self._seconds = seconds
        self._limiter = RateLimiter(per_minute)
        self._limiter_lock = threading.Lock()
        self._accepted = threading.Semaphore(_MAX_ACCEPTED)
        self._running = threading.Lock()

    def analyse(self, reader: str, text: str, options: Options | None = None) -> Report:
        """Return the report on a text, by default with the default options.

        Raises:
            BusyError: this reader, or all together, sent too many.
            AdvisorError: as ``analyze -``, or the time limit was reached.
        """
        if "\0" in text:  # an archive could unpack to far more than the size limit
            raise InputFormatError("this is not text", where=_NAME, hint="use `kuberay-advisor analyze FILE`")
        with self._limiter_lock:
            wait_seconds = self._limiter.wait_seconds(reader, time.monotonic())
        if wait_seconds:
            raise BusyError("you have sent too many pastes", wait_seconds, is_readers=True)
        if not self._accepted.acquire(blocking=False):
            raise BusyError("other pastes are being analysed", _RETRY_SECONDS, is_readers=False)
        try:
            with self._running:
                return run_in_worker(_analyse_text, (text, options or Options()), self._seconds)
        except OSError as error:
            message = f"the paste cannot be analysed: {error.strerror or error}"
            raise OutputError(message, hint="give the service a writable temporary folder") from error
        finally:
            self._accepted.release()
