import random
import tracemalloc
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.keys.top_key_tracker import AgingTop, TopKeyTracker
from advisor.sidecar.views import KeysView, KeyTotal, Reconcile

MEASURES = ("busy_seconds", "reconciles", "errors", "conflicts")


def reconcile(
    key: str, began: float, seconds: float = 1.0, *, controller: str = "raycluster", failed: bool = False, pods: int = 0
) -> Reconcile:
    return Reconcile(
        controller=controller,
        key=key,
        began=began,
        ended=began + seconds,
        failed=failed,
        conflict=failed,
        pods_created=pods,
    )


def sum_measures(view: KeysView, controller: str) -> tuple[float, ...]:
    """Sum each measure over a controller's top keys and the remainder."""
    parts = [totals for totals in (*view.totals, *view.rest) if totals.controller == controller]
    return tuple(sum(getattr(part, measure) for part in parts) for measure in MEASURES)


def index_by_key(view: KeysView) -> dict[tuple[str, str], KeyTotal]:
    return {(total.controller, total.key): total for total in view.totals}


class TestFewKeys:
    def test_totals_are_exact_while_every_key_has_a_place(self) -> None:
        tracker = TopKeyTracker(places=3)
        tracker.add(reconcile("a/one", 10.0, 2.0, pods=3))
        tracker.add(reconcile("a/one", 20.0, 1.5, failed=True))
        tracker.add(reconcile("b/two", 30.0, 0.5, controller="rayjob"))
        view = tracker.view(40.0)
        assert view.totals == (
            KeyTotal(
                controller="raycluster",
                key="a/one",
                busy_seconds=3.5,
                reconciles=2,
                errors=1,
                conflicts=1,
            ),
            KeyTotal(controller="rayjob", key="b/two", busy_seconds=0.5, reconciles=1, errors=0, conflicts=0),
        )
        assert [(totals.controller, totals.key, totals.reconciles) for totals in view.rest] == [
            ("raycluster", "", 0),
            ("rayjob", "", 0),
        ]
        assert view.error_seconds == {"raycluster": 0.0, "rayjob": 0.0}

    def test_the_same_name_in_two_controllers_is_two_keys(self) -> None:
        tracker = TopKeyTracker()
        tracker.add(reconcile("a/one", 1.0))
        tracker.add(reconcile("a/one", 1.0, controller="networkpolicy"))
        assert set(index_by_key(tracker.view(5.0))) == {("raycluster", "a/one"), ("networkpolicy", "a/one")}

    def test_negative_duration_counts_as_zero(self) -> None:
        tracker = TopKeyTracker()
        tracker.add(reconcile("a/one", 100.0, -5.0))
        assert tracker.view(100.0).totals[0].busy_seconds == 0.0

    def test_without_places_all_load_is_in_the_rest(self) -> None:
        tracker = TopKeyTracker(places=0)
        tracker.add(reconcile("a/one", 100.0, 2.0))
        view = tracker.view(200.0)
        assert (view.totals, [rest.busy_seconds for rest in view.rest]) == ((), [2.0])


class TestPlaces:
    def test_a_heavier_key_takes_the_place_of_the_lightest(self) -> None:
        tracker = TopKeyTracker(places=2)
        tracker.add(reconcile("a/heavy", 0.0, 50.0))
        tracker.add(reconcile("a/light", 50.0, 1.0))
        for number in range(10):
            tracker.add(reconcile("a/new", 60.0 + number, 5.0))
        view = tracker.view(120.0)
        assert {key for _, key in index_by_key(view)} == {"a/heavy", "a/new"}
        assert index_by_key(view)["raycluster", "a/new"].busy_seconds == 0.0
        assert view.rest[0].busy_seconds == 51.0
        tracker.add(reconcile("a/new", 130.0, 5.0))
        assert index_by_key(tracker.view(140.0))["raycluster", "a/new"].busy_seconds == 5.0

    @pytest.mark.parametrize("measure", ["errors", "pods_created", "reconciles"])
    def test_a_key_that_leads_in_another_measure_gets_a_place(self, measure: str) -> None:
        tracker = TopKeyTracker(places=5)
        for number in range(10):
            tracker.add(reconcile(f"a/busy-{number}", float(number), 10.0))
        for number in range(30):
            failed, pods = measure == "errors", 5 if measure == "pods_created" else 0
            tracker.add(reconcile("a/odd", 20.0 + number, 0.001, failed=failed, pods=pods))
        assert ("raycluster", "a/odd") in index_by_key(tracker.view(60.0))

    @pytest.mark.long
    def test_equal_keys_do_not_churn_places(self) -> None:
        tracker = TopKeyTracker()
        series = set()
        for number in range(20_000):
            tracker.add(reconcile(f"a/rc-{number % 10_000}", number * 0.1, 0.1))
            if number % 150 == 0:
                series |= set(index_by_key(tracker.view(number * 0.1)))
        assert len(series) == 20

    def test_a_key_that_was_heavy_long_ago_makes_room(self) -> None:
        tracker = TopKeyTracker(places=1)
        tracker.add(reconcile("a/once", 0.0, 500.0))
        for minute in range(60):
            tracker.add(reconcile("a/now", 600.0 + 60.0 * minute, 1.0))
            tracker.view(600.0 + 60.0 * minute)
        assert set(index_by_key(tracker.view(4200.0))) == {("raycluster", "a/now")}

    @pytest.mark.long
    def test_a_heavy_key_is_found_among_very_many(self) -> None:
        tracker = TopKeyTracker()
        for number in range(10_000):
            tracker.add(reconcile(f"a/rc-{number}", number * 0.1, 0.05))
            if number % 50 == 0:
                tracker.add(reconcile("a/heavy", number * 0.1, 0.05))
            if number % 200 == 0:
                tracker.view(number * 0.1)
        assert ("raycluster", "a/heavy") in index_by_key(tracker.view(2000.0))


