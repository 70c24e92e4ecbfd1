"""What a report makes of rejections, of conflicts on a quota, and of API servers that serve only other clients."""

import gzip
import shutil

import pytest

from advisor.analysis import analyse
from advisor.knowledge.logs import CONFLICT_TEXT
from advisor.model.signal import Window
from advisor.signals.samples.series_names import LEVEL_REJECTIONS, SELECTION
from advisor.sources.metrics.openmetrics_writer import series_lines
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED
from tests.signals.failing_open import count

pytestmark = pytest.mark.long

WAIT = "apiserver_flowcontrol_request_wait_duration_seconds"


def analyse_with(recording, folder, *counters):
    """Analyse a recording beside an API server; each further counter is a name, a total and its labels."""
    shutil.copytree(recording, folder, dirs_exist_ok=True)
    store = RecordingSource(recording).series(SELECTION)
    times = store.get("controller_runtime_max_concurrent_reconciles")[0].times
    level = {"priority_level": "workload-low"}
    counters = (*counters, (f"{WAIT}_count", 9000, level), (f"{WAIT}_sum", 1, level))
    whole = Window(times[0], times[-1])
    added = [count(name, times, total, whole, instance="api", **labels) for name, total, labels in counters]
    (folder / "metrics.om.gz").write_bytes(gzip.compress("\n".join([*series_lines([*store, *added]), ""]).encode(), 1))
    return analyse(RecordingSource(folder), UNSIMULATED)


def reject(level, total, schema="ray", reason="queue-full"):
    return LEVEL_REJECTIONS, total, {"priority_level": level, "flow_schema": schema, "reason": reason}


def test_only_the_level_that_fits_the_operators_rejections_is_named(shared, tmp_path):
    others = (reject("rare", 3), reject("nodes", 5000, schema="system-nodes"), reject("late", 5000, reason="cancelled"))
    report = analyse_with(
        shared / "recordings/api-server-overloaded-429", tmp_path, reject("third-party", 5000), *others
    )
    assert [run.level for run in report.level_rejections] == ["third-party"]
    assert "third-party" in report.findings[0].next_steps[0]


@pytest.mark.parametrize(("pod_count", "is_ruled_out"), [(0, False), (5000, True)])
def test_only_the_operators_api_server_rules_out_webhooks(shared, tmp_path, pod_count, is_ruled_out):
    pods = ("apiserver_request_duration_seconds_count", pod_count, {"verb": "POST", "resource": "pods"})
    report = analyse_with(shared / "recordings/api-server-slow", tmp_path, pods, reject("of-others", 5000))
    assert ("neither" in report.findings[0].next_steps[0]) == is_ruled_out
    assert not report.level_rejections


def test_conflict_on_a_quota_is_the_cause_and_gets_no_more_workers(shared, tmp_path):
    shutil.copytree(shared / "recordings-1.8.0/errors-quota-refused-1.8.0", tmp_path, dirs_exist_ok=True)
    conflict = rf"Operation cannot be fulfilled on resourcequotas \"team\": {CONFLICT_TEXT}"
    for path in tmp_path.glob("*.gz"):
        text = gzip.decompress(path.read_bytes()).decode().replace('code="403"', 'code="409"')
        text = text.replace("injected fault: 403 Forbidden", conflict)
        path.write_bytes(gzip.compress(text.encode(), 1))
    report = analyse(RecordingSource(tmp_path), UNSIMULATED)
    assert report.findings[0].is_stated
    assert "resourcequotas" in report.reasons[0].message
    assert not report.advice.concurrency.should_change
