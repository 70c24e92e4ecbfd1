"""The action during an incident that lasts, and its words."""

import re

import pytest
from msgspec.structs import replace

from advisor.advice.action import TABLE, asks_to_go_back, decide_action
from advisor.advice.values import keep_settings
from advisor.model.action import ActionKind, Situation
from advisor.model.advice import Direction, Recommendation, RolloutTrial, Slowdown, Status, Writes, raise_setting
from advisor.model.advice import RecommendationState as State
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import Incident, Objective
from advisor.model.inputs.change import CausingChange, ChangedSetting
from advisor.model.instructions import AdvisedInstruction
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.reason import ReasonKind
from advisor.model.signals import KeyLoad
from advisor.report.summary import make_summary
from advisor.report.summary.action_wording import describe_action
from advisor.report.summary.recommendation_wording import describe_status
from fakes.paths import ROOT
from fakes.reports import example
from tests.diagnosis.incident_cases import stated
from tests.messages import Mentions

KEPT = keep_settings({"concurrency": 2.0, "qps": 100.0, "cpu_cores": 0.015}, "the reason of a stored load")
MORE_WORKERS = replace(KEPT, concurrency=raise_setting(2.0, 10.0, "all are busy"))
MORE_CPU = replace(KEPT, cpu_cores=raise_setting(0.015, 0.5, "as before the change"))
FEWER_WORKERS = replace(KEPT, concurrency=replace(MORE_WORKERS.concurrency, direction=Direction.LOWER, value=1.0))
ASKING = {"status": Status.CHANGE, "needed": {"concurrency": 10.0}}


def make_report(
    code=FindingCode.WORKERS_SATURATED, step=AdvisedInstruction.RAISE_CONCURRENCY, advice=KEPT, **recommended
):
    """Return a report whose incident has lasted for five minutes; keywords are fields of its recommendation."""
    now = example().data_until
    since = now - 300.0
    incident = Incident(since=since, until=None, last_late=now, delay_seconds=40.0, longest_seconds=50.0, cause=code)
    first = replace(example().findings[0], code=code, severity=Severity.CRITICAL, next_steps=(str(step),))
    first = replace(first, until=None, incident_since=since)
    fields = {"state": State.LATE, "status": Status.NEAREST} | recommended
    recommendation = Recommendation(advice=advice, since=since, why="", objective=Objective(), **fields)
    return replace(example(), findings=(first,), incidents=(incident,), advice=advice, recommendation=recommendation)


def change_incident(report, **fields):
    return replace(report, incidents=(replace(report.incidents[0], **fields),))


def add_outlook(report, trend):
    outlook = Outlook(time=report.data_until, trend=trend, waiting_count=9, served_per_minute=6, arriving_per_minute=1)
    return change_incident(report, outlook=outlook)


def test_manual_explains_each_kind_of_action():
    section = (ROOT / "docs" / "incidents.md").read_text(encoding="utf-8").split("\n## What to do\n")[1]
    rows = re.findall(r"^\| ([a-z ]+) \|", section.split("\n## ")[0], re.MULTILINE)
    assert set(rows) == {row.kind.value for row in TABLE}


def test_each_situation_has_one_row_in_order():
    assert [row.situation for row in TABLE] == list(Situation)


@pytest.mark.parametrize(
    ("code", "step", "metric"),
    [
        (FindingCode.WORKERS_SATURATED, AdvisedInstruction.RAISE_CONCURRENCY, "reconcile_time_seconds"),
        (FindingCode.CPU_LIMITED, AdvisedInstruction.RAISE_CPU, "cfs_throttled"),
        (FindingCode.CLIENT_THROTTLED, AdvisedInstruction.RAISE_QPS, "rest_client_requests_total"),
    ],
)
def test_cause_without_new_values_names_a_metric_and_no_reason_of_another_time(code, step, metric):
    report = make_report(code, step)
    assert decide_action(report).kind is ActionKind.FIND_OUT
    assert metric in describe_action(report).text
    assert "stored load" not in describe_action(report).text


def test_step_to_raise_a_limit_is_not_followed_by_the_order_to_keep_it():
    assert describe_action(make_report(FindingCode.CPU_LIMITED, "raise the limit")).text == "Raise the limit."


def test_action_is_to_wait_while_the_backlog_drains_or_new_settings_are_tried_or_nothing_is_late():
    calm = change_incident(make_report(), last_late=example().data_until - 60.0)
    reports = (add_outlook(make_report(), BacklogTrend.DRAINS), make_report(awaits_backlog=True), calm)
    situations = [decide_action(report).situation for report in reports]
    assert situations == [Situation.BACKLOG_DRAINS, Situation.SETTINGS_ON_TRIAL, Situation.NO_LONGER_LATE]
    assert all(describe_action(report).text.startswith("Wait") for report in reports)
    assert decide_action(add_outlook(make_report(), BacklogTrend.GROWS)).kind is ActionKind.FIND_OUT


