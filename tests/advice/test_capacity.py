"""What the table of observations shows of the API server's capacity, and the workers that follow from it."""

import math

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


def follow(*history, last=None, max_write_seconds=math.inf, **backlog):
    """Return the recommendation while an inherited backlog grows, whose Pods are the last of the history."""
    rows = make_table(*history).rows
    pods = rows[-1].pods
    growing = make_backlog(pods.parallel, arriving=1.2 * pods.parallel, is_inherited=True, writes=pods, **backlog)
    return recommend(pods.parallel, growing, last, capacity=find_capacity(rows, max_write_seconds))


def count_workers(*history, **options):
    capacity = learn(*history, **options)
    return capacity and capacity.workers


def calm(seconds, workers=10):
    return make_row(make_pods(0.5 * seconds, 0.5), workers, Pressure.CALM)


def peaks(served_count, pod_seconds=1.0, workers=10):
    """Return peaks at which over twice as many Pods were under way as a webhook serves at a time."""
    per_second = served_count / pod_seconds
    between = make_pods(0.6 * served_count, 0.6 * per_second)
    return make_row(make_pods(2.2 * served_count, per_second), workers, Pressure.PEAKS, between)


def hanging(workers):
    """Return Pods of one second, of which 12% hang for ten seconds instead."""
    return make_pods(workers, 0.425 * workers, failed_count=7 * workers)


