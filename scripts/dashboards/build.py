"""Build the dashboards from their sources, and the exclusions for grafana/dashboard-linter."""

import ast
import json
import re
import string
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from scripts.embedded_controllers import exclude_embedded
from scripts.histograms import read_both_forms

Json = dict[str, Any]
FOLDER: Final = Path(__file__).resolve().parents[2] / "dashboards"
SCHEMA_VERSION: Final = 41
TAG: Final = "kuberay-advisor"
_SOURCE: Final = {"type": "prometheus", "uid": "${datasource}"}
_COLUMNS: Final = 24
_SPAN: Final = 12
_THRESHOLDS: Final = Path(__file__).resolve().parents[2] / "advisor" / "diagnosis" / "thresholds.py"
_OBJECTIVE: Final = Path(__file__).resolve().parents[2] / "advisor" / "model" / "incident.py"
PAGES: Final = {
    "overview": ("/", "The present state, its cause and the recommendation"),
    "incidents": ("/incidents", "The incidents and their causes"),
    "objects": ("/objects", "The objects and what blocks them"),
}
"""The service's pages to which a panel may link, with path and title of the link."""
FOREIGN: Final = {
    "kuberay_advisor_": "the advisor's service and its watcher are targets of their own, with variables of their own",
    "operator:": "recording rules sum over the instances",
    "container_": "the kubelet's series about the operator's container have the kubelet's job and instance",
    "kube_pod_": "kube-state-metrics' series about the operator's Pod have its own job and instance",
}
"""Prefixes of series that do not come from the operator, and why the linter has to skip them."""
_NAME: Final = re.compile(r"\b([a-z][a-z0-9_:]*)(?=\{)")


def threshold_defaults(source: Path = _THRESHOLDS) -> dict[str, float]:
    """Return the defaults of ``Thresholds``."""
    return _read_defaults(source, "Thresholds")


def _read_defaults(source: Path, class_name: str) -> dict[str, float]:
    """Return the defaults of a class's fields, read from its source: the builder's environment lacks the package."""
    (found,) = (
        node
        for node in ast.parse(source.read_text(encoding="utf-8")).body
        if isinstance(node, ast.ClassDef) and node.name == class_name
    )
    return {
        node.target.id: ast.literal_eval(node.value)
        for node in found.body
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name) and node.value is not None
    }


def files(
    sources: Path = FOLDER / "sources", *, shows_cluster: bool = False, reads_native: bool = True
) -> Iterator[tuple[str, str]]:
    """Yield name and text of each file.

    Keys are sorted, since the builder reads some of them from unordered sets.
    """
    # The builder is installed in .venv-dashboards only. It finds components among the classes that exist.
    from grafana_dashboards.parser import DefinitionParser

    from scripts.dashboards import components  # noqa: F401

    limits = threshold_defaults() | {"objective_ratio": _read_defaults(_OBJECTIVE, "Objective")["ratio"]}
    made: dict[str, Json] = {}
    for project in DefinitionParser().load_projects(sorted(sources.glob("*.yaml"))):
        for context in project.get_contexts(limits):
            for dashboard in project.get_dashboards():
                built = dashboard.gen_json(context)
                made[dashboard.name] = complete(
                    built, dashboard.name, shows_cluster=shows_cluster, reads_native=reads_native
                )
    for name, board in sorted(made.items()):
        yield f"{name}.json", json.dumps(board, indent=2, ensure_ascii=False, sort_keys=True) + "\n"
    yield ".lint", lint_file(list(made.values()))


def lint_file(dashboards: Sequence[Mapping[str, Any]]) -> str:
    """List the queries that need no filter by the operator's job and instance, with the reason."""
    lines = ["# Written by `make dashboards`. For grafana/dashboard-linter.", "exclusions:"]
    lines += [
        "  template-job-rule:",
        "    reason: All is KubeRay's jobs, since other controllers have the same metrics",
    ]
    for rule in ("target-job-rule", "target-instance-rule"):
        lines += [f"  {rule}:", f"    reason: {'; '.join(FOREIGN.values())}", "    entries:"]
        prefixes = tuple(prefix for prefix in FOREIGN if (rule, prefix) != ("target-job-rule", "operator:"))
        for title, panel, index in _foreign(dashboards, prefixes):
            lines += [f"      - dashboard: {title}", f"        panel: {panel}", f"        targetIdx: {index}"]
    return "\n".join(lines) + "\n"


def _foreign(dashboards: Sequence[Mapping[str, Any]], prefixes: tuple[str, ...]) -> Iterator[tuple[str, str, int]]:
    for dashboard in dashboards:
        for panel in flat_panels(dashboard):
            for index, target in enumerate(panel.get("targets", ())):
                if any(name.startswith(prefixes) for name in _NAME.findall(target["expr"])):
                    yield dashboard["title"], panel["title"], index