def add_slowdown(report, seconds_ago=0.0):
    time = report.data_until - seconds_ago
    slowdown = Slowdown(quick_until=time - 400.0, quick_seconds=0.1, time=time, seconds=3.0)
    return replace(report, recommendation=replace(report.recommendation, slowdown=slowdown))


def test_slowed_api_server_is_looked_at_first_and_more_workers_are_a_relief_without_delay():
    advice = replace(MORE_WORKERS, timing="Restart now.")
    report = make_report(FindingCode.API_SERVER_SLOW, "look at the webhooks", advice, has_backlog=True, **ASKING)
    assert describe_action(report).text.startswith("Set --reconcile-concurrency")
    step = describe_action(add_slowdown(report))
    assert step.text == Mentions("slowed ... 3 s instead of 100 ms ... the webhooks ... from 2 to 10. Restart now.")
    assert step.changes_settings


@pytest.mark.parametrize(
    ("code", "advice", "seconds_ago"),
    [
        pytest.param(FindingCode.API_SERVER_SLOW, MORE_WORKERS, 600.0, id="it was before the incident"),
        pytest.param(FindingCode.CPU_LIMITED, MORE_CPU, 0.0, id="the incident has another cause"),
        pytest.param(FindingCode.API_SERVER_SLOW, FEWER_WORKERS, 0.0, id="a step back goes first"),
    ],
)
def test_slowdown_leaves_other_actions_as_they_are(code, advice, seconds_ago):
    report = make_report(code, "look at it", advice, has_backlog=True, **ASKING)
    assert describe_action(add_slowdown(report, seconds_ago)) == describe_action(report)


def test_full_api_server_is_the_thing_to_fix():
    report = make_report(advice=replace(KEPT, next_limit="Give the server more capacity."), state=State.AT_CAPACITY)
    assert describe_action(report).text == "Give the server more capacity."


def test_held_values_are_not_called_useless():
    report = make_report(state=State.HELD, needed={"concurrency": 8.0})
    assert describe_action(report).text.startswith("First fix what forbids raising --reconcile-concurrency: ")
    assert "forbids" in describe_status(report.recommendation)


def test_operator_that_is_down_after_a_harmful_change_goes_back():
    report = make_report(FindingCode.OPERATOR_FAILS, "check its Pod", MORE_CPU, state=State.GOING_BACK, **ASKING)
    assert describe_action(report).text == "Go back: set the operator's CPU limit from 0.015 cores to 0.5 cores."


@pytest.mark.parametrize(("workers_before", "goes_back"), [(10, True), (4, False)])
def test_ten_workers_are_the_way_back_only_if_the_harmful_change_began_with_ten(workers_before, goes_back):
    cut = ChangedSetting("concurrency", workers_before, 2)
    report = make_report(advice=MORE_WORKERS, state=State.ADVISED, **ASKING)
    report = replace(report, change=CausingChange(time=0.0, settings=(cut,), severity_before=Severity.INFO))
    assert asks_to_go_back(report) is goes_back
    assert decide_action(report).kind is (ActionKind.GO_BACK if goes_back else ActionKind.CHANGE_SETTINGS)


def test_settings_for_an_earlier_load_are_called_so_beside_another_action():
    report = make_report(FindingCode.OPERATOR_FAILS, "check its Pod", MORE_WORKERS, state=State.ADVISED, **ASKING)
    step = describe_action(report)
    assert step.text.startswith("Check its Pod. The recommended settings follow from an earlier time")
    assert not step.changes_settings


def test_hot_object_is_not_called_beyond_settings_while_a_load_needs_other_settings():
    alone = make_report(FindingCode.HOT_KEY, "split the group")
    assert decide_action(alone).is_beyond_settings
    beside_load = make_report(FindingCode.HOT_KEY, "split the group", MORE_WORKERS, state=State.ADVISED, **ASKING)
    assert beside_load.recommendation.needed
    action = decide_action(beside_load)
    assert (action.situation, action.is_beyond_settings) == (Situation.FINDING_HAS_INSTRUCTION, False)


@pytest.mark.parametrize(
    "code",
    [FindingCode.API_SERVER_SLOW, FindingCode.ERROR_RETRIES, FindingCode.NOT_LEADER, FindingCode.OPERATOR_FAILS],
)
def test_problem_that_workers_or_cpu_can_change_is_not_called_beyond_settings(code):
    report = make_report(code, "look at it", state=State.AT_CAPACITY)
    assert not decide_action(report).is_beyond_settings
    assert not decide_action(replace(report, recommendation=None)).is_beyond_settings


