"""Storing and reading reports, failures and changes."""

from collections.abc import Iterator

import pytest

from advisor.model.finding import FindingCode
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import FailureRow, OperatorStatus, ReportRow, WhatIfSnapshotRow
from advisor.service.store.retention import DAY
from advisor.service.store.store import Store
from tests.service.store.store_examples import FAILURE, NOW, failure, make_document, verdict


@pytest.fixture
def store() -> Iterator[Store]:
    with Store.open(None, now=NOW) as opened:
        yield opened


def test_report_round_trips(store: Store) -> None:
    text = make_document(1) + b"\xff\x00"
    report_id = store.add_report("a", NOW, verdict(FindingCode.HOT_KEY), text)
    assert store.latest("a") == ReportRow(report_id, "a", NOW, verdict(FindingCode.HOT_KEY))
    assert store.document(report_id) == text
    assert store.row(report_id) == store.latest("a")
    assert store.document(report_id + 1) is None
    assert store.row(report_id + 1) is None
    assert store.latest("b") is None


def test_consecutive_documents_of_any_size_round_trip(store: Store) -> None:
    texts = [make_document(number, 1500 + number) for number in range(10)]
    texts += [b"", b"x", bytes(range(256)) * 300, make_document(3)]
    ids = [store.add_report("a", NOW + at, verdict(), text) for at, text in enumerate(texts)]
    assert [store.document(report_id) for report_id in ids] == texts


def test_reports_come_newest_first_in_pages(store: Store) -> None:
    ids = [store.add_report("a", NOW + at, verdict(), b"{}") for at in range(5)]
    store.add_report("b", NOW, verdict(), b"{}")
    assert [row.id for row in store.reports("a")] == ids[::-1]
    assert [row.id for row in store.reports("a", since=NOW + 1, until=NOW + 3)] == ids[3:0:-1]
    assert [row.id for row in store.reports("a", limit=2)] == ids[:2:-1]
    assert [row.id for row in store.reports("a", before_id=ids[3], limit=2)] == [ids[2], ids[1]]
    assert store.reports("nobody") == []


def test_latest_report_is_the_last_added_despite_clock_jump(store: Store) -> None:
    store.add_report("a", NOW + 1e6, verdict(), b"{}")
    last = store.add_report("a", NOW, verdict(), b"{}")
    latest = store.latest("a")
    assert latest is not None
    assert latest.id == last


def test_status_shows_latest_failure_until_next_report(store: Store) -> None:
    store.add_failure("fails", NOW, failure("first"))
    store.add_failure("fails", NOW + 1, FAILURE)
    store.add_failure("fixed", NOW, FAILURE)
    fixed = store.add_report("fixed", NOW + 1, verdict(), b"{}")
    broken = store.add_report("broken", NOW, verdict(), b"{}")
    store.add_failure("broken", NOW + 1, FAILURE)
    assert store.operators() == ["broken", "fails", "fixed"]
    assert store.statuses() == [
        OperatorStatus("broken", ReportRow(broken, "broken", NOW, verdict()), FailureRow("broken", NOW + 1, FAILURE)),
        OperatorStatus("fails", None, FailureRow("fails", NOW + 1, FAILURE)),
        OperatorStatus("fixed", ReportRow(fixed, "fixed", NOW + 1, verdict()), None),
    ]


def test_change_keeps_prediction_when_measurement_is_added(store: Store) -> None:
    first = store.add_change("a", NOW, "concurrency", 1.0, 4.0)
    second = store.add_change("b", NOW + 1, "qps", None, 50.0)
    assert store.set_outcome(first, b"predicted", None)
    assert store.set_outcome(first, None, b"measured")
    assert not store.set_outcome(99, b"", b"")
    (change,) = store.changes("a")
    assert (change.id, change.operator, change.time, change.setting) == (first, "a", NOW, "concurrency")
    assert (change.before, change.after, change.predicted, change.measured) == (1.0, 4.0, b"predicted", b"measured")
    assert [change.id for change in store.changes(None)] == [second, first]
    assert [change.id for change in store.changes(None, since=NOW + 1)] == [second]
    assert [change.id for change in store.changes(None, limit=1)] == [second]
    assert store.changes("b")[0].before is None


