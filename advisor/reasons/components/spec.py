"""What this program finds in the spec of a Ray object; sources/kubernetes/objects/spec_checks.py has the checks."""

from typing import Final

from advisor.knowledge.ray_errors import CHOOSE_AUTH_MODE
from advisor.model.reason import ReasonKind as Kind
from advisor.model.reason import SpecCheck
from advisor.reasons.component import Component, Pattern

_SHOW: Final = (
    "kubectl get {kind} {name} --namespace {namespace} --output yaml",
    "kubectl apply --dry-run=server -f FILE",
)


def _make_pattern(check: SpecCheck, meaning: str, fix: str) -> Pattern:
    return Pattern(Kind.INVALID_SPEC, on=f"spec {check}", meaning=meaning, fix=fix, commands=_SHOW)


COMPONENT: Final = Component(
    name="The spec",
    patterns={
        "ray-project/kuberay ray-operator/controllers/ray/utils/validation.go": (
            _make_pattern(SpecCheck.REJECTED, "KubeRay rejects its spec", "Correct what the message names."),
            Pattern(None, on=f"spec {SpecCheck.REMARK}", meaning="it holds nothing up now"),
            Pattern(None, on=f"spec {SpecCheck.SETTING}", meaning="it is only shown beside a symptom"),
        ),
        "ray-project/kuberay ray-operator/controllers/ray/rayjob_controller.go": (
            Pattern(
                None,
                on=f"spec {SpecCheck.NO_DELETION}",
                meaning="it holds no start up",
                explains={
                    Kind.OTHER: "KubeRay will not clean up after it: delete its RayCluster, and add a deletion rule "
                    "on jobDeploymentStatus."
                },
            ),
        ),
        "ray-project/kuberay ray-operator/controllers/ray/common/service.go": (
            _make_pattern(
                SpecCheck.SERVE_PORT,
                "KubeRay cannot create its Serve Service",
                "Add a port named serve, usually 8000, to the head's container.",
            ),
        ),
        "ray-project/kuberay ray-operator/controllers/ray/common/pod.go": (
            Pattern(None, on=f"spec {SpecCheck.PROBED_PORT}", meaning="KubeRay probes that port from 1.6 on"),
            Pattern(
                None,
                on=f"spec {SpecCheck.NO_AUTH_MODE}",
                meaning="the image or a volume may have a token",
                explains={Kind.CONTAINER_CRASHES: CHOOSE_AUTH_MODE},
            ),
        ),
        "ray-project/ray python/ray/dashboard/modules/job/job_manager.py": (
            _make_pattern(
                SpecCheck.ENTRYPOINT,
                "its entrypoint asks for more than any Ray node offers",
                "Lower what the entrypoint asks for, or give one group that much on each Pod. Waiting does not help.",
            ),
        ),
        "ray-project/ray python/ray/_private/services.py": (
            _make_pattern(
                SpecCheck.OBJECT_STORE,
                "Ray's object store does not fit into its container",
                "Lower object-store-memory in rayStartParams, or raise the container's memory limit.",
            ),
        ),
        "ray-project/ray python/ray/autoscaler/_private/kuberay/autoscaling_config.py": (
            _make_pattern(
                SpecCheck.NO_CPU,
                "Ray's autoscaler cannot start without each group's CPUs",
                "Set a CPU limit on that group's Ray container, or num-cpus in its rayStartParams.",
            ),
        ),
    },
)
