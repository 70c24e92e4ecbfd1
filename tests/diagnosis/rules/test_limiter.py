"""The limits by which the operator's own rate limiter holds it back, from the most direct evidence to the least."""

from advisor.diagnosis.causes import limiter
from tests.diagnosis.builders import estimated
from tests.diagnosis.rules.tables import OTHER_OPERATOR, sparse_case, table

IDLE = {"busy_workers_mean": 0.1, "busy_worker_seconds": 10.0}
TEN_WORKERS = {"qps": 20.0, "busy_worker_seconds": 1000.0}
BACKLOG = {"qps": 20.0, "backlog_peak": 5.0}
BATCH = {"items_in_burst": 500.0, "api_calls_per_item": 4.0, "qps": 20.0, "burst": 200.0}
AT_QPS = BACKLOG | {"sustained_pods_per_second": 20.0}


def up_to(share):
    return estimated("client_limiter", 0.05, low=0.0, high=share)


@table(
    "figures, expected",
    {
        "at the limit": ({"limiter_share": 0.3}, True),
        "below the limit": ({"limiter_share": 0.29}, False),
        "switched off": ({"limiter_share": 0.9, "qps": -1.0}, False),
        "a tenth and often empty": ({"limiter_share": 0.1, "limited_share": 0.25}, True),
        "less than a tenth": ({"limiter_share": 0.09, "limited_share": 0.9}, False),
        "not often empty": ({"limiter_share": 0.2, "limited_share": 0.24}, False),
        "may reach the limit at qps": (AT_QPS | {"limiter_share": up_to(0.3)}, True),
        "may exceed the limit at qps": (AT_QPS | {"limiter_share": up_to(0.4)}, True),
        "cannot reach the limit at qps": (AT_QPS | {"limiter_share": up_to(0.29)}, False),
        "no share at qps": (AT_QPS | {"limiter_share": 0.0}, False),
        "may reach the limit without a backlog": ({"limiter_share": up_to(0.9)}, False),
        "negligible wait": (
            {"limiter_share": 0.9, "limiter_wait_seconds_mean": 0.00049, "limited_share": 0.019},
            False,
        ),
        "half a millisecond": ({"limiter_share": 0.9, "limiter_wait_seconds_mean": 0.0005}, True),
        "wait of zero": ({"limiter_share": 0.9, "limiter_wait_seconds_mean": 0.0}, True),
        "short mean but some wait": (
            {"limiter_share": 0.9, "limiter_wait_seconds_mean": 0.0001, "limited_share": 0.02},
            True,
        ),
        "short mean but a long tail": (
            {"limiter_share": 0.9, "limiter_wait_seconds_mean": 0.0001, "limiter_wait_seconds_p99": 5.0},
            True,
        ),
    },
)
def test_measured_share_binds_from_three_tenths_or_from_less_with_other_signs(figures, expected):
    assert limiter.is_limiter_bound(sparse_case(**figures)) is expected


@table(
    "figures, expected",
    {
        "nothing known": ({}, None),
        "mean of a second": ({"limiter_wait_seconds_mean": 1.0}, True),
        "shorter mean": ({"limiter_wait_seconds_mean": 0.9}, None),
        "idle": (IDLE | {"limiter_wait_seconds_mean": 2.0, "qps": 20.0}, None),
        "long tail": ({"limiter_wait_seconds_p99": 5.0}, True),
        "shorter tail": ({"limiter_wait_seconds_p99": 4.9}, None),
        "long line": ({"throttle_wait_seconds_peak": 5.0}, True),
        "shorter line": ({"throttle_wait_seconds_peak": 4.9}, None),
        "long line beside known waits": ({"throttle_wait_seconds_peak": 5.0, "queue_wait_seconds_mean": 0.1}, None),
        "many lines": ({"throttle_lines": 1.0}, True),
        "few requests wait": ({"limited_share": 0.049}, False),
        "some requests wait": ({"limited_share": 0.05}, None),
        "few workers wait": (TEN_WORKERS | {"limiter_wait_seconds_mean": 0.0099}, False),
        "some workers wait": (TEN_WORKERS | {"limiter_wait_seconds_mean": 0.01}, None),
        "almost enough workers wait": (TEN_WORKERS | {"limiter_wait_seconds_mean": 0.149}, None),
        "enough workers wait": (TEN_WORKERS | {"limiter_wait_seconds_mean": 0.15}, True),
        "more workers wait": (TEN_WORKERS | {"limiter_wait_seconds_mean": 0.2}, True),
        "unknown busy workers": ({"qps": 20.0, "limiter_wait_seconds_mean": 0.2}, None),
    },
)
def test_waits_bind_if_they_are_long_or_hold_three_tenths_of_the_workers(figures, expected):
    assert limiter.is_limiter_bound(sparse_case(**figures)) is expected


