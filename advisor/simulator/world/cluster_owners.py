"""Simulated RayJobs and RayServices: versioned objects that own RayClusters."""

from collections.abc import Generator
from dataclasses import dataclass
from enum import IntEnum
from functools import partial
from typing import Any, Generic, NamedTuple, Protocol, Self, TypeVar

from advisor.knowledge.deadlines import SUBMITTER_TIMEOUT_SECONDS
from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS, RAYSERVICE_POLL_SECONDS
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.queueing.outcome import ReconcileOutcome
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.workload import OWNED_SUFFIX, Arrival, Existing
from advisor.simulator.world.api_client import Client, Dashboard, Request, Status, Watch
from advisor.simulator.world.background_requests import EventRecorder
from advisor.simulator.world.controller import FAILED, GONE, Reconcile, SimulatedController
from advisor.simulator.world.ray_clusters import NO_STATUS, Cluster, ClusterStatus, RayClusters
from advisor.simulator.world.virtual_time import EventLoop, ServerQueue


class Shown(Protocol):
    """State of an owner, a named tuple with `is_deleting`; `shown` is what observers get."""

    @property
    def shown(self) -> str | None: ...  # noqa: D102

    def _replace(self, *args: Any, **changes: Any) -> Self: ...


_T = TypeVar("_T", bound=Shown)


class Owner(Generic[_T]):
    """One RayJob or RayService."""

    def __init__(self, spec: Arrival | Existing, created_ns: int, state: _T) -> None:
        self.key = spec.key
        self.workers = spec.workers
        self.groups = spec.groups
        self.created_ns = created_ns
        self.state = state
        self.version = 1
        self.seen_state: _T | None = None  # its state in the operator's cache; None while it is not there
        self.seen_version = 0
        self.is_gone = False
        self.cluster: Cluster | None = None
        self.service_created = False

    @property
    def missed_end_ns(self) -> int | None:
        """The end of its submitter, if the operator has failed it for looking too late."""
        return None

    @property
    def seen_cluster(self) -> Cluster | None:
        """Its RayCluster, if the operator's cache has it."""
        return self.cluster if self.cluster is not None and self.cluster.seen else None


@dataclass(frozen=True, slots=True)
class OwnersWorld:
    """Parts of the simulation that all kinds of objects besides RayClusters use."""

    engine: EventLoop
    line: ServerQueue
    client: Client
    watch: Watch
    clusters: RayClusters
    events: EventRecorder
    dashboard: Dashboard
    parameters: WorldParameters


