"""The values that each setting may have: what forbids more, and where the search begins and ends."""

import math

import pytest
from msgspec.structs import replace

from advisor.advice import bounds
from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Bound, Limits, Purpose, Source
from advisor.advice.loads.queues import Rates
from advisor.advice.loads.rulings import Effect, Ruling
from advisor.advice.patches import Target
from advisor.advice.search import Outcome
from advisor.knowledge.profiles import FLUX, KUBERAY
from advisor.model.advice import LoadKind
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import SettingValues, Sizing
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

INF = math.inf
STEADY = {"kind": LoadKind.STEADY}


def forbid(workers, *, memory_bytes=None, **ruling):
    """Return a load of the second day, whose findings forbid more than its workers."""
    rulings = make_rulings(concurrency=Ruling(Effect.HARMFUL, "", **ruling))
    return make_kept(
        occur(workers, day=1), rulings=rulings, settings=make_settings(workers, memory_limit_bytes=memory_bytes)
    )


def list_forbidden(loads, **given):
    ceilings = find_limits(make_inputs(loads, 4, **given)).list_ceilings(Purpose.STEP)
    return {name: ceiling.value for name, ceiling in ceilings.items()}


def make_limits(ceilings):
    return Limits(tuple(Bound(name, value, Source.FINDING, "") for name, value in ceilings.items()))


def test_lowest_of_all_harmful_values_is_the_ceiling():
    assert list_forbidden([forbid(8), forbid(2)], episode=forbid(4).model) == {"concurrency": 2}


@pytest.mark.parametrize(
    ("is_for_memory", "limit_then", "limit_now", "is_lifted"),
    [
        (True, 512e6, 1024e6, True),
        (True, 512e6, 512e6, False),
        (True, 512e6, 256e6, False),
        (True, 512e6, None, False),
        (True, None, 1024e6, False),
        (False, 512e6, 1024e6, False),
    ],
)
def test_more_memory_lifts_only_a_ceiling_that_its_lack_has_set(is_for_memory, limit_then, limit_now, is_lifted):
    target = Target(make_settings(4, memory_limit_bytes=limit_now), KUBERAY)
    loads = [forbid(4, memory_bytes=limit_then, is_for_memory=is_for_memory)]
    assert list_forbidden(loads, target=target) == ({} if is_lifted else {"concurrency": 4})


def test_queue_that_an_earlier_release_stored_as_harmful_is_no_ceiling():
    slow = forbid(4, is_untried=True)
    assert list_forbidden([slow]) == {}
    assert list_forbidden([slow, forbid(4)]) == {"concurrency": 4}


DURING = occur(4, day=1)


@pytest.mark.parametrize(
    ("seen", "reproduction", "queued_seconds", "is_lifted"),
    [
        pytest.param(occur(4, day=2), "", 1.0, True, id="a later late load"),
        pytest.param(replace(occur(4, day=2), since=DURING.until), "", 1.0, True, id="one right after it"),
        pytest.param(occur(4, day=2, delay_seconds=1.0), "", 1.0, False, id="a later load in time"),
        pytest.param(occur(4), reproduce(8), 1.0, False, id="an earlier load"),
        pytest.param(DURING, reproduce(8), 1.0, True, id="its own simulation"),
        pytest.param(DURING, "", 1.0, False, id="the same time by formulas"),
        pytest.param(DURING, reproduce(8), 0.0, False, id="a simulation beside a problem of another sort"),
    ],
)
def test_ceiling_of_the_findings_gives_way_to_a_load_that_knows_better(seen, reproduction, queued_seconds, is_lifted):
    episode = replace(forbid(4).model, queued_seconds=queued_seconds)
    forbidden = list_forbidden([make_kept(seen, reproduction=reproduction)], episode=episode)
    assert forbidden == ({} if is_lifted else {"concurrency": 4})


def test_values_are_allowed_up_to_their_ceiling():
    values = {"concurrency": 8.0, "qps": 200.0, "cpu_cores": 1.0, "burst": 400.0}
    ceilings = {"concurrency": 8.0, "qps": 100.0, "cpu_cores": 2.0}
    assert make_limits(ceilings).select_allowed(SettingValues(values), Purpose.STEP).keys() == {
        "concurrency",
        "cpu_cores",
        "burst",
    }


@pytest.mark.parametrize(("cores", "then_cores"), [(0.25, 0.5), (1.0, 1.0), (INF, 0.5)])
def test_raising_lowers_nothing_but_sets_an_unknown_cpu_limit(cores, then_cores):
    values = {"concurrency": 4.0, "qps": 50.0, "cpu_cores": 0.5}
    assert bounds.raise_to(Sizing(8.0, INF, cores), SettingValues(values)) == Sizing(8.0, INF, then_cores)


