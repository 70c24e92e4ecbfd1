"""Static checks of the rules, including those that pint makes offline."""

import re
from collections.abc import Callable
from datetime import timedelta
from functools import cache
from typing import Any, Final

import promql_parser as promql
import pytest

from advisor.model.finding import Severity
from fakes.paths import ROOT
from scripts.embedded_controllers import EMBEDDED_RECORD
from scripts.rules import ALERT_GROUPS, ALERTS, RECORDING_GROUPS, symptoms
from scripts.rules.model import Alert, Record
from scripts.rules.rendering import Settings, render_query, seconds
from scripts.rules.replaying import RECORDED, parse_groups
from tests.rules.queries import TARGET, is_a, known, lookup_family, walk

RULES: Final = [rule for group in (*RECORDING_GROUPS, *ALERT_GROUPS) for rule in group.rules]
RECORDS: Final = [rule for rule in RULES if isinstance(rule, Record)]
FAMILIES: Final = known()
LEVELS: Final = {
    "instance": ("cluster", "namespace", "job", "controller", "instance"),
    "controller": ("cluster", "namespace", "job", "controller"),
    "operator": ("cluster", "namespace", "job"),
    "container": ("cluster", "namespace", "pod", "container"),
    "namespace": ("cluster", "namespace"),
    "sidecar": ("cluster", "namespace", "instance"),
    "category": ("cluster", "namespace", "instance", "category"),
    "method": ("cluster", "namespace", "job", "method"),
}
COUNTER_FUNCTIONS: Final = {"rate", "increase"}
GAUGE_FUNCTIONS: Final = {
    "delta",
    "changes",
    "resets",
    "max_over_time",
    "min_over_time",
    "avg_over_time",
    "present_over_time",
}


@cache
def nodes(rule: Record | Alert) -> tuple[tuple[Any, tuple[Any, ...]], ...]:
    return tuple(walk(promql.parse(render_query(rule, Settings()))))


def _is_filtered_by(parent: Any, node: Any) -> bool:
    is_unless = is_a(parent, promql.BinaryExpr) and str(parent.op) == "unless"
    return is_unless and parent.modifier.matching is not None and str(parent.rhs) == str(node)


def _list_sides(above: tuple[Any, ...]) -> tuple[Any, ...]:
    """Return the operands of the nearest ancestor, if it has two."""
    return (above[-1].lhs, above[-1].rhs) if above and is_a(above[-1], promql.BinaryExpr) else ()


def rules(kind: type = object) -> pytest.MarkDecorator:
    """Parametrize a test with every rule of the given type."""
    found = [rule for rule in RULES if isinstance(rule, kind)]
    return pytest.mark.parametrize("rule", found, ids=lambda rule: rule.name)


@rules(Record)
def test_record_name_matches_its_aggregation_level(rule: Record) -> None:
    assert RECORDED.fullmatch(rule.name)
    level = LEVELS[rule.name.partition(":")[0]]
    for node, above in nodes(rule):
        is_inner = any(is_a(ancestor, promql.AggregateExpr) for ancestor in above)
        # The side of a set operation that is matched on some labels gives the result none of its own.
        is_filter = any(_is_filtered_by(ancestor, node) for ancestor in above)
        if is_a(node, promql.AggregateExpr) and not is_inner and not is_filter:
            assert tuple(node.modifier.labels) == level


@rules()
def test_series_exist_with_their_labels(rule: Record | Alert) -> None:
    recorded = {record.name for record in RECORDS}
    for node, _ in nodes(rule):
        if not is_a(node, promql.VectorSelector):
            continue
        assert node.name is not None
        if node.name in recorded:
            # Replay inlines recorded series as expressions, which cannot take matchers or ranges.
            assert node.matchers.matchers == [] or rule in symptoms.GROUP.rules
            assert node.offset is None
            continue
        labels = lookup_family(node.name, FAMILIES).labels | TARGET
        assert {matcher.name for matcher in node.matchers.matchers} <= labels


@rules()
def test_selectors_match_only_the_operators_series(rule: Record | Alert) -> None:
    for node, above in nodes(rule):
        if is_a(node, promql.VectorSelector) and not re.match(r"kuberay_advisor_|\w+:", node.name):
            matchers = {matcher.name: matcher for matcher in node.matchers.matchers}
            if rule.name == EMBEDDED_RECORD:
                assert matchers["controller"].value == "advisor-.*"
                continue
            assert "job" in matchers or "container" in matchers
            if node.name.startswith(("workqueue_", "controller_runtime_")):
                assert any(
                    is_a(ancestor, promql.BinaryExpr)
                    and (str(ancestor.op), getattr(ancestor.rhs, "name", "")) == ("unless", EMBEDDED_RECORD)
                    for ancestor in above
                )


