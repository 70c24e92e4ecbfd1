"""How rival causes, special cases and refusals change a diagnosis, with rules that give prepared answers."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor.diagnosis import engine
from advisor.diagnosis.candidates import Candidate, Support
from advisor.diagnosis.findings import RULES
from advisor.model.finding import Check, Confidence, FindingCode, Severity
from advisor.model.signals import EpisodeKind
from tests.diagnosis.builders import a_finding, handover
from tests.diagnosis.built_phases import BUSY, CPU, MEMORY, RETRIES, SLOW
from tests.diagnosis.rules.tables import sparse_case, table

HEALTHY, OPEN, SPARE = FindingCode.HEALTHY, FindingCode.INSUFFICIENT_DATA, FindingCode.OVER_PROVISIONED
ALL_CLEAR, REFUSAL = a_finding(HEALTHY, Severity.INFO), a_finding(OPEN, Severity.INFO, refuses=True)
INITIAL_LIST = a_finding(FindingCode.RESYNC_LOAD, Severity.INFO)
HIGH, MEDIUM = Confidence.HIGH, Confidence.MEDIUM


def suspect(code, weight, support=Support.FIGURE):
    return Candidate(code, weight, "it may be", (), support)


def list_codes(items):
    return [item.code for item in items]


@pytest.fixture
def diagnose(monkeypatch):
    """Return a function that diagnoses a sparse case with rules that give only these findings and candidates."""

    def diagnose_with(findings, candidates=(), **figures):
        finding_by_code = {finding.code: finding for finding in findings}
        candidate_by_code = {candidate.code: candidate for candidate in candidates}
        rules = [
            dataclasses.replace(
                rule,
                examine=lambda _, code=rule.code: finding_by_code.get(code),
                suspect=lambda _, code=rule.code: candidate_by_code.get(code),
            )
            for rule in RULES
        ]
        monkeypatch.setattr(engine, "RULES", rules)
        return engine.diagnose(sparse_case(**figures))

    return diagnose_with


@table(
    "candidates, confidence, open_causes",
    {
        "remote": ([suspect(CPU, 0.14)], HIGH, []),
        "slight": ([suspect(CPU, 0.15)], MEDIUM, []),
        "almost serious": ([suspect(CPU, 0.44)], MEDIUM, []),
        "serious": ([suspect(CPU, 0.45)], None, [BUSY, CPU]),
        "serious together": ([suspect(SLOW, 0.25), suspect(CPU, 0.25)], None, [BUSY, CPU, SLOW]),
        "around the claim": ([suspect(CPU, 0.54), suspect(SLOW, 0.56)], None, [SLOW, BUSY, CPU]),
        "no rival": ([suspect(MEMORY, 0.8)], HIGH, []),
    },
)
def test_rivals_lower_the_confidence_and_then_leave_the_cause_open(diagnose, candidates, confidence, open_causes):
    diagnosis = diagnose([a_finding(BUSY)], candidates)
    assert list_codes(diagnosis.open_causes) == open_causes
    assert (diagnosis.primary.confidence if diagnosis.primary.code is BUSY else None) is confidence


@table(
    "claim, support, figures, code",
    {
        "samples": (ALL_CLEAR, Support.NONE, {}, HEALTHY),
        "excerpt": (ALL_CLEAR, Support.SETTING, {"scrapes": None, "counted_reconciles": 9.0}, HEALTHY),
        "facts file": (ALL_CLEAR, Support.NONE, {"scrapes": None}, OPEN),
        "figure": (ALL_CLEAR, Support.FIGURE, {}, OPEN),
        "special case": (a_finding(SPARE, Severity.INFO), Support.FIGURE, {}, OPEN),
        "no all-clear": (a_finding(BUSY), Support.NONE, {}, OPEN),
    },
)
def test_all_clear_of_the_operators_own_data_stands_unless_a_figure_points_to_a_rival(
    diagnose, claim, support, figures, code
):
    assert list_codes(diagnose([claim], [suspect(CPU, 0.5, support)], **figures).findings) == [code]


@table(
    "figures, codes",
    {
        "delay": ({"drain_seconds": 9.0}, [RETRIES, SLOW, CPU]),
        "may be loaded": ({}, [SLOW, CPU]),
        "few objects": ({"objects": {"raycluster": 3.0}}, [CPU]),
    },
)
def test_open_causes_are_listed_by_what_points_to_them(diagnose, figures, codes):
    candidates = [suspect(CPU, 0.2), suspect(SLOW, 0.5, Support.SETTING), suspect(RETRIES, 0.8, Support.NONE)]
    assert list_codes(diagnose([], candidates, **figures).candidates) == codes


@table(
    "findings, figures, codes",
    {
        "special case": ([ALL_CLEAR, a_finding(SPARE, Severity.INFO)], {}, [SPARE]),
        "problem without controllers": ([REFUSAL, a_finding(MEMORY)], {}, [MEMORY]),
        "problem in few scrapes": ([REFUSAL, a_finding(MEMORY)], {"scrapes": 3}, [OPEN]),
        "initial list of a rollout": (
            [ALL_CLEAR, INITIAL_LIST],
            {"episode": {"kind": EpisodeKind.STARTUP}, "handovers": (handover(),)},
            [INITIAL_LIST.code],
        ),
        "initial list otherwise": ([ALL_CLEAR, INITIAL_LIST], {}, [HEALTHY, INITIAL_LIST.code]),
        "more lost time first": (
            [a_finding(CPU, lost_seconds=1.0), a_finding(MEMORY, lost_seconds=2.0)],
            {},
            [MEMORY, CPU],
        ),
    },
)
def test_findings_displace_each_other(diagnose, findings, figures, codes):
    assert list_codes(diagnose(findings, **figures).findings) == codes


@table(
    "refusal, weights",
    {
        "too little data": (REFUSAL, [(MEMORY, 1.0), (HEALTHY, 1.0), (CPU, 0.5)]),
        "not leader": (a_finding(FindingCode.NOT_LEADER, refuses=True), []),
    },
)
def test_refusal_lists_early_signs_unless_it_is_a_cause(diagnose, refusal, weights):
    diagnosis = diagnose([refusal, a_finding(MEMORY), ALL_CLEAR, INITIAL_LIST], [suspect(CPU, 0.5)], scrapes=3)
    assert ([(each.code, each.weight) for each in diagnosis.open_causes], diagnosis.findings) == (weights, (refusal,))


@table("support, is_replaced", {"figure": (Support.FIGURE, True), "nothing": (Support.NONE, False)})
def test_refusal_of_facts_is_replaced_if_something_points_to_a_cause(diagnose, support, is_replaced):
    assert (diagnose([REFUSAL], [suspect(CPU, 0.5, support)], scrapes=None).primary is not REFUSAL) is is_replaced


@table("code, is_added", {"workers": (BUSY, True), "server": (SLOW, True), "failures": (RETRIES, False)})
def test_timer_demand_is_added_to_a_limit_of_capacity(diagnose, code, is_added):
    diagnosis = diagnose([a_finding(code)], resync_seconds=100.0, work_seconds_mean=0.5, objects={"raycluster": 4000.0})
    assert ("4,000" in diagnosis.primary.summary) is is_added


def test_shares_of_lost_time_add_up_to_at_most_one(diagnose):
    findings = [
        replace(a_finding(code), lost_ratio=ratio) for code, ratio in ((CPU, 0.75), (RETRIES, 0.5), (MEMORY, 0.1))
    ]
    assert [finding.lost_ratio for finding in diagnose(findings).findings] == [0.75, 0.25, 0.0]


@table("other, check_count", {"same finding": (HEALTHY, 0), "special case": (SPARE, 0), "other finding": (CPU, 1)})
def test_check_is_dropped_if_its_cause_is_reported(other, check_count):
    asking = replace(a_finding(BUSY), checks=(Check(question="Is it?", answer="no", refuted=False, cause=HEALTHY),))
    assert len(engine.drop_settled_checks([asking, a_finding(other)])[0].checks) == check_count


@table(
    "figures, is_undecided, has_questions",
    {
        "seen": ({}, True, True),
        "few scrapes": ({"scrapes": 3}, False, True),
        "samples without controllers": ({"controllers": ()}, False, False),
        "facts without controllers": ({"controllers": (), "scrapes": None}, False, True),
    },
)
def test_diagnosis_is_undecided_and_asks_only_if_the_operator_was_seen(figures, is_undecided, has_questions):
    diagnosis = engine.Diagnosis(sparse_case(**figures), (REFUSAL,), (Candidate(CPU, 0.5, "", ("process.cpu_cores",)),))
    assert (diagnosis.is_undecided, bool(diagnosis.questions)) == (is_undecided, has_questions)
