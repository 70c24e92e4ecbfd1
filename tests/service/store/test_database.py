"""Opening and migrating the history file."""

import os
import sqlite3
import subprocess
import sys
from pathlib import Path

import pytest

from advisor.errors import AdvisorError, InputError, OutputError
from advisor.service.store.database import APPLICATION_ID, MIGRATIONS, migrate
from advisor.service.store.errors import StoreOpenError, StoreReadError, StoreWriteError
from advisor.service.store.store import Store
from tests.service.store.store_examples import FAILURE, NOW, make_document, make_samples, verdict


def test_new_history_keeps_data_after_reopening(tmp_path: Path) -> None:
    path = tmp_path / "a folder?" / "100%" / "history.db"
    with Store.open(path, now=NOW) as store:
        report_id = store.add_report("a", NOW, verdict(), make_document(1))
        store.add_samples("a", NOW, make_samples(1.0, 2.0))
        assert store.problem is None
        assert store.size_bytes() >= path.stat().st_size > 0
    assert [entry.name for entry in path.parent.iterdir()] == ["history.db"]
    with Store.open(path, now=NOW) as store:
        assert store.document(report_id) == make_document(1)
        assert store.add_report("a", NOW, verdict(), b"{}") > report_id
        assert store.problem is None


@pytest.mark.parametrize("damage", ["no database", "a page", "cut"])
@pytest.mark.long_except("cut")
def test_damaged_file_is_renamed_and_new_history_started(tmp_path: Path, damage: str) -> None:
    path = tmp_path / "history.db"
    with Store.open(path, now=NOW) as store:
        for number in range(40):
            store.add_report("a", NOW + number, verdict(), os.urandom(9000))
    whole = path.read_bytes()
    broken = {
        "no database": b"<html>" + whole[6:],
        "a page": whole[:8192] + b"\xa5" * 65536 + whole[8192 + 65536 :],
        "cut": whole[: len(whole) // 2],
    }[damage]
    path.write_bytes(broken)
    for name in ("history.db.corrupt-20270115T080000Z", "history.db.corrupt-20270115T080000Z-2"):
        with Store.open(path, now=NOW) as store:
            assert store.problem is not None
            assert str(path) in store.problem
            assert name in store.problem
            assert store.operators() == []
            store.add_report("a", NOW, verdict(), b"{}")
        assert (tmp_path / name).read_bytes() == broken
        with Store.open(path, now=NOW) as store:
            assert store.problem is None
            assert store.operators() == ["a"]
        path.write_bytes(broken)


def test_empty_file_becomes_a_new_history(tmp_path: Path) -> None:
    path = tmp_path / "history.db"
    path.touch()
    with Store.open(path, now=NOW) as store:
        store.add_failure("a", NOW, FAILURE)
        assert store.problem is None


def test_newer_history_is_rejected_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "history.db"
    Store.open(path, now=NOW).close()
    with sqlite3.connect(path) as connection:
        connection.execute(f"PRAGMA user_version = {len(MIGRATIONS) + 1}")
    connection.close()
    before = path.read_bytes()
    known = len(MIGRATIONS)
    with pytest.raises(StoreOpenError, match=rf"version {known + 1}, .* up to {known} \(run a newer kuberay-advisor"):
        Store.open(path, now=NOW)
    assert path.read_bytes() == before


def test_foreign_database_is_rejected_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "other.db"
    connection = sqlite3.connect(path)
    connection.execute("CREATE TABLE theirs (x)")
    connection.close()
    before = path.read_bytes()
    with pytest.raises(StoreOpenError, match="another program"):
        Store.open(path, now=NOW)
    assert path.read_bytes() == before


@pytest.mark.parametrize("name", ["folder", "file/history.db"])
def test_unusable_path_is_rejected(tmp_path: Path, name: str) -> None:
    (tmp_path / "folder").mkdir()
    (tmp_path / "file").touch()
    with pytest.raises(StoreOpenError, match="cannot be opened"):
        Store.open(tmp_path / name, now=NOW)


def test_each_migration_runs_once() -> None:
    connection = sqlite3.connect(":memory:", isolation_level=None)
    first = ("CREATE TABLE a (x)", "INSERT INTO a VALUES (1)")
    migrate(connection, migrations=[first])
    migrate(connection, migrations=[first, ("ALTER TABLE a ADD COLUMN y DEFAULT 7",)])
    migrate(connection, migrations=[first, ("ALTER TABLE a ADD COLUMN y DEFAULT 7",)])
    assert connection.execute("SELECT * FROM a").fetchall() == [(1, 7)]
    assert connection.execute("PRAGMA user_version").fetchone() == (2,)
    assert connection.execute("PRAGMA application_id").fetchone() == (APPLICATION_ID,)
    connection.close()


def test_failed_migration_is_rolled_back() -> None:
    connection = sqlite3.connect(":memory:", isolation_level=None)
    with pytest.raises(sqlite3.Error):
        migrate(connection, migrations=[("CREATE TABLE a (x)",), ("CREATE TABLE b (x)", "CREATE TABLE a (x)")])
    assert connection.execute("SELECT name FROM sqlite_master").fetchall() == [("a",)]
    assert connection.execute("PRAGMA user_version").fetchone() == (1,)
    connection.close()


def test_store_errors_are_in_the_exception_tree() -> None:
    assert issubclass(StoreWriteError, OutputError)
    assert issubclass(StoreReadError, InputError)
    assert issubclass(StoreOpenError, AdvisorError)


READER = """
import os, sys
from pathlib import Path
sys.path += sys.argv[2:]
from advisor.service.store.store import Store
from advisor.service.store.errors import StoreWriteError
from tests.service.store.store_examples import FAILURE, NOW
with Store.open(Path(sys.argv[1]).parent.with_name("other.db"), now=NOW):
    pass  # loads the lazy imports, which another user may not be allowed to read
if os.getuid() == 0:
    os.setgid(65534)
    os.setuid(65534)
with Store.open(Path(sys.argv[1]), now=NOW) as store:
    print(store.problem)
    print(store.operators(), store.document(1))
    for write in (lambda: store.add_failure("a", NOW, FAILURE), lambda: store.prune(NOW)):
        try:
            write()
        except StoreWriteError as error:
            print("refused", error)
"""


@pytest.mark.parametrize("left_open", [False, True], ids=["closed", "left open"])
@pytest.mark.long
def test_read_only_file_is_readable_and_rejects_writes(tmp_path: Path, *, left_open: bool) -> None:
    folder = Path(os.path.realpath(tmp_path)) / "h"
    folder.mkdir()
    store = Store.open(folder / "history.db", now=NOW)
    store.add_report("a", NOW, verdict(), b"{}")
    if not left_open:
        store.close()
    for file in folder.iterdir():
        file.chmod(0o444)
    folder.chmod(0o555)
    above = [
        directory
        for directory in (folder, *folder.parents)
        if directory.stat().st_uid == os.getuid() and directory != Path("/")
    ]
    modes = {directory: directory.stat().st_mode for directory in above}
    try:
        for parent in above:
            parent.chmod(0o555 if parent == folder else modes[parent] | 0o055)
        done = subprocess.run(
            # The root comes last: the wheel is what is tested, not the source tree beside the tests.
            [sys.executable, "-c", READER, str(folder / "history.db"), *sys.path, str(Path(__file__).parents[3])],
            capture_output=True,
            text=True,
            check=False,
        )
    finally:
        for parent, mode in modes.items():
            parent.chmod(mode | 0o200)
        store.close()
    assert done.returncode == 0, done.stderr
    problem, kept, *refused = done.stdout.splitlines()
    assert "history.db is read-only" in problem
    assert kept == "['a'] b'{}'"
    assert len(refused) == 2
    assert all("cannot be written" in line for line in refused)
