"""A watcher's totals by key outlast its log, stay bounded, and agree with a replay of the whole log."""

import dataclasses
from collections import defaultdict
from collections.abc import Iterator
from random import Random

import msgspec
import pytest

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.options import override
from advisor.analysis.pipeline import make_report
from advisor.cli.serving.demo_sidecar import HeldSource
from advisor.model.finding import FindingCode
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.inputs.work import Purpose, Work
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.server import HeldData
from advisor.sidecar.history_rings import RecordRing
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.signals.samples.series_names import SELECTION
from advisor.signals.work.history import WorkHistory, sum_totals
from advisor.signals.work.meter import WATCHER_BOUNDS, WorkMeter
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser
from fakes.reports import UNSIMULATED
from tests.signals.builders import record

START, SECONDS = 1_800_000_000.0, 240


def reconcile(controller: str, name: str, at: float, seconds: float, namespace: str = "team") -> Iterator[LogRecord]:
    for time, subject in ((at, Subject.LINE), (at + seconds, Subject.LAST_LINE)):
        yield record(START + time, subject, name, f"{name} {at}", controller=controller, namespace=namespace)


def draw_log(random: Random, job_count: int, *, has_hot_key: bool) -> list[LogRecord]:
    """Draw polls of running jobs, and a RayCluster that is written to from some time on."""
    lines: list[LogRecord] = []
    for job in range(job_count):
        offset = random.uniform(0.0, 2.9)
        for second in range(0, SECONDS, 3):
            lines += reconcile("rayjob", f"job-{job}", second + offset, random.uniform(0.02, 0.04), f"team-{job % 7}")
    time, pause = random.uniform(0.0, 100.0), 1.0 / random.uniform(6.0, 15.0)
    while has_hot_key and (time := time + pause) < SECONDS - 0.1:
        lines += reconcile("raycluster", "hot", time, 0.002)
    return sorted(lines, key=lambda line: line.time)


def scrape(counts: dict[str, float]) -> Exposition:
    parser = ExpositionParser(SELECTION, "operator:8080")
    for controller, seconds in (("raycluster", 0.002), ("rayjob", 0.03)):
        count = counts[controller]
        values = {
            "controller_runtime_max_concurrent_reconciles": 8,
            "controller_runtime_active_workers": 0,
            "controller_runtime_reconcile_time_seconds_count": count,
            "controller_runtime_reconcile_time_seconds_sum": count * seconds,
            "workqueue_depth": 0,
            "workqueue_adds_total": count,
            "workqueue_work_duration_seconds_count": count,
            "workqueue_work_duration_seconds_sum": count * seconds,
            "workqueue_queue_duration_seconds_count": count,
            "workqueue_queue_duration_seconds_sum": count * 0.001,
        }
        for name, value in values.items():
            parser.feed(f'{name}{{controller="{controller}",name="{controller}"}} {value}\n'.encode())
    return parser.finish()


def watch(lines: list[LogRecord]) -> CollectedData:
    data, counts = CollectedData(ObserverSettings(has_watches=False)), defaultdict[str, float](float)
    for end in range(0, SECONDS + 1, 10):
        batch = [line for line in lines if end - 10 <= line.time - START < end]
        for line in batch:
            counts[line.controller] += 0.5
        data.add_log_batch(LogBatch(batch))
        data.add_scrape(START + end, scrape(counts))
        data.observer.advance(START + end + 1.5)
    return data


def analyse(held: HeldData, *assignments: str) -> Report:
    return make_report(load_source(HeldSource(held)), override(UNSIMULATED, assignments))


@pytest.mark.parametrize(
    ("assignment", "seconds_by_key", "per_second"),
    [
        ("hot_key_share=0.3", {"hot": 0.004, "second": 0.003, "third": 0.003}, 8.0),
        ("hot_key_per_second=0.5", {"hot": 0.2}, 0.9),
        ("hot_key_loop_per_second=2", {"hot": 0.002}, 3.0),
        ("fewest_reconciles=5000 fewest_reconciles=30", {"hot": 0.2}, 2.0),
        ("idle_workers=0.2", {"hot": 0.6}, 0.5),
    ],
)
@pytest.mark.long
def test_looser_threshold_finds_a_key_in_the_log_and_is_noted_for_a_watcher(
    assignment: str, seconds_by_key: dict[str, float], per_second: float
) -> None:
    lines = [
        line
        for number in range(int(per_second * (SECONDS - 1)))
        for name, seconds in seconds_by_key.items()
        for line in reconcile("raycluster", name, number / per_second, seconds)
    ]
    lines.sort(key=lambda line: line.time)
    watched = watch(lines).held(lambda: 10.0)
    logged = dataclasses.replace(watched, log=lambda: lines, measurements=None)
    *preparations, last = (f"thresholds.{part}" for part in assignment.split())

    def list_hot(report: Report) -> list[str]:
        return [key.name for key in report.keys if key.hot_share is not None]

    assert list_hot(analyse(logged, *preparations)) == []
    assert list_hot(analyse(logged, *preparations, last)) == ["hot"]
    (note,) = analyse(watched, last).source.notes
    assert note.where == "watcher"
    assert last.partition("=")[0] in note.message
    assert analyse(watched).source.notes == ()


