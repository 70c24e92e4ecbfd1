"""Patterns that classify statements by kind of reason; the first match decides.

The wording is that of these sources:

- kubernetes/kubernetes: pkg/kubelet/{events/event.go,images/types.go,kuberuntime,prober,eviction},
  pkg/scheduler/framework/types.go, plugin/pkg/admission/{limitranger,serviceaccount}, and the column STATUS of
  pkg/printers/internalversion/printers.go
- kubernetes/apiserver: pkg/admission/plugin/{resourcequota,webhook,policy,namespace},
  pkg/endpoints/handlers/responsewriters/errors.go
- kubernetes/client-go: tools/leaderelection, tools/cache/reflector.go; kubernetes/apimachinery: pkg/api/meta/errors.go
- kubernetes-sigs/controller-runtime: pkg/internal/{controller,source}, pkg/manager/internal.go
- ray-project/kuberay from 0.4 on: ray-operator/main.go and controllers/ray (utils/constant.go has its Events' reasons)
- kubernetes-sigs/kueue: apis/kueue/v1beta2/workload_types.go, pkg/scheduler, pkg/controller/jobframework
- volcano-sh/volcano: pkg/scheduler/{api/unschedule_info.go,plugins/gang}
- kubernetes-sigs/scheduler-plugins: pkg/coscheduling
"""

import math
import re
from functools import cache, lru_cache
from typing import Final, NamedTuple

from advisor.knowledge.logs import (
    ALREADY_EXISTS_TEXT,
    CONFLICT_TEXT,
    CONTROL_FLOW_ERRORS,
    DISCOVERY_QUERY,
    LEADER_LOST_TEXT,
)
from advisor.model.reason import ReasonKind as Kind
from advisor.model.reason import Statement, StatementSource


class ReasonPattern(NamedTuple):
    """A regular expression that is searched in a statement's source and text; a condition's source is its type.

    Its named groups are values for the next step, and the first one groups the statements. Healthy starts show
    the statement for up to ``usual_seconds``. A symptom is left out where its object has another reason. A routine
    statement means nothing until it has lasted that long, even if somebody has pasted it.
    """

    kind: Kind | None  # None for harmless statements
    expression: str
    usual_seconds: float = 0.0
    is_symptom: bool = False
    is_routine: bool = False
    meaning: str = ""  # why it is harmless


class Match(NamedTuple):
    """The pattern of a statement; a lower rank is closer to the cause."""

    kind: Kind
    rank: int
    usual_seconds: float
    is_symptom: bool
    values: tuple[tuple[str, str], ...]
    is_routine: bool = False

    @property
    def is_known(self) -> bool:
        """Whether a specific pattern matched, and not the final catch-all."""
        return self.rank < len(PATTERNS) - 1


