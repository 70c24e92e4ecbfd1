"""Stands in for the program in the submitters' Pods, since kwok runs none.

KubeRay's submitter sends its job to Ray, follows the job's log, and exits with 0 when the job has ended, whatever its
result (ray-project/kuberay, ray-operator/controllers/ray/common/job.go). It needs no operator for any of that.
"""

import json
import threading
import time
from contextlib import suppress
from typing import Any, Final

import httpx

from fakes.processes import LabError
from lab.cluster import Cluster
from lab.shift.users import format_now, parse_job_id

_EXIT_SECONDS: Final = 1.0
"""From the end of a job until its submitter has exited."""
_SILENCE_SECONDS: Final = 60.0
_RUNNING_SUBMITTERS: Final = {"labelSelector": "job-name", "fieldSelector": "status.phase=Running"}
_JOBS: Final = "/api/v1/namespaces/default/services/dashboard/proxy/api/jobs"
"""The fault proxy knows every job under the name of any Service."""


class Submitters:
    """Ends each submitter's Pod with its job, until `stop`. Failures are added to ``problems``."""

    def __init__(self, cluster: Cluster, proxy_address: str, problems: list[str]) -> None:
        self._cluster = cluster
        self._proxy = Cluster(proxy_address, token="submitter")
        self._problems = problems
        self._followed: set[str] = set()
        self._stop = threading.Event()
        threading.Thread(target=self._watch, daemon=True).start()

    def stop(self) -> None:
        self._stop.set()
        self._proxy.close()

    def _watch(self) -> None:
        while not self._stop.wait(0.1):
            # A watch from version 0 begins with the existing Pods, so none is lost between two watches.
            watch = self._cluster.watch("/api/v1/pods", "0", _SILENCE_SECONDS, **_RUNNING_SUBMITTERS)
            with suppress(LabError, httpx.HTTPError), watch as lines:
                for event in map(json.loads, lines):
                    if event["type"] == "ADDED":
                        self._add(event["object"])

    def _add(self, pod: dict[str, Any]) -> None:
        uid = pod["metadata"]["uid"]
        if uid not in self._followed and not self._stop.is_set():
            self._followed.add(uid)
            threading.Thread(target=self._follow, args=(pod,), daemon=True).start()

    def _follow(self, pod: dict[str, Any]) -> None:
        variables = {variable["name"]: variable.get("value", "") for variable in pod["spec"]["containers"][0]["env"]}
        job_id = variables["RAY_JOB_SUBMISSION_ID"]
        if (fate := parse_job_id(job_id)) is None:
            return
        try:
            # This question starts the job, unless the operator has asked first.
            started_at = self._proxy.get(f"{_JOBS}/{job_id}")["start_time"] / 1000.0
            if not self._stop.wait(started_at + fate.run_seconds + _EXIT_SECONDS - time.time()):
                self._exit(pod)
        except LabError as error:
            self._problems.append(f"the submitter of {job_id} failed: {error}")

    def _exit(self, pod: dict[str, Any]) -> None:
        state = {"terminated": {"exitCode": 0, "reason": "Completed", "finishedAt": format_now()}}
        containers = [container | {"ready": False, "state": state} for container in pod["status"]["containerStatuses"]]
        path = "/api/v1/namespaces/{namespace}/pods/{name}/status".format_map(pod["metadata"])
        self._cluster.patch(path, {"status": {"phase": "Succeeded", "containerStatuses": containers}}, may_fail=True)
