"""The driver's record finds waits from what the operator did."""

from typing import Any

import msgspec
import pytest

from lab.ray_objects import ray_object
from lab.shift.inputs import LogLine, Watched
from lab.shift.waits import Request, Turn, list_requests

_END = 1000.0
_JOB = [{"kind": "RayJob", "name": "a"}]
_READY = [{"type": "Ready", "status": "True"}]


def _watch(time: int, kind: str, event: str, obj: dict[str, Any]) -> Watched:
    obj["metadata"]["resourceVersion"] = str(time)
    return Watched(time, kind, event, msgspec.Raw(msgspec.json.encode(obj)))


def _ray(time: int, kind: str, event: str, workers: int = 1, state: str = "", **metadata: Any) -> Watched:
    obj = ray_object(kind, "team", "a", workers) | {"status": {"jobDeploymentStatus": state}}
    obj["metadata"] |= metadata
    return _watch(time, kind, event, obj)


def _pod(time: int, event: str, name: str, **status: Any) -> Watched:
    metadata = {"namespace": "team", "name": name, "ownerReferences": [{"kind": "RayCluster", "name": "a"}]}
    return _watch(time, "Pod", event, {"metadata": metadata, "status": status})


def _reconcile(time: int, message: str = "reconcilePods", **fields: str) -> LogLine:
    about = {"logger": "controllers.RayCluster", "RayCluster": {"namespace": "team", "name": "a"}}
    return LogLine(time, msgspec.json.encode({"msg": message, "reconcileID": str(time), **about, **fields}))


def _list_waits(*later: Watched | LogLine) -> list[tuple[str, float, float]]:
    """Return the waits of a RayCluster that begins with one worker."""
    events = [_ray(0, "RayCluster", "EXISTING"), _pod(0, "EXISTING", "head"), _pod(0, "EXISTING", "first")]
    events += [item for item in later if isinstance(item, Watched)]
    requests = list_requests(events, [item for item in later if isinstance(item, LogLine)], _END)
    return [(request.category, turn.since, turn.until) for request in requests for turn in request.turns]


def _scale(time: int, workers: int) -> Watched:
    return _ray(time, "RayCluster", "MODIFIED", workers, generation=time)


def test_job_waits_for_its_pods_its_submission_and_its_clean_up_but_not_for_the_kubelet() -> None:
    events = [
        _ray(0, "RayJob", "ADDED"),
        _ray(1, "RayCluster", "ADDED", ownerReferences=_JOB),
        _pod(2, "ADDED", "head"),
        _pod(3, "ADDED", "worker"),
        _pod(40, "MODIFIED", "head", conditions=_READY),
        _pod(60, "MODIFIED", "worker", conditions=_READY),
        _ray(64, "RayJob", "MODIFIED", state="Running"),
        _ray(100, "RayJob", "MODIFIED", state="Complete"),
        _ray(130, "RayCluster", "DELETED", ownerReferences=_JOB),
        _pod(140, "DELETED", "head"),
    ]
    assert list_requests(events, [], _END) == [
        Request("start", "RayJob team/a", 2, [Turn(0, 3), Turn(60, 64)]),
        Request("clean-up", "RayJob team/a", 0, [Turn(100, 130)]),
    ]


def test_change_that_the_operator_passes_over_is_no_wait() -> None:
    assert _list_waits(_scale(10, 3), _reconcile(50)) == []


def test_failing_operator_keeps_a_request_waiting() -> None:
    assert _list_waits(_scale(10, 3), _reconcile(50, "Reconciler error")) == [("start", 10, _END)]


def test_success_right_before_a_failure_ends_no_wait() -> None:
    assert _list_waits(_scale(10, 3), _reconcile(10), _reconcile(11, "Reconciler error")) == [("start", 10, _END)]


def test_two_scale_ups_wait_once() -> None:
    pods = _pod(30, "ADDED", "second"), _pod(31, "ADDED", "third")
    assert _list_waits(_scale(10, 2), _scale(20, 3), *pods, _reconcile(31)) == [("start", 10, 31)]


def test_scale_up_that_is_taken_back_has_waited_until_then() -> None:
    assert _list_waits(_scale(10, 3), _scale(20, 1), _reconcile(50)) == [("start", 10, 20)]


@pytest.mark.parametrize("loss", [_pod(10, "DELETED", "first"), _pod(10, "MODIFIED", "first", phase="Failed")])
def test_lost_worker_waits_for_its_replacement(loss: Watched) -> None:
    assert _list_waits(loss, _pod(30, "ADDED", "second"), _reconcile(30)) == [("repair", 10, 30)]


def test_worker_that_the_operator_deletes_is_not_lost() -> None:
    deletion = _reconcile(30, "Deleting pod", name="first"), _pod(30, "DELETED", "first")
    assert _list_waits(_scale(10, 0), *deletion) == [("clean-up", 10, 30)]


def test_failing_scale_down_does_not_prolong_a_repair() -> None:
    repair = _pod(20, "DELETED", "head"), _pod(21, "ADDED", "new-head")
    deletion = _reconcile(300, "Deleting pod", name="first"), _pod(300, "DELETED", "first")
    assert _list_waits(_scale(10, 0), *repair, *deletion)[1:] == [("repair", 20, 21), ("clean-up", 21, 300)]


def test_effect_that_is_recorded_before_its_cause_is_put_in_order() -> None:
    late_cause = msgspec.structs.replace(_scale(10, 2), time=12.0)
    assert _list_waits(_pod(11, "ADDED", "second"), late_cause, _reconcile(11)) == [("start", 11, 11)]


def test_deletion_waits_until_the_object_is_gone() -> None:
    deletion = _ray(5, "RayCluster", "MODIFIED", deletionTimestamp="x", generation=2)
    assert _list_waits(deletion, _ray(25, "RayCluster", "DELETED")) == [("clean-up", 5, 25)]
