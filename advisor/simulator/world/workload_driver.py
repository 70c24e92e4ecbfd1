"""The users of a run: creates, scales and deletes objects as the workload says, and measures progress."""

from collections.abc import Callable, Mapping
from functools import partial

from advisor.simulator.queueing.types import to_ns
from advisor.simulator.workload import Arrival, Deletion, Existing, Scaling, Workload, Writer
from advisor.simulator.world.cluster_owners import OwnersWorld, RayJobs, RayServices
from advisor.simulator.world.ray_clusters import Cluster


class WorkloadDriver:
    """Executes a workload. Changes of objects that no longer exist have no effect.

    An arrival exists at its time; its own write delays only others. All other writes wait in the API server's queue.
    """

    def __init__(
        self,
        world: OwnersWorld,
        owners: Mapping[str, RayJobs | RayServices],
        on_deleted: Callable[[str, str], None],
    ) -> None:
        self._engine = world.engine
        self._line = world.line
        self._write_ns = to_ns(world.parameters.server_work_seconds)
        self._counts_arrivals = world.parameters.counts_arrivals
        self._clusters = world.clusters
        self._owners = owners
        self._on_deleted = on_deleted

    def start(self, workload: Workload) -> None:
        """Create existing objects and schedule everything else."""
        for existing in workload.existing:
            if existing.kind in self._owners:
                self._owners[existing.kind].exist(existing)
            else:
                self._clusters.add_ready(_cluster(existing, 0))
        for arrival in workload.arrivals:
            self._at(arrival.at_seconds, self._arrive, arrival)
        for scaling in workload.scalings:
            self._at(scaling.at_seconds, self._scale, scaling)
        for deletion in workload.deletions:
            self._at(deletion.at_seconds, partial(self._after_server_queue, self._delete), deletion)
        for writer in workload.writers:
            self._write(writer, 0)

    def _at(self, seconds: float, callback: Callable[..., None], argument: object) -> None:
        self._engine.at(to_ns(seconds), callback, argument)

    def _arrive(self, arrival: Arrival) -> None:
        if arrival.kind in self._owners:
            self._owners[arrival.kind].arrive(arrival)
        else:
            self._clusters.create(_cluster(arrival, self._engine.now_ns))
        if self._counts_arrivals:
            self._line.finish_ns(self._engine.now_ns, self._write_ns)

    def _delete(self, deletion: Deletion) -> None:
        self._on_deleted(deletion.kind, deletion.key)
        if deletion.kind in self._owners:
            self._owners[deletion.kind].delete(deletion.key)
        elif (cluster := self._clusters.by_key.get(deletion.key)) is not None:
            self._clusters.delete(cluster)

    def _scale(self, scaling: Scaling) -> None:
        cluster = self._clusters.by_key.get(scaling.key)
        if cluster is not None and not cluster.is_deleted:
            cluster.scaled_ns = self._engine.now_ns
            self._after_server_queue(self._scale_now, (cluster, scaling.workers))

    def _scale_now(self, wanted: tuple[Cluster, int]) -> None:
        self._clusters.scale(*wanted)

    def _write(self, writer: Writer, number: int) -> None:
        seconds = writer.from_seconds + number / writer.writes_per_second
        if seconds < writer.to_seconds and writer.keys:
            self._at(seconds, self._write_next, (writer, number))

    def _write_next(self, turn: tuple[Writer, int]) -> None:
        writer, number = turn
        cluster = self._clusters.by_key.get(writer.keys[number % len(writer.keys)])
        if cluster is not None:
            self._after_server_queue(self._clusters.touch, cluster)
        self._write(writer, number + 1)

    def _after_server_queue(self, callback: Callable[..., None], argument: object) -> None:
        engine = self._engine
        engine.at(self._line.finish_ns(engine.now_ns, self._write_ns), callback, argument)


def _cluster(wanted: Arrival | Existing, now_ns: int) -> Cluster:
    return Cluster(wanted.key, wanted.workers, wanted.groups, now_ns, (wanted.kind, wanted.key))


class Progress:
    """Progress of a workload."""

    def __init__(self, workload: Workload) -> None:
        self.ready_seconds: list[float] = []
        # Time from scaling until all workers run, in order of completion. A scaling that a later one replaces counts as
        # part of that one.
        self.scaled_seconds: list[float] = []
        self._arriving = {(arrival.kind, arrival.key) for arrival in workload.arrivals}
        wanted = [arrival.at_seconds for arrival in workload.arrivals] + [
            scaling.at_seconds for scaling in workload.scalings
        ]
        self._first_seconds = min(wanted, default=0.0)
        self._last_done_ns: int | None = None
        self._is_one_missing = False
        # Time of the last scaling of each cluster.
        self._scaling_ns: dict[str, int] = {}
        for scaling in workload.scalings:
            self._scaling_ns[scaling.key] = max(self._scaling_ns.get(scaling.key, 0), to_ns(scaling.at_seconds))

    @property
    def is_complete(self) -> bool:
        """Whether all arrivals are ready and all scalings complete."""
        return not self._arriving and not self._scaling_ns

    @property
    def makespan_seconds(self) -> float | None:
        """Time from the first arrival or scaling until all are complete; None if one is not, or without any."""
        if self._last_done_ns is None or not self.is_complete or self._is_one_missing:
            return None
        return self._last_done_ns / 1e9 - self._first_seconds

    def give_up(self, kind: str, key: str) -> None:
        """Stop waiting for a deleted object."""
        if (kind, key) in self._arriving:
            self._arriving.remove((kind, key))
            self._is_one_missing = True
        if kind == "RayCluster":
            self._scaling_ns.pop(key, None)

    def ready(self, cluster: Cluster, now_ns: int) -> None:
        """Handle a ready status, which may refer to an older number of workers."""
        if cluster.origin in self._arriving:
            self._arriving.remove(cluster.origin)
            self.ready_seconds.append((now_ns - cluster.since_ns) / 1e9)
            self._last_done_ns = now_ns
        if cluster.scaled_ns is not None and cluster.status.desired == cluster.workers:
            self.scaled_seconds.append((now_ns - cluster.scaled_ns) / 1e9)
            self._last_done_ns = now_ns
            if cluster.scaled_ns >= self._scaling_ns.get(cluster.key, cluster.scaled_ns + 1):
                del self._scaling_ns[cluster.key]
            cluster.scaled_ns = None
