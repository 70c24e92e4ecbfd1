"""What the trials of a load say about settings and about the API server's capacity."""

import pytest
from msgspec.structs import replace

from advisor.advice.loads import kept
from advisor.advice.loads.rulings import Effect
from advisor.advice.loads.server_capacity import (
    describe_capacity,
    has_new_failures,
    has_risen,
    is_outage,
    mark_disturbed,
    measure_capacity,
)
from advisor.analysis.standing import hardest
from advisor.analysis.standing.outages import cut_request, find_inherited, mark_delays
from advisor.analysis.standing.sightings import Sighting
from advisor.model.advice import DAY_SECONDS, LoadKind
from advisor.model.incident import DelayOrigin, Incident, LoadDelay, Request, RequestKind
from advisor.model.signal import Window
from tests.advice.trials import keep, make_hard, make_kept, make_model, make_rulings, occur


def in_time(workers, day=0.0, **given):
    return occur(workers, day=day, delay_seconds=1.0, **given)


def disturbed(seen):
    return replace(seen, is_disturbed=True)


@pytest.mark.parametrize(
    ("occurrences", "is_served", "is_late"),
    [
        pytest.param([in_time(8)], True, False, id="in time with them"),
        pytest.param([in_time(4)], True, False, id="in time with lower ones"),
        pytest.param([in_time(16)], False, False, id="in time only with higher ones"),
        pytest.param([occur(4)], False, False, id="late with lower ones"),
        pytest.param([occur(8), in_time(8)], False, True, id="late once"),
        pytest.param([occur(4), in_time(4)], False, False, id="lucky with lower ones"),
        pytest.param([occur(6), in_time(4)], False, False, id="lucky with still lower ones"),
        pytest.param([occur(2), in_time(4)], True, False, id="late only below those"),
        pytest.param([occur(16), in_time(8)], True, False, id="overloaded only by higher ones"),
        pytest.param([in_time(8), disturbed(occur(8))], True, False, id="late only when disturbed"),
        pytest.param([in_time(8, qps=200.0)], False, False, id="in time with more QPS"),
    ],
)
def test_trials_decide_whether_settings_serve_a_load(occurrences, is_served, is_late):
    load, values = make_hard(*occurrences), {"concurrency": 8.0, "qps": 100.0}
    assert (kept.is_served_with(load, values), kept.is_late_with(load, values)) == (is_served, is_late)


def test_last_trial_is_measured_and_last_occurrence_may_be_doubtful():
    last, slow = in_time(8, 1), replace(disturbed(occur(8, day=2)), is_doubtful=True)
    load = make_hard(occur(8), last, slow, in_time(4, 3))
    assert kept.get_last_with(load, {"concurrency": 8.0}) is last
    assert kept.get_last_with(load, {"concurrency": 2.0}) is None
    assert [kept.is_doubtful_with(load, {"concurrency": workers}) for workers in (2.0, 4.0, 8.0)] == [
        False,
        False,
        True,
    ]


def test_serving_settings_serve_all_loads_without_doubt():
    first = make_hard(in_time(16), in_time(4), in_time(8), occur(1))
    second = make_hard(occur(4), replace(in_time(6), is_doubtful=True), in_time(8, qps=-1.0))
    assert [values["concurrency"] for values in kept.list_serving([first])] == [4, 8, 16]
    assert [values["concurrency"] for values in kept.list_serving([first, second])] == [8, 8, 16]


@pytest.mark.parametrize(
    ("seconds", "workers", "is_minor"), [(201.0, 1.0, True), (200.0, 1.0, False), (900.0, 2.0, False)]
)
def test_load_is_minor_beside_one_of_the_same_settings_that_lost_over_twice_the_time(seconds, workers, is_minor):
    load, other = replace(make_model(1.0), queued_seconds=100.0), replace(make_model(workers), queued_seconds=seconds)
    assert kept.is_minor(load, [load, other]) is is_minor


BLURRED = occur(16, 0.4, parallel=2, failed_count=9, is_blurred=True)


