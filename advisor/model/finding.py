"""Findings: causes and notes, with evidence and checks."""

import enum
from collections.abc import Iterable

import msgspec

from advisor.model.hotspot import Hotspot
from advisor.model.reason import Owner
from advisor.model.signal import Quality


class FindingCode(enum.StrEnum):
    """Every code that a finding can have."""

    # In the order of `explain`. Each has its rule in diagnosis/findings/, in the module of its name.
    WORKERS_SATURATED = "workers-saturated"
    CLIENT_THROTTLED = "client-throttled"
    API_SERVER_SLOW = "api-server-slow"
    HOT_KEY = "hot-key"
    EXTERNAL_CALL_SLOW = "external-call-slow"
    ERROR_RETRIES = "error-retries"
    WRITE_CONFLICTS = "write-conflicts"
    CPU_LIMITED = "cpu-limited"
    CONTENTION = "contention"
    MEMORY_LIMITED = "memory-limited"
    METRICS_MISREAD = "metrics-misread"
    PRIORITY_STARVATION = "priority-starvation"
    QUEUE_LIMITER_BOUND = "queue-limiter-bound"
    QUEUE_NOT_SERVED = "queue-not-served"
    SETTING_NOT_APPLIED = "setting-not-applied"
    OVER_PROVISIONED = "over-provisioned"
    RESYNC_LOAD = "resync-load"
    CACHE_LAG = "cache-lag"
    OPERATOR_FAILS = "operator-fails"
    NOT_LEADER = "not-leader"
    METRICS_MISSING = "metrics-missing"
    BOTTLENECK_ELSEWHERE = "bottleneck-elsewhere"
    INSUFFICIENT_DATA = "insufficient-data"
    HEALTHY = "healthy"


class Severity(enum.StrEnum):
    """Importance of a finding."""

    CRITICAL = "critical"
    WARNING = "warning"
    INFO = "info"

    @property
    def rank(self) -> int:
        """0 for the most severe."""
        return list(Severity).index(self)


def get_highest_severity(severities: Iterable[Severity]) -> Severity:
    """Return the most severe one; info without any."""
    return min(severities, key=lambda severity: severity.rank, default=Severity.INFO)


class Confidence(enum.StrEnum):
    """Certainty of a finding, by the quality of its evidence."""

    HIGH = "high"
    MEDIUM = "medium"
    LOW = "low"


class Evidence(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One figure that supports a finding: text, number and origin."""

    text: str
    value: float | None = None
    unit: str = ""
    origin: str = ""
    quality: Quality = Quality.EXACT


class Check(msgspec.Struct, frozen=True, kw_only=True):
    """A question that could refute a finding; ``refuted`` is None if the data does not answer it.

    ``cause`` is the other finding that it asks about, if any.
    """

    question: str
    answer: str
    refuted: bool | None
    cause: FindingCode | None = None


class Finding(msgspec.Struct, frozen=True, kw_only=True):
    """One finding about one episode.

    ``refuses`` means that this episode allows no advice on any setting. ``lost_seconds`` is the waiting time (key,
    worker or cluster seconds) that the finding explains, and ``lost_ratio`` its share of all lost time in the episode,
    up to what earlier findings leave. ``is_stated`` means that it follows from the report's reasons, not from figures.
    ``until`` is the Unix time by which it was over, None if it lasts to the end of the data. ``since`` is the Unix
    time at which the data shows its begin, None if only its episode is known.
    """

    code: FindingCode
    severity: Severity
    confidence: Confidence
    title: str
    summary: str
    evidence: tuple[Evidence, ...]
    checks: tuple[Check, ...] = ()
    next_steps: tuple[str, ...] = ()
    subject: str = ""
    refuses: bool = False
    lost_seconds: float = 0.0
    lost_ratio: float = 0.0
    is_stated: bool = False
    until: float | None = None
    since: float | None = None
    owner: Owner | None = None  # null in reports of earlier releases
    incident_since: float | None = None  # identifies the incident that it causes, or follows from
    measured: str = ""  # a sentence for the headline, if the mean queue wait does not describe the problem
    hotspot: Hotspot | None = None  # the RayClusters whose slow heads take most of the time, if a few stand out
    has_timeouts: bool = False  # the calls to Ray's dashboards mostly time out, which is a fault and no load


class PossibleCause(msgspec.Struct, frozen=True, kw_only=True):
    """A cause that the data does not exclude, and the reason for it."""

    code: FindingCode
    reason: str


class Question(msgspec.Struct, frozen=True, kw_only=True):
    """A figure that would decide between causes: its key in a facts file, how to get it, and it in words."""

    figure: str
    tells_apart: tuple[FindingCode, ...]
    how: str
    text: str = ""  # such as "how long keys of rayjob wait in the queue"
    is_scrape: bool = False  # whether `how` is a command that saves the metrics for another analysis