_UNREACHABLE = (
    r"connection refused|connection reset|connection lost|no route to host|network is unreachable|no such host|"
    r"i/o timeout|TLS handshake timeout|deadline exceeded|Timeout exceeded|EOF|server misbehaving|connection timed out"
)
_IMAGE = r'image "(?P<image>[^"]+)"'
_HARMLESS = {
    "a write met a newer version and is retried": re.escape(CONFLICT_TEXT),
    "KubeRay logs a normal step as an error": f"(?i:{'|'.join(error.pattern for error in CONTROL_FLOW_ERRORS)})",
    "only an Event is lost": r"Server rejected event|Unable to write event|\bevents\S* (?:\S+ )?is forbidden",
    "the operator is shutting down": r"after stop sequence was engaged|context canceled$",
    "it does not keep a Pod from starting": (
        r"^event (?:DNSConfigForming|MissingClusterDNS|FailedToRetrieveImagePullSecret|FailedKillPod|FailedPreStopHook"
        r"|ProbeWarning|FailedToUpdateEndpoint)"
    ),
    "the container's state says more": r"^event (?:BackOff|Failed: Error: (?:ErrImagePull|ImagePullBackOff))",
    "a warning that stops nothing": (
        r"RayCluster spec warning|^event (?:MTLSCertificateExpiringSoon|ForceDeletedStuckCluster)"
        r"|^log Warning: Reconciler returned both|^log unknown field "
    ),
    "the job was submitted, and failed within Ray": r"^status AppFailed",
    "the head Pod's status says more": (
        r"^HeadPodReady ContainersNot\w+: containers with [\w ]+: \[[^\]]*\](?:; [\w-]+: )?$"
        r"|^HeadPodReady (?:ContainerCreating|PodInitializing|HeadPodNotFound|Unknown)"
    ),
    "the RayService was suspended on purpose": r"^Ready (?:Suspend|RayServiceResumed)",
    "the object was deleted, or is not in the cache yet": (
        r"^log (?:Read request instance not found|Ray\w+ resource not found|Update status not found)"
        r'|^log (?!.*(?i:cluster ?selector)).*(?:\.ray\.io|\b[Pp]ods?|Job\.batch) "[^"]+" not found$'
        r"|StorageError: invalid object, Code: 4"
    ),
    "the watch is renewed": r"too old resource version|watch (?:of \S+ )?ended with|very short watch",
    "it only concerns the discovery of APIs": (
        r"couldn't get (?:resource list for|current server API group list)"
        rf"|^log (?:Throttling request took|Waited for) .*{re.escape(DISCOVERY_QUERY)}$"
    ),
}
"""Patterns of harmless statements, keyed by why they are harmless."""
_QUOTA = (
    r"(?:(?:exceeded|failed|status unknown for) quota: (?P<quota>[^\s,:]+)|insufficient quota to (?:consume|match))"
)
_KUEUE = (
    r"couldn't assign flavors to pod set|(?:Local|Cluster)Queue \S+ (?:doesn't exist|is inactive|is stopped)"
    r"|Not admitted by cluster queue|Preempted to accommodate a |Exceeded the PodsReady timeout"
)
_GANG = (
    r"pod group is not ready|tasks in gang unschedulable|queue resource quota insufficient|^status PodGroup"
    r"|PodGroup .* gets rejected|cannot find enough sibling pods|is queued and waiting for allocation"
)
_INVALID = (
    r"\bis invalid\b|ValidationFailed|^event (?:InvalidRay|RayConfigError)|RayClusterNotFound"
    r"|cluster ?[sS]elector mode.*(?:not found|failed to find)|[Ff]ailed to (?:unmarshal|decode) [Rr]untimeEnv"
    r"|should have at least one container|RayClusterSpec (?:or ClusterSelector must be set|are undefined)"
    r"|is not allowed to be suspended|mode doesn't support the suspend|cannot be handled as a \w+: "
    r"|strict decoding error|failed to list .*(?:cannot unmarshal|quantities must match)"
    r"|Please specify (?:a|the) port named 'serve'"
)
_SERVER_FAILS = (
    r"the server is currently unable to handle the request|etcdserver: (?:request timed out|leader changed)"
    r"|the server was unable to return a response in the time allotted|the server has asked for the client to provide"
)

