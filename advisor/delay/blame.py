"""Who is responsible for a wait: the last finished reconcile decides, then the object's statements, then metrics.

Our model of KubeRay's steps will always lack cases, so a step that is not taken proves nothing. A wait is charged only
on evidence that does not come from that model: the operator is down, its queue is behind, its writes fail, or its cache
is stale. Once it has had its chance, the wait is unexplained, however many objects share it, and makes no incident.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from advisor.delay.health import SETTLE_SECONDS, Health
from advisor.delay.reconcile_log import Reconcile, ReconcileLog
from advisor.delay.steps import OperatorStep, Owed
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Blame
from advisor.model.inputs.source_data import Subject
from advisor.model.reason import Statement, StatementSource

_SKEW_SECONDS: Final = 0.5
"""The operator may get a watch event earlier than we do."""


class Attribution(NamedTuple):
    """Who is responsible, and the words that show it; ``policies`` are the admission policies that refuse."""

    blame: Blame
    quote: str = ""
    policies: frozenset[str] = frozenset()
    first_at: float | None = None  # Unix times of the evidence
    last_at: float | None = None


FaultFinder = Callable[[Statement], Attribution | None]
"""Returns whose fault an error or a statement is; None if it does not say."""
NOT_TRIED: Final = Attribution(Blame.OPERATOR)
UNEXPLAINED: Final = Attribution(Blame.UNEXPLAINED)


@dataclass(slots=True, eq=False)
class Wait:
    """The present wait of a request for one step; times are Unix seconds."""

    owed: Owed
    since: float
    changed_at: float  # when what is owed last changed; earlier evidence is about something else
    attribution: Attribution | None = NOT_TRIED  # None for a wait that was found, until there is evidence
    is_widespread: bool = False  # a policy refuses it that stops the platform
    is_queued: bool = False  # it began with an event for which KubeRay queues its object, whatever is owed
    was_looked_at: bool = False  # by a reconcile, which the log will forget
    refusal: Attribution | None = None  # its team's, before a failure of the operator hid that

    @property
    def is_charged(self) -> bool:
        """Whether it counts as operator delay."""
        return self.is_widespread or (self.attribution is not None and self.attribution.blame is Blame.OPERATOR)

    @property
    def may_be_charged(self) -> bool:
        """Whether it counts, or nothing yet shows that it is somebody else's."""
        if self.attribution is None:
            return self.owed.is_certain and self.owed.step is not OperatorStep.WAIT
        return self.is_charged or self.attribution.blame is Blame.UNEXPLAINED


