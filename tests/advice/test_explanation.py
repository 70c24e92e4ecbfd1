"""The reason of each setting, its part in the gain, the next limit and the risk."""

import dataclasses
import math

import pytest
from msgspec.structs import replace

from advisor.advice.results import explanation
from advisor.model.advice import Direction
from advisor.model.formatting import describe_quantity
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import Sizing
from tests.advice.built_loads import (
    NEEDED,
    POSSIBLE,
    PRESENT,
    UNKNOWN,
    USELESS,
    build_advice,
    build_load,
    build_queue,
    build_target,
    list_figures,
)

KEEP, RAISE, NO_NUMBER = Direction.KEEP, Direction.RAISE, Direction.NO_NUMBER
SHORT, CALM = build_queue(), build_queue(is_short=False)
NO_QPS = {"qps": None}


def make_knob(name, rulings, queues=(SHORT,), present=None, **values):
    load, target = build_load(*queues, rulings=rulings), build_target(**present or {})
    chosen = dataclasses.replace(target.settings.values.sizing, **values)
    return explanation.make_knob(name, load.rulings.get(name), load, chosen, target)


@pytest.mark.parametrize(
    ("ruling", "queues", "fact"),
    [
        (NEEDED, [build_queue(is_short=False, wait_seconds_mean=1.0), build_queue("rayjob")], "RayJobs wait 20 s"),
        (NEEDED, [build_queue(wait_seconds_mean=None)], "busy"),
        (NEEDED, [CALM], "busy"),
        (POSSIBLE, [CALM], "burst"),
        (replace(USELESS, is_untried=True), [SHORT], "slow writes"),
    ],
)
def test_more_workers_name_what_waits(ruling, queues, fact):
    knob = make_knob("concurrency", {"concurrency": ruling}, queues, concurrency=8.0)
    assert (knob.direction, knob.current, knob.value) == (RAISE, 2.0, 8.0)
    assert fact in knob.reason


@pytest.mark.parametrize(
    ("ruling", "present", "qps", "value", "figures"),
    [
        pytest.param(NEEDED, {}, 200.0, 200.0, [100], id="requests wait at the present value"),
        pytest.param(POSSIBLE, {}, 200.0, 200.0, [8, 100], id="the new workers would"),
        pytest.param(USELESS, NO_QPS, 200.0, 200.0, [8], id="at an unknown value"),
        pytest.param(NEEDED, {}, math.inf, -1.0, [100], id="no limiter"),
        pytest.param(NEEDED, {}, 50.0, 50.0, [100], id="a lower value"),
    ],
)
def test_other_qps_says_who_waits(ruling, present, qps, value, figures):
    knob = make_knob("qps", {"qps": ruling}, present=present, concurrency=8.0, qps=qps)
    assert (knob.value, list_figures(knob.reason)) == (value, figures)


@pytest.mark.parametrize(
    ("ruling", "limit", "workers", "fact"),
    [
        (NEEDED, 0.5, 8.0, NEEDED.reason),
        (POSSIBLE, 0.5, 8.0, "8 reconcile workers need more"),
        (POSSIBLE, 0.5, 1.0, "1 reconcile worker needs more"),
        (POSSIBLE, None, 2.0, "not known"),
        (POSSIBLE, 0.5, math.inf, "present reconcile workers"),
    ],
)
def test_more_cpu_names_the_finding_or_the_workers_that_need_it(ruling, limit, workers, fact):
    given = {"present": {"cpu_limit_cores": limit}, "concurrency": workers, "cpu_cores": 2.0}
    knob = make_knob("cpu_cores", {"cpu_cores": ruling}, **given)
    assert (knob.current, knob.value) == (limit, 2.0)
    assert fact in knob.reason


def test_unknown_cpu_limit_that_is_too_low_is_not_explained_by_qps():
    knob = make_knob("cpu_cores", {"cpu_cores": NEEDED}, present={"cpu_limit_cores": None})
    assert (knob.direction, knob.value) == (RAISE, None)
    assert "QPS" not in knob.reason


