"""Checks of what reaches people: rules, the Alertmanager and dashboards."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import PurePosixPath
from typing import Final

from advisor.analysis.installation import monitoring
from advisor.analysis.installation.installation import Installation
from advisor.analysis.installation.release import identify, list_all_dashboards
from advisor.model.results.checks import Check, Link, Outcome
from advisor.sources.kubernetes.installation.objects import ConfigMap, LivePod
from advisor.sources.kubernetes.installation.prometheus import (
    THANOS_RULERS,
    Alertmanagers,
    ClusterRules,
    Prometheus,
    PrometheusRule,
    Response,
    RuleGroups,
    ThanosRuler,
)
from advisor.sources.kubernetes.installation.reader import NotReadError
from advisor.sources.kubernetes.kinds import CONFIG_MAPS

_GRAFANA_PODS: Final = "app.kubernetes.io/name=grafana"
_LOADER_SUFFIX: Final = "-sc-dashboard"
"""Of the container that loads dashboards; it and its variables are in Grafana's chart, templates/_pod.tpl."""


def _find_evaluator(installation: Installation, rules: PrometheusRule) -> Prometheus:
    """Return the Prometheus that should evaluate the rules; a NotReadError if another kind of server does."""
    reader = installation.reader
    if isinstance(rules, ClusterRules):
        raise NotReadError(f"Google's rule evaluator has {rules.title}. This check does not query it.")
    server = monitoring.choose_prometheus(reader, [rules])
    if monitoring.explain_rejection(reader, server, rules) is not None:
        for ruler in reader.list_objects(THANOS_RULERS, ThanosRuler):
            if monitoring.explain_rejection(reader, ruler, rules) is None:
                raise NotReadError(f"{ruler.title} selects {rules.title}. This check does not query it.")
    return server


def check_rules(installation: Installation) -> Iterator[Check]:
    """Check that Prometheus has loaded every group of the release's rules, and can evaluate them."""
    reader, rules = installation.reader, monitoring.find_rules(installation)
    if rules is None:
        yield Check(Link.RULES, Outcome.OFF, "The release has no rules, so there are no alerts.")
        return
    if repetition := _check_repetition(installation, rules):
        yield repetition
        return
    server = _find_evaluator(installation, rules)
    if (rejection := monitoring.explain_rejection(reader, server, rules)) is not None:
        command = installation.upgrade(rejection.values, rules) if rejection.values else ""
        yield Check(Link.RULES, Outcome.FAILED, rejection.text, rejection.fix, command)
        return
    if (values := monitoring.make_version_values(server)) and _reads_native_histograms(rules):
        text = f"{server.title} has the release {server.spec.version}, which cannot load queries of native histograms."
        yield Check(Link.RULES, Outcome.FAILED, text, "Leave them out:", installation.upgrade(values, rules))
        return
    try:
        answer = monitoring.ask_prometheus(reader, server, "rules", Response[RuleGroups], exclude_alerts="true")[0]
    except NotReadError as error:
        raise NotReadError(f"{server.title} selects {rules.title}. {error.message}", hint=error.hint) from error
    yield _check_loaded(installation, rules, server, answer)


def _check_repetition(installation: Installation, rules: PrometheusRule) -> Check | None:
    """Fail if other rules read the same jobs. The alerts add up recorded samples, and would count each twice."""
    pattern = monitoring.find_job_pattern(rules)
    covering = monitoring.list_covering_rules(installation.reader, installation.operator)
    alike = [other.title for other in covering if monitoring.find_job_pattern(other) == pattern]
    if len(alike) <= 1:
        return None
    text = f"{' and '.join(alike)} have the same rules for all operators, so alerts can fire too early."
    command = installation.upgrade({"prometheusRule.enabled": False}, rules)
    return Check(Link.RULES, Outcome.FAILED, text, "Keep the rules of one release:", command)


def _reads_native_histograms(rules: PrometheusRule) -> bool:
    return any("histogram_sum(" in str(rule.expr) for group in rules.spec.groups or () for rule in group.rules or ())


def _check_loaded(installation: Installation, rules: PrometheusRule, server: Prometheus, answer: RuleGroups) -> Check:
    namespace, name = rules.metadata.namespace, rules.metadata.name
    # The file is NAMESPACE-NAME-UID.yaml (prometheus-operator, pkg/operator/rules.go).
    groups = [
        group for group in answer.groups or () if PurePosixPath(group.file).name.startswith(f"{namespace}-{name}")
    ]
    missing = {group.name for group in rules.spec.groups or ()} - {group.name for group in groups}
    if missing:
        text = f"{server.title} selects {rules.title}, but has not loaded {', '.join(sorted(missing))}."
        fix = "New rules take a minute or two. After that, their Events show whether they were rejected:"
        command = installation.commands.kubectl(namespace, "describe", "prometheusrule", name)
        return Check(Link.RULES, Outcome.FAILED, text, fix, command)
    loaded = [rule for group in groups for rule in group.rules or ()]
    if failing := [rule for rule in loaded if rule.health == "err"]:
        text = f"{len(failing)} of {len(loaded)} rules fail, such as {failing[0].name}: {failing[0].last_error}"
        fix = "Duplicate series come from a second scrape. If a function is unknown, set nativeHistograms=never."
        return Check(Link.RULES, Outcome.FAILED, text, fix)
    return Check(Link.RULES, Outcome.OK, f"{server.title} has loaded {len(loaded)} rules.")


