"""The cluster's monitors and Prometheus servers, and which server selects what."""

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple, TypeVar

from advisor.analysis.installation.commands import Values
from advisor.analysis.installation.installation import Installation, Part, read_operator
from advisor.analysis.installation.release import list_all_dashboards, list_all_rules
from advisor.knowledge.versions import parse_release
from advisor.sources.kubernetes.deployment import Selector
from advisor.sources.kubernetes.installation import monitors as kinds
from advisor.sources.kubernetes.installation.monitors import Monitor, PodMonitoring
from advisor.sources.kubernetes.installation.objects import NAMESPACES, SERVICES, NamedObject, Service
from advisor.sources.kubernetes.installation.prometheus import (
    CLUSTER_RULES,
    PROMETHEUS_RULES,
    PROMETHEUSES,
    SHARD_LABEL,
    WEB_PORT,
    ClusterRules,
    Prometheus,
    PrometheusRule,
    Response,
    Server,
)
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError
from advisor.sources.kubernetes.operators import InstalledOperator

_T = TypeVar("_T")
_OPENSHIFT_NAMESPACE: Final = "openshift-user-workload-monitoring"
_VALUE_SECTIONS: Final = {
    "ServiceMonitor": "serviceMonitor",
    "PodMonitor": "podMonitor",
    "PrometheusRule": "prometheusRule",
}
_NATIVE_HISTOGRAMS_RELEASE: Final = (2, 40, 0)
"""The first Prometheus with histogram_sum (prometheus/prometheus, CHANGELOG.md)."""
_OPERATOR_JOB: Final = re.compile(r'\bworkqueue_depth\{job=~"([^"]*)"')


class Rejection(NamedTuple):
    """Why a server does not select an object, what to do, and the chart's values that do it, if any."""

    text: str
    fix: str
    values: Values


def list_monitors(reader: InstallationReader) -> list[Monitor]:
    """Return the monitors of Prometheus Operator in all namespaces."""
    return [
        *reader.list_objects(kinds.SERVICE_MONITORS, kinds.ServiceMonitor),
        *reader.list_objects(kinds.POD_MONITORS, kinds.PodMonitor),
    ]


def list_google_monitors(reader: InstallationReader) -> list[Monitor]:
    """Return the monitors of Google's Managed Service for Prometheus in all namespaces."""
    return list(reader.list_objects(kinds.POD_MONITORINGS, PodMonitoring))


def filter_covering(reader: InstallationReader, monitors: Sequence[Monitor], part: Part) -> list[Monitor]:
    """Return the monitors that make a target of a part."""
    if not part.pods:
        return []
    services = reader.list_objects(SERVICES, Service, part.pods[0].metadata.namespace)
    return [monitor for monitor in monitors if any(monitor.covers(pod, part.port, services) for pod in part.pods)]


def find_rules(installation: Installation) -> PrometheusRule | None:
    """Return the release's rules, or else those of another release that cover its operator; None without any."""
    reader, release, namespace = installation.reader, installation.release, installation.release.title.namespace
    rules = reader.search(PROMETHEUS_RULES.select(release.selector), PrometheusRule, [namespace])
    rules = rules or list(reader.list_objects(CLUSTER_RULES.select(release.selector), ClusterRules))
    rules = list(filter(release.owns, rules)) or list_covering_rules(reader, installation.operator)
    return min(rules, key=lambda rule: rule.metadata.namespace != namespace, default=None)


