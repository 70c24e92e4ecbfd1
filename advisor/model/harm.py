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
"""The watcher, and an incident of the service, keep at most this many harms of each kind: the latest."""
_MAX_EXAMPLES: Final = 3


class Harm(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One object that got no reconcile from ``since`` to ``until``, and was harmed by that."""

    kind: str
    subject: str  # "Kind namespace/name"; only "Kind" for objects that metrics have counted
    since: float  # of a failed job: its submitter's end, which is the same for every watcher
    until: float
    is_retried: bool = False  # the failed job runs again, and KubeRay has deleted its submitter
    submitter_pod: str = ""  # the head Pod, if the failed job's submitter was a sidecar in it
    count: int = 1  # of objects without a name: how many they were at least
    is_ongoing: bool = False  # it still lasted when this was reported
    cause: str = ""  # of kills: "metrics-timeout", "probe", "signal" or "memory"; "" if it is unknown
    earlier_seconds: float = 0.0  # its longest earlier wait, if one incident has harmed it several times

    @property
    def identity(self) -> tuple[str, str, float]:
        """What distinguishes it from all other harms."""
        return self.kind, self.subject, self.since

    @property
    def seconds(self) -> float:
        """For how long the object got no reconcile."""
        return self.until - self.since

    @property
    def longest_seconds(self) -> float:
        """The object's longest time without a reconcile: this one, or an earlier one in the same incident."""
        return max(self.seconds, self.earlier_seconds)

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
    until: float = 0.0  # when the last of them was seen without a reconcile
    remaining_count: int = 0  # those that had no reconcile until then


def select_harms(harms: Iterable[Harm], kind: str) -> list[Harm]:
    """Return one harm of one kind for each object, the longest wait first.

    Jobs that run again come last, since nothing is left to do about them. Metrics may have counted the same objects
    that a log names at other times, so such a count is left out unless it is the larger one.
    """
    merged = merge_harms(harm for harm in harms if harm.kind == kind)
    named_counts = Counter(harm.object_kind for harm in merged if harm.name)
    selected = [harm for harm in merged if harm.name or harm.count > named_counts[harm.object_kind]]
    return sorted(selected, key=lambda harm: (harm.is_retried, -harm.longest_seconds))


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


def merge_harms(harms: Iterable[Harm]) -> list[Harm]:
    """Return the harms of one incident with one harm for each object and kind. Each kind is in the order of its ends.

    That is the object's latest harm, which remembers the longest earlier one:

    >>> first = Harm(kind=STARVED, subject="RayJob team/train", since=0.0, until=600.0)
    >>> second = Harm(kind=STARVED, subject="RayJob team/train", since=630.0, until=700.0)
    >>> [(harm.since, harm.until, harm.longest_seconds) for harm in merge_harms([first, second])]
    [(630.0, 700.0, 600.0)]
    """
    by_kind: dict[str, dict[str, Harm]] = {}
    for harm in sorted(harms, key=attrgetter("until")):
        by_subject = by_kind.setdefault(harm.kind, {})
        earlier = by_subject.pop(harm.subject, None)
        by_subject[harm.subject] = harm if earlier is None else _join(earlier, harm)
    return [harm for by_subject in by_kind.values() for harm in list(by_subject.values())[-MAX_HARMS:]]


def _join(earlier: Harm, later: Harm) -> Harm:
    """Reports that overlap are of one unbroken time, since a source may no longer show when a long one began."""
    if later.since <= earlier.until:
        since = min(earlier.since, later.since)
        earlier_seconds = earlier.earlier_seconds
    else:
        since = later.since
        earlier_seconds = earlier.longest_seconds
    return msgspec.structs.replace(
        later,
        since=since,
        count=max(earlier.count, later.count),
        earlier_seconds=max(earlier_seconds, later.earlier_seconds),
    )
