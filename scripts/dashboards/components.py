"""Custom components for grafana-dashboard-builder: panels and variables of current Grafana.

The builder finds a component by its class: ``stat-panel`` in the sources is ``StatPanel``. `build` adds sizes, ids and
the keys that all panels share. The builder is installed in ``.venv-dashboards`` only.
"""

from typing import Any, ClassVar

from grafana_dashboards.components.panels import PanelsItemBase
from grafana_dashboards.components.targets import Targets
from grafana_dashboards.components.templates import TemplatesItemBase

Json = dict[str, Any]
_WARN, _CRITICAL, _PLAIN, _NEUTRAL, _NONE = "orange", "red", "green", "text", "blue"
_WIDE_RANGE: Json = {"scaleDistribution": {"type": "symlog", "log": 10, "linearThreshold": 1}, "showPoints": "auto"}
_LEGEND: Json = {"displayMode": "table", "placement": "bottom", "showLegend": True, "calcs": ["lastNotNull", "max"]}
_STAT_TEXT_PIXELS: Json = {"titleSize": 14, "valueSize": 24}
"""Without fixed sizes, Grafana shrinks a text until it fits on one line, however small that makes it."""


class QueryPanel(PanelsItemBase):  # type: ignore[misc]  # the builder has no types
    """A panel with queries.

    Keys: title, description (how to read it), worry (when to act), unit, no_data (reasons for missing data), targets.
    Optional: span (of 12), height (in Grafana's grid), min, max, decimals, and thresholds as warn and critical, or as
    steps.

    A panel that shows the sign of one cause links to it with the key finding, a finding's code. A panel that shows a
    symptom with many possible causes has the key page instead: one of the service's pages in `build.PAGES`.

    A panel whose series exist only while there is something to show has the key none: a series (if) that proves that
    its source is there, and the label (as) that then says "none". So no_data is only for a source that is missing.
    """

    _default_span = 6
    kind: ClassVar[str]

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return the panel, with span, height, and finding or page for `build`."""
        panel: Json = super().gen_json_from_data(data, context)
        panel["type"] = self.kind
        panel["description"] = f"{data['description'].strip()}\n\nWorry: {data['worry'].strip()}"
        panel["height"] = data.get("height", 8)
        link_key = "page" if "page" in data else "finding"
        panel[link_key] = data[link_key]
        panel["targets"] = self.registry.create_component(Targets, {"targets": data["targets"]}).gen_json()
        if "none" in data:
            panel["targets"][0]["expr"] += f" or on () {self.format_none(data['none'])}"
        defaults: Json = {
            "unit": data["unit"],
            "noValue": data["no_data"].strip(),
            "color": self.colours(),
            "thresholds": {"mode": "absolute", "steps": _steps(data)},
            "custom": self.custom(data),
        }
        defaults |= {key: data[key] for key in ("min", "max", "decimals", "mappings") if key in data}
        panel["fieldConfig"] = {"defaults": defaults, "overrides": self.overrides(data)}
        panel["options"] = self.options(data)
        if "transformations" in data:
            panel["transformations"] = data["transformations"]
        return panel

    def format_none(self, none: Json) -> str:
        """Return the query of a series that shows "none" while the source is there."""
        return f'label_replace(0 * max by () ({none["if"]}), "{none["as"]}", "none", "", "")'

    def colours(self) -> Json:
        """Return the colour scheme."""
        return {"mode": "thresholds"}

    def custom(self, data: Json) -> Json:
        """Return the field settings of this type of panel."""
        return {}

    def options(self, data: Json) -> Json:
        """Return the options of this type of panel."""
        return {}

    def overrides(self, data: Json) -> list[Json]:
        """Return settings for single fields."""
        return [
            {
                "matcher": {"id": "byName", "options": name},
                "properties": [{"id": key, "value": value} for key, value in properties.items()],
            }
            for name, properties in data.get("overrides", {}).items()
        ]


def _steps(data: Json) -> list[Json]:
    if "steps" in data:
        return [{"value": step["from"], "color": step["colour"]} for step in data["steps"]]
    steps: list[Json] = [{"value": None, "color": _PLAIN}]
    steps += [
        {"value": data[key], "color": colour}
        for key, colour in (("warn", _WARN), ("critical", _CRITICAL))
        if key in data
    ]
    return steps


class Timeseries(QueryPanel):
    """Curves over time.

    More keys: stack; dashed, with the names of curves that are settings or limits; and wide_range for sparse values
    of several magnitudes, which get a logarithmic axis, points, and the height that a legend's table would take.
    """

    kind = "timeseries"

    def colours(self) -> Json:
        """Return one colour per curve."""
        return {"mode": "palette-classic"}

    def custom(self, data: Json) -> Json:
        """Return lines without points, with thresholds as dashed lines."""
        stacked = data.get("stack", False)
        has_thresholds = "warn" in data or "critical" in data
        return {
            "drawStyle": "line",
            "lineInterpolation": "linear",
            "lineWidth": 1,
            "fillOpacity": 40 if stacked else 5,
            "showPoints": "never",
            "spanNulls": False,
            "stacking": {"mode": "normal" if stacked else "none", "group": "A"},
            "thresholdsStyle": {"mode": "dashed" if has_thresholds else "off"},
        } | (_WIDE_RANGE if data.get("wide_range") else {})

    def options(self, data: Json) -> Json:
        """Return a legend as a table, and a tooltip with all curves."""
        legend = _LEGEND | ({"displayMode": "list", "calcs": []} if data.get("wide_range") else {})
        return {"legend": legend, "tooltip": {"mode": "multi", "sort": "desc"}}

    def overrides(self, data: Json) -> list[Json]:
        """Return the settings of dashed curves, which have no area."""
        dashed = {
            name: {"custom.lineStyle": {"fill": "dash", "dash": [8, 6]}, "custom.fillOpacity": 0}
            for name in data.get("dashed", ())
        }
        return super().overrides({"overrides": {**data.get("overrides", {}), **dashed}})


class HeatMap(QueryPanel):
    """Counts by bucket over time, with the bounds of the buckets as axis."""

    kind = "heatmap"

    def options(self, data: Json) -> Json:
        """Return options that show the buckets as exposed."""
        return {
            "calculate": False,
            "cellGap": 1,
            "cellValues": {"unit": "short"},  # the panel's unit is that of the buckets
            "color": {"mode": "scheme", "scheme": "Oranges", "scale": "exponential", "exponent": 0.5, "steps": 64},
            "filterValues": {"le": 1e-9},
            "legend": {"show": True},
            "rowsFrame": {"layout": "auto", "value": "count"},
            "tooltip": {"mode": "single", "yHistogram": False},
            "yAxis": {"axisPlacement": "left", "unit": data["unit"]},
        }


class StatPanel(QueryPanel):
    """Present values, one below the other.

    More keys: text_mode, to show the name of a single series too; and no_data_short. A stat has room for only a few
    words, so it shows no_data_short in place of a missing value, and has no_data in its description.
    """

    kind = "stat"
    _default_span = 3

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return the panel with instant queries: a range would keep showing the last value of a series that is gone."""
        # Grafana gives the text for missing data the colour of the lowest threshold, usually green.
        no_data = {"type": "special", "options": {"match": "null", "result": {"color": _NEUTRAL}}}
        mappings = [*data.get("mappings", ()), no_data]
        if "none" in data:
            mappings.append({"type": "value", "options": {"-1": {"text": "none", "color": _NONE}}})
        texts = {
            "description": f"{data['description'].strip()}\n\nWithout data: {data['no_data'].strip()}",
            "no_data": data["no_data_short"],
        }
        panel: Json = super().gen_json_from_data({**data, **texts, "mappings": mappings}, context)
        panel["targets"] = [{**target, "instant": True} for target in panel["targets"]]
        return panel

    def format_none(self, none: Json) -> str:
        """Return the query of -1, which is mapped to "none": a stat shows a value, not a label."""
        return f"0 * max by () ({none['if']}) - 1"

    def options(self, data: Json) -> Json:
        """Return options for the value of each series, coloured by thresholds."""
        return {
            "colorMode": "value",
            "graphMode": "none",
            "justifyMode": "auto",
            "orientation": "horizontal",
            "reduceOptions": {"calcs": ["lastNotNull"], "fields": "", "values": False},
            "text": _STAT_TEXT_PIXELS,
            "textMode": data.get("text_mode", "auto"),
        }


