"""Common dashboard mistakes, and the conventions of our panels."""

import re
from collections import Counter
from typing import Any

import promql_parser
import pytest

from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.metrics.catalogue import METRICS
from advisor.model.incident import Objective
from advisor.sidecar.export.metric_families import EXPOSED
from advisor.signals.metrics.priority_history import STARVED_SECONDS
from fakes.paths import ROOT
from fakes.service.running_service import World
from scripts.dashboards.build import PAGES, flat_panels
from scripts.dashboards.panels import DASHBOARDS, FOLDER, Panel, Query, panels, queries
from scripts.embedded_controllers import EMBEDDED_RECORD
from scripts.rules import symptoms
from tests.dashboards.parsed import calls, divisions, selected

KINDS = {metric.name: metric.kind for metric in METRICS} | {
    exposed.family.name: exposed.family.type for exposed in EXPOSED
}
SERVICE_SERIES = {
    *re.findall(r"`(kuberay_advisor_\w+)`", (ROOT / "docs" / "service.md").read_text(encoding="utf-8")),
    "kuberay_advisor_analysis_failures_in_a_row",
    EMBEDDED_RECORD,
    *(rule.name for rule in symptoms.GROUP.rules),
}
PART = re.compile(r"_(bucket|sum|count)$")
DECADES = {
    metric.name
    for metric in METRICS
    if metric.buckets and metric.buckets[1] / metric.buckets[0] > 5 and len(metric.buckets) < 15
}
"""Histograms whose bounds are a factor of ten apart."""
SYMPTOMS = re.compile(
    r"kuberay_advisor_(platform_state|operator_state|incident_|request_delay|overdue_|recommended|current|finding)"
    r"|kuberay_advisor_(namespace_)?blocked_objects"
)
JARGON = re.compile(r"(?<![\w-])([Kk]eys?|[Aa]dvice|[Aa]dvised|Leads|in vain|decades)(?![\w-])")
"""Words that only those understand who know the work queue or our code."""
PANELS = [panel for panel in panels() if panel.type != "text"]
QUERIES = list(queries())
each_panel = pytest.mark.parametrize("panel", PANELS, ids=str)
each_query = pytest.mark.parametrize("query", QUERIES, ids=str)


def get_metric_type(name: str) -> str:
    """Return a series' metric type; "service" unless operator or sidecar exposes it."""
    if name in KINDS:
        return KINDS[name]
    return "counter" if PART.search(name) and PART.sub("", name) in KINDS else "service"


@each_query
def test_each_series_is_known(query: Query) -> None:
    for selector in selected(query.expr):
        assert get_metric_type(selector.name) != "service" or selector.name in SERVICE_SERIES, selector.name


@each_query
def test_rate_and_increase_are_used_exactly_on_counters(query: Query) -> None:
    for selector in selected(query.expr):
        kind = get_metric_type(selector.name)
        # A histogram without a suffix is a native one, which is cumulative like a counter.
        counts = kind in {"counter", "histogram"}
        assert selector.function in (
            {"rate", "increase"} if counts else {"", "deriv", "avg_over_time", "max_over_time"}
        ), selector


@each_query
def test_queries_use_no_fixed_range_or_irate(query: Query) -> None:
    """irate ignores all but two samples."""
    assert {selector.range for selector in selected(query.expr)} <= {"", "$__rate_interval", "$__range"}
    assert "irate" not in {call.func.name for call in calls(query.expr)}


@each_query
def test_divisions_are_guarded_against_zero(query: Query) -> None:
    for division in divisions(query.expr):
        assert re.search(r"> 0\)+$", str(division.rhs)), str(division.rhs)


@each_query
def test_quantiles_are_guarded_against_nan(query: Query) -> None:
    """A quantile of no observations is NaN, for which Grafana's legend shows the text for a missing source."""
    quantile_count = sum(call.func.name == "histogram_quantile" for call in calls(query.expr))
    assert query.expr.count(") >= 0") >= quantile_count


