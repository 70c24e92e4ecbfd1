"""What leads a report, what is over, and when a failure overrules the advice on settings."""

import dataclasses

from msgspec.structs import replace

from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.engine import Diagnosis
from advisor.diagnosis.present import diagnose_observation, judge_present
from advisor.diagnosis.rating import Grounds
from advisor.model.finding import Check, FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.reason import ReasonKind, State
from advisor.model.signal import Window
from tests.diagnosis.builders import a_finding, case, loaded_client, saturated
from tests.diagnosis.incident_cases import AFTER, BEFORE, DURING, ONGOING, OVER, busy, calm, judge, stated
from tests.diagnosis.rules.reasons import loop, of_operator
from tests.diagnosis.rules.tables import OTHER_OPERATOR, sparse_case, table

BUSY, CPU = a_finding(FindingCode.WORKERS_SATURATED), a_finding(FindingCode.CPU_LIMITED)
RETRIES, UNREADY = a_finding(FindingCode.ERROR_RETRIES), a_finding(FindingCode.BOTTLENECK_ELSEWHERE)
HEALTHY, MISSING = a_finding(FindingCode.HEALTHY, Severity.INFO), a_finding(FindingCode.METRICS_MISSING)
REFUSAL, FAILS = (
    a_finding(FindingCode.INSUFFICIENT_DATA, Severity.INFO, refuses=True),
    a_finding(FindingCode.OPERATOR_FAILS),
)
QUOTA, IMAGE = stated(ReasonKind.QUOTA_EXCEEDED, object_count=5), stated(ReasonKind.IMAGE_PULL_FAILED)
VAGUE, CRASH = stated(ReasonKind.CLUSTER_NOT_READY), of_operator(ReasonKind.OPERATOR_CRASHES)
PAST_QUOTA = replace(QUOTA, is_ongoing=False)


def main(*findings, **figures):
    """Build the diagnosis of the main episode, from 100 s to 200 s, of an observation that began at 0 s."""
    return Diagnosis(sparse_case(episode={"window": DURING}, **figures), findings)


def last(*findings, seconds=100.0, **figures):
    """Build the diagnosis of the last episode, which begins at 200 s."""
    return Diagnosis(sparse_case(episode={"window": Window(200.0, 200.0 + seconds)}, **figures), findings)


def state(since, until=None):
    return State(is_ongoing=until is None, since=format_instant(since), until=until and format_instant(until))


def list_codes(findings):
    return [finding.code for finding in findings]


@table(
    "verdict, latest, tail, expected",
    {
        "over": (main(BUSY), last(HEALTHY), None, [(BUSY, 200.0)]),
        "in both": (main(BUSY, CPU), last(CPU), None, [(CPU, None), (BUSY, 200.0)]),
        "new cause drops the all-clear": (main(HEALTHY, MISSING), last(CPU), None, [(CPU, None), (MISSING, None)]),
        "new cause drops the refusal": (main(REFUSAL), last(CPU), None, [(CPU, None)]),
        "gone in the tail": (main(BUSY), last(BUSY), last(HEALTHY), [(BUSY, 200.0)]),
        "tail without enough data": (main(BUSY), last(BUSY), last(REFUSAL), [(BUSY, None)]),
        "ended with an incident": (main(BUSY), last(replace(CPU, until=250.0)), None, [(BUSY, 200.0)]),
        "none stuck": (main(BUSY), last(UNREADY, CPU, stuck_clusters=0.0), None, [(CPU, None), (BUSY, 200.0)]),
        "a minute": (main(HEALTHY), last(CPU, seconds=60.0), None, [(CPU, None)]),
        "less than a minute": (main(BUSY), last(CPU, BUSY, seconds=59.0), None, [(BUSY, None)]),
        "short with a stuck cluster": (
            main(HEALTHY),
            last(UNREADY, seconds=59.0, stuck_clusters=1.0),
            None,
            [(UNREADY, None)],
        ),
        "short without a stuck cluster": (
            main(HEALTHY),
            last(CPU, seconds=59.0, stuck_clusters=0.0),
            None,
            [(HEALTHY, None)],
        ),
    },
)
def test_causes_that_still_hold_come_before_those_that_are_over(verdict, latest, tail, expected):
    present = judge_present(verdict, latest, tail or latest, Grounds())
    assert [(each.code, each.until) for each in present.findings] == [(each.code, until) for each, until in expected]


@table("finding, is_from_last", {"busy workers": (BUSY, False), "unready clusters": (UNREADY, True)})
def test_cause_of_both_episodes_is_that_of_the_main_one_unless_it_lists_clusters(finding, is_from_last):
    verdict, latest = main(finding), last(replace(finding, subject="now"))
    present = judge_present(verdict, latest, latest, Grounds())
    assert (present.findings[0].subject == "now", present.basis is latest) == (is_from_last, is_from_last)


def test_finding_that_is_over_loses_its_checks_behind_a_present_one():
    checks = (Check(question="Is it?", answer="no", refuted=False),)
    latest = last(CPU)
    present = judge_present(
        main(replace(BUSY, checks=checks), replace(MISSING, checks=checks)), latest, latest, Grounds()
    )
    assert [finding.checks for finding in present.findings] == [(), (), checks]


