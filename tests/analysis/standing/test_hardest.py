"""Which loads are kept."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.advice.loads.kept import is_served_with
from advisor.analysis.standing import hardest
from advisor.analysis.standing.sightings import Sighting
from advisor.model.advice import DAY_SECONDS, HardLoad, LoadKind, Occurrence
from advisor.model.setting_values import SettingValues


def sight(day, size, *, workers=1, delay=40.0, kind=LoadKind.RAYJOBS, seconds=100.0):
    since = day * DAY_SECONDS
    seen = Occurrence(
        since=since, until=since + seconds, settings={"concurrency": workers}, is_late=delay > 10, delay_seconds=delay
    )
    return Sighting(HardLoad(kind=kind, size=size, occurrences=(seen,)), None)


def keep(*sightings):
    picks = hardest.pick_hardest((), sightings)
    return [hardest.KeptLoad(load=pick.load, modelled=pick.modelled, model=None) for pick in picks]


def list_days(kept):
    return [known.modelled.since / DAY_SECONDS for known in kept]


def test_repeat_is_counted_and_keeps_the_first_model():
    kept = keep(sight(0, 700), sight(1, 900, delay=70), sight(2, 600, workers=4, delay=5))
    assert (list_days(kept), kept[0].load.count) == ([0], 3)


def test_larger_load_replaces_and_smaller_one_is_dropped():
    assert list_days(keep(sight(0, 700), sight(1, 2000), sight(2, 700))) == [1]


def test_late_load_is_not_covered_by_a_larger_timely_one():
    assert list_days(keep(sight(0, 2000, workers=32, delay=3), sight(1, 700))) == [1, 0]


def test_load_that_is_late_in_spite_of_the_recommendation_is_modelled_again():
    kept = keep(sight(0, 700), sight(1, 700, workers=8), sight(2, 700, workers=8))
    assert (list_days(kept), kept[0].load.count) == ([1], 3)


@pytest.mark.parametrize("latest", [{"workers": 1, "delay": 29}, {"workers": 8, "delay": 90}])
def test_late_repeat_that_the_model_was_not_fitted_to_is_modelled_once_more(latest):
    kept = keep(sight(0, 700, workers=8, delay=15), sight(1, 700, **latest), sight(2, 700, **latest))
    assert (list_days(kept), kept[0].load.count) == ([1], 3)


def test_loads_of_a_past_time_join_the_kept_ones_once():
    past, recent = keep(sight(0, 700), sight(1, 700)), keep(sight(2, 700, workers=8, delay=3))
    (joined,) = hardest.join_loads(recent, past)
    assert [seen.is_late for seen in joined.load.occurrences] == [True, False]
    assert joined.modelled == past[0].modelled
    assert hardest.join_loads([joined], past) == (joined,)


def test_timely_repeat_shows_that_settings_serve_it_unless_it_came_more_slowly():
    quick, slow = (keep(sight(0, 700), sight(1, 700, workers=4, delay=3, seconds=length))[0] for length in (40, 600))
    assert [is_served_with(quick.load, SettingValues(concurrency=workers)) for workers in (1, 2, 4, 9)] == [0, 0, 1, 1]
    assert not is_served_with(slow.load, SettingValues(concurrency=4))


def test_load_at_the_limit_stays_late_when_it_is_timely_once():
    (known,) = keep(sight(0, 700, delay=12), sight(1, 700, delay=8))
    assert [is_served_with(known.load, SettingValues(concurrency=workers)) for workers in (1, 2, 32)] == [0, 0, 0]


@pytest.mark.parametrize(("day", "count"), [(18, 1), (20, 0)])
def test_load_counts_for_14_days_after_it_last_came(day, count):
    assert len(hardest.forget_old(keep(sight(0, 700), sight(5, 700)), day * DAY_SECONDS)) == count


def test_daily_load_is_there_when_a_single_larger_one_is_forgotten():
    kept = keep(sight(0, 5000), *(sight(day, 700) for day in range(1, 15)))
    assert [known.load.size for known in hardest.forget_old(kept, 14.5 * DAY_SECONDS)] == [700]


@given(
    st.lists(
        st.tuples(st.integers(100, 5000), st.sampled_from([1, 4]), st.floats(1, 99), st.sampled_from(LoadKind)),
        min_size=1,
        max_size=30,
    )
)
def test_few_are_kept_late_ones_first_and_their_repeats_add_no_model(drawn):
    sightings = [
        sight(hour / 24, size, workers=workers, delay=delay, kind=kind)
        for hour, (size, workers, delay, kind) in enumerate(drawn)
    ]
    kept = keep(*sightings)
    lateness = [known.load.worst.is_late for known in kept]
    assert 1 <= len(kept) <= hardest.MAX_LOADS
    assert lateness == sorted(lateness, reverse=True)
    assert lateness[0] == any(delay > 10 for _, _, delay, _ in drawn)
    repeats = [
        sight(
            2,
            known.load.size,
            delay=known.modelled.delay_seconds,
            kind=known.load.kind,
            workers=known.modelled.settings["concurrency"],
        )
        for known in kept
    ]
    assert [pick.origin for pick in hardest.pick_hardest(kept, repeats)] == kept
