from typing import Final

import pytest

from advisor.model.inputs.settings import Setting, SettingSource
from advisor.model.inputs.source_data import Setup, Subject
from advisor.model.signal import Window
from advisor.signals.episodes import CutRules
from advisor.signals.samples.series_names import CORE_SERIES, SELECTION
from tests.signals.builders import (
    ORIGIN,
    cluster,
    controller,
    every,
    histogram,
    observations,
    pod,
    record,
    requests,
    series,
    signals_in,
    values,
)

WINDOW: Final = Window(0, 20)


class TestWhole:
    def test_whole_window_is_first_to_last_scrape(self) -> None:
        found = observations([*controller(adds=(1, 2, 3)), series("process_cpu_seconds_total", {}, {25: 1})])
        assert (found.whole(), list(found.scrapes)) == (Window(0, 25), [0.0, 10.0, 20.0, 25.0])

    @pytest.mark.parametrize("samples", [{}, {5: 1.0}])
    def test_whole_window_needs_two_scrapes(self, samples: dict[float, float]) -> None:
        found = observations([series("workqueue_adds_total", {"controller": "raycluster"}, samples)])
        assert (found.whole(), found.episodes(CutRules())) == (None, ())

    def test_container_series_alone_are_no_observation(self) -> None:
        found = observations(
            [
                series("container_cpu_cfs_periods_total", {"container": "kuberay-operator"}, every(10, 1, 2, 3)),
                series("kube_pod_container_resource_limits", {"resource": "cpu"}, every(10, 1, 1, 1)),
            ]
        )
        assert (found.whole(), list(found.scrapes), found.controllers) == (None, [], ())


class TestSettings:
    def test_concurrency_ignores_fixed_controllers(self) -> None:
        found = observations(
            [
                *controller("raycluster", workers=(4, 4, 4)),
                *controller("rayjob", workers=(4, 4, 2)),
                *controller("raycluster-mtls", workers=(1, 1, 1)),
                *controller("rayservice", adds=(1, 1, 1)),
            ]
        ).settings(WINDOW)
        assert found.concurrency == Setting(2.0, SettingSource.METRIC, "controller_runtime_max_concurrent_reconciles")

    def test_limits_come_from_samples_and_qps_from_arguments(self) -> None:
        found = observations(
            [series("kube_pod_container_resource_limits", {"resource": "memory"}, every(10, 512, 512))],
            setup=Setup(version="1.7.0", args=("--qps=50",)),
        ).settings(WINDOW)
        assert (found.memory_limit_bytes.value, found.qps.value, found.burst.value) == (512.0, 50.0, 200.0)
        assert (found.cpu_limit_cores.value, found.concurrency.known) == (0, False)

    def test_settings_are_those_of_the_window(self) -> None:
        found = observations(controller(workers=(1, 1, 4)))
        assert [found.settings(window).concurrency.value for window in (Window(0, 15), WINDOW, Window(30, 40))] == [
            1.0,
            4.0,
            None,
        ]


class TestSignals:
    def test_signals_join_metrics_and_log_of_one_window(self) -> None:
        found = observations(
            controller(workers=(1, 1, 1), work=(0, 4, 10)),
            log=[record(1), record(4), record(5, name="b", reconcile_id="2"), record(6, name="b", reconcile_id="2")],
            changes=[cluster(2, "ADDED")],
        ).signals(WINDOW)
        assert found.window == WINDOW
        raycluster = found.controller("raycluster")
        assert raycluster is not None
        assert (raycluster.hottest_key_share.value, raycluster.distinct_keys.value) == (0.75, 2.0)
        assert found.controller("rayjob") is None
        assert [(key.name, key.busy_share) for key in found.keys] == [("a", 0.75), ("b", 0.25)]
        assert [(namespace.namespace, namespace.reconciles) for namespace in found.namespaces] == [("team", 2)]
        assert found.demand.clusters_created.value == 1.0
        assert found.budget.busy_worker_seconds.value == 10.0

    def test_single_line_reconciles_give_no_hottest_share(self) -> None:
        found = observations(controller(workers=(1, 1, 1)), log=[record(1), record(2, name="b")]).signals(WINDOW)
        assert (found.controllers[0].hottest_key_share.value, found.controllers[0].distinct_keys.value) == (None, 2.0)

    def test_hottest_share_is_per_controller(self) -> None:
        log = [record(1), record(4), record(5, controller="rayjob"), record(15, controller="rayjob")]
        found = observations(controller(workers=(1, 1, 1)), log=log).signals(WINDOW)
        assert found.controllers[0].hottest_key_share.value == 1.0

    def test_at_most_twenty_keys_are_shown(self) -> None:
        log = [record(float(time), name=f"k{number}") for number in range(30) for time in (number, number + 1)]
        assert len(observations(log=log).signals(Window(0, 40)).keys) == 20

    @pytest.mark.parametrize(
        ("columns", "queue"),
        [
            ({"depth": (0, 0, 0)}, "priority"),
            ({"initial": (0, 0, 0)}, "priority"),
            ({"classic": (0, 0, 0)}, "classic"),
            ({"workers": (1, 1, 1)}, "unknown"),
        ],
    )
    def test_the_queue_is_known_by_its_labels(self, columns: dict[str, tuple[int, ...]], queue: str) -> None:
        assert observations(controller(given=columns)).signals(WINDOW).queue == queue

    def test_absent_series_are_named(self) -> None:
        found = observations([*controller(workers=(1, 1, 1), adds=(1, 2, 3)), requests("200", "GET", every(10, 1, 2))])
        assert found.signals(WINDOW).absent_series == (
            "controller_runtime_active_workers",
            "controller_runtime_reconcile_total",
            "workqueue_depth",
            "workqueue_queue_duration_seconds_sum",
            "workqueue_work_duration_seconds_sum",
            "workqueue_unfinished_work_seconds",
        )

    def test_no_input_gives_only_zero_restarts(self) -> None:
        found = observations().signals(WINDOW)
        assert found.controllers == ()
        assert {name: value for name, value in values(found).items() if value is not None} == {"process.restarts": 0.0}
        assert found.absent_series == CORE_SERIES


