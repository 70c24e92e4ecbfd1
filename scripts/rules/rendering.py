"""Renders rules as YAML: rule files, a PrometheusRule, and an example configuration of Alertmanager.

Placeholders in an expression: ``$client`` and ``$container`` are matchers for the operator's metrics;
``$seconds(5m)`` is a number of seconds, and ``$interval`` that between two evaluations. ``$delay``, ``$per_pod`` and
``$ratio`` are the objective. A time scale shortens seconds, ranges and offsets, for tests with short recordings.
"""

import json
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import yaml

from advisor.diagnosis.findings import RULES
from advisor.diagnosis.rule import Role
from advisor.model.incident import Objective
from advisor.sources.text.log_time import parse_duration
from scripts.embedded_controllers import EMBEDDED_RECORD, exclude_embedded
from scripts.histograms import read_both_forms
from scripts.rules import ALERTS
from scripts.rules.model import REQUESTS_LATE, Alert, Group, Record

_UNITS: Final = {"s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}
_RANGE: Final = re.compile(r"\[(\d+[smhd])\]")
_OFFSET: Final = re.compile(r"\boffset (\d+[smhd])")
_SECONDS: Final = re.compile(r"\$seconds\((\d+[smhd])\)")
_HEAD: Final = "# Written by `make rules` from scripts/rules; change those.\n"
_EXAMPLE_HEAD: Final = """\
# Written by `make rules` from scripts/rules; change those. An example: copy route and inhibit_rules to your own file.
# The first route sends a team the blocked objects of its namespace that are its own to fix; repeat it for each team.
# A source that fires mutes its targets for the same operator, by cluster and namespace. Operator and watcher have
# different jobs, so job is not compared.
# Alertmanager forgets sent notifications after --data.retention, 5 days by default, and sends them again, so a longer
# repeat_interval has no effect.
# Pages repeat every 5 minutes. Alertmanager does not note that a silenced alert has cleared, so if the alert returns,
# only the next repetition pages (github.com/prometheus/alertmanager/issues/226). A pager adds repetitions to its open
# incident; give a receiver that does not, such as a chat, a route of its own.
"""
GUIDE: Final = "https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html"
"""KubeRay's public guide: the link where no runbooks are served. The annotation ``runbook`` has their text."""
_FINDINGS: Final = {rule.code: rule for rule in RULES}
_RECOMMENDATION: Final = (
    "The advisor's standing recommendation says whether a setting should change, and to what: see the operator's "
    "page, or the metric kuberay_advisor_recommended."
)
_OBJECTIVE: Final = Objective()
_WITHOUT_NAMESPACE: Final = frozenset({"KubeRayClustersNotProvisioned", "KubeRayNoOperatorScraped"})


@dataclass(frozen=True, slots=True)
class Settings:
    """Settings that differ between installations.

    Attributes:
        job: regular expression for the scrape jobs of operators.
        container: name of the operator's container.
        advisor_job: regular expression for the scrape jobs of the advisor's service and sidecars.
        runbooks: URL of the pages in ``docs/``, or `GUIDE`.
        interval: evaluation interval, before the time scale.
        scale: divisor of all durations.
        reads_native: whether to query native histograms too; not every store has functions for them.
        keeps_firing: whether to use ``keep_firing_for``, which Prometheus has from 2.42 on.
        delay_seconds: the objective's delay. Like the next two, it is text, since the chart's is a placeholder.
        seconds_per_pod: the objective's allowance for each Pod.
        ratio: the objective's share of the requests that have to be in time.
        interval_seconds: a placeholder for ``$interval``; by default it follows from ``interval``.
    """

    job: str = ".*kuberay-operator.*"
    container: str = "kuberay-operator"
    advisor_job: str = ".*kuberay-advisor.*"
    runbooks: str = GUIDE
    interval: str = "1m"
    scale: float = 1.0
    reads_native: bool = True
    keeps_firing: bool = True
    delay_seconds: str = f"{_OBJECTIVE.delay_seconds:g}"
    seconds_per_pod: str = f"{_OBJECTIVE.seconds_per_pod:g}"
    ratio: str = f"{_OBJECTIVE.ratio:g}"
    interval_seconds: str = ""

    def duration(self, text: str) -> str:
        """Return a duration in the time scale, at least one millisecond."""
        if self.scale == 1.0 or not seconds(text):
            return text
        return f"{max(1, round(1000 * seconds(text) / self.scale))}ms"


def seconds(text: str) -> float:
    """Parse a duration such as ``10m`` into seconds."""
    return float(text[:-1]) * _UNITS[text[-1]]


def expression(expr: str, settings: Settings) -> str:
    """Replace the placeholders of an expression."""
    if settings.reads_native:
        expr = read_both_forms(expr)
    for name, value in (
        ("$client", f'job=~"{settings.job}"'),
        ("$container", f'container="{settings.container}"'),
        ("$advisor", f'job=~"{settings.advisor_job}"'),
        ("$delay", settings.delay_seconds),
        ("$per_pod", settings.seconds_per_pod),
        ("$ratio", settings.ratio),
        ("$interval", settings.interval_seconds or f"{parse_duration(settings.interval) / settings.scale:g}"),
    ):
        expr = expr.replace(name, value)
    expr = _RANGE.sub(lambda match: f"[{settings.duration(match[1])}]", expr)
    expr = _OFFSET.sub(lambda match: f"offset {settings.duration(match[1])}", expr)
    return _SECONDS.sub(lambda match: f"{seconds(match[1]) / settings.scale:g}", expr).strip()


def render_query(rule: Record | Alert, settings: Settings) -> str:
    """Return a rule's PromQL, without the sidecar's own controllers."""
    return expression(rule.expr if rule.name == EMBEDDED_RECORD else exclude_embedded(rule.expr), settings)


def runbook(alert: Alert, settings: Settings) -> str:
    """Return the URL of an alert's runbook."""
    return GUIDE if settings.runbooks == GUIDE else f"{settings.runbooks}/alerts.md#{alert.name.lower()}"


def describe(alert: Alert) -> str:
    """Return what was measured, the title of the finding that it proves, and where the advice is."""
    rules = [_FINDINGS[code] for code in alert.findings]
    titles = [f"Finding {rule.code.value}: {rule.title}." for rule in rules if len(rules) == 1]
    is_about_settings = alert.name == REQUESTS_LATE or any(rule.role is Role.CAUSE for rule in rules)
    return " ".join((alert.description, *titles, *([_RECOMMENDATION] if is_about_settings else [])))


def fill_names(template: str) -> str:
    """Return a runbook for readers who have no alert at hand, with a capital name for each label."""
    return re.sub(r"\{\{ \$labels\.(\w+) \}\}", lambda match: match[1].upper(), template)


def format_runbooks() -> str:
    """Return the runbooks as JSON, for the service's pages."""
    runbooks = {
        name: {"summary": alert.summary, "steps": fill_names(alert.runbook), "findings": alert.findings}
        for name, alert in ALERTS.items()
    }
    return json.dumps(runbooks, indent=1) + "\n"


def _render_next_steps(alert: Alert) -> str:
    """Return a template that yields the next step for the alert's reason."""
    branches = (f'if eq $labels.reason "{reason}" }}}}{step}\n{{{{- ' for reason, step in alert.next_steps)
    return f"{{{{ {'else '.join(branches)}end }}}}"


def _rule(rule: Record | Alert, settings: Settings) -> dict[str, Any]:
    expr = render_query(rule, settings)
    if isinstance(rule, Record):
        return {"record": rule.name, "expr": expr}
    keep_firing = rule.get_keep_firing() if settings.keeps_firing else ""
    return {
        "alert": rule.name,
        "expr": expr,
        "for": settings.duration(rule.hold),
        **({"keep_firing_for": settings.duration(keep_firing)} if keep_firing else {}),
        "labels": {"severity": rule.severity.value},
        "annotations": {
            "summary": rule.summary,
            "description": describe(rule),
            **({"next_step": _render_next_steps(rule)} if rule.next_steps else {}),
            "runbook": rule.runbook,
            "runbook_url": runbook(rule, settings),
        },
    }


def _groups(groups: Iterable[Group], settings: Settings) -> dict[str, Any]:
    return {
        "groups": [
            {
                "name": group.name,
                "interval": settings.duration(settings.interval),
                "rules": [_rule(rule, settings) for rule in group.rules],
            }
            for group in groups
        ]
    }


def plain(groups: Iterable[Group], settings: Settings) -> str:
    """Render a rule file for Prometheus."""
    return _HEAD + dump(_groups(groups, settings))


def manifest(groups: Iterable[Group], settings: Settings) -> str:
    """Render a PrometheusRule for Prometheus Operator."""
    return _HEAD + dump(
        {
            "apiVersion": "monitoring.coreos.com/v1",
            "kind": "PrometheusRule",
            "metadata": {
                "name": "kuberay-advisor",
                "labels": {"app.kubernetes.io/name": "kuberay-advisor", "app.kubernetes.io/part-of": "kuberay-advisor"},
            },
            "spec": _groups(groups, settings),
        }
    )


class _Dumper(yaml.SafeDumper):
    """Writes multi-line texts as blocks and indents lists."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        """Indent lists below their key."""
        return super().increase_indent(flow, False)


def _text(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style="|" if "\n" in text else None)


_represent: Callable[..., None] = _Dumper.add_representer
_represent(str, _text)


def dump(value: Mapping[str, Any]) -> str:
    """Write YAML in the given order."""
    return yaml.dump(value, Dumper=_Dumper, sort_keys=False, width=1000)


def _inhibitions() -> list[dict[str, Any]]:
    sources = {source for alert in ALERTS.values() for source in alert.inhibited_by}
    found: list[dict[str, Any]] = []
    for source in ALERTS:
        if source not in sources:
            continue
        targets = [name for name, alert in ALERTS.items() if source in alert.inhibited_by]
        for equal, names in (
            (["cluster", "namespace"], [name for name in targets if name not in _WITHOUT_NAMESPACE]),
            (
                ["cluster"],
                [name for name in targets if name in _WITHOUT_NAMESPACE and "cluster" in ALERTS[name].labels],
            ),
            ([], [name for name in targets if "cluster" not in ALERTS[name].labels]),
        ):
            if names:
                found.append(
                    {
                        "source_matchers": [f'alertname="{source}"'],
                        "target_matchers": [f'alertname=~"{"|".join(names)}"'],
                        **({"equal": equal} if equal else {}),
                    }
                )
    return found


def example() -> str:
    """Return an example of Alertmanager's configuration."""
    return _EXAMPLE_HEAD + dump(
        {
            "route": {
                "receiver": "default",
                "group_by": ["cluster", "namespace"],
                "routes": [
                    {
                        "receiver": "team-a",
                        "matchers": ['alertname=~"KubeRay.+"', 'owner="workload"', 'namespace="team-a"'],
                        "repeat_interval": "24h",
                    },
                    {
                        "receiver": "page",
                        "matchers": ['alertname=~"KubeRay.+"', 'severity="critical"'],
                        # A new alert in a group that has been notified waits this long; the default is 5 minutes.
                        "group_interval": "30s",
                        "repeat_interval": "5m",
                    },
                    {
                        "receiver": "ticket",
                        "matchers": ['alertname=~"KubeRay.+"', 'severity="warning"'],
                        "repeat_interval": "24h",
                    },
                    {
                        "receiver": "digest",
                        "matchers": ['alertname=~"KubeRay.+"', 'severity="info"'],
                        "group_wait": "1h",
                        "repeat_interval": "4d",
                    },
                ],
            },
            "inhibit_rules": _inhibitions(),
            "receivers": [{"name": name} for name in ("default", "team-a", "page", "ticket", "digest")],
        }
    )