_EVENTS = st.lists(
    st.tuples(
        st.sampled_from(["raycluster", "rayjob"]),
        st.integers(0, 12),
        st.floats(0.0, 20.0),
        st.booleans(),
        st.integers(0, 3),
        st.sampled_from([0.1, 20.0, 700.0]),
    ),
    max_size=80,
)


@given(events=_EVENTS, places=st.integers(1, 6))
def test_totals_are_conserved_and_never_fall(
    events: list[tuple[str, int, float, bool, int, float]], places: int
) -> None:
    tracker = TopKeyTracker(places)
    now = 0.0
    before: dict[tuple[str, str], KeyTotal] = {}
    busy: Counter[tuple[str, str]] = Counter()
    sums: dict[str, Counter[str]] = {}
    for controller, number, seconds, failed, pods, pause in events:
        now += pause
        key = f"a/rc-{number}"
        tracker.add(reconcile(key, now, seconds, controller=controller, failed=failed, pods=pods))
        busy[controller, key] += round(seconds * 1e9)
        added = dict(zip(MEASURES, (seconds, 1, int(failed), int(failed)), strict=True))
        sums.setdefault(controller, Counter()).update(added)
        view = tracker.view(now)
        assert len(view.totals) <= places
        after = {**index_by_key(view), **{(totals.controller, ""): totals for totals in view.rest}}
        for identity in before.keys() & after.keys():
            for measure in MEASURES:
                assert getattr(after[identity], measure) >= getattr(before[identity], measure)
        before = after
        for name, expected in sums.items():
            assert sum_measures(view, name) == pytest.approx(tuple(expected[measure] for measure in MEASURES), abs=1e-6)
        for identity, had_ns in busy.items():
            if identity not in index_by_key(view):
                assert had_ns / 1e9 <= view.error_seconds[identity[0]] + 1e-6


@pytest.mark.long
def test_memory_does_not_grow_with_the_keys() -> None:
    tracker = TopKeyTracker()
    source = random.Random(7)

    def work(count: int) -> None:
        for _ in range(count):
            number = source.randrange(1_000_000)
            tracker.add(reconcile(f"namespace/cluster-{number}", number * 0.001, 0.1, failed=True, pods=1))

    work(10_000)
    tracemalloc.start()
    work(20_000)
    grown, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert grown < 2_000_000


class TestAgingTop:
    def test_old_panes_are_forgotten(self) -> None:
        top = AgingTop(seconds=10.0, pane_seconds=2.0)
        for second in range(20):
            top.add(float(second), "a", 1)
        assert top.sums(0.0)[1] <= 12
        assert top.sums(top.since(19.0, 4.0)) == ({"a": 6}, 6)

    def test_keys_beyond_capacity_count_in_the_total(self) -> None:
        top = AgingTop(seconds=10.0, pane_seconds=5.0, capacity=4)
        for number in range(100):
            top.add(1.0, str(number), 1)
        by_key, together = top.sums(0.0)
        assert len(by_key) == 4
        assert together == 100

    def test_a_clock_that_is_set_back_starts_over(self) -> None:
        top = AgingTop(seconds=10.0, pane_seconds=5.0)
        top.add(1_000_000.0, "a", 1)
        top.add(500.0, "b", 1)
        assert top.sums(0.0) == ({"b": 1}, 1)

    def test_late_sample_does_not_reset_the_window(self) -> None:
        top = AgingTop(seconds=10.0, pane_seconds=5.0)
        top.add(100.0, "a", 1)
        top.add(96.0, "b", 1)
        top.add(50.0, "c", 1)
        assert top.sums(0.0) == ({"a": 1, "b": 1}, 2)
