"""Routing of log lines, object changes and scrapes to each controller's shadow queue."""

from dataclasses import dataclass, field

import pytest

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.log.log_reader import QueueContent, QueueItem
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sidecar.shadow.reconcile_tracker import Gauges, ReconcileEnded
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference
from advisor.sources.kubernetes.kinds import ObservedObject

CLUSTERS = "raycluster"
KINDS = ("RayCluster", "Pod", "Service")


def cluster(name: str = "a", *, version: int = 1, generation: int = 1) -> ObservedObject:
    return ObservedObject(kind="RayCluster", namespace="ns", name=name, resource_version=version, generation=generation)


def owned(kind: str = "Pod", name: str = "p", *, owner: str = "a", owner_kind: str = "RayCluster") -> ObservedObject:
    """Build an object with an owner, by default a RayCluster."""
    return ObservedObject(
        kind=kind, namespace="ns", name=name, owners=(OwnerReference(owner_kind, owner, "uid"),), resource_version=1
    )


@dataclass
class World:
    """A correlator and the ended reconciles that it reported."""

    correlator: EventCorrelator
    ended: list[tuple[ReconcileEnded, str]] = field(default_factory=list)

    def depths(self) -> dict[str, dict[str, int]]:
        """Return the non-zero depths by controller and priority."""
        found = {
            name: {label: depth for label, depth in controller.depth().items() if depth}
            for name, controller in self.correlator.controllers.items()
        }
        return {name: depths for name, depths in found.items() if depths}

    def has(self, time: float, *objects: ObservedObject, is_initial_list: bool = False) -> None:
        """Report the creation of objects."""
        for obj in objects:
            self.correlator.change(time, Change(ChangeType.CREATE, None, obj, is_initial_list=is_initial_list))

    def log(
        self, time: float, subject: Subject = Subject.LINE, *, key: str = "a", identity: str = "1", name: str = CLUSTERS
    ) -> None:
        """Report a log line of a reconcile."""
        self.correlator.record(
            LogRecord(
                time=time,
                subject=subject,
                controller=name,
                namespace="ns" if key else "",
                name=key,
                reconcile_id=identity,
                exact=subject in (Subject.START, Subject.END),
            )
        )

    def starts(self, time: float, name: str = CLUSTERS) -> None:
        """Report that a controller started an event source."""
        self.log(time, Subject.SOURCE_STARTED, key="", identity="", name=name)

    def scrape(self, time: float, depths: dict[str, float], name: str = CLUSTERS, **gauges: float) -> None:
        """Report a scrape of one controller."""
        self.correlator.add_scrape(time, {name: Gauges(depths=depths, **{"max_workers": 1.0} | gauges)})

    def active(self, name: str = CLUSTERS) -> int:
        """Count the shadow's busy workers."""
        return sum(view.active_workers for view in self.correlator.controller(name).views(0.0).values())


def make_world(*, awaited: tuple[str, ...] = ()) -> World:
    ended: list[tuple[ReconcileEnded, str]] = []
    return World(EventCorrelator(lambda event, priority: ended.append((event, priority)), awaited), ended)


@pytest.fixture
def world() -> World:
    """A correlator that waits for no initial list."""
    return make_world()


class TestChanges:
    def test_change_enqueues_own_and_owner_controller(self, world: World) -> None:
        world.has(1.0, owned("RayCluster", "c", owner="job", owner_kind="RayJob"))
        assert world.depths() == {"raycluster": {"0": 1}, "rayjob": {"0": 1}}

    def test_owned_object_enqueues_its_owner(self, world: World) -> None:
        world.has(1.0, owned())
        newer = owned()
        world.correlator.change(2.0, Change(ChangeType.DELETE, newer, None))
        assert world.depths() == {"raycluster": {"0": 1}}
        assert world.correlator.controller(CLUSTERS)._queue.metrics.deduplicated_adds == 1

    def test_status_write_does_not_enqueue(self, world: World) -> None:
        world.correlator.change(1.0, Change(ChangeType.UPDATE, cluster(version=1), cluster(version=2)))
        assert world.depths() == {}
        world.correlator.change(1.0, Change(ChangeType.UPDATE, cluster(version=2), cluster(version=3, generation=2)))
        assert world.depths() == {"raycluster": {"0": 1}}

    def test_relist_with_equal_version_does_not_enqueue(self, world: World) -> None:
        world.correlator.change(1.0, Change(ChangeType.UPDATE, owned(), owned()))
        assert world.depths() == {}

    def test_initial_list_of_running_operator_does_not_enqueue(self, world: World) -> None:
        world.has(1.0, cluster("a"), owned(), is_initial_list=True)
        assert world.depths() == {}

    def test_unwatched_kind_does_not_enqueue(self, world: World) -> None:
        world.has(1.0, owned("Secret"))
        world.correlator.change(1.0, Change(ChangeType.GENERIC, None, None))
        assert world.correlator.controllers == {}


