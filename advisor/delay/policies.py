"""Decides when the refusals of an admission policy are an outage of the platform, and not the mistakes of teams.

A policy that refuses one team's wrong Pod works as intended, and that wait is no operator delay. But a broken policy
can stop the whole platform, and that has to be an incident. The advisor cannot read policies, so it looks for two
patterns in the refusals of one policy:

- The policy refuses objects in at least `_MIN_REFUSED_NAMESPACES` namespaces, and the refused step has succeeded for no
  object since those waits began. Suppose that two namespaces are enough. One team's RayCluster waits for its Pods from
  10 s on, and another team's from 20 s on. If the same policy refuses both, that is an outage. If a third team got a
  Pod at 15 s, it is not.
- The policy refuses at least `_MIN_REFUSED_CLUSTERS` RayClusters whose Pod templates were admitted before, one of them
  has waited for `_MIN_ONE_TEAM_SECONDS`, and since their waits began, no Pod has been created from those templates or
  in another namespace. This covers a platform on which only one team is active.

All times are Unix seconds.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from advisor.delay.blame import Wait
from advisor.delay.families import Families
from advisor.delay.health import SETTLE_SECONDS
from advisor.delay.state import Cluster, PodGroup
from advisor.delay.steps.owed import OperatorStep, get_details, get_spec_time
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup
from advisor.model.inputs.source_data import ObjectChange

_MIN_REFUSED_NAMESPACES: Final = 2
"""A policy has an outage if it refuses the same operator step in at least this many namespaces, and that step has
succeeded for no object since those waits began."""
_MIN_REFUSED_CLUSTERS: Final = 2
"""Within a single namespace, an outage needs at least this many refused RayClusters whose Pod templates were admitted
before. One of them also has to have waited for `_MIN_ONE_TEAM_SECONDS`. And since their waits began, no Pod may have
been created from those templates or in another namespace."""
_MIN_ONE_TEAM_SECONDS: Final = 120.0
"""Refusals in one namespace are weaker evidence of an outage than refusals in two, so at least one of the refused
RayClusters also has to have waited this long."""
_MAX_TEMPLATES: Final = 4096
"""The number of admitted Pod templates that are remembered. The template that was noted longest ago is dropped, and
then counts as never admitted until it is noted again."""
_MAX_NAMESPACES: Final = 2
"""The time of the newest Pod is kept only for this many namespaces, those that got a Pod last. Two are enough to know,
for any namespace, when another namespace last got a Pod."""


class PolicyOutages:
    """Remembers which Pod templates were admitted, and selects the waits that belong to the outage of a policy.

    Args:
        families: the present Ray objects and their Pods.
        served_at: for each operator step, when it last succeeded for any object. The caller keeps this up to date.
    """

    def __init__(self, families: Families, served_at: Mapping[OperatorStep, float]) -> None:
        self._families = families
        self._served_at = served_at
        # When a Pod was last created from each template. The template that was noted longest ago comes first.
        self._admitted_at: dict[object, float] = {}
        self._newest_pod_at: dict[str, float] = {}  # by namespace

    def note_pods(self, change: ObjectChange) -> None:
        """Remember which Pod templates of a RayCluster were admitted, given the RayCluster or one of its Pods.

        A group's template counts as admitted if its newest Pod was created since the last edit of the spec. An older
        Pod may have come from another template. If the spec was never edited, any Pod counts. Nothing is noted for a
        Pod whose RayCluster has not been seen yet.
        """
        cluster = self._families.get_cluster(change)
        latest = cluster.latest
        if latest is None:
            return
        edited_at = 0.0
        if latest.generation != 1:
            edited_at = get_spec_time(latest) or 0.0
        for template, _, pods in _list_templates(latest, cluster):
            created_at = next(reversed(pods.created.values()), -math.inf)
            if created_at >= edited_at:
                # Removing the entry and adding it again moves the template to the end of the order.
                admitted_before_at = self._admitted_at.pop(template, created_at)
                self._admitted_at[template] = max(created_at, admitted_before_at)
            newest_before_at = self._newest_pod_at.get(latest.namespace, created_at)
            self._newest_pod_at[latest.namespace] = max(created_at, newest_before_at)

        while len(self._admitted_at) > _MAX_TEMPLATES:
            oldest_template = next(iter(self._admitted_at))
            del self._admitted_at[oldest_template]
        if len(self._newest_pod_at) > _MAX_NAMESPACES:
            oldest_namespace = min(self._newest_pod_at, key=self._newest_pod_at.__getitem__)
            del self._newest_pod_at[oldest_namespace]

    def select_stopped(self, waits: Iterable[Wait], now: float) -> set[Wait]:
        """Return the waits that are refused by an admission policy which stops the whole platform; usually none.

        A policy stops the platform if its refusals have one of the two patterns that this module's docstring describes.
        Only the waits that are a part of such a pattern are returned.

        Each policy and each operator step is judged by itself, so two teams that break two different policies are no
        outage.
        """
        waits_by_refusal: dict[tuple[OperatorStep, str], list[Wait]] = {}
        for wait in waits:
            if wait.attribution is None:
                continue
            for policy in wait.attribution.policies:
                waits_by_refusal.setdefault((wait.owed.step, policy), []).append(wait)
        stopped: set[Wait] = set()
        for refused_waits in waits_by_refusal.values():
            stopped.update(self._select_of_several_teams(refused_waits))
            stopped.update(self._select_admitted_before(refused_waits, now))
        return stopped

    def is_left_behind(self, wait: Wait, now: float) -> bool:
        """Whether an object is still refused although the outage of the policy is over, so that the fault is its own.

        The outage is over once the same step has succeeded for any object since the wait began. But this object may
        only be waiting for its retry, and that back-off still belongs to the outage. So the answer is True only if the
        object has failed again after that success, if more than `MAX_BACKOFF_SECONDS` (and `SETTLE_SECONDS` to see the
        result) have passed since its last failure, or if no time of a failure is known. While the outage lasts, the
        answer is always False.
        """
        served_at = self._served_at.get(wait.owed.step, -math.inf)
        if wait.attribution is None or served_at < wait.since:
            return False
        failed_at = wait.attribution.last_at or wait.attribution.first_at
        if failed_at is None:
            return True
        has_failed_again = failed_at > served_at
        is_retry_overdue = now > failed_at + MAX_BACKOFF_SECONDS + SETTLE_SECONDS
        return has_failed_again or is_retry_overdue

    def _select_of_several_teams(self, waits: Sequence[Wait]) -> list[Wait]:
        """Return the refused waits that began after their step last succeeded for any object.

        The result is empty unless those waits are in at least `_MIN_REFUSED_NAMESPACES` namespaces.
        """
        unserved = [wait for wait in waits if _get_begin(wait) > self._served_at.get(wait.owed.step, -math.inf)]
        namespaces = {wait.owed.actor.namespace for wait in unserved}
        return unserved if len(namespaces) >= _MIN_REFUSED_NAMESPACES else []

    def _select_admitted_before(self, waits: Sequence[Wait], now: float) -> list[Wait]:
        """Return the refused waits for Pods whose unchanged templates were admitted before.

        The result is empty unless those waits are of at least `_MIN_REFUSED_CLUSTERS` RayClusters, and one of them has
        lasted `_MIN_ONE_TEAM_SECONDS`.
        """
        admitted_before = [wait for wait in waits if self._was_admitted_before(wait)]
        has_lasted = any(now - _get_begin(wait) >= _MIN_ONE_TEAM_SECONDS for wait in admitted_before)
        cluster_ids = {wait.owed.actor.id for wait in admitted_before}
        return admitted_before if has_lasted and len(cluster_ids) >= _MIN_REFUSED_CLUSTERS else []

    def _was_admitted_before(self, wait: Wait) -> bool:
        """Whether the templates of all missing Pods were admitted before a wait began, and nothing got through since.

        The answer is False if a Pod has been created since the wait began, either from one of those templates or in
        another namespace. It is also False for any step other than the creation of Pods, if no group lacks a Pod, and
        if the data lacks the RayCluster's groups.
        """
        if wait.owed.step is not OperatorStep.CREATE_PODS:
            return False
        actor = wait.owed.actor
        admission_times = []
        for template, spec, pods in _list_templates(actor, self._families.get_cluster(actor)):
            if len(pods.created) < spec.pods:
                # A template that was never admitted gets an infinite time, which is not before any wait.
                admission_times.append(self._admitted_at.get(template, math.inf))
        if not admission_times:
            return False
        other_teams_times = [time for namespace, time in self._newest_pod_at.items() if namespace != actor.namespace]
        return max((*admission_times, *other_teams_times)) <= _get_begin(wait)


def _get_begin(wait: Wait) -> float:
    """Return the earliest time at which a wait is known to have existed: its begin, or the last change of its step."""
    return min(wait.since, wait.changed_at)


def _list_templates(latest: ObjectChange, cluster: Cluster) -> Iterator[tuple[object, NodeGroup, PodGroup]]:
    """Yield for each group of a RayCluster, the head first: a value that identifies its template, its spec, its Pods.

    Two RayClusters share a template if the namespace, the group's name and the digest of the Pod template are the same.
    Older recordings have no digests, so there the group's resources are compared instead. Nothing is yielded if the
    data lacks the RayCluster's groups.
    """
    details = get_details(latest)
    if details.scaling is None:
        return
    for index, spec in enumerate(details.scaling.groups):
        group_name = HEAD_GROUP if index == 0 else spec.name
        digest = details.template_digests[index : index + 1]  # empty if the data has no digest
        template = (latest.namespace, group_name, digest or spec.resources)
        yield template, spec, cluster.groups.get(group_name) or PodGroup()
