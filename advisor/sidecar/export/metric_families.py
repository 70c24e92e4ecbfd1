"""Metric families of the sidecar, with the data for their documentation."""

import enum
from dataclasses import dataclass

from advisor.model.incident import Blame, Category, RequestKind
from advisor.model.start import StartPhase
from advisor.sidecar.keys.request_meter import DELAY_BOUNDS_NS
from advisor.sidecar.runtime import metrics as runtime
from advisor.sidecar.runtime.metrics import Family
from advisor.signals.samples import series_names as names


class Section(enum.StrEnum):
    """Groups of series, in the order in which they are exposed."""

    DELAY = "How long requests wait for the operator"
    SETTINGS = "What the KubeRay operator's Pods run with"
    WEBHOOKS = "The admission webhooks for Ray's Pods"
    QUEUE = "The KubeRay operator's queues and workers"
    PEAKS = "Peaks between two Prometheus scrapes"
    KEYS = "Load by key"
    STATE = "State of keys"
    CLIENT = "The watcher's own client"
    SELF = "The watcher itself"
    OWN = "The embedded operator's controllers"


_PRIORITY = ("controller", "priority")
_BY_PRIORITY = (*_PRIORITY, "quality")
_CONTROLLER = ("controller",)
_OBJECT = ("controller", "object_namespace", "object_name")
_KIND = ("kind",)
_CATEGORY = ("category",)
_OPERATOR_POD = (names.OPERATOR_NAMESPACE_LABEL, names.OPERATOR_POD_LABEL)