class TestOrigins:
    def test_every_signal_has_origin_and_window(self) -> None:
        limiter, duration = "rest_client_rate_limiter_duration_seconds", "rest_client_request_duration_seconds"
        found = observations(
            [
                *controller(workers=(1, 1, 1), active=(1, 1, 1), depth=(1, 2, 3), adds=(1, 2, 3), work=(0, 4, 10)),
                requests("200", "PUT", every(10, 1, 2, 3)),
                *histogram(duration, {"verb": "PUT"}, total=every(10, 1, 2, 3), count=every(10, 1, 2, 3)),
                *histogram(limiter, {"verb": "PUT"}, total=every(10, 0, 0, 1), count=every(10, 1, 2, 3)),
                series("process_cpu_seconds_total", {}, every(10, 1, 2, 3)),
                series("leader_election_master_status", {}, every(10, 1, 1, 1)),
            ],
            log=[record(1), record(4, Subject.THROTTLED, delay_seconds=1.5)],
            changes=[cluster(2, "ADDED"), pod(3, "ADDED", "p")],
        ).signals(WINDOW)
        known = {name: signal for name, signal in signals_in(found).items() if signal.known}
        endings = {
            "controllers": f"[{ORIGIN}]",
            "client": f"[{ORIGIN}]",
            "process": f"[{ORIGIN}]",
            "demand": "[object timeline]",
            "log": "[operator log]",
            "budget": "busy worker seconds",
        }
        derived = {"client.inferred_write_seconds_mean", "budget.busy_worker_seconds"}
        assert len(known) > 60
        assert [
            name
            for name, signal in known.items()
            if name not in derived and not signal.origin.endswith(endings[name.partition(".")[0]])
        ] == []
        assert all(signal.origin for signal in known.values())
        assert {signal.window for signal in signals_in(found).values()} == {WINDOW}

    def test_file_name_changes_only_the_origin(self) -> None:
        one, other = (
            observations(controller(workers=(1, 1, 1), work=(0, 4, 10)), origin=name).signals(WINDOW)
            for name in ("a.om", "b.om")
        )
        assert values(one) == values(other)
        assert {name: signal.origin.replace("a.om", "b.om") for name, signal in signals_in(one).items()} == {
            name: signal.origin for name, signal in signals_in(other).items()
        }


def test_selection_has_core_series_and_sums_per_object_series() -> None:
    assert set(CORE_SERIES) <= SELECTION.names
    assert SELECTION.names.isdisjoint(SELECTION.aggregated)
    # The API server's `name` is that of a webhook.
    per_object = [labels for name, labels in SELECTION.aggregated.items() if not name.startswith("apiserver_")]
    assert {label for labels in per_object for label in labels}.isdisjoint({"name", "uid"})


class TestConfiguredConcurrency:
    @pytest.mark.parametrize(
        ("window", "configured"), [(Window(0, 10), None), (Window(0, 20), 8.0), (Window(10, 20), 8.0)]
    )
    def test_concurrency_argument_does_not_apply_before_a_change(
        self, window: Window, configured: float | None
    ) -> None:
        found = observations(controller(workers=(1, 1, 8)), setup=Setup(args=("--reconcile-concurrency=8",)))
        assert found.signals(window).controllers[0].configured_concurrency.value == configured

    def test_unapplied_concurrency_argument_holds_in_every_window(self) -> None:
        found = observations(controller(workers=(1, 1, 1)), setup=Setup(args=("--reconcile-concurrency=8",)))
        workers = [
            found.signals(window).controllers[0].configured_concurrency.value for window in (Window(0, 10), WINDOW)
        ]
        assert workers == [8.0, 8.0]