@pytest.mark.parametrize(("seed", "job_count"), list(enumerate((30, 30, 0, 100, 300, 300))))
@pytest.mark.long
def test_small_ring_whole_log_and_watcher_agree(seed: int, job_count: int) -> None:
    has_hot_key = seed % 2 == 0
    lines = draw_log(Random(seed), job_count, has_hot_key=has_hot_key)
    data, small_ring = watch(lines), RecordRing()
    small_ring.resize(0.01)
    small_ring.add(lines)
    held = data.held(lambda: 10.0)
    usual, small = analyse(held), analyse(dataclasses.replace(held, log=small_ring.records))
    replayed = analyse(dataclasses.replace(held, log=lambda: lines, measurements=None))

    assert (small.keys, small.namespaces, small.verdict) == (usual.keys, usual.namespaces, usual.verdict)
    assert small.verdict == replayed.verdict
    expected = ["team/hot"] * has_hot_key
    assert [hot.key for hot in data.view(START + SECONDS).hot_keys] == expected
    assert [found.subject for found in small.findings if found.code is FindingCode.HOT_KEY] == expected
    assert ("RayCluster team/hot had" in small.verdict) == has_hot_key
    assert [key.reconciles for key in small.keys] == pytest.approx([key.reconciles for key in replayed.keys], abs=1)
    assert [key.busy_share for key in small.keys] == pytest.approx([key.busy_share for key in replayed.keys], rel=0.05)
    shares = [{load.namespace: load.busy_share for load in report.namespaces} for report in (small, replayed)]
    assert shares[0] == pytest.approx(shares[1], abs=0.001)


@pytest.mark.long
def test_ten_thousand_keys_keep_their_sum_in_few_rows() -> None:
    meter = WorkMeter(bounds=WATCHER_BOUNDS)
    for number in range(10_000):
        for line in reconcile("raycluster", f"c-{number}", number / 100, 0.005, f"team-{number % 500}"):
            meter.add(line)
    text = msgspec.json.encode(meter.export())
    history, window = WorkHistory(msgspec.json.decode(text, type=Work)), Window(START, START + 100.0)
    totals = history.sum_by_key(window)
    assert (sum_totals(totals).reconciles, sum_totals(totals).busy_seconds) == (10_000, pytest.approx(50.0, abs=0.01))
    assert history.count_keys("raycluster", totals, window) == 2000
    assert len(text) < 70_000


def test_only_the_last_hour_is_kept() -> None:
    meter = WorkMeter(bounds=WATCHER_BOUNDS)
    for second in range(0, 7200, 10):
        for line in reconcile("raycluster", "a", second, 0.1):
            meter.add(line)
    totals = WorkHistory(meter.export()).sum_by_key(Window(START, START + 7200.0))
    assert sum_totals(totals).reconciles == pytest.approx(360, abs=3)


@pytest.mark.parametrize(
    ("kind", "state", "error", "purpose"),
    [
        ("RayJob", "Running", "", Purpose.POLLS),
        ("RayService", "Running", "", Purpose.POLLS),
        ("RayJob", "Initializing", "", Purpose.CHANGES),
        ("RayJob", "Complete", "", Purpose.RESYNCS),
        ("RayCluster", "ready", "", Purpose.RESYNCS),
        ("RayCluster", None, "exceeded quota", Purpose.RETRIES),
        ("RayCluster", None, "delete 2 unhealthy worker Pods", Purpose.CHANGES),
        ("Unwatched", "Running", "", Purpose.UNKNOWN),
    ],
)
def test_purpose_follows_from_the_state_and_the_last_error(
    kind: str, state: str | None, error: str, purpose: Purpose
) -> None:
    meter = WorkMeter()
    meter.add(record(10.0, Subject.ERROR if error else Subject.LINE, controller=kind.lower(), detail=error))
    meter.add(record(20.0, reconcile_id="2", controller=kind.lower()))
    meter.purposes.add_change(ObjectChange(t=0.0, event="EXISTING", kind=kind, namespace="team", name="a", state=state))
    work = meter.export()
    assert work is not None
    assert [row.purpose for row in work.intervals[-1].rows] == [purpose]
    assert sum(work.intervals[-1].polled_counts.values()) == (purpose is Purpose.POLLS)
