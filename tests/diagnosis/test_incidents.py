"""The cause of an incident, and the severities that the objective gives."""

import pytest
from msgspec.structs import replace

from advisor.delay.measure import LateWait
from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Request, RequestKind
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window
from tests.diagnosis import builders
from tests.diagnosis.incident_cases import AFTER, BEFORE, DURING, ONGOING, OVER, busy, calm, judge, stated


def rate(present):
    return [(finding.code.value, finding.severity.value) for finding in present.findings]


def test_cause_of_an_ongoing_incident_is_critical_and_dated_by_it():
    present = judge([calm(BEFORE), busy()], ONGOING)
    assert rate(present) == [("workers-saturated", "critical")]
    assert (present.state.is_ongoing, present.state.since) == (True, format_instant(ONGOING.since))


def test_incident_that_is_over_keeps_its_own_times():
    state = judge([calm(BEFORE), busy(), calm(AFTER)], OVER).state
    assert (state.is_ongoing, state.since, state.until) == (False, format_instant(110.0), format_instant(200.0))


@pytest.mark.parametrize(("has_enough_data", "severity"), [(True, "info"), (False, "warning")])
def test_wait_without_an_incident_is_never_critical(has_enough_data, severity):
    assert rate(judge([busy()], has_enough_data=has_enough_data)) == [("workers-saturated", severity)]


@pytest.mark.parametrize("make_case", [busy, lambda: calm(DURING)], ids=["with a cause", "without"])
@pytest.mark.parametrize("is_waiting", [True, False])
def test_missed_objective_is_a_warning_that_lasts_while_a_late_request_waits(make_case, is_waiting):
    present = judge([make_case()], late=[LateWait(120.0, 135.0, 15.0, 10.0, is_waiting)])
    assert (present.findings[0].severity, present.state.is_ongoing) == (Severity.WARNING, is_waiting)


def test_earlier_miss_makes_no_warning_of_waits_that_are_in_time():
    present = judge([calm(BEFORE), busy()], late=[LateWait(20.0, 35.0, 15.0, 10.0, is_waiting=False)])
    assert (present.findings[0].severity, present.findings[0].until) == (Severity.WARNING, 35.0)


def test_incident_that_the_figures_do_not_explain_is_critical_with_an_open_cause():
    present = judge([calm(BEFORE), calm(DURING)], ONGOING)
    assert (rate(present), present.incidents[0].cause) == ([("insufficient-data", "critical")], None)


@pytest.mark.parametrize(("since", "cause"), [(115.0, "operator-fails"), (190.0, "workers-saturated")])
def test_scrapes_that_fail_for_most_of_an_incident_are_its_cause(since, cause):
    present = judge([calm(BEFORE), busy()], ONGOING, downtimes=[Window(since, 200.0)])
    assert present.incidents[0].cause == cause


def test_stated_failure_of_the_operators_writes_is_the_cause():
    reasons = [stated(ReasonKind.IMAGE_PULL_FAILED), stated(ReasonKind.WEBHOOK_UNREACHABLE)]
    present = judge([calm(BEFORE), busy()], ONGOING, reasons=reasons)
    assert (present.incidents[0].cause, present.reasons[0]) == (FindingCode.ERROR_RETRIES, reasons[1])
    assert present.incidents[0].findings == (FindingCode.WORKERS_SATURATED,)


@pytest.mark.parametrize(
    "reason",
    [
        stated(ReasonKind.QUOTA_EXCEEDED),
        stated(ReasonKind.UNSCHEDULABLE),
        stated(ReasonKind.WEBHOOK_UNREACHABLE, 190.0),
    ],
    ids=["one team's", "no write", "began late"],
)
def test_other_reasons_do_not_displace_the_cause(reason):
    present = judge([calm(BEFORE), busy()], ONGOING, reasons=[reason])
    assert (rate(present)[0], present.reason) == (("workers-saturated", "critical"), None)


@pytest.mark.parametrize(("uptime_seconds", "is_ongoing"), [(110.0, False), (20.0, True)], ids=["runs", "exited again"])
def test_exit_of_the_operator_ends_with_its_incident_unless_it_recurs(uptime_seconds, is_ongoing):
    killed = stated(ReasonKind.OPERATOR_OOM_KILLED, is_operator=True)
    after = calm(AFTER, builders.process(uptime_seconds=uptime_seconds))
    present = judge([calm(BEFORE), calm(DURING), after], OVER, reasons=[killed])
    assert present.incidents[0].cause is FindingCode.MEMORY_LIMITED
    assert (present.state.is_ongoing, present.reasons[0].is_ongoing) == (is_ongoing, is_ongoing)
    assert present.findings[0].severity is Severity.CRITICAL


@pytest.mark.parametrize(("refused_at", "is_ongoing"), [(190.0, False), (280.0, True)], ids=["fixed", "still refused"])
def test_missing_rbac_rule_ends_with_its_incident_unless_it_shows_again(refused_at, is_ongoing):
    refused = stated(ReasonKind.RBAC_DENIED, is_operator=True, last_seen=format_instant(refused_at))
    present = judge([calm(BEFORE), calm(DURING), calm(AFTER)], OVER, reasons=[refused])
    assert (present.state.is_ongoing, present.reasons[0].is_ongoing) == (is_ongoing, is_ongoing)


