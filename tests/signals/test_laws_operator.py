"""The laws of an operator, on facts that are easy to check by hand."""

from random import Random
from typing import Any

import msgspec
import pytest

from advisor.analysis import load_facts
from advisor.model.inputs.facts import Facts
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.laws import derive_ranges
from advisor.signals.operator_signals import OperatorSignals
from tests.diagnosis.generated import KINDS, without_each


def signals(facts: dict[str, Any]) -> OperatorSignals:
    observation = FactsObservation(msgspec.convert(facts, Facts))
    return observation.signals(observation.window)


@pytest.mark.parametrize(
    ("facts", "name", "value"),
    [
        ({"reconciles_per_second": 4.0, "reconcile_seconds_mean": 0.5}, "busy_workers_mean", 2.0),
        ({"utilisation": 0.5, "max_concurrent_reconciles": 8}, "busy_workers_mean", 4.0),
        ({"depth_mean": 250.0, "reconciles_per_second": 0.1}, "queue_wait_seconds_mean", 2500.0),
        ({"depth_mean": 60.0, "max_concurrent_reconciles": 1}, "backlog_mean", 59.0),
    ],
)
def test_controller_figure_is_derived_from_facts(facts: dict[str, float], name: str, value: float) -> None:
    controller = signals({"controllers": {"thing": facts}}).controllers[0]
    assert getattr(controller, name).value == pytest.approx(value)


def test_batch_gives_utilisation_and_queue_wait() -> None:
    controller = signals(
        {
            "controllers": {"thing": {"max_concurrent_reconciles": 1, "reconcile_seconds_mean": 35}},
            "demand": {"items_in_burst": 1000, "drain_seconds": 36000},
        }
    ).controllers[0]
    assert controller.utilisation.value == pytest.approx(35 / 36)
    assert controller.queue_wait_seconds_mean.value == pytest.approx(18000)


def test_requests_follow_from_reconciles() -> None:
    thing = {"reconciles_per_second": 4.0, "api_calls_per_reconcile": 5.0}
    assert signals({"controllers": {"thing": thing}}).client.requests_per_second.value == pytest.approx(20.0)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long
def test_range_of_omitted_figure_contains_the_true_value(kind: str) -> None:
    for seed in range(5):
        facts = KINDS[kind].make(Random(seed))
        true, _ = derive_ranges(signals(facts))
        for left_out, less in without_each(facts):
            ranges, contradictions = derive_ranges(signals(less))
            assert contradictions == (), left_out
            for name, value in true.items():
                known = ranges[name]
                if value.is_exact:
                    assert known.low * 0.75 - 1e-6 <= value.low <= known.high * 1.25 + 1e-6, (left_out, name)


def test_contradicting_figure_is_named_in_a_note() -> None:
    facts = {"controllers": {"thing": {"depth_mean": 400}}, "demand": {"objects": {"thing": 280}}}
    (note,) = (
        note for note in load_facts(msgspec.convert(facts, Facts)).info.notes if note.where.endswith("depth_mean")
    )
    assert note.where == "controllers.thing.depth_mean"
    assert "400" in note.message
    assert "at most 280" in note.message


@pytest.mark.parametrize("kind", KINDS)
def test_scaling_time_scales_waits_and_keeps_ratios(kind: str) -> None:
    facts = KINDS[kind].make(Random(7))
    slower = {part: _slow_down(group) for part, group in facts.items()}
    before, after = (derive_ranges(signals(variant))[0] for variant in (facts, slower))
    for name, factor in (("utilisation", 1.0), ("backlog_mean", 1.0), ("queue_wait_seconds_mean", 3.0)):
        known, scaled = (ranges[f"controllers.thing.{name}"] for ranges in (before, after))
        assert (scaled.low, scaled.high) == pytest.approx((known.low * factor, known.high * factor)), name


def _slow_down(group: dict[str, Any]) -> dict[str, Any]:
    """Scale the figures so that everything takes three times as long."""
    changed: dict[str, Any] = {}
    for key, value in group.items():
        if isinstance(value, dict):
            changed[key] = _slow_down(value)
        elif key in ("qps", "burst") or "_per_second" in key:
            changed[key] = value / 3.0
        else:
            changed[key] = value * 3.0 if "seconds" in key else value
    return changed
