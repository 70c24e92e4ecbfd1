"""The record through crashes, a full disk and earlier releases."""

import itertools
import sqlite3
from contextlib import closing, suppress
from dataclasses import dataclass

import httpx
import pytest
from msgspec.structs import replace

from advisor.errors import InputNotFoundError
from advisor.model.incident import Objective
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.configuration.settings import load_config
from advisor.service.record.values import Ending
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.server import Advisor
from advisor.service.state.freshness import Health
from advisor.service.store.connections import Connections, connect
from advisor.service.store.reports import add_report
from advisor.service.store.store import Store
from advisor.sources.specs import SidecarSpec
from fakes.waiting import until
from tests.service.record.followed_requests import BEGIN, make_answer, make_requests
from tests.service.record.recording import GOING, NAME, Crash, Process, limit_files, open_receiver
from tests.service.store.store_examples import make_samples, verdict

OUTAGE = make_requests(30, 150)


@dataclass(frozen=True)
class Watcher(OperatorTarget):
    """A watcher that sees one outage until it is gone; no analysis succeeds."""

    gone_seconds: float = 1e9

    def read_requests(self, since):
        if self.context.clock.wall() >= BEGIN + self.gone_seconds:
            raise InputNotFoundError("connection refused")
        return make_answer(OUTAGE, self.context.clock.wall(), since)

    def analyse(self, stop):
        raise InputNotFoundError("no recording")


def make_target(process, **watcher):
    spec = OperatorSpec(name=NAME, sidecar=SidecarSpec(url="http://127.0.0.1:1", interval="15s"))
    return Watcher(spec, process.make_context(), **watcher)


def act(process, *times, **watcher):
    for seconds in times:
        process.act(make_target(process, **watcher), BEGIN + seconds)


@pytest.fixture
def receiver(tmp_path):
    with open_receiver(tmp_path) as opened:
        yield opened


@pytest.fixture
def process(tmp_path):
    with closing(Process(tmp_path, BEGIN)) as started:
        yield started


@pytest.mark.long
def test_crash_before_or_after_any_write_changes_neither_incident_nor_notices(tmp_path, receiver):
    for moment in itertools.count():
        process, moments = Process(tmp_path, BEGIN), itertools.count(moment, -1)
        process.crash_when(lambda _, moments=moments: next(moments) == 0)
        for seconds in (0, 60, 120, 240, 300):
            with suppress(Crash):
                act(process, seconds)
                continue
            process.close()
            process = Process(tmp_path, BEGIN + seconds)
        with closing(process):
            assert [(row.id, row.incident.total_seconds) for row in process.incidents] == [(1, 720)]
        assert receiver.incident_kinds == ["new", "resolved"]
        if next(moments) >= 0:
            break
        receiver.notices.clear()
        (tmp_path / "history.db").unlink()
    assert moment >= 18


@pytest.mark.parametrize("is_full_at_start", [False, True])
def test_full_disk_changes_neither_state_nor_notices_and_all_is_stored_later(tmp_path, receiver, is_full_at_start):
    Process(tmp_path, BEGIN).close()
    with limit_files(is_full=is_full_at_start):
        process = Process(tmp_path, BEGIN)
    with limit_files():
        act(process, 0, 60)
        during = process.health, process.store.is_writable
        act(process, 120, 240)
    assert (*during, receiver.incident_kinds) == (Health.CRITICAL, False, ["new", "resolved"])
    act(process, 300)
    assert process.store.is_writable
    process.close()
    with closing(Process(tmp_path, BEGIN)) as later:
        assert [row.ending for row in later.incidents] == [Ending.OVER]
        assert [delivery.state for delivery in later.store.outbox.list_deliveries(1)] == ["delivered"] * 2


def test_memory_for_a_full_disk_is_limited_and_the_outage_is_found_again(process, receiver):
    act(process, 0)
    process.store._connections._max_unwritten_bytes = 1
    with limit_files():
        for seconds in (60, 120):
            act(process, seconds)
            process.store.add_samples(NAME, BEGIN + seconds, make_samples(1.0, 1.0))
    assert (process.store.losses, process.health, receiver.incident_kinds) == (1, Health.CRITICAL, ["new"])


