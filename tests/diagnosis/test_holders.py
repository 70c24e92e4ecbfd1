"""Large scale-ups that hold the workers are named, are not called endless, and get more workers beside them."""

import pytest
from msgspec.structs import replace

from advisor.advice.loads.rulings import Effect, read_rulings
from advisor.diagnosis import causes
from advisor.diagnosis.engine import diagnose
from advisor.model.incident import RequestCount, RequestKind
from advisor.model.inputs.policy import Policy
from tests.diagnosis import builders
from tests.diagnosis.incident_cases import ONGOING, OVER, POD_SECONDS, holding, judge, writing


def explain(case, incident=ONGOING):
    return judge([case], replace(incident, kinds=(RequestCount(RequestKind.RAYJOB, 9),))).incidents[0]


def rule_on_workers(case):
    return read_rulings(diagnose(case), Policy(), is_simulated=False).concurrency


@pytest.mark.parametrize(
    ("workers", "missing", "incident", "work"),
    [
        (1, (310,), ONGOING, "It creates Pods: 310 of 500 are left."),
        (2, (310, 312), ONGOING, "They create Pods: 310 of 500 and 312 of 500 are left."),
        (2, (310, 312, 498, 2, 2), ONGOING, "They create Pods: 310 of 500 and 312 of 500 are left."),
        (4, (300,) * 4, ONGOING, "They create Pods: 1,200 of 2,000 are left."),
        (2, (), ONGOING, "They have created 300 Pods"),
        (2, (), OVER, "They created 300 Pods"),
    ],
    ids=["one", "two", "a third one waits", "four", "without objects", "over"],
)
def test_scale_ups_behind_a_webhook_are_named_with_what_is_left(workers, missing, incident, work):
    explained = explain(holding(workers, missing=missing), incident)
    assert explained.cause == "workers-saturated"
    assert explained.holders == tuple(f"RayCluster team/c{n}" for n in range(workers))
    assert explained.account.startswith(work)


@pytest.mark.parametrize(
    "given",
    [{"missing": (310, 312, *[498] * 7)}, {"pods": 9, "missing": (8, 8)}, {"blocked_ratio": 0.9}],
    ids=["the first of many large ones", "small ones", "only their own keys wait"],
)
def test_clusters_that_do_not_stand_out_or_delay_others_are_not_named(given):
    explained = explain(holding(**given))
    assert explained.holders == ()
    assert "Pods" not in explained.account


@pytest.mark.parametrize("has_log", [True, False])
@pytest.mark.parametrize("workers", [1, 2, 4])
def test_more_workers_are_needed_beside_scale_ups(workers, has_log):
    assert rule_on_workers(holding(workers, has_log=has_log)).effect is Effect.NEEDED


def test_server_that_sheds_load_gets_no_more_workers():
    client = builders.loaded_client(too_many_requests_ratio=0.3)
    assert rule_on_workers(holding(4, client=client)).effect is Effect.HARMFUL


@pytest.mark.parametrize(
    ("name", "client", "stuck"),
    [
        ("raycluster", writing(6.0, POD_SECONDS), 0.0),
        ("raycluster", builders.classic_client(post_requests_per_second=6.0, write_requests_per_second=6.5), 0.0),
        ("raycluster", writing(0.1, POD_SECONDS), 2.0),
        ("rayjob", writing(6.0, POD_SECONDS), 2.0),
    ],
    ids=["creates Pods", "a release without request times", "hardly writes", "another controller writes"],
)
def test_reconciles_are_stuck_only_if_they_do_not_write(name, client, stuck):
    case = holding(name=name, client=client, has_log=False)
    assert causes.count_stuck_workers(case, case.signals.controllers[0]) == stuck


@pytest.mark.parametrize(
    "given",
    [
        {"longest_running_seconds": 8.0, "oldest_wait_seconds_peak": 8.0},
        {"longest_running_seconds": 40.0},
        {"blocked_ratio": 0.9},
    ],
    ids=["few writes in a reconcile", "a wait for many reconciles", "only their own keys wait"],
)
def test_other_backlogs_are_not_held(given):
    case = holding(**given)
    assert not causes.are_workers_held(case, case.signals.controllers[0])
