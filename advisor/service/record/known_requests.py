"""Remembers the recent requests of one operator, from one answer of the watcher to the next and across its restarts.

A request is something that a user waits for the operator to do, such as starting a job. Each time in which the request
waits for the operator is a "turn". The request's "blame" says whose fault its present wait is.

The watcher keeps its requests only in memory. After a restart it finds the open requests again, but it may not know how
long they have waited, or why. An outage would then seem to end and to begin anew. So the service keeps each request's
earlier turns and its blame, and joins them to what the new watcher reports.

Suppose that a RayJob has waited for its RayCluster since second 100, and the watcher last says so at 200. A new watcher
starts at 300, and reports the RayJob as waiting since 300. If the RayJob still waits for its RayCluster, it has waited
all the time, and the service records one wait since 100. If it now waits for something else, nobody knows when the
first wait ended. The service then records a turn from 100 to 200, and a new wait since 300.
"""

from collections.abc import Iterable, Mapping
from itertools import count, starmap

import msgspec
from msgspec.structs import replace

from advisor.delay.measure import LateWait
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Blame, Request
from advisor.model.signal import Window
from advisor.service.record.windows import join_windows
from advisor.sources.recordings.sidecar import RecentRequests


class KnownRequest(msgspec.Struct, frozen=True, omit_defaults=True):
    """A request as the watcher last reported it, with what only the service knows about it. Times are Unix seconds."""

    reported: Request
    is_open: bool = True  # whether it was in the watcher's last answer
    # Start and end of the waits for the operator that the watcher has forgotten in a restart.
    earlier_turns: tuple[tuple[float, float], ...] = ()
    # When a restarted watcher first reported it, as long as that watcher has no evidence on whose fault the wait is.
    # The blame from before the restart applies meanwhile, for at most 1,000 s. None for any other open request.
    inherited_at: float | None = None
    # The start of a wait that has been late for 380 s without counting towards an incident, which makes that verdict
    # final; None if there has been no such wait. The value stays when the request begins another wait, but then no
    # longer sets the request aside (`is_judged`).
    judged_since: float | None = None

    @property
    def request(self) -> Request:
        """The request with all its waits: those that the watcher reports, and those from before the watcher's restart.

        Waits that touch or overlap become one. So an earlier wait from 100 to 300 and a present wait since 300 give a
        present wait since 100.
        """
        if not self.earlier_turns:
            return self.reported
        turns = join_windows(starmap(Window, (*self.earlier_turns, *self.reported.turns)))
        waiting_since = self.reported.waiting_since
        if waiting_since is not None:
            while turns and turns[-1].end >= waiting_since:
                touching_turn = turns.pop()
                waiting_since = min(waiting_since, touching_turn.start)
        finished_turns = tuple((turn.start, turn.end) for turn in turns)
        return replace(self.reported, turns=finished_turns, waiting_since=waiting_since)

    @property
    def is_judged(self) -> bool:
        """Whether the request is left out when incidents are looked for, because the verdict on its wait is final.

        The result becomes False again as soon as the request begins another wait.
        """
        judged_since = self.judged_since
        if judged_since is None:
            return False
        return all(start <= judged_since for start, _ in self.request.list_turns(0.0))

    def is_continued_by(self, request: Request, is_restart: bool) -> bool:
        """Whether a newly reported request of the same object and kind is this request, and not a later one.

        Normally the two must have the same identity. Even then, a request whose first wait begins after the end of this
        request's last finished wait is a new request. If this request has no finished wait, or the reported one has no
        wait at all, the identity alone decides.

        The identity can change while the watcher is down. So after a restart, a request that was waiting is continued
        whatever the new identity is. A request that was not waiting still needs the same identity. The times of the
        waits play no part after a restart.
        """
        has_same_identity = request.identity == self.reported.identity
        if is_restart:
            return self.reported.waiting_since is not None or has_same_identity
        if not has_same_identity:
            return False
        new_turns = request.list_turns(0.0)
        if not new_turns or not self.reported.turns:
            return True
        first_new_start, _ = new_turns[0]
        _, last_known_end = self.reported.turns[-1]
        return first_new_start <= last_known_end

    def update(self, reported: Request, seen_at: float, now: float, *, is_restart: bool) -> "KnownRequest":
        """Return this request with the watcher's next report of it. ``seen_at`` is the time of the previous report.

        Usually the new report just replaces the old report. After a restart of the watcher, the waits so far are kept
        as well. A request that still waits for the same operator step has also waited while the watcher was down. Any
        other request is counted as waiting only up to ``seen_at``.

        A restarted watcher may call a wait "unexplained", because it has not seen the failure behind that wait. It sees
        that failure at the next reconcile, which back-off can put off for up to 1,000 s. For that long, the request
        keeps the blame and the quoted error from before the restart, and counts as waiting for the operator. That needs
        the request to have been waiting for the same step before, and ends with the first report that has another step
        or blame. Until then, each report is treated like the first report after the restart.
        """
        inherited_at = now if is_restart else self.inherited_at
        if inherited_at is None:
            return replace(self, reported=reported)

        is_same_wait = self.reported.waiting_since is not None and reported.step == self.reported.step
        is_unexplained = reported.held_since is not None and reported.blame is Blame.UNEXPLAINED
        may_await_retry = now - inherited_at < MAX_BACKOFF_SECONDS
        if is_same_wait and is_unexplained and may_await_retry:
            reported = replace(
                reported,
                waiting_since=reported.held_since,
                held_since=None,
                blame=self.reported.blame,
                quote=self.reported.quote,
            )
        else:
            inherited_at = None

        earlier_wait_until = seen_at
        new_turns = reported.list_turns(now)
        if is_same_wait and new_turns:
            # The earlier wait is extended to the begin of the newly reported wait, so that the two become one.
            first_new_start, _ = new_turns[0]
            earlier_wait_until = max(seen_at, first_new_start)
        earlier_turns = self.request.list_turns(earlier_wait_until)
        return replace(self, reported=reported, earlier_turns=earlier_turns, inherited_at=inherited_at)

    def close(self, seen_at: float, *, is_restart: bool) -> "KnownRequest":
        """Return this request as finished, because the watcher no longer lists it. It was last listed at ``seen_at``.

        Suppose that the request was still waiting then. If a restart has made the watcher lose the request, that wait
        counts up to ``seen_at``. A watcher that has run all the time has dropped the request on purpose, so the
        unfinished wait does not count at all.

        A request that still has its blame from before a restart (`inherited_at`) counts as lost in that restart, even
        without ``is_restart``. Finished waits stay in all cases.
        """
        is_lost_in_restart = is_restart or self.inherited_at is not None
        earlier_turns = self.request.list_turns(seen_at) if is_lost_in_restart else self.earlier_turns
        finished = replace(self.reported, waiting_since=None)
        return replace(self, reported=finished, earlier_turns=earlier_turns, is_open=False)


