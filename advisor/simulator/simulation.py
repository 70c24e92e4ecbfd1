"""A run of the simulator: operator, cluster and workload."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS, RAYSERVICE_POLL_SECONDS
from advisor.knowledge.reconcile_programs import FIXED_WORKERS
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.queueing.rate_limiters import ClientBuckets
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.run_result import DepthSample, RunResult, controller_result, request_results
from advisor.simulator.workload import Existing, Restart, Workload
from advisor.simulator.world.api_client import Client, Dashboard, Random, Watch
from advisor.simulator.world.background_requests import EventRecorder, Lease, Standby
from advisor.simulator.world.cluster_owners import OwnersWorld, RayJobs, RayServices
from advisor.simulator.world.controller import ControllerResources, Program, SimulatedController
from advisor.simulator.world.feature_gates import GatedController, make_gated_controllers
from advisor.simulator.world.pods import Pods
from advisor.simulator.world.ray_clusters import Cluster, RayClusters, WatchedRayClusters
from advisor.simulator.world.virtual_time import CpuQuota, EventLoop, ServerQueue
from advisor.simulator.world.workload_driver import Progress, WorkloadDriver

_LABELS = {"RayCluster": "raycluster", "RayJob": "rayjob", "RayService": "rayservice"}
# Requeue intervals; that of RayClusters is a setting.
_POLL_SECONDS = {"RayJob": RAYJOB_POLL_SECONDS, "RayService": RAYSERVICE_POLL_SECONDS}


@dataclass(frozen=True, slots=True)
class Controlled:
    """A controller of the operator and its objects."""

    program: Program
    connect: Callable[[SimulatedController], None]
    list_all: Callable[[], Iterable[str]]  # refreshes the cache and returns all keys
    workers: int | None = None  # fixed number of workers; None for `--reconcile-concurrency`


class OperatorProcess:
    """The operator, across restarts."""

    def __init__(self, resources: ControllerResources, events: EventRecorder, kinds: Mapping[str, Controlled]) -> None:
        self.controllers: dict[str, SimulatedController] = {}  # controllers of the current or last process, by label
        # Controllers of earlier processes, by label.
        self.ended: dict[str, list[SimulatedController]] = {name: [] for name in kinds}
        self.is_up = False
        self.resources = resources  # shared by the controllers of the next process
        self._events = events
        self._kinds = kinds
        self.lease = Lease(resources.engine, resources.client)

    def start(self, *, is_first: bool = False) -> None:
        """Start a process with full rate limiters and empty queues, and take the lease.

        A new process first lists all objects, which adds their keys at low priority. The first process of a run has
        been running for a long time and lists nothing.
        """
        self.is_up = True
        resources = self.resources
        observer = resources.engine.observer
        if observer is not None and not is_first:
            observer.on_restarted(resources.engine.now_ns)
        resources.client.start(ClientBuckets(resources.settings.qps, resources.settings.burst))
        self._events.start()
        for name, kind in self._kinds.items():
            own = resources
            if kind.workers is not None:
                own = replace(resources, settings=replace(resources.settings, concurrency=kind.workers))
            self.controllers[name] = controller = SimulatedController(name, own, kind.program)
            kind.connect(controller)
            if not is_first:
                controller.add_listed(kind.list_all())
            controller.start()
        self.lease.start()

    def stop(self) -> None:
        """Stop the process and drop everything that it had scheduled."""
        self.is_up = False
        self.lease.stop()
        for name, controller in self.controllers.items():
            controller.stop()
            self.ended[name].append(controller)
        self.resources.engine.drop((self.resources.client, self._events, self.lease, *self.controllers.values()))


def simulate(
    workload: Workload,
    settings: OperatorSettings,
    world: WorldParameters,
    random: Random,
    *,
    sample_seconds: float | None = None,
) -> RunResult:
    """Run a valid workload. The same arguments give the same result, bit for bit."""
    simulation = Simulation(workload, settings, world, random, sample_seconds=sample_seconds)
    simulation.advance(None)
    return simulation.result()


class Simulation:
    """A run in progress."""

    def __init__(
        self,
        workload: Workload,
        settings: OperatorSettings,
        world: WorldParameters,
        random: Random,
        *,
        sample_seconds: float | None = None,
    ) -> None:
        self.workload = workload
        self.settings = settings  # settings of the current or next operator process
        self.world = world
        self.engine = engine = EventLoop()
        self.line = ServerQueue()
        self.cpu = CpuQuota(settings.cpu_limit_cores, world.throttled_cpu_share)
        self.client = client = Client(engine, self.line, self.cpu, world, random)
        watch = Watch(engine, self.line, self.cpu, world, random)
        events = EventRecorder(client, as_series=settings.events_as_series)
        pods = Pods(engine, self.line, watch, world, random)
        dashboard = Dashboard(engine, world, random)
        clusters = WatchedRayClusters if settings.gates else RayClusters
        self.clusters = clusters(client, watch, pods, events, world.faults, settings.resync_seconds)
        self.clusters.on_ready = self._cluster_ready
        self.clusters.worker_failure_ends_pass = settings.worker_failure_ends_pass
        owners = OwnersWorld(engine, self.line, client, watch, self.clusters, events, dashboard, world)
        self.jobs = RayJobs(owners)
        self.services = RayServices(owners)
        self._context = owners
        self.owners: dict[str, RayJobs | RayServices] = {"RayJob": self.jobs, "RayService": self.services}
        self._gated: dict[str, GatedController] = {}
        if isinstance(self.clusters, WatchedRayClusters):
            self._gated = make_gated_controllers(settings.gates, owners, self.clusters, self.jobs, workload.cron_jobs)
        read_ns = None if world.read_seconds is None else to_ns(world.read_seconds)
        resources = ControllerResources(engine, client, self.cpu, settings, to_ns(world.reconcile_seconds), read_ns)
        self.operator = OperatorProcess(resources, events, self._list_controlled())
        self._progress = Progress(workload)
        self._depth_samples: list[DepthSample] = []
        self._sample_ns = to_ns(sample_seconds or 0.0)
        self.end_ns = to_ns(workload.duration_seconds) if workload.duration_seconds is not None else None
        self._users: WorkloadDriver | None = None
        self._is_over = False

    @property
    def controllers(self) -> dict[str, SimulatedController]:
        """Controllers of the current or last process, by label."""
        return self.operator.controllers

    @property
    def is_complete(self) -> bool:
        """Whether all arrivals are ready and all scalings complete."""
        return self._progress.is_complete

    def advance(self, to_seconds: float | None) -> None:
        """Run up to a time, at most to the end of the workload."""
        if self._is_over:
            return
        if self._users is None:
            self._start()
        until = self.workload.limit_seconds if to_seconds is None else to_seconds
        until_ns = to_ns(until)
        self.engine.run(until_ns if self.end_ns is None else min(until_ns, self.end_ns))

    def plan(self, more: Workload) -> None:
        """Add load to a run that has started; none of it may lie in the past.

        The end of the run and the set of controllers stay the same.
        """
        assert self._users is not None
        self._users.start(replace(more, existing=()))
        self._plan_outages(more)

    def result(self) -> RunResult:
        """Return the result so far."""
        now_ns = self.engine.now_ns
        progress, pods, operator = self._progress, self.clusters.pods, self.operator
        processes = {
            name: [*operator.ended[name], *([controller] if operator.is_up else [])] or [controller]
            for name, controller in operator.controllers.items()
        }
        return RunResult(
            settings=self.settings,
            run_seconds=now_ns / 1e9,
            makespan_seconds=progress.makespan_seconds,
            ready_seconds=tuple(progress.ready_seconds),
            controllers=tuple(controller_result(name, instances, now_ns) for name, instances in processes.items()),
            requests=request_results(self.client),
            server_requests=self.line.served,
            pod_running_seconds_mean=pods.starting_ns / pods.started / 1e9 if pods.started else None,
            conflicts=self.clusters.conflicts + self.jobs.conflicts + self.services.conflicts,
            cpu_seconds=self.cpu.used_ns / 1e9,
            cpu_throttled_seconds=self.cpu.throttled_ns / 1e9,
            depth_samples=tuple(self._depth_samples),
            events=self.engine.events,
            scaled_seconds=tuple(progress.scaled_seconds),
            user_requests=self.clusters.requests.list_requests(),
        )

    def _list_controlled(self) -> dict[str, Controlled]:
        """Return the controllers that the run needs: RayClusters, other kinds in the workload, feature gates."""
        kinds = {group.kind for group in self.workload.existing} | {arrival.kind for arrival in self.workload.arrivals}
        controlled = {"raycluster": _make_controlled(self.clusters)}
        if "RayJob" in kinds or ("raycronjob" in self._gated and self.workload.cron_jobs):
            controlled["rayjob"] = _make_controlled(self.jobs)
        if "RayService" in kinds:
            controlled["rayservice"] = _make_controlled(self.services)
        for name, controller in self._gated.items():
            controlled[name] = _make_controlled(controller, FIXED_WORKERS.get(name))
        return controlled

    def _start(self) -> None:
        work_ns = to_ns(self.world.server_work_seconds)
        self.operator.start(is_first=True)
        self._users = WorkloadDriver(self._context, self.owners, self._deleted)
        self._users.start(self.workload)
        for controller in self._gated.values():
            controller.settle()
        for kind in _LABELS:
            self._spread_timers(kind, [group for group in self.workload.existing if group.kind == kind])
        self._plan_outages(self.workload)
        for _ in range(self.settings.replicas - 1):
            Standby(self.engine, self.line, work_ns).start()
        if self._sample_ns:
            self.engine.at(0, self._sample)

    def _plan_outages(self, workload: Workload) -> None:
        for restart in workload.restarts:
            self.engine.at(to_ns(restart.at_seconds), self._stop_operator, restart)
        for slow in workload.slowdowns:
            self.engine.at(to_ns(slow.from_seconds), self._slow_server, slow.factor)
            self.engine.at(to_ns(slow.to_seconds), self._slow_server, 1.0)

    def _slow_server(self, factor: float) -> None:
        """The simulation owns this event, since a restart drops those of the client."""
        self.client.stretch(factor)

    def _spread_timers(self, kind: str, existing: list[Existing]) -> None:
        """Spread the requeue timers of idle objects and of their clusters evenly."""
        seconds = _POLL_SECONDS.get(kind, self.settings.resync_seconds)
        for place, group in enumerate(existing):
            phase = (place + 0.5) / len(existing)
            self.controllers[_LABELS[kind]].add_after(to_ns(phase * seconds), group.key)
            if kind in _POLL_SECONDS:
                cluster = self.owners[kind].by_key[group.key].cluster
                if cluster is not None:
                    delay_ns = to_ns(phase * self.settings.resync_seconds)
                    self.controllers["raycluster"].add_after(delay_ns, cluster.key)

    def _stop_operator(self, restart: Restart) -> None:
        if self.operator.is_up:
            self.operator.stop()
            if (new := restart.settings) is not None:
                self.settings = replace(self.settings, concurrency=new.concurrency, qps=new.qps, burst=new.burst)
                self.operator.resources = replace(self.operator.resources, settings=self.settings)
            self.engine.at(self.engine.now_ns + to_ns(restart.down_seconds), self._start_operator)

    def _start_operator(self, _: object) -> None:
        self.operator.start()

    def _cluster_ready(self, cluster: Cluster) -> None:
        was_complete = self._progress.is_complete
        self._progress.ready(cluster, self.engine.now_ns)
        self._plan_end(was_complete=was_complete)

    def _deleted(self, kind: str, key: str) -> None:
        was_complete = self._progress.is_complete
        self._progress.give_up(kind, key)
        self._plan_end(was_complete=was_complete)

    def _plan_end(self, *, was_complete: bool) -> None:
        """Schedule the end of the run once the workload is complete."""
        if self.end_ns is None and self._progress.is_complete and not was_complete:
            self.end_ns = self.engine.now_ns + to_ns(self.workload.tail_seconds)
            self.engine.at(self.end_ns, self._stop)

    def _stop(self, _: object) -> None:
        self._is_over = True
        self.engine.stop()

    def _sample(self, _: object) -> None:
        now_ns = self.engine.now_ns
        for name, controller in self.controllers.items():
            is_up = self.operator.is_up
            depth = {str(label): depth for label, depth in controller.queue.metrics.depth.items()} if is_up else {}
            active = controller.loop.metrics.active_workers
            self._depth_samples.append(DepthSample(now_ns / 1e9, name, depth, active))
        self.engine.at(now_ns + self._sample_ns, self._sample)


def _make_controlled(
    objects: RayClusters | RayJobs | RayServices | GatedController, workers: int | None = None
) -> Controlled:
    return Controlled(objects.reconcile, objects.connect, objects.list_all, workers)
