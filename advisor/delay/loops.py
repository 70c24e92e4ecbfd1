"""The one rule for loops: a corrective step that repeats on one key without progress.

A step has *repeated* if it had to correct the result of its own last round: it deletes the Pod that it has just
created, or an object that it has already deleted. So many Pods that are lost together are one round, however long
their deletion takes. `advisor.reasons.sequences` finds the steps in objects and logs, and what drives them.
"""

import math
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, Generic, NamedTuple, TypeVar

from advisor.delay.steps.owed import OperatorStep
from advisor.model.reason import Loop, ObjectId

_SKEW_SECONDS: Final = 2.0
"""Kubernetes truncates its times to whole seconds, and a watch lags slightly."""
_MIN_CALM_SECONDS: Final = 60.0
_CALM_ROUNDS: Final = 3.0
"""A loop has ended when that many rounds have not come, and it has been calm for a minute."""
_RATE_ROUNDS: Final = 24
_Detail = TypeVar("_Detail")


@dataclass(frozen=True, slots=True)
class Correction:
    """A corrective step as one kind of evidence shows it, and how much of it ordinary life does not have."""

    step: OperatorStep
    action: str  # completes "the operator ..."
    min_rounds: int
    max_pause_seconds: float  # a result that lasts longer was progress
    min_seconds: float = 0.0
    min_count: int = 0
    min_per_second: float = 0.0
    round_seconds: float = 5.0  # steps that are closer together may answer the same event
    silent_seconds: float = 0.0  # for how long the evidence may pause while the loop goes on


class Repeat(NamedTuple):
    """One occurrence of a step, or several at one Unix time."""

    time: float
    step_count: int = 1
    request_count: int = 1
    made_at: float = math.inf  # when what it corrects was created, if that is known


class Run(Generic[_Detail]):
    """The repetitions of one correction without progress, in constant memory; ``evidence`` is the caller's."""

    __slots__ = ("_rounds", "correction", "count", "ended_at", "evidence", "key", "last", "round_count", "since")

    def __init__(self, key: ObjectId, correction: Correction, first: Repeat, evidence: _Detail) -> None:
        self.key, self.correction, self.evidence = key, correction, evidence
        self.since = self.last = first.time
        self.count, self.round_count = first.step_count, 1
        self.ended_at = math.inf  # when its object was deleted
        self._rounds = deque([first], _RATE_ROUNDS)

    def add(self, repeat: Repeat) -> None:
        """Add a later occurrence, unless it corrects something that is older than the run."""
        latest, made_at = self._rounds[-1], repeat.made_at + _SKEW_SECONDS
        is_later = repeat.time >= latest.time + self.correction.round_seconds
        if is_later and made_at >= latest.time:
            self._rounds.append(repeat)
            self.round_count += 1
        elif is_later and made_at < self.since:
            return
        else:
            counts = latest.step_count + repeat.step_count, latest.request_count + repeat.request_count
            self._rounds[-1] = Repeat(latest.time, *counts)
        self.count += repeat.step_count
        self.last = max(self.last, repeat.time)

    @property
    def is_loop(self) -> bool:
        """Whether it has repeated more than ordinary life explains."""
        limits = self.correction
        has_lasted = self.last - self.since >= limits.min_seconds
        needed_count = max(limits.min_count, limits.min_per_second * (self.last - self.since))
        return has_lasted and self.round_count >= limits.min_rounds and self.count >= needed_count

    @property
    def expires(self) -> float:
        """The Unix time at which a loop has ended, unless it repeats."""
        round_seconds = (self._rounds[-1].time - self._rounds[0].time) / max(1, len(self._rounds) - 1)
        calm_seconds = min(self.correction.max_pause_seconds, max(_MIN_CALM_SECONDS, _CALM_ROUNDS * round_seconds))
        return min(self.ended_at, self.last + max(calm_seconds, self.correction.silent_seconds))

    def make_loop(self, driver: str) -> Loop:
        """Return a run that is a loop as a value; the rates leave out its last round, which may not be over."""
        *whole, latest = self._rounds
        seconds = latest.time - whole[0].time
        return Loop(
            **self.key._asdict(),
            step=self.correction.step.value,
            action=self.correction.action,
            count=self.count,
            since=self.since,
            last=self.last,
            per_second=sum(repeat.step_count for repeat in whole) / seconds,
            requests_per_second=sum(repeat.request_count for repeat in whole) / seconds,
            driver=driver,
        )


class LoopFinder(Generic[_Detail]):
    """Follows the corrections of all keys; those of one key and kind have to come in order of time."""

    def __init__(self) -> None:
        self._runs: dict[ObjectId, dict[Correction, Run[_Detail]]] = {}
        self._loops: dict[tuple[ObjectId, Correction], Run[_Detail]] = {}  # the latest, also if it has ended

    def add(self, key: ObjectId, correction: Correction, repeat: Repeat, evidence: _Detail) -> None:
        """Add an occurrence, whose evidence replaces that of the earlier ones."""
        run = self.get_run(key, correction, repeat.time)
        if run is None:
            self._runs.setdefault(key, {})[correction] = Run(key, correction, repeat, evidence)
            return
        run.add(repeat)
        run.evidence = evidence
        if run.is_loop:
            self._loops[key, correction] = run

    def get_run(self, key: ObjectId, correction: Correction, time: float) -> Run[_Detail] | None:
        """Return the run that an occurrence at that time would continue."""
        run = self._runs.get(key, {}).get(correction)
        return run if run is not None and time - run.last <= correction.max_pause_seconds else None

    def note_progress(self, key: ObjectId, *corrections: Correction) -> None:
        """Begin to count again. A loop ends only when it stops: other parts of its object may get on meanwhile."""
        runs = self._runs.get(key, {})
        for correction in corrections:
            if correction in runs and not runs[correction].is_loop:
                del runs[correction]

    def end(self, key: ObjectId, time: float) -> None:
        """End the runs of an object that was deleted; later ones are those of its successor."""
        runs = self._runs.get(key, {})
        for correction in [correction for correction, run in runs.items() if run.last <= time + _SKEW_SECONDS]:
            runs.pop(correction).ended_at = time

    def list_loops(self) -> Iterator[Run[_Detail]]:
        """Yield the latest loop of each key and correction, also if it has ended."""
        return iter(self._loops.values())

    def forget_before(self, time: float) -> None:
        """Drop the runs that nothing after that time can continue."""
        self._loops = {identity: run for identity, run in self._loops.items() if run.expires >= time}
        self._runs = {
            key: runs for key, runs in self._runs.items() if any(self.get_run(key, known, time) for known in runs)
        }
