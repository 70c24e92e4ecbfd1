"""Series of the process: Kubernetes client, leader election, Go runtime and container.

KubeRay registers the client's histograms in ray-project/kuberay,
ray-operator/controllers/ray/metrics/client_go_metrics.go.
"""

from functools import partial
from typing import Final

from advisor.knowledge.metrics.metric import Metric

CLIENT_BUCKETS_SECONDS: Final = (0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0)
# fmt: off
CLIENT_BUCKETS_BYTES: Final = (
    64.0, 256.0, 512.0, 1024.0, 4096.0, 16384.0, 65536.0, 262144.0, 1048576.0, 4194304.0, 16777216.0,
)
# fmt: on

_client_metric = partial(Metric, family="client", exposed_by="kuberay", since="1.7", labels=("verb", "host"))

CLIENT_METRICS: Final[tuple[Metric, ...]] = (
    Metric(
        name="rest_client_requests_total",
        labels=("code", "method", "host"),
        unit="requests",
        family="client",
        exposed_by="client-go",
        meaning="Attempts to reach the API server, by HTTP code and method.",
        not_meaning=(
            "Not comparable with --qps: each kind has its own bucket, so the total neither proves nor excludes "
            "throttling. 409 is a conflict only on PUT or PATCH; on POST it means that the object exists."
        ),
        note=(
            "Includes watches (as GET), lease renewals and Events. No client metric covers dashboard calls or names "
            "the kind. The label is method here and verb in the others."
        ),
    ),
    _client_metric(
        name="rest_client_request_duration_seconds",
        unit="seconds",
        meaning="Duration of a request from before the limiter until the body is read.",
        not_meaning="Not the API server's latency: it contains the client's own limiter wait, Retry-After sleeps and "
        "retries. Subtract rest_client_rate_limiter_duration_seconds.",
        note=(
            "Excludes watches. Includes the lease write every 2 s, which dominates on an idle operator. Since 1.8 "
            "the client's histograms are also native; a store that keeps only that form has no _sum, _count or "
            "_bucket."
        ),
        buckets=CLIENT_BUCKETS_SECONDS,
    ),
    _client_metric(
        name="rest_client_rate_limiter_duration_seconds",
        unit="seconds",
        meaning="Wait in the client's token bucket, observed for every attempt, even if it is zero.",
        not_meaning=(
            "Short waits can still matter: with one worker no wait exceeds 1/QPS, yet the limiter may take nearly "
            "all its time. Before 1.7 the metric is missing even if the client is throttled."
        ),
        note=(
            "Has no samples while the limiter is off. The share above 5 ms and the share of worker time are more "
            "useful than a quantile."
        ),
        buckets=CLIENT_BUCKETS_SECONDS,
    ),
    _client_metric(
        name="rest_client_request_retries_total",
        labels=("code", "verb", "host"),
        unit="requests",
        meaning="Retries inside the client, after 429, some 5xx responses and lost connections.",
        not_meaning="Not reconcile retries; most of these never become a reconcile error.",
        note="The series appears with the first retry.",
    ),
    _client_metric(
        name="rest_client_request_size_bytes",
        unit="bytes",
        meaning="Size of request bodies.",
        not_meaning="Not network traffic: headers, watches and retries are missing.",
        buckets=CLIENT_BUCKETS_BYTES,
    ),
    _client_metric(
        name="rest_client_response_size_bytes",
        unit="bytes",
        meaning="Size of response bodies.",
        not_meaning="Not network traffic: watches, the largest part, are missing.",
        buckets=CLIENT_BUCKETS_BYTES,
    ),
    _client_metric(
        name="rest_client_dns_resolution_duration_seconds",
        labels=("host",),
        unit="seconds",
        meaning="Time to resolve the API server's name.",
        not_meaning="A missing series is not a failure: an IP address needs no lookup.",
        buckets=CLIENT_BUCKETS_SECONDS[:-1],
    ),
)

