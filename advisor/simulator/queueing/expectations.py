"""Scale expectations: Pod changes that KubeRay waits to see in its cache.

KubeRay skips a group with an unmet expectation, without an error or a requeue: it tries again at the next event or
periodic reconcile. So a lost create costs up to 300 s, not 30 s, and a Pod that stays in Terminating blocks its group
as long. A restart drops all expectations (KubeRay ``ray-operator/controllers/ray/expectations/scale_expectations.go``).
"""

import enum
from collections.abc import Container, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from advisor.knowledge.defaults import EXPECTATION_CREATE_TIMEOUT_SECONDS
from advisor.simulator.queueing.types import to_ns

CREATE_TIMEOUT_NS = to_ns(EXPECTATION_CREATE_TIMEOUT_SECONDS)
HEAD_GROUP = ""


class ScaleAction(enum.StrEnum):
    """Whether a Pod was created or deleted."""

    CREATE = "create"
    DELETE = "delete"


@dataclass(frozen=True, slots=True)
class UnmetExpectation:
    """One expectation that blocks its group.

    Attributes:
        group: worker group; `HEAD_GROUP` for the head.
    """

    cluster: str
    group: str
    pod: str
    action: ScaleAction
    age_ns: int


class _Expected(NamedTuple):
    """The expected change of one Pod, and when it was recorded."""

    action: ScaleAction
    since_ns: int

    def is_met(self, now_ns: int, *, is_seen: bool) -> bool:
        """Whether the cache shows the change, or a create has timed out."""
        if self.action is ScaleAction.DELETE:
            return not is_seen
        return is_seen or now_ns - self.since_ns > CREATE_TIMEOUT_NS


class ScaleExpectations:
    """Expectations of all RayClusters of one operator.

    Clusters and Pods are identified by ``namespace/name``, times are in nanoseconds. A cache view contains the keys of
    the Pods in the operator's cache, such as an informer's cache.
    """

    def __init__(self) -> None:
        self._clusters: dict[str, dict[str, dict[str, _Expected]]] = {}

    def expect_create(self, now_ns: int, cluster: str, group: str, pod: str) -> None:
        """Expect a Pod that was just created, replacing its former expectation."""
        self._record(cluster, group, pod, _Expected(ScaleAction.CREATE, now_ns))

    def expect_delete(self, now_ns: int, cluster: str, group: str, pod: str) -> None:
        """Expect the deletion of a Pod, replacing its former expectation."""
        self._record(cluster, group, pod, _Expected(ScaleAction.DELETE, now_ns))

    def is_satisfied(self, now_ns: int, cluster: str, group: str, cache_view: Container[str]) -> bool:
        """Return whether all expectations of a group are met, and drop met ones.

        The check goes in the order of recording and ends at the first unmet expectation.
        """
        groups = self._clusters.get(cluster)
        expected = groups.get(group) if groups is not None else None
        if groups is None or expected is None:
            return True
        met: list[str] = []
        for pod, expectation in expected.items():
            if not expectation.is_met(now_ns, is_seen=pod in cache_view):
                break
            met.append(pod)
        for pod in met:
            del expected[pod]
        if expected:
            return False
        del groups[group]
        return True

    def forget_cluster(self, cluster: str) -> None:
        """Drop the expectations of a cluster that was deleted or lost all its Pods."""
        self._clusters.pop(cluster, None)

    def unmet(self, now_ns: int, cache_view: Container[str]) -> Iterator[UnmetExpectation]:
        """Return all unmet expectations, by cluster and group; drops nothing."""
        for cluster, groups in self._clusters.items():
            for group, expected in groups.items():
                for pod, expectation in expected.items():
                    if not expectation.is_met(now_ns, is_seen=pod in cache_view):
                        yield UnmetExpectation(cluster, group, pod, expectation.action, now_ns - expectation.since_ns)

    def _record(self, cluster: str, group: str, pod: str, expectation: _Expected) -> None:
        self._clusters.setdefault(cluster, {}).setdefault(group, {})[pod] = expectation