@pytest.mark.parametrize("has_history", [False, True])
def test_service_starts_on_a_full_disk_and_says_that_nothing_is_stored(tmp_path, has_history):
    config = load_config(None, {}, {"listen.port": 0, "store.path": str(tmp_path / "history.db")})
    if has_history:
        Store.open(config.store.path, now=BEGIN).close()
    with limit_files():
        advisor = Advisor(config)
        advisor.store.prune(BEGIN)
    try:
        advisor.start_serving()
        assert "Nothing is stored" in httpx.get(advisor.address, trust_env=False).text
        assert "kuberay_advisor_history_writable 0" in httpx.get(f"{advisor.address}metrics", trust_env=False).text
    finally:
        advisor.stop()


def test_entry_that_a_locked_file_refuses_is_read_again(tmp_path, process, receiver):
    process.store._connections.writer.execute("PRAGMA busy_timeout = 0")
    with closing(sqlite3.connect(tmp_path / "history.db", isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        process.clock.now = BEGIN + 60
        process.recorder.read(make_target(process), GOING)
    act(process, 120)
    assert receiver.incident_kinds == ["new"]


def test_record_of_a_read_only_file_goes_on_in_memory(tmp_path, process):
    act(process, 60)
    with Store(Connections(f"{(tmp_path / 'history.db').as_uri()}?mode=ro", None, where=""), None, None) as store:
        store.record.save(store.record.load_follower(NAME, Objective()).give_up())
        assert store.record.get_incident(1).ending is Ending.NOT_OBSERVED


def test_incident_without_a_trace_closes_after_six_hours(process, receiver):
    act(process, 60, 6 * 3600, gone_seconds=100)
    assert process.health is Health.CRITICAL
    act(process, 6 * 3600 + 60, gone_seconds=100)
    assert (process.health, process.incidents[0].ending) == (Health.UNKNOWN, Ending.NOT_OBSERVED)
    assert "for at least 30 s (end not observed)" in receiver.notices[1]["summary"]


def test_open_cause_is_looked_for_again_each_time_that_the_incident_has_doubled(process):
    asked = []

    class Counting(Watcher):
        def read_requests(self, since):
            return make_answer(make_requests(30, 900), self.context.clock.wall(), since)

        def analyse(self, stop):
            asked.append(self.context.clock.wall() - BEGIN - 30)
            return super().analyse(stop)

    target = Counting(make_target(process).spec, process.make_context())
    for seconds in range(0, 600, 30):
        process.clock.now = BEGIN + seconds
        process.recorder.read(target, GOING)
    assert asked == [30, 60, 120, 240, 360, 480]  # a backlog that does not drain is also sized every two minutes


def test_incident_closes_when_its_operator_is_removed(process):
    act(process, 60)
    process.recorder.close_abandoned({NAME}, (), BEGIN + 70)
    assert process.incidents[0].ending is Ending.ONGOING
    process.recorder.close_abandoned((), (), BEGIN + 70)
    assert process.incidents[0].ending is Ending.NOT_OBSERVED


def test_due_readings_run_in_the_background(process):
    process.clock.now = BEGIN + 60
    process.recorder.start_due([make_target(process)], 1, GOING)
    until(lambda: process.recorder.get_reading(NAME).has_incident)


def test_source_that_answers_again_ends_the_pause_after_a_failed_analysis(process):
    act(process, -60, gone_seconds=-100)
    process.clock.now = BEGIN
    process.recorder.read(make_target(process), GOING)
    assert process.analysis_due == BEGIN


@pytest.mark.parametrize("shift_seconds", [0, 5, 900])
def test_incidents_of_an_earlier_release_after_a_rollback_join_the_record_once(tmp_path, process, shift_seconds):
    act(process, 60)
    times = {"since": BEGIN + 30 + shift_seconds, "until": BEGIN + 1000, "last_late": BEGIN + 1000}
    summary = replace(verdict(), incidents=(replace(process.incidents[0].incident, **times),))
    process.close()
    with closing(connect((tmp_path / "history.db").as_uri())) as connection:
        assert connection.execute("PRAGMA user_version").fetchone() == (3,)
        add_report(connection, 1, BEGIN + 1100, summary, b"{}")
    expected = [(30, 1000)] if shift_seconds < 900 else [(930, 1000), (30, 60)]
    for _ in range(2):
        with Store.open(tmp_path / "history.db", now=BEGIN) as store:
            assert [(one.since - BEGIN, one.until - BEGIN) for one in store.list_incidents(NAME)] == expected
