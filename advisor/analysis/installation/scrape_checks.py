"""Checks that Prometheus scrapes the operator and each of the advisor's components once.

Prometheus' own targets decide. Monitors and selectors explain them, and show a fault where it cannot be asked.
"""

import re
from collections.abc import Iterator, Sequence
from urllib.parse import urlsplit

from advisor.analysis.installation import monitoring
from advisor.analysis.installation.installation import Installation, Part, make_selector_values, read_operator
from advisor.model.results.checks import Check, Link, Outcome
from advisor.sources.kubernetes.installation.monitors import Monitor
from advisor.sources.kubernetes.installation.objects import SERVICES, LivePod, Service
from advisor.sources.kubernetes.installation.prometheus import ClusterRules, PrometheusRule, Response, Target, Targets
from advisor.sources.kubernetes.installation.reader import NotReadError


def check_scrapes(installation: Installation) -> Iterator[Check]:
    """Yield a check for each part that has Pods."""
    reader, release = installation.reader, installation.release
    rules = monitoring.find_rules(installation)
    monitors = monitoring.list_monitors(reader)
    own = [monitor for monitor in monitors if release.owns(monitor)]
    if not own:
        google = monitoring.list_google_monitors(reader)
        if isinstance(rules, ClusterRules) or any(map(release.owns, google)):
            yield from (_check_google(installation, google, part) for part in _list_parts(installation))
            return
        if rules is None or not release.owns(rules):
            values = monitoring.make_monitoring_values(reader, installation.operator)
            fix, command = ("To get alerts and dashboards:", installation.upgrade(values)) if values else ("", "")
            yield Check(Link.SCRAPE, Outcome.OFF, "The release has no monitors.", fix, command)
            return
    scrapes = _Scrapes(installation, monitors, rules)
    yield from map(scrapes.check, _list_parts(installation))


def _list_parts(installation: Installation) -> list[Part]:
    operator = read_operator(installation.reader, installation.operator)
    parts = (operator, installation.read_collector(), installation.read_service())
    return [part for part in parts if part is not None and part.pods]


def _check_google(installation: Installation, monitors: Sequence[Monitor], part: Part) -> Check:
    covering = monitoring.filter_covering(installation.reader, monitors, part)
    if len(covering) > 1:
        return _report_duplicate(installation, part, [monitor.title for monitor in covering], covering)
    seen = f"{covering[0].title} covers" if covering else "No PodMonitoring covers"
    text = f"{seen} the {part.name}. Google's collectors are not asked."
    return Check(Link.SCRAPE, Outcome.NOT_CHECKED, text, "Query the metric up in Cloud Monitoring.")


def _report_duplicate(
    installation: Installation, part: Part, names: Sequence[str], monitors: Sequence[Monitor]
) -> Check:
    text = f"The {part.name} is scraped {len(names)} times, by {' and '.join(names)}, so alerts and figures repeat."
    if part.name == "operator" and any(map(installation.release.owns, monitors)):
        command = installation.upgrade({"monitoring.operatorMonitor": False})
        return Check(Link.SCRAPE, Outcome.FAILED, text, "Remove the chart's monitor:", command)
    return Check(Link.SCRAPE, Outcome.FAILED, text, "Keep only one of them.")


