"""Joins the views and Events of each pasted object, on one clock."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, ObjectId, Statement, StatementSource
from advisor.reasons.holds import drop_superseded
from advisor.reasons.matching import is_understood
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.event_statements import list_event_statements
from advisor.sources.pastes.kubectl.parts import PastedEvent, PastedObject, make_change
from advisor.sources.pastes.relations import Relations

_ORDER: Final = ("RayService", "RayJob", "RayCluster")
"""Owners come before their objects, as in a recording."""
_AGE_ERROR_SECONDS: Final = 60.0
"""kubectl cuts ages from ten minutes on to whole minutes."""
_MAX_GANGS: Final = 100
_MAX_GANG_PODS: Final = 100
_CLAIM: Final = "PersistentVolumeClaim"
_UNBOUND: Final = "unbound immediate PersistentVolumeClaims"
_FROM_EITHER_VIEW: Final = ("is_operator", "is_scheduled", "has_started", "has_status", "memory_limit_bytes")


@dataclass(slots=True)
class PastedState:
    """The objects of all pastes at the Unix time ``now``, which is estimated."""

    now: float
    changes: list[ObjectChange] = field(default_factory=list)
    dates: set[float] = field(default_factory=set)  # times of statements whose age is unknown
    unknown: list[str] = field(default_factory=list)  # conditions and Normal Events of Ray objects, in words
    unrelated: list[ObjectChange] = field(default_factory=list)  # listed beside Ray's objects
    operator_memory_limit_bytes: float | None = None


def make_snapshot(
    views: Sequence[PastedObject], events: Sequence[PastedEvent], saved_at: float, operator_pod: str | None = None
) -> PastedState:
    """Return the objects as a list from the API server would show them; without dates, ages count from ``saved_at``.

    ``operator_pod`` is the name of the operator's Pod, if that is not KubeRay's.
    """
    latest = max(filter(None, _list_dates(views, events)), default=0.0)
    printed = max(_list_print_times(views, events), default=0.0)
    # A second later, so that a statement without a time is not taken for one of the latest date.
    now = max(latest + 1.0, printed) if latest else saved_at
    snapshot = PastedState(now)
    if not printed or printed < latest - _AGE_ERROR_SECONDS:
        snapshot.dates = set(filter(None, _list_dates(views, events)))
    merged = _merge([_shift_view(view, now) for view in views], [_shift_event(event, now) for event in events], now)
    snapshot.unknown = list(dict.fromkeys(_list_unknown(views, events)))
    relations = Relations(merged)
    for pasted in relations.list_linked():
        change = pasted.change
        if not relations.is_related(pasted):
            snapshot.unrelated.append(change)
            continue
        if change.kind in ("Pod", "Deployment", "ReplicaSet") and (
            pasted.is_operator or names.is_operator(change.name) or change.name == operator_pod
        ):
            change = msgspec.structs.replace(
                change, kind=OPERATOR_KIND, name=change.name if change.kind == "Pod" else ""
            )
            snapshot.operator_memory_limit_bytes = pasted.memory_limit_bytes or snapshot.operator_memory_limit_bytes
        statements = (*change.statements, *_list_unreadiness(pasted))
        snapshot.changes.append(msgspec.structs.replace(change, t=now, pod_start=None, statements=statements))
    snapshot.changes.sort(key=lambda change: _ORDER.index(change.kind) if change.kind in _ORDER else len(_ORDER))
    return snapshot


def _list_unknown(views: Sequence[PastedObject], events: Sequence[PastedEvent]) -> Iterator[str]:
    yield from (name for view in views if view.change.details for name in view.change.details.unknown)
    normal = {event.reason: event for event in events if event.subject.kind in RAY_KINDS and not event.is_warning}
    for reason, event in normal.items():
        if not is_understood(Statement(source=StatementSource.EVENT, reason=reason, message=event.message)):
            yield f"event {reason}"


def _list_dates(views: Sequence[PastedObject], events: Sequence[PastedEvent]) -> Iterator[float | None]:
    for view in views:
        if not view.has_ages:
            yield from (view.latest, view.change.created_at)
            yield from (time for statement in view.change.statements for time in (statement.since, statement.at))
    yield from (time for event in events if not event.has_ages for time in (event.first, event.last))


def _list_print_times(views: Sequence[PastedObject], events: Sequence[PastedEvent]) -> Iterator[float]:
    """Yield lower bounds of when the paste was printed: an object's creation, plus its age or that of an Event."""
    created = {(view.subject.kind, view.subject.name): view.change.created_at for view in views if not view.has_ages}
    ages = [(view.subject, view.change.created_at) for view in views if view.has_ages]
    ages += [(event.subject, event.first or event.last) for event in events if event.has_ages]
    for subject, age in ages:
        if (start := created.get((subject.kind, subject.name))) and age is not None:
            yield start - age


def _shift(age: float | None, now: float) -> float | None:
    return None if age is None else now + age


def _shift_view(view: PastedObject, now: float) -> PastedObject:
    if not view.has_ages:
        return view
    statements = tuple(
        msgspec.structs.replace(statement, since=_shift(statement.since, now), at=_shift(statement.at, now))
        for statement in view.change.statements
    )
    return view.with_fields(statements=statements, created_at=_shift(view.change.created_at, now))


def _shift_event(event: PastedEvent, now: float) -> PastedEvent:
    if event.has_ages:
        event = replace(event, first=_shift(event.first, now), last=_shift(event.last, now))
    return replace(event, last=event.last or now)


