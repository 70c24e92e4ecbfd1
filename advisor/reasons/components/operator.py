"""What KubeRay's operator states about itself and its requests, for every kind of Ray object."""

import re
from dataclasses import replace
from functools import partial
from typing import Final

from advisor.knowledge.logs import (
    ALREADY_EXISTS_TEXT,
    CONTROL_FLOW_ERRORS,
    DISCOVERY_QUERY,
    LEADER_LOST_TEXT,
    LIMITER_REFUSAL_PATTERN,
)
from advisor.knowledge.ray_errors import CHECK_CLUSTER_DOMAIN
from advisor.model.finding import FindingCode
from advisor.model.reason import OPERATOR_ENVIRONMENT, Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import ONLY_IF_PASTED, WITH_ADDRESS, Component, KindPage, Pattern, Stage, Wording
from advisor.reasons.components import standard_errors
from advisor.reasons.components.kubelet import LAST_LOGS

REPORTERS: Final = r"ray|networkpolicy-controller"
CANCELED: Final = "an API request was canceled, which is usual while an operator is shutting down"
"""A caller that gives up causes the same error; sources/pastes/cancellations.py tells the two apart."""
DISCOVERY: Final = "the discovery of APIs only delays the start, unless a probe ends the operator meanwhile"
"""That holds only if it does not repeat, which sources/pastes/log_errors.py checks."""
_OWN_USER: Final = r'User "(?!system:node:|system:serviceaccount:kube-system:(?![^"]*ray))(?P<user>[^"]+)"'
_FAILS: Final = FindingCode.ERROR_RETRIES
UNREACHABLE: Final = (
    r"connection refused|connection reset|connection lost|no route to host|network is unreachable|no such host|"
    r"i/o timeout|TLS handshake timeout|deadline exceeded|Timeout exceeded|EOF|server misbehaving|connection timed out"
)
SERVER_FAILS: Final = (
    r"the server is currently unable to handle the request|etcdserver: (?:request timed out|leader changed)"
    r"|the server was unable to return a response in the time allotted"
)
_TOO_LATE: Final = (
    r"in the time allotted|etcdserver: request timed out|deadline exceeded|Timeout exceeded|message larger than max"
    r"|Timeout: request did not complete"
)
_make_api_failure: Final = partial(Pattern, Kind.API_UNREACHABLE, detail=2, usual_seconds=30.0)
_REFUSED: Final = rf'.*(?:User "[^"]+" cannot |no matches for kind|{LEADER_LOST_TEXT})'
"""An operator also panics on purpose, when it cannot start or go on."""
_LASTING: Final = ("mtls-not-ready", "no-head-yet", "head-pod-ended", "head-container-ended")
"""Steps that are a fault if they last or repeat; `raycluster` has their patterns."""
_CONTROL_FLOW: Final = "|".join(error.pattern for error in CONTROL_FLOW_ERRORS if error.name not in _LASTING)
_SERVE_UPDATES: Final = frozenset({"UpdatedServeApplications", "SubmittedServeDeployment"})
_make_page: Final = partial(KindPage, owner=Owner.PLATFORM, finding=_FAILS, stops_operator=True)
_make_exit: Final = partial(
    Pattern,
    Kind.OPERATOR_CRASHES,
    on="log ",
    is_fallback=True,
    stage=Stage.PROCESS,
    detail=0,
    usual_seconds=ONLY_IF_PASTED,
)
_make_taken_name: Final = partial(
    Pattern,
    Kind.OTHER,
    detail=2,
    is_symptom=True,
    meaning="the Service {service} cannot be created, because the name is taken",
    fix="If this repeats, another Service has that name: delete it, or choose another name (headService in the spec "
    "sets the head's). A single failure only means that the operator's cache was behind.",
    commands=("kubectl get service {service} --namespace {namespace} --show-labels",),
    owner=Owner.WORKLOAD,
)
"""KubeRay looks for the head's Service by its labels, and creates it by its name."""
KILLS_BY_PROBE: Final = Pattern(
    Kind.PROBE_FAILS,
    stage=Stage.PROBE_KILL,
    meaning="the kubelet kills it again and again for a failed liveness or startup probe",
    fix="If the probe times out, raise the operator's CPU limit, or the probe's timeoutSeconds. Otherwise check the "
    "probe's port and path. The log only shows a clean shutdown.",
    commands=("kubectl describe pod {pod} --namespace {namespace}",),
)
KILLS_BY_SIGNAL: Final = replace(
    KILLS_BY_PROBE, meaning="it is stopped again and again by a signal, as the kubelet does for a failed probe"
)
"""No single statement matches these two. `operator_kills` finds them in all that the operator's Pod states."""
_KINDS: Final = {
    Kind.RBAC_DENIED: _make_page(
        "the operator's service account lacks an RBAC rule",
        "Add the rule that the message names to the operator's role. If its chart is older than its image, "
        "upgrade the chart first.",
        Stage.REQUEST,
        commands=("kubectl auth can-i --list --as {user} --namespace {namespace}",),
    ),
    Kind.CRD_MISSING: _make_page(
        "a CustomResourceDefinition is missing or too old",
        "Apply the CRDs of the operator's version; `helm upgrade` does not update them.",
        Stage.REQUEST,
        commands=("kubectl api-resources --api-group ray.io",),
    ),
    Kind.OPERATOR_PANIC: _make_page(
        "the operator's code panics",
        "Look for the panic in the operator's issues, and upgrade to a release with the fix; until then change or "
        "delete the object that causes it.",
        Stage.PROGRAM,
        commands=LAST_LOGS,
        is_logged_as_info=True,
    ),
    Kind.OPERATOR_OOM_KILLED: KindPage(
        "it is killed for exceeding its memory limit",
        "Raise the operator's memory limit.",
        Stage.MEMORY,
        Owner.PLATFORM,
        finding=_FAILS,
    ),
    Kind.OPERATOR_CRASHES: _make_page(
        "its container exits",
        "Read the end of the last container's log: it usually says why.",
        Stage.EXIT,
        commands=(*LAST_LOGS, "kubectl logs {pod} --namespace {namespace} --previous --all-containers --ignore-errors"),
        is_consequence=True,
    ),
    Kind.LEASE_LOST: _make_page(
        "it loses its leader lease and exits",
        "Find out why it could not renew the lease in time: a slow or unreachable API server, or its CPU limit.",
        Stage.PROCESS,
        commands=LAST_LOGS,
        is_logged_as_info=True,
    ),
    Kind.API_UNREACHABLE: _make_page(
        "requests to the API server fail",
        "Check the API server's health, and the network policies and token of the operator's Pod.",
        Stage.PROCESS,
        commands=("kubectl get --raw '/readyz?verbose'",),
        is_consequence=True,
    ),
    Kind.CLIENT_LIMITED: KindPage(
        "the operator's own rate limit (QPS) refuses a request, which would wait beyond its deadline",
        "Raise QPS and burst. If it is the renewal of the lease, the operator exits when that fails for long.",
        Stage.REQUEST,
        Owner.PLATFORM,
        commands=("kubectl get leases --all-namespaces",),
        finding=FindingCode.CLIENT_THROTTLED,
        is_logged_as_info=True,
    ),
    Kind.DASHBOARD_UNREACHABLE: KindPage(
        "the operator cannot reach Ray's dashboard",
        "Check that the dashboard runs, and that network policies let the operator reach its port (usually 8265).",
        Stage.CALL,
        Owner.PLATFORM,
        commands=("kubectl get networkpolicies,pods --namespace {namespace} --output wide",),
        finding=_FAILS,
        places={
            WITH_ADDRESS: Wording(
                fix="Check that the dashboard runs at {address}, and that network policies let the operator reach it."
            )
        },
        ended_by=frozenset({*_SERVE_UPDATES, "UpdatedServeTargetCapacity"}),
        is_consequence=True,
    ),
    Kind.DASHBOARD_REJECTS: KindPage(
        "Ray's dashboard answers with an error",
        "Correct what the answer names. A 404 for Serve means that the image lacks ray[serve], or that its Ray "
        "does not fit this KubeRay.",
        Stage.CALL,
        Owner.WORKLOAD,
        finding=_FAILS,
        places={"RayJob": Wording(fix="Correct what the answer names; the dashboard's log in the head Pod has more.")},
        ended_by=_SERVE_UPDATES,
    ),
}
_PATTERNS: Final = {
    "ray-project/kuberay ray-operator/controllers/ray/*_controller.go": (
        Pattern(None, f"(?i:{_CONTROL_FLOW})", meaning="KubeRay logs a normal step as an error"),
        Pattern(
            None,
            r"^(?:Read request instance not found|Ray\w+ resource not found|Update status not found)"
            r'|^(?!.*(?i:cluster ?selector)).*(?:\.ray\.io|\b[Pp]ods?|Job\.batch) "[^"]+" not found$',
            on="log ",
            meaning="the object was deleted, or is not in the cache yet",
        ),
        Pattern(
            None,
            on=r"event (?:(?:Created|Updated|Deleted|Finished)\w*|Started|SuspendedRayCronJob|BatchSchedulerCleanedUp"
            r"|MTLSPKIReady|MTLSCertificatesUpdated)",
            is_fallback=True,
            meaning="a step that has succeeded",
        ),
        Pattern(Kind.INVALID_SPEC, on=r"event (?:InvalidRay\w+|RayConfigError)|\w+ ValidationFailed", detail=2),
        Pattern(Kind.INVALID_SPEC, r"ValidationFailed|should have at least one container"),
        # A name that KubeRay has generated is nearly always that of the Service which it has just created.
        _make_taken_name(
            rf'\bservices "(?P<service>[a-z0-9-]+-(?:head-svc|serve-svc|headless[a-z-]*))" {ALREADY_EXISTS_TEXT}',
            usual_seconds=300.0,
            is_routine=True,
        ),
        _make_taken_name(rf'\bservices "(?P<service>[a-z0-9-]+)" {ALREADY_EXISTS_TEXT}', usual_seconds=30.0),
        # Its cache lags behind its own writes, or the job's submitter is still starting.
        Pattern(
            Kind.OTHER,
            rf"{ALREADY_EXISTS_TEXT}(?! and )|unable to find head|does not exist on the cluster|Found 0 head pods for",
            usual_seconds=300.0,
            is_symptom=True,
            is_routine=True,
        ),
    ),
    "kubernetes/client-go tools/{cache,record}, discovery": (
        Pattern(
            None,
            r"Server rejected event|Unable to write event|\bevents\S* (?:\S+ )?is forbidden",
            meaning="only an Event is lost",
        ),
        Pattern(
            None,
            r"too old resource version|watch (?:of \S+ )?ended with(?!.*(?:forbidden|Unauthorized))|very short watch",
            meaning="the watch is renewed",
        ),
        Pattern(None, r"couldn't get resource list for (?!ray\.io/)", meaning="it only concerns the discovery of APIs"),
        Pattern(
            None,
            rf"^(?:Throttling request took|Waited (?:for|before sending request)).*{re.escape(DISCOVERY_QUERY)}$",
            meaning=DISCOVERY,
            fix="to shorten its start, raise the burst of its client to 300, or use a newer release of it",
            explains={
                Kind.PROBE_FAILS: "Its log shows throttled discovery of the cluster's API groups, and it may answer "
                "no probe before that has ended. Give it a startup probe or a longer initialDelaySeconds; a newer "
                "release or fewer CRDs shorten the discovery."
            },
        ),
        Pattern(Kind.INVALID_SPEC, r"failed to list .*(?:cannot unmarshal|quantities must match)"),
    ),
    "kubernetes-sigs/controller-runtime pkg/internal/controller, pkg/manager/internal.go": (
        Pattern(None, r"after stop sequence was engaged", meaning="the operator is shutting down"),
        Pattern(None, r"context canceled(?:$|, falling back to slow path)", meaning=CANCELED),
        Pattern(
            None,
            r'^Warning: Reconciler returned both|^unknown field "\S*metadata\.creationTimestamp"',
            on="log ",
            meaning="a warning that stops nothing",
        ),
        # The API server drops a field that the CRD lacks, and only warns of it.
        Pattern(
            Kind.CRD_MISSING,
            r'^unknown field "(?P<field>(?:spec|status)\.[^"\s]+)"',
            on="log ",
            stops_operator=False,
            meaning="the API server drops the field {field}, as it does if the CRD is older than the operator",
        ),
        Pattern(Kind.OPERATOR_PANIC, rf"^(?:panic: (?!{_REFUSED})|fatal error: |Observed a panic)", on="log "),
    ),
    "kubernetes/apiserver pkg/endpoints/handlers/responsewriters; kubernetes/kubernetes pkg/registry/rbac": (
        # A reflector watches only after its list has succeeded, and lists again after each refusal. So it is no outage.
        Pattern(
            Kind.RBAC_DENIED,
            rf"{_OWN_USER} cannot watch |Failed to watch(?: \S+)?: unknown \(get ",
            stops_operator=False,
            slows_operator=True,
            meaning="the operator may not watch a kind of object, so it sees their changes up to a minute late",
            fix="Add the verb watch for that resource to the operator's RBAC role. If its chart is older than its "
            "image, upgrade the chart first.",
            commands=("kubectl auth can-i --list --as {user}", "kubectl get clusterroles,roles --all-namespaces"),
        ),
        Pattern(Kind.RBAC_DENIED, rf"{_OWN_USER} cannot \w+ ", detail=4),
        Pattern(
            Kind.RBAC_DENIED,
            r"attempting to grant RBAC permissions|you can't set finalizers on|cannot set an ownerRef on",
            detail=3,
        ),
    ),
    "kubernetes/apimachinery pkg/api/meta/errors.go; kubernetes-sigs/controller-runtime pkg/internal/source": (
        Pattern(
            Kind.CRD_MISSING,
            r'no matches for kind "(?P<missing>Route)"',
            detail=3,
            fix="Install the CRD for OpenShift's {missing}, or have KubeRay create an Ingress instead: set "
            f"USE_INGRESS_ON_OPENSHIFT=true in {OPERATOR_ENVIRONMENT}.",
            commands=("kubectl get customresourcedefinitions",),
        ),
        Pattern(
            Kind.CRD_MISSING,
            r'no matches for kind "(?P<missing>PodGroup|Gateway|HTTPRoute|Certificate|Issuer)"',
            detail=3,
            fix="Install the component that has the CRD for {missing}. Turn off the operator's use of it only if no "
            "Ray object needs it: without a batch scheduler, for example, no RayCluster is scheduled as a gang.",
            commands=("kubectl get customresourcedefinitions",),
        ),
        Pattern(
            Kind.CRD_MISSING,
            r"no matches for (?:kind|ray\.io|\S+, Resource=)|if kind is a CRD, it should be installed"
            r"|(?:[Ff]ailed to list|API group resources|(?:APIs:|list for) ray\.io).*could not find the requested"
            r"|could not find the requested resource \(\w+ \w+\.ray\.io",
            detail=2,
        ),
    ),
    # Ray's dashboard starts some time after its Pod, and a submitter some time after that.
    "ray-project/kuberay ray-operator/controllers/ray/utils/dashboardclient": (
        Pattern(
            Kind.DASHBOARD_REJECTS,
            r"(?:UpdateDeployments|GetServeDetails|GetDeploymentsStatus|GetJobInfo|GetJobLog|SubmitJob) fail"
            r"|(?i:get job info|serve details).*invalid character",
            detail=2,
            usual_seconds=30.0,
        ),
        Pattern(
            Kind.DASHBOARD_UNREACHABLE,
            r"(?:/api/(?:jobs|serve)\b|:8265\b|:52365\b).*lookup \S+\.svc\.cluster\.local\b.*no such host",
            usual_seconds=60.0,
            is_symptom=True,
            fix=f"Look at the head first: its Service has no address without a Pod. {CHECK_CLUSTER_DOMAIN}",
        ),
        Pattern(
            Kind.DASHBOARD_UNREACHABLE,
            r"(?:/api/(?:jobs|serve)\b|:8265\b|:52365\b|(?i:get (?:job info|serve details|serve application statuses)))"
            rf".*(?:{UNREACHABLE})",
            usual_seconds=60.0,
            is_symptom=True,
        ),
    ),
    "kubernetes/client-go tools/leaderelection, rest": (
        Pattern(Kind.LEASE_LOST, rf"^.+: {LEADER_LOST_TEXT}", on="log ", detail=4),
        Pattern(Kind.LEASE_LOST, r"^[Ff]ailed to renew lease", on="log ", detail=3),
        Pattern(
            Kind.CLIENT_LIMITED,
            LIMITER_REFUSAL_PATTERN,
            detail=3,
            explains={
                Kind.LEASE_LOST: "The client's own limiter has refused requests, so the API server need not be slow. "
                "Raise QPS and burst, or give the lease a client of its own."
            },
        ),
        _make_api_failure(
            rf"(?:[Ff]ailed to list|list etcd).*(?:{_TOO_LATE})|ResourceExhausted.*message larger than max",
            meaning="the API server does not return a list in time, or finds it too large",
            fix="Count the objects of that kind, and delete those that have finished; or watch fewer namespaces. If "
            "they are few, check the load and health of the API server and of etcd.",
        ),
        _make_api_failure(
            r"Unauthorized|the server has asked for the client to provide",
            meaning="the API server does not accept its credentials",
            fix="Check that its service account still exists and its token is mounted; a new Pod gets a new token.",
        ),
        _make_api_failure(
            r"https://\S+/(?:apis?|version)\b.*x509: ",
            meaning="it does not trust the API server's certificate",
            fix="Check the CA that its Pod has mounted, the node's clock, and that no proxy stands in between.",
        ),
        _make_api_failure(
            SERVER_FAILS,
            meaning="the API server is reached, but fails to serve requests",
            fix="Check the load and health of the API server and of etcd.",
        ),
        _make_api_failure(
            r"https://\S+/(?:apis?|version)\b.*(?:deadline exceeded|Timeout exceeded)",
            meaning="requests to the API server get no answer in time",
            fix="Check the API server's load and health, the operator's CPU limit, and the network between them.",
        ),
        _make_api_failure(
            rf"https://\S+/(?:apis?|version)\b.*(?:{UNREACHABLE})",
            meaning="requests do not reach the API server",
            fix="Check the API server's health, and the network policies and DNS of the operator's Pod.",
        ),
        # Also logged at each orderly shutdown, so it only explains a crash.
        Pattern(Kind.LEASE_LOST, LEADER_LOST_TEXT, usual_seconds=ONLY_IF_PASTED),
    ),
    "ray-project/kuberay ray-operator/main.go": (
        _make_exit(
            r"^exec /manager: exec format error",
            meaning="its image does not fit the node's processor",
            fix="Use an image for the node's architecture (amd64 or arm64), or select other nodes.",
            commands=("kubectl get nodes --label-columns kubernetes.io/arch",),
        ),
        _make_exit(
            r"^flag provided but not defined: -+(?P<flag>[\w.-]+)",
            meaning="it exits, because its image does not know the flag --{flag}",
            fix="Use a chart and an image of the same version, or remove the flag.",
        ),
        _make_exit(
            r"unrecognized feature gate: (?P<gate>\w+)",
            meaning="it exits, because its image does not know the feature gate {gate}",
            fix="Use a chart and an image of the same version, or remove the gate.",
        ),
        _make_exit(
            r"timed out waiting for cache to be synced",
            meaning="its caches are not filled in time, so it exits",
            fix="Earlier lines about a failed list or watch of that kind say why. Without any, the objects are too "
            "many or the API server is too slow: watch fewer namespaces, or give it more CPU.",
        ),
        _make_exit(
            r"^(?:problem running manager|unable to (?:start|set up|create (?:controller|webhook|batch))"
            r"|Could not wait for Cache to sync|Unable to set flag gates|failed to (?:read|decode) config file"
            r"|batch scheduler configs validation failed|flag provided but not defined|exec /manager: )"
        ),
    ),
    **standard_errors.OF_KUBERNETES,
    **standard_errors.OF_OTHER_SERVERS,
    # The last resort for a failed step, whatever error it quotes.
    "ray-project/kuberay ray-operator/controllers/ray/utils/constant.go": (
        Pattern(
            Kind.OTHER,
            on=r"event (?:FailedTo[A-Z]\w+|PodReconciliationError)|ReplicaFailure .*",
            is_fallback=True,
            usual_seconds=30.0,
            is_symptom=True,
        ),
    ),
}
COMPONENT: Final = Component("KubeRay's operator", _PATTERNS, _KINDS, REPORTERS)
