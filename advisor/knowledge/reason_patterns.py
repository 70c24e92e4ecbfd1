"""Which statement has which kind of reason: the first pattern that matches decides.

The wording is that of these sources:

- kubernetes/kubernetes: pkg/kubelet/{events/event.go,images/types.go,kuberuntime,prober,eviction},
  pkg/scheduler/framework/types.go, plugin/pkg/admission/{limitranger,serviceaccount}
- kubernetes/apiserver: pkg/admission/plugin/{resourcequota,webhook,policy,namespace},
  pkg/endpoints/handlers/responsewriters/errors.go
- ray-project/kuberay: ray-operator/controllers/ray (utils/constant.go has the reasons of its Events)
- kubernetes-sigs/kueue: pkg/workload/workload.go; volcano-sh/volcano: pkg/scheduler/api/unschedule_info.go
"""

import math
import re
from functools import cache, lru_cache
from typing import Final, NamedTuple

from advisor.knowledge.logs import ALREADY_EXISTS_TEXT, CONFLICT_TEXT, CONTROL_FLOW_ERRORS, LEADER_LOST_TEXT
from advisor.model.reason import ReasonKind as Kind
from advisor.model.reason import Statement, StatementSource


class ReasonPattern(NamedTuple):
    """A regular expression that is searched in a statement's source and text; a condition's source is its type.

    Its named groups are values for the next step, and the first one groups the statements. Healthy starts show
    the statement for up to ``usual_seconds``. A symptom is left out where its object has another reason.
    """

    kind: Kind | None  # None for harmless statements
    expression: str
    usual_seconds: float = 0.0
    is_symptom: bool = False


class Match(NamedTuple):
    """The pattern of a statement; a lower rank is closer to the cause."""

    kind: Kind
    rank: int
    usual_seconds: float
    is_symptom: bool
    values: tuple[tuple[str, str], ...]


_UNREACHABLE = (
    r"connection refused|connection reset|connection lost|no route to host|network is unreachable|no such host|"
    r"i/o timeout|TLS handshake timeout|deadline exceeded|Timeout exceeded|EOF"
)
_IMAGE = r'image "(?P<image>[^"]+)"'
_HARMLESS = (
    re.escape(CONFLICT_TEXT),
    *(error.pattern for error in CONTROL_FLOW_ERRORS),
    r"Server rejected event|Unable to write event|events is forbidden",
    r"after stop sequence was engaged|context canceled$",
    r"^event (?:DNSConfigForming|MissingClusterDNS|FailedToRetrieveImagePullSecret|FailedKillPod|FailedPreStopHook)",
    r"^event (?:BackOff|Failed: Error: (?:ErrImagePull|ImagePullBackOff))",  # the container's state says more
    r"RayCluster spec warning|^event (?:MTLSCertificateExpiringSoon|ForceDeletedStuckCluster)",
    r"^status AppFailed",  # the user's program ran, and failed
    r"^HeadPodReady ContainersNot\w+: containers with [\w ]+: \[[^\]]*\](?:; [\w-]+: )?$",
    r"^HeadPodReady (?:ContainerCreating|PodInitializing|HeadPodNotFound|Unknown)|^Ready (?:Suspend|RayServiceResumed)",
)