class Owners(Generic[_T]):
    """All objects of one kind of owner."""

    kind = ""
    # Whether status changes wake the key too.
    wakes_on_status = False

    def __init__(self, world: OwnersWorld) -> None:
        self.by_key: dict[str, Owner[_T]] = {}
        self.clusters = world.clusters
        self.events = world.events
        self.dashboard = world.dashboard
        self.conflicts = 0
        self._engine = world.engine
        self._watch = world.watch
        client = world.client
        self._put = client.request("PUT", self.kind)
        self._post_cluster = client.request("POST", "RayCluster")
        self._delete_cluster = client.request("DELETE", "RayCluster")
        self._post_service = client.request("POST", "Service")

    def connect(self, controller: SimulatedController) -> None:
        """Set the controller that events wake."""
        self._controller = controller

    def create(self, owner: Owner[_T]) -> None:
        """Create an object for a user."""
        self.by_key[owner.key] = owner
        self.clusters.requests.begin_start((self.kind, owner.key), 1 + owner.workers)
        self._show(owner, "ADDED")
        self._watch.deliver(self._see_created, owner)

    def add_existing(self, owner: Owner[_T], cluster: Cluster) -> None:
        """Add an object that existed before the run, with its cluster."""
        self.by_key[owner.key] = owner
        owner.seen_state, owner.seen_version = owner.state, owner.version
        owner.service_created = True
        self._show(owner, "EXISTING")
        self._adopt(owner, cluster)

    def owned_cluster(self, owner: Owner[_T]) -> Cluster:
        """Return a new cluster for an object."""
        key = f"{owner.key}{OWNED_SUFFIX}"
        return Cluster(key, owner.workers, owner.groups, owner.created_ns, (self.kind, owner.key))

    def delete(self, key: str) -> None:
        """Delete an object for a user; it stays until the operator removes the finalizer."""
        owner = self.by_key.get(key)
        if owner is not None and not owner.is_gone:
            self.clusters.requests.begin_deletion((self.kind, key))
            self._change(owner, owner.state._replace(is_deleting=True), wakes=True)

    def list_all(self) -> list[str]:
        """Refresh the cache for a new process; return the keys in order of creation."""
        for owner in self.by_key.values():
            owner.seen_state, owner.seen_version = (None if owner.is_gone else owner.state), owner.version
        return [key for key, owner in self.by_key.items() if not owner.is_gone]

    def write(self, owner: Owner[_T], read_version: int, state: _T) -> Generator[Request | int, int, bool]:
        """Write a new state for the operator; return False on a failure or a conflict."""
        if (yield self._put) != Status.OK:
            return False
        if owner.version != read_version or owner.is_gone:
            self.conflicts += 1
            engine = self._engine
            if engine.observer is not None:
                engine.observer.on_conflict(engine.now_ns, self.kind, owner.key)
            return False
        self._change(owner, state, wakes=self.wakes_on_status)
        return True

    def create_cluster(self, owner: Owner[_T]) -> Generator[Request | int, int, bool]:
        """Create the RayCluster for the operator; return False on a failure, or if it exists already."""
        former = owner.cluster
        if (yield self._post_cluster) != Status.OK or (former is not None and not former.is_deleted):
            return False
        cluster = self.owned_cluster(owner)
        self._adopt(owner, cluster)
        self.clusters.create(cluster)
        self.events.record(owner.key, "cluster")
        return True

    def delete_cluster(self, owner: Owner[_T]) -> Generator[Request | int, int, bool]:
        """Delete the RayCluster for the operator; return False on a failure."""
        if (yield self._delete_cluster) != Status.OK:
            return False
        if owner.cluster is not None:
            self.clusters.delete(owner.cluster)
        return True

    def create_service(self, owner: Owner[_T]) -> Generator[Request | int, int, bool]:
        """Create the Service for the operator; return False on a failure."""
        if (yield self._post_service) != Status.OK:
            return False
        owner.service_created = True
        self._watch.deliver(self.wake, owner)
        return True

    def release(self, owner: Owner[_T], read_version: int) -> Generator[Request | int, int, bool]:
        """Remove the finalizer of a deleted object, which ends it; return False on a failure."""
        if not (yield from self.write(owner, read_version, owner.state)):
            return False
        owner.is_gone = True
        self.clusters.requests.finish_deletion((self.kind, owner.key))
        self._show(owner, "DELETED")
        self._watch.deliver(self._see_gone, owner)
        if owner.cluster is not None:
            self.clusters.delete(owner.cluster)
        return True

    def wake(self, owner: Owner[_T]) -> None:
        """Add an object's key to the controller's queue."""
        self._controller.wake(owner.key)

    def _show(self, owner: Owner[_T], event: str) -> None:
        engine = self._engine
        if engine.observer is not None:
            engine.observer.objects.write_owner(
                engine.now_ns, event, self.kind, owner.key, owner.state.shown, missed_end_ns=owner.missed_end_ns
            )

    def _change(self, owner: Owner[_T], state: _T, *, wakes: bool) -> None:
        owner.version += 1
        owner.state = state
        self._show(owner, "MODIFIED")
        self._watch.deliver(self._see_changed if wakes else self._see_silently, (owner, owner.version, state))

    def _adopt(self, owner: Owner[_T], cluster: Cluster) -> None:
        owner.cluster = cluster
        cluster.wake_owner = partial(self.wake, owner)

    def _see_created(self, owner: Owner[_T]) -> None:
        if owner.seen_state is None and not owner.is_gone:
            owner.seen_state, owner.seen_version = owner.state, owner.version
            self.wake(owner)

    def _see_silently(self, seen: tuple[Owner[_T], int, _T]) -> None:
        owner, version, state = seen
        if version > owner.seen_version and owner.seen_state is not None:
            owner.seen_version, owner.seen_state = version, state

    def _see_changed(self, seen: tuple[Owner[_T], int, _T]) -> None:
        owner, version, _ = seen
        if version > owner.seen_version:
            self._see_silently(seen)
            self.wake(owner)

    def _see_gone(self, owner: Owner[_T]) -> None:
        if owner.seen_state is not None:
            owner.seen_state = None
            self.wake(owner)


class Phase(IntEnum):
    """Job deployment status."""

    NEW = 0
    INITIALIZING = 1
    RUNNING = 2
    COMPLETE = 3


class JobState(NamedTuple):
    """State of a RayJob."""

    phase: Phase = Phase.NEW
    has_finalizer: bool = False
    is_deleting: bool = False
    is_known: bool = False  # whether it has a job status from the dashboard
    cluster: ClusterStatus = NO_STATUS  # its copy of the cluster's status
    has_failed: bool = False
    has_passed_deadline: bool = False  # whether it has failed because the operator looked too late

    @property
    def shown(self) -> str | None:
        """The deployment status as KubeRay spells it."""
        if self.has_failed:
            return "Failed"
        return None if self.phase is Phase.NEW else self.phase.name.capitalize()