@pytest.mark.parametrize(
    ("before", "after", "learnt"),
    [
        pytest.param(occur(2, 0.1), occur(3, 0.12), None, id="writes within the noise"),
        pytest.param(occur(2, 0.125), occur(4, 0.25), (2, False), id="slower writes without a gain"),
        pytest.param(occur(2, 0.1), occur(8, 0.37), (3, True), id="a small gain leaves a short queue"),
        pytest.param(occur(2, 0.25), occur(8, 0.9), (2, True), id="but none that others notice"),
        pytest.param(occur(2, 0.1), occur(8, 0.37, failed_count=9), (2, True), id="and none after failures"),
        pytest.param(occur(4, 0.1), occur(5, 0.125), (4, False), id="the smallest step that counts"),
        pytest.param(occur(5, 0.1), occur(6, 0.2), None, id="a smaller one"),
        pytest.param(occur(2, 0.01), occur(4, 0.04), (2, False), id="twice as slow as a queue explains"),
        pytest.param(occur(1, 0.01), occur(4, 0.08), (1, False), id="the same after a larger step"),
        pytest.param(occur(8, 0.125), occur(15, 0.1875), None, id="the smallest gain that counts"),
        pytest.param(occur(1, 0.1875), occur(8, 0.28125), None, id="a slowdown that more Pods may explain"),
        pytest.param(occur(1, 0.1), replace(occur(8), writes=None), None, id="too few writes"),
        pytest.param(occur(1, 0.1), replace(occur(8, 0.4), settings={}), None, id="unknown workers"),
        pytest.param(occur(8, 0.125), occur(8, 0.16, failed_count=9), (4, True), id="failures and a short queue"),
        pytest.param(occur(2, 0.125), occur(2, 0.25, failed_count=9), (1, True), id="it has fallen to a single write"),
        pytest.param(occur(2, 0.01), occur(4, 0.041), None, id="slower than that"),
        pytest.param(occur(1, 0.01), occur(8, 0.019), None, id="a gain, and less than half of the time in a queue"),
        pytest.param(occur(1, 0.01), occur(9, 0.02), (9, False), id="a gain, and half of it"),
        pytest.param(occur(1, 0.01), occur(30, 0.04), (15, False), id="twice the writes that are served"),
        pytest.param(occur(1, 0.125), occur(8, 0.22), None, id="room for another step"),
        pytest.param(occur(1, 0.2), occur(8, 0.29), None, id="slow writes that hardly got slower"),
        pytest.param(occur(1, 0.25), occur(8, 0.34), None, id="slow for others, but with a gain"),
        pytest.param(occur(2, 0.28), occur(3, 0.39, pod_share=0.5), (3, False), id="Pods take 0.78 s"),
        pytest.param(occur(2, 0.28), occur(3, 0.41, pod_share=0.5), (2, True), id="Pods take 0.82 s"),
        pytest.param(occur(1, 0.1), occur(8, 0.13, failed_count=9), (4, True), id="failures halve the workers"),
        pytest.param(occur(1, 0.1), occur(16, 0.6, failed_count=9), (3, True), id="or leave those that are served"),
        pytest.param(occur(6, 0.1), occur(10, 0.125, failed_count=9), (6, True), id="but not fewer than did no harm"),
        pytest.param(occur(8, 0.1, parallel=1), occur(8, 0.4), None, id="no lower settings"),
        pytest.param(occur(8, 0.125), occur(8, 0.5, failed_count=9), (2, True), id="the capacity has fallen"),
        pytest.param(occur(16, 0.2), BLURRED, (3, True), id="sparse scrapes show too few in parallel"),
        pytest.param(
            occur(16, 0.2),
            occur(16, 1.2, parallel=1, failed_count=9, is_blurred=True),
            (2, True),
            id="two at least",
        ),
        pytest.param(occur(16, 0.2), occur(16, 0.8, is_distorted=True), None, id="slow in a hidden limiter"),
        pytest.param(
            occur(16, 0.2), occur(16, 0.8, is_distorted=True, failed_count=9), (4, True), id="which explains no failure"
        ),
        pytest.param(occur(16, 0.2), occur(16, 0.8, failed_count=500), (3, True), id="many timeouts in an overload"),
        pytest.param(occur(16, 0.2), occur(16, 0.8, failed_count=800), None, id="only their Events get through"),
        pytest.param(occur(1, 0.07), occur(10, 0.1, failed_count=700), None, id="many failures without a wait"),
        pytest.param(occur(16, 0.2), occur(16, 4.0, failed_count=500), None, id="a webhook that hangs"),
        pytest.param(occur(16, 0.2), occur(16, 0.8, failed_count=90, has_outage=True), None, id="quick failures"),
        pytest.param(occur(1, 0.2), occur(2, 0.4, failed_count=9), (1, True), id="one write at a time"),
        pytest.param(occur(8, 0.125), occur(8, 0.15, failed_count=9), None, id="failures without a queue"),
        pytest.param(occur(16, 0.125), occur(8, 0.5, failed_count=9), None, id="only higher settings"),
        pytest.param(disturbed(occur(1, 0.1)), occur(8, 0.4), None, id="no trial with them"),
    ],
)
def test_capacity_follows_from_the_writes_of_a_step(before, after, learnt):
    capacity = measure_capacity(after, [before], ())
    assert (capacity and (capacity.workers, capacity.is_harmful)) == learnt


