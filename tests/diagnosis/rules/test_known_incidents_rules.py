"""Which measured incidents are added to a record."""

from msgspec.structs import replace

from advisor.diagnosis.known_incidents import KnownIncident, add_unrecorded
from tests.diagnosis.incident_cases import ONGOING, OVER
from tests.diagnosis.rules.tables import table


@table(
    "recorded, since, last_late, starts",
    {
        "before": (OVER, 10.0, 50.0, [10.0, 110.0]),
        "touches the start": (OVER, 10.0, 110.0, [10.0, 110.0]),
        "overlaps the start": (OVER, 10.0, 111.0, [110.0]),
        "overlaps the end": (OVER, 199.0, 300.0, [110.0]),
        "touches the end": (OVER, 200.0, 300.0, [110.0, 200.0]),
        "after": (OVER, 250.0, 300.0, [110.0, 250.0]),
        "after an ongoing one": (ONGOING, 250.0, 300.0, [110.0]),
    },
)
def test_measured_incident_is_added_unless_it_overlaps_a_recorded_one(recorded, since, last_late, starts):
    measured = replace(ONGOING, since=since, last_late=last_late)
    assert [incident.since for incident in add_unrecorded([KnownIncident(recorded)], [measured])] == starts