@rules()
def test_functions_and_ranges_fit_the_metric_type(rule: Record | Alert) -> None:
    for node, above in nodes(rule):
        if is_a(node, promql.MatrixSelector):
            # A page has to come within five minutes, so its windows hold only two scrapes at one a minute.
            assert node.range >= timedelta(minutes=2 if rule in symptoms.GROUP.rules else 5)
            function = above[-1].func.name
            if RECORDED.fullmatch(node.vector_selector.name):
                assert function.endswith("_over_time")
                continue
            kind = lookup_family(node.vector_selector.name, FAMILIES).type
            assert function in (COUNTER_FUNCTIONS if kind in {"counter", "histogram"} else GAUGE_FUNCTIONS), function
            if kind == "histogram":
                assert above[-2].func.name.startswith("histogram_")
        elif is_a(node, promql.VectorSelector) and not RECORDED.fullmatch(node.name):
            is_ranged = any(is_a(ancestor, promql.MatrixSelector) for ancestor in above)
            is_compared_with_past = any(getattr(side, "offset", None) for side in _list_sides(above))
            assert is_ranged or is_compared_with_past or lookup_family(node.name, FAMILIES).type == "gauge", node.name


@rules()
def test_rules_use_no_quantile_topk_irate_or_subquery(rule: Record | Alert) -> None:
    """The buckets are a decade wide, and the members of topk change."""
    assert not re.search(r"quantile|topk|bottomk|irate|\[\d+[smh]:", rule.expr)


@rules()
def test_aggregations_keep_the_cluster(rule: Record | Alert) -> None:
    for node, _ in nodes(rule):
        if is_a(node, promql.AggregateExpr):
            assert node.modifier is not None
            assert node.modifier.type == promql.AggModifierType.By
            assert "cluster" in node.modifier.labels


@rules()
def test_matching_keeps_the_cluster(rule: Record | Alert) -> None:
    for node, _ in nodes(rule):
        if is_a(node, promql.BinaryExpr) and node.modifier is not None and node.modifier.matching is not None:
            matching = node.modifier.matching
            assert ("cluster" in matching.labels) == (matching.type == promql.LabelModifierType.Include)


@rules()
def test_divisions_are_guarded_and_outside_aggregations(rule: Record | Alert) -> None:
    """One 0/0 inside a sum makes the whole sum NaN."""
    for node, above in nodes(rule):
        if is_a(node, promql.BinaryExpr) and str(node.op) == "/":
            assert not any(is_a(ancestor, promql.AggregateExpr) for ancestor in above)
            if not is_a(node.rhs, promql.NumberLiteral):
                assert is_a(node.rhs, promql.ParenExpr)
                assert str(node.rhs.expr.op) == ">"
                assert node.rhs.expr.rhs.val == 0


@rules()
def test_regex_matchers_are_neither_literal_nor_match_all(rule: Record | Alert) -> None:
    for node, _ in nodes(rule):
        if is_a(node, promql.VectorSelector):
            for matcher in node.matchers.matchers:
                if matcher.op in (promql.MatchOp.Re, promql.MatchOp.NotRe):
                    assert re.search(r"[.*+|]", matcher.value)
                    assert matcher.value not in (".*", ".+")


@rules()
def test_depth_is_summed_over_priorities(rule: Record | Alert) -> None:
    """KubeRay 1.7 has two series where older releases have one."""
    for node, above in nodes(rule):
        if is_a(node, promql.VectorSelector) and node.name == "workqueue_depth":
            sums = [ancestor for ancestor in above if is_a(ancestor, promql.AggregateExpr)]
            assert sums
            assert "priority" not in sums[-1].modifier.labels


@rules(Alert)
def test_every_alert_has_a_comparison_or_absence_check(rule: Alert) -> None:
    top: Any = promql.parse(render_query(rule, Settings()))
    while is_a(top, promql.ParenExpr) or (is_a(top, promql.BinaryExpr) and str(top.op) in {"and", "or", "unless"}):
        if rule.name == "KubeRayOperatorAbsent":
            assert str(top.op) == "unless"
            return
        top = top.expr if is_a(top, promql.ParenExpr) else top.lhs
    if is_a(top, promql.AggregateExpr):
        assert rule.name == "KubeRayClustersNotProvisioned"  # counts the series with condition="false"
    elif is_a(top, promql.Call):
        assert top.func.name == "absent"
    else:
        assert str(top.op) in {">=", "<=", ">", "<", "=="}