@each_panel
def test_no_value_is_shown_in_thousands_or_billions(panel: Panel) -> None:
    """The unit short shows 1 GiB as "1.07 Bil", and a burst of 1200 as "1.2 K"."""
    assert panel.json["fieldConfig"]["defaults"]["unit"] != "short"


@each_query
def test_depth_is_summed_over_priorities_unless_legend_shows_them(query: Query) -> None:
    if "workqueue_depth{" in query.expr.replace("kuberay_advisor_workqueue_depth", ""):
        legend = query.panel.json["targets"][query.index]["legendFormat"]
        assert re.match(r"(clamp_min\()?sum by", query.expr)
        assert ("priority" in query.expr) == ("{{priority}}" in legend)


@each_query
def test_no_quantile_is_taken_of_decade_buckets(query: Query) -> None:
    for call in calls(query.expr):
        if call.func.name == "histogram_quantile":
            for selector in selected(str(call)):
                assert PART.sub("", selector.name) not in DECADES or not PART.search(selector.name), selector.name
    assert {"workqueue_queue_duration_seconds", "workqueue_work_duration_seconds"} <= DECADES


@each_query
def test_buckets_are_used_only_for_heat_maps_quantiles_or_shares(query: Query) -> None:
    for selector in selected(query.expr):
        if selector.name.endswith("_bucket"):
            quantile = "histogram_quantile" in {call.func.name for call in calls(query.expr)}
            assert (
                query.panel.type == "heatmap"
                or quantile
                or any(matcher.startswith("le=") for matcher in selector.matchers)
            )


@each_query
def test_aggregations_have_a_by_clause(query: Query) -> None:
    """Without one, they add up different operators."""
    alone = ("min(kube_pod", "min(kuberay_advisor_current", "sum(kuberay_advisor_hot_key", "sum by (le)", "topk(")
    if not query.expr.startswith(alone):
        for found in re.findall(r"\b(?:sum|max|min|avg|count)\b(?! by)\s*\(", query.expr):
            pytest.fail(found)


@each_panel
def test_times_and_quantiles_are_not_stacked(panel: Panel) -> None:
    if panel.json["fieldConfig"]["defaults"]["custom"].get("stacking", {}).get("mode") == "normal":
        assert panel.json["fieldConfig"]["defaults"]["unit"] != "s"
        assert "quantile" not in str(panel.json["targets"])


@each_panel
def test_each_panel_has_description_empty_text_unit_and_thresholds(panel: Panel) -> None:
    reads, _, worry = panel.json["description"].partition("\n\nWorry: ")
    defaults = panel.json["fieldConfig"]["defaults"]
    assert len(reads.partition("\n\nWithout data: ")[0]) > 50
    assert len(worry) > 20
    assert worry.endswith(".")
    assert len(panel.missing_data_reason) > 40
    assert defaults["noValue"]
    assert defaults["unit"]
    assert defaults["thresholds"]["steps"][0]["value"] is None
    assert not re.search(r"\{\w", str({**panel.json, "targets": [], "links": []}).replace("${", "").replace("{{", ""))


@each_panel
def test_text_for_a_missing_source_does_not_also_mean_none(panel: Panel) -> None:
    assert not re.search(r"\. (This needs|No operator metrics|KubeRay exposes this)", panel.missing_data_reason)


@each_panel
def test_each_link_leads_to_a_finding_or_another_page_of_the_service(panel: Panel) -> None:
    (link,) = panel.json["links"]
    found = re.fullmatch(r"\$\{advisor\}/findings/([a-z0-9-]+)", link["url"])
    if found is None:
        assert link["url"] in {f"${{advisor}}{path}" for path, _ in PAGES.values()}
    else:
        assert (ROOT / "docs" / "findings" / f"{found[1]}.md").is_file()


@pytest.mark.parametrize("name", PAGES)
def test_service_has_the_linked_page(name: str) -> None:
    path, _ = PAGES[name]
    assert World().client().get(path, follow_redirects=True).status_code == 200


