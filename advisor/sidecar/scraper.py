"""Scrapes the operator's ``/metrics`` every few seconds, or as often as the pacer allows.

Behind a Service, replicas answer in turn, and their counters look like those of one process that restarts. So the Pods
can be scraped instead. Only the leader's samples are passed on: a standby does no work, and its CPU time does not count
against the leader's limit.
"""

import logging
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from advisor.model.inputs.source_data import Selection
from advisor.sidecar.embedded.operator_pods import OperatorPods, Replica
from advisor.sidecar.shadow.reconcile_tracker import is_standby
from advisor.signals.samples.instances import LEASE
from advisor.sources.metrics.direct_scrape import scrape_endpoint
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, KnownSeries
from advisor.sources.metrics.pacing import TIMEOUT_SECONDS, PacingRules, ScrapeAttempt, ScrapePacer
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess

OnScrape = Callable[[float, Exposition], None]
"""Called with the Unix time at the start of each scrape, and its samples."""
OnRestart = Callable[[float], None]
"""Called before the first `OnScrape` of another process, with a Unix time before which its controllers did not run."""

_LOG = logging.getLogger(__name__)
_START = "process_start_time_seconds"
_CPU = "process_cpu_seconds_total"
_WORKERS = "controller_runtime_max_concurrent_reconciles"
_START_TOLERANCE_SECONDS = 1.0
_HANDOVER_SECONDS = 30.0
"""A restarted leader waits up to 17 s for its old lease (controller-runtime, pkg/manager/internal.go)."""
_MAX_PORT = 65_535
_FIRST_LIST_SECONDS, _LIST_CHECK_SECONDS = 5.0, 0.1
"""How long the first scrape waits for the list of Pods, and how often it checks."""
_FIRST_NARROW_SCRAPES = 2
_WIDE_CORES = 0.01
"""CPU share for reading series that exist for each object; ten thousand of them take a third of a CPU second."""


@dataclass(frozen=True, slots=True)
class _ScrapeResult:
    """Result of one scrape.

    Attributes:
        time: Unix time of its start.
        cpu_seconds: CPU time of this process for the scrape.
    """

    time: float
    url: str
    instance: str
    attempt: ScrapeAttempt
    cpu_seconds: float = 0.0

    @property
    def exposition(self) -> Exposition | None:
        """The answer; None if the scrape has failed."""
        return self.attempt.exposition

    @property
    def is_leader(self) -> bool:
        """Whether the process holds the lease or, without leader election, runs controllers."""
        samples = () if self.exposition is None else self.exposition.samples
        leases = [sample.value for sample in samples if sample.name == LEASE]
        return any(leases) if leases else any(sample.name == _WORKERS for sample in samples)


class RestartWatch:
    """Detects a restart of the operator by its start time and CPU time.

    Linux computes the start time from the wall clock, so it also changes when that is set. A process is new if it has
    less CPU time than before, or if it started after the last scrape.
    """

    def __init__(self) -> None:
        self._before: tuple[float, float, float] | None = None

    def look(self, time: float, start: float, cpu_seconds: float) -> bool:
        """Return whether the process has restarted since the last call."""
        before, self._before = self._before, (time, start, cpu_seconds)
        if before is None or abs(start - before[1]) <= _START_TOLERANCE_SECONDS:
            return False
        return cpu_seconds < before[2] or start >= before[0] - _START_TOLERANCE_SECONDS


