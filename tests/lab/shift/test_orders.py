"""No channel orders a value that runs already, and no page says both to keep and to set."""

import random
from dataclasses import replace

import httpx
import msgspec
import pytest

from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.simulator.workload import Arrival, Restart, Slowdown
from fakes.service.running_service import World
from fakes.service.watching import NAME, ONE_WORKER, Platform, open_platform
from lab.shift.channels import Said
from lab.shift.orders import list_contradictions, list_orders, parse_orders, read_orders

pytestmark = pytest.mark.long

CHANNELS = {"overview", "incident", "report", "notice", "mcp", "api"}
_ROLLOUTS = [(0.0, ONE_WORKER), (1000.0, replace(ONE_WORKER, concurrency=10)), (2000.0, ONE_WORKER)]


@pytest.mark.parametrize(
    ("time", "text", "count"),
    [
        (500.0, "Set `--reconcile-concurrency` from 1 to 10.", 0),
        (1100.0, "Set --reconcile-concurrency from 1 to 10.", 0),
        (1130.0, "Set --reconcile-concurrency from 1 to 10.", 1),
        (1130.0, "Set the CPU limit from 0.5 to 1.5, concurrency to 10 and QPS 50 → 100", 2),
        (1130.0, "The last change was concurrency 1 → 10. Set --qps from 100 to 1,000.", 0),
        (2010.0, "Set concurrency to 10", 0),
        (500.0, "Go back: set --reconcile-concurrency to 1.", 1),
        (500.0, "Watch the API server; to go back, set --reconcile-concurrency to 1.", 0),
        (1130.0, "Nothing more: since then, somebody has set --reconcile-concurrency to 10.", 0),
        (500.0, "Set concurrency to 4\nKeep the settings", 1),
        (500.0, "Set concurrency to 4. Do not change --reconcile-concurrency: it is no limit.", 1),
        (500.0, "Set --qps from 100 to 200. Do not change --reconcile-concurrency: it is no limit.", 0),
    ],
)
def test_contradiction_is_found_once_the_rollout_can_be_seen(time: float, text: str, count: int) -> None:
    said = [Said(time, NAME, "orders", {"overview": parse_orders(text)})]
    assert len(list(list_contradictions(said, _ROLLOUTS))) == count


def _watch(platform: Platform, client: httpx.Client, world: World, minutes: int) -> list[Said]:
    said = []
    for _ in range(minutes):
        platform.run(1)
        world.now = platform.watcher.clock.now
        said.append(Said(world.now, NAME, "orders", read_orders(client, NAME)))
    return said


@pytest.mark.untraced
@pytest.mark.parametrize("seed", range(4))
def test_advice_that_is_followed_during_an_incident_is_not_repeated(seed: int) -> None:
    """A stream overwhelms one worker. Soon after the advised rollout, a drawn fault keeps the incident going."""
    dice = random.Random(seed)
    settings = replace(ONE_WORKER, qps=dice.choice((10.0, 100.0)), burst=dice.choice((20, 200)))
    with open_platform(has_sidecar=seed % 2 == 0, settings=settings, rates=None) as platform:
        world = World(store=platform.watcher.store)
        client = httpx.Client(transport=httpx.WSGITransport(world.app()), base_url="http://127.0.0.1:8091")
        platform.run(4, arrivals=tuple(Arrival(time, f"team-c/class-{time}", 15) for time in range(60, 700, 2)))
        said = _watch(platform, client, world, dice.randint(1, 2))

        advised = replace(settings, **dict(said[-1].body["api"]["set"]))
        rollout = platform.seconds + 5.0
        platform.run(0.25, restarts=(Restart(rollout, 5.0, advised),))
        slow_writes, crash = Slowdown(15.0, rollout + 15.0, rollout + 600.0), Restart(rollout + 30.0, 600.0)
        platform.run(0.25, **({"slowdowns": (slow_writes,)}, {"restarts": (crash,)})[seed // 2])
        said += _watch(platform, client, world, 4)
        said += [Said(notice.time, NAME, "notice", msgspec.to_builtins(notice)) for notice in platform.watcher.notices]
        (recorded,) = platform.watcher.store.record.list_incidents(NAME)

    assert recorded.incident.since < DEFAULT_START + rollout
    assert recorded.incident.until is None
    assert {channel for _, channel, orders in list_orders(said) if orders["set"]} == CHANNELS
    assert list(list_contradictions(said, [(0.0, settings), (DEFAULT_START + rollout, advised)])) == []
