"""What holds at the end of the data: an ongoing incident leads, then stated reasons and lasting findings."""

import math
from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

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
from advisor.diagnosis.episode_findings import rate_episode
from advisor.diagnosis.incidents import (
    Explained,
    diagnose_with_reasons,
    drop_operator_waits,
    end_operator_failures,
    explain_incidents,
    get_finding_code,
    make_stated_finding,
)
from advisor.diagnosis.rating import Grounds, rate
from advisor.diagnosis.rule import Role
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import Reason, ReasonKind, State
from advisor.model.start import MIN_USUAL_START_SECONDS

if TYPE_CHECKING:
    from advisor.delay.measure import Measure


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
    incidents: tuple[Incident, ...] = ()
    reasons: tuple[Reason, ...] = ()  # all of them, in the order of a report
    by_episode: tuple[tuple[Finding, ...], ...] = ()  # the findings of each episode, as the objective rates them


def diagnose_observation(
    cases: Sequence[Case],
    tail: Case | None,
    reasons: Sequence[Reason],
    all_clear: str = "",
    *,
    remedy: str = "",
    measure: "Measure | None" = None,
    incidents: Sequence[Incident] = (),
    recorded: Container[float] = (),
) -> tuple[list[Diagnosis], Diagnosis, Present]:
    """Return the diagnosis of each episode, the verdict's, and what holds at the end, which ``tail`` shows.

    The objective decides the severities of what holds. The diagnoses keep their own, since other settings can also
    shorten waits that meet it. ``recorded`` has the begins of the incidents that a service follows.
    """
    reasons = drop_operator_waits(reasons, () if measure is None else measure.late)
    diagnoses = [diagnose_with_reasons(case, reasons) for case in cases]
    explained, reasons = explain_incidents(incidents, diagnoses, reasons, measure, recorded)
    # The measure also has the incidents before a rollout, with which the cases may begin.
    measured = () if measure is None else measure.find_incidents()
    reasons = end_operator_failures(reasons, (*(known.incident for known in explained), *measured), cases[-1])
    grounds = Grounds(
        delay=None if measure is None else measure.delay,
        incidents=[known.incident for known in explained],
        reasons=reasons,
        last_episode_start=cases[-1].episode.window.start,
        end=math.inf if measure is None else measure.now,
    )
    rate_diagnosis = partial(rate_episode, measure=measure, incidents=explained, grounds=grounds)
    rated = list(map(rate_diagnosis, diagnoses))
    index = _choose_verdict(diagnoses, explained)
    if measure is not None and not measure.delay.is_met and rated[index].primary.severity is Severity.INFO:
        warned = (place for place, other in enumerate(rated) if other.primary.severity is not Severity.INFO)
        index = next(warned, index)
    verdict, last = rated[index], rated[-1]
    if all_clear and not reasons and verdict.primary.code is FindingCode.INSUFFICIENT_DATA and not verdict.candidates:
        finding = _make_all_clear(all_clear, remedy, verdict.case)
        present = Present((rate(finding, grounds),), None, verdict, is_all_clear=True)
    elif explained and explained[-1].incident.until is None:
        present = _lead_with_incident(explained[-1], rate_diagnosis(explained[-1].diagnosis), grounds)
    else:
        present = judge_present(verdict, last, last if tail is None else rate_diagnosis(diagnose(tail)), grounds)
        if any(known.diagnosis is diagnoses[index] and known.reason and known.reason.loops for known in explained):
            present = replace(present, overrules=True)  # more workers would only make the next loop faster
    return (
        diagnoses,
        diagnoses[index],
        replace(
            present,
            findings=drop_settled_checks(present.findings),
            basis=next(diagnosis for diagnosis in diagnoses if diagnosis.case is present.basis.case),
            incidents=tuple(grounds.incidents),
            reasons=tuple(sorted(reasons, key=lambda reason: reason is not present.reason)),
            by_episode=tuple(diagnosis.findings for diagnosis in rated),
        ),
    )


def _choose_verdict(diagnoses: Sequence[Diagnosis], incidents: Sequence[Explained]) -> int:
    """Return the index of the episode that figures and advice are about: the costliest incident, if there is any.

    While one lasts, only those with its cause count. It may have just begun, and then shows less than an earlier one.
    """
    if not incidents:
        return verdict_index(diagnoses)
    last = incidents[-1].incident
    relevant = [known for known in incidents if last.until is not None or known.incident.cause is last.cause]
    costliest = max(relevant, key=lambda known: known.diagnosis.case.lost_seconds).diagnosis
    return next(index for index, diagnosis in enumerate(diagnoses) if diagnosis is costliest)