ELECTION_METRICS: Final[tuple[Metric, ...]] = (
    Metric(
        name="leader_election_master_status",
        labels=("name",),
        unit="boolean",
        family="election",
        exposed_by="controller-runtime",
        meaning="1 while this replica holds the lease ray-operator-leader, 0 while it stands by.",
        not_meaning=(
            "0 does not mean that the replica is broken: a standby has no queue or controller metrics by design."
        ),
        note="Join other series on the instance that shows 1; losing the lease ends the process.",
        since="1.1",
    ),
)

_process_metric = partial(Metric, family="process", exposed_by="process")
_go_metric = partial(Metric, family="process", exposed_by="go")

PROCESS_METRICS: Final[tuple[Metric, ...]] = (
    _process_metric(
        name="process_cpu_seconds_total",
        unit="seconds",
        meaning="CPU time used by the operator.",
        not_meaning=(
            "An average below the limit does not exclude CPU throttling, because the quota applies to each 100 ms."
        ),
    ),
    _process_metric(
        name="process_resident_memory_bytes",
        unit="bytes",
        meaning="Resident memory of the process.",
        not_meaning="Not what the kernel compares with the limit; that is the container's working set.",
    ),
    _process_metric(
        name="process_start_time_seconds",
        unit="unix seconds",
        meaning="When the process started; a change is a restart and resets every counter.",
        not_meaning="Not the time when this replica became the leader.",
    ),
    _process_metric(
        name="process_virtual_memory_bytes",
        unit="bytes",
        meaning="Address space of the process.",
        not_meaning="Not memory in use: Go reserves far more than it touches.",
    ),
    _process_metric(
        name="process_virtual_memory_max_bytes",
        unit="bytes",
        meaning="Limit of the address space, as set for the process.",
        not_meaning="Not the container's memory limit.",
    ),
    _process_metric(
        name="process_open_fds",
        unit="file descriptors",
        meaning="Open file descriptors.",
        not_meaning="Not requests in flight: those share few connections.",
    ),
    _process_metric(
        name="process_max_fds",
        unit="file descriptors",
        meaning="Limit of open file descriptors.",
        not_meaning="Not a limit of concurrent requests.",
    ),
    _process_metric(
        name="process_network_receive_bytes_total",
        unit="bytes",
        meaning="Bytes received in the process's network namespace.",
        not_meaning="Not API traffic alone: it includes scrapes, probes and the Pod's other containers.",
        since=None,
    ),
    _process_metric(
        name="process_network_transmit_bytes_total",
        unit="bytes",
        meaning="Bytes sent from the process's network namespace.",
        not_meaning="Not API traffic alone: it includes scrapes, probes and the Pod's other containers.",
        since=None,
    ),
    _go_metric(
        name="go_goroutines",
        unit="goroutines",
        meaning="Number of goroutines.",
        not_meaning="Not busy workers: informers, watches and idle connections have goroutines too.",
    ),
    _go_metric(
        name="go_memstats_alloc_bytes",
        unit="bytes",
        meaning="Heap in use by live and not yet collected objects.",
        not_meaning="Not the memory that counts against the limit.",
    ),
    _go_metric(
        name="go_memstats_alloc_bytes_total",
        unit="bytes",
        meaning="Bytes ever allocated; its rate is the pressure on the garbage collector.",
        not_meaning="Not growth of memory.",
    ),
    _go_metric(
        name="go_memstats_heap_inuse_bytes",
        unit="bytes",
        meaning="Heap spans that hold at least one object.",
        not_meaning="Not the memory that counts against the limit.",
    ),
    _go_metric(
        name="go_sched_gomaxprocs_threads",
        unit="threads",
        meaning="Threads that can run Go code in parallel.",
        not_meaning="Not the CPU limit: it is a whole number of threads, and before 1.6 it follows the node.",
        since="1.4",
    ),
    _go_metric(
        name="go_sched_latencies_seconds",
        unit="seconds",
        meaning="Time that runnable goroutines waited for a thread, a sign of CPU starvation.",
        not_meaning="Low values do not exclude CPU throttling: a stopped container does not see its own pause.",
        note="Bounds are about a factor of ten apart: use sum and count.",
        since="1.4",
        buckets=(6.4e-08, 6.4e-07, 7.168e-06, 8.192e-05, 0.000917504, 0.01048576, 0.117440512),
    ),
)

