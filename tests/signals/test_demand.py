from typing import Final

import pytest

from advisor.model.inputs.source_data import ObjectChange, Series
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.model.signals import DemandSignals
from advisor.signals.demand import DemandSeries
from advisor.signals.samples.instances import Instances
from tests.messages import Mentions
from tests.signals.builders import ORIGIN, cluster, every, pod, reasons, series, store, timeline, values

WINDOW: Final = Window(0, 20)
INFO: Final = "kuberay_cluster_info"
PROVISIONED: Final = "kuberay_cluster_condition_provisioned"


def demand(*found: Series, changes: tuple[ObjectChange, ...] = (), window: Window = WINDOW) -> DemandSignals:
    samples = store(*found)
    return DemandSeries(samples, timeline(*changes), Instances(samples)).signals(window)


def condition(value: str, samples: dict[float, float], **labels: str) -> Series:
    """The number of RayClusters with this value of the provisioned condition."""
    return series(PROVISIONED, {"condition": value, **labels}, samples)


class TestFromSeries:
    def test_series_give_object_counts_and_unready_clusters(self) -> None:
        found = demand(
            series(INFO, {"owner_kind": "None"}, every(10, 5, 6, 7)),
            series(INFO, {"owner_kind": "RayJob"}, every(10, 1, 1, 2)),
            series("kuberay_job_info", {}, every(10, 1, 1, 2)),
            condition("false", every(10, 4, 2, 0)),
            condition("true", every(10, 1, 5, 9)),
        )
        assert {name: value for name, value in values(found).items() if value is not None} == {
            "objects.raycluster": 9.0,
            "objects.rayjob": 2.0,
            "unready_cluster_seconds": 40.0,
            "unready_clusters_peak": 4.0,
        }
        assert {name for name, reason in reasons(found).items() if reason == Mentions("no object timeline")} == {
            "clusters_created",
            "ready_seconds_mean",
            "ready_seconds_p95",
            "pods_created",
            "peak_pods_created_per_second",
            "sustained_pods_per_second",
            "largest_fanout_pods",
            "missing_pod_seconds_max",
            "pending_pod_seconds",
            "missing_pod_cluster_seconds",
            "drain_seconds",
            "stuck_clusters",
        }

    def test_unready_time_is_an_estimate_with_origin(self) -> None:
        assert demand(condition("false", every(10, 1, 1, 1))).unready_cluster_seconds == Signal(
            unit=Unit.SECONDS,
            value=20.0,
            quality=Quality.ESTIMATED,
            window=WINDOW,
            origin=f'integral of {PROVISIONED}{{condition="false"}} [{ORIGIN}]',
        )

    def test_all_provisioned_gives_zero_unready_time(self) -> None:
        found = demand(condition("true", every(10, 3, 3, 3)))
        assert (found.unready_cluster_seconds.value, found.unready_clusters_peak.value) == (0.0, 0.0)

    def test_ended_series_stops_the_unready_time(self) -> None:
        found = demand(condition("false", {0: 4}), condition("true", every(10, 1, 5, 5)))
        assert found.unready_cluster_seconds.value == 20.0

    @pytest.mark.parametrize("window", [Window(30, 40), Window(11, 19)])
    def test_window_without_scrapes_has_no_values(self, window: Window) -> None:
        found = demand(condition("true", every(10, 3, 3, 3)), series(INFO, {}, every(10, 1, 1, 1)), window=window)
        assert [name for name, value in values(found).items() if value is not None] == []

    def test_replicas_do_not_double_object_counts(self) -> None:
        found = demand(
            *(series(INFO, {"instance": name}, every(10, 5, 5, 5)) for name in ("a", "b")),
            *(condition("false", every(10, 2, 2, 2), instance=name) for name in ("a", "b")),
        )
        assert (found.objects["raycluster"].value, found.unready_clusters_peak.value) == (5.0, 2.0)

    def test_no_series_give_no_demand_figures(self) -> None:
        found = demand()
        assert found.objects == {}
        assert [name for name, value in values(found).items() if value is not None] == []


