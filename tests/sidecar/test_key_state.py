import heapq
from dataclasses import replace
from pathlib import Path

import pytest

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.history_rings import condense_records
from advisor.sidecar.keys.key_state import BlockReason, KeyState, KeyStateView
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import Observer
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import shared_recordings
from fakes.sidecar.replay import changes
from tests.sidecar.key_world import KEY, World, cluster, pod

NOTHING_BLOCKED = dict.fromkeys(BlockReason, 0)


@pytest.fixture
def world() -> World:
    """A ready RayCluster and two Pods, present since time 0."""
    return World().has(0.0, cluster(), pod("w1"), pod("w2"))


class TestStuckTerminating:
    def test_stuck_terminating_pod_blocks_its_cluster(self, world: World) -> None:
        world.has(100.0, pod("w1", deleting_since=100.0), pod("w2", deleting_since=105.0))
        assert world.blocked(159.0) == []
        assert world.blocked(160.0) == [BlockReason.STUCK_TERMINATING]
        world.lacks(180.0, pod("w1"), pod("w2"))
        assert world.blocked(180.0) == []

    def test_pod_stuck_before_the_watch_counts_from_its_deletion(self) -> None:
        world = World().has(1000.0, pod("w1", deleting_since=400.0))
        assert world.blocked(1000.0) == []
        world.has(1000.5, cluster())
        assert world.blocked(1001.0) == [BlockReason.STUCK_TERMINATING]

    def test_deleted_cluster_is_not_blocked(self, world: World) -> None:
        world.has(100.0, pod("w1", deleting_since=100.0), cluster(deleting_since=100.0, generation=2))
        assert world.blocked(300.0) == []
        world.lacks(301.0, cluster())
        assert world.blocked(400.0) == []

    def test_pods_of_other_owners_do_not_block(self, world: World) -> None:
        world.has(100.0, pod("submit", owners=(OwnerReference("Job", "j", "uid"),), deleting_since=100.0))
        assert world.blocked(300.0) == []


class TestCreateNotSeen:
    def test_unseen_created_pod_blocks_after_30_seconds(self, world: World) -> None:
        for _ in range(3):
            world.logs(100.0, Subject.POD_CREATED)
        world.has(100.1, pod("n1", created=100.0), pod("n2", created=100.0))
        assert world.blocked(129.0) == []
        assert world.blocked(131.0) == [BlockReason.CREATE_NOT_SEEN]
        world.has(140.0, pod("n3", created=139.0))
        assert world.blocked(200.0) == []

    @pytest.mark.parametrize("read_late_seconds", [0.0, 1.0, 60.0])
    def test_pod_seen_before_its_log_line_does_not_block(self, world: World, read_late_seconds: float) -> None:
        world.has(100.02, pod("n1", created=100.0), pod("n2", created=100.0))
        world.view(100.0 + read_late_seconds)
        world.logs(100.0, Subject.POD_CREATED)
        world.logs(100.01, Subject.POD_CREATED)
        assert world.blocked(300.0) == []

    def test_earlier_pod_does_not_match_a_later_create(self, world: World) -> None:
        world.has(50.0, pod("n1", created=50.0))
        world.logs(100.0, Subject.POD_CREATED)
        assert world.blocked(131.0) == [BlockReason.CREATE_NOT_SEEN]

    def test_old_listed_pod_does_not_match_a_create(self, world: World) -> None:
        world.has(100.0, pod("n1", created=10.0))
        world.logs(100.0, Subject.POD_CREATED)
        assert world.blocked(131.0) == [BlockReason.CREATE_NOT_SEEN]

    def test_creates_before_the_watch_do_not_block(self) -> None:
        world = World()
        world.logs(90.0, Subject.POD_CREATED)
        world.has(100.0, cluster(), pod("n1", created=89.0))
        world.logs(95.0, Subject.POD_CREATED)
        assert world.blocked(200.0) == []

    def test_pod_deleted_before_its_log_line_does_not_block(self, world: World) -> None:
        world.has(100.0, pod("n1", created=100.0)).lacks(101.0, pod("n1"))
        world.logs(100.0, Subject.POD_CREATED)
        assert world.blocked(131.0) == world.blocked(400.0) == []

    def test_later_reconcile_clears_an_unseen_create(self, world: World) -> None:
        world.logs(100.0, Subject.POD_CREATED)
        world.logs(101.0, Subject.EXPECTATION, "g0")
        world.add_reconcile(101.0)
        assert world.blocked(131.0) == [BlockReason.CREATE_NOT_SEEN]
        world.add_reconcile(140.0)
        assert world.blocked(141.0) == []

    def test_interrupted_watch_clears_unseen_creates(self, world: World) -> None:
        world.logs(100.0, Subject.POD_CREATED)
        assert world.blocked(131.0) == [BlockReason.CREATE_NOT_SEEN]
        world.state.forget_creates()
        assert world.blocked(132.0) == []

    def test_unseen_create_expires(self, world: World) -> None:
        """After two resyncs KubeRay has tried again."""
        world.logs(100.0, Subject.POD_CREATED)
        assert world.blocked(759.0) == [BlockReason.CREATE_NOT_SEEN]
        assert world.blocked(761.0) == []