REQUEST_DELAY = Family(
    "kuberay_advisor_request_delay_seconds",
    "histogram",
    "Operator delay of the requests that have finished.",
    _CATEGORY,
)
OVERDUE_REQUESTS = Family(
    "kuberay_advisor_overdue_requests_total", "counter", "Requests that have become late.", _CATEGORY
)
JOBS_FAILED_BY_DELAY = Family(
    "kuberay_advisor_jobs_failed_by_delay_total",
    "counter",
    "Attempts of RayJobs that KubeRay has failed without asking Ray, because the operator looked at them too late.",
    (),
)
LAST_JOB_FAILED_BY_DELAY = Family(
    "kuberay_advisor_last_job_failed_by_delay_timestamp_seconds",
    "gauge",
    "Unix time at which KubeRay last failed a RayJob because the operator looked at it too late.",
    (),
)
OPEN_REQUESTS = Family(
    "kuberay_advisor_open_requests", "gauge", "Requests that wait, by who is responsible.", (*_CATEGORY, "blame")
)
OVERDUE_OPEN_REQUESTS = Family(
    "kuberay_advisor_overdue_open_requests", "gauge", "Late requests that still wait for the operator.", _CATEGORY
)
OLDEST_OPEN_REQUEST = Family(
    "kuberay_advisor_oldest_open_request_seconds",
    "gauge",
    "Largest operator delay so far of a request that waits for the operator; 0 if none does.",
    _CATEGORY,
)
OPERATOR_DELAY = Family(
    "kuberay_advisor_operator_delay_seconds",
    "histogram",
    "Time during which the next step of a request was the operator's, for requests that have finished.",
    _KIND,
)
LATE_REQUESTS = Family(
    "kuberay_advisor_late_requests_total",
    "counter",
    "Requests whose operator delay has exceeded the objective, with the allowance for their Pods.",
    _KIND,
)
WAITING_REQUESTS = Family(
    "kuberay_advisor_waiting_requests", "gauge", "Requests whose next step is the operator's.", _KIND
)
LATE_WAITING_REQUESTS = Family(
    "kuberay_advisor_late_waiting_requests", "gauge", "Waiting requests that have exceeded the objective.", _KIND
)
OLDEST_WAITING_REQUEST = Family(
    "kuberay_advisor_oldest_waiting_request_age_seconds",
    "gauge",
    "Largest operator delay so far of a waiting request; 0 if none waits.",
    _KIND,
)
OPERATOR_INFO = Family(
    names.OPERATOR_INFO,
    "gauge",
    "1 for each Pod of the operator; version is the tag of its image, without a leading v.",
    (*_OPERATOR_POD, "version"),
)
OPERATOR_SETTING = Family(
    names.OPERATOR_SETTING,
    "gauge",
    "A setting of a Pod of the operator, by its arguments, its limits and the defaults of its release.",
    (*_OPERATOR_POD, "setting"),
)
POD_WEBHOOKS = Family(
    names.POD_WEBHOOKS, "gauge", "Admission webhooks whose rules and selectors can match a new Ray Pod.", ()
)
WEBHOOK_TIMEOUT = Family(
    names.WEBHOOK_TIMEOUT, "gauge", "Timeout of a webhook that can match a new Ray Pod.", names.WEBHOOK_LABELS
)
ACTIVE_BY_PRIORITY = Family(
    "kuberay_advisor_active_workers", "gauge", "Workers in a reconcile, by priority of its key.", _BY_PRIORITY
)
BUSY_BY_PRIORITY = Family(names.BUSY, "counter", "Time that workers spent in reconciles, by priority.", _PRIORITY)
ADDS_BY_PRIORITY = Family(
    "kuberay_advisor_workqueue_adds_total", "counter", "Keys that became ready, by priority.", _BY_PRIORITY
)
QUEUE_DURATION_BY_PRIORITY = Family(
    "kuberay_advisor_workqueue_queue_duration_seconds",
    "histogram",
    "Queue wait by priority; its count is the number of keys that reached a worker.",
    _BY_PRIORITY,
)
OLDEST_READY_AGE = Family(
    "kuberay_advisor_oldest_ready_age_seconds",
    "gauge",
    "Wait of the oldest ready key, by priority; 0 if there is none.",
    _BY_PRIORITY,
)
BLOCKED_KEYS = Family(
    "kuberay_advisor_blocked_keys",
    "gauge",
    "Ready keys that are blocked by their own reconcile, by priority.",
    _BY_PRIORITY,
)
KEY_BUSY = Family(
    "kuberay_advisor_key_busy_seconds_total",
    "counter",
    "Reconcile time of the top objects; the rest is summed as other.",
    _OBJECT,
)
KEY_RECONCILES = Family(
    "kuberay_advisor_key_reconciles_total", "counter", "Reconciles of the top objects by time.", _OBJECT
)
KEY_ERRORS = Family(
    "kuberay_advisor_key_errors_total", "counter", "Failed reconciles of the top objects by time.", _OBJECT
)
KEY_BUSY_ERROR = Family(
    "kuberay_advisor_key_busy_error_seconds",
    "gauge",
    "Upper bound of one object's part of the reconcile time in other.",
    _CONTROLLER,
)
NAMESPACE_BUSY = Family(
    "kuberay_advisor_namespace_busy_seconds_total",
    "counter",
    "Reconcile time of all objects of the busiest namespaces.",
    ("object_namespace",),
)
LIMITER_WAIT = Family(
    "kuberay_advisor_limiter_wait_seconds_total", "counter", "Time that requests waited for a token.", ("kind", "verb")
)
DEPTH = Family(
    "kuberay_advisor_workqueue_depth",
    "gauge",
    "Ready keys that no worker has taken yet, by priority, including those blocked by their own reconcile.",
    _BY_PRIORITY,
)
RECONCILE_TIME = Family(
    "kuberay_advisor_reconcile_time_seconds",
    "histogram",
    "Length of reconciles that have ended, by priority of their key.",
    _BY_PRIORITY,
)
RECONCILES = Family(
    "kuberay_advisor_reconcile_total",
    "counter",
    "Reconciles that have ended, by priority of their key and result.",
    (*_PRIORITY, "result", "quality"),
)
DEPTH_ERROR = Family(
    "kuberay_advisor_shadow_depth_error",
    "gauge",
    "Depth derived here minus the operator's own workqueue_depth, at its last scrape.",
    _PRIORITY,
)
UNATTRIBUTED = Family(
    "kuberay_advisor_unattributed_reconcile_seconds",
    "gauge",
    "Reconcile time that the operator's metrics show but its log does not; it can belong to any key.",
    _CONTROLLER,
)
PEAK_DEPTH = Family(
    "kuberay_advisor_peak_depth", "gauge", "Largest workqueue_depth of the last minute, all priorities.", _CONTROLLER
)
PEAK_ACTIVE = Family(
    "kuberay_advisor_peak_active_workers", "gauge", "Most active workers of the last minute.", _CONTROLLER
)
PEAK_LONGEST = Family(
    "kuberay_advisor_peak_longest_running_seconds",
    "gauge",
    "Age of the longest running reconcile of the last minute.",
    _CONTROLLER,
)
KEY_CONFLICTS = Family(
    "kuberay_advisor_key_conflicts_total",
    "counter",
    "Reconciles that failed with a write conflict, for the top objects by time.",
    _OBJECT,
)
HOT_KEY = Family(
    "kuberay_advisor_hot_key",
    "gauge",
    "1 while one object keeps a worker busy; writer is the field manager that writes to it most.",
    (*_OBJECT, "writer"),
)
LOOP_STEPS = Family(
    "kuberay_advisor_loop_steps_per_second",
    "gauge",
    "Rate at which the operator repeats a step on one object without progress; driver says what causes that.",
    (*_OBJECT, "step", "driver"),
)
LOOP_REQUESTS = Family(
    "kuberay_advisor_loop_api_requests_per_second",
    "gauge",
    "Creations and deletions that such a loop causes.",
    LOOP_STEPS.labels,
)
READY = Family(
    "kuberay_advisor_ready_seconds_per_pod",
    "gauge",
    "Mean time from creation or scale-up to ready, per Pod, for keys that became ready in the last ten minutes.",
    _CONTROLLER,
)
EXPECTATION_BLOCKED = Family(
    "kuberay_advisor_expectation_blocked_keys",
    "gauge",
    "RayClusters that the operator does not scale because it waits for missing or stuck Pods, by reason.",
    ("controller", "reason"),
)
BLOCKED_OBJECTS = Family(
    "kuberay_advisor_blocked_objects",
    "gauge",
    "Objects that are held up, by their kind and the reason that Kubernetes or the operator states. Those that wait "
    "for room in a pool count as `queued`.",
    ("kind", "reason"),
)
START = Family(
    "kuberay_advisor_cluster_start_seconds",
    "histogram",
    "Time that new RayClusters spent in each phase until they were ready.",
    ("phase",),
)
STARTING = Family(
    "kuberay_advisor_starting_clusters",
    "gauge",
    "RayClusters that have not been ready yet, by the phase that they are in.",
    ("phase",),
)
LAG = Family(
    "kuberay_advisor_generation_lag_seconds",
    "gauge",
    "Age of the oldest unhandled spec change; 0 if none is older than 5 s.",
    _CONTROLLER,
)
API_SECONDS = Family(
    "kuberay_advisor_api_request_seconds_total",
    "counter",
    "Duration of API requests without limiter wait, until the response ends or starts streaming.",
    ("kind", "verb"),
)
API_REQUESTS = Family("kuberay_advisor_requests_total", "counter", "Requests to the API server.", ("kind", "verb"))
CPU = Family("kuberay_advisor_sidecar_cpu_seconds_total", "counter", "CPU time.", ())
MEMORY = Family("kuberay_advisor_sidecar_resident_memory_bytes", "gauge", "Resident memory.", ())
MEMORY_SHARE = Family(
    "kuberay_advisor_sidecar_memory_share",
    "gauge",
    "Share of the usual log lines and object changes that are kept; below 1 at the memory limit.",
    (),
)
BEHIND = Family(
    "kuberay_advisor_sidecar_behind_seconds_total",
    "counter",
    "Time in which its watches were too far behind to measure the operator delay.",
    (),
)
LOG_LAG = Family(
    "kuberay_advisor_sidecar_log_lag_seconds",
    "gauge",
    "Time since the last line read, while the log has unread lines; else 0.",
    (),
)
LOG_LINES = Family("kuberay_advisor_sidecar_log_lines_total", "counter", "Log lines by outcome.", ("outcome",))
SCRAPE_INTERVAL = Family(
    "kuberay_advisor_sidecar_scrape_interval_seconds", "gauge", "Current interval between scrapes of the operator.", ()
)
SCRAPE_SECONDS = Family(
    "kuberay_advisor_sidecar_scrape_seconds_total", "counter", "Time of all scrapes of the operator.", ()
)
SCRAPES = Family(
    "kuberay_advisor_sidecar_scrapes_total", "counter", "Scrapes of the operator, by outcome.", ("outcome",)
)
FAILURES = Family(
    "kuberay_advisor_sidecar_component_failures_total",
    "counter",
    "Number of failures, after each of which the component restarted.",
    ("component",),
)
THROTTLED = Family(
    "kuberay_advisor_sidecar_throttled_seconds_total",
    "counter",
    "Pauses of the log reader that keep the CPU budget.",
    (),
)
CLOCK_JUMPS = Family("kuberay_advisor_sidecar_clock_jumps_total", "counter", "How often the wall clock was set.", ())
UNTRACKED = Family(
    "kuberay_advisor_sidecar_untracked_total",
    "counter",
    "Keys and Pods that were not tracked because a table was full.",
    (),
)
DROPPED = Family(
    "kuberay_advisor_sidecar_series_dropped", "gauge", "Series dropped from this scrape to keep the limit.", ()
)


