"""Judges what the service said about a backlog, by the true backlog, in a shift or in the closed loop.

Suppose that a backlog drains at minute 10, and that its last late request is served at minute 16. An estimated end is
then right if it is 4 to 9 minutes away, which is the true 6 minutes divided or multiplied by 1.5.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, Protocol

_TREND_SECONDS: Final = 60.0
_MAX_ERROR_RATIO: Final = 1.5
_MAX_ERROR_SECONDS: Final = 60.0
_MIN_LEFT_SECONDS: Final = 120.0
"""Nobody needs an estimate of a nearer end, and any small figure would be right."""
CONSTANT_END_SECONDS: Final = 60.0
"""The baseline always says that this much time is left."""
_MIN_TURNS: Final = 10
"""Fewer owed turns come and go by chance. They are no backlog that drains."""


class Sample(Protocol):
    """The true backlog at one time."""

    @property
    def seconds(self) -> float:
        """When it was taken."""

    @property
    def late_count(self) -> int:
        """The requests that wait and are late."""

    @property
    def owed_turns(self) -> int:
        """The turns that the waiting requests still need."""


class Reading(Protocol):
    """What the service said at one time."""

    @property
    def seconds(self) -> float:
        """When it was read."""

    @property
    def clears_seconds(self) -> float | None:
        """When the service expected the backlog to be gone, if it said so."""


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

    @property
    def is_constant_right(self) -> bool:
        """Whether `CONSTANT_END_SECONDS` would have been right."""
        return self._replace(estimated_seconds=CONSTANT_END_SECONDS).is_right


def list_estimated_ends(
    samples: Sequence[Sample], readings: Sequence[Reading], surprises: Sequence[float]
) -> Iterator[EstimatedEnd]:
    """Return the readings at which the backlog truly drained, with over `_MIN_LEFT_SECONDS` left.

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
        if gone is None or gone - now <= _MIN_LEFT_SECONDS:
            continue
        if any(now - _TREND_SECONDS < surprise < gone for surprise in surprises):
            continue
        estimated_seconds = None if reading.clears_seconds is None else reading.clears_seconds - now
        yield EstimatedEnd(now, gone - now, estimated_seconds)


def _get_sample(samples: Sequence[Sample], seconds: float) -> Sample:
    """Return the last sample up to a time; before all samples, the first."""
    index = bisect_right(samples, seconds, key=lambda sample: sample.seconds)
    return samples[max(0, index - 1)]
