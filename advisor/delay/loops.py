"""Decides when the operator is in a loop: it corrects the same object again and again, without making progress.

A *correction* is an operator step that puts something right, such as replacing a failed Pod. Its occurrences on one
object form a *run*, and a run consists of *rounds*. A new round begins only if the operator has to correct the result
of its own last round: it deletes the Pod that it has just created, or an object that it has already deleted. A run is a
*loop* once it reaches all the minimums of its `Correction`, such as a number of rounds. If the age of the corrected
object is unknown, only the time separates the rounds (see `Run.add`).

Suppose that a correction needs three rounds and allows pauses of 300 s. The operator deletes a failed worker Pod at
0 s, its replacement at 40 s, and the next replacement at 80 s. That is a loop. If nothing follows, the loop ends when
`_CALM_ROUNDS` more rounds of 40 s have failed to come:

>>> correction = Correction(OperatorStep.DELETE_FAILED_PODS, "replaces a Pod", min_rounds=3, max_pause_seconds=300.0)
>>> run = Run(ObjectId("RayCluster", "team", "train"), correction, Repeat(0.0), evidence=None)
>>> run.add(Repeat(40.0, made_at=1.0))
>>> run.add(Repeat(80.0, made_at=41.0))
>>> run.is_loop, run.expires
(True, 200.0)

In contrast, 50 old Pods that are lost together make only one round, however long their deletion takes. Workers that are
preempted after they got ready, scale-downs and the retries of a RayJob are no loop either.

`advisor.reasons.sequences` finds the corrections in object changes and logs, and finds out what drives them.
"""

import math
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, Generic, NamedTuple, TypeVar

from advisor.delay.steps.owed import OperatorStep
from advisor.model.reason import Loop, ObjectId

_SKEW_SECONDS: Final = 2.0
"""The tolerance when the times of two sources are compared. Kubernetes cuts its timestamps to whole seconds, and a
watch lags slightly."""
_MIN_CALM_SECONDS: Final = 60.0
"""However fast a loop is, it has ended only after this long without a repetition, unless its `Correction` sets a
shorter longest pause or its object is deleted. See `Run.expires`."""
_CALM_ROUNDS: Final = 3.0
"""A slow loop has ended when this many rounds have failed to come, at its average pace. The time is at least
`_MIN_CALM_SECONDS`, and the loop's `Correction` can shorten or extend it. See `Run.expires`."""
_MAX_KEPT_ROUNDS: Final = 24
"""A run keeps only this many of its latest rounds, and its rates are measured over those rounds. `Run.count` and
`Run.round_count` still include the earlier rounds."""
_Evidence = TypeVar("_Evidence")


@dataclass(frozen=True, slots=True)
class Correction:
    """One kind of corrective step, with the limits from which its repetition on one object counts as a loop.

    The same step can have several `Correction` values, because logs, Events and watches need different limits.

    Attributes:
        step: the operator step that repeats.
        action: the step in words, which complete "the operator ...", such as "replaces its head Pod".
        min_rounds: a loop has at least this many rounds.
        max_pause_seconds: after a longer pause, the last correction counts as a success, and counting begins again.
        min_seconds: a loop lasts at least this long.
        min_count: a loop has at least this many occurrences in all its rounds together.
        min_per_second: a loop has at least this many occurrences a second, on average.
        round_seconds: occurrences within this time of a round's begin belong to that round, since they may all answer
            the same event.
        silent_seconds: for this long the evidence may show nothing although the loop goes on. Kubernetes, for example,
            holds back an Event that repeats.
    """

    step: OperatorStep
    action: str
    min_rounds: int
    max_pause_seconds: float
    min_seconds: float = 0.0
    min_count: int = 0
    min_per_second: float = 0.0
    round_seconds: float = 5.0
    silent_seconds: float = 0.0


