"""The entries on problems that the headline is not about."""

from msgspec.structs import replace

from advisor.model.reason import ReasonKind
from advisor.report.summary.entry_parts import IMPORTANT_RANK, USEFUL_RANK
from advisor.report.summary.other_problems import make_past_problems, make_simultaneous_problems
from tests.analysis.rule_tables import table
from tests.diagnosis.built_phases import CPU, SLOW
from tests.report.summary.built_reports import (
    CRITICAL,
    FINDING,
    HEALTHY,
    RETRYING,
    STATED,
    check_facts,
    make_finding,
    make_incident,
    make_period,
    make_reason,
    make_report,
    read_entries,
)

REASONS = tuple(make_reason(f"message {n}") for n in range(6))
PAST_REASONS = tuple(replace(reason, is_ongoing=False) for reason in REASONS[:3])


def slow(**fields):
    return make_finding(SLOW, **fields)


@table(
    "report, facts",
    {
        "ongoing": (make_report(make_finding(until=900.0), slow()), ["api-server-slow", "!Further"]),
        "ended together": (make_report(make_finding(until=900.0), slow(until=900.0)), ["api-server-slow"]),
        "ended before": (make_report(make_finding(until=900.0), slow(until=800.0)), []),
        "ended later": (make_report(make_finding(until=900.0), slow(until=950.0)), []),
        "information": (make_report(FINDING, HEALTHY), []),
        "stated": (make_report(FINDING, STATED, reasons=PAST_REASONS), []),
        "many reasons": (
            make_report(STATED, slow(), reasons=REASONS),
            ["!message 0", "message 3", "!message 4", "reasons: 2."],
        ),
        "quoted error": (make_report(RETRYING, reasons=(make_reason(kind=ReasonKind.OTHER),)), []),
    },
)
def test_simultaneous_problems_go_on_or_ended_with_the_first(report, facts):
    check_facts("|".join(read_entries(make_simultaneous_problems(report)).get("Also", ())), facts)


def test_only_the_first_other_reason_is_important():
    ranks = [entry.rank for entry in make_simultaneous_problems(make_report(reasons=REASONS))]
    assert ranks[:3] == [IMPORTANT_RANK, USEFUL_RANK, USEFUL_RANK]


def with_periods(*periods, finding=FINDING, **parts):
    return make_report(finding, episodes=periods, figures={"controllers.rayjob.queue_wait_seconds_mean": 5.0}, **parts)


SLOW_PERIOD = make_period(slow(), 60, 300)
COSTLY_PERIOD = make_period(make_finding(CPU), 300, 400, lost_seconds=99)
PAST = make_incident(60, 300)


@table(
    "report, label, facts",
    {
        "one incident": (
            make_report(CRITICAL, incidents=(PAST, make_incident())),
            "Earlier",
            ["00:01:00", "!Further", "load, set it"],
        ),
        "costliest": (
            make_report(incidents=(PAST, make_incident(360, 400, total_seconds=62.0, longest_seconds=9.0))),
            "Earlier",
            ["00:06:00", "incidents: 1."],
        ),
        "at the same time": (make_report(incidents=(make_incident(600, 900),)), "Also", ["00:10:00"]),
        "later": (make_report(incidents=(make_incident(700, 900),)), "Also", ["00:11:40"]),
        "no time": (make_report(incidents=(make_incident(700, 900),), state=None), "Earlier", ["00:11:40"]),
        "one period": (
            with_periods(SLOW_PERIOD),
            "Earlier",
            ["4 min", "api-server-slow", "!the title", "!5 s", "!Further"],
        ),
        "costliest period": (with_periods(SLOW_PERIOD, COSTLY_PERIOD), "Earlier", ["cpu-limited", "finding: 1."]),
        "measured period": (
            with_periods(COSTLY_PERIOD, replace(SLOW_PERIOD, is_verdict=True)),
            "Earlier",
            ["api-server-slow", "waited 5 s"],
        ),
        "later period": (
            with_periods(SLOW_PERIOD, make_period(slow(), 700, 800, lost_seconds=9)),
            "Also",
            ["00:11:40"],
        ),
        "period to the end": (with_periods(make_period(slow(), 60)), "Also", ["operator itself"]),
        "healthy period": (with_periods(make_period(HEALTHY, 60, 300)), "Also", ["operator itself"]),
        "headline's period": (
            with_periods(make_period(FINDING, 60, 900, is_verdict=True)),
            "Also",
            ["operator itself"],
        ),
        "same summary": (with_periods(make_period(slow(since=60.0), 60, 300)), "Also", ["operator itself"]),
        "other summary": (
            with_periods(make_period(slow(since=60.0, summary="Z."), 60, 300)),
            "Earlier",
            ["api-server-slow"],
        ),
        "in the incident": (
            with_periods(make_period(slow(), 60, 601), finding=CRITICAL, incidents=(make_incident(),)),
            "Also",
            ["operator itself"],
        ),
        "still stuck": (with_periods(make_period(RETRYING, 60, 300), finding=RETRYING), "Also", ["operator itself"]),
        "still stated": (with_periods(SLOW_PERIOD, finding=slow(is_stated=True)), "Also", ["operator itself"]),
        "no longer stuck": (
            with_periods(make_period(RETRYING, 60, 300), finding=replace(RETRYING, until=900.0)),
            "Earlier",
            ["error-retries"],
        ),
        "slow again": (with_periods(SLOW_PERIOD, finding=slow()), "Earlier", ["api-server-slow"]),
        "past reasons": (make_report(reasons=PAST_REASONS), "Earlier", ["message 0", "!message 1", "over: 2."]),
        "past headline": (make_report(STATED, reasons=PAST_REASONS[:2]), "Earlier", ["message 1", "!Further"]),
    },
)
def test_worst_problem_of_another_time_is_shown_once(report, label, facts):
    check_facts("|".join(read_entries(make_past_problems(report, "set it")).get(label, ())), facts)


def test_nothing_is_shown_without_a_past_problem_or_a_change():
    assert not list(make_past_problems(make_report(reasons=REASONS), ""))
