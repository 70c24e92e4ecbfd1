"""The recommendation for an operator of which nothing was observed, from stated or assumed costs."""

from typing import Final

from advisor.advice.decision import advise
from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.findings import Findings
from advisor.advice.patches import Target
from advisor.knowledge import defaults
from advisor.knowledge.profiles import KUBERAY
from advisor.knowledge.versions import latest
from advisor.model.advice import Recommendation
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.readiness import Costs
from advisor.model.webhooks import MeasuredWebhook


def _make_default(value: float) -> Setting:
    return Setting(float(value), SettingSource.VERSION_DEFAULT)


CHART_DEFAULTS: Final = Target(
    Settings(
        version=None,
        concurrency=_make_default(defaults.DEFAULT_CONCURRENCY),
        qps=_make_default(latest().default_qps),
        burst=_make_default(latest().default_burst),
        cpu_limit_cores=_make_default(defaults.CHART_CPU_LIMIT_CORES),
        memory_limit_bytes=_make_default(defaults.CHART_MEMORY_LIMIT_BYTES),
    ),
    KUBERAY,
)
"""The operator that KubeRay's chart installs without any values."""


def recommend_for_costs(
    costs: Costs,
    objective: Objective,
    policy: Policy,
    target: Target = CHART_DEFAULTS,
    webhooks: tuple[MeasuredWebhook, ...] | None = None,
) -> Recommendation:
    """Return what an analysis would recommend for a quiet operator with these costs."""
    findings = Findings.for_planned_load(target.settings)
    inputs = AdviceInputs(
        target=target, findings=findings, objective=objective, policy=policy, costs=costs, webhooks=webhooks
    )
    return advise(inputs).recommendation
