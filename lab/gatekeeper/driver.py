"""Runs quiet minutes, the preparation and a burst behind Gatekeeper, and writes the folder of a shift."""

import itertools
import math
import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

import msgspec

from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from fakes.processes import LabError
from lab.binaries import toolbox
from lab.cgroup import Container
from lab.gatekeeper.audit import AuditedControlPlane
from lab.gatekeeper.server import run_gatekeeper
from lab.laboratory import Laboratory, laboratory
from lab.pod_starts import vary_pod_starts
from lab.scenario import OperatorSettings
from lab.shift import inputs
from lab.shift.backlogs import apply_knobs, apply_recommendation
from lab.shift.driver import Shift
from lab.shift.infrastructure import Infrastructure
from lab.shift.monitoring import Monitoring
from lab.shift.plan import RESTART, Happening
from lab.shift.recurring.rounds import read_recommendation
from lab.shift.users import Users

TRIAL: Final = "trial.json"
BURST_NAMESPACE: Final = "burst"
_QUIET_NAMESPACE: Final = "quiet"
_WORKER_PODS: Final = 3
_POD_START_SECONDS: Final = (5, 15)
_QUIET_GAP_SECONDS: Final = 15
_HANDOVER_SECONDS: Final = 45.0
"""Enough for a new operator to take the lease, and for Prometheus to scrape it."""
_OBEY_SECONDS: Final = 120.0
_CREATING_THREADS: Final = 2
"""Gatekeeper also sees the RayClusters, so many threads would overload it without the operator."""
_POLL_SECONDS: Final = 2.0
_MAX_BURST_SECONDS: Final = 900.0
_SERVICE_ARGS: Final = ("--schedule-interval=1m",)
"""With the default of five minutes, the preparation would rest on the first seconds alone."""


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """What a trial does."""

    gatekeeper_cores: float | None  # its CPU limit
    fixed_workers: int | None  # of a baseline; None follows the advice
    cluster_count: int
    quiet_seconds: int
    after_seconds: int  # for which the advisor is still read when the burst is over
    source: str = "sidecar"  # whose advice is followed


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """What a finished trial adds to the record of its shift; times are Unix seconds."""

    plan: Plan
    burst_since: float
    burst_until: float  # when all RayClusters were ready
    gatekeeper_cpu_seconds: float  # during the burst


def run_trial(plan: Plan, folder: Path, say: Callable[[str], None]) -> None:
    """Run a plan, and write its folder.

    Raises:
        LabError: a part of the lab does not start, or the burst does not end.
    """
    settings = OperatorSettings(
        release="1.8.0",
        concurrency=plan.fixed_workers or 1,
        cpu_limit_cores=1.0 if plan.fixed_workers else CHART_CPU_LIMIT_CORES,
        args=("--use-kubernetes-proxy=true",),
    )
    tools = toolbox()
    with laboratory(tools, say, keep=folder / "lab", plane=AuditedControlPlane) as lab, ExitStack() as stack:
        Users(lab.cluster, (_QUIET_NAMESPACE, BURST_NAMESPACE)).add_namespaces()
        vary_pod_starts(lab, *_POD_START_SECONDS)
        parts = stack.enter_context(closing(Infrastructure(lab, settings)))
        gatekeeper = stack.enter_context(run_gatekeeper(lab, tools, plan.gatekeeper_cores))

        targets = {"operator": parts.operator.metrics, "container": lab.container_address()}
        recorder = inputs.InputRecorder(lab.cluster, targets, folder / "inputs")
        stack.callback(recorder.stop)
        inputs.record_webhooks(lab.cluster, folder / "inputs")
        (folder / "inputs" / inputs.LOG).hardlink_to(parts.operator.log)
        monitoring = Monitoring(lab, parts.operator, settings, folder / "live.jsonl", service_args=_SERVICE_ARGS)
        stack.callback(monitoring.stop)
        parts.on_rollout.append(monitoring.reconfigure)

        now = time.time()
        shift = Shift(seed=0, start=now, end=now, settings=[(now, settings)], happenings=[], problems=recorder.problems)
        stack.callback(shift.write, folder)
        trial = _Driver(lab, parts, shift, monitoring.service_url, plan.source).run(plan, gatekeeper)
    inputs.compress(folder / "inputs", parts.operator.log)
    shutil.rmtree(folder / "lab" / "etcd")
    (folder / TRIAL).write_bytes(msgspec.json.encode(trial))


