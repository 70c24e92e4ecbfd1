import logging
from pathlib import Path

import msgspec
import pytest

from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.source_data import Selection
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.service.state.history import SampleHistory, StoreSink, load_sent_notices
from advisor.service.state.notices import Notice, Notifier, NotifyRules
from advisor.service.store.errors import StoreWriteError
from advisor.service.store.store import Store
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from fakes.service.running_service import NOW, failure, report
from tests.service.state.finding_reports import saturated

HOUR = Window(NOW - 3600.0, NOW)


def with_workers(workers: float | None) -> Report:
    found = report()
    knob = msgspec.structs.replace(found.advice.concurrency, current=workers)
    return msgspec.structs.replace(found, advice=msgspec.structs.replace(found.advice, concurrency=knob))


class Run:
    """A sink on an in-memory store that records its notices."""

    def __init__(self, store: Store | None = None) -> None:
        self.store = store or Store.open(None, now=NOW)
        self.sent: list[Notice] = []
        self.notifier = Notifier(NotifyRules(), load_sent_notices(self.store))
        self.sink = StoreSink(self.store, self.notifier, self.sent.extend)


class TestSink:
    def test_sink_stores_reports_and_failures(self) -> None:
        run = Run()
        run.sink.report("one", NOW - 60.0, report("one"))
        run.sink.failure("one", NOW, failure())
        (status,) = run.store.statuses()
        assert status.report is not None
        assert status.failure is not None
        document = run.store.document(status.report.id)
        assert document is not None
        assert msgspec.json.decode(document, type=Report) == report("one")

    def test_only_known_settings_that_differ_are_logged_as_changes(self) -> None:
        run = Run()
        for index, workers in enumerate((1.0, 1.0, 4.0, None, 8.0)):
            run.sink.report("one", NOW + index, with_workers(workers))
        changes = [(change.setting, change.before, change.after, change.time) for change in run.store.changes("one")]
        assert changes == [("concurrency", 4.0, 8.0, NOW + 4), ("concurrency", 1.0, 4.0, NOW + 2)]

    def test_critical_finding_is_notified_once(self) -> None:
        run = Run()
        for minute in range(3):
            run.sink.report("one", NOW + 60.0 * minute, saturated())
        assert [(notice.operator, notice.code.value) for notice in run.sent] == [("one", "workers-saturated")]

    def test_full_store_is_counted_and_notices_are_still_sent(
        self, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
    ) -> None:
        run = Run()

        def refuse(*_: object) -> int:
            raise StoreWriteError("the disk is full")

        monkeypatch.setattr(run.store, "add_report", refuse)
        monkeypatch.setattr(run.store, "add_failure", refuse)
        with caplog.at_level(logging.WARNING):
            for _ in range(5):
                run.sink.report("one", NOW, saturated())
                run.sink.failure("one", NOW, failure())
        assert run.sink.write_failures == 10
        assert len(caplog.records) == 4
        assert len(run.sent) == 1


class TestKept:
    def test_stored_scrapes_are_readable_as_a_source(self) -> None:
        history = SampleHistory(Store.open(None, now=NOW))
        for second in range(0, 60, 5):
            labels = (("controller", "raycluster"),)
            samples = [Sample("workqueue_adds_total", labels, float(second)), Sample("other", (), 1.0)]
            history.keep("one", NOW - 60.0 + second, Exposition(samples, {}, 0, ended=True))
        source = history.source("one", HOUR)
        store = source.series(Selection(frozenset({"workqueue_adds_total"}), {}))
        (series,) = store
        assert (series.name, series.labels, list(series.values)[-1]) == (
            "workqueue_adds_total",
            {"controller": "raycluster"},
            55.0,
        )
        assert store.origin == "history of one"
        assert (list(source.log()), list(source.changes()), source.setup().args) == ([], [], ())

    def test_unscraped_operator_has_no_samples(self) -> None:
        source = SampleHistory(Store.open(None, now=NOW)).source("none", HOUR)
        assert source.series(Selection(frozenset({"a"}), {})).sample_count() == 0


def test_reports_survive_reopening_the_store(tmp_path: Path) -> None:
    path = tmp_path / "history.db"
    with Store.open(path, now=NOW) as store:
        Run(store).sink.report("one", NOW, report("one"))
    with Store.open(path, now=NOW + 1.0) as store:
        assert [status.operator for status in store.statuses()] == ["one"]


class TestOverARestart:
    def test_notice_is_not_repeated_after_restart(self, tmp_path: Path) -> None:
        path = tmp_path / "history.db"
        for start, sent in ((NOW, 1), (NOW + 60.0, 0), (NOW + 1e8, 0), (NOW - 1e8, 0)):
            with Store.open(path, now=NOW) as store:
                run = Run(store)
                run.sink.report("one", start, saturated())
                run.sink.report("one", start + 60.0, saturated())
                assert len(run.sent) == sent

    def test_cooldown_survives_a_restart(self, tmp_path: Path) -> None:
        path = tmp_path / "history.db"
        fine = msgspec.structs.replace(saturated().findings[0], code=FindingCode.HEALTHY, severity=Severity.INFO)
        healthy = msgspec.structs.replace(report("one"), findings=(fine,), incidents=())
        with Store.open(path, now=NOW) as store:
            run = Run(store)
            run.sink.report("one", NOW, saturated())
            run.sink.report("one", NOW + 60.0, healthy)
            assert [notice.kind.value for notice in run.sent] == ["new", "resolved"]
        with Store.open(path, now=NOW) as store:
            run = Run(store)
            run.sink.report("one", NOW + 120.0, saturated())
            assert run.sent == []
            run.sink.report("one", NOW + 6 * 3600.0, saturated())
            assert [notice.kind.value for notice in run.sent] == ["new"]
            run.sink.report("one", NOW + 7 * 3600.0, healthy)
            run.sink.report("one", NOW + 20 * 3600.0, healthy)
            assert store.get_sent_notices() == {}

    def test_unreadable_notice_state_counts_as_not_sent(self, caplog: pytest.LogCaptureFixture) -> None:
        store = Store.open(None, now=NOW)
        store.set_sent_notices("one", b"?")
        with caplog.at_level(logging.WARNING):
            run = Run(store)
        assert "may be sent again" in caplog.text
        run.sink.report("one", NOW, saturated())
        assert len(run.sent) == 1

    def test_unsaved_notice_state_is_saved_with_the_next_report(self, monkeypatch: pytest.MonkeyPatch) -> None:
        run = Run()

        def refuse(*_: object) -> None:
            raise StoreWriteError("the disk is full")

        with monkeypatch.context() as full:
            full.setattr(run.store, "set_sent_notices", refuse)
            run.sink.report("one", NOW, saturated())
        assert run.store.get_sent_notices() == {}
        assert run.sink.not_kept == {"one": "the disk is full"}
        run.sink.report("one", NOW + 60.0, saturated())
        assert list(run.store.get_sent_notices()) == ["one"]
        run.sink.report("one", NOW + 120.0, saturated())
        assert run.sink.not_kept == {}

    def test_pruned_operators_are_forgotten(self) -> None:
        run = Run()
        run.sink.report("one", NOW, saturated())
        run.sink.forget()
        assert list(run.notifier.known) == ["one"]
        run.store.prune(NOW)
        run.store.prune(NOW + 40 * 86_400.0)
        run.store.prune(NOW + 40 * 86_400.0 + 3600.0)
        run.sink.forget()
        assert run.notifier.known == {}
