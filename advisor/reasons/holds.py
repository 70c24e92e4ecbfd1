"""Holds: the statements about an object that have a kind and are not superseded, and for how long they apply."""

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from msgspec import UNSET, structs

from advisor.knowledge.logs import ALREADY_EXISTS_TEXT
from advisor.model import kill_loop
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import FINISHED_STATES, OPERATOR_KIND, Loop, ObjectId, ReasonKind, Statement, StatementSource
from advisor.model.start import USUAL_NODE_SECONDS
from advisor.reasons.component import Circumstance, Stage
from advisor.reasons.components import kubelet, kueue, node_autoscalers
from advisor.reasons.components.operator import KILLS_BY_PROBE, KILLS_BY_SIGNAL
from advisor.reasons.endings.evidence import read_ending
from advisor.reasons.endings.wording import explain_ending
from advisor.reasons.kinds import INDEPENDENT_OF_LOAD, is_queueing
from advisor.reasons.matching import Match, find_explanation, match_statement
from advisor.reasons.operator_kills import find_kills, is_about_operator

REPLACED_PHASE: Final = "Replaced"
"""Stands for the phase Failed where the input shows that another Pod has taken a Pod's place."""
HEAD_CONDITION: Final = "HeadPodReady"
"""A RayCluster's copy of a part of its head Pod's status."""
RETRY_SECONDS: Final = 1060.0
"""A failed reconcile is retried after at most 1000 s."""
SKEW_SECONDS: Final = 2.0
"""Kubernetes truncates its times to whole seconds, and a watch lags slightly."""
INTERMITTENT_SECONDS: Final = 120.0
"""A webhook that has let no Pod through for this long before its last failure counts as down."""
_MAX_MISSED_FAILURES: Final = 5
"""A failure that strikes at random stays away for five of its mean intervals less than once in a hundred times."""
_OOM_SECONDS: Final = 600.0
"""How long an OOM kill counts as ongoing: the kubelet resets its back-off after this time."""
_CRASH_SECONDS: Final = 120.0
"""The same for other repeated exits of a container that runs again."""
_RAY_SECONDS: Final = 120.0
"""The same for a line of Ray's autoscaler, whose log is read only now and then."""
_OF_OPERATOR: Final = {
    ReasonKind.CONTAINER_OOM_KILLED: ReasonKind.OPERATOR_OOM_KILLED,
    ReasonKind.CONTAINER_CRASHES: ReasonKind.OPERATOR_CRASHES,
}
_ABOUT_CONTAINERS: Final = (StatementSource.CONTAINER, StatementSource.CONTAINER_LOG, StatementSource.EVENT)
_Pair = tuple[Statement, Match]
_PROBE_SECONDS: Final = 60.0
"""Ray's readiness probe fails for less than that while it starts."""
_KILL_SECONDS: Final = 600.0
"""How much older than an exit the Event of its kill may be: the kubelet repeats an Event only every five minutes."""
_CALL_SECONDS: Final = 60.0
"""KubeRay calls the dashboard every few seconds."""
_WITH_CONTAINER: Final = (Stage.IMAGE, Stage.CONFIG)
"""Stages that fail for one container while another one starts, within the same second."""


