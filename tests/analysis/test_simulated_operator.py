"""Recordings and live runs of the simulated operator."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from advisor.analysis import analyse, load_source
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.inputs.operating_points import get_operating_point
from advisor.analysis.inputs.simulated_operator import (
    DEFAULT_START,
    LiveOperator,
    RecordingPlan,
    get_version,
    make_arguments,
    make_operator,
    record_simulation,
)
from advisor.analysis.options import ComparisonRules
from advisor.errors import OutputError
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome
from advisor.simulator.parameters import Faults, OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.workload import Arrival, Existing, Restart, Workload, Writer
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED

SETTINGS = OperatorSettings()
WORLD = WorldParameters()
BURST = Workload(
    arrivals=tuple(Arrival(6.0 + index / 100, f"team-{index % 3}/rc-{index}", 5) for index in range(60)),
    tail_seconds=5.0,
)
EXISTING = tuple(Existing(f"a/old-{index}", 2) for index in range(30))


def make_workload_file(
    workload: Workload = BURST, settings: OperatorSettings = SETTINGS, world: WorldParameters = WORLD
) -> WorkloadFile:
    return WorkloadFile(workload, world, settings, 1)


def record_and_analyse(folder: Path, file: WorkloadFile, plan: RecordingPlan | None = None) -> tuple[RunResult, Report]:
    """Record a simulated run; return its result and the report on it."""
    result = record_simulation(file, folder, plan or RecordingPlan())
    report = analyse(RecordingSource(folder), UNSIMULATED)
    assert [note for note in report.source.notes if "no samples for" not in note.message] == []
    return result, report


VERDICTS = {
    "workers-saturated": make_workload_file(),
    "client-throttled": make_workload_file(settings=OperatorSettings(concurrency=16, qps=10.0, burst=20)),
    "hot-key": make_workload_file(
        Workload(existing=EXISTING, arrivals=(Arrival(6.0, "a/big", 400),), tail_seconds=5.0),
        OperatorSettings(concurrency=4),
    ),
    "healthy": make_workload_file(
        Workload(
            existing=EXISTING,
            arrivals=tuple(Arrival(3.0 + 2.0 * index, f"a/rc-{index}", 2) for index in range(20)),
            duration_seconds=50.0,
        ),
        OperatorSettings(concurrency=4),
    ),
    "cpu-limited": make_workload_file(
        settings=OperatorSettings(concurrency=10, cpu_limit_cores=0.1),
        world=replace(WORLD, reconcile_seconds=0.006, request_cpu_seconds=0.001),
    ),
    "api-server-slow": make_workload_file(
        settings=OperatorSettings(concurrency=4), world=replace(WORLD, request_seconds={"POST": 1.5})
    ),
    "error-retries": make_workload_file(world=replace(WORLD, faults=Faults(pod_refused_ratio=0.5))),
    "resync-load": make_workload_file(
        Workload(
            existing=tuple(Existing(f"a/old-{index}", 2) for index in range(400)),
            restarts=(Restart(20.0, 6.0),),
            duration_seconds=60.0,
        ),
        world=replace(WORLD, reconcile_seconds=0.05),
    ),
}


@pytest.mark.parametrize("code", VERDICTS)
@pytest.mark.long
def test_each_simulated_fault_gets_its_verdict(code: str, tmp_path: Path) -> None:
    _, report = record_and_analyse(tmp_path, VERDICTS[code])
    assert report.findings[0].code == code


@pytest.mark.long
def test_constant_writer_is_found_as_hot_key(tmp_path: Path) -> None:
    writer = Writer(("a/old-3",), 40.0, 5.0, 55.0)
    file = make_workload_file(
        Workload(existing=EXISTING, writers=(writer,), duration_seconds=60.0), OperatorSettings(concurrency=4)
    )
    _, report = record_and_analyse(tmp_path, file)
    assert report.findings[0].code == "hot-key"
    assert report.findings[0].subject == "a/old-3"


@pytest.mark.long
def test_cache_lag_with_many_workers_gives_conflicts(tmp_path: Path) -> None:
    file = make_workload_file(settings=OperatorSettings(concurrency=16), world=replace(WORLD, watch_lag_seconds=0.2))
    result, report = record_and_analyse(tmp_path, file)
    assert result.conflicts > 20
    assert any(finding.code == "write-conflicts" for finding in report.findings)


class TestFigures:
    @pytest.mark.parametrize("queue", list(QueueKind))
    @pytest.mark.parametrize("limited", [False, True])
    @pytest.mark.long
    def test_recorded_figures_equal_those_of_the_run(self, queue: QueueKind, limited: bool, tmp_path: Path) -> None:
        settings = OperatorSettings(4, qps=10.0 if limited else 100.0, burst=20, queue=queue)
        result = record_simulation(make_workload_file(settings=settings), tmp_path, RecordingPlan())
        loaded = load_source(RecordingSource(tmp_path))
        signals = loaded.observed.signals(loaded.info.window)
        assert loaded.info.window.seconds == pytest.approx(result.run_seconds, abs=0.002)
        main, controller_signals = result.controller("raycluster"), signals.controller("raycluster")
        assert main is not None
        assert controller_signals is not None
        assert controller_signals.reconciles.value == sum(main.reconciles.values())
        assert controller_signals.queue_wait_seconds_mean.value == pytest.approx(main.queue_wait_seconds_mean, rel=1e-9)
        assert controller_signals.reconcile_seconds_mean.value == pytest.approx(main.reconcile_seconds_mean, rel=1e-9)
        busy = main.utilisation * settings.concurrency * result.run_seconds
        assert controller_signals.busy_worker_seconds.value == pytest.approx(busy, rel=1e-6)
        by_key = sum(key.busy_seconds for key in signals.keys)
        assert 0.0 < by_key <= busy
        if queue is QueueKind.PRIORITY:
            # The lease's first write was before the first scrape.
            assert signals.client.limiter_wait_seconds_mean.value == pytest.approx(
                result.limiter_wait_seconds_mean, rel=0.01, abs=1e-9
            )
        else:
            assert signals.client.limiter_wait_seconds_mean.value is None
        assert (signals.settings.version, signals.settings.concurrency.value) == (get_version(settings), 4.0)
        assert (signals.settings.qps.value, signals.settings.burst.value) == (settings.qps, 20.0)

    @pytest.mark.long
    def test_recorded_objects_reproduce_the_load(self, tmp_path: Path) -> None:
        result = record_simulation(make_workload_file(), tmp_path, RecordingPlan())
        point = get_operating_point("again", load_source(RecordingSource(tmp_path))).point
        assert len(point.workload.arrivals) == len(BURST.arrivals)
        assert {arrival.workers for arrival in point.workload.arrivals} == {5}
        assert point.measured.makespan_seconds == pytest.approx(result.makespan_seconds, abs=0.01)
        assert point.measured.ready_seconds_mean == pytest.approx(result.ready_seconds_mean, abs=0.01)

    @pytest.mark.long
    def test_more_simulated_workers_compare_as_better(self, tmp_path: Path) -> None:
        _, before = record_and_analyse(tmp_path / "before", make_workload_file())
        _, after = record_and_analyse(tmp_path / "after", make_workload_file(settings=replace(SETTINGS, concurrency=4)))
        assert compare_reports(before, after, ComparisonRules()).outcome is Outcome.BETTER


class TestFiles:
    @pytest.mark.long
    def test_recording_is_byte_for_byte_repeatable(self, tmp_path: Path) -> None:
        for name in ("one", "two"):
            record_simulation(make_workload_file(), tmp_path / name, RecordingPlan())
        files = sorted(path.name for path in (tmp_path / "one").iterdir())
        assert files == ["metrics.om.gz", "objects.jsonl.gz", "operator.log.gz", "setup.json"]
        for name in files:
            assert (tmp_path / "one" / name).read_bytes() == (tmp_path / "two" / name).read_bytes()

    @pytest.mark.long
    def test_setup_has_version_args_and_times(self, tmp_path: Path) -> None:
        start = 1_700_000_000.0
        result, report = record_and_analyse(
            tmp_path, make_workload_file(), RecordingPlan(interval_seconds=1.0, start=start)
        )
        setup = json.loads((tmp_path / "setup.json").read_bytes())
        assert setup == {
            "operator": "kuberay",
            "version": "1.8.0",
            "args": make_arguments(SETTINGS),
            "simulated": True,
            "start": start,
            "end": pytest.approx(start + result.run_seconds, abs=0.001),
            "scrape_interval_seconds": 1.0,
        }
        assert report.source.window.start == start

    @pytest.mark.long
    def test_all_series_enlarges_the_file_and_keeps_findings(self, tmp_path: Path) -> None:
        some = RecordingPlan()
        for name, plan in (("all", replace(some, selection=None)), ("some", some)):
            record_simulation(make_workload_file(), tmp_path / name, plan)
        stores = {name: RecordingSource(tmp_path / name) for name in ("all", "some")}
        whole = {name: analyse(source, UNSIMULATED) for name, source in stores.items()}
        assert whole["all"].findings == whole["some"].findings
        assert (tmp_path / "all" / "metrics.om.gz").stat().st_size > (
            tmp_path / "some" / "metrics.om.gz"
        ).stat().st_size

    def test_non_empty_folder_is_refused_and_untouched(self, tmp_path: Path) -> None:
        (tmp_path / "mine").write_text("keep", encoding="utf-8")
        with pytest.raises(OutputError, match="not empty"):
            record_simulation(make_workload_file(), tmp_path, RecordingPlan())
        assert [path.name for path in tmp_path.iterdir()] == ["mine"]

    def test_uncreatable_folder_is_an_error(self, tmp_path: Path) -> None:
        (tmp_path / "file").touch()
        with pytest.raises(OutputError, match="cannot be written"):
            record_simulation(make_workload_file(), tmp_path / "file" / "folder", RecordingPlan())

    @pytest.mark.parametrize("is_new", [True, False])
    def test_interrupt_removes_the_partial_recording(self, is_new: bool, tmp_path: Path) -> None:
        def interrupt(text: str) -> None:
            if "10 s" in text:
                raise KeyboardInterrupt

        folder = tmp_path / "recording"
        if not is_new:
            folder.mkdir()
        with pytest.raises(KeyboardInterrupt):
            record_simulation(make_workload_file(), folder, RecordingPlan(), interrupt)
        assert folder.exists() != is_new
        assert not is_new or list(tmp_path.iterdir()) == []


class TestLive:
    def test_live_operator_follows_the_clock(self) -> None:
        clock = [100.0]
        operator = make_operator(make_workload_file(), DEFAULT_START)
        live = LiveOperator(operator, 2.0, lambda: clock[0])
        assert live.log.read(0)[0][0].endswith('"lock":"kuberay/ray-operator-leader"}')
        clock[0] += 5.0
        assert live.catch_up() == 0.0
        assert live.seconds == 10.0
        assert not live.is_over
        lines, position = live.objects.read(0)
        assert len(lines) > len(BURST.arrivals)
        clock[0] += 60.0
        assert live.catch_up() == 0.0
        assert live.seconds == 130.0
        assert operator.is_over
        assert live.objects.read(position)[0]

    def test_scrape_advances_the_live_operator(self) -> None:
        clock = [0.0]
        live = LiveOperator(
            make_operator(make_workload_file(settings=replace(SETTINGS, cpu_limit_cores=1.0)), 0.0),
            1.0,
            lambda: clock[0],
        )
        clock[0] = 7.5
        names = {family.name for family in live.metrics()}
        assert live.seconds == 7.5
        assert "workqueue_depth" in names
        assert "kube_pod_container_resource_limits" in {family.name for family in live.container_metrics()}

    def test_live_operator_resumes_and_logs_workers_after_restart(self) -> None:
        workload = Workload(existing=EXISTING, restarts=(Restart(30.0, 2.0, replace(SETTINGS, concurrency=7)),))
        operator = make_operator(make_workload_file(replace(workload, duration_seconds=60.0)), DEFAULT_START)
        operator.live(20_000_000_000)
        clock = [100.0]
        live = LiveOperator(operator, 2.0, lambda: clock[0])
        assert live.seconds == 20.0
        clock[0] += 10.0
        live.catch_up()
        assert live.seconds == 40.0
        workers = [line for line in live.log.read(0)[0] if "worker count" in line]
        assert ['"worker count":1}' in line for line in workers] == [True] * 3 + [False] * 3
        assert all('"worker count":7}' in line for line in workers[3:])

    def test_slow_machine_reports_its_lag(self) -> None:
        times = iter(range(1000))
        live = LiveOperator(make_operator(make_workload_file(), 0.0), 1000.0, lambda: float(next(times)))
        assert live.catch_up() > 900.0
        assert live.seconds < 1.0
