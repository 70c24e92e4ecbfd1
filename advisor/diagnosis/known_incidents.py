"""Merges the incidents that the service has recorded with the incidents that an analysis finds in its own data.

An incident is a time in which too many jobs waited too long for the operator. The service follows each incident from
its start, and keeps it in its record. An analysis may see only the later part of the same incident. So where both have
an incident, the recorded incident is used, with its times, figures and past phases.

Suppose that the record has an incident from 10:00 to 10:20, and the analysis finds one from 09:30 to 09:40 and another
from 10:05 to 10:20. The result is the incident of 09:30 and the recorded incident of 10:00.
"""

from collections.abc import Sequence
from typing import NamedTuple

from advisor.model.incident import Incident


class KnownIncident(NamedTuple):
    """An incident from the service's record.

    ``is_fixed`` means that the entry is final: the incident is over and has its cause, so no analysis judges it again.
    It does not say whether anybody has fixed the problem.
    """

    incident: Incident
    is_fixed: bool = False


def add_unrecorded(known: Sequence[KnownIncident], measured: Sequence[Incident]) -> list[Incident]:
    """Return all recorded incidents, and those measured incidents that overlap none of them, in order of their start.

    A measured incident is thus added if, for example, it took place before the service began its record.
    """
    recorded = [entry.incident for entry in known]
    unrecorded = [incident for incident in measured if _is_apart_from_all(incident, recorded)]
    return sorted((*recorded, *unrecorded), key=lambda incident: incident.since)


def _is_apart_from_all(measured: Incident, recorded: Sequence[Incident]) -> bool:
    """Whether a measured incident overlaps no recorded incident. Incidents that only touch do not overlap.

    The measured incident reaches to its last late request, even if it is ongoing. A recorded incident that is ongoing
    overlaps everything after its start.
    """
    for other in recorded:
        is_before = measured.last_late <= other.since
        is_after = other.until is not None and other.until <= measured.since
        if not is_before and not is_after:
            return False
    return True
