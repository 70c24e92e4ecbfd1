"""Catalogue of the series that the advisor reads, and its documentation page."""

from collections.abc import Sequence
from functools import partial
from typing import Final

from advisor.knowledge.metrics.controller import CONTROLLER_METRICS, QUEUE_METRICS
from advisor.knowledge.metrics.metric import Family, Metric
from advisor.knowledge.metrics.process import CLIENT_METRICS, CONTAINER_METRICS, ELECTION_METRICS, PROCESS_METRICS

_OBJECT: Final = ("name", "namespace", "uid")
_object_metric = partial(Metric, family="objects", exposed_by="kuberay", since="1.4", labels=_OBJECT, unit="objects")

_CURRENT: Final[tuple[Metric, ...]] = (
    _object_metric(
        name="kuberay_cluster_info",
        labels=(*_OBJECT, "owner_kind"),
        meaning="1 for each RayCluster; owner_kind is None, RayJob or RayService.",
        not_meaning=(
            "A missing series does not mean zero clusters: it needs --enable-metrics, which KubeRay's chart sets."
        ),
        note="KubeRay lists every object for it at each scrape and probe. Has the label uid since 1.5.",
    ),
    _object_metric(
        name="kuberay_cluster_condition_provisioned",
        labels=(*_OBJECT, "condition"),
        meaning="1 for each RayCluster; the label condition says whether all its Pods have ever been ready.",
        not_meaning="The value is always 1, so read the label. true does not mean that the cluster is ready now.",
    ),
    _object_metric(
        name="kuberay_cluster_provisioned_duration_seconds",
        unit="seconds",
        meaning="Time from the creation of a RayCluster until all its Pods were ready for the first time.",
        not_meaning=(
            "Not the operator's time alone: it includes scheduling, image pulls and Ray's start. Unready clusters "
            "are missing."
        ),
        note="Up to 1.4, the series remains after the cluster is deleted.",
    ),
    _object_metric(
        name="kuberay_job_info",
        meaning="1 for each RayJob.",
        not_meaning="Not the number of RayJobs that poll: finished ones are counted.",
    ),
    _object_metric(
        name="kuberay_job_deployment_status",
        labels=(*_OBJECT, "deployment_status"),
        meaning="1 for each RayJob, with its deployment status as a label; Initializing and Running poll every 3 s.",
        not_meaning="The value is always 1, so read the label.",
    ),
    _object_metric(
        name="kuberay_job_execution_duration_seconds",
        labels=(*_OBJECT, "job_deployment_status", "retry_count"),
        unit="seconds",
        meaning="Time from Initializing until the RayJob ended or is retried.",
        not_meaning="Not the operator's time: it is mostly the job's run time.",
    ),
    _object_metric(
        name="kuberay_service_info",
        meaning="1 for each RayService; each is reconciled every 2 s.",
        not_meaning="Not the number of RayClusters behind them: there are two during an upgrade.",
    ),
    _object_metric(
        name="kuberay_service_condition_ready",
        labels=(*_OBJECT, "condition"),
        meaning="1 for each RayService, with condition true or false: whether it can serve.",
        not_meaning="The value is always 1, so read the label.",
    ),
    _object_metric(
        name="kuberay_service_condition_upgrade_in_progress",
        labels=(*_OBJECT, "condition"),
        meaning="1 for each RayService, with condition true or false: whether a second RayCluster is being prepared.",
        not_meaning="The value is always 1, so read the label.",
    ),
)

_OLD: Final[tuple[Metric, ...]] = tuple(
    Metric(
        name=f"ray_operator_clusters_{event}_total",
        labels=("namespace",),
        unit=unit,
        family="objects",
        exposed_by="kuberay",
        meaning=meaning,
        not_meaning=not_meaning,
        until="1.4",
    )
    for event, unit, meaning, not_meaning in (
        ("created", "head Pods", "Attempts to create a head Pod.", "Not RayClusters: each retry counts again."),
        ("deleted", "RayClusters", "RayClusters deleted.", "Not Pods deleted."),
        ("successful", "head Pods", "Head Pods created.", "Not clusters that became ready."),
        ("failed", "head Pods", "Head Pods that could not be created.", "Not failed clusters: each retry counts."),
    )
)

OBJECT_METRICS: Final[tuple[Metric, ...]] = _CURRENT + _OLD

METRICS: Final[tuple[Metric, ...]] = (
    QUEUE_METRICS
    + CONTROLLER_METRICS
    + CLIENT_METRICS
    + ELECTION_METRICS
    + PROCESS_METRICS
    + CONTAINER_METRICS
    + OBJECT_METRICS
)

_BY_SAMPLE: Final = (
    {metric.name.removesuffix("_total"): metric for metric in METRICS}
    | {f"{metric.name.removesuffix('_total')}_created": metric for metric in METRICS if metric.kind != "gauge"}
    | {
        f"{metric.name}_{suffix}": metric
        for metric in METRICS
        if metric.buckets
        for suffix in ("bucket", "sum", "count")
    }
    | {metric.name: metric for metric in METRICS}
)
"""Series by the names of their samples; an exact name wins."""


def find_metric(name: str) -> Metric | None:
    """Return the series of a sample, also with ``_created`` or without ``_total``; else None."""
    return _BY_SAMPLE.get(name)


_TITLES: Final[tuple[tuple[Family, str], ...]] = (
    ("queue", "Work queue"),
    ("controller", "Controllers and webhooks"),
    ("client", "Kubernetes client"),
    ("election", "Leader election"),
    ("process", "Process and Go runtime"),
    ("container", "Container and scrape target"),
    ("objects", "KubeRay objects"),
)

_HEADER: Final = """\
# Metrics

Look up here what a metric of the operator or its container means, and how it is often misread. "Since" is the first
KubeRay release that exposes a metric, or "any" if it does not depend on the release. The advisor treats a missing
series as unknown, never as zero.
"""

_TABLE_HEAD: Final = (
    "| name | type | labels | unit | since | means | does not mean |",
    "| --- | --- | --- | --- | --- | --- | --- |",
)


def render_markdown(metrics: Sequence[Metric]) -> str:
    """Render the documentation page: a table for each family, and histogram bounds."""
    parts = [_HEADER]
    for family, title in _TITLES:
        members = [metric for metric in metrics if metric.family == family]
        if members:
            parts.append(_render_family(title, members))
    return "\n".join(parts)


def _render_family(title: str, members: Sequence[Metric]) -> str:
    exposers = ", ".join(dict.fromkeys(metric.exposed_by for metric in members))
    lines = [f"## {title}", "", f"Exposed by: {exposers}.", "", *_TABLE_HEAD]
    lines.extend(_render_row(metric) for metric in members)
    bounds = [
        f"- `{metric.name}`: {', '.join(f'{bound:.10g}' for bound in metric.buckets)}"
        for metric in members
        if metric.buckets
    ]
    if bounds:
        lines.extend(("", "Bucket bounds:", "", *bounds))
    return "\n".join(lines) + "\n"


def _render_row(metric: Metric) -> str:
    since = metric.since or "any"
    cells = (
        f"`{metric.name}`",
        metric.kind,
        ", ".join(metric.labels) or "-",
        metric.unit,
        f"{since}, gone in {metric.until}" if metric.until else since,
        f"{metric.meaning} {metric.note}".strip(),
        metric.not_meaning,
    )
    return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |"
