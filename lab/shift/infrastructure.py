"""What the platform's team runs: the operator with its Pod, and the way to the API server."""

import itertools
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any, Final

from lab.admission import limit_admission
from lab.binaries import KUBERAY_RELEASES
from lab.control_plane import OPERATOR_NAMESPACE
from lab.laboratory import Laboratory
from lab.scenario import Dashboard, Faults, OperatorSettings, PriorityLevel, Rule, Webhook
from lab.shift.users import format_now

RELEASES: Final = [release for release in KUBERAY_RELEASES if release >= "1.5"]
"""Older ones have no flags for QPS and burst."""
OPERATOR_LABEL: Final = ("app.kubernetes.io/name", "kuberay-operator")
WRITES: Final = ("POST", "PUT", "PATCH", "DELETE")
_CONTAINER: Final = "kuberay-operator"
_CREATING: Final = {"waiting": {"reason": "ContainerCreating"}}
_PODS: Final = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods"
_ADMISSION: Final = "/apis/admissionregistration.k8s.io/v1"
_WEBHOOKS: Final = f"{_ADMISSION}/mutatingwebhookconfigurations"
_NEW_PODS: Final = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
_LEASES: Final = Rule(path="/leases", delay_ms=8.0)
"""No other fault reaches leader election, which has a priority level of its own in the API server."""
_FAILING_LEASES: Final = Rule(path="/leases", delay_ms=8.0, status=500)
_USUAL_RULES: Final = (
    Rule(methods=("GET",), delay_ms=4.0, jitter_ms=2.0),
    Rule(methods=("POST",), path="/pods$", delay_ms=40.0, jitter_ms=20.0),
    Rule(methods=WRITES, delay_ms=12.0, jitter_ms=6.0),
)
_DASHBOARD_MS: Final = 8.0
_DEPLOYMENTS: Final = {"main": {"name": "main", "status": "HEALTHY"}}
_SERVE: Final = {"applications": {"app": {"name": "app", "status": "RUNNING", "deployments": _DEPLOYMENTS}}}


