"""Which readings of an ongoing incident start an analysis."""

import pytest

from advisor.delay.measure import Measure
from advisor.delay.work import Waiting, Work
from advisor.model.finding import FindingCode
from advisor.model.harm import FAILED_JOB, HarmCount
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.signal import Window
from advisor.service.record.phase_watch import PhaseWatch

DELAY = Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=0.0)
QUEUE = IncidentPhase(since=0.0, until=0.0, cause=FindingCode.WORKERS_SATURATED)


def make_work(waiting_count=0, served_count=0, failure_count=0):
    return Work(waiting=(Waiting(waiting_count, 1.0),), served_count=served_count, failure_count=failure_count)


def make_measure(now, measure=lambda _: Work(), **changed):
    changed["measure_work"] = lambda window, _time: measure(window)
    return Measure(DELAY, now, (), lambda *_: 0.0, has_enough_data=True, **changed)


def list_analyses(*, kind=PhaseKind.QUEUE, cause=FindingCode.WORKERS_SATURATED, served=lambda _: 30, **after_300):
    """The times of the analyses in ten minutes of readings, with a change at 300 s."""
    watch, present, times = PhaseWatch(), IncidentPhase(since=0.0, until=0.0, kind=kind, cause=cause), []
    watch.add_analysis(15)
    for now in range(30, 600, 15):
        changed = after_300 if now >= 300 else {}
        work = make_work(50, served(now), failure_count=changed.get("failures_per_second", 0) * now)
        downtimes, started_at = [Window(240, now)] * changed.get("is_down", False), changed.get("started_at", 1.0)
        measure = make_measure(now, lambda _, work=work: work, downtimes=downtimes, started_at=started_at)
        watch.add_reading(measure, present, now)
        if watch.is_due(present, now):
            watch.add_analysis(now)
            times.append(now)
    return times


def test_steady_incident_needs_no_further_analysis_although_its_pace_swings():
    assert list_analyses(served=lambda now: 20 + now % 45 / 2) == []
    assert list_analyses(served=lambda now: now % 45 / 15) == []


def test_stopped_operator_is_analysed_at_the_next_reading_and_only_once():
    assert list_analyses(is_down=True) == [300]
    assert list_analyses(is_down=True, kind=PhaseKind.DOWN) == []


def test_failures_are_analysed_when_they_begin_and_when_they_have_a_reason():
    assert list_analyses(failures_per_second=1) == [300, 345]
    assert list_analyses(failures_per_second=1, kind=PhaseKind.FAILING_WRITES) == []


def test_new_process_is_analysed_immediately_when_its_queue_has_lasted_and_when_its_trial_is_over():
    assert list_analyses(started_at=290.0) == [300, 390, 450]


@pytest.mark.parametrize(("count", "times"), [(5, [360]), (90, [390])])
def test_other_pace_is_analysed_once_it_has_lasted(count, times):
    assert list_analyses(served=lambda now: 30 if now < 300 else count) == times


def test_open_cause_is_looked_for_whenever_the_data_has_doubled():
    assert list_analyses(cause=None) == [30, 60, 120, 240, 480]


def test_data_of_an_open_cause_counts_from_the_begin_of_its_phase():
    watch, present = PhaseWatch(), IncidentPhase(since=1000.0, until=1000.0)
    watch.add_analysis(1100.0)
    assert [watch.is_due(present, now) for now in (1199.0, 1200.0, 1201.0)] == [False, True, True]


def is_due_after(*readings):
    """Whether the last of some readings, each a time and a work, leaves a change to be judged."""
    watch = PhaseWatch()
    for now, work in readings:
        watch.add_analysis(now - 1.0)
        watch.add_reading(make_measure(now, lambda _, work=work: work), QUEUE, now)
    return watch.is_due(QUEUE, now + 100.0)


