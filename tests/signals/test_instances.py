import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.signals.samples.instances import get_instance
from tests.signals.builders import every, instances, series

ADDS = "workqueue_adds_total"


def start_time(samples: dict[float, float], **labels: str) -> Series:
    return series("process_start_time_seconds", labels, samples)


def leader_status(samples: dict[float, float], **labels: str) -> Series:
    return series("leader_election_master_status", {"name": "ray-operator-leader", **labels}, samples)


@pytest.mark.parametrize(
    ("labels", "instance"),
    [
        ({}, ""),
        ({"job": "kuberay"}, ""),
        ({"pod": "operator-0"}, "operator-0"),
        ({"pod": "operator-0", "instance": "10.0.0.1:8080"}, "10.0.0.1:8080"),
        ({"pod": "operator-0", "instance": ""}, "operator-0"),
    ],
)
def test_instance_is_address_then_pod(labels: dict[str, str], instance: str) -> None:
    assert get_instance(labels) == instance


class TestScrapes:
    def test_scrape_times_are_the_union_over_processes(self) -> None:
        found = instances(
            series(ADDS, {"instance": "a"}, every(10, 1, 2)),
            series("workqueue_depth", {"instance": "a"}, {10: 0, 20: 0}),
            series(ADDS, {"instance": "b"}, {5: 0, 10: 0}),
        )
        assert list(found.scrape_times()) == [0.0, 5.0, 10.0, 20.0]

    @pytest.mark.parametrize(
        "name", ["up", "container_cpu_cfs_periods_total", "kube_pod_container_resource_limits", "container_spec"]
    )
    def test_series_of_other_exporters_are_not_scrapes(self, name: str) -> None:
        assert not instances(series(name, {}, every(10, 1, 2))).scrape_times()

    def test_without_samples_nothing_is_known(self) -> None:
        found = instances()
        assert (
            list(found.scrape_times()),
            found.starts(),
            found.restarts(Window(0, 9)),
            found.leader(Window(0, 9)),
        ) == (
            [],
            [],
            0,
            None,
        )


class TestStarts:
    def test_a_changed_start_time_is_a_restart(self) -> None:
        found = instances(start_time(every(10, -100, -100, 15, 15, 35)))
        assert found.starts() == [-100.0, 15.0, 35.0]
        assert [found.restarts(window) for window in (Window(0, 40), Window(0, 19), Window(20, 30))] == [2, 0, 1]

    def test_new_process_behind_one_address_starts_after_the_old_ones_last_answer(self) -> None:
        _, start = instances(start_time(every(10, -100, -100, -100, 5))).starts()
        assert 20.0 < start <= 30.0

    def test_second_process_is_not_a_restart(self) -> None:
        found = instances(start_time(every(10, -5, -5), instance="a"), start_time(every(10, -9, -9), instance="b"))
        assert found.starts() == [-9.0, -5.0]
        assert found.restarts(Window(0, 10)) == 0