PATTERNS: Final[tuple[ReasonPattern, ...]] = (
    *(ReasonPattern(None, expression, meaning=meaning) for meaning, expression in _HARMLESS.items()),
    # Texts of users and their plug-ins, which could match any pattern below.
    ReasonPattern(Kind.QUEUED, rf"^(?:QuotaReserved|AdmissionCheck) |{_KUEUE}", 30.0),
    ReasonPattern(Kind.SERVE_DEPLOY_FAILED, r"^status DEPLOY_FAILED|^log Ray Serve application is unhealthy"),
    # Refused requests.
    ReasonPattern(Kind.QUOTA_EXCEEDED, _QUOTA),
    ReasonPattern(
        Kind.WEBHOOK_UNREACHABLE,
        r'failed calling (?:admission )?webhook "(?P<webhook>[^"]+)"'
        r"(?:.*?https://(?P<service>[^\s./]+)\.(?P<service_namespace>[^\s./]+)\.svc)?",
    ),
    ReasonPattern(Kind.WEBHOOK_UNREACHABLE, r"conversion webhook for .* failed"),
    ReasonPattern(Kind.ADMISSION_DENIED, r'admission webhook "(?P<webhook>[^"]+)" denied the request'),
    ReasonPattern(Kind.ADMISSION_DENIED, r"ValidatingAdmissionPolicy '(?P<policy>[^']+)'"),
    ReasonPattern(Kind.RBAC_DENIED, r'User "(?P<user>[^"]+)" cannot \w+ '),
    ReasonPattern(
        Kind.RBAC_DENIED,
        r"attempting to grant RBAC permissions|you can't set finalizers on|cannot set an ownerRef on"
        r"|Failed to watch \S+: unknown \(get ",
    ),
    ReasonPattern(
        Kind.CRD_MISSING,
        r"no matches for (?:kind|ray\.io|\S+, Resource=)|if kind is a CRD, it should be installed"
        r"|(?:[Ff]ailed to list|API group resources|server APIs: ray\.io).*could not find the requested"
        r"|could not find the requested resource \(\w+ \w+\.ray\.io|doesn't have a resource type \"ray",
    ),
    ReasonPattern(Kind.CONTAINER_CONFIG, r"error looking up service account|AutoscalerServiceAccountNotFound", 10.0),
    ReasonPattern(Kind.FINALIZER_STAYS, r"redis-cleanup.*because it is being terminated", 300.0, is_symptom=True),
    ReasonPattern(Kind.ADMISSION_DENIED, r"because it is being terminated", 300.0, is_symptom=True),
    # Pod security, LimitRange, PriorityClass, OpenShift's security context constraints.
    ReasonPattern(Kind.ADMISSION_DENIED, r"is forbidden: |violates PodSecurity "),
    ReasonPattern(Kind.INVALID_SPEC, _INVALID),
    ReasonPattern(Kind.OPERATOR_PANIC, r"^log (?:panic: |fatal error: |Observed a panic)"),
    # Pods, from the latest step of a start to the first: a later one shows that the earlier ones succeeded.
    ReasonPattern(
        Kind.EVICTED,
        r"The node was low on resource|ephemeral local storage usage exceeds|Usage of EmptyDir volume"
        r"|exceeded its local ephemeral storage limit|in response to imminent node shutdown|^DisruptionTarget ",
    ),
    ReasonPattern(
        Kind.EVICTED,
        r"^(?:status|event) (?:Evicted|Preempt(?:ing|ed)|Terminated|NodeLost|NodeShutdown|Shutdown)\b"
        r"|^event TaintManagerEviction: Marking",
    ),
    ReasonPattern(Kind.IMAGE_PULL_FAILED, rf"(?:ErrImagePull|[Ff]ailed to pull)\b.*?{_IMAGE}"),
    ReasonPattern(Kind.IMAGE_PULL_FAILED, rf"Back-off pulling {_IMAGE}"),
    ReasonPattern(
        Kind.IMAGE_PULL_FAILED,
        r"Failed to apply default image tag|is not present with pull policy of Never"
        r"|is waiting to start: (?:trying and failing to pull image|image can't be pulled)",
    ),
    ReasonPattern(
        Kind.IMAGE_PULL_FAILED, r"ErrImage\w+|ImagePullBackOff|InvalidImageName|ImageInspectError|RegistryUnavailable"
    ),
    ReasonPattern(Kind.CONTAINER_CONFIG, r"failed to sync (?:secret|configmap) cache", 120.0, is_symptom=True),
    ReasonPattern(
        Kind.CONTAINER_CONFIG,
        r'Error: (?:secret|configmap) "[^"]*" not found|couldn\'t find key \S+ in (?:Secret|ConfigMap)'
        r"|container has runAsNonRoot and|(?:OCI runtime|runc) create failed(?!.*OOM)|failed to generate container",
    ),
    ReasonPattern(Kind.CONTAINER_CONFIG, r"CreateContainer\w*Error|RunContainerError|StartError|ContainerCannotRun"),
    ReasonPattern(Kind.CONTAINER_OOM_KILLED, r"\bOOMKilled\b|container init was OOM-killed"),
    # After a failed liveness probe the kubelet ends the container by a signal, which gives the codes 137 and 143.
    ReasonPattern(Kind.CONTAINER_CRASHES, r"last exit \w+ with code (?!137|143|0\b)"),
    ReasonPattern(Kind.PROBE_FAILS, r"(?:Liveness|Startup) probe (?:failed|errored)", 60.0),
    ReasonPattern(Kind.PROBE_FAILS, r"failed (?:liveness|startup) probe, will be restarted", 60.0),
    ReasonPattern(Kind.CONTAINER_CRASHES, r"last exit \w+ with code|ack-off (?:\S+ )?restarting failed container"),
    ReasonPattern(
        Kind.CONTAINER_CRASHES,
        r"CrashLoopBackOff|^container (?:Init:)?(?:Error|ExitCode:|Signal:)|^container .*Running after \d+ restarts"
        r"|PostStartHookError|FailedPostStartHook",
    ),
    ReasonPattern(Kind.PROBE_FAILS, r"probe (?:failed|errored).*(?:command not found|executable file not found)", 60.0),
    ReasonPattern(Kind.PROBE_FAILS, r"^event Unhealthy|Readiness probe (?:failed|errored)", 60.0, is_symptom=True),
    ReasonPattern(Kind.PROBE_FAILS, r"^status Running: \d+ of \d+ containers ready", 120.0, is_symptom=True),
    ReasonPattern(
        Kind.WAITS_FOR_HEAD,
        r"^container container wait-gcs-ready: Running|\d seconds elapsed: (?:Still w|W)aiting for GCS"
        r"|^log .*(?:Unable to connect to GCS|Failed to connect to GCS at address)",
        120.0,
        is_symptom=True,
    ),
    ReasonPattern(
        Kind.SANDBOX_FAILED,
        r"^event (?:FailedCreatePodSandBox|NetworkNotReady|FailedCreatePodContainer)|Failed to create pod sandbox",
        30.0,
    ),
    ReasonPattern(
        Kind.VOLUME_FAILED,
        r'(?:^event FailedMount|MountVolume\.SetUp failed).*" not found|persistentvolumeclaim "[^"]*" not found'
        r"|Storage\.ClaimName \S+ not found",
        10.0,
    ),
    ReasonPattern(
        Kind.VOLUME_FAILED,
        r"(?:Mount|Attach|Map)Volume\.\w+ failed|Multi-Attach error for|^event (?:ProvisioningFailed|FailedBinding)",
        90.0,
    ),
    ReasonPattern(
        Kind.VOLUME_FAILED,
        r"^event Failed(?:Mount|AttachVolume|MapVolume)|unbound immediate Persis|Unable to attach or mount volumes",
        90.0,
    ),
    # Waits.
    ReasonPattern(Kind.QUEUED, _GANG, 30.0),
    ReasonPattern(Kind.QUEUED, r"^gate |SchedulingGated|^(?:status|event) Suspended|^Admitted ", 30.0),
    ReasonPattern(Kind.UNSCHEDULABLE, r"\b0/\d+ nodes are (?:un)?available|no nodes available to schedule", 20.0),
    ReasonPattern(
        Kind.UNSCHEDULABLE,
        r"^PodScheduled |^event FailedScheduling|^\w+ Unschedulable|didn't trigger scale-up",
        20.0,
    ),
    ReasonPattern(Kind.UNSCHEDULABLE, r"^status Pending: no node is assigned", 20.0, is_symptom=True),
    ReasonPattern(Kind.UNSCHEDULABLE, r"^(?:status|event) (?:OutOf\w+|NodeAffinity|\w+A(?:dmission|ffinity)Error)"),
    ReasonPattern(Kind.WAITS_FOR_HEAD, r"^status Init:.*wait-gcs-ready", 120.0, is_symptom=True),
    ReasonPattern(Kind.FINALIZER_STAYS, r"^log The Redis cleanup Job has failed|has finalizers remaining: "),
    ReasonPattern(
        Kind.FINALIZER_STAYS,
        r"^finalizer |^status Terminating"
        r"|^log (?:Redis cleanup Job already exists|Wait for the head Pod to be terminated)",
        300.0,
        is_symptom=True,
    ),
    # Calls of the operator. Ray's dashboard starts some time after its Pod, and a submitter some time after that.
    ReasonPattern(
        Kind.DASHBOARD_REJECTS,
        r"(?:UpdateDeployments|GetServeDetails|GetDeploymentsStatus|GetJobInfo|GetJobLog|SubmitJob) fail"
        r"|(?i:get job info|serve details).*invalid character",
        30.0,
    ),
    ReasonPattern(
        Kind.DASHBOARD_UNREACHABLE,
        rf"(?:/api/(?:jobs|serve)\b|:8265\b|:52365\b).*(?:{_UNREACHABLE})",
        60.0,
        is_symptom=True,
    ),
    ReasonPattern(Kind.LEASE_LOST, rf"^log .+: {LEADER_LOST_TEXT}"),
    ReasonPattern(Kind.LEASE_LOST, r"^log [Ff]ailed to renew lease"),
    ReasonPattern(
        Kind.API_UNREACHABLE,
        rf"https://\S+/(?:apis?|version)\b.*(?:{_UNREACHABLE}|x509: )|Unauthorized|{_SERVER_FAILS}",
        30.0,
    ),
    # Also logged at each orderly shutdown, so it only explains a crash.
    ReasonPattern(Kind.LEASE_LOST, LEADER_LOST_TEXT, math.inf),
    ReasonPattern(
        Kind.OPERATOR_CRASHES,
        r"^log (?:problem running manager|unable to (?:start|set up|create (?:controller|webhook|batch))"
        r"|Could not wait for Cache to sync|Unable to set flag gates|failed to (?:read|decode) config file"
        r"|batch scheduler configs validation failed|flag provided but not defined|exec /manager: )",
        math.inf,
    ),
    ReasonPattern(
        Kind.CLUSTER_NOT_READY,
        r"^(?:status|Ready) (?:Initializing|ZeroServeEndpoints|NotReady|WaitFor\w+$|Pending|ContainerCreating"
        r"|PodInitializing|Init:\d)|^log (?:Wait for the RayCluster\.Status\.State|waiting for the cluster to be ready"
        r"|Skipping the update of Serve \w+ because the Ray head|Cluster is healthy but not ready"
        r"|Ray Serve applications are not ready to serve requests)",
        600.0,
        is_symptom=True,
    ),
    ReasonPattern(
        Kind.OTHER,
        r"^status (?:SubmissionFailed|\w*Exceeded)\b|^log The (?:submitter [\w ]+ has failed|RayJob has passed the)",
    ),
    # The operator's cache lags behind its own writes, or the job's submitter is still starting.
    ReasonPattern(
        Kind.OTHER,
        rf"{ALREADY_EXISTS_TEXT}|unable to find head|does not exist on the cluster|Found 0 head pods for",
        300.0,
        is_symptom=True,
        is_routine=True,
    ),
    ReasonPattern(Kind.OTHER, r"", 30.0, is_symptom=True),
)
"""In order; the last one matches everything."""

