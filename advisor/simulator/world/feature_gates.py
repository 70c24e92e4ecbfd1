"""Controllers that exist only with a feature gate: certificates, NetworkPolicies and RayCronJobs."""

from collections.abc import Generator, Sequence
from dataclasses import dataclass

from advisor.knowledge.defaults import MTLS_CHECK_SECONDS, MTLS_NOT_READY_SECONDS
from advisor.simulator.queueing.outcome import ReconcileOutcome
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.workload import Arrival, CronJob
from advisor.simulator.world.api_client import Request, Status
from advisor.simulator.world.cluster_owners import OwnersWorld, RayJobs
from advisor.simulator.world.controller import FAILED, GONE, Reconcile, SimulatedController
from advisor.simulator.world.ray_clusters import Cluster, WatchedRayClusters

_AGAIN = ReconcileOutcome(requeue=True)
_NOT_READY = ReconcileOutcome(requeue_after_ns=to_ns(MTLS_NOT_READY_SECONDS))
_READY = ReconcileOutcome(requeue_after_ns=to_ns(MTLS_CHECK_SECONDS))
_ERROR = "mTLS secrets not ready: certificate ray-head-cert-{} is not ready"
_SECRETS = 3
# Writes of cert-manager for each certificate: its Secret and its status.
_WRITES = 2
_ROLES = ("head", "workers")


@dataclass(slots=True)
class _Tls:
    """Certificates of one cluster."""

    key: str
    has_finalizer: bool = False
    created: int = 0  # Issuers and Certificates created, of five
    requests: int = 0  # number of requests for certificates; identifies responses to old ones
    written: int = 0  # writes of cert-manager that are not in the cache yet
    pods: tuple[int, int] = (0, 0)  # running Pods that the certificates of head and workers name

    @property
    def is_ready(self) -> bool:
        """Whether the operator's cache has all certificates issued."""
        return self.requests > 0 and self.written == 0


class _GatedObjects:
    """Objects of a controller behind a feature gate."""

    def __init__(self, world: OwnersWorld) -> None:
        self._engine = world.engine
        self._watch = world.watch
        self._events = world.events

    def connect(self, controller: SimulatedController) -> None:
        """Set the controller that events wake."""
        self._controller = controller

    def _wake(self, key: str) -> None:
        # Wakes the current controller: the process may have restarted since the write.
        self._controller.wake(key)


