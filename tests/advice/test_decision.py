"""Properties of the one decision, over drawn loads and drawn sequences of loads and changes."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.decision import Previous, advise
from advisor.advice.loads.findings import Findings
from advisor.model.advice import Status
from advisor.model.finding import FindingCode
from advisor.model.inputs.change import ChangedSetting
from advisor.model.signal import Window
from advisor.report.summary.recommendation_wording import describe_headroom, describe_status
from tests.advice.diagnosed_loads import burst, load_of
from tests.diagnosis.advising import get_changes, make_inputs
from tests.diagnosis.builders import WINDOW, budget, demand, loaded_client, saturated, settings, signal

SHAPES = st.tuples(st.floats(6.0, 300.0), st.sampled_from([2.0, 20.0, 1000.0]))
WORKERS = st.sampled_from([1.0, 2.0, 8.0, 32.0])
QPS = st.sampled_from([20.0, 100.0, -1.0])


def make_settings(values):
    return settings(**{name.replace("_", "_limit_"): value for name, value in values.items()})


def make_late(shape, values):
    wait_seconds, objects = shape
    busy = saturated(
        workers=values["concurrency"], queue_wait_seconds_mean=wait_seconds, oldest_wait_seconds_peak=2 * wait_seconds
    )
    return load_of(
        busy, loaded_client(), demand(objects={"raycluster": signal("objects", objects)}), make_settings(values)
    )


def decide(loads, values=None, earlier=None, **given):
    previous = earlier and Previous(earlier.recommendation, earlier.choice)
    return advise(make_inputs(loads, values and make_settings(values), is_late=True, **given), previous)


@given(SHAPES, WORKERS, QPS)
@pytest.mark.long
def test_late_load_with_busy_workers_gets_a_change_or_a_stated_limit(shape, workers, qps):
    standing = decide([make_late(shape, {"concurrency": workers, "qps": qps})]).recommendation
    assert standing.status in (Status.CHANGE, Status.NEAREST)
    if standing.status is Status.NEAREST:
        assert standing.meets_objective is False
        assert any(word in describe_status(standing) for word in ("limit", "bottleneck"))


@given(SHAPES, WORKERS, QPS, st.booleans())
@pytest.mark.long
def test_applied_advice_is_not_advised_again(shape, workers, qps, remembers):
    values = {"concurrency": workers, "qps": qps}
    loads = [make_late(shape, values)]
    first = decide(loads)
    assert get_changes(decide(loads, values | get_changes(first.advice), first if remembers else None).advice) == {}


@example([(85.0, 20.0), 32.0, 1.0, "apply"], (6.0, 2.0))
@given(st.lists(st.one_of(SHAPES, WORKERS, st.just("apply")), max_size=6), SHAPES)
@pytest.mark.long
def test_any_sequence_starts_from_the_present_settings_and_rests_without_news(steps, first):
    values, loads, last = {"concurrency": 1.0, "qps": 100.0}, [], None
    for step in (first, *steps):
        if step == "apply":
            values |= get_changes(last.advice)
        elif isinstance(step, float):
            values["concurrency"] = step
        else:
            loads.append(make_late(step, values))
        decided = decide(loads, values, last)
        assert (decided.advice.concurrency.current, decided.advice.qps.current) == (
            values["concurrency"],
            values["qps"],
        )
        assert step != "apply" or not decided.advice.changes_settings
        assert last is None or decided.recommendation.revision - last.recommendation.revision in (0, 1)
        assert decide(loads, values, decided).recommendation == decided.recommendation
        assert get_changes(decide(loads, values, decided._replace(choice=None)).advice) == get_changes(decided.advice)
        last = decided


@given(SHAPES, WORKERS)
def test_curve_falls_through_the_forecast(shape, workers):
    standing = decide([make_late(shape, {"concurrency": workers, "qps": 100.0})]).recommendation
    points = {point.value: point for point in standing.curve.points}
    assert points[standing.curve.recommended].seconds == pytest.approx(standing.loads[0].then_seconds)
    assert standing.curve.current in points
    assert all(point.low_seconds <= point.seconds <= point.high_seconds for point in points.values())
    seconds = [round(point.seconds, 6) for point in points.values()]
    assert seconds == sorted(seconds, reverse=True)


def test_promise_names_the_unknown_setting_that_it_rests_on():
    polls = load_of(
        saturated("rayjob"), loaded_client(api_seconds=1.0), settings(concurrency=1.0, qps=None, burst=None)
    )
    standing = decide([polls]).recommendation
    assert standing.meets_objective
    assert "QPS" in describe_status(standing)
    assert "QPS" in describe_headroom(standing)


def test_gain_for_a_load_in_time_is_offered_but_not_needed():
    standing = advise(make_inputs([burst()])).recommendation
    assert (standing.status, standing.needed, standing.revision) == (Status.CHANGE, {}, 0)
    assert "You may set" in describe_status(standing)


def test_cleanup_has_its_own_objective():
    assert not advise(make_inputs([replace(burst(), is_cleanup=True)])).advice.changes_settings


@pytest.mark.parametrize("refused_ratio", [0.35, None])
def test_retries_of_failing_writes_get_no_more_qps(refused_ratio):
    failing = saturated(errors_per_second=3.0, error_ratio=0.95)
    load = load_of(failing, loaded_client(refused_ratio=refused_ratio), budget(client_limiter=0.9, cpu=0.0))
    assert load.cause is FindingCode.ERROR_RETRIES
    assert not decide([load]).advice.changes_settings


def test_what_the_findings_forbid_is_held_back_without_a_new_revision():
    shed = Findings(window=WINDOW, episode=load_of(saturated(), loaded_client(too_many_requests_ratio=0.3)))
    first = decide([burst()])
    held = decide([burst()], None, first, findings=shed)
    assert not held.advice.changes_settings
    assert decide([burst()], None, held).recommendation == first.recommendation


def blame(*changes, time=WINDOW.end + 60.0):
    return HarmfulChange(time, [ChangedSetting(*change) for change in changes], is_blamed=True)


def test_harmful_first_cpu_limit_is_raised_and_never_set_to_zero():
    back = decide([burst()], harmful=blame(("cpu_cores", 0, 0.1)))
    assert get_changes(back.advice) == {"cpu_cores": 2}


@pytest.mark.parametrize("harmful", [blame(("qps", 50, 100)), blame(("concurrency", 48, 1), time=WINDOW.start)])
def test_harmful_change_is_undone_rather_than_followed_by_a_forecast(harmful):
    (changed,), back = harmful.settings, decide([burst()], None, decide([burst()]), harmful=harmful)
    standing = back.recommendation
    assert get_changes(back.advice) == standing.needed == {changed.setting: changed.before}
    assert (standing.revision, back.predictions) == (2, ())
    assert changed.setting in standing.why.lower()
    assert decide([burst()], None, back, harmful=harmful).recommendation == standing


@pytest.mark.parametrize("beside", [(), (("cpu_cores", 0.5, 1),)])
def test_it_stands_if_it_already_restores_what_was_lowered(beside):
    first = decide([burst()])
    later = decide([burst()], None, first, harmful=blame(("concurrency", 4, 1), *beside))
    assert later.recommendation == first.recommendation


def test_mixed_change_is_not_undone_to_a_value_that_a_late_load_lacked():
    harmful = blame(("concurrency", 1, 16), ("qps", 100, 5))
    advice = decide([burst()], {"concurrency": 16.0, "qps": 5.0, "burst": 10.0}, harmful=harmful).advice
    assert advice.concurrency.value >= 16
    assert advice.qps.value > 5


def test_values_for_an_old_load_date_from_their_choice_and_give_way_to_going_back():
    load, lowered = burst(), {"concurrency": 16.0, "qps": 5.0, "burst": 10.0}
    first = decide([load])
    first = first._replace(recommendation=replace(first.recommendation, since=WINDOW.start))
    later = Findings(window=Window(WINDOW.start, WINDOW.end + 120.0), episode=load)
    predicted = decide([load], lowered, first, findings=later)
    assert "would miss" in predicted.recommendation.why
    back = decide([load], lowered, predicted, findings=later, harmful=blame(("qps", 150, 5)))
    assert get_changes(back.advice) == {"qps": 150}


@pytest.mark.parametrize(
    ("factor", "words"),
    [
        (1.0, "may leave no room"),
        (1.04, "may leave no room"),
        (1.06, "about 1.1 times"),
        (3.0, "about 3 times"),
        (99.7, "about 100 times"),
        (1234.0, "about 1,200 times"),
    ],
)
def test_headroom_is_a_plain_number_with_two_digits(factor, words):
    load = load_of(saturated(), loaded_client())
    recommendation = replace(decide([load]).recommendation, headroom=factor, meets_objective=True)
    assert words in describe_headroom(recommendation)
