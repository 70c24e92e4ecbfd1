from itertools import pairwise

import pytest

from advisor.model.inputs.source_data import Series, Setup
from advisor.model.report import Timeline
from advisor.model.signal import Window
from tests.signals.builders import controller, every, histogram, observations, series


def build_timeline(*found: Series) -> Timeline:
    timeline = observations(found).timeline()
    assert timeline is not None
    return timeline


def values(timeline: Timeline, quantity: str, name: str = "raycluster") -> tuple[float | None, ...]:
    found = timeline.find(quantity, name)
    assert found is not None
    return found.values


def test_each_pause_between_scrapes_is_an_interval() -> None:
    timeline = build_timeline(
        *controller(
            workers=[2, 2, 4],
            depth=[5, 3, 0],
            adds=[10, 13, 13],
            work=[0, 10, 30],
            unfinished=[0, 0, 0],
            wait=[0, 6, 7],
            gets=[0, 3, 5],
        )
    )
    assert timeline.bounds == (0.0, 10.0, 20.0)
    assert values(timeline, "depth_peak") == (5.0, 0.0)
    assert values(timeline, "busy_workers_mean") == (1.0, 2.0)
    assert values(timeline, "max_concurrent_reconciles") == (2.0, 4.0)
    assert values(timeline, "queue_wait_seconds_mean") == (2.0, 0.5)
    assert values(timeline, "oldest_wait_seconds_peak") == (6.667, 0.5)
    assert {member.unit for member in timeline.series if "seconds" in member.quantity} == {"seconds"}


def test_unknown_values_are_none_not_zero() -> None:
    timeline = build_timeline(*controller(workers=[1, 1, 1], wait=[0, 6, 6], gets=[0, 3, 3]))
    assert values(timeline, "queue_wait_seconds_mean") == (2.0, None)
    assert timeline.find("depth_peak", "raycluster") is None


def test_long_inputs_are_thinned_out_and_keep_their_peaks() -> None:
    depths = [0.0] * 1000
    depths[777] = 50.0
    timeline = build_timeline(*controller(times=[2.0 * index for index in range(1000)], depth=depths))
    assert len(timeline.bounds) - 1 == 200
    assert timeline.bounds[-1] == 1998.0
    lengths = [end - start for start, end in pairwise(timeline.bounds)]
    assert set(lengths[:-1]) == {10.0}
    assert max(value or 0.0 for value in values(timeline, "depth_peak")) == 50.0


@pytest.mark.parametrize(
    ("times", "bounds", "known"),
    [
        ([0, 10, 20, 100, 110], (0.0, 10.0, 20.0, 100.0, 110.0), (True, True, False, True)),
        ([0, 10, 20, 30, 40, 100], (0.0, 10.0, 20.0, 30.0, 40.0, 100.0), (True, True, True, True, False)),
    ],
)
def test_a_pause_in_scraping_leaves_a_gap(
    times: list[float], bounds: tuple[float, ...], known: tuple[bool, ...]
) -> None:
    timeline = build_timeline(*controller(times=times, depth=[1.0] * len(times)))
    assert timeline.bounds == bounds
    assert tuple(value is not None for value in values(timeline, "depth_peak")) == known


def test_each_sample_counts_once_and_none_is_lost() -> None:
    timeline = build_timeline(*controller(times=[0, 10, 20, 100, 110, 120], depth=[9, 2, 3, 8, 4, 5]))
    assert values(timeline, "depth_peak") == (9.0, 3.0, None, 8.0, 5.0)


def test_a_pause_ends_a_thinned_out_interval() -> None:
    times = [*(2.0 * index for index in range(500)), *(2000.0 + 2.0 * index for index in range(500))]
    timeline = build_timeline(*controller(times=times, depth=[1.0] * len(times)))
    assert {998.0, 2000.0} <= set(timeline.bounds)
    gap = timeline.bounds.index(998.0)
    depth = values(timeline, "depth_peak")
    assert depth[gap] is None
    assert None not in depth[:gap] + depth[gap + 1 :]


def test_request_times_are_split_into_server_and_limiter() -> None:
    timeline = build_timeline(
        *histogram(
            "rest_client_request_duration_seconds",
            {"verb": "GET"},
            total=every(10, 0, 5, 5),
            count=every(10, 0, 10, 10),
        ),
        *histogram(
            "rest_client_rate_limiter_duration_seconds",
            {"verb": "GET"},
            total=every(10, 0, 3, 3),
            count=every(10, 0, 10, 10),
        ),
    )
    assert values(timeline, "request_seconds_mean", "") == (0.5, None)
    assert values(timeline, "limiter_wait_seconds_mean", "") == (0.3, None)
    assert values(timeline, "api_seconds_mean", "") == (0.2, None)


@pytest.mark.parametrize(
    ("args", "quantities"),
    [
        ((), ["request_seconds_mean"]),
        (("--qps=-1",), ["api_seconds_mean", "limiter_wait_seconds_mean", "request_seconds_mean"]),
    ],
)
def test_without_limiter_samples_the_parts_are_known_only_if_it_is_off(
    args: tuple[str, ...], quantities: list[str]
) -> None:
    times = histogram(
        "rest_client_request_duration_seconds", {"verb": "GET"}, total=every(10, 0, 5), count=every(10, 0, 10)
    )
    timeline = observations(times, setup=Setup(args=args)).timeline()
    assert timeline is not None
    assert [member.quantity for member in timeline.series] == quantities


def test_the_timeline_of_the_leader_has_its_own_scrape_times() -> None:
    standby = series("process_start_time_seconds", {"instance": "b"}, every(10, 1, 1, 1, start=5.0))
    timeline = build_timeline(*controller(depth=[1, 2, 3], instance="a"), standby)
    assert timeline.bounds == (0.0, 10.0, 20.0)


def test_no_timeline_without_two_scrapes() -> None:
    assert observations(controller(times=[0.0], depth=[1.0])).timeline() is None


def test_interval_busy_times_add_up_to_the_whole() -> None:
    found = controller(times=[0.0, 7.0, 20.0], workers=[2, 2, 2], work=[0, 3, 9], unfinished=[1, 2, 0], depth=[0, 0, 0])
    observed = observations(found)
    timeline = observed.timeline()
    assert timeline is not None
    parts = zip(values(timeline, "busy_workers_mean"), pairwise(timeline.bounds), strict=True)
    total = sum((value or 0.0) * (end - start) for value, (start, end) in parts)
    (busy,) = (entry.busy_seconds(Window(0.0, 20.0)) for entry in observed.controllers)
    assert total == pytest.approx(busy, rel=1e-3)