def list_covering_rules(reader: InstallationReader, operator: InstalledOperator) -> list[PrometheusRule]:
    """Return the rules of all releases that are evaluated for an operator's namespace, as far as the user can see.

    Rules select no namespace, unless their server enforces that of the rules, as OpenShift's does.
    """
    namespace = operator.namespace

    def is_covering(server: Prometheus, rules: PrometheusRule) -> bool:
        is_confined = bool(server.spec.enforced_namespace_label) and rules.metadata.namespace != namespace
        is_scraping = _looks_into(reader, server, "ServiceMonitor", namespace)
        return is_scraping and not is_confined and explain_rejection(reader, server, rules) is None

    try:
        return [
            rules
            for rules in list_all_rules(reader)
            if isinstance(rules, ClusterRules)
            or any(is_covering(server, rules) for server in reader.list_objects(PROMETHEUSES, Prometheus))
        ]
    except NotReadError:
        return []


def find_job_pattern(rules: PrometheusRule) -> str:
    """Return the value of prometheusRule.operatorJob in rendered rules; "" if none of them has it."""
    matches = (_OPERATOR_JOB.search(str(rule.expr)) for group in rules.spec.groups or () for rule in group.rules or ())
    return next((match[1] for match in matches if match is not None), "")


def choose_prometheus(reader: InstallationReader, objects: Sequence[NamedObject]) -> Prometheus:
    """Return the Prometheus that selects most of the objects, or else looks into most of their namespaces."""
    servers = reader.list_objects(PROMETHEUSES, Prometheus)
    if not servers:
        hint = "If VictoriaMetrics or another program reads these objects, look at its targets and rules."
        raise NotReadError("The cluster has no Prometheus of Prometheus Operator.", hint=hint)

    def rank(server: Prometheus) -> tuple[int, int]:
        selected = sum(explain_rejection(reader, server, obj) is None for obj in objects)
        return selected, sum(_looks_into(reader, server, type(obj).__name__, obj.metadata.namespace) for obj in objects)

    return max(servers, key=rank)


def explain_rejection(reader: InstallationReader, server: Server, obj: NamedObject) -> Rejection | None:
    """Return why a server does not select a monitor or rule; None if it does."""
    kind, namespace = type(obj).__name__, obj.metadata.namespace
    selector, section = server.get_selectors(kind).objects, _VALUE_SECTIONS[kind]
    prefix = f"{server.title} does not select {obj.title}"
    if selector is None:
        return Rejection(f"{prefix}: it selects no {kind} at all.", f"Give it a selector for the kind {kind}.", {})
    if not _looks_into(reader, server, kind, namespace):
        namespaces = server.get_selectors(kind).namespaces
        scope = "its own namespace" if namespaces is None else f"namespaces with {namespaces.format()}"
        fix = f"Extend its namespace selector to {namespace}, or set {section}.namespace to one that it selects."
        return Rejection(f"{prefix}: it looks only into {scope}.", fix, {})
    if selector.matches(obj.labels):
        return None
    keys = [*(selector.match_labels or ()), *(term.key for term in selector.match_expressions or ())]
    present = ",".join(f"{key}={obj.labels[key]}" for key in keys if key in obj.labels) or "no such label"
    text = f"{prefix}: it needs {selector.format()}, and finds {present}."
    if stack := _find_stack(selector):
        fix = f"Name the release of kube-prometheus-stack; if you set {section}.releaseLabel, correct that instead:"
        return Rejection(text, fix, {"monitoring.kubePrometheusStack": stack})
    values: Values = {f"{section}.labels": selector.match_labels} if selector.match_labels else {}
    return Rejection(text, f"Add the labels with {section}.labels.", values)


def _find_stack(selector: Selector) -> str:
    """Return the release of kube-prometheus-stack if this is its default selector, else ""."""
    labels = selector.match_labels or {}
    return labels["release"] if list(labels) == ["release"] and not selector.match_expressions else ""


def _looks_into(reader: InstallationReader, server: Server, kind: str, namespace: str) -> bool:
    selector = server.get_selectors(kind).namespaces
    if selector is None:
        return namespace == server.metadata.namespace
    if not selector.format():
        return True
    namespaces = reader.list_objects(NAMESPACES, NamedObject)
    return any(found.metadata.name == namespace and selector.matches(found.labels) for found in namespaces)


