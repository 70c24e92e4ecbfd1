import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from fakes.paths import ROOT
from lab.__main__ import main
from lab.binaries import KUBERAY_RELEASES, MODULES
from lab.scenario import load_scenario, names

Lab = Callable[..., Result]


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    """Run the lab's command line in this process, with an empty build cache."""
    monkeypatch.setenv("KUBERAY_LAB_CACHE", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    handler = signal.getsignal(signal.SIGTERM)
    yield lambda *args: CliRunner().invoke(main, args, catch_exceptions=False)
    signal.signal(signal.SIGTERM, handler)


@pytest.mark.long
def test_scenarios_are_listed(lab: Lab) -> None:
    done = lab("list")
    assert (done.exit_code, done.stderr) == (0, "")
    lines = [line.split(maxsplit=1) for line in done.stdout.splitlines()]
    assert lines == [[name, load_scenario(name).description] for name in names()]


def test_smoke_run_is_skipped_if_lab_is_not_built(lab: Lab, tmp_path: Path) -> None:
    done = lab("smoke")
    assert (done.exit_code, done.stderr) == (0, "")
    assert done.stdout.startswith("lab: left out, ")
    assert done.stdout.endswith(" not built; make lab-build builds everything\n")
    needed = {"faultproxy", "operator-1.6.1", "operator-1.7.0", "operator-1.8.0", "etcd", "kwok", "kube-apiserver"}
    words = {word.strip(",") for word in done.stdout.split()}
    assert needed <= words
    assert {"gatekeeper", "helm", "kueue", "prometheus", "promtool"} & words == set()
    assert list(tmp_path.iterdir()) == []


def test_optional_programs_have_their_own_modules() -> None:
    extra = [set(module.programs) for module in MODULES if module.name in ("helm", "prometheus")]
    assert set.union(*extra) == {"helm", "prometheus", "promtool"}


def test_unknown_scenario_fails_before_any_run(lab: Lab) -> None:
    done = lab("run", "smoke", "nosuch")
    assert done.exit_code == 1
    assert done.stdout == ""
    assert re.fullmatch(f"lab: .*nosuch.*: {re.escape(', '.join(names()))}\n", done.stderr)


@pytest.mark.parametrize("name", ["classic", "priority", "1.8.0"])
@pytest.mark.long
def test_build_option_accepts_release_or_queue_name(lab: Lab, name: str) -> None:
    done = lab("up", "--build", name)
    assert done.exit_code == 1
    assert re.fullmatch(r"lab: etcd .*make lab-build\n", done.stderr)


def test_unknown_release_lists_the_known_ones(lab: Lab) -> None:
    done = lab("up", "--build", "1.5.0")
    assert done.exit_code == 2
    assert all(release in done.stderr for release in KUBERAY_RELEASES)


def test_report_without_runs_fails_and_keeps_the_page(lab: Lab) -> None:
    document = ROOT / "lab" / "trials.md"
    before = document.read_bytes()
    done = lab("report", "--out", "missing")
    assert done.exit_code == 1
    assert re.fullmatch(r"lab: .* missing.*make lab-test\n", done.stderr)
    assert document.read_bytes() == before


@pytest.mark.long
def test_build_without_go_fails_in_one_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("KUBERAY_LAB_CACHE", str(tmp_path))
    command = [sys.executable, "-m", "lab", "build"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert re.match("lab: .*go on PATH", done.stderr)
    assert done.stderr.count("\n") == 1
