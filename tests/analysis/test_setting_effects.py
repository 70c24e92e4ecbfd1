"""Each setting of an analysis changes a decision on some input: a finding, an episode, a value or a verdict."""

from functools import cache

import msgspec
import pytest

from advisor.analysis import Options, make_report, override
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.inputs.source_opening import open_source
from advisor.analysis.options import list_settings
from advisor.model.finding import Finding, FindingCode
from advisor.model.inputs.source_data import Setup
from advisor.model.report import Report
from advisor.sources.specs import FileSpec, SourceSpec
from fakes.reports import UNSIMULATED
from tests.support import SHARED

WITNESSES = {
    "comparison.delay_tolerance=20": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.fewest_counted=500": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.least_delay_seconds=200": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.least_ratio=0.001": "grid-1.7.0-c4-q10 grid-1.7.0-c16-q10",
    "comparison.least_request_seconds=1": "grid-1.7.0-c4-q10 grid-1.7.0-c16-q10",
    "comparison.least_seconds=10": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.least_worker_yield=50": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.load_factor=0.015": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.paced_depth_ratio=10": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.reconciles_factor=400": "c001 c002",
    "comparison.tolerance=15": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "comparison.tolerance_per_pass=60": "grid-1.7.0-c1-q100 grid-1.7.0-c4-q100",
    "cut_rules.busy_workers=5": "grid-1.7.0-c1-q100",
    "cut_rules.calm_seconds=0.6": "hot-key-big-scale-up",
    "cut_rules.long_wait_seconds=0.05": "write-conflicts",
    "cut_rules.merge_seconds=1000": "over-provisioned",
    "cut_rules.long_wait_seconds=0.05 cut_rules.short_wait_seconds=100": "write-conflicts",
    "cut_rules.shortest_seconds=300": "grid-1.7.0-c1-q100",
    "cut_rules.startup_keys=1000": "over-provisioned",
    "cut_rules.startup_seconds=0.6": "over-provisioned",
    "cut_rules.unfinished_seconds=0.01": "paced-c1-0.8-per-s",
    "objective.delay_seconds=1000": "grid-1.7.0-c1-q100",
    "objective.ratio=0.01": "grid-1.7.0-c1-q100",
    "objective.seconds_per_pod=10": "grid-1.7.0-c1-q100",
    "policy.bucket_full_ratio=0.0085": "grid-1.7.0-c1-q100",
    "policy.burst_of_qps=200": "c005",
    "policy.cautious=true": "c006",
    "policy.close_ratio=10": "c008",
    "policy.close_seconds=50": "c008",
    "policy.cpu_headroom=80": "c006",
    "policy.lower_headroom=0.01 policy.fewest_workers=2": "c024",
    "policy.first_step_workers=0.1": "c014",
    "policy.good_wait_seconds=25": "c006",
    "policy.max_workers=1 policy.hard_limits=true": "grid-1.7.0-c1-q100",
    "policy.largest_burst_of_qps=0.1": "c005",
    "policy.largest_step=0.04": "c010",
    "policy.lower_headroom=400": "c024",
    "policy.max_cpu_cores=200": "c006",
    "policy.max_qps=3": "c006",
    "policy.max_workers=3200": "c010",
    "policy.max_write_seconds=0.01": "c016",
    "policy.memory_factor=150": "c017",
    "policy.memory_growth=125": "c025",
    "policy.memory_used_ratio=0.009": "c024",
    "policy.most_simulated_pods=10000": "grid-1.7.0-c1-q100",
    "policy.noticed_gain_ratio=20": "c075",
    "policy.noticed_gain_seconds=100": "c075",
    "policy.planned_burst=500": "healthy-steady",
    "policy.qps_headroom=130": "c005",
    "policy.refused_ratio=1": "c077",
    "policy.first_step_workers=16 policy.smallest_gain_ratio=5": "c039",
    "policy.target_utilisation=0.007": "c001",
    "policy.wait_target_seconds=0.05": "c005",
    "thresholds.api_share=50": "c007",
    "thresholds.batch_seconds=6000": "p01",
    "thresholds.batch_tolerance=40": "c068",
    "thresholds.blocked_group_seconds=3000": "expectation-blocked",
    "thresholds.conflict_ratio=10": "c035",
    "thresholds.cpu_throttled_ratio=0.0025": "c006",
    "thresholds.cpu_used_ratio=80": "c009",
    "thresholds.elsewhere_seconds=6000": "expectation-blocked",
    "thresholds.error_ratio=0.002": "c001",
    "thresholds.external_share=50": "c003",
    "thresholds.fewest_errors=5000": "c035",
    "thresholds.fewest_reconciles=2000": "c011",
    "thresholds.fewest_scrapes=4000": "grid-1.7.0-c1-q100",
    "thresholds.hot_key_loop_per_second=0.05": "c019",
    "thresholds.hot_key_per_second=100": "c003",
    "thresholds.hot_key_share=0.05": "write-conflicts",
    "thresholds.idle_workers=50": "c003",
    "thresholds.initial_list_keys=1000": "c052",
    "thresholds.initial_list_ratio=80": "c012",
    "thresholds.late_periods_ratio=20": "c001",
    "thresholds.lease_errors_per_hour=0.01": "c032",
    "thresholds.limited_requests_share=25": "c004",
    "thresholds.limiter_noticed_share=10": "grid-1.7.0-c4-q25",
    "thresholds.limiter_share=0.003": "grid-1.7.0-c1-q10",
    "thresholds.lowering_seconds=180000": "c024",
    "thresholds.memory_used_ratio=0.009": "c024",
    "thresholds.misread_quantile_factor=0.03": "c016",
    "thresholds.over_provisioned_ratio=0.0025": "c024",
    "thresholds.over_provisioned_workers=1600": "over-provisioned",
    "thresholds.passive_reconciles_per_write=0.02": "c035",
    "thresholds.peak_of_mean=400": "c024",
    "thresholds.plateau_tolerance=15": "c014",
    "thresholds.queueing_share=50": "grid-1.6.1-c16-q100",
    "thresholds.retry_bucket_tolerance=15": "c001",
    "thresholds.slow_write_seconds=10": "c003",
    "thresholds.slower_with_more_ratio=0.001": "c022",
    "thresholds.starved_keys=100": "c039",
    "thresholds.surplus_ratio=0.001": "c018",
    "thresholds.target_utilisation=0.007": "c001",
    "thresholds.too_many_requests_ratio=5": "c059",
    "thresholds.usual_write_seconds=3": "c007",
    "thresholds.wait_target_seconds=0.05": "c005",
    "thresholds.wait_warning_seconds=0.01": "c003",
}
"""The input whose result a value changes. Assignments before the last one hold for both results."""


