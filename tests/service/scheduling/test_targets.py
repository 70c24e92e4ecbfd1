"""Analysing configured operators, against real servers on loopback."""

import threading
import time
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from advisor.analysis.engines.base import TaskTimeoutError
from advisor.analysis.whatif.scenario import decode_snapshot
from advisor.errors import (
    AdvisorError,
    InputNotFoundError,
    NothingToAnalyseError,
    StoreUnreachableError,
)
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFailure
from advisor.service.scheduling.analysis_task import AnalysisTask
from advisor.service.scheduling.background_scraper import BackgroundScraper
from advisor.service.scheduling.scheduler import Scheduler
from advisor.service.scheduling.targets import (
    AnalysisContext,
    OperatorTarget,
    StoreDiscovery,
    run_in_process,
)
from advisor.sources.net.endpoint import ScrapeAccess
from fakes.http.servers import Server, answer, hang, sequence, serving, snapshots
from fakes.waiting import HANG_SECONDS, until
from tests.analysis.report_examples import AFTER
from tests.service.scheduling.inline_plans import (
    GOING,
    OPTIONS,
    MemoryHistory,
    SnapshotRecorder,
    configured,
    make_inline_plan,
    run_inline,
)
from tests.sources.fake_sidecar import files, root, serve_files
from tests.sources.prometheus import stores


@pytest.fixture(autouse=True)
def _patient_background_scrapes(monkeypatch):
    monkeypatch.setattr("advisor.service.scheduling.background_scraper._MIN_SCRAPE_SECONDS", HANG_SECONDS)


@pytest.mark.long
def test_each_analysis_stores_a_whatif_snapshot_or_the_reason() -> None:
    noted = SnapshotRecorder()
    with serving(serve_files(files(AFTER))) as server:
        config = configured({"name": "eu", "sidecar": {"url": root(server)}, "args": ["--qps=55"]})
        (target,) = make_inline_plan(config, bases=noted).targets
        assert target.analyse(GOING).operator == "eu"
        assert target.analyse(GOING).operator == "eu"
    (_, first, _), (name, second, missing) = noted.bases
    assert (name, missing, first) == ("eu", "", second)
    assert decode_snapshot(second or b"").settings.qps == 55.0
    history = MemoryHistory()
    with serving(sequence(snapshots())) as server:
        config = configured({"name": "us", "scrape": {"urls": [server.url]}})
        plan = make_inline_plan(config, history=history, bases=noted)
        for _ in range(3):
            plan.scrapes[0].once()
        plan.targets[0].analyse(GOING)
    assert noted.bases[-1][:2] == ("us", None)
    assert "no load" in noted.bases[-1][2]


@pytest.mark.long
def test_sidecar_is_analysed_with_configured_name_and_args() -> None:
    with serving(serve_files(files(AFTER))) as server:
        config = configured({"name": "eu", "sidecar": {"url": root(server)}, "args": ["--qps=55"], "version": "1.7.0"})
        (target,) = make_inline_plan(config).targets
        report = target.analyse(GOING)
    assert (report.operator, report.source.kind, report.settings.version) == ("eu", "sidecar", "1.7.0")
    assert report.settings.qps.value == 55.0
    assert report.source.object_changes > 0
    assert target.limit_seconds == 35.0


def test_unreachable_store_raises() -> None:
    config = configured({"name": "eu", "prometheus": {"url": "http://127.0.0.1:1"}})
    (target,) = make_inline_plan(config).targets
    with pytest.raises(StoreUnreachableError):
        target.analyse(GOING)


def test_each_source_kind_gets_its_targets_and_scrapers(tmp_path: Path) -> None:
    config = configured(
        {"name": "a", "prometheus": {"url": "http://x"}},
        {"name": "b", "scrape": {"urls": ["http://127.0.0.1:1", "http://127.0.0.1:2"], "interval": "7s"}},
        {"name": "c", "sidecar": {"url": "http://x"}},
        {"name": "d", "fleet": {"url": "http://x"}},
    )
    kept = make_inline_plan(config)
    assert [target.name for target in kept.targets] == ["a", "b", "c", "d"]
    assert isinstance(kept.targets[3], StoreDiscovery)
    assert kept.targets[3].limit_seconds == 30.0
    assert [target.history is not None for target in kept.targets[:3]] == [False, True, False]
    assert [scrape.name for scrape in kept.scrapes] == ["scrape b 127.0.0.1:1", "scrape b 127.0.0.1:2", "scrape c x:80"]
    lost = configured({"name": "b", "scrape": {"urls": ["https://x"], "ca_file": str(tmp_path / "none.pem")}})
    with pytest.raises(InputNotFoundError, match="holds no certificate"):
        make_inline_plan(lost, history=MemoryHistory())


