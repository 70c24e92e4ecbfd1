import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.signals.metrics.controllers import ControllerSeries, LogShare, controller_series
from advisor.signals.samples.instances import Instances
from tests.messages import Mentions
from tests.signals.builders import ORIGIN, buckets, controller, every, reasons, series, store, values

WINDOW = Window(0, 20)
NOBODY = LogShare(None, None, None)


def read_controller(*found: Series, name: str = "raycluster") -> ControllerSeries:
    samples = store(*found)
    (match,) = (candidate for candidate in controller_series(samples, Instances(samples))[0] if candidate.name == name)
    return match


def example() -> list[Series]:
    """A controller whose figures are easy to check by hand."""
    return [
        *controller(
            workers=(4, 4, 4),
            active=(1, 3, 2),
            depth=(0, 5, 1),
            initial=(2, 0, 0),
            adds=(50, 60, 70),
            gets=(48, 55, 69),
            wait=(10, 24, 31),
            done=(47, 53, 67),
            work=(100, 110, 130),
            unfinished=(1, 6, 3),
            longest=(1, 6, 2),
            success=(10, 12, 14),
            error=(1, 2, 3),
            requeue=(0, 0, 0),
            requeue_after=(36, 39, 50),
            errors=(1, 2, 3),
            terminal=(0, 0, 1),
            retries=(40, 48, 58),
            time_sum=(99, 108, 127),
            time_count=(47, 53, 67),
        ),
        *buckets(
            "controller_runtime_reconcile_time_seconds",
            {"controller": "raycluster"},
            {"1": every(10, 20, 23, 30), "2": every(10, 30, 36, 50), "+Inf": every(10, 47, 53, 67)},
        ),
    ]


class TestEverySignal:
    def test_controller_signals_equal_hand_computed_values(self) -> None:
        assert values(read_controller(*example()).signals(WINDOW, LogShare(0.6, 3, 1))) == {
            "configured_concurrency": None,
            "max_concurrent_reconciles": 4.0,
            "busy_worker_seconds": 32.0,  # (130 - 100) finished + (3 - 1) unfinished
            "busy_workers_mean": 1.6,
            "active_workers_peak": 3.0,
            "utilisation": 0.4,
            "depth_mean": 3.25,  # 2, 5, 1 over all priorities
            "depth_peak": 5.0,
            "depth_end": 1.0,
            "depth_trend_per_second": -0.05,
            "depth_by_priority.0.mean": 0.5,  # priority -100
            "depth_by_priority.0.peak": 2.0,
            "depth_by_priority.1.mean": 2.75,  # priority 0
            "depth_by_priority.1.peak": 5.0,
            "backlog_mean": 1.25,  # 1, 2, 0
            "backlog_peak": 2.0,
            "blocked_ratio": 1.0,
            "adds_per_second": 1.0,
            "reconciles": 20.0,
            "reconciles_per_second": 1.0,
            "queue_wait_seconds_mean": 1.0,
            "waiting_key_seconds": 65.0,  # 3.25 keys for 20 s
            "oldest_wait_seconds_peak": 4.0,  # at 10 s the oldest key was the sixth add, made at 6 s
            "work_seconds_mean": 1.5,
            "reconcile_seconds_mean": 1.4,
            "reconcile_seconds_p99": 1.98,
            "longest_running_seconds": 6.0,
            "error_ratio": 0.1,
            "error_ratio_net": 0.05,  # one of two failures is control flow
            "errors_per_second": 0.1,
            "terminal_error_ratio": 0.05,
            "requeue_after_ratio": 0.7,
            "delayed_adds_per_second": 0.9,
            "hottest_key_share": 0.6,
            "distinct_keys": 3.0,
            "queue_wait_seconds_p99": None,
            "api_calls_per_reconcile": None,
        }

    def test_net_error_ratio_is_missing_without_a_log(self) -> None:
        found = read_controller(*example()).signals(WINDOW, NOBODY)
        assert found.error_ratio.value == 0.1
        assert found.error_ratio_net.missing == Mentions("no operator log")

    def test_busy_time_carries_bounds_and_origin(self) -> None:
        assert read_controller(*example()).signals(WINDOW, NOBODY).busy_worker_seconds == Signal(
            unit=Unit.WORKER_SECONDS,
            value=32.0,
            low=30.5,
            high=33.5,
            window=WINDOW,
            origin="delta workqueue_work_duration_seconds_sum + delta workqueue_unfinished_work_seconds of raycluster "
            f"[{ORIGIN}]",
        )

    def test_each_signal_has_its_expected_quality(self) -> None:
        found = read_controller(*example()).signals(WINDOW, LogShare(0.6, 3, 1))
        assert {
            name: quality
            for name in found.__struct_fields__
            if isinstance(signal := getattr(found, name), Signal) and (quality := signal.quality) is not Quality.EXACT
        } == {
            "backlog_mean": Quality.LOWER_BOUND,
            "backlog_peak": Quality.LOWER_BOUND,
            "blocked_ratio": Quality.ESTIMATED,
            "waiting_key_seconds": Quality.ESTIMATED,
            "oldest_wait_seconds_peak": Quality.ESTIMATED,
            "longest_running_seconds": Quality.LOWER_BOUND,
            "reconcile_seconds_p99": Quality.ESTIMATED,
            "error_ratio_net": Quality.ESTIMATED,
            "hottest_key_share": Quality.ESTIMATED,
            "distinct_keys": Quality.LOWER_BOUND,
        }

    def test_quantile_without_an_upper_bucket_is_a_lower_bound(self) -> None:
        times = buckets(
            "controller_runtime_reconcile_time_seconds",
            {"controller": "raycluster"},
            {"60": every(10, 0, 0, 1), "+Inf": every(10, 0, 0, 9)},
        )
        assert read_controller(*controller(workers=(1, 1, 1)), *times).signals(
            WINDOW, NOBODY
        ).reconcile_seconds_p99 == Signal(
            unit=Unit.SECONDS,
            value=60.0,
            low=60.0,
            quality=Quality.LOWER_BOUND,
            window=WINDOW,
            origin=Mentions(f"0.99 quantile ... controller_runtime_reconcile_time_seconds ... raycluster [{ORIGIN}]"),
        )


