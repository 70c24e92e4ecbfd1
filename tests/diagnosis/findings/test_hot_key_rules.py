import re

import pytest
from msgspec.structs import replace

from advisor.diagnosis.candidates import LIKELY, REMOTE
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    case,
    client,
    controller,
    demand,
    key,
    must_find,
    process,
    saturated,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    INFO,
    WARNING,
    facts,
    lasting,
    list_values,
    objects,
    of_other_operator,
    rate,
    table,
    weigh,
)

CODE = FindingCode.HOT_KEY
QUIET = client(post_requests_per_second=0.0)
WAITING = controller(depth_mean=1.0, queue_wait_seconds_mean=5.0, busy_workers_mean=1.0)


def _hot(count=100, share=0.9, pods=0, **fields):
    return replace(key(share=share, reconciles=count, pods_created=pods), **fields)


def _unnamed(count):
    return key("", reconciles=count, pods_created=0)


@table(
    "episode, severity",
    once_a_second=(case(_hot(100)), WARNING),
    less_often=(case(_hot(99)), None),
    twenty_reconciles=(case(_hot(20), window=lasting(10.0)), WARNING),
    nineteen_reconciles=(case(_hot(19), window=lasting(10.0)), None),
    real_work=(case(_hot(499), controller(api_calls_per_reconcile=1.0)), None),
    real_work_in_loop=(case(_hot(500), controller(api_calls_per_reconcile=1.0)), WARNING),
    few_requests=(case(_hot(100), controller(api_calls_per_reconcile=0.9)), WARNING),
    unknown_controller=(case(_hot(100), controller("rayjob", api_calls_per_reconcile=1.0)), WARNING),
    guessed_share=(facts(_unnamed(499)), None),
    stated_share=(facts(_unnamed(100), controller(hottest_key_share=0.9)), WARNING),
    a_minute=(case(_hot(10, since=1040.0, last=1100.0)), INFO),
    longer=(case(_hot(10, since=1000.0, last=1100.0)), INFO),
    less_than_a_minute=(case(_hot(10, since=1041.0, last=1100.0)), None),
    half_a_worker=(case(_hot(10, 0.5), controller(busy_workers_mean=1.0)), INFO),
    less_than_half_a_worker=(case(_hot(10, 0.5), controller(busy_workers_mean=0.9)), None),
    waits_for_itself=(case(_hot(10, pods=10), WAITING), WARNING),
    scales_up=(case(_hot(10, pods=11), WAITING), CRITICAL),
    wait_without_queue=(case(_hot(10), controller(queue_wait_seconds_mean=5.0)), None),
)
def test_severity_follows_rate_duration_and_wait(episode, severity):
    assert rate(CODE, episode) is severity


@table("last, until", half_a_minute_ago=(1070.0, None), earlier=(1069.0, 1069.0), just_now=(1090.0, None))
def test_load_is_over_after_more_than_half_a_minute(last, until):
    assert must_find(CODE, case(_hot(since=1000.0, last=last))).until == until


@table(
    "episode, seconds",
    named=(case(_hot(), WAITING), 100 + 0.9 * 100),
    unidentified=(
        case(controller(depth_mean=2.0, busy_workers_mean=1.0, blocked_ratio=0.9, longest_running_seconds=9.0)),
        200 + 100,
    ),
)
def test_lost_time_is_the_own_wait_plus_the_busy_time(episode, seconds):
    assert must_find(CODE, episode).lost_seconds == pytest.approx(seconds)


def test_queue_figures_are_those_of_the_objects_controller():
    episode = case(_hot(), controller("rayjob"), controller(queue_wait_seconds_mean=0.2))
    assert list_values(CODE, episode)[-1] == 0.2


@table(
    "one_key, beginning",
    at_limit=(_hot(100), "team/big is reconciled 1"),
    faster=(_hot(300), "team/big is reconciled 3"),
    slower=(_hot(99), "team/big takes"),
    unnamed=(_unnamed(99), "The busiest object of raycluster takes"),
)
def test_summary_gives_the_rate_from_one_reconcile_a_second(one_key, beginning):
    assert must_find(CODE, facts(one_key, WAITING)).summary.startswith(beginning)


@table(
    "episode, value, has_pods",
    hot_period=(case(_hot(hot_share=0.7)), 0.7, True),
    no_hot_period=(facts(_hot(hot_share=None)), 100, False),
    other_operator=(of_other_operator(case(_hot())), 0.9, False),
)
def test_load_is_shown_as_share_or_count(episode, value, has_pods):
    line = must_find(CODE, episode).evidence[0]
    assert (line.value, "Pods" in line.text) == (value, has_pods)


@table(
    "one_key, words",
    namespaced=(_hot(), ["raycluster/big", "--namespace=team"]),
    no_kind_or_namespace=(_hot(controller="pod-gc", namespace=""), ["KIND/big", "--output=yaml"]),
)
def test_command_names_kind_and_namespace_if_known(one_key, words):
    assert must_find(CODE, case(one_key)).next_steps[1].split()[2:4] == words


