"""The watcher's figures by priority, beside a trace of the queue in a real KubeRay 1.8.0 with ten workers.

The 80 s begin with a restart, which puts 15 RayServices and the running RayJobs at priority -100. New jobs then arrive
at priority 0. The lines of the RayCluster controller were removed, so it stands for a controller without a log.
"""

import json
from contextlib import closing
from pathlib import Path

import pytest

from fakes.paths import ROOT
from lab.shift.priorities import read_trace, read_watcher, thin_inputs
from lab.shift.replayed_sidecar import ReplayedSidecar

SHIFT = ROOT / "tests" / "data" / "priorities"
TIMES = json.loads((SHIFT / "shift.json").read_text(encoding="utf-8"))
START, END = TIMES["start"], TIMES["end"]


@pytest.mark.long_except("5")
@pytest.mark.parametrize("scrape_seconds", [5, 15])
def test_figures_from_the_standard_output_match_the_trace(tmp_path: Path, scrape_seconds: int) -> None:
    thin_inputs(SHIFT / "inputs", tmp_path, is_sampled=True, scrape_seconds=scrape_seconds)
    with closing(ReplayedSidecar(tmp_path)) as watcher:
        seen = read_watcher(watcher, START, END)
    true = read_trace(SHIFT, START, END)

    for row in [("rayservice", "-100"), ("rayjob", "-100"), ("rayjob", "0")]:
        assert seen[row].reconciles == pytest.approx(true[row].reconciles, rel=0.1)
        assert seen[row].mean_wait_seconds == pytest.approx(true[row].mean_wait_seconds, rel=0.25, abs=0.05)
        assert seen[row].active_workers == pytest.approx(true[row].active_workers, rel=0.25, abs=0.03)
    unlogged_seconds = true["raycluster", "0"].busy_seconds + true["raycluster", "-100"].busy_seconds
    assert seen["raycluster", "unknown"].busy_seconds == pytest.approx(unlogged_seconds, rel=0.1)


@pytest.mark.long
def test_watcher_that_has_missed_the_restart_finds_the_low_priority() -> None:
    with closing(ReplayedSidecar(SHIFT / "inputs", start=START + 25)) as watcher:
        watcher.advance(START + 25)
        seen = read_watcher(watcher, START + 40, END)
    true = read_trace(SHIFT, START + 40, END)
    assert seen["rayservice", "-100"].reconciles == pytest.approx(true["rayservice", "-100"].reconciles, rel=0.1)
