"""Applies the evidence to the present wait of one open request. `blame` says what each piece of evidence shows.

A failed attempt at the operator step decides first. Without a failure, the question is whether the operator has had its
chance to take the step. If neither is known, the wait keeps the attribution that it has. `judge_wait` names the two
exceptions.

A wait that was *found* has no attribution at first, because it began before the watcher saw the object. Its first
evidence also decides when the wait began. Suppose that the watcher starts at 190 s, and finds a RayJob that was created
at 100 s and has no status. The operator's last trace in any object is a Pod from 130 s. After `SETTLE_SECONDS` of
observation, the wait has lasted long enough to be judged. If the operator is down then, the wait is charged from 130 s.
It is not charged from 100 s, since the operator still worked until 130 s, and the RayJob may have been stuck for a
reason of its own.
"""

import math
from collections.abc import Iterable

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED, Attribution, OperatorActivity, Wait
from advisor.delay.health import SETTLE_SECONDS
from advisor.delay.measure import MIN_OBSERVED_SECONDS
from advisor.delay.open_request import OpenRequest
from advisor.delay.steps import OperatorStep
from advisor.model.incident import Blame


def judge_wait(
    request: OpenRequest,
    family_requests: Iterable[OpenRequest],
    activity: OperatorActivity,
    worked_at: float,
    now: float,
) -> None:
    """Update who is responsible for the present wait of a request, by the evidence up to ``now``.

    Nothing changes if the request waits for somebody other than the operator, such as the scheduler. Otherwise a failed
    attempt decides first, and then whether the operator has had its chance. Having had its chance changes nothing for a
    wait that is a team's fault, or for an uncertain step whose wait has no attribution yet.

    If neither is known, the wait keeps its attribution, with two exceptions. An unexplained wait is the operator's
    again if the log shows that the operator missed its event. And a wait without an attribution is charged from
    `SETTLE_SECONDS` after it was first seen, if its step is certainly owed and `Health.shows_trouble` is True, as it
    also is without metrics.

    Args:
        request: the request to judge. It is changed in place.
        family_requests: all open requests of the same Ray object and its RayClusters.
        activity: what the operator's log and metrics show.
        worked_at: the operator's last work before the observation, by the timestamps of the objects.
        now: the present Unix time.
    """
    wait = request.wait
    if wait.owed.step is OperatorStep.WAIT:
        return
    if wait.attribution == UNEXPLAINED and activity.has_missed_event(wait, now):
        # An idle operator writes no log lines, so only its next lines reveal that it never reacted to this object. By
        # then the empty queue has made the wait unexplained. That was wrong, so the wait is the operator's again.
        wait.attribution = NOT_TRIED
        request.passed_over = None

    attribution = activity.find_failure(wait, now) or _find_earlier_refusal(wait, family_requests)
    # A wait that is a team's fault stays so until there is another failure. And the operator's inaction means nothing
    # for a step that may not be owed at all.
    is_teams_fault = wait.attribution is not None and wait.attribution.blame is Blame.TEAM
    is_known_to_be_owed = wait.owed.is_certain or wait.attribution is not None
    if attribution is None and is_known_to_be_owed and not is_teams_fault:
        attribution = activity.find_inaction(wait, now)

    if wait.attribution is None:
        # Without evidence about this object itself, a wait for a certain step is charged once it has lasted 4 s, if the
        # operator is down, has new failed writes or a slow queue for this kind of object, or has no metrics.
        is_overdue = wait.owed.is_certain and now - wait.since >= SETTLE_SECONDS
        if attribution is None and is_overdue and activity.health.shows_trouble(wait.owed.actor.kind, now):
            attribution = NOT_TRIED
        if attribution is not None:
            wait.since = _find_begin(wait, attribution, worked_at)
            if wait.since != wait.owed.due_at:
                request.is_lower_bound = True
    if attribution is not None:
        request.apply_attribution(attribution, now)


def _find_earlier_refusal(wait: Wait, family_requests: Iterable[OpenRequest]) -> Attribution | None:
    """Return the team's mistake that keeps the operator from noticing that a deadline or TTL has passed.

    Suppose that a quota refuses the RayCluster of a RayJob, so that the RayJob is in a long back-off. Then its deadline
    passes. No event wakes the RayJob for that, so the wait for the deadline's step is the team's fault too.

    The result is None if the step has no set time, if an event has queued the object, or if no other request of the
    same object waits by its team's fault.
    """
    if not wait.owed.is_timed or wait.is_queued:
        return None
    for request in family_requests:
        other_wait = request.wait
        if other_wait is wait or other_wait.owed.actor.id != wait.owed.actor.id:
            continue
        attribution = other_wait.attribution
        if attribution is not None and attribution.blame is Blame.TEAM:
            # No admission policy has refused this step, so this wait must not count towards the outage of a policy.
            return attribution._replace(policies=frozenset())
    return None


def _find_begin(wait: Wait, attribution: Attribution, worked_at: float) -> float:
    """Return the Unix time at which a wait began, now that the wait gets its first attribution.

    Until now, ``wait.since`` is the time at which the wait was first seen. That time is returned if nothing better is
    known. For a step that is certainly owed, the result is also never later than ``wait.since``: a wait that was first
    seen at 1,000 s and first failed at 1,030 s begins at 1,000 s at the latest. The first rule that applies decides:

    - A step that was not certain to be owed counts from its first failure, which proves that the operator tried it.
      Only here may the result be later than ``wait.since``.
    - A wait that is not the operator's fault counts from when the step became due. If that time is unknown, the wait
      counts from its first failure.
    - A wait that is the operator's fault counts from its first failure or from the operator's last work for any object
      (``worked_at``), whichever is earlier, but not from before the step became due. The operator's last work is
      ignored if the due time is unknown, or if that work came more than `MIN_OBSERVED_SECONDS` after the due time.
    """
    due_at = wait.owed.due_at
    if not wait.owed.is_certain:
        return attribution.first_at or wait.since
    if attribution.blame is not Blame.OPERATOR:
        return min(wait.since, due_at or attribution.first_at or math.inf)

    # An operator that went on working for five minutes has had its chance to take this step. The object was then stuck
    # for a reason of its own, and the time at which the operator stopped says nothing about this wait.
    was_passed_over = due_at is not None and due_at + MIN_OBSERVED_SECONDS < worked_at
    stopped_at = math.inf if was_passed_over else max(due_at or math.inf, worked_at)
    failing_since = max(due_at or 0.0, attribution.first_at or math.inf)
    return min(wait.since, stopped_at, failing_since)
