"""Starts and ends of reconciles, from the log."""

from dataclasses import dataclass, field

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.knowledge.logs import CONFLICT_TEXT
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.shadow.reconcile_tracker import ReconcileEnded, ReconcileStarted, ReconcileTracker
from advisor.sources.logs.operator_log import BACKOFF

CLUSTERS = "raycluster"


def line(
    time: float,
    name: str,
    identity: str,
    subject: Subject = Subject.LINE,
    *,
    delay: float | None = None,
    detail: str = "",
    exact: bool = False,
    controller: str = CLUSTERS,
) -> LogRecord:
    """One line of a reconcile of ns/NAME."""
    return LogRecord(
        time=time,
        subject=subject,
        controller=controller,
        namespace="ns",
        name=name,
        reconcile_id=identity,
        delay_seconds=delay,
        detail=detail,
        exact=exact,
    )


@dataclass
class World:
    """A tracker and the starts and ends that it reported."""

    tracker: ReconcileTracker = field(default_factory=ReconcileTracker)
    began: list[ReconcileStarted] = field(default_factory=list)
    ended: list[ReconcileEnded] = field(default_factory=list)

    def take(self, *records: LogRecord) -> list[ReconcileEnded]:
        """Add log records; return the reconciles that they ended."""
        number = len(self.ended)
        for record in records:
            for event in self.tracker.take(record):
                if isinstance(event, ReconcileStarted):
                    self.began.append(event)
                else:
                    self.ended.append(event)
        return self.ended[number:]

    def active(self, controller: str) -> int:
        """Count a controller's reconciles in progress."""
        return sum(began.controller == controller for began, _ in self.tracker.in_progress())

    def add_scrape(self, time: float, active: float, controller: str = CLUSTERS) -> list[ReconcileEnded]:
        """Report the number of busy workers; return the reconciles that ended."""
        found = list(self.tracker.add_scrape(time, controller, active))
        self.ended += found
        return found

    def tick(self, now: float) -> list[ReconcileEnded]:
        """Advance the time; return the reconciles that ended."""
        found = list(self.tracker.tick(now))
        self.ended += found
        return found


@pytest.fixture
def world() -> World:
    return World()


def start(time: float, name: str, identity: str) -> LogRecord:
    """Build the verbose log's start marker."""
    return line(time, name, identity, Subject.START, exact=True)


def end(time: float, name: str, identity: str, *, delay: float | None = None, detail: str = "") -> LogRecord:
    """Build the verbose log's end marker."""
    return line(time, name, identity, Subject.END, delay=delay, detail=detail, exact=True)


def last_line(time: float, name: str, identity: str, delay: float | None = 2.0) -> LogRecord:
    """Build a reconcile's usual last line at info level."""
    return line(time, name, identity, Subject.LAST_LINE, delay=delay)


