"""Nights of an operator in a real Prometheus, which also scrapes another target."""

from contextlib import closing

import pytest

from advisor.model.incident import Objective
from advisor.model.signal import Window
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.record.values import Ending
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.state.freshness import Health
from advisor.sources.specs import PrometheusSpec
from fakes.prometheus.server import create_tsdb, running
from fakes.prometheus.tools import system_tool
from fakes.reports import UNSIMULATED
from tests.service.record.recording import NAME, Process, open_receiver

pytestmark = pytest.mark.long

BEGIN = 1_790_000_000
MINUTES = 1000
NIGHTS = {
    "gap": {"backlog": [(30, 60)], "gap": [(40, 46)]},
    "backlog": {"backlog": [(30, 40)]},
    "twice": {"vanished": [(30, 42), (70, 82)]},
    "down": {"down": [(30, 210)]},
    "removed": {"vanished": [(30, MINUTES)]},
}
"""The minutes of each fault, by the operator's cluster."""


def format_samples():
    for cluster, faults in NIGHTS.items():
        target, done = f'cluster="{cluster}",job="kuberay-operator",namespace="kuberay",instance="a:8080"', 0
        queue = f'{target},controller="raycluster",name="raycluster"'
        for seconds in range(0, 60 * MINUTES, 30):
            now = {name for name, times in faults.items() if any(start <= seconds / 60 < end for start, end in times)}
            is_busy, done = "backlog" in now, done + 30
            samples = {f'up{{cluster="{cluster}",job="kubelet",instance="b:1"}}': 1}
            if "vanished" not in now:
                samples[f"up{{{target}}}"] = int("down" not in now)
            if not now & {"vanished", "down"}:
                busy = sum(max(0, min(seconds + 30, 60 * end) - 60 * start) for start, end in faults.get("backlog", ()))
                samples |= {
                    f"process_start_time_seconds{{{target}}}": BEGIN - 9000,
                    f"controller_runtime_max_concurrent_reconciles{{{queue}}}": 1,
                    f"controller_runtime_active_workers{{{queue}}}": int(is_busy),
                    f'controller_runtime_reconcile_total{{{queue},result="success"}}': done,
                    f"controller_runtime_reconcile_errors_total{{{queue}}}": 0,
                    f'rest_client_requests_total{{{target},code="201",method="POST"}}': 30 * busy,
                    f"process_cpu_seconds_total{{{target}}}": 0.01 * done,
                    f"workqueue_depth{{{queue}}}": 40 * is_busy,
                    f"workqueue_adds_total{{{queue}}}": done + 40 * bool(busy),
                    f"workqueue_queue_duration_seconds_count{{{queue}}}": done,
                    f"workqueue_queue_duration_seconds_sum{{{queue}}}": 0.001 * done + 40 * busy,
                    f"workqueue_work_duration_seconds_count{{{queue}}}": done,
                    f"workqueue_work_duration_seconds_sum{{{queue}}}": 0.01 * done + 0.99 * busy,
                }
            yield from (f"{name} {value} {BEGIN + seconds}\n" for name, value in samples.items() if "gap" not in now)
    yield "# EOF\n"


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tsdb")
    create_tsdb(system_tool(), [format_samples()], folder)
    with running(system_tool(), folder) as address:
        yield address


class Night:
    """A service's history and receiver, over several of its lives."""

    def __init__(self, url, folder, receiver):
        self._url, self._folder, self.receiver = url, folder, receiver

    def watch(self, cluster, minutes):
        """Run a new process at some minutes, and return its state at each."""
        store, states = PrometheusSpec(url=self._url, last="1h", cluster=cluster), {}
        spec = OperatorSpec(name=NAME, prometheus=store, version="1.8.0", args=("--qps=100", "--burst=200"))
        with closing(Process(self._folder, BEGIN + 60 * minutes[0])) as process:
            for minute in minutes:
                process.act(OperatorTarget(spec, process.make_context(options=UNSIMULATED)), BEGIN + 60 * minute, 1800)
                states[minute] = process.health
            self.incidents, self.recommendation = process.incidents, process.service.recommendation(NAME)
            self.history = process.store.record.read_delay(NAME, Window(BEGIN, process.clock.now), Objective())
        return states

    def assert_incidents(self, *minutes):
        times = [(time - BEGIN) / 60 for row in self.incidents for time in (row.incident.since, row.incident.last_late)]
        assert times == pytest.approx(minutes, abs=1.5)


