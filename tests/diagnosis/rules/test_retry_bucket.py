"""The limits by which the work queue's rate limit on retries sets the pace of a controller."""

from advisor.diagnosis.causes.retry_bucket import is_retry_bucket_bound
from tests.diagnosis.rules.tables import OTHER_OPERATOR, judge_controller, table

FAILING = {"errors_per_second": 10.0}
OTHER = {"profile": OTHER_OPERATOR}
TIMED = {"delayed_adds_per_second": 10.0, "reconciles_per_second": 10.0}


@table(
    "figures, expected",
    {
        "failing at the rate": (FAILING, True),
        "priority queue": (FAILING | {"queue": "priority"}, False),
        "backlog": (FAILING | {"backlog_mean": 1.0}, False),
        "half busy": (FAILING | {"utilisation": 0.5}, False),
        "almost busy": (FAILING | {"utilisation": 0.49, "backlog_mean": 0.9}, True),
        "unknown adds": (FAILING | {"adds_per_second": None}, False),
        "reconciles stand in": (FAILING | {"adds_per_second": None, "reconciles_per_second": 10.0}, True),
        "only delayed adds": (FAILING | {"adds_per_second": None, "delayed_adds_per_second": 10.0}, False),
        "at the upper limit": (FAILING | {"adds_per_second": 11.5}, True),
        "above the upper limit": (FAILING | {"adds_per_second": 11.6}, False),
        "at the lower limits": ({"adds_per_second": 8.5, "errors_per_second": 8.5}, True),
        "below the lower limit": (FAILING | {"adds_per_second": 8.4}, False),
        "too few errors": ({"errors_per_second": 8.4}, False),
        "stated rate": ({"retry_qps": 50.0, "adds_per_second": 50.0, "errors_per_second": 45.0}, True),
        "unknown errors at a low stated rate": ({"retry_qps": 1.0, "adds_per_second": 1.0}, False),
        "few timers": (TIMED | {"requeue_after_ratio": 0.14}, True),
        "many timers": (TIMED | {"requeue_after_ratio": 0.16}, False),
        "errors beside timers": (TIMED | FAILING | {"requeue_after_ratio": 0.9}, True),
        "unknown timers of kuberay": (TIMED, False),
        "unknown timers of another operator": (TIMED | OTHER, True),
        "timers without reconciles": (OTHER | {"delayed_adds_per_second": 10.0, "requeue_after_ratio": 0.9}, True),
        "another operator close to the rate": (OTHER | {"adds_per_second": 10.5}, None),
        "another operator at the rate": (OTHER, None),
        "another operator less close": (OTHER | {"adds_per_second": 10.6}, False),
        "another operator with few delayed adds": (OTHER | {"delayed_adds_per_second": 8.4}, False),
        "another operator with only delayed adds": (
            OTHER | {"adds_per_second": None, "delayed_adds_per_second": 10.0},
            None,
        ),
    },
)
def test_bucket_binds_if_idle_workers_get_retries_at_its_rate(figures, expected):
    assert judge_controller(is_retry_bucket_bound, {"queue": "classic", "adds_per_second": 10.0} | figures) is expected
