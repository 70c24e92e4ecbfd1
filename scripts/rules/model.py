"""Types of rules and alerts."""

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final, Literal

from advisor.model.finding import FindingCode, Severity

Need = Literal["operator", "operator 1.7", "operator 1.4", "cadvisor", "kube-state-metrics", "sidecar", "service"]

NEEDS: Final[Mapping[Need, str]] = MappingProxyType(
    {
        "operator": "the operator's own metrics, KubeRay 1.3.1 or newer",
        "operator 1.7": "the operator's own metrics, KubeRay 1.7 or newer",
        "operator 1.4": "the operator's own metrics, KubeRay 1.4 or newer, with --enable-metrics as its chart sets it",
        "cadvisor": "the operator's own metrics; those of cAdvisor and kube-state-metrics about its container",
        "kube-state-metrics": "metrics of kube-state-metrics about the operator's container",
        "sidecar": "the advisor's watcher",
        "service": "the advisor's service",
    }
)
"""Sources of metrics that an alert can need, with their descriptions."""
WHO: Final = "{{ $labels.job }} in {{ $labels.namespace }}"
"""How the text of an alert names the operator."""
REQUESTS_LATE: Final = "KubeRayRequestsLate"
OPERATOR_DOWN: Final = "KubeRayOperatorDown"


@dataclass(frozen=True, slots=True)
class Record:
    """A recording rule.

    Attributes:
        name: ``level:metric:operations``.
        expr: PromQL, with the placeholders that :mod:`scripts.rules.rendering` fills in.
        means: its meaning in one sentence, with the unit.
    """

    name: str
    expr: str
    means: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Alert:
    """An alert.

    Attributes:
        name: its name, which begins with KubeRay.
        expr: PromQL with placeholders.
        hold: how long the condition must be true, such as ``10m``.
        severity: critical for immediate action, warning for the same day, info for later.
        summary: a sentence without values.
        description: what was measured, with labels and value as templates. The finding's meaning is added to it.
        runbook: where to look first. Which setting to change is left to the service's recommendation.
        findings: findings with the same cause. Empty for symptoms, and for alerts on the advisor.
        labels: the alert's labels, without the severity.
        need: source of its metrics.
        inhibited_by: alerts that explain it, so that one cause sends one page.
        essential: its severity in the essential set; None if it is not in that set.
        next_steps: what to do, by the value of its label ``reason``; they become the annotation ``next_step``.
    """

    name: str
    expr: str
    hold: str
    severity: Severity
    summary: str
    description: str
    runbook: str
    labels: tuple[str, ...]
    findings: tuple[FindingCode, ...] = ()
    need: Need = "operator"
    inhibited_by: tuple[str, ...] = ()
    essential: Severity | None = None
    next_steps: tuple[tuple[str, str], ...] = ()

    def get_keep_firing(self) -> str:
        """Return how long it outlasts its condition, or "". A cause comes and goes with the load, and is one ticket."""
        is_cause = bool(self.findings) and FindingCode.METRICS_MISSING not in self.findings
        return "15m" if is_cause and self.severity is not Severity.INFO else ""


@dataclass(frozen=True, slots=True)
class Group:
    """Rules that are evaluated one after the other.

    Attributes:
        name: its name.
        rules: its recording rules and alerts.
    """

    name: str
    rules: tuple[Record | Alert, ...]
