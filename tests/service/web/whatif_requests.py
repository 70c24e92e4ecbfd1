"""A service for what-if tests, with a recorded load and scripted worker processes."""

import threading
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from queue import SimpleQueue

from flask import Flask

from advisor.analysis.inputs.loading import LoadedInput, load_source
from advisor.analysis.whatif.candidate_settings import make_axes_around, parse_candidate
from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.analysis.whatif.process import ResultMessage, WhatIfTask, WorkerMessage, run
from advisor.analysis.whatif.runner import RunLimits, WhatIfRunner
from advisor.analysis.whatif.scenario import WhatIfSnapshot, encode_snapshot, take_snapshot
from advisor.model.results.whatif import WhatIf
from advisor.service.state.service_state import Service
from advisor.sources.metrics.scraping import Clock
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.service.running_service import NOW, World, make_app
from tests.support import skip_unless_linux

TINY = RunLimits(seconds=120.0, draws=1, draws_around=0, workers=2, qps_values=1)
"""Limits for the fewest possible real simulator runs."""


@cache
def _load_example() -> LoadedInput:
    return load_source(RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker"))


@cache
def make_snapshot(name: str = "one") -> WhatIfSnapshot:
    """Take a what-if snapshot of a real recording."""
    return take_snapshot(name, _load_example())


@cache
def results() -> tuple[WhatIf, WhatIf]:
    """Run a real what-if with four workers instead of one."""
    candidate = parse_candidate({"concurrency": "4"}, make_snapshot().settings)
    around = make_axes_around(make_snapshot().settings, candidate, (None, None), workers=2, qps_values=1)
    messages: list[WorkerMessage] = []
    run(
        WhatIfTask(snapshot=make_snapshot(), candidate=candidate, around=around, draws=1, draws_around=0, seconds=60.0),
        messages.append,
    )
    answer, beside = (message.result for message in messages if isinstance(message, ResultMessage))
    return answer, beside


def children(word: str = "") -> set[int]:
    """Return the ids of child processes whose command line contains ``word``."""
    skip_unless_linux()
    found: set[int] = set()
    for thread in Path("/proc/self/task").iterdir():
        with suppress(OSError):  # the thread has ended
            found.update(map(int, (thread / "children").read_text().split()))
    return {pid for pid in found if word in command(pid)}


def command(process: int) -> str:
    """Return a process's command line, or "" if it has ended."""
    try:
        return Path(f"/proc/{process}/cmdline").read_text()
    except OSError:
        return ""


@dataclass
class ManualClock(Clock):
    """A manually advanced clock whose pauses last only 2 ms."""

    now: float = 1000.0

    def monotonic(self) -> float:
        return self.now

    def pause(self, stop: threading.Event, seconds: float) -> bool:
        return stop.wait(0.002)


@dataclass
class FakeWorker:
    """A fake worker process that sends the messages put into ``words``."""

    task: WhatIfTask
    words: "SimpleQueue[WorkerMessage | None]" = field(default_factory=SimpleQueue)
    is_ended: bool = False

    def read_messages(self) -> Iterator[WorkerMessage]:
        while (word := self.words.get()) is not None:
            yield word

    def end(self) -> None:
        self.is_ended = True
        self.words.put(None)

    def finish(self) -> None:
        """Send a complete result, and end."""
        answer, around = results()
        self.words.put(ResultMessage(result=answer))
        self.words.put(ResultMessage(result=around, is_around=True))
        self.words.put(None)


@dataclass
class WhatIfWorld(World):
    """A store and an application that accept what-if requests."""

    whatifs: WhatIfRunner | None = None

    def watched(self, name: str = "one") -> None:
        """Store an operator's report and its what-if snapshot."""
        self.analysed(name)
        self.store.set_whatif_snapshot(name, NOW - 60.0, encode_snapshot(make_snapshot(name)))

    def app(self) -> Flask:
        service = Service(self.store, lambda: self.targets, lambda: self.now, whatif_runner=self.whatifs)
        return make_app(service, self.access)


def make_fake_runner(
    rules: JobQueueRules, clock: Clock, per_minute: int = 100
) -> tuple[WhatIfRunner, list[FakeWorker]]:
    """Return a runner with fake processes, and those processes in starting order."""
    begun: list[FakeWorker] = []

    def begin(task: WhatIfTask) -> FakeWorker:
        begun.append(FakeWorker(task))
        return begun[-1]

    return WhatIfRunner(rules, TINY, per_minute=per_minute, clock=clock, begin=begin), begun
