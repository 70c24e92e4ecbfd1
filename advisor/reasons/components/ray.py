"""What Ray states: errors in its containers' logs and in a job's status, and the state of its autoscaler."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple

from advisor.model.chain import LinkKind
from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import ONLY_IF_PASTED, Component, KindPage, Pattern, Stage


class _Error(NamedTuple):
    """An error in a log; ``ends_job`` if a failed job's status has it too."""

    text: str
    meaning: str
    fix: str
    ends_job: bool = False
    is_about_head: bool = False  # another Pod's fault may cause it


_RAY_LOGS: Final = "/tmp/ray/session_latest/logs"  # noqa: S108 - a path in Ray's Pods
_ERRORS: Final = {
    "ray-project/ray python/ray/{scripts/scripts.py,_private/{services,node,parameter,utils}.py} src/ray": (
        _Error(
            r"Error: (?:No such option|Invalid value|Got unexpected extra|Option '|Missing (?:option|argument))"
            r"|is not a valid (?:JSON )?string|should only be specified when starting head node",
            "Ray refuses an option of its command",
            "Correct that entry of rayStartParams, or the quoting of a job's entrypoint; Ray's versions differ.",
        ),
        _Error(
            r"After taking into account object store|object store memory size is greater than|exceeds /dev/shm size",
            "Ray's object store does not fit into the container's memory",
            "Lower object-store-memory in rayStartParams, or raise the container's memory limit.",
        ),
        _Error(
            r"Attempting to cap (?:object store|Redis) memory usage at",
            "the container has too little memory for Ray's object store",
            "Raise the container's memory limit, or object-store-memory in rayStartParams if that is set.",
        ),
        _Error(
            r"is trying to use a port number|Failed to start the grpc server|because it's already occupied",
            "a port that Ray needs is taken",
            "Give each port in rayStartParams its own number, outside the workers' range. Check hostNetwork, too.",
        ),
        _Error(
            r"Version mismatch: |Ray version mismatch",
            "the versions of Ray or Python differ from the head's",
            "Use the same Ray and Python in the images of the head, the workers and the submitter.",
            ends_job=True,
        ),
        _Error(
            r"AuthenticationError|InvalidAuthToken|[Aa]uthentication token|Token authentication is enabled",
            "Ray's token authentication refuses a process",
            "Give this container the same RAY_AUTH_MODE and RAY_AUTH_TOKEN as the head, or set spec.authOptions.",
        ),
        _Error(
            r"RedisError|connect to Redis|Redis connection failed|redis storage is alive|\b(?:WRONGPASS|NOAUTH)\b"
            r"|does not match persisted value",
            "Ray cannot use its Redis",
            "Check that Redis runs, and its address and password in gcsFaultToleranceOptions or RAY_REDIS_ADDRESS.",
        ),
        _Error(
            r"Failed to connect to GCS within|GCS is not backed by a DB",
            "the GCS on Ray's head has stopped answering, or was restarted",
            f"Check whether the head restarted, or lacks memory or CPU; gcs_server.out in its {_RAY_LOGS} says more.",
            is_about_head=True,
        ),
        _Error(
            r"(?:Failed|Unable) to connect to GCS|Did GCS start successfully"
            r"|Failed to get cluster ID from GCS|Timed out while waiting for GCS|RpcError: failed to connect to all"
            r"|failed to connect to all addresses[^\n]{0,100}:6379\b",
            "Ray cannot reach the GCS on its head",
            "Look at the head first. If it is healthy, check DNS, network policies and meshes for its port 6379.",
            is_about_head=True,
        ),
        _Error(
            r"Failed to connect to Ray at address",
            "Ray's dashboard on the head cannot be reached",
            "Look at the head first. If it is healthy, check DNS, network policies and proxies for its port 8265.",
            is_about_head=True,
        ),
        _Error(
            r"Failed to start (?:the|a) dashboard|dashboard dependencies failed|--include-dashboard is not supported",
            "Ray's dashboard has not started, so the head takes no jobs and no Serve applications",
            f"The image needs ray[default]. If it has that, dashboard.log in {_RAY_LOGS} says why.",
        ),
        _Error(
            r"No available agent to submit job",
            "Ray's dashboard finds no agent that could start the job",
            f"Read dashboard_agent.log in the head's {_RAY_LOGS}, and check that its port 52365 is free.",
        ),
        _Error(
            r"\[exit code=-9\]",
            "one of Ray's processes was killed",
            "Mostly the kernel does that for lack of memory: compare the container's memory use with its limit.",
        ),
        _Error(
            r"The raylet exited immediately|current node timed out during startup|Failed to start GCS"
            r"|Some Ray subprocesses exited|have not registered with GCS",
            "one of Ray's processes fails",
            f"Its own log in {_RAY_LOGS} says why; mount a volume at /tmp/ray to keep that after a restart.",
        ),
    ),
    "ray-project/ray python/ray/autoscaler/_private/kuberay": (
        _Error(
            r"Autoscaler failed to detect `?CPU`? resources",
            "the autoscaler finds no CPU amount for a group",
            "Set num-cpus in that group's rayStartParams, or a CPU limit for its Ray container.",
        ),
        _Error(
            r"40[13] Client Error.*/(?:rayclusters|pods)|No such file.*/serviceaccount/(?:token|ca\.crt)",
            "the autoscaler may not use the Kubernetes API",
            "The head's service account needs its token mounted, get and patch on rayclusters, and get, list, "
            "watch and patch on pods.",
        ),
        _Error(
            r"host='kubernetes\.default",
            "the autoscaler cannot reach the Kubernetes API",
            "Check DNS, network policies and proxy variables of the head Pod, and the API server's certificate.",
        ),
        _Error(
            r"Invalid status transition from",
            "the autoscaler fails at a bug of Ray, and neither adds nor removes workers",
            "Restart the autoscaler's container, which forgets its state, and upgrade Ray.",
        ),
    ),
    "ray-project/ray python/ray/{dashboard/modules/job/job_manager.py,exceptions.py,_private/runtime_env}": (
        _Error(
            r"runtime_env setup failed|RuntimeEnvSetupError|Failed to set up runtime env|No matching distribution found"
            r"|No solution found when resolving|ERROR: (?:Could not|Cannot install|Invalid requirement|Failed)",
            "Ray cannot set up the runtime environment",
            "Correct the package or URL in the runtime environment, and check that the Pods can reach its source.",
            ends_job=True,
        ),
        _Error(
            r"Job supervisor actor (?:failed to start within|could not be scheduled)",
            "Ray found no node for the job's entrypoint",
            "Compare entrypointNumCpus, entrypointNumGpus and entrypointResources with what one Pod of a group offers.",
            ends_job=True,
        ),
        _Error(
            r"killed due to (?:the node running low on memory|memory pressure)|ray\.exceptions\.OutOfMemoryError",
            "Ray has killed a task or an actor for lack of memory",
            "Raise the memory limit of that group, or run fewer tasks on each of its Pods.",
            ends_job=True,
        ),
        _Error(
            r"(?:Unexpected error occurred|Job supervisor actor died): The actor died|failed to get job supervisor",
            "the job's supervisor process has died within Ray",
            f"Check whether its Pod, mostly the head, restarted or ran out of memory. Ray's logs are in {_RAY_LOGS}.",
            ends_job=True,
        ),
        _Error(
            r"been marked (?:as )?dead|because its node has died|NodeDiedError",
            "Ray has lost a node",
            "Find out whether that Pod was removed, ran out of memory, or had too little CPU to answer health checks.",
            ends_job=True,
        ),
        _Error(
            r"Worker exit type: SYSTEM_ERROR|A worker died or was killed|WorkerCrashedError",
            "a process that ran a task or an actor has died",
            f"Check whether its Pod ran out of memory or was removed; its own log is in that Pod's {_RAY_LOGS}.",
            ends_job=True,
        ),
        _Error(
            r"Job with submission_id \S+ already exists",
            "Ray already has a job with that ID",
            "The log of the first submitter says why it ended. On a shared RayCluster, leave spec.jobId empty.",
        ),
    ),
    "python/cpython, bash and Linux": (
        _Error(
            r"No module named|ImportError: ",
            "Python cannot import a module",
            "Install it in the image or the runtime environment. For your own code, check working_dir and its path.",
            ends_job=True,
        ),
        _Error(
            r"sh: [^\n]*(?:command )?not found|can't open file|exec /\S+: no such file",
            "the container does not have a command or file that it runs",
            "The image lacks it, or it is not on the PATH of this user and shell. Correct the image or the command.",
            ends_job=True,
        ),
        _Error(
            r"exec format error|<jemalloc>: Unsupported|Illegal instruction",
            "the image does not fit the node's processor",
            "Use an image for the node's architecture, such as one with the suffix -aarch64, or select other nodes.",
        ),
        _Error(
            r"Permission denied|Read-only file system",
            "the container may not use a file",
            "Check runAsUser and fsGroup; with a read-only root file system, mount a volume at that path and at /tmp.",
        ),
    ),
}
_ANY_ERROR: Final = _Error("", "", "Correct what this error names; the lines before it in the log show where it arose.")
_LOGS: Final = (
    "kubectl logs {restarted_pod} --container {restarted_container} --previous --namespace {namespace} --tail 100",
    "kubectl logs {pod} --container {container} --namespace {namespace} --tail 100",
    "kubectl logs {pod} --namespace {namespace} --tail 100",
)
_JOB_LOGS: Final = ("kubectl logs {job} --namespace {namespace} --tail 50",)
_ROUNDS_SECONDS: Final = 10.0
"""Three rounds of the autoscaler."""
_FIND_PODS: Final = "kubectl get pods --selector ray.io/is-ray-node=yes --namespace {namespace}"
_DESCRIBE_CLUSTER: Final = (
    "kubectl describe raycluster {name} --namespace {namespace}",
    "kubectl describe rayclusters --namespace {namespace}",
)
_KINDS: Final = {
    Kind.RAY_ERROR: KindPage(
        "Ray or its job logs an error", _ANY_ERROR.fix, Stage.PROGRAM, Owner.WORKLOAD, commands=(*_LOGS, _FIND_PODS)
    ),
    Kind.DEMAND_UNMET: KindPage(
        "Ray's tasks, actors or placement groups wait for resources",
        "One Pod must offer all that a task or bundle asks for. Add such a worker group or raise its maxReplicas, "
        "check that enableInTreeAutoscaling is true, or ask for less.",
        Stage.WAIT,
        Owner.WORKLOAD,
        commands=_DESCRIBE_CLUSTER,
        is_consequence=True,
    ),
    Kind.AUTOSCALER_WAITS: KindPage(
        "Ray's autoscaler waits for a change of its workers",
        "The RayCluster's Events and the operator's log say whether the operator was refused, or is behind or down.",
        Stage.CALL,
        Owner.PLATFORM,
        commands=_DESCRIBE_CLUSTER,
        is_consequence=True,
    ),
    Kind.AUTOSCALER_FAILS: KindPage(
        "Ray's autoscaler fails, so it neither adds nor removes workers",
        "Correct what the error names, or restart the autoscaler's container.",
        Stage.PROGRAM,
        Owner.WORKLOAD,
        commands=(
            "kubectl logs --selector ray.io/cluster={name} --container autoscaler --namespace {namespace} --tail 100",
            _FIND_PODS,
        ),
    ),
}


