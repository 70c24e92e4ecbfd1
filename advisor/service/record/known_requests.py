"""The recent requests of one operator, joined from a watcher's answers and across its restarts.

A sidecar keeps its requests in memory. After a restart it finds the open ones again, but not how long they have waited
or why. An outage would then seem to end and begin anew. So the service keeps each request's earlier turns and its
blame, and joins them to what the new process reports.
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
    """A request as a watcher last reported it, with what only the service knows of it."""

    reported: Request
    is_open: bool = True  # it was in the last answer
    earlier_turns: tuple[tuple[float, float], ...] = ()  # that a watcher has forgotten in a restart
    inherited_at: float | None = None  # a restart, since which the watcher has had no evidence on its wait
    judged_since: float | None = None  # the start of a late wait that no longer matters for incidents

    @property
    def request(self) -> Request:
        """The request with all its turns."""
        reported, waiting_since = self.reported, self.reported.waiting_since
        if not self.earlier_turns:
            return reported
        turns = join_windows(starmap(Window, (*self.earlier_turns, *reported.turns)))
        while waiting_since is not None and turns and turns[-1].end >= waiting_since:
            waiting_since = min(waiting_since, turns.pop().start)
        return replace(reported, turns=tuple((turn.start, turn.end) for turn in turns), waiting_since=waiting_since)

    @property
    def is_judged(self) -> bool:
        """Whether its last wait no longer matters for incidents."""
        since = self.judged_since
        return since is not None and all(start <= since for start, _ in self.request.list_turns(0.0))

    def is_continued_by(self, request: Request, is_restart: bool) -> bool:
        """Whether a request on the same topic is this one, and not its successor."""
        if is_restart:
            return self.reported.waiting_since is not None or request.identity == self.reported.identity
        turns, known = request.list_turns(0.0), self.reported.turns
        begins_afterwards = bool(known and turns) and turns[0][0] > known[-1][1]
        return request.identity == self.reported.identity and not begins_afterwards

    def update(self, found: Request, seen_at: float, now: float, *, is_restart: bool) -> "KnownRequest":
        """Take the next report. One that is at the same step after a restart has waited all the time."""
        inherited_at = now if is_restart else self.inherited_at
        if inherited_at is None:
            return replace(self, reported=found)
        is_same_wait = self.reported.waiting_since is not None and found.step == self.reported.step
        # The evidence is the next reconcile, which back-off may put off. Until then, the earlier evidence holds.
        lacks_evidence = found.held_since is not None and found.blame is Blame.UNEXPLAINED
        if is_same_wait and lacks_evidence and now - inherited_at < MAX_BACKOFF_SECONDS:
            blame, quote = self.reported.blame, self.reported.quote
            found = replace(found, waiting_since=found.held_since, held_since=None, blame=blame, quote=quote)
        else:
            inherited_at = None
        turns = found.list_turns(now) if is_same_wait else ()
        earlier_turns = self.request.list_turns(max(seen_at, turns[0][0]) if turns else seen_at)
        return replace(self, reported=found, earlier_turns=earlier_turns, inherited_at=inherited_at)

    def close(self, seen_at: float, *, is_restart: bool) -> "KnownRequest":
        """End it. Its last wait counts as far as it was seen, unless the watcher has taken it back."""
        is_lost = is_restart or self.inherited_at is not None
        turns = self.request.list_turns(seen_at) if is_lost else self.earlier_turns
        return replace(self, reported=replace(self.reported, waiting_since=None), earlier_turns=turns, is_open=False)


class KnownRequests:
    """Requests by a number of their own, with the changes that are not stored yet."""

    def __init__(self, stored: Mapping[int, KnownRequest]) -> None:
        self._known = dict(stored)
        self._numbers = count(max(stored, default=0) + 1)
        self._changes: dict[int, KnownRequest | None] = {}

    def add_answer(self, recent: RecentRequests, seen_at: float, watched_since: float) -> list[Request]:
        """Take a watcher's answer, and return the requests that it no longer has.

        ``seen_at`` and ``watched_since`` are the `time` and `observed_since` of the answer before.
        """

        def is_restart(known: KnownRequest) -> bool:
            """In a rolling update there is no gap, but the new watcher has not seen the request's begin."""
            begin = min((seen_at, *(start for start, _ in known.request.list_turns(seen_at))))
            return recent.observed_since != watched_since and recent.observed_since > begin

        missing = {number: known for number, known in self._known.items() if known.is_open}
        restarted = {number for number, known in missing.items() if is_restart(known)}
        by_topic: dict[object, list[int]] = {}
        for number, known in missing.items():
            by_topic.setdefault(_get_topic(known.reported), []).append(number)
        for request in recent.requests:
            numbers = (number for number in by_topic.get(_get_topic(request), ()) if number in missing)
            if same := [number for number in numbers if missing[number].is_continued_by(request, number in restarted)]:
                known = missing.pop(same[-1])
                self._set(same[-1], known.update(request, seen_at, recent.time, is_restart=same[-1] in restarted))
            else:
                self._set(next(self._numbers), KnownRequest(request))
        for number, known in missing.items():
            self._set(number, known.close(seen_at, is_restart=number in restarted))
        return [self._known[number].request for number in missing]

    def list_open(self) -> list[Request]:
        """Return the requests of the last answer."""
        return [known.request for known in self._known.values() if known.is_open]

    def list_unjudged(self) -> list[Request]:
        """Return the requests that still matter for incidents."""
        return [known.request for known in self._known.values() if not known.is_judged]

    def mark_judged(self, waits: Iterable[LateWait]) -> None:
        """Leave the requests of some waits out from now on, until they wait again."""
        since = {wait.request: wait.since for wait in waits}
        for number, known in list(self._known.items()) if since else ():
            if known.request in since:
                self._set(number, replace(known, judged_since=since[known.request]))

    def forget(self, before: float) -> None:
        """Forget the requests that were over before a time."""
        for number, known in list(self._known.items()):
            if not known.is_open and all(end < before for _, end in known.request.turns):
                del self._known[number]
                self._changes[number] = None

    def clear(self) -> None:
        """Forget all requests."""
        self._changes.update(dict.fromkeys(self._known))
        self._known.clear()

    def take_changes(self) -> dict[int, KnownRequest | None]:
        """Return the changes since the last call; None stands for a forgotten request."""
        changes, self._changes = self._changes, {}
        return changes

    def _set(self, number: int, known: KnownRequest) -> None:
        if self._known.get(number) != known:
            self._known[number] = self._changes[number] = known


def _get_topic(request: Request) -> tuple[str, str, str]:
    """Return what no two open requests share; the identity changes with the object while no sidecar watches it."""
    return request.subject, request.kind, request.category
