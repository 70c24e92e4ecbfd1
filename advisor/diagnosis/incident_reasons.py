"""Matches stated failures with incidents: which failure has caused an incident, and which failures are over with it.

A reason is a failure that Kubernetes or the operator states in words, with the times at which it was first and last
seen. An incident is a time in which too many requests, such as new jobs, waited too long for the operator. Being seen
during an incident does not make a reason its cause. The reason must be able to stop the operator or its writes, and
must hold in the middle of the incident. `choose_reason` has two exceptions: an operator that was down, and a loop that
made most of the operator's work.

Suppose that the operator is killed for lack of memory at 10:00, a new process starts at 10:02, and the last late
request is served at 10:03. The kill is the cause of this incident. The operator's Pod goes on showing the kill for
minutes, so the reason still looks ongoing at 10:06. `end_operator_failures` ends it at 10:03, with its incident. And if
another incident begins at 10:10, `choose_reason` does not blame the old kill for it.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS, LateWait
from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.loops import find_delaying_loop
from advisor.knowledge.logs import is_server_error
from advisor.model.finding import Finding
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import Owner, Reason, ReasonKind, Statement, StatementSource
from advisor.reasons.kinds import PAGES, get_owner, is_failed_request
from advisor.reasons.matching import find_fault

EXITS: Final = (ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.OPERATOR_CRASHES)
"""The kinds of stated failure that report an exit of the operator's process: a kill for lack of memory, and a crash. A
lost lease also ends the process, but is not among them."""
RECOVERY_SECONDS: Final = 60.0
"""How long the operator is assumed to need to recover from a failure. Within this time, a new process takes the lease
and lists all objects, and its Pod becomes ready. It is also the longest pause before an informer repeats a list that
was refused."""


def choose_reason(
    incident: Incident, case: Case, reasons: Sequence[Reason], wait_finding: Finding | None, *, is_down: bool
) -> Reason | None:
    """Return the stated failure that explains an incident, or None if no stated failure does.

    If the operator was down, only a failure of the operator itself can be the cause, because a failed write holds
    nothing up while nothing runs. It is the first such failure that held at any time during the incident, or in the
    `RECOVERY_SECONDS` before it. If the operator was running, the cause is the first failure that stopped the operator
    or its writes in the middle of the incident. Failing that, it is a loop that made most of the operator's work: all
    loops together need `thresholds.hot_key_share` of that work, and the failure with the largest share is returned.

    An exit from which the operator had recovered before the incident is never returned. ``wait_finding`` is the cause
    that the figures alone suggest; a loop is considered only if that finding says that there was too much work: too few
    workers, the client's rate limiter, the CPU limit, or the limit on retries.
    """
    possible_reasons = [reason for reason in reasons if not _is_earlier_exit(reason, incident, case)]
    if is_down:
        return _find_reason_for_downtime(incident, possible_reasons)
    for reason in possible_reasons:
        if _has_stopped_requests(reason, incident):
            return reason
    return find_delaying_loop(incident, wait_finding, possible_reasons, case.thresholds.hot_key_share)


def _find_reason_for_downtime(incident: Incident, reasons: Iterable[Reason]) -> Reason | None:
    """Return the operator's own first failure that held during an incident or in the `RECOVERY_SECONDS` before it."""
    earliest = format_instant(incident.since - RECOVERY_SECONDS)
    latest = format_instant(incident.last_late)
    for reason in reasons:
        has_begun_in_time = reason.first_seen <= latest
        has_lasted_long_enough = reason.is_ongoing or reason.last_seen >= earliest
        if reason.is_operator and has_begun_in_time and has_lasted_long_enough:
            return reason
    return None


def _is_earlier_exit(reason: Reason, incident: Incident, case: Case) -> bool:
    """Whether a stated failure is a kill or crash from which the operator had recovered before an incident began.

    The operator counts as recovered `RECOVERY_SECONDS` after its present process started, unless the failure was seen
    after that. False if it is unknown when the process started.
    """
    started_at = get_process_start(case)
    if reason.kind not in EXITS or started_at is None:
        return False
    recovered_at = started_at + RECOVERY_SECONDS
    return reason.last_seen <= format_instant(recovered_at) and recovered_at < incident.since


def _has_stopped_requests(reason: Reason, incident: Incident) -> bool:
    """Whether a stated failure held in the middle of an incident, and can have stopped the operator or its writes.

    It can if it is a failure of the operator itself, a failed API request that the platform has to fix, or the error
    that the incident quotes (`_is_quoted`).
    """
    if not _holds_in_middle(reason, incident):
        return False
    is_platform_write_failure = is_failed_request(reason) and get_owner(reason) is Owner.PLATFORM
    return reason.is_operator or is_platform_write_failure or _is_quoted(reason, incident)


def _is_quoted(reason: Reason, incident: Incident) -> bool:
    """Whether a stated failure is the error that an incident quotes.

    If more than half of its late requests had an error, an incident quotes one error: that of the request which, among
    those, waited longest.

    Messages about the same fault differ, for example in the names of their objects. So if both messages are recognised,
    they match if they blame the same party and name the same admission policies, or have a policy in common. Two
    messages that name no policy match if they blame the same party. If either message is not recognised, the incident's
    quote must be a part of the failure's message. False if the incident quotes no error, or if the failure did not hold
    in the middle of the incident.
    """
    if not incident.quote or not _holds_in_middle(reason, incident):
        return False
    reason_fault = find_fault(Statement(source=StatementSource.LOG, message=reason.message))
    quoted_fault = find_fault(Statement(source=StatementSource.LOG, message=incident.quote))
    if reason_fault is None or quoted_fault is None:
        return incident.quote in reason.message
    if reason_fault.blame is not quoted_fault.blame:
        return False
    has_common_policy = bool(reason_fault.policies & quoted_fault.policies)
    return has_common_policy or reason_fault.policies == quoted_fault.policies  # both may name no policy at all