@each_panel
def test_panel_of_a_symptom_links_to_no_single_cause(panel: Panel) -> None:
    """A state, an incident or a delay has many possible causes."""
    first_series = selected(panel.json["targets"][0]["expr"])[0].name
    if SYMPTOMS.search(first_series):
        assert "/findings/" not in panel.json["links"][0]["url"]


def test_only_panels_of_the_workers_use_link_to_their_saturation() -> None:
    linking = {panel.title for panel in PANELS if panel.json["links"][0]["url"].endswith("/workers-saturated")}
    assert linking == {"Utilisation of the workers", "Share of the workers by namespace"}


def test_titles_and_descriptions_have_no_jargon() -> None:
    texts = [dashboard["title"] for dashboard in DASHBOARDS.values()]
    for panel in panels(with_rows=True):
        texts += [panel.title, panel.json.get("description", ""), panel.json.get("options", {}).get("content", "")]
    assert [text for text in texts if JARGON.search(text)] == []


@pytest.mark.parametrize("name", sorted(DASHBOARDS))
def test_dashboard_uses_current_schema_without_overlaps_or_duplicate_ids(name: str) -> None:
    dashboard = DASHBOARDS[name]
    assert dashboard["schemaVersion"] >= 39
    assert dashboard["uid"] == f"kuberay-advisor-{name}"
    assert "rows" not in dashboard
    known = {"row", "text", "stat", "table", "timeseries", "heatmap", "state-timeline"}
    every = list(flat_panels(dashboard))
    assert {panel["type"] for panel in every} <= known
    # Panels in a collapsed row take up space only when the row is expanded.
    for shown in (dashboard["panels"], *(panel["panels"] for panel in dashboard["panels"] if panel.get("collapsed"))):
        cells = Counter(
            (x, y)
            for panel in shown
            for place in [panel["gridPos"]]
            for x in range(place["x"], place["x"] + place["w"])
            for y in range(place["y"], place["y"] + place["h"])
        )
        assert max(cells.values()) == 1
        assert max(x for x, _ in cells) == 23
    numbers = [panel["id"] for panel in every]
    assert len(set(numbers)) == len(numbers)
    for entry in every:
        letters = [target["refId"] for target in entry.get("targets", ())]
        assert len(set(letters)) == len(letters)
    assert len({panel["title"] for panel in every}) == len(every)


def test_overview_starts_with_objective_and_advice_then_stats_that_need_only_the_operator() -> None:
    first, second, *rest = [panel for panel in DASHBOARDS["operator-overview"]["panels"] if panel["type"] == "row"]
    unfolded = [panel for panel in DASHBOARDS["operator-overview"]["panels"] if panel["type"] != "row"]
    top, figures = unfolded[:9], unfolded[9:]
    assert [panel["title"] for panel in top] == [
        *("State", "Incident", "Requests in time", "Usual delay"),
        *("Operator delay", "Recommendation", "Jobs failed by delay", "Latest incidents", "Blocked objects"),
    ]
    assert second["gridPos"]["y"] <= 20  # rows of 38 px that fit a screen of 900
    assert [figure["type"] for figure in figures] == ["stat"] * 5
    optional = f"unless on (cluster, controller) {EMBEDDED_RECORD}"
    needed = [target["expr"].replace(optional, "") for figure in figures for target in figure["targets"]]
    assert not any("kuberay_advisor" in expr for expr in needed)
    assert (first["collapsed"], second["collapsed"], {row["collapsed"] for row in rest}) == (False, False, {True})
    for shown in (top, figures, *(row["panels"] for row in rest)):
        area = sum(panel["gridPos"]["w"] * panel["gridPos"]["h"] for panel in shown)
        ends = [panel["gridPos"]["y"] + panel["gridPos"]["h"] for panel in shown]
        assert area == 24 * (max(ends) - shown[0]["gridPos"]["y"])


def test_dashboards_link_to_each_other_keeping_variables_and_time() -> None:
    assert sorted(DASHBOARDS) == ["client-and-api", "keys", "operator-overview", "queue-and-priorities"]
    assert (
        len(
            {dashboard["uid"] for dashboard in DASHBOARDS.values()}
            | {dashboard["title"] for dashboard in DASHBOARDS.values()}
        )
        == 8
    )
    for dashboard in DASHBOARDS.values():
        assert dashboard["tags"] == ["kuberay-advisor"]
        (link,) = dashboard["links"]
        assert link["tags"] == dashboard["tags"]
        assert (link["includeVars"], link["keepTime"]) == (True, True)


