"""Replay all recordings and simulated hours under the rules.

``python -m tests.rules.replayed`` writes the results to benchmarks/results/alerts-replay.md.
"""

import gzip
import json
import sys
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any, Final

from fakes.paths import ROOT, shared_recordings
from fakes.prometheus.server import create_tsdb, running
from fakes.prometheus.targets import OPERATOR_TARGET
from fakes.prometheus.tools import Tool
from lab.prometheus_builds import find
from scripts.rules import ALERT_GROUPS, RECORDING_GROUPS
from scripts.rules.rendering import Settings, plain
from scripts.rules.replaying import Firing, Rules, fired
from tests.rules.sidecar_series import with_sidecar
from tests.support import SHARED, run

RECORDED_SCALE: Final = 60.0
"""An hour in a minute: recordings last from 16 s to 2 min, and are scraped every 2 s."""
WORKLOADS: Final = ROOT / "tests" / "rules" / "workloads"
_SIDECAR_SECONDS: Final = {1.0: 60.0, RECORDED_SCALE: 2.0}
_TABLE: Final = ROOT / "benchmarks" / "results" / "alerts-replay.md"

_HEAD: Final = """\
# Alerts replayed on recordings

A real Prometheus evaluated the alerts about causes over recordings of the real operator. These last between 15 s and
two minutes, so all windows and `for` durations were divided by sixty; thresholds are unchanged. Back-off, resyncs and
KubeRay's own timeouts were not shortened, so rare events are missing. The sidecar's metrics were computed from each
recording's log and objects. Alerts are listed in the order in which they fired:

| recording | expected | fires |
| --- | --- | --- |
"""
_BETWEEN: Final = """
The unchanged rules over simulated hours (`tests/rules/workloads`), scraped every 30 s:

| hour | fires |
| --- | --- |
"""


@cache
def _rules(scale: float) -> Rules:
    settings = Settings(scale=scale)
    return Rules.of(plain(RECORDING_GROUPS, settings), plain(ALERT_GROUPS, settings))


def firings(tool: Tool, folder: Path, scale: float, *, sidecar: bool) -> list[Firing]:
    """Return the alerts that fire over a recording, earliest first."""
    setup = json.loads((folder / "setup.json").read_text(encoding="utf-8"))
    with tempfile.TemporaryDirectory(prefix="rules-") as name:
        tsdb = Path(name) / "tsdb"
        texts = [with_sidecar(folder, _SIDECAR_SECONDS[scale]) if sidecar else folder, *_up(folder)]
        create_tsdb(tool, texts, tsdb, target=OPERATOR_TARGET)
        # Blocks have no staleness markers, so a series that ended stays visible for this long.
        lookback = f"--query.lookback-delta={round(60000 / min(scale, 12))}ms"
        with running(tool, tsdb, flags=(lookback,)) as address:
            return fired(address, _rules(scale), setup["start"], setup["end"])


def _up(folder: Path) -> Iterator[list[str]]:
    """Yield the ``up`` series that Prometheus adds, if the recording lacks it."""
    with gzip.open(folder / "metrics.om.gz", "rt", encoding="utf-8") as file:
        lines = file.readlines()
    if not any(line.startswith("up{") for line in lines):
        times = (line.rsplit(" ", 1)[1] for line in lines if line.startswith("process_start_time_seconds"))
        yield [*(f"up 1 {time}" for time in times), "# EOF\n"]


def expected(folder: Path) -> dict[str, Any]:
    """Return a recording's expected verdict, or {} if it has none."""
    found: dict[str, Any] = json.loads((folder / "expected.json").read_text(encoding="utf-8"))
    return found if found.get("primary") else {}


def row(name: str, *cells: str, found: Iterable[Firing]) -> str:
    names = ", ".join(f"`{name}`" for name in dict.fromkeys(firing.alert for firing in found))
    return f"| {' | '.join((f'`{name}`', *cells, names or 'nothing'))} |"


@contextmanager
def simulated(workload: Path) -> Iterator[Path]:
    """Simulate an hour of a workload and yield the recording's folder."""
    with tempfile.TemporaryDirectory(prefix="rules-") as name:
        out = Path(name) / workload.stem
        assert run("simulate", str(workload), "--out", str(out), "--interval", "30s", "--all-series") == 0
        yield out


def has_sidecar(folder: Path) -> bool:
    """Whether the recording has an operator log, which the sidecar needs."""
    return (folder / "operator.log.gz").is_file()


def _lines(tool: Tool, shared: Path) -> Iterator[str]:
    yield _HEAD
    for _, folder in sorted(shared_recordings(shared).items()):
        found = firings(tool, folder, RECORDED_SCALE, sidecar=has_sidecar(folder))
        yield row(folder.name, expected(folder).get("primary", ""), found=found) + "\n"
    yield _BETWEEN
    for workload in sorted(WORKLOADS.glob("*.yaml")):
        with simulated(workload) as folder:
            yield row(workload.stem, found=firings(tool, folder, 1.0, sidecar=True)) + "\n"


if __name__ == "__main__":
    lines = []
    for line in _lines(find("system"), SHARED):
        sys.stderr.write(line)
        lines.append(line)
    _TABLE.write_text("".join(lines), encoding="utf-8")
