"""The series of other exporters have the same selection and the same resolution as the operator's."""

import pytest

from advisor.model.signal import Window
from advisor.signals.samples.series_names import FAILED_OPEN, SELECTION, VANISHED_LABEL
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.promql import Matcher
from advisor.sources.prometheus.source import PrometheusSource
from tests.sources.prometheus.stock_stack import BURST, CONTAINER, END, QUIET, Cluster, analyze, serve

pytestmark = pytest.mark.long
HOUR = 3600
LAST_SCRAPE = END - 200


@pytest.fixture(scope="module")
def address():
    """All operators' Pods have the same name. One API server has no label of its cluster."""
    burst = Cluster(BURST, env="burst").add_operator().add_kubelet().add_limits().add_api_server(skipped_count=3)
    with serve(
        Cluster(QUIET, env="prod").add_operator(team="ml").add_limits().add_api_server(),
        Cluster(QUIET, env="staging").add_operator().add_state("resource_limits", 2, resource="cpu").add_api_server(21),
        Cluster(QUIET, env="dev").add_api_server(skipped_count=50),
        Cluster(QUIET).add_api_server(skipped_count=7),
        Cluster(QUIET, env="removed").add_operator(until=LAST_SCRAPE, team="ml").add_api_server(),
        Cluster(QUIET, env="cut-off").add_operator(until=LAST_SCRAPE, team="ml").add_api_server(until=LAST_SCRAPE),
        Cluster(QUIET, env="only-the-operator").add_operator(),
        burst,
    ) as url:
        yield url


def read(address, *matchers, seconds=HOUR):
    span = Window(END - seconds, END)
    with PrometheusClient(address) as client:
        operator = find_operator(client, OperatorFilter(matchers=tuple(map(Matcher.parse, matchers))), span)
        return PrometheusSource(client, operator, span).series(SELECTION)


@pytest.mark.parametrize(
    ("matchers", "skipped_count", "cpu_limit_cores"),
    [
        (("env=prod",), 0, 0.1),
        (("env=staging",), 21, 2),
        (("env=~staging|dev",), 21, 2),
        (("env=prod", "team=ml"), 0, 0.1),
        (("env=staging", "service=kuberay-operator", "instance=operator:8080"), 21, 2),
    ],
)
def test_matchers_select_the_operators_own_api_server_and_container(address, matchers, skipped_count, cpu_limit_cores):
    report = analyze(address, matchers=matchers)
    assert sum(calls.count for calls in report.unchecked_calls) == skipped_count
    assert report.advice.cpu_cores.current == cpu_limit_cores


def test_label_that_only_the_operator_has_hides_no_api_server(address):
    (skipped,) = read(address, "env=only-the-operator").get(FAILED_OPEN)
    assert skipped.values[-1] == 7


@pytest.mark.parametrize(("env", "is_down"), [("removed", True), ("cut-off", False)])
def test_operator_without_samples_is_down_only_if_its_own_cluster_is_scraped(address, env, is_down):
    scrapes = read(address, f"env={env}", "team=ml").get("up")
    assert any(VANISHED_LABEL in series.labels for series in scrapes) is is_down


def test_two_weeks_keep_the_throttling_of_a_short_burst(address):
    assert analyze(address, matchers=("env=burst",), last="14d").findings[0].code == "cpu-limited"


def test_burst_has_the_same_samples_in_two_weeks_as_in_an_hour():
    cluster = Cluster(BURST).add_operator().add_kubelet().add_limits().add_api_server(skipped_count=3)
    cluster.add("process_cpu_seconds_total", CONTAINER | {"job": "watcher"}, dict.fromkeys(cluster.times, 1))
    burst = Window(cluster.times[0] + 270, cluster.times[0] + 360)

    def list_samples(store):
        return sorted(
            (series.name, time, value)
            for series in store
            for time, value in zip(series.times, series.values, strict=True)
            if time in burst
        )

    with serve(cluster) as url:
        assert list_samples(read(url, seconds=14 * 24 * HOUR)) == list_samples(read(url))
