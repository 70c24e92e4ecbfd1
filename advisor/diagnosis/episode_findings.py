"""Rates and reorders the findings of one episode by what happened to requests in that time.

A request is something that a user waits for, such as a new job or a scale-up. It is late if it waits for the operator
for longer than the objective allows. A time with too many late requests is an incident. The rules know nothing of this:
they judge only figures such as the queue wait.

Suppose that keys wait so long in an episode that the rules report ``workers-saturated``. If that is the cause of an
incident, the finding comes first and is critical. If the objective was missed without an incident, it is a warning. If
the requests were served in time, it becomes information and loses its instructions. If the episode has no other
problem, it also gets the title `_OBJECTIVE_MET_TITLE`. `rate_episode` has all cases, such as too little data about
requests.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from advisor.delay.measure import Measure
from advisor.diagnosis.engine import Diagnosis, get_role, is_cause, rule_for
from advisor.diagnosis.findings import insufficient_data
from advisor.diagnosis.incidents import ExplainedIncident
from advisor.diagnosis.rating import Grounds, is_about_waits, rate
from advisor.diagnosis.rule import Role
from advisor.model.finding import Confidence, Finding, FindingCode, Severity

_OBJECTIVE_MET_TITLE: Final = "Requests are served within the objective"
_ALL_CLEAR: Final = Finding(
    code=FindingCode.HEALTHY,
    severity=Severity.INFO,
    confidence=Confidence.MEDIUM,
    title=_OBJECTIVE_MET_TITLE,
    summary="Objects wait in the queue at times, but not for long enough to make requests late.",
    evidence=(),
)


def rate_episode(
    diagnosis: Diagnosis, measure: Measure | None, incidents: Sequence[ExplainedIncident], grounds: Grounds
) -> Diagnosis:
    """Return the diagnosis of an episode with its findings rated by whether requests, such as new jobs, were late.

    ``measure`` has the operator delay of the whole observation. The first of these rules that applies decides:

    1. The episode explains an incident: the cause comes first and is critical. Of several incidents, the last counts.
    2. An incident reaches into the episode: the findings about queue waits become a part of that incident.
    3. Requests were late in the episode, and the observation misses the objective without having any incident: the
       first finding is at least a warning.
    4. ``measure`` is None or has too little data: no finding is lowered to information, because nothing shows that the
       waits were harmless.
    5. The figures show a delay, but prove no cause: ``healthy`` replaces the first finding.
    6. Otherwise the findings about queue waits are lowered to information.

    So the last two rules also apply to an episode with late requests, if the observation as a whole meets the
    objective, or has an incident at another time.

    There is one exception. If calls still time out at the end of the data, and keep objects waiting, their finding
    lasts as a warning, even if all late requests have been served. Only an ongoing incident says more than that.
    """
    has_ongoing_incident = any(incident.until is None for incident in grounds.incidents)
    if diagnosis.case.signals.do_timeouts_last and not has_ongoing_incident:
        for finding in diagnosis.findings:
            if finding.has_timeouts and is_cause(finding):
                return _lead_with(finding, diagnosis, grounds)

    window = diagnosis.case.episode.window
    explained_here = [explained for explained in incidents if explained.diagnosis is diagnosis]
    if explained_here:
        latest = explained_here[-1]
        cause = structs.replace(latest.finding, is_stated=False)
        return _lead_with(cause, diagnosis, replace(grounds, incident=latest.incident))

    # An incident can reach into an episode that does not explain it, such as the catch-up after an outage. The waits of
    # that episode then belong to the incident, and end with it.
    overlapping = [incident for incident in grounds.incidents if window.overlap(incident.since, incident.last_late) > 0]
    if overlapping:
        return _rate_all(diagnosis, replace(grounds, incident=overlapping[-1]))
    if measure is None:
        return _rate_all(diagnosis, grounds)

    late_waits = [wait for wait in measure.late if window.overlap(wait.since, wait.until)]
    if late_waits and not measure.delay.is_met and not incidents:
        return _warn_of_missed_objective(diagnosis, replace(grounds, late=late_waits))
    if not measure.has_enough_data:
        return _rate_all(diagnosis, grounds)
    if diagnosis.is_undecided and diagnosis.case.shows_delay:
        # Keys wait for an unknown cause. Since the waits do no harm, the user need not be asked to find that cause.
        all_clear = Diagnosis(diagnosis.case, (_ALL_CLEAR, *diagnosis.findings[1:]))
        return _rate_all(all_clear, grounds)
    return _lower_harmless_waits(_rate_all(diagnosis, grounds), grounds)


def _rate_all(diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    return replace(diagnosis, findings=tuple(rate(finding, grounds) for finding in diagnosis.findings))


def _lead_with(cause: Finding, diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    """Return a rated diagnosis whose first finding is ``cause``, as the explanation of the late requests.

    The other findings follow in their order, without those that say that all is well or that refuse advice. A finding
    with the same code as ``cause`` is left out too.
    """
    rated_findings = [rate(cause, replace(grounds, explains_delay=True))]
    for finding in diagnosis.findings:
        if finding.code is not cause.code and _can_stand_beside_delay(finding):
            rated_findings.append(rate(finding, grounds))
    return replace(diagnosis, findings=tuple(rated_findings))


def _can_stand_beside_delay(finding: Finding) -> bool:
    """Whether a finding may be shown when requests were late. An all-clear or a refusal of advice may not."""
    return get_role(finding) is not Role.ALL_CLEAR and not finding.refuses


def _warn_of_missed_objective(diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    """Rate an episode in which requests were late without an incident, and make sure that it leads with a warning.

    If the rules gave only information, the first finding about queue waits is raised to a warning. If there is no such
    finding, the warning says that the cause is not proven.
    """
    if diagnosis.primary.severity is not Severity.INFO:
        return _rate_all(diagnosis, grounds)
    for finding in diagnosis.findings:
        if _can_stand_beside_delay(finding) and rule_for(finding.code).is_about_waits:
            return _lead_with(finding, diagnosis, grounds)
    open_cause = insufficient_data.describe_unexplained_delay(
        diagnosis.case, diagnosis.supported, diagnosis.open_causes
    )
    return _lead_with(open_cause, diagnosis, grounds)


def _lower_harmless_waits(diagnosis: Diagnosis, grounds: Grounds) -> Diagnosis:
    """Lower the warnings about queue waits to information, for an episode whose requests were served in time.

    Critical findings about queue waits are lowered too. The lowered findings lose their instructions. They follow the
    findings that remain problems, and precede the other information. If no problem remains, the first of them gets the
    title `_OBJECTIVE_MET_TITLE`.
    """
    about_waits = [finding for finding in diagnosis.findings if is_about_waits(finding)]
    if not about_waits:
        return diagnosis
    harmless_grounds = replace(grounds, is_harmless=True)
    lowered = [structs.replace(rate(finding, harmless_grounds), next_steps=()) for finding in about_waits]

    other_findings = [finding for finding in diagnosis.findings if finding not in about_waits]
    problems = [finding for finding in other_findings if finding.severity is not Severity.INFO]
    notes = [finding for finding in other_findings if finding.severity is Severity.INFO]
    if not problems:
        lowered[0] = structs.replace(lowered[0], title=_OBJECTIVE_MET_TITLE)
    return replace(diagnosis, findings=(*problems, *lowered, *notes))