class Repeat(NamedTuple):
    """One occurrence of a corrective step, or several occurrences at the same time.

    Attributes:
        time: the Unix time of the occurrences.
        step_count: the number of occurrences.
        request_count: the number of API requests that they cost.
        made_at: when the corrected object, such as the deleted Pod, was created; infinite if that is not known.
    """

    time: float
    step_count: int = 1
    request_count: int = 1
    made_at: float = math.inf


class Run(Generic[_Evidence]):
    """The repetitions of one correction on one object. Its memory is bounded.

    A pause longer than `Correction.max_pause_seconds` ends a run. Progress of the object ends it too, unless the run is
    already a loop.

    Attributes:
        key: the object.
        correction: the step that repeats, and the limits from which the run is a loop.
        evidence: any value that the caller wants to keep with the run. This module does not read it.
        since: the Unix time of the first occurrence.
        last: the Unix time of the latest occurrence.
        count: the number of occurrences.
        round_count: the number of rounds that those occurrences make.
        ended_at: the Unix time at which the object was deleted; infinite while it exists.
    """

    __slots__ = ("_rounds", "correction", "count", "ended_at", "evidence", "key", "last", "round_count", "since")

    def __init__(self, key: ObjectId, correction: Correction, first: Repeat, evidence: _Evidence) -> None:
        self.key = key
        self.correction = correction
        self.evidence = evidence
        self.since = first.time
        self.last = first.time
        self.count = first.step_count
        self.round_count = 1
        self.ended_at = math.inf
        self._rounds = deque([first], _MAX_KEPT_ROUNDS)

    def add(self, repeat: Repeat) -> None:
        """Add a later occurrence of the correction.

        An occurrence within `Correction.round_seconds` of the latest round's begin joins that round. For a later
        occurrence, the age of the corrected object decides. If the object was created since the latest round began, or
        if its age is unknown, a new round begins. If the object is older than the whole run, the occurrence is ignored.
        Otherwise the occurrence joins the latest round. In both comparisons, the object counts as created
        `_SKEW_SECONDS` later than its timestamp says, because timestamps are inexact.
        """
        latest_round = self._rounds[-1]
        made_at = repeat.made_at + _SKEW_SECONDS
        is_after_round = repeat.time >= latest_round.time + self.correction.round_seconds
        if is_after_round and made_at >= latest_round.time:
            self._rounds.append(repeat)
            self.round_count += 1
        elif is_after_round and made_at < self.since:
            return
        else:
            self._rounds[-1] = Repeat(
                latest_round.time,
                step_count=latest_round.step_count + repeat.step_count,
                request_count=latest_round.request_count + repeat.request_count,
            )
        self.count += repeat.step_count
        self.last = max(self.last, repeat.time)

    @property
    def is_loop(self) -> bool:
        """Whether the run reaches all the minimums of its `Correction`: duration, rounds, occurrences and rate."""
        limits = self.correction
        seconds = self.last - self.since
        needed_count = max(limits.min_count, limits.min_per_second * seconds)
        return seconds >= limits.min_seconds and self.round_count >= limits.min_rounds and self.count >= needed_count

    @property
    def expires(self) -> float:
        """The Unix time at which the loop counts as ended, unless the correction occurs again before.

        That is `_CALM_ROUNDS` average rounds after the latest occurrence, but at least `_MIN_CALM_SECONDS` after it.
        The pause is capped at `Correction.max_pause_seconds`, and then extended to `Correction.silent_seconds` if that
        is longer. If the object was deleted earlier, the loop ends with the deletion.
        """
        mean_round_seconds = (self._rounds[-1].time - self._rounds[0].time) / max(1, len(self._rounds) - 1)
        calm_seconds = max(_MIN_CALM_SECONDS, _CALM_ROUNDS * mean_round_seconds)
        calm_seconds = min(self.correction.max_pause_seconds, calm_seconds)
        calm_seconds = max(calm_seconds, self.correction.silent_seconds)
        return min(self.ended_at, self.last + calm_seconds)

    def make_loop(self, driver: str) -> Loop:
        """Return the run as a `Loop` for a report. ``driver`` says in a few words what keeps the loop going.

        The run must have at least two rounds. The rates leave out the latest round, which may not be complete yet.
        """
        *complete_rounds, latest_round = self._rounds
        seconds = latest_round.time - complete_rounds[0].time
        return Loop(
            **self.key._asdict(),
            step=self.correction.step.value,
            action=self.correction.action,
            count=self.count,
            since=self.since,
            last=self.last,
            per_second=sum(repeat.step_count for repeat in complete_rounds) / seconds,
            requests_per_second=sum(repeat.request_count for repeat in complete_rounds) / seconds,
            driver=driver,
        )


