"""Duplicate series from HA scrapers, and distinct operators that share labels."""

from array import array
from collections.abc import Iterator
from itertools import chain
from pathlib import Path

import pytest

from advisor.errors import UnknownNameError
from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.copies import check_leaders
from advisor.sources.prometheus.operators import MARK, OperatorFilter, find_operators
from fakes.prometheus.server import create_tsdb, running, served
from fakes.prometheus.synthetic import Fleet
from tests.prometheusserver.tools import find_or_leave_out
from tests.sources.prometheus.histories import (
    numbers,
    read_recording_window,
    read_text,
    report_on,
    report_with,
    source_notes,
    write_history,
)


@pytest.fixture(scope="module")
def recording(data: Path) -> Path:
    """A throttled operator with one worker."""
    return data / "recordings" / "throttled-one-worker"


@pytest.mark.parametrize("label", ["prometheus_replica", "replica", "scraped_by"])
@pytest.mark.long
def test_ha_pair_gives_the_report_of_its_gapless_replica(label: str, recording: Path, tmp_path: Path) -> None:
    span = read_recording_window(recording)
    gap = Window(span.start + 20.0, span.start + 30.0)
    lines = [*api_server(span), *read_text(recording)]
    whole = write_history(lines, tmp_path / "a.om", {label: "b"}, late=0.7)
    other = write_history(lines, tmp_path / "b.om", {label: "a"}, gap=gap)
    tool, tsdb = find_or_leave_out("system"), tmp_path / "tsdb"
    create_tsdb(tool, [whole], tsdb)
    with running(tool, tsdb) as address:
        alone = report_on(address, span)
    create_tsdb(tool, [other], tsdb)
    with running(tool, tsdb) as address:
        pair = report_on(address, span)
    assert numbers(pair) == numbers(alone)
    assert pair.figures["api_server.rejected_per_second"].value == pytest.approx(2.0, rel=0.1)
    assert f'those with {label}="b" are read' in source_notes(pair)
    assert label not in source_notes(alone)


def api_server(span: Window) -> Iterator[str]:
    """Ten writes and two rejections a second by an API server that the same Prometheus scrapes."""
    write = 'instance="api:6443",job="apiserver",resource="pods",verb="POST"'
    for series, per_second in (
        (f"apiserver_request_duration_seconds_count{{{write}}}", 10.0),
        (f"apiserver_request_duration_seconds_sum{{{write}}}", 0.5),
        ('apiserver_request_total{code="429",instance="api:6443",job="apiserver",verb="POST"}', 2.0),
    ):
        for seconds in range(0, int(span.seconds) + 1, 2):
            yield f"{series} {per_second * seconds} {span.start + seconds}\n"


@pytest.mark.long
def test_long_range_of_ha_pair_takes_at_most_twelve_requests(tmp_path: Path) -> None:
    history = Fleet(1, seconds=7600.0, step=5.0)
    lines = [chunk for chunk in chain(*history.texts()) if "_bucket{" not in chunk]
    span, late = Window(history.start, history.end), Window(history.start, history.start + 3000.0)
    whole = write_history(lines, tmp_path / "a.om", {"replica": "1"})
    other = write_history(lines, tmp_path / "b.om", {"replica": "0"}, gap=late)
    tool, tsdb = find_or_leave_out("system"), tmp_path / "tsdb"
    create_tsdb(tool, [whole], tsdb)
    with running(tool, tsdb) as address:
        alone = report_on(address, span)
    create_tsdb(tool, [other], tsdb)
    with running(tool, tsdb) as address, PrometheusClient(address) as client:
        pair = report_with(client, span)
        assert len(client.costs) <= 12
    assert "as scraped" in source_notes(pair)
    assert numbers(pair) == numbers(alone)


@pytest.mark.long
def test_operators_of_two_tenants_are_separate(recording: Path, tmp_path: Path) -> None:
    """Mimir labels the answers for several tenants with ``__tenant_id__``."""
    first = write_history(recording, tmp_path / "a.om", {"__tenant_id__": "a"})
    second = write_history(recording, tmp_path / "b.om", {"__tenant_id__": "b", "instance": "10.0.0.9:8080"}, late=0.3)
    span = read_recording_window(recording)
    tool = find_or_leave_out("system")
    with served(tool, first) as address:
        alone = report_on(address, span)
    with served(tool, [first, second]) as address:
        with pytest.raises(UnknownNameError, match=r"2 operators.*a/"):
            report_on(address, span)
        assert numbers(report_on(address, span, OperatorFilter(cluster="a"))) == numbers(alone)


@pytest.mark.parametrize("pods", [("op-1", "op-2"), ("op-1", "op-1")])
@pytest.mark.long
def test_two_operators_with_same_labels_name_the_distinguishing_label(pods: tuple[str, str], tmp_path: Path) -> None:
    start = 1_796_000_000.0
    times = [start + 15.0 * number for number in range(60)]
    lines = []
    for site, pod, age in (("x", pods[0], 100.0), ("y", pods[1], 5000.0)):
        own = f'instance="10.0.0.9:8080",job="op",namespace="ray",pod="{pod}",site="{site}"'
        lines += [
            f'controller_runtime_max_concurrent_reconciles{{controller="raycluster",{own}}} 1 {at}' for at in times
        ]
        lines += [f"process_start_time_seconds{{{own}}} {start - age} {at}" for at in times]
    (tmp_path / "two.om").write_text("\n".join([*lines, "# EOF", ""]), encoding="utf-8")
    span = Window(start, times[-1])
    with served(find_or_leave_out("system"), tmp_path / "two.om") as address:
        with pytest.raises(UnknownNameError, match=r"label site.*x, y") as caught:
            report_on(address, span)
        assert """--match 'site="y"'""" in caught.value.hint
        with PrometheusClient(address) as client:
            assert len(find_operators(client, OperatorFilter(cluster_label="site"), span)) == 2


def test_several_leaders_are_accepted_only_for_sharded_operators() -> None:
    times = array("d", [15.0 * number for number in range(60)])
    pods = [
        Series(MARK, {"controller": controller, "pod": pod, "instance": pod}, times, times)
        for controller, pod in (("kustomization", "a"), ("kustomization", "b"), ("helmrelease", "c"))
    ]
    assert "--match 'pod=" in check_leaders(pods, 300.0, "store", may_share=True)
    with pytest.raises(UnknownNameError, match=r"label pod.*a, b"):
        check_leaders(pods, 300.0, "store", may_share=False)
    assert check_leaders(pods[1:], 300.0, "store", may_share=False) == ""
