"""How one load goes with any settings: as measured, else in the simulator, else by the laws."""

import math

import pytest
from msgspec.structs import replace

from advisor.advice.load_model import DELAY, QUEUE_WAIT, LoadModel
from advisor.advice.loads.queues import Rates
from advisor.advice.loads.rulings import Effect, Ruling
from advisor.advice.patches import Target
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import LoadKind
from advisor.model.incident import Category, Objective
from advisor.model.inputs.policy import Policy
from advisor.model.setting_values import Sizing
from tests.advice.server_rows import learn
from tests.advice.trials import (
    make_inputs,
    make_kept,
    make_models,
    make_queue,
    make_rulings,
    make_settings,
    occur,
    reproduce,
)
from tests.diagnosis.builders import settings

STEADY = {"kind": LoadKind.STEADY}
LATE, IN_TIME = occur(1), occur(1, delay_seconds=4.0)
NO_WRITES = replace(LATE, writes=None)
RUN = reproduce(8)
"""Each of its requests waits about 3 s."""


def make_model(*occurrences, workers=None, given=None, **fields):
    (model,), _ = make_models([make_kept(*occurrences, **fields)], workers, **given or {})
    return model


def size(workers, qps=100.0):
    return Sizing(float(workers), qps, math.inf)


def waiting(seconds, **fields):
    return (make_queue(1.0, seconds, **fields),)


@pytest.mark.parametrize(("fields", "seconds"), [({}, 10), ({"pod_count": 20}, 12), ({"is_cleanup": True}, 120)])
def test_allowed_delay_follows_from_the_median_request(fields, seconds):
    assert make_model(LATE, **fields).allowed_seconds == seconds


@pytest.mark.parametrize(
    ("objective_seconds", "is_cleanup", "seconds"), [(10, False, 10), (60, False, 27), (10, True, 27)]
)
def test_load_with_late_ends_of_jobs_is_sized_for_kuberays_deadline(objective_seconds, is_cleanup, seconds):
    given = {"objective": Objective(delay_seconds=objective_seconds)}
    assert make_model(LATE, given=given, is_cleanup=is_cleanup, has_late_ends=True).allowed_seconds == seconds


def test_episode_without_trials_is_neither_late_nor_served_and_has_only_its_figures():
    model = LoadModel(make_kept(LATE).model, make_inputs([], 1))
    assert not any((model.was_late, model.is_late_now, model.is_served_now, model.is_doubtful_now, model.is_burst))
    assert not any((model.deserves_try, model.may_wait_in_limiter))
    assert model.predict(size(2), size(4)).forecast.now_seconds == 10


@pytest.mark.parametrize(
    ("seen", "wait_seconds", "workers", "misses"),
    [
        pytest.param(LATE, 1.0, 1, True, id="measured to be late"),
        pytest.param(IN_TIME, 20.0, 1, False, id="measured to be in time"),
        pytest.param(LATE, 20.0, 3, True, id="the last request would wait 13 s"),
        pytest.param(LATE, 20.0, 4, False, id="it would wait 10 s"),
        pytest.param(LATE, 20.0, 8, False, id="it would wait 5 s"),
    ],
)
def test_trial_outranks_the_model(seen, wait_seconds, workers, misses):
    assert make_model(seen, workers=workers, queues=waiting(wait_seconds)).misses_objective is misses


@pytest.mark.parametrize(
    ("occurrences", "wait_seconds", "strain"),
    [
        pytest.param([LATE], 20.0, 4.0, id="the model is late too"),
        pytest.param([LATE], 4.0, 1.05, id="it is made just late"),
        pytest.param([LATE], 1.25, 0.525, id="but at most about doubled"),
        pytest.param([IN_TIME], 4.0, 0.8, id="in time"),
        pytest.param([IN_TIME, occur(1, day=1)], 4.0, 0.8, id="another time was late"),
    ],
)
def test_model_of_a_late_trial_is_made_late(occurrences, wait_seconds, strain):
    outcome = make_model(*occurrences, queues=waiting(wait_seconds)).get_outcome(size(1))
    assert outcome == pytest.approx((wait_seconds, strain))


def test_cleanup_counts_only_by_its_strain():
    model = make_model(LATE, load={"category": Category.CLEANUP}, is_cleanup=True, queues=waiting(90.0))
    assert model.get_outcome(size(1)) == (0.0, 1.5)


