"""The lines of Ray's logs without their prefixes, and how a line is quoted.

The formats are those of ray-project/ray: python/ray/_private/ray_constants.py (LOGGER_FORMAT), src/ray/util/logging.cc
and python/ray/_private/worker.py (print_worker_logs).
"""

import re
from collections.abc import Iterable
from itertools import chain
from typing import Final, NamedTuple

import msgspec

from advisor.sources.logs.ray.long_lines import MAX_LINE_CHARACTERS, cut_middle, split_line
from advisor.sources.text.json_text import decode_json
from advisor.sources.text.log_time import parse_iso_time
from advisor.sources.text.masking import mask_lines, mask_secrets

MAX_QUOTED_CHARACTERS: Final = 360
_CONTROL: Final = re.compile(
    r"(?:\x1b|\\x1b|\\u001b|\\033|\ufffd|\^\[)\[[\d;?]{0,20}[A-Za-z]|\[\d{1,2}m(?![\]a-z])|[\x00-\x08\x0b-\x1f\x7f-\x9f]"
)
"""Colours, also where copying has damaged them, and control characters."""
_STAMP: Final = r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:[,.]\d{1,9})?"
_KUBELET: Final = re.compile(rf"({_STAMP}(?:Z|[+-]\d\d:\d\d))(?: std(?:out|err) [PF])?(?: |$)")
_CONTAINER: Final = re.compile(r"(?:[a-z0-9.-]{1,253} )?(?:autoscaler|ray-head|ray-worker|ray-job-submitter)(?: |$)")
"""The prefix of k9s and stern."""
_RELAY: Final = re.compile(
    r"\s*\((?:(?:autoscaler|scheduler) \+[\dhms]+|raylet[^()]{0,40}|[^()]{0,99}pid=[^()]{0,60})\) "
)
"""The prefix of what a driver prints for another process."""
_LEVEL: Final = "DEBUG|VINFO|INFO|SUCC|WARNING|WARN|ERROR|ERR|PANIC|CRITICAL|FATAL"
_FORMATS: Final = tuple(
    re.compile(rf"(?:(?!Error|Exception|ailed).){{0,200}}?{prefix}")  # after what grep, a collector or a sentence adds
    for prefix in (
        rf"(?:(?P<time>{_STAMP})\s+)?(?P<level>{_LEVEL})\s+\S+\.py:\d+ --?(?: |$)",
        rf"\[(?P<time>{_STAMP}) (?P<level>[DIWECF]) \d+ \d+\] (?:\(\w+\) )?\S+:\d+: *",
        rf"(?P<time>{_STAMP}) - (?P<level>{_LEVEL}) -(?: |$)",
        rf"(?P<level>{_LEVEL}) (?P<time>{_STAMP}) (?:controller|proxy|serve) \S+ (?:\S+:\d+ -|--) ",
        r"(?P<level>[IWEF])(?P<time>\d{4} [\d:.]+) +\d+ \S+\.(?:cc|h):\d+\] +",
    )
)
"""Ray's Python, its C++, the autoscaler's second handler, Serve, and gRPC."""
_HAS_LEVEL: Final = re.compile(rf"{_LEVEL}| [DIWECF] \d|\.(?:cc|h):\d+\]")
_LEVELS: Final = {
    "ERROR": "E",
    "ERR": "E",
    "PANIC": "E",
    "CRITICAL": "E",
    "FATAL": "C",
    "F": "C",
    "SUCC": "I",
    "VINFO": "I",
}


class LogLine(NamedTuple):
    """One line; ``level`` is D, I, W, E, or C for a fatal error in C++, and "" without Ray's prefix.

    ``time`` is in Unix seconds. Only the kubelet's is exact: Ray writes local time, and its images use Pacific time.
    """

    text: str
    level: str = ""
    time: float | None = None


def parse_lines(lines: Iterable[str]) -> list[LogLine]:
    """Parse and mask lines; one without a time has that of the line before."""
    parsed: list[LogLine] = []
    time, has_kubelet_times = None, False
    # A long line is split and cut, which may part a value from its name.
    whole = (mask_secrets(line) if len(line) > MAX_LINE_CHARACTERS else line for line in lines)
    for line in chain.from_iterable(map(split_line, whole)):
        text = _CONTROL.sub("", cut_middle(line, MAX_LINE_CHARACTERS)).rstrip()
        if container := _CONTAINER.match(text):
            text = text[container.end() :]
        if kubelet := _KUBELET.match(text):
            text, time, has_kubelet_times = text[kubelet.end() :], _parse_time(kubelet[1]) or time, True
        if relay := _RELAY.match(text):
            text = text[relay.end() :]
        text, level, stamp = _split_prefix(text) if _HAS_LEVEL.search(text) else (text, "", "")
        time = time if has_kubelet_times or not stamp else _parse_time(stamp) or time
        is_untimed = relay is not None and not stamp and not has_kubelet_times  # it may be much later
        parsed.append(LogLine(text, _LEVELS.get(level, level[:1]), None if is_untimed else time))
    masked = mask_lines([line.text for line in parsed])
    return [LogLine(text, line.level, line.time) for line, text in zip(parsed, masked, strict=True)]


class _Entry(msgspec.Struct):
    """A line of Ray's logs or events as JSON."""

    message: str
    levelname: str = ""
    asctime: str = ""
    severity: str = ""
    source_type: str = ""


def _split_prefix(text: str) -> tuple[str, str, str]:
    """Return a line's message, level and timestamp; "" for what it lacks."""
    entry = decode_json(text, _Entry) if text.lstrip().startswith('{"') else None
    if entry is not None and (entry.levelname or entry.source_type):
        return _CONTROL.sub("", " ".join(entry.message.split())), entry.levelname or entry.severity, entry.asctime
    prefix = next(filter(None, (pattern.match(text) for pattern in _FORMATS)), None)
    return (text, "", "") if prefix is None else (text[prefix.end() :], prefix["level"], prefix["time"] or "")


def _parse_time(stamp: str) -> float | None:
    return parse_iso_time(stamp) if "2001" <= stamp[:4] < "2200" else None


def quote_line(text: str, limit: int = MAX_QUOTED_CHARACTERS) -> str:
    """Return a line as it may be kept: masked, and without its middle if it fills more than a few rows."""
    return cut_middle(mask_secrets(" ".join(text.split())), limit)
