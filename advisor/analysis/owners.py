"""Whose problem a report's findings are: the platform's, or that of the teams that own the Ray objects."""

import dataclasses
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.diagnosis.incidents import get_finding_code
from advisor.diagnosis.rating import Grounds, rate
from advisor.model.finding import Finding, Severity
from advisor.model.reason import Owner, Reason
from advisor.model.report import Report
from advisor.model.results.fleet import BlockedObjects
from advisor.reasons.kinds import get_owner

_MAX_BLOCKED_ROWS: Final = 200


class Problem(NamedTuple):
    """A finding with its owner and reasons; one with reasons of both owners makes two problems."""

    finding: Finding
    owner: Owner
    reasons: tuple[Reason, ...] = ()


def list_problems(report: Report) -> Iterator[Problem]:
    """Yield the findings with their owners and the reasons that they report."""
    ongoing = [reason for reason in report.reasons if reason.is_ongoing]
    for finding in report.findings:
        own = tuple(reason for reason in ongoing if get_finding_code(reason) is finding.code)
        reasons = (own or report.reasons[:1]) if finding.is_stated else ()
        if report.get_incident(finding) is not None:
            yield Problem(finding, Owner.PLATFORM, reasons)
        elif len(set(map(get_owner, reasons))) > 1:
            yield from _divide(finding, reasons)
        else:
            yield Problem(finding, finding.owner or _find_earlier_owner(finding, reasons, report), reasons)


def _find_earlier_owner(finding: Finding, reasons: tuple[Reason, ...], report: Report) -> Owner:
    """Return the owner of a finding that an earlier release has stored without one."""
    return rate(finding, dataclasses.replace(Grounds.from_report(report), stated=reasons)).owner or Owner.PLATFORM


def _divide(finding: Finding, reasons: tuple[Reason, ...]) -> Iterator[Problem]:
    for owner in dict.fromkeys(map(get_owner, reasons)):
        own = tuple(reason for reason in reasons if get_owner(reason) is owner)
        part = replace(finding, summary=f"{own[0].summary}.", next_steps=(own[0].fix, own[0].next_step))
        yield Problem(rate(part, Grounds(stated=own)), owner, own)


def is_echo(problem: Problem, report: Report) -> bool:
    """Whether objects only show a failure that the operator itself has, and that is a problem of its own."""
    own = {reason.kind for reason in report.reasons if reason.is_operator and reason.is_ongoing}
    repeats = [reason.kind in own and not reason.is_operator for reason in problem.reasons]
    return problem.owner is Owner.PLATFORM and bool(repeats) and all(repeats)


def get_platform_problem(report: Report) -> Problem | None:
    """Return the platform's most severe ongoing problem; None if it has none."""
    problems = (
        problem
        for problem in list_problems(report)
        if problem.owner is Owner.PLATFORM
        and problem.finding.until is None
        and problem.finding.severity is not Severity.INFO
    )
    return min(problems, key=lambda problem: problem.finding.severity.rank, default=None)


def count_by_namespace(reason: Reason) -> Mapping[str, int]:
    """Return a reason's objects by namespace; reports of earlier versions name only the first few."""
    names = (name.partition(" ")[2] for name in reason.objects if "/" in name)
    return reason.namespaces or Counter(name.partition("/")[0] for name in names)


def count_blocked(report: Report) -> tuple[BlockedObjects, ...]:
    """Count the Ray objects that are blocked at the end of the data, the largest group first."""
    counts = Counter[BlockedObjects]()
    for reason in report.reasons:
        for namespace, count in (
            count_by_namespace(reason).items() if reason.is_ongoing and not reason.is_operator else ()
        ):
            counts[BlockedObjects(namespace=namespace, reason=reason.kind, owner=get_owner(reason), count=0)] += count
    return tuple(replace(group, count=count) for group, count in counts.most_common(_MAX_BLOCKED_ROWS))
