from array import array

import pytest

from advisor.model.inputs.source_data import Series, SeriesStore
from tests.signals.builders import every, series, store


class TestSeries:
    @pytest.mark.parametrize(("time", "index"), [(-1, -1), (0, 0), (9, 0), (10, 1), (99, 2)])
    def test_index_at_gives_last_sample_up_to_the_time(self, time: float, index: int) -> None:
        assert series("x", {}, every(10, 1, 2, 3)).index_at(time) == index

    def test_length_counts_the_samples_of_each_series(self) -> None:
        one, other = Series("x", {}), Series("x", {})
        one.times.append(1.0)
        assert (len(one), len(other), len(series("x", {}, every(10, 1, 2)))) == (1, 0, 2)

    def test_samples_are_arrays_of_doubles(self) -> None:
        assert series("x", {}, {1: 2}) == Series("x", {}, array("d", [1.0]), array("d", [2.0]))


class TestStore:
    def test_series_are_found_by_name_in_insertion_order(self) -> None:
        first, second, other = series("x", {"a": "1"}, {0: 1}), series("x", {"a": "2"}, {0: 1}), series("y", {}, {})
        found = store(first, other, second)
        assert (found.get("x"), found.get("z")) == ((first, second), ())
        assert found.names() == {"x", "y"}
        assert list(found) == [first, second, other]
        assert found.sample_count() == 2

    def test_new_store_is_empty(self) -> None:
        found = SeriesStore()
        assert (found.names(), list(found), found.sample_count(), found.origin) == (frozenset(), [], 0, "")

    def test_store_keeps_its_origin(self) -> None:
        assert SeriesStore(origin="metrics.om").origin == "metrics.om"
