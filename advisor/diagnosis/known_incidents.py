"""The incidents of a service's record as an input of the diagnosis.

The record has followed them from their begin, so their times and figures stand. Their cause was found when the samples
still showed all of it, so it gives way only to better evidence.
"""

import dataclasses
from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS
from advisor.diagnosis.incidents import Explained
from advisor.model.finding import Finding
from advisor.model.incident import Incident


class KnownIncident(NamedTuple):
    """A recorded incident, and the finding of its cause if it has one."""

    incident: Incident
    finding: Finding | None = None
    is_fixed: bool = False


def copy_cause(explained: Incident, measured: Incident) -> Incident:
    """Return the figures of one incident with the cause of another."""
    return replace(
        measured,
        cause=explained.cause,
        reason=explained.reason,
        findings=explained.findings,
        holders=explained.holders,
        account=explained.account,
        worker_time=explained.worker_time,
    )


def add_unrecorded(known: Sequence[KnownIncident], measured: Sequence[Incident]) -> list[Incident]:
    """Return the recorded incidents, and the measured ones of the other times, such as before the record began."""
    recorded = [entry.incident for entry in known]

    def is_apart(incident: Incident, other: Incident) -> bool:
        return incident.last_late <= other.since or (other.until is not None and other.until <= incident.since)

    unrecorded = (incident for incident in measured if all(is_apart(incident, other) for other in recorded))
    return sorted((*recorded, *unrecorded), key=lambda incident: incident.since)


def choose_cause(found: Explained, known: KnownIncident | None, sampled_since: float) -> Explained:
    """Return an incident with the cause that was found now, or with its recorded one.

    ``sampled_since`` is the Unix time from which there are samples of the present settings.
    """
    if known is None:
        return found
    if not known.is_fixed and _has_better_evidence(found, known.incident, sampled_since):
        return dataclasses.replace(found, incident=copy_cause(found.incident, known.incident))
    # While an incident lasts, the present finding has the next step, such as a restart to end a back-off.
    # But the few samples after a rollout only ask for more data.
    has_lost_figures = found.incident.cause is None and not known.incident.reason
    is_present_better = known.incident.until is None and not has_lost_figures
    if is_present_better or known.finding is None or found.incident.cause is known.incident.cause:
        return dataclasses.replace(found, incident=known.incident)
    return dataclasses.replace(found, incident=known.incident, finding=known.finding, reason=None)


def _has_better_evidence(found: Explained, known: Incident, sampled_since: float) -> bool:
    new, sees_all = found.incident, sampled_since <= known.since + CALM_SECONDS
    if known.cause is None or (known.until is None and (new.cause, new.reason) == (known.cause, known.reason)):
        return True
    if not known.reason:
        return bool(new.reason) or (new.cause is not None and sees_all)
    # A reason that only awaits its retry says that the cause is gone, and no longer what it was.
    is_named = found.reason is not None and not found.reason.retry_by
    return known.until is None and sees_all and is_named
