"""Reports in which two parts could disagree. The tests of recordings and cases check all other reports."""

import msgspec
import pytest
import yaml
from msgspec.structs import replace

from advisor.analysis import Options, load_facts, make_report
from advisor.analysis.inputs.evidence_loading import load_contents
from advisor.diagnosis.engine import diagnose
from advisor.diagnosis.present import judge_present
from advisor.diagnosis.rating import Grounds
from advisor.model.advice import Direction
from advisor.model.finding import Check, FindingCode
from advisor.model.formatting import format_signal
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.source_data import Setup
from advisor.model.reason import Reason, ReasonKind
from advisor.report.report_wording import describe_finding
from advisor.sources.forms.contents import Contents
from tests.analysis.contradictions import find_contradictions
from tests.diagnosis import builders
from tests.diagnosis.advising import advise

BUSY = (
    "controllers: {c: {max_concurrent_reconciles: 1, active_workers_mean: 1, reconciles_per_second: 1, "
    "reconcile_seconds_mean: 1, queue_wait_seconds_mean: 9, error_ratio: 0}}"
)
SLOW_WRITES = "client: {requests_per_second: 3, request_seconds_mean: 0.3, limiter_wait_seconds_mean: 0}"


def parse(text):
    return msgspec.convert(yaml.safe_load(f"{{{text}}}"), Facts)


def analyse(text, options=Options()):  # noqa: B008
    report = make_report(load_facts(parse(text)), options)
    assert find_contradictions(report) == []
    return report


def test_named_cause_is_not_ruled_out():
    report = analyse(f"{BUSY}, {SLOW_WRITES}, process: {{cpu_throttled_ratio: 0, cpu_cores: 0.01}}")
    first, *others = report.findings
    assert first.code is FindingCode.WORKERS_SATURATED
    assert FindingCode.API_SERVER_SLOW in {finding.code for finding in others}
    assert {check.cause for check in first.checks} & {FindingCode.API_SERVER_SLOW, FindingCode.CPU_LIMITED} == {
        FindingCode.CPU_LIMITED
    }

    ruled_out = Check(question="Is the API server slow?", answer="300 ms", refuted=False)
    assert find_contradictions(replace(report, findings=(replace(first, checks=(ruled_out,)), *others)))


def test_second_finding_explains_what_the_first_leaves():
    findings = analyse(f"{BUSY}, external: {{call_seconds_mean: 0.8}}, process: {{cpu_cores: 0.5}}").findings
    assert sum(finding.lost_ratio for finding in findings) <= 1.0
    assert ["further" in describe_finding(finding, findings) for finding in findings[:2]] == [False, True]


def test_unknown_throttling_is_no_reason():
    advice = analyse(f"{BUSY}, process: {{cpu_cores: 0.98, cpu_limit_cores: 1}}").advice.cpu_cores
    assert advice.direction is Direction.RAISE
    assert "98%" in advice.reason


@pytest.mark.parametrize("wait", [9, 3])
def test_cautious_reason_names_the_measured_wait(wait):
    text = BUSY.replace("wait_seconds_mean: 9", f"wait_seconds_mean: {wait}, queue_wait_seconds_p99: {wait}")
    rest = "client: {limiter_wait_seconds_mean: 0, request_seconds_mean: 0.01}, process: {cpu_throttled_ratio: 0}"
    assert f"{wait} s" in analyse(f"{text}, {rest}", Options(policy=Policy(cautious=True))).advice.concurrency.reason


@pytest.mark.parametrize(
    ("low", "high", "text"),
    [(0.0, 1.0, "unknown"), (0.2, 0.9, "between 20% and 90%"), (0.4, 0.6, "50% (40% to 60%)"), (0.499, 0.501, "50%")],
)
def test_share_is_a_number_only_between_close_bounds(low, high, text):
    assert format_signal(builders.estimated("limited_share", 0.5, low=low, high=high)) == text


def test_advice_is_for_the_lasting_bottleneck():
    past = builders.diagnosed(builders.controller(), builders.client(too_many_requests_ratio=0.5))
    now = diagnose(builders.case(builders.saturated(), builders.loaded_client()))
    present = judge_present(past, now, now, Grounds())
    assert (past.primary.code, present.findings[0].code) == (FindingCode.API_SERVER_SLOW, FindingCode.WORKERS_SATURATED)
    assert advise(past, others=[now], present=present).concurrency.direction is Direction.RAISE


def test_impossible_facts_are_noted_beside_other_input():
    facts = parse(BUSY.replace("active_workers_mean: 1", "active_workers_mean: 5"))
    combined = load_contents(Contents(facts=(("facts.yaml", facts),)), Setup(version="1.7.0"))
    assert combined.info.notes == load_facts(facts).info.notes != ()
    assert all("facts file" not in absent.reason for absent in make_report(combined, Options()).missing)


def test_lasting_errors_date_from_their_first_message():
    failing = diagnose(builders.case(builders.controller(error_ratio=1.0), builders.client()))
    earlier = "1960-01-01T00:00:00Z"
    error = Reason(
        kind=ReasonKind.OTHER,
        message="internal error",
        objects=("RayCluster team-a/demo",),
        object_count=1,
        count=9,
        first_seen=earlier,
        last_seen=earlier,
        next_step="",
        fix="",
        summary="",
        is_ongoing=True,
    )
    present = judge_present(failing, failing, failing, Grounds(reasons=(error,)))
    assert (present.findings[0].code, present.state.since) == (FindingCode.ERROR_RETRIES, earlier)
