"""Which recordings can be measured, and which of their failed scrapes are a downtime."""

from array import array

from msgspec.structs import replace

from advisor.delay.blame import OperatorActivity
from advisor.delay.recorded import RecordedRequests
from advisor.model.inputs.source_data import Series, SeriesStore, Setup
from advisor.reasons.matching import find_fault
from tests.delay.changes import cluster, follow, job, pod, ray
from tests.delay.tables import cases, without_details


@cases(
    ("change", "is_measured"),
    {
        "new job": (job(0), True),
        "finished job": (job(0, state="Complete"), True),
        "another kind": (ray("Workload", "w", 0, state="Admitted"), True),
        "state": (job(0, state="Running"), False),
        "observed generation": (job(0, observed=1), False),
        "size": (cluster(0, desired=0), False),
        "named cluster": (job(0, cluster="a"), False),
        "early cluster": (without_details(cluster(0)), False),
        "Pod": (pod(0, "head"), True),
    },
)
def test_recording_without_pods_is_measured_only_if_none_are_expected(change, is_measured):
    assert bool(follow(change, ray("RayJob", "new", 100, "ADDED"), until=200, has_pods=False)) == is_measured


@cases(
    ("change", "is_measured"),
    {"job": (job(0), False), "service": (ray("RayService", "s", 0), False), "cluster": (cluster(0), True)},
)
def test_one_owner_without_details_makes_a_recording_unmeasurable(change, is_measured):
    assert bool(follow(without_details(change), ray("RayJob", "new", 100, "ADDED"), until=200)) == is_measured


@cases(
    ("answered_at", "changes", "end", "downtimes"),
    {
        "silent": ((), [], 400, ((100, 400),)),
        "ends before the last scrape": ((), [], 399, ((100, 300),)),
        "leader answers once": ((200,), [], 400, ((300, 400),)),
        "Pod is created": ((), [pod(150, "head")], 400, ()),
        "Pod is created later": ((), [pod(300, "head")], 400, ((100, 300),)),
        "user creates a cluster": ((), [replace(cluster(150), event="ADDED")], 400, ((100, 400),)),
    },
)
def test_failed_scrapes_are_a_downtime_unless_a_leader_answers_or_works(answered_at, changes, end, downtimes):
    up = Series("up", {}, array("d", (0, 100, 200, 300, 400)), array("d", (1, 0, 0, 0, 0)))
    answers = array("d", (0, *answered_at))
    keys = Series(
        "workqueue_queue_duration_seconds_count", {"controller": "raycluster"}, answers, array("d", [1] * len(answers))
    )
    recorded = RecordedRequests(OperatorActivity(find_fault), SeriesStore([up, keys]), Setup())
    for change in (pod(0, "head", "EXISTING", namespace="other"), *changes):
        recorded.add(change)
    recorded.finish(end)
    assert recorded.list_downtimes() == downtimes


def test_present_downtime_lasts_to_the_end_although_its_last_scrape_is_a_minute_old():
    up = Series("up", {}, array("d", (100, 160)), array("d", (0, 0)))
    recorded = RecordedRequests(OperatorActivity(find_fault), SeriesStore([up]), Setup())
    recorded.add(cluster(0))
    recorded.finish(215)
    assert recorded.list_downtimes(now=215) == ((100, 215),)