@rules(Alert)
def test_alerts_have_name_hold_severity_and_sentences(rule: Alert) -> None:
    assert re.fullmatch(r"KubeRay[A-Z][A-Za-z0-9]+", rule.name)
    # The symptoms add up their time themselves.
    assert seconds(rule.hold) >= seconds("1m") or rule in symptoms.GROUP.rules
    assert isinstance(rule.severity, Severity)
    for text in (rule.summary, rule.description, rule.runbook):
        assert text.endswith(".")
        assert "  " not in text
    assert rule.summary[0].isupper()
    assert "{{" not in rule.summary


@rules(Alert)
def test_templates_use_only_available_labels_and_functions(rule: Alert) -> None:
    used = set(re.findall(r"\$labels\.(\w+)", rule.description + rule.runbook))
    assert used <= set(rule.labels)
    functions = set(re.findall(r"\| (\w+)", rule.description))
    assert functions <= {"humanize", "humanizePercentage", "humanizeDuration"}
    if rule.labels:
        assert used, "does not say which one"


def test_rules_are_unique_ordered_by_dependency_and_run_every_minute() -> None:
    seen: set[str] = set()
    for rule in RULES:
        assert rule.name not in seen
        used = set(RECORDED.findall(rule.expr))
        assert used <= seen, rule.name
        seen.add(rule.name)
    for name in ("recording.yaml", "alerts.yaml"):
        groups = parse_groups((ROOT / "rules" / name).read_text("utf-8"))
        assert {group["interval"] for group in groups} == {"1m"}
        assert len({group["name"] for group in groups}) == len(groups)
        for group in groups:
            for rule in group["rules"]:
                assert set(rule.get("labels", {"severity": ""})) == {"severity"}


def test_alerts_on_advisor_series_declare_that_need() -> None:
    for alert in ALERTS.values():
        own = "kuberay_advisor_" in alert.expr or "$advisor" in alert.expr
        assert (alert.need in {"sidecar", "service"}) == own, alert.name


def test_at_least_15_alerts_need_only_kuberay_1_6_series() -> None:
    plain = {name for name, alert in ALERTS.items() if alert.need == "operator"}
    assert len(plain) >= 15
    for name in plain:
        assert not re.search(r"rest_client_(rate_limiter|request)_duration|priority", ALERTS[name].expr), name


WRONG: Final = (
    (test_record_name_matches_its_aggregation_level, "sum by (job) (up)"),
    (test_series_exist_with_their_labels, 'workqueue_depth{shard="1"}'),
    (test_selectors_match_only_the_operators_series, "workqueue_depth"),
    (test_functions_and_ranges_fit_the_metric_type, "rate(workqueue_depth[5m])"),
    (test_functions_and_ranges_fit_the_metric_type, "rate(workqueue_adds_total[1m])"),
    (test_functions_and_ranges_fit_the_metric_type, "workqueue_adds_total"),
    (test_functions_and_ranges_fit_the_metric_type, "clamp_min(rate(workqueue_work_duration_seconds[5m]), 0)"),
    (test_rules_use_no_quantile_topk_irate_or_subquery, "topk(1, up)"),
    (test_aggregations_keep_the_cluster, "sum(up)"),
    (test_aggregations_keep_the_cluster, "sum without (pod) (up)"),
    (test_matching_keeps_the_cluster, "up and on (job) up"),
    (test_matching_keeps_the_cluster, "up and ignoring (cluster) up"),
    (test_divisions_are_guarded_and_outside_aggregations, "up / up"),
    (test_divisions_are_guarded_and_outside_aggregations, "sum by (cluster) (up / (up > 0))"),
    (test_regex_matchers_are_neither_literal_nor_match_all, 'up{job=~"kuberay"}'),
    (test_depth_is_summed_over_priorities, "max by (cluster, priority) (workqueue_depth)"),
)


@pytest.mark.parametrize(("check", "expr"), WRONG)
def test_each_check_detects_its_mistake(check: Callable[[Record], None], expr: str) -> None:
    with pytest.raises((AssertionError, KeyError)):
        check(Record("controller:wrong:sum", expr, "Wrong."))