@pytest.mark.parametrize(
    ("ruling", "present", "direction", "fact"),
    [
        (UNKNOWN, {}, NO_NUMBER, UNKNOWN.reason),
        (POSSIBLE, {}, KEEP, POSSIBLE.reason),
        (POSSIBLE, NO_QPS, KEEP, POSSIBLE.reason),
        (NEEDED, {}, KEEP, "2 reconcile workers"),
        (NEEDED, NO_QPS, RAISE, "--args"),
    ],
)
def test_qps_without_a_new_value(ruling, present, direction, fact):
    knob = make_knob("qps", {"qps": ruling}, present=present)
    assert (knob.direction, knob.moves) == (direction, False)
    assert fact in knob.reason


@pytest.mark.parametrize(
    ("rulings", "queues", "present", "direction", "fact"),
    [
        pytest.param({}, [SHORT], {}, KEEP, "hardly", id="the search found no gain"),
        pytest.param({}, [replace(CALM, steady_speedup=2.0), CALM], {}, KEEP, "hardly", id="nor for a steady load"),
        pytest.param({}, [SHORT, CALM], NO_QPS, KEEP, "hardly", id="unknown QPS that does not bind"),
        pytest.param({"qps": NEEDED}, [SHORT], {}, KEEP, "hardly", id="known QPS that does"),
        pytest.param({"qps": NEEDED}, [SHORT], NO_QPS, KEEP, "limiter", id="unknown QPS that does"),
        pytest.param({}, [SHORT], {"concurrency": None}, RAISE, NEEDED.reason, id="unknown workers"),
        pytest.param({}, [], {}, NO_NUMBER, "not known", id="unknown work"),
        pytest.param({}, [build_queue("rayjob"), SHORT], {"version": "1.1.1"}, KEEP, "rayjob", id="out of reach"),
        pytest.param({}, [CALM], {}, KEEP, "raycluster", id="enough workers"),
        pytest.param({"concurrency": POSSIBLE}, [SHORT], {}, KEEP, "hardly", id="a short queue without a finding"),
        pytest.param({"concurrency": POSSIBLE}, [CALM], {}, KEEP, POSSIBLE.reason, id="no shortage"),
        pytest.param({"concurrency": POSSIBLE, "qps": NEEDED}, [CALM], {}, KEEP, POSSIBLE.reason, id="only of QPS"),
        pytest.param({"concurrency": POSSIBLE, "qps": NEEDED}, [SHORT], NO_QPS, KEEP, POSSIBLE.reason, id="unknown"),
    ],
)
def test_workers_without_a_new_value(rulings, queues, present, direction, fact):
    knob = make_knob("concurrency", rulings, queues, present)
    assert (knob.direction, knob.moves) == (direction, False)
    assert fact in knob.reason


@pytest.mark.parametrize(
    ("current", "seconds_without", "parts"),
    [
        pytest.param(Sizing(2, 100, 1), [30, 50, 10.6], {"qps": 50, "concurrency": 30, "cpu_cores": 10.6}, id="all"),
        pytest.param(Sizing(2, 100, 1), [30, 10.5, 5], {"concurrency": 30}, id="losses of up to 5 % are not felt"),
        pytest.param(Sizing(2, 100, math.inf), [30, 50, 70], {"qps": 50, "concurrency": 30}, id="an unknown limit"),
        pytest.param(Sizing(16, 100, 2), [30, 50, 70], {"qps": 50, "concurrency": 30}, id="a lowered setting"),
        pytest.param(Sizing(2, 200, 2), [30, 50, 70], {}, id="a single change"),
    ],
)
def test_contribution_is_the_delay_without_one_change(current, seconds_without, parts):
    chosen = Sizing(8, 200, 2)
    delays = {
        chosen.with_value(name, current.get(name)): delay
        for name, delay in zip(SIZING_SETTINGS, seconds_without, strict=True)
    }
    found = explanation.list_contributions(current, chosen, (delays | {chosen: 10.0}).__getitem__)
    assert [(part.setting, part.without_seconds) for part in found] == list(parts.items())
    assert all(part.with_seconds == 10.0 for part in found)


