"""Finds the lines that a program keeps logging, as it does while it waits or tries again."""

import re
from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.sources.logs.ray.error_lines import MAX_QUOTED_LINES, list_open_lines
from advisor.sources.logs.ray.log_lines import LogLine, quote_line

_MIN_REPEATS: Final = 3
_SEARCHED_LINES: Final = 200
_ROUND_LINES: Final = 10
"""A line that is not among this many last ones is no longer repeated."""
_NUMBER: Final = re.compile(r"\d+")
_FAILURE: Final = re.compile(
    r"\b(?:fail(?:ed|s|ure)|error|cannot|can't|could not|couldn't|unable to|refused|denied|timed out|unreachable"
    r"|not found|no such)\b(?![:=] ?(?:0|None|null|false)\b)",
    re.IGNORECASE,
)


class Repeated(NamedTuple):
    """The last occurrence of a line, masked and cut, and how many of the last lines differ from it only in numbers."""

    text: str
    times: int


def list_repeated_lines(lines: Sequence[LogLine]) -> list[Repeated]:
    """Return the lines that are repeated up to the end of a log, in the order of their last round."""
    texts = [line.text for line in list_open_lines(lines)[-_SEARCHED_LINES:]]
    counts = Counter(_NUMBER.sub("", text) for text in texts)
    last_first: dict[str, str] = {}
    for text in reversed(texts[-_ROUND_LINES:]):
        last_first.setdefault(_NUMBER.sub("", text), text)
    repeated = [(text, counts[form]) for form, text in last_first.items() if counts[form] >= _MIN_REPEATS]
    return [Repeated(quote_line(text), times) for text, times in reversed(repeated)]


def find_repeated_failure(lines: Sequence[LogLine]) -> str:
    """Return the repeated lines that say that something fails; "" if there are none."""
    failures = [repeated.text for repeated in list_repeated_lines(lines) if _FAILURE.search(repeated.text)]
    return "\n".join(failures[-MAX_QUOTED_LINES:])
