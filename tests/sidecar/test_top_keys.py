from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.keys.top_key_tracker import KeyWeight, TopKeys

UPDATES = st.lists(st.tuples(st.sampled_from("abcdefghij"), st.integers(0, 50)), max_size=200)


def test_weights_are_exact_below_capacity() -> None:
    top = TopKeys(3)
    top.add("a", 5)
    top.add("b", 2)
    top.add("a", 1)
    assert sorted(top, key=lambda load: load.key) == [KeyWeight("a", 6, 0), KeyWeight("b", 2, 0)]
    assert (top.total_weight, top.error) == (8, 0)


def test_new_key_replaces_the_lightest_and_inherits_its_error() -> None:
    top = TopKeys(2)
    top.add("a", 10)
    top.add("b", 3)
    top.add("c", 4)
    assert sorted(top, key=lambda load: load.key) == [KeyWeight("a", 10, 0), KeyWeight("c", 4, 3)]
    assert top.error == 7


def test_zero_capacity_is_refused() -> None:
    with pytest.raises(ValueError, match=r"capacity.*1.*0"):
        TopKeys(0)


@given(updates=UPDATES, capacity=st.integers(1, 12))
def test_weights_are_within_error_bounds_and_heavy_keys_stay(updates: list[tuple[str, int]], capacity: int) -> None:
    top, weights = TopKeys(capacity), Counter[str]()
    for key, weight in updates:
        top.add(key, weight)
        weights[key] += weight
    found = {load.key: load for load in top}
    for key, load in found.items():
        assert load.weight <= weights[key] <= load.weight + load.error
    assert len(found) == min(capacity, len(weights))
    for key in weights.keys() - found.keys():
        assert weights[key] <= top.error
    assert {key for key, weight in weights.items() if weight * capacity > top.total_weight} <= found.keys()
    assert top.error * capacity <= top.total_weight == sum(weights.values())
    if len(weights) <= capacity:
        assert all(load.error == 0 for load in top)


@given(updates=UPDATES, capacity=st.integers(1, 12))
def test_weight_of_untracked_keys_never_falls(updates: list[tuple[str, int]], capacity: int) -> None:
    top, before = TopKeys(capacity), 0
    for key, weight in updates:
        top.add(key, weight)
        rest = top.total_weight - sum(load.weight for load in top)
        assert rest >= before
        before = rest


@given(updates=UPDATES, capacity=st.integers(1, 12))
def test_estimates_equal_plain_space_saving(updates: list[tuple[str, int]], capacity: int) -> None:
    top = TopKeys(capacity)
    plain: dict[str, int] = {}
    for key, weight in updates:
        top.add(key, weight)
        if key not in plain and len(plain) == capacity:
            smallest = min(plain.values())
            kept = {load.key for load in top}
            gone = next(candidate for candidate in plain if plain[candidate] == smallest and candidate not in kept)
            plain[key] = plain.pop(gone)
        plain[key] = plain.get(key, 0) + weight
        assert {load.key: load.weight + load.error for load in top} == plain
