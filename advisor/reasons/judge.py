"""The judge: follows what holds objects up, from object changes and the operator's log."""

import math
from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from msgspec import structs

from advisor.knowledge.logs import LEADER_LOST_TEXT, LOGGERS, SAME_LEASE_LOSS_SECONDS
from advisor.model.chain import LinkKind
from advisor.model.inputs.ray_state import USAGE_MARK
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.kill_loop import BACKOFF_SECONDS
from advisor.model.reason import (
    FINISHED_STATES,
    OPERATOR_KIND,
    RAY_KINDS,
    UNREAD_RESULT_SECONDS,
    WORKLOAD_KIND,
    ObjectId,
    Reason,
    ReasonKind,
    Statement,
    StatementSource,
)
from advisor.reasons.admissions import Admissions
from advisor.reasons.component import Circumstance, Stage
from advisor.reasons.demand import compare_with_usage
from advisor.reasons.endings.evidence import Ending
from advisor.reasons.endings.wording import explain_ending
from advisor.reasons.grouping import Blocked, group_reasons
from advisor.reasons.holds import (
    HEAD_CONDITION,
    RETRY_SECONDS,
    SKEW_SECONDS,
    Hold,
    get_owner_id,
    is_settled,
    list_holds,
)
from advisor.reasons.matching import match_statement
from advisor.reasons.operator_kills import OperatorKills
from advisor.reasons.ranking import rank_hold
from advisor.reasons.sequences.early_sidecars import EarlySidecars
from advisor.reasons.sequences.intermittence import Intermittence, mark_intermittent
from advisor.reasons.sequences.loops import Loops
from advisor.reasons.sequences.retries import Retries

_NO_OBJECT: Final = ObjectId("", "", "")
_OPERATOR: Final = ObjectId(OPERATOR_KIND, "", "")
"""The operator as a whole, which its log is about."""
_KIND_BY_CONTROLLER: Final = {spec.controller: spec.key_field for spec in LOGGERS}
_REPEAT_SECONDS: Final = 120.0
"""A list, a watch or a request for the lease that keeps failing is logged again within that time."""
_RECONCILE_SECONDS: Final = 30.0
"""A reconcile that has been silent for that long has ended."""
_NEW_LEADER: Final = "new leader"
"""Stands for the ID of the reconcile with which a new leader begins, which may log nothing."""
_MAY_STOP_SERVING: Final = frozenset({ReasonKind.DASHBOARD_UNREACHABLE, ReasonKind.SERVE_DEPLOY_FAILED})
"""Beside these, a RayService's readiness does not show that its applications answer."""
_PAST_FACTOR: Final = 5.0
"""A hold that has ended is reported if it lasted this many times as long as usual."""
_PAST_SECONDS: Final = 3600.0
"""How long before the observation a reported hold may have ended: the time for which Events are kept."""


_UsualSeconds = Callable[[Hold], float]


def _get_usual_seconds(hold: Hold) -> float:
    return hold.usual_seconds


@dataclass(slots=True)
class _RayObject:
    """The state of a Ray object that is needed to judge its holds and those of its Pods."""

    is_observed: bool = False  # False if only its Pods or its RayCluster have named it
    owner: ObjectId | None = None
    state: str | None = None
    generation: int | None = None
    progress: float = 0.0  # when its state or spec last changed, or something was created for it
    is_head_ready: bool | None = None  # None if no head Pod is known
    is_serving: bool = False  # a RayService whose applications all run, or a RayJob whose job runs
    is_settled: bool = False  # ready, with all its workers
    released: float = 0.0  # when it last ceased to wait for quota, a node, or a request that was refused


@dataclass(slots=True)
class _Failure:
    """The failed reconciles of one key in a row, and the reconcile that followed them."""

    hold: Hold
    reconcile_id: str
    next_id: str = ""
    next_seen: float = 0.0


