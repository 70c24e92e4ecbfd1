"""Example fleets of facts files, and engines that run in this process."""

from collections.abc import Callable, Generator, Iterator, Sequence
from pathlib import Path
from typing import Final, TypeVar

from advisor.analysis import Options
from advisor.analysis.engines.base import OnFinished, TaskOutcome, equal_weight, ignore_finished, run_task
from advisor.analysis.fleet import FleetPlan
from advisor.sources.fleet_file import FleetEntry

_Task = TypeVar("_Task")
_Result = TypeVar("_Result")

SATURATED: Final = """
operator: {version: "1.7.0"}
controllers:
  raycluster: {max_concurrent_reconciles: 1, utilisation: 1, depth_mean: 25, queue_wait_seconds_mean: 6,
    reconciles_per_second: 4, reconcile_seconds_mean: 0.25, distinct_keys: 100, hottest_key_share: 0.02}
client: {qps: 100, burst: 200, limiter_wait_seconds_mean: 0, request_seconds_mean: 0.02}
"""
SLOWER: Final = SATURATED.replace("depth_mean: 25", "depth_mean: 99").replace("_mean: 6", "_mean: 24")
CALM: Final = """
operator: {version: "1.7.0"}
controllers:
  raycluster: {max_concurrent_reconciles: 4, utilisation: 0.1, depth_mean: 0, queue_wait_seconds_mean: 0.01,
    reconciles_per_second: 1, reconcile_seconds_mean: 0.1, error_ratio: 0}
client: {qps: -1, request_seconds_mean: 0.02}
"""


def facts(folder: Path, name: str, text: str) -> FleetEntry:
    """Write a facts file and return its fleet entry."""
    path = folder / f"{name}.facts.yaml"
    path.write_text(text, encoding="utf-8")
    return FleetEntry(name=name, facts=str(path))


def make_fleet(folder: Path) -> tuple[FleetEntry, ...]:
    """Return four entries: healthy, saturated, missing file, and more saturated."""
    return (
        facts(folder, "calm", CALM),
        facts(folder, "needy", SATURATED),
        FleetEntry(name="gone", facts=str(folder / "gone.yaml")),
        facts(folder, "needier", SLOWER),
    )


def make_fleet_plan(entries: Sequence[FleetEntry], folder: Path, **other: object) -> FleetPlan:
    return FleetPlan(entries, folder, **{"options": Options(), **other})


class InlineEngine:
    """An engine that runs tasks sequentially in this process.

    Args:
        after: number of tasks before a simulated Ctrl-C.
        between: called before each task.
    """

    def __init__(self, after: int | None = None, between: Callable[[], None] = lambda: None) -> None:
        self.after = after
        self.between = between
        self.tasks: list[object] = []
        self.seconds: list[float] = []

    def run(
        self,
        function: Callable[[_Task], _Result],
        tasks: Sequence[_Task],
        tell: OnFinished = ignore_finished,
        *,
        weigh: Callable[[_Task], float] = equal_weight,
    ) -> Iterator[tuple[int, _Result]]:
        """Fleet analysis uses only ``attempt``."""
        raise NotImplementedError

    def attempt(
        self, function: Callable[[_Task], _Result], tasks: Sequence[_Task], seconds: Sequence[float]
    ) -> Generator[tuple[int, TaskOutcome[_Result]]]:
        """Run the tasks in reverse order."""
        self.tasks = list(tasks)
        self.seconds = list(seconds)
        for count, place in enumerate(reversed(range(len(tasks)))):
            if count == self.after:
                raise KeyboardInterrupt
            self.between()
            yield place, run_task(function, tasks[place])
