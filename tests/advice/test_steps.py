"""Steps: how far they go, and what their results teach."""

import dataclasses

import msgspec
import pytest
from msgspec.structs import replace

from advisor import Options, RecordingSource, analyse
from advisor.advice.action import decide_action
from advisor.advice.decision import advise
from advisor.analysis import load_source
from advisor.analysis.standing import hardest
from advisor.analysis.standing.bursts import Bursts
from advisor.analysis.standing.sightings import Sighting
from advisor.model.action import Situation
from advisor.model.advice import DAY_SECONDS, HardLoad, LoadKind, Occurrence, Status, Writes
from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.inputs.policy import Policy
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window
from advisor.report.summary.delay_curve import draw_delay_curve
from advisor.report.summary.recommendation_wording import describe_status
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED
from tests.advice.diagnosed_loads import burst, choose_for, load_of
from tests.advice.server_rows import tabulate_bursts
from tests.diagnosis.advising import make_inputs, make_previous
from tests.diagnosis.builders import loaded_client, saturated, settings
from tests.recorded_reports import report_on
from tests.support import SHARED

STEPS = SHARED / "field" / "steps"
EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


def occur(workers, seconds, day=0.0, **writes):
    return Occurrence(
        since=day * DAY_SECONDS,
        until=day * DAY_SECONDS + 100.0,
        settings={"concurrency": workers},
        is_late=True,
        delay_seconds=40.0,
        writes=Writes(parallel=workers, seconds=seconds, count=800, **writes),
    )


def keep(*occurrences, has_failed=()):
    loads = (HardLoad(kind=LoadKind.RAYCLUSTERS, size=800, occurrences=(seen,)) for seen in occurrences)
    sightings = (Sighting(load, None, has_failed=load.worst in has_failed) for load in loads)
    (pick,) = hardest.pick_hardest((), sightings, tabulate_bursts(*occurrences))
    return hardest.KeptLoad(load=pick.load, modelled=pick.modelled, model=None)


def test_burst_that_metrics_leave_in_doubt_is_not_said_to_suffice():
    inputs = make_inputs([burst()], policy=Policy(max_workers=1.0, first_step_workers=1.0, largest_step=1.0))
    (kept,) = inputs.loads
    doubtful = replace(kept, load=replace(kept.load, occurrences=(replace(kept.modelled, is_doubtful=True),)))
    assert advise(inputs).recommendation.status is Status.SUFFICES
    standing = advise(dataclasses.replace(inputs, loads=[doubtful])).recommendation
    assert (standing.status, standing.meets_objective) == (Status.UNKNOWN, None)
    assert "watcher" in describe_status(standing)


def test_failing_burst_counts_if_it_is_an_overload_but_not_if_it_is_an_outage():
    overload, outage = occur(32, 2.0, 1, failed_count=12), occur(32, 0.01, 1, failed_count=3000)
    assert keep(occur(1, 0.25), overload, has_failed=[overload]).load.count == 2
    assert keep(occur(1, 0.25), outage, has_failed=[outage]).load.count == 1


@pytest.mark.parametrize(("seconds", "workers"), [(0.02, 10), (0.3, 6), (0.45, 4), (3.0, 2)])
def test_slower_writes_get_a_smaller_first_step_only_if_their_time_is_bounded(seconds, workers):
    few = {"requests_per_second": 1.0, "write_requests_per_second": 1.0, "post_requests_per_second": 0.5}
    busy = saturated(queue_wait_seconds_mean=600.0, oldest_wait_seconds_peak=900.0)
    load = load_of(busy, loaded_client(**few, write_api_seconds_mean=seconds))
    assert choose_for([load], policy=Policy(max_write_seconds=1.0)).advice.concurrency.value == workers
    assert choose_for([load]).advice.concurrency.value == 10


def test_applied_step_is_followed_by_no_other_until_the_load_has_come_again():
    load, now = load_of(saturated(oldest_wait_seconds_peak=600.0), loaded_client()), settings(concurrency=4.0)
    applied = make_previous(concurrency=4.0)
    assert choose_for([load], now).advice.changes_settings
    assert not choose_for([load], now, applied).advice.changes_settings


@pytest.mark.long
def test_forecast_beyond_the_measured_range_names_its_condition_and_promises_nothing():
    report = report_on(EXAMPLE)
    standing = report.recommendation
    assert standing.needed == {"concurrency": 10, "cpu_cores": 1.0}
    assert (standing.meets_objective, standing.headroom) == (None, None)
    assert {prediction.condition for prediction in report.predictions} == {standing.condition}
    assert "27.1 ms" in describe_status(standing)
    assert "27 worker-seconds" in report.advice.arithmetic
    assert [point.is_unproven for point in standing.curve.points] == [False, True, True, True]
    assert "line first unproven" in draw_delay_curve(standing.curve, "", is_from_metrics=False)


@pytest.mark.long
def test_load_in_time_is_offered_only_a_small_step():
    standing = analyse(RecordingSource(EXAMPLE), Options(objective=Objective(delay_seconds=60.0))).recommendation
    assert (standing.needed, standing.advice.concurrency.value) == ({}, 4)


@pytest.mark.long
def test_real_overload_of_a_webhook_leads_back_without_a_forecast():
    report = report_on(STEPS / "late-again-after-the-advice")
    standing = msgspec.json.decode(msgspec.json.encode(report.recommendation), type=type(report.recommendation))
    assert (standing.status, standing.needed, standing.meets_objective) == (Status.CHANGE, {"concurrency": 16}, False)
    assert standing.loads[0].capacity.after.failed_count == 12
    assert standing.loads[0].then_seconds == pytest.approx(27.0, rel=0.2)
    assert [seen.value for seen in standing.curve.measured] == [1, 32]
    assert report.predictions == ()


@pytest.mark.long
def test_real_timeouts_at_the_peaks_of_a_stream_lead_back_although_nothing_waits_for_a_worker():
    """The webhook judged two Pods at a time in 1.2 s, so its timeout of 3 s allows four."""
    report = analyse(RecordingSource(ROOT / "tests" / "data" / "timeouts-at-peaks"), UNSIMULATED)
    assert report.reasons[0].kind is ReasonKind.WEBHOOK_UNREACHABLE
    assert report.advice.concurrency.current == 10
    assert (report.advice.concurrency.value, report.recommendation.capacity.workers) == (5, 3)
    assert decide_action(report).situation is Situation.OVERLOADS_SERVER


@pytest.mark.long
def test_hundreds_of_running_jobs_get_the_workers_for_their_polls():
    """Eight workers fixed this load on the real operator, and its delay was then 0.9 s.

    Most of the controller's time went into API requests, so the workers are rounded up to a first step.
    """
    report = report_on(ROOT / "tests" / "data" / "polling-14-minutes")
    assert report.advice.concurrency.value == 10
    assert "running RayJobs" in report.advice.arithmetic
    assert report.recommendation.loads[0].then_seconds == pytest.approx(0.9, abs=1.0)


def test_backlog_that_fills_the_data_is_a_burst_if_its_requests_came_together():
    bursts = Bursts(load_source(RecordingSource(ROOT / "tests" / "data" / "polling-14-minutes")).observed)
    window = Window(1798513700.0, 1798514200.0)

    def arrive(pause_seconds):
        turns = ((window.start + number * pause_seconds, window.end) for number in range(100))
        return [Request(kind=RequestKind.RAYJOB, subject="RayJob a/b", turns=(turn,)) for turn in turns]

    assert bursts.count_creations(window, arrive(5.0)) == 0.0
    assert bursts.count_creations(window, arrive(0.5)) == bursts.creations.count(window) > 0.0