class TestVerboseMarkers:
    def test_verbose_start_and_end_are_exact(self, world: World) -> None:
        (found,) = world.take(
            start(1.0, "a", "1"),
            line(1.5, "a", "1"),
            line(1.6, "a", "1", Subject.POD_CREATED),
            line(1.7, "a", "1", Subject.POD_CREATED),
            end(2.0, "a", "1"),
        )
        began = ReconcileStarted(1.0, CLUSTERS, "ns/a", exact=True)
        assert world.began == [began]
        assert found == ReconcileEnded(began, 2.0, 2.0, exact=True, pods_created=2)
        assert found.result == "success"

    @pytest.mark.parametrize(
        ("last", "result", "requeue", "backoff"),
        [
            (end(2.0, "a", "1"), "success", None, False),
            (end(2.0, "a", "1", delay=300.0), "requeue_after", 300.0, False),
            (end(2.0, "a", "1", detail=BACKOFF), "requeue", None, True),
            (line(2.0, "a", "1", Subject.ERROR, detail="no"), "error", None, True),
            (line(2.0, "a", "1", Subject.CONFLICT, detail=CONFLICT_TEXT), "error", None, True),
        ],
    )
    def test_verbose_end_line_decides_result_and_requeue(
        self, world: World, last: LogRecord, result: str, requeue: float | None, *, backoff: bool
    ) -> None:
        (found,) = world.take(start(1.0, "a", "1"), last_line(1.9, "a", "1"), last)
        assert (found.result, found.requeue_seconds, found.backoff) == (result, requeue, backoff)
        assert found.failed is (result == "error")
        assert found.conflict is (last.subject is Subject.CONFLICT)

    def test_info_end_line_does_not_end_a_verbose_reconcile(self, world: World) -> None:
        assert world.take(start(1.0, "a", "1"), line(1.5, "a", "1", Subject.END, delay=300.0)) == []
        (found,) = world.take(end(1.6, "a", "1", delay=300.0))
        assert found.time == 1.6

    def test_reconcile_without_start_line_is_not_exact(self, world: World) -> None:
        (found,) = world.take(line(1.5, "a", "1"), end(2.0, "a", "1"))
        assert not found.exact
        assert found.began.time == 1.5

    def test_silence_does_not_end_a_verbose_reconcile(self, world: World) -> None:
        world.take(start(1.0, "a", "1"), last_line(1.1, "a", "1"))
        assert world.tick(500.0) == []
        assert world.tracker.is_exact(CLUSTERS)

    def test_scrape_ends_a_verbose_reconcile_with_lost_end(self, world: World) -> None:
        world.take(start(1.0, "a", "1"), start(30.0, "b", "2"))
        assert world.add_scrape(30.5, 1.0) == []
        (found,) = world.add_scrape(32.0, 1.0)
        assert (found.began.key, found.time) == ("ns/a", 1.0)
        assert world.active(CLUSTERS) == 1


class TestInfoLevel:
    def test_requeue_line_ends_the_reconcile(self, world: World) -> None:
        (found,) = world.take(line(1.0, "a", "1"), line(1.4, "a", "1", Subject.END, delay=300.0))
        assert found == ReconcileEnded(
            ReconcileStarted(1.0, CLUSTERS, "ns/a", exact=False), 1.4, 1.4, exact=False, requeue_seconds=300.0
        )
        assert not world.tracker.is_exact(CLUSTERS)

    @pytest.mark.parametrize(
        ("text", "subject"), [("found 0 head. cluster name a", Subject.ERROR), (CONFLICT_TEXT, Subject.CONFLICT)]
    )
    def test_error_ends_the_reconcile_with_backoff(self, world: World, text: str, subject: Subject) -> None:
        (found,) = world.take(last_line(1.0, "a", "1"), line(1.2, "a", "1", subject, detail=text))
        assert (found.failed, found.backoff) == (True, True)
        assert found.requeue_seconds is None
        assert found.time == 1.2

    def test_usual_last_line_and_silence_end_the_reconcile(self, world: World) -> None:
        world.take(line(1.0, "a", "1"), last_line(1.2, "a", "1"))
        assert world.tick(2.1) == []
        (found,) = world.tick(2.3)
        assert (found.time, found.likely_time, found.requeue_seconds) == (1.2, 1.2, 2.0)
        assert world.tick(100.0) == []

    def test_significant_line_after_last_line_keeps_it_open(self, world: World) -> None:
        world.take(last_line(1.0, "a", "1"), line(1.1, "a", "1", Subject.POD_CREATED), last_line(1.0, "b", "2"))
        world.take(line(1.1, "b", "2"))
        assert [reconcile.began.key for reconcile in world.tick(3.0)] == ["ns/b"]

    def test_30_seconds_of_silence_end_any_reconcile(self, world: World) -> None:
        world.take(line(1.0, "a", "1"))
        assert world.tick(31.0) == []
        assert [reconcile.time for reconcile in world.tick(31.1)] == [1.0]

    def test_next_reconcile_of_a_key_ends_the_previous(self, world: World) -> None:
        (found,) = world.take(line(1.0, "a", "1"), line(1.5, "a", "1"), line(3.0, "a", "2"))
        assert (found.time, found.likely_time) == (1.5, 1.5)
        assert [reconcile.time for reconcile in world.began] == [1.0, 3.0]

    @pytest.mark.parametrize(("controller", "seconds"), [("rayjob", 3.0), ("rayservice", 2.0), (CLUSTERS, None)])
    def test_polled_kinds_requeue_without_a_log_line(
        self, world: World, controller: str, seconds: float | None
    ) -> None:
        world.take(line(1.0, "a", "1", controller=controller))
        (found,) = world.take(line(5.0, "a", "2", controller=controller))
        assert found.requeue_seconds == seconds

    def test_out_of_order_line_does_not_shorten_the_reconcile(self, world: World) -> None:
        (found,) = world.take(line(1.2, "a", "1"), line(1.1, "a", "1"), line(2.0, "a", "2"))
        assert found.time == 1.2

    def test_lines_without_key_or_id_are_ignored(self, world: World) -> None:
        world.take(line(1.0, "a", "1"))
        assert world.take(line(1.1, "", "2"), line(1.2, "a", "")) == []
        assert len(world.began) == 1
        assert world.active(CLUSTERS) == 1