_CONTAINER: Final = ("namespace", "pod", "container")
_container_metric = partial(Metric, family="container", exposed_by="cadvisor", since=None, labels=_CONTAINER)
_state_metric = partial(Metric, family="container", exposed_by="kube-state-metrics", since=None, labels=_CONTAINER)

CONTAINER_METRICS: Final[tuple[Metric, ...]] = (
    _container_metric(
        name="container_cpu_cfs_periods_total",
        unit="periods",
        meaning="Scheduler periods (100 ms) in which the container wanted to run.",
        not_meaning="A constant value is not a fault: it only counts when there is a CPU limit.",
    ),
    _container_metric(
        name="container_cpu_cfs_throttled_periods_total",
        unit="periods",
        meaning="Periods in which the container used up its CPU quota and was stopped; divide by all periods.",
        not_meaning="Not time: one throttled period may have lost 1 ms or 90 ms.",
    ),
    _container_metric(
        name="container_cpu_cfs_throttled_seconds_total",
        unit="seconds",
        meaning="Time that threads were held back by the CPU quota.",
        not_meaning="Not wall time lost: it adds up over threads and can exceed the window.",
    ),
    _container_metric(
        name="container_cpu_usage_seconds_total",
        unit="seconds",
        meaning="CPU time used by the container.",
        not_meaning="An average below the limit does not exclude throttling in single periods.",
    ),
    _container_metric(
        name="container_memory_working_set_bytes",
        unit="bytes",
        meaning="Memory that counts against the container's limit.",
        not_meaning="Not a leak when it rises after a start: caches fill with every watched object.",
    ),
    _state_metric(
        name="kube_pod_container_resource_limits",
        labels=(*_CONTAINER, "resource", "unit"),
        unit="cores or bytes",
        meaning="Limit of the container: cores for resource cpu, bytes for resource memory.",
        not_meaning="A missing series means no limit only if kube-state-metrics has other series of the container.",
    ),
    _state_metric(
        name="kube_pod_container_info",
        labels=(*_CONTAINER, "image", "image_spec"),
        unit="boolean",
        meaning="1 for each container; the tag in image_spec gives the operator's release.",
        not_meaning="The label image may have only a hash, if the image is pinned by its digest.",
    ),
    _state_metric(
        name="kube_pod_container_status_restarts_total",
        unit="restarts",
        meaning="Restarts of the container within one Pod.",
        not_meaning="Not restarts of the operator over time: a new Pod starts again at 0.",
        note="The chart probes /metrics with a timeout of 1 s, so a slow scrape restarts the operator.",
    ),
    _state_metric(
        name="kube_pod_container_status_last_terminated_reason",
        labels=(*_CONTAINER, "reason"),
        unit="boolean",
        meaning="1 for the reason of the container's last termination, for example OOMKilled.",
        not_meaning="Not a count: it shows only the last termination.",
    ),
    Metric(
        name="up",
        labels=("job", "instance"),
        unit="boolean",
        family="container",
        exposed_by="prometheus",
        meaning="1 when the last scrape of the target succeeded.",
        not_meaning="1 does not mean that the replica leads or that its controllers run.",
        since=None,
    ),
    Metric(
        name="scrape_duration_seconds",
        labels=("job", "instance"),
        unit="seconds",
        family="container",
        exposed_by="prometheus",
        meaning="How long the last scrape of the target took. The advisor records its own scrapes under this name too.",
        not_meaning="Not the operator's CPU time: it includes waits for the CPU quota and for the network.",
        since=None,
    ),
)
