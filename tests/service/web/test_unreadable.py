"""Pages and API with damaged rows in the history."""

from typing import Final

import pytest
from flask.testing import FlaskClient

from advisor.service.store import compression
from fakes.service.running_service import NOW, World, failure
from tests.service.store.store_examples import make_samples

PACKED: Final = compression.pack(b'{"of": "another version"}')
DAMAGES: Final = {
    "newest verdict": ("UPDATE reports SET verdict = x'7b7d' WHERE id = (SELECT max(id) FROM reports)", b""),
    "all verdicts": ("UPDATE reports SET verdict = x'7b7d'", b""),
    "documents": ("UPDATE documents SET data = x'00'", b""),
    "documents of another version": ("UPDATE documents SET base = NULL, data = ?", PACKED),
    "failures": ("UPDATE failures SET failure = x'7b7d'", b""),
    "changes": ("UPDATE changes SET predicted = x'00', measured = x'00'", b""),
    "changes of another version": ("UPDATE changes SET predicted = ?1, measured = ?1", PACKED),
    "bases": ("UPDATE bases SET data = x'00'", b""),
    "bases of another version": ("UPDATE bases SET data = ?", PACKED),
    "samples": ("UPDATE samples SET data = x'00'", b""),
    "names of series": ("UPDATE columns SET data = x'00'", b""),
}


def make_world() -> World:
    """An operator with rows in every table, and a second operator."""
    world = World()
    for at in range(3):
        world.analysed("a", NOW - 600.0 + at)
    world.store.add_samples("a", NOW - 60.0, make_samples(1.0, 1.0))
    world.store.add_changes("a", NOW - 300.0, (("qps", 1.0, 2.0),), b"{}")
    world.store.set_outcome(1, b"{}", b"{}")
    world.store.set_whatif_snapshot("a", NOW - 60.0, b"{}")
    world.store.add_failure("a", NOW - 30.0, failure())
    world.analysed("b")
    return world


@pytest.fixture
def world() -> World:
    return make_world()


@pytest.fixture(scope="module")
def before() -> dict[str, int]:
    """The status of each address while nothing is damaged."""
    client = make_world().client()
    return {address: client.get(address).status_code for address in addresses(client)}


def addresses(client: FlaskClient) -> list[str]:
    """List the GET paths that need at most an operator's name."""
    rules = [rule for rule in client.application.url_map.iter_rules() if "GET" in (rule.methods or ())]
    return sorted({rule.rule.replace("<path:name>", "a") for rule in rules if rule.arguments <= {"name"}})


@pytest.mark.parametrize("damage", DAMAGES)
@pytest.mark.long
def test_damaged_row_breaks_no_page(world: World, before: dict[str, int], damage: str) -> None:
    assert {"/", "/metrics", "/api/v1/operators", "/api/v1/operators/a/reports", "/operators/a"} <= before.keys()
    statement, data = DAMAGES[damage]
    with world.store._connections.write() as connection:
        assert connection.execute(statement, (data,) if data else ()).rowcount > 0
    world.store._samples._shapes.clear()
    client = world.client()
    assert {address: client.get(address).status_code for address in before} == before
    newest = world.analysed("a", NOW)
    shown = client.get("/api/v1/operators/a").get_json()
    assert shown["report"]["id"] == newest
    assert client.get(f"/reports/{newest}").status_code == 200
    assert 'operator="a"' in client.get("/metrics").text


def test_damaged_report_itself_is_500(world: World) -> None:
    with world.store._connections.write() as connection:
        connection.execute("UPDATE reports SET verdict = x'7b7d' WHERE id = 2")
        connection.execute("UPDATE documents SET data = x'00' WHERE report_id = 3")
    client = world.client()
    for address in ("/reports/2", "/reports/3", "/api/v1/reports/3", "/compare?a=1&b=2", "/api/v1/compare?a=1&b=2"):
        answer = client.get(address)
        assert (answer.status_code, "cannot be read" in answer.text) == (500, True), address
