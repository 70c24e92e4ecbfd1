"""What a late operator has done to an object, beyond making a request wait.

The objective allows a share of the requests to be late, but it allows no harm. So one harmed object makes an incident,
or joins the open one. Harmed objects are counted apart from requests. All times are Unix seconds.
"""

from collections.abc import Iterable
from operator import attrgetter
from typing import Final

import msgspec

FAILED_JOB: Final = "failed-job"
"""KubeRay has failed a RayJob without asking Ray, because the operator looked at it only after a deadline."""
HARM_KINDS: Final = (FAILED_JOB,)
"""The worst comes first. The kinds are no enum, so that a reader can skip a kind that a later release adds."""
MAX_HARMS: Final = 10_000
"""The watcher, and an incident of the service, keep at most this many harms: the latest."""
_MAX_EXAMPLES: Final = 3


class Harm(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One object that got no turn from ``since`` to ``until``, and was harmed by that."""

    kind: str
    subject: str  # "Kind namespace/name"
    since: float  # of a failed job: its submitter's end, which is the same for every watcher
    until: float
    is_retried: bool = False  # the failed job runs again, and KubeRay has deleted its submitter
    submitter_pod: str = ""  # the head Pod, if the failed job's submitter was a sidecar in it

    @property
    def identity(self) -> tuple[str, str, float]:
        """What distinguishes it from all other harms."""
        return self.kind, self.subject, self.since

    @property
    def seconds(self) -> float:
        """For how long the object got no turn."""
        return self.until - self.since

    @property
    def namespace(self) -> str:
        """The namespace of the object."""
        return self.subject.partition(" ")[2].partition("/")[0]

    @property
    def name(self) -> str:
        """The name of the object."""
        return self.subject.partition("/")[2]


class HarmCount(msgspec.Struct, frozen=True, kw_only=True):
    """The objects of an incident that were harmed in one way."""

    kind: str
    count: int  # an object that was harmed several times counts once
    retried_count: int = 0  # of failed jobs: those that run again
    examples: tuple[Harm, ...] = ()  # the few that waited longest; jobs that run again come last


def select_harms(harms: Iterable[Harm], kind: str) -> list[Harm]:
    """Return the latest harm of one kind for each object, the longest wait first.

    Jobs that run again come last, since nothing is left to do about them.
    """
    latest = {harm.subject: harm for harm in sorted(harms, key=attrgetter("until")) if harm.kind == kind}
    return sorted(latest.values(), key=lambda harm: (harm.is_retried, -harm.seconds))


def count_harms(harms: Iterable[Harm]) -> tuple[HarmCount, ...]:
    """Count the harmed objects of each kind that has any, the worst kind first."""
    listed = list(harms)
    return tuple(
        HarmCount(
            kind=kind,
            count=len(selected),
            retried_count=len([harm for harm in selected if harm.is_retried]),
            examples=tuple(selected[:_MAX_EXAMPLES]),
        )
        for kind in HARM_KINDS
        if (selected := select_harms(listed, kind))
    )


def merge_harms(known: Iterable[Harm], reported: Iterable[Harm]) -> list[Harm]:
    """Return each harm once, as it was last reported, in the order of their ends."""
    by_identity = {harm.identity: harm for harm in (*known, *reported)}
    return sorted(by_identity.values(), key=attrgetter("until"))[-MAX_HARMS:]
