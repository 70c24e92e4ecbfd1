"""The limits by which the workers count as waiting for services other than the API server."""

from advisor.diagnosis.causes import external_calls
from tests.diagnosis.builders import estimated
from tests.diagnosis.rules.tables import sparse_case, sparse_controller, table

FEW_WRITES = {"write_requests_per_second": 5.0}  # 500 writes, which explain 50 s of the 400 busy seconds


def at_least(share):
    return estimated("external", 0.9, low=share, high=1.0)


@table(
    "figures, expected",
    {
        "half": ({"external_share": at_least(0.5)}, True),
        "less than half": ({"external_share": at_least(0.49)}, False),
        "no certain share": ({"external_share": at_least(0.0)}, False),
        "half a worker": ({"external_share": at_least(0.9), "busy_worker_seconds": 50.0}, True),
        "idle": ({"external_share": at_least(0.9), "busy_worker_seconds": 49.0}, False),
        "no caller": ({"external_share": at_least(0.9), "name": "raycluster"}, False),
        "throttled for an unknown time": ({"external_share": at_least(0.9), "cpu_throttled_ratio": 0.9}, False),
        "throttled for a known time": (
            {"external_share": at_least(0.9), "cpu_throttled_ratio": 0.9, "cpu_throttled_seconds": 1.0},
            True,
        ),
        "unknown writes": ({}, False),
        "few writes": (FEW_WRITES, True),
        "writes and cpu explain half": (FEW_WRITES | {"cpu_seconds": 150.0}, False),
        "writes and cpu explain less": (FEW_WRITES | {"cpu_seconds": 149.0}, True),
        "writes explain half": ({"write_requests_per_second": 20.0}, False),
        "writes explain less": ({"write_requests_per_second": 19.95}, True),
        "writes explain more": ({"write_requests_per_second": 30.0}, False),
        "slow inferred writes": (FEW_WRITES | {"inferred_write_seconds_mean": 0.4}, False),
        "slow updates": (FEW_WRITES | {"update_seconds_median": 0.4}, False),
        "cpu limit": (FEW_WRITES | {"cpu_throttled_ratio": 0.9, "cpu_throttled_seconds": 1.0}, False),
        "limiter": (FEW_WRITES | {"limiter_wait_seconds_mean": 2.0}, False),
        "writes at qps": (FEW_WRITES | {"qps": 5.0}, False),
        "writes above a qps below one": (FEW_WRITES | {"qps": 0.5}, False),
        "writes below qps": (FEW_WRITES | {"qps": 5.1}, True),
        "writes at qps with a measured wait": (FEW_WRITES | {"qps": 5.0, "limiter_wait_seconds_mean": 0.0}, True),
        "qps of zero": (FEW_WRITES | {"qps": 0.0}, True),
        "negative qps": (FEW_WRITES | {"qps": -1.0}, True),
    },
)
def test_callers_are_bound_if_half_of_their_time_is_certainly_external(figures, expected):
    case = sparse_case(**({"name": "rayjob", "busy_worker_seconds": 400.0} | figures))
    assert external_calls.is_external_bound(case) is expected


@table(
    "busy_seconds, share, expected",
    {
        "half of their quarter": (100.0, 0.125, True),
        "less than half of their quarter": (100.0, 0.12, False),
        "idle beside a busy controller": (40.0, 0.9, False),
    },
)
def test_callers_are_judged_by_their_own_part_of_the_busy_time(busy_seconds, share, expected):
    clusters = sparse_controller(busy_worker_seconds=300.0)
    case = sparse_case(clusters, name="rayjob", busy_worker_seconds=busy_seconds, external_share=at_least(share))
    assert external_calls.is_external_bound(case) is expected


@table(
    "figures, expected",
    {
        "one hangs": ({"reconciles_per_second": 0.0, "busy_workers_mean": 1.0}, True),
        "two hang": ({"reconciles_per_second": 0.0, "busy_workers_mean": 2.0}, True),
        "less than one hangs": ({"reconciles_per_second": 0.0, "busy_workers_mean": 0.9}, False),
        "half time out": ({"reconciles_per_second": 0.4, "timeouts_per_second": 0.2}, True),
        "fewer time out": ({"reconciles_per_second": 0.4, "timeouts_per_second": 0.19}, False),
        "no reconcile known": ({"timeouts_per_second": 5.0}, False),
    },
)
def test_calls_never_end_if_one_hangs_or_half_time_out(figures, expected):
    assert external_calls.calls_never_end(sparse_case(name="rayjob", **figures)) is expected


@table(
    "jobs, clusters, share",
    {"a quarter": (0.125, 0.375, 0.25), "callers unknown": (None, 10.0, 0.0), "nobody busy": (0.0, 0.0, 0.0)},
)
def test_share_of_the_callers_is_their_part_of_all_busy_time(jobs, clusters, share):
    case = sparse_case(sparse_controller("rayjob", busy_worker_seconds=jobs), busy_worker_seconds=clusters)
    assert external_calls.external_controllers_busy_share(case) == share
