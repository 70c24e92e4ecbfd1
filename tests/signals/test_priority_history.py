import pytest

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.results.load_history import ControllerPriorities, PriorityHistory
from advisor.model.signal import Quality
from advisor.signals.metrics.priority_history import make_priority_history
from advisor.signals.samples import series_names as names
from tests.signals.builders import every, series, store

STEP = 15.0


def sidecar_series(
    priority: str, *, depth: tuple[float, ...] = (), quality: str = "estimated", start: float = 0.0, **others: object
) -> list[Series]:
    """A sidecar's series for one raycluster priority; ``others`` adds metrics by name."""
    metrics = {
        "depth": names.DEPTH,
        "oldest": names.OLDEST_AGE,
        "served": names.WAIT_COUNT,
        "waited": names.WAIT_SUM,
        "active": names.ACTIVE,
        "blocked": names.BLOCKED,
    }
    labels = {"controller": "raycluster", "priority": priority, "quality": quality, "instance": "a"}
    found = []
    for name, values in ({"depth": depth} | others).items():
        assert isinstance(values, tuple)
        found.append(series(metrics[name], labels, every(STEP, *values, start=start)))
    return found


def operator_store(*columns: tuple[str, str, tuple[float, ...]], controller: str = "raycluster") -> SeriesStore:
    """The operator's own series; each column is name, optional priority and values."""
    all_series = []
    for name, priority, values in columns:
        labels = {"controller": controller, "name": controller, "instance": "o"}
        labels |= {"priority": priority} if name == "workqueue_depth" and priority else {}
        all_series.append(series(name, labels, every(STEP, *values)))
    return store(*all_series)


def build_history(found: SeriesStore, peaks: SeriesStore | None = None) -> PriorityHistory:
    history = make_priority_history(found, peaks)
    assert history is not None
    return history


def get_only_controller(history: PriorityHistory) -> ControllerPriorities:
    (found,) = history.controllers
    return found


class TestSidecar:
    def test_each_priority_has_depth_wait_and_share(self) -> None:
        found = store(
            *sidecar_series(
                "-100", depth=(9.0, 9.0, 8.0), oldest=(1.0, 5.0, 2.0), served=(0.0, 4.0, 5.0), waited=(0.0, 8.0, 9.0)
            ),
            *sidecar_series(
                "0", depth=(1.0, 3.0, 0.0), oldest=(0.0, 0.5, 0.0), served=(10.0, 12.0, 25.0), waited=(1.0, 2.0, 4.0)
            ),
        )
        one = get_only_controller(build_history(found))
        high, low = one.priorities
        assert (high.priority, low.priority, one.origin) == ("0", "-100", "sidecar")
        assert (high.depth_now, high.depth_peak, low.depth_peak) == (0.0, 3.0, 9.0)
        assert (low.wait_seconds_mean, low.served, low.served_share) == (1.8, 5.0, 0.25)
        assert (low.oldest_now_seconds, low.oldest_peak_seconds) == (2.0, 5.0)
        assert (one.served, one.wait_seconds_mean) == (20.0, 0.6)
        assert low.waits == (2.0, 1.0)
        assert high.depths == (3.0, 0.0)
        assert (low.starved_seconds, low.is_starving, high.is_starving) == (0.0, False, False)
        assert low.quality is Quality.ESTIMATED

    def test_peak_comes_from_peak_series_and_now_from_the_sample(self) -> None:
        found = store(*sidecar_series("0", depth=(1.0, 1.0), served=(0.0, 1.0), waited=(0.0, 1.0)))
        peaks = store(*sidecar_series("0", depth=(1.0, 40.0)))
        (one,) = get_only_controller(build_history(found, peaks)).priorities
        assert (one.depth_now, one.depth_peak, one.depths) == (1.0, 40.0, (40.0,))

    def test_quality_label_change_does_not_double_count(self) -> None:
        found = store(
            *sidecar_series("0", depth=(1.0, 1.0), served=(100.0, 110.0), waited=(10.0, 11.0)),
            *sidecar_series(
                "0", depth=(1.0, 1.0), served=(115.0, 120.0), waited=(12.0, 13.0), quality="exact", start=30.0
            ),
        )
        (one,) = get_only_controller(build_history(found)).priorities
        assert (one.served, one.wait_seconds_mean, one.quality) == (20.0, 0.15, Quality.EXACT)
        assert one.depths == (1.0, 1.0, 1.0)

    def test_unknown_quality_is_estimated(self) -> None:
        found = store(*sidecar_series("0", depth=(1.0, 1.0), quality="<script>"))
        assert get_only_controller(build_history(found)).priorities[0].quality is Quality.ESTIMATED

    def test_counters_continue_across_a_sidecar_restart(self) -> None:
        found = store(*sidecar_series("0", depth=(1.0,) * 3, served=(100.0, 104.0, 3.0), waited=(10.0, 12.0, 1.5)))
        (one,) = get_only_controller(build_history(found)).priorities
        assert (one.served, one.wait_seconds_mean) == (7.0, 0.5)

    def test_queue_figures_are_unknown_without_watches(self) -> None:
        labels = {"controller": "raycluster", "priority": "", "quality": "lower_bound", "instance": "a"}
        (one,) = get_only_controller(
            build_history(store(series(names.ACTIVE, labels, every(STEP, 1.0, 2.0))))
        ).priorities
        assert (one.active_now, one.depth_now, one.served, one.wait_seconds_mean) == (2.0, None, None, None)
        assert one.depths == (None,)

    def test_depth_error_is_from_the_last_scrape(self) -> None:
        labels = {"controller": "raycluster", "priority": "0", "instance": "a"}
        error = series(names.DEPTH_ERROR, labels, every(STEP, 0.0, -3.0))
        (one,) = get_only_controller(build_history(store(*sidecar_series("0", depth=(1.0, 1.0)), error))).priorities
        assert one.depth_error == -3.0

    def test_many_priorities_keep_the_highest_and_lowest(self) -> None:
        labels = [str(number) for number in range(-10, 10)] + ["odd"]
        found = store(*(item for label in labels for item in sidecar_series(label, depth=(1.0, 1.0))))
        order = [priority.priority for priority in get_only_controller(build_history(found)).priorities]
        assert order == ["9", "8", "7", "6", "5", "-7", "-8", "-9", "-10", "odd"]


