"""What a rollout during a backlog, and timeouts, show of the API server's capacity."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.advice.loads.backlog import Crowding, Overload
from advisor.model.advice import KEPT_SECONDS, LoadKind
from advisor.model.advice import RecommendationState as State
from tests.advice.backlogs import list_advised, make_backlog, make_pods, make_trial, recommend
from tests.advice.trials import keep, make_kept, make_queue, occur

ONE = make_pods(1, 1.0)
"""One worker, whose Pods take a second each."""


def follow(workers, last=None, *, pods=None, backlog=None, **given):
    """Return the recommendation while an inherited backlog grows."""
    growing = make_backlog(workers, arriving=1.2 * workers, is_inherited=True, writes=pods, **backlog or {})
    return recommend(workers, growing, last, **given)


@pytest.mark.parametrize(
    ("before", "after", "capacity_workers", "advised"),
    [
        pytest.param(ONE, make_pods(10, 10.0), None, 24, id="the rate rose with the workers"),
        pytest.param(ONE, make_pods(10, 7.0), None, 24, id="nearly so"),
        pytest.param(ONE, make_pods(10, 6.0), 9, None, id="most workers are of use"),
        pytest.param(ONE, make_pods(10, 4.0), 6, 6, id="most only slow other clients"),
        pytest.param(make_pods(1, 10.0), make_pods(10, 40.0), 6, None, id="which do not notice quick writes"),
        pytest.param(make_pods(10, 10.0), make_pods(16, 10.0), 10, 10, id="no gain"),
        pytest.param(ONE, make_pods(10, 4.0, is_distorted=True), None, 24, id="the operator's own limits"),
        pytest.param(make_pods(4, 4.0), make_pods(10, 1.0), None, 24, id="a server with a problem of its own"),
        pytest.param(make_pods(8, 8.0), make_pods(10, 8.0), None, 24, id="a step that is too small to tell"),
        pytest.param(ONE, make_pods(10, 2.0, failed_count=240), 3, 3, id="timeouts"),
        pytest.param(ONE, make_pods(10, 2.0, failed_count=600), 2, 2, id="a timeout that allows no queue"),
        pytest.param(make_pods(1, 1.0, 60), make_pods(10, 10.0, 600), None, 24, id="failures as before"),
    ],
)
def test_capacity_is_learnt_only_if_the_rate_did_not_rise_or_writes_fail(before, after, capacity_workers, advised):
    made = follow(after.parallel, trial=make_trial(before, after))
    assert (made.capacity and made.capacity.workers, list_advised(made).get("concurrency")) == (
        capacity_workers,
        advised,
    )


@given(st.integers(1, 12), st.integers(4, 32), st.floats(0.2, 2.0), st.floats(2.0, 5.0))
def test_step_back_from_timeouts_fills_the_seats_and_stays_within_the_timeout(seats, workers, seconds, timeout_factor):
    answered = seats * timeout_factor
    failed_count = round(120.0 * (workers - answered) / (timeout_factor * seconds))
    after = make_pods(workers, seats / seconds, max(0, failed_count))
    made = follow(workers, trial=make_trial(make_pods(1, 1.0 / seconds), after))
    if failed_count >= after.count / 10.0:
        assert seats <= made.advice.concurrency.value <= answered


@pytest.mark.parametrize(("cpu_cores", "is_learnt"), [(0.1, False), (0.03, True)])
def test_rate_that_an_unseen_cpu_limit_may_explain_is_no_capacity(cpu_cores, is_learnt):
    made = follow(10, trial=make_trial(ONE, make_pods(10, 4.0), cpu_cores=cpu_cores))
    assert (made.capacity is not None) is is_learnt


@pytest.mark.parametrize(("pod_seconds", "is_learnt"), [(2.4, True), (1.5, False), (None, False)])
def test_unseen_cpu_limit_does_not_explain_that_only_pods_take_twice_as_long(pod_seconds, is_learnt):
    before = make_pods(1, 1.0, pod_seconds=0.95)
    made = follow(10, trial=make_trial(before, make_pods(10, 4.0, pod_seconds=pod_seconds), cpu_cores=0.1))
    assert (made.capacity is not None) is is_learnt


def test_capacity_that_a_young_burst_has_met_outlasts_that_load():
    (kept,) = keep(occur(1, 0.25), occur(16, 1.0, day=0.001, failed_count=50))
    young = replace(kept, model=replace(kept.model, has_just_begun=True))
    back = recommend(16, loads=[young], overload=Overload(make_pods(16, 2.4, failed_count=90)))
    assert young.load.capacity is not None
    assert recommend(4, None, back).met_capacity == young.load.capacity


def test_step_back_without_failures_waits_until_the_backlog_has_drained():
    draining = follow(10, trial=make_trial(ONE, make_pods(10, 4.0)), backlog={"clearing_seconds": 400.0})
    assert list_advised(draining) == {}
    assert list_advised(recommend(10, None, draining)) == {"concurrency": 6}


def test_timeouts_without_a_rollout_halve_the_pods_that_get_an_answer():
    made = recommend(10, overload=Overload(make_pods(10, 2.0, failed_count=160)))
    assert (made.state, made.needed) == (State.STEPPING_BACK, {"concurrency": 3})
    assert "instead of" not in made.advice.arithmetic


def test_timeouts_at_peaks_keep_the_workers_that_were_busy_without_any():
    overload = Overload(make_pods(10, 2.0, failed_count=160), harmless_workers=5.2)
    assert recommend(10, overload=overload).needed == {"concurrency": 5}


@pytest.mark.parametrize(
    ("trial_before", "burst", "is_capacity"),
    [
        pytest.param(ONE, {"seconds": 0.4}, False, id="Pods took at most 1.2 s instead of 1 s"),
        pytest.param(ONE, {"seconds": 0.6}, True, id="Pods may have taken 1.8 s"),
        pytest.param(ONE, {"seconds": 0.6, "pod_share": 0.5}, False, id="half of the creations were Pods"),
        pytest.param(ONE, {"seconds": 0.4, "failed_count": 50}, True, id="timeouts"),
        pytest.param(make_pods(4, 4.0), {"seconds": 0.4}, True, id="the trial's Pods may have queued already"),
    ],
)
def test_slower_creations_of_a_burst_are_no_capacity_if_its_pods_were_no_slower(trial_before, burst, is_capacity):
    loads = keep(occur(1, 0.1), occur(10, day=0.001, **burst))
    assert loads[0].load.capacity is not None
    made = recommend(10, loads=loads, trial=make_trial(trial_before, make_pods(10, 10.0)))
    assert (made.met_capacity is not None) is is_capacity


def test_capacity_that_falls_later_is_compared_with_the_time_before_the_last_rollout():
    roomy = follow(10, trial=make_trial(ONE, make_pods(10, 10.0)))
    assert recommend(10, None, roomy, overload=Overload(make_pods(10, 3.0, failed_count=40))).capacity.before == ONE


def test_failures_that_a_step_back_does_not_lessen_are_no_capacity():
    failing, still_failing = make_pods(10, 2.0, failed_count=160), make_pods(3, 0.6, failed_count=48)
    back = recommend(10, overload=Overload(failing))
    assert (
        recommend(3, None, back, trial=make_trial(failing, still_failing), overload=Overload(still_failing)).capacity
        is None
    )


def test_capacity_stands_after_the_step_back_until_more_pods_get_through():
    overload = make_trial(ONE, make_pods(10, 1.5, failed_count=240))
    back = follow(10, trial=overload)
    workers = back.needed["concurrency"]
    # More gets through than during the timeouts, since these wasted some of the capacity.
    full = follow(workers, back, pods=make_pods(workers, 2.0), trial=overload)
    same = follow(workers, full, pods=make_pods(workers, 2.2), trial=overload)
    assert [made.state for made in (full, same)] == [State.AT_CAPACITY] * 2
    risen = follow(workers, same, pods=make_pods(workers, 2.6), trial=overload)
    assert (risen.capacity, risen.needed) == (None, {"concurrency": 10})
    assert follow(workers, risen, trial=overload).capacity is None


def test_trial_and_capacity_are_forgotten_like_a_load():
    learnt = follow(10, trial=make_trial(ONE, make_pods(10, 6.0)))
    kept, forgotten = (recommend(10, None, learnt, now=KEPT_SECONDS + seconds) for seconds in (0.0, 200.0))
    assert (kept.trial, kept.capacity) == (learnt.trial, learnt.capacity)
    assert (forgotten.trial, forgotten.capacity) == (None, None)


def make_crowding(served_count, pod_seconds=1.0, time=200.0):
    """Return a peak at which twice as many Pods were under way as a webhook serves at a time."""
    per_second = served_count / pod_seconds
    quick = make_pods(0.6 * served_count, 0.6 * per_second)
    return Crowding(time=time, quick=quick, slow=make_pods(2 * served_count, per_second))


@pytest.mark.parametrize(
    ("crowding", "capacity_workers", "advised"),
    [
        pytest.param(make_crowding(4), 6, {"concurrency": 6}, id="most workers only slow other clients"),
        pytest.param(make_crowding(6), 9, {}, id="most workers are of use"),
        pytest.param(make_crowding(4, pod_seconds=0.4), 6, {}, id="other clients do not notice the queue"),
    ],
)
def test_crowded_peak_shows_a_capacity_although_nothing_is_late(crowding, capacity_workers, advised):
    made = recommend(10, crowding=crowding)
    assert (made.capacity.workers, list_advised(made)) == (capacity_workers, advised)


@pytest.mark.parametrize(("polling_workers", "is_harmful"), [(7.0, True), (12.0, False)])
def test_crowded_peak_is_no_harm_if_polls_need_more_than_half_of_the_workers(polling_workers, is_harmful):
    queue = make_queue(steady_speedup=polling_workers, waits_for_calls=True)
    polls = make_kept(replace(occur(1), writes=None), load={"kind": LoadKind.STEADY}, queues=(queue,))
    assert recommend(16, loads=[polls], crowding=make_crowding(4)).capacity.is_harmful is is_harmful


def test_capacity_from_a_harmless_peak_keeps_a_later_backlog_from_getting_more_workers():
    learnt = recommend(10, crowding=make_crowding(6))
    assert list_advised(follow(10, learnt, pods=make_pods(10, 6.0))) == {}
    assert list_advised(follow(10, learnt, pods=make_pods(10, 10.0))) == {"concurrency": 24}


def test_short_queue_after_a_step_back_does_not_raise_the_capacity():
    back = recommend(10, overload=Overload(make_pods(10, 2.0, failed_count=160)))
    assert recommend(3, None, back, crowding=make_crowding(2.5, time=400.0)).capacity == back.capacity


@pytest.mark.parametrize(("time", "capacity_workers"), [(50.0, 9), (200.0, 3)])
def test_harmful_peak_replaces_only_an_older_capacity(time, capacity_workers):
    trial = make_trial(ONE, make_pods(10, 6.0), time=100.0)
    assert recommend(10, trial=trial, crowding=make_crowding(2, time=time)).capacity.workers == capacity_workers


ROOMY_TRIAL = make_trial(ONE, make_pods(10, 10.0))
SLOWED = make_pods(10, 10.0 / 3.0)
"""Each Pod takes three times as long as in that trial."""


@pytest.mark.parametrize(
    ("pods", "advised"),
    [
        pytest.param(SLOWED, 15, id="Pods take three times as long"),
        pytest.param(make_pods(10, 6.0), 24, id="Pods take less than twice as long"),
        pytest.param(make_pods(10, 3.0, is_distorted=True), 24, id="the operator's own limits make Pods slow"),
    ],
)
def test_backlog_whose_pods_have_become_slower_gets_only_the_smallest_step(pods, advised):
    assert list_advised(follow(10, pods=pods, trial=ROOMY_TRIAL)) == {"concurrency": advised}


@pytest.mark.parametrize(
    ("before", "after", "capacity_workers"),
    [
        pytest.param(SLOWED, make_pods(15, 10.0 / 3.0), 5, id="the webhook has lost seats"),
        pytest.param(SLOWED, make_pods(15, 10.0 / 3.0, failed_count=80), 5, id="and Pods time out"),
        pytest.param(make_pods(10, 1.0), make_pods(15, 1.0), 5, id="at least half of the earlier workers stay"),
        pytest.param(SLOWED, make_pods(15, 5.0), None, id="the webhook has only become slower"),
    ],
)
def test_step_without_gain_is_compared_with_the_pods_before_an_earlier_rollout(before, after, capacity_workers):
    made = follow(15, follow(10, trial=ROOMY_TRIAL), trial=make_trial(before, after, time=200.0))
    assert (made.capacity and made.capacity.workers) == capacity_workers


@pytest.mark.parametrize(
    ("failed_count", "with_five", "capacity_workers"),
    [
        pytest.param(0, make_pods(5, 10.0 / 3.0), 5, id="as many Pods get through"),
        pytest.param(0, make_pods(5, 2.0), 12, id="the webhook serves eight at a time, but more slowly"),
        pytest.param(200, make_pods(5, 2.0), 7, id="the same, with room below the timeouts"),
        pytest.param(0, make_pods(5, 1.2), None, id="the rate fell with the workers"),
        pytest.param(0, make_pods(5, 2.0, is_distorted=True), 5, id="the operator's own limits"),
    ],
)
def test_step_back_that_loses_rate_measures_the_capacity_again(failed_count, with_five, capacity_workers):
    with_fifteen = make_pods(15, 3.3, failed_count)
    back = follow(15, follow(10, trial=ROOMY_TRIAL), trial=make_trial(SLOWED, with_fifteen, time=200.0))
    made = follow(5, back, trial=make_trial(with_fifteen, with_five, time=250.0))
    assert (made.capacity and made.capacity.workers) == capacity_workers
