"""The limits at which the rules report their findings. Users can override each of them.

For example, ``wait_target_seconds`` is 5, so the rules call a mean queue wait of 6 s critical. The docstring of each
field is also its description in the manual: ``scripts/generate_docs.py`` copies it to ``docs/settings.md``.
"""

import msgspec

from advisor.model.inputs.policy import Factor, Positive


class Thresholds(msgspec.Struct, frozen=True, kw_only=True):
    """The limits at which findings are reported; ratios are 0..1."""

    wait_target_seconds: Positive = 5.0
    """Longest acceptable queue wait, which the advice aims at: a person who creates a cluster hardly notices a shorter
    one."""
    wait_warning_seconds: float = 1.0
    """Mean queue wait at which waiting is worth a warning: a Pod's start takes longer than that anyway."""
    target_utilisation: Factor = 0.7
    """Busy share of the workers to plan for; above it waiting grows steeply with any burst (M/M/c)."""
    limiter_share: float = 0.3
    """Share of busy worker time in the client limiter at which the limiter has to be changed."""
    limiter_noticed_share: float = 0.1
    """Share at which the limiter is reported if many requests wait: its bucket is then often empty."""
    limited_requests_share: float = 0.25
    """Share of requests that waited more than 5 ms: a bucket that runs empty this often is at its ceiling."""
    plateau_tolerance: float = 0.15
    """How close a request rate must stay to QPS to look like the limiter's ceiling, where its histogram is absent."""
    batch_seconds: float = 60.0
    """Duration of a batch, due to QPS alone, at which the limiter has to be changed."""
    batch_tolerance: float = 0.4
    """How much longer a batch may take than a limit explains, for that limit to count as the cause."""
    slow_write_seconds: float = 0.1
    """Mean time of a write at the API server that is slow: a write usually takes 5 to 30 ms in a healthy cluster, and
    Kubernetes' own objective bounds the 0.99 quantile, not the mean, at 1 s."""
    usual_write_seconds: Positive = 0.03
    """Mean time of a write that an API server of usual speed takes; what is above it counts as lost."""
    queueing_share: float = 0.5
    """Share of a write's time that only appears with many requests in flight, at which the API server is congested:
    twice the workers would then gain less than a third."""
    api_share: float = 0.5
    """Share of busy worker time in API calls at which a slow API server explains the wait."""
    too_many_requests_ratio: float = 0.05
    """Share of 429 responses: the server sheds load, and client-go waits as long as Retry-After demands."""
    external_share: float = 0.5
    """Share of the busy time of the controllers that call dashboards, spent outside the API server."""
    hot_key_share: float = 0.5
    """Share of busy worker time at which one key, and not the load, is the cause."""
    hot_key_per_second: float = 1.0
    """Reconciles of one key per second; the fastest regular poll of KubeRay is one in 2 s (RayService)."""
    error_ratio: float = 0.2
    """Failed reconciles, conflicts and control flow left out, at which retries are a load of their own."""
    fewest_errors: int = 5
    """Fewer failures than this are treated as noise."""
    conflict_ratio: float = 0.1
    """Refused share of PUT and PATCH; a few per cent happen in a healthy operator that reads its own stale cache."""
    passive_reconciles_per_write: float = 2.0
    """Reconciles for each write of the operator at which most of its events come from other writers."""
    cpu_throttled_ratio: float = 0.25
    """Share of CFS periods in which the operator was stopped."""
    cpu_used_ratio: float = 0.8
    """Used share of the CPU limit at which a quota binds: use within a period is bursty, so 100 % is never seen."""
    over_provisioned_workers: float = 16.0
    """Number of workers at which unused ones are reported: an idle worker is only a sleeping goroutine."""
    over_provisioned_ratio: float = 0.25
    """Largest fraction of the workers ever busy, below which the setting is more risk than use."""
    lowering_seconds: float = 1800.0
    """Shortest observation from which fewer workers are advised: a shorter one seldom includes a burst."""
    peak_of_mean: Factor = 4.0
    """Workers busy at a peak for each one busy on average, where no peak is known."""
    initial_list_keys: float = 10.0
    """Keys at priority -100 at which a start-up is reported."""
    elsewhere_seconds: float = 60.0
    """Shortest wait of one cluster outside the operator that is reported; most phases of a start may take longer."""
    elsewhere_share: float = 0.5
    """Share of a finished start that one phase outside the operator must have taken to be named as its cause."""
    blocked_group_seconds: float = 30.0
    """An unmet expectation older than this is a delete: a create counts as met after 30 s (ray-project/kuberay,
    ray-operator/controllers/ray/expectations/scale_expectations.go)."""
    idle_workers: float = 0.5
    """Mean busy workers below which the operator is idle."""
    lease_errors_per_hour: float = 1.0
    """Lease errors at which the operator keeps restarting; a single one in days is a past outage."""
    memory_used_ratio: float = 0.9
    """Used share of the memory limit at which the next burst may kill the process, so more memory is advised."""
    hot_key_loop_per_second: float = 5.0
    """Reconciles of one key per second that no chain of its own writes and events explains: a loop or a busy writer."""
    slower_with_more_ratio: float = 0.1
    """Fraction by which throughput is lower with more workers, from measured points, to be more than noise."""
    late_periods_ratio: float = 0.2
    """Fraction by which a periodic load exceeds the reconciles, at which objects are visibly late."""
    initial_list_ratio: float = 0.8
    """Depth as part of all objects after a restart that is the initial list."""
    starved_keys: float = 1.0
    """Keys at priority -100 and at 0, on average, at which the lower priority is never processed."""
    retry_bucket_tolerance: float = 0.15
    """How close to ten a second the adds must stay to look like the classic queue's retry bucket."""
    surplus_ratio: float = 0.05
    """Fraction by which more objects are created than requested, at which it is significant."""
    misread_quantile_factor: float = 3.0
    """Factor between a wait's 0.99 quantile and its mean at which wide buckets may have distorted the quantile."""
    fewest_scrapes: int = 4
    """Scrapes below which rates and means are unreliable."""
    fewest_reconciles: float = 20.0
    """Reconciles below which shares of keys and errors are unreliable."""
