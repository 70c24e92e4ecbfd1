"""A real Prometheus has scraped three API servers, which have old totals of skipped webhook calls."""

import random
from collections.abc import Callable
from typing import NamedTuple

import pytest

from advisor.analysis import load_source, make_report
from advisor.model.signal import Window
from advisor.signals.samples.series_names import FAILED_OPEN
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.source import PrometheusSource
from fakes.prometheus.server import create_tsdb, running
from fakes.reports import UNSIMULATED
from tests.prometheusserver.tools import find_or_leave_out, installed

SPAN = Window(1_790_000_010, 1_790_001_210)  # multiples of the interval, as the steps of a query are
SECONDS = range(0, 1201, 30)
SKIPS_AT = 600
DAY = 86400
DRAWN = dict(zip(SECONDS, random.Random(7).choices(range(3), k=len(SECONDS)), strict=True))


class ControlPlane(NamedTuple):
    """The first server is the youngest. It has the new skips, and may restart just before them."""

    choose_server: Callable[[int], int] | None = DRAWN.get  # None if each is a target
    old_totals: tuple[int, ...] = (40, 95, 310)
    new_skips: int = 0
    has_start_times: bool = True
    restarts: bool = False

    def scrape(self, server, second):
        start, skips = -DAY * (server + 1), self.old_totals[server]
        if server == 0 and second >= SKIPS_AT:
            if self.restarts:
                start, skips = SKIPS_AT - 20, 0
            skips += self.new_skips
        yield "apiserver_request_duration_seconds_count", ',resource="leases",verb="PUT"', 2 * (second - start)
        if skips:
            yield FAILED_OPEN, ',name="policy",type="validating"', skips
        if self.has_start_times:
            clock_correction = second // 30 % 2
            yield "process_start_time_seconds", "", SPAN.start + start + clock_correction

    def list_samples(self, cluster, second):
        own = f'cluster="{cluster}",namespace="ray",job="operator",pod="operator-0"'
        yield f'controller_runtime_max_concurrent_reconciles{{{own},controller="raycluster"}}', 1
        yield f"process_start_time_seconds{{{own}}}", SPAN.start - DAY
        targets = {"shared:443": self.choose_server(second)} if self.choose_server else {"a": 0, "b": 1, "c": 2}
        for instance, server in targets.items():
            for name, labels, value in self.scrape(server, second):
                yield f'{name}{{cluster="{cluster}",job="apiserver",instance="{instance}"{labels}}}', value


CASES = {
    "one-address": (ControlPlane(), []),
    "no-start-times": (ControlPlane(has_start_times=False), []),
    "one-change-to-an-older-server": (ControlPlane(lambda second: int(second > SKIPS_AT)), []),
    "change-at-the-last-read": (ControlPlane(lambda second: int(second == SECONDS[-1])), []),
    "two-servers-in-turn": (ControlPlane(lambda second: second // 30 % 2), []),
    "server-without-the-counter": (ControlPlane(old_totals=(0, 95, 310)), []),
    "equal-totals": (ControlPlane(old_totals=(40, 40, 310)), []),
    "real-skips-at-one-address": (ControlPlane(new_skips=25), [(25, True)]),
    "first-skips-at-one-address": (ControlPlane(old_totals=(0, 0, 0), new_skips=25), [(25, True)]),
    "each-a-target": (ControlPlane(None, new_skips=25), [(25, False)]),
    "each-a-target-without-start-times": (ControlPlane(None, new_skips=25, has_start_times=False), [(25, False)]),
    "restart": (ControlPlane(None, new_skips=25, restarts=True), [(25, True)]),
}
"""By the name of its cluster: a control plane, and each reported count with whether that is a lower bound."""


@pytest.fixture(params=installed(), scope="module")
def address(request, tmp_path_factory):
    tool = find_or_leave_out(request.param)
    folder = tmp_path_factory.mktemp("api-servers")
    samples = sorted(
        (series, SPAN.start + second, value)
        for cluster, (plane, _) in CASES.items()
        for second in SECONDS
        for series, value in plane.list_samples(cluster, second)
    )
    history = folder / "metrics.om"
    history.write_text("".join(f"{series} {value} {time}\n" for series, time, value in samples) + "# EOF\n")
    create_tsdb(tool, [history], folder / "tsdb")
    with running(tool, folder / "tsdb") as url:
        yield url


@pytest.mark.parametrize("cluster", CASES)
@pytest.mark.long
def test_only_new_skips_are_reported_and_a_shared_address_is_noted(address, cluster):
    plane, expected = CASES[cluster]
    with PrometheusClient(address) as client:
        operator = find_operator(client, OperatorFilter(cluster=cluster), SPAN)
        report = make_report(load_source(PrometheusSource(client, operator, SPAN)), UNSIMULATED)
    assert [(run.count, run.is_lower_bound) for run in report.unchecked_calls] == expected
    notes = [note.message for note in report.source.notes if "API servers" in note.message]
    assert ["shared:443" in note for note in notes] == ([True] if plane.choose_server else [])


@pytest.mark.long
def test_servers_that_answer_in_turn_do_not_hide_between_the_steps_of_a_long_range(address):
    day = Window(SPAN.end - DAY, SPAN.end)
    with PrometheusClient(address) as client:
        operator = find_operator(client, OperatorFilter(cluster="two-servers-in-turn"), day)
        source = PrometheusSource(client, operator, day)
        report = make_report(load_source(source), UNSIMULATED)
    assert source.is_coarse
    assert not report.unchecked_calls
    assert any("shared:443" in note.message for note in source.notes)
