"""Incidents and the operator delay in words."""

from msgspec.structs import replace

from advisor.model.incident import Category, CategoryShare, Delay, DelayOrigin, Objective, RequestCount, RequestKind
from advisor.model.phase import BacklogTrend, Outlook
from advisor.report.summary import (
    incident_wording,
)
from tests.advice.built_loads import list_figures
from tests.analysis.rule_tables import table
from tests.diagnosis.built_phases import CPU, SLOW, phase
from tests.report.summary.built_reports import (
    NOW,
    check_facts,
    make_incident,
)

KINDS = (
    RequestCount(RequestKind.RAYJOB, 60),
    RequestCount(RequestKind.SCALE_UP, 1, Category.REPAIR),
    RequestCount(RequestKind.SCALE_UP, 4),
)
JOBS = tuple(f"RayJob a/{name}" for name in "wxyz")
SERVING = Outlook(time=NOW, trend=BacklogTrend.DRAINS, waiting_count=5, served_per_minute=9, arriving_per_minute=1)


@table(
    "fields, facts",
    {
        "ongoing": ({}, ["Since 00:10:00", "50 min", "new requests have waited 39 s for", "are busy"]),
        "over": ({"until": 840.0}, ["At 00:10:00", "4 min", "requests waited", "were busy"]),
        "two kinds": ({"kinds": KINDS[:2]}, ["60 RayJobs and 1 repair have"]),
        "three kinds": ({"kinds": KINDS, "request_count": 65}, ["65 requests"]),
        "range": ({"high_seconds": 45.0}, ["39 s to 45 s"]),
        "narrow range": ({"high_seconds": 39.2}, ["waited 39 s for"]),
        "lower bound": ({"is_lower_bound": True}, ["at least 39 s"]),
        "one holder": ({"holders": JOBS[:1], "account": "An account."}, ["RayJob a/w occupies", "An account"]),
        "two holders": ({"holders": JOBS[:2]}, ["RayJobs a/w and a/x occupy"]),
        "past holders": ({"holders": JOBS[:3], "until": 840.0}, ["a/w, a/x and a/y occupied"]),
    },
)
def test_incident_says_when_who_and_why(fields, facts):
    check_facts(incident_wording.describe_incident(make_incident(**fields), NOW), facts)


@table(
    "parts, causes",
    {
        "a quarter of the length": ([("a", 100, 0), ("b", 300, 90)], "b"),
        "more of the length": ([("a", 101, 0), ("b", 299, 90)], "ab"),
        "a quarter of the waiting": ([("a", 10, 25), ("b", 390, 75)], "b"),
        "more of the waiting": ([("a", 10, 26), ("b", 390, 74)], "ab"),
        "came back": ([("a", 60, 0), ("b", 280, 90), ("a", 60, 0)], "ab"),
        "unexplained first": ([(None, 390, 90), ("b", 10, 1)], "b"),
        "leading one came back": ([("b", 10, 1), ("a", 200, 1), ("b", 190, 90)], "ba"),
    },
)
def test_main_causes_have_more_than_a_quarter_of_the_length_or_the_waiting(parts, causes):
    phases, time = [], 600
    for name, seconds, waiting_seconds in parts:
        cause = {"a": SLOW, "b": CPU}.get(name)
        phases.append(phase(time, time + seconds, cause, reason=name or "", waiting_seconds=waiting_seconds))
        time += seconds
    incident = make_incident(until=time, phases=tuple(phases))
    assert incident_wording.describe_main_causes(incident).split("; then ") == list(causes)
    assert incident_wording.describe_main_causes(replace(incident, until=None)) == parts[-1][0]


def test_incident_without_a_cause_has_an_unproven_main_cause():
    assert "not proven" in incident_wording.describe_main_causes(make_incident(until=900, cause=None))


@table(
    "fields, facts",
    {
        "measured": ({"total_seconds": 7200.0}, ["was 61 s", "2 h"]),
        "from metrics": ({}, ["at least 61 s"]),
        "lower bound": ({"total_seconds": 7200.0, "is_lower_bound": True}, ["at least 61 s", "!2 h"]),
    },
)
def test_cost_has_the_sum_only_if_it_is_known(fields, facts):
    check_facts(incident_wording.describe_cost(make_incident(**fields)), facts)


@table(
    "fields, facts",
    {
        "from metrics": ({}, []),
        "three": ({"objects": JOBS[:3], "request_count": 3}, ["a/y", "!more", "!waiting"]),
        "four": ({"objects": JOBS, "request_count": 4}, ["a/y and 1 more", "!a/z"]),
        "waiting": ({"objects": JOBS, "request_count": 60, "waiting_count": 12}, ["57 more", "12 still"]),
        "with an outlook": ({"objects": JOBS, "request_count": 60, "waiting_count": 12, "outlook": SERVING}, ["!12"]),
    },
)
def test_three_late_objects_are_named_and_the_others_counted(fields, facts):
    check_facts(incident_wording.name_late_requests(make_incident(**fields)), facts)


def share(category, request_count, late_count):
    return CategoryShare(category=category, request_count=request_count, late_count=late_count)


STARTS = share(Category.START, 98, 0)


@table(
    "origin, ratio, categories, figures",
    {
        "metrics": (DelayOrigin.METRICS, 0.0809, (), [92]),
        "nearly always in time": (DelayOrigin.METRICS, 0.9999, (), [0.1]),
        "always in time": (DelayOrigin.METRICS, 1.0, (), []),
        "one category": (DelayOrigin.REQUESTS, 0.9499, (share(Category.START, 100, 6),), [94.9, 100, 24]),
        "all met": (DelayOrigin.REQUESTS, 1.0, (STARTS, share(Category.REPAIR, 2, 0)), [100, 100, 24]),
        "repairs missed": (DelayOrigin.REQUESTS, 0.99, (STARTS, share(Category.REPAIR, 2, 1)), [50, 2, 99]),
    },
)
def test_delay_gives_its_shares_rounded_down_and_then_the_objective(origin, ratio, categories, figures):
    delay = Delay(
        objective=Objective(),
        origin=origin,
        met_ratio=ratio,
        request_count=100,
        median_seconds=24.0,
        categories=categories,
    )
    assert list_figures(incident_wording.describe_delay(delay)) == [*figures, 95, 10, 0.1]


def test_unknown_count_reads_as_zero_and_unknown_median_and_no_allowance_are_left_out():
    delay = Delay(objective=Objective(seconds_per_pod=0), origin=DelayOrigin.REQUESTS, met_ratio=1.0)
    assert list_figures(incident_wording.describe_delay(delay)) == [100, 0, 95, 10]
