"""Follows what is owed over time, and makes requests of it.

A request is open for as long as `list_owed` has a step for it. A step that becomes due while we watch counts from that
change. One that is found counts from the time in its objects, and only once there is evidence against the operator.
"""

import math
from collections.abc import Iterable, Iterator
from typing import Final

from advisor.delay.blame import NOT_TRIED, SETTLE_SECONDS, Evidence, Verdict, Wait
from advisor.delay.evidence import Scrape
from advisor.delay.families import Families
from advisor.delay.open_request import OpenRequest, begin_wait
from advisor.delay.state import Family, is_ray_pod
from advisor.delay.steps import Behaviour, Owed, Step, list_owed
from advisor.delay.steps.owed import get_details, get_spec_time
from advisor.delay.steps.raycluster import count_wanted_pods
from advisor.delay.steps.rayjob import UNSUBMITTED_STATES
from advisor.model.incident import Blame, Category, Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import RAY_KINDS, ObjectId

_CREATIONS: Final = {"Pod": Step.CREATE_PODS, "RayCluster": Step.CREATE_CLUSTER}

_Slot = tuple[ObjectId, RequestKind, Category]
"""Has at most one open request."""


class Ledger:
    """Takes object changes and scrapes in order of time; times are Unix seconds."""

    def __init__(self, evidence: Evidence, behaviour: Behaviour) -> None:
        self._evidence = evidence
        self._behaviour = behaviour
        self._families = Families()
        self._open: dict[ObjectId, dict[_Slot, OpenRequest]] = {}
        self._last_keys: dict[ObjectId, dict[tuple[str, Category], tuple[float, int]]] = {}
        self._timers: dict[ObjectId, float] = {}
        self._next_timer = math.inf
        self._finished: list[Request] = []
        self._served_namespaces: set[str] = set()
        self._worked_at = -math.inf  # the operator's last work before the observation, by the objects
        self._is_blind = False

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object."""
        is_pod = change.kind == "Pod"
        if not (is_ray_pod(change) if is_pod else change.kind in RAY_KINDS):
            return
        now, families = change.t, self._families
        self._run_timers(now)
        is_found = self._is_blind or (change.event != "ADDED" and not families.has(change))
        born_at = families.get_birth(change) if is_pod else None
        tops = families.update(change)
        is_lost = born_at is not None and families.get_birth(change) is None
        self._note_work(change, is_found=is_found)
        for top in () if self._is_blind else tops:
            if is_found:
                self._forget(top)  # what seemed to be owed followed from an incomplete state
            for request in self._open.get(top, {}).values():
                self._judge(request, now)
                request.has_creation |= change.event == "ADDED"
                if is_lost and born_at is not None and born_at >= request.opened_at:
                    request.interrupt(now)  # the operator has done its part, and has to do it again
            self._update(top, now, is_found=is_found)

    def add_scrape(self, scrape: Scrape) -> None:
        """Add the operator's metrics at one time."""
        self._evidence.health.add(scrape)
        self.review(scrape.time)

    def set_behaviour(self, behaviour: Behaviour, now: float) -> None:
        """Go on with an operator that has another release, scope or environment."""
        before, self._behaviour = self._behaviour, behaviour
        for top in () if self._is_blind or before == behaviour else self._families.list_tops():
            if behaviour.namespaces and top.namespace not in behaviour.namespaces:
                self._forget(top)
            self._update(top, now, is_found=True)

    def pause(self) -> None:
        """Forget the open requests, because the changes are not known to be complete; the state is still kept."""
        self._is_blind = True
        for top in (*self._open, *self._timers):
            self._forget(top)

    def resume(self, now: float) -> None:
        """Find the open requests in the present state."""
        self._is_blind = False
        for top in self._families.list_tops():
            self._update(top, now, is_found=True)

    def review(self, now: float) -> None:
        """Judge all waits by the evidence up to a time."""
        self._run_timers(now)
        if self._behaviour.namespaces is None:  # the log may have shown since that a namespace is watched
            for top in list(self._open):
                self._update(top, now)
        requests = {request.wait: request for request in self._list_requests()}
        for wait, request in requests.items():
            self._judge(request, now)
            if wait.is_widespread and self._evidence.is_left_behind(wait, now):
                request.interrupt(now)
        for wait in self._evidence.list_widespread(requests):
            wait.is_widespread = True

    def take_finished(self) -> list[Request]:
        """Return the requests that have finished since the last call."""
        finished, self._finished = self._finished, []
        return finished

    def list_open(self) -> list[Request]:
        """Return the open requests that wait, or have waited for the operator; call `review` first."""
        requests = (request.freeze() for request in self._list_requests())
        return [request for request in requests if request.list_turns(0.0) or request.held_since is not None]

    def list_waiting(self) -> list[tuple[float, str]]:
        """Return begin and subject of each wait that is, or may become, the operator's."""
        requests = (request for request in self._list_requests() if request.wait.may_be_charged)
        return [(request.wait.since, request.subject) for request in requests]

    def _list_requests(self) -> Iterator[OpenRequest]:
        for requests in self._open.values():
            yield from requests.values()

    def _note_work(self, change: ObjectChange, *, is_found: bool) -> None:
        """Note what a change shows of the operator's work."""
        if change.kind == "Pod" or change.state or change.observed:
            self._served_namespaces.add(change.namespace)
        served_at = self._evidence.served_at
        creation = _CREATIONS.get(change.kind) if change.kind == "Pod" or change.owner else None
        if not is_found:
            if creation is not None and change.event == "ADDED":
                served_at[creation] = change.t
            return
        created_at = change.created_at if creation is not None else None
        self._worked_at = max(self._worked_at, created_at or 0.0, get_details(change).status_written_at or 0.0)
        if creation is not None and created_at is not None:
            served_at[creation] = max(created_at, served_at.get(creation, created_at))

    def _forget(self, top: ObjectId) -> None:
        for table in (self._open, self._timers, self._last_keys):
            table.pop(top, None)

    def _set_timer(self, top: ObjectId, time: float) -> None:
        self._timers[top] = min(time, self._timers.get(top, time))
        self._next_timer = min(self._next_timer, time)

    def _run_timers(self, now: float) -> None:
        while self._next_timer <= now:
            for top, time in [timer for timer in self._timers.items() if timer[1] <= now]:
                self._update(top, time)
            self._next_timer = min(self._timers.values(), default=math.inf)

    def _update(self, top: ObjectId, now: float, *, is_found: bool = False) -> None:
        """Bring the requests of a family in line with its state."""
        self._timers.pop(top, None)
        family, requests = self._families.get(top), self._open.pop(top, {})
        due = {} if family is None else self._select_due(family, now)
        for slot, request in list(requests.items()):
            before = request.wait.owed
            owed = due.get(slot) or before._replace(step=Step.WAIT, terminating_pod="")
            if owed.step is not before.step and before.step not in _CREATIONS.values():
                self._evidence.served_at[before.step] = now
            request.move_on(owed, now)
            if slot in due:
                continue
            # A repair lasts a little longer, so that Pods that fail again and again make one request.
            if owed.category is Category.REPAIR and family is not None and now < request.wait.since + SETTLE_SECONDS:
                self._set_timer(top, request.wait.since + SETTLE_SECONDS)
            else:
                self._finish(requests.pop(slot))
        for slot, owed in due.items():
            if slot not in requests:
                requests[slot] = self._open_request(top, owed, now, is_found=is_found)
            requests[slot].pod_count = max(requests[slot].pod_count, _count_pods(owed))
        if requests:
            self._open[top] = requests
        elif family is None:
            self._forget(top)

    def _select_due(self, family: Family, now: float) -> dict[_Slot, Owed]:
        """Return the first step of each request that is due, and set a timer for the later ones."""
        due: dict[_Slot, Owed] = {}
        is_watched = self._is_watched(family.top.namespace)
        for owed in list_owed(family, self._behaviour):
            slot = (owed.subject, owed.kind, owed.category)
            if owed.is_timed and owed.due_at is not None and owed.due_at > now:
                self._set_timer(family.top, owed.due_at)
            elif slot not in due or due[slot].step is Step.WAIT:
                due[slot] = owed if is_watched else owed._replace(is_certain=False)
        for name, cluster in family.clusters.items():
            subject = ObjectId("RayCluster", family.top.namespace, name)
            scale_up = due.get((subject, RequestKind.SCALE_UP, Category.START))
            cluster.added_count = 0 if scale_up is None else scale_up.pod_count
        return due

    def _is_watched(self, namespace: str) -> bool:
        """Whether the operator's scope is known, or its log, or else an object, shows that it has this namespace."""
        shown = self._evidence.log.namespaces or self._served_namespaces
        return self._behaviour.namespaces is not None or namespace in shown

    def _open_request(self, top: ObjectId, owed: Owed, now: float, *, is_found: bool) -> OpenRequest:
        wait = begin_wait(owed, now)
        if is_found and owed.step is not Step.WAIT:
            wait = Wait(owed, now, min(now, owed.due_at or now), verdict=None)
        return OpenRequest(self._make_key(top, owed, now), now, wait, is_found=is_found)

    def _make_key(self, top: ObjectId, owed: Owed, now: float) -> str:
        """Return a key from the times in the objects; one that they have given before gets a number."""
        family = self._families.get(top)
        subject = family.owner if family is not None and family.owner and owed.subject == top else owed.actor
        time = _find_key_time(subject, owed, () if family is None else family.list_clusters()) or now
        last_keys = self._last_keys.setdefault(top, {})
        last_time, count = last_keys.get((subject.kind, owed.category), (-math.inf, 0))
        last_keys[subject.kind, owed.category] = (max(time, last_time), count + 1)
        return f"{time:.3f}" if time > last_time else f"{time:.3f}+{count}"

    def _judge(self, request: OpenRequest, now: float) -> None:
        wait, evidence = request.wait, self._evidence
        if wait.owed.step is Step.WAIT:
            return
        verdict = evidence.find_failure(wait, now)
        is_teams = wait.verdict is not None and wait.verdict.blame is Blame.TEAM
        if verdict is None and not is_teams and (wait.owed.is_certain or wait.verdict is not None):
            verdict = evidence.find_inaction(wait, now)
        if wait.verdict is None:
            is_ripe = wait.owed.is_certain and now - wait.since >= SETTLE_SECONDS
            if verdict is None and is_ripe and evidence.health.shows_trouble(wait.owed.actor.kind, now):
                verdict = NOT_TRIED
            if verdict is not None:
                self._date(request, verdict)
        if verdict is not None:
            request.apply(verdict, now)

    def _date(self, request: OpenRequest, verdict: Verdict) -> None:
        """Set the begin of a wait that was found, or not known to be owed, when its first evidence comes."""
        wait, due_at = request.wait, request.wait.owed.due_at
        if not wait.owed.is_certain:
            wait.since = verdict.first_at or wait.since
        elif verdict.blame is Blame.OPERATOR:
            # While the operator still worked for others, the object may have been stuck for a reason of its own.
            stopped_at = max(due_at or math.inf, self._worked_at)
            wait.since = min(wait.since, stopped_at, max(due_at or 0.0, verdict.first_at or math.inf))
        else:
            wait.since = min(wait.since, due_at or verdict.first_at or math.inf)
            if not verdict.policy:  # what was stuck before the observation shows no outage of its step
                served_at = self._evidence.served_at
                served_at[wait.owed.step] = max(served_at.get(wait.owed.step, -math.inf), wait.since)
        request.is_lower_bound = wait.since != due_at

    def _finish(self, request: OpenRequest) -> None:
        finished = request.freeze()
        # A Pod or RayCluster seems to be missing if its watch is ahead of its owner's, or if the data lacks it.
        is_doubtful = request.is_found or finished.get_delay_seconds(0.0) < SETTLE_SECONDS
        is_needless = request.last_step in _CREATIONS.values() and not request.has_creation and is_doubtful
        if finished.turns and not is_needless:
            self._finished.append(finished)


