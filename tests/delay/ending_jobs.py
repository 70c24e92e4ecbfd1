"""A watcher beside one RayJob whose submitter ends, with objects as the API server sends them."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime

from advisor.model.incident import Objective
from advisor.model.inputs.source_data import LogRecord, Setup, Subject
from advisor.sidecar.keys.request_meter import RequestMeter
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import KINDS, as_object_change
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.metrics.exposition_parser import Sample

END = 1000
"""The Unix time of the submitter's end. All times of an `Ending` are seconds after it."""
TIMEOUT = "The RayJob submitter finished at 1970-01-01 00:16:40 but the ray job did not reach terminal state within 30s"
ACTIVE_DEADLINE = "The RayJob has passed the activeDeadlineSeconds. StartTime: 1970-01-01. ActiveDeadlineSeconds: 510"
_RUN_SECONDS = 500


def _format(seconds):
    return datetime.fromtimestamp(END + seconds, UTC).isoformat()


def _observe(kind, seconds, metadata, *, is_listed=False, **parts):
    body = {"metadata": {"namespace": "team", "resourceVersion": "1", **metadata}, **parts}
    observed = ObjectDecoder(KINDS[kind]).object(json.dumps(body).encode())
    change_type = ChangeType.CREATE if is_listed else ChangeType.UPDATE
    return as_object_change(END + seconds, Change(change_type, None, observed, is_listed))


@dataclass(kw_only=True)
class Ending:
    """By default a punctual KubeRay 1.8 fails the job, whose submitter has lost its log stream."""

    version: str | None = "1.8.0"
    is_sidecar: bool = False
    exit_code: int = 0
    active_deadline: int | None = None
    ray_status: str = "RUNNING"
    result_at: int = 33
    result: str = "Failed"
    message: str = TIMEOUT
    queue_seconds: int = 0  # the wait of each key; the queue hands out one a second
    starved_keys: int = 0
    listed_keys: int = 0  # which a new process has to serve first
    down: range = range(0)  # a new process follows
    unanswered: range = range(0)  # the same process follows
    blind: range = range(0)
    watched_from: int = -60
    worked_at: int | None = None  # when the operator created another Pod, which is in the watcher's first list
    turns: tuple[float, ...] = ()  # that the log shows
    error: str = ""  # of these turns

    def watch(self, until=400):
        """Return the watcher's meter at a time."""
        self._now = self.watched_from
        meter = RequestMeter(Objective(), lambda: () if self._now in self.blind else KINDS)
        meter.set_setup(END + self._now, Setup(version=self.version))
        for now in range(self.watched_from, until + 1):
            self._now = now
            meter.add_records(list(self._list_records()))
            for change in self._list_changes():
                meter.add_change(change)
            if self._now % 5 == 0:
                self._scrape(meter)
                meter.view(END + self._now)
        return meter

    def answer(self, until=400):
        """Return the watcher's requests and harms at a time."""
        return self.watch(until).list_recent(END + until, 0.0)

    def _list_changes(self):
        is_listed = self._now == self.watched_from
        if is_listed:
            owner = {"name": "ray", "ownerReferences": [{"kind": "RayJob", "name": "train"}]}
            yield _observe("RayCluster", self._now, owner, is_listed=True, status={"state": "ready"})
            if self.worked_at is not None:
                labels = {"ray.io/cluster": "other", "ray.io/node-type": "head"}
                other = {"name": "other-head", "labels": labels, "creationTimestamp": _format(self.worked_at)}
                yield _observe("Pod", self._now, other, is_listed=True)
        if is_listed or self._now == 0:
            yield from self._list_submitters(is_listed)
        if is_listed or self._now == self.result_at:
            yield self._make_job(is_listed)

    def _list_submitters(self, is_listed):
        has_ended = self._now >= 0
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        if has_ended and self.is_sidecar:
            state = {"terminated": {"exitCode": self.exit_code, "finishedAt": _format(0)}}
            status["containerStatuses"] = [{"name": "ray-job-submitter", "state": state}]
        head = {"name": "ray-head", "labels": {"ray.io/cluster": "ray", "ray.io/node-type": "head"}}
        yield _observe("Pod", self._now, head, is_listed=is_listed, status=status)
        if has_ended and not self.is_sidecar:
            outcome = "Failed" if self.exit_code else "Complete"
            conditions = [{"type": outcome, "status": "True", "lastTransitionTime": _format(0)}]
            yield _observe("Job", self._now, {"name": "train"}, is_listed=is_listed, status={"conditions": conditions})

    def _make_job(self, is_listed):
        spec = {"submissionMode": "SidecarMode" if self.is_sidecar else "K8sJobMode"}
        if self.active_deadline is not None:
            spec["activeDeadlineSeconds"] = _RUN_SECONDS + self.active_deadline
        status = {"rayClusterName": "ray", "startTime": _format(-_RUN_SECONDS), "jobStatus": self.ray_status}
        if self._now < self.result_at:
            status["jobDeploymentStatus"] = "Running"
        else:
            status |= {"jobDeploymentStatus": self.result, "message": self.message}
            status["endTime"] = None if self.result == "Retrying" else _format(self.result_at)
        return _observe("RayJob", self._now, {"name": "train"}, is_listed=is_listed, spec=spec, status=status)

    def _list_records(self):
        for turn in self.turns:
            if int(turn) == self._now:
                key = {"controller": "rayjob", "namespace": "team", "name": "train", "reconcile_id": str(turn)}
                subject = Subject.ERROR if self.error else Subject.END
                yield LogRecord(time=END + turn, subject=subject, detail=self.error, **key)

    def _scrape(self, meter):
        if self._now in self.down or self._now in self.unanswered:
            meter.add_failed_scrape(END + self._now)
            return
        handed_out = END + self._now
        low_depth = self.starved_keys
        if self.down and self._now >= self.down.stop:
            handed_out = 1 + self._now - self.down.stop
            low_depth = max(0, self.listed_keys - handed_out)
        controller = ("controller", "rayjob")
        samples = [
            Sample("workqueue_queue_duration_seconds_count", (controller,), handed_out),
            Sample("workqueue_depth", (controller, ("priority", "0")), self.queue_seconds),
            Sample("workqueue_depth", (controller, ("priority", "-100")), low_depth),
        ]
        meter.add_scrape(END + self._now, samples)
