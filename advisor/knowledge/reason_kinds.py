"""What each kind of reason means, what fixes it, and the command that shows more."""

import shlex
from collections.abc import Mapping
from string import Formatter
from types import MappingProxyType
from typing import Final, NamedTuple

from advisor.model.finding import FindingCode
from advisor.model.reason import ReasonKind as Kind


class ReasonPage(NamedTuple):
    """One kind of reason.

    ``finding`` is reported if the reason blocks Ray objects. The next step is the first of ``commands`` whose
    values are all known. A vague reason does not outrank a cause that the figures prove.
    """

    finding: FindingCode
    meaning: str
    fix: str
    commands: tuple[str, ...] = ()
    is_vague: bool = False


_FAILS, _WAITS = FindingCode.ERROR_RETRIES, FindingCode.BOTTLENECK_ELSEWHERE
_LOG = "kubectl logs {pod} --namespace {namespace} --container {container} --tail 50"
_LAST_LOGS = (
    "kubectl logs {pod} --namespace {namespace} --container {restarted_container} --previous",
    "kubectl logs {restarted_pod} --namespace {namespace} --previous",
    _LOG,
)
_APPLY = "KubeRay does not replace a Pod when its template changes: delete the Pod, or submit the RayJob again."
_USUAL_COMMANDS = (
    "kubectl describe pod {pod} --namespace {namespace}",
    "kubectl describe {kind} {name} --namespace {namespace}",
    "kubectl get {listed} --all-namespaces",
    "kubectl get pods --all-namespaces --selector app.kubernetes.io/component=kuberay-operator",
)

OPERATOR_FAILURES: Final = frozenset(
    {
        Kind.RBAC_DENIED,
        Kind.CRD_MISSING,
        Kind.OPERATOR_PANIC,
        Kind.OPERATOR_CRASHES,
        Kind.LEASE_LOST,
        Kind.API_UNREACHABLE,
    }
)
"""Kinds that block the operator itself if it logs them outside of a reconcile."""