class Scraper:
    """A component that scrapes the operator periodically.

    Args:
        selection: samples to read. Series that exist for each object are read as often as the CPU share allows.
        on_failure: called with the Unix time of each failed scrape, unless the address may be wrong.
        on_duration: called with the sample of the duration, for each scrape that was answered or abandoned.
        pods: the operator's Pods, whose CPU limit replaces that of the rules.
        scrapes_pods: whether to scrape those Pods, with the endpoint's scheme and path, once any is found.
    """

    name = "scraper"

    def __init__(
        self,
        endpoint: Endpoint,
        selection: Selection,
        *,
        rules: PacingRules | None = None,
        on_scrape: OnScrape = lambda _time, _exposition: None,
        on_restart: OnRestart = lambda _time: None,
        on_failure: Callable[[float], None] = lambda _time: None,
        on_duration: OnScrape = lambda _time, _exposition: None,
        clock: Clock | None = None,
        pods: OperatorPods | None = None,
        scrapes_pods: bool = False,
        access: ScrapeAccess | None = None,
    ) -> None:
        self._endpoint = endpoint
        self._access = access or ScrapeAccess()
        self._pods = pods or OperatorPods()
        self._scrapes_pods = scrapes_pods
        self._last_time: float | None = None
        self.url = endpoint.url
        self._wide = selection
        self._narrow = Selection(selection.names, {})
        self._known_series: dict[bool, KnownSeries] = {}  # by whether the scrape was wide
        self._rules = rules or PacingRules()
        self._pacers: dict[str, ScrapePacer] = {}  # by instance, for those that the last round has scraped
        self._on_scrape = on_scrape
        self._on_restart = on_restart
        self._on_failure = on_failure
        self._on_duration = on_duration
        self._clock = clock or Clock()
        self._restarts = RestartWatch()
        self._began = self._wide_due = float("-inf")
        self.ok = 0
        self.failed = 0
        self.seconds = 0.0
        self.last_attempt = ScrapeAttempt(began=self._began, seconds=0.0)
        self.led_at: float | None = None
        """Unix time of the last scrape at which the operator led."""
        self.standby_since: float | None = None
        """Unix time from which on the scraped replica counts as a standby, beside a leader that is not scraped."""

    @property
    def error(self) -> str:
        """Why the last scrape has failed; "" if it has succeeded, or before the first one."""
        return self.last_attempt.error

    @property
    def interval_seconds(self) -> float:
        """Current interval between the starts of two scrapes; a Pod that is gone does not delay its successor."""
        pacers = dict(self._pacers)
        if self._sees_all_pods:
            names = {replica.pod.name for replica in self._pods.list_replicas()}
            pacers = {name: pacer for name, pacer in pacers.items() if name in names}
        return max((pacer.interval_seconds for pacer in pacers.values()), default=self._rules.default_seconds)

    @property
    def _sees_all_pods(self) -> bool:
        return self._scrapes_pods and self._pods.has_seen_pod

    def run(self, stop: threading.Event) -> None:
        """Scrape periodically until ``stop`` is set."""
        ends = self._clock.monotonic() + _FIRST_LIST_SECONDS
        while self._scrapes_pods and not self._pods.has_seen_pod and self._clock.monotonic() < ends:
            if self._clock.pause(stop, _LIST_CHECK_SECONDS):
                return
        # The time of the last scrape survives a restart of this component, so that errors do not cause more scrapes.
        while not stop.is_set():
            wait_seconds = max(0.0, self._began + self.interval_seconds - self._clock.monotonic())
            if wait_seconds > self._rules.default_seconds:
                self._clock.pause(stop, self._rules.default_seconds)  # the Pod may be replaced meanwhile
            elif not self._clock.pause(stop, wait_seconds):
                self.once()

    def once(self) -> None:
        """Scrape once and call the listeners, whose errors are raised."""
        began = self._began = self._clock.monotonic()
        # The first scrapes skip per-object series: they measure the operator's cost with the least work here.
        is_wide = self.ok >= _FIRST_NARROW_SCRAPES and began >= self._wide_due
        selection = self._wide if is_wide else self._narrow
        if self._sees_all_pods:
            result = self._scrape_pods(selection)
        else:
            result = self._scrape(self._endpoint, self._endpoint.instance, selection)
            self._charge([result])
        self.url, attempt = result.url, result.attempt
        if bool(attempt.error) != bool(self.error):
            _LOG.warning("scraping %s: %s", self.url, attempt.error or "succeeds again")
        self.seconds += attempt.seconds
        self.last_attempt = attempt
        self._note_standby(result)
        if durations := attempt.list_duration_samples(result.instance):
            self._on_duration(result.time, Exposition(durations, {}, 0, ended=True))
        if result.exposition is None:
            self.failed += 1
            if self.ok or self._pods.has_none_ready:
                self._on_failure(result.time)
            return
        if is_wide:
            self._wide_due = began + result.cpu_seconds / _WIDE_CORES
        self.ok += 1
        self._last_time = result.time
        if result.is_leader:
            self.led_at = result.time
        self._notify(result.time, result.exposition)

    def _charge(self, results: Sequence[_ScrapeResult]) -> None:
        """Charge each scrape of one round to the pacer of its own process."""
        process = self._pods.get_process()
        pacers = {}
        for result in results:
            pacer = pacers[result.instance] = self._pacers.get(result.instance) or ScrapePacer(self._rules)
            if process is not None and (cores := process.limits.get("cpu")):
                pacer.set_cpu_limit(cores)
            pacer.charge(result.attempt)
        self._pacers = pacers

    def _note_standby(self, result: _ScrapeResult) -> None:
        # If none of all the Pods leads, the operator is down, and requests do wait for it.
        if self._sees_all_pods or result.exposition is None or not is_standby(result.exposition.samples):
            self.standby_since = None
        elif self.standby_since is None:
            self.standby_since = result.time + (_HANDOVER_SECONDS if self.ok or self.failed else 0.0)

    def _scrape_pods(self, selection: Selection) -> _ScrapeResult:
        """Scrape one Pod after the other until one leads, and follow that; without a leader, any other."""
        tried: list[tuple[Replica, _ScrapeResult]] = []
        for replica in self._pods.list_replicas():
            if endpoint := _make_pod_endpoint(self._endpoint, replica):
                tried.append((replica, self._scrape(endpoint, replica.pod.name, selection)))
                if tried[-1][1].is_leader:
                    break
        self._charge([result for _, result in tried])
        if not tried:
            attempt = ScrapeAttempt(began=self._began, seconds=0.0, error="no Pod of the operator has an address")
            return _ScrapeResult(round(self._clock.wall(), 3), self.url, "", attempt)
        replica, result = max(tried, key=lambda attempt: self._rank(*attempt))
        if result.exposition is not None and replica.pod.key != self._pods.followed:
            self._follow(replica)
        return result

    def _rank(self, replica: Replica, result: _ScrapeResult) -> tuple[bool, ...]:
        # A leader that is too busy to answer keeps its place: a standby's answer would say that nobody leads.
        stays = replica.pod.deleting_since is None
        return result.is_leader, stays, replica.pod.key == self._pods.followed, result.exposition is not None

    def _follow(self, replica: Replica) -> None:
        _LOG.info("following the Pod %s", replica.pod.key)
        # Another process is no restart of the one before, but its queues begin empty all the same.
        self._restarts = RestartWatch()
        if self._last_time is not None:
            self._on_restart(self._last_time)
        self._pods.follow(replica.pod.key, self._last_time)

    def _scrape(self, endpoint: Endpoint, instance: str, selection: Selection) -> _ScrapeResult:
        stamp = round(self._clock.wall(), 3)
        is_wide = selection is self._wide
        parser = ExpositionParser(selection, instance, self._known_series.get(is_wide))
        self._known_series[is_wide] = parser.known
        cpu_began = time.thread_time()
        attempt = scrape_endpoint(
            endpoint, self._access, parser, timeout_seconds=TIMEOUT_SECONDS, monotonic=self._clock.monotonic
        )
        return _ScrapeResult(stamp, endpoint.url, instance, attempt, time.thread_time() - cpu_began)

    def _notify(self, stamp: float, exposition: Exposition) -> None:
        values = {sample.name: sample.value for sample in exposition.samples if sample.name in (_START, _CPU)}
        start = values.get(_START)
        if start is not None and self._restarts.look(stamp, start, values.get(_CPU, 0.0)):
            self._on_restart(start)
        self._on_scrape(stamp, exposition)


def _make_pod_endpoint(pattern: Endpoint, replica: Replica) -> Endpoint | None:
    """Return an endpoint at a Pod's address, and at its own port if it names one; None without an address."""
    address, port = replica.process.address, replica.process.metrics_port or pattern.port
    return replace(pattern, port=port).with_address(address) if address and port <= _MAX_PORT else None