def with_pods(workers, pod_seconds, day=0.0, **given):
    """Return a burst whose mean creation takes 0.3 s with any number of workers."""
    return occur(workers, 0.3, day, pod_seconds=pod_seconds, pod_share=0.5, **given)


@pytest.mark.parametrize(
    ("before", "after", "learnt"),
    [
        pytest.param(with_pods(2, 0.5), with_pods(10, 1.25), (5, True), id="Pods queue"),
        pytest.param(with_pods(2, 0.5), with_pods(10, 0.55), None, id="Pods are as quick as before"),
        pytest.param(with_pods(10, 4.2), with_pods(16, 5.0, failed_count=130), (10, True), id="a timeout caps it"),
        pytest.param(occur(2, 0.1, pod_seconds=0.5), with_pods(10, 0.55), None, id="only their share has risen"),
        pytest.param(occur(2, 0.3), with_pods(10, 1.25), None, id="a Pod is not compared with any creation"),
    ],
)
def test_bursts_are_compared_by_their_pods_if_both_have_the_time_of_a_pod(before, after, learnt):
    capacity = measure_capacity(after, [before], ())
    assert (capacity and (capacity.workers, capacity.is_harmful)) == learnt


@pytest.mark.parametrize(
    ("quiet", "served_writes"),
    [
        pytest.param(with_pods(1, 0.5), 4.0, id="Pods are quick around it"),
        pytest.param(with_pods(1, 1.2), None, id="the webhook has become slower"),
        pytest.param(occur(1, 0.3), 4.0, id="creations are quick around it"),
        pytest.param(occur(1, 0.7), None, id="creations have become slower"),
    ],
)
def test_slow_pods_of_a_burst_are_no_capacity_if_the_writes_around_it_are_slow_too(quiet, served_writes):
    capacity = measure_capacity(with_pods(10, 1.25), [with_pods(2, 0.5)], [quiet.writes])
    assert (capacity and capacity.served_writes) == served_writes


@pytest.mark.parametrize("earlier", [[], [with_pods(6, 0.75)]])
@pytest.mark.parametrize(("pod_seconds", "is_higher"), [(0.75, False), (0.5, True)])
def test_capacity_has_risen_if_pods_are_quicker_whatever_the_mean_creation_takes(earlier, pod_seconds, is_higher):
    capacity = measure_capacity(with_pods(10, 1.25), [with_pods(2, 0.5)], ())
    assert has_risen(capacity, with_pods(6, pod_seconds), earlier) is is_higher


def test_lowest_capacity_of_all_comparisons_counts():
    capacity = measure_capacity(occur(16, 0.8, 2), [occur(8, 0.4), occur(1, 0.2)], ())
    assert (capacity.workers, capacity.tried_workers, capacity.time) == (5, 16, 2 * DAY_SECONDS)


@pytest.mark.parametrize(
    ("around", "has_capacity"),
    [
        pytest.param([occur(1, 0.1)], True, id="quick"),
        pytest.param([occur(1, 0.1, failed_count=400)], False, id="an outage"),
        pytest.param([occur(1, 0.1, has_outage=True)], False, id="a short outage"),
        pytest.param([occur(1, 0.1), occur(1, 0.4)], True, id="slow on one side"),
        pytest.param([occur(6, 0.4)], False, id="slow with fewer in parallel"),
        pytest.param([occur(7, 0.4)], True, id="slow with about as many"),
    ],
)
def test_writes_around_a_burst_can_clear_it(around, has_capacity):
    capacity = measure_capacity(occur(9, 0.4), [occur(1, 0.1)], [seen.writes for seen in around])
    assert (capacity is not None) is has_capacity


