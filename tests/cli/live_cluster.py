"""Runs commands against an API server on loopback."""

import contextlib
import json
import signal
import subprocess
import sys

import pytest

from advisor.sources.recordings.recording import RecordingSource
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import get_metrics_path
from fakes.waiting import HANG_SECONDS
from tests.support import run

LIVE_RECORDING = "advisor.sources.recordings.live_recording"
FIRST_PROXY_TIMEOUT = "advisor.sources.recordings.live.pod_metrics._FIRST_TIMEOUT_SECONDS"


def observe_patiently(monkeypatch):
    """Make in-process observations wait for all first responses on slow machines."""
    for name in ("_PATIENCE_SECONDS", "_MAX_LIST_SECONDS", "_LAST_SCRAPE_SECONDS"):
        monkeypatch.setattr(f"{LIVE_RECORDING}.{name}", HANG_SECONDS)
    monkeypatch.setattr(FIRST_PROXY_TIMEOUT, HANG_SECONDS)


class Cluster:
    """Runs commands against a fake API server."""

    def __init__(self, folder, address, api, capsys):
        self.api = api
        self._out = folder / "recording"
        self._capsys = capsys
        self._options = ("--kubeconfig", str(write_kubeconfig(folder / "kubeconfig", address)))

    def run(self, *args):
        code = run(*args, *self._options)
        return subprocess.CompletedProcess(args, code, *self._capsys.readouterr())

    def analyze(self, *args, seconds=0.2):
        """Observe briefly, and return the report."""
        done = self.run(
            "analyze", *args, "--for", f"{seconds}s", "--interval", f"{max(seconds / 15, 0.1)}s", "--output", "json"
        )
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def read_notes(self):
        return get_notes(self.analyze("--kubernetes"))

    def record(self, *args):
        done = self.run("record", "--kubernetes", "--for", "0.2s", "--interval", "0.1s", "--out", str(self._out), *args)
        assert done.returncode == 0, done.stderr
        return RecordingSource(self._out)

    @contextlib.contextmanager
    def start(self, *args):
        """Run a command as a subprocess; send Ctrl-C after the block.

        The process then has the attribute `output`.
        """
        program = [sys.executable, "-c", "from advisor.cli import main; main()"]
        command = [*program, *args, "--kubernetes", "--interval", "0.1s", *self._options]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.send_signal(signal.SIGINT)
                process.output, errors = process.communicate()
        assert process.returncode == 0, errors

    @contextlib.contextmanager
    def recording(self):
        """Record during the block; yield a function that reads the recording afterwards."""
        with self.start("record", "--out", str(self._out)):
            yield lambda: RecordingSource(self._out)

    def hold_scrapes_until(self, holds):
        """Block scrapes, and so the observation's end, until ``holds()`` is true."""
        self.api.hangs = lambda request: request.path == get_metrics_path() and not holds()

    def count_requests(self, part):
        return sum(part in request.path for request in self.api.requests)


@contextlib.contextmanager
def serve_cluster(folder, capsys):
    api = ApiServer()
    api.has_log_ages = True
    with served(api) as address, pytest.MonkeyPatch.context() as patch:
        observe_patiently(patch)
        yield Cluster(folder, address, api, capsys)


def get_notes(report):
    return {note["where"]: note["message"] for note in report["source"]["notes"]}


def forbid(*parts):
    return lambda request: 403 if any(part in request.path for part in parts) else None
