"""`kuberay-advisor demo` as a process."""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from advisor.service.state.service_state import decode_report
from fakes.waiting import HANG_SECONDS, until
from tests.served import get, read_port
from tests.service.demo.story_checks import check_stuck_clusters_lead
from tests.support import run

PROGRAM = (sys.executable, "-c", "from advisor.cli import main; main()", "demo")


@contextmanager
def run_demo(folder: Path, *args: str) -> Iterator[tuple["subprocess.Popen[str]", Path]]:
    """Run the demo with its files in one folder; yield process and log."""
    log, home = folder / "told", folder / "home"
    home.mkdir()
    environ = {**os.environ, "HOME": str(home), "TMPDIR": str(home)}
    with (
        log.open("w") as file,
        subprocess.Popen([*PROGRAM, *args], stderr=file, text=True, cwd=home, env=environ) as process,
    ):
        try:
            yield process, log
        finally:
            process.kill()


def list_files(folder: Path) -> list[str]:
    """List a folder's files, except coverage data."""
    return [path.name for path in folder.iterdir() if not path.name.startswith(".coverage")]


def _count_scheduled(port: int) -> int:
    """Count the operators for which a scheduled analysis has ended."""
    return get(port, "/metrics")[1].count("kuberay_advisor_analysis_duration_seconds{")


@pytest.mark.process_coverage
@pytest.mark.long
def test_demo_serves_pages_with_history_and_cleans_up_on_sigint(tmp_path: Path) -> None:
    with run_demo(tmp_path, "--listen-port", "0") as (process, log):
        until(lambda: read_port(log))
        port = read_port(log)
        assert port is not None
        for path in ("/", "/operators/kuberay", "/operators/kuberay-staging", "/data"):
            assert get(port, path)[0] == 200
        assert "Ray has not reported" not in get(port, "/objects?state=blocked")[1].partition("<tbody>")[2]
        assert "at least" not in get(port, "/objects")[1].lower()
        assert "check the source" not in get(port, "/")[1]
        overview = get(port, "/operators/kuberay")[1]
        assert all(part in overview for part in ("API server", "/incidents/1", "helped", "cost-exporter"))
        assert "The operator kuberay is in chapter 10 of 10: The namespace research" in overview
        assert run("mcp", "--service", f"http://127.0.0.1:{port}", "--call", "list_operators") == 0
        metrics = get(port, "/metrics")[1]
        assert 'kuberay_advisor_current{operator="kuberay",setting="concurrency"}' in metrics
        kept = json.loads(get(port, "/api/v1/operators/kuberay/reports?limit=100")[1])["reports"]
        first_reports = {report["verdict"]["finding"]: report["id"] for report in kept}  # the newest comes first
        assert "healthy" in first_reports
        faults = ["workers-saturated", "client-throttled", "hot-key", "api-server-slow", "error-retries"]
        assert sorted(faults, key=lambda fault: first_reports[fault]) == faults
        check_stuck_clusters_lead(decode_report(get(port, f"/api/v1/reports/{first_reports[faults[-1]]}")[1].encode()))
        latest = json.loads(get(port, "/api/v1/operators/kuberay/incidents")[1])["incidents"][0]
        assert [phase["cause"] for phase in latest["phases"]][:2] == ["api-server-slow", "operator-fails"]
        assert 'state{operator="kuberay-staging",state="critical"} 0.0' in metrics
        changes = json.loads(get(port, "/api/v1/operators/kuberay/changes")[1])["changes"]
        assert [([move["setting"] for move in step["settings"]], step["outcome"]) for step in changes] == [
            (["qps", "burst"], "better"),
            (["qps", "burst"], "worse"),
            (["concurrency"], "better"),
        ]
        assert any(report["verdict"]["change"] for report in kept)
        assert "Pods a minute before the change" in get(port, "/changes/kuberay")[1]
        names = ("kuberay", "kuberay-staging")
        applied, still_open = (json.loads(get(port, f"/api/v1/operators/{name}/recommendation")[1]) for name in names)
        assert applied["needed"]["concurrency"] >= changes[-1]["settings"][0]["after"]
        assert applied["needed"].get("qps", 0) <= 100  # no load needs more than it had before the bad change
        assert still_open["status"] == "change"
        assert all(part in get(port, "/advisory/kuberay-staging")[1] for part in ("RayClusters", "predicted mean"))
        keys = get(port, "/keys/kuberay")[1]
        assert "team-a/standing-0" in keys
        assert "cost-exporter" in keys
        assert "-100" in get(port, "/priorities/kuberay")[1]
        # The stored history has a snapshot, so a what-if need not wait for the next analysis.
        assert "Settings to try" in get(port, "/what-if/kuberay")[1]
        # The schedule takes over from the history, and finds no further incident or change.
        until(lambda: _count_scheduled(port) == 3, 3 * HANG_SECONDS)
        assert json.loads(get(port, "/api/v1/operators/kuberay/incidents")[1])["incidents"][0] == latest
        assert len(json.loads(get(port, "/api/v1/operators/kuberay/changes")[1])["changes"]) == len(changes)
        assert "Slowest starts" in get(port, "/keys/kuberay")[1]
        until(lambda: "reconcileConcurrency" in get(port, "/advisory/kuberay-new")[1])
        process.send_signal(signal.SIGINT)
        assert process.wait(HANG_SECONDS) == 0
    assert list_files(tmp_path / "home") == []


def test_demo_serves_its_first_report_and_can_be_stopped_during_the_replay(tmp_path: Path) -> None:
    with run_demo(tmp_path, "--listen-port", "0") as (process, log):
        until(lambda: read_port(log))
        port = read_port(log)
        assert json.loads(get(port, "/api/v1/operators/kuberay/reports")[1])["reports"]
        assert len(json.loads(get(port, "/api/v1/operators/kuberay/incidents")[1])["incidents"]) == 3
        assert "RayJobs that may have succeeded" in get(port, "/")[1]
        for name in ("kuberay", "kuberay-staging", "kuberay-new"):
            status, text = get(port, f"/operators/{name}")
            assert status == 200
            assert f"simulated operators. The operator {name} " in text
        assert "incident 1" not in log.read_text()  # the past is on the pages, and not in the terminal
        process.send_signal(signal.SIGTERM)
        assert process.wait(HANG_SECONDS) == 0
    assert list_files(tmp_path / "home") == []


@pytest.mark.process_coverage
@pytest.mark.long
def test_sigterm_during_startup_exits_cleanly(tmp_path: Path) -> None:
    with run_demo(tmp_path, "--listen-port", "0") as (process, log):
        until(lambda: "loading" in log.read_text())
        process.send_signal(signal.SIGTERM)
        assert process.wait(HANG_SECONDS) == 0
        assert "are live" not in log.read_text()
    assert list_files(tmp_path / "home") == []


@pytest.mark.long
def test_requested_port_in_use_exits_3(tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        done = subprocess.run(
            [*PROGRAM, "--listen-port", str(port)], capture_output=True, text=True, check=False, cwd=tmp_path
        )
    assert done.returncode == 3
    assert f"127.0.0.1:{port}" in done.stderr