def _holds_in_middle(reason: Reason, incident: Incident) -> bool:
    """Whether a stated failure had begun, and was not yet over, halfway through an incident."""
    middle = format_instant((incident.since + incident.last_late) / 2.0)
    return reason.first_seen <= middle and (reason.is_ongoing or reason.last_seen >= middle)


def give_quoted_to_platform(reasons: Iterable[Reason], incident: Incident) -> list[Reason]:
    """Return all stated failures, with the platform as the owner of any that match the error which an incident quotes.

    An incident quotes an error only if more than half of its late requests had one. The failure must also have held in
    the middle of the incident.

    A refusal by an admission policy is usually the problem of the team whose object is refused. But if the refusal has
    held up so many requests that they make an incident, those who run the cluster have to act.
    """
    return [_give_to_platform(reason) if _is_quoted(reason, incident) else reason for reason in reasons]


def _give_to_platform(reason: Reason) -> Reason:
    """Return a failure that has caused an incident with the platform as its owner.

    Two kinds also get a fix that is addressed to the platform: a refusal by an admission policy, and an otherwise
    unrecognised error whose message shows that the API server itself failed.
    """
    if reason.is_vague and is_server_error(reason.message):
        summary = f"{reason.summary.removesuffix(reason.meaning)}the API server fails the operator's writes"
        fix = "Check the health and load of the API server, of etcd, and of any proxy in front of them."
        command = PAGES[ReasonKind.API_UNREACHABLE].commands[0]
        reason = replace(reason, summary=summary, fix=fix, next_step=command, is_recognised=True)
    if reason.kind is ReasonKind.ADMISSION_DENIED:
        fix = "The check stops all new work, not one wrong object: undo its last change, or exempt Ray's Pods from it."
        reason = replace(reason, fix=fix)
    return replace(reason, owner=Owner.PLATFORM)


def drop_operator_waits(reasons: Iterable[Reason], late: Sequence[LateWait]) -> list[Reason]:
    """Return the stated failures without those that only say "not ready" of objects which waited for the operator.

    A RayCluster that waits in the operator's queue is not ready, but nothing is wrong with the RayCluster, and its team
    can do nothing. So such a failure is dropped if every object that it names was measured to wait too long for the
    operator, until at most `CALM_SECONDS` before the failure was last seen. A failure with a more specific message is
    kept.
    """
    return [reason for reason in reasons if not _is_wait_for_operator(reason, late)]


def _is_wait_for_operator(reason: Reason, late_waits: Iterable[LateWait]) -> bool:
    if reason.kind is not ReasonKind.CLUSTER_NOT_READY or not reason.is_vague:
        return False
    recent_waits = (wait for wait in late_waits if format_instant(wait.until + CALM_SECONDS) >= reason.last_seen)
    waiting_objects = {wait.request.subject for wait in recent_waits if wait.request is not None}
    return waiting_objects.issuperset(reason.objects)


def end_operator_failures(reasons: Sequence[Reason], incidents: Iterable[Incident], last_case: Case) -> list[Reason]:
    """Return the stated failures, the ongoing ones first, after ending those from which the operator has recovered.

    The operator's Pod and log go on showing a kill, a crash or a missing RBAC rule for minutes after it is over. So if
    such a failure held in the middle of an incident that is over, and the operator has recovered since, the failure is
    marked as over at the time of the incident's last late request. ``last_case`` has the figures of the last episode.
    """
    updated = list(reasons)
    for incident in incidents:
        if incident.until is None:
            continue
        for index, reason in enumerate(updated):
            if _holds_in_middle(reason, incident) and _has_recovered(reason, incident, last_case):
                updated[index] = replace(reason, is_ongoing=False, last_seen=format_instant(incident.last_late))
    return sorted(updated, key=lambda reason: not reason.is_ongoing)


def _has_recovered(reason: Reason, incident: Incident, last_case: Case) -> bool:
    """Whether the operator has recovered from a failure of its own that held during an incident which is now over.

    It has recovered from a kill or crash if its present process started during the incident, and so has run ever since.
    It has recovered from a missing RBAC rule if it was refused neither after the incident nor in the last
    `RECOVERY_SECONDS` of the data, in which it would have tried again. False for any other kind of failure.
    """
    if reason.kind is ReasonKind.RBAC_DENIED and reason.is_operator:
        latest_refusal = min(incident.last_late, last_case.episode.window.end - RECOVERY_SECONDS)
        return reason.last_seen <= format_instant(latest_refusal)
    started_at = get_process_start(last_case)
    if reason.kind not in EXITS or started_at is None:
        return False
    return incident.since <= started_at <= incident.last_late


def get_process_start(case: Case) -> float | None:
    """Return the Unix time at which the last operator process of an episode started; None if that is unknown."""
    uptime_seconds = case.signals.process.uptime_seconds.value
    if uptime_seconds is None:
        return None
    return case.episode.window.end - uptime_seconds
