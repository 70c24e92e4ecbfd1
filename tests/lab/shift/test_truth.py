"""The driver's record of requests and incidents."""

from typing import Any

import msgspec
import pytest

from tests.lab.ray_objects import ray_object
from tests.lab.shift.inputs import Watched
from tests.lab.shift.plan import Happening
from tests.lab.shift.truth import Request, Turn, find_incidents, list_requests

_END = 1000.0


def _watch(time: float, kind: str, event: str, obj: dict[str, Any]) -> Watched:
    return Watched(time, kind, event, msgspec.Raw(msgspec.json.encode(obj)))


def _ray(time: float, kind: str, event: str, workers: int = 1, status: Any = None, **metadata: Any) -> Watched:
    obj = ray_object(kind, "team", "a", workers) | {"status": status or {}}
    obj["metadata"] |= metadata
    return _watch(time, kind, event, obj)


def _pod(time: float, name: str, *, is_ready: bool = False) -> Watched:
    metadata = {"namespace": "team", "name": name, "labels": {"ray.io/cluster": "a"}}
    status = {"conditions": [{"type": "Ready", "status": str(is_ready)}]}
    return _watch(time, "Pod", "MODIFIED", {"metadata": metadata, "status": status})


def test_job_waits_for_its_pods_and_for_its_submission_but_not_for_the_kubelet() -> None:
    events = [
        _ray(0, "RayJob", "ADDED"),
        _ray(1, "RayCluster", "ADDED", ownerReferences=[{"kind": "RayJob", "name": "a"}]),
        _pod(2, "head"),
        _pod(3, "worker"),
        _pod(40, "head", is_ready=True),
        _pod(60, "worker", is_ready=True),
        _ray(61, "RayCluster", "MODIFIED", 1, {"state": "ready"}, ownerReferences=[{"kind": "RayJob", "name": "a"}]),
        _ray(64, "RayJob", "MODIFIED", 1, {"jobDeploymentStatus": "Running"}),
    ]
    assert list_requests(events, _END) == [Request("RayJob", "RayJob team/a", 2, [Turn(0, 3), Turn(60, 64)])]


@pytest.mark.parametrize(
    ("last", "until"),
    [(_pod(30, "third"), 30), (_ray(20, "RayCluster", "MODIFIED", 2), 20), (_pod(40, "second"), _END)],
    ids=["served", "taken back", "never served"],
)
def test_scale_up_waits_until_the_wanted_workers_exist(last: Watched, until: float) -> None:
    before = [_ray(0, "RayCluster", "EXISTING"), _pod(0, "head"), _pod(0, "first")]
    events = [*before, _ray(10, "RayCluster", "MODIFIED", 3), _pod(11, "second"), last]
    assert list_requests(events, _END) == [Request("scale-up", "RayCluster team/a", 2, [Turn(10, until)])]


def test_deletion_waits_until_the_object_is_gone() -> None:
    events = [_ray(0, "RayJob", "EXISTING"), _ray(5, "RayJob", "MODIFIED", deletionTimestamp="x")]
    (request,) = list_requests([*events, _ray(25, "RayJob", "DELETED")], _END)
    assert (request.kind, request.delay_seconds, request.is_late) == ("deletion", 20, True)


def _make_requests(*waits: tuple[float, float], pod_count: int = 2) -> list[Request]:
    """Return five quick requests a minute, and those that wait from a time on for some seconds."""
    quick = [Request("RayJob", "", 2, [Turn(time, time + 1)]) for time in range(0, 3600, 12)]
    return quick + [Request("RayJob", "", pod_count, [Turn(since, since + seconds)]) for since, seconds in waits]


def test_late_requests_close_to_each_other_are_one_incident_with_the_causes_of_its_faults() -> None:
    faults = [Happening("dead-webhook", 990, 1100, ("error-retries",)), Happening("hot-key", 0, 3600, ("hot-key",))]
    requests = _make_requests((1000, 20), (1050, 40), (1190, 30), (2000, 20), (2001, 20), (2002, 20))
    first, second = find_incidents(requests, faults)
    assert (first.since, first.until, first.late_count, first.delay_seconds) == (1000, 1220, 3, 30)
    assert (first.causes, second.causes) == (["error-retries"], ["hot-key"])


def test_wait_in_a_later_incident_does_not_count_for_an_earlier_one() -> None:
    twice = [Request("RayJob", "", 2, [Turn(1000, 1020), Turn(2000, 2100)]) for _ in range(3)]
    assert [incident.delay_seconds for incident in find_incidents(twice, [])] == [20, 120]


def test_two_late_requests_among_many_are_no_incident() -> None:
    assert find_incidents(_make_requests((1000, 15), (1002, 13)), []) == []


def test_large_requests_have_an_allowance_for_each_pod() -> None:
    waits = [(1000.0 + number, 19.0) for number in range(10)]
    assert find_incidents(_make_requests(*waits, pod_count=100), []) == []
    assert len(find_incidents(_make_requests(*waits, pod_count=80), [])) == 1


def test_three_late_requests_after_a_large_quick_sweep_are_no_incident() -> None:
    late, sweep = [(1000.0, 15.0)] * 3, [(900.0, 2.0)] * 20
    assert len(find_incidents(_make_requests(*late), [])) == 1
    assert find_incidents(_make_requests(*sweep, *late), []) == []


@pytest.mark.parametrize(("seconds", "count"), [(17.0, 0), (60.0, 1)])
def test_rollout_is_an_incident_only_if_it_outlasts_the_handover(seconds: float, count: int) -> None:
    requests = _make_requests(*[(1001.0, seconds)] * 5)
    assert len(find_incidents(requests, [Happening("rollout", 1000, 1000)])) == count
