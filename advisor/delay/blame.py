"""Who is responsible for a wait: the last finished reconcile decides, then the object's statements, then metrics."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from advisor.delay.evidence import Health, Reconcile, ReconcileLog
from advisor.delay.steps import Owed, Step
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Blame
from advisor.model.inputs.source_data import Subject
from advisor.model.reason import Statement, StatementSource

SETTLE_SECONDS: Final = 4.0
"""By then a watch shows what a reconcile has done, and KubeRay's own pause between two steps, up to 3 s, is over."""
_SKEW_SECONDS: Final = 0.5
"""The operator may get a watch event earlier than we do."""
_SEVERAL_TEAMS: Final = 2


class Verdict(NamedTuple):
    """Who is responsible, and the words that show it; ``policy`` names the policy or webhook that refuses."""

    blame: Blame
    quote: str = ""
    policy: str = ""
    first_at: float | None = None  # Unix times of the evidence
    last_at: float | None = None


FaultFinder = Callable[[Statement], Verdict | None]
"""Returns whose fault an error or a statement is; None if it does not say."""
NOT_TRIED: Final = Verdict(Blame.OPERATOR)


@dataclass(slots=True, eq=False)
class Wait:
    """The present wait of a request for one step; times are Unix seconds."""

    owed: Owed
    since: float
    changed_at: float  # when what is owed last changed; earlier evidence is about something else
    verdict: Verdict | None = NOT_TRIED  # None for a wait that was found, until there is evidence
    is_widespread: bool = False  # its step has succeeded for nobody
    refusal: Verdict | None = None  # its team's, before a failure of the operator hid that

    @property
    def is_charged(self) -> bool:
        """Whether it counts as operator delay."""
        return self.is_widespread or (self.verdict is not None and self.verdict.blame is Blame.OPERATOR)

    @property
    def may_be_charged(self) -> bool:
        """Whether it counts, or nothing yet shows that it is somebody else's."""
        if self.verdict is None:
            return self.owed.is_certain and self.owed.step is not Step.WAIT
        return self.is_charged or self.verdict.blame is Blame.UNEXPLAINED


