"""Stages of kwok: a set time for each phase of a Pod's start, and Pods that fail or terminate slowly.

As with most kubelets, the sandbox is reported only after the image pull, whose start is in an Event.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import yaml

from fakes.processes import wait_until
from lab.laboratory import Laboratory

SANDBOX_SECONDS: Final = 2
PULL_SECONDS: Final = 60
READY_SECONDS: Final = 2
"""From the container's start until the Pod is ready."""
BROKEN_IMAGE: Final = "rayproject/ray:2.5O.0"
DRAINS: Final = "drains"
"""The annotation of a Pod that takes `DRAIN_SECONDS` to terminate."""
DRAIN_SECONDS: Final = 480
FORBIDDEN_SYSCTL: Final = {"securityContext": {"sysctls": [{"name": "net.core.somaxconn", "value": "4096"}]}}
UNHEALTHY_DEVICE: Final = {"tolerations": [{"key": "nvidia.com/gpu", "operator": "Exists"}]}
"""Like `FORBIDDEN_SYSCTL`, fields of a Pod that `reject_pods` rejects."""
_REJECTIONS: Final = (
    (".spec.securityContext.sysctls", "SysctlForbidden", 'forbidden sysctl: "net.core.somaxconn" not allowlisted'),
    (
        ".spec.tolerations",
        "UnexpectedAdmissionError",
        (
            "Allocate failed due to no healthy devices present; cannot allocate unhealthy devices nvidia.com/gpu, "
            "which is unexpected"
        ),
    ),
)

_RUNNING: Final = """
phase: Running
conditions: [{type: PodReadyToStartContainers, status: "True", lastTransitionTime: {{ Now | Quote }} }]
containerStatuses: [{name: ray, image: ray, ready: true, state: {running: {startedAt: {{ Now | Quote }} } } }]
"""
_READY: Final = 'conditions: [{type: Ready, status: "True", lastTransitionTime: {{ Now | Quote }} }]'
_BACK_OFF: Final = f"""
containerStatuses:
- name: ray
  image: {BROKEN_IMAGE}
  ready: false
  state: {{waiting: {{reason: ImagePullBackOff, message: 'Back-off pulling image "{BROKEN_IMAGE}"'}} }}
"""


def _make_stage(name: str, after: str, seconds: int, status: str, **more: Any) -> dict[str, Any]:
    """Return a stage that follows the one in the Pod's status message."""
    follows = {"operator": "In", "values": [after]} if after else {"operator": "DoesNotExist"}
    phase = {"key": ".status.phase", "operator": "In", "values": ["Pending", "Running"] if after else ["Pending"]}
    spec = {
        "resourceRef": {"apiGroup": "v1", "kind": "Pod"},
        "selector": {"matchExpressions": [phase, {"key": ".status.message", **follows}]},
        "delay": {"durationMilliseconds": 1000 * seconds},
        "next": {"statusTemplate": f"message: {name}\n{status}", **more},
    }
    return {"apiVersion": "kwok.x-k8s.io/v1alpha1", "kind": "Stage", "metadata": {"name": name}, "spec": spec}


@contextmanager
def pod_starts(lab: Laboratory) -> Iterator[None]:
    """Slow down the start of new Pods inside the block."""
    stages = (
        _make_stage(
            "pulling", "", SANDBOX_SECONDS, "", event={"type": "Normal", "reason": "Pulling", "message": "ray"}
        ),
        _make_stage("running", "pulling", PULL_SECONDS, _RUNNING),
        _make_stage("ready", "running", READY_SECONDS, _READY),
    )
    path = lab.folder / "slow-stages.yaml"
    path.write_text(yaml.safe_dump_all(stages), encoding="utf-8")
    usual = lab.plane.processes.get("kwok").command
    _restart_kwok(lab, [path if str(word).endswith("pod-ready.yaml") else word for word in usual])
    try:
        # Wait for kwok, or its startup time would count towards the first phase.
        pods, spec = "/api/v1/namespaces/team-c/pods", {"containers": [{"name": "ray", "image": "ray"}]}
        lab.cluster.post(pods, {"metadata": {"name": "first"}, "spec": spec})
        wait_until("kwok", lambda: "message" in lab.cluster.get(f"{pods}/first")["status"], 60.0)
        yield
    finally:
        _restart_kwok(lab, usual)


