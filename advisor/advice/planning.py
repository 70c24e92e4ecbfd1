"""The recommendation for an operator of which nothing was observed, from stated or assumed costs."""

from dataclasses import replace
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
from advisor.model.inputs.settings import Settings, SettingSource
from advisor.model.readiness import Costs
from advisor.model.setting_values import SettingValues
from advisor.model.webhooks import MeasuredWebhook

_CHART_VALUES: Final = SettingValues(
    concurrency=float(defaults.DEFAULT_CONCURRENCY),
    qps=latest().default_qps,
    burst=float(latest().default_burst),
    cpu_cores=defaults.CHART_CPU_LIMIT_CORES,
    memory_bytes=float(defaults.CHART_MEMORY_LIMIT_BYTES),
)
CHART_DEFAULTS: Final = Settings.from_values(_CHART_VALUES, SettingSource.VERSION_DEFAULT)
"""The settings that KubeRay's chart installs without any values."""


def make_planned_inputs(settings: Settings, objective: Objective, policy: Policy) -> AdviceInputs:
    """Return the inputs for a KubeRay operator that was not observed, so that no finding forbids any value."""
    findings = Findings.for_planned_load(settings)
    return AdviceInputs(target=Target(settings, KUBERAY), findings=findings, objective=objective, policy=policy)


def recommend_for_costs(
    costs: Costs, objective: Objective, policy: Policy, webhooks: tuple[MeasuredWebhook, ...] | None = None
) -> Recommendation:
    """Return what an analysis would recommend for a quiet operator with the chart's defaults and these costs."""
    inputs = make_planned_inputs(CHART_DEFAULTS, objective, policy)
    return advise(replace(inputs, costs=costs, webhooks=webhooks)).recommendation
