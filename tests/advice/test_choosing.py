"""Which values the trials lead to: which loads decide, and by which method."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor.advice import choosing
from advisor.advice.decision import advise
from advisor.advice.limit_finding import find_limits
from advisor.advice.loads.rulings import Effect, Ruling
from advisor.advice.patches import Target
from advisor.advice.results.choice import SizingMethod
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import DAY_SECONDS, LoadKind
from advisor.model.finding import FindingCode
from advisor.model.incident import Objective
from advisor.model.inputs.settings import Setting, SettingSource
from tests.advice.trials import (
    SKIPPED,
    keep,
    make_change,
    make_inputs,
    make_kept,
    make_model,
    make_queue,
    make_rulings,
    make_settings,
    occur,
    reproduce,
)
from tests.diagnosis.advising import get_changes


def choose_values(inputs, earlier):
    return choosing.choose_values(inputs, find_limits(inputs), earlier)


def choose(loads, workers, earlier=None, **given):
    choice = choose_values(make_inputs(loads, workers, **given), earlier)
    return choice.method, get_changes(choice.advice).get("concurrency")


SERVED = keep(occur(1), occur(16, day=1, delay_seconds=3.0), occur(6, day=2, delay_seconds=7.0))


@pytest.mark.parametrize("is_quick", [False, True])
def test_lowest_settings_that_have_served_the_load_come_before_the_model(is_quick):
    assert choose(SERVED, 1, is_quick=is_quick) == (SizingMethod.MEASURED, 6)
    assert advise(make_inputs(SERVED, 1, is_quick=is_quick)).recommendation.meets_objective
    assert choose(SERVED, 6, is_quick=is_quick)[1] is None


def test_served_settings_do_not_overrule_a_finding():
    inputs = make_inputs(SERVED, 1, now=3 * DAY_SECONDS)
    shed = replace(make_model(1.0, too_many_requests_ratio=0.3), window=inputs.findings.window)
    assert choose(SERVED, 1, episode=shed)[1] is None


def test_served_settings_keep_the_value_for_an_unknown_limit():
    choice = choose_values(make_inputs(SERVED, 1, unapplied={"concurrency": 8.0, "cpu_cores": 0.5}), None)
    assert get_changes(choice.advice) == {"concurrency": 6, "cpu_cores": 0.5}


def test_run_without_a_cpu_limit_gives_no_value_for_one():
    served = occur(6, day=1, delay_seconds=7.0)
    loads = keep(occur(1), replace(served, settings=served.settings | {"cpu_cores": 0.0}))
    inputs = make_inputs(loads, 1)
    settings = replace(inputs.target.settings, cpu_limit_cores=Setting(0.1, SettingSource.METRIC))
    limited = dataclasses.replace(inputs, target=dataclasses.replace(inputs.target, settings=settings))
    assert choose_values(limited, None).advice.cpu_cores.value >= 0.1


def test_served_settings_lower_nothing():
    choice = choose_values(make_inputs(keep(occur(1), occur(6, day=1, delay_seconds=7.0, qps=50.0)), 1), None)
    assert get_changes(choice.advice) == {"concurrency": 6}


def test_late_burst_behind_slow_writes_gets_a_try_without_a_forecast():
    loads = keep(occur(3, 0.1), is_slow=True)
    decided = advise(make_inputs(loads, 3))
    assert (decided.choice.method, decided.advice.concurrency.value, decided.predictions) == (SizingMethod.TRY, 10, ())
    assert choose(loads, 3, unapplied={"concurrency": 5.0}, is_quick=True)[1] == 5
    assert choose(loads, 6, applied={"concurrency": 6.0}) == (SizingMethod.WAIT, None)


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


@pytest.mark.parametrize(("rose_on_day", "workers"), [(None, None), (0.5, None), (1.0, None), (2.0, 10)])
def test_step_that_did_worse_is_tried_again_only_with_more_capacity(rose_on_day, workers):
    loads = change_load(
        keep(occur(3, 0.1, 3), is_slow=True), capacity_rose_at=rose_on_day and rose_on_day * DAY_SECONDS
    )
    assert choose(loads, 3, changes=[make_change(("concurrency", 3.0, 6.0), day=1.0)])[1] == workers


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
    assert choose([begun], 6, earlier, is_quick=True)[0] is SizingMethod.FIRST_STEP
    assert choose([known], 6, earlier)[0] is SizingMethod.SEARCH
    assert choose_values(make_inputs([known], 4, is_quick=True), earlier).subject != "earlier"


@pytest.mark.parametrize(("workers", "is_kept"), [(10, True), (6, False)])
def test_quick_analysis_keeps_the_forecast_for_the_values_that_were_applied(workers, is_kept):
    loads = keep(occur(1))
    earlier = choose_values(make_inputs(loads, 1), None)
    ((name, delay),) = earlier.delays.items()
    earlier = replace(earlier, delays={name: replace(delay, seconds=0.25)})
    inputs = make_inputs(loads, workers, qps=200.0, is_quick=True, applied=get_changes(earlier.advice))
    assert (choose_values(inputs, earlier).delays[name].now_seconds == 0.25) is is_kept


def list_changed(loads, workers, **given):
    return set(get_changes(choose_values(make_inputs(loads, workers, **given), None).advice))


def forbid_offers(inputs):
    return dataclasses.replace(inputs, findings=dataclasses.replace(inputs.findings, allows_offer=False))


IN_TIME = occur(1, delay_seconds=9.0)


@pytest.mark.parametrize(("seen", "is_new"), [(IN_TIME, True), (occur(1), False)])
def test_problem_of_another_sort_ends_an_offer_but_is_no_news_for_a_late_load(seen, is_new):
    inputs = make_inputs([make_kept(seen)], 1)
    earlier = choose_values(inputs, None)
    later = choose_values(forbid_offers(inputs), earlier)
    assert earlier.advice.changes_settings
    assert (later is not earlier, not later.advice.changes_settings) == (is_new, is_new)


def test_load_that_would_be_late_now_decides_like_a_late_one():
    inputs = forbid_offers(make_inputs([make_kept(occur(8, delay_seconds=9.0))], 1))
    assert choose_values(inputs, None).advice.concurrency.value == 8


@pytest.mark.parametrize(
    ("fields", "workers"),
    [
        pytest.param({"queued_seconds": 0.0}, 1, id="it lost no time"),
        pytest.param({"is_cleanup": True}, 1, id="a clean-up"),
        pytest.param({}, 2, id="it queued with fewer workers"),
    ],
)
def test_other_loads_in_time_get_no_offer(fields, workers):
    assert list_changed([make_kept(IN_TIME, **fields)], workers) == set()


@pytest.mark.parametrize(
    ("reproduction", "has_more_cpu"),
    [pytest.param("", True, id="calculated"), pytest.param(reproduce(1), False, id="simulated")],
)
def test_load_in_time_that_queued_most_stands_for_the_others_if_it_is_simulated(reproduction, has_more_cpu):
    seen = occur(1, delay_seconds=9.0, cores=1.0)
    loads = [make_kept(seen, needs="cpu_cores"), make_kept(seen, queued_seconds=150.0, reproduction=reproduction)]
    assert ("cpu_cores" in list_changed(loads, 1, cores=1.0)) is has_more_cpu


@pytest.mark.parametrize(("wait_seconds", "has_more_cpu"), [(2.0, False), (7.5, True)])
def test_minor_load_is_searched_for_only_if_the_values_for_the_major_one_leave_it_late(wait_seconds, has_more_cpu):
    seen = occur(1, cores=1.0)
    major = make_kept(seen, needs=None, queued_seconds=900.0, reproduction=reproduce(1))
    minor = make_kept(seen, needs="cpu_cores", queues=(make_queue(1.0, wait_seconds, cores=1.0),))
    assert ("cpu_cores" in list_changed([major, minor], 1, cores=1.0)) is has_more_cpu


NOW, BEFORE = occur(2, cores=0.25), occur(1, cores=0.25)


@pytest.mark.parametrize(
    ("harder", "seen", "is_cut", "counts"),
    [
        pytest.param(make_kept(NOW), NOW, False, True, id="both are whole"),
        pytest.param(make_kept(NOW), NOW, True, False, id="a part beside a whole load"),
        pytest.param(make_kept(NOW, lacks_beginning=True), NOW, True, True, id="two parts"),
        pytest.param(make_kept(NOW, needs=None), NOW, True, True, id="the whole one lacks nothing"),
        pytest.param(make_kept(BEFORE), NOW, True, True, id="only the part is late with the present settings"),
        pytest.param(make_kept(BEFORE), BEFORE, True, False, id="neither is"),
    ],
)
def test_part_of_a_burst_counts_only_if_no_whole_load_says_more(harder, seen, is_cut, counts):
    part = make_kept(seen, needs="cpu_cores", lacks_beginning=is_cut)
    assert ("cpu_cores" in list_changed([harder, part], 2, cores=0.25)) is counts


@pytest.mark.parametrize(("workers", "advised"), [(1, 10), (4, None)])
def test_unfinished_load_gets_a_first_step_if_it_is_late_now_and_never_served_values(workers, advised):
    backlog = make_kept(occur(1), occur(6, delay_seconds=4.0, parallel=1.0), has_just_begun=True)
    assert choose([backlog], workers) == (SizingMethod.FIRST_STEP, advised)


def test_served_values_are_not_advised_if_the_present_ones_are_expected_to_suffice():
    assert choose([make_kept(occur(1), occur(16, delay_seconds=4.0))], 8) == (SizingMethod.SEARCH, None)


def test_quick_analysis_searches_nothing():
    assert [choose([make_kept(occur(1))], 1, is_quick=is_quick)[1] for is_quick in (False, True)] == [10, None]


def test_try_is_explained_by_its_own_load():
    untried = make_rulings(concurrency=Ruling(Effect.USELESS, "", is_untried=True))
    loads = [
        make_kept(occur(4), needs=None, subject="rayjob"),
        make_kept(occur(4), rulings=untried, subject="raycluster"),
    ]
    choice = choose_values(make_inputs(loads, 4), None)
    assert (choice.method, choice.subject) == (SizingMethod.TRY, "raycluster")


APPLIED = {"concurrency": 4.0}


@pytest.mark.parametrize(
    ("seen", "given", "waits"),
    [
        pytest.param(occur(1), {"applied": APPLIED}, True, id="applied"),
        pytest.param(occur(1), {}, False, id="never advised"),
        pytest.param(occur(1), {"applied": APPLIED, "unapplied": {"qps": 200.0}}, False, id="partly applied"),
        pytest.param(occur(4), {"applied": APPLIED}, False, id="late again"),
        pytest.param(occur(4, delay_seconds=9.0), {"applied": APPLIED}, False, id="never late"),
        pytest.param(occur(8), {"applied": APPLIED}, False, id="late with more workers"),
        pytest.param(occur(1), {"applied": APPLIED, "cores": 0.5}, False, id="a new CPU limit"),
        pytest.param(occur(1), {"applied": APPLIED | {"cpu_cores": 0.5}, "cores": 0.5}, True, id="an advised one"),
    ],
)
def test_applied_step_waits_for_its_result(seen, given, waits):
    assert (choose([make_kept(seen)], 4, **given)[0] is SizingMethod.WAIT) is waits


@pytest.mark.parametrize(
    ("later", "workers"),
    [
        pytest.param([], 10, id="only predicted to suffice"),
        pytest.param([occur(8, delay_seconds=4.0)], None, id="measured"),
        pytest.param([replace(occur(8, delay_seconds=4.0), is_doubtful=True)], 10, id="measured with doubt"),
    ],
)
def test_only_a_measurement_withdraws_needed_values(later, workers):
    assert choose([make_kept(occur(1), *later)], 8, unapplied={"concurrency": 10.0})[1] == workers


@pytest.mark.parametrize(("present", "workers"), [(8, None), (1, 32)], ids=["has got its workers", "is still late"])
def test_values_for_a_backlog_that_left_no_load_stand_only_if_an_older_load_lacks_workers(present, workers):
    sweep = occur(1)
    given = {"unapplied": {"concurrency": 32.0}, "needed_since": sweep.until + 600.0}
    assert choose([make_kept(sweep)], present, **given)[1] == workers


@pytest.mark.parametrize(
    ("changed", "has_more_qps"), [((("burst", 200.0, 400.0),), False), ((("burst", 200.0, 4000.0),), True)]
)
def test_qps_is_not_raised_with_a_burst_that_did_worse(changed, has_more_qps):
    changes = [make_change(("qps", 100.0, 200.0), *changed)]
    assert ("qps" in list_changed([make_kept(occur(1), needs="qps")], 1, changes=changes)) is has_more_qps


@pytest.mark.parametrize(
    ("workers", "forbidden_beyond", "then"), [(32, None, 6), (2, None, 6), (2, 2, None), (32, 2, 6)]
)
def test_finding_forbids_going_up_to_a_capacity_but_not_coming_down_to_it(workers, forbidden_beyond, then):
    rulings = make_rulings(concurrency=Effect.HARMFUL)
    episode = forbidden_beyond and make_kept(occur(forbidden_beyond, day=2), rulings=rulings).model
    method, chosen = choose(keep(occur(1, 0.25), occur(32, 2.0, 1, **SKIPPED)), workers, episode=episode)
    assert (method is SizingMethod.CAPACITY, chosen) == (then is not None, then)


def test_limit_that_binds_rises_even_if_the_laws_leave_the_load_as_late():
    rulings = make_rulings(concurrency=Effect.USELESS, qps=Effect.NEEDED)
    assert list_changed([make_kept(occur(1), rulings=rulings)], 1) == {"qps", "burst"}


def test_hardest_load_decides_on_an_upgrade_for_workers():
    loads = [make_kept(occur(1), queues=(queue,)) for queue in (make_queue(controller="rayjob"), make_queue(keys=1.0))]
    target = Target(make_settings(1, version="1.1.0"), KUBERAY)
    upgrade = choose_values(make_inputs(loads, 1, target=target), None).advice.upgrade
    assert (upgrade.release, upgrade.concurrency, "rayjob" in upgrade.reason) == ("1.2", 10, True)


AT_LIMIT = {"needs": "concurrency", "request_count": 4, "is_at_server_capacity": True}


@pytest.mark.parametrize(
    ("seen", "allowed_seconds", "measured_seconds", "fields", "restarts"),
    [
        pytest.param(IN_TIME, 10.0, 4.0, {}, True, id="a gain of seconds"),
        pytest.param(IN_TIME, 10.0, 1.5, {}, False, id="a gain of less than a second"),
        pytest.param(IN_TIME, 10.0, 1.5, AT_LIMIT | {"is_at_server_capacity": False}, True, id="a finding of shortage"),
        pytest.param(IN_TIME, 10.0, 1.5, AT_LIMIT, False, id="in time at a full server"),
        pytest.param(IN_TIME, 10.0, 1.5, AT_LIMIT | {"request_count": None}, True, id="which only metrics say"),
        pytest.param(occur(1), 0.01, 1.5, {}, True, id="less late"),
        pytest.param(occur(1), 0.01, 0.3, {}, False, id="as late"),
        pytest.param(occur(1), 2.0, 0.3, {}, True, id="no longer late"),
        pytest.param(occur(1), 2.0, 0.3, {"is_at_server_capacity": True}, False, id="but no quicker at a full server"),
    ],
)
def test_simulated_gain_has_to_be_worth_a_restart(seen, allowed_seconds, measured_seconds, fields, restarts):
    """With more workers the requests of this run wait about half a second."""
    known = make_kept(seen, reproduction=reproduce(6), delay_seconds=measured_seconds, **{"needs": None} | fields)
    assert bool(list_changed([known], 1, objective=Objective(delay_seconds=allowed_seconds))) is restarts


@pytest.mark.parametrize(
    ("finding", "is_repeated"), [(FindingCode.CONTENTION, False), (FindingCode.API_SERVER_SLOW, True)]
)
def test_workers_that_did_worse_only_behind_a_slow_server_are_recommended_again(finding, is_repeated):
    changes = [make_change(("concurrency", 1.0, 8.0), finding=finding)]
    assert ("concurrency" in list_changed([make_kept(occur(1))], 1, changes=changes)) is is_repeated
