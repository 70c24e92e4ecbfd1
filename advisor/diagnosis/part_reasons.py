"""The reasons that apply in a part of an incident. They are stated for its whole time, as it is at the end."""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from advisor.diagnosis.case import Case
from advisor.diagnosis.incidents import EXITS, RECOVERY_SECONDS, get_process_start
from advisor.model.formatting import format_instant
from advisor.model.reason import Owner, Reason, ReasonKind
from advisor.model.signal import Window
from advisor.reasons.component import Stage
from advisor.reasons.kinds import PAGES, get_owner

_SKEW_SECONDS: Final = 10.0


def can_stop_requests(reason: Reason) -> bool:
    """Whether a reason is of a sort that stops the operator, or its writes for everybody."""
    may_be_platform = get_owner(reason) is Owner.PLATFORM or reason.kind is ReasonKind.ADMISSION_DENIED
    return reason.is_operator or (PAGES[reason.kind].stage is Stage.REQUEST and may_be_platform)


def select_reasons(
    reasons: Iterable[Reason], window: Window, case: Case, *, is_first: bool, do_writes_fail: bool
) -> list[Reason]:
    """Return the reasons as they were in a part; ``is_first`` if the incident begins with it."""
    middle = format_instant((window.start + window.end) / 2.0)

    def applies(reason: Reason) -> bool:
        if reason.is_operator:
            return is_first or not _is_failure_before(reason, window, case)
        # Objects that were woken still state their last failure while they queue. Those in back-off are in no queue.
        is_in_back_off = reason.object_count > 2.0 * case.waiting_peak
        return bool(reason.loops) or is_in_back_off or (do_writes_fail and reason.retry_by is None)

    then = (_restate(reason) if middle < (reason.resumed_at or "") else reason for reason in reasons)
    return list(filter(applies, then))


def _is_failure_before(reason: Reason, window: Window, case: Case) -> bool:
    """Whether one process has run throughout a part, and a failure of the operator is from before it.

    The operator's Pod goes on showing its last exit for minutes, and with it the last error of its log. A kill or crash
    is over once the new process is ready. An error is over if the operator reconciles and has not repeated that error.
    """
    started_at = get_process_start(case)
    if started_at is None or started_at > window.start + _SKEW_SECONDS:
        return False
    if reason.kind in EXITS:
        return reason.last_seen <= format_instant(started_at + RECOVERY_SECONDS)
    return reason.last_seen <= format_instant(window.start) and case.reconciles > 0.0


def _restate(reason: Reason) -> Reason:
    """Return a reason that only awaits a retry as it was while its cause lasted."""
    page = PAGES[reason.kind]
    summary = f"Requests were held up: {page.meaning}"
    return replace(reason, summary=summary, fix=page.fix, next_step="", retry_by=None, resumed_at=None)
