"""What the advisor gets to see of a run."""

import contextlib
import gzip
import json
import math
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

import httpx

from fakes.processes import LabError, wait_until
from lab.binaries import Toolbox, toolbox
from lab.laboratory import Laboratory
from lab.one_step.loads import Evidence
from lab.operator import Operator
from lab.prometheus import run_prometheus
from lab.runner import PROGRAM

PROMETHEUS_FOLDER: Final = "prometheus"
_SCRAPE_SECONDS: Final = 30
_METRICS: Final = "metrics.om.gz"
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d")
_TIME_SERIES: Final = re.compile(r"\w+_(start_time|last_gc_time|timestamp)_seconds\b")
"""Series whose values are Unix times."""


@contextlib.contextmanager
def record_through_prometheus(lab: Laboratory, release: str, run: Path, operator: Operator) -> Iterator[None]:
    """Let a Prometheus scrape twice before the block and once after it, and add its data to the run."""
    target = {"targets": [operator.metrics.split("/")[2]], "labels": {"namespace": "kuberay"}}
    jobs = [{"job_name": "kuberay-operator", "static_configs": [target]}]
    shutil.rmtree(lab.folder / "prometheus", ignore_errors=True)
    tools = Toolbox({"prometheus": Path(shutil.which("prometheus") or toolbox().path("prometheus"))})
    start, store = time.time(), run_prometheus(lab, tools, jobs, f"{_SCRAPE_SECONDS}s")
    try:
        _wait_for_scrapes(store, 2)
        yield
        _wait_for_scrapes(store, 1)
        time.sleep(1.0)  # the range of a query may end at a whole second
        command = (
            *(*PROGRAM, "record", f"--prometheus={store}", f"--last={math.ceil(time.time() - start)}s"),
            *(f"--version={release}", f"--args={shlex.join(operator.args)}", f"--out={run / PROMETHEUS_FOLDER}"),
        )
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
        if done.returncode:
            raise LabError(f"record ended with {done.returncode}: {done.stderr.strip()}")
    finally:
        lab.plane.processes.stop("prometheus")


def _wait_for_scrapes(store: str, count: int) -> None:
    since = time.time()

    def has_scraped() -> bool:
        try:
            answer = httpx.get(f"{store}/api/v1/query", params={"query": "up[5m]"}, trust_env=False).raise_for_status()
        except httpx.HTTPError:
            return False
        times: list[float] = [at for series in answer.json()["data"]["result"] for at, _ in series["values"]]
        return sum(at > since for at in times) >= count

    wait_until("scrapes of Prometheus", has_scraped, (count + 2) * _SCRAPE_SECONDS, pause=1.0)


def copy_evidence(run: Path, evidence: Evidence, target: Path, start: float, *, has_load: bool = True) -> Path:
    """Copy a run's evidence, moved in time so that it begins at ``start``.

    Without ``has_load``, it is only the metrics from before the load.
    """
    source = run / PROMETHEUS_FOLDER if evidence == "Prometheus" else run
    setup = json.loads((source / "setup.json").read_bytes())
    seconds = round(start - setup["start"])
    until = math.inf if has_load else json.loads((run / "expected.json").read_bytes())["measured"]["load_start"]
    setup |= {"start": setup["start"] + seconds, "end": min(until, setup["end"]) + seconds}
    setup.pop("phases", None)
    target.mkdir(parents=True)
    (target / "setup.json").write_text(json.dumps(setup), encoding="utf-8")
    movers = {_METRICS: lambda line: _move_sample(line, seconds, until)}
    if evidence == "everything" and has_load:
        movers["objects.jsonl.gz"] = lambda line: _move_change(line, seconds)
        movers["operator.log.gz"] = lambda line: _move_dates(line, seconds)
    for name, move in movers.items():
        with gzip.open(source / name, "rt", encoding="utf-8") as lines:
            (target / name).write_bytes(gzip.compress("".join(map(move, lines)).encode(), compresslevel=1))
    return target


def _move_sample(line: str, seconds: int, until: float) -> str:
    if line.startswith("#"):
        return line
    series, value, at = line.rsplit(maxsplit=2)
    if _TIME_SERIES.match(series):
        value = str(float(value) + seconds)
    return f"{series} {value} {float(at) + seconds:.3f}\n" if float(at) <= until else ""


def _move_change(line: str, seconds: int) -> str:
    change = json.loads(_move_dates(line, seconds))
    return json.dumps(change | {"t": change["t"] + seconds}) + "\n"


def _move_dates(line: str, seconds: int) -> str:
    return _DATE.sub(lambda date: (datetime.fromisoformat(date[0]) + timedelta(seconds=seconds)).isoformat(), line)
