"""The limits, counters and kills of the operator's container."""

import random

import pytest

from advisor.model.signal import Window
from advisor.signals.metrics.container import LIMITS, PERIODS, ContainerSeries
from advisor.signals.samples.curves import increase
from advisor.signals.samples.series_names import CONTAINER_INFO, LAST_EXIT, RESTARTS
from advisor.sources.recordings.pseudonyms import Pseudonyms
from tests.signals.builders import every, series, store

OPERATOR = {"container": "kuberay-operator", "pod": "old"}
PROXY = OPERATOR | {"container": "proxy"}
ONES = every(30, 1, 1, 1)
INFO = series(CONTAINER_INFO, OPERATOR, ONES)
WHOLE = Window(0, 1000)


def read(*found):
    return ContainerSeries(store(*found))


@pytest.mark.parametrize(
    ("found", "cores"),
    [
        pytest.param([INFO], 0, id="no limit at all"),
        pytest.param([series(LIMITS, OPERATOR | {"resource": "memory"}, ONES)], 0, id="only memory"),
        pytest.param(
            [INFO, series(LIMITS, PROXY | {"resource": "cpu"}, ONES), series(PERIODS, PROXY, ONES)], 0, id="a sidecar's"
        ),
        pytest.param([INFO, series(PERIODS, OPERATOR, ONES)], None, id="the store drops the limits"),
        pytest.param([series("container_memory_working_set_bytes", OPERATOR, ONES)], None, id="only cAdvisor"),
    ],
)
def test_missing_cpu_limit_is_none_only_beside_the_containers_other_series(found, cores):
    assert read(*found).find_limit("cpu", WHOLE) == cores


def test_limit_is_that_of_the_pod_that_reconciles():
    old = series(LIMITS, OPERATOR | {"resource": "memory"}, every(30, 512, 512, 512))
    new = series(LIMITS, OPERATOR | {"resource": "memory", "pod": "new"}, every(30, 768, 768, start=30))
    workers = series("controller_runtime_max_concurrent_reconciles", {"pod": "new"}, {60: 1})
    assert read(old, new, workers).find_limit("memory", WHOLE) == 768


@pytest.mark.parametrize("seed", range(10))
def test_counter_is_whole_and_counts_once_when_one_exporter_replaces_another(seed):
    draw = random.Random(seed)
    first_until, second_since = draw.randrange(500, 900), 10 * draw.randrange(10, 50)
    lag_seconds = draw.randrange(15)
    first = {time: time for time in range(0, first_until, 10)}
    second = {time: time - lag_seconds for time in range(second_since, 1001, 10)}
    container = read(series(PERIODS, OPERATOR, first), series(PERIODS, OPERATOR | {"service": "other"}, second))
    assert increase(container.list_curves(PERIODS), WHOLE) == 1000 - lag_seconds


def test_runs_of_a_container_add_their_counters_but_not_their_memory():
    memory = "container_memory_working_set_bytes"
    runs = (series(name, OPERATOR | {"id": run}, every(30, 0, 300)) for name in (PERIODS, memory) for run in "ab")
    container = read(*runs)
    assert increase(container.list_curves(PERIODS), WHOLE) == 600
    assert [gauge.peak(WHOLE) for gauge in container.list_gauges(memory)] == [300]


def make_exits(counts, is_killed, labels=OPERATOR, start=0):
    reasons = series(LAST_EXIT, labels | {"reason": "OOMKilled"}, every(30, *is_killed, start=start))
    return [series(RESTARTS, labels, every(30, *counts, start=start)), reasons]


KILL = make_exits((0, 1, 1), (0, 1, 1))


@pytest.mark.parametrize(
    ("found", "times"),
    [
        pytest.param(KILL, [30], id="one kill"),
        pytest.param(make_exits((3, 3, 3), (1, 1, 1)), [], id="long ago"),
        pytest.param(make_exits((0, 1, 2), (0, 1, 0)), [30], id="then another exit"),
        pytest.param([INFO, *make_exits((0, 1, 1), (0, 1, 1), PROXY)], [], id="a sidecar"),
        pytest.param([*KILL, *make_exits((0, 0, 1), (0, 0, 1), OPERATOR | {"job": "b"}, 1)], [30], id="two exporters"),
        pytest.param(list(map(Pseudonyms().series, KILL)), [30], id="pseudonyms"),
    ],
)
def test_kill_is_dated_by_the_restart_counter(found, times):
    assert [kill.t for kill in read(*found).list_kills()] == times
