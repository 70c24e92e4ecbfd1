"""Follows the ends of jobs that the operator owes, and finds the jobs that KubeRay has failed because it was late.

Once a RayJob's submitter has ended, the operator has to look at the job before a deadline (`knowledge.deadlines`). But
a punctual operator fails a job with the same message if the submitter has merely lost its log stream. So unlike other
waits, an end is not charged by default. It takes a downtime or a measured wait in the queue (`job_queue`), or a failure
that came later than any punctual operator's. And it is never charged if the job is known to have had a reconcile.

Suppose that two submitters end at 100 s, and KubeRay fails both jobs at 133 s:

- The first job's operator was down from 90 s to 132 s. That is a late request of 33 s, and a `Harm`.
- The second job's operator had an empty queue. Nothing is reported.

An end that is in time is never reported as a request. Every job has an end, so these would hide late clean-ups in the
objective's share. The late ends alone make no share either (`Delay.without_job_ends`). All times are Unix seconds.
"""

import math
from dataclasses import dataclass
from typing import Final

from advisor.delay.blame import OperatorActivity
from advisor.delay.downtimes import Downtimes
from advisor.delay.health import SETTLE_SECONDS
from advisor.delay.job_queue import JobQueue
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import JobEnd, OperatorStep, get_details
from advisor.knowledge.deadlines import MAX_PUNCTUAL_SECONDS
from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS
from advisor.model.harm import FAILED_JOB, Harm
from advisor.model.incident import CLEANUP_SECONDS, JOB_END_KEY_SUFFIX, Category, Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId, StatementSource

_ROUNDING_SECONDS: Final = 1.0
"""Kubernetes cuts its timestamps to whole seconds."""
_UNSEEN_SECONDS: Final = _ROUNDING_SECONDS + 1.0
"""A reconcile in the first second after a submitter's end does not count: the operator's cache may lack that end."""
_MAX_VERDICT_SECONDS: Final = 65.0
"""The verdict on an end waits for the next scrape, but no longer than the watcher's longest scrape interval."""


@dataclass(slots=True, eq=False)
class _FollowedEnd:
    """One end, with what the evidence has shown so far."""

    job: ObjectId
    owed: JobEnd
    was_reconciled: bool = False
    is_late: bool = False

    @property
    def since(self) -> float:
        return self.owed.submitter.time

    @property
    def late_at(self) -> float:
        return min(self.owed.deadline_at or math.inf, self.since + CLEANUP_SECONDS)

    @property
    def queued_at(self) -> float:
        """By this time the job is in the queue, even after a reconcile that was too early to count.

        A close activeDeadlineSeconds leaves less time. At least half of it must then be a measured wait.
        """
        return min(self.since + _UNSEEN_SECONDS + RAYJOB_POLL_SECONDS, (self.since + self.late_at) / 2.0)

    @property
    def subject(self) -> str:
        return f"{self.job.kind} {self.job.namespace}/{self.job.name}"

    def make_request(self, result: ObjectChange | None) -> Request:
        """Return it as a request. ``result`` is the RayJob's first version that no longer runs, if there is one."""
        deadline_at = self.owed.deadline_at
        return Request(
            kind=RequestKind.DELETION,
            category=Category.CLEANUP,
            subject=self.subject,
            key=f"{self.since:.3f}{JOB_END_KEY_SUFFIX}",
            step=OperatorStep.END_JOB,
            turns=() if result is None else ((self.since, _find_end_time(result)),),
            waiting_since=self.since if result is None else None,
            is_cancelled=result is not None and result.state == "Running",
            deadline_seconds=None if deadline_at is None else deadline_at - self.since,
        )