@dataclass(frozen=True, slots=True)
class Hold:
    """A statement that holds an object up, from ``first`` until it is withdrawn or ``expires``; Unix times."""

    subject: ObjectId  # the object that has the statement
    statement: Statement
    match: Match
    first: float
    expires: float = math.inf
    role: str = ""  # of a Pod: "head", "worker" or "submitter"
    loop: Loop | None = None  # if the statement drives one
    retry_by: float | None = None  # the latest time of the operator's next retry, if the cause is gone
    resumed_at: float | None = None  # since when it is
    circumstance: Circumstance | None = None

    @property
    def container(self) -> str:
        """The container that it is about, if that is stated."""
        return self.statement.about if self.statement.source in _ABOUT_CONTAINERS else ""

    @property
    def usual_seconds(self) -> float:
        """For how long healthy starts show it."""
        return self.match.usual_seconds

    @property
    def is_queueing(self) -> bool:
        """Whether a Ray object waits for quota or for room in a pool."""
        may_queue = self.subject.kind != OPERATOR_KIND and self.loop is None
        return may_queue and is_queueing(self.match.kind, self.match.pattern.owner)

    @property
    def is_independent_of_load(self) -> bool:
        """Whether it is known that no number of reconcile workers, QPS or CPU of the operator changes it."""
        if self.subject.kind == OPERATOR_KIND or self.circumstance is Circumstance.INTERMITTENT:
            return False
        own = self.match.pattern.is_independent_of_load
        return self.match.kind in INDEPENDENT_OF_LOAD if own is None else own

    @property
    def lasting_seconds(self) -> float:
        """After how long it is a finding.

        Unless a node autoscaler has refused, a node may be on its way: the Event that says so can be late or missing.
        """
        is_refused = self.match.component == node_autoscalers.COMPONENT.name
        may_get_node = self.is_queueing and self.match.kind is ReasonKind.UNSCHEDULABLE and not is_refused
        return max(self.usual_seconds, USUAL_NODE_SECONDS) if may_get_node else self.usual_seconds

    def get_last(self, now: float) -> float:
        """Return when it was last stated: a state is stated for as long as it lasts."""
        is_state = self.expires == math.inf and self.statement.source not in (
            StatementSource.EVENT,
            StatementSource.LOG,
        )
        return now if is_state or self.statement.at is None else min(now, self.statement.at)

    def has_lasted(self, seconds: float, now: float) -> bool:
        """Whether it has been stated for at least that long."""
        end = now if self.expires == math.inf else self.get_last(now)
        return max(0.0, end - self.first) >= seconds

    def is_unusual(self, now: float) -> bool:
        """Whether it has lasted longer than it does in a healthy start."""
        return self.has_lasted(self.usual_seconds, now)


def get_owner_id(change: ObjectChange) -> ObjectId | None:
    """Return the Ray object that owns an object, if it has one."""
    kind, _, name = (change.owner or "").partition("/")
    return ObjectId(kind, change.namespace, name) if name else None


def list_holds(change: ObjectChange, operator_container: str | None = None) -> Iterator[Hold]:
    """Yield the holds of an object at the time of a change."""
    kills = _find_probe_kills(change, operator_container)
    if kills is not None:
        yield kills
    for hold in _list_stated_holds(change, operator_container):
        # The exits are only the effect of those kills.
        if kills is None or kills.expires <= change.t or hold.match.kind is not ReasonKind.OPERATOR_CRASHES:
            yield hold


def _find_probe_kills(pod: ObjectChange, container: str | None) -> Hold | None:
    """Return the hold of an operator that a probe kills again and again. It also applies between the kills."""
    kills = find_kills(pod, container)
    if kills is None or kills.loop.cause == kill_loop.MEMORY:
        return None
    loop, statement = kills
    pattern = KILLS_BY_PROBE if statement.source is StatementSource.EVENT else KILLS_BY_SIGNAL
    match = Match(ReasonKind.PROBE_FAILS, pattern, kubelet.COMPONENT.name)
    if statement.source is StatementSource.EVENT:
        statement = structs.replace(statement, at=loop.last_kill, count=loop.kill_count)
    return Hold(pod.id, statement, match, min(pod.t, loop.since), loop.expires)


def _list_stated_holds(change: ObjectChange, operator_container: str | None) -> Iterator[Hold]:
    """Yield a hold for each statement that holds the object up by itself."""
    subject = change.id
    is_pod = change.kind in ("Pod", OPERATOR_KIND)
    for statement, match in _list_pod_statements(change) if is_pod else _list_ray_statements(change):
        first, expires = min(change.t, statement.since or change.t), _get_expiry(change, statement, match)
        hold = Hold(subject, statement, match, first, expires, _get_role(change, statement))
        if _find_success_between(change, statement, match) is not None:
            hold = replace(hold, circumstance=Circumstance.INTERMITTENT)
        if change.kind != OPERATOR_KIND:
            if not _is_single_exit(change, statement):
                yield hold
        elif _stops_operator(change, hold, operator_container):
            yield replace(hold, match=match._replace(kind=_OF_OPERATOR.get(match.kind, match.kind)))


