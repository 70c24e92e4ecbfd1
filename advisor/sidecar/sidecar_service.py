"""Creates and connects the sidecar's components."""

import logging
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from functools import partial

from advisor.model.results.checks import Check
from advisor.sidecar.embedded.embedded_operator import EmbeddedSettings, ObjectWatcher
from advisor.sidecar.embedded.reason_watcher import ReasonWatcher
from advisor.sidecar.export.capacity import Overload, check_capacity
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.input_checks import (
    check_log,
    check_metrics,
    check_objects,
    check_server_metrics,
    check_webhooks,
    report_missing_operator,
)
from advisor.sidecar.export.login import check_login
from advisor.sidecar.export.metrics_collector import SidecarCollector, SidecarView
from advisor.sidecar.export.server import ServedData, Server
from advisor.sidecar.log.file_follower import FileFollower, StreamFollower, stdin_chunks
from advisor.sidecar.log.log_reader import LogReader
from advisor.sidecar.log.operator_log import OperatorLog, find_operator_pod, make_client, make_client_settings
from advisor.sidecar.process import Component, CpuBudget, Lifecycle, SelfView
from advisor.sidecar.scraper import Scraper
from advisor.sidecar.server_scraper import ServerScraper
from advisor.sidecar.settings import Settings
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.sidecar.webhook_reader import WebhookReader
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.api.client import RequestCounts, check_client
from advisor.sources.kubernetes.informer import Listener
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject
from advisor.sources.net.endpoint import Endpoint
from advisor.sources.recordings.sidecar import RecentRequests

_LOG = logging.getLogger(__name__)
_FIRST_LIST_SECONDS = 10.0
"""Time for the first list of the operator's Pods."""
_LOG_PATIENCE_SECONDS = 60.0
"""Time that the operator has to start before a missing log file counts as unhealthy."""
_LAG_CHECK_SECONDS = 0.5


def assemble_sidecar(settings: Settings, life: Lifecycle) -> list[Component]:
    """Create the sidecar's components.

    Raises:
        OutputError: it cannot listen on its address.
        InputError: it needs an API server, and the configuration is missing or invalid.
    """
    reads_cluster = settings.watch or settings.api_server_metrics or settings.webhook_configurations
    if reads_cluster or find_operator_pod(settings) is not None:
        check_client(make_client_settings(settings))
    return Sidecar(settings, life).components


