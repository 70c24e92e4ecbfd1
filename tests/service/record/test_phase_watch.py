"""Which readings of an ongoing incident start an analysis."""

import pytest

from advisor.delay.flow import Flow
from advisor.delay.measure import Measure
from advisor.model.finding import FindingCode
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.signal import Window
from advisor.service.record.phase_watch import PhaseWatch

DELAY = Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=0.0)


def list_analyses(*, kind=PhaseKind.QUEUE, cause=FindingCode.WORKERS_SATURATED, served=lambda _: 30, **after_300):
    """The times of the analyses in ten minutes of readings, with a change at 300 s."""
    watch, present, times = PhaseWatch(), IncidentPhase(since=0.0, until=0.0, kind=kind, cause=cause), []
    watch.add_analysis(15)
    for now in range(30, 600, 15):
        changed = after_300 if now >= 300 else {}
        flow = Flow(50, served(now), failure_count=changed.get("failures_per_second", 0) * now)
        measure = Measure(
            DELAY,
            now,
            (),
            lambda *_: 0.0,
            has_enough_data=True,
            downtimes=[Window(240, now)] * changed.get("is_down", False),
            count_flow=lambda _, flow=flow: flow,
            started_at=changed.get("started_at", 1.0),
        )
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


def test_new_process_is_analysed_immediately_and_when_its_queue_has_lasted():
    assert list_analyses(started_at=290.0) == [300, 390]


@pytest.mark.parametrize(("count", "times"), [(5, [360]), (90, [390])])
def test_other_pace_is_analysed_once_it_has_lasted(count, times):
    assert list_analyses(served=lambda now: 30 if now < 300 else count) == times


def test_open_cause_is_looked_for_whenever_the_data_has_doubled():
    assert list_analyses(cause=None) == [30, 60, 120, 240, 480]
