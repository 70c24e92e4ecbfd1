"""Warning Events and the Normal ones that state a cause, kept as statements about the objects that they name."""

import re
import threading
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

from msgspec import structs

from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, ReasonKind, Statement
from advisor.reasons.component import Stage
from advisor.reasons.matching import is_notable, match_statement
from advisor.sources.kubernetes.kinds import ObservedObject, get_cluster_key
from advisor.sources.kubernetes.objects.event_receiver import EventReceiver

_MAX_OBJECTS: Final = 10_000
_MAX_STATEMENTS: Final = 4
"""Of each type, Warning and Normal, for one object."""
_MAX_SIBLINGS: Final = 1000
"""Pods of one group. A loop makes new ones without end, which must not displace the Events of other objects."""
_MAX_PREFIX_CHARACTERS: Final = 50
_POD_GROUP: Final = "PodGroup"
_SUFFIX: Final = re.compile(r"(?:-raycluster)?-[a-z0-9]{5}$")
_HEAD: Final = re.compile(r"(.+)-head-[a-z0-9]{5}")


class WarningEvents(EventReceiver):
    """The latest Warning Events of the latest objects; a thread-safe `Receiver` of Events.

    Events of all Pods arrive, but only those of an observed object are returned. Submitter Pods have no Ray label, so
    their Events and those of their Job are assigned to the RayJob that has the Job's name. Those about a head's
    removal also go to its RayCluster, since they outlive the Pod, and a PodGroup's go to its pending Pods.

    Args:
        on_event: called with the Unix time, and the kind and key of an object that may have a new statement.
    """

    def __init__(self, on_event: Callable[[float, str, str], None] = lambda _time, _kind, _key: None) -> None:
        super().__init__("reasons are known by the status of objects only")
        self._on_event = on_event
        self._lock = threading.Lock()
        self._statements: dict[tuple[str, str], tuple[Statement, ...]] = {}
        self._siblings: dict[str, list[str]] = {}  # the keys of Pods without and with their suffix, the oldest first

    def get_statements(self, observed: ObservedObject) -> tuple[Statement, ...]:
        """Return the Events of an object, without those of an earlier object with the same name."""
        if not self._statements:
            return ()
        kind = "Pod" if observed.kind == OPERATOR_KIND else observed.kind
        statements = self._statements.get((kind, observed.key), ())
        if kind == "Pod" and observed.phase == "Pending" and (cluster := get_cluster_key(observed)):
            # A RayJob's PodGroup has the RayJob's name, and its RayCluster has that with a suffix.
            keys = (cluster, _SUFFIX.sub("", cluster))
            statements += next(filter(None, (self._statements.get((_POD_GROUP, key)) for key in keys)), ())
        return tuple(statement for statement in statements if (statement.at or 0.0) >= (observed.created or 0.0))

    def _get_time(self, event: ObservedObject) -> float:
        return event.statements[0].at or 0.0

    def _add(self, time: float, event: ObservedObject) -> None:
        (involved,), (statement,) = event.owners, event.statements
        is_observed = involved.kind in RAY_KINDS or involved.kind == "Pod"
        if not (is_observed or involved.kind in ("Job", _POD_GROUP)) or not is_notable(statement):
            return
        subjects = [(involved.kind, involved.name, statement)] if is_observed else []
        if involved.kind not in RAY_KINDS:
            assigned = structs.replace(statement, subject=f"{involved.kind}/{involved.name}")
            subjects += [(kind, name, assigned) for kind, name in _list_owners(involved.kind, involved.name, statement)]
        for kind, name, kept in subjects:
            key = f"{event.namespace}/{name}"
            if self._keep((kind, key), kept):
                self._on_event(time, kind, key)
                if kind == "Pod":
                    self._on_event(time, OPERATOR_KIND, key)

    def _keep(self, subject: tuple[str, str], statement: Statement) -> bool:
        """Replace an earlier occurrence of the same Event; return whether anything changed."""
        with self._lock:
            known = self._statements.pop(subject, ())
            others = [other for other in known if not _is_same(other, statement)]
            alike = [other for other in others if other.is_normal == statement.is_normal]
            if len(alike) >= _MAX_STATEMENTS:
                others.remove(alike[0])
            self._statements[subject] = (*others, statement)
            if subject[0] == "Pod" and not known:
                siblings = self._siblings.setdefault(_SUFFIX.sub("", subject[1]), [])
                siblings.append(subject[1])
                if len(siblings) > _MAX_SIBLINGS:
                    self._drop("Pod", siblings[0])
            if len(self._statements) > 2 * _MAX_OBJECTS:  # a Pod's Event has two subjects
                self._drop(*next(iter(self._statements)))
        return statement not in known

    def _drop(self, kind: str, key: str) -> None:
        del self._statements[kind, key]
        if kind == "Pod":
            group = _SUFFIX.sub("", key)
            self._siblings[group].remove(key)
            if not self._siblings[group]:
                del self._siblings[group]


