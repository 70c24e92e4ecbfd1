"""The search, on loads whose outcome is a formula."""

import math

from hypothesis import given
from hypothesis import strategies as st

from advisor.advice.search import (
    SETTINGS,
    Outcome,
    Sizing,
    get_highest,
    list_values,
    round_up,
    search_settings,
)
from advisor.model.inputs.policy import Policy

POLICY = Policy()
CHART = Sizing(1.0, 100.0, 0.1)
GENEROUS = Sizing(32.0, 300.0, 2.0)
VALUES = {name: list_values(name, CHART.get(name), GENEROUS.get(name)) for name in SETTINGS}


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
    assert search(burst(100.0), burst(2.0, requests=3000.0), burst(2.0, cpu_seconds=3.0)) == GENEROUS


def test_small_loss_is_not_taken_if_it_misses_the_objective():
    def near(strain_at_100):
        return lambda sizing: Outcome(30.0 / sizing.concurrency + 5.0, strain_at_100 if sizing.qps <= 100 else 0.9)

    assert search(near(0.99)).qps == 100.0
    assert search(near(1.01)).qps == 200.0


def test_small_gain_keeps_the_settings():
    assert search(burst(1.5)) == CHART


def test_earlier_advice_stays_until_a_load_would_gain_noticeably():
    earlier = Sizing(16.0, 100.0, 0.5)
    assert search(burst(40.0), kept=(CHART, earlier)) == earlier
    assert search(burst(400.0), kept=(CHART, earlier)).concurrency == 32.0


def test_limit_gives_way_only_to_a_steady_load_or_a_late_one_that_is_close_to_it():
    assert get_highest("concurrency", 16.0, POLICY, is_late=True) == 32.0
    assert get_highest("concurrency", 32.0, POLICY, is_late=False) == 32.0
    assert get_highest("concurrency", 32.0, POLICY, is_late=True) == 128.0
    assert get_highest("concurrency", 1.0, POLICY, is_late=False, needed=50.0) == 64.0


@given(st.floats(0.0, 2000.0), st.floats(0.0, 10_000.0), st.floats(0.0, 100.0), st.floats(0.1, 20.0))
def test_choice_is_close_to_the_generous_settings(worker_seconds, requests, cpu_seconds, own_seconds):
    model = burst(worker_seconds, requests, cpu_seconds, own_seconds)
    chosen, best = model(search(model, kept=())), model(GENEROUS)
    assert chosen.seconds <= max(1.25 * best.seconds, best.seconds + 2.0)
    assert chosen.strain <= 1.0 or best.strain > 1.0


@given(st.sampled_from(SETTINGS), st.floats(4.0, 1e6))
def test_rounding_up_is_coarse_and_idempotent(name, value):
    rounded = round_up(name, value)
    assert value * (1 - 1e-6) <= rounded <= 2.5 * value < math.inf
    assert round_up(name, rounded) == rounded
