"""An unreadable row affects only itself."""

import logging
import shutil
from pathlib import Path
from typing import Final

import msgspec
import pytest

from advisor.analysis.whatif.scenario import decode_snapshot
from advisor.model.finding import FindingCode
from advisor.model.results.comparison import ChangeBasis, ChangeMeasurement
from advisor.model.signal import Window
from advisor.service.state.history import load_sent_notices
from advisor.service.state.service_state import decode_report
from advisor.service.store.errors import StoreReadError
from advisor.service.store.store import Store
from tests.service.store.store_examples import FAILURE, HOUR, NOW, make_document, make_samples, verdict

BROKEN: Final = (b"", b"{}", b"\xff\xfe", b'{"finding": "of-a-newer-version"}')


def damage(store: Store, statement: str, *parameters: object) -> None:
    """Change the database directly, bypassing the store."""
    with store._connections.write() as connection:
        assert connection.execute(statement, parameters).rowcount > 0


@pytest.mark.parametrize("data", BROKEN)
def test_unreadable_verdict_is_skipped_and_counted(caplog: pytest.LogCaptureFixture, data: bytes) -> None:
    with Store.open(None, now=NOW) as store:
        ids = [store.add_report("a", NOW + at, verdict(), make_document(at)) for at in range(5)]
        store.add_report("b", NOW, verdict(), b"{}")
        damage(store, "UPDATE reports SET verdict = ? WHERE id IN (?, ?)", data, ids[4], ids[2])
        with caplog.at_level(logging.WARNING):
            first, other = store.statuses()
            assert first == store.status("a")
        assert first.report is not None
        assert (first.report.id, other.operator) == (ids[3], "b")
        assert store.latest("a") == first.report
        assert [report.id for report in store.reports("a", limit=2)] == [ids[3], ids[1]]
        assert [report.id for report in store.reports("a")] == [ids[3], ids[1], ids[0]]
        assert [entry.queue_wait_seconds for entry in store.recent_verdicts(["a"], limit=3)["a"]] == [None, 0.25, None]
        assert store.unreadable.count_by_operator() == {"a": 2}
        assert len(caplog.records) == 2
        with pytest.raises(StoreReadError):
            store.row(ids[4])
        newest = store.add_report("a", NOW + 9, verdict(FindingCode.HOT_KEY), b"{}")
        status = store.status("a")
        assert status is not None
        assert status.report is not None
        assert status.report.id == newest


def test_operator_with_only_unreadable_report_is_still_listed() -> None:
    with Store.open(None, now=NOW) as store:
        store.add_report("a", NOW, verdict(), b"{}")
        damage(store, "UPDATE reports SET verdict = 'x'")
        (status,) = store.statuses()
        assert (status.operator, status.report, status.failure) == ("a", None, None)


def test_unreadable_failure_keeps_its_time() -> None:
    with Store.open(None, now=NOW) as store:
        store.add_failure("a", NOW, FAILURE)
        damage(store, "UPDATE failures SET failure = '{'")
        (status,) = store.statuses()
        assert status.failure is not None
        assert (status.failure.time, status.failure.failure.error != "") == (NOW, True)


def test_change_with_unreadable_prediction_is_still_listed() -> None:
    with Store.open(None, now=NOW) as store:
        store.add_changes("a", NOW, (("qps", 1.0, 2.0),), b"predicted")
        second = store.add_change("a", NOW, "burst", 1.0, 2.0)
        store.set_outcome(second, b"predicted", b"measured")
        damage(store, "UPDATE changes SET predicted = x'00' WHERE id = ?", second)
        found = [(change.setting, change.predicted, change.measured) for change in store.changes("a")]
        assert found == [("burst", None, b"measured"), ("qps", b"predicted", None)]


def test_unreadable_samples_are_skipped_until_pruned() -> None:
    with Store.open(None, now=NOW) as store:
        for at in range(4):
            store.add_samples("a", NOW + at, make_samples(float(at), 1.0))
        store.add_samples("a", NOW + 4, make_samples(4.0, 1.0, pod="other"))
        damage(store, "UPDATE samples SET data = x'00' WHERE begins = ?", NOW + 1)
        damage(
            store,
            "UPDATE columns SET data = x'00' WHERE id = (SELECT columns_id FROM samples WHERE begins = ?)",
            NOW + 4,
        )
        store._samples._shapes.clear()
        window = Window(NOW, NOW + HOUR)
        assert [list(series.times) for series in store.series("a", window)] == [[NOW, NOW + 2, NOW + 3]] * 2
        assert store.unreadable.count_by_operator() == {"": 2}
        store.prune(NOW + 4 * HOUR)
        assert all(series.times for series in store.series("a", window))
        assert store.unreadable.count_by_operator() == {}


def test_history_of_earlier_release_is_fully_readable(shared: Path, tmp_path: Path) -> None:
    releases = sorted(shared.glob("released/*/history.db"))
    assert releases
    for path in releases:
        copy = tmp_path / f"{path.parent.name}.db"
        shutil.copy(path, copy)
        copy.chmod(0o600)
        with Store.open(copy, now=NOW) as store:
            assert store.problem is None
            assert store.operators()
            for name in store.operators():
                times = store.report_times(name)
                rows = store.reports(name, limit=len(times) + 1)
                assert [row.id for row in rows] == [number for number, _ in times]
                for row in rows:
                    document = store.document(row.id)
                    assert document is not None
                    assert decode_report(document).findings[0].code is row.verdict.finding
                basis = store.get_whatif_snapshot(name)
                if basis is not None and basis.document is not None:
                    assert decode_snapshot(basis.document).name == name
                for change in store.changes(name):
                    if change.predicted is not None:
                        assert msgspec.json.decode(change.predicted, type=ChangeBasis).predictions
                    if change.measured is not None:
                        assert msgspec.json.decode(change.measured, type=ChangeMeasurement).comparison.quantities
                assert store.series(name, Window(0.0, 2 * NOW)) or store.sampled_until(name) is None
            assert load_sent_notices(store).keys() == store.get_sent_notices().keys()
            assert store.statuses()
            assert not store.unreadable.count_by_operator()
