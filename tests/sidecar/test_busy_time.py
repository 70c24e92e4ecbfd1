"""The operator's metrics give the busy time, and its log divides that among the priorities."""

import random

import pytest

from advisor.model.inputs.source_data import Subject
from advisor.model.signal import Quality
from advisor.sidecar.shadow.busy_time import BusyTime
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sidecar.shadow.reconcile_tracker import Gauges, ReconcileEnded, ReconcileStarted
from tests.sidecar.observer_inputs import NOW, record


def make_gauges(ended: int = 0, seconds: float = 0.0, ages: tuple[float, ...] = ()) -> Gauges:
    """Build a scrape of ten workers: the number and time of the ended reconciles, and the ages of the running ones."""
    return Gauges(
        active_workers=len(ages),
        max_workers=10,
        reconcile_seconds=seconds,
        results={"requeue_after": ended},
        unfinished_seconds=sum(ages),
        longest_seconds=max(ages, default=0.0),
    )


def log_reconcile(busy: BusyTime, key: str, priority: str, first_line: float, last_line: float) -> None:
    began = ReconcileStarted(first_line, "rayservice", key, exact=False)
    busy.start_reconcile(began, priority)
    busy.end_reconcile(ReconcileEnded(began, last_line, last_line, exact=False, is_inferred=True))


@pytest.fixture
def busy() -> BusyTime:
    """The busy time of a controller that was idle at a scrape at time 0."""
    busy = BusyTime()
    busy.add_scrape(0.0, make_gauges())
    return busy


def test_missing_reconcile_is_an_average_one_and_the_others_share_the_rest(busy: BusyTime) -> None:
    for key, priority in [("a", "0"), ("b", "0"), ("c", "-100")]:
        log_reconcile(busy, key, priority, 1.0, 1.5)
    busy.add_scrape(5.0, make_gauges(ended=4, seconds=4.0))
    assert busy.view().seconds == {"0": 2.0, "-100": 1.0, "unknown": 1.0}
    assert busy.view().workers == {"0": 0.4, "-100": 0.2, "unknown": 0.2}
    assert busy.view().quality is Quality.ESTIMATED


def test_long_silent_reconcile_stays_active_beside_quick_ones(busy: BusyTime) -> None:
    log_reconcile(busy, "hangs", "-100", 0.0, 0.01)
    for count, now in enumerate(range(5, 600, 5), start=1):
        log_reconcile(busy, "quick", "0", now - 0.4, now - 0.3)
        assert busy.add_scrape(now, make_gauges(ended=count, seconds=0.1 * count, ages=(now,))) == {"hangs"}
        assert busy.view().workers == pytest.approx({"-100": 1.0, "0": 0.02, "unknown": 0.0})


def test_long_reconcile_that_the_log_lacks_is_active_at_the_unknown_priority(busy: BusyTime) -> None:
    for count, now in enumerate(range(5, 60, 5), start=1):
        log_reconcile(busy, f"quick-{count}", "0", now - 3.0, now - 2.9)
        assert not busy.add_scrape(now, make_gauges(ended=count, seconds=0.1 * count, ages=(now,)))
        assert busy.view().workers == pytest.approx({"0": 0.02, "unknown": 1.0})


def test_scrape_keeps_the_long_reconcile_open_and_ends_the_later_one() -> None:
    correlator = EventCorrelator()
    correlator.record(record(0.0, name="hangs"))
    correlator.record(record(8.0, Subject.LAST_LINE, name="quick", identity="b"))
    correlator.add_scrape(NOW + 10.0, {"raycluster": make_gauges(ended=1, seconds=0.1, ages=(9.8,))})
    assert [began.key for began, _ in correlator.tracker.in_progress()] == ["ns/hangs"]


def test_without_scrapes_the_log_gives_a_lower_bound(busy: BusyTime) -> None:
    busy.add_scrape(5.0, make_gauges(ended=10, seconds=50.0))
    busy.tick(20.0)
    assert busy.view().workers == {}
    log_reconcile(busy, "a", "0", 21.0, 22.0)
    busy.tick(25.0)
    assert (busy.view().workers, busy.view().quality) == ({"0": 0.2}, Quality.LOWER_BOUND)


def test_restart_loses_neither_the_last_logged_work_nor_the_first_of_the_new_process(busy: BusyTime) -> None:
    busy.add_scrape(5.0, make_gauges())
    log_reconcile(busy, "a", "0", 6.0, 7.0)
    busy.restart(8.0)
    log_reconcile(busy, "a", "-100", 8.0, 8.5)
    busy.add_scrape(10.0, make_gauges(ended=1, seconds=1.5))
    assert busy.view().seconds == {"0": 1.0, "-100": 1.5, "unknown": 0.0}


@pytest.mark.parametrize("seed", range(10))
def test_priorities_add_up_to_the_true_time_whatever_the_log_lacks(busy: BusyTime, seed: int) -> None:
    draw = random.Random(seed)
    logged_share = draw.random()
    spans: list[tuple[float, float]] = []
    for now in range(1, 121):
        began = now - draw.random()
        spans.append((began, began + draw.choice([0.01, 0.3, 8.0])))
        if draw.random() < logged_share:
            log_reconcile(busy, f"key-{now}", draw.choice(["0", "-100"]), began, began + 0.005)
        if now % 5 == 0:
            ended = [end - start for start, end in spans if end <= now]
            ages = tuple(now - start for start, end in spans if end > now)
            busy.add_scrape(now, make_gauges(len(ended), sum(ended), ages))
            assert sum(busy.view().seconds.values()) == pytest.approx(sum(ended) + sum(ages))
            assert min(busy.view().workers.values()) >= 0.0
