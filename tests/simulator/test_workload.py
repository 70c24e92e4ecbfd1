import dataclasses
import re
from dataclasses import replace
from random import Random

import pytest

from advisor._legacy.feature_gates import WorkloadError, check_workload
from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.simulation import Simulation, simulate
from advisor.simulator.workload import Arrival, Deletion, Existing, Restart, Scaling, Workload, Writer
from tests.simulator.worlds import SETTINGS, arrivals, existing, run, world

GOOD = Workload(
    existing=(Existing("a/old", 2), Existing("a/job", 1, kind="RayJob")),
    arrivals=(Arrival(1.0, "a/new", 3), Arrival(2.0, "a/svc", 3, kind="RayService")),
    scalings=(Scaling(3.0, "a/new", 4),),
    deletions=(Deletion(5.0, "a/job", "RayJob"),),
    writers=(Writer(("a/old",), 2.0, 1.0, 3.0),),
    restarts=(Restart(4.0, 1.0),),
)


def with_first(name: str, **fields: object) -> Workload:
    """Return GOOD with fields changed in the first item of `name`."""
    first, *others = getattr(GOOD, name)
    parts = {field.name: getattr(GOOD, field.name) for field in dataclasses.fields(GOOD)}
    return Workload(**{**parts, name: (replace(first, **fields), *others)})


def test_valid_workload_is_accepted() -> None:
    check_workload(GOOD)
    check_workload(Workload(existing=existing(1, 0), duration_seconds=1.0))


@pytest.mark.parametrize(
    ("workload", "words"),  # words that the message must have in this order: field, bound, given value
    [
        (with_first("existing", workers=-1), "existing[0].workers least 0 -1"),
        (with_first("existing", key="old"), "existing[0].key namespace/name old"),
        (with_first("existing", key="a/b/c"), "existing[0].key namespace/name a/b/c"),
        (with_first("existing", key="/old"), "existing[0].key namespace/name /old"),
        (
            with_first("existing", kind="Pod"),
            "existing[0].kind RayCluster RayJob RayService Pod",
        ),
        (with_first("existing", run_seconds=-2.0), "existing[0].run_seconds least 0 -2"),
        (with_first("arrivals", workers=-1), "arrivals[0].workers least 0 -1"),
        (with_first("arrivals", groups=0), "arrivals[0].groups least 1 0"),
        (with_first("arrivals", at_seconds=-0.5), "arrivals[0].at_seconds least 0 -0.5"),
        (with_first("arrivals", at_seconds=float("nan")), "arrivals[0].at_seconds least 0 nan"),
        (with_first("arrivals", at_seconds=float("inf")), "arrivals[0].at_seconds least 0 inf"),
        (with_first("arrivals", key="a/old"), "arrivals[0].key another RayCluster a/old"),
        (
            with_first("arrivals", key="a/svc-raycluster"),
            "RayCluster a/svc-raycluster RayService a/svc",
        ),
        (
            replace(GOOD, arrivals=(*GOOD.arrivals, Arrival(1.0, "a/job", 1, kind="RayService"))),
            "RayService RayJob a/job a/job-raycluster",
        ),
        (with_first("scalings", workers=-3), "scalings[0].workers least 0 -3"),
        (with_first("scalings", key="a/none"), "scalings[0].key no RayCluster a/none"),
        (with_first("scalings", key="a/job"), "scalings[0].key no RayCluster a/job"),
        (
            with_first("scalings", at_seconds=0.5),
            "scalings[0].at_seconds 0.5 a/new 1",
        ),
        (
            with_first("deletions", kind="Job"),
            "deletions[0].kind RayCluster RayJob RayService Job",
        ),
        (with_first("deletions", kind="RayService"), "deletions[0].key no RayService a/job"),
        (with_first("deletions", at_seconds=-1.0), "deletions[0].at_seconds least 0 -1"),
        (with_first("writers", keys=()), "writers[0].keys empty"),
        (with_first("writers", keys=("a/old", "a/x")), "writers[0].keys[1] no RayCluster a/x"),
        (with_first("writers", writes_per_second=0.0), "writers[0].writes_per_second above 0 0"),
        (with_first("writers", from_seconds=-1.0), "writers[0].from_seconds least 0 -1"),
        (with_first("writers", to_seconds=1.0), "writers[0].to_seconds from_seconds 1"),
        (with_first("restarts", down_seconds=-1.0), "restarts[0].down_seconds least 0 -1"),
        (
            replace(GOOD, restarts=(Restart(4.0, 2.0), Restart(5.0))),
            "restarts[1].at_seconds 5 down",
        ),
        (replace(GOOD, tail_seconds=-1.0), "tail_seconds least 0 -1"),
        (replace(GOOD, limit_seconds=0.0), "limit_seconds above 0 0"),
        (replace(GOOD, duration_seconds=0.0), "duration_seconds above 0 0"),
        (replace(GOOD, duration_seconds=8000.0), "duration_seconds 8000 limit_seconds 7200"),
        (
            Workload(existing=existing(1, 1)),
            "duration_seconds given",
        ),
    ],
)
def test_invalid_workload_is_rejected_with_field_path(workload: Workload, words: str) -> None:
    with pytest.raises(WorkloadError) as caught:
        check_workload(workload)
    message_words = iter(re.findall(r'[^\s,:"]+', str(caught.value)))
    assert all(word in message_words for word in words.split()), caught.value
    assert isinstance(caught.value, ValueError)


@pytest.mark.parametrize("queue", list(QueueKind))
def test_same_seed_gives_same_result(queue: QueueKind) -> None:
    parameters = replace(world(), dashboard_seconds=0.05, request_spread=(0.5, 0.8, 1.7), pod_start_spread=(0.5, 1.5))
    settings = OperatorSettings(concurrency=3, qps=20.0, burst=5, cpu_limit_cores=0.3, queue=queue)
    workload = replace(GOOD, arrivals=(*GOOD.arrivals, *arrivals(5, 2), *arrivals(3, 1, kind="RayJob")))
    first = run(workload, settings, parameters)
    assert run(workload, settings, parameters) == first
    assert run(workload, settings, parameters, seed=2) != first


def test_stepwise_run_equals_whole_run() -> None:
    workload = Workload(arrivals=arrivals(8, 3, every_seconds=0.1))
    whole = simulate(workload, SETTINGS, world(), Random(1), sample_seconds=0.5)
    stepwise = Simulation(workload, SETTINGS, world(), Random(1), sample_seconds=0.5)
    for step in range(200):
        stepwise.advance(step * 0.05)
    stepwise.advance(None)
    assert stepwise.result() == whole


def test_run_ends_after_tail_duration_or_limit() -> None:
    workload = Workload(arrivals=arrivals(2, 1), tail_seconds=3.0)
    result = run(workload)
    assert result.makespan_seconds is not None
    assert result.run_seconds == pytest.approx(result.makespan_seconds + 3.0)
    assert run(replace(workload, duration_seconds=0.01)).run_seconds == 0.01
    never = replace(workload, deletions=(Deletion(0.001, "team-a/000"),), limit_seconds=50.0)
    assert run(never).run_seconds < 50.0
    slow = world(request_seconds=100.0)
    assert run(replace(workload, limit_seconds=50.0), parameters=slow).run_seconds == 50.0