@table(
    "figures, expected",
    {
        "batch": (BATCH, True),
        "pods at the lower limit": (BACKLOG | {"sustained_pods_per_second": 17.0}, True),
        "pods at the upper limit": (BACKLOG | {"sustained_pods_per_second": 23.0}, True),
        "fewer pods": (BACKLOG | {"sustained_pods_per_second": 16.9}, False),
        "more pods": (BACKLOG | {"sustained_pods_per_second": 23.1}, None),
        "pods at a qps of one": (BACKLOG | {"qps": 1.0, "sustained_pods_per_second": 1.0}, True),
        "no backlog": ({"qps": 20.0, "sustained_pods_per_second": 17.0}, None),
        "no pods at a qps of zero": (BACKLOG | {"qps": 0.0, "sustained_pods_per_second": 0.0}, False),
        "below the default qps": ({"backlog_peak": 5.0, "post_requests_per_second": 4.2}, False),
        "near the default qps": ({"backlog_peak": 5.0, "post_requests_per_second": 4.3}, None),
        "slow untimed writes": (BACKLOG | {"inferred_write_seconds_mean": 0.5}, True),
        "slow untimed writes below qps": (
            BACKLOG | {"inferred_write_seconds_mean": 0.5, "post_requests_per_second": 5.0},
            False,
        ),
        "several buckets": (BACKLOG | {"requests_per_second": 20.0}, None),
        "few requests": (BACKLOG | {"requests_per_second": 10.0}, False),
        "one bucket": (BACKLOG | {"requests_per_second": 20.0, "profile": OTHER_OPERATOR}, True),
        "one bucket at the limit": (BACKLOG | {"requests_per_second": 23.0, "profile": OTHER_OPERATOR}, True),
        "one bucket above qps": (BACKLOG | {"requests_per_second": 30.0, "profile": OTHER_OPERATOR}, None),
        "few reconciles of jobs": ({"qps": 20.0, "name": "rayjob", "reconciles_per_second": 0.1}, False),
        "many reconciles of jobs": ({"qps": 20.0, "name": "rayjob", "reconciles_per_second": 17.0}, None),
        "few reconciles that create pods": ({"qps": 20.0, "reconciles_per_second": 0.1}, None),
    },
)
def test_rate_binds_within_15_percent_of_qps(figures, expected):
    assert limiter.is_limiter_bound(sparse_case(**figures)) is expected


@table(
    "lines, seconds, expected",
    {
        "enough": (6.0, 600.0, True),
        "too few": (5.0, 600.0, False),
        "short episode": (1.0, 10.0, True),
        "less than a line": (0.5, 10.0, False),
    },
)
def test_log_shows_throttling_from_one_line_in_100_seconds(lines, seconds, expected):
    assert limiter.throttled_in_log(sparse_case(throttle_lines=lines, seconds=seconds)) is expected


@table(
    "figures, seconds",
    {
        "example": ({}, 90.0),
        "unknown burst": ({"burst": None}, 100.0),
        "three fifths": ({"drain_seconds": 150.0}, 90.0),
        "less than three fifths": ({"drain_seconds": 151.0}, None),
        "a minute": ({"burst": 800.0}, 60.0),
        "less than a minute": ({"burst": 801.0}, None),
        "requests below qps": ({"post_requests_per_second": 10.0}, None),
        "five seconds": ({"burst": 1900.0, "drain_seconds": 5.0}, 5.0),
        "less than five seconds": ({"burst": 1901.0, "drain_seconds": 5.0}, None),
        "all within the burst": ({"burst": 3000.0, "qps": 0.1, "drain_seconds": 5.0}, None),
        "qps below one": ({"qps": 0.5}, 3600.0),
        "negative qps": ({"qps": -1.0}, None),
        "unknown qps": ({"qps": None}, None),
        "unknown items": ({"items_in_burst": None}, None),
        "unknown requests": ({"api_calls_per_item": None}, None),
    },
)
def test_qps_explains_a_batch_from_a_minute_or_three_fifths_of_its_time(figures, seconds):
    assert limiter.batch_seconds_at_qps(sparse_case(**(BATCH | figures))) == seconds
