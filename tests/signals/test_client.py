from collections.abc import Mapping
from typing import Final

import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.samples.instances import Instances
from tests.messages import Mentions
from tests.signals.builders import ORIGIN, every, histogram, reasons, requests, store, values

WINDOW: Final = Window(0, 20)
DURATION: Final = "rest_client_request_duration_seconds"
LIMITER: Final = "rest_client_rate_limiter_duration_seconds"


def client(*found: Series) -> ClientSeries:
    samples = store(*found)
    return ClientSeries(samples, Instances(samples))


def duration(verb: str, total: Mapping[float, float], count: Mapping[float, float]) -> list[Series]:
    """Request durations of one verb; as exported, they include the limiter wait."""
    return histogram(DURATION, {"verb": verb}, total=total, count=count)


def limiter(
    verb: str, total: Mapping[float, float], count: Mapping[float, float], quick: Mapping[float, float]
) -> list[Series]:
    """Limiter waits of one verb; ``quick`` counts those of at most 5 ms."""
    return histogram(LIMITER, {"verb": verb}, total=total, count=count, bounds={"0.005": quick, "+Inf": count})


def example() -> list[Series]:
    """A client whose figures are easy to check by hand."""
    return [
        requests("200", "GET", every(10, 100, 110, 120)),
        requests("200", "PUT", every(10, 10, 13, 16)),
        requests("409", "PUT", every(10, 1, 2, 3)),
        requests("200", "PATCH", every(10, 0, 1, 2)),
        requests("201", "POST", every(10, 5, 25, 30)),
        requests("409", "POST", every(10, 7, 12, 17)),
        requests("403", "POST", every(10, 0, 0, 2)),
        requests("429", "POST", every(10, 0, 0, 3)),
        requests("503", "GET", every(10, 0, 0, 5)),
        *duration("PUT", every(10, 1, 2, 5), every(10, 11, 15, 19)),
        *duration("POST", every(10, 3, 9, 21), every(10, 12, 32, 52)),
        *duration("GET", every(10, 2, 3, 4), every(10, 100, 106, 112)),
        *limiter("PUT", every(10, 0, 0, 1), every(10, 11, 15, 19), every(10, 11, 15, 17)),
        *limiter("POST", every(10, 1, 4, 11), every(10, 12, 32, 52), every(10, 10, 20, 34)),
        *limiter("GET", every(10, 0, 0, 0), every(10, 100, 106, 112), every(10, 100, 106, 112)),
    ]


class TestEverySignal:
    def test_client_signals_equal_hand_computed_values(self) -> None:
        found = client(*example()).signals(WINDOW, limiter_off=False)
        assert values(found) == {
            "requests_per_second": 3.75,  # 75 in 20 s
            "requests_per_second_by_code.200": 1.4,
            "requests_per_second_by_code.201": 1.25,
            "requests_per_second_by_code.403": 0.1,
            "requests_per_second_by_code.409": 0.6,
            "requests_per_second_by_code.429": 0.15,
            "requests_per_second_by_code.503": 0.25,
            "write_requests_per_second": 2.5,
            "post_requests_per_second": 2.0,
            "peak_post_per_second": 2.5,
            "request_seconds_mean": 24.0 / 60.0,
            "limiter_wait_seconds_mean": 11.0 / 60.0,
            "limiter_wait_seconds": 11.0,
            "api_seconds_mean": 13.0 / 60.0,
            "write_api_seconds_mean": 11.0 / 48.0,
            "inferred_write_seconds_mean": None,
            "api_seconds": 13.0,
            "limited_share": 1.0 - 42.0 / 60.0,
            "in_flight": 1.2,
            "conflict_ratio": 0.2,
            "conflicts_per_second": 0.1,
            "too_many_requests_ratio": 0.04,
            "server_error_ratio": 5.0 / 75.0,
            "refused_ratio": 0.04,
            "verbs.0.requests_per_second": 0.6,
            "verbs.0.request_seconds_mean": 2.0 / 12.0,
            "verbs.0.limiter_wait_seconds_mean": 0.0,
            "verbs.0.api_seconds_mean": 2.0 / 12.0,
            "verbs.1.requests_per_second": 2.0,
            "verbs.1.request_seconds_mean": 0.45,
            "verbs.1.limiter_wait_seconds_mean": 0.25,
            "verbs.1.api_seconds_mean": 0.2,
            "verbs.2.requests_per_second": 0.4,
            "verbs.2.request_seconds_mean": 0.5,
            "verbs.2.limiter_wait_seconds_mean": 0.125,
            "verbs.2.api_seconds_mean": 0.375,
        }
        assert [verb.verb for verb in found.verbs] == ["GET", "POST", "PUT"]

    def test_client_signals_carry_origin_and_quality(self) -> None:
        found = client(*example()).signals(WINDOW, limiter_off=False)
        assert found.api_seconds == Signal(
            unit=Unit.SECONDS,
            value=13.0,
            window=WINDOW,
            origin=f"(delta {DURATION}_sum - delta {LIMITER}_sum) [{ORIGIN}]",
        )
        assert found.in_flight == Signal(
            unit=Unit.COUNT,
            value=1.2,
            quality=Quality.ESTIMATED,
            window=WINDOW,
            origin=f"rate of {DURATION}_sum (Little's law) [{ORIGIN}]",
        )


