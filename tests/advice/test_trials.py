"""What the trials of a load say about settings."""

import pytest
from msgspec.structs import replace

from advisor.advice.loads import kept
from advisor.advice.loads.rulings import Effect
from advisor.analysis.standing import hardest
from advisor.analysis.standing.disturbance import is_outage, mark_disturbed
from advisor.analysis.standing.outages import cut_request, find_inherited, mark_delays
from advisor.analysis.standing.sightings import Sighting
from advisor.model.advice import DAY_SECONDS, LoadKind
from advisor.model.incident import DelayOrigin, Incident, LoadDelay, Request, RequestKind
from advisor.model.setting_values import SettingValues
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
    load, values = make_hard(*occurrences), SettingValues(concurrency=8.0, qps=100.0)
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


@pytest.mark.parametrize(("failed_count", "is_one"), [(399, False), (400, True)])
def test_outage_has_a_failure_for_two_successes(failed_count, is_one):
    assert is_outage(occur(1, failed_count=failed_count).writes) is is_one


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


@pytest.mark.parametrize(
    ("queued_seconds", "effect", "is_kept"),
    [(9.0, Effect.POSSIBLE, True), (0.0, Effect.POSSIBLE, False), (9.0, Effect.USELESS, False)],
)
def test_episode_is_kept_as_in_time_if_a_setting_may_have_saved_time(queued_seconds, effect, is_kept):
    rulings = make_rulings(concurrency=Effect.USELESS, qps=effect, cpu_cores=Effect.USELESS)
    loads = kept.keep_episode(make_kept(GOOD, queued_seconds=queued_seconds, rulings=rulings).model)
    assert [known.modelled.is_late for known in loads] == ([False] if is_kept else [])


def test_one_slow_trial_replaces_no_model_but_two_do():
    history = (occur(1, 0.1), occur(8, 0.15, 1, delay_seconds=16.0), occur(8, 0.9, 2, delay_seconds=45.0))
    (known,) = keep(*history)
    assert (known.load.capacity, known.modelled, known.load.trials) == (None, history[1], history[:2])
    assert known.load.occurrences[-1].is_disturbed
    (later,) = keep(occur(8, 0.9, 3, delay_seconds=45.0), kept=[known])
    assert later.modelled.delay_seconds == 45.0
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
