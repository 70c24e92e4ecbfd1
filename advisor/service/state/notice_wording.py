"""The texts of a notice, taken from its report."""

from typing import NamedTuple

from advisor.advice.action import asks_to_go_back, restores_all
from advisor.analysis.owners import Problem
from advisor.diagnosis.engine import rule_for
from advisor.model.advice import Recommendation, Status
from advisor.model.formatting import capitalise
from advisor.model.instructions import list_instructions
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome
from advisor.report.reason_wording import name_objects
from advisor.report.summary import make_summary
from advisor.report.summary.action_wording import describe_going_back
from advisor.report.summary.headline import describe_cause
from advisor.report.summary.recommendation_wording import describe_status
from advisor.service.state.change_log import Change
from advisor.service.state.change_wording import VERDICTS, explain_verdict, format_patches


class NoticeText(NamedTuple):
    """What happened, to whom, and what to do; a message or a command has a line of its own."""

    summary: str
    affected: str = ""
    next_step: str = ""
    patch: str = ""  # goes back, after a change that did harm


def is_leading(report: Report, problem: Problem) -> bool:
    """Whether a report's headline is about a problem."""
    first = report.findings[0]
    return (problem.finding.code, problem.finding.summary) == (first.code, first.summary)


def describe_problem(report: Report, problem: Problem) -> NoticeText:
    """Describe a problem, with the message of its stated reason; the leading one uses the report's summary."""
    finding, reason = problem.finding, next(iter(problem.reasons), None)
    message = "" if reason is None else reason.message
    if not is_leading(report, problem):
        text = finding.summary if reason is not None else f"{capitalise(describe_cause(finding))}."
        affected = "" if reason is None else name_objects(reason)
        return NoticeText(join_lines(text, message), affected, join_lines(*list_instructions(finding.next_steps)[:2]))
    summary = make_summary(report)
    patch = format_patches(report.advice.patches if report.change else ())
    return NoticeText(
        join_lines(summary.headline, message),
        summary.affected,
        join_lines(summary.next_step, summary.command),
        patch,
    )


def describe_verdict(report: Report, change: Change) -> NoticeText:
    """Describe the verdict on a change of settings. What to do about a worse one is the recommendation's to say."""
    summary = f"{change.description}: {VERDICTS[change.outcome]}. {explain_verdict(change)}"
    if change.outcome is not Outcome.WORSE or change.following is not None:
        return NoticeText(summary)
    if asks_to_go_back(report) and restores_all(report, change.changed):
        step = describe_going_back(report, change.changed)
        return NoticeText(summary, next_step=step, patch=format_patches(report.advice.patches))
    if report.recommendation is not None and report.recommendation.status is Status.CHANGE:
        return describe_recommendation(report.recommendation)._replace(summary=summary)
    return NoticeText(summary)


def describe_recommendation(recommendation: Recommendation) -> NoticeText:
    """Say why a recommendation has changed, and what it now is."""
    patch = format_patches(recommendation.advice.patches)
    return NoticeText(recommendation.why, next_step=describe_status(recommendation), patch=patch)


def describe_end(report: Report) -> NoticeText:
    """Describe the present state after a finding has ended."""
    summary, first = make_summary(report), report.findings[0]
    if summary.state == "ok" and rule_for(first.code).needs_attention:
        return NoticeText(f"Now OK. For information: {summary.headline}")
    return NoticeText(f"Now {'OK' if summary.state == 'over' else summary.label}: {summary.headline}")


def count_affected(report: Report, problem: Problem) -> int:
    """Return how many objects a problem holds up: those of its stated reasons, or else the peak backlog."""
    if problem.reasons:
        return sum(reason.object_count for reason in problem.reasons)
    return round(report.find_largest("backlog_peak") or 0.0)


def join_lines(*lines: str) -> str:
    """Join the texts that are not empty, each on one line: receivers take a further line of a step for a command."""
    return "\n".join(" ".join(line.splitlines()) for line in lines if line)
