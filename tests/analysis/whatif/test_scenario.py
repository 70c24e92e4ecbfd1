"""A stored snapshot gives the same scenario as its input."""

from collections.abc import Callable
from dataclasses import replace

import msgspec
import pytest

from advisor.analysis import Options, make_report, override
from advisor.analysis.engines.base import get_engine
from advisor.analysis.inputs.loading import LoadedInput, load_facts, load_source
from advisor.analysis.whatif.candidate_settings import CandidateSettings
from advisor.analysis.whatif.forecast import ForecastRequest, forecast_settings
from advisor.analysis.whatif.process import WhatIfTask
from advisor.analysis.whatif.runner import RunLimits
from advisor.analysis.whatif.scenario import (
    analyse_input,
    decode_snapshot,
    encode_snapshot,
    scenario_from_inputs,
    scenario_from_snapshot,
    take_snapshot,
)
from advisor.errors import InputError, NothingToAnalyseError
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.policy import Policy
from advisor.model.results.whatif import MeasuredValue
from advisor.simulator.forecast import OFF, GridAxes
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED


def load_recording() -> LoadedInput:
    """Load a real recording that includes object changes."""
    return load_source(RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker"))


def without_objects() -> LoadedInput:
    """Load the recording as if it had no object changes."""
    loaded = load_recording()
    return replace(loaded, info=msgspec.structs.replace(loaded.info, object_changes=0))


@pytest.mark.parametrize("load", [load_recording, without_objects])
@pytest.mark.long
def test_decoded_snapshot_gives_the_same_scenario(load: Callable[[], LoadedInput]) -> None:
    loaded = load()
    basis = decode_snapshot(encode_snapshot(take_snapshot("x", loaded, make_report(loaded, Options()))))
    situation = scenario_from_snapshot(basis)
    direct = scenario_from_inputs([("x", loaded)], None, lambda _: None)
    assert situation == replace(direct, advised=situation.advised, leading=None)
    assert situation.advised.values == direct.advised.values
    assert basis.settings == situation.settings
    assert basis.window.seconds > 0.0


def test_snapshot_of_facts_gives_the_same_scenario() -> None:
    facts = msgspec.convert(
        {
            "schema": "kuberay-advisor/facts/v1",
            "operator": {"version": "1.7.0"},
            "client": {"qps": 100.0, "burst": 200, "request_seconds_mean": 0.02, "limiter_wait_seconds_mean": 0.0},
            "controllers": {"raycluster": {"max_concurrent_reconciles": 1}},
            "demand": {"items_in_burst": 3, "api_calls_per_item": 6.0},
        },
        Facts,
    )
    loaded = load_facts(facts)
    basis = decode_snapshot(encode_snapshot(take_snapshot("x", loaded, make_report(loaded, Options()))))
    assert basis.beside == ()
    assert scenario_from_snapshot(basis) == scenario_from_inputs([("x", loaded)], None, lambda _: None)


@pytest.mark.long
def test_taking_a_snapshot_does_not_change_the_report() -> None:
    loaded = load_recording()
    before = make_report(loaded, Options())
    take_snapshot("x", loaded)
    assert make_report(loaded, Options()) == before


def test_input_without_load_is_rejected() -> None:
    facts = msgspec.convert({"schema": "kuberay-advisor/facts/v1", "operator": {"version": "1.7.0"}}, Facts)
    with pytest.raises(NothingToAnalyseError, match="missing"):
        take_snapshot("x", load_facts(facts))


@pytest.mark.parametrize("document", [b"", b"[]", b'{"name": "x"}'])
def test_malformed_snapshot_is_rejected(document: bytes) -> None:
    with pytest.raises(InputError, match="stored load"):
        decode_snapshot(document)


@pytest.mark.long
def test_snapshot_of_newer_format_is_rejected() -> None:
    document = msgspec.json.decode(encode_snapshot(take_snapshot("x", load_recording())))
    with pytest.raises(InputError, match="of another version"):
        decode_snapshot(msgspec.json.encode(document | {"form": 2}))


@pytest.mark.long
def test_analysis_and_whatif_give_the_same_forecast() -> None:
    loaded = load_recording()
    report = make_report(loaded, Options())
    advised = report.advice.concurrency.value
    assert advised is not None
    axes = GridAxes((int(advised),), (report.advice.qps.current or OFF,), (int(report.advice.burst.current or 1),))
    result = forecast_settings(
        scenario_from_inputs([("x", loaded)], None, lambda _: None),
        ForecastRequest(axes, draws=12, seed=1, wait_target_seconds=5.0),
        get_engine("local", workers=1),
    )
    cell = next(cell for cell in result.cells if cell.concurrency == advised)
    forecasts = {estimate.quantity: (estimate.value, estimate.low, estimate.high) for estimate in cell.estimates}
    predicted = {
        prediction.quantity: (prediction.then, prediction.low, prediction.high) for prediction in report.predictions
    }
    for quantity in ("queue_wait_seconds_mean", "ready_seconds_mean"):
        assert predicted[quantity] == forecasts[quantity]
    assert predicted["drain_seconds"] == forecasts["makespan_seconds"]


def choose_among(scenario, axes, wait_target_seconds=5.0, **given):
    request = ForecastRequest(axes, 0, 1, wait_target_seconds, **given)
    result = forecast_settings(scenario, request, get_engine("local", workers=1))
    return None if result.smallest is None else result.cells[result.smallest]


@pytest.mark.long
def test_choice_among_stated_values_may_exceed_the_reports_step_but_not_the_limits() -> None:
    loaded = load_recording()
    scenario = scenario_from_inputs([("x", loaded)], None, lambda _: None)
    advice, axes = make_report(loaded, Options()).advice, GridAxes((8, 16, 32, 64), (50.0, 100.0, OFF))
    chosen = choose_among(scenario, axes)
    assert (advice.concurrency.value, chosen.concurrency, chosen.assumes_capacity) == (10, 16, True)
    assert chosen.qps == advice.qps.value
    assert choose_among(scenario, GridAxes((4, 8), (100.0,)), policy=Policy(max_workers=4.0)).concurrency == 4


@pytest.mark.long
def test_settings_measured_to_miss_the_target_are_not_chosen() -> None:
    scenario = scenario_from_inputs([("x", load_recording())], None, lambda _: None)
    now = scenario.settings
    axes = GridAxes((now.concurrency,), (now.qps,), (now.burst,))
    missed = replace(
        scenario, measured=(MeasuredValue(quantity="queue_wait_seconds_mean", unit="seconds", value=70.0),)
    )
    assert choose_among(scenario, axes, 60.0).is_now
    assert choose_among(missed, axes, 60.0) is None


@pytest.mark.long
def test_snapshot_and_task_with_an_infinite_maximum_can_be_read_again():
    options = override(UNSIMULATED, ("policy.max_qps=inf",))
    loaded = load_recording()
    analysed = analyse_input(loaded, options)
    snapshot = decode_snapshot(encode_snapshot(take_snapshot("x", loaded, analysed.report, analysed.leading)))
    candidate = CandidateSettings(concurrency=4, qps=100.0, burst=200, cpu_limit_cores=None)
    task = RunLimits(policy=options.policy).make_task(snapshot, candidate, (None, None))
    read = msgspec.json.decode(msgspec.json.encode(task), type=WhatIfTask)
    assert read.policy.max_qps == read.snapshot.leading.policy.max_qps > 1e6
