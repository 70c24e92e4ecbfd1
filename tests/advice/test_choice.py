"""The reasons, predictions and patches of chosen values. By the laws the burst's delay is 0.5 s + 40 s / workers."""

import dataclasses
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from advisor.advice.changes import MeasuredChange
from advisor.advice.excess_workers import lower_excess_workers
from advisor.advice.limit_finding import find_limits
from advisor.advice.load_model import DELAY, QUEUE_WAIT, LoadModel
from advisor.advice.loads.rulings import Ruling
from advisor.advice.results.choice import Choice, SizingMethod, make_advice, make_choice
from advisor.model.advice import Direction, LoadKind, Risk
from advisor.model.inputs.change import ChangedSetting
from advisor.model.inputs.policy import Policy
from advisor.model.results.comparison import ChangePrediction, Outcome, PredictionCheck, PredictionResult
from tests.advice.built_loads import (
    HARMFUL,
    NEEDED,
    POSSIBLE,
    USELESS,
    build_advice,
    build_capacity,
    build_inputs,
    build_kept,
    build_load,
    build_queue,
    build_target,
    list_figures,
)
from tests.advice.trials import occur
from tests.diagnosis.builders import settings

KEEP, RAISE, LOWER = Direction.KEEP, Direction.RAISE, Direction.LOWER
GIBIBYTE = 1024.0**3
SHORT, CALM_QUEUE = build_queue(), build_queue(is_short=False, wait_seconds=0.0, utilisation=0.25)
IN_TIME = occur(2, day=1, delay_seconds=1.0)


def keep(name, seen, queue=CALM_QUEUE, rulings=None, *, hard=None, **fields):
    """Return a load that shows by its subject when it leads."""
    rulings = rulings or {"concurrency": NEEDED if queue.is_short else POSSIBLE}
    return build_kept(build_load(queue, rulings=rulings, subject=name, **fields), seen, **hard or {})


BURST = keep("burst", occur(2), SHORT, delay_seconds=20.5)
CALM, OTHER = keep("calm", IN_TIME), keep("other", occur(2, day=2, delay_seconds=1.0))
QUEUED = keep("queued", occur(2, day=3, delay_seconds=1.0), SHORT)
ONCE_LATE, LATE = keep("once late", occur(1, day=4)), keep("late", occur(2, day=5))
FULL = keep("full", occur(2, day=6), hard={"capacity": build_capacity(8.0)})
SLOW = keep("slow", occur(2, day=7), SHORT, {"concurrency": replace(USELESS, is_untried=True)})


def choose(*loads, sized=None, reasons=None, method=SizingMethod.SEARCH, given=None, **values):
    inputs = build_inputs(*loads, **given or {})
    models = [LoadModel(known.model, inputs, known) for known in loads]
    sized = [model for model in models if sized is None or model.kept in sized]
    return make_choice(
        models, sized, dataclasses.replace(inputs.present.sizing, **values), reasons or {}, inputs, method
    )


@pytest.mark.parametrize(
    ("loads", "sized", "method", "subject", "has_reasons"),
    [
        pytest.param([LATE, SLOW], None, SizingMethod.TRY, "slow", True, id="the load of a try"),
        pytest.param([LATE, SLOW], None, SizingMethod.SEARCH, "late", True, id="without a try"),
        pytest.param([QUEUED, LATE], None, SizingMethod.SEARCH, "late", True, id="a late load"),
        pytest.param([QUEUED, LATE], [], SizingMethod.SEARCH, "queued", True, id="unless nothing was sized for it"),
        pytest.param([QUEUED, FULL], [], SizingMethod.SEARCH, "full", False, id="but a capacity explains that"),
        pytest.param([CALM, ONCE_LATE], None, SizingMethod.SEARCH, "once late", True, id="one that was late"),
        pytest.param([CALM, OTHER], [OTHER], SizingMethod.SEARCH, "other", True, id="one that was sized for"),
        pytest.param([CALM, OTHER], [], SizingMethod.SEARCH, "calm", False, id="the hardest"),
        pytest.param([], [], SizingMethod.SEARCH, "", False, id="none"),
    ],
)
def test_load_that_gives_the_reasons(loads, sized, method, subject, has_reasons):
    choice = choose(*loads, sized=sized, method=method)
    assert (choice.subject, choice.has_reasons) == (subject, has_reasons)