def _lead_with_incident(ongoing: Explained, rated: Diagnosis, grounds: Grounds) -> Present:
    """Put the cause of the ongoing incident first, then the other reasons that last, then its other findings."""
    grounds = replace(grounds, incident=ongoing.incident)
    cause = rate(ongoing.finding, replace(grounds, explains_delay=True))
    lasting = [reason for reason in grounds.reasons if reason.is_ongoing and not (reason.is_vague or reason.is_usual)]
    stated = [finding for finding in _state_reasons(lasting, rated.findings, grounds) if finding.code is not cause.code]
    codes = {finding.code for finding in (cause, *stated)}
    others = [finding for finding in rated.findings if finding.code not in codes]
    state = State(is_ongoing=True, since=format_instant(ongoing.incident.since), until=None)
    findings = (cause, *stated, *others)
    return Present(findings, state, rated, ongoing.reason, overrules=ongoing.reason is not None)


def judge_present(verdict: Diagnosis, last: Diagnosis, tail: Diagnosis, grounds: Grounds) -> Present:
    """Put what lasts to the end before what is over.

    Args:
        verdict: the episode that lost most time.
        last: the last episode.
        tail: the last minutes of that, which show whether its findings still hold.
        grounds: those of the whole observation, with the reasons in the order of a report.
    """
    reasons = grounds.reasons
    if verdict.case.scrapes is None:
        return _judge_without_times(verdict, grounds)
    lasting = _find_lasting(verdict, last, tail)
    ongoing = [reason for reason in reasons if reason.is_ongoing and not reason.is_usual]
    if any(is_cause(finding) for finding in lasting):
        ongoing = [reason for reason in ongoing if not (reason.is_vague or reason.kind.may_follow_from_load)]
    findings = _join(verdict, lasting, grounds)
    if ongoing:
        return _add_reasons(verdict, last, findings, ongoing, grounds)
    first = findings[0]
    basis = last if any(first is finding for finding in lasting) else verdict
    window = (last if first.until is None and is_cause(first) else basis).case.episode.window
    began = first.incident_since or first.since or window.start
    is_problem = is_cause(first) or first.incident_since is not None
    starts = [format_instant(began if is_problem else verdict.case.whole.window.start)]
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
    overrules = is_stuck and stuck >= max(1.0, verdict.case.waiting_peak)
    return Present(findings, state, basis, overrules=overrules)


def _make_all_clear(title: str, remedy: str, case: Case) -> Finding:
    """Return the finding for a log or a paste that has no reason, and no figure that points to a cause."""
    steps = (
        "if a Ray object is stuck, give `kubectl describe` of it and of its Pods",
        "if the operator is slow, run `kubectl kuberay-advisor analyze` while users wait",
    )
    for_other_operator = "if the operator is slow, give its metrics meanwhile: `kuberay-advisor analyze --scrape URL`"
    return Finding(
        code=FindingCode.INSUFFICIENT_DATA,
        severity=Severity.INFO,
        confidence=Confidence.MEDIUM,
        title=title,
        summary="The input is too little to say whether the operator is fast enough.",
        evidence=(),
        next_steps=(remedy,) if remedy else steps if case.signals.profile.is_kuberay else (for_other_operator,),
        refuses=True,
    )


def _judge_without_times(verdict: Diagnosis, grounds: Grounds) -> Present:
    """Let pasted reasons lead; vague ones and those that are over only if the figures show no cause."""
    reasons = grounds.reasons
    has_cause = any(is_cause(finding) for finding in verdict.findings) or verdict.case.shows_delay
    ongoing = [reason for reason in reasons if reason.is_ongoing and not (has_cause and reason.is_vague)]
    ongoing = [reason for reason in ongoing if not (has_cause and reason.kind.may_follow_from_load)]
    if ongoing:
        # Both follow from the same lines, and one loss does not show that the operator keeps losing the lease.
        is_lost = any(reason.kind is ReasonKind.LEASE_LOST for reason in ongoing)
        findings = [found for found in verdict.findings if not (is_lost and found.code is FindingCode.NOT_LEADER)]
        return _add_reasons(verdict, verdict, findings, ongoing, grounds)
    if has_cause or not reasons:
        return Present(verdict.findings, _date_finding(verdict.primary), verdict)
    state = State(is_ongoing=False, since=reasons[0].first_seen, until=reasons[0].last_seen)
    return replace(_add_reasons(verdict, verdict, verdict.findings, reasons[:1], grounds), state=state)