def _list_error_patterns(errors: Sequence[_Error]) -> Iterator[Pattern]:
    """Yield a pattern for each place in which an error can stand."""
    for error in errors:
        make = partial(Pattern, text=error.text, is_quotable=False, meaning=error.meaning, fix=error.fix)
        yield make(Kind.CONTAINER_CRASHES, on="container-log Exited", stage=Stage.PROGRAM, commands=_LOGS)
        on_head = "container-log (?:WaitsForHead)?" if error.is_about_head else "container-log WaitsForHead"
        yield make(Kind.WAITS_FOR_HEAD, on=on_head, detail=2, is_symptom=True, commands=(*_LOGS, _FIND_PODS))
        if not error.is_about_head:
            yield make(Kind.RAY_ERROR, on="container-log ")
        if error.text:
            yield make(Kind.AUTOSCALER_FAILS, on="ray RoundFailed", usual_seconds=_ROUNDS_SECONDS)
        if error.ends_job:
            yield make(Kind.RAY_ERROR, on="status AppFailed", link=LinkKind.JOB, commands=_JOB_LOGS)


_make_pasted: Final = partial(Pattern, is_quotable=False, usual_seconds=ONLY_IF_PASTED)
_make_unjoined: Final = partial(
    _make_pasted,
    Kind.AUTOSCALER_WAITS,
    meaning="a worker of the group {group} has a Pod, but has not joined Ray",
    fix="The Pod's Events say whether it waits for a node, its image or its container.",
    commands=("kubectl describe pods --selector ray.io/group={group} --namespace {namespace}",),
)
_AUTOSCALER: Final = (
    Pattern(Kind.AUTOSCALER_FAILS, on="ray RoundFailed", usual_seconds=_ROUNDS_SECONDS),
    # Only version 1 has a message of its own for a request that no group fits.
    Pattern(
        Kind.DEMAND_UNMET,
        r"can fulfill resource request ",
        on="ray Unfulfilled",
        is_quotable=False,
        detail=3,
        meaning="no group of Ray's nodes offers what a task or an actor asks for",
    ),
    _make_pasted(
        Kind.DEMAND_UNMET,
        on="ray Unfulfilled|ray AtMaximum",
        detail=3,
        meaning="no group of Ray's nodes offers what is asked for, or those that do have reached their maximum",
    ),
    _make_pasted(
        Kind.DEMAND_UNMET,
        r"'(?P<resource>(?!accelerator_type|node:|object_store)[\w.:/-]{1,63})': "
        r"(?=.*\nUsage: )(?!.*[\dB] (?P=resource)(?:,|$))",
        on="ray Demand",
        meaning="Ray's work waits for {resource}, which none of its running nodes has",
        is_symptom=True,
    ),
    _make_pasted(
        Kind.DEMAND_UNMET,
        "for each replica",
        on="ray Demand",
        meaning="Serve's replicas wait for resources, or for their runtime environment",
    ),
    _make_pasted(Kind.DEMAND_UNMET, on="ray Demand", is_symptom=True),
    Pattern(
        Kind.AUTOSCALER_WAITS,
        r"remove worker (?P<worker>[a-z0-9.-]*[a-z0-9])",
        on="ray Removal",
        is_quotable=False,
        usual_seconds=30.0,
        meaning="Ray's autoscaler does nothing until the operator has removed the worker {worker}",
        fix="Check that the operator runs and keeps up, and the Pod's finalizers. Delete the Pod to end the wait.",
        commands=("kubectl describe pod {worker} --namespace {namespace}",),
    ),
    Pattern(
        Kind.AUTOSCALER_WAITS,
        on="ray Removal",
        usual_seconds=30.0,
        meaning="Ray's autoscaler does nothing until the operator has removed the Pods in workersToDelete",
        fix="Check that the operator runs and keeps up, and the Pods' finalizers. Delete them to end the wait.",
    ),
    Pattern(
        Kind.AUTOSCALER_WAITS,
        r"type=(?P<group>[\w.-]+)",
        on="ray NoPod",
        is_quotable=False,
        usual_seconds=30.0,
        is_routine=True,
        meaning="Ray's autoscaler has asked for a worker of the group {group}, and has seen no Pod for it",
    ),
    _make_unjoined(r"type=(?P<group>[\w.-]+)", on="ray Unjoined", usual_seconds=120.0, is_routine=True),
    _make_pasted(Kind.AUTOSCALER_WAITS, on="ray Stuck", detail=0),
    _make_pasted(
        Kind.AUTOSCALER_WAITS,
        r"^(?P<group>[\w.-]+), \d+ launching|: [\w.-]+, (?:requested to launch|queu)",
        on="ray PendingNode",
        meaning="Ray's autoscaler has asked for workers, and has seen no Pods for them",
    ),
    _make_unjoined(r": (?P<group>[\w.-]+), ", on="ray PendingNode"),
    _make_pasted(
        Kind.OTHER,
        on="ray Idle(?:Time)?",
        stage=Stage.CHANGE,
        is_symptom=True,
        meaning="some of its workers are idle",
        fix="The autoscaler removes them after idleTimeoutSeconds, 60 by default. If they stay, check minReplicas, "
        "enableInTreeAutoscaling and the autoscaler's log.",
        commands=_DESCRIBE_CLUSTER,
        owner=Owner.WORKLOAD,
    ),
    Pattern(None, on="ray .*", meaning="neither an error nor a wait was recognised in Ray's lines"),
)
COMPONENT: Final = Component(
    "Ray",
    {
        **{source: tuple(_list_error_patterns(errors)) for source, errors in _ERRORS.items()},
        "ray-project/ray python/ray/autoscaler": (*_AUTOSCALER, *_list_error_patterns([_ANY_ERROR])),
    },
    _KINDS,
)
