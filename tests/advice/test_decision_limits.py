"""Every path to a recommendation stays within the limits that apply to it, and the user's word is one of them."""

import math
from random import Random

import pytest
from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.decision import Previous, advise
from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Purpose
from advisor.advice.loads.rulings import Effect, Ruling
from advisor.advice.patches import Target
from advisor.advice.results.choice import SizingMethod
from advisor.analysis import Options, override
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Direction
from advisor.model.advice import RecommendationState as State
from advisor.model.inputs.change import list_changed_values
from advisor.model.inputs.policy import Policy
from advisor.model.readiness import Costs
from advisor.model.setting_values import SettingValues
from advisor.model.webhooks import MeasuredWebhook, PodWebhook, WebhookLoad
from advisor.report.summary.recommendation_wording import describe_status
from advisor.service.configuration.settings import load_config
from tests.advice.backlogs import list_advised, make_backlog, recommend
from tests.advice.trials import SKIPPED, keep, make_inputs, make_kept, make_model, make_rulings, make_settings, occur

SERVED_BY_16 = (occur(16, delay_seconds=6.0), occur(4, day=1, delay_seconds=27.0))


def lose(before, after):
    return HarmfulChange(0.0, list_changed_values(SettingValues(before), SettingValues(after)), is_blamed=True)


def test_hard_limit_says_what_it_costs_and_withdraws_what_was_asked_for():
    loads = keep(*SERVED_BY_16)
    held = recommend(4, last=recommend(4, loads=loads), loads=loads, policy=Policy(max_workers=4, hard_limits=True))
    assert (list_advised(held), held.needed, held.state) == ({}, {}, State.LATE)
    assert all(fact in describe_status(held) for fact in ("policy.max_workers = 4", "27 s", "6 s"))


@pytest.mark.parametrize(("policy", "is_named"), [(Policy(max_workers=4), True), (Policy(max_workers=16), False)])
def test_values_beyond_a_soft_maximum_name_the_setting_that_forbids_them(policy, is_named):
    made = recommend(4, loads=keep(*SERVED_BY_16), policy=policy)
    assert list_advised(made) == {"concurrency": 16}
    assert ("policy.hard_limits" in describe_status(made)) is is_named


@pytest.mark.parametrize(
    ("policy", "workers"),
    [
        pytest.param(Policy(), 64, id="not stated"),
        pytest.param(Policy(max_workers=32.0), 32, id="in Python"),
        pytest.param(override(Options(), ("policy.max_workers=32",)).policy, 32, id="with --set"),
        pytest.param(
            load_config(None, {"KUBERAY_ADVISOR_POLICY_MAX_WORKERS": "32"}, {}).analysis.policy,
            32,
            id="for the service",
        ),
    ],
)
def test_default_maximum_is_hard_only_if_the_user_has_stated_it(policy, workers):
    made = recommend(20, make_backlog(20, arriving=60.0), policy=replace(policy, hard_limits=True))
    assert list_advised(made)["concurrency"] == workers


@pytest.mark.parametrize("is_inherited", [False, True])
def test_hard_limit_is_named_during_a_backlog_and_lowers_no_present_value(is_inherited):
    backlog = make_backlog(8, arriving=20.0, is_inherited=is_inherited, is_measured=False)
    held = recommend(8, backlog, policy=Policy(max_workers=4, hard_limits=True))
    assert (list_advised(held), held.advice.limiting_maximum) == ({}, "policy.max_workers")


def test_qps_is_sized_for_the_bounded_workers():
    backlog = make_backlog(2, arriving=20.0, used_qps=30.0)
    assert "qps" in list_advised(recommend(2, backlog))
    assert list_advised(recommend(2, backlog, policy=Policy(max_workers=4, hard_limits=True))) == {"concurrency": 4}


@pytest.mark.parametrize(("old_memory_bytes", "workers"), [(2048e6, 10), (512e6, None)])
def test_workers_come_back_beside_oom_kills_only_together_with_a_lost_memory_limit(old_memory_bytes, workers):
    settings = make_settings(1, memory_limit_bytes=512e6)
    rulings = make_rulings(concurrency=Ruling(Effect.HARMFUL, "", is_for_memory=True))
    killed = make_kept(occur(1), rulings=rulings, settings=settings).model
    reset = lose({"concurrency": 10.0, "memory_bytes": old_memory_bytes}, settings.values)
    made = recommend(1, target=Target(settings, KUBERAY), episode=killed, harmful=reset)
    assert list_advised(made).get("concurrency") == workers


