"""Signals of one operator over one window, grouped by what they are about."""

import enum
from typing import Final

import msgspec

from advisor.model.inputs.facts import ConcurrencyChange, ScalingPoint
from advisor.model.inputs.settings import Settings
from advisor.model.signal import Signal, Unit, Window, missing
from advisor.model.start import ClusterStart, UnreadyClusters

UNSTATED: Final = "nobody stated it"
"""Reason for figures that only a facts file can contain; reports do not list them as missing."""


def _unstated(unit: Unit) -> Signal:
    return missing(unit, UNSTATED)


class EpisodeKind(enum.StrEnum):
    """Kind of load in an episode."""

    STARTUP = "startup"
    LOAD = "load"
    QUIET = "quiet"


class Episode(msgspec.Struct, frozen=True, omit_defaults=True):
    """A period with one kind of load, and why it begins and ends there."""

    kind: EpisodeKind
    window: Window
    reason: str
    is_rollout: bool = False  # whether the operator started in it with changed settings
    is_outage: bool = False  # whether the operator was down throughout


class PriorityDepth(msgspec.Struct, frozen=True):
    """Queue depth at one priority; "" is the classic queue, which has none."""

    priority: str
    mean: Signal
    peak: Signal


class ControllerSignals(msgspec.Struct, frozen=True, kw_only=True):
    """One controller: its workers, its queue and its reconciles."""

    controller: str
    max_concurrent_reconciles: Signal
    configured_concurrency: Signal
    busy_worker_seconds: Signal
    busy_workers_mean: Signal
    active_workers_peak: Signal
    utilisation: Signal
    depth_mean: Signal
    depth_peak: Signal
    depth_end: Signal
    depth_trend_per_second: Signal
    depth_by_priority: tuple[PriorityDepth, ...]
    backlog_mean: Signal
    backlog_peak: Signal
    blocked_ratio: Signal
    adds_per_second: Signal
    reconciles: Signal
    reconciles_per_second: Signal
    queue_wait_seconds_mean: Signal
    queue_wait_seconds_p99: Signal
    waiting_key_seconds: Signal
    oldest_wait_seconds_peak: Signal
    work_seconds_mean: Signal
    reconcile_seconds_mean: Signal
    reconcile_seconds_p99: Signal
    longest_running_seconds: Signal
    error_ratio: Signal
    error_ratio_net: Signal
    errors_per_second: Signal
    terminal_error_ratio: Signal
    requeue_after_ratio: Signal
    delayed_adds_per_second: Signal
    hottest_key_share: Signal
    distinct_keys: Signal
    api_calls_per_reconcile: Signal
    scaling: tuple[ScalingPoint, ...]  # throughputs measured with other numbers of workers, if stated
    concurrency_change: ConcurrencyChange | None = None  # an earlier change of the number of workers, if stated
    # Refill rate of the work queue's own retry bucket; client-go's default is 10.
    retry_qps: Signal = _unstated(Unit.PER_SECOND)
    retry_burst: Signal = _unstated(Unit.COUNT)  # size of that bucket; client-go's default is 100
    # Reconciles that a scrape file counts. Facts have no window, so their `reconciles` are those of a nominal hour.
    counted_reconciles: Signal = _unstated(Unit.COUNT)
    errors_since: float | None = None  # Unix time, if reconciles began to fail within the window

    def depth_at(self, priority: int) -> PriorityDepth | None:
        """Return the queue depth at one priority; None if unknown."""
        return next((depth for depth in self.depth_by_priority if depth.priority == str(priority)), None)


class VerbSignals(msgspec.Struct, frozen=True, kw_only=True):
    """Requests of one HTTP verb, of all kinds and callers together."""

    verb: str
    requests_per_second: Signal
    request_seconds_mean: Signal
    limiter_wait_seconds_mean: Signal
    api_seconds_mean: Signal


