"""The pacer, which keeps every reader of an operator's ``/metrics`` within a share of the operator's CPU limit.

For each scrape KubeRay lists all its objects, and its chart lets the liveness probe read the same page, with a timeout
of 1 s. So frequent scrapes of a page that is already slow make the kubelet kill the operator.

The pacer is a token bucket of CPU seconds. For example, a tenth of a limit of 0.1 cores earns 10 ms each second.
A scrape that takes 0.65 s under that limit has cost at most 80 ms, so the next one is due 8 s after it.
"""

import math
from dataclasses import dataclass, replace
from typing import Final

from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.knowledge.probes import MAX_QUIET_CPU_SHARE
from advisor.signals.samples.series_names import SCRAPE_DURATION
from advisor.sources.metrics.exposition_parser import Exposition, Sample

TIMEOUT_SECONDS: Final = 10.0
"""A scrape that is given up earlier costs the operator as much, and brings no samples."""
_QUOTA_PERIOD_SECONDS: Final = 0.1
"""Period in which Linux enforces a CPU limit."""
_MAX_REFUSAL_SECONDS: Final = 0.5
"""A scrape that fails sooner was refused, and the operator has done little or nothing for it."""
_FIRST_SAVINGS_SECONDS: Final = 5.0
"""A reader begins with the budget of this time, because its first scrape is slowed by its own start."""
_MAX_FIRST_PRICE_SECONDS: Final = 10.0
"""The first answer costs at most the budget of this time. It may have met a probe, and only a second one can tell."""
_DOUBLING_SECONDS: Final = 600.0
"""The known cost per byte doubles in this time unless a scrape confirms it, since the page's content changes."""
_UNLIMITED_CORES: Final = 1.0
"""An operator without a CPU limit is taken for one with this limit."""
_PROCESS_CPU: Final = "process_cpu_seconds_total"


@dataclass(frozen=True, slots=True, kw_only=True)
class PacingRules:
    """Limits of the scrape interval and of its cost.

    Raises:
        ValueError: the longest interval is shorter than the default.
    """

    default_seconds: float = 5.0
    """Interval of cheap scrapes; short enough to show bursts."""
    longest_seconds: float = 60.0
    """Limit of the interval for expensive scrapes."""
    cpu_limit_cores: float = CHART_CPU_LIMIT_CORES
    """The operator's CPU limit."""
    cpu_share: float = 0.1
    """Share of that limit that the scrapes of one reader may use."""

    def __post_init__(self) -> None:
        """Reject an interval above the longest."""
        if self.longest_seconds < self.default_seconds:
            raise ValueError(f"the interval must be at most {self.longest_seconds:g} s")

    @classmethod
    def starting_at(cls, default_seconds: float) -> "PacingRules":
        """Return the usual rules for any interval of cheap scrapes, even one above the usual longest."""
        return cls(default_seconds=default_seconds, longest_seconds=max(default_seconds, cls().longest_seconds))

    def cpu_seconds(self, took_seconds: float) -> float:
        """Return an upper bound of the operator's CPU time for a scrape.

        It is at most the response time, and at most the CPU quota of all periods that the response time overlaps: a
        throttled operator responds late, even if the scrape is cheap.
        """
        periods = math.floor(took_seconds / _QUOTA_PERIOD_SECONDS) + 2
        return min(took_seconds, self.cpu_limit_cores * periods * _QUOTA_PERIOD_SECONDS)


@dataclass(frozen=True, slots=True, kw_only=True)
class ScrapeAttempt:
    """One request for an operator's metrics, with or without an answer.

    Attributes:
        began: its start, in seconds of the monotonic clock.
        seconds: how long the operator may have worked on it; 0 if the request cannot have arrived.
        exposition: the answer; None if the attempt has failed.
    """

    began: float
    seconds: float
    exposition: Exposition | None = None
    size_bytes: int = 0
    error: str = ""
    hint: str = ""
    status: int | None = None  # of a refusal
    is_untrusted: bool = False  # the server's certificate has failed the verification

    @property
    def is_abandoned(self) -> bool:
        """Whether it has failed after a wait. The operator finishes such a scrape although nobody reads the answer."""
        return self.exposition is None and self.seconds >= _MAX_REFUSAL_SECONDS

    def list_duration_samples(self, instance: str) -> list[Sample]:
        """Return the duration as Prometheus records it; nothing for a refusal, which says nothing about the page."""
        if self.exposition is None and not self.is_abandoned:
            return []
        return [Sample(SCRAPE_DURATION, (("instance", instance),), round(self.seconds, 3))]

    def add_duration(self, instance: str) -> Exposition | None:
        """Return the answer, if any, together with the duration; None for a refusal."""
        durations = self.list_duration_samples(instance)
        if self.exposition is not None:
            return self.exposition._replace(samples=[*durations, *self.exposition.samples])
        return Exposition(durations, {}, 0, ended=True) if durations else None


