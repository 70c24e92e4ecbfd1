"""What the table of observations shows of the API server's capacity, and the workers that follow from it."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.advice.server.capacity import describe_capacity, find_capacity
from advisor.advice.server.rows import Pressure, has_more_failures
from advisor.advice.server.table import ServerTable, add_rows, restore_table
from advisor.model.advice import DAY_SECONDS, KEPT_SECONDS, LoadKind, Writes
from advisor.model.advice import RecommendationState as State
from tests.advice.backlogs import list_advised, make_backlog, recommend
from tests.advice.server_rows import learn, make_pods, make_row, make_table
from tests.advice.trials import make_hard, make_kept, make_queue, occur

ONE = make_pods(1, 1.0)
"""One worker, whose Pods take a second each."""
ROOMY = make_pods(10, 10.0)
FULL = make_pods(10, 4.0)
TIMING_OUT = make_pods(10, 2.0, failed_count=240)
SLOWED = make_pods(10, 10.0 / 3.0)
"""Each Pod takes three times as long as in `ROOMY`."""


def follow(*history, last=None, **backlog):
    """Return the recommendation while an inherited backlog grows, whose Pods are the last of the history."""
    pods, rows = history[-1], make_table(*history).rows
    growing = make_backlog(pods.parallel, arriving=1.2 * pods.parallel, is_inherited=True, writes=pods, **backlog)
    return recommend(pods.parallel, growing, last, server_rows=rows, capacity=find_capacity(rows))


def count_workers(*history, **options):
    capacity = learn(*history, **options)
    return capacity and capacity.workers


def calm(seconds, workers=10):
    return make_row(make_pods(0.5 * seconds, 0.5), workers, Pressure.CALM)


def peaks(served_count, pod_seconds=1.0, workers=10):
    """Return peaks at which twice as many Pods were under way as a webhook serves at a time."""
    per_second = served_count / pod_seconds
    between = make_pods(0.6 * served_count, 0.6 * per_second)
    return make_row(make_pods(2 * served_count, per_second), workers, Pressure.PEAKS, between)


def hanging(workers):
    """Return Pods of one second, of which 12% hang for ten seconds instead."""
    return make_pods(workers, 0.425 * workers, failed_count=7 * workers)


@pytest.mark.parametrize(
    ("before", "after", "capacity_workers", "advised"),
    [
        pytest.param(ONE, ROOMY, None, 24, id="the rate rose with the workers"),
        pytest.param(ONE, make_pods(10, 7.0), None, 24, id="nearly so"),
        pytest.param(ONE, make_pods(10, 6.0), 9, None, id="most workers are of use"),
        pytest.param(ONE, FULL, 6, 6, id="most only slow other clients"),
        pytest.param(make_pods(1, 10.0), make_pods(10, 40.0), 8, None, id="which do not notice quick writes"),
        pytest.param(
            make_pods(1, 10.0), make_pods(10, 55.0), None, 24, id="quick writes may take nearly twice as long"
        ),
        pytest.param(ONE, make_pods(10, 6.0, pod_share=0.0), None, 24, id="so may Pods that nothing has counted"),
        pytest.param(ROOMY, make_pods(16, 10.0), 10, 10, id="no gain"),
        pytest.param(ONE, make_pods(10, 1.0), 2, 2, id="one Pod at a time leaves a short queue"),
        pytest.param(ONE, make_pods(10, 4.0, is_distorted=True), None, 24, id="the operator's own limits"),
        pytest.param(make_pods(4, 4.0), make_pods(10, 1.0), None, 15, id="a server with a problem of its own"),
        pytest.param(make_pods(9, 9.0), make_pods(10, 9.0), None, 24, id="a step that is too small to tell"),
        pytest.param(ONE, TIMING_OUT, 3, 3, id="timeouts"),
        pytest.param(ONE, replace(TIMING_OUT, unchecked_count=240), 3, 3, id="calls that fail open"),
        pytest.param(ONE, replace(TIMING_OUT, is_distorted=True), 3, 3, id="own limits explain no failure"),
        pytest.param(ONE, make_pods(10, 2.0, failed_count=600), 2, 2, id="a timeout that allows no queue"),
        pytest.param(ONE, make_pods(10, 4.5, failed_count=1000), 4, 4, id="a priority level rejects immediately"),
        pytest.param(ONE, make_pods(2, 1.0, failed_count=60), 1, 1, id="even two workers time out"),
        pytest.param(ONE, make_pods(10, 9.5, failed_count=90), None, 24, id="failures without a queue"),
        pytest.param(make_pods(1, 1.0, 60), make_pods(10, 10.0, 600), None, 24, id="failures as before"),
    ],
)
def test_capacity_is_learnt_only_if_the_rate_did_not_rise_or_pods_fail(before, after, capacity_workers, advised):
    made = follow(before, after)
    assert (made.capacity and made.capacity.workers) == capacity_workers
    assert list_advised(made).get("concurrency") == advised


@given(st.integers(2, 12), st.floats(0.3, 2.0))
def test_one_webhook_gets_the_same_workers_from_a_rollout_from_bursts_and_from_peaks(seat_pairs, seconds):
    seats = 2 * seat_pairs
    few, many = make_pods(1, 1.0 / seconds), make_pods(64, seats / seconds)
    from_rollout = count_workers(few, many)
    from_bursts = count_workers(few, many, pause_seconds=DAY_SECONDS)
    assert from_rollout == from_bursts == count_workers(peaks(seats, seconds, workers=64)) == 1.5 * seats


@given(st.integers(1, 40), st.integers(2, 64), st.floats(0.005, 0.5))
def test_learnt_workers_fill_the_seats_of_a_server_at_most_twice(seats, workers, seconds):
    capacity = learn(make_pods(1, 1.0 / seconds), make_pods(workers, min(workers, seats) / seconds))
    if workers <= seats:
        assert capacity is None
    elif workers > 2 * seats:
        assert capacity.served_writes == pytest.approx(seats, rel=0.01)
        assert seats <= capacity.workers <= 2 * seats


@given(st.integers(1, 12), st.integers(4, 32), st.floats(0.2, 2.0), st.floats(2.0, 5.0))
def test_step_back_from_timeouts_fills_the_seats_and_stays_within_the_timeout(seats, workers, seconds, timeout_factor):
    answered = seats * timeout_factor
    failed_count = round(120.0 * (workers - answered) / (timeout_factor * seconds))
    after = make_pods(workers, seats / seconds, max(0, failed_count))
    if failed_count >= after.count / 10.0:
        assert seats <= follow(make_pods(1, 1.0 / seconds), after).advice.concurrency.value <= answered


def test_draining_backlog_delays_the_restart_but_does_not_withdraw_the_step_back():
    growing = follow(ONE, FULL)
    draining = follow(ONE, FULL, last=growing, clearing_seconds=400.0)
    assert list_advised(growing) == list_advised(draining) == {"concurrency": 6}
    assert "once this backlog is gone" in draining.advice.timing
    assert "once this backlog is gone" not in follow(ONE, TIMING_OUT, clearing_seconds=400.0).advice.timing


def test_workers_that_nearly_reach_the_capacity_get_no_further_restart():
    assert list_advised(follow(ONE, FULL, make_pods(5, 4.0))) == {}


def test_same_load_again_keeps_the_workers_of_its_first_measurement():
    assert count_workers(ONE, FULL, make_pods(10, 3.3), make_pods(10, 4.6)) == 6


def test_timeouts_without_a_lighter_row_halve_the_pods_that_get_an_answer():
    made = follow(make_pods(10, 2.0, failed_count=160))
    assert (made.state, made.needed) == (State.STEPPING_BACK, {"concurrency": 3})
    assert "instead of" not in made.advice.arithmetic


@pytest.mark.parametrize(
    ("history", "workers"),
    [
        pytest.param([calm(1.0), FULL], None, id="the few quick Pods may be of another kind"),
        pytest.param([calm(1.0), TIMING_OUT], 3, id="but they would have failed too"),
        pytest.param([ONE, calm(2.5), FULL], None, id="Pods are as slow outside the burst"),
        pytest.param([ONE, calm(1.0), FULL, calm(2.5)], 6, id="slow on one side only"),
        pytest.param([ONE, make_row(replace(FULL, is_blurred=True), 16, Pressure.BUSY)], None, id="a short burst"),
        pytest.param([ONE, make_row(replace(TIMING_OUT, is_blurred=True), 16, Pressure.BUSY)], 3, id="that fails"),
        pytest.param([ONE, make_row(FULL, 16, Pressure.BUSY)], 6, id="a long burst that leaves workers free"),
        pytest.param([make_pods(10, 5.0, failed_count=10)], None, id="a webhook that hung for a moment"),
        pytest.param([make_pods(10, 50.0, failed_count=900)], None, id="failures that are too quick for timeouts"),
        pytest.param([make_pods(1, 2.0, 8), make_pods(10, 11.0, 55)], None, id="a few hanging calls explain the time"),
        pytest.param([make_pods(1, 4.0), make_pods(1, 0.5, failed_count=30)], None, id="a single worker"),
    ],
)
def test_slow_or_failed_pods_show_a_capacity_only_if_nothing_else_explains_them(history, workers):
    assert count_workers(*history) == workers


def test_calls_that_have_always_hung_lead_to_no_step_back():
    assert learn(hanging(1), hanging(10), hanging(10)) is None


def test_failures_that_a_step_back_does_not_lessen_stay_known_as_no_overload():
    history = [ONE, hanging(10)]
    assert learn(*history).has_failures
    for pods in [hanging(6)] * 8 + [hanging(10)] * 8 + [hanging(24)] * 8:
        history.append(pods)
        assert learn(*history) is None
    assert learn(*history, make_pods(24, 2.0, failed_count=400)).has_failures


def test_step_back_that_only_lessens_the_failures_leads_further_back():
    assert count_workers(ONE, make_pods(32, 2.0, failed_count=1296), TIMING_OUT) == 3


def test_failures_that_ended_with_a_step_back_and_come_again_show_a_lower_capacity():
    history = (ONE, make_pods(32, 8.0, failed_count=960), make_pods(10, 8.0))
    assert (count_workers(*history), count_workers(*history, TIMING_OUT)) == (12, 3)


def test_capacity_stands_after_the_step_back_until_more_pods_get_through():
    # More gets through than during the timeouts, since these wasted some of the capacity.
    history = (ONE, make_pods(10, 1.7, failed_count=240), make_pods(3, 2.2), make_pods(3, 2.3))
    assert follow(*history).state is State.AT_CAPACITY
    risen = follow(*history, make_pods(3, 3.0))
    assert (risen.capacity, risen.needed) == (None, {"concurrency": 10})


@pytest.mark.parametrize(
    ("later", "workers"),
    [
        pytest.param([make_pods(6, 4.5)], 6, id="about as many get through"),
        pytest.param([make_pods(6, 6.0)], None, id="half as many again"),
        pytest.param([make_pods(10, 6.0)], 9, id="more, but they still queue"),
        pytest.param([calm(0.1, workers=6)], 6, id="a few quick Pods"),
        pytest.param([ONE], 6, id="the user goes back to one worker"),
        pytest.param([make_pods(6, 4.0), *[make_pods(6, 1.0)] * 9], 6, id="the server has a bad hour"),
    ],
)
def test_only_a_higher_rate_replaces_the_rows_of_a_capacity(later, workers):
    assert count_workers(ONE, FULL, *later) == workers


def test_estimated_rate_of_a_backlogs_end_does_not_lift_a_capacity_with_failures():
    full = make_pods(5, 2.2)
    end = replace(make_pods(5, 3.6), count=full.count)
    assert learn(ONE, TIMING_OUT, full, end, full).has_failures


def test_as_many_workers_without_failures_replace_the_rows_that_failed():
    assert not learn(ONE, TIMING_OUT, make_pods(10, 2.0)).has_failures


def test_table_stays_small_and_keeps_its_capacity_until_the_rows_are_old():
    table = make_table(ONE, TIMING_OUT, *[make_pods(3, 2.0), calm(1.0, workers=3)] * 100)
    table = msgspec.json.decode(msgspec.json.encode(table), type=ServerTable)
    assert len(table.rows) <= 12
    assert find_capacity(add_rows(table, [], KEPT_SECONDS).rows).workers == 3
    assert find_capacity(add_rows(table, [], KEPT_SECONDS + 300.0).rows) is None


def test_rows_that_are_measured_again_change_nothing():
    table = make_table(ONE, TIMING_OUT, make_pods(3, 2.0))
    assert add_rows(table, table.rows[1:], now=400.0) == table


@pytest.mark.parametrize("history", [(ONE, FULL), (ONE, TIMING_OUT), (TIMING_OUT,)])
def test_history_without_a_table_keeps_the_capacity_of_its_last_report(history):
    made = follow(*history)
    assert find_capacity(restore_table(made).rows) == made.capacity


def test_capacity_that_an_earlier_release_measured_in_creations_is_restored_in_pods():
    before, after = (Writes(parallel=count, seconds=seconds, count=800) for count, seconds in ((1, 0.5), (10, 1.25)))
    load = make_hard(occur(10), capacity=replace(learn(ONE, FULL), before=before, after=after))
    restored = find_capacity(restore_table(replace(recommend(10), loads=(load,))).rows)
    assert (restored.workers, restored.after.per_second) == (6, FULL.per_second)


@pytest.mark.parametrize(
    ("row", "capacity_workers", "advised"),
    [
        pytest.param(peaks(4), 6, {"concurrency": 6}, id="most workers only slow other clients"),
        pytest.param(peaks(6), 9, {}, id="most workers are of use"),
        pytest.param(peaks(4, pod_seconds=0.4), 6, {}, id="other clients do not notice the queue"),
    ],
)
def test_peaks_show_a_capacity_although_nothing_is_late(row, capacity_workers, advised):
    made = recommend(10, capacity=learn(row))
    assert (made.capacity.workers, list_advised(made)) == (capacity_workers, advised)


@pytest.mark.parametrize(("polling_workers", "steps_back"), [(7.0, True), (12.0, False)])
def test_queue_is_no_reason_to_step_back_if_polls_need_more_than_half_of_the_workers(polling_workers, steps_back):
    queue = make_queue(steady_speedup=polling_workers, waits_for_calls=True)
    polls = make_kept(replace(occur(1), writes=None), load={"kind": LoadKind.STEADY}, queues=(queue,))
    made = recommend(16, loads=[polls], capacity=learn(peaks(4, workers=16)))
    assert (made.state is State.STEPPING_BACK) is steps_back


def test_capacity_from_harmless_peaks_keeps_a_later_backlog_from_getting_more_workers():
    assert list_advised(follow(peaks(6), make_pods(10, 6.0))) == {}
    assert list_advised(follow(peaks(6), ROOMY)) == {"concurrency": 24}


def test_harmful_peaks_replace_a_harmless_capacity():
    assert count_workers(ONE, make_pods(10, 6.0), peaks(2)) == 3


@pytest.mark.parametrize("workers", [3, 5])
def test_queue_without_failures_after_a_step_back_leads_to_no_further_one(workers):
    assert list_advised(follow(ONE, TIMING_OUT, make_pods(workers, 2.0))) == {}


@pytest.mark.parametrize(
    ("pods", "advised"),
    [
        pytest.param(SLOWED, 15, id="Pods take three times as long"),
        pytest.param(make_pods(10, 6.0), 24, id="Pods take less than twice as long"),
        pytest.param(make_pods(10, 3.0, is_distorted=True), 24, id="the operator's own limits make Pods slow"),
    ],
)
def test_backlog_whose_pods_have_become_slower_gets_only_the_smallest_step(pods, advised):
    assert list_advised(follow(ONE, ROOMY, *[pods] * 9)) == {"concurrency": advised}


@pytest.mark.parametrize(
    ("before", "after", "workers"),
    [
        pytest.param(SLOWED, make_pods(15, 10.0 / 3.0), 5, id="the webhook has lost seats"),
        pytest.param(SLOWED, make_pods(15, 10.0 / 3.0, failed_count=80), 5, id="and Pods time out"),
        pytest.param(ROOMY, make_pods(10, 10.0 / 3.0, failed_count=80), 5, id="they do so without a step"),
        pytest.param(make_pods(10, 1.0), make_pods(15, 1.0), 5, id="at least half of the earlier workers stay"),
        pytest.param(SLOWED, make_pods(15, 5.0), None, id="the webhook has only become slower"),
    ],
)
def test_step_tells_a_webhook_that_lost_seats_from_one_that_became_slower(before, after, workers):
    assert count_workers(ONE, ROOMY, before, after) == workers


@pytest.mark.parametrize(
    ("failed_count", "with_five", "workers"),
    [
        pytest.param(0, make_pods(5, 10.0 / 3.0), 5, id="as many Pods get through"),
        pytest.param(0, make_pods(5, 2.0), 12, id="the webhook serves eight at a time, but more slowly"),
        pytest.param(200, make_pods(5, 2.0), 8, id="the same, with room below the timeouts"),
        pytest.param(0, make_pods(5, 1.2), None, id="the rate fell with the workers"),
        pytest.param(0, make_pods(5, 2.0, is_distorted=True), 5, id="the operator's own limits"),
    ],
)
def test_step_back_that_loses_rate_measures_the_capacity_again(failed_count, with_five, workers):
    assert count_workers(ONE, ROOMY, SLOWED, make_pods(15, 3.3, failed_count), with_five) == workers


@pytest.mark.parametrize(
    ("before", "after", "has_more"),
    [
        pytest.param(ROOMY, make_pods(10, 10.0, 3), False, id="three failures may be chance"),
        pytest.param(ROOMY, make_pods(10, 10.0, 8), True, id="eight are not"),
        pytest.param(ONE, make_pods(10, 4.0, 3), True, id="nor are three in a queue"),
        pytest.param(make_pods(1, 0.1), make_pods(10, 0.4, 1), False, id="too few Pods to compare with"),
        pytest.param(make_pods(10, 90.0, 5000), make_pods(10, 90.0, 6000), False, id="hardly more of very many"),
    ],
)
def test_failures_count_beyond_chance(before, after, has_more):
    assert has_more_failures(after, before) is has_more


@pytest.mark.parametrize(("unchecked_count", "names_webhook"), [(0, False), (100, True), (240, True)])
def test_capacity_is_described_with_its_failures(unchecked_count, names_webhook):
    text = describe_capacity(learn(ONE, replace(TIMING_OUT, unchecked_count=unchecked_count)))
    assert ("240 of 480" in text, "webhook" in text) == (True, names_webhook)
