"""Reference texts for agents: the pages of findings, and the metric catalogue."""

from typing import Final, NamedTuple

from advisor.diagnosis.findings import RULES
from advisor.knowledge import METRICS
from advisor.report.documents.reference_text import render_finding_page, render_metric


class Resource(NamedTuple):
    """One Markdown text."""

    name: str
    title: str
    text: str


PAGES: Final = {
    **{rule.code.value: render_finding_page(rule) for rule in RULES},
    **{metric.name: render_metric(metric) for metric in METRICS},
}
"""The page of each finding and metric, by name."""

_CATALOGUE: Final = "# Metrics\n\nThe tool explain has the labels and usual misreadings of each.\n\n" + "".join(
    f"- `{metric.name}` ({metric.kind}): {metric.meaning}\n" for metric in METRICS
)
RESOURCES: Final = {
    "kuberay-advisor://metrics": Resource("metrics", "Metric catalogue", _CATALOGUE),
    **{
        f"kuberay-advisor://findings/{rule.code}": Resource(rule.code.value, rule.title, PAGES[rule.code])
        for rule in RULES
    },
}
"""Resources by URI."""
