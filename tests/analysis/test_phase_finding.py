"""The phases that an analysis finds in metrics."""

from itertools import accumulate

import pytest
from msgspec.structs import replace

from advisor import Options
from advisor.analysis.diagnosing import diagnose_input
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.inputs.rollouts import NO_HISTORY, SettingsHistory, start_at_last_rollout
from advisor.analysis.pipeline import make_report
from advisor.diagnosis.known_incidents import KnownIncident
from advisor.model.inputs.source_data import Setup
from advisor.model.phase import IncidentPhase
from advisor.model.reason import ReasonKind
from advisor.model.report import SourceInfo
from advisor.report.summary import make_summary
from tests.diagnosis.built_phases import BUSY
from tests.diagnosis.incident_cases import stated
from tests.signals.builders import observations, series
from tests.signals.scraped_queues import TIMES, drop, during, failed_scrapes, queue, writes
from tests.support import UNSIMULATED

LAST = len(TIMES) - 1
BACKLOG = queue("raycluster", depth=during(5, LAST, 60))


def load(found, *, until=LAST, reasons=()):
    """The samples up to a scrape."""
    cut = [
        series(one.name, one.labels, samples)
        for one in found
        if (samples := {time: value for time, value in zip(one.times, one.values, strict=True) if time <= TIMES[until]})
    ]
    observed = observations(cut, setup=Setup(end=TIMES[until]))
    info = SourceInfo(kind="recording", samples=1, log_lines=0, object_changes=0, window=observed.whole())
    return LoadedInput("operator", observed, (), info, reasons=reasons)


def follow(found, *, until=LAST, known=None, reasons=()):
    """The incident in the samples up to a scrape."""
    loaded = load(found, until=until, reasons=reasons)
    (incident,) = diagnose_input(loaded, Options()).incidents
    if known is not None:
        recorded = KnownIncident(incident.with_phases(known.phases))
        (incident,) = diagnose_input(loaded, Options(), [recorded]).incidents
    return incident


def list_kinds(incident):
    return [phase.kind.value for phase in incident.phases]


def test_backlog_with_one_cause_is_one_phase():
    assert list_kinds(follow(BACKLOG)) == ["queue"]


def test_downtime_in_a_backlog_is_the_present_until_the_operator_has_served_for_a_while():
    found = (*drop(BACKLOG, 20, 28), failed_scrapes(20, 28))
    down, back, later = (follow(found, until=until) for until in (25, 30, LAST))
    assert (list_kinds(down), down.cause) == (["queue", "down"], "operator-fails")
    assert list_kinds(back) == ["queue", "down"]
    assert list_kinds(later) == ["queue", "down", "queue"]
    assert later.phases[1].since == pytest.approx(TIMES[20], abs=30)


def test_pause_of_a_restart_is_no_phase():
    assert list_kinds(follow((*drop(BACKLOG, 20, 21), failed_scrapes(20, 21)))) == ["queue"]


def test_analysis_after_analysis_finds_the_phases_and_the_waiting_of_a_single_one():
    found, incident = (*drop(BACKLOG, 20, 28), failed_scrapes(20, 28)), None
    for until in (12, 19, 24, 31, 35, LAST):
        incident = follow(found, until=until, known=incident)
    single = follow(found)
    assert [phase.since for phase in incident.phases] == [phase.since for phase in single.phases]
    assert incident.phases[-1].waiting_seconds == pytest.approx(single.phases[-1].waiting_seconds, rel=0.3)


def roll_out(backlog):
    """Add a start with more workers at 590 s."""
    workers = "controller_runtime_max_concurrent_reconciles"
    return [
        *(one for one in backlog if one.name != workers),
        series(workers, {"controller": "raycluster"}, dict(zip(TIMES, during(20, LAST, 4, usual=1), strict=True))),
        series("process_start_time_seconds", {}, {time: 590.0 if time > 590 else -999.0 for time in TIMES}),
    ]


def test_rollout_begins_a_phase_that_is_not_judged_by_the_time_before_it():
    incident = follow(roll_out(BACKLOG), until=21)
    assert [(phase.is_rollout, phase.since) for phase in incident.phases[1:]] == [(True, 590)]
    assert incident.leading_phase.is_new_rollout


def test_rollout_after_the_last_late_request_is_a_phase_only_until_the_incident_ends():
    found = roll_out(queue("raycluster", depth=during(5, 18, 60)))
    advised = follow(found, until=18)
    advised = advised.with_phases([replace(advised.leading_phase, cause=BUSY, next_step="Set 4.")])
    calm = follow(found, until=20, known=advised)
    assert calm.until is None
    assert [(phase.next_step, phase.until, phase.is_rollout) for phase in calm.phases] == [
        ("Set 4.", 590, False),
        ("", 590, True),
    ]
    assert follow(found, until=20, known=calm).phases == calm.phases

    over = follow(found, until=26, known=calm)
    assert (over.since, over.until, over.cause) == (advised.since, calm.last_late, advised.cause)
    assert [(phase.next_step, phase.until) for phase in over.phases] == [("Set 4.", over.until)]


FAILING = (writes("POST", "500", during(18, 20, 50)), writes("POST", "201", during(18, LAST, 0, usual=5)))


def test_failures_before_a_downtime_begin_no_phase_after_it():
    drained, renewals = queue("raycluster", depth=during(5, 17, 60)), writes("PUT", "200", [15] * len(TIMES))
    found = (*drop((*drained, *FAILING, renewals), 23, 30), failed_scrapes(23, 30))
    assert list_kinds(follow(found, until=33)) == ["queue", "failing-writes", "down"]


