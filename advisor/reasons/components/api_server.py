"""What the API server answers when it refuses a write; every other component quotes it."""

from collections.abc import Iterator
from functools import partial
from typing import Final

from advisor.knowledge.logs import CONFLICT_TEXT, QUOTA_CONFLICT
from advisor.model.finding import FindingCode
from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import OTHER_SENDER, Component, KindPage, Pattern, Stage, Wording
from advisor.reasons.components import webhooks

_BINDING: Final = r"(?: with binding '(?P<binding>[^']+)')?"
_MUTATING_POLICY: Final = rf"""\bpolicy ['"](?P<policy>[^'"\s]+)['"]{_BINDING}"""
_VALIDATING_POLICY: Final = rf"ValidatingAdmissionPolicy '(?P<policy>[^']+)'{_BINDING}"
_FAILS: Final = FindingCode.ERROR_RETRIES
CREATE_ACCOUNT: Final = "Create the service account that the message names, or correct the Pod template."
_KINDS: Final = {
    Kind.QUOTA_EXCEEDED: KindPage(
        "a ResourceQuota refuses what the operator creates",
        "Raise the quota, free some of it, or change the resources in the Pod template as the message says.",
        Stage.REQUEST,
        Owner.WORKLOAD,
        commands=("kubectl describe resourcequota {quota} --namespace {namespace}",),
        places={OTHER_SENDER: Wording("a ResourceQuota refuses {request}")},
        finding=_FAILS,
    ),
    Kind.ADMISSION_DENIED: KindPage(
        "an admission check refuses what the operator writes",
        "Change the object as the message demands, or exempt it from the check.",
        Stage.REQUEST,
        Owner.WORKLOAD,
        commands=("kubectl describe validatingadmissionpolicy {policy}",),
        places={OTHER_SENDER: Wording("an admission check refuses {request}")},
        finding=_FAILS,
    ),
    Kind.WEBHOOK_UNREACHABLE: KindPage(
        webhooks.CALL_FAILS,
        webhooks.CHECK_WEBHOOK,
        Stage.REQUEST,
        Owner.PLATFORM,
        commands=(
            "kubectl describe service {service} --namespace {service_namespace}",
            "kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations",
        ),
        finding=_FAILS,
    ),
    Kind.INVALID_SPEC: KindPage(
        "the spec is invalid",
        "Correct the field that the message names.",
        Stage.REQUEST,
        Owner.WORKLOAD,
        finding=_FAILS,
    ),
    Kind.FINALIZER_STAYS: KindPage(
        "a finalizer delays the deletion",
        "Find out why the finalizer's controller does not finish; remove the finalizer by hand only if its "
        "clean-up is not needed.",
        Stage.DELETION,
        Owner.PLATFORM,
        is_consequence=True,
        is_logged_as_info=True,
    ),
    Kind.OTHER: KindPage(
        "an error of no known kind is reported",
        "The message was not understood, so no fix is known; the command shows what else is stated.",
        Stage.UNKNOWN,
        Owner.PLATFORM,
        finding=_FAILS,
        is_logged_as_info=True,
    ),
}


def _list_setup_faults(kind: str, policy: str) -> Iterator[Pattern]:
    """Yield the refusals of a policy that cannot be applied at all, so that no change of the object helps."""
    refusal = rf"{policy} denied request: failed to configure "
    make = partial(Pattern, Kind.ADMISSION_DENIED, detail=4, owner=Owner.PLATFORM)
    yield make(
        f"{refusal}binding: no params found",
        meaning=f"a {kind} lacks the object with its parameters",
        fix="Create the object that the binding's paramRef selects, or correct paramRef. If that has no namespace, "
        "each namespace needs its own such object.",
        commands=(f"kubectl describe {kind.lower()}binding {{binding}}",),
    )
    yield make(
        f"{refusal}(?:policy|binding)",
        meaning=f"a {kind} or its binding cannot be set up, so it refuses all that it matches",
        fix="Correct what the message names in the policy or its binding, such as paramKind or paramRef.",
        commands=(f"kubectl describe {kind.lower()} {{policy}}",),
    )


