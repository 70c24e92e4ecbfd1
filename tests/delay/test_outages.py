"""OK needs evidence too: neither a cancelled request nor an absent operator is any."""

import pytest
from msgspec.structs import replace

from advisor.delay.measure import measure_requests
from advisor.model.incident import Objective
from advisor.service.record.follower import Follower
from advisor.sources.metrics.exposition_parser import Sample
from tests.delay.changes import WEBHOOK, cluster, failure, follow, job, pod, reconcile
from tests.sidecar.metered_starts import make_meter


def test_job_that_is_deleted_in_an_outage_is_not_in_time_and_ends_no_incident():
    waiting = [replace(job(10, "ADDED"), name=str(number)) for number in range(11)]
    measure = measure_requests(follow(*waiting, job(60, "ADDED"), job(66, "DELETED"), until=2000), 0, 2000, Objective())
    (incident,) = measure.find_incidents()
    assert (incident.until, incident.waiting_count, measure.delay.met_ratio) == (None, 11, 0)


@pytest.mark.parametrize(
    ("later", "now", "end"),
    [((), 900, None), ((cluster(500, "ADDED", 0), pod(501, "head")), 900, 501), ((), 2000, 1200)],
)
def test_failing_writes_are_not_over_because_users_give_up(later, now, end):
    life = (cluster(10, "ADDED"), cluster(11, statements=(failure(WEBHOOK),)), cluster(200, "DELETED"))
    requests = follow(*(replace(change, name=name) for change in life for name in "bc"), *later, until=now)
    assert [incident.until for incident in measure_requests(requests, 0, now, Objective()).find_incidents()] == [end]


def lead(meter, time):
    meter.add_scrape(time, ())


def stand_by(meter, time):
    meter.add_scrape(time, [Sample("leader_election_master_status", (), 0.0)])


def be_silent(meter, time):
    meter.add_failed_scrape(time)


def work_out_of_reach(meter, time):
    meter.add_records(reconcile(time))
    meter.add_failed_scrape(time)


def list_incidents(behave, seconds, changes=()):
    """Begin and end of the record's incidents, if the operator behaves so from second 100 on."""
    meter, follower, ends = make_meter(), Follower("one", Objective()), {}
    for time in range(5, seconds + 400, 5):
        (behave if 100 <= time <= 100 + seconds else lead)(meter, time)
        for change in (change for change in changes if change.t == time):
            meter.add_change(change)
        entry = follower.add_requests(meter.list_recent(time, follower.answered_at))
        ends |= {found.incident.since: found.incident.until for found in entry.incidents}
    return list(ends.items())


@pytest.mark.parametrize("behave", [be_silent, stand_by])
@pytest.mark.parametrize("names", ["", "ab"])
@pytest.mark.long
def test_incident_lasts_while_no_leader_runs_although_nobody_waits(behave, names):
    changes = [replace(change, name=name) for change in (job(100, "ADDED"), job(200, "DELETED")) for name in names]
    assert list_incidents(behave, 1800, changes) == [(100, 1900)]


@pytest.mark.parametrize(("behave", "seconds"), [(be_silent, 45), (stand_by, 45), (work_out_of_reach, 600)])
def test_handover_and_unreachable_metrics_are_no_incident(behave, seconds):
    assert list_incidents(behave, seconds) == []