PATTERNS: Final[tuple[ReasonPattern, ...]] = (
    *(ReasonPattern(None, expression) for expression in _HARMLESS),
    # Texts of users and their plug-ins, which could match any pattern below.
    ReasonPattern(Kind.QUEUED, r"^(?:QuotaReserved|AdmissionCheck) ", 30.0),
    ReasonPattern(Kind.SERVE_DEPLOY_FAILED, r"^status DEPLOY_FAILED"),
    # Refused requests.
    ReasonPattern(Kind.QUOTA_EXCEEDED, r"(?:exceeded|failed) quota: (?P<quota>[^\s,:]+)"),
    ReasonPattern(
        Kind.WEBHOOK_UNREACHABLE,
        r'failed calling webhook "(?P<webhook>[^"]+)"'
        r"(?:.*?https://(?P<service>[^\s./]+)\.(?P<service_namespace>[^\s./]+)\.svc)?",
    ),
    ReasonPattern(Kind.ADMISSION_DENIED, r'admission webhook "(?P<webhook>[^"]+)" denied the request'),
    ReasonPattern(Kind.ADMISSION_DENIED, r"ValidatingAdmissionPolicy '(?P<policy>[^']+)'"),
    ReasonPattern(
        Kind.RBAC_DENIED,
        r'User "(?P<user>[^"]+)" cannot \S+ resource "[^"]+" in API group',
    ),
    ReasonPattern(Kind.RBAC_DENIED, r"attempting to grant RBAC permissions|you can't set finalizers on"),
    ReasonPattern(Kind.CRD_MISSING, r"no matches for (?:kind|ray\.io)|failed to list .*could not find the requested"),
    ReasonPattern(Kind.CONTAINER_CONFIG, r"error looking up service account|AutoscalerServiceAccountNotFound", 10.0),
    ReasonPattern(Kind.ADMISSION_DENIED, r"because it is being terminated", 300.0, is_symptom=True),
    ReasonPattern(Kind.ADMISSION_DENIED, r"is forbidden: "),  # Pod security, LimitRange, PriorityClass
    ReasonPattern(Kind.INVALID_SPEC, r"\bis invalid\b|ValidationFailed|^event InvalidRay|RayClusterNotFound"),
    ReasonPattern(Kind.OPERATOR_PANIC, r"^log (?:panic: |fatal error: |Observed a panic)"),
    # Pods, from the latest step of a start to the first: a later one shows that the earlier ones succeeded.
    ReasonPattern(Kind.EVICTED, r"^status (?:Evicted|Preempting|Terminated|NodeLost|NodeShutdown|Shutdown)\b"),
    ReasonPattern(Kind.IMAGE_PULL_FAILED, rf"(?:ErrImagePull|Failed to pull)\b.*?{_IMAGE}"),
    ReasonPattern(Kind.IMAGE_PULL_FAILED, rf"Back-off pulling {_IMAGE}"),
    ReasonPattern(Kind.IMAGE_PULL_FAILED, r"ErrImage\w+|ImagePullBackOff|InvalidImageName|ImageInspectError"),
    ReasonPattern(Kind.CONTAINER_CONFIG, r"failed to sync (?:secret|configmap) cache", 120.0, is_symptom=True),
    ReasonPattern(Kind.CONTAINER_CONFIG, r"CreateContainer\w*Error|RunContainerError|StartError|ContainerCannotRun"),
    ReasonPattern(Kind.CONTAINER_OOM_KILLED, r"\bOOMKilled\b"),
    # After a failed liveness probe the kubelet ends the container by a signal, which gives the codes 137 and 143.
    ReasonPattern(Kind.CONTAINER_CRASHES, r"last exit \w+ with code (?!137|143)"),
    ReasonPattern(Kind.PROBE_FAILS, r"^event Unhealthy: (?:Liveness|Startup) probe", 60.0),
    ReasonPattern(Kind.CONTAINER_CRASHES, r"CrashLoopBackOff|last exit \w+ with code"),
    ReasonPattern(Kind.PROBE_FAILS, r"^event Unhealthy", 60.0, is_symptom=True),
    ReasonPattern(Kind.WAITS_FOR_HEAD, r"^container container wait-gcs-ready: Running", 120.0, is_symptom=True),
    ReasonPattern(Kind.SANDBOX_FAILED, r"^event (?:FailedCreatePodSandBox|NetworkNotReady)", 30.0),
    ReasonPattern(Kind.VOLUME_FAILED, r'^event FailedMount.*" not found|persistentvolumeclaim "[^"]*" not found', 10.0),
    ReasonPattern(Kind.VOLUME_FAILED, r"^event Failed(?:Mount|AttachVolume|MapVolume)|unbound immediate Persis", 90.0),
    # Waits.
    ReasonPattern(Kind.QUEUED, r"pod group is not ready|tasks in gang unschedulable|PodGroup .* gets rejected", 30.0),
    ReasonPattern(Kind.QUEUED, r"^gate |SchedulingGated|^status Suspended|^Admitted ", 30.0),
    ReasonPattern(Kind.UNSCHEDULABLE, r"^PodScheduled |^event FailedScheduling", 20.0),
    ReasonPattern(Kind.UNSCHEDULABLE, r"^status (?:OutOf\w+|NodeAffinity|UnexpectedAdmissionError)"),
    ReasonPattern(Kind.FINALIZER_STAYS, r"^finalizer ", 300.0, is_symptom=True),
    # Calls of the operator. Ray's dashboard starts some time after its Pod, and a submitter some time after that.
    ReasonPattern(Kind.DASHBOARD_REJECTS, r"(?:UpdateDeployments|GetServeDetails|GetJobInfo|SubmitJob) fail", 30.0),
    ReasonPattern(Kind.DASHBOARD_UNREACHABLE, rf"/api/(?:jobs|serve)\b.*(?:{_UNREACHABLE})", 60.0, is_symptom=True),
    ReasonPattern(Kind.API_UNREACHABLE, rf"https://\S+/apis?\b.*(?:{_UNREACHABLE})|Unauthorized", 30.0),
    # Also logged at each orderly shutdown, so it only explains a crash.
    ReasonPattern(Kind.LEASE_LOST, LEADER_LOST_TEXT, math.inf),
    ReasonPattern(Kind.OPERATOR_CRASHES, r"^log (?:problem running manager|unable to (?:start|create) )", math.inf),
    ReasonPattern(Kind.CLUSTER_NOT_READY, r"^(?:status|Ready) (?:Initializing|ZeroServeEndpoints)", 600.0, True),
    ReasonPattern(Kind.OTHER, r"^status (?:SubmissionFailed|\w*Exceeded)\b"),
    # The operator's cache lags behind its own writes, or the job's submitter is still starting.
    ReasonPattern(Kind.OTHER, rf"{ALREADY_EXISTS_TEXT}|unable to find head|does not exist on the cluster", 300.0, True),
    ReasonPattern(Kind.OTHER, r"", 30.0, is_symptom=True),
)
"""In order; the last one matches everything."""

_MAX_SEARCHED_CHARACTERS: Final = 4096


@cache
def _compile_patterns() -> tuple[re.Pattern[str], ...]:
    return tuple(re.compile(pattern.expression, re.DOTALL) for pattern in PATTERNS)


def match_statement(statement: Statement) -> Match | None:
    """Return the pattern of a statement; None if it is harmless."""
    source = statement.about if statement.source is StatementSource.CONDITION else statement.source
    return _match_text(f"{source} {statement.text}"[:_MAX_SEARCHED_CHARACTERS])


@lru_cache(maxsize=1024)
def _match_text(text: str) -> Match | None:
    searches = (expression.search(text) for expression in _compile_patterns())
    rank, found = next((rank, found) for rank, found in enumerate(searches) if found)
    pattern = PATTERNS[rank]
    if pattern.kind is None:
        return None
    values = tuple((name, value) for name, value in found.groupdict().items() if value is not None)
    return _share_match(Match(pattern.kind, rank, pattern.usual_seconds, pattern.is_symptom, values))


@lru_cache(maxsize=1024)
def _share_match(match: Match) -> Match:
    """Return one object for equal matches: the messages of thousands of Pods differ only in their names."""
    return match