@pytest.mark.parametrize(("renewals", "cause"), [(0, "not-leader"), (15, "operator-fails")])
def test_exit_after_updates_that_all_failed_is_a_lost_lease(renewals, cause):
    updates = (writes("PUT", "500", during(20, 20, 5)), writes("PUT", "200", during(20, 20, renewals, usual=15)))
    assert follow((*drop((*BACKLOG, *FAILING, *updates), 21, LAST), failed_scrapes(21, LAST))).cause == cause


@pytest.mark.parametrize(("failures", "has_lost"), [(15, True), (0, False)])
def test_process_that_cannot_get_the_lease_is_down_but_a_standby_is_not(failures, has_lost):
    leads = series("leader_election_master_status", {"name": "ray-operator-leader"}, {t: t < 600 for t in TIMES})
    totals = dict(zip(TIMES, accumulate(during(20, LAST, failures)), strict=True))
    asks = series("rest_client_requests_total", {"code": "500", "method": "GET"}, totals)
    incident = follow((*drop(BACKLOG, 20, LAST), *FAILING, leads, asks))
    assert (incident.cause == "not-leader" and incident.phases[-1].kind == "down") is has_lost


@pytest.mark.parametrize(
    ("failing_until", "object_count", "kinds"),
    [
        pytest.param(25, 50, ["queue", "failing-writes", "queue"], id="the objects queue, and their writes pass"),
        pytest.param(LAST, 50, ["queue", "failing-writes"], id="writes still fail"),
        pytest.param(25, 500, ["queue", "failing-writes"], id="most objects are in back-off"),
    ],
)
def test_failure_that_queued_objects_still_state_is_over_when_writes_pass(failing_until, object_count, kinds):
    creations = (writes("POST", "500", during(18, failing_until, 50)), writes("POST", "201", [40] * len(TIMES)))
    reason = stated(ReasonKind.WEBHOOK_UNREACHABLE, since=TIMES[18], object_count=object_count)
    assert list_kinds(follow((*BACKLOG, *creations), reasons=(reason,))) == kinds


@pytest.mark.parametrize("late_until", [19, 20, LAST], ids=["ends before", "ends with the rollout", "goes on"])
def test_phases_before_a_rollout_are_found_although_no_analysis_ran_before_it(late_until):
    backlog = queue("raycluster", depth=during(2, late_until, 60))
    whole = load(roll_out((*drop(backlog, 10, 15), failed_scrapes(10, 15))))
    (single,) = diagnose_input(whole, Options()).incidents
    recorded = KnownIncident(single.with_phases([IncidentPhase(since=single.since, until=single.since)]))
    recent = start_at_last_rollout(whole, NO_HISTORY, min_scrapes=5)
    assert recent.info.window.start >= 590
    (incident,) = diagnose_input(recent, Options(), [recorded]).incidents
    assert list_kinds(incident)[:2] == ["queue", "down"]
    assert incident.phases[1].cause == "operator-fails"


def resize(limit_cores, *, used_cores=0.2):
    """A CPU limit that changes from 0.5 cores at the last scrape before the operator stops answering."""
    limits = dict(zip(TIMES, during(19, LAST, limit_cores, usual=0.5), strict=True))
    return (
        series("kube_pod_container_resource_limits", {"container": "kuberay-operator", "resource": "cpu"}, limits),
        series("process_cpu_seconds_total", {}, {time: used_cores * time for time in TIMES[:20]}),
    )


def throttle(periods_per_scrape):
    totals = dict(zip(TIMES, accumulate(during(20, LAST, periods_per_scrape)), strict=True))
    return series("container_cpu_cfs_throttled_periods_total", {"container": "kuberay-operator"}, totals)


SILENT = (*drop(BACKLOG, 20, LAST), failed_scrapes(20, LAST))


@pytest.mark.parametrize(
    ("evidence", "cause"),
    [
        pytest.param((throttle(300),), "cpu-limited", id="it is throttled all the time"),
        pytest.param(resize(0.015), "cpu-limited", id="its limit was cut far below its use"),
        pytest.param(resize(0.3), "operator-fails", id="its new limit is above its use"),
        pytest.param((*resize(0.015), throttle(0)), "operator-fails", id="the kubelet shows that it does not run"),
    ],
)
def test_operator_that_does_not_answer_may_be_starved_of_cpu(evidence, cause):
    assert follow((*SILENT, *evidence), until=26).cause == cause


@pytest.mark.parametrize(("limit_cores", "is_blamed"), [(0.015, True), (0.3, False)])
def test_change_with_which_the_present_phase_began_leads_the_report(limit_cores, is_blamed):
    summary = make_summary(make_report(load((*SILENT, *resize(limit_cores)), until=26), UNSIMULATED))
    assert summary.headline.startswith("The CPU limit changed from 0.5 cores to ") is is_blamed
    assert ("during this incident" in summary.headline) is is_blamed
    assert summary.next_step.startswith("Go back") is is_blamed


def test_restart_after_a_resize_is_no_rollout():
    starts = series("process_start_time_seconds", {}, {time: 800.0 if time > 800 else -999.0 for time in TIMES})
    history = SettingsHistory({"cpu_cores": 0.015}, changed_at=TIMES[20])
    recent = start_at_last_rollout(load((*BACKLOG, *resize(0.015), starts)), history, min_scrapes=5)
    assert not recent.observed.rollouts
