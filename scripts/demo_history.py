"""Writes the demo's stored history: the real service watches the demo's operators in virtual time."""

import lzma
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Final

import msgspec

from advisor.cli.serving.demo_history import HISTORY_NAME, STORED_START, Step, StoredResult
from advisor.cli.serving.live_demo import INTERVALS, OPENING_SECONDS, STORY, DemoService
from advisor.cli.serving.past_service import FixedClock, make_operator_spec, record_analysis
from advisor.service.demo.demo_operator import DemoOperator, replay_history
from advisor.service.demo.story import MAIN
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.state.history import SampleHistory
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.recordings.sidecar import RecentRequests
from fakes.paths import ROOT

_END_SECONDS: Final = OPENING_SECONDS + 180.0
"""The demo opens up to a minute later than `OPENING_SECONDS`. Its operators then have two minutes to catch up."""


@dataclass(frozen=True, kw_only=True)
class _NotingTarget(OperatorTarget):
    """An operator whose requests and analyses are noted in a step."""

    step: Step

    def read_requests(self, since: float) -> RecentRequests | None:
        requests = super().read_requests(since)
        self.step.requests = self.step.requests or requests  # a second reading at the same time adds nothing
        return requests

    def run_task(self, task: AnalysisTask, stop: threading.Event) -> AnalysisResult:
        result = super().run_task(task, stop)
        stored = StoredResult(
            report=result.report,
            objects=result.objects if task.with_snapshot else None,
            installation=result.installation._replace(profile=None),  # the report names the profile
            snapshot=(result.snapshot or b"").decode(),
            missing=result.missing,
            standing=result.standing,
        )
        if task.is_quick:
            self.step.quick = stored
        else:
            self.step.regular = stored
        return result


class HistoryWriter:
    """Replays the demo from a Unix time on, and calls `on_report` with an operator's name after each analysis."""

    def __init__(
        self, start: float, flags: Mapping[str, object], on_report: Callable[[str], None] = lambda _operator: None
    ) -> None:
        self._clock = FixedClock(start)
        self._start = start
        self._on_report = on_report
        self._steps: list[Step] = []
        self.demo = DemoService(start, self._clock, {**flags, "listen.port": 0})

    def replay(self, seconds: float) -> None:
        """Replay one operator after the other up to a time of the story."""
        for operator, start in self.demo.starts.items():
            replay_history(operator, self, INTERVALS, start, self._start + seconds)

    def encode(self) -> bytes:
        """Return the file for what has been replayed."""
        steps = sorted(self._steps, key=lambda step: step.time)
        lines = msgspec.json.Encoder().encode_lines(steps)
        for name, address in self.demo.name_addresses().items():
            lines = lines.replace(address.encode(), name.encode())
        return lzma.compress(lines)

    def keep(self, operator: DemoOperator, time: float, exposition: Exposition | None) -> None:
        """Store one scrape, or pass it to the operator's sidecar."""
        self._clock.time = time
        if operator.sidecar is not None:
            operator.sidecar.read(time, exposition)
        elif exposition is not None:
            self._add_step(operator, time, exposition)

    def analyse(self, operator: DemoOperator, time: float) -> None:
        """Analyse an operator as of its last scrape."""
        if operator.sidecar is not None:
            self._add_step(operator, time, operator.sidecar.scrape())
        context = self.demo.make_context(time)
        # No visitor sees an early report as the last one. So only some are needed, and without snapshot and objects.
        if self.demo.seconds < OPENING_SECONDS - INTERVALS.analysis_seconds:
            if not _is_needed(operator):
                return
            context = replace(context, snapshots=None, objects=None)
        history = operator.sidecar or SampleHistory(self.demo.advisor.store)
        target = _NotingTarget(make_operator_spec(operator, INTERVALS), context, history, step=self._steps[-1])
        self.demo.advisor.recorder.read(target, threading.Event())
        record_analysis(self.demo.advisor.recorder, target)
        self._on_report(operator.name)

    def _add_step(self, operator: DemoOperator, time: float, exposition: Exposition) -> None:
        self.demo.advisor.store.add_samples(operator.name, time, exposition.samples)
        self._steps.append(Step(operator.name, time, exposition.samples))


def _is_needed(operator: DemoOperator) -> bool:
    """Whether to keep an early analysis, which adds to the demo's start: those of the story, or else one a minute."""
    if operator.name == MAIN:
        return STORY.is_decisive(operator.seconds, INTERVALS.analysis_seconds)
    return operator.seconds % 60.0 < INTERVALS.analysis_seconds


def main() -> None:
    """Write the history into the package."""
    writer = HistoryWriter(float(STORED_START), {})
    try:
        writer.replay(_END_SECONDS)
        (ROOT / "advisor" / "service" / "demo" / HISTORY_NAME).write_bytes(writer.encode())
    finally:
        writer.demo.end()


if __name__ == "__main__":
    main()
