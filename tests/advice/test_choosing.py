"""Which values the trials lead to: served ones, a try, the size of a step, and the way back to a capacity."""

import math
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from advisor.advice import step
from advisor.advice.changes import MeasuredChange
from advisor.advice.choosing import choose_values
from advisor.advice.decision import advise
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.choice import Method
from advisor.model.advice import DAY_SECONDS, LoadKind
from advisor.model.inputs.change import ChangedSetting
from advisor.model.inputs.policy import Policy
from advisor.model.results.comparison import Outcome
from tests.advice.trials import keep, make_inputs, make_model, occur
from tests.diagnosis.advising import get_changes


def choose(loads, workers, earlier=None, **given):
    choice = choose_values(make_inputs(loads, workers, **given), earlier)
    return choice.method, get_changes(choice.advice).get("concurrency")


def make_models(loads, workers, **given):
    inputs = make_inputs(loads, workers, **given)
    return [LoadModel(known.model, inputs, known) for known in loads], inputs


SERVED = keep(occur(1), occur(16, day=1, delay_seconds=3.0), occur(6, day=2, delay_seconds=7.0))


@pytest.mark.parametrize("is_quick", [False, True])
def test_lowest_settings_that_have_served_the_load_come_before_the_model(is_quick):
    assert choose(SERVED, 1, is_quick=is_quick) == (Method.MEASURED, 6)
    assert advise(make_inputs(SERVED, 1, is_quick=is_quick)).recommendation.meets_objective
    assert choose(SERVED, 6, is_quick=is_quick)[1] is None


def test_served_settings_do_not_overrule_a_finding():
    inputs = make_inputs(SERVED, 1, now=3 * DAY_SECONDS)
    shed = replace(make_model(1.0, too_many_requests_ratio=0.3), window=inputs.findings.window)
    assert choose(SERVED, 1, episode=shed)[1] is None


def test_served_settings_keep_the_value_for_an_unknown_limit():
    choice = choose_values(make_inputs(SERVED, 1, unapplied={"concurrency": 8.0, "cpu_cores": 0.5}), None)
    assert get_changes(choice.advice) == {"concurrency": 6, "cpu_cores": 0.5}


def test_served_settings_lower_nothing():
    choice = choose_values(make_inputs(keep(occur(1), occur(6, day=1, delay_seconds=7.0, qps=50.0)), 1), None)
    assert get_changes(choice.advice) == {"concurrency": 6}


def test_late_burst_behind_slow_writes_gets_a_try_without_a_forecast():
    loads = keep(occur(3, 0.1), is_slow=True)
    decided = advise(make_inputs(loads, 3))
    assert (decided.choice.method, decided.advice.concurrency.value, decided.predictions) == (Method.TRY, 6, ())
    assert choose(loads, 3, unapplied={"concurrency": 5.0}, is_quick=True)[1] == 5
    assert choose(loads, 6, applied={"concurrency": 6.0}) == (Method.WAIT, None)


def test_try_is_smaller_if_writes_seem_to_queue_already():
    (known,) = keep(occur(4, 0.1), is_slow=True)
    rulings = known.model.rulings
    rulings = replace(rulings, concurrency=replace(rulings.concurrency, effect=Effect.HARMFUL))
    assert choose([replace(known, model=replace(known.model, rulings=rulings))], 4) == (Method.TRY, 6)


def change_load(loads, **fields):
    return [replace(known, load=replace(known.load, **fields)) for known in loads]


@pytest.mark.parametrize(
    "loads",
    [
        pytest.param(keep(occur(4, 0.1, delay_seconds=9.0), is_slow=True), id="in time"),
        pytest.param(keep(occur(4, 0.1), is_slow=True, too_many_requests_ratio=0.3), id="429s"),
        pytest.param(keep(occur(8, 0.1), occur(4, 0.1, 1), is_slow=True), id="more workers were tried"),
        pytest.param(keep(occur(1, 0.05), occur(4, 0.2, 1), is_slow=True), id="a capacity"),
        pytest.param(change_load(keep(occur(4, 0.1), is_slow=True), kind=LoadKind.SLOW_API_SERVER), id="no burst"),
        pytest.param(keep(occur(3, 0.1), is_slow=True), id="not tried with these workers"),
    ],
)
def test_other_loads_get_no_try(loads):
    assert choose(loads, 4)[1] is None


def did_worse(day):
    comparison = SimpleNamespace(outcome=Outcome.WORSE, predictions=())
    return [MeasuredChange(day * DAY_SECONDS, [ChangedSetting("concurrency", 3.0, 6.0)], None, comparison)]


@pytest.mark.parametrize(("rose_on_day", "workers"), [(None, None), (0.5, None), (2.0, 6)])
def test_step_that_did_worse_is_tried_again_only_with_more_capacity(rose_on_day, workers):
    loads = change_load(
        keep(occur(3, 0.1, 3), is_slow=True), capacity_rose_at=rose_on_day and rose_on_day * DAY_SECONDS
    )
    assert choose(loads, 3, changes=did_worse(1.0))[1] == workers


