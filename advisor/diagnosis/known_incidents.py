"""The incidents of a service's record as an input of the diagnosis.

The record has followed them from their begin, so their times, figures and past phases stand.
"""

from collections.abc import Sequence
from typing import NamedTuple

from advisor.model.incident import Incident


class KnownIncident(NamedTuple):
    """A recorded incident; a fixed one is over and explained, and is not judged again."""

    incident: Incident
    is_fixed: bool = False


def add_unrecorded(known: Sequence[KnownIncident], measured: Sequence[Incident]) -> list[Incident]:
    """Return the recorded incidents, and the measured ones of the other times, such as before the record began."""
    recorded = [entry.incident for entry in known]

    def is_apart(incident: Incident, other: Incident) -> bool:
        return incident.last_late <= other.since or (other.until is not None and other.until <= incident.since)

    unrecorded = (incident for incident in measured if all(is_apart(incident, other) for other in recorded))
    return sorted((*recorded, *unrecorded), key=lambda incident: incident.since)
