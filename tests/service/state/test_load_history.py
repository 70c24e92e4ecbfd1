"""Long histories of keys and queues, which are joined from stored parts."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.analysis.fleet import summarise_report
from advisor.model.inputs.source_data import SeriesStore
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.report.rendering.json_report import render_json
from advisor.service.state.load_history import LoadHistory
from advisor.service.store.retention import DAY, HOUR
from advisor.service.web.pages.operator.queue_keys import round_shares
from advisor.signals.metrics.key_history import make_key_history
from advisor.signals.metrics.priority_history import make_priority_history
from fakes.service.drawn_history import HOT_KEY, TEAMS, add_samples
from fakes.service.running_service import NOW, World, report
from fakes.service.sidecar_history import queue_view, store_views
from tests.service.web.pages import page


@pytest.fixture(scope="module")
def world() -> World:
    world = World(kind="sidecar")
    add_samples(world.store, "one", Window(NOW - 2 * HOUR, NOW), hot_since=NOW - 2400.0, scrape_seconds=120.0)
    return world


def read_loads(world: World) -> LoadHistory:
    return LoadHistory(world.store, lambda: world.now)


@pytest.mark.long
def test_joined_queues_have_the_totals_of_all_samples(world: World) -> None:
    whole = make_priority_history(SeriesStore(world.store.series("one", Window(0.0, NOW))))
    joined = read_loads(world).priorities("one", DAY)
    assert (joined.window, joined.scrapes) == (whole.window, whole.scrapes)
    assert len(joined.bounds) < len(whole.bounds)
    for queue, expected_queue in zip(joined.controllers, whole.controllers, strict=True):
        for past, expected in zip(
            (queue, *queue.priorities), (expected_queue, *expected_queue.priorities), strict=True
        ):
            assert (past.served, past.depth_peak) == (expected.served, expected.depth_peak)
            assert past.wait_seconds_mean == pytest.approx(expected.wait_seconds_mean)
            for name in ("reconciles", "errors", "wait_buckets", "time_buckets"):
                assert getattr(past.work, name) == getattr(expected.work, name)


@pytest.mark.long
def test_joined_keys_have_the_totals_and_the_hot_time_of_all_samples(world: World) -> None:
    whole = make_key_history(SeriesStore(world.store.series("one", Window(0.0, NOW))))
    joined = read_loads(world).keys("one", DAY)
    key, expected = joined.keys[0], whole.keys[0]
    assert f"{key.namespace}/{key.name}" == HOT_KEY
    assert (joined.busy_seconds, key.busy_share) == pytest.approx((whole.busy_seconds, expected.busy_share))
    assert (key.hot_since, key.hot_seconds, key.hot_throughout) == (NOW - 2400.0, 2400.0, False)


@pytest.mark.parametrize("window", ["1h", "14d"])
@pytest.mark.long
def test_teams_have_the_load_of_all_their_keys(world: World, window: str) -> None:
    shares = {row[0]: int(row[2][:-1]) for row in page(world, f"/queues/one?window={window}").rows if row[0] in TEAMS}
    assert (len(shares), sum(shares.values()), next(iter(shares))) == (4, 100, "search")


@given(st.lists(st.floats(1e-6, 1.0), min_size=1, max_size=12))
def test_rounded_shares_add_up_to_100(shares: list[float]) -> None:
    percents = round_shares(shares)
    assert sum(percents) == 100
    assert percents == pytest.approx([100.0 * share / sum(shares) for share in shares], abs=1.0)


def store_steady_queue(world: World, first: int, count: int, step: float) -> None:
    store_views(world, [queue_view(("0", 2, 0.1, served)) for served in range(first, first + count)], step=step)


def test_chart_keeps_its_past_when_newer_scrapes_are_closer_together() -> None:
    world = World()
    store_steady_queue(world, 0, 20, 15.0)
    world.now += 120.0
    store_steady_queue(world, 20, 40, 3.0)
    assert set(read_loads(world).priorities("one", HOUR).controllers[0].depths) == {2.0}


def test_days_without_scrapes_are_a_gap_and_old_parts_are_deleted() -> None:
    world = World()
    store_steady_queue(world, 0, 10, 60.0)
    world.now += 3 * DAY
    store_steady_queue(world, 0, 10, 60.0)
    read_loads(world).summarise()
    (queue,) = read_loads(world).priorities("one", 7 * DAY).controllers
    assert (queue.served, queue.depths.count(None)) == (18.0, 1)
    assert world.store.load_parts.read("one", 7200, 0.0)
    world.now += 15 * DAY
    read_loads(world).summarise()
    assert not world.store.load_parts.read("one", 7200, 0.0)


@pytest.mark.long
def test_damaged_part_is_computed_again(world: World) -> None:
    before = read_loads(world).keys("one", DAY)
    for start in world.store.load_parts.read("one", 600, 0.0):
        world.store.load_parts.add("one", 600, start, b'{"keys": 1')
    assert read_loads(world).keys("one", DAY) == before


@pytest.mark.parametrize("seconds", [HOUR, 6 * HOUR, 7 * DAY])
@pytest.mark.long
def test_overlapping_reports_of_a_prometheus_count_each_time_once(seconds: float) -> None:
    world, verdict = World(), summarise_report(report())
    values = {"reconciles_per_second": 2.0, "queue_wait_seconds_mean": 0.5, "busy_workers_mean": 0.25}
    series = tuple(
        TimelineSeries(controller="rayjob", quantity=name, unit="", values=(value,) * 60)
        for name, value in values.items()
    )
    for age_seconds in range(36 * 2507, -1, -2507):
        bounds = tuple(NOW - age_seconds - 60.0 * minute for minute in range(60, -1, -1))
        document = render_json(replace(report(), timeline=Timeline(bounds=bounds, series=series)))
        world.store.add_report("one", bounds[-1] + 5.0, verdict, document.encode())
    history = read_loads(world).priorities("one", seconds)
    (queue,) = history.controllers
    assert history.window.seconds == pytest.approx(min(seconds, 36 * 2507 + HOUR), abs=600.0)
    assert queue.work.reconciles == pytest.approx(2.0 * history.window.seconds)
    assert (set(queue.waits), set(queue.work.actives)) == ({0.5}, {0.25})
