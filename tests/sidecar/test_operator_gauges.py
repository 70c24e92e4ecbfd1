"""Parsing each controller's gauges from one scrape."""

import pytest

from advisor.sidecar.shadow.reconcile_tracker import GAUGE_NAMES, Gauges, parse_gauges
from advisor.sources.metrics.exposition_parser import Sample


def sample(series: str, value: float, /, **labels: str) -> Sample:
    return Sample(series, tuple(sorted(labels.items())), value)


class TestParsing:
    def test_each_metric_fills_its_field(self) -> None:
        found = parse_gauges(
            [
                sample("workqueue_depth", 3.0, name="raycluster", controller="raycluster", priority="0"),
                sample("workqueue_depth", 7.0, name="raycluster", controller="raycluster", priority="-100"),
                sample("controller_runtime_active_workers", 2.0, controller="raycluster"),
                sample("controller_runtime_max_concurrent_reconciles", 4.0, controller="raycluster"),
                sample("controller_runtime_reconcile_time_seconds_sum", 12.5, controller="raycluster"),
                sample("controller_runtime_reconcile_time_seconds_count", 50.0, controller="raycluster"),
            ]
        )
        assert found == {
            "raycluster": Gauges(
                depths={"0": 3.0, "-100": 7.0},
                active_workers=2.0,
                max_workers=4.0,
                reconcile_seconds=12.5,
            )
        }

    def test_classic_queue_depth_has_empty_priority(self) -> None:
        assert parse_gauges([sample("workqueue_depth", 3.0, name="rayjob")]) == {"rayjob": Gauges(depths={"": 3.0})}

    def test_absent_gauge_is_none_not_zero(self) -> None:
        found = parse_gauges([sample("controller_runtime_active_workers", 0.0, controller="rayjob")])["rayjob"]
        assert found == Gauges(active_workers=0.0)
        assert found.max_workers is None
        assert found.depths == {}

    def test_gauges_are_kept_per_controller(self) -> None:
        found = parse_gauges(
            [
                sample("workqueue_depth", 1.0, controller="raycluster", priority="0"),
                sample("controller_runtime_active_workers", 2.0, controller="rayjob"),
            ]
        )
        assert found == {"raycluster": Gauges(depths={"0": 1.0}), "rayjob": Gauges(active_workers=2.0)}

    def test_unrelated_series_are_ignored(self) -> None:
        assert parse_gauges([sample("up", 1.0, controller="raycluster"), sample("workqueue_depth", 1.0)]) == {}

    @pytest.mark.parametrize("value", [float("nan"), float("inf"), float("-inf")])
    def test_non_finite_values_are_ignored(self, value: float) -> None:
        samples = [sample(name, value, controller="raycluster") for name in sorted(GAUGE_NAMES)]
        assert parse_gauges(samples) == {}

    def test_every_listed_gauge_name_is_parsed(self) -> None:
        for name in GAUGE_NAMES:
            assert parse_gauges([sample(name, 1.0, controller="raycluster")])["raycluster"] != Gauges()
