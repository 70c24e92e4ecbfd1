import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.scraper import ScrapePacing
from advisor.sidecar.settings import PacingRules

RULES = PacingRules(cpu_share=0.02)


class TestRules:
    def test_cpu_estimate_is_at_most_the_response_time(self) -> None:
        assert PacingRules(cpu_limit_cores=8.0).cpu_seconds(0.05) == 0.05

    def test_cpu_estimate_is_at_most_the_quota(self) -> None:
        """Under a limit of 0.1 cores, a second holds at most twelve slices of 10 ms."""
        assert RULES.cpu_seconds(1.0) == pytest.approx(0.12)

    @given(stated=st.floats(0.01, 4.0), more=st.floats(1.0, 100.0), took=st.floats(0.0, 1.0))
    def test_understated_limit_still_keeps_the_cpu_share(self, stated: float, more: float, took: float) -> None:
        received = PacingRules(cpu_limit_cores=stated, longest_seconds=1e9)
        true = PacingRules(cpu_limit_cores=stated * more)
        interval = ScrapePacing(received).record_cost(took)
        assert true.cpu_seconds(took) <= true.cpu_share * true.cpu_limit_cores * interval * (1 + 1e-9)

    def test_default_interval_above_the_maximum_is_refused(self) -> None:
        with pytest.raises(ValueError, match="at most 60 s"):
            PacingRules(default_seconds=61.0)


class TestPacing:
    def test_cheap_scrapes_use_the_default_interval(self) -> None:
        pacing = ScrapePacing(RULES)
        assert [pacing.record_cost(0.005) for _ in range(100)] == [5.0] * 100
        assert pacing.interval_seconds == 5.0

    def test_costly_scrapes_lengthen_the_interval(self) -> None:
        """2 % of 0.1 cores is 2 ms a second, so 20 ms allow one scrape in ten seconds."""
        pacing = ScrapePacing(RULES)
        assert [pacing.record_cost(0.02) for _ in range(5)] == [pytest.approx(10.0)] * 5

    def test_interval_is_capped_and_recovers_immediately(self) -> None:
        pacing = ScrapePacing(RULES)
        assert [pacing.record_cost(10.0) for _ in range(3)] == [60.0] * 3
        assert pacing.record_cost(0.001) == 5.0

    def test_one_slow_answer_after_cheap_ones_changes_nothing(self) -> None:
        pacing = ScrapePacing(RULES)
        for _ in range(20):
            pacing.record_cost(0.002)
        assert pacing.record_cost(0.08) == 5.0

    def test_saved_credit_is_bounded(self) -> None:
        pacing = ScrapePacing(RULES)
        for _ in range(20_000):
            pacing.record_cost(0.001)
        assert max(pacing.record_cost(0.05) for _ in range(10)) == pytest.approx(12.5)

    @given(st.lists(st.floats(0.0, 30.0), max_size=50), st.floats(0.01, 16.0), st.floats(0.1, 60.0))
    def test_cpu_share_holds_for_any_costs(self, times: list[float], limit: float, default: float) -> None:
        rules = PacingRules(cpu_limit_cores=limit, default_seconds=default)
        pacing = ScrapePacing(rules)
        intervals = [pacing.record_cost(time) for time in times]
        assert all(default <= interval <= 60.0 for interval in intervals)
        if all(interval < 60.0 for interval in intervals):
            used = sum(map(rules.cpu_seconds, times))
            assert used <= rules.cpu_share * limit * sum(intervals) * (1 + 1e-9) + 1e-9


def scrape(pacing, seconds, size_bytes):
    pacing.measure(seconds, size_bytes)
    return pacing.record_cost(seconds)


def test_burst_on_throttled_operator_keeps_default_interval():
    pacing = ScrapePacing(PacingRules())
    # On a real node an idle operator with 100m responds in about 24 ms, and a busy one in up to 2 s.
    idle = [scrape(pacing, 0.024, 60_000) for _ in range(3)]
    burst = [scrape(pacing, 2.0, 75_000) for _ in range(60)]
    assert set(idle + burst) == {5.0}


def test_growing_response_lengthens_interval():
    pacing = ScrapePacing(PacingRules(cpu_limit_cores=1.0))
    assert scrape(pacing, 0.02, 50_000) == 5.0
    intervals = [scrape(pacing, 3.0, 5_000_000) for _ in range(3)]
    assert intervals[-1] == pytest.approx(20.0)


def test_timeout_costs_as_much_as_last_response():
    pacing = ScrapePacing(PacingRules())
    scrape(pacing, 0.024, 60_000)
    assert pacing.record_cost(10.0) == 10.0