class _Driver:
    """Plays the users, the kubelet of the operator, and an engineer who applies what the service recommends."""

    def __init__(self, lab: Laboratory, parts: Infrastructure, shift: Shift, service_url: str, source: str) -> None:
        self._lab = lab
        self._parts = parts
        self._shift = shift
        self._service_url = service_url
        self._source = source
        self._users = Users(lab.cluster)
        self._numbers = itertools.count()
        self._obey_at = math.inf

    @property
    def _settings(self) -> OperatorSettings:
        return self._shift.settings[-1][1]

    def run(self, plan: Plan, gatekeeper: Container) -> Trial:
        self._lab.say("the quiet minutes begin")
        for _ in range(plan.quiet_seconds // _QUIET_GAP_SECONDS):
            self._create(_QUIET_NAMESPACE)
            self._pass_time(_QUIET_GAP_SECONDS)
        if plan.fixed_workers is None:
            self._prepare()
            self._obey_at = time.time() + _OBEY_SECONDS

        self._lab.say("the burst begins")
        since, cpu_before = time.time(), _read_cpu_seconds(gatekeeper)
        self._run_burst(plan.cluster_count)
        until, cpu_seconds = time.time(), _read_cpu_seconds(gatekeeper) - cpu_before
        self._shift.happenings.append(Happening("burst", since, until, ("api-server-slow", "workers-saturated")))
        self._lab.say("all RayClusters are ready")
        self._pass_time(plan.after_seconds)
        return Trial(plan=plan, burst_since=since, burst_until=until, gatekeeper_cpu_seconds=cpu_seconds)

    def _prepare(self) -> None:
        """Roll out the preparation, or the recommendation if that goes first."""
        recommendation = read_recommendation(self._service_url, self._source)
        if preparation := recommendation.get("preparation"):
            self._roll_out(apply_knobs(self._settings, preparation))
        else:
            self._lab.say(f"there is no preparation; the state is {recommendation['state']}")
            self._roll_out(apply_recommendation(self._settings, recommendation))
        self._pass_time(_HANDOVER_SECONDS)

    def _run_burst(self, count: int) -> None:
        deadline = time.time() + _MAX_BURST_SECONDS
        with ThreadPoolExecutor(_CREATING_THREADS) as pool:
            creations = [pool.submit(self._create, BURST_NAMESPACE) for _ in range(count)]
            while not (all(creation.done() for creation in creations) and self._lab.cluster.all_ready()):
                if time.time() > deadline:
                    raise LabError(f"the burst did not end within {_MAX_BURST_SECONDS:.0f} s")
                self._pass_time(_POLL_SECONDS)
        for creation in creations:
            creation.result()

    def _create(self, namespace: str) -> None:
        self._users.create("RayCluster", namespace, f"cluster-{next(self._numbers)}", _WORKER_PODS)

    def _pass_time(self, seconds: float) -> None:
        end = time.time() + seconds
        while (now := time.time()) < end:
            time.sleep(min(_POLL_SECONDS, end - now))
            self._shift.end = time.time()
            self._lab.plane.processes.get("gatekeeper").check()
            if self._parts.restart_exited_operator():
                self._shift.happenings.append(Happening(RESTART, now, now))
            if now >= self._obey_at:
                self._obey_at += _OBEY_SECONDS
                recommendation = read_recommendation(self._service_url, self._source)
                self._roll_out(apply_recommendation(self._settings, recommendation))

    def _roll_out(self, settings: OperatorSettings) -> None:
        if settings != self._settings:
            self._lab.say(f"rollout of {settings.concurrency} workers and {settings.cpu_limit_cores} cores")
            self._parts.roll_out(settings)
            self._shift.settings.append((time.time(), settings))


def _read_cpu_seconds(container: Container) -> float:
    return next(value for name, _, value in container.samples() if name == "container_cpu_usage_seconds_total")
