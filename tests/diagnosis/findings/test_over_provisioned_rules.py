from advisor.diagnosis.findings.over_provisioned import RULE
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode
from advisor.model.inputs.policy import Policy
from tests.diagnosis.builders import (
    case,
    controller,
    must_find,
    signals,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    INFO,
    facts,
    lasting,
    rate,
    table,
)

CODE = FindingCode.OVER_PROVISIONED


def _many(name="raycluster", **given):
    return controller(name, **{"workers": 16.0} | given)


@table(
    "episode, severity",
    a_quarter=(case(_many(active_workers_peak=4.0)), INFO),
    more=(case(_many(active_workers_peak=5.0)), None),
    fifteen_workers=(case(_many(workers=15.0)), None),
    twenty_reconciles=(case(_many(reconciles=20.0)), INFO),
    nineteen_reconciles=(case(_many(reconciles=19.0)), None),
    unknown_reconciles=(case(_many(reconciles=None)), INFO),
    one_long_wait=(case(_many(oldest_wait_seconds_peak=5.0)), None),
    wait_in_other_episode=(case(_many(), whole=signals(_many(queue_wait_seconds_mean=1.0))), None),
    saved_scrape=(facts(_many(counted_reconciles=100.0)), None),
    unknown_use=(case(_many(), unknown_controller("rayjob")), None),
)
def test_finding_needs_many_workers_that_stay_unused_under_load(episode, severity):
    assert rate(CODE, episode) is severity


@table("peak, fact", measured=(3.0, "at most 3"), from_the_mean=(None, "about 2"))
def test_summary_is_about_the_busiest_of_the_largest_controllers(peak, fact):
    busiest = _many("rayjob", busy_workers_mean=0.3, active_workers_peak=peak)
    finding = must_find(CODE, case(_many(), busiest, controller("rayservice", busy_workers_mean=0.5)))
    assert finding.subject == "rayjob"
    assert fact in finding.summary


@table(
    "peak, seconds, current, lowered",
    peak_of_two=(2.0, 1800.0, 16.0, 8),
    peak_of_one=(1.0, 3600.0, 16.0, 4),
    rounded_up=(1.3, 1800.0, 16.0, 6),
    short_observation=(2.0, 1799.0, 16.0, None),
    no_load=(0.9, 1800.0, 16.0, None),
    unknown_load=(None, 1800.0, 16.0, None),
    just_above=(2.0, 1800.0, 9.0, 8),
    already_there=(2.0, 1800.0, 8.0, None),
    already_below=(2.0, 1800.0, 7.0, None),
    unknown_workers=(2.0, 1800.0, None, None),
)
def test_workers_are_lowered_to_four_times_the_peak(peak, seconds, current, lowered):
    episode = case(unknown_controller(active_workers_peak=peak), window=lasting(seconds))
    advice = RULE.lower_workers(episode, current, Policy())
    assert (advice.value if advice.direction is Direction.LOWER else None) == lowered


def test_any_known_use_outranks_an_unknown_mean():
    assert must_find(CODE, case(_many(busy_workers_mean=None), _many("rayjob"))).subject == "rayjob"
