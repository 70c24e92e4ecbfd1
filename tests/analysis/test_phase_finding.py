"""The phases that an analysis finds in metrics."""

import dataclasses
from itertools import accumulate

import pytest
from msgspec.structs import replace

from advisor import Options
from advisor.analysis.diagnosing import diagnose_input
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.inputs.rollouts import NO_HISTORY, SettingsHistory, start_at_last_rollout
from advisor.analysis.phase_finding import PhaseFinder
from advisor.analysis.pipeline import make_report
from advisor.delay.measure import LateWait
from advisor.diagnosis.known_incidents import KnownIncident
from advisor.model.formatting import format_instant
from advisor.model.inputs.change import ChangedSetting
from advisor.model.inputs.source_data import Setup
from advisor.model.phase import IncidentPhase
from advisor.model.reason import ReasonKind
from advisor.model.report import SourceInfo
from advisor.model.signal import Window
from advisor.report.summary import make_summary
from fakes.reports import UNSIMULATED
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import BUSY_WORKERS, WHOLE, make_case, make_measure, make_observed, make_run
from tests.diagnosis.built_phases import BUSY, FAILS, SLOW, phase
from tests.diagnosis.incident_cases import stated
from tests.signals.builders import observations, series
from tests.signals.scraped_queues import TIMES, drop, during, failed_scrapes, queue, writes

LAST = len(TIMES) - 1
MAX_WORKERS = "controller_runtime_max_concurrent_reconciles"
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


@pytest.mark.long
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
    assert [phase.rollout for phase in incident.phases] == [None, 590]


def follow_pause(*, workers=4, late_until=640, known=None):
    """The incident of a start at 590 s, after which each request waits 24 s. One worker ran before."""
    limit = "controller_runtime_max_concurrent_reconciles"
    found = [one for one in roll_out(queue("raycluster", depth=during(20, 21, 5))) if one.name != limit]
    found.append(
        series(limit, {"controller": "raycluster"}, dict(zip(TIMES, during(20, LAST, workers, usual=1), strict=True)))
    )
    loaded = load(found)
    waits = [LateWait(since, since + 24, 24, 10, is_waiting=False) for since in range(588, late_until, 2)]
    diagnosed = diagnose_input(loaded, Options())
    measure = dataclasses.replace(diagnosed.measure, late=waits, now=late_until + 30)
    finder = PhaseFinder(
        loaded.observed, loaded.info.window, measure, (), lambda episode: diagnosed.diagnose(episode.window).case, 4
    )
    return finder.add_phases(measure.make_incident(waits).with_phases(known.phases if known else ()))


def test_pause_of_a_rollout_is_the_cause_of_its_waits_until_they_go_on():
    paused = follow_pause()
    assert [(phase.is_handover, phase.rollout) for phase in paused.phases] == [(True, 590)]
    assert [phase.is_handover for phase in follow_pause(late_until=900, known=paused).phases] == [True, False]


def test_restart_with_the_same_settings_is_no_handover():
    assert not follow_pause(workers=1).leading_phase.is_handover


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


@pytest.mark.parametrize("is_recorded", [True, False])
@pytest.mark.parametrize("rollout_index", [0, 15], ids=["the data begins with the rollout", "it shows the rollout"])
def test_crash_soon_after_a_change_is_no_rollout(rollout_index, is_recorded):
    rolled_out_at, crashed_at = TIMES[rollout_index] - 1.0, TIMES[20] - 1.0
    starts = {time: max(start for start in (-9999.0, rolled_out_at, crashed_at) if start < time) for time in TIMES}
    workers = {time: 10.0 if time > rolled_out_at else 1.0 for time in TIMES}
    samples = (
        *(one for one in BACKLOG if one.name != MAX_WORKERS),
        series(MAX_WORKERS, {"controller": "raycluster"}, workers),
        series("process_start_time_seconds", {}, starts),
    )
    history = SettingsHistory({"concurrency": 1.0})
    if is_recorded:
        history = SettingsHistory({"concurrency": 10.0}, TIMES[21], changed=[ChangedSetting("concurrency", 1.0, 10.0)])
    recent = start_at_last_rollout(load(samples, until=22), history, min_scrapes=5)
    assert set(recent.observed.all_rollouts) - {rolled_out_at} == set()
    assert recent.info.window.start == TIMES[rollout_index]


# The tests below have samples from second 1,000 to second 4,000, and the figures of busy workers at any time.


def add_phases(incident, *, has_episodes=True, reasons=(), late=(), downtimes=(), **samples):
    """Return the phases of an incident, and the episodes for which figures were needed."""
    episodes = []

    def make_busy_case(episode):
        episodes.append(episode)
        return make_case(episode, BUSY_WORKERS)

    measure = make_measure(late=late, downtimes=downtimes)
    finder = PhaseFinder(make_observed(**samples), WHOLE, measure, reasons, make_busy_case, 4, has_episodes)
    return finder.add_phases(incident).phases, episodes


