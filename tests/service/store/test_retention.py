"""Retention of reports, failures and changes, also with a wrong clock."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from advisor.model.finding import FindingCode
from advisor.service.store.store import Store
from tests.service.store.store_examples import FAILURE, HOUR, make_document, verdict

DAY = 24 * HOUR
START = 1_799_971_200.0


@pytest.fixture
def store() -> Iterator[Store]:
    """An in-memory store that has recorded the current time."""
    with Store.open(None, now=START) as opened:
        opened.prune(START)
        yield opened


def pass_days(store: Store, first: int, last: int) -> None:
    """Prune once a day."""
    for day in range(first, last + 1):
        store.prune(START + day * DAY)


def test_old_reports_are_thinned_to_hourly_and_changed_verdicts(store: Store) -> None:
    for minute in range(0, 180, 5):
        finding = FindingCode.HOT_KEY if minute == 65 else FindingCode.HEALTHY
        advised = 4.0 if minute >= 130 else None
        store.add_report("a", START + minute * 60, verdict(finding, concurrency=advised), make_document(minute))
    pass_days(store, 1, 2)
    assert len(store.reports("a")) == 36
    pass_days(store, 3, 3)
    left = store.reports("a")
    assert [(row.time - START) / 60 for row in left] == [175, 130, 115, 70, 65, 55, 0]
    texts = [store.document(row.id) for row in left]
    assert texts == [make_document(round((row.time - START) / 60)) for row in left]


def test_flapping_verdicts_are_thinned_to_twelve_per_hour(store: Store) -> None:
    for number in range(120):
        store.add_report("a", START + number * 30, verdict(concurrency=float(number)), b"{}")
    pass_days(store, 1, 3)
    assert len(store.reports("a", limit=1000)) == 12


def test_reports_expire_after_thirty_days_and_changes_after_a_year(store: Store) -> None:
    report_id = store.add_report("a", START, verdict(), make_document(1))
    store.add_failure("gone", START, FAILURE)
    store.add_change("a", START, "qps", 1.0, 2.0)
    pass_days(store, 1, 30)
    assert store.document(report_id) == make_document(1)
    pass_days(store, 31, 31)
    assert store.document(report_id) is None
    assert store.reports("a") == []
    assert store.operators() == ["a"]
    assert len(store.changes("a")) == 1
    pass_days(store, 32, 366)
    assert store.changes(None) == []
    assert store.operators() == []


def test_base_document_is_kept_until_its_dependents_expire(store: Store) -> None:
    ids = [store.add_report("a", START + at * HOUR / 4, verdict(), make_document(at)) for at in range(4)]
    pass_days(store, 1, 3)
    assert [store.document(report_id) for report_id in ids[:3]] == [make_document(0), None, None]
    store.add_report("b", START, verdict(), make_document(9))
    b = [store.add_report("b", START + at, verdict(), make_document(at)) for at in (5, 6)]
    pass_days(store, 4, 31)
    with store._connections.read() as connection:
        (left,) = connection.execute("SELECT count(*) FROM documents").fetchone()
    assert left == 0
    assert store.document(b[1]) is None


def test_history_that_was_never_pruned_is_protected_from_a_clock_jump_too() -> None:
    with Store.open(None, now=START) as store:
        store.add_report("a", START, verdict(FindingCode.HEALTHY), make_document(0))
        store.add_report("a", START + 60, verdict(FindingCode.HEALTHY), make_document(1))
        store.prune(START + 400 * DAY)
        assert len(store.reports("a")) == 2


def test_brief_clock_jump_prunes_nothing(store: Store) -> None:
    report_id = store.add_report("a", START, verdict(), b"{}")
    for minute in range(0, 59, 5):
        store.prune(START + 365 * DAY + minute * 60)
    store.prune(START + HOUR)
    store.prune(START + 400 * DAY)
    store.prune(START + 2 * HOUR)
    assert store.document(report_id) == b"{}"


def test_long_downtime_prunes_after_an_hour(store: Store) -> None:
    store.add_report("a", START, verdict(), b"{}")
    store.prune(START + 60 * DAY)
    assert store.latest("a") is not None
    store.prune(START + 60 * DAY + HOUR)
    assert store.latest("a") is None


@pytest.mark.long
def test_file_shrinks_after_pruning(tmp_path: Path) -> None:
    with Store.open(tmp_path / "h.db", now=START) as store:
        store.prune(START)
        for number in range(50):
            store.add_report("a", START + number, verdict(), os.urandom(40_000))
    before = (tmp_path / "h.db").stat().st_size
    with Store.open(tmp_path / "h.db", now=START) as store:
        pass_days(store, 1, 31)
    assert (tmp_path / "h.db").stat().st_size < before / 4
