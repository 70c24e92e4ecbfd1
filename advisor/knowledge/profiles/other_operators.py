"""Profiles of operators other than KubeRay; the last one is for any operator on controller-runtime."""

from typing import Final

from advisor.knowledge.profile import ControllerProfile, Default, Knob, Profile, Recognition

_FLUX_CLIENT: Final = "fluxcd/pkg, runtime/client/client.go"
_FLUX_DEPLOYMENTS: Final = ("kustomize-controller", "helm-controller", "source-controller")
_FLUX_SOURCES: Final = ("gitrepository", "ocirepository", "helmrepository", "helmchart", "bucket")

FLUX: Final = Profile(
    name="flux",
    title="Flux",
    summary="A controller of Flux, such as the kustomize-controller.",
    recognised_by=Recognition(
        operators=("flux", *_FLUX_DEPLOYMENTS),
        controllers=("kustomization", "helmrelease", *_FLUX_SOURCES),
        series=("gotk_*",),
        labels={
            "job": tuple(f"{name}*" for name in _FLUX_DEPLOYMENTS),
            "container": ("kustomize-controller",),
            "pod": tuple(f"{name}-*" for name in _FLUX_DEPLOYMENTS),
        },
    ),
    concurrency=Knob(
        flag="--concurrent",
        words="its documentation goes to 10 with 2 CPUs and 2 GiB, and to 20 with a temporary folder in memory",
        defaults=(
            Default(value=4.0, controller="kustomization", source="fluxcd/kustomize-controller, main.go"),
            Default(value=4.0, controller="helmrelease", source="fluxcd/helm-controller, main.go"),
            *(
                Default(value=2.0, controller=kind, source="fluxcd/source-controller, main.go")
                for kind in _FLUX_SOURCES
            ),
        ),
    ),
    qps=Knob(
        flag="--kube-api-qps",
        words="without effect where the API server has priority and fairness: then the client does not limit itself",
        defaults=(
            Default(value=50.0, source=_FLUX_CLIENT),
            Default(
                value=-1.0,
                since="kustomize-controller 0.26 where the API server has priority and fairness",
                source=_FLUX_CLIENT,
            ),
        ),
    ),
    burst=Knob(
        flag="--kube-api-burst",
        words="without effect where the API server has priority and fairness, as the QPS",
        defaults=(
            Default(value=100.0, source=_FLUX_CLIENT),
            Default(value=300.0, since="kustomize-controller 0.34", source=_FLUX_CLIENT),
        ),
    ),
    docs=("Flux documentation, vertical scaling",),
    notes=(
        (
            "More workers share the node's disk, on which builds are made: of one push over 200 Kustomizations 4 "
            "workers took 10 to 15 s each, 8 took 25 to 45 s, 20 took 3 to 4 min (kustomize-controller#816)."
        ),
        (
            "Each build holds memory of its own, about 0.4 GB in one report: 20 workers were killed at 8 GiB where 5 "
            "ran stably (kustomize-controller#1111)."
        ),
        "A CPU limit of one core is the default of its installation; raise it before the workers (flux2#685).",
        "Throttling lines about GET of whole API groups are discovery and not writes (kustomize-controller#757).",
    ),
)

_KUEUE_FILE: Final = "config/components/manager/controller_manager_config.yaml"
_KUEUE_0_18: Final = f"kubernetes-sigs/kueue v0.18.0, {_KUEUE_FILE}"
_KUEUE_0_19: Final = f"kubernetes-sigs/kueue v0.19.0, {_KUEUE_FILE}"
_KUEUE_NAMES: Final = ("workload", "clusterqueue", "localqueue")
"""Its main controllers up to 0.10; from 0.11 on they are called ``workload_controller`` and so on."""


def _kueue_workers(controller: str, before: float, raised: float) -> tuple[Default, ...]:
    """Return a controller's default workers up to 0.18, and from 0.19 on."""
    return (
        Default(value=before, controller=controller, source=_KUEUE_0_18),
        Default(value=raised, controller=controller, since="0.19", source=_KUEUE_0_19),
    )