class TestMissing:
    def test_without_its_series_every_signal_is_missing(self) -> None:
        found = read_controller(*controller(workers=(2, 2, 2))).signals(WINDOW, NOBODY)
        known = {name: value for name, value in values(found).items() if value is not None}
        assert known == {"max_concurrent_reconciles": 2.0}

    def test_missing_signal_has_a_reason(self) -> None:
        idle = controller(workers=(2, 2, 2), done=(5, 5, 5), work=(9, 9, 9), success=(5, 5, 5), errors=(0, 0, 0))
        found = reasons(read_controller(*idle).signals(WINDOW, NOBODY))
        assert {name: found[name] for name in ("work_seconds_mean", "error_ratio", "depth_mean", "distinct_keys")} == {
            "work_seconds_mean": Mentions("none ended"),
            "error_ratio": Mentions("nothing was counted"),
            "depth_mean": Mentions("no sample in the window for ... workqueue_depth"),
            "distinct_keys": Mentions("no operator log ... objects"),
        }

    def test_window_with_one_scrape_has_gauges_and_needs_a_baseline_for_counts(self) -> None:
        found = values(read_controller(*example()).signals(Window(-5, 5), NOBODY))
        assert (found["depth_peak"], found["active_workers_peak"], found["max_concurrent_reconciles"]) == (
            2.0,
            1.0,
            4.0,
        )
        assert [found[name] for name in ("reconciles", "busy_worker_seconds", "adds_per_second", "blocked_ratio")] == [
            None
        ] * 4
        later = values(read_controller(*example()).signals(Window(5, 15), NOBODY))
        assert (later["reconciles"], later["busy_worker_seconds"], later["blocked_ratio"]) == (6.0, 15.0, None)

    def test_zero_length_window_has_gauges_but_no_rates(self) -> None:
        found = values(read_controller(*example()).signals(Window(10, 10), NOBODY))
        assert (found["depth_end"], found["depth_trend_per_second"], found["utilisation"]) == (5.0, None, None)


