"""Finds out who is responsible for a wait: the operator, the team that owns the object, or nobody that is known.

Our model of KubeRay's steps will always lack cases, so a step that is not taken proves nothing by itself. A new wait
for a step that is certainly owed is *charged*, that is, counted as operator delay. But it stops being charged once
evidence that does not come from that model shows a team's fault, or shows that the operator has had its chance. So
unless a team is at fault, the wait stays charged while the operator is down, its queue is behind, its writes fail, or
its cache is stale. It also stays charged if there is no evidence at all. The object's last finished reconcile in the
operator's log decides first, then the object's *statements* (its conditions and Events), and then the metrics.

Suppose that a RayCluster is created at 10 s, and still has no Pod at 300 s:

- If its last reconcile failed because a webhook was unreachable, all 290 s are charged, including the back-off.
- If its last reconcile failed because of a quota, the wait is the team's, and nothing is charged. The exception is an
  admission policy that stops the whole platform (see `policies`).
- If there is no failure, and the metrics show that the queue has not reached the RayCluster, all 290 s are charged.
- If the operator has reconciled the RayCluster twice without an error, the operator has had its chance. The wait is
  then *unexplained*. It is not charged and makes no incident, however many objects wait in the same way.

All times are Unix seconds.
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
"""The operator may get a watch event earlier than the watcher does. So a reconcile up to this long before the watcher
saw a change still counts as a reaction to that change. But such an early reconcile is not one of the two reconciles
that show that the operator has had its chance."""


class Attribution(NamedTuple):
    """Who is responsible for a wait, and the evidence for that.

    Attributes:
        blame: who is responsible.
        quote: the error or statement that shows it; "" if there is none.
        policies: the admission policies that have refused the operator's write; empty for any other cause.
        first_at: the Unix time at which the evidence first appeared, if that is known.
        last_at: the Unix time at which the evidence last appeared, if that is known.
    """

    blame: Blame
    quote: str = ""
    policies: frozenset[str] = frozenset()
    first_at: float | None = None
    last_at: float | None = None


FaultFinder = Callable[[Statement], Attribution | None]
"""A function that reads an error message, condition or Event, and returns whose fault the failure is. It returns None
if the text is harmless or not understood."""
NOT_TRIED: Final = Attribution(Blame.OPERATOR)
"""The operator has not got round to the step yet, as far as is known. The wait counts as operator delay."""
UNEXPLAINED: Final = Attribution(Blame.UNEXPLAINED)
"""The operator has had its chance, and nothing shows why it did not take the step. The wait is no operator delay."""


@dataclass(slots=True, eq=False)
class Wait:
    """The present wait of a request for one step. All times are Unix seconds.

    Attributes:
        owed: the step for which the request waits.
        since: when the wait began.
        changed_at: when the owed step last changed, for example by asking for more Pods. Failed reconciles and Events
            from before that time are about something else, and are no failure of this step. A difference of
            `_SKEW_SECONDS` is tolerated. A condition counts at any age.
        attribution: who is responsible. It is None until there is evidence, if the wait began before the observation or
            if the step may not be owed at all. It is also None while the request only waits for others, such as the
            scheduler. But if a terminating Pod or a mistake in the spec holds such a request up, the wait is the
            team's.
        is_policy_outage: the admission policy that refuses this object was found to stop the whole platform, because it
            also refuses objects in another namespace, or Pods that it admitted before. `PolicyOutages.select_stopped`
            has the further conditions. The wait is the platform's fault, and counts as operator delay.
        is_queued: the wait began with an event for which KubeRay puts the object in its work queue. So a reconcile has
            to follow, even if our model is wrong about the step.
        was_reconciled: the log has shown a reconcile of the object that began after that event, or in the
            `SETTLE_SECONDS` before it. This is remembered here, because the log keeps only recent reconciles.
        refusal: the team's fault, such as a quota, that held the object up before a failure of the operator hid it.
    """

    owed: Owed
    since: float
    changed_at: float
    attribution: Attribution | None = NOT_TRIED
    is_policy_outage: bool = False
    is_queued: bool = False
    was_reconciled: bool = False
    refusal: Attribution | None = None

    @property
    def is_charged(self) -> bool:
        """Whether the wait counts as operator delay: it is the operator's fault, or part of a policy's outage."""
        return self.is_policy_outage or (self.attribution is not None and self.attribution.blame is Blame.OPERATOR)

    @property
    def may_be_charged(self) -> bool:
        """Whether the wait counts as operator delay, or could still turn out to.

        That is True for a charged or unexplained wait, and for a wait without evidence if the operator certainly owes
        the step. It is False for a wait that is only a team's fault.
        """
        if self.attribution is None:
            return self.owed.is_certain and self.owed.step is not OperatorStep.WAIT
        return self.is_charged or self.attribution.blame is Blame.UNEXPLAINED


@dataclass(slots=True)
class OperatorActivity:
    """All that is known about the operator's work, and the questions about a wait that can be answered from it.

    Attributes:
        find_fault: tells from the text of an error whose fault the error is.
        log: the recent reconciles of each object, from the operator's log.
        health: what the operator's metrics show.
        served_at: for each operator step, the Unix time at which it last succeeded for any object.
    """

    find_fault: FaultFinder
    log: ReconcileLog = field(default_factory=ReconcileLog)
    health: Health = field(default_factory=Health)
    served_at: dict[OperatorStep, float] = field(default_factory=dict)

    def find_failure(self, wait: Wait, now: float) -> Attribution | None:
        """Return whose fault the last failed attempt at a step was; None without a failure that is understood.

        Suppose that a quota refuses a Pod, and then the API server fails for a while. During the outage the wait is the
        operator's. Once another object has got its Pod after this object's last failure, the quota is returned as the
        reason again, so the rest of the back-off is the team's. If the time of the last failure is unknown, the wait
        stays the operator's.

        `_find_last_failure` says which evidence decides.
        """
        attribution = self._find_last_failure(wait, now)
        if wait.refusal is None or attribution is None or attribution.blame is not Blame.OPERATOR:
            return attribution
        is_outage_over = self.served_at.get(wait.owed.step, -math.inf) > (attribution.last_at or math.inf)
        return wait.refusal if is_outage_over else attribution

    def find_inaction(self, wait: Wait, now: float) -> Attribution | None:
        """Return the attribution of a wait if the operator has had its chance to take the step; None if it has not.

        The operator has had its chance if it has reconciled the object twice without a known failure, or if the metrics
        show that its queue has passed the object. Both reconciles must have begun after the step changed and after the
        object's latest version was seen, and must have ended at least `SETTLE_SECONDS` ago. A write conflict is a known
        failure, but an error that is not understood is none. A back-off after a mistake of the object's team counts as
        a chance too. The result is always None in the first `SETTLE_SECONDS` after the step changed, and if the
        operator missed the event.

        After its chance, the wait is the team's if the step names a terminating Pod (`Owed.terminating_pod`). Otherwise
        the wait is unexplained, and quotes the error of the last reconcile since the step changed, if that reconcile
        had an error.
        """
        if now - wait.changed_at < SETTLE_SECONDS or self.has_missed_event(wait, now):
            return None
        actor = wait.owed.actor
        # The result of a reconcile in the last few seconds may not have reached the watcher yet.
        finished = self.log.list_last(actor.id, now - SETTLE_SECONDS)
        attempts = [reconcile for reconcile in finished if reconcile.began >= wait.changed_at - _SKEW_SECONDS]
        # One reconcile is not enough. It may have read an older version of the object from the cache, or it may only
        # have prepared the step with a write of its own.
        attempts_at_latest = [reconcile for reconcile in attempts if reconcile.began > max(wait.changed_at, actor.t)]
        has_tried_twice = len(attempts_at_latest) > 1 and all(map(self._lacks_known_failure, attempts))
        has_had_chance = has_tried_twice or self._has_caught_up(wait) or self._is_in_teams_backoff(wait, now)
        if not has_had_chance:
            return None

        if wait.owed.terminating_pod:
            return blame_terminating_pod(wait.owed)
        last_outcome = attempts[0].outcome if attempts else None
        if last_outcome is None or last_outcome.subject is not Subject.ERROR:
            return UNEXPLAINED
        return Attribution(Blame.UNEXPLAINED, last_outcome.detail, last_at=last_outcome.time)

    def has_missed_event(self, wait: Wait, now: float) -> bool:
        """Whether the operator has failed to react to the event that began a wait, which means that its cache is stale.

        That is so if KubeRay always reconciles an object after such an event, and the operator's log shows no reconcile
        of this object from `SETTLE_SECONDS` before the event on. The log must have begun at least `SETTLE_SECONDS`
        before the event, and must show the begin of some reconcile after the event. Without such a log the answer is
        False, and also in the first `SETTLE_SECONDS` after the event.

        A reconcile that began in the last `SETTLE_SECONDS` is ignored, since it may be the late reconcile that finally
        takes the step. Otherwise the wait would lose its evidence just before it ends.
        """
        since = wait.changed_at - SETTLE_SECONDS
        until = now - SETTLE_SECONDS
        is_covered_by_log = self.log.since <= since < self.log.until - SETTLE_SECONDS
        has_had_time = wait.changed_at <= until
        if not (wait.is_queued and has_had_time and is_covered_by_log):
            return False
        if not wait.was_reconciled:
            wait.was_reconciled = not self.log.shows_no_reconcile(wait.owed.actor.id, since, until)
        return not wait.was_reconciled

    def is_unproven(self, wait: Wait, now: float) -> bool:
        """Whether a wait is charged to the operator only by default, although the operator has looked healthy.

        That is so if the wait has lasted at least `SETTLE_SECONDS` without a failed attempt, no scrape in that time
        shows any trouble, and the operator has missed no event. Later scrapes will show whose wait it is. If the
        metrics do not cover the whole wait, the answer is False. It is also False for a wait that is not charged, or
        that is charged because of a failure.
        """
        if wait.attribution != NOT_TRIED or now - wait.since < SETTLE_SECONDS:
            return False
        has_kept_up = self.health.has_kept_up(wait.owed.actor.kind, wait.since, now)
        return has_kept_up and not self.has_missed_event(wait, now)

    def is_operators_failure(self, reconcile: Reconcile) -> bool:
        """Whether a reconcile failed for a lagging cache, or with an error that is known to be the operator's."""
        if self._lacks_known_failure(reconcile):
            return False
        fault = self._find_logged_fault(reconcile)
        return fault is None or fault.blame is Blame.OPERATOR

    def _find_last_failure(self, wait: Wait, now: float) -> Attribution | None:
        """Return whose fault the last failed attempt was; None if neither the log nor the object shows that.

        The object's last finished reconcile decides, if it failed after the step last changed and has not been retried
        since. Otherwise, or if its error is not understood, the object's conditions and Events decide.

        If that reconcile only had a write conflict or waited for the operator's cache, a failure that the object states
        comes first. Without such a failure, a wait that is already charged is the operator's, and any other wait gives
        None. But if the reconcile waited for the cache while the step names a terminating Pod, the wait is the team's.
        """
        reconciles = self.log.list_last(wait.owed.actor.id, now)
        if not reconciles:
            return self._find_stated_failure(wait)
        reconcile = reconciles[0]
        is_about_earlier_step = reconcile.ended < wait.changed_at - _SKEW_SECONDS
        if reconcile.outcome is None or is_about_earlier_step or self._was_retried(wait, reconcile):
            return self._find_stated_failure(wait)
        if reconcile.outcome.subject is Subject.ERROR:
            return self._find_logged_fault(reconcile) or self._find_stated_failure(wait)
        if reconcile.outcome.subject is Subject.EXPECTATION and wait.owed.terminating_pod:
            # KubeRay has deleted a Pod, and does not go on until that Pod is gone.
            return blame_terminating_pod(wait.owed)

        # The reconcile had a write conflict, or waited for its cache to show its own earlier writes. Either way the
        # operator's cache lags. That is weaker evidence than a refusal that the object states. Nor does it prove that
        # the step is owed, so it only keeps a wait charged that is charged already.
        stated_failure = self._find_stated_failure(wait)
        if stated_failure is None and wait.is_charged:
            return Attribution(Blame.OPERATOR, last_at=reconcile.ended)
        return stated_failure

    def _was_retried(self, wait: Wait, failed: Reconcile) -> bool:
        """Whether a later reconcile has followed a failed reconcile, and has ended without an error.

        A successful reconcile may write no line about its end, so in the log it seems to be still running. It counts as
        ended if the log has gone on for `SETTLE_SECONDS` since it began, and the metrics show that the operator has
        finished all work from that time. Without metrics the answer is False.
        """
        actor = wait.owed.actor
        settled_until = min(self.log.until - SETTLE_SECONDS, self.health.get_drained_at(actor.kind))
        return failed.ended < settled_until and not self.log.shows_no_reconcile(actor.id, failed.ended, settled_until)

    def _find_logged_fault(self, reconcile: Reconcile) -> Attribution | None:
        """Return whose fault a reconcile's error is; None for no error, a write conflict, or an unknown error."""
        outcome = reconcile.outcome
        if outcome is None or outcome.subject is not Subject.ERROR:
            return None
        error = Statement(source=StatementSource.LOG, message=outcome.detail, since=reconcile.ended, at=reconcile.ended)
        return self.find_fault(error)

    def _find_stated_failure(self, wait: Wait) -> Attribution | None:
        """Return whose fault the latest failure is that the object's conditions or Events state about this step.

        A condition has no time of its last occurrence. It holds for as long as it is there, so it wins over any Event.
        The result is None if the object states no failure that is understood.
        """
        # Every wait of a backlog is judged at every scrape, and nearly none has a statement, so this saves real time.
        if not wait.owed.actor.statements:
            return None
        statements = (statement for statement in wait.owed.actor.statements if _is_about_step(statement, wait))
        attributions = filter(None, map(self.find_fault, statements))
        return max(attributions, key=lambda attribution: attribution.last_at or math.inf, default=None)

    def _lacks_known_failure(self, reconcile: Reconcile) -> bool:
        """Whether a reconcile ended without an error, or with an error that is not understood.

        A write conflict or a wait for the operator's cache is a known failure, so the answer for those is False.
        """
        if reconcile.outcome is None:
            return True
        return reconcile.outcome.subject is Subject.ERROR and self._find_logged_fault(reconcile) is None

    def _is_in_teams_backoff(self, wait: Wait, now: float) -> bool:
        """Whether the object waits for its retry after a reconcile that failed by its team's fault.

        Such an object is not in the work queue, so even a long queue is not the cause of its wait. The answer is False
        if an event has queued the object anyway, or if another reconcile of the object has begun since the failure. It
        is also False until the log shows a later reconcile of some other object, because only that proves that the log
        goes on.
        """
        if wait.is_queued:
            return False
        actor_id = wait.owed.actor.id
        reconciles = self.log.list_last(actor_id, now)
        if not reconciles:
            return False
        fault = self._find_logged_fault(reconciles[0])
        is_teams_fault = fault is not None and fault.blame is Blame.TEAM
        return is_teams_fault and self.log.shows_no_reconcile(actor_id, reconciles[0].ended, now)

    def _has_caught_up(self, wait: Wait) -> bool:
        """Whether the metrics show that the object is neither queued, nor being reconciled, nor in a back-off.

        The metrics do not say whose write has failed, so any failed write may have put this object in a back-off. The
        pause before a retry doubles each time, so it is at most as long as the wait before it, and at most
        `MAX_BACKOFF_SECONDS`. If the wait began at 100 s and a write last failed at 120 s, the operator must have
        finished all work up to 140 s.

        In any case, the operator must have finished all work up to the last change of the step. Without metrics the
        answer is False.
        """
        failed_at = self.health.failed_at
        latest_retry_at = failed_at + min(MAX_BACKOFF_SECONDS, failed_at - wait.since)
        return self.health.get_drained_at(wait.owed.actor.kind) >= max(wait.changed_at, latest_retry_at)