class TestStart:
    def test_known_objects_enter_at_low_priority_on_start(self, world: World) -> None:
        world.has(1.0, cluster("a"), cluster("b"), owned(owner="c"), is_initial_list=True)
        world.starts(5.0)
        assert world.depths() == {"raycluster": {"-100": 3}}
        world.log(7.0, Subject.START)
        assert world.correlator.controller(CLUSTERS).views(7.0)["-100"].wait.sum_ns == 2_000_000_000

    def test_objects_listed_after_start_enter_too(self, world: World) -> None:
        world.starts(5.0)
        world.has(5.5, cluster("a"), is_initial_list=True)
        assert world.depths() == {"raycluster": {"-100": 1}}

    def test_objects_deleted_before_start_do_not_enter(self, world: World) -> None:
        world.has(1.0, cluster("a"), cluster("b"), is_initial_list=True)
        world.correlator.change(2.0, Change(ChangeType.DELETE, cluster("a"), None))
        world.correlator.change(2.0, Change(ChangeType.DELETE, cluster("never seen"), None))
        world.starts(5.0)
        assert [item.key for item in world.correlator.controller(CLUSTERS)._queue.ready()] == ["ns/b"]

    def test_source_lines_close_in_time_are_one_start(self, world: World) -> None:
        world.has(1.0, cluster("a"), is_initial_list=True)
        world.starts(5.0)
        world.log(5.1, Subject.START)
        world.starts(5.2)
        assert world.active() == 1
        world.starts(15.0)
        assert world.active() == 0
        assert world.depths() == {"raycluster": {"-100": 1}}

    def test_start_affects_only_its_controller(self, world: World) -> None:
        world.has(1.0, cluster("a"))
        world.starts(5.0, "rayjob")
        assert world.depths() == {"raycluster": {"0": 1}}

    def test_unwatched_controller_has_reconciles_but_no_known_queue(self, world: World) -> None:
        world.starts(5.0, "networkpolicy")
        world.log(6.0, Subject.START, name="networkpolicy")
        assert world.active("networkpolicy") == 1
        assert not world.correlator.knows_queue("networkpolicy")


class TestRestarted:
    def test_restart_clears_ready_and_active_keys(self, world: World) -> None:
        world.has(1.0, cluster("a"), cluster("b"))
        world.log(2.0, Subject.START)
        world.correlator.add_restart(10.0)
        assert world.depths() == {}
        assert world.active() == 0
        assert list(world.correlator.tracker.in_progress()) == []
        world.starts(12.0)
        assert world.depths() == {"raycluster": {"-100": 2}}

    def test_restart_seen_late_keeps_the_new_process_state(self, world: World) -> None:
        world.has(1.0, cluster("a"), cluster("b"))
        world.starts(12.0)
        world.log(13.0, Subject.START)
        world.correlator.add_restart(10.0)
        assert world.active() == 1
        assert world.depths() == {"raycluster": {"-100": 1}}

    def test_start_right_after_restart_is_a_new_start(self, world: World) -> None:
        world.starts(5.0)
        world.log(6.0, Subject.START)
        world.correlator.add_restart(7.0)
        world.starts(8.0)
        world.has(8.1, cluster("a"), is_initial_list=True)
        assert world.depths() == {"raycluster": {"-100": 1}}
        assert world.active() == 0


class TestLog:
    def test_ended_reconcile_is_reported_with_its_priority(self, world: World) -> None:
        world.has(1.0, cluster("a"))
        world.log(2.0, Subject.START)
        assert world.ended == []
        world.log(3.0, Subject.END)
        ((event, priority),) = world.ended
        assert (event.began.key, event.began.time, event.time, priority) == ("ns/a", 2.0, 3.0, "0")

    def test_same_name_in_two_controllers_is_two_keys(self, world: World) -> None:
        world.log(2.0, Subject.START)
        world.log(2.0, Subject.START, name="rayjob", identity="2")
        assert (world.active(), world.active("rayjob")) == (1, 1)

    def test_lines_without_key_are_ignored(self, world: World) -> None:
        world.log(2.0, Subject.LEADER_ACQUIRED, key="", name="")
        assert world.correlator.controllers == {}

    def test_silence_after_last_line_ends_a_reconcile(self, world: World) -> None:
        world.has(1.0, cluster("a"))
        world.log(2.0, Subject.LAST_LINE)
        world.correlator.tick(2.5)
        assert world.ended == []
        world.correlator.tick(3.5)
        assert [priority for _, priority in world.ended] == ["0"]