class ClientSignals(msgspec.Struct, frozen=True, kw_only=True):
    """The operator's Kubernetes client, with all its token buckets."""

    requests_per_second: Signal
    requests_per_second_by_code: dict[str, Signal]
    write_requests_per_second: Signal
    post_requests_per_second: Signal
    peak_post_per_second: Signal
    request_seconds_mean: Signal
    limiter_wait_seconds_mean: Signal
    limiter_wait_seconds: Signal
    api_seconds_mean: Signal
    write_api_seconds_mean: Signal
    inferred_write_seconds_mean: Signal
    api_seconds: Signal
    limited_share: Signal
    in_flight: Signal
    conflict_ratio: Signal
    conflicts_per_second: Signal
    too_many_requests_ratio: Signal
    server_error_ratio: Signal
    refused_ratio: Signal
    verbs: tuple[VerbSignals, ...]
    limiter_wait_seconds_p99: Signal = _unstated(Unit.SECONDS)
    request_seconds_p99: Signal = _unstated(Unit.SECONDS)
    # Additional time of a request while many are in flight; known only if the data has times with few and with many.
    queueing_seconds_mean: Signal = _unstated(Unit.SECONDS)
    # Time of a status update by the times of objects; only for an operator that does not expose request times.
    update_seconds_median: Signal = _unstated(Unit.SECONDS)
    conflicts_since: float | None = None  # Unix time, if the conflicts began within the window
    conflicts_until: float | None = None  # Unix time, if they ended within the window


class ProcessSignals(msgspec.Struct, frozen=True, kw_only=True):
    """The operator's process and container."""

    cpu_seconds: Signal
    cpu_cores: Signal
    cpu_limit_cores: Signal
    cpu_throttled_ratio: Signal
    cpu_throttled_seconds: Signal
    memory_bytes: Signal
    memory_limit_bytes: Signal
    restarts: Signal
    oom_kills: Signal
    replicas: Signal
    leader: Signal
    lease_errors_per_hour: Signal
    uptime_seconds: Signal


class DemandSignals(msgspec.Struct, frozen=True, kw_only=True):
    """Load on the operator, from the object timeline or from ``kuberay_*`` series."""

    objects: dict[str, Signal]
    clusters_created: Signal
    ready_seconds_mean: Signal
    ready_seconds_p95: Signal
    unready_cluster_seconds: Signal
    unready_clusters_peak: Signal
    pods_created: Signal
    peak_pods_created_per_second: Signal
    sustained_pods_per_second: Signal
    largest_fanout_pods: Signal
    pending_pod_seconds: Signal
    missing_pod_cluster_seconds: Signal
    resync_seconds: Signal
    items_in_burst: Signal
    drain_seconds: Signal
    api_calls_per_item: Signal
    start_seconds: dict[str, Signal] = {}  # mean seconds of each `StartPhase`, of the starts that finished
    slow_starts: tuple[ClusterStart, ...] = ()  # those of them with a `slow_phase`
    missing_pod_seconds_max: Signal = _unstated(Unit.SECONDS)  # of one RayCluster, without a pause or a stated failure
    # RayClusters that have been in one phase for longer than usual at the window's end, without those that queue.
    stuck_clusters: Signal = _unstated(Unit.COUNT)
    unready: UnreadyClusters = UnreadyClusters()  # at the window's end
    # Clusters that exist and wait for something other than the operator's queue.
    clusters_pending: Signal = _unstated(Unit.COUNT)
    pods_pending: Signal = _unstated(Unit.COUNT)
    pending_seconds: Signal = _unstated(Unit.SECONDS)  # for how long the oldest of them has been pending
    scale_up_wait_seconds_max: Signal = _unstated(Unit.SECONDS)  # from a request for more workers to their Pods


class ExternalSignals(msgspec.Struct, frozen=True, kw_only=True):
    """Calls to services other than the API server; only a facts file has them."""

    call_seconds_mean: Signal
    timeouts_per_second: Signal
    refused_ratio: Signal = _unstated(Unit.RATIO)  # calls that a cloud or another API refused, of all such calls
    refused_per_second: Signal = _unstated(Unit.PER_SECOND)


class Webhook(msgspec.Struct, frozen=True, kw_only=True):
    """An admission webhook whose calls fit the times of the operator's requests."""

    name: str
    is_mutating: bool | None  # earlier releases did not record it
    seconds_mean: float


