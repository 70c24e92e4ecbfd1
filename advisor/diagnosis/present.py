"""What holds at the end of the data: stated reasons and lasting findings come before those that are over."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

import msgspec

from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import (
    Diagnosis,
    diagnose,
    drop_settled_checks,
    get_role,
    is_cause,
    rule_for,
    verdict_index,
)
from advisor.diagnosis.rule import Role
from advisor.model.finding import Confidence, Finding, FindingCode, Severity, get_highest_severity
from advisor.model.formatting import format_instant
from advisor.model.reason import Reason, ReasonKind, State
from advisor.model.start import MIN_USUAL_START_SECONDS
from advisor.reasons.kinds import PAGES
from advisor.reasons.ranking import rate_reason


@dataclass(frozen=True, slots=True)
class Present:
    """The findings of a report in order, and whether the first one still holds.

    ``basis`` is the diagnosis of the first finding, and ``reason`` its reason if it is stated. ``overrules`` means that
    the figures of the verdict's episode must give no advice: what holds now matters more, and no setting helps it.
    """

    findings: tuple[Finding, ...]
    state: State | None
    basis: Diagnosis
    reason: Reason | None = None
    overrules: bool = False
    is_all_clear: bool = False  # a paste states no failure, so no figure is asked for


def diagnose_observation(
    cases: Sequence[Case], tail: Case | None, reasons: Sequence[Reason], all_clear: str = ""
) -> tuple[list[Diagnosis], Diagnosis, Present]:
    """Return the diagnosis of each episode, the verdict's, and what holds at the end, which ``tail`` shows."""
    diagnoses = [diagnose(case) for case in cases]
    verdict, last = diagnoses[verdict_index(diagnoses)], diagnoses[-1]
    if all_clear and not reasons and verdict.primary.code is FindingCode.INSUFFICIENT_DATA and not verdict.candidates:
        return diagnoses, verdict, Present((_make_all_clear(all_clear),), None, verdict, is_all_clear=True)
    present = judge_present(verdict, last, last if tail is None else diagnose(tail), reasons)
    return diagnoses, verdict, replace(present, findings=drop_settled_checks(present.findings))


def judge_present(verdict: Diagnosis, last: Diagnosis, tail: Diagnosis, reasons: Sequence[Reason]) -> Present:
    """Put what lasts to the end before what is over.

    Args:
        verdict: the episode that lost most time.
        last: the last episode.
        tail: the last minutes of that, which show whether its findings still hold.
        reasons: in the order of a report.
    """
    if verdict.case.scrapes is None:
        return _judge_without_times(verdict, reasons)
    lasting = _find_lasting(verdict, last, tail)
    ongoing = [reason for reason in reasons if reason.is_ongoing and not reason.is_usual]
    if any(is_cause(finding) for finding in lasting):
        ongoing = [reason for reason in ongoing if not (reason.is_vague or reason.kind.may_follow_from_load)]
    findings = _join(verdict, lasting)
    if ongoing:
        return _add_reasons(verdict, last, findings, ongoing)
    first = findings[0]
    basis = last if any(first is finding for finding in lasting) else verdict
    window = (last if first.until is None and is_cause(first) else basis).case.episode.window
    began = first.since or window.start
    starts = [format_instant(began if is_cause(first) else verdict.case.whole.window.start)]
    rule = rule_for(first.code)
    if first.until is None:
        starts += [reason.first_seen for reason in reasons if reason.is_ongoing and reason.kind is rule.dated_by]
    state = State(
        is_ongoing=first.until is None,
        since=min(starts),
        until=None if first.until is None else format_instant(first.until),
    )
    stuck = last.case.signals.demand.stuck_clusters.or_else(0.0)
    is_stuck = first.until is None and rule.is_about_stuck_objects
    overrules = is_stuck and stuck >= max(1.0, _count_waiting(verdict.case))
    return Present(findings, state, basis, overrules=overrules)


def _make_all_clear(title: str) -> Finding:
    """Return the finding for a log or a paste that has no reason, and no figure that points to a cause."""
    return Finding(
        code=FindingCode.INSUFFICIENT_DATA,
        severity=Severity.INFO,
        confidence=Confidence.MEDIUM,
        title=title,
        summary="The input is too little to say whether the operator is fast enough.",
        evidence=(),
        next_steps=(
            "if a Ray object is stuck, give `kubectl describe` of it and of its Pods",
            "if the operator is slow, run `kubectl kuberay-advisor analyze` while users wait",
        ),
        refuses=True,
    )


def _judge_without_times(verdict: Diagnosis, reasons: Sequence[Reason]) -> Present:
    """Let pasted reasons lead; vague ones and those that are over only if the figures show no cause."""
    has_cause = any(is_cause(finding) for finding in verdict.findings) or verdict.case.shows_delay
    ongoing = [reason for reason in reasons if reason.is_ongoing and not (has_cause and reason.is_vague)]
    ongoing = [reason for reason in ongoing if not (has_cause and reason.kind.may_follow_from_load)]
    if ongoing:
        # Both follow from the same lines, and one loss does not show that the operator keeps losing the lease.
        is_lost = any(reason.kind is ReasonKind.LEASE_LOST for reason in ongoing)
        findings = [found for found in verdict.findings if not (is_lost and found.code is FindingCode.NOT_LEADER)]
        return _add_reasons(verdict, verdict, findings, ongoing)
    if has_cause or not reasons:
        return Present(verdict.findings, None, verdict)
    state = State(is_ongoing=False, since=reasons[0].first_seen, until=reasons[0].last_seen)
    return replace(_add_reasons(verdict, verdict, verdict.findings, reasons[:1]), state=state)


