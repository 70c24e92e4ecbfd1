from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.metrics.pacing import PacingRules, ScrapeAttempt, ScrapePacer
from advisor.sources.metrics.scraping import ScrapePlan
from tests.sources.paced_scrapes import IDLE_SECONDS, SLOW_CPU_SECONDS, SLOW_SECONDS, list_scrape_times, make_answer


class Reader:
    """Scrapes whenever its pacer allows; each method returns the interval until the next scrape."""

    def __init__(self, **rules):
        self.pacer = ScrapePacer(PacingRules(**rules))
        self.now = 0.0

    def get_answer(self, seconds, **page):
        return self._charge(make_answer(self.now, seconds, **page))

    def fail(self, seconds):
        return self._charge(ScrapeAttempt(began=self.now, seconds=seconds))

    def _charge(self, attempt):
        self.pacer.charge(attempt)
        self.now += self.pacer.interval_seconds
        return self.pacer.interval_seconds


class TestRules:
    def test_cpu_estimate_is_at_most_the_response_time(self):
        assert PacingRules(cpu_limit_cores=8.0).cpu_seconds(0.05) == 0.05

    def test_cpu_estimate_is_at_most_the_quota(self):
        """Under a limit of 0.1 cores, a second holds at most twelve slices of 10 ms."""
        assert PacingRules().cpu_seconds(1.0) == pytest.approx(0.12)

    @given(stated=st.floats(0.01, 4.0), more=st.floats(1.0, 100.0), took=st.floats(0.0, 1.0))
    def test_understated_limit_still_keeps_the_cpu_share(self, stated, more, took):
        reader = Reader(cpu_limit_cores=stated, longest_seconds=1e9)
        true = PacingRules(cpu_limit_cores=stated * more)
        interval = [reader.get_answer(took) for _ in range(200)][-1]
        assert true.cpu_seconds(took) <= true.cpu_share * true.cpu_limit_cores * interval * 1.01

    def test_default_interval_above_the_maximum_is_refused(self):
        with pytest.raises(ValueError, match="at most 60 s"):
            PacingRules(default_seconds=61.0)


class TestCost:
    @pytest.mark.parametrize("seconds", [0.005, IDLE_SECONDS, 0.09])
    def test_cheap_scrapes_keep_the_default_interval(self, seconds):
        reader = Reader(default_seconds=2.0)
        assert {reader.get_answer(seconds) for _ in range(100)} == {2.0}
        assert not reader.pacer.is_over_budget

    def test_costly_scrapes_lengthen_the_interval(self):
        reader = Reader(default_seconds=2.0)
        assert [reader.get_answer(SLOW_SECONDS) for _ in range(4)] == [3.0, 8.0, 8.0, 8.0]
        assert reader.pacer.is_over_budget

    def test_one_lucky_answer_does_not_set_the_price_of_the_usual_ones(self):
        """On a real node, the same page took between 0.28 and 1.2 s."""
        reader = Reader(default_seconds=2.0)
        used_cores = 0.03
        durations = [0.28, *5 * [SLOW_SECONDS]]
        intervals = [reader.get_answer(took, process_cpu_seconds=5.0 + used_cores * reader.now) for took in durations]
        assert intervals[-1] == pytest.approx(8.0)

    def test_default_interval_is_a_minimum(self):
        reader = Reader(default_seconds=30.0)
        assert {reader.get_answer(SLOW_SECONDS) for _ in range(4)} == {30.0}

    def test_burst_on_throttled_operator_keeps_the_default_interval(self):
        reader = Reader()
        idle = [reader.get_answer(IDLE_SECONDS) for _ in range(3)]
        burst = [reader.get_answer(2.0, size_bytes=75_000) for _ in range(60)]
        assert set(idle + burst) == {5.0}

    def test_growing_page_lengthens_the_interval(self):
        reader = Reader(cpu_limit_cores=1.0)
        assert reader.get_answer(0.02, size_bytes=50_000) == 5.0
        intervals = [reader.get_answer(3.0, size_bytes=5_000_000) for _ in range(3)]
        assert intervals[-1] == pytest.approx(20.0, rel=0.05)

    def test_cheap_answer_of_long_ago_no_longer_counts(self):
        reader = Reader()
        reader.get_answer(0.002)
        while reader.now < 2 * 3600.0:
            interval = reader.get_answer(SLOW_SECONDS)
        assert interval == pytest.approx(8.0)

    def test_slow_network_to_an_idle_operator_keeps_the_default_interval(self):
        reader = Reader(default_seconds=2.0)
        intervals = [reader.get_answer(SLOW_SECONDS, process_cpu_seconds=5.0 + 0.01 * index) for index in range(20)]
        assert set(intervals[1:]) == {2.0}

    def test_cpu_counter_that_does_not_rise_proves_nothing(self):
        reader = Reader(default_seconds=2.0)
        intervals = [reader.get_answer(SLOW_SECONDS, process_cpu_seconds=total) for total in (5.0, 5.0, 0.3)]
        assert intervals[1:] == [8.0, 8.0]

    def test_savings_are_bounded(self):
        reader = Reader()
        for _ in range(2000):
            reader.get_answer(0.001, size_bytes=1000)
        intervals = [reader.get_answer(2.0, size_bytes=1_000_000) for _ in range(5)]
        assert intervals[-1] == pytest.approx(22.0)

    @given(st.lists(st.floats(0.0, 30.0), max_size=50), st.floats(0.01, 16.0), st.floats(0.1, 60.0))
    def test_cpu_share_holds_for_any_failures(self, times, limit, default):
        reader = Reader(cpu_limit_cores=limit, default_seconds=default)
        intervals = [reader.fail(seconds) for seconds in times]
        assert all(default <= interval <= 60.0 for interval in intervals)
        if all(interval < 60.0 for interval in intervals):
            used = sum(map(PacingRules(cpu_limit_cores=limit).cpu_seconds, times))
            first_savings_seconds = 5.0
            assert used <= 0.1 * limit * (sum(intervals) + first_savings_seconds + 0.001)


