"""Diagnosis from few facts: no cause without evidence, no invented counts."""

import re

import msgspec
import pytest
import yaml

from advisor.analysis import Options, load_facts, make_report
from advisor.model.advice import Direction
from advisor.model.finding import Severity
from advisor.model.inputs.facts import Facts
from tests.analysis.contradictions import find_contradictions

HEALTHY = "max_concurrent_reconciles: 4, queue_wait_seconds_mean: 0.001, reconcile_seconds_mean: 0.01, error_ratio: 0"
QUIET = "client: {limiter_wait_seconds_mean: 0, conflict_ratio: 0}, process: {cpu_throttled_ratio: 0}"


def analyse(text):
    report = make_report(load_facts(msgspec.convert(yaml.safe_load(f"{{{text}}}"), Facts)), Options())
    assert find_contradictions(report) == []
    return report


def list_candidates(report):
    return [candidate.code.value for candidate in report.candidates]


@pytest.mark.parametrize(
    "facts",
    [
        "",
        "controllers: {raycluster: {}}",
        "controllers: {raycluster: {max_concurrent_reconciles: 1}}",
        "controllers: {raycluster: {max_concurrent_reconciles: 1, utilisation: 0.0007}}, client: {qps: 20}",
        "controllers: {raycluster: {max_concurrent_reconciles: 1}}, client: {qps: 20}, demand: {objects: {pod: 2}}",
    ],
)
def test_capacity_is_not_suspected_without_a_sign(facts):
    report = analyse(facts)
    assert not {"workers-saturated", "client-throttled"} & set(list_candidates(report))
    assert report.ask


def test_settings_alone_point_to_a_limit_without_a_warning():
    report = analyse("controllers: {raycluster: {max_concurrent_reconciles: 1}}, client: {qps: 5}")
    assert report.findings[0].severity is Severity.INFO
    assert set(list_candidates(report)) == {"client-throttled", "workers-saturated"}


def test_one_quick_object_is_healthy():
    figures = "reconciles_per_second: 0.33, reconcile_seconds_mean: 0.001, distinct_keys: 1, error_ratio: 0"
    assert analyse(f"controllers: {{rayjob: {{{figures}}}}}").findings[0].code == "healthy"


@pytest.mark.parametrize("controllers", ["{}", "{raycluster: {max_concurrent_reconciles: 1}}"])
def test_restarts_without_load_lead_to_the_previous_log(controllers):
    report = analyse(f"controllers: {controllers}, process: {{restarts: 10}}, demand: {{objects: {{raycluster: 1}}}}")
    assert report.findings[0].severity is Severity.WARNING
    assert list_candidates(report) == ["operator-fails", "memory-limited"]
    assert "kubectl logs --previous" in report.ask[0].how


def test_repeated_restarts_are_not_healthy():
    report = analyse(f"controllers: {{raycluster: {{{HEALTHY}}}}}, process: {{restarts: 10, oom_kills: 0}}")
    assert "operator-fails" in list_candidates(report)


def test_long_pending_pods_count_without_a_controller():
    assert analyse("demand: {pods_pending: 1, pending_seconds: 1200}").findings[0].code == "bottleneck-elsewhere"
    assert list_candidates(analyse("demand: {pods_pending: 1}")) == ["bottleneck-elsewhere"]


@pytest.mark.parametrize(
    ("facts", "cause"),
    [
        ("process: {memory_bytes: 85, memory_limit_bytes: 100}", "memory-limited"),
        ("process: {memory_limit_bytes: 134217728}", "memory-limited"),
        ("process: {lease_errors_per_hour: 0.02}", "not-leader"),
        ("controllers: {a: {}}, process: {cpu_cores: 3}", "hot-key"),
        ("controllers: {a: {reconcile_seconds_p99: 12}}", "external-call-slow"),
        ("controllers: {a: {reconciles_per_second: 0.01}}", "healthy"),
        ("controllers: {a: {}}, demand: {objects: {a: 1}}", "healthy"),
        (
            "controllers: {a: &deep {depth_mean: 50, max_concurrent_reconciles: 10}, b: *deep, c: *deep}",
            "api-server-slow",
        ),
    ],
)
def test_single_figure_points_to_its_cause(facts, cause):
    assert list_candidates(analyse(facts))[0] == cause


