"""Simulated Pods: creation, start and deletion, the operator's cache, and its scale expectations.

A group of Pods is a worker group of a RayCluster, or its head. Expectations work as in KubeRay's
ray-operator/controllers/ray/expectations/scale_expectations.go.
"""

from collections import deque
from typing import TYPE_CHECKING

from advisor.simulator.parameters import WorldParameters
from advisor.simulator.queueing.expectations import CREATE_TIMEOUT_NS
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.world.api_client import Random, Watch
from advisor.simulator.world.recorded_lines import PodView
from advisor.simulator.world.virtual_time import EventLoop, ServerQueue

if TYPE_CHECKING:
    from collections.abc import Callable


class ClusterPods:
    """Pods of one cluster in the operator's cache; base class of `Cluster`."""

    __slots__ = ("key", "last_started_ns", "seen_head_running", "seen_pods", "seen_running", "started_pods")

    def __init__(self, key: str) -> None:
        self.key = key
        self.seen_pods = 0  # cached Pods, head included
        self.seen_running = 0
        self.seen_head_running = False
        # At the API server, which the cache follows with a lag: Pods that have started in the run, and the last start.
        self.started_pods = 0
        self.last_started_ns = 0


# Neither `Group` nor `Pod` is a dataclass: a generated constructor is not compiled.
class Group:
    """A group of Pods."""

    __slots__ = ("desired", "expected", "is_head", "owner", "pods", "seen", "seen_desired")

    def __init__(self, owner: ClusterPods, desired: int, is_head: bool = False) -> None:
        self.owner = owner
        self.desired = desired
        self.is_head = is_head
        self.seen_desired = 0
        self.pods: list[Pod] = []  # existing Pods, oldest first
        self.seen: list[Pod] = []  # Pods in the operator's cache, in order of arrival there
        # Pods whose creation or deletion is not in the cache yet, in order of the request.
        self.expected: list[Pod] = []

    def is_settled(self, now_ns: int) -> bool:
        """Return whether all expectations are met; met ones are removed, up to the first that is not.

        A creation counts as seen 30 s after the request, a deletion only when the Pod is gone.
        """
        expected = self.expected
        met = 0
        for pod in expected:
            if pod.is_seen is pod.is_leaving and (pod.is_leaving or now_ns - pod.requested_ns <= CREATE_TIMEOUT_NS):
                break
            met += 1
        del expected[:met]
        return not expected


class Pod:
    """One Pod."""

    __slots__ = ("bound_ns", "exists", "group", "is_leaving", "is_running", "is_seen", "requested_ns")

    def __init__(self, group: Group, requested_ns: int) -> None:
        self.group = group
        self.requested_ns = requested_ns  # time of its creation, or of the request to delete it
        self.exists = True
        self.is_seen = False
        self.is_leaving = False
        self.is_running = False  # whether the cache has it running
        self.bound_ns = 0  # time at which the cache had it bound to a node