class KnownRequests:
    """The remembered requests of one operator.

    Each request has a number, under which the record stores it. Changes are collected until `take_changes` hands them
    over, so that a reading writes only the requests that have changed.
    """

    def __init__(self, stored: Mapping[int, KnownRequest]) -> None:
        self._by_number = dict(stored)
        self._free_numbers = count(max(stored, default=0) + 1)
        self._changes: dict[int, KnownRequest | None] = {}

    def add_answer(self, recent: RecentRequests, seen_at: float, watched_since: float) -> list[Request]:
        """Take the watcher's next list of requests, and return the requests that it listed last time and now lacks.

        The returned requests are finished, and their delay is final. Each listed request either continues a remembered
        request or is added as new. If it could continue several, it continues the one that was added last. ``seen_at``
        and ``watched_since`` are the `time` and the `observed_since` of the previous list.
        """
        unmatched = {number: known for number, known in self._by_number.items() if known.is_open}
        restarted_numbers = {
            number for number, known in unmatched.items() if _has_missed_begin(recent, known, seen_at, watched_since)
        }
        numbers_by_topic: dict[object, list[int]] = {}
        for number, known in unmatched.items():
            numbers_by_topic.setdefault(_get_topic(known.reported), []).append(number)

        for request in recent.requests:
            candidates = [number for number in numbers_by_topic.get(_get_topic(request), ()) if number in unmatched]
            matches = [
                number
                for number in candidates
                if unmatched[number].is_continued_by(request, number in restarted_numbers)
            ]
            if matches:
                number = matches[-1]
                known = unmatched.pop(number)
                self._set(number, known.update(request, seen_at, recent.time, is_restart=number in restarted_numbers))
            else:
                self._set(next(self._free_numbers), KnownRequest(request))

        for number, known in unmatched.items():
            self._set(number, known.close(seen_at, is_restart=number in restarted_numbers))
        return [self._by_number[number].request for number in unmatched]

    def list_open(self) -> list[Request]:
        """Return the requests that were in the watcher's last answer, including those that had just finished."""
        return [known.request for known in self._by_number.values() if known.is_open]

    def list_unjudged(self) -> list[Request]:
        """Return all remembered requests, open or finished, except those that `mark_judged` has set aside."""
        return [known.request for known in self._by_number.values() if not known.is_judged]

    def mark_judged(self, waits: Iterable[LateWait]) -> None:
        """Set the requests of some late waits aside: `list_unjudged` leaves each out until it begins another wait."""
        wait_since_by_request = {wait.request: wait.since for wait in waits}
        if not wait_since_by_request:
            return
        for number, known in list(self._by_number.items()):
            request = known.request
            if request in wait_since_by_request:
                self._set(number, replace(known, judged_since=wait_since_by_request[request]))

    def forget(self, before: float) -> None:
        """Forget the finished requests whose waits all ended before a Unix time. Open requests are always kept."""
        for number, known in list(self._by_number.items()):
            if not known.is_open and all(end < before for _, end in known.request.turns):
                del self._by_number[number]
                self._changes[number] = None

    def clear(self) -> None:
        """Forget all requests."""
        self._changes.update(dict.fromkeys(self._by_number))
        self._by_number.clear()

    def take_changes(self) -> dict[int, KnownRequest | None]:
        """Return the requests that have changed since the last call, by number. None stands for a forgotten request."""
        changes = self._changes
        self._changes = {}
        return changes

    def _set(self, number: int, known: KnownRequest) -> None:
        if self._by_number.get(number) != known:
            self._by_number[number] = known
            self._changes[number] = known


def _has_missed_begin(recent: RecentRequests, known: KnownRequest, seen_at: float, watched_since: float) -> bool:
    """Whether an answer comes from another watcher than the previous answer, which started after a request had begun.

    For that request the change of watchers counts as a restart. A gap between the two watchers is not needed: in a
    rolling update the new watcher starts before the old watcher stops, but it still has not seen the request's begin.

    A request begins with its first wait for the operator. If it has had none, the time of the previous answer
    (``seen_at``) is taken instead.
    """
    is_other_watcher = recent.observed_since != watched_since
    if not is_other_watcher:
        return False
    request_began_at = min((seen_at, *(start for start, _ in known.request.list_turns(seen_at))))
    return recent.observed_since > request_began_at


def _get_topic(request: Request) -> tuple[str, str, str]:
    """Return the object, kind and category of a request, by which it is found again in the watcher's next answer.

    The request's identity is not enough for that. It can change if the object changes while no watcher is running.
    """
    return request.subject, request.kind, request.category
