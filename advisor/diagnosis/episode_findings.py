"""The findings of one episode, as the objective orders them: what explains late requests comes first."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from advisor.delay.measure import Measure
from advisor.diagnosis.engine import Diagnosis, get_role, rule_for
from advisor.diagnosis.findings import insufficient_data
from advisor.diagnosis.incidents import Explained
from advisor.diagnosis.rating import Grounds, is_about_waits, rate
from advisor.diagnosis.rule import Role
from advisor.model.finding import Confidence, Finding, FindingCode, Severity

_MET_TITLE: Final = "Requests are served within the objective"
_ALL_CLEAR: Final = Finding(
    code=FindingCode.HEALTHY,
    severity=Severity.INFO,
    confidence=Confidence.MEDIUM,
    title=_MET_TITLE,
    summary="Objects wait in the queue at times, but not for long enough to make requests late.",
    evidence=(),
)


def rate_episode(
    diagnosis: Diagnosis, measure: Measure | None, incidents: Sequence[Explained], grounds: Grounds
) -> Diagnosis:
    """Return a diagnosis with its findings rated by the incident or the late requests of its time."""
    window, findings = diagnosis.case.episode.window, diagnosis.findings
    if own := [explained for explained in incidents if explained.diagnosis is diagnosis]:
        cause = structs.replace(own[-1].finding, is_stated=False)
        return _lead_with(cause, diagnosis, replace(grounds, incident=own[-1].incident))
    # Such as the catch-up after an outage, whose waits end with that incident.
    if shared := [known for known in grounds.incidents if window.overlap(known.since, known.last_late) > 0.0]:
        return _rate_all(diagnosis, replace(grounds, incident=shared[-1]))
    if measure is None:
        return _rate_all(diagnosis, grounds)
    late = [wait for wait in measure.late if window.overlap(wait.since, wait.until)]
    if late and not (measure.delay.is_met or incidents):
        return _warn_of_miss(diagnosis, replace(grounds, late=late))
    if not measure.has_enough_data:
        return _rate_all(diagnosis, grounds)
    if diagnosis.is_undecided and diagnosis.case.shows_delay:
        return _rate_all(Diagnosis(diagnosis.case, (_ALL_CLEAR, *findings[1:])), grounds)
    return _settle_waits(_rate_all(diagnosis, grounds), grounds)


def _rate_all(diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    return replace(diagnosis, findings=tuple(rate(finding, grounds) for finding in diagnosis.findings))


def _lead_with(first: Finding, diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    """Put what explains the delay first, and drop the findings that deny it."""
    others = (found for found in diagnosis.findings if found.code is not first.code and _agrees_with_delay(found))
    rated = rate(first, replace(grounds, explains_delay=True))
    return replace(diagnosis, findings=(rated, *(rate(finding, grounds) for finding in others)))


def _agrees_with_delay(finding: Finding) -> bool:
    return get_role(finding) is not Role.ALL_CLEAR and not finding.refuses


def _warn_of_miss(diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    """Rate an episode with late requests, which gets a warning even if no rule gives one."""
    if diagnosis.primary.severity is not Severity.INFO:
        return _rate_all(diagnosis, grounds)
    possible = filter(_agrees_with_delay, diagnosis.findings)
    first = next((finding for finding in possible if rule_for(finding.code).is_about_waits), None)
    first = first or insufficient_data.leave_open(diagnosis.case, diagnosis.supported, diagnosis.open_causes)
    return _lead_with(first, diagnosis, grounds)


def _settle_waits(diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    """Put waits that meet the objective after the findings that remain problems."""
    findings, harmless = diagnosis.findings, replace(grounds, is_harmless=True)
    if not (waits := list(filter(is_about_waits, findings))):
        return diagnosis
    settled = [structs.replace(rate(finding, harmless), next_steps=()) for finding in waits]
    problems = [finding for finding in findings if finding not in waits and finding.severity is not Severity.INFO]
    notes = [finding for finding in findings if finding.severity is Severity.INFO]
    if not problems:
        settled[0] = structs.replace(settled[0], title=_MET_TITLE)
    return replace(diagnosis, findings=(*problems, *settled, *notes))
