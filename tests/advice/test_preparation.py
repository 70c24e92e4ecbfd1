"""A quiet operator gets settings for a burst: once, within all bounds, and without a word in the released keys."""

import math
from itertools import groupby
from random import Random

import msgspec
import pytest
from msgspec.structs import replace

from advisor.advice.decision import Previous, advise
from advisor.advice.patches import Target
from advisor.advice.planning import recommend_for_costs
from advisor.advice.results.choice import Choice
from advisor.advice.results.webhook_wording import describe_limiting_webhook
from advisor.advice.values import get_values, list_moves
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Capacity, Recommendation, Status, Writes
from advisor.model.advice import RecommendationState as State
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.readiness import Costs
from advisor.model.webhooks import MeasuredWebhook, PodWebhook, WebhookLoad
from advisor.report.summary import readiness_wording
from advisor.report.summary.recommendation_wording import describe_status, is_offer
from tests.advice.backlogs import list_advised
from tests.advice.trials import keep, make_change, make_inputs, make_kept, make_model, make_settings, occur
from tests.recorded_reports import report_on
from tests.support import SHARED

QUICK = Costs(pod_seconds=0.05, assumed=(), measured_pods=50)
SLOW = replace(QUICK, pod_seconds=0.6)
FIRST_STEP = {"concurrency": 10, "cpu_cores": 0.5}


def decide(costs=QUICK, workers=1, last=None, *, loads=(), cores=0.1, webhooks=(), **given):
    """Return the recommendation as the history gives it to the next analysis."""
    inputs = make_inputs(loads, workers, cores=cores, costs=costs, webhooks=webhooks, **given)
    stored = msgspec.json.encode(advise(inputs, Previous(last)).recommendation)
    return msgspec.json.decode(stored, type=Recommendation)


def list_prepared(recommendation):
    return {} if recommendation.preparation is None else get_values(list_moves(recommendation.preparation))


def make_webhooks(*, is_failing_open, seen_seats=1):
    """Return a webhook of 0.6 s with a timeout of 3 s, that has answered so many calls at the same time."""
    webhook = PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=is_failing_open)
    calls = 100.0 * seen_seats
    load = WebhookLoad(
        since=0.0,
        until=60.0,
        call_count=calls,
        call_seconds=0.6 * calls,
        workers=seen_seats,
        pod_count=round(calls),
        pod_seconds=0.6,
    )
    return (MeasuredWebhook(webhook=webhook, load=load if calls else None),)


def test_preparation_leaves_the_released_keys_as_they_are():
    prepared = decide()
    assert list_prepared(prepared) == FIRST_STEP
    assert "reconcileConcurrency: 10" in prepared.preparation.patches[0].text
    assert (prepared.readiness.present.meets_objective, prepared.readiness.prepared.meets_objective) == (False, True)
    assert replace(prepared, readiness=None, preparation=None) == decide(costs=None)


WRITES = Writes(parallel=5.0, seconds=0.6, count=100)
CAPACITY = Capacity(time=0.0, tried_workers=10.0, before=WRITES, after=WRITES, workers=5.0, is_harmful=True)


@pytest.mark.parametrize(
    ("given", "workers"),
    [
        pytest.param({}, 16, id="no webhook"),
        pytest.param({"webhooks": None}, 10, id="unread configurations"),
        pytest.param({"webhooks": make_webhooks(is_failing_open=True)}, 4, id="fails open"),
        pytest.param({"webhooks": make_webhooks(is_failing_open=True, seen_seats=0)}, 4, id="no calls were read"),
        pytest.param({"webhooks": make_webhooks(is_failing_open=False)}, 16, id="refuses"),
        pytest.param({"webhooks": make_webhooks(is_failing_open=True, seen_seats=3)}, 12, id="more seats were seen"),
        pytest.param(
            {"webhooks": make_webhooks(is_failing_open=True), "policy": Policy(exempt_webhooks=("policy",))},
            16,
            id="exempt",
        ),
        pytest.param({"capacity": CAPACITY}, 5, id="known capacity"),
        pytest.param({"policy": Policy(max_write_seconds=1.0)}, 3, id="limited time of a write"),
        pytest.param({"policy": Policy(max_workers=6.0)}, 6, id="limited workers"),
    ],
)
def test_workers_stay_within_each_bound_although_the_burst_stays_late(given, workers):
    prepared = decide(SLOW, **given)
    assert list_prepared(prepared) == {"concurrency": workers, "cpu_cores": 0.5}
    assert "still be late" in readiness_wording.describe_prepared(prepared)


