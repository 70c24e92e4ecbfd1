"""Detects RayClusters that KubeRay does not scale because it waits for missing or stuck Pods.

KubeRay does not scale a group while a Pod that it created is missing in its cache, or a Pod that it deleted is still
there (KubeRay ``ray-operator/controllers/ray/expectations/scale_expectations.go``). It logs this at info level, tries
again only at the next event or resync, and has no metric for it.
"""

import enum
import math
from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.knowledge.defaults import EXPECTATION_CREATE_TIMEOUT_SECONDS
from advisor.sources.kubernetes.kinds import GROUP_LABEL, ObservedObject

_TERMINATING_SECONDS: Final = 60.0
"""Time after which a terminating Pod is stuck: twice the default grace period."""
_FORGET_SECONDS: Final = 660.0
"""Time after which a log line is outdated: two resyncs."""
# A Pod's event comes at about the time of its log line, but the line may be read later.
_SKEW_SECONDS: Final = 5.0
_READ_LATE_SECONDS: Final = 120.0
_HEAD: Final = "head"


class BlockReason(enum.StrEnum):
    """Why a RayCluster is not scaled; if several apply, the first counts.

    Attributes:
        STUCK_TERMINATING: a deleted Pod does not terminate.
        CREATE_NOT_SEEN: a Pod created according to the log has not appeared.
        NOT_SATISFIED: the log reports a skipped group, for an unknown reason.
    """

    STUCK_TERMINATING = "stuck_terminating"
    CREATE_NOT_SEEN = "create_not_seen"
    NOT_SATISFIED = "not_satisfied"


class _Members(NamedTuple):
    """A digest of the names of a group's Pods, and when it last changed."""

    group: str
    digest: int
    changed: float


class _Skipped(NamedTuple):
    """First and last time at which the log reported a skipped group."""

    group: str
    since: float
    last: float


class PodExpectations:
    """Compares what the log says of one RayCluster with its cached Pods.

    Times are Unix seconds. Tuples cost no memory while empty, which they are for most keys.
    """

    __slots__ = ("_appeared", "_cause", "_creates", "_members", "_skipped")

    def __init__(self) -> None:
        self._creates: tuple[float, ...] = ()
        self._appeared: tuple[tuple[str, float], ...] = ()
        self._members: tuple[_Members, ...] = ()
        self._skipped: tuple[_Skipped, ...] = ()
        self._cause: BlockReason | None = None

    @property
    def has_creates(self) -> bool:
        """Whether the log reported Pods that the operator may still wait for."""
        return bool(self._creates)

    def add_created_pod(self, time: float) -> None:
        """Note a log line about a created Pod."""
        self._creates += (time,)

    def forget_creates(self) -> None:
        """Stop waiting for the created Pods."""
        self._creates = ()
        if self._cause is BlockReason.CREATE_NOT_SEEN:
            self._cause = None

    def add_skipped_group(self, time: float, group: str) -> None:
        """Note a log line about a skipped group, unless its Pods have changed since."""
        if any(member.group == group and member.changed > time for member in self._members):
            return
        current = self._list_skipped(time)
        since = next((skip.since for skip in current if skip.group == group), time)
        self._skipped = (*(skip for skip in current if skip.group != group), _Skipped(group, since, time))

    def add_success(self, began: float) -> None:
        """Note a successful reconcile of KubeRay: it waits only for groups that it skipped."""
        self._skipped = tuple(skip for skip in self._skipped if skip.last >= began)
        if not self._skipped:
            self._creates = tuple(time for time in self._creates if time >= began)

    def reconcile(self, now: float, pods: Sequence[ObservedObject]) -> float:
        """Find what blocks the key; return when that can change by itself, infinity for never."""
        self._note_members(now, pods)
        self._note_appeared(now, pods)
        self._creates = tuple(time for time in self._creates if now < time + _FORGET_SECONDS)
        deleted = min((pod.deleting_since for pod in pods if pod.deleting_since is not None), default=math.inf)
        unseen = self._find_unseen()
        due = {
            BlockReason.STUCK_TERMINATING: deleted + _TERMINATING_SECONDS,
            BlockReason.CREATE_NOT_SEEN: unseen + EXPECTATION_CREATE_TIMEOUT_SECONDS,
        }
        self._cause = next((reason for reason, time in due.items() if time <= now), None)
        outdated = max((time + _READ_LATE_SECONDS for _, time in self._appeared), default=math.inf)
        return min(time for time in (*due.values(), unseen + _FORGET_SECONDS, outdated) if time > now)

    def get_reason(self, now: float) -> BlockReason | None:
        """Return why the key is blocked; skipped groups are known by the log alone."""
        if self._cause is None and any(
            now - skip.since > EXPECTATION_CREATE_TIMEOUT_SECONDS for skip in self._list_skipped(now)
        ):
            return BlockReason.NOT_SATISFIED
        return self._cause

    def has_skipped_groups(self, now: float) -> bool:
        """Return whether a group is skipped, however briefly."""
        return bool(self._list_skipped(now))

    def _list_skipped(self, now: float) -> list[_Skipped]:
        return [skip for skip in self._skipped if now - skip.last <= _FORGET_SECONDS]

    def _note_members(self, now: float, pods: Sequence[ObservedObject]) -> None:
        """Unblock the groups in which a Pod came or went: it may be the expected one."""
        before = {member.group: member for member in self._members}
        digests = {
            member.group: 0 for member in self._members if member.digest or now - member.changed < _READ_LATE_SECONDS
        }
        for pod in pods:
            # The head's label differs from its group's name in the log.
            group = _HEAD if pod.node_type == _HEAD else pod.labels.get(GROUP_LABEL, "")
            digests[group] = digests.get(group, 0) ^ hash(pod.name)
        changed = {group for group, digest in digests.items() if group not in before or before[group].digest != digest}
        self._members = tuple(
            _Members(group, digest, now) if group in changed else before[group] for group, digest in digests.items()
        )
        self._skipped = tuple(skip for skip in self._skipped if skip.group not in changed)

    def _note_appeared(self, now: float, pods: Sequence[ObservedObject]) -> None:
        """Remember new Pods, even after their deletion, while a log line can refer to them."""
        oldest = min(now - _READ_LATE_SECONDS, min(self._creates, default=now) - _SKEW_SECONDS)
        cached = {
            pod.name: min(now, pod.created + EXPECTATION_CREATE_TIMEOUT_SECONDS)
            for pod in pods
            if pod.created is not None
        }
        self._appeared = tuple(entry for entry in (cached | dict(self._appeared)).items() if entry[1] > oldest)

    def _find_unseen(self) -> float:
        """Return the time of the first created Pod that did not appear, else infinity."""
        appeared = iter(sorted(time for _, time in self._appeared))
        for created in self._creates:
            if not any(time >= created - _SKEW_SECONDS for time in appeared):
                return created
        return math.inf
