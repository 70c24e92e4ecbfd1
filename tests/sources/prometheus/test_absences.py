"""In a real Prometheus, an operator without a Pod is down, and a gap of all targets is only a gap."""

import pytest

from advisor.analysis import load_source, make_report
from advisor.errors import NothingToAnalyseError
from advisor.model.finding import FindingCode
from advisor.model.signal import Window
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.source import PrometheusSource
from fakes.prometheus.server import create_tsdb, running
from fakes.reports import UNSIMULATED
from tests.prometheusserver.tools import find_or_leave_out, installed

START = 1_790_000_000
NO_POD, GAP, FAILING, REMOVED, END = range(20, 30), range(80, 90), range(130, 310), 340, 780  # minutes


@pytest.fixture(scope="module", params=installed())
def address(request, tmp_path_factory):
    tool, folder = find_or_leave_out(request.param), tmp_path_factory.mktemp("absences")
    scraped = [time for time in range(0, 60 * END, 30) if time // 60 not in GAP]
    tried = [time for time in scraped if time // 60 not in NO_POD and time // 60 < REMOVED]
    own = 'namespace="ray",job="kuberay-operator",instance="a"'
    lines = [f'up{{job="kubelet"}} 1 {START + time + 7}' for time in scraped]
    lines += [f"up{{{own}}} {int(time // 60 not in FAILING)} {START + time}" for time in tried]
    for sample in (
        f'controller_runtime_max_concurrent_reconciles{{{own},controller="raycluster"}} 1',
        f'workqueue_depth{{{own},controller="raycluster",name="raycluster"}} 0',
        f"process_start_time_seconds{{{own}}} {START - 60}",
    ):
        lines += [f"{sample} {START + time}" for time in tried if time // 60 not in FAILING]
    (folder / "metrics.om").write_text("\n".join((*lines, "# EOF\n")))
    create_tsdb(tool, [folder / "metrics.om"], folder / "tsdb")
    with running(tool, folder / "tsdb") as served:
        yield served


def analyse_minutes(address, first, last):
    span = Window(START + 60 * first, START + 60 * last)
    with PrometheusClient(address) as client:
        source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
        return make_report(load_source(source), UNSIMULATED)


@pytest.mark.parametrize(
    ("first", "last", "since", "until"),
    [(0, 60, 20, 30), (0, 22, 20, None), (24, 60, 24, 30), (245, 305, 245, None), (500, 560, 500, None)],
    ids=["no Pod", "no Pod for two minutes", "no Pod at first", "up is 0 for hours", "no Pod for hours"],
)
@pytest.mark.long_except("system-no Pod at first")
def test_operator_is_down_while_other_targets_are_scraped(address, first, last, since, until):
    (incident,) = analyse_minutes(address, first, last).incidents
    assert incident.cause is FindingCode.OPERATOR_FAILS
    assert incident.since == pytest.approx(START + 60 * since, abs=60)
    assert incident.until == (until and pytest.approx(START + 60 * until, abs=90))


@pytest.mark.parametrize(("first", "last"), [(60, 120), (60, 88), (82, 120), (-40, 15)])
@pytest.mark.long_except("system-60-120")
def test_gap_of_all_targets_is_no_outage(address, first, last):
    assert analyse_minutes(address, first, last).incidents == ()


@pytest.mark.long
def test_operator_without_a_trace_for_six_hours_was_removed(address):
    with pytest.raises(NothingToAnalyseError):
        analyse_minutes(address, 710, 770)
