"""Judges what the service said about a backlog, by the true backlog.

Suppose that a backlog drains at minute 10, and that its last late request is served at minute 16. An estimated end is
then right if it is 4 to 9 minutes away, which is the true 6 minutes divided or multiplied by 1.5.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from benchmarks.regret.closed_loop.run import Reading, Sample

_TREND_SECONDS: Final = 60.0
_MAX_ERROR_RATIO: Final = 1.5
_MAX_ERROR_SECONDS: Final = 60.0
MAX_SILENT_SECONDS: Final = 300.0
_MIN_TURNS: Final = 10
"""Fewer owed turns come and go by chance. They are no backlog that drains, and no growth of one in five minutes."""


class EstimatedEnd(NamedTuple):
    """One reading of a draining backlog. Both ends are counted from that reading."""

    seconds: float
    true_seconds: float
    estimated_seconds: float | None  # None if the service named no end

    @property
    def is_right(self) -> bool:
        """Whether there is an end, within a factor of 1.5 or a minute of the true one."""
        if self.estimated_seconds is None:
            return False
        is_within_ratio = 1.0 / _MAX_ERROR_RATIO <= self.estimated_seconds / self.true_seconds <= _MAX_ERROR_RATIO
        return is_within_ratio or abs(self.estimated_seconds - self.true_seconds) <= _MAX_ERROR_SECONDS


def list_estimated_ends(
    samples: Sequence[Sample], readings: Sequence[Reading], surprises: Sequence[float]
) -> Iterator[EstimatedEnd]:
    """Return the readings at which the backlog truly drained.

    A backlog drains if a request is late, and fewer turns are owed than a minute before, when at least ten were. It is
    gone when no waiting request is late. Nobody can foresee a rollout or a new burst, so a reading does not count if
    one of the `surprises` lies between the minute before it and the backlog's end. Nor does it count if the backlog
    outlasts the samples.
    """
    for reading in readings:
        now = reading.seconds
        present, earlier = _get_sample(samples, now), _get_sample(samples, now - _TREND_SECONDS)
        has_shrunk = earlier.owed_turns >= _MIN_TURNS and present.owed_turns < earlier.owed_turns
        if not (present.late_count and has_shrunk):
            continue
        gone = next((sample.seconds for sample in samples if sample.seconds > now and not sample.late_count), None)
        if gone is None or any(now - _TREND_SECONDS < surprise < gone for surprise in surprises):
            continue
        estimated_seconds = None if reading.clears_seconds is None else reading.clears_seconds - now
        yield EstimatedEnd(now, gone - now, estimated_seconds)


def find_silence(
    samples: Sequence[Sample], readings: Sequence[Reading], run_sufficient: Callable[[float], Sequence[Sample]]
) -> float | None:
    """Return the end of the first five minutes without values, in which a backlog grew that settings could stop.

    A request must be late at each of those readings, and the backlog must grow in both halves of that time. Settings
    could stop it if, in each half, it grows at most half as much with sufficient settings. `run_sufficient` returns the
    samples of the same run, in which such settings are rolled out at a given time: when the silence began.
    """
    silent_since: float | None = None
    for reading in readings:
        now = reading.seconds
        if reading.values or not _get_sample(samples, now).late_count:
            silent_since = None
            continue
        if silent_since is None:
            silent_since = now
        if now - silent_since < MAX_SILENT_SECONDS or not _has_grown(samples, now):
            continue
        if _could_be_stopped(samples, run_sufficient(silent_since), now):
            return now
    return None


def _list_halves(now: float) -> list[tuple[float, float]]:
    middle = now - MAX_SILENT_SECONDS / 2.0
    return [(now - MAX_SILENT_SECONDS, middle), (middle, now)]


def _has_grown(samples: Sequence[Sample], now: float) -> bool:
    growths = [_measure_growth(samples, *half) for half in _list_halves(now)]
    return min(growths) > 0 and sum(growths) >= _MIN_TURNS


def _could_be_stopped(samples: Sequence[Sample], sufficient: Sequence[Sample], now: float) -> bool:
    halves = _list_halves(now)
    return all(_measure_growth(sufficient, *half) <= _measure_growth(samples, *half) / 2.0 for half in halves)


def _measure_growth(samples: Sequence[Sample], since: float, until: float) -> int:
    return _get_sample(samples, until).owed_turns - _get_sample(samples, since).owed_turns


def _get_sample(samples: Sequence[Sample], seconds: float) -> Sample:
    """Return the last sample up to a time; before all samples, the first."""
    index = bisect_right(samples, seconds, key=lambda sample: sample.seconds)
    return samples[max(0, index - 1)]