class TestWorkers:
    def test_worker_limit_ends_the_reconcile_with_a_last_line(self, world: World) -> None:
        world.tracker.set_workers(CLUSTERS, 2)
        world.take(line(1.0, "a", "1"), last_line(1.1, "b", "2"))
        (found,) = world.take(line(4.0, "c", "3"))
        assert (found.began.key, found.time, found.likely_time) == ("ns/b", 1.1, 4.0)
        assert [(reconcile.key, last) for reconcile, last in world.tracker.in_progress()] == [
            ("ns/a", 1.0),
            ("ns/c", 4.0),
        ]

    def test_worker_limit_otherwise_ends_the_longest_silent(self, world: World) -> None:
        world.tracker.set_workers(CLUSTERS, 2)
        world.take(line(1.0, "a", "1"), line(1.1, "b", "2"), line(1.2, "a", "1"))
        (found,) = world.take(line(1.5, "c", "3"))
        assert found.began.key == "ns/b"

    def test_worker_limit_is_per_controller(self, world: World) -> None:
        world.tracker.set_workers("rayjob", 1)
        assert world.take(line(1.0, "a", "1"), line(1.0, "b", "2"), line(1.0, "a", "3", controller="rayjob")) == []

    def test_scrape_with_fewer_busy_ends_the_longest_silent(self, world: World) -> None:
        world.take(line(1.0, "a", "1"), line(1.1, "b", "2"), line(1.2, "c", "3"))
        found = world.add_scrape(1.3, 1.0)
        assert [reconcile.began.key for reconcile in found] == ["ns/a", "ns/b"]
        assert world.active(CLUSTERS) == 1

    def test_scrape_does_not_end_a_reconcile_with_later_lines(self, world: World) -> None:
        world.take(line(1.0, "a", "1"), line(1.4, "a", "1"))
        assert world.add_scrape(1.3, 0.0) == []

    def test_scrape_does_not_end_exact_reconciles(self, world: World) -> None:
        world.take(start(1.0, "a", "1"), line(1.1, "b", "2"))
        assert [reconcile.began.key for reconcile in world.add_scrape(2.0, 0.0)] == ["ns/b"]

    def test_recent_scrape_keeps_silent_reconciles_open(self, world: World) -> None:
        world.take(line(1.0, "a", "1"), last_line(1.0, "b", "2"))
        world.add_scrape(30.0, 2.0)
        assert world.tick(44.0) == []
        assert {reconcile.began.key for reconcile in world.tick(45.1)} == {"ns/a", "ns/b"}

    def test_scrape_of_idle_controller_changes_nothing(self, world: World) -> None:
        assert world.add_scrape(1.0, 0.0, "rayservice") == []
        assert world.active("rayservice") == 0
        assert not world.tracker.is_exact("rayservice")