def test_raised_values_have_predictions_a_curve_and_a_calculation():
    choice = choose(BURST, CALM, concurrency=8.0)
    assert {made.quantity: made.then for made in choice.predictions} == {QUEUE_WAIT: 5.0, DELAY: 5.5}
    assert {name: made.seconds for name, made in choice.delays.items()} == {BURST.name: 5.5, CALM.name: 0.0}
    assert (choice.advice.goal, choice.curve.recommended) == (DELAY, 8.0)
    assert 200 in list_figures(choice.advice.arithmetic)


@pytest.mark.parametrize("workers", [3.0, 4.0])
def test_values_that_stay_or_fall_have_no_predictions(workers):
    """The load was measured with two workers, so the laws would predict a gain."""
    reasons, given = {"concurrency": ""}, {"target": build_target(concurrency=4.0)}
    assert choose(BURST, reasons=reasons, given=given, concurrency=workers).predictions == ()


def measure_change(comparison, predicted=None):
    return MeasuredChange(0.0, [ChangedSetting("concurrency", 64.0, 8.0)], predicted, comparison)


def test_error_of_an_earlier_forecast_corrects_the_delay_everywhere():
    """A change took four times as long as predicted, and one such sample counts half."""
    figures = {"unit": "seconds", "low": 0.0, "high": 9.0, "then": 0.9, "measured": 3.9}
    check = PredictionCheck(quantity=DELAY, result=PredictionResult.INSIDE, **figures)
    predicted = ChangePrediction(report=1, time=0.0, predictions=choose(BURST, concurrency=4.0).predictions, reason="")
    changes = [measure_change(SimpleNamespace(predictions=(check,)), predicted)]
    choice = choose(BURST, given={"changes": changes}, concurrency=8.0)
    assert (choice.calibration, choice.delays[BURST.name].seconds) == ({DELAY: 2.0}, 11.0)
    assert [point.seconds for point in choice.curve.points if point.value == 8.0] == [11.0]


WIDE = keep(
    "wide", occur(8, day=8, delay_seconds=1.0), replace(CALM_QUEUE, workers=8.0), settings=settings(concurrency=8.0)
)


@pytest.mark.parametrize(
    ("loads", "workers", "headroom"),
    [
        pytest.param([CALM, QUEUED], 2.0, 0.25, id="the tightest load"),
        pytest.param([CALM], 8.0, None, id="a burst with untried workers"),
        pytest.param([keep("steady", occur(2), hard={"kind": LoadKind.STEADY}), WIDE], 8.0, None, id="late usual work"),
        pytest.param([keep("steady", IN_TIME, hard={"kind": LoadKind.STEADY}), WIDE], 8.0, 4.0, id="timely usual work"),
        pytest.param([CALM, WIDE], 8.0, None, id="one of two bursts"),
    ],
)
def test_headroom_is_known_only_within_what_was_tried(loads, workers, headroom):
    assert choose(*loads, concurrency=workers).headroom == headroom


def test_measured_values_give_their_trial_as_the_reason():
    values = {"concurrency": 8.0, "cpu_cores": 1.0}
    measured, searched = (
        dict(choose(BURST, method=method, **values).advice.knobs())
        for method in (SizingMethod.MEASURED, SizingMethod.SEARCH)
    )
    assert [name for name in measured if measured[name] != searched[name]] == ["concurrency"]