KUEUE: Final = Profile(
    name="kueue",
    title="Kueue",
    summary="Kueue's controller manager, which admits workloads and keeps the state of queues.",
    recognised_by=Recognition(
        operators=("kueue",),
        controllers=(
            *(f"{name}_controller" for name in (*_KUEUE_NAMES, "cohort", "resourceflavor", "admissioncheck")),
            *_KUEUE_NAMES,
        ),
        series=("kueue_*",),
    ),
    concurrency=Knob(
        words="set for each kind in its configuration, controller.groupKindConcurrency, as Workload.kueue.x-k8s.io",
        defaults=(
            *_kueue_workers("workload_controller", 5.0, 10.0),
            *_kueue_workers("clusterqueue_controller", 1.0, 5.0),
            *_kueue_workers("localqueue_controller", 1.0, 5.0),
        ),
    ),
    qps=Knob(
        field="clientConnection.qps",
        words="the QPS of its Kubernetes client, in its configuration",
        defaults=(Default(value=50.0, source=_KUEUE_0_18), Default(value=300.0, since="0.19", source=_KUEUE_0_19)),
    ),
    burst=Knob(
        field="clientConnection.burst",
        words="the Burst of its Kubernetes client, in its configuration",
        defaults=(Default(value=100.0, source=_KUEUE_0_18), Default(value=500.0, since="0.19", source=_KUEUE_0_19)),
    ),
    lease="c1f6bfd2.kueue.x-k8s.io",
    docs=("the discussions kueue#12411 and kueue#528",),
    notes=(
        (
            "Its maintainers prefer a client without limiter, together with the API server's priority and fairness, "
            "where that is there (kueue#12411)."
        ),
        (
            "On small clusters keep the controllers of queues at one worker: their status writes use up what the "
            "others need (kueue#528)."
        ),
        "One request ungates one Pod, so QPS is the most Pods that start in a second (kueue#12411).",
    ),
)

_CERT_MANAGER_DEFAULTS: Final = "cert-manager/cert-manager, internal/apis/config/controller/v1alpha1/defaults.go"

CERT_MANAGER: Final = Profile(
    name="cert-manager",
    title="cert-manager",
    summary="cert-manager's controller, which issues and renews certificates.",
    recognised_by=Recognition(
        operators=("cert-manager",),
        controllers=(
            *("certificates-trigger", "certificates-issuing", "certificates-key-manager", "certificates-readiness"),
            *("certificates-request-manager", "certificates-revision-manager", "certificates"),
        ),
        series=("certmanager_*",),
    ),
    concurrency=Knob(
        flag="--concurrent-workers",
        field="numberOfConcurrentWorkers",
        defaults=(Default(value=5.0, source=_CERT_MANAGER_DEFAULTS),),
    ),
    qps=Knob(
        flag="--kube-api-qps",
        field="kubernetesAPIQPS",
        defaults=(Default(value=20.0, source=_CERT_MANAGER_DEFAULTS),),
    ),
    burst=Knob(
        flag="--kube-api-burst",
        field="kubernetesAPIBurst",
        words="it must not be below QPS",
        defaults=(Default(value=50.0, source=_CERT_MANAGER_DEFAULTS),),
    ),
    docs=("cert-manager documentation, scaling cert-manager",),
    notes=(
        (
            "It is not built on controller-runtime: it counts each controller's calls and errors, but exposes neither "
            "work queues nor requests of the client (pkg/metrics/metrics.go). Give those as facts."
        ),
        (
            "Where the API server has priority and fairness, its page on scaling sets 10000 for both QPS and Burst, so "
            "that the client does not limit."
        ),
        "Several controllers write one object: conflicts are cured by server-side apply, not by workers.",
        "Large RSA keys are CPU: take ECDSA or smaller keys, or more CPU.",
        "A Burst below QPS is refused (notes of OpenShift's cert-manager operator 1.20).",
    ),
)