def check_alertmanager(installation: Installation) -> Iterator[Check]:
    """Check that the Prometheus with the rules has an Alertmanager to send to."""
    rules = monitoring.find_rules(installation)
    if rules is None:
        yield Check(Link.ALERTMANAGER, Outcome.OFF, "The release has no alerts to send.")
        return
    server = _find_evaluator(installation, rules)
    if not server.has_alertmanager:
        text = f"{server.title} has no Alertmanager, so alerts reach nobody."
        fix = "Set its spec.alerting.alertmanagers; in kube-prometheus-stack, set alertmanager.enabled=true."
        yield Check(Link.ALERTMANAGER, Outcome.FAILED, text, fix)
        return
    answer = monitoring.ask_prometheus(installation.reader, server, "alertmanagers", Response[Alertmanagers])[0]
    if count := len(answer.active_alertmanagers):
        yield Check(Link.ALERTMANAGER, Outcome.OK, f"{server.title} sends alerts to Alertmanager (replicas: {count}).")
    else:
        text = f"{server.title} finds none of its Alertmanagers, so alerts reach nobody."
        fix = "Check that Alertmanager runs, and the Service's name and port in spec.alerting.alertmanagers."
        yield Check(Link.ALERTMANAGER, Outcome.FAILED, text, fix)


def check_dashboards(installation: Installation) -> Iterator[Check]:
    """Check that a Grafana's loader selects the dashboards' ConfigMaps."""
    reader, release = installation.reader, installation.release
    maps = reader.search(CONFIG_MAPS.select(release.selector), ConfigMap, [release.title.namespace])
    own, others = [found for found in maps if found.has_dashboard and release.owns(found)], []
    with suppress(NotReadError):
        others = [found for found in list_all_dashboards(reader) if not release.owns(found)]
    if not (dashboards := own or others):
        yield Check(Link.DASHBOARDS, Outcome.OFF, "The release has no dashboards.")
        return
    if own and others:
        text = f"The release {identify(others[0].metadata)} has the same dashboards, with the same UIDs."
        fix = "One set shows all operators, and in one Grafana two replace each other. Keep one:"
        command = installation.upgrade({"dashboards.enabled": False})
        yield Check(Link.DASHBOARDS, Outcome.OK, text, fix, command, is_warning=True)
    checks = [
        _check_loader(
            installation, dashboards, pod, {variable.name: variable.value for variable in container.env or ()}
        )
        for pod in reader.list_pods("", _GRAFANA_PODS)
        for container in pod.all_containers
        if container.name.endswith(_LOADER_SUFFIX)
    ]
    if not checks:
        text = f"{len(dashboards)} ConfigMaps exist, but no Grafana with a sidecar for dashboards was found."
        raise NotReadError(text, hint="Set sidecar.dashboards.enabled=true in Grafana's chart, or import dashboards/.")
    yield max(checks, key=lambda check: check.outcome is Outcome.OK)


def _check_loader(
    installation: Installation, dashboards: list[ConfigMap], grafana: LivePod, variables: dict[str, str]
) -> Check:
    title, first = f"Grafana {grafana.metadata.namespace}/{grafana.metadata.name}", dashboards[0]
    label, value = variables.get("LABEL", ""), variables.get("LABEL_VALUE", "")
    if label not in first.labels or value not in ("", first.labels[label]):
        text = f"{title} loads ConfigMaps with the label {label}{value and '='}{value}, which {first.title} lacks."
        command = installation.upgrade({"dashboards.label": label, "dashboards.labelValue": value or "1"}, first)
        return Check(Link.DASHBOARDS, Outcome.FAILED, text, "Set that label:", command)
    namespaces = (variables.get("NAMESPACE") or grafana.metadata.namespace).split(",")
    if namespaces != ["ALL"] and first.metadata.namespace not in namespaces:
        text = f"{title} looks only into {', '.join(namespaces)}, but the dashboards are in {first.metadata.namespace}."
        command = installation.upgrade({"dashboards.namespace": namespaces[0]}, first)
        return Check(Link.DASHBOARDS, Outcome.FAILED, text, "Move them:", command)
    return Check(Link.DASHBOARDS, Outcome.OK, f"{title} selects the {len(dashboards)} ConfigMaps.")