@pytest.mark.parametrize(
    ("occurrences", "request_count", "is_known"),
    [
        ([IN_TIME], 50, True),
        ([IN_TIME], None, False),
        ([occur(4, delay_seconds=4.0)], 50, False),
        ([IN_TIME, occur(8)], 50, False),
    ],
)
def test_load_is_known_in_time_if_its_requests_were_never_late(occurrences, request_count, is_known):
    assert make_model(*occurrences, workers=1, request_count=request_count).is_known_in_time is is_known


@pytest.mark.parametrize(
    ("fields", "needs_step"),
    [
        ({"has_just_begun": True}, True),
        ({}, False),
        ({"has_just_begun": True, "needs": None}, False),
        ({"has_just_begun": True, "reproduction": RUN}, False),
    ],
)
def test_only_a_young_backlog_without_a_simulation_needs_a_first_step(fields, needs_step):
    assert make_model(LATE, **fields).is_unfinished is needs_step


UNTRIED = make_rulings(concurrency=Ruling(Effect.POSSIBLE, "", is_untried=True))


@pytest.mark.parametrize(
    ("occurrences", "fields", "deserves"),
    [
        pytest.param([occur(4)], {}, True, id="late behind slow writes"),
        pytest.param([occur(4), occur(2)], {}, True, id="also with fewer workers"),
        pytest.param([occur(4), occur(8)], {}, False, id="more were tried"),
        pytest.param([occur(2), occur(4)], {}, False, id="modelled with fewer"),
        pytest.param([occur(4, delay_seconds=4.0)], {}, False, id="in time"),
        pytest.param([occur(4)], {"has_just_begun": True}, False, id="not over yet"),
        pytest.param([occur(4)], {"load": STEADY}, False, id="no burst"),
    ],
)
def test_try_is_for_a_whole_late_burst_with_the_most_workers_so_far(occurrences, fields, deserves):
    assert make_model(*occurrences, workers=4, rulings=UNTRIED, **fields).deserves_try is deserves


WRITING = make_queue(2.0)
IDLE = make_queue(4.0, is_short=False, controller="rayservice")
POLLING = make_queue(
    8.0, controller="rayjob", is_short=False, utilisation=0.35, steady_speedup=0.25, max_rate_factor=2.0
)
CALLING = make_queue(8.0, controller="rayjob", steady_speedup=3.0, waits_for_calls=True)


@pytest.mark.parametrize(
    ("queues", "load", "main", "only_polls", "polling_workers", "parallel_writes"),
    [
        pytest.param([IDLE], STEADY, None, False, 0, 1, id="nothing waits"),
        pytest.param([IDLE, WRITING], STEADY, WRITING, False, 0, 2, id="writes"),
        pytest.param(
            [replace(IDLE, steady_speedup=2.0)],
            STEADY,
            replace(IDLE, steady_speedup=2.0),
            False,
            0,
            4,
            id="steady writes",
        ),
        pytest.param([IDLE, POLLING], STEADY, POLLING, True, 4, 1, id="polls at the target utilisation"),
        pytest.param([POLLING, WRITING], STEADY, POLLING, False, 4, 2, id="polls and writes"),
        pytest.param([POLLING], {}, POLLING, False, 0, 1, id="in a burst the same controller writes"),
        pytest.param([CALLING], {}, CALLING, False, 24, 1, id="unless its calls are slow"),
        pytest.param(
            [replace(CALLING, steady_speedup=0.0)],
            STEADY,
            replace(CALLING, steady_speedup=0.0),
            True,
            0,
            1,
            id="calls of unknown size",
        ),
    ],
)
def test_queues_show_which_workers_poll_and_which_write(
    queues, load, main, only_polls, polling_workers, parallel_writes
):
    model = make_model(NO_WRITES, queues=queues, load=load)
    assert (model.main_queue, model.only_polls) == (main, only_polls)
    assert (model.polling_workers, model.parallel_writes) == pytest.approx((polling_workers, parallel_writes))


