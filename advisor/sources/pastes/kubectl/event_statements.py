"""The statements in an object's pasted Events, without those that later Events or its status show to be over."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from advisor.knowledge.reason_patterns import match_statement
from advisor.model.reason import ReasonKind as Kind
from advisor.model.reason import Statement, StatementSource
from advisor.sources.kubernetes.objects.statuses import cut_message
from advisor.sources.pastes.kubectl.parts import PastedEvent, PastedObject

_CONTAINER_EVENTS: Final = frozenset({"Pulling", "Pulled", "Created", "Started"})
_SCHEDULED: Final = frozenset({"Scheduled", "Admitted", "Resumed", "CreatedRayCluster", *_CONTAINER_EVENTS})
_ENDED_BY: Final = {
    Kind.QUEUED: _SCHEDULED,
    Kind.UNSCHEDULABLE: _SCHEDULED,
    Kind.VOLUME_FAILED: frozenset({"ProvisioningSucceeded", *_CONTAINER_EVENTS}),
    Kind.SANDBOX_FAILED: _CONTAINER_EVENTS,
}
"""Reasons of Events that show a step to have succeeded, if they are not older than its failure."""
_BACK_OFF: Final = re.compile(
    r"Back-off (?:restarting failed container(?: (?P<container>\S+) in pod)?|(?P<pull>pulling))"
)
_PROBE_SECONDS: Final = 60.0
"""Ray's readiness probe fails for less than that while it starts."""


def list_event_statements(events: Sequence[PastedEvent], pasted: PastedObject, now: float) -> Iterator[Statement]:
    """Yield the statements of an object's Events, the latest first."""
    if pasted.change.kind == "Pod" and pasted.change.ready:
        return
    ordered = sorted(events, key=_get_time)
    successes = {event.reason: event for event in ordered if not event.is_warning}
    for event in reversed(ordered):
        statement = _make_statement(event, successes.get("Started"))
        match = match_statement(statement)
        if match is None:
            yield statement
        # Before 1.1, KubeRay reported the errors of a RayService as normal Events.
        elif (event.is_warning or match.is_known) and not _is_over(event, match.kind, successes, pasted, now):
            yield statement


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
    source = StatementSource.EVENT
    return Statement(source=source, reason=event.reason, message=message, since=since, at=event.last, count=event.count)


def _is_over(
    event: PastedEvent, kind: Kind, successes: dict[str, PastedEvent], pasted: PastedObject, now: float
) -> bool:
    later = {reason for reason, success in successes.items() if _get_time(success) > _get_time(event)}
    not_earlier = {reason for reason, success in successes.items() if _get_time(success) >= _get_time(event)}
    if kind in _ENDED_BY:
        is_scheduling = _ENDED_BY[kind] is _SCHEDULED or event.reason == "FailedScheduling"
        has_passed = pasted.is_scheduled if is_scheduling else pasted.has_started
        is_admitted = pasted.change.kind == "RayJob" and pasted.change.state not in (None, "Suspended")
        is_bound = is_scheduling and pasted.change.kind == "Pod" and bool(_SCHEDULED & successes.keys())
        return has_passed or is_admitted or is_bound or bool(_ENDED_BY[kind] & not_earlier)
    if kind in (Kind.IMAGE_PULL_FAILED, Kind.CONTAINER_CONFIG):
        return "Started" in later
    if kind is Kind.PROBE_FAILS and not pasted.has_status and now - _get_time(event) > _PROBE_SECONDS:
        first = event.first or (successes["Started"].last if "Started" in successes else None)
        return first is not None and _get_time(event) - first < _PROBE_SECONDS
    return event.reason.replace("FailedToCreate", "Created").replace("FailedCreate", "SuccessfulCreate") in later
