"""The service keeps to the user's limits and to what has done harm, and forgets a disturbance that has ended."""

from contextlib import closing
from dataclasses import replace
from unittest import mock

import pytest

from advisor.model.inputs.policy import Policy
from advisor.report.summary.action_wording import describe_action
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from benchmarks.regret.admission import Webhook
from benchmarks.regret.closed_loop import run
from benchmarks.regret.closed_loop.engineer import read_order
from benchmarks.regret.closed_loop.service import ServedRun
from benchmarks.regret.closed_loop.stories import Story, make_stream
from tests.service.standing.disturbances import make_refusing_server

pytestmark = [pytest.mark.long, pytest.mark.untraced]
ROOMY = Webhook(seats=64, seconds=1.0, timeout_seconds=10.0)


def submit(at, count, gap_seconds=0.02):
    return tuple(Arrival(at + gap_seconds * number, f"team/at-{at}-{number}", 3) for number in range(count))


def find_most_asked(served, name):
    """Return the highest value of a setting that any recommendation or notice has asked for."""
    orders = [read_order(notice.next_step) for notice in served.notices]
    return max(values.get(name, 0.0) for values in (*orders, *(reading.values for reading in served.readings)))


def test_cut_is_undone_only_as_far_as_the_hard_limits():
    settings = OperatorSettings(concurrency=32, cpu_limit_cores=4.0)
    story = Story(webhook=ROOMY, workload=make_stream(clusters_per_minute=36), settings=settings)
    with closing(ServedRun(story, policy=Policy(max_workers=8, max_cpu_cores=1.0, hard_limits=True))) as served:
        served.run_until(315)
        served.roll_out(concurrency=2, cpu_limit_cores=0.5)
        served.run_until(450)
        assert (find_most_asked(served, "concurrency"), find_most_asked(served, "cpu_cores")) == (8, 1)


def test_incident_at_a_hard_limit_names_it_and_asks_for_nothing():
    arrivals = submit(at=60, count=30) + submit(at=510, count=30) + submit(at=960, count=30)
    settings = OperatorSettings(concurrency=16, cpu_limit_cores=1.0)
    story = Story(webhook=ROOMY, workload=Workload(arrivals=arrivals), settings=settings)
    with closing(ServedRun(story, policy=Policy(max_workers=4, hard_limits=True))) as served:
        served.run_until(330)
        served.roll_out(concurrency=4)
        served.run_until(1110)
        begins = [notice for notice in served.notices if notice.kind == "new"]
        assert ["policy.max_workers" in notice.next_step for notice in begins] == [True, True]
        assert find_most_asked(served, "concurrency") == 0


def test_workers_for_a_burst_are_not_withdrawn_for_refusals_that_ended_before_it():
    arrivals = submit(at=10, count=75, gap_seconds=8.0) + submit(at=1000, count=60, gap_seconds=0.2)
    settings = OperatorSettings(concurrency=1, cpu_limit_cores=1.0)
    story = Story(webhook=replace(ROOMY, seconds=0.3), workload=Workload(arrivals=arrivals), settings=settings)
    server = make_refusing_server(since=0, until=620)
    with mock.patch.object(run, "ApiServer", server), closing(ServedRun(story)) as served:
        served.run_until(1260)
        assert {reading.values.get("concurrency") for reading in served.readings if reading.seconds >= 1020} == {10}


def test_slowed_server_is_to_be_looked_at_first_and_workers_follow_as_a_relief():
    story = Story(
        webhook=replace(ROOMY, seconds=0.1),
        later_webhook=(240.0, replace(ROOMY, seconds=2.0)),
        workload=make_stream(clusters_per_minute=150),
        settings=OperatorSettings(concurrency=10, cpu_limit_cores=1.0),
        has_watcher=False,
    )
    with closing(ServedRun(story)) as served:
        served.run_until(330)
        (begin,) = (notice for notice in served.notices if notice.kind == "new")
        action = describe_action(served.report).text
    assert begin.next_step.startswith("Find out what has slowed the API server")
    assert action.startswith("Find out what has slowed the API server")
    assert read_order(action)["concurrency"] > 10
