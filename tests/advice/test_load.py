"""What a load keeps of its episode."""

import random
from dataclasses import replace

import msgspec
import pytest

from advisor.advice.loads.load import make_load
from advisor.advice.loads.rulings import Effect
from advisor.model.finding import FindingCode as Code
from advisor.model.finding import Severity
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import SettingSource
from advisor.model.signal import Window
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from tests.advice.built_loads import NEEDED, POSSIBLE, USELESS, build_load, build_queue, hide_limiter
from tests.diagnosis import builders
from tests.diagnosis.builders import a_finding, budget, case, controller, loaded_client, process, saturated, signals
from tests.simulator.points import point

POINT = point(OperatorSettings(), Workload(arrivals=(Arrival(0.0, "team/a", 2), Arrival(0.0, "team/b", 2))))
SIMULATED = {"points": [POINT], "random": random.Random}
BUSY = case(saturated())


def make(episode=BUSY, *findings, policy=None, **given):
    findings = findings or (a_finding(Code.WORKERS_SATURATED),)
    return make_load(builders.make_diagnosis(*findings, of=episode), policy or Policy(), **given)


def request(seconds, pod_count=0, category=Category.START):
    """Return a request that still waits at the end of the data."""
    since = builders.WINDOW.end - seconds
    return Request(kind=RequestKind.RAYCLUSTER, subject="", waiting_since=since, pod_count=pod_count, category=category)


def test_stored_load_claims_nothing_that_it_does_not_state():
    load = build_load()
    assert not any((load.is_cut, load.hides_request_time, load.is_cleanup, load.is_at_server_capacity))
    assert not any((load.largest_fanout_pods, load.oom_kills, load.queued_seconds, load.pod_count))


@pytest.mark.parametrize(
    ("is_short", "rulings", "can_size"),
    [
        (True, {"concurrency": POSSIBLE}, True),
        (False, {"concurrency": POSSIBLE}, False),
        (True, {"concurrency": USELESS}, False),
        (False, {"concurrency": USELESS, "qps": NEEDED}, True),
    ],
)
def test_load_calls_for_a_setting_by_a_finding_or_a_short_queue(is_short, rulings, can_size):
    load = build_load(build_queue(is_short=is_short), rulings=rulings)
    assert (load.can_size, load.is_calculable) == (can_size, can_size)


@pytest.mark.parametrize(("part", "is_calculable"), [("has_just_begun", False), ("lacks_beginning", True)])
def test_laws_size_the_end_of_a_burst_but_not_its_beginning(part, is_calculable):
    load = build_load(**{part: True})
    assert (load.is_cut, load.is_calculable) == (True, is_calculable)


CLEANUP = request(90.0, 50, Category.CLEANUP)


@pytest.mark.parametrize(
    ("requests", "figures"),
    [
        pytest.param([], (None, None, 0), id="none"),
        pytest.param([request(10.0, 3), request(30.0, 9), CLEANUP], (20.0, 2, 3), id="no user waits for a clean-up"),
        pytest.param([CLEANUP], (90.0, 1, 50), id="only clean-ups"),
    ],
)
def test_load_has_the_mean_delay_and_the_median_size_of_its_requests(requests, figures):
    load = make(requests=requests)
    assert (load.delay_seconds, load.request_count, load.pod_count) == figures


SLOW_CALLS = budget(external=builders.estimated("external", 0.9, low=0.9))
BEHIND = saturated(depth_end=2.0)
START_AND_END = {"first": (1000.0, 5000.0), "last": (0.0, 1100.0), "only": (1000.0, 1100.0), "middle": (0.0, 5000.0)}


@pytest.mark.parametrize(
    ("parts", "place", "has_just_begun", "lacks_beginning"),
    [
        pytest.param([BEHIND], "last", True, False, id="more keys than workers at the end"),
        pytest.param([saturated(depth_end=1.0)], "last", False, False, id="as many"),
        pytest.param([saturated(depth_end=1.0, max_concurrent_reconciles=None)], "last", True, False, id="any"),
        pytest.param([saturated("rayjob", depth_end=9.0), SLOW_CALLS], "last", False, False, id="polls"),
        pytest.param([BEHIND], "first", False, True, id="under way at the start"),
        pytest.param([controller()], "first", False, False, id="without a backlog"),
        pytest.param([BEHIND], "middle", False, False, id="whole"),
        pytest.param([BEHIND], "only", False, False, id="all the time"),
    ],
)
def test_burst_is_cut_by_one_end_of_the_data(parts, place, has_just_begun, lacks_beginning):
    load = make(case(*parts, whole=signals(window=Window(*START_AND_END[place]))))
    assert (load.has_just_begun, load.lacks_beginning) == (has_just_begun, lacks_beginning)