class TestScraped:
    def test_scrape_with_fewer_busy_workers_ends_a_reconcile(self, world: World) -> None:
        world.log(2.0)
        world.scrape(3.0, {"0": 0.0}, active_workers=0.0)
        assert len(world.ended) == 1

    def test_worker_count_limits_active_reconciles(self, world: World) -> None:
        world.scrape(1.0, {"0": 0.0}, max_workers=1.0)
        world.log(2.0)
        world.log(3.0, key="b", identity="2")
        assert [event.began.key for event, _ in world.ended] == ["ns/a"]

    @pytest.mark.parametrize("workers", [0.0, -1.0, 0.4])
    def test_invalid_worker_count_is_ignored(self, world: World, workers: float) -> None:
        world.scrape(1.0, {"0": 0.0}, max_workers=workers)
        world.log(2.0)
        world.log(2.0, key="b", identity="2")
        assert world.active() == 2

    def test_depth_is_not_compared_before_workers_start(self, world: World) -> None:
        world.has(1.0, cluster("a"))
        world.correlator.add_scrape(10.0, {CLUSTERS: Gauges(depths={"0": 0.0})})
        assert world.depths() == {"raycluster": {"0": 1}}
        assert world.correlator.controller(CLUSTERS).depth_errors == {}
        world.scrape(10.0, {"0": 0.0})
        assert world.correlator.controller(CLUSTERS).depth_errors == {"0": 1.0}
        assert world.depths() == {}


class TestLists:
    @pytest.mark.parametrize("missing", KINDS)
    def test_queue_is_known_once_all_its_kinds_are_listed(self, missing: str) -> None:
        world = make_world(awaited=("RayCluster", "Pod", "Service", "Job"))
        for kind in KINDS:
            if kind != missing:
                world.correlator.mark_listed(kind)
        assert not world.correlator.knows_queue(CLUSTERS)
        world.scrape(1.0, {"0": 30.0})
        assert world.correlator.controller(CLUSTERS).depth_errors == {}
        world.correlator.mark_listed(missing)
        assert world.correlator.knows_queue(CLUSTERS)
        world.scrape(2.0, {"0": 30.0})
        assert world.correlator.controller(CLUSTERS).depth_errors == {"0": -30.0}

    def test_controller_waits_only_for_its_own_kinds(self) -> None:
        correlator = make_world(awaited=("Job",)).correlator
        assert {name: correlator.knows_queue(name) for name in RULES} == {
            "raycluster": True,
            "rayjob": False,
            "rayservice": True,
        }

    def test_queue_without_awaited_kinds_is_known_from_the_start(self, world: World) -> None:
        assert world.correlator.knows_queue(CLUSTERS)
        world.correlator.mark_listed("RayCluster")
        assert world.correlator.knows_queue(CLUSTERS)


class TestQueueKind:
    def test_depth_without_priority_label_selects_classic_queue(self, world: World) -> None:
        world.scrape(1.0, {"": 0.0})
        world.has(2.0, cluster("a"), owned("Job", "j", owner="a", owner_kind="RayJob"))
        assert world.depths() == {"raycluster": {"": 1}, "rayjob": {"": 1}}

    def test_switch_to_classic_queue_keeps_pending_and_active_keys(self, world: World) -> None:
        world.has(1.0, *(cluster(name) for name in "abcd"), is_initial_list=True)
        world.starts(2.0)
        world.log(3.0, Subject.START, key="a")
        world.log(4.0, Subject.END, key="a")
        world.log(5.0, Subject.START, key="b", identity="2")
        world.scrape(5.5, {"": 2.0})
        assert world.depths() == {"raycluster": {"": 2}}
        assert world.active() == 1
        world.log(6.0, Subject.END, key="b", identity="2")
        assert [(event.began.key, priority) for event, priority in world.ended] == [("ns/a", "-100"), ("ns/b", "")]
        assert world.correlator.controller(CLUSTERS).depth_errors == {"": 0.0}

    def test_switch_to_classic_queue_after_draining_starts_empty(self, world: World) -> None:
        world.has(1.0, cluster("a"), is_initial_list=True)
        world.scrape(5.5, {"": 2.0})
        assert world.depths() == {}

    def test_upgraded_operator_switches_back_to_priorities(self, world: World) -> None:
        world.scrape(1.0, {"": 0.0})
        world.scrape(2.0, {})
        world.has(3.0, cluster("a"))
        assert world.depths() == {"raycluster": {"": 1}}
        world.scrape(4.0, {"0": 0.0, "-100": 3.0})
        world.has(5.0, cluster("b"))
        assert world.depths() == {"raycluster": {"0": 1}}


def test_queue_dump_goes_to_its_controller(world: World) -> None:
    world.correlator.content(QueueContent(5.0, "rayjob", (QueueItem("ns/a", -100, None),)))
    assert world.depths() == {"rayjob": {"-100": 1}}
