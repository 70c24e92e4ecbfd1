"""The known bugs of KubeRay, one row each.

The releases of a row are the tags of ray-project/kuberay, from 1.0.0 on, that have the faulty code.
"""

from typing import Final, NamedTuple

RELEASES: Final = (
    *("1.0.0", "1.1.0", "1.1.1", "1.2.0", "1.2.1", "1.2.2", "1.3.0", "1.3.1", "1.3.2", "1.4.0", "1.4.1", "1.4.2"),
    *("1.5.0", "1.5.1", "1.5.2", "1.6.0", "1.6.1", "1.6.2", "1.7.0", "1.8.0"),
)
_REPOSITORY: Final = "https://github.com/ray-project/kuberay"
_CONTROLLER_RUNTIME: Final = "https://github.com/kubernetes-sigs/controller-runtime"


class Bug(NamedTuple):
    """One bug. Each of ``signs`` is a regular expression that must match for one object (see `bug_signs`)."""

    pull: int | None  # the pull request that fixed it
    releases: str  # ranges, joined by "and"
    summary: str
    signs: tuple[str, ...]
    needs_version: bool = False  # its signs are common, and mean nothing unless the release is known to have it
    path: str = ""  # of the fix, if no pull request is known
    repository: str = _REPOSITORY  # of the fix
    workaround: str = ""  # a sentence; needed while no release has the fix
    risk_sign: str = ""  # shows that the bug can strike, although its signs are missing
    is_panic: bool = False  # it makes the operator panic

    @property
    def link(self) -> str:
        """Where to read about it."""
        return f"{self.repository}/{self.path or f'pull/{self.pull}'}"

    def list_releases(self) -> list[str]:
        """Return the releases that have it, the oldest first."""
        bounds = ([RELEASES.index(end) for end in part.split(" to ")] for part in self.releases.split(" and "))
        return [release for ends in bounds for release in RELEASES[ends[0] : ends[-1] + 1]]


_OUT_OF_MEMORY: Final = r"^finding memory-limited"
_LOGGED_RUNNING: Final = r'"JobStatus": ?"RUNNING", ?"JobDeploymentStatus": ?"Running", ?"SubmissionMode": ?"'
"""The first line of a RayJob's reconcile."""


def _end_without(later: str) -> str:
    return rf"(?:(?!{later})[\s\S])*+\Z"


_STILL_RUNNING: Final = f"{_LOGGED_RUNNING}(?={_end_without('SubmissionMode.:')})"
_RUNNING_JOB: Final = f"(?:^RayJob Running, job RUNNING, |{_STILL_RUNNING})"
_STILL_UNKNOWN: Final = f"does not exist on the cluster{_end_without('does not exist on the|updateRayJobStatus')}"
"""Every job is unknown until it is submitted; then its status is updated."""
_SUBMITTED: Final = r"The Ray job was not found\. Submit"
_SUBMITTED_AGAIN: Final = rf'{_LOGGED_RUNNING}HTTPMode.*\n(?:(?!.*"SubmissionMode").*\n){{0,9}}.*{_SUBMITTED}'

_NIL_TIME: Final = r"time\.Time\.MarshalJSON called using nil \*Time pointer"
_LOGGING_QUEUE: Final = r"logr\.Logger\.Info\(.*\n.*\n.*priorityqueue.*\.logState\("
"""Two frames of a stack; logState alone is in every dump of all goroutines."""

# From controller-runtime 0.20.1 to 0.25.0, logState in pkg/controller/priorityqueue/priorityqueue.go encodes the items
# after it has released the lock, while the queue sets their ReadyAt to nil. That queue is the default from 0.23.0 on.
# KubeRay never chooses a queue; 1.6 has controller-runtime 0.22, 1.7.0 has 0.24.1, and 1.8.0 has 0.25.0.
QUEUE_DUMP_RACE: Final = Bug(
    3588,
    "1.7.0 to 1.8.0",
    "the operator sometimes panics at --zap-log-level=5 or above, in a data race while it logs its queue",
    (f"{_NIL_TIME}|{_LOGGING_QUEUE}",),
    repository=_CONTROLLER_RUNTIME,
    workaround="Set the operator's --zap-log-level to 4 or less.",
    risk_sign="^the operator logs its queue",
    is_panic=True,
)

