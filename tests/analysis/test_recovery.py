"""When an open incident is recovering, what is then to do, and when a rollout's pause explains an incident."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor.advice.action import decide_action
from advisor.advice.values import keep_settings
from advisor.analysis.recovery import mark_recovery
from advisor.delay.measure import measure_requests
from advisor.model.action import Situation
from advisor.model.advice import Recommendation, RecommendationState, Status
from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.server_failures import UncheckedCalls
from advisor.model.signal import Window
from advisor.report.summary.incident_wording import describe_impact
from advisor.service.record.late_waits import condense_waits
from fakes.reports import example


def make_request(*turns, **fields):
    return Request(kind=RequestKind.RAYCLUSTER, subject="RayCluster a/b", turns=turns, **fields)


BACKLOG = [make_request((0, 100))] * 10
SKIPPED = UncheckedCalls(webhook="policy", since=0, until=120, count=30, own_count=24, is_over=False)


def judge(*others, now=130, downtimes=(), unchecked=(), unwatched=(), state=RecommendationState.ADVISED):
    """Return the report on a backlog that was served at 100 s, and that still calls for more workers."""
    measure = dataclasses.replace(measure_requests([*BACKLOG, *others], 0, now, Objective()), downtimes=downtimes)
    (incident,) = measure.find_incidents()
    report = replace(
        example(),
        findings=(replace(example().findings[0], until=None, incident_since=incident.since),),
        incidents=(incident,),
        unchecked_calls=tuple(unchecked),
        recommendation=Recommendation(
            state=state, status=Status.CHANGE, advice=example().advice, since=0, why="", objective=Objective()
        ),
    )
    return mark_recovery(report, measure, unwatched)


def test_incident_recovers_but_stays_open_while_new_requests_are_in_time():
    assert judge(make_request(waiting_since=128)).ongoing_incident.is_recovering


@pytest.mark.parametrize(
    ("others", "situation"),
    [
        pytest.param([], {"now": 105}, id="only just served"),
        pytest.param([make_request(waiting_since=110)], {}, id="late request"),
        pytest.param([make_request(waiting_since=128, quote="timeout")], {}, id="failed write"),
        pytest.param([], {"downtimes": [Window(125, 130)]}, id="operator stops"),
        pytest.param([], {"unwatched": [Window(100, 130)]}, id="watches are stale"),
        pytest.param([], {"unchecked": [SKIPPED]}, id="webhook is skipped"),
        pytest.param([], {"state": RecommendationState.GOING_BACK}, id="step back"),
    ],
)
def test_incident_does_not_recover_while_something_is_wrong(others, situation):
    assert not judge(*others, **situation).ongoing_incident.is_recovering


@pytest.mark.parametrize("skipped", [replace(SKIPPED, until=30), replace(SKIPPED, own_count=0)])
def test_webhook_that_was_skipped_earlier_or_by_other_clients_does_not_prevent_a_recovery(skipped):
    assert judge(unchecked=[skipped]).ongoing_incident.is_recovering


def test_recovery_asks_for_nothing_but_the_values_that_the_load_still_needs():
    assert decide_action(judge()).changes_settings
    applied = replace(judge(), advice=keep_settings({"concurrency": 10.0}, ""))
    assert decide_action(applied).situation is Situation.RECOVERING


@pytest.mark.parametrize(
    ("first_arrival", "wait_seconds", "is_explained"),
    [
        pytest.param(98, 24, True, id="late by the pause"),
        pytest.param(98, 45, False, id="late by more"),
        pytest.param(80, 24, False, id="late before it"),
        pytest.param(125, 24, False, id="late only after it"),
    ],
)
def test_pause_explains_only_waits_that_began_with_it_and_are_no_longer(first_arrival, wait_seconds, is_explained):
    requests = [make_request((since, since + wait_seconds)) for since in range(first_arrival, first_arrival + 40, 2)]
    measure = measure_requests(requests, 0, 300, Objective())
    (incident,) = measure.find_incidents()
    assert measure.is_explained_by_pause(incident, Window(100, 120)) == is_explained


def test_pause_does_not_explain_a_burst_that_came_after_its_own_requests_were_served():
    requests = [make_request((100, 122))] * 3 + [make_request((140, 163))] * 50
    measure = measure_requests(requests, 0, 300, Objective())
    (incident,) = measure.find_incidents()
    assert incident.since == 100
    assert not measure.is_explained_by_pause(incident, Window(100, 120))


def test_requests_that_were_given_up_are_counted_even_after_their_waits_were_joined():
    measure = measure_requests([*BACKLOG, *[make_request((0, 100), is_cancelled=True)] * 37], 0, 300, Objective())
    incident = measure.make_incident(condense_waits(measure.late, single_count=2))
    assert (incident.request_count, incident.cancelled_count) == (47, 37)
    assert "37" in describe_impact(incident)