@pytest.fixture
def night(url, tmp_path):
    with open_receiver(tmp_path) as receiver:
        yield Night(url, tmp_path, receiver)


def test_gap_in_a_backlog_neither_ends_the_incident_nor_counts(night):
    states = night.watch("gap", range(28, 66, 2))
    night.assert_incidents(30, 60)
    assert {states[minute] for minute in range(32, 60, 2)} == {Health.CRITICAL}
    assert night.receiver.incident_kinds == ["new", "resolved"]
    assert [round(gap.seconds) for gap in night.history.chart.gaps if gap.seconds > 30] == [390]
    assert night.history.delay.met_ratio == pytest.approx(1 - 24 / 57.5, abs=0.02)


def test_operator_without_a_pod_is_an_incident_each_time(night):
    states = night.watch("twice", [28, 33, 40, 45, 60, 73, 80, 85])
    night.assert_incidents(30, 42, 70, 82)
    assert [minute for minute, state in states.items() if state is Health.CRITICAL] == [33, 40, 73, 80]
    assert night.receiver.incident_kinds == ["new", "resolved"] * 2


@pytest.mark.parametrize("first_minute", [20, 140])
def test_outage_of_three_hours_has_its_whole_length(night, first_minute):
    states = night.watch("down", range(first_minute, 221, 20))
    night.assert_incidents(30, 210)
    assert {state for minute, state in states.items() if 30 < minute < 210} == {Health.CRITICAL}
    assert night.receiver.incident_kinds == ["new", "resolved"]


def test_end_that_came_while_the_service_was_down_is_read_afterwards(night):
    night.watch("down", [28, 35])
    night.watch("down", [900, 901])
    night.assert_incidents(30, 210)
    assert (night.incidents[0].ending, night.receiver.incident_kinds) == (Ending.OVER, ["new", "resolved"])


def test_operator_that_stays_away_closes_its_incident_after_six_hours(night):
    states = night.watch("removed", [28, 35, 200, 385, 392, 394, 420, 500])
    assert (states[385], states[500]) == (Health.CRITICAL, Health.UNKNOWN)
    assert [row.ending for row in night.incidents] == [Ending.NOT_OBSERVED]
    assert [notice["kind"] for notice in night.receiver.unique] == ["new", "resolved"]


@pytest.mark.parametrize(("has_history", "kinds"), [(True, ["past"]), (False, [])])
def test_missed_incidents_are_recorded_with_one_summary(night, has_history, kinds):
    for minutes in [[20]] * has_history + [[600], [610]]:
        night.watch("twice", minutes)
    night.assert_incidents(30, 42, 70, 82)
    assert night.receiver.incident_kinds == kinds
    assert all(row.is_fixed for row in night.incidents)
    assert night.history.delay.met_ratio == pytest.approx(1 - 23 / 610, abs=0.004)


def test_wiped_history_gets_the_values_for_a_past_backlog_back(night, tmp_path):
    """The first service has the backlog in its last hour. The second starts 14 hours later, and has to catch up."""
    night.watch("backlog", [80, 85])
    needed = night.recommendation.needed
    assert needed["concurrency"] > 1
    (tmp_path / "history.db").unlink()
    night.watch("backlog", [900, 901])
    night.assert_incidents(30, 40)
    assert night.recommendation.needed == needed


def test_first_step_for_a_backlog_stays_when_that_is_over(night):
    night.watch("backlog", [28, 35])
    first_step = night.recommendation
    assert first_step.is_provisional
    night.watch("backlog", [45, 50])
    assert not night.recommendation.is_provisional
    assert night.recommendation.needed["concurrency"] == first_step.needed["concurrency"] == 10
