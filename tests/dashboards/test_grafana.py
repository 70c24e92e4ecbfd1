"""What Grafana does with each type of panel.

Options are from `@grafana/schema` 11.6. The paths are in github.com/grafana/grafana.
"""

import textwrap

import jsonschema
import pytest

from advisor.model.setting_table import SettingName
from scripts.dashboards.panels import DASHBOARDS, panels

NUMBER, FLAG, TEXT = {"type": "number"}, {"type": "boolean"}, {"type": "string"}
MIN_TEXT_PIXELS = 12
WINDOW_PIXELS = 1280
GRID_COLUMNS = 24
GRID_ROW_PIXELS = 38
PANEL_TITLE_PIXELS = 32
PANEL_MARGIN_PIXELS = 40
"""The gap between panels, and the paddings of a panel and of its value."""
LETTER_WIDTH_RATIO = 0.55
"""A letter's mean width in relation to the font's size, estimated."""
LINE_HEIGHT_RATIO = 1.2


def only(**properties):
    """Return the schema of an object without other keys; a string lists the allowed values."""
    schemas = {name: {"enum": own.split()} if isinstance(own, str) else own for name, own in properties.items()}
    return {"type": "object", "properties": schemas, "additionalProperties": False}


def between(low, high):
    return {"type": "number", "minimum": low, "maximum": high}


REDUCERS = {"items": {"enum": ["last", "lastNotNull", "max", "mean", "min"]}}
LEGEND = only(displayMode="list table hidden", placement="bottom right", showLegend=FLAG, calcs=REDUCERS)
TOOLTIP = only(mode="single multi none", sort="asc desc none")
OPTIONS = {
    "timeseries": only(legend=LEGEND, tooltip=TOOLTIP),
    "stat": only(
        colorMode="value background background_solid none",
        graphMode="none line area",
        justifyMode="auto center",
        orientation="auto horizontal vertical",
        reduceOptions=only(calcs=REDUCERS, fields=TEXT, values=FLAG),
        text=only(titleSize=NUMBER, valueSize=NUMBER),
        textMode="auto value value_and_name name none",
    ),
    "table": only(showHeader=FLAG, cellHeight="sm md lg auto", sortBy={"items": only(displayName=TEXT, desc=FLAG)}),
    "state-timeline": only(
        mergeValues=FLAG, showValue="auto never always", rowHeight=between(0, 1), legend=LEGEND, tooltip=TOOLTIP
    ),
    "heatmap": only(
        calculate=FLAG,
        cellGap=between(0, 25),
        cellValues=only(unit=TEXT),
        color=only(
            mode="scheme opacity", scheme=TEXT, scale="linear exponential", exponent=NUMBER, steps=between(2, 128)
        ),
        filterValues=only(le=NUMBER),
        legend=only(show=FLAG),
        rowsFrame=only(layout="auto le ge unknown", value=TEXT),
        tooltip=only(mode="single multi none", yHistogram=FLAG),
        yAxis=only(axisPlacement="left right hidden", unit=TEXT),
    ),
    "text": only(mode="markdown html code", content=TEXT),
}
FIELD_OPTIONS = {
    "timeseries": only(
        drawStyle="line bars points",
        lineInterpolation="linear smooth stepBefore stepAfter",
        scaleDistribution=only(type="linear log ordinal symlog", log=NUMBER, linearThreshold=NUMBER),
        lineStyle=only(fill="solid dash dot square", dash={"items": NUMBER}),
        lineWidth=between(0, 10),
        fillOpacity=between(0, 100),
        showPoints="auto never always",
        spanNulls=FLAG,
        stacking=only(mode="none normal percent", group=TEXT),
        thresholdsStyle=only(mode="off line dashed area"),
    ),
    "table": only(align="auto left right center", cellOptions=only(type="auto color-text"), filterable=FLAG),
    "state-timeline": only(fillOpacity=between(0, 100), lineWidth=between(0, 10)),
}


def each(kind):
    return pytest.mark.parametrize("panel", [panel for panel in panels() if panel.type == kind], ids=str)


def get_overrides(panel):
    """Return the overridden settings by the name or type of field that they match."""
    return {
        override["matcher"]["options"]: {setting["id"]: setting["value"] for setting in override["properties"]}
        for override in panel.json["fieldConfig"]["overrides"]
    }


def test_every_option_exists_for_its_type_of_panel():
    """Grafana ignores unknown ones without a word."""
    for panel in panels():
        jsonschema.Draft202012Validator(OPTIONS[panel.type]).validate(panel.json["options"])
        if panel.type != "text":
            fields = jsonschema.Draft202012Validator(FIELD_OPTIONS.get(panel.type, only()))
            fields.validate(panel.json["fieldConfig"]["defaults"]["custom"])
            for own in get_overrides(panel).values():
                fields.validate({key.removeprefix("custom."): own[key] for key in own if key.startswith("custom.")})


