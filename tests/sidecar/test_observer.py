import gzip
import heapq
import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.signal import Quality
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.history_rings import condense_records
from advisor.sidecar.keys.key_state import KeyState
from advisor.sidecar.log.log_reader import LogBatch, QueueContent, QueueItem
from advisor.sidecar.shadow.observer import ObservedOperator, Observer, ObserverSettings
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.sidecar.replay import changes
from tests.sidecar.observer_inputs import NOW, cluster, created, record

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"
ALL_KINDS = {kind for rules in RULES.values() for kind, _ in rules.watches}


def scrape(active: float = 0.0, depth: float = 0.0, seconds: float = 0.0, priority: str = "0") -> Exposition:
    labels = (("controller", "raycluster"),)
    samples = [
        Sample("workqueue_depth", (*labels, ("name", "raycluster"), ("priority", priority)), depth),
        Sample("controller_runtime_active_workers", labels, active),
        Sample("controller_runtime_max_concurrent_reconciles", labels, 1.0),
        Sample("controller_runtime_reconcile_time_seconds_sum", labels, seconds),
    ]
    return Exposition(samples, {}, 0, ended=True)


def make_observer(*, has_watches: bool = True, has_log: bool = True, synced: set[str] | None = None) -> Observer:
    """Build an observer; by default, all kinds are already listed."""
    found = ALL_KINDS if synced is None else synced
    observer = Observer(ObserverSettings(has_watches=has_watches, has_log=has_log), synced_kinds=lambda: found)
    observer.advance(NOW - 10.0)
    return observer


def get_view(observer: Observer, after: float) -> ObservedOperator:
    """Return the observer's view ``after`` seconds after NOW."""
    return observer.look(NOW + after)


class TestOrder:
    def test_late_event_is_ordered_before_its_reconcile(self) -> None:
        observer = make_observer()
        observer.add_log_batch(LogBatch([record(1.0)]))
        observer.add_change(NOW + 0.4, created())
        view = get_view(observer, 4.0).shadows[0].by_priority["0"]
        assert (view.active_workers, view.depth) == (1, 0)
        assert view.wait.sum_ns == pytest.approx(0.6e9, abs=1e6)

    def test_fresh_input_is_held_back_for_reordering(self) -> None:
        observer = make_observer()
        observer.add_log_batch(LogBatch([record(1.0)]))
        assert get_view(observer, 1.1).shadows == ()
        assert len(get_view(observer, 3.0).shadows) == 1

    def test_scrape_waits_for_a_lagging_log(self) -> None:
        observer = make_observer()
        observer.add_change(NOW + 1.0, created())
        observer.add_log_batch(LogBatch([record(0.5, name="other")], is_behind=True))
        observer.add_scrape(NOW + 5.0, scrape())
        assert "0" in get_view(observer, 20.0).shadows[0].by_priority
        assert all(view.depth_error is None for view in get_view(observer, 20.0).shadows[0].by_priority.values())
        observer.add_log_batch(LogBatch([record(4.0)]))
        assert get_view(observer, 21.0).shadows[0].by_priority["0"].depth_error == 0.0


class TestStateOfObjects:
    @pytest.mark.parametrize(("state", "ready_keys"), [("Running", 1), ("Complete", 0), ("Failed", 0)])
    def test_only_an_unfinished_job_is_polled(self, state: str, ready_keys: int) -> None:
        observer = make_observer()
        observer.add_change(NOW, Change(ChangeType.CREATE, None, replace(cluster(), kind="RayJob", state=state)))
        observer.add_log_batch(LogBatch([record(1.0, controller="rayjob")]))
        assert get_view(observer, 60.0).shadows[0].by_priority["0"].depth == ready_keys

    @pytest.mark.parametrize(("created_after_seconds", "priority"), [(-5.0, "-100"), (5.0, "0")])
    def test_listed_object_has_the_low_priority_only_if_it_is_older_than_the_controller(
        self, created_after_seconds: float, priority: str
    ) -> None:
        observer = make_observer()
        observer.add_log_batch(LogBatch([record(0.0, Subject.SOURCE_STARTED, name="", identity="")]))
        listed = replace(cluster(), created=NOW + created_after_seconds)
        observer.add_change(NOW + 10.0, Change(ChangeType.CREATE, None, listed, is_initial_list=True))
        assert get_view(observer, 20.0).shadows[0].by_priority[priority].depth == 1