class TestNotSatisfied:
    def test_skipped_group_blocks_until_a_reconcile_handles_it(self, world: World) -> None:
        world.logs(100.0, Subject.EXPECTATION, "g0")
        world.add_reconcile(99.5)
        assert world.blocked(130.0) == []
        assert world.blocked(131.0) == [BlockReason.NOT_SATISFIED]
        world.logs(150.0, Subject.EXPECTATION, "g0")
        world.add_reconcile(149.5)
        assert world.blocked(151.0) == [BlockReason.NOT_SATISFIED]
        world.add_reconcile(160.0)
        assert world.blocked(161.0) == []

    def test_pod_change_in_the_group_clears_the_block(self, world: World) -> None:
        world.logs(100.0, Subject.EXPECTATION, "g0")
        world.logs(100.0, Subject.EXPECTATION, "head")
        world.lacks(110.0, pod("w1", "g0"))
        assert world.blocked(131.0) == [BlockReason.NOT_SATISFIED]
        world.has(132.0, pod("h", "headgroup"))
        assert world.blocked(133.0) == []

    def test_skip_line_read_after_the_pod_does_not_block(self, world: World) -> None:
        world.has(100.1, pod("n1")).logs(100.0, Subject.EXPECTATION, "g0")
        assert world.blocked(140.0) == []

    def test_failed_reconcile_does_not_clear_the_block(self, world: World) -> None:
        world.logs(100.0, Subject.EXPECTATION, "g0")
        world.add_reconcile(110.0, failed=True)
        world.add_reconcile(110.0, key="team-a/two")
        world.add_reconcile(110.0, controller="rayjob")
        assert world.blocked(131.0) == [BlockReason.NOT_SATISFIED]

    def test_progress_in_one_group_does_not_hide_another(self, world: World) -> None:
        for second in range(100, 140, 5):
            world.logs(float(second), Subject.EXPECTATION, "g0")
            world.logs(float(second), Subject.EXPECTATION, "g1")
            world.add_reconcile(second - 0.5)
            world.has(second + 1.0, pod(f"n{second}", "g1"))
        assert world.blocked(140.0) == [BlockReason.NOT_SATISFIED]

    def test_blocked_key_counts_once_by_its_root_cause(self, world: World) -> None:
        world.logs(90.0, Subject.EXPECTATION, "g0")
        world.has(90.0, pod("w1", deleting_since=90.0))
        world.logs(100.0, Subject.POD_CREATED)
        assert world.blocked(140.0) == [BlockReason.CREATE_NOT_SEEN]
        view = world.view(200.0)
        assert view.blocked_keys == NOTHING_BLOCKED | {BlockReason.STUCK_TERMINATING: 1}
        assert world.blocked(200.0) == [BlockReason.STUCK_TERMINATING]

    def test_skipped_group_expires(self, world: World) -> None:
        world.logs(100.0, Subject.EXPECTATION, "g0")
        assert world.blocked(761.0) == []

    def test_deleted_cluster_loses_its_state(self, world: World) -> None:
        world.logs(100.0, Subject.EXPECTATION, "g0")
        world.logs(100.0, Subject.POD_CREATED)
        world.lacks(110.0, cluster()).has(111.0, cluster())
        assert world.blocked(200.0) == []


