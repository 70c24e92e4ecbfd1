"""Follows the changes of Ray objects and their Pods, and times how long each request waits for the operator.

After each change, the ledger asks `list_owed` which operator steps are owed to the changed *family*: a RayJob or
RayService with its RayClusters and their Pods, or a RayCluster without an owner. A request opens with its first owed
step, and finishes when no step is left for it. Only a repair stays open for another `SETTLE_SECONDS`. For example:

    100 s  a user creates a RayJob            the request opens, and the operator's first turn begins
    104 s  the RayCluster appears             the Pods are owed next, so the turn goes on
    108 s  the last Pod appears               the turn ends, and the request waits for the nodes
    170 s  all Pods are ready                 the status is owed, so a second turn begins
    172 s  the RayCluster's status is ready   the submission of the job is owed
    175 s  the RayJob is running              the request finishes with an operator delay of 8 + 5 = 13 s

If the ledger has seen a step become due that the operator certainly owes, the wait is charged to the operator, until
evidence shows another cause. A wait that was *found*, because it had begun before the ledger saw the object, is charged
only once there is evidence against the operator (see `judging`). If a wait is still charged when the operator takes the
step, it stays charged for good. If the user deletes or edits the object first, so that no step is left, the request is
cancelled, and does not count as served. The end of a job needs other evidence, so `job_ends` follows that step.

While the watches are not up to date, the ledger is *blind*. It keeps the objects current, but it judges no wait, since
a Pod that it has not seen yet would seem to be missing.

The watcher calls `Ledger.add_change` for every change of every object, so that path has to stay cheap.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from advisor.delay.blame import UNEXPLAINED, OperatorActivity, Wait
from advisor.delay.downtimes import Downtimes
from advisor.delay.families import Families
from advisor.delay.health import SETTLE_SECONDS, Queue, Scrape
from advisor.delay.job_ends import JobEnds
from advisor.delay.judging import judge_wait
from advisor.delay.kinds import SUBMITTER_KIND
from advisor.delay.open_request import OpenRequest, begin_wait, clear_step
from advisor.delay.overtaking import POLL_SECONDS
from advisor.delay.policies import PolicyOutages
from advisor.delay.recent_namespaces import RecentNamespaces
from advisor.delay.request_keys import RequestKeys
from advisor.delay.starvation import Starvation, is_polled
from advisor.delay.state import Family, is_ray_pod
from advisor.delay.steps import Behaviour, OperatorStep, Owed, list_owed
from advisor.delay.steps.owed import get_details
from advisor.delay.steps.raycluster import count_wanted_pods
from advisor.model.harm import Harm
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, ObjectId

_CREATION_STEPS: Final = {"Pod": OperatorStep.CREATE_PODS, "RayCluster": OperatorStep.CREATE_CLUSTER}
"""For each kind of object that the operator creates, the operator step that creates it."""
_REMOVAL_STEPS: Final = (OperatorStep.DELETE_JOB, OperatorStep.CLEAN_UP_REDIS, OperatorStep.REMOVE_FINALIZER)
"""The operator steps that make their own object disappear. If the object is gone after such a step was owed, the
operator has served the request. The request does not count as cancelled by a user."""

_Slot = tuple[ObjectId, RequestKind, Category]
"""The object, kind and category of a request. Each slot has at most one open request, so a second scale-up of a
RayCluster joins a first scale-up that still waits."""


class Ledger:
    """Turns object changes and scrapes of the operator's metrics into requests with their waiting times.

    Changes and scrapes have to be added in order of time. All times are Unix seconds. A family is identified by its
    ``top``: the RayJob, the RayService, or the RayCluster that has no such owner.

    Args:
        activity: what the operator's log and metrics show. The caller adds the log, and the ledger adds the scrapes.
        behaviour: what this release and installation of KubeRay does.
        model: returns the operator steps that are owed to a family. Tests pass a wrong model, to check that its
            mistakes are not blamed on the operator.
    """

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
        self._downtimes = Downtimes()
        self._ready_operator_pods: set[ObjectId] | None = None  # None until a Pod of the operator is seen
        self._job_ends = JobEnds(activity, self._downtimes)
        self._starvations = [Starvation(kind, activity.log) for kind in POLL_SECONDS]
        self._harms: list[Harm] = []
        self._open: dict[ObjectId, dict[_Slot, OpenRequest]] = {}  # by the top of their family
        self._keys = RequestKeys()
        # A deadline or a TTL passes without any change of an object, so its family has a timer for that time. A timer
        # also ends the 4 s for which a repair stays open. Each family keeps only its earliest timer.
        self._timers: dict[ObjectId, float] = {}
        self._next_timer_at = math.inf
        self._finished: list[Request] = []
        self._served_namespaces = RecentNamespaces()  # in which a Pod or a status shows that an operator has worked
        # The operator's last work that the ledger did not see happen, by the timestamps of the objects that it found:
        # the latest creation of a Pod or of a RayCluster with an owner, or the latest write of a status.
        self._worked_at = -math.inf
        self._blind_since: float | None = None  # None unless the ledger is blind

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object, and open, advance or finish the requests that the change affects.

        Only the `LEDGER_KINDS` count, and of Pods only those of RayClusters. Any other object is ignored. While the
        ledger is paused, the change is stored, but no request opens or finishes until `resume`.

        If a ledger that is not paused first sees an object in any event other than ADDED, the object was *found*. The
        open requests of its family are then dropped without being reported, and the requests that are still owed open
        again as found requests.
        """
        if change.kind in RAY_KINDS or (change.kind == "Pod" and is_ray_pod(change)):
            self._add_member(change)
        elif change.kind == SUBMITTER_KIND:
            self._add_submitter(change)
        elif change.kind == OPERATOR_KIND:
            self._add_operator_pod(change)

    def add_scrape(self, scrape: Scrape) -> None:
        """Add one scrape of the operator's metrics, also one that has failed or that a standby has answered.

        After an answer, all open waits are judged again with this new evidence, unless the ledger is paused.
        """
        self._follow_downtime(scrape)
        if not scrape.is_answered:
            self._job_ends.queue.add_silence(scrape.time, self._worked_at)
            return
        self._activity.health.add(scrape)
        if "rayjob" in scrape.queues:
            self._job_ends.queue.add(scrape.time, scrape.queues["rayjob"])
        else:
            self._job_ends.queue.add_idle(scrape.time, self._worked_at)
        self._follow_starvation(scrape)
        self.review(scrape.time)

    def set_behaviour(self, behaviour: Behaviour, now: float) -> None:
        """Continue with an operator that has another release, other watched namespaces or another environment.

        The owed steps of all families are derived again. Open requests in a namespace that the operator no longer
        watches are dropped, and never reported as finished. A paused ledger drops these requests too, but leaves it to
        `resume` to derive the owed steps.
        """
        if behaviour == self._behaviour:
            return
        self._behaviour = behaviour
        # During a pause, a request stays open even if its family has been deleted.
        for top in dict.fromkeys((*self._families.list_tops(), *self._open)):
            if behaviour.namespaces and top.namespace not in behaviour.namespaces:
                self._forget(top)
            if self._blind_since is None:
                self._update(top, now, is_found=True)

    def pause(self, since: float = -math.inf) -> None:
        """Stop judging, because object changes from the time ``since`` on may be missing or may arrive late.

        The open requests are kept. Until `resume` is called, no request opens or finishes.
        """
        self._blind_since = since
        self._timers.clear()

    def resume(self, now: float) -> None:
        """End a pause: bring the open requests up to the present objects, and open the requests that came meanwhile."""
        tops = dict.fromkeys((*self._families.list_tops(), *self._open, *self._keys.list_tops()))
        for top in tops:
            self._update(top, now, is_found=True)
        self._job_ends.forget_unjudged(now)
        self._blind_since = None

    def review(self, now: float) -> None:
        """Judge all open waits again by the evidence up to ``now``. Nothing happens while the ledger is paused."""
        if self._blind_since is not None:
            return
        self._run_timers(now)
        if self._behaviour.namespaces is None:
            # It is not known which namespaces the operator watches. Its log may have shown another namespace since the
            # last review, and the steps that are owed in that namespace then become certain.
            for top in list(self._open):
                self._update(top, now)
        for top, requests in list(self._open.items()):
            family_requests = requests.values()
            passed_over_before = [request.passed_over for request in family_requests]
            for request in family_requests:
                judge_wait(request, family_requests, self._activity, self._worked_at, now)
            # If the operator turns out to skip a step, the request may go on to wait for another step that it is owed.
            if passed_over_before != [request.passed_over for request in family_requests]:
                self._update(top, now)
        self._review_policy_outages(now)
        late_ends, failed_jobs = self._job_ends.review(self._behaviour, now)
        self._finished += late_ends
        self._harms += failed_jobs

    def list_downtimes(self, since: float, *, now: float = -math.inf) -> tuple[tuple[float, float], ...]:
        """Return start and end of the operator's downtimes from ``since`` on, as `Downtimes.list_since` does."""
        return self._downtimes.list_since(since, now=now)

    def list_risk_times(self, since: float) -> tuple[tuple[float, float], ...]:
        """Return start and end of the times from ``since`` on in which the queue would have failed a job that ended."""
        return self._job_ends.queue.list_risk_times(since)

    def find_jobs_at_risk_time(self) -> float | None:
        """Return the time of the latest scrape if it is in a time at risk; otherwise None."""
        scraped_at = self._job_ends.queue.scraped_at
        return scraped_at if self.list_risk_times(scraped_at) else None

    def list_starving(self) -> list[Harm]:
        """Return the running objects that get no polls. Each goes to `take_harms` once that is over."""
        return [harm for starvation in self._starvations for harm in starvation.list_starving()]

    def take_harms(self) -> list[Harm]:
        """Return the harms that have become final since the last call: failed jobs, and starvations that are over."""
        harms = self._harms
        self._harms = []
        return harms

    def take_finished(self) -> list[Request]:
        """Return the requests that have finished since the last call. Each request is returned only once.

        A request that was never charged any operator delay is left out. `_finish` has the details.
        """
        finished = self._finished
        self._finished = []
        return finished

    def list_open(self, now: float) -> list[Request]:
        """Return the open requests as they stand at ``now``. Call `review` first, so that their blame is current.

        A request is included if it has any operator delay so far, or if it is held up for another reason: its wait is a
        team's, is unexplained, or is for a certain step and still awaits its first evidence. A request that has only
        ever waited for its Pods to start is left out.
        """
        requests = (self._freeze(request, now) for request in self._list_requests())
        shown = [request for request in requests if request.list_turns(0.0) or request.held_since is not None]
        return shown + self._job_ends.list_late() if self._blind_since is None else shown

    def list_waiting(self) -> list[tuple[float, str]]:
        """Return the begin and the object ("Kind namespace/name") of each wait that the operator may be to blame for.

        Those are the charged waits, the unexplained waits, and the waits for a certain step that still await their
        first evidence. Waits that are a team's fault are left out, unless they belong to the outage of an admission
        policy. The list is empty while the ledger is paused.
        """
        if self._blind_since is not None:
            return []
        requests = self._list_requests()
        return [(request.wait.since, request.subject) for request in requests if request.wait.may_be_charged]

    def _add_member(self, change: ObjectChange) -> None:
        """Add a change of a Ray object, or of a RayCluster's Pod."""
        is_pod = change.kind == "Pod"
        now = change.t
        families = self._families
        self._run_timers(now)
        if change.kind == "RayJob":
            self._close_job_end(change)

        is_blind = self._blind_since is not None
        # An object that is unknown, although this is not its creation, has been in its state for an unknown time.
        is_found = is_blind or (change.event != "ADDED" and not families.has(change))
        pod_created_at = families.get_live_pod_creation(change) if is_pod else None
        tops = families.update(change)
        is_pod_lost = pod_created_at is not None and families.get_live_pod_creation(change) is None

        self._note_work(change, is_found=is_found)
        if change.kind in _CREATION_STEPS and (is_found or change.event == "ADDED"):
            self._policies.note_pods(change)
        if is_blind:
            self._note_blind_creation(change, tops)
            return
        for top in tops:
            if is_found:
                # The ledger did not know this object so far. The family's open requests followed from an incomplete
                # picture, for example from a Pod that only seemed to be missing, so they are dropped.
                self._forget(top)
                self._update(top, now, is_found=True)
            else:
                self._follow_change(top, change, pod_created_at if is_pod_lost else None)

    def _add_submitter(self, job: ObjectChange) -> None:
        top = self._families.update_submitter(job)
        if top is not None and self._blind_since is None:
            self._update(top, job.t)

    def _add_operator_pod(self, pod: ObjectChange) -> None:
        if self._ready_operator_pods is None:
            self._ready_operator_pods = set()
        if pod.ready and pod.event != "DELETED":
            self._ready_operator_pods.add(pod.id)
        else:
            self._ready_operator_pods.discard(pod.id)

    def _follow_downtime(self, scrape: Scrape) -> None:
        """Note whether a leader has answered. Beside a standby whose leader is out of sight, the ledger is blind."""
        has_no_leader = scrape.is_standby and self._blind_since is None
        if scrape.is_answered and not has_no_leader:
            self._downtimes.add_answer()
            return
        has_no_pod = not scrape.is_answered and self._ready_operator_pods == set()
        self._downtimes.add_work(self._activity.log.find_last_work(scrape.time))
        self._downtimes.add_silence(scrape.time, has_no_pod=has_no_pod)

    def _close_job_end(self, job: ObjectChange) -> None:
        """Close the end of a RayJob that stops running with this change. Call it before the change is stored."""
        if job.state == "Running" and job.event != "DELETED" and job.deletion is None:
            return
        if self._blind_since is not None:
            # No step is derived during a pause, but the job's previous version still shows what was owed.
            self._job_ends.forget_unjudged(job.t)
            family = self._families.get(job.id)
            for owed in () if family is None else self._model(family, self._behaviour):
                if owed.job_end is not None:
                    self._job_ends.owe(job.id, owed.job_end)
        self._job_ends.close(job)

    def _follow_starvation(self, scrape: Scrape) -> None:
        """Find the running objects that get no polls. A blind ledger does not know which objects run."""
        for starvation in self._starvations:
            queue = scrape.queues.get(starvation.kind.lower(), Queue())
            can_starve = queue.low_priority_depth > 0.0 and self._blind_since is None
            running = self._list_polled(starvation.kind) if can_starve else []
            self._harms += starvation.add_scrape(scrape.time, queue, running)

    def _list_polled(self, kind: str) -> list[ObjectId]:
        """Return the running objects of a kind, in the namespaces that this operator watches."""
        running = [owner.id for owner in self._families.list_owners(kind) if is_polled(owner)]
        if self._behaviour.namespaces:
            return [subject for subject in running if subject.namespace in self._behaviour.namespaces]
        return [subject for subject in running if self._is_watched(subject.namespace)]

    def _list_requests(self) -> Iterator[OpenRequest]:
        for requests in self._open.values():
            yield from requests.values()

    def _freeze(self, request: OpenRequest, now: float) -> Request:
        """Return an open request as an immutable `Request`, with only as much operator delay as the evidence supports.

        If the present wait is charged without any failure, and has lasted at least `SETTLE_SECONDS` although the
        operator looks healthy, the wait is shown as unexplained (see `OperatorActivity.is_unproven`). While the ledger
        is blind, the present wait is not shown as continuing, since it may have ended.
        """
        if self._activity.is_unproven(request.wait, now):
            unproven = request.freeze_unproven()
            return unproven if self._blind_since is None else replace(unproven, held_since=None)
        if self._blind_since is None:
            return request.freeze()
        return request.freeze_blind(self._blind_since)

    def _review_policy_outages(self, now: float) -> None:
        """Charge the waits for an admission policy that stops the whole platform, and end that after the outage.

        Such a wait is charged from its begin, and stays charged until `PolicyOutages.is_left_behind` is True for it.
        From then on it is the team's again, but its time until then stays charged.
        """
        waits = (request.wait for request in self._list_requests())
        stopped_waits = self._policies.select_stopped(waits, now)
        for request in self._list_requests():
            if request.wait in stopped_waits:
                request.wait.is_policy_outage = True
            elif request.wait.is_policy_outage and self._policies.is_left_behind(request.wait, now):
                request.interrupt(now)

    def _follow_change(self, top: ObjectId, change: ObjectChange, lost_pod_created_at: float | None) -> None:
        """Apply a change that the ledger has seen happen to the requests of one family.

        If the change is the failure or deletion of a Pod, ``lost_pod_created_at`` is when that Pod was created.
        Otherwise it is None.
        """
        now = change.t
        # The change may end a wait, so this is the last chance to judge that wait.
        family_requests = self._open.get(top, {}).values()
        for request in family_requests:
            judge_wait(request, family_requests, self._activity, self._worked_at, now)
            if change.event == "ADDED":
                request.has_creation = True
            if lost_pod_created_at is not None and lost_pod_created_at >= request.opened_at:
                # The operator had already created this Pod for the request, and now has to create it again. That is a
                # new turn. Otherwise Pods that keep failing would look like one endless wait for the operator.
                request.interrupt(now)
        self._update(top, now)
        for request in self._open.get(top, {}).values():
            wait = request.wait
            if wait.changed_at == now and _triggers_reconcile(change, wait.owed.actor):
                wait.is_queued = True

    def _note_blind_creation(self, change: ObjectChange, tops: Iterable[ObjectId]) -> None:
        """Remember when the first Pod or RayCluster that a request waits for was created, while the ledger is blind.

        The event may arrive minutes late, so its time says little. But the object's creation timestamp shows that the
        request has waited at least until then. Any change other than a creation is ignored.
        """
        if change.event != "ADDED":
            return
        for top in tops:
            for request in self._open.get(top, {}).values():
                request.has_creation = True
                is_awaited = request.wait.owed.step is _CREATION_STEPS.get(change.kind)
                if is_awaited and request.blind_creation_at is None:
                    request.blind_creation_at = min(change.t, change.created_at or 0.0)

    def _note_work(self, change: ObjectChange, *, is_found: bool) -> None:
        """Note where and when the operator has worked, as far as one object shows that.

        A Pod, or a status in a Ray object, shows that the operator serves the namespace. A new Pod, or a new RayCluster
        that has an owner, shows that the operator could create such an object at that time. For an object that was
        found (``is_found``), the times come from the object's own timestamps.
        """
        is_pod = change.kind == "Pod"
        if is_pod or change.state or change.observed:
            self._served_namespaces.add(change.namespace)
        served_at = self._activity.served_at
        # A RayCluster without an owner was created by a user, and not by the operator.
        creation_step = _CREATION_STEPS.get(change.kind) if is_pod or change.owner else None
        if not is_found:
            if creation_step is not None and change.event == "ADDED":
                served_at[creation_step] = change.t
                self._downtimes.add_work(change.t)
            return
        created_at = change.created_at if creation_step is not None else None
        self._worked_at = max(self._worked_at, created_at or 0.0, get_details(change).status_written_at or 0.0)
        if creation_step is not None and created_at is not None:
            served_at[creation_step] = max(created_at, served_at.get(creation_step, created_at))

    def _forget(self, top: ObjectId) -> None:
        """Drop the open requests, the timer and the request keys of a family. No request is reported as finished."""
        self._open.pop(top, None)
        self._timers.pop(top, None)
        self._keys.forget(top)

    def _set_timer(self, top: ObjectId, time: float) -> None:
        """Have a family updated at ``time``. If the family already has an earlier timer, that timer is kept."""
        self._timers[top] = min(time, self._timers.get(top, time))
        self._next_timer_at = min(self._next_timer_at, time)

    def _run_timers(self, now: float) -> None:
        """Update each family whose timer has passed by ``now``.

        The update uses the timer's own time. So a TTL that ends at 300 s opens its request at 300 s, even if nothing
        calls the ledger until 310 s.
        """
        while self._next_timer_at <= now:
            passed_timers = [(top, time) for top, time in self._timers.items() if time <= now]
            for top, time in passed_timers:
                self._update(top, time)
            self._next_timer_at = min(self._timers.values(), default=math.inf)

    def _update(self, top: ObjectId, now: float, *, is_found: bool = False) -> None:
        """Derive the steps that are owed to a family now, and advance, finish and open its requests to match.

        With ``is_found``, the ledger has not seen these steps become due. A request that opens is then not charged to
        the operator until there is evidence.
        """
        self._timers.pop(top, None)
        family = self._families.get(top)
        requests = self._open.pop(top, {})
        due_steps = {} if family is None else self._select_due_steps(family, requests, now)

        for slot, request in list(requests.items()):
            owed = due_steps.get(slot)
            self._advance(request, owed, family, now)
            if owed is not None:
                continue
            # A repair stays open for 4 s after its last step. If the new Pod fails immediately, its replacement then
            # belongs to the same request. Otherwise one crash loop would make hundreds of requests. If the whole family
            # is gone, the repair finishes immediately.
            _, _, category = slot
            closes_at = request.wait.since + SETTLE_SECONDS
            if category is Category.REPAIR and family is not None and now < closes_at:
                self._set_timer(top, closes_at)
            else:
                self._finish(requests.pop(slot))

        for slot, owed in due_steps.items():
            if slot not in requests:
                requests[slot] = self._open_request(top, owed, now, is_found=is_found)
            requests[slot].pod_count = max(requests[slot].pod_count, _count_pods(owed))
        if requests:
            self._open[top] = requests
        elif family is None:
            self._forget(top)

    def _advance(self, request: OpenRequest, owed: Owed | None, family: Family | None, now: float) -> None:
        """Move an open request on to the step that is owed now. ``owed`` is None if no step is left for the request.

        If the previous step is no longer owed, either the operator has taken it, or the user has deleted or edited the
        object. Only the first case is recorded as a success of that step. In the second case the request is cancelled,
        but only if no step is left for it. If an edit leads to another step, the request goes on as if the operator had
        taken the previous step.
        """
        previous = request.wait.owed
        if previous.step is not OperatorStep.WAIT:
            request.is_cancelled = owed is None and _is_withdrawn(previous, family)
        if owed is None:
            owed = clear_step(previous)

        if request.is_cancelled:
            # The operator never took the step, so nothing confirms that the step was really owed. If the wait has
            # lasted at least 4 s without a failed attempt, and the metrics show no trouble in all that time, the wait
            # is not charged (`OperatorActivity.is_unproven` has the details). Any other wait keeps its attribution.
            if self._activity.is_unproven(request.wait, now):
                request.apply_attribution(UNEXPLAINED, now)
        elif owed.step is not previous.step and previous.step not in _CREATION_STEPS.values():
            # The success of a creation is recorded by `_note_work` instead, when the new object appears.
            self._activity.served_at[previous.step] = now

        if self._blind_since is not None:
            request.skip_blind_time(owed, self._blind_since, now)
        request.move_on(owed, now)

    def _select_due_steps(self, family: Family, requests: Mapping[_Slot, OpenRequest], now: float) -> dict[_Slot, Owed]:
        """Return for each request of a family the one step that it waits for now; empty if nothing is due.

        If several steps are due for one request, `_rank_step` orders them, and `OpenRequest.choose_step` chooses. A
        step whose deadline or TTL lies in the future is left out, and gets a timer instead. If the operator may not
        watch the family's namespace, all steps are marked as uncertain. A job's end goes to `JobEnds` instead.
        """
        steps_by_slot: dict[_Slot, list[Owed]] = {}
        is_watched = self._is_watched(family.top.namespace)
        for owed in sorted(self._model(family, self._behaviour), key=_rank_step):
            if owed.job_end is not None:
                self._job_ends.owe(family.top, owed.job_end)
            elif owed.is_timed and owed.due_at is not None and owed.due_at > now:
                self._set_timer(family.top, owed.due_at)
            else:
                slot = (owed.subject, owed.kind, owed.category)
                steps_by_slot.setdefault(slot, []).append(owed if is_watched else owed._replace(is_certain=False))

        due_steps: dict[_Slot, Owed] = {}
        for slot, steps in steps_by_slot.items():
            due_steps[slot] = requests[slot].choose_step(steps) if slot in requests else steps[0]

        # KubeRay may write the new size to the status although it has failed to create the Pods. The missing Pods would
        # then look like lost Pods, so each RayCluster remembers how many of them belong to a scale-up.
        for name, cluster in family.clusters.items():
            cluster_id = ObjectId("RayCluster", family.top.namespace, name)
            scale_up = due_steps.get((cluster_id, RequestKind.SCALE_UP, Category.START))
            cluster.scale_up_pod_count = 0 if scale_up is None else scale_up.pod_count
        return due_steps

    def _is_watched(self, namespace: str) -> bool:
        """Whether the operator can be assumed to watch a namespace in which steps are owed.

        If the operator's namespaces are known, the answer is True, because no step is owed outside of them. Otherwise
        its log must show a reconcile in this namespace. If the log shows no reconcile at all, a Pod or a status in this
        namespace is enough.
        """
        if self._behaviour.namespaces is not None:
            return True
        shown_namespaces = self._activity.log.namespaces or self._served_namespaces
        return namespace in shown_namespaces

    def _open_request(self, top: ObjectId, owed: Owed, now: float, *, is_found: bool) -> OpenRequest:
        """Return a new request that waits for its first step.

        If the request was found, its wait for an operator step has no attribution yet. Evidence about that wait counts
        from the time at which the objects say that the step became due.
        """
        if is_found and owed.step is not OperatorStep.WAIT:
            wait = Wait(owed, since=now, changed_at=min(now, owed.due_at or now), attribution=None)
        else:
            wait = begin_wait(owed, now)
        key = self._keys.make_key(top, self._families.get(top), owed, now)
        return OpenRequest(key, now, wait, is_found=is_found)

    def _finish(self, request: OpenRequest) -> None:
        """Hand a request over to `take_finished`, unless the request never really waited for the operator.

        A request without any turn is dropped. So is a request whose last step was a creation although no object has
        appeared in its family since the request opened, if the request was found or waited less than `SETTLE_SECONDS`.
        Its Pod or RayCluster only seemed to be missing: the data lacked that object, or the object's deletion was seen
        just before the deletion of its owner.
        """
        finished = request.freeze()
        is_doubtful = request.is_found or finished.get_delay_seconds(0.0) < SETTLE_SECONDS
        was_nothing_created = request.last_step in _CREATION_STEPS.values() and not request.has_creation
        if finished.turns and not (was_nothing_created and is_doubtful):
            self._finished.append(finished)


