"""Tests the figures of an episode for one cause at a time. Both the findings and the advice use these conditions.

A condition that returns ``bool | None`` is True if the figures prove the cause, False if they exclude it, and None if
they leave it open. For example, if nothing is known about throttling, `is_cpu_bound` is True for an operator that uses
0.5 cores of a limit of 0.5, False for an operator without a limit, and None for an operator that uses 0.5 cores of an
unknown limit.

A condition prefers direct evidence, such as a measured share of the workers' time, to conclusions from other figures.
The docstring of each condition says which evidence counts, and in which order.

The conditions are shared because the causes refute each other. A finding that recommends more workers is refuted by any
cause that more workers would not fix (docs/report.md).
"""

from advisor.diagnosis.causes.api_server import (
    SlowPart,
    can_workers_overlap,
    cause_hidden,
    excess_share,
    find_slow_part,
    has_single_worker,
    is_api_slow,
    is_congested,
    is_latency,
    requests_refused,
    server_sheds_load,
    write_seconds,
)
from advisor.diagnosis.causes.cpu import cpu_share, is_cpu_bound
from advisor.diagnosis.causes.external_calls import calls_never_end, external_controllers_busy_share, is_external_bound
from advisor.diagnosis.causes.failures import (
    MAX_CONFLICT_RATIO,
    errors_dominate,
    has_foreign_writer,
    retries_dominate,
    writes_mostly_fail,
)
from advisor.diagnosis.causes.hot_keys import MIN_LOOP_SECONDS, find_hot_key, get_key_rate, one_key_decides, others_wait
from advisor.diagnosis.causes.limiter import (
    batch_seconds_at_qps,
    do_requests_hardly_wait,
    is_limiter_bound,
    throttled_in_log,
)
from advisor.diagnosis.causes.long_reconciles import (
    MANY_WRITES,
    are_workers_held,
    count_stuck_workers,
    do_most_workers_hang,
    do_others_queue,
    has_hung_reconcile,
    is_scaling_up,
)
from advisor.diagnosis.causes.resyncs import (
    describe_timer_demand,
    get_period_seconds,
    has_just_started,
    is_periodic_backlog,
    is_wave_without_writes,
)
from advisor.diagnosis.causes.retry_bucket import is_retry_bucket_bound
from advisor.diagnosis.causes.workers import (
    best_workers,
    count_unfinished_workers,
    does_flag_reach,
    levelled_off,
    more_workers_are_slower,
    peak_workers,
)

__all__ = [
    "MANY_WRITES",
    "MAX_CONFLICT_RATIO",
    "MIN_LOOP_SECONDS",
    "SlowPart",
    "are_workers_held",
    "batch_seconds_at_qps",
    "best_workers",
    "calls_never_end",
    "can_workers_overlap",
    "cause_hidden",
    "count_stuck_workers",
    "count_unfinished_workers",
    "cpu_share",
    "describe_timer_demand",
    "do_most_workers_hang",
    "do_others_queue",
    "do_requests_hardly_wait",
    "does_flag_reach",
    "errors_dominate",
    "excess_share",
    "external_controllers_busy_share",
    "find_hot_key",
    "find_slow_part",
    "get_key_rate",
    "get_period_seconds",
    "has_foreign_writer",
    "has_hung_reconcile",
    "has_just_started",
    "has_single_worker",
    "is_api_slow",
    "is_congested",
    "is_cpu_bound",
    "is_external_bound",
    "is_latency",
    "is_limiter_bound",
    "is_periodic_backlog",
    "is_retry_bucket_bound",
    "is_scaling_up",
    "is_wave_without_writes",
    "levelled_off",
    "more_workers_are_slower",
    "one_key_decides",
    "others_wait",
    "peak_workers",
    "requests_refused",
    "retries_dominate",
    "server_sheds_load",
    "throttled_in_log",
    "write_seconds",
    "writes_mostly_fail",
]
