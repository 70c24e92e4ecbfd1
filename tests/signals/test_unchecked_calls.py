"""Calls that fail open count as the operator's only as far as its own creations fit them."""

from array import array

import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from tests.signals.failing_open import LOAD, READS, SCRAPES, count, make_operator, make_webhook, observe

BUSY = make_operator(pods=600, seconds=2.5)
FULL = make_webhook(calls=600, seconds=2.5, failed=180)


def count_own(series):
    return sum(observe(series).list_unchecked_calls(SCRAPES))


@pytest.mark.parametrize("has_durations", [True, False])
def test_timeouts_are_spread_over_the_load_from_the_first_event(has_durations):
    observations = observe(make_operator(pods=600, seconds=2.5, has_durations=has_durations) + FULL)
    times = (0.0, LOAD.start, LOAD.start + 10.0, LOAD.end, 900.0)
    assert observations.list_unchecked_calls(times) == pytest.approx([0.0, 10.0, 170.0, 0.0])


@pytest.mark.parametrize(
    "series",
    [
        pytest.param(BUSY, id="no series"),
        pytest.param(make_operator(pods=0, seconds=0.0) + FULL, id="idle operator"),
        pytest.param(make_operator(pods=600, seconds=0.03) + FULL, id="webhook for other objects"),
        pytest.param(BUSY + make_webhook(calls=600, seconds=0.002, failed=600), id="dead webhook"),
    ],
)
def test_no_timeout_is_the_operators(series):
    assert observe(series).list_unchecked_calls(SCRAPES) == [0.0] * (len(SCRAPES) - 1)


def test_other_clients_keep_their_share():
    assert count_own(BUSY + make_webhook(calls=1800, seconds=2.5, failed=180)) == pytest.approx(60.0)


def test_api_servers_that_are_read_in_turn_add_up():
    first = make_webhook(calls=300, seconds=2.5, failed=90, instance="a", reads=READS[::2])
    second = make_webhook(calls=300, seconds=2.5, failed=90, instance="b", reads=READS[1::2])
    assert count_own(BUSY + first + second) == pytest.approx(180.0)


def test_pod_that_skips_two_webhooks_counts_once():
    second = make_webhook(calls=600, seconds=2.5, failed=90, name="second")
    assert count_own(BUSY + FULL + second) == pytest.approx(180.0)


def test_step_back_between_two_reads_gets_none_of_their_timeouts():
    stepped_back = LOAD.end - 30.0
    operator = make_operator(pods=600, seconds=2.5, get_workers=lambda time: 10 if time <= stepped_back else 5)
    assert observe(operator + FULL).list_unchecked_calls((0.0, stepped_back, 900.0)) == pytest.approx([180.0, 0.0])


def test_counter_that_is_collected_only_later_brings_no_old_failures():
    *durations, counter = FULL
    old = Series(counter.name, counter.labels, counter.times, array("d", [5000.0] * len(counter)))
    assert count_own([*BUSY, *durations, old]) == 0.0


def test_quick_operator_gets_no_rare_timeout_of_a_busy_webhook():
    all_quick = count("rest_client_request_duration_seconds_bucket", SCRAPES, 1200, verb="POST", le="1")
    webhook = make_webhook(calls=6000, seconds=0.05, failed=60)
    (run,) = observe([*make_operator(pods=600, seconds=0.03), all_quick, *webhook]).list_unchecked_runs()
    assert (run.count, run.own_count) == (60, 0)


@pytest.mark.parametrize(
    ("series", "own_count", "is_immediate"),
    [
        pytest.param(BUSY + FULL, 180, False, id="overload"),
        pytest.param(make_operator(pods=0, seconds=0.0) + FULL, 0, False, id="idle operator"),
        pytest.param(BUSY + make_webhook(calls=180, seconds=0.002, failed=180), None, True, id="dead webhook"),
    ],
)
def test_run_has_all_calls_and_their_time_also_after_a_later_rollout(series, own_count, is_immediate):
    (run,) = observe(series).since_rollout(LOAD.end + 60.0, min_scrapes=4).list_unchecked_runs()
    assert (run.count, run.since, run.until, run.is_over) == (180, LOAD.start, LOAD.end, True)
    assert (run.own_count, run.is_immediate) == (own_count, is_immediate)


def test_long_pause_begins_a_new_run():
    later = make_webhook(calls=9, seconds=3.0, failed=9, instance="b", during=Window(840.0, 900.0))
    runs = observe(BUSY + FULL + later).list_unchecked_runs()
    assert [(run.count, run.is_over) for run in runs] == [(180, True), (9, False)]
