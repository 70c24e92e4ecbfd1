"""Several threads read while others write."""

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from advisor.model.signal import Window
from advisor.service.store.store import Store
from tests.service.store.store_examples import HOUR, NOW, make_document, make_samples, verdict

REPORTS = 60
DOCUMENTS = [make_document(number) for number in range(REPORTS)]


@pytest.mark.parametrize("path", ["history.db", None])
@pytest.mark.long
def test_readers_see_whole_reports_while_others_write(tmp_path: Path, path: str | None) -> None:
    with Store.open(None if path is None else tmp_path / path, now=NOW) as store:
        done = threading.Event()

        def write(operator: str) -> int:
            for number in range(REPORTS):
                store.add_report(operator, NOW + number, verdict(wait_seconds=number), DOCUMENTS[number])
                store.add_samples(operator, NOW - 4 * HOUR + number * 15, make_samples(number, 1.0))
            return REPORTS

        def read() -> int:
            newest, seen = 0, 0
            while not done.is_set():
                for status in store.statuses():
                    assert status.report is not None
                    number = round(status.report.time - NOW)
                    assert status.report.verdict.queue_wait_seconds == number
                    assert store.document(status.report.id) == DOCUMENTS[number]
                    seen += 1
                latest = store.latest("a")
                assert (latest.id if latest else 0) >= newest
                newest = latest.id if latest else 0
                store.series("b", Window(NOW - 5 * HOUR, NOW))
            return seen

        def prune() -> int:
            while not done.is_set():
                store.prune(NOW)
            return 1

        tasks = (read, read, read, read, prune, prune)
        with ThreadPoolExecutor(10) as pool:
            readers = [pool.submit(task) for task in tasks]
            written = [pool.submit(write, operator) for operator in ("a", "b")]
            try:
                assert [future.result() for future in written] == [REPORTS, REPORTS]
            finally:
                done.set()
            assert all(reader.result() > 0 for reader in readers)
        assert len(store.reports("a", limit=1000)) == REPORTS
        assert store.series("a", Window(NOW - 5 * HOUR, NOW))[0].values[-1] == REPORTS - 1
