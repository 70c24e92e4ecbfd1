"""The driver's record of jobs that KubeRay has failed, and of objects that starved."""

from datetime import UTC, datetime

import msgspec
import pytest

from lab.shift.inputs import LogLine, Watched
from lab.shift.job_ends import list_job_ends
from lab.shift.starvation import Starved, list_starved
from lab.shift.truth import find_incidents, list_harms
from lab.shift.waits import Request, Turn

END = 300.0


def watch(time, kind, **status):
    body = {"metadata": {"namespace": "team", "name": "old"}, "status": status}
    return Watched(time, kind, "MODIFIED", msgspec.Raw(msgspec.json.encode(body)))


def log(time, name, message="RayJob"):
    about = {"RayJob": {"namespace": "team", "name": name}, "reconcileID": f"{name}-{time}"} if name else {}
    return LogLine(time, msgspec.json.encode({"logger": "controllers.RayJob", "msg": message, **about}))


def poll(name, since, until, every=3):
    return [log(time, name) for time in range(since, until, every)]


RUNNING = watch(0.0, "RayJob", jobDeploymentStatus="Running")


@pytest.mark.parametrize(
    ("job_id", "state", "ray_result", "is_failed_wrongly"),
    [
        ("a-SUCCEEDED-after-60", "Complete", "SUCCEEDED", False),
        ("a-SUCCEEDED-after-60", "Failed", "SUCCEEDED", True),
        ("a-SUCCEEDED-after-60", "Retrying", "SUCCEEDED", True),
        ("a-FAILED-after-60", "Failed", "FAILED", False),
        ("broken-stream-SUCCEEDED-after-900", "Failed", "RUNNING", False),
        ("endless", "Failed", "RUNNING", False),
    ],
)
def test_end_has_the_result_in_ray_beside_that_of_kuberay(job_id, state, ray_result, is_failed_wrongly):
    info = {"startTime": datetime.fromtimestamp(0, UTC).isoformat()}
    ended = watch(100.0, "RayJob", jobDeploymentStatus=state, jobId=job_id, rayJobInfo=info)
    (end,) = list_job_ends([RUNNING, watch(61.0, "Job", succeeded=1), ended, ended])
    assert (end.ray_result, end.kuberay_result, end.is_failed_wrongly) == (ray_result, state, is_failed_wrongly)


def test_job_that_was_never_polled_has_ended_with_its_submitter_and_is_an_incident_from_its_failure_on():
    failed = watch(100.0, "RayJob", jobDeploymentStatus="Failed", jobId="a-SUCCEEDED-after-60")
    ends = list_job_ends([RUNNING, watch(61.0, "Job", succeeded=1), failed])
    (incident,) = find_incidents([], [], harms=list_harms(ends, []))
    assert (incident.since, incident.noticeable_since, incident.until, incident.late_count) == (61, 100, 100, 0)


SITUATIONS = {
    "passed over": (poll("new", 0, 300), [(9, END)]),
    "passed over after an outage": ([log(100, "", "Starting workers"), *poll("new", 100, 300)], [(100, END)]),
    "a long queue": ([*poll("old", 90, 300, every=80), *poll("new", 50, 300, every=80)], []),
    "an outage": (poll("new", 0, 40), []),
    "a back-off": ([log(9, "old", "Reconciler error"), *poll("new", 0, 300)], []),
}


@pytest.mark.parametrize(("lines", "expected"), SITUATIONS.values(), ids=SITUATIONS)
def test_object_starves_only_while_others_are_preferred(lines, expected):
    starved = list_starved([RUNNING], sorted([*poll("old", 0, 10), *lines]), END)
    assert [(one.since, one.until) for one in starved] == expected


def test_finished_job_does_not_starve():
    events = [RUNNING, watch(10.0, "RayJob", jobDeploymentStatus="Complete")]
    assert list(list_starved(events, poll("new", 0, 300), END)) == []


def test_starvation_joins_the_incident_of_late_requests():
    late = [Request("start", f"RayJob team/{name}", 2, [Turn(1000, 1030)]) for name in "abc"]
    (incident,) = find_incidents(late, [], harms=list_harms([], [Starved("RayJob team/old", 1020, 1500)]))
    assert (incident.since, incident.until, incident.late_count, incident.delay_seconds) == (1000, 1500, 3, 30)