@each("state-timeline")
def test_states_keep_their_own_text_and_colour(panel):
    """With thresholds, values become ranges before the mappings apply: `prepareTimelineFields` in TimelineChart."""
    defaults = panel.json["fieldConfig"]["defaults"]
    (mapping,) = defaults["mappings"]
    assert defaults["color"]["mode"] == "fixed"
    colours = [defaults["color"]["fixedColor"], *(state["color"] for state in mapping["options"].values())]
    assert len(set(colours)) == len(colours)


@each("stat")
def test_stat_shows_neither_a_past_value_nor_a_green_text_for_missing_data(panel):
    """A reducer takes the last sample, however old; null gets the lowest threshold's colour: `displayProcessor.ts`."""
    assert {(target["instant"], target["range"]) for target in panel.json["targets"]} == {(True, False)}
    special = [own["options"] for own in panel.json["fieldConfig"]["defaults"]["mappings"] if own["type"] == "special"]
    assert special == [{"match": "null", "result": {"color": "text"}}]


@each("stat")
def test_stat_has_fixed_and_legible_text_sizes(panel):
    """Otherwise a text shrinks until it fits on one line, with no least size: `BigValueLayout.tsx`."""
    sizes = panel.json["options"]["text"]
    assert min(sizes["titleSize"], sizes["valueSize"]) >= MIN_TEXT_PIXELS
    assert panel.json["options"]["orientation"] == "horizontal"  # each series gets the whole width for its name


def measure_content(panel):
    """Return width and height of a panel's content in pixels, in a laptop's window."""
    place = panel.json["gridPos"]
    width = place["w"] * WINDOW_PIXELS / GRID_COLUMNS - PANEL_MARGIN_PIXELS
    height = place["h"] * GRID_ROW_PIXELS - PANEL_TITLE_PIXELS - PANEL_MARGIN_PIXELS
    return width, height


@each("stat")
def test_text_for_missing_data_fits_into_its_stat(panel):
    width, height = measure_content(panel)
    size = panel.json["options"]["text"]["valueSize"]
    letters_per_line = int(width / (LETTER_WIDTH_RATIO * size))
    lines = textwrap.wrap(panel.json["fieldConfig"]["defaults"]["noValue"], letters_per_line)
    assert len(lines) * LINE_HEIGHT_RATIO * size <= height


def test_recommendation_has_room_for_all_settings():
    (panel,) = (panel for panel in panels() if panel.title == "Recommendation")
    _, height = measure_content(panel)
    assert height / len(SettingName) >= LINE_HEIGHT_RATIO * panel.json["options"]["text"]["valueSize"]


@pytest.mark.parametrize("name", sorted(DASHBOARDS))
def test_dashboard_opens_on_the_default_data_source(name):
    """Otherwise it opens on the first by name: `DataSourceVariable.tsx` in github.com/grafana/scenes."""
    (source,) = (variable for variable in DASHBOARDS[name]["templating"]["list"] if variable["type"] == "datasource")
    assert source["current"] == {"text": "default", "value": "default"}


@each("table")
def test_table_names_the_fields_that_its_queries_give(panel):
    """The value is `Value #A` only beside other queries: `transformDFToTable` in grafana-prometheus."""
    targets, titles = panel.json["targets"], panel.json["transformations"][1]["options"]["renameByName"]
    assert {(target["format"], target["instant"]) for target in targets} == {("table", True)}
    values = {f"Value #{target['refId']}" for target in targets} if len(targets) > 1 else {"Value"}
    assert values <= titles.keys()
    assert all(label in targets[0]["expr"] for label in titles.keys() - values)
    named = {panel.json["options"]["sortBy"][0]["displayName"], *get_overrides(panel)} - {"number", "string"}
    assert named <= set(titles.values())


@each("table")
def test_cells_show_names_unchanged_and_mapped_colours(panel):
    """Otherwise an empty label shows the text for an empty table, and the name 007 becomes 7: `displayProcessor.ts`."""
    overrides = get_overrides(panel)
    assert overrides["string"] == {"noValue": "-", "unit": "string"}
    for own in overrides.values():
        assert "mappings" not in own or own["custom.cellOptions"] == {"type": "color-text"}


@each("timeseries")
def test_dashed_curves_exist_are_described_and_are_not_stacked(panel):
    dashed = {name for name, own in get_overrides(panel).items() if "custom.lineStyle" in own}
    assert dashed <= {target["legendFormat"] for target in panel.json["targets"]}
    assert dashed or "dashed" not in panel.json["description"]
    assert not dashed or panel.json["fieldConfig"]["defaults"]["custom"]["stacking"]["mode"] == "none"


@each("heatmap")
def test_heat_map_gets_buckets_that_grafana_takes_apart(panel):
    """Only the format heatmap subtracts cumulative buckets, which it sorts by their legend: `result_transformer.ts`."""
    (target,) = panel.json["targets"]
    assert (target["format"], target["legendFormat"], panel.json["options"]["calculate"]) == (
        "heatmap",
        "{{le}}",
        False,
    )
    assert target["expr"].startswith("sum by (le)")