class Judge:
    """Takes changes and log records, each in order of time, and says what holds objects up.

    Args:
        operator_container: name of the operator's container, to distinguish it from sidecars in its Pod.
    """

    def __init__(self, operator_container: str | None = None) -> None:
        self.operator_container = operator_container
        self._objects: dict[ObjectId, _RayObject] = {}
        self._holds: dict[ObjectId, tuple[ObjectId, tuple[Hold, ...]]] = {}  # with the object that they hold up
        self._failures: dict[tuple[str, str, str], _Failure] = {}
        self._deleted: dict[ObjectId, float] = {}  # Ray objects that are gone, and since when
        self._listed_at: dict[str, float] = {}  # the time of the latest complete list of each Ray kind
        self._logged: dict[tuple[ObjectId, ReasonKind], Hold] = {}
        self.loops = Loops()
        self.kills = OperatorKills()
        self._retries = Retries()
        self._intermittence = Intermittence()
        self._admissions = Admissions()
        self._sidecars = EarlySidecars()
        self._past: dict[tuple[ObjectId, ReasonKind], Blocked] = {}

    def add_change(self, change: ObjectChange, fallback: ObjectId | None = None) -> None:
        """Add one change of an object; its statements hold up ``fallback`` if it belongs to no Ray object."""
        subject = change.id
        self._retries.add(change)
        self.loops.add_change(change)
        self._sidecars.add_change(change)
        if change.kind == OPERATOR_KIND:
            self.kills.add_change(change, self.operator_container)
        held = self._follow(subject, change) or fallback
        if held is None:
            return
        _, before = self._holds.pop(subject, (held, ()))
        holds = () if change.event == "DELETED" else tuple(list_holds(change, self.operator_container))
        if before:
            began = {hold.match.kind: hold.first for hold in before if hold.expires > change.t}
            holds = tuple(
                replace(hold, first=min(hold.first, began.get(hold.match.kind, hold.first))) for hold in holds
            )
            kinds = {hold.match.kind for hold in holds}
            self._close(held, (hold for hold in before if hold.match.kind not in kinds), change.t)
        if holds:
            self._holds[subject] = (held, holds)
        if change.event == "DELETED" and change.kind in RAY_KINDS:
            key = (change.kind.lower(), change.namespace, change.name)
            if key in self._failures and self._failures[key].hold.get_last(change.t + 60) <= change.t + SKEW_SECONDS:
                self._end_failure(key, change.t)
            del self._objects[subject]
            self._deleted[subject] = change.t

    def add_complete_lists(self, kinds: Iterable[str], time: float) -> None:
        """Note that the changes include all objects of these kinds that existed at a time.

        The log reaches further back than a watch, and no line of it says that an object was deleted. So an object that
        was logged before its kind's list, and that the list lacks, is gone.
        """
        self._listed_at |= dict.fromkeys(kinds, time)

    def _is_gone(self, hold: Hold) -> bool:
        """Whether the Ray object of a logged hold has been deleted."""
        if hold.subject in self._deleted:
            return True
        listed_at = self._listed_at.get(hold.subject.kind, -math.inf)
        is_logged_before_list = (hold.statement.at or math.inf) <= listed_at + SKEW_SECONDS
        return is_logged_before_list and not self._objects.get(hold.subject, _RayObject()).is_observed

    def _follow(self, subject: ObjectId, change: ObjectChange) -> ObjectId | None:
        """Note the progress that a change shows; return the object that its statements hold up, if there is one."""
        owner = get_owner_id(change)
        if change.kind in RAY_KINDS:
            known = self._objects.setdefault(subject, _RayObject())
            if change.event == "MODIFIED" and (known.state, known.generation) != (change.state, change.generation):
                # An error is written to the status a moment after its Event.
                is_failure = change.state in ("failed", "ValidationFailed") or change.state is None
                known.progress = known.progress if is_failure and known.generation == change.generation else change.t
            self._note_readiness(subject, known, change)
            known.is_serving = bool(change.ready and change.details and change.details.work_state == "RUNNING")
            known.owner, known.state, known.generation = owner, change.state, change.generation
            known.is_observed = True
            self._note_creation(owner, change)
            return subject
        if change.kind == "Pod" and change.cluster:
            cluster = ObjectId("RayCluster", change.namespace, change.cluster)
            self._note_creation(cluster, change)
            if change.event in ("ADDED", "EXISTING") and change.created_at is not None:
                self._intermittence.add_pod(change.namespace, change.created_at)
            if change.node_type == "head" and cluster in self._objects:
                self._objects[cluster].is_head_ready = None if change.event == "DELETED" else bool(change.ready)
            return cluster if change.statements or subject in self._holds else None
        if change.kind == WORKLOAD_KIND and owner is not None:
            self._admissions.add(owner, change)
        return {OPERATOR_KIND: subject, WORKLOAD_KIND: owner, "Pod": owner}.get(change.kind)

    def _note_readiness(self, subject: ObjectId, known: _RayObject, change: ObjectChange) -> None:
        """End an object's failed reconciles when it becomes ready after them: only a success writes that status."""
        was_settled, known.is_settled = known.is_settled, is_settled(change)
        self._deleted.pop(subject, None)
        key = (change.kind.lower(), change.namespace, change.name)
        failure = self._failures.get(key)
        has_become_ready = known.is_settled and not was_settled and change.event == "MODIFIED"
        if failure is not None and has_become_ready and (failure.hold.statement.at or 0.0) < change.t - SKEW_SECONDS:
            self._end_failure(key, change.t)

    def _note_creation(self, owner: ObjectId | None, change: ObjectChange) -> None:
        if owner is not None and change.event in ("ADDED", "EXISTING"):
            known = self._objects.setdefault(owner, _RayObject())
            known.progress = max(known.progress, change.created_at or 0.0)

    def add_record(self, record: LogRecord) -> None:
        """Add one record of the operator's log."""
        if record.subject is Subject.POD_CREATED:
            self._intermittence.add_pod(record.namespace, record.time)
        if record.subject is Subject.POD_DELETED and record.detail:
            self.loops.deletions.add_deletion(_get_subject(record), record)
        if record.subject is Subject.FAILURE or record.subject is Subject.LEADER_LOST:
            self._add_operator_failure(record)
        elif record.subject is Subject.ERROR and record.name:
            self.add_error(record)
        elif record.subject is Subject.LEADER_ACQUIRED or record.subject is Subject.WORKERS_STARTED:
            self._add_operator_start(record)
        elif self._failures:
            key = (record.controller, record.namespace, record.name)
            failure = self._failures.get(key)
            if failure is None or record.reconcile_id == failure.reconcile_id:
                return
            if record.subject is Subject.CONFLICT:
                failure.reconcile_id, failure.next_id = record.reconcile_id, ""
            elif record.subject is Subject.END or failure.next_id not in ("", record.reconcile_id):
                self._end_failure(key, record.time)
            else:
                failure.next_id, failure.next_seen = record.reconcile_id, record.time

    def add_error(self, record: LogRecord) -> None:
        """Add an error of a reconcile, whose object may be unknown."""
        key = (record.controller, record.namespace, record.name)
        subject = _get_subject(record)
        if record.time >= self._deleted.get(subject, math.inf) - _RECONCILE_SECONDS:
            return  # its last reconcile lost the race with its deletion, and the next one logs nothing
        self.loops.add_error(subject, record)
        before = self._failures.get(key)
        hold = _make_log_hold(subject, record, None if before is None else before.hold)
        if before is not None and (hold is None or hold.match.kind is not before.hold.match.kind):
            self._end_failure(key, record.time)
        if hold is not None:
            self._failures[key] = _Failure(hold, record.reconcile_id)

    def has_failed_call(self, record: LogRecord) -> bool:
        """Whether the last known reconcile of a record's object before that record failed to call Ray's dashboard."""
        failure = self._failures.get((record.controller, record.namespace, record.name))
        if failure is None or failure.next_id not in ("", record.reconcile_id):
            return False
        return failure.hold.match.stage is Stage.CALL and self._still_fails(failure, record.time)

    def add_ending(self, record: LogRecord, ending: Ending) -> None:
        """Add what is known about the failure of a RayJob at a deadline, whose record was added as an error."""
        failure = self._failures.get((record.controller, record.namespace, record.name))
        if failure is not None and (hold := _make_log_hold(failure.hold.subject, record, None)) is not None:
            statement, match = explain_ending(hold.statement, hold.match, ending)
            failure.hold = replace(hold, statement=statement, match=match)

    def _add_operator_start(self, record: LogRecord) -> None:
        """Note a new leader: it has no back-off and reconciles every object, so what still fails is logged again."""
        self._retries.add_start(record.time)
        for failure in self._failures.values():
            failure.next_id, failure.next_seen = _NEW_LEADER, record.time
        lost = self._logged.get((_OPERATOR, ReasonKind.LEASE_LOST))
        if lost is not None and lost.statement.count == 1:
            self._logged[_OPERATOR, ReasonKind.LEASE_LOST] = replace(lost, expires=min(lost.expires, record.time))

    def _add_operator_failure(self, record: LogRecord) -> None:
        hold = _make_log_hold(_OPERATOR, record, None)
        if hold is None or not (hold.match.stops_operator or hold.match.pattern.slows_operator):
            return
        subject = _OPERATOR if hold.match.stops_operator else _NO_OBJECT
        before = self._logged.get((subject, hold.match.kind))
        # An operator that exits again and again logs nothing between its starts.
        pause_seconds = BACKOFF_SECONDS if hold.match.kind is ReasonKind.LEASE_LOST else 0.0
        if before is not None and record.time <= before.expires + pause_seconds:
            hold = _make_log_hold(_OPERATOR, record, before) or hold
        self._logged[subject, hold.match.kind] = replace(hold, subject=subject, expires=record.time + _REPEAT_SECONDS)

    def _end_failure(self, key: tuple[str, str, str], time: float) -> None:
        hold = self._failures.pop(key).hold
        self._close(hold.subject, (hold,), time)

    def _close(self, held: ObjectId, holds: Iterable[Hold], time: float) -> None:
        for hold in holds:
            if _precedes_start(hold) and (top := self._objects.get(self.get_top(held))) is not None:
                top.released = max(top.released, time)
            if (blocked := self._make_past(held, hold, time)) is not None:
                known = self._past.get((held, hold.match.kind))
                self._past[held, hold.match.kind] = blocked if known is None else known.join(blocked)

    def _make_past(self, held: ObjectId, hold: Hold, time: float) -> Blocked | None:
        """Return the entry of a hold that has ended; None for a symptom or a short hold."""
        last = hold.get_last(time)
        is_indirect = hold.match.is_symptom or hold.statement.about == HEAD_CONDITION
        if is_indirect or max(0.0, last - hold.first) < _PAST_FACTOR * hold.lasting_seconds:
            return None
        return Blocked.from_holds(self.get_top(held), [hold], time, is_ongoing=False)

    def get_top(self, held: ObjectId) -> ObjectId:
        """Return the object that a user created: a RayCluster's owner, if it has one."""
        known = self._objects.get(held)
        return held if known is None or known.owner is None else known.owner

    def _list_holds(
        self, now: float, get_usual: _UsualSeconds = _get_usual_seconds
    ) -> list[tuple[ObjectId, Hold, bool]]:
        """Return each hold that was not withdrawn, with the object that it holds up, and whether it still applies."""
        stated = list(self._list_stated(now, get_usual))
        if webhooks := self._find_intermittent_webhooks():
            stated = [(held, mark_intermittent(hold, webhooks), applies) for held, hold, applies in stated]
        retried = self._retries.mark((hold for _, hold, applies in stated if applies and not hold.loop), now)
        if not retried:
            return stated
        marked = ((held, retried.get(hold, hold), applies) for held, hold, applies in stated)
        return [(held, hold, applies and now < hold.expires) for held, hold, applies in marked]

    def _find_intermittent_webhooks(self) -> set[str]:
        stated = (hold for _, holds in self._holds.values() for hold in holds)
        logged = (failure.hold for failure in self._failures.values())
        ended = (
            replace(blocked.hold, first=blocked.first)
            for blocked in self._past.values()
            if blocked.hold.match.kind is ReasonKind.WEBHOOK_UNREACHABLE
        )
        return self._intermittence.find_webhooks((*stated, *logged, *ended))

    def _list_stated(self, now: float, get_usual: _UsualSeconds) -> Iterator[tuple[ObjectId, Hold, bool]]:
        explained: set[Hold] = set()
        sidecar_ends = {cluster: end for cluster, end in self._sidecars.list_ends() if self._is_awaited(cluster)}
        yield from ((cluster, end, True) for cluster, end in sidecar_ends.items())
        for held, holds in self._holds.values():
            known = self._objects.get(held, _RayObject())
            owner = self._objects.get(self.get_top(held), known)
            for hold in _choose_for_pod(holds, now, get_usual):
                if held in sidecar_ends and _is_head_unreadiness(hold):
                    continue
                if hold.match.kind is ReasonKind.OPERATOR_CRASHES and (cause := self._find_crash_cause(hold)):
                    explained.add(cause)
                    hold = _explain(hold, cause)  # noqa: PLW2901 - the same crash, with its cause
                if not _is_outdated(hold, known) and not _awaits_replica(hold, self.get_top(held), owner):
                    is_finished = owner.state in FINISHED_STATES and hold.subject.kind != "RayJob"
                    judged = self._add_circumstance(held, _mark_final_exit(hold, owner), now, get_usual)
                    yield held, judged, now < hold.expires and not is_finished
        for hold in self.loops.list_holds(now):
            owner = self._objects.get(self.get_top(hold.subject), _RayObject())
            is_over = now >= hold.expires or owner.state in FINISHED_STATES or self._is_gone(hold)
            yield hold.subject, hold, not is_over
        for failure in self._failures.values():
            yield failure.hold.subject, failure.hold, self._still_fails(failure, now)
        for hold in self._logged.values():
            if hold not in explained:
                yield hold.subject, hold, now < hold.expires

    def _is_awaited(self, cluster: ObjectId) -> bool:
        """Whether a RayJob waits for this RayCluster to be ready for the first time, and its head is not."""
        known, owner = self._objects.get(cluster), self._objects.get(self.get_top(cluster))
        if known is None or owner is None or known.is_head_ready:
            return False
        return known.state != "ready" and owner.state == "Initializing"

    def _add_circumstance(self, held: ObjectId, hold: Hold, now: float, get_usual: _UsualSeconds) -> Hold:
        """Return a hold with what the rest of the input shows about the premise of its fix."""
        if hold.match.kind is ReasonKind.DEMAND_UNMET:
            demand, _, usage = hold.statement.message.partition(USAGE_MARK)
            return replace(hold, circumstance=compare_with_usage(demand, usage))
        if hold.match.kind is ReasonKind.QUEUED:
            # After an admission, Kueue gets the hold's usual time to remove its gates or to resume the object.
            if self._admissions.is_admitted_by((held, self.get_top(held)), now - get_usual(hold)):
                return replace(hold, circumstance=Circumstance.ADMITTED)
        return hold

    def _still_fails(self, failure: _Failure, now: float) -> bool:
        """Whether nothing shows that a failed reconcile was followed by a success, which need not log a line."""
        hold = failure.hold
        silent_seconds = now - hold.get_last(now)
        has_succeeded = bool(failure.next_id) and now - failure.next_seen > _RECONCILE_SECONDS
        if has_succeeded or silent_seconds > RETRY_SECONDS or self._is_gone(hold):
            return False
        # A first failure is retried within milliseconds, so one that lasts is logged again.
        is_single = hold.statement.count == 1 and silent_seconds > _RECONCILE_SECONDS
        return not (is_single and self._objects.get(hold.subject, _RayObject()).is_settled)

    def _find_crash_cause(self, crash: Hold) -> Hold | None:
        """Return the most specific failure that the operator logged shortly before it exited."""
        ended = (crash.statement.at or 0.0) + SKEW_SECONDS
        fatal = (hold for hold in self._logged.values() if hold.match.stops_operator)
        causes = [hold for hold in fatal if hold.first <= ended <= hold.expires]
        return min(causes, key=lambda hold: hold.match.rank, default=None)

    def _list_blocked(self, now: float, get_usual: _UsualSeconds = _get_usual_seconds) -> Iterator[Blocked]:
        """Yield each object that is held up, once for each kind of reason; then those for which that has expired."""
        current: dict[ObjectId, dict[ReasonKind, list[Hold]]] = {}
        expired = []
        holds_now = self._list_holds(now, get_usual)
        waiting = {self.get_top(held) for held, hold, applies in holds_now if applies and _precedes_start(hold)}
        for held, hold, applies in holds_now:
            if not applies:
                expired.append(self._make_past(held, hold, now))
            elif hold.has_lasted(get_usual(hold), now) and not self._is_usual_start(held, hold, waiting, now):
                current.setdefault(self.get_top(held), {}).setdefault(hold.match.kind, []).append(hold)
        for top, by_kind in current.items():
            candidates = [_make_ongoing(top, holds, now, get_usual) for holds in by_kind.values()]
            if self._is_serving(top) and _MAY_STOP_SERVING.isdisjoint(by_kind):
                candidates = [replace(blocked, is_serving=True) for blocked in candidates]
            causes = [blocked for blocked in candidates if not blocked.hold.match.is_symptom]
            yield from causes or [min(candidates, key=lambda blocked: rank_hold(blocked.hold, now))]
        yield from filter(None, expired)

    def _is_serving(self, top: ObjectId) -> bool:
        """Whether a RayService is ready by its status. That may be stale if none of its known heads is ready."""
        if top.kind != "RayService" or not self._objects.get(top, _RayObject()).is_settled:
            return False
        heads = {known.is_head_ready for known in self._objects.values() if known.owner == top}
        return True in heads or False not in heads

    def _is_usual_start(self, held: ObjectId, hold: Hold, waiting: Container[ObjectId], now: float) -> bool:
        """Whether a hold only says that a start takes long, and the start's own time has not run out.

        That time begins when the object no longer waits for quota, for a node, or for a request to be accepted.
        """
        top = self.get_top(held)
        if hold.match.kind is not ReasonKind.CLUSTER_NOT_READY or not hold.match.is_symptom or top not in self._objects:
            return False
        released = self._objects[top].released
        return top in waiting or (released > hold.first and now - released < hold.usual_seconds)

    def list_current_holds(self, now: float) -> Iterator[Hold]:
        """Yield what is stated now, also if it is still usual, or if the RayJob that it held up has ended."""
        for _, hold, applies in self._list_holds(now):
            if applies or (hold.statement.source is not StatementSource.LOG and now < hold.expires):
                yield hold

    def count_blocked(self, now: float) -> Counter[tuple[str, ReasonKind]]:
        """Return the number of objects that are held up, by their kind and the kind of reason.

        Those that wait for room in a pool count as queued, which alerts leave out.
        """
        kinds = {
            (blocked.top, ReasonKind.QUEUED if blocked.hold.is_queueing else blocked.hold.match.kind)
            for blocked in self._list_blocked(now)
            if blocked.is_ongoing
        }
        return Counter((top.kind, kind) for top, kind in kinds)

    def list_reasons(
        self, start: float, end: float, get_usual: _UsualSeconds = _get_usual_seconds
    ) -> tuple[Reason, ...]:
        """Return the reasons of an observation, the lasting ones first; they count after ``get_usual`` seconds."""
        webhooks = self._find_intermittent_webhooks()
        # The log may have been read before the changes that name a RayCluster's owner.
        past = (
            replace(blocked, top=self.get_top(blocked.top), hold=mark_intermittent(blocked.hold, webhooks))
            for blocked in self._past.values()
        )
        candidates = (*self._list_blocked(end, get_usual), *past)
        return group_reasons(blocked for blocked in candidates if _is_recent(blocked, start, end))

    def forget_before(self, time: float) -> None:
        """Drop what has been over since before a time, so that memory stays bounded."""
        self._past = {key: blocked for key, blocked in self._past.items() if blocked.last >= time}
        self.loops.forget_before(time)
        self._retries.forget_before(time)
        self._intermittence.forget_before(time)
        oldest = time - RETRY_SECONDS
        self._failures = {
            key: failure
            for key, failure in self._failures.items()
            if failure.hold.get_last(time) >= oldest and failure.hold.subject not in self._deleted
        }
        self._deleted = {subject: deleted for subject, deleted in self._deleted.items() if deleted >= time}
        # The other entries were made for a Pod whose RayCluster is gone, or is not watched.
        self._objects = {
            key: known for key, known in self._objects.items() if known.is_observed or known.progress >= time
        }