@dataclass(slots=True)
class Evidence:
    """All that is known of the operator's work; ``served_at`` has the last success of each step for any object."""

    find_fault: FaultFinder
    log: ReconcileLog = field(default_factory=ReconcileLog)
    health: Health = field(default_factory=Health)
    served_at: dict[Step, float] = field(default_factory=dict)

    def find_failure(self, wait: Wait, now: float) -> Verdict | None:
        """Return the verdict on the last failed attempt at a step, if it is known whose fault that was.

        An object that was refused before an outage is its team's again when that is over: its long back-off is too.
        """
        verdict = self._find_last_failure(wait, now)
        if wait.refusal is None or verdict is None or verdict.blame is not Blame.OPERATOR:
            return verdict
        is_over = self.served_at.get(wait.owed.step, -math.inf) > (verdict.last_at or math.inf)
        return wait.refusal if is_over else verdict

    def _find_last_failure(self, wait: Wait, now: float) -> Verdict | None:
        last = next(iter(self.log.list_last(wait.owed.actor.id, now)), None)
        if last is None or last.outcome is None or last.ended < wait.changed_at - _SKEW_SECONDS:
            return self._find_stated_failure(wait)
        if last.outcome.subject is Subject.ERROR:
            error = Statement(source=StatementSource.LOG, message=last.outcome.detail, since=last.ended, at=last.ended)
            return self.find_fault(error) or self._find_stated_failure(wait)
        if last.outcome.subject is Subject.EXPECTATION and wait.owed.terminating_pod:
            return blame_terminating_pod(wait.owed)
        # A conflict or an unmet expectation: its cache lags. That outranks no refusal, and proves no step.
        return self._find_stated_failure(wait) or (NOT_TRIED if wait.is_charged else None)

    def _find_stated_failure(self, wait: Wait) -> Verdict | None:
        if not wait.owed.actor.statements:  # as for nearly all of a backlog, which is judged at each scrape
            return None
        statements = (statement for statement in wait.owed.actor.statements if _is_about(statement, wait))
        verdicts = filter(None, map(self.find_fault, statements))
        return max(verdicts, key=lambda verdict: verdict.last_at or math.inf, default=None)

    def find_inaction(self, wait: Wait, now: float) -> Verdict | None:
        """Return the verdict on a step that the operator has had its chance to take, and has not taken."""
        if now - wait.changed_at < SETTLE_SECONDS:
            return None
        actor = wait.owed.actor
        finished = self.log.list_last(actor.id, now - SETTLE_SECONDS)
        fruitless = [reconcile for reconcile in finished if reconcile.began >= wait.changed_at - _SKEW_SECONDS]
        # One reconcile may have read an older version, or may only have prepared the step with a write of its own.
        is_repeated = sum(reconcile.began > max(wait.changed_at, actor.t) for reconcile in fruitless) > 1
        if not (is_repeated and all(map(self._is_unexplained, fruitless))) and not self._has_caught_up(wait, now):
            return None
        if wait.owed.terminating_pod:
            return blame_terminating_pod(wait.owed)
        error = fruitless[0].outcome if fruitless else None
        if error is None or error.subject is not Subject.ERROR:
            return Verdict(Blame.UNEXPLAINED)
        return Verdict(Blame.UNEXPLAINED, error.detail, last_at=error.time)

    def _is_unexplained(self, reconcile: Reconcile) -> bool:
        outcome = reconcile.outcome
        if outcome is None or outcome.subject is not Subject.ERROR:
            return outcome is None
        return self.find_fault(Statement(source=StatementSource.LOG, message=outcome.detail)) is None

    def _has_caught_up(self, wait: Wait, now: float) -> bool:
        """Whether the metrics show that the object is neither queued, nor being reconciled, nor in a back-off."""
        actor, failed_at = wait.owed.actor, self.health.failed_at
        # The pause before a retry doubles, so it is at most as long as the wait before it.
        retry_at = failed_at + min(MAX_BACKOFF_SECONDS, failed_at - wait.since)
        if self.health.get_drained_at(actor.kind) < max(wait.changed_at, retry_at) + SETTLE_SECONDS:
            return False
        # Without any reconcile since, its cache lacks the change.
        return not (wait.is_charged and self.log.shows_none(actor.id, wait.changed_at - SETTLE_SECONDS, now))

    def list_widespread(self, waits: Iterable[Wait]) -> list[Wait]:
        """Return the waits of several teams for one step that one policy refuses, or that fails without a reason.

        Only those count that began after the step last succeeded for anybody.
        """
        groups: dict[tuple[Step, str], list[Wait]] = {}
        for wait in waits:
            verdict, step = wait.verdict, wait.owed.step
            is_candidate = verdict is not None and (verdict.policy or verdict.blame is Blame.UNEXPLAINED)
            is_unserved = min(wait.since, wait.changed_at) > self.served_at.get(step, -math.inf)
            if verdict is not None and is_candidate and is_unserved:
                groups.setdefault((step, verdict.policy), []).append(wait)
        return [wait for group in groups.values() if _count_teams(group) >= _SEVERAL_TEAMS for wait in group]

    def is_left_behind(self, wait: Wait, now: float) -> bool:
        """Whether a step succeeds for others again, and this object has had its retry since."""
        served_at = self.served_at.get(wait.owed.step, -math.inf)
        if wait.verdict is None or served_at < wait.since:
            return False
        failed_at = wait.verdict.last_at or wait.verdict.first_at
        return failed_at is None or failed_at > served_at or now > failed_at + MAX_BACKOFF_SECONDS + SETTLE_SECONDS


def blame_terminating_pod(owed: Owed) -> Verdict:
    """Return the verdict on a wait for a Pod that does not terminate."""
    return Verdict(Blame.TEAM, f"Pod {owed.terminating_pod} is still terminating")


def _count_teams(waits: Iterable[Wait]) -> int:
    return len({wait.owed.actor.namespace for wait in waits})


def _is_about(statement: Statement, wait: Wait) -> bool:
    """Whether a statement is about this step. KubeRay removes a condition with the next success, but no Event."""
    if statement.source is StatementSource.EVENT:
        is_recent = (statement.at or 0.0) >= math.floor(wait.changed_at - _SKEW_SECONDS)
        return is_recent and not statement.is_normal and not statement.subject
    if statement.about == "ReplicaFailure":
        return "Create" not in statement.reason or wait.owed.step is Step.CREATE_PODS
    return statement.reason == "ValidationFailed" or wait.owed.actor.state == "failed"