@pytest.mark.parametrize(("seconds", "has_capacity"), [(0.5, True), (0.49, False)])
def test_usual_writes_are_a_reference_only_for_much_slower_ones(seconds, has_capacity):
    capacity = measure_capacity(occur(8, seconds, failed_count=9), (), [occur(1, 0.125).writes])
    assert (capacity is not None) is has_capacity


@pytest.mark.parametrize(("before", "after", "are_new"), [(0, 0, False), (0, 1, True), (2, 6, False), (2, 7, True)])
def test_failures_are_new_beyond_three_times_their_earlier_share(before, after, are_new):
    assert has_new_failures(*(occur(1, failed_count=count).writes for count in (before, after))) is are_new


def test_few_earlier_writes_prove_no_failure_to_be_new():
    assert not has_new_failures(occur(1, count=100).writes, occur(1, failed_count=4).writes)
    assert has_new_failures(occur(1, count=100).writes, occur(1, failed_count=5).writes)


@pytest.mark.parametrize(("failed_count", "is_one"), [(399, False), (400, True)])
def test_outage_has_a_failure_for_two_successes(failed_count, is_one):
    assert is_outage(occur(1, failed_count=failed_count).writes) is is_one


@pytest.mark.parametrize(
    ("failed_count", "earlier", "seen", "is_higher"),
    [
        pytest.param(0, [], occur(4, 0.21), False, id="about as many get through"),
        pytest.param(0, [], occur(4, 0.2), True, id="a quarter more"),
        pytest.param(8, [], occur(4, 0.2), False, id="a quarter more than beside timeouts"),
        pytest.param(8, [], occur(4, 0.16), True, id="half as many again"),
        pytest.param(0, [occur(4, 0.2)], occur(4, 0.17), False, id="as quick as with these workers before"),
        pytest.param(0, [occur(4, 0.3125)], occur(4, 0.25), True, id="quicker than that"),
        pytest.param(0, [occur(4, 0.25), occur(4, 0.9)], occur(4, 0.25), False, id="quicker than only one of two"),
        pytest.param(0, [occur(4, 0.3)], occur(4, 0.2, parallel=2), False, id="quicker since fewer were under way"),
        pytest.param(
            0, [occur(4, 0.25)], occur(4, 0.25, parallel=5), True, id="a quarter more under way, and as quick"
        ),
        pytest.param(0, [], replace(occur(4), writes=None), False, id="too few writes"),
    ],
)
def test_capacity_has_risen_if_writes_are_clearly_quicker(failed_count, earlier, seen, is_higher):
    capacity = measure_capacity(occur(8, 0.5, failed_count=failed_count), [occur(1, 0.125)], ())
    assert has_risen(capacity, seen, earlier) is is_higher


@pytest.mark.parametrize("is_blurred", [True, False])
def test_somewhat_more_writes_refute_only_a_capacity_from_sparse_scrapes(is_blurred):
    overload = BLURRED if is_blurred else occur(16, 0.4, parallel=5.7, failed_count=9)
    capacity = measure_capacity(overload, [occur(16, 0.2)], ())
    assert has_risen(capacity, occur(3, 0.15), ()) is is_blurred


GOOD = occur(8, 0.125, delay_seconds=5.0)
SLOW = occur(8, 0.5, 1)
MINUTE = 60.0 / DAY_SECONDS