def test_choice_is_made_again_only_with_news():
    loads = keep(occur(1))
    earlier = replace(choose_values(make_inputs(loads, 1), None), subject="earlier")
    assert choose_values(make_inputs(loads, 1), earlier) is earlier
    assert choose_values(make_inputs(loads, None), earlier).subject == "earlier"
    for inputs in (make_inputs(loads, 2), make_inputs(keep(occur(1, day=1)), 1), make_inputs(loads, 2, is_quick=True)):
        assert choose_values(inputs, earlier).subject != "earlier"


def test_quick_analysis_keeps_a_choice_of_the_present_settings_unless_a_backlog_begins():
    earlier = replace(choose_values(make_inputs(SERVED, 6), None), subject="earlier")
    (known,) = keep(occur(6, day=3))
    begun = replace(known, model=replace(known.model, has_just_begun=True))
    assert choose_values(make_inputs([known], 6, is_quick=True), earlier).subject == "earlier"
    assert choose([begun], 6, earlier, is_quick=True)[0] is Method.FIRST_STEP
    assert choose([known], 6, earlier)[0] is Method.SEARCH
    assert choose_values(make_inputs([known], 4, is_quick=True), earlier).subject != "earlier"


@pytest.mark.parametrize(
    ("occurrences", "policy", "workers"),
    [
        pytest.param([occur(1)], Policy(), 10, id="a first step"),
        pytest.param([occur(8)], Policy(), 32, id="four times the measured writes"),
        pytest.param([occur(8, parallel=7.0)], Policy(), 32, id="nearly as many"),
        pytest.param([occur(8, parallel=6.0)], Policy(), 16, id="clearly fewer"),
        pytest.param([occur(3)], Policy(cautious=True), 13, id="a cautious step is not rounded"),
        pytest.param([occur(1, 0.02), occur(8, 0.025, 1)], Policy(), 12, id="writes have slowed down"),
        pytest.param([occur(1, 0.02), occur(8, 0.024, 1)], Policy(), 32, id="within the noise"),
        pytest.param([occur(8, 0.25)], Policy(), 16, id="Pods may take a second"),
        pytest.param([occur(8, 2.0)], Policy(), 12, id="a late load may always try half as many again"),
    ],
)
def test_size_of_a_step(occurrences, policy, workers):
    models, _ = make_models(keep(*occurrences), occurrences[-1].settings["concurrency"])
    assert step.get_step_workers(models, policy) == workers


@pytest.mark.parametrize(("workers", "qps"), [(10, math.inf), (11, 500)])
def test_qps_of_a_step_is_bounded_only_behind_more_workers_than_a_step_gives(workers, qps):
    models, inputs = make_models(keep(occur(1)), 1)
    assert step.get_step_qps(models, workers, inputs.policy) == qps


OVERLOAD = (occur(1, 0.25), occur(32, 2.0, 1))
HARMLESS = occur(1, 0.01, delay_seconds=90.0), occur(32, 0.08, 1)


@pytest.mark.parametrize(
    ("occurrences", "workers", "advised", "then"),
    [
        pytest.param(OVERLOAD, 32, None, 4, id="harm"),
        pytest.param(OVERLOAD, 8, None, 4, id="twice the capacity"),
        pytest.param(OVERLOAD, 7, None, None, id="near enough"),
        pytest.param(OVERLOAD, 4, None, None, id="at it"),
        pytest.param(OVERLOAD, 3, None, None, id="a little below"),
        pytest.param(OVERLOAD, 2, None, 4, id="gone back too far"),
        pytest.param((*OVERLOAD, occur(2, 0.25, 2, delay_seconds=5.0)), 2, None, None, id="but in time there"),
        pytest.param((occur(1, 0.25), occur(8, 0.4, 1)), 8, None, 5, id="harm with less than twice the capacity"),
        pytest.param(OVERLOAD, 32, 7.0, 7, id="a near value stands"),
        pytest.param(OVERLOAD, 32, 8.0, 4, id="a far one does not"),
        pytest.param((*OVERLOAD, occur(8, 0.5, 2, parallel=1.1)), 8, None, None, id="these workers have done no harm"),
        pytest.param(HARMLESS, 32, None, None, id="neither harm nor a gain"),
        pytest.param((occur(1, 0.01, delay_seconds=30.0), HARMLESS[1]), 32, None, 8, id="it was quicker with fewer"),
        pytest.param((occur(1, 0.01, delay_seconds=35.0), HARMLESS[1]), 32, None, None, id="but within the noise"),
    ],
)
def test_step_to_a_capacity(occurrences, workers, advised, then):
    unapplied = {} if advised is None else {"concurrency": advised}
    sizing = step.find_step_to_capacity(*make_models(keep(*occurrences), workers, unapplied=unapplied))
    assert (sizing and sizing.concurrency) == then
