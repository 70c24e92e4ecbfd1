"""Runs one platform in the lab: quiet minutes, the product's answer, and then the bursts."""

import math
import shutil
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import httpx
import msgspec

from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.advice import Advice
from advisor.sources.recordings import sidecar
from fakes.ports import free_ports
from fakes.processes import LabError, wait_until
from lab.binaries import toolbox
from lab.laboratory import Laboratory, laboratory
from lab.pod_starts import vary_pod_starts
from lab.ray_objects import PLURALS, is_ready
from lab.readiness.platforms import Platform
from lab.readiness.scores import METRICS_ALONE, TRUTH, WATCHER, Starts, Truth, recommend
from lab.scenario import OperatorSettings, Webhook
from lab.shift import inputs
from lab.shift.driver import Shift
from lab.shift.exports import write_recording
from lab.shift.infrastructure import Infrastructure
from lab.shift.monitoring import start_sidecar
from lab.shift.users import Job, Users
from lab.shift.waits import Request, Turn, list_requests
from lab.sidecar_run import samples
from lab.trials import apply_advice

_GROUPS: Final = ("quiet", "half", "triple", "reference", "prepared")
"""Each group of objects has a namespace of this name."""
_QUIET_GAP_SECONDS: Final = 15
_JOB_SECONDS: Final = 60
_WEBHOOK_SEATS: Final = 64
_CREATING_THREADS: Final = 4
_POLL_SECONDS: Final = 2.0
_MAX_WAIT_SECONDS: Final = 400.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """A platform, and the steps of its trial."""

    platform: Platform
    quiet_seconds: int
    reference_count: int
    has_small_bursts: bool
    is_prepared: bool


def run_trial(plan: Plan, folder: Path, say: Callable[[str], None]) -> None:
    """Run a plan, and write its folder. The truth is saved after each burst.

    Raises:
        LabError: a part of the lab does not start, or objects never do.
    """
    platform = plan.platform
    settings = OperatorSettings(
        release=platform.release, cpu_limit_cores=CHART_CPU_LIMIT_CORES, args=("--use-kubernetes-proxy=true",)
    )
    folder.mkdir(parents=True)
    with laboratory(toolbox(), say, keep=folder / "lab") as lab, closing(Infrastructure(lab, settings)) as parts:
        vary_pod_starts(lab, *platform.pod_start_seconds)
        if platform.webhook_seconds:
            parts.limit_admission(Webhook(seconds_per_pod=platform.webhook_seconds, at_a_time=_WEBHOOK_SEATS), None)
        with closing(_Trial(lab, parts, platform, folder)) as trial:
            trial.run(plan, settings)
    inputs.compress(folder / "inputs", parts.operator.log)
    shutil.rmtree(folder / "lab" / "etcd")


