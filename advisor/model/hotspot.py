"""Many RayJobs that share a RayCluster, and together keep the reconcile workers busy."""

import msgspec


class Hotspot(msgspec.Struct, frozen=True, kw_only=True):
    """The RayJobs of one or a few RayClusters, whose polls take most of the RayJob controller's time."""

    clusters: tuple[str, ...]  # as "namespace/name", the busiest first
    job_count: int  # of their RayJobs that were reconciled; a lower bound if a watcher has summed up light objects
    busy_share: float  # of the time in which that controller's workers were busy
    poll_seconds: float  # the mean time of one of those reconciles

    @property
    def subject(self) -> str:
        """The RayClusters in words, as in "RayCluster team-a/shared" or "RayClusters a/x and a/y"."""
        *others, last = self.clusters
        return f"RayClusters {', '.join(others)} and {last}" if others else f"RayCluster {last}"
