"""No step up goes beyond what a webhook is known to answer in time. One that refuses Pods always allows 16 workers."""

from itertools import accumulate
from typing import NamedTuple

import msgspec
import pytest
from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.webhook_rates import count_safe_workers, estimate_rate, follow_inferred_webhooks, follow_webhook
from advisor.analysis import Options, override
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.inputs.source_opening import open_source
from advisor.analysis.pipeline import Past, follow_operator
from advisor.model.advice import PodSpan, RecommendationState, Writes
from advisor.model.inputs.change import ChangedSetting
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.model.webhooks import MeasuredWebhook, PodWebhook, WebhookLoad
from advisor.report.summary.action_wording import describe_action
from advisor.signals.metrics.inferred_webhooks import infer_pod_webhooks
from advisor.signals.metrics.webhook_loads import list_pod_webhooks, list_webhook_loads
from advisor.signals.samples.series_names import FAILED_OPEN
from advisor.sources.metrics.webhook_samples import list_webhook_samples
from advisor.sources.recordings.pseudonyms import Pseudonyms
from advisor.sources.specs import FileSpec, SourceSpec
from fakes.reports import UNSIMULATED
from tests.advice.backlogs import list_advised, make_backlog, recommend
from tests.advice.server_rows import learn, make_pods
from tests.advice.trials import SKIPPED, keep, occur
from tests.signals.builders import every, series, store
from tests.support import SHARED

