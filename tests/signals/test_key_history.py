import pytest

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.results.load_history import KeyHistory, KeyPast
from advisor.model.signal import Window
from advisor.signals.metrics.key_history import make_key_history
from advisor.signals.samples import series_names as names
from tests.signals.builders import every, series, store

STEP = 15.0


def counter(name: str, *values: float, metric: str = names.KEY_BUSY, start: float = 0.0, **labels: str) -> Series:
    """A key's counter, scraped every 15 s; no namespace means all other keys."""
    namespace, _, rest = name.rpartition("/")
    each = {
        "controller": "raycluster",
        "instance": "a",
        "object_namespace": namespace,
        "object_name": rest,
    } | labels
    return series(metric, each, every(STEP, *values, start=start))


def lag(scrapes: int, value: float = 0.0) -> Series:
    """The log lag series, which shows sidecar scrapes even without keys."""
    return series(names.LOG_LAG, {"instance": "a"}, every(STEP, *[value] * scrapes))


def hot(*times: float, writer: str = "annotator") -> Series:
    """A series that marks team/a as hot at these times."""
    labels = {"controller": "raycluster", "object_namespace": "team", "object_name": "a"}
    return series(names.HOT_KEY, labels | {"instance": "a", "writer": writer}, dict.fromkeys(times, 1.0))


def build_history(*found: Series, most: int = 200) -> KeyHistory:
    history = make_key_history(store(*found), most=most)
    assert history is not None
    return history


def get_key(history: KeyHistory, name: str = "a") -> KeyPast:
    return next(key for key in history.keys if key.name == name)


class TestCosts:
    def test_shares_are_of_all_busy_time(self) -> None:
        history = build_history(
            counter("team/a", 10.0, 16.0, 16.0),
            counter("team/b", 1.0, 2.0, 3.0),
            counter("team/c", 0.0, 0.0, 8.0, controller="rayjob"),
            counter("other", 50.0, 52.0, 54.0),
        )
        assert [(key.name, key.busy_seconds) for key in history.keys] == [("c", 8.0), ("a", 6.0), ("b", 2.0)]
        assert history.busy_seconds == 20.0
        assert get_key(history).busy_share == 0.3
        (rest,) = history.others
        assert (rest.controller, rest.busy_seconds, rest.busy_share) == ("raycluster", 4.0, 0.2)
        assert get_key(history).shares == (0.6667, 0.0)
        assert history.window == Window(0.0, 30.0)
        assert history.bounds == (0.0, 15.0, 30.0)

    def test_key_has_reconciles_errors_conflicts_and_rates(self) -> None:
        history = build_history(
            counter("team/a", 0.0, 1.0, 2.0),
            counter("team/a", 0.0, 30.0, 45.0, metric=names.KEY_RECONCILES),
            counter("team/a", 5.0, 6.0, 7.0, metric=names.KEY_ERRORS),
            counter("team/a", 1.0, 1.0, 2.0, metric=names.KEY_CONFLICTS),
        )
        found = get_key(history)
        assert (found.reconciles, found.errors, found.conflicts) == (45.0, 2.0, 1.0)
        assert found.rates == (2.0, 1.0)

    def test_counters_continue_across_a_sidecar_restart(self) -> None:
        history = build_history(counter("team/a", 90.0, 100.0, 3.0, 5.0), counter("other", 40.0, 41.0, 2.0, 2.0))
        assert get_key(history).busy_seconds == 15.0
        assert history.others[0].busy_seconds == 3.0

    def test_new_key_counts_from_zero(self) -> None:
        history = build_history(lag(4), counter("team/a", 0.0, 1.0, 1.0, 1.0), counter("team/b", 2.0, 5.0, start=30.0))
        assert get_key(history, "b").busy_seconds == 5.0
        assert get_key(history, "b").shares == (None, 1.0, 1.0)

    def test_evicted_key_is_not_counted_twice(self) -> None:
        history = build_history(lag(4), counter("team/a", 5.0, 9.0), counter("other", 1.0, 2.0, 13.5, 14.0))
        assert get_key(history).busy_seconds == 4.0
        assert history.others[0].busy_seconds == pytest.approx(4.0)
        assert history.busy_seconds == pytest.approx(8.0)

    def test_dropped_series_does_not_make_the_rest_negative(self) -> None:
        history = build_history(lag(4), counter("team/a", 5.0, 9.0), counter("other", 1.0, 2.0, 2.0, 6.0))
        assert history.others[0].busy_seconds == pytest.approx(5.0)

    def test_key_gone_at_restart_is_not_subtracted_from_the_rest(self) -> None:
        history = build_history(lag(4), counter("team/a", 5.0, 9.0), counter("other", 20.0, 21.0, 3.0, 4.0))
        assert history.others[0].busy_seconds == 5.0

    def test_successive_sidecars_add_up(self) -> None:
        history = build_history(
            counter("team/a", 5.0, 9.0),
            counter("other", 1.0, 1.0),
            counter("team/a", 500.0, 502.0, start=30.0, instance="b"),
            counter("other", 70.0, 71.0, start=30.0, instance="b"),
        )
        assert get_key(history).busy_seconds == 6.0
        assert history.others[0].busy_seconds == 1.0

    def test_scrape_gap_is_undrawn_but_counted(self) -> None:
        busy = {0.0: 0.0, 15.0: 1.0, 30.0: 2.0, 3600.0: 9.0, 3615.0: 10.0}
        labels = {"controller": "c", "instance": "a", "object_namespace": "team", "object_name": "a"}
        history = build_history(series(names.KEY_BUSY, labels, busy))
        assert get_key(history).busy_seconds == 10.0
        assert get_key(history).shares == (1.0, 1.0, None, 1.0)

    def test_namespaces_sum_their_keys_heaviest_first(self) -> None:
        history = build_history(
            counter("x/a", 0.0, 1.0), counter("y/b", 0.0, 2.0), counter("x/c", 0.0, 3.0), counter("z/idle", 4.0, 4.0)
        )
        found = [(namespace.namespace, namespace.keys, namespace.busy_seconds) for namespace in history.namespaces]
        assert found == [("x", 2, 4.0), ("y", 1, 2.0)]

    def test_unlisted_keys_are_counted_and_summed(self) -> None:
        history = build_history(*(counter(f"n/{number}", 0.0, 1.0 + number) for number in range(5)), most=2)
        assert [key.name for key in history.keys] == ["4", "3"]
        assert history.keys_left_out == 3
        assert history.namespaces[0].busy_seconds == history.busy_seconds == 15.0

    def test_key_named_other_is_not_the_rest(self) -> None:
        history = build_history(counter("team/other", 0.0, 1.0), counter("other", 0.0, 2.0))
        assert [(key.namespace, key.name) for key in history.keys] == [("team", "other")]


