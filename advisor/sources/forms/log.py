"""File form: the operator's log, or a few lines of it."""

import re
from typing import Final

from advisor.knowledge.logs import LEADER_LOST_TEXT, LEASE_RENEW_FAILED_TEXT
from advisor.sources.forms.contents import Contents, InputFile
from advisor.sources.logs.log_envelope import LOG_LIMIT
from advisor.sources.recordings.recording import is_log
from advisor.sources.text.text_stream import LineReader

_PHRASES: Final = re.compile(
    rf'\{{"level":|client-side throttling|{LEADER_LOST_TEXT}|{LEASE_RENEW_FAILED_TEXT}', re.IGNORECASE
)
"""Phrases that identify a log even after many other lines, or in a line without a time."""


def recognise(file: InputFile) -> bool:
    """Whether the file has lines of an operator's log."""
    return file.path.is_file() and (_PHRASES.search(file.head) is not None or is_log(file.path))


def read(file: InputFile) -> Contents:
    """Return the log, which is read when it is analysed."""
    next(iter(LineReader(file.path, limit=LOG_LIMIT)), None)  # refuses a missing or too long file
    return Contents(logs=(file.path,))
