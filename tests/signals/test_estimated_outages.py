"""Outages and gaps in the metrics, and what watched requests may overrule."""

import pytest

from advisor.model.incident import Objective
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.signals.observed_delay import list_load_delays, measure_delay
from advisor.signals.requests.combining import cut_unwatched
from tests.delay.built_requests import job, ordinary
from tests.signals.builders import observations, series
from tests.signals.scraped_queues import TIMES, drop, during, failed_scrapes, queue, writes

END = TIMES[-1]
IDLE = queue("raycluster")
BACKLOG = queue("raycluster", depth=during(5, 35, 60))
SERVED = ordinary(end=int(END))


def measure(*found, seen=(), unwatched=()):
    observed = observations(found, setup=Setup(end=END, unwatched=unwatched))
    observed.requests = cut_unwatched(seen, [Window(*span) for span in unwatched], END)
    return measure_delay(observed, Objective())


def list_spans(measured):
    return [(incident.since, incident.until) for incident in measured.find_incidents()]


@pytest.mark.parametrize("seen", [(), SERVED], ids=["metrics alone", "no late request"])
@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH", "DELETE"])
def test_writes_of_one_method_that_keep_failing_are_an_incident(method, seen):
    others = writes("PUT" if method == "POST" else "POST", "200", [500] * len(TIMES))
    own = (writes(method, "500", during(10, 20, 15)), writes(method, "200", during(10, 20, 0, usual=5)))
    assert list_spans(measure(*IDLE, others, *own, seen=seen)) == [(300, 600)]


@pytest.mark.parametrize("count", [1, 17])
def test_failures_of_one_key_are_no_incident(count):
    assert list_spans(measure(*IDLE, writes("POST", "500", during(10, 10, count)))) == []


def test_requests_in_time_overrule_an_estimated_backlog_unless_the_watches_are_stale():
    assert list_spans(measure(*BACKLOG, seen=SERVED)) == []
    assert len(list_spans(measure(*BACKLOG, seen=SERVED[:5], unwatched=((100, END),)))) == 1


@pytest.mark.parametrize(("seconds", "until"), [(None, END), (180, 790)])
def test_waits_without_fresh_watches_are_not_charged(seconds, until):
    seen = [*SERVED[:40], *(job(600 + number, seconds) for number in range(5))]
    assert len(list_spans(measure(*IDLE, seen=seen))) == 1
    assert list_spans(measure(*IDLE, seen=seen, unwatched=((602, until),))) == []


def test_stopped_api_server_shows_as_an_operator_that_is_down():
    found = (*drop(IDLE, 20, 39), failed_scrapes(20, 39))
    assert list_spans(measure(*found, seen=SERVED[:30], unwatched=((590, END),))) == [(600, None)]


def test_gap_counts_neither_for_nor_against_the_objective():
    whole, cut = measure(*BACKLOG), measure(*drop(BACKLOG, 15, 25))
    assert [(part.start, part.end) for part in cut.observed] == [(0, 420), (780, END)]
    assert cut.delay.met_ratio * (END - 360) == pytest.approx(whole.delay.met_ratio * END)
    assert measure(*drop(IDLE, 15, 25)).delay.met_ratio == 1.0


@pytest.mark.parametrize(("last", "until"), [(20, 600), (39, None)])
def test_outage_at_the_begin_of_the_data_counts(last, until):
    found = drop(IDLE, 0, last) if until else ()
    assert list_spans(measure(*found, failed_scrapes(0, last))) == [(0, until)]


def test_gap_in_a_backlog_does_not_end_its_incident():
    assert list_spans(measure(*drop(BACKLOG, 15, 20))) == list_spans(measure(*BACKLOG))


@pytest.mark.parametrize(("seen", "until"), [((), None), (SERVED, 750)])
def test_backoff_after_failures_is_assumed_only_without_watched_requests(seen, until):
    assert list_spans(measure(*IDLE, writes("POST", "500", during(20, 25, 15)), seen=seen)) == [(600, until)]


@pytest.mark.parametrize(("labels", "vanished_at"), [({}, None), ({"vanished": "true"}, 570)])
def test_vanished_operator_has_the_time_of_its_last_trace(labels, vanished_at):
    assert measure(*drop(IDLE, 20, 39), series("up", labels, dict.fromkeys(TIMES[20:], 0))).vanished_at == vanished_at


@pytest.mark.parametrize("seen", [(), SERVED[:30]], ids=["metrics alone", "with requests"])
def test_failed_scrapes_at_the_end_are_a_downtime(seen):
    (downtime,) = measure(*drop(IDLE, 20, 39), failed_scrapes(20, 39), seen=seen).downtimes
    assert (downtime.start, downtime.end) == (600, END)


@pytest.mark.parametrize(("first", "is_load"), [(8, False), (20, True)])
def test_late_time_soon_after_a_burst_is_no_load_of_its_own(first, is_load):
    backlog = queue("raycluster", depth=during(first, first + 6, 60))
    observed = observations([*backlog, writes("POST", "201", during(4, 5, 300, usual=1))], setup=Setup(end=END))
    loads = list_load_delays(
        observed, Objective(), Window(TIMES[first], TIMES[first + 6]), measure_delay(observed, Objective())
    )
    assert any(load.kind is not None for load in loads)
    assert any(load.kind is None and load.is_late for load in loads) is is_load