class ApiServerSignals(msgspec.Struct, frozen=True, kw_only=True):
    """The API server's own series: writes of Ray objects, Pods and Services by all clients, and 429."""

    write_seconds_mean: Signal
    rejected_per_second: Signal
    # Wait in the queues of priority and fairness, at `priority_level`.
    fairness_wait_seconds_mean: Signal = _unstated(Unit.SECONDS)
    slowest_webhook: str = ""  # the admission webhook that took most of the operator's time, or else of all
    webhook_seconds_mean: Signal = _unstated(Unit.SECONDS)  # mean time of one call to that webhook
    webhook_calls_in_flight: Signal = _unstated(Unit.COUNT)
    writes_in_flight: Signal = _unstated(Unit.COUNT)  # mean, with those in the queues of priority and fairness
    executing_writes_peak: Signal = _unstated(Unit.COUNT)  # of all kinds of objects, without those in the queues
    update_seconds_mean: Signal = _unstated(Unit.SECONDS)  # of PUT, which is mostly a status update
    queueing_seconds_mean: Signal = _unstated(Unit.SECONDS)  # as in `ClientSignals`
    priority_level: str = ""  # the one that fits the operator's requests, or else that of service accounts
    fairness_share: Signal = _unstated(Unit.RATIO)  # of the time of the operator's requests
    webhook_share: Signal = _unstated(Unit.RATIO)  # likewise, of all `webhooks` together
    webhooks: tuple[Webhook, ...] = ()  # `slowest_webhook` first
    rejecting_levels: tuple[str, ...] = ()  # the priority levels whose rejections fit the operator's answers 429
    has_missed_operator: bool = False  # the API servers that were read have not served the operator's creations


class LogSignals(msgspec.Struct, frozen=True, kw_only=True):
    """Figures from the operator's log."""

    throttle_lines: Signal
    throttle_wait_seconds_peak: Signal
    throttled_kind: str
    blocked_groups: Signal
    blocked_seconds_peak: Signal
    control_flow_errors: Signal
    conflicts: Signal
    commonest_error: str
    lease_losses: Signal
    has_later_leader: bool = False  # whether a process has acquired the lease since its last loss
    longest_blocked_group: str = ""  # the worker group of `blocked_seconds_peak`, as in "gpu of RayCluster team-a/x"


class TimeBudget(msgspec.Struct, frozen=True, kw_only=True):
    """Shares (0..1) of busy worker time by cause, each with bounds.

    ``rest`` is the unexplained share; with it the known shares add up to one.
    """

    busy_worker_seconds: Signal
    api_server: Signal
    client_limiter: Signal
    cpu: Signal
    external: Signal
    rest: Signal


class KeyLoad(msgspec.Struct, frozen=True, kw_only=True):
    """Load of one key; ``busy_share`` is its share of the busy worker time in the log."""

    controller: str
    namespace: str
    name: str
    reconciles: int
    busy_seconds: float
    busy_share: float
    errors: int
    conflicts: int
    pods_created: int
    writer: str = ""  # the field manager that made most of its changes; "" if unknown
    # Only for a hot key: the Unix times of that load, and its share of its own controller and its reconciles in them.
    since: float | None = None
    last: float | None = None
    hot_share: float | None = None
    hot_reconciles: int | None = None
    hot_seconds: float | None = None  # for how long it was hot, without pauses
    hot_busy_seconds: float | None = None  # the worker time that it took meanwhile, at least

    @property
    def full_name(self) -> str:
        """Namespace and name; a cluster-scoped object has only a name."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


class NamespaceLoad(msgspec.Struct, frozen=True, kw_only=True):
    """Load of one namespace."""

    namespace: str
    reconciles: int
    busy_share: float
    errors: int
    pods_created: int


class Figures(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of one operator that `advisor.signals.laws` narrows."""

    window: Window
    settings: Settings
    controllers: tuple[ControllerSignals, ...]
    client: ClientSignals
    process: ProcessSignals
    demand: DemandSignals
