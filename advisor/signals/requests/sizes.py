"""Says whether two loads are similar, both for the verdicts on changes and for the recommendation.

They are if no measure differs by more than a factor. So 60 RayJobs within 10 s are similar to 70 within 25 s, since
both count as simultaneous. They are not similar to 60 within two minutes.
"""

from typing import Final, NamedTuple

from advisor.model.incident import SIMILAR_LOAD_FACTOR, SIMULTANEOUS_SECONDS, Arrivals, LoadDelay
from advisor.signals.requests.arrivals import RUN_PAUSE_SECONDS

_SUSTAINED_SECONDS: Final = 2.0 * SIMULTANEOUS_SECONDS
"""Arrivals in this time tell a burst from a longer load of the same rate, by more than the factor of similar loads."""
_SINGLE_PER_SECOND: Final = 1.0 / RUN_PAUSE_SECONDS
"""Below this rate requests hardly wait for each other, so all such rates are alike."""
_SMALL_POD_COUNT: Final = 10.0
"""Single requests up to this size are alike: what the objective allows for that many Pods is within the noise."""


class LoadSize(NamedTuple):
    """The measures in which two loads have to agree. One that is not compared is 0 in both."""

    peak_per_second: float = 0.0
    sustained_per_second: float = 0.0
    pod_count: float = 0.0  # of one request
    work: float = 0.0  # of the whole load, such as its creations

    @property
    def pods_per_second(self) -> float:
        """The Pods that the load asks for at its sustained pace."""
        return self.sustained_per_second * self.pod_count

    def is_as_large(self, other: "LoadSize", factor: float = SIMILAR_LOAD_FACTOR) -> bool:
        """Whether this load is about as large as another, or larger, in each measure."""
        return all(own * factor >= others for own, others in zip(self, other, strict=True))

    def is_similar(self, other: "LoadSize", factor: float = SIMILAR_LOAD_FACTOR) -> bool:
        """Whether each of two loads is about as large as the other."""
        return self.is_as_large(other, factor) and other.is_as_large(self, factor)


def size_arrivals(arrivals: Arrivals) -> LoadSize:
    """Return the size of a load by the pace of its requests alone."""
    sustained = arrivals.count / max(arrivals.seconds, _SUSTAINED_SECONDS)
    return LoadSize(max(arrivals.per_second, _SINGLE_PER_SECOND), max(sustained, _SINGLE_PER_SECOND))


def size_load(load: LoadDelay) -> LoadSize:
    """Return the size of a load by its requests; of steady work in metrics, by its reconciles."""
    if load.kind is None:
        per_second = max(load.count / load.seconds if load.seconds > 0.0 else 0.0, _SINGLE_PER_SECOND)
        return LoadSize(per_second, per_second, 1.0)
    least_pod_count = _SMALL_POD_COUNT if load.arrivals.per_second <= _SINGLE_PER_SECOND else 1.0
    return size_arrivals(load.arrivals)._replace(pod_count=max(load.pod_count or 0, least_pod_count))