def search(known, *, ceilings=None, standing=None, **given):
    models, inputs = make_models([known], **given)
    chosen = bounds.search_within(models, make_limits(ceilings or {}), standing or inputs.present.sizing, inputs)
    return tuple(map(chosen.get, SIZING_SETTINGS))


def find_highest(known, **given):
    """Return the settings beside a planned load that gains from every higher value."""

    def gain_always(sizing):
        return Outcome(1e12 / math.prod(value for value in map(sizing.get, SIZING_SETTINGS) if value < INF) ** 2, 2.0)

    return search(known, planned=gain_always, **given)


def find_lowest(known, **given):
    """Return the settings beside a planned load that any second worker serves."""
    return search(known, planned=lambda sizing: Outcome(100.0 if sizing.concurrency == 1 else 1.0, 0.1), **given)


def with_queue(seen=None, *, needs="concurrency", load=None, **queue):
    return make_kept(seen or occur(1), needs=needs, load=load, queues=(make_queue(**queue),))


def in_time(workers, **given):
    return occur(workers, delay_seconds=4.0, **given)


@pytest.mark.parametrize(
    ("known", "workers"),
    [
        pytest.param(make_kept(occur(1)), 10, id="one step"),
        pytest.param(with_queue(keys=6.0), 6, id="one for each object"),
        pytest.param(with_queue(keys=6.0, is_short=False, steady_speedup=2.0), 6, id="also of a steady load"),
        pytest.param(with_queue(keys=6.0, is_short=False), 10, id="unless these did not wait"),
        pytest.param(
            make_kept(occur(1), queues=(make_queue(keys=6.0),), has_just_begun=True), 10, id="or more may come"
        ),
        pytest.param(make_kept(in_time(32)), 32, id="the policy's limit"),
        pytest.param(with_queue(occur(32), workers=32.0, wait_seconds=2.0), 128, id="late at that limit"),
        pytest.param(with_queue(in_time(32), workers=32.0, wait_seconds=6.0), 128, id="late by its waits"),
        pytest.param(with_queue(in_time(32), workers=32.0, wait_seconds=5.0), 32, id="just in time by them"),
        pytest.param(make_kept(in_time(32), queues=()), 128, id="no wait shows its delay"),
        pytest.param(make_kept(occur(32), needs=None), 32, id="late without lacking anything"),
        pytest.param(with_queue(load=STEADY, steady_speedup=400.0, waits_for_calls=True), 512, id="what polls need"),
    ],
)
def test_most_workers(known, workers):
    assert find_highest(known) == (workers, 300, INF)


def test_only_a_measurement_with_the_present_workers_passes_the_limit():
    assert find_highest(make_kept(occur(16)), workers=32)[0] == 32


@pytest.mark.parametrize(
    ("known", "highest"),
    [
        pytest.param(make_kept(in_time(8, qps=200.0, cores=2.0)), (32, 300, 2), id="the policy's limits"),
        pytest.param(make_kept(in_time(8, qps=200.0, cores=2.0), needs="qps"), (32, 500, 2), id="QPS binds near it"),
        pytest.param(make_kept(in_time(8, qps=200.0, cores=2.0), needs="cpu_cores"), (32, 300, 8), id="CPU does"),
        pytest.param(
            make_kept(occur(32, 0.25, qps=20.0, parallel=1.0, cores=1.0)),
            (32, 50, 2),
            id="many workers behind the limiter",
        ),
        pytest.param(make_kept(occur(1, qps=-1.0)), (10, INF, INF), id="the limiter is off"),
        pytest.param(
            make_kept(occur(1, qps=-1.0, cores=1.0), needs="qps"), (1, INF, 2), id="a limit of unknown size binds"
        ),
    ],
)
def test_most_qps_and_cpu(known, highest):
    assert find_highest(known) == highest


@pytest.mark.parametrize(
    ("needs", "highest"), [("concurrency", (4, 400, 1.0)), ("qps", (1, 400, 0.25)), ("cpu_cores", (1, 100, 1.0))]
)
def test_cautious_step_raises_only_the_bottleneck_and_what_more_workers_need(needs, highest):
    assert find_highest(make_kept(occur(1, cores=0.25), needs=needs), policy=Policy(cautious=True)) == highest


@pytest.mark.parametrize(("needs", "qps"), [("concurrency", 20), ("qps", 100)])
def test_fixed_qps_rises_only_to_the_default_of_a_later_release(needs, qps):
    target = Target(make_settings(1, 20.0, version="1.3.2"), KUBERAY)
    assert find_highest(make_kept(occur(1, qps=20.0), needs=needs), target=target) == (10, qps, INF)


@pytest.mark.parametrize(("ceiling", "workers"), [(1.0, 2), (6.0, 6), (64.0, 10)])
def test_ceiling_ends_the_values_but_lowers_nothing(ceiling, workers):
    assert find_highest(make_kept(occur(2)), ceilings={"concurrency": ceiling})[0] == workers