class TestKnownReasons:
    def test_empty_state_gives_an_empty_view(self) -> None:
        assert KeyState().view(0.0) == KeyStateView()

    def test_watches_alone_report_only_stuck_terminating(self, world: World) -> None:
        assert world.view(0.0).blocked_keys == {BlockReason.STUCK_TERMINATING: 0}

    def test_log_alone_reports_only_skipped_groups(self) -> None:
        world = World()
        world.add_reconcile(99.0)
        world.logs(100.0, Subject.EXPECTATION, "g0")
        world.logs(100.0, Subject.POD_CREATED)
        view = world.view(140.0)
        assert view.blocked_keys == {BlockReason.NOT_SATISFIED: 1}
        assert view.lag_seconds == {}

    def test_watches_and_log_report_all_reasons(self, world: World) -> None:
        world.add_reconcile(99.0)
        assert world.view(100.0).blocked_keys == NOTHING_BLOCKED


class TestGenerationLag:
    def test_old_generation_in_the_first_list_is_no_lag(self) -> None:
        assert World().has(0.0, cluster(generation=3, observed_generation=2)).lag(200.0) == 0.0

    def test_unobserved_generation_lags_after_5_seconds(self, world: World) -> None:
        world.has(100.0, cluster(generation=2))
        assert world.lag(104.0) == 0.0
        assert world.lag(107.0) == 7.0
        world.has(108.0, cluster(generation=3))
        assert world.lag(110.0) == 10.0
        world.has(112.0, cluster(generation=3, observed_generation=3))
        assert world.lag(120.0) == 0.0

    def test_reconcile_after_the_change_ends_the_lag(self, world: World) -> None:
        """KubeRay writes no status when nothing else changes."""
        world.has(100.0, cluster(generation=2))
        world.add_reconcile(98.0)
        assert world.lag(106.0) > 0.0
        world.add_reconcile(106.0)
        assert world.lag(110.0) == 0.0

    def test_reconcile_between_two_changes_clears_only_the_first(self, world: World) -> None:
        world.has(100.0, cluster(generation=2)).has(102.0, cluster(generation=3))
        world.add_reconcile(100.1)
        assert world.lag(110.0) == 8.0

    def test_unreconciled_new_cluster_lags_since_creation(self) -> None:
        world = World().has(500.0, cluster(created=100.0, state=None, observed_generation=None))
        assert world.lag(500.0) == 399.0

    def test_deletion_is_no_lag(self, world: World) -> None:
        """Deletion raises the generation, and KubeRay writes no status then."""
        world.has(100.0, cluster(generation=2, deleting_since=100.0))
        assert world.lag(200.0) == 0.0
        world.has(100.0, cluster("two", generation=2)).lacks(120.0, cluster("two"))
        assert world.lag(200.0) == 0.0

    def test_rayjob_lag_ends_with_status_change_or_reconcile(self) -> None:
        """A RayJob's status has no observed generation."""
        job = ObservedObject(kind="RayJob", namespace="team-a", name="one", generation=1, created=100.0)
        world = World().has(100.5, job)
        assert world.lag(107.5, "rayjob") == 7.0
        world.has(108.0, replace(job, resource_version=2))
        assert world.lag(108.0, "rayjob") > 0.0
        running = replace(job, state="Initializing")
        world.has(109.0, running)
        assert world.lag(120.0, "rayjob") == 0.0
        world.has(130.0, replace(running, generation=2))
        assert world.lag(140.0, "rayjob") > 0.0
        world.add_reconcile(141.0, controller="rayjob")
        assert world.lag(150.0, "rayjob") == 0.0
        world.has(160.0, replace(running, state="Complete", generation=2))
        world.has(161.0, replace(running, state="Complete", generation=3))
        assert world.lag(200.0, "rayjob") == 0.0

    def test_clock_set_back_gives_zero_lag(self, world: World) -> None:
        world.has(100.0, cluster(generation=2))
        assert world.lag(50.0) == 0.0


