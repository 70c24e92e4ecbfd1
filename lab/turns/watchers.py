"""Asks the product's watchers for their requests, during a run or in its replay."""

import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

import httpx

from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from fakes.waiting import HANG_SECONDS
from lab.control_plane import OPERATOR_NAMESPACE
from lab.laboratory import Laboratory
from lab.operator import Operator
from lab.runner import PROGRAM
from lab.shift.infrastructure import OPERATOR_LABEL
from lab.shift.inputs import JsonLines, read_watches
from lab.shift.replayed_sidecar import ReplayedSidecar
from lab.turns.run import BASELINE, IDLE_SECONDS, RESTARTED, WITH_LOG, WITHOUT_LOG, Answer, Run

_START_SECONDS: Final = 120.0


def _ask(watcher: str, url: str, now: float) -> Answer:
    try:
        answer = httpx.get(
            f"{url}/requests?all=true&since={now - IDLE_SECONDS}", trust_env=False, verify=False, timeout=HANG_SECONDS
        )
        return Answer(watcher, now, answer.raise_for_status().json()["requests"])
    except httpx.HTTPError:
        return Answer(watcher, now, None)


class LiveWatchers:
    """Runs the watchers as processes, which end with the lab, and writes their answers to a file."""

    def __init__(self, lab: Laboratory, operator: Operator, answers: Path, baseline: Path | None) -> None:
        self._processes = lab.plane.processes
        self._answers = JsonLines(answers)
        self._urls: dict[str, str] = {}
        names = [WITH_LOG, WITHOUT_LOG, RESTARTED, *([BASELINE] if baseline else [])]
        for name, port in zip(names, free_ports(len(names)), strict=True):
            command = [
                *(*PROGRAM, "sidecar", f"--listen=127.0.0.1:{port}", f"--kubeconfig={lab.plane.kubeconfig}"),
                f"--operator-metrics={operator.metrics}",
                f"--operator-pod={OPERATOR_NAMESPACE}/{'='.join(OPERATOR_LABEL)}",
                *([] if name == WITHOUT_LOG else [f"--log-file={operator.log}"]),
            ]
            environ = {"PYTHONPATH": str(baseline), "PYTHONSAFEPATH": "1"} if name == BASELINE else {}
            log = lab.folder / f"watcher-{name.replace(' ', '-')}.log"
            self._processes.start(Process(name, command, log, environ))
            self._urls[name] = f"http://127.0.0.1:{port}"
        for name in names:
            self._wait_for(name)

    def restart(self) -> None:
        self._processes.do(RESTARTED, "restart")
        self._wait_for(RESTARTED)

    def ask(self, now: float) -> None:
        for name, url in self._urls.items():
            self._answers.append(_ask(name, url, now))

    def _wait_for(self, name: str) -> None:
        def has_listed() -> bool:
            self._processes.get(name).check()
            return _ask(name, self._urls[name], time.time()).requests is not None

        wait_until(f"the watcher {name}", has_listed, _START_SECONDS, pause=1.0)


def replay_watchers(run: Run, inputs: Path) -> Iterator[Answer]:
    """Yield what this version of the product answers when it is fed with the inputs of a run."""
    checkpoints = [now for round_ in run.rounds for now in round_.checkpoints]
    for watcher in (WITH_LOG, WITHOUT_LOG):
        yield from _replay(watcher, inputs, next(read_watches(inputs)).time, checkpoints)
    for round_ in run.rounds:
        yield from _replay(RESTARTED, inputs, round_.restart, round_.checkpoints)


def _replay(watcher: str, inputs: Path, now: float, checkpoints: Sequence[float]) -> Iterator[Answer]:
    with closing(ReplayedSidecar(inputs, start=now, has_log=watcher != WITHOUT_LOG)) as sidecar:
        for checkpoint in checkpoints:
            while now < checkpoint:
                now = min(now + 1.0, checkpoint)
                sidecar.advance(now)
            yield _ask(watcher, sidecar.url, now)