def list_bounds(incident, **given):
    """Return the bounds of the consecutive parts in which an incident is diagnosed."""
    _, episodes = add_phases(incident, has_episodes=False, **given)
    first, *others = (episode.window for episode in episodes if episode.window.end > incident.since)
    bounds = [first.start, first.end]
    for window in others:
        if window.start == bounds[-1]:
            bounds.append(window.end)
    return bounds


def list_rollouts(incident, **given):
    return [one.since for one in add_phases(incident, **given)[0] if one.is_rollout]


def make_ongoing(*phases, last_late=3000):
    return make_run(2000, last_late, is_over=False, phases=phases)


@table(
    "start, end, pause_seconds, bounds",
    {
        "179 s": (2000, 2179, 10, [2000, 2179]),
        "180 s": (2000, 2180, 10, [2000, 2090, 2180]),
        "300 s": (2000, 2300, 10, [2000, 2105, 2210, 2300]),
        "at most eight and one": (2000, 3690, 10, [*range(2000, 3601, 200), 3690]),
        "before the samples": (500, 1300, 10, [1000, 1105, 1210, 1300]),
        "rare scrapes": (2000, 2500, 60, [2000, 2260, 2500]),
    },
)
def test_time_between_cuts_is_sliced_with_a_last_slice_of_the_lasting_time(start, end, pause_seconds, bounds):
    assert list_bounds(make_run(start, end, is_over=False), scrapes=range(1000, 4001, pause_seconds)) == bounds


def stop(**fields):
    return stated(ReasonKind.WEBHOOK_UNREACHABLE, since=2020, last_seen=format_instant(2100), **fields)


@table(
    "given, cuts",
    {
        "down for 60 s": ({"downtimes": [(2020, 2080)]}, [2020, 2080]),
        "down for 59 s": ({"downtimes": [(2020, 2079)]}, []),
        "10 s from the ends": ({"starts": [2010, 2160, 2500]}, [2010, 2160]),
        "9 s from the ends": ({"starts": [2009, 2161]}, []),
        "the later of two close ones": ({"starts": [2049, 2055]}, [2055]),
        "ongoing failure": ({"reasons": [stop()]}, [2020]),
        "ended failure": ({"reasons": [stop(is_ongoing=False)]}, [2020, 2100]),
        "resumed writes": ({"reasons": [stop(resumed_at=format_instant(2060))]}, [2020, 2060]),
    },
)
def test_time_from_2000_to_2170_is_cut_where_work_stopped_or_resumed(given, cuts):
    assert list_bounds(make_ongoing(last_late=2170), **given) == [2000, *cuts, 2170]


def test_crash_loop_is_cut_at_its_latest_starts_until_there_are_twenty_cuts():
    bounds = list_bounds(make_ongoing(last_late=2500), starts=range(2020, 2500, 20))
    assert bounds == [2000, *range(2140, 2501, 20)]


@table(
    "downtime, takeover",
    {
        "ends a minute after the start": ((2400, 2560), 2560),
        "ends later": ((2400, 2561), 2500),
        "ends a moment after": ((2400, 2500.5), 2500.5),
        "ended before": ((2400, 2499.5), 2500),
        "lasts a minute": ((2460, 2520), 2520),
        "is shorter": ((2461, 2520), 2500),
    },
)
def test_rollout_at_2500_counts_from_the_end_of_the_outage_that_it_ends(downtime, takeover):
    assert list_rollouts(
        make_ongoing(phase(2000, 2400, BUSY), last_late=2600), downtimes=[downtime], rollouts=[2500]
    ) == [takeover]


@table(
    "present, latest_old",
    {
        "first minute of a downtime": (phase(2000, 2020, FAILS), 2060),
        "explained for 20 s": (phase(2000, 2020, BUSY), 2020),
        "explained for 5 s": (phase(2000, 2005, BUSY), 2010),
        "explained for long": (phase(2000, 2100, BUSY), 2060),
        "after a rollout": (phase(2010, 2050, BUSY, is_rollout=True), 2100),
    },
)
def test_rollout_is_new_unless_the_incident_or_its_present_phase_began_with_it(present, latest_old):
    incident = make_ongoing(present, last_late=2150)
    assert latest_old not in list_rollouts(incident, rollouts=[latest_old])
    assert latest_old + 1 in list_rollouts(incident, rollouts=[latest_old + 1])


@table("rollout, rollouts", {"10 s before": (2490, []), "9 s before": (2491, [2500])})
def test_rollout_just_before_the_present_phase_is_dated_at_its_begin(rollout, rollouts):
    incident = make_ongoing(phase(2000, 2500, SLOW), phase(2500, 2550, BUSY), last_late=2600)
    assert list_rollouts(incident, rollouts=[rollout]) == rollouts


