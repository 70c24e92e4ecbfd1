"""The service on a real Prometheus in which a healthy operator has overloaded neighbours."""

import threading

import pytest

from advisor.cli.serving.past_service import FixedClock
from advisor.model.signal import Window
from advisor.service.configuration.settings import load_config
from advisor.service.scheduling.targets import AnalysisContext, make_watch_plan
from fakes.reports import UNSIMULATED
from fakes.waiting import HANG_SECONDS
from tests.prometheusserver.fixtures import system_prometheus_of
from tests.prometheusserver.neighbours import copy_as_neighbours
from tests.service.scheduling.inline_plans import MemoryHistory, run_inline
from tests.sources.prometheus.histories import numbers, read_recording_window, read_text, write_history

pytestmark = pytest.mark.long

__all__ = ["system_prometheus_of"]


@pytest.fixture(scope="module")
def watch(shared, system_prometheus_of, tmp_path_factory):
    """Return the service's target for a store with or without the neighbours."""
    healthy, overloaded = (shared / "recordings" / name for name in ("healthy-steady", "cpu-limited"))
    end = read_recording_window(healthy).end
    neighbours = tmp_path_factory.mktemp("neighbours") / "metrics.om"
    lateness = end - read_recording_window(overloaded).end
    write_history(copy_as_neighbours(read_text(overloaded), "kuberay"), neighbours, {}, late=lateness)

    def make_target(kind, *, has_neighbours):
        url = system_prometheus_of([healthy, neighbours] if has_neighbours else [healthy])
        config = load_config(None, {}, {"operators": [{"name": "eu", kind: {"url": url}}]})
        context = AnalysisContext(UNSIMULATED, HANG_SECONDS, 3600.0, run_inline, FixedClock(end))
        (target,) = make_watch_plan(config.operators, context, MemoryHistory()).targets
        return target

    return make_target


def test_fleet_finds_only_kuberay(watch):
    found = watch("fleet", has_neighbours=True).analyse(threading.Event())
    assert [target.name for target in found] == ["eu/kuberay/kuberay-operator"]


def test_neighbours_change_neither_report_nor_delay(watch):
    alone, among = (watch("prometheus", has_neighbours=has_neighbours) for has_neighbours in (False, True))
    report = numbers(among.analyse(threading.Event()))
    assert report["findings"][0] == "healthy"
    assert report == numbers(alone.analyse(threading.Event()))
    recent = Window(alone.data_until - 1200.0, alone.data_until)
    assert among.estimate(recent).measure.delay == alone.estimate(recent).measure.delay