@pytest.mark.parametrize(
    ("before", "after", "capacity_workers", "advised"),
    [
        pytest.param(ONE, ROOMY, None, 24, id="the rate rose with the workers"),
        pytest.param(ONE, make_pods(10, 7.0), None, 24, id="nearly so"),
        pytest.param(ONE, make_pods(10, 5.2), None, 24, id="just over half of the workers' factor"),
        pytest.param(ONE, make_pods(10, 4.8), 7, None, id="just under half"),
        pytest.param(ONE, FULL, 6, None, id="a queue only ends the climb"),
        pytest.param(ROOMY, make_pods(16, 10.0), 10, None, id="no gain"),
        pytest.param(ONE, make_pods(10, 1.0), 2, None, id="one Pod at a time"),
        pytest.param(ONE, make_pods(10, 4.0, is_distorted=True), None, 24, id="the operator's own limits"),
        pytest.param(make_pods(4, 4.0), make_pods(10, 1.0), 2, None, id="a slow minute lowers nothing"),
        pytest.param(make_pods(9, 9.0), make_pods(10, 9.0), None, 24, id="a step that is too small to tell"),
        pytest.param(ONE, TIMING_OUT, 3, 5, id="timeouts"),
        pytest.param(ONE, replace(TIMING_OUT, unchecked_count=240), 3, 3, id="calls that fail open"),
        pytest.param(ONE, replace(TIMING_OUT, is_distorted=True), 3, 5, id="own limits explain no failure"),
        pytest.param(ONE, make_pods(10, 2.0, failed_count=600), 2, 5, id="a timeout that allows no queue"),
        pytest.param(ONE, make_pods(10, 4.5, failed_count=1000), 4, 5, id="a priority level rejects immediately"),
        pytest.param(ONE, make_pods(2, 1.0, failed_count=60), 1, None, id="two workers stay although they time out"),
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
    from_peaks = count_workers(peaks(seats, seconds, workers=64), max_write_seconds=seconds)
    assert from_rollout == from_bursts == from_peaks == 1.5 * seats


@given(st.integers(1, 40), st.integers(2, 64), st.floats(0.005, 0.5))
def test_learnt_workers_fill_the_seats_of_a_server_at_most_twice(seats, workers, seconds):
    capacity = learn(make_pods(1, 1.0 / seconds), make_pods(workers, min(workers, seats) / seconds))
    if workers <= seats:
        assert capacity is None
    elif workers > 2 * seats:
        assert capacity.served_writes == pytest.approx(seats, rel=0.01)
        assert seats <= capacity.workers <= 2 * seats


@given(st.integers(1, 12), st.integers(4, 32), st.floats(0.2, 2.0), st.floats(2.0, 5.0))
def test_step_back_from_skipped_calls_fills_the_seats_and_stays_within_the_timeout(
    seats, workers, seconds, timeout_factor
):
    answered = seats * timeout_factor
    failed_count = round(120.0 * (workers - answered) / (timeout_factor * seconds))
    after = make_pods(workers, seats / seconds, max(0, failed_count), unchecked_count=max(0, failed_count))
    if failed_count >= after.count / 10.0:
        assert seats <= follow(make_pods(1, 1.0 / seconds), after).advice.concurrency.value <= answered


def test_draining_backlog_delays_the_restart_but_does_not_withdraw_the_step_back():
    growing = follow(ONE, FULL, max_write_seconds=2.0)
    draining = follow(ONE, FULL, last=growing, max_write_seconds=2.0, clearing_seconds=400.0)
    assert list_advised(growing) == list_advised(draining) == {"concurrency": 6}
    assert "once this backlog is gone" in draining.advice.timing
    assert "once this backlog is gone" not in follow(ONE, TIMING_OUT, clearing_seconds=400.0).advice.timing


def test_workers_that_nearly_reach_the_capacity_get_no_further_restart():
    assert list_advised(follow(ONE, FULL, make_pods(5, 4.0), max_write_seconds=2.0)) == {}


def test_same_load_again_keeps_the_workers_of_its_first_measurement():
    assert count_workers(ONE, FULL, make_pods(10, 3.3), make_pods(10, 4.6)) == 6


def test_skipped_calls_without_a_lighter_row_halve_the_pods_that_get_an_answer():
    made = follow(make_pods(10, 2.0, failed_count=160, unchecked_count=160))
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
        pytest.param([make_pods(6, 4.8), make_pods(6, 5.5)], None, id="more and more get through"),
        pytest.param([make_pods(6, 6.0)], None, id="half as many again"),
        pytest.param([make_pods(12, 5.2)], 8, id="more, but they still queue"),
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


@pytest.mark.parametrize(("max_write_seconds", "advised"), [(math.inf, {}), (3.0, {}), (1.5, {"concurrency": 6})])
def test_queue_at_the_peaks_leads_back_only_beyond_the_time_that_a_pod_may_take(max_write_seconds, advised):
    assert list_advised(recommend(10, capacity=learn(peaks(4), max_write_seconds=max_write_seconds))) == advised


def test_step_back_leaves_workers_for_the_polls():
    queue = make_queue(steady_speedup=7.0, waits_for_calls=True)
    polls = make_kept(replace(occur(1), writes=None), load={"kind": LoadKind.STEADY}, queues=(queue,))
    made = recommend(16, loads=[polls], capacity=learn(peaks(4, workers=16), max_write_seconds=1.0))
    assert list_advised(made) == {"concurrency": 8}


def unseen(workers, seconds):
    """Return a backlog from data that would not show skipped calls."""
    return replace(make_row(make_pods(workers, workers / seconds)), can_skip_unseen=True)


@pytest.mark.parametrize(
    ("history", "advised"),
    [
        pytest.param([calm(0.6, workers=1), unseen(15, 3.0)], 5, id="Pods slow down to 3 s with the workers"),
        pytest.param([calm(0.6, workers=1), unseen(10, 2.0)], 24, id="they stay well below that"),
        pytest.param([calm(0.6, workers=1), SLOWED], 24, id="the API server shows that no call was skipped"),
        pytest.param([unseen(1, 2.8), unseen(10, 3.0)], 24, id="Pods have always been that slow"),
        pytest.param([calm(0.6), unseen(10, 3.0)], None, id="without a step, it may be a slow minute"),
        pytest.param([ONE, ROOMY, unseen(10, 3.0)], 24, id="these workers have got more through"),
        pytest.param([ONE, unseen(16, 3.0), unseen(5, 3.0)], None, id="five are as slow, and stay"),
        pytest.param([ONE, unseen(10, 3.0), unseen(2, 3.0)], 10, id="even two are, so the webhook has become slower"),
    ],
)
def test_pods_that_may_skip_a_webhook_unseen_count_as_failures(history, advised):
    assert list_advised(follow(*history)).get("concurrency") == advised


REJECTED = make_pods(16, 2.0, failed_count=900)


@pytest.mark.parametrize(
    ("history", "advised"),
    [
        pytest.param([ONE, REJECTED], 8, id="at most half"),
        pytest.param([ONE, REJECTED, make_pods(8, 2.0, failed_count=300)], 5, id="and again, but only to five"),
        pytest.param([ONE, ROOMY, REJECTED], 10, id="not below workers that have served"),
        pytest.param([ONE, ROOMY, REJECTED, TIMING_OUT], 5, id="unless those now fail too"),
        pytest.param([ONE, REJECTED, make_pods(2, 2.0)], 6, id="up again once the failures have ended"),
        pytest.param([ONE, REJECTED, make_pods(8, 4.0)], None, id="but not if Pods queue already"),
        pytest.param([ONE, REJECTED, make_pods(6, 6.0), make_pods(9, 5.0, 300)], 6, id="back to what has served"),
        pytest.param(
            [ONE, make_pods(32, 2.0, 1040, unchecked_count=1040), make_pods(2, 2.0)],
            4,
            id="skipped calls are not risked again",
        ),
    ],
)
def test_workers_are_searched_for_between_those_that_have_served_and_those_that_have_failed(history, advised):
    assert list_advised(follow(*history)).get("concurrency") == advised


@pytest.mark.parametrize("workers", [3, 5])
def test_queue_without_failures_after_a_step_back_leads_to_no_further_one(workers):
    assert list_advised(follow(ONE, TIMING_OUT, make_pods(workers, 2.0))) == {}


@pytest.mark.parametrize("history", [[ONE, ROOMY, *[SLOWED] * 9], [ONE, SLOWED, ROOMY], [SLOWED, ONE]])
def test_slow_minutes_leave_no_capacity(history):
    assert learn(*history) is None


@pytest.mark.parametrize(
    ("before", "after", "workers"),
    [
        pytest.param(SLOWED, make_pods(15, 10.0 / 3.0), 10, id="the webhook has lost seats"),
        pytest.param(SLOWED, make_pods(15, 10.0 / 3.0, failed_count=80), 10, id="and Pods time out"),
        pytest.param(ROOMY, make_pods(10, 10.0 / 3.0, failed_count=80), 5, id="they do so without a step"),
        pytest.param(SLOWED, make_pods(15, 5.0), None, id="the webhook has only become slower"),
    ],
)
def test_step_tells_a_webhook_that_lost_seats_from_one_that_became_slower(before, after, workers):
    assert count_workers(ONE, ROOMY, before, after) == workers


def test_step_back_that_loses_rate_is_followed_by_the_workers_that_have_served():
    assert list_advised(follow(ONE, ROOMY, SLOWED, make_pods(15, 3.3, 200), make_pods(5, 2.0))) == {"concurrency": 10}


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


@pytest.mark.parametrize(("unchecked_count", "workers"), [(400, 3), (0, 8)])
def test_workers_that_served_before_a_webhook_shrank_do_not_end_the_step_back(unchecked_count, workers):
    shrunk = make_pods(16, 2.0, failed_count=400, unchecked_count=unchecked_count)
    assert list_advised(follow(make_pods(10, 10.0), make_pods(16, 16.0), shrunk))["concurrency"] == workers


@pytest.mark.parametrize(("pods_per_second", "harmful_workers"), [(2.0, 16), (8.0, None)])
def test_quick_row_of_few_workers_clears_many_only_if_it_exceeds_their_rate(pods_per_second, harmful_workers):
    history = (make_pods(1, 1.0), make_pods(16, 4.0), make_pods(4, 1.0), make_pods(4, pods_per_second))
    capacity = learn(*(replace(make_row(pods), can_skip_unseen=True) for pods in history))
    assert (capacity and capacity.tried_workers) == harmful_workers
