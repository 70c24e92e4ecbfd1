"""The times in which a late request says nothing about the settings."""

from advisor.analysis.standing.outages import cut_request, find_inherited, find_outages, mark_delays
from advisor.diagnosis.engine import Diagnosis
from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Window
from tests.analysis.report_examples import make_load
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import (
    make_diagnosis,
    make_hard,
    make_occurrence,
    make_request,
    make_run,
    make_scene,
)
from tests.diagnosis.builders import a_finding


@table(
    "place, code, severity, is_outage",
    {
        "limit long before": (0, FindingCode.CPU_LIMITED, Severity.WARNING, True),
        "limit just before": (1, FindingCode.CPU_LIMITED, Severity.WARNING, False),
        "limit during": (2, FindingCode.MEMORY_LIMITED, Severity.CRITICAL, False),
        "mere information": (2, FindingCode.MEMORY_LIMITED, Severity.INFO, True),
        "other finding": (2, FindingCode.OPERATOR_FAILS, Severity.CRITICAL, True),
    },
)
def test_downtime_is_an_outage_unless_a_limit_may_have_caused_it(place, code, severity, is_outage):
    episodes = [make_diagnosis(0, 10), make_diagnosis(10, 20), make_diagnosis(20, 30, is_outage=True)]
    episodes[place] = Diagnosis(episodes[place].case, (a_finding(code, severity),))
    loaded, diagnosed, _ = make_scene(episodes=episodes, outages=[(2000, 2100)])
    assert find_outages(loaded.observed, diagnosed) == [Window(2000, 2100)] + [Window(20, 30)] * is_outage


def test_downtime_at_the_begin_of_the_data_is_an_outage():
    loaded, diagnosed, _ = make_scene(episodes=[make_diagnosis(0, 10, is_outage=True)])
    assert find_outages(loaded.observed, diagnosed) == [Window(0, 10)]


def test_backlog_is_inherited_by_changes_after_its_first_minute_and_before_its_end():
    inherited = find_inherited([make_run(100, 400)], [50, 160, 161, 399, 400, 401])
    assert inherited == [Window(161, 400), Window(399, 400)]


@table(
    "time, turns",
    {
        "before the first wait": (5, None),
        "as it begins": (10, None),
        "within it": (15, ((10, 15),)),
        "within the present wait": (50, ((10, 20), (30, 50))),
    },
)
def test_cut_request_has_only_the_waits_up_to_that_time(time, turns):
    cut = cut_request(make_request(10, 10, waiting_since=30), time)
    assert (cut and cut.list_turns(99)) == turns


@table(
    "delay_seconds, outages, inherited, is_disturbed",
    {
        "outage ended before": (30, [(0, 90)], [], False),
        "outage ends at the first arrival": (30, [(0, 100)], [], False),
        "outage ends after it": (30, [(0, 101)], [], True),
        "outage begins in the last wait": (30, [(149, 200)], [], True),
        "outage begins as that ends": (30, [(150, 200)], [], False),
        "outage later": (30, [(151, 200)], [], False),
        "in time": (5, [(0, 200)], [(0, 200)], False),
        "arrives in an inherited backlog": (30, [], [(90, 105)], True),
        "arrives before it": (30, [], [(101, 200)], False),
    },
)
def test_late_delay_from_100_to_120_is_disturbed_by_what_it_met(delay_seconds, outages, inherited, is_disturbed):
    windows = ([Window(*bounds) for bounds in times] for times in (outages, inherited))
    (marked,) = mark_delays([make_load(delay_seconds, since=100, seconds=20)], *windows, [])
    assert marked.is_disturbed is is_disturbed


@table("is_disturbed", {"disturbed": True, "a trial": False})
def test_delay_is_disturbed_like_the_occurrence_of_its_time(is_disturbed):
    load = make_hard(make_occurrence(90, 110, is_disturbed=is_disturbed))
    assert mark_delays([make_load(30, since=100)], [], [], [load])[0].is_disturbed is is_disturbed
