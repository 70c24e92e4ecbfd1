"""The statements in an object's pasted Events."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import structs

from advisor.model.reason import Statement, StatementSource
from advisor.sources.kubernetes.objects.statuses import cut_message
from advisor.sources.pastes.kubectl.parts import PastedEvent, PastedObject

_MAX_EVENTS: Final = 100
"""For one object: the judge compares each with all others."""
_BACK_OFF: Final = re.compile(
    r"Back-off (?:restarting failed container(?: (?P<container>\S+) in pod)?|(?P<pull>pulling))"
)


def list_event_statements(events: Sequence[PastedEvent], pasted: PastedObject, now: float) -> Iterator[Statement]:
    """Yield an object's Events, the latest first; before them the steps that its status shows, as Normal Events."""
    if pasted.change.kind == "Pod" and pasted.change.ready:
        return
    for reason, is_shown in (("Scheduled", pasted.is_scheduled), ("Created", pasted.has_started)):
        if is_shown:
            yield Statement(source=StatementSource.EVENT, reason=reason, at=now, is_normal=True)
    ordered = sorted(events, key=_get_time)[-_MAX_EVENTS:]
    started = next((event for event in reversed(ordered) if event.reason == "Started"), None)
    for event in reversed(ordered):
        statement, (kind, _, name) = _make_statement(event, started), event.subject
        is_of_other = kind in ("PodGroup", "PersistentVolumeClaim") and pasted.change.kind == "Pod"
        yield structs.replace(statement, subject=f"{kind}/{name}") if is_of_other else statement


def _get_time(event: PastedEvent) -> float:
    return event.last or 0.0


def _make_statement(event: PastedEvent, started: PastedEvent | None) -> Statement:
    message = cut_message(event.message)
    if back_off := _BACK_OFF.match(message):
        # The kubelet's Event for a container's state, which the paste may not have.
        reason = "ImagePullBackOff" if back_off["pull"] else "CrashLoopBackOff"
        source, about = StatementSource.CONTAINER, back_off["container"] or ""
        return Statement(
            source=source, about=about, reason=reason, message=message, since=event.first, count=event.count
        )
    since = event.first
    if since is None and event.reason == "Unhealthy" and started is not None:
        since = started.last
    return Statement(
        source=StatementSource.EVENT,
        reason=event.reason,
        message=message,
        since=since,
        at=event.last,
        count=event.count,
        reporter=event.reporter,
        is_normal=not event.is_warning,
    )
