"""Constants of the operator, its chart, controller-runtime and client-go.

Each group names the file that defines it, in ray-project/kuberay, kubernetes-sigs/controller-runtime or
kubernetes/client-go.
"""

import re
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

# Defaults of flags: kuberay, ray-operator/main.go. What 0 means: client-go, rest/config.go.
DEFAULT_CONCURRENCY: Final = 1
ZERO_QPS_MEANS: Final = 5.0
"""client-go's default QPS, used if the flag is 0."""
ZERO_BURST_MEANS: Final = 10
"""client-go's default Burst, used if the flag is 0."""

# Timers: kuberay, ray-operator/controllers/ray/*_controller.go and utils/constant.go.
DEFAULT_RESYNC_SECONDS: Final = 300.0
RAYCLUSTER_SETTLE_SECONDS: Final = 2.0
"""Timer of a RayCluster after a reconcile that wrote its status."""
RAYJOB_POLL_SECONDS: Final = 3.0
RAYSERVICE_POLL_SECONDS: Final = 2.0
CALLS_PER_POLL: Final[Mapping[str, int]] = MappingProxyType({"RayJob": 1, "RayService": 2})
"""The calls to a Ray head in one poll of a running object."""
MTLS_CHECK_SECONDS: Final = 60.0
MTLS_NOT_READY_SECONDS: Final = 30.0

# Queue: controller-runtime, pkg/handler/eventhandler.go, pkg/controller/priorityqueue and pkg/internal/metrics;
# client-go, util/workqueue/default_rate_limiters.go.
PRIORITY_INITIAL_LIST: Final = -100
"""Priority of keys from the initial list and from a resync that changed nothing."""
PRIORITY_EVENT: Final = 0
FIRST_BACKOFF_SECONDS: Final = 0.005
"""The pause after a key's first failed reconcile, which then doubles (kubernetes-sigs/controller-runtime,
pkg/controller/controller.go)."""
MAX_BACKOFF_SECONDS: Final = 1000.0
"""The longest pause before a failed reconcile is tried again."""
RETRY_BUCKET_PER_SECOND: Final = 10.0
"""Refill rate of the bucket that all retries of one controller share; classic queue only."""
GAUGE_REFRESH_SECONDS: Final = 0.5
"""Period in which the gauges of unfinished work and the longest reconcile are updated."""

# Leader election: kuberay, ray-operator/main.go.
LEASE_NAME: Final = "ray-operator-leader"
LEASE_WRITES_PER_SECOND: Final = 0.5
"""The leader renews its lease every 2 s: controller-runtime, pkg/manager/internal.go."""

# Scale expectations: kuberay, ray-operator/controllers/ray/expectations/scale_expectations.go.
EXPECTATION_CREATE_TIMEOUT_SECONDS: Final = 30.0

# Calls to Ray's dashboard: kuberay, ray-operator/controllers/ray/utils/util.go.
DASHBOARD_TIMEOUT_SECONDS: Final = 2.0
PROXIED_DASHBOARD_TIMEOUT_SECONDS: Final = 10.0
"""With --use-kubernetes-proxy."""

# Chart and container: kuberay, helm-chart/kuberay-operator/values.yaml and templates/deployment.yaml.
CONTAINER_NAME: Final = "kuberay-operator"
OPERATOR_IMAGE: Final = re.compile(r"(?:.*/)?(?:kuberay/operator|kuberay-operator)(?:[:@].*)?")
"""In any registry; mirrors usually keep the last parts of the name."""
METRICS_PORT: Final = 8080
CHART_CPU_LIMIT_CORES: Final = 0.1
CHART_MEMORY_LIMIT_BYTES: Final = 512 * 1024 * 1024
LOG_FILE_MAX_BYTES: Final = 500 * 1024 * 1024
LOG_FILE_BACKUPS: Final = 10

# Memory of the operator: a base, and a multiple of the JSON of each cached Pod. The bounds enclose nearly all
# recordings of KubeRay 1.6 to 1.8 in tests/data/forecasts, and v0.6.0 in kuberay, benchmark/memory_benchmark.
BASE_MEMORY_BYTES_LOW: Final = 19 * 1024 * 1024
BASE_MEMORY_BYTES_HIGH: Final = 64 * 1024 * 1024
"""With the pages of the program's file, which count only for the container that read them first."""
POD_MEMORY_FACTOR_LOW: Final = 4.0
POD_MEMORY_FACTOR_HIGH: Final = 7.0
MINIMAL_POD_BYTES: Final = 9_100
"""Mean JSON of a head and three workers whose template has only an image and resources, with managed fields."""
CACHED_POD_BYTES_LOW: Final = 30_000
CACHED_POD_BYTES_HIGH: Final = 160_000
"""Memory for a Pod of unknown size: KubeRay's benchmark has up to 0.15 MiB."""

# CPU time of the operator for each request, over recordings of KubeRay 1.6 to 1.8 with 1 to 16 workers and no CPU
# limit; one of them is advisor/examples/saturated-one-worker. The high value was measured with 1,000 RayClusters.
REQUEST_CPU_SECONDS_LOW: Final = 0.0018
REQUEST_CPU_SECONDS_HIGH: Final = 0.0042
# The same for each call to a dashboard, with its reconcile: tests/data/forecasts/defaults-jobs* and defaults-services*.
POLL_CPU_SECONDS_LOW: Final = 0.002
POLL_CPU_SECONDS_HIGH: Final = 0.0035


MAX_EVENTS_PER_OBJECT: Final = 25
"""Most Events of one object in a burst, before 1.7 (kubernetes/client-go, tools/record/events_cache.go)."""
MIN_WEBHOOK_TIMEOUT_SECONDS: Final = 1.0
"""The least `timeoutSeconds` that Kubernetes allows an admission webhook."""
GATEKEEPER_WEBHOOKS: Final = ("validation.gatekeeper.sh", "mutation.gatekeeper.sh")
"""These see all objects, and fail open by default (open-policy-agent/gatekeeper, deploy/gatekeeper.yaml)."""
GATEKEEPER_TIMEOUT_SECONDS: Final = 3.0
"""Its validating webhook fails open after this time (open-policy-agent/gatekeeper, deploy/gatekeeper.yaml)."""
