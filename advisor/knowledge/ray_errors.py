"""Errors in the logs of Ray and its jobs, by the source of their wording; the first that matches decides."""

import re
from typing import Final, NamedTuple

from advisor.model.inputs.ray_state import AUTOSCALER_ENVIRONMENT
from advisor.model.reason import OPERATOR_ENVIRONMENT


class KnownError(NamedTuple):
    """An error in a log; ``ends_job`` if a failed job's status has it too."""

    text: str
    meaning: str
    fix: str
    ends_job: bool = False
    is_about_head: bool = False  # another Pod's fault may cause it
    is_of_client: bool = False  # so it does not explain why a head or a worker exits
    is_distinct: bool = True  # only a failure of Ray has these words, so they count anywhere in a paste
    on_head: tuple[str, str] = ("", "")  # meaning and fix if the head logs it, which it cannot blame on the head
    fix_with_address: str = ""  # if the message names a host and a port
    autoscaler_text: str = ""  # words that any program may log, and that mean this error if the autoscaler logs them


CHECK_CLUSTER_DOMAIN: Final = (
    "If it runs, check DNS. If the cluster's domain is not cluster.local, set CLUSTER_DOMAIN in "
    f"{OPERATOR_ENVIRONMENT}."
)
"""ray-project/kuberay, ray-operator/controllers/ray/utils/util.go."""
PROGRAM_EXIT: Final = re.compile("entrypoint command failed|due to an application error")
"""Ray's words for a command that ran and exited with an error (python/ray/dashboard/modules/job/job_supervisor.py)."""
_RAY_LOGS: Final = "/tmp/ray/session_latest/logs"  # noqa: S108 - a path in Ray's Pods
_OWN_GCS: Final = (
    "the head cannot reach its own GCS",
    (
        f"Read gcs_server.out in its {_RAY_LOGS}. Check the head's CPU and memory, its Redis if it has one, and that "
        "no proxy variable or mesh catches connections to its own address."
    ),
)
CHOOSE_AUTH_MODE: Final = (
    "Ray 2.61 and later require a token by default, and KubeRay turns that default off only from 1.8 on. Upgrade to "
    "KubeRay 1.8, or set spec.authOptions.mode to token (from 1.5.1 on). RAY_AUTH_MODE=disabled in all of Ray's "
    "containers works too, but lets anybody who reaches their ports run code."
)
"""ray-project/ray, pull request 67523; ray-project/kuberay, ray-operator/controllers/ray/common/pod.go."""
_HEAD_WITHOUT_TOKEN: Final = (
    "Ray's head does not start, because it has no authentication token",
    CHOOSE_AUTH_MODE,
)
ERRORS: Final = {
    "ray-project/ray python/ray/{scripts/scripts.py,_private/{services,node,parameter,utils}.py} src/ray": (
        KnownError(
            r"Error: (?:No such option|Invalid value|Got unexpected extra|Option '|Missing (?:option|argument))"
            r"|is not a valid (?:JSON )?string|should only be specified when starting head node",
            "Ray refuses an option of its command",
            "Correct that entry of rayStartParams, or the quoting of a job's entrypoint; Ray's versions differ.",
            is_distinct=False,
        ),
        KnownError(
            r"After taking into account object store|object store memory size is greater than|exceeds /dev/shm size",
            "Ray's object store does not fit into the container's memory",
            "Lower object-store-memory in rayStartParams, or raise the container's memory limit.",
        ),
        KnownError(
            r"Attempting to cap (?:object store|Redis) memory usage at",
            "the container has too little memory for Ray's object store",
            "Raise the container's memory limit, or object-store-memory in rayStartParams if that is set.",
        ),
        KnownError(
            r"is trying to use a port number|Failed to start the grpc server|because it's already occupied",
            "a port that Ray needs is taken",
            "Give each port in rayStartParams its own number, outside the workers' range. Check hostNetwork, too.",
        ),
        KnownError(
            r"Version mismatch: The cluster|Ray version mismatch|Python minor versions differ between client",
            "the versions of Ray or Python differ from the head's",
            "Use the same Ray and Python in the head, the workers, the submitter and any client.",
            ends_job=True,
        ),
        # Ray raises this as an AuthenticationError, with a hint about tokens (ray-project/ray, issue 60860).
        KnownError(
            r"WrongClusterID|accessing GCS after it has restarted",
            "the GCS on Ray's head has restarted, and this process still has the ID of the earlier cluster",
            f"Restart this process, and find out why the head restarted: gcs_server.out in its {_RAY_LOGS} says more. "
            "Tokens have no part in this error.",
        ),
        # Only `ray start --head` goes on like this.
        KnownError(r"no authentication token was found\. Run `ray get-auth-token --generate`", *_HEAD_WITHOUT_TOKEN),
        KnownError(
            r"Token authentication is enabled (?:but no authentication token|on this client, but it has no token)",
            "a process of Ray uses token authentication, but it has no token, or its cluster uses none",
            "Give it the head's RAY_AUTH_MODE and RAY_AUTH_TOKEN. Ray 2.61 and later require a token by default, so if "
            "the head runs without one, set RAY_AUTH_MODE=disabled here too.",
            on_head=_HEAD_WITHOUT_TOKEN,
            is_distinct=False,
        ),
        KnownError(
            r"AuthenticationError|InvalidAuthToken|[Aa]uthentication token|Token authentication is enabled",
            "Ray's token authentication refuses a process",
            "Give this container the same RAY_AUTH_MODE and RAY_AUTH_TOKEN as the head, or set spec.authOptions.",
            on_head=(
                "Ray's token authentication refuses a process of the head itself",
                (
                    f"Read gcs_server.out in its {_RAY_LOGS}. Check the Secret of its token; with Kubernetes token "
                    "authentication, the head's service account and its RoleBindings."
                ),
            ),
            is_distinct=False,
        ),
        KnownError(
            r"RedisError|connect to Redis|Redis connection failed|redis storage is alive|\b(?:WRONGPASS|NOAUTH)\b"
            r"|does not match persisted value",
            "Ray cannot use its Redis",
            "Check that Redis runs, and its address and password in gcsFaultToleranceOptions or RAY_REDIS_ADDRESS.",
            is_distinct=False,
        ),
        KnownError(
            r"Failed to connect to GCS within|GCS is not backed by a DB",
            "the GCS on Ray's head has stopped answering, or was restarted",
            f"Check whether the head restarted, or lacks memory or CPU; gcs_server.out in its {_RAY_LOGS} says more.",
            is_about_head=True,
            on_head=_OWN_GCS,
        ),
        KnownError(
            r"(?:DNS resolution failed|errors resolving)[^\n]{0,150}\.svc\.cluster\.local:6379\b",
            "Ray cannot reach the GCS on its head, whose name is not found",
            f"Look at the head first. {CHECK_CLUSTER_DOMAIN}",
            is_about_head=True,
            on_head=_OWN_GCS,
        ),
        KnownError(
            r"(?:Failed|Unable) to connect to GCS|Did GCS start successfully"
            r"|Failed to get cluster ID from GCS|Timed out while waiting for GCS|RpcError: failed to connect to all"
            r"|(?:failed to connect to all addresses|DNS resolution failed for)[^\n]{0,150}:6379\b",
            "Ray cannot reach the GCS on its head",
            "Look at the head first. If it is healthy, check DNS, network policies and meshes for its port 6379.",
            is_about_head=True,
            on_head=_OWN_GCS,
            fix_with_address="Check that {address} is the head's Service and GCS port, which is 6379 unless its "
            "rayStartParams set another. If so, look at the head, then at DNS, network policies and meshes.",
        ),
        KnownError(
            r"Failed to connect to Ray at address|port=8265\): Max retries exceeded|connect to \S+ port 8265\b",
            "Ray's dashboard on the head cannot be reached",
            "Look at the head first. If it is healthy, check DNS, network policies and proxies for its port 8265.",
            fix_with_address="Check that {address} is the head's Service and dashboard port, which is 8265 unless its "
            "rayStartParams set another. If so, look at the head, then at DNS, network policies and proxies.",
            is_about_head=True,
            is_of_client=True,
        ),
        KnownError(
            r"Failed to start (?:the|a) dashboard|dashboard dependencies failed|--include-dashboard is not supported",
            "Ray's dashboard has not started, so the head takes no jobs and no Serve applications",
            f"The image needs ray[default]. If it has that, dashboard.log in {_RAY_LOGS} says why.",
        ),
        KnownError(
            r"No available agent to submit job",
            "Ray's dashboard finds no agent that could start the job",
            f"Read dashboard_agent.log in the head's {_RAY_LOGS}, and check that its port 52365 is free.",
        ),
        KnownError(
            r"This node has an IP address of \S+ and Ray expects|Could not find any running Ray instance",
            "a program finds no Ray node where it runs",
            "Outside of Ray's Pods, submit it as a job to the head's port 8265, or connect to ray://HEAD:10001.",
            is_of_client=True,
        ),
        KnownError(
            r"is over [\d.]+% full, available space|OutOfDiskError|ObjectStoreFullError",
            "Ray's object store, or the disk to which it spills, is full or nearly full",
            "Mount a larger volume at /tmp/ray, raise object-store-memory, or keep fewer objects at a time.",
            ends_job=True,
        ),
        KnownError(
            r"\[exit code=-9\]|: line \d+: +\d+ Killed ",
            "one of the container's processes was killed",
            "Mostly the kernel does that for lack of memory: compare the container's memory use with its limit.",
        ),
        KnownError(
            r"The raylet exited immediately|current node timed out during startup|Failed to start GCS"
            r"|Some Ray subprocesses exited|have not registered with GCS|Termination is unexpected\."
            r"|Failed to register worker (?:\w+ )?to Raylet",
            "one of Ray's processes fails",
            f"Its own log in {_RAY_LOGS} says why; mount a volume at /tmp/ray to keep that after a restart.",
        ),
    ),
    "ray-project/ray python/ray/autoscaler/_private/kuberay": (
        KnownError(
            r"Autoscaler failed to detect `?CPU`? resources",
            "the autoscaler finds no CPU amount for a group",
            "Set num-cpus in that group's rayStartParams, or a CPU limit for its Ray container.",
        ),
        KnownError(
            r"401 Client Error.*/(?:rayclusters|pods)",
            "the Kubernetes API no longer accepts the autoscaler's token",
            "The token has expired, or the head's service account was deleted or created anew. Check that the account "
            "exists, then delete the head Pod, so that the next one gets a new token. That ends the running jobs.",
            is_distinct=False,
        ),
        KnownError(
            r"403 Client Error.*/(?:rayclusters|pods)",
            "the autoscaler may not use the Kubernetes API",
            # ray-project/kuberay, ray-operator/controllers/ray/common/rbac.go
            "The head's service account needs get and patch on rayclusters, and from KubeRay 1.8 on also delete. It "
            "needs get, list, watch and patch on pods, and patch on pods/resize. KubeRay never updates the Role that "
            "it has created, so one from an earlier release may lack a rule.",
            is_distinct=False,
        ),
        KnownError(
            r"No such file.*/serviceaccount/(?:token|ca\.crt)",
            "the autoscaler has no token for the Kubernetes API",
            "Set automountServiceAccountToken to true in the head's Pod template.",
            is_distinct=False,
        ),
        # From Ray 2.40 on, the host is $KUBERNETES_SERVICE_HOST, an IP address. The autoscaler uses no other HTTPS.
        KnownError(
            r"host='kubernetes\.default[^\n]{0,60}Read timed out",
            "the Kubernetes API does not answer the autoscaler in time",
            "Check the API server's load, and the head's way to it. To wait longer with Ray 2.40 or later, raise "
            f"KUBERAY_REQUEST_TIMEOUT_S (60) in {AUTOSCALER_ENVIRONMENT}.",
            is_distinct=False,
            autoscaler_text=r"HTTPSConnectionPool\(host=[^\n]{0,80}Read timed out",
        ),
        KnownError(
            r"host='kubernetes\.default",
            "the autoscaler cannot reach the Kubernetes API",
            "Check DNS, network policies and proxy variables of the head Pod, and the API server's certificate.",
            is_distinct=False,
            autoscaler_text=r"HTTPSConnectionPool\(host=",
        ),
        KnownError(
            r"Invalid status transition from",
            "the autoscaler fails at a bug of Ray, and neither adds nor removes workers",
            "Restart the autoscaler's container, which forgets its state, and upgrade Ray.",
        ),
    ),
    "ray-project/ray python/ray/{dashboard/modules/job/job_manager.py,exceptions.py,_private/runtime_env}": (
        KnownError(
            r"GetOrCreateRuntimeEnv request failed|Runtime Env Agent timed out",
            "Ray's agent for runtime environments does not answer",
            f"Read runtime_env_agent.log in {_RAY_LOGS}. With an HTTP proxy, put the Pods' addresses in no_proxy.",
            ends_job=True,
        ),
        KnownError(
            r"runtime_env setup failed|RuntimeEnvSetupError|Failed to (?:set ?up|create) runtime[ _]env",
            "Ray cannot set up the runtime environment",
            "Correct the package or URL in the runtime environment, and check that the Pods can reach its source.",
            ends_job=True,
        ),
        KnownError(
            r"Package size \S+ exceeds the maximum size|Request failed with status code 413",
            "the job's working directory is too large for its upload",
            "Leave files out with excludes, or give working_dir as a URL. An ingress has its own limit for requests.",
        ),
        KnownError(
            r"Job supervisor actor (?:failed to start within|could not be scheduled)",
            "Ray found no node for the job's entrypoint",
            "Compare entrypointNumCpus, entrypointNumGpus and entrypointResources with what one Pod of a group offers.",
            ends_job=True,
        ),
        KnownError(
            r"killed due to (?:the node running low on memory|memory pressure)|ray\.exceptions\.OutOfMemoryError",
            "Ray has killed a task or an actor for lack of memory",
            "Raise the memory limit of that group, or run fewer tasks on each of its Pods.",
            ends_job=True,
        ),
        KnownError(
            r"(?:Unexpected error occurred|Job supervisor actor died): The actor died|failed to get job supervisor",
            "the job's supervisor process has died within Ray",
            f"Check whether its Pod, mostly the head, restarted or ran out of memory. Ray's logs are in {_RAY_LOGS}.",
            ends_job=True,
        ),
        KnownError(
            r"been marked (?:as )?dead|because its node has died|NodeDiedError",
            "Ray has lost a node",
            "Find out whether that Pod was removed, ran out of memory, or had too little CPU to answer health checks.",
            ends_job=True,
        ),
        KnownError(
            r"[Ww]orker exit type: SYSTEM_ERROR|A worker died or was killed|WorkerCrashedError",
            "a process that ran a task or an actor has died",
            f"Check whether its Pod ran out of memory or was removed; its own log is in that Pod's {_RAY_LOGS}.",
            ends_job=True,
        ),
        KnownError(
            r"\b(?:OwnerDied|ObjectLost|ObjectFetchTimedOut|ObjectReconstructionFailed\w*)Error",
            "an object in Ray's store is lost or cannot be fetched",
            "Find out whether the Pod that held or created it was removed, ran out of memory, or cannot be reached.",
            ends_job=True,
        ),
        KnownError(
            r"Job with submission_id \S+ already exists",
            "Ray already has a job with that ID",
            "The log of the first submitter says why it ended. On a shared RayCluster, leave spec.jobId empty.",
        ),
    ),
    "ray-project/ray python/ray/util/client": (
        KnownError(
            r"[Rr]ay [Cc]lient connection time(?:out|d out)",
            "Ray Client cannot reach the head",
            "Check that the head runs with ray[client], and the way to its port 10001: an ingress must pass gRPC.",
            is_about_head=True,
            is_of_client=True,
        ),
        KnownError(
            r"Failed to reconnect the data channel|the Ray client has already been disconnected",
            "Ray Client has lost its connection to the head",
            "Check whether the head restarted, or a proxy ended the connection. Submit long work as a job instead.",
            is_about_head=True,
            is_of_client=True,
        ),
    ),
    "python/cpython, pypa/pip, astral-sh/uv, pytorch/pytorch, bash and Linux": (
        KnownError(
            r"No matching distribution found|No solution found when resolving|ERROR: Invalid requirement"
            r"|ERROR: (?:Could not (?:find|install|build|open)|Cannot install|Failed (?:to )?build)",
            "a Python package cannot be installed",
            "Correct the package in the runtime environment or the command, and check that the Pods reach its source.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"No module named|(?:Import|ModuleNotFound)Error[:)]",
            "Python cannot import a module",
            "Install it in the image or the runtime environment. For your own code, check working_dir and its path.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"sh: [^\n]{0,20}\bray: (?:command )?not found",
            "the container does not have a command that it runs: ray",
            "Install Ray in the image, and put it on the image's PATH. If only a shell's profile does that, set "
            f"ENABLE_LOGIN_SHELL=true in {OPERATOR_ENVIRONMENT}: from 1.4 on, KubeRay starts no login shell.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"sh: [^\n]*(?:command )?not found|can't open file|exec /\S+: no such file",
            "the container does not have a command or file that it runs",
            "The image lacks it, or it is not on the PATH of this user and shell. Correct the image or the command.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"exec format error|<jemalloc>: Unsupported|Illegal instruction",
            "the image does not fit the node's processor",
            "Use an image for the node's architecture, such as one with the suffix -aarch64, or select other nodes.",
            is_distinct=False,
        ),
        KnownError(
            r"Permission denied|Read-only file system",
            "the container may not use a file",
            "Check runAsUser and fsGroup; with a read-only root file system, mount a volume at that path and at /tmp.",
            is_distinct=False,
        ),
        KnownError(
            r"(?:what\(\):|thread|fork)[^\n]{0,30}Resource temporarily unavailable|can't start new thread"
            r"|Too many open files",
            "the container has reached its limit of threads or of open files",
            "Raise the kubelet's podPidsLimit or `ulimit -n`, or lower num-cpus: Ray starts a process for each CPU.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"CERTIFICATE_VERIFY_FAILED",
            "a server's TLS certificate is not trusted",
            "Give the container the CA of that server, or of the proxy before it; for Ray's own TLS, RAY_TLS_CA_CERT.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"No space left on device",
            "a volume of the container is full",
            "Run df in the Pod, and enlarge that volume. Ray writes to /tmp/ray and /dev/shm.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"CUDA out of memory|CUDA error: out of memory",
            "a GPU has too little memory for the program",
            "Use smaller batches, fewer tasks on each GPU, or GPUs with more memory.",
            ends_job=True,
            is_distinct=False,
        ),
        KnownError(
            r"No CUDA GPUs are available|Found no NVIDIA driver",
            "the program finds no GPU",
            "The task or actor must ask for num_gpus, and its Pod needs a limit for nvidia.com/gpu.",
            ends_job=True,
            is_distinct=False,
        ),
    ),
    "vllm-project/vllm ray_utils.py, and its executor for Ray": (
        KnownError(
            r"Current node has no GPU available|Ray does not allocate any GPUs on the driver node",
            "Ray has no free GPU for vLLM on the node where it starts",
            "See in `ray status -v` whether that node has GPUs, and whether they are reserved. If it has none, start "
            "vLLM in a Pod with a limit for nvidia.com/gpu. If vLLM's own deployment or task holds them with num_gpus, "
            "ask for them in the bundles of its placement group instead.",
            ends_job=True,
        ),
    ),
    # These wrap other errors, whose rows say more.
    "ray-project/ray python/ray/{util/client,serve/_private/deployment_state.py} src/ray/util/logging.cc": (
        KnownError(
            r"Initialization failure from server|Starting Ray client server failed",
            "the head cannot start a session for Ray Client",
            f"Use the head's Ray and Python in the client. ray_client_server_*.err in {_RAY_LOGS} says more.",
        ),
        KnownError(
            r"The deployment failed to start \d+ times in a row",
            "the replicas of a Serve deployment fail at their start",
            f"Correct the deployment's constructor or health check; its log is in {_RAY_LOGS}/serve.",
        ),
        KnownError(
            r"\*\*\* SIG(?:SEGV|ABRT|BUS|FPE) received at time",
            "a process of Ray has crashed in native code",
            "The stack below that line names the library. Try another release of it.",
            ends_job=True,
        ),
        KnownError(
            r"Check failed: ",
            "a process has stopped at a failed internal check",
            "Unless the line names a fault to correct, search Ray's issues for it, and try a newer release of Ray.",
            ends_job=True,
            is_distinct=False,
        ),
    ),
}
_ALL: Final = [error for errors in ERRORS.values() for error in errors]
ANY_KNOWN: Final = re.compile("|".join(error.text for error in _ALL))
OF_CLIENT: Final = re.compile("|".join(error.text for error in _ALL if error.is_of_client))
DISTINCT: Final = re.compile("|".join(error.text for error in _ALL if error.is_distinct))