class _Scrapes:
    """The Prometheus that the release is meant for, with its targets if they can be read."""

    def __init__(self, installation: Installation, monitors: Sequence[Monitor], rules: PrometheusRule | None) -> None:
        self._installation, self._reader = installation, installation.reader
        self._monitors, self._rules = monitors, rules
        own = [obj for obj in (*monitors, rules) if obj is not None and installation.release.owns(obj)]
        self._server = monitoring.choose_prometheus(self._reader, own)
        self._targets: list[Target] = []
        self._unread: NotReadError | None = None
        try:
            shards = monitoring.ask_prometheus(self._reader, self._server, "targets", Response[Targets], state="active")
        except NotReadError as error:
            self._unread = error
        else:
            self._targets = [target for shard in shards for target in shard.active_targets]

    def check(self, part: Part) -> Check:
        """Check one part."""
        covering = monitoring.filter_covering(self._reader, self._monitors, part)
        scraping = monitoring.filter_scraping(self._reader, self._server, covering, part.pods[0].metadata.namespace)
        if overwritten := self._check_namespace_label(part, scraping):
            return overwritten
        if self._unread is not None:
            return self._check_by_monitors(part, covering, scraping, self._unread)
        targets_by_pod = [self._find_targets(pod, part.port) for pod in part.ready_pods or part.pods]
        pools = [target.scrape_pool for target in max(targets_by_pod, key=len)]
        if len(pools) > 1:
            return _report_duplicate(self._installation, part, pools, scraping)
        if all(targets_by_pod):
            checks = [self._check_target(part, target) for (target,) in targets_by_pod]
            return max(checks, key=lambda check: (check.outcome is Outcome.FAILED, check.outcome is not Outcome.OK))
        if not scraping:
            return self._report_unscraped(part, covering)
        monitor = scraping[0]
        text = f"{self._server.title} selects {monitor.title}, but has no target for a Pod of the {part.name}."
        fix = "A new monitor takes a minute or two. After that, its Events show whether it was rejected:"
        words = ("describe", type(monitor).__name__.lower(), monitor.metadata.name)
        command = self._installation.commands.kubectl(monitor.metadata.namespace, *words)
        return Check(Link.SCRAPE, Outcome.FAILED, text, fix, command)

    def _find_targets(self, pod: LivePod, port: int) -> list[Target]:
        """Return the targets with a Pod's address, or with the name of its Service, as a static configuration has."""
        namespace = pod.metadata.namespace
        services = (
            service for service in self._reader.list_objects(SERVICES, Service, namespace) if service.selects(pod)
        )
        names = tuple(f"{service.metadata.name}.{namespace}." for service in services)
        urls = ((target, urlsplit(target.scrape_url)) for target in self._targets)
        return [
            target
            for target, url in urls
            if url.netloc.endswith(f":{port}")
            and (url.hostname == pod.status.address or f"{url.hostname}.".startswith(names))
        ]

    def _check_namespace_label(self, part: Part, scraping: Sequence[Monitor]) -> Check | None:
        """Rules join the watcher's series with the operator's by namespace, which a server may overwrite."""
        namespace = self._installation.operator.namespace
        elsewhere = [monitor for monitor in scraping if monitor.metadata.namespace != namespace]
        if part.name == "service" or self._server.spec.enforced_namespace_label != "namespace" or not elsewhere:
            return None
        text = (
            f"{self._server.title} overwrites the label namespace of the {part.name} with "
            f"{elsewhere[0].metadata.namespace}, so rules do not find the operator's series together."
        )
        return Check(Link.SCRAPE, Outcome.FAILED, text, f"Install the chart and its monitors in {namespace}.")

    def _check_by_monitors(
        self, part: Part, covering: Sequence[Monitor], scraping: Sequence[Monitor], unread: NotReadError
    ) -> Check:
        if len(scraping) > 1:
            return _report_duplicate(self._installation, part, [monitor.title for monitor in scraping], scraping)
        if scraping:
            seen = f"{self._server.title} selects {scraping[0].title} for the {part.name}."
        elif self._server.spec.additional_scrape_configs is None or any(map(self._installation.release.owns, covering)):
            return self._report_unscraped(part, covering)
        else:
            seen = f"No monitor covers the {part.name}, but {self._server.title} has additional scrape configurations."
        return Check(Link.SCRAPE, Outcome.NOT_CHECKED, f"{seen} {unread.message}", unread.hint)

    def _check_target(self, part: Part, target: Target) -> Check:
        job = target.labels.get("job", "")
        if target.health == "down":
            text = f"{self._server.title} cannot scrape the {part.name}: {target.last_error}"
            fix = "Check that no NetworkPolicy blocks Prometheus, and that the monitor has the login's Secret, if any."
            return Check(Link.SCRAPE, Outcome.FAILED, text, fix)
        pattern = "" if self._rules is None else monitoring.find_job_pattern(self._rules)
        if part.name == "operator" and pattern and not _can_match(pattern, job):
            text = f"The operator is scraped as the job {job}, but the rules read only jobs that match {pattern}."
            # The rules may cover other operators too.
            command = self._installation.upgrade({"prometheusRule.operatorJob": f"{pattern}|{job}"}, self._rules)
            return Check(Link.SCRAPE, Outcome.FAILED, text, "Add the job:", command)
        if target.health != "up":
            return Check(Link.SCRAPE, Outcome.NOT_CHECKED, f"The first scrape of the {part.name} is still to come.")
        return Check(Link.SCRAPE, Outcome.OK, f"The {part.name} is scraped once, as the job {job}.")

    def _report_unscraped(self, part: Part, covering: Sequence[Monitor]) -> Check:
        installation, text = self._installation, f"The {part.name} is not scraped."
        monitor = max(covering, key=installation.release.owns, default=None)
        rejection = None if monitor is None else monitoring.explain_rejection(self._reader, self._server, monitor)
        if monitor is None:
            text = f"{text} No monitor covers it."
        elif rejection is None:
            text = f"{text} {self._server.title} lets {monitor.title} look only into its own namespace."
        else:
            text = f"{text} {rejection.text}"
        if monitor is None or not installation.release.owns(monitor):
            switch = "monitoring.operatorMonitor" if part.name == "operator" else "serviceMonitor.enabled"
            values = make_selector_values(installation.operator) if part.name == "operator" else {}
            command = installation.upgrade({**values, switch: True})
            return Check(Link.SCRAPE, Outcome.FAILED, text, "Let the chart create a monitor:", command)
        if rejection is None:
            return Check(Link.SCRAPE, Outcome.FAILED, text, "Leave the namespace of the chart's monitors empty.")
        command = installation.upgrade(rejection.values) if rejection.values else ""
        return Check(Link.SCRAPE, Outcome.FAILED, text, rejection.fix, command)


def _can_match(pattern: str, job: str) -> bool:
    """Return whether a job matches a pattern in a PromQL string; True for syntax that only Go knows."""
    try:
        return re.fullmatch(pattern.replace("\\\\", "\\"), job) is not None
    except re.error:
        return True
