"""The kinds of reason of all components, and who can fix a reason."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from advisor.model.reason import Owner, Reason, ReasonKind
from advisor.reasons.component import KindPage, Stage
from advisor.reasons.components import COMPONENTS

_BY_KIND: Final = {kind: page for component in COMPONENTS for kind, page in component.kinds.items()}
PAGES: Final[Mapping[ReasonKind, KindPage]] = MappingProxyType({kind: _BY_KIND[kind] for kind in ReasonKind})
OUTAGES: Final = frozenset(
    {ReasonKind.WEBHOOK_UNREACHABLE, ReasonKind.API_UNREACHABLE, ReasonKind.RBAC_DENIED, ReasonKind.CRD_MISSING}
)
"""These refuse every request alike. A quota or a policy can accept one object and still refuse another."""
INDEPENDENT_OF_LOAD: Final = frozenset(
    {
        ReasonKind.RBAC_DENIED,
        ReasonKind.CRD_MISSING,
        ReasonKind.QUOTA_EXCEEDED,
        ReasonKind.ADMISSION_DENIED,
        ReasonKind.INVALID_SPEC,
        ReasonKind.DASHBOARD_REJECTS,
        ReasonKind.SERVE_DEPLOY_FAILED,
        ReasonKind.QUEUED,
        ReasonKind.UNSCHEDULABLE,
        ReasonKind.IMAGE_PULL_FAILED,
        ReasonKind.CONTAINER_CONFIG,
        ReasonKind.VOLUME_FAILED,
        ReasonKind.SANDBOX_FAILED,
        ReasonKind.CONTAINER_CRASHES,
        ReasonKind.CONTAINER_OOM_KILLED,
        ReasonKind.PROBE_FAILS,
        ReasonKind.WAITS_FOR_HEAD,
        ReasonKind.EVICTED,
    }
)
"""No number of reconcile workers, QPS or CPU of the operator changes these: a rule refuses the request, or the fault
is in a Pod that exists already. Any other kind can follow from an operator that is too slow or sends too much. For
example, Ray's work may wait or time out because its workers have not been created yet."""
MANY_NAMESPACES: Final = 3
"""Teams do not make the same mistake at the same time: a fault in that many namespaces is the platform's."""


def is_queueing(kind: ReasonKind, owner: Owner | None) -> bool:
    """Whether objects wait for quota or for room in a pool, which is how a busy platform queues its work.

    A pool that is full and a node selector that matches nothing have the same message; neither is an outage.
    """
    return kind in (ReasonKind.QUEUED, ReasonKind.UNSCHEDULABLE) and owner is not Owner.PLATFORM


def get_owner(reason: Reason) -> Owner:
    """Return who can fix a reason, also one of a report that was stored without that."""
    if reason.loops:  # until it makes others late, which is an incident
        return Owner.WORKLOAD
    namespaces = reason.namespaces or {
        name.partition(" ")[2].partition("/")[0] for name in reason.objects if "/" in name
    }
    is_policy_outage = len(namespaces) >= MANY_NAMESPACES and not is_queueing(reason.kind, reason.owner)
    if reason.is_operator or is_policy_outage:
        return Owner.PLATFORM
    return reason.owner or PAGES[reason.kind].owner


def is_failed_request(reason: Reason) -> bool:
    """Whether an API request has failed without which the operator cannot take its step."""
    return PAGES[reason.kind].stage is Stage.REQUEST and not reason.is_slowdown