POLICY = PodWebhook(name="policy.example.com", is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
REQUESTS = "apiserver_request_duration_seconds"
DURATION = "apiserver_admission_webhook_admission_duration_seconds"


class Minute(NamedTuple):
    """A minute in which each worker always waits for a Pod of some seconds."""

    workers: int
    seconds: float
    failed_ratio: float = 0.0
    quick_calls: float = 0.0  # of other clients, which take a millisecond each
    webhook_share: float = 1.0  # of a Pod's time
    is_seen: bool = True  # whether the operator talks to the API server that is read

    @property
    def pod_count(self):
        return round(60.0 * self.workers / self.seconds)

    @property
    def seen_count(self):
        return self.pod_count if self.is_seen else 0


def measure(*minutes, webhook=POLICY, earlier=(), start=0.0):
    """Return what the operator's Pods and the API server's counters of some minutes show about a webhook."""

    def count(name, labels, get_increase):
        return series(name, labels, every(60.0, *accumulate(map(get_increase, minutes), initial=0.0), start=start))

    def sum_webhook_seconds(minute):
        return minute.seen_count * minute.seconds * minute.webhook_share + 0.001 * minute.quick_calls

    named = {"name": webhook.name, "type": "validating"}
    calls, pods = named | {"operation": "CREATE"}, {"verb": "POST", "resource": "pods"}
    counters = store(
        count(f"{DURATION}_count", calls, lambda minute: minute.seen_count + minute.quick_calls),
        count(f"{DURATION}_sum", calls, sum_webhook_seconds),
        count(f"{REQUESTS}_count", pods, lambda minute: 2 * minute.seen_count),  # with their bindings
        count(
            f"{REQUESTS}_sum", pods, lambda minute: minute.seen_count * minute.seconds * max(0.4, minute.webhook_share)
        ),
        count(FAILED_OPEN, named, lambda minute: minute.seen_count * minute.failed_ratio * webhook.is_failing_open),
    )
    spans = [make_span(minute, start + 60.0 * number) for number, minute in enumerate(minutes) if minute.workers]
    return follow_webhook(webhook, list_webhook_loads(counters, webhook, spans), earlier, start + 60.0 * len(minutes))


def make_span(minute, since):
    failed_count = round(minute.pod_count * minute.failed_ratio)
    count = minute.pod_count - failed_count
    pods = Writes(parallel=minute.workers, seconds=minute.seconds, count=count, failed_count=failed_count)
    window = Window(since, since + 60.0)
    return PodSpan(
        window, pods, has_backlog=True, sending_seconds=60.0, are_only_pods_slow=True, workers=minute.workers
    )


def count_allowed(known):
    return known.load and count_safe_workers(known.webhook, estimate_rate(known.webhook, known.load))


def allow(workers):
    """Return a webhook whose bound is some workers."""
    return measure(Minute(1, 2.4 / workers))


def recommend_for_backlog(workers, *webhooks, **given):
    return recommend(workers, make_backlog(workers, arriving=30.0), webhooks=webhooks, **given)


ONE, TWO = Minute(1, 0.9), Minute(2, 0.9)
REFUSED = Minute(2, 0.01, failed_ratio=1.0)


@pytest.mark.parametrize(
    ("minutes", "workers"),
    [
        pytest.param([ONE], 2, id="one call in its mean time"),
        pytest.param([ONE, TWO], 5, id="the rate has grown"),
        pytest.param([ONE, TWO, Minute(5, 2.25)], 5, id="two seats are full"),
        pytest.param([Minute(4, 1.6, failed_ratio=0.1)], 4, id="the slowest calls time out already"),
        pytest.param([Minute(1, 0.03)], 80, id="a quick webhook"),
        pytest.param([Minute(1, 1.3)], 2, id="a second call just fits"),
        pytest.param([Minute(1, 1.5)], 1, id="a second call could time out"),
        pytest.param([TWO, ONE], 5, id="less load"),
        pytest.param([TWO, Minute(2, 2.0)], 2, id="it has become slower"),
        pytest.param([TWO, Minute(2, 2.0), ONE], 5, id="a slow spell has ended"),
        pytest.param([Minute(1, 2.0), Minute(1, 0.1)], 24, id="cold first calls"),
        pytest.param([Minute(8, 0.9), Minute(8, 2.3), ONE], 8, id="a light load does not show that seats are back"),
        pytest.param([Minute(1, 0.9, quick_calls=500)], 2, id="other objects are judged faster"),
        pytest.param([Minute(0, 0.9, quick_calls=500)], None, id="an idle operator"),
        pytest.param([Minute(1, 0.8, webhook_share=0.1)], 30, id="the Pods are slow for another reason"),
        pytest.param([Minute(1, 0.9, quick_calls=500, is_seen=False)], 2, id="another API server was read"),
        pytest.param([TWO, Minute(10, 3.0, is_seen=False)], 5, id="whose skipped calls are no answers"),
        pytest.param([Minute(0, 0.9)], None, id="no calls"),
        pytest.param([Minute(1, 3.0, failed_ratio=1.0)], None, id="dead"),
        pytest.param([TWO, *[REFUSED] * 11], 5, id="a long outage"),
        pytest.param([TWO, REFUSED], 5, id="a short outage"),
        pytest.param([ONE, Minute(1, 0.72, failed_ratio=0.2)], 2, id="an outage of seconds"),
        pytest.param([TWO, *[Minute(32, 3.0, failed_ratio=1.0)] * 11], 5, id="overloaded, not dead"),
        pytest.param(
            [Minute(workers, 0.3, failed_ratio=0.1) for workers in (1, 7)], 50, id="some calls hang at any load"
        ),
    ],
)
def test_workers_that_a_webhook_allows(minutes, workers):
    assert count_allowed(measure(*minutes)) == workers


def test_timeouts_of_a_refusing_webhook_are_no_answers():
    overloaded = Minute(20, 2.9, failed_ratio=0.7)
    assert count_allowed(measure(TWO, overloaded, webhook=replace(POLICY, is_failing_open=False))) == 5


def test_load_that_an_earlier_release_stored_bounds_until_pods_are_measured():
    webhook = replace(POLICY, is_called_for_events=True)
    load = WebhookLoad(since=-60.0, until=0.0, call_count=100.0, call_seconds=3.0, workers=1.0)
    stored = MeasuredWebhook(webhook=webhook, load=load)
    assert count_allowed(stored) == 40
    assert count_allowed(measure(ONE, webhook=webhook, earlier=[stored])) == 2


@pytest.mark.parametrize(("days", "workers"), [(1, 5), (15, 2)])
def test_rate_outlasts_its_samples_as_long_as_loads_are_kept(days, workers):
    assert count_allowed(measure(ONE, earlier=[measure(TWO)], start=days * 86_400.0)) == workers


def test_new_timeout_applies_to_the_known_rate():
    assert count_allowed(measure(webhook=replace(POLICY, timeout_seconds=10.0), earlier=[measure(TWO)])) == 17


@pytest.mark.parametrize(("workers", "bound", "advised"), [(1, 2, 2), (2, 3, 3), (2, 5, 5), (5, 6, None), (8, 2, None)])
def test_backlog_gets_the_workers_of_the_bound_and_names_the_webhook(workers, bound, advised):
    recommendation = recommend_for_backlog(workers, allow(bound))
    assert list_advised(recommendation).get("concurrency") == advised
    assert POLICY.name in recommendation.advice.next_limit


def test_each_webhook_is_judged_by_its_own_time_and_timeout():
    quick = measure(Minute(1, 0.01), webhook=replace(POLICY, name="quick", timeout_seconds=1.0))
    slow = measure(ONE, webhook=replace(POLICY, timeout_seconds=10.0))
    advice = recommend_for_backlog(1, quick, slow).advice
    assert (advice.concurrency.value, advice.limiting_webhook) == (8, POLICY.name)


def test_quick_refusing_and_exempt_webhooks_change_nothing():
    refusing = measure(ONE, webhook=replace(POLICY, is_failing_open=False))
    policy = override(Options(), (f"policy.exempt_webhooks=other,{POLICY.name}",)).policy
    usual = recommend_for_backlog(1).advice
    assert recommend_for_backlog(1, allow(80), refusing).advice == usual
    assert recommend_for_backlog(1, allow(2), policy=policy).advice == usual


def refuse_beyond(workers):
    """Return a webhook that answers some workers in time, and refuses the Pods of more."""
    return measure(Minute(1, 2.4 / workers), webhook=replace(POLICY, is_failing_open=False))


@pytest.mark.parametrize(
    ("workers", "answered", "advised"),
    [
        pytest.param(10, 2, 16, id="up to 16 in any case"),
        pytest.param(16, 2, None, id="no further"),
        pytest.param(16, 19, None, id="a small rise is not worth its restart"),
        pytest.param(16, 24, 24, id="as far as it answers in time"),
        pytest.param(32, 24, None, id="the bound lowers nothing"),
    ],
)
def test_timeout_that_refuses_pods_bounds_a_step_above_16_workers(workers, answered, advised):
    assert recommend_for_backlog(workers).advice.concurrency.value > (advised or workers)
    recommendation = recommend_for_backlog(workers, refuse_beyond(answered))
    assert list_advised(recommendation).get("concurrency") == advised
    assert recommendation.advice.limiting_webhook == POLICY.name
    assert "skip" not in recommendation.advice.next_limit


def test_timeout_that_refuses_pods_bounds_nothing_if_it_is_exempt_or_only_assumed():
    backlog = make_backlog(16, arriving=30.0)
    exempt = recommend(16, backlog, webhooks=(refuse_beyond(2),), policy=Policy(exempt_webhooks=(POLICY.name,)))
    assumed = recommend(16, backlog, inferred_webhooks=(refuse_beyond(2),))
    assert list_advised(exempt) == list_advised(assumed) == list_advised(recommend(16, backlog))


def test_hard_limit_below_16_workers_outranks_a_timeout_that_refuses_pods():
    policy = Policy(max_workers=12, hard_limits=True)
    assert list_advised(recommend_for_backlog(4, refuse_beyond(2), policy=policy))["concurrency"] == 12


def test_workers_that_have_served_come_back_beyond_a_timeout_that_refuses_pods():
    cut = HarmfulChange(0.0, [ChangedSetting("concurrency", 32.0, 1.0)], is_blamed=True)
    assert list_advised(recommend_for_backlog(1, refuse_beyond(2), harmful=cut))["concurrency"] == 32


TIMEOUTS = make_pods(6, 1.0, failed_count=240)
"""Six workers at a webhook that judges one Pod at a time."""


def step_back(pods=TIMEOUTS, **given):
    capacity = learn(make_pods(1, 1.0), pods)
    return recommend(pods.parallel, capacity=capacity, **given).advice


@pytest.mark.parametrize(
    ("given", "workers"),
    [
        pytest.param({}, 5, id="Pods are refused"),
        pytest.param({"webhooks": (refuse_beyond(2),)}, 5, id="by a measured webhook"),
        pytest.param({"pods": replace(TIMEOUTS, unchecked_count=240)}, 2, id="Pods skip a webhook"),
        pytest.param({"webhooks": (allow(4),)}, 4, id="a webhook that fails open allows fewer"),
        pytest.param({"webhooks": (allow(8),)}, 5, id="it allows more"),
        pytest.param({"webhooks": (allow(4),), "policy": Policy(exempt_webhooks=(POLICY.name,))}, 5, id="it is exempt"),
        pytest.param({"policy": Policy(max_write_seconds=1.0)}, 3, id="the user limits the time of a write"),
        pytest.param({"policy": Policy(cautious=True)}, 3, id="so does a cautious policy"),
    ],
)
def test_step_back_stops_at_five_workers_unless_a_policy_is_at_stake(given, workers):
    assert step_back(**given).concurrency.value == workers


@pytest.mark.parametrize("workers", [2, 4, 5])
def test_five_workers_or_fewer_stay_although_pods_are_refused(workers):
    advice = step_back(replace(TIMEOUTS, parallel=workers))
    assert not advice.changes_settings


def test_risk_of_a_step_back_says_which_webhooks_were_not_checked():
    assert "failurePolicy" in step_back(webhooks=None).risk.summary
    assert POLICY.name in step_back(webhooks=(MeasuredWebhook(webhook=POLICY),)).risk.summary
    assert step_back(webhooks=()).risk is None


def test_idle_operator_hears_nothing_of_the_bound():
    assert recommend(4, webhooks=(allow(2),)).advice == recommend(4, webhooks=()).advice


@pytest.mark.parametrize("bound", [2, 3, 5])
@pytest.mark.parametrize(
    ("runs", "is_slow"),
    [
        pytest.param([occur(1)], False, id="search"),
        pytest.param([occur(1, 0.9)], True, id="try"),
        pytest.param([occur(1), occur(10, day=1.0, delay_seconds=2.0)], False, id="settings that served"),
    ],
)
def test_kept_load_gets_the_workers_of_the_bound(runs, is_slow, bound):
    loads = keep(*runs, is_slow=is_slow)
    assert list_advised(recommend(1, loads=loads))["concurrency"] > bound
    assert list_advised(recommend(1, loads=loads, webhooks=(allow(bound),)))["concurrency"] == bound


def test_step_up_to_the_capacity_ends_at_the_bound_and_a_step_down_stays():
    loads = keep(occur(1, 0.25), occur(32, 2.0, day=1.0, **SKIPPED))
    assert list_advised(recommend(2, loads=loads))["concurrency"] > 3
    assert list_advised(recommend(2, loads=loads, webhooks=(allow(3),)))["concurrency"] == 3
    assert recommend(32, loads=loads, webhooks=(allow(3),)).advice == recommend(32, loads=loads, webhooks=()).advice


@pytest.mark.parametrize(("bound", "advised"), [(3, 3), (1, None)])
@pytest.mark.long
def test_bound_stays_while_the_data_has_neither_configurations_nor_calls(bound, advised):
    recording = FileSpec(SHARED / "recordings" / "saturated-one-worker")
    loaded = open_source(SourceSpec(None, (recording,), Setup()))
    known = measure(Minute(1, 2.4 / bound), start=loaded.info.window.start - 3600.0)
    changes = ChangeHistory(recommendation=recommend(1, webhooks=(known,)))
    report, _ = follow_operator(loaded, UNSIMULATED, Past(standing=None, whole=loaded, changes=changes))
    assert list_advised(report.recommendation).get("concurrency") == advised
    assert report.recommendation.webhooks == (known,)
    assert POLICY.name in report.verdict
    assert (POLICY.name in describe_action(report).text) == (advised is None)


def test_polls_get_no_more_than_the_bound():
    polls = make_backlog(1, work={"polling_workers": 20.0})
    advice = recommend(1, polls, webhooks=(allow(3),)).advice
    assert (advice.concurrency.value, advice.limiting_webhook) == (3, POLICY.name)


def test_going_back_ends_at_the_bound():
    cut = HarmfulChange(0.0, [ChangedSetting("concurrency", 16.0, 1.0)], is_blamed=True)
    assert list_advised(recommend_for_backlog(1, allow(80), harmful=cut))["concurrency"] == 16
    assert list_advised(recommend_for_backlog(1, allow(3), harmful=cut))["concurrency"] == 3


def test_standing_workers_are_cut_to_a_new_bound_and_stay_while_it_creeps_up():
    cut = recommend_for_backlog(1, allow(5), last=recommend_for_backlog(1))
    assert (cut.needed["concurrency"], cut.state) == (5, RecommendationState.FIRST_STEP)
    assert recommend_for_backlog(1, allow(6), last=cut).revision == cut.revision


def test_risk_says_what_was_not_checked():
    assert "failurePolicy" in recommend(1, make_backlog(1, arriving=30.0)).advice.risk.summary
    assert "failurePolicy" not in recommend_for_backlog(1).advice.risk.summary
    unmeasured = recommend_for_backlog(1, MeasuredWebhook(webhook=POLICY)).advice
    assert unmeasured.concurrency.value == 10
    assert POLICY.name in unmeasured.risk.summary


def export(webhooks, time=0.0):
    return [series(name, dict(labels), {time: value}) for name, labels, value in list_webhook_samples(webhooks)]


@pytest.mark.parametrize("webhooks", [None, [], [POLICY, replace(POLICY, is_mutating=True, is_failing_open=False)]])
def test_samples_tell_unread_configurations_from_none(webhooks):
    assert list_pod_webhooks(store(*export(webhooks))) == webhooks


def test_deleted_webhook_is_gone():
    assert list_pod_webhooks(store(*export([POLICY]), *export([], time=60.0))) == []


def test_pseudonyms_hide_only_the_name():
    pseudonyms, webhook = Pseudonyms(), replace(POLICY, is_called_for_events=True)
    hidden = store(*map(pseudonyms.series, export([webhook])))
    assert list_pod_webhooks(hidden) == [replace(webhook, name=pseudonyms.get(POLICY.name))]


def test_load_without_read_calls_is_stored_with_figures_that_earlier_releases_can_divide_by():
    load = WebhookLoad(
        since=0.0, until=60.0, call_count=0.0, call_seconds=0.0, workers=1.0, pod_count=8, pod_seconds=0.5
    )
    stored = msgspec.to_builtins(load)
    assert stored["call_seconds"] / stored["call_count"] == 0.5


BURST = (0, 0, 100, 0, 0)
"""The operator's Pods in each of five minutes."""


@pytest.mark.parametrize(
    ("name", "calls", "call_seconds", "skipped_count", "policies"),
    [
        pytest.param("policy", BURST, 0.6, 40, [True], id="it has failed open before"),
        pytest.param("validation.gatekeeper.sh", BURST, 0.01, 0, [True], id="Gatekeeper"),
        pytest.param("policy", BURST, 0.6, 0, [False], id="slow, and of unknown policy"),
        pytest.param("policy", BURST, 0.003, 0, [], id="quick, and of unknown policy"),
        pytest.param("policy", (50, 50, 150, 50, 50), 0.6, 40, [True], id="beside other clients"),
        pytest.param("policy", (200, 200, 200, 200, 200), 0.6, 40, [], id="its calls do not rise"),
        pytest.param("policy", (0, 0, 3, 0, 0), 0.6, 40, [], id="too few calls"),
    ],
)
def test_webhook_is_inferred_only_if_its_calls_rise_with_the_pods(name, calls, call_seconds, skipped_count, policies):
    named = {"name": name, "type": "validating"}
    creations = named | {"operation": "CREATE"}
    totals = list(accumulate(calls, initial=0.0))
    counters = store(
        series(f"{DURATION}_count", creations, every(60.0, *totals, start=0.0)),
        series(f"{DURATION}_sum", creations, every(60.0, *(call_seconds * total for total in totals), start=0.0)),
        series(FAILED_OPEN, named, every(60.0, *[skipped_count] * 6, start=0.0)),
    )
    inferred = infer_pod_webhooks(counters, range(0, 301, 60), [2 * pod_count for pod_count in BURST])
    assert [webhook.is_failing_open for webhook in inferred] == policies


def test_inferred_webhook_outlasts_a_quiet_hour_and_a_restart_of_the_api_server():
    known = measure(ONE)
    after_restart = msgspec.structs.replace(POLICY, is_failing_open=False)
    assert follow_inferred_webhooks({}, [known], now=3600.0) == (known,)
    assert follow_inferred_webhooks({after_restart: [known.load]}, [known], now=3600.0) == (known,)