def test_analysis_reads_scrapes_from_the_history() -> None:
    history = MemoryHistory()
    with serving(sequence(snapshots())) as server:
        config = configured({"name": "eu", "scrape": {"urls": [server.url], "interval": "0.05s"}, "version": "1.7.0"})
        plan = make_inline_plan(config, history=history)
        (scrape,), (target,) = plan.scrapes, plan.targets
        with pytest.raises(NothingToAnalyseError):
            target.analyse(GOING)
        stop = threading.Event()
        thread = threading.Thread(target=scrape.run, args=(stop,))
        thread.start()
        until(lambda: len(history.scrapes) >= 5)
        stop.set()
        thread.join(HANG_SECONDS)
        assert not thread.is_alive()
    report = target.analyse(GOING)
    assert (report.operator, report.source.kind, report.settings.version) == ("eu", "history", "1.7.0")
    assert history.spans[-1].seconds == 3600.0
    assert target.limit_seconds == 30.0
    times = [moment for _, moment, _ in history.scrapes]
    assert times == sorted(times)
    assert scrape.health() == ""
    assert scrape.state.failures_total == 0


def make_scraper(server: Server, keeper: MemoryHistory) -> BackgroundScraper:
    return BackgroundScraper("eu", server.endpoint, ScrapeAccess(), 1.0, history=keeper)


def test_each_scrape_goes_to_the_replica_that_is_located_then() -> None:
    with serving(answer(snapshots()[0])) as first, serving(answer(snapshots()[0])) as second:
        located = iter((first.endpoint, second.endpoint))
        scrape = BackgroundScraper(
            "eu", first.endpoint, ScrapeAccess(), 1.0, history=MemoryHistory(), locate=lambda: next(located)
        )
        scrape.once()
        scrape.once()
    assert (len(first.requests), len(second.requests), scrape.health()) == (1, 1, "")


def test_failed_scrapes_are_counted_and_shown_in_health() -> None:
    keeper = MemoryHistory()
    with serving(answer(b"oops", status=500)) as server:
        scrape = make_scraper(server, keeper)
        scrape.once()
        assert scrape.health().startswith("status 500")
        server.behave = answer(b"not metrics at all {\n")
        scrape.once()
        assert "no sample" in scrape.health()
        server.behave = answer(b"a 1\n", kind="application/openmetrics-text; version=1.0.0")
        scrape.once()
        assert "# EOF" in scrape.health()
        server.behave = answer(snapshots()[0] + b"oops {\n")
        scrape.once()
        assert scrape.health() == ""
        keeper.error = OSError("no space")
        scrape.once()
        assert scrape.health() == "not stored: no space"
    assert scrape.state.failures_total == 3


@pytest.mark.long
def test_separate_process_gives_same_report_and_errors() -> None:
    with serving(serve_files(files(AFTER))) as server:
        (spec,) = configured({"name": "eu", "sidecar": {"url": root(server)}}).operators
        task = AnalysisTask(spec, time.time(), OPTIONS)
        found = run_in_process(task, HANG_SECONDS, GOING)
        assert isinstance(found.report, Report)
        assert found == run_inline(task, 60.0, GOING)
    with pytest.raises(InputNotFoundError):
        run_in_process(task, HANG_SECONDS, GOING)


@pytest.mark.long
def test_process_over_its_time_limit_is_ended() -> None:
    with serving(hang) as server:
        (spec,) = configured({"name": "eu", "sidecar": {"url": root(server)}}).operators
        with pytest.raises(TaskTimeoutError, match=r"not finished within 0\.5 s"):
            run_in_process(AnalysisTask(spec, time.time(), OPTIONS), 0.5, GOING)


@pytest.mark.long
def test_stop_does_not_wait_for_the_process() -> None:
    stop = threading.Event()
    with serving(hang) as server:
        (spec,) = configured({"name": "eu", "sidecar": {"url": root(server)}}).operators
        threading.Timer(0.2, stop.set).start()
        before = set(threading.enumerate())
        with pytest.raises(AdvisorError, match="stopped"):
            run_in_process(AnalysisTask(spec, time.time(), OPTIONS), HANG_SECONDS, stop)
        (engine,) = (thread for thread in set(threading.enumerate()) - before if thread.name == "engine eu")
    engine.join()


