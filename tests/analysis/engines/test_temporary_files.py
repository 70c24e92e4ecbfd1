"""The temporary files of a task, such as a sidecar's recording, end with its worker."""

import os
import subprocess
import sys
import tempfile

import pytest

from advisor.analysis.engines.local import LocalEngine
from fakes.waiting import HANG_SECONDS, until
from tests.analysis.engines.material import DIES, HANGS, SUM

pytestmark = pytest.mark.long

WRITES = "__import__('tempfile').mkstemp(suffix='.download')[1]"
SERVICE = f"""
import sys
from advisor.service.background import run_in_background, run_in_worker
run_in_background(lambda: run_in_worker(eval, sys.argv[1], {HANG_SECONDS}))
sys.stdin.read()
"""


@pytest.fixture
def busy_service(tmp_path):
    """A process that exits at the end of its input, and whose worker hangs with a file in `tmp_path`."""
    command = [sys.executable, "-c", SERVICE, f"{WRITES}, {HANGS}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, env={**os.environ, "TMPDIR": str(tmp_path)}) as process:
        until(lambda: list(tmp_path.rglob("*.download")))
        yield process


@pytest.mark.parametrize(("task", "seconds"), [(HANGS, 0.0), (DIES, HANG_SECONDS)], ids=["late", "killed"])
def test_worker_that_is_killed_leaves_no_file(task, seconds, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    outcomes = dict(LocalEngine(1).attempt(eval, [WRITES, task], [HANG_SECONDS, seconds]))
    assert outcomes[0].get().startswith(str(tmp_path))
    assert outcomes[1].error is not None
    assert list(tmp_path.iterdir()) == []


def test_service_that_exits_during_a_task_leaves_no_file(busy_service, tmp_path):
    busy_service.communicate(timeout=HANG_SECONDS)
    assert busy_service.returncode == 0
    assert list(tmp_path.iterdir()) == []


def test_worker_of_a_killed_service_removes_its_files(busy_service, tmp_path):
    busy_service.kill()
    until(lambda: not list(tmp_path.iterdir()))


def test_worker_runs_without_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    outcomes = dict(LocalEngine(1).attempt(eval, [SUM], [HANG_SECONDS]))
    assert outcomes[0].get() == 45