_MAX_SEARCHED_CHARACTERS: Final = 4096


@cache
def _compile_patterns() -> tuple[re.Pattern[str], ...]:
    return tuple(re.compile(pattern.expression, re.DOTALL) for pattern in PATTERNS)


def match_statement(statement: Statement) -> Match | None:
    """Return the pattern of a statement; None if it is harmless."""
    return _match_text(_get_searched_text(statement))


def explain_harmless(statement: Statement) -> str | None:
    """Return why a statement is harmless; None if it is not."""
    return PATTERNS[_search(_get_searched_text(statement))[0]].meaning or None


def find_quoted_message(text: str) -> Match | None:
    """Return the pattern of a message quoted in free text; a single word such as OOMKilled is not enough."""
    searched = _get_searched_text(Statement(source=StatementSource.LOG, message=text))
    match, words = _match_text(searched), _search(searched)[1][0]
    has_context = " " in words or (bool(words) and f"is waiting to start: {words}" in text)
    is_message = has_context and (words != "is invalid" or re.search(r"is invalid\b[^.]*:", text) is not None)
    return match if match is not None and is_message and not match.is_routine else None


def _get_searched_text(statement: Statement) -> str:
    source = statement.about if statement.source is StatementSource.CONDITION else statement.source
    return f"{source} {statement.text}"[:_MAX_SEARCHED_CHARACTERS]


def _search(text: str) -> tuple[int, re.Match[str]]:
    searches = (expression.search(text) for expression in _compile_patterns())
    return next((rank, hit) for rank, hit in enumerate(searches) if hit)


@lru_cache(maxsize=1024)
def _match_text(text: str) -> Match | None:
    rank, hit = _search(text)
    pattern = PATTERNS[rank]
    if pattern.kind is None:
        return None
    values = tuple((name, value) for name, value in hit.groupdict().items() if value is not None)
    return _share_match(
        Match(pattern.kind, rank, pattern.usual_seconds, pattern.is_symptom, values, pattern.is_routine)
    )


@lru_cache(maxsize=1024)
def _share_match(match: Match) -> Match:
    """Return one object for equal matches: the messages of thousands of Pods differ only in their names."""
    return match