class Pods:
    """Creates, starts and deletes Pods, and sends their events to the operator."""

    def __init__(
        self,
        engine: EventLoop,
        line: ServerQueue,
        watch: Watch,
        world: WorldParameters,
        random: Random,
    ) -> None:
        self.wake: Callable[[str], None] = lambda _: None  # called with the cluster's key at each event of its Pods
        # Called first with time and key; if it returns True, `wake` is not needed.
        self.merges: Callable[[int, str], bool] = lambda _now_ns, _key: False
        # Called with the cluster's key when a Pod is bound; returns how much longer than others it takes to start.
        self.get_delay_ns: Callable[[str], int] | None = None
        self.writes = 0  # writes of scheduler and kubelets: bind, status, removal
        self.started = 0
        self.starting_ns = 0  # total time of Pods from bound to running
        self.engine = engine
        self._line = line
        self._watch = watch
        self._draw = random.random
        self._faults = world.faults
        self._pending_ratio = world.faults.pod_pending_ratio
        self._work_ns = to_ns(world.pod_work_seconds)
        self._starts_ns = tuple(to_ns(world.pod_start_seconds * factor) for factor in world.pod_start_spread)
        self._choices = float(len(self._starts_ns))
        self._stop_ns = to_ns(world.pod_stop_seconds)
        self._starters = world.pod_starters
        self._to_start: deque[Pod] = deque()
        # A bound method costs an allocation per use.
        self._on_seen = self._see
        self._on_bound = self._see_bound
        self._on_running = self._see_running

    def create(self, group: Group) -> None:
        """Create a Pod for the operator. Its group is skipped until the cache has the Pod."""
        engine = self.engine
        pod = Pod(group, engine.now_ns)
        group.pods.append(pod)
        group.expected.append(pod)
        if engine.observer is not None:
            self._show(pod, "ADDED")
        self._watch.deliver(self._on_seen, pod)

    def add_running(self, group: Group) -> None:
        """Add a Pod that was already running before the run."""
        pod = Pod(group, 0)
        group.pods.append(pod)
        self._enter(pod)
        self._run(pod)
        self._show(pod, "EXISTING")

    def delete(self, pod: Pod) -> None:
        """Delete a Pod for the operator. Its group is skipped until the Pod is gone."""
        pod.group.expected.append(pod)
        self.end(pod)

    def end(self, pod: Pod) -> None:
        """Begin the deletion of a Pod."""
        now_ns = self.engine.now_ns
        pod.requested_ns = now_ns
        if pod.is_leaving:
            return
        pod.is_leaving = True
        self._show(pod, "MODIFIED")
        self._watch.deliver(self._see_change, pod)
        faults = self._faults
        end_ns = now_ns + self._stop_ns
        if faults.pod_stuck_ratio and self._fails(faults.pod_stuck_ratio):
            if faults.to_seconds is None:
                return
            end_ns = max(end_ns, to_ns(faults.to_seconds))
        self.engine.at(end_ns, self._remove, pod)

    def collect(self, group: Group) -> None:
        """Delete all Pods of a group as the garbage collector does, with one write each."""
        for pod in group.pods:
            self.writes += 1
            self.engine.at(self._line.finish_ns(self.engine.now_ns, self._work_ns), self.end, pod)

    def list_group(self, group: Group) -> None:
        """Refresh the cache of a group for a new operator process, without expectations."""
        group.expected.clear()
        group.seen_desired = group.desired
        for pod in [pod for pod in group.seen if not pod.exists]:
            self._leave(pod)
        for pod in group.pods:
            if not pod.is_seen:
                self._enter(pod)

    def _show(self, pod: Pod, event: str) -> None:
        engine, group = self.engine, pod.group
        if engine.observer is not None:
            look = PodView(pod, group.owner.key, is_head=group.is_head, is_running=pod.is_running)
            engine.observer.on_pod_changed(engine.now_ns, event, look)

    def _fails(self, ratio: float) -> bool:
        return self._faults.are_active(self.engine.now_ns) and self._draw() < ratio

    # Start of a Pod: created, seen, bound, running. Each step is an event that adds the cluster's key.

    def _see(self, pod: Pod) -> None:
        if not pod.exists:
            return
        if not pod.is_seen:
            pod.is_seen = True
            group = pod.group
            group.seen.append(pod)
            owner = group.owner
            owner.seen_pods += 1
            merges = self.merges
            if not merges(self.engine.now_ns, owner.key):
                self.wake(owner.key)
        if self._pending_ratio and self._fails(self._pending_ratio):
            return
        self.writes += 1
        self._watch.write(self._work_ns, self._on_bound, pod)

    def _see_bound(self, pod: Pod) -> None:
        engine = self.engine
        pod.bound_ns = engine.now_ns
        if engine.observer is not None:
            self._show(pod, "MODIFIED")
        key = pod.group.owner.key
        merges = self.merges
        if not merges(engine.now_ns, key):
            self.wake(key)
        draw = self._draw
        start_ns = self._starts_ns[int(draw() * self._choices)]
        get_delay_ns = self.get_delay_ns
        if get_delay_ns is not None:
            start_ns += get_delay_ns(key)
        if start_ns:
            engine.at(engine.now_ns + start_ns, self._start, pod)
        else:
            self._start(pod)

    def _start(self, pod: Pod) -> None:
        if not pod.exists:
            return
        if not self._starters:
            self._to_start.append(pod)
        else:
            self._starters -= 1
            self.writes += 1
            self._watch.write(self._work_ns, self._on_running, pod)
            owner = pod.group.owner
            owner.started_pods += 1
            owner.last_started_ns = self._line.free_ns

    def _see_running(self, pod: Pod) -> None:
        self._starters += 1
        while self._to_start and self._starters:
            self._start(self._to_start.popleft())
        if pod.is_seen:
            # Inlined `_run`: saves a call.
            pod.is_running = True
            group = pod.group
            owner = group.owner
            owner.seen_running += 1
            if group.is_head:
                owner.seen_head_running = True
            engine = self.engine
            self.started += 1
            self.starting_ns += engine.now_ns - pod.bound_ns
            if engine.observer is not None:
                self._show(pod, "MODIFIED")
            merges = self.merges
            if not merges(engine.now_ns, owner.key):
                self.wake(owner.key)

    def _enter(self, pod: Pod) -> None:
        pod.is_seen = True
        pod.group.seen.append(pod)
        pod.group.owner.seen_pods += 1

    def _run(self, pod: Pod) -> None:
        pod.is_running = True
        pod.group.owner.seen_running += 1
        if pod.group.is_head:
            pod.group.owner.seen_head_running = True

    # End of a Pod: terminating, removed.

    def _see_change(self, pod: Pod) -> None:
        self.wake(pod.group.owner.key)

    def _remove(self, pod: Pod) -> None:
        pod.exists = False
        pod.group.pods.remove(pod)
        self._show(pod, "DELETED")
        self.writes += 1
        self._watch.write(self._work_ns, self._see_removed, pod)

    def _see_removed(self, pod: Pod) -> None:
        if pod.is_seen:
            self._leave(pod)
            self.wake(pod.group.owner.key)

    def _leave(self, pod: Pod) -> None:
        group = pod.group
        pod.is_seen = False
        group.seen.remove(pod)
        group.owner.seen_pods -= 1
        if pod.is_running:
            group.owner.seen_running -= 1
            if group.is_head:
                group.owner.seen_head_running = False
