"""One request while it is open: its present wait, and the turns of the operator that are over.

A request passes between the operator and others: KubeRay creates the Pods, nodes start them, and KubeRay reports them
ready. Only the operator's *turns* are its delay. Evidence comes later than the wait that it explains, so the present
wait can still change its attribution. Progress fixes the time before it, which no later evidence takes back.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED, Attribution, Wait, blame_terminating_pod
from advisor.delay.steps import OperatorStep, Owed
from advisor.model.incident import Blame, Request

_MAX_TURNS: Final = 3
"""A start has no more. Of a step that repeats, only the longest turns count, so that a loop adds up to no delay."""
_MAX_QUOTE_CHARACTERS: Final = 500


@dataclass(slots=True, eq=False)
class OpenRequest:
    """A request that is not finished; times are Unix seconds."""

    key: str
    opened_at: float
    wait: Wait
    is_found: bool  # it was open before the observation
    is_lower_bound: bool = False
    pod_count: int = 0
    turns: tuple[tuple[float, float], ...] = ()
    turn_since: float | None = None  # the earlier steps of the present turn began then
    last_step: OperatorStep | None = None  # of the operator
    failure: Attribution = NOT_TRIED  # the last one that was charged
    has_creation: bool = False  # whether the operator has created anything for it
    is_cancelled: bool = False
    passed_over: Owed | None = None  # a step that the operator has not taken, for no known reason
    blind_creation_at: float | None = None  # when the first object was created for it that was seen too late

    @property
    def subject(self) -> str:
        """Its object, as "Kind namespace/name"."""
        kind, namespace, name = self.wait.owed.subject
        return f"{kind} {namespace}/{name}"

    def choose(self, steps: Sequence[Owed]) -> Owed:
        """Return the step to wait for. One that the operator has passed over must not hide the others."""
        if self.passed_over is None or len(steps) == 1:
            return steps[0]
        known = _identify(self.passed_over)
        return next(
            (owed for owed in steps if owed.step is not OperatorStep.WAIT and _identify(owed) != known), steps[0]
        )

    def move_on(self, owed: Owed, now: float) -> None:
        """Continue with what is owed now."""
        wait, before = self.wait, self.wait.owed
        is_other_step = (owed.step, owed.actor.id) != (before.step, before.actor.id)
        if is_other_step or owed.pod_count < before.pod_count:
            # Progress confirms the time so far; later evidence can take back only what follows.
            if wait.is_charged and self.turn_since is None:
                self.turn_since = wait.since
            self.last_step = self.last_step if before.step is OperatorStep.WAIT else before.step
            self.wait = begin_wait(owed, now)
            if not self.wait.is_charged:
                self._end_turn(now)
        elif _get_demand(owed) == _get_demand(before):
            wait.owed = owed
        elif wait.is_charged or (wait.attribution is None and wait.may_be_charged):
            wait.owed, wait.changed_at, wait.refusal, wait.is_queued = owed, now, None, False
        else:
            self.wait = begin_wait(owed, now)

    def apply(self, attribution: Attribution, now: float) -> None:
        """Judge the present wait anew."""
        wait = self.wait
        if wait.attribution is not None and not wait.is_charged and attribution.blame is Blame.OPERATOR:
            wait.since = max(wait.since, attribution.last_at or now)  # until this failure it was not the operator's
            wait.refusal = wait.attribution if wait.attribution.blame is Blame.TEAM else None
        if wait.is_widespread and attribution.blame is not Blame.OPERATOR and not attribution.policies:
            self.interrupt(now)
        wait.attribution = attribution
        is_first = self.passed_over is None or self.passed_over.actor.id == wait.owed.actor.id
        if attribution.blame is Blame.UNEXPLAINED and is_first:
            self.passed_over = wait.owed
        if not wait.is_charged:
            self._end_turn(wait.since)
        elif attribution.quote:
            self.failure = attribution._replace(blame=self._get_blame())

    def interrupt(self, now: float) -> None:
        """End the present turn, and let the wait begin again."""
        wait = self.wait
        if wait.is_charged:
            self.turn_since = wait.since if self.turn_since is None else self.turn_since
            self._end_turn(now)
            wait.since, wait.is_widespread = now, False

    def skip_blind_time(self, owed: Owed, blind_since: float, now: float) -> None:
        """Go on after a blind time. A step that is still owed has waited throughout; another, as far as is known."""
        before = self.wait.owed
        if self.blind_creation_at is not None or _identify(owed) != _identify(before):
            self._end_wait(blind_since)
            self.last_step = self.last_step if before.step is OperatorStep.WAIT else before.step
            self.wait, self.blind_creation_at = begin_wait(owed, now), None

    def freeze_blind(self, blind_since: float) -> Request:
        """Return it as a value during a blind time, without a present wait."""
        known = replace(self)
        known.skip_blind_time(
            self.wait.owed._replace(step=OperatorStep.WAIT, terminating_pod="", mistake=""), blind_since, 0.0
        )
        return known.freeze()

    def _end_wait(self, blind_since: float) -> None:
        wait, until = self.wait, max(blind_since, self.blind_creation_at or blind_since)
        if wait.is_charged:
            self.is_lower_bound = True
            if self.turn_since is None and wait.since < until:
                self.turn_since = wait.since
            self._end_turn(until)

    def freeze_unproven(self) -> Request:
        """Return it as a value whose present wait is unexplained; later evidence may still charge all of that."""
        unproven = replace(self, wait=replace(self.wait))
        unproven.apply(UNEXPLAINED, self.wait.since)
        return unproven.freeze()

    def freeze(self) -> Request:
        """Return it as a value."""
        wait, owed = self.wait, self.wait.owed
        is_operators_step = owed.step is not OperatorStep.WAIT
        is_held = not wait.is_charged and (wait.attribution is not None or wait.may_be_charged)
        is_waiting = is_held or wait.is_charged
        quote = (wait.attribution or NOT_TRIED).quote if is_waiting else self.failure.quote
        return Request(
            kind=owed.kind,
            category=owed.category,
            subject=self.subject,
            key=self.key,
            step=owed.step if is_operators_step else self.last_step or "",
            pod_count=self.pod_count,
            turns=self.turns,
            waiting_since=(wait.since if self.turn_since is None else self.turn_since) if wait.is_charged else None,
            held_since=wait.since if is_held else None,
            terminating_pod=owed.terminating_pod if wait.attribution == blame_terminating_pod(owed) else "",
            is_lower_bound=self.is_lower_bound,
            is_cancelled=self.is_cancelled,
            blame=self._get_blame() if is_waiting else self.failure.blame,
            quote=quote[:_MAX_QUOTE_CHARACTERS],
        )

    def _get_blame(self) -> Blame:
        attribution = self.wait.attribution
        if attribution is None:
            return Blame.UNEXPLAINED
        return Blame.PLATFORM if self.wait.is_widespread and attribution.policies else attribution.blame

    def _end_turn(self, time: float) -> None:
        if self.turn_since is None:
            return
        turns = [*self.turns, (self.turn_since, max(time, self.turn_since))]
        if len(turns) > _MAX_TURNS:
            turns.remove(min(turns, key=lambda turn: turn[1] - turn[0]))
        self.turns, self.turn_since = tuple(turns), None


def begin_wait(owed: Owed, now: float) -> Wait:
    """Return the wait for a step that has just become due."""
    if owed.mistake:
        return Wait(owed, now, now, Attribution(Blame.TEAM, owed.mistake))
    if owed.step is OperatorStep.WAIT:
        return Wait(owed, now, now, blame_terminating_pod(owed) if owed.terminating_pod else None)
    return Wait(owed, now, now, NOT_TRIED if owed.is_certain else None)


def _identify(owed: Owed) -> tuple[object, ...]:
    return owed.step, owed.actor.id, *_get_demand(owed)


def _get_demand(owed: Owed) -> tuple[object, ...]:
    """Return what must stay the same for an attribution to hold."""
    return owed.pod_count, owed.actor.generation, owed.actor.state, owed.is_certain, bool(owed.terminating_pod)
