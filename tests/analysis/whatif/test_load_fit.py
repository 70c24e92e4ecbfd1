"""Estimating a load from rates and means, without object changes."""

import msgspec
import pytest

from advisor.analysis.inputs.loading import LoadedInput, load_facts, load_source
from advisor.analysis.whatif.load_fit import fit_point_to_input
from advisor.errors import NothingToAnalyseError
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, DemandFacts, Facts, OperatorFacts
from advisor.model.inputs.source_data import Setup
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT

RECORDINGS = ROOT / "tests" / "data" / "recordings"
BUSY = ControllerFacts(
    max_concurrent_reconciles=1,
    reconciles_per_second=4.0,
    reconcile_seconds_mean=0.24,
    api_calls_per_reconcile=4.0,
)
CLIENT = ClientFacts(qps=-1.0, request_seconds_mean=0.05)


def make_facts(controller: ControllerFacts = BUSY, client: ClientFacts = CLIENT, **demand: object) -> Facts:
    return Facts(controllers={"raycluster": controller}, client=client, demand=msgspec.convert(demand, DemandFacts))


def fit_point(facts: Facts) -> OperatingPoint:
    return fit_point_to_input("some.facts.yaml", load_facts(facts)).loaded.point


def load_metrics(name: str, qps: int = 100) -> LoadedInput:
    """Load only a recording's metrics, with matching operator arguments."""
    setup = Setup(version="1.7.0", args=(f"--qps={qps}", f"--burst={2 * qps}"))
    return load_source(RecordingSource(RECORDINGS / name / "metrics.om.gz"), overrides=setup)


@pytest.mark.parametrize(
    ("name", "clusters", "pods", "within"),
    [
        ("grid-c1-q100", 50, 450, 0.05),
        ("grid-c16-q100", 50, 450, 0.4),
        ("after-ten-workers", 100, 600, 0.4),
        ("throttled-one-worker", 20, 220, 0.4),
    ],
)
@pytest.mark.long_except("grid-c16-q100-50-450-0.4")
def test_cluster_count_and_size_are_estimated_from_samples(name: str, clusters: int, pods: int, within: float) -> None:
    """Pod counts are estimated from busy time, so some tolerances are wide.

    Conflicts use some of that time, and a throttled client waits longer for Pods than on average.
    """
    found = fit_point_to_input(name, load_metrics(name)).loaded.point
    assert len(found.workload.arrivals) == clusters
    assert sum(1 + arrival.workers for arrival in found.workload.arrivals) == pytest.approx(pods, rel=within)
    assert found.workload.existing == ()


def test_scaled_cluster_is_rebuilt_as_one_large_scale_up() -> None:
    found = fit_point_to_input("hot", load_metrics("hot-key-big-scale-up"))
    workload = found.loaded.point.workload
    assert workload.arrivals == ()
    assert max(scaling.workers for scaling in workload.scalings) == pytest.approx(500, rel=0.05)
    assert "scale-up" in found.note
    assert found.loaded.window.seconds == pytest.approx(20.0, abs=0.5)


@pytest.mark.long
def test_write_time_comes_from_busy_time_without_histograms() -> None:
    full = load_metrics("grid-c1-q100")
    signals = full.observed.signals
    gone = {"api_seconds_mean", "write_api_seconds_mean", "request_seconds_mean", "limiter_wait_seconds_mean"}

    class WithoutHistograms:
        """The same operator without request histograms."""

        def __getattr__(self, name: str) -> object:
            return getattr(full.observed, name)

        def signals(self, window: object) -> object:
            found = signals(window)
            absent = dict.fromkeys(gone, found.log.throttle_lines)
            client = msgspec.structs.replace(found.client, verbs=(), **absent)
            return msgspec.structs.replace(found, client=client)

    loaded = LoadedInput(full.operator, WithoutHistograms(), full.args, full.info)
    measured = fit_point_to_input("old", loaded).loaded.point.measured
    assert measured.api_seconds_by_verb == ()
    assert measured.write_seconds == pytest.approx(0.053, abs=0.001)


@pytest.mark.long
def test_longer_queue_wait_gives_a_shorter_arrival_span() -> None:
    spans = []
    for wait in (None, 5.0, 1e6):
        arrivals = fit_point(make_facts(msgspec.structs.replace(BUSY, queue_wait_seconds_mean=wait))).workload.arrivals
        spans.append(arrivals[-1].at_seconds)
    assert spans[0] == pytest.approx(150.0, rel=0.02)
    assert spans[0] > spans[1] > spans[2]
    assert spans[2] < 2.0


def test_resync_only_load_has_no_arrivals() -> None:
    point = fit_point(make_facts(msgspec.structs.replace(BUSY, reconciles_per_second=0.5), objects={"raycluster": 150}))
    assert (point.workload.arrivals, len(point.workload.existing)) == ((), 150)
    assert point.workload.duration_seconds == 1200.0


@pytest.mark.long
def test_share_of_429_comes_from_rates_by_code() -> None:
    codes = {"200": 3.0, "429": 1.0}
    client = msgspec.structs.replace(CLIENT, requests_per_second_by_code=codes)
    assert fit_point(make_facts(client=client)).measured.throttled_ratio == 0.25


@pytest.mark.long
def test_configured_concurrency_replaces_unknown_workers() -> None:
    controller = msgspec.structs.replace(BUSY, max_concurrent_reconciles=None, configured_concurrency=3)
    assert fit_point(make_facts(controller)).settings.concurrency == 3


@pytest.mark.long
def test_qps_is_assumed_only_for_releases_without_the_flag() -> None:
    facts = make_facts(client=ClientFacts(request_seconds_mean=0.05, limiter_wait_seconds_mean=0.01))
    assert fit_point(msgspec.structs.replace(facts, operator=OperatorFacts(version="1.3.0"))).settings.qps == 20.0
    with pytest.raises(NothingToAnalyseError, match=r"missing client.qps or operator.version"):
        fit_point(msgspec.structs.replace(facts, operator=OperatorFacts(version="1.7.0")))
