"""Facts about KubeRay, controller-runtime and other operators, as data with look-ups.

Nothing here reads a file, a clock or the network.

- ``versions``: releases, found by name or by the series that an operator exposes.
- ``metrics``: every series that the advisor reads.
- ``reconcile_programs``: requests of a reconcile and the load that timers cause.
- ``logs``: texts of the operator's log.
- ``defaults``: constants of the operator, its chart, controller-runtime and client-go.
- ``profiles``: settings and controllers of each kind of operator.
"""

from advisor.knowledge.metrics.catalogue import METRICS, find_metric
from advisor.knowledge.metrics.metric import Metric
from advisor.knowledge.reconcile_programs import PROGRAMS, ReconcileProgram, find_program
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, infer_releases, latest, lookup

__all__ = [
    "METRICS",
    "PROGRAMS",
    "VERSIONS",
    "KubeRayVersion",
    "Metric",
    "ReconcileProgram",
    "find_metric",
    "find_program",
    "infer_releases",
    "latest",
    "lookup",
]
