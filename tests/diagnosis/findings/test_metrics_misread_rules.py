import re

from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    client,
    controller,
    examine,
)
from tests.diagnosis.findings.asking import (
    INFO,
    rate,
    table,
)

CODE = FindingCode.METRICS_MISREAD


@table(
    "mean, quantile, bucket",
    three_times_the_mean=(0.5, 1.5, "10"),
    less_than_three_times=(0.5, 1.49, None),
    one_second=(0.1, 1.0, "1"),
    less_than_a_second=(0.1, 0.99, None),
    last_bucket=(0.1, 1000.0, "1000"),
    beyond_last_bucket=(0.1, 1001.0, None),
    no_mean=(0.0, 5.0, None),
)
def test_inflated_quantile_is_named_with_its_bucket(mean, quantile, bucket):
    finding = examine(CODE, case(controller(queue_wait_seconds_mean=mean, queue_wait_seconds_p99=quantile)))
    assert (finding and re.search(r"up to (\d+)", finding.summary)[1]) == bucket


@table(
    "figures, severity",
    idle=({"busy_workers_mean": 0.49}, INFO),
    half_a_worker=({"busy_workers_mean": 0.5}, None),
    backlog=({"backlog_peak": 1.0}, None),
)
def test_limiter_waits_are_harmless_only_beside_idle_workers(figures, severity):
    assert rate(CODE, case(controller(**figures), client(limited_share=0.25))) is severity