@pytest.mark.parametrize(
    ("figures", "ruling", "version", "qps", "limit"),
    [
        pytest.param({"qps": 17.0}, USELESS, "1.7.0", 100.0, USELESS.reason, id="QPS that must stay"),
        pytest.param({"qps": 17.0}, POSSIBLE, "1.4.2", 100.0, "KubeRay 1.5", id="QPS that cannot be set"),
        pytest.param({"qps": 100.0 / 6.0}, USELESS, "1.7.0", 100.0, "", id="room for half as much again"),
        pytest.param({"qps": 5.0}, USELESS, "1.7.0", 100.0, "", id="room for much more"),
        pytest.param({"qps": 50.0}, POSSIBLE, "1.7.0", 100.0, "", id="QPS that may rise"),
        pytest.param({"qps": 50.0}, USELESS, "1.7.0", 200.0, "", id="QPS that rises"),
        pytest.param({"qps": 50.0}, USELESS, "1.7.0", 50.0, "", id="QPS that falls"),
        pytest.param({"waits_for_calls": True}, POSSIBLE, "1.7.0", 100.0, "other services", id="calls"),
        pytest.param({"keys": 8.0}, POSSIBLE, "1.7.0", 100.0, "one reconcile", id="a worker for each object"),
        pytest.param({"keys": 5.0}, POSSIBLE, "1.7.0", 100.0, "one reconcile", id="more workers than objects"),
        pytest.param({"keys": 9.0}, POSSIBLE, "1.7.0", 100.0, "", id="fewer"),
    ],
)
def test_next_limit_with_four_times_the_workers(figures, ruling, version, qps, limit):
    load, target = build_load(build_queue(**figures), rulings={"qps": ruling}), build_target(version=version)
    text = explanation.describe_next_limit(load.queues[0], load, Sizing(8.0, qps, math.inf), target, None)
    assert limit in text
    assert bool(text) == bool(limit)


def test_fully_used_server_is_the_next_limit():
    text = explanation.describe_next_limit(SHORT, build_load(), Sizing(8.0, 100.0, math.inf), build_target(), 170.0)
    assert list_figures(text) == [170]


@pytest.mark.parametrize("values", [{}, {"concurrency": 1.0}, {"qps": None}, {"memory_bytes": 1e9}])
def test_only_a_higher_limit_of_throughput_has_a_risk(values):
    assert explanation.describe_risk(build_advice(**values), build_load()) is None


@pytest.mark.parametrize(
    ("limit", "values", "has_calls", "dangers"),
    [
        (None, {"concurrency": 8.0}, False, []),
        (None, {"concurrency": 8.0}, True, ["service"]),
        (0.5, {"qps": 200.0}, True, []),
        (0.5, {"cpu_cores": 2.0}, False, ["node"]),
        (None, {"cpu_cores": 2.0}, False, ["node"]),
    ],
)
def test_risk_names_the_dangers_of_the_raised_settings_and_their_known_old_values(limit, values, has_calls, dangers):
    present = PRESENT | ({"cpu_cores": limit} if limit else {})
    load = build_load(build_queue(waits_for_calls=has_calls))
    risk = explanation.describe_risk(build_advice(present, **values), load)
    assert [danger for danger in ("service", "node") if danger in risk.summary] == dangers
    assert risk.rollback == {name: present[name] for name in values if name in present}


def test_figure_to_watch_is_the_goal():
    advice = replace(build_advice(concurrency=8.0), goal="delay_seconds_mean")
    assert describe_quantity(advice.goal) in explanation.describe_risk(advice, build_load()).watch