_ARGO_WORKERS: Final = "argoproj/argo-cd, cmd/argocd-application-controller/commands/argocd_application_controller.go"
_ARGO_CLIENT: Final = "argoproj/argo-cd, pkg/apis/application/v1alpha1/cluster_constants.go"
_WORKFLOW_FLAGS: Final = "argoproj/argo-workflows, cmd/workflow-controller/main.go"
_ARGO_REFRESH: Final = "app_reconciliation_queue"
_ARGO_OPERATION: Final = "app_operation_processing_queue"
_WORKFLOW_QUEUES: Final = {
    "workflow_queue": ("--workflow-workers", 32.0),
    "workflow_ttl_queue": ("--workflow-ttl-workers", 4.0),
    "pod_cleanup_queue": ("--pod-cleanup-workers", 4.0),
    "cron_wf_queue": ("--cron-workflow-workers", 8.0),
    "workflow_archive_queue": ("--workflow-archive-workers", 8.0),
}
"""Flag and default of the workers of each queue."""
_ARGO_QUEUE: Final = (
    "It is not built on controller-runtime: its work queues are read, but no series has the number of workers or "
    "failed reconciles. A store of metrics is searched by controller-runtime's series, so scrape it directly."
)

ARGO_CD: Final = Profile(
    name="argo-cd",
    title="Argo CD",
    summary="Argo CD's application controller; its workers are called processors.",
    recognised_by=Recognition(operators=("argocd", "argo-cd"), controllers=(_ARGO_REFRESH, _ARGO_OPERATION)),
    concurrency=Knob(
        flags={_ARGO_REFRESH: "--status-processors", _ARGO_OPERATION: "--operation-processors"},
        words="status and operation processors, which are set apart; its page has 50 and 25 for 1000 applications",
        defaults=(
            Default(value=20.0, controller=_ARGO_REFRESH, source=_ARGO_WORKERS),
            Default(value=10.0, controller=_ARGO_OPERATION, source=_ARGO_WORKERS),
        ),
    ),
    qps=Knob(
        variable="ARGOCD_K8S_CLIENT_QPS",
        words="for each cluster that it manages",
        defaults=(Default(value=50.0, source=_ARGO_CLIENT),),
    ),
    burst=Knob(
        variable="ARGOCD_K8S_CLIENT_BURST",
        words="twice the QPS where it is not set",
        defaults=(Default(value=100.0, source=_ARGO_CLIENT),),
    ),
    controllers=(ControllerProfile(name=_ARGO_REFRESH, external_calls=True, source="argo-cd#5795: it waits for Git"),),
    docs=("Argo CD operator manual, high availability",),
    notes=(
        _ARGO_QUEUE,
        (
            "One more status processor multiplied the calls to Git in one report: raise a little and watch the Git "
            "host (argo-cd#5795)."
        ),
        "A series that vanished with an upgrade is not zero (argo-cd#16315).",
    ),
)

ARGO_WORKFLOWS: Final = Profile(
    name="argo-workflows",
    title="Argo Workflows",
    summary="The workflow controller of Argo Workflows.",
    recognised_by=Recognition(
        operators=("argo-workflows",), controllers=tuple(_WORKFLOW_QUEUES), series=("argo_workflows_*",)
    ),
    concurrency=Knob(
        flags={queue: flag for queue, (flag, _) in _WORKFLOW_QUEUES.items()},
        words="each queue has workers of its own; more of them only with free CPU cores",
        defaults=tuple(
            Default(value=workers, controller=queue, source=_WORKFLOW_FLAGS)
            for queue, (_, workers) in _WORKFLOW_QUEUES.items()
        ),
    ),
    qps=Knob(flag="--qps", defaults=(Default(value=20.0, source=_WORKFLOW_FLAGS),)),
    burst=Knob(flag="--burst", defaults=(Default(value=30.0, source=_WORKFLOW_FLAGS),)),
    docs=("Argo Workflows documentation, scaling",),
    notes=(
        _ARGO_QUEUE,
        (
            "A second limiter, the resource rate limit of its configuration, lets one Pod after the other through: a "
            "constant rate below QPS is that one, and Burst changes nothing (argo-workflows#8576)."
        ),
        "Its health check ends a controller whose workflows wait for 5 minutes (argo-workflows#14526).",
        "More replicas do not share the work.",
    ),
)

