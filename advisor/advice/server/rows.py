"""Observations of how the API server took the operator's Pods, and the differences between them that count."""

import enum
import math
from collections.abc import Sequence
from typing import Final

import msgspec

from advisor.model.advice import Writes

SAME_FACTOR: Final = 1.25
"""Two times, rates or numbers of parallel writes that differ by less than this factor count as unchanged. Most runs
with the same load and settings differ by only about 5%."""
CLEAR_FACTOR: Final = 1.5
"""Two times, rates or numbers of parallel writes that differ by this factor or more are clearly different. Two runs
with the same load and settings differ by less (docs/validation/fidelity.md#noise-of-equal-runs). Other modules also use
the factor for a rise in workers that is large enough to show its effect."""
FAR_FACTOR: Final = 2.0
"""Two figures that differ by this factor are far apart: not even another kind of load explains the difference."""
MIN_FAILURES: Final = 5
"""Fewer failures than this show no pattern, unless the Pods around them have queued."""
NEAR_SECONDS: Final = 600.0
"""Observations within this time are taken to be of the same state of the server. It is longer than the usual time
between two analyses, so that several peaks of a load add up."""
MIN_SERVED_WRITES: Final = 2.0
"""A server is taken to bear this many writes at a time, unless they fail. A single worker never queues behind itself,
and so could not show that the capacity has risen."""
TIMEOUT_SHARE: Final = 0.8
"""The share of a webhook's timeout that the usual Pod may take, since some Pods take longer."""
_MAX_CHANCE: Final = 0.01
_MIN_EXPECTED_FAILURES: Final = 0.5


class Pressure(enum.StrEnum):
    """What decided how many Pods were under way."""

    BACKLOG = "backlog"  # the settings, since objects waited for a worker
    BUSY = "busy"  # the load, which sent several Pods at a time
    CALM = "calm"  # the load, which sent hardly more than one
    PEAKS = "peaks"  # the load, at the moments at which it sent most


class Row(msgspec.Struct, frozen=True, kw_only=True):
    """The operator's Pods between two Unix times. It is stored as JSON, so a new field needs a default."""

    since: float
    until: float
    workers: float
    pressure: Pressure
    pods: Writes
    between: Writes | None = None  # for peaks, the Pods between them
    can_skip_unseen: bool = False  # whether a webhook may fail open, and the data would not show its skipped calls

    @property
    def has_parallel_pods(self) -> bool:
        """Whether several Pods were under way. A single Pod never queues behind itself."""
        return self.pressure is not Pressure.CALM and min(self.pods.parallel, self.workers) >= CLEAR_FACTOR


def select_lighter(row: Row, rows: Sequence[Row]) -> list[Row]:
    """Return the rows in which clearly fewer Pods were under way than in one row."""
    return [other for other in rows if other.pressure is not Pressure.PEAKS and _is_lighter(other, row)]


def _is_lighter(other: Row, row: Row) -> bool:
    """Whether fewer Pods were under way in another row. With the same workers, that number varies more by itself."""
    factor = SAME_FACTOR if other.workers < row.workers else FAR_FACTOR
    return factor * other.pods.parallel <= row.pods.parallel


def gets_as_many_through(pods: Writes, other: Writes) -> bool:
    """Whether the rate of some Pods is about that of the `other` Pods, or higher."""
    return SAME_FACTOR * pods.per_second > other.per_second


def pool_pods(parts: Sequence[Writes]) -> Writes:
    """Return the Pods of several spans as one measurement.

    Its time and its parallel Pods are those of the median attempt, so that neither one slow moment nor the quiet ends
    of a burst count.
    """
    weights = [part.attempt_count for part in parts]
    half_count = sum(weights) / 2.0

    def find_median(values: Sequence[float]) -> float:
        total_count = 0
        for value, weight in sorted(zip(values, weights, strict=True)):
            total_count += weight
            if total_count >= half_count:
                return value
        raise ValueError("there are no Pods to pool")

    return Writes(
        parallel=find_median([part.parallel for part in parts]),
        seconds=find_median([part.seconds for part in parts]),
        count=sum(part.count for part in parts),
        failed_count=sum(part.failed_count for part in parts),
        unchecked_count=sum(part.unchecked_count for part in parts),
        is_distorted=sum(part.attempt_count for part in parts if part.is_distorted) >= half_count,
        is_blurred=all(part.is_blurred for part in parts),
        pod_share=find_median([part.pod_share for part in parts]),
    )


def measure_slowdown(before: Writes, after: Writes) -> float:
    """Return the factor by which a Pod takes longer, if the time of failed Pods is charged to those that got through.

    A webhook's timeout caps the time of a Pod. Beyond that cap, further Pods fail instead of taking longer.
    """
    return (after.parallel / after.per_second) / (before.parallel / before.per_second)


def has_more_failures(pods: Writes, other: Writes) -> bool:
    """Whether a larger share of some Pods has failed than of the `other` Pods, beyond chance.

    The number of failures can rule out chance. So can a queue: a few failures are no chance if they came with slower
    Pods, and some of the other Pods should have failed too at that share, but none did.
    """
    if pods.failed_count * other.count <= CLEAR_FACTOR * other.failed_count * pods.count:
        return False
    have_queued = pods.seconds >= CLEAR_FACTOR * other.seconds
    if have_queued and not other.failed_count and pods.failed_share * other.count >= _MIN_EXPECTED_FAILURES:
        return True
    attempt_share = pods.attempt_count / (pods.attempt_count + other.attempt_count)
    return _compute_chance(pods.failed_count, pods.failed_count + other.failed_count, attempt_share) <= _MAX_CHANCE


def _compute_chance(own_count: int, total_count: int, share: float) -> float:
    """Return the probability that at least some of all failures fall on a share of the Pods, if any Pod fails alike.

    This is the tail of the binomial distribution. It is summed in logarithms, since there may be thousands of failures.
    """
    chance = 0.0
    for count in range(own_count, total_count + 1):
        log_ways = math.lgamma(total_count + 1) - math.lgamma(count + 1) - math.lgamma(total_count - count + 1)
        chance += math.exp(log_ways + count * math.log(share) + (total_count - count) * math.log1p(-share))
    return chance
