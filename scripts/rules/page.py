"""Makes docs/alerts.md."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from advisor.diagnosis.findings import RULES
from scripts.rules import ALERT_GROUPS, ALERTS, RECORDING_GROUPS, alerts_of, symptoms
from scripts.rules.model import NEEDS, Alert, Record
from scripts.rules.rendering import GUIDE, Settings, fill_names

_SETTINGS: Final = Settings()
_USUAL_LABELS: Final = ("cluster", "namespace", "job")
_PAGING: Final = Path(__file__).with_name("paging.md")

_HEAD: Final = f"""\
# Rules and alerts

`rules/` has recording rules and alerts for KubeRay's operator, its container, and the advisor. Install them
[with the Helm chart](install.md#alerts-and-dashboards), or use these files, which contain the PromQL:

| file | for |
| --- | --- |
| [`recording.yaml`](../rules/recording.yaml), [`alerts.yaml`](../rules/alerts.yaml) | `rule_files` of Prometheus; the \
alerts need the recording rules |
| [`prometheusrule.yaml`](../rules/prometheusrule.yaml) | both as a PrometheusRule for Prometheus Operator. It usually \
selects by label (`release: ...`); add that label |
| [`alertmanager-example.yaml`](../rules/alertmanager-example.yaml) | one notification for each operator, and \
inhibitions for those who install all alerts |

The alerts that page follow [the objective](incidents.md). Those about causes use the default
[thresholds](settings.md#thresholds) of the findings.

## Requirements

- Operators are found by their scrape job, `{_SETTINGS.job}`; its container is `{_SETTINGS.container}`, and the
  advisor's jobs are `{_SETTINGS.advisor_job}`. To change these, run
  `python -m scripts.rules --job REGEX --container NAME --advisor-job REGEX`.
- The chart takes the objective from `serve.config.objective`. For the files, pass `--objective-delay`,
  `--objective-per-pod` and `--objective-ratio`.
- Each alert has its runbook in the annotation `runbook`. With the chart, `runbook_url` leads to the same text in the
  service. For the files, `--runbooks BASE` is the URL of this folder; without it they link to
  [KubeRay's own guide]({GUIDE}).
- Runbooks name [web pages of the service](service.md#pages), such as Queues for `/queues/NAME`. If you do not run the
  service, use `kuberay-advisor analyze --verbose` instead.
- Alerts about causes use `keep_firing_for`, which Prometheus has from 2.42 on. For an older one, pass
  `--no-keep-firing`, or set the chart's `prometheusRule.keepFiring` to false; these alerts can then flap. The chart
  does so itself for Google's Managed Prometheus.
- The operator's own metrics are sufficient, from KubeRay 1.3.1 on. Alerts that need more say so, and never fire without
  it. KubeRay before 1.7 exposes neither request times nor limiter waits; `KubeRaySlowWritesOfUnknownCause` then covers
  both causes.
- Classic and native histograms (`scrape_native_histograms`) both work, and count once if Prometheus stores both. This
  needs `histogram_sum` and `histogram_count`, which Prometheus has from 2.40 on. VictoriaMetrics rejects them; write
  rules for it with `python -m scripts.rules --classic-histograms --out DIR`.
- The evaluation interval is one minute. An operator with three controllers adds about {{series}} recorded series.

## Essential alerts

The chart installs these with `prometheusRule.set: essential`. They are quiet enough for one receiver, without
inhibitions. Two are critical, and [page on symptoms](#what-pages). The warnings name a cause, a namespace whose objects
are blocked, or a gap in the advisor's data. To send `KubeRayNamespaceObjectsBlocked` to the team that owns the objects,
route it by its label `namespace`. No alert recommends a setting: two causes can fire together, and only the service
weighs them.

| alert | severity | fires when |
| --- | --- | --- |
{{essential}}
The other alerts help to distinguish causes. In the set `all`, four causes are critical too, so use it with the
example's inhibitions. The chart's `prometheusRule.alerts` sets severity and `for` of each.

{{paging}}
## Findings and their alerts

| finding | alerts |
| --- | --- |
"""

_BETWEEN: Final = """
## Alerts

Each alert has its summary in bold, followed by its runbook. It has the labels `cluster`, `namespace` and `job`, unless
its labels are listed. Most alerts about causes keep firing for 15 minutes after their condition has ended, so that a
cause which comes and goes with the load is one ticket.
"""

_RECORDING_HEAD: Final = """
## Recording rules

You can use these series in your own queries. The first part of a name says what one series is about, such as one
controller or one operator.

| series | meaning |
| --- | --- |
"""


def page() -> str:
    """Return the text of docs/alerts.md."""
    records = [rule for group in (*RECORDING_GROUPS, *ALERT_GROUPS) for rule in group.rules if isinstance(rule, Record)]
    levels = {"instance": 3, "controller": 3, "operator": 1, "container": 1, "namespace": 1, "sidecar": 1}
    levels |= {"category": 3, "method": 4}
    series = sum(levels[record.name.partition(":")[0]] for record in records)
    head = _HEAD.replace("{series}", f"{series}").replace("{essential}", _essential())
    head = head.replace("{paging}", _PAGING.read_text(encoding="utf-8"))
    parts = [head, *_findings(), _BETWEEN]
    for group in ALERT_GROUPS:
        parts += [_alert(rule) for rule in group.rules if isinstance(rule, Alert)]
    parts.append(_RECORDING_HEAD)
    parts += [f"| `{record.name}` | {record.means} |\n" for record in records]
    return "".join(parts)


def _essential() -> str:
    chosen = [(alert.essential.value, alert) for alert in ALERTS.values() if alert.essential is not None]
    return "".join(
        f"| [`{alert.name}`](#{alert.name.lower()}) | {severity} | {alert.summary} |\n"
        for severity, alert in sorted(chosen, key=lambda pair: pair[0])
    )


def _findings() -> list[str]:
    rows = []
    for rule in RULES:
        alerts = ", ".join(f"[`{alert.name}`](#{alert.name.lower()})" for alert in alerts_of(rule.code))
        code = rule.code.value
        rows.append(f"| [`{code}`](findings/{code}.md) | {alerts or f'None. {rule.no_alert}'} |\n")
    return rows


def _alert(alert: Alert) -> str:
    """Return an alert's section. It leaves out the description, which is a template for the notification."""
    facts = "".join(f"- {fact}\n" for fact in _list_facts(alert))
    return f"""
### {alert.name}

**{alert.summary}** {fill_names(alert.runbook)}

{facts}"""


def _list_facts(alert: Alert) -> Iterator[str]:
    """Yield the severity, and whatever else differs from the usual alert."""
    yield f"severity: {_describe_severity(alert)}"
    if alert.findings:
        yield "finding: " + ", ".join(f"[`{code.value}`](findings/{code.value}.md)" for code in alert.findings)
    if alert.next_steps:
        yield "`next_step`: the fix in [the table of reasons](reasons.md)"
    if alert.need != "operator":
        yield f"needs: {NEEDS[alert.need]}"
    if alert.labels != _USUAL_LABELS:
        yield "labels: " + (", ".join(f"`{name}`" for name in alert.labels) or "none")


def _describe_severity(alert: Alert) -> str:
    if alert in symptoms.GROUP.rules:
        return f"{alert.severity.value}; see [what pages](#what-pages)"
    text = f"{alert.severity.value}, after {alert.hold}"
    if alert.essential is None or alert.essential is alert.severity:
        return text
    return f"{text}; {alert.essential.value} in the essential set"
