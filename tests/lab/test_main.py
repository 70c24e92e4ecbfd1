import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lab.binaries import KUBERAY_RELEASES, MODULES
from tests.lab.scenario import load_scenario, names
from tests.support import ROOT


def lab(cache: Path, *args: str) -> subprocess.CompletedProcess[str]:
    """Run the lab's command line with this build cache."""
    environ = {**os.environ, "PYTHONPATH": str(ROOT), "KUBERAY_LAB_CACHE": str(cache)}
    command = [sys.executable, "-m", "tests.lab", *args]
    return subprocess.run(command, cwd=cache, env=environ, capture_output=True, text=True, check=False)


def test_scenarios_are_listed(tmp_path: Path) -> None:
    done = lab(tmp_path, "list")
    assert (done.returncode, done.stderr) == (0, "")
    lines = [line.split(maxsplit=1) for line in done.stdout.splitlines()]
    assert lines == [[name, load_scenario(name).description] for name in names()]


def test_smoke_run_is_skipped_if_lab_is_not_built(tmp_path: Path) -> None:
    done = lab(tmp_path, "smoke")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("lab: left out, ")
    assert done.stdout.endswith(" not built; make lab-build builds everything\n")
    needed = {"faultproxy", "operator-1.6.1", "operator-1.7.0", "operator-1.8.0", "etcd", "kwok", "kube-apiserver"}
    words = {word.strip(",") for word in done.stdout.split()}
    assert needed <= words
    assert {"helm", "kueue", "prometheus", "promtool"} & words == set()
    assert list(tmp_path.iterdir()) == []


def test_optional_programs_have_their_own_modules() -> None:
    extra = [set(module.programs) for module in MODULES if module.name in ("helm", "prometheus")]
    assert set.union(*extra) == {"helm", "prometheus", "promtool"}


def test_unknown_scenario_fails_before_any_run(tmp_path: Path) -> None:
    done = lab(tmp_path, "run", "smoke", "nosuch")
    assert done.returncode == 1
    assert done.stdout == ""
    assert re.fullmatch(f"lab: .*nosuch.*: {re.escape(', '.join(names()))}\n", done.stderr)


@pytest.mark.parametrize("name", ["classic", "priority", "1.8.0"])
def test_build_option_accepts_release_or_queue_name(tmp_path: Path, name: str) -> None:
    done = lab(tmp_path, "up", "--build", name)
    assert done.returncode == 1
    assert re.fullmatch(r"lab: etcd .*make lab-build\n", done.stderr)


def test_unknown_release_lists_the_known_ones(tmp_path: Path) -> None:
    done = lab(tmp_path, "up", "--build", "1.5.0")
    assert done.returncode == 2
    assert all(release in done.stderr for release in KUBERAY_RELEASES)


def test_report_without_runs_fails_and_keeps_the_page(tmp_path: Path) -> None:
    document = ROOT / "docs" / "validation" / "lab.md"
    before = document.read_bytes()
    done = lab(tmp_path, "report", "--out", "missing")
    assert done.returncode == 1
    assert re.fullmatch(r"lab: .* missing.*make lab-test\n", done.stderr)
    assert document.read_bytes() == before


def test_build_without_go_fails_in_one_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    done = lab(tmp_path, "build")
    assert done.returncode == 1
    assert re.match("lab: .*go on PATH", done.stderr)
    assert done.stderr.count("\n") == 1