class TestBusy:
    def test_busy_time_never_exceeds_the_workers(self) -> None:
        found = read_controller(*controller(workers=(1, 1, 1), work=(0, 0, 0), done=(0, 0, 0), unfinished=(0, 10, 21)))
        assert found.busy_seconds(WINDOW) == 20.0

    def test_busy_time_is_never_negative(self) -> None:
        assert (
            read_controller(*controller(workers=(1, 1, 1), work=(0, 0, 0), unfinished=(9, 9, 0))).busy_seconds(WINDOW)
            == 0.0
        )

    def test_one_long_reconcile_is_busy_all_the_time(self) -> None:
        found = read_controller(*controller(workers=(2, 2, 2), work=(5, 5, 5), unfinished=(30, 40, 50)))
        assert found.busy_seconds(WINDOW) == 20.0

    def test_unfinished_work_of_old_leader_counts_once(self) -> None:
        found = read_controller(
            *controller(times=(0, 10), workers=(2, 2), work=(100, 110), unfinished=(5, 15), instance="a"),
            *controller(times=(20, 30), workers=(2, 2), work=(0, 4), unfinished=(0, 2), instance="b"),
        )
        assert found.busy_seconds(Window(0, 30)) == 10.0 + 4.0 + (15.0 - 5.0) + (2.0 - 0.0)
        assert found.busy_seconds(Window(15, 30)) == 4.0 + 2.0

    def test_unknown_worker_count_gives_busy_time_but_no_utilisation(self) -> None:
        found = read_controller(*controller(adds=(0, 0, 0), work=(0, 10, 30))).signals(WINDOW, NOBODY)
        assert (found.busy_worker_seconds.value, found.utilisation.value) == (30.0, None)


class TestWaiting:
    def test_drained_queue_uses_queue_durations_as_waiting_time(self) -> None:
        found = read_controller(*controller(depth=(0, 8, 0), wait=(0, 30, 50)))
        assert found.waiting_key_seconds(WINDOW) == 50.0

    def test_wait_before_the_window_does_not_count(self) -> None:
        found = read_controller(*controller(depth=(8, 0, 0), wait=(0, 300, 300)))
        assert found.waiting_key_seconds(WINDOW) == 40.0

    def test_growing_queue_uses_depth_area_as_waiting_time(self) -> None:
        found = read_controller(*controller(depth=(0, 10, 20), wait=(0, 1, 2)))
        assert found.waiting_key_seconds(WINDOW) == 200.0

    def test_waiting_time_falls_back_to_depth_area(self) -> None:
        assert read_controller(*controller(depth=(0, 8, 0))).waiting_key_seconds(WINDOW) == 80.0


class TestBacklog:
    def test_backlog_uses_last_known_active_workers(self) -> None:
        found = read_controller(
            *controller(times=(0, 10, 20), depth=(6, 6, 6)),
            *controller(times=(4, 14, 24), active=(1, 2, 6)),
        )
        assert list(found.backlog.values) == [6.0, 5.0, 4.0]

    def test_backlog_assumes_all_workers_active_when_unknown(self) -> None:
        assert list(read_controller(*controller(workers=(2, 2, 2), depth=(6, 1, 2))).backlog.values) == [4.0, 0.0, 0.0]

    def test_backlog_is_missing_without_worker_counts(self) -> None:
        found = read_controller(*controller(depth=(6, 1, 2))).signals(WINDOW, NOBODY)
        assert (found.backlog_mean.value, found.depth_mean.value) == (None, 2.5)


class TestBlocked:
    @pytest.mark.parametrize(
        ("depth", "active", "ratio"),
        [
            ((1, 1, 1), (1, 1, 1), 1.0),
            ((1, 0, 1), (1, 1, 1), 0.0),
            ((0, 1, 1), (1, 1, 1), 0.5),
            ((1, 1, 1), (2, 2, 2), 0.0),
            ((1, 1, 1), (1, 2, 1), 0.0),
        ],
    )
    def test_blocked_ratio_needs_idle_workers_at_two_scrapes_in_a_row(
        self, depth: tuple[int, ...], active: tuple[int, ...], ratio: float
    ) -> None:
        assert (
            read_controller(*controller(workers=(2, 2, 2), active=active, depth=depth)).blocked_ratio(WINDOW) == ratio
        )

    def test_blocked_ratio_is_unknown_without_active_workers(self) -> None:
        assert read_controller(*controller(workers=(2, 2, 2), depth=(1, 1, 1))).blocked_ratio(WINDOW) is None


class TestOldestWait:
    def test_oldest_wait_grows_in_a_stalled_queue(self) -> None:
        found = read_controller(*controller(adds=(0, 10, 20), depth=(0, 10, 20)))
        assert found.oldest_wait(WINDOW) == 19.0

    def test_keys_queued_at_first_scrape_wait_since_then(self) -> None:
        assert read_controller(*controller(adds=(50, 50, 50), depth=(9, 9, 9))).oldest_wait(WINDOW) == 20.0

    def test_empty_queue_has_zero_oldest_wait(self) -> None:
        assert read_controller(*controller(adds=(0, 5, 9), depth=(0, 0, 0))).oldest_wait(WINDOW) == 0.0

    @pytest.mark.parametrize("columns", [{"depth": (1, 1, 1)}, {"adds": (1, 1, 1)}])
    def test_oldest_wait_needs_adds_and_depth(self, columns: dict[str, tuple[int, ...]]) -> None:
        assert read_controller(*controller(given=columns)).oldest_wait(WINDOW) is None


