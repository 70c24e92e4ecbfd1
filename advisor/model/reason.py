"""Reasons: what Kubernetes, KubeRay or the operator states about a failure."""

import enum
from typing import Final, NamedTuple, Self

import msgspec

SCOPE_FLAG: Final = "--watch-namespace"
OPERATOR_ENVIRONMENT: Final = "the operator's environment (env in its chart's values)"
OPERATOR_KIND: Final = "Operator"
"""Kind under which the operator's own Pods are recorded, so that they are not counted as Ray's."""
WORKLOAD_KIND: Final = "Workload"
WORKLOAD_ADMITTED: Final = "Admitted"
WORKLOAD_FINISHED: Final = "Finished"
"""The states of a Workload; one that waits or is being evicted has none."""
FINISHED_STATES: Final = frozenset({"Complete", "Failed"})
"""States of a RayJob after which nothing waits."""
UNREAD_RESULT_SECONDS: Final = 86_400.0
"""For how long a report shows a RayJob that KubeRay has failed without a result from Ray."""
RAY_KINDS: Final = frozenset({"RayCluster", "RayJob", "RayService"})


class ObjectId(NamedTuple):
    """Kind, namespace and name of an object."""

    kind: str
    namespace: str
    name: str

    @classmethod
    def parse(cls, subject: str) -> Self:
        """Read the subject of a request, a harm or a reason. A part that it lacks is "".

        >>> ObjectId.parse("RayJob team/a")
        ObjectId(kind='RayJob', namespace='team', name='a')
        """
        kind, _, key = subject.partition(" ")
        namespace, _, name = key.partition("/")
        return cls(kind, namespace, name)


class Owner(enum.StrEnum):
    """Who can fix a reason: those who run the cluster and the operator, or the team that owns the Ray object."""

    PLATFORM = "platform"
    WORKLOAD = "workload"


class ReasonKind(enum.StrEnum):
    """Every kind that a reason can have."""

    RBAC_DENIED = "rbac-denied"
    CRD_MISSING = "crd-missing"
    OPERATOR_PANIC = "operator-panic"
    OPERATOR_OOM_KILLED = "operator-oom-killed"
    OPERATOR_CRASHES = "operator-crashes"
    LEASE_LOST = "lease-lost"
    API_UNREACHABLE = "api-unreachable"
    CLIENT_LIMITED = "client-limited"
    QUOTA_EXCEEDED = "quota-exceeded"
    ADMISSION_DENIED = "admission-denied"
    WEBHOOK_UNREACHABLE = "webhook-unreachable"
    INVALID_SPEC = "invalid-spec"
    DASHBOARD_UNREACHABLE = "dashboard-unreachable"
    DASHBOARD_REJECTS = "dashboard-rejects"
    SERVE_DEPLOY_FAILED = "serve-deploy-failed"
    QUEUED = "queued"
    UNSCHEDULABLE = "unschedulable"
    FINALIZER_STAYS = "finalizer-stays"
    CLUSTER_NOT_READY = "cluster-not-ready"
    IMAGE_PULL_FAILED = "image-pull-failed"
    CONTAINER_CONFIG = "container-config"
    VOLUME_FAILED = "volume-failed"
    SANDBOX_FAILED = "sandbox-failed"
    CONTAINER_CRASHES = "container-crashes"
    CONTAINER_OOM_KILLED = "container-oom-killed"
    PROBE_FAILS = "probe-fails"
    WAITS_FOR_HEAD = "waits-for-head"
    EVICTED = "evicted"
    RAY_ERROR = "ray-error"
    DEMAND_UNMET = "demand-unmet"
    AUTOSCALER_WAITS = "autoscaler-waits"
    AUTOSCALER_FAILS = "autoscaler-fails"
    OTHER = "other"

    @property
    def is_vague(self) -> bool:
        """Whether the kind by itself names no cause."""
        return self in (ReasonKind.CLUSTER_NOT_READY, ReasonKind.OTHER)

    @property
    def may_follow_from_load(self) -> bool:
        """Whether a slow operator can cause it, so that its settings may help."""
        return self in (ReasonKind.AUTOSCALER_WAITS, ReasonKind.CLIENT_LIMITED)


