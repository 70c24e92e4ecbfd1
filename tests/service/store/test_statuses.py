"""Cached operator statuses, and queries over many operators."""

from pathlib import Path

import pytest

from advisor.service.store.store import Store
from tests.service.store.store_examples import FAILURE, NOW, make_samples, verdict


def test_status_cache_is_invalidated_by_failures_and_pruning_not_samples(tmp_path: Path) -> None:
    with Store.open(tmp_path / "history.db", now=NOW) as store:
        assert store.statuses() == []
        store.add_report("a", NOW, verdict(), b"{}")
        (first,) = store.statuses()
        assert store.statuses()[0] is first
        store.add_samples("a", NOW, make_samples(1.0, 1.0))
        assert store.statuses()[0] is first
        store.add_failure("b", NOW, FAILURE)
        assert [status.operator for status in store.statuses()] == ["a", "b"]
        store.prune(NOW + 400 * 86_400.0)
        store.prune(NOW + 400 * 86_400.0 + 3600.0)
        assert store.statuses() == []


def test_read_only_store_sees_writes_of_another_process(tmp_path: Path) -> None:
    path = tmp_path / "history.db"
    with Store.open(path, now=NOW) as writer:
        writer.add_report("a", NOW, verdict(), b"{}")
        reader = Store.open(path, now=NOW)
        assert reader._connections.writer is not None
        reader._connections.writer.close()
        reader._connections.writer = None
        with reader:
            assert reader.revision is None
            assert len(reader.statuses()) == 1
            writer.add_report("b", NOW, verdict(), b"{}")
            assert len(reader.statuses()) == 2


def test_status_of_one_operator_matches_the_list() -> None:
    with Store.open(None, now=NOW) as store:
        store.add_report("a", NOW, verdict(), b"{}")
        store.add_failure("a", NOW, FAILURE)
        store.add_report("b", NOW, verdict(), b"{}")
        assert [store.status("a"), store.status("b")] == list(store.statuses())
        assert store.status("c") is None


@pytest.mark.parametrize("name", ["b", "b'; DROP TABLE reports; --", "\N{CAT FACE}\0x"])
def test_recent_verdicts_are_the_last_of_each_operator(name: str) -> None:
    with Store.open(None, now=NOW) as store:
        for number in range(5):
            store.add_report("a", NOW - number, verdict(wait_seconds=float(number)), b"{}")
            store.add_report(name, NOW, verdict(wait_seconds=9.0), b"{}")
        store.add_failure("never", NOW, FAILURE)

        def get_recent(names, limit):
            return {key: [row[:3] for row in rows] for key, rows in store.recent_verdicts(names, limit=limit).items()}

        assert get_recent(["a", "never", "unknown"], limit=3) == {
            "a": [(NOW - wait, "healthy", wait) for wait in (2.0, 3.0, 4.0)],
            "never": [],
            "unknown": [],
        }
        assert get_recent([name], limit=1) == {name: [(NOW, "healthy", 9.0)]}
        assert store.recent_verdicts([], limit=3) == {}


def test_sent_notices_persist_until_cleared_or_pruned(tmp_path: Path) -> None:
    path = tmp_path / "history.db"
    with Store.open(path, now=NOW) as store:
        store.set_sent_notices("a", b"1")
        store.set_sent_notices("a", b"2")
        store.set_sent_notices("b", b"3")
        store.set_sent_notices("b", None)
    with Store.open(path, now=NOW) as store:
        assert store.get_sent_notices() == {"a": b"2"}
        store.prune(NOW)
        assert store.get_sent_notices() == {}
