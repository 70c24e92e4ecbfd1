"""Keeps the state of one request while it is open: its present wait, and the operator's turns that are over.

A request passes back and forth between the operator and others: KubeRay creates the Pods, the nodes start them, and
KubeRay reports them ready. A *turn* is an unbroken time in which the request waits for the operator, and only the turns
count as operator delay. One turn can consist of several *waits*, because each sign of progress begins a new wait.

Evidence arrives later than the wait that it explains, so the present wait can still change its attribution. The waits
before it cannot. Suppose that a RayCluster needs three Pods from 100 s on, and the operator creates the first Pod at
120 s. At 125 s, the log shows that a quota has refused the second Pod. The present wait, which began at 120 s, becomes
the team's. The turn from 100 s to 120 s stays charged to the operator, so the operator delay is 20 s.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED, Attribution, Wait, blame_terminating_pod
from advisor.delay.steps import OperatorStep, Owed
from advisor.model.incident import Blame, Request

_MAX_TURNS: Final = 3
"""Of its turns that are over, a request keeps only this many, the longest ones. A turn that still goes on counts in
addition. An ordinary start has no more than three. Without this limit, a Pod that fails and is replaced within half a
second, 500 times in a row, would add up to minutes of operator delay."""
_MAX_QUOTE_CHARACTERS: Final = 500
"""The error message that a `Request` quotes is cut off after this many characters."""


@dataclass(slots=True, eq=False)
class OpenRequest:
    """A request that has not finished yet. All times are Unix seconds.

    Attributes:
        key: distinguishes the request from the other requests of the same object and category.
        opened_at: when the ledger opened the request.
        wait: the present wait.
        is_found: the ledger did not see the request's first step become due. It found the step when it first saw an
            object, after a pause, or after a change of the operator's `Behaviour`.
        is_lower_bound: the begin or end of a wait was not observed, so the true operator delay may be longer. A wait
            that was found does not make this True if it is dated from the time at which the objects say that it became
            due.
        pod_count: the largest number of Pods that the request has been about.
        turns: the start and end of the turns that are over. Only the `_MAX_TURNS` longest are kept.
        turn_since: when the present turn began, if it began with an earlier wait than the present one; otherwise None.
        last_step: the last operator step before the present wait; None if there was none.
        failure: the last failed attempt that was charged as operator delay and has an error to quote; `NOT_TRIED` if
            there was none.
        has_creation: an object has been created in the request's family since the request opened.
        is_cancelled: the user deleted or edited the object before the operator took the step, and no step is left for
            the request. An edit that leads to another step does not cancel the request.
        passed_over: the step of a wait that was judged to be unexplained; None if there was none. Only a later such
            step of the same object replaces it. It becomes None again if the operator turns out to have missed the
            event.
        blind_creation_at: when the first awaited Pod or RayCluster was created, if the ledger saw that object only
            while its watches were behind.
    """

    key: str
    opened_at: float
    wait: Wait
    is_found: bool
    is_lower_bound: bool = False
    pod_count: int = 0
    turns: tuple[tuple[float, float], ...] = ()
    turn_since: float | None = None
    last_step: OperatorStep | None = None
    failure: Attribution = NOT_TRIED
    has_creation: bool = False
    is_cancelled: bool = False
    passed_over: Owed | None = None
    blind_creation_at: float | None = None

    @property
    def subject(self) -> str:
        """The object that the request is for, as "Kind namespace/name"."""
        kind, namespace, name = self.wait.owed.subject
        return f"{kind} {namespace}/{name}"

    def choose_step(self, steps: Sequence[Owed]) -> Owed:
        """Return the step that the request should wait for, out of the steps that are due. Usually that is the first.

        If the operator has passed over a step for no known reason, the first other step of the operator is returned
        instead, if there is one. Otherwise a RayService whose update is never acknowledged would hide that its
        RayCluster also waits for a new head Pod. A step whose demand has changed (see `_get_demand`) counts as another
        step.
        """
        if self.passed_over is None or len(steps) == 1:
            return steps[0]
        passed_over_identity = _identify(self.passed_over)
        for owed in steps:
            if owed.step is not OperatorStep.WAIT and _identify(owed) != passed_over_identity:
                return owed
        return steps[0]

    def move_on(self, owed: Owed, now: float) -> None:
        """Continue with the step that is owed now, which may be the same step as before.

        Another step, the same step of another object, or fewer Pods left to create or delete, is progress. A new wait
        then begins, and the time that was charged so far stays charged for good.

        If the same step only asks for something else, for example for more Pods, earlier evidence no longer applies. A
        wait that is charged, or that still awaits its first evidence, keeps its begin. Any other wait begins again.
        `_get_demand` says what a step asks for. If that is unchanged too, the wait simply goes on.
        """
        wait = self.wait
        previous = wait.owed
        is_other_step = owed.step != previous.step or owed.actor.id != previous.actor.id
        if is_other_step or owed.pod_count < previous.pod_count:
            if wait.is_charged and self.turn_since is None:
                self.turn_since = wait.since
            if previous.step is not OperatorStep.WAIT:
                self.last_step = previous.step
            self.wait = begin_wait(owed, now)
            if not self.wait.is_charged:
                self._end_turn(now)
        elif _get_demand(owed) == _get_demand(previous):
            wait.owed = owed
        elif wait.is_charged or (wait.attribution is None and wait.may_be_charged):
            wait.owed = owed
            wait.changed_at = now
            wait.refusal = None
            wait.is_queued = False
        else:
            self.wait = begin_wait(owed, now)

    def apply_attribution(self, attribution: Attribution, now: float) -> None:
        """Give the present wait a new attribution, which says who is responsible for it.

        If the wait was charged to the operator and is now a team's or unexplained, the whole present wait stops
        counting as operator delay. In the opposite case, the wait is charged only from the operator's latest failure
        on, or from ``now`` if that time is unknown. A wait that had no attribution keeps its begin.

        A wait in the outage of an admission policy is an exception. It stays charged while the new attribution names a
        policy or blames the operator. Otherwise it is no longer charged from ``now`` on, but its time so far stays
        charged.
        """
        wait = self.wait
        is_operators_fault = attribution.blame is Blame.OPERATOR
        if wait.attribution is not None and not wait.is_charged and is_operators_fault:
            wait.since = max(wait.since, attribution.last_at or now)
            # The team's refusal will be the reason again once the operator's failure is over.
            wait.refusal = wait.attribution if wait.attribution.blame is Blame.TEAM else None
        if wait.is_policy_outage and not is_operators_fault and not attribution.policies:
            # The wait was charged for the outage of an admission policy, but no policy refuses the object any more.
            # The time of the outage stays charged.
            self.interrupt(now)
        wait.attribution = attribution

        if attribution.blame is Blame.UNEXPLAINED:
            # A passed-over step of another object is not replaced, or `choose_step` would alternate between the two.
            can_replace = self.passed_over is None or self.passed_over.actor.id == wait.owed.actor.id
            if can_replace:
                self.passed_over = wait.owed
        if not wait.is_charged:
            self._end_turn(wait.since)
        elif attribution.quote:
            self.failure = attribution._replace(blame=self._get_blame())

    def interrupt(self, now: float) -> None:
        """End the present turn at ``now``, so that its time stays charged, and let the wait begin again from ``now``.

        The wait also stops counting as part of a policy's outage. Nothing happens if the wait is not charged.
        """
        wait = self.wait
        if not wait.is_charged:
            return
        if self.turn_since is None:
            self.turn_since = wait.since
        self._end_turn(now)
        wait.since = now
        wait.is_policy_outage = False

    def skip_blind_time(self, owed: Owed, blind_since: float, now: float) -> None:
        """Continue after the watches were behind from ``blind_since`` until ``now``. ``owed`` is the step that is due.

        If the same step is still owed with the same demand (see `_identify`), and nothing was created for it, the
        request has waited throughout, and nothing changes. Otherwise the operator has acted at an unknown time. If the
        old wait was charged, it then counts only until ``blind_since``, or until the creation of the first awaited
        object if that is later. A new wait begins now.
        """
        previous = self.wait.owed
        if self.blind_creation_at is None and _identify(owed) == _identify(previous):
            return
        self._end_unobserved_wait(blind_since)
        if previous.step is not OperatorStep.WAIT:
            self.last_step = previous.step
        self.wait = begin_wait(owed, now)
        self.blind_creation_at = None

    def freeze(self) -> Request:
        """Return the present state as an immutable `Request`.

        A present wait that counts as operator delay gives `Request.waiting_since`. A wait that is a team's or is
        unexplained gives `Request.held_since`. So does a wait for a certain step that still awaits its first evidence,
        and its blame is UNEXPLAINED.

        Both times are None while the request only waits for others, such as for its Pods to start, or for an uncertain
        step without any evidence. Blame and quote are then those of the last charged failure, or OPERATOR and "" if
        there was no such failure.
        """
        wait = self.wait
        owed = wait.owed
        is_charged = wait.is_charged
        is_held = not is_charged and (wait.attribution is not None or wait.may_be_charged)
        if is_charged or is_held:
            blame = self._get_blame()
            quote = "" if wait.attribution is None else wait.attribution.quote
        else:
            blame = self.failure.blame
            quote = self.failure.quote
        waiting_since = None
        if is_charged:
            waiting_since = wait.since if self.turn_since is None else self.turn_since
        step = self.last_step if owed.step is OperatorStep.WAIT else owed.step
        is_held_by_terminating_pod = wait.attribution == blame_terminating_pod(owed)
        return Request(
            kind=owed.kind,
            category=owed.category,
            subject=self.subject,
            key=self.key,
            step=step or "",
            pod_count=self.pod_count,
            turns=self.turns,
            waiting_since=waiting_since,
            held_since=wait.since if is_held else None,
            terminating_pod=owed.terminating_pod if is_held_by_terminating_pod else "",
            is_lower_bound=self.is_lower_bound,
            is_cancelled=self.is_cancelled,
            blame=blame,
            quote=quote[:_MAX_QUOTE_CHARACTERS],
        )

    def freeze_blind(self, blind_since: float) -> Request:
        """Return an immutable `Request` for a time in which the watches are behind, without changing this request.

        The operator may have taken the step unseen. So the result does not wait for the operator any more. If the
        present wait is charged, its turn ends at ``blind_since``, or at the creation of the first awaited object if
        that is later.
        """
        copy = replace(self)
        copy.skip_blind_time(clear_step(self.wait.owed), blind_since, now=0.0)
        return copy.freeze()

    def freeze_unproven(self) -> Request:
        """Return an immutable `Request` in which the present wait is unexplained, and so is no operator delay.

        This request itself is not changed. Later evidence against the operator can still charge the whole wait.
        """
        copy = replace(self, wait=replace(self.wait))
        copy.apply_attribution(UNEXPLAINED, self.wait.since)
        return copy.freeze()

    def _get_blame(self) -> Blame:
        """Return who is responsible for the present wait: PLATFORM in a policy's outage, UNEXPLAINED if not known."""
        attribution = self.wait.attribution
        if attribution is None:
            return Blame.UNEXPLAINED
        if self.wait.is_policy_outage and attribution.policies:
            return Blame.PLATFORM
        return attribution.blame

    def _end_unobserved_wait(self, blind_since: float) -> None:
        """End the present turn at the last time at which the request is known to have waited.

        That is ``blind_since``, when the watches fell behind, or the later creation of the first awaited object. The
        operator delay is marked as a lower bound. Nothing happens if the present wait is not charged.
        """
        wait = self.wait
        if not wait.is_charged:
            return
        waited_until = max(blind_since, self.blind_creation_at or blind_since)
        self.is_lower_bound = True
        if self.turn_since is None and wait.since < waited_until:
            self.turn_since = wait.since
        self._end_turn(waited_until)

    def _end_turn(self, time: float) -> None:
        """Record the turn from `turn_since` until ``time``. Nothing happens if `turn_since` is None.

        If the request then has more than `_MAX_TURNS` turns, its shortest turn is dropped.
        """
        if self.turn_since is None:
            return
        turns = [*self.turns, (self.turn_since, max(time, self.turn_since))]
        if len(turns) > _MAX_TURNS:
            shortest_turn = min(turns, key=lambda turn: turn[1] - turn[0])
            turns.remove(shortest_turn)
        self.turns = tuple(turns)
        self.turn_since = None


