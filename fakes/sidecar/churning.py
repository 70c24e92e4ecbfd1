"""Feeds a sidecar's core with RayJobs that come and go, each in a new namespace, in virtual time."""

from collections import deque
from dataclasses import replace
from typing import Any

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from fakes.kubernetes.objects import NOW, QUOTA, decode, make, pod

_RUNNING_JOBS = 20
_JOBS_PER_SCRAPE = 4
_REFUSED_EVERY = 10
_JOB = decode(make("RayJob", "job", age=0, spec={"shutdownAfterJobFinishes": True}))
_CLUSTER = decode(make("RayCluster", "job", age=0, spec={"headGroupSpec": {}}))
_HEAD = decode(pod(ready=True, age=0))


class ChurningSidecar:
    """Each job has three objects: a RayJob, a RayCluster and a Pod. The operator's queue is never empty.

    A quota refuses the Pod of every tenth job, so the default makes 10,000 objects a day. As in KubeRay, nothing is
    logged after a deletion.
    """

    def __init__(self, *, has_log: bool, jobs_per_day: int = 3450) -> None:
        self.now, self.job_count = NOW, 0
        self.data = CollectedData(ObserverSettings(has_log=has_log), KINDS.keys, NOW)
        self._embedded = ReplayOperator(self.data.key_state)
        self._has_log = has_log
        self._pause_seconds = 86_400.0 / jobs_per_day
        self._running = deque[list[ObservedObject]]()

    def run_until(self, time: float) -> None:
        while self.now + self._pause_seconds <= time:
            self.now += self._pause_seconds
            self.job_count += 1
            if len(self._running) == _RUNNING_JOBS:
                for gone in self._running.popleft():
                    self._change(-3.0, Change(ChangeType.DELETE, gone, None))
            self._running.append(self._start_job())
            if self.job_count % _JOBS_PER_SCRAPE == 0:
                self._scrape()

    def _start_job(self) -> list[ObservedObject]:
        name = f"job-{self.job_count}"
        own: dict[str, Any] = {"namespace": f"ci-{self.job_count}", "name": name, "created": self.now - 2.0}
        job = self._create(-2.0, replace(_JOB, uid=f"j{name}", **own))
        self._log(-1.9, job, Subject.LAST_LINE)
        job = self._update(-1.8, job, state="Initializing")
        owners = (OwnerReference("RayJob", name, job.uid),)
        cluster = self._create(-1.7, replace(_CLUSTER, uid=f"c{name}", owners=owners, **own))
        if self.job_count % _REFUSED_EVERY == 0:
            self._log(-1.6, cluster, Subject.ERROR, detail=QUOTA)
            return [job, cluster]
        self._log(-1.6, cluster, Subject.END, delay_seconds=300.0)
        own |= {"name": f"{name}-head", "labels": {**_HEAD.labels, "ray.io/cluster": name}}
        owners = (OwnerReference("RayCluster", name, cluster.uid),)
        head = self._create(-1.5, replace(_HEAD, uid=f"p{name}", owners=owners, **own))
        cluster = self._update(-1.0, cluster, state="ready", observed_generation=cluster.generation)
        return [self._update(-0.5, job, state="Running"), cluster, head]

    def _create(self, offset: float, new: ObservedObject) -> ObservedObject:
        self._change(offset, Change(ChangeType.CREATE, None, new))
        return new

    def _update(self, offset: float, old: ObservedObject, **fields: Any) -> ObservedObject:
        new = replace(old, resource_version=old.resource_version + 1, **fields)
        self._change(offset, Change(ChangeType.UPDATE, old, new))
        return new

    def _change(self, offset: float, change: Change[ObservedObject]) -> None:
        self.data.add_change(self.now + offset, change)
        self._embedded.add_change(self.now + offset, change)

    def _log(self, offset: float, about: ObservedObject, last: Subject, **more: Any) -> None:
        if self._has_log:
            time = self.now + offset
            key: dict[str, Any] = {"controller": about.kind.lower(), "namespace": about.namespace, "name": about.name}
            first = LogRecord(time=time, subject=Subject.LINE, reconcile_id=str(time), **key)
            end = LogRecord(time=time + 0.05, subject=last, reconcile_id=str(time), **key, **more)
            self.data.add_log_batch(LogBatch(records=[first, end]))

    def _scrape(self) -> None:
        count, samples = float(self.job_count), [Sample("process_start_time_seconds", (), NOW - 3600.0)]
        values = {
            "workqueue_depth": 1.0,
            "workqueue_adds_total": count,
            "workqueue_queue_duration_seconds_count": count,
            "workqueue_queue_duration_seconds_sum": 0.01 * count,
            "workqueue_work_duration_seconds_count": count,
            "workqueue_work_duration_seconds_sum": 0.05 * count,
            "controller_runtime_active_workers": 0.0,
            "controller_runtime_max_concurrent_reconciles": 4.0,
            "controller_runtime_reconcile_time_seconds_count": count,
            "controller_runtime_reconcile_time_seconds_sum": 0.05 * count,
        }
        for controller in ("raycluster", "rayjob"):
            labels = (("controller", controller), ("name", controller))
            samples += (Sample(name, labels, value) for name, value in values.items())
        self.data.add_scrape(self.now, Exposition(samples, {}, 0, ended=True))
        self.data.observer.advance(self.now)
        self.data.mark_loops(self.now)
        self._embedded.advance(self.now)
