"""What a late operator has done to an object, beyond making a request wait; or that the operator itself is killed.

The objective allows a share of the requests to be late, but it allows no harm. So one harmed object makes an incident,
or joins the open one. Harmed objects are counted apart from requests. All times are Unix seconds.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import Final

import msgspec

from advisor.model.reason import ObjectId

FAILED_JOB: Final = "failed-job"
"""KubeRay has failed a RayJob without asking Ray, because the operator looked at it only after a deadline."""
STARVED: Final = "starved"
"""A running RayJob or RayService gets no polls, because newer objects overtake it. While that lasts, the harm is
reported again and again, with a later end."""
KILLED: Final = "killed-operator"
"""The operator is killed again and again (`model.kill_loop`). It is reported like `STARVED` while it lasts. The object
is the operator's Pod, and the count is that of the kills."""
HARM_KINDS: Final = (FAILED_JOB, KILLED, STARVED)
"""The worst comes first. The kinds are no enum, so that a reader can skip a kind that a later release adds."""
MAX_HARMS: Final = 10_000
"""The watcher, and an incident of the service, keep at most this many harms: the latest."""
_MAX_EXAMPLES: Final = 3


class Harm(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One object that got no turn from ``since`` to ``until``, and was harmed by that."""

    kind: str
    subject: str  # "Kind namespace/name"; only "Kind" for objects that metrics have counted
    since: float  # of a failed job: its submitter's end, which is the same for every watcher
    until: float
    is_retried: bool = False  # the failed job runs again, and KubeRay has deleted its submitter
    submitter_pod: str = ""  # the head Pod, if the failed job's submitter was a sidecar in it
    count: int = 1  # of objects without a name: how many they were at least
    is_ongoing: bool = False  # it still lasted when this was reported
    cause: str = ""  # of kills: "metrics-timeout", "probe", "signal" or "memory"; "" if it is unknown

    @property
    def identity(self) -> tuple[str, str, float]:
        """What distinguishes it from all other harms."""
        return self.kind, self.subject, self.since

    @property
    def seconds(self) -> float:
        """For how long the object got no turn."""
        return self.until - self.since

    @property
    def object_kind(self) -> str:
        """The kind of the object, such as "RayJob"."""
        return ObjectId.parse(self.subject).kind

    @property
    def namespace(self) -> str:
        """The namespace of the object."""
        return ObjectId.parse(self.subject).namespace

    @property
    def name(self) -> str:
        """The name of the object; "" if metrics have only counted it."""
        return ObjectId.parse(self.subject).name


class HarmCount(msgspec.Struct, frozen=True, kw_only=True):
    """The objects of an incident that were harmed in one way."""

    kind: str
    count: int  # an object that was harmed several times counts once
    retried_count: int = 0  # of failed jobs: those that run again
    examples: tuple[Harm, ...] = ()  # the few that waited longest; jobs that run again come last
    object_kinds: tuple[str, ...] = ()  # such as "RayJob"
    until: float = 0.0  # when the last of them was seen without a turn
    remaining_count: int = 0  # those that had no turn until then


def select_harms(harms: Iterable[Harm], kind: str) -> list[Harm]:
    """Return the latest harm of one kind for each object, the longest wait first.

    Jobs that run again come last, since nothing is left to do about them. Metrics may have counted the same objects
    that a log names at other times, so such a count is left out unless it is the larger one.
    """
    latest = {harm.subject: harm for harm in sorted(harms, key=attrgetter("until")) if harm.kind == kind}
    named_counts = Counter(harm.object_kind for harm in latest.values() if harm.name)
    selected = [harm for harm in latest.values() if harm.name or harm.count > named_counts[harm.object_kind]]
    return sorted(selected, key=lambda harm: (harm.is_retried, -harm.seconds))


def count_harms(harms: Iterable[Harm]) -> tuple[HarmCount, ...]:
    """Count the harmed objects of each kind that has any, the worst kind first."""
    by_kind: dict[str, list[Harm]] = {}
    for harm in harms:
        by_kind.setdefault(harm.kind, []).append(harm)
    return tuple(_count_kind(by_kind[kind], kind) for kind in HARM_KINDS if kind in by_kind)


def _count_kind(harms: Sequence[Harm], kind: str) -> HarmCount:
    selected = select_harms(harms, kind)
    until = max(harm.until for harm in harms)
    return HarmCount(
        kind=kind,
        count=_count_objects(selected),
        retried_count=len([harm for harm in selected if harm.is_retried]),
        examples=tuple(selected[:_MAX_EXAMPLES]),
        object_kinds=tuple(sorted({harm.object_kind for harm in selected})),
        until=until,
        remaining_count=_count_objects([harm for harm in harms if harm.until == until]),
    )


def _count_objects(harms: Sequence[Harm]) -> int:
    """Count the objects of some harms. The objects that metrics have counted include the named ones of their kind."""
    named = Counter(harm.object_kind for harm in harms if harm.name)
    counted = Counter({harm.object_kind: harm.count for harm in harms if not harm.name})
    return (named | counted).total()


def merge_harms(known: Iterable[Harm], reported: Iterable[Harm]) -> list[Harm]:
    """Return each harm once, in the order of their ends.

    Reports of one object that overlap in time are one harm, since a source may no longer show when a long one began.
    """
    by_object: dict[tuple[str, str], list[Harm]] = {}
    for harm in sorted((*known, *reported), key=attrgetter("since")):
        own = by_object.setdefault((harm.kind, harm.subject), [])
        if own and harm.since <= own[-1].until:
            own[-1] = _join(own[-1], harm)
        else:
            own.append(harm)
    merged = (harm for own in by_object.values() for harm in own)
    return sorted(merged, key=attrgetter("until"))[-MAX_HARMS:]


def _join(earlier: Harm, later: Harm) -> Harm:
    until = max(earlier.until, later.until)
    return msgspec.structs.replace(later, since=earlier.since, until=until, count=max(earlier.count, later.count))
