"""What KubeRay states about a RayJob, and which of its fields are known."""

from functools import partial
from typing import Final

from advisor.knowledge.deadlines import SUBMITTER_CONTAINER, SUBMITTER_DEADLINE, SUBMITTER_TIMEOUT_SECONDS
from advisor.model.chain import LinkKind
from advisor.model.reason import OPERATOR_ENVIRONMENT, Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import Component, Pattern, Stage
from advisor.reasons.components.operator import REPORTERS

SPEC_FIELDS: Final = frozenset(
    """
    activeDeadlineSeconds backoffLimit rayClusterSpec submitterPodTemplate metadata clusterSelector submitterConfig
    managedBy deletionStrategy deletionPolicy entrypoint runtimeEnvYAML jobId submissionMode entrypointResources
    entrypointNumCpus entrypointNumGpus ttlSecondsAfterFinished preRunningDeadlineSeconds shutdownAfterJobFinishes
    suspend
    """.split()
)
STATUS_FIELDS: Final = {
    "read": "rayJobInfo rayClusterName jobStatus jobDeploymentStatus reason message startTime endTime rayClusterStatus "
    "observedGeneration jobStatusCheckFailureStartTime",
    "bookkeeping": "jobId dashboardURL succeeded failed",
}
"""The fields of its status, by what is done with them."""
STATES: Final = frozenset(
    "Initializing Running Complete Failed ValidationFailed Suspending Suspended Retrying Waiting".split()
)
FAILED_IN_RAY_REASONS: Final = ("AppFailed", "FAILED")
"""KubeRay's reason for a job that Ray reports as failed, and Ray's own status before KubeRay has acted on it."""
FAILED_IN_RAY: Final = f"status (?:{'|'.join(FAILED_IN_RAY_REASONS)})"
HEAD_SELECTOR: Final = "--selector ray.io/node-type=head,ray.io/cluster={cluster} --namespace {namespace}"
SUBMITTER_LOG: Final = "kubectl logs {job} --namespace {namespace} --tail 50"
SIDECAR_LOG: Final = f"kubectl logs {HEAD_SELECTOR} --container {SUBMITTER_CONTAINER} --tail 50"
SUBMITTER_TIMEOUT: Final = f"{SUBMITTER_TIMEOUT_SECONDS:.0f} s after the submitter's end"
READ_RESULT: Final = (
    "Before you run the job again, look for its result at the end of the submitter's log, if that still exists. Do not "
    "trust KubeRay's light-weight submitter, which reports success for failed jobs too."
)
"""For an unknown submitter. See ray-project/kuberay, ray-operator/rayjob-submitter, `TailJobLogs`."""
WEIGH_RESULT: Final = (
    "If the result is RUNNING, the submitter has lost the job's log stream. If the job had ended, tell whoever runs "
    "the operator. No setting changes that time."
)
CHECK_OPERATOR: Final = "Whoever runs the operator should check whether it was down or overloaded then."