class Certificates(_GatedObjects):
    """The certificates of all RayClusters."""

    def __init__(self, world: OwnersWorld, clusters: WatchedRayClusters) -> None:
        super().__init__(world)
        self._line = world.line
        self._clusters = clusters
        self._issue_ns = to_ns(world.parameters.certificate_seconds)
        self._write_ns = to_ns(world.parameters.server_work_seconds)
        self._by_key: dict[str, _Tls] = {}
        client = world.client
        issuer, certificate = client.request("POST", "Issuer"), client.request("POST", "Certificate")
        self._first = (issuer, certificate, issuer, certificate, certificate)
        self._put_cluster = client.request("PUT", "RayCluster")
        self._put_certificate = client.request("PUT", "Certificate")
        self._delete_secret = client.request("DELETE", "Secret")
        clusters.unready = self._unready

    def connect(self, controller: SimulatedController) -> None:
        """Set the controller that events wake."""
        super().connect(controller)
        self._clusters.on_any = controller.wake

    def settle(self) -> None:
        """Give existing clusters their certificates, with evenly spread requeue timers."""
        clusters = self._clusters.by_key
        for place, (key, cluster) in enumerate(clusters.items()):
            self._by_key[key] = tls = _Tls(key)
            tls.has_finalizer, tls.created, tls.requests, tls.pods = True, len(self._first), 1, _count_running(cluster)
            self._controller.add_after(to_ns((place + 0.5) / len(clusters) * MTLS_CHECK_SECONDS), key)

    def list_all(self) -> list[str]:
        """Return the keys of all clusters, and of deleted ones whose Secrets still exist."""
        existing_keys = [key for key, cluster in self._clusters.by_key.items() if not cluster.is_deleted]
        return [*existing_keys, *(key for key in self._by_key if key not in self._clusters.by_key)]

    def reconcile(self, key: str) -> Reconcile:
        """Reconcile the certificates of a cluster."""
        cluster = self._clusters.by_key.get(key)
        if cluster is None or not cluster.seen:
            return (yield from self._clean_up(key))
        tls = self._by_key.get(key)
        if tls is None:
            tls = self._by_key[key] = _Tls(key)
        if not tls.has_finalizer:
            return (yield from self._add_finalizer(cluster, tls))
        is_new = tls.created < len(self._first)
        if not (yield from (self._create(cluster, tls) if is_new else self._update(cluster, tls))):
            return FAILED
        self._events.record(key, "tls-ready" if tls.is_ready else "tls-waiting")
        return _READY if tls.is_ready else _NOT_READY

    def _unready(self, cluster: Cluster) -> str:
        tls = self._by_key.get(cluster.key)
        return "" if tls is not None and tls.is_ready else _ERROR.format(cluster.key.rpartition("/")[2])

    def _add_finalizer(self, cluster: Cluster, tls: _Tls) -> Reconcile:
        version = cluster.seen_version
        if (yield self._put_cluster) != Status.OK:
            return FAILED
        if cluster.version != version or cluster.is_deleted:
            self._clusters.conflicts += 1
            if self._engine.observer is not None:
                self._engine.observer.on_conflict(self._engine.now_ns, "RayCluster", tls.key, self._controller.name)
            return FAILED
        tls.has_finalizer = True
        self._clusters.write_metadata(cluster)
        return _AGAIN

    def _create(self, cluster: Cluster, tls: _Tls) -> Generator[Request | int, int, bool]:
        """Create missing Issuers and Certificates one by one; return False on a failure."""
        pods = _count_running(cluster)
        while tls.created < len(self._first):
            if (yield self._first[tls.created]) != Status.OK:
                return False
            tls.created += 1
            self._watch.deliver(self._wake, tls.key)
        tls.pods = pods
        self._request(tls, _SECRETS)
        return True

    def _update(self, cluster: Cluster, tls: _Tls) -> Generator[Request | int, int, bool]:
        """Update the certificates of head and workers whose Pods have changed; return False on a failure."""
        pods = _count_running(cluster)
        changed = [leaf for leaf, now, then in zip(_ROLES, pods, tls.pods, strict=True) if now != then]
        for leaf in changed:
            if (yield self._put_certificate) != Status.OK:
                return False
            self._events.record(tls.key, f"tls-{leaf}")
        if changed:
            tls.pods = pods
            self._request(tls, len(changed))
        return True

    def _clean_up(self, key: str) -> Reconcile:
        """Delete the Secrets of a deleted cluster, then remove its finalizer."""
        if key in self._by_key:
            for request in (*[self._delete_secret] * _SECRETS, self._put_cluster):
                if (yield request) != Status.OK:
                    return FAILED
            self._by_key.pop(key, None)
            self._events.record(key, "tls-removed")
        return GONE

    # The work of cert-manager, which is another client of the API server.

    def _request(self, tls: _Tls, certificates: int) -> None:
        tls.requests += 1
        tls.written = certificates * _WRITES
        self._engine.at(self._engine.now_ns + self._issue_ns, self._issue, (tls, tls.requests, tls.written))

    def _issue(self, wanted: tuple[_Tls, int, int]) -> None:
        tls, number, writes = wanted
        for _ in range(writes):
            self._engine.at(self._line.finish_ns(self._engine.now_ns, self._write_ns), self._written, (tls, number))

    def _written(self, written: tuple[_Tls, int]) -> None:
        self._watch.deliver(self._see_written, written)

    def _see_written(self, written: tuple[_Tls, int]) -> None:
        tls, number = written
        if number == tls.requests:
            tls.written -= 1
        self._wake(tls.key)


def _count_running(cluster: Cluster) -> tuple[int, int]:
    """Return the running head and worker Pods in the operator's cache."""
    return int(cluster.seen_head_running), cluster.seen_running - cluster.seen_head_running


