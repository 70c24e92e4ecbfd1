"""Panels and queries of the committed dashboards, with Grafana's variables filled in."""

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from fakes.paths import ROOT
from scripts.dashboards.build import flat_panels

FOLDER: Final = ROOT / "dashboards"
DASHBOARDS: Final[Mapping[str, dict[str, Any]]] = {
    path.stem: json.loads(path.read_text(encoding="utf-8")) for path in sorted(FOLDER.glob("*.json"))
}
_VARIABLE: Final = re.compile(r"\$\{?([a-z]+)\}?")


@dataclass(frozen=True, slots=True)
class Panel:
    """A panel's definition, and the name of its dashboard."""

    dashboard: str
    json: dict[str, Any]

    @property
    def title(self) -> str:
        """The heading that Grafana shows."""
        return str(self.json["title"])

    @property
    def type(self) -> str:
        """Grafana's kind of panel, such as `stat`."""
        return str(self.json["type"])

    @property
    def missing_data_reason(self) -> str:
        """The reasons for missing data; a stat has them in its description, and shows only a few words."""
        if self.type != "stat":
            return str(self.json["fieldConfig"]["defaults"]["noValue"])
        reads = self.json["description"].partition("\n\nWorry: ")[0]
        return str(reads.partition("\n\nWithout data: ")[2])

    def __str__(self) -> str:
        return f"{self.dashboard}: {self.title}"


@dataclass(frozen=True, slots=True)
class Query:
    """A query, and its position among those of its panel."""

    panel: Panel
    index: int
    expr: str

    def __str__(self) -> str:
        return f"{self.panel} [{self.index}]"


def panels(*, with_rows: bool = False) -> Iterator[Panel]:
    """Yield the panels of all dashboards; Grafana also treats rows as panels."""
    for name, dashboard in DASHBOARDS.items():
        for panel in flat_panels(dashboard):
            if with_rows or panel["type"] != "row":
                yield Panel(name, panel)


def queries() -> Iterator[Query]:
    """Yield the queries of all panels."""
    for panel in panels():
        for index, target in enumerate(panel.json.get("targets", ())):
            yield Query(panel, index, target["expr"])


def filled(expr: str, interval: str = "1m", span: str = "1h") -> str:
    """Fill in a query's variables as Grafana does with All selected."""
    expr = expr.replace("$__rate_interval", interval).replace("$__range", span)
    all_values = {
        variable["name"]: variable["allValue"]
        for dashboard in DASHBOARDS.values()
        for variable in dashboard["templating"]["list"]
        if variable["type"] == "query"
    }
    return _VARIABLE.sub(lambda found: all_values[found[1]], expr)
