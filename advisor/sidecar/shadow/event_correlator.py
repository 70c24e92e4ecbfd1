"""Correlates the operator's log, objects and metrics into one shadow queue per controller.

Events must arrive in order of time. This module reads no clock and does no I/O.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping

from advisor.knowledge.defaults import PRIORITY_EVENT
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.log.log_reader import QueueContent
from advisor.sidecar.shadow.busy_time import BusyTime
from advisor.sidecar.shadow.reconcile_tracker import Gauges, ReconcileEnded, ReconcileStarted, ReconcileTracker
from advisor.sidecar.shadow.shadow_controller import NO_PRIORITIES, ShadowController
from advisor.simulator.queueing.handlers import is_unchanged
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.types import AddOptions, to_ns
from advisor.sources.kubernetes.kinds import ObservedObject

_ONE_START_SECONDS = 10.0
"""Sources of one controller that start within this time belong to the same start."""
_SWEEP_SECONDS = 600.0
_FINISHED_STATES = frozenset({"Complete", "Failed", "ValidationFailed"})
"""KubeRay does not poll a RayJob in these states (``Reconcile`` in ``rayjob_controller.go``)."""


class EventCorrelator:
    """Maintains the shadow queues of all controllers.

    Args:
        awaited: kinds whose objects are not listed yet; until then the queues that depend on them are unknown.
    """

    def __init__(
        self,
        on_ended: Callable[[ReconcileEnded, str], None] = lambda _ended, _priority: None,
        awaited: Iterable[str] = (),
    ) -> None:
        self.tracker = ReconcileTracker(self._is_finished)
        self.busy_times: defaultdict[str, BusyTime] = defaultdict(BusyTime)
        self.controllers: dict[str, ShadowController] = {}
        self._objects: dict[str, dict[str, ObservedObject]] = {}
        self._started: dict[str, float] = {}
        self._recovered: set[str] = set()
        self._has_priorities = True
        self._swept_at = 0.0
        self._on_ended = on_ended
        self._awaited = set(awaited)

    def controller(self, name: str) -> ShadowController:
        """Return the shadow of a controller, created on first use."""
        controller = self.controllers.get(name)
        if controller is None:
            controller = self.controllers[name] = ShadowController(name, has_priorities=self._has_priorities)
        return controller

    def record(self, record: LogRecord) -> None:
        """Process one log record."""
        if record.subject is Subject.SOURCE_STARTED:
            self._source_started(record)
        elif record.name:
            self._apply(self.tracker.take(record))

    def change(self, time: float, change: Change[ObservedObject]) -> None:
        """Process one change of a watched object."""
        obj = change.new or change.old
        if obj is None:
            return
        known = self._objects.setdefault(obj.kind, {})
        if change.new is None:
            known.pop(obj.key, None)
        else:
            known[obj.key] = change.new
        if change.type is ChangeType.UPDATE and is_unchanged(change):
            # The sidecar repeated its list; the operator did not.
            return
        now_ns = to_ns(time)
        for name, rules in RULES.items():
            for kind, watch in rules.watches:
                if kind != obj.kind:
                    continue
                controller = self.controller(name)
                if change.is_initial_list:
                    self._queue_existing(time, controller, change)
                else:
                    watch.handle(now_ns, change, controller)

    def mark_listed(self, kind: str) -> None:
        """Record that all objects of a kind have been listed."""
        self._awaited.discard(kind)

    def knows_queue(self, name: str) -> bool:
        """Return whether all kinds that a controller watches have been listed."""
        return name in RULES and self._awaited.isdisjoint(kind for kind, _ in RULES[name].watches)

    def add_scrape(self, time: float, gauges: Mapping[str, Gauges]) -> None:
        """Process one scrape of the operator's metrics, by controller."""
        labels = {label for gauge in gauges.values() for label in gauge.depths}
        if labels and (labels != {NO_PRIORITIES}) != self._has_priorities:
            self._switch_queues()
        for began, last_line in self.tracker.in_progress():
            self.busy_times[began.controller].add_line(began.key, last_line)
        for name, gauge in gauges.items():
            if gauge.max_workers is not None and gauge.max_workers >= 1.0:
                self.tracker.set_workers(name, round(gauge.max_workers))
            if gauge.active_workers is not None:
                busy_time = self.busy_times[name]
                running = busy_time.add_scrape(time, gauge)
                self._apply(self.tracker.add_scrape(time, name, gauge.active_workers, running, busy_time.tail_seconds))
            # controller-runtime exposes these gauges from the start of the workers on.
            if gauge.max_workers is not None:
                self.controller(name).add_scrape(time, gauge.depths, is_known=self.knows_queue(name))
                if gauge.results:
                    self.controller(name).compare_results(gauge.results)
                self._recover_priorities(name, gauge.process_started_at)

    def _recover_priorities(self, name: str, process_started_at: float | None) -> None:
        """Find the keys at the low priority, if the log lacks the controller's start. It acts once for each start.

        The start has queued all objects at that priority. A key is still there if neither its object nor a RayCluster
        of that object has been written since. Other owned objects rarely change without a write of their owner.
        """
        is_done = name in self._started or name in self._recovered
        if is_done or process_started_at is None or not self.knows_queue(name):
            return
        self._recovered.add(name)
        kind = RULES[name].kind
        changed_owners = {
            f"{cluster.namespace}/{owner.name}"
            for cluster in self._objects.get("RayCluster", {}).values()
            for owner in cluster.owners
            if owner.kind == kind and not _is_unchanged_since(cluster, process_started_at)
        }
        for key, observed in self._objects.get(kind, {}).items():
            if key not in changed_owners and _is_unchanged_since(observed, process_started_at):
                self.controller(name).mark_unchanged(key)

    def content(self, content: QueueContent) -> None:
        """Process a queue dump of the verbose log."""
        self.controller(content.controller).content(content.time, content.items)

    def tick(self, now: float) -> None:
        """Advance all state machines to a time."""
        self._apply(self.tracker.tick(now))
        for controller in self.controllers.values():
            controller.tick(now)
        for busy_time in self.busy_times.values():
            busy_time.tick(now)
        if abs(now - self._swept_at) >= _SWEEP_SECONDS:
            self._swept_at = now
            objects = {kind.lower(): known for kind, known in self._objects.items()}
            for name, controller in self.controllers.items():
                controller.drop_orphans(now, objects.get(name, {}))

    def add_restart(self, since: float) -> None:
        """Reset the controllers of an operator that has restarted."""
        for name, controller in self.controllers.items():
            if self._started.get(name, float("-inf")) < since:
                self._started.pop(name, None)
                self._recovered.discard(name)
                self.tracker.restart(name)
                self.busy_times[name].restart(since)
                controller.stop()

    def reset_clock(self) -> None:
        """Forget all keys after a change of the wall clock; counters go on."""
        self.tracker.restart()
        self._started.clear()
        self._recovered.clear()
        for controller in self.controllers.values():
            controller.stop()
        for busy_time in self.busy_times.values():
            busy_time.reset_clock()

    def _is_finished(self, controller: str, key: str) -> bool:
        job = self._objects.get("RayJob", {}).get(key) if controller == "rayjob" else None
        return job is not None and job.state in _FINISHED_STATES

    def _source_started(self, record: LogRecord) -> None:
        name, before = record.controller, self._started.get(record.controller)
        if before is not None and 0.0 <= record.time - before < _ONE_START_SECONDS:
            return
        self._started[name] = record.time
        self.tracker.restart(name)
        self.busy_times[name].restart(record.time)
        self._start(name, record.time)

    def _start(self, name: str, time: float, had: Collection[str] = ()) -> None:
        controller = self.controller(name)
        controller.start(time, had)
        for kind, _ in RULES[name].watches if name in RULES else ():
            for obj in self._objects.get(kind, {}).values():
                self._queue_existing(time, controller, Change(ChangeType.CREATE, None, obj, is_initial_list=True))

    def _switch_queues(self) -> None:
        """Recreate the shadows for the other kind of queue."""
        self._has_priorities = not self._has_priorities
        before, self.controllers = self.controllers, {}
        for name, controller in before.items():
            if controller.is_draining:
                self._start(name, self._started[name], controller.had)
        self.busy_times.clear()
        self._apply(began for began, _ in self.tracker.in_progress())

    def _queue_existing(self, time: float, controller: ShadowController, change: Change[ObservedObject]) -> None:
        """Queue the keys of a listed object. If it is younger than the controller, the operator saw its creation."""
        created = None if change.new is None else change.new.created
        is_younger = created is not None and self._started.get(controller.name, time) < created <= time
        collected = _Keys()
        for kind, watch in RULES[controller.name].watches:
            if change.new is not None and kind == change.new.kind:
                watch.handle(0, change, collected)
        for key in collected.keys:
            controller.add_existing(key)
            if is_younger:
                controller.set_cause(to_ns(time), key, PRIORITY_EVENT)

    def _apply(self, events: Iterable[ReconcileStarted | ReconcileEnded]) -> None:
        for event in events:
            if isinstance(event, ReconcileStarted):
                priority = self.controller(event.controller).start_reconcile(event)
                self.busy_times[event.controller].start_reconcile(event, priority)
            else:
                self.busy_times[event.began.controller].end_reconcile(event)
                self._on_ended(event, self.controller(event.began.controller).end_reconcile(event))


def _is_unchanged_since(observed: ObservedObject, time: float) -> bool:
    return bool(observed.writers) and all(writer.time < time for writer in observed.writers)


class _Keys:
    """Collects keys instead of queueing them."""

    has_priorities = True

    def __init__(self) -> None:
        self.keys: dict[str, None] = {}

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        self.keys.update(dict.fromkeys(keys))