class _Trial:
    """A running operator whose raw inputs are recorded."""

    def __init__(self, lab: Laboratory, parts: Infrastructure, platform: Platform, folder: Path) -> None:
        self._lab = lab
        self._parts = parts
        self._platform = platform
        self._folder = folder
        self._inputs = folder / "inputs"
        self._users = Users(lab.cluster, _GROUPS)
        self._users.add_namespaces()
        targets = {"operator": parts.operator.metrics, "container": lab.container_address()}
        self._recorder = inputs.InputRecorder(lab.cluster, targets, self._inputs)
        (self._inputs / inputs.LOG).hardlink_to(parts.operator.log)
        self._truth = Truth(platform, problems=self._recorder.problems)

    def close(self) -> None:
        self._recorder.stop()

    def run(self, plan: Plan, settings: OperatorSettings) -> None:
        self._record_quiet_minutes(plan.quiet_seconds, settings)
        answer = recommend(self._folder / WATCHER)
        if answer.readiness is None:
            raise LabError("the product does not say what the operator can take")
        self._lab.say(f"the product says: {answer.readiness.present}")
        said_count = self._truth.said_count = answer.readiness.present.burst_count
        if plan.has_small_bursts:
            for group, count in (("half", math.ceil(said_count / 2)), ("triple", 3 * said_count)):
                self._run_burst(group, max(1, count))
                self._remove(group)
        self._run_burst("reference", plan.reference_count)
        if not plan.is_prepared:
            return
        if answer.preparation is None:
            self._lab.say("the product has no preparation to apply")
            return
        self._roll_out(settings, answer.preparation)
        self._remove("reference")
        self._run_burst("prepared", plan.reference_count)

    def _record_quiet_minutes(self, seconds: int, settings: OperatorSettings) -> None:
        """Save what a real watcher and the metrics alone show, while objects arrive one at a time."""
        address = f"127.0.0.1:{free_ports(1)[0]}"
        start_sidecar(self._lab, self._parts.operator, address)
        wait_until("the watcher", lambda: bool(samples(f"http://{address}/metrics")), _MAX_WAIT_SECONDS)
        start, count = time.time(), seconds // _QUIET_GAP_SECONDS
        for number in range(count):
            time.sleep(inputs.SCRAPE_SECONDS)
            self._create("quiet", number)
            time.sleep(_QUIET_GAP_SECONDS - inputs.SCRAPE_SECONDS)
        self._measure("quiet", count)

        (self._folder / WATCHER).mkdir()
        for name in (sidecar.METRICS, sidecar.SETUP, sidecar.MEASUREMENTS, sidecar.LOG, sidecar.OBJECTS):
            response = httpx.get(f"http://{address}{sidecar.RECORDING}{name}", trust_env=False, timeout=60.0)
            (self._folder / WATCHER / name).write_bytes(response.raise_for_status().content)
        self._lab.plane.processes.stop("sidecar")

        quiet = Shift(seed=0, start=start, end=time.time(), settings=[(start, settings)], happenings=[])
        write_recording(quiet, self._inputs, self._folder / METRICS_ALONE)
        for name in ("operator.log.gz", "objects.jsonl.gz"):
            (self._folder / METRICS_ALONE / name).unlink()

    def _run_burst(self, group: str, count: int) -> None:
        wait_until("an idle operator", self._is_idle, _MAX_WAIT_SECONDS, _POLL_SECONDS)
        with ThreadPoolExecutor(_CREATING_THREADS) as pool:
            list(pool.map(partial(self._create, group), range(count)))
        self._measure(group, count)

    def _create(self, group: str, number: int) -> None:
        name, workers = f"{group}-{number}", self._platform.pod_count - 1
        if self._platform.kind == "RayJob":
            self._users.submit(Job(group, name, workers, _JOB_SECONDS, has_submitter=False))
        else:
            self._users.create("RayCluster", group, name, workers)

    def _measure(self, group: str, count: int) -> None:
        """Wait until all objects of a group have started, and save their true delays."""
        wait_until(f"the objects in {group}", partial(self._have_started, group), _MAX_WAIT_SECONDS, _POLL_SECONDS)
        time.sleep(1.0)  # for the recorder's watch
        turns: defaultdict[str, list[Turn]] = defaultdict(list)
        for request in list_requests(inputs.read_watches(self._inputs), inputs.read_log(self._inputs), time.time()):
            if request.category == "start" and request.subject.startswith(f"{self._platform.kind} {group}/"):
                turns[request.subject] += request.turns
        if len(turns) != count:
            self._truth.problems.append(f"only {len(turns)} of {count} starts in {group} were recorded")
        requests = [Request("start", subject, self._platform.pod_count, own) for subject, own in turns.items()]
        delays = tuple(round(request.delay_seconds, 3) for request in requests)
        starts = self._truth.groups[group] = Starts(delays, sum(request.is_late for request in requests))
        (self._folder / TRUTH).write_bytes(msgspec.json.encode(self._truth))
        self._lab.say(f"{group}: {starts.describe()}")

    def _have_started(self, group: str) -> bool:
        objects = self._lab.cluster.items(_make_path(self._platform.kind, group))
        if self._platform.kind == "RayCluster":
            return all(map(is_ready, objects))
        return all(job.get("status", {}).get("jobDeploymentStatus") in ("Running", "Complete") for job in objects)

    def _remove(self, group: str) -> None:
        """Delete a burst's objects, without waiting for the slow garbage collector."""
        cluster, jobs = self._lab.cluster, _make_path("RayJob", group)
        cluster.delete(jobs)
        wait_until("the RayJobs to go", lambda: not cluster.items(jobs, limit=1), _MAX_WAIT_SECONDS)
        cluster.delete(_make_path("RayCluster", group))
        cluster.delete(f"/api/v1/namespaces/{group}/pods", gracePeriodSeconds=0)
        cluster.delete(f"/api/v1/namespaces/{group}/services")
        time.sleep(_POLL_SECONDS)

    def _roll_out(self, settings: OperatorSettings, preparation: Advice) -> None:
        """Apply the values that the running release can set."""
        self._truth.prepared = apply_advice(settings, msgspec.structs.replace(preparation, upgrade=None))
        self._parts.roll_out(self._truth.prepared)

    def _is_idle(self) -> bool:
        """Whether the operator leads, and nothing waits in its queues."""
        metrics = samples(self._parts.operator.metrics)
        is_leading = any(value for _, value in metrics.get("controller_runtime_reconcile_total", ()))
        return is_leading and not any(value > 0 for _, value in metrics.get("workqueue_depth", ()))


def _make_path(kind: str, namespace: str) -> str:
    return f"/apis/ray.io/v1/namespaces/{namespace}/{PLURALS[kind]}"
