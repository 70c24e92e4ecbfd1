"""Finds out whether a late or restarting operator can fail jobs on this platform.

The answer only adds to the reasons and risks of a recommendation, and never holds one back: a backlog fails far more
jobs than the restart that ends it.
"""

from advisor.knowledge.deadlines import SUBMITTER_DEADLINE
from advisor.model.advice import JobRisk
from advisor.signals.observations import Observations


def find_job_risk(observed: Observations, version: str | None, earlier: JobRisk | None) -> JobRisk | None:
    """Return the risk for a KubeRay operator; None if its release or its objects rule that out."""
    has_deadline = SUBMITTER_DEADLINE.applies_to(version)
    if has_deadline is False or not observed.may_have_submitters:
        return None
    handover_seconds = _measure_last_handover(observed)
    if handover_seconds is None and earlier is not None:
        handover_seconds = earlier.handover_seconds
    return JobRisk(is_release_known=has_deadline is not None, handover_seconds=handover_seconds)


def _measure_last_handover(observed: Observations) -> float | None:
    """A process that started before the first scrape may have worked long before that scrape showed it."""
    for handover in reversed(observed.list_handovers()):
        if handover.served_by is not None and handover.began_at > observed.all_scrapes[0]:
            return round(handover.served_by - handover.began_at, 1)
    return None