@table(
    "present, rollouts, start",
    {
        "first analysis": (phase(2000, 2900, None), [], 2000),
        "180 s back": (phase(2000, 2900, BUSY), [2950], 2720),
        "young phase": (phase(2800, 2900, BUSY), [], 2800),
        "earlier rollout": (phase(2000, 2900, BUSY), [2500], 2500),
    },
)
def test_later_analysis_diagnoses_only_the_recent_time(present, rollouts, start):
    bounds = list_bounds(make_ongoing(present), rollouts=rollouts)
    assert (bounds[0], bounds[-1]) == (start, 3000)


@table(
    "since, until, pause_seconds, cause",
    {
        "44 s": (2000, 2044, 10, None),
        "45 s": (2000, 2045, 10, BUSY),
        "four scrapes": (2000, 2060, 20, BUSY),
        "three scrapes": (2000, 2059, 20, None),
        "mostly before the samples": (800, 1040, 10, None),
    },
)
def test_queue_has_a_cause_only_with_enough_samples(since, until, pause_seconds, cause):
    incident = make_run(since, until, is_over=False)
    phases, _ = add_phases(incident, has_episodes=False, scrapes=range(1000, 4001, pause_seconds))
    assert [one.cause for one in phases] == [cause]


@table(
    "since, has_phases, windows",
    {
        "ten minutes": (2000, True, {Window(1400, 2000)}),
        "90 s remain": (1090, True, {Window(1000, 1090)}),
        "89 s remain": (1089, True, set()),
        "89 s at first": (1089, False, {Window(1000, 1089)}),
        "no samples before": (950, False, set()),
    },
)
def test_writes_are_compared_with_up_to_ten_minutes_before_the_incident(since, has_phases, windows):
    incident = make_run(since, since + 100, phases=(phase(since, since + 50, BUSY),) * has_phases)
    _, episodes = add_phases(incident, has_episodes=False)
    assert {episode.window for episode in episodes if episode.window.end <= since} == windows


@table(
    "earlier_until, earlier_seconds, seconds",
    {
        "new phase": (None, 0, 33.333),
        "grown": (2070, 500, 510),
        "shortened": (2130, 500, 490),
        "never negative": (2130, 5, 0),
    },
)
def test_waiting_of_a_phase_up_to_2100_continues_that_of_the_last_analysis(earlier_until, earlier_seconds, seconds):
    earlier = [phase(2000, earlier_until, BUSY, waiting_seconds=earlier_seconds)] if earlier_until else []
    late = [LateWait(1900, 3000, 1100, 10, is_waiting=False, weight=1 / 3)]
    phases, _ = add_phases(make_ongoing(*earlier, last_late=2100), has_episodes=False, late=late)
    assert [one.waiting_seconds for one in phases] == [seconds]


ADVISED = phase(2000, 2500, BUSY, account="old", next_step="Set 4.", command="set", is_rollout=True)


@table(
    "phases, rollouts, is_explained_again",
    {
        "just ended": ((ADVISED,), [2500], True),
        "other cause found": ((replace(ADVISED, cause=SLOW),), [2500], False),
        "already past": ((ADVISED, phase(2500, 2550, BUSY, is_rollout=True)), [2500], False),
    },
)
def test_queue_that_has_just_ended_is_explained_as_a_whole_and_keeps_its_action(phases, rollouts, is_explained_again):
    (ended, *_), episodes = add_phases(make_ongoing(*phases, last_late=2600), rollouts=rollouts)
    assert (ended.next_step, ended.command, ended.is_rollout) == ("Set 4.", "set", True)
    was_diagnosed_whole = Window(2000, ended.until) in [episode.window for episode in episodes]
    assert (was_diagnosed_whole and ended.account != "old") is is_explained_again


@table(
    "incident, given, times",
    {
        "one part": (make_ongoing(last_late=2100), {}, []),
        "one part without episodes": (make_ongoing(last_late=2100), {"has_episodes": False}, [(2000, 2100)]),
        "one part with a cause": (make_ongoing(phase(2000, 2050, BUSY), last_late=2100), {}, [(2000, 2100)]),
        "two parts": (make_ongoing(last_late=2180), {}, [(2000, 2180)]),
        "one queue that is over": (make_run(2000, 2180), {}, []),
        "over without episodes": (make_run(2000, 2180), {"has_episodes": False}, [(2000, 2180)]),
        "over with a rollout": (make_run(2000, 2200), {"rollouts": [2100]}, [(2000, 2100), (2100, 2200)]),
        "rollout as it calms": (make_ongoing(last_late=2100), {"rollouts": [2100]}, [(2000, 2100), (2100, 2100)]),
        "rollout in the calm": (make_ongoing(last_late=2100), {"rollouts": [2130]}, [(2000, 2130), (2130, 2130)]),
        "rollout after the end": (make_run(2000, 2100), {"rollouts": [2130]}, []),
    },
)
def test_incident_gets_phases_unless_the_cause_of_its_episode_will_do(incident, given, times):
    assert [(one.since, one.until) for one in add_phases(incident, **given)[0]] == times