@pytest.mark.parametrize(
    ("is_failing_open", "exempt", "workers", "is_assumed", "is_named_as_risk"),
    [(True, (), 4, True, False), (False, (), 10, False, True), (True, ("policy",), 10, False, False)],
)
def test_inferred_webhook_bounds_workers_if_it_fails_open_and_is_otherwise_named(
    is_failing_open, exempt, workers, is_assumed, is_named_as_risk
):
    inferred = make_webhooks(is_failing_open=is_failing_open)
    given = {"webhooks": None, "inferred_webhooks": inferred, "policy": Policy(exempt_webhooks=exempt)}
    prepared = decide(SLOW, **given)
    assert ("3 s" in readiness_wording.describe_assumptions(prepared)) is is_assumed
    for advice in (prepared.preparation, decide(loads=keep(occur(1)), cores=None, **given).advice):
        assert advice.concurrency.value == workers
        assert ("webhook policy" in advice.risk.summary) is is_named_as_risk


def test_webhook_that_allows_no_more_workers_is_named():
    held = decide(SLOW, 4, cores=1.0, webhooks=make_webhooks(is_failing_open=True))
    assert held.preparation is None
    assert "policy" in readiness_wording.describe_prepared(held)
    assert "policy" in describe_limiting_webhook(held)
    assert not describe_limiting_webhook(decide(webhooks=make_webhooks(is_failing_open=True, seen_seats=3)))


@pytest.mark.parametrize(
    "given",
    [
        pytest.param({"policy": Policy(planned_burst=0)}, id="turned off"),
        pytest.param({"policy": Policy(planned_burst=5)}, id="the stated burst is in time"),
        pytest.param({"costs": SLOW, "workers": 10, "cores": 0.5}, id="a first step was taken"),
        pytest.param({"loads": keep(occur(1))}, id="a late load goes first"),
        pytest.param({"is_behind": True}, id="requests are late"),
        pytest.param({"changes": [make_change(("concurrency", 1.0, 10.0))]}, id="such a change did worse"),
        pytest.param({"episode": make_model(1.0, too_many_requests_ratio=0.3)}, id="the API server sheds load"),
    ],
)
def test_capability_is_given_without_a_preparation(given):
    recommendation = decide(**given)
    assert (recommendation.preparation, recommendation.readiness.prepared) == (None, None)
    assert recommendation.readiness.present.burst_count > 0


def test_ten_workers_do_not_stay_at_the_cpu_limit_of_the_chart():
    assert list_prepared(decide(workers=10)) == {"cpu_cores": 0.5}


def test_unknown_cpu_limit_gets_a_minimum_that_counts_as_applied_with_the_workers():
    prepared = decide(cores=None)
    assert prepared.preparation.min_cpu_cores == 0.5
    assert decide(workers=10, last=prepared, cores=None).preparation is None


@pytest.mark.parametrize(("version", "is_raised"), [("1.7.0", True), ("1.3.0", False)])
def test_qps_is_raised_only_if_the_release_has_the_flag(version, is_raised):
    target = Target(replace(make_settings(1, qps=20.0, cores=0.1), version=version), KUBERAY)
    assert list_prepared(decide(target=target)).keys() - FIRST_STEP.keys() == ({"qps", "burst"} if is_raised else set())


def test_stated_burst_is_an_offer_without_a_revision_until_it_is_applied():
    policy = Policy(planned_burst=500)
    offered = decide(last=decide(), policy=policy)
    assert (offered.state, offered.status, offered.needed, offered.revision) == (State.OFFERED, Status.CHANGE, {}, 0)
    assert offered.advice == offered.preparation
    assert is_offer(offered)
    values = list_prepared(offered)
    assert values["concurrency"] > 10
    applied = decide(QUICK, values["concurrency"], offered, cores=values["cpu_cores"], qps=values["qps"], policy=policy)
    assert (applied.state, applied.preparation, applied.revision) == (State.STEADY, None, 0)