class TablePanel(QueryPanel):
    """A table of current values. More keys: columns (titles by field name, null hides a column) and sort."""

    kind = "table"

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return a table that joins the results of all queries, with the given columns in order."""
        columns: dict[str, str | None] = data["columns"]
        shown = {name: title for name, title in columns.items() if title is not None}
        organised = {
            "excludeByName": {"Time": True, **{name: True for name in columns if name not in shown}},
            "indexByName": {name: place for place, name in enumerate(shown)},
            "renameByName": shown,
        }
        own = [{"id": "merge", "options": {}}, {"id": "organize", "options": organised}]
        panel: Json = super().gen_json_from_data({**data, "transformations": own}, context)
        return panel

    def custom(self, data: Json) -> Json:
        """Return plain cells."""
        return {"align": "auto", "cellOptions": {"type": "auto"}, "filterable": True}

    def overrides(self, data: Json) -> list[Json]:
        """Return settings for empty cells, for names that look like numbers, and for the colours of mappings."""
        dash = {"id": "noValue", "value": "-"}  # the reasons for missing data are for an empty table
        by_type = {"number": [dash], "string": [dash, {"id": "unit", "value": "string"}]}
        coloured = {"custom.cellOptions": {"type": "color-text"}}
        columns = {
            name: own | (coloured if "mappings" in own else {}) for name, own in data.get("overrides", {}).items()
        }
        return [
            *({"matcher": {"id": "byType", "options": kind}, "properties": own} for kind, own in by_type.items()),
            *super().overrides({"overrides": columns}),
        ]

    def options(self, data: Json) -> Json:
        """Return options that sort by one column, largest first."""
        return {"showHeader": True, "cellHeight": "sm", "sortBy": [{"displayName": data["sort"], "desc": True}]}


class StateTimeline(QueryPanel):
    """States over time. One more key: states, with text and colour by value."""

    kind = "state-timeline"

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return the panel with its states as value mappings."""
        states = {
            str(state["value"]): {"text": state["text"], "color": state["colour"], "index": place}
            for place, state in enumerate(data["states"])
        }
        panel: Json = super().gen_json_from_data({**data, "mappings": [{"type": "value", "options": states}]}, context)
        return panel

    def colours(self) -> Json:
        """Return one colour for values without a state; with thresholds, Grafana would ignore the mappings."""
        return {"mode": "fixed", "fixedColor": "gray"}

    def custom(self, data: Json) -> Json:
        """Return filled bars."""
        return {"fillOpacity": 70, "lineWidth": 0}

    def options(self, data: Json) -> Json:
        """Return options with one row per series."""
        return {
            "mergeValues": True,
            "showValue": "auto",
            "rowHeight": 0.8,
            "legend": {"displayMode": "list", "placement": "bottom", "showLegend": True},
            "tooltip": {"mode": "single", "sort": "none"},
        }