@pytest.mark.parametrize(
    ("before", "after", "is_change"),
    [(30, 60, False), (30, 61, True), (61, 30, True), (4, 12, True), (4, 11, False), (0, 4, True), (0, 3, False)],
)
def test_pace_has_changed_if_it_more_than_doubles_and_by_two_standard_deviations(before, after, is_change):
    assert is_due_after((100.0, make_work(50, before)), (115.0, make_work(50, after))) == is_change


def test_pace_says_nothing_while_no_request_waits():
    assert not is_due_after((100.0, make_work(0, 5)), (115.0, make_work(0, 90)))


def test_pace_is_that_of_the_last_minute():
    watch, ends = PhaseWatch(), range(1000, 1100)
    for now in (1100.0, 1140.0):
        measure = make_measure(now, lambda window: make_work(50, sum(window.start <= end < window.end for end in ends)))
        watch.add_reading(measure, QUEUE, now)
    assert [watch.is_due(QUEUE, now) for now in (1199.0, 1200.0)] == [False, True]


@pytest.mark.parametrize(
    ("counts", "pause_seconds", "is_new"),
    [((0, 1), 15, True), ((1, 2), 80, False), ((1, 2), 81, True), ((2, 2), 200, False), ((2, 1), 200, False)],
)
def test_failures_begin_anew_if_their_count_rises_after_a_calm_time(counts, pause_seconds, is_new):
    first, second = (make_work(failure_count=count) for count in counts)
    assert is_due_after((100.0, first), (100.0 + pause_seconds, second)) == is_new


@pytest.mark.parametrize(
    "changed", [{"downtimes": [Window(0.0, 100.0)]}, {"measure": lambda _: make_work(failure_count=1)}]
)
def test_change_at_the_first_reading_is_due_until_an_analysis_has_its_data(changed):
    watch = PhaseWatch()
    watch.add_reading(make_measure(100.0, **changed), QUEUE, 100.0)
    watch.add_analysis(99.0)
    assert watch.is_due(QUEUE, 101.0)
    watch.add_analysis(200.0)
    assert not watch.is_due(QUEUE, 201.0)


@pytest.mark.parametrize(
    ("trend", "times"),
    [
        (BacklogTrend.GROWS, [120, 240, 360]),
        (BacklogTrend.STEADY, [120, 240, 360]),
        (BacklogTrend.DRAINS, [120]),
        (BacklogTrend.STOPPED, []),
    ],
)
def test_backlog_is_sized_every_two_minutes_until_it_drains(trend, times):
    watch, analysed = PhaseWatch(), []
    watch.add_analysis(0)
    for now in range(15, 400, 15):
        outlook = Outlook(time=now, trend=trend, waiting_count=50, served_per_minute=1.0, arriving_per_minute=1.0)
        watch.follow_outlook(outlook, now)
        if watch.is_due(QUEUE, now):
            watch.add_analysis(now)
            analysed.append(now)
    assert analysed == times


@pytest.mark.parametrize(
    ("is_calm", "is_recovering", "times"), [(True, False, [0, 60]), (True, True, []), (False, True, [0, 30, 60])]
)
def test_recovery_is_looked_for_once_a_minute_and_its_end_immediately(is_calm, is_recovering, times):
    watch, analysed = PhaseWatch(), []
    for now in (0, 30, 60):
        watch.follow_recovery(now, is_calm=is_calm, is_recovering=is_recovering)
        if watch.is_due(QUEUE, now):
            watch.add_analysis(now)
            analysed.append(now)
    assert analysed == times


def test_first_failed_job_and_each_doubling_start_an_analysis():
    watch = PhaseWatch()
    analysed_counts = []
    for now, count in enumerate((1, 1, 3, 5, 6, 11)):
        watch.follow_harms([HarmCount(kind=FAILED_JOB, count=count)], now)
        if watch.is_due(QUEUE, now):
            watch.add_analysis(now)
            analysed_counts.append(count)
    assert analysed_counts == [1, 3, 6]