def blame_terminating_pod(owed: Owed) -> Attribution:
    """Return the attribution of a wait for a Pod that is still terminating. Such a wait is the team's."""
    return Attribution(Blame.TEAM, f"Pod {owed.terminating_pod} is still terminating")


def _is_about_step(statement: Statement, wait: Wait) -> bool:
    """Whether an Event, a condition or a status of the object can explain why this step has not been taken.

    An Event outlives the failure that it reports. So it counts only if it is a Warning about the object itself, and has
    occurred since the step last changed (less `_SKEW_SECONDS`, rounded down to a whole second). KubeRay removes a
    condition with the next success, so a condition's age does not matter. ReplicaFailure counts, but a failed creation
    explains only the step that creates Pods. Any other statement counts only if it reports a failed validation, or if
    the object's state is "failed".
    """
    if statement.source is StatementSource.EVENT:
        # The time of an Event is cut to whole seconds.
        is_recent = (statement.at or 0.0) >= math.floor(wait.changed_at - _SKEW_SECONDS)
        return is_recent and not statement.is_normal and not statement.subject
    if statement.about == "ReplicaFailure":
        return "Create" not in statement.reason or wait.owed.step is OperatorStep.CREATE_PODS
    return statement.reason == "ValidationFailed" or wait.owed.actor.state == "failed"