def _get_role(change: ObjectChange, statement: Statement) -> str:
    is_own_pod = change.kind == "Pod" and (change.owner or "").startswith("RayJob/")
    is_submitter = is_own_pod or (change.kind == "RayJob" and bool(statement.subject))
    return change.node_type or ("submitter" if is_submitter else "")


def is_settled(change: ObjectChange) -> bool:
    """Whether a Ray object is ready with all its workers, and is not being deleted."""
    is_complete = change.state == "ready" and (change.ready_workers or 0) >= (change.desired or 0)
    return bool(change.ready or is_complete) and change.deletion is None


def _list_pod_statements(pod: ObjectChange) -> Iterator[_Pair]:
    """Yield a Pod's statements; of one that is evicted or being deleted only why, since its containers are killed."""
    if pod.phase != "Succeeded" and pod.statements:
        pairs = [_adapt_to_pod(pod, *pair) for pair in _list_standing(pod)]
        removals = [pair for pair in pairs if pair[1].stage is Stage.REMOVAL]
        is_removed = pod.deletion is not None or any(pair[0].source is not StatementSource.EVENT for pair in removals)
        yield from removals if is_removed else pairs


def _adapt_to_pod(pod: ObjectChange, statement: Statement, match: Match) -> _Pair:
    """Return a statement as it is meant for this Pod: beside its other statements, and in its role."""
    if match.kind is ReasonKind.WAITS_FOR_HEAD and pod.node_type == "head":
        return statement, match._replace(kind=ReasonKind.RAY_ERROR)
    # An error in the program's own log says more than a likely cause beside it.
    if match.stage is Stage.PROGRAM or (found := find_explanation(match.kind, pod.statements)) is None:
        return statement, match
    cause, fix = found
    quoted = structs.replace(statement, message=f"{statement.message}\n{cause.text}")
    return quoted, match._replace(pattern=replace(match.pattern, fix=fix))


def _list_ray_statements(change: ObjectChange) -> Iterator[_Pair]:
    """Yield the statements of a Ray object or a Workload; a RayJob's state is one, too."""
    is_deleting = change.deletion is not None
    if change.state in FINISHED_STATES and not is_deleting:
        pairs = _list_standing(change)
        logged = next((pair for pair in pairs if pair[0].source is StatementSource.CONTAINER_LOG), None)
        failures = (_add_ending(change, *pair) for pair in pairs if pair[0].source is StatementSource.STATUS)
        ends = (_add_consequence(change, *pair) for pair in failures)
        yield from (pair if logged is None else _add_logged_error(pair, logged) for pair in ends)
        return
    is_upgrading = bool(change.details and change.details.is_upgrading)
    for statement, match in _list_standing(change):
        # A RayService serves on while its new configuration or RayCluster fails.
        is_serving_on = change.kind == "RayService" and (is_upgrading or match.kind is ReasonKind.DASHBOARD_REJECTS)
        is_retried = is_serving_on and match.is_known and change.t - (statement.at or 0.0) <= RETRY_SECONDS
        if statement.source is not StatementSource.EVENT or not is_settled(change) or is_retried:
            yield statement, match
    has_status = any(statement.source is StatementSource.STATUS for statement in change.statements)
    if change.state in ("Suspended", "Initializing") and not has_status:
        since = change.created_at if change.event == "EXISTING" else None
        state = Statement(source=StatementSource.STATUS, reason=change.state, since=since)
        if (own := match_statement(state)) is not None:
            yield state, own


def _add_ending(job: ObjectChange, failure: Statement, match: Match) -> _Pair:
    """Return the failure of a RayJob at a deadline with what is known about the job's own end."""
    ending = read_ending(job, failure)
    return (failure, match) if ending is None else explain_ending(failure, match, ending)