@pytest.mark.parametrize(("seconds_ago", "bounded"), [(0.0, {"concurrency", "qps"}), (300.0, set())])
def test_refusals_bound_a_step_only_while_they_last(seconds_ago, bounded):
    refused = make_model(1.0, too_many_requests_ratio=0.3)
    kept = replace(make_kept(occur(1)), model=refused)
    inputs = make_inputs([kept], 1, episode=refused, now=refused.window.end + seconds_ago)
    assert find_limits(inputs).list_ceilings(Purpose.STEP).keys() == bounded


def draw_situation(random):
    """Return the arguments of `make_inputs` for an operator with any mix of reasons for higher values."""
    workers = random.choice((1, 2, 4, 10, 20))
    qps, cores = random.choice((20.0, 100.0)), random.choice((None, 0.1, 1.0))
    settings = replace(make_settings(workers, qps, cores), version=random.choice(("1.3.0", "1.8.0", "1.8.0")))
    late = occur(workers, day=2, qps=qps, cores=cores)
    histories = (
        lambda: (),
        lambda: keep(late),
        lambda: keep(occur(workers, 1.0, qps=qps), is_slow=True),
        lambda: keep(replace(late, is_late=False, delay_seconds=8.0)),
        lambda: keep(occur(64, delay_seconds=2.0, qps=500.0, cores=4.0), late),
        lambda: keep(occur(1, 0.25), occur(32, 2.0, 1, **SKIPPED)),
        lambda: [make_kept(late, needs=random.choice(("qps", "cpu_cores")))],
    )
    given = {"loads": random.choice(histories)(), "workers": workers, "target": Target(settings, KUBERAY)}
    given["costs"] = Costs(pod_seconds=random.choice((0.03, 0.6)), assumed=(), measured_pods=50)
    given["webhooks"] = ()
    if random.random() < 0.3:
        given["backlog"] = make_backlog(workers, arriving=5.0 * workers, used_qps=qps, used_cores=0.1)
    if random.random() < 0.2:
        before = {"concurrency": 24.0, "qps": random.choice((-1.0, 500.0)), "cpu_cores": 4.0}
        given["harmful"] = lose(before, settings.values)
    return given


def draw_webhook(random):
    webhook = PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
    load = WebhookLoad(since=0.0, until=60.0, call_count=10.0, call_seconds=random.uniform(1.0, 9.0), workers=1.0)
    return MeasuredWebhook(webhook=webhook, load=load)


def list_rises(recommendation):
    """Yield the purpose, setting and value of each rise. A preparation that has joined an offer includes a step."""
    purpose = Purpose.RESTORATION if recommendation.state is State.GOING_BACK else Purpose.STEP
    advices = {purpose: recommendation.advice.after_upgrade()}
    if recommendation.preparation not in (None, recommendation.advice):
        advices[Purpose.PREPARATION] = recommendation.preparation
    for purpose, advice in advices.items():
        for name, knob in advice.knobs():
            if knob.moves and knob.direction is Direction.RAISE:
                yield purpose, name, advice.new_values.get_limit(name)


@pytest.mark.long
def test_no_raised_value_exceeds_a_limit_that_applies_to_it():
    paths = set()
    for seed in range(1000):
        random = Random(seed)
        given = draw_situation(random)
        unlimited = advise(make_inputs(**given))
        previous = random.choice((None, Previous(unlimited.recommendation, unlimited.choice)))
        maxima = {
            "concurrency": random.choice((0.0, 3.0, 7.5, 12.0, 32.0, math.inf)),
            "qps": random.choice((10.0, 50.0, 150.0, math.inf)),
            "cpu_cores": random.choice((0.05, 0.3, 1.5, math.inf)),
        }
        policy = Policy(
            hard_limits=True,
            max_workers=maxima["concurrency"],
            max_qps=maxima["qps"],
            max_cpu_cores=maxima["cpu_cores"],
            cautious=random.random() < 0.3,
            planned_burst=random.choice((None, 500)),
        )
        given["webhooks"] = random.choice((None, (), (draw_webhook(random),)))
        inputs = make_inputs(**given, policy=policy, is_quick=random.random() < 0.2)
        decision = advise(inputs, previous)
        standing = {} if previous is None else unlimited.recommendation.needed
        limits = find_limits(make_inputs(**given, policy=policy, unapplied=standing))
        for purpose, name, value in list_rises(decision.recommendation):
            assert value <= maxima.get(name, math.inf), (seed, name)
            assert value <= limits.get_ceiling(name, purpose).value, (seed, name)
            paths.add(decision.choice.method if purpose is Purpose.STEP else purpose)
    assert paths >= {*SizingMethod, *Purpose} - {SizingMethod.WAIT, Purpose.STEP}