@pytest.mark.parametrize(
    ("occurrences", "mean_seconds", "needs", "seconds"),
    [
        pytest.param([occur(1, 0.1), occur(8, 0.2), occur(4, 0.3)], 0.5, "qps", 0.2, id="those of the widest trial"),
        pytest.param([occur(2, 0.1, is_distorted=True)], 0.5, "qps", None, id="distorted"),
        pytest.param([occur(1, 0.1, is_distorted=True)], 0.5, "qps", 0.1, id="hardly so for a single worker"),
        pytest.param([occur(1, 0.1, is_distorted=True)], None, "qps", None, id="unless they include the limiter"),
        pytest.param([NO_WRITES], 0.5, "qps", 0.5, id="the mean of all writes"),
        pytest.param([NO_WRITES], 0.5, "cpu_cores", None, id="which a CPU quota distorts"),
    ],
)
def test_time_of_a_write(occurrences, mean_seconds, needs, seconds):
    assert make_model(*occurrences, needs=needs, rates=Rates(write_seconds_mean=mean_seconds)).write_seconds == seconds


@pytest.mark.parametrize(
    ("seen", "fields", "may_wait"),
    [
        pytest.param(occur(25, 0.25), {}, True, id="as many creations as QPS"),
        pytest.param(occur(32, 0.25), {}, True, id="more"),
        pytest.param(occur(24, 0.25), {}, False, id="fewer"),
        pytest.param(NO_WRITES, {}, False, id="too few to measure"),
        pytest.param(occur(32, 0.25, delay_seconds=4.0), {}, False, id="in time"),
        pytest.param(occur(32, 0.25), {"rates": Rates(write_seconds_mean=0.25)}, False, id="the release shows it"),
        pytest.param(occur(32, 0.25), {"rulings": make_rulings(qps=Effect.USELESS)}, False, id="QPS cannot help"),
    ],
)
def test_late_load_may_wait_in_a_hidden_limiter(seen, fields, may_wait):
    assert make_model(seen, **fields).may_wait_in_limiter is may_wait


@pytest.mark.parametrize(
    ("model", "workers", "is_unproven"),
    [
        pytest.param(make_model(occur(16)), 19, False, id="about as many writes"),
        pytest.param(make_model(occur(16)), 20, True, id="a quarter more"),
        pytest.param(make_model(occur(8), occur(16, parallel=2.0)), 16, False, id="these workers were tried"),
        pytest.param(make_model(LATE, queues=[CALLING], load=STEADY), 32, False, id="polls"),
    ],
)
def test_settings_are_unproven_beyond_the_measured_writes(model, workers, is_unproven):
    assert model.is_unproven(size(workers)) is is_unproven


@pytest.mark.parametrize(("workers", "is_short"), [(2, True), (4, True), (5, False)])
def test_setting_is_short_until_it_is_raised(workers, is_short):
    model = make_model(occur(4))
    assert (model.is_short_of("concurrency", size(workers)), model.is_short_of("qps", size(workers))) == (
        is_short,
        False,
    )


CAPACITY = {"capacity": learn(occur(1, 0.125).writes, occur(32, 1.0).writes)}
"""Four writes are served at a time."""


@pytest.mark.parametrize(
    ("measured", "fields", "workers", "seconds"),
    [
        pytest.param(2, {}, 8, 5, id="the wait falls with the workers"),
        pytest.param(2, {"rulings": make_rulings(concurrency=Effect.USELESS)}, 8, 20, id="unless they are useless"),
        pytest.param(2, {"rulings": make_rulings(concurrency=Effect.USELESS)}, 1, 40, id="fewer still do harm"),
        pytest.param(2, {"load": CAPACITY}, 8, 10, id="it falls down to the capacity"),
        pytest.param(1, {"load": CAPACITY}, 2, 10, id="below that"),
        pytest.param(2, {"load": CAPACITY | STEADY}, 8, 5, id="which binds only bursts"),
        pytest.param(
            2,
            {"load": CAPACITY, "queues": [make_queue(2.0, utilisation=1.0, waits_for_calls=True)]},
            8,
            5,
            id="without polls",
        ),
        pytest.param(8, {"load": CAPACITY}, 4, 20, id="a step back to it costs nothing"),
    ],
)
def test_gain_of_more_workers(measured, fields, workers, seconds):
    assert make_model(occur(measured), **fields).get_delay_seconds(size(workers)) == seconds