def _date_finding(finding: Finding) -> State | None:
    """Return the state by a finding's own times, which it has if a log shows them."""
    if finding.since is None:
        return None
    until = None if finding.until is None else format_instant(finding.until)
    return State(is_ongoing=until is None, since=format_instant(finding.since), until=until)


def _find_lasting(verdict: Diagnosis, last: Diagnosis, tail: Diagnosis) -> list[Finding]:
    """Return the causes of the last episode that its end still shows."""
    codes = {finding.code for finding in (last if tail.refuses else tail).findings if is_cause(finding)}
    stuck = last.case.signals.demand.stuck_clusters
    if stuck.value == 0.0:
        codes = {code for code in codes if not rule_for(code).lists_unready_clusters}
    if last.case.episode.window.seconds < MIN_USUAL_START_SECONDS and not stuck.at_least(1.0):
        # The first seconds after a load show its last starts, not a new cause.
        codes &= {finding.code for finding in verdict.findings}
    return [finding for finding in last.findings if _may_last(finding) and finding.code in codes]


def _may_last(finding: Finding) -> bool:
    """Whether a finding is a cause that has not ended with its incident."""
    return is_cause(finding) and finding.until is None


def _join(verdict: Diagnosis, lasting: Sequence[Finding], grounds: Grounds) -> tuple[Finding, ...]:
    """Return the lasting causes, then the verdict's other findings; its causes among those are over."""
    own = {finding.code: finding for finding in verdict.findings if _may_last(finding)}
    by_code = {finding.code: finding for finding in lasting}
    # With the verdict's figures, which the advice follows from; but the clusters that wait now are not those of then.
    now = [finding for code, finding in own.items() if code in by_code]
    now = [by_code[finding.code] if rule_for(finding.code).lists_unready_clusters else finding for finding in now]
    now += [finding for finding in lasting if finding.code not in own]
    gone = replace(grounds, gone_by=verdict.case.episode.window.end)
    others = [
        rate(finding, gone) if _may_last(finding) else finding
        for finding in verdict.findings
        if finding.code not in by_code
    ]
    return (*now, *(_demote(others) if now else others))


def _demote(findings: Iterable[Finding]) -> list[Finding]:
    """Return findings that follow a lasting one, without what would contradict it: checks of an earlier time."""
    kept = (finding for finding in findings if get_role(finding) is not Role.ALL_CLEAR and not finding.refuses)
    return [finding if finding.until is None else msgspec.structs.replace(finding, checks=()) for finding in kept]


def _state_reasons(reasons: Sequence[Reason], found: Sequence[Finding], grounds: Grounds) -> list[Finding]:
    """Return a finding for each code that the reasons have, with the evidence of the one that the figures gave."""
    computed = {finding.code: finding for finding in found}
    by_code: dict[FindingCode, list[Reason]] = {}
    for reason in reasons:
        by_code.setdefault(get_finding_code(reason), []).append(reason)
    return [
        rate(make_stated_finding(own[0], computed.get(code)), replace(grounds, stated=own))
        for code, own in by_code.items()
    ]


def _add_reasons(
    verdict: Diagnosis, last: Diagnosis, found: Sequence[Finding], ongoing: Sequence[Reason], grounds: Grounds
) -> Present:
    """Let ongoing reasons lead, unless more objects wait for the operator now than the first one holds up."""
    reason, stated = ongoing[0], _state_reasons(ongoing, found, grounds)
    rest = [finding for finding in found if all(finding.code is not other.code for other in stated)]
    is_lasting = bool(rest) and rest[0].until is None and (is_cause(rest[0]) or verdict.is_undecided)
    if is_lasting and not reason.is_operator and last.case.waiting_peak > reason.object_count:
        since = format_instant(rest[0].since or last.case.episode.window.start)
        basis = last if rest[0] in last.findings else verdict
        return Present((rest[0], *stated, *rest[1:]), State(is_ongoing=True, since=since, until=None), basis)
    rest = [finding for finding in _demote(rest) if not (reason.is_operator and get_role(finding) is Role.ABOUT_DATA)]
    needs_tuning = any(map(_may_last, rest)) or verdict.case.waiting_peak > reason.object_count
    state = State(is_ongoing=True, since=reason.first_seen, until=None)
    overrules = reason.is_operator or verdict.refuses or not needs_tuning
    return Present((*stated, *rest), state, verdict, reason, overrules)
