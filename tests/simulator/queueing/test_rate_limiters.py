import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.queueing.rate_limiters import (
    ExponentialLimiter,
    MaxOfLimiter,
    OverallBucketLimiter,
    default_classic_limiter,
    default_priority_limiter,
)

SECOND = 1_000_000_000
MILLISECOND = 1_000_000


class TestExponential:
    def test_delay_doubles_from_5_ms_to_1000_s(self) -> None:
        limiter = ExponentialLimiter()
        delays = [limiter.when_ns(0, "k") for _ in range(20)]
        assert delays[:18] == [5 * MILLISECOND * 2**n for n in range(18)]
        assert delays[18:] == [1000 * SECOND, 1000 * SECOND]

    def test_first_18_delays_total_1311_s(self) -> None:
        limiter = ExponentialLimiter()
        assert sum(limiter.when_ns(0, "k") for _ in range(18)) == 1_310_715 * MILLISECOND

    def test_failures_never_expire(self) -> None:
        limiter = ExponentialLimiter()
        assert limiter.when_ns(0, "k") == 5 * MILLISECOND
        assert limiter.when_ns(365 * 86400 * SECOND, "k") == 10 * MILLISECOND

    def test_failures_are_counted_per_key(self) -> None:
        limiter = ExponentialLimiter()
        limiter.when_ns(0, "a")
        assert limiter.when_ns(0, "b") == 5 * MILLISECOND
        assert (limiter.num_requeues("a"), limiter.num_requeues("b"), limiter.num_requeues("c")) == (1, 1, 0)

    def test_forget_resets_delay_and_frees_key(self) -> None:
        limiter = ExponentialLimiter()
        for _ in range(5):
            limiter.when_ns(0, "k")
        assert (limiter.num_requeues("k"), len(limiter)) == (5, 1)
        limiter.forget("k")
        assert (limiter.num_requeues("k"), len(limiter)) == (0, 0)
        assert limiter.when_ns(0, "k") == 5 * MILLISECOND

    def test_forgetting_an_unknown_key_does_nothing(self) -> None:
        limiter = ExponentialLimiter()
        limiter.forget("k")
        assert len(limiter) == 0

    @pytest.mark.parametrize(
        ("base_ns", "max_ns", "delays"),
        [(1, 1, [1, 1]), (3, 10, [3, 6, 10, 10]), (8, 5, [5, 5]), (4, 16, [4, 8, 16, 16])],
    )
    def test_custom_delay_doubles_up_to_its_cap(self, base_ns: int, max_ns: int, delays: list[int]) -> None:
        limiter = ExponentialLimiter(base_ns, max_ns)
        assert [limiter.when_ns(0, "k") for _ in delays] == delays

    @pytest.mark.parametrize(("base_ns", "max_ns"), [(0, 1), (1, 0), (-5, 5)])
    def test_non_positive_delay_is_rejected(self, base_ns: int, max_ns: int) -> None:
        with pytest.raises(ValueError, match="must be above 0"):
            ExponentialLimiter(base_ns, max_ns)

    @given(st.lists(st.tuples(st.sampled_from("abc"), st.booleans()), max_size=80))
    def test_delay_follows_failures_since_last_forget(self, steps: list[tuple[str, bool]]) -> None:
        limiter = ExponentialLimiter()
        failures = dict.fromkeys("abc", 0)
        for key, fails in steps:
            if fails:
                assert limiter.when_ns(0, key) == min(5 * MILLISECOND * 2 ** failures[key], 1000 * SECOND)
                failures[key] += 1
            else:
                limiter.forget(key)
                failures[key] = 0
            assert limiter.num_requeues(key) == failures[key]


class TestOverall:
    def test_bucket_allows_10_per_second_after_burst_of_100(self) -> None:
        limiter = OverallBucketLimiter()
        delays = [limiter.when_ns(0, f"k{n}") for n in range(103)]
        assert delays == [0] * 100 + [100 * MILLISECOND, 200 * MILLISECOND, 300 * MILLISECOND]

    def test_last_of_ten_thousand_keys_waits_990_s(self) -> None:
        limiter = OverallBucketLimiter()
        assert [limiter.when_ns(0, f"k{n}") for n in range(10_000)][-1] == 990 * SECOND

    def test_delay_counts_from_now(self) -> None:
        limiter = OverallBucketLimiter(1.0, 1)
        limiter.when_ns(0, "a")
        assert limiter.when_ns(500 * MILLISECOND, "b") == 500 * MILLISECOND

    def test_bucket_neither_counts_nor_forgets_keys(self) -> None:
        limiter = OverallBucketLimiter(1.0, 1)
        limiter.when_ns(0, "k")
        limiter.forget("k")
        assert limiter.num_requeues("k") == 0
        assert limiter.when_ns(0, "k") == SECOND


class TestMaxOf:
    def test_longest_delay_wins(self) -> None:
        limiter = MaxOfLimiter(ExponentialLimiter(), OverallBucketLimiter(100.0, 1))
        assert [limiter.when_ns(0, "k") for _ in range(4)] == [
            5 * MILLISECOND,
            10 * MILLISECOND,
            20 * MILLISECOND,
            40 * MILLISECOND,
        ]
        assert limiter.when_ns(0, "other") == 40 * MILLISECOND

    def test_failure_and_forget_reach_every_limiter(self) -> None:
        short, long = ExponentialLimiter(1, 8), ExponentialLimiter(100, 800)
        limiter = MaxOfLimiter(long, short)
        assert limiter.when_ns(0, "k") == 100
        assert (short.num_requeues("k"), long.num_requeues("k"), limiter.num_requeues("k")) == (1, 1, 1)
        limiter.forget("k")
        assert (short.num_requeues("k"), long.num_requeues("k"), limiter.num_requeues("k")) == (0, 0, 0)

    def test_without_limiters_nothing_is_delayed(self) -> None:
        assert (MaxOfLimiter().when_ns(0, "k"), MaxOfLimiter().num_requeues("k")) == (0, 0)


class TestDefaults:
    def test_priority_queue_has_no_overall_bucket(self) -> None:
        limiter = default_priority_limiter()
        assert {limiter.when_ns(0, f"k{n}") for n in range(1000)} == {5 * MILLISECOND}

    def test_classic_queue_has_overall_bucket(self) -> None:
        limiter = default_classic_limiter()
        delays = [limiter.when_ns(0, f"k{n}") for n in range(1000)]
        assert delays[:101] == [5 * MILLISECOND] * 100 + [100 * MILLISECOND]
        assert delays[-1] == 90 * SECOND
        assert limiter.num_requeues("k999") == 1

    def test_each_classic_limiter_has_its_own_bucket(self) -> None:
        first, second = default_classic_limiter(), default_classic_limiter()
        for n in range(200):
            first.when_ns(0, f"k{n}")
        assert second.when_ns(0, "k0") == 5 * MILLISECOND