def complete(built: Json, name: str, *, shows_cluster: bool = False, reads_native: bool = True) -> Json:
    """Turn the builder's output into a dashboard that Grafana can import.

    Args:
        built: the builder's result.
        name: name of its file, which becomes part of the uid.
        shows_cluster: whether to show the variable ``cluster``, which a single cluster does not need.
        reads_native: whether to query native histograms too; not every store has functions for them.
    """
    for panel in (panel for row in built["rows"] for panel in row["panels"]):
        for target in panel.get("targets", ()):
            expr = exclude_embedded(" ".join(target["expr"].split()), 'job=~"$job", instance=~"$instance"')
            target["expr"] = read_both_forms(expr) if reads_native else expr
    variables = built["templating"]["list"]
    for variable in variables:
        if shows_cluster and variable["name"] == "cluster":
            variable["hide"] = 0
    return {
        "uid": f"{TAG}-{name}",
        "title": built["title"],
        "tags": [TAG],
        "editable": False,
        "graphTooltip": 1,
        "schemaVersion": SCHEMA_VERSION,
        "version": 1,
        "timezone": "browser",
        "refresh": built["refresh"],
        "time": built["time"],
        "timepicker": {},
        "annotations": {"list": [_changes(), _incidents()]},
        "links": [_dropdown()],
        "templating": {"list": variables},
        "panels": list(_panels(built["rows"])),
    }


def _changes() -> Json:
    """Return the annotation of changed settings; the query's value is their time in milliseconds."""
    series = 'kuberay_advisor_change_timestamp_seconds{operator=~"$operator"}'
    return {
        "name": "Changes of settings",
        "datasource": _SOURCE,
        "enable": True,
        "iconColor": "purple",
        "expr": f"1000 * max by (operator, setting, before, after) ({series})",
        "step": "60s",
        "useValueForTime": True,
        "titleFormat": "{{setting}} from {{before}} to {{after}}",
        "textFormat": "{{operator}}",
        "tagKeys": "setting",
    }


def _incidents() -> Json:
    """Return the annotation of incidents; Grafana joins consecutive samples to a region."""
    return {
        "name": "Incidents",
        "datasource": _SOURCE,
        "enable": True,
        "iconColor": "red",
        "expr": 'group by (operator, cause) (kuberay_advisor_incident_start_timestamp_seconds{operator=~"$operator"})',
        "step": "60s",
        "titleFormat": "Incident: {{cause}}",
        "textFormat": "{{operator}}",
        "tagKeys": "cause",
    }


def _dropdown() -> Json:
    """Return links to the other dashboards that keep variables and time range."""
    return {
        "type": "dashboards",
        "title": "KubeRay operator",
        "tags": [TAG],
        "asDropdown": True,
        "includeVars": True,
        "keepTime": True,
        "targetBlank": False,
        "icon": "external link",
        "tooltip": "",
        "url": "",
    }


def _panels(rows: list[Json]) -> Iterator[Json]:
    """Yield the titles of all rows from the top with number and position, each followed by its panels.

    The panels of a collapsed row are nested in the row, and take no space.
    """
    top = number = 0
    for row in rows:
        number += 1
        is_collapsed = bool(row.get("collapse"))
        placed = list(_placed(row["panels"], number, top + 1))
        yield {
            "id": number,
            "type": "row",
            "title": row["title"],
            "collapsed": is_collapsed,
            "gridPos": {"x": 0, "y": top, "w": _COLUMNS, "h": 1},
            "panels": placed if is_collapsed else [],
        }
        number += len(placed)
        top += 1
        if not is_collapsed:
            yield from placed
            top = max(
                (placed_panel["gridPos"]["y"] + placed_panel["gridPos"]["h"] for placed_panel in placed), default=top
            )


def _placed(panels: list[Json], number: int, top: int) -> Iterator[Json]:
    """Yield the panels of a row, in lines from the left."""
    left = tallest = 0
    for panel in panels:
        number += 1
        width = panel.pop("span") * _COLUMNS // _SPAN
        height = panel.pop("height")
        if left + width > _COLUMNS:
            top, left, tallest = top + tallest, 0, 0
        place = {"x": left, "y": top, "w": width, "h": height}
        yield {"id": number, "gridPos": place, **_completed(panel)}
        left, tallest = left + width, max(tallest, height)


def flat_panels(dashboard: Mapping[str, Any]) -> Iterator[Json]:
    """Yield the panels of a dashboard in order, those of collapsed rows too."""
    for panel in dashboard["panels"]:
        yield panel
        yield from panel.get("panels", ())


def _completed(panel: Json) -> Json:
    """Add the data source, letters for the queries and the link; a text panel has none of them."""
    if "targets" in panel:
        if "page" in panel:
            path, title = PAGES[panel.pop("page")]
        else:
            finding = panel.pop("finding")
            path, title = f"/findings/{finding}", f"What it means: {finding}"
        panel["links"] = [{"title": title, "url": f"${{advisor}}{path}", "targetBlank": True}]
        panel["datasource"] = _SOURCE
        panel["targets"] = [
            _target(target, letter) for target, letter in zip(panel["targets"], string.ascii_uppercase, strict=False)
        ]
    return panel


def _target(target: Json, letter: str) -> Json:
    instant = bool(target.pop("instant", False))
    return {
        "refId": letter,
        "datasource": _SOURCE,
        "editorMode": "code",
        "instant": instant,
        "range": not instant,
        **target,
    }
