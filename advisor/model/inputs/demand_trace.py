"""Load of an operator over time, which the simulator can repeat.

Times are seconds from the start of the trace.
"""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ClusterTrace:
    """One RayCluster by its key "namespace/name"; a time is None if that never happened."""

    key: str
    created_seconds: float | None  # None if it existed before
    workers: int | None  # worker Pods in its spec; None if unknown
    ready_seconds: float | None  # when it was first ready with all workers
    scaled: tuple[tuple[float, int], ...] = ()  # later numbers of workers, and when each was set
    settled_seconds: tuple[float, ...] = ()  # when it matched its spec again after each change
    deleted_seconds: float | None = None
    is_owned: bool = False  # whether a RayJob or RayService made it


@dataclass(frozen=True, slots=True)
class PodTimes:
    """Times of all Pods that were observed since their creation; None if unknown.

    The quantiles are evenly spaced, without minimum and maximum; empty for too few Pods.
    """

    pods: int
    bound_seconds_mean: float | None  # from creation until bound to a node
    running_seconds_mean: float | None  # from bound until ready
    pending_ratio: float  # share of Pods that were never ready
    # Median time between consecutive Pods of one cluster, which a worker creates one by one.
    interval_seconds: float | None
    interval_quantiles: tuple[float, ...] = ()
    running_quantiles: tuple[float, ...] = ()
    created: tuple[tuple[str, float], ...] = ()
    """Cluster and time of each creation, in order of time."""
    started: tuple[tuple[float, float, float], ...] = ()  # when each ready Pod was created, bound and ready
    # Median time from a cluster's last Pod to its status, which the same reconcile writes next.
    status_seconds: float | None = None


@dataclass(frozen=True, slots=True)
class DemandTrace:
    """The load of one period; ``start`` is in Unix seconds."""

    start: float
    seconds: float
    clusters: tuple[ClusterTrace, ...]  # existing ones, then new ones in order of creation
    pods: PodTimes
    jobs: tuple[tuple[float, str], ...] = ()  # time and key of each created RayJob
    services: tuple[tuple[float, str], ...] = ()
    polled: tuple[tuple[str, int], ...] = ()  # kind and number of the objects that are polled from the start
    job_seconds: float | None = None  # for how long a RayJob runs; None if hardly any ended

    @property
    def arrivals(self) -> tuple[ClusterTrace, ...]:
        """Clusters created in the period."""
        return tuple(cluster for cluster in self.clusters if cluster.created_seconds is not None)

    @property
    def was_idle(self) -> bool:
        """Whether every cluster that existed before was ready then."""
        return not any(
            cluster.created_seconds is None and cluster.ready_seconds is not None for cluster in self.clusters
        )

    @property
    def last_ready_seconds(self) -> float | None:
        """When all created or scaled clusters were ready; None if one was not, or there were none."""
        changes = sum(1 + len(arrival.scaled) for arrival in self.arrivals)
        changes += sum(len(cluster.scaled) for cluster in self.clusters if cluster.created_seconds is None)
        ready = [arrival.ready_seconds for arrival in self.arrivals if arrival.ready_seconds is not None]
        settled = [
            time
            for cluster in self.clusters
            for time in cluster.settled_seconds[-len(cluster.scaled) :]
            if cluster.scaled
        ]
        times = [*ready, *settled]
        return max(times) if times and len(times) >= changes else None
