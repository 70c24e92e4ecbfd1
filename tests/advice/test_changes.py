"""What earlier changes of the settings mean for the advice and its forecast."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from advisor.advice import changes
from advisor.advice.limits import Limits, Purpose
from advisor.advice.patches import Target
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import DAY_SECONDS, Direction, Prediction
from advisor.model.inputs.change import RELEASE, ChangedSetting
from advisor.model.results.comparison import ChangePrediction, Outcome, PredictionCheck, PredictionResult
from advisor.model.setting_values import SettingValues
from tests.advice.trials import make_change, make_settings

MORE_WORKERS, LESS_QPS, UPGRADE = ("concurrency", 8, 32), ("qps", 200, 50), (RELEASE, "1.5.1", "1.7.0")


def find_ceilings(wanted, *measured):
    limits = Limits(present=SettingValues(concurrency=8.0, qps=200.0), changes=measured)
    ceilings = limits.for_values(SettingValues(wanted)).list_ceilings(Purpose.STEP)
    return {name: ceiling.value for name, ceiling in ceilings.items()}


@pytest.mark.parametrize(
    ("changed", "lowered"),
    [
        pytest.param([LESS_QPS], {"qps"}, id="a lower value"),
        pytest.param([("qps", -1, 500)], {"qps"}, id="a limiter that was off"),
        pytest.param([LESS_QPS, ("cpu_cores", 1, 2), ("memory_bytes", 1e9, 2e9)], {"qps"}, id="more resources"),
        pytest.param([LESS_QPS, MORE_WORKERS], set(), id="more workers"),
        pytest.param([LESS_QPS, UPGRADE], set(), id="another release"),
    ],
)
def test_harm_is_of_the_lowered_settings_unless_another_can_have_done_it(changed, lowered):
    harmful = changes.HarmfulChange(0.0, [ChangedSetting(*values) for values in changed], is_blamed=True)
    assert harmful.list_lowered() == lowered


@pytest.mark.parametrize(
    ("changed", "wanted", "ceilings"),
    [
        pytest.param([MORE_WORKERS], {"concurrency": 15}, {}, id="nearer to the old value"),
        pytest.param([MORE_WORKERS], {"concurrency": 16}, {"concurrency": 8}, id="halfway by ratio"),
        pytest.param([MORE_WORKERS], {"concurrency": 64}, {"concurrency": 8}, id="beyond the new value"),
        pytest.param([LESS_QPS], {"qps": 101}, {}, id="less than halfway down"),
        pytest.param([LESS_QPS], {"qps": 100}, {"qps": 200}, id="halfway down"),
        pytest.param([LESS_QPS], {"qps": 20}, {"qps": 200}, id="further down"),
        pytest.param([("qps", 200, -1)], {"qps": 5000}, {}, id="no value is like a limiter that is off"),
        pytest.param([("qps", 200, -1)], {"qps": -1}, {"qps": 200}, id="off again"),
        pytest.param([("qps", -1, 50)], {"qps": 100}, {}, id="a higher limit than did worse"),
        pytest.param([MORE_WORKERS, LESS_QPS], {"concurrency": 32}, {}, id="a part of it"),
        pytest.param(
            [MORE_WORKERS, ("qps", 100, 200)], {"concurrency": 32}, {"concurrency": 8, "qps": 100}, id="the rest of it"
        ),
        pytest.param([MORE_WORKERS, ("cpu_cores", 1, 2)], {"concurrency": 32}, {}, id="with an unknown setting"),
        pytest.param([MORE_WORKERS, UPGRADE], {"concurrency": 32}, {}, id="it came with a release"),
        pytest.param([("qps", 100, 200)], {"concurrency": 32}, {}, id="other settings"),
    ],
)
def test_change_that_did_worse_is_not_repeated(changed, wanted, ceilings):
    assert find_ceilings(wanted, make_change(*changed)) == ceilings


WORSE = make_change(MORE_WORKERS)
BETTER = make_change(MORE_WORKERS, outcome=Outcome.BETTER)


@pytest.mark.parametrize(
    ("newest_first", "has_ceiling"),
    [
        pytest.param([BETTER], False, id="it did better"),
        pytest.param([BETTER, WORSE], False, id="it did better the second time"),
        pytest.param([WORSE, BETTER], True, id="it did worse the second time"),
        pytest.param([make_change(("concurrency", 8, 10), outcome=Outcome.BETTER), WORSE], True, id="less did better"),
    ],
)
def test_later_gain_with_the_same_values_lifts_the_ceiling(newest_first, has_ceiling):
    assert bool(find_ceilings({"concurrency": 32}, *newest_first)) is has_ceiling


def test_ceiling_names_the_day_of_the_change():
    limits = Limits(changes=[WORSE._replace(time=30.5 * DAY_SECONDS)])
    (ceiling,) = limits.list_repeated(SettingValues(concurrency=32))
    assert "1970-01-31" in ceiling.reason.split()


def go_back(*changed):
    settings, target = [ChangedSetting(*values) for values in changed], Target(make_settings(32, 50.0), KUBERAY)
    return changes.advise_going_back(SettingValues(concurrency=32.0, qps=50.0, burst=100.0), settings, target, "")


def test_going_back_restores_each_changed_value_and_keeps_the_others():
    advice = go_back(MORE_WORKERS, ("qps", -1, 50))
    assert [(knob.direction, knob.current, knob.value) for knob in (advice.concurrency, advice.qps, advice.burst)] == [
        (Direction.LOWER, 32, 8),
        (Direction.RAISE, 50, -1),
        (Direction.KEEP, 100, 100),
    ]
    assert "words" not in {patch.kind for patch in advice.patches}


def test_going_back_begins_with_the_earlier_release():
    patches = go_back(UPGRADE, MORE_WORKERS).patches
    assert [patch for patch in patches if patch.kind == "words"] == [patches[0]]
    assert patches[0].is_preferred
    assert "1.5.1" in patches[0].text


WAIT = Prediction(quantity="queue_wait_seconds_mean", unit="seconds", now=8.0, then=2.0, low=1.0, high=8.0, method="")


def check(measured, then=0.9, *, made=WAIT, factor=None, **fields):
    """Return a change after which a predicted wait was measured; a ratio adds a tenth of a second to both."""
    usual = {"quantity": WAIT.quantity, "unit": "seconds", "low": 0.0, "high": then, "result": PredictionResult.ABOVE}
    checks = (PredictionCheck(then=then, measured=measured, **usual | fields),)
    calibration = {WAIT.quantity: factor} if factor else {}
    predicted = ChangePrediction(report=1, time=0.0, predictions=(made,), reason="", calibration=calibration)
    return BETTER._replace(predicted=predicted, comparison=SimpleNamespace(predictions=checks))


@pytest.mark.parametrize(
    ("measured", "factor"),
    [
        pytest.param([check(0.9)], None, id="as predicted"),
        pytest.param([check(2.15)], 1.5, id="one error counts by its root"),
        pytest.param([check(0.9, 2.15)], 0.67, id="also a shorter wait"),
        pytest.param([check(2.15, 1.8, factor=2.0)], 1.5, id="the error before its own correction"),
        pytest.param([check(90.0)], 2.0, id="at most a fourfold error"),
        pytest.param([check(0.9, 90.0)], 0.5, id="either way"),
        pytest.param([check(0.021, 0.0)], 1.1, id="waits near zero"),
        pytest.param([check(3.9), check(1.9)], 2.0, id="two errors"),
        pytest.param(
            [*[check(0.9)] * 4, check(3.9), check(3.9)], 1.26, id="the fifth weighs a sixth, older ones nothing"
        ),
        pytest.param([BETTER, check(None), check(2.15)], 1.5, id="nothing predicted or measured"),
        pytest.param([check(2.15, result=PredictionResult.NOT_CHECKED)], None, id="not checked"),
        pytest.param([check(2.15, made=replace(WAIT, simulated=True))], None, id="of the other model"),
        pytest.param([check(2.15, made=replace(WAIT, quantity="delay_seconds_mean"))], None, id="not predicted"),
        pytest.param(
            [check(2.15, quantity="delay_seconds_mean"), check(2.15, quantity="ready_seconds_mean")],
            None,
            id="other quantities",
        ),
    ],
)
def test_errors_of_earlier_forecasts_give_a_damped_factor(measured, factor):
    assert changes.find_factors([WAIT], measured).get(WAIT.quantity) == factor


@pytest.mark.parametrize("unit", ["cores", "per_second"])
def test_only_times_are_corrected(unit):
    assert changes.find_factors([replace(WAIT, unit=unit)], [check(2.15)]) == {}


@pytest.mark.parametrize(
    ("is_simulated", "factor", "interval"),
    [(True, None, (1, 2, 8)), (True, 3.0, (3, 6, 24)), (False, 3.0, (3, 6, 8)), (False, 5.0, (5, 8, 8))],
)
def test_calculated_range_is_scaled_only_up_to_no_gain(is_simulated, factor, interval):
    scaled = changes.scale_prediction(replace(WAIT, simulated=is_simulated), factor)
    assert (scaled.low, scaled.then, scaled.high) == interval
