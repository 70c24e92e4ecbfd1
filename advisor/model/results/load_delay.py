"""The operator delay of single loads, by which a change of settings is judged."""

import math
from collections.abc import Mapping

import msgspec

from advisor.model.incident import DelayOrigin, RequestKind


class LoadDelay(msgspec.Struct, frozen=True, kw_only=True):
    """Similar requests that arrived between two Unix times, and their median operator delay.

    From metrics, ``delay_seconds`` is the lower end of a range up to ``high_seconds``. They show a burst by the number
    of Ray objects; any other load has no ``kind``, and its ``count`` is that of the reconciles.
    """

    origin: DelayOrigin
    kind: RequestKind | None
    since: float
    until: float
    count: int
    pod_count: int | None = None  # of the median request
    delay_seconds: float
    high_seconds: float | None = None
    mean_seconds: float | None = None  # what forecasts predict; not known from metrics
    is_late: bool  # whether that delay misses the objective
    is_complete: bool  # otherwise its requests still waited when the data or the settings ended: the delay is a minimum
    settings: dict[str, float] = {}  # those that the data shows for its time, without what the user has stated

    @property
    def seconds(self) -> float:
        """The time over which its requests arrived."""
        return self.until - self.since

    @property
    def typical_seconds(self) -> float:
        """Its delay as one number; of a range the geometric middle, since its ends differ by a factor."""
        if self.high_seconds is None:
            return self.delay_seconds
        return math.sqrt(self.delay_seconds * self.high_seconds)

    def ran_with(self, settings: Mapping[str, float]) -> bool:
        """Whether none of its known settings differs from these."""
        return all(settings.get(name, value) == value for name, value in self.settings.items())