_Step = Generator[Request | int, int, JobState | None]


class Job(Owner[JobState]):
    """One RayJob."""

    def __init__(self, spec: Arrival | Existing, created_ns: int) -> None:
        super().__init__(spec, created_ns, JobState())
        self.run_ns: int | None = None  # its duration; None for longer than the run
        self.ends_ns: int | None = None  # its end; None before it runs
        self.makes_job = False
        self.is_shut_down = False
        self.fails = False
        self.job_created = False
        self.has_submitter_deadline = False

    @property
    def missed_end_ns(self) -> int | None:
        """The end of its submitter, if the operator has failed it for looking too late."""
        return self.ends_ns if self.state.has_passed_deadline else None

    def is_past_deadline(self, now_ns: int) -> bool:
        """Whether KubeRay fails it now, without asking Ray for its result."""
        if not self.has_submitter_deadline or self.ends_ns is None:
            return False
        return now_ns > self.ends_ns + to_ns(SUBMITTER_TIMEOUT_SECONDS)


class RayJobs(Owners[JobState]):
    """All RayJobs."""

    kind = "RayJob"
    wakes_on_status = True

    def __init__(self, world: OwnersWorld) -> None:
        super().__init__(world)
        self._post_job = world.client.request("POST", "Job")
        pause_seconds = RAYJOB_POLL_SECONDS * world.parameters.poll_timer_share
        self._poll_again = ReconcileOutcome(requeue_after_ns=to_ns(pause_seconds))

    def arrive(self, arrival: Arrival) -> None:
        """Create a RayJob for a user."""
        job = Job(arrival, self._engine.now_ns)
        job.run_ns = to_ns(arrival.run_seconds)
        job.makes_job = arrival.makes_job
        job.is_shut_down = arrival.is_shut_down
        job.fails = arrival.fails
        job.has_submitter_deadline = arrival.has_submitter_deadline
        self.create(job)

    def exist(self, existing: Existing) -> None:
        """Add a RayJob that was already running before the run."""
        job = Job(existing, 0)
        if existing.run_seconds is not None:
            job.ends_ns = to_ns(existing.run_seconds)
        cluster = self.owned_cluster(job)
        self.clusters.add_ready(cluster)
        job.state = JobState(Phase.RUNNING, has_finalizer=True, is_known=True, cluster=cluster.status)
        self.add_existing(job, cluster)

    def reconcile(self, key: str) -> Reconcile:
        """Reconcile a RayJob."""
        job = self.by_key.get(key)
        if not isinstance(job, Job) or job.seen_state is None:
            return GONE
        state, version = job.seen_state, job.seen_version
        if state.is_deleting:
            if state.phase is not Phase.COMPLETE:
                # This stops the job; the finalizer is removed even if the call fails.
                nanoseconds, _ = self.dashboard.call()
                yield nanoseconds
            return self._poll_again if (yield from self.release(job, version)) else FAILED
        if state.phase is Phase.COMPLETE:
            is_left = job.is_shut_down and job.seen_cluster is not None
            return FAILED if is_left and not (yield from self.delete_cluster(job)) else GONE
        if state.phase is Phase.NEW and not state.has_finalizer:
            state = state._replace(has_finalizer=True)
            if not (yield from self.write(job, version, state)):
                return FAILED
            version += 1
        if state.phase is Phase.NEW:
            wanted: JobState | None = state._replace(phase=Phase.INITIALIZING)
        else:
            wanted = yield from (self._poll if state.phase is Phase.RUNNING else self._initialize)(job, state)
        if wanted is None or (wanted != state and not (yield from self.write(job, version, wanted))):
            return FAILED
        if state.phase is Phase.INITIALIZING and wanted.phase is Phase.RUNNING:
            self.clusters.requests.finish_start((self.kind, key))
        return self._poll_again

    def _initialize(self, job: Job, state: JobState) -> _Step:
        """Create the cluster and, once it is ready, the job; return the next state, None on a failure."""
        cluster = job.seen_cluster
        if cluster is None:
            return state if (yield from self.create_cluster(job)) else None
        if not cluster.seen_status.is_ready:
            return state._replace(cluster=cluster.seen_status)
        if job.makes_job and not job.job_created:
            if (yield self._post_job) != Status.OK:
                return None
            job.job_created = True
            self.events.record(job.key, "job")
        if job.run_ns is not None:
            job.ends_ns = self._engine.now_ns + job.run_ns
            if job.has_submitter_deadline:
                self._engine.at(job.ends_ns, self._end_submitter, job)
        return state._replace(phase=Phase.RUNNING)

    def _end_submitter(self, job: Job) -> None:
        engine = self._engine
        is_current = job.ends_ns == engine.now_ns  # a conflict makes the operator submit the job again, and end later
        if is_current and not job.is_gone and engine.observer is not None:
            engine.observer.objects.write_submitter_end(engine.now_ns, job.key)

    def _poll(self, job: Job, state: JobState) -> _Step:
        if job.is_past_deadline(self._engine.now_ns):
            return state._replace(phase=Phase.COMPLETE, has_failed=True, has_passed_deadline=True)
        cluster = job.seen_cluster
        if cluster is None and not (yield from self.create_cluster(job)):
            return None
        if not job.service_created and not (yield from self.create_service(job)):
            return None
        nanoseconds, is_answered = self.dashboard.call()
        yield nanoseconds
        if not is_answered:
            return state
        is_over = job.ends_ns is not None and self._engine.now_ns >= job.ends_ns
        return state._replace(
            phase=Phase.COMPLETE if is_over else Phase.RUNNING,
            is_known=True,
            has_failed=is_over and job.fails,
            cluster=cluster.seen_status if cluster is not None else state.cluster,
        )