class TestReconciles:
    def test_reconcile_count_falls_back_to_work_durations(self) -> None:
        found = read_controller(*controller(adds=(0, 0, 0), done=(5, 6, 9))).signals(WINDOW, NOBODY)
        assert (found.reconciles.value, found.reconciles_per_second.value) == (4.0, 0.2)


class TestProcesses:
    """A leader and a second process, with aligned or offset scrapes."""

    @pytest.mark.parametrize("offset", [0.0, 5.0])
    def test_two_processes_add_capacity_but_not_concurrency(self, offset: float) -> None:
        found = read_controller(
            *controller(workers=(4, 4, 4), instance="a"),
            *controller(times=(offset, offset + 10, offset + 20), workers=(4, 4, 4), instance="b"),
        )
        window = Window(5, 20)
        assert (found.workers.last(window), found.concurrency(window)) == (8.0, 4.0)

    def test_newest_process_sets_the_concurrency(self) -> None:
        found = read_controller(
            *controller(times=(0, 10), workers=(1, 1), instance="a"),
            *controller(times=(23, 33), workers=(4, 4), instance="b"),
        )
        assert (found.workers.last(Window(0, 33)), found.concurrency(Window(0, 33))) == (4.0, 4.0)
        assert found.concurrency(Window(0, 20)) == 1.0
        assert found.concurrency(Window(11, 20)) is None

    def test_smallest_simultaneous_concurrency_wins(self) -> None:
        found = read_controller(
            *controller(workers=(4, 4, 4), instance="a"), *controller(workers=(2, 2, 2), instance="b")
        )
        assert found.concurrency(WINDOW) == 2.0

    def test_a_standby_without_series_changes_nothing(self) -> None:
        standby = series("process_cpu_seconds_total", {"instance": "b"}, every(10, 1, 2, 3, start=5))
        alone, beside = (read_controller(*example(), *more).signals(WINDOW, NOBODY) for more in ([], [standby]))
        assert alone == beside

    def test_counters_continue_across_a_leader_change(self) -> None:
        found = read_controller(
            *controller(times=(0, 10), adds=(1000, 1010), instance="a"),
            *controller(times=(15, 25), adds=(3, 9), instance="b"),
        )
        assert found.signals(Window(0, 25), NOBODY).adds_per_second.value == 16.0 / 25.0

    def test_longest_run_is_not_summed_over_processes(self) -> None:
        found = read_controller(
            *controller(adds=(0, 0, 0), longest=(1, 5, 1), instance="a"), *controller(longest=(1, 7, 1), instance="b")
        )
        assert found.signals(WINDOW, NOBODY).longest_running_seconds.value == 7.0


class TestControllers:
    def test_controllers_are_found_by_any_of_their_series(self) -> None:
        samples = store(
            *controller("rayservice", workers=(1, 1, 1)),
            series("workqueue_adds_total", {"name": "rayjob"}, {0: 1}),
            *controller("raycluster", depth=(1, 1, 1)),
            series("workqueue_retries_total", {"controller": "retries-only"}, {0: 1}),
            series("workqueue_adds_total", {}, {0: 1}),
        )
        assert [candidate.name for candidate in controller_series(samples, Instances(samples))[0]] == [
            "raycluster",
            "rayjob",
            "rayservice",
        ]

    def test_advisor_controllers_are_left_out(self) -> None:
        samples = store(*controller("advisor-raycluster", adds=(1, 2, 3)))
        assert controller_series(samples, Instances(samples)) == ((), 0)

    def test_series_of_other_controllers_do_not_count(self) -> None:
        found = read_controller(*controller(adds=(0, 5, 10)), *controller("rayjob", adds=(0, 100, 200)))
        assert found.signals(WINDOW, NOBODY).adds_per_second.value == 0.5

    def test_old_queue_series_are_matched_by_name_label(self) -> None:
        found = read_controller(
            *controller(workers=(1, 1, 1)), series("workqueue_depth", {"name": "raycluster"}, every(10, 0, 3, 0))
        )
        assert (found.signals(WINDOW, NOBODY).depth_peak.value, found.numbered_priorities) == (3.0, False)