def test_hot_object_is_not_called_beyond_settings_beside_a_cpu_limit_that_binds():
    report = make_report(FindingCode.HOT_KEY, "split the group")
    throttled = replace(report.findings[0], code=FindingCode.CPU_LIMITED)
    assert not decide_action(replace(report, findings=(*report.findings, throttled))).is_beyond_settings


def test_settings_for_the_present_backlog_follow_the_fix_of_a_stated_cause():
    report = make_report(FindingCode.HOT_KEY, "stop the loop", MORE_WORKERS, is_provisional=True, **ASKING)
    step = describe_action(replace(report, findings=(replace(report.findings[0], is_stated=True),)))
    assert step.text == "Stop the loop. For the backlog, set --reconcile-concurrency from 2 to 10."
    assert step.changes_settings


@pytest.mark.parametrize(("trial_age_seconds", "kind"), [(150.0, ActionKind.CHANGE_SETTINGS), (900.0, ActionKind.WAIT)])
def test_only_the_trial_of_the_last_rollout_ends_the_wait_for_it(trial_age_seconds, kind):
    now, writes = example().data_until, Writes(parallel=1.0, seconds=1.0, count=100)
    trial = RolloutTrial(time=now - trial_age_seconds, workers_before=1.0, workers=2.0, before=writes, after=writes)
    report = make_report(advice=MORE_WORKERS, is_provisional=True, trial=trial, **ASKING)
    rollout = IncidentPhase(since=now - 135.0, until=now, is_rollout=True)
    assert decide_action(change_incident(report, phases=(rollout,))).kind is kind


@pytest.mark.parametrize(("reconciles", "says_stop"), [(40, True), (3, False)])
def test_cluster_that_is_scaled_again_and_again_is_to_be_stopped_but_one_large_scale_up_is_not(reconciles, says_stop):
    counts = {"reconciles": reconciles, "hot_reconciles": reconciles, "errors": 0, "conflicts": 0, "pods_created": 209}
    key = KeyLoad(controller="raycluster", namespace="a", name="b", busy_seconds=250.0, busy_share=0.84, **counts)
    report = change_incident(make_report(advice=MORE_WORKERS, **ASKING), holders=("RayCluster a/b",))
    text = describe_action(replace(report, keys=(key,))).text
    assert ("stop it" in text) == says_stop
    assert "--reconcile-concurrency from 2 to 10" in text


@pytest.mark.parametrize(("trend", "cause"), [(BacklogTrend.STOPPED, "does not run"), (BacklogTrend.GROWS, "was down")])
def test_operator_that_serves_requests_again_was_down(trend, cause):
    assert cause in make_summary(add_outlook(make_report(FindingCode.OPERATOR_FAILS), trend)).headline


@pytest.mark.parametrize("sized_for", ["is_provisional", "has_backlog"])
def test_operator_that_stops_during_a_backlog_gets_more_workers_only_once_it_runs_again(sized_for):
    report = make_report(FindingCode.OPERATOR_FAILS, "check its Pod", MORE_WORKERS, **{sized_for: True}, **ASKING)
    while_down = decide_action(add_outlook(report, BacklogTrend.STOPPED))
    assert (while_down.instruction, while_down.changes_settings) == ("check its Pod", False)
    assert decide_action(add_outlook(report, BacklogTrend.GROWS)).changes_settings


@pytest.mark.long
def test_ongoing_warning_is_not_answered_by_keeping_a_setting_that_cannot_be_judged_yet():
    report = make_report(FindingCode.CLIENT_THROTTLED, AdvisedInstruction.RAISE_QPS, status=Status.UNKNOWN)
    warning = replace(report.findings[0], severity=Severity.WARNING, incident_since=None)
    action = decide_action(replace(report, findings=(warning,), incidents=()))
    assert (action.kind, action.explains_setting) == (ActionKind.FIND_OUT, False)


@pytest.mark.parametrize(("is_ongoing", "kind"), [(True, ActionKind.FIX), (False, ActionKind.WAIT)])
def test_failure_needs_no_fix_once_its_back_off_is_over(is_ongoing, kind):
    back_off = IncidentPhase(since=0.0, until=60.0, kind=PhaseKind.BACK_OFF)
    report = change_incident(make_report(FindingCode.ERROR_RETRIES), phases=(back_off,))
    reason = replace(stated(ReasonKind.WEBHOOK_UNREACHABLE), is_ongoing=is_ongoing)
    report = replace(report, findings=(replace(report.findings[0], is_stated=True),), reasons=(reason,))
    assert decide_action(report).kind is kind