@pytest.mark.parametrize(
    ("profile", "used_cores", "cores"),
    [
        (KUBERAY, 0.01, 2),
        (KUBERAY, 0.9, 2),
        (KUBERAY, 1.0, INF),
        (KUBERAY, 1.5, INF),
        (KUBERAY, None, INF),
        (FLUX, 0.01, INF),
    ],
)
def test_unknown_cpu_limit_is_sized_only_where_that_of_the_chart_may_hold(profile, used_cores, cores):
    known = make_kept(occur(1), rates=Rates(cpu_cores=used_cores))
    assert find_highest(known, target=Target(make_settings(1), profile))[2] == cores


@pytest.mark.parametrize(
    ("used_cores", "effect", "cores"),
    [
        pytest.param(0.005, Effect.NEEDED, INF, id="the chart's limit suffices"),
        pytest.param(0.01, Effect.NEEDED, 0.5, id="ten workers need more"),
        pytest.param(0.2, Effect.USELESS, INF, id="nothing else rises"),
    ],
)
def test_unknown_cpu_limit_is_set_only_for_what_other_settings_add(used_cores, effect, cores):
    fields = {"rates": Rates(cpu_cores=used_cores), "rulings": make_rulings(concurrency=effect)}
    (model,), inputs = make_models([make_kept(occur(1), queues=(make_queue(cores=used_cores),), **fields)])
    ceilings = {"concurrency": 1.0} if effect is Effect.USELESS else {}
    assert bounds.step_within(model, make_limits(ceilings), inputs).cpu_cores == cores


def test_stated_candidate_sets_an_unknown_cpu_limit():
    assert find_lowest(make_kept(occur(1)), candidates={"cpu_cores": [1.0]})[2] == 1.0


@pytest.mark.parametrize(("polling_workers", "workers"), [(0.0, 4), (16.0, 8), (18.0, 16), (60.0, 20)])
def test_fewest_workers_are_those_that_polls_keep_busy(polling_workers, workers):
    queue = {"waits_for_calls": True, "keys": 20.0, "max_server_speedup": 1.0}
    known = with_queue(load=STEADY, steady_speedup=polling_workers, **queue)
    assert find_lowest(known, policy=Policy(target_utilisation=0.5))[0] == workers


NARROW = occur(1, 0.1, qps=20.0, cores=0.25, delay_seconds=0.0)


@pytest.mark.parametrize(
    ("known", "chosen"),
    [
        pytest.param(make_kept(NARROW), (1, 20, 0.25), id="neither binds"),
        pytest.param(make_kept(NARROW, needs="qps"), (1, 50, 0.25), id="QPS doubles"),
        pytest.param(make_kept(NARROW, needs="cpu_cores"), (1, 20, 0.5), id="CPU doubles"),
        pytest.param(make_kept(NARROW, needs="qps", queues=()), (1, 100, 0.25), id="a whole step without a wait"),
    ],
)
def test_limit_that_binds_rises_although_formulas_show_no_gain(known, chosen):
    assert search(known) == chosen


@pytest.mark.parametrize(("needs", "lowest"), [("qps", (100, 1.0)), ("cpu_cores", (100, 2.0))])
def test_simulated_limit_rises_only_with_a_gain_and_qps_only_as_far_as_needed(needs, lowest):
    known = make_kept(in_time(1, cores=1.0), needs=needs, reproduction=reproduce(1), queues=())
    assert search(known) == (1, 100, 1.0)
    assert find_lowest(known, policy=Policy(max_cpu_cores=8.0))[1:] == lowest


def test_values_below_a_ceiling_remain():
    assert find_lowest(with_queue(wait_seconds=0.0), ceilings={"concurrency": 6.0})[0] == 4


def test_workers_that_are_short_rise_with_any_other_change():
    known = with_queue(wait_seconds=0.0)
    assert search(known, planned=lambda sizing: Outcome(100.0 if sizing.qps == 100 else 1.0, 0.1)) == (4, 200, INF)


def test_qps_doubles_beside_more_workers_if_a_late_load_may_have_used_it_up():
    assert find_lowest(with_queue(occur(1, qps=20.0, cores=0.25), wait_seconds=0.0)) == (4, 50, 0.25)


@pytest.mark.parametrize(
    ("workers", "qps", "is_kept"), [(8.0, 50.0, True), (10.0, 100.0, True), (16.0, 50.0, False), (8.0, 30.0, False)]
)
def test_standing_values_stay_only_within_the_bounds(workers, qps, is_kept):
    chosen = search(make_kept(NARROW, needs="qps"), standing=Sizing(workers, qps, 0.25))
    assert chosen == ((workers, qps, 0.25) if is_kept else (1, 50, 0.25))
