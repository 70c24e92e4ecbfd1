"""What the failure of a RayJob at a deadline means, and whose it is, by what is known about it.

Suppose that a submitter ended at 10:00:00. If KubeRay failed the RayJob at 10:04:00, the operator was probably late,
and the job may have succeeded. If it did so at 10:00:32, a punctual operator would have done the same after a broken
log stream, so the words name both causes. Ray's result in the submitter's log settles either case.
"""

from dataclasses import replace
from typing import Final

from msgspec import structs

from advisor.knowledge.deadlines import SUBMITTER_DEADLINE, SUBMITTER_MODES
from advisor.model.chain import LinkKind
from advisor.model.formatting import format_age
from advisor.model.reason import Owner, Statement
from advisor.reasons.component import Pattern
from advisor.reasons.components.rayjob import (
    CHECK_OPERATOR,
    HEAD_SELECTOR,
    READ_RESULT,
    SIDECAR_LOG,
    SUBMITTER_LOG,
    SUBMITTER_TIMEOUT,
    WEIGH_RESULT,
)
from advisor.reasons.endings.evidence import Ending, JobResult
from advisor.reasons.matching import Match

_READ_LOG: Final = "Before you run the job again, read its true result at the end of the submitter's log"
_ASK_RAY: Final = (
    "Before you run the job again, see its true result with `ray job list` in its head Pod, if that exists."
)
_CHECK_DASHBOARD: Final = "Find out whether the head failed, or the operator could not reach its port 8265."
_OLD_BACKOFF: Final = "If your KubeRay is older than 1.7, errors of Ray's dashboard can cause the same delay."
_OUTCOMES: Final = {
    JobResult.SUCCEEDED: ("the job succeeded in Ray", "The job need not run again, although the RayJob stays Failed."),
    JobResult.STOPPED: ("the job was stopped in Ray", "Find out who stopped the job before you run it again."),
}


def explain_ending(failure: Statement, match: Match, ending: Ending) -> tuple[Statement, Match]:
    """Return a failure with its evidence and the words that fit it; unchanged if the job simply took too long."""
    pattern = _choose_words(match.pattern, ending)
    if pattern is None:
        return failure, match
    lines = [failure.message, ending.result_quote]
    if ending.is_overdue:
        lines.append(f"(marked Failed at least {format_age(ending.overdue_seconds or 0.0)} after that deadline)")
    # The first value says which failures are one reason, whatever their quotes.
    values = (("deadline", ending.deadline.name), ("cluster", ending.cluster))
    pattern = replace(
        pattern,
        commands=(_choose_command(ending),),
        is_result_unread=not _has_failed_by_itself(ending),
        is_operator_late=_was_operator_late(ending),
    )
    quoted = structs.replace(failure, message="\n".join(filter(None, lines)))
    return quoted, match._replace(pattern=pattern, values=values)


def _has_failed_by_itself(ending: Ending) -> bool:
    """Whether the job or its submitter has failed, so that the deadline has only given that failure another name."""
    if ending.result is JobResult.RUNNING:
        return False
    return ending.result is JobResult.FAILED or ending.has_submitter_failed


def _was_operator_late(ending: Ending) -> bool:
    """Whether the operator looked late, or did not read a result that a working dashboard had ready in time."""
    if ending.result is JobResult.RUNNING or _has_failed_by_itself(ending):
        return False
    return ending.is_overdue or (ending.result is not None and not ending.has_dashboard_failed)