def _is_recent(blocked: Blocked, start: float, end: float) -> bool:
    """Whether an observation reports a hold. A job whose result is lost matters for longer than a wait that is over."""
    if blocked.is_ongoing or blocked.last >= start - _PAST_SECONDS:
        return True
    return blocked.hold.match.pattern.is_result_unread and blocked.last >= end - UNREAD_RESULT_SECONDS


def _get_subject(record: LogRecord) -> ObjectId:
    return ObjectId(_KIND_BY_CONTROLLER.get(record.controller, record.controller), record.namespace, record.name)


def _make_log_hold(subject: ObjectId, record: LogRecord, before: Hold | None) -> Hold | None:
    """Return the hold of a logged error, which continues an earlier one of its kind; None if it is harmless."""
    message = LEADER_LOST_TEXT if record.subject is Subject.LEADER_LOST else record.detail
    match = match_statement(Statement(source=StatementSource.LOG, message=message))
    if match is None:
        return None
    first, count = (before.first, before.statement.count) if before and before.match.kind is match.kind else (None, 0)
    is_near = before is not None and abs(record.time - (before.statement.at or 0.0)) < SAME_LEASE_LOSS_SECONDS
    if not (count and is_near and match.kind is ReasonKind.LEASE_LOST):
        count += 1
    statement = Statement(source=StatementSource.LOG, message=message, at=record.time, count=count)
    return Hold(subject, statement, match, min(first or record.time, record.time))


