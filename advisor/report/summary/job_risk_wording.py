"""Says that KubeRay fails jobs which it sees too late: as a reason to prepare, in a restart, and in an incident.

All functions return whole sentences, or "" where that cannot happen.
"""

from typing import Final

from advisor.knowledge.deadlines import SUBMITTER_DEADLINE, SUBMITTER_TIMEOUT_SECONDS
from advisor.model.advice import JobRisk, Recommendation
from advisor.model.formatting import capitalise
from advisor.model.incident import Incident

LIST_FAILED_JOBS: Final = (
    "kubectl get rayjobs -A -o custom-columns=:.metadata.namespace,:.metadata.name,:.status.message"
    " | grep -E 'submitter finished|activeDeadline'"
)
"""Finds the message of each of `DEADLINES`. A retry erases that message."""


def describe_incident_risk(incident: Incident) -> str:
    """Say that jobs may fail in an incident, where nothing counts them. `LIST_FAILED_JOBS` follows the text."""
    are_failures_counted = incident.request_count is not None or incident.has_failed_jobs
    if are_failures_counted or not any(phase.endangers_jobs for phase in incident.phases):
        return ""
    major, minor = SUBMITTER_DEADLINE.first_release
    is_present = incident.until is None and not incident.is_recovering and incident.leading_phase.endangers_jobs
    return (
        f"RayJobs {'are' if is_present else 'were'} at risk: from {major}.{minor} on, KubeRay fails even a successful "
        f"job if its end waits over {SUBMITTER_TIMEOUT_SECONDS:g} s. To list such jobs, except retried ones:"
    )


def describe_backlog_risk(recommendation: Recommendation) -> str:
    """Say what a backlog does to jobs, besides delaying them."""
    if (risk := recommendation.job_risk) is None:
        return ""
    return _add_release(f"a successful RayJob can fail if its end waits over {SUBMITTER_TIMEOUT_SECONDS:g} s.", risk)


def describe_restart_risk(recommendation: Recommendation | None) -> str:
    """Say what the restart for the recommended or prepared values may do to jobs."""
    if recommendation is None or (risk := recommendation.job_risk) is None:
        return ""
    if not (recommendation.preparation or recommendation.advice).changes_settings:
        return ""
    text = _add_release(f"RayJobs that end during a restart of over {SUBMITTER_TIMEOUT_SECONDS:g} s can fail.", risk)
    if risk.handover_seconds is None:
        return text
    return f"{text} The last one took up to {risk.handover_seconds:.0f} s, plus the start of its Pod."


def _add_release(statement: str, risk: JobRisk) -> str:
    if risk.is_release_known:
        return capitalise(statement)
    major, minor = SUBMITTER_DEADLINE.first_release
    return f"From KubeRay {major}.{minor} on, {statement}"