def _find_lasting(verdict: Diagnosis, last: Diagnosis, tail: Diagnosis) -> list[Finding]:
    """Return the causes of the last episode that its end still shows."""
    codes = {finding.code for finding in (last if tail.refuses else tail).findings if is_cause(finding)}
    stuck = last.case.signals.demand.stuck_clusters
    if stuck.value == 0.0:
        codes = {code for code in codes if not rule_for(code).lists_unready_clusters}
    if last.case.episode.window.seconds < MIN_USUAL_START_SECONDS and not stuck.at_least(1.0):
        # The first seconds after a load show its last starts, not a new cause.
        codes &= {finding.code for finding in verdict.findings}
    return [finding for finding in last.findings if is_cause(finding) and finding.code in codes]


def _join(verdict: Diagnosis, lasting: Sequence[Finding]) -> tuple[Finding, ...]:
    """Return the lasting causes, then the verdict's other findings; its causes among those are over."""
    own = {finding.code: finding for finding in verdict.findings if is_cause(finding)}
    by_code = {finding.code: finding for finding in lasting}
    # With the verdict's figures, which the advice follows from; but the clusters that wait now are not those of then.
    now = [finding for code, finding in own.items() if code in by_code]
    now = [by_code[finding.code] if rule_for(finding.code).lists_unready_clusters else finding for finding in now]
    now += [finding for finding in lasting if finding.code not in own]
    end = verdict.case.episode.window.end
    others = [
        msgspec.structs.replace(finding, until=end) if is_cause(finding) else finding
        for finding in verdict.findings
        if finding.code not in by_code
    ]
    return (*now, *(_demote(others) if now else others))


def _demote(findings: Iterable[Finding]) -> list[Finding]:
    """Return findings that follow a lasting one, without what would contradict it: checks of an earlier time."""
    kept = (finding for finding in findings if get_role(finding) is not Role.ALL_CLEAR and not finding.refuses)
    return [finding if finding.until is None else msgspec.structs.replace(finding, checks=()) for finding in kept]


def _add_reasons(verdict: Diagnosis, last: Diagnosis, found: Sequence[Finding], ongoing: Sequence[Reason]) -> Present:
    """Let ongoing reasons lead, unless more objects wait for the operator now than the first one holds up."""
    reason, by_code = ongoing[0], {finding.code: finding for finding in found}
    stated: dict[FindingCode, Finding] = {}
    for code in dict.fromkeys(map(get_finding_code, ongoing)):
        own = [other for other in ongoing if get_finding_code(other) is code]
        # Failed reconciles also harm the objects that wait behind their retries.
        is_retried = code is FindingCode.ERROR_RETRIES and code in by_code
        severities = [*map(rate_reason, own), *([last.case.harm] if is_retried else [])]
        stated[code] = _make_finding(code, own[0], by_code.get(code), get_highest_severity(severities))
    rest = [finding for finding in found if finding.code not in stated]
    is_lasting = bool(rest) and rest[0].until is None and (is_cause(rest[0]) or verdict.is_undecided)
    if is_lasting and not reason.is_operator and _count_waiting(last.case) > reason.object_count:
        since = format_instant(rest[0].since or last.case.episode.window.start)
        basis = last if rest[0] in last.findings else verdict
        return Present((rest[0], *stated.values(), *rest[1:]), State(is_ongoing=True, since=since, until=None), basis)
    rest = [finding for finding in _demote(rest) if not (reason.is_operator and get_role(finding) is Role.ABOUT_DATA)]
    needs_tuning = any(is_cause(finding) and finding.until is None for finding in rest)
    needs_tuning = needs_tuning or _count_waiting(verdict.case) > reason.object_count
    state = State(is_ongoing=True, since=reason.first_seen, until=None)
    overrules = reason.is_operator or verdict.refuses or not needs_tuning
    return Present((*stated.values(), *rest), state, verdict, reason, overrules)


def _count_waiting(case: Case) -> float:
    """Return the most keys that waited for a worker at the same time."""
    return max((controller.backlog_peak.or_else(0.0) for controller in case.signals.controllers), default=0.0)


def get_finding_code(reason: Reason) -> FindingCode:
    """Return the finding under which a reason is reported."""
    if not reason.is_operator:
        return PAGES[reason.kind].finding
    return FindingCode.MEMORY_LIMITED if reason.kind is ReasonKind.OPERATOR_OOM_KILLED else FindingCode.OPERATOR_FAILS


def _make_finding(code: FindingCode, reason: Reason, computed: Finding | None, severity: Severity) -> Finding:
    """Return the finding of a reason; it replaces the one that the figures gave."""
    return Finding(
        code=code,
        severity=severity,
        confidence=Confidence.MEDIUM if reason.is_vague else Confidence.HIGH,
        title=rule_for(code).title,
        summary=f"{reason.summary}.",
        evidence=computed.evidence if computed is not None and computed.until is None else (),
        next_steps=(reason.fix, reason.next_step),
        subject=reason.objects[0],
        lost_seconds=0.0 if computed is None else computed.lost_seconds,
        is_stated=True,
    )