def _add_consequence(job: ObjectChange, failure: Statement, match: Match) -> _Pair:
    """Return the failure of a RayJob with what follows from it by its spec."""
    if (found := find_explanation(match.kind, job.statements)) is None:
        return failure, match
    consequence, fix = found
    pattern = replace(match.pattern, fix=f"{match.pattern.fix} {fix}".lstrip())
    return structs.replace(failure, message=f"{failure.message}\n{consequence.text}"), match._replace(pattern=pattern)


def _add_logged_error(failure: _Pair, logged: _Pair) -> _Pair:
    """Return the failure of a RayJob with the error of its submitter, and that error's kind and fix."""
    (statement, match), (error, error_match) = failure, logged
    meaning = ": ".join(filter(None, (match.pattern.meaning, error_match.pattern.meaning)))
    pattern = replace(match.pattern, meaning=meaning, fix=error_match.pattern.fix or match.pattern.fix)
    match = match._replace(kind=error_match.kind if match.kind.is_vague else match.kind, pattern=pattern)
    return structs.replace(statement, message=f"{statement.message}\n{error.message}"), match


def _is_exit(statement: Statement) -> bool:
    """Whether a container has ended, and does not wait to be restarted."""
    return statement.source is StatementSource.CONTAINER and not statement.reason


def _is_single_exit(pod: ObjectChange, statement: Statement) -> bool:
    """Whether a container was restarted at most once, like a worker that the autoscaler has drained."""
    is_killed = statement.exit_reason == "OOMKilled"
    return _is_exit(statement) and statement.count <= 1 and not is_killed and pod.phase != "Failed"


def _is_gone(change: ObjectChange, statement: Statement) -> bool:
    """Whether a statement is about a Pod that has been replaced; a failed one of the operator stays for days."""
    is_operator = change.kind == OPERATOR_KIND and change.phase == "Failed"
    return is_operator or change.phase == REPLACED_PHASE or (change.kind == "RayCluster" and bool(statement.subject))


def _get_expiry(change: ObjectChange, statement: Statement, match: Match) -> float:
    at = statement.at or change.t
    if statement.source is StatementSource.RAY and statement.at is not None:
        return at + _RAY_SECONDS
    if statement.source is StatementSource.STATUS and change.state in FINISHED_STATES:
        return statement.since or at
    if match.stage is Stage.REMOVAL and (_is_gone(change, statement) or change.deletion is not None):
        return statement.at or statement.since or at
    if statement.source is StatementSource.STATUS and _is_gone(change, statement):
        return statement.since or at
    if not _is_exit(statement) or (change.phase == "Failed" and change.kind != OPERATOR_KIND):
        return math.inf
    if statement.exit_reason == "OOMKilled":
        return at + _OOM_SECONDS
    if _is_single_exit(change, statement):
        return at if change.ready else at + _CRASH_SECONDS
    return at + _CRASH_SECONDS + (0.0 if change.ready else kill_loop.BACKOFF_SECONDS)


def _stops_operator(pod: ObjectChange, hold: Hold, container: str | None) -> bool:
    """Whether a hold of the operator's Pod is about the operator, and not about a sidecar beside it."""
    statement = hold.statement
    if statement.source is StatementSource.EVENT:
        # Without a status, it is a pasted Event, and nothing says that it is about another container.
        is_before_containers = hold.match.kind in (ReasonKind.VOLUME_FAILED, ReasonKind.SANDBOX_FAILED)
        return is_before_containers or pod.pod_start is None
    if statement.source is not StatementSource.CONTAINER or pod.pod_start is None or pod.pod_start.initialized is None:
        return True
    is_clean_exit = _is_exit(statement) and statement.exit_code == 0 and statement.exit_reason != "OOMKilled"
    return is_about_operator(statement, container) and not is_clean_exit


