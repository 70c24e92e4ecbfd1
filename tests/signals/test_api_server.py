"""Signals from the API server's own metrics."""

from array import array

import pytest

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Window
from advisor.signals.metrics.api_server import ApiServerSeries

WINDOW = Window(0.0, 100.0)


def series(name: str, samples: dict[float, float], **labels: str) -> Series:
    return Series(name, labels, array("d", samples), array("d", samples.values()))


def durations(verb: str, total: float, count: float, instance: str = "a") -> list[Series]:
    """Sum and count of one verb over the window."""
    return [
        series(
            f"apiserver_request_duration_seconds_{part}", {0.0: 10.0, 100.0: 10.0 + value}, verb=verb, instance=instance
        )
        for part, value in (("sum", total), ("count", count))
    ]


def test_write_mean_covers_all_servers_and_excludes_reads() -> None:
    store = SeriesStore(
        [*durations("POST", 30.0, 100.0), *durations("PUT", 10.0, 100.0, "b"), *durations("GET", 99.0, 1.0)]
    )
    signals = ApiServerSeries(store).signals(WINDOW)
    assert signals is not None
    assert signals.write_seconds_mean.value == pytest.approx(0.2)


def test_absent_429_series_is_zero_rejections() -> None:
    signals = ApiServerSeries(SeriesStore(durations("POST", 1.0, 10.0))).signals(WINDOW)
    assert signals is not None
    assert signals.rejected_per_second.value == 0.0


def test_429_responses_give_the_rejection_rate() -> None:
    refused = series("apiserver_request_total", {0.0: 0.0, 100.0: 50.0}, code="429", instance="a")
    signals = ApiServerSeries(SeriesStore([*durations("POST", 1.0, 10.0), refused])).signals(WINDOW)
    assert signals is not None
    assert signals.rejected_per_second.value == pytest.approx(0.5)


def test_no_api_server_series_give_no_signals() -> None:
    assert ApiServerSeries(SeriesStore()).signals(WINDOW) is None


def histogram(name, total, count, **labels):
    return [
        Series(f"{name}_{part}", labels, array("d", (0.0, 100.0)), array("d", (0.0, value)))
        for part, value in (("sum", total), ("count", count))
    ]


def test_webhook_with_most_time_is_named():
    def webhook(label, total, count):
        name = "apiserver_admission_webhook_admission_duration_seconds"
        return [Series(part.name, {"name": label}, part.times, part.values) for part in histogram(name, total, count)]

    store = SeriesStore([*durations("POST", 30.0, 100.0), *webhook("rare", 2.0, 1.0), *webhook("policy", 25.0, 100.0)])
    signals = ApiServerSeries(store).signals(WINDOW)
    assert (signals.slowest_webhook, signals.webhook_seconds_mean.value) == ("policy", 0.25)


def test_fairness_wait_is_that_of_service_accounts():
    name = "apiserver_flowcontrol_request_wait_duration_seconds"
    waits = [
        *histogram(name, 9.0, 1.0, priority_level="system"),
        *histogram(name, 8.0, 100.0, priority_level="workload-low"),
    ]
    signals = ApiServerSeries(SeriesStore([*durations("POST", 1.0, 10.0), *waits])).signals(WINDOW)
    assert signals.fairness_wait_seconds_mean.value == pytest.approx(0.08)
    assert (signals.slowest_webhook, signals.webhook_seconds_mean.value) == ("", None)


@pytest.mark.parametrize(("update_seconds", "queueing_seconds"), [(0.2, 0.0), (0.5, 0.3)])
def test_updates_under_load_are_compared_with_leases_without_load(update_seconds, queueing_seconds):
    def puts(resource, seconds, counts):
        name, times = "apiserver_request_duration_seconds", (0.0, 30.0, 60.0, 100.0)
        return [
            series(
                f"{name}_{part}",
                {time: factor * count for time, count in zip(times, counts, strict=True)},
                verb="PUT",
                resource=resource,
            )
            for part, factor in (("sum", seconds), ("count", 1.0))
        ]

    store = SeriesStore([*puts("leases", 0.2, (0, 30, 60, 100)), *puts("rayclusters", update_seconds, (0, 0, 0, 800))])
    signals = ApiServerSeries(store).signals(WINDOW)
    assert signals.queueing_seconds_mean.value == pytest.approx(queueing_seconds)
    assert signals.write_seconds_mean.value == pytest.approx(update_seconds)
    assert signals.writes_in_flight.value == pytest.approx(8.0 * update_seconds)
