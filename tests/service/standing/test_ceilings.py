"""Only harm holds the workers back, and settings that have served come back first."""

from contextlib import closing
from dataclasses import replace
from random import Random
from unittest import mock

import pytest

from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Purpose
from advisor.analysis import pipeline
from advisor.model.advice import RecommendationState as State
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.admission import Webhook
from benchmarks.regret.closed_loop import run
from benchmarks.regret.closed_loop.engineer import read_order
from benchmarks.regret.closed_loop.service import ServedRun
from benchmarks.regret.closed_loop.stories import BEGIN_SECONDS, Story, make_stream
from tests.service.standing import disturbances

pytestmark = [pytest.mark.long, pytest.mark.untraced]
SERVED = {"concurrency": 10, "cpu_cores": 1.0}
STREAM = Story(
    webhook=Webhook(seats=64, seconds=1.0, timeout_seconds=10.0),
    workload=make_stream(clusters_per_minute=36),
    settings=OperatorSettings(concurrency=10, cpu_limit_cores=1.0),
)
"""Its stream keeps three workers busy."""


def serve(story, server=run.ApiServer):
    with mock.patch.object(run, "ApiServer", server):
        return closing(ServedRun(story))


@pytest.mark.parametrize(
    ("server", "reset_at"),
    [
        pytest.param(run.ApiServer, 210, id="alone"),
        pytest.param(disturbances.make_slow_server(since=210), 540, id="after a slow spell"),
    ],
)
def test_lost_values_are_asked_for_from_the_first_notice_until_all_are_back(server, reset_at):
    with serve(STREAM, server) as served:
        served.run_until(reset_at)
        served.notices.clear()
        served.roll_out(concurrency=1, cpu_limit_cores=0.1)
        served.run_until(reset_at + 150)
        first = next(notice for notice in served.notices if notice.incident)
        assert read_order(first.next_step) == SERVED
        assert "from 10 to 1" in first.summary
        assert all(reading.values == SERVED for reading in served.readings if reading.seconds >= reset_at + 60)

        served.roll_out(concurrency=2, cpu_limit_cores=1.0)
        served.run_until(reset_at + 195)
        assert served.readings[-1].values == {"concurrency": 10}

        served.roll_out(concurrency=10)
        served.run_until(reset_at + 240)
        assert (served.readings[-1].values, served.report.recommendation.cut) == ({}, None)


def test_cut_that_serves_the_same_load_in_time_is_the_new_baseline():
    with serve(STREAM) as served:
        served.run_until(330)
        served.roll_out(concurrency=6)
        served.run_until(450)
        assert served.report.recommendation.cut is not None
        served.run_until(1080)
        assert served.report.recommendation.cut is None
        assert State.GOING_BACK not in {reading.state for reading in served.readings}


@pytest.mark.parametrize(
    ("count", "seed", "other_calls_per_second"), [(1, 1, 3.0), *((3, seed, 0.2) for seed in range(8))]
)
def test_neither_other_servers_nor_other_clients_lift_the_bound_of_a_webhook(count, seed, other_calls_per_second):
    """The webhook answers six workers in time."""
    webhook = Webhook(seats=2, seconds=0.9, timeout_seconds=3.0, is_failing_open=True)
    story = Story(webhook=webhook, workload=make_stream(clusters_per_minute=24))
    with serve(story, disturbances.make_shared_servers(count, seed, other_calls_per_second)) as served:
        served.run_until(210)
        assert 2 <= served.readings[-1].values["concurrency"] <= 6


def draw_disturbances(seed):
    """Return a story that is in time, its disturbed variants, and a time five minutes after those have ended."""
    random = Random(seed)
    workers = random.choice((1, 2, 4, 10))
    webhook = Webhook(seats=64, seconds=random.uniform(0.2, 0.9), timeout_seconds=3.0, is_failing_open=seed % 2 == 0)
    story = Story(
        seed=seed,
        webhook=webhook,
        workload=make_stream(clusters_per_minute=min(workers, 3) * random.uniform(3.0, 6.0)),
        settings=replace(STREAM.settings, concurrency=workers),
        has_watcher=seed % 4 != 3,
    )
    since = BEGIN_SECONDS + random.randrange(0, 120)
    until = since + disturbances.SPELL_SECONDS + 300
    disturbed = {
        "slow spell": (story, disturbances.make_slow_server(since)),
        "outage": (story, disturbances.make_failing_server(since)),
        "429s": (story, disturbances.make_refusing_server(0, since + disturbances.SPELL_SECONDS)),
        "cold calls": (disturbances.add_cold_calls(story, until=BEGIN_SECONDS + 30), run.ApiServer),
    }
    return story, disturbed, until


def count_allowed_workers(story, server, until):
    """Return the ceiling of the workers at a time, from the inputs of the service's last decision."""
    with (
        serve(story, server) as served,
        mock.patch("benchmarks.regret.closed_loop.service._ANALYSIS_SECONDS", 150),
        mock.patch.object(pipeline, "advise", wraps=pipeline.advise) as advise,
    ):
        served.run_until(until)
    inputs, _ = advise.call_args.args
    return find_limits(inputs).get_ceiling("concurrency", Purpose.STEP).value


@pytest.mark.parametrize("seed", range(8))
def test_disturbance_that_has_ended_leaves_no_trace(seed):
    story, disturbed, until = draw_disturbances(seed)
    ceiling = count_allowed_workers(story, run.ApiServer, until)
    results = {name: count_allowed_workers(*platform, until) for name, platform in disturbed.items()}
    assert {name for name, allowed in results.items() if allowed < ceiling} == set()