def _choose_words(usual: Pattern, ending: Ending) -> Pattern | None:
    may_have_ended_unseen = ending.has_ended_in_time is None and ending.is_overdue
    if not (ending.has_ended_in_time or may_have_ended_unseen):
        return None
    if ending.result is JobResult.FAILED:
        meaning = "the job failed in Ray, although KubeRay's message names a deadline"
        return replace(usual, meaning=meaning, fix="Read the job's output: it says why.", link=LinkKind.JOB)
    if ending.result is JobResult.RUNNING:
        return _describe_early_submitter(usual) if ending.deadline is SUBMITTER_DEADLINE else None
    if ending.has_submitter_failed:
        meaning = "its submitter failed, although KubeRay's message names a deadline"
        return replace(usual, meaning=meaning, fix="Read the submitter's log: it says why.", link=LinkKind.SUBMITTER)
    if may_have_ended_unseen:
        meaning = "it has passed its deadline, but the operator looked late, so the job may have succeeded before that"
        fix = f"{_advise_check(ending)} If it ended after the deadline, it needs a longer one. {CHECK_OPERATOR}"
        return replace(usual, meaning=meaning, fix=fix)
    if ending.result is not None or ending.is_overdue or ending.has_dashboard_failed:
        return _describe_unread_result(usual, ending)
    if ending.deadline is SUBMITTER_DEADLINE:
        return replace(usual, fix=f"{_advise_check(ending)} {WEIGH_RESULT}")
    meaning = (
        "its submitter ended before activeDeadlineSeconds passed, so the job may have succeeded: either it still ran "
        "then, or KubeRay did not read its result in time"
    )
    fix = f"{_advise_check(ending)} If the result is RUNNING, the job needs a longer deadline."
    return replace(usual, meaning=meaning, fix=fix)


def _describe_early_submitter(usual: Pattern) -> Pattern:
    return replace(
        usual,
        meaning="its submitter ended while the job still ran, as it does if the stream of the job's log breaks",
        fix=f"KubeRay waits for the job only until {SUBMITTER_TIMEOUT}. {_ASK_RAY} Look for what ended the stream, "
        "such as a proxy's timeout; spec.submissionMode HTTPMode needs none.",
    )


def _describe_unread_result(usual: Pattern, ending: Ending) -> Pattern:
    """Word a failure for which the operator has not read Ray's result, which is no fault of the job's team."""
    outcome, advice = "the job may have succeeded", _advise_check(ending)
    if ending.result is not None:
        outcome, advice = _OUTCOMES[ending.result]
    if ending.has_dashboard_failed:
        cause, check = "the operator could not read that from Ray's dashboard", _CHECK_DASHBOARD
        if ending.is_overdue:
            cause, check = f"{cause}, and did not ask again in time", f"{check} {CHECK_OPERATOR}"
    elif ending.is_overdue:
        cause, check = "the operator was probably too late to read that", f"{CHECK_OPERATOR} {_OLD_BACKOFF}"
    else:
        cause, check = "the operator did not read that in time", CHECK_OPERATOR
    rule = (
        "Once activeDeadlineSeconds has passed, KubeRay fails a RayJob without asking Ray, even if its job has ended."
    )
    if ending.deadline is SUBMITTER_DEADLINE:
        rule = f"From {SUBMITTER_TIMEOUT}, KubeRay fails a RayJob without asking Ray, and no setting changes that time."
    meaning, fix = f"{outcome}, but {cause}", f"{advice} {rule} {check}"
    return replace(usual, meaning=meaning, fix=fix, owner=Owner.PLATFORM, link=LinkKind.OPERATOR)


def _has_result_in_log(ending: Ending) -> bool:
    """Whether the job has a submitter that prints Ray's result, as far as is known."""
    return ending.submission_mode in SUBMITTER_MODES and not ending.has_own_submitter


def _advise_check(ending: Ending) -> str:
    if not _has_result_in_log(ending):
        return _ASK_RAY
    if ending.submission_mode == "SidecarMode":
        return f"{_READ_LOG}, if the head Pod still exists."
    if ending.has_own_submitter is None:
        return READ_RESULT
    return f"{_READ_LOG}, if its Pod still exists."


def _choose_command(ending: Ending) -> str:
    """Return the command that shows the true result; if no log has that, the one that finds the head."""
    if ending.submission_mode == "SidecarMode":
        return SIDECAR_LOG
    is_log_telling = _has_result_in_log(ending) or ending.result_quote or ending.has_submitter_failed
    return SUBMITTER_LOG if is_log_telling else f"kubectl get pods {HEAD_SELECTOR}"
