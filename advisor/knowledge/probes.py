"""The liveness probe of KubeRay's operator, and what its answer costs.

The chart probes /metrics without a timeout of its own (ray-project/kuberay,
helm-chart/kuberay-operator/templates/deployment.yaml). That page has series for each Ray object, also for a RayJob that
has finished. Under a CPU limit, the kernel stretches the time that it takes:

>>> round(estimate_page_seconds(1500, limit_cores=0.1), 1)
0.7
"""

from typing import Final

DEFAULT_TIMEOUT_SECONDS: Final = 1.0
"""Kubernetes' default for a probe's timeoutSeconds."""
MAX_USEFUL_CORES: Final = 1.0
"""One goroutine collects the series of all RayJobs, so a higher limit hardly makes the page quicker."""
RISKY_TIMEOUT_SHARE: Final = 0.45
"""A probe that meets a scrape takes twice as long, so probes begin to fail at about half of their timeout."""
SCRAPE_SPREAD: Final = 4.0
"""Single scrapes of one page differ by up to this factor, as measured on the lab's node."""
MAX_QUIET_CPU_SHARE: Final = 0.8
"""An operator that uses more of its limit is throttled by its work, which a burst does at any size of the page."""
_CPU_SECONDS_PER_OBJECT: Final = 0.07 / 1500
"""Measured with KubeRay 1.8.0 and 1,500 finished RayJobs on the lab's node. It depends on the processor."""


def estimate_page_seconds(object_count: float, limit_cores: float) -> float:
    """Return roughly how long an idle operator takes to answer /metrics."""
    return object_count * _CPU_SECONDS_PER_OBJECT / min(limit_cores, MAX_USEFUL_CORES)