@pytest.mark.parametrize(
    ("workers", "needs", "gains"),
    [(2, "concurrency", True), (4, "concurrency", False), (8, "concurrency", False), (4, "qps", True)],
)
def test_at_the_capacity_only_a_limit_that_binds_gains(workers, needs, gains):
    queue = make_queue(workers, usage={"concurrency": 1.0, "qps": 100.0, "cpu_cores": 0.0})
    model = make_model(occur(workers), load=CAPACITY, needs=needs, queues=[queue])
    assert (model.get_delay_seconds(size(workers, 300.0)) < 20.0) is gains


def forecast(model, current, chosen):
    return model.predict(size(current), size(chosen)).forecast


@pytest.mark.parametrize(("workers", "seconds", "meets"), [(3, 20 / 3, False), (4, 5, True), (8, 2.5, True)])
def test_calculated_forecast_reaches_to_no_gain(workers, seconds, meets):
    made = forecast(make_model(LATE), 1, workers)
    assert (made.now_seconds, made.low_seconds, made.seconds, made.high_seconds) == (20, seconds, seconds, 20)
    assert (made.meets_objective, made.is_simulated) == (meets, False)


@pytest.mark.parametrize(
    ("fields", "workers", "has_forecast"),
    [
        pytest.param({"has_just_begun": True}, 8, False, id="a first step"),
        pytest.param({"rulings": UNTRIED}, 8, False, id="a try"),
        pytest.param({"rulings": UNTRIED}, 4, True, id="no try"),
        pytest.param({"rulings": UNTRIED}, 2, True, id="fewer workers"),
        pytest.param({"queues": ()}, 8, False, id="neither a wait nor a delay"),
        pytest.param({"queues": (), "delay_seconds": 30.0}, 8, True, id="only a delay"),
    ],
)
def test_no_forecast_is_made_of_what_no_model_knows(fields, workers, has_forecast):
    assert (forecast(make_model(occur(4), **fields), 4, workers) is not None) is has_forecast


def test_hidden_request_time_gives_a_note_in_place_of_predictions():
    shown, hidden = (make_model(LATE, hides_request_time=hides).predict(size(1), size(4)) for hides in (False, True))
    assert (bool(shown.predictions), bool(shown.notes)) == (True, False)
    assert (bool(hidden.predictions), bool(hidden.notes)) == (False, True)


@pytest.mark.parametrize(
    ("seen", "fields", "seconds"),
    [
        pytest.param(LATE, {"delay_seconds": 30.0}, 30, id="the mean of its requests"),
        pytest.param(LATE, {}, 40, id="the lower bound from metrics"),
        pytest.param(LATE, {"queues": waiting(50.0)}, 50, id="or longer waits"),
        pytest.param(replace(LATE, delay_seconds=None), {"queues": waiting(5.0)}, 5, id="only waits"),
    ],
)
def test_late_load_stays_as_measured_without_a_change(seen, fields, seconds):
    made = forecast(make_model(seen, **fields), 1, 1)
    assert {made.now_seconds, made.low_seconds, made.seconds, made.high_seconds} == {seconds}
    assert (made.meets_objective, made.is_simulated) == (False, False)


@pytest.mark.parametrize(("later", "seconds"), [([], 10), ([occur(2, day=1, delay_seconds=33.0)], 33)])
def test_present_delay_is_that_of_a_trial_with_the_present_settings_or_else_predicted(later, seconds):
    assert forecast(make_model(LATE, *later, workers=2), 2, 8).now_seconds == seconds


def test_forecast_has_a_condition_and_no_headroom_beyond_the_measured_writes():
    proven, unproven = (forecast(make_model(LATE, occur(4)), 1, workers) for workers in (4, 8))
    assert (proven.condition, proven.headroom) == ("", 1.0)
    assert ("30 ms" in unproven.condition, unproven.headroom) == (True, None)


@pytest.mark.parametrize(
    ("reproduction", "given", "is_simulated"),
    [
        pytest.param(RUN, {}, True, id="reproduced"),
        pytest.param("", {}, False, id="not reproduced"),
        pytest.param('{"point": 1}', {}, False, id="by another version"),
        pytest.param(RUN, {"is_quick": True}, False, id="a quick analysis"),
        pytest.param(RUN, {"policy": Policy(most_simulated_pods=0.0)}, False, id="turned off"),
        pytest.param(RUN, {"target": Target(make_settings(None), KUBERAY)}, False, id="unknown workers"),
    ],
)
def test_only_a_reproduced_load_is_simulated(reproduction, given, is_simulated):
    assert (make_model(IN_TIME, reproduction=reproduction, given=given).simulated is not None) is is_simulated


