"""Details of KubeRay's releases that no analysis uses, from the same tags as ``knowledge.versions``."""

from typing import Final

from advisor.knowledge.versions import KubeRayVersion, Release

# Each entry has the changes since the one before it.
_CHANGES: Final[dict[Release, dict[str, object]]] = {
    (1, 0, 0): {
        "released": "2023-11-05",
        "client_go": "0.23.0",
        "queue_histogram_top_seconds": 10.0,
        "gated_controllers": (),
        "overall_retry_bucket": True,
        "has_configuration_file": False,
        "helm_resources_path": "resources",
        "helm_accepts_negative_qps": False,
        "scale_expectations": False,
        "suspended_rayjobs_requeued": True,
        "caches_all_pods": True,
        "caches_all_secrets": False,
        "recovers_panics": False,
        "dashboard_timeout_seconds": 120.0,
        "has_dashboard_proxy": False,
        "dashboard_proxy_timeout_seconds": None,
        "notes": (
            (
                "Logs are console text of zap's development mode, without reconcileID; RayCluster lines "
                "lack the namespace."
            ),
            "A call to a dead dashboard holds its worker for up to 120 s.",
            "--reconcile-concurrency reaches the RayCluster controller alone; RayJob and RayService keep one worker.",
        ),
    },
    (1, 1, 0): {
        "released": "2024-03-21",
        "client_go": "0.28.4",
        "has_configuration_file": True,
        "dashboard_timeout_seconds": 2.0,
        "notes": (
            "--reconcile-concurrency reaches the RayCluster controller alone; RayJob and RayService keep one worker.",
            "Logs are JSON with reconcileID from this series on; standard output is sampled.",
        ),
    },
    (1, 2, 0): {
        "released": "2024-08-29",
        "client_go": "0.29.6",
        "queue_histogram_top_seconds": 1000.0,
        "has_dashboard_proxy": True,
        "notes": (
            "--reconcile-concurrency reaches RayJob and RayService from this series on.",
            (
                "Dashboard calls through the API server's proxy have no time-out: a hung head holds a "
                "worker without limit."
            ),
        ),
    },
    (1, 3, 0): {
        "released": "2025-02-18",
        "scale_expectations": True,
        "notes": (
            "Same controller-runtime as 1.2: panics are not counted and queue series carry no controller label.",
            "Lines that client-go writes are JSON from this release on.",
        ),
    },
    (1, 3, 1): {
        "released": "2025-03",
        "client_go": "0.32.1",
        "recovers_panics": True,
        "notes": (
            "Queue series carry a controller label, and panics are recovered and counted, from this release on.",
        ),
    },
    (1, 4, 0): {
        "released": "2025-06-20",
        "client_go": "0.33.1",
        "notes": (
            (
                "The client does not limit itself at all: controller-runtime switched its default off, "
                "KubeRay set none yet."
            ),
            "The label priority of the depth exists and is always empty; a store that drops empty labels hides it.",
            "kuberay_* replaces ray_operator_clusters_* and needs --enable-metrics, which the chart turns on.",
            "The throttling line is structured and carries key and reconcileID from this series on.",
        ),
    },
    (1, 5, 0): {
        "released": "2025-11-04",
        "client_go": "0.34.1",
        "helm_accepts_negative_qps": True,
        "notes": (
            (
                "configuration.enabled: the operator ignores the flags, the chart's file has no "
                "settings, and 1/100/200 hold."
            ),
            (
                "kuberay_* series carry a uid label, and duration gauges of deleted objects are "
                "removed, from this series on."
            ),
        ),
    },
    (1, 6, 0): {
        "released": "2026-03-18",
        "client_go": "0.35.0",
        "gated_controllers": ("raycronjob",),
        "helm_accepts_negative_qps": False,
        "suspended_rayjobs_requeued": False,
        "caches_all_secrets": True,
        "notes": (
            "The chart refuses a negative QPS from this series on; the flag itself still takes one.",
            "Secrets are cached from this series on: check memory again after the upgrade.",
            "The gate AsyncJobInfoQuery exists in this series alone and is off by default.",
            "The chart has a value for replicas from this series on; more replicas are standbys, not throughput.",
        ),
    },
    (1, 7, 0): {
        "released": "2026-08-20",
        "client_go": "0.36.0",
        "gated_controllers": ("raycronjob", "networkpolicy", "raycluster-mtls"),
        "overall_retry_bucket": False,
        "caches_all_pods": False,
        "dashboard_proxy_timeout_seconds": 10.0,
        "notes": (
            (
                "First release with the priority queue; sum the depth over priority before comparing it "
                "with older releases."
            ),
            (
                "Timers merge with events and the overall retry bucket is gone: fewer reconciles, "
                "faster retries than in 1.6."
            ),
            "raycluster-mtls always runs with one worker.",
            "A stop may take the whole grace period of 30 s (deadlock in the queue's shutdown).",
        ),
    },
    (1, 8, 0): {
        "released": "2026-11-25",
        "client_go": "0.37.0",
        "gated_controllers": ("raycronjob", "networkpolicy", "raycluster-mtls", "node-event-forwarder"),
        "notes": (),
    },
}
DETAILS: Final = tuple(_CHANGES[1, 0, 0])
"""Names of the details."""


def get_detail(version: KubeRayVersion, name: str) -> object:
    """Return one of the `DETAILS` of a release."""
    values = [
        changes[name] for since, changes in _CHANGES.items() if since <= version.first_release and name in changes
    ]
    return values[-1] if values else _CHANGES[1, 0, 0][name]