class Sidecar:
    """The connected components of one sidecar."""

    def __init__(self, settings: Settings, life: Lifecycle) -> None:
        self._life = life
        self._settings = settings
        self._started_at = life.clock.monotonic()
        self._missing_operator: Check | None = None
        has_log = settings.log_stdin or settings.log_file is not None or settings.log_pod is not None
        self._data = CollectedData(
            ObserverSettings(has_log=has_log, has_watches=settings.watch, keys=settings.keys),
            self._synced_kinds,
            since=life.clock.wall(),
            objective=settings.objective,
        )
        self._pod_log = None
        if settings.log_pod is not None:
            self._pod_log = OperatorLog(settings, settings.log_pod, self._data.pods, self._data.add_previous_log)
        self._reason_watcher = _make_reason_watcher(settings, self._data, self._pod_log)
        self._object_watcher = _make_object_watcher(settings, self._data, self._add_change)
        self._overload, self._lag_lock = Overload(), threading.Lock()
        self._lag_checked_at: float | None = None
        self._server_scraper = ServerScraper(
            partial(make_client, settings), self._data.server_samples.take, self._data.requests.list_waiting, life.clock
        )
        self._webhook_reader = WebhookReader(partial(make_client, settings), self._data.set_webhooks, life.clock)
        self._budget = CpuBudget(settings.cpu_budget_cores)
        self._log = None
        if (open_log := _make_log_opener(settings, self._pod_log)) is not None:
            self._log = LogReader(open_log, self._data.add_log_batch, self._budget, life.clock)
        self._scraper = Scraper(
            Endpoint.parse(settings.operator_metrics),
            SELECTION,
            rules=settings.pacing(),
            on_scrape=self._data.add_scrape,
            on_restart=self._data.observer.add_restart,
            on_failure=self._data.add_failed_scrape,
            on_duration=self._data.scrape_durations.take,
            pods=self._data.pods,
            scrapes_pods=settings.scrape_pods,
            access=settings.load_operator_access(),
        )
        life.on_share.append(self._data.resize)
        life.on_tick.append(self._data.observer.advance)
        life.on_tick.append(lambda _now: self._note_blindness())
        life.on_tick.append(self._data.mark_loops)
        life.on_tick.append(self._note_missing_operator)
        life.on_jump.append(lambda _jump: self._data.reset_clock(life.clock.wall()))
        server = Server(settings.host, settings.port, self._make_served_data(), settings.login_token_file)
        server_scraper = self._server_scraper if settings.api_server_metrics else None
        webhooks = self._webhook_reader if settings.webhook_configurations else None
        parts = (self._log, self._object_watcher, self._reason_watcher, self._scraper, server_scraper, webhooks, server)
        self.components: list[Component] = [part for part in parts if part is not None]

    def _make_served_data(self) -> ServedData:
        get_start = None if self._object_watcher is None else self._object_watcher.get_start
        return ServedData(
            registry=SidecarCollector(self.view, self._settings.most_series),
            held=self._data.held(lambda: self._scraper.interval_seconds, get_start, self._get_outage_time),
            is_alive=lambda: self._life.is_alive and self._log_missing_seconds() <= _LOG_PATIENCE_SECONDS,
            is_ready=lambda: self._log_missing_seconds() == 0.0,
            problem=self._explain_missing_log,
            list_checks=self._list_checks,
            led_at=lambda: self._scraper.led_at,
            list_requests=self._list_requests,
        )

    def _add_change(self, time: float, change: Change[ObservedObject]) -> None:
        self._note_blindness()
        self._data.add_change(time, change)

    def _list_requests(self, since: float) -> RecentRequests | None:
        self._note_blindness()
        return self._data.list_recent(self._life.clock.wall(), since)

    def _note_blindness(self) -> None:
        """Check the watches. Whatever judges requests calls it first, since the main loop lacks CPU when they do.

        The time since the last check counts as lag. It is only long if the whole process had no CPU, and after that a
        watch may seem idle although its reader has just taken old events from the socket.
        """
        watcher, clock = self._object_watcher, self._life.clock
        if watcher is None:
            return
        with self._lag_lock:
            previous_at, checked_at = self._lag_checked_at, clock.monotonic()
            if previous_at is not None and checked_at - previous_at < _LAG_CHECK_SECONDS:
                return
            now, self._lag_checked_at = clock.wall(), checked_at
            unchecked_seconds = 0.0 if previous_at is None else checked_at - previous_at
            self._overload.update(now, max(unchecked_seconds, watcher.measure_lag_seconds()))
            times = (watcher.stale_since, self._overload.since, self._scraper.standby_since)
            self._data.blind_times.update(now, min(filter(None, times), default=None))

    def _note_missing_operator(self, _now: float) -> None:
        needs_pod = self._pod_log is not None or not self._scraper.ok
        if self._data.pods.has_seen_pod or not needs_pod:
            self._missing_operator = None
        elif self._missing_operator is None and self._life.clock.monotonic() - self._started_at > _FIRST_LIST_SECONDS:
            if (pod := find_operator_pod(self._settings)) is not None:
                self._missing_operator = report_missing_operator(pod)
                _LOG.warning("%s %s", self._missing_operator.text, self._missing_operator.fix)

    def _get_outage_time(self) -> float | None:
        return self._life.clock.wall() if self._scraper.error else None

    def _list_checks(self) -> list[Check]:
        scrape = self._scraper.last_attempt
        scrape_error = scrape.error or ("" if self._scraper.ok else "no response yet")
        log_problem = self._explain_missing_log() if self._pod_log is None else self._pod_log.problem
        unlisted = sorted(KINDS.keys() - self._synced_kinds())
        now, settings = self._life.clock.wall(), self._settings
        return [
            *filter(None, [self._missing_operator]),
            check_metrics(self._scraper.url, scrape_error, status=scrape.status, is_untrusted=scrape.is_untrusted),
            check_log(None if self._log is None else log_problem, is_file=self._pod_log is None),
            check_objects(None if self._object_watcher is None else unlisted),
            check_server_metrics(
                self._server_scraper.error, is_wanted=settings.api_server_metrics, is_injected=settings.is_injected
            ),
            *([check_webhooks(self._webhook_reader.error)] if settings.webhook_configurations else []),
            check_capacity(self._make_self_view(now), self._overload.get_peak_seconds(now), settings),
            *([] if settings.login_token_file is None else [check_login(settings.login_token_file)]),
        ]

    def _log_missing_seconds(self) -> float:
        """Return how long the log has been unreadable; 0 only while it is readable."""
        since = None if self._log is None else self._log.missing_since
        return 0.0 if since is None else max(self._life.clock.monotonic() - since, 1e-3)

    def _explain_missing_log(self) -> str:
        if self._log is None or not self._log_missing_seconds():
            return ""
        path = self._settings.log_file
        hint = "" if path is None else f". Does the operator run with --log-file-path={path}?"
        return f"nothing to read: {self._log.problem}{hint}"

    def view(self) -> SidecarView:
        """Return the current data for ``/metrics``."""
        self._note_blindness()
        now, watching = self._life.clock.wall(), self._object_watcher
        return replace(
            self._data.view(now),
            requests=_sum_requests(watcher.requests() for watcher in (watching, self._reason_watcher) if watcher),
            controllers=() if watching is None else watching.controllers(),
            own=self._make_self_view(now),
        )

    def _make_self_view(self, now: float) -> SelfView:
        scrapes = self._scraper
        own = replace(
            self._life.self_view(),
            scrape_interval_seconds=scrapes.interval_seconds,
            behind_seconds=None if self._object_watcher is None else self._overload.total_seconds,
            scrape_seconds=scrapes.seconds,
            scrapes={"ok": scrapes.ok, "failed": scrapes.failed},
        )
        if self._log is None:
            return own
        # A completely read log has no lag, however old its last line is, unless nothing more can come.
        last_time = self._log.last_time
        is_late = self._log.is_behind or self._log.missing_since is not None
        lag = max(0.0, now - last_time) if is_late and last_time is not None else 0.0
        return replace(
            own,
            is_log_behind=self._log.is_behind,
            log_lines=self._log.lines,
            log_lag_seconds=None if last_time is None else lag,
            throttled_seconds=self._budget.throttled_seconds,
        )

    def _synced_kinds(self) -> Collection[str]:
        return () if self._object_watcher is None else self._object_watcher.synced_kinds()


