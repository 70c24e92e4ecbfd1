"""Bursts of creations, and their size."""

import random

import pytest

from advisor.model.signal import Window
from advisor.signals.requests.bursts import Creations

JOB = 11
"""Creations for one small RayJob."""


def make_creations(seed, pause, *bursts, seconds=3600):
    """Four jobs a minute at random times, and bursts given as begin, seconds and creations."""
    generator, scrapes = random.Random(seed), range(0, seconds + 1, pause)
    counts = [0.0] * (len(scrapes) - 1)
    for _ in range(seconds // 15):
        counts[generator.randrange(len(counts))] += JOB
    for begin, length, total in bursts:
        for second in range(begin, begin + length):
            counts[second // pause] += total / length
    return Creations([float(time) for time in scrapes], counts)


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("pause", [5, 30, 120])
def test_burst_has_the_same_size_however_fast_it_is_served_or_scraped(seed, pause):
    creations = make_creations(seed, pause, (600, 10, 700), (1800, 150, 700))
    quick, slow = sorted(sorted(creations.list_bursts(), key=creations.count_excess)[-2:], key=lambda run: run.start)
    assert 605 in quick
    assert 1860 in slow
    assert [creations.count_excess(quick), creations.count_excess(slow)] == pytest.approx([700, 700], rel=0.25)


def test_ordinary_arrivals_seldom_make_a_burst_and_only_a_small_one():
    hours = [make_creations(seed, 30) for seed in range(20)]
    sizes = [creations.count_excess(burst) for creations in hours for burst in creations.list_bursts()]
    assert len(sizes) < len(hours) / 2
    assert max(sizes, default=0.0) < 20 * JOB
    assert hours[0].count_excess(Window(600.0, 900.0)) == 0.0


def test_data_without_an_interval_has_no_burst():
    assert Creations([5.0], []).list_bursts() == []