@table(
    "verdict, latest, reasons, expected",
    {
        "healthy": (main(HEALTHY), last(HEALTHY), (), state(0.0)),
        "over": (main(BUSY), last(HEALTHY), (), state(100.0, 200.0)),
        "lasting": (main(BUSY), last(BUSY), (), state(200.0)),
        "own start": (main(replace(BUSY, since=120.0)), last(BUSY), (), state(120.0)),
        "incident": (
            main(replace(REFUSAL, since=120.0, incident_since=110.0, until=190.0)),
            last(HEALTHY),
            (),
            state(110.0, 190.0),
        ),
        "earlier error": (main(RETRIES), last(RETRIES), (stated(ReasonKind.OTHER, 50.0),), state(50.0)),
        "later error": (main(RETRIES), last(RETRIES), (stated(ReasonKind.OTHER, 250.0),), state(200.0)),
        "error that is over": (
            main(RETRIES),
            last(RETRIES),
            (stated(ReasonKind.OTHER, 50.0, is_ongoing=False),),
            state(200.0),
        ),
        "failure of another kind": (main(RETRIES), last(RETRIES), (VAGUE,), state(200.0)),
        "stated failure": (main(HEALTHY), last(HEALTHY), (QUOTA,), state(105.0)),
        "backlog before a failure": (main(BUSY), last(BUSY, backlog_peak=6.0), (QUOTA,), state(200.0)),
    },
)
def test_state_dates_the_first_finding(verdict, latest, reasons, expected):
    assert judge_present(verdict, latest, latest, Grounds(reasons=reasons)).state == expected


@table(
    "finding, stuck, peak, overrules",
    {
        "as many": (UNREADY, 5.0, 5.0, True),
        "more": (UNREADY, 9.0, 5.0, True),
        "fewer": (UNREADY, 4.0, 5.0, False),
        "one without a backlog": (UNREADY, 1.0, 0.0, True),
        "none": (RETRIES, 0.0, 0.0, False),
        "unknown": (RETRIES, None, 0.0, False),
        "other finding": (CPU, 9.0, 0.0, False),
    },
)
def test_stuck_clusters_overrule_from_as_many_as_waited(finding, stuck, peak, overrules):
    latest = last(finding, stuck_clusters=stuck)
    assert judge_present(main(BUSY, backlog_peak=peak), latest, latest, Grounds()).overrules is overrules


@table(
    "verdict, latest, reason, order, overrules",
    {
        "as many queued before": (main(BUSY, backlog_peak=5.0), last(HEALTHY), QUOTA, [RETRIES, BUSY], True),
        "more queued before": (
            main(BUSY, backlog_peak=6.0),
            last(HEALTHY, backlog_peak=6.0),
            QUOTA,
            [RETRIES, BUSY],
            False,
        ),
        "as many queue now": (main(BUSY), last(BUSY, backlog_peak=5.0), QUOTA, [RETRIES, BUSY], False),
        "more queue now": (main(BUSY, CPU), last(BUSY, backlog_peak=6.0), QUOTA, [BUSY, RETRIES, CPU], False),
        "healthy with a backlog": (main(HEALTHY), last(HEALTHY, backlog_peak=6.0), QUOTA, [RETRIES], True),
        "same code": (main(RETRIES), last(RETRIES, backlog_peak=6.0), QUOTA, [RETRIES], True),
        "no advice": (main(REFUSAL, MISSING, backlog_peak=6.0), last(HEALTHY), QUOTA, [RETRIES, MISSING], True),
        "operator fails": (main(BUSY, MISSING), last(BUSY, backlog_peak=6.0), CRASH, [FAILS, BUSY], True),
        "vague beside a cause": (main(BUSY), last(BUSY), VAGUE, [BUSY], False),
        "due to load beside a cause": (main(BUSY), last(BUSY), stated(ReasonKind.AUTOSCALER_WAITS), [BUSY], False),
        "vague alone": (main(HEALTHY), last(HEALTHY), VAGUE, [UNREADY], True),
        "usual wait": (main(HEALTHY), last(HEALTHY), replace(IMAGE, is_usual=True), [HEALTHY], False),
        "over": (main(HEALTHY), last(HEALTHY), PAST_QUOTA, [HEALTHY], False),
    },
)
def test_failure_leads_and_overrules_unless_the_load_matters_more(verdict, latest, reason, order, overrules):
    present = judge_present(verdict, latest, latest, Grounds(reasons=[reason]))
    assert (list_codes(present.findings), present.overrules) == (list_codes(order), overrules)


def test_undecided_delay_precedes_a_failure_of_fewer_objects():
    open_causes = (Candidate(CPU.code, 0.5, "", ()),)
    verdict = dataclasses.replace(main(REFUSAL, backlog_peak=6.0), open_causes=open_causes)
    present = judge_present(verdict, verdict, verdict, Grounds(reasons=[QUOTA]))
    assert list_codes(present.findings) == [REFUSAL.code, RETRIES.code]