class TestAvailableFigures:
    def test_queue_figures_are_absent_without_watches(self) -> None:
        observer = make_observer(has_watches=False)
        observer.add_log_batch(LogBatch([record(0.0), record(2.0, Subject.END, delay_seconds=300.0)]))
        found = get_view(observer, 10.0)
        assert list(found.shadows[0].by_priority) == [""]
        view = found.shadows[0].by_priority[""]
        assert (view.depth, view.depth_error, view.oldest_ready_seconds) == (None, None, None)
        assert view.results["requeue_after"] == 1
        assert view.time.sum_ns == pytest.approx(2e9, abs=1e6)
        assert found.keys is not None
        assert [(total.key, total.reconciles) for total in found.keys.totals] == [("ns/one", 1)]

    def test_priorities_are_summed_without_watches(self) -> None:
        observer = make_observer(has_watches=False)
        source = record(0.0, Subject.SOURCE_STARTED, name="", identity="")
        observer.add_log_batch(LogBatch([source, record(1.0), record(2.0, Subject.END, delay_seconds=1.0)]))
        observer.add_scrape(NOW + 3.0, scrape())
        observer.add_scrape(NOW + 5.0, scrape())
        observer.add_log_batch(LogBatch([record(6.0, name="two", identity="b"), record(6.5, Subject.END, "two", "b")]))
        view = get_view(observer, 20.0).shadows[0].by_priority[""]
        assert sum(view.results.values()) == 2
        assert sum(view.time.buckets) == 2

    def test_queue_figures_are_absent_before_the_first_list(self) -> None:
        synced: set[str] = set()
        observer = make_observer(synced=synced)
        observer.add_log_batch(LogBatch([record(0.0), record(0.5, Subject.END)]))
        assert get_view(observer, 5.0).shadows[0].by_priority["0"].depth is None
        synced |= ALL_KINDS
        observer.advance(NOW + 6.0)
        assert get_view(observer, 9.0).shadows[0].by_priority["0"].depth == 0

    def test_no_log_gives_no_shadows_or_keys(self) -> None:
        observer = make_observer(has_log=False)
        observer.add_change(NOW, created())
        found = get_view(observer, 5.0)
        assert (found.shadows, found.keys, found.hot_keys) == ((), None, ())

    def test_verbose_log_makes_times_and_queue_exact(self) -> None:
        observer = make_observer()
        observer.add_log_batch(LogBatch([record(0.0), record(0.1, Subject.END)]))
        plain = get_view(observer, 5.0).shadows[0]
        assert (plain.time_quality, plain.queue_quality) == (Quality.LOWER_BOUND, Quality.ESTIMATED)
        content = QueueContent(NOW + 6.0, "raycluster", (QueueItem("ns/two", -100, None),))
        marked = [
            record(5.0, Subject.START, identity="b", exact=True),
            record(5.5, Subject.END, identity="b", exact=True),
        ]
        observer.add_log_batch(LogBatch(marked, [content]))
        verbose = get_view(observer, 10.0).shadows[0]
        assert (verbose.time_quality, verbose.queue_quality) == (Quality.EXACT, Quality.EXACT)
        assert verbose.by_priority["-100"].depth == 1
        assert get_view(observer, 100.0).shadows[0].queue_quality is Quality.ESTIMATED

    def test_reconcile_time_outside_log_spans_is_unattributed(self) -> None:
        observer = make_observer()
        observer.add_scrape(NOW, scrape(seconds=100.0))
        observer.add_log_batch(LogBatch([record(1.0), record(1.25, Subject.END)]))
        observer.add_scrape(NOW + 5.0, scrape(seconds=101.0))
        assert get_view(observer, 10.0).shadows[0].unattributed_seconds == pytest.approx(0.75, abs=1e-3)

    def test_unknown_controller_has_reconciles_but_no_depth(self) -> None:
        observer = make_observer()
        observer.add_log_batch(
            LogBatch([record(0.0, controller="networkpolicy"), record(0.1, Subject.END, controller="networkpolicy")])
        )
        view = get_view(observer, 5.0).shadows[0].by_priority["0"]
        assert (view.depth, view.results["success"]) == (None, 1)


