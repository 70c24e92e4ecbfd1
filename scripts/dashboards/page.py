"""Makes docs/dashboards.md from the dashboards: each panel with its explanation."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from scripts.dashboards.build import flat_panels

Json = dict[str, Any]
_FOLDER: Final = Path(__file__).resolve().parents[2] / "dashboards"
_ORDER: Final = ("operator-overview", "queue-and-priorities", "client-and-api", "keys")
_UNITS: Final = {
    "s": "seconds",
    "percentunit": "share",
    "bytes": "bytes",
    "Bps": "bytes per second",
    "none": "number",
    "dateTimeAsIso": "time",
}
_UNITS_PER_SECOND: Final = {"ops": "per second", "reqps": "requests per second"}
_FINDING: Final = re.compile(r"/findings/([a-z0-9-]+)$")

_HEAD: Final = """# Dashboards

Four dashboards for Grafana, in `dashboards/`: {names}.

They support KubeRay 1.4 to 1.8. They use the operator's metrics, and those of the [watcher](sidecar.md) and
[service](service.md) if these are scraped. A panel whose source is missing says what it needs. A value, row or curve
"none" shows that the source is there and has nothing to show, such as no finding, or no object that has waited. Three
panels on KubeRay's own series about RayClusters cannot tell the two apart, because KubeRay exposes nothing for them
while there is no RayCluster; their text names both reasons. The queries are in the JSON files.

{index}

## Installation

The [Helm chart](install.md#alerts-and-dashboards) installs them. They need Grafana 11.6 or newer (schema version 41)
and a Prometheus data source. Without the chart, import the files (Dashboards, New, Import), or provision the folder:

```yaml
apiVersion: 1
providers:
  - name: kuberay-advisor
    folder: KubeRay
    type: file
    options: {{path: /var/lib/grafana/dashboards/kuberay-advisor}}
```

If you use the sidecar of Grafana's Helm chart, put them in a labelled ConfigMap:

```sh
kubectl create configmap kuberay-dashboards --namespace monitoring $(printf -- '--from-file=%s ' dashboards/*.json)
kubectl label configmap kuberay-dashboards --namespace monitoring grafana_dashboard=1
```

The dashboards are read-only, so that an upgrade loses no edits; save a copy to change one.
`make dashboards DASHBOARDS_ARGS="--clusters --out DIR"` writes copies with a cluster selector. For VictoriaMetrics,
which lacks the functions for native histograms, pass `--classic-histograms`.

| variable | meaning |
| --- | --- |
{choices}

Panels sum over an operator's replicas, leaving out standbys where they would count twice. Rates use `$__rate_interval`,
so set the scrape interval in the data source. Thresholds are the advisor's default [settings](settings.md);
the chart gives "Requests in time" the ratio of your objective. Red marks are incidents, and purple ones changes of
settings.

Each panel has a link into the service, at the address in "Advisor at". A panel that shows the sign of one cause links
to that finding. A symptom, such as a long wait, has many possible causes, so its panel links to the page that names the
cause.

## Testing

**The dashboards have not been opened in Grafana.** Tests apply the rules of grafana/dashboard-linter, check the panels'
options against Grafana 11.6's schemas and its known pitfalls, and run every
query in a real Prometheus over recordings of real operators
([results](../benchmarks/results/dashboards-data.md)). The pictures
below are drawn from such recordings by this project's own code. A test compares the recommendation in the picture with
that of the program."""


def page() -> str:
    """Return the text of docs/dashboards.md."""
    dashboards = {name: json.loads((_FOLDER / f"{name}.json").read_text(encoding="utf-8")) for name in _ORDER}
    titles = [dashboard["title"].removeprefix("KubeRay / ") for dashboard in dashboards.values()]
    index = "\n".join(f"- [{title}](#{_anchor(title)})" for title in titles)
    head = _HEAD.format(names=", ".join(titles), index=index, choices="\n".join(_choices(dashboards)))
    parts = [head.strip(), *(part for name, dashboard in dashboards.items() for part in _dashboard(name, dashboard))]
    return "\n\n".join(parts) + "\n"


def _anchor(title: str) -> str:
    return title.lower().replace(" ", "-")


def _choices(dashboards: dict[str, Json]) -> Iterator[str]:
    """Yield a row for each variable, in the order of the dashboards."""
    seen: dict[str, str] = {}
    for dashboard in dashboards.values():
        for variable in dashboard["templating"]["list"]:
            seen.setdefault(
                variable["label"], variable.get("description", "The Prometheus to query; at first Grafana's default.")
            )
    return (f"| {label} | {text} |" for label, text in seen.items())


def _dashboard(name: str, dashboard: Json) -> Iterator[str]:
    title = dashboard["title"].removeprefix("KubeRay / ")
    yield f"## {title}"
    yield f"`dashboards/{name}.json`"
    yield f"![{title}, drawn from a recording](pictures/dashboard-{name}.svg)"
    for panel in flat_panels(dashboard):
        if panel["type"] == "row":
            yield f"### {title}: {panel['title']}"
        elif panel["type"] == "text":
            yield panel["options"]["content"]
        else:
            yield from _panel(panel)


def _panel(panel: Json) -> Iterator[str]:
    reads, _, worry = panel["description"].partition("\n\nWorry: ")
    yield f"#### {panel['title']}"
    yield reads
    facts = (
        f"- **When to worry**: {worry}",
        f"- **Shows**: {_shown(panel)}",
        _describe_link(panel["links"][0]["url"]),
    )
    yield "\n".join(facts)


def _describe_link(url: str) -> str:
    finding = _FINDING.search(url)
    if finding is None:
        return f"- **Page of the service**: `{url.removeprefix('${advisor}')}`"
    return f"- **Finding**: [{finding[1]}](findings/{finding[1]}.md)"


def _shown(panel: Json) -> str:
    """Return type, unit and thresholds of a panel."""
    defaults = panel["fieldConfig"]["defaults"]
    unit = {**_UNITS, **_UNITS_PER_SECOND}[defaults["unit"]]
    steps = [step for step in defaults["thresholds"]["steps"] if step["value"] is not None]
    lines = ", ".join(f"{step['color']} from {_number(step['value'], defaults['unit'])}" for step in steps)
    return f"{panel['type']}, {unit}{f'; {lines}' if lines else ''}"


def _number(value: float, unit: str) -> str:
    return f"{value:.0%}" if unit == "percentunit" else f"{value:g} s" if unit == "s" else f"{value:g}"
