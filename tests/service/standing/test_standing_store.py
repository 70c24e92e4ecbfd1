"""The hardest loads in the history."""

import sqlite3
from contextlib import closing
from pathlib import Path

from advisor.analysis.standing.collecting import Standing
from advisor.analysis.standing.sightings import Seen
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.store.store import Store
from fakes.service.running_service import NOW, World
from tests.advice.server_rows import make_pods, make_table

STANDING = Standing(seen=Seen(incidents=NOW), stated={"qps": 5.0}, server=make_table(make_pods(1, 1.0)))


def test_it_survives_a_restart_in_a_file_that_earlier_releases_accept(tmp_path: Path) -> None:
    with Store.open(tmp_path / "history.db", now=NOW) as store:
        StandingStore(store).keep("eu", STANDING)
    with Store.open(tmp_path / "history.db", now=NOW) as store:
        assert (StandingStore(store).get("eu"), StandingStore(store).get("us")) == (STANDING, Standing())
    with closing(sqlite3.connect(tmp_path / "history.db")) as connection:
        assert connection.execute("PRAGMA user_version").fetchone() == (3,)


def test_it_is_deleted_with_the_last_data_of_its_operator() -> None:
    world = World()
    world.analysed("eu")
    for name in ("eu", "gone"):
        StandingStore(world.store).keep(name, STANDING)
    world.store.prune(NOW)
    assert [StandingStore(world.store).get(name) for name in ("eu", "gone")] == [STANDING, Standing()]


def test_damaged_document_is_collected_anew() -> None:
    store = World().store
    store.set_standing("eu", b'{"loads": 3}')
    assert StandingStore(store).get("eu") == Standing()


def test_memory_keeps_what_cannot_be_written() -> None:
    store = World().store
    standings = StandingStore(store)
    store.close()
    standings.keep("eu", STANDING)
    assert standings.get("eu") == STANDING


def test_table_of_the_server_stays_when_an_earlier_release_rewrites_the_loads() -> None:
    store = World().store
    StandingStore(store).keep("eu", STANDING)
    store.set_standing("eu", b"{}")
    assert StandingStore(store).get("eu") == Standing(server=STANDING.server)
