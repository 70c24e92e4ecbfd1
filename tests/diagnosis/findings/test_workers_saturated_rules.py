import pytest

from advisor.diagnosis.candidates import SLIGHT, Support
from advisor.diagnosis.findings.workers_saturated import describe_shortage
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    budget,
    case,
    classic_client,
    client,
    demand,
    estimated,
    key,
    must_find,
    points,
    process,
    saturated,
    settings,
    signal,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    facts,
    objects,
    rate,
    suspect,
    table,
)

CODE = FindingCode.WORKERS_SATURATED
THROTTLED = process(cpu_throttled_ratio=0.6, cpu_throttled_seconds=10.0)
SLOW_WRITES = client(write_api_seconds_mean=0.3)


def _cpu(share, **others):
    return budget(cpu=estimated("time_share", share, low=share, high=share), **others)


def _describe(episode):
    return describe_shortage(episode, episode.signals.controllers[0])


@table(
    "episode, severity",
    one_waits_on_average=(case(saturated(backlog_mean=1.0, utilisation=0.5)), CRITICAL),
    burst_with_idle_workers=(case(saturated(backlog_mean=0.9, utilisation=0.69)), None),
    burst_with_busy_workers=(case(saturated(backlog_mean=0.9, utilisation=0.7)), CRITICAL),
    cpu_explains_half=(case(saturated(), THROTTLED, _cpu(0.5)), None),
    cpu_explains_less=(case(saturated(), THROTTLED, _cpu(0.49)), CRITICAL),
)
def test_finding_needs_a_lasting_backlog_without_another_cause(episode, severity):
    assert rate(CODE, episode) is severity


@table(
    "parts, seconds",
    nothing_else=((saturated(), _cpu(0.2)), 2000),
    external_calls=((saturated(), budget(external=0.3)), 1400),
    single_worker=((saturated(), SLOW_WRITES, budget(api_server=0.5)), 2000),
    all_three=(
        (saturated(workers=4.0), SLOW_WRITES, THROTTLED, _cpu(0.2, api_server=0.5, external=0.1)),
        2000 * (1 - 0.45 - 0.2 - 0.1),
    ),
    more_than_all=((saturated(), THROTTLED, _cpu(0.9, external=0.3)), 0),
)
def test_lost_time_is_the_backlog_less_the_shares_of_other_causes(parts, seconds):
    assert _describe(case(*parts)).lost_seconds == pytest.approx(seconds)


@table(
    "episode, cause, refuted, fact",
    limiter_share=(case(budget(client_limiter=signal("time_share", 0.05))), FindingCode.CLIENT_THROTTLED, False, "5%"),
    rough_limiter_share=(
        case(budget(client_limiter=estimated("time_share", 0.05, low=0.0, high=0.9))),
        FindingCode.CLIENT_THROTTLED,
        False,
        "mean",
    ),
    limiter_off=(case(budget(), settings(qps=-1.0)), FindingCode.CLIENT_THROTTLED, False, "off"),
    negligible_waits=(case(budget()), FindingCode.CLIENT_THROTTLED, False, "hardly"),
    limiter_unknown=(facts(unknown_controller()), FindingCode.CLIENT_THROTTLED, None, "unknown"),
    cpu_unknown=(case(process(cpu_cores=1.0)), FindingCode.CPU_LIMITED, None, "CPU"),
    measured_write=(case(client(inferred_write_seconds_mean=0.02)), FindingCode.API_SERVER_SLOW, False, "10 ms"),
    inferred_write=(
        case(classic_client(inferred_write_seconds_mean=0.02)),
        FindingCode.API_SERVER_SLOW,
        False,
        "20 ms",
    ),
    no_objects=(case(saturated()), FindingCode.HOT_KEY, None, "not known"),
    hot_object_alone=(case(key()), FindingCode.HOT_KEY, True, "90%"),
)
def test_check_answers_with_the_best_known_figure(episode, cause, refuted, fact):
    (check,) = (check for check in _describe(episode).checks if check.cause is cause)
    assert check.refuted is refuted
    assert fact in check.answer


@table("share, is_hot", below=(0.49, False), half=(0.5, True), above=(0.9, True))
def test_waits_of_others_are_mentioned_beside_a_hot_object(share, is_hot):
    check = _describe(case(saturated(), key(share=share))).checks[3]
    assert (check.refuted, "others" in check.answer) == (False, is_hot)


def _workers(count, *parts, **figures):
    return facts(unknown_controller(max_concurrent_reconciles=count, **figures), *parts)


@table(
    "episode, weight, support, fact",
    unknown=(_workers(None, settings()), 0.8, Support.NONE, "not known"),
    no_controller=(facts(NO_CONTROLLERS), 0.8, Support.NONE, "not known"),
    one=(_workers(1.0), 0.8, Support.NONE, "single"),
    two_with_qps=(_workers(2.0, settings()), 0.64, Support.SETTING, "2 "),
    five_with_objects=(_workers(5.0, objects(raycluster=100)), 0.4, Support.SETTING, "5 "),
    five_with_batch=(_workers(5.0, demand(items_in_burst=100.0)), 0.4, Support.SETTING, "5 "),
    five_with_cpu_limit=(_workers(5.0, settings(qps=None, cpu_limit_cores=1.0)), 0.4, Support.SETTING, "5 "),
    thirteen=(_workers(13.0, settings()), 0.2, Support.NONE, "13 "),
    idle=(_workers(1.0, utilisation=0.69), SLIGHT, Support.NONE, "idle"),
    backlog=(_workers(1.0, utilisation=0.5, backlog_peak=1.0, distinct_keys=1.0), 0.8, Support.NONE, "objects wait"),
)
def test_weight_falls_with_the_number_of_workers(episode, weight, support, fact):
    candidate = suspect(CODE, episode)
    assert (candidate.weight, candidate.support) == (pytest.approx(weight), support)
    assert fact in candidate.reason


@table(
    "episode",
    short_waits=case(),
    few_objects=_workers(4.0, distinct_keys=4.0),
    levelled_off=_workers(4.0, scaling=points(w2=1.0, w4=1.0)),
)
def test_enough_workers_are_not_suspect(episode):
    assert suspect(CODE, episode) is None


@table(
    "first",
    shorter_waits=saturated("rayjob", backlog_mean=2.0),
    unknown_waits=saturated("rayjob", waiting_key_seconds=None),
)
def test_controller_with_the_longest_total_wait_is_the_subject(first):
    assert must_find(CODE, case(first, saturated())).subject == "raycluster"


def test_api_server_check_is_unanswered_without_the_time_of_a_write():
    assert (
        _describe(case(classic_client(write_requests_per_second=None, post_requests_per_second=None))).checks[2].refuted
        is None
    )
