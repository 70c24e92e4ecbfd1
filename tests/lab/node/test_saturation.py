"""The burst of the step `saturation`, with the real service and a simulated operator."""

import json
from contextlib import closing

import pytest

from advisor.report.rendering.json_report import render_json
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Workload
from benchmarks.regret.admission import Webhook
from benchmarks.regret.closed_loop.service import ServedRun
from benchmarks.regret.closed_loop.stories import BEGIN_SECONDS, Story
from benchmarks.regret.loads import make_arrivals
from lab.node.replicas import is_sized


@pytest.mark.long
@pytest.mark.untraced
def test_first_step_is_not_taken_for_the_values_of_the_burst():
    story = Story(
        webhook=Webhook(seats=64, seconds=0.001, timeout_seconds=10.0),
        workload=Workload(arrivals=make_arrivals("burst", [BEGIN_SECONDS + 0.02 * index for index in range(200)], 4)),
        settings=OperatorSettings(concurrency=1, cpu_limit_cores=0.1),
        write_seconds=0.008,
        pod_start_seconds=9000.0,  # the Pods are gated
    )
    with closing(ServedRun(story)) as served:
        served.run_until(BEGIN_SECONDS + 90)
        first = json.loads(render_json(served.report))
        served.run_until(BEGIN_SECONDS + 180)
        last = json.loads(render_json(served.report))
    assert first["advice"]["cpu_cores"]["value"] < last["advice"]["cpu_cores"]["value"]
    at_the_end = first | {"incidents": last["incidents"]}
    assert [is_sized(report) for report in (first, at_the_end, last)] == [False, False, True]
