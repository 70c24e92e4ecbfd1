"""The command that records or serves a simulated operator."""

import http.client
import json
import re
import signal
import socket
import sys
import threading
import time
from pathlib import Path

import pytest

from advisor.cli.forecasting.simulate import _keep_up
from fakes.waiting import HANG_SECONDS, until
from tests.cli.served import serving
from tests.messages import Mentions
from tests.support import UNSIMULATED_FLAG, run

WORKLOAD = """
schema: kuberay-advisor/workload/v1
clusters:
  rc: {count: 60, workers: 5, over_seconds: 0.5, namespaces: [team-a, team-b]}
"""


@pytest.fixture
def workload(tmp_path: Path) -> Path:
    """A burst that causes a backlog with one worker."""
    path = tmp_path / "burst.yaml"
    path.write_text(WORKLOAD, encoding="utf-8")
    return path


def get(port: int, path: str) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=HANG_SECONDS)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    finally:
        connection.close()


class TestRecord:
    @pytest.mark.long
    def test_simulated_recording_can_be_analysed(
        self, workload: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        folder = tmp_path / "a folder"
        assert run("simulate", str(workload), "--out", str(folder)) == 0
        printed = capsys.readouterr()
        assert printed.err == ""
        line = rf"recorded \d+ s in {folder}.* kuberay-advisor analyze --recording '{folder}'\n"
        assert re.fullmatch(line, printed.out)
        assert run("analyze", "--recording", str(folder), "--output", "json", UNSIMULATED_FLAG) == 0
        document = json.loads(capsys.readouterr().out)
        assert document["findings"][0]["code"] == "workers-saturated"
        assert document["source"]["notes"] == []

    def test_interval_and_start_reach_the_setup(self, workload: Path, tmp_path: Path) -> None:
        folder = tmp_path / "out"
        options = ("--interval", "1s", "--start", "2020-01-01T01:00:00+01:00", "--all-series")
        assert run("simulate", str(workload), "--out", str(folder), *options) == 0
        setup = json.loads((folder / "setup.json").read_bytes())
        assert (setup["start"], setup["scrape_interval_seconds"]) == (1_577_836_800.0, 1.0)

    def test_start_now_uses_the_clock(self, workload: Path, tmp_path: Path) -> None:
        before = time.time()
        assert run("simulate", str(workload), "--out", str(tmp_path / "out"), "--start", "now") == 0
        start = json.loads((tmp_path / "out" / "setup.json").read_bytes())["start"]
        assert before - 0.001 <= start <= time.time()


class TestWrongUse:
    @pytest.mark.parametrize(
        ("args", "error"),
        [
            ((), "Give either --out DIR or --serve."),
            (("--out", "a", "--serve"), "Give either --out DIR or --serve."),
            (("--out", "a", "--pace", "2"), "--pace belongs to --serve."),
            (("--out", "a", "--for", "2s"), "--for belongs to --serve."),
            (("--serve", ":0", "--interval", "2s"), "--interval belongs to --out DIR."),
            (("--serve", ":0", "--all-series"), "--all-series belongs to --out DIR."),
            (("--serve", "nowhere"), "'nowhere' is no address"),
            (("--serve", "127.0.0.1:99999"), "no address"),
            (("--serve", ":0", "--pace", "0"), "not in the range"),
            (("--serve", ":0", "--for", "0.01s"), "'0.01s' is shorter than 0.1 s"),
            (("--out", "a", "--start", "yesterday"), "'yesterday' is neither"),
            (("--out", "a", "--start", "1960-01-01"), "'1960-01-01' is neither"),
        ],
    )
    def test_invalid_options_exit_with_2(
        self, args: tuple[str, ...], error: str, workload: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert run("simulate", str(workload), *args) == 2
        assert error in " ".join(capsys.readouterr().err.split())

    def test_missing_workload_exits_with_3_and_writes_nothing(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert run("simulate", str(tmp_path / "absent.yaml"), "--out", str(tmp_path / "out")) == 3
        assert "absent.yaml" in capsys.readouterr().err
        assert list(tmp_path.iterdir()) == []

    def test_address_in_use_exits_with_3(self, workload: Path, capsys: pytest.CaptureFixture[str]) -> None:
        with socket.create_server(("127.0.0.1", 0)) as other:
            assert run("simulate", str(workload), "--serve", f"127.0.0.1:{other.getsockname()[1]}") == 3
        printed = capsys.readouterr().err
        assert "Address already in use" in printed
        assert "hint: name another address" in printed


class TestServe:
    def test_serving_ends_after_the_given_time(self, tmp_path, capsys, monkeypatch) -> None:
        monkeypatch.setattr(sys.modules[_keep_up.__module__], "_MAX_LAG_SECONDS", float("inf"))
        short = tmp_path / "short.yaml"
        short.write_text("clusters: {rc: {count: 1, workers: 1}}\n", encoding="utf-8")
        assert run("simulate", str(short), "--serve", ":0", "--for", "1s", "--pace", "100") == 0
        first, over, last = capsys.readouterr().err.splitlines()
        assert first.startswith("serving http://127.0.0.1:")
        assert over == Mentions("workload ... end ... idles")
        assert re.match(r"served until \d+ s", last)

    def test_lag_of_slow_machine_is_reported_once(self, capsys: pytest.CaptureFixture[str]) -> None:
        _keep_up(lambda: 9.0, lambda: False, threading.Event(), 0.2)
        assert capsys.readouterr().err.splitlines() == [Mentions("too slow ... 9 s")]

    @pytest.mark.usefixtures("patient_scrapes")
    @pytest.mark.long
    def test_live_simulation_is_diagnosed_by_scraping(self, workload: Path, capsys: pytest.CaptureFixture[str]) -> None:
        # The backlog must last until a slow machine has scraped it.
        workload.write_text(WORKLOAD.replace("count: 60", "count: 300"), encoding="utf-8")
        with serving(str(workload), "--serve", "127.0.0.1:0") as (process, port):
            url = f"http://127.0.0.1:{port}"
            args = ("--scrape", url, "--for", "2s", "--interval", "0.2s", "--output", "json", UNSIMULATED_FLAG)
            assert run("analyze", *args) == 0
            lines = get(port, "/log").splitlines()
            objects = get(port, "/objects?tailLines=1").splitlines()
            process.send_signal(signal.SIGINT)
            assert process.wait(HANG_SECONDS) == 0
        document = json.loads(capsys.readouterr().out)
        assert document["findings"][0]["code"] == "workers-saturated"
        assert document["source"]["notes"] == []
        assert len(lines) > 20
        assert all(json.loads(line)["level"] for line in lines)
        assert json.loads(objects[0])["kind"] in ("Pod", "RayCluster")

    @pytest.mark.long
    def test_pace_speeds_up_and_sigterm_ends_serving(self, workload: Path) -> None:
        with serving(str(workload), "--serve", "127.0.0.1:0", "--pace", "100") as (process, port):
            until(lambda: int(re.search(r'result="requeue_after"\} (\d+)', get(port, "/metrics"))[1]) > 150, 60.0)
            process.send_signal(signal.SIGTERM)
            assert process.wait(HANG_SECONDS) == 0