@pytest.mark.parametrize(
    ("figures", "demand", "code"),
    [
        ("distinct_keys: 4, reconciles_per_second: 12", "", "hot-key"),
        ("reconciles_per_second: 90", "objects: {widget: 30}", "hot-key"),
        ("distinct_keys: 4, reconciles_per_second: 5, api_calls_per_reconcile: 0", "", "hot-key"),
        ("distinct_keys: 4, reconciles_per_second: 2", "", "healthy"),
        ("distinct_keys: 4, reconciles_per_second: 12", "objects: {pod: 900}", "healthy"),
        ("distinct_keys: 4, reconciles_per_second: 12", "items_in_burst: 500", "healthy"),
        ("distinct_keys: 4, reconciles_per_second: 12", "resync_seconds: 0.4", "healthy"),
    ],
)
def test_objects_reconciled_without_pause_are_a_hot_key(figures, demand, code):
    report = analyse(f"controllers: {{widget: {{{HEALTHY}, {figures}}}}}, demand: {{{demand}}}, {QUIET}")
    assert report.findings[0].code == code
    assert report.advice.concurrency.direction is Direction.KEEP


@pytest.mark.parametrize(
    ("figures", "code"),
    [
        ("utilisation: 0.35, reconciles_per_second: 13.3", "resync-load"),
        ("depth_max: 8000, reconcile_seconds_mean: 0.026", "resync-load"),
        ("utilisation: 1, reconciles_per_second: 13.3", "workers-saturated"),
        ("utilisation: 0.8, reconciles_per_second: 40", "workers-saturated"),
    ],
)
def test_backlog_that_returns_with_each_period_is_resync_load(figures, code):
    job = f"max_concurrent_reconciles: 1, depth_mean: 1500, error_ratio: 0, {figures}"
    demand = "objects: {job: 8000}, resync_seconds: 600"
    assert analyse(f"controllers: {{job: {{{job}}}}}, demand: {{{demand}}}, {QUIET}").findings[0].code == code


@pytest.mark.parametrize(
    "figures",
    [
        "error_ratio: 1.0",
        "error_ratio: 0.6, reconciles_per_second: 4",
        "max_concurrent_reconciles: 1, utilisation: 1, depth_mean: 25, reconciles_per_second: 4, error_ratio: 0",
        f"{HEALTHY}, distinct_keys: 1, reconciles_per_second: 9",
    ],
)
def test_facts_without_counts_give_none(figures):
    report = analyse(f"controllers: {{raycluster: {{{figures}}}}}, {QUIET}")
    first = report.findings[0]
    text = " ".join((*(figure.text for figure in first.evidence), *(check.answer for check in first.checks)))
    assert not re.search(r"of \d|\d (reconciles|conflicts|Pods)", text)
    assert report.keys == ()
    assert "controllers.raycluster.reconciles" not in report.figures


BACKLOG = "max_concurrent_reconciles: 4, utilisation: 1, depth_mean: 100, error_ratio: 0"
IDLE = "max_concurrent_reconciles: 10, utilisation: 0.02, reconciles_per_second: 2, error_ratio: 0"


def list_warnings(report):
    return [finding.code.value for finding in report.findings if finding.severity is not Severity.INFO]


@pytest.mark.parametrize(
    ("process", "code"),
    [("cpu_limit_cores: 1", "insufficient-data"), ("cpu_limit_cores: 1, cpu_cores: 0.1", "workers-saturated")],
)
def test_slow_reconciles_under_a_cpu_limit_need_a_figure_of_the_cpu(process, code):
    client = "client: {limiter_wait_seconds_mean: 0, request_seconds_mean: 0.02}"
    report = analyse(f"controllers: {{a: {{{BACKLOG}, reconcile_seconds_mean: 8}}}}, {client}, process: {{{process}}}")
    assert report.findings[0].code == code
    assert (report.advice.concurrency.direction is Direction.RAISE) == (code == "workers-saturated")


def test_one_idle_controller_does_not_speak_for_another():
    process = "process: {cpu_cores: 1.9, cpu_limit_cores: 2, cpu_throttled_ratio: 0.4}"
    other = "reconciles_per_second: 3, queue_wait_seconds_mean: 0.2"
    report = analyse(f"controllers: {{a: {{{IDLE}, queue_wait_seconds_mean: 0}}, b: {{{other}}}}}, {process}")
    assert list_warnings(report) == ["cpu-limited"]


def test_backlog_at_the_rate_of_qps_is_the_limiter_although_the_cpu_is_unknown():
    controller = "max_concurrent_reconciles: 1, utilisation: 1, depth_mean: 100, error_ratio: 0"
    client = "qps: 50, requests_per_second: 50, limiter_wait_seconds_mean: 0.01, request_seconds_mean: 0.02"
    assert list_warnings(analyse(f"controllers: {{a: {{{controller}}}}}, client: {{{client}}}")) == ["client-throttled"]