def test_offer_for_a_small_burst_does_not_lower_the_prepared_values():
    in_time = keep(occur(1, delay_seconds=8.0))
    alone = decide(None, loads=in_time, cores=None)
    assert (alone.state, alone.preparation) == (State.OFFERED, None)
    prepared = decide(SLOW, cores=None)
    joined = decide(SLOW, last=prepared, loads=in_time, cores=None)
    assert (joined.state, joined.revision, joined.advice) == (State.OFFERED, 0, joined.preparation)
    assert alone.advice.concurrency.value < joined.advice.concurrency.value == prepared.preparation.concurrency.value


def test_offer_of_few_workers_does_not_displace_the_first_preparation():
    measured = [make_kept(occur(1, delay_seconds=8.0), request_count=20)]
    assert decide(None, loads=measured).advice.concurrency.value == 4
    joined = decide(loads=measured)
    assert (joined.state, joined.advice, list_prepared(joined)) == (State.OFFERED, joined.preparation, FIRST_STEP)


def test_joined_offer_keeps_its_reason_and_gets_a_forecast_for_the_prepared_values():
    measured = [make_kept(occur(1, delay_seconds=8.0), request_count=20)]
    alone, joined = decide(None, loads=measured), decide(loads=measured)
    assert joined.joined_offer == alone.advice.new_values
    assert (joined.leading_preparation, joined.quiet_readiness) == (None, None)
    assert alone.advice.concurrency.reason in joined.advice.concurrency.reason
    assert "with 10" in joined.advice.arithmetic
    assert joined.curve.recommended == 10
    assert joined.leading_load.forecast.seconds < alone.leading_load.forecast.seconds
    assert "concurrency 4" in describe_status(joined)


def test_forecast_of_a_joined_offer_is_stored_beside_the_offers_own_values():
    inputs = make_inputs([make_kept(occur(1, delay_seconds=8.0), request_count=20)], 1, cores=0.1, costs=QUICK)
    first = advise(inputs)
    stored = msgspec.json.decode(msgspec.json.encode(first.choice), type=Choice)
    assert (stored.advice.concurrency.value, stored.raised.advice.concurrency.value) == (4, 10)
    assert advise(inputs, Previous(first.recommendation, stored)).choice.raised is stored.raised


def test_stated_burst_stays_the_reason_beside_an_offer_without_a_shortage():
    stated = decide(loads=keep(occur(1, delay_seconds=8.0)), policy=Policy(planned_burst=500))
    assert stated.leading_preparation == stated.advice


def test_offer_of_a_whole_step_keeps_the_cpu_limit_and_the_check_of_the_preparation():
    given = {"loads": keep(occur(1, delay_seconds=8.0)), "cores": None, "webhooks": None}
    assert decide(None, **given).advice.new_values == {"concurrency": 10}
    joined = decide(**given)
    assert (joined.state, joined.advice, list_prepared(joined)) == (State.OFFERED, joined.preparation, FIRST_STEP)
    assert "kubectl get" in readiness_wording.describe_check(joined)


@pytest.mark.long
def test_offer_that_only_fixes_the_cpu_limit_gets_no_workers_from_a_new_preparation():
    offered = report_on(SHARED / "recordings" / "cpu-limited-classic-queue").recommendation
    assert (offered.state, offered.preparation) == (State.OFFERED, None)
    assert list_advised(offered).keys() == {"cpu_cores"}


@pytest.mark.parametrize(("pod_seconds", "workers"), [(0.14, 16), (0.6, 10)])
def test_without_configurations_only_quick_pods_get_more_than_a_first_step(pod_seconds, workers):
    costs = replace(QUICK, pod_seconds=pod_seconds, pod_count=20)
    assert list_prepared(decide(costs, webhooks=None))["concurrency"] == workers