def _loop(per_second, *parts, seconds=100.0, **figures):
    looping = controller(reconciles_per_second=per_second, **{"distinct_keys": 10.0} | figures)
    return case(looping, *parts, QUIET, window=lasting(seconds))


@table(
    "episode, severity",
    twice_a_second=(_loop(20.0), WARNING),
    less_often=(_loop(19.9), None),
    only_timers=(_loop(10.0, api_calls_per_reconcile=0.9), WARNING),
    only_timers_less_often=(_loop(9.9, api_calls_per_reconcile=0.9), None),
    one_request_each=(_loop(19.0, api_calls_per_reconcile=1.0), None),
    ten_pods_each=(_loop(49.0, objects(pod=100)), None),
    ten_pods_each_in_loop=(_loop(50.0, objects(pod=100)), WARNING),
    fewer_pods=(_loop(20.0, objects(pod=99)), WARNING),
    short_resync=(_loop(39.0, demand(resync_seconds=0.5)), None),
    more_than_short_resync=(_loop(40.0, demand(resync_seconds=0.5)), WARNING),
    a_minute=(_loop(30.0, seconds=60.0), WARNING),
    shorter=(_loop(30.0, seconds=59.0), None),
    unknown_objects=(_loop(30.0, distinct_keys=None), None),
    existing_objects=(_loop(30.0, objects(raycluster=10), distinct_keys=0.0), WARNING),
    backlog=(_loop(30.0, backlog_peak=1.0), None),
    posts=(_loop(20.0, client(post_requests_per_second=2.0)), None),
    fewer_posts=(_loop(20.0, client(post_requests_per_second=1.9)), WARNING),
    batch=(_loop(30.0, demand(items_in_burst=5.0)), None),
    one_new_pod=(_loop(30.0, demand(pods_created=1.0)), None),
    no_new_pod=(_loop(30.0, demand(pods_created=0.0)), WARNING),
    failures=(_loop(30.0, error_ratio=0.2), None),
)
def test_loop_is_a_rate_that_nothing_else_explains(episode, severity):
    assert rate(CODE, episode) is severity


def test_fastest_loop_is_reported_with_two_of_its_objects():
    keys = [_hot(9, 0.4, controller="rayjob"), *(_hot(9, share) for share in (0.3, 0.2, 0.1))]
    slower = controller("rayjob", reconciles_per_second=20.0, distinct_keys=2.0)
    finding = must_find(CODE, _loop(30.0, slower, *keys))
    assert (finding.subject, finding.lost_seconds) == ("raycluster", 4)
    assert [line.value for line in finding.evidence[:3]] == [0.3, 0.2, 30]
    assert re.findall(r"[\d.]*\d", finding.summary) == ["10", "3"]
    assert "Nothing waits" in finding.summary


def _events(count, *parts, **figures):
    return facts(unknown_controller(reconciles=count, **figures), *parts, unknown_client(write_requests_per_second=0.1))


def _busiest(share, busy_seconds, **figures):
    return facts(unknown_controller(busy_worker_seconds=busy_seconds, **figures), _hot(share=share))


@table(
    "episode, weight",
    backlog=(case(saturated()), None),
    no_controller=(case(NO_CONTROLLERS), None),
    five_events_a_second=(_events(500.0), LIKELY),
    fewer_events=(_events(499.0), REMOTE),
    one_event_for_each_object=(_events(300.0, objects(raycluster=3)), LIKELY),
    fewer_for_each_object=(_events(299.0, objects(raycluster=3)), REMOTE),
    enough_beside_timers=(_events(1000.0, requeue_after_ratio=0.5), LIKELY),
    mostly_timers=(_events(1000.0, requeue_after_ratio=0.51), REMOTE),
    own_writes=(_events(1000.0, client(write_requests_per_second=6.0)), REMOTE),
    two_cores=(case(process(cpu_cores=2.0)), LIKELY),
    fewer_cores=(case(process(cpu_cores=1.9)), REMOTE),
    two_cores_with_object=(case(process(cpu_cores=2.0), objects(raycluster=1)), REMOTE),
    two_cores_with_delay=(case(process(cpu_cores=2.0), controller(utilisation=0.8)), REMOTE),
    half_of_one_worker=(_busiest(0.5, 100.0), LIKELY),
    most_of_one_worker=(_busiest(0.9, 100.0), LIKELY),
    small_share=(_busiest(0.49, 400.0), None),
    idle_workers=(_busiest(0.5, 99.0), None),
    rate_known=(_busiest(0.9, 100.0, reconciles_per_second=1.0), None),
)
def test_weight_follows_the_signs_of_a_hot_object(episode, weight):
    assert weigh(CODE, episode) == weight
