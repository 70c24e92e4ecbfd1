"""The compiled wheel gives the same bytes as the plain one.

Only ``make compiled-test`` collects this file, with the compiled wheel on PYTHONPATH and the plain one installed.
"""

import subprocess
import sys
from pathlib import Path

import pytest

from advisor import __version__
from advisor.simulator import simulation
from fakes.paths import ROOT

EXAMPLES = ROOT / "advisor" / "examples"
# The manual's example, which has every key.
WORKLOAD = (ROOT / "advisor/examples/workload-with-every-key.yaml").read_text()
CLASSIC = WORKLOAD.replace("queue: priority", "queue: classic").replace(", networkpolicy, raycluster-mtls", "")


def run_both(folder: Path, *args: str | Path) -> list[dict[str, bytes]]:
    """Return a command's output and files: plain wheel first, then compiled."""
    results = []
    for name, flags in (("plain", ["-I"]), ("compiled", [])):
        (work_dir := folder / name).mkdir()
        command = [sys.executable, *flags, "-c", "from advisor.cli import main; main()", *args]
        stdout = subprocess.check_output(command, cwd=work_dir)
        results.append({"printed": stdout} | {path.name: path.read_bytes() for path in work_dir.glob("out/*")})
    return results


def test_version_says_whether_build_is_compiled(tmp_path: Path) -> None:
    assert simulation.__file__.endswith(".so")
    line = f"kuberay-advisor, version {__version__}"
    assert [result["printed"].decode() for result in run_both(tmp_path, "--version")] == [
        f"{line}\n",
        f"{line} (compiled)\n",
    ]


@pytest.mark.parametrize("text", [WORKLOAD, CLASSIC], ids=["priority", "classic"])
def test_recordings_are_equal(tmp_path: Path, text: str) -> None:
    workload = tmp_path / "workload.yaml"
    workload.write_text(text)
    plain, compiled = run_both(tmp_path, "simulate", workload, "--all-series", "--out", "out")
    assert "metrics.om.gz" in plain
    assert compiled == plain


def test_calibration_and_forecasts_are_equal(tmp_path: Path) -> None:
    grid = ("--concurrency", "2,8", "--qps", "10,off", "--output", "json")
    plain, compiled = run_both(tmp_path, "whatif", "--recording", EXAMPLES / "saturated-one-worker", *grid)
    assert b"queue_wait_seconds_mean" in plain["printed"]
    assert compiled == plain
