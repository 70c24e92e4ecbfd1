"""Compares a head's pasted Service with the pasted Pods.

A Service without endpoints has two possible causes. If the head is ready, the selector misses it. If the head is not
ready, the Service is only a consequence, and the head's own reason stands. Without the head, both remain possible.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.components.raycluster import HEAD_NOT_SELECTED, NO_ENDPOINTS
from advisor.reasons.matching import match_statement
from advisor.sources.kubernetes.objects.statuses import cut_message
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.parts import PastedObject, make_change
from advisor.sources.pastes.kubectl.services import HEAD_SERVICE_SUFFIX, HeadService
from advisor.sources.pastes.objects import PastedState


def add_head_services(snapshot: PastedState, services: Sequence[HeadService], views: Sequence[PastedObject]) -> None:
    """State the fault of each Service at its RayCluster and at the Pods that wait for it, or else by itself."""
    changes = snapshot.changes
    for service in _join(services):
        statement = _find_fault(service, changes, views)
        if statement is None:
            continue
        affected = [index for index, change in enumerate(changes) if _is_affected(change, service)]
        for index in affected:
            changes[index] = replace(changes[index], statements=(*changes[index].statements, statement))
        if not affected:
            subject = ObjectId("Service", service.namespace, service.name)
            changes.append(make_change(subject, snapshot.now, statements=(statement,)))


def _join(services: Sequence[HeadService]) -> Iterator[HeadService]:
    """Yield one view of each Service. It may have several EndpointSlices, and one with an address is enough."""
    namespaces = {service.name: service.namespace for service in services if service.namespace}
    by_name: dict[tuple[str, str], list[HeadService]] = {}
    for service in services:
        by_name.setdefault((service.namespace or namespaces.get(service.name, ""), service.name), []).append(service)
    for (namespace, name), own in by_name.items():
        shown = [view.has_endpoints for view in own if view.has_endpoints is not None]
        selector = max((view.selector for view in own), key=len)
        yield HeadService(namespace, name, any(shown) if shown else None, selector)


def _find_fault(
    service: HeadService, changes: Sequence[ObjectChange], views: Sequence[PastedObject]
) -> Statement | None:
    if service.has_endpoints:
        return None
    heads = [pod for pod in changes if pod.node_type == "head" and _is_for(service, pod.namespace, pod.cluster or "")]
    if len(heads) == 1 and (difference := _compare_labels(service, heads[0], views)):
        return _make_statement(HEAD_NOT_SELECTED, service, difference)
    if service.has_endpoints is None:
        return None
    if any(head.ready for head in heads):
        return _make_statement(HEAD_NOT_SELECTED, service, "has no endpoints, although the head Pod is ready")
    return None if heads else _make_statement(NO_ENDPOINTS, service, "has no endpoints")


def _compare_labels(service: HeadService, head: ObjectChange, views: Sequence[PastedObject]) -> str:
    """Name a label whose value is not the selector's; "" without one. A missing label may have been cut out."""
    own = (view for view in views if view.subject.name == head.name and view.subject.namespace in ("", head.namespace))
    labels = {key: value for view in own for key, value in view.labels.items()}
    for key, wanted in service.selector.items():
        if labels.get(key, wanted) != wanted:
            return f"selects {key}={wanted}, but the head Pod has {key}={labels[key]}"
    return ""


def _make_statement(reason: str, service: HeadService, text: str) -> Statement:
    message = cut_message(f"the Service {service.name} {text}")
    return Statement(source=StatementSource.STATUS, reason=reason, message=message)


def _is_for(service: HeadService, namespace: str, cluster: str) -> bool:
    """Whether a Service is for a RayCluster's head. A RayService or a RayJob has one under its own name, too."""
    if not _may_share_namespace(service, namespace):
        return False
    if selected := service.selector.get("ray.io/cluster"):
        return cluster == selected or service.name == cluster + HEAD_SERVICE_SUFFIX
    return service.name.removesuffix(HEAD_SERVICE_SUFFIX) in (cluster, names.get_parent(cluster))


def _may_share_namespace(service: HeadService, namespace: str) -> bool:
    return not service.namespace or namespace in ("", service.namespace)


def _is_affected(change: ObjectChange, service: HeadService) -> bool:
    """Whether it is the Service's RayCluster, or waits for a head and is not known to belong to another one."""
    if change.kind == "RayCluster":
        return _is_for(service, change.namespace, change.name)
    if change.cluster or not _may_share_namespace(service, change.namespace):
        return False
    fits_name = not change.name or service.name.removesuffix(HEAD_SERVICE_SUFFIX) in names.list_prefixes(change.name)
    matches = filter(None, map(match_statement, change.statements))
    return fits_name and any(match.kind is ReasonKind.WAITS_FOR_HEAD for match in matches)
