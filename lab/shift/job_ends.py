"""Each job's result in Ray beside the one that KubeRay gave it, from the raw inputs of a shift."""

from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Any, Final

import msgspec

from lab.shift.inputs import Watched
from lab.shift.users import parse_job_id

_ENDED_STATES: Final = ("Complete", "Failed", "Retrying")


class JobEnd(msgspec.Struct, frozen=True, kw_only=True):
    """How KubeRay ended one attempt of a running RayJob; times are Unix seconds."""

    path: str  # namespace/name
    ray_result: str  # SUCCEEDED, FAILED, or RUNNING if the job had not ended in Ray
    ray_ended_at: float | None
    kuberay_result: str  # Complete, Failed or Retrying
    kuberay_ended_at: float
    message: str

    @property
    def is_failed_wrongly(self) -> bool:
        return self.ray_result == "SUCCEEDED" and self.kuberay_result != "Complete"


def list_job_ends(events: Iterable[Watched]) -> Iterator[JobEnd]:
    """Yield the attempts in the order in which KubeRay ended them."""
    running: set[str] = set()
    submitter_ends: dict[str, float] = {}
    for event in events:
        if event.kind not in ("RayJob", "Job"):
            continue
        body = msgspec.json.decode(event.object)
        # A submitter's Job has the name of its RayJob.
        path, status = "{namespace}/{name}".format_map(body["metadata"]), body.get("status", {})
        if event.kind == "Job":
            if event.type == "DELETED":
                submitter_ends.pop(path, None)
            elif status.get("succeeded"):
                submitter_ends.setdefault(path, event.time)
        elif status.get("jobDeploymentStatus") == "Running":
            running.add(path)
        elif path in running:
            running.remove(path)
            if status.get("jobDeploymentStatus") in _ENDED_STATES:
                yield _make_end(path, status, event.time, submitter_ends.get(path))


def _make_end(path: str, status: dict[str, Any], time: float, submitter_ended_at: float | None) -> JobEnd:
    end = JobEnd(
        path=path,
        ray_result="RUNNING",
        ray_ended_at=None,
        kuberay_result=status["jobDeploymentStatus"],
        kuberay_ended_at=time,
        message=status.get("message", ""),
    )
    if (fate := parse_job_id(status.get("jobId", ""))) is None:
        return end
    ended_at = submitter_ended_at  # all that is known of a job that the operator has never polled
    if start := status.get("rayJobInfo", {}).get("startTime"):
        ended_at = datetime.fromisoformat(start).timestamp() + fate.run_seconds
    if ended_at is None or ended_at > time:
        return end
    return msgspec.structs.replace(end, ray_result=fate.result, ray_ended_at=ended_at)