@pytest.mark.parametrize(
    ("earlier", "seen", "outside_seconds", "marks"),
    [
        pytest.param([GOOD], SLOW, (), (True, True), id="one trial disagrees"),
        pytest.param([GOOD], occur(8, 0.1875, 1), (), (True, True), id="just beyond the noise"),
        pytest.param([GOOD], occur(8, 0.18, 1), (), (False, False), id="within it"),
        pytest.param([GOOD], SLOW, (0.25, 0.3), (True, False), id="slow outside too"),
        pytest.param([GOOD], SLOW, (0.24, 0.3), (True, True), id="slow on one side"),
        pytest.param([GOOD], occur(8, 0.125, 1), (0.5,), (False, False), id="slow only outside"),
        pytest.param([occur(1, 0.125)], SLOW, (), (False, False), id="the result of a step"),
        pytest.param([occur(1, 0.125)], SLOW, (0.5,), (True, False), id="a step beside a slow server"),
        pytest.param([occur(16, 0.5), GOOD], SLOW, (), (True, True), id="the same settings are the reference"),
        pytest.param([], SLOW, (0.5,), (False, False), id="the first time"),
        pytest.param([GOOD], occur(8, 0.5, 1, failed_count=5), (), (False, False), id="timeouts"),
        pytest.param([GOOD], occur(8, 0.5, 1, is_distorted=True), (), (False, False), id="the CPU quota"),
        pytest.param([GOOD], occur(8, 0.5, 1, delay_seconds=9.0), (), (False, False), id="in time"),
        pytest.param([GOOD, disturbed(occur(8, 0.5, 1 - 5 * MINUTE))], SLOW, (), (False, False), id="the second time"),
        pytest.param([GOOD, disturbed(occur(8, 0.5, 1 - MINUTE))], SLOW, (), (True, True), id="a second look"),
        pytest.param([GOOD, disturbed(occur(4, 0.5, 0.5))], SLOW, (), (True, True), id="the first with these workers"),
        pytest.param(
            [GOOD, disturbed(occur(8, 0.5, 1 - 55 * MINUTE))], SLOW, (0.5,), (True, False), id="one slow spell"
        ),
        pytest.param(
            [GOOD, disturbed(occur(8, 0.5, 1 - 65 * MINUTE))], SLOW, (0.5,), (False, False), id="slow for good"
        ),
    ],
)
def test_burst_is_disturbed_by_writes_that_earlier_trials_do_not_explain(earlier, seen, outside_seconds, marks):
    marked = mark_disturbed(seen, earlier, [occur(1, seconds).writes for seconds in outside_seconds])
    assert (marked.is_disturbed, marked.is_doubtful) == marks


@pytest.mark.parametrize(("parallel", "is_disturbed"), [(8, True), (9, False)])
def test_slow_writes_outside_a_burst_count_unless_more_were_under_way(parallel, is_disturbed):
    assert mark_disturbed(SLOW, [occur(1, 0.125)], [occur(parallel, 0.5).writes]).is_disturbed is is_disturbed


@pytest.mark.parametrize(("pause_seconds", "is_disturbed"), [(-0.5, True), (0.0, False)])
def test_slow_burst_is_a_second_one_from_the_end_of_the_first(pause_seconds, is_disturbed):
    first = replace(disturbed(occur(8, 0.5, 0.5)), until=SLOW.since - pause_seconds)
    assert mark_disturbed(SLOW, [GOOD, first], ()).is_disturbed is is_disturbed


def test_capacity_is_described_with_its_new_failures():
    assert "37" in describe_capacity(measure_capacity(occur(8, 0.5, failed_count=37), [occur(1, 0.125)], ()))


@pytest.mark.parametrize(
    ("queued_seconds", "effect", "is_kept"),
    [(9.0, Effect.POSSIBLE, True), (0.0, Effect.POSSIBLE, False), (9.0, Effect.USELESS, False)],
)
def test_episode_is_kept_as_in_time_if_a_setting_may_have_saved_time(queued_seconds, effect, is_kept):
    rulings = make_rulings(concurrency=Effect.USELESS, qps=effect, cpu_cores=Effect.USELESS)
    loads = kept.keep_episode(make_kept(GOOD, queued_seconds=queued_seconds, rulings=rulings).model)
    assert [known.modelled.is_late for known in loads] == ([False] if is_kept else [])


def test_one_slow_trial_shows_no_capacity_and_replaces_no_model_but_two_do():
    history = (occur(1, 0.1), occur(8, 0.15, 1, delay_seconds=16.0), occur(8, 0.9, 2, delay_seconds=45.0))
    (known,) = keep(*history)
    assert (known.load.capacity, known.modelled, known.load.trials) == (None, history[1], history[:2])
    assert known.load.occurrences[-1].is_disturbed
    (later,) = keep(occur(8, 0.9, 3, delay_seconds=45.0), kept=[known])
    assert later.load.capacity.is_harmful
    assert later.load.occurrences == later.load.trials


@pytest.mark.parametrize(("seconds_before", "trial_count"), [(50.0, 1), (150.0, 2)])
def test_timely_beginning_of_a_late_burst_is_no_trial(seconds_before, trial_count):
    (known,) = keep(in_time(1, 1 - seconds_before / DAY_SECONDS), occur(1, day=1))
    assert len(known.load.trials) == trial_count


