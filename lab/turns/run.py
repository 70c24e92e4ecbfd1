"""What a run of the trial leaves in its folder, beside the raw inputs."""

from pathlib import Path
from typing import Any, Final, Literal

import msgspec

Hold = Literal["stopped", "saturated", "outage"]
"""How the operator is held up: it is killed, other objects occupy all its workers, or all its writes get 500."""
IDLE_SECONDS: Final = 30.0
"""The end of each round, in which the operator has caught up."""
WITH_LOG: Final = "with a log"
WITHOUT_LOG: Final = "without a log"
RESTARTED: Final = "restarted"
BASELINE: Final = "baseline"
"""The watchers. The restarted one starts anew after each round's actions; the baseline is an earlier release."""
LIVE: Final = "live.jsonl"
_RUN: Final = "run.json"


class Round(msgspec.Struct, frozen=True):
    """The Unix times of one round; the watchers are asked at the last three."""

    hold: Hold
    restart: float
    held: float
    recovering: float
    """Just after the hold, when the operator waits for its lease, its workers or a back-off."""
    caught_up: float

    @property
    def checkpoints(self) -> tuple[float, float, float]:
        return self.held, self.recovering, self.caught_up


class Run(msgspec.Struct):
    """What the driver did."""

    seed: int
    release: str
    cases: dict[str, str]
    """Descriptions by name."""
    rounds: list[Round] = []
    problems: list[str] = []
    """Actions that the API server refused, and gaps in the inputs."""

    def write(self, folder: Path) -> None:
        (folder / _RUN).write_bytes(msgspec.json.format(msgspec.json.encode(self), indent=1) + b"\n")


class Answer(msgspec.Struct, frozen=True):
    """The open and recent requests that a watcher listed at a checkpoint; None if it gave no list."""

    watcher: str
    time: float
    requests: list[dict[str, Any]] | None


def read_run(folder: Path) -> Run:
    return msgspec.json.decode((folder / _RUN).read_bytes(), type=Run)