@pytest.mark.parametrize(
    ("seconds", "scrapes", "is_cut"), [(299.0, 50, True), (300.0, 50, False), (900.0, 50, False), (100.0, None, False)]
)
def test_backlog_of_five_minutes_or_a_stated_one_is_a_load_of_its_own(seconds, scrapes, is_cut):
    whole = signals(window=Window(0.0, 1000.0))
    assert make(case(BEHIND, window=Window(1000.0 - seconds, 1000.0), whole=whole, scrapes=scrapes)).is_cut is is_cut


@pytest.mark.parametrize(
    ("given", "effect"),
    [
        ({"is_late": True, "requests": [request(30.0)]}, Effect.NEEDED),
        ({"is_late": True, "has_new_objects": True}, Effect.NEEDED),
        ({"is_late": True}, Effect.USELESS),
        ({"requests": [request(30.0)]}, Effect.USELESS),
    ],
)
def test_resync_calls_for_workers_only_if_users_were_late_behind_it(given, effect):
    load = make(BUSY, a_finding(Code.RESYNC_LOAD), a_finding(Code.WORKERS_SATURATED), **given)
    assert load.rulings.concurrency.effect is effect


@pytest.mark.parametrize("missing", [None, "is_late", "has_new_objects", "points"])
def test_simulation_decides_on_workers_for_new_objects_that_were_late_beside_a_hot_key(missing):
    given = {"is_late": True, "has_new_objects": True, **SIMULATED}
    given.pop(missing, None)
    assert make(BUSY, a_finding(Code.HOT_KEY), **given).rulings.concurrency.may_help is (missing is None)


@pytest.mark.parametrize(
    ("finding", "is_late", "is_short"),
    [
        (a_finding(Code.HEALTHY, Severity.INFO), True, True),
        (a_finding(Code.HEALTHY, Severity.INFO), False, False),
        (a_finding(Code.ERROR_RETRIES), True, False),
    ],
)
def test_late_load_lacks_workers_if_no_finding_explains_it(finding, is_late, is_short):
    assert make(BUSY, finding, is_late=is_late).queues[0].is_short is is_short


HIDDEN = hide_limiter(point(OperatorSettings(qps=1.0, burst=1), POINT.workload))


@pytest.mark.parametrize(
    ("episode", "given", "result"),
    [
        pytest.param(BUSY, SIMULATED, (True, False), id="reproduced"),
        pytest.param(BUSY, SIMULATED | {"points": [HIDDEN]}, (False, True), id="behind a hidden limiter"),
        pytest.param(BUSY, SIMULATED | {"points": []}, (False, False), id="no operating point"),
        pytest.param(BUSY, SIMULATED | {"random": None}, (False, False), id="no random numbers"),
        pytest.param(BUSY, SIMULATED | {"policy": Policy(most_simulated_pods=0.0)}, (False, False), id="turned off"),
        pytest.param(case(saturated(), scrapes=None), SIMULATED, (False, False), id="stated figures"),
    ],
)
def test_load_keeps_a_reproduction_that_can_forecast(episode, given, result):
    load = make(episode, **given)
    assert (bool(load.reproduction), load.hides_request_time) == result


@pytest.mark.parametrize(
    ("writes_per_second", "queueing_seconds", "is_full"),
    [(35.0, [0.1], True), (35.0, [None], False), (35.0, [None, 0.1], False), (5.0, [0.1], False)],
)
def test_server_is_full_if_many_writes_queue_in_the_most_precise_point(writes_per_second, queueing_seconds, is_full):
    points = [replace(POINT, measured=replace(POINT.measured, queueing_seconds=value)) for value in queueing_seconds]
    episode = case(saturated(), loaded_client(write_requests_per_second=writes_per_second))
    assert make(episode, points=points).is_at_server_capacity is is_full


def test_lost_time_counts_only_where_settings_may_have_saved_it():
    assert make().queued_seconds == BUSY.lost_seconds
    assert make(case(builders.unknown_controller())).queued_seconds == 1.0
    assert make(BUSY, a_finding(Code.ERROR_RETRIES)).queued_seconds == 0.0


def test_unknown_kills_and_fanout_are_none():
    assert (make().oom_kills, make().largest_fanout_pods) == (0.0, 0.0)


@pytest.mark.parametrize(("subject", "kept"), [("raycluster", "raycluster"), ("team/a", "")])
def test_subject_is_a_controller(subject, kept):
    finding = msgspec.structs.replace(a_finding(Code.WORKERS_SATURATED), subject=subject)
    assert make(BUSY, finding).subject == kept


@pytest.mark.parametrize(("version", "workers"), [("1.7.0", 3.0), ("1.1.1", 8.0)])
def test_settings_have_the_workers_of_the_short_controller_if_the_flag_reaches_it(version, workers):
    stated = builders.settings(version=version, concurrency=8.0, cpu_limit_cores=1.0)
    parts = (controller(workers=5.0), saturated("rayjob", workers=3.0), process(cpu_limit_cores=2.0), stated)
    settings = make(case(*parts)).settings
    assert settings.concurrency.value == workers
    assert (settings.cpu_limit_cores.value, settings.cpu_limit_cores.source) == (2.0, SettingSource.METRIC)