def test_engine_start_failure_is_raised(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("advisor.service.background.LocalEngine", lambda _: 1 / 0)
    (spec,) = configured({"name": "eu", "sidecar": {"url": "http://x"}}).operators
    with pytest.raises(ZeroDivisionError):
        run_in_process(AnalysisTask(spec, time.time(), OPTIONS), 3.0, threading.Event())


@dataclass
class RecordingSink:
    reports: list[Report] = field(default_factory=list)
    failures: list[tuple[str, str]] = field(default_factory=list)

    def report(self, operator: str, time: float, report: Report) -> None:
        self.reports.append(report)

    def failure(self, operator: str, time: float, failure: FleetFailure) -> None:
        self.failures.append((operator, failure.error))


@pytest.mark.long
def test_hanging_process_does_not_block_another_operator(monkeypatch) -> None:
    monkeypatch.setattr("advisor.service.scheduling.targets._GRACE_SECONDS", HANG_SECONDS)
    with serving(serve_files(files(AFTER))) as well, serving(hang) as stuck:
        config = configured(
            {"name": "a-stuck", "sidecar": {"url": root(stuck)}}, {"name": "well", "sidecar": {"url": root(well)}}
        )
        sink = RecordingSink()
        scheduler = Scheduler(replace(config.schedule, at_a_time=1, jitter_ratio=0.0), sink, lambda: 0.0)
        scheduler.replace(
            OperatorTarget(operator, AnalysisContext(OPTIONS, seconds, 3600.0))
            for operator, seconds in zip(config.operators, (0.2, HANG_SECONDS), strict=True)
        )
        scheduler.start()
        until(lambda: sink.reports and sink.failures)
        assert scheduler.stop(HANG_SECONDS)
    assert [report.operator for report in sink.reports] == ["well"]
    assert sink.failures == [("a-stuck", "not finished within 0.2 s")]


def make_discovery_labels(namespace: str, controller: str = "raycluster") -> dict[str, str]:
    """Return the labels of the series that discovery looks for."""
    labels = {"namespace": namespace, "job": "operator", "controller": controller}
    return {"__name__": "controller_runtime_max_concurrent_reconciles", **labels}


def test_store_discovery_makes_a_target_per_kuberay_operator() -> None:
    marks = [
        make_discovery_labels("ray-a"),
        make_discovery_labels("ray-b"),
        make_discovery_labels("cert", "certificate"),
    ]
    with stores.serving(stores.succeed(marks)) as server:
        config = configured({"name": "dev", "fleet": {"url": server.url}, "version": "1.6.0"})
        (store,) = make_inline_plan(config).targets
        assert isinstance(store, StoreDiscovery)
        found = store.analyse(GOING)
    assert [target.name for target in found] == ["dev/ray-a/operator", "dev/ray-b/operator"]
    first = found[0]
    assert isinstance(first, OperatorTarget)
    assert first.spec.prometheus is not None
    assert (first.spec.prometheus.namespace, first.spec.version, first.spec.kind) == ("ray-a", "1.6.0", "prometheus")
    assert first.limit_seconds == 35.0


def test_store_discovery_follows_the_profile() -> None:
    marks = [make_discovery_labels("ray-a"), make_discovery_labels("flux-system", "kustomization")]
    with stores.serving(stores.succeed(marks)) as server:
        config = configured({"name": "dev", "fleet": {"url": server.url}, "profile": "flux"})
        (store,) = make_inline_plan(config).targets
        (target,) = store.analyse(GOING)
    assert isinstance(target, OperatorTarget)
    assert (target.name, target.spec.profile) == ("dev/flux-system/operator", "flux")


def test_store_without_operators_is_a_failure() -> None:
    with stores.serving(stores.succeed([])) as server:
        (store,) = make_inline_plan(configured({"name": "dev", "fleet": {"url": server.url}})).targets
        with pytest.raises(NothingToAnalyseError):
            store.analyse(GOING)


@pytest.mark.parametrize(("source", "is_soon"), [("sidecar", True), ("prometheus", False)])
def test_sidecar_that_has_no_data_yet_is_asked_again_soon(source, is_soon) -> None:
    (spec,) = configured({"name": "eu", source: {"url": "http://x"}}).operators
    assert (OperatorTarget(spec, AnalysisContext(OPTIONS, 1.0, 1.0)).retry_seconds is not None) == is_soon