class StatementSource(enum.StrEnum):
    """Where a statement stands."""

    CONTAINER = "container"
    CONDITION = "condition"
    GATE = "gate"
    STATUS = "status"
    FINALIZER = "finalizer"
    EVENT = "event"
    LOG = "log"
    CONTAINER_LOG = "container-log"
    RAY = "ray"
    SPEC = "spec"


class SpecCheck(enum.StrEnum):
    """The ``reason`` of a statement about a spec."""

    REJECTED = "Rejected"
    ENTRYPOINT = "EntrypointTooLarge"
    OBJECT_STORE = "ObjectStoreTooLarge"
    NO_CPU = "NoCpuAmount"
    SERVE_PORT = "NoServePort"
    PROBED_PORT = "ProbedPortChanged"
    NO_DELETION = "NoDeletionRuleMatches"
    NO_AUTH_MODE = "NoAuthMode"  # of a head Pod whose Ray exits
    REMARK = "Remark"
    SETTING = "Setting"  # of a Pod, shown where no cause is stated


class Statement(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One thing that is stated about an object, as it was read; times are Unix seconds.

    ``about`` is the container, the condition's type or the Serve application. ``count`` is a container's restarts or
    an Event's occurrences. ``at`` is when a container last ended, an Event last occurred or a RayJob failed.
    """

    source: StatementSource
    reason: str = ""
    message: str = ""
    about: str = ""
    since: float | None = None
    at: float | None = None
    count: int = 0
    exit_reason: str = ""
    exit_code: int | None = None
    reporter: str = ""  # the component that wrote an Event
    is_normal: bool = False  # an Event that is no Warning
    subject: str = ""  # Kind/name of the submitter, deleted Pod or PodGroup that an Event is about
    started_at: float | None = None  # of a container of the operator's Pod: when the run that ended last had begun

    @property
    def text(self) -> str:
        """The statement as one text, with its message unchanged."""
        if self.source in (StatementSource.SPEC, StatementSource.RAY):  # the reason is only our name for it
            return self.message
        if self.source is StatementSource.CONTAINER_LOG:
            state = msgspec.structs.replace(self, source=StatementSource.CONTAINER, reason="", message="")
            return self.message if self.exit_code is None else f"{state.text}\n{self.message}"
        is_repeated = self.message.startswith(f"{self.reason}\n")  # KubeRay joins its errors with newlines
        text = self.message if is_repeated else ": ".join(filter(None, (self.reason, self.message)))
        if self.exit_code is not None:
            restarts = f"{self.count} restart{'' if self.count == 1 else 's'}"
            ended = f"last exit {self.exit_reason or 'Error'} with code {self.exit_code}, {restarts}"
            text = f"{text}; {ended}" if text else ended
        return f"container {self.about}: {text}" if self.source is StatementSource.CONTAINER and self.about else text


class Loop(msgspec.Struct, frozen=True, kw_only=True):
    """A corrective step that the operator repeats on one object without progress; times are Unix seconds.

    ``count`` and ``since`` reach only as far back as the input. The rates are those of the latest repetitions.
    """

    kind: str
    namespace: str
    name: str
    step: str
    action: str  # the step in words, such as "replaces its head Pod"
    count: int
    since: float
    last: float
    per_second: float
    requests_per_second: float  # its creations and deletions, without the writes of statuses and Events
    driver: str  # in a few words: a Pod's stated reason, a finalizer, or a field and its writers; "" if unknown
    is_lower_bound: bool = False  # counted from Events, which Kubernetes merges and drops
    busy_share: float | None = None  # of the operator's reconcile time; needs the log
    request_share: float | None = None  # of the operator's API requests; needs its metrics

    @property
    def subject(self) -> str:
        """The object as ``Kind namespace/name``."""
        return f"{self.kind} {self.namespace}/{self.name}"

    @property
    def text(self) -> str:
        """The step and its rate."""
        per_minute = 60.0 * self.per_second
        rate = f"{per_minute:,.0f} times a minute" if per_minute >= 2.0 else f"{60.0 * per_minute:.0f} times an hour"
        return f"the operator {self.action} again and again, {'at least ' * self.is_lower_bound}{rate}"

    @property
    def cost_text(self) -> str:
        """Its shares of the operator's work; "" if they are unknown."""
        shares = ((self.busy_share, "reconcile time"), (self.request_share, "API requests"))
        return " and ".join(f"{share:.0%} of the {whole}" for share, whole in shares if share is not None)

    def covers(self, subject: str, time: float) -> bool:
        """Whether a request of ``subject`` at that time is a part of the loop, give or take a minute."""
        return subject == self.subject and self.since - 60.0 <= time <= self.last + 60.0


class Reason(msgspec.Struct, frozen=True, kw_only=True):
    """Statements of one kind and pattern, and the objects that they hold up; times are RFC 3339 in UTC.

    ``objects`` has the first few of ``object_count``, as ``Kind namespace/name``; ``message`` and ``next_step`` are
    about the first. ``next_step`` is a command that changes nothing, and ``fix`` says what to change.
    ``retry_by`` is set if the cause is gone and the objects only wait for the operator's back-off: it is the latest
    time of their next retry, and ``next_step`` then sets an annotation that makes the operator try immediately.
    """

    kind: ReasonKind
    message: str
    objects: tuple[str, ...]
    object_count: int
    count: int
    first_seen: str
    last_seen: str
    next_step: str
    fix: str
    summary: str
    is_ongoing: bool
    is_operator: bool = False  # whether the operator itself is held up, and with it every object
    when: str = ""  # its time in words, if it was pasted: then the two times may be estimates
    is_recognised: bool = False  # whether its message has a meaning of its own, although its kind is vague
    is_unexplained: bool = False  # whether only our model of KubeRay says that the objects wait
    has_failed: bool = False  # whether the objects have failed for good; it is then not ongoing, but not over either
    is_usual: bool = False  # whether the objects wait for a node no longer than one takes to come; it is no finding
    retry_by: str | None = None
    resumed_at: str | None = None  # with ``retry_by``: since when the cause has been gone
    owner: Owner | None = None  # None in reports of older versions
    namespaces: dict[str, int] = {}  # objects by namespace, for those with most
    loops: tuple[Loop, ...] = ()  # those that it drives, of the first few objects
    is_slowdown: bool = False  # whether the operator only works later, although other reasons of its kind stop it
    is_independent_of_load: bool = False  # whether it is known that no number of workers, QPS or CPU changes it
    is_result_unread: bool = False  # whether KubeRay has failed the RayJobs at a deadline, without a result from Ray
    is_operator_late: bool = False  # whether that was probably because the operator looked too late

    @property
    def meaning(self) -> str:
        """Its summary without the number of its objects, which varies; a loop keeps its object's name."""
        return self.summary if self.is_operator or self.loops else self.summary.partition(": ")[2]

    @property
    def is_vague(self) -> bool:
        """Whether it says only that something is wrong; then it does not outrank a cause that the figures prove."""
        return self.kind.is_vague and not self.is_recognised

    @property
    def may_need_setting(self) -> bool:
        """Whether a setting of the operator may help; False only if that is ruled out."""
        return not self.is_independent_of_load or SCOPE_FLAG in self.fix or OPERATOR_ENVIRONMENT in self.fix


class KnownBug(msgspec.Struct, frozen=True, kw_only=True):
    """One bug; ``releases`` have it, as in "1.3.0 to 1.3.2", and ``fixed_in`` is the release to upgrade to, if any."""

    summary: str
    releases: str
    fixed_in: str
    link: str
    is_in_release: bool  # whether the running release is known to have it
    workaround: str = ""  # what to do while no release has the fix
    is_only_risk: bool = False  # the operator is exposed to it, but nothing shows that it has struck

    @property
    def text(self) -> str:
        """What is known, and where to read more."""
        check = "" if self.is_in_release else " Check whether you run such a release."
        if self.fixed_in:
            return f"Fixed in {self.fixed_in}. In KubeRay {self.releases}, {self.summary}.{check} {self.link}"
        risk = "A risk; the input does not show that it has happened. " if self.is_only_risk else ""
        return f"{risk}In KubeRay {self.releases}, {self.summary}.{check} {self.workaround} {self.link}"


class State(msgspec.Struct, frozen=True, kw_only=True):
    """Whether a verdict still holds at the end of the data; times are RFC 3339 in UTC."""

    is_ongoing: bool
    since: str
    until: str | None
