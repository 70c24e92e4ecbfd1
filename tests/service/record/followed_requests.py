"""Late requests as a watcher reports them, and a record that follows those answers."""

from msgspec.structs import replace

from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.signal import Window
from advisor.service.store.store import Store
from advisor.sources.recordings.sidecar import RecentRequests

BEGIN = 1_800_000_000.0
OBJECTIVE = Objective()


def make_requests(since, until, count=6, name="late"):
    """Return requests that wait between two times, in seconds from `BEGIN`."""
    turns = ((BEGIN + since, BEGIN + until),)
    return [
        Request(kind=RequestKind.RAYCLUSTER, subject=f"RayCluster team-{n % 2}/{name}-{n}", key="1", turns=turns)
        for n in range(count)
    ]


def make_answer(requests, now, since, observed_since=BEGIN):
    """Return what a sidecar says at a time of requests with one turn."""
    known = [one for one in requests if one.turns[0][0] <= now and one.turns[0][1] >= max(since, observed_since)]
    shown = (one if one.turns[0][1] <= now else replace(one, turns=(), waiting_since=one.turns[0][0]) for one in known)
    return RecentRequests(time=now, observed_since=observed_since, requests=tuple(shown))


class Followed:
    """A record whose follower is loaded anew for each answer, as after a restart of the service."""

    def __init__(self):
        self.store = Store.open(None, now=BEGIN)
        self.record = self.store.record

    def read(self, requests, start, end, step=15, started=0, change=lambda request: request):
        for seconds in range(start, end + 1, step):
            follower = self.record.load_follower("eu", OBJECTIVE)
            answer = make_answer(requests, BEGIN + seconds, follower.answered_at, BEGIN + started)
            self.record.save(follower.add_requests(replace(answer, requests=tuple(map(change, answer.requests)))))
        return self

    @property
    def incidents(self):
        rows = self.record.list_incidents("eu")[::-1]
        return [(row.incident.since - BEGIN, row.incident.last_late - BEGIN, row.ending) for row in rows]

    def read_delay(self, end):
        return self.record.read_delay("eu", Window(BEGIN, BEGIN + end), OBJECTIVE)
