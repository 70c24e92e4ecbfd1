"""Follows what is owed over time, and makes requests of it.

A request is open for as long as `list_owed` has a step for it. A step that becomes due while we watch counts from that
change. One that is found counts from the time in its objects, and only once there is evidence against the operator.
A step that the operator takes confirms the wait for it. A request that its user withdraws was not served.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED, Attribution, OperatorActivity, Wait
from advisor.delay.downtimes import Downtimes
from advisor.delay.families import Families
from advisor.delay.health import SETTLE_SECONDS, Scrape
from advisor.delay.measure import MIN_OBSERVED_SECONDS
from advisor.delay.open_request import OpenRequest, begin_wait
from advisor.delay.policies import PolicyOutages
from advisor.delay.recent_namespaces import RecentNamespaces
from advisor.delay.state import Family, is_ray_pod
from advisor.delay.steps import Behaviour, OperatorStep, Owed, list_owed
from advisor.delay.steps.owed import get_details, get_spec_time
from advisor.delay.steps.raycluster import count_wanted_pods
from advisor.delay.steps.rayjob import UNSUBMITTED_STATES
from advisor.model.incident import Blame, Category, Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import RAY_KINDS, ObjectId

_CREATIONS: Final = {"Pod": OperatorStep.CREATE_PODS, "RayCluster": OperatorStep.CREATE_CLUSTER}
_REMOVALS: Final = (OperatorStep.DELETE_JOB, OperatorStep.CLEAN_UP_REDIS, OperatorStep.REMOVE_FINALIZER)
"""The steps by which the operator itself makes an object go."""

_Slot = tuple[ObjectId, RequestKind, Category]
"""Has at most one open request."""


class Ledger:
    """Takes object changes and scrapes in order of time; times are Unix seconds. ``model`` may be wrong."""

    def __init__(
        self,
        activity: OperatorActivity,
        behaviour: Behaviour,
        model: Callable[[Family, Behaviour], list[Owed]] = list_owed,
    ) -> None:
        self._model = model
        self._activity = activity
        self._behaviour = behaviour
        self._families = Families()
        self._policies = PolicyOutages(self._families, activity.served_at)
        self.downtimes = Downtimes()
        self._open: dict[ObjectId, dict[_Slot, OpenRequest]] = {}
        self._last_keys: dict[ObjectId, dict[tuple[str, Category], tuple[float, int]]] = {}
        self._timers: dict[ObjectId, float] = {}
        self._next_timer = math.inf
        self._finished: list[Request] = []
        self._served_namespaces = RecentNamespaces()
        self._worked_at = -math.inf  # the operator's last work before the observation, by the objects
        self._blind_since: float | None = None

    @property
    def _is_blind(self) -> bool:
        return self._blind_since is not None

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
        if change.kind in _CREATIONS and (is_found or change.event == "ADDED"):
            self._policies.note_pods(change)
        if self._is_blind:
            self._note_blind_creation(change, tops)
            return
        for top in tops:
            if is_found:
                self._forget(top)  # what seemed to be owed followed from an incomplete state
            for request in self._open.get(top, {}).values():
                self._judge(top, request, now)
                request.has_creation |= change.event == "ADDED"
                if is_lost and born_at is not None and born_at >= request.opened_at:
                    request.interrupt(now)  # the operator has done its part, and has to do it again
            self._update(top, now, is_found=is_found)
            for request in () if is_found else self._open.get(top, {}).values():
                request.wait.is_queued |= request.wait.changed_at == now and _queues(change, request.wait.owed.actor)

    def add_scrape(self, scrape: Scrape) -> None:
        """Add the operator's metrics at one time."""
        self._activity.health.add(scrape)
        self.review(scrape.time)

    def set_behaviour(self, behaviour: Behaviour, now: float) -> None:
        """Go on with an operator that has another release, scope or environment."""
        before, self._behaviour = self._behaviour, behaviour
        for top in () if self._is_blind or before == behaviour else self._families.list_tops():
            if behaviour.namespaces and top.namespace not in behaviour.namespaces:
                self._forget(top)
            self._update(top, now, is_found=True)

    def pause(self, since: float = -math.inf) -> None:
        """Leave the open requests as they are, because changes from a time on may be missing or late."""
        self._blind_since = since
        self._timers.clear()

    def resume(self, now: float) -> None:
        """Bring the open requests up to the present state, and find the new ones."""
        for top in dict.fromkeys((*self._families.list_tops(), *self._open, *self._last_keys)):
            self._update(top, now, is_found=True)
        self._blind_since = None

    def _note_blind_creation(self, change: ObjectChange, tops: Iterable[ObjectId]) -> None:
        """An object's own time shows how long a request has at least waited for it."""
        if change.event != "ADDED":
            return
        for request in (request for top in tops for request in self._open.get(top, {}).values()):
            request.has_creation = True
            if request.wait.owed.step is _CREATIONS.get(change.kind) and request.blind_creation_at is None:
                request.blind_creation_at = min(change.t, change.created_at or 0.0)

    def review(self, now: float) -> None:
        """Judge all waits by the evidence up to a time."""
        if self._is_blind:
            return
        self._run_timers(now)
        if self._behaviour.namespaces is None:  # the log may have shown since that a namespace is watched
            for top in list(self._open):
                self._update(top, now)
        for top, requests in list(self._open.items()):
            passed_over = [request.passed_over for request in requests.values()]
            for request in requests.values():
                self._judge(top, request, now)
            if passed_over != [request.passed_over for request in requests.values()]:
                self._update(top, now)
        stopped = self._policies.select_stopped((request.wait for request in self._list_requests()), now)
        for request in self._list_requests():
            if request.wait in stopped:
                request.wait.is_widespread = True
            elif request.wait.is_widespread and self._policies.is_left_behind(request.wait, now):
                request.interrupt(now)

    def take_finished(self) -> list[Request]:
        """Return the requests that have finished since the last call."""
        finished, self._finished = self._finished, []
        return finished

    def list_open(self, now: float) -> list[Request]:
        """Return the open requests that wait, or have waited for the operator; call `review` first."""
        requests = (self._freeze(request, now) for request in self._list_requests())
        return [request for request in requests if request.list_turns(0.0) or request.held_since is not None]

    def _freeze(self, request: OpenRequest, now: float) -> Request:
        if self._activity.is_unproven(request.wait, now):
            unproven = request.freeze_unproven()
            return replace(unproven, held_since=None) if self._is_blind else unproven
        return request.freeze() if self._blind_since is None else request.freeze_blind(self._blind_since)

    def list_waiting(self) -> list[tuple[float, str]]:
        """Return begin and subject of each wait that is, or may become, the operator's."""
        requests = (request for request in self._list_requests() if request.wait.may_be_charged)
        return [] if self._is_blind else [(request.wait.since, request.subject) for request in requests]

    def _list_requests(self) -> Iterator[OpenRequest]:
        for requests in self._open.values():
            yield from requests.values()

    def _note_work(self, change: ObjectChange, *, is_found: bool) -> None:
        """Note what a change shows of the operator's work."""
        if change.kind == "Pod" or change.state or change.observed:
            self._served_namespaces.add(change.namespace)
        served_at = self._activity.served_at
        creation = _CREATIONS.get(change.kind) if change.kind == "Pod" or change.owner else None
        if not is_found:
            if creation is not None and change.event == "ADDED":
                served_at[creation] = change.t
                self.downtimes.add_work(change.t)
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
        due = {} if family is None else self._select_due(family, requests, now)
        for slot, request in list(requests.items()):
            before = request.wait.owed
            owed = due.get(slot) or before._replace(step=OperatorStep.WAIT, terminating_pod="", mistake="")
            if before.step is not OperatorStep.WAIT:
                request.is_cancelled = slot not in due and _is_withdrawn(before, family)
            self._note_outcome(request, owed, now)
            if self._blind_since is not None:
                request.skip_blind_time(owed, self._blind_since, now)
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

    def _note_outcome(self, request: OpenRequest, following: Owed, now: float) -> None:
        """Note a step that was taken; a cancellation shows no success, and confirms no wait."""
        step = request.wait.owed.step
        if request.is_cancelled:
            if self._activity.is_unproven(request.wait, now):
                request.apply(UNEXPLAINED, now)
        elif following.step is not step and step not in _CREATIONS.values():
            self._activity.served_at[step] = now

    def _select_due(self, family: Family, requests: Mapping[_Slot, OpenRequest], now: float) -> dict[_Slot, Owed]:
        """Return the first step of each request that is due, and set a timer for the later ones."""
        steps: dict[_Slot, list[Owed]] = {}
        is_watched = self._is_watched(family.top.namespace)
        for owed in sorted(self._model(family, self._behaviour), key=_rank):
            if owed.is_timed and owed.due_at is not None and owed.due_at > now:
                self._set_timer(family.top, owed.due_at)
            else:
                slot = (owed.subject, owed.kind, owed.category)
                steps.setdefault(slot, []).append(owed if is_watched else owed._replace(is_certain=False))
        due = {slot: requests[slot].choose(own) if slot in requests else own[0] for slot, own in steps.items()}
        for name, cluster in family.clusters.items():
            subject = ObjectId("RayCluster", family.top.namespace, name)
            scale_up = due.get((subject, RequestKind.SCALE_UP, Category.START))
            cluster.added_count = 0 if scale_up is None else scale_up.pod_count
        return due

    def _is_watched(self, namespace: str) -> bool:
        """Whether the operator's scope is known, or its log, or else an object, shows that it has this namespace."""
        shown = self._activity.log.namespaces or self._served_namespaces
        return self._behaviour.namespaces is not None or namespace in shown

    def _open_request(self, top: ObjectId, owed: Owed, now: float, *, is_found: bool) -> OpenRequest:
        wait = begin_wait(owed, now)
        if is_found and owed.step is not OperatorStep.WAIT:
            wait = Wait(owed, now, min(now, owed.due_at or now), attribution=None)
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

    def _judge(self, top: ObjectId, request: OpenRequest, now: float) -> None:
        wait, activity = request.wait, self._activity
        if wait.owed.step is OperatorStep.WAIT:
            return
        if wait.attribution == UNEXPLAINED and activity.has_missed_event(wait, now):
            # An idle operator's log shows that only with its next lines.
            wait.attribution, request.passed_over = NOT_TRIED, None
        attribution = activity.find_failure(wait, now) or self._find_backoff(top, wait)
        is_teams = wait.attribution is not None and wait.attribution.blame is Blame.TEAM
        is_known_due = wait.owed.is_certain or wait.attribution is not None
        if attribution is None and is_known_due and not is_teams:
            attribution = activity.find_inaction(wait, now)
        if wait.attribution is None:
            is_ripe = wait.owed.is_certain and now - wait.since >= SETTLE_SECONDS
            if attribution is None and is_ripe and activity.health.shows_trouble(wait.owed.actor.kind, now):
                attribution = NOT_TRIED
            if attribution is not None:
                self._date(request, attribution)
        if attribution is not None:
            request.apply(attribution, now)

    def _find_backoff(self, top: ObjectId, wait: Wait) -> Attribution | None:
        """Return the refusal for which an object already waited when a deadline passed; nothing wakes it for that."""
        if not wait.owed.is_timed or wait.is_queued:
            return None
        others = (request.wait for request in self._open[top].values() if request.wait is not wait)
        attributions = (other.attribution for other in others if other.owed.actor.id == wait.owed.actor.id)
        refusals = (
            attribution for attribution in attributions if attribution is not None and attribution.blame is Blame.TEAM
        )
        return next((attribution._replace(policies=frozenset()) for attribution in refusals), None)

    def _date(self, request: OpenRequest, attribution: Attribution) -> None:
        """Set the begin of a wait that was found, or not known to be owed, when its first evidence comes."""
        wait, due_at = request.wait, request.wait.owed.due_at
        if not wait.owed.is_certain:
            wait.since = attribution.first_at or wait.since
        elif attribution.blame is Blame.OPERATOR:
            # While the operator still worked for others, the object may have been stuck for a reason of its own.
            is_passed_over = due_at is not None and due_at + MIN_OBSERVED_SECONDS < self._worked_at
            stopped_at = math.inf if is_passed_over else max(due_at or math.inf, self._worked_at)
            wait.since = min(wait.since, stopped_at, max(due_at or 0.0, attribution.first_at or math.inf))
        else:
            wait.since = min(wait.since, due_at or attribution.first_at or math.inf)
        request.is_lower_bound = wait.since != due_at

    def _finish(self, request: OpenRequest) -> None:
        finished = request.freeze()
        # A Pod or RayCluster seems to be missing if its watch is ahead of its owner's, or if the data lacks it.
        is_doubtful = request.is_found or finished.get_delay_seconds(0.0) < SETTLE_SECONDS
        is_needless = request.last_step in _CREATIONS.values() and not request.has_creation and is_doubtful
        if finished.turns and not is_needless:
            self._finished.append(finished)


def _rank(owed: Owed) -> tuple[bool, ...]:
    """Order the operator's steps first, the certain ones before the others; of waits, the RayCluster's says most."""
    is_wait = owed.step is OperatorStep.WAIT
    return is_wait, not owed.is_certain, is_wait and owed.actor.kind != "RayCluster"


def _queues(change: ObjectChange, actor: ObjectChange) -> bool:
    """Whether KubeRay queues an object for a change: of its spec, or of what it owns (SetupWithManager)."""
    if change.kind == "Pod":
        return actor.kind == "RayCluster" and change.cluster == actor.name
    if change.id == actor.id:
        return change.observed is None or change.observed != change.generation
    return change.owner == f"{actor.kind}/{actor.name}"


def _is_withdrawn(owed: Owed, family: Family | None) -> bool:
    """Whether a step that is no longer owed has ended with a deletion or an edit of its object."""
    before = owed.actor
    if owed.step in _REMOVALS or before.deletion is not None:
        return False
    objects = () if family is None else (family.owner, *family.list_clusters())
    actor = next((found for found in objects if found is not None and found.id == before.id), None)
    return actor is None or actor.deletion is not None or actor.generation != before.generation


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
