"""The standing recommendation: one set of settings for the hardest loads of the last days. Times are Unix seconds."""

import enum
from typing import Final

import msgspec

from advisor.model.advice import Advice
from advisor.model.finding import FindingCode
from advisor.model.incident import Objective
from advisor.model.signals import KeyLoad, NamespaceLoad

KEPT_DAYS: Final = 14
"""For how long a load counts. Two weeks hold each weekly run twice."""
DAY_SECONDS: Final = 86_400.0
KEPT_SECONDS: Final = KEPT_DAYS * DAY_SECONDS


class LoadKind(enum.StrEnum):
    """What makes a load hard: a burst of new objects of one kind, or something else at the usual arrivals."""

    RAYJOBS = "rayjobs"
    RAYSERVICES = "rayservices"
    RAYCLUSTERS = "rayclusters"
    PODS = "pods"  # scale-ups, or new objects that no series counts
    HELD_WORKERS = "held-workers"  # a few objects occupy the workers
    SLOW_API_SERVER = "slow-api-server"
    STEADY = "steady"


class Occurrence(msgspec.Struct, frozen=True, kw_only=True):
    """One time at which a load came, and how the operator served it."""

    since: float
    until: float
    settings: dict[str, float]  # those that it ran under, as far as they are known
    is_late: bool  # whether it was an incident
    # The median operator delay of its requests. From metrics, the lower end of an incident's range, and else null.
    delay_seconds: float | None = None


class HardLoad(msgspec.Struct, frozen=True, kw_only=True):
    """One of the loads behind a recommendation.

    ``size`` compares loads of one kind. For a burst it is the number of creations beyond the usual ones, and otherwise
    the mean number of objects that are reconciled or wait for a worker.
    """

    kind: LoadKind
    size: float
    object_count: int | None = None  # new objects or Pods of a burst; null if they were not counted
    cause: FindingCode | None = None  # of its incident
    count: int = 1  # how often it has come
    # The last late and the last timely one under each set of settings, in order of time.
    occurrences: tuple[Occurrence, ...]
    keys: tuple[KeyLoad, ...] = ()  # the objects that kept the workers busiest; they need the operator's log
    namespaces: tuple[NamespaceLoad, ...] = ()
    # The predicted mean operator delay with the present and with the recommended settings; null if there is none.
    now_seconds: float | None = None
    then_seconds: float | None = None
    meets_objective: bool | None = None  # with the recommended settings

    @property
    def worst(self) -> Occurrence:
        """The occurrence with the longest delay."""
        return max(self.occurrences, key=lambda occurrence: (occurrence.is_late, occurrence.delay_seconds or 0.0))


class Day(msgspec.Struct, frozen=True, kw_only=True):
    """How well the objective was met on one day in UTC; from metrics ``met_ratio`` is a share of the time."""

    day: str  # as 2026-01-31
    met_ratio: float
    request_count: int | None = None  # null from metrics


class Status(enum.StrEnum):
    """What a recommendation asks for."""

    CHANGE = "change"
    SUFFICES = "suffices"  # the present settings meet the objective on all loads
    NEAREST = "nearest"  # they do not, but no other settings would come nearer
    PENDING = "pending"  # a load misses the objective, and cannot be sized yet
    UNKNOWN = "unknown"  # no load has been seen


class Recommendation(msgspec.Struct, frozen=True, kw_only=True):
    """What to run the operator with; ``advice`` is also that of the report.

    ``needed`` has the values that the loads were found to need. They stay when they are applied or exceeded, while
    ``advice`` then keeps the present ones. ``revision`` counts the changes of the recommendation, and ``since`` and
    ``why`` belong to the last one.
    """

    status: Status
    advice: Advice
    needed: dict[str, float] = {}
    revision: int = 0
    since: float
    why: str
    objective: Objective
    meets_objective: bool | None = None  # on all loads, with the recommended settings; null if it is not predicted
    headroom: float | None = None  # the factor by which the loads may then grow
    loads: tuple[HardLoad, ...] = ()  # the hardest first
    days: tuple[Day, ...] = ()  # in order of time