def begin_wait(owed: Owed, now: float) -> Wait:
    """Return the wait for a step that has just become due, with the attribution that it has before any evidence.

    The wait is the team's if the step names a mistake in the spec, or if the request only waits for a Pod to terminate.
    A step that the operator certainly owes is charged to the operator. An uncertain step, or an ordinary wait for
    others such as the scheduler, has no attribution.
    """
    attribution: Attribution | None
    if owed.mistake:
        attribution = Attribution(Blame.TEAM, owed.mistake)
    elif owed.step is OperatorStep.WAIT:
        attribution = blame_terminating_pod(owed) if owed.terminating_pod else None
    else:
        attribution = NOT_TRIED if owed.is_certain else None
    return Wait(owed, now, now, attribution)


def clear_step(owed: Owed) -> Owed:
    """Return a copy of ``owed`` in which the operator owes nothing, and no Pod or mistake holds the request up."""
    return owed._replace(step=OperatorStep.WAIT, terminating_pod="", mistake="")


def _identify(owed: Owed) -> tuple[object, ...]:
    """Return a value that is equal for two owed steps if they are the same step, object and demand.

    The object is the step's actor. The *demand* is the number of Pods left to create or delete, the actor's generation
    and state, whether the step is certain, and whether a Pod is terminating. So creating five Pods and creating three
    Pods for the same RayCluster give different values.
    """
    return owed.step, owed.actor.id, *_get_demand(owed)


def _get_demand(owed: Owed) -> tuple[object, ...]:
    """Return the details of what a step asks for. When they change, earlier evidence about the wait no longer applies.

    For example, a quota that refused one generation of a spec may admit the next generation. The details are the number
    of Pods left, the actor's generation and state, whether the step is certain, and whether any Pod is terminating. The
    name of that Pod and the step's due time are not among them.
    """
    return owed.pod_count, owed.actor.generation, owed.actor.state, owed.is_certain, bool(owed.terminating_pod)
