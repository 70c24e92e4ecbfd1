import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.analysis.whatif.candidate_settings import (
    CandidateSettings,
    InvalidCandidateError,
    make_axes_around,
    make_run_id,
    parse_candidate,
)
from advisor.analysis.whatif.runner import RateLimiter
from advisor.simulator.parameters import OperatorSettings

NOW = OperatorSettings(concurrency=2, qps=100.0, burst=200, cpu_limit_cores=0.5)


def test_missing_or_empty_fields_keep_current_settings() -> None:
    candidate = parse_candidate({"concurrency": " 8 ", "qps": "", "other": "x"}, NOW)
    assert candidate == CandidateSettings(concurrency=8, qps=100.0, burst=200, cpu_limit_cores=0.5)
    assert parse_candidate({}, NOW) == CandidateSettings.from_settings(NOW)


def test_off_disables_limiter_and_cpu_limit() -> None:
    candidate = parse_candidate({"qps": "OFF", "burst": "7", "cpu": "off"}, NOW)
    assert candidate == CandidateSettings(concurrency=2, qps=-1.0, burst=200, cpu_limit_cores=None)
    assert parse_candidate({"qps": "-1", "cpu": "off"}, NOW) == candidate


@pytest.mark.parametrize(
    ("field", "text"),
    [
        *[("concurrency", text) for text in ("0", "1001", "x", "1.5", "-3", "²", "9" * 5000)],
        *[("qps", text) for text in ("0", "1e6", "nan", "inf", "-inf", "many")],
        *[("burst", text) for text in ("0", "1000001", "2.5")],
        *[("cpu", text) for text in ("0", "1e9", "nan", "<b>")],
    ],
)
def test_invalid_value_is_rejected_with_allowed_range(field: str, text: str) -> None:
    with pytest.raises(InvalidCandidateError) as caught:
        parse_candidate({field: text}, NOW)
    assert list(caught.value.problems) == [field]
    assert any(word in caught.value.problems[field] for word in ("from 1 to", "from 0.1 to", "from 0.01 to"))


@given(
    st.integers(1, 1000),
    st.floats(0.1, 100_000.0) | st.just(-1.0),
    st.integers(1, 1_000_000),
    st.none() | st.floats(0.01, 1024.0),
)
def test_settings_round_trip_through_url_texts(workers: int, qps: float, burst: int, limit: float | None) -> None:
    texts = CandidateSettings(concurrency=workers, qps=qps, burst=burst, cpu_limit_cores=limit).texts()
    candidate = parse_candidate(texts, NOW)
    assert parse_candidate(candidate.texts(), NOW) == candidate
    assert make_run_id("x", 1.0, candidate) == make_run_id("x", 1.0, parse_candidate(candidate.texts(), NOW))


def test_run_id_depends_on_operator_load_and_settings() -> None:
    candidate = CandidateSettings.from_settings(NOW)
    names = {make_run_id("a", 1.0, candidate), make_run_id("b", 1.0, candidate), make_run_id("a", 2.0, candidate)}
    names.add(make_run_id("a", 1.0, parse_candidate({"burst": "1"}, NOW)))
    assert len(names) == 4


def test_grid_surrounds_current_candidate_and_advised_values() -> None:
    candidate = parse_candidate({"concurrency": "8", "cpu": "2"}, NOW)
    axes = make_axes_around(NOW, candidate, (4.0, 50.0), workers=5, qps_values=3)
    assert axes.concurrency == (1, 2, 4, 8, 16)
    assert axes.qps == (50.0, 100.0, 200.0)
    assert axes.cpu_limit_cores == (2.0,)
    axes.settings(NOW)


def test_grid_keeps_qps_below_one() -> None:
    slow = OperatorSettings(concurrency=1, qps=0.1)
    axes = make_axes_around(slow, parse_candidate({"qps": "0.5"}, slow), (None, None), workers=1, qps_values=5)
    assert axes.qps == (0.1, 0.2, 0.25, 0.5, 1.0)


def test_grid_adds_usual_rates_to_unlimited_qps() -> None:
    unlimited = OperatorSettings(concurrency=1, qps=-1.0)
    axes = make_axes_around(
        unlimited, CandidateSettings.from_settings(unlimited), (None, None), workers=1, qps_values=2
    )
    assert axes.concurrency == (1,)
    assert axes.qps == (50.0, 100.0, 200.0, -1.0)


def test_rate_limiter_returns_wait_per_client() -> None:
    readers = RateLimiter(2)
    assert [readers.wait_seconds("a", 10.0), readers.wait_seconds("a", 10.0)] == [0.0, 0.0]
    assert readers.wait_seconds("a", 10.0) == pytest.approx(30.0)
    assert readers.wait_seconds("b", 10.0) == 0.0
    assert readers.wait_seconds("a", 39.0) == pytest.approx(1.0)
    assert readers.wait_seconds("a", 40.0) == 0.0


def test_rate_limiter_forgets_least_recent_clients() -> None:
    readers = RateLimiter(1)
    assert readers.wait_seconds("first", 0.0) == 0.0
    for index in range(1000):
        assert readers.wait_seconds(f"r{index}", 0.0) == 0.0
    assert readers.wait_seconds("r999", 0.0) > 0.0
    assert readers.wait_seconds("first", 0.0) == 0.0