def vary_pod_starts(lab: Laboratory, min_seconds: int, max_seconds: int) -> None:
    """From now on, let each Pod become ready after a random time in this range."""
    command = lab.plane.processes.get("kwok").command
    usual = next(word for word in command if str(word).endswith("pod-ready.yaml"))
    stage = yaml.safe_load(Path(usual).read_text(encoding="utf-8"))
    delay = {"durationMilliseconds": 1000 * min_seconds, "jitterDurationMilliseconds": 1000 * max_seconds}
    stage["spec"]["delay"] = delay
    path = lab.folder / "varied-stage.yaml"
    path.write_text(yaml.safe_dump(stage), encoding="utf-8")
    _restart_kwok(lab, [path if word == usual else word for word in command])


def keep_job_pods_running(lab: Laboratory) -> None:
    """From now on, leave the Pods of Jobs running, which kwok would end immediately."""
    command: list[str | Path] = []
    for word in lab.plane.processes.get("kwok").command:
        if str(word).endswith("pod-complete.yaml"):
            command.pop()  # its flag
        else:
            command.append(word)
    _restart_kwok(lab, command)


def fail_image_pulls(lab: Laboratory) -> None:
    """From now on, keep Pods with `BROKEN_IMAGE` pending, with the status that a kubelet gives them."""
    stage = _make_stage("back-off", "", 1, _BACK_OFF)
    has_image = {"key": ".spec.containers.[].image", "operator": "In", "values": [BROKEN_IMAGE]}
    is_kept = {"key": ".metadata.deletionTimestamp", "operator": "DoesNotExist"}
    # Of the stages that match, kwok takes one with a weight.
    stage["spec"].update(selector={"matchExpressions": [has_image, is_kept]}, weight=1)
    _add_stages(lab, stage)


def reject_pods(lab: Laboratory) -> None:
    """From now on, fail Pods with sysctls or tolerations, with the status and Event that a kubelet gives them."""
    stages = []
    for field, reason, message in _REJECTIONS:
        stage = _make_stage(reason.lower(), "", 1, "", event={"type": "Warning", "reason": reason, "message": message})
        status = {"phase": "Failed", "reason": reason, "message": f"Pod was rejected: {message}"}
        stage["spec"]["next"]["statusTemplate"] = yaml.safe_dump(status)
        stage["spec"]["selector"]["matchExpressions"].append({"key": field, "operator": "Exists"})
        stage["spec"]["weight"] = 1
        stages.append(stage)
    _add_stages(lab, *stages)


def let_pods_drain(lab: Laboratory) -> None:
    """From now on, let Pods with the annotation `DRAINS` terminate slowly."""
    stage = _make_stage("drain", "", DRAIN_SECONDS, "")
    keys = (".metadata.deletionTimestamp", f".metadata.annotations.{DRAINS}")
    selector = {"matchExpressions": [{"key": key, "operator": "Exists"} for key in keys]}
    stage["spec"].update(selector=selector, weight=1, next={"delete": True})
    _add_stages(lab, stage)


def _add_stages(lab: Laboratory, *stages: dict[str, Any]) -> None:
    path = lab.folder / f"{stages[0]['metadata']['name']}-stage.yaml"
    path.write_text(yaml.safe_dump_all(stages), encoding="utf-8")
    _restart_kwok(lab, [*lab.plane.processes.get("kwok").command, "--config", path])


def _restart_kwok(lab: Laboratory, command: Sequence[str | Path]) -> None:
    before = lab.plane.processes.get("kwok")
    before.stop()
    lab.plane.processes.start(replace(before, command=command))