_PATTERNS: Final = {
    "kubernetes/apiserver pkg/registry/generic/registry, pkg/storage": (
        Pattern(
            Kind.OTHER,
            QUOTA_CONFLICT,
            stage=Stage.REQUEST,
            detail=4,
            meaning="creations fail because the API server's updates of a ResourceQuota conflict",
            fix="Create fewer Pods at the same time under that quota, or remove it if it is not needed. It is not used "
            "up, so raising it does not help, and more reconcile workers make conflicts likelier.",
            commands=("kubectl get resourcequotas --namespace {namespace}",),
        ),
        Pattern(None, CONFLICT_TEXT, meaning="a write met a newer version and is retried"),
        Pattern(None, r"StorageError: invalid object, Code: 4", meaning="the object was deleted"),
    ),
    "kubernetes/apiserver pkg/admission/plugin/resourcequota/controller.go": (
        Pattern(
            Kind.QUOTA_EXCEEDED,
            r"(?:exceeded|failed|status unknown for) quota: (?P<quota>[^\s,:]+)"
            r"|insufficient quota to (?:consume|match)",
            detail=5,
        ),
    ),
    "kubernetes/apiserver pkg/admission/plugin/{webhook,policy}": (
        *webhooks.list_patterns(),
        Pattern(Kind.WEBHOOK_UNREACHABLE, r"conversion webhook for .* failed", detail=4),
        Pattern(Kind.ADMISSION_DENIED, r'admission webhook "(?P<webhook>[^"]+)" denied the request', detail=4),
        *_list_setup_faults("ValidatingAdmissionPolicy", _VALIDATING_POLICY),
        *_list_setup_faults("MutatingAdmissionPolicy", _MUTATING_POLICY),
        Pattern(Kind.ADMISSION_DENIED, _VALIDATING_POLICY, detail=4),
        Pattern(
            Kind.ADMISSION_DENIED,
            f"{_MUTATING_POLICY} denied request",
            detail=4,
            meaning="a MutatingAdmissionPolicy fails on what the operator writes",
            fix="If the message is about one of the policy's expressions, correct that, or give the object the field "
            "that it reads.",
            commands=("kubectl describe mutatingadmissionpolicy {policy}",),
            places={OTHER_SENDER: Wording("a MutatingAdmissionPolicy fails on {request}")},
        ),
    ),
    "kubernetes/apiserver pkg/endpoints/handlers/responsewriters/errors.go": (
        # The operator's own pattern matches further left.
        Pattern(
            Kind.OTHER,
            r'(?<=User ")(?P<user>[^"]+)" cannot \w+ ',
            stage=Stage.REQUEST,
            meaning="the API server refuses a request of {user}",
            fix="Give that user the rule that the message names; by its name it is not KubeRay's operator.",
            commands=("kubectl auth can-i --list --as {user} --namespace {namespace}",),
        ),
    ),
    "kubernetes/kubernetes plugin/pkg/admission/serviceaccount": (
        Pattern(Kind.CONTAINER_CONFIG, r"error looking up service account", usual_seconds=10.0, fix=CREATE_ACCOUNT),
    ),
    "kubernetes/apiserver pkg/admission/plugin/namespace/lifecycle": (
        Pattern(
            Kind.FINALIZER_STAYS, r"redis-cleanup.*because it is being terminated", usual_seconds=300.0, is_symptom=True
        ),
        Pattern(
            Kind.ADMISSION_DENIED,
            r"because it is being terminated",
            usual_seconds=300.0,
            is_symptom=True,
            meaning="its namespace is being deleted",
            fix="Nothing can be created in that namespace; its conditions say what the deletion waits for.",
        ),
    ),
    # Pod security, LimitRange, PriorityClass, OpenShift's security context constraints.
    "kubernetes/apiserver pkg/admission/errors.go; kubernetes/apimachinery pkg/api/errors": (
        Pattern(
            Kind.ADMISSION_DENIED,
            r"is forbidden: (?!.*(?:attempting to grant RBAC|cannot set (?:blockOwner|an ownerRef)))"
            r"|violates PodSecurity ",
            detail=2,
        ),
        Pattern(
            Kind.INVALID_SPEC,
            r'CustomResourceDefinition\S* "ray\w+\.ray\.io" is invalid: metadata\.annotations: Too long',
            meaning="KubeRay's CRDs are too large for a client-side apply",
            fix="Use `kubectl apply --server-side` or `kubectl create`; in Argo CD, set ServerSideApply=true.",
        ),
        Pattern(
            Kind.INVALID_SPEC,
            r'(?:strict decoding error|ValidationError\(Ray\S+): unknown field "(?P<field>[^"]+)"',
            meaning="the installed CRD has no field {field}",
            fix="Correct its name or indentation. If it is right, apply newer CRDs; `helm upgrade` does not.",
        ),
        Pattern(
            Kind.INVALID_SPEC,
            r"\bis invalid: \[?(?:metadata\.(?:name|generateName)|[\w.]+\.labels|spec\.selector): "
            r"Invalid value: \S+: must be no more than \d+ (?:characters|bytes)",
            meaning="a name or a label is too long",
            fix="If that value is in your manifest, shorten it. Otherwise it was built from the name of your object or "
            "of its worker group, so create the object again with a shorter name.",
        ),
        Pattern(
            Kind.INVALID_SPEC,
            r"\bis invalid\b|cannot be handled as a \w+: (?!strict)|strict decoding error|error validating data: [V\[]",
        ),
    ),
    "kubernetes/kubernetes pkg/controller/namespace/deletion, pkg/printers/internalversion": (
        Pattern(Kind.FINALIZER_STAYS, r"has finalizers remaining: ", detail=2),
        Pattern(Kind.FINALIZER_STAYS, on="finalizer .*|status Terminating", usual_seconds=300.0, is_symptom=True),
    ),
    "kubernetes/cli-runtime pkg/resource/{builder,mapper}.go": (
        Pattern(
            Kind.CRD_MISSING,
            r"(?:resource mapping not found|unable to recognize).*no matches for kind \"Ray"
            r"|doesn't have a resource type \"ray",
            stops_operator=False,
            meaning="the cluster has no CRD for a Ray object that kubectl or Helm names",
            fix="Check that KubeRay is installed in this cluster, with its CRDs, and that it serves the manifest's "
            "apiVersion.",
        ),
    ),
    "kubernetes/client-go discovery/cached/memory, tools/portforward; kubernetes/kubectl pkg/cmd/util/helpers.go": (
        Pattern(
            Kind.OTHER,
            r"couldn't get current server API group list|The connection to the server \S+ was refused"
            r"|Unable to connect to the server: ",
            stage=Stage.REQUEST,
            meaning="a client such as kubectl cannot use the API server",
            fix="Check that client's context and credentials, and its way to the server.",
            commands=("kubectl config get-contexts",),
        ),
        Pattern(
            Kind.OTHER,
            r"error forwarding port (?P<port>\d+) to pod .*connection refused",
            stage=Stage.REQUEST,
            meaning="a port-forward finds nothing that listens on the Pod's port {port}",
            fix="Read the Pod's log. Ray's dashboard needs ray[default] in the image, and Serve an application.",
        ),
    ),
    "helm/helm pkg/action/{validate,install}.go": (
        Pattern(
            Kind.OTHER,
            r"(?:rendered manifests contain .*)?exists and cannot be imported into the current release",
            stage=Stage.REQUEST,
            meaning="Helm finds an object of the chart that belongs to another installation",
            fix="Upgrade or uninstall that installation; a second operator needs its own names.",
            commands=("kubectl get secrets --all-namespaces --selector owner=helm",),
        ),
    ),
}
COMPONENT: Final = Component("API server", _PATTERNS, _KINDS)