class TestLateLines:
    def test_late_error_is_reported_for_the_ended_reconcile(self, world: World) -> None:
        world.take(line(1.0, "a", "1"), last_line(1.2, "a", "1"))
        (first,) = world.tick(2.5)
        (late,) = world.take(line(3.0, "a", "1", Subject.ERROR, detail="no"))
        assert not first.late
        assert late == ReconcileEnded(first.began, 3.0, 3.0, exact=False, failed=True, backoff=True, late=True)
        assert world.active(CLUSTERS) == 0

    def test_other_late_lines_are_ignored(self, world: World) -> None:
        world.take(last_line(1.0, "a", "1"))
        world.tick(2.5)
        assert world.take(line(3.0, "a", "1"), line(3.1, "a", "1", Subject.END, delay=300.0)) == []
        assert len(world.began) == 1

    def test_reconciles_after_a_closed_one_start_normally(self, world: World) -> None:
        world.take(last_line(1.0, "a", "1"))
        world.tick(2.5)
        world.take(line(3.0, "a", "2"), line(3.1, "a", "2", Subject.END, delay=1.0), line(4.0, "a", "3"))
        assert [reconcile.time for reconcile in world.began] == [1.0, 3.0, 4.0]

    def test_closed_reconciles_are_forgotten(self, world: World) -> None:
        for number in range(100):
            world.take(last_line(float(number), f"k{number}", f"{number}"))
            world.tick(number + 50.0)
        assert world.tracker._controllers[CLUSTERS].assembler._latest
        world.tick(1000.0)
        assert not world.tracker._controllers[CLUSTERS].assembler._latest


class TestRestart:
    def test_restart_drops_open_reconciles_and_worker_limit(self, world: World) -> None:
        world.tracker.set_workers(CLUSTERS, 1)
        world.take(line(1.0, "a", "1"), line(1.0, "a", "2", controller="rayjob"))
        world.tracker.restart(CLUSTERS)
        assert [reconcile.controller for reconcile, _ in world.tracker.in_progress()] == ["rayjob"]
        assert world.take(line(2.0, "a", "3"), line(2.0, "b", "4")) == []

    def test_restart_without_name_resets_all_controllers(self, world: World) -> None:
        world.take(line(1.0, "a", "1"), line(1.0, "a", "2", controller="rayjob"))
        world.tracker.restart()
        assert list(world.tracker.in_progress()) == []
        world.tracker.restart("never heard of")


STEPS = st.lists(
    st.tuples(
        st.sampled_from("abcd"),
        st.sampled_from(
            (Subject.LINE, Subject.LINE, Subject.POD_CREATED, Subject.LAST_LINE, Subject.END, Subject.ERROR, None)
        ),
        st.booleans(),
        st.sampled_from((0.0, 0.01, 0.5, 2.0, 20.0)),
    ),
    max_size=60,
)


class TestAlways:
    @given(steps=STEPS, workers=st.sampled_from((None, 1, 2, 3)))
    def test_starts_and_ends_stay_consistent_for_any_input(
        self, steps: list[tuple[str, Subject | None, bool, float]], workers: int | None
    ) -> None:
        world, now, current, in_work = World(), 0.0, dict.fromkeys("abcd", 0), dict[str, ReconcileStarted]()
        if workers is not None:
            world.tracker.set_workers(CLUSTERS, workers)
        for number, (key, subject, is_new, pause) in enumerate(steps):
            now += pause
            events: list[ReconcileStarted | ReconcileEnded] = list(world.tracker.tick(now))
            if subject is None:
                events += world.tracker.add_scrape(now, CLUSTERS, float(number % 3))
            else:
                current[key] = number if is_new else current[key]
                events += world.tracker.take(line(now, key, f"{key}{current[key]}", subject, delay=1.0, detail="x"))
            for event in events:
                if isinstance(event, ReconcileStarted):
                    assert event.key not in in_work
                    in_work[event.key] = event
                    continue
                assert event.began.time <= event.time <= event.likely_time <= now
                if not event.late:
                    assert in_work.pop(event.began.key) == event.began
            assert {reconcile.key for reconcile, _ in world.tracker.in_progress()} == in_work.keys()
            assert world.active(CLUSTERS) == len(in_work) <= (workers or 4)