@pytest.mark.parametrize("more", ["", ", requests_per_second: 8"])
def test_limiter_waits_beside_idle_workers_are_no_warning(more):
    client = f"qps: 20, limiter_wait_seconds_mean: 0.3, limited_share: 0.4{more}"
    assert "client-throttled" not in list_warnings(analyse(f"controllers: {{a: {{{IDLE}}}}}, client: {{{client}}}"))


@pytest.mark.parametrize(("rate", "is_throttled"), [(20, False), (50, True)])
def test_large_batch_is_throttled_only_if_its_requests_reach_qps(rate, is_throttled):
    demand = "demand: {items_in_burst: 2000, api_calls_per_item: 2}"
    report = analyse(f"client: {{qps: 50, burst: 100, requests_per_second: {rate}}}, {demand}")
    assert ("client-throttled" in list_warnings(report)) is is_throttled


def test_slow_batch_beside_idle_workers_is_no_backlog():
    report = analyse(f"controllers: {{a: {{{IDLE}}}}}, demand: {{items_in_burst: 400, drain_seconds: 200}}, {QUIET}")
    assert "workers-saturated" not in list_warnings(report)


def test_slow_requests_refute_too_few_workers_without_a_time_of_writes():
    figures = "reconcile_seconds_mean: 5, api_calls_per_reconcile: 2"
    client = "client: {qps: 50, request_seconds_mean: 2.4}, process: {cpu_throttled_ratio: 0}"
    assert "workers-saturated" not in list_warnings(analyse(f"controllers: {{a: {{{BACKLOG}, {figures}}}}}, {client}"))


def test_reconcile_that_runs_for_hours_waits_outside_while_others_end():
    figures = "reconciles_per_second: 0.3, longest_running_seconds: 20000"
    assert analyse(f"controllers: {{a: {{{BACKLOG}, {figures}}}}}, {QUIET}").findings[0].code == "external-call-slow"


def test_one_busy_object_of_unknown_rate_is_not_healthy():
    figures = "max_concurrent_reconciles: 1, utilisation: 0.6, queue_wait_seconds_mean: 0.04, hottest_key_share: 1"
    report = analyse(f"controllers: {{a: {{{figures}, error_ratio: 0}}}}, {QUIET}")
    assert list_candidates(report)[0] == "hot-key"


def test_ten_retries_a_second_point_to_the_retry_bucket_without_other_rates():
    figures = "queue_wait_seconds_mean: 0.05, retries_per_second: 10, error_ratio: 0"
    report = analyse(f"operator: {{name: other, queue: classic}}, controllers: {{a: {{{figures}}}}}, {QUIET}")
    assert "queue-limiter-bound" in list_candidates(report)[:2]


@pytest.mark.parametrize(("controller", "may_be_limiter"), [("rayservice", False), ("raycluster", True)])
def test_few_reconciles_exclude_the_limiter_unless_each_may_create_many_pods(controller, may_be_limiter):
    report = analyse(f"controllers: {{{controller}: {{{BACKLOG}, reconcile_seconds_mean: 30}}}}, client: {{qps: 100}}")
    assert ("client-throttled" in list_candidates(report)) is may_be_limiter


@pytest.mark.parametrize(
    ("other_facts", "first"),
    [("", "insufficient-data"), (", client: {qps: 5, limiter_wait_seconds_mean: 0.4}", "client-throttled")],
)
def test_workers_that_a_timer_needs_are_named_whatever_the_cause(other_facts, first):
    controller = "max_concurrent_reconciles: 2, reconcile_seconds_mean: 0.6, queue_wait_seconds_mean: 1080"
    demand = "demand: {objects: {board: 4000}, resync_seconds: 120}"
    finding = analyse(f"controllers: {{board: {{{controller}}}}}, {demand}{other_facts}").findings[0]
    assert finding.code == first
    assert "needs 20 reconcile workers (4,000 objects x 600 ms every 120 s), and it has 2" in finding.summary


def test_timer_that_the_workers_can_serve_is_not_named():
    controller = "max_concurrent_reconciles: 2, reconcile_seconds_mean: 0.6, queue_wait_seconds_mean: 20"
    demand = "demand: {objects: {board: 40}, resync_seconds: 120}"
    assert "alone needs" not in analyse(f"controllers: {{board: {{{controller}}}}}, {demand}").findings[0].summary