@pytest.mark.parametrize(
    ("fields", "load_count"),
    [
        pytest.param({}, 1, id="uncounted"),
        pytest.param({"object_count": 400}, 2, id="counted Pods"),
        pytest.param({"size": 400}, 2, id="of another size"),
    ],
)
def test_burst_of_an_unknown_kind_repeats_one_of_its_size(fields, load_count):
    again = Sighting(make_hard(in_time(4, 1), kind=LoadKind.PODS, **fields), None)
    assert len(hardest.pick_hardest(keep(occur(1)), [again])) == load_count


def test_load_is_forgotten_with_its_last_trial():
    known = keep(GOOD, occur(8, 0.5, 10))
    assert hardest.forget_old(known, 13 * DAY_SECONDS)
    assert not hardest.forget_old(known, 15 * DAY_SECONDS)


def test_risen_capacity_outdates_the_trials_of_more_workers_and_the_model():
    quick = occur(4, 0.19, 3, delay_seconds=15.0)
    (known,) = keep(occur(1, 0.2), occur(8, 0.48, 1), occur(4, 0.27, 2, delay_seconds=26.0), quick)
    assert (known.load.capacity, known.load.capacity_rose_at, known.modelled) == (None, quick.since, quick)
    assert [seen.settings["concurrency"] for seen in known.load.trials] == [1, 4]


@pytest.mark.parametrize(
    ("changed_at", "since", "is_disturbed"),
    [(500.0, 520.0, True), (500.0, 400.0, False), (500.0, 950.0, False), (95.0, 520.0, False), (105.0, 520.0, False)],
)
def test_backlog_that_began_before_a_change_is_not_its_result(changed_at, since, is_disturbed):
    incident = Incident(since=100.0, until=900.0, last_late=900.0, delay_seconds=60.0, longest_seconds=90.0)
    fields = {"origin": DelayOrigin.REQUESTS, "kind": RequestKind.RAYJOB, "count": 50, "is_complete": True}
    delay = LoadDelay(since=since, until=since + 10.0, delay_seconds=200.0, is_late=True, **fields)
    (marked,) = mark_delays([delay], [], find_inherited([incident], [changed_at]), [])
    assert marked.is_disturbed is is_disturbed


def test_request_is_cut_at_an_outage():
    request = Request(
        kind=RequestKind.RAYJOB, subject="RayJob a/b", turns=((0.0, 5.0), (8.0, 30.0)), waiting_since=40.0
    )
    assert cut_request(request, 10.0).get_delay_seconds(100.0) == 7.0
    assert cut_request(request, 0.0) is None


@pytest.mark.parametrize(
    ("is_late", "outage", "slow", "is_disturbed"),
    [
        (True, Window(25.0, 90.0), False, True),
        (True, Window(31.0, 90.0), False, False),
        (False, Window(5.0, 90.0), False, False),
        (True, Window(500.0, 900.0), True, True),
    ],
)
def test_late_delay_is_disturbed_by_what_its_requests_waited_through(is_late, outage, slow, is_disturbed):
    fields = {"origin": DelayOrigin.REQUESTS, "kind": RequestKind.RAYJOB, "count": 50, "is_complete": True}
    delay = LoadDelay(since=0.0, until=10.0, delay_seconds=20.0, is_late=is_late, **fields)
    (marked,) = mark_delays([delay], [outage], [], [make_hard(replace(occur(8), is_disturbed=slow))])
    assert marked.is_disturbed is is_disturbed


@pytest.mark.parametrize(("burst_count", "is_excused"), [(2, True), (4, True), (5, False), (12, False)])
def test_bursts_that_keep_meeting_a_slow_server_are_excused_only_in_the_first_hour(burst_count, is_excused):
    slow_writes = (occur(1, 0.5).writes,)
    loads = keep(GOOD)
    for number in range(burst_count):
        every_20_minutes = occur(8, 0.5, day=1 + number * 20 * MINUTE)
        loads = keep(every_20_minutes, kept=loads, around=slow_writes)
    (known,) = loads
    assert known.load.occurrences[-1].is_disturbed is is_excused
    assert known.load.count == 1 + burst_count
    assert len(known.load.occurrences) <= 3