def filter_scraping(
    reader: InstallationReader, server: Prometheus, monitors: Sequence[Monitor], namespace: str
) -> list[Monitor]:
    """Return those monitors of Pods in a namespace that a Prometheus follows."""
    return [
        monitor
        for monitor in monitors
        if explain_rejection(reader, server, monitor) is None
        and (monitor.metadata.namespace == namespace or not server.spec.ignore_namespace_selectors)
    ]


def ask_prometheus(
    reader: InstallationReader, server: Prometheus, path: str, schema: type[Response[_T]], **parameters: str
) -> list[_T]:
    """Return the data that each shard of a Prometheus answers."""
    pods = reader.list_pods(server.metadata.namespace, server.pod_selector)
    shards = {(pod.metadata.labels or {}).get(SHARD_LABEL): pod for pod in sorted(pods, key=lambda pod: pod.is_ready)}
    if not shards:
        raise NotReadError(f"{server.title} has no Pod.")
    route = f"{server.spec.route_prefix.rstrip('/')}/api/v1/{path}"
    return [reader.ask(pod, WEB_PORT, route, schema, **parameters).data for pod in shards.values()]


def make_monitoring_values(reader: InstallationReader, operator: InstalledOperator) -> Values:
    """Return the chart's values for the monitoring of this cluster; none if no server would select its objects."""
    servers = reader.list_objects(PROMETHEUSES, Prometheus)
    servers = [server for server in servers if _looks_into(reader, server, "ServiceMonitor", operator.namespace)]
    part = read_operator(reader, operator)
    if servers:
        server = servers[0]
        covering = filter_covering(reader, list_monitors(reader), part)
        values = {**_make_server_values(server), **make_version_values(server)}
        scraping = filter_scraping(reader, server, covering, operator.namespace)
    elif reader.is_served(kinds.POD_MONITORINGS, PodMonitoring, ""):
        values, scraping = (
            {"monitoring.platform": "google"},
            filter_covering(reader, list_google_monitors(reader), part),
        )
    else:
        return {}
    # Explicit, since the chart's own search knows neither the server's selectors nor, under Argo CD, the cluster.
    return {**values, "monitoring.operatorMonitor": not scraping, **_make_sharing_values(reader, operator)}


def _make_sharing_values(reader: InstallationReader, operator: InstalledOperator) -> Values:
    """Return the values that leave out the rules and dashboards that a release has installed for all operators."""
    is_installed = {"prometheusRule.enabled": bool(list_covering_rules(reader, operator))}
    with suppress(NotReadError):
        is_installed["dashboards.enabled"] = bool(list_all_dashboards(reader))
    return {path: False for path, exists in is_installed.items() if exists}


def make_version_values(server: Prometheus) -> Values:
    """Return the chart's values that an old Prometheus needs.

    Prometheus Operator removes the fields that a release lacks, but does not look for such functions in a query
    (pkg/operator/rules.go). One of them makes Prometheus refuse all its rule files.
    """
    release = parse_release(server.spec.version)
    is_old = release is not None and release < _NATIVE_HISTOGRAMS_RELEASE
    return {"nativeHistograms": "never"} if is_old else {}


def _make_server_values(server: Prometheus) -> Values:
    if server.metadata.namespace == _OPENSHIFT_NAMESPACE:
        return {"monitoring.platform": "openshift"}
    monitors, rules = (
        server.get_selectors(kind).objects or Selector() for kind in ("ServiceMonitor", "PrometheusRule")
    )
    if (stack := _find_stack(monitors)) and stack == _find_stack(rules):
        return {"monitoring.kubePrometheusStack": stack}
    return {
        "serviceMonitor.enabled": True,
        "serviceMonitor.labels": monitors.match_labels or {},
        "prometheusRule.enabled": True,
        "prometheusRule.set": "essential",
        "prometheusRule.labels": rules.match_labels or {},
        "dashboards.enabled": True,
    }