class TestConflicts:
    def test_409_on_post_is_not_a_conflict(self) -> None:
        """It means that the object already exists."""
        found = client(
            requests("409", "POST", every(20, 0, 500)),
            requests("201", "POST", every(20, 0, 500)),
            requests("409", "PATCH", every(20, 0, 1)),
            requests("200", "PUT", every(20, 0, 3)),
        ).signals(WINDOW, limiter_off=False)
        assert (found.conflict_ratio.value, found.conflicts_per_second.value) == (0.25, 0.05)

    def test_conflict_ratio_is_unknown_without_updates(self) -> None:
        found = client(requests("409", "POST", every(20, 0, 5))).signals(WINDOW, limiter_off=False)
        assert (found.conflict_ratio.missing, found.conflicts_per_second.value) == (
            Mentions("nothing was counted"),
            0.0,
        )


class TestLimiterOff:
    def test_disabled_limiter_has_zero_wait(self) -> None:
        found = client(*duration("PUT", every(20, 0, 6), every(20, 0, 3))).signals(WINDOW, limiter_off=True)
        names = ("limiter_wait_seconds", "limiter_wait_seconds_mean", "limited_share", "api_seconds_mean")
        assert [getattr(found, name).value for name in (*names, "write_api_seconds_mean")] == [0.0, 0.0, 0.0, 2.0, 2.0]

    def test_mean_wait_is_unknown_without_request_durations(self) -> None:
        found = client(requests("200", "PUT", every(20, 0, 3))).signals(WINDOW, limiter_off=True)
        assert (found.limiter_wait_seconds.value, found.limiter_wait_seconds_mean.value) == (0.0, None)


class TestAbsent:
    def test_without_any_series_all_is_missing(self) -> None:
        found = client().signals(WINDOW, limiter_off=False)
        assert [name for name, value in values(found).items() if value is not None] == []
        absent = "is not exposed ... 1.7"
        why = reasons(found)
        assert {name for name, reason in why.items() if reason == Mentions(f"{DURATION} {absent}")} == {
            "request_seconds_mean",
            "api_seconds_mean",
            "write_api_seconds_mean",
            "api_seconds",
            "in_flight",
        }
        assert {name for name, reason in why.items() if reason == Mentions(f"{LIMITER} {absent}")} == {
            "limiter_wait_seconds_mean",
            "limiter_wait_seconds",
            "limited_share",
        }
        assert why["requests_per_second"] == Mentions("no sample in the window for ... rest_client_requests_total")

    def test_api_time_is_unknown_without_limiter_series(self) -> None:
        found = client(*duration("PUT", every(20, 0, 6), every(20, 0, 3))).signals(WINDOW, limiter_off=False)
        assert found.request_seconds_mean.value == 2.0
        names = ("api_seconds", "api_seconds_mean", "write_api_seconds_mean", "limiter_wait_seconds", "limited_share")
        absent = Mentions(f"{LIMITER} is not exposed ... 1.7")
        assert [getattr(found, name).missing for name in names] == [absent] * len(names)
        assert found.verbs[0].api_seconds_mean.value is None

    def test_a_verb_that_was_never_limited_did_not_wait(self) -> None:
        found = client(
            *duration("PUT", every(20, 0, 6), every(20, 0, 3)),
            *duration("POST", every(20, 0, 8), every(20, 0, 4)),
            *limiter("POST", every(20, 0, 4), every(20, 0, 4), every(20, 0, 0)),
        ).signals(WINDOW, limiter_off=False)
        assert {verb.verb: verb.api_seconds_mean.value for verb in found.verbs} == {"POST": 1.0, "PUT": 2.0}
        assert found.write_api_seconds_mean.value == 10.0 / 7.0

    def test_a_window_without_samples_is_not_a_window_without_requests(self) -> None:
        found = client(*example()).signals(Window(21, 29), limiter_off=False)
        assert [name for name, value in values(found).items() if value is not None] == []

    def test_unchanged_counters_give_zero_rates(self) -> None:
        found = client(requests("200", "PUT", every(10, 5, 5, 5))).signals(WINDOW, limiter_off=False)
        assert (found.requests_per_second.value, found.peak_post_per_second.value) == (0.0, 0.0)
        assert found.conflict_ratio.missing == Mentions("nothing was counted")

    def test_one_scrape_has_no_peak_rate(self) -> None:
        assert client(*example()).signals(Window(5, 15), limiter_off=False).peak_post_per_second.value is None

    def test_limited_share_is_unknown_without_limited_requests(self) -> None:
        idle = limiter("PUT", every(10, 3, 3, 3), every(10, 5, 5, 5), every(10, 5, 5, 5))
        found = client(*idle).signals(WINDOW, limiter_off=False)
        assert found.limited_share.missing == Mentions("no limited request")
        assert found.limiter_wait_seconds.value == 0.0

    def test_write_time_is_unknown_without_writes(self) -> None:
        found = client(
            *duration("GET", every(20, 0, 6), every(20, 0, 3)),
            *limiter("GET", every(20, 0, 0), every(20, 0, 3), every(20, 0, 3)),
        ).signals(WINDOW, limiter_off=False)
        assert (found.api_seconds_mean.value, found.write_api_seconds_mean.value) == (2.0, None)


@pytest.mark.parametrize(
    ("found", "exposes"),
    [([], (False, False)), (duration("GET", {0: 0}, {0: 0}), (True, False)), (example(), (True, True))],
)
def test_histograms_are_detected_by_their_series(found: list[Series], exposes: tuple[bool, bool]) -> None:
    client_series = client(*found)
    assert (client_series.exposes_durations, client_series.exposes_limiter) == exposes


def test_wait_longer_than_request_gives_zero_api_time() -> None:
    """Streams pass the limiter but are not in the request durations."""
    found = client(
        *duration("PUT", every(20, 0, 1), every(20, 0, 4)),
        *limiter("PUT", every(20, 0, 3), every(20, 0, 4), every(20, 0, 0)),
    ).signals(WINDOW, limiter_off=False)
    assert (found.api_seconds.value, found.verbs[0].api_seconds_mean.value) == (0.0, 0.0)