class TestCurve:
    def test_restart_affects_only_counters_of_its_process(self) -> None:
        of_a = series(ADDS, {"instance": "a"}, every(10, 5, 50))
        of_b = series(ADDS, {"instance": "b"}, every(10, 5, 50))
        found = instances(of_a, of_b, start_time(every(10, -9, 4), instance="a"), start_time({0: 1}, instance="b"))
        assert [found.curve(instance_series).increase(Window(0, 10)) for instance_series in (of_a, of_b)] == [
            50.0,
            45.0,
        ]

    def test_a_series_that_appears_later_began_at_zero(self) -> None:
        rare = series("rest_client_requests_total", {"instance": "a", "code": "409"}, {20: 3, 30: 4})
        found = instances(rare, series(ADDS, {"instance": "a"}, every(10, 0, 0, 0, 0)))
        assert found.curve(rare).increase(Window(10, 20)) == 3.0

    def test_a_process_that_started_meanwhile_counted_from_zero(self) -> None:
        old = series(ADDS, {"instance": "a"}, every(10, 100, 110))
        new = series(ADDS, {"instance": "b"}, {22: 40, 32: 41})
        found = instances(old, new, start_time({22: 14, 32: 14}, instance="b"))
        assert found.curve(new).increase(Window(10, 32)) == 41.0
        assert list(found.scrape_times()) == [0.0, 10.0, 22.0, 32.0]

    @pytest.mark.parametrize("started", [-500, 23])
    def test_process_started_earlier_begins_with_a_baseline(self, started: float) -> None:
        old = series(ADDS, {"instance": "a"}, every(10, 100, 110))
        new = series(ADDS, {"instance": "b"}, {22: 40, 32: 41})
        found = instances(old, new, start_time({22: started, 32: started}, instance="b"))
        assert found.curve(new).increase(Window(10, 32)) == 1.0

    def test_kubelet_counter_ignores_operator_scrapes(self) -> None:
        periods = series("container_cpu_cfs_periods_total", {"pod": "operator-0"}, every(10, 5000, 5100, start=3))
        found = instances(periods, series(ADDS, {"pod": "operator-0"}, every(10, 0, 0)))
        assert found.curve(periods).increase(Window(0, 20)) == 100.0

    def test_unknown_counter_uses_only_its_own_samples(self) -> None:
        stray = series(ADDS, {"instance": "x"}, every(10, 5, 7))
        assert instances().curve(stray).increase(Window(0, 10)) == 2.0


class TestLeader:
    def test_constant_leader_has_full_share(self) -> None:
        assert instances(leader_status(every(10, 1, 1, 1))).leader(Window(0, 20)) == 1.0

    def test_a_standby_alone_does_not_lead(self) -> None:
        assert instances(leader_status(every(10, 0, 0, 0))).leader(Window(0, 20)) == 0.0

    @pytest.mark.parametrize("offset", [0, 5])
    def test_leader_beside_standby_has_full_share(self, offset: float) -> None:
        found = instances(
            leader_status(every(10, 1, 1, 1), instance="a"),
            leader_status(every(10, 0, 0, 0, start=offset), instance="b"),
        )
        assert found.leader(Window(0, 20)) == 1.0

    def test_leader_for_half_the_time_has_half_share(self) -> None:
        assert instances(leader_status(every(10, 0, 0, 1, 1))).leader(Window(0, 30)) == 0.5

    def test_vanished_leader_stops_leading(self) -> None:
        found = instances(
            leader_status(every(10, 1, 1), instance="a"), leader_status(every(10, *[0] * 11), instance="b")
        )
        assert found.leader(Window(0, 100)) == pytest.approx(0.15)

    def test_leader_share_is_never_above_one(self) -> None:
        found = instances(leader_status(every(10, 1, 1), instance="a"), leader_status(every(10, 1, 1), instance="b"))
        assert found.leader(Window(0, 10)) == 1.0

    def test_leader_share_is_unknown_without_the_series(self) -> None:
        assert instances(series(ADDS, {}, every(10, 1, 2))).leader(Window(0, 10)) is None


class TestGauges:
    def test_each_process_has_its_own_gauge(self) -> None:
        found = instances().gauges(
            [
                series("workqueue_depth", {"instance": "a", "priority": "0"}, every(10, 1, 2)),
                series("workqueue_depth", {"instance": "b", "priority": "0"}, every(10, 7, 7, start=5)),
                series("workqueue_depth", {"instance": "a", "priority": "-100"}, every(10, 10, 20)),
            ]
        )
        assert [list(gauge.values) for gauge in found] == [[11.0, 22.0], [7.0, 7.0]]

    def test_label_set_missing_from_a_scrape_counts_zero(self) -> None:
        found = instances().gauge(
            [
                series("workqueue_depth", {"instance": "a", "priority": "0"}, every(10, 1, 1, 1)),
                series("workqueue_depth", {"instance": "a", "priority": "-100"}, {0: 50, 20: 30}),
            ]
        )
        assert list(found.values) == [51.0, 1.0, 31.0]