class TestBounds:
    def test_keys_are_bounded(self) -> None:
        world = World(KeyState(max_keys_per_controller=3))
        world.has(0.0, *(cluster(f"c{number}") for number in range(5)))
        world.logs(1.0, Subject.POD_CREATED)
        world.lacks(2.0, cluster("c0")).has(2.0, cluster()).has(2.0, cluster(generation=2))
        assert (world.view(10.0).untracked, world.lag(10.0)) == (3, 8.0)

    def test_keys_known_only_from_the_log_expire(self) -> None:
        world = World(KeyState(max_keys_per_controller=1))
        world.logs(0.0, Subject.EXPECTATION, "g0")
        assert world.blocked(700.0) == []
        world.logs(700.0, Subject.EXPECTATION, "g0", name="two")
        assert world.blocked(731.0) == [BlockReason.NOT_SATISFIED]

    def test_a_settled_key_does_not_come_back(self, world: World) -> None:
        world.has(100.0, pod("n1", created=100.0)).logs(100.0, Subject.POD_CREATED)
        assert world.state.reconcile(300.0, "raycluster", KEY, world.operator) is None

    def test_other_kinds_are_ignored(self) -> None:
        world = World().has(0.0, ObservedObject(kind="Service", namespace="team-a", name="s"))
        world.operator.add_change(0.0, Change(ChangeType.GENERIC, None, None))
        assert world.view(0.0) == KeyStateView()


def replayed(folder: Path, *, step_seconds: float = 1.0) -> list[tuple[float, KeyStateView]]:
    """Views over a recording's time; as in a sidecar, the log is processed later than the objects."""
    source, world = RecordingSource(folder), World()
    observer = Observer(key_state=world.state)
    records = ((record.time, record) for record in condense_records(source.log()))
    views: list[tuple[float, KeyStateView]] = []
    next_view: float | None = None
    for time, item in heapq.merge(records, changes(source), key=lambda record: record[0]):
        next_view = time if next_view is None else next_view
        while next_view <= time:
            observer.advance(next_view)
            views.append((next_view, world.view(next_view)))
            next_view += step_seconds
        if isinstance(item, LogRecord):
            observer.add_log_batch(LogBatch([item]))
        else:
            world.operator.add_change(time, item)
            world.operator.advance(time)
    return views


def test_recorded_blocked_clusters_are_reported_after_30_seconds(shared: Path) -> None:
    """The recording has no deletion timestamps, so only the log shows that they are blocked."""
    views = replayed(shared / "recordings" / "expectation-blocked")
    begin, load = views[0][0], 1795982450.939
    blocked = {time: sum(view.blocked_keys.values()) for time, view in views}
    times = [time for time, keys in blocked.items() if keys]
    assert max(blocked.values()) == 5
    assert times[0] - load == pytest.approx(31, abs=1.5)
    assert all(blocked[time] == 5 for time in times if times[0] + 1 < time < 1795982531)
    assert times[-1] - begin < 98
    reasons = {reason for _, view in views for reason, keys in view.blocked_keys.items() if keys}
    assert reasons == {BlockReason.NOT_SATISFIED}
    assert not any(any(view.lag_seconds.values()) for _, view in views)


@pytest.mark.long
def test_other_recordings_have_no_blocked_key(shared: Path, sample: slice) -> None:
    folders = [
        folder
        for folder in shared_recordings(shared).values()
        if (folder / "operator.log.gz").is_file() and (folder / "objects.jsonl.gz").is_file()
    ]
    assert len(folders) > 15
    for folder in folders[sample]:
        if folder.name != "expectation-blocked":
            blocked = [time for time, view in replayed(folder, step_seconds=5.0) if any(view.blocked_keys.values())]
            assert blocked == [], folder.name
