"""How a backlog is going, and when it will be gone."""

import dataclasses

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.delay.measure import measure_requests
from advisor.delay.outlook import make_outlook
from advisor.model.incident import Category, Objective, Request, RequestKind
from advisor.model.phase import BacklogTrend, IncidentPhase, PhaseKind
from advisor.model.signal import Window
from advisor.report.summary.phase_wording import describe_outlook


def serve(arrivals, ends, now):
    """The measure of a queue that serves its requests in order; those without an end still wait."""
    ends = [end for end in ends if end <= now]
    requests = [
        Request(
            kind=RequestKind.RAYJOB,
            subject=f"RayJob team/{number}",
            turns=((since, ends[number]),) if number < len(ends) else (),
            waiting_since=None if number < len(ends) else since,
        )
        for number, since in enumerate(sorted(arrivals))
        if since <= now
    ]
    return measure_requests(requests, 0.0, now, Objective())


def pace(per_minute, since=0.0, until=3600.0):
    return [since + 60.0 * step / per_minute for step in range(1, int((until - since) * per_minute / 60.0) + 1)]


def begin(since=0.0, **values):
    return IncidentPhase(since=since, until=since, **values)


def test_backlog_clears_at_the_difference_of_its_rates():
    outlook = make_outlook(serve([0.0] * 455 + pace(16), pace(45), 300.0), [begin()])
    assert describe_outlook(outlook) == (
        "310 requests wait; 45 a minute are served and 16 arrive, so it clears in about 11 minutes."
    )


def test_outlook_from_metrics_gives_its_rate_but_promises_no_end():
    outlook = make_outlook(serve([0.0] * 455 + pace(16), pace(45), 300.0), [begin()])
    text = describe_outlook(msgspec.structs.replace(outlook, counts_requests=False))
    assert text == "310 objects wait; that is 29 fewer each minute, so the backlog shrinks."


def measure_error_ratio(backlog, served, arriving, now):
    """Return the estimated time until a burst at time 0 is gone, divided by the true time; None without an estimate."""
    outlook = make_outlook(serve([0.0] * backlog + pace(arriving or 0.001), pace(served), now), [begin()])
    true_seconds = 60.0 * backlog / (served - arriving) - now
    return None if outlook.clears_at is None else (outlook.clears_at - now) / true_seconds


@given(st.integers(200, 2000), st.integers(20, 60), st.integers(0, 10), st.floats(121.0, 180.0))
@pytest.mark.long
def test_estimate_of_a_steady_drain_is_close_to_its_end(backlog, served, arriving, now):
    assert measure_error_ratio(backlog, served, arriving, now) == pytest.approx(1.0, rel=0.1)


@given(st.integers(200, 2000), st.integers(20, 60), st.integers(0, 10), st.floats(60.0, 121.0))
@pytest.mark.long
def test_estimate_errs_on_the_late_side_while_the_burst_still_counts_as_a_few_arrivals(backlog, served, arriving, now):
    ratio = measure_error_ratio(backlog, served, arriving, now)
    if arriving <= served / 4:
        assert 0.9 <= ratio <= 1.35
    else:
        assert ratio is None or 0.9 <= ratio <= 1.75


@pytest.mark.parametrize(("arriving", "trend"), [(30, BacklogTrend.GROWS), (11, BacklogTrend.STEADY)])
def test_no_time_is_given_unless_clearly_more_are_served_than_arrive(arriving, trend):
    outlook = make_outlook(serve([0.0] * 50 + pace(arriving), pace(12), 300.0), [begin()])
    assert (outlook.trend, outlook.clears_at) == (trend, None)


@pytest.mark.parametrize("kind", [PhaseKind.FAILING_WRITES, PhaseKind.BACK_OFF])
def test_retries_have_no_estimate_however_many_succeed(kind):
    outlook = make_outlook(serve([0.0] * 200, pace(30), 120.0), [begin(kind=kind)])
    assert (outlook.trend, outlook.clears_at) == (BacklogTrend.AWAITS_RETRIES, None)


@pytest.mark.parametrize(
    ("downtime", "is_stopped"), [(Window(100, 200), True), (Window(170, 200), False), (Window(0, 100), False)]
)
def test_present_downtime_stops_the_backlog_but_a_restart_does_not(downtime, is_stopped):
    measure = dataclasses.replace(serve([0.0] * 200, pace(30), 200.0), downtimes=[downtime])
    assert (make_outlook(measure, [begin()]).trend is BacklogTrend.STOPPED) is is_stopped


def test_time_in_which_the_operator_was_down_does_not_count_for_its_rate():
    down = [begin(kind=PhaseKind.DOWN)]
    assert make_outlook(serve([0.0] * 200, pace(30, 240.0), 240.0), down).trend is BacklogTrend.STOPPED
    assert make_outlook(serve([0.0] * 200, pace(30, 240.0), 330.0), down).served_per_minute == pytest.approx(30, abs=4)


def test_rate_after_a_rollout_stands_beside_the_one_before_for_a_while():
    ends, phases = pace(10, until=300.0) + pace(40, 300.0), [begin(), begin(300.0, is_rollout=True)]
    soon, later = (make_outlook(serve([0.0] * 900, ends, now), phases) for now in (420.0, 1000.0))
    assert (soon.served_before_per_minute, soon.served_per_minute) == (10, 40)
    assert later.served_before_per_minute is None


def test_quick_clean_ups_beside_a_backlog_of_starts_bring_its_end_no_nearer():
    starts = [Request(kind=RequestKind.RAYJOB, subject=f"RayJob a/{n}", waiting_since=0.0) for n in range(20)]
    cleanup = {"kind": RequestKind.DELETION, "category": Category.CLEANUP}
    quick = [Request(subject=f"RayJob b/{time}", turns=((time - 1, time),), **cleanup) for time in pace(60, until=99)]
    outlook = make_outlook(measure_requests(starts + quick, 0.0, 100.0, Objective()), [begin()])
    assert (outlook.waiting_count, outlook.clears_at) == (20, None)
    assert outlook.served_per_minute < 5


def test_there_is_no_outlook_without_a_backlog_or_in_the_first_seconds():
    assert make_outlook(serve([0.0] * 20, pace(30), 100.0), [begin()]) is None
    assert make_outlook(serve([0.0] * 200, pace(30), 100.0), [begin(), begin(80.0, is_rollout=True)]) is None