def _make_object_watcher(settings: Settings, data: CollectedData, on_change: Listener) -> ObjectWatcher | None:
    if not settings.watch:
        return None
    embedded = EmbeddedSettings(workers=settings.reconcile_concurrency, namespaces=settings.namespaces)
    return ObjectWatcher(
        partial(make_client, settings), embedded, on_change, data.key_state, data.requests.list_waiting
    )


def _make_reason_watcher(settings: Settings, data: CollectedData, log: OperatorLog | None) -> ReasonWatcher | None:
    operator = find_operator_pod(settings)
    if operator is None and not settings.watch:
        return None
    return ReasonWatcher(
        partial(make_client, settings),
        data.events,
        (data.add_reason_change,) if log is None else (data.add_reason_change, log.read_previous),
        namespaces=settings.namespaces if settings.watch else None,
        operator=operator,
        ray_logs=data.ray_logs if settings.ray_logs else None,
    )


def _sum_requests(parts: Iterable[RequestCounts | None]) -> RequestCounts:
    total = RequestCounts(Counter(), defaultdict(float), defaultdict(float))
    for part in filter(None, parts):
        for identity, count in part.requests.items():
            total.requests[identity] += count
            total.seconds[identity] += part.seconds[identity]
        for identity, seconds in part.limiter_seconds.items():
            total.limiter_seconds[identity] += seconds
    return total


def _make_log_opener(
    settings: Settings, pod_log: OperatorLog | None
) -> Callable[[], FileFollower | StreamFollower] | None:
    """Return a function that opens the log, None without a log."""
    path = settings.log_file
    if path is not None:
        return lambda: FileFollower(path, from_start=settings.from_start)
    if settings.log_stdin:
        return lambda: StreamFollower(stdin_chunks)
    if pod_log is not None:
        return lambda: StreamFollower(pod_log.chunks)
    return None