class TestAvailableFigures:
    @pytest.mark.parametrize("found", [SeriesStore(), store(lag(3)), store(counter("team/a", 1.0))])
    def test_no_history_without_keys_or_two_scrapes(self, found: SeriesStore) -> None:
        assert make_key_history(found) is None

    def test_error_bounds_come_from_the_last_scrape(self) -> None:
        controller = {"controller": "raycluster", "instance": "a"}
        history = build_history(
            counter("other", 0.0, 1.0),
            series(names.KEY_BUSY_ERROR, controller, every(STEP, 0.25, 0.5)),
            series(names.UNATTRIBUTED, controller, every(STEP, 3.0)),
            series(names.SERIES_DROPPED, {"instance": "a"}, every(STEP, 0.0, 7.0)),
            lag(2, 90.0),
        )
        (rest,) = history.others
        assert (rest.largest_busy_seconds, rest.unattributed_seconds) == (0.5, None)
        assert (history.log_lag_seconds, history.series_dropped) == (90.0, 7.0)


class TestHot:
    def test_hot_since_is_start_of_the_current_stretch(self) -> None:
        history = build_history(counter("team/a", *[1.0] * 5, 2.0), hot(0.0, 45.0, 60.0, 75.0))
        found = get_key(history)
        assert (found.hot_since, found.hot_throughout, found.hot_seconds) == (45.0, False, 45.0)
        assert found.writers == ("annotator",)

    def test_key_hot_in_every_scrape_is_hot_throughout(self) -> None:
        history = build_history(counter("team/a", 1.0, 2.0, 3.0), hot(0.0, 15.0, 30.0))
        assert (get_key(history).hot_since, get_key(history).hot_throughout) == (0.0, True)

    def test_formerly_hot_key_keeps_duration_and_writers(self) -> None:
        history = build_history(
            counter("team/a", *[1.0] * 5, 2.0),
            hot(0.0, 15.0, writer="first"),
            hot(15.0, 30.0, writer="second"),
            hot(45.0, writer=""),
        )
        found = get_key(history)
        assert (found.hot_since, found.hot_seconds, found.writers) == (None, 60.0, ("second", "first"))

    def test_zero_hot_series_means_never_hot(self) -> None:
        labels = {"controller": "raycluster", "object_namespace": "team", "object_name": "a", "instance": "a"}
        history = build_history(counter("team/a", 1.0, 2.0), series(names.HOT_KEY, labels, every(STEP, 0.0, 0.0)))
        assert (get_key(history).hot_since, get_key(history).hot_seconds, get_key(history).writers) == (None, 0.0, ())
