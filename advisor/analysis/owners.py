"""Whose problem a report's findings are: the platform's, or that of the teams that own the Ray objects."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.incidents import get_finding_code
from advisor.model.finding import Finding, FindingCode, Severity, get_highest_severity
from advisor.model.formatting import format_instant
from advisor.model.reason import Owner, Reason
from advisor.model.report import Report
from advisor.model.results.fleet import BlockedObjects
from advisor.reasons.kinds import get_owner
from advisor.reasons.ranking import rate_reason

_MAX_BLOCKED_ROWS: Final = 200
_OPEN: Final = FindingCode.INSUFFICIENT_DATA


class Problem(NamedTuple):
    """A finding with its owner and reasons; one with reasons of both owners makes two problems."""

    finding: Finding
    owner: Owner
    reasons: tuple[Reason, ...] = ()


def list_problems(report: Report) -> Iterator[Problem]:
    """Yield the findings with their owners; without a reason that names a team, the owner is the platform."""
    ongoing = [reason for reason in report.reasons if reason.is_ongoing]
    for finding in report.findings:
        reasons = [reason for reason in ongoing if finding.is_stated and get_finding_code(reason) is finding.code]
        if is_part_of_incident(report, finding):
            yield Problem(finding, Owner.PLATFORM, tuple(reasons))
        elif reasons:
            yield from _divide(finding, reasons)
        elif finding.is_stated and report.reasons:
            yield Problem(finding, get_owner(report.reasons[0]), report.reasons[:1])
        elif finding.code is FindingCode.ERROR_RETRIES and (fixed := _find_fixed_failure(report)) is not None:
            yield Problem(finding, get_owner(fixed))
        elif finding.code is FindingCode.CACHE_LAG and report.delay is not None and report.delay.request_count:
            # A cache that lags makes an incident of measured requests. Without one, the groups wait for their own Pods.
            yield Problem(finding, Owner.PLATFORM if is_during_incident(report, finding) else Owner.WORKLOAD)
        elif ongoing and finding.until is None and rule_for(finding.code).lists_unready_clusters:
            yield Problem(finding, get_owner(ongoing[0]))  # the finding counts the objects that this reason blocks
        else:
            yield Problem(finding, Owner.PLATFORM)


def is_part_of_incident(report: Report, finding: Finding) -> bool:
    """Whether a finding is the cause of an incident, or follows from one: requests of every team were late."""
    return any(
        finding.until == incident.until and finding.code in (incident.cause, _OPEN, *incident.findings)
        for incident in report.incidents
    )


def is_during_incident(report: Report, finding: Finding) -> bool:
    """Whether an incident lasts, or a finding has ended in one."""
    end = finding.until or 0.0
    ended_in_one = any(known.since < end <= known.last_late + CALM_SECONDS for known in report.incidents)
    return ended_in_one or report.ongoing_incident is not None


def _find_fixed_failure(report: Report) -> Reason | None:
    """Return the reason for the last episode's failed reconciles, which the figures show for minutes after its fix."""
    start = format_instant((report.episodes[-1].episode if report.episodes else report.source).window.start)
    failures = (reason for reason in report.reasons if get_finding_code(reason) is FindingCode.ERROR_RETRIES)
    recent = [reason for reason in failures if reason.last_seen >= start]
    return min(recent, key=lambda reason: get_owner(reason) is not Owner.PLATFORM, default=None)


def _divide(finding: Finding, reasons: list[Reason]) -> Iterator[Problem]:
    for owner in dict.fromkeys(map(get_owner, reasons)):
        own = tuple(reason for reason in reasons if get_owner(reason) is owner)
        if len(own) == len(reasons):
            yield Problem(finding, owner, own)
            continue
        severity, first = get_highest_severity(map(rate_reason, own)), own[0]
        part = replace(finding, severity=severity, summary=f"{first.summary}.", next_steps=(first.fix, first.next_step))
        yield Problem(part, owner, own)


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