@pytest.mark.parametrize("name", sorted(DASHBOARDS))
def test_variables_are_ordered_and_all_defined(name: str) -> None:
    variables = {variable["name"]: variable for variable in DASHBOARDS[name]["templating"]["list"]}
    assert len(variables) == len(DASHBOARDS[name]["templating"]["list"])
    assert list(variables)[:6] == ["datasource", "cluster", "namespace", "job", "instance", "controller"]
    assert variables["cluster"]["hide"] == 2
    # "All" must also match in a store that lacks the label.
    assert {variables[label]["allValue"] for label in ("cluster", "namespace")} == {".*"}
    used = set(re.findall(r"\$\{?([a-z_]+)\}?", str(DASHBOARDS[name])))
    assert used - set(variables) <= {"__all", "__rate_interval", "__range", "__value"}
    assert {variable["label"] for variable in variables.values() if not variable["label"]} == set()


def steps(dashboard: str, title: str) -> list[Any]:
    """The values of a panel's thresholds."""
    panel = next(panel for panel in panels() if (panel.dashboard, panel.title) == (dashboard, title))
    return [step["value"] for step in panel.json["fieldConfig"]["defaults"]["thresholds"]["steps"]][1:]


def test_panel_thresholds_match_the_diagnosis() -> None:
    product = Thresholds()
    assert steps("operator-overview", "Requests in time") == [Objective().ratio]
    assert steps("operator-overview", "Queue wait") == [product.wait_warning_seconds, product.wait_target_seconds]
    assert steps("operator-overview", "Utilisation of the workers") == [product.target_utilisation]
    assert steps("operator-overview", "Failed share of reconciles") == [product.error_ratio]
    assert steps("operator-overview", "Throttled periods") == [product.cpu_throttled_ratio]
    assert steps("client-and-api", "Share of worker time in the limiter") == [
        product.limiter_noticed_share,
        product.limiter_share,
    ]
    assert steps("client-and-api", "Requests that waited in the limiter") == [product.limited_requests_share]
    assert steps("client-and-api", "API time by verb, without the limiter") == [product.slow_write_seconds]
    assert steps("client-and-api", "Conflicts of writes") == [product.conflict_ratio]
    assert steps("client-and-api", "Answers 429") == [product.too_many_requests_ratio]
    assert steps("keys", "Reconciles of each object") == [product.hot_key_per_second, product.hot_key_loop_per_second]
    assert steps("queue-and-priorities", "Longest wait in the queue")[1] == STARVED_SECONDS


def test_sources_have_no_unexpected_literal_thresholds() -> None:
    """The product's thresholds must be referred to by name, so that panels follow them."""
    written = set()
    for path in (FOLDER / "sources").glob("*.yaml"):
        written |= {
            float(threshold)
            for threshold in re.findall(r"(?:warn|critical): ([0-9.]+)$", path.read_text("utf-8"), re.MULTILINE)
        }
    assert written == {1.0, 3.0, 30.0, 60.0, 900.0, 3600.0}


def test_cpu_cluster_and_queue_panels_exclude_standby_replicas() -> None:
    joined = {
        str(query) for query in QUERIES if "leader_election_master_status" in query.expr and "unless" in query.expr
    }
    assert joined == {
        "operator-overview: CPU [0]",
        "operator-overview: RayClusters [0]",
        "operator-overview: RayClusters [1]",
        "queue-and-priorities: Longest wait in the queue [0]",
        "queue-and-priorities: Starving priorities [0]",
        "queue-and-priorities: Waiting for their own reconcile, by priority [1]",
    }


def test_parser_rejects_invalid_promql() -> None:
    with pytest.raises(ValueError, match="parenthesis"):
        promql_parser.parse("sum(")