class Infrastructure:
    """Starts the operator, and changes or breaks it and what it depends on.

    The operator's Pod is on no node of kwok, so its status is written here, as a kubelet would. If a rollout's Pod
    takes ``start_seconds`` to start, the caller has to call `start_pending_operator` regularly.
    """

    def __init__(self, lab: Laboratory, settings: OperatorSettings, start_seconds: float = 0.0) -> None:
        self._lab = lab
        self._start_seconds = start_seconds
        self._starts_at: float | None = None
        self._rules: list[Rule] = []
        self._leases = _LEASES
        self._hanging: Rule | None = None
        self._revisions = itertools.count()
        self._pod = ""
        self._restarts = 0
        self._cpu_limit_cores = settings.cpu_limit_cores
        self._state: dict[str, Any] = {}
        self._last_state: dict[str, Any] = {}
        # Bound but not listening: calls to the webhook are refused, and reach no other program.
        self._dead_socket = socket.socket()
        self._dead_socket.bind(("127.0.0.1", 0))
        self._admission = ExitStack()
        self.on_rollout: list[Callable[[OperatorSettings], None]] = []
        self._set_faults()
        self.operator = lab.start_operator(settings)
        self._create_pod(settings)

    def close(self) -> None:
        self._dead_socket.close()
        self._admission.close()

    def roll_out(self, settings: OperatorSettings) -> None:
        """Stop the operator and then replace its Pod, as its chart does; the new one waits for the old lease."""
        flags = {"--reconcile-concurrency": settings.concurrency, "--qps": settings.qps, "--burst": settings.burst}
        process = self.operator.process
        names = (str(word).partition("=")[0] for word in process.command)
        process.command = [
            f"{name}={flags[name]:g}" if name in flags else word
            for name, word in zip(names, process.command, strict=True)
        ]
        self._cpu_limit_cores = settings.cpu_limit_cores
        self.evict_operator()
        self._lab.container.limit_cpu(settings.cpu_limit_cores)
        self._create_pod(settings, is_pending=True)
        self._starts_at = time.monotonic() + self._start_seconds
        self.start_pending_operator()
        for listener in self.on_rollout:
            listener(settings)

    def start_pending_operator(self) -> None:
        """Start the process of a rollout's Pod if it is due. A timer cannot, since the process ends with its thread."""
        if self._starts_at is not None and time.monotonic() >= self._starts_at:
            self._starts_at = None
            self.revive_operator()

    def limit_cpu(self, cores: float | None) -> None:
        """Resize the running Pod in place, as a vertical autoscaler does."""
        self._cpu_limit_cores = cores
        container = {"name": _CONTAINER, "resources": self._format_resources()}
        self._lab.cluster.patch(f"{self._pod}/resize", {"spec": {"containers": [container]}})
        self._lab.container.limit_cpu(cores)
        self._write_status(self._state)

    def kill_operator(self) -> None:
        """Kill the operator, and show its container as out of memory and in back-off."""
        self._lab.plane.processes.do("operator", "kill")
        self._starts_at = None
        self._restarts += 1
        self._last_state = {"terminated": {"reason": "OOMKilled", "exitCode": 137, "finishedAt": format_now()}}
        message = f"back-off 5m0s restarting failed container={_CONTAINER}"
        self._write_status({"waiting": {"reason": "CrashLoopBackOff", "message": message}})

    def revive_operator(self) -> None:
        self.operator.process.start()
        self._write_status({"running": {"startedAt": format_now()}})

    def restart_exited_operator(self) -> bool:
        """Start the operator again if it has exited by itself, as a kubelet does; return whether it had."""
        running = self.operator.process.running
        if running is None or (exit_code := running.poll()) is None:
            return False
        self._restarts += 1
        self._last_state = {"terminated": {"reason": "Error", "exitCode": exit_code, "finishedAt": format_now()}}
        self.revive_operator()
        return True

    def fail_leases(self, *, is_failing: bool) -> None:
        """Answer each request for the operator's lease with 500, or end that."""
        self._leases = _FAILING_LEASES if is_failing else _LEASES
        self._set_faults()

    def evict_operator(self) -> None:
        """Stop the operator and remove its Pod, until `roll_out`."""
        self.operator.process.stop()
        self._starts_at = None
        self._lab.cluster.delete(self._pod, gracePeriodSeconds=0)

    def add_rule(self, rule: Rule) -> None:
        self._rules.append(rule)
        self._set_faults()

    def remove_rule(self, rule: Rule) -> None:
        self._rules.remove(rule)
        self._set_faults()

    def hang_dashboards(self, rule: Rule | None) -> None:
        """Delay the dashboards that the rule matches; None ends it."""
        self._hanging = rule
        self._set_faults()

    def add_dead_webhook(self) -> None:
        """Register a webhook for new Ray Pods whose server is down."""
        webhook = {
            "name": "mutate.policy.example.com",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": {"url": f"https://127.0.0.1:{self._dead_socket.getsockname()[1]}/mutate"},
            "objectSelector": {"matchExpressions": [{"key": "ray.io/cluster", "operator": "Exists"}]},
            "rules": [_NEW_PODS],
        }
        self._lab.cluster.post(_WEBHOOKS, {"metadata": {"name": "policy"}, "webhooks": [webhook]})

    def remove_dead_webhook(self) -> None:
        self._lab.cluster.delete(f"{_WEBHOOKS}/policy")

    def limit_admission(self, webhook: Webhook, level: PriorityLevel | None) -> None:
        """Put a real webhook for new Pods into effect, and perhaps a real priority level."""
        self._admission.enter_context(limit_admission(self._lab.cluster, webhook, level))

    def free_admission(self) -> None:
        self._admission.close()

    def add_refusing_policy(self) -> None:
        """Require a label of every new Pod that no team sets."""
        check = {"expression": "'cost-center' in object.metadata.labels", "message": "Pods need the label cost-center"}
        specs = {
            "validatingadmissionpolicies": {"matchConstraints": {"resourceRules": [_NEW_PODS]}, "validations": [check]},
            "validatingadmissionpolicybindings": {"policyName": "labels", "validationActions": ["Deny"]},
        }
        for plural, spec in specs.items():
            body = {"metadata": {"name": "labels"}, "spec": spec}
            self._lab.cluster.post(f"{_ADMISSION}/{plural}", body, may_exist=True)

    def remove_refusing_policy(self) -> None:
        self._lab.cluster.delete(f"{_ADMISSION}/validatingadmissionpolicybindings/labels")

    def _set_faults(self) -> None:
        dashboard = Dashboard(
            delay_ms=_DASHBOARD_MS, serve_applications=_SERVE, hanging=self._hanging, answers_for_pods=True
        )
        self._lab.plane.set_faults(Faults(rules=(self._leases, *self._rules, *_USUAL_RULES), dashboard=dashboard))

    def _create_pod(self, settings: OperatorSettings, *, is_pending: bool = False) -> None:
        name = f"kuberay-operator-{next(self._revisions)}"
        image = f"quay.io/kuberay/operator:v{settings.release}"
        container = {
            "name": _CONTAINER,
            "image": image,
            "command": ["/manager"],
            "args": list_args(settings),
            "resources": self._format_resources(),
        }
        metadata = {"name": name, "labels": dict([OPERATOR_LABEL])}
        self._lab.cluster.post(_PODS, {"metadata": metadata, "spec": {"containers": [container], "nodeName": "system"}})
        self._pod, self._restarts, self._last_state = f"{_PODS}/{name}", 0, {}
        self._write_status(_CREATING if is_pending else {"running": {"startedAt": format_now()}})

    def _format_resources(self) -> dict[str, dict[str, str]]:
        # A resize may not change the Pod's class of service, so the request stays below every limit.
        cores = self._cpu_limit_cores
        return {"requests": {"cpu": "10m"}, "limits": {} if cores is None else {"cpu": f"{1000 * cores:.0f}m"}}

    def _write_status(self, state: dict[str, Any]) -> None:
        self._state = state
        is_ready = "running" in state
        container = {
            "name": _CONTAINER,
            "image": "quay.io/kuberay/operator",
            "imageID": "",
            "ready": is_ready,
            "restartCount": self._restarts,
            "state": state,
            "lastState": self._last_state,
            "resources": self._format_resources(),
        }
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": format_now()}
        phase = "Pending" if state == _CREATING else "Running"
        status = {"phase": phase, "conditions": [ready], "containerStatuses": [container]}
        self._lab.cluster.patch(f"{self._pod}/status", {"status": status})


def list_args(settings: OperatorSettings) -> list[str]:
    """Return the operator's flags that a user states to the service."""
    limits = (f"--qps={settings.qps:g}", f"--burst={settings.burst}") if settings.release in RELEASES else ()
    return [f"--reconcile-concurrency={settings.concurrency}", *limits, *settings.args]