class TestRestart:
    def test_restart_resets_the_shadow_to_the_initial_list(self) -> None:
        observer = make_observer()
        for number in range(3):
            observer.add_change(NOW, Change(ChangeType.CREATE, None, cluster(f"c{number}"), is_initial_list=True))
        observer.add_log_batch(LogBatch([record(1.0, name="c0")]))
        assert get_view(observer, 5.0).shadows[0].by_priority["0"].active_workers == 1
        observer.add_restart(NOW + 6.0)
        observer.add_log_batch(LogBatch([record(7.0, Subject.SOURCE_STARTED, name="", identity="")]))
        by_priority = get_view(observer, 12.0).shadows[0].by_priority
        assert by_priority["-100"].depth == 3
        assert by_priority["0"].active_workers == 0
        assert by_priority["-100"].oldest_ready_seconds == pytest.approx(3.5, abs=0.1)


class TestClock:
    @pytest.mark.parametrize("jump", [-3600.0, 3600.0])
    def test_clock_jump_distorts_no_wait_and_keeps_counters(self, jump: float) -> None:
        observer = make_observer()
        observer.add_change(NOW, created())
        observer.add_log_batch(LogBatch([record(0.5), record(0.8, Subject.END, delay_seconds=300.0)]))
        observer.add_change(NOW + 1.0, Change(ChangeType.UPDATE, cluster(), cluster(version=2, generation=2)))
        assert get_view(observer, 5.0).shadows[0].by_priority["0"].depth == 1
        observer.reset_clock(jump)
        observer.add_change(NOW + jump + 6.0, Change(ChangeType.UPDATE, cluster(), cluster(version=3, generation=3)))
        lines = [record(jump + 7.0, identity="b"), record(jump + 7.5, Subject.END, identity="b")]
        observer.add_log_batch(LogBatch(lines))
        view = get_view(observer, jump + 12.0).shadows[0].by_priority["0"]
        assert (view.depth, view.active_workers, sum(view.results.values())) == (0, 0, 2)
        assert view.wait.sum_ns == pytest.approx(1.5e9, abs=1e7)


class TestKeyState:
    @pytest.mark.parametrize(("is_listed_again", "blocked"), [(False, 1), (True, 0)])
    def test_unseen_created_pod_blocks_unless_watch_was_interrupted(self, is_listed_again: bool, blocked: int) -> None:
        state = KeyState()
        observer, embedded = Observer(key_state=state), ReplayOperator(state)
        embedded.add_change(NOW, created())
        observer.add_log_batch(LogBatch([record(1.0), record(1.1, Subject.POD_CREATED), record(1.2, Subject.END)]))
        if is_listed_again:
            observer.add_change(NOW + 5.0, Change(ChangeType.UPDATE, cluster(), cluster()))
        assert not any(get_view(observer, 20.0).key_state.blocked_keys.values())
        embedded.advance(NOW + 40.0)
        assert get_view(observer, 40.0).key_state.blocked_keys["create_not_seen"] == blocked

    def test_skipped_group_makes_a_blocked_key(self) -> None:
        observer = make_observer()
        observer.add_change(NOW, created())
        for second in range(0, 60, 5):
            lines = [
                record(second, identity=str(second)),
                record(second + 0.1, Subject.EXPECTATION, identity=str(second), detail="g0"),
                record(second + 0.2, Subject.END, identity=str(second)),
            ]
            observer.add_log_batch(LogBatch(lines))
        assert get_view(observer, 62.0).key_state.blocked_keys == {"not_satisfied": 1}