PAGES: Final[Mapping[Kind, ReasonPage]] = MappingProxyType(
    {
        Kind.RBAC_DENIED: ReasonPage(
            _FAILS,
            "the operator's service account lacks an RBAC rule",
            "Add the rule that the message names to the operator's role, or install the chart of the operator's own "
            "version, which has it.",
            ("kubectl auth can-i --list --as {user} --namespace {namespace}",),
        ),
        Kind.CRD_MISSING: ReasonPage(
            _FAILS,
            "a CustomResourceDefinition is missing or too old",
            "Apply the CRDs of the operator's version; `helm upgrade` does not update them.",
            ("kubectl api-resources --api-group ray.io",),
        ),
        Kind.OPERATOR_PANIC: ReasonPage(
            _FAILS,
            "the operator's code panics",
            "Look for the panic in KubeRay's issues, and upgrade to a release with the fix; until then change or "
            "delete the object that causes it.",
            _LAST_LOGS,
        ),
        Kind.OPERATOR_OOM_KILLED: ReasonPage(
            _FAILS,
            "it is killed for exceeding its memory limit",
            "Raise the operator's memory limit.",
        ),
        Kind.OPERATOR_CRASHES: ReasonPage(
            _FAILS,
            "its container exits",
            "Read the end of the last container's log: it says why.",
            _LAST_LOGS,
        ),
        Kind.LEASE_LOST: ReasonPage(
            _FAILS,
            "it loses its leader lease and exits",
            "Find out why it could not renew the lease in time: a slow or unreachable API server, or its CPU limit.",
            _LAST_LOGS,
        ),
        Kind.API_UNREACHABLE: ReasonPage(
            _FAILS,
            "requests do not reach the API server, or are not authenticated",
            "Check the API server's health, and the network policies and token of the operator's Pod.",
            ("kubectl get --raw '/readyz?verbose'",),
        ),
        Kind.QUOTA_EXCEEDED: ReasonPage(
            _FAILS,
            "a ResourceQuota refuses what the operator creates",
            "Raise the quota, free some of it, or change the resources in the Pod template as the message says.",
            ("kubectl describe resourcequota {quota} --namespace {namespace}",),
        ),
        Kind.ADMISSION_DENIED: ReasonPage(
            _FAILS,
            "an admission check refuses what the operator writes",
            "Change the object as the message demands, or exempt it from the check.",
            ("kubectl describe validatingadmissionpolicy {policy}",),
        ),
        Kind.WEBHOOK_UNREACHABLE: ReasonPage(
            _FAILS,
            "the API server's call to an admission webhook fails",
            "Bring the webhook's server back, or delete its configuration if it was uninstalled.",
            (
                "kubectl describe service {service} --namespace {service_namespace}",
                "kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations",
            ),
        ),
        Kind.INVALID_SPEC: ReasonPage(_FAILS, "the spec is invalid", "Correct the field that the message names."),
        Kind.DASHBOARD_UNREACHABLE: ReasonPage(
            _FAILS,
            "the operator cannot reach Ray's dashboard",
            "Check that the dashboard runs, and that network policies let the operator reach its port (8265).",
            ("kubectl get networkpolicies,pods --namespace {namespace} --output wide",),
        ),
        Kind.DASHBOARD_REJECTS: ReasonPage(
            _FAILS,
            "Ray's dashboard answers with an error",
            "Correct what the answer names. A 404 for Serve means that the image lacks ray[serve], or that its Ray "
            "does not fit this KubeRay.",
        ),
        Kind.SERVE_DEPLOY_FAILED: ReasonPage(
            _WAITS,
            "a Serve application fails to deploy",
            "Correct the application's code, import path or runtime environment as the message says.",
        ),
        Kind.QUEUED: ReasonPage(
            _WAITS,
            "suspended, or waiting for admission by Kueue or a scheduler",
            "Wait for the queue or raise its quota; without a queue, set spec.suspend to false or remove the gate.",
            ("kubectl describe workloads.kueue.x-k8s.io {workload} --namespace {namespace}",),
        ),
        Kind.UNSCHEDULABLE: ReasonPage(
            _WAITS,
            "no node fits a Pod",
            "Add nodes that fit, or change the requests, node selector or tolerations in the Pod template.",
        ),
        Kind.FINALIZER_STAYS: ReasonPage(
            _WAITS,
            "a finalizer delays the deletion",
            "Find out why the finalizer's controller does not finish; remove the finalizer by hand only if its "
            "clean-up is not needed.",
        ),
        Kind.CLUSTER_NOT_READY: ReasonPage(
            _WAITS,
            "not ready, and nothing says why",
            "Look at the Pods of its RayCluster and at their Events.",
            is_vague=True,
        ),
        Kind.IMAGE_PULL_FAILED: ReasonPage(
            _WAITS,
            "an image cannot be pulled",
            f"Correct the image; if it is right, add an imagePullSecret or let the node reach the registry. {_APPLY}",
        ),
        Kind.CONTAINER_CONFIG: ReasonPage(
            _WAITS,
            "a container cannot be started as it is configured",
            "Create the Secret, ConfigMap or service account that the message names, or correct the Pod template.",
        ),
        Kind.VOLUME_FAILED: ReasonPage(
            _WAITS,
            "a volume is missing or cannot be mounted",
            "Create the claim, Secret or ConfigMap that the message names, or check the volume's storage driver.",
        ),
        Kind.SANDBOX_FAILED: ReasonPage(
            _WAITS,
            "the node cannot set up a Pod's network or sandbox",
            "Check the node's network plugin, its free addresses and its container runtime.",
        ),
        Kind.CONTAINER_CRASHES: ReasonPage(
            _WAITS,
            "a container exits",
            "Read the end of the container's log, and correct the rayStartParams, the command or the image.",
            _LAST_LOGS,
        ),
        Kind.CONTAINER_OOM_KILLED: ReasonPage(
            _WAITS,
            "a container is killed for exceeding its memory limit",
            f"Raise the container's memory limit. {_APPLY}",
        ),
        Kind.PROBE_FAILS: ReasonPage(
            _WAITS,
            "a container runs, but its probe fails",
            "Read the container's log; if Ray is up, correct the probe, or add what it needs to the image.",
            ("kubectl logs {pod} --namespace {namespace} --all-containers --tail 50",),
        ),
        Kind.WAITS_FOR_HEAD: ReasonPage(
            _WAITS,
            "worker Pods cannot reach the head",
            "Check DNS, and that network policies let the workers reach the head's port 6379.",
            (_LOG,),
        ),
        Kind.EVICTED: ReasonPage(
            _WAITS,
            "a Pod was evicted from its node",
            "Request as much of the resource that the message names as the Pod uses, or give it a higher priority.",
        ),
        Kind.OTHER: ReasonPage(
            _FAILS, "an error is reported", "Remove the cause that the message names.", is_vague=True
        ),
    }
)


def format_command(kind: Kind, values: Mapping[str, str]) -> str:
    """Return the next step for a reason; each value is quoted, and none can become an option."""
    quoted = {name: shlex.quote(value) for name, value in values.items() if value and not value.startswith("-")}
    commands = [*PAGES[kind].commands, *_USUAL_COMMANDS]
    if "namespace" not in quoted:  # a paste without one was printed in the user's current namespace
        commands = [command.replace(" --namespace {namespace}", "") for command in commands]
    return next(command for command in commands if _get_fields(command) <= quoted.keys()).format_map(quoted)


def _get_fields(command: str) -> set[str]:
    return {field for _, field, _, _ in Formatter().parse(command) if field}