class NetworkPolicies(_GatedObjects):
    """All NetworkPolicies of the operator."""

    def __init__(self, world: OwnersWorld, clusters: WatchedRayClusters) -> None:
        super().__init__(world)
        self.existing: set[tuple[str, str]] = set()  # clusters and roles that have one
        self._clusters = clusters
        self._post = world.client.request("POST", "NetworkPolicy")

    def connect(self, controller: SimulatedController) -> None:
        """Set the controller that events wake."""
        super().connect(controller)
        self._clusters.on_generation = controller.wake

    def settle(self) -> None:
        """Give existing clusters their policies."""
        self.existing.update((key, role) for key in self._clusters.by_key for role in _ROLES)

    def list_all(self) -> list[str]:
        """Return the keys of all clusters."""
        return [key for key, cluster in self._clusters.by_key.items() if not cluster.is_deleted]

    def reconcile(self, key: str) -> Reconcile:
        """Reconcile the policies of a cluster."""
        cluster = self._clusters.by_key.get(key)
        if cluster is None or not cluster.seen:
            # The garbage collector deletes the policies of a deleted cluster.
            self.existing.difference_update((key, role) for role in _ROLES)
            return GONE
        for role in _ROLES:
            if (yield self._post) != Status.OK:
                return FAILED
            if (key, role) in self.existing:
                if self._engine.observer is not None:
                    self._engine.observer.client.on_conflict("POST")
            else:
                self.existing.add((key, role))
                self._events.record(key, f"policy-{role}")
                self._watch.deliver(self._wake, key)
        return GONE


@dataclass(slots=True)
class _CronJobState:
    """One RayCronJob."""

    spec: CronJob
    runs: int = 0  # RayJobs created
    recorded: int = 0  # runs in its status
    seen: int = 0  # runs in its cached status

    def due_ns(self, number: int) -> int:
        """Return the time at which a run is due."""
        return to_ns(self.spec.from_seconds + number * self.spec.period_seconds)


class RayCronJobs(_GatedObjects):
    """All RayCronJobs. They exist from the start, and their schedule is a fixed period.

    At each run a RayCronJob creates a RayJob, updates its own status and is requeued for the next run. Events of
    RayJobs do not wake it. Runs missed during an outage follow one after the other. A RayJob is named after its run, so
    a run creates it only once (KubeRay 1.7.0).
    """

    def __init__(self, world: OwnersWorld, jobs: RayJobs, specs: Sequence[CronJob]) -> None:
        super().__init__(world)
        self._jobs = jobs
        self._by_key = {spec.key: _CronJobState(spec) for spec in specs}
        self._post_job = world.client.request("POST", "RayJob")
        self._put_status = world.client.request("PUT", "RayCronJob")

    def settle(self) -> None:
        """Schedule the first run of each."""
        for key, known in self._by_key.items():
            self._controller.add_after(known.due_ns(0), key)

    def list_all(self) -> list[str]:
        """Refresh the cache for a new process; return the keys."""
        for known in self._by_key.values():
            known.seen = known.recorded
        return list(self._by_key)

    def reconcile(self, key: str) -> Reconcile:
        """Reconcile a RayCronJob."""
        known = self._by_key[key]
        engine, number = self._engine, known.seen
        if (wait_ns := known.due_ns(number) - engine.now_ns) > 0:
            return ReconcileOutcome(requeue_after_ns=wait_ns)
        if (yield self._post_job) != Status.OK:
            return FAILED
        if number < known.runs:
            if engine.observer is not None:
                engine.observer.client.on_conflict("POST")
        else:
            known.runs += 1
            spec = known.spec
            job = Arrival(
                at_seconds=engine.now_ns / 1e9,
                key=f"{key}-{number}",
                workers=spec.workers,
                groups=spec.groups,
                kind="RayJob",
                run_seconds=spec.run_seconds,
                makes_job=spec.makes_job,
                is_shut_down=spec.is_shut_down,
            )
            self._jobs.arrive(job)
        if (yield self._put_status) != Status.OK:
            return FAILED
        known.recorded = max(known.recorded, number + 1)
        self._watch.deliver(self._see, (known, number + 1))
        wait_ns = known.due_ns(number + 1) - engine.now_ns
        return ReconcileOutcome(requeue_after_ns=wait_ns) if wait_ns > 0 else GONE

    def _see(self, seen: tuple[_CronJobState, int]) -> None:
        known, number = seen
        if number > known.seen:
            known.seen = number
            self._controller.wake(known.spec.key)


GatedController = Certificates | NetworkPolicies | RayCronJobs


def make_gated_controllers(
    gates: frozenset[str], world: OwnersWorld, clusters: WatchedRayClusters, jobs: RayJobs, specs: Sequence[CronJob]
) -> dict[str, GatedController]:
    """Return the controllers whose gates are on, by label."""
    controllers: dict[str, GatedController] = {}
    if "raycronjob" in gates:
        controllers["raycronjob"] = RayCronJobs(world, jobs, specs)
    if "networkpolicy" in gates:
        controllers["networkpolicy"] = NetworkPolicies(world, clusters)
    if "raycluster-mtls" in gates:
        controllers["raycluster-mtls"] = Certificates(world, clusters)
    return controllers