class _CostEstimate:
    """Estimates the operator's CPU time for each scrape.

    A quiet operator's response time shows what a scrape has cost, which differs widely from one to the next. A slow
    network shows in the operator's own CPU counter, which then hardly rises.

    In a burst, when scrapes matter most, the response time is mostly a wait for the CPU quota. But the work grows with
    the size of the page, so a busy operator's answer is priced by the lowest cost per byte so far.
    """

    def __init__(self) -> None:
        self._cpu_seconds_per_byte = math.inf
        self._process_cpu_seconds = math.inf

    def estimate(self, attempt: ScrapeAttempt, rules: PacingRules, passed_seconds: float) -> float:
        """Return the cost of an attempt that began some seconds after the previous one."""
        self._cpu_seconds_per_byte *= 2.0 ** (min(passed_seconds, _DOUBLING_SECONDS) / _DOUBLING_SECONDS)
        cpu_seconds = rules.cpu_seconds(attempt.seconds)
        if attempt.exposition is None:
            return cpu_seconds  # nothing shows that the page is still cheap
        process_seconds = self._measure_process(attempt.exposition)
        cpu_seconds = min(cpu_seconds, process_seconds)
        size_bytes = max(1, attempt.size_bytes)
        self._cpu_seconds_per_byte = min(self._cpu_seconds_per_byte, cpu_seconds / size_bytes)
        is_quiet = process_seconds < MAX_QUIET_CPU_SHARE * rules.cpu_limit_cores * passed_seconds
        return cpu_seconds if is_quiet else self._cpu_seconds_per_byte * size_bytes

    def _measure_process(self, exposition: Exposition) -> float:
        """Return all CPU time of the operator since its previous answer; infinite if its counter has not risen."""
        before = self._process_cpu_seconds
        values = (sample.value for sample in exposition.samples if sample.name == _PROCESS_CPU)
        self._process_cpu_seconds = next(values, math.inf)
        return self._process_cpu_seconds - before if self._process_cpu_seconds > before else math.inf


class ScrapePacer:
    """Sets the interval of one reader's scrapes of one process.

    Cheap scrapes save CPU time for later, up to the budget of one longest interval. An abandoned scrape is never paid
    from savings, because its real cost is unknown.

    Attributes:
        interval_seconds: from the start of the last scrape to that of the next.
        answer_count: how many scrapes were answered.
        was_last_answered: whether the latest one was.
    """

    def __init__(self, rules: PacingRules) -> None:
        self._rules = rules
        self._cost = _CostEstimate()
        self._last_began: float | None = None
        # As time in which the budget earns it, so that it stays right when the CPU limit changes. Debt is negative.
        self._saved_seconds = _FIRST_SAVINGS_SECONDS
        self.interval_seconds = rules.default_seconds
        self.answer_count = 0
        self.was_last_answered = False

    @property
    def is_over_budget(self) -> bool:
        """Whether scrapes at the default interval cost too much."""
        return self.interval_seconds > self._rules.default_seconds

    def set_cpu_limit(self, cores: float | None) -> None:
        """Replace the operator's CPU limit; None or 0 if it has none."""
        self._rules = replace(self._rules, cpu_limit_cores=cores or _UNLIMITED_CORES)

    def charge(self, attempt: ScrapeAttempt) -> None:
        """Pay for a scrape, and set the interval until the next."""
        rules = self._rules
        previous_began, self._last_began = self._last_began, attempt.began
        passed_seconds = 0.0 if previous_began is None else attempt.began - previous_began
        self.was_last_answered = attempt.exposition is not None
        self.answer_count += self.was_last_answered
        max_saved_seconds = 0.0 if attempt.is_abandoned else rules.longest_seconds
        saved_seconds = min(max_saved_seconds, self._saved_seconds + passed_seconds)
        cpu_seconds = self._cost.estimate(attempt, rules, passed_seconds)
        price_seconds = cpu_seconds / (rules.cpu_share * rules.cpu_limit_cores)
        if previous_began is None and self.was_last_answered:
            price_seconds = min(price_seconds, _MAX_FIRST_PRICE_SECONDS)
        self._saved_seconds = max(-rules.longest_seconds, saved_seconds - price_seconds)
        wanted_seconds = round(max(attempt.seconds, -self._saved_seconds), 3)
        self.interval_seconds = min(rules.longest_seconds, max(rules.default_seconds, wanted_seconds))

    def describe_excess(self, name: str, setting: str) -> str:
        """Return the warning for a user who has fixed the interval with a setting, and is over the budget."""
        rules = self._rules
        return (
            f"scraping {name} every {rules.default_seconds:g} s may take over {rules.cpu_share:.0%} of a CPU limit of "
            f"{rules.cpu_limit_cores:g} cores, and can make the operator's liveness probe fail; "
            f"without {setting}, the interval follows the cost"
        )
