import re

import pytest

from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    client,
    controller,
    key,
    log,
    must_find,
    signals,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    INFO,
    WARNING,
    amend,
    facts,
    lasting,
    rate,
    server,
    table,
    weigh,
)

CODE = FindingCode.WRITE_CONFLICTS


def _conflicts(count, *parts, writes=4.0, **options):
    one_client = client(conflict_ratio=0.1, conflicts_per_second=None, write_requests_per_second=writes)
    return case(*parts, one_client, log(conflicts=count), **options)


LONGER = signals(window=lasting(200.0))


def _saved(**figures):
    return facts(unknown_controller(**figures), unknown_client(conflict_ratio=0.1))


# The default controller runs 200 reconciles of 0.02 s.
@table(
    "episode, severity",
    four=(_conflicts(4), None),
    five=(_conflicts(5), INFO),
    below_a_tenth_of_reconciles=(_conflicts(19), INFO),
    a_tenth_of_reconciles=(_conflicts(20), WARNING),
    uncounted=(_conflicts(None, whole=LONGER), WARNING),
    cheap_burst=(_conflicts(49, whole=LONGER), INFO),
    burst_of_a_second=(_conflicts(50, whole=LONGER), WARNING),
    longer_burst=(_conflicts(60, whole=LONGER), WARNING),
    backlog=(_conflicts(50, controller(backlog_peak=1.0)), INFO),
    congested=(amend(_conflicts(50), api_server=server(fairness_wait_seconds_mean=0.1)), INFO),
    five_failures_in_scrape=(_saved(counted_reconciles=10.0, error_ratio=0.5), WARNING),
    four_failures_in_scrape=(_saved(counted_reconciles=8.0, error_ratio=0.5), None),
    five_reconciles_in_scrape=(_saved(counted_reconciles=5.0), WARNING),
    four_reconciles_in_scrape=(_saved(counted_reconciles=4.0), None),
)
def test_severity_follows_the_number_and_the_cost_of_conflicts(episode, severity):
    assert rate(CODE, episode) is severity


@table(
    "episode, per_write",
    two_for_each_write=(_conflicts(5, writes=1.0), ["2"]),
    fewer=(_conflicts(5, writes=1.01), []),
    enough_beside_polls=(_conflicts(5, controller("rayjob", requeue_after_ratio=0.5), writes=0.5), ["4"]),
    mostly_polls=(_conflicts(5, controller("rayjob", requeue_after_ratio=0.51), writes=0.5), []),
    unknown_polls=(_conflicts(5, controller("rayjob"), writes=1.0), ["2"]),
    timers_are_no_polls=(_conflicts(5, controller(requeue_after_ratio=0.9), writes=0.5), ["4"]),
    no_writes=(_conflicts(5, controller(reconciles=2.0), writes=0.0), ["2"]),
    no_writes_and_polls=(_conflicts(5, controller("rayjob", reconciles=2.0, requeue_after_ratio=0.5), writes=0.0), []),
)
def test_other_writer_needs_two_reconciles_for_each_write_without_polls(episode, per_write):
    finding = must_find(CODE, episode)
    assert [check.answer.split()[0] for check in finding.checks[1:]] == per_write
    assert ("another client" in finding.summary) is bool(per_write)


@table("one_controller, seconds", known=(controller(), 30 * 0.02), unknown=(unknown_controller(), 0))
def test_each_conflict_costs_one_reconcile(one_controller, seconds):
    assert must_find(CODE, _conflicts(30, one_controller)).lost_seconds == pytest.approx(seconds)


@table("counts, named", many=((1, 4, 2, 3), ["4", "3", "2"]), some_without=((0, 2), ["2"]))
def test_three_objects_with_most_conflicts_are_named(counts, named):
    finding = must_find(CODE, _conflicts(30, *(key(conflicts=count) for count in counts)))
    assert re.findall(r"\d+", finding.evidence[-1].text) == named


def _failing(ratio, *parts, **figures):
    return facts(unknown_controller(error_ratio=ratio, **figures), *parts)


@table(
    "episode, weight",
    share_known=(_failing(0.1, unknown_client(conflict_ratio=0.01)), None),
    counted_in_log=(_failing(0.1, log(conflicts=1.0)), None),
    one_in_twenty=(_failing(None, unknown_client(conflicts_per_second=0.1), reconciles=200.0), LIKELY),
    more=(_failing(None, unknown_client(conflicts_per_second=0.2), reconciles=200.0), LIKELY),
    fewer=(_failing(None, unknown_client(conflicts_per_second=0.09), reconciles=200.0), SLIGHT),
    no_failures=(_failing(0.0), None),
    few_failures=(_failing(0.049), REMOTE),
    five_per_cent=(_failing(0.05), EVEN),
    less_than_half=(_failing(0.49), EVEN),
    half=(_failing(0.5), REMOTE),
    most=(_failing(0.9), REMOTE),
    unknown=(_failing(None), SLIGHT),
    unknown_with_backlog=(_failing(None, backlog_peak=1.0), REMOTE),
)
def test_weight_follows_conflicts_and_failures(episode, weight):
    assert weigh(CODE, episode) == weight