BUGS: Final = (
    Bug(
        2077,
        "1.0.0 to 1.1.0",
        "the operator panics if a container has limits and no requests (1.0.0 only with Volcano); set requests",
        ("assignment to entry in nil map", r"utils\.calculatePodResource"),
        is_panic=True,
    ),
    Bug(
        2087,
        "1.1.0",
        "the operator deletes all workers if the CRDs are still those of 1.0.0; apply the new CRDs",
        (r'"workerReplicas": ?[1-9]\d*, ?"runningPods": ?(?:0, ?"diff": ?0|(\d+), ?"diff": ?-\1)\b',),
    ),
    Bug(
        2080,
        "1.1.0 to 1.1.1",
        "the chart's role does not let the operator watch Endpoints, which it tries for each RayService",
        (r'Failed to watch \*v1\.Endpoints: unknown|cannot watch resource \\*"endpoints',),
    ),
    Bug(
        2217,
        "1.0.0 to 1.1.1",
        "an evicted Pod whose restartPolicy is Always is never replaced; delete it",
        (r"The status of the \w+ Pod \S+ is (?:Failed|Succeeded)\. However|^head has stayed Failed",),
    ),
    Bug(
        2166,
        "1.0.0 to 1.1.1",
        "the operator does not find the head Service if the label app.kubernetes.io/name is overridden",
        (
            r"unable to find head service.*app\.kubernetes\.io/name:",
            r'^reason .*unable to find head service|app\.kubernetes\.io/name"?(?:: |=)"?(?!kuberay)\w',
        ),
    ),
    Bug(
        2343,
        "1.2.0",
        "a RayService that an earlier release created cannot update its head Service, and so keeps its old cluster",
        (r"spec\.clusterIP\S*: Invalid value: \S*None\S*: (?:may not change once set|field is immutable)",),
    ),
    Bug(
        2579,
        "1.0.0 to 1.2.2",
        "a restarted submitter submits its job again and fails, although the job runs",
        (r"Job with submission_id \S+ already exists",),
    ),
    Bug(
        2150,
        "1.0.0 to 1.2.2",
        "the operator creates too many Pods while its cache lags, and then deletes some",
        (r"Found \d+ head Pods; deleting extra head Pods",),
    ),
    Bug(
        3520,
        "1.3.0 to 1.3.2",
        "lowering replicas can delete more workers than it should",
        ("Randomly deleting Pod",),
        needs_version=True,
    ),
    Bug(
        3353,
        "1.3.0 to 1.3.2",
        "a RayCluster with numOfHosts above 1 never gets the state ready",
        (
            r"^RayCluster has all its workers|^reason cluster-not-ready .*Status\.State",
            r'^RayCluster has all its workers|(?i:num ?Of ?Hosts)"?: *(?:[2-9]|[1-9]\d)',
        ),
    ),
    Bug(
        3642,
        "1.1.0 to 1.3.2",
        "a RayJob runs on after its job has ended, for as long as its submitter does not exit; delete the submitter",
        (r"^RayJob Running, job (?:SUCCEEDED|FAILED), (?:K8sJobMode)?, lasting|\s(?:SUCCEEDED|FAILED) +Running ",),
    ),
    Bug(
        4080,
        "1.1.0 to 1.4.2",
        "a RayJob runs on for ever if a new head does not know its job; delete the RayJob",
        (f"{_RUNNING_JOB}(?:K8sJobMode|,)", f"{_STILL_UNKNOWN}|^submitter has completed"),
    ),
    Bug(
        4102,
        "1.0.0 to 1.4.2",
        "the operator panics if a RayJob has both clusterSelector and metadata; remove spec.metadata",
        ("nil pointer dereference", r"common\.GetK8sJobCommand"),
        is_panic=True,
    ),
    Bug(
        3923,
        "1.4.0 to 1.4.2",
        "the operator keeps the metrics of deleted RayJobs and RayClusters, so its memory grows with their number",
        (_OUT_OF_MEMORY,),
        needs_version=True,
    ),
    Bug(
        4443,
        "1.0.0 to 1.5.2",
        "each suspended RayJob is reconciled every 3 s",
        ("^many RayJobs are suspended", r"^finding (?:workers-saturated|resync-load) rayjob|^finding cpu-limited"),
    ),
    Bug(
        4041,
        "1.1.0 to 1.5.2",
        "KubeRay's probes call the ports 8265 and 52365 even if rayStartParams sets others; set probes of your own",
        (
            r"^reason probe-fails|^statement .*(?:Readiness|Liveness) probe failed",
            r"^statement .*has KubeRay.s probes|--dashboard-port=(?!8265)\d|--dashboard-agent-listen-port=(?!52365)\d",
        ),
    ),
    Bug(
        4476,
        "1.5.0 to 1.5.2",
        "the PodGroup of a finished RayJob keeps its share of Volcano's queue; delete the PodGroup",
        ("^RayJob (?:Complete|Failed),", "^statement PodGroup: Inqueue"),
    ),
    Bug(
        4270,
        "1.5.0 to 1.5.2",
        "the chart ignores its values for concurrency, QPS and burst if configuration.enabled is set",
        (r"^argument --?config\b", "^finding (?:setting-not-applied|workers-saturated|client-throttled)"),
    ),
    Bug(
        4739,
        "1.1.0 to 1.5.1 and 1.6.0",
        "a RayService's RayCluster stays suspended after Kueue has admitted it",
        ("^RayService has stayed resumed", "^RayCluster is suspended"),
    ),
    Bug(
        4836,
        "1.0.0 to 1.6.1",
        "a deleted RayCluster stays for as long as its Redis clean-up does not succeed",
        (r"^statement .*gcs-ft-redis-cleanup-finalizer.*, lasting",),
    ),
    Bug(
        4761,
        "1.0.0 to 1.6.2",
        "the operator keeps every Pod of the watched namespaces in memory, not only Ray's",
        (_OUT_OF_MEMORY,),
    ),
    Bug(
        4680,
        "1.2.0 to 1.6.2",
        "with --use-kubernetes-proxy a call to Ray has no time limit, so a hung head holds a reconcile worker for ever",
        (r"^argument --?use-kubernetes-proxy(?:=true)?$", "^a reconcile does not end"),
    ),
    Bug(
        4916,
        "1.1.0 to 1.6.2",
        "a RayJob in HTTPMode runs on for ever if its dashboard no longer answers",
        (f"{_RUNNING_JOB}HTTPMode", "^reason dashboard-unreachable"),
    ),
    Bug(
        4810,
        "1.4.0 to 1.6.2",
        "autoscalerOptions.version v1 has no effect where Ray defaults to v2; set RAY_enable_autoscaler_v2 instead",
        (r'^\s+"?[vV]ersion"?:\s+"?v1"?,?$', "(?i:autoscaler ?Options)", "ray/autoscaler/v2/"),
    ),
    Bug(
        None,
        "1.1.0 to 1.7.0",
        "a RayJob in HTTPMode is submitted again when its head is replaced, whatever backoffLimit says",
        (rf'{_SUBMITTED_AGAIN}|"old JobStatus": ?"RUNNING", ?"new JobStatus": ?"PENDING"', _SUBMITTED),
        path="blob/v1.8.0/ray-operator/controllers/ray/rayjob_controller.go",
    ),
    QUEUE_DUMP_RACE,
)