def test_first_failure_of_a_code_gives_the_words_and_the_reason():
    reasons = [replace(QUOTA, fix="first"), replace(QUOTA, fix="second")]
    present = judge_present(main(HEALTHY), last(HEALTHY), last(HEALTHY), Grounds(reasons=reasons))
    assert ([finding.next_steps[0] for finding in present.findings], present.reason) == (["first"], reasons[0])


@table(
    "findings, figures, reasons, order, expected",
    {
        "facts": ([BUSY], {}, [], [BUSY], None),
        "log": ([replace(BUSY, since=120.0)], {}, [], [BUSY], state(120.0)),
        "log that is over": ([replace(BUSY, since=120.0, until=150.0)], {}, [], [BUSY], state(120.0, 150.0)),
        "nothing wrong": ([HEALTHY], {}, [], [HEALTHY], None),
        "ongoing failure": ([BUSY], {}, [PAST_QUOTA, IMAGE], [UNREADY, BUSY], state(105.0)),
        "vague alone": ([REFUSAL], {}, [VAGUE], [UNREADY], state(105.0)),
        "vague beside a cause": ([BUSY], {}, [VAGUE], [BUSY], None),
        "vague beside a delay": ([REFUSAL], {"drain_seconds": 9.0}, [VAGUE], [REFUSAL], None),
        "past failures": (
            [REFUSAL],
            {},
            [PAST_QUOTA, replace(IMAGE, is_ongoing=False)],
            [RETRIES],
            state(105.0, 300.0),
        ),
        "past failure beside a cause": ([BUSY], {}, [PAST_QUOTA], [BUSY], None),
        "lost lease": (
            [a_finding(FindingCode.NOT_LEADER), CPU],
            {},
            [of_operator(ReasonKind.LEASE_LOST)],
            [FAILS, CPU],
            state(0.0),
        ),
        "crash": (
            [a_finding(FindingCode.NOT_LEADER)],
            {},
            [CRASH],
            [FAILS, a_finding(FindingCode.NOT_LEADER)],
            state(0.0),
        ),
    },
)
def test_input_without_times_leads_with_what_lasts(findings, figures, reasons, order, expected):
    verdict = main(*findings, scrapes=None, **figures)
    present = judge_present(verdict, verdict, verdict, Grounds(reasons=reasons))
    assert (list_codes(present.findings), present.state) == (list_codes(order), expected)


@table(
    "figures, reasons, title, remedy, step_count",
    {
        "kuberay": ({}, [], "fine", "", 2),
        "another operator": ({"profile": OTHER_OPERATOR}, [], "fine", "", 1),
        "remedy": ({}, [], "fine", "wait", 1),
        "no title": ({}, [], "", "", None),
        "failure": ({}, [QUOTA], "fine", "", None),
        "proven cause": ({"cpu_throttled_ratio": 0.9, "cpu_cores": 1.0, "cpu_limit_cores": 1.0}, [], "fine", "", None),
    },
)
def test_text_without_a_failure_or_a_sign_is_all_clear(figures, reasons, title, remedy, step_count):
    text = sparse_case(scrapes=None, controllers=(), **figures)
    _, _, present = diagnose_observation([text], None, reasons, title, remedy=remedy)
    assert present.is_all_clear is (step_count is not None)
    assert not step_count or (len(present.findings[0].next_steps), present.findings[0].refuses) == (step_count, True)


@table(
    "first_cause, until, index",
    {
        "same cause as the ongoing incident": (BUSY.code, None, 0),
        "other cause than the ongoing incident": (CPU.code, None, 1),
        "all over": (CPU.code, 200.0, 0),
    },
)
def test_main_episode_is_the_costliest_with_a_fitting_incident(first_cause, until, index):
    cases = [case(saturated(window=BEFORE, backlog_mean=90.0), loaded_client(), window=BEFORE), busy()]
    first = replace(OVER, since=10.0, last_late=90.0, until=90.0, cause=first_cause)
    diagnoses, verdict, _ = diagnose_observation(cases, None, [], incidents=[first, replace(ONGOING, until=until)])
    assert verdict is diagnoses[index]


@table(
    "reasons, order, overrules",
    {
        "specific": ([IMAGE], [BUSY, UNREADY], False),
        "vague": ([VAGUE], [BUSY], False),
        "stated cause": ([IMAGE, stated(ReasonKind.WEBHOOK_UNREACHABLE)], [RETRIES, UNREADY, BUSY], True),
    },
)
def test_ongoing_incident_is_followed_by_specific_failures_once_each(reasons, order, overrules):
    present = judge([busy()], ONGOING, reasons=reasons)
    assert (list_codes(present.findings), present.overrules) == (list_codes(order), overrules)
    assert (present.state, present.reasons[0]) == (state(110.0), reasons[-1])


@table("busy_share, overrules", {"loop made the work": (0.9, True), "small loop": (0.1, False)})
def test_past_incident_of_a_loop_overrules_the_advice(busy_share, overrules):
    reason = stated(ReasonKind.EVICTED, loops=(loop(busy_share=busy_share),), is_ongoing=False)
    assert judge([busy(), calm(AFTER)], OVER, reasons=[reason]).overrules is overrules
