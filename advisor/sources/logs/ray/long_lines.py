"""Finds the messages that a progress bar or other long output has pushed to the end of a line."""

import re
from typing import Final

MAX_LINE_CHARACTERS: Final = 4000
"""A longer line is read without its middle."""
_CUT: Final = " [...] "
_MAX_PARTS: Final = 20
_BAR: Final = re.compile(r"\d{1,3}%\|[^|\r]{0,200}\|[^\[\r]{0,60}\[[^\]\r]{0,200}\]")
"""A bar as tqdm draws it (tqdm/std.py, format_meter); the next message follows without a line end."""
_MESSAGE_START: Final = re.compile(
    r"\[\d{4}-\d\d-\d\d [\d:,]{8,12} [DIWECF] \d|\d{4}-\d\d-\d\d [\d:,]{8,12}\s(?:ERROR|CRITICAL|WARNING) "
    r"|Traceback \(most recent|(?:\b[a-z_]{1,30}\.){0,5}[A-Z]\w{0,60}(?:Error|Exception): |\b(?:ERROR|FATAL|[Ee]rror): "
)


def cut_middle(text: str, limit: int) -> str:
    """Shorten a text to a number of characters, and keep its end: an error that wraps another has the cause there."""
    if len(text) <= limit:
        return text
    end = limit // 3
    return f"{text[: limit - end - len(_CUT)]}{_CUT}{text[-end:]}"


def split_redrawn_line(line: str) -> list[str]:
    """Return the first and the last different texts that carriage returns have drawn over each other."""
    if "\r" not in line and "%|" not in line:
        return [line]
    first, *others = _BAR.sub("\r", line).split("\r")
    last_first = dict.fromkeys(part for part in reversed(others) if part.strip())
    return [first, *list(last_first)[:_MAX_PARTS][::-1]]


def split_line(line: str) -> list[str]:
    """Return a line as the lines that it hides; a message at the end of a very long one is repeated alone."""
    parts = []
    for part in split_redrawn_line(line):
        parts.append(part)
        if len(part) > MAX_LINE_CHARACTERS and (start := _MESSAGE_START.search(part, len(part) - MAX_LINE_CHARACTERS)):
            parts.append(part[start.start() :])
    return parts
