"""Shares the default report on each stored recording between tests, since many only read or render it."""

import functools
from pathlib import Path

from advisor.analysis import Options, analyse
from advisor.model.report import Report
from advisor.sources.recordings.recording import RecordingSource


def report_on(folder: Path) -> Report:
    """Return the report on a recording with the default options, from an earlier call if there was one.

    Later tests get the same report. So do not use this for a recording that a test writes or changes, or while a
    part of the product is replaced with `monkeypatch`.
    """
    return _analyse(folder.resolve())


@functools.cache
def _analyse(folder: Path) -> Report:
    return analyse(RecordingSource(folder), Options())
