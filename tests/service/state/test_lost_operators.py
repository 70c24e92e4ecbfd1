from dataclasses import replace

from advisor.service.state.freshness import Outdated
from advisor.service.state.lost_operators import LostOperators
from advisor.service.state.service_state import Service
from fakes.service.running_service import NOW, World, failure, target


def follow(world):
    return LostOperators(Service(world.store, lambda: world.targets, lambda: world.now))


def test_operator_is_lost_only_after_the_grace_period():
    world = World(targets=[target("eu")])
    world.analysed("eu")
    lost = follow(world)
    assert lost.check(300.0) == {"eu": None}
    world.now += 1000.0
    assert lost.check(300.0) == {}
    world.now += 300.0
    assert "too little new data" in lost.check(300.0)["eu"].reason
    world.store.add_failure("eu", world.now, failure())
    assert lost.check(300.0) == {"eu": Outdated("connection refused (http://store:9090)", "check the address")}
    world.analysed("eu", world.now)
    assert lost.check(300.0) == {"eu": None}


def test_operator_that_was_removed_is_not_lost():
    world = World()
    world.analysed("eu", NOW - 86_400.0)
    assert follow(world).check(0.0) == {}


def test_target_without_reports_is_lost_while_it_fails():
    world = World(targets=[target("fleet", failures=2)])
    world.store.add_failure("fleet", NOW, failure())
    assert follow(world).check(0.0)["fleet"] is not None
    world.targets = [replace(world.targets[0], failures=0)]
    assert follow(world).check(0.0) == {"fleet": None}