def test_exit_also_ends_with_an_incident_from_before_the_analysed_time():
    killed, late = stated(ReasonKind.OPERATOR_OOM_KILLED, is_operator=True), LateWait(110.0, 200.0, 90.0, 10.0, False)
    present = judge([calm(AFTER, builders.process(uptime_seconds=110.0))], reasons=[killed], late=[late, late])
    assert not present.reasons[0].is_ongoing


@pytest.mark.parametrize(
    ("started_at", "killed_at", "cause"),
    [(20.0, 10.0, "workers-saturated"), (90.0, 80.0, "memory-limited"), (20.0, 105.0, "memory-limited")],
    ids=["had recovered", "had just started", "was killed again"],
)
def test_exit_explains_no_incident_that_began_after_the_recovery(started_at, killed_at, cause):
    killed = stated(ReasonKind.OPERATOR_OOM_KILLED, 10.0, is_operator=True, last_seen=format_instant(killed_at))
    during = busy(builders.process(uptime_seconds=DURING.end - started_at))
    assert judge([calm(BEFORE), during], ONGOING, reasons=[killed]).incidents[0].cause == cause


def test_starvation_follows_from_a_backlog_and_is_not_its_cause():
    starving = builders.saturated(window=DURING, depth_by_priority=builders.priorities(p0=6.0, m100=1800.0))
    (incident,) = judge([builders.case(starving, builders.loaded_client(), window=DURING)], ONGOING).incidents
    assert incident.cause is FindingCode.WORKERS_SATURATED
    assert FindingCode.PRIORITY_STARVATION in incident.findings


@pytest.mark.parametrize(
    ("usual_seconds", "usual_per_second", "cause"),
    [(0.02, 2.0, FindingCode.API_SERVER_SLOW), (0.3, 0.2, FindingCode.WORKERS_SATURATED)],
    ids=["writes became slower", "writes became more"],
)
def test_cause_of_busy_workers_is_what_has_changed(usual_seconds, usual_per_second, cause):
    def writes(seconds, per_second):
        times = dict.fromkeys(("request_seconds_mean", "api_seconds_mean", "write_api_seconds_mean"), seconds)
        rates = dict.fromkeys(("requests_per_second", "write_requests_per_second"), per_second)
        return builders.client(**times, **rates, api_seconds=100.0 * seconds * per_second)

    cases = [calm(BEFORE, writes(usual_seconds, usual_per_second)), busy(client=writes(0.5, 1.9))]
    assert judge(cases, ONGOING).incidents[0].cause is cause


@pytest.mark.parametrize(
    ("controller", "seconds", "holders"),
    [
        ("rayjob", (30, 30, 2, 1), ("RayJob team/c0", "RayJob team/c1")),
        ("raycluster", (60, 2, 2, 1), ("RayCluster team/c0",)),
        ("raycluster", (30, 30, 2, 1), ()),
        ("rayjob", (20, 20, 20, 20), ()),
        ("rayjob", (10, 1, 1, 1), ()),
    ],
    ids=["two stand out", "one large cluster", "the first of a burst", "all alike", "one stands out, but takes little"],
)
def test_few_objects_that_occupy_the_workers_are_named(controller, seconds, holders):
    keys = [builders.key(f"c{place}", busy / 100, 5, busy_seconds=busy) for place, busy in enumerate(seconds)]
    keys = [replace(key, controller=controller) for key in keys]
    assert judge([calm(BEFORE), busy(*keys, name=controller)], ONGOING).incidents[0].holders == holders


def test_backlog_is_not_over_in_the_moment_between_two_late_requests():
    assert judge([busy()], late=[LateWait(185.0, 199.5, 14.5, 10.0, is_waiting=False)]).state.is_ongoing


def late_start(since, until, name="a"):
    request = Request(kind=RequestKind.RAYCLUSTER, subject=f"RayCluster team/{name}")
    return LateWait(since, until, until - since, 10.0, is_waiting=False, request=request)


@pytest.mark.parametrize(("served_at", "cause"), [(130.0, "resync-load"), (190.0, "workers-saturated")])
def test_restart_is_the_cause_only_if_most_requests_had_been_in_time_without_it(served_at, cause):
    late = [late_start(110.0, served_at), late_start(112.0, served_at), late_start(111.0, 128.0)]
    present = judge([calm(BEFORE), busy()], ONGOING, late=late, idle_starts=[Window(110.0, 127.0)])
    assert present.incidents[0].cause == present.findings[0].code == cause


@pytest.mark.parametrize(
    ("kind", "wait", "is_shown"),
    [
        (ReasonKind.CLUSTER_NOT_READY, late_start(110.0, 300.0), False),
        (ReasonKind.CLUSTER_NOT_READY, late_start(110.0, 130.0), True),
        (ReasonKind.CLUSTER_NOT_READY, late_start(110.0, 300.0, "other"), True),
        (ReasonKind.ADMISSION_DENIED, late_start(110.0, 300.0), True),
    ],
    ids=["waits for the operator", "served long ago", "another object waits", "has a stated cause"],
)
def test_object_that_only_waits_for_the_operator_is_no_problem_of_its_team(kind, wait, is_shown):
    assert bool(judge([calm(BEFORE), busy()], ONGOING, reasons=[stated(kind)], late=[wait]).reasons) is is_shown
