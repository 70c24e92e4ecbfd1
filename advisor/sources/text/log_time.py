"""Parsers of the times and durations in operators' logs, exports and settings."""

import math
import re
from datetime import UTC, datetime
from typing import Final

_UNITS: Final = ((1e17, 1e9, "nanoseconds"), (1e14, 1e6, "microseconds"), (1e11, 1e3, "milliseconds"))
SECONDS_BELOW: Final = _UNITS[-1][0]
"""Larger timestamps have a finer unit: in seconds, this would be the year 5138."""

STAMP: Final = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:?\d\d)?"
"""Pattern of an ISO 8601 time."""
_ZAP_STAMP = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\.(\d{3})(Z|[+-]\d\d:?\d\d)")
_MILLISECONDS_AT, _ZONE_AT = 20, 23
"""Positions of the milliseconds and the zone in a text that matches `_ZAP_STAMP`."""
_UNIT_SECONDS = {"h": 3600.0, "m": 60.0, "s": 1.0, "ms": 1e-3, "us": 1e-6, "µs": 1e-6, "μs": 1e-6, "ns": 1e-9}
_DAYS_AND_WEEKS = re.compile(r"(\d+(?:\.\d+)?)([dw])")
_HOURS = {"d": 24, "w": 168}
_UNIT_WORD = re.compile(
    r"(?<=\d)\s*(?:(ms|milliseconds?|msecs?)|(s|seconds?|secs?)|(m|minutes?|mins?)|(h|hours?|hrs?)|(d|days?)|(w|weeks?))\b\s*",
    re.IGNORECASE,
)
_UNITS_OF_WORDS = ("ms", "s", "m", "h", "d", "w")
_PART = re.compile(r"(\d+(?:\.\d*)?|\.\d+)(h|ms|m|s|us|µs|μs|ns)")


def parse_delay(value: object) -> float | None:
    """Parse seconds or Go's ``1m2.5s``; None for other values."""
    if isinstance(value, str):
        parts = list(_PART.finditer(value))
        if not parts or "".join(part.group() for part in parts) != value:
            return None
        return sum(float(part[1]) * _UNIT_SECONDS[part[2]] for part in parts)
    if isinstance(value, bool) or not isinstance(value, int | float):
        return None
    return float(value) if 0.0 <= value < math.inf else None


def parse_duration(text: str) -> float:
    """Parse a duration such as 90s, 5 minutes, 1h30m or 7d to seconds; a ValueError for others and for zero."""
    short = _UNIT_WORD.sub(lambda word: _UNITS_OF_WORDS[(word.lastindex or 1) - 1], text.strip())
    seconds = parse_delay(_DAYS_AND_WEEKS.sub(lambda part: f"{float(part[1]) * _HOURS[part[2]]:g}h", short))
    if not seconds:
        raise ValueError(f"{text!r} is no duration such as 90s, 5m, 1h30m or 7d")
    return seconds


def to_seconds(time: float) -> tuple[float, str]:
    """Return a Unix time in seconds, and its original unit."""
    for minimum, factor, unit in _UNITS:
        if time >= minimum:
            return time / factor, unit
    return time, "seconds"


def to_unix_seconds(moment: datetime) -> float:
    """Convert to Unix seconds; a time without a zone is UTC."""
    return (moment if moment.tzinfo is not None else moment.replace(tzinfo=UTC)).timestamp()


def parse_iso_time(text: str) -> float | None:
    """Parse an ISO 8601 time to Unix seconds; None if it is invalid."""
    try:
        return to_unix_seconds(datetime.fromisoformat(text))
    except (ValueError, OverflowError):
        return None


def parse_http_date(text: str) -> float | None:
    """Parse the time in an HTTP header to Unix seconds; None if it is invalid."""
    from email.utils import parsedate_to_datetime  # slow to import

    try:
        return to_unix_seconds(parsedate_to_datetime(text))
    except (ValueError, OverflowError):
        return None


class LogClock:
    """Parses the times of one log, caching the current second."""

    def __init__(self) -> None:
        self._second, self._zone = "", ""
        self._second_begins = 0.0
        self._latest: datetime | None = None

    def seconds(self, stamp: object) -> float:
        """Convert an ISO 8601 text or a number to Unix seconds, or raise a ValueError."""
        if isinstance(stamp, str):
            if stamp[:_MILLISECONDS_AT] == self._second and stamp[_ZONE_AT:] == self._zone:
                milliseconds = stamp[_MILLISECONDS_AT:_ZONE_AT]
                if milliseconds.isascii() and milliseconds.isdigit():
                    return self._second_begins + int(milliseconds) / 1000.0
            match = _ZAP_STAMP.fullmatch(stamp)
            if match is None:
                return self._parse(stamp)
            second, zone = f"{match[1]}.", match[3]
            if second != self._second or zone != self._zone:
                self._second_begins = self._parse(match[1] + zone)
                self._second, self._zone = second, zone
            return self._second_begins + int(match[2]) / 1000.0
        number = parse_delay(stamp)
        if number is None:
            raise ValueError(stamp)
        return to_seconds(number)[0]

    def _parse(self, text: str) -> float:
        moment = datetime.fromisoformat(text)
        if moment.tzinfo is None:
            moment = moment.replace(tzinfo=UTC)
        self._latest = moment
        return moment.timestamp()

    def seconds_without_year(self, month_and_day: str, time: str) -> float:
        """Return Unix seconds of a klog time such as ``0829`` and ``12:00:01.123456``.

        Year and zone are those that bring it nearest to the latest full time; a ValueError if there was none yet.
        """
        if self._latest is None:
            raise ValueError(time)
        latest = self._latest
        moments = []
        for year in (latest.year - 1, latest.year, latest.year + 1):
            try:
                moment = datetime.fromisoformat(f"{year:04}{month_and_day}T{time}")
            except ValueError:
                continue
            moments.append(moment.replace(tzinfo=latest.tzinfo).timestamp())
        return min(moments, key=lambda moment: abs(moment - latest.timestamp()))
