"""The assembled service."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from advisor.errors import AdvisorError
from advisor.service.configuration.settings import load_config
from advisor.service.server import Advisor
from advisor.service.store.store import Store
from fakes.service.running_service import NOW, StoppedCalendar
from fakes.waiting import until
from tests.service.web.listening_service import send_request
from tests.service.web.whatif_requests import WhatIfWorld, children


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """A history file with one analysed operator."""
    with Store.open(tmp_path / "history.db", now=NOW) as store:
        WhatIfWorld(store=store).watched("one")
    return tmp_path / "history.db"


@contextmanager
def run_service(path: Path, **flags: object) -> Iterator[Advisor]:
    named = {name.replace("__", "."): value for name, value in flags.items()}
    advisor = Advisor(load_config(None, {}, {"listen.port": 0, "store.path": str(path), **named}), StoppedCalendar())
    advisor.start()
    try:
        yield advisor
    finally:
        advisor.stop()


def test_stop_kills_a_running_whatif(path: Path) -> None:
    with run_service(path) as advisor:
        status, address, _ = send_request(advisor, "POST", "/what-if/one", {"concurrency": "4"})
        assert status == 303
        until(lambda: children("whatif.process"))
        until(lambda: "Simulating" in send_request(advisor, "GET", address)[2])
        assert send_request(advisor, "GET", "/operators/one")[0] == 200
    assert children("whatif.process") == set()


def test_whatifs_can_be_turned_off(path: Path) -> None:
    with run_service(path, whatif__at_a_time=0) as advisor:
        assert "What-if runs are disabled" in send_request(advisor, "GET", "/what-if/one")[2]
        assert send_request(advisor, "POST", "/what-if/one", {"concurrency": "4"})[0] == 409


def test_stop_leaves_no_thread(path: Path) -> None:
    before = set(threading.enumerate())
    with run_service(path) as advisor:
        assert send_request(advisor, "GET", "/findings")[0] == 200
        assert any(thread.name.startswith("waitress") for thread in set(threading.enumerate()) - before)
    until(lambda: not set(threading.enumerate()) - before)


@pytest.mark.parametrize(
    "flags",
    [
        {"listen__host": "nohost.invalid"},
        {"operators": [{"name": "one", "sidecar": {"url": "https://127.0.0.1:1", "ca_file": "/nowhere/ca.pem"}}]},
    ],
    ids=["unknown address", "missing file"],
)
@pytest.mark.long
def test_failed_start_leaves_no_open_history_or_thread(path, flags):
    before = set(threading.enumerate())
    with pytest.raises(AdvisorError), run_service(path, **flags):
        pass
    # SQLite removes the write-ahead log when its last connection closes.
    assert list(path.parent.iterdir()) == [path]
    until(lambda: not set(threading.enumerate()) - before)