def test_simultaneous_changes_store_prediction_with_the_first(store: Store) -> None:
    moves = (("qps", 100.0, 50.0), ("burst", 200.0, 100.0))
    first = store.add_changes("a", NOW, moves, b"predicted")
    later = store.add_change("a", NOW + 1, "concurrency", 1.0, 4.0)
    assert [(change.setting, change.predicted) for change in store.changes("a", before_id=later)] == [
        ("burst", None),
        ("qps", b"predicted"),
    ]
    assert store.changes("a", before_id=first) == []


def test_last_measurement_skips_unmeasured_and_damaged_changes(store: Store) -> None:
    changes = {name: [store.add_change(name, NOW + at, "qps", 1.0, 2.0) for at in range(3)] for name in ("b", "a")}
    for name, ids in changes.items():
        for number, change in enumerate(ids[:2]):
            store.set_outcome(change, None, f"{name}{number}".encode())
    assert store.get_last_measured() == [("a", b"a1"), ("b", b"b1")]
    with store._connections.write() as connection:
        connection.execute("UPDATE changes SET measured = x'00' WHERE id = ?", (changes["a"][1],))
    assert store.get_last_measured() == [("b", b"b1")]
    assert [change.measured for change in store.changes("a")] == [None, None, b"a0"]
    assert store.unreadable.count_by_operator() == {"a": 1}


def test_report_times_are_newest_first(store: Store) -> None:
    ids = [store.add_report("a", NOW + at, verdict(), b"{}") for at in range(3)]
    store.add_report("b", NOW, verdict(), b"{}")
    assert store.report_times("a") == [(ids[at], NOW + at) for at in (2, 1, 0)]
    assert store.report_times("c") == []


def test_operator_name_with_special_characters_round_trips(store: Store) -> None:
    name = "'; DROP TABLE reports; -- \x07 \N{PILE OF POO}"
    store.add_report(name, NOW, verdict(), b"{}")
    assert store.operators() == [name]
    assert store.latest(name) is not None


@pytest.mark.parametrize("what", ["UPDATE documents SET data = x'00'", "UPDATE reports SET verdict = x'7b7d'"])
def test_damaged_document_or_verdict_raises_read_error(store: Store, what: str) -> None:
    report_id = store.add_report("a", NOW, verdict(), b"{}")
    with store._connections.write() as connection:
        connection.execute(what)
    with pytest.raises(StoreReadError, match="damaged"):
        (store.document(report_id), store.row(report_id))
    assert store.operators() == ["a"]


def test_damaged_base_document_does_not_affect_new_report(store: Store) -> None:
    store.add_report("a", NOW, verdict(), make_document(1))
    with store._connections.write() as connection:
        connection.execute("UPDATE documents SET data = x'00'")
    assert store.document(store.add_report("a", NOW + 1, verdict(), make_document(2))) == make_document(2)


def test_whatif_snapshot_survives_analysis_without_one() -> None:
    with Store.open(None, now=NOW) as store:
        assert store.get_whatif_snapshot("a") is None
        store.set_whatif_snapshot("a", NOW, None, "idle")
        assert store.get_whatif_snapshot("a") == WhatIfSnapshotRow(None, None, "idle")
        store.set_whatif_snapshot("a", NOW + 1.0, b"one")
        assert store.get_whatif_snapshot("a") == WhatIfSnapshotRow(NOW + 1.0, b"one", "")
        store.set_whatif_snapshot("a", NOW + 2.0, None, "idle again")
        assert store.get_whatif_snapshot("a") == WhatIfSnapshotRow(NOW + 1.0, b"one", "idle again")
        store.set_whatif_snapshot("a", NOW + 3.0, b"two")
        assert store.get_whatif_snapshot("a") == WhatIfSnapshotRow(NOW + 3.0, b"two", "")


def test_whatif_snapshot_is_pruned_with_last_report() -> None:
    with Store.open(None, now=NOW) as store:
        store.add_report("a", NOW, verdict(), b"{}")
        store.set_whatif_snapshot("a", NOW, b"one")
        store.prune(NOW + 60.0)
        assert store.get_whatif_snapshot("a") is not None
        for day in range(1, 32):
            store.prune(NOW + day * DAY)
        assert store.get_whatif_snapshot("a") is None
        assert store.operators() == []
