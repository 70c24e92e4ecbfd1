"""Selects the stated failures that applied in one part of an incident.

A reason is a failure that Kubernetes or the operator states in words. An analysis has one list of reasons for all its
time, and each reason is worded as things stand at the end. But a long incident is cut into parts, each of which gets
its own cause. So the list has to be adjusted for each part.

Suppose that a webhook refuses all Pods from 10:00 to 10:05, and the refused objects then wait for their retry until
10:12. At the end, the reason says that its cause is gone and only the retry is awaited. For the part from 10:00 to
10:05, `select_reasons` rewords it to say that the webhook holds up requests.
"""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from advisor.diagnosis.case import Case
from advisor.diagnosis.incident_reasons import EXITS, RECOVERY_SECONDS, get_process_start
from advisor.model.formatting import format_instant
from advisor.model.reason import Owner, Reason, ReasonKind
from advisor.model.signal import Window
from advisor.reasons.kinds import PAGES, get_owner, is_failed_request

_MAX_START_SKEW_SECONDS: Final = 10.0
"""An operator process that started up to this long after the start of a part still counts as having run throughout the
part. Metrics, log and objects date the same restart a little differently."""


def can_stop_requests(reason: Reason) -> bool:
    """Whether a stated failure is of a kind that can hold up the jobs of all teams.

    True for a failure of the operator itself, and for failed API requests of the operator that the platform has to fix.
    A refusal by an admission policy always counts, even if it seems to be one team's fault, because the policy may
    refuse everybody. False for a failure of Pods that exist, such as an image that cannot be pulled.
    """
    if reason.is_operator:
        return True
    may_be_platform_fault = get_owner(reason) is Owner.PLATFORM or reason.kind is ReasonKind.ADMISSION_DENIED
    return is_failed_request(reason) and may_be_platform_fault


def select_reasons(
    reasons: Iterable[Reason], window: Window, case: Case, *, is_first: bool, do_writes_fail: bool
) -> list[Reason]:
    """Return the stated failures that can explain one part of an incident, each worded as it was at that time.

    A failure of the operator itself is dropped if the operator had recovered from it before the part. The incident's
    first part keeps all such failures, since they may have started the incident. Failures of objects are dropped if the
    objects seem merely to wait in the queue by then (`_can_hold_objects`), even in the first part.

    A failure whose cause is gone by now is reworded as unresolved if that cause still lasted in the middle of the part.

    Args:
        reasons: The failures of the whole observation.
        window: The time of the part.
        case: The figures of that time.
        is_first: Whether the incident begins with this part.
        do_writes_fail: Whether the metrics show that the operator's writes fail in this part.
    """
    middle = format_instant((window.start + window.end) / 2.0)
    selected = []
    for reason in reasons:
        has_resumed_later = reason.resumed_at is not None and middle < reason.resumed_at
        reason_then = _reword_as_unresolved(reason) if has_resumed_later else reason
        if reason_then.is_operator:
            is_relevant = is_first or not _has_recovered_before(reason_then, window, case)
        else:
            is_relevant = _can_hold_objects(reason_then, case, do_writes_fail=do_writes_fail)
        if is_relevant:
            selected.append(reason_then)
    return selected


def _can_hold_objects(reason: Reason, case: Case, *, do_writes_fail: bool) -> bool:
    """Whether a failure that some objects state can still be what these objects wait for.

    An object goes on stating its last failure while it waits in the queue, even if the cause is long gone. So the
    failure counts only in three cases: it makes the operator repeat a step in a loop, its cause lasts and writes still
    fail, or most of its objects must be in back-off. An object in back-off, the pause before a retry, is in no queue.
    So if 100 objects state the failure and fewer than 50 keys of any one controller ever waited for a worker at the
    same time, most are in back-off. If that peak is unknown, it counts as 0.
    """
    is_mostly_in_back_off = reason.object_count > 2.0 * case.waiting_peak
    is_still_failing = do_writes_fail and reason.retry_by is None
    return bool(reason.loops) or is_mostly_in_back_off or is_still_failing


def _has_recovered_before(reason: Reason, window: Window, case: Case) -> bool:
    """Whether one operator process ran throughout ``window``, and a failure of the operator was over before that time.

    The operator's Pod goes on showing its last exit for minutes, and with it the last error in its log. A kill or crash
    counts as over if it was last seen no later than `RECOVERY_SECONDS` after the present process started. Any other
    error counts as over if it was last seen before the window, and the operator has reconciled in the window.

    A process that started up to `_MAX_START_SKEW_SECONDS` into the window counts as having run throughout. False if it
    started later, or if it is unknown when the process started.
    """
    started_at = get_process_start(case)
    if started_at is None:
        return False
    has_restarted_in_window = started_at > window.start + _MAX_START_SKEW_SECONDS
    if has_restarted_in_window:
        return False
    if reason.kind in EXITS:
        return reason.last_seen <= format_instant(started_at + RECOVERY_SECONDS)
    return reason.last_seen <= format_instant(window.start) and case.reconciles > 0.0


def _reword_as_unresolved(reason: Reason) -> Reason:
    """Return a failure whose cause is gone by now as it was while the cause lasted.

    By now, the failure says that its objects only await their retry. The result instead has the usual meaning and fix
    of its kind, and no time of a retry.
    """
    page = PAGES[reason.kind]
    summary = f"Requests were held up: {page.meaning}"
    return replace(reason, summary=summary, fix=page.fix, next_step="", retry_by=None, resumed_at=None)