def _count_pods(owed: Owed) -> int:
    """Return the number of Pods that a request is about; a start is about all."""
    is_start = owed.category is Category.START and owed.kind is not RequestKind.SCALE_UP
    return count_wanted_pods(owed.actor) if is_start and owed.actor.kind == "RayCluster" else owed.pod_count


def _find_key_time(subject: ObjectChange, owed: Owed, clusters: Iterable[ObjectChange]) -> float | None:
    """Return the time of the write that asked for a request; for a repair, that of the last status before it."""
    is_start = owed.category is Category.START and owed.kind is not RequestKind.SCALE_UP
    if is_start and _is_first_start(subject, clusters):
        return subject.created_at  # however often the spec changes meanwhile
    if subject.deletion is not None and not is_start:
        return subject.deletion.since
    if owed.category is Category.REPAIR:
        return get_details(subject).status_written_at
    return get_spec_time(subject)


def _is_first_start(subject: ObjectChange, clusters: Iterable[ObjectChange]) -> bool:
    """Whether an object's creation has asked for its start, and no later change of its spec."""
    if subject.kind == "RayJob":  # one that is resumed gets a new RayCluster
        is_edited = any((cluster.created_at or math.inf) < (get_spec_time(subject) or 0.0) for cluster in clusters)
        return is_edited and subject.state in UNSUBMITTED_STATES
    if subject.kind == "RayService":
        return all(get_details(cluster).reached_at is None for cluster in clusters)
    return not subject.state
