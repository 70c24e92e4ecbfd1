"""Finds the running RayJobs and RayServices that starve: they are owed a poll, and newer objects overtake them.

Only a poll shows the operator that a job without a submitter has ended, or that a service has become unhealthy. An idle
RayCluster or a finished job is owed no poll, so it never starves, however long its resync waits.

Suppose that the log has the last poll of a running RayJob at 100 s, so its next poll is due at 103 s. At 163 s the job
starves, if the metrics show that objects at priority -100 were overtaken for that minute (`overtaking`), and another
job has had two turns meanwhile (`rounds`). It starves until its next reconcile, or until it no longer runs.

A missing line of a sampled log proves nothing. So if the log lacks many reconciles, or there is none, the objects are
only counted, from the metrics. A log that is lost would hide their next reconciles too, so the named objects then stop
starving. All times are Unix seconds.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.delay.health import Queue
from advisor.delay.overtaking import POLL_SECONDS, Overtaking, QueueScrape, count_handed_out
from advisor.delay.reconcile_log import ReconcileLog
from advisor.delay.steps.owed import get_details
from advisor.model.harm import STARVED, Harm
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId

_STARVING_SECONDS: Final = 60.0
"""An object starves once its poll has been due for this long."""
_GATHERING_SECONDS: Final = 30.0
"""The first starving objects are listed only after this further time. The last round of polls at -100 is slow, so a
notice would otherwise count one object when dozens are about to follow."""
_MIN_LOGGED_SHARE: Final = 0.9
"""A whole log has at least this share of a minute's reconciles. The lines of the last seconds may not be read yet."""
_GAUGE_LAG_SECONDS: Final = 2.0
"""The metrics may understate the age of a running reconcile by this much."""


def is_polled(owner: ObjectChange) -> bool:
    """Whether KubeRay polls a RayJob or RayService because it runs."""
    details = get_details(owner)
    is_stopping = owner.deletion is not None or details.is_suspended
    return owner.state == "Running" and not is_stopping and not details.other_manager


class Starvation:
    """Follows the objects of one of the kinds in `POLL_SECONDS`."""

    def __init__(self, kind: str, log: ReconcileLog) -> None:
        self.kind = kind
        self._log = log
        self._overtaking = Overtaking(kind)
        self._named: dict[ObjectId, Harm] = {}
        self._none_named_at = 0.0  # the latest scrape after which `_named` was empty
        self._unnamed: Harm | None = None

    def add_scrape(self, time: float, queue: Queue, running: Sequence[ObjectId]) -> list[Harm]:
        """Add a scrape with the objects that run, and return the starvations that it shows to be over."""
        before = self._list_all()
        self._overtaking.add(time, queue, len(running))
        has_whole_log = self._has_whole_log(self._overtaking.list_recent(_STARVING_SECONDS))
        if not has_whole_log:
            self._named = {}
        self._named = {
            subject: replace(harm, until=time)
            for subject in running
            if (harm := self._named.get(subject)) and self._log.get_last_begin(subject, time) <= harm.since
        }
        minute = self._overtaking.list_overtaken(_STARVING_SECONDS)
        if minute and has_whole_log:
            self._name_starving(running, minute)
            self._unnamed = None
        else:
            self._unnamed = self._overtaking.starved
        if not self._named:
            self._none_named_at = time
        lasting = {harm.identity for harm in self._list_all()}
        return [harm for harm in before if harm.identity not in lasting]

    def list_starving(self) -> list[Harm]:
        """Return the objects that starve at the latest scrape, as ongoing."""
        gathered_at = self._none_named_at + _GATHERING_SECONDS
        listed = (harm for harm in self._list_all() if not harm.name or harm.until > gathered_at)
        return [replace(harm, is_ongoing=True) for harm in listed]

    def _list_all(self) -> list[Harm]:
        named = list(self._named.values())
        return named if self._unnamed is None else [*named, self._unnamed]

    def _has_whole_log(self, scrapes: Sequence[QueueScrape]) -> bool:
        """Whether the log has nearly all reconciles between the first and the last scrape; False without scrapes."""
        if not scrapes:
            return False
        rounds = self._log.rounds[self.kind.lower()]
        logged_count = rounds.get(scrapes[-1].time).reconcile_count - rounds.get(scrapes[0].time).reconcile_count
        return logged_count >= _MIN_LOGGED_SHARE * count_handed_out(scrapes)

    def _name_starving(self, running: Sequence[ObjectId], minute: Sequence[QueueScrape]) -> None:
        """Add the objects that starve now: those that have waited longest, and no more than wait at -100."""
        now, queue, _ = minute[-1]
        lapped_until = self._log.rounds[self.kind.lower()].get(now).lapped_until
        latest_turn = min(now - _STARVING_SECONDS, lapped_until) - POLL_SECONDS[self.kind]
        turns = ((self._log.get_last_begin(subject, now), subject) for subject in running if subject not in self._named)
        overdue = sorted((began, subject) for began, subject in turns if max(began, self._log.since) <= latest_turn)
        ready = [(began, subject) for began, subject in overdue if self._is_ready(subject, began, queue, now)]
        room = int(min(scrape.queue.low_priority_depth for scrape in minute)) - len(self._named)
        for began, subject in ready[: max(0, room)]:
            # An object that has had no reconcile since an outage did not starve during the outage.
            since = max(began, minute[0].time - POLL_SECONDS[self.kind])
            name = f"{subject.kind} {subject.namespace}/{subject.name}"
            self._named[subject] = Harm(kind=STARVED, subject=name, since=since, until=now)

    def _is_ready(self, subject: ObjectId, began: float, queue: Queue, now: float) -> bool:
        """Whether an object is in the queue: its last reconcile neither hangs, nor has failed and awaits a retry."""
        finished = self._log.list_last(subject, now)
        if finished and finished[0].began == began:
            return finished[0].outcome is None
        return now - began > queue.longest_running_seconds + _GAUGE_LAG_SECONDS