@cache
def load(name: str) -> LoadedInput:
    (path,) = (*SHARED.glob(f"recordings/{name}"), *SHARED.glob(f"*/{name}-*.facts.yaml"))
    return open_source(SourceSpec(None, (FileSpec(path),), Setup()))


@cache
def analyse(name: str, *assignments: str) -> Report:
    return make_report(load(name), override(UNSIMULATED, assignments))


def list_verdicts(findings: tuple[Finding, ...]) -> list[object]:
    return [(found.code, found.severity, found.confidence, found.subject, found.lost_seconds) for found in findings]


def decide(inputs: str, *assignments: str) -> object:
    """Return what was decided, without the texts and figures that only repeat a setting; two inputs are compared."""
    if " " in inputs:
        before, after = map(analyse, inputs.split())
        comparison = compare_reports(before, after, override(UNSIMULATED, assignments).comparison)
        trends = [(quantity.name, quantity.trend, quantity.beyond_noise) for quantity in comparison.quantities]
        return comparison.outcome, trends, [(load.name, load.alike) for load in comparison.load], len(comparison.notes)
    report = analyse(inputs, *assignments)
    advice = report.advice
    return (
        list_verdicts(report.findings),
        [(part.episode.kind, part.episode.window, list_verdicts(part.findings)) for part in report.episodes],
        [knob.value for knob in (advice.concurrency, advice.qps, advice.burst, advice.cpu_cores, advice.memory_bytes)],
        [(prediction.quantity, prediction.then) for prediction in report.predictions],
        [candidate.code for candidate in report.candidates],
        report.delay and (report.delay.is_met, report.delay.met_ratio),
    )


def test_every_setting_has_a_witness() -> None:
    sections = msgspec.structs.fields(Options)
    names = {f"{part.name}.{field.encode_name}" for part in sections for field in list_settings(part.type)}
    witnessed = {assignments.split()[-1].partition("=")[0] for assignments in WITNESSES}
    # No recording has a slow start that ends; tests/diagnosis/findings/test_bottleneck_elsewhere.py builds one.
    # None has webhook configurations; tests/advice/test_webhook_bound.py builds them.
    assert names - witnessed == {"thresholds.elsewhere_share", "policy.exempt_webhooks"}


@pytest.mark.parametrize(("assignments", "inputs"), WITNESSES.items())
@pytest.mark.long
def test_setting_changes_a_decision(assignments: str, inputs: str) -> None:
    *preparations, assignment = assignments.split()
    assert decide(inputs, *preparations, assignment) != decide(inputs, *preparations)


@pytest.mark.long
def test_lower_share_finds_a_hot_key_in_a_log_and_leaves_the_input_unchanged() -> None:
    loaded = load("write-conflicts")
    looser = make_report(loaded, override(UNSIMULATED, ("thresholds.hot_key_share=0.05",)))
    usual = make_report(loaded, UNSIMULATED)
    assert [found.subject for found in looser.findings if found.code is FindingCode.HOT_KEY] == ["team-b/rc-016"]
    assert FindingCode.HOT_KEY not in [found.code for found in usual.findings]
    assert looser.source.notes == usual.source.notes
