"""Runs a drawn shift in the lab in real time, and writes its folder."""

import heapq
import shutil
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Final

import msgspec

from fakes.processes import LabError, wait_until
from lab.binaries import toolbox
from lab.control_plane import ControlPlane
from lab.laboratory import Laboratory, laboratory
from lab.pod_starts import fail_image_pulls, keep_job_pods_running, let_pods_drain, reject_pods, vary_pod_starts
from lab.scenario import OperatorSettings
from lab.shift import inputs
from lab.shift.infrastructure import Infrastructure
from lab.shift.monitoring import Monitoring
from lab.shift.ordinary_life import add_finished_jobs, add_standing_objects
from lab.shift.plan import RESTART, Happening, Plan, Platform, Step, Stock
from lab.shift.submitters import Submitters
from lab.shift.users import Users

_POD_START_SECONDS: Final = (10, 70)
_CACHED_POD_START_SECONDS: Final = (5, 20)
_SETTLE_SECONDS: Final = 20.0
_RESTART_SECONDS: Final = 10
"""How often the driver looks for an operator that has exited; a kubelet's first back-off is as long."""
_SHIFT: Final = "shift.json"


class Shift(msgspec.Struct):
    """What the driver did; all times are Unix seconds."""

    seed: int
    start: float
    end: float
    settings: list[tuple[float, OperatorSettings]]
    """The operator's settings from the start, and from each rollout on."""
    happenings: list[Happening]
    problems: list[str] = []
    """Steps that failed, and gaps in the inputs."""
    platform: str = ""
    story: str = ""
    operator_start_seconds: float = 0.0
    """How long the new Pod of each rollout took to start."""

    def write(self, folder: Path) -> None:
        (folder / _SHIFT).write_bytes(msgspec.json.format(msgspec.json.encode(self), indent=1) + b"\n")


def read_shift(folder: Path) -> Shift:
    """Read a shift; one that still runs ends now."""
    shift = msgspec.json.decode((folder / _SHIFT).read_bytes(), type=Shift)
    if (folder / "inputs" / inputs.WATCHES).exists():
        shift.end = min(shift.end, time.time())
    return shift


class PlatformControlPlane(ControlPlane):
    """A control plane with quotas, and with the EndpointSlices from which newer releases see a RayService ready."""

    controllers: Sequence[str] = (*ControlPlane.controllers, "endpointslice-controller", "resourcequota-controller")


def run_shift(plan: Plan, seed: int, folder: Path, say: Callable[[str], None], *, is_monitored: bool) -> None:
    """Run a plan; without monitoring only the inputs are recorded. Ctrl-C ends the shift early.

    Raises:
        LabError: a part of the lab does not start.
    """
    folder.mkdir(parents=True)
    with laboratory(toolbox(), say, keep=folder / "lab", plane=PlatformControlPlane) as lab, ExitStack() as stack:
        platform = _populate(lab, plan.settings, plan.stock)
        infrastructure, operator = platform.infrastructure, platform.infrastructure.operator
        stack.callback(infrastructure.close)
        targets = {"operator": operator.metrics, "container": lab.container_address()}
        recorder = inputs.InputRecorder(lab.cluster, targets, folder / "inputs")
        stack.callback(recorder.stop)
        submitters = Submitters(lab.cluster, lab.plane.proxy_address, recorder.problems)
        stack.callback(submitters.stop)
        (folder / "inputs" / inputs.LOG).hardlink_to(operator.log)
        if is_monitored:
            monitoring = Monitoring(lab, operator, plan.settings, folder / "live.jsonl")
            stack.callback(monitoring.stop)
            if plan.reads_active_workers:
                monitoring.start_reading_workers()
            infrastructure.on_rollout.append(monitoring.reconfigure)
            platform = platform._replace(service_url=monitoring.service_url)
        time.sleep(_SETTLE_SECONDS)
        shift = _begin(plan, seed, recorder.problems)
        shift.write(folder)
        infrastructure.on_rollout.append(partial(_note_rollout, shift, folder))
        say(f"the shift has begun, and takes {plan.seconds / 60:g} minutes")
        try:
            _take_steps(plan, platform, shift)
        except KeyboardInterrupt:
            shift.end = time.time()
        shift.write(folder)
    inputs.compress(folder / "inputs", operator.log)
    shutil.rmtree(folder / "lab" / "etcd")


def _populate(lab: Laboratory, settings: OperatorSettings, stock: Stock) -> Platform:
    """Bring the platform into the state of a usual morning."""
    users = Users(lab.cluster, stock.teams)
    users.add_namespaces()
    lab.plane.serve_ray_kinds(settings.release)
    add_finished_jobs(users, stock)
    keep_job_pods_running(lab)
    infrastructure = Infrastructure(lab, settings, stock.operator_start_seconds)
    add_standing_objects(users, stock)
    time.sleep(_SETTLE_SECONDS)
    wait_until("the standing clusters", lab.cluster.all_ready, 400.0, pause=2.0)
    start_seconds = _CACHED_POD_START_SECONDS if stock.has_cached_images else _POD_START_SECONDS
    vary_pod_starts(lab, *start_seconds)
    fail_image_pulls(lab)
    reject_pods(lab)
    let_pods_drain(lab)
    return Platform(users, infrastructure)


def _begin(plan: Plan, seed: int, problems: list[str]) -> Shift:
    start = time.time()
    happenings = [
        msgspec.structs.replace(happening, since=start + happening.since, until=start + happening.until)
        for happening in sorted(plan.happenings, key=lambda happening: happening.since)
    ]
    return Shift(
        seed=seed,
        start=start,
        end=start + plan.seconds,
        settings=[(start, plan.settings)],
        happenings=happenings,
        problems=problems,
        platform=plan.stock.describe(),
        story=plan.story,
        operator_start_seconds=plan.stock.operator_start_seconds,
    )


def _note_rollout(shift: Shift, folder: Path, settings: OperatorSettings) -> None:
    shift.settings.append((time.time(), settings))
    shift.write(folder)


def _restart_exited_operator(shift: Shift, platform: Platform) -> None:
    if platform.infrastructure.restart_exited_operator():
        shift.happenings.append(Happening(RESTART, now := time.time(), now))


def _start_pending_operator(platform: Platform) -> None:
    platform.infrastructure.start_pending_operator()


def _take_steps(plan: Plan, platform: Platform, shift: Shift) -> None:
    restart = partial(_restart_exited_operator, shift)
    restarts = (Step(seconds, restart) for seconds in range(0, round(plan.seconds), _RESTART_SECONDS))
    starts = (Step(seconds, _start_pending_operator) for seconds in range(round(plan.seconds)))
    for step in heapq.merge(plan.steps, restarts, starts, key=attrgetter("seconds")):
        if step.seconds >= plan.seconds:
            break
        time.sleep(max(0.0, shift.start + step.seconds - time.time()))
        try:
            step.action(platform)
        except LabError as error:
            shift.problems.append(f"the step at {step.seconds:.0f} s failed: {error}")
    time.sleep(max(0.0, shift.end - time.time()))