class JobEnds:
    """The ends that are owed, and those that are over and await their verdict. The caller adds scrapes to `queue`."""

    def __init__(self, activity: OperatorActivity, downtimes: Downtimes) -> None:
        self._activity = activity
        self._downtimes = downtimes
        self.queue = JobQueue()
        self._owed: dict[ObjectId, _FollowedEnd] = {}
        self._closed: list[tuple[_FollowedEnd, ObjectChange]] = []

    def owe(self, job: ObjectId, owed: JobEnd) -> None:
        """Follow an end until `close`."""
        known = self._owed.get(job)
        if known is not None and known.owed.submitter == owed.submitter:
            known.owed = owed
        else:
            self._owed[job] = _FollowedEnd(job, owed)

    def close(self, result: ObjectChange) -> None:
        """Note that a RayJob no longer runs, or is being deleted. If its end was overdue, `review` will judge it."""
        end = self._owed.pop(result.id, None)
        if end is not None and _find_end_time(result) > end.late_at:
            self._closed.append((end, result))

    def forget_unjudged(self, now: float) -> None:
        """Drop the ends whose verdict is overdue. Beside a standby, they are counted by the leader's watcher."""
        self._closed = [(end, result) for end, result in self._closed if now - result.t < _MAX_VERDICT_SECONDS]

    def review(self, behaviour: Behaviour, now: float) -> tuple[list[Request], list[Harm]]:
        """Judge all ends by the evidence up to ``now``. Return the newly finished late ends and failed jobs."""
        for end in self._owed.values():
            self._review_owed(end, now)
        requests = []
        harms = []
        undecided = []
        for end, result in self._closed:
            if self.queue.scraped_at < result.t and now - result.t < _MAX_VERDICT_SECONDS:
                undecided.append((end, result))
            elif self._was_operator_late(end, result, behaviour):
                requests.append(end.make_request(result))
                if _has_failed_at_deadline(end, result):
                    harms.append(_make_harm(end, result))
        self._closed = undecided
        return requests, harms

    def list_late(self) -> list[Request]:
        """Return the late ends that `review` has not returned yet."""
        owed = [end.make_request(None) for end in self._owed.values() if end.is_late]
        return owed + [end.make_request(result) for end, result in self._closed if end.is_late]

    def _review_owed(self, end: _FollowedEnd, now: float) -> None:
        health = self._activity.health
        has_caught_up = health.get_drained_at(end.job.kind) >= end.queued_at and health.failed_at < end.since
        # The log keeps only the last few reconciles, so one in time has to be remembered.
        if (has_caught_up and now < end.late_at) or self._has_logged_reconcile(end):
            end.was_reconciled = True
        if end.was_reconciled or health.get_drained_at(end.job.kind) >= end.late_at:
            end.is_late = False  # the job goes on running although the operator has looked, or is in a back-off
        elif not end.is_late and now >= end.late_at + SETTLE_SECONDS:
            is_down = self.queue.is_silent(end.queued_at, end.late_at)
            end.is_late = is_down or self.queue.was_stalled(end.queued_at, end.late_at)

    def _has_logged_reconcile(self, end: _FollowedEnd) -> bool:
        """Whether the log shows that the operator has looked at the job in time, and nothing of its own went wrong."""
        for reconcile in self._activity.log.list_between(end.job, end.since, end.late_at - _ROUNDING_SECONDS):
            if reconcile.outcome is None:
                if reconcile.began > end.since + _UNSEEN_SECONDS:
                    return True
            elif not self._activity.is_operators_failure(reconcile):
                return True  # however early it was, since a dashboard's error may begin a long back-off
        return False

    def _was_operator_late(self, end: _FollowedEnd, result: ObjectChange, behaviour: Behaviour) -> bool:
        had_no_time = end.late_at - end.since <= _UNSEEN_SECONDS
        if had_no_time or end.was_reconciled or self._has_logged_reconcile(end):
            return False
        ended_at = _find_end_time(result)
        # A frozen process keeps its counters, so the queue does not show this downtime. But if the job was ended in the
        # middle of it, the operator was working, and only its metrics were out of reach.
        was_down = any(
            start <= end.queued_at and until <= ended_at for start, until in self._downtimes.list_since(end.late_at)
        )
        is_beyond_punctual = _find_stated_time(result) - end.since > MAX_PUNCTUAL_SECONDS
        if is_beyond_punctual and behaviour.keeps_polling_after_errors and _has_failed_at_deadline(end, result):
            return True
        return was_down or self.queue.was_stalled(end.queued_at, end.late_at)


def _find_end_time(result: ObjectChange) -> float:
    """Return by when a RayJob had stopped running. Its watch may have been behind, so its own timestamps come first."""
    return min(result.t, _find_stated_time(result) + _ROUNDING_SECONDS)


def _find_stated_time(result: ObjectChange) -> float:
    """Return a failed RayJob's endTime. A job that is retried has none, so the time of its status stands in."""
    if result.state == "Running":
        return result.t  # it is being deleted
    end_times = (statement.at for statement in result.statements if statement.source is StatementSource.STATUS)
    return next(end_times, None) or get_details(result).status_written_at or result.t


def _has_failed_at_deadline(end: _FollowedEnd, result: ObjectChange) -> bool:
    return end.owed.deadline_at is not None and bool(get_details(result).passed_deadline)


def _make_harm(end: _FollowedEnd, result: ObjectChange) -> Harm:
    return Harm(
        kind=FAILED_JOB,
        subject=end.subject,
        since=end.since,
        until=_find_end_time(result),
        is_retried=result.state == "Retrying",
        submitter_pod=end.owed.submitter.pod,
    )