@pytest.mark.parametrize(
    ("present", "chosen", "direction", "has_its_reason"),
    [(8.0, 4.0, LOWER, True), (4.0, 4.0, KEEP, True), (2.0, 4.0, RAISE, False), (None, 4.0, RAISE, False)],
)
def test_ceiling_is_the_reason_of_a_value_that_does_not_rise(present, chosen, direction, has_its_reason):
    reasons, given = {"concurrency": "it did worse"}, {"target": build_target(concurrency=present)}
    knob = choose(BURST, reasons=reasons, given=given, concurrency=chosen).advice.concurrency
    assert (knob.direction, knob.value, knob.reason == "it did worse") == (direction, chosen, has_its_reason)


@pytest.mark.parametrize(
    ("ruling", "present", "values", "is_named"),
    [
        (NEEDED, 200.0, {}, True),
        (NEEDED, 200.0, {"qps": 300.0}, False),
        (NEEDED, 100.0, {}, False),
        (NEEDED, 50.0, {}, False),
        (NEEDED, None, {}, False),
        (POSSIBLE, 200.0, {}, False),
    ],
)
def test_setting_that_was_short_and_has_been_raised_names_its_old_value(ruling, present, values, is_named):
    load = keep("", IN_TIME, rulings={"qps": ruling})
    knob = choose(load, given={"target": build_target(qps=present)}, **values).advice.qps
    assert (100 in list_figures(knob.reason)) is is_named


def test_burst_covers_the_largest_fanout_of_all_loads():
    wide = keep("", IN_TIME, largest_fanout_pods=900.0)
    assert choose(BURST, wide, qps=200.0).advice.burst.value == 900.0


@pytest.mark.parametrize(
    ("limit", "values", "least"), [(None, {"cpu_cores": 2.0}, 2.0), (0.5, {"cpu_cores": 2.0}, None), (None, {}, None)]
)
def test_cpu_is_a_minimum_where_the_present_limit_is_unknown(limit, values, least):
    assert choose(BURST, given={"target": build_target(cpu_limit_cores=limit)}, **values).advice.min_cpu_cores == least


@pytest.mark.parametrize(
    ("delay_seconds", "goal", "seconds"), [(40.5, DELAY, (10.5, 40.5, 20.5)), (None, QUEUE_WAIT, (5.0, 20.0, 10.0))]
)
def test_contributions_are_in_terms_of_the_goal(delay_seconds, goal, seconds):
    """The present QPS allows only twice the throughput."""
    queues = (build_queue(qps=50.0, wait_seconds=40.0), replace(CALM_QUEUE, controller="rayjob"))
    load = build_kept(build_load(*queues, delay_seconds=delay_seconds))
    advice = choose(load, concurrency=8.0, qps=500.0).advice
    workers, qps = advice.contributions
    assert (advice.goal, (workers.with_seconds, workers.without_seconds, qps.without_seconds)) == (goal, seconds)


@pytest.mark.parametrize(
    ("load", "present", "values", "has_limit", "is_settled"),
    [
        pytest.param(QUEUED, {}, {"concurrency": 8.0}, True, False, id="after a change"),
        pytest.param(QUEUED, {}, {}, True, True, id="keys wait, and nothing gains"),
        pytest.param(LATE, {}, {}, True, True, id="a late load without a short queue"),
        pytest.param(QUEUED, {"concurrency": 4.0}, {}, True, False, id="with other settings than measured"),
        pytest.param(QUEUED, {"concurrency": 1.0}, {}, True, False, id="with lower ones"),
        pytest.param(CALM, {}, {}, False, False, id="nothing waits"),
        pytest.param(keep("", IN_TIME, replace(CALM_QUEUE, steady_speedup=2.0)), {}, {}, False, False, id="only busy"),
        pytest.param(SLOW, {}, {}, False, False, id="workers do not help"),
        pytest.param(SLOW, {}, {"concurrency": 4.0}, True, False, id="but are tried"),
        pytest.param(
            keep("", IN_TIME, SHORT, {"concurrency": POSSIBLE}),
            {"concurrency": None},
            {},
            False,
            False,
            id="unknown workers",
        ),
        pytest.param(keep("", IN_TIME, SHORT, {"qps": NEEDED}), {"qps": None}, {}, False, False, id="an open value"),
    ],
)
def test_next_limit_is_named_for_a_load_that_needs_more(load, present, values, has_limit, is_settled, monkeypatch):
    # Which limit it is, and whether the data shows one at all, is the subject of test_explanation.py.
    monkeypatch.setattr("advisor.advice.results.choice.describe_next_limit", lambda *_: "a limit")
    advice = choose(load, given={"target": build_target(**present)}, **values).advice
    assert (bool(advice.next_limit), advice.is_settled) == (has_limit, is_settled)