class Note(PanelsItemBase):  # type: ignore[misc]  # the builder has no types
    """Text. Keys: title, description, content (Markdown), span, height."""

    _default_span = 12

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return the panel with its text as Markdown."""
        panel: Json = super().gen_json_from_data(data, context)
        panel["type"] = "text"
        panel["height"] = data.get("height", 3)
        panel["options"] = {"mode": "markdown", "content": data["content"].strip()}
        return panel


class SourceVariable(TemplatesItemBase):  # type: ignore[misc]  # the builder has no types
    """A variable for the data source; keys: name, label, query (its type)."""

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return a variable that starts on Grafana's default data source, and not on the first by name."""
        return {
            **{key: data[key] for key in ("name", "label", "query")},
            "type": "datasource",
            "current": {"text": "default", "value": "default"},
            "multi": False,
            "includeAll": False,
            "refresh": 1,
            "regex": "",
            "hide": 0,
            "options": [],
        }


class LabelledQuery(TemplatesItemBase):  # type: ignore[misc]  # the builder has no types
    """A variable for label values; keys: name, label, description, query, all (value of All), hidden."""

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return a variable with several values, by default all, refreshed with the time range."""
        return {
            **{key: data[key] for key in ("name", "label", "description", "query")},
            "type": "query",
            "definition": data["query"],
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "allValue": data["all"],
            "includeAll": True,
            "multi": True,
            "current": {"selected": True, "text": ["All"], "value": ["$__all"]},
            "refresh": 2,
            "regex": "",
            "sort": 1,
            "hide": 2 if data.get("hidden", False) else 0,
            "options": [],
        }


class TextVariable(TemplatesItemBase):  # type: ignore[misc]  # the builder has no types
    """A text variable; keys: name, label, description, text."""

    def gen_json_from_data(self, data: Json, context: object) -> Json:
        """Return the text box."""
        current = {"selected": True, "text": data["text"], "value": data["text"]}
        return {
            **{key: data[key] for key in ("name", "label", "description")},
            "type": "textbox",
            "query": data["text"],
            "current": current,
            "options": [current],
            "hide": 0,
        }
