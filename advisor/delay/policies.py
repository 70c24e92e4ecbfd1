"""When the refusals of an admission policy are the platform's incident, and not the mistakes of teams.

A policy that refuses a wrong Pod works as intended. It stops the platform if nothing gets through it: either several
teams are refused, or the only active team is refused Pods that it was allowed before. The advisor cannot read policies,
so one counts as cluster-wide while no other namespace gets a Pod. Times are Unix seconds.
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

_SEVERAL: Final = 2
_ONE_TEAM_SECONDS: Final = 120.0
"""One namespace is weaker evidence than two, so its refusals also have to last."""
_MAX_TEMPLATES: Final = 4096


class PolicyOutages:
    """Remembers which Pod templates were admitted; ``served_at`` has the last success of each step for any object."""

    def __init__(self, families: Families, served_at: Mapping[OperatorStep, float]) -> None:
        self._families = families
        self._served_at = served_at
        self._admitted_at: dict[object, float] = {}  # by template, the least recently used first
        self._latest_pods: dict[str, float] = {}  # of the last two namespaces that got one

    def note_pods(self, change: ObjectChange) -> None:
        """Note the templates of the newest Pods, given a RayCluster or one of its Pods."""
        cluster = self._families.get_cluster(change)
        if (latest := cluster.latest) is None:
            return
        edited_at = 0.0 if latest.generation == 1 else get_spec_time(latest) or 0.0
        for template, _, pods in _list_templates(latest, cluster):
            created_at = next(reversed(pods.created.values()), -math.inf)
            if created_at >= edited_at:
                self._admitted_at[template] = max(created_at, self._admitted_at.pop(template, created_at))
            self._latest_pods[latest.namespace] = max(created_at, self._latest_pods.get(latest.namespace, created_at))
        while len(self._admitted_at) > _MAX_TEMPLATES:
            del self._admitted_at[next(iter(self._admitted_at))]
        if len(self._latest_pods) > _SEVERAL:
            del self._latest_pods[min(self._latest_pods, key=self._latest_pods.__getitem__)]

    def select_stopped(self, waits: Iterable[Wait], now: float) -> set[Wait]:
        """Return the waits for a policy that stops the platform."""
        groups: dict[tuple[OperatorStep, str], list[Wait]] = {}
        for wait in waits:
            for policy in () if wait.attribution is None else wait.attribution.policies:
                groups.setdefault((wait.owed.step, policy), []).append(wait)
        return {
            wait
            for group in groups.values()
            for wait in (*self._select_of_several_teams(group), *self._select_admitted_before(group, now))
        }

    def is_left_behind(self, wait: Wait, now: float) -> bool:
        """Whether a step succeeds for others again, and this object has had its retry since."""
        served_at = self._served_at.get(wait.owed.step, -math.inf)
        if wait.attribution is None or served_at < wait.since:
            return False
        failed_at = wait.attribution.last_at or wait.attribution.first_at
        return failed_at is None or failed_at > served_at or now > failed_at + MAX_BACKOFF_SECONDS + SETTLE_SECONDS

    def _select_of_several_teams(self, waits: Sequence[Wait]) -> list[Wait]:
        unserved = [wait for wait in waits if _get_begin(wait) > self._served_at.get(wait.owed.step, -math.inf)]
        return unserved if len({wait.owed.actor.namespace for wait in unserved}) >= _SEVERAL else []

    def _select_admitted_before(self, waits: Sequence[Wait], now: float) -> list[Wait]:
        unchanged = list(filter(self._was_admitted_before, waits))
        has_lasted = any(now - _get_begin(wait) >= _ONE_TEAM_SECONDS for wait in unchanged)
        return unchanged if has_lasted and len({wait.owed.actor.id for wait in unchanged}) >= _SEVERAL else []

    def _was_admitted_before(self, wait: Wait) -> bool:
        """Whether the missing Pods were admitted before a wait, and since then neither they nor another team's."""
        if wait.owed.step is not OperatorStep.CREATE_PODS:
            return False
        actor = wait.owed.actor
        groups = _list_templates(actor, self._families.get_cluster(actor))
        own = [self._admitted_at.get(key, math.inf) for key, spec, pods in groups if len(pods.created) < spec.pods]
        others = (time for namespace, time in self._latest_pods.items() if namespace != actor.namespace)
        return bool(own) and max((*own, *others)) <= _get_begin(wait)


def _get_begin(wait: Wait) -> float:
    return min(wait.since, wait.changed_at)


def _list_templates(latest: ObjectChange, cluster: Cluster) -> Iterator[tuple[object, NodeGroup, PodGroup]]:
    """Yield template, spec and Pods of each group. In older recordings, only its resources identify a template."""
    details = get_details(latest)
    for place, spec in enumerate(details.scaling.groups if details.scaling else ()):
        name = spec.name if place else HEAD_GROUP
        template = (latest.namespace, name, details.template_digests[place : place + 1] or spec.resources)
        yield template, spec, cluster.groups.get(name) or PodGroup()