@pytest.mark.parametrize(
    ("workers", "only_polls", "is_named"),
    [(5.0, False, True), (4.0, False, False), (3.0, False, False), (5.0, True, False)],
)
def test_capacity_is_the_next_limit_beyond_half_of_its_workers(workers, only_polls, is_named):
    hard = {"capacity": build_capacity(8.0), "kind": LoadKind.STEADY}
    load = keep("", occur(2), build_queue(waits_for_calls=only_polls), hard=hard)
    assert (list_figures(choose(load, concurrency=workers).advice.next_limit) == [1800]) is is_named


@pytest.mark.parametrize(
    ("load", "workers", "is_step_back"), [(FULL, 1.0, True), (FULL, 4.0, False), (BURST, 1.0, False)]
)
def test_step_back_to_a_capacity_has_its_calculation(load, workers, is_step_back):
    advice = choose(load, reasons={"concurrency": ""}, concurrency=workers).advice
    assert (12 in list_figures(advice.arithmetic)) is is_step_back


def join(advice, episode, *loads, is_killed=False, chosen=None, **given):
    """Return the advice for a choice and the episode of the findings."""
    inputs = build_inputs(*loads, episode=episode, **given)
    findings = dataclasses.replace(inputs.findings, is_killed_for_memory=is_killed)
    choice = Choice(advice=advice, predictions=(), delays={}, headroom=None, **chosen or {})
    inputs = dataclasses.replace(inputs, findings=findings)
    limits = find_limits(inputs)
    return make_advice(choice, limits, inputs, lower_excess_workers(limits, inputs))


@pytest.mark.parametrize(
    ("episode", "chosen", "is_of_load"),
    [
        pytest.param(QUEUED.model, {"has_reasons": True}, True, id="a shortage"),
        pytest.param(replace(CALM.model, queued_seconds=9.0), {"has_reasons": True}, True, id="brief waits"),
        pytest.param(CALM.model, {"has_reasons": True}, False, id="findings about something else"),
        pytest.param(QUEUED.model, {}, False, id="no load has reasons"),
    ],
)
def test_load_says_why_settings_stay_only_if_the_findings_are_about_waits(episode, chosen, is_of_load):
    advice = replace(build_advice(), next_limit="the next limit")
    joined = join(advice, episode, chosen=chosen)
    assert (joined.concurrency == advice.concurrency, joined.next_limit) == (is_of_load, advice.next_limit)


@pytest.mark.parametrize(("ruling", "is_unfounded"), [(NEEDED, True), (POSSIBLE, False)])
def test_shortage_that_is_no_load_calls_for_no_value(ruling, is_unfounded):
    advice = join(build_advice(), build_load(rulings={"concurrency": ruling, "qps": USELESS}))
    assert (advice.concurrency.direction, "no load" in advice.concurrency.reason) == (KEEP, is_unfounded)
    assert advice.qps.reason == USELESS.reason


def test_settings_that_nothing_shows_have_no_present_value():
    advice = join(build_advice(concurrency=8.0), CALM.model, target=build_target(concurrency=None))
    assert (advice.concurrency.current, advice.concurrency.value, advice.qps.current) == (None, 8.0, 100.0)


def ask_for(workers, ruling=POSSIBLE):
    return build_load(rulings={"concurrency": Ruling(ruling.effect, "", lower_value=workers)})


DID_WORSE = [measure_change(SimpleNamespace(outcome=Outcome.WORSE))]


