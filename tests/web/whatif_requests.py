"""A service for what-if tests, with a recorded load and scripted worker processes."""

import threading
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from queue import SimpleQueue

from flask import Flask

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.whatif.candidate_settings import make_axes_around, parse_candidate
from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.analysis.whatif.process import ResultMessage, WhatIfTask, WorkerMessage, run
from advisor.analysis.whatif.runner import RunLimits, WhatIfRunner
from advisor.analysis.whatif.scenario import WhatIfSnapshot, encode_snapshot, take_snapshot
from advisor.model.results.whatif import WhatIf
from advisor.service.server import create_app
from advisor.service.state.service_state import Service
from advisor.sources.metrics.scraping import Clock
from advisor.sources.recordings.recording import RecordingSource
from tests.support import ROOT, skip_unless_linux
from tests.web.running_service import NOW, World

TINY = RunLimits(seconds=120.0, draws=1, draws_around=0, workers=2, qps_values=1)
"""Real runs of the twin, as few as there can be."""


@cache
def basis(name: str = "one") -> WhatIfSnapshot:
    """What an analysis of a real recording takes down."""
    return take_snapshot(name, load_source(RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker")))


@cache
def results() -> tuple[WhatIf, WhatIf]:
    """What a real question comes to: four workers in place of one."""
    asked = parse_candidate({"concurrency": "4"}, basis().settings)
    around = make_axes_around(basis().settings, asked, (None, None), workers=2, qps_values=1)
    told: list[WorkerMessage] = []
    run(
        WhatIfTask(snapshot=basis(), candidate=asked, around=around, draws=1, draws_around=0, seconds=60.0), told.append
    )
    answer, beside = (message.result for message in told if isinstance(message, ResultMessage))
    return answer, beside


def children(word: str = "") -> set[int]:
    """Processes that this one has started and that are not gone, those with a word in their command line."""
    skip_unless_linux()
    found: set[int] = set()
    for thread in Path("/proc/self/task").iterdir():
        with suppress(OSError):  # the thread has ended
            found.update(map(int, (thread / "children").read_text().split()))
    return {pid for pid in found if word in command(pid)}


def command(process: int) -> str:
    """The command line of a process; "" where it has ended."""
    try:
        return Path(f"/proc/{process}/cmdline").read_text()
    except OSError:
        return ""


@dataclass
class Clocked(Clock):
    """A clock that goes when a test says so; whoever waits looks at it often."""

    now: float = 1000.0

    def monotonic(self) -> float:
        """The test's time."""
        return self.now

    def pause(self, stop: threading.Event, seconds: float) -> bool:
        """Look again soon."""
        return stop.wait(0.002)


@dataclass
class Played:
    """A process that tells what a test has it tell."""

    task: WhatIfTask
    words: "SimpleQueue[WorkerMessage | None]" = field(default_factory=SimpleQueue)
    is_ended: bool = False

    def read_messages(self) -> Iterator[WorkerMessage]:
        """What the test says, until it is ended."""
        while (word := self.words.get()) is not None:
            yield word

    def end(self) -> None:
        """End it."""
        self.is_ended = True
        self.words.put(None)

    def finish(self) -> None:
        """Tell a whole result, and end."""
        answer, around = results()
        self.words.put(ResultMessage(result=answer))
        self.words.put(ResultMessage(result=around, is_around=True))
        self.words.put(None)


@dataclass
class Asking(World):
    """A store and an application that what-ifs may be asked of."""

    whatifs: WhatIfRunner | None = None

    def watched(self, name: str = "one") -> None:
        """Keep a report of an operator and what a what-if can rest on."""
        self.analysed(name)
        self.store.set_whatif_snapshot(name, NOW - 60.0, encode_snapshot(basis(name)))

    def app(self) -> Flask:
        """The application before the store."""
        service = Service(self.store, lambda: self.targets, lambda: self.now, whatif_runner=self.whatifs)
        return create_app(service, self.access)


def played(rules: JobQueueRules, clock: Clock, per_minute: int = 100) -> tuple[WhatIfRunner, list[Played]]:
    """What-ifs whose processes a test plays, in the order in which they began."""
    begun: list[Played] = []

    def begin(task: WhatIfTask) -> Played:
        begun.append(Played(task))
        return begun[-1]

    return WhatIfRunner(rules, TINY, per_minute=per_minute, clock=clock, begin=begin), begun