_make_failure: Final = partial(Pattern, Kind.OTHER, stage=Stage.FAILURE, owner=Owner.WORKLOAD, link=LinkKind.OBJECT)
_make_submission_failure: Final = partial(
    _make_failure,
    link=LinkKind.SUBMITTER,
    meaning="its submitter failed",
    fix="Read the submitter's log: it shows whether the submission, the connection to the head or the job has failed.",
    commands=(SUBMITTER_LOG,),
)
_make_head_loss: Final = partial(
    _make_failure,
    on="status .*",
    link=LinkKind.HEAD,
    commands=("kubectl get events --namespace {namespace} --sort-by lastTimestamp",),
)
_make_check_timeout: Final = partial(
    _make_failure,
    on="status JobStatusCheckTimeoutExceeded",
    link=LinkKind.HEAD,
    is_result_unread=True,
    meaning="the operator could not read the job's status from Ray's dashboard for too long",
    fix="Find out whether the head failed, or the operator could not reach its port 8265. To wait longer, "
    f"raise RAYJOB_STATUS_CHECK_TIMEOUT_SECONDS (300) in {OPERATOR_ENVIRONMENT}.",
)
_make_deadline: Final = partial(
    _make_failure,
    meaning="it has passed its deadline",
    fix="Find out what took so long, or raise the deadline that the message names, and submit the RayJob again.",
)
_make_unread_result: Final = partial(
    _make_failure,
    is_result_unread=True,
    link=LinkKind.SUBMITTER,
    meaning=f"KubeRay had no result {SUBMITTER_TIMEOUT}, and the job may have succeeded: either the operator did not "
    "read its result in time, or the submitter ended before the job",
    fix=f"{READ_RESULT} {WEIGH_RESULT}",
    commands=(SUBMITTER_LOG,),
)
"""The message alone fits both causes; `advisor.reasons.endings` tells them apart where more is known."""
_PATTERNS: Final = {
    "ray-project/kuberay ray-operator/controllers/ray/rayjob_controller.go": (
        _make_head_loss(
            r"Ray head pod not found|previously submitted but no longer exists in the RayCluster",
            meaning="its head Pod was lost while the job ran",
            fix="The Events say what removed the head, such as an eviction or a spot node. Submit the RayJob again, or "
            "set spec.backoffLimit.",
        ),
        _make_head_loss(
            "Submitter completed but Ray job not found",
            meaning="Ray does not know its job, so its head was probably restarted or replaced",
            fix="The Events say what happened to the head, such as an eviction or a lack of memory. If "
            "status.jobStatus is empty, the submitter may never have submitted the job: read its log.",
        ),
        _make_submission_failure(
            r"Ray head pod (?:submitter )?container \S+ terminated (?:with exit code|after exceeding)",
            on="status SubmissionFailed",
            meaning="its submitter in the head Pod failed",
            commands=(),  # only the RayJob's status names the RayCluster
        ),
        _make_submission_failure(r"Job submission has failed\. Reason", on="status SubmissionFailed"),
        _make_submission_failure(on="status SubmissionFailed"),
        _make_submission_failure(r"^The submitter [\w ]+ has failed", on="log "),
        _make_deadline(on=r"status (?:PreRunning)?DeadlineExceeded"),
        _make_unread_result(SUBMITTER_DEADLINE.message_start, on="status .*"),
        _make_unread_result(r"^The RayJob has passed the submitterFinishedTimeout", on="log "),
        _make_deadline(r"^The RayJob has passed the", on="(?:log|status) "),
        _make_check_timeout("Job status checks have been failing since"),
        _make_check_timeout(),
        _make_failure(
            "does not transition to Complete or Failed",
            on="status JobDeploymentStatusTransitionGracePeriodExceeded",
            link=LinkKind.SUBMITTER,
            meaning="the job and its submitter did not end together",
            fix="Read the submitter's log: it went on after the job had ended. If it needs that time, raise "
            f"RAYJOB_DEPLOYMENT_STATUS_TRANSITION_GRACE_PERIOD_SECONDS (300) in {OPERATOR_ENVIRONMENT}.",
            commands=(SUBMITTER_LOG,),
        ),
        _make_failure(
            on="status JobDeploymentStatusTransitionGracePeriodExceeded",
            link=LinkKind.SUBMITTER,
            is_result_unread=True,
            meaning="KubeRay did not see both the job and its submitter end in time, and the job may have succeeded",
            fix=f"{READ_RESULT} The RayJob's status.message says which of them KubeRay has waited for.",
            commands=(SUBMITTER_LOG,),
        ),
        Pattern(None, on=FAILED_IN_RAY, meaning="the job was submitted, and failed within Ray"),
        Pattern(
            Kind.DASHBOARD_UNREACHABLE,
            on="status JobStatusCheckFailing",
            usual_seconds=60.0,
            is_symptom=True,
            meaning="the operator cannot read the job's status from Ray's dashboard",
        ),
        Pattern(
            Kind.INVALID_SPEC,
            r"RayClusterNotFound|cluster ?[sS]elector mode.*(?:not found|failed to find)",
            meaning="the RayCluster that spec.clusterSelector names does not exist",
            fix="Create that RayCluster, or submit the RayJob again with the name of one that exists.",
        ),
        Pattern(
            Kind.INVALID_SPEC,
            r"dashboard port is not found",
            meaning="the head's container lists ports, and none is named dashboard",
            fix="Add the port 8265 with the name dashboard to the head's container, or list no ports.",
        ),
        Pattern(
            Kind.CLUSTER_NOT_READY,
            r"^(?:Wait for the RayCluster\.Status\.State|waiting for the cluster to be ready)",
            on="log ",
            usual_seconds=600.0,
            is_symptom=True,
        ),
        Pattern(
            Kind.CLUSTER_NOT_READY,
            on=r"status (?:Initializing|WaitFor\w+)",
            is_fallback=True,
            usual_seconds=600.0,
            is_symptom=True,
        ),
    ),
    "ray-project/kuberay ray-operator/controllers/ray/{utils/validation.go,batchscheduler}": (
        Pattern(
            Kind.INVALID_SPEC,
            r"[Ff]ailed to (?:unmarshal|decode) [Rr]untimeEnv"
            r"|RayClusterSpec (?:or ClusterSelector must be set|are undefined)"
            r"|is not allowed to be suspended|mode doesn't support the suspend"
            r"|(?:KAI-Scheduler|gang scheduling) does not support RayJob",
        ),
    ),
}
COMPONENT: Final = Component("KubeRay's RayJob", _PATTERNS, reporters=REPORTERS)