def _rank_step(owed: Owed) -> tuple[bool, ...]:
    """Return the sort key that puts first the step for which a request should wait.

    Steps of the operator come before `OperatorStep.WAIT`, and within each of the two, certain steps come first. Among
    the WAIT steps, the RayCluster's comes before its owner's, because it says more, such as which Pod is terminating.
    """
    is_wait = owed.step is OperatorStep.WAIT
    is_wait_of_owner = is_wait and owed.actor.kind != "RayCluster"
    return is_wait, not owed.is_certain, is_wait_of_owner


def _triggers_reconcile(change: ObjectChange, actor: ObjectChange) -> bool:
    """Whether ``change`` makes KubeRay put the object ``actor`` in its work queue.

    That is so for a change of a Pod or RayCluster that the object owns. It is also so for a change of the object
    itself, unless its status has already observed its present generation. See SetupWithManager in KubeRay's
    controllers.
    """
    if change.kind == "Pod":
        return actor.kind == "RayCluster" and change.cluster == actor.name
    if change.id == actor.id:
        return change.observed is None or change.observed != change.generation
    return change.owner == f"{actor.kind}/{actor.name}"


def _is_withdrawn(owed: Owed, family: Family | None) -> bool:
    """Whether a step is no longer owed because its object was deleted or its spec was edited in the meantime.

    The answer is False if the object was already being deleted when the step was owed, or if the step itself removes
    the object. The object's disappearance is then the operator's work.
    """
    actor_before = owed.actor
    if owed.step in _REMOVAL_STEPS or actor_before.deletion is not None:
        return False
    if family is None:
        return True
    for present in (family.owner, *family.list_clusters()):
        if present is not None and present.id == actor_before.id:
            return present.deletion is not None or present.generation != actor_before.generation
    return True


def _count_pods(owed: Owed) -> int:
    """Return the number of Pods that a request is about, as far as this step shows it.

    For a step in the start of a RayCluster, that is all Pods of the RayCluster, including those that already exist. For
    any other step, such as a scale-up, it is the number of Pods that the step has yet to create or delete. That is 0
    for a step of a RayJob or RayService itself.
    """
    is_start = owed.category is Category.START and owed.kind is not RequestKind.SCALE_UP
    if is_start and owed.actor.kind == "RayCluster":
        return count_wanted_pods(owed.actor)
    return owed.pod_count