def group_cluster_events(
    objects: Collection[ObservedObject], events: Iterable[ObservedObject]
) -> dict[str, list[Statement]]:
    """Return all Events of each RayCluster of one namespace and of its Pods that are gone, in order, by its name."""
    clusters = {obj.name: obj for obj in objects if obj.kind == "RayCluster"}
    by_prefix = {prefix: cluster for cluster in clusters.values() for prefix in _list_pod_prefixes(cluster)}
    existing = {obj.name for obj in objects if obj.kind == "Pod"}
    grouped: dict[str, list[Statement]] = {}
    for event in sorted(events, key=lambda event: event.statements[0].at or 0.0):
        (involved,), (statement,) = event.owners, event.statements
        cluster = clusters.get(involved.name) if involved.kind == "RayCluster" else None
        if involved.kind == "Pod" and involved.name not in existing:
            cluster = by_prefix.get(_SUFFIX.sub("", involved.name))
            statement = structs.replace(statement, subject=f"Pod/{involved.name}")
        if cluster is not None and (statement.at or 0.0) >= (cluster.created or 0.0):
            grouped.setdefault(cluster.name, []).append(statement)
    return grouped


def _list_pod_prefixes(cluster: ObservedObject) -> Iterator[str]:
    """Yield how the names of a RayCluster's Pods begin (ray-project/kuberay, utils.PodName)."""
    yield f"{cluster.name[:_MAX_PREFIX_CHARACTERS]}-head"
    for group in cluster.details.scaling.groups[1:] if cluster.details and cluster.details.scaling else ():
        yield f"{cluster.name}-{group.name}"[:_MAX_PREFIX_CHARACTERS].lower() + "-worker"


def list_claim_events(
    pod: ObservedObject, claims: Collection[str], events: Iterable[ObservedObject]
) -> Iterator[Statement]:
    """Yield the Warning Events of a pending Pod's claims, unless the Pod states that it waits for something else."""
    if not claims or pod.phase != "Pending":
        return
    matches = filter(None, map(match_statement, pod.statements))
    if any(match.kind is not ReasonKind.VOLUME_FAILED for match in matches):
        return
    for event in events:
        (involved,), (statement,) = event.owners, event.statements
        if involved.kind == "PersistentVolumeClaim" and involved.name in claims and not statement.is_normal:
            yield structs.replace(statement, subject=f"{involved.kind}/{involved.name}")


def _is_same(one: Statement, other: Statement) -> bool:
    """Whether two Events are one; the same removal of another Pod is a further loss."""
    is_other_head = one.subject != other.subject and _HEAD.fullmatch(one.subject) is not None
    return one.message == other.message and not is_other_head


def _list_owners(kind: str, name: str, statement: Statement) -> Iterator[tuple[str, str]]:
    """Yield kind and name of the Ray objects that a Job's or a Pod's Event may be about, or a PodGroup's key."""
    if kind == _POD_GROUP:  # Volcano's, which KubeRay calls ray-NAME-pg
        yield kind, name.removeprefix("ray-").removesuffix("-pg")
        return
    yield "RayJob", name if kind == "Job" else name.rpartition("-")[0]
    head = _HEAD.fullmatch(name)
    if head and (match := match_statement(statement)) and match.stage is Stage.REMOVAL:
        yield "RayCluster", head[1]