def _merge(views: Sequence[PastedObject], events: Sequence[PastedEvent], now: float) -> dict[ObjectId, PastedObject]:
    """Return one view of each object, with its Events as statements."""
    subjects = [*(view.subject for view in views), *(event.subject for event in events)]
    identities = _identify(subjects, {view.subject for view in views if _has_own_trouble(view.change)})
    merged: dict[ObjectId, PastedObject] = {}
    for view in views:
        subject = identities[view.subject]
        named = view.with_fields(**subject._asdict())
        merged[subject] = _join(merged[subject], named) if subject in merged else named
    by_subject: dict[ObjectId, list[PastedEvent]] = {}
    for event in events:
        by_subject.setdefault(identities[event.subject], []).append(event)
    for group in [subject for subject in by_subject if subject.kind == "PodGroup"][:_MAX_GANGS]:
        pods = _list_gang(group, merged)
        of_group = by_subject.pop(group) if pods else []
        for pod in pods:
            by_subject.setdefault(pod, []).extend(of_group)
    _give_claim_events_to_pods(by_subject, merged)
    for subject, own in by_subject.items():
        change = make_change(subject)
        pasted = merged.get(subject) or PastedObject(change=change, is_listed=own[0].is_listed, has_status=False)
        statements = (*list_event_statements(own, pasted, now), *pasted.change.statements)
        statements = drop_superseded(
            msgspec.structs.replace(pasted.change, t=now, pod_start=None, statements=statements)
        )
        merged[subject] = pasted.with_fields(statements=statements)
    return merged


def _give_claim_events_to_pods(events: dict[ObjectId, list[PastedEvent]], merged: dict[ObjectId, PastedObject]) -> None:
    """Move the Events of the only claim that has Warnings to the Pods that wait for a claim without naming it."""
    warned = [subject for subject, own in events.items() if any(event.is_warning for event in own)]
    claims = [subject for subject in warned if subject.kind == _CLAIM]
    if len(claims) != 1:
        return
    messages = [(subject, event.message) for subject in warned for event in events[subject]]
    messages += [(subject, stated.message) for subject, view in merged.items() for stated in view.change.statements]
    waiting = (subject for subject, message in messages if subject.kind == "Pod" and _UNBOUND in message)
    pods = [pod for pod in dict.fromkeys(waiting) if pod.namespace == claims[0].namespace][:_MAX_GANG_PODS]
    of_claim = events.pop(claims[0]) if pods else []
    for pod in pods:
        events.setdefault(pod, []).extend(of_claim)


def _list_gang(subject: ObjectId, merged: dict[ObjectId, PastedObject]) -> list[ObjectId]:
    """Return the unscheduled Pods of Volcano's PodGroup, which KubeRay calls ray-NAME-pg; its Events are theirs."""
    if not subject.name.endswith("-pg"):
        return []
    prefix = subject.name.removeprefix("ray-").removesuffix("pg")
    pods = (other for other in merged if other.kind == "Pod" and other.namespace == subject.namespace)
    return [pod for pod in pods if pod.name.startswith(prefix) and not merged[pod].is_scheduled][:_MAX_GANG_PODS]


def _identify(subjects: Sequence[ObjectId], troubled: set[ObjectId]) -> dict[ObjectId, ObjectId]:
    """Complete each subject by the others. A part without a name is about the only object of its kind in trouble."""
    namespaces = {(subject.kind, subject.name): subject.namespace for subject in subjects if subject.namespace}
    common = next(iter(namespaces.values())) if len(set(namespaces.values())) == 1 else ""
    identities = {}
    for subject in set(subjects):
        alike = [] if subject.name else [other for other in troubled if other.kind == subject.kind and other.name]
        kind, namespace, name = alike[0] if len(alike) == 1 else subject
        identities[subject] = ObjectId(kind, namespace or namespaces.get((kind, name), common), name)
    return identities


def _has_own_trouble(change: ObjectChange) -> bool:
    """Whether an object states something, other than a worker that waits for its head."""
    return any(not statement.reason.startswith("Init:0") for statement in change.statements)


def _join(earlier: PastedObject, later: PastedObject) -> PastedObject:
    """Join two views. Of two rows the later counts, as in a watch; a description or document says more than a row."""
    if earlier.has_ages and later.has_ages:
        return later
    lead, other = (earlier, later) if later.has_ages else (later, earlier)
    fields = msgspec.structs.asdict(other.change)
    fields |= {name: value for name, value in msgspec.structs.asdict(lead.change).items() if value is not None}
    fields["statements"] = tuple(dict.fromkeys((*lead.change.statements, *other.change.statements)))
    either = {name: getattr(lead, name) or getattr(other, name) for name in _FROM_EITHER_VIEW}
    return PastedObject(change=ObjectChange(**fields), is_listed=lead.is_listed and other.is_listed, **either)


def _list_unreadiness(pasted: PastedObject) -> Iterator[Statement]:
    """Yield a NotReady statement for an unready RayCluster or Pod, since its status has none."""
    change, message = pasted.change, ""
    if change.kind == "RayCluster" and pasted.has_status and change.state not in ("ready", "suspended"):
        workers = f"; workers: {change.ready_workers or 0} of {change.desired}" if change.desired else ""
        is_shown = change.state or change.desired is not None or pasted.has_ages or change.statements
        message = f"the RayCluster is not ready{workers}" if is_shown else ""
    elif change.kind == "Pod" and not change.statements and change.phase in ("Pending", "Running", "Unknown"):
        is_unready = change.ready is False or change.phase == "Pending"
        message = f"the Pod is {'pending' if change.phase == 'Pending' else 'not ready'}" if is_unready else ""
    if message:
        yield Statement(source=StatementSource.STATUS, reason="NotReady", message=message, since=change.created_at)