class TestFromTimeline:
    def test_every_signal_has_the_value_computed_by_hand(self) -> None:
        found = demand(
            series(INFO, {}, every(10, 1, 2, 3)),
            changes=(
                cluster(0, "EXISTING", "old", state="ready"),
                cluster(2, "ADDED", "a"),
                cluster(3, "ADDED", "b"),
                pod(4, "ADDED", "a1"),
                pod(4.5, "ADDED", "a2"),
                pod(8, "MODIFIED", "a1", ready=True),
                pod(9, "MODIFIED", "a2", ready=True),
                cluster(10, "MODIFIED", "a", state="ready"),
                pod(15, "ADDED", "b1", of="b"),
                ObjectChange(t=16, event="ADDED", kind="RayJob", namespace="team", name="j"),
            ),
        )
        assert values(found) == {
            "objects.raycluster": 3.0,  # the series win over the timeline
            "objects.pod": 3.0,
            "objects.rayjob": 1.0,
            "clusters_created": 2.0,
            "ready_seconds_mean": 8.0,
            "ready_seconds_p95": 8.0,
            # Only "a" has finished its start.
            "start_seconds.operator_queue": 2.0,
            "start_seconds.pod_creation": 0.5,
            "start_seconds.pod_pending": 4.5,
            "start_seconds.status_write": 1.0,
            "stuck_clusters": 0.0,
            "unready_cluster_seconds": 8.0 + 17.0,
            "unready_clusters_peak": 2.0,
            "pods_created": 3.0,
            "peak_pods_created_per_second": 2.0,
            "sustained_pods_per_second": None,
            "largest_fanout_pods": 2.0,
            "pending_pod_seconds": 4.0 + 4.5 + 5.0,
            "missing_pod_cluster_seconds": 25.0 - 5.0 - 5.0,
            "missing_pod_seconds_max": 12.0,
            "resync_seconds": None,
            "items_in_burst": None,
            "drain_seconds": None,
            "api_calls_per_item": None,
        }
        assert reasons(found) == {
            "sustained_pods_per_second": Mentions("20 Pods ... 5 s"),
            "drain_seconds": Mentions("no RayCluster"),
            **dict.fromkeys(("resync_seconds", "items_in_burst", "api_calls_per_item"), "no series shows it"),
        }
        assert found.clusters_created.origin == "RayClusters created [object timeline]"
        assert found.objects["raycluster"].origin == f"number of {INFO} series [{ORIGIN}]"

    def test_quiet_window_has_zero_creations_and_no_ready_time(self) -> None:
        found = demand(changes=(cluster(0, "EXISTING", state="ready"),))
        assert values(found) == {
            "objects.raycluster": 1.0,
            "clusters_created": 0.0,
            "ready_seconds_mean": None,
            "ready_seconds_p95": None,
            "stuck_clusters": 0.0,
            "unready_cluster_seconds": 0.0,
            "unready_clusters_peak": 0.0,
            "pods_created": 0.0,
            "peak_pods_created_per_second": 0.0,
            "sustained_pods_per_second": None,
            "largest_fanout_pods": 0.0,
            "pending_pod_seconds": 0.0,
            "missing_pod_cluster_seconds": 0.0,
            "missing_pod_seconds_max": 0.0,
            "resync_seconds": None,
            "items_in_burst": None,
            "drain_seconds": None,
            "api_calls_per_item": None,
        }
        assert reasons(found)["ready_seconds_mean"] == Mentions("no RayCluster ... ready")

    @pytest.mark.parametrize(
        ("window", "seconds"), [(Window(0, 20), 28.0), (Window(6, 8), 7.0), (Window(10, 11), None)]
    )
    def test_drain_time_covers_clusters_beyond_the_window(self, window: Window, seconds: float | None) -> None:
        changes = (
            cluster(0, "EXISTING", "old", state="ready", desired=1, ready_workers=1),
            cluster(2, "ADDED", "a"),
            cluster(5, "ADDED", "b"),
            cluster(7, "MODIFIED", "a", state="ready"),
            cluster(9, "MODIFIED", "b", state="ready"),
            cluster(15, "MODIFIED", "old", state="ready", desired=2, ready_workers=1),
            cluster(30, "MODIFIED", "old", state="ready", desired=2, ready_workers=2),
            cluster(40, "ADDED", "never-ready"),
        )
        assert demand(changes=changes, window=window).drain_seconds.value == seconds

    def test_p95_of_twenty_ready_times_is_the_largest(self) -> None:
        changes = [cluster(0, "ADDED", f"c{number}") for number in range(20)]
        changes += [cluster(number + 1, "MODIFIED", f"c{number}", state="ready") for number in range(20)]
        assert demand(changes=tuple(changes)).ready_seconds_p95.value == 20.0


class TestPodRates:
    def test_pod_peak_is_counted_per_second(self) -> None:
        times = [0.0, 3.0, 3.25, 3.5, 4.0, 4.25, 9.0]
        changes = [pod(time, "ADDED", f"p{number}") for number, time in enumerate(times)]
        assert demand(changes=tuple(changes)).peak_pods_created_per_second.value == 4.0

    def test_the_sustained_rate_leaves_out_burst_and_tail(self) -> None:
        times = [0.0] * 20 + [0.5 * number for number in range(1, 81)]
        changes = [pod(time, "ADDED", f"p{number}") for number, time in enumerate(times)]
        assert demand(changes=tuple(changes), window=Window(0, 100)).sustained_pods_per_second == Signal(
            unit=Unit.PER_SECOND,
            value=2.0,
            quality=Quality.ESTIMATED,
            window=Window(0, 100),
            origin=Mentions("Pod creations ... [object timeline]"),
        )

    @pytest.mark.parametrize(
        "times",
        [
            [float(number) for number in range(19)],
            [number * 0.2 for number in range(25)],
            [0.0] + [3.0] * 28 + [9.0],
        ],
        ids=["too few", "too fast", "all in the middle at once"],
    )
    def test_the_sustained_rate_needs_a_long_run(self, times: list[float]) -> None:
        changes = [pod(time, "ADDED", f"p{number}") for number, time in enumerate(times)]
        assert demand(changes=tuple(changes)).sustained_pods_per_second.value is None