_SPARK_FLAGS: Final = "kubeflow/spark-operator, cmd/operator/controller/start.go"

SPARK_OPERATOR: Final = Profile(
    name="spark-operator",
    title="Spark operator",
    summary="Kubeflow's operator for Spark applications.",
    recognised_by=Recognition(
        operators=("spark-operator",),
        controllers=(
            *("sparkapplication", "scheduledsparkapplication"),
            *("spark-application-controller", "scheduled-spark-application-controller"),
        ),
    ),
    concurrency=Knob(
        flag="--controller-threads",
        helm_value="controller.workers",
        words="the benchmark goes to 20 or 30 only with CPU",
        defaults=(Default(value=10.0, source=_SPARK_FLAGS),),
    ),
    qps=Knob(
        helm_value="controller.kubeAPIQPS",
        words="--kube-api-qps, which releases before 2.5.1 refuse",
        defaults=(Default(value=20.0, source=_SPARK_FLAGS),),
    ),
    burst=Knob(
        helm_value="controller.kubeAPIBurst",
        words="--kube-api-burst, which releases before 2.5.1 refuse",
        defaults=(Default(value=30.0, source=_SPARK_FLAGS),),
    ),
    docs=("Kubeflow documentation, Spark operator benchmarks",),
    notes=(
        (
            "A JVM is started for each submission: at 20 workers it took 1.8 CPUs a worker, and 7 to 11 % more was "
            "done than with 10 (Kubeflow's benchmark)."
        ),
        (
            "Its queue has a bucket of its own beside the client's: 10 a second with a burst of 100, which its chart "
            "raises to 50 and 500 (--workqueue-ratelimiter-bucket-qps; spark-operator#2186)."
        ),
        "More replicas are standbys; more operators, split by namespace, share the work (spark-operator#2192).",
    ),
)

_CONTROLLER_RUNTIME_CONFIG: Final = "kubernetes-sigs/controller-runtime, pkg/client/config/config.go"

GENERIC: Final = Profile(
    name="generic",
    title="controller-runtime",
    summary="Any operator that is built on controller-runtime: nothing is assumed but the library's own defaults.",
    concurrency=Knob(
        words="MaxConcurrentReconciles of the controller; its documentation says how it is set, if it can be",
        defaults=(Default(value=1.0, source="kubernetes-sigs/controller-runtime, pkg/controller/controller.go"),),
    ),
    qps=Knob(
        words="QPS of the operator's Kubernetes client; its documentation says how it is set, if it can be",
        defaults=(
            Default(value=20.0, source=_CONTROLLER_RUNTIME_CONFIG),
            Default(value=-1.0, since="controller-runtime 0.21", source=_CONTROLLER_RUNTIME_CONFIG),
        ),
    ),
    burst=Knob(
        words="Burst of the operator's Kubernetes client; its documentation says how it is set, if it can be",
        defaults=(
            Default(value=30.0, source=_CONTROLLER_RUNTIME_CONFIG),
            Default(value=0.0, since="controller-runtime 0.21", source=_CONTROLLER_RUNTIME_CONFIG),
        ),
    ),
    docs=("the operator's own documentation",),
    notes=(
        (
            "From controller-runtime 0.21 on the client does not limit itself unless the operator sets a QPS; which "
            "release an operator is built with is in no series, so no default of QPS and Burst is assumed."
        ),
        "Whether a reconcile waits for something outside the API server is not known.",
        "The client's durations and limiter waits are exposed only where the operator registers them.",
    ),
)
