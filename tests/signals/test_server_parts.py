"""A webhook or priority level gets only as much time as fits the operator's own requests."""

import random
from array import array

import pytest

from advisor.model.inputs.source_data import MAX_LABEL_CHARACTERS, Series, SeriesStore
from advisor.model.signal import Window
from advisor.signals.metrics.api_server import ApiServerSeries
from advisor.signals.metrics.client import REQUEST_DURATION, ClientSeries
from advisor.signals.samples.instances import Instances

LOAD = Window(300.0, 480.0)
WEBHOOK = "apiserver_admission_webhook_admission_duration_seconds"
WAIT = "apiserver_flowcontrol_request_wait_duration_seconds"
READS = range(7, 900, 30)


def histogram(family, times, seconds, count, /, **labels):
    """Sum and count of so many calls of some seconds each, spread evenly over the load."""
    shares = [min(1.0, max(0.0, (time - LOAD.start) / LOAD.seconds)) for time in times]
    return [
        Series(f"{family}_{part}", labels, array("d", times), array("d", (9.0 + total * share for share in shares)))
        for part, total in (("sum", seconds * count), ("count", count))
    ]


def webhook(seconds, count, name="policy", times=READS, instance="a", **labels):
    return histogram(WEBHOOK, times, seconds, count, name=name, operation="CREATE", instance=instance, **labels)


def webhooks(kind, count=400, **seconds):
    return [series for name, each in seconds.items() for series in webhook(each, count, name, type=kind)]


def level(seconds, count, name="operators", schema="ray", times=READS, instance="a"):
    return histogram(WAIT, times, seconds, count, priority_level=name, flow_schema=schema, instance=instance)


def measure(server, pod_seconds, other_seconds, status_seconds=None):
    """The operator creates 400 Pods with their Events, and writes 200 statuses."""
    times = range(0, 900, 5)
    posts = histogram(REQUEST_DURATION, times, (pod_seconds + other_seconds) / 2, 800, verb="POST")
    store = SeriesStore(
        [*server, *posts, *histogram(REQUEST_DURATION, times, status_seconds or other_seconds, 200, verb="PUT")]
    )
    return ApiServerSeries(store, ClientSeries(store, Instances(store))).signals(LOAD)


@pytest.mark.parametrize("calls", [400, 40_000])
def test_webhook_gets_its_share_however_many_others_call_it(calls):
    assert measure(webhook(0.3, calls), 0.32, 0.02).webhook_share.value == pytest.approx(120 / 140)


def test_slow_status_writes_do_not_hide_the_webhook():
    assert measure(webhook(0.3, 400), 0.38, 0.08, 0.13).webhook_share.value == pytest.approx(120 / 210)


@pytest.mark.parametrize("calls", [400, 5000])
@pytest.mark.parametrize("own_seconds", [0.02, 0.5], ids=["quick requests", "slow etcd"])
def test_webhook_of_other_clients_gets_no_share(own_seconds, calls):
    assert measure(webhook(0.4, calls), own_seconds, own_seconds).webhook_share.value == pytest.approx(0.0)


def test_webhook_that_fits_is_chosen_over_a_slower_one():
    assert measure([*webhook(0.3, 400), *webhook(5.0, 900, "other")], 0.32, 0.02).slowest_webhook == "policy"


@pytest.mark.parametrize(
    ("server", "names", "share"),
    [
        (webhooks("validating", pods=0.3, secrets=0.4), {"pods", "secrets"}, 136 / 140),
        (webhooks("admit", 4000, pods=0.3, secrets=0.4), {"pods", "secrets"}, 120 / 140),
        (webhooks("admit", a=0.1, b=0.1, c=0.1), {"a", "b", "c"}, 120 / 140),
        (webhooks("validating", a=0.3, b=0.28), {"a", "b"}, 120 / 140),
        (webhooks("admit", a=0.1) + webhooks("validating", b=0.2, c=0.15), {"a", "b", "c"}, 120 / 140),
        (webhooks("admit", a=0.28, quick=0.02) + webhooks("validating", b=0.01), {"a"}, 112 / 140),
        (webhooks("admit", secrets=0.4, **dict.fromkeys("abcde", 0.06)), {"secrets", *"abcde"}, 136 / 140),
        (webhooks("validating", a=0.1, b=0.1, c=0.1), {"a", "b", "c"}, 40 / 140),
    ],
)
def test_all_webhooks_that_fit_are_listed_and_only_mutating_ones_add_up(server, names, share):
    signals = measure(server, 0.32, 0.02)
    assert ({found.name for found in signals.webhooks}, signals.webhook_share.value) == (names, pytest.approx(share))


def test_webhooks_of_other_clients_together_get_no_more_than_creations_exceed_updates():
    server = webhooks("admit", 5000, **dict.fromkeys("abcde", 0.1))
    assert measure(server, 0.6, 0.5).webhook_share.value == pytest.approx(40 / 540)


@pytest.mark.parametrize(
    "other",
    [level(9.0, 5000, "batch"), level(5.0, 100, "rare"), level(0.5, 5000, "system", "system-nodes")],
    ids=["slower than the operator", "too few requests", "kubelets"],
)
def test_priority_level_of_other_clients_is_not_chosen(other):
    signals = measure([*level(0.4, 1000), *other], 0.5, 0.5)
    assert (signals.priority_level, signals.fairness_share.value) == ("operators", pytest.approx(0.8))


@pytest.mark.parametrize("seed", range(10))
@pytest.mark.parametrize("spread", [(1.0, 0.0, 0.0), (0.4, 0.3, 0.3)], ids=["by connection", "by request"])
def test_share_is_the_same_with_three_servers_that_answer_at_random(seed, spread):
    dice, server = random.Random(seed), []
    answers = {time: dice.choice("abc") for time in READS}
    for instance, share in zip("abc", spread, strict=True):
        times = [time for time in READS if answers[time] == instance]
        server += webhook(0.3, 400 * share, times=times, instance=instance)
    assert measure(server, 0.32, 0.02).webhook_share.value == pytest.approx(120 / 140, rel=0.05)


@pytest.mark.parametrize("name", ["a\nkubectl delete namespace b", "x" * 50_000], ids=["line break", "50 kB"])
def test_name_of_a_webhook_is_one_short_line(name):
    found = measure(webhook(0.3, 400, name), 0.32, 0.02).slowest_webhook
    assert found.splitlines() == [found]
    assert len(found) <= MAX_LABEL_CHARACTERS


def test_reads_that_missed_the_load_give_no_signals():
    assert measure(webhook(0.3, 400, times=(0, 150, 310)), 0.32, 0.02) is None
