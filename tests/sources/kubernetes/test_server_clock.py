"""The API server's clock from Date headers, in virtual time."""

import random
from email.utils import formatdate

import pytest

from advisor.sources.kubernetes.api.server_clock import ServerClock


class World:
    def __init__(self, offset_seconds, seed=0):
        self.random = random.Random(seed)
        self.monotonic = 0.0
        self.server_start = 1_800_000_000 + self.random.random()
        self.local_start = self.server_start - offset_seconds
        self.clock = ServerClock(self.local_time, lambda: self.monotonic)

    def local_time(self):
        return self.local_start + self.monotonic

    def server_time(self):
        return self.server_start + self.monotonic

    def request(self, seconds=0.02):
        self.monotonic += self.random.random()
        sent_at = self.monotonic
        date = formatdate(int(self.server_time() + seconds * self.random.random()), usegmt=True)
        self.monotonic += seconds
        self.clock.observe(date, sent_at)


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("offset_seconds", [0.0, 0.9, -0.9])
def test_agreeing_clocks_give_exactly_local_time(offset_seconds, seed):
    world = World(offset_seconds, seed)
    for _ in range(50):
        world.request(world.random.choice([0.01, 5.0]))
        assert world.clock.now() == world.local_time()


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("offset_seconds", [-3600.0, -10.0, 2.5, 10.0])
def test_offset_narrows_and_time_increases(offset_seconds, seed):
    world = World(offset_seconds, seed)
    assert world.clock.now() == world.local_time()
    readings = []
    for _ in range(60):
        world.request()
        readings.append(world.clock.now())
        assert readings[-1] == pytest.approx(world.server_time(), abs=0.6)
    assert readings == sorted(set(readings))
    assert readings[-1] == pytest.approx(world.server_time(), abs=0.1)


@pytest.mark.parametrize("step_seconds", [-600.0, 600.0])
def test_setting_local_clock_does_not_move_time(step_seconds):
    world = World(0.0)
    world.request()
    world.local_start += step_seconds
    assert world.clock.now() == pytest.approx(world.server_time(), abs=0.6)


def test_server_clock_set_back_is_followed_without_going_backwards():
    world = World(10.0)
    readings = []
    for index in range(200):
        world.server_start -= 5.0 * (index == 10)
        world.request()
        readings.append(world.clock.now())
    assert readings == sorted(set(readings))
    assert readings[-1] == pytest.approx(world.server_time(), abs=0.1)


@pytest.mark.parametrize("date", [None, "", "yesterday", "Fri, 99 Dec 2026 23:00:00 GMT"])
def test_invalid_date_is_ignored(date):
    world = World(10.0)
    world.clock.observe(date, 0.0)
    assert world.clock.now() == world.local_time()
