"""Adds up the worker time of RayJobs by their RayCluster, and finds the RayClusters that stand out.

Suppose that 24 RayJobs select the RayCluster "shared", whose head no longer answers. Each poll then holds a worker for
2 s. No single RayJob has more than 5% of the time, so none is a hot object. But together they have 98%, and there is
one place to look at.
"""

from collections import Counter, defaultdict
from typing import Final

from advisor.model.hotspot import Hotspot
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.inputs.work import Key
from advisor.signals.work.history import KeyTotals, sum_totals

_CONTROLLER: Final = "rayjob"
_MAX_CLUSTERS: Final = 3
"""If more heads are slow at the same time, the cause is more likely something that they share, such as the network."""
_MIN_LEAD_FACTOR: Final = 4.0
"""Each RayCluster of a hotspot takes at least this many times as much worker time as any other RayCluster."""
_MIN_SHARE: Final = 0.5


class JobClusters:
    """The RayCluster that each RayJob uses, or has used last."""

    def __init__(self) -> None:
        self._clusters: dict[Key, str] = {}

    def add(self, change: ObjectChange) -> None:
        """Add a change of any object."""
        if change.kind != "RayJob" or not change.details or not change.details.cluster:
            return
        cluster = change.details.cluster
        self._clusters[Key(_CONTROLLER, change.namespace, change.name)] = cluster
        # A watcher sums up the lighter RayJobs of a namespace under a key without a name. That sum belongs to a
        # RayCluster only if all RayJobs of the namespace use that RayCluster.
        lighter_jobs = Key(_CONTROLLER, change.namespace, "")
        if self._clusters.setdefault(lighter_jobs, cluster) != cluster:
            self._clusters[lighter_jobs] = ""

    def get_cluster(self, key: Key) -> str:
        """Return the name of the RayCluster; "" if it is unknown, or if the key is not that of a RayJob."""
        return self._clusters.get(key, "")


def find_hotspot(totals: dict[Key, KeyTotals], job_clusters: JobClusters) -> Hotspot | None:
    """Return the fewest RayClusters whose RayJobs take most of their controller's time, far ahead of all others.

    The result is None if there are no such RayClusters, or if each of them has only one RayJob. Such a RayJob stands
    out by itself (`advisor.diagnosis.holders`).
    """
    loads = defaultdict[str, KeyTotals](KeyTotals)
    job_counts = Counter[str]()
    for key, total in totals.items():
        if cluster := job_clusters.get_cluster(key):
            loads[f"{key.namespace}/{cluster}"].add(total)
            job_counts[f"{key.namespace}/{cluster}"] += bool(key.name)

    all_seconds = sum_totals(totals, _CONTROLLER).busy_seconds
    ranked = sorted(loads, key=lambda cluster: (-loads[cluster].busy_seconds, cluster))
    together = KeyTotals()
    for count, cluster in enumerate(ranked[:_MAX_CLUSTERS], start=1):
        together.add(loads[cluster])
        next_seconds = loads[ranked[count]].busy_seconds if count < len(ranked) else 0.0
        is_far_ahead = loads[cluster].busy_seconds >= _MIN_LEAD_FACTOR * next_seconds
        if not is_far_ahead or together.busy_seconds <= _MIN_SHARE * all_seconds:
            continue
        job_count = sum(job_counts[member] for member in ranked[:count])
        if job_count <= count:
            return None
        return Hotspot(
            clusters=tuple(ranked[:count]),
            job_count=job_count,
            busy_share=round(together.busy_seconds / all_seconds, 3),
            poll_seconds=round(together.busy_seconds / max(1.0, together.reconciles), 6),
        )
    return None