class TestStarvation:
    OLD = (0.0, 15.0, 30.0, 45.0, 60.0)

    def low_and_high(self, low_served: tuple[float, ...], high_served: tuple[float, ...]) -> SeriesStore:
        """Two priorities with these served counts; the lower one's oldest key ages."""
        none = (0.0,) * 5
        return store(
            *sidecar_series("0", depth=(2.0,) * 5, oldest=none, served=high_served, waited=none),
            *sidecar_series("-100", depth=(9.0,) * 5, oldest=self.OLD, served=low_served, waited=none),
        )

    def test_unserved_priority_starves_after_half_a_minute(self) -> None:
        high, low = get_only_controller(
            build_history(self.low_and_high((0.0,) * 5, (0.0, 9.0, 18.0, 27.0, 36.0)))
        ).priorities
        assert low.starved_seconds == pytest.approx(45.0)
        assert low.is_starving
        assert (high.starved_seconds, high.is_starving) == (0.0, False)

    def test_served_priority_does_not_starve(self) -> None:
        low = get_only_controller(
            build_history(self.low_and_high((0.0, 1.0, 2.0, 3.0, 4.0), (0.0, 9.0, 18.0, 27.0, 36.0)))
        ).priorities[1]
        assert (low.starved_seconds, low.is_starving) == (0.0, False)

    def test_stalled_queue_is_not_starvation(self) -> None:
        low = get_only_controller(build_history(self.low_and_high((0.0,) * 5, (7.0,) * 5))).priorities[1]
        assert (low.starved_seconds, low.is_starving) == (0.0, False)


class TestOperator:
    def test_operator_metrics_give_depths_but_no_waits_by_priority(self) -> None:
        found = operator_store(
            ("workqueue_depth", "0", (1.0, 2.0, 0.0)),
            ("workqueue_depth", "-100", (5.0, 4.0, 3.0)),
            ("workqueue_queue_duration_seconds_sum", "", (0.0, 1.0, 4.0)),
            ("workqueue_queue_duration_seconds_count", "", (0.0, 2.0, 4.0)),
        )
        one = get_only_controller(build_history(found))
        assert (one.origin, one.wait_seconds_mean, one.served, one.waits) == ("operator", 1.0, 4.0, (0.5, 1.5))
        high, low = one.priorities
        assert (high.depth_peak, low.depth_peak, low.depth_now) == (2.0, 5.0, 3.0)
        assert (low.wait_seconds_mean, low.served, low.oldest_now_seconds) == (None, None, None)
        assert (low.quality, low.starved_seconds) == (Quality.EXACT, 0.0)

    def test_classic_queue_has_one_priority_with_all_figures(self) -> None:
        found = operator_store(
            ("workqueue_depth", "", (0.0, 3.0, 3.0)),
            ("workqueue_adds_total", "", (10.0, 14.0, 14.0)),
            ("workqueue_queue_duration_seconds_sum", "", (0.0, 1.0, 1.0)),
            ("workqueue_queue_duration_seconds_count", "", (10.0, 11.0, 11.0)),
            ("controller_runtime_active_workers", "", (0.0, 1.0, 1.0)),
        )
        (one,) = get_only_controller(build_history(found)).priorities
        assert (one.priority, one.wait_seconds_mean, one.served_share, one.active_now) == ("", 1.0, 1.0, 1.0)
        assert one.oldest_now_seconds == pytest.approx(22.5)
        assert one.oldest_peak_seconds == pytest.approx(22.5)

    @pytest.mark.parametrize(
        ("low", "high", "seconds"),
        [
            ((4.0, 4.0, 4.0, 5.0), (1.0,) * 4, 45.0),
            ((4.0, 3.0, 2.0, 1.0), (1.0,) * 4, 0.0),
            ((4.0, 4.0, 4.0, 5.0), (0.0,) * 4, 0.0),
            ((0.0, 4.0, 3.0, 3.0), (1.0,) * 4, 0.0),
            ((4.0, 4.0, 0.0, 4.0), (1.0,) * 4, 0.0),
        ],
        ids=["stays", "shrinks", "nothing-above", "too-short", "empties"],
    )
    def test_starvation_is_inferred_from_depths(
        self, low: tuple[float, ...], high: tuple[float, ...], seconds: float
    ) -> None:
        found = operator_store(
            ("workqueue_depth", "0", high),
            ("workqueue_depth", "-100", low),
            ("workqueue_queue_duration_seconds_count", "", (0.0, 9.0, 18.0, 27.0)),
        )
        starving = get_only_controller(build_history(found)).priorities[1]
        assert starving.starved_seconds == pytest.approx(seconds)
        assert starving.is_starving == (seconds > 0)

    def test_advisor_controllers_are_left_out(self) -> None:
        found = operator_store(("workqueue_depth", "0", (1.0, 1.0)), controller="advisor-raycluster")
        assert make_priority_history(found) is None


@pytest.mark.parametrize("found", [SeriesStore(), operator_store(("workqueue_depth", "0", (1.0,)))])
def test_no_history_without_two_scrapes(found: SeriesStore) -> None:
    assert make_priority_history(found) is None
