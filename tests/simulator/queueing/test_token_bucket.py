import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.queueing.rate_limiters import ClientBuckets, TokenBucket, client_bucket

SECOND = 1_000_000_000
MILLISECOND = 1_000_000


def make_empty_bucket(qps: float, burst: int, now_ns: int = 0) -> TokenBucket:
    """Build a bucket whose whole burst was spent at `now_ns`."""
    bucket = TokenBucket(qps, burst)
    for _ in range(burst):
        assert bucket.reserve(now_ns) == now_ns
    return bucket


class TestReserve:
    def test_new_bucket_is_full(self) -> None:
        bucket = TokenBucket(10.0, 3)
        assert [bucket.reserve(0) for _ in range(4)] == [0, 0, 0, 100 * MILLISECOND]

    def test_balance_goes_negative(self) -> None:
        bucket = make_empty_bucket(20.0, 1)
        assert [bucket.reserve(0) for _ in range(3)] == [50 * MILLISECOND, 100 * MILLISECOND, 150 * MILLISECOND]
        assert bucket.tokens(0) == -3.0

    def test_bucket_refills_continuously(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        assert bucket.tokens(50 * MILLISECOND) == 0.5
        assert bucket.reserve(50 * MILLISECOND) == 100 * MILLISECOND

    def test_bucket_holds_at_most_its_burst(self) -> None:
        bucket = make_empty_bucket(10.0, 2)
        assert bucket.tokens(3600 * SECOND) == 2.0
        assert [bucket.reserve(3600 * SECOND) - 3600 * SECOND for _ in range(3)] == [0, 0, 100 * MILLISECOND]

    def test_reading_tokens_does_not_change_them(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        assert [bucket.tokens(SECOND), bucket.tokens(0), bucket.tokens(SECOND)] == [1.0, 0.0, 1.0]

    def test_waits_are_truncated_to_nanoseconds_as_in_go(self) -> None:
        assert make_empty_bucket(3.0, 1).reserve(0) == 333_333_333

    def test_a_clock_that_steps_back_credits_nothing(self) -> None:
        bucket = make_empty_bucket(1.0, 1, now_ns=10 * SECOND)
        assert bucket.tokens(5 * SECOND) == 0.0
        assert bucket.reserve(5 * SECOND) == 6 * SECOND
        assert bucket.tokens(10 * SECOND) == 1.0

    def test_closed_loop_of_one_worker_waits_at_most_one_interval(self) -> None:
        bucket = make_empty_bucket(100.0, 200)
        now_ns = 0
        for _ in range(50):
            ready_ns = bucket.reserve(now_ns)
            assert ready_ns - now_ns <= 10 * MILLISECOND
            now_ns = ready_ns + 3 * MILLISECOND

    def test_wait_is_capped_at_go_max_duration(self) -> None:
        bucket = make_empty_bucket(1e-12, 1)
        assert bucket.reserve(0) == 2**63 - 1
        assert bucket.reserve_until(0, 2**63) == 2**63 - 1

    @pytest.mark.parametrize(("qps", "burst"), [(0.0, 1), (-1.0, 1), (math.inf, 1), (math.nan, 1), (1.0, 0), (1.0, -1)])
    def test_invalid_qps_or_burst_is_rejected(self, qps: float, burst: int) -> None:
        with pytest.raises(ValueError, match="must be"):
            TokenBucket(qps, burst)

    def test_qps_and_burst_are_readable(self) -> None:
        bucket = TokenBucket(7.5, 20)
        assert (bucket.qps, bucket.burst) == (7.5, 20)


class TestDeadline:
    def test_a_wait_past_the_deadline_is_refused_and_takes_no_token(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        assert bucket.reserve_until(0, 100 * MILLISECOND - 1) is None
        assert bucket.reserve(0) == 100 * MILLISECOND

    def test_a_wait_that_ends_at_the_deadline_is_granted(self) -> None:
        assert make_empty_bucket(10.0, 1).reserve_until(0, 100 * MILLISECOND) == 100 * MILLISECOND

    @pytest.mark.parametrize("deadline_ns", [SECOND, SECOND - 1])
    def test_reached_deadline_is_refused_even_with_full_bucket(self, deadline_ns: int) -> None:
        bucket = TokenBucket(10.0, 1)
        assert bucket.reserve_until(SECOND, deadline_ns) is None
        assert bucket.tokens(SECOND) == 1.0


class TestCancel:
    def test_cancelling_last_reservation_returns_its_token(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        ready_ns = bucket.reserve(0)
        bucket.cancel(ready_ns, 20 * MILLISECOND)
        assert bucket.tokens(20 * MILLISECOND) == pytest.approx(0.2)
        assert bucket.reserve(20 * MILLISECOND) == ready_ns

    def test_cancelling_earlier_reservation_returns_nothing(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        first_ns, second_ns = bucket.reserve(0), bucket.reserve(0)
        bucket.cancel(first_ns, 0)
        assert bucket.tokens(0) == -2.0
        assert bucket.reserve(0) == second_ns + 100 * MILLISECOND

    def test_cancelling_in_reverse_order_returns_all_tokens(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        for ready_ns in reversed([bucket.reserve(0) for _ in range(5)]):
            bucket.cancel(ready_ns, 0)
        assert bucket.tokens(0) == 0.0

    def test_cancelling_in_arrival_order_leaves_a_debt(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        for ready_ns in [bucket.reserve(0) for _ in range(100)]:
            bucket.cancel(ready_ns, 0)
        assert bucket.reserve(0) == 10 * SECOND

    def test_past_reservation_cannot_be_cancelled(self) -> None:
        bucket = make_empty_bucket(10.0, 1)
        bucket.cancel(bucket.reserve(0), 100 * MILLISECOND + 1)
        assert bucket.tokens(100 * MILLISECOND) == pytest.approx(0.0)

    def test_immediate_reservation_can_be_cancelled_at_the_same_time(self) -> None:
        bucket = TokenBucket(10.0, 5)
        bucket.cancel(bucket.reserve(0), 0)
        assert bucket.tokens(0) == 5.0

    def test_cancel_never_exceeds_burst(self) -> None:
        bucket = TokenBucket(1.0, 2)
        early_ns = bucket.reserve(5 * SECOND)
        bucket.reserve(0)
        bucket.cancel(early_ns, 0)
        assert bucket.tokens(0) == 2.0

    def test_cancel_after_clock_step_back_returns_extra_token_as_in_go(self) -> None:
        bucket = TokenBucket(1.0, 10)
        early_ns = bucket.reserve(2 * SECOND)
        for _ in range(5):
            bucket.reserve(SECOND)
        assert bucket.tokens(SECOND) == 4.0
        bucket.cancel(early_ns, SECOND)
        assert bucket.tokens(SECOND) == 6.0


class TestClient:
    @pytest.mark.parametrize(
        ("qps", "burst", "expected"), [(0.0, 0, (5.0, 10)), (0.0, 7, (5.0, 7)), (9.0, 0, (9.0, 10))]
    )
    def test_zero_selects_client_go_default(self, qps: float, burst: int, expected: tuple[float, int]) -> None:
        bucket = client_bucket(qps, burst)
        assert bucket is not None
        assert (bucket.qps, bucket.burst) == expected

    def test_negative_qps_disables_limiter(self) -> None:
        assert client_bucket(-1.0, 10) is None

    def test_qps_has_single_precision(self) -> None:
        bucket = client_bucket(0.1, 1)
        assert bucket is not None
        assert bucket.qps == 0.10000000149011612
        bucket.reserve(0)
        assert bucket.reserve(0) == 9_999_999_850

    def test_qps_too_small_for_single_precision_is_the_default(self) -> None:
        bucket = client_bucket(1e-60, 1)
        assert bucket is not None
        assert bucket.qps == 5.0

    @pytest.mark.parametrize(("qps", "burst"), [(1e39, 1), (math.inf, 1), (math.nan, 1), (1.0, -1)])
    def test_invalid_qps_or_burst_is_rejected(self, qps: float, burst: int) -> None:
        with pytest.raises(ValueError, match="must"):
            client_bucket(qps, burst)


class TestClientBuckets:
    def test_one_bucket_for_each_client_and_kind(self) -> None:
        buckets = ClientBuckets(100.0, 200)
        pods = buckets.bucket("typed", "Pod")
        assert pods is not None
        assert buckets.bucket("typed", "Pod") is pods
        assert buckets.bucket("typed", "RayCluster") is not pods
        assert buckets.bucket("unstructured", "Pod") is not pods
        assert (pods.qps, pods.burst) == (100.0, 200)

    def test_a_subresource_shares_its_kinds_bucket(self) -> None:
        buckets = ClientBuckets(100.0, 200)
        status = buckets.bucket("typed", "RayCluster/status")
        assert status is buckets.bucket("typed", "RayCluster")
        assert status is buckets.bucket("typed", "RayCluster/status")
        assert [identity for identity, _ in buckets.items()] == [("typed", "RayCluster")]

    def test_buckets_are_listed_in_order_of_first_use(self) -> None:
        buckets = ClientBuckets(0.0, 0)
        assert not list(buckets.items())
        pods, events = buckets.bucket("typed", "Pod"), buckets.bucket("events", "Event")
        assert list(buckets.items()) == [(("typed", "Pod"), pods), (("events", "Event"), events)]

    def test_without_limiter_there_are_no_buckets(self) -> None:
        buckets = ClientBuckets(-1.0, 0)
        assert buckets.bucket("typed", "Pod") is None
        assert not list(buckets.items())

    def test_invalid_burst_is_rejected_on_construction(self) -> None:
        with pytest.raises(ValueError, match="burst must be"):
            ClientBuckets(1.0, -1)


# QPS, burst, and steps played on golang.org/x/time/rate v0.14.0 (amd64): time, then either the ready time of a
# reservation or which one (by number) is cancelled, and the balance afterwards.
IN_GO = {
    "cancelled from the last": (
        (100.0, 1),
        [
            (11709183, "ready", 11709183, 0.0),
            (11709183, "ready", 21709183, -1.0),
            (11709183, "ready", 31709183, -2.0),
            (19083449, "cancel", 2, -0.26257339999999996),
            (19083449, "cancel", 1, 0.7374266),
        ],
    ),
    "cancelled at the moment of the one before": (
        (1000000.0, 1),
        [(0, "ready", 0, 0.0), (0, "ready", 1000, -1.0), (0, "cancel", 1, 0.0), (0, "cancel", 0, 1.0)],
    ),
    "cancelled before one that was cancelled": (
        (1000000.0, 1),
        [
            (0, "ready", 0, 0.0),
            (75, "ready", 1000, -0.925),
            (75, "ready", 2000, -1.925),
            (144, "ready", 3000, -2.856),
            (249, "ready", 3999, -3.751),
            (249, "cancel", 3, -3.75),
            (804, "cancel", 2, -3.1950000000000003),
        ],
    ),
    "clock steps back between": (
        (333.3299865722656, 6),
        [(2558640, "ready", 2558640, 5.0), (2239674, "ready", 2239674, 4.0), (2239674, "cancel", 0, 5.10632093249701)],
    ),
    "seconds and their fraction are rounded apart": (
        (0.10000000149011612, 1),
        [
            (0, "ready", 0, 0.0),
            (902329920, "ready", 9999999850, -0.9097670066554236),
            (2469990055, "ready", 19999999701, -1.753000990819428),
        ],
    ),
    "a past reservation is cancelled": (
        (0.10000000149011612, 1),
        [
            (0, "ready", 0, 0.0),
            (181878648, "cancel", 0, 0.018187865071020305),
            (1748368839, "ready", 9999999850, -0.8251631134947275),
        ],
    ),
    "the wait is cut": (
        (33.29999923706055, 1),
        [(0, "ready", 0, 0.0), (24394839, "ready", 30030030, -0.1876518799117851)],
    ),
}


class TestAsInGo:
    @pytest.mark.parametrize(("settings", "steps"), IN_GO.values(), ids=IN_GO.keys())
    def test_times_and_balances_match_go_exactly(
        self, settings: tuple[float, int], steps: list[tuple[int, str, int, float]]
    ) -> None:
        bucket = TokenBucket(*settings)
        reserved: list[int] = []
        for now_ns, what, value, balance in steps:
            if what == "ready":
                reserved.append(bucket.reserve(now_ns))
                assert reserved[-1] == value
            else:
                bucket.cancel(reserved[value], now_ns)
            assert bucket.tokens(now_ns) == balance


QPS = st.sampled_from([0.5, 1.0, 3.0, 5.0, 7.7, 20.0, 100.0, 333.0, 5000.0])
BURST = st.integers(1, 30)
STEPS = st.lists(st.integers(0, 2 * SECOND) | st.just(0) | st.integers(0, 1000), min_size=1, max_size=60)


class TestProperties:
    @given(QPS, BURST, STEPS)
    def test_throughput_never_exceeds_burst_plus_refill(self, qps: float, burst: int, steps: list[int]) -> None:
        bucket = TokenBucket(qps, burst)
        now_ns = 0
        passed = []
        for step in steps:
            now_ns += step
            passed.append(bucket.reserve(now_ns))
        for first in range(len(passed)):
            for last in range(first, len(passed)):
                # Ready times are truncated, each by less than a nanosecond.
                seconds = (passed[last] - passed[first] + 1) / SECOND
                assert last - first + 1 <= burst + qps * seconds + 1e-6

    @given(QPS, BURST, STEPS)
    def test_requests_are_served_in_order_and_never_early(self, qps: float, burst: int, steps: list[int]) -> None:
        bucket = TokenBucket(qps, burst)
        now_ns = previous_ns = 0
        for step in steps:
            now_ns += step
            ready_ns = bucket.reserve(now_ns)
            assert ready_ns >= max(now_ns, previous_ns)
            previous_ns = ready_ns

    @given(QPS, BURST, STEPS)
    def test_wait_ends_with_zero_balance(self, qps: float, burst: int, steps: list[int]) -> None:
        bucket = TokenBucket(qps, burst)
        now_ns = 0
        for step in steps:
            now_ns += step
            ready_ns = bucket.reserve(now_ns)
            if ready_ns > now_ns:
                assert bucket.tokens(ready_ns) == pytest.approx(0.0, abs=1e-6 + 2e-9 * qps)

    @given(QPS, BURST, STEPS, st.data())
    def test_cancelling_never_delays_later_requests(
        self, qps: float, burst: int, steps: list[int], data: st.DataObject
    ) -> None:
        with_cancels, without = TokenBucket(qps, burst), TokenBucket(qps, burst)
        now_ns = 0
        open_ns: list[int] = []
        for step in steps:
            now_ns += step
            open_ns.append(with_cancels.reserve(now_ns))
            without.reserve(now_ns)
            if data.draw(st.booleans()):
                with_cancels.cancel(open_ns.pop(data.draw(st.integers(0, len(open_ns) - 1))), now_ns)
            assert with_cancels.tokens(now_ns) <= burst
        assert now_ns <= with_cancels.reserve(now_ns) <= without.reserve(now_ns) + 2

    @given(QPS, BURST, STEPS, st.integers(0, SECOND))
    def test_refused_requests_do_not_affect_others(
        self, qps: float, burst: int, steps: list[int], patience_ns: int
    ) -> None:
        bucket, other = TokenBucket(qps, burst), TokenBucket(qps, burst)
        now_ns = 0
        for step in steps:
            now_ns += step
            ready_ns = bucket.reserve_until(now_ns, now_ns + patience_ns)
            if ready_ns is not None:
                assert ready_ns <= now_ns + patience_ns
                assert other.reserve(now_ns) == ready_ns