_POLL_SERVICE = ReconcileOutcome(requeue_after_ns=to_ns(RAYSERVICE_POLL_SECONDS))


class ServiceState(NamedTuple):
    """State of a RayService."""

    has_finalizer: bool = False
    is_deleting: bool = False
    is_named: bool = False  # whether its status names the cluster to create
    is_serving: bool = False  # whether its applications run

    @property
    def shown(self) -> str | None:
        """None: a RayService has no deployment status."""
        return None


class RayServices(Owners[ServiceState]):
    """All RayServices."""

    kind = "RayService"

    def __init__(self, world: OwnersWorld) -> None:
        super().__init__(world)
        self._put_pod = world.client.request("PUT", "Pod")
        # Keys of services whose head Pod has the label that routes traffic to it.
        self._labelled: dict[str, bool] = {}

    def arrive(self, arrival: Arrival) -> None:
        """Create a RayService for a user."""
        self.create(Owner(arrival, self._engine.now_ns, ServiceState()))

    def exist(self, existing: Existing) -> None:
        """Add a RayService that was already serving before the run."""
        state = ServiceState(has_finalizer=True, is_named=True, is_serving=True)
        service: Owner[ServiceState] = Owner(existing, 0, state)
        self._labelled[service.key] = True
        cluster = self.owned_cluster(service)
        self.clusters.add_ready(cluster)
        self.add_existing(service, cluster)

    def reconcile(self, key: str) -> Reconcile:
        """Reconcile a RayService."""
        service = self.by_key.get(key)
        if service is None or service.seen_state is None:
            return GONE
        state, version = service.seen_state, service.seen_version
        if state.is_deleting:
            if service.seen_cluster is not None:
                # The finalizer stays until the cluster is gone.
                return _POLL_SERVICE if (yield from self.delete_cluster(service)) else FAILED
            return GONE if (yield from self.release(service, version)) else FAILED
        if not state.has_finalizer:
            wanted: ServiceState | None = state._replace(has_finalizer=True)
        elif not state.is_named:
            wanted = state._replace(is_named=True)
        else:
            wanted = yield from self._serve(service, state)
        if wanted is None or (wanted != state and not (yield from self.write(service, version, wanted))):
            return FAILED
        return _POLL_SERVICE

    def _serve(
        self, service: Owner[ServiceState], state: ServiceState
    ) -> Generator[Request | int, int, ServiceState | None]:
        """Create or check cluster, head and applications; return the new state, None on a failure."""
        cluster = service.seen_cluster
        if cluster is None:
            # The reconcile that creates the cluster continues with its head Pod, does not find it, and fails.
            yield from self.create_cluster(service)
            return None
        if not cluster.groups[0].seen or not (yield from self._check_health(service, cluster)):
            return None
        if not cluster.seen_status.head_running:
            return state
        nanoseconds, is_answered = self.dashboard.call()
        yield nanoseconds
        if not is_answered:
            return None
        if not service.service_created and not (
            (yield from self.create_service(service)) and (yield from self.create_service(service))
        ):
            return None
        return state._replace(is_serving=True)

    def _check_health(self, service: Owner[ServiceState], cluster: Cluster) -> Generator[Request | int, int, bool]:
        """Check the head's health and update its Pod's label; return False on a failure."""
        is_healthy = False
        if cluster.seen_head_running:  # before that, nothing listens and the call fails immediately
            nanoseconds, is_healthy = self.dashboard.call()
            yield nanoseconds
        if self._labelled.get(service.key, False) != is_healthy:
            if (yield self._put_pod) != Status.OK:
                return False
            self._labelled[service.key] = is_healthy
            self.clusters.wake(cluster.key)
        return True