class LoopFinder(Generic[_Evidence]):
    """Counts the repetitions of each correction on each object (``key``), and remembers which of them were loops.

    The occurrences of one correction on one object have to be added in order of time.
    """

    def __init__(self) -> None:
        self._runs: dict[ObjectId, dict[Correction, Run[_Evidence]]] = {}
        # The latest run of each object and correction that became a loop. It stays here after the loop has ended, until
        # `forget_before` drops it or a newer loop replaces it.
        self._loops: dict[tuple[ObjectId, Correction], Run[_Evidence]] = {}

    def add(self, key: ObjectId, correction: Correction, repeat: Repeat, evidence: _Evidence) -> None:
        """Add an occurrence of a correction on an object. The run keeps only this latest ``evidence``.

        The occurrence continues the object's run, or begins a new run if the pause was longer than the correction's
        `max_pause_seconds`.
        """
        run = self.get_run(key, correction, repeat.time)
        if run is None:
            self._runs.setdefault(key, {})[correction] = Run(key, correction, repeat, evidence)
            return
        run.add(repeat)
        run.evidence = evidence
        if run.is_loop:
            self._loops[key, correction] = run

    def get_run(self, key: ObjectId, correction: Correction, time: float) -> Run[_Evidence] | None:
        """Return the run that an occurrence at ``time`` would continue.

        The result is None if the object has no run of this correction, or if the run's latest occurrence is more than
        `max_pause_seconds` before ``time``.
        """
        run = self._runs.get(key, {}).get(correction)
        if run is None:
            return None
        return run if time - run.last <= correction.max_pause_seconds else None

    def note_progress(self, key: ObjectId, *corrections: Correction) -> None:
        """Note that an object has made progress, so that these corrections are counted from zero again.

        A run that is already a loop is kept. One worker group may make progress while the Pods of another group keep
        failing, so a loop ends only when its repetitions stop or its object is deleted.
        """
        runs = self._runs.get(key, {})
        for correction in corrections:
            if correction in runs and not runs[correction].is_loop:
                del runs[correction]

    def end(self, key: ObjectId, time: float) -> None:
        """End the runs of an object that was deleted at ``time``.

        A run with an occurrence more than `_SKEW_SECONDS` after the deletion is kept, since it belongs to a new object
        that has the same name.
        """
        runs = self._runs.get(key, {})
        ended_corrections = [correction for correction, run in runs.items() if run.last <= time + _SKEW_SECONDS]
        for correction in ended_corrections:
            run = runs.pop(correction)
            run.ended_at = time

    def list_loops(self) -> Iterator[Run[_Evidence]]:
        """Yield the latest loop of each object and correction, including loops that have ended."""
        return iter(self._loops.values())

    def forget_before(self, time: float) -> None:
        """Drop the loops that ended before ``time``, and the objects none of whose runs could be continued then."""
        self._loops = {identity: run for identity, run in self._loops.items() if run.expires >= time}
        self._runs = {key: runs for key, runs in self._runs.items() if self._can_continue(key, time)}

    def _can_continue(self, key: ObjectId, time: float) -> bool:
        return any(self.get_run(key, correction, time) is not None for correction in self._runs[key])