class TestFailures:
    def test_abandoned_scrape_is_charged_in_full_after_cheap_ones(self):
        reader = Reader()
        for _ in range(100):
            reader.get_answer(IDLE_SECONDS)
        assert reader.fail(1.85) == pytest.approx(20.0)

    def test_interval_is_capped_and_recovers_with_the_next_answer(self):
        reader = Reader()
        assert [reader.fail(10.0) for _ in range(3)] == [60.0] * 3
        assert reader.get_answer(IDLE_SECONDS) == 5.0

    def test_refusals_keep_the_default_interval(self):
        reader = Reader(default_seconds=2.0)
        assert {reader.fail(0.01) for _ in range(20)} == {2.0}


class TestObservation:
    @pytest.mark.parametrize("seconds", [30.0, 45.0, 75.0, 180.0])
    @pytest.mark.parametrize(
        "durations",
        [[0.55], [SLOW_SECONDS], [0.75], [2.1, SLOW_SECONDS], [1.35, 1.35, SLOW_SECONDS]],
        ids=["quickest", "usual", "slowest", "the first meets both probes", "two meet a probe"],
    )
    def test_slow_operator_gets_enough_scrapes_within_fifteen_percent_of_its_limit(self, seconds, durations):
        times = list_scrape_times(ScrapePlan.from_options(seconds, None), durations)
        assert 4 <= len(times) <= 0.15 * 0.1 * seconds / SLOW_CPU_SECONDS

    @pytest.mark.parametrize("seconds", [30.0, 76.0, 180.0])
    def test_last_scrape_is_at_the_end(self, seconds):
        assert list_scrape_times(ScrapePlan.from_options(seconds, None), [SLOW_SECONDS])[-1] == seconds

    def test_cheap_operator_is_scraped_at_every_tick(self):
        times = list_scrape_times(ScrapePlan.from_options(180.0, None), [IDLE_SECONDS])
        assert {later - earlier for earlier, later in pairwise(times)} == {2.0}

    def test_short_observation_gets_its_second_scrape_at_the_end(self):
        assert list_scrape_times(ScrapePlan.from_options(4.0, None), [3.0]) == [0.0, 4.0]

    def test_only_a_second_answer_is_worth_a_scrape_beyond_the_budget(self):
        reader, plan = Reader(default_seconds=2.0), ScrapePlan.from_options(24.0, None)
        reader.get_answer(SLOW_SECONDS)
        reader.fail(SLOW_SECONDS)
        assert plan.find_next_tick(11, reader.pacer) is None
        reader.get_answer(SLOW_SECONDS)
        assert plan.find_next_tick(11, reader.pacer) is None

    @pytest.mark.parametrize("interval", [2.0, 120.0])
    def test_stated_interval_is_obeyed(self, interval):
        times = list_scrape_times(ScrapePlan.from_options(3 * interval, interval), [1.5])
        assert times == [0.0, interval, 2 * interval, 3 * interval]
