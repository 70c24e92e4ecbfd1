"""Makes docs/dashboards.md from the dashboards: each panel with what it shows and when to worry."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from scripts.dashboards.build import flat_panels

Json = dict[str, Any]
_FOLDER: Final = Path(__file__).resolve().parents[2] / "dashboards"
_ORDER: Final = ("operator-overview", "queue-and-priorities", "client-and-api", "keys")
_SENTENCE_END: Final = re.compile(r"(?<=\.)\s")
_FINDING: Final = re.compile(r"/findings/([a-z0-9-]+)$")

_HEAD: Final = """# Dashboards

There are four dashboards for Grafana, in `dashboards/`:

{index}

They support KubeRay 1.4 to 1.8. They use the operator's metrics, and those of the [watcher](sidecar.md) and
[service](service.md) if these are scraped. A panel whose source is missing says what it needs. A value, row or curve
"none" shows that the source is there and has nothing to show, such as no finding.

This page says what each panel shows, and when to worry. In Grafana, a panel's description has the details. Its link
leads to the finding or page of the service that helps next, once you have set the variable "Advisor at".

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

Rates use `$__rate_interval`, so set the scrape interval in the data source. Colours follow the advisor's default
[settings](settings.md); the chart gives "Requests in time" the ratio of your objective. Red marks are incidents, and
purple ones changes of settings.

## Testing

**The dashboards have not been opened in Grafana.** Tests check them against Grafana 11.6's schemas and the rules of
grafana/dashboard-linter, and run every query in a real Prometheus over recordings of real operators
([results](../benchmarks/results/dashboards-data.md)). The pictures below are drawn from such recordings by this
project's own code, so Grafana will look different."""


def page() -> str:
    """Return the text of docs/dashboards.md."""
    dashboards = {name: json.loads((_FOLDER / f"{name}.json").read_text(encoding="utf-8")) for name in _ORDER}
    titles = {name: dashboard["title"].removeprefix("KubeRay / ") for name, dashboard in dashboards.items()}
    index = "\n".join(f"- [{title}](#{_anchor(title)}): `{name}.json`" for name, title in titles.items())
    head = _HEAD.format(index=index, choices="\n".join(_choices(dashboards)))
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
    yield f"![{title}, drawn from a recording](pictures/dashboard-{name}.svg)"
    for panel in flat_panels(dashboard):
        if panel["type"] == "row":
            yield f"### {title}: {panel['title']}"
        elif panel["type"] == "text":
            yield panel["options"]["content"]
        else:
            yield from _panel(panel)


def _panel(panel: Json) -> Iterator[str]:
    """Yield the heading and the text. The first sentence of a panel's description says what the panel shows."""
    explanation, _, worry = panel["description"].partition("\n\nWorry: ")
    first_sentence, *_ = _SENTENCE_END.split(explanation)
    text = f"{first_sentence} **When to worry:** {worry}".replace("<error>", "`<error>`")  # or else it is an HTML tag
    if finding := _FINDING.search(panel["links"][0]["url"]):
        text += f" See [{finding[1]}](findings/{finding[1]}.md)."
    yield f"#### {panel['title']}"
    yield text
