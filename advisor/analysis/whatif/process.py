"""Worker process of one what-if run: reads a task from standard input, writes one JSON message per line.

It runs at low priority, so that pages stay responsive, and exits with its parent process.
"""

import gc
import os
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import replace
from typing import Final

import msgspec

from advisor.analysis.engines.base import BoundedEngine
from advisor.analysis.engines.local import LocalEngine
from advisor.analysis.engines.worker import ChildProcess, connect_to_parent
from advisor.analysis.whatif.candidate_settings import CandidateSettings
from advisor.analysis.whatif.forecast import ForecastRequest, forecast_settings
from advisor.analysis.whatif.scenario import WhatIfSnapshot, scenario_from_snapshot
from advisor.errors import AdvisorError
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.results.whatif import WhatIf
from advisor.simulator.forecast import GridAxes

_NICE: Final = 10
_SEED: Final = 1


class WhatIfTask(msgspec.Struct, frozen=True, kw_only=True):
    """Input of one what-if run."""

    snapshot: WhatIfSnapshot
    candidate: CandidateSettings
    around: GridAxes  # other combinations, for the heat map
    draws: int
    draws_around: int
    seconds: float  # no further combination starts after this time
    objective: Objective = Objective()
    policy: Policy = Policy()


class ProgressMessage(msgspec.Struct, frozen=True, kw_only=True, tag="step"):
    """The current step."""

    text: str


class ResultMessage(msgspec.Struct, frozen=True, kw_only=True, tag="found"):
    """Forecasts of current and candidate settings, or of the surrounding combinations."""

    result: WhatIf
    is_around: bool = False


class FailureMessage(msgspec.Struct, frozen=True, kw_only=True, tag="failed"):
    """The reason why there is no result."""

    error: str


WorkerMessage = ProgressMessage | ResultMessage | FailureMessage
_TASK: Final = msgspec.json.Decoder(WhatIfTask)
_MESSAGE: Final[msgspec.json.Decoder[WorkerMessage]] = msgspec.json.Decoder(WorkerMessage)


def main() -> None:
    """Run the task from standard input; entry point of the worker process."""
    requests, answers = connect_to_parent()
    os.nice(_NICE)
    # Most objects of a simulation live until it ends, so collecting more often only visits them again.
    gc.freeze()

    def report(message: WorkerMessage) -> None:
        answers.write(msgspec.json.encode(message) + b"\n")
        answers.flush()

    line = requests.readline()
    if line.endswith(b"\n"):  # a parent that is stopped may leave half a task
        run(_TASK.decode(line), report)


def run(task: WhatIfTask, report: Callable[[WorkerMessage], None], clock: Callable[[], float] = time.monotonic) -> None:
    """Run a task and report its progress and results."""
    end = clock() + task.seconds
    engine, goal = LocalEngine(1), (task.policy.wait_target_seconds, task.objective, task.policy)

    def progress(text: str) -> None:
        report(ProgressMessage(text=text))

    try:
        scenario = scenario_from_snapshot(task.snapshot, progress)
        request = ForecastRequest(task.candidate.axes(), task.draws, _SEED, *goal)
        report(ResultMessage(result=forecast_settings(scenario, request, engine, lambda _: progress("your values"))))
        request = ForecastRequest(task.around, task.draws_around, _SEED, *goal)
        bounded = BoundedEngine(engine, lambda: clock() >= end)
        scenario = replace(scenario, leading=None)  # the map shows only queue waits
        around = forecast_settings(scenario, request, bounded, lambda _: progress("other values, for comparison"))
        report(ResultMessage(result=around, is_around=True))
    except (AdvisorError, ValueError) as error:
        report(FailureMessage(error=str(error)))


class WorkerProcess(ChildProcess):
    """The worker process of one task; raises OSError if it cannot be started."""

    def __init__(self, task: WhatIfTask) -> None:
        super().__init__(__name__)
        self._task = task

    def read_messages(self) -> Iterator[WorkerMessage]:
        """Yield the messages until the process has ended, then clean it up."""
        # A killed process may leave half a message; the complete ones have been yielded.
        with closing(self), suppress(OSError, msgspec.MsgspecError):
            self.send(msgspec.json.encode(self._task) + b"\n")
            yield from map(_MESSAGE.decode, self.answers)