def test_webhook_that_refuses_pods_holds_back_only_a_burst_above_the_reference():
    refusing = make_webhooks(is_failing_open=False)
    assert not describe_limiting_webhook(decide(SLOW, webhooks=refusing))
    large = {"costs": SLOW, "policy": Policy(planned_burst=500)}
    assert list_prepared(decide(**large))["concurrency"] > 16
    held = decide(**large, webhooks=refusing)
    assert (list_prepared(held)["concurrency"], held.readiness.limiting_webhook) == (16, "policy")


@pytest.mark.parametrize("name", ["max_workers", "max_qps", "max_cpu_cores"])
def test_infinite_maximum_gives_the_usual_preparation(name):
    assert list_prepared(decide(policy=Policy(**{name: math.inf}))) == FIRST_STEP


def test_answer_without_observations_is_marked_and_gives_way_to_measured_costs():
    assumed = recommend_for_costs(Costs(), Objective(), Policy())
    assert list_prepared(assumed) == FIRST_STEP
    assert "assumed" in describe_status(assumed)
    assert "kubectl get" in readiness_wording.describe_check(assumed)
    measured = decide(SLOW, last=assumed)
    assert list_prepared(measured)["concurrency"] == 16
    assert readiness_wording.describe_assumptions(measured) == ""


def test_values_hold_except_that_the_workers_fall_and_rise_with_their_bound():
    slower = decide(SLOW, last=decide())
    assert list_prepared(slower) == FIRST_STEP
    bounded = decide(SLOW, last=slower, webhooks=make_webhooks(is_failing_open=True))
    assert list_prepared(bounded)["concurrency"] == 4
    risen = decide(SLOW, last=bounded, webhooks=make_webhooks(is_failing_open=True, seen_seats=3))
    assert list_prepared(risen)["concurrency"] == 12
    assert list_prepared(decide(last=bounded)) == FIRST_STEP


@pytest.mark.parametrize("measured_pods", [4, 50])
def test_preparation_follows_an_applied_one_only_if_its_bound_rises(measured_pods):
    webhooks = make_webhooks(is_failing_open=True)
    bounded = decide(replace(SLOW, measured_pods=measured_pods), webhooks=webhooks)
    waiting_for_lease = decide(Costs(), None, bounded)
    applied = decide(Costs(), 4, waiting_for_lease, cores=0.5, webhooks=webhooks)
    assert applied.readiness.costs == bounded.readiness.costs
    assert decide(SLOW, 4, applied, cores=0.5, webhooks=webhooks).preparation is None
    assert list_prepared(decide(SLOW, 4, applied, cores=0.5)) == {"concurrency": 16}


@pytest.mark.parametrize("pod_seconds", [0.03, 0.24, 0.6])
@pytest.mark.long
def test_healthy_week_has_no_revision_and_changes_the_preparation_at_most_once(pod_seconds):
    random, last, hourly = Random(pod_seconds), None, []
    for hour in range(7 * 24):
        by_day = replace(
            QUICK,
            pod_count=random.randint(2, 7),
            pod_seconds=pod_seconds * random.uniform(0.75, 1.25),
            measured_pods=random.randint(2, 200),
            running_count=random.randint(0, 15),
        )
        last = decide(by_day if hour % 24 < 12 else Costs(), last=last, webhooks=None, now=3600.0 * hour)
        assert (last.state, last.revision) == (State.STEADY, 0)
        hourly.append(list_prepared(last))
    assert all(hourly)
    assert len(list(groupby(hourly))) <= 2


@pytest.mark.parametrize(
    ("late_workers", "delay_seconds", "state"),
    [
        pytest.param(1, 0.5, State.OFFERED, id="far within the objective"),
        pytest.param(1, 8.0, State.ADVISED, id="near the objective"),
        pytest.param(2, 0.5, State.ADVISED, id="late with the present settings"),
    ],
)
def test_forecast_alone_asks_for_no_restart(late_workers, delay_seconds, state):
    recommendation = decide(workers=2, loads=keep(occur(late_workers)), cores=None, recent_delay_seconds=delay_seconds)
    assert recommendation.advice.concurrency.moves
    assert (recommendation.state, bool(recommendation.revision)) == (state, state is State.ADVISED)
