"""One set of settings for several loads, which may have been measured with other settings."""

import msgspec
import pytest

from advisor.advice.loads.findings import Findings
from advisor.advice.loads.load import Load
from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.engine import Diagnosis
from advisor.model.finding import FindingCode
from advisor.model.incident import Request, RequestKind
from advisor.model.signal import Window
from tests.advice.diagnosed_loads import burst, choose_for, load_of
from tests.diagnosis.advising import advise, get_changes, make_previous
from tests.diagnosis.builders import (
    WINDOW,
    a_finding,
    budget,
    case,
    demand,
    loaded_client,
    process,
    saturated,
    settings,
    signal,
    signals,
)

MEBIBYTE = 1024.0**2


def test_load_gives_the_same_choice_after_it_was_stored():
    load = load_of(saturated(), loaded_client(), process(cpu_cores=0.07, cpu_limit_cores=0.1, cpu_throttled_ratio=0.1))
    stored = msgspec.json.decode(msgspec.json.encode(load), type=Load)
    assert choose_for([stored]) == choose_for([load])


def test_settings_cover_loads_of_different_kinds():
    throttled = load_of(
        saturated(),
        loaded_client(),
        budget(client_limiter=0.9, cpu=0.0),
        demand(objects={"raycluster": signal("objects", 2.0)}),
    )
    choice = choose_for([burst(8.0), throttled])
    assert get_changes(choice.advice).keys() == {"concurrency", "qps", "burst"}
    assert choice.advice.concurrency.value == 8
    for forecast in choice.choice.delays.values():
        assert forecast.low_seconds <= forecast.seconds < forecast.now_seconds <= forecast.high_seconds


def test_applied_advice_needs_no_further_change():
    advice = choose_for([burst()]).advice
    applied = settings(concurrency=advice.concurrency.value, qps=advice.qps.value, burst=advice.burst.value)
    later = choose_for([burst()], applied)
    assert not later.advice.changes_settings
    assert (later.recommendation.status, later.recommendation.meets_objective) == ("suffices", None)
    assert later.recommendation.condition


def test_earlier_advice_stays_while_it_suffices():
    load = burst()
    earlier = make_previous(concurrency=8.0)
    assert choose_for([load]).advice.concurrency.value == 10
    assert choose_for([load], previous=earlier).advice.concurrency.value == 8


def test_shedding_server_in_one_load_bounds_workers_and_qps_for_all():
    shed = load_of(saturated(workers=4.0), loaded_client(too_many_requests_ratio=0.3))
    assert get_changes(choose_for([burst()], findings=Findings(window=WINDOW, episode=shed)).advice) == {
        "concurrency": 4
    }


def test_load_that_workers_do_not_help_bounds_no_other():
    failing = load_of(saturated(errors_per_second=2.0), loaded_client())
    assert not failing.can_size
    assert choose_for([failing, burst()]).advice.concurrency == choose_for([burst()]).advice.concurrency


def test_short_memory_bounds_the_workers_until_it_is_raised():
    tight = load_of(
        saturated(), loaded_client(), process(memory_bytes=500 * MEBIBYTE, memory_limit_bytes=512 * MEBIBYTE)
    )
    assert get_changes(choose_for([tight, burst()]).advice).keys() == {"memory_bytes"}
    more = settings(concurrency=1.0, memory_limit_bytes=2048 * MEBIBYTE)
    assert get_changes(choose_for([tight, burst()], more).advice).keys() == {"concurrency"}


def test_measured_delay_of_the_episodes_requests_is_the_goal():
    def request(start, seconds):
        return Request(kind=RequestKind.RAYCLUSTER, subject="RayCluster a/b", turns=((start, start + seconds),))

    requests = [request(WINDOW.start, 20.0), request(WINDOW.start + 1.0, 40.0)]
    choice = choose_for([burst(requests=requests)])
    goal = next(prediction for prediction in choice.predictions if prediction.quantity == choice.advice.goal)
    assert (goal.quantity, goal.now) == ("delay_seconds_mean", 30.0)


def begun_burst():
    whole = signals(saturated(), window=Window(WINDOW.start - 600.0, WINDOW.end))
    return load_of(saturated(depth_end=50.0, oldest_wait_seconds_peak=90.0), loaded_client(), whole=whole)


def test_cut_burst_does_not_size_beside_a_harder_whole_one():
    whole = signals(saturated(), window=Window(WINDOW.start, WINDOW.end + 600.0))
    cut = load_of(saturated(oldest_wait_seconds_peak=90.0), loaded_client(), whole=whole)
    for part in (cut, begun_burst()):
        assert part.is_cut
        assert get_changes(choose_for([burst(8.0), part]).advice) == get_changes(choose_for([burst(8.0)]).advice)


@pytest.mark.parametrize(
    ("rival", "scrapes", "is_raised"),
    [
        (FindingCode.CPU_LIMITED, 50, True),
        (FindingCode.CPU_LIMITED, None, False),
        (FindingCode.CONTENTION, 50, False),
        (FindingCode.API_SERVER_SLOW, 50, False),
        (FindingCode.HOT_KEY, 50, False),
    ],
)
def test_open_cause_gets_more_workers_only_if_they_help_under_every_candidate(rival, scrapes, is_raised):
    candidates = tuple(Candidate(code, 0.5, "", ()) for code in (FindingCode.WORKERS_SATURATED, rival))
    episode = case(saturated(workers=4.0), loaded_client(), scrapes=scrapes)
    undecided = Diagnosis(episode, (a_finding(FindingCode.INSUFFICIENT_DATA, refuses=True),), candidates, candidates)
    assert advise(undecided).concurrency.moves is is_raised