@pytest.mark.parametrize(
    ("present", "models", "given", "workers"),
    [
        pytest.param(64.0, [ask_for(8.0)], {}, 8.0, id="far more than any burst gets"),
        pytest.param(64.0, [ask_for(4.0), ask_for(8.0)], {}, 8.0, id="enough for each load"),
        pytest.param(64.0, [ask_for(8.0), ask_for(None)], {}, 64.0, id="another load uses them"),
        pytest.param(64.0, [ask_for(64.0)], {}, 64.0, id="no fewer"),
        pytest.param(64.0, [ask_for(128.0), ask_for(8.0, HARMFUL)], {}, 8.0, id="harm beside a higher value"),
        pytest.param(32.0, [ask_for(8.0)], {}, 32.0, id="as many as a burst may get"),
        pytest.param(16.0, [ask_for(8.0)], {}, 16.0, id="fewer than that"),
        pytest.param(16.0, [ask_for(8.0)], {"policy": Policy(cautious=True)}, 8.0, id="cautious"),
        pytest.param(16.0, [ask_for(8.0), ask_for(None), ask_for(4.0, HARMFUL)], {}, 4.0, id="they do harm"),
        pytest.param(16.0, [ask_for(8.0), ask_for(4.0, HARMFUL)], {}, 4.0, id="harm beside idle workers"),
        pytest.param(64.0, [ask_for(8.0)], {"changes": DID_WORSE}, 64.0, id="fewer did worse before"),
    ],
)
def test_workers_are_lowered_if_they_do_harm_or_are_far_too_many(present, models, given, workers):
    episode, *others = models
    target = build_target(concurrency=present)
    knob = join(build_advice(), episode, *map(build_kept, others), target=target, **given).concurrency
    assert (knob.value, knob.direction) == (workers, LOWER if workers < present else KEEP)


def join_memory(advice, limit, *, had=None, is_killed=False, **episode):
    load = build_load(settings=settings(memory_limit_bytes=had and had * GIBIBYTE), **episode)
    return join(advice, load, target=build_target(memory_limit_bytes=limit and limit * GIBIBYTE), is_killed=is_killed)


@pytest.mark.parametrize(
    ("limit", "had", "direction"),
    [(2.0, 1.0, KEEP), (1.0, 1.0, RAISE), (1.0, 2.0, RAISE), (1.0, None, RAISE), (None, 1.0, RAISE)],
)
def test_memory_rises_after_a_kill_unless_it_has_been_raised_since(limit, had, direction):
    assert join_memory(build_advice(), limit, had=had, is_killed=True).memory_bytes.direction is direction


@pytest.mark.parametrize(
    ("workers", "ruling", "is_raised"),
    [(8.0, POSSIBLE, True), (8.0, USELESS, False), (1.0, POSSIBLE, False), (None, POSSIBLE, False)],
)
def test_tight_memory_rises_with_the_workers_and_is_part_of_their_rollback(workers, ruling, is_raised):
    advice = replace(
        build_advice(concurrency=workers, qps=200.0), risk=Risk(summary="", watch="", rollback={"qps": 100.0})
    )
    joined = join_memory(advice, 1.0, memory_bytes=0.8 * GIBIBYTE, rulings={"memory_bytes": ruling})
    assert joined.memory_bytes.moves is is_raised
    assert joined.risk.rollback == {"qps": 100.0} | ({"memory_bytes": GIBIBYTE} if is_raised else {})


@pytest.mark.parametrize(
    ("is_full", "advice", "loads", "figures"),
    [
        (True, build_advice(), [], []),
        (True, build_advice(), [FULL], [1800]),
        (True, build_advice(concurrency=8.0), [], None),
        (False, build_advice(), [], None),
    ],
)
def test_full_server_settles_an_advice_without_changes(is_full, advice, loads, figures):
    joined = join(advice, build_load(is_at_server_capacity=is_full), *loads)
    assert (list_figures(joined.next_limit) if joined.is_settled else None) == figures