def _make_ongoing(top: ObjectId, holds: Sequence[Hold], now: float, get_usual: _UsualSeconds) -> Blocked:
    """Join an object's holds of one kind; one that counts immediately, as in a paste, is never usual."""
    may_get_node = all(hold.lasting_seconds > hold.usual_seconds and get_usual(hold) for hold in holds)
    is_usual = may_get_node and not any(hold.has_lasted(hold.lasting_seconds, now) for hold in holds)
    return replace(Blocked.from_holds(top, holds, now, is_ongoing=True), is_usual=is_usual)


def _precedes_start(hold: Hold) -> bool:
    """Whether a hold keeps Pods from being created or placed, so that they cannot even begin to start."""
    return hold.match.stage in (Stage.REQUEST, Stage.QUEUE, Stage.SCHEDULING, Stage.GANG)


def _choose_for_pod(holds: tuple[Hold, ...], now: float, get_usual: _UsualSeconds) -> tuple[Hold, ...]:
    """Return the one hold of a Pod that is closest to the cause; all holds of other objects."""
    current = [hold for hold in holds if now < hold.expires and hold.has_lasted(get_usual(hold), now)]
    if holds[0].subject.kind != "Pod" or not current:
        return holds
    return (min(current, key=lambda hold: rank_hold(hold, now)),)


