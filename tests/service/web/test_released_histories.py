"""Histories that earlier releases wrote."""

import json
import lzma
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest

from advisor.model.signal import Window
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.state.history import load_sent_notices
from advisor.service.state.load_history import LoadHistory
from advisor.service.store.retention import HOUR
from advisor.service.store.store import Store
from fakes.paths import ROOT
from fakes.service.drawn_history import add_samples
from fakes.service.running_service import NOW, World

PAGES = ("operators", "changes", "keys", "priorities", "data")


@pytest.mark.long
def test_every_row_of_an_earlier_history_is_read(all_shared: Path, tmp_path: Path) -> None:
    histories = sorted(all_shared.glob("released/*/history.db"))
    assert histories
    for history in histories:
        with Store.open(shutil.copyfile(history, tmp_path / f"{history.parent.name}.db"), now=NOW) as store:
            (operator,) = store.operators()
            rows = store.reports(operator, limit=100)
            client = World(store=store, now=rows[0].time).client()
            pages = ["/", "/objects", *(f"/{page}/{operator}" for page in PAGES), f"/reports/{rows[-1].id}"]
            for path in (*pages, "/metrics", f"/api/v1/compare?a={rows[-1].id}&b={rows[0].id}"):
                assert client.get(path).status_code == 200, (history, path)
            assert load_sent_notices(store).keys() == store.get_sent_notices().keys()
            assert not store.unreadable.count_by_operator(), history


def select_known(value, known):
    """Return a JSON value without the keys that an earlier one lacks."""
    if isinstance(known, dict) and isinstance(value, dict):
        return {key: select_known(value[key], part) for key, part in known.items()}
    if isinstance(known, list):
        return [select_known(*pair) for pair in zip(value, known, strict=True)]
    return value


def unpack_history(name: str, target: Path) -> tuple[Path, dict]:
    """Return a history that an earlier release wrote, and that release's answers by route."""
    folder, path = ROOT / "tests" / "data" / name, target / "history.db"
    path.write_bytes(lzma.decompress((folder / "history.db.xz").read_bytes()))
    return path, json.loads(lzma.decompress((folder / "answers.json.xz").read_bytes()))


def test_history_of_a_shift_keeps_its_incidents_recommendation_and_verdict(tmp_path: Path) -> None:
    """The last release without a record wrote both files."""
    path, answers = unpack_history("shift-history", tmp_path)
    for _ in range(2):
        with Store.open(path, now=NOW) as store:
            client = World(store=store, now=store.latest("sidecar").time).client()
            for route, answer in answers.items():
                assert select_known(client.get(route).json, answer) == answer, route
            days = json.loads(client.get("/api/v1/operators/sidecar/recommendation").text)["days"]
            kept = StandingStore(store).list_days("sidecar", store.latest("sidecar").time)
            assert [day.request_count for day in kept] == [day["request_count"] for day in days] != []


def test_history_with_a_record_keeps_what_its_release_answered(tmp_path: Path) -> None:
    """41a8d26 wrote both files."""
    path, answers = unpack_history("record-history", tmp_path)
    with Store.open(path, now=NOW) as store:
        client = World(store=store, now=store.latest("sidecar").time).client()
        for route, answer in answers.items():
            assert select_known(client.get(route).json, answer) == answer, route


def copy_histories(shared: Path, folder: Path) -> list[Path]:
    histories = sorted(shared.glob("released/*/*.db"))
    assert histories
    return [shutil.copyfile(path, folder / f"{path.parent.name}-{path.name}") for path in histories]


def open_and_read_schema(path: Path) -> tuple[int, dict[str, list[str]]]:
    Store.open(path, now=NOW).close()
    with closing(sqlite3.connect(path)) as connection:
        (version,) = connection.execute("PRAGMA user_version").fetchone()
        rows = connection.execute("SELECT name, sql FROM sqlite_master")
        return version, {name: (statement or "").split() for name, statement in rows}


def test_upgraded_history_has_the_schema_of_a_new_one(all_shared: Path, tmp_path: Path) -> None:
    new = open_and_read_schema(tmp_path / "new.db")
    assert new[0] == 3, "earlier releases refuse a higher version, so a rollback would fail"
    for path in copy_histories(all_shared, tmp_path):
        assert open_and_read_schema(path) == new, path.name


@pytest.mark.long
def test_overview_of_an_upgraded_history_reads_stored_parts(all_shared: Path, tmp_path: Path) -> None:
    for path in copy_histories(all_shared, tmp_path):
        with Store.open(path, now=NOW) as store:
            world = World(store=store, kind="sidecar")
            add_samples(store, "one", Window(NOW - 2 * HOUR, NOW), hot_since=NOW - 2400.0, scrape_seconds=300.0)
            world.analysed("one")
            LoadHistory(store, lambda: NOW).summarise()
            with patch.object(store, "load_parts", wraps=store.load_parts) as parts:
                assert world.client().get("/operators/one").status_code == 200
            assert parts.read.called, path.name
            assert not parts.add.called, f"{path.name}: a part was computed again"