@dataclass(slots=True)
class OperatorActivity:
    """All that is known of the operator's work; ``served_at`` has the last success of each step for any object."""

    find_fault: FaultFinder
    log: ReconcileLog = field(default_factory=ReconcileLog)
    health: Health = field(default_factory=Health)
    served_at: dict[OperatorStep, float] = field(default_factory=dict)

    def find_failure(self, wait: Wait, now: float) -> Attribution | None:
        """Return the attribution of the last failed attempt at a step, if it is known whose fault that was.

        An object that was refused before an outage is its team's again when that is over: its long back-off is too.
        """
        attribution = self._find_last_failure(wait, now)
        if wait.refusal is None or attribution is None or attribution.blame is not Blame.OPERATOR:
            return attribution
        is_over = self.served_at.get(wait.owed.step, -math.inf) > (attribution.last_at or math.inf)
        return wait.refusal if is_over else attribution

    def _find_last_failure(self, wait: Wait, now: float) -> Attribution | None:
        last = next(iter(self.log.list_last(wait.owed.actor.id, now)), None)
        if last is None or last.outcome is None or last.ended < wait.changed_at - _SKEW_SECONDS:
            return self._find_stated_failure(wait)
        if self._was_retried(wait, last):
            return self._find_stated_failure(wait)
        if last.outcome.subject is Subject.ERROR:
            return self._find_logged_fault(last) or self._find_stated_failure(wait)
        if last.outcome.subject is Subject.EXPECTATION and wait.owed.terminating_pod:
            return blame_terminating_pod(wait.owed)
        lagging = Attribution(Blame.OPERATOR, last_at=last.ended)
        # A conflict or an unmet expectation: its cache lags. That outranks no refusal, and proves no step.
        return self._find_stated_failure(wait) or (lagging if wait.is_charged else None)

    def _was_retried(self, wait: Wait, last: Reconcile) -> bool:
        """Whether a later reconcile has ended without a line, and so without an error."""
        actor = wait.owed.actor
        until = min(self.log.until - SETTLE_SECONDS, self.health.get_drained_at(actor.kind))
        return last.ended < until and not self.log.shows_none(actor.id, last.ended, until)

    def _find_logged_fault(self, reconcile: Reconcile) -> Attribution | None:
        outcome, time = reconcile.outcome, reconcile.ended
        if outcome is None or outcome.subject is not Subject.ERROR:
            return None
        return self.find_fault(Statement(source=StatementSource.LOG, message=outcome.detail, since=time, at=time))

    def _find_stated_failure(self, wait: Wait) -> Attribution | None:
        if not wait.owed.actor.statements:  # as for nearly all of a backlog, which is judged at each scrape
            return None
        statements = (statement for statement in wait.owed.actor.statements if _is_about(statement, wait))
        attributions = filter(None, map(self.find_fault, statements))
        return max(attributions, key=lambda attribution: attribution.last_at or math.inf, default=None)

    def find_inaction(self, wait: Wait, now: float) -> Attribution | None:
        """Return the attribution of a step that the operator has had its chance to take, and has not taken."""
        if now - wait.changed_at < SETTLE_SECONDS or self.has_missed_event(wait, now):
            return None
        actor = wait.owed.actor
        finished = self.log.list_last(actor.id, now - SETTLE_SECONDS)
        fruitless = [reconcile for reconcile in finished if reconcile.began >= wait.changed_at - _SKEW_SECONDS]
        # One reconcile may have read an older version, or may only have prepared the step with a write of its own.
        is_repeated = sum(reconcile.began > max(wait.changed_at, actor.t) for reconcile in fruitless) > 1
        has_looked = is_repeated and all(map(self._is_unexplained, fruitless))
        if not (has_looked or self._has_caught_up(wait) or self._is_in_teams_backoff(wait, now)):
            return None
        if wait.owed.terminating_pod:
            return blame_terminating_pod(wait.owed)
        error = fruitless[0].outcome if fruitless else None
        if error is None or error.subject is not Subject.ERROR:
            return UNEXPLAINED
        return Attribution(Blame.UNEXPLAINED, error.detail, last_at=error.time)

    def _is_unexplained(self, reconcile: Reconcile) -> bool:
        outcome = reconcile.outcome
        if outcome is None or outcome.subject is not Subject.ERROR:
            return outcome is None
        return self._find_logged_fault(reconcile) is None

    def _is_in_teams_backoff(self, wait: Wait, now: float) -> bool:
        """Whether an object waits for its retry after a mistake of its team, so that a long queue is not the cause."""
        actor = wait.owed.actor.id
        last = None if wait.is_queued else next(iter(self.log.list_last(actor, now)), None)
        if last is None or (fault := self._find_logged_fault(last)) is None:
            return False
        return fault.blame is Blame.TEAM and self.log.shows_none(actor, last.ended, now)

    def _has_caught_up(self, wait: Wait) -> bool:
        """Whether the metrics show that the object is neither queued, nor being reconciled, nor in a back-off."""
        drained_at, failed_at = self.health.get_drained_at(wait.owed.actor.kind), self.health.failed_at
        # The pause before a retry doubles, so it is at most as long as the wait before it.
        retry_at = failed_at + min(MAX_BACKOFF_SECONDS, failed_at - wait.since)
        return drained_at >= max(wait.changed_at, retry_at)

    def has_missed_event(self, wait: Wait, now: float) -> bool:
        """Whether the operator has logged on, but has not reacted to an event that it watches: its cache is stale.

        A reconcile of the last moments is left out, since it may be the one that takes the step.
        """
        since, until = wait.changed_at - SETTLE_SECONDS, now - SETTLE_SECONDS
        is_logged = self.log.since <= since < self.log.until - SETTLE_SECONDS
        has_had_time = wait.changed_at <= until
        if not (wait.is_queued and has_had_time and is_logged):
            return False
        wait.was_looked_at = wait.was_looked_at or not self.log.shows_none(wait.owed.actor.id, since, until)
        return not wait.was_looked_at

    def is_unproven(self, wait: Wait, now: float) -> bool:
        """Whether a wait lasts with nothing against the operator so far; the next scrapes will decide."""
        if wait.attribution != NOT_TRIED or now - wait.since < SETTLE_SECONDS:
            return False
        has_kept_up = self.health.has_kept_up(wait.owed.actor.kind, wait.since, now)
        return has_kept_up and not self.has_missed_event(wait, now)


def blame_terminating_pod(owed: Owed) -> Attribution:
    """Return the attribution of a wait for a Pod that does not terminate."""
    return Attribution(Blame.TEAM, f"Pod {owed.terminating_pod} is still terminating")


def _is_about(statement: Statement, wait: Wait) -> bool:
    """Whether a statement is about this step. KubeRay removes a condition with the next success, but no Event."""
    if statement.source is StatementSource.EVENT:
        is_recent = (statement.at or 0.0) >= math.floor(wait.changed_at - _SKEW_SECONDS)
        return is_recent and not statement.is_normal and not statement.subject
    if statement.about == "ReplicaFailure":
        return "Create" not in statement.reason or wait.owed.step is OperatorStep.CREATE_PODS
    return statement.reason == "ValidationFailed" or wait.owed.actor.state == "failed"
