"""Names under which other programs expose the series of work queues, reconciles and the Kubernetes client."""

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final

from advisor.model.inputs.source_data import SeriesAlias

_QUEUE: Final = {"queue_name": "name", "queue": "name", "worker_type": "name"}
_PART: Final = "(_sum|_count|_bucket)"
_ARGO: Final = "argo_workflows_"
_ARGO_METHODS: Final = {
    **dict.fromkeys(("Get", "List", "Watch"), "GET"),
    **dict.fromkeys(("Delete", "DeleteCollection"), "DELETE"),
    "Create": "POST",
    "Update": "PUT",
    "Patch": "PATCH",
}

_ALIASES: Final[tuple[tuple[str, str, Mapping[str, str]], ...]] = (
    # Knative's library, as in Tekton: knative/pkg, observability/metrics/k8s/workqueue.go, and its names before that.
    (rf"(?:\w+_)?workqueue_queue_latency_seconds{_PART}", r"workqueue_queue_duration_seconds\1", _QUEUE),
    (rf"\w+_workqueue_process_duration_seconds{_PART}", r"workqueue_work_duration_seconds\1", _QUEUE),
    # The usual names after a prefix, as in KubeVirt and Karpenter. The sidecar's estimates are not the operator's.
    (r"(?!kuberay_advisor_)\w+?_(workqueue_\w+)", r"\1", _QUEUE),
    (r"\w+?_(rest_client_\w+)", r"\1", {}),
    # argoproj/argo-workflows, docs/metrics.md and workflow/metrics/work_queue.go; before 3.6 the depth was a "count".
    (f"{_ARGO}queue_depth_(?:gauge|count)", "workqueue_depth", _QUEUE),
    (f"{_ARGO}queue_adds_count(?:_total)?", "workqueue_adds_total", _QUEUE),
    (f"{_ARGO}queue_retries(?:_total)?", "workqueue_retries_total", _QUEUE),
    (f"{_ARGO}queue_latency{_PART}", r"workqueue_queue_duration_seconds\1", _QUEUE),
    (f"{_ARGO}queue_duration{_PART}", r"workqueue_work_duration_seconds\1", _QUEUE),
    (f"{_ARGO}queue_unfinished_work", "workqueue_unfinished_work_seconds", _QUEUE),
    (f"{_ARGO}queue_longest_running", "workqueue_longest_running_processor_seconds", _QUEUE),
    (f"{_ARGO}workers_busy_count", "controller_runtime_active_workers", _QUEUE),
    (f"{_ARGO}k8s_request_total", "rest_client_requests_total", {"status_code": "code", "verb": "method"}),
    (f"{_ARGO}client_rate_limiter_latency(_sum|_count)", r"rest_client_rate_limiter_duration_seconds\1", {}),
    (f"{_ARGO}is_leader", "leader_election_master_status", {}),
    # cert-manager/cert-manager, pkg/metrics/metrics.go; the calls include those that failed.
    ("certmanager_controller_sync_call_count", "workqueue_work_duration_seconds_count", {}),
    ("certmanager_controller_sync_error_count", "controller_runtime_reconcile_errors_total", {}),
)
"""A pattern of names, the usual name, and labels with their usual names; the first match counts."""

_LIBRARY_PREFIXES: Final = (
    *("aggregator_", "authentication_", "certwatcher_", "controller_", "disabled_", "field_", "go_", "grpc_"),
    *("hidden_", "http_", "jvm_", "kubernetes_", "leader_", "process_", "promhttp_", "python_", "reflector_"),
    *("registered_", "rest_", "scrape_", "workqueue_", "container_", "kube_"),
)
"""Prefixes of libraries' series, which do not identify a program."""
_KUBERAY_PREFIXES: Final = ("kuberay_", "ray_operator_")
_MIN_OWN_NAMES: Final = 3


@lru_cache(maxsize=4096)
def find_alias(name: str) -> SeriesAlias | None:
    """Return the usual name and labels of a series that has another name; None for any other series."""
    for pattern, usual, labels in _ALIASES:
        if match := re.fullmatch(pattern, name):
            return SeriesAlias(match.expand(usual), labels, _ARGO_METHODS if "verb" in labels else {})
    return None


def find_typical_name(names: frozenset[str]) -> str | None:
    """Return a name with the majority prefix of a program's own series; None for KubeRay, or without a majority."""
    if any(name.startswith(_KUBERAY_PREFIXES) for name in names):
        return None
    by_prefix: dict[str, list[str]] = {}
    for name in sorted(names):
        if "_" in name.strip("_") and not name.startswith(_LIBRARY_PREFIXES):
            by_prefix.setdefault(name.partition("_")[0], []).append(name)
    largest = max(by_prefix.values(), key=len, default=[])
    is_majority = 2 * len(largest) > sum(map(len, by_prefix.values()))
    return largest[0] if len(largest) >= _MIN_OWN_NAMES and is_majority else None
