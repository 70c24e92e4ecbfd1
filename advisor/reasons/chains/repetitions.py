"""The links of what the operator repeats, other than the replacement of Pods."""

from collections.abc import Iterator, Sequence
from typing import Final

from advisor.delay.steps.owed import get_details
from advisor.model.chain import LinkKind, LinkState
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import FINISHED_STATES, Owner, StatementSource
from advisor.reasons.chains.draft_link import DraftLink, format_kubectl
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.sequences.deletions import REDIS_CLEANUP_SECONDS, REDIS_FINALIZER, USUAL_DELETION_SECONDS
from advisor.reasons.sequences.drivers import OLD_CLUSTERS, OLD_NAMES

_MANY_NAMES: Final = 10
"""Ray's autoscaler leaves the few names of its last scale-down until its next write."""


def add_repeated_links(snapshot: Snapshot, top: ObjectChange, links: Sequence[DraftLink]) -> list[DraftLink]:
    """Return the links of an object with its loops. Without a log, only the state shows repeated deletions."""
    if top.state in FINISHED_STATES or top.deletion is not None or links[-1].kind is LinkKind.OBJECT:
        return list(links)
    cluster = snapshot.get_cluster(top)
    holds = snapshot.list_holds(top) + (snapshot.list_holds(cluster) if cluster and cluster is not top else [])
    before, after = list[DraftLink](), list[DraftLink]()
    for hold in holds:
        if hold.loop is not None and not hold.role:
            is_cleanup = hold.match.pattern.meaning in (OLD_CLUSTERS.meaning, OLD_NAMES.meaning)
            kind = LinkKind.CLEANUP if is_cleanup else LinkKind.OBJECT
            link = DraftLink(kind, LinkState.WAITING, "never settles", hold.subject, [hold])
            (after if is_cleanup else before).append(link)
    after = after or [*_list_old_clusters(snapshot, top), *(_list_old_names(snapshot, cluster) if cluster else ())]
    return [*before, *links, *after]


def _list_old_clusters(snapshot: Snapshot, service: ObjectChange) -> Iterator[DraftLink]:
    """Yield a link if a RayService has RayClusters whose deletion takes longer than usual."""
    held = [
        (cluster, stated)
        for cluster in (snapshot.get_clusters(service) if service.kind == "RayService" else ())
        for stated in cluster.statements
        if stated.source is StatementSource.FINALIZER and cluster is not snapshot.get_cluster(service)
        if snapshot.now - (stated.since or snapshot.now)
        > (REDIS_CLEANUP_SECONDS if stated.message == REDIS_FINALIZER else USUAL_DELETION_SECONDS)
    ]
    for cluster, stated in held[:1]:
        yield DraftLink(
            LinkKind.CLEANUP,
            LinkState.BLOCKED,
            f"{OLD_CLUSTERS.meaning} ({len(held)}), so each reconcile deletes them again",
            cluster.id,
            since=stated.since,
            message=stated.text,
            fix=OLD_CLUSTERS.fix,
            command=format_kubectl("describe", cluster.id),
            owner=Owner.WORKLOAD,
            reason=OLD_CLUSTERS.kind,
        )


def _list_old_names(snapshot: Snapshot, cluster: ObjectChange) -> Iterator[DraftLink]:
    """Yield a remark on many old names in workersToDelete; they block nothing, and how often they cost is unknown."""
    scaling, subject = get_details(cluster).scaling, cluster.id
    names = {name for group in (scaling.groups if scaling else ()) for name in group.to_delete}
    count = len(names.difference(pod.name for pod in snapshot.get_pods(subject)))
    if count >= _MANY_NAMES and "Pod" not in snapshot.unread:
        detail = (
            f"workersToDelete names at least {count} Pods that are gone, so each reconcile deletes them again: empty it"
        )
        yield DraftLink(LinkKind.CLEANUP, LinkState.DONE, detail, subject)