@dataclass(frozen=True, slots=True)
class Exposed:
    """One documented family.

    Attributes:
        quality: accuracy of its values; "label" if it has the label `quality`.
        needs: required sources: log, scrape, watches; "" for the sidecar's own metrics.
        count: number of series, with c controllers, p priorities of each, k keys, and so on.
    """

    section: Section
    family: Family
    quality: str
    needs: str
    count: str
    note: str = ""


_EXACT, _LABEL = "exact", "label"
_LOG, _SCRAPE, _WATCHES, _BOTH = "log", "scrape", "watches", "log and watches"
_QUEUE, _PEAKS, _KEYS, _STATE = Section.QUEUE, Section.PEAKS, Section.KEYS, Section.STATE
_CLIENT, _SELF, _OWN = Section.CLIENT, Section.SELF, Section.OWN
_POD = "the operator's Pod"
_SAMPLED = "lower bound from a sampled log"
_SHADOW_NOTE = "Reliable only while `kuberay_advisor_shadow_depth_error` is small."
_REQUEST_KINDS, _CATEGORIES = str(len(RequestKind)), str(len(Category))
_BESIDE_BOUNDS = 3
"""Series of a histogram in addition to one for each bound: the last bucket, the sum and the count."""

EXPOSED = (
    Exposed(
        Section.DELAY,
        REQUEST_DELAY,
        _EXACT,
        _WATCHES,
        f"{_CATEGORIES} x {len(DELAY_BOUNDS_NS) + _BESIDE_BOUNDS}",
        f"`category` is one of {', '.join(f'`{category}`' for category in Category)}.",
    ),
    Exposed(Section.DELAY, OVERDUE_REQUESTS, _EXACT, _WATCHES, _CATEGORIES, "Each counts once, as soon as it is late."),
    Exposed(
        Section.DELAY,
        OPEN_REQUESTS,
        _EXACT,
        _WATCHES,
        f"{_CATEGORIES} x {len(Blame)}",
        f"`blame` is one of {', '.join(f'`{blame}`' for blame in Blame)}.",
    ),
    Exposed(Section.DELAY, OVERDUE_OPEN_REQUESTS, _EXACT, _WATCHES, _CATEGORIES),
    Exposed(Section.DELAY, OLDEST_OPEN_REQUEST, _EXACT, _WATCHES, _CATEGORIES),
    Exposed(
        Section.DELAY,
        JOBS_FAILED_BY_DELAY,
        _EXACT,
        _WATCHES,
        "1",
        "Starts at 0. A failure counts only with evidence that the operator was late.",
    ),
    Exposed(Section.DELAY, LAST_JOB_FAILED_BY_DELAY, _EXACT, _WATCHES, "1", "0 until the watcher has counted one."),
    Exposed(
        Section.DELAY,
        OPERATOR_DELAY,
        _EXACT,
        _WATCHES,
        f"{_REQUEST_KINDS} x {len(DELAY_BOUNDS_NS) + _BESIDE_BOUNDS}",
        f"`kind` is one of {', '.join(f'`{kind}`' for kind in RequestKind)}. "
        "The series by `kind` count only starts, and deletions by users.",
    ),
    Exposed(
        Section.DELAY,
        LATE_REQUESTS,
        _EXACT,
        _WATCHES,
        _REQUEST_KINDS,
        "Each counts once, as soon as it is late, also while it still waits.",
    ),
    Exposed(Section.DELAY, WAITING_REQUESTS, _EXACT, _WATCHES, _REQUEST_KINDS),
    Exposed(Section.DELAY, LATE_WAITING_REQUESTS, _EXACT, _WATCHES, _REQUEST_KINDS),
    Exposed(
        Section.DELAY,
        OLDEST_WAITING_REQUEST,
        _EXACT,
        _WATCHES,
        _REQUEST_KINDS,
        "The time in which its Pods started does not count.",
    ),
    Exposed(Section.SETTINGS, OPERATOR_INFO, _EXACT, _POD, "one for each Pod"),
    Exposed(
        Section.SETTINGS,
        OPERATOR_SETTING,
        _EXACT,
        _POD,
        "5 for each Pod",
        "`setting` is `concurrency`, `qps`, `burst`, `cpu_cores` or `memory_bytes`. Absent for a limit that is not "
        "set, and for a value in a configuration file or a variable.",
    ),
    Exposed(
        Section.WEBHOOKS,
        WEBHOOK_TIMEOUT,
        _EXACT,
        "`--webhook-configurations`",
        "one for each webhook",
        "`sees_events` says whether it is also called for Events.",
    ),
    Exposed(Section.WEBHOOKS, POD_WEBHOOKS, _EXACT, "`--webhook-configurations`", "1", "Absent until they are read."),
    Exposed(
        _QUEUE,
        ACTIVE_BY_PRIORITY,
        _LABEL,
        _LOG,
        "c (p + 1)",
        "`estimated` is the mean between the last two scrapes of the operator. Without scrapes, the log alone gives a "
        "`lower_bound`. A verbose log gives the `exact` present number.",
    ),
    Exposed(
        _QUEUE,
        BUSY_BY_PRIORITY,
        "estimated",
        "log and scrape",
        "c (p + 1)",
        "With the priority `unknown`, it adds up to the operator's own busy time, including reconciles that still run.",
    ),
    Exposed(_QUEUE, DEPTH, _LABEL, _BOTH, "c p", _SHADOW_NOTE),
    Exposed(_QUEUE, ADDS_BY_PRIORITY, _LABEL, _BOTH, "c p"),
    Exposed(_QUEUE, QUEUE_DURATION_BY_PRIORITY, _LABEL, _BOTH, "15 c p", _SHADOW_NOTE),
    Exposed(_QUEUE, OLDEST_READY_AGE, _LABEL, _BOTH, "c p", "Unlike the histogram, it shows starved keys."),
    Exposed(_QUEUE, BLOCKED_KEYS, _LABEL, _BOTH, "c p", "More workers do not help these."),
    Exposed(_QUEUE, RECONCILE_TIME, _LABEL, _LOG, "15 c p", "At info level from the first line to the last."),
    Exposed(
        _QUEUE,
        RECONCILES,
        _LABEL,
        _LOG,
        "4 c (p + 1)",
        "Those that only the operator's own counter shows have the priority `unknown`, so the totals agree.",
    ),
    Exposed(_QUEUE, DEPTH_ERROR, _EXACT, "log, scrape and watches", "c p", "Taken before any correction by the gauge."),
    Exposed(_QUEUE, UNATTRIBUTED, _EXACT, "log and scrape", "c"),
    Exposed(_PEAKS, PEAK_DEPTH, _EXACT, _SCRAPE, "c"),
    Exposed(_PEAKS, PEAK_ACTIVE, _EXACT, _SCRAPE, "c"),
    Exposed(_PEAKS, PEAK_LONGEST, _EXACT, _SCRAPE, "c"),
    Exposed(_KEYS, KEY_BUSY, "lower bound", _LOG, "k + c"),
    Exposed(_KEYS, KEY_RECONCILES, _SAMPLED, _LOG, "k + c"),
    Exposed(_KEYS, KEY_ERRORS, _SAMPLED, _LOG, "k + c"),
    Exposed(_KEYS, KEY_CONFLICTS, _SAMPLED, _LOG, "k + c", "Included in the errors."),
    Exposed(_KEYS, KEY_BUSY_ERROR, "upper bound", _LOG, "c"),
    Exposed(_KEYS, NAMESPACE_BUSY, "lower bound", _LOG, "at most 15"),
    Exposed(_KEYS, HOT_KEY, "estimated", _LOG, "at most 10", "The writer is empty without watches."),
    Exposed(_KEYS, LOOP_STEPS, "estimated", "log or watches", "at most 10", "Absent without a [loop](loops.md)."),
    Exposed(_KEYS, LOOP_REQUESTS, "lower bound", "log or watches", "at most 10"),
    Exposed(
        _STATE,
        BLOCKED_OBJECTS,
        _EXACT,
        "log or watches",
        "one for each kind and reason that occurs",
        "Absent while nothing is held up. `kind` is RayCluster, RayJob, RayService or Operator.",
    ),
    Exposed(_STATE, READY, "to a second", _WATCHES, "c", "Absent while none became ready."),
    Exposed(
        _STATE,
        START,
        "to a second",
        _WATCHES,
        f"{len(StartPhase)} x 7",
        "The operator itself: `operator_queue`, `pod_creation`, `status_write`.",
    ),
    Exposed(
        _STATE,
        STARTING,
        "to a second",
        _WATCHES,
        str(len(StartPhase)),
        ("Shows stuck clusters, which the histogram does not count yet."),
    ),
    Exposed(
        _STATE,
        EXPECTATION_BLOCKED,
        "estimated",
        _BOTH,
        "3",
        "`stuck_terminating`: a Pod has been Terminating for over a minute; needs watches. `create_not_seen`: a "
        "created Pod has not appeared for 30 s; needs log and watches. `not_satisfied`: the log reports a skipped "
        "group for another reason.",
    ),
    Exposed(
        _STATE,
        LAG,
        "estimated",
        _BOTH,
        "c",
        "A later reconcile also ends it, because KubeRay does not always update observedGeneration.",
    ),
    Exposed(_CLIENT, API_SECONDS, _EXACT, _WATCHES, "kinds x verbs"),
    Exposed(_CLIENT, LIMITER_WAIT, _EXACT, _WATCHES, "kinds x verbs", "Watches do not go through the limiter."),
    Exposed(_CLIENT, API_REQUESTS, _EXACT, _WATCHES, "kinds x verbs"),
    Exposed(_SELF, BEHIND, _EXACT, _WATCHES, "1"),
    Exposed(_SELF, LOG_LAG, _EXACT, _LOG, "1"),
    Exposed(_SELF, LOG_LINES, _EXACT, _LOG, "3"),
    Exposed(_SELF, CPU, _EXACT, "", "1"),
    Exposed(_SELF, MEMORY, _EXACT, "", "1"),
    Exposed(_SELF, MEMORY_SHARE, _EXACT, "", "1"),
    Exposed(_SELF, THROTTLED, _EXACT, _LOG, "1"),
    Exposed(_SELF, SCRAPE_INTERVAL, _EXACT, _SCRAPE, "1"),
    Exposed(_SELF, SCRAPE_SECONDS, _EXACT, _SCRAPE, "1"),
    Exposed(_SELF, SCRAPES, _EXACT, _SCRAPE, "2"),
    Exposed(_SELF, FAILURES, _EXACT, "", "parts"),
    Exposed(_SELF, CLOCK_JUMPS, _EXACT, "", "1"),
    Exposed(_SELF, UNTRACKED, _EXACT, _WATCHES, "1"),
    Exposed(_SELF, DROPPED, _EXACT, "", "1"),
    Exposed(_OWN, runtime.DEPTH, _EXACT, _WATCHES, "e p"),
    Exposed(_OWN, runtime.ADDS, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.RETRIES, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.QUEUE_DURATION, _EXACT, _WATCHES, "4 e", "Coarse buckets."),
    Exposed(_OWN, runtime.WORK_DURATION, _EXACT, _WATCHES, "3 e", "One bucket."),
    Exposed(_OWN, runtime.UNFINISHED_WORK, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.LONGEST_RUNNING, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.RECONCILES, _EXACT, _WATCHES, "4 e"),
    Exposed(_OWN, runtime.RECONCILE_ERRORS, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.TERMINAL_RECONCILE_ERRORS, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.RECONCILE_PANICS, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.RECONCILE_TIMEOUTS, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.RECONCILE_TIME, _EXACT, _WATCHES, "4 e", "Coarse buckets."),
    Exposed(_OWN, runtime.MAX_CONCURRENT_RECONCILES, _EXACT, _WATCHES, "e"),
    Exposed(_OWN, runtime.ACTIVE_WORKERS, _EXACT, _WATCHES, "e"),
)
"""All families in the order of exposition."""

ALL = tuple(exposed.family for exposed in EXPOSED)
