"""The search, on loads whose outcome is a formula."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.advice.search import (
    Outcome,
    get_highest,
    is_noticed_gain,
    list_values,
    round_down,
    round_up,
    search_settings,
    size_burst,
)
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import Sizing

POLICY = Policy()
CHART = Sizing(1.0, 100.0, 0.1)
GENEROUS = Sizing(32.0, 300.0, 2.0)
VALUES = {name: list_values(name, CHART.get(name), GENEROUS.get(name)) for name in SIZING_SETTINGS}


def burst(worker_seconds, requests=0.0, cpu_seconds=0.0, own_seconds=1.0):
    """A burst that takes as long as its tightest limit; the objective allows 10 s."""

    def get_outcome(sizing):
        longest = max(worker_seconds / sizing.concurrency, requests / sizing.qps, cpu_seconds / sizing.cpu_cores)
        return Outcome(own_seconds + longest / 2.0, (own_seconds + longest) / 10.0)

    return get_outcome


def search(*models, kept=(CHART,)):
    return search_settings(models, VALUES, POLICY, kept)


def test_only_the_settings_that_limit_a_load_rise():
    assert search(burst(100.0)) == Sizing(32.0, 100.0, 0.1)
    assert search(burst(100.0, cpu_seconds=3.0)) == Sizing(32.0, 100.0, 1.0)
    assert search(burst(100.0, requests=3000.0)) == Sizing(16.0, 300.0, 0.1)


def test_workers_end_at_what_suffices():
    def trickle(sizing):
        return Outcome(1.0 if sizing.concurrency >= 3 else 20.0, 0.1)

    assert search(trickle).concurrency == 4.0


def test_workers_get_no_further_step_if_that_would_overload_the_server():
    def crowded(sizing):
        return Outcome({1.0: 20.0, 4.0: 5.0}.get(sizing.concurrency, 8.0), 0.5)

    assert search(crowded).concurrency == 4.0


def test_each_setting_is_sized_for_the_load_that_needs_most_of_it():
    assert search(burst(100.0), burst(2.0, requests=3000.0), burst(2.0, cpu_seconds=12.0)) == GENEROUS


def test_small_loss_is_not_taken_if_it_misses_the_objective():
    def near(strain_at_100):
        return lambda sizing: Outcome(30.0 / sizing.concurrency + 5.0, strain_at_100 if sizing.qps <= 100 else 0.9)

    assert search(near(0.99)).qps == 100.0
    assert search(near(1.01)).qps == 200.0


def test_load_that_needs_only_workers_is_not_run_with_the_values_between_of_the_others():
    tried = []

    def record(sizing):
        tried.append(sizing)
        return burst(100.0)(sizing)

    search_settings([record], VALUES | {"qps": (20.0, 30.0, 50.0, 100.0, 300.0)}, POLICY)
    assert ({sizing.qps for sizing in tried}, {sizing.cpu_cores for sizing in tried}) == ({20, 300}, {0.1, 2})


def test_settings_are_at_least_others_if_none_is_lower():
    assert GENEROUS.is_at_least(GENEROUS.with_value("qps", 100.0))
    assert not GENEROUS.is_at_least(CHART.with_value("qps", 500.0))


def test_small_gain_keeps_the_settings():
    assert search(burst(1.5)) == CHART


def test_earlier_advice_stays_until_a_load_would_gain_noticeably():
    earlier = Sizing(16.0, 100.0, 0.5)
    assert search(burst(40.0), kept=(CHART, earlier)) == earlier
    assert search(burst(400.0), kept=(CHART, earlier)).concurrency == 32.0


@pytest.mark.parametrize(
    ("name", "current", "is_late", "needed", "highest"),
    [
        pytest.param("concurrency", 16.0, True, 0.0, 32, id="late with half of the limit"),
        pytest.param("concurrency", 17.0, True, 0.0, 64, id="late with more"),
        pytest.param("concurrency", 32.0, True, 0.0, 128, id="at most four times as many"),
        pytest.param("concurrency", 32.0, False, 0.0, 32, id="in time"),
        pytest.param("concurrency", 50.0, False, 0.0, 50, id="beyond it already"),
        pytest.param("concurrency", 1.0, False, 50.0, 64, id="a steady load"),
        pytest.param("cpu_cores", 0.1, True, 0.0, 2, id="CPU"),
        pytest.param("qps", 140.0, True, 0.0, 300, id="QPS"),
    ],
)
def test_limit_gives_way_only_to_a_steady_load_or_a_late_one_that_is_close_to_it(
    name, current, is_late, needed, highest
):
    assert get_highest(name, current, POLICY, is_late=is_late, needed=needed) == highest


@pytest.mark.parametrize(("needed", "highest"), [(0.0, 20), (19.0, 20), (20.0, 20), (21.0, 32)])
def test_limit_holds_for_a_steady_load_that_it_serves(needed, highest):
    assert get_highest("concurrency", 1.0, Policy(max_workers=20.0), is_late=False, needed=needed) == highest


@pytest.mark.parametrize(
    ("name", "current", "highest"),
    [("concurrency", 3.0, 4), ("concurrency", math.inf, math.inf), ("cpu_cores", 0.5, 0.75), ("qps", 5.0, 7.5)],
)
def test_cautious_step_is_a_factor_and_has_whole_workers(name, current, highest):
    assert get_highest(name, current, Policy(cautious=True, largest_step=1.5), is_late=True) == highest


@pytest.mark.parametrize(
    ("name", "lowest", "highest", "values"),
    [
        ("concurrency", 1, 20, (1, 4, 8, 16, 20)),
        ("concurrency", 8, 32, (8, 16, 32)),
        ("concurrency", 8, 8, (8,)),
        ("concurrency", 8, 4, (8,)),
        ("qps", 1, 250, (1, 10, 20, 30, 50, 100, 200, 250)),
        ("cpu_cores", 0.1, 3, (0.1, 0.5, 1, 2, 3)),
    ],
)
def test_values_to_try_are_the_bounds_and_coarse_ones_between(name, lowest, highest, values):
    assert list_values(name, lowest, highest) == values


@pytest.mark.parametrize(("value", "down", "up"), [(3.5, 3, 4), (8.0, 8, 8), (8.0 + 1e-12, 8, 8), (8.1, 8, 16)])
def test_workers_are_rounded_to_coarse_values(value, down, up):
    assert (round_down("concurrency", value), round_up("concurrency", value)) == (down, up)


@pytest.mark.parametrize(
    ("before", "after", "is_noticed"),
    [
        pytest.param((2.0, 0.5), (1.0, 0.1), True, id="a second"),
        pytest.param((2.0, 0.5), (1.1, 0.1), False, id="less"),
        pytest.param((10.0, 0.5), (8.0, 0.5), True, id="a fifth"),
        pytest.param((10.0, 0.5), (8.1, 0.5), False, id="less than a fifth"),
        pytest.param((100.0, 0.5), (94.0, 0.5), True, id="more than the wait target"),
        pytest.param((2.0, 2.0), (2.0, 1.6), True, id="a fifth less late"),
        pytest.param((2.0, 2.0), (2.0, 1.65), False, id="not a fifth"),
        pytest.param((2.0, 1.1), (2.0, 1.0), True, id="no longer late"),
        pytest.param((2.0, 1.25), (2.0, 1.2), False, id="about as late"),
        pytest.param((2.0, 1.0), (2.0, 0.1), False, id="in time already"),
    ],
)
def test_gain_is_noticed_by_its_time_its_share_or_the_objective(before, after, is_noticed):
    assert is_noticed_gain(Outcome(*before), Outcome(*after), POLICY) is is_noticed


def is_lower_chosen(name, lower, higher, values=(4.0, 8.0)):
    """Whether the lower of two values of a setting is chosen, if a load has these outcomes with them."""
    allowed = dict.fromkeys(SIZING_SETTINGS, (1.0,)) | {name: values}
    chosen = search_settings(
        [lambda sizing: Outcome(*lower if sizing.get(name) == values[0] else higher)], allowed, POLICY
    )
    return chosen.get(name) == values[0]


@pytest.mark.parametrize(
    ("name", "seconds", "loss_seconds"),
    [
        ("concurrency", 1.0, 0.25),
        ("cpu_cores", 1.0, 0.5),
        ("qps", 1.0, 1.5),
        ("concurrency", 20.0, 2.0),
        ("cpu_cores", 20.0, 2.0),
        ("qps", 20.0, 4.0),
    ],
)
def test_dearer_setting_may_lose_more_time(name, seconds, loss_seconds):
    assert is_lower_chosen(name, (seconds + loss_seconds, 0.6), (seconds, 0.6))
    assert not is_lower_chosen(name, (seconds + loss_seconds + 0.1, 0.6), (seconds, 0.6))


@pytest.mark.parametrize(("best", "allowed"), [(0.5, 1.0), (1.0, 1.0), (1.5, 1.65), (4.0, 4.4)])
def test_lower_value_has_to_meet_the_objective_or_come_about_as_near(best, allowed):
    assert is_lower_chosen("cpu_cores", (1.0, allowed), (1.0, best))
    assert not is_lower_chosen("cpu_cores", (1.0, allowed + 0.05), (1.0, best))


@pytest.mark.parametrize(
    ("name", "value", "strain", "suffices"),
    [
        ("concurrency", 16.0, 0.5, True),
        ("concurrency", 16.0, 0.3, True),
        ("concurrency", 16.0, 0.6, False),
        ("concurrency", 10.0, 0.5, False),
        ("concurrency", 8.0, 0.5, False),
        ("qps", 16.0, 0.5, False),
    ],
)
def test_beyond_a_first_step_workers_suffice_that_would_serve_twice_the_load(name, value, strain, suffices):
    assert is_lower_chosen(name, (4.0, strain), (1.0, 0.1), values=(value, 32.0)) is suffices


@pytest.mark.parametrize(("fanout_pods", "size"), [(0.0, 100), (300.5, 301), (900.0, 500)])
def test_burst_holds_the_largest_reconcile_within_two_to_ten_seconds_of_qps(fanout_pods, size):
    assert size_burst(50.0, fanout_pods, POLICY) == size


@given(st.floats(0.0, 2000.0), st.floats(0.0, 10_000.0), st.floats(0.0, 100.0), st.floats(0.1, 20.0))
def test_choice_is_close_to_the_generous_settings(worker_seconds, requests, cpu_seconds, own_seconds):
    model = burst(worker_seconds, requests, cpu_seconds, own_seconds)
    chosen, best = model(search(model, kept=())), model(GENEROUS)
    assert chosen.seconds <= max(1.25 * best.seconds, best.seconds + 2.0)
    assert chosen.strain <= 1.0 or best.strain > 1.0


@given(st.sampled_from(SIZING_SETTINGS), st.floats(4.0, 1e6))
def test_rounding_up_is_coarse_and_idempotent(name, value):
    rounded = round_up(name, value)
    assert value * (1 - 1e-6) <= rounded <= 2.5 * value < math.inf
    assert round_up(name, rounded) == rounded


def test_load_with_ample_room_gets_no_second_core():
    assert search(burst(2.0, cpu_seconds=3.0)).cpu_cores == 1.0