def simulate(seen=IN_TIME, **fields):
    return make_model(seen, **{"reproduction": RUN} | fields)


RUN_SECONDS = simulate().simulated.present_delay_seconds


@pytest.mark.parametrize(
    ("factor", "fields", "is_used"),
    [(8.0, {}, True), (4.0, {}, True), (9.0, {}, False), (9.0, {"needs": None}, True), (0.0, {}, True)],
)
def test_run_with_less_than_an_eighth_of_a_late_delay_gives_way_to_the_laws(factor, fields, is_used):
    seen = replace(LATE, delay_seconds=factor * RUN_SECONDS or None)
    assert (simulate(seen, **fields).simulated is not None) is is_used


@pytest.mark.parametrize(
    ("seen", "allowed_seconds", "is_used"), [(LATE, 5.0, True), (LATE, 10.0, False), (IN_TIME, 10.0, True)]
)
def test_so_does_a_run_that_leaves_late_requests_over_half_of_their_time(seen, allowed_seconds, is_used):
    model = simulate(seen, request_count=8, given={"objective": Objective(delay_seconds=allowed_seconds)})
    assert (model.simulated is not None) is is_used


def test_laws_add_the_controllers_that_the_run_lacks():
    alone, beside = (
        simulate(queues=waiting(20.0, controller=name)).get_outcome(size(1)) for name in ("raycluster", "rayjob")
    )
    assert alone.strain < 1.0
    assert beside == (alone.seconds + 20.0, 4.0)


@pytest.mark.parametrize(("delay_seconds", "now_seconds"), [(None, RUN_SECONDS), (4.0, 4.0)], ids=["run", "requests"])
def test_simulated_forecast_starts_from_the_measured_figures(delay_seconds, now_seconds):
    queues = (
        make_queue(1.0, 7.0, controller="rayjob"),
        *waiting(1.5),
        make_queue(1.0, 9.0, controller="rayservice"),
        make_queue(1.0, 9.0, controller="networkpolicy"),
    )
    predictions, _, made = simulate(delay_seconds=delay_seconds, queues=queues).predict(size(1), size(4))
    by_quantity = {prediction.quantity: prediction for prediction in predictions}
    assert (by_quantity[QUEUE_WAIT].now, by_quantity[DELAY].now, made.now_seconds) == (1.5, now_seconds, now_seconds)
    assert made.seconds == by_quantity[DELAY].then < RUN_SECONDS
    assert (made.is_simulated, made.meets_objective) == (True, True)


def test_simulated_forecast_of_a_late_trial_is_as_much_more_strained():
    """The slowest request of the run uses three quarters of its time, so more QPS alone must not seem to serve it."""
    given = {"objective": Objective(delay_seconds=4.0)}
    models = [simulate(seen, request_count=8, given=given) for seen in (IN_TIME, LATE)]
    in_time, late = (model.predict(size(1), size(1, 200.0)).forecast for model in models)
    strain, late_strain = (model.get_outcome(size(1)).strain for model in models)
    assert (in_time.meets_objective, late.meets_objective, late.seconds) == (True, False, in_time.seconds)
    assert late.headroom / in_time.headroom == pytest.approx(strain / late_strain)


@pytest.mark.parametrize(
    ("qps", "burst", "fanout_pods", "then_burst"),
    [
        (50.0, 60.0, 0.0, 60),
        (50.0, None, 0.0, 100),
        (20.0, 60.0, 0.0, 100),
        (200.0, 60.0, 0.0, 100),
        (20.0, 300.0, 0.0, 300),
        (20.0, 60.0, 150.0, 150),
    ],
)
def test_run_with_qps_50_has_the_present_burst_or_else_the_one_that_would_be_advised(
    qps, burst, fanout_pods, then_burst
):
    given = {"target": Target(settings(concurrency=1.0, qps=qps, burst=burst), KUBERAY)}
    model = simulate(reproduction=reproduce(1), largest_fanout_pods=fanout_pods, given=given)
    assert model.simulated.forecast(size(1, 50.0)).settings.burst == then_burst
