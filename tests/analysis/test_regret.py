"""A sample of `make regret`: small drawn loads, at each level of evidence."""

import pytest

from benchmarks.regret.__main__ import format_table
from benchmarks.regret.loads import SHAPES, SMALL, draw_load
from benchmarks.regret.trial import is_close, run_trial
from benchmarks.regret.world import LEVELS, World

pytestmark = pytest.mark.slow
KNOWN_MISSES = {
    *(("6-services", level) for level in LEVELS),  # each of a start's reconciles waits for less than a second
    ("1-trickle", "metrics alone"),  # the gain is just above a quarter
    ("1-trickle", "every 30 s"),  # this load and the next fall between two scrapes
    ("5-jobs", "every 30 s"),
}


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory):
    worlds = (World(draw_load(seed, SMALL)) for seed in range(len(SHAPES)))
    return [outcome for world in worlds for outcome in run_trial(world, tmp_path_factory.mktemp("regret"))]


@pytest.mark.parametrize(
    ("wait", "best", "expected"), [(25, 20, True), (26, 20, False), (2.5, 0.5, True), (2.6, 0.5, False)]
)
def test_close_means_within_a_quarter_or_two_seconds(wait, best, expected):
    assert is_close(wait, best) is expected


def test_advice_comes_close_to_the_best(outcomes):
    missed = {(outcome.load, outcome.level) for outcome in outcomes if not outcome.is_close}
    assert missed <= KNOWN_MISSES
    assert sum(outcome.is_close and not outcome.was_close for outcome in outcomes) >= 9
    assert sum(outcome.is_request for outcome in outcomes) < 0.1 * len(outcomes)


def test_advice_does_no_harm_and_is_seldom_oversized(outcomes):
    assert [outcome.load for outcome in outcomes if outcome.is_harmful] == []
    assert sum(not outcome.oversized for outcome in outcomes) >= 0.8 * len(outcomes)


def test_table_has_a_column_for_each_level_of_evidence(outcomes):
    assert format_table(outcomes).startswith("|  | everything | metrics alone | every 30 s |\n")
