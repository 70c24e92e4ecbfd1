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
            if len(self._statements) > 2 * _MAX_OBJECTS:  # a Pod's Event has two subjects
                del self._statements[next(iter(self._statements))]
        return statement not in known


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