class TestHotKeys:
    def test_constantly_updated_key_is_hot(self) -> None:
        observer = make_observer()
        observer.add_change(NOW, created())
        for number in range(1, 300):
            time = number / 5
            old, new = cluster(version=number), cluster(version=number + 1)
            observer.add_change(NOW + time, Change(ChangeType.UPDATE, old, new))
            lines = [record(time + 0.01, identity=str(number)), record(time + 0.15, Subject.END, identity=str(number))]
            observer.add_log_batch(LogBatch(lines))
        (hot,) = get_view(observer, 62.0).hot_keys
        assert (hot.controller, hot.key) == ("raycluster", "ns/one")
        assert hot.busy_share == pytest.approx(1.0)

    def test_single_long_reconcile_is_not_hot_at_first(self) -> None:
        observer = make_observer()
        observer.add_change(NOW, created())
        observer.add_log_batch(LogBatch([record(0.5)]))
        assert get_view(observer, 5.0).hot_keys == ()


def merge_inputs(folder: Path) -> Iterator[tuple[float, int, object]]:
    """Yield a recording's log records and object changes in time order."""
    source = RecordingSource(folder)
    records = ((log_record.time, number, log_record) for number, log_record in enumerate(source.log()))
    events = ((time, number, change) for number, (time, change) in enumerate(changes(source)))
    yield from heapq.merge(records, events, key=lambda entry: entry[:1])


class TestRecording:
    @pytest.mark.long
    def test_replayed_example_matches_the_operator_reconcile_count(self) -> None:
        observer, batch, until = make_observer(), list[LogRecord](), 0.0
        last = 0.0
        for time, _, item in merge_inputs(EXAMPLE):
            last = time
            if isinstance(item, LogRecord):
                batch.append(item)
            else:
                assert isinstance(item, Change)
                observer.add_change(time, item)
            if time > until:
                observer.add_log_batch(LogBatch(batch))
                observer.advance(time)
                batch, until = [], time + 0.25
        observer.add_log_batch(LogBatch(batch))
        found = observer.look(last + 10.0)
        results = [sum(view.results.values()) for shadow in found.shadows for view in shadow.by_priority.values()]
        with gzip.open(EXAMPLE / "metrics.om.gz", "rt") as file:
            own = [text for text in file if text.startswith("workqueue_work_duration_seconds_count")]
        assert sum(results) == max(float(text.split()[-2]) for text in own)
        assert found.keys is not None
        everything = (*found.keys.totals, *found.keys.rest)
        assert sum(total.reconciles for total in everything) == sum(results)


def test_owned_pod_enqueues_its_cluster() -> None:
    observer = make_observer()
    owner = OwnerReference("RayCluster", "one", "uid")
    pod = ObservedObject(kind="Pod", namespace="ns", name="p", resource_version=1, owners=(owner,))
    observer.add_log_batch(LogBatch([record(0.0), record(0.1, Subject.END)]))
    observer.add_change(NOW + 2.0, Change(ChangeType.CREATE, None, pod))
    view = get_view(observer, 10.0).shadows[0].by_priority["0"]
    assert view.depth == 1
    assert view.oldest_ready_seconds == pytest.approx(6.5, abs=0.1)


@pytest.mark.parametrize(
    ("name", "key"), [("hot-key-annotation-writer", "team-b/rc-001"), ("hot-key-big-scale-up", "team-a/rc-000")]
)
@pytest.mark.long
def test_recorded_hot_key_is_named_within_15_seconds(shared: Path, name: str, key: str) -> None:
    folder = shared / "recordings" / name
    begin = json.loads((folder / "expected.json").read_text())["measured"]["load_start"]
    observer, batch = make_observer(), list[LogRecord]()
    until, named = 0.0, dict[str, float]()
    for time, _, item in merge_inputs(folder):
        if isinstance(item, LogRecord):
            batch.append(item)
        else:
            assert isinstance(item, Change)
            observer.add_change(time, item)
        if time > until:
            observer.add_log_batch(LogBatch(condense_records(batch)))
            for hot in observer.look(time).hot_keys:
                named.setdefault(hot.key, time - begin)
            batch, until = [], time + 1.0
    assert list(named) == [key]
    assert 0.0 < named[key] <= 15.0
