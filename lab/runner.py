"""Run one scenario on an empty cluster, and record it with the product's ``record``."""

import contextlib
import gzip
import json
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import msgspec

from fakes.processes import LabError, wait_until
from lab.admission import limit_admission
from lab.binaries import versions
from lab.laboratory import Laboratory
from lab.load import make_existing, take_step
from lab.measured import measure
from lab.object_log import ObjectLog
from lab.operator import Operator
from lab.scenario import Faults, OperatorSettings, Scenario
from lab.side_effects import SideEffects, watch_side_effects

PROGRAM: Final = (sys.executable, "-c", "from advisor.cli import main; main()")
_MAX_RECORD_SECONDS: Final = 3600
Watch = Callable[[Operator], contextlib.AbstractContextManager[object]]
"""Observes the operator for as long as it is recorded."""


@dataclass(slots=True)
class _Phases:
    """Named phases of a run; each ends when the next starts."""

    started: list[tuple[str, float]] = field(default_factory=list)

    def begin(self, name: str) -> float:
        now = time.time()
        self.started.append((name, now))
        return now

    def spans(self, end: float) -> list[dict[str, Any]]:
        ends = [start for _, start in self.started[1:]] + [end]
        return [
            {"name": name, "start": round(start, 3), "end": round(till, 3)}
            for (name, start), till in zip(self.started, ends, strict=True)
        ]


def run_scenario(
    lab: Laboratory, scenario: Scenario, out: Path, watch: Watch = contextlib.nullcontext
) -> dict[str, Any]:
    """Record a scenario in ``out``, with measured figures and the expected verdict.

    Returns:
        The measured figures.

    Raises:
        LabError: a part of the lab fails.
        ScenarioError: this machine cannot run it.
    """
    if out.exists():
        shutil.rmtree(out)
    lab.cluster.wipe()
    try:
        with _paused(lab, scenario):
            return _run(lab, scenario, out, watch)
    finally:
        # The next scenario needs a proxy without faults, whatever else fails.
        with contextlib.ExitStack() as afterwards:
            afterwards.callback(lab.plane.set_faults, Faults())
            lab.stop_operators()


@contextlib.contextmanager
def _paused(lab: Laboratory, scenario: Scenario) -> Iterator[None]:
    for part in scenario.paused:
        lab.plane.processes.do(part, "pause")
    try:
        yield
    finally:
        for part in scenario.paused:
            lab.plane.processes.do(part, "resume")


def _run(lab: Laboratory, scenario: Scenario, out: Path, watch: Watch) -> dict[str, Any]:
    if scenario.existing is not None:
        quick = OperatorSettings(release=scenario.operator.release, concurrency=16, qps=-1.0, burst=1)
        lab.start_operator(quick)
        make_existing(lab, scenario.existing)
        lab.stop_operators()
    lab.plane.set_faults(scenario.faults)
    operator = lab.start_operator(scenario.operator)
    phases = _Phases()
    with (
        limit_admission(lab.cluster, scenario.webhook, scenario.priority_level),
        watch(operator),
        watch_side_effects(lab.plane, scenario.bystander_every_seconds) as effects,
        _recorded(lab, scenario, operator, out),
    ):
        phases.begin("before")
        time.sleep(scenario.before_seconds)
        load_start = phases.begin("load")
        for step in scenario.load:
            take_step(lab, step)
        phases.begin("after")
        time.sleep(scenario.after_seconds)
    return _complete(lab, scenario, phases, load_start, effects, out)


@contextlib.contextmanager
def _recorded(lab: Laboratory, scenario: Scenario, operator: Operator, out: Path) -> Iterator[None]:
    """Run ``record`` and log object changes inside the block."""
    objects_path = lab.folder / "objects.jsonl"
    objects = ObjectLog(lab.cluster, objects_path)
    command = [
        *(*PROGRAM, "record", "--out", str(out)),
        *("--scrape", operator.metrics, "--scrape", lab.container_address()),
        *("--interval", f"{scenario.interval_seconds:g}s", "--for", f"{_MAX_RECORD_SECONDS}s"),
        *("--log", str(operator.log), "--objects", str(objects_path)),
        *("--version", scenario.operator.release, "--args", shlex.join(operator.args)),
    ]
    recorder = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def has_begun() -> bool:
        if recorder.poll() is not None:
            _check_end(recorder)
        return (out / "setup.json").is_file()

    try:
        wait_until("the recorder", has_begun, 30.0, pause=0.05)
        yield
        recorder.send_signal(signal.SIGINT)
        _check_end(recorder)
    finally:
        objects.stop()
        recorder.kill()
        recorder.communicate()


def _check_end(recorder: subprocess.Popen[str]) -> None:
    output, _ = recorder.communicate(timeout=120.0)
    if recorder.returncode:
        raise LabError(f"record ended with {recorder.returncode}: {output.strip()}")


def _complete(
    lab: Laboratory, scenario: Scenario, phases: _Phases, load_start: float, effects: SideEffects, out: Path
) -> dict[str, Any]:
    """Add the verbose log, scenario details and expected results to the recording."""
    setup = json.loads((out / "setup.json").read_text(encoding="utf-8"))
    measured = measure(out, load_start, setup["end"]) | {"side_effects": msgspec.to_builtins(effects)}
    if scenario.operator.log_level is not None:
        output_log = lab.plane.processes.get("operator").log
        with output_log.open("rb") as source, gzip.open(out / "operator.stdout.log.gz", "wb") as target:
            shutil.copyfileobj(source, target)
    setup |= {
        "operator": "kuberay",
        "control_plane": ", ".join(f"{name} {version}" for name, version in versions()),
        "description": scenario.description,
        "injected": scenario.injected,
        "phases": phases.spans(setup["end"]),
    }
    expected = {} if scenario.expected is None else msgspec.to_builtins(scenario.expected)
    _write(out / "setup.json", setup)
    _write(out / "expected.json", {"measured": measured, **expected})
    return measured


def _write(path: Path, content: dict[str, Any]) -> None:
    path.write_text(json.dumps(content, indent=1) + "\n", encoding="utf-8")