def _list_standing(change: ObjectChange) -> list[_Pair]:
    """Return the statements of an object that have a kind and still stand, each with its match."""
    pairs = [(statement, match) for statement in change.statements if (match := match_statement(statement))]
    if all(statement.source is not StatementSource.EVENT for statement, _ in pairs):
        return pairs
    pairs = [pair for pair in pairs if pair[0].source is not StatementSource.EVENT or not _is_over(change, *pair)]
    standing = (pair for pair in pairs if not any(_supersedes(other, pair) for other in pairs if other is not pair))
    return [(_continue_earlier(pair, pairs), pair[1]) for pair in standing]


def _continue_earlier(pair: _Pair, pairs: Iterable[_Pair]) -> Statement:
    """Return an Event with the beginning of the earlier ones of its pattern, since a message often varies."""
    statement, match = pair
    alike = (other for other, own in pairs if own.pattern is match.pattern and other.subject == statement.subject)
    began = min((other.since for other in alike if other.reason == statement.reason and other.since), default=None)
    is_later = statement.source is StatementSource.EVENT and statement.since and began and began < statement.since
    return structs.replace(statement, since=began) if is_later else statement


def _is_over(change: ObjectChange, event: Statement, match: Match) -> bool:
    """Whether the object's status or a Normal Event shows that the step of an Event has succeeded since."""
    if _find_success_between(change, event, match) is not None:
        return False
    is_pod = change.kind in ("Pod", OPERATOR_KIND)
    if any(_ends(success, event, match, is_pod=is_pod) for success in change.statements if success.is_normal):
        return True
    if is_pod:
        return _has_pod_passed(change, event, match)
    if match.component == kueue.COMPONENT.name and change.kind == "RayJob":
        return change.state not in (None, "Suspended", "Suspending")
    # Only an answer of the dashboard gives a job or an application its state.
    has_answered = bool(change.details and change.details.work_state)
    is_past = change.t - (event.at or change.t) > _CALL_SECONDS
    return match.kind is ReasonKind.DASHBOARD_UNREACHABLE and has_answered and is_past


def _find_success_between(change: ObjectChange, event: Statement, match: Match) -> Statement | None:
    """Return the Normal Event which shows that a step succeeds between the failed calls of a webhook.

    A repeated Event has only its first and its last time. If nine of ten Pods get through, the last Event is usually a
    success. So where both have repeated side by side, the failure goes on until it is overdue.
    """
    if match.kind is not ReasonKind.WEBHOOK_UNREACHABLE or event.count <= 1 or event.since is None or event.at is None:
        return None
    mean_interval = (event.at - event.since) / (event.count - 1)
    is_overdue = change.t - event.at > min(_MAX_MISSED_FAILURES * mean_interval, INTERMITTENT_SECONDS)
    recent_since = max(event.since + SKEW_SECONDS, event.at - INTERMITTENT_SECONDS)
    for success in change.statements:
        if success.reason != _name_success(event) or not success.is_normal or success.at is None:
            continue
        if recent_since < success.at <= event.at:
            return success
        if (success.since or success.at) < event.at < success.at and not is_overdue:
            return success
    return None


def _name_success(event: Statement) -> str:
    """Return the reason of the Event that a failed step has when it succeeds; the same reason if there is none."""
    achieved = event.reason.replace("FailedToCreate", "Created").replace("FailedCreate", "SuccessfulCreate")
    return achieved.replace("FailedToUpdate", "Updated").replace("FailedToDelete", "Deleted")


def _ends(success: Statement, event: Statement, match: Match, *, is_pod: bool) -> bool:
    at, failed_at = success.at or 0.0, event.at or 0.0
    if success.subject != event.subject or (success.about and event.about and success.about != event.about):
        return False
    if success.reason in match.ended_by:
        # A Pod is bound only once.
        is_bound = is_pod and "Scheduled" in match.ended_by and success.reason not in ("TriggeredScaleUp", "Nominated")
        return is_bound or at > failed_at or (at == failed_at and match.stage not in _WITH_CONTAINER)
    achieved = _name_success(event)
    if achieved == event.reason or success.reason != achieved:
        return False
    # A reconcile with a stale cache creates an object again, and the first retry of a failure follows after 5 ms.
    is_passing = ALREADY_EXISTS_TEXT in event.message or (at == failed_at and event.count <= 1)
    return at > failed_at or (is_passing and match.kind.is_vague)


