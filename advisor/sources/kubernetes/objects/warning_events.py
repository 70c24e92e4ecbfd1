"""Warning Events, kept as statements about the objects that they name."""

import threading
from collections.abc import Callable
from typing import Final

from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, Statement
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.kubernetes.objects.event_receiver import EventReceiver

_MAX_OBJECTS: Final = 10_000
_MAX_STATEMENTS: Final = 4
"""For one object."""


class WarningEvents(EventReceiver):
    """The latest Warning Events of the latest objects; a thread-safe `Receiver` of Events.

    Events of all Pods arrive, but only those of an observed object are returned. Submitter Pods have no Ray label, so
    their Events and those of their Job are assigned to the RayJob that has the Job's name.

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
        kind = "Pod" if observed.kind == OPERATOR_KIND else observed.kind
        statements = self._statements.get((kind, observed.key), ())
        return tuple(statement for statement in statements if (statement.at or 0.0) >= (observed.created or 0.0))

    def _get_time(self, event: ObservedObject) -> float:
        return event.statements[0].at or 0.0

    def _add(self, time: float, event: ObservedObject) -> None:
        (involved,), (statement,) = event.owners, event.statements
        subjects = [(involved.kind, involved.name)] if involved.kind in RAY_KINDS or involved.kind == "Pod" else []
        if involved.kind == "Job":
            subjects.append(("RayJob", involved.name))
        elif involved.kind == "Pod":
            subjects.append(("RayJob", involved.name.rpartition("-")[0]))
        for kind, name in subjects:
            key = f"{event.namespace}/{name}"
            if self._keep((kind, key), statement):
                self._on_event(time, kind, key)
                if kind == "Pod":
                    self._on_event(time, OPERATOR_KIND, key)

    def _keep(self, subject: tuple[str, str], statement: Statement) -> bool:
        """Replace an earlier occurrence of the same Event; return whether anything changed."""
        with self._lock:
            known = self._statements.pop(subject, ())
            others = [other for other in known if other.message != statement.message]
            self._statements[subject] = (*others, statement)[-_MAX_STATEMENTS:]
            if len(self._statements) > 2 * _MAX_OBJECTS:  # a Pod's Event has two subjects
                del self._statements[next(iter(self._statements))]
        return statement not in known