def _explain(crash: Hold, cause: Hold) -> Hold:
    """Return a crash of the operator with the kind and the message of its cause."""
    statement = structs.replace(
        crash.statement, source=StatementSource.CONTAINER, reason="", message=cause.statement.message, since=None
    )
    match = cause.match._replace(pattern=replace(cause.match.pattern, usual_seconds=0.0))
    return replace(crash, statement=statement, match=match, first=min(crash.first, cause.first))


def _mark_final_exit(hold: Hold, owner: _RayObject) -> Hold:
    """Return the exit of a failed RayJob's submitter as that failure: it has ended, but is not over."""
    if owner.state != "Failed" or hold.role != "submitter" or hold.statement.exit_code is None:
        return hold
    return replace(hold, match=hold.match._replace(pattern=replace(hold.match.pattern, link=LinkKind.SUBMITTER)))


def _is_outdated(hold: Hold, known: _RayObject) -> bool:
    """Whether newer or more direct data about the Ray object supersedes a hold."""
    statement = hold.statement
    if hold.match.kind is ReasonKind.WAITS_FOR_HEAD:
        return known.is_head_ready is False  # then it is the head that needs a reason
    if statement.about == HEAD_CONDITION:
        return known.is_head_ready is not None
    if hold.circumstance is Circumstance.INTERMITTENT:
        return False  # a new Pod is only one more that got through
    is_event = statement.source is StatementSource.EVENT and hold.subject.kind in RAY_KINDS
    return is_event and (statement.at or 0.0) + SKEW_SECONDS < known.progress


def _is_head_unreadiness(hold: Hold) -> bool:
    """Whether a hold says no more than that a head is not ready, or that its probes have failed."""
    is_probe = hold.role == "head" and hold.match.kind is ReasonKind.PROBE_FAILS
    return is_probe or hold.statement.about == HEAD_CONDITION


def _awaits_replica(hold: Hold, top: ObjectId, owner: _RayObject) -> bool:
    """Whether it is only KubeRay's probe on a spare worker of a RayService that has all its replicas."""
    return (
        top.kind == "RayService" and owner.is_serving and hold.role == "worker" and hold.match.stage is Stage.READINESS
    )