def _has_pod_passed(pod: ObjectChange, event: Statement, match: Match) -> bool:
    at, start = event.at or 0.0, pod.pod_start
    # The kubelet looks at readiness gates only while all containers are ready.
    awaits_gate = any(statement.reason == "ReadinessGatesNotReady" for statement in pod.statements)
    if pod.ready or (awaits_gate and match.component == kubelet.COMPONENT.name and match.stage is not Stage.REMOVAL):
        return True
    if match.kind is ReasonKind.PROBE_FAILS and _has_container_recovered(pod, event.about):
        return True
    if match.stage is Stage.PROBE_KILL and event.is_normal:
        exits = [statement.at or 0.0 for statement in pod.statements if statement.exit_code is not None]
        return at < max(exits, default=-math.inf) - _KILL_SECONDS
    if start is not None:
        steps = (start.scheduled, start.sandbox, start.init_started, start.started)
        is_bound = start.scheduled is not None and "Scheduled" in match.ended_by
        return is_bound or at <= max(filter(None, steps), default=0.0)
    # Without a status, a probe that stopped failing soon has succeeded.
    has_stopped = match.kind is ReasonKind.PROBE_FAILS and pod.ready is None and pod.t - at > _PROBE_SECONDS
    return has_stopped and pod.phase is None and event.since is not None and at - event.since < _PROBE_SECONDS


def _has_container_recovered(pod: ObjectChange, container: str) -> bool:
    """Whether a container is ready in a Pod that is not; without its name, as in a paste, whether all that run are."""
    unready = pod.unready_containers
    if unready is UNSET:
        return False
    return container not in unready if container else not unready


def _supersedes(newer: _Pair, older: _Pair) -> bool:
    """Whether one statement replaces another of the same object."""
    (statement, match), (earlier, earlier_match) = newer, older
    if statement.subject != earlier.subject:
        # Volcano looks for nodes only after the queue has admitted the PodGroup.
        return (
            statement.about == "PodScheduled" and match.pattern.detail > 1 and earlier.subject.startswith("PodGroup/")
        )
    if match.pattern.is_last_word and not earlier_match.pattern.is_last_word:
        is_revoked = earlier.source is StatementSource.EVENT and _is_later_refusal(older, statement)
        return match.kind is earlier_match.kind and not is_revoked
    if earlier.source is not StatementSource.EVENT:
        return False
    if earlier_match.pattern.is_last_word and _is_later_refusal(newer, earlier):
        return True
    if statement.about == "PodScheduled":  # the scheduler's present answer
        return (
            match.pattern.detail > 1
            and earlier.reason == "FailedScheduling"
            and earlier_match.component == match.component
        )
    is_same_topic = _get_topic(statement) == _get_topic(earlier)
    if not is_same_topic or statement.since is None or statement.since <= (earlier.at or math.inf):
        return False
    if match.kind is not earlier_match.kind:
        return earlier_match.is_symptom or not match.is_symptom
    return match.rank <= earlier_match.rank or "Scheduled" in match.ended_by


def _get_topic(statement: Statement) -> tuple[str, str, str]:
    return statement.reason, statement.reporter, statement.about


def _is_later_refusal(pair: _Pair, promise: Statement) -> bool:
    """Whether a statement, which a promise such as a scale-up would end, came after it."""
    return promise.reason in pair[1].ended_by and (pair[0].at or 0.0) > (promise.at or 0.0)


def drop_superseded(change: ObjectChange) -> tuple[Statement, ...]:
    """Return an object's statements without superseded and uneventful Normal Events; harmless ones stay."""
    harmless = (statement for statement in change.statements if not (statement.is_normal or match_statement(statement)))
    standing = _list_standing(change)
    successes = (_find_success_between(change, *pair) for pair in standing)
    return (*(statement for statement, _ in standing), *filter(None, successes), *harmless)
